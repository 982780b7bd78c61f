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
        if self.retired.contains(&node) || self.nodes.contains_key(&node) {
            return Err(ChangeError::NodeIdTaken { node });
        }
        let is_taken = |other: &NodeEntry| {
            other.peer_address == entry.peer_address || other.client_address == entry.client_address
        };
        if let Some((other, _)) =
            self.nodes.iter().find(|(id, other)| is_taken(other) && !self.leaving.contains(id))
        {
            return Err(ChangeError::JoinAddressTaken { node, other: *other });
        }
        self.nodes.insert(node, entry);
        Ok(())
    }

    pub(super) fn join_node(&mut self, node: u64, entry: NodeEntry) -> Result<(), ChangeError> {
        if self.nodes.get(&node) == Some(&entry) && !self.leaving.contains(&node) {
            return Ok(());
        }
        self.add_new_node(node, entry)?;
        self.narrow_hold_to_placed_groups();
        if self.directory_voters.len() < DIRECTORY_VOTERS {
            self.directory_voters.push(node);
        }
        let replicas = self.desired_replica_count();
        for shard in &mut self.shards {
            if shard.wanted.len() < replicas {
                shard.wanted.push(node);
                shard.holders.push(node);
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
        let is_leaving = self.retired.contains(&lost) || self.leaving.contains(&lost);
        if is_leaving && self.nodes.get(&node) == Some(&entry) {
            return Ok(());
        }
        if is_leaving || !self.nodes.contains_key(&lost) {
            return Err(ChangeError::NotReplaceable { node: lost });
        }
        self.leaving.insert(lost);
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
        if let Some(shard_split) = &mut self.shard_split
            && shard_split.end.is_none()
            && !shard_split.is_fully_replicated
            && shard_split.copied_at.is_none()
            && shard_split.shard.bootstrap_nodes.first() == Some(&lost)
        {
            shard_split.end = Some(SplitOutcome::GivenUp);
            self.highest_aborted_shard = shard_split.shard.group;
        }
        let open_split = self
            .shard_split
            .as_mut()
            .filter(|shard_split| shard_split.end.is_none())
            .map(|shard_split| &mut shard_split.shard);
        for shard in self.shards.iter_mut().chain(open_split) {
            if swap(&mut shard.wanted) {
                shard.holders.push(node);
            }
        }
        Ok(())
    }

    pub(super) fn move_replica(&mut self, group: u32, from: u64, to: u64) -> Result<(), ChangeError> {
        if !self.nodes.contains_key(&to) || self.leaving.contains(&to) {
            return Err(ChangeError::UnknownTargetNode { node: to });
        }
        let shard = self.shard_mut(group)?;
        let (has_source, has_target) = (shard.wanted.contains(&from), shard.wanted.contains(&to));
        if !has_source && has_target {
            return Ok(());
        }
        if !has_source {
            return Err(ChangeError::NoReplica { node: from, group });
        }
        if has_target {
            return Err(ChangeError::ReplicaExists { node: to, group });
        }
        shard.wanted.retain(|node| *node != from);
        shard.wanted.push(to);
        if !shard.holders.contains(&to) {
            shard.holders.push(to);
        }
        Ok(())
    }

    pub(super) fn finish_node_removal(&mut self, node: u64) -> Result<(), ChangeError> {
        if !self.leaving.contains(&node)
            || self.all_shard_entries().any(|shard| shard.holders.contains(&node))
        {
            return Err(ChangeError::NotRetirable { node });
        }
        self.leaving.remove(&node);
        self.nodes.remove(&node);
        self.folders.remove(&node);
        self.balancer.zones.remove(&node);
        self.retired.insert(node);
        Ok(())
    }
}
