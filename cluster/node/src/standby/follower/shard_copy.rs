//! A standby's part in a split: it pauses the parent shard at one log entry until a quorum of the new shard's
//! replicas has a copy of the parent.
//!
//! Each node of the parent copies its own replica (`server/shard_supervisor.rs`). All copies are identical, so none of these nodes
//! is essential. A node that makes no copy during the pause receives a snapshot later.

use super::{ROUND_TIMEOUT, ReplicationRound, StandbyReplicator, split_into_chunks};
use crate::directory::{DirectoryChange, SiteChange, SplitCopyOrigin};
use crate::standby::error::StandbyError;
use fen_base::peer_request::PeerRequest;
use fen_raft::GroupId;
use fen_shard::proposer::followed::PrimarySiteEntries;
use tokio::time::Instant;

impl StandbyReplicator {
    /// Applies the parent's entries up to the one at which the primary copied it, and has its nodes make the copy.
    pub(super) async fn start_copy(
        &self,
        copy: SplitCopyOrigin,
        round: &ReplicationRound,
    ) -> Result<(), StandbyError> {
        let (SplitCopyOrigin { parent_shard, copied_parent_log_index, .. }, mut position) = (copy, 0);
        let part = round.entries_by_group.get(&parent_shard).map_or(&[][..], Vec::as_slice);
        let part = &part[..part.partition_point(|entry| entry.position.index <= copied_parent_log_index)];
        // If the parent is already at that entry, the round may end later than the new shard's log does. Recording
        // it would then block a takeover.
        if !part.is_empty() {
            self.record_round_start(round).await?;
        }
        for chunk in split_into_chunks(part) {
            (position, _) = self.append(parent_shard, chunk).await?;
        }
        if position != copied_parent_log_index {
            return Err(StandbyError::UnexpectedLogPosition {
                group: parent_shard,
                position,
                expected: copied_parent_log_index,
            });
        }
        let deadline = Instant::now() + ROUND_TIMEOUT;
        let response =
            self.router.request_from_leader(GroupId(parent_shard), &PeerRequest::ReadIndex, deadline).await;
        let response = response.map_err(|source| StandbyError::Shard { group: parent_shard, source })?;
        let own_index = response.bytes.first_chunk().ok_or(StandbyError::MalformedResponse)?;
        self.submit_site_change(SiteChange::CopyShard {
            copy,
            local_parent_log_index: u64::from_le_bytes(*own_index),
        })
        .await
    }

    /// Waits until the new shard has a leader, which needs a quorum of copies, and lets the parent resume.
    pub(super) async fn finish_copy(&self, group: u32) -> Result<(), StandbyError> {
        let position = self.append(group, PrimarySiteEntries::default()).await;
        position.map_err(|error| StandbyError::SplitCopyIncomplete(Box::new(error)))?;
        let change = DirectoryChange::NewShardReplicasReady { group };
        let changed = self.router.submit_directory_change(&change, Instant::now() + ROUND_TIMEOUT).await;
        changed.map_err(StandbyError::ClusterDirectory)
    }
}
