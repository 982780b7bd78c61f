//! Waiting for space on a full disk. Background writes can be delayed but must not be lost.
//!
//! Blocked writers are counted, so that a node with a full disk can report it to clients instead of accepting
//! their writes.

use parking_lot::Mutex;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

/// The interval between retries on a full disk.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The shared disk space state of the writers on one disk. Clones share all state.
/// [`clone_with_own_close_flag`](Self::clone_with_own_close_flag) creates a handle that can be closed independently.
#[derive(Clone, Default, Debug)]
pub struct DiskSpace {
    is_closing: Arc<AtomicBool>,
    waiting_writer_count: Arc<AtomicUsize>,
    /// The tasks in [`Self::wait_until_full`].
    observers: Arc<Mutex<Vec<Waker>>>,
}

/// A guard that counts one blocked writer until it is dropped.
pub struct WaitGuard(Arc<AtomicUsize>);

impl DiskSpace {
    /// Returns a handle to the same disk that is closed independently.
    pub fn clone_with_own_close_flag(&self) -> Self {
        Self { is_closing: Arc::default(), ..self.clone() }
    }

    /// Stops all current and future waiting on this handle.
    pub fn close(&self) {
        self.is_closing.store(true, Ordering::Release);
    }

    /// Returns whether the handle has been closed.
    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Acquire)
    }

    /// Returns whether any writer is waiting for disk space.
    pub fn has_waiters(&self) -> bool {
        self.waiting_writer_count.load(Ordering::Relaxed) > 0
    }

    /// Registers a blocked writer until the returned guard is dropped.
    pub fn wait(&self) -> WaitGuard {
        self.waiting_writer_count.fetch_add(1, Ordering::Relaxed);
        self.observers.lock().drain(..).for_each(Waker::wake);
        WaitGuard(self.waiting_writer_count.clone())
    }

    /// Completes once a writer is waiting for disk space.
    pub fn wait_until_full(&self) -> impl Future<Output = ()> {
        std::future::poll_fn(|context| {
            let mut observers = self.observers.lock();
            if self.has_waiters() {
                return Poll::Ready(());
            }
            if !observers.iter().any(|waker| waker.will_wake(context.waker())) {
                observers.push(context.waker().clone());
            }
            Poll::Pending
        })
    }

    /// Retries a call while it fails because the disk is full. Returns `None` if the handle is closed in the
    /// meantime.
    pub fn retry_while_full<T, F: Display>(
        &self,
        is_full: impl Fn(&F) -> bool,
        mut call: impl FnMut() -> Result<T, F>,
    ) -> Option<Result<T, F>> {
        let mut waiting = None;
        loop {
            match call() {
                Err(error) if is_full(&error) => {
                    if self.is_closing() {
                        return None;
                    }
                    if waiting.is_none() {
                        tracing::warn!(fault = %error, "disk full: checkpoints and sealing are paused, and the log keeps growing");
                        waiting = Some(self.wait());
                    }
                    std::thread::sleep(RETRY_INTERVAL);
                }
                result => return Some(result),
            }
        }
    }
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiters_are_visible_to_all_handles_and_stop_on_close() {
        let (disk, mut remaining) = (DiskSpace::default(), 2);
        let one = disk.clone_with_own_close_flag();
        let result = one.retry_while_full(
            |_: &&str| true,
            || {
                remaining -= 1;
                assert_eq!(disk.has_waiters(), remaining == 0, "from the second call on");
                if remaining == 0 { Ok(7) } else { Err("full") }
            },
        );
        assert_eq!((result, disk.has_waiters()), (Some(Ok(7)), false));
        one.close();
        assert_eq!(one.retry_while_full(|_: &&str| true, || Err::<(), _>("full")), None);
        assert!(!disk.is_closing(), "other handles stay open");
    }
}
