//! Shows what a command would do, without logging it. See [`fen_book::preview`] for the mechanism.

use crate::error::LedgerResult;
use crate::stop::catch_panic;
use crate::{Backend, Body, Ledger, lock_and_expire};
use fen_book::preview::ReadLoan;
use fen_book::{Behaviour, CrossShardFacts, Prefetch, Preview};

impl Ledger {
    /// Returns the reply that a command would get now, its postings, and the accounts and loans as it would leave them.
    /// Nothing is logged or changed, and the command's ids stay unused. A day-end command is one step of a day-end, and its
    /// reply says whether that step is the last.
    ///
    /// # Errors
    /// Fails like [`Ledger::submit`].
    pub fn preview(&self, body: Body) -> LedgerResult<Preview> {
        self.preview_with(body, fen_book::Book::loan_view)
    }

    /// Like [`Ledger::preview`], with another form of the loans.
    #[doc(hidden)]
    pub fn preview_with<L>(&self, body: Body, read_loan: ReadLoan<L>) -> LedgerResult<Preview<L>> {
        self.check_command(&body)?;
        let (clone, now, prefetch, body) = match &*self.backend {
            Backend::Memory(memory) => {
                let memory = lock_and_expire(memory)?;
                (memory.book.clone(), memory.last_timestamp_of(&body.command())?, Prefetch::empty(), body)
            }
            Backend::Durable(durable) => {
                let now = durable.clock();
                durable.read(move |shard| -> LedgerResult<_> {
                    let mut clone = shard.book().clone();
                    // The log activates the newest rules before the first command that this release writes.
                    clone.set_behaviour_version(Behaviour::NEWEST);
                    Ok((clone, now, shard.prefetch(&body.command(), &CrossShardFacts::default())?, body))
                })??
            }
        };
        // On the caller's thread, so that a preview delays no command.
        catch_panic(|| clone.into_preview(&body.command(), now, &prefetch, read_loan))
    }
}
