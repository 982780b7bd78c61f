//! Why a comparison ended.

use thiserror::Error;

/// See the variants.
#[derive(Error, Debug)]
pub(crate) enum Error {
    /// The load generator's.
    #[error(transparent)]
    Load(#[from] fen_loadgen::LoadError),
    /// PostgreSQL refused something.
    #[error("PostgreSQL: {}", server_message(.0))]
    Postgres(#[from] postgres::Error),
    /// PostgreSQL does not start.
    #[error("{0}")]
    Server(String),
    /// A side's books are wrong, so there is nothing to compare.
    #[error("{0}")]
    Verification(String),
}

/// What a step comes to.
pub(crate) type CompareResult<T> = Result<T, Error>;

/// The server's own words, where it has some.
fn server_message(error: &postgres::Error) -> String {
    error.as_db_error().map_or_else(|| error.to_string(), ToString::to_string)
}
