//! Why a ledger could not do what it was asked: a broken world, never a refusal (those are statuses).

use std::sync::Arc;

/// A fault. Cheap to clone: when the storage breaks, every caller gets the same one.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LedgerError {
    /// The directory cannot be opened as a ledger; the text names the place and says what to do.
    #[error("cannot open the ledger: {0}")]
    Open(Arc<str>),
    /// Storage broke while the ledger ran; it stops, and nothing that was not answered is to be relied on.
    #[error("the ledger has stopped: {0}")]
    Stopped(Arc<str>),
    /// There is no room on the disk; nothing of the command was done, and it may be sent again.
    #[error("the disk is full: {0}; make room and send the same command again")]
    DiskFull(Arc<str>),
    /// A piece of history is damaged; the rest can be read.
    #[error("history cannot be read: {0}")]
    Damaged(Arc<str>),
    /// A cursor that this question cannot go on from; the text says why.
    #[error("the cursor is refused: {0}")]
    Cursor(Arc<str>),
    /// More events than one command may hold.
    #[error("{count} events in one command; at most {max} are allowed: send them in several commands")]
    TooManyEvents {
        /// How many came.
        count: usize,
        /// How many may come.
        max: usize,
    },
    /// More bytes than an entry of the log may hold.
    #[error("{bytes} bytes in one command; at most {max} are allowed: send its events in several commands")]
    TooLarge {
        /// How many came.
        bytes: usize,
        /// How many may come.
        max: usize,
    },
    /// Bytes that are no command, or a command that fails an assertion of this release; nothing was done, and the ledger goes on.
    #[error("this command cannot be carried out: {0}")]
    Unreadable(Arc<str>),
    /// Only an in-memory ledger's clock can be moved by hand.
    #[error("only an in-memory ledger's clock can be moved: a durable one follows the machine's")]
    ClockIsNotOurs,
    /// The clock would pass the largest stamp.
    #[error("the clock cannot move past 2^63 - 1 nanoseconds")]
    ClockAtItsEnd,
}

/// What helps after a [`Fault`]. Later releases may know more.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Remedy {
    /// Nothing was done; the same command will do once its cause is gone.
    SendAgain,
    /// Nothing was done; the same events in several commands will do.
    SendLess,
    /// The ledger has to be opened anew. What was not answered is sent again then, under the same ids: what was done answers `exists`.
    OpenAgain,
    /// What was asked for is wrong, and will be the next time.
    CorrectTheRequest,
    /// Somebody has to look at the machine, as the fault's words say.
    CallTheOperator,
}

impl LedgerError {
    /// What helps.
    pub const fn remedy(&self) -> Remedy {
        match self {
            Self::DiskFull(_) => Remedy::SendAgain,
            Self::TooManyEvents { .. } | Self::TooLarge { .. } => Remedy::SendLess,
            Self::Stopped(_) => Remedy::OpenAgain,
            Self::Cursor(_) | Self::Unreadable(_) | Self::ClockIsNotOurs | Self::ClockAtItsEnd => {
                Remedy::CorrectTheRequest
            }
            Self::Open(_) | Self::Damaged(_) => Remedy::CallTheOperator,
        }
    }

    /// Whether the very same command may be sent again, under the same ids, without anybody having changed it.
    pub const fn is_worth_trying_again(&self) -> bool {
        matches!(self.remedy(), Remedy::SendAgain | Remedy::OpenAgain)
    }
}

/// How the ledger's calls end.
pub type LedgerResult<T> = Result<T, LedgerError>;

/// Each piece that could not be read is named once, however often it was met.
pub(crate) fn dedup_messages(errors: Vec<Arc<str>>) -> Vec<Arc<str>> {
    let mut unique: Vec<Arc<str>> = Vec::new();
    for error in errors {
        if !unique.contains(&error) {
            unique.push(error);
        }
    }
    unique
}

/// Any fault's words, shared.
pub(crate) fn error_message(error: &dyn std::fmt::Display) -> Arc<str> {
    Arc::from(error.to_string())
}
