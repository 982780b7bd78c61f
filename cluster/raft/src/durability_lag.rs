//! Detects a leader whose own disk has fallen behind its followers' disks.
//!
//! Followers can form a quorum without the leader's disk, so such a leader keeps committing. But it announces a commit
//! only once the entry is on its own disk, so no other replica applies anything. A committed entry that the leader has
//! not written proves that a quorum of other disks is faster. If all disks are slow, nothing commits and there is no lag.

use std::time::Duration;
use tokio::time::Instant;

/// The lag at which a leader transfers its leadership, unless its lease is longer.
pub(crate) const DURABILITY_LAG_MAX: Duration = Duration::from_secs(1);

/// Measures how long a committed entry has been missing from this node's disk.
#[derive(Default)]
pub(crate) struct DurabilityLag {
    /// The index of a committed entry that was not durable, and the time at which that was first observed.
    awaited: Option<(u64, Instant)>,
}

impl DurabilityLag {
    /// Takes the last committed and the last durable index. Returns the lag, or `None` if all committed entries are durable.
    pub(crate) fn observe(&mut self, committed: Option<u64>, durable: Option<u64>) -> Option<Duration> {
        let is_missing = |index: u64| durable < Some(index);
        let earlier = self.awaited.filter(|(index, _)| is_missing(*index));
        self.awaited = committed
            .filter(|index| is_missing(*index))
            .map(|index| earlier.unwrap_or_else(|| (index, Instant::now())));
        self.awaited.map(|(_, since)| since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lag_grows_only_while_the_same_entry_is_missing() {
        let (mut lag, second) = (DurabilityLag::default(), Duration::from_secs(1));
        assert_eq!(lag.observe(None, None), None);
        assert_eq!(lag.observe(Some(5), Some(4)), Some(Duration::ZERO));
        tokio::time::advance(second).await;
        assert_eq!(lag.observe(Some(9), Some(4)), Some(second));
        assert_eq!(
            lag.observe(Some(9), Some(8)),
            Some(Duration::ZERO),
            "a busy disk is always an entry behind"
        );
        tokio::time::advance(second).await;
        assert_eq!(lag.observe(Some(9), Some(9)), None);
    }
}
