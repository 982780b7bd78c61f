//! The list of commands that failed an assertion while being applied, and that are skipped from then on.
//!
//! Planning rejects anything that cannot be done, so no command should ever fail. If one does, it is already
//! in the log and would fail again on every replay, so the ledger could never be opened. It is therefore
//! skipped entirely, with no effect. It is first recorded durably in a file next to the log, which moves with
//! the directory. For a day-end, only the failing loan, deposit or receivable is quarantined (see
//! [`DayEndTask`]), and the rest of that day is processed.
//!
//! ```text
//! fen passed over, format 1
//! entry 8 of write_off, whole, 3f0c...e1: a loan's postings balance
//! entry 9 of day_end, loan 3 named 12, 77ab...02: interest on bounded principal is bounded
//! ```
//! **Invariants.** The list is append-only. An entry is applied identically on every replay, by every
//! release. If a client resends the same bytes, the release that listed them rejects them before they reach
//! the log.
//!
//! Failing commands are detected in `recovery.rs`.

use crate::body::Body;
use crate::causes::{CommandError, FailedEntry, StorageError};
use crate::error::{LedgerError, LedgerResult};
use crate::text_file;
use data_encoding::HEXLOWER;
use fen_book::agreement::command::{AgreementAction, AgreementCommand};
use fen_book::loan::command::LoanCommand;
use fen_book::{Command, DayEndTask};
use fen_store::disk::Disk;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::sync::Arc;

const SKIPPED_LIST_FILE_NAME: &str = "PASSED_OVER";
const SKIPPED_LIST_HEADER: &str = "fen passed over, format 1";
/// The operation name of a day-end.
const DAY_END_OPERATION: &str = "day_end";
/// Maximum length of the assertion message stored for a skipped command.
const SKIP_REASON_BYTES_MAX: usize = 400;
/// Maximum number of bytes read from the file of skipped commands.
const SKIPPED_LIST_BYTES_MAX: u64 = 16 << 20;

/// A logged command that failed an assertion.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SkippedCommand {
    /// The command's 1-based index in the log.
    pub entry: u64,
    /// The operation name as used in JSON, such as `write_off`.
    pub op: String,
    /// The message of the failed assertion.
    pub reason: String,
    /// For a day-end, the one quarantined task and its client id. For any other command, `None`: the whole
    /// command was skipped.
    pub quarantined_task: Option<(DayEndTask, u128)>,
    /// The SHA-256 of the command's kind and bytes.
    pub(crate) digest: [u8; 32],
}

impl SkippedCommand {
    /// Describes a logged command before it is known to fail.
    pub(crate) fn new(entry: u64, command: &Command<'_>) -> Self {
        let (op, digest) = (op(command).to_owned(), hash_command(command));
        Self { entry, op, reason: String::new(), quarantined_task: None, digest }
    }

    /// Records how the command failed: the assertion message and the item that a day-end was
    /// processing.
    pub(crate) fn with_failure(self, reason: &str, task: Option<(DayEndTask, u128)>) -> Self {
        let reason: String = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
        let end = reason.floor_char_boundary(SKIP_REASON_BYTES_MAX.min(reason.len()));
        let quarantined_task = task.filter(|_| self.op == DAY_END_OPERATION);
        Self { reason: reason[..end].trim().to_owned(), quarantined_task, ..self }
    }

    /// Returns whether the ledger can continue without the command. For a day-end, the failing item must be
    /// known.
    pub(crate) fn can_be_skipped(&self) -> bool {
        self.quarantined_task.is_some() || self.op != DAY_END_OPERATION
    }

    fn to_line(&self) -> String {
        let Self { entry, op, reason, quarantined_task, digest, .. } = self;
        let scope = quarantined_task.map_or("whole".to_owned(), |(item, id)| format!("{item} named {id}"));
        format!("entry {entry} of {op}, {scope}, {}: {reason}", HEXLOWER.encode(digest))
    }

    fn from_line(line: &str) -> Option<Self> {
        let (head, reason) = line.split_once(": ")?;
        let mut parts = head.split(", ");
        let (entry, op) = parts.next()?.strip_prefix("entry ")?.split_once(" of ")?;
        let quarantined_task = match parts.next()? {
            "whole" => None,
            scope => {
                let (item, id) = scope.split_once(" named ")?;
                let (kind, index) = item.split_once(' ')?;
                Some((DayEndTask::from_parts(kind, index.parse().ok()?)?, id.parse().ok()?))
            }
        };
        let digest = HEXLOWER.decode(parts.next()?.as_bytes()).ok()?.try_into().ok()?;
        Some(Self {
            entry: entry.parse().ok()?,
            op: op.to_owned(),
            reason: reason.to_owned(),
            quarantined_task,
            digest,
        })
    }
}

/// One ledger's list of skipped commands. Clones share the same state.
#[derive(Clone)]
pub(crate) struct SkippedCommandList {
    disk: Arc<dyn Disk>,
    commands: Arc<Mutex<Vec<SkippedCommand>>>,
}

impl SkippedCommandList {
    /// Loads the list of skipped commands. The file does not exist if nothing has ever failed.
    pub(crate) fn open(disk: &Arc<dyn Disk>) -> LedgerResult<Self> {
        Ok(Self { disk: Arc::clone(disk), commands: Arc::new(Mutex::new(read(disk.as_ref())?)) })
    }

    /// Returns all skipped commands in log order.
    pub(crate) fn all(&self) -> Vec<SkippedCommand> {
        self.commands.lock().clone()
    }

    /// Returns the skipped commands listed for a log index. A day-end may have several.
    pub(crate) fn skipped_at_log_index(&self, entry: u64) -> Vec<SkippedCommand> {
        self.all().into_iter().filter(|listed| listed.entry == entry).collect()
    }

    /// Returns the error with which a resent failing command is rejected.
    pub(crate) fn error_if_previously_failed(&self, body: &Body) -> Option<LedgerError> {
        // The list is almost always empty, and hashing a command is slow.
        let listed = Some(self.all()).filter(|listed| !listed.is_empty())?;
        let digest = hash_command(&body.command());
        let known =
            listed.into_iter().find(|listed| listed.quarantined_task.is_none() && listed.digest == digest)?;
        Some(skipped_command_error(&known))
    }

    /// Durably adds a command to the list of skipped commands.
    pub(crate) fn add(&self, command: SkippedCommand) -> LedgerResult<()> {
        let SkippedCommand { entry, op, reason, .. } = &command;
        let mut listed = self.commands.lock();
        let is_known = |known: &SkippedCommand| {
            known.entry == *entry && known.quarantined_task == command.quarantined_task
        };
        if !command.can_be_skipped() || listed.iter().any(is_known) {
            return Err(LedgerError::Stopped(StorageError::EntryCannotBeSkipped(failed_entry(&command))));
        }
        tracing::error!("entry {entry} of the log, {op}, fails an assertion and is skipped: {reason}");
        listed.push(command);
        listed.sort_by_key(|known| known.entry);
        let lines =
            [SKIPPED_LIST_HEADER.to_owned()].into_iter().chain(listed.iter().map(SkippedCommand::to_line));
        let text: String = lines.map(|line| line + "\n").collect();
        text_file::replace(self.disk.as_ref(), SKIPPED_LIST_FILE_NAME, &text).map_err(LedgerError::stopped)
    }
}

/// Builds the error returned to the sender of a skipped command.
pub(crate) fn skipped_command_error(listed: &SkippedCommand) -> LedgerError {
    LedgerError::MalformedCommand(CommandError::Skipped(failed_entry(listed)))
}

fn failed_entry(command: &SkippedCommand) -> Arc<FailedEntry> {
    Arc::new(FailedEntry { entry: command.entry, op: command.op.clone(), assertion: command.reason.clone() })
}

/// Reads the list of skipped commands from its file. A missing file is an empty list.
fn read(disk: &dyn Disk) -> LedgerResult<Vec<SkippedCommand>> {
    let invalid =
        |line| LedgerError::CannotOpen(StorageError::UnreadableLine { file: SKIPPED_LIST_FILE_NAME, line });
    let text = text_file::read(disk, SKIPPED_LIST_FILE_NAME, SKIPPED_LIST_BYTES_MAX);
    let Some(text) = text.map_err(LedgerError::cannot_open)? else { return Ok(Vec::new()) };
    let mut lines = text.lines();
    if lines.next() != Some(SKIPPED_LIST_HEADER) {
        return Err(invalid(1));
    }
    lines
        .zip(2..)
        .map(|(line, number)| SkippedCommand::from_line(line).ok_or_else(|| invalid(number)))
        .collect()
}

fn hash_command(command: &Command<'_>) -> [u8; 32] {
    let (kind, body) = command.encode();
    Sha256::new().chain_update(kind.to_le_bytes()).chain_update(body).finalize().into()
}

/// Returns a command's operation name as used in JSON. For a command with several events, uses the first.
pub fn op(command: &Command<'_>) -> &'static str {
    match command {
        Command::CreateAccounts(_) | Command::OpenAccounts(_) => "create_accounts",
        Command::CreateTransfers(_) | Command::CreateTransfersWithBalances(_) => "create_transfers",
        Command::SetLimits(_) => "set_limits",
        Command::EndChains(_) => "post_pending_chains",
        Command::Loans(body) => match LoanCommand::decode(body) {
            Ok(LoanCommand::PutProduct(_)) => "put_product",
            Ok(LoanCommand::DayEnd { .. }) => DAY_END_OPERATION,
            Ok(LoanCommand::Orders(orders)) => {
                orders.first().map_or("loans", |order| order.act.operation().name())
            }
            Err(_) => "loans",
        },
        Command::Agreements(body) => match AgreementCommand::decode(body) {
            Ok(AgreementCommand::PutProduct(_)) => "put_deposit_product",
            Ok(AgreementCommand::Lend(_)) => "disburse",
            Ok(AgreementCommand::Orders(orders)) => {
                orders.first().map_or("agreements", |order| agreement_operation_name(&order.act))
            }
            Err(_) => "agreements",
        },
        Command::Batch(_) => "payment_file",
        Command::Behave(_) => "behave",
        Command::Caller(_) => "caller",
        Command::Unreadable { .. } => "unreadable",
        Command::Pulse => "pulse",
    }
}

/// The list of skipped commands uses one name for all operations on receivables.
const fn agreement_operation_name(action: &AgreementAction) -> &'static str {
    if action.receivable().is_some() { "receivable" } else { action.operation().name() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_round_trips_for_any_reason() {
        let of = |op: &str, quarantined_task| SkippedCommand {
            entry: 8,
            op: op.to_owned(),
            reason: "a, b: left == right, 7".to_owned(),
            quarantined_task,
            digest: [7; 32],
        };
        let loan = of("day_end", Some((DayEndTask::Loan(3), u128::MAX)));
        let borrower = of("day_end", Some((DayEndTask::Borrower(4), 9)));
        assert!(borrower.to_line().starts_with("entry 8 of day_end, borrower 4 named 9, "));
        for listed in [of("write_off", None), loan, borrower] {
            assert_eq!(SkippedCommand::from_line(&listed.to_line()), Some(listed));
        }
    }
}
