//! Waiting for room on a full disk: what is written behind the book's back can wait, and must not be lost.
//!
//! Waiting writers are counted, so that a node whose disk is full can say so to clients instead of taking their writes in.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// How long until a full disk is asked again.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The room on one disk, as those who write there see it. Clones are one; who may close alone stands [beside](Self::beside).
#[derive(Clone, Default, Debug)]
pub struct DiskSpace {
    closing: Arc<AtomicBool>,
    waiting: Arc<AtomicUsize>,
}

/// Counts one who waits, until it is dropped.
pub struct WaitGuard(Arc<AtomicUsize>);

impl DiskSpace {
    /// The same disk, for writers that are closed by themselves.
    pub fn independent_handle(&self) -> Self {
        Self { closing: Arc::default(), waiting: self.waiting.clone() }
    }

    /// From now on nothing waits for room any more.
    pub fn close(&self) {
        self.closing.store(true, Ordering::Release);
    }

    /// Whether it was closed.
    pub fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Acquire)
    }

    /// Whether somebody waits for room.
    pub fn has_waiters(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Somebody waits, until the answer is dropped.
    pub fn wait(&self) -> WaitGuard {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        WaitGuard(self.waiting.clone())
    }

    /// Makes a call again and again while the disk is full for it; `None` where it is closed meanwhile.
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
                        tracing::warn!(fault = %error, "no room on the disk: what follows the log waits, and the log grows meanwhile");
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
        let one = disk.independent_handle();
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
        assert!(!disk.is_closing(), "others go on waiting");
    }
}
