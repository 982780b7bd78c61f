//! Loads the keys of the bank's token issuer from a file or from the URL where it publishes them, and reloads
//! them every few minutes, because issuers rotate keys.
//!
//! A node can start without the keys and rejects all tokens until it has them. If the keys cannot be fetched
//! or parsed, the previous ones stay in use.

use crate::config::TokensConfig;
use axum::body::{Body, to_bytes};
use axum::http::uri::Scheme;
use axum::http::{Request, StatusCode, Uri, header};
use fen_access::token::TokenValidator;
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

/// The refresh interval, and the retry interval while no keys are loaded.
const ISSUER_KEY_REFRESH_INTERVAL: Duration = Duration::from_mins(5);
const ISSUER_KEY_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between refreshes triggered by an unknown key.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// The timeout for fetching keys from the issuer.
const ISSUER_KEY_FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of the key set.
const KEYS_BYTES_MAX: usize = 1 << 20;

/// An issuer whose keys are refreshed for as long as a reference to it exists.
pub(super) struct WatchedIssuer {
    pub(super) issuer: Arc<TokenValidator>,
    /// Triggers an immediate refresh.
    refresh_trigger: Arc<Notify>,
    /// The number of refreshes so far.
    refresh_count: watch::Receiver<u64>,
}

impl WatchedIssuer {
    /// Triggers a refresh and waits for it. Called when a token uses an unknown key.
    pub(super) async fn refresh_keys(&self) {
        let mut refresh_count = self.refresh_count.clone();
        refresh_count.mark_unchanged();
        self.refresh_trigger.notify_one();
        // On timeout, the previous keys stay in use.
        let _result = tokio::time::timeout(ISSUER_KEY_FETCH_TIMEOUT, refresh_count.changed()).await;
    }
}

/// Creates the configured issuer.
pub(super) fn build_watched_issuer(config: &TokensConfig) -> Result<WatchedIssuer, String> {
    let issuer = Arc::new(TokenValidator::awaiting_keys(config.token_requirements()));
    if issuer_keys_url(&config.keys).is_none() {
        // Report an invalid file immediately.
        let keys =
            std::fs::read_to_string(&config.keys).map_err(|error| format!("{}: {error}", config.keys))?;
        issuer.set_keys(&keys).map_err(|reason| format!("{}: {reason}", config.keys))?;
    }
    let (count_sender, refresh_count) = watch::channel(0);
    let refresh_trigger = Arc::new(Notify::new());
    tokio::spawn(refresh_loop(
        Arc::downgrade(&issuer),
        config.clone(),
        refresh_trigger.clone(),
        count_sender,
    ));
    Ok(WatchedIssuer { issuer, refresh_trigger, refresh_count })
}

/// Returns the URL of the keys, or `None` if they are in a file.
fn issuer_keys_url(keys: &str) -> Option<Uri> {
    let address: Uri = keys.parse().ok()?;
    matches!(address.scheme_str(), Some("http" | "https")).then_some(address)
}

async fn refresh_loop(
    issuer: Weak<TokenValidator>,
    config: TokensConfig,
    refresh_trigger: Arc<Notify>,
    count_sender: watch::Sender<u64>,
) {
    loop {
        let started_at = Instant::now();
        let read = match issuer_keys_url(&config.keys) {
            Some(address) => {
                let request = tokio::time::timeout(
                    ISSUER_KEY_FETCH_TIMEOUT,
                    fetch_issuer_keys(&address, config.keys_authority.as_deref()),
                );
                request.await.unwrap_or_else(|_elapsed| Err("request timed out".to_owned()))
            }
            None => std::fs::read_to_string(&config.keys).map_err(|error| error.to_string()),
        };
        let Some(issuer) = issuer.upgrade() else { return };
        let delay = match read.and_then(|keys| issuer.set_keys(&keys)) {
            Ok(()) => ISSUER_KEY_REFRESH_INTERVAL,
            Err(reason) => {
                tracing::warn!(keys = config.keys, reason, "cannot load the token issuer's keys");
                if issuer.has_keys() { ISSUER_KEY_REFRESH_INTERVAL } else { ISSUER_KEY_RETRY_INTERVAL }
            }
        };
        drop(issuer);
        count_sender.send_modify(|count| *count += 1);
        tokio::select! {
            () = tokio::time::sleep(delay) => {}
            // Rate-limit refreshes, so that tokens with unknown keys cannot flood the issuer.
            () = refresh_trigger.notified() => tokio::time::sleep_until(started_at + REFRESH_INTERVAL_MIN).await,
        }
    }
}

async fn fetch_issuer_keys(address: &Uri, ca_file: Option<&Path>) -> Result<String, String> {
    let host = address.host().ok_or("the URL has no host")?;
    let is_tls = address.scheme() == Some(&Scheme::HTTPS);
    let port = address.port_u16().unwrap_or(if is_tls { 443 } else { 80 });
    let name = host.trim_matches(['[', ']']);
    let stream = TcpStream::connect((name, port)).await.map_err(|error| error.to_string())?;
    if !is_tls {
        return send_http_get(address, stream).await;
    }
    let ca_file = ca_file.ok_or(
        "https requires keys_authority: the PEM file of the CA that signed the issuer's certificate",
    )?;
    let pem = std::fs::read(ca_file).map_err(|error| format!("{}: {error}", ca_file.display()))?;
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(&pem) {
        let added = root.map_err(|error| error.to_string()).map(|root| roots.add(root));
        added?.map_err(|error| format!("{}: {error}", ca_file.display()))?;
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from(name.to_owned()).map_err(|error| error.to_string())?;
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    send_http_get(address, stream.map_err(|error| error.to_string())?).await
}

async fn send_http_get(
    address: &Uri,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> Result<String, String> {
    let describe_error = |error: hyper::Error| error.to_string();
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(describe_error)?;
    let connection_task = tokio::spawn(connection);
    let path = address.path_and_query().map_or("/", |path| path.as_str());
    let host = address.authority().map_or("", |authority| authority.as_str());
    let request = Request::get(path).header(header::HOST, host).header(header::ACCEPT, "application/json");
    let request = request.body(Body::empty()).map_err(|error| error.to_string())?;
    let response = sender.send_request(request).await.map_err(describe_error)?;
    let status = response.status();
    let body = to_bytes(Body::new(response.into_body()), KEYS_BYTES_MAX).await;
    connection_task.abort();
    if status != StatusCode::OK {
        return Err(format!("the issuer returned {status}"));
    }
    let body = body.map_err(|error| error.to_string())?;
    String::from_utf8(body.to_vec()).map_err(|_| "the response is not valid UTF-8".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::routing::get;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn keys_are_fetched_from_a_url() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let local_address = listener.local_addr().unwrap();
        let router = Router::new().route("/keys", get(|| async { "{\"keys\":[]}" }));
        let server = tokio::spawn(async move { axum::serve(listener, router).await });
        let uri = |path: &str| issuer_keys_url(&format!("http://{local_address}{path}")).unwrap();
        assert_eq!(fetch_issuer_keys(&uri("/keys"), None).await.unwrap(), "{\"keys\":[]}");
        assert!(fetch_issuer_keys(&uri("/other"), None).await.unwrap_err().contains("404"));
        let tls = issuer_keys_url(&format!("https://{local_address}/keys")).unwrap();
        assert!(fetch_issuer_keys(&tls, None).await.unwrap_err().contains("keys_authority"));
        server.abort();
        assert!(issuer_keys_url("keys.json").is_none() && issuer_keys_url("/etc/fen/keys.json").is_none());
    }
}
