//! What a replica's log holds, for the recovery of a group that has no quorum.

use super::{Replica, ReplicaFuture};
use crate::types::{CommittedEntry, LogPosition};
use openraft::async_runtime::WatchReceiver as _;
use std::collections::BTreeSet;

/// The positions that delimit a replica's log, and the voters that it names last.
#[derive(Clone, Debug)]
pub struct LogExtent {
    /// The last purged entry.
    pub purged: Option<LogPosition>,
    /// The last entry that the replica knows to be committed.
    pub committed: Option<LogPosition>,
    /// The last entry.
    pub last: Option<LogPosition>,
    /// A quorum needs a majority of each set. There are two during a change of voters.
    pub voter_sets: Vec<BTreeSet<u64>>,
}

impl Replica {
    /// Returns the extent of the log.
    pub fn log_extent(&self) -> LogExtent {
        let (purged, last) = self.log.tail().purged_and_last_positions();
        let voter_sets = self.raft.metrics().borrow_watched().membership_config.get_joint_config().clone();
        LogExtent { purged, committed: self.log.last_committed().max(purged), last, voter_sets }
    }

    /// Like [`Self::read_committed_entries`], but includes the entries that may not be committed.
    pub fn read_all_entries(&self, from: u64) -> ReplicaFuture<'_, Vec<CommittedEntry>> {
        Box::pin(async move {
            Ok(self.log.read(from, u64::MAX).await?.iter().map(CommittedEntry::from_raft_entry).collect())
        })
    }
}
