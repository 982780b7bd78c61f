//! A durable ledger in a directory: recovery, and the threads that run it.
//!
//! ```text
//! callers -> log thread (timestamps, one fsync for a batch) -> apply thread (owns the book) -> callers
//!                 ^ frees segments                               |  full chunks -> seal thread -> journal
//!                 +------------- checkpoint thread <--- pages ---+
//! ```

use crate::apply::{ApplyProgress, ApplyThread, PublishedState, ReadRequest};
use crate::body::Body;
use crate::checkpoint::CheckpointThread;
use crate::clock::Clock;
use crate::error::{LedgerError, LedgerResult};
use crate::index_files::IdIndexFiles;
use crate::log::{LogThread, SubmittedCommand};
use crate::lookup::IndexerThread;
use crate::maintenance::MaintenanceWorker;
use crate::recovery::{MalformedEntry, RecoveredLedger, Recovery, checkpoint_header, recover};
use crate::seal::SealThread;
use crate::shard::Shard;
use crate::skipped::{SkippedCommand, SkippedCommandList};
use crate::stop::{StopReason, catch_panic, spawn};
use crate::ticket::Ticket;
use crossbeam_channel::{Receiver, Sender, TrySendError, bounded, unbounded};
use fen_book::Timestamp;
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

/// The backend of an on-disk ledger: its threads and the channels to them.
pub(crate) struct DurableBackend {
    submissions: Option<Sender<SubmittedCommand>>,
    read_requests: Sender<ReadRequest>,
    threads: Vec<JoinHandle<()>>,
    published: Arc<PublishedState>,
    clock: Arc<dyn Clock>,
    journal: Arc<Journal>,
    secondary_indexes: Option<Arc<Lookup>>,
    ledger_identity: u64,
    recovery_report: Recovery,
    /// The disk space monitor for all background writers except the seal thread.
    disk_space: DiskSpace,
    /// The disk space monitor for the seal thread.
    seal_disk_space: DiskSpace,
    /// The log entries that could not be decoded at opening.
    malformed_entries: Vec<MalformedEntry>,
    /// The commands that were skipped because they failed an assertion.
    skipped_commands: SkippedCommandList,
    stop_reason: StopReason,
    /// The number of commands submitted.
    submitted_command_count: AtomicU64,
}

/// Starts the indexer thread, and waits briefly for it so that immediate queries need not scan. A slow or broken index
/// must not block opening.
fn start_indexer(
    indexer: IndexerThread,
    sealed: Receiver<()>,
    stop_reason: &StopReason,
) -> LedgerResult<JoinHandle<()>> {
    let (opened, ready) = bounded(1);
    let thread = spawn("fen-lookup", stop_reason, move || indexer.run(&sealed, &opened))?;
    let _ready_or_later = ready.recv_timeout(INDEX_OPEN_TIMEOUT);
    Ok(thread)
}

impl DurableBackend {
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        options: &Options,
        lookup: Option<Lookup>,
    ) -> LedgerResult<Self> {
        let RecoveredLedger {
            shard,
            store,
            wal,
            recovery_report,
            replayed_bytes,
            malformed_entries,
            recovery_storage,
        } = recover(disk)?;
        let (ledger_identity, skipped_commands) =
            (recovery_storage.ledger_identity, recovery_storage.skipped_commands.clone());
        let (submissions, submitted) = bounded::<SubmittedCommand>(options.queue_commands_max);
        let ((read_requests, read_queue), (notifications, notification_queue)) = (unbounded(), unbounded());
        let (durable_command_sender, durable_queue) = bounded(2);
        let ((seal_sender, seal_queue), (checkpoint_sender, checkpoint_queue)) = (bounded(1), bounded(8));
        let (sealed_chunk_sender, sealed_queue) = bounded(1);
        let first_needed_segment = Arc::new(AtomicU64::new(0));
        let (disk_space, seal_disk_space, stop_reason) =
            (DiskSpace::default(), DiskSpace::default(), StopReason::default());
        let header = checkpoint_header(&store);
        let checkpointed_chunk = Arc::new(AtomicU32::new(header.book.chunk));
        // Set this before the first read can arrive, rather than when the apply thread starts.
        let published = Arc::new(PublishedState::default());
        published.update(shard.book());
        let (journal, secondary_indexes) = (Arc::clone(shard.journal()), lookup.map(Arc::new));
        let log = LogThread {
            clock: Arc::clone(&clock),
            last_index: LogIndex::new(shard.applied().get()),
            last_timestamp: shard.book().clock(),
            behaviour: shard.book().behaviour(),
            may_have_takings_loans: shard.book().microfinance().has_takings_loans(),
            current_caller: Some(shard.book().caller()).filter(|name| !name.is_empty()).map(Arc::from),
            disk_space: seal_disk_space.clone(),
            first_needed_segment: Arc::clone(&first_needed_segment),
            durable_command_sender,
            wal,
            skipped_commands: skipped_commands.clone(),
        };
        let (cleanup, cleanup_queue) = bounded(1);
        let cleaner = MaintenanceWorker {
            journal: Arc::clone(&journal),
            spare_files: log.wal.spare_pool(),
            notifications: notifications.clone(),
            checkpoint_chunk: Arc::clone(&checkpointed_chunk),
        };
        let (indexable, indexable_queue) = bounded(1);
        let sealer = SealThread {
            journal: Arc::clone(&journal),
            notifications: notifications.clone(),
            sealed_chunk_sender,
            wake_maintenance: cleanup,
            wake_indexer: indexable,
            disk_space: seal_disk_space.clone(),
        };
        let checkpoints = CheckpointThread {
            replay_from: header.replay_from,
            store,
            journal: Arc::clone(&journal),
            sealed_chunk_receiver: sealed_queue,
            notifications,
            first_needed_segment,
            disk_space: disk_space.clone(),
            checkpointed_chunk,
        };
        let apply = ApplyThread {
            shard,
            read_requests: read_queue,
            notifications: notification_queue,
            seal_sender,
            disk_space: seal_disk_space.clone(),
            checkpoint_sender,
            published: Arc::clone(&published),
            checkpoint_interval_bytes: options.checkpoint_bytes,
            progress: ApplyProgress::after_replay(replayed_bytes, log.wal.current_segment()),
            recovery_storage,
            index_files: IdIndexFiles(Arc::clone(disk)),
        };
        let mut threads = vec![
            spawn("fen-log", &stop_reason, move || log.run(&submitted))?,
            spawn("fen-apply", &stop_reason, move || apply.run(&durable_queue))?,
            spawn("fen-seal", &stop_reason, move || sealer.run(&seal_queue))?,
            spawn("fen-tidy", &stop_reason, move || cleaner.run(&cleanup_queue))?,
            spawn("fen-checkpoint", &stop_reason, move || checkpoints.run(&checkpoint_queue))?,
        ];
        if let Some(secondary_indexes) = &secondary_indexes {
            let feeder = IndexerThread {
                journal: Arc::clone(&journal),
                secondary_indexes: Arc::clone(secondary_indexes),
                read_requests: read_requests.clone(),
                disk_space: disk_space.clone(),
                stop_reason: stop_reason.clone(),
            };
            threads.push(start_indexer(feeder, indexable_queue, &stop_reason)?);
        }
        Ok(Self {
            submissions: Some(submissions),
            read_requests,
            threads,
            published,
            clock,
            journal,
            secondary_indexes,
            ledger_identity,
            recovery_report,
            disk_space,
            seal_disk_space,
            malformed_entries,
            skipped_commands,
            stop_reason,
            submitted_command_count: AtomicU64::new(0),
        })
    }

    pub(crate) fn command_count(&self) -> u64 {
        self.submitted_command_count.load(Ordering::Relaxed)
    }

    pub(crate) fn lookup(&self) -> Option<&Lookup> {
        self.secondary_indexes.as_deref()
    }

    pub(crate) fn recovery(&self) -> Recovery {
        self.recovery_report
    }

    pub(crate) fn malformed_entries(&self) -> &[MalformedEntry] {
        &self.malformed_entries
    }

    pub(crate) fn skipped(&self) -> Vec<SkippedCommand> {
        self.skipped_commands.all()
    }

    /// Returns whether the book has a business date. It may still return `false` just after the date was set.
    pub(crate) fn has_business_date(&self) -> bool {
        self.published.has_business_date.load(Ordering::Acquire)
    }

    pub(crate) fn identity(&self) -> u64 {
        self.ledger_identity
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
        caller: Option<Arc<str>>,
    ) -> LedgerResult<Result<Ticket, Body>> {
        let (reply_sender, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("the submission queue is open until the ledger is dropped");
        match submissions.try_send(SubmittedCommand { body, caller, reply_sender }) {
            Ok(()) => {
                self.submitted_command_count.fetch_add(1, Ordering::Relaxed);
                Ok(Ok(Ticket { receiver, stop_reason: self.stop_reason.clone() }))
            }
            Err(TrySendError::Full(submission)) => Ok(Err(submission.body)),
            Err(TrySendError::Disconnected(_)) => Err(self.stop_reason.wait_for_error()),
        }
    }

    /// Submits a command to the log. The reply arrives once it is durable and applied.
    pub(crate) fn submit(&self, body: Body, caller: Option<Arc<str>>) -> LedgerResult<Ticket> {
        let (reply_sender, receiver) = oneshot::channel();
        let submissions =
            self.submissions.as_ref().expect("the submission queue is open until the ledger is dropped");
        submissions
            .send(SubmittedCommand { body, caller, reply_sender })
            .map_err(|_| self.stop_reason.wait_for_error())?;
        self.submitted_command_count.fetch_add(1, Ordering::Relaxed);
        Ok(Ticket { receiver, stop_reason: self.stop_reason.clone() })
    }

    /// Reads the shard between two commits. The read sees every previously acknowledged command. Reservations
    /// that have expired by the clock are released first.
    pub(crate) fn read<T: Send + 'static>(
        &self,
        reader: impl FnOnce(&Shard) -> T + Send + 'static,
    ) -> LedgerResult<T> {
        if self.published.next_expiry.load(Ordering::Acquire) <= self.clock.now().get() {
            match self.submit(Body::Pulse, None)?.wait() {
                // Reservations expire once disk space is available again. Queries are still served until
                // then.
                Ok(_) | Err(LedgerError::DiskFull(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let (reply, receiver) = oneshot::channel();
        let read: ReadRequest = Box::new(move |shard| {
            let _disconnected = reply.send(catch_panic(|| reader(shard)));
        });
        self.read_requests.send(read).map_err(|_| self.stop_reason.wait_for_error())?;
        receiver.recv().map_err(|_| self.stop_reason.wait_for_error())?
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
