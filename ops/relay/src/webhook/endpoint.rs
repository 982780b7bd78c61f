//! An HTTP webhook endpoint: signs an event, sends it and reports the result.

use super::pacing::parse_retry_after;
use crate::config::WebhookConfig;
use crate::error::RelayError;
use crate::event::RelayEvent;
use crate::signature::SigningKeys;
use bytes::Bytes;
use fen_http::HttpClient;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The maximum number of response bytes that are read.
const RESPONSE_BYTES_MAX: usize = 16 << 10;
/// The maximum number of response characters included in an error message.
const RESPONSE_EXCERPT_CHARS_MAX: usize = 200;

/// An HTTP webhook endpoint. See the module documentation.
pub(crate) struct WebhookEndpoint {
    client: HttpClient,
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

fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    parse_retry_after(headers.get(RETRY_AFTER)?.to_str().ok()?, SystemTime::now())
}

impl WebhookEndpoint {
    /// Creates an endpoint from its configuration. It connects when the first event is sent.
    pub(crate) fn new(config: &WebhookConfig) -> Result<Self, RelayError> {
        let config_error = |reason: String| RelayError::usage(format!("webhook '{}': {reason}", config.name));
        let roots = fen_http::root_certificates(config.ca_certificates_file.as_deref())
            .map_err(|error| RelayError::usage(error.to_string()))?;
        Ok(Self {
            client: HttpClient::new(roots, None, None).map_err(|error| config_error(error.to_string()))?,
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
        let response = self.client.send(request, self.timeout, RESPONSE_BYTES_MAX).await;
        let response = response.map_err(|error| delivery_error(error.to_string()))?;
        let (status, retry_delay) = (response.status(), retry_after(response.headers()));
        if status.is_success() {
            return Ok(());
        }
        let body = response.into_body().unwrap_or_default();
        let excerpt: String =
            String::from_utf8_lossy(&body).trim().chars().take(RESPONSE_EXCERPT_CHARS_MAX).collect();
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
