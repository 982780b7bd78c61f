//! The typed methods of the write operations, which are those of [`fen_ledger::Ledger`]. Within a process an operation is a Rust
//! value, never JSON.
//!
//! A cluster authorises, holds for approval and audits these commands by their content, as it does lines of
//! `fen exec`.

use crate::{Connection, ConnectionError, response_mismatch};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::{CreateAccountStatus, Reply, TimestampedStatus};
use fen_ledger::{Body, NewAccount};
use serde_json::{Value, json};

fen_ledger::typed_methods!(dyn Connection + '_, ConnectionError);

impl dyn Connection + '_ {
    fn execute_command(&self, command: Body) -> Result<Reply, ConnectionError> {
        self.execute(command)
    }

    fn submit_further_account(
        &self,
        customer: u64,
        account: NewAccount,
    ) -> Result<CreateAccountStatus, ConnectionError> {
        add_account_status(&self.execute_line(&add_account_line(customer, account))?)
            .ok_or_else(response_mismatch)
    }

    /// Same as [`loans`](#method.loans).
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn execute_loan_command(&self, command: &LoanCommand) -> Result<LoanReply, ConnectionError> {
        self.loans(command)
    }

    /// Same as [`agreements`](#method.agreements).
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn execute_agreement_command(
        &self,
        command: &AgreementCommand,
    ) -> Result<Vec<TimestampedStatus<AgreementStatus>>, ConnectionError> {
        self.agreements(command)
    }
}

/// Returns the line of `fen exec` that opens a further account. A cluster checks that the customer exists only for this
/// form of the request, which needs no permission to search.
pub fn add_account_line(customer: u64, account: NewAccount) -> String {
    let (id, ledger, code) = (account.id.to_string(), account.ledger.get(), account.code.get());
    json!({"op": "add_account", "customer_id": customer, "id": id, "ledger": ledger, "code": code})
        .to_string()
}

/// Returns the status in the response to [`add_account_line`], or `None` if it has no known one.
pub fn add_account_status(response: &str) -> Option<CreateAccountStatus> {
    let response: Value = serde_json::from_str(response).ok()?;
    CreateAccountStatus::ALL.iter().copied().find(|status| response["results"][0]["status"] == status.name())
}
