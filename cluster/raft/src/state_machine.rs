//! What a group replicates: a machine that is a pure function of its log, on a thread of its own.
//!
//! The machine never waits for the network or for consensus, and nobody waits for the machine with a lock in his
//! hand: work comes to its thread over a bounded queue, in log order, and reads take their turn in the same queue.

use crate::any_result::AnyResult;
use crate::codec::BytesWriter;
use crate::executor::Executor;
use crate::replay::ReplayBacklog;
use crate::types::{
    EntryBatch, LogPosition, MachineResponse, Members, Membership, Peer, SnapshotPart, StoredMembership, Types,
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

/// Jobs that may wait for the machine.
const JOBS_MAX: usize = 256;
/// How long a machine without jobs rests while its checkpoint waits for the disk.
const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_micros(200);

/// Whether anybody hears the answer: on followers, and when a log is replayed, nobody does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Recipient {
    /// A client waits on this node.
    Client,
    /// The answer would be thrown away.
    Discard,
}

/// Up to where a snapshot holds the log, and who belonged to the group then.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SnapshotMark {
    /// The last entry applied; none before the first.
    pub position: Option<LogPosition>,
    /// The group's membership; only the replication reads it.
    pub membership: Bytes,
}

impl SnapshotMark {
    /// What a group begins with that takes over a state from elsewhere: these voters, and a log in which nothing but their
    /// founding lies behind the state.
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

/// The bytes of a snapshot, read piece by piece, from any thread.
pub trait StateSnapshotContent: Send + Sync + 'static {
    /// What it consists of, in order, from its first byte to its last.
    fn parts(&self) -> io::Result<Vec<SnapshotPart>>;
    /// All of it, in bytes.
    fn size(&self) -> io::Result<u64> {
        Ok(self.parts()?.iter().map(|part| part.bytes).sum())
    }
    /// Fills the buffer from `offset` on.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
}

impl StateSnapshotContent for Bytes {
    fn parts(&self) -> io::Result<Vec<SnapshotPart>> {
        Ok(vec![SnapshotPart::of(self)])
    }
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        let end = start.checked_add(buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(self.get(start..end).ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}

/// The whole state of a machine at one place of its log.
#[derive(Clone)]
pub struct StateSnapshot {
    /// Which place.
    pub meta: SnapshotMark,
    /// The state.
    pub content: Arc<dyn StateSnapshotContent>,
}

/// How far a checkpoint is.
pub enum Checkpoint {
    /// It is durable.
    Complete(StateSnapshot),
    /// The next moment's work waits.
    InProgress,
    /// It waits for others.
    Waiting,
}

/// See the module.
pub trait StateMachine: Any + Send {
    /// What the durable snapshot held that this machine was opened from. The log is replayed from there.
    fn meta(&self) -> SnapshotMark;
    /// Applies one entry batch. The same entry batches in the same order give the same state and the same answers on every
    /// node. A fault is a broken disk, never an answer: it stops the node.
    fn apply(
        &mut self,
        position: LogPosition,
        entry_batch: &EntryBatch,
        recipient: Recipient,
    ) -> io::Result<MachineResponse>;
    /// Work that entries have caused beyond their length since this was asked last, as bytes of ordinary ones: a restart would do it again.
    fn take_extra_bytes(&mut self) -> u64 {
        0
    }
    /// Whether it can be looked at. After a fault of a disk it can; not where applying was broken off half-way.
    fn is_consistent(&self) -> bool {
        true
    }
    /// Makes the present state durable, with its mark, and gives it out for a follower that needs it. The log up
    /// to the mark may be thrown away afterwards. What takes its time is only begun here, and [gone on](Self::go_on)
    /// with; there is no other checkpoint before this one is whole.
    fn checkpoint(&mut self, meta: SnapshotMark) -> io::Result<Checkpoint>;
    /// Goes on with the checkpoint under way, for a moment at a time: called between jobs.
    fn step_checkpoint(&mut self) -> io::Result<Checkpoint> {
        Err(io::Error::other("no checkpoint is under way"))
    }
    /// The last durable snapshot, if there is one.
    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>>;
    /// Takes the place of all state, durably.
    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()>;
}

/// A look into a machine. Of which kind the machine is, and what is found, only its asker knows: so the way there and back is
/// compiled once for all looks.
pub(crate) struct ReadQuery(ReadFn);

type ReadFn = Box<dyn FnOnce(&mut dyn StateMachine) -> AnyResult + Send>;

impl ReadQuery {
    /// It must be the machine that the worker was started with.
    pub(crate) fn new<M: StateMachine, T: Send + 'static>(
        query: impl FnOnce(&mut M) -> T + Send + 'static,
    ) -> Self {
        Self(Box::new(move |machine| {
            let machine: &mut dyn Any = machine;
            Box::new(query(machine.downcast_mut().expect("a group has one kind of machine")))
        }))
    }
}

/// Work for the machine's worker.
pub(crate) enum Job {
    /// One entry, in order.
    Apply {
        position: LogPosition,
        entry_batch: EntryBatch,
        responder: Option<ApplyResponder<Types>>,
    },
    /// All earlier work is done, or the first fault.
    Barrier(oneshot::Sender<io::Result<()>>),
    Checkpoint(SnapshotMark, oneshot::Sender<io::Result<StateSnapshot>>),
    StateSnapshot(oneshot::Sender<io::Result<Option<StateSnapshot>>>),
    Install(StateSnapshot, oneshot::Sender<io::Result<()>>),
    Read(ReadQuery, oneshot::Sender<AnyResult>),
}

/// The way to the machine's worker. It knows nothing of which machine that is, and so neither does the replication, which
/// is compiled once for all of them.
#[derive(Clone)]
pub(crate) struct MachineHandle(mpsc::Sender<Job>);

fn stopped() -> io::Error {
    io::Error::other("the machine's worker has stopped")
}

impl MachineHandle {
    /// Starts the worker; it ends when the last desk is gone.
    pub(crate) fn start(
        executor: &Executor,
        name: &str,
        machine: Box<dyn StateMachine>,
        replay: Arc<ReplayBacklog>,
    ) -> io::Result<Self> {
        let (jobs, queue) = mpsc::channel(JOBS_MAX);
        let worker = Worker { machine, replay, error: None, pending_checkpoint: None };
        executor.spawn_worker(name, run_worker(executor.clone(), worker, queue))?;
        Ok(Self(jobs))
    }

    pub(crate) async fn send(&self, job: Job) -> io::Result<()> {
        self.0.send(job).await.map_err(|_| stopped())
    }

    /// Sends a job that answers, and waits for the answer.
    pub(crate) async fn call<T>(
        &self,
        job: impl FnOnce(oneshot::Sender<io::Result<T>>) -> Job,
    ) -> io::Result<T> {
        let (sender, receiver) = oneshot::channel();
        self.send(job(sender)).await?;
        receiver.await.map_err(|_| stopped())?
    }

    /// Looks into the machine, after all work that was queued before.
    pub(crate) async fn read(&self, query: ReadQuery) -> io::Result<AnyResult> {
        let (sender, receiver) = oneshot::channel();
        self.send(Job::Read(query, sender)).await?;
        receiver.await.map_err(|_| stopped())
    }
}

/// Remembers the first fault.
fn record_error<T>(fault: &mut Option<String>, result: &io::Result<T>) {
    if let Err(error) = result {
        fault.get_or_insert_with(|| error.to_string());
    }
}

async fn run_worker(executor: Executor, mut worker: Worker, mut queue: mpsc::Receiver<Job>) {
    loop {
        let job = if worker.pending_checkpoint.is_some() {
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
        let is_idle = job.is_none();
        if let Some(job) = job {
            executor.simulate_delay("machine").await;
            worker.handle(job);
        }
        if worker.step_checkpoint() == StepOutcome::Waiting && is_idle {
            executor.sleep(CHECKPOINT_POLL_INTERVAL).await;
        }
    }
}

/// What the worker has.
struct Worker {
    machine: Box<dyn StateMachine>,
    replay: Arc<ReplayBacklog>,
    /// The first fault. After it the state is not what the log says; nothing more is applied or answered.
    error: Option<String>,
    /// Who waits for the checkpoint under way.
    pending_checkpoint: Option<oneshot::Sender<io::Result<StateSnapshot>>>,
}

#[derive(PartialEq, Eq)]
enum StepOutcome {
    Done,
    Waiting,
}

impl Worker {
    fn health(&self) -> io::Result<()> {
        match &self.error {
            None => Ok(()),
            Some(reason) => Err(io::Error::other(reason.clone())),
        }
    }

    fn handle(&mut self, job: Job) {
        match job {
            Job::Apply { position, entry_batch, responder } => self.apply(position, &entry_batch, responder),
            Job::Barrier(done) => drop(done.send(self.health())),
            Job::Checkpoint(meta, done) => {
                if self.pending_checkpoint.is_some() {
                    return drop(done.send(Err(io::Error::other("a checkpoint is under way"))));
                }
                let progress = self.health().and_then(|()| self.machine.checkpoint(meta));
                self.pending_checkpoint = Some(done);
                self.handle_progress(progress);
            }
            Job::StateSnapshot(done) => drop(done.send(self.machine.state_snapshot())),
            Job::Install(state_snapshot, done) => {
                let installed = self.health().and_then(|()| self.machine.install(state_snapshot.clone()));
                record_error(&mut self.error, &installed);
                // What was under way is of a state that is gone.
                if let Some(waiter) = self.pending_checkpoint.take() {
                    drop(waiter.send(self.health().map(|()| state_snapshot)));
                }
                drop(done.send(installed));
            }
            // Who asks a broken one hears that its worker has stopped.
            Job::Read(..) if !self.machine.is_consistent() => {}
            Job::Read(query, done) => drop(done.send((query.0)(&mut *self.machine))),
        }
    }

    fn apply(&mut self, position: LogPosition, entry_batch: &EntryBatch, responder: Option<ApplyResponder<Types>>) {
        if self.error.is_some() {
            return;
        }
        let recipient = if responder.is_some() { Recipient::Client } else { Recipient::Discard };
        let started = Instant::now();
        let applied = self.machine.apply(position, entry_batch, recipient);
        metrics::histogram!("fen_apply_seconds").record(started.elapsed().as_secs_f64());
        match applied {
            Ok(reply) => {
                self.replay.add(self.machine.take_extra_bytes());
                if let Some(responder) = responder {
                    responder.send(reply);
                }
            }
            Err(error) => self.error = Some(error.to_string()),
        }
    }

    /// A moment's work on the checkpoint under way.
    fn step_checkpoint(&mut self) -> StepOutcome {
        if self.pending_checkpoint.is_none() {
            return StepOutcome::Done;
        }
        let progress = self.machine.step_checkpoint();
        let outcome = if matches!(progress, Ok(Checkpoint::Waiting)) { StepOutcome::Waiting } else { StepOutcome::Done };
        self.handle_progress(progress);
        outcome
    }

    fn handle_progress(&mut self, checkpoint: io::Result<Checkpoint>) {
        let state_snapshot = match checkpoint {
            Ok(Checkpoint::InProgress | Checkpoint::Waiting) => return,
            Ok(Checkpoint::Complete(state_snapshot)) => Ok(state_snapshot),
            Err(error) => Err(error),
        };
        // A machine hands each change to one checkpoint: after this one failed, a later one would lack what it was
        // handed. Only a restart, from the checkpoint before and the log, has it all.
        record_error(&mut self.error, &state_snapshot);
        if let Some(done) = self.pending_checkpoint.take() {
            drop(done.send(state_snapshot));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::any_result::downcast_result;

    /// Its first checkpoint meets a full disk.
    #[derive(Default)]
    struct FailingMachine {
        checkpoints: u64,
    }

    impl StateMachine for FailingMachine {
        fn meta(&self) -> SnapshotMark {
            SnapshotMark::default()
        }
        fn apply(
            &mut self,
            _position: LogPosition,
            _entry_batch: &EntryBatch,
            _recipient: Recipient,
        ) -> io::Result<MachineResponse> {
            Ok(MachineResponse::default())
        }
        fn checkpoint(&mut self, meta: SnapshotMark) -> io::Result<Checkpoint> {
            self.checkpoints += 1;
            if self.checkpoints == 1 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            Ok(Checkpoint::Complete(StateSnapshot { meta, content: Arc::new(Bytes::new()) }))
        }
        fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
            Ok(None)
        }
        fn install(&mut self, _state_snapshot: StateSnapshot) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn no_checkpoint_follows_a_failed_one() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let handle = MachineHandle::start(
                &Executor::Threads,
                "unlucky",
                Box::new(FailingMachine::default()),
                Arc::default(),
            )
            .unwrap();
            let checkpoint = |done| Job::Checkpoint(SnapshotMark::default(), done);
            let first = handle.call(checkpoint).await.err().unwrap().to_string();
            let second = handle.call(checkpoint).await.err().unwrap().to_string();
            assert_eq!(first, second);
            assert!(handle.call(Job::Barrier).await.is_err(), "nothing more is applied");
            assert_eq!(
                downcast_result::<u64, _>(handle.read(ReadQuery::new(|machine: &mut FailingMachine| machine.checkpoints)))
                    .await
                    .unwrap(),
                1,
                "reading goes on"
            );
        });
    }
}
