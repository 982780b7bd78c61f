//! Why something was not done with a payment file.

use fen_book::batches::BatchStatus;
use fen_payments::ledger::LedgerError;
use fen_payments::file_store::FileStoreError;
use fen_payments::repeats::Duplicates;
use fen_payments::report::ReportError;
use fen_payments::run::RunError;
use thiserror::Error;

/// Why something was not done with a file.
#[derive(Debug, Error)]
pub enum FilesError {
    /// The file is refused as a whole, or does not lie here.
    #[error(transparent)]
    Store(#[from] FileStoreError),
    /// It pays again what earlier files paid, and nobody has confirmed that yet.
    #[error("{} items were paid by an earlier file", .0.count)]
    Repeats(Duplicates),
    /// The registry refuses.
    #[error("{0}")]
    Rejected(BatchStatus),
    /// No such file was submitted.
    #[error("no such file was submitted")]
    Unknown,
    /// The books gave no answer.
    #[error(transparent)]
    Books(#[from] LedgerError),
    /// It was stopped on its way; the same call goes on.
    #[error(transparent)]
    Stopped(#[from] RunError),
    /// The answer could not be written.
    #[error("the answer cannot be written: {0}")]
    Write(std::io::Error),
}

impl FilesError {
    /// Whether somebody else may do it: who asked lacks a role, or theirs does not reach so far.
    pub fn is_permission_denied(&self) -> bool {
        let message = self.to_string();
        message.contains("lacks the role") || message.contains("does not reach")
    }
}

impl From<fen_connection::ConnectionError> for FilesError {
    fn from(error: fen_connection::ConnectionError) -> Self {
        Self::Books(error.into())
    }
}

impl From<ReportError> for FilesError {
    fn from(error: ReportError) -> Self {
        match error {
            ReportError::Storage(error) => Self::Store(error),
            ReportError::Write(error) => Self::Write(error),
        }
    }
}
