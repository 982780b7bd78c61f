//! Shard splits: which slots the new shard takes over, and when it owns them. Each shard's part in a split is
//! in `node/reconciler/shard_split.rs` and `shard/books/split_command.rs`.

use super::error::ChangeError;
use super::{Directory, SHARDS_MAX, ShardEntry, ShardSplit, SlotRange, SplitOutcome};
use fen_book::home::{SLOTS, Slot};
use fen_raft::GroupId;

impl ShardSplit {
    /// Returns the nodes without which the new shard cannot be fully replicated. The first bootstrap node makes the
    /// final copy even if an operator has moved its replica to another node.
    pub(crate) fn required_nodes(&self) -> Vec<u64> {
        let mut nodes = self.new_shard.desired_voters.clone();
        let moved = self.new_shard.bootstrap_nodes.first().copied().filter(|first| !nodes.contains(first));
        nodes.extend(moved);
        nodes
    }

    /// Returns the nodes that make the final copy now. They are the new shard's first voters.
    pub fn nodes_making_final_copy(&self) -> &[u64] {
        let bootstrap_nodes = &self.new_shard.bootstrap_nodes[..];
        match (self.parent_release_log_index, self.copied_parent_log_index) {
            (Some(_), None) => bootstrap_nodes.get(..1).unwrap_or_default(),
            // A standby pauses the parent at the entry to be copied, so all nodes make identical copies.
            (Some(_), Some(_)) if !self.is_fully_replicated => bootstrap_nodes,
            (None, _) | (Some(_), Some(_)) => &[],
        }
    }
}

impl Directory {
    /// Returns the split that creates this shard, if the shard is not serving yet.
    pub(super) fn active_split_mut(&mut self, group: u32) -> Option<&mut ShardSplit> {
        self.split_in_progress
            .as_mut()
            .filter(|shard_split| shard_split.outcome.is_none() && shard_split.new_shard.group == group)
    }

    /// Starts a split, in which a new shard takes over the upper half of an existing shard's slots.
    pub(super) fn start_shard_split(
        &mut self,
        group: u32,
        nodes: Vec<u64>,
        from: u32,
    ) -> Result<(), ChangeError> {
        // The parent of a completed split is not recorded, so its number and nodes identify it.
        if self.shards.iter().any(|shard| {
            shard.group == group && shard.is_copied_from_parent && shard.bootstrap_nodes == nodes
        }) {
            return Ok(());
        }
        if let Some(shard_split) = &self.split_in_progress {
            // A retry of the split that is already in progress.
            if shard_split.outcome.is_none()
                && shard_split.new_shard.bootstrap_nodes == nodes
                && (from == 0 || from == shard_split.parent_shard)
            {
                return Ok(());
            }
            return Err(ChangeError::SplitInProgress { group: shard_split.new_shard.group });
        }
        let next = self.next_shard_number();
        if group != next || next > SHARDS_MAX {
            return Err(ChangeError::InvalidShardNumber { next });
        }
        self.check_new_shard_nodes(&nodes)?;
        let moving_slots = |shard: &&ShardEntry| self.slots_of_shard(shard.group).count();
        let parent = match from {
            0 => self.shards.iter().rev().max_by_key(moving_slots).map_or(0, |shard| shard.group),
            from => from,
        };
        let moving_slots = self.slots_to_split_off(parent);
        if moving_slots.is_empty() {
            return Err(ChangeError::NotSplittable { parent });
        }
        // The copy starts with the parent's version and grants. The reconciler appends any version activated since
        // then to the new shard's log, and grant changes from before the split are counted in the parent's entry.
        let shard = ShardEntry { is_copied_from_parent: true, ..ShardEntry::new(group, nodes) };
        self.split_in_progress = Some(ShardSplit {
            new_shard: shard,
            parent_shard: parent,
            moving_slots,
            is_slot_release_requested: false,
            parent_release_log_index: None,
            is_fully_replicated: false,
            copied_parent_log_index: None,
            outcome: None,
            retry_on_nodes: Vec::new(),
        });
        self.record_manual_placement(group);
        Ok(())
    }

    /// Checks that a new shard's nodes are distinct members of the cluster that are not leaving it.
    fn check_new_shard_nodes(&self, nodes: &[u64]) -> Result<(), ChangeError> {
        if nodes.is_empty() {
            return Err(ChangeError::NoShardNodes);
        }
        for (index, &node) in nodes.iter().enumerate() {
            if !self.nodes.contains_key(&node) {
                return Err(ChangeError::UnknownTargetNode { node });
            }
            if self.departing_nodes.contains(&node) {
                return Err(ChangeError::DepartingShardNode { node });
            }
            if nodes[..index].contains(&node) {
                return Err(ChangeError::DuplicateShardNode { node });
            }
        }
        Ok(())
    }

    /// Returns the slots that a split takes from a shard: the upper half.
    pub(super) fn slots_to_split_off(&self, parent: u32) -> Vec<u16> {
        let mut slots: Vec<u16> = self.slots_of_shard(parent).collect();
        slots.split_off(slots.len().div_ceil(2))
    }

    /// Returns the shard that serves a slot, and every shard that may have served it before a split.
    ///
    /// A split gives the upper half of a shard's slots to a shard with a higher number than all others. The parent is
    /// therefore the nearest shard below those slots that has a lower number. The directory does not reliably record
    /// which shards were created by a split, so this also applies the rule to the initial shards.
    pub fn possible_past_shards_of_slot(&self, slot: Slot) -> Vec<GroupId> {
        let mut shards: Vec<GroupId> = Vec::new();
        for range in self.slot_ranges.iter().rev().filter(|range| range.first_slot <= slot.number()) {
            if shards.last().is_none_or(|child| range.owner_group < child.0) {
                shards.push(GroupId(range.owner_group));
            }
        }
        shards
    }

    /// Adds the new shard to the list of shards and assigns its slots.
    pub(super) fn activate_split_shard(&mut self, group: u32) {
        let Some(shard_split) = self.active_split_mut(group) else { return };
        shard_split.outcome = Some(SplitOutcome::NewShardServing);
        let (mut shard, parent, moved) =
            (shard_split.new_shard.clone(), shard_split.parent_shard, shard_split.moving_slots.clone());
        // No product was registered on the parent since the copy was made, so the parent's count of registered
        // products applies to both shards.
        shard.registered_product_count = self
            .shards
            .iter()
            .find(|other| other.group == parent)
            .map_or(0, |other| other.registered_product_count);
        self.shards.push(shard);
        let owner = |slot: u16| {
            let after = self.slot_ranges.partition_point(|run| run.first_slot <= slot);
            let before = self.slot_ranges[..after].last().filter(|_| moved.binary_search(&slot).is_err());
            before.map_or(group, |run| run.owner_group)
        };
        let mut runs: Vec<_> =
            (0..SLOTS).map(|first_slot| SlotRange { first_slot, owner_group: owner(first_slot) }).collect();
        runs.dedup_by_key(|run| run.owner_group);
        self.slot_ranges = runs;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    #[test]
    fn possible_past_shards_include_every_earlier_owner() {
        let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
        let mut directory = Directory::default();
        let nodes = [(1, entry)].into();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        let mut history = vec![directory.clone()];
        for (group, from) in (3..).zip([1, 1, 3, 2, 4, 3, 5, 1]) {
            directory.apply_change(DirectoryChange::AddShard { group, nodes: vec![1], from }).unwrap();
            directory.apply_change(DirectoryChange::OpenNewShard { group }).unwrap();
            directory.apply_change(DirectoryChange::SplitDone { group }).unwrap();
            history.push(directory.clone());
        }
        for slot in (0..SLOTS).filter_map(Slot::from_number) {
            let possible = directory.possible_past_shards_of_slot(slot);
            let mut owners: Vec<GroupId> =
                history.iter().filter_map(|past| past.shard_of_slot(slot)).collect();
            // Shard 2 is indistinguishable from a split of shard 1.
            owners.insert(0, GroupId(1));
            owners.dedup();
            owners.reverse();
            assert_eq!(possible, owners, "{slot:?}");
        }
    }

    #[test]
    fn split_of_another_parent_is_not_a_retry() {
        let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
        let mut directory = Directory::default();
        let nodes = [(1, entry)].into();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        directory.start_shard_split(3, vec![1], 1).unwrap();
        let started = directory.clone();
        for group in [3, 4] {
            directory.start_shard_split(group, vec![1], 0).unwrap();
            directory.start_shard_split(group, vec![1], 1).unwrap();
            let other = directory.start_shard_split(group, vec![1], 2);
            assert!(matches!(other, Err(ChangeError::SplitInProgress { group: 3 })));
        }
        assert_eq!(directory, started);
    }

    #[test]
    fn rejected_split_names_the_node_and_the_reason() {
        let entry =
            |node: u64| NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") };
        let mut directory = Directory::default();
        let nodes = [(1, entry(1)), (2, entry(2))].into();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 1, replicas: 0 }).unwrap();
        directory.departing_nodes.insert(2);
        let before = directory.clone();
        for (nodes, expected) in [
            (vec![], "a shard needs at least one node"),
            (vec![1, 9], "node 9: there is no such node"),
            (vec![1, 2], "node 2 is leaving the cluster"),
            (vec![1, 1], "node 1 is listed more than once"),
        ] {
            let message = directory.start_shard_split(2, nodes, 0).unwrap_err().to_string();
            assert!(message.starts_with(expected), "{message}");
        }
        assert_eq!(directory, before);
    }
}
