//! Errors that abort a comparison.

use thiserror::Error;

/// An error that aborts a comparison.
#[derive(Error, Debug)]
pub(crate) enum Error {
    /// The load generator failed.
    #[error(transparent)]
    LoadGenerator(#[from] fen_loadgen::LoadError),
    /// PostgreSQL returned an error.
    #[error("PostgreSQL: {}", server_message(.0))]
    Postgres(#[from] tokio_postgres::Error),
    /// A file or a socket failed.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// A side failed to start or to respond.
    #[error("{0}")]
    Startup(String),
    /// One side's ledger failed verification, so there is nothing to compare.
    #[error("{0}")]
    Verification(String),
}

/// The result of a comparison step.
pub(crate) type CompareResult<T> = Result<T, Error>;

/// Returns the server's own error message, if there is one.
fn server_message(error: &tokio_postgres::Error) -> String {
    error.as_db_error().map_or_else(|| error.to_string(), ToString::to_string)
}
