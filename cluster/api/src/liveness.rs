//! Detects unresponsive nodes, distinguishing a hung node from a busy one, and describes connection errors.

use crate::services::new_cluster_client;
use crate::token::AuthChannel;
use crate::wire;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;

/// Initial timeout of the status request that checks whether a node is up, if there is another node to try. The timeout
/// doubles with each node that is abandoned, so that a busy cluster is not flooded with requests.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(900);
pub(crate) const PROBE_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// How long a call waits before its node is sent a status probe, and how long the node then has to answer the probe.
const HANG_PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Minimum time for an attempt that starts just before the deadline, so that it can report why it failed.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_millis(200);

/// A timeout that applies until any node has responded to the client. After that, the client's full timeout applies.
#[derive(Default)]
pub(crate) struct FirstContactTimeout {
    pub(crate) timeout: Option<Duration>,
    /// Whether any node has ever responded.
    has_any_node_responded: AtomicBool,
}

impl FirstContactTimeout {
    pub(crate) fn with_timeout(timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..Self::default() }
    }

    /// Records whether a call reached a node. An error status counts as a node's response unless it has a source error,
    /// which marks a transport failure.
    pub(crate) fn record_if_node_responded<T>(&self, result: Option<&Result<T, Status>>) {
        let has_response = result.is_some_and(|result| match result {
            Ok(_) => true,
            Err(status) => std::error::Error::source(status).is_none(),
        });
        if has_response {
            self.has_any_node_responded.store(true, Ordering::Relaxed);
        }
    }

    /// Completes if no node has responded within the first-contact timeout, counted from `started`; otherwise never
    /// completes. Sends a status probe meanwhile, so that a node that is still processing the call counts as reached.
    pub(crate) async fn wait_for_timeout(&self, channel: &AuthChannel, started: Instant) {
        let has_response = || self.has_any_node_responded.load(Ordering::Relaxed);
        if let Some(timeout) = self.timeout.filter(|_| !has_response()) {
            let deadline = (started + timeout).max(Instant::now() + ATTEMPT_TIMEOUT_MIN);
            let probe = async {
                tokio::time::sleep(PROBE_TIMEOUT).await;
                self.record_if_node_responded(Some(
                    &new_cluster_client(channel.clone()).status(wire::StatusRequest {}).await,
                ));
                std::future::pending::<()>().await;
            };
            let _elapsed = tokio::time::timeout_at(deadline, probe).await;
            if !has_response() {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    /// Returns whether a call started at `started` should be abandoned because no node was ever reached.
    pub(crate) fn is_timed_out(&self, started: Instant) -> bool {
        let is_expired = self.timeout.is_some_and(|timeout| started.elapsed() >= timeout);
        is_expired && !self.has_any_node_responded.load(Ordering::Relaxed)
    }
}

/// Returns whether a node responds to a status probe. Any response counts, even an error.
pub(crate) async fn responds_to_probe(channel: AuthChannel, timeout: Duration) -> bool {
    let mut node = new_cluster_client(channel);
    tokio::time::timeout(timeout, node.status(wire::StatusRequest {})).await.is_ok()
}

/// Completes once the node at `channel`, which has an outstanding call, ignores a status probe that the node at `other`
/// answers. The first node is then hung or its host is down. If all nodes are slow, they are overloaded and a retry
/// would only add load.
pub(crate) async fn wait_until_node_hangs(channel: AuthChannel, other: AuthChannel) {
    loop {
        tokio::time::sleep(HANG_PROBE_INTERVAL).await;
        let (is_alive, is_other_alive) = tokio::join!(
            responds_to_probe(channel.clone(), HANG_PROBE_INTERVAL),
            responds_to_probe(other.clone(), HANG_PROBE_INTERVAL)
        );
        if !is_alive && is_other_alive {
            return;
        }
    }
}

/// Formats a gRPC status's message followed by all its source errors. See `tls_diagnosis.rs` for certificate errors.
pub(crate) fn format_status_with_causes(status: &Status) -> String {
    let mut message = status.message().to_owned();
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let next = error.to_string();
        if !message.contains(&next) {
            message = format!("{message}: {next}");
        }
        cause = error.source();
    }
    message
}
