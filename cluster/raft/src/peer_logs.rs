//! Positions that peers' logs are known to have reached.
//!
//! A leader's followers acknowledge entries, and committed entries can never be truncated. These
//! acknowledgements are stored in the group's commit marker, so they need no extra write and are as durable
//! as the entries themselves.
//!
//! A leader in turn announces a commit only once the entries are on its own disk
//! ([`SharedLogTail::last_durable_through`](crate::tail::SharedLogTail::last_durable_through)), so followers know that its log holds everything it
//! reports as committed.

use crate::codec::{BytesReader, BytesWriter};
use crate::types::LogPosition;
use std::collections::BTreeMap;
use std::io;

/// More peers than a group ever has. Any more would not fit in one log marker.
const PEERS_MAX: usize = 100;

/// The state that a peer's log is known to have reached.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct PeerLogProgress {
    /// The highest committed entry that the peer has acknowledged.
    pub(crate) acked_commit_position: LogPosition,
    /// The latest term in which the peer voted for this node.
    pub(crate) voted_term: u64,
}

/// The known peer logs of one group, by peer id.
#[derive(Default)]
pub(crate) struct PeerLogProgressMap {
    progress_by_peer: BTreeMap<u64, PeerLogProgress>,
    /// Each follower's last acknowledged entry, with this node's term as leader at that time. The entry may
    /// not be committed yet.
    last_acked_by_follower: BTreeMap<u64, (u64, LogPosition)>,
}

impl PeerLogProgressMap {
    /// Returns the known state of a peer's log, if any.
    pub(crate) fn get(&self, peer: u64) -> Option<PeerLogProgress> {
        self.progress_by_peer.get(&peer).copied()
    }

    /// Records that a follower persisted this entry while this node was leader in `term`.
    pub(crate) fn record_acknowledgement(&mut self, peer: u64, term: u64, position: LogPosition) {
        self.last_acked_by_follower.insert(peer, (term, position));
    }

    /// Records that a leader has this committed entry on its own disk.
    pub(crate) fn record_leader_commit(&mut self, peer: u64, position: LogPosition) {
        let known = self.progress_by_peer.entry(peer).or_default();
        known.acked_commit_position = known.acked_commit_position.max(position);
    }

    /// Records that a peer voted for this node.
    pub(crate) fn record_vote(&mut self, peer: u64, term: u64) {
        let known = self.progress_by_peer.entry(peer).or_default();
        known.voted_term = known.voted_term.max(term);
    }

    /// Records that entries up to `at` are committed, in a term in which this node is leader. `in_log`
    /// returns whether an entry is in this node's log.
    pub(crate) fn record_commit(&mut self, term: u64, at: LogPosition, in_log: impl Fn(LogPosition) -> bool) {
        for (peer, (leader_term, position)) in &self.last_acked_by_follower {
            let is_ours = *leader_term == term && (position.index >= at.index || in_log(*position));
            if is_ours {
                let known = self.progress_by_peer.entry(*peer).or_default();
                known.acked_commit_position =
                    known.acked_commit_position.max(if position.index >= at.index { at } else { *position });
            }
        }
    }

    /// Serializes the known peer logs, which follow the commit index in the log marker.
    pub(crate) fn write(&self, writer: &mut BytesWriter) {
        let count = self.progress_by_peer.len().min(PEERS_MAX);
        writer.count(count);
        for (peer, log) in self.progress_by_peer.iter().rev().take(count) {
            writer
                .u64(*peer)
                .u64(log.acked_commit_position.term)
                .u64(log.acked_commit_position.index)
                .u64(log.voted_term);
        }
    }

    /// Deserializes the known peer logs. Markers written by earlier releases have none.
    pub(crate) fn read(reader: &mut BytesReader) -> io::Result<Self> {
        let mut logs = Self::default();
        if reader.expect_end().is_ok() {
            return Ok(logs);
        }
        for _peer in 0..reader.u32()? {
            let peer = reader.u64()?;
            let acked_commit_position = LogPosition { term: reader.u64()?, index: reader.u64()? };
            logs.progress_by_peer
                .insert(peer, PeerLogProgress { acked_commit_position, voted_term: reader.u64()? });
        }
        Ok(logs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_log_progress_round_trips_and_is_absent_in_old_records() {
        let mut logs = PeerLogProgressMap::default();
        logs.record_vote(7, 3);
        logs.record_acknowledgement(2, 1, LogPosition { term: 1, index: 5 });
        logs.record_commit(1, LogPosition { term: 1, index: 5 }, |_| false);
        let mut writer = BytesWriter::default();
        logs.write(&mut writer);
        let decoded = PeerLogProgressMap::read(&mut BytesReader(writer.finish().into())).unwrap();
        assert_eq!(decoded.progress_by_peer, logs.progress_by_peer);
        assert!(
            PeerLogProgressMap::read(&mut BytesReader(bytes::Bytes::new()))
                .unwrap()
                .progress_by_peer
                .is_empty()
        );
    }
}
