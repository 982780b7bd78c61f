//! Caches the reservations that each shard split carried over; see `reads/carried_reservations.rs`.
//!
//! The entries derive from immutable history, so they never become stale and are not part of the replicated state.

use fen_book::{Timestamp, TransferId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The number of cached ids above which entries are evicted: about 30 MB. The newest entry always stays.
const CACHED_IDS_MAX: usize = 1 << 19;

/// The ids of the original reservations, by the ids of their holds and legs.
pub(crate) type OriginalIds = BTreeMap<TransferId, TransferId>;

/// One replica's cache, by the timestamp at which clearing accounts were opened. The entry is empty if no split
/// opened them.
#[derive(Default)]
pub(crate) struct CarriedReservationCache {
    /// The least recently used entry is first.
    entries: Mutex<VecDeque<(Timestamp, Arc<OriginalIds>)>>,
    /// Held while an entry is read from history, so that concurrent requests do not repeat the read.
    pub(crate) load_lock: Arc<tokio::sync::Mutex<()>>,
}

impl CarriedReservationCache {
    pub(crate) fn get(&self, opened_at: Timestamp) -> Option<Arc<OriginalIds>> {
        let mut entries = self.entries.lock();
        let index = entries.iter().rposition(|(key, _)| *key == opened_at)?;
        let (_, originals) = entries.remove(index)?;
        entries.push_back((opened_at, Arc::clone(&originals)));
        Some(originals)
    }

    pub(crate) fn insert(&self, opened_at: Timestamp, originals: Arc<OriginalIds>) {
        let mut entries = self.entries.lock();
        entries.push_back((opened_at, originals));
        // An empty entry counts as one id.
        while entries.len() > 1
            && entries.iter().map(|(_, ids)| ids.len().max(1)).sum::<usize>() > CACHED_IDS_MAX
        {
            entries.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn least_recently_used_entry_is_evicted() {
        let ids = (0..).map(TransferId::new).take(CACHED_IDS_MAX / 2);
        let half: Arc<OriginalIds> = Arc::new(ids.map(|id| (id, id)).collect());
        let (cache, keys) = (CarriedReservationCache::default(), [1, 2, 3].map(Timestamp::new));
        cache.insert(keys[0], Arc::clone(&half));
        cache.insert(keys[1], half);
        assert!(cache.get(keys[0]).is_some());
        cache.insert(keys[2], Arc::default());
        assert_eq!(keys.map(|key| cache.get(key).is_some()), [true, false, true]);
    }
}
