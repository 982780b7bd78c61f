//! A shard's history: its book and journal, queried in the same way as those of an embedded ledger.
//!
//! A history query runs on a thread that may block, because its reads of the book are queued to the state
//! machine's thread like everything else. A simulation has only one thread, so there the state machine's
//! thread runs the entire query.

use super::{ReadReplicaChoice, ShardReader};
use crate::proposer::Proposer;
use fen_api::ErrorCause;
use fen_base::cgroup::has_cpu_quota;
use fen_base::error::ServeError;
use fen_base::thread_cpu::ThreadCpuStopwatch;
use fen_book::{Book, Timestamp};
use fen_ledger::past::HistorySource;
use fen_ledger::search::booking_timestamp_bounds;
use fen_ledger::{LedgerError, LedgerResult, Period, StorageError, lookup};
use fen_lookup::{BrokenIndex, IndexUpdateError, Lookup};
use fen_store::journal::Journal;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::runtime::Handle;

/// Access to a shard's history. See the module documentation.
pub(super) struct ShardHistory<'a> {
    book_access: BookAccess<'a>,
    journal: Arc<Journal>,
    secondary_indexes: Option<Arc<Lookup>>,
    /// The error that prevented a read of the book, in the router's error type.
    read_error: Mutex<Option<ServeError>>,
}

/// How the book is accessed.
enum BookAccess<'a> {
    /// By sending reads to the state machine's thread.
    ViaStateMachineThread { proposer: Box<Proposer>, from: ReadReplicaChoice, runtime: Handle },
    /// Directly, because this is the state machine's thread.
    Direct(&'a Book),
}

impl HistorySource for ShardHistory<'_> {
    fn look<T: Send + 'static>(&self, look: impl FnOnce(&Book) -> T + Send + 'static) -> LedgerResult<T> {
        let (proposer, from, runtime) = match &self.book_access {
            BookAccess::ViaStateMachineThread { proposer, from, runtime } => (proposer, *from, runtime),
            BookAccess::Direct(book) => return Ok(look(book)),
        };
        let reader = ShardReader { proposer, replica_choice: from };
        let result = runtime.block_on(reader.read_state(move |machine| look(machine.shard().book())));
        result.map_err(|error| {
            let message = Arc::from(error.to_string());
            *self.read_error.lock() = Some(error);
            LedgerError::Stopped(StorageError::UnreadableRecords(message))
        })
    }

    fn journal(&self) -> Option<&Journal> {
        Some(&self.journal)
    }

    fn lookup(&self) -> Option<&Lookup> {
        self.secondary_indexes.as_deref()
    }
}

/// Restricts a period to start at `begin`. A zero timestamp means that the shard reports all of its history.
pub(super) fn restrict_period(
    past: &impl HistorySource,
    period: Period,
    begin: Timestamp,
) -> LedgerResult<Period> {
    if begin.is_zero() {
        return Ok(period);
    }
    let (min, max) =
        booking_timestamp_bounds(past, period)?.ends().unwrap_or((Timestamp::ZERO, Timestamp::MAX));
    // A period that ends earlier becomes the empty range at `begin`, which has the balances at that time.
    Ok(Period::Stamps { min: min.max(begin), max: max.max(Timestamp::new(begin.get() - 1)) })
}

impl ShardHistory<'_> {
    fn to_serve_error(&self, error: &LedgerError) -> ServeError {
        let read_error = self.read_error.lock().take();
        let cause = match error {
            LedgerError::InvalidCursor(_) => ErrorCause::for_field_path("after"),
            LedgerError::CorruptHistory(_)
            | LedgerError::CannotOpen(_)
            | LedgerError::Stopped(_)
            | LedgerError::DiskFull(_) => ErrorCause::StorageFailure,
            LedgerError::TooManyEvents { .. }
            | LedgerError::TooLarge { .. }
            | LedgerError::MalformedCommand(_)
            | LedgerError::ClockNotManual
            | LedgerError::ClockOverflow
            | LedgerError::Invalid(_) => ErrorCause::InvalidInput,
        };
        read_error.unwrap_or_else(|| ServeError::invalid(cause, error))
    }
}

impl ShardReader<'_> {
    /// Returns the timestamp from which this shard reports the bank's own postings. A shard that started as a
    /// copy leaves earlier history to its parent.
    pub(super) async fn own_history_start(&self) -> Result<Timestamp, ServeError> {
        let shard_split = self.proposer.group().read_local(|machine| {
            machine.books().slot_ownership().and_then(|slot_ownership| slot_ownership.own_history_start)
        });
        Ok(shard_split.await?.map_or(Timestamp::ZERO, |shard_split| shard_split.first_own_timestamp()))
    }

    /// Runs a history query.
    pub(super) async fn run_history_query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&ShardHistory<'_>) -> LedgerResult<T> + Send + 'static,
    ) -> Result<T, ServeError> {
        let (secondary_indexes, read_error) = (self.proposer.lookup(), Mutex::default());
        if !self.proposer.executor().may_block_on_workers() {
            let result = self.read_state(move |machine| {
                let (book_access, journal) =
                    (BookAccess::Direct(machine.shard().book()), machine.shard().journal().clone());
                let past = ShardHistory { book_access, journal, secondary_indexes, read_error };
                query(&past).map_err(|error| past.to_serve_error(&error))
            });
            return result.await?;
        }
        let journal = self.read_state(|machine| machine.shard().journal().clone()).await?;
        let book_access = BookAccess::ViaStateMachineThread {
            proposer: Box::new(self.proposer.clone()),
            from: self.replica_choice,
            runtime: Handle::current(),
        };
        let past = ShardHistory { book_access, journal, secondary_indexes, read_error };
        let run_query = move || query(&past).map_err(|error| past.to_serve_error(&error));
        let result = self.proposer.executor().run_blocking(run_query).await;
        result.map_err(ServeError::internal)?
    }
}

/// The pause after a step of indexing or merging under a CPU quota, as a multiple of its CPU time, by the number of
/// segments that wait to be indexed. Without pauses, this work uses up the quota and the kernel suspends the threads that
/// serve payments too. Searches must scan the waiting segments, so it speeds up as they accumulate, and does not pause once
/// there are four.
const INDEXING_PAUSE_FACTORS: [u32; 4] = [1_000, 500, 250, 60];
/// The longest such pause.
const INDEXING_PAUSE_MAX: std::time::Duration = std::time::Duration::from_secs(3);

impl Proposer {
    /// Adds new records from this replica's ledger to a secondary index while `should_continue` returns true.
    /// Returns the reason if the index is broken.
    pub async fn update_secondary_index(
        &self,
        index: Arc<Lookup>,
        should_continue: impl Fn() -> bool + Send + 'static,
    ) -> Result<Option<BrokenIndex>, ServeError> {
        let reader = ShardReader { proposer: self, replica_choice: ReadReplicaChoice::LocalReplica };
        let may_sleep = self.executor().may_block_on_workers();
        // Dropped with this future, which ends the pauses when the node stops.
        let (_running, stopped) = crossbeam_channel::bounded::<()>(0);
        let task = reader.run_history_query(move |past| {
            let stopwatch = ThreadCpuStopwatch::start();
            let pause = |waiting_segment_count: usize| {
                let step_cpu_time = stopwatch.lap();
                let Some(factor) = INDEXING_PAUSE_FACTORS.get(waiting_segment_count) else { return };
                if may_sleep && should_continue() && has_cpu_quota() {
                    let _timeout_or_stop =
                        stopped.recv_timeout((step_cpu_time * *factor).min(INDEXING_PAUSE_MAX));
                }
            };
            Ok(match lookup::feed_with_pauses(past, &index, &should_continue, &pause) {
                Err(IndexUpdateError::Broken(broken)) => Some(broken),
                // Unreadable records are retried later. Until then, searches scan the history directly.
                Ok(()) | Err(IndexUpdateError::SourceReadFailed(_)) => None,
            })
        });
        task.await
    }
}
