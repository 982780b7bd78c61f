//! One interface to a bank's books, wherever they are kept: [`Connection::execute`] changes them, [`Connection::read`] asks them.
//!
//! An embedded [`Ledger`](fen_ledger::Ledger) has it, and so has a cluster over the network (`fen_api::Network`). Tools know
//! nothing else, so that each works alike on both.
//!
//! **A new question** costs a line in `query.rs`, the function that answers it, and a way to show it. It is a crate of its own
//! because loans are told as `fen exec` tells them, and that JSON stands above `fen-ledger`.

mod commands;
mod embedded;
mod lines;
mod query;
mod texts;

pub use fen_json::report::{Report, question};
pub use lines::execute_command;
pub use query::{Answer, ExportResponse, LoanEventAmounts, Query};
pub use texts::{TextNodes, TextsChunk};

use fen_book::Reply;
use fen_json::command::ExecCommand;
use fen_ledger::{Body, LedgerError, Ticket};
use std::sync::Arc;
use std::time::Instant;
use thiserror::Error;

/// See the module.
pub trait Connection: Send + Sync {
    /// Hands over a command, and does not wait for its reply.
    ///
    /// # Errors
    /// Where it cannot be handed over.
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError>;

    /// Carries out a command. A refusal is part of the reply.
    ///
    /// # Errors
    /// Where the books cannot be reached, or have stopped: sent again under the same ids, what was done answers `exists`.
    fn execute(&self, command: Body) -> Result<Reply, ConnectionError> {
        self.submit(command)?.wait()
    }

    /// Answers a question, in the kind that belongs to it: the typed calls of `dyn Books`, such as
    /// `books.accounts(ids)`, say which.
    ///
    /// # Errors
    /// As [`Connection::execute`], or where the question itself is refused.
    fn read(&self, query: Query) -> Result<Answer, ConnectionError>;

    /// Carries out or answers a line of `fen exec`.
    ///
    /// # Errors
    /// As [`Connection::execute`], or where the line is no command.
    fn execute_line(&self, line: &str) -> Result<String, ConnectionError>;

    /// The same, for a line that was read already: `order` is what it holds.
    ///
    /// # Errors
    /// As [`Connection::execute_line`].
    fn execute_parsed(&self, line: &str, _command: ExecCommand) -> Result<String, ConnectionError> {
        self.execute_line(line)
    }

    /// How many shards take commands side by side; `None` where the books are in this process.
    fn shards(&self) -> Option<usize>;

    /// How many commands the books have had from anybody, where that is known: long work steps back while others come.
    fn commands(&self) -> u64 {
        0
    }

    /// The nodes that keep what payers wrote; `None` where the books are in this process, and it lies beside them.
    fn text_nodes(&self) -> Option<Arc<dyn TextNodes>> {
        None
    }
}

/// Why books gave no answer.
#[derive(Clone, Debug, Error)]
pub enum ConnectionError {
    /// The question or command itself is refused; asked again, it is refused again.
    #[error("{0}")]
    Rejected(String),
    /// The text of a cursor that is none of this question.
    #[error("{0}")]
    Cursor(String),
    /// An address, a certificate or another setting that cannot be used.
    #[error("{0}")]
    Config(String),
    /// Nobody answers, or what came cannot be read. Ask again under the same ids.
    #[error("{0}")]
    Unreachable(String),
    /// A fault of the ledger in this process.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

/// A reply that is on its way.
pub enum PendingReply {
    /// From a ledger in this process.
    Ledger(Ticket),
    /// From elsewhere.
    Remote(Box<dyn RemoteReply>),
}

/// What a reply from elsewhere is waited for with.
pub trait RemoteReply: Send {
    /// The reply, if it comes until `deadline`, or however late it comes. It comes once.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    fn wait_until(&self, deadline: Option<Instant>) -> Result<Option<Reply>, ConnectionError>;
}

impl PendingReply {
    /// Waits for the reply.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    pub fn wait(self) -> Result<Reply, ConnectionError> {
        match self {
            Self::Ledger(ticket) => Ok(ticket.wait()?),
            Self::Remote(remote) => remote.wait_until(None)?.ok_or_else(reply_lost),
        }
    }

    /// The reply, if it comes until `deadline`. It comes once: do not ask again after it.
    ///
    /// # Errors
    /// As [`Connection::execute`].
    pub fn wait_until(&self, deadline: Instant) -> Result<Option<Reply>, ConnectionError> {
        match self {
            Self::Ledger(ticket) => Ok(ticket.wait_until(deadline)?),
            Self::Remote(remote) => remote.wait_until(Some(deadline)),
        }
    }
}

fn reply_lost() -> ConnectionError {
    ConnectionError::Unreachable("an answer was lost inside this process".to_owned())
}

/// An answer or reply of another kind than the question.
fn response_mismatch() -> ConnectionError {
    ConnectionError::Unreachable("the books answered something else than they were asked".to_owned())
}
