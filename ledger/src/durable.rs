//! A ledger in a directory: recovery, and the threads that run it.
//!
//! ```text
//! callers -> log thread (stamps, one sync for all that wait) -> apply thread (owns the book) -> callers
//!                 ^ frees segments                                |  full chunks -> seal thread -> journal
//!                 +------------- checkpoint thread <--- pages ----+
//! ```

use crate::apply::{Apply, Progress, ReadRequest};
use crate::body::Body;
use crate::checkpoint::Checkpoints;
use crate::clock::Clock;
use crate::error::{LedgerResult, LedgerError};
use crate::log::{Log, Submission};
use crate::lookup::Indexer;
use crate::notification::Notification;
use crate::skipped::{SkippedCommand, SkippedList};
use crate::recovery::{Recovered, Recovery, MalformedEntry, checkpoint_header, recover};
use crate::seal::Sealer;
use crate::shard::Shard;
use crate::stop::{StopReason, catch_panic, spawn};
use crate::maintenance::MaintenanceWorker;
use crossbeam_channel::{Sender, TrySendError, bounded, unbounded};
use fen_book::{Reply, Timestamp};
use fen_lookup::Lookup;
use fen_store::disk::Disk;
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use fen_store::wal::LogIndex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// How long opening waits for the secondary indexes that are there.
const INDEX_TIMEOUT: Duration = Duration::from_secs(1);

/// How a durable ledger runs.
#[derive(Clone, Debug)]
pub struct Options {
    /// Commands that may wait for the log thread; more callers block.
    pub queue_commands_max: usize,
    /// A checkpoint begins when so many bytes were logged since the last one, a day-end counted by its work; a restart after a crash replays at most
    /// twice as much, one after the ledger was dropped an eighth.
    pub checkpoint_bytes: u64,
    /// Whether transfers by reference and accounts by customer are indexed; without, they are looked for.
    pub secondary_indexes: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { queue_commands_max: 64, checkpoint_bytes: 256 << 20, secondary_indexes: true }
    }
}

/// The running ledger.
pub(crate) struct Durable {
    submissions: Option<Sender<Submission>>,
    reads: Sender<ReadRequest>,
    threads: Vec<JoinHandle<()>>,
    next_expiry: Arc<AtomicU64>,
    clock: Arc<dyn Clock>,
    journal: Arc<Journal>,
    lookup: Option<Arc<Lookup>>,
    identity: u64,
    recovery: Recovery,
    /// Of all threads that write beside the book, but for the seal thread.
    disk_space: DiskSpace,
    /// Of the seal thread.
    seal_disk_space: DiskSpace,
    /// Entries of the log that could not be read when it was opened.
    unreadable: Vec<MalformedEntry>,
    /// Commands that failed an assertion.
    skipped: SkippedList,
    stop: StopReason,
    /// Commands that were handed over.
    commands: AtomicU64,
}

impl Durable {
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        options: &Options,
        lookup: Option<Lookup>,
    ) -> LedgerResult<Self> {
        let Recovered { shard, store, wal, recovery, replayed_bytes, malformed: unreadable, recoverer } = recover(disk)?;
        let (identity, skipped) = (recoverer.identity, recoverer.skipped.clone());
        let (submissions, submitted) = bounded::<Submission>(options.queue_commands_max);
        let (reads, read_queue) = unbounded::<ReadRequest>();
        let (notifications, notification_queue) = unbounded::<Notification>();
        let (durable, durable_queue) = bounded(2);
        let (to_seal, seal_queue) = bounded(1);
        let (to_checkpoint, checkpoint_queue) = bounded(8);
        let (sealed, sealed_queue) = bounded(1);
        let release = Arc::new(AtomicU64::new(0));
        let (disk_space, seal_disk_space, stop) = (DiskSpace::default(), DiskSpace::default(), StopReason::default());
        let header = checkpoint_header(&store);
        let checkpointed_chunk = Arc::new(AtomicU32::new(header.book.chunk));
        // Known before the first reader comes, and not only once the apply thread runs.
        let next_expiry = shard.book().next_expiry().unwrap_or(Timestamp::MAX);
        let next_expiry = Arc::new(AtomicU64::new(next_expiry.get()));
        let journal = Arc::clone(shard.journal());
        let log = Log {
            clock: Arc::clone(&clock),
            last_index: LogIndex::new(shard.applied().get()),
            last_timestamp: shard.book().clock(),
            behaviour: shard.book().behaviour(),
            current_caller: Some(shard.book().asks()).filter(|name| !name.is_empty()).map(Arc::from),
            disk_space: seal_disk_space.clone(),
            release: Arc::clone(&release),
            durable,
            wal,
            skipped: skipped.clone(),
        };
        let (cleanup, cleanup_queue) = bounded(1);
        let cleaner = MaintenanceWorker {
            journal: Arc::clone(&journal),
            spares: log.wal.spares(),
            notifications: notifications.clone(),
            checkpoint_chunk: Arc::clone(&checkpointed_chunk),
        };
        let (indexable, indexable_queue) = bounded(1);
        let sealer = Sealer {
            journal: Arc::clone(&journal),
            notifications: notifications.clone(),
            sealed,
            wake_maintenance: cleanup,
            wake_indexer: indexable,
            disk_space: seal_disk_space.clone(),
        };
        let checkpoints = Checkpoints {
            replay_from: header.replay_from,
            store,
            journal: Arc::clone(&journal),
            sealed: sealed_queue,
            notifications,
            release,
            disk_space: disk_space.clone(),
            checkpointed_chunk,
        };
        let apply = Apply {
            shard,
            reads: read_queue,
            notifications: notification_queue,
            to_seal,
            disk_space: seal_disk_space.clone(),
            to_checkpoint,
            next_expiry: Arc::clone(&next_expiry),
            checkpoint_bytes: options.checkpoint_bytes,
            progress: Progress::after_replay(replayed_bytes, log.wal.segment()),
            recoverer,
        };
        let mut threads = vec![
            spawn("fen-log", &stop, move || log.run(&submitted))?,
            spawn("fen-apply", &stop, move || apply.run(&durable_queue))?,
            spawn("fen-seal", &stop, move || sealer.run(&seal_queue))?,
            spawn("fen-tidy", &stop, move || cleaner.run(&cleanup_queue))?,
            spawn("fen-checkpoint", &stop, move || checkpoints.run(&checkpoint_queue))?,
        ];
        let lookup = lookup.map(Arc::new);
        if let Some(lookup) = &lookup {
            let feeder = Indexer {
                journal: Arc::clone(&journal),
                lookup: Arc::clone(lookup),
                reads: reads.clone(),
                disk_space: disk_space.clone(),
                stop: stop.clone(),
            };
            let (opened, ready) = bounded(1);
            threads.push(spawn("fen-lookup", &stop, move || feeder.run(&indexable_queue, &opened))?);
            // Who asks at once should not have to look at everything; a slow or broken index hinders nobody.
            let _ready_or_later = ready.recv_timeout(INDEX_TIMEOUT);
        }
        let submissions = Some(submissions);
        Ok(Self {
            submissions,
            reads,
            threads,
            next_expiry,
            clock,
            journal,
            lookup,
            identity,
            recovery,
            disk_space,
            seal_disk_space,
            unreadable,
            skipped,
            stop,
            commands: AtomicU64::new(0),
        })
    }

    pub(crate) fn commands(&self) -> u64 {
        self.commands.load(Ordering::Relaxed)
    }

    pub(crate) fn lookup(&self) -> Option<&Lookup> {
        self.lookup.as_deref()
    }

    pub(crate) fn recovery(&self) -> Recovery {
        self.recovery
    }

    pub(crate) fn unreadable(&self) -> &[MalformedEntry] {
        &self.unreadable
    }

    pub(crate) fn skipped(&self) -> Vec<SkippedCommand> {
        self.skipped.all()
    }

    /// Says why it stopped, once it has.
    pub(crate) fn stop(&self) -> &StopReason {
        &self.stop
    }

    pub(crate) fn identity(&self) -> u64 {
        self.identity
    }

    pub(crate) fn journal(&self) -> &Arc<Journal> {
        &self.journal
    }

    pub(crate) fn clock(&self) -> Timestamp {
        self.clock.now()
    }

    /// As [`Durable::submit`], where the queue has room; else the command comes back.
    pub(crate) fn try_submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> LedgerResult<Result<oneshot::Receiver<LedgerResult<Reply>>, Body>> {
        let (reply, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("submissions are open until the ledger is dropped");
        match submissions.try_send(Submission { body, actor, reply }) {
            Ok(()) => {
                self.commands.fetch_add(1, Ordering::Relaxed);
                Ok(Ok(receiver))
            }
            Err(TrySendError::Full(submission)) => Ok(Err(submission.body)),
            Err(TrySendError::Disconnected(_)) => Err(self.stop.error()),
        }
    }

    /// Hands a command to the log; the answer comes when it is durable and applied.
    pub(crate) fn submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> LedgerResult<oneshot::Receiver<LedgerResult<Reply>>> {
        let (reply, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("submissions are open until the ledger is dropped");
        submissions.send(Submission { body, actor, reply }).map_err(|_| self.stop.error())?;
        self.commands.fetch_add(1, Ordering::Relaxed);
        Ok(receiver)
    }

    /// Reads the shard between two commits, all that was answered before included. Money whose reservation has
    /// lapsed by the clock is released first.
    pub(crate) fn read<T: Send + 'static>(
        &self,
        reader: impl FnOnce(&Shard) -> T + Send + 'static,
    ) -> LedgerResult<T> {
        if self.next_expiry.load(Ordering::Acquire) <= self.clock.now().get() {
            match self.submit(Body::Pulse, None)?.recv().map_err(|_| self.stop.error())? {
                // Reservations lapse when there is room again; questions are answered meanwhile.
                Ok(_) | Err(LedgerError::DiskFull(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let (reply, receiver) = bounded(1);
        let read: ReadRequest = Box::new(move |shard| {
            let _disconnected = reply.send(catch_panic(|| reader(shard)));
        });
        self.reads.send(read).map_err(|_| self.stop.error())?;
        receiver.recv().map_err(|_| self.stop.error())?
    }
}

impl Drop for Durable {
    /// Waits until what was submitted is durable, applied and answered, and until a checkpoint holds it where it is much.
    fn drop(&mut self) {
        self.submissions = None;
        self.disk_space.close();
        self.seal_disk_space.close();
        for thread in self.threads.drain(..) {
            let _panicked = thread.join();
        }
    }
}
