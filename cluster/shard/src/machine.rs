//! The state machine of a shard: the replicated book.
//!
//! **Timestamps.** The leader proposes its clock with each entry batch. The book only adopts the proposal if
//! it is far enough ahead of its own clock, and otherwise continues from its own. Timestamps therefore
//! increase along the log regardless of leaders' clocks, and are identical on every replica.
//!
//! **A command that fails an assertion** stops the state machine, and its partly changed state is never read
//! again. See `skipped.rs`.
//!
//! Background workers seal chunks and write checkpoints (`machine/sealer.rs`,
//! `machine/checkpoint_writer.rs`). On a full disk they wait for space while reads continue.

mod aligned_buffer;
mod checkpoint_writer;
pub mod followed;
mod free_memory;
mod seal_schedule;
mod sealer;
#[cfg(test)]
mod tests;

pub use seal_schedule::SEALER_THREAD_NAME;

use super::checkpoint_tables::{encode_cluster_table_pages, encode_time_page, restore_ledger};
use super::meta::{append_snapshot_mark, read_snapshot_mark};
use super::proposer_hints::ProposerHints;
use crate::books::ShardLedger;
use crate::cross_shard_transfer::steps;
use crate::cross_shard_transfer::tracker::CrossShardTracker;
use crate::kind;
use crate::shard_dir::ShardDir;
use crate::skipped::{FailedCommand, ShardFailures, quarantined_item};
use crate::snapshot::{CheckpointRequest, CheckpointStage, ClearingAccountIndex, ShardSnapshot, install};
use aligned_buffer::AlignedBuffer;
use bytes::{Bytes, BytesMut};
use checkpoint_writer::{CheckpointContents, CheckpointWriteProgress, CheckpointWriter};
use fen_api::wire::ClearingSnapshot;
use fen_base::entry_batch::{self, PackedCommand};
use fen_base::environment::ApplyObserver;
use fen_base::log_time::LogTime;
use fen_base::peer_request::{CommandOutcome, append_outcome};
use fen_ledger::shard::{CheckpointHeader, Repairer, Shard};
use fen_raft::{
    CheckpointProgress, DeferCommitNotificationFn, EntryBatch, Executor, LogPosition, MachineResponse,
    ResponseRecipient, SnapshotMetadata, StateMachine, StateSnapshot,
};
use fen_store::checkpoint::Generation;
use fen_store::disk_space::DiskSpace;
use fen_store::journal::Journal;
use fen_store::wal::SegmentNumber;
use sealer::JournalChunkSealer;
use std::any::Any;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;
use zerocopy::{FromBytes, IntoBytes};

/// Returns a shard's directory within the node's data directory.
pub fn shard_dir(group: u32) -> PathBuf {
    PathBuf::from("shards").join(group.to_string())
}

/// A one-off read of a shard, run on the state machine's thread.
type StateMachineReadFn = Box<dyn FnOnce(&ShardMachine) + Send>;

/// The parts of a [`ShardMachine`] that its proposer uses outside the state machine's thread.
pub struct MachineHandles {
    pub(crate) hints: Arc<ProposerHints>,
    pub(crate) cross_shard_tracker: Arc<CrossShardTracker>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) failed_commands: ShardFailures,
}

/// The replicated state machine of one shard.
pub struct ShardMachine {
    executor: Executor,
    shard_number: u32,
    /// The newest behaviour version that this binary supports.
    behaviour_version_max: u16,
    shard_directory: ShardDir,
    shard_ledger: ShardLedger,
    cross_shard_tracker: Arc<CrossShardTracker>,
    journal_sealer: JournalChunkSealer,
    checkpoint_writer: CheckpointWriter,
    /// The disk space handle that its workers wait on. Closed when the state machine is dropped.
    disk_space: DiskSpace,
    /// The current durable checkpoint and its log position.
    current_checkpoint: Arc<Generation>,
    snapshot_metadata: SnapshotMetadata,
    /// The cross-shard balances in the current checkpoint and in the one being written.
    checkpoint_clearing_balances: [Arc<ClearingSnapshot>; 2],
    clearing_account_index: ClearingAccountIndex,
    /// The checkpoint that a backup is waiting for.
    backup_checkpoint_request: Option<CheckpointRequest>,
    /// The last applied entry, and the reads scheduled to run after given entries.
    last_applied: u64,
    scheduled_reads: Vec<(u64, StateMachineReadFn)>,
    /// The reads scheduled to run after the last entry up to a log time.
    reads_awaiting_log_time: Vec<(u64, StateMachineReadFn)>,
    aligned_command_buffer: AlignedBuffer,
    /// The log bytes that compression has saved. They count towards the next checkpoint, because a restart replays
    /// the uncompressed commands.
    bytes_saved_by_compression: u64,
    proposer_hints: Arc<ProposerHints>,
    apply_observer: Option<Arc<dyn ApplyObserver>>,
    repairer: Option<Repairer>,
    /// Commands that failed on this or another replica.
    failed_commands: ShardFailures,
    /// Whether a command has failed here, so that the ledger no longer matches any log.
    is_poisoned: bool,
    /// The latest log time of any applied entry, and the latest known to the node.
    latest_log_time: u64,
    log_time: LogTime,
    /// On a standby, the index of the last applied entry of the primary's log. `None` if the shard is not a standby.
    pub(crate) primary_site_applied_index: Option<u64>,
    /// The entry of its parent's log at which a split copied this shard, or 0.
    copied_parent_log_index: u64,
}

impl ShardMachine {
    /// Opens the shard from its last checkpoint, or empty if there is none. `behaviour_max` is the newest
    /// behaviour version of this binary, and `disk_space` is the node's disk space handle.
    pub fn open(
        number: u32,
        behaviour_max: u16,
        executor: Executor,
        shard_directory: ShardDir,
        disk_space: &DiskSpace,
    ) -> io::Result<Self> {
        let journal = Arc::new(shard_directory.open_journal()?);
        Self::open_with_journal(number, behaviour_max, executor, shard_directory, journal, disk_space)
            .inspect(Self::release_memory_after_split)
    }

    /// If the shard was split, returns free memory to the operating system. A split frees memory by moving the
    /// records of the other shard's customers to a scratch file.
    fn release_memory_after_split(&self) {
        if self.shard_ledger.slot_ownership().is_some() {
            free_memory::release_free_memory(&self.executor);
        }
    }

    fn open_with_journal(
        shard_number: u32,
        behaviour_version_max: u16,
        executor: Executor,
        shard_directory: ShardDir,
        journal: Arc<Journal>,
        disk_space: &DiskSpace,
    ) -> io::Result<Self> {
        let mut store = shard_directory.open_checkpoint_store()?;
        let spill_file = executor.may_block_on_workers().then(|| shard_directory.new_spill_file());
        let mut shard_ledger =
            restore_ledger(shard_number, behaviour_version_max, &store, &journal, spill_file)?;
        // The first payments should not wait for page faults. Simulations and tests start too many replicas to pay for this.
        if executor.may_block_on_workers() && !cfg!(debug_assertions) {
            shard_ledger.shard_mut().prefault_journal_memory();
        }
        let snapshot_metadata = read_snapshot_mark(store.header())?;
        let current_checkpoint = store.current();
        let (latest_log_time, primary_site_applied_index, copied_parent_log_index) =
            followed::read_checkpoint_time_page(&current_checkpoint)?;
        let settled =
            CheckpointHeader::read_from_prefix(store.header()).map_or(0, |(header, _)| header.book.chunk);
        let disk_space = disk_space.clone_with_own_close_flag();
        if !executor.may_block_on_workers() {
            disk_space.close();
        }
        let (journal_sealer, sealed) =
            JournalChunkSealer::start(&executor, journal.clone(), settled, disk_space.clone())?;
        let checkpoint_writer =
            CheckpointWriter::start(&executor, store, journal, sealed, disk_space.clone())?;
        let (cross_shard_tracker, proposer_hints, aligned_command_buffer) = Default::default();
        let mut clearing_account_index = ClearingAccountIndex::default();
        clearing_account_index.update(&shard_ledger);
        let cut = Arc::new(clearing_account_index.build_snapshot_cut(&shard_ledger));
        let machine = Self {
            executor,
            shard_number,
            behaviour_version_max,
            shard_directory,
            shard_ledger,
            cross_shard_tracker,
            journal_sealer,
            checkpoint_writer,
            disk_space,
            current_checkpoint,
            last_applied: snapshot_metadata.position.map_or(0, |position| position.index),
            scheduled_reads: Vec::new(),
            reads_awaiting_log_time: Vec::new(),
            snapshot_metadata,
            checkpoint_clearing_balances: [cut.clone(), cut],
            clearing_account_index,
            backup_checkpoint_request: None,
            aligned_command_buffer,
            bytes_saved_by_compression: 0,
            proposer_hints,
            apply_observer: None,
            repairer: None,
            failed_commands: ShardFailures::default(),
            is_poisoned: false,
            latest_log_time,
            log_time: LogTime::default(),
            primary_site_applied_index,
            copied_parent_log_index,
        };
        machine.publish_proposer_hints();
        machine.publish_has_payment_texts();
        Ok(machine)
    }

    /// Sets the observer of the log entries that this shard applies.
    #[must_use]
    pub fn with_apply_observer(mut self, observer: Option<Arc<dyn ApplyObserver>>) -> Self {
        let copied = self
            .shard_ledger
            .slot_ownership()
            .filter(|slot_ownership| slot_ownership.shard != self.shard_number);
        // An early copy has no log position and will be replaced by another one.
        if let (Some(observer), Some(slot_ownership), Some(_)) =
            (&observer, copied, self.snapshot_metadata.position)
        {
            observer.on_shard_copy(
                self.shard_number,
                slot_ownership.shard,
                self.copied_parent_log_index,
                self.shard_ledger.shard().applied().get(),
            );
        }
        self.apply_observer = observer;
        self
    }

    /// Attaches the node's log time.
    #[must_use]
    pub fn with_log_time(mut self, log_time: LogTime) -> Self {
        log_time.observe(self.latest_log_time);
        self.log_time = log_time;
        self
    }

    /// Attaches the node's record of the commands that fail on this shard's replicas.
    #[must_use]
    pub fn with_failures(mut self, failures: ShardFailures) -> Self {
        failures.clear_failure();
        self.failed_commands = failures;
        self
    }

    /// Sets the repairer for unreadable history that a command needs.
    #[must_use]
    pub fn with_repairer(mut self, repairer: Option<Repairer>) -> Self {
        self.repairer = repairer;
        self
    }

    /// Returns what the machine shares with its proposer.
    pub fn handles(&self) -> MachineHandles {
        MachineHandles {
            hints: self.proposer_hints.clone(),
            cross_shard_tracker: self.cross_shard_tracker.clone(),
            journal: self.shard().journal().clone(),
            failed_commands: self.failed_commands.clone(),
        }
    }

    /// Returns the tracker of pending cross-shard steps and their outcomes.
    pub fn shared_cross_shard_outcomes(&self) -> Arc<CrossShardTracker> {
        self.cross_shard_tracker.clone()
    }

    /// Returns the shard for reading.
    pub fn shard(&self) -> &Shard {
        self.shard_ledger.shard()
    }

    /// Returns the shard together with its in-flight cross-shard transfers, for reading.
    pub fn books(&self) -> &ShardLedger {
        &self.shard_ledger
    }

    /// Runs a read, then frees the records that it decompressed for customers that the shard no longer serves.
    pub(crate) fn read<T>(&mut self, read: impl FnOnce(&Self) -> T) -> T {
        let result = read(self);
        self.shard_ledger.shard_mut().free_unpacked_records();
        result
    }

    fn publish_has_payment_texts(&self) {
        let records = self.shard_ledger.customer_records_view().records;
        self.proposer_hints.set_has_payment_texts(records.has_paged_texts());
    }

    fn publish_proposer_hints(&self) {
        // On a standby, the followed log's entries drive expiry.
        let next = self.shard_ledger.next_expiry().filter(|_| self.primary_site_applied_index.is_none());
        self.proposer_hints.set_next_expiry(next);
        self.proposer_hints.set_exceeds_lending_quota(self.shard_ledger.exceeded_quotas().next().is_some());
        self.proposer_hints.set_may_have_security_messages(self.shard().book().may_have_security_messages());
        self.proposer_hints.set_has_claims(!self.shard_ledger.claims().is_empty());
        if let Some(details) =
            self.shard_ledger.changed_customer_details(&self.proposer_hints.customer_details())
        {
            self.proposer_hints.set_customer_details(details);
        }
        self.cross_shard_tracker.publish_table_state(&self.shard_ledger.cross_shard_transfers());
        let ownership = self.shard_ledger.slot_ownership();
        self.cross_shard_tracker
            .publish_split_count(ownership.map_or(0, |ownership| ownership.reporting_epochs.len()));
    }

    fn apply_command(&mut self, timestamp: u64, command: &PackedCommand) -> io::Result<CommandOutcome> {
        let body = self.aligned_command_buffer.align(&command.body);
        let outcome = self.shard_ledger.apply(timestamp, command.kind, body)?;
        if [kind::SPLIT_TAKE_OVER, kind::SPLIT_RESUME].contains(&command.kind) {
            self.release_memory_after_split();
        }
        let open_chunk = self.shard_ledger.shard().book().journal_tail().open_chunk();
        self.journal_sealer.set_open_chunk_record_count(open_chunk.records.len());
        for chunk in self.shard_ledger.shard_mut().take_full_chunks() {
            self.journal_sealer.seal(chunk)?;
        }
        self.release_sealed_chunks()?;
        Ok(outcome)
    }

    /// Applies an entry's commands, tracking the index of the current one in `command_index`.
    fn apply_commands(
        &mut self,
        entry: u64,
        timestamp: u64,
        commands: &[PackedCommand],
        recipient: ResponseRecipient,
        command_index: &mut u32,
    ) -> io::Result<BytesMut> {
        let mut packed = BytesMut::new();
        for (number, command) in (0..).zip(commands) {
            *command_index = number;
            #[cfg(feature = "mutations")]
            if recipient != ResponseRecipient::Client && injected_bug_skips_command(command, self.shard()) {
                continue;
            }
            let failures = self.failed_commands.skip_list_entries_for(entry, number);
            for item in failures.iter().filter_map(quarantined_item) {
                self.shard_ledger.shard_mut().quarantine_day_end_task(item);
            }
            let is_skipped = failures.iter().any(|failures| failures.quarantined_item.is_none());
            let outcome = if is_skipped { Ok(Bytes::new()) } else { self.apply_command(timestamp, command)? };
            if recipient == ResponseRecipient::Client {
                append_outcome(&mut packed, &outcome);
            }
        }
        Ok(packed)
    }

    /// Handles a command that failed an assertion.
    fn handle_failed_command(
        &mut self,
        entry: u64,
        commands: &[PackedCommand],
        command_index: u32,
        panic: &(dyn Any + Send),
    ) -> io::Error {
        self.is_poisoned = true;
        let reason = panic.downcast_ref::<&str>().copied();
        let reason = reason.or_else(|| panic.downcast_ref::<String>().map(String::as_str));
        let reason = reason.unwrap_or("no panic message");
        if let Some(command) =
            usize::try_from(command_index).ok().and_then(|command_index| commands.get(command_index))
        {
            let book = self.shard_ledger.shard().book();
            self.failed_commands.record_failure(FailedCommand::new(
                entry,
                command_index,
                command,
                book,
                reason,
            ));
        }
        io::Error::other(format!(
            "shard {}: log entry {entry} failed an assertion: {reason}",
            self.shard_number
        ))
    }

    fn release_sealed_chunks(&mut self) -> io::Result<()> {
        while let Some(number) = self.journal_sealer.poll_sealed_chunk()? {
            self.shard_ledger.shard_mut().chunk_is_sealed(number);
        }
        Ok(())
    }

    /// Schedules a read of the ledger right after entry `index`, before the next one is applied, so that all
    /// replicas see the same state. Returns `false` if that point has passed.
    pub(crate) fn schedule_read_after_entry(&mut self, index: u64, read: StateMachineReadFn) -> bool {
        let is_upcoming = index >= self.last_applied;
        if is_upcoming {
            self.scheduled_reads.push((index, read));
        }
        is_upcoming
    }

    /// Schedules a read of the ledger right before the first entry with a log time after `log_time`. The read
    /// is dropped if that entry has been applied.
    pub(crate) fn read_at_log_time(&mut self, log_time: u64, read: StateMachineReadFn) {
        if self.latest_log_time <= log_time {
            self.reads_awaiting_log_time.push((log_time, read));
        }
    }

    /// Runs the reads whose cut excludes the next entry, which has this log time.
    fn run_cut_reads(&mut self, next_log_time: u64) {
        for (log_time, read) in
            self.reads_awaiting_log_time.extract_if(.., |(time, _)| *time < next_log_time).collect::<Vec<_>>()
        {
            if self.latest_log_time <= log_time {
                read(self);
            }
        }
    }

    /// Returns the ledger's cross-shard balances.
    pub(crate) fn cross_shard_cut(&mut self) -> ClearingSnapshot {
        self.clearing_account_index.update(&self.shard_ledger);
        self.clearing_account_index.build_snapshot_cut(&self.shard_ledger)
    }

    /// Requests a checkpoint for a backup that covers the log up to `from`: the current one if it does,
    /// otherwise the next.
    pub(crate) fn request_checkpoint(&mut self, from: u64) -> io::Result<watch::Receiver<CheckpointStage>> {
        let (mut backup_request, stage) = CheckpointRequest::new(from);
        if self.current_checkpoint.number() > 0 {
            backup_request.on_checkpoint_started(self.snapshot_metadata.position);
        }
        if backup_request.matches_position(self.snapshot_metadata.position) {
            backup_request.finish(self.current_snapshot()?, self.checkpoint_clearing_balances[0].clone());
        } else {
            self.backup_checkpoint_request = Some(backup_request);
        }
        Ok(stage)
    }

    /// Returns the current checkpoint together with the segments that it depends on.
    fn current_snapshot(&self) -> io::Result<ShardSnapshot> {
        let journal = self.shard_ledger.shard().journal().clone();
        let header = CheckpointHeader::read_from_prefix(self.current_checkpoint.header());
        let (header, _meta) = header.map_err(|_| io::Error::other("the checkpoint header is truncated"))?;
        let disk = self.shard_directory.disk().clone();
        Ok(ShardSnapshot::new(self.current_checkpoint.clone(), journal, header.book.chunk, disk))
    }

    fn state_snapshot_of_checkpoint(&self) -> io::Result<StateSnapshot> {
        Ok(StateSnapshot {
            meta: self.snapshot_metadata.clone(),
            content: Arc::new(self.current_snapshot()?),
        })
    }
}

impl Drop for ShardMachine {
    fn drop(&mut self) {
        self.disk_space.close();
    }
}

/// Returns whether an injected bug skips this command, which must be a single payment with insufficient
/// funds.
#[cfg(feature = "mutations")]
fn injected_bug_skips_command(command: &PackedCommand, shard: &Shard) -> bool {
    use fen_book::{AccountFlags, Transfer, TransferFlags};
    use fen_raft::mutations::{InjectableBug, is_injected};
    let Ok(transfer) = Transfer::read_from_bytes(&command.body) else { return false };
    let payer = shard.book().account(transfer.debit_account_id);
    let has_insufficient_funds = payer.is_some_and(|payer| {
        let debits = payer.debits_posted.get().saturating_add(payer.debits_pending.get());
        let debits = debits.saturating_add(transfer.amount.get());
        payer.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
            && debits > payer.credits_posted.get()
    });
    let is_payment = command.kind == kind::CREATE_TRANSFERS && transfer.flags == TransferFlags::NONE;
    is_injected(InjectableBug::ForgottenRejection) && is_payment && has_insufficient_funds
}

impl StateMachine for ShardMachine {
    fn meta(&self) -> SnapshotMetadata {
        self.snapshot_metadata.clone()
    }

    fn apply(
        &mut self,
        position: LogPosition,
        entry_batch: &EntryBatch,
        recipient: ResponseRecipient,
    ) -> io::Result<MachineResponse> {
        if let Some(observer) = &self.apply_observer {
            observer.on_apply(self.shard_number, position, entry_batch);
        }
        for (_, read) in
            self.scheduled_reads.extract_if(.., |(index, _)| *index < position.index).collect::<Vec<_>>()
        {
            read(self);
        }
        self.run_cut_reads(entry_batch::entry_batch_log_time(&entry_batch.body));
        self.last_applied = position.index;
        self.latest_log_time = self.latest_log_time.max(entry_batch::entry_batch_log_time(&entry_batch.body));
        self.log_time.observe(self.latest_log_time);
        if let Some(response) = self.response_if_entry_skipped(&entry_batch.body) {
            return Ok(response);
        }
        let commands = entry_batch::unpack_entry_batch(entry_batch.body.clone()).map_err(io::Error::other)?;
        let original_bytes: usize = commands.iter().map(|command| command.body.len()).sum();
        self.bytes_saved_by_compression += original_bytes.saturating_sub(entry_batch.body.len()) as u64;
        let mut command_index = 0;
        // Only a command waits for history. A read returns the error, because it would block the commands behind it.
        self.shard_ledger.shard_mut().set_repairer(self.repairer.clone());
        let applied = catch_unwind(AssertUnwindSafe(|| {
            self.apply_commands(
                position.index,
                entry_batch.timestamp,
                &commands,
                recipient,
                &mut command_index,
            )
        }));
        self.shard_ledger.shard_mut().set_repairer(None);
        // A record that was evicted from memory and cannot be read back is a failure of this replica's storage, so
        // the command must not be reported as failed.
        if let Some(reason) = self.shard().book().storage_failure().filter(|_| !matches!(applied, Ok(Ok(_))))
        {
            let error = io::Error::other(format!("shard {}: {reason}", self.shard_number));
            self.is_poisoned = true;
            return Err(error);
        }
        let packed = match applied {
            Ok(applied) => applied?,
            Err(panic) => {
                return Err(self.handle_failed_command(position.index, &commands, command_index, &*panic));
            }
        };
        self.publish_proposer_hints();
        self.cross_shard_tracker.deliver_results(self.shard_ledger.take_settled_transfers());
        Ok(MachineResponse(packed.freeze()))
    }

    fn take_replay_cost_bytes(&mut self) -> u64 {
        self.shard_ledger.shard_mut().take_day_end_replay_cost_bytes()
            + std::mem::take(&mut self.bytes_saved_by_compression)
    }

    fn commit_deferral_predicate(&self) -> DeferCommitNotificationFn {
        |entry| {
            let commands = entry_batch::parse_stored_commands(entry.body.clone()).unwrap_or_default();
            steps::can_defer_commit_notice(commands.iter().map(|command| (command.kind, &command.body[..])))
        }
    }

    fn is_state_safe_to_read(&self) -> bool {
        !self.is_poisoned
    }

    fn checkpoint(&mut self, meta: SnapshotMetadata) -> io::Result<CheckpointProgress> {
        self.journal_sealer.hurry();
        let (frozen, pages) = self.shard_ledger.shard_mut().freeze(SegmentNumber::FIRST);
        let mut time_page = encode_time_page(&self.shard_ledger, self.latest_log_time);
        followed::set_replicated_primary_index(&mut time_page, self.primary_site_applied_index);
        followed::write_split_copy_index(&mut time_page, self.copied_parent_log_index);
        let extra_pages = encode_cluster_table_pages(&self.shard_ledger, time_page)?;
        self.checkpoint_clearing_balances[1] = Arc::new(self.cross_shard_cut());
        let mut header = frozen.as_bytes().to_vec();
        append_snapshot_mark(&mut header, &meta);
        if let Some(backup_request) = &mut self.backup_checkpoint_request {
            backup_request.on_checkpoint_started(meta.position);
        }
        let contents = CheckpointContents {
            header,
            journal_chunk_number: frozen.book.chunk,
            extra_pages,
            customer_records: self.shard_ledger.customer_records_mut().freeze(),
            forwarding_record_pages: self.shard_ledger.id_records_mut().take_page_changes(),
        };
        self.checkpoint_writer.begin_checkpoint(contents, pages, meta)?;
        Ok(CheckpointProgress::NextStepReady)
    }

    fn step_checkpoint(&mut self) -> io::Result<CheckpointProgress> {
        if self.is_poisoned {
            return Err(io::Error::other("a failed command has left the ledger partly changed"));
        }
        // A checkpoint waits for chunks to be sealed, so a sealing error would otherwise go unnoticed.
        self.release_sealed_chunks()?;
        Ok(match self.checkpoint_writer.advance_checkpoint(self.shard_ledger.shard_mut())? {
            CheckpointWriteProgress::MorePagesToSend => CheckpointProgress::NextStepReady,
            CheckpointWriteProgress::WriterBusy => CheckpointProgress::AwaitingBackgroundWork,
            CheckpointWriteProgress::Durable(durable) => {
                self.journal_sealer.set_checkpoint_chunk(durable.journal_chunk_number);
                self.shard_ledger.customer_records_mut().attach_checkpoint(durable.generation.clone());
                self.publish_has_payment_texts();
                (self.snapshot_metadata, self.current_checkpoint) =
                    (durable.snapshot_metadata, durable.generation);
                self.checkpoint_clearing_balances[0] = self.checkpoint_clearing_balances[1].clone();
                if let Some(backup_request) = self.backup_checkpoint_request.take_if(|backup_request| {
                    backup_request.matches_position(self.snapshot_metadata.position)
                }) {
                    backup_request
                        .finish(self.current_snapshot()?, self.checkpoint_clearing_balances[0].clone());
                }
                CheckpointProgress::Complete(self.state_snapshot_of_checkpoint()?)
            }
        })
    }

    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
        if self.current_checkpoint.number() == 0 {
            return Ok(None);
        }
        self.state_snapshot_of_checkpoint().map(Some)
    }

    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()> {
        let is_full = |error: &io::Error| install::is_disk_full(error.kind());
        let journal = self.shard_ledger.shard().journal().clone();
        let unpacked = self.disk_space.retry_while_full(is_full, || {
            let next = self.shard_directory.next_checkpoint_dir()?;
            install::unpack_snapshot(&*state_snapshot.content, &next, &journal, None).map(|()| next)
        });
        let next = unpacked.unwrap_or_else(|| Err(io::ErrorKind::StorageFull.into()))?;
        next.activate(&self.shard_directory)?;
        let shared = (self.proposer_hints.clone(), self.cross_shard_tracker.clone());
        let (observer, repairer, failures) =
            (self.apply_observer.take(), self.repairer.take(), self.failed_commands.clone());
        let opened = Self::open_with_journal(
            self.shard_number,
            self.behaviour_version_max,
            self.executor.clone(),
            next,
            journal,
            &self.disk_space,
        )?;
        let opened =
            opened.with_apply_observer(observer).with_repairer(repairer).with_log_time(self.log_time.clone());
        *self = opened.with_failures(failures);
        (self.proposer_hints, self.cross_shard_tracker) = shared;
        self.release_memory_after_split();
        self.publish_proposer_hints();
        self.publish_has_payment_texts();
        if self.snapshot_metadata != state_snapshot.meta {
            return Err(io::Error::other(
                "the installed snapshot's log position differs from the announced one",
            ));
        }
        Ok(())
    }
}
