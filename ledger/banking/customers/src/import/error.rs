//! Errors from importing customers.

use crate::details::{DetailError, DetailField};
use fen_tabular::TableError;
use thiserror::Error;

/// The reason why an import cannot start.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum HeaderError {
    /// The header cannot be read.
    #[error("line {}: {}", .0.line(), error_message(.0))]
    Csv(TableError),
    /// None of these columns holds the customer's number.
    #[error(
        "no column for the customer's number: name one 'customer number' or '客户号'; the file has: {}",
        .0.join(", ")
    )]
    NoNumberColumn(Vec<String>),
    /// None of these columns holds a name.
    #[error("no column for names: name one 'name' or '姓名'; the file has: {}", .0.join(", "))]
    NoNameColumn(Vec<String>),
}

/// The reason why a row is rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RowError {
    /// The row cannot be read.
    #[error("{}", row_error_message(.0))]
    Csv(TableError),
    /// This customer number is not a positive integer.
    #[error("'{0}' is not a valid customer number")]
    InvalidNumber(String),
    /// This customer number is in scientific notation.
    #[error("'{0}' was truncated by a spreadsheet: save the column as text")]
    TruncatedNumber(String),
    /// A field's value is in scientific notation.
    #[error("{}: '{cell}' was truncated by a spreadsheet: save the column as text", .field.name())]
    TruncatedField {
        /// The field.
        field: DetailField,
        /// The cell's content.
        cell: String,
    },
    /// A spreadsheet has probably rounded an identity number.
    #[error(
        "identity: '{number}' ends in zeros after the {precision}th digit and was probably rounded by a \
         spreadsheet: save the column as text and copy the numbers from their source again"
    )]
    RoundedIdentityNumber {
        /// The identity number.
        number: String,
        /// The number of significant digits that a spreadsheet preserves.
        precision: usize,
    },
    /// The details cannot be stored.
    #[error(transparent)]
    InvalidDetails(DetailError),
    /// An earlier row has the same number with a different name.
    #[error("customer {customer} has a different name on line {other_line}")]
    ConflictingName {
        /// The customer's number.
        customer: u64,
        /// The line of the earlier row.
        other_line: u64,
    },
}

/// Describes an error in a row, and says if it also ends the import.
fn row_error_message(error: &TableError) -> String {
    let message = error_message(error);
    match error {
        TableError::TooManyCells { .. } | TableError::Truncated { .. } => message,
        TableError::Encoding(_) | TableError::RowTooLong { .. } | TableError::Unreadable { .. } => {
            format!("{message} (the rest of the file was not read)")
        }
    }
}

fn error_message(error: &TableError) -> String {
    match error {
        TableError::Encoding(error) => error.message() + ", or specify its encoding with --encoding",
        TableError::TooManyCells { .. }
        | TableError::Truncated { .. }
        | TableError::RowTooLong { .. }
        | TableError::Unreadable { .. } => error.message(),
    }
}
