//! Errors that prevent a run from completing. A ledger with incorrect contents is reported in the results,
//! not as an error.

use std::path::{Path, PathBuf};

/// An error in a load run. The message states where it occurred and how to fix it.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The ledger failed or could not be opened.
    #[error(transparent)]
    Ledger(#[from] fen_ledger::LedgerError),
    /// The cluster is not responding.
    #[error(transparent)]
    Client(#[from] fen_api::ClientError),
    /// A request to the ledger failed.
    #[error(transparent)]
    Connection(#[from] fen_connection::ConnectionError),
    /// The cluster could not be started.
    #[error(transparent)]
    ClusterStartup(#[from] fen_cluster::local::LocalError),
    /// The data directory is unusable.
    #[error("{path}: {message}")]
    DataDir {
        /// The path of the unusable data directory.
        path: PathBuf,
        /// The reason why the directory is unusable, and how to fix it.
        message: String,
    },
    /// A parameter is out of range, or a price file or report given as input is invalid.
    #[error("{0}")]
    InvalidParameter(String),
    /// A child process or thread of the run failed, or the ledger returned an unexpected response.
    #[error("benchmark process failed: {0}")]
    ChildProcess(String),
    /// The accounts of the workload could not be opened or prepared.
    #[error("the accounts could not be set up: {0}")]
    AccountCreation(String),
    /// A file could not be read or written.
    #[error("{path}: {error}")]
    File {
        /// The path of the file that could not be read or written.
        path: PathBuf,
        /// The underlying I/O error.
        error: std::io::Error,
    },
}

/// The result type of load runs.
pub type LoadResult<T> = Result<T, LoadError>;

/// Returns a function that adds `path` to an I/O error.
pub(crate) fn file_error(path: &Path) -> impl Fn(std::io::Error) -> LoadError + Copy {
    move |error| LoadError::File { path: path.to_owned(), error }
}
