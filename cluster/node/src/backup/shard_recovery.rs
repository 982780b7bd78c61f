//! Rebuilds one shard that has lost its quorum permanently, while the other shards keep serving.
//!
//! ```text
//! 1. rebuild     the shard's ledger from the backup, its archived log, and the log on this node, if there is one
//! 2. collect     the cross-shard steps that the other shards saw after that log ends (`steps.rs`), and the
//!                lending state that they rely on (`lending.rs`)
//! 3. reconcile   repeat the shard's side of those steps (`reconcile.rs`)
//! 4. install     the ledger on this stopped node, as the only voter of a log that continues after a gap
//! ```
//! A shard without a quorum takes no steps, so what the others know about it no longer changes. Their archived logs
//! therefore suffice for step 2, and none of their records is changed. When the node starts, the reconciler adds the
//! other replicas and the transfers in flight complete. `other_losses.rs` explains what changes if several shards are lost.
//!
//! **Invariants.** Steps 1 to 3 work in a scratch directory. Step 4 is atomic. The gap keeps every reader of the
//! archive from joining the old log to the new one.
//!
//! **Limits.** Commands that involved no other shard and reached neither the archive nor this node leave no trace. The
//! directory needs its quorum. A shard that was being split can be recovered only if the split can still be cancelled.

mod lending;
mod other_losses;
mod reconcile;
mod steps;

pub use reconcile::RecoveredTransfer;

use super::point_in_time::{self, ArchivedLogs, RestorePoint, replay_and_checkpoint};
use super::restore::{read_ancestor_snapshot, unpack_backup};
use super::{BackupDirectory, BackupError, Manifest, file_error, raft_members_from_configs, rejection_error};
use crate::customers::key_archive::ArchiveSource;
use crate::directory::{Directory, DirectoryBackup, SplitOutcome};
use crate::write_ahead_log;
use fen_base::config::Config;
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_book::AccountId;
use fen_book::home::{Home, home};
use fen_net::ReleaseVersions;
use fen_raft::{
    CommittedEntry, EntryBatch, Executor, GroupId, LogPosition, ResponseRecipient, SnapshotMetadata,
    StateMachine as _,
};
use fen_shard::books::ShardLedger;
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::install;
use fen_shard::{CHECKPOINT_TIME_PAGE, ShardMachine, decode_latest_log_time, restore_ledger, shard_dir};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::disk::{Disk, RealDisk};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// The scratch directory within the node's data directory.
const RECOVERY_SCRATCH_DIR: &str = "recovery";
/// The new log starts this far after the surviving one, so that it reuses no index of a lost entry.
const NEW_LOG_INDEX_GAP: u64 = 1_000_000_000;
/// Steps are collected from this long before the log ends, in case a new leader's clock was behind. Repeating one
/// is harmless.
const STEP_COLLECTION_OVERLAP_NS: u64 = 10_000_000_000;

/// A request to recover a shard on a stopped node.
pub struct ShardRecoveryRequest<'a> {
    /// The node's configuration, with its log archive.
    pub config: &'a Config,
    /// The shard.
    pub group: u32,
    /// A log time at which the shard had lost its quorum and its lost nodes were being replaced.
    pub quorum_lost_log_time: u64,
    /// The nodes that are known to run without any of the shard's log.
    pub nodes_without_shard_log: &'a [u64],
    /// The suspense accounts, one per currency. One replaces the customer's account in a cross-shard transfer that
    /// cannot be applied to that account again.
    pub suspense_accounts: &'a [AccountId],
    /// Whether to install the result as the node's replica. If `false`, the recovery is a dry run.
    pub should_install_replica: bool,
}

/// The result of a shard's recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecoveredShard {
    /// The backup's name.
    pub backup_name: String,
    /// The log time up to which nothing is lost.
    pub lossless_until_log_time: u64,
    /// Whether the node's own replica had more of the shard's log than the archive.
    pub used_local_replica_log: bool,
    /// The cross-shard transfers after `lossless_until_log_time` whose side on this shard was applied again.
    pub reapplied_transfers: Vec<RecoveredTransfer>,
}

/// The shard's part of the node's own log.
struct LocalLog {
    last_purged_position: Option<LogPosition>,
    entries: Vec<CommittedEntry>,
}

impl LocalLog {
    fn last_position(&self) -> LogPosition {
        self.entries.last().map(|entry| entry.position).or(self.last_purged_position).unwrap_or_default()
    }

    /// Returns the entries after the position `committed`. Returns none if this log does not contain that position,
    /// because its later entries may then come from a deposed leader.
    fn entries_after(&self, committed: LogPosition) -> impl Iterator<Item = (LogPosition, EntryBatch)> {
        let is_on_path = self.last_purged_position == Some(committed)
            || self.entries.iter().any(|entry| entry.position == committed);
        let later =
            self.entries.iter().filter(move |entry| is_on_path && entry.position.index > committed.index);
        later.filter_map(|entry| Some((entry.position, entry.entry_batch()?)))
    }
}

struct ShardRecoveryJob<'a> {
    request: &'a ShardRecoveryRequest<'a>,
    backup_dir: &'a BackupDirectory,
    manifest: Manifest,
    archived_logs: ArchivedLogs,
    /// The cluster directory at the request's log time.
    cluster_directory: Directory,
    other_losses: other_losses::OtherLosses,
    disk: Arc<dyn Disk>,
}

/// Recovers a shard on a stopped node. See the module documentation. After [`BackupError::LogIncomplete`], a later attempt
/// may succeed.
pub fn recover_shard(
    backup_dir: impl Into<BackupDirectory>,
    request: &ShardRecoveryRequest<'_>,
) -> Result<RecoveredShard, BackupError> {
    let (backup_dir, config): (BackupDirectory, _) = (backup_dir.into(), request.config);
    let archive = config
        .archive
        .as_ref()
        .ok_or_else(|| rejection_error("the node's configuration has no [archive]"))?;
    if !config.data_dir.join("log").is_dir() {
        return Err(rejection_error(format!(
            "{}: the node has never run with this data directory",
            config.data_dir.display()
        )));
    }
    let disk = RealDisk::open(&config.data_dir).map_err(|error| rejection_error(error.to_string()))?;
    let target = RestorePoint {
        target_time_ns: request.quorum_lost_log_time,
        log_archive_path: archive.directory.clone(),
    };
    let backup = point_in_time::latest_backup_before(&backup_dir, &target)?;
    let manifest = backup_dir.read_manifest(&backup)?;
    if u128::from_str_radix(&manifest.source_cluster_id, 16).ok()
        != Some(config.cluster_id().map_err(rejection_error)?.0)
    {
        return Err(rejection_error(format!(
            "{backup} is a backup of another cluster, {}",
            manifest.source_cluster_id
        )));
    }
    let archived_logs =
        ArchivedLogs::open_requiring(&backup_dir, &manifest, &target, |group| group == GroupId::DIRECTORY.0)?;
    let disk = fen_objects::with_remote_history(Arc::new(disk), config.backup_key_path());
    let mut job = ShardRecoveryJob {
        request,
        backup_dir: &backup_dir,
        manifest,
        archived_logs,
        cluster_directory: Directory::default(),
        other_losses: other_losses::OtherLosses::new(config, archive)?,
        disk,
    };
    job.cluster_directory = job.restore_directory_at(request.quorum_lost_log_time)?;
    job.check_no_conflicting_replica()?;
    job.check_suspense_accounts()?;
    job.find_other_losses(archive)?;
    job.remove_scratch_dir(Path::new(RECOVERY_SCRATCH_DIR))?;
    let recovered = job.run(backup);
    job.remove_scratch_dir(Path::new(RECOVERY_SCRATCH_DIR))?;
    recovered
}

impl ShardRecoveryJob<'_> {
    fn io_error(&self) -> impl FnOnce(io::Error) -> BackupError {
        file_error(&self.request.config.data_dir)
    }

    fn remove_scratch_dir(&self, scratch: &Path) -> Result<(), BackupError> {
        match fs::remove_dir_all(self.request.config.data_dir.join(scratch)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.io_error()(error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn restore_directory_at(&self, time: u64) -> Result<Directory, BackupError> {
        let stored =
            DirectoryBackup::read(&self.backup_dir.read_by_hash(&self.manifest.cluster_directory_hash)?);
        let stored = stored.map_err(|error| rejection_error(error.to_string()))?;
        Ok(self.archived_logs.cluster_directory_as_of(stored, time)?.directory().clone())
    }

    /// Checks that no other replica can lead the shard or contradict this one.
    fn check_no_conflicting_replica(&self) -> Result<(), BackupError> {
        let (group, node, directory) =
            (self.request.group, self.request.config.node_id, &self.cluster_directory);
        let shard = directory
            .shard_entry(GroupId(group))
            .ok_or_else(|| rejection_error(format!("there is no shard {group}")))?;
        if !directory.has_balancer() {
            return Err(rejection_error(
                "recovering one shard requires behaviour version 6: restore the whole cluster instead",
            ));
        }
        if !shard.desired_voters.contains(&node) {
            return Err(rejection_error(format!(
                "shard {group} belongs on nodes {:?}: run the command on one of them",
                shard.desired_voters
            )));
        }
        let is_harmless = |other: &&u64| {
            **other == node
                || directory.departing_nodes.contains(*other)
                || self.request.nodes_without_shard_log.contains(*other)
        };
        match shard.replica_nodes.iter().find(|other| !is_harmless(other)) {
            Some(other) => Err(rejection_error(format!(
                "node {other} may still have a replica of shard {group}: start it, or stop it permanently and run fen cluster \
                 replace-node --lost {other} --detach"
            ))),
            None => Ok(()),
        }
    }

    /// Checks that the shard serves the suspense accounts. After a split it also has copies of accounts that have
    /// moved.
    fn check_suspense_accounts(&self) -> Result<(), BackupError> {
        let group = self.request.group;
        let is_served = |account: AccountId| match home(account) {
            Home::Slot(slot) => self.cluster_directory.shard_of_slot(slot) == Some(GroupId(group)),
            Home::Everywhere => true,
            Home::Inherited => false,
        };
        match self.request.suspense_accounts.iter().find(|account| !is_served(**account)) {
            Some(account) => Err(rejection_error(format!(
                "the suspense account {account} is not on shard {group}: fen cluster locate shows an account's shard"
            ))),
            None => Ok(()),
        }
    }

    fn run(&self, backup_name: String) -> Result<RecoveredShard, BackupError> {
        let (group, local) = (self.request.group, self.read_local_log()?);
        let (ledger, from_replica) = self.rebuild_ledger(&local)?;
        let mut page = vec![0; PAGE_BYTES];
        let checkpoint = ledger.open_checkpoint_store().map_err(self.io_error())?.current();
        checkpoint
            .read(CHECKPOINT_TIME_PAGE, &mut page)
            .map_err(io::Error::other)
            .map_err(self.io_error())?;
        drop(checkpoint);
        let lossless_until_log_time =
            decode_latest_log_time(&page).max(self.archived_logs.complete_until(group)?);
        let earlier = self.restore_directory_at(lossless_until_log_time)?;
        self.check_not_split(&earlier)?;
        let open = || {
            let journal = Arc::new(ledger.open_journal()?);
            restore_ledger(
                group,
                ReleaseVersions::CURRENT.behaviour_version_max,
                &ledger.open_checkpoint_store()?,
                &journal,
                None,
            )
        };
        let steps = self.collect_cross_shard_steps(
            open().map_err(self.io_error())?,
            lossless_until_log_time.saturating_sub(STEP_COLLECTION_OVERLAP_NS),
        )?;
        let updates = reconcile::directory_update_commands(group, &earlier, &self.cluster_directory);
        let plan = reconcile::plan_reconciliation(&open, &updates, &steps, self.request.suspense_accounts)
            .map_err(self.io_error())?;
        let plan = plan.map_err(rejection_error)?;
        if self.request.should_install_replica {
            let adopted = local.entries.iter().filter(|entry| from_replica.contains(&entry.position.index));
            self.prepare_later_recoveries(&adopted.cloned().collect::<Vec<_>>())?;
            self.install_recovered_replica(&ledger, &plan, &local)?;
            self.forget_earlier_recoveries()?;
        }
        Ok(RecoveredShard {
            backup_name,
            lossless_until_log_time,
            used_local_replica_log: !from_replica.is_empty(),
            reapplied_transfers: plan.transfers,
        })
    }

    /// Checks that no split has moved the shard's customers since its log ended, or still can. The reconciler ends a
    /// cancelled split once the shard runs again.
    fn check_not_split(&self, earlier: &Directory) -> Result<(), BackupError> {
        let (group, now) = (self.request.group, &self.cluster_directory);
        let [before, current] = [earlier, now].map(|directory| {
            let split = directory.split_in_progress.as_ref();
            split.filter(|split| [split.parent_shard, split.new_shard.group].contains(&group))
        });
        let is_cancelled = current.is_some_and(|split| {
            split.outcome == Some(SplitOutcome::Aborted)
                && before.is_none_or(|before| before.new_shard.group == split.new_shard.group)
        });
        if earlier.slot_count(GroupId(group)) == now.slot_count(GroupId(group))
            && (is_cancelled || before.or(current).is_none())
        {
            return Ok(());
        }
        let remedy = if current.is_some_and(|split| split.outcome.is_none() && !split.is_fully_replicated) {
            "run fen cluster cancel-split --detach, and then this command again"
        } else {
            "restore the whole cluster with fen cluster restore --until"
        };
        Err(rejection_error(format!("shard {group} was being split when its log ended: {remedy}")))
    }

    fn read_local_log(&self) -> Result<LocalLog, BackupError> {
        let config = self.request.config;
        let log = write_ahead_log::open(
            &Executor::Threads,
            self.disk.clone(),
            config,
            config.cluster_id().map_err(rejection_error)?,
        );
        let log = log.map_err(|error| rejection_error(error.to_string()))?;
        let (last_purged_position, entries) =
            log.read_stopped_group_log(GroupId(self.request.group)).map_err(self.io_error())?;
        Ok(LocalLog { last_purged_position, entries })
    }

    fn scratch_dir(name: &str) -> PathBuf {
        Path::new(RECOVERY_SCRATCH_DIR).join(name)
    }

    /// Returns the log position and membership for checkpoints in the scratch directory: those of a new shard's log.
    fn scratch_snapshot_mark(&self) -> SnapshotMetadata {
        SnapshotMetadata::initial(&raft_members_from_configs(&[self.request.config]))
    }

    /// Writes the state from which a shard's own archived log continues into a scratch directory.
    fn restore_base_state_to_scratch(&self, group: u32) -> Result<ShardDir, BackupError> {
        let ledger = ShardDir::open(self.disk.clone(), Self::scratch_dir(&group.to_string()))
            .map_err(self.io_error())?;
        let lineage = self.archived_logs.shard_log_lineage(group);
        let contents = read_ancestor_snapshot(self.backup_dir, &self.manifest, lineage[0].0)?;
        unpack_backup(
            self.backup_dir,
            &contents,
            (&ledger, &self.request.config.data_dir),
            None,
            &mut |_bytes| {},
        )?;
        for log in &lineage[..lineage.len() - 1] {
            self.archived_logs.apply(
                *log,
                &ledger,
                (self.scratch_snapshot_mark(), self.cluster_directory.skipped_commands_of_shard(log.0)),
                &mut |_bytes| {},
            )?;
        }
        Ok(ledger)
    }

    /// Rebuilds the lost shard's ledger as far as any log reaches. Also returns the entries that only this node has.
    fn rebuild_ledger(&self, local: &LocalLog) -> Result<(ShardDir, RangeInclusive<u64>), BackupError> {
        let (group, ledger) = (self.request.group, self.restore_base_state_to_scratch(self.request.group)?);
        let apply = |machine: &mut ShardMachine, position, batch: &EntryBatch| {
            machine.apply(position, batch, ResponseRecipient::Discard).map(drop).map_err(self.io_error())
        };
        let (mut archived, mut last_local_index) = (LogPosition::default(), 0);
        let cannot_reconcile = || {
            rejection_error(format!(
                "shard {group} cannot be reconciled with the other lost shards, because the log archive lacked too much \
                 of its log: restore the whole cluster with fen cluster restore --until"
            ))
        };
        let checkpoint =
            || (self.scratch_snapshot_mark(), self.cluster_directory.skipped_commands_of_shard(group));
        replay_and_checkpoint(group, &ledger, checkpoint(), &mut |machine| {
            archived = machine.meta().position.unwrap_or_default();
            for batches in self.archived_logs.entry_batches(group) {
                for (position, batch) in batches? {
                    if self.depends_on_lost_step(machine.books(), position.index, &batch)? {
                        return Err(cannot_reconcile());
                    }
                    apply(machine, position, &batch)?;
                    archived = position;
                }
            }
            for (position, batch) in local.entries_after(archived) {
                if self.depends_on_lost_step(machine.books(), position.index, &batch)? {
                    break;
                }
                apply(machine, position, &batch)?;
                last_local_index = position.index;
            }
            Ok(())
        })?;
        if local.last_purged_position.is_none_or(|purged| purged.index <= archived.index) {
            return Ok((ledger, archived.index + 1..=last_local_index));
        }
        if !self.other_losses.is_empty() {
            return Err(cannot_reconcile());
        }
        // The replica's log starts after the end of the archive, so its checkpoint is the better base.
        let copy =
            ShardDir::open(self.disk.clone(), Self::scratch_dir("replica")).map_err(self.io_error())?;
        copy_checkpoint(group, &self.replica_dir()?, &copy).map_err(self.io_error())?;
        replay_and_checkpoint(group, &copy, checkpoint(), &mut |machine| {
            let start = machine.meta().position.unwrap_or_default();
            local.entries_after(start).try_for_each(|(position, batch)| apply(machine, position, &batch))
        })?;
        Ok((copy, archived.index + 1..=local.last_position().index))
    }

    fn replica_dir(&self) -> Result<ShardDir, BackupError> {
        ShardDir::open(self.disk.clone(), shard_dir(self.request.group)).map_err(self.io_error())
    }

    /// Replays the other shards' logs one at a time, and returns the cross-shard steps that they exchanged with the
    /// lost shard after the log time `after`.
    fn collect_cross_shard_steps(
        &self,
        recovered_ledger: ShardLedger,
        after: u64,
    ) -> Result<Vec<steps::LostShardStep>, BackupError> {
        let mut lending = lending::LendingRecovery::new(&self.cluster_directory, recovered_ledger);
        let mut collector =
            steps::LostShardStepCollector::new(&self.cluster_directory, self.request.group, after);
        // The new shard of a split has no log until its copy is final, and has taken no steps.
        let has_log = |group: u32| {
            self.cluster_directory.slot_count(GroupId(group)) > 0
                || self.archived_logs.last_replayed_index(group).is_some()
        };
        let shards = self.cluster_directory.all_shard_entries().map(|shard| shard.group);
        for group in shards.filter(|group| *group != self.request.group && has_log(*group)) {
            let ledger = self.restore_base_state_to_scratch(group)?;
            replay_and_checkpoint(
                group,
                &ledger,
                (self.scratch_snapshot_mark(), self.cluster_directory.skipped_commands_of_shard(group)),
                &mut |machine| {
                    for batches in self.archived_logs.entry_batches(group) {
                        for (position, batch) in batches? {
                            collector.apply(machine, position, &batch).map_err(self.io_error())?;
                        }
                    }
                    collector.add_unacknowledged_steps(machine.books());
                    lending.compare_with(machine.books());
                    collector.add_day_end_payments(machine.books()).map_err(self.io_error())
                },
            )?;
            self.remove_scratch_dir(&Self::scratch_dir(&group.to_string()))?;
        }
        Ok(collector.finish(lending.into_commands()))
    }

    /// Applies the plan to the rebuilt ledger, and makes that the node's replica.
    fn install_recovered_replica(
        &self,
        ledger: &ShardDir,
        plan: &reconcile::ReconciliationPlan,
        local: &LocalLog,
    ) -> Result<(), BackupError> {
        let (group, config, last) = (self.request.group, self.request.config, local.last_position());
        // The term is one in which this node has voted, and the index leaves a gap after every surviving entry.
        let position = LogPosition {
            term: last.term,
            index: last.index.max(self.archived_logs.last_archived_index(group)?) + NEW_LOG_INDEX_GAP,
        };
        let node = self
            .cluster_directory
            .node_entry(config.node_id())
            .ok_or_else(|| rejection_error("this node is not in the cluster"))?;
        let voters = [(config.node_id(), fen_raft::Peer { address: node.peer_address.clone() })].into();
        replay_and_checkpoint(
            group,
            ledger,
            (SnapshotMetadata::at_position(position, &voters), Vec::new()),
            &mut |machine| {
                for command in &plan.commands {
                    apply_command(machine, command, position, self.request.quorum_lost_log_time)
                        .map_err(self.io_error())?;
                }
                if machine.books().state_digest() == plan.resulting_ledger_digest {
                    return Ok(());
                }
                Err(rejection_error(
                    "the recovered ledger differs from the one that was calculated: nothing was changed",
                ))
            },
        )?;
        let archive = config.archive.as_ref().map_or(Path::new(""), |archive| &archive.directory);
        let archive = fen_objects::absolute_location(archive).map_err(file_error(archive))?;
        let keys =
            ArchiveSource { log_archive_path: archive, cluster: self.manifest.source_cluster_id.clone() };
        keys.write_to_data_directory(&config.data_dir).map_err(self.io_error())?;
        let current = self.replica_dir()?;
        let next = current.next_checkpoint_dir().map_err(self.io_error())?;
        copy_checkpoint(group, ledger, &next).and_then(|()| next.activate(&current)).map_err(self.io_error())
    }
}

fn apply_command(
    machine: &mut ShardMachine,
    command: &PackedCommand,
    position: LogPosition,
    log_time: u64,
) -> io::Result<()> {
    let mut packer = EntryBatchPacker::default();
    packer.add_command(command);
    let batch = EntryBatch {
        timestamp: machine.shard().book().clock().get(),
        body: packer.finish_with_log_time(log_time),
    };
    machine.apply(position, &batch, ResponseRecipient::Discard).map(drop)
}

/// Copies a ledger's checkpoint and the segments that the target lacks.
fn copy_checkpoint(group: u32, from: &ShardDir, to: &ShardDir) -> io::Result<()> {
    let snapshot = point_in_time::open_shard_machine(group, from)?.state_snapshot()?;
    let snapshot = snapshot.ok_or_else(|| io::Error::other(format!("shard {group} has no checkpoint")))?;
    install::unpack_snapshot(&*snapshot.content, to, &to.open_journal()?, None)
}
