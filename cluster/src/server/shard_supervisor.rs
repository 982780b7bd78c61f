//! Starts the shards that the cluster directory assigns to this node, and stops those that it removes.

mod write_fence;

use super::departed_replicas;
use fen_base::config::Config;
use fen_base::environment::NodeEnvironment;
use fen_base::error::NodeError;
use fen_coordination::cross_shard_driver::CrossShardDriver;
use fen_lookup::Lookup;
use fen_net::{LinkPool, NodeId};
use fen_node::backup::recovery::has_unfinished_recovery;
use fen_node::directory::{Directory, ShardEntry};
use fen_node::indexes::maintain_indexes;
use fen_node::page_scrubber::run_page_scrubber;
use fen_node::repair::{self, SnapshotFetcher};
use fen_node::router::ShardRouter;
use fen_node::wait_log::WaitLog;
use fen_raft::{
    GroupContext, GroupError, GroupId, GroupRegistry, LogWriter, Members, Peer, ReplicationGroup,
    SnapshotInbox, SnapshotMetadata, StateMachine,
};
use fen_shard::copy_start::CopiedShardLogStart;
use fen_shard::proposer::Proposer;
use fen_shard::shard_dir::{CorruptionError, ShardDir};
use fen_shard::{ShardMachine, read_snapshot_mark, shard_dir};
use fen_store::disk::Disk;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use write_fence::WriteFence;

/// How long each bootstrap node waits for the one ranked before it.
const BOOTSTRAP_STAGGER: Duration = Duration::from_secs(1);

/// Interval between attempts to start a shard that waits for a copy of another shard's ledger or for a write in flight.
const NOT_READY_RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Interval between attempts to start a shard that failed to start; a peer that it needs may not be up yet.
const START_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The outcome of an attempt to start a shard.
enum ShardStartOutcome {
    Started,
    /// The shard's initial state is not available yet.
    InitialStateNotReady,
    /// The shard's previous instance on this node has a write in flight.
    PreviousInstanceWriting,
}

/// The write fence of the latest instance of each shard that this node has opened.
type WriteFences = BTreeMap<GroupId, WriteFence>;

/// The task that owns the secondary indexes of the latest instance of each shard. It ends once they are closed.
type IndexTasks = BTreeMap<GroupId, JoinHandle<()>>;

/// The resources needed to start a shard.
pub(super) struct ShardStarter {
    pub(super) config: Config,
    pub(super) environment: NodeEnvironment,
    pub(super) log_writer: LogWriter,
    pub(super) peer_connections: LinkPool,
    pub(super) snapshot_inbox: SnapshotInbox,
    pub(super) raft_groups: GroupRegistry,
    pub(super) router: ShardRouter,
    /// The node's start, from which its shards count their turns to scrub.
    pub(super) started_at: Instant,
}

impl ShardStarter {
    pub(super) fn group_context(&self) -> GroupContext<'_> {
        GroupContext {
            node: self.config.node_id(),
            log_writer: &self.log_writer,
            peer_connections: self.peer_connections.clone(),
            snapshot_inbox: self.snapshot_inbox.clone(),
            timing: self.config.raft_timing(),
            replay_bytes_max: self.replay_bytes_max(),
            retained_log_entries: self.config.limits.retained_log_entries,
        }
    }

    fn replay_bytes_max(&self) -> u64 {
        self.config.limits.checkpoint_after_log_mb << 20
    }

    fn snapshot_fetcher(&self) -> SnapshotFetcher<'_> {
        SnapshotFetcher {
            router: &self.router,
            snapshot_inbox: &self.snapshot_inbox,
            executor: &self.environment.executor,
        }
    }

    /// Watches the cluster directory, starting the shards assigned to this node and stopping those that are
    /// removed.
    pub(super) async fn supervise_shards(self, mut changes: watch::Receiver<Arc<Directory>>) {
        let mut failed = self.router.failed_command_registry().subscribe_to_failures();
        let mut log_usage = self.log_writer.watch_usage();
        let mut fences = WriteFences::new();
        let mut index_tasks = IndexTasks::new();
        let mut failed_starts: BTreeMap<u32, WaitLog> = BTreeMap::new();
        loop {
            let directory = changes.borrow_and_update().clone();
            self.peer_connections.handshake_context().activate_behaviour(directory.behaviour_version);
            self.peer_connections.handshake_context().set_peers(directory.peer_identities());
            let is_assigned = |shard: &ShardEntry| shard.replica_nodes.contains(&self.config.node_id);
            for proposer in self.router.proposers() {
                if !directory.shard_entry(proposer.group().id()).is_some_and(is_assigned) {
                    // The node keeps reporting the failure, so that the balancer does not move the shard back.
                    if proposer.group().has_failed() {
                        let failures =
                            self.router.failed_command_registry().for_shard(proposer.group().id().0);
                        failures.set_blocked_reason(Some("had stopped when it moved away".to_owned()));
                    }
                    self.stop_shard(&proposer, &fences).await;
                    tracing::info!(shard = proposer.group().id().0, "shard moved away from this node");
                }
            }
            failed_starts.retain(|group, _| directory.shard_entry(GroupId(*group)).is_some_and(is_assigned));
            let mut retry_after = None;
            for shard in directory.all_shard_entries().filter(|shard| is_assigned(shard)) {
                let failures = self.router.failed_command_registry().for_shard(shard.group);
                failures.set_skip_list(directory.skipped_commands_of_shard(shard.group));
                // Reopen a replica that has a corrupt page, or that halted at a command that is now skipped.
                if (failures.take_reopen_request() || failures.can_restart())
                    && let Some(proposer) = self.router.proposer(GroupId(shard.group))
                {
                    self.stop_shard(&proposer, &fences).await;
                } else if failures.is_stopped_on_unconfirmed_failure() {
                    continue;
                }
                if let Some(proposer) = self.router.proposer(GroupId(shard.group)) {
                    let is_initialized = !proposer.group().status().voters.is_empty();
                    if is_initialized || !self.must_make_final_split_copy(shard, &directory) {
                        continue;
                    }
                    // Stop the shard to replace its preliminary copy of the parent's ledger with the final one.
                    self.stop_shard(&proposer, &fences).await;
                }
                match Box::pin(self.start_shard(shard, &directory, &mut fences, &mut index_tasks)).await {
                    Ok(ShardStartOutcome::Started) => {
                        failures.set_blocked_reason(None);
                        failures.set_page_error(None);
                        if let Some(waited_seconds) =
                            failed_starts.remove(&shard.group).and_then(|log| log.waited_seconds())
                        {
                            tracing::info!(
                                shard = shard.group,
                                waited_seconds,
                                "shard started after failed attempts"
                            );
                        }
                    }
                    Ok(
                        ShardStartOutcome::InitialStateNotReady | ShardStartOutcome::PreviousInstanceWriting,
                    ) => {
                        retry_after = Some(NOT_READY_RETRY_INTERVAL);
                    }
                    Err(error) => {
                        let cause = start_failure_cause(&error);
                        if let Some(waited_seconds) =
                            failed_starts.entry(shard.group).or_default().record_failure()
                        {
                            tracing::error!(shard = shard.group, waited_seconds, fault = %cause, "shard failed to start; retrying");
                        }
                        failures
                            .set_blocked_reason(Some(format!("cannot start, and is being retried: {cause}")));
                        retry_after = retry_after.or(Some(START_RETRY_INTERVAL));
                    }
                }
            }
            match Box::pin(self.free_space_of_departed_replicas(&fences, &index_tasks)).await {
                Ok(is_any_left) => retry_after = retry_after.or(is_any_left.then_some(START_RETRY_INTERVAL)),
                Err(error) => {
                    tracing::warn!(fault = %error, "cannot free the disk space of a replica that has moved away");
                }
            }
            // A replica that halts may have to restart immediately, because other replicas may already have
            // halted at the same command.
            let changed = async {
                tokio::select! {
                    changed = changes.changed() => changed,
                    changed = failed.changed() => changed,
                    Ok(()) = log_usage.changed() => Ok(()),
                }
            };
            let changed = match retry_after {
                Some(retry_after) => tokio::time::timeout(retry_after, changed).await.unwrap_or(Ok(())),
                None => changed.await,
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Returns whether another attempt is needed.
    async fn free_space_of_departed_replicas(
        &self,
        fences: &WriteFences,
        index_tasks: &IndexTasks,
    ) -> Result<bool, NodeError> {
        // The cluster directory may not have assigned the recovered shards to this node yet.
        if has_unfinished_recovery(&*self.environment.disk) {
            return Ok(true);
        }
        let is_closed = |group| {
            fences.get(&group).is_none_or(WriteFence::is_drained)
                && index_tasks.get(&group).is_none_or(JoinHandle::is_finished)
        };
        // A simulated node has no real directory.
        let is_any_left = match &self.environment.secondary_index_dir {
            Some(data_dir) => departed_replicas::delete_ledgers(&self.router, data_dir, is_closed).await?,
            None => false,
        };
        departed_replicas::clear_snapshot_parts(&self.router, &self.snapshot_inbox).await?;
        departed_replicas::discard_pinning_logs(&self.router, &self.log_writer, self.replay_bytes_max())
            .await?;
        Ok(is_any_left)
    }

    async fn stop_shard(&self, proposer: &Proposer, fences: &WriteFences) {
        let group = proposer.group().id();
        self.router.stop_serving_shard(group);
        proposer.page_scrub_signal().notify_one();
        self.raft_groups.remove(group);
        proposer.group().stop().await;
        if let Some(fence) = fences.get(&group) {
            fence.close();
        }
    }

    /// Returns whether this node must now make the final copy that a new shard starts from.
    fn must_make_final_split_copy(&self, shard: &ShardEntry, directory: &Directory) -> bool {
        let split = directory.active_split().filter(|split| split.new_shard.group == shard.group);
        split.is_some_and(|split| split.nodes_making_final_copy().contains(&self.config.node_id))
    }

    /// Ensures that a new shard has its initial copy of the parent's ledger. Every replica fetches a
    /// preliminary copy while customers are still served, so that little remains to fetch once they are
    /// paused; the first bootstrap node then makes the final copy. Returns `false` if no copy can be made yet
    /// or the attempt fails.
    async fn ensure_parent_ledger_copy(
        &self,
        shard: &ShardEntry,
        directory: &Directory,
    ) -> Result<bool, NodeError> {
        let Some(shard_split) =
            directory.active_split().filter(|shard_split| shard_split.new_shard.group == shard.group)
        else {
            return Ok(true);
        };
        let (disk, path) = (self.environment.disk.clone(), shard_dir(shard.group));
        let inspect = move || -> std::io::Result<(ShardDir, bool, bool)> {
            let shard_dir = ShardDir::open(disk, path)?;
            let store = shard_dir.open_checkpoint_store()?;
            let is_initialized = read_snapshot_mark(store.header())?.position.is_some();
            Ok((shard_dir, store.generation_number() > 0, is_initialized))
        };
        let (shard_dir, has_any, is_initialized) = self.environment.executor.run_blocking(inspect).await??;
        let (at_least, snapshot_metadata) = if self.must_make_final_split_copy(shard, directory) {
            let peer = |node: &u64| {
                let entry = directory.node_entry(NodeId(*node))?;
                Some((NodeId(*node), Peer { address: entry.peer_address.clone() }))
            };
            let voters: Option<Members> = shard_split.nodes_making_final_copy().iter().map(peer).collect();
            let (Some(at), Some(voters)) = (shard_split.parent_release_log_index, voters) else {
                return Ok(false);
            };
            (at, SnapshotMetadata::initial(&voters))
        } else {
            (0, SnapshotMetadata::default())
        };
        // Once customers are paused, the other replicas get what they are missing from the first bootstrap
        // node.
        if is_initialized
            || snapshot_metadata.position.is_none()
                && (has_any || shard_split.parent_release_log_index.is_some())
        {
            return Ok(true);
        }
        let (parent, child) = (GroupId(shard_split.parent_shard), GroupId(shard.group));
        let start = CopiedShardLogStart {
            snapshot_metadata,
            primary_site_log_index: shard_split.copied_parent_log_index,
        };
        match self.snapshot_fetcher().copy_shard_state(parent, child, shard_dir, at_least, start).await {
            Ok(from) => tracing::info!(shard = shard.group, %from, "copied the parent shard's ledger"),
            Err(error) => {
                tracing::warn!(shard = shard.group, fault = %error, "cannot copy the parent shard's ledger yet");
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Opens a shard's ledger. Replaces it with a copy from another replica if it is corrupt, or if it ends before the
    /// start of the log because it was deleted or its replica has been away. The state machine uses `disk`.
    async fn open_state_machine(&self, id: GroupId, disk: Arc<dyn Disk>) -> Result<ShardMachine, NodeError> {
        let executor = self.environment.executor.clone();
        let behaviour_max = self.environment.supported_versions.behaviour_version_max;
        let disk_space = self.log_writer.disk_space().clone();
        let open = move || {
            let shard_dir = ShardDir::open(disk, shard_dir(id.0))?;
            ShardMachine::open(id.0, behaviour_max, executor, shard_dir, &disk_space)
        };
        let purged = self.log_writer.last_purged_index(id);
        match self.environment.executor.run_blocking(open.clone()).await? {
            Ok(machine) if machine.meta().position.map(|position| position.index) >= purged => {
                return Ok(machine);
            }
            Ok(outdated) => {
                Box::pin(self.environment.executor.run_blocking(move || drop(outdated))).await?;
                tracing::info!(
                    shard = id.0,
                    "shard ledger is missing or outdated; copying it from another replica"
                );
                let dir = self.open_shard_dir(id).await?;
                let from = self.snapshot_fetcher().restore_state(id, dir, purged.unwrap_or(0)).await?;
                tracing::info!(shard = id.0, %from, "shard ledger copied");
            }
            Err(error) if CorruptionError::is_corruption(&error) => {
                tracing::error!(shard = id.0, fault = %error, "shard ledger is corrupt; replacing it with a copy from another replica");
                let dir = self.open_shard_dir(id).await?;
                let from = self.snapshot_fetcher().repair_state(id, dir, purged.unwrap_or(0)).await?;
                tracing::warn!(shard = id.0, %from, "shard ledger repaired");
            }
            Err(error) => return Err(error.into()),
        }
        Ok(self.environment.executor.run_blocking(open).await??)
    }

    async fn open_shard_dir(&self, id: GroupId) -> std::io::Result<ShardDir> {
        let disk = self.environment.disk.clone();
        self.environment.executor.run_blocking(move || ShardDir::open(disk, shard_dir(id.0))).await?
    }

    async fn start_shard(
        &self,
        shard: &ShardEntry,
        directory: &Directory,
        fences: &mut WriteFences,
        index_tasks: &mut IndexTasks,
    ) -> Result<ShardStartOutcome, NodeError> {
        let id = GroupId(shard.group);
        if let Some(previous) = fences.get(&id) {
            // An instance that failed to start has not been stopped, and may have replayed entries.
            previous.close();
            if !previous.is_drained() {
                return Ok(ShardStartOutcome::PreviousInstanceWriting);
            }
        }
        if !self.ensure_parent_ledger_copy(shard, directory).await? {
            return Ok(ShardStartOutcome::InitialStateNotReady);
        }
        let fence = WriteFence::open();
        let disk = fence.wrap(self.environment.disk.clone());
        fences.insert(id, fence);
        let machine = Box::pin(self.open_state_machine(id, disk)).await?;
        let journal = machine.shard().journal().clone();
        let repairer = repair::build_segment_repairer(
            self.router.clone(),
            self.environment.executor.clone(),
            id,
            journal,
        );
        let log_time = self.router.clocks().log_time().clone();
        let machine = machine
            .with_apply_observer(self.environment.apply_observer.clone())
            .with_repairer(repairer)
            .with_log_time(log_time);
        let failures = self.router.failed_command_registry().for_shard(shard.group);
        let machine = machine.with_failures(failures);
        let handles = machine.handles();
        let tracker = machine.shared_cross_shard_outcomes();
        let group = ReplicationGroup::start(&self.group_context(), id, machine).await?;
        self.raft_groups.add(group.clone());
        let rank = shard.bootstrap_nodes.iter().position(|node| *node == self.config.node_id);
        if let Some(rank) = rank.filter(|_| !shard.is_copied_from_parent) {
            let address = |node: &u64| {
                let entry = directory.node_entry(NodeId(*node));
                entry.map(|entry| (NodeId(*node), Peer { address: entry.peer_address.clone() }))
            };
            let members: Members = shard.bootstrap_nodes.iter().filter_map(address).collect();
            tokio::spawn(bootstrap_staggered(group.clone(), members, rank));
        }
        let shard_path = |data: &PathBuf| data.join(shard_dir(shard.group)).join("lookup");
        let lookup = self
            .environment
            .secondary_index_dir
            .as_ref()
            .map(|data| Arc::new(Lookup::new(&shard_path(data))));
        let (node, disk_space) = (self.config.node_id(), self.log_writer.disk_space().clone());
        let indexes = lookup.as_ref().map(Arc::downgrade);
        let proposer = Proposer::start(group, handles, node, &self.environment, disk_space, indexes);
        self.router.start_serving_shard(id, proposer.clone());
        if let Some(lookup) = lookup {
            let previous = index_tasks.remove(&id);
            let maintenance = maintain_indexes(self.router.clone(), proposer.clone(), lookup, previous);
            index_tasks.insert(id, tokio::spawn(maintenance));
        }
        tokio::spawn(repair::run_shard_scrubber(self.router.clone(), proposer.clone(), self.started_at));
        tokio::spawn(run_page_scrubber(self.router.clone(), proposer.clone()));
        CrossShardDriver::start(self.router.clone(), proposer, tracker);
        Ok(ShardStartOutcome::Started)
    }
}

/// Describes why a shard failed to start, without stating that its group has stopped.
fn start_failure_cause(error: &NodeError) -> String {
    if let NodeError::Replication(GroupError::Stopped(cause)) = error {
        cause.clone()
    } else {
        error.to_string()
    }
}

/// Bootstraps the group on the first bootstrap node, so that two nodes do not start an election at once. The
/// others wait their turn in case it is down.
async fn bootstrap_staggered(group: ReplicationGroup<ShardMachine>, members: Members, rank: usize) {
    let delay = BOOTSTRAP_STAGGER.saturating_mul(u32::try_from(rank).unwrap_or(u32::MAX));
    let bootstrapped = group.wait_for_status(delay, |status| !status.voters.is_empty()).await;
    if bootstrapped.is_err()
        && let Err(error) = group.bootstrap(&members).await
    {
        tracing::error!(group = group.id().0, fault = %error, "cannot bootstrap the shard");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_during_replay_is_reduced_to_its_cause() {
        let error = NodeError::from(GroupError::Stopped("segment 0 is missing".to_owned()));
        assert_eq!(start_failure_cause(&error), "segment 0 is missing");
    }
}
