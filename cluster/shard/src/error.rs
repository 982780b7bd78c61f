//! Errors of a shard's ledger, and in decoding its step commands and checkpoint tables.

use fen_ledger::LedgerError;
use std::io;
use thiserror::Error;

/// Converts a ledger error into the error of a state machine. A storage failure is reduced to its cause, because the
/// node reports the consequence: the replica has stopped or cannot start.
pub(super) fn ledger_io_error(error: LedgerError) -> io::Error {
    if let LedgerError::Stopped(cause) = error { io::Error::other(cause) } else { io::Error::other(error) }
}

/// The reason why the records of a command, such as a cross-shard step, are invalid.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum CommandRecordsError {
    /// The body is shorter than the header that names the two shards.
    #[error("step command lacks its shard header")]
    MissingHeader,
    /// The body is misaligned or ends within a record.
    #[error("{bytes} bytes are not a whole number of steps")]
    PartialRecord {
        /// The size of the records.
        bytes: usize,
    },
    /// A record cannot be decoded or has an invalid field.
    #[error("malformed cross-shard step")]
    Malformed,
    /// The command has too many steps.
    #[error("{steps} steps exceed the maximum of {max} per command")]
    TooManySteps {
        /// The number of steps.
        steps: usize,
        /// The maximum for this kind of command.
        max: usize,
    },
}

/// The reason why one of the cluster's tables in a checkpoint cannot be restored.
#[derive(Debug, Error)]
pub enum CheckpointTableError {
    /// A newer release wrote the table.
    #[error("table {0} is unknown to this release")]
    UnknownTable(u16),
    /// A page of open cross-shard transfers is invalid.
    #[error("a checkpoint page of open cross-shard transfers is corrupt")]
    CorruptCrossShardTransfers,
    /// A page of forwarding records is invalid.
    #[error("a page of forwarding records is malformed")]
    MalformedForwardingRecords,
    /// A page of customer records is shorter than its length prefix.
    #[error("a page of customer records is truncated")]
    TruncatedCustomerPage,
    /// The joined pages of customer records cannot be decoded.
    #[error("the customer records are malformed")]
    MalformedCustomerRecords,
    /// A page of a JSON table has no length prefix.
    #[error("page has no length prefix")]
    MissingLength,
    /// A page of a JSON table is shorter than its length prefix.
    #[error("page is shorter than its length prefix")]
    TruncatedPage,
    /// The joined pages of a JSON table cannot be decoded.
    #[error("{table}: {source}")]
    Json {
        /// The table's name.
        table: &'static str,
        /// The cause.
        source: serde_json::Error,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn storage_failure_is_reduced_to_its_cause() {
        let error = ledger_io_error(LedgerError::Stopped(fen_ledger::StorageError::LogEndsEarly));
        assert_eq!(error.to_string(), "the log ended before the entry to be replayed");
    }
}
