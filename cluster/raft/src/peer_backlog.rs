//! Bounds the requests from peers that wait for one replica.
//!
//! The Raft library responds to a heartbeat or an append request only once all earlier entries are durable, and keeps the
//! request until then even if its sender has timed out. While the disk is full or hung, every retry would add another.
//!
//! A request is therefore counted until the library responds to it, and an append stream until its first response. The
//! leader's window bounds the rest of a stream. Once the backlog is full, requests are rejected. New streams still pass on
//! the entries and commit indexes that the library has not received, which the same window bounds. A node with a full disk
//! thus keeps following the cluster directory, and stops the replicas that an operator moves away to free space.
//!
//! **Invariants.** The count falls without any further request, so the replica responds again as soon as its disk does. An
//! append stream that is merely open, for example on a dead connection, is not counted.
//!
//! **Limits.** A stream that started while the backlog was full acknowledges nothing, so replication resumes only with the
//! leader's next retry, up to 2 seconds after the disk. A long snapshot installation also delays responses, and so fills the
//! backlog until it ends.

use crate::types::RaftTypes;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The total weight at which requests are rejected. With the default timing, a leader's retries reach it in about 9 seconds.
const BACKLOG_WEIGHT_MAX: usize = 256;
/// The weight of an append stream with entries, which can hold a full window of them. Any other request weighs 1.
const ENTRY_STREAM_WEIGHT: usize = 16;

/// The requests from peers to which a replica has not responded yet. Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct PeerBacklog(Arc<PeerBacklogState>);

#[derive(Default)]
struct PeerBacklogState {
    weight: AtomicUsize,
    /// The furthest request that was passed on while the backlog was full.
    furthest_append: Mutex<AppendProgress>,
}

/// How far an append request advances a follower. Fields are compared in order.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct AppendProgress {
    term: u64,
    last_index: Option<u64>,
    /// At most `last_index`, because the leader keeps committing without this replica.
    commit_index: Option<u64>,
}

impl PeerBacklog {
    pub(crate) fn is_full(&self) -> bool {
        self.0.weight.load(Ordering::Relaxed) >= BACKLOG_WEIGHT_MAX
    }

    /// Counts a request until the guard is dropped. Returns `None` if the backlog is full.
    pub(crate) fn admit_request(&self) -> Option<BacklogGuard> {
        self.admit(1)
    }

    /// Like [`Self::admit_request`], for the append stream that starts with `first`.
    pub(crate) fn admit_stream(&self, first: &AppendEntriesRequest<RaftTypes>) -> Option<BacklogGuard> {
        self.admit(if first.entries.is_empty() { 1 } else { ENTRY_STREAM_WEIGHT })
    }

    fn admit(&self, weight: usize) -> Option<BacklogGuard> {
        if self.is_full() {
            return None;
        }
        self.0.weight.fetch_add(weight, Ordering::Relaxed);
        Some(BacklogGuard { backlog: self.clone(), weight })
    }

    /// Returns whether a request on a stream that was not admitted goes further than all earlier ones, and if so records it.
    pub(crate) fn record_if_new(&self, request: &AppendEntriesRequest<RaftTypes>) -> bool {
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        let last_index = last.map(|id| id.index);
        let commit_index = request.leader_commit.map(|id| id.index).min(last_index);
        let progress = AppendProgress { term: request.vote.leader_id.term, last_index, commit_index };
        let mut furthest = self.0.furthest_append.lock();
        let is_new = progress > *furthest;
        if is_new {
            *furthest = progress;
        }
        is_new
    }
}

/// Removes a request from the backlog when dropped.
pub(crate) struct BacklogGuard {
    backlog: PeerBacklog,
    weight: usize,
}

impl Drop for BacklogGuard {
    fn drop(&mut self) {
        self.backlog.0.weight.fetch_sub(self.weight, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use crate::types::{LogPosition, Vote};
    use bytes::Bytes;

    /// Returns a request with the entries after index `previous`, up to and including `last`.
    fn append(term: u64, previous: u64, last: u64, committed: u64) -> AppendEntriesRequest<RaftTypes> {
        let at = |index| LogPosition { term: 1, index }.log_id();
        let entry = |index| codec::from_stored_entry(at(index), codec::kind::BLANK, 0, Bytes::new()).unwrap();
        AppendEntriesRequest {
            vote: Vote::new(term, 1),
            prev_log_id: Some(at(previous)),
            entries: (previous + 1..=last).map(entry).collect(),
            leader_commit: Some(at(committed)),
        }
    }

    #[test]
    fn retries_are_rejected_until_earlier_requests_complete() {
        let backlog = PeerBacklog::default();
        let (heartbeat, entries) = (append(1, 5, 5, 5), append(1, 5, 6, 5));
        let heartbeats: Vec<_> = (0..1_000).filter_map(|_| backlog.admit_stream(&heartbeat)).collect();
        assert_eq!(heartbeats.len(), BACKLOG_WEIGHT_MAX);
        assert!(backlog.admit_request().is_none());
        drop(heartbeats);
        let streams: Vec<_> = (0..1_000).filter_map(|_| backlog.admit_stream(&entries)).collect();
        assert_eq!(streams.len(), BACKLOG_WEIGHT_MAX / ENTRY_STREAM_WEIGHT);
        assert!(backlog.is_full());
        drop(streams);
        assert!(backlog.admit_request().is_some());
    }

    #[test]
    fn full_backlog_passes_on_each_entry_and_commit_once() {
        let backlog = PeerBacklog::default();
        assert!(backlog.record_if_new(&append(1, 5, 7, 5)));
        assert!(!backlog.record_if_new(&append(1, 5, 7, 5)), "a retry");
        assert!(backlog.record_if_new(&append(1, 7, 7, 7)), "a commit notice");
        assert!(!backlog.record_if_new(&append(1, 5, 7, 900)), "a commit beyond the leader's window");
        assert!(backlog.record_if_new(&append(1, 5, 8, 900)), "a new entry");
        assert!(backlog.record_if_new(&append(2, 5, 6, 5)), "a new leader");
        assert!(!backlog.record_if_new(&append(1, 5, 9, 900)), "the previous leader");
    }
}
