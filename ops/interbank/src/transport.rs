//! Carries messages to and from the clearing house, through two directories or over HTTPS.
//!
//! **Invariants.** A received message is deleted or acknowledged only once it is durable. A message is
//! delivered at least once, in no particular order. Of an oversized message, only the part up to the scheme's
//! limit and one further byte is read; that part is stored and rejected.

mod directories;
mod https;

use crate::config::TransportConfig;
use crate::engine::{OutboundMessage, PaymentEngine};
use crate::error::InterbankError;
use crate::http::TlsIdentity;
use directories::DirectoryTransport;
use https::HttpsTransport;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;

/// A configured transport that has not started.
pub(crate) enum SchemeTransport {
    Directories(DirectoryTransport),
    Https(Box<HttpsTransport>),
}

impl SchemeTransport {
    /// Checks the configuration and loads its certificates.
    pub(crate) fn new(config: &TransportConfig) -> Result<Self, InterbankError> {
        let TransportConfig { inbox, outbox, url, listen, ca, certificate, key, client_name } = config;
        match (inbox, outbox, url, listen, ca, certificate, key) {
            (Some(inbox), Some(outbox), None, None, None, None, None) => {
                DirectoryTransport::new(inbox, outbox).map(Self::Directories)
            }
            (None, None, Some(url), Some(listen), Some(ca), Some(certificate), Some(key)) => {
                let identity = TlsIdentity { certificate, key };
                let transport = HttpsTransport::new(url, *listen, ca, identity, client_name.as_deref())?;
                Ok(Self::Https(Box::new(transport)))
            }
            _ => Err(InterbankError::field(
                "transport",
                "give inbox and outbox, or url, listen, ca, certificate and key",
            )),
        }
    }

    /// Starts receiving and delivering for the lifetime of the runtime.
    pub(crate) async fn start(
        self,
        engine: Arc<PaymentEngine>,
        outbox: UnboundedReceiver<OutboundMessage>,
    ) -> Result<(), InterbankError> {
        match self {
            Self::Directories(transport) => transport.start(engine, outbox),
            Self::Https(transport) => transport.start(engine, outbox).await,
        }
    }
}
