//! The owned events of a command, as they pass from the caller through the log to the book.

use crate::causes::CommandError;
use crate::error::{InvalidRequest, LedgerError, LedgerResult};
use crate::future_days::{check_day_to_close, check_first_date, deposit_opening_dates};
use fen_book::agreement::command::{AgreementCommand, AgreementOperation};
use fen_book::callers::CALLER_NAME_BYTES_MAX;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::payment_files::BatchOperation;
use fen_book::{Account, AccountOpening, Behaviour, ChainEnd, Command, DecodeError, LimitChange, Transfer};
use fen_store::wal::BODY_BYTES_MAX;

/// A command with its events, as accepted by [`Ledger::submit`](crate::Ledger::submit).
#[derive(Clone, PartialEq, Eq, Debug)]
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

    /// Validates the command before it enters the log. Anything that passes must be decodable and applicable by this
    /// and every later release.
    ///
    /// # Errors
    /// Returns [`LedgerError::TooManyEvents`], [`LedgerError::TooLarge`] or [`LedgerError::MalformedCommand`].
    pub fn check(&self) -> LedgerResult<()> {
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
        decoded.map_err(|reason| LedgerError::MalformedCommand(CommandError::Undecodable(reason)))
    }

    /// Rejects a day-end that would close days after today. It decodes no events.
    pub(crate) fn check_day_to_close(&self) -> Result<(), InvalidRequest> {
        let Body::Loans(body) = self else { return Ok(()) };
        LoanCommand::day_end_through(body).map_or(Ok(()), check_day_to_close)
    }

    /// Rejects a command that would give a ledger without a business date one after today.
    pub(crate) fn check_first_date(&self) -> Result<(), InvalidRequest> {
        if let Body::Loans(body) = self
            && let Ok(LoanCommand::Orders(events)) = LoanCommand::decode(body)
        {
            return check_first_date(events.iter().map(|event| event.effective_on));
        }
        let Body::Agreements(body) = self else { return Ok(()) };
        match AgreementCommand::decode(body) {
            Ok(AgreementCommand::Orders(operations)) => check_first_date(deposit_opening_dates(&operations)),
            Ok(AgreementCommand::Lend(loans)) => {
                check_first_date(loans.iter().map(|loan| loan.order.effective_on))
            }
            Ok(AgreementCommand::PutProduct(_)) | Err(_) => Ok(()),
        }
    }
}

impl From<LoanOperation> for Body {
    fn from(operation: LoanOperation) -> Self {
        Self::Loans(LoanCommand::Orders(vec![operation]).encode())
    }
}

impl From<AgreementOperation> for Body {
    fn from(operation: AgreementOperation) -> Self {
        Self::Agreements(AgreementCommand::Orders(vec![operation]).encode())
    }
}
