//! One replication group on this node: proposes, reads, changes members, tells how it stands.

use crate::any_result::downcast_result;
use crate::state_machine::{ReadQuery, StateMachine};
use crate::replica::{Replica, ReplicaFuture};
use crate::context::GroupContext;
use crate::status::{GroupError, GroupStatus};
use crate::types::{CommittedEntry, EntryBatch, GroupId, MachineResponse, Members, Peer};
use fen_net::NodeId;
use openraft::ChangeMembers;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::time::Duration;

/// See the module. Cheap to clone.
pub struct ReplicationGroup<M: StateMachine> {
    replica: Replica,
    machine: PhantomData<fn(M)>,
}

impl<M: StateMachine> Clone for ReplicationGroup<M> {
    fn clone(&self) -> Self {
        Self { replica: self.replica.clone(), machine: PhantomData }
    }
}

impl<M: StateMachine> ReplicationGroup<M> {
    /// Takes up a group where it was left, or begins it without members.
    pub async fn start(site: &GroupContext<'_>, id: GroupId, machine: M) -> Result<Self, GroupError> {
        let replica = Replica::start(site, id, Box::new(machine)).await?;
        Ok(Self { replica, machine: PhantomData })
    }

    /// Which group.
    pub fn id(&self) -> GroupId {
        self.replica.id
    }

    pub(crate) fn into_replica(self) -> Replica {
        self.replica
    }

    /// Founds the group with these voters. Done already is done.
    pub fn bootstrap(&self, members: &Members) -> ReplicaFuture<'_, ()> {
        self.replica.bootstrap(members.iter().map(|(node, peer)| (node.0, peer.clone())).collect())
    }

    /// Puts a entry batch into the log; answers when it is durable on a majority and applied here.
    pub fn propose(&self, entry_batch: EntryBatch) -> ReplicaFuture<'_, MachineResponse> {
        self.replica.propose(entry_batch)
    }

    /// Looks into the machine when everything acknowledged before this call is applied. Only on the leader.
    pub fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, GroupError>> + Send {
        downcast_result(self.replica.read(ReadQuery::new(query)))
    }

    /// Up to which entry a read that begins now has to wait for, confirmed by a majority. Only on the leader.
    pub fn read_index(&self) -> ReplicaFuture<'_, u64> {
        self.replica.read_index()
    }

    /// Looks into the machine as this node has it, however old.
    pub fn read_local<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, GroupError>> + Send {
        downcast_result(self.replica.read_local(ReadQuery::new(query)))
    }

    /// Adds a member that gets the log but has no vote; answers when it has caught up.
    pub fn add_learner(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.replica.add_learner(node, peer, true)
    }

    /// Adds a member that gets the log but has no vote; answers at once, it catches up by and by.
    pub fn add_learner_nowait(&self, node: NodeId, peer: Peer) -> ReplicaFuture<'_, ()> {
        self.replica.add_learner(node, peer, false)
    }

    /// Makes these nodes, members all, the voters; others leave.
    pub fn set_voters(&self, voters: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let voters = voters.into_iter().map(|node| node.0).collect();
        self.replica.change_membership(ChangeMembers::ReplaceAllVoters(voters), false)
    }

    /// Lets go of members without a vote.
    pub fn remove_learners(&self, learners: BTreeSet<NodeId>) -> ReplicaFuture<'_, ()> {
        let learners = learners.into_iter().map(|node| node.0).collect();
        self.replica.change_membership(ChangeMembers::RemoveNodes(learners), true)
    }

    /// Hands leadership over. A node that leads already goes on.
    pub fn transfer_leadership(&self, to: NodeId) -> ReplicaFuture<'_, ()> {
        self.replica.transfer_leadership(to)
    }

    /// Whether this member may stand for election. Where it may not, it follows and votes as before.
    pub fn set_election_enabled(&self, enabled: bool) {
        self.replica.set_election_enabled(enabled);
    }

    /// Committed entries from this one on, in order and without a hole: as many as are read at once, none where there is none yet. Where
    /// this node's log begins later, so do they. An entry batch that was answered here is among them: the group's status tells of it
    /// only a moment later.
    pub fn committed(&self, from: u64) -> ReplicaFuture<'_, Vec<CommittedEntry>> {
        self.replica.committed(from)
    }

    /// The first entry that this node's log still has.
    pub fn first_log_index(&self) -> u64 {
        self.replica.log.first_index()
    }

    /// Entries up to this one lie in an archive: the log need not keep them for that any more.
    pub fn mark_archived(&self, through: u64) {
        self.replica.log.release(through);
    }

    /// Whether this node leads the group, and it has no traffic: so its heartbeats go together with those of others.
    pub fn is_idle(&self) -> bool {
        self.replica.activity.is_idle()
    }

    /// Makes a snapshot now.
    pub fn trigger_snapshot(&self) -> ReplicaFuture<'_, ()> {
        self.replica.trigger_snapshot()
    }

    /// How the group stands.
    pub fn status(&self) -> GroupStatus {
        self.replica.status()
    }

    /// Waits until the group stands as wanted.
    pub async fn wait_for(
        &self,
        timeout: Duration,
        mut predicate: impl FnMut(&GroupStatus) -> bool + Send,
    ) -> Result<GroupStatus, GroupError> {
        self.replica.wait_for(timeout, &mut predicate).await
    }

    /// Stops the group on this node; its log stays.
    pub async fn stop(&self) {
        self.replica.stop().await;
    }
}
