//! This node's replica of a group, independent of the state machine type.
//!
//! Its futures are boxed, so that the large replication code is compiled here once rather than in every crate
//! that defines a state machine.

mod disk_stall;
mod log_extent;
mod stop;

pub use log_extent::LogExtent;

use crate::adapter::StateMachineAdapter;
use crate::clock::{self, HeartbeatTimer};
use crate::codec::membership_limit_violation;
use crate::context::{GroupContext, RaftTiming};
use crate::durability_lag::{DurabilityLag, LastSlowDiskTransfer};
use crate::idle::HeartbeatActivity;
use crate::inbox::SnapshotInbox;
use crate::learner_pacing::LearnerPacing;
use crate::lease::LeaderContact;
use crate::log::{GroupLog, leader_missing_entries_message};
use crate::log_compaction::purge_pinning_entries;
#[cfg(feature = "mutations")]
use crate::mutations::{self, InjectableBug};
use crate::network::{MetricsSlot, PeerClientFactory};
use crate::replay::ReplayBacklog;
use crate::state_machine::{StateMachine, StateMachineHandle};
use crate::status::{GroupError, GroupStatus, no_quorum_error};
use crate::types::{
    CommittedEntry, CommittedLeader, ENTRY_BATCH_BYTES_MAX, EntryBatch, GroupId, LogId, LogPosition,
    MachineResponse, Members, Peer, RaftTypes, Vote,
};
use crate::write_timer::WriteTimer;
use fen_net::NodeId;
use fen_store::disk_space::DiskSpace;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{
    ClientWriteError, ForwardToLeader, InitializeError, LinearizableReadError, RaftError,
};
use openraft::impls::OneshotResponder;
use openraft::metrics::RaftServerMetrics;
use openraft::{ChangeMembers, Config, Raft, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use stop::StopFlag;
use tokio::sync::{Mutex, MutexGuard, watch};

/// The retry interval for a due snapshot that is blocked by the previous one.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// This node's replica of a group: proposals, membership changes and status. Cheap to clone.
#[derive(Clone)]
pub struct Replica {
    pub(crate) group_id: GroupId,
    node: NodeId,
    pub(crate) raft: Raft<RaftTypes, StateMachineAdapter>,
    pub(crate) state_machine_handle: StateMachineHandle,
    /// Whether the replica is stalled by a full or hung disk.
    pub(crate) disk_stalled: watch::Receiver<bool>,
    is_election_enabled: watch::Sender<bool>,
    disk_space: DiskSpace,
    write_timer: WriteTimer,
    pub(crate) last_slow_disk_transfer: LastSlowDiskTransfer,
    /// The number of requests that this replica has redirected without knowing the leader.
    redirect_count: Arc<AtomicUsize>,
    /// Held by a proposal while it waits for the log writer or a quorum. The lock is fair, so the proposals of one task
    /// keep their order. A standby site skips an entry that has overtaken another, and repeats its round.
    proposal_turn: Arc<Mutex<()>>,
    pub(crate) log: GroupLog,
    pub(crate) leader_contact: LeaderContact,
    /// The source of heartbeats while this replica is the leader.
    pub(crate) heartbeat_activity: HeartbeatActivity,
    /// The reason why this replica halted itself.
    halt_reason: Arc<OnceLock<String>>,
    pub(crate) stop_flag: StopFlag,
}

/// An in-flight request to a replica.
pub(crate) type ReplicaFuture<'a, T> = BoxFuture<'a, Result<T, GroupError>>;

impl Replica {
    pub(crate) fn start<'s>(
        context: &'s GroupContext<'_>,
        group_id: GroupId,
        machine: Box<dyn StateMachine>,
    ) -> ReplicaFuture<'s, Self> {
        Box::pin(async move {
            let replay = Arc::new(ReplayBacklog::with_limit(context.replay_bytes_max));
            let (executor, name) = (context.log_writer.executor(), format!("fen-machine-{}", group_id.0));
            let can_defer_commit_notice = machine.commit_deferral_predicate();
            let (adapter, state_machine_handle) =
                StateMachineAdapter::start(executor, &name, machine, replay.clone())
                    .map_err(group_stopped_error)?;
            let mut log = context.log_writer.group_log(group_id);
            log.learner_pacing =
                (group_id == GroupId::DIRECTORY).then(|| LearnerPacing::new(can_defer_commit_notice));
            let (peer_connections, executor, heartbeat_activity) =
                (context.peer_connections.clone(), executor.clone(), HeartbeatActivity::default());
            let metrics = MetricsSlot::default();
            let network = PeerClientFactory {
                group: group_id,
                peer_connections: peer_connections.clone(),
                executor,
                log_tail: log.tail(),
                heartbeat_activity: heartbeat_activity.clone(),
                can_defer_commit_notice,
                metrics: metrics.clone(),
                learner_pacing: log.learner_pacing.clone(),
            };
            let config = Arc::new(build_raft_config(context)?);
            let stalled = log.stalled();
            let raft = match Raft::new(context.node.0, config, network, log.clone(), adapter).await {
                Ok(raft) => raft,
                Err(error) => {
                    return Err(start_error(&state_machine_handle, group_stopped_error(error)).await);
                }
            };
            metrics.get_or_init(|| raft.metrics());
            let lease = Duration::from_millis(context.timing.election_timeout_ms_max);
            let leader_contact = LeaderContact::new(context.log_writer.opened_at(), lease);
            let last_slow_disk_transfer = context.log_writer.last_slow_disk_transfer().clone();
            let is_election_enabled = watch::Sender::new(true);
            let clock = HeartbeatTimer {
                group: group_id,
                raft: raft.clone(),
                leader_contact: leader_contact.clone(),
                heartbeat_activity: heartbeat_activity.clone(),
                idle_groups: context.log_writer.idle_groups().clone(),
                peer_connections,
                timing: context.timing,
                disk_stalled: stalled.clone(),
                is_election_enabled: is_election_enabled.subscribe(),
                disk_space: context.log_writer.disk_space().clone(),
                log_tail: log.tail(),
                durability_lag: DurabilityLag::default(),
                yielded_term: None,
                last_slow_disk_transfer: last_slow_disk_transfer.clone(),
            };
            tokio::spawn(clock.run_until_stopped());
            let replica = Self {
                group_id,
                node: context.node,
                raft,
                state_machine_handle,
                disk_stalled: stalled,
                is_election_enabled,
                disk_space: context.log_writer.disk_space().clone(),
                write_timer: context.log_writer.write_timer().clone(),
                last_slow_disk_transfer,
                redirect_count: Arc::default(),
                proposal_turn: Arc::default(),
                log,
                leader_contact,
                heartbeat_activity,
                halt_reason: Arc::default(),
                stop_flag: StopFlag::default(),
            };
            tokio::spawn(snapshot_loop(replica.clone(), replay, context.snapshot_inbox.clone()));
            tokio::spawn(purge_pinning_entries(
                replica.raft.clone(),
                replica.log.clone(),
                context.log_writer.watch_usage(),
                context.replay_bytes_max,
            ));
            Ok(replica)
        })
    }

    /// Returns the group's id.
    pub fn id(&self) -> GroupId {
        self.group_id
    }

    /// Bootstraps the group with the given voters. Succeeds without effect if it is already initialised.
    pub fn bootstrap(&self, members: &Members) -> ReplicaFuture<'_, ()> {
        let nodes: BTreeMap<u64, Peer> = members.iter().map(|(node, peer)| (node.0, peer.clone())).collect();
        Box::pin(async move {
            if let Some(reason) =
                nodes.values().find_map(|peer| membership_limit_violation(nodes.len(), peer))
            {
                return Err(GroupError::Rejected(reason));
            }
            match self.raft.initialize(nodes).await {
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
                Err(RaftError::APIError(error)) => Err(GroupError::Rejected(error.to_string())),
                Err(RaftError::Fatal(error)) => Err(group_stopped_error(error)),
            }
        })
    }

    /// Waits for a recent quorum acknowledgement. The Raft library on a leader accepts no writes without one,
    /// and an idle group has none.
    async fn wake_and_await_quorum(&self) {
        if self.heartbeat_activity.is_awake() {
            return;
        }
        if self.heartbeat_activity.wake() {
            // If Raft has stopped, the next request reports that.
            let _stopped = self.raft.trigger().heartbeat().await;
        }
        let (mut metrics, lease) = (self.raft.metrics(), self.leader_contact.lease_duration);
        let ready = async {
            while !clock::can_respond_without_waiting(&metrics.borrow_and_update(), lease) {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        let _timed_out = tokio::time::timeout(lease, ready).await;
    }

    /// Appends an entry batch to the log. Resolves once it is durable on a quorum and applied on this node.
    pub fn propose(&self, entry_batch: EntryBatch) -> ReplicaFuture<'_, MachineResponse> {
        self.propose_in_term(entry_batch, None)
    }

    /// Like [`Self::propose`], but with a `required_term` it returns [`GroupError::NotLeader`] unless this node is the leader
    /// in that term. The check and the append are atomic. The error names this node if it is the leader in a later term.
    ///
    /// Proposals with a term are logged in the order of these calls, whichever task awaits them first. Later proposals can
    /// wait until the returned future is polled or dropped.
    pub fn start_proposal(
        &self,
        entry_batch: EntryBatch,
        required_term: Option<u64>,
    ) -> impl Future<Output = Result<MachineResponse, GroupError>> + Send + use<> {
        let replica = self.clone();
        let proposal = async move { replica.propose_in_term(entry_batch, required_term).await };
        if required_term.is_none() {
            return Either::Left(proposal);
        }
        // The first poll queues the proposal for its turn. An exhausted task budget would prevent that.
        let mut proposal = proposal.boxed();
        let early_result = tokio::task::coop::unconstrained(&mut proposal).now_or_never();
        Either::Right(early_result.map_or(proposal, |result| std::future::ready(result).boxed()))
    }

    fn propose_in_term(
        &self,
        entry_batch: EntryBatch,
        required_term: Option<u64>,
    ) -> ReplicaFuture<'_, MachineResponse> {
        Box::pin(async move {
            if entry_batch.body.len() > ENTRY_BATCH_BYTES_MAX {
                let reason = format!("entry batch of {} bytes is too large", entry_batch.body.len());
                return Err(GroupError::Rejected(reason));
            }
            let turn = self.proposal_turn.lock().await;
            self.wait_for_log_writer().await?;
            let result = self.unless_stalled(self.write(entry_batch, required_term, turn)).await;
            result.unwrap_or(Err(GroupError::LeadershipLost))
        })
    }

    fn write<'a>(
        &'a self,
        entry_batch: EntryBatch,
        required_term: Option<u64>,
        turn: MutexGuard<'a, ()>,
    ) -> ReplicaFuture<'a, MachineResponse> {
        Box::pin(async move {
            self.wake_and_await_quorum().await;
            let Some(term) = required_term else {
                drop(turn);
                return Ok(self.raft.client_write(entry_batch).await.map_err(write_error)?.data);
            };
            let (responder, response) = OneshotResponder::<RaftTypes, _>::new_pair();
            let write = self.raft.write(entry_batch).with_leader(CommittedLeader::new(term));
            write.responder(responder).await.map_err(group_stopped_error)?;
            // Raft has queued the entry, so no later proposal can overtake it.
            drop(turn);
            let result = response.await.map_err(group_stopped_error)?;
            Ok(result.map_err(|error| write_error(RaftError::APIError(error)))?.data)
        })
    }

    /// Confirms the leadership with a quorum, waits until the entries committed so far are applied, and returns the index of
    /// the last.
    async fn confirm_leadership(&self) -> Result<u64, GroupError> {
        let confirmed = self.unless_stalled(self.raft.ensure_linearizable(ReadPolicy::ReadIndex)).await;
        let confirmed = confirmed.ok_or_else(|| self.unknown_leader_error())?;
        let confirmed =
            confirmed.map_err(|error| read_error(error, &self.raft.server_metrics().borrow_watched()))?;
        Ok(confirmed.index())
    }

    /// Waits until a local read is linearizable.
    pub(crate) fn prepare_linearizable_read(&self) -> ReplicaFuture<'_, ()> {
        Box::pin(async move {
            #[cfg(feature = "mutations")]
            if mutations::is_injected(InjectableBug::StaleRead) && self.status().is_leader {
                return Ok(());
            }
            self.confirm_leadership().await.map(drop)
        })
    }

    /// Returns the log index that a read starting now must wait for, confirmed by a quorum. Leader only.
    pub fn read_index(&self) -> ReplicaFuture<'_, u64> {
        Box::pin(async move {
            let confirmed = self.confirm_leadership().await?;
            // The published status can lag behind acknowledged writes, so it is not enough by itself.
            let applied = self.status().last_applied.map_or(0, |position| position.index);
            Ok(applied.max(confirmed))
        })
    }

    /// Like [`Self::read_index`], for a read of state that deferrable entries do not change
    /// ([`StateMachine::commit_deferral_predicate`]). In the cluster directory, the index can exclude such entries,
    /// which learners receive seconds later.
    pub fn urgent_read_index(&self) -> ReplicaFuture<'_, u64> {
        Box::pin(async move {
            let index = self.read_index().await?;
            Ok(self.log.learner_pacing.as_ref().map_or(index, |pacing| pacing.cap_read_index(index)))
        })
    }

    /// Adds a learner, which receives the log but does not vote. Resolves once it has caught up.
    pub fn add_learner(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.add_replica(node, peer, true)
    }

    /// Adds a learner, which receives the log but does not vote. Resolves immediately; the learner catches up
    /// in the background.
    pub fn add_learner_nowait(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.add_replica(node, peer, false)
    }

    fn add_replica(&self, node: NodeId, peer: Peer, blocking: bool) -> ReplicaFuture<'_, ()> {
        Box::pin(async move {
            let status = self.status();
            let others = status.voters.iter().chain(&status.learners).filter(|replica| **replica != node);
            if let Some(reason) = membership_limit_violation(others.count() + 1, &peer) {
                return Err(GroupError::Rejected(reason));
            }
            self.wake_and_await_quorum().await;
            self.raft.add_learner(node.0, peer, blocking).await.map(|_| ()).map_err(write_error)
        })
    }

    /// Replaces the set of voters. All given nodes must already be replicas. Other voters become learners, so
    /// that they receive the entry that removes their vote.
    pub fn set_voters(&self, voters: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let voters = voters.into_iter().map(|node| node.0).collect();
        self.change_membership(ChangeMembers::ReplaceAllVoters(voters))
    }

    /// Removes learners from the group.
    pub fn remove_learners(&self, learners: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let learners = learners.into_iter().map(|node| node.0).collect();
        self.change_membership(ChangeMembers::RemoveNodes(learners))
    }

    fn change_membership(&self, change: ChangeMembers<u64, Peer>) -> ReplicaFuture<'_, ()> {
        Box::pin(async move {
            self.wake_and_await_quorum().await;
            let retain_as_learners = true;
            self.raft.change_membership(change, retain_as_learners).await.map(|_| ()).map_err(write_error)
        })
    }

    /// Transfers leadership to the given node. Does nothing if that node is already the leader.
    pub fn transfer_leadership(&self, to: NodeId) -> ReplicaFuture<'_, ()> {
        Box::pin(async move {
            let status = self.status();
            // A leader that is transferring leadership accepts no writes until another is elected. A transfer
            // to itself would never end.
            if status.is_leader && status.leader == Some(to) {
                return Ok(());
            }
            self.wake_and_await_quorum().await;
            self.raft.trigger().transfer_leader(to.0).await.map_err(group_stopped_error)
        })
    }

    /// Sets whether this replica may start elections. It follows and votes regardless.
    pub fn set_election_enabled(&self, enabled: bool) {
        self.is_election_enabled.send_if_modified(|current| std::mem::replace(current, enabled) != enabled);
    }

    /// Returns consecutive committed entries starting at `from`, up to the limit of one read, or none if
    /// there are none yet. If this node's log starts later, so does the result. Every entry batch
    /// acknowledged on this node is included, even though the group's status reflects it slightly later.
    pub fn read_committed_entries(&self, from: u64) -> ReplicaFuture<'_, Vec<CommittedEntry>> {
        Box::pin(async move {
            let end = self.log.last_committed().map_or(0, |position| position.index + 1);
            let entries = self.log.read(from, end).await?;
            Ok(entries.iter().map(CommittedEntry::from_raft_entry).collect())
        })
    }

    /// Returns the index of the first entry that this node's log still retains.
    pub fn first_log_index(&self) -> u64 {
        self.log.first_index()
    }

    /// Records that entries up to `through` are archived, so the log no longer has to retain them for the
    /// archive.
    pub fn mark_archived(&self, through: u64) {
        self.log.release_retention_through(through);
    }

    /// Returns whether this node leads the group and the group has no traffic, so its heartbeats are
    /// coalesced with those of other groups.
    pub fn is_idle(&self) -> bool {
        self.heartbeat_activity.is_idle()
    }

    /// Returns the time since this node last transferred the leadership of any group because its disk was behind its followers'.
    pub fn time_since_slow_disk_transfer(&self) -> Option<Duration> {
        self.last_slow_disk_transfer.elapsed()
    }

    /// Triggers a snapshot immediately.
    pub fn trigger_snapshot(&self) -> ReplicaFuture<'_, ()> {
        Box::pin(async move { self.raft.trigger().snapshot().await.map_err(group_stopped_error) })
    }

    pub(crate) fn is_running(&self) -> bool {
        self.halt_reason.get().is_none() && self.raft.metrics().borrow_watched().running_state.is_ok()
    }

    /// Returns whether this replica has stopped and can be replaced. That excludes a replica that has halted because its
    /// leader lacks committed entries: it may hold their only copy.
    pub fn has_failed(&self) -> bool {
        // A halt sets its reason before it stops the Raft library, so the reason is read last.
        !self.is_running() && self.halt_reason.get().is_none()
    }

    /// Returns the group's current status.
    pub fn status(&self) -> GroupStatus {
        let mut status = status_from_metrics(&self.raft.metrics().borrow_watched());
        if status.is_leader && self.is_stalled_follower() {
            (status.is_leader, status.leader) = (false, None);
        }
        GroupStatus { stop_reason: self.halt_reason.get().cloned().or(status.stop_reason), ..status }
    }

    /// Returns the `term` and the `leader` of [`Self::status`], without building the rest.
    pub fn term_and_leader(&self) -> (u64, Option<NodeId>) {
        let metrics = self.raft.metrics();
        let (term, leader, is_leader) = {
            let metrics = metrics.borrow_watched();
            (metrics.current_term, metrics.current_leader, metrics.state == ServerState::Leader)
        };
        (term, leader.map(NodeId).filter(|_| !(is_leader && self.is_stalled_follower())))
    }

    /// Returns the term to pass to [`Self::start_proposal`], if Raft last reported this replica as the leader. It remains
    /// set after the replica has failed, or was deposed while blocked on its disk. The proposal then returns the cause.
    pub fn leader_term(&self) -> Option<u64> {
        term_if_leader(&self.raft.server_metrics().borrow_watched())
    }

    /// Returns the current term if this replica is the leader and can act as one. Agrees with [`GroupStatus::is_leader`], but is
    /// cheaper than [`Self::status`].
    pub fn active_leader_term(&self) -> Option<u64> {
        self.leader_term().filter(|_| self.is_running() && !self.is_stalled_follower())
    }

    /// Waits until [`Self::leader_term`] differs from `known`.
    pub fn wait_for_leader_term_change(&self, known: Option<u64>) -> BoxFuture<'_, ()> {
        let mut server = self.raft.server_metrics();
        Box::pin(async move {
            while term_if_leader(&server.borrow_and_update()) == known {
                if server.changed().await.is_err() {
                    return std::future::pending().await;
                }
            }
        })
    }

    /// Waits until the group's status satisfies the predicate.
    pub fn wait_for_status<'a>(
        &'a self,
        timeout: Duration,
        mut predicate: impl FnMut(&GroupStatus) -> bool + Send + 'a,
    ) -> ReplicaFuture<'a, GroupStatus> {
        let mut metrics = self.raft.metrics();
        let waiting = async move {
            loop {
                let current = status_from_metrics(&metrics.borrow_and_update());
                if predicate(&current) {
                    return Ok(current);
                }
                metrics.changed().await.map_err(group_stopped_error)?;
            }
        };
        Box::pin(async move {
            tokio::time::timeout(timeout, waiting).await.map_err(|_| GroupError::Timeout(timeout))?
        })
    }

    /// Halts the replica if following this leader would truncate committed entries, based on the log
    /// positions and commit index that the leader reports.
    pub(crate) fn verify_leader_log(
        &self,
        vote: &Vote,
        leader_commit: Option<LogId>,
        log: impl IntoIterator<Item = LogPosition>,
    ) -> io::Result<()> {
        if let Some(reason) = self.halt_reason.get() {
            return Err(io::Error::other(reason.clone()));
        }
        let tail = self.log.tail();
        let missing = tail.lock_state().first_entry_missing_on_leader(
            vote.leader_id,
            leader_commit.map(LogPosition::from_log_id),
            log,
        );
        let Some(missing) = missing else { return Ok(()) };
        let committed = tail.last_committed().map_or(0, |position| position.index);
        let reason = leader_missing_entries_message(committed, missing.index);
        if self.halt_reason.set(reason.clone()).is_ok() {
            tracing::error!(group = self.group_id.0, %reason, "replica halted");
            let raft = self.raft.clone();
            tokio::spawn(async move { raft.shutdown().await });
        }
        Err(io::Error::other(reason))
    }

    /// Stops the group on this node. Its log is retained.
    pub fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // After a failure, requests must finish and report it. One of them may also be joining the library's task,
            // which is not cancellation safe.
            if self.is_running() {
                self.stop_flag.set();
            }
            // A task that panicked has also stopped.
            let _stopped = self.raft.shutdown().await;
        })
    }
}

/// Triggers a snapshot whenever the log since the last one has grown long. Runs on every replica until the
/// group stops.
async fn snapshot_loop(
    Replica { group_id, raft, .. }: Replica,
    replay: Arc<ReplayBacklog>,
    inbox: SnapshotInbox,
) {
    let mut server = raft.server_metrics();
    loop {
        tokio::select! {
            () = replay.limit_reached() => {}
            changed = server.changed() => match changed {
                Ok(()) => continue,
                Err(_stopped) => return,
            }
        }
        // Snapshots are built one at a time, and triggers during a build are ignored, so retry until the next
        // one starts. Success shows in the replay at the next start, and failure in the group's status.
        while replay.is_over_limit() {
            let _triggered = raft.trigger().snapshot().await;
            if matches!(
                tokio::time::timeout(SNAPSHOT_RETRY_INTERVAL, server.changed()).await,
                Ok(Err(_stopped))
            ) {
                return;
            }
        }
        // A replica that builds its own snapshots needs no leftover received parts. Any that remain are
        // removed with the next snapshot.
        let _result = inbox.clear(group_id).await;
    }
}

/// Returns the library's heartbeat interval. The heartbeat clock sends the heartbeats, so this mainly sets how long the
/// library waits for a response. A later one renews no lease and confirms no read.
fn heartbeat_timeout_ms(timing: RaftTiming) -> u64 {
    // The next heartbeat waits for this one, and must still be sent well within the election timeout.
    let allowed_ms = timing.election_timeout_ms_min.saturating_mul(4) / 5;
    timing.heartbeat_ms.saturating_mul(2).min(allowed_ms).max(timing.heartbeat_ms)
}

fn build_raft_config(context: &GroupContext<'_>) -> Result<Config, GroupError> {
    let timing = context.timing;
    let config = Config {
        cluster_name: "fen".to_owned(),
        heartbeat_interval: heartbeat_timeout_ms(timing),
        election_timeout_min: timing.election_timeout_ms_min,
        election_timeout_max: timing.election_timeout_ms_max,
        install_snapshot_timeout: 120_000,
        // These only limit the entry count. The log limits the bytes that it returns.
        max_payload_entries: 256,
        max_append_entries: Some(256),
        // Snapshots are triggered by log bytes, and are sent to followers whose entries are purged, not to
        // slow ones.
        replication_lag_threshold: u64::MAX / 4,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: context.retained_log_entries,
        purge_batch_size: 1,
        enable_pre_vote: Some(true),
        // The heartbeat clock sends the heartbeats, and allows elections when they can be due.
        enable_tick: false,
        enable_elect: false,
        // The heartbeat clock handles this. The library does not see the responses to an idle group's
        // heartbeats, and would pause on waking.
        quorum_loss_probe_interval: None,
        // A restarted leader must win an election like any other replica. Entries are sent before they are
        // durable on the leader, so followers may hold entries that it lost in a power failure. In the same
        // term it would write different entries at those indexes.
        enable_leader_restore: Some(false),
        // Resend entries to a follower that lost data it had acknowledged. Otherwise the library would wait
        // for it forever.
        allow_log_reversion: Some(true),
        ..Config::default()
    };
    #[cfg(feature = "mutations")]
    let config = Config {
        enable_leader_restore: Some(mutations::is_injected(InjectableBug::LeaderRestored)),
        ..config
    };
    config.validate().map_err(|error| GroupError::Rejected(error.to_string()))
}

fn term_if_leader(server: &RaftServerMetrics<RaftTypes>) -> Option<u64> {
    (server.state == ServerState::Leader).then_some(server.vote.leader_id.term)
}

fn status_from_metrics(metrics: &RaftMetrics<RaftTypes>) -> GroupStatus {
    let last = metrics.last_log_index;
    // The library includes the leader among its replication targets.
    let own_id = metrics.id;
    let others = metrics.replication.iter().flatten().filter(move |(node, _)| **node != own_id);
    let lag = others.clone().map(|(node, matching)| {
        let matched = matching.as_ref().map_or(0, |id| id.index + 1);
        (NodeId(*node), last.map_or(0, |last| last + 1).saturating_sub(matched))
    });
    let unacknowledged = others.filter(|(_, matching)| matching.is_none());
    let membership = metrics.membership_config.membership();
    GroupStatus {
        leader: metrics.current_leader.map(NodeId),
        stop_reason: metrics.running_state.as_ref().err().map(ToString::to_string),
        term: metrics.current_term,
        is_leader: metrics.state == ServerState::Leader,
        last_log_index: last,
        last_applied: metrics.last_applied.map(LogPosition::from_log_id),
        last_purged: metrics.purged.map(LogPosition::from_log_id),
        voters: membership.voter_ids().map(NodeId).collect(),
        next_voters: membership
            .get_joint_config()
            .get(1)
            .map(|next| next.iter().copied().map(NodeId).collect()),
        is_membership_committed: metrics.membership_config.log_id()
            == metrics.committed_membership_config.log_id(),
        learners: membership.non_write_voter_ids().map(NodeId).collect(),
        lag_entries_by_replica: lag.collect(),
        replicas_without_ack: unacknowledged.map(|(node, _)| NodeId(*node)).collect(),
    }
}

/// Returns the reason why a replica did not start. The state machine's own error is preferred, because the Raft library
/// wraps it in a description of its internal types.
async fn start_error(state_machine: &StateMachineHandle, raft_error: GroupError) -> GroupError {
    state_machine.first_error().await.map_or(raft_error, group_stopped_error)
}

pub(crate) fn group_stopped_error(error: impl std::fmt::Display) -> GroupError {
    GroupError::Stopped(error.to_string())
}

fn not_leader(forward: ForwardToLeader<RaftTypes>) -> GroupError {
    let leader = forward.leader_id.map(NodeId).zip(forward.leader_node);
    GroupError::NotLeader { leader }
}

fn write_error(error: RaftError<RaftTypes, ClientWriteError<RaftTypes>>) -> GroupError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => not_leader(forward),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => GroupError::LeadershipLost,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            GroupError::Rejected(error.to_string())
        }
        RaftError::APIError(ClientWriteError::PreconditionFailed(error)) => {
            GroupError::Rejected(error.to_string())
        }
        RaftError::Fatal(error) => group_stopped_error(error),
    }
}

fn read_error(
    error: RaftError<RaftTypes, LinearizableReadError<RaftTypes>>,
    metrics: &RaftServerMetrics<RaftTypes>,
) -> GroupError {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => not_leader(forward),
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(error)) => {
            no_quorum_error(metrics.membership_config.membership().voter_ids(), &error.got)
        }
        RaftError::Fatal(error) => group_stopped_error(error),
    }
}

impl From<io::Error> for GroupError {
    fn from(error: io::Error) -> Self {
        group_stopped_error(error)
    }
}
