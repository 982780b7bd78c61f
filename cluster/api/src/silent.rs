//! A node that says nothing, and one that says too little: telling one that hangs from one with much to do, and why a connection was
//! refused.

use crate::services::cluster;
use crate::token::Way;
use crate::wire;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;

/// How long a node may take to say how it stands, where there is another one to ask; twice as long with each node that was given up,
/// lest a busy cluster is asked for more and more.
pub(crate) const DOUBT_PATIENCE: Duration = Duration::from_millis(900);
pub(crate) const DOUBT_PATIENCE_MAX: Duration = Duration::from_secs(5);

/// After so long without an answer a node is asked something else, and has as long again to say anything.
const SILENCE: Duration = Duration::from_secs(2);

/// An attempt that begins at the last moment has so long to say why it fails.
const LAST_ATTEMPT: Duration = Duration::from_millis(200);

/// How long a client tries to reach anybody at all, before it has its whole patience.
#[derive(Default)]
pub(crate) struct FirstAnswer {
    pub(crate) patience: Option<Duration>,
    /// Whether some node has ever said something.
    is_heard: AtomicBool,
}

impl FirstAnswer {
    pub(crate) fn within(patience: Duration) -> Self {
        Self { patience: Some(patience), ..Self::default() }
    }

    /// What a call came to. A status without a cause is a node's own.
    pub(crate) fn note<T>(&self, answer: Option<&Result<T, Status>>) {
        let is_heard = answer.is_some_and(|answer| match answer {
            Ok(_) => true,
            Err(status) => std::error::Error::source(status).is_none(),
        });
        if is_heard {
            self.is_heard.store(true, Ordering::Relaxed);
        }
    }

    /// Ends once a call that has begun then has reached nobody in time. A node that works on it is asked something else, which it answers.
    pub(crate) async fn is_missed(&self, way: &Way, begun: Instant) {
        let is_heard = || self.is_heard.load(Ordering::Relaxed);
        if let Some(patience) = self.patience.filter(|_| !is_heard()) {
            let end = (begun + patience).max(Instant::now() + LAST_ATTEMPT);
            let asking = async {
                tokio::time::sleep(DOUBT_PATIENCE).await;
                self.note(Some(&cluster(way.clone()).status(wire::StatusRequest {}).await));
                std::future::pending::<()>().await;
            };
            let _over = tokio::time::timeout_at(end, asking).await;
            if !is_heard() {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    /// Whether a call that has begun then is to be given up, for nobody was ever reached.
    pub(crate) fn is_late(&self, begun: Instant) -> bool {
        let is_over = self.patience.is_some_and(|patience| begun.elapsed() >= patience);
        is_over && !self.is_heard.load(Ordering::Relaxed)
    }
}

/// Whether a node says how it stands. Whatever it says, it is there.
pub(crate) async fn answers(way: Way, patience: Duration) -> bool {
    let mut node = cluster(way);
    tokio::time::timeout(patience, node.status(wire::StatusRequest {})).await.is_ok()
}

/// Ends once a node that does not answer a call is silent to another question, too, while another node speaks: it hangs, or its machine is
/// gone. Where all are slow they have much to do, and asking again would only add to it.
pub(crate) async fn hangs(way: Way, other: Way) {
    loop {
        tokio::time::sleep(SILENCE).await;
        let (is_there, is_other_there) =
            tokio::join!(answers(way.clone(), SILENCE), answers(other.clone(), SILENCE));
        if !is_there && is_other_there {
            return;
        }
    }
}

/// What a status says with all its causes. What certificates have to do with it: `refusal.rs`.
pub(crate) fn words(status: &Status) -> String {
    let mut words = status.message().to_owned();
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let next = error.to_string();
        if !words.contains(&next) {
            words = format!("{words}: {next}");
        }
        cause = error.source();
    }
    words
}
