//! What this node knows for certain of its peers' logs.
//!
//! While a member leads, its followers acknowledge entries, and those that are committed can never be taken back. That is kept with
//! the mark of how far the group is committed, so it costs no write of its own, and is as durable as the entries themselves.
//!
//! A leader in turn tells of no commit before its own disk has the entries ([`Tail::durable`](crate::tail::Tail::durable)): so its followers know
//! of its log what it says is committed.

use crate::codec::{BytesReader, BytesWriter};
use crate::types::LogPosition;
use std::collections::BTreeMap;
use std::io;

/// More peers than a group ever has; more of them have no room in one mark of the log.
const PEERS_MAX: usize = 100;

/// What a peer's log has held for certain.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct PeerLog {
    /// The furthest committed entry that it has acknowledged.
    pub(crate) position: LogPosition,
    /// The latest term in which it has voted for this node.
    pub(crate) voted_term: u64,
}

/// Of one group, by the peers' ids.
#[derive(Default)]
pub(crate) struct PeerLogs {
    known: BTreeMap<u64, PeerLog>,
    /// What followers have acknowledged, and in which term this node led then. It may not be committed yet.
    acknowledged: BTreeMap<u64, (u64, LogPosition)>,
}

impl PeerLogs {
    /// What a peer's log has held, if anything is known of it.
    pub(crate) fn get(&self, peer: u64) -> Option<PeerLog> {
        self.known.get(&peer).copied()
    }

    /// A follower has written this entry to its disk, while this node led in that term.
    pub(crate) fn acknowledged(&mut self, peer: u64, term: u64, position: LogPosition) {
        self.acknowledged.insert(peer, (term, position));
    }

    /// A leader's own disk has this committed entry.
    pub(crate) fn record_leader_commit(&mut self, peer: u64, position: LogPosition) {
        let known = self.known.entry(peer).or_default();
        known.position = known.position.max(position);
    }

    /// A peer has voted for this node.
    pub(crate) fn record_vote(&mut self, peer: u64, term: u64) {
        let known = self.known.entry(peer).or_default();
        known.voted_term = known.voted_term.max(term);
    }

    /// Entries up to `at` are committed, in a term in which this node leads. `is_there` says whether an entry is in its log.
    pub(crate) fn record_commit(&mut self, term: u64, at: LogPosition, in_log: impl Fn(LogPosition) -> bool) {
        for (peer, (leader_term, position)) in &self.acknowledged {
            let is_ours = *leader_term == term && (position.index >= at.index || in_log(*position));
            if is_ours {
                let known = self.known.entry(*peer).or_default();
                known.position = known.position.max(if position.index >= at.index { at } else { *position });
            }
        }
    }

    /// For the log, behind the mark of how far the group is committed.
    pub(crate) fn write(&self, writer: &mut BytesWriter) {
        let count = self.known.len().min(PEERS_MAX);
        writer.count(count);
        for (peer, log) in self.known.iter().rev().take(count) {
            writer.u64(*peer).u64(log.position.term).u64(log.position.index).u64(log.voted_term);
        }
    }

    /// An earlier release has written none.
    pub(crate) fn read(reader: &mut BytesReader) -> io::Result<Self> {
        let mut logs = Self::default();
        if reader.expect_end().is_ok() {
            return Ok(logs);
        }
        for _peer in 0..reader.u32()? {
            let peer = reader.u64()?;
            let position = LogPosition { term: reader.u64()?, index: reader.u64()? };
            logs.known.insert(peer, PeerLog { position, voted_term: reader.u64()? });
        }
        Ok(logs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_logs_round_trip_and_are_absent_in_old_markers() {
        let mut logs = PeerLogs::default();
        logs.record_vote(7, 3);
        logs.acknowledged(2, 1, LogPosition { term: 1, index: 5 });
        logs.record_commit(1, LogPosition { term: 1, index: 5 }, |_| false);
        let mut writer = BytesWriter::default();
        logs.write(&mut writer);
        let decoded = PeerLogs::read(&mut BytesReader(writer.finish().into())).unwrap();
        assert_eq!(decoded.known, logs.known);
        assert!(PeerLogs::read(&mut BytesReader(bytes::Bytes::new())).unwrap().known.is_empty());
    }
}
