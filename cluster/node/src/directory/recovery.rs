//! Continues the cluster without the nodes that a recovery has given up (`backup/recovery.rs`).

use super::error::ChangeError;
use super::{Directory, SplitOutcome};
use std::collections::{BTreeMap, BTreeSet};

impl Directory {
    /// Returns the shards that a recovery keeps. The new shard of a split can have taken over only once its origin is
    /// recorded. Before that, the recovery aborts the split.
    pub(crate) fn shards_after_recovery(&self) -> impl Iterator<Item = u32> {
        let split = self.active_split().filter(|split| split.copied_parent_log_index.is_some());
        self.shards.iter().chain(split.map(|split| &split.new_shard)).map(|shard| shard.group)
    }

    /// Returns whether a split into this shard is in progress, and is not aborted after a recovery.
    pub(crate) fn is_split_kept(&self, new_shard: u32) -> bool {
        self.split_in_progress.as_ref().is_some_and(|split| split.new_shard.group == new_shard)
            && self.shards_after_recovery().any(|shard| shard == new_shard)
    }

    /// Removes the lost nodes, and makes `node` a replica of the recovered shards, of which it is the only voter.
    pub(super) fn recover(
        &mut self,
        lost: &BTreeSet<u64>,
        node: u64,
        shards: &[u32],
    ) -> Result<(), ChangeError> {
        let mut split = self.split_in_progress.take();
        let mut new_shard = None;
        if let Some(split) = split.as_mut().filter(|split| split.outcome.is_none()) {
            if split.copied_parent_log_index.is_some() {
                // It loses its replicas like any other shard.
                self.shards.push(split.new_shard.clone());
                new_shard = Some(&mut split.new_shard);
            } else {
                (split.outcome, self.highest_aborted_shard) =
                    (Some(SplitOutcome::Aborted), split.new_shard.group);
            }
        }
        let preferred: BTreeMap<u32, u64> = shards.iter().map(|shard| (*shard, node)).collect();
        let unremoved: Vec<u64> = lost.iter().copied().filter(|lost| self.nodes.contains_key(lost)).collect();
        for lost in unremoved {
            self.start_node_removal(lost, &preferred)?;
        }
        for shard in self.shards.iter_mut().filter(|shard| shards.contains(&shard.group)) {
            shard.replica_nodes.clone_from(&shard.desired_voters);
            shard.replica_nodes.extend(Some(node).filter(|node| !shard.desired_voters.contains(node)));
        }
        if let Some((entry, shard)) = new_shard.and_then(|entry| Some((entry, self.shards.pop()?))) {
            *entry = shard;
        }
        self.split_in_progress = split;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry, SplitChange};

    #[test]
    fn last_node_gets_every_shard_and_keeps_only_a_split_that_may_have_taken_over() {
        for is_copied in [false, true] {
            let entry =
                |node| NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") };
            let nodes = (1..=5).map(|node| (node, entry(node))).collect();
            let mut directory = Directory::default();
            directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
            directory
                .apply_change(DirectoryChange::AddShard { group: 3, nodes: vec![1, 2, 3], from: 1 })
                .unwrap();
            if is_copied {
                let change = SplitChange::Copied { parent: 1, copied_parent_log_index: 9 };
                directory.apply_change(DirectoryChange::Split { group: 3, change }).unwrap();
            }
            let shards: Vec<u32> = directory.shards_after_recovery().collect();
            assert_eq!(shards.len(), 2 + usize::from(is_copied));
            let recover = DirectoryChange::Recover { lost: (1..=4).collect(), node: 5, shards };
            directory.apply_change(recover.clone()).unwrap();
            let once = directory.clone();
            directory.apply_change(recover).unwrap();
            assert_eq!(directory, once);
            assert_eq!(
                (directory.active_split().is_some(), &directory.directory_voters[..]),
                (is_copied, &[5][..])
            );
            assert!(
                directory
                    .all_shard_entries()
                    .all(|shard| shard.replica_nodes == [5] && shard.desired_voters == [5])
            );
        }
    }
}
