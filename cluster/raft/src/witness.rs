//! Checks that this node's logs reach as far as its peers have observed, and reports what it has observed of
//! theirs.

use crate::tail::SharedLogTail;
use crate::types::{GroupId, LogPosition};
use fen_net::{NodeId, ObservedLogState};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;

/// A view of all groups' logs on this node, used to detect stale disk copies. Cheap to clone.
#[derive(Clone)]
pub struct LocalLogsView {
    log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>,
}

impl std::fmt::Debug for LocalLogsView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LocalLogsView")
    }
}

impl LocalLogsView {
    pub(crate) fn new(log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>) -> Self {
        Self { log_tails_by_group }
    }

    /// Returns the positions that a peer's logs are known to have reached.
    pub fn observed_logs(&self, peer: NodeId) -> Vec<ObservedLogState> {
        let groups = self.log_tails_by_group.lock();
        let observed = groups.iter().filter_map(|(group, tail)| {
            let log = tail.lock_state().peer_log_progress.get(peer.0)?;
            Some(ObservedLogState {
                group: group.0,
                last_acked_term: log.acked_commit_position.term,
                last_acked_index: log.acked_commit_position.index,
                voted_term: log.voted_term,
            })
        });
        let mut observed: Vec<ObservedLogState> = observed.collect();
        observed.sort_unstable_by_key(|log| log.group);
        observed
    }

    /// Describes what a peer has observed in this node's log that is now missing, if anything.
    pub fn describe_missing_log_state(&self, observed: &ObservedLogState) -> Option<String> {
        let groups = self.log_tails_by_group.lock();
        let tail = groups.get(&GroupId(observed.group));
        let (last, voted_term) = tail.map_or((None, 0), |tail| {
            let last = tail.purged_and_last_positions().1;
            let state = tail.lock_state();
            (last.max(state.last_discarded), state.vote_term())
        });
        let name = if observed.group == 0 {
            "the cluster directory".to_owned()
        } else {
            format!("shard {}", observed.group)
        };
        let position = LogPosition { term: observed.last_acked_term, index: observed.last_acked_index };
        // A log that was never rolled back extends every committed entry: later entries have the same or a
        // higher term.
        if position > LogPosition::default() && last.is_none_or(|last| last < position) {
            let end = last.map_or("is empty".to_owned(), |last| format!("ends at {}", last.index));
            return Some(format!("entry {} of {name} on this node, but the local log {end}", position.index));
        }
        (voted_term < observed.voted_term).then(|| format!("a later vote by this node in {name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tail::LogTailState;
    use crate::types::Vote;
    use fen_store::wal::{FramePosition, SegmentNumber};

    fn log_position(term: u64, index: u64) -> LogPosition {
        LogPosition { term, index }
    }

    /// Returns a log with entries 1 to 9 of term 2, on a node that has voted in term 2.
    fn sample_tail() -> SharedLogTail {
        let mut state = LogTailState::default();
        let position = FramePosition { segment: SegmentNumber::FIRST, offset: 0, body_length: 1 };
        for index in 1..10 {
            state.recover_entry(log_position(2, index), position).unwrap();
        }
        state.set_vote(Vote::new(2, 1));
        SharedLogTail::new(state, 1)
    }

    fn test_witness(tail: SharedLogTail) -> LocalLogsView {
        LocalLogsView::new(Arc::new(Mutex::new(HashMap::from([(GroupId(1), Arc::new(tail))]))))
    }

    #[test]
    fn only_committed_entries_acknowledged_in_this_term_are_recorded() {
        let tail = sample_tail();
        tail.lock_state().peer_log_progress.record_acknowledgement(2, 2, log_position(2, 9));
        tail.lock_state().peer_log_progress.record_acknowledgement(3, 2, log_position(2, 4));
        tail.lock_state().peer_log_progress.record_acknowledgement(4, 1, log_position(1, 9));
        tail.lock_state().record_commit(log_position(2, 7));
        tail.lock_state().peer_log_progress.record_vote(5, 2);
        let witness = test_witness(tail);
        let observed = |peer| {
            witness
                .observed_logs(NodeId(peer))
                .first()
                .map(|log| (log.last_acked_term, log.last_acked_index, log.voted_term))
        };
        assert_eq!(observed(2), Some((2, 7, 0)), "entries after 7 may still be truncated");
        assert_eq!(observed(3), Some((2, 4, 0)));
        assert_eq!(observed(4), None, "it was acknowledged to an earlier leader");
        assert_eq!(observed(5), Some((0, 0, 2)));
    }

    #[test]
    fn log_shorter_than_a_peer_observed_is_stale() {
        let witness = test_witness(sample_tail());
        let missing = |group, term, index, voted| {
            witness.describe_missing_log_state(&ObservedLogState {
                group,
                last_acked_term: term,
                last_acked_index: index,
                voted_term: voted,
            })
        };
        assert_eq!(missing(1, 2, 9, 2), None);
        assert_eq!(missing(1, 1, 40, 0), None, "uncommitted entries of an earlier term were overwritten");
        assert!(
            missing(1, 2, 10, 0)
                .unwrap()
                .contains("entry 10 of shard 1 on this node, but the local log ends at 9")
        );
        assert!(missing(1, 3, 9, 0).is_some());
        assert!(missing(1, 2, 9, 3).unwrap().contains("a later vote"));
        assert!(missing(2, 1, 1, 0).unwrap().contains("is empty"));
        assert_eq!(missing(2, 0, 0, 0), None);
    }
}
