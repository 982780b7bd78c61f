//! The log thread: timestamps commands and makes them durable, with one sync for all waiting commands (group
//! commit).

use crate::body::Body;
use crate::causes::StorageError;
use crate::clock::Clock;
use crate::error::{LedgerError, LedgerResult};
use crate::skipped::SkippedCommandList;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};
use fen_book::agreement::command::AgreementCommand;
use fen_book::microfinance::TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS;
use fen_book::{Behaviour, Reply, Timestamp};
use fen_store::disk_space::DiskSpace;
use fen_store::wal::{GroupId, LogIndex, SegmentNumber, Wal, WalEntry, WalError};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The group id of a standalone ledger.
pub(crate) const STANDALONE_GROUP_ID: GroupId = GroupId::new(1);

/// Maximum bytes per sync. Further commands wait for the next one.
const COMMIT_BYTES_MAX: usize = 6 << 20;

/// The idle time after which a trailing write marks the last write as complete. The delay keeps this from
/// happening between a busy client's commands, where it would add latency.
const COMPLETION_MARKER_DELAY: Duration = Duration::from_millis(20);

/// A command submitted to the log.
pub(crate) struct SubmittedCommand {
    pub(crate) body: Body,
    /// The caller. `None` is the process that embeds the ledger.
    pub(crate) caller: Option<Arc<str>>,
    pub(crate) reply_sender: oneshot::Sender<LedgerResult<Reply>>,
}

/// A command that is durable in the log, with its position and timestamp.
pub(crate) struct DurableCommand {
    pub(crate) submission: SubmittedCommand,
    pub(crate) index: LogIndex,
    pub(crate) timestamp: Timestamp,
    pub(crate) segment: SegmentNumber,
}

/// The state owned by the log thread.
pub(crate) struct LogThread {
    pub(crate) wal: Wal,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) last_index: LogIndex,
    pub(crate) last_timestamp: Timestamp,
    /// The behaviour version in force at the end of the log.
    pub(crate) behaviour: Behaviour,
    /// Whether the book may have a takings loan at the end of the log, so that transfers need more timestamps.
    pub(crate) may_have_takings_loans: bool,
    /// The caller in force at the end of the log.
    pub(crate) current_caller: Option<Arc<str>>,
    /// Reports low disk space while history cannot be written. No commands are accepted in that state.
    pub(crate) disk_space: DiskSpace,
    /// Segments below this number are no longer needed. Set by the checkpoint thread.
    pub(crate) first_needed_segment: Arc<AtomicU64>,
    pub(crate) durable_command_sender: Sender<Vec<DurableCommand>>,
    /// Commands that are known to fail, which are not logged again.
    pub(crate) skipped_commands: SkippedCommandList,
}

impl LogThread {
    /// Runs until all senders of `submissions` are dropped or the disk fails.
    pub(crate) fn run(mut self, submissions: &Receiver<SubmittedCommand>) {
        let mut released = 0;
        while let Some(first) = self.next(submissions) {
            let mut staged = Vec::new();
            if let Err(error) =
                self.stage_queued_commands(first, submissions, &mut staged).and_then(|()| self.commit())
            {
                fail_all_submissions(staged, submissions, &error);
                return;
            }
            if self.durable_command_sender.send(staged).is_err() {
                return;
            }
            let release = self.first_needed_segment.load(Ordering::Acquire);
            if release > released {
                if let Err(error) = self.wal.release_segments(SegmentNumber::new(release)) {
                    fail_all_submissions(Vec::new(), submissions, &LedgerError::stopped(error));
                    return;
                }
                released = release;
            }
        }
    }

    /// Returns the next command, or `None` when the channel closes. Once the log is idle, appends the trailing write
    /// that marks the last write as complete. If that fails, the next commit also fails and reports the error.
    fn next(&mut self, submissions: &Receiver<SubmittedCommand>) -> Option<SubmittedCommand> {
        match submissions.recv_timeout(COMPLETION_MARKER_DELAY) {
            Ok(submission) => Some(submission),
            Err(RecvTimeoutError::Timeout) => {
                let _poisoned = self.wal.commit_and_mark_complete();
                submissions.recv().ok()
            }
            Err(RecvTimeoutError::Disconnected) => {
                let _poisoned = self.wal.commit_and_mark_complete();
                None
            }
        }
    }

    /// Stages the first command and all queued commands, up to the size of one commit.
    fn stage_queued_commands(
        &mut self,
        first: SubmittedCommand,
        submissions: &Receiver<SubmittedCommand>,
        staged: &mut Vec<DurableCommand>,
    ) -> LedgerResult<()> {
        let mut next = Some(first);
        while let Some(submission) = next {
            self.stage_command(submission, staged)?;
            next =
                if self.wal.staged_bytes() < COMMIT_BYTES_MAX { submissions.try_recv().ok() } else { None };
        }
        Ok(())
    }

    /// Stages a command. Precedes it with the behaviour version if it is the first that a newer release
    /// writes, and with the caller's name if the caller has changed. Queries alone, which may send a
    /// [`Body::Pulse`], keep the log readable by an older release.
    fn stage_command(
        &mut self,
        submission: SubmittedCommand,
        staged: &mut Vec<DurableCommand>,
    ) -> LedgerResult<()> {
        if self.disk_space.has_waiters() {
            send_reply(submission.reply_sender, Err(LedgerError::DiskFull(StorageError::HistoryAwaitsSpace)));
            return Ok(());
        }
        if let Some(error) = self.skipped_commands.error_if_previously_failed(&submission.body) {
            send_reply(submission.reply_sender, Err(error));
            return Ok(());
        }
        if matches!(submission.body, Body::Pulse) {
            return self.append(submission, staged);
        }
        if self.behaviour < Behaviour::NEWEST
            && self.stage_entry_before_command(Body::Behave(Behaviour::NEWEST), staged)?
        {
            self.behaviour = Behaviour::NEWEST;
        }
        if self.current_caller != submission.caller {
            let name = submission.caller.as_deref().unwrap_or_default().to_owned();
            if !self.stage_entry_before_command(Body::Caller(name), staged)? {
                send_reply(
                    submission.reply_sender,
                    Err(LedgerError::DiskFull(StorageError::CallerAwaitsSpace)),
                );
                return Ok(());
            }
            self.current_caller.clone_from(&submission.caller);
        }
        self.append(submission, staged)
    }

    /// Stages an entry that must precede a command. Returns whether there was disk space for it.
    fn stage_entry_before_command(
        &mut self,
        body: Body,
        staged: &mut Vec<DurableCommand>,
    ) -> LedgerResult<bool> {
        let (reply_sender, _unused_receiver) = oneshot::channel();
        let before = staged.len();
        self.append(SubmittedCommand { body, caller: None, reply_sender }, staged)?;
        Ok(staged.len() > before)
    }

    fn append(&mut self, submission: SubmittedCommand, staged: &mut Vec<DurableCommand>) -> LedgerResult<()> {
        let command = submission.body.command();
        let (kind, body) = command.encode();
        self.may_have_takings_loans |=
            matches!(submission.body, Body::Agreements(_)) && AgreementCommand::has_microfinance(body);
        let timestamps = if self.may_have_takings_loans {
            command.timestamp_count_with(TIMESTAMPS_PER_TRANSFER_WITH_TAKINGS)
        } else {
            command.timestamp_count()
        } as u64;
        let timestamp = match submission.body {
            // These entries do not advance the ledger's clock, so the following command keeps its timestamp.
            Body::Behave(_) | Body::Caller(_) => self.last_timestamp,
            Body::Accounts(_)
            | Body::Transfers(_)
            | Body::TransfersWithBalances(_)
            | Body::Openings(_)
            | Body::Limits(_)
            | Body::ChainEnds(_)
            | Body::Loans(_)
            | Body::Agreements(_)
            | Body::Batch(_)
            | Body::Pulse => {
                Timestamp::new(self.clock.now().get().max(self.last_timestamp.get() + timestamps))
            }
        };
        let index = LogIndex::new(self.last_index.get() + 1);
        let entry = WalEntry { group: STANDALONE_GROUP_ID, index, term: 0, kind, timestamp, body };
        match self.wal.append(&entry) {
            Ok(position) => {
                self.last_timestamp = timestamp;
                self.last_index = index;
                staged.push(DurableCommand { submission, index, timestamp, segment: position.segment });
                Ok(())
            }
            Err(error @ WalError::DiskFull { .. }) => {
                send_reply(submission.reply_sender, Err(LedgerError::DiskFull(Arc::new(error).into())));
                Ok(())
            }
            Err(error) => {
                let error = LedgerError::stopped(error);
                send_reply(submission.reply_sender, Err(error.clone()));
                Err(error)
            }
        }
    }

    fn commit(&mut self) -> LedgerResult<()> {
        self.wal.commit().map_err(LedgerError::stopped)
    }
}

/// Sends a reply. It is not an error if the caller has stopped waiting.
pub(crate) fn send_reply(reply: oneshot::Sender<LedgerResult<Reply>>, result: LedgerResult<Reply>) {
    let _ignored = reply.send(result);
}

/// After a disk failure, returns the error to all waiting and future callers until the ledger is dropped.
fn fail_all_submissions(
    staged: Vec<DurableCommand>,
    submissions: &Receiver<SubmittedCommand>,
    error: &LedgerError,
) {
    for logged in staged {
        send_reply(logged.submission.reply_sender, Err(error.clone()));
    }
    for submission in submissions {
        send_reply(submission.reply_sender, Err(error.clone()));
    }
}
