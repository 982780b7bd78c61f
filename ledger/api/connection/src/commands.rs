//! Typed wrappers for the commands that tools send most often.

use crate::{Connection, ConnectionError, response_mismatch};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::{Account, CreateAccountStatus, CreateTransferStatus, Outcome, Reply, Timestamp, Transfer};
use fen_ledger::Body;

impl dyn Connection + '_ {
    /// Creates accounts. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn create_accounts(
        &self,
        events: &[Account],
    ) -> Result<Vec<Outcome<CreateAccountStatus>>, ConnectionError> {
        let Reply::Accounts(outcomes) = self.execute(Body::Accounts(events.to_vec()))? else {
            return Err(response_mismatch());
        };
        Ok(outcomes)
    }

    /// Posts transfers. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn create_transfers(
        &self,
        events: &[Transfer],
    ) -> Result<Vec<Outcome<CreateTransferStatus>>, ConnectionError> {
        let Reply::Transfers(outcomes) = self.execute(Body::Transfers(events.to_vec()))? else {
            return Err(response_mismatch());
        };
        Ok(outcomes)
    }

    /// Executes a loan command: activates a product, applies loan events, or runs one chunk of day-end.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn execute_loan_command(&self, command: &LoanCommand) -> Result<LoanReply, ConnectionError> {
        if let Some(status) = command.refusal() {
            return Ok(LoanReply::Product(Outcome { timestamp: Timestamp::ZERO, status }));
        }
        let Reply::Loans(reply) = self.execute(Body::Loans(command.encode()))? else {
            return Err(response_mismatch());
        };
        Ok(reply)
    }
}
