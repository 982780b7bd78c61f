//! Errors from payment file operations.

use fen_book::payment_files::BatchStatus;
use fen_payments::file_store::FileStoreError;
use fen_payments::ledger::LedgerError;
use fen_payments::repeats::DuplicateReport;
use fen_payments::report::ReportError;
use fen_payments::run::RunError;
use thiserror::Error;

/// An error from a payment file operation.
#[derive(Debug, Error)]
pub enum PaymentFilesError {
    /// The whole file is rejected, or it is not stored locally.
    #[error(transparent)]
    Store(#[from] FileStoreError),
    /// The file repeats payments of earlier files, and that has not been confirmed.
    #[error("{} items were paid by an earlier file", .0.count)]
    DuplicatePayments(DuplicateReport),
    /// The payment file registry rejected the command.
    #[error("{0}")]
    Rejected(BatchStatus),
    /// No such file was submitted.
    #[error("no such file was submitted")]
    FileNotFound,
    /// A request to the ledger failed.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// Execution was interrupted. A retry resumes it.
    #[error(transparent)]
    RunInterrupted(#[from] RunError),
    /// The report could not be written.
    #[error("cannot write the report: {0}")]
    Write(std::io::Error),
}

impl PaymentFilesError {
    /// Returns whether this is an authorisation error: the caller lacks a role, or the role's scope is too
    /// narrow. Another user may succeed.
    pub fn is_permission_denied(&self) -> bool {
        matches!(
            self,
            Self::Ledger(LedgerError::Rejected(rejected)) | Self::RunInterrupted(RunError::Ledger(LedgerError::Rejected(rejected)))
                if rejected.code == fen_connection::ErrorCode::PermissionDenied
        )
    }
}

impl From<fen_connection::ConnectionError> for PaymentFilesError {
    fn from(error: fen_connection::ConnectionError) -> Self {
        Self::Ledger(error.into())
    }
}

impl From<ReportError> for PaymentFilesError {
    fn from(error: ReportError) -> Self {
        match error {
            ReportError::Storage(error) => Self::Store(error),
            ReportError::Write(error) => Self::Write(error),
        }
    }
}
