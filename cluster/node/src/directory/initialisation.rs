//! Creates the first directory of a cluster: that of a new cluster, or of one that is restored from a backup.

use super::balancer::BalancerState;
use super::error::ChangeError;
use super::{
    DIRECTORY_FORMAT_VERSION, DIRECTORY_VOTERS, Directory, NodeEntry, SHARDS_MAX, ShardEntry, SlotRange,
};
use fen_book::home::SLOTS;
use fen_net::INITIAL_BEHAVIOUR;
use std::collections::BTreeMap;

impl Directory {
    pub(super) fn initialise(
        &mut self,
        nodes: BTreeMap<u64, NodeEntry>,
        shards: u32,
        replicas: u32,
    ) -> Result<(), ChangeError> {
        if self.is_initialised() {
            return Err(ChangeError::AlreadyInitialised);
        }
        if nodes.is_empty() || shards == 0 || shards > SHARDS_MAX {
            return Err(ChangeError::InvalidClusterSize);
        }
        self.replicas_per_shard = replicas;
        let (ids, replicas) = (self.alternate_zones(&nodes), self.desired_replica_count());
        // All initial nodes bootstrap the cluster directory's group. In a larger cluster, its voters are
        // reduced later.
        self.directory_voters = self.initial_nodes(&ids, DIRECTORY_VOTERS, 0);
        let entry = |shard: u32| ShardEntry::new(shard + 1, self.initial_nodes(&ids, replicas, shard));
        self.shards = (0..shards).map(entry).collect();
        let first = |shard: u32| u16::try_from(u32::from(SLOTS) * shard / shards).unwrap_or(SLOTS);
        self.slot_ranges =
            (0..shards).map(|shard| SlotRange { first_slot: first(shard), owner_group: shard + 1 }).collect();
        self.nodes = nodes;
        (self.format_version, self.behaviour_version) = (DIRECTORY_FORMAT_VERSION, INITIAL_BEHAVIOUR);
        Ok(())
    }

    pub(super) fn initialise_at_version(
        &mut self,
        version: u16,
        nodes: BTreeMap<u64, NodeEntry>,
        zones: BTreeMap<u64, String>,
        shards: u32,
        replicas: u32,
    ) -> Result<(), ChangeError> {
        let has_shards = usize::try_from(shards) == Ok(self.shards.len());
        if self.is_initialised() && self.nodes == nodes && has_shards && self.replicas_per_shard == replicas {
            // A retry after the directory lost its leader.
            return Ok(());
        }
        self.balancer.zones_by_node = zones;
        self.initialise(nodes, shards, replicas)?;
        (self.behaviour_version, self.balancer.is_automatic) = (version, true);
        Ok(())
    }

    /// Returns a directory with the same shards, slots, products and closed days on other nodes. Used to
    /// bootstrap a new cluster from a backup.
    pub(super) fn with_new_nodes(&self, nodes: BTreeMap<u64, NodeEntry>) -> Result<Self, ChangeError> {
        if nodes.is_empty() || !self.is_initialised() {
            return Err(ChangeError::NothingToRestore);
        }
        let mut restored = self.clone();
        let ids: Vec<u64> = nodes.keys().copied().collect();
        if let Some(split) = &mut restored.split_in_progress {
            split.retry_on_nodes.clear();
        }
        // The new nodes report their zones once they run.
        let new_shard = restored.split_in_progress.as_mut().map(|split| &mut split.new_shard);
        for (index, shard) in (0..).zip(restored.shards.iter_mut().chain(new_shard)) {
            shard.bootstrap_nodes = Self::default().initial_nodes(&ids, self.desired_replica_count(), index);
            shard.is_copied_from_parent = false;
            // The shard's snapshot may be older than the cluster directory's, so let the reconciler apply
            // these again.
            shard.behaviour_version = INITIAL_BEHAVIOUR;
            shard.grants_version = 0;
            (shard.replica_nodes, shard.desired_voters) =
                (shard.bootstrap_nodes.clone(), shard.bootstrap_nodes.clone());
        }
        restored.directory_voters = ids.into_iter().take(DIRECTORY_VOTERS).collect();
        restored.nodes = nodes;
        restored.departing_nodes.clear();
        restored.removed_nodes.clear();
        restored.has_had_full_replication = false;
        restored.data_dir_ids_by_node.clear();
        restored.balancer =
            BalancerState { is_automatic: self.balancer.is_automatic, ..BalancerState::default() };
        (restored.standby, restored.site_fence, restored.site_takeover) = (None, None, None);
        restored.reset_for_restore();
        Ok(restored)
    }

    /// Orders nodes by id, except that each zone gets a turn before any gets another.
    fn alternate_zones(&self, nodes: &BTreeMap<u64, NodeEntry>) -> Vec<u64> {
        let by_id: Vec<u64> = nodes.keys().copied().collect();
        let mut ordered = by_id.clone();
        ordered.sort_by_cached_key(|node| {
            self.replicas_in_zone_of(*node, &by_id[..by_id.partition_point(|other| other < node)])
        });
        ordered
    }

    /// Returns the initial nodes of a shard, given its zero-based index: the nodes from that index on, passing over
    /// those whose zone has more of the shard's replicas than another.
    fn initial_nodes(&self, nodes: &[u64], replicas: usize, shard: u32) -> Vec<u64> {
        let from = usize::try_from(shard).unwrap_or(0);
        let mut chosen = Vec::new();
        for _ in 0..replicas {
            let candidates = nodes.iter().cycle().skip(from).take(nodes.len());
            let free = candidates.copied().filter(|node| !chosen.contains(node));
            let best = free.min_by_key(|node| self.replicas_in_zone_of(*node, &chosen));
            chosen.extend(best);
        }
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the voters of the directory and of four shards. Node 1 is in the zone of the first letter, and so on.
    fn placement(zones: &str, node_count: u64) -> Vec<Vec<u64>> {
        let entry =
            |node| NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") };
        let nodes = (1..=node_count).map(|node| (node, entry(node))).collect();
        let mut directory = Directory::default();
        directory
            .initialise_at_version(6, nodes, (1..).zip(zones.chars().map(String::from)).collect(), 4, 0)
            .unwrap();
        let shards = directory.shards.into_iter().map(|shard| shard.desired_voters);
        std::iter::once(directory.directory_voters).chain(shards).collect()
    }

    #[test]
    fn new_cluster_is_spread_over_its_zones() {
        assert_eq!(
            placement("", 4),
            [vec![1, 2, 3, 4], vec![1, 2, 3], vec![2, 3, 4], vec![3, 4, 1], vec![4, 1, 2]]
        );
        assert_eq!(
            placement("aabbcc", 6),
            [vec![1, 3, 5, 2, 4], vec![1, 3, 5], vec![3, 5, 2], vec![5, 2, 4], vec![2, 4, 6]]
        );
        assert_eq!(
            placement("aaaabbc", 7),
            [vec![1, 5, 7, 2, 6], vec![1, 5, 7], vec![5, 7, 2], vec![7, 2, 6], vec![2, 6, 7]]
        );
    }
}
