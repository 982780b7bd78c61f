//! Why a run could not be made at all. Books that do not hold what they must are a report, not a fault.

use std::path::PathBuf;

/// A fault of a run; the words name the place and say what to do.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The ledger broke, or could not be opened.
    #[error(transparent)]
    Ledger(#[from] fen_ledger::LedgerError),
    /// The cluster does not answer.
    #[error(transparent)]
    Client(#[from] fen_api::ClientError),
    /// The books give no answer.
    #[error(transparent)]
    Connection(#[from] fen_connection::ConnectionError),
    /// The cluster could not be started.
    #[error(transparent)]
    Cluster(#[from] fen_cluster::local::LocalError),
    /// There is nowhere to put the data.
    #[error("{path}: {message}")]
    DataDir {
        /// The directory.
        path: PathBuf,
        /// What is wrong with it, and what to do.
        message: String,
    },
    /// A parameter is out of range.
    #[error("{0}")]
    Parameter(String),
    /// A process that the run started did not do its part.
    #[error("a process of the run: {0}")]
    Process(String),
    /// The accounts of the workload could not be opened.
    #[error("the accounts could not be opened: {0}")]
    Accounts(String),
    /// A file could not be read or written.
    #[error("{path}: {error}")]
    File {
        /// The file.
        path: PathBuf,
        /// Why.
        error: std::io::Error,
    },
}

/// How a run ends.
pub type LoadResult<T> = Result<T, LoadError>;
