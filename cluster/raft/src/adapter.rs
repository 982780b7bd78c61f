//! Adapts the state machine to the Raft library: applies entries in order, and builds and installs snapshots.

use crate::codec::{BytesReader, BytesWriter};
use crate::executor::Executor;
use crate::replay::ReplayBacklog;
use crate::state_machine::{
    SnapshotMetadata, StateMachine, StateMachineHandle, StateMachineJob, StateSnapshot, StateSnapshotContent,
};
use crate::types::{
    LogId, LogPosition, MachineResponse, Members, Membership, Peer, RaftTypes, StoredMembership,
};
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use tokio::sync::oneshot;

pub(crate) type RaftSnapshot =
    openraft::type_config::alias::SnapshotOf<RaftTypes, Arc<dyn StateSnapshotContent>>;
pub(crate) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<RaftTypes>;

/// The fixed replay cost of an entry (about 27 us, whatever its content), expressed as the equivalent number
/// of payload bytes in large entries.
const ENTRY_OVERHEAD_BYTES: u64 = 4 << 10;

/// The state machine adapter. See the module documentation.
pub(crate) struct StateMachineAdapter {
    worker: StateMachineHandle,
    last_applied_log_id: Option<LogId>,
    membership: StoredMembership,
    replay_backlog: Arc<ReplayBacklog>,
}

impl StateMachineAdapter {
    /// Starts the state machine worker.
    pub(crate) fn start(
        executor: &Executor,
        name: &str,
        machine: Box<dyn StateMachine>,
        replay_backlog: Arc<ReplayBacklog>,
    ) -> io::Result<(Self, StateMachineHandle)> {
        let mark = machine.meta();
        let (last_applied_log_id, membership) = decode_snapshot_metadata(&mark)?;
        let worker = StateMachineHandle::start(executor, name, machine, replay_backlog.clone())?;
        Ok((Self { worker: worker.clone(), last_applied_log_id, membership, replay_backlog }, worker))
    }

    fn snapshot_metadata(&self) -> SnapshotMetadata {
        let membership = BytesWriter::default().stored_membership(&self.membership).finish().into();
        SnapshotMetadata { position: self.last_applied_log_id.map(LogPosition::from_log_id), membership }
    }
}

fn decode_snapshot_metadata(mark: &SnapshotMetadata) -> io::Result<(Option<LogId>, StoredMembership)> {
    let membership = if mark.membership.is_empty() {
        StoredMembership::default()
    } else {
        BytesReader(mark.membership.clone()).stored_membership()?
    };
    Ok((mark.position.map(LogPosition::log_id), membership))
}

fn to_raft_snapshot(state_snapshot: StateSnapshot) -> io::Result<RaftSnapshot> {
    let (last_log_id, last_membership) = decode_snapshot_metadata(&state_snapshot.meta)?;
    Ok(RaftSnapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot: state_snapshot.content })
}

pub(crate) fn to_snapshot_metadata(meta: &SnapshotMeta) -> SnapshotMetadata {
    let membership: Bytes = BytesWriter::default().stored_membership(&meta.last_membership).finish().into();
    SnapshotMetadata { position: meta.last_log_id.map(LogPosition::from_log_id), membership }
}

impl SnapshotMetadata {
    /// Returns the initial log position of a group that has these voters and starts from a snapshot. Replicas
    /// that lack the snapshot receive it.
    pub fn initial(voters: &Members) -> Self {
        Self::at_position(LogPosition { term: 0, index: 1 }, voters)
    }

    /// Returns the mark of a snapshot at any position, after which the group has these voters.
    pub fn at_position(position: LogPosition, voters: &Members) -> Self {
        let nodes: BTreeMap<u64, Peer> = voters.iter().map(|(node, peer)| (node.0, peer.clone())).collect();
        let ids: BTreeSet<u64> = nodes.keys().copied().collect();
        let membership = Membership::new(vec![ids], nodes).expect("every voter has an address");
        let stored = StoredMembership::new(Some(position.log_id()), membership);
        Self {
            position: Some(position),
            membership: BytesWriter::default().stored_membership(&stored).finish().into(),
        }
    }
}

impl RaftStateMachine<RaftTypes> for StateMachineAdapter {
    type SnapshotData = Arc<dyn StateSnapshotContent>;
    type SnapshotBuilder = PendingSnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.last_applied_log_id, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<RaftTypes>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            self.last_applied_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(entry_batch) => {
                    self.replay_backlog.add_bytes(ENTRY_OVERHEAD_BYTES + entry_batch.body.len() as u64);
                    let position = LogPosition::from_log_id(entry.log_id);
                    self.worker.send(StateMachineJob::Apply { position, entry_batch, responder }).await?;
                }
                EntryPayload::Blank => {
                    if let Some(responder) = responder {
                        responder.send(MachineResponse::default());
                    }
                }
                EntryPayload::Membership(membership) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), membership);
                    if let Some(responder) = responder {
                        responder.send(MachineResponse::default());
                    }
                }
            }
        }
        self.worker.call(StateMachineJob::Barrier).await
    }

    async fn get_snapshot_builder(&mut self) -> PendingSnapshotBuilder {
        // Queue the job here so that it precedes every entry applied later.
        let (sender, state_snapshot) = oneshot::channel();
        let queued = self.worker.send(StateMachineJob::Checkpoint(self.snapshot_metadata(), sender)).await;
        self.replay_backlog.reset();
        PendingSnapshotBuilder { state_snapshot: Some(queued.map(|()| state_snapshot)) }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Arc<dyn StateSnapshotContent>,
    ) -> Result<(), io::Error> {
        let state_snapshot = StateSnapshot { meta: to_snapshot_metadata(meta), content: snapshot };
        self.worker.call(|done| StateMachineJob::InstallSnapshot(state_snapshot, done)).await?;
        self.last_applied_log_id = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.replay_backlog.reset();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>, io::Error> {
        // State that predates any log is not a snapshot of this log.
        let state_snapshot = self
            .worker
            .call(StateMachineJob::GetCurrentSnapshot)
            .await?
            .filter(|state_snapshot| state_snapshot.meta.position.is_some());
        state_snapshot.map(to_raft_snapshot).transpose()
    }
}

/// Waits for the requested snapshot.
pub(crate) struct PendingSnapshotBuilder {
    state_snapshot: Option<io::Result<oneshot::Receiver<io::Result<StateSnapshot>>>>,
}

impl RaftSnapshotBuilder<RaftTypes> for PendingSnapshotBuilder {
    type SnapshotData = Arc<dyn StateSnapshotContent>;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot, io::Error> {
        let state_snapshot = self
            .state_snapshot
            .take()
            .ok_or_else(|| io::Error::other("the snapshot builder was already used"))??;
        to_raft_snapshot(
            state_snapshot.await.map_err(|_| io::Error::other("the state machine worker has stopped"))??,
        )
    }
}
