//! An HTTP webhook endpoint: signs an event, sends it and reports the result.

use super::pacing::parse_retry_after;
use crate::config::WebhookConfig;
use crate::error::RelayError;
use crate::event::RelayEvent;
use crate::signature::SigningKeys;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The maximum number of response bytes that are read.
const RESPONSE_BYTES_MAX: usize = 16 << 10;
/// The maximum number of response characters included in an error message.
const RESPONSE_EXCERPT_CHARS_MAX: usize = 200;

/// An HTTP webhook endpoint. See the module documentation.
pub(crate) struct WebhookEndpoint {
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    url: Uri,
    keys: SigningKeys,
    timeout: Duration,
}

/// A failed delivery: the reason, and the retry delay that the endpoint requested.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct DeliveryError {
    pub(crate) reason: String,
    /// The response status, if there was a response.
    pub(crate) status: Option<StatusCode>,
    pub(crate) retry_delay: Option<Duration>,
}

fn delivery_error(reason: impl Into<String>) -> DeliveryError {
    DeliveryError { reason: reason.into(), status: None, retry_delay: None }
}

/// Loads the trusted CA certificates from a file, or from the system store.
fn root_certificates(file: Option<&Path>) -> Result<RootCertStore, RelayError> {
    let mut roots = RootCertStore::empty();
    let certificates: Vec<CertificateDer<'static>> = match file {
        Some(file) => CertificateDer::pem_file_iter(file)
            .and_then(Iterator::collect)
            .map_err(|error| RelayError::usage(format!("{}: {error}", file.display())))?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    roots.add_parsable_certificates(certificates);
    Ok(roots)
}

/// Formats an error with its chain of sources, which usually holds the real cause.
fn error_chain(error: &dyn Error) -> String {
    let mut messages = vec![error.to_string()];
    let mut cause = error.source();
    while let Some(error) = cause {
        let text = error.to_string();
        if !messages.iter().any(|message| message.contains(&text)) {
            messages.push(text);
        }
        cause = error.source();
    }
    messages.join(": ")
}

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    parse_retry_after(headers.get(RETRY_AFTER)?.to_str().ok()?, SystemTime::now())
}

impl WebhookEndpoint {
    /// Creates an endpoint from its configuration. It connects when the first event is sent.
    pub(crate) fn new(config: &WebhookConfig) -> Result<Self, RelayError> {
        let config_error = |reason: String| RelayError::usage(format!("webhook '{}': {reason}", config.name));
        let roots = root_certificates(config.ca_certificates_file.as_deref())?;
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| config_error(error.to_string()))?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let connector =
            HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1().build();
        Ok(Self {
            client: Client::builder(TokioExecutor::new()).build(connector),
            url: config.url.parse().map_err(|error| config_error(format!("url: {error}")))?,
            keys: SigningKeys::read(&config.signing_keys_file)
                .map_err(|error| config_error(error.to_string()))?,
            timeout: Duration::from_secs(config.response_timeout_seconds),
        })
    }

    /// Makes one attempt to deliver an event.
    pub(crate) async fn send(&self, event: &RelayEvent) -> Result<(), DeliveryError> {
        let seconds = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
        let request = Request::post(self.url.clone())
            .header(CONTENT_TYPE, "application/cloudevents+json; charset=utf-8")
            .header(USER_AGENT, concat!("fen-relay/", env!("CARGO_PKG_VERSION")))
            .header("webhook-id", &event.id)
            .header("webhook-timestamp", seconds)
            .header("webhook-signature", self.keys.sign(&event.id, seconds, &event.body))
            .body(Full::new(Bytes::from(event.body.clone())))
            .map_err(|error| delivery_error(error.to_string()))?;
        let result = tokio::time::timeout(self.timeout, self.post(request)).await;
        result.unwrap_or_else(|_elapsed| {
            Err(delivery_error(format!("no response within {} s", self.timeout.as_secs())))
        })
    }

    async fn post(&self, request: Request<Full<Bytes>>) -> Result<(), DeliveryError> {
        let response =
            self.client.request(request).await.map_err(|error| delivery_error(error_chain(&error)))?;
        let (status, retry_delay) = (response.status(), retry_after(response.headers()));
        // Read the body to the end so that the connection can be reused for the next event.
        let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await;
        if status.is_success() {
            return Ok(());
        }
        let body =
            body.map(|body| String::from_utf8_lossy(&body.to_bytes()).trim().to_owned()).unwrap_or_default();
        let excerpt: String = body.chars().take(RESPONSE_EXCERPT_CHARS_MAX).collect();
        let hint = if status.is_redirection() { "; configure the URL that it redirects to" } else { "" };
        Err(DeliveryError {
            reason: describe_response(status, &excerpt) + hint,
            status: Some(status),
            retry_delay,
        })
    }
}

fn describe_response(status: StatusCode, excerpt: &str) -> String {
    let colon = if excerpt.is_empty() { "" } else { ": " };
    format!("endpoint returned {status}{colon}{excerpt}")
}
