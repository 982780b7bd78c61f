//! Pending replies, which a thread can block on or any runtime can await.

use crate::error::LedgerResult;
use crate::stop::StopReason;
use fen_book::Reply;
use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Instant;

/// A pending reply; see [`Ledger::submit`](crate::Ledger::submit). Block on it or `.await` it.
#[must_use = "the reply reports the outcome of the command"]
pub struct Ticket {
    pub(crate) receiver: oneshot::Receiver<LedgerResult<Reply>>,
    pub(crate) stop_reason: StopReason,
}

impl Ticket {
    /// Blocks until the reply arrives.
    ///
    /// # Errors
    /// May return any [`LedgerError`](crate::LedgerError).
    pub fn wait(self) -> LedgerResult<Reply> {
        self.receiver.recv().map_err(|_| self.stop_reason.wait_for_error())?
    }

    /// Returns the reply if it arrives by `deadline`. The reply is delivered only once, so do not call this
    /// again afterwards.
    ///
    /// # Errors
    /// May return any [`LedgerError`](crate::LedgerError).
    pub fn wait_until(&self, deadline: Instant) -> LedgerResult<Option<Reply>> {
        match self.receiver.recv_deadline(deadline) {
            Ok(result) => result.map(Some),
            Err(oneshot::RecvTimeoutError::Timeout) => Ok(None),
            Err(oneshot::RecvTimeoutError::Disconnected) => Err(self.stop_reason.wait_for_error()),
        }
    }
}

impl IntoFuture for Ticket {
    type Output = LedgerResult<Reply>;
    type IntoFuture = ReplyFuture<Reply>;

    fn into_future(self) -> ReplyFuture<Reply> {
        ReplyFuture { receiver: self.receiver.into_future(), stop_reason: self.stop_reason }
    }
}

/// A future for a reply. It works on any async runtime.
#[must_use = "futures do nothing unless they are awaited"]
pub struct ReplyFuture<T> {
    pub(crate) receiver: oneshot::AsyncReceiver<LedgerResult<T>>,
    pub(crate) stop_reason: StopReason,
}

impl<T> Future for ReplyFuture<T> {
    type Output = LedgerResult<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<LedgerResult<T>> {
        let result = Pin::new(&mut self.receiver).poll(context);
        result.map(|result| result.unwrap_or_else(|_| Err(self.stop_reason.wait_for_error())))
    }
}
