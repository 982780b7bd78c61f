//! Limits the messages from the cluster directory's leader to its learners.
//!
//! Every node is a replica of the directory, most as learners, which no commit, election or lease depends on. An
//! entry is *urgent* unless the state machine declares it deferrable. While nothing is urgent, a learner receives one
//! request with entries and one heartbeat per [`LEARNER_INTERVAL`]. Otherwise the leader would send every entry to
//! every node, and a heartbeat for every linearizable read.
//!
//! **Invariants.** An urgent entry ends every pause, and no heartbeat is omitted until one has delivered its commit.
//! A read on another replica waits only for urgent entries ([`LearnerPacing::cap_read_index`]), so no pause delays it.
//!
//! **Limits.** A learner that restarts without its latest commit index can wait an interval, plus the idle heartbeat
//! interval, for the heartbeat that restores it.

use crate::commit_notices::DeferCommitNotificationFn;
use crate::types::RaftEntry;
use openraft::EntryPayload;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// See the module documentation.
const LEARNER_INTERVAL: Duration = Duration::from_secs(2);
/// A pause ends after at most this many entries, so that a learner's lag does not postpone its promotion to voter.
const ENTRIES_PER_PAUSE_MAX: u64 = 64;
/// One in this many entries is always urgent, which bounds the lag of a replica that passes a readiness check.
const ENTRIES_PER_URGENT_ENTRY_MAX: u64 = 512;

/// The indexes of the last appended entries that learners must not wait for.
#[derive(Clone, Copy, Default)]
struct PacingIndexes {
    last_urgent: Option<u64>,
    last_pause_end: Option<u64>,
}

/// The state that a group's log shares with its peer clients. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LearnerPacing {
    is_deferrable: DeferCommitNotificationFn,
    indexes: Arc<watch::Sender<PacingIndexes>>,
}

impl LearnerPacing {
    pub(crate) fn new(is_deferrable: DeferCommitNotificationFn) -> Self {
        Self { is_deferrable, indexes: Arc::default() }
    }

    pub(crate) fn is_urgent(&self, entry: &RaftEntry) -> bool {
        entry.log_id.index.is_multiple_of(ENTRIES_PER_URGENT_ENTRY_MAX)
            || !matches!(&entry.payload, EntryPayload::Normal(batch) if (self.is_deferrable)(batch))
    }

    /// Records an entry that is appended to the log. A leader's first entry is urgent, so it replaces the indexes of
    /// any truncated entries.
    pub(crate) fn record_append(&self, entry: &RaftEntry) {
        let index = entry.log_id.index;
        if self.is_urgent(entry) {
            self.indexes
                .send_replace(PacingIndexes { last_urgent: Some(index), last_pause_end: Some(index) });
        } else if index.is_multiple_of(ENTRIES_PER_PAUSE_MAX) {
            self.indexes.send_modify(|indexes| indexes.last_pause_end = Some(index));
        }
    }

    /// Lowers a leader's confirmed read index to the last urgent entry.
    pub(crate) fn cap_read_index(&self, read_index: u64) -> u64 {
        self.last_urgent_index().map_or(read_index, |urgent| urgent.min(read_index))
    }

    /// Pauses a learner's append stream, so that the entries after `last_sent` share a request.
    pub(crate) async fn pause_stream(&self, last_sent: Option<u64>) {
        let mut indexes = self.indexes.subscribe();
        let ended = async { indexes.wait_for(|indexes| indexes.last_pause_end > last_sent).await.is_ok() };
        let _timed_out = tokio::time::timeout(LEARNER_INTERVAL, ended).await;
    }

    /// Returns whether a learner needs no heartbeat now.
    pub(crate) fn can_omit_heartbeat(&self, last: &LastHeartbeat) -> bool {
        let last = *last.0.lock();
        last.is_some_and(|(acknowledged_at, committed)| {
            acknowledged_at.elapsed() < LEARNER_INTERVAL && committed >= self.last_urgent_index()
        })
    }

    fn last_urgent_index(&self) -> Option<u64> {
        self.indexes.borrow().last_urgent
    }
}

/// The time of the last heartbeat that a peer acknowledged, and the commit index that it delivered.
#[derive(Default)]
pub(crate) struct LastHeartbeat(Mutex<Option<(Instant, Option<u64>)>>);

impl LastHeartbeat {
    pub(crate) fn record(&self, committed: Option<u64>) {
        *self.0.lock() = Some((Instant::now(), committed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{EntryBatch, LogPosition};
    use bytes::Bytes;

    const DEFERRABLE: &[u8] = b"deferrable";
    const URGENT: &[u8] = b"urgent";

    fn append(pacing: &LearnerPacing, index: u64, body: &'static [u8]) {
        let payload = EntryPayload::Normal(EntryBatch { timestamp: 1, body: Bytes::from_static(body) });
        pacing.record_append(&RaftEntry { log_id: LogPosition { term: 1, index }.log_id(), payload });
    }

    fn pacing_of_leader_elected_at(index: u64) -> LearnerPacing {
        let pacing = LearnerPacing::new(|batch| batch.body == DEFERRABLE);
        let log_id = LogPosition { term: 1, index }.log_id();
        pacing.record_append(&RaftEntry { log_id, payload: EntryPayload::Blank });
        pacing
    }

    #[tokio::test(start_paused = true)]
    async fn pause_ends_early_only_for_an_urgent_entry_or_a_full_batch() {
        let delay = Duration::from_millis(300);
        let cases = [(3, DEFERRABLE, LEARNER_INTERVAL), (3, URGENT, delay), (64, DEFERRABLE, delay)];
        for (index, body, expected) in cases {
            let (pacing, started) = (pacing_of_leader_elected_at(1), Instant::now());
            let pause = async {
                pacing.pause_stream(Some(2)).await;
                started.elapsed()
            };
            let write = async {
                tokio::time::sleep(delay).await;
                append(&pacing, index, body);
            };
            let (paused, ()) = tokio::join!(pause, write);
            assert_eq!(paused, expected, "entry {index}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn stream_does_not_pause_before_an_unsent_urgent_entry() {
        let (pacing, started) = (pacing_of_leader_elected_at(1), Instant::now());
        append(&pacing, 3, URGENT);
        pacing.pause_stream(Some(2)).await;
        assert_eq!(started.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn heartbeats_are_omitted_for_an_interval_unless_an_urgent_commit_is_undelivered() {
        let (pacing, last) = (pacing_of_leader_elected_at(1), LastHeartbeat::default());
        assert!(!pacing.can_omit_heartbeat(&last), "the learner has not responded yet");
        last.record(Some(1));
        append(&pacing, 2, DEFERRABLE);
        assert!(pacing.can_omit_heartbeat(&last));
        append(&pacing, 3, URGENT);
        last.record(Some(2));
        assert!(!pacing.can_omit_heartbeat(&last), "the learner lacks the commit of entry 3");
        last.record(Some(3));
        tokio::time::advance(LEARNER_INTERVAL / 2).await;
        assert!(pacing.can_omit_heartbeat(&last));
        tokio::time::advance(LEARNER_INTERVAL / 2).await;
        assert!(!pacing.can_omit_heartbeat(&last));
    }

    #[test]
    fn read_index_covers_urgent_entries_and_bounds_the_lag() {
        assert_eq!(LearnerPacing::new(|_| true).cap_read_index(7), 7, "the earlier entries are unknown");
        let pacing = pacing_of_leader_elected_at(5);
        append(&pacing, 6, DEFERRABLE);
        assert_eq!(pacing.cap_read_index(6), 5);
        append(&pacing, 7, URGENT);
        assert_eq!(pacing.cap_read_index(6), 6, "entry 7 is not committed");
        for index in 8..=600 {
            append(&pacing, index, DEFERRABLE);
            assert_eq!(pacing.cap_read_index(index), if index < 512 { 7 } else { 512 });
        }
    }
}
