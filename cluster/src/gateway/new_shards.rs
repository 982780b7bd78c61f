//! Detects that a split added a shard while a request that must reach all shards was in flight.
//!
//! A shard that is being split rejects bank-wide agreements, consent copies and new bank accounts. Such a change therefore
//! arrives either before the split, and the new shard inherits it, or afterwards. In the second case the gateway may have
//! routed it without the new shard, so the request fails with a retryable error, and the retry completes the change.
//!
//! Products, grants and day-end need no such check. The cluster directory records them, and their requests wait for every
//! shard that it lists.
//!
//! **Limits.** The check reads this node's copy of the directory, so it misses a split that the copy does not show yet.

use super::Gateway;
use crate::directory::Directory;
use crate::error::ServeError;

impl Gateway {
    /// Returns a retryable error if the cluster has a shard that `routed_with` lacks. Call it after the shards have responded.
    pub(super) fn check_no_shard_added(&self, routed_with: &Directory) -> Result<(), ServeError> {
        check_same_shards(routed_with, &self.node_context.shard_router.directory())
    }
}

/// Shards are never removed, so it is enough to count them.
fn check_same_shards(routed_with: &Directory, current: &Directory) -> Result<(), ServeError> {
    if current.shards.len() == routed_with.shards.len() { Ok(()) } else { Err(ServeError::Busy) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    fn after_change(directory: &Directory, change: DirectoryChange) -> Directory {
        let mut changed = directory.clone();
        changed.apply_change(change).unwrap();
        changed
    }

    #[test]
    fn request_is_retried_only_if_a_new_shard_opened_since_it_was_routed() {
        for shards in [1, 2] {
            let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
            let (nodes, group) = ([(1, entry)].into(), shards + 1);
            let before =
                after_change(&Directory::default(), DirectoryChange::Found { nodes, shards, replicas: 0 });
            let splitting =
                after_change(&before, DirectoryChange::AddShard { group, nodes: vec![1], from: 1 });
            let opened = after_change(&splitting, DirectoryChange::OpenNewShard { group });
            let done = after_change(&opened, DirectoryChange::SplitDone { group });
            for routed_with in [&before, &splitting] {
                assert_eq!(check_same_shards(routed_with, &splitting), Ok(()));
                assert_eq!(check_same_shards(routed_with, &opened), Err(ServeError::Busy));
                assert_eq!(check_same_shards(routed_with, &done), Err(ServeError::Busy));
            }
            assert_eq!(check_same_shards(&opened, &done), Ok(()));
        }
    }
}
