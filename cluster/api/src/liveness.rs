//! A node that says nothing, and one that says too little: telling one that hangs from one with much to do, and why a connection was
//! refused.

use crate::services::cluster;
use crate::token::AuthChannel;
use crate::wire;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;

/// How long a node may take to say how it stands, where there is another one to ask; twice as long with each node that was given up,
/// lest a busy cluster is asked for more and more.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(900);
pub(crate) const PROBE_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// After so long without an answer a node is asked something else, and has as long again to say anything.
const HANG_PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// An attempt that begins at the last moment has so long to say why it fails.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_millis(200);

/// How long a client tries to reach anybody at all, before it has its whole patience.
#[derive(Default)]
pub(crate) struct FirstContact {
    pub(crate) timeout: Option<Duration>,
    /// Whether some node has ever said something.
    has_response: AtomicBool,
}

impl FirstContact {
    pub(crate) fn within(timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..Self::default() }
    }

    /// What a call came to. A status without a cause is a node's own.
    pub(crate) fn record<T>(&self, result: Option<&Result<T, Status>>) {
        let has_response = result.is_some_and(|result| match result {
            Ok(_) => true,
            Err(status) => std::error::Error::source(status).is_none(),
        });
        if has_response {
            self.has_response.store(true, Ordering::Relaxed);
        }
    }

    /// Ends once a call that has begun then has reached nobody in time. A node that works on it is asked something else, which it answers.
    pub(crate) async fn wait_for_timeout(&self, channel: &AuthChannel, started: Instant) {
        let has_response = || self.has_response.load(Ordering::Relaxed);
        if let Some(timeout) = self.timeout.filter(|_| !has_response()) {
            let deadline = (started + timeout).max(Instant::now() + ATTEMPT_TIMEOUT_MIN);
            let probe = async {
                tokio::time::sleep(PROBE_TIMEOUT).await;
                self.record(Some(&cluster(channel.clone()).status(wire::StatusRequest {}).await));
                std::future::pending::<()>().await;
            };
            let _elapsed = tokio::time::timeout_at(deadline, probe).await;
            if !has_response() {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    /// Whether a call that has begun then is to be given up, for nobody was ever reached.
    pub(crate) fn is_timed_out(&self, started: Instant) -> bool {
        let is_expired = self.timeout.is_some_and(|timeout| started.elapsed() >= timeout);
        is_expired && !self.has_response.load(Ordering::Relaxed)
    }
}

/// Whether a node says how it stands. Whatever it says, it is there.
pub(crate) async fn responds(channel: AuthChannel, timeout: Duration) -> bool {
    let mut node = cluster(channel);
    tokio::time::timeout(timeout, node.status(wire::StatusRequest {})).await.is_ok()
}

/// Ends once a node that does not answer a call is silent to another question, too, while another node speaks: it hangs, or its machine is
/// gone. Where all are slow they have much to do, and asking again would only add to it.
pub(crate) async fn detect_hang(channel: AuthChannel, other: AuthChannel) {
    loop {
        tokio::time::sleep(HANG_PROBE_INTERVAL).await;
        let (is_alive, is_other_alive) =
            tokio::join!(responds(channel.clone(), HANG_PROBE_INTERVAL), responds(other.clone(), HANG_PROBE_INTERVAL));
        if !is_alive && is_other_alive {
            return;
        }
    }
}

/// What a status says with all its causes. What certificates have to do with it: `refusal.rs`.
pub(crate) fn message(status: &Status) -> String {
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
