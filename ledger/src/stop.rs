//! Records why a ledger stopped. Every caller of a stopped ledger receives the reason, including the one that
//! caused the stop.
//!
//! A panicking thread drops the reply channels that callers are waiting on before the reason is recorded.
//! Callers therefore wait briefly for the reason, which [`spawn`] records as soon as the thread has unwound.

use crate::causes::{CommandError, StorageError};
use crate::error::{LedgerError, LedgerResult};
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

/// The maximum time that a caller waits for the reason why the ledger stopped.
const STOP_REASON_TIMEOUT: Duration = Duration::from_secs(1);

/// The error that stopped the ledger, once there is one. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct StopReason(Arc<(Mutex<Option<LedgerError>>, Condvar)>);

impl StopReason {
    /// Records why the ledger stopped, unless a reason is already recorded.
    pub(crate) fn record(&self, error: LedgerError) {
        let (reason, changed) = &*self.0;
        reason.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(error);
        changed.notify_all();
    }

    /// Returns the error for a caller whose command or query received no reply.
    pub(crate) fn wait_for_error(&self) -> LedgerError {
        let (reason, changed) = &*self.0;
        let reason = reason.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = changed.wait_timeout_while(reason, STOP_REASON_TIMEOUT, |reason| reason.is_none());
        let (reason, _timeout) = waited.unwrap_or_else(PoisonError::into_inner);
        reason.clone().unwrap_or(LedgerError::Stopped(StorageError::Closed))
    }
}

/// Starts a ledger thread. If it panics, the panic message becomes the stop reason.
pub(crate) fn spawn(
    name: &str,
    stop: &StopReason,
    run: impl FnOnce() + Send + 'static,
) -> LedgerResult<JoinHandle<()>> {
    let stop = stop.clone();
    let guarded_run = move || {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(run)) {
            stop.record(LedgerError::Stopped(StorageError::InvariantViolated(panic_message(&*panic).into())));
        }
    };
    let thread = std::thread::Builder::new().name(name.to_owned()).spawn(guarded_run);
    thread.map_err(LedgerError::cannot_open)
}

/// Runs caller-supplied code and converts a panic into an error.
pub(crate) fn catch_panic<T>(query: impl FnOnce() -> T) -> LedgerResult<T> {
    catch_unwind(AssertUnwindSafe(query)).map_err(|panic| {
        LedgerError::MalformedCommand(CommandError::QueryPanicked(panic_message(&*panic).into()))
    })
}

/// Returns the message of a panic.
pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("no panic message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiter_receives_the_panic_message() {
        let stop = StopReason::default();
        let (reply, receiver) = crossbeam_channel::bounded::<()>(1);
        let thread = spawn("test", &stop, move || {
            let _dropped_while_unwinding = reply;
            panic!("debits equal credits");
        });
        assert!(receiver.recv().is_err());
        assert!(stop.wait_for_error().to_string().contains("debits equal credits"));
        thread.unwrap().join().unwrap();
        stop.record(LedgerError::ClockOverflow);
        assert!(
            stop.wait_for_error().to_string().contains("debits equal credits"),
            "the first reason is retained"
        );
    }
}
