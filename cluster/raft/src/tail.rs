//! The in-memory view of one group's log: the location of each entry, and a cache of the most recent entries.
//!
//! Replication to each follower and the state machine all read the same entries shortly after they are
//! appended. They share the bytes received from the client or the leader; the write-ahead log is read only
//! for entries evicted from the cache. The cache has a byte budget, but never evicts an entry that is not yet
//! durable, because it holds the only copy. Below the budget it evicts old entries too, so that a group reuses
//! the memory of a few seconds of traffic instead of filling the budget with entries that nothing reads.
//!
//! **Invariants.** Entries are consecutive, from the one after the last purged entry to the last, with no
//! gaps. An entry without a position is in the cache.

use crate::codec;
use crate::peer_logs::PeerLogProgressMap;
use crate::term_starts::TermStartIndexes;
use crate::types::{IdleGroup, LeaderId, LogPosition, RaftEntry, Vote};
use bytes::Bytes;
use fen_store::wal::{FramePosition, SegmentNumber};
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

/// The age beyond which a write evicts a cached entry, by the runtime's clock, which a simulation controls.
const CACHE_AGE_MAX: Duration = Duration::from_secs(3);
/// A cache of this size is too small to be worth evicting by age.
const CACHE_BYTES_MIN: usize = 1 << 20;

/// The in-memory record of one log entry.
#[derive(Clone)]
struct LogTailEntry {
    term: u64,
    kind: u16,
    timestamp: u64,
    body_bytes: usize,
    /// The body, and when it was appended.
    cached_body: Option<(Bytes, Instant)>,
    wal_position: Option<FramePosition>,
}

/// The data needed to reconstruct an entry.
pub(crate) enum EntryContent {
    /// The entry is still cached.
    Cached { log_position: LogPosition, kind: u16, timestamp: u64, body: Bytes },
    /// The entry must be read from the write-ahead log.
    OnDisk { log_position: LogPosition, position: FramePosition },
}

/// The in-memory state of a group's log. See the module documentation.
#[derive(Default)]
pub(crate) struct LogTailState {
    last_purged: Option<LogPosition>,
    /// The index of the first record. An empty log may start anywhere after the last purged entry.
    first_log_index: u64,
    entries: VecDeque<LogTailEntry>,
    /// Records before this one are not cached.
    first_cached_offset: usize,
    cached_bytes: usize,
    vote: Option<Vote>,
    last_committed: Option<LogPosition>,
    archive_retention: Option<Retention>,
    /// The known state of the other replicas' logs.
    pub(crate) peer_log_progress: PeerLogProgressMap,
    /// Term starts of the entries purged here, or by a leader whose snapshot was installed.
    pub(crate) purged_term_starts: TermStartIndexes,
    /// The last entry that was discarded after the replica had left this node. Peers may remember its acknowledgement.
    pub(crate) last_discarded: Option<LogPosition>,
    /// The number of purges and truncations that are applied here but not written yet. Recovery needs their entries.
    pub(crate) unwritten_removal_count: usize,
}

/// Entries retained for another consumer after the group no longer needs them.
#[derive(Clone, Copy)]
struct Retention {
    /// The first index that the consumer still needs.
    first_needed_index: u64,
    /// Maximum number of bytes to retain.
    bytes_max: u64,
}

/// Per-entry overhead on top of its payload, in memory and when the log is read at startup.
const ENTRY_OVERHEAD_BYTES: u64 = 4 << 10;

impl LogTailEntry {
    fn accounted_bytes(&self) -> u64 {
        ENTRY_OVERHEAD_BYTES + self.wal_position.map_or(0, |position| u64::from(position.body_length))
    }
}

impl LogTailState {
    /// Evicts durable entries, oldest first, while the cache exceeds `bytes_max` or they are old.
    fn evict_cached_entries(&mut self, bytes_max: usize, now: Instant) {
        while let Some(record) = self.entries.get_mut(self.first_cached_offset) {
            let is_young = |(_, appended_at): &(Bytes, Instant)| {
                now.saturating_duration_since(*appended_at) <= CACHE_AGE_MAX
            };
            let limit =
                if record.cached_body.as_ref().is_some_and(is_young) { bytes_max } else { CACHE_BYTES_MIN };
            if record.wal_position.is_none() || self.cached_bytes <= limit.min(bytes_max) {
                return;
            }
            if record.cached_body.take().is_some() {
                self.cached_bytes -= record.body_bytes;
            }
            self.first_cached_offset += 1;
        }
    }

    fn next_index(&self) -> u64 {
        self.first_log_index + self.entries.len() as u64
    }
    fn first_unpurged_index(&self) -> u64 {
        self.last_purged.map_or(0, |purged| purged.index + 1)
    }
    fn tail_offset_of_index(&self, index: u64) -> Option<usize> {
        let slot = usize::try_from(index.checked_sub(self.first_log_index)?).ok()?;
        (slot < self.entries.len()).then_some(slot)
    }

    /// Adds an entry found in the write-ahead log during recovery.
    pub(crate) fn recover_entry(
        &mut self,
        log_position: LogPosition,
        position: FramePosition,
    ) -> io::Result<()> {
        if self.last_purged.is_some_and(|purged| log_position.index <= purged.index) {
            return Ok(());
        }
        if self.entries.is_empty() {
            self.first_log_index = log_position.index.max(self.first_log_index);
        }
        if log_position.index != self.next_index() {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "gap in the log: expected entry {}, found entry {}",
                    self.next_index(),
                    log_position.index
                ),
            ));
        }
        let record = LogTailEntry {
            term: log_position.term,
            kind: 0,
            timestamp: 0,
            body_bytes: 0,
            cached_body: None,
            wal_position: Some(position),
        };
        self.entries.push_back(record);
        self.first_cached_offset = self.entries.len();
        Ok(())
    }

    /// Discards the entries from `from` on.
    pub(crate) fn truncate(&mut self, from: u64) {
        while self.next_index() > from {
            let Some(record) = self.entries.pop_back() else { break };
            if record.cached_body.is_some() {
                self.cached_bytes -= record.body_bytes;
            }
        }
        self.first_cached_offset = self.first_cached_offset.min(self.entries.len());
        // Recovery sees only the end of the discarded entries if the segment with the others was reused.
        self.first_log_index = self.first_log_index.min(from.max(self.first_unpurged_index()));
    }

    /// Purges the entries up to and including `up_to`.
    pub(crate) fn purge(&mut self, up_to: LogPosition) {
        self.purged_term_starts = self.term_starts(up_to);
        while self.first_log_index <= up_to.index {
            let Some(record) = self.entries.pop_front() else { break };
            if record.cached_body.is_some() {
                self.cached_bytes -= record.body_bytes;
            }
            self.first_cached_offset = self.first_cached_offset.saturating_sub(1);
            self.first_log_index += 1;
        }
        self.first_log_index = self.first_log_index.max(up_to.index + 1);
        self.last_purged = self.last_purged.max(Some(up_to));
    }

    /// Returns the term starts up to a committed entry.
    pub(crate) fn term_starts(&self, committed: LogPosition) -> TermStartIndexes {
        let mut starts = self.purged_term_starts.clone();
        starts.record_committed(committed);
        // If a snapshot has replaced the log, the entries here may never have been committed.
        let mut last = self.tail_offset_of_index(committed.index).filter(|_| self.contains(committed));
        while let Some(slot) = last {
            let term = self.entries[slot].term;
            let first = self.entries.partition_point(|record| record.term < term);
            starts.record_committed(LogPosition { term, index: self.first_log_index + first as u64 });
            last = first.min(slot).checked_sub(1);
        }
        starts
    }

    /// Starts retaining up to `bytes_max` bytes of entries for another consumer. Initially all entries count
    /// as needed.
    pub(crate) fn enable_retention(&mut self, bytes_max: u64) {
        self.archive_retention = Some(Retention { first_needed_index: 0, bytes_max });
    }

    /// Records that the other consumer no longer needs the entries up to and including `through`.
    pub(crate) fn release_retention_through(&mut self, through: u64) {
        if let Some(retention) = &mut self.archive_retention {
            retention.first_needed_index = retention.first_needed_index.max(through.saturating_add(1));
        }
    }

    /// Returns how far the log can be purged when the group no longer needs the entries up to `up_to`, or
    /// `None` if nothing can be purged.
    pub(crate) fn purgeable_through(&self, up_to: LogPosition) -> Option<LogPosition> {
        let Some(retention) = self.archive_retention else { return Some(up_to) };
        let position_at = |slot: usize| {
            let index = self.first_log_index + slot as u64;
            LogPosition { term: self.entries[slot].term, index }
        };
        // If a snapshot has replaced the log, the entries here may never have been committed.
        let last = self.tail_offset_of_index(up_to.index).filter(|slot| position_at(*slot) == up_to);
        let Some(last) = last else { return Some(up_to) };
        let mut bytes = 0;
        let retained = self.entries.range(..=last).rev().take_while(|record| {
            bytes += record.accounted_bytes();
            bytes <= retention.bytes_max
        });
        // The first retained slot must be both needed by the consumer and within the byte budget.
        let fits = last + 1 - retained.count();
        let needed = match self.tail_offset_of_index(retention.first_needed_index) {
            Some(slot) => slot.min(last + 1),
            None if retention.first_needed_index > up_to.index => last + 1,
            None => 0,
        };
        fits.max(needed).checked_sub(1).map(position_at)
    }

    /// Returns the size of the entries that are not purged.
    pub(crate) fn retained_bytes(&self) -> u64 {
        self.entries.iter().map(LogTailEntry::accounted_bytes).sum()
    }

    /// Returns the last entry that is stored in a segment before this one.
    pub(crate) fn last_index_before_segment(&self, segment: SegmentNumber) -> Option<u64> {
        let is_before = |record: &LogTailEntry| record.wal_position.is_some_and(|at| at.segment < segment);
        let last = self.entries.partition_point(is_before).checked_sub(1)?;
        Some(self.first_log_index + last as u64)
    }

    /// Returns the term of the last purged entry.
    pub(crate) fn purged_term(&self) -> Option<u64> {
        self.last_purged.map(|purged| purged.term)
    }
    pub(crate) fn set_vote(&mut self, vote: Vote) {
        self.vote = Some(vote);
    }
    /// Returns the latest term in which this node has voted.
    pub(crate) fn vote_term(&self) -> u64 {
        self.vote.map_or(0, |vote| vote.leader_id.term)
    }
    /// Returns the first committed entry that a leader is missing, based on what it reports about its log. A
    /// leader always has every committed entry; one that does not is running on a stale copy of its disk, or
    /// was elected by a node that was.
    pub(crate) fn first_entry_missing_on_leader(
        &self,
        leader: LeaderId,
        leader_commit: Option<LogPosition>,
        log: impl IntoIterator<Item = LogPosition>,
    ) -> Option<LogPosition> {
        // A leader of an earlier term is obsolete and implies nothing about the current one.
        let committed = self.last_committed.filter(|_| leader.term >= self.vote_term())?;
        let is_later = |log_position: &LogPosition| {
            log_position.term > committed.term && log_position.index <= committed.index
        };
        let conflicts = |log_position: &LogPosition| {
            log_position.index <= committed.index
                && self.tail_offset_of_index(log_position.index).is_some()
                && !self.contains(*log_position)
        };
        // The leader was elected by nodes that had forgotten this term, so it has different entries at the
        // same indexes.
        let is_second_leader = committed.term == leader.term
            && self.vote.is_some_and(|vote| vote.leader_id.term == leader.term && vote.leader_id != leader);
        let conflict = log.into_iter().find(|log_position| is_later(log_position) || conflicts(log_position));
        conflict.or((is_second_leader || leader_commit.as_ref().is_some_and(is_later)).then_some(committed))
    }
    /// Returns whether this log is in sync with the leader of an idle group, so that a heartbeat carries no
    /// new information.
    pub(crate) fn is_in_sync(&self, leader: u64, idle: &IdleGroup) -> bool {
        let vote = Vote { leader_id: LeaderId { term: idle.term, voted_for: leader }, committed: true };
        let last =
            self.entries.back().map(|last| LogPosition { term: last.term, index: self.next_index() - 1 });
        // Entries replaced by a snapshot are committed, whether or not that was announced.
        let committed = self.last_committed.max(self.last_purged);
        self.vote == Some(vote)
            && last.or(self.last_purged) == Some(idle.last_log_position)
            && committed == Some(idle.last_log_position)
    }
    /// Returns whether the log has an entry with exactly this term and index.
    pub(crate) fn contains(&self, log_position: LogPosition) -> bool {
        self.tail_offset_of_index(log_position.index)
            .is_some_and(|slot| self.entries[slot].term == log_position.term)
    }
    /// Records the group's commit position, as determined locally or reported by the leader.
    pub(crate) fn record_commit(&mut self, at: LogPosition) {
        self.set_committed(Some(at));
        let term = self.vote_term();
        let mut peers = std::mem::take(&mut self.peer_log_progress);
        peers.record_commit(term, at, |log_position| self.contains(log_position));
        self.peer_log_progress = peers;
    }
    pub(crate) fn set_committed(&mut self, committed: Option<LogPosition>) {
        self.last_committed = committed;
    }
}

/// A [`LogTailState`] shared between the log, its readers and the writer thread.
pub(crate) struct SharedLogTail {
    state: Mutex<LogTailState>,
    cache_bytes_max: usize,
}

impl SharedLogTail {
    pub(crate) fn new(state: LogTailState, cache_bytes_max: usize) -> Self {
        Self { state: Mutex::new(state), cache_bytes_max }
    }

    /// Locks the state.
    pub(crate) fn lock_state(&self) -> MutexGuard<'_, LogTailState> {
        self.state.lock()
    }

    /// Appends entries, which are readable immediately.
    pub(crate) fn append(&self, entries: &[RaftEntry]) {
        let (mut state, now) = (self.lock_state(), Instant::now());
        for entry in entries {
            if state.entries.is_empty() {
                state.first_log_index = entry.log_id.index.max(state.first_log_index);
            }
            assert_eq!(entry.log_id.index, state.next_index(), "log entries must be consecutive");
            let (kind, timestamp, body) = codec::to_stored_entry(entry);
            state.cached_bytes += body.len();
            state.entries.push_back(LogTailEntry {
                term: *entry.log_id.leader_id,
                kind,
                timestamp,
                body_bytes: body.len(),
                cached_body: Some((body, now)),
                wal_position: None,
            });
        }
    }

    /// Marks entries as durable and evicts those that the cache no longer keeps.
    pub(crate) fn mark_durable(&self, durable: &[(LogPosition, FramePosition)]) {
        let mut state = self.lock_state();
        for (log_position, position) in durable {
            // Ignore an entry that was truncated while it was being written.
            if let Some(slot) = state
                .tail_offset_of_index(log_position.index)
                .filter(|slot| state.entries[*slot].term == log_position.term)
            {
                state.entries[slot].wal_position = Some(*position);
            }
        }
        state.evict_cached_entries(self.cache_bytes_max, Instant::now());
    }

    /// Returns the last entry at or before `committed` that is on this node's disk.
    pub(crate) fn last_durable_through(&self, committed: LogPosition) -> Option<LogPosition> {
        let state = self.lock_state();
        let Some(last) = state.tail_offset_of_index(committed.index) else { return Some(committed) };
        let is_on_disk = |slot: &usize| state.entries[*slot].wal_position.is_some();
        let position_at = |slot: usize| LogPosition {
            term: state.entries[slot].term,
            index: state.first_log_index + slot as u64,
        };
        (0..=last).rev().find(is_on_disk).map(position_at).or(state.last_purged)
    }

    /// Returns the available entries in `start..end`, limited to about `bytes_max` bytes but at least one
    /// entry.
    pub(crate) fn entry_contents(&self, start: u64, end: u64, bytes_max: usize) -> Vec<EntryContent> {
        let state = self.lock_state();
        let (mut contents, mut bytes) = (Vec::new(), 0);
        let mut index = start.max(state.first_log_index);
        while index < end.min(state.next_index()) && (contents.is_empty() || bytes < bytes_max) {
            let Some(record) = state.tail_offset_of_index(index).map(|slot| &state.entries[slot]) else {
                break;
            };
            let log_position = LogPosition { term: record.term, index };
            contents.push(match (&record.cached_body, record.wal_position) {
                (Some((body, _)), _) => {
                    bytes += body.len();
                    EntryContent::Cached {
                        log_position,
                        kind: record.kind,
                        timestamp: record.timestamp,
                        body: body.clone(),
                    }
                }
                (None, Some(position)) => {
                    bytes += usize::try_from(position.body_length).unwrap_or(usize::MAX);
                    EntryContent::OnDisk { log_position, position }
                }
                (None, None) => unreachable!("an entry that is not durable must be cached"),
            });
            index += 1;
        }
        contents
    }

    /// Returns the last purged entry and the last entry.
    pub(crate) fn purged_and_last_positions(&self) -> (Option<LogPosition>, Option<LogPosition>) {
        let state = self.lock_state();
        let last = state
            .entries
            .back()
            .map(|record| LogPosition { term: record.term, index: state.next_index() - 1 });
        (state.last_purged, last.or(state.last_purged))
    }

    pub(crate) fn vote(&self) -> Option<Vote> {
        self.lock_state().vote
    }
    pub(crate) fn last_committed(&self) -> Option<LogPosition> {
        self.lock_state().last_committed
    }

    /// Returns the oldest write-ahead log segment that recovery of this group may need.
    pub(crate) fn oldest_segment(&self) -> Option<SegmentNumber> {
        let state = self.lock_state();
        if state.unwritten_removal_count > 0 {
            return Some(SegmentNumber::FIRST);
        }
        state.entries.front().and_then(|record| record.wal_position).map(|position| position.segment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::GroupId;

    /// Returns a log with entries 10 to 19 of term 1, 1 KiB each.
    fn sample_tail_state() -> LogTailState {
        let mut state = LogTailState::default();
        for index in 10..20 {
            let position = FramePosition { segment: SegmentNumber::FIRST, offset: 0, body_length: 1 << 10 };
            state.recover_entry(LogPosition { term: 1, index }, position).unwrap();
        }
        state
    }

    #[test]
    fn cache_evicts_by_size_and_age_but_only_durable_entries() {
        let (mut state, start, body) =
            (sample_tail_state(), Instant::now(), Bytes::from(vec![0; CACHE_BYTES_MIN]));
        let second = |number| start + Duration::from_secs(number);
        for (number, record) in (0..).zip(&mut state.entries) {
            (record.cached_body, record.body_bytes) = (Some((body.clone(), second(number))), body.len());
        }
        (state.first_cached_offset, state.cached_bytes) = (0, 10 * body.len());
        let position = state.entries[7].wal_position.take();
        let cached_after = |state: &mut LogTailState, mib_max: usize, now| {
            state.evict_cached_entries(mib_max << 20, second(now));
            state.entries.iter().filter(|record| record.cached_body.is_some()).count()
        };
        assert_eq!(cached_after(&mut state, 64, 3), 10);
        assert_eq!(cached_after(&mut state, 8, 3), 8);
        assert_eq!(cached_after(&mut state, 64, 9), 4);
        assert_eq!(cached_after(&mut state, 64, 99), 3);
        state.entries[7].wal_position = position;
        assert_eq!(cached_after(&mut state, 64, 99), 1);
    }

    #[test]
    fn leader_missing_committed_entries_is_detected_after_both_purge() {
        let at = |term, index| LogPosition { term, index };
        let mut replica = sample_tail_state();
        replica.set_vote(Vote::new(1, 1));
        replica.set_committed(Some(at(1, 19)));
        replica.purge(at(1, 19));
        for (elected_at, missing) in [(15, Some(at(2, 15))), (20, None)] {
            let mut leader = sample_tail_state();
            leader.truncate(elected_at);
            let position = FramePosition { segment: SegmentNumber::FIRST, offset: 0, body_length: 1 };
            for index in elected_at..60 {
                leader.recover_entry(at(if index < 50 { 2 } else { 4 }, index), position).unwrap();
            }
            leader.purge(at(2, 40));
            let starts: Vec<LogPosition> = leader.term_starts(at(4, 55)).positions().collect();
            assert_eq!(starts, [at(1, 10), at(2, elected_at), at(4, 50)]);
            assert_eq!(
                replica.first_entry_missing_on_leader(
                    LeaderId { term: 4, voted_for: 3 },
                    Some(at(4, 55)),
                    starts
                ),
                missing
            );
        }
    }

    #[test]
    fn second_leader_in_one_term_is_detected_as_missing_committed_entries() {
        let at = |term, index| LogPosition { term, index };
        let mut state = sample_tail_state();
        state.set_vote(Vote::new(1, 1));
        state.set_committed(Some(at(1, 15)));
        let missing = |state: &LogTailState, term, voted_for| {
            state.first_entry_missing_on_leader(LeaderId { term, voted_for }, None, [])
        };
        assert_eq!((missing(&state, 1, 1), missing(&state, 1, 2)), (None, Some(at(1, 15))));
        state.set_vote(Vote::new(2, 1));
        assert_eq!(missing(&state, 2, 2), None, "the candidate that this node voted for lost the election");
    }

    #[test]
    fn leader_missing_committed_entries_is_detected_from_its_log() {
        let at = |term, index| LogPosition { term, index };
        let mut state = sample_tail_state();
        state.set_vote(Vote::new(1, 1));
        state.set_committed(Some(at(1, 15)));
        let missing = |state: &LogTailState, leader_commit, log: [Option<LogPosition>; 2]| {
            state.first_entry_missing_on_leader(
                LeaderId { term: 2, voted_for: 3 },
                leader_commit,
                log.into_iter().flatten(),
            )
        };
        let log = |one, other| [Some(one), Some(other)];
        assert_eq!(
            missing(&state, Some(at(1, 12)), log(at(1, 15), at(2, 16))),
            None,
            "uncommitted entries may differ"
        );
        assert_eq!(missing(&state, None, log(at(1, 11), at(2, 12))), Some(at(2, 12)));
        assert_eq!(
            missing(&state, Some(at(2, 12)), [None; 2]),
            Some(at(1, 15)),
            "the leader's own entries must start after the commit index"
        );
        assert_eq!(missing(&state, Some(at(2, 16)), [None; 2]), None);
        assert_eq!(missing(&state, None, [Some(at(0, 5)), None]), None, "purged entries cannot be compared");
        state.set_vote(Vote::new(3, 1));
        assert_eq!(
            missing(&state, None, log(at(1, 11), at(2, 12))),
            None,
            "a leader of an earlier term is ignored"
        );
    }

    #[test]
    fn idle_replica_is_in_sync_only_if_nothing_differs() {
        let at = |term, index| LogPosition { term, index };
        let idle = |term, last_log_position| IdleGroup { group: GroupId(1), term, last_log_position };
        let mut state = sample_tail_state();
        state.set_vote(Vote { committed: true, ..Vote::new(2, 7) });
        state.set_committed(Some(at(1, 18)));
        assert!(!state.is_in_sync(7, &idle(2, at(1, 19))), "the replica's commit index is behind");
        state.set_committed(Some(at(1, 19)));
        assert!(state.is_in_sync(7, &idle(2, at(1, 19))));
        assert!(!state.is_in_sync(8, &idle(2, at(1, 19))), "another node is the leader");
        assert!(!state.is_in_sync(7, &idle(1, at(1, 19))), "the leader's term is stale");
        assert!(!state.is_in_sync(7, &idle(2, at(1, 18))) && !state.is_in_sync(7, &idle(2, at(2, 19))));
        state.set_vote(Vote::new(2, 7));
        assert!(!state.is_in_sync(7, &idle(2, at(1, 19))), "the vote is not committed");
        state.set_vote(Vote { committed: true, ..Vote::new(2, 7) });
        state.purge(at(2, 30));
        assert!(state.is_in_sync(7, &idle(2, at(2, 30))), "a snapshot has replaced the log");
    }

    #[test]
    fn committed_but_unflushed_entries_are_not_durable() {
        let at = |index| LogPosition { term: 1, index };
        let tail = SharedLogTail::new(sample_tail_state(), 1 << 20);
        let entry = |index| {
            codec::from_stored_entry(at(index).log_id(), codec::kind::BLANK, 0, Bytes::new()).unwrap()
        };
        tail.append(&[entry(20), entry(21)]);
        let durable = |index| tail.last_durable_through(at(index)).map(|log_position| log_position.index);
        assert_eq!([15, 19, 20, 21].map(durable), [15, 19, 19, 19].map(Some));
        let position = FramePosition { segment: SegmentNumber::FIRST, offset: 0, body_length: 1 };
        tail.mark_durable(&[(at(20), position)]);
        assert_eq!([20, 21].map(durable), [Some(20); 2]);
        assert_eq!(durable(3), Some(3), "purged entries were durable");
    }

    #[test]
    fn needed_entries_are_retained_within_the_budget() {
        let at = |index| LogPosition { term: 1, index };
        let mut state = sample_tail_state();
        assert_eq!(state.purgeable_through(at(15)), Some(at(15)), "no other consumer retains entries");
        state.enable_retention(1 << 20);
        assert_eq!(state.purgeable_through(at(15)), None, "the consumer has not reported its progress");
        for (through, expected) in
            [(9, None), (12, Some(at(12))), (11, Some(at(12))), (15, Some(at(15))), (40, Some(at(15)))]
        {
            state.release_retention_through(through);
            assert_eq!(state.purgeable_through(at(15)), expected, "through {through}");
        }
        state.enable_retention(10 << 10);
        assert_eq!(state.purgeable_through(at(15)), Some(at(13)), "two entries fit in the budget");
        // A snapshot of a different log, or at a later position, replaces all entries.
        for state_snapshot in [LogPosition { term: 2, index: 15 }, at(30)] {
            assert_eq!(state.purgeable_through(state_snapshot), Some(state_snapshot));
        }
    }
}
