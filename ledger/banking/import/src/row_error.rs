//! Errors in one row of a bank's CSV file.

use crate::date::{DateError, format_day_number};
use fen_tabular::{AmountError, TableError};
use thiserror::Error;

const CURRENCY_HELP: &str = "set ledger.column and .values, exclude such rows with [[skip]], or list the column \
                             under `unchecked` if it is not the currency of the amount";

/// A row that cannot be parsed with the mapping.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadRow {
    /// The one-based line on which the row starts in the file.
    pub(crate) line: u64,
    /// The cause, with its column if it concerns one cell.
    pub(crate) error: RowError,
    /// The row's text, if it may be a title, total or note, meaning that nothing in it indicates a dated
    /// transaction.
    pub(crate) non_transaction_text: Option<String>,
}

/// The reason why a row cannot be parsed with the mapping.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RowError {
    #[error("{}", table_error_message(.0))]
    Csv(TableError),
    #[error("{location}: {error}")]
    Cell { location: CellLocation, error: CellError },
    #[error("no contra rule matches this row")]
    NoContraRule,
    #[error("too many contra rules")]
    TooManyContraRules,
    #[error("no code rule matches this row")]
    NoCodeRule,
    #[error("account '{name}' is in ledger {existing_ledger} in an earlier row, but in {ledger} here")]
    LedgerConflict { name: String, existing_ledger: u32, ledger: u32 },
    #[error(
        "account '{name}' also appears as '{other}': a spreadsheet has stripped leading zeros; import the \
         bank's original files, or save the column as text"
    )]
    LeadingZerosStripped { name: String, other: String },
    #[error("too many accounts in one file")]
    TooManyAccounts,
}

/// The error for a file that has debits both with and without a minus.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the debit on line {minus_line} has a minus and the one on line {unsigned_line} has none: the mapping \
     does not specify whether a minus reverses a debit"
)]
pub struct AmbiguousMinusError {
    pub(crate) minus_line: u64,
    pub(crate) unsigned_line: u64,
}

/// The origin of an invalid value.
#[derive(Clone, PartialEq, Eq, Debug, derive_more::Display)]
pub enum CellLocation {
    /// The column with this header name.
    #[display("column \"{_0}\"")]
    Named(String),
    /// The column with this 1-based number.
    #[display("column {_0}")]
    Numbered(usize),
    /// The mapping's `account.name`, which applies to all rows.
    #[display("account.name")]
    AccountName,
}

/// The reason why a value is invalid.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum CellError {
    #[error(transparent)]
    Date(DateError),
    #[error("{} is in the future: check the year", format_day_number(*.0))]
    FutureDate(u32),
    #[error("{0}; {help}", help = .0.help())]
    Amount(AmountError),
    #[error("'{0}' is in neither amount.sign.credit nor amount.sign.debit")]
    UnknownSign(String),
    #[error("exactly one of this column and the debit column must have an amount")]
    NotExactlyOneAmount,
    #[error("'{0}' is not among ledger.values")]
    UnknownLedger(String),
    #[error("no account is specified")]
    MissingAccount,
    #[error("'{0}' is not a number from 1 to 2^64 - 1; set account.id = \"derived\" for such names")]
    InvalidAccountNumber(String),
    #[error(
        "'{name}' is {digits} reformatted by a spreadsheet or another program; format the column as text \
         there, or set account.id = \"derived\" if this is the account's name"
    )]
    ReformattedAccount { name: String, digits: String },
    #[error(
        "'{0}' was shortened by a spreadsheet; format the column as text there, and copy the numbers from \
         the bank's file again"
    )]
    Truncated(String),
    #[error(
        "{0} and all other long numbers in this column have only zeros after their 15th digit, as if a \
         spreadsheet had rounded them; import the bank's original file, or list the column under `unchecked` \
         if the numbers are exact"
    )]
    Rounded(String),
    #[error(
        "'{0}': the bank has not booked this row yet, and will export it again when it has; exclude such \
         rows with [[skip]], or list the column under `unchecked` if it is not the row's status"
    )]
    NotBooked(String),
    #[error(
        "'{0}' may be a balance or a total instead of a payment, but the other rows do not confirm it; exclude \
         such rows with [[skip]], or list the column under `unchecked` to post them"
    )]
    MayBeSummary(String),
    #[error("'{found}' is not {expected}, the mapping's currency; {CURRENCY_HELP}")]
    OtherCurrency { found: String, expected: &'static str },
    #[error(
        "'{found}' differs from '{first}' in an earlier row, but the mapping has one currency; {CURRENCY_HELP}"
    )]
    MixedCurrencies { found: String, first: String },
    #[error("'{0}' is not an integer within the field's range")]
    InvalidUserData(String),
    #[error("'{0}' is negative or too large")]
    AmountOutOfRange(String),
    #[error("'{0}' is not a valid integer, or is too large: use digits only")]
    InvalidInteger(String),
    #[error("'{0}' is not a percentage rate such as 7.2")]
    InvalidRate(String),
    #[error("'{0}' is not property, vehicle, equipment, inventory or other")]
    UnknownCollateralKind(String),
    #[error("the row ends before this column: check that it is complete")]
    Missing,
}

/// Describes an error without its line, and suggests the mapping key that corrects a wrong encoding.
pub(crate) fn table_error_message(error: &TableError) -> String {
    match error {
        TableError::Encoding(error) => {
            error.message() + ", or set its encoding in the mapping, such as file.encoding = \"windows-1252\""
        }
        TableError::TooManyCells { .. }
        | TableError::Truncated { .. }
        | TableError::RowTooLong { .. }
        | TableError::Unreadable { .. } => error.message(),
    }
}
