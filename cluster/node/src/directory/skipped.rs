//! The skip list: shard log commands on which a quorum of replicas failed. Every reader of that log skips
//! them.
//!
//! A replica reports the command at which it stopped and the reason. Once more than half of the shard's
//! intended voters report the same failure, the command is listed; see `shard/skipped.rs` for the
//! consequences. A failure that only one replica reports is local to that replica.
//!
//! **Invariants.** A listed command stays listed, including in snapshots, backups and archived logs of the
//! directory. A cluster restored from a backup has its own logs: it keeps the list for information but skips
//! nothing because of it.

use super::Directory;
use super::error::ChangeError;
use fen_base::entry_batch::PackedCommand;
use fen_raft::GroupId;
use fen_shard::skipped::{FailedCommand, packed_command_digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The maximum number of failures without a quorum that are remembered.
const UNCONFIRMED_FAILURES_MAX: usize = 256;

/// A skipped command.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct SkippedCommand {
    /// The shard.
    pub group: u32,
    /// The command and the reason for its failure.
    #[serde(rename = "failed")]
    pub failed_command: FailedCommand,
    /// Whether the command belongs to the log of the cluster that was backed up, not of this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "is_of_another_log")]
    pub predates_restore: bool,
}

/// A command at which some replicas have stopped.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct ReportedCommandFailure {
    /// The shard.
    pub group: u32,
    /// The command and the reason for its failure.
    #[serde(rename = "failed")]
    pub failed_command: FailedCommand,
    /// The nodes whose replicas failed.
    #[serde(rename = "nodes")]
    pub failing_nodes: BTreeSet<u64>,
}

impl Directory {
    /// Returns the skipped commands in a shard's log.
    pub fn skipped_commands_of_shard(&self, group: u32) -> Vec<FailedCommand> {
        self.skip_list_of(group).cloned().collect()
    }

    fn skip_list_of(&self, group: u32) -> impl Iterator<Item = &FailedCommand> {
        let is_own = move |listed: &&SkippedCommand| listed.group == group && !listed.predates_restore;
        self.skipped_commands.iter().filter(is_own).map(|listed| &listed.failed_command)
    }

    /// Returns whether a shard's log has any skipped commands.
    pub fn has_skipped_commands(&self, group: GroupId) -> bool {
        self.skip_list_of(group.0).next().is_some()
    }

    /// Returns whether a shard's replicas are known to fail on this command.
    pub fn is_known_to_fail(&self, group: GroupId, packed: &PackedCommand) -> bool {
        if !self.has_skipped_commands(group) {
            return false;
        }
        let command_digest = packed_command_digest(packed);
        self.skip_list_of(group.0).any(|listed| listed.matches_digest(&command_digest))
    }

    /// Records that a replica has stopped at a command.
    pub(super) fn record_command_failure(
        &mut self,
        group: u32,
        node: u64,
        failed_command: FailedCommand,
    ) -> Result<(), ChangeError> {
        let shard = self.shard_entry(GroupId(group)).ok_or(ChangeError::UnknownShard { group })?;
        let voters: BTreeSet<u64> = shard.desired_voters.iter().copied().collect();
        if self.skipped_commands_of_shard(group).iter().any(|listed| listed.is_same_failure(&failed_command))
        {
            return Ok(());
        }
        let existing = self
            .reported_command_failures
            .iter_mut()
            .find(|existing| existing.group == group && existing.failed_command == failed_command);
        let nodes = if let Some(existing) = existing {
            existing.failing_nodes.insert(node);
            existing.failing_nodes.clone()
        } else {
            let nodes = BTreeSet::from([node]);
            self.reported_command_failures.push(ReportedCommandFailure {
                group,
                failed_command: failed_command.clone(),
                failing_nodes: nodes.clone(),
            });
            let excess = self.reported_command_failures.len().saturating_sub(UNCONFIRMED_FAILURES_MAX);
            self.reported_command_failures.drain(..excess);
            nodes
        };
        let has_quorum = nodes.intersection(&voters).count() * 2 > voters.len();
        if has_quorum && failed_command.can_be_skipped() {
            self.reported_command_failures.retain(|existing| {
                existing.group != group || !existing.failed_command.is_same_failure(&failed_command)
            });
            self.skipped_commands.push(SkippedCommand { group, failed_command, predates_restore: false });
        }
        Ok(())
    }

    /// Resets the list for a cluster restored from a backup, whose shard logs restart at zero.
    pub(super) fn reset_for_restore(&mut self) {
        self.reported_command_failures.clear();
        for listed in &mut self.skipped_commands {
            listed.predates_restore = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    fn bootstrapped_directory() -> Directory {
        let entry =
            |port: u64| NodeEntry { peer_address: format!("h:{port}"), client_address: format!("h:{port}1") };
        let nodes = (1..=3).map(|node| (node, entry(node))).collect();
        let mut directory = Directory::default();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 2, replicas: 0 }).unwrap();
        directory
    }

    fn sample_failed_command(reason: &str) -> FailedCommand {
        FailedCommand {
            log_index: 8,
            index_in_entry: 1,
            operation_name: "write_off".to_owned(),
            reason: reason.to_owned(),
            quarantined_item: None,
            digest: String::new(),
        }
    }

    #[test]
    fn command_is_skipped_once_a_quorum_reports_the_same_failure() {
        let mut directory = bootstrapped_directory();
        let mut report = |node, reason| {
            let failed = Box::new(sample_failed_command(reason));
            directory
                .apply_change(DirectoryChange::CommandFailed { group: 2, node, failed_command: failed })
                .unwrap();
            directory.skipped_commands_of_shard(2).len()
        };
        assert_eq!(report(1, "a sum"), 0, "one report is not a quorum");
        assert_eq!(report(1, "a sum"), 0, "a repeated report counts once");
        assert_eq!(report(2, "another sum"), 0, "different failures are not a quorum");
        assert_eq!(report(3, "a sum"), 1);
        assert_eq!(report(2, "a sum"), 1, "listed once");
        assert_eq!(
            (directory.skipped_commands_of_shard(1).len(), directory.reported_command_failures.len()),
            (0, 0)
        );
        directory.reset_for_restore();
        assert_eq!((directory.skipped_commands_of_shard(2).len(), directory.skipped_commands.len()), (0, 1));
    }
}
