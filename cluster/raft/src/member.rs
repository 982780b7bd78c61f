//! This node's part in a group, whatever its machine.
//!
//! What it is asked is boxed: so the replication, which is large, is compiled here and not once more with each crate that has a
//! machine of its own.

use crate::adapter::Adapter;
use crate::any_answer::MachineView;
use crate::clock::{self, HeartbeatClock};
use crate::idle::Activity;
use crate::inbox::Inbox;
use crate::lease::Heard;
use crate::log::{GroupLog, lacking_leader};
use crate::machine::{Look, MachineHandle, StateMachine};
use crate::network::Network;
#[cfg(feature = "planted")]
use crate::planted::{self, Bug};
use crate::replay::Replay;
use crate::site::Site;
use crate::status::{GroupFault, GroupStatus};
use crate::words::{
    Committed, ENTRY_BATCH_BYTES_MAX, EntryBatch, GroupId, LogId, LogPlace, MachineAnswer, Peer, Types, Vote,
};
use fen_net::NodeId;
use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{
    ClientWriteError, ForwardToLeader, InitializeError, LinearizableReadError, RaftError,
};
use openraft::{ChangeMembers, Config, Raft, RaftMetrics, ReadPolicy, ServerState, SnapshotPolicy};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// How long a snapshot that is due may wait behind the one before.
const SNAPSHOT_ASKED_AGAIN: Duration = Duration::from_secs(1);

/// See the module.
#[derive(Clone)]
pub(crate) struct Member {
    pub(crate) id: GroupId,
    pub(crate) raft: Raft<Types, Adapter>,
    pub(crate) desk: MachineHandle,
    /// Whether it stands still, for the disk is full.
    pub(crate) held_up: watch::Receiver<bool>,
    pub(crate) log: GroupLog,
    pub(crate) heard: Heard,
    /// Who sends heartbeats where this member leads.
    pub(crate) activity: Activity,
    /// Why this member has stopped by itself.
    halted: Arc<OnceLock<String>>,
}

/// What a member was asked, under way.
pub(crate) type MemberFuture<'a, T> = BoxFuture<'a, Result<T, GroupFault>>;

impl Member {
    pub(crate) fn start<'s>(
        site: &'s Site<'_>,
        id: GroupId,
        machine: Box<dyn StateMachine>,
    ) -> MemberFuture<'s, Self> {
        Box::pin(async move {
            let replay = Arc::new(Replay::up_to(site.replay_bytes_max));
            let (executor, name) = (site.log_writer.executor(), format!("fen-machine-{}", id.0));
            let (adapter, desk) =
                Adapter::start(executor, &name, machine, replay.clone()).map_err(stopped)?;
            let log = site.log_writer.group(id);
            let (links, executor, activity) = (site.links.clone(), executor.clone(), Activity::default());
            let network = Network {
                group: id,
                links: links.clone(),
                executor,
                tail: log.tail(),
                activity: activity.clone(),
            };
            let config = Arc::new(config(site)?);
            let held_up = log.held_up();
            let raft =
                Raft::new(site.node.0, config, network, log.clone(), adapter).await.map_err(stopped)?;
            let lease = Duration::from_millis(site.tempo.election_ms_max);
            let heard = Heard::nobody(site.log_writer.opened_at(), lease);
            let clock = HeartbeatClock {
                group: id,
                raft: raft.clone(),
                heard: heard.clone(),
                activity: activity.clone(),
                idle_groups: site.log_writer.idle_groups().clone(),
                links,
                tempo: site.tempo,
                held_up: held_up.clone(),
            };
            tokio::spawn(clock.keep());
            let member = Self { id, raft, desk, held_up, log, heard, activity, halted: Arc::default() };
            tokio::spawn(make_state_snapshots(member.clone(), replay, site.inbox.clone()));
            Ok(member)
        })
    }

    pub(crate) fn found(&self, nodes: BTreeMap<u64, Peer>) -> MemberFuture<'_, ()> {
        Box::pin(async move {
            match self.raft.initialize(nodes).await {
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
                Err(RaftError::APIError(fault)) => Err(GroupFault::Refused(fault.to_string())),
                Err(RaftError::Fatal(fault)) => Err(stopped(fault)),
            }
        })
    }

    /// A leader's library takes nothing in that has not heard from a majority lately, as in an idle group: waits until it has.
    async fn wake(&self) {
        if self.activity.is_awake() {
            return;
        }
        if self.activity.wake() {
            // One that has stopped says so to what it is asked next.
            let _stopped = self.raft.trigger().heartbeat().await;
        }
        let (mut metrics, lease) = (self.raft.metrics(), self.heard.lease);
        let ready = async {
            while !clock::is_ready(&metrics.borrow_and_update(), lease) {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        let _late = tokio::time::timeout(lease, ready).await;
    }

    pub(crate) fn propose(&self, entry_batch: EntryBatch) -> MemberFuture<'_, MachineAnswer> {
        Box::pin(async move {
            if entry_batch.body.len() > ENTRY_BATCH_BYTES_MAX {
                let reason = format!("an entry batch of {} bytes", entry_batch.body.len());
                return Err(GroupFault::Refused(reason));
            }
            self.wake().await;
            Ok(self.raft.client_write(entry_batch).await.map_err(write_fault)?.data)
        })
    }

    pub(crate) fn read(&self, look: Look) -> MemberFuture<'_, MachineView> {
        Box::pin(async move {
            #[cfg(feature = "planted")]
            if planted::is_here(Bug::StaleRead) && self.status().leads {
                return self.peek(look).await;
            }
            self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.map_err(read_fault)?;
            self.peek(look).await
        })
    }

    pub(crate) fn peek(&self, look: Look) -> MemberFuture<'_, MachineView> {
        Box::pin(async move { self.desk.read(look).await.map_err(stopped) })
    }

    pub(crate) fn read_index(&self) -> MemberFuture<'_, u64> {
        Box::pin(async move {
            self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.map_err(read_fault)?;
            // What the leader has applied by then is at least as much.
            Ok(self.status().applied.map_or(0, |place| place.index))
        })
    }

    pub(crate) fn add_learner(&self, node: NodeId, peer: Peer, waits: bool) -> MemberFuture<'_, ()> {
        Box::pin(async move {
            self.wake().await;
            self.raft.add_learner(node.0, peer, waits).await.map(|_| ()).map_err(write_fault)
        })
    }

    /// Who leaves goes on as a learner where it is kept.
    pub(crate) fn change(&self, change: ChangeMembers<u64, Peer>, keeps: bool) -> MemberFuture<'_, ()> {
        Box::pin(async move {
            self.wake().await;
            self.raft.change_membership(change, keeps).await.map(|_| ()).map_err(write_fault)
        })
    }

    pub(crate) fn transfer_leadership(&self, to: NodeId) -> MemberFuture<'_, ()> {
        Box::pin(async move {
            let status = self.status();
            // A leader that hands over takes nothing in until another one is elected: where it is asked for itself, that is never.
            if status.leads && status.leader == Some(to) {
                return Ok(());
            }
            self.wake().await;
            self.raft.trigger().transfer_leader(to.0).await.map_err(stopped)
        })
    }

    pub(crate) fn may_lead(&self, may: bool) {
        self.raft.runtime_config().elect(may);
    }

    pub(crate) fn committed(&self, from: u64) -> MemberFuture<'_, Vec<Committed>> {
        Box::pin(async move {
            let end = self.log.committed().map_or(0, |place| place.index + 1);
            let entries = self.log.read(from, end).await?;
            Ok(entries.iter().map(Committed::of).collect())
        })
    }

    pub(crate) fn make_state_snapshot(&self) -> MemberFuture<'_, ()> {
        Box::pin(async move { self.raft.trigger().snapshot().await.map_err(stopped) })
    }

    pub(crate) fn runs(&self) -> bool {
        self.halted.get().is_none() && self.raft.metrics().borrow_watched().running_state.is_ok()
    }

    pub(crate) fn status(&self) -> GroupStatus {
        let status = status(&self.raft.metrics().borrow_watched());
        GroupStatus { stopped: self.halted.get().cloned().or(status.stopped), ..status }
    }

    pub(crate) fn wait_for<'a>(
        &'a self,
        patience: Duration,
        wanted: &'a mut (dyn FnMut(&GroupStatus) -> bool + Send),
    ) -> MemberFuture<'a, GroupStatus> {
        let mut metrics = self.raft.metrics();
        let waiting = async move {
            loop {
                let now = status(&metrics.borrow_and_update());
                if wanted(&now) {
                    return Ok(now);
                }
                metrics.changed().await.map_err(stopped)?;
            }
        };
        let late = GroupFault::Refused(format!("not so within {} ms", patience.as_millis()));
        Box::pin(async move { tokio::time::timeout(patience, waiting).await.map_err(|_| late)? })
    }

    /// Stops where going on would cut off what is committed: a leader says what its log has at some places, and how far it commits.
    pub(crate) fn follows(
        &self,
        vote: &Vote,
        commits: Option<LogId>,
        log: impl IntoIterator<Item = LogPlace>,
    ) -> io::Result<()> {
        if let Some(reason) = self.halted.get() {
            return Err(io::Error::other(reason.clone()));
        }
        let tail = self.log.tail();
        let lacked = tail.state().lacked_by(vote.leader_id, commits.map(LogPlace::of), log);
        let Some(lacked) = lacked else { return Ok(()) };
        let committed = tail.committed().map_or(0, |place| place.index);
        let reason = lacking_leader(committed, lacked.index);
        if self.halted.set(reason.clone()).is_ok() {
            tracing::error!(group = self.id.0, %reason, "a member stops");
            let raft = self.raft.clone();
            tokio::spawn(async move { raft.shutdown().await });
        }
        Err(io::Error::other(reason))
    }

    pub(crate) fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // A task that panicked has stopped as well.
            let _stopped = self.raft.shutdown().await;
        })
    }
}

/// On every member: asks for a new snapshot once the log since the last one has grown long, until the group stops.
async fn make_state_snapshots(Member { id, raft, .. }: Member, replay: Arc<Replay>, inbox: Inbox) {
    let mut server = raft.server_metrics();
    loop {
        tokio::select! {
            () = replay.is_long() => {}
            changed = server.changed() => match changed {
                Ok(()) => continue,
                Err(_stopped) => return,
            }
        }
        // One is made at a time: while it is, nobody heeds this, and the next one begins behind it. That it was made shows in the
        // replay of the next start; that it failed, in the group's state.
        while replay.is_still_long() {
            let _asked = raft.trigger().snapshot().await;
            if matches!(tokio::time::timeout(SNAPSHOT_ASKED_AGAIN, server.changed()).await, Ok(Err(_stopped)))
            {
                return;
            }
        }
        // Who makes snapshots of his own needs nothing that is left of others'; what stays goes with the next one.
        let _left = inbox.clear(id).await;
    }
}

fn config(site: &Site<'_>) -> Result<Config, GroupFault> {
    let tempo = site.tempo;
    let config = Config {
        cluster_name: "fen".to_owned(),
        heartbeat_interval: tempo.heartbeat_ms,
        election_timeout_min: tempo.election_ms_min,
        election_timeout_max: tempo.election_ms_max,
        install_snapshot_timeout: 120_000,
        // Number caps only: the log caps what it hands out in bytes.
        max_payload_entries: 256,
        max_append_entries: Some(256),
        // Snapshots are made by bytes of log, and sent to followers whose entries are gone, not to slow ones.
        replication_lag_threshold: u64::MAX / 4,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: site.kept_entries,
        purge_batch_size: 1,
        enable_pre_vote: Some(true),
        // The clock does it: the library knows of no answers to an idle group's heartbeats, and would be quiet when it wakes.
        quorum_loss_probe_interval: None,
        // A leader that starts again stands for election like everybody else. Entries are sent before the leader's own
        // disk has them: what it lost with its power, followers may hold, and in the same term it would write other
        // entries under the same numbers.
        enable_leader_restore: Some(false),
        // A follower that has lost what it had acknowledged gets it again. The library would wait for ever for it to come back.
        allow_log_reversion: Some(true),
        ..Config::default()
    };
    #[cfg(feature = "planted")]
    let config = Config { enable_leader_restore: Some(planted::is_here(Bug::LeaderRestored)), ..config };
    config.validate().map_err(|fault| GroupFault::Refused(fault.to_string()))
}

fn status(metrics: &RaftMetrics<Types>) -> GroupStatus {
    let last = metrics.last_log_index;
    // The library counts the leader among those that it sends to.
    let own = metrics.id;
    let others = metrics.replication.iter().flatten().filter(move |(node, _)| **node != own);
    let lag = others.clone().map(|(node, matching)| {
        let has = matching.as_ref().map_or(0, |id| id.index + 1);
        (NodeId(*node), last.map_or(0, |last| last + 1).saturating_sub(has))
    });
    let unheard = others.filter(|(_, matching)| matching.is_none());
    let membership = metrics.membership_config.membership();
    GroupStatus {
        leader: metrics.current_leader.map(NodeId),
        stopped: metrics.running_state.as_ref().err().map(ToString::to_string),
        term: metrics.current_term,
        leads: metrics.state == ServerState::Leader,
        last_index: last,
        applied: metrics.last_applied.map(LogPlace::of),
        purged: metrics.purged.map(LogPlace::of),
        voters: membership.voter_ids().map(NodeId).collect(),
        learners: membership.learner_ids().map(NodeId).collect(),
        lag: lag.collect(),
        unheard: unheard.map(|(node, _)| NodeId(*node)).collect(),
    }
}

fn stopped(fault: impl std::fmt::Display) -> GroupFault {
    GroupFault::Stopped(fault.to_string())
}

fn not_leader(forward: ForwardToLeader<Types>) -> GroupFault {
    let leader = forward.leader_id.map(NodeId).zip(forward.leader_node);
    GroupFault::NotLeader { leader }
}

fn write_fault(fault: RaftError<Types, ClientWriteError<Types>>) -> GroupFault {
    match fault {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => not_leader(forward),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => GroupFault::Lost,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(fault)) => {
            GroupFault::Refused(fault.to_string())
        }
        RaftError::APIError(ClientWriteError::PreconditionFailed(fault)) => {
            GroupFault::Refused(fault.to_string())
        }
        RaftError::Fatal(fault) => stopped(fault),
    }
}

fn read_fault(fault: RaftError<Types, LinearizableReadError<Types>>) -> GroupFault {
    match fault {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => not_leader(forward),
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(fault)) => {
            GroupFault::NoMajority(fault.to_string())
        }
        RaftError::Fatal(fault) => stopped(fault),
    }
}

impl From<io::Error> for GroupFault {
    fn from(error: io::Error) -> Self {
        stopped(error)
    }
}
