//! Aborts a split, because an operator cancels it or because one of the new shard's nodes is lost.
//!
//! **Invariants.** A split is aborted only before it is recorded as fully replicated (`is_fully_replicated`), and
//! the new shard takes over only after that, so no customer is ever served by both shards. An aborted shard's
//! number is never reused: a restarted split takes the next one, so that no log entry or file of the first
//! attempt is mistaken for one of the second.

use super::error::ChangeError;
use super::{Directory, SplitOutcome};
use serde::{Deserialize, Serialize};

/// A change to the split in progress. Available from `Behaviour::balances_replicas`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum SplitChange {
    /// Records that the parent may be instructed to release its customers from now on.
    Release {
        /// The parent, for readers of the log.
        parent: u32,
    },
    /// Records the state that the new shard starts from, once the split can no longer be aborted.
    Copied {
        /// The parent, for readers of the log.
        parent: u32,
        /// The last entry of the parent's log that the copy contains.
        #[serde(rename = "at")]
        copied_parent_log_index: u64,
    },
    /// Aborts the split.
    Cancel,
    /// Aborts the split, and starts it again once the parent has resumed.
    Restart {
        /// The nodes of the next attempt.
        nodes: Vec<u64>,
    },
}

impl Directory {
    /// Changes the split that creates shard `group`.
    pub(super) fn change_split(&mut self, group: u32, change: SplitChange) -> Result<(), ChangeError> {
        if self.standby.is_some() {
            return Err(ChangeError::SplitOnStandby);
        }

        if self.shards.iter().any(|shard| shard.group == group) {
            return Err(ChangeError::SplitTooLateToCancel { group });
        }
        let Some(split) = self.split_in_progress.as_mut().filter(|split| split.new_shard.group == group)
        else {
            // A retried abort succeeds if the split is already gone. If the split was restarted meanwhile, the
            // caller gets an error.
            let is_over =
                self.split_in_progress.is_none() && group != 0 && group == self.highest_aborted_shard;
            return if is_over { Ok(()) } else { Err(ChangeError::UnknownSplit { group }) };
        };
        let restart_on = match change {
            SplitChange::Release { .. } | SplitChange::Copied { .. } if split.outcome.is_some() => {
                return Err(ChangeError::SplitAborted);
            }
            SplitChange::Copied { copied_parent_log_index, .. } => {
                split.copied_parent_log_index = Some(copied_parent_log_index);
                return Ok(());
            }
            SplitChange::Release { .. } => {
                split.is_slot_release_requested = true;
                return Ok(());
            }
            SplitChange::Cancel | SplitChange::Restart { .. } if split.is_fully_replicated => {
                return Err(ChangeError::SplitTooLateToCancel { group });
            }
            SplitChange::Restart { .. } if split.outcome.is_some() => return Ok(()),
            SplitChange::Restart { nodes } => nodes,
            SplitChange::Cancel => Vec::new(),
        };
        (split.outcome, split.retry_on_nodes) = (Some(SplitOutcome::Aborted), restart_on);
        self.highest_aborted_shard = group;
        Ok(())
    }

    /// Removes a split whose parent has resumed, and starts the next attempt if a restart was requested.
    pub(super) fn finish_split(&mut self, group: u32) {
        let finished =
            self.split_in_progress.take_if(|split| split.outcome.is_some() && split.new_shard.group == group);
        if let Some(split) = finished.filter(|split| !split.retry_on_nodes.is_empty()) {
            // If one of the nodes has been removed meanwhile, the split stays aborted.
            let _rejected =
                self.start_shard_split(self.next_shard_number(), split.retry_on_nodes, split.parent_shard);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    fn directory_during_split() -> Directory {
        let entry =
            |node| NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") };
        let nodes = (1..=4).map(|node| (node, entry(node))).collect();
        let mut directory = Directory::default();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 1, replicas: 0 }).unwrap();
        directory
            .apply_change(DirectoryChange::AddShard { group: 2, nodes: vec![4, 1, 2], from: 0 })
            .unwrap();
        directory
    }

    #[test]
    fn split_is_either_cancelled_or_takes_effect() {
        let mut cancelled = directory_during_split();
        cancelled.change_split(2, SplitChange::Cancel).unwrap();
        assert!(cancelled.clone().change_split(2, SplitChange::Release { parent: 1 }).is_err());
        for late in
            [DirectoryChange::NewShardReplicasReady { group: 2 }, DirectoryChange::OpenNewShard { group: 2 }]
        {
            cancelled.apply_change(late).unwrap();
        }
        assert!(!cancelled.split_in_progress.as_ref().unwrap().is_fully_replicated);
        cancelled.finish_split(2);
        cancelled.change_split(2, SplitChange::Cancel).expect("a retry succeeds");
        assert_eq!((cancelled.all_shard_entries().count(), cancelled.next_shard_number()), (1, 3));

        let mut whole = directory_during_split();
        whole.apply_change(DirectoryChange::NewShardReplicasReady { group: 2 }).unwrap();
        for change in [SplitChange::Cancel, SplitChange::Restart { nodes: vec![1, 2, 3] }] {
            assert!(matches!(
                whole.clone().change_split(2, change),
                Err(ChangeError::SplitTooLateToCancel { group: 2 })
            ));
        }
        assert!(matches!(
            whole.change_split(7, SplitChange::Cancel),
            Err(ChangeError::UnknownSplit { group: 7 })
        ));
    }

    #[test]
    fn restarted_split_takes_the_next_shard_number_unless_cancelled() {
        let restart = SplitChange::Restart { nodes: vec![1, 2, 3] };
        let mut restarted = directory_during_split();
        restarted.change_split(2, restart.clone()).unwrap();
        let mut cancelled = restarted.clone();
        restarted.finish_split(2);
        let split = restarted.active_split().unwrap();
        assert_eq!(
            (split.new_shard.group, split.parent_shard, &split.new_shard.desired_voters[..]),
            (3, 1, &[1, 2, 3][..])
        );
        assert!(restarted.change_split(2, SplitChange::Cancel).is_err(), "the next attempt is still running");

        cancelled.change_split(2, SplitChange::Cancel).unwrap();
        cancelled.change_split(2, restart).unwrap();
        cancelled.finish_split(2);
        assert_eq!(cancelled.split_in_progress, None);
    }
}
