//! The shard leader's part in a snapshot of all shards: the phases described in `snapshot.rs`, each of which
//! is idempotent.
//!
//! **Invariants.** A leader pauses for at most [`CROSS_SHARD_PAUSE_MAX`], even if it is never resumed. Pausing for one
//! purpose, such as totalling cross-shard balances, does not affect a snapshot that is being read for
//! another.

use crate::ShardMachine;
use crate::snapshot::{CheckpointStage, ShardSnapshot};
use bytes::Bytes;
use fen_api::ErrorCause;
use fen_api::wire::{self, BackupSnapshotStep};
use fen_base::error::ServeError;
use fen_raft::ReplicationGroup;
#[cfg(feature = "mutations")]
use fen_raft::mutations::{self, InjectableBug};
use parking_lot::Mutex;
use prost::Message as _;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, watch};
use tokio::time::Instant;

/// Maximum time for which cross-shard steps are paused.
const CROSS_SHARD_PAUSE_MAX: Duration = Duration::from_secs(5);
/// Timeout for in-flight steps to complete.
const IN_FLIGHT_STEPS_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between checkpoint requests while an earlier checkpoint is in progress.
const CHECKPOINT_RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// How long an unread snapshot is retained. It pins pages on disk.
const UNREAD_SNAPSHOT_RETENTION: Duration = Duration::from_mins(10);
/// Interval at which idle snapshots are checked for expiry.
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// A pause during which no steps requested by other shards are taken.
struct CrossShardPause {
    snapshot_id: u64,
    raft_term: u64,
    /// The applied index when this shard paused. The snapshot also includes what was applied until all other
    /// shards had paused.
    applied_index_at_pause: u64,
    _guard: OwnedRwLockWriteGuard<()>,
}

/// The most recent snapshot.
struct LatestSnapshot {
    snapshot_id: u64,
    checkpoint_stage: watch::Receiver<CheckpointStage>,
    accessed_at: Instant,
}

#[derive(Default)]
struct SnapshotCoordinatorState {
    cross_shard_pause: Option<CrossShardPause>,
    /// The snapshot whose pause ended last. Late requests for it are rejected.
    last_resumed_snapshot_id: u64,
    retained_snapshot: Option<LatestSnapshot>,
}

impl SnapshotCoordinatorState {
    /// Starts a pause, unless its snapshot was resumed while the request waited. No later request would end that pause.
    fn start_pause(&mut self, pause: CrossShardPause) -> Result<(), ServeError> {
        if self.last_resumed_snapshot_id == pause.snapshot_id {
            return Err(superseded_error());
        }
        self.cross_shard_pause = Some(pause);
        Ok(())
    }

    /// Ends a snapshot's pause and returns it, if it has started.
    fn end_pause(&mut self, snapshot_id: u64) -> Option<CrossShardPause> {
        self.last_resumed_snapshot_id = snapshot_id;
        self.cross_shard_pause.take_if(|pause| pause.snapshot_id == snapshot_id)
    }
}

/// Takes snapshots of one shard. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct ShardSnapshotCoordinator {
    cross_shard_step_lock: Arc<RwLock<()>>,
    state: Arc<Mutex<SnapshotCoordinatorState>>,
}

fn superseded_error() -> ServeError {
    ServeError::invalid(
        ErrorCause::ConcurrentChange,
        "this snapshot is no longer being taken on this node: another one was requested, or the \
         leader changed",
    )
}

impl ShardSnapshotCoordinator {
    /// Admits a step requested by another shard. The guard must be held until the step is applied.
    pub(crate) fn admit_cross_shard_step(&self) -> Result<OwnedRwLockReadGuard<()>, ServeError> {
        self.cross_shard_step_lock.clone().try_read_owned().map_err(|_paused| ServeError::Busy)
    }

    /// Returns the progress of the snapshot with this number.
    fn watch_snapshot_stage(&self, snapshot: u64) -> Option<watch::Receiver<CheckpointStage>> {
        let mut state = self.state.lock();
        let retained =
            state.retained_snapshot.as_mut().filter(|retained| retained.snapshot_id == snapshot)?;
        retained.accessed_at = Instant::now();
        Some(retained.checkpoint_stage.clone())
    }

    /// Executes one phase on the shard's leader.
    pub(crate) async fn serve(
        &self,
        group: &ReplicationGroup<ShardMachine>,
        request: wire::BackupSnapshotRequest,
    ) -> Result<Bytes, ServeError> {
        let status = group.status();
        if !status.is_leader {
            return Err(ServeError::NotLeader(status.leader));
        }
        match request.r#move() {
            BackupSnapshotStep::Prepare => {
                let from = group.read_index().await?;
                let stage = start_checkpoint(group, from).await?;
                wait_until_complete(stage).await?;
            }
            BackupSnapshotStep::StandStill => {
                self.pause_cross_shard_steps(group, status.term, request.picture).await?;
            }
            BackupSnapshotStep::Take => self.start_snapshot(group, request.picture).await?,
            BackupSnapshotStep::GoOn => {
                let confirmed = group.read_index().await;
                let status = group.status();
                let pause = self.state.lock().end_pause(request.picture);
                let term = pause.map(|pause| pause.raft_term);
                if confirmed.is_err() || !status.is_leader || term != Some(status.term) {
                    return Err(superseded_error());
                }
            }
            BackupSnapshotStep::Finish => {
                let cut = wait_until_complete(
                    self.watch_snapshot_stage(request.picture).ok_or_else(superseded_error)?,
                )
                .await?;
                return Ok(Bytes::from(cut.encode_to_vec()));
            }
        }
        Ok(Bytes::new())
    }

    async fn pause_cross_shard_steps(
        &self,
        group: &ReplicationGroup<ShardMachine>,
        raft_term: u64,
        snapshot_id: u64,
    ) -> Result<(), ServeError> {
        let (is_paused, has_resumed) = {
            let state = self.state.lock();
            let pause = state.cross_shard_pause.as_ref();
            (
                pause.is_some_and(|pause| pause.snapshot_id == snapshot_id),
                state.last_resumed_snapshot_id == snapshot_id,
            )
        };
        if is_paused || has_resumed {
            return if is_paused { Ok(()) } else { Err(superseded_error()) };
        }
        // Another snapshot's pause expires by itself if it is abandoned.
        let acquired =
            tokio::time::timeout(IN_FLIGHT_STEPS_TIMEOUT, self.cross_shard_step_lock.clone().write_owned())
                .await;
        let guard = acquired.map_err(|_elapsed| {
            ServeError::invalid(
                ErrorCause::Timeout,
                "timed out waiting for in-flight cross-shard steps: retry shortly",
            )
        })?;
        // The read index also covers steps whose response was lost with an earlier leader.
        let applied_index_at_pause = group.read_index().await?;
        let pause = CrossShardPause { snapshot_id, raft_term, applied_index_at_pause, _guard: guard };
        self.state.lock().start_pause(pause)?;
        tokio::spawn(resume_after_timeout(Arc::downgrade(&self.state), snapshot_id));
        Ok(())
    }

    /// Starts the snapshot once every shard has paused. It includes everything applied so far.
    async fn start_snapshot(
        &self,
        group: &ReplicationGroup<ShardMachine>,
        snapshot_id: u64,
    ) -> Result<(), ServeError> {
        if self.watch_snapshot_stage(snapshot_id).is_some() {
            return Ok(());
        }
        let paused_at = self
            .state
            .lock()
            .cross_shard_pause
            .as_ref()
            .map(|pause| pause.applied_index_at_pause)
            .ok_or_else(superseded_error)?;
        let from = group.read_index().await?.max(paused_at);
        #[cfg(feature = "mutations")]
        let from = if mutations::is_injected(InjectableBug::InconsistentBackup) { 0 } else { from };
        let checkpoint_stage = start_checkpoint(group, from).await?;
        let mut state = self.state.lock();
        // A checkpoint that starts after the other shards have resumed would be inconsistent with theirs.
        if state.cross_shard_pause.as_ref().is_none_or(|pause| pause.snapshot_id != snapshot_id) {
            return Err(superseded_error());
        }
        state.retained_snapshot =
            Some(LatestSnapshot { snapshot_id, checkpoint_stage, accessed_at: Instant::now() });
        tokio::spawn(expire_when_idle(Arc::downgrade(&self.state), snapshot_id));
        Ok(())
    }

    /// Returns a closure that reads a chunk of the snapshot, since reading may be slow.
    pub(crate) fn chunk_reader(
        &self,
        request: wire::BackupChunkRequest,
    ) -> Result<impl FnOnce() -> io::Result<wire::BackupChunk> + Send + 'static, ServeError> {
        let stage = self.watch_snapshot_stage(request.picture).ok_or_else(superseded_error)?;
        let snapshot: Arc<ShardSnapshot> = match &*stage.borrow() {
            CheckpointStage::Complete(snapshot, _cut) => snapshot.clone(),
            CheckpointStage::Requested | CheckpointStage::Started => return Err(superseded_error()),
        };
        let selector = request
            .what
            .ok_or_else(|| ServeError::invalid_field("what", "no part of the snapshot was specified"))?;
        Ok(move || snapshot.read_chunk(&selector))
    }
}

/// Has the state machine start a checkpoint that includes the log up to `from`. One that is already in
/// progress may include less.
async fn start_checkpoint(
    group: &ReplicationGroup<ShardMachine>,
    from: u64,
) -> Result<watch::Receiver<CheckpointStage>, ServeError> {
    let requested = group.read_local(move |machine| machine.request_checkpoint(from)).await?;
    let mut stage = requested.map_err(ServeError::storage_failure)?;
    loop {
        if !matches!(*stage.borrow(), CheckpointStage::Requested) {
            return Ok(stage);
        }
        group.trigger_snapshot().await?;
        let started = stage.wait_for(|stage| !matches!(stage, CheckpointStage::Requested));
        if let Ok(Err(_closed)) = tokio::time::timeout(CHECKPOINT_RETRY_INTERVAL, started).await {
            return Err(superseded_error());
        }
    }
}

async fn wait_until_complete(
    mut stage: watch::Receiver<CheckpointStage>,
) -> Result<Arc<wire::ClearingSnapshot>, ServeError> {
    loop {
        if let CheckpointStage::Complete(_, cut) = &*stage.borrow_and_update() {
            return Ok(cut.clone());
        }
        stage.changed().await.map_err(|_closed| superseded_error())?;
    }
}

/// Resumes steps if the pause was not ended in time.
async fn resume_after_timeout(state: Weak<Mutex<SnapshotCoordinatorState>>, snapshot: u64) {
    tokio::time::sleep(CROSS_SHARD_PAUSE_MAX).await;
    let Some(state) = state.upgrade() else { return };
    let mut state = state.lock();
    if state.cross_shard_pause.take_if(|pause| pause.snapshot_id == snapshot).is_some() {
        state.last_resumed_snapshot_id = snapshot;
    }
}

/// Drops a snapshot that is no longer being read.
async fn expire_when_idle(state: Weak<Mutex<SnapshotCoordinatorState>>, snapshot: u64) {
    loop {
        tokio::time::sleep(EXPIRY_CHECK_INTERVAL).await;
        let Some(state) = state.upgrade() else { return };
        let mut state = state.lock();
        let Some(retained) =
            state.retained_snapshot.as_ref().filter(|retained| retained.snapshot_id == snapshot)
        else {
            return;
        };
        if retained.accessed_at.elapsed() > UNREAD_SNAPSHOT_RETENTION {
            state.retained_snapshot = None;
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_that_its_resumption_has_overtaken_does_not_start() {
        let coordinator = ShardSnapshotCoordinator::default();
        let start_pause = |snapshot_id| {
            let guard = coordinator.cross_shard_step_lock.clone().try_write_owned().unwrap();
            let pause =
                CrossShardPause { snapshot_id, raft_term: 1, applied_index_at_pause: 1, _guard: guard };
            coordinator.state.lock().start_pause(pause)
        };
        assert!(coordinator.state.lock().end_pause(7).is_none());
        assert_eq!(start_pause(7), Err(superseded_error()));
        assert!(coordinator.admit_cross_shard_step().is_ok());
        assert_eq!(start_pause(8), Ok(()));
        assert!(coordinator.admit_cross_shard_step().is_err());
    }
}
