//! The error of an import: what went wrong, where, and the remedy.

mod mapping;

use crate::row_error::{AmbiguousMinusError, BadRow, RowError, table_error_message};
use fen_book::{AccountId, CreateAccountStatus, ProductNumber};
use fen_connection::ConnectionError;
use fen_tabular::{AmountError, TableError, TomlError};
use fen_terms::Day;
use fen_terms::shown::{count, plural};
pub(crate) use mapping::{ColumnError, MappingError};
use std::io;
use std::path::{Path, PathBuf};
use thiserror::Error;

/// The reason why an import stopped.
#[derive(Debug, Error)]
pub enum ImportErrorCause {
    /// The input is invalid or was rejected.
    #[error(transparent)]
    InvalidInput(#[from] InputError),
    /// The mapping or an option is invalid.
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// A file or directory cannot be opened, read or written.
    #[error(transparent)]
    Unreachable(#[from] AccessError),
    /// A request to the ledger failed.
    #[error(transparent)]
    Connection(#[from] ConnectionError),
}

/// The reason why a file is rejected.
#[derive(Debug, Error)]
pub enum InputError {
    /// The file has no header.
    #[error("the file is empty")]
    Empty,
    /// A file without a mapping is not a table.
    #[error(transparent)]
    Table(TableError),
    /// A file with a mapping is not a table.
    #[error("{}", table_error_message(.0))]
    MappedTable(TableError),
    /// No mapping can be proposed without the named column.
    #[error("no column was recognised as {0}")]
    ColumnNotRecognised(&'static str),
    /// A row is invalid.
    #[error("{0}; nothing was imported")]
    Row(RowError),
    /// This many rows are invalid, and these are the first.
    #[error("{} {}, nothing was imported{}", count(*.0), plural(*.0, "row is invalid", "rows are invalid"),
        indented(.1.iter().map(|row| format!("line {}: {}", row.line, row.error))))]
    Rows(u64, Vec<BadRow>),
    /// These two amounts have different decimal separators.
    #[error("some amounts have a decimal point ('{0}') and others a decimal comma ('{1}')")]
    MixedSeparators(String, String),
    /// The amounts, or the fees if the prefix says so, have minus signs whose meaning is unknown.
    #[error("{0}{1}; nothing was imported")]
    AmbiguousMinus(&'static str, AmbiguousMinusError),
    /// The printed balance on this line is the first of this many that do not follow from the rows.
    #[error(
        "the printed balance on line {0} does not follow from the rows ({1} in all); nothing was imported"
    )]
    BalanceBreak(u64, u64),
    /// This many of all printed balances do not follow from the rows.
    #[error("{0} of {1} printed balances do not follow from the rows; nothing was imported")]
    BalancesMisread(u64, u64),
    /// This many rows are read as the first kind of payment but are the second, starting on this line.
    #[error(
        "by the printed balances, {0} {1} are {2} (the first on line {3}): the mapping inverts their sign; nothing \
         was imported"
    )]
    SignInverted(u64, &'static str, &'static str, u64),
    /// The ledger rejected the account with this name.
    #[error("account '{0}' (id {1}) was rejected: {2}")]
    AccountRejected(String, AccountId, CreateAccountStatus),
    /// This loan has several rows.
    #[error("loan {0} has more than one row; nothing was imported")]
    DuplicateLoan(i128),
    /// A row about this loan was not reached in the order of the loans.
    #[error("loan {0} is not among the loans, or is in another order there; nothing was imported")]
    LoanOutOfOrder(i128),
    /// The ledger's business date, if it has one, does not follow the date of the balances.
    #[error("the ledger's business date is {}, but the loans are as of {}", .0.map_or("not set".into(), |day| day.to_string()), .1)]
    BusinessDate(Option<Day>, Day),
    /// The loans' product is not in the ledger.
    #[error("product {0} does not exist in the ledger")]
    ProductNotFound(ProductNumber),
    /// The export has an unknown version.
    #[error("the file is from a newer release")]
    NewerExport,
    /// The export has several shards.
    #[error("this is an export of a cluster")]
    ClusterExport,
    /// The named column of an export has this invalid value.
    #[error("{0}: '{1}' is not a valid `fen export` value")]
    ExportValue(String, String),
    /// A line of a loan export cannot be read, for this reason.
    #[error("not a valid `fen export` record{}", .0.as_ref().map_or_default(|reason| format!(": {reason}")))]
    ExportRecord(Option<Box<dyn std::error::Error + Send + Sync>>),
    /// An exported transfer could be between two shards.
    #[error("a transfer between two customers cannot be imported into a cluster with several shards")]
    TransferBetweenCustomers,
    /// This many accounts were once overdrawn beyond their final limit. The first are listed, each with its line,
    /// the limit that it needs and the one that it has.
    #[error("the transfers exceed the final limit of {} of the accounts, nothing was imported{}", .0,
        indented(.1.iter().map(|(id, line, needs, has)| format!("line {line}: account {id} needs a limit of {needs}, but has {has}"))))]
    FinalLimitsExceeded(usize, Vec<(AccountId, u64, u128, u128)>),
}

fn indented(lines: impl Iterator<Item = String>) -> String {
    lines.flat_map(|line| ["\n  ".to_owned(), line]).collect()
}

/// The reason why a mapping or a combination of options is invalid.
#[derive(Debug, Error)]
pub enum UsageError {
    /// The mapping is not TOML, or has an unknown key.
    #[error("{0}")]
    Toml(TomlError),
    /// The mapping violates a constraint.
    #[error(transparent)]
    Mapping(MappingError),
    /// The column of this key is not in the file.
    #[error("{0}: {1}")]
    Column(&'static str, ColumnError),
    /// The amount under this key is invalid.
    #[error("{0}: {1}")]
    Amount(&'static str, AmountError),
    /// A mapping may not set this account flag.
    #[error("account.flags: '{0}' is not an allowed flag")]
    AccountFlag(String),
    /// This is not a currency.
    #[error("'{0}' is not an ISO 4217 currency code")]
    Currency(String),
    /// Two exported files are of the same kind.
    #[error("only one file of each kind can be imported at a time")]
    SecondExport,
    /// A loan export came without the other two.
    #[error("loans must be imported together with their accounts and transfers")]
    LoanExportAlone,
    /// A loan export was sent to a cluster.
    #[error("loans can only be imported into a directory")]
    LoanExportIntoCluster,
}

/// The reason why a file or directory cannot be used.
#[derive(Debug, Error)]
pub enum AccessError {
    /// An input file or the mapping cannot be read.
    #[error("cannot be read: {0}")]
    Read(io::Error),
    /// A directory cannot be created.
    #[error("cannot be created: {0}")]
    CreateDirectory(io::Error),
    /// The report cannot be written.
    #[error("cannot write the report: {0}")]
    WriteReport(csv::Error),
    /// The rows cannot be sorted on disk.
    #[error("cannot write temporary files to sort the rows: {0}")]
    Sort(io::Error),
    /// The ledger cannot be opened.
    #[error(transparent)]
    OpenLedger(Box<dyn std::error::Error + Send + Sync>),
}

/// An error that stops an import.
#[derive(Debug, Error)]
#[error("{}{}", self.message(), .help.as_ref().map_or_default(|help| format!("\n  help: {help}")))]
pub struct ImportError {
    /// The cause of the error.
    pub cause: Box<ImportErrorCause>,
    /// The file or directory concerned, if any.
    pub path: Option<PathBuf>,
    /// The line in that file, if the error concerns one.
    pub line: Option<u64>,
    /// The remedy, if one is known.
    pub help: Option<String>,
}

impl ImportError {
    pub(crate) fn new(cause: impl Into<ImportErrorCause>) -> Self {
        Self { cause: Box::new(cause.into()), path: None, line: None, help: None }
    }

    pub(crate) fn in_file(path: &Path, cause: impl Into<ImportErrorCause>) -> Self {
        Self { path: Some(path.to_owned()), ..Self::new(cause) }
    }

    pub(crate) fn at_line(path: &Path, line: u64, cause: InputError) -> Self {
        Self { line: Some(line), ..Self::in_file(path, cause) }
    }

    /// Creates the error for an input file that cannot be opened.
    pub(crate) fn unreadable(path: &Path, error: io::Error) -> Self {
        Self::in_file(path, AccessError::Read(error)).with_help("check the path and the file's permissions")
    }

    /// Adds a remedy.
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    /// Returns the place and the cause, without the remedy.
    pub fn message(&self) -> String {
        let path = self.path.as_ref().map_or_default(|path| format!("{}: ", path.display()));
        let line = self.line.map_or_default(|line| format!("line {line}: "));
        format!("{path}{line}{}", self.cause)
    }
}

impl From<ConnectionError> for ImportError {
    fn from(error: ConnectionError) -> Self {
        Self::new(error)
    }
}
