//! Errors from parsing another bank's statement.

use fen_payments::reason::FileError;
use fen_payments::values::DecimalError;
use fen_tabular::NotTextError;
use std::io;
use thiserror::Error;

/// The reason why a statement file is rejected.
#[derive(Debug, Error)]
pub enum BankStatementError {
    /// The file is binary.
    #[error(transparent)]
    NotText(NotTextError),
    /// The text is not in the declared or stated encoding.
    #[error(transparent)]
    Decode(io::Error),
    /// The text is neither XML nor MT940.
    #[error("not an account statement: supported formats are camt.053 (XML), MT940, and CSV with a mapping")]
    UnknownFormat,
    /// The XML has no `Document` element.
    #[error("this XML is not an account statement: it has no Document element")]
    NoDocument,
    /// The XML is malformed or exceeds a limit.
    #[error(transparent)]
    Xml(FileError),
    /// An element of a `camt` document is invalid.
    #[error("byte {offset}: {error}")]
    InvalidCamtElement {
        /// The byte offset of the element's end in its document.
        offset: u64,
        /// The cause.
        error: StatementContentError,
    },
    /// A field of an MT940 message is invalid.
    #[error("line {line}: {error}")]
    InvalidMt940Field {
        /// The 1-based line on which the field starts.
        line: usize,
        /// The cause.
        error: StatementContentError,
    },
    /// An MT940 message is invalid as a whole.
    #[error(transparent)]
    InvalidMt940Message(StatementContentError),
    /// The file contains no statement.
    #[error("the file contains no statement")]
    NoStatement,
    /// The file contains only interim reports or notifications.
    #[error(
        "this is an interim report or a notification (MT942, camt.052, camt.054): its entries are repeated \
         in the end-of-day statement; download that instead (MT940, camt.053)"
    )]
    OnlyInterimReports,
    /// The opening balance plus the entries differs from the closing balance.
    #[error(
        "the entries of account {account} do not add up to the difference between its opening and closing \
         balances: the file is incomplete or was altered; download the statement again"
    )]
    Unbalanced {
        /// The other bank's identifier for the account.
        account: String,
    },
}

/// An error in the content of a statement, without its position.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StatementContentError {
    /// An amount is not a valid decimal in its currency.
    #[error("the amount '{text}' {error}")]
    InvalidAmount {
        /// The amount as written.
        text: String,
        /// The cause.
        error: DecimalError,
    },
    /// This amount overflows.
    #[error("the amount '{0}' is too large")]
    AmountTooLarge(String),
    /// A balance has no amount.
    #[error("balance has no amount")]
    BalanceWithoutAmount,
    /// An entry has no amount.
    #[error("entry has no amount")]
    EntryWithoutAmount,
    /// An entry's date cannot be determined.
    #[error("neither the entry nor its statement has a date")]
    EntryWithoutDate,
    /// An MT940 field precedes the start of the first message.
    #[error("a statement must start with field :20:")]
    MissingStart,
    /// This MT940 balance is malformed.
    #[error("'{0}' is not a valid balance (example: C260302EUR1234,56)")]
    InvalidBalance(String),
    /// This MT940 entry is malformed.
    #[error("'{0}' is not a valid entry (example: 2603020302D1000,00NTRFREFERENCE)")]
    InvalidEntry(String),
}
