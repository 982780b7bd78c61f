//! Rebuilds the lost shards in the scratch directory, and makes them agree with all other shards.
//!
//! Every shard's log is replayed once, and proves steps of each lost shard (`steps.rs`). The logs of the lost shards are
//! read as they survived, so no lost shard gives up an entry because of another. Each lost shard then repeats its steps
//! (`reconcile.rs`).
//!
//! **Invariants.** If a log does not reach back to the end of a lost shard's, the two must agree on their postings and
//! reservations where it starts. Every ledger must agree with the cluster directory on its customers and grants. Otherwise
//! the recovery is rejected.

use super::lending::LendingRecovery;
use super::reconcile::{self, SuspenseAccounts};
use super::report::{RecoveredGroup, RecoveryReport, RecoveryRequest};
use super::steps::{LostShardStepCollector, apply_and_collect};
use super::survey::Survey;
use crate::NodeContext;
use crate::backup::history::{Goal, LogPoint, ReplicaCopy, ShardHistory, Sources, remove_files};
use crate::backup::peers::Peers;
use crate::backup::point_in_time::{RestorePoint, replay_and_checkpoint};
use crate::backup::{BackupError, rejection_error};
use crate::directory::{Directory, DirectoryBackup, DirectoryChange};
use crate::repair::SnapshotFetcher;
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_book::AccountId;
use fen_net::{NodeId, ReleaseVersions};
use fen_raft::{
    EntryBatch, GroupId, LogPosition, Peer, ResponseRecipient, SnapshotInbox, SnapshotMetadata,
    StateMachine as _,
};
use fen_shard::books::ShardLedger;
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::balance::agree_on_clearing;
use fen_shard::{
    CHECKPOINT_TIME_PAGE, ShardMachine, decode_latest_log_time, read_snapshot_mark, restore_ledger,
};
use fen_store::checkpoint::PAGE_BYTES;
use std::io;
use std::sync::Arc;

/// A new log starts this far after every known entry, so that it reuses no index of a lost one.
const NEW_LOG_INDEX_GAP: u64 = 1_000_000_000;
/// Its term is this much higher, so that no surviving replica can outbid it before it has received the new state.
const NEW_LOG_TERM_GAP: u64 = 1_000_000;
/// Steps are collected from this long before a log ends, in case a new leader's clock was behind. Repeating one is harmless.
const STEP_COLLECTION_OVERLAP_NS: u64 = 10_000_000_000;
const FETCH_ATTEMPTS_MAX: u32 = 4;
const RESTORE_REMEDY: &str = "restore the whole bank to an earlier time instead: ops/runbooks/Recovery.md";

/// The lost groups, ready to be installed.
pub(super) struct Rebuilt {
    pub(super) report: RecoveryReport,
    pub(super) request_id: u64,
    /// Where the new logs start, with this node as the only voter.
    pub(super) mark: SnapshotMetadata,
    pub(super) ledgers: Vec<(u32, ShardDir)>,
    /// Removes the lost nodes from the cluster directory.
    pub(super) change: DirectoryChange,
    /// The cluster directory after that change.
    pub(super) directory: Directory,
    /// Its whole state, if it is lost.
    pub(super) directory_state: Option<DirectoryBackup>,
}

struct LostShard {
    history: ShardHistory,
    replica: Option<ReplicaCopy>,
    lending: LendingRecovery,
}

struct Work {
    sources: Arc<Sources>,
    directory: Arc<Directory>,
    /// In the order in which their logs end.
    lost: Vec<LostShard>,
    collectors: Vec<LostShardStepCollector>,
    /// The ledgers of the lost shards that have been replayed.
    ledgers: Vec<ShardLedger>,
}

pub(super) async fn rebuild(
    context: &NodeContext,
    sources: &Arc<Sources>,
    mut survey: Survey,
    request: &RecoveryRequest,
) -> Result<Rebuilt, BackupError> {
    let (recovery, node, directory) = (&context.recovery, context.node_id.0, survey.directory.clone());
    let (lost, healthy): (Vec<u32>, Vec<u32>) =
        directory.shards_after_recovery().partition(|group| survey.lost_groups.contains(group));
    let suspense: Vec<AccountId> = request.suspense_accounts.iter().copied().map(AccountId::new).collect();
    SuspenseAccounts::check_served(&directory, &lost, &suspense)?;
    let mut work = Work {
        sources: sources.clone(),
        directory,
        lost: Vec::new(),
        collectors: Vec::new(),
        ledgers: Vec::new(),
    };
    for &group in &lost {
        recovery.report_step(format!("rebuilding shard {group}"));
        let replica = fetch_replica(context, sources, &survey, group).await?;
        work = recovery.run_blocking(move || work.add_lost_shard(group, replica).map(|()| work)).await?;
    }
    work = recovery.run_blocking(move || work.replay_lost_shards().map(|()| work)).await?;
    for group in healthy {
        recovery.report_step(format!("reading the log of shard {group}"));
        let replica = fetch_healthy_replica(context, sources, &mut survey, group).await?;
        let is_directory_lost = survey.rebuilt_directory.is_some();
        let read = move || work.read_healthy_shard(group, replica.as_ref(), is_directory_lost).map(|()| work);
        work = recovery.run_blocking(read).await?;
    }
    recovery.report_step("reconciling the shards");
    let (request_id, log_time) = (request.id, context.shard_router.clocks().next_log_time());
    recovery
        .run_blocking(move || {
            let mark = work.new_log_start(&survey, node)?;
            let mut report = RecoveryReport::new(node, survey.lost_nodes.clone());
            if let Some((_, end)) = &survey.rebuilt_directory {
                let replica = survey.nodes.iter().find_map(|(id, node)| {
                    (node.replicas.get(&0)?.last == end.position.map(|at| (at.term, at.index))).then_some(*id)
                });
                let complete_until = end.log_time;
                report.groups.push(RecoveredGroup {
                    group: 0,
                    complete_until,
                    replica,
                    repeated_count: 0,
                    suspended_count: 0,
                });
            }
            let ledgers = work.reconcile(&suspense, (&mark, log_time), &mut report)?;
            let change = DirectoryChange::Recover { lost: survey.lost_nodes, node, shards: lost };
            let mut directory = Directory::clone(&survey.directory);
            directory.apply_change(change.clone()).map_err(rejection_error)?;
            let directory_state =
                survey.rebuilt_directory.map(|(state, _)| state.with_directory(directory.clone()));
            Ok(Rebuilt { report, request_id, mark, ledgers, change, directory, directory_state })
        })
        .await
}

/// Like [`fetch_replica`], for a shard whose replicas can have moved since the survey.
async fn fetch_healthy_replica(
    context: &NodeContext,
    sources: &Arc<Sources>,
    survey: &mut Survey,
    group: u32,
) -> Result<Option<ReplicaCopy>, BackupError> {
    for _ in 1..FETCH_ATTEMPTS_MAX {
        if let Ok(replica) = fetch_replica(context, sources, survey, group).await {
            return Ok(replica);
        }
        survey.locate_again(context, group).await?;
    }
    fetch_replica(context, sources, survey, group).await
}

/// Copies the log and the checkpoint of a shard's best replica.
async fn fetch_replica(
    context: &NodeContext,
    sources: &Arc<Sources>,
    survey: &Survey,
    group: u32,
) -> Result<Option<ReplicaCopy>, BackupError> {
    let (router, executor) = (&context.shard_router, &context.recovery.environment.executor);
    let peers = Peers { router, directory: &survey.directory };
    let Some(mut replica) = survey.fetch_log(peers, group).await? else { return Ok(None) };
    // Such a log needs no checkpoint, and may have none.
    if replica.entries.first().is_some_and(|first| first.position.index == 0) {
        return Ok(Some(replica));
    }
    let ledger = sources.new_ledger(group)?;
    let inbox = SnapshotInbox::new(sources.disk.clone(), &sources.scratch.join("incoming"), executor.clone());
    let fetcher = SnapshotFetcher { router, snapshot_inbox: &inbox.map_err(sources.io_error())?, executor };
    let node = replica.node;
    let ledger =
        fetcher.copy_checkpoint_from(NodeId(node), GroupId(group), ledger).await.map_err(|error| {
            rejection_error(format!(
                "node {node} cannot supply shard {group}: {error}. Retry, or stop it and name it with --lost"
            ))
        })?;
    let read = move || {
        let (mut store, mut page) = (ledger.open_checkpoint_store()?, vec![0; PAGE_BYTES]);
        store.current().read(CHECKPOINT_TIME_PAGE, &mut page).map_err(io::Error::other)?;
        let position = read_snapshot_mark(store.header())?.position;
        Ok((ledger, LogPoint { position, log_time: decode_latest_log_time(&page) }))
    };
    replica.checkpoint = Some(executor.run_blocking(read).await.flatten().map_err(sources.io_error())?);
    Ok(Some(replica))
}

fn open_ledger(group: u32, ledger: &ShardDir) -> io::Result<ShardLedger> {
    let (checkpoint, journal) = (ledger.open_checkpoint_store()?, Arc::new(ledger.open_journal()?));
    restore_ledger(group, ReleaseVersions::CURRENT.behaviour_version_max, &checkpoint, &journal, None)
}

impl Work {
    fn find_history(
        &self,
        group: u32,
        replica: Option<&ReplicaCopy>,
        goal: Goal,
    ) -> Result<ShardHistory, BackupError> {
        self.sources.find_history(&self.directory, (group, replica), goal)?.ok_or_else(|| {
            rejection_error(format!(
                "nothing of shard {group} survives: no node has a replica, and neither a backup nor the log archive \
                 has a state of it. If there are other backups, name their directory. Otherwise {RESTORE_REMEDY}"
            ))
        })
    }

    fn add_lost_shard(&mut self, group: u32, replica: Option<ReplicaCopy>) -> Result<(), BackupError> {
        let history = self.find_history(group, replica.as_ref(), Goal::LONGEST)?;
        self.lost.push(LostShard { history, replica, lending: LendingRecovery::default() });
        Ok(())
    }

    /// Returns the log time after which the other shards' logs are needed.
    fn earliest_end(&self) -> u64 {
        self.lost.first().map_or(u64::MAX, |shard| shard.history.end.log_time)
    }

    fn replay_lost_shards(&mut self) -> Result<(), BackupError> {
        self.lost.sort_by_key(|shard| shard.history.end.log_time);
        for ShardHistory { group, end, .. } in self.lost.iter().map(|shard| &shard.history) {
            let after = end.log_time.saturating_sub(STEP_COLLECTION_OVERLAP_NS);
            self.collectors.push(LostShardStepCollector::new(self.directory.clone(), *group, after));
        }
        for number in 0..self.lost.len() {
            let (LostShard { history, replica, .. }, start_time_max) =
                (&self.lost[number], self.earliest_end());
            if !history.start.precedes(start_time_max) {
                let goal = Goal { index_max: history.end.next_index() - 1, start_time_max };
                let earlier = self.find_history(history.group, replica.as_ref(), goal)?;
                if earlier.end.position == history.end.position {
                    self.lost[number].history = earlier;
                }
            }
            let (LostShard { history, replica, .. }, mut collectors) =
                (&self.lost[number], std::mem::take(&mut self.collectors));
            history.replay(&self.directory, &mut |machine| {
                self.collect_steps(&mut collectors, history, replica.as_ref(), machine)
            })?;
            self.ledgers.push(open_ledger(history.group, &history.ledger).map_err(self.sources.io_error())?);
            self.collectors = collectors;
        }
        Ok(())
    }

    fn read_healthy_shard(
        &mut self,
        group: u32,
        replica: Option<&ReplicaCopy>,
        is_directory_lost: bool,
    ) -> Result<(), BackupError> {
        let checkpoint = replica.and_then(|replica| replica.checkpoint.as_ref()?.1.position);
        let committed = replica.and_then(|replica| replica.committed).unwrap_or(0);
        let index_max = committed.max(checkpoint.map_or(0, |position| position.index));
        let history =
            self.find_history(group, replica, Goal { index_max, start_time_max: self.earliest_end() })?;
        if history.end.next_index() <= committed {
            return Err(rejection_error(format!(
                "shard {group} has purged its log while it was read: retry"
            )));
        }
        let mut collectors = std::mem::take(&mut self.collectors);
        let (sources, directory) = (self.sources.clone(), self.directory.clone());
        history.replay(&directory, &mut |machine| {
            self.collect_steps(&mut collectors, &history, replica, machine)?;
            for (lost, ledger) in self.lost.iter_mut().zip(&self.ledgers) {
                lost.lending.compare(&directory, ledger, machine.books());
            }
            if is_directory_lost {
                self.check_against_directory(machine.books(), history.end)
            } else {
                Ok(())
            }
        })?;
        self.collectors = collectors;
        remove_files(&*sources.disk, &sources.scratch_of(group)).map_err(sources.io_error())
    }

    /// Replays a shard's history, and records the steps that it proves of the other lost shards.
    fn collect_steps(
        &self,
        collectors: &mut [LostShardStepCollector],
        history: &ShardHistory,
        replica: Option<&ReplicaCopy>,
        machine: &mut ShardMachine,
    ) -> Result<(), BackupError> {
        let (group, sources) = (history.group, &self.sources);
        for (lost, ledger) in self.lost.iter().map(|shard| &shard.history).zip(&self.ledgers) {
            if !history.start.precedes(lost.end.log_time)
                && !agree_on_clearing([ledger, machine.books()]).map_err(sources.io_error())?
            {
                return Err(rejection_error(format!(
                    "shard {} has lost transfers with shard {group} after {}, and no log of shard {group} reaches back \
                     that far: {RESTORE_REMEDY}",
                    lost.group,
                    RestorePoint::format_time(lost.end.log_time)
                )));
            }
        }
        let mut others: Vec<_> =
            collectors.iter_mut().filter(|collector| collector.lost_shard() != group).collect();
        sources.visit_log(history, replica, &mut |position, batch| {
            apply_and_collect(&mut others, machine, position, batch).map_err(sources.io_error())
        })?;
        others
            .iter_mut()
            .try_for_each(|other| other.add_final_steps(machine.books()))
            .map_err(sources.io_error())
    }

    fn check_against_directory(&self, ledger: &ShardLedger, end: LogPoint) -> Result<(), BackupError> {
        let (directory, group) = (&self.directory, ledger.number());
        // Such a split continues after the recovery.
        let split = directory.active_split().and_then(|split| Some((split, split.copied_parent_log_index?)));
        let has_its_customers = match split {
            Some((split, _)) if split.new_shard.group == group => true,
            Some((split, copied)) if split.parent_shard == group => end.next_index() > copied,
            Some(_) | None => {
                [0, directory.slot_count(GroupId(group))].contains(&ledger.routing_slot_count())
                    && !ledger.serves_foreign_customers(|slot| {
                        directory.shard_of_slot(slot) == Some(GroupId(group))
                    })
            }
        };
        let cause = if !has_its_customers {
            format!("the end of a split of shard {group} is lost")
        } else if ledger.grants().version() > directory.access_control.grants_version()
            || ledger.behaviour() > directory.behaviour_version
        {
            format!(
                "the cluster directory has lost a change of roles or of the version that shard {group} has"
            )
        } else {
            return Ok(());
        };
        Err(rejection_error(format!("{cause}: {RESTORE_REMEDY}")))
    }

    fn new_log_start(&self, survey: &Survey, node: u64) -> Result<SnapshotMetadata, BackupError> {
        let mut last = LogPosition::default();
        let ends = self.lost.iter().map(|shard| shard.history.end);
        for end in
            ends.chain(survey.rebuilt_directory.as_ref().map(|(_, end)| *end)).filter_map(|end| end.position)
        {
            (last.term, last.index) = (last.term.max(end.term), last.index.max(end.index));
        }
        for &group in &survey.lost_groups {
            let (term, index) = survey.highest_term_and_index(group);
            let archived = self.sources.archive_end(group)?.next_log_index;
            (last.term, last.index) = (last.term.max(term), last.index.max(index).max(archived));
        }
        let position =
            LogPosition { term: last.term + NEW_LOG_TERM_GAP, index: last.index + NEW_LOG_INDEX_GAP };
        let address = self.directory.nodes.get(&node).map_or_default(|entry| entry.peer_address.clone());
        Ok(SnapshotMetadata::at_position(position, &[(NodeId(node), Peer { address })].into()))
    }

    /// Makes each lost shard repeat its steps, as of `log_time`, and returns the ledgers.
    fn reconcile(
        &mut self,
        suspense: &[AccountId],
        (mark, log_time): (&SnapshotMetadata, u64),
        report: &mut RecoveryReport,
    ) -> Result<Vec<(u32, ShardDir)>, BackupError> {
        let (mut ledgers, position) = (Vec::new(), mark.position.unwrap_or_default());
        let (lost, collectors) = (std::mem::take(&mut self.lost), std::mem::take(&mut self.collectors));
        for (number, (LostShard { history, replica, mut lending }, collector)) in
            lost.into_iter().zip(collectors).enumerate()
        {
            let (group, ledger, directory) = (history.group, &self.ledgers[number], &*self.directory);
            for other in self.ledgers.iter().filter(|other| other.number() != group) {
                lending.compare(directory, ledger, other);
            }
            let steps = collector.finish(lending.into_commands(ledger));
            let (updates, open) =
                (reconcile::directory_updates(ledger, directory), || open_ledger(group, &history.ledger));
            self.check_against_directory(ledger, history.end)?;
            let plan = reconcile::plan_reconciliation(
                &open,
                &updates,
                &steps,
                &SuspenseAccounts::new(directory, group, suspense),
            );
            let plan = plan.map_err(self.sources.io_error())?.map_err(rejection_error)?;
            replay_and_checkpoint(group, &history.ledger, (mark.clone(), Vec::new()), &mut |machine| {
                for command in &plan.commands {
                    apply_command(machine, command, position, log_time).map_err(self.sources.io_error())?;
                }
                if machine.books().state_digest() == plan.resulting_ledger_digest {
                    return Ok(());
                }
                Err(rejection_error("the recovered ledger differs from the one that was calculated"))
            })?;
            self.ledgers[number] = open().map_err(self.sources.io_error())?;
            let has_end = |replica: &ReplicaCopy| {
                replica.entries.last().map(|entry| entry.position).or(replica.purged) == history.end.position
            };
            report.groups.push(RecoveredGroup {
                group,
                complete_until: history.end.log_time,
                replica: replica.filter(has_end).map(|replica| replica.node),
                repeated_count: plan.transfers.len(),
                suspended_count: plan.transfers.iter().filter(|transfer| transfer.suspense.is_some()).count(),
            });
            report.transfers.get_or_insert_default().extend(plan.transfers);
            ledgers.push((group, history.ledger));
        }
        report.groups.sort_by_key(|group| group.group);
        Ok(ledgers)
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
