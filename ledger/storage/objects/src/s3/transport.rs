//! The HTTP client for `object_store`, on the hyper and rustls that Fen links anyway. It follows no redirects and uses no
//! proxy, so requests go only to the configured endpoint.

use crate::invalid_input;
use async_trait::async_trait;
use http_body_util::BodyExt as _;
use hyper::{Method, StatusCode, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector as TcpConnector;
use hyper_util::rt::TokioExecutor;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for one attempt, including the response's body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Rejects a malformed endpoint, and plain HTTP to another machine unless it is allowed.
pub(super) fn check_endpoint(endpoint: &str, allows_http: bool) -> io::Result<()> {
    let malformed = || invalid_input(format!("AWS_ENDPOINT_URL must be https://HOST[:PORT], not {endpoint}"));
    let uri: Uri = endpoint.parse().map_err(|_invalid| malformed())?;
    let (host, authority) = uri.host().zip(uri.authority()).ok_or_else(malformed)?;
    if host.is_empty() || uri.query().is_some() || (authority.as_str() != host && uri.port_u16().is_none()) {
        return Err(malformed());
    }
    let is_loopback = host == "localhost"
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    match uri.scheme_str() {
        Some("https") => Ok(()),
        Some("http") if is_loopback || allows_http => Ok(()),
        Some("http") => {
            Err(invalid_input(format!("{endpoint} does not use TLS: use https, or set AWS_ALLOW_HTTP=true")))
        }
        Some(_) | None => Err(malformed()),
    }
}

#[derive(Clone, Debug)]
pub(super) struct HyperTransport(Client<HttpsConnector<TcpConnector>, HttpRequestBody>);

impl HyperTransport {
    /// Creates a client that trusts the CA certificates in a file, or those of the system.
    pub(super) fn new(authority: Option<&Path>) -> io::Result<Self> {
        let certificates: Vec<CertificateDer<'static>> = match authority {
            Some(file) => CertificateDer::pem_file_iter(file)
                .and_then(Iterator::collect)
                .map_err(|error| invalid_input(format!("AWS_CA_BUNDLE: {}: {error}", file.display())))?,
            None => rustls_native_certs::load_native_certs().certs,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut tcp = TcpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector)))
    }

    async fn send_request(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let method = request.method().clone();
        let response = self.0.request(request).await.map_err(|error| {
            http_error(
                if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Request },
                &error,
            )
        })?;
        let (parts, body) = response.into_parts();
        let body = body.collect().await.map_err(|error| http_error(HttpErrorKind::Interrupted, &error))?;
        let body = body.to_bytes();
        check_response(&method, parts.status, &body)
            .map_err(|error| HttpError::new(HttpErrorKind::Decode, error))?;
        Ok(HttpResponse::from_parts(parts, HttpResponseBody::from(body)))
    }
}

/// A response that `object_store` would take for a statement about an object, although it is none.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum ResponseError {
    #[error(
        "status 404 without the code NoSuchKey: the bucket does not exist, or the endpoint is not an S3 server"
    )]
    BucketNotFound,
    #[error("the endpoint returned a web page instead of an S3 response")]
    WebPage,
}

/// Rejects the responses that a proxy sends in place of its server. A 404 would make an existing object look absent. A
/// maintenance page would look like an empty listing, a completed upload, or a fence.
fn check_response(method: &Method, status: StatusCode, body: &[u8]) -> Result<(), ResponseError> {
    const ABSENT_OBJECT_CODE: &[u8] = b"<Code>NoSuchKey</Code>";
    if *method == Method::GET
        && status == StatusCode::NOT_FOUND
        && !body.windows(ABSENT_OBJECT_CODE.len()).any(|bytes| bytes == ABSENT_OBJECT_CODE)
    {
        return Err(ResponseError::BucketNotFound);
    }
    // Every object starts with an encryption header or is JSON. A range has the status 206.
    let starts_with = |tag: &[u8]| {
        body.trim_ascii_start().get(..tag.len()).is_some_and(|start| start.eq_ignore_ascii_case(tag))
    };
    if status == StatusCode::OK && (starts_with(b"<!doctype html") || starts_with(b"<html")) {
        return Err(ResponseError::WebPage);
    }
    Ok(())
}

/// Converts an error, with the innermost cause as its message.
fn http_error(kind: HttpErrorKind, mut error: &(dyn Error + 'static)) -> HttpError {
    while let Some(source) = error.source() {
        error = source;
    }
    HttpError::new(kind, io::Error::other(error.to_string()))
}

#[async_trait]
impl HttpService for HyperTransport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = tokio::time::timeout(REQUEST_TIMEOUT, self.send_request(request)).await;
        response.map_err(|elapsed| HttpError::new(HttpErrorKind::Timeout, elapsed))?
    }
}

impl HttpConnector for HyperTransport {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_code_no_such_key_means_that_an_object_is_absent() {
        let check =
            |method: Method, body: &str| check_response(&method, StatusCode::NOT_FOUND, body.as_bytes());
        assert_eq!(check(Method::GET, "<Error><Code>NoSuchKey</Code></Error>"), Ok(()));
        assert_eq!(check(Method::HEAD, ""), Ok(()));
        for body in ["<Error><Code>NoSuchBucket</Code></Error>", "404 page not found", ""] {
            assert_eq!(check(Method::GET, body), Err(ResponseError::BucketNotFound), "{body}");
        }
    }

    #[test]
    fn web_page_is_not_a_successful_response() {
        for method in [Method::GET, Method::PUT] {
            let check = |body: &str| check_response(&method, StatusCode::OK, body.as_bytes());
            for page in ["\n<!DOCTYPE html><title>Maintenance</title>", "<html lang=\"en\"></html>"] {
                assert_eq!(check(page), Err(ResponseError::WebPage), "{page}");
            }
            for body in ["", "FENSEAL1<html>", "{}", "<ListBucketResult/>"] {
                assert_eq!(check(body), Ok(()), "{body}");
            }
        }
    }
}
