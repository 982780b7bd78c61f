//! A connection that hands each write to a function, which may preview it instead of executing it.
//!
//! A workflow runs unchanged on it, so `--preview` and the console's review need no code for each operation, and cannot
//! differ from the write.

use crate::{Connection, ConnectionError, PendingReply, Query, QueryResponse, TransferIdState};
use fen_book::{Account, AccountId, Reply, Timestamp, Transfer, TransferId};
use fen_ledger::Body;
use std::ops::Deref;

/// A connection whose reads go to `books`, and whose writes go to `on_write`.
pub struct Interceptor<C, F> {
    /// A pointer to the real connection.
    pub books: C,
    /// Takes the place of [`Connection::execute`], and receives the real connection.
    pub on_write: F,
    /// The message that rejects a write that cannot be intercepted: one that is not awaited, or a line of `fen exec`.
    pub unsupported: &'static str,
}

impl<'a, C, F> Connection for Interceptor<C, F>
where
    C: Deref<Target = dyn Connection + 'a> + Send + Sync,
    F: Fn(&dyn Connection, Body) -> Result<Reply, ConnectionError> + Send + Sync,
{
    fn execute(&self, command: Body) -> Result<Reply, ConnectionError> {
        (self.on_write)(&*self.books, command)
    }

    fn submit(&self, _command: Body) -> Result<PendingReply, ConnectionError> {
        Err(ConnectionError::invalid_request(self.unsupported))
    }

    fn execute_line(&self, _line: &str) -> Result<String, ConnectionError> {
        Err(ConnectionError::invalid_request(self.unsupported))
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        self.books.read(query)
    }

    fn transfer_id_states(&self, ids: &[TransferId]) -> Result<Vec<TransferIdState>, ConnectionError> {
        self.books.transfer_id_states(ids)
    }

    fn available_transfers(
        &self,
        ids: &[TransferId],
        required: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        self.books.available_transfers(ids, required)
    }

    fn available_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.books.available_accounts(ids)
    }

    fn clock(&self) -> Timestamp {
        self.books.clock()
    }

    fn shard_count(&self) -> Option<usize> {
        self.books.shard_count()
    }

    fn may_have_several_shards(&self) -> bool {
        self.books.may_have_several_shards()
    }
}
