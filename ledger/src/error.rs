//! Ledger errors, such as I/O and storage failures. Rejected events are reported as statuses, not as errors.

use crate::causes::{CommandError, CursorError, StorageError};
use fen_book::CreateAccountStatus;
use fen_book::loan::day_end::CHUNK_LOANS;
use fen_terms::Day;
use std::fmt::Display;
use std::sync::Arc;

/// A ledger error. It is cheap to clone, because every caller receives the same one when storage fails.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LedgerError {
    /// The directory cannot be opened as a ledger.
    #[error("cannot open the ledger: {0}")]
    CannotOpen(StorageError),
    /// Storage failed while the ledger was running. The ledger stops, and the outcome of unacknowledged
    /// commands is unknown.
    #[error("the ledger has stopped: {0}")]
    Stopped(StorageError),
    /// The disk is full. The command was not applied and can be retried.
    #[error("the disk is full: {0}; free up space and retry the same command")]
    DiskFull(StorageError),
    /// Part of the history is corrupt. The rest is still readable.
    #[error("history cannot be read: {0}")]
    CorruptHistory(StorageError),
    /// The cursor is not valid for this query.
    #[error("invalid cursor: {0}")]
    InvalidCursor(CursorError),
    /// The command has too many events.
    #[error("{count} events in one command; at most {max} are allowed: send them in several commands")]
    TooManyEvents {
        /// The number of events received.
        count: usize,
        /// The maximum allowed.
        max: usize,
    },
    /// The command is too large for a log entry.
    #[error("{bytes} bytes in one command; at most {max} are allowed: send its events in several commands")]
    TooLarge {
        /// The number of bytes received.
        bytes: usize,
        /// The maximum allowed.
        max: usize,
    },
    /// The command is malformed or fails an assertion in this release. Nothing was applied, and the ledger
    /// keeps running.
    #[error("cannot execute this command: {0}")]
    MalformedCommand(CommandError),
    /// Only an in-memory ledger's clock can be advanced manually.
    #[error("only an in-memory ledger's clock can be advanced: a durable ledger uses the system clock")]
    ClockNotManual,
    /// The clock would exceed the maximum timestamp.
    #[error("the clock cannot move past 2^63 - 1 nanoseconds")]
    ClockOverflow,
    /// The request was rejected as a whole. Nothing was applied, and the ledger keeps running.
    #[error(transparent)]
    Invalid(#[from] InvalidRequest),
}

/// The reason why a well-formed request was rejected as a whole.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidRequest {
    /// A transfer has a description, which the ledger does not store by itself.
    #[error("a description needs a customer file: use a data directory or a cluster")]
    NoCustomerFile,
    /// Day-end would close days after today. See [`future_days`](crate::future_days).
    #[error(
        "{through} is after today, {today}, and a closed day cannot be reopened: check the date and the time zone; \
         FEN_ALLOW_FUTURE=1 permits it for tests and simulations"
    )]
    FutureDay {
        /// The last day to close.
        through: Day,
        /// The local date.
        today: Day,
    },
    /// A ledger's first business date would be after today. See [`future_days`](crate::future_days).
    #[error(
        "{first} is after today, {today}, and would become the first business date, which cannot be moved back: check the \
         date and the time zone; FEN_ALLOW_FUTURE=1 permits it for tests and simulations"
    )]
    FutureFirstDate {
        /// The date of the loan or deposit.
        first: Day,
        /// The local date.
        today: Day,
    },
    /// The transfer at this index posts a reservation with the default amount.
    #[error(
        "transfer {0} posts a reservation without an amount: use Amount::MAX to pay in full, or void the reservation"
    )]
    PostWithoutAmount(usize),
    /// A transfer has the mark of a payment whose other transfers do not exist.
    #[error("some transfers of this payment are missing: retry, unless it was imported in part")]
    IncompletePayment,
    /// A reserved payment was to be previewed.
    #[error(
        "a reserved payment cannot be previewed: preview it with `capture` true, which makes the same checks"
    )]
    ReservationPreview,
    /// No account belongs to the customer with this number.
    #[error("customer {0} does not exist")]
    UnknownCustomer(u64),
    /// The opening of a customer's account was rejected with this status.
    #[error("the account was not opened: {0}")]
    AccountRejected(CreateAccountStatus),
    /// A day-end that takes more than one step was to be previewed.
    #[error(
        "this day-end is too large to preview, because it takes more than one step of {CHUNK_LOANS} loans and accounts: \
         preview fewer days, or close the day on a restored backup"
    )]
    DayEndTooLargeToPreview,
    /// A search would have to read more of the bank's own accounts than this.
    #[error("the search could match more than {0} internal bank accounts: specify a ledger or a code")]
    TooManyBankAccounts(usize),
}

/// The recommended response to a [`LedgerError`]. Later releases may add variants.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Remedy {
    /// Nothing was applied. Retry the same command once the cause is resolved.
    SendAgain,
    /// Nothing was applied. Split the events across several commands.
    SendLess,
    /// Reopen the ledger, then resend unacknowledged commands with the same ids. Events that were already
    /// applied return `exists`.
    OpenAgain,
    /// The request is invalid and will fail again.
    CorrectTheRequest,
    /// An operator must inspect the machine, as described in the error message.
    CallTheOperator,
}

impl LedgerError {
    pub(crate) fn cannot_open<E>(cause: E) -> Self
    where
        Arc<E>: Into<StorageError>,
    {
        Self::CannotOpen(Arc::new(cause).into())
    }

    pub(crate) fn stopped<E>(cause: E) -> Self
    where
        Arc<E>: Into<StorageError>,
    {
        Self::Stopped(Arc::new(cause).into())
    }

    pub(crate) fn corrupt_history<E>(cause: E) -> Self
    where
        Arc<E>: Into<StorageError>,
    {
        Self::CorruptHistory(Arc::new(cause).into())
    }

    /// Returns the recommended response to this error.
    pub const fn remedy(&self) -> Remedy {
        match self {
            Self::DiskFull(_) => Remedy::SendAgain,
            Self::TooManyEvents { .. } | Self::TooLarge { .. } => Remedy::SendLess,
            Self::Stopped(_) => Remedy::OpenAgain,
            Self::InvalidCursor(_)
            | Self::MalformedCommand(_)
            | Self::ClockNotManual
            | Self::ClockOverflow
            | Self::Invalid(_) => Remedy::CorrectTheRequest,
            Self::CannotOpen(_) | Self::CorruptHistory(_) => Remedy::CallTheOperator,
        }
    }

    /// Returns whether the same command can be retried unchanged, with the same ids.
    pub const fn is_retryable(&self) -> bool {
        matches!(self.remedy(), Remedy::SendAgain | Remedy::OpenAgain)
    }
}

/// The result type of ledger calls.
pub type LedgerResult<T> = Result<T, LedgerError>;

/// Removes duplicate error messages, so that each unreadable part is reported once.
pub(crate) fn dedup_messages(errors: Vec<Arc<str>>) -> Vec<Arc<str>> {
    let mut unique: Vec<Arc<str>> = Vec::new();
    for error in errors {
        if !unique.contains(&error) {
            unique.push(error);
        }
    }
    unique
}

/// Converts any error to a shared message string.
pub(crate) fn error_message(error: &dyn Display) -> Arc<str> {
    Arc::from(error.to_string())
}
