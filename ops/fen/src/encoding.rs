//! The `--encoding` option of the commands that read text files.

use crate::argument_error::ArgumentError;
use fen_tabular::{TableError, TextEncoding};
use std::fmt::Display;

/// Parses the value of `--encoding`.
pub(crate) fn parse_encoding(name: &str) -> Result<TextEncoding, ArgumentError> {
    TextEncoding::from_label(name).ok_or_else(|| ArgumentError::UnknownTextEncoding { name: name.to_owned() })
}

/// Appends the remedy to the message of an encoding error.
pub(crate) fn with_encoding_remedy(error: impl Display) -> String {
    format!("{error}, or specify its encoding with --encoding")
}

/// Formats a table error, with the remedy if it is an encoding error.
pub(crate) fn describe_table_error(error: &TableError) -> String {
    if matches!(error, TableError::Encoding(_)) { with_encoding_remedy(error) } else { error.to_string() }
}
