//! Recovers several lost shards one after the other, in any order.
//!
//! The log of another lost shard ends early, and its last replica may have entries that the archive lacks. Two rules
//! keep both sides of every transfer between the two shards:
//!
//! - The first shard adds the entries that it takes from its replica to the archive, so the second sees all its steps.
//! - The first shard could not repeat the steps that only the second one's replica proves. The second therefore ends its
//!   log before the first entry that may prove such a step.
//!
//! For this, the first shard records in its archive how much of the second one's log it has seen. The second removes that
//! record, because the two exchange steps again afterwards.

use super::steps::LostShardStepCollector;
use super::{NEW_LOG_INDEX_GAP, ShardRecoveryJob};
use crate::backup::{BackupError, file_error};
use crate::log_archive::{add_missing_entries, group_dir, read_file};
use fen_base::clock::{ProposalClock as _, SystemClock};
use fen_base::config::{ArchiveConfig, Config};
use fen_base::environment::open_archive_with_key_file;
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_raft::{CommittedEntry, EntryBatch, GroupId};
use fen_shard::books::ShardLedger;
use fen_store::disk::Disk;
use fen_store::log_archive::write_file_atomically;
use std::path::PathBuf;
use std::sync::Arc;

/// A log has ended once it has not advanced for this many archive intervals, plus two seconds. By then its followers have
/// archived what they can.
const ENDED_AFTER_INTERVALS: u64 = 3;

/// A shard that was recovered while this one was lost too.
struct EarlierRecovery {
    shard: u32,
    /// The log time after which its steps are lost.
    complete_before: u64,
    /// The last entry of this shard's log that its recovery has seen.
    last_seen_index: u64,
}

/// The other shards whose logs end early, because they are or were lost.
pub(super) struct OtherLosses {
    /// The archive as the node writes it.
    archive: Arc<dyn Disk>,
    still_lost: Vec<u32>,
    recovered: Vec<EarlierRecovery>,
}

impl OtherLosses {
    pub(super) fn new(config: &Config, archive: &ArchiveConfig) -> Result<Self, BackupError> {
        let disk = open_archive_with_key_file(&archive.directory, config.backup_key_path().as_deref());
        Ok(Self {
            archive: disk.map_err(file_error(&archive.directory))?,
            still_lost: Vec::new(),
            recovered: Vec::new(),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.still_lost.is_empty() && self.recovered.is_empty()
    }
}

impl ShardRecoveryJob<'_> {
    /// Finds the other lost shards, and checks that the logs of all the rest are complete.
    pub(super) fn find_other_losses(&mut self, archive: &ArchiveConfig) -> Result<(), BackupError> {
        let own = self.request.group;
        let silence = (archive.interval_seconds * ENDED_AFTER_INTERVALS + 2) * NANOSECONDS_PER_SECOND;
        for (&shard, &end) in self.archived_logs.short_logs.iter().filter(|(shard, _)| **shard != own) {
            if self.has_lost_quorum(shard) && end.saturating_add(silence) < SystemClock.now() {
                self.other_losses.still_lost.push(shard);
            }
            let record = read_file(&*self.other_losses.archive, &self.record_path(shard, own))?;
            if let Some(last_seen_index) = record.and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes)
                // Otherwise this shard has been recovered since.
                && self.archived_logs.last_archived_index(own)? < last_seen_index + NEW_LOG_INDEX_GAP
            {
                self.other_losses.recovered.push(EarlierRecovery {
                    shard,
                    complete_before: end,
                    last_seen_index,
                });
            }
        }
        let OtherLosses { still_lost, recovered, .. } = &self.other_losses;
        self.archived_logs.check_complete(|group| {
            group != own
                && !still_lost.contains(&group)
                && recovered.iter().all(|earlier| earlier.shard != group)
        })
    }

    /// Returns whether the operator has given up so many of a shard's nodes that the rest are no quorum.
    fn has_lost_quorum(&self, shard: u32) -> bool {
        let is_gone = |node: &&u64| {
            self.cluster_directory.departing_nodes.contains(*node)
                && !self.request.nodes_without_shard_log.contains(*node)
        };
        self.cluster_directory.shard_entry(GroupId(shard)).is_some_and(|shard| {
            shard.replica_nodes.iter().filter(is_gone).count() * 2 >= shard.desired_voters.len()
        })
    }

    fn record_path(&self, first: u32, second: u32) -> PathBuf {
        group_dir(self.archived_logs.log_owner(first)).join(format!("recovered-before-{second}"))
    }

    /// Returns whether an entry may depend on a step that an earlier recovery has given up.
    pub(super) fn depends_on_lost_step(
        &self,
        books: &ShardLedger,
        index: u64,
        batch: &EntryBatch,
    ) -> Result<bool, BackupError> {
        for earlier in self.other_losses.recovered.iter().filter(|earlier| index > earlier.last_seen_index) {
            let collector =
                LostShardStepCollector::new(&self.cluster_directory, earlier.shard, earlier.complete_before);
            if collector.may_prove_step(books, batch).map_err(self.io_error())? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Gives the shards that are still lost what their recovery needs, before this one is installed.
    pub(super) fn prepare_later_recoveries(
        &self,
        from_replica: &[CommittedEntry],
    ) -> Result<(), BackupError> {
        let (own, node, archive) =
            (self.request.group, self.request.config.node_id, &*self.other_losses.archive);
        if self.other_losses.still_lost.is_empty() {
            return Ok(());
        }
        add_missing_entries(archive, self.archived_logs.log_owner(own), from_replica, node)?;
        for shard in &self.other_losses.still_lost {
            let last_seen_index = self.archived_logs.last_replayed_index(*shard).unwrap_or(0);
            write_file_atomically(
                archive,
                &self.record_path(own, *shard),
                &last_seen_index.to_le_bytes(),
                node,
            )?;
        }
        Ok(())
    }

    /// Removes the records of the earlier recoveries, after this one is installed.
    pub(super) fn forget_earlier_recoveries(&self) -> Result<(), BackupError> {
        self.other_losses.recovered.iter().try_for_each(|earlier| {
            let path = self.record_path(earlier.shard, self.request.group);
            self.other_losses.archive.remove(&path).map_err(file_error(&path))
        })
    }
}
