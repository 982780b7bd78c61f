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
        let (ids, replicas) = (nodes.keys().copied().collect::<Vec<u64>>(), self.desired_replica_count());
        let entry = |shard: u32| {
            let nodes = initial_nodes(&ids, replicas, shard);
            ShardEntry {
                group: shard + 1,
                bootstrap_nodes: nodes.clone(),
                replica_nodes: nodes.clone(),
                desired_voters: nodes,
                registered_product_count: 0,
                is_copied_from_parent: false,
                behaviour_version: INITIAL_BEHAVIOUR,
                grants_version: 0,
            }
        };
        self.shards = (0..shards).map(entry).collect();
        let first = |shard: u32| u16::try_from(u32::from(SLOTS) * shard / shards).unwrap_or(SLOTS);
        self.slot_ranges =
            (0..shards).map(|shard| SlotRange { first_slot: first(shard), owner_group: shard + 1 }).collect();
        // All initial nodes bootstrap the cluster directory's group. In a larger cluster, its voters are
        // reduced later.
        self.directory_voters = ids.iter().copied().take(DIRECTORY_VOTERS).collect();
        self.nodes = nodes;
        (self.format_version, self.behaviour_version) = (DIRECTORY_FORMAT_VERSION, INITIAL_BEHAVIOUR);
        Ok(())
    }

    pub(super) fn initialise_at_version(
        &mut self,
        version: u16,
        nodes: BTreeMap<u64, NodeEntry>,
        shards: u32,
        replicas: u32,
    ) -> Result<(), ChangeError> {
        let has_shards = usize::try_from(shards) == Ok(self.shards.len());
        if self.is_initialised() && self.nodes == nodes && has_shards && self.replicas_per_shard == replicas {
            // A retry after the directory lost its leader.
            return Ok(());
        }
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
        let new_shard = restored.split_in_progress.as_mut().map(|split| &mut split.new_shard);
        for (index, shard) in (0..).zip(restored.shards.iter_mut().chain(new_shard)) {
            shard.bootstrap_nodes = initial_nodes(&ids, self.desired_replica_count(), index);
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
}

/// Returns the initial nodes of a shard, given its zero-based index.
fn initial_nodes(nodes: &[u64], replicas: usize, shard: u32) -> Vec<u64> {
    let from = usize::try_from(shard).unwrap_or(0);
    (0..replicas.min(nodes.len())).map(|next| nodes[(from + next) % nodes.len()]).collect()
}
