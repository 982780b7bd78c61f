//! The handle to one Raft group on this node. It adds typed reads of the state machine to the group's [`Replica`].

use crate::context::GroupContext;
use crate::replica::{Replica, group_stopped_error};
use crate::state_machine::StateMachine;
use crate::status::GroupError;
use crate::types::GroupId;
use std::marker::PhantomData;
use std::ops::Deref;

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

impl<M: StateMachine> Deref for ReplicationGroup<M> {
    type Target = Replica;

    fn deref(&self) -> &Replica {
        &self.replica
    }
}

impl<M: StateMachine> ReplicationGroup<M> {
    /// Starts the group from its persisted state, or with an empty membership if it is new.
    pub async fn start(site: &GroupContext<'_>, id: GroupId, machine: M) -> Result<Self, GroupError> {
        let replica = Replica::start(site, id, Box::new(machine)).await?;
        Ok(Self { replica, state_machine_type: PhantomData })
    }

    pub(crate) fn into_replica(self) -> Replica {
        self.replica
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

    /// Runs a read on this node's state machine, which may be arbitrarily stale.
    pub async fn read_local<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> Result<T, GroupError> {
        self.replica.state_machine_handle.read(query).await.map_err(group_stopped_error)
    }
}
