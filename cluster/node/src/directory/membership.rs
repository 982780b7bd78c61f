//! Adds, replaces and retires nodes, and moves replicas between them. These functions change only the desired
//! state; the reconciler then changes the Raft groups.

use super::error::ChangeError;
use super::{DIRECTORY_VOTERS, Directory, NodeEntry, SplitOutcome};

impl Directory {
    /// Adds a new node, whose id and addresses must not be in use.
    fn add_new_node(&mut self, node: u64, entry: NodeEntry) -> Result<(), ChangeError> {
        if node == 0 {
            return Err(ChangeError::ZeroNodeId);
        }
        if self.removed_nodes.contains(&node) || self.nodes.contains_key(&node) {
            return Err(ChangeError::NodeIdTaken { node });
        }
        let is_taken = |other: &NodeEntry| {
            other.peer_address == entry.peer_address || other.client_address == entry.client_address
        };
        if let Some((other, _)) =
            self.nodes.iter().find(|(id, other)| is_taken(other) && !self.departing_nodes.contains(id))
        {
            return Err(ChangeError::JoinAddressTaken { node, other: *other });
        }
        self.nodes.insert(node, entry);
        Ok(())
    }

    pub(super) fn join_node(&mut self, node: u64, entry: NodeEntry) -> Result<(), ChangeError> {
        if self.nodes.get(&node) == Some(&entry) && !self.departing_nodes.contains(&node) {
            return Ok(());
        }
        self.add_new_node(node, entry)?;
        self.narrow_hold_to_placed_groups();
        if self.directory_voters.len() < DIRECTORY_VOTERS {
            self.directory_voters.push(node);
        }
        let replicas = self.desired_replica_count();
        for shard in &mut self.shards {
            if shard.desired_voters.len() < replicas {
                shard.desired_voters.push(node);
                shard.replica_nodes.push(node);
            }
        }
        Ok(())
    }

    pub(super) fn replace_lost_node(
        &mut self,
        lost: u64,
        node: u64,
        entry: NodeEntry,
    ) -> Result<(), ChangeError> {
        let is_leaving = self.removed_nodes.contains(&lost) || self.departing_nodes.contains(&lost);
        if is_leaving && self.nodes.get(&node) == Some(&entry) {
            return Ok(());
        }
        if is_leaving || !self.nodes.contains_key(&lost) {
            return Err(ChangeError::NodeNotReplaceable { node: lost });
        }
        self.departing_nodes.insert(lost);
        self.invalidate_planned_move();
        self.add_new_node(node, entry)?;
        let swap = |ids: &mut Vec<u64>| match ids.iter_mut().find(|id| **id == lost) {
            Some(id) => {
                *id = node;
                true
            }
            None => false,
        };
        swap(&mut self.directory_voters);
        // If the lost node held the only copy of the new shard's ledger, abort the split.
        if let Some(shard_split) = &mut self.split_in_progress
            && shard_split.outcome.is_none()
            && !shard_split.is_fully_replicated
            && shard_split.copied_parent_log_index.is_none()
            && shard_split.new_shard.bootstrap_nodes.first() == Some(&lost)
        {
            shard_split.outcome = Some(SplitOutcome::Aborted);
            self.highest_aborted_shard = shard_split.new_shard.group;
        }
        let open_split = self
            .split_in_progress
            .as_mut()
            .filter(|shard_split| shard_split.outcome.is_none())
            .map(|shard_split| &mut shard_split.new_shard);
        for shard in self.shards.iter_mut().chain(open_split) {
            if swap(&mut shard.desired_voters) {
                shard.replica_nodes.push(node);
            }
        }
        Ok(())
    }

    /// Returns whether a node is in the cluster, or has been removed from it.
    pub fn is_current_or_removed_node(&self, node: u64) -> bool {
        self.nodes.contains_key(&node) || self.removed_nodes.contains(&node)
    }

    pub(super) fn move_replica(&mut self, group: u32, from: u64, to: u64) -> Result<(), ChangeError> {
        if !self.nodes.contains_key(&to) || self.departing_nodes.contains(&to) {
            return Err(ChangeError::UnknownTargetNode { node: to });
        }
        let shard = self.shard_mut(group)?;
        let (has_source, has_target) =
            (shard.desired_voters.contains(&from), shard.desired_voters.contains(&to));
        if !has_source && has_target {
            return Ok(());
        }
        if !has_source {
            return Err(ChangeError::NoReplica { node: from, group });
        }
        if has_target {
            return Err(ChangeError::ReplicaExists { node: to, group });
        }
        shard.desired_voters.retain(|node| *node != from);
        shard.desired_voters.push(to);
        if !shard.replica_nodes.contains(&to) {
            shard.replica_nodes.push(to);
        }
        Ok(())
    }

    pub(super) fn finish_node_removal(&mut self, node: u64) -> Result<(), ChangeError> {
        if !self.departing_nodes.contains(&node)
            || self.all_shard_entries().any(|shard| shard.replica_nodes.contains(&node))
        {
            return Err(ChangeError::NodeRemovalNotReady { node });
        }
        self.departing_nodes.remove(&node);
        self.nodes.remove(&node);
        self.data_dir_ids_by_node.remove(&node);
        self.balancer.zones_by_node.remove(&node);
        self.removed_nodes.insert(node);
        Ok(())
    }
}
