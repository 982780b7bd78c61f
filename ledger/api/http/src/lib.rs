//! The HTTP/1.1 client for all requests to other systems, with TLS and a connection pool.
//!
//! It follows no redirects and uses no proxy, so a request goes only to the URL that it names. The caller chooses
//! the trusted CAs, the timeouts and the size limit.

use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Body, Bytes};
use hyper::{Request, Response, StatusCode};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::TokioExecutor;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

type BoxError = Box<dyn Error + Send + Sync>;

/// A file of certificates that cannot be read or is not PEM.
#[derive(Debug, thiserror::Error)]
#[error("{0}: {1}")]
pub struct PemFileError(pub PathBuf, pub pem::Error);

/// Reads the certificates in a PEM file.
///
/// # Errors
/// Returns an error if the file cannot be read or is not PEM.
pub fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, PemFileError> {
    let certificates = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    certificates.map_err(|error| PemFileError(file.to_owned(), error))
}

/// Loads the CA certificates in a PEM file, or those of the system if there is no file.
///
/// # Errors
/// Returns an error if the file cannot be read or is not PEM.
pub fn root_certificates(file: Option<&Path>) -> Result<RootCertStore, PemFileError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match file {
        Some(file) => read_certificates(file)?,
        None => rustls_native_certs::load_native_certs().certs,
    });
    Ok(roots)
}

/// A client for requests with bodies of type `B`. Its clones share one connection pool.
#[derive(Clone, Debug)]
pub struct HttpClient<B = Full<Bytes>>(Client<HttpsConnector<HttpConnector>, B>);

impl<B: Body<Data: Send, Error: Into<BoxError>> + Send + Unpin + 'static> HttpClient<B> {
    /// Creates a client that trusts only `roots`, and presents `identity` to servers that request a certificate.
    ///
    /// # Errors
    /// Returns an error if the identity's key is invalid or does not match its certificate.
    pub fn new(
        roots: RootCertStore,
        identity: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
        connect_timeout: Option<Duration>,
    ) -> Result<Self, rustls::Error> {
        #[expect(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but the alternative needs CMake"
        )]
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots);
        let tls = match identity {
            Some((chain, key)) => tls.with_client_auth_cert(chain, key)?,
            None => tls.with_no_client_auth(),
        };
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(connect_timeout);
        let https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
        Ok(Self(Client::builder(TokioExecutor::new()).build(https.wrap_connector(tcp))))
    }

    /// Sends a request and reads the whole response. The body is an error if it is interrupted or longer than
    /// `bytes_max`; the status is valid even then.
    ///
    /// # Errors
    /// Returns an error if there is no response, or if it does not end within `timeout`.
    pub async fn send(
        &self,
        request: Request<B>,
        timeout: Duration,
        bytes_max: usize,
    ) -> Result<Response<Result<Bytes, HttpError>>, HttpError> {
        let exchange = async {
            let (head, body) = self.0.request(request).await.map_err(HttpError::Request)?.into_parts();
            let body = Limited::new(body, bytes_max).collect().await.map_err(HttpError::Body);
            Ok(Response::from_parts(head, body.map(http_body_util::Collected::to_bytes)))
        };
        tokio::time::timeout(timeout, exchange).await.unwrap_or(Err(HttpError::Timeout(timeout)))
    }
}

/// Fetches the status and text of a plain `http://` URL, for callers outside an async runtime.
///
/// # Errors
/// Returns an error if there is no complete response of at most `bytes_max` bytes within `timeout`.
pub fn get_blocking(
    url: &str,
    timeout: Duration,
    bytes_max: usize,
) -> Result<(StatusCode, String), Box<dyn Error + Send + Sync>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let client: HttpClient = HttpClient::new(RootCertStore::empty(), None, None)?;
    let request = Request::get(url).body(Full::default())?;
    let (head, body) = runtime.block_on(client.send(request, timeout, bytes_max))?.into_parts();
    Ok((head.status, String::from_utf8_lossy(&body?).into_owned()))
}

/// A request that got no complete response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The connection or the request failed.
    #[error("{}", format_error_chain(.0))]
    Request(legacy::Error),
    /// The response's body is interrupted or too long.
    #[error("{}", format_error_chain(.0.as_ref()))]
    Body(BoxError),
    /// The response did not end within this time.
    #[error("no response within {} s", .0.as_secs())]
    Timeout(Duration),
}

/// Formats an error with its sources, which usually hold the cause.
fn format_error_chain(error: &(dyn Error + 'static)) -> String {
    let sources = std::iter::successors(error.source(), |error| (*error).source()).map(ToString::to_string);
    sources.fold(
        error.to_string(),
        |text, cause| if text.contains(&cause) { text } else { text + ": " + &cause },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    /// Sends a request to a server that writes `response` and keeps the connection open.
    async fn exchange(
        response: &'static str,
        timeout: Duration,
    ) -> Result<Response<Result<Bytes, HttpError>>, HttpError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let request = Request::get(format!("http://{}/", listener.local_addr().unwrap()));
        std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            for line in BufReader::new(&stream).lines().map_while(Result::ok) {
                if line.is_empty() {
                    (&stream).write_all(response.as_bytes()).unwrap();
                }
            }
        });
        let client: HttpClient = HttpClient::new(RootCertStore::empty(), None, None).unwrap();
        client.send(request.body(Full::default()).unwrap(), timeout, 4).await
    }

    #[tokio::test]
    async fn body_is_limited_and_the_status_is_kept() {
        let timeout = Duration::from_mins(1);
        let response = exchange("HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nabcd", timeout).await.unwrap();
        assert_eq!(response.into_body().unwrap(), "abcd");
        let response = exchange("HTTP/1.1 202 OK\r\ncontent-length: 5\r\n\r\nabcde", timeout).await.unwrap();
        assert_eq!(response.status(), 202);
        assert!(matches!(response.body(), Err(HttpError::Body(_))));
    }

    #[tokio::test]
    async fn timeout_includes_the_body() {
        let response =
            exchange("HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nab", Duration::from_millis(200)).await;
        assert!(matches!(response, Err(HttpError::Timeout(_))));
    }
}
