//! Ends the requests of peers when a replica is stopped on purpose.
//!
//! The Raft library responds to a heartbeat only once the preceding entries are durable, so some heartbeats wait for as
//! long as the disk is full. It logs errors for every caller that is still waiting when it shuts down.

use futures_util::FutureExt as _;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

/// Whether a replica has been stopped on purpose. Clones share the flag.
#[derive(Clone, Default)]
pub(crate) struct StopFlag(Arc<AtomicBool>);

impl StopFlag {
    /// Sets the flag. This wakes no request: the shutdown of the Raft library, which must follow, does that.
    pub(super) fn set(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    /// Runs a request to the Raft library. Once the flag is set, returns an error without polling the request again.
    pub(crate) async fn unless_set<T>(&self, mut request: impl Future<Output = T> + Unpin) -> io::Result<T> {
        poll_fn(|context| {
            if self.is_set() {
                return Poll::Ready(Err(io::Error::other("this replica has stopped")));
            }
            request.poll_unpin(context).map(Ok)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use tokio::sync::oneshot;

    #[test]
    fn waiting_request_observes_a_failure_but_not_a_deliberate_stop() {
        for is_deliberate in [false, true] {
            let (flag, (responder, response)) = (StopFlag::default(), oneshot::channel::<()>());
            let mut request = pin!(flag.unless_set(response));
            assert!(request.as_mut().now_or_never().is_none());
            if is_deliberate {
                flag.set();
            }
            drop(responder);
            let observed_closed_channel = matches!(request.now_or_never().unwrap(), Ok(Err(_)));
            assert_eq!(observed_closed_channel, !is_deliberate);
        }
    }
}
