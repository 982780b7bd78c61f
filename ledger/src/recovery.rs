//! Recovery of a data directory into memory: loads the newest checkpoint, then replays the log after it.
//!
//! **A command that fails an assertion** would fail again on every replay. After the first failure the replay
//! restarts, in case the cause was a memory error. After a second failure the command is listed (see
//! [`skipped`](crate::skipped)) and skipped from then on. The partially modified book is discarded each time;
//! nothing is ever rolled back. The same procedure applies at run time: the apply thread rebuilds the book
//! here and resumes with it while callers wait.
//!
//! This has no cost in normal operation: panics are caught only around a thread's entire work, and no copy of
//! the book is kept.

use crate::causes::StorageError;
use crate::error::{LedgerError, LedgerResult};
use crate::format::read_or_create_identity;
use crate::index_files::IdIndexFiles;
use crate::shard::{CheckpointHeader, Shard, touched_ids};
use crate::skipped::{SkippedCommand, SkippedCommandList, skipped_command_error};
use crate::stop::panic_message;
use fen_book::snapshot::StoredIndexSource;
use fen_book::{Chunk, Command, Reply};
use fen_store::checkpoint::{CheckpointError, PageStore};
use fen_store::disk::Disk;
use fen_store::journal::Journal;
use fen_store::wal::{LogIndex, RecoveredFrame, SegmentNumber, VisitError, Wal, WalEntry, WalOptions};
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use zerocopy::FromBytes;

/// The subdirectory of a data directory that holds the checkpoints.
pub const CHECKPOINT_DIRECTORY: &str = "checkpoint";
/// The subdirectory that holds the log.
const LOG_DIRECTORY: &str = "log";

/// The result of recovery; see [`Ledger::recovery`](crate::Ledger::recovery).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The index of the last entry included in the checkpoint.
    pub checkpoint_index: u64,
    /// The number of entries replayed from the log.
    pub replayed_entries: u64,
    /// Whether a torn final write was truncated. None of it was ever acknowledged.
    pub cut_a_torn_write: bool,
    /// Whether the newest checkpoint was corrupt, so that recovery used the previous one and a longer replay.
    pub newest_checkpoint_was_damaged: bool,
}

/// A log entry that is not a valid command. Release 0.1.0 accepted such entries. They have no effect on any
/// replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MalformedEntry {
    /// The 1-based index in the log.
    pub index: u64,
    /// The entry's command kind; see [`fen_book::command::kind`].
    pub kind: u16,
    /// The decoding error.
    pub reason: String,
}

/// A data directory recovered into memory, before any thread is started.
pub(crate) struct RecoveredLedger {
    pub(crate) shard: Shard,
    pub(crate) store: PageStore,
    pub(crate) wal: Wal,
    pub(crate) recovery_report: Recovery,
    /// The bytes of commands replayed, with day-ends weighted by their work.
    pub(crate) replayed_bytes: u64,
    pub(crate) malformed_entries: Vec<MalformedEntry>,
    /// The storage from which the book is rebuilt if a command fails.
    pub(crate) recovery_storage: RecoveryStorage,
}

/// The storage from which a ledger's book is rebuilt.
pub(crate) struct RecoveryStorage {
    disk: Arc<dyn Disk>,
    journal: Arc<Journal>,
    pub(crate) ledger_identity: u64,
    pub(crate) skipped_commands: SkippedCommandList,
}

/// The book as rebuilt up to and including a failed entry.
pub(crate) struct RebuiltShard {
    pub(crate) shard: Shard,
    /// The final result of the log entry that failed.
    pub(crate) failed_entry_reply: LedgerResult<Reply>,
    pub(crate) replayed_bytes: u64,
    /// The chunks that are full but not sealed.
    pub(crate) unsealed_chunks: Vec<Arc<Chunk>>,
}

/// Recovers a data directory. Commands that fail an assertion are skipped; see the module documentation.
pub(crate) fn recover(disk: &Arc<dyn Disk>) -> LedgerResult<RecoveredLedger> {
    let ledger_identity = read_or_create_identity(disk.as_ref())?;
    let journal = Journal::open(Arc::clone(disk), Path::new("journal")).map_err(LedgerError::cannot_open)?;
    let recovery_storage = RecoveryStorage {
        disk: Arc::clone(disk),
        journal: Arc::new(journal),
        ledger_identity,
        skipped_commands: SkippedCommandList::open(disk)?,
    };
    let mut suspect = None;
    loop {
        let RestoredCheckpoint { store, shard, newest_was_corrupt } =
            restore(disk, &recovery_storage.journal)?;
        let mut replay = LogReplay::from_checkpoint(shard, &recovery_storage.skipped_commands, suspect);
        let from = SegmentNumber::new(checkpoint_header(&store).replay_from);
        let opened = catch_unwind(AssertUnwindSafe(|| {
            let mut visit = |_, found: RecoveredFrame<'_>| -> Result<(), VisitError> {
                replay.replay_frame(&found)?;
                Ok(seal_full_chunks(&mut replay.shard)?)
            };
            Wal::open(
                Arc::clone(disk),
                Path::new(LOG_DIRECTORY),
                &recovery_storage.wal_options(),
                from,
                &mut visit,
            )
        }));
        let (wal, found) = match opened {
            Ok(opened) => opened.map_err(LedgerError::cannot_open)?,
            Err(panic) => {
                suspect = recovery_storage.handle_replay_panic(replay, &*panic)?;
                continue;
            }
        };
        let LogReplay {
            shard, checkpoint_index, replayed_entries, replayed_bytes, malformed_entries, ..
        } = replay;
        let recovery_report = Recovery {
            checkpoint_index,
            replayed_entries,
            cut_a_torn_write: found.torn_commit_position.is_some(),
            newest_checkpoint_was_damaged: newest_was_corrupt,
        };
        return Ok(RecoveredLedger {
            shard,
            store,
            wal,
            recovery_report,
            replayed_bytes,
            malformed_entries,
            recovery_storage,
        });
    }
}

impl RecoveryStorage {
    fn wal_options(&self) -> WalOptions {
        WalOptions::new(self.ledger_identity)
    }

    /// Rebuilds the book up to and including an entry that has just failed, from the current checkpoint and
    /// the log. The log may be written concurrently, but a checkpoint must not be.
    pub(crate) fn rebuild_through_entry(&self, entry: LogIndex) -> LedgerResult<RebuiltShard> {
        let mut suspect = Some(entry.get());
        loop {
            let RestoredCheckpoint { store, shard, newest_was_corrupt } = restore(&self.disk, &self.journal)?;
            if newest_was_corrupt {
                return Err(LedgerError::Stopped(StorageError::NewestCheckpointCorrupt));
            }
            let mut replay = LogReplay::from_checkpoint(shard, &self.skipped_commands, suspect);
            let mut unsealed_chunks = Vec::new();
            let from = SegmentNumber::new(checkpoint_header(&store).replay_from);
            let read = catch_unwind(AssertUnwindSafe(|| {
                let mut visit = |found: RecoveredFrame<'_>| -> Result<bool, VisitError> {
                    replay.replay_frame(&found)?;
                    unsealed_chunks.extend(evict_sealed_chunks(&mut replay.shard));
                    Ok(replay.shard.applied() < entry)
                };
                Wal::read_from(&self.disk, Path::new(LOG_DIRECTORY), &self.wal_options(), from, &mut visit)
            }));
            match read {
                Ok(read) => {
                    read.map_err(LedgerError::stopped)?;
                    let LogReplay { shard, last_reply: reply, replayed_bytes, .. } = replay;
                    let reply = reply.filter(|_| shard.applied() == entry);
                    let reply = reply.ok_or(LedgerError::Stopped(StorageError::LogEndsEarly))?;
                    return Ok(RebuiltShard {
                        shard,
                        failed_entry_reply: reply,
                        replayed_bytes,
                        unsealed_chunks,
                    });
                }
                Err(panic) => suspect = self.handle_replay_panic(replay, &*panic)?,
            }
        }
    }

    /// Handles a panic during replay. Returns the index of the failing log entry, to be retried. If that
    /// entry also failed in the previous replay, lists it as skipped and returns `None`.
    fn handle_replay_panic(
        &self,
        replay: LogReplay<'_>,
        panic: &(dyn Any + Send),
    ) -> LedgerResult<Option<u64>> {
        let reason = panic_message(panic);
        if !replay.is_applying {
            return Err(LedgerError::CannotOpen(StorageError::InvariantViolated(reason.into())));
        }
        let book = replay.shard.book();
        let Some(failed) = replay.previously_failed_command else {
            return Ok(Some(replay.shard.applied().get() + 1));
        };
        let task = book.day_end_task().map(|task| (task, book.day_end_task_id(task)));
        self.skipped_commands.add(failed.with_failure(reason, task))?;
        Ok(None)
    }
}

/// A log entry that cannot be replayed.
#[derive(Debug, thiserror::Error)]
enum ReplayError {
    #[error("entry {index} follows entry {applied}")]
    Gap { index: u64, applied: u64 },
    #[error(transparent)]
    Undecodable(#[from] fen_book::DecodeError),
    #[error(transparent)]
    Apply(#[from] LedgerError),
}

/// The state of a log replay on top of a checkpoint.
struct LogReplay<'a> {
    shard: Shard,
    skipped_commands: &'a SkippedCommandList,
    /// The entry at which the previous replay failed.
    previously_failed_index: Option<u64>,
    /// The command at which the previous replay failed, while it is being applied again.
    previously_failed_command: Option<SkippedCommand>,
    is_applying: bool,
    checkpoint_index: u64,
    replayed_entries: u64,
    replayed_bytes: u64,
    malformed_entries: Vec<MalformedEntry>,
    /// The reply to the last log entry replayed.
    last_reply: Option<LedgerResult<Reply>>,
}

impl<'a> LogReplay<'a> {
    fn from_checkpoint(
        shard: Shard,
        skipped_commands: &'a SkippedCommandList,
        previously_failed_index: Option<u64>,
    ) -> Self {
        Self {
            checkpoint_index: shard.applied().get(),
            shard,
            skipped_commands,
            previously_failed_index,
            previously_failed_command: None,
            is_applying: false,
            replayed_entries: 0,
            replayed_bytes: 0,
            malformed_entries: Vec::new(),
            last_reply: None,
        }
    }

    /// Applies an entry unless the checkpoint already includes it.
    fn replay_frame(&mut self, found: &RecoveredFrame<'_>) -> Result<(), ReplayError> {
        let RecoveredFrame::Entry(entry) = found else { return Ok(()) };
        if entry.index <= self.shard.applied() {
            return Ok(());
        }
        let index = entry.index.get();
        if index != self.shard.applied().get() + 1 {
            return Err(ReplayError::Gap { index, applied: self.shard.applied().get() });
        }
        let command = Command::decode_log_entry(entry.kind, entry.body)?;
        if let Command::Unreadable { kind, body } = command {
            let reason =
                Command::decode(kind, body).err().map_or_else(String::new, |error| error.to_string());
            self.malformed_entries.push(MalformedEntry { index, kind, reason });
        }
        self.previously_failed_command =
            (self.previously_failed_index == Some(index)).then(|| SkippedCommand::new(index, &command));
        self.is_applying = true;
        let reply = self.apply(entry, &command)?;
        self.is_applying = false;
        self.last_reply = Some(reply);
        self.replayed_entries += 1;
        self.replayed_bytes += entry.body.len() as u64 + self.shard.take_day_end_replay_cost_bytes();
        Ok(())
    }

    /// Applies an entry, omitting whatever is listed as skipped. The clock advances either way.
    fn apply(&mut self, entry: &WalEntry<'_>, command: &Command<'_>) -> LedgerResult<LedgerResult<Reply>> {
        let listed = self.skipped_commands.skipped_at_log_index(entry.index.get());
        if let Some(skipped_entry) = listed.iter().find(|listed| listed.quarantined_task.is_none()) {
            let no_op = Command::Unreadable { kind: entry.kind, body: entry.body };
            self.shard.apply(entry.index, &no_op, entry.timestamp)?;
            return Ok(Err(skipped_command_error(skipped_entry)));
        }
        for (task, _) in listed.iter().filter_map(|listed| listed.quarantined_task) {
            self.shard.quarantine_day_end_task(task);
        }
        self.shard.apply(entry.index, command, entry.timestamp).map(Ok)
    }
}

/// A shard restored from a checkpoint, before the log is replayed.
struct RestoredCheckpoint {
    store: PageStore,
    shard: Shard,
    newest_was_corrupt: bool,
}

/// Restores the shard from the newest checkpoint or, if that is corrupt, from the previous one, whose log is
/// also retained.
fn restore(disk: &Arc<dyn Disk>, journal: &Arc<Journal>) -> LedgerResult<RestoredCheckpoint> {
    let path = Path::new(CHECKPOINT_DIRECTORY);
    let indexes: Arc<dyn StoredIndexSource> = Arc::new(IdIndexFiles(Arc::clone(disk)));
    let (error, is_corruption) = match PageStore::open(Arc::clone(disk), path) {
        Ok(store) => match Shard::restore_with_indexes(&store, Arc::clone(journal), Some(&indexes)) {
            Ok(shard) => return Ok(RestoredCheckpoint { store, shard, newest_was_corrupt: false }),
            Err(error) => (error, store.load(&mut |_, _| Ok(())).is_err_and(|cause| is_corrupt(&cause))),
        },
        Err(cause) => {
            let is_corruption = is_corrupt(&cause);
            (LedgerError::cannot_open(cause), is_corruption)
        }
    };
    let generations = PageStore::list_generations(disk.as_ref(), path).unwrap_or_default();
    let previous = generations.iter().rev().nth(1).filter(|_| is_corruption);
    let older = previous.and_then(|number| PageStore::open_generation(Arc::clone(disk), path, *number).ok());
    // If the older checkpoint also fails, report the newest one's error to the operator.
    let restored = older.and_then(|store| {
        let shard = Shard::restore(&store, Arc::clone(journal)).ok()?;
        Some(RestoredCheckpoint { store, shard, newest_was_corrupt: true })
    });
    if restored.is_some() {
        tracing::warn!("{error}; falling back to the previous checkpoint and a longer replay");
    }
    restored.ok_or_else(|| if is_corruption { with_restore_advice(error) } else { error })
}

/// Adds the remedy to the error of a corrupt checkpoint that recovery could not replace with the previous one.
fn with_restore_advice(error: LedgerError) -> LedgerError {
    if let LedgerError::CannotOpen(cause) | LedgerError::CorruptHistory(cause) = error {
        LedgerError::CannotOpen(StorageError::NoUsableCheckpoint(Box::new(cause)))
    } else {
        error
    }
}

/// Returns whether a checkpoint failed to restore because it is corrupt, rather than because another release
/// wrote it.
fn is_corrupt(error: &CheckpointError) -> bool {
    matches!(error, CheckpointError::Corrupt { .. } | CheckpointError::CorruptPage { .. })
}

/// Returns the current checkpoint's header. Without a checkpoint, the entire log is replayed.
pub(crate) fn checkpoint_header(store: &PageStore) -> CheckpointHeader {
    let default_header =
        CheckpointHeader { replay_from: SegmentNumber::FIRST.get(), ..CheckpointHeader::default() };
    CheckpointHeader::read_from_bytes(store.header()).unwrap_or(default_header)
}

/// Seals full chunks during replay. Chunks that were sealed before the crash are only evicted.
fn seal_full_chunks(shard: &mut Shard) -> LedgerResult<()> {
    for chunk in shard.take_full_chunks() {
        if shard.journal().sealed_chunk_count() <= chunk.number {
            shard.journal().seal(&chunk, &touched_ids(&chunk)).map_err(LedgerError::stopped)?;
        }
        let number = chunk.number;
        drop(chunk);
        shard.chunk_is_sealed(number);
    }
    Ok(())
}

/// Evicts chunks that are already sealed and returns the rest for the seal thread, which must be idle.
fn evict_sealed_chunks(shard: &mut Shard) -> Vec<Arc<Chunk>> {
    let mut unsealed = Vec::new();
    for chunk in shard.take_full_chunks() {
        let number = chunk.number;
        if shard.journal().sealed_chunk_count() > number {
            drop(chunk);
            shard.chunk_is_sealed(number);
        } else {
            unsealed.push(chunk);
        }
    }
    unsealed
}
