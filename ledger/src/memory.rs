//! An in-memory ledger: the same book without a disk, and with a manually advanced clock.

use crate::body::Body;
use crate::error::{LedgerError, LedgerResult};
use fen_book::{Behaviour, Book, Command, Prefetch, Reply, TIMESTAMP_MAX, Timestamp};

/// The in-memory backend. The book retains its entire journal.
pub(crate) struct MemoryBackend {
    pub(crate) book: Book,
    clock: Timestamp,
}

impl MemoryBackend {
    pub(crate) fn new(start: Timestamp) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(Behaviour::NEWEST);
        Self { book, clock: start }
    }

    pub(crate) fn clock(&self) -> Timestamp {
        self.clock
    }

    /// Applies a command. Each timestamp that it uses advances the clock by one.
    pub(crate) fn apply(&mut self, body: &Body) -> LedgerResult<Reply> {
        let command = body.command();
        let timestamp = self.last_timestamp_of(&command)?;
        let reply = self.book.apply(&command, timestamp, &Prefetch::empty());
        self.clock = timestamp;
        Ok(reply)
    }

    pub(crate) fn last_timestamp_of(&self, command: &Command<'_>) -> LedgerResult<Timestamp> {
        self.clock_after(u64::try_from(self.book.timestamp_count(command)).unwrap_or(u64::MAX))
    }

    pub(crate) fn advance_clock(&mut self, nanoseconds: u64) -> LedgerResult<Timestamp> {
        self.clock = self.clock_after(nanoseconds)?;
        Ok(self.clock)
    }

    fn clock_after(&self, nanoseconds: u64) -> LedgerResult<Timestamp> {
        match self.clock.get().checked_add(nanoseconds) {
            Some(clock_after) if clock_after <= TIMESTAMP_MAX.get() => Ok(Timestamp::new(clock_after)),
            Some(_) | None => Err(LedgerError::ClockOverflow),
        }
    }
}
