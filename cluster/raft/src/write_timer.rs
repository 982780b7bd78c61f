//! Times the log write in progress. A latency histogram cannot show a hung disk, because the write never completes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The start time while no write is in progress. It is in the future, so the elapsed time is zero.
const STOPPED: u64 = u64::MAX;

/// The start of the log writer's current write. Clones share it.
#[derive(Clone)]
pub(crate) struct WriteTimer {
    origin: Instant,
    /// Nanoseconds since `origin`, or [`STOPPED`].
    started_at_ns: Arc<AtomicU64>,
}

impl Default for WriteTimer {
    fn default() -> Self {
        Self { origin: Instant::now(), started_at_ns: Arc::new(AtomicU64::new(STOPPED)) }
    }
}

impl WriteTimer {
    pub(crate) fn start(&self) {
        let now_ns = u64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(STOPPED);
        self.started_at_ns.store(now_ns, Ordering::Relaxed);
    }

    pub(crate) fn stop(&self) {
        self.started_at_ns.store(STOPPED, Ordering::Relaxed);
    }

    /// Returns the age of the write in progress, or zero if there is none.
    pub(crate) fn elapsed(&self) -> Duration {
        // The clock is read first, so that a pause of this thread does not count towards a write that has ended.
        let now = self.origin.elapsed();
        now.saturating_sub(Duration::from_nanos(self.started_at_ns.load(Ordering::Relaxed)))
    }
}
