//! The replicated state machine, which is a pure function of its log and runs on a dedicated thread.
//!
//! The state machine never waits for the network or for consensus, and no caller holds a lock while waiting
//! for it. Jobs reach its thread in log order through a bounded queue, and reads use the same queue.

use crate::codec::BytesWriter;
use crate::commit_notices::DeferCommitNotificationFn;
use crate::executor::Executor;
use crate::replay::ReplayBacklog;
use crate::types::{
    EntryBatch, LogPosition, MachineResponse, Members, Membership, Peer, RaftTypes, SnapshotPart,
    StoredMembership,
};
use bytes::Bytes;
use openraft::storage::ApplyResponder;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::{mpsc, oneshot};

/// The capacity of the state machine's job queue.
const STATE_MACHINE_QUEUE_CAPACITY: usize = 256;
/// The first interval at which an idle state machine polls a checkpoint that waits for background work. It doubles
/// until the checkpoint advances, so a fast writer never runs out of pages and a slow one causes few wake-ups.
const CHECKPOINT_POLL_INTERVAL_MIN: Duration = Duration::from_micros(200);
const CHECKPOINT_POLL_INTERVAL_MAX: Duration = Duration::from_millis(10);

/// Whether the response has a recipient. It has none on followers or during log replay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ResponseRecipient {
    /// A client is waiting on this node.
    Client,
    /// The response would be discarded.
    Discard,
}

/// The last log position that a snapshot covers, and the group's membership at that position.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SnapshotMetadata {
    /// The last applied entry, or `None` before the first.
    pub position: Option<LogPosition>,
    /// The group's encoded membership, which only the replication layer reads.
    pub membership: Bytes,
}

impl SnapshotMetadata {
    /// Returns the initial metadata of a group seeded with existing state: the given voters, and a log in
    /// which only the bootstrap entry precedes that state.
    pub fn bootstrap(members: &Members) -> io::Result<Self> {
        let position = LogPosition { term: 0, index: 0 };
        let nodes: BTreeMap<u64, Peer> = members.iter().map(|(node, peer)| (node.0, peer.clone())).collect();
        let voters: BTreeSet<u64> = nodes.keys().copied().collect();
        let membership = Membership::new(vec![voters], nodes).map_err(io::Error::other)?;
        let membership = StoredMembership::new(Some(position.log_id()), membership);
        Ok(Self {
            position: Some(position),
            membership: BytesWriter::default().stored_membership(&membership).finish().into(),
        })
    }
}

/// The bytes of a snapshot, readable in chunks from any thread.
pub trait StateSnapshotContent: Send + Sync + 'static {
    /// Returns the snapshot's parts in order, covering all of its bytes.
    fn parts(&self) -> io::Result<Vec<SnapshotPart>>;
    /// Returns the total size in bytes.
    fn size(&self) -> io::Result<u64> {
        Ok(self.parts()?.iter().map(|part| part.size_bytes).sum())
    }
    /// Fills the buffer with the bytes starting at `offset`.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
}

impl StateSnapshotContent for Bytes {
    fn parts(&self) -> io::Result<Vec<SnapshotPart>> {
        Ok(vec![SnapshotPart::from_content(self)])
    }
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        let end = start.checked_add(buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(self.get(start..end).ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}

/// The complete state of a state machine at one log position.
#[derive(Clone)]
pub struct StateSnapshot {
    /// The log position and membership.
    pub meta: SnapshotMetadata,
    /// The serialised state.
    pub content: Arc<dyn StateSnapshotContent>,
}

/// The progress of a checkpoint.
pub enum CheckpointProgress {
    /// The checkpoint is complete and durable.
    Complete(StateSnapshot),
    /// The next step is ready to run.
    NextStepReady,
    /// The checkpoint is waiting for background work.
    AwaitingBackgroundWork,
}

/// A deterministic state machine that a group replicates.
pub trait StateMachine: Any + Send {
    /// Returns the metadata of the durable snapshot that this state machine was opened from. Log replay
    /// starts there.
    fn meta(&self) -> SnapshotMetadata;
    /// Applies one entry batch. The same batches in the same order produce the same state and responses on
    /// every node. An error means a disk failure, never a response, and stops the node.
    fn apply(
        &mut self,
        position: LogPosition,
        entry_batch: &EntryBatch,
        recipient: ResponseRecipient,
    ) -> io::Result<MachineResponse>;
    /// Returns the work that entries caused beyond their length since the last call, in equivalent bytes of
    /// ordinary entries. A restart would repeat that work.
    fn take_replay_cost_bytes(&mut self) -> u64 {
        0
    }
    /// Returns the test for entries whose commit followers may learn as late as the next heartbeat, which saves
    /// a round trip to each of them. In the cluster directory, such entries must not change state that other replicas read.
    fn commit_deferral_predicate(&self) -> DeferCommitNotificationFn {
        |_| false
    }
    /// Returns whether the state is safe to read. It is after a disk error, but not after an apply was
    /// interrupted halfway.
    fn is_state_safe_to_read(&self) -> bool {
        true
    }
    /// Makes the current state durable together with its metadata, and returns it for followers that need it.
    /// The log up to that position may then be purged. Slow work is only started here and
    /// [continued](Self::step_checkpoint) later. No other checkpoint starts before this one completes.
    fn checkpoint(&mut self, meta: SnapshotMetadata) -> io::Result<CheckpointProgress>;
    /// Runs one short step of the checkpoint in progress. Called between jobs.
    fn step_checkpoint(&mut self) -> io::Result<CheckpointProgress> {
        Err(io::Error::other("no checkpoint is in progress"))
    }
    /// Returns the last durable snapshot, if there is one.
    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>>;
    /// Durably replaces the entire state with a snapshot.
    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()>;
}

/// A read of the state machine, which sends its own result.
type ReadJob = Box<dyn FnOnce(&mut dyn StateMachine) + Send>;

/// A job for the state machine's worker.
pub(crate) enum StateMachineJob {
    /// Applies one entry, in log order.
    Apply {
        position: LogPosition,
        entry_batch: EntryBatch,
        responder: Option<ApplyResponder<RaftTypes>>,
    },
    /// Completes once all earlier jobs are done, or returns the first error.
    Barrier(oneshot::Sender<io::Result<()>>),
    Checkpoint(SnapshotMetadata, oneshot::Sender<io::Result<StateSnapshot>>),
    GetCurrentSnapshot(oneshot::Sender<io::Result<Option<StateSnapshot>>>),
    InstallSnapshot(StateSnapshot, oneshot::Sender<io::Result<()>>),
    Read(ReadJob),
}

/// A handle to the state machine's worker. It erases the machine's type, so the replication layer is compiled
/// once for all state machines.
#[derive(Clone)]
pub(crate) struct StateMachineHandle(mpsc::Sender<StateMachineJob>);

fn worker_stopped_error() -> io::Error {
    io::Error::other("the state machine worker has stopped")
}

impl StateMachineHandle {
    /// Starts the worker, which exits when the last handle is dropped.
    pub(crate) fn start(
        executor: &Executor,
        name: &str,
        state_machine: Box<dyn StateMachine>,
        replay_backlog: Arc<ReplayBacklog>,
    ) -> io::Result<Self> {
        let (jobs, queue) = mpsc::channel(STATE_MACHINE_QUEUE_CAPACITY);
        let worker =
            StateMachineWorker { state_machine, replay_backlog, first_error: None, pending_checkpoint: None };
        executor.spawn_worker(name, run_worker(executor.clone(), worker, queue))?;
        Ok(Self(jobs))
    }

    pub(crate) async fn send(&self, job: StateMachineJob) -> io::Result<()> {
        self.0.send(job).await.map_err(|_| worker_stopped_error())
    }

    /// Sends a job and waits for its result.
    pub(crate) async fn call<T>(
        &self,
        job: impl FnOnce(oneshot::Sender<io::Result<T>>) -> StateMachineJob,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        self.send(job(sender)).await?;
        receiver.await.map_err(|_| worker_stopped_error())?
    }

    /// Returns the error that stopped the state machine, if any, after all previously queued jobs.
    pub(crate) async fn first_error(&self) -> Option<io::Error> {
        self.call(StateMachineJob::Barrier).await.err()
    }

    /// Reads the state machine after all previously queued jobs. `M` must be the type that the worker was started with.
    pub(crate) async fn read<M: StateMachine, T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        let job: ReadJob = Box::new(move |machine| {
            let machine: &mut dyn Any = machine;
            let machine = machine.downcast_mut().expect("a group has a single state machine type");
            drop(sender.send(query(machine)));
        });
        self.send(StateMachineJob::Read(job)).await?;
        receiver.await.map_err(|_| worker_stopped_error())
    }
}

/// Records the first error.
fn record_error<T>(fault: &mut Option<String>, result: &io::Result<T>) {
    if let Err(error) = result {
        fault.get_or_insert_with(|| error.to_string());
    }
}

async fn run_worker(
    executor: Executor,
    mut worker: StateMachineWorker,
    mut queue: mpsc::Receiver<StateMachineJob>,
) {
    // Set while the checkpoint waits for background work. A job ends the wait at once.
    let mut poll_interval: Option<Duration> = None;
    loop {
        let job = if let Some(interval) = poll_interval {
            match executor.timeout(interval, queue.recv()).await {
                Some(Some(job)) => Some(job),
                Some(None) => return,
                None => {
                    poll_interval = Some((interval * 2).min(CHECKPOINT_POLL_INTERVAL_MAX));
                    None
                }
            }
        } else if worker.pending_checkpoint.is_some() {
            match queue.try_recv() {
                Ok(job) => Some(job),
                Err(TryRecvError::Empty) => None,
                Err(TryRecvError::Disconnected) => return,
            }
        } else {
            match queue.recv().await {
                Some(job) => Some(job),
                None => return,
            }
        };
        if let Some(job) = job {
            executor.simulate_delay("machine").await;
            worker.handle_job(job);
        }
        let is_waiting = worker.step_checkpoint() == CheckpointStepOutcome::AwaitingBackgroundWork;
        poll_interval = is_waiting.then_some(poll_interval.unwrap_or(CHECKPOINT_POLL_INTERVAL_MIN));
    }
}

/// The state owned by the worker.
struct StateMachineWorker {
    state_machine: Box<dyn StateMachine>,
    replay_backlog: Arc<ReplayBacklog>,
    /// The first error. After it the state no longer matches the log, so nothing more is applied or
    /// acknowledged.
    first_error: Option<String>,
    /// The waiter for the checkpoint in progress.
    pending_checkpoint: Option<oneshot::Sender<io::Result<StateSnapshot>>>,
}

#[derive(PartialEq, Eq)]
enum CheckpointStepOutcome {
    Done,
    AwaitingBackgroundWork,
}

impl StateMachineWorker {
    fn check_health(&self) -> io::Result<()> {
        match &self.first_error {
            None => Ok(()),
            Some(reason) => Err(io::Error::other(reason.clone())),
        }
    }

    fn handle_job(&mut self, job: StateMachineJob) {
        match job {
            StateMachineJob::Apply { position, entry_batch, responder } => {
                self.apply(position, &entry_batch, responder);
            }
            StateMachineJob::Barrier(done) => drop(done.send(self.check_health())),
            StateMachineJob::Checkpoint(meta, done) => {
                if self.pending_checkpoint.is_some() {
                    return drop(done.send(Err(io::Error::other("a checkpoint is already in progress"))));
                }
                let progress = self.check_health().and_then(|()| self.state_machine.checkpoint(meta));
                self.pending_checkpoint = Some(done);
                self.handle_progress(progress);
            }
            StateMachineJob::GetCurrentSnapshot(done) => drop(done.send(self.state_machine.state_snapshot())),
            StateMachineJob::InstallSnapshot(state_snapshot, done) => {
                let installed =
                    self.check_health().and_then(|()| self.state_machine.install(state_snapshot.clone()));
                record_error(&mut self.first_error, &installed);
                // The checkpoint in progress belongs to the state that was just replaced.
                if let Some(waiter) = self.pending_checkpoint.take() {
                    drop(waiter.send(self.check_health().map(|()| state_snapshot)));
                }
                drop(done.send(installed));
            }
            // A read of an inconsistent state machine is dropped, so the caller sees that the worker has
            // stopped.
            StateMachineJob::Read(..) if !self.state_machine.is_state_safe_to_read() => {}
            StateMachineJob::Read(job) => job(&mut *self.state_machine),
        }
    }

    fn apply(
        &mut self,
        position: LogPosition,
        entry_batch: &EntryBatch,
        responder: Option<ApplyResponder<RaftTypes>>,
    ) {
        if self.first_error.is_some() {
            return;
        }
        let recipient =
            if responder.is_some() { ResponseRecipient::Client } else { ResponseRecipient::Discard };
        let started = Instant::now();
        let applied = self.state_machine.apply(position, entry_batch, recipient);
        metrics::histogram!("fen_apply_seconds").record(started.elapsed().as_secs_f64());
        match applied {
            Ok(reply) => {
                self.replay_backlog.add_bytes(self.state_machine.take_replay_cost_bytes());
                if let Some(responder) = responder {
                    responder.send(reply);
                }
            }
            Err(error) => self.first_error = Some(error.to_string()),
        }
    }

    /// Runs one step of the checkpoint in progress.
    fn step_checkpoint(&mut self) -> CheckpointStepOutcome {
        if self.pending_checkpoint.is_none() {
            return CheckpointStepOutcome::Done;
        }
        let progress = self.state_machine.step_checkpoint();
        let outcome = if matches!(progress, Ok(CheckpointProgress::AwaitingBackgroundWork)) {
            CheckpointStepOutcome::AwaitingBackgroundWork
        } else {
            CheckpointStepOutcome::Done
        };
        self.handle_progress(progress);
        outcome
    }

    fn handle_progress(&mut self, checkpoint: io::Result<CheckpointProgress>) {
        let state_snapshot = match checkpoint {
            Ok(CheckpointProgress::NextStepReady | CheckpointProgress::AwaitingBackgroundWork) => return,
            Ok(CheckpointProgress::Complete(state_snapshot)) => Ok(state_snapshot),
            Err(error) => Err(error),
        };
        // A state machine passes each change to only one checkpoint, so after a failure a later checkpoint
        // would miss those changes. Only a restart from the previous checkpoint and the log recovers them.
        record_error(&mut self.first_error, &state_snapshot);
        if let Some(done) = self.pending_checkpoint.take() {
            drop(done.send(state_snapshot));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::LatencyModel;

    /// A state machine whose first checkpoint fails on a full disk.
    #[derive(Default)]
    struct FailingStateMachine {
        checkpoint_attempts: u64,
    }

    impl StateMachine for FailingStateMachine {
        fn meta(&self) -> SnapshotMetadata {
            SnapshotMetadata::default()
        }
        fn apply(
            &mut self,
            _position: LogPosition,
            _entry_batch: &EntryBatch,
            _recipient: ResponseRecipient,
        ) -> io::Result<MachineResponse> {
            Ok(MachineResponse::default())
        }
        fn checkpoint(&mut self, meta: SnapshotMetadata) -> io::Result<CheckpointProgress> {
            self.checkpoint_attempts += 1;
            if self.checkpoint_attempts == 1 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            Ok(CheckpointProgress::Complete(StateSnapshot { meta, content: Arc::new(Bytes::new()) }))
        }
        fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
            Ok(None)
        }
        fn install(&mut self, _state_snapshot: StateSnapshot) -> io::Result<()> {
            Ok(())
        }
    }

    /// A state machine whose checkpoint never completes.
    #[derive(Default)]
    struct StalledStateMachine {
        polls: u64,
    }

    impl StateMachine for StalledStateMachine {
        fn meta(&self) -> SnapshotMetadata {
            SnapshotMetadata::default()
        }
        fn apply(
            &mut self,
            _position: LogPosition,
            _entry_batch: &EntryBatch,
            _recipient: ResponseRecipient,
        ) -> io::Result<MachineResponse> {
            Ok(MachineResponse::default())
        }
        fn checkpoint(&mut self, _meta: SnapshotMetadata) -> io::Result<CheckpointProgress> {
            Ok(CheckpointProgress::NextStepReady)
        }
        fn step_checkpoint(&mut self) -> io::Result<CheckpointProgress> {
            self.polls += 1;
            Ok(CheckpointProgress::AwaitingBackgroundWork)
        }
        fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
            Ok(None)
        }
        fn install(&mut self, _state_snapshot: StateSnapshot) -> io::Result<()> {
            Ok(())
        }
    }

    struct ZeroLatencyModel;

    impl LatencyModel for ZeroLatencyModel {
        fn job_delay(&self, _worker: &str) -> Duration {
            Duration::ZERO
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_checkpoint_is_polled_rarely_and_delays_no_job() {
        let executor = Executor::AsyncRuntimeTasks(Arc::new(ZeroLatencyModel));
        let machine = Box::new(StalledStateMachine::default());
        let handle = StateMachineHandle::start(&executor, "stalled", machine, Arc::default()).unwrap();
        let (done, _result) = oneshot::channel();
        handle.send(StateMachineJob::Checkpoint(SnapshotMetadata::default(), done)).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let sent_at = tokio::time::Instant::now();
        let polls = handle.read(|machine: &mut StalledStateMachine| machine.polls).await.unwrap();
        assert!((90..=110).contains(&polls), "{polls} polls");
        assert_eq!(sent_at.elapsed(), Duration::ZERO);
    }

    #[test]
    fn no_checkpoint_follows_a_failed_one() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let handle = StateMachineHandle::start(
                &Executor::Threads,
                "unlucky",
                Box::new(FailingStateMachine::default()),
                Arc::default(),
            )
            .unwrap();
            let checkpoint = |done| StateMachineJob::Checkpoint(SnapshotMetadata::default(), done);
            let first = handle.call(checkpoint).await.err().unwrap().to_string();
            let second = handle.call(checkpoint).await.err().unwrap().to_string();
            assert_eq!(first, second);
            assert_eq!(handle.first_error().await.unwrap().to_string(), first);
            assert!(handle.call(StateMachineJob::Barrier).await.is_err(), "no further entries are applied");
            assert_eq!(
                handle.read(|machine: &mut FailingStateMachine| machine.checkpoint_attempts).await.unwrap(),
                1,
                "reads still succeed"
            );
        });
    }
}
