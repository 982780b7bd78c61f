//! The HTTPS transport: one `POST` for each message, with client certificates in both directions. A 2xx response means
//! only that the message is stored; any reply is sent as a separate message.

use crate::engine::{OutboundMessage, PaymentEngine};
use crate::error::InterbankError;
use crate::http::{self, ExpectedClient, RESPONSE_BYTES_MAX, TlsIdentity, TlsListener};
use axum::Router;
use axum::body::Body;
use axum::routing::post;
use fen_http::{HttpClient, HttpError};
use http_body_util::{BodyExt as _, Full};
use hyper::header::CONTENT_TYPE;
use hyper::{Request, StatusCode, Uri};
use rustls::pki_types::ServerName;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::UnboundedReceiver;

/// The maximum number of requests in flight to the clearing house.
const REQUESTS_IN_FLIGHT_MAX: usize = 64;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY_MIN: Duration = Duration::from_millis(50);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(2);
/// The statuses by which the clearing house rejects the message itself, so that a retry cannot succeed.
const NON_RETRYABLE_STATUSES: [u16; 4] = [400, 409, 413, 422];

/// A failed attempt to deliver a message.
#[derive(Debug, thiserror::Error)]
enum DeliveryError {
    #[error(transparent)]
    InvalidRequest(#[from] hyper::http::Error),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("the response has the status {0}")]
    Status(u16),
}

/// See the module documentation.
pub(crate) struct HttpsTransport {
    url: Uri,
    client: HttpClient,
    listen: SocketAddr,
    tls: TlsListener,
}

impl HttpsTransport {
    pub(super) fn new(
        url: &str,
        listen: SocketAddr,
        ca: &Path,
        identity: TlsIdentity<'_>,
        client_name: Option<&str>,
    ) -> Result<Self, InterbankError> {
        let url = url.parse().ok().filter(|url: &Uri| url.scheme_str() == Some("https"));
        let url = url.ok_or(InterbankError::field("transport.url", "expected an https URL"))?;
        let name = client_name.or(url.host()).unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(name)
            .map_err(|error| InterbankError::invalid("transport.client_name", error))?;
        let client = http::client(Some(ca), Some(identity))?;
        Ok(Self { url, client, listen, tls: TlsListener::new(identity, Some(ExpectedClient { ca, name }))? })
    }

    pub(super) async fn start(
        self,
        engine: Arc<PaymentEngine>,
        mut messages: UnboundedReceiver<OutboundMessage>,
    ) -> Result<(), InterbankError> {
        let receiver = engine.clone();
        let router = Router::new().route("/messages", post(move |body: Body| receive(receiver, body)));
        http::serve(self.listen, Some(self.tls.clone()), router).await?;
        let (transport, permits) = (Arc::new(self), Arc::new(Semaphore::new(REQUESTS_IN_FLIGHT_MAX)));
        tokio::spawn(async move {
            while let Some(message) = messages.recv().await {
                let (transport, engine) = (transport.clone(), engine.clone());
                let permit = permits.clone().acquire_owned().await;
                tokio::spawn(async move {
                    let mut delay = RETRY_DELAY_MIN;
                    while let Err(error) = transport.deliver(&message).await {
                        engine.record_delivery_failure(&format!("{}: {error}", transport.url));
                        tokio::time::sleep(delay).await;
                        delay = RETRY_DELAY_MAX.min(delay * 2);
                    }
                    engine.mark_delivered(&message);
                    drop(permit);
                });
            }
        });
        Ok(())
    }

    async fn deliver(&self, message: &OutboundMessage) -> Result<(), DeliveryError> {
        let request = Request::post(self.url.clone()).header(CONTENT_TYPE, "application/xml");
        let request = request.body(Full::new(message.bytes.clone()))?;
        let response = self.client.send(request, REQUEST_TIMEOUT, RESPONSE_BYTES_MAX).await?;
        let status = response.status().as_u16();
        response.into_body()?;
        if NON_RETRYABLE_STATUSES.contains(&status) {
            // The payment is unaffected: it waits for the response to a status request.
            tracing::warn!(hash = message.hash, status, "the clearing house rejected a message");
        } else if !(200..300).contains(&status) {
            return Err(DeliveryError::Status(status));
        }
        Ok(())
    }
}

async fn receive(engine: Arc<PaymentEngine>, mut body: Body) -> StatusCode {
    let (bytes_max, mut bytes) =
        (engine.rules.scheme_profile.message_limits.message_bytes_max.saturating_add(1), Vec::new());
    while let Some(frame) = body.frame().await {
        let Ok(frame) = frame else { return StatusCode::BAD_REQUEST };
        // The rest of an oversized message is read and dropped, so that the sender gets the response.
        bytes.extend(frame.data_ref().into_iter().flatten().take(bytes_max - bytes.len()));
    }
    match engine.receive(bytes.into()).await.wait_until_durable().await {
        Ok(()) => StatusCode::ACCEPTED,
        Err(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}
