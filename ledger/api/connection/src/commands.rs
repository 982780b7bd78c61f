//! The commands that tools send most, each answered in its own kind.

use crate::{BooksFault, Connection, mismatch};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::{Account, CreateAccountStatus, CreateTransferStatus, Outcome, Reply, Stamp, Transfer};
use fen_ledger::Body;

impl dyn Connection + '_ {
    /// Opens accounts; one outcome for each event, in order.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    pub fn create_accounts(
        &self,
        events: &[Account],
    ) -> Result<Vec<Outcome<CreateAccountStatus>>, BooksFault> {
        let Reply::Accounts(outcomes) = self.execute(Body::Accounts(events.to_vec()))? else {
            return Err(mismatch());
        };
        Ok(outcomes)
    }

    /// Posts transfers; one outcome for each event, in order.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    pub fn create_transfers(
        &self,
        events: &[Transfer],
    ) -> Result<Vec<Outcome<CreateTransferStatus>>, BooksFault> {
        let Reply::Transfers(outcomes) = self.execute(Body::Transfers(events.to_vec()))? else {
            return Err(mismatch());
        };
        Ok(outcomes)
    }

    /// Puts a product in force, takes loan events, or goes a chunk of the way to the end of a day.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    pub fn lend(&self, command: &LoanCommand) -> Result<LoanReply, BooksFault> {
        if let Some(status) = command.refusal() {
            return Ok(LoanReply::Product(Outcome { timestamp: Stamp::ZERO, status }));
        }
        let Reply::Loans(reply) = self.execute(Body::Loans(command.encode()))? else {
            return Err(mismatch());
        };
        Ok(reply)
    }
}
