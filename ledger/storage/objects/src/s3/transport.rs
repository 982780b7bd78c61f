//! Connects `object_store` to the HTTP client that Fen links anyway.

use crate::invalid_input;
use async_trait::async_trait;
use hyper::{Method, StatusCode, Uri};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use std::io;
use std::net::IpAddr;
use std::path::Path;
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
pub(super) struct HyperTransport(fen_http::HttpClient<HttpRequestBody>);

impl HyperTransport {
    /// Creates a client that trusts the CA certificates in a file, or those of the system.
    pub(super) fn new(authority: Option<&Path>) -> io::Result<Self> {
        let roots = fen_http::root_certificates(authority)
            .map_err(|error| invalid_input(format!("AWS_CA_BUNDLE: {error}")))?;
        fen_http::HttpClient::new(roots, None, Some(CONNECT_TIMEOUT)).map(Self).map_err(io::Error::other)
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

/// Classifies an error, so that `object_store` knows whether it may retry the request.
fn http_error(error: fen_http::HttpError) -> HttpError {
    let kind = match &error {
        fen_http::HttpError::Request(error) if error.is_connect() => HttpErrorKind::Connect,
        fen_http::HttpError::Request(_) => HttpErrorKind::Request,
        fen_http::HttpError::Body(_) => HttpErrorKind::Interrupted,
        fen_http::HttpError::Timeout(_) => HttpErrorKind::Timeout,
    };
    HttpError::new(kind, error)
}

#[async_trait]
impl HttpService for HyperTransport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let method = request.method().clone();
        let response = self.0.send(request, REQUEST_TIMEOUT, usize::MAX).await.map_err(http_error)?;
        let (parts, body) = response.into_parts();
        let body = body.map_err(http_error)?;
        check_response(&method, parts.status, &body)
            .map_err(|error| HttpError::new(HttpErrorKind::Decode, error))?;
        Ok(HttpResponse::from_parts(parts, HttpResponseBody::from(body)))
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
