//! A bucket of an S3-compatible server, through `object_store`.
//!
//! Every upload carries a SHA-256 checksum that the server verifies. Failed requests are retried with backoff. Requests
//! run on a thread of their own, so callers may block whether or not they are inside an async runtime.

mod transport;

use crate::bucket::Bucket;
use crate::invalid_input;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::path::Path as Key;
use object_store::{BackoffConfig, ObjectStore as _, ObjectStoreExt as _, PutMode, PutPayload, RetryConfig};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;
use tokio::runtime::Runtime;
use transport::HyperTransport;

/// About six seconds of retries for a server that is down. The archiver and the standby then retry in their next round.
const RETRY_CONFIG: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(2),
        base: 3.0,
    },
    max_retries: 8,
    retry_timeout: Duration::from_mins(1),
};

/// The connection settings, from the standard environment variables.
pub(crate) struct S3Settings {
    endpoint: String,
    region: String,
    access_key: String,
    secret_key: String,
    session_token: Option<String>,
    ca_bundle_path: Option<PathBuf>,
    /// Whether the bucket's name goes before the endpoint's host name, instead of into the path.
    is_virtual_hosted: bool,
}

impl S3Settings {
    pub(crate) fn read(environment: &dyn Fn(&str) -> Option<String>) -> io::Result<Self> {
        let optional = |name: &str| environment(name).filter(|value| !value.is_empty());
        let header = |name: &str| match optional(name) {
            Some(value) if !value.bytes().all(|byte| byte.is_ascii_graphic()) => Err(invalid_input(format!(
                "{name} contains a space, a line break or another invalid character"
            ))),
            value => Ok(value),
        };
        let required = |name: &str| header(name)?.ok_or_else(|| invalid_input(format!("{name} is not set")));
        let endpoint = optional("AWS_ENDPOINT_URL_S3").or_else(|| optional("AWS_ENDPOINT_URL")).ok_or_else(|| {
            invalid_input("AWS_ENDPOINT_URL is not set: set it to the server's URL, such as https://s3.eu-central-1.amazonaws.com")
        })?;
        transport::check_endpoint(
            &endpoint,
            optional("AWS_ALLOW_HTTP").is_some_and(|value| value == "true"),
        )?;
        Ok(Self {
            endpoint,
            region: header("AWS_REGION")?
                .or(header("AWS_DEFAULT_REGION")?)
                .unwrap_or_else(|| "us-east-1".to_owned()),
            // Without both keys, `object_store` would query the instance metadata service.
            access_key: required("AWS_ACCESS_KEY_ID")?,
            secret_key: required("AWS_SECRET_ACCESS_KEY")?,
            session_token: header("AWS_SESSION_TOKEN")?,
            ca_bundle_path: optional("AWS_CA_BUNDLE").map(PathBuf::from),
            is_virtual_hosted: optional("AWS_VIRTUAL_HOSTED_STYLE_REQUEST")
                .is_some_and(|value| value == "true"),
        })
    }
}

pub(crate) struct S3Bucket {
    store: AmazonS3,
    prefix: PathBuf,
    /// The timeout for reading a size or up to 1 MiB of a range, including retries.
    read_timeout: Option<Duration>,
}

fn to_io_error(error: object_store::Error) -> io::Error {
    let kind = if matches!(error, object_store::Error::NotFound { .. }) {
        io::ErrorKind::NotFound
    } else if matches!(error, object_store::Error::AlreadyExists { .. }) {
        io::ErrorKind::AlreadyExists
    } else if matches!(error, object_store::Error::PermissionDenied { .. }) {
        io::ErrorKind::PermissionDenied
    } else {
        io::ErrorKind::Other
    };
    io::Error::new(kind, error)
}

fn shared_runtime() -> io::Result<&'static Runtime> {
    static RUNTIME: OnceLock<io::Result<Runtime>> = OnceLock::new();
    let start = || {
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).thread_name("s3").enable_all().build()
    };
    RUNTIME.get_or_init(start).as_ref().map_err(|error| io::Error::other(error.to_string()))
}

/// Runs a request and waits for it.
fn run<T: Send + 'static>(
    request: impl Future<Output = object_store::Result<T>> + Send + 'static,
) -> io::Result<T> {
    run_with_timeout(None, request)
}

/// Runs a request and waits for it. After the timeout, if any, the request is cancelled.
fn run_with_timeout<T: Send + 'static>(
    timeout: Option<Duration>,
    request: impl Future<Output = object_store::Result<T>> + Send + 'static,
) -> io::Result<T> {
    let (sender, receiver) = mpsc::channel();
    shared_runtime()?.spawn(async move {
        let response = match timeout {
            Some(timeout) => tokio::time::timeout(timeout, request).await.ok(),
            None => Some(request.await),
        };
        let _sent = sender.send(response);
    });
    let timed_out = || io::Error::new(io::ErrorKind::TimedOut, "the request to the bucket timed out");
    receiver.recv().map_err(io::Error::other)?.ok_or_else(timed_out)?.map_err(to_io_error)
}

impl S3Bucket {
    pub(crate) fn open(
        settings: &S3Settings,
        name: &str,
        prefix: &str,
        read_timeout: Option<Duration>,
    ) -> io::Result<Self> {
        let separator = if settings.is_virtual_hosted { format!("://{name}.") } else { "://".to_owned() };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(name)
            .with_endpoint(settings.endpoint.replacen("://", &separator, 1))
            .with_virtual_hosted_style_request(settings.is_virtual_hosted)
            .with_region(settings.region.as_str())
            .with_access_key_id(settings.access_key.as_str())
            .with_secret_access_key(settings.secret_key.as_str())
            .with_checksum_algorithm(Checksum::SHA256)
            .with_disable_bulk_delete(true)
            .with_retry(RETRY_CONFIG)
            .with_http_connector(HyperTransport::new(settings.ca_bundle_path.as_deref())?);
        if let Some(token) = &settings.session_token {
            builder = builder.with_token(token.as_str());
        }
        Ok(Self { store: builder.build().map_err(to_io_error)?, prefix: PathBuf::from(prefix), read_timeout })
    }

    fn client_and_object_key(&self, path: &Path) -> io::Result<(AmazonS3, Key)> {
        let key = Key::parse(self.prefix.join(path).to_string_lossy()).map_err(io::Error::other)?;
        Ok((self.store.clone(), key))
    }

    fn upload(&self, path: &Path, bytes: &[u8], mode: PutMode) -> io::Result<()> {
        let ((store, key), payload) = (self.client_and_object_key(path)?, PutPayload::from(bytes.to_vec()));
        run(async move { store.put_opts(&key, payload, mode.into()).await.map(drop) })
    }
}

impl Bucket for S3Bucket {
    fn get(&self, path: &Path) -> io::Result<Vec<u8>> {
        let (store, key) = self.client_and_object_key(path)?;
        run(async move { store.get(&key).await?.bytes().await }).map(Vec::from)
    }

    fn get_range(&self, path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
        let (store, key) = self.client_and_object_key(path)?;
        let mebibytes = u32::try_from(range.end.saturating_sub(range.start) >> 20).unwrap_or(u32::MAX);
        let timeout = self.read_timeout.map(|timeout| timeout.saturating_mul(mebibytes.saturating_add(1)));
        run_with_timeout(timeout, async move { store.get_range(&key, range).await }).map(Vec::from)
    }

    fn size(&self, path: &Path) -> io::Result<u64> {
        let (store, key) = self.client_and_object_key(path)?;
        Ok(run_with_timeout(self.read_timeout, async move { store.head(&key).await })?.size)
    }

    fn put(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.upload(path, bytes, PutMode::Overwrite)
    }

    fn put_if_absent(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        match self.upload(path, bytes, PutMode::Create) {
            // A retry collides with its own first attempt if only the response was lost.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && self.get(path)? == bytes => Ok(()),
            uploaded => uploaded,
        }
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let (store, key) = self.client_and_object_key(directory)?;
        let listed = run(async move { store.list_with_delimiter(Some(&key)).await })?;
        let keys = listed.common_prefixes.iter().chain(listed.objects.iter().map(|object| &object.location));
        let mut names: Vec<String> = keys.filter_map(|key| key.filename().map(str::to_owned)).collect();
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let (store, key) = self.client_and_object_key(path)?;
        match run(async move { store.delete(&key).await }) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads settings from these variables only. No request is sent.
    fn settings_error(variables: &[(&str, &str)]) -> String {
        let environment = |name: &str| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        };
        S3Settings::read(&environment).err().map_or_default(|error| error.to_string())
    }

    #[test]
    fn endpoint_and_credentials_have_no_default() {
        let endpoint = ("AWS_ENDPOINT_URL", "http://127.0.0.1:9");
        let (id, secret) = (("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret"));
        assert_eq!(settings_error(&[endpoint, id, secret]), "");
        assert!(settings_error(&[id, secret]).starts_with("AWS_ENDPOINT_URL is not set"));
        assert_eq!(settings_error(&[endpoint]), "AWS_ACCESS_KEY_ID is not set");
        assert_eq!(
            settings_error(&[endpoint, id, ("AWS_SECRET_ACCESS_KEY", "")]),
            "AWS_SECRET_ACCESS_KEY is not set"
        );
        assert!(
            settings_error(&[endpoint, ("AWS_ACCESS_KEY_ID", "id\n"), secret]).contains("invalid character")
        );
        let remote = ("AWS_ENDPOINT_URL", "http://storage.invalid");
        assert!(settings_error(&[remote, id, secret]).contains("AWS_ALLOW_HTTP"));
        assert_eq!(settings_error(&[remote, id, secret, ("AWS_ALLOW_HTTP", "true")]), "");
        for invalid in
            ["storage.invalid", "https://", "https://storage.invalid:99999", "https://storage.invalid/?a"]
        {
            assert!(
                settings_error(&[("AWS_ENDPOINT_URL", invalid), id, secret]).contains("must be"),
                "{invalid}"
            );
        }
    }
}
