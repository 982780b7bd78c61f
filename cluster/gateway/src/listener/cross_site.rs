//! Cross-site request protection: pages of other sites must not use a browser to act on a node that it can
//! reach.
//!
//! There are three checks. A foreign page can submit a form anywhere, so browser requests must have the JSON
//! content type, which forms cannot send. It reveals its source in `Origin`. And it can rebind its DNS name
//! to a node's address, so `Host` must be one of the node's names. Other clients are exempt, so `curl -d`
//! keeps working.
//!
//! The console's own forms are not JSON. They carry a CSRF token, which the console verifies.

use crate::rest;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use fen_base::config::Config;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// A node's host names, in lower case.
pub(super) struct HostNames(BTreeSet<String>);

impl HostNames {
    /// Collects the names from the node's configuration and certificate.
    pub(super) fn from_config(config: &Config) -> Arc<Self> {
        let advertised = config.advertise.client.as_deref().map(strip_port);
        let certificate = config.read_pem_credentials().ok().flatten();
        let certificate_names =
            certificate.map_or_default(|pem| fen_net::certificate_names(&pem.certificate));
        let configured = config.client_limits.allowed_host_names.iter().map(String::as_str).chain(advertised);
        Arc::new(Self(
            configured
                .chain(certificate_names.iter().map(String::as_str))
                .map(str::to_ascii_lowercase)
                .collect(),
        ))
    }

    /// Returns whether a host name belongs to the node. IP addresses and names without a dot always do,
    /// because an outsider cannot point them at this node.
    fn contains(&self, host: &str) -> bool {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let address = host.trim_start_matches('[').trim_end_matches(']');
        address.parse::<IpAddr>().is_ok()
            || !host.contains('.')
            || host.ends_with(".localhost")
            || self.0.contains(&host)
    }

    /// Returns the status and reason if the request must be rejected.
    fn rejection_for(
        &self,
        method: &Method,
        path: &str,
        request_host: &str,
        headers: &HeaderMap,
    ) -> Option<(StatusCode, String)> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let origin = text(header::ORIGIN);
        let is_browser = origin.is_some()
            || headers.contains_key("sec-fetch-site")
            || text(header::USER_AGENT).is_some_and(|agent| agent.starts_with("Mozilla/"));
        if !is_browser {
            return None;
        }
        if !self.contains(strip_port(request_host)) {
            let host = strip_port(request_host);
            return Some((
                StatusCode::FORBIDDEN,
                format!(
                    "{host} is not a known name of this node: add it to clients.hosts in the node's \
                     configuration"
                ),
            ));
        }
        // The origin `null` has no host.
        let origin_host = origin.map(|origin| origin.split_once("://").map_or("", |(_, host)| host));
        let is_own = |origin_host: &str| {
            origin_host.eq_ignore_ascii_case(request_host) || self.0.contains(strip_port(origin_host))
        };
        if let Some(origin_host) = origin_host.filter(|origin_host| !is_own(origin_host)) {
            return Some((
                StatusCode::FORBIDDEN,
                format!("cross-site request from '{origin_host}' is not allowed"),
            ));
        }
        let content_type = text(header::CONTENT_TYPE).unwrap_or_default();
        let content_type = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        let is_form = path.starts_with("/console/");
        if method == Method::POST
            && !is_form
            && content_type != "application/json"
            && !content_type.starts_with("application/grpc")
        {
            return Some((
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "Content-Type: browsers must send application/json".to_owned(),
            ));
        }
        None
    }
}

/// Returns the host part of `host:port`.
fn strip_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => host,
        Some(_) | None => authority,
    }
}

/// Middleware that rejects cross-site requests.
pub(super) async fn reject_cross_site_requests(
    State(names): State<Arc<HostNames>>,
    request: Request,
    next: Next,
) -> Response {
    let request_host = request.uri().authority().map(axum::http::uri::Authority::as_str);
    let host = || request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
    let request_host = request_host.or_else(host).unwrap_or_default();
    match names.rejection_for(request.method(), request.uri().path(), request_host, request.headers()) {
        Some((status, reason)) => rest::error_response_for_status(status, "", &reason),
        None => next.run(request).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderName;

    fn response_status_for(method: &Method, host: &str, headers: &[(&str, &str)]) -> u16 {
        let names = HostNames(["fen.bank.example".to_owned()].into());
        let headers =
            headers.iter().map(|(name, value)| (name.parse::<HeaderName>().unwrap(), value.parse().unwrap()));
        names
            .rejection_for(method, "/v1/transfers", host, &headers.collect())
            .map_or(200, |(status, _)| status.as_u16())
    }

    #[test]
    fn only_same_origin_console_forms_are_accepted() {
        let names = HostNames(BTreeSet::new());
        let status = |path: &str, origin: &str| {
            let headers = [("content-type", "application/x-www-form-urlencoded"), ("origin", origin)];
            let headers =
                headers.map(|(name, value)| (name.parse::<HeaderName>().unwrap(), value.parse().unwrap()));
            let rejected =
                names.rejection_for(&Method::POST, path, "127.0.0.1:7001", &headers.into_iter().collect());
            rejected.map_or(200, |(status, _)| status.as_u16())
        };
        assert_eq!(status("/console/pay", "http://127.0.0.1:7001"), 200);
        assert_eq!(status("/console/pay", "http://evil.example"), 403);
        assert_eq!(status("/v1/transfers", "http://127.0.0.1:7001"), 415);
    }

    #[test]
    fn cross_site_requests_are_rejected_and_non_browsers_are_exempt() {
        let form = ("content-type", "application/x-www-form-urlencoded");
        let json = ("content-type", "application/json; charset=utf-8");
        let agent = ("user-agent", "Mozilla/5.0 (X11; Linux x86_64)");
        assert_eq!(
            response_status_for(&Method::POST, "127.0.0.1:7001", &[form, ("user-agent", "curl/8.5.0")]),
            200
        );
        assert_eq!(response_status_for(&Method::POST, "whatever.example", &[form]), 200);
        // Requests from the node's own pages.
        for host in
            ["127.0.0.1:7001", "localhost:7001", "[::1]:7001", "fen.bank.example", "FEN.bank.example:443"]
        {
            let origin = format!("https://{host}");
            assert_eq!(
                response_status_for(&Method::POST, host, &[json, agent, ("origin", &origin)]),
                200,
                "{host}"
            );
            assert_eq!(response_status_for(&Method::GET, host, &[agent]), 200, "{host}");
        }
        // A cross-site form, cross-site JSON requests, and DNS rebinding.
        assert_eq!(
            response_status_for(
                &Method::POST,
                "127.0.0.1:7001",
                &[form, agent, ("origin", "http://evil.example")]
            ),
            403
        );
        assert_eq!(response_status_for(&Method::POST, "127.0.0.1:7001", &[json, ("origin", "null")]), 403);
        assert_eq!(
            response_status_for(
                &Method::POST,
                "127.0.0.1:7001",
                &[json, ("origin", "http://127.0.0.1:8000")]
            ),
            403
        );
        assert_eq!(response_status_for(&Method::GET, "evil.example:7001", &[agent]), 403);
        assert_eq!(
            response_status_for(
                &Method::POST,
                "127.0.0.1:7001",
                &[form, ("origin", "http://127.0.0.1:7001")]
            ),
            415
        );
        // Behind a proxy that terminates TLS and connects by IP address.
        assert_eq!(
            response_status_for(
                &Method::POST,
                "127.0.0.1:7001",
                &[json, ("origin", "https://fen.bank.example")]
            ),
            200
        );
    }
}
