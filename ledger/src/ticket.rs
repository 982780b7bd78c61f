//! Answers that are on their way: waited for by a thread, or awaited on any runtime.

use crate::error::LedgerResult;
use crate::stop::StopReason;
use fen_book::Reply;
use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Instant;

/// An answer that is on its way; see [`Ledger::submit`](crate::Ledger::submit). Wait for it, or `.await` it.
#[must_use = "the answer says what became of the command"]
pub struct Ticket {
    pub(crate) receiver: oneshot::Receiver<LedgerResult<Reply>>,
    pub(crate) stop: StopReason,
}

impl Ticket {
    /// Waits for the answer.
    ///
    /// # Errors
    /// Any [`Fault`](crate::Fault).
    pub fn wait(self) -> LedgerResult<Reply> {
        self.receiver.recv().map_err(|_| self.stop.error())?
    }

    /// The answer, if it comes until `deadline`. It comes once: do not ask again after it.
    ///
    /// # Errors
    /// Any [`Fault`](crate::Fault).
    pub fn wait_until(&self, deadline: Instant) -> LedgerResult<Option<Reply>> {
        match self.receiver.recv_deadline(deadline) {
            Ok(result) => result.map(Some),
            Err(oneshot::RecvTimeoutError::Timeout) => Ok(None),
            Err(oneshot::RecvTimeoutError::Disconnected) => Err(self.stop.error()),
        }
    }
}

impl IntoFuture for Ticket {
    type Output = LedgerResult<Reply>;
    type IntoFuture = Coming<Reply>;

    fn into_future(self) -> Coming<Reply> {
        Coming { receiver: self.receiver.into_future(), stop: self.stop }
    }
}

/// An answer as a future; it needs no runtime of a certain kind.
#[must_use = "futures do nothing unless they are awaited"]
pub struct Coming<T> {
    pub(crate) receiver: oneshot::AsyncReceiver<LedgerResult<T>>,
    pub(crate) stop: StopReason,
}

impl<T> Future for Coming<T> {
    type Output = LedgerResult<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<LedgerResult<T>> {
        let result = Pin::new(&mut self.receiver).poll(context);
        result.map(|result| result.unwrap_or_else(|_| Err(self.stop.error())))
    }
}
