//! The public handle to one Raft group on this node: proposals, reads, membership changes and status.

use crate::context::GroupContext;
use crate::replica::{Replica, ReplicaFuture};
use crate::state_machine::StateMachine;
use crate::status::{GroupError, GroupStatus};
use crate::types::{CommittedEntry, EntryBatch, GroupId, MachineResponse, Members, Peer};
use fen_net::NodeId;
use futures_util::FutureExt as _;
use futures_util::future::Either;
use openraft::ChangeMembers;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::time::Duration;

/// A handle to this node's replica of a Raft group. Cheap to clone.
pub struct ReplicationGroup<M: StateMachine> {
    replica: Replica,
    state_machine_type: PhantomData<fn(M)>,
}

impl<M: StateMachine> Clone for ReplicationGroup<M> {
    fn clone(&self) -> Self {
        Self { replica: self.replica.clone(), state_machine_type: PhantomData }
    }
}

impl<M: StateMachine> ReplicationGroup<M> {
    /// Starts the group from its persisted state, or with an empty membership if it is new.
    pub async fn start(site: &GroupContext<'_>, id: GroupId, machine: M) -> Result<Self, GroupError> {
        let replica = Replica::start(site, id, Box::new(machine)).await?;
        Ok(Self { replica, state_machine_type: PhantomData })
    }

    /// Returns the group's id.
    pub fn id(&self) -> GroupId {
        self.replica.group_id
    }

    pub(crate) fn into_replica(self) -> Replica {
        self.replica
    }

    /// Bootstraps the group with the given voters. Succeeds without effect if it is already initialised.
    pub fn bootstrap(&self, members: &Members) -> ReplicaFuture<'_, ()> {
        self.replica.bootstrap(members.iter().map(|(node, peer)| (node.0, peer.clone())).collect())
    }

    /// Appends an entry batch to the log. Resolves once it is durable on a quorum and applied on this node.
    pub fn propose(&self, entry_batch: EntryBatch) -> ReplicaFuture<'_, MachineResponse> {
        self.replica.propose(entry_batch, None)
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
    ) -> impl Future<Output = Result<MachineResponse, GroupError>> + Send + use<M> {
        let replica = self.replica.clone();
        let proposal = async move { replica.propose(entry_batch, required_term).await };
        if required_term.is_none() {
            return Either::Left(proposal);
        }
        // The first poll queues the proposal for its turn. An exhausted task budget would prevent that.
        let mut proposal = proposal.boxed();
        let early_result = tokio::task::coop::unconstrained(&mut proposal).now_or_never();
        Either::Right(early_result.map_or(proposal, |result| std::future::ready(result).boxed()))
    }

    /// Runs a linearizable read on the state machine, after every write acknowledged before this call is
    /// applied. Leader only.
    pub async fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> Result<T, GroupError> {
        self.replica.prepare_linearizable_read().await?;
        self.read_local(query).await
    }

    /// Returns the log index that a read starting now must wait for, confirmed by a quorum. Leader only.
    pub fn read_index(&self) -> ReplicaFuture<'_, u64> {
        self.replica.read_index()
    }

    /// Like [`Self::read_index`], for a read of state that deferrable entries do not change
    /// ([`StateMachine::commit_deferral_predicate`]). In the cluster directory, the index can exclude such entries,
    /// which learners receive seconds later.
    pub fn urgent_read_index(&self) -> ReplicaFuture<'_, u64> {
        self.replica.urgent_read_index()
    }

    /// Runs a read on this node's state machine, which may be arbitrarily stale.
    pub async fn read_local<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> Result<T, GroupError> {
        self.replica.read_local(query).await
    }

    /// Adds a learner, which receives the log but does not vote. Resolves once it has caught up.
    pub fn add_learner(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.replica.add_learner(node, peer, true)
    }

    /// Adds a learner, which receives the log but does not vote. Resolves immediately; the learner catches up
    /// in the background.
    pub fn add_learner_nowait(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.replica.add_learner(node, peer, false)
    }

    /// Replaces the set of voters. All given nodes must already be replicas; other voters leave the group.
    pub fn set_voters(&self, voters: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let voters = voters.into_iter().map(|node| node.0).collect();
        self.replica.change_membership(ChangeMembers::ReplaceAllVoters(voters), false)
    }

    /// Removes learners from the group.
    pub fn remove_learners(&self, learners: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let learners = learners.into_iter().map(|node| node.0).collect();
        self.replica.change_membership(ChangeMembers::RemoveNodes(learners), true)
    }

    /// Transfers leadership to the given node. Does nothing if that node is already the leader.
    pub fn transfer_leadership(&self, to: NodeId) -> ReplicaFuture<'_, ()> {
        self.replica.transfer_leadership(to)
    }

    /// Sets whether this replica may start elections. It follows and votes regardless.
    pub fn set_election_enabled(&self, enabled: bool) {
        self.replica.set_election_enabled(enabled);
    }

    /// Returns consecutive committed entries starting at `from`, up to the limit of one read, or none if
    /// there are none yet. If this node's log starts later, so does the result. Every entry batch
    /// acknowledged on this node is included, even though the group's status reflects it slightly later.
    pub fn read_committed_entries(&self, from: u64) -> ReplicaFuture<'_, Vec<CommittedEntry>> {
        self.replica.read_committed_entries(from)
    }

    /// Returns the index of the first entry that this node's log still retains.
    pub fn first_log_index(&self) -> u64 {
        self.replica.log.first_index()
    }

    /// Records that entries up to `through` are archived, so the log no longer has to retain them for the
    /// archive.
    pub fn mark_archived(&self, through: u64) {
        self.replica.log.release_retention_through(through);
    }

    /// Returns whether this node leads the group and the group has no traffic, so its heartbeats are
    /// coalesced with those of other groups.
    pub fn is_idle(&self) -> bool {
        self.replica.heartbeat_activity.is_idle()
    }

    /// Returns how long the node's current log write, for any group, has been waiting for the disk. It is zero if there
    /// is none, or if the disk is full.
    pub fn pending_log_write_time(&self) -> Duration {
        self.replica.pending_log_write_time()
    }

    /// Returns whether a write of this node, for any group, is waiting for disk space.
    pub fn is_disk_full(&self) -> bool {
        self.replica.is_disk_full()
    }

    /// Returns whether this replica has stopped and can be replaced. That excludes a replica that has halted because its
    /// leader lacks committed entries: it may hold their only copy.
    pub fn has_failed(&self) -> bool {
        self.replica.has_failed()
    }

    /// Returns the time since this node last transferred the leadership of any group because its disk was behind its followers'.
    pub fn time_since_slow_disk_transfer(&self) -> Option<Duration> {
        self.replica.last_slow_disk_transfer.elapsed()
    }

    /// Triggers a snapshot immediately.
    pub fn trigger_snapshot(&self) -> ReplicaFuture<'_, ()> {
        self.replica.trigger_snapshot()
    }

    /// Returns the group's current status.
    pub fn status(&self) -> GroupStatus {
        self.replica.status()
    }

    /// Returns the current term if this replica is the leader and can act as one. Agrees with [`GroupStatus::is_leader`], but is
    /// cheaper than [`Self::status`].
    pub fn active_leader_term(&self) -> Option<u64> {
        self.replica.active_leader_term()
    }

    /// Returns the term to pass to [`Self::start_proposal`], if Raft last reported this replica as the leader. It remains
    /// set after the replica has failed, or was deposed while blocked on its disk. The proposal then returns the cause.
    pub fn leader_term(&self) -> Option<u64> {
        self.replica.leader_term()
    }

    /// Waits until [`Self::leader_term`] differs from `known`.
    pub async fn wait_for_leader_term_change(&self, known: Option<u64>) {
        self.replica.wait_for_leader_term_change(known).await;
    }

    /// Waits until the group's status satisfies the predicate.
    pub async fn wait_for_status(
        &self,
        timeout: Duration,
        mut predicate: impl FnMut(&GroupStatus) -> bool + Send,
    ) -> Result<GroupStatus, GroupError> {
        self.replica.wait_for_status(timeout, &mut predicate).await
    }

    /// Stops the group on this node. Its log is retained.
    pub async fn stop(&self) {
        self.replica.stop().await;
    }
}
