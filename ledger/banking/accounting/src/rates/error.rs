//! Errors from reading a table of exchange rates.

use fen_tabular::{AmbiguousColumnError, AmountError, TableError};
use fen_terms::{Currency, Day};
use thiserror::Error;

/// An error in a table of rates.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RatesError {
    /// The file is not valid CSV.
    #[error(transparent)]
    Csv(#[from] TableError),
    /// A name matches several columns.
    #[error(transparent)]
    AmbiguousColumn(#[from] AmbiguousColumnError),
    /// A required column is missing.
    #[error("a rates table needs the columns currency and rate; per and date are optional")]
    MissingColumn,
    /// The rates use different decimal separators.
    #[error("some rates have a decimal point ('{point}') and others a decimal comma ('{comma}')")]
    MixedSeparators {
        /// A rate with a decimal point.
        point: String,
        /// A rate with a decimal comma.
        comma: String,
    },
    /// A row is invalid.
    #[error("line {line}: {error}")]
    Row {
        /// The 1-based line on which the row starts.
        line: u64,
        /// The cause.
        error: RateRowError,
    },
}

/// An error in one row of a table of rates.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RateRowError {
    /// This currency code is unknown.
    #[error("'{0}' is not an ISO 4217 code such as USD")]
    UnknownCurrency(String),
    /// The rate is not a number.
    #[error("{0}; {help}", help = .0.help())]
    InvalidRate(AmountError),
    /// The rate is zero or negative.
    #[error("a rate must be greater than zero")]
    NotPositive,
    /// The number of units is not a positive integer.
    #[error("`per` must be a whole number of units, such as 100")]
    InvalidUnits,
    /// This date is malformed.
    #[error("invalid date '{0}': use YYYY-MM-DD")]
    InvalidDate(String),
    /// An unknown column may give the number of units.
    #[error(
        "the column '{column}' has {cell}: if this is the number of units the rate is for, rename the \
         column to `per`; otherwise remove it"
    )]
    PossibleUnitsColumn {
        /// The column's name.
        column: String,
        /// The row's value in that column.
        cell: String,
    },
    /// An earlier row has a different rate for the same currency and day.
    #[error(
        "{currency} has another rate{} on line {other_line}: keep only the correct one",
        .date.map_or_else(String::new, |day| format!(" on {day}"))
    )]
    ConflictingRate {
        /// The currency.
        currency: Currency,
        /// The day, if the rates are dated.
        date: Option<Day>,
        /// The line of the earlier row.
        other_line: u64,
    },
}
