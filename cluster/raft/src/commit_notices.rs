//! Decides which commit notices a follower needs.
//!
//! When an entry commits, the Raft library sends each follower a request without entries, which carries only the
//! new commit index. These notices and their responses are half of a lightly loaded group's messages. They are
//! omitted for *deferrable* entries, whose commit the follower learns with that of the next other entry, or with a heartbeat.
//! It then applies them together, which is cheaper than waking its state machine for each. Any other notice waits
//! for [`COMMIT_NOTIFICATION_DELAY`], and is omitted if the next entry carries its commit index in the meantime.
//! After a large entry it waits for [`LARGE_ENTRY_NOTIFICATION_DELAY`], because the batch job that sent it usually
//! sends more. Heartbeats carry the commit index too, so the follower rarely waits that long.
//!
//! No notice is taken from the library while the request before it is unanswered ([`crate::in_flight`]).
//! The cluster directory's learners receive deferrable entries and their commits later still ([`crate::learner_pacing`]).
//!
//! **Invariants.** Omitting a notice delays only when a follower applies an entry, by at most one heartbeat
//! interval. The commit of every other entry is announced within those delays of the follower's response. A stream that has carried no entry loses no
//! request, because the library probes a follower's log with such streams and needs their responses.

use crate::types::{EntryBatch, GroupId};
use std::time::Duration;

/// How long a notice waits for the next entry. Clients get their responses from the leader and do not wait for it.
const COMMIT_NOTIFICATION_DELAY: Duration = Duration::from_millis(2);

/// The same after an entry of a shard with at least [`LARGE_ENTRY_BYTES`].
const LARGE_ENTRY_NOTIFICATION_DELAY: Duration = Duration::from_millis(100);
const LARGE_ENTRY_BYTES: usize = 4 << 10;

/// Returns whether followers may learn of an entry's commit with the next heartbeat.
pub type DeferCommitNotificationFn = fn(&EntryBatch) -> bool;

/// Returns how long a notice waits for the next entry, if the last one had this size.
pub(crate) fn commit_notification_delay(group: GroupId, last_entry_bytes: usize) -> Duration {
    if group != GroupId::DIRECTORY && last_entry_bytes >= LARGE_ENTRY_BYTES {
        LARGE_ENTRY_NOTIFICATION_DELAY
    } else {
        COMMIT_NOTIFICATION_DELAY
    }
}

/// The state of one append stream. See the module documentation.
#[derive(Default)]
pub(crate) struct CommitNotificationState {
    /// The last entry whose commit must be announced promptly.
    last_urgent_entry_index: Option<u64>,
    /// The last entry that this stream has carried.
    last_sent_entry_index: Option<u64>,
    /// The commit index that this stream has carried.
    announced_commit: Option<u64>,
}

impl CommitNotificationState {
    /// Records the request that is about to be sent, given the index of each entry and whether it is deferrable. Returns whether it
    /// must carry this commit index. The commits of deferrable entries wait for the notice of an urgent entry after them.
    pub(crate) fn record_request(
        &mut self,
        entries: impl Iterator<Item = (u64, bool)>,
        committed: Option<u64>,
    ) -> bool {
        let (was_deferring, last_earlier_index) = (self.is_deferring(), self.last_sent_entry_index);
        entries.for_each(|(index, is_deferrable)| self.record_entry(index, is_deferrable));
        let commits_only_deferrable_entries = was_deferring && committed <= last_earlier_index;
        !commits_only_deferrable_entries && self.announce_commit_if_due(committed)
    }

    fn record_entry(&mut self, index: u64, is_deferrable: bool) {
        if !is_deferrable {
            self.last_urgent_entry_index = Some(index);
        } else if self.last_sent_entry_index.is_none() {
            // The entries before this stream's first are unknown.
            self.last_urgent_entry_index = index.checked_sub(1);
        }
        self.last_sent_entry_index = Some(index);
    }

    pub(crate) fn last_sent_entry_index(&self) -> Option<u64> {
        self.last_sent_entry_index
    }

    pub(crate) fn has_sent_entries(&self) -> bool {
        self.last_sent_entry_index.is_some()
    }

    /// Returns whether the follower lacks only the commits of deferrable entries.
    fn is_deferring(&self) -> bool {
        self.last_sent_entry_index > self.last_urgent_entry_index
            && self.announced_commit >= self.last_urgent_entry_index
    }

    /// Returns whether a learner's stream may pause: it has carried all committed entries, and nothing is urgent.
    pub(crate) fn allows_pause(&self, committed: Option<u64>) -> bool {
        self.is_deferring() && self.last_sent_entry_index >= committed
    }

    /// Returns whether the request must carry this commit index, and if so records it.
    fn announce_commit_if_due(&mut self, committed: Option<u64>) -> bool {
        let is_deferred = self.is_deferring();
        if !is_deferred {
            self.announced_commit = self.announced_commit.max(committed);
        }
        !is_deferred
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn append(
        notices: &mut CommitNotificationState,
        index: u64,
        is_deferrable: bool,
        committed: u64,
    ) -> bool {
        notices.record_request([(index, is_deferrable)].into_iter(), Some(committed))
    }

    #[test]
    fn stream_pauses_only_when_it_has_caught_up_and_nothing_is_urgent() {
        let mut notices = CommitNotificationState::default();
        notices.record_entry(5, false);
        notices.record_entry(6, true);
        assert!(!notices.allows_pause(Some(4)), "the commit of entry 5 is still to be announced");
        notices.announce_commit_if_due(Some(5));
        assert!(notices.allows_pause(Some(5)));
        assert!(!notices.allows_pause(Some(7)), "the learner is behind");
    }

    #[test]
    fn commit_notification_is_delayed_only_for_deferrable_entries() {
        let mut notices = CommitNotificationState::default();
        assert!(notices.announce_commit_if_due(Some(4)), "a probe");
        assert!(!append(&mut notices, 5, true, 4));
        assert!(!notices.announce_commit_if_due(Some(5)));
        assert!(!append(&mut notices, 6, false, 5), "the notice for entry 6 covers entry 5");
        assert!(notices.announce_commit_if_due(Some(6)));
        // A deferrable entry overtakes the commit of an urgent one.
        assert!(append(&mut notices, 7, false, 6));
        assert!(append(&mut notices, 8, true, 6));
        assert!(notices.announce_commit_if_due(Some(7)));
        assert!(!notices.announce_commit_if_due(Some(8)));
        assert!(!append(&mut notices, 9, true, 8));
        assert!(append(&mut notices, 10, false, 10), "no notice follows an entry that is already committed");
    }

    #[test]
    fn only_large_entries_of_shards_delay_their_notice_for_long() {
        let delay_ms = |(group, bytes)| commit_notification_delay(group, bytes).as_millis();
        let entries = [(GroupId(1), 4_095), (GroupId(1), 4_096), (GroupId::DIRECTORY, 4_096)];
        assert_eq!(entries.map(delay_ms), [2, 100, 2]);
    }

    #[test]
    fn commits_of_entries_from_an_earlier_stream_are_announced_promptly() {
        let mut notices = CommitNotificationState::default();
        assert!(append(&mut notices, 9, true, 7));
        assert!(notices.announce_commit_if_due(Some(8)));
        assert!(!notices.announce_commit_if_due(Some(9)));
    }
}
