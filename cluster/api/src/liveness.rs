//! Detects unresponsive nodes, distinguishing a hung node from a busy one, and describes connection errors.

use crate::services::new_cluster_client;
use crate::token::AuthChannel;
use crate::wire;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;

/// Initial timeout of the status request that checks whether a node is up, if there is another node to try. The timeout
/// doubles with each node that is abandoned, so that a busy cluster is not flooded with requests.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(900);
pub(crate) const PROBE_TIMEOUT_MAX: Duration = Duration::from_secs(5);
/// The delay between the probes of successive nodes, while none of them has responded.
const PROBE_STAGGER: Duration = Duration::from_millis(100);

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

/// Probes nodes in order, without waiting for each, and returns the position of the first that responds. A connection
/// error counts as a response of the first node only, so that the request to it reports the cause.
pub(crate) async fn first_node_to_respond(channels: Vec<AuthChannel>, timeout: Duration) -> Option<usize> {
    let mut probes = Vec::with_capacity(channels.len());
    for (position, channel) in channels.into_iter().enumerate() {
        probes.push(async move {
            match new_cluster_client(channel).status(wire::StatusRequest {}).await {
                Ok(_) => true,
                Err(status) => position == 0 || std::error::Error::source(&status).is_none(),
            }
        });
    }
    tokio::time::timeout(timeout, first_successful_probe(probes)).await.ok().flatten()
}

/// Starts each probe [`PROBE_STAGGER`] after the previous one, and returns the position of the first that succeeds.
async fn first_successful_probe<P: Future<Output = bool>>(probes: Vec<P>) -> Option<usize> {
    let (mut pending, mut delay) = (FuturesUnordered::new(), Duration::ZERO);
    for (position, probe) in probes.into_iter().enumerate() {
        pending.push(async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            probe.await.then_some(position)
        });
        delay += PROBE_STAGGER;
    }
    while let Some(position) = pending.next().await {
        if position.is_some() {
            return position;
        }
    }
    None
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A probe with this result, or one of a frozen node for `None`.
    async fn probe(result: Option<bool>) -> bool {
        match result {
            Some(result) => result,
            None => std::future::pending().await,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn frozen_and_stopped_nodes_delay_the_next_probe_only_by_the_stagger() {
        let started = Instant::now();
        let probes = [None, Some(false), None, Some(true), Some(true)].map(probe);
        assert_eq!(first_successful_probe(Vec::from(probes)).await, Some(3));
        assert_eq!(started.elapsed(), PROBE_STAGGER * 3);
    }

    #[tokio::test(start_paused = true)]
    async fn responsive_first_node_is_chosen_without_delay() {
        let started = Instant::now();
        assert_eq!(first_successful_probe(vec![probe(Some(true)), probe(Some(true))]).await, Some(0));
        assert_eq!(started.elapsed(), Duration::ZERO);
    }
}
