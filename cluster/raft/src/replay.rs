//! Tracks how many log bytes a restart would replay, to decide when a snapshot is due.

use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

/// The size of the log since the last snapshot, in bytes, which a restart would have to replay.
#[derive(Default)]
pub(crate) struct ReplayBacklog {
    bytes_since_snapshot: AtomicU64,
    bytes_max: u64,
    /// Notified when the limit is reached.
    limit_reached: Notify,
}

impl ReplayBacklog {
    pub(crate) fn with_limit(bytes_max: u64) -> Self {
        Self { bytes_max, ..Self::default() }
    }

    pub(crate) fn add_bytes(&self, bytes: u64) {
        let before = self.bytes_since_snapshot.fetch_add(bytes, Ordering::Relaxed);
        if before < self.bytes_max && before.saturating_add(bytes) >= self.bytes_max {
            self.limit_reached.notify_one();
        }
    }

    pub(crate) fn reset(&self) {
        self.bytes_since_snapshot.store(0, Ordering::Relaxed);
    }

    pub(crate) async fn limit_reached(&self) {
        self.limit_reached.notified().await;
    }

    pub(crate) fn is_over_limit(&self) -> bool {
        self.bytes_since_snapshot.load(Ordering::Relaxed) >= self.bytes_max
    }
}
