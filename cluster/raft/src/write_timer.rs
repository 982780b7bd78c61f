//! Times the log write in progress. A latency histogram cannot show a hung disk, because the write never completes.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The start of the log writer's current write. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct WriteTimer(Arc<Mutex<Option<Instant>>>);

impl WriteTimer {
    pub(crate) fn start(&self) {
        *self.started_at() = Some(Instant::now());
    }

    pub(crate) fn stop(&self) {
        *self.started_at() = None;
    }

    /// Returns the age of the write in progress, or zero if there is none.
    pub(crate) fn elapsed(&self) -> Duration {
        let started_at = *self.started_at();
        started_at.map_or(Duration::ZERO, |started_at| started_at.elapsed())
    }

    fn started_at(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
