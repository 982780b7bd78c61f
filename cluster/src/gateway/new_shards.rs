//! Detects that a split added a shard while a request that must reach all shards was in flight.
//!
//! A shard that is being split rejects bank-wide agreements, consent copies and new bank accounts. Such a change therefore
//! arrives either before the split, and the new shard inherits it, or afterwards. In the second case the gateway may have
//! routed it without the new shard, so the request fails with a retryable error, and the retry completes the change.
//!
//! Products, grants and day-end need no such check. The cluster directory records them, and their requests wait for every
//! shard that it lists.
//!
//! A command that was authorised on one shard has no daily allowance, and no shard counts a cross-shard transfer. If the
//! first split completes before such a command is routed, it fails with a retryable error before it is submitted.
//!
//! **Limits.** The check reads this node's copy of the directory, so it misses a split that the copy does not show yet.

use super::Gateway;
use crate::directory::Directory;
use crate::error::ServeError;
use crate::shard::caller::Caller;

impl Gateway {
    /// Returns a retryable error if the cluster has a shard that `routed_with` lacks. Call it after the shards have responded.
    pub(super) fn check_no_shard_added(&self, routed_with: &Directory) -> Result<(), ServeError> {
        check_same_shards(routed_with, &self.node_context.shard_router.directory())
    }
}

/// Returns a retryable error if the caller's daily limit was left to a single shard, but `routed_with` has several.
pub(super) fn check_daily_limit_covers_shards(routed_with: &Directory) -> Result<(), ServeError> {
    let relies_on_single_shard = Caller::take_current_reliance_on_single_shard();
    if relies_on_single_shard && routed_with.shards.len() > 1 { Err(ServeError::Busy) } else { Ok(()) }
}

/// Shards are never removed, so it is enough to count them.
fn check_same_shards(routed_with: &Directory, current: &Directory) -> Result<(), ServeError> {
    if current.shards.len() == routed_with.shards.len() { Ok(()) } else { Err(ServeError::Busy) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};
    use std::sync::Arc;

    fn after_change(directory: &Directory, change: DirectoryChange) -> Directory {
        let mut changed = directory.clone();
        changed.apply_change(change).unwrap();
        changed
    }

    #[tokio::test]
    async fn command_authorised_on_one_shard_is_not_routed_to_several() {
        for (shards, relies, expected) in
            [(1, true, Ok(())), (2, true, Err(ServeError::Busy)), (2, false, Ok(()))]
        {
            let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
            let found = DirectoryChange::Found { nodes: [(1, entry)].into(), shards, replicas: 0 };
            let directory = after_change(&Directory::default(), found);
            let caller = Arc::new(Caller::new(None, "", None));
            caller.set_relies_on_single_shard(relies);
            let checks = async {
                assert_eq!(check_daily_limit_covers_shards(&directory), expected);
                assert_eq!(
                    check_daily_limit_covers_shards(&directory),
                    Ok(()),
                    "a later command is unaffected"
                );
            };
            caller.run_in_scope(checks).await;
        }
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
