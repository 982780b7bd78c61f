//! What a group's log asks the log writer to do, and who is told once it is done.

use crate::tail::Tail;
use crate::term_starts::TermStarts;
use crate::types::{GroupId, LogPosition, RaftEntry, Types, Vote};
use openraft::storage::IOFlushed;
use std::io;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Told when an order is durable, or why it is not.
pub(crate) enum Completion {
    /// The library's own callback.
    Flushed(IOFlushed<Types>),
    /// The waiting caller.
    Waiting(oneshot::Sender<io::Result<()>>),
}

impl Completion {
    pub(crate) fn complete(self, result: io::Result<()>) {
        match self {
            Self::Flushed(callback) => callback.io_completed(result),
            // The caller has gone; the write stands all the same.
            Self::Waiting(sender) => drop(sender.send(result)),
        }
    }
}

/// What the log writer is asked to do.
pub(crate) enum LogCommand {
    /// Append to a group's log.
    Entries { group: GroupId, entries: Vec<RaftEntry>, tail: Arc<Tail>, completion: Completion },
    /// Remember a vote, and where the terms of freed entries began.
    Vote { group: GroupId, vote: Vote, purged_terms: TermStarts, completion: Completion },
    /// Remember how far a group is committed, and what is known of its other members' logs; not urgent.
    Committed { group: GroupId, at: LogPosition, tail: Arc<Tail> },
    /// Entries from here on are void.
    Truncate { group: GroupId, from: u64 },
    /// Entries up to here are no longer needed; afterwards files below `keep_from` are recycled.
    Purge { group: GroupId, up_to: LogPosition, completion: Completion },
}
