//! Commands that a group's log sends to the log writer, and their completion callbacks.

use crate::tail::SharedLogTail;
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, LogPosition, RaftEntry, RaftTypes, Vote};
use openraft::storage::IOFlushed;
use std::io;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Notified when a command is durable or has failed.
pub(crate) enum CompletionNotifier {
    /// The Raft library's callback.
    RaftFlushCallback(IOFlushed<RaftTypes>),
    /// A channel to the waiting caller.
    CallerChannel(oneshot::Sender<io::Result<()>>),
}

impl CompletionNotifier {
    pub(crate) fn complete(self, result: io::Result<()>) {
        match self {
            Self::RaftFlushCallback(callback) => callback.io_completed(result),
            // The caller may have gone away; the write still takes effect.
            Self::CallerChannel(sender) => drop(sender.send(result)),
        }
    }
}

/// A command for the log writer.
pub(crate) enum LogCommand {
    /// Appends entries to a group's log.
    AppendEntries {
        group: GroupId,
        entries: Vec<RaftEntry>,
        tail: Arc<SharedLogTail>,
        completion: CompletionNotifier,
    },
    /// Persists a vote and the term starts of purged entries.
    SaveVote { group: GroupId, vote: Vote, purged_terms: TermStartIndexes, completion: CompletionNotifier },
    /// Persists a group's commit index and what is known about the other replicas' logs. Not urgent.
    SaveCommitIndex { group: GroupId, at: Option<LogPosition>, tail: Arc<SharedLogTail> },
    /// Discards the entries from this index on.
    Truncate { group: GroupId, from: u64, tail: Arc<SharedLogTail> },
    /// Purges entries up to this position, then recycles the segments that no group needs any more.
    Purge {
        group: GroupId,
        up_to: LogPosition,
        /// Whether the term starts of the purged entries have changed, and must be persisted first.
        has_new_terms: bool,
        tail: Arc<SharedLogTail>,
        completion: CompletionNotifier,
    },
}
