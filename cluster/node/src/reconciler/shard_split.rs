//! Splits a shard by running the steps of `shard/books/split_command.rs` in order, each once the previous one
//! is durable.
//!
//! ```text
//! 1. every replica receives a copy of the parent's ledger (`node.rs`)
//! 2. the parent releases the moving customers, and the directory records the position
//! 3. the first bootstrap node makes the authoritative copy; the others receive the changes and become voters
//! 4. the directory records the entry at which the copy was made; the child takes over, and the parent closes
//! 5. the directory moves the slots, and the parent resumes
//! ```
//! Customers who move are blocked from the second line on, for as long as it takes to copy the changes since
//! the first. If a node of the child is lost before the third line is complete, the parent resumes with its
//! customers and the split starts again (`directory/split_abort.rs`). It also starts again if the authoritative copy
//! lacks the release.

use super::ReconcilerRound;
use crate::directory::{DirectoryChange, ShardSplit, SplitChange, SplitOutcome};
use crate::router::PEER_TIMEOUT;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::books::split_command::SplitCommand;
use fen_shard::kind;
use zerocopy::IntoBytes;

impl ReconcilerRound<'_> {
    async fn change_split(&mut self, group: u32, change: SplitChange) {
        self.try_change_directory(&DirectoryChange::Split { group, change }).await;
    }

    /// Runs one or more steps of the shard split in progress.
    pub(super) async fn advance_split(&mut self) {
        let Some(shard_split) = self.cluster_directory.split_in_progress.clone() else { return };
        let name = format!("shard {}", shard_split.new_shard.group);
        let result = match shard_split.outcome {
            Some(end) => self.end_shard_split(&shard_split, end).await,
            None => self.advance_shard_split(&shard_split).await,
        };
        match result {
            Ok(description) => self.pending_steps.push(format!("{name}: {description}")),
            Err(error) => self.pending_steps.push(format!("{name}: the next step is blocked: {error}")),
        }
    }

    async fn advance_shard_split(&mut self, shard_split: &ShardSplit) -> Result<String, ServeError> {
        let (group, parent) = (shard_split.new_shard.group, shard_split.parent_shard);
        let (child_id, parent_id) = (GroupId(group), GroupId(parent));
        if let Some((lost, nodes)) = self.plan_split_restart(shard_split) {
            tracing::warn!(
                shard = group,
                node = lost,
                "a node of the new shard is down; restarting the split"
            );
            self.change_split(group, SplitChange::Restart { nodes }).await;
            return Ok(format!("{}: restarting the split", self.balancer_timers.describe_outage(lost)));
        }
        if shard_split.parent_release_log_index.is_none() {
            let required = shard_split.required_nodes();
            for node in required.iter().filter(|_| !shard_split.is_slot_release_requested) {
                if self.balancer_timers.is_down(*node) {
                    let outage = self.balancer_timers.describe_outage(*node);
                    let is_unwritable = self.balancer_timers.has_unwritable_disk(*node);
                    let remedy = if is_unwritable { "make it writable" } else { "restart it" };
                    return Ok(format!("{outage}: {remedy}, or run fen cluster cancel-split"));
                }
                if !self.router.hosts_shard(NodeId(*node), child_id, PEER_TIMEOUT).await {
                    return Ok(format!("node {node} is receiving a copy of shard {parent}"));
                }
            }
            // An abort must know whether customers may be blocked, so the intent is recorded first.
            if !shard_split.is_slot_release_requested {
                self.change_split(group, SplitChange::Release { parent }).await;
                return Ok(format!("all its nodes have a copy of shard {parent}"));
            }
            self.submit_split_command(parent_id, kind::SPLIT_RELEASE_SLOTS, group, shard_split).await?;
            let response = self.request_from_leader(parent_id, &PeerRequest::ReadIndex).await?;
            let at = <[u8; 8]>::try_from(&response[..]).map(u64::from_le_bytes);
            let at = at.map_err(|_| ServeError::malformed("cannot read the parent shard's log index"))?;
            self.try_change_directory(&DirectoryChange::ParentReleasedSlots { group, parent_log_index: at })
                .await;
            return Ok(format!("shard {parent} has released its customers"));
        }
        // A fully replicated split cannot be aborted, so it must not wait for the target of a later move. That
        // move continues once the shard is open.
        if !shard_split.is_fully_replicated
            && !self.reconcile_group_membership(child_id, &shard_split.new_shard.desired_voters, &[]).await
        {
            return Ok(format!("its replicas are catching up with shard {parent}"));
        }
        // Checked first because a split that is recorded as fully replicated cannot be aborted.
        if shard_split.copied_parent_log_index.is_none() && !self.has_slot_release(child_id, group).await? {
            return self.discard_outdated_copy(shard_split).await;
        }
        if !shard_split.is_fully_replicated {
            self.try_change_directory(&DirectoryChange::NewShardReplicasReady { group }).await;
            return Ok("its replicas are complete".to_owned());
        }
        if shard_split.copied_parent_log_index.is_none() {
            return self.record_new_shard_origin(group, parent).await;
        }
        self.submit_split_command(child_id, kind::SPLIT_TAKE_OVER, parent, shard_split).await?;
        self.submit_split_command(parent_id, kind::SPLIT_STOP_SERVING, group, shard_split).await?;
        self.try_change_directory(&DirectoryChange::OpenNewShard { group }).await;
        Ok(format!("it has taken over from shard {parent}"))
    }

    async fn has_slot_release(&self, shard: GroupId, new_shard: u32) -> Result<bool, ServeError> {
        let query = PeerRequest::Read(ShardQuery::HasSlotRelease(new_shard));
        peer_request::decode_message(self.request_from_leader(shard, &query).await?)
    }

    /// Restarts a split whose copy lacks the release. Cancels it if the parent lacks the release too, because every
    /// further attempt could fail in the same way and use up a shard number.
    async fn discard_outdated_copy(&mut self, shard_split: &ShardSplit) -> Result<String, ServeError> {
        let (group, parent) = (shard_split.new_shard.group, shard_split.parent_shard);
        let (change, action) = if self.has_slot_release(GroupId(parent), group).await? {
            (SplitChange::Restart { nodes: shard_split.new_shard.desired_voters.clone() }, "restarting")
        } else {
            (SplitChange::Cancel, "cancelling")
        };
        tracing::warn!(shard = group, parent, action, "the new shard's copy lacks the release of its slots");
        self.change_split(group, change).await;
        Ok(format!("its copy of shard {parent} lacks the release of its slots: {action} the split"))
    }

    /// Records the origin of the new shard, from which a standby or a restore reproduces it.
    async fn record_new_shard_origin(&mut self, group: u32, parent: u32) -> Result<String, ServeError> {
        let response =
            self.request_from_leader(GroupId(group), &PeerRequest::Read(ShardQuery::CopiedAt)).await?;
        let at = <[u8; 8]>::try_from(&response[..]).map(u64::from_le_bytes);
        let at = at.map_err(|_| ServeError::malformed("cannot read the new shard's origin"))?;
        self.change_split(group, SplitChange::Copied { parent, copied_parent_log_index: at }).await;
        Ok(format!("it starts from entry {at} of shard {parent}"))
    }

    /// If the split must restart, returns the node that has stalled it and the nodes of the next attempt.
    /// Without a spare node, it restarts only to unblock customers, and then waits for the node.
    fn plan_split_restart(&self, shard_split: &ShardSplit) -> Option<(u64, Vec<u64>)> {
        if shard_split.is_fully_replicated {
            return None;
        }
        let (directory, shard) = (self.cluster_directory, &shard_split.new_shard);
        let blocks_customers =
            shard_split.is_slot_release_requested || shard_split.parent_release_log_index.is_some();
        let lost = shard_split
            .required_nodes()
            .into_iter()
            .find(|node| self.balancer_timers.has_stalled_split(*node, blocks_customers))?;
        let placement = self.current_placement();
        let is_available = |node: &u64| placement.can_take_copy(*node, shard_split.parent_shard);
        let available: Vec<u64> = directory.nodes.keys().copied().filter(is_available).collect();
        let spare = directory.choose_replacement(shard, lost, &available);
        if spare.is_none() && shard.desired_voters.contains(&lost) && !blocks_customers {
            return None;
        }
        let replace = |node: &u64| spare.filter(|_| *node == lost).unwrap_or(*node);
        Some((lost, shard.desired_voters.iter().map(replace).collect()))
    }

    async fn end_shard_split(
        &mut self,
        shard_split: &ShardSplit,
        end: SplitOutcome,
    ) -> Result<String, ServeError> {
        let (group, parent) = (shard_split.new_shard.group, GroupId(shard_split.parent_shard));
        if shard_split.is_slot_release_requested && shard_split.parent_release_log_index.is_none() {
            // A `release` command may still be in flight. Submit one first, because the parent ignores a late
            // `release` only if it has already applied one.
            self.submit_split_command(parent, kind::SPLIT_RELEASE_SLOTS, group, shard_split).await?;
        }
        self.submit_split_command(parent, kind::SPLIT_RESUME, group, shard_split).await?;
        self.try_change_directory(&DirectoryChange::SplitDone { group }).await;
        Ok(match end {
            SplitOutcome::NewShardServing => "split completed".to_owned(),
            SplitOutcome::Aborted => "split aborted".to_owned(),
        })
    }

    async fn submit_split_command(
        &self,
        target: GroupId,
        kind: u16,
        other: u32,
        shard_split: &ShardSplit,
    ) -> Result<(), ServeError> {
        let (kept_slots, moved_slots) = self.cluster_directory.slots_after_split(shard_split);
        let body = Bytes::copy_from_slice(SplitCommand::new(other, kept_slots, moved_slots).as_bytes());
        self.request_from_leader(target, &PeerRequest::SubmitCommand(PackedCommand { kind, body }))
            .await
            .map(|_| ())
    }
}
