//! Loads the keys of the bank's token issuer from a file or from the URL where it publishes them, and reloads
//! them every few minutes, because issuers rotate keys.
//!
//! A node can start without the keys and rejects all tokens until it has them. If the keys cannot be fetched
//! or parsed, the previous ones stay in use.

use axum::body::Body;
use axum::http::uri::Scheme;
use axum::http::{Request, StatusCode, Uri, header};
use fen_access::token::TokenValidator;
use fen_base::config::TokensConfig;
use fen_base::error::BoxError;
use fen_http::{HttpClient, HttpError, PemFileError};
use rustls::RootCertStore;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;
use thiserror::Error;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The refresh interval, and the retry interval while no keys are loaded.
const ISSUER_KEY_REFRESH_INTERVAL: Duration = Duration::from_mins(5);
const ISSUER_KEY_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum interval between refreshes triggered by an unknown key.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// The timeout for fetching keys from the issuer.
const ISSUER_KEY_FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of the key set.
const KEYS_BYTES_MAX: usize = 1 << 20;

/// The reason why the issuer's keys cannot be loaded.
#[derive(Debug, Error)]
pub(super) enum IssuerKeysError {
    #[error("{path}: {source}")]
    InvalidFile { path: PathBuf, source: BoxError },
    #[error(transparent)]
    InvalidKeys(fen_access::token::KeySetError),
    #[error("https requires keys_authority: the PEM file of the CA that signed the issuer's certificate")]
    MissingCa,
    #[error("the issuer returned {0}")]
    HttpErrorStatus(StatusCode),
    #[error("the response is not valid UTF-8")]
    NotUtf8,
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Pem(#[from] PemFileError),
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Request(#[from] axum::http::Error),
    #[error(transparent)]
    Http(#[from] HttpError),
}

/// An issuer whose keys are refreshed for as long as a reference to it exists.
pub(super) struct RefreshingTokenIssuer {
    pub(super) token_validator: Arc<TokenValidator>,
    /// Triggers an immediate refresh.
    refresh_trigger: Arc<Notify>,
    /// The number of refreshes so far.
    refresh_count: watch::Receiver<u64>,
}

impl RefreshingTokenIssuer {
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
pub(super) fn build_refreshing_issuer(
    config: &TokensConfig,
) -> Result<RefreshingTokenIssuer, IssuerKeysError> {
    let token_validator = Arc::new(TokenValidator::new_without_keys(config.token_requirements()));
    if issuer_keys_url(&config.jwks_path_or_url).is_none() {
        // Report an invalid file immediately.
        let load = || Ok(token_validator.set_keys(&std::fs::read_to_string(&config.jwks_path_or_url)?)?);
        let path = config.jwks_path_or_url.clone().into();
        load().map_err(|source| IssuerKeysError::InvalidFile { path, source })?;
    }
    let (count_sender, refresh_count) = watch::channel(0);
    let refresh_trigger = Arc::new(Notify::new());
    tokio::spawn(refresh_loop(
        Arc::downgrade(&token_validator),
        config.clone(),
        refresh_trigger.clone(),
        count_sender,
    ));
    Ok(RefreshingTokenIssuer { token_validator, refresh_trigger, refresh_count })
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
        let read = if let Some(address) = issuer_keys_url(&config.jwks_path_or_url) {
            fetch_issuer_keys(&address, config.jwks_ca_certificate_path.as_deref()).await
        } else {
            let path = config.jwks_path_or_url.clone();
            run_blocking(move || std::fs::read_to_string(path)).await.map_err(IssuerKeysError::Io)
        };
        let Some(issuer) = issuer.upgrade() else { return };
        let loaded = read.and_then(|keys| issuer.set_keys(&keys).map_err(IssuerKeysError::InvalidKeys));
        let delay = match loaded {
            Ok(()) => ISSUER_KEY_REFRESH_INTERVAL,
            Err(error) => {
                let reason = error.to_string();
                tracing::warn!(keys = config.jwks_path_or_url, reason, "cannot load the token issuer's keys");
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

/// Runs a file operation on a blocking thread, so that a hung disk blocks no other task.
async fn run_blocking<T: Send + 'static>(
    operation: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(operation).await.map_err(io::Error::other)?
}

async fn fetch_issuer_keys(address: &Uri, ca_file: Option<&Path>) -> Result<String, IssuerKeysError> {
    let mut roots = RootCertStore::empty();
    if address.scheme() == Some(&Scheme::HTTPS) {
        let path = ca_file.ok_or(IssuerKeysError::MissingCa)?;
        let file = path.to_owned();
        // The timeout excludes reading the CA file. Otherwise each retry would leave another thread blocked on a hung disk.
        for root in run_blocking(move || Ok(fen_http::read_certificates(&file))).await?? {
            roots.add(root).map_err(|error| IssuerKeysError::InvalidFile {
                path: path.to_owned(),
                source: error.into(),
            })?;
        }
    }
    let request = Request::get(address).header(header::ACCEPT, "application/json").body(Body::empty())?;
    let response =
        HttpClient::new(roots, None, None)?.send(request, ISSUER_KEY_FETCH_TIMEOUT, KEYS_BYTES_MAX).await?;
    if response.status() != StatusCode::OK {
        return Err(IssuerKeysError::HttpErrorStatus(response.status()));
    }
    String::from_utf8(response.into_body()?.to_vec()).map_err(|_| IssuerKeysError::NotUtf8)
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
        let missing = fetch_issuer_keys(&uri("/other"), None).await;
        assert!(matches!(missing, Err(IssuerKeysError::HttpErrorStatus(StatusCode::NOT_FOUND))));
        let tls = issuer_keys_url(&format!("https://{local_address}/keys")).unwrap();
        assert!(matches!(fetch_issuer_keys(&tls, None).await, Err(IssuerKeysError::MissingCa)));
        server.abort();
        assert!(issuer_keys_url("keys.json").is_none() && issuer_keys_url("/etc/fen/keys.json").is_none());
    }
}
