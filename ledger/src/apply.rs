//! The apply thread. It owns the shard, applies durable entries, sends replies, and feeds the background
//! storage threads.
//!
//! If a command fails an assertion, the shard is discarded and rebuilt from the checkpoint and the log
//! without that command (see [`recovery`](crate::recovery)). Its sender receives an error. All other callers
//! wait for the rebuild and then get their normal replies.

use crate::causes::StorageError;
use crate::checkpoint::CheckpointWork;
use crate::error::{LedgerError, LedgerResult};
use crate::index_files::IdIndexFiles;
use crate::log::{DurableCommand, send_reply};
use crate::notification::ApplyNotification;
use crate::recovery::{RebuiltShard, RecoveryStorage};
use crate::shard::{CheckpointHeader, Shard};
use crate::stop::panic_message;
use crossbeam_channel::{Receiver, SendTimeoutError, Sender, select};
use fen_book::{Book, Chunk, Timestamp};
use fen_store::disk_space::DiskSpace;
use fen_store::wal::SegmentNumber;
use std::any::Any;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The number of pages copied for a running checkpoint between two commits: 2 MiB, well under a millisecond.
const CHECKPOINT_PAGES_PER_STEP: usize = 32;

/// The number of retirement steps between two commits while a checkpoint is waiting for retirement to finish.
/// Retirement evicts inactive records, such as closed loans, from memory.
const RETIRE_STEPS_IF_CHECKPOINT_DUE: usize = 32;

/// The timeout for waiting for work while checkpoint pages remain to be copied.
const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_micros(200);

/// The timeout for waiting for the seal thread before checking whether the disk is full.
const SEAL_WAIT_INTERVAL: Duration = Duration::from_millis(20);

/// On close, a checkpoint is written if the bytes logged exceed the checkpoint threshold divided by this
/// number. A checkpoint is written once, whereas every later command that opens the ledger repeats the replay.
const SHUTDOWN_CHECKPOINT_DIVISOR: u64 = 1_024;

/// A read request that runs on the shard between two commits.
pub(crate) type ReadRequest = Box<dyn FnOnce(&Shard) + Send>;

/// The facts about the book that callers need without waiting for the apply thread.
#[derive(Default)]
pub(crate) struct PublishedState {
    /// The next expiry time of a pending transfer, or the maximum timestamp if there is none.
    pub(crate) next_expiry: AtomicU64,
    pub(crate) has_business_date: AtomicBool,
}

impl PublishedState {
    pub(crate) fn update(&self, book: &Book) {
        self.next_expiry.store(book.next_expiry().unwrap_or(Timestamp::MAX).get(), Ordering::Release);
        self.has_business_date.store(book.loans().business_date().is_some(), Ordering::Release);
    }
}

/// The state owned by the apply thread.
pub(crate) struct ApplyThread {
    pub(crate) shard: Shard,
    pub(crate) read_requests: Receiver<ReadRequest>,
    pub(crate) notifications: Receiver<ApplyNotification>,
    pub(crate) seal_sender: Sender<Arc<Chunk>>,
    /// Reports a lack of disk space while the seal thread is blocked on a full disk.
    pub(crate) disk_space: DiskSpace,
    pub(crate) checkpoint_sender: Sender<CheckpointWork>,
    pub(crate) published: Arc<PublishedState>,
    /// A checkpoint starts once this many bytes have been logged since the previous one.
    pub(crate) checkpoint_interval_bytes: u64,
    pub(crate) progress: ApplyProgress,
    /// The storage from which the shard is rebuilt after a command has failed.
    pub(crate) recovery_storage: RecoveryStorage,
    pub(crate) index_files: IdIndexFiles,
}

/// The progress of the apply thread.
#[derive(Default)]
pub(crate) struct ApplyProgress {
    /// The bytes that a restart would replay, excluding those covered by a running checkpoint.
    bytes_since_checkpoint: u64,
    /// The segment of the last applied entry, or the log's last segment at opening.
    last_applied_segment: Option<SegmentNumber>,
    checkpoint_is_running: bool,
    /// The number of checkpoints that were started since the ledger was opened.
    checkpoints_started: u64,
    has_pages_to_checkpoint: bool,
    /// Whether inactive records may remain to be retired (evicted from memory). The next checkpoint waits until none
    /// remain.
    is_evicting_records: bool,
    fatal_error: Option<LedgerError>,
    /// Full chunks that the seal thread cannot accept yet because it is waiting for disk space. There are
    /// few, since the log accepts nothing in the meantime.
    chunks_awaiting_seal: VecDeque<Arc<Chunk>>,
    /// The number of chunks that the seal thread has not finished yet.
    sealing_chunk_count: usize,
    /// The logged commands waiting to be applied. `current_command` is the one being applied.
    queued_commands: VecDeque<DurableCommand>,
    current_command: Option<DurableCommand>,
}

impl ApplyProgress {
    /// Returns the initial progress after a restart that replayed `replayed_bytes` of commands, up to
    /// `last_applied_segment`.
    pub(crate) fn after_replay(replayed_bytes: u64, last_applied_segment: SegmentNumber) -> Self {
        let last_applied_segment = Some(last_applied_segment);
        Self {
            bytes_since_checkpoint: replayed_bytes,
            last_applied_segment,
            is_evicting_records: true,
            ..Self::default()
        }
    }
}

impl ApplyThread {
    /// Runs until the log thread has exited and all of its entries are applied.
    pub(crate) fn run(mut self, durable: &Receiver<Vec<DurableCommand>>) {
        while let Err(panic) = catch_unwind(AssertUnwindSafe(|| self.run_apply_loop(durable))) {
            self.recover_from_panic(panic);
        }
        self.close();
    }

    /// Minimises the replay at the next opening: finishes the running checkpoint and writes another for later
    /// changes. The stored id indexes are replaced only after a checkpoint, because a short session changes few ids.
    fn close(&mut self) {
        // A checkpoint requires the history before it to be sealed.
        if self.progress.fatal_error.is_some() || !self.progress.chunks_awaiting_seal.is_empty() {
            return;
        }
        self.copy_remaining_checkpoint_pages();
        if self.progress.bytes_since_checkpoint > self.checkpoint_interval_bytes / SHUTDOWN_CHECKPOINT_DIVISOR
        {
            self.begin_checkpoint();
            self.copy_remaining_checkpoint_pages();
        }
        self.index_files.store(self.shard.book(), self.progress.checkpoints_started > 0);
    }

    fn copy_remaining_checkpoint_pages(&mut self) {
        while self.progress.has_pages_to_checkpoint {
            self.copy_next_checkpoint_pages();
        }
    }

    fn run_apply_loop(&mut self, durable: &Receiver<Vec<DurableCommand>>) {
        self.apply_queued_commands();
        loop {
            // While a checkpoint runs, copy its pages between commits as fast as they can be written.
            self.advance_retirement();
            let has_work = self.progress.has_pages_to_checkpoint || self.progress.is_evicting_records;
            let idle = if has_work { CHECKPOINT_POLL_INTERVAL } else { Duration::MAX };
            if self.progress.has_pages_to_checkpoint && !self.checkpoint_sender.is_full() {
                self.copy_next_checkpoint_pages();
            }
            let batch = select! {
                recv(durable) -> batch => match batch {
                    Ok(batch) => Some(batch),
                    Err(_) => return,
                },
                recv(self.read_requests) -> read => { self.serve_read(read.ok()); None }
                recv(self.notifications) -> notification => { self.handle_notification(notification.ok()); None }
                default(idle) => None,
            };
            if let Some(batch) = batch {
                self.progress.queued_commands.extend(batch);
                self.apply_queued_commands();
            }
            self.drain_notifications_and_reads();
        }
    }

    fn drain_notifications_and_reads(&mut self) {
        while let Ok(notification) = self.notifications.try_recv() {
            self.handle_notification(Some(notification));
        }
        while let Ok(read) = self.read_requests.try_recv() {
            self.serve_read(Some(read));
        }
    }

    fn serve_read(&mut self, read: Option<ReadRequest>) {
        // A command that could not read a retired record has left the book partly changed.
        let is_torn = self.progress.fatal_error.is_some() && self.shard.book().storage_failure().is_some();
        if let Some(read) = read.filter(|_| !is_torn) {
            read(&self.shard);
        }
    }

    fn handle_notification(&mut self, notification: Option<ApplyNotification>) {
        match notification {
            Some(ApplyNotification::ChunkSealed(number)) => {
                self.progress.sealing_chunk_count -= 1;
                self.shard.chunk_is_sealed(number);
                self.seal();
            }
            Some(ApplyNotification::CheckpointDone(durable)) => {
                self.progress.checkpoint_is_running = false;
                if let Some(generation) = durable.filter(|_| self.progress.fatal_error.is_none()) {
                    self.shard.attach_checkpoint(generation);
                    self.progress.is_evicting_records = true;
                }
                // A lot may have been logged in the meantime, and the next command may not come for a long
                // time.
                self.begin_checkpoint_if_due();
            }
            Some(ApplyNotification::StorageFailed(error)) => self.progress.fatal_error = Some(error),
            None => {}
        }
    }

    fn apply_queued_commands(&mut self) {
        while let Some(logged) = self.progress.queued_commands.pop_front() {
            self.progress.last_applied_segment = Some(logged.segment);
            let logged = self.progress.current_command.insert(logged);
            let result = if let Some(error) = &self.progress.fatal_error {
                Err(error.clone())
            } else {
                let command = logged.submission.body.command();
                self.progress.bytes_since_checkpoint += command.encode().1.len() as u64;
                self.shard.apply(logged.index, &command, logged.timestamp)
            };
            self.progress.bytes_since_checkpoint += self.shard.take_day_end_replay_cost_bytes();
            if let Err(error) = &result {
                self.progress.fatal_error = Some(error.clone());
            }
            if let Some(logged) = self.progress.current_command.take() {
                send_reply(logged.submission.reply_sender, result);
            }
            self.progress.chunks_awaiting_seal.extend(self.shard.take_full_chunks());
            self.seal();
        }
        self.published.update(self.shard.book());
        self.begin_checkpoint_if_due();
    }

    /// Sends full chunks to the seal thread, with backpressure. If that thread is blocked on a full disk,
    /// commands and queries continue.
    fn seal(&mut self) {
        while let Some(chunk) = self.progress.chunks_awaiting_seal.pop_front() {
            match self.seal_sender.send_timeout(chunk, SEAL_WAIT_INTERVAL) {
                Ok(()) => self.progress.sealing_chunk_count += 1,
                Err(SendTimeoutError::Timeout(chunk)) => {
                    self.progress.chunks_awaiting_seal.push_front(chunk);
                    if self.disk_space.has_waiters() {
                        return;
                    }
                }
                Err(SendTimeoutError::Disconnected(_stopped)) => return,
            }
        }
    }

    /// Recovers from a failed assertion. The ledger stops if the failure was not in a command or the shard
    /// cannot be rebuilt without it.
    fn recover_from_panic(&mut self, panic: Box<dyn Any + Send>) {
        let Some(failed) = self.progress.current_command.take() else { resume_unwind(panic) };
        tracing::error!("log entry {} failed: {}", failed.index, panic_message(&*panic));
        let rebuilt = self
            .drain_background_work()
            .and_then(|()| self.recovery_storage.rebuild_through_entry(failed.index));
        let RebuiltShard { shard, failed_entry_reply, replayed_bytes, unsealed_chunks } = match rebuilt {
            Ok(rebuilt) => rebuilt,
            Err(error) => {
                send_reply(failed.submission.reply_sender, Err(error.clone()));
                resume_unwind(Box::new(error.to_string()))
            }
        };
        self.shard = shard;
        self.progress.chunks_awaiting_seal = unsealed_chunks.into();
        self.progress.bytes_since_checkpoint = replayed_bytes;
        send_reply(failed.submission.reply_sender, failed_entry_reply);
        self.published.update(self.shard.book());
    }

    /// Waits until the background threads have finished all work for this shard. Abandons a checkpoint that
    /// is still missing pages.
    fn drain_background_work(&mut self) -> LedgerResult<()> {
        if std::mem::take(&mut self.progress.has_pages_to_checkpoint) {
            // Starting a checkpoint aborts the previous one, and this new one has no pages.
            let _stopped =
                self.checkpoint_sender.send(CheckpointWork::Begin(Box::<CheckpointHeader>::default()));
        }
        loop {
            self.seal();
            let is_in_flight = self.progress.checkpoint_is_running || self.progress.sealing_chunk_count > 0;
            if !is_in_flight && self.progress.chunks_awaiting_seal.is_empty() {
                return Ok(());
            }
            match self.notifications.recv_timeout(SEAL_WAIT_INTERVAL) {
                Ok(ApplyNotification::ChunkSealed(_)) => self.progress.sealing_chunk_count -= 1,
                Ok(ApplyNotification::CheckpointDone(_)) => self.progress.checkpoint_is_running = false,
                Ok(ApplyNotification::StorageFailed(error)) => return Err(error),
                Err(_timeout) if self.disk_space.is_closing() => {
                    return Err(LedgerError::Stopped(StorageError::Closed));
                }
                Err(_timeout) => {}
            }
        }
    }

    /// Runs one retirement step, or several if a checkpoint is due. Starts that checkpoint after the last step.
    fn advance_retirement(&mut self) {
        if !self.progress.is_evicting_records {
            return;
        }
        let is_urgent = self.progress.bytes_since_checkpoint >= self.checkpoint_interval_bytes;
        let mut step = Ok(self.progress.fatal_error.is_none());
        for _ in 0..if is_urgent { RETIRE_STEPS_IF_CHECKPOINT_DUE } else { 1 } {
            if matches!(step, Ok(true)) {
                step = self.shard.run_retirement_step();
            }
        }
        self.progress.is_evicting_records = matches!(step, Ok(true));
        if let Err(error) = step {
            self.progress.fatal_error = Some(error);
        }
        self.begin_checkpoint_if_due();
    }

    fn begin_checkpoint_if_due(&mut self) {
        let due = self.progress.bytes_since_checkpoint >= self.checkpoint_interval_bytes;
        let is_busy = self.progress.checkpoint_is_running || self.progress.is_evicting_records;
        if due && !is_busy && self.progress.fatal_error.is_none() {
            self.begin_checkpoint();
        }
    }

    fn begin_checkpoint(&mut self) {
        self.progress.checkpoints_started += 1;
        let Some(segment) = self.progress.last_applied_segment else { return };
        let (header, pages) = self.shard.freeze(segment);
        let _stopped = self.checkpoint_sender.send(CheckpointWork::Begin(Box::new(header)));
        let _stopped = self.checkpoint_sender.send(CheckpointWork::Pages(pages));
        self.progress.checkpoint_is_running = true;
        self.progress.has_pages_to_checkpoint = true;
        self.progress.bytes_since_checkpoint = 0;
    }

    fn copy_next_checkpoint_pages(&mut self) {
        let next = self.shard.take_frozen(CHECKPOINT_PAGES_PER_STEP);
        self.progress.has_pages_to_checkpoint = next.is_some();
        let _stopped = self.checkpoint_sender.send(next.map_or(CheckpointWork::End, CheckpointWork::Pages));
    }
}
