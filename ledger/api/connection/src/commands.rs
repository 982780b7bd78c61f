//! Typed methods for the write operations. Within a process an operation is a Rust value, never JSON.
//!
//! A cluster authorises, holds for approval and audits these commands by their content, as it does lines of
//! `fen exec`.

use crate::{Connection, ConnectionError, response_mismatch};
use fen_book::agreement::command::AgreementCommand;
use fen_book::agreement::status::AgreementStatus;
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::command::{LOAN_OPERATIONS_MAX, LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::order::LoanOperation;
use fen_book::loan::product::Product;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Account, AccountOpening, BusinessDate, CreateAccountStatus, CreateTransferStatus, LimitChange,
    OpeningStatus, Reply, SetLimitStatus, Timestamp, TimestampedStatus, Transfer,
};
use fen_ledger::Body;

impl dyn Connection + '_ {
    /// Creates accounts. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn create_accounts(
        &self,
        events: &[Account],
    ) -> Result<Vec<TimestampedStatus<CreateAccountStatus>>, ConnectionError> {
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
    ) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ConnectionError> {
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
        if let Some(status) = command.unencodable_product_status() {
            return Ok(LoanReply::Product(TimestampedStatus { timestamp: Timestamp::ZERO, status }));
        }
        let Reply::Loans(reply) = self.execute(Body::Loans(command.encode()))? else {
            return Err(response_mismatch());
        };
        Ok(reply)
    }

    /// Opens accounts with limits or opening balances. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn open_accounts(
        &self,
        events: &[AccountOpening],
    ) -> Result<Vec<TimestampedStatus<OpeningStatus>>, ConnectionError> {
        let Reply::Openings(outcomes) = self.execute(Body::Openings(events.to_vec()))? else {
            return Err(response_mismatch());
        };
        Ok(outcomes)
    }

    /// Changes overdraft limits. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn set_limits(
        &self,
        events: &[LimitChange],
    ) -> Result<Vec<TimestampedStatus<SetLimitStatus>>, ConnectionError> {
        let Reply::Limits(outcomes) = self.execute(Body::Limits(events.to_vec()))? else {
            return Err(response_mismatch());
        };
        Ok(outcomes)
    }

    /// Registers a loan product, or a new version of it.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn put_product(&self, product: Product) -> Result<TimestampedStatus<ProductStatus>, ConnectionError> {
        let command = LoanCommand::PutProduct(Box::new(product));
        let LoanReply::Product(outcome) = self.execute_loan_command(&command)? else {
            return Err(response_mismatch());
        };
        Ok(outcome)
    }

    /// Applies loan events in as many commands as needed. Returns one outcome per event, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn apply_loan_events(
        &self,
        events: &[LoanOperation],
    ) -> Result<Vec<TimestampedStatus<LoanStatus>>, ConnectionError> {
        let mut outcomes = Vec::with_capacity(events.len());
        for chunk in events.chunks(LOAN_OPERATIONS_MAX) {
            let command = LoanCommand::Orders(chunk.to_vec());
            let LoanReply::Orders(results) = self.execute_loan_command(&command)? else {
                return Err(response_mismatch());
            };
            outcomes.extend(results);
        }
        Ok(outcomes)
    }

    /// Runs day-end until every day up to and including `through` is closed, or the command is rejected.
    /// Payment files that are due on those days are not executed.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn run_day_end(&self, through: BusinessDate) -> Result<DayEndReply, ConnectionError> {
        let command = LoanCommand::DayEnd { through, loans_max: 0 };
        let (mut first_status, mut loans) = (None, 0_u32);
        loop {
            let LoanReply::DayEnd(step) = self.execute_loan_command(&command)? else {
                return Err(response_mismatch());
            };
            // A later chunk may find that other callers have finished the day.
            let status = *first_status.get_or_insert(step.outcome.status);
            loans = loans.saturating_add(step.loans);
            if step.is_done {
                return Ok(DayEndReply {
                    outcome: TimestampedStatus { status, ..step.outcome },
                    loans,
                    ..step
                });
            }
        }
    }

    /// Executes operations on deposits, spending rules, holds, customers, periods or receivables. Returns one
    /// outcome per operation, in order.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn execute_agreement_command(
        &self,
        command: &AgreementCommand,
    ) -> Result<Vec<TimestampedStatus<AgreementStatus>>, ConnectionError> {
        if let Some(status) = command.encoding_rejection() {
            return Ok(vec![TimestampedStatus { timestamp: Timestamp::ZERO, status }]);
        }
        let Reply::Agreements(outcomes) = self.execute(Body::Agreements(command.encode()))? else {
            return Err(response_mismatch());
        };
        Ok(outcomes)
    }

    /// Registers a deposit product, or a new version of it.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn put_deposit_product(
        &self,
        product: DepositProduct,
    ) -> Result<TimestampedStatus<AgreementStatus>, ConnectionError> {
        let command = AgreementCommand::PutProduct(Box::new(product));
        self.execute_agreement_command(&command)?.pop().ok_or_else(response_mismatch)
    }
}
