//! The two capabilities that every history query needs, for both embedded ledgers and shards.
//!
//! A query reads the book between two commands, then reads the journal on the caller's thread. [`Ledger`]
//! works this way, and so does a cluster shard: it implements [`HistorySource`], and the functions in
//! [`statement`](crate::statement), [`turnover`](crate::turnover), [`search`](crate::search),
//! [`feed`](crate::feed), [`as_of`](crate::as_of) and [`export`](crate::export) run queries against it.
//!
//! **Invariants.** A read sees every command that was acknowledged before the read was requested. A ledger
//! without a journal has all its records in the book.

use crate::error::LedgerResult;
use crate::{Backend, Ledger, lock_and_expire};
use fen_book::Book;
use fen_lookup::Lookup;
use fen_store::journal::Journal;

/// A source for history queries. See the module documentation.
pub trait HistorySource {
    /// Runs a closure on the book between two commands.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped), or any error that prevents the implementation from
    /// reading its book.
    fn look<T: Send + 'static>(&self, reader: impl FnOnce(&Book) -> T + Send + 'static) -> LedgerResult<T>;

    /// Returns the journal of sealed records, or `None` if all records are in memory.
    fn journal(&self) -> Option<&Journal>;

    /// Returns the secondary indexes. Without them, queries fall back to scanning.
    fn lookup(&self) -> Option<&Lookup> {
        None
    }
}

impl HistorySource for Ledger {
    fn look<T: Send + 'static>(&self, reader: impl FnOnce(&Book) -> T + Send + 'static) -> LedgerResult<T> {
        match &*self.backend {
            Backend::Memory(memory) => Ok(reader(&lock_and_expire(memory)?.book)),
            Backend::Durable(durable) => durable.read(move |shard| reader(shard.book())),
        }
    }

    fn journal(&self) -> Option<&Journal> {
        match &*self.backend {
            Backend::Memory(_) => None,
            Backend::Durable(durable) => Some(durable.journal()),
        }
    }

    fn lookup(&self) -> Option<&Lookup> {
        match &*self.backend {
            Backend::Memory(_) => None,
            Backend::Durable(durable) => durable.lookup(),
        }
    }
}
