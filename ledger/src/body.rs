//! The owned events of a command, as they pass from the caller through the log to the book.

use crate::error::{LedgerError, LedgerResult};
use crate::future_days::{check_day_to_close, check_first_date, deposit_opening_dates};
use fen_book::agreement::command::AgreementCommand;
use fen_book::callers::CALLER_NAME_BYTES_MAX;
use fen_book::loan::command::LoanCommand;
use fen_book::payment_files::BatchOperation;
use fen_book::{Account, AccountOpening, Behaviour, ChainEnd, Command, DecodeError, LimitChange, Transfer};
use fen_store::wal::BODY_BYTES_MAX;
use std::sync::Arc;

/// A command with its events, as accepted by [`Ledger::submit`](crate::Ledger::submit).
#[derive(Clone, Debug)]
pub enum Body {
    /// For [`Command::CreateAccounts`].
    Accounts(Vec<Account>),
    /// For [`Command::CreateTransfers`].
    Transfers(Vec<Transfer>),
    /// For [`Command::CreateTransfersWithBalances`].
    TransfersWithBalances(Vec<Transfer>),
    /// For [`Command::OpenAccounts`].
    Openings(Vec<AccountOpening>),
    /// For [`Command::SetLimits`].
    Limits(Vec<LimitChange>),
    /// For [`Command::EndChains`].
    ChainEnds(Vec<ChainEnd>),
    /// For [`Command::Loans`]: the output of `LoanCommand::encode`.
    Loans(Vec<u8>),
    /// For [`Command::Agreements`]: the output of `AgreementCommand::encode`.
    Agreements(Vec<u8>),
    /// For [`Command::Batch`]: the output of `BatchOperation::encode`.
    Batch(Vec<u8>),
    /// For [`Command::Behave`]. A durable ledger sends it automatically before the first command of a newer
    /// release.
    Behave(Behaviour),
    /// For [`Command::Caller`]. [`Ledger::actor`](crate::Ledger::actor) sends it automatically.
    Caller(String),
    /// For [`Command::Pulse`].
    Pulse,
}

impl Body {
    /// Returns a command that borrows these events.
    pub fn command(&self) -> Command<'_> {
        match self {
            Body::Accounts(events) => Command::CreateAccounts(events),
            Body::Transfers(events) => Command::CreateTransfers(events),
            Body::TransfersWithBalances(events) => Command::CreateTransfersWithBalances(events),
            Body::Openings(events) => Command::OpenAccounts(events),
            Body::Limits(events) => Command::SetLimits(events),
            Body::ChainEnds(events) => Command::EndChains(events),
            Body::Loans(body) => Command::Loans(body),
            Body::Agreements(body) => Command::Agreements(body),
            Body::Batch(body) => Command::Batch(body),
            Body::Behave(version) => Command::Behave(version),
            Body::Caller(name) => Command::Caller(name),
            Body::Pulse => Command::Pulse,
        }
    }

    /// Validates the command before it enters the log. Anything that
    /// passes must be decodable and applicable by this and every later release.
    pub(crate) fn check(&self) -> LedgerResult<()> {
        let command = self.command();
        let (count, max) = (command.event_count(), command.event_count_max());
        if count > max {
            return Err(LedgerError::TooManyEvents { count, max });
        }
        let bytes = command.encode().1.len();
        if bytes > BODY_BYTES_MAX {
            return Err(LedgerError::TooLarge { bytes, max: BODY_BYTES_MAX });
        }
        let decoded = match self {
            Body::Loans(body) => LoanCommand::check(body),
            Body::Agreements(body) => AgreementCommand::decode(body).map(drop),
            Body::Batch(body) => BatchOperation::decode(body).map(drop),
            Body::Behave(version) if *version > Behaviour::NEWEST => {
                Err(DecodeError::UnsupportedBehaviourVersion { version: *version })
            }
            Body::Caller(name) if name.len() > CALLER_NAME_BYTES_MAX => {
                Err(DecodeError::CallerNameTooLong { bytes: name.len(), max: CALLER_NAME_BYTES_MAX })
            }
            Body::Accounts(_)
            | Body::Transfers(_)
            | Body::TransfersWithBalances(_)
            | Body::Openings(_)
            | Body::Limits(_)
            | Body::ChainEnds(_)
            | Body::Behave(_)
            | Body::Caller(_)
            | Body::Pulse => Ok(()),
        };
        decoded.map_err(|reason| LedgerError::MalformedCommand(Arc::from(reason.to_string())))
    }

    /// Rejects a day-end that would close days after today, and a first business date after today. The ledger is
    /// queried only for such a date.
    pub(crate) fn check_future_days(
        &self,
        has_business_date: impl FnOnce() -> LedgerResult<bool>,
    ) -> LedgerResult<()> {
        let first_date = if let Body::Loans(body) = self {
            match LoanCommand::decode(body) {
                Ok(LoanCommand::DayEnd { through, .. }) => return Ok(check_day_to_close(through)?),
                Ok(LoanCommand::Orders(events)) => {
                    check_first_date(events.iter().map(|event| event.effective_on))
                }
                Ok(LoanCommand::PutProduct(_)) | Err(_) => Ok(()),
            }
        } else if let Body::Agreements(body) = self {
            match AgreementCommand::decode(body) {
                Ok(AgreementCommand::Orders(operations)) => {
                    check_first_date(deposit_opening_dates(&operations))
                }
                Ok(AgreementCommand::Lend(loans)) => {
                    check_first_date(loans.iter().map(|loan| loan.order.effective_on))
                }
                Ok(AgreementCommand::PutProduct(_)) | Err(_) => Ok(()),
            }
        } else {
            Ok(())
        };
        if first_date.is_err() && has_business_date()? { Ok(()) } else { Ok(first_date?) }
    }
}
