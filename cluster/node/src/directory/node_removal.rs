//! Removes running nodes, changes node addresses, and records the data directory that identifies each node.

use super::error::ChangeError;
use super::{DIRECTORY_VOTERS, Directory, NodeEntry, ShardEntry};
use fen_api::wire::UnderReplicatedShard;
use std::collections::BTreeMap;

/// The first behaviour version in which a removal records that the cluster was fully replicated.
const FULL_REPLICATION_RECORD_BEHAVIOUR_MIN: u16 = 6;

impl Directory {
    /// Starts the permanent removal of a node, reassigning all its replicas. `preferred` has a replacement for some
    /// shards, which may have become unsuitable since it was chosen.
    pub(super) fn start_node_removal(
        &mut self,
        node: u64,
        preferred: &BTreeMap<u32, u64>,
    ) -> Result<(), ChangeError> {
        if self.removed_nodes.contains(&node) || self.departing_nodes.contains(&node) {
            return Ok(());
        }
        if !self.nodes.contains_key(&node) {
            return Err(ChangeError::UnknownNodeToRemove { node });
        }
        if let Some(shard_split) = self.active_split() {
            return Err(ChangeError::SplitInProgress { group: shard_split.new_shard.group });
        }
        let others: Vec<u64> = self
            .nodes
            .keys()
            .copied()
            .filter(|other| *other != node && !self.departing_nodes.contains(other))
            .collect();
        if others.is_empty() {
            return Err(ChangeError::CannotRemoveLastNode { node });
        }
        for index in 0..self.shards.len() {
            if self.shards[index].desired_voters.contains(&node) {
                let current = &self.shards[index];
                let is_suitable =
                    |other: &u64| others.contains(other) && !current.desired_voters.contains(other);
                let replacement = preferred
                    .get(&current.group)
                    .copied()
                    .filter(is_suitable)
                    .or_else(|| self.choose_replacement(current, node, &others));
                let shard = &mut self.shards[index];
                shard.desired_voters.retain(|replica| *replica != node);
                if let Some(replacement) = replacement {
                    shard.desired_voters.push(replacement);
                    if !shard.replica_nodes.contains(&replacement) {
                        shard.replica_nodes.push(replacement);
                    }
                }
                if shard.desired_voters.is_empty() {
                    return Err(ChangeError::NoOtherNodeForShard { group: shard.group });
                }
            }
        }
        self.directory_voters.retain(|voter| *voter != node);
        let next = others.iter().copied().find(|other| !self.directory_voters.contains(other));
        if self.directory_voters.len() < DIRECTORY_VOTERS {
            self.directory_voters.extend(next);
        }
        if self.records_full_replication() && others.len() + 1 >= self.desired_replica_count() {
            self.has_had_full_replication = true;
        }
        self.departing_nodes.insert(node);
        self.invalidate_planned_move();
        Ok(())
    }

    fn records_full_replication(&self) -> bool {
        self.behaviour_version >= FULL_REPLICATION_RECORD_BEHAVIOUR_MIN
    }

    /// Chooses the node that replaces a shard's replica on `departing`. Among the candidates that do not host
    /// the shard yet, it prefers the zone with the fewest of its replicas, then the node with the fewest replicas.
    pub(crate) fn choose_replacement(
        &self,
        shard: &ShardEntry,
        departing: u64,
        candidates: &[u64],
    ) -> Option<u64> {
        let staying: Vec<u64> =
            shard.desired_voters.iter().copied().filter(|node| *node != departing).collect();
        let rank = |node: &u64| {
            let replica_count =
                self.shards.iter().filter(|shard| shard.desired_voters.contains(node)).count();
            (self.replicas_in_zone_of(*node, &staying), replica_count)
        };
        candidates.iter().copied().filter(|other| !shard.desired_voters.contains(other)).min_by_key(rank)
    }

    /// Returns the shards that removals have left with too few replicas.
    pub fn under_replicated_shards(&self) -> Vec<UnderReplicatedShard> {
        let shards = self.shards.iter().map(|shard| UnderReplicatedShard {
            shard: shard.group,
            replicas: shard.desired_voters.len() as u64,
            expected_replicas: self.expected_replica_count(shard) as u64,
        });
        shards.filter(|shard| shard.replicas < shard.expected_replicas).collect()
    }

    /// Returns the number of replicas that a shard should have. That is the replication factor, unless the shard is
    /// deliberately smaller: the cluster has never had that many nodes at once, or `add-shard` named fewer.
    fn expected_replica_count(&self, shard: &ShardEntry) -> usize {
        let factor = self.desired_replica_count();
        if shard.is_copied_from_parent || !self.has_had_full_replication {
            return factor.min(shard.bootstrap_nodes.len());
        }
        factor
    }

    /// Changes a node's addresses.
    pub(super) fn change_node_addresses(&mut self, node: u64, entry: NodeEntry) -> Result<(), ChangeError> {
        let is_taken = |other: &NodeEntry| {
            other.peer_address == entry.peer_address || other.client_address == entry.client_address
        };
        if let Some((other, _)) = self.nodes.iter().find(|(id, other)| **id != node && is_taken(other)) {
            return Err(ChangeError::NewAddressTaken { node, other: *other });
        }
        let current = self.nodes.get_mut(&node).ok_or(ChangeError::UnknownNode { node })?;
        *current = entry;
        Ok(())
    }

    /// Records the id of the data directory with which a node was first seen.
    pub(super) fn record_data_directory_id(&mut self, node: u64, data_directory_id: u64) {
        if self.nodes.contains_key(&node) && data_directory_id != 0 {
            self.data_dir_ids_by_node.entry(node).or_insert(data_directory_id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::DirectoryChange;

    fn sample_node_entry(port: u64) -> NodeEntry {
        NodeEntry { peer_address: format!("h:{port}"), client_address: format!("h:{}", port + 1) }
    }

    fn bootstrapped_directory(nodes: u64) -> Directory {
        let mut directory = Directory::default();
        let nodes = (1..=nodes).map(|node| (node, sample_node_entry(node * 10))).collect();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        directory
    }

    #[test]
    fn removed_node_hands_over_its_replicas_and_retires() {
        let mut directory = bootstrapped_directory(4);
        let remove = DirectoryChange::Remove { node: 2 };
        directory.apply_change(remove.clone()).unwrap();
        directory.apply_change(remove.clone()).unwrap();
        assert!(
            directory
                .shards
                .iter()
                .all(|shard| shard.desired_voters.len() == 3 && !shard.desired_voters.contains(&2))
        );
        assert_eq!(directory.directory_voters, [1, 3, 4]);
        assert!(
            directory.clone().apply_change(DirectoryChange::NodeRemovalCompleted { node: 2 }).is_err(),
            "the node still hosts shards"
        );
        for group in [1, 2] {
            directory
                .apply_change(DirectoryChange::DepartingReplicasRemoved { group, voters: Vec::new() })
                .unwrap();
        }
        directory.apply_change(DirectoryChange::NodeRemovalCompleted { node: 2 }).unwrap();
        directory.apply_change(remove).unwrap();
        // With three nodes there is no replacement, so two replicas remain.
        directory.apply_change(DirectoryChange::Remove { node: 1 }).unwrap();
        assert!(directory.shards.iter().all(|shard| shard.desired_voters.len() == 2));
        let mut last = bootstrapped_directory(1);
        assert!(matches!(
            last.apply_change(DirectoryChange::Remove { node: 1 }),
            Err(ChangeError::CannotRemoveLastNode { node: 1 })
        ));
        assert!(matches!(
            last.apply_change(DirectoryChange::Remove { node: 7 }),
            Err(ChangeError::UnknownNodeToRemove { node: 7 })
        ));
    }

    #[test]
    fn node_changes_address_and_keeps_its_first_data_directory() {
        let mut directory = bootstrapped_directory(3);
        directory.apply_change(DirectoryChange::Readdress { node: 2, entry: sample_node_entry(70) }).unwrap();
        assert_eq!(directory.nodes[&2], sample_node_entry(70));
        let taken = directory
            .clone()
            .apply_change(DirectoryChange::Readdress { node: 2, entry: sample_node_entry(10) });
        assert!(matches!(taken, Err(ChangeError::NewAddressTaken { node: 2, other: 1 })));
        for data_directory_id in [5, 6] {
            directory
                .apply_change(DirectoryChange::RecordDataDirectoryId {
                    node: 2,
                    data_dir_id: data_directory_id,
                })
                .unwrap();
        }
        assert_eq!(directory.data_dir_ids_by_node[&2], 5);
        directory
            .apply_change(DirectoryChange::Replace { lost: 2, node: 9, entry: sample_node_entry(90) })
            .unwrap();
        for group in [1, 2] {
            directory
                .apply_change(DirectoryChange::DepartingReplicasRemoved { group, voters: Vec::new() })
                .unwrap();
        }
        directory.apply_change(DirectoryChange::NodeRemovalCompleted { node: 2 }).unwrap();
        assert!(directory.data_dir_ids_by_node.is_empty());
    }

    #[test]
    fn only_a_reduced_cluster_is_under_replicated() {
        let remove = |directory: &mut Directory, node| {
            directory.apply_change(DirectoryChange::Remove { node }).unwrap();
            assert!(directory.departing_nodes.contains(&node));
            directory.under_replicated_shards().first().map(|shard| (shard.replicas, shard.expected_replicas))
        };
        let mut directory = bootstrapped_directory(4);
        assert_eq!([4, 3, 2].map(|node| remove(&mut directory, node)), [None, Some((2, 3)), Some((1, 3))]);

        // A single node that moves to another machine, several times.
        let join = |directory: &mut Directory, node: u64| {
            directory
                .apply_change(DirectoryChange::Join { node, entry: sample_node_entry(node * 10) })
                .unwrap();
        };
        let mut directory = bootstrapped_directory(1);
        directory.behaviour_version = FULL_REPLICATION_RECORD_BEHAVIOUR_MIN;
        assert_eq!(directory.under_replicated_shards(), []);
        for node in 2..=4 {
            join(&mut directory, node);
            assert_eq!(remove(&mut directory, node - 1), None);
        }

        // It then grows to three nodes, and is reduced again.
        join(&mut directory, 5);
        join(&mut directory, 6);
        assert_eq!([6, 5].map(|node| remove(&mut directory, node)), [Some((2, 3)), Some((1, 3))]);
        let restored = directory.with_new_nodes([(1, sample_node_entry(10))].into()).unwrap();
        assert!(restored.under_replicated_shards().is_empty() && restored.departing_nodes.is_empty());
    }

    #[test]
    fn full_replication_is_not_recorded_at_earlier_behaviour_versions() {
        let mut directory = bootstrapped_directory(3);
        directory.behaviour_version = FULL_REPLICATION_RECORD_BEHAVIOUR_MIN - 1;
        directory.apply_change(DirectoryChange::Remove { node: 3 }).unwrap();
        assert!(!directory.has_had_full_replication);
    }
}
