//! Detects a leader whose own disk has fallen behind its followers' disks.
//!
//! Followers can form a quorum without the leader's disk, so such a leader keeps committing. But it announces a commit
//! only once the entry is on its own disk, so no other replica applies anything. A committed entry that the leader has
//! not written shows that a quorum of other disks is faster. If all disks hang, nothing commits and there is no lag.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The lag at which a leader transfers its leadership, unless its lease is longer.
pub(crate) const DURABILITY_LAG_MAX: Duration = Duration::from_secs(1);
/// The most lag that one observation adds. If the process was paused or starved of CPU, so was its log writer.
const LAG_STEP_MAX: Duration = Duration::from_millis(500);

/// A committed entry that is not durable on this node.
#[derive(Clone, Copy)]
struct MissingEntry {
    index: u64,
    lag: Duration,
    observed_at: Instant,
}

/// Measures how long a committed entry has been missing from this node's disk.
#[derive(Default)]
pub(crate) struct DurabilityLag {
    missing: Option<MissingEntry>,
}

impl DurabilityLag {
    /// Takes the last committed and the last durable index. Returns the lag, or `None` if all committed entries are durable.
    pub(crate) fn observe(&mut self, committed: Option<u64>, durable: Option<u64>) -> Option<Duration> {
        let (is_missing, now) = (|index: u64| durable < Some(index), Instant::now());
        self.missing = match self.missing.filter(|entry| is_missing(entry.index)) {
            Some(entry) => {
                let step = now.duration_since(entry.observed_at).min(LAG_STEP_MAX);
                Some(MissingEntry { lag: entry.lag + step, observed_at: now, ..entry })
            }
            None => committed.filter(|index| is_missing(*index)).map(|index| MissingEntry {
                index,
                lag: Duration::ZERO,
                observed_at: now,
            }),
        };
        self.missing.map(|entry| entry.lag)
    }
}

/// The time at which a node last transferred a leadership because of its disk. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct LastSlowDiskTransfer(Arc<Mutex<Option<Instant>>>);

impl LastSlowDiskTransfer {
    pub(crate) fn record(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub(crate) fn elapsed(&self) -> Option<Duration> {
        let transferred_at = *self.0.lock();
        transferred_at.map(|at| at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lag_grows_only_while_the_same_entry_is_missing() {
        let (mut lag, step) = (DurabilityLag::default(), Duration::from_millis(400));
        assert_eq!(lag.observe(None, None), None);
        assert_eq!(lag.observe(Some(5), Some(4)), Some(Duration::ZERO));
        for step_count in 1..=3 {
            tokio::time::advance(step).await;
            assert_eq!(lag.observe(Some(9), Some(4)), Some(step * step_count));
        }
        assert_eq!(
            lag.observe(Some(9), Some(8)),
            Some(Duration::ZERO),
            "a busy disk is always an entry behind"
        );
        tokio::time::advance(step).await;
        assert_eq!(lag.observe(Some(9), Some(9)), None);
    }

    #[tokio::test(start_paused = true)]
    async fn process_pause_does_not_reach_the_lag_limit() {
        let mut lag = DurabilityLag::default();
        assert_eq!(lag.observe(Some(5), Some(4)), Some(Duration::ZERO));
        tokio::time::advance(Duration::from_secs(30)).await;
        assert!(lag.observe(Some(5), Some(4)).unwrap() < DURABILITY_LAG_MAX);
    }
}
