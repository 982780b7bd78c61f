//! A durable ledger in a directory: recovery, and the threads that run it.
//!
//! ```text
//! callers -> log thread (timestamps, one fsync for a batch) -> apply thread (owns the book) -> callers
//!                 ^ frees segments                               |  full chunks -> seal thread -> journal
//!                 +------------- checkpoint thread <--- pages ---+
//! ```

use crate::apply::{ApplyProgress, ApplyThread, ReadRequest};
use crate::body::Body;
use crate::checkpoint::CheckpointThread;
use crate::clock::Clock;
use crate::error::{LedgerError, LedgerResult};
use crate::index_files::IdIndexFiles;
use crate::log::{LogThread, SubmittedCommand};
use crate::lookup::IndexerThread;
use crate::maintenance::MaintenanceWorker;
use crate::notification::ApplyNotification;
use crate::recovery::{MalformedEntry, RecoveredLedger, Recovery, checkpoint_header, recover};
use crate::seal::SealThread;
use crate::shard::Shard;
use crate::skipped::{SkippedCommand, SkippedCommandList};
use crate::stop::{StopReason, catch_panic, spawn};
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

/// The maximum time that opening waits for existing secondary indexes.
const INDEX_OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The configuration of a durable ledger.
#[derive(Clone, Debug)]
pub struct Options {
    /// The maximum number of commands queued for the log thread. Further callers block.
    pub queue_commands_max: usize,
    /// A checkpoint starts once this many bytes have been logged since the previous one. A day-end is weighted by its
    /// work. A restart replays at most twice this amount after a crash, and at most an eighth of it after the ledger
    /// was dropped normally.
    pub checkpoint_bytes: u64,
    /// Whether to index transfers by reference and accounts by customer. Without the indexes, such queries
    /// scan.
    pub secondary_indexes: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { queue_commands_max: 64, checkpoint_bytes: 256 << 20, secondary_indexes: true }
    }
}

/// The running ledger.
pub(crate) struct DurableBackend {
    submissions: Option<Sender<SubmittedCommand>>,
    reads: Sender<ReadRequest>,
    threads: Vec<JoinHandle<()>>,
    next_expiry: Arc<AtomicU64>,
    clock: Arc<dyn Clock>,
    journal: Arc<Journal>,
    lookup: Option<Arc<Lookup>>,
    identity: u64,
    recovery: Recovery,
    /// The disk space monitor for all background writers except the seal thread.
    disk_space: DiskSpace,
    /// The disk space monitor for the seal thread.
    seal_disk_space: DiskSpace,
    /// The log entries that could not be decoded at opening.
    unreadable: Vec<MalformedEntry>,
    /// The commands that were skipped because they failed an assertion.
    skipped: SkippedCommandList,
    stop: StopReason,
    /// The number of commands submitted.
    commands: AtomicU64,
}

impl DurableBackend {
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        options: &Options,
        lookup: Option<Lookup>,
    ) -> LedgerResult<Self> {
        let RecoveredLedger { shard, store, wal, recovery, replayed_bytes, malformed: unreadable, recoverer } =
            recover(disk)?;
        let (identity, skipped) = (recoverer.identity, recoverer.skipped.clone());
        let (submissions, submitted) = bounded::<SubmittedCommand>(options.queue_commands_max);
        let (reads, read_queue) = unbounded::<ReadRequest>();
        let (notifications, notification_queue) = unbounded::<ApplyNotification>();
        let (durable, durable_queue) = bounded(2);
        let (to_seal, seal_queue) = bounded(1);
        let (to_checkpoint, checkpoint_queue) = bounded(8);
        let (sealed, sealed_queue) = bounded(1);
        let release = Arc::new(AtomicU64::new(0));
        let (disk_space, seal_disk_space, stop) =
            (DiskSpace::default(), DiskSpace::default(), StopReason::default());
        let header = checkpoint_header(&store);
        let checkpointed_chunk = Arc::new(AtomicU32::new(header.book.chunk));
        // Set this before the first read can arrive, rather than when the apply thread starts.
        let next_expiry = shard.book().next_expiry().unwrap_or(Timestamp::MAX);
        let next_expiry = Arc::new(AtomicU64::new(next_expiry.get()));
        let journal = Arc::clone(shard.journal());
        let log = LogThread {
            clock: Arc::clone(&clock),
            last_index: LogIndex::new(shard.applied().get()),
            last_timestamp: shard.book().clock(),
            behaviour: shard.book().behaviour(),
            may_have_takings: shard.book().microfinance().has_takings_loans(),
            current_caller: Some(shard.book().caller()).filter(|name| !name.is_empty()).map(Arc::from),
            disk_space: seal_disk_space.clone(),
            release: Arc::clone(&release),
            durable,
            wal,
            skipped: skipped.clone(),
        };
        let (cleanup, cleanup_queue) = bounded(1);
        let cleaner = MaintenanceWorker {
            journal: Arc::clone(&journal),
            spares: log.wal.spare_pool(),
            notifications: notifications.clone(),
            checkpoint_chunk: Arc::clone(&checkpointed_chunk),
        };
        let (indexable, indexable_queue) = bounded(1);
        let sealer = SealThread {
            journal: Arc::clone(&journal),
            notifications: notifications.clone(),
            sealed,
            wake_maintenance: cleanup,
            wake_indexer: indexable,
            disk_space: seal_disk_space.clone(),
        };
        let checkpoints = CheckpointThread {
            replay_from: header.replay_from,
            store,
            journal: Arc::clone(&journal),
            sealed: sealed_queue,
            notifications,
            release,
            disk_space: disk_space.clone(),
            checkpointed_chunk,
        };
        let apply = ApplyThread {
            shard,
            reads: read_queue,
            notifications: notification_queue,
            to_seal,
            disk_space: seal_disk_space.clone(),
            to_checkpoint,
            next_expiry: Arc::clone(&next_expiry),
            checkpoint_bytes: options.checkpoint_bytes,
            progress: ApplyProgress::after_replay(replayed_bytes, log.wal.current_segment()),
            recoverer,
            index_files: IdIndexFiles(Arc::clone(disk)),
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
            let feeder = IndexerThread {
                journal: Arc::clone(&journal),
                lookup: Arc::clone(lookup),
                reads: reads.clone(),
                disk_space: disk_space.clone(),
                stop: stop.clone(),
            };
            let (opened, ready) = bounded(1);
            threads.push(spawn("fen-lookup", &stop, move || feeder.run(&indexable_queue, &opened))?);
            // Wait briefly so that immediate queries need not scan. A slow or broken index must not block
            // opening.
            let _ready_or_later = ready.recv_timeout(INDEX_OPEN_TIMEOUT);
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

    pub(crate) fn command_count(&self) -> u64 {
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

    /// Returns the handle that reports why the ledger stopped, once it has.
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

    /// Like [`DurableBackend::submit`], but returns the command instead of blocking if the queue is full.
    pub(crate) fn try_submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> LedgerResult<Result<oneshot::Receiver<LedgerResult<Reply>>, Body>> {
        let (reply, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("the submission queue is open until the ledger is dropped");
        match submissions.try_send(SubmittedCommand { body, actor, reply }) {
            Ok(()) => {
                self.commands.fetch_add(1, Ordering::Relaxed);
                Ok(Ok(receiver))
            }
            Err(TrySendError::Full(submission)) => Ok(Err(submission.body)),
            Err(TrySendError::Disconnected(_)) => Err(self.stop.wait_for_error()),
        }
    }

    /// Submits a command to the log. The reply arrives once it is durable and applied.
    pub(crate) fn submit(
        &self,
        body: Body,
        actor: Option<Arc<str>>,
    ) -> LedgerResult<oneshot::Receiver<LedgerResult<Reply>>> {
        let (reply, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("the submission queue is open until the ledger is dropped");
        submissions.send(SubmittedCommand { body, actor, reply }).map_err(|_| self.stop.wait_for_error())?;
        self.commands.fetch_add(1, Ordering::Relaxed);
        Ok(receiver)
    }

    /// Reads the shard between two commits. The read sees every previously acknowledged command. Reservations
    /// that have expired by the clock are released first.
    pub(crate) fn read<T: Send + 'static>(
        &self,
        reader: impl FnOnce(&Shard) -> T + Send + 'static,
    ) -> LedgerResult<T> {
        if self.next_expiry.load(Ordering::Acquire) <= self.clock.now().get() {
            match self.submit(Body::Pulse, None)?.recv().map_err(|_| self.stop.wait_for_error())? {
                // Reservations expire once disk space is available again. Queries are still served until
                // then.
                Ok(_) | Err(LedgerError::DiskFull(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let (reply, receiver) = bounded(1);
        let read: ReadRequest = Box::new(move |shard| {
            let _disconnected = reply.send(catch_panic(|| reader(shard)));
        });
        self.reads.send(read).map_err(|_| self.stop.wait_for_error())?;
        receiver.recv().map_err(|_| self.stop.wait_for_error())?
    }
}

impl Drop for DurableBackend {
    /// Waits until all submitted commands are durable, applied and acknowledged. Also waits for a checkpoint
    /// if much was logged since the last one, and for a large ledger's id indexes.
    fn drop(&mut self) {
        self.submissions = None;
        self.disk_space.close();
        self.seal_disk_space.close();
        for thread in self.threads.drain(..) {
            let _panicked = thread.join();
        }
    }
}
