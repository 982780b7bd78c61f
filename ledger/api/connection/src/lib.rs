//! A single interface to a ledger, local or remote: [`Connection::execute`] runs commands and
//! [`Connection::read`] runs queries.
//!
//! It is implemented by an embedded [`Ledger`](fen_ledger::Ledger) and by the network client for a cluster
//! (`fen_api::ClusterConnection`). A program that takes a `&dyn Connection` runs unchanged on both. It has the write
//! methods of a `Ledger`, a method for each query, and `preview`.
//!
//! **A new query** needs a line in `query.rs`, a function that evaluates it, and a way to display the result.
//! This is a separate crate because loans are returned in the JSON format of `fen exec`, which is layered
//! above `fen-ledger`.

mod commands;
mod embedded;
mod error_cause;
mod error_code;
mod id_state;
mod interceptor;
mod lines;
mod payments;
mod preview;
mod products;
mod query;

pub use commands::{add_account_line, add_account_status};
pub use error_cause::ErrorCause;
pub use error_code::{ErrorCode, RejectedRequest};
pub use fen_json::report::{Report, ReportDocument, report_query};
pub use id_state::TransferIdState;
pub use interceptor::Interceptor;
pub use preview::{
    Preview, PreviewLine, check_preview_is_whole, format_payment_preview, preview_member, take_preview_flag,
};
pub use products::StoredProduct;
pub use query::{ExportResponse, LoanEventAmounts, Query, QueryResponse};

use fen_book::{Account, AccountId, Reply, Transfer, TransferId};
use fen_json::command::ExecCommand;
use fen_ledger::{Body, Clock as _, InvalidRequest, LedgerError, SystemClock, Ticket, Timestamp};
use std::time::Instant;
use thiserror::Error;

/// A connection to an embedded ledger or a cluster. See the crate documentation.
pub trait Connection: Send + Sync {
    /// Submits a command without waiting for the reply.
    ///
    /// # Errors
    /// Returns an error if the command cannot be submitted.
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError>;

    /// Executes a command. Rejections are reported in the reply.
    ///
    /// # Errors
    /// Returns an error if the ledger is unreachable or has stopped. Retry with the same ids: events that
    /// were already applied return `exists`.
    fn execute(&self, command: Body) -> Result<Reply, ConnectionError> {
        self.submit(command)?.wait()
    }

    /// Runs a query and returns the matching response variant. The typed methods of `dyn Connection`, such as
    /// `accounts(ids)`, show the response type of each query.
    ///
    /// # Errors
    /// Fails like [`Connection::execute`], and also if the query is rejected.
    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError>;

    /// Looks up transfers like [`Query::Transfers`], and reports which of the other ids a rejection has consumed. A
    /// cluster reports that from behaviour version 6, to callers who may read all transfers.
    ///
    /// # Errors
    /// See [`Connection::read`].
    fn transfer_id_states(&self, ids: &[TransferId]) -> Result<Vec<TransferIdState>, ConnectionError> {
        let QueryResponse::Transfers(found) = self.read(Query::Transfers { ids: ids.to_vec() })? else {
            return Err(response_mismatch());
        };
        Ok(found
            .into_iter()
            .map(|found| found.map_or(TransferIdState::NotFound, TransferIdState::Found))
            .collect())
    }

    /// Looks up transfers like [`Query::Transfers`], but omits the shards that are down. The shard of the `required`
    /// account is never omitted, and its transfers take precedence. `None` therefore proves only that a transfer is
    /// not on that shard. If `required` is one of the bank's own accounts, no shard is omitted.
    ///
    /// # Errors
    /// See [`Connection::read`].
    fn available_transfers(
        &self,
        ids: &[TransferId],
        _required: Option<AccountId>,
    ) -> Result<Vec<Option<Transfer>>, ConnectionError> {
        let QueryResponse::Transfers(found) = self.read(Query::Transfers { ids: ids.to_vec() })? else {
            return Err(response_mismatch());
        };
        Ok(found)
    }

    /// Looks up accounts like [`Query::Accounts`], but returns `None` for a customer's account whose shard is down. The
    /// balances of the bank's own accounts omit the parts on such shards. Use it only for details such as labels and currencies.
    ///
    /// # Errors
    /// See [`Connection::read`].
    fn available_accounts(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        self.accounts_per_shard(ids)
    }

    /// Looks up accounts like [`Query::Accounts`], but reads each shard at a different instant. That is faster, and
    /// sufficient unless the balances are added up or compared.
    ///
    /// # Errors
    /// See [`Connection::read`].
    fn accounts_per_shard(&self, ids: &[AccountId]) -> Result<Vec<Option<Account>>, ConnectionError> {
        let QueryResponse::Accounts(found) = self.read(Query::Accounts { ids: ids.to_vec() })? else {
            return Err(response_mismatch());
        };
        Ok(found)
    }

    /// Returns a candidate that is not the id of an account, if there is one. A cluster prefers those whose shards respond.
    ///
    /// # Errors
    /// See [`Connection::read`].
    fn find_unused_account_id(&self, candidates: &[AccountId]) -> Result<Option<AccountId>, ConnectionError> {
        let QueryResponse::Accounts(found) = self.read(Query::Accounts { ids: candidates.to_vec() })? else {
            return Err(response_mismatch());
        };
        Ok(candidates.iter().zip(found).find_map(|(id, account)| account.is_none().then_some(*id)))
    }

    /// Executes or previews one line of `fen exec` input, and returns the response line.
    ///
    /// # Errors
    /// Fails like [`Connection::execute`], and also if the line is not a valid command.
    fn execute_line(&self, line: &str) -> Result<String, ConnectionError>;

    /// Executes a line of `fen exec` input that has already been parsed, and is not a preview. The second argument is the
    /// parsed command.
    ///
    /// # Errors
    /// See [`Connection::execute_line`].
    fn execute_parsed(&self, line: &str, _command: ExecCommand) -> Result<String, ConnectionError> {
        self.execute_line(line)
    }

    /// Returns the ledger's time, which for a cluster is this machine's.
    fn clock(&self) -> Timestamp {
        SystemClock.now()
    }

    /// Returns the number of shards that process commands in parallel, or `None` for an embedded ledger. The
    /// number is cached and can be too low after a split.
    fn shard_count(&self) -> Option<usize>;

    /// Returns whether the ledger has several shards, or its number of shards is unknown. Unlike
    /// [`Connection::shard_count`], this reflects a split after the connection was opened, so it may send a request.
    fn may_have_several_shards(&self) -> bool {
        self.shard_count().is_some_and(|shards| shards > 1)
    }

    /// Returns the number of commands received from all clients, if known. Long-running jobs use it to yield
    /// to other traffic.
    fn received_command_count(&self) -> u64 {
        0
    }
}

/// The reason why a command or query failed.
#[derive(Clone, Debug, Error)]
pub enum ConnectionError {
    /// The query or command was rejected. A retry will be rejected too.
    #[error("{0}")]
    Rejected(RejectedRequest),
    /// The cursor is not valid for this query.
    #[error("{0}")]
    InvalidCursor(String),
    /// An address, certificate or other setting is invalid.
    #[error("{0}")]
    InvalidConfig(String),
    /// There was no response, or it was malformed. Retry with the same ids.
    #[error("{0}")]
    Unreachable(String),
    /// The cluster did not complete the request within the timeout. Retry with the same ids.
    #[error("{message}")]
    Unavailable {
        /// The kind of the last error, which may name an unavailable shard.
        code: ErrorCode,
        /// The cause of the last error, if the node reported one.
        cause: Option<Box<ErrorCause>>,
        /// The nodes that were tried, the time spent, and the cause.
        message: String,
        /// The addresses of the nodes that were tried.
        tried_addresses: String,
        /// The time spent on all attempts at the request, in seconds.
        elapsed_seconds: u64,
        /// The error from the last node tried.
        last_error: String,
    },
    /// A disk of the cluster is full. Retry the request with the same ids once space is freed.
    #[error("{0}")]
    DiskFull(RejectedRequest),
    /// An error from the embedded ledger.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl From<InvalidRequest> for ConnectionError {
    fn from(invalid: InvalidRequest) -> Self {
        Self::Ledger(invalid.into())
    }
}

impl ConnectionError {
    /// Creates the error for an invalid request.
    pub fn invalid_request(message: impl Into<String>) -> Self {
        Self::Rejected(RejectedRequest {
            code: ErrorCode::InvalidRequest,
            cause: None,
            message: fen_json::abbreviate(&message.into()).into(),
            is_outcome_unknown: false,
        })
    }

    /// Returns the cause that a node reported, if any.
    pub fn cause(&self) -> Option<&ErrorCause> {
        match self {
            Self::Rejected(RejectedRequest { cause, .. })
            | Self::DiskFull(RejectedRequest { cause, .. })
            | Self::Unavailable { cause, .. } => cause.as_deref(),
            Self::InvalidCursor(_) | Self::InvalidConfig(_) | Self::Unreachable(_) | Self::Ledger(_) => None,
        }
    }

    /// Returns the stable code, on which callers can branch.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Rejected(RejectedRequest { code, .. }) | Self::Unavailable { code, .. } => *code,
            Self::DiskFull(_) | Self::Ledger(LedgerError::DiskFull(_)) => ErrorCode::DiskFull,
            Self::InvalidCursor(_)
            | Self::InvalidConfig(_)
            | Self::Ledger(
                LedgerError::InvalidCursor(_)
                | LedgerError::TooManyEvents { .. }
                | LedgerError::TooLarge { .. }
                | LedgerError::MalformedCommand(_)
                | LedgerError::ClockNotManual
                | LedgerError::ClockOverflow
                | LedgerError::Invalid(_),
            ) => ErrorCode::InvalidRequest,
            Self::Unreachable(_)
            | Self::Ledger(
                LedgerError::CannotOpen(_) | LedgerError::Stopped(_) | LedgerError::CorruptHistory(_),
            ) => ErrorCode::Unavailable,
        }
    }
}

/// A handle to the reply to an in-flight command.
pub enum PendingReply {
    /// A reply from an embedded ledger.
    Embedded(Ticket),
    /// A reply from a remote ledger.
    Remote(Box<dyn RemoteReplyHandle>),
}

/// A handle for waiting on a remote reply.
pub trait RemoteReplyHandle: Send {
    /// Waits for the reply until `deadline`, or indefinitely if there is none. The reply is delivered only
    /// once.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    fn wait_until(&self, deadline: Option<Instant>) -> Result<Option<Reply>, ConnectionError>;
}

impl PendingReply {
    /// Waits for the reply.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn wait(self) -> Result<Reply, ConnectionError> {
        match self {
            Self::Embedded(ticket) => Ok(ticket.wait()?),
            Self::Remote(remote) => remote.wait_until(None)?.ok_or_else(lost_reply_error),
        }
    }

    /// Waits for the reply until `deadline`. The reply is delivered only once, so do not call this again
    /// after receiving it.
    ///
    /// # Errors
    /// See [`Connection::execute`].
    pub fn wait_until(&self, deadline: Instant) -> Result<Option<Reply>, ConnectionError> {
        match self {
            Self::Embedded(ticket) => Ok(ticket.wait_until(deadline)?),
            Self::Remote(remote) => remote.wait_until(Some(deadline)),
        }
    }
}

fn lost_reply_error() -> ConnectionError {
    ConnectionError::Unreachable("a reply was lost inside this process".to_owned())
}

/// Returns the error for a response whose type does not match the request.
fn response_mismatch() -> ConnectionError {
    ConnectionError::Unreachable("the ledger's response does not match the request type".to_owned())
}
