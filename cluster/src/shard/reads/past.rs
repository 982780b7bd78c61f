//! A shard's past: its book and its journal, asked as those of a ledger in a directory are.
//!
//! A question of the past is asked on a thread that may wait, for its looks at the book go to the machine's thread in
//! turn with everything else. In a simulation one thread does all: there the machine's answers the whole question.

use super::{ReadFrom, ShardReader};
use crate::error::ServeError;
use crate::shard::proposer::Proposer;
use fen_book::{Book, Timestamp};
use fen_ledger::past::Past;
use fen_ledger::search::booked_in;
use fen_ledger::{LedgerResult, LedgerError, Period, lookup};
use fen_lookup::{BrokenIndex, FeedError, Lookup};
use fen_store::journal::Journal;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::runtime::Handle;

/// See the module.
pub(super) struct ShardHistory<'a> {
    access: BookAccess<'a>,
    journal: Arc<Journal>,
    lookup: Option<Arc<Lookup>>,
    /// Why a look could not be had, in the words that the router knows.
    read_error: Mutex<Option<ServeError>>,
}

/// Where looks at the book go.
enum BookAccess<'a> {
    /// To the machine's thread.
    Queued { proposer: Box<Proposer>, from: ReadFrom, runtime: Handle },
    /// Nowhere: this is the machine's thread.
    Direct(&'a Book),
}

impl Past for ShardHistory<'_> {
    fn look<T: Send + 'static>(&self, look: impl FnOnce(&Book) -> T + Send + 'static) -> LedgerResult<T> {
        let (proposer, from, runtime) = match &self.access {
            BookAccess::Queued { proposer, from, runtime } => (proposer, *from, runtime),
            BookAccess::Direct(book) => return Ok(look(book)),
        };
        let reader = ShardReader { proposer, from };
        let result = runtime.block_on(reader.read_state(move |machine| look(machine.shard().book())));
        result.map_err(|error| {
            let message = Arc::from(error.to_string());
            *self.read_error.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
            LedgerError::Stopped(message)
        })
    }

    fn journal(&self) -> Option<&Journal> {
        Some(&self.journal)
    }

    fn lookup(&self) -> Option<&Lookup> {
        self.lookup.as_deref()
    }
}

/// What of a period comes from a stamp on. A shard that tells all of its history has no such stamp.
pub(super) fn restrict_period(past: &impl Past, period: Period, begin: Timestamp) -> LedgerResult<Period> {
    if begin.is_zero() {
        return Ok(period);
    }
    let (min, max) = booked_in(past, period)?.ends().unwrap_or((Timestamp::ZERO, Timestamp::MAX));
    // Nothing bears the stamp of the beginning itself.
    Ok(Period::Stamps { min: min.max(begin), max: max.max(begin) })
}

impl ShardHistory<'_> {
    fn error(&self, error: &LedgerError) -> ServeError {
        let read_error = self.read_error.lock().unwrap_or_else(PoisonError::into_inner).take();
        read_error.unwrap_or_else(|| ServeError::Rejected(error.to_string()))
    }
}

impl ShardReader<'_> {
    /// From which stamp on this shard tells what the bank has booked: a shard that began with a copy leaves what was before
    /// to its parent.
    pub(super) async fn own_history_start(&self) -> Result<Timestamp, ServeError> {
        let shard_split = self.proposer.group().read_local(|machine| {
            machine.books().slot_ownership().and_then(|slot_ownership| slot_ownership.shard_split)
        });
        Ok(shard_split.await?.map_or(Timestamp::ZERO, |shard_split| Timestamp::new(shard_split.since)))
    }

    /// Asks a question of the past.
    pub(super) async fn history<T: Send + 'static>(
        &self,
        query: impl FnOnce(&ShardHistory<'_>) -> LedgerResult<T> + Send + 'static,
    ) -> Result<T, ServeError> {
        let (lookup, read_error) = (self.proposer.lookup(), Mutex::default());
        if !self.proposer.executor().may_block_on_workers() {
            let result = self.read_state(move |machine| {
                let (access, journal) =
                    (BookAccess::Direct(machine.shard().book()), machine.shard().journal().clone());
                let past = ShardHistory { access, journal, lookup, read_error };
                query(&past).map_err(|error| past.error(&error))
            });
            return result.await?;
        }
        let journal = self.read_state(|machine| machine.shard().journal().clone()).await?;
        let access = BookAccess::Queued {
            proposer: Box::new(self.proposer.clone()),
            from: self.from,
            runtime: Handle::current(),
        };
        let past = ShardHistory { access, journal, lookup, read_error };
        let run_query = move || query(&past).map_err(|error| past.error(&error));
        let result = self.proposer.executor().run_blocking(run_query).await;
        result.map_err(|error| ServeError::Unavailable(error.to_string()))?
    }
}

impl Proposer {
    /// Gives a secondary index what is new in this member's own books, for as long as `goes_on`; says why an index cannot be kept.
    pub(crate) async fn feed_indexes(
        &self,
        index: Arc<Lookup>,
        should_continue: impl Fn() -> bool + Send + 'static,
    ) -> Result<Option<BrokenIndex>, ServeError> {
        let reader = ShardReader { proposer: self, from: ReadFrom::Replica };
        let task = reader.history(move |past| {
            Ok(match lookup::feed(past, &index, &should_continue) {
                Err(FeedError::Broken(broken)) => Some(broken),
                // What cannot be read now is tried again; until then a search reads history itself.
                Ok(()) | Err(FeedError::Source(_)) => None,
            })
        });
        task.await
    }
}
