//! The payment file registry: accepted files, their senders, pending approvals and progress. It also holds
//! standing instructions, from which further files are generated (`standing.rs`).
//!
//! The registry is part of the book, so it is equally durable, identical on every replica, and always
//! consistent with the book. Item outcomes are not stored here: each can always be looked up by the item's
//! own id.
//!
//! **Invariants.** A file is identified by its key (initiating party and message id). Each key has one
//! content, identified by its SHA-256, and one total. The submitter of a file that needs approval cannot
//! approve it. A finished file stays finished. **Limits.** [`BATCHES_MAX`] files, and strings of
//! [`TEXT_BYTES_MAX`] bytes. Deliberately not included: the file itself, its items, and any clock other than
//! the log's timestamps.

mod codec;
mod standing;
mod status;

#[cfg(test)]
mod tests;

pub use standing::{
    INSTRUCTIONS_MAX, Instruction, InstructionFilter, StandingInstructionListing, StandingInstructions,
};
pub use status::{BatchState, BatchStatus};

use crate::behaviour::Behaviour;
use crate::cow::CowMap;
use crate::outcome::TimestampedStatus;
use crate::quantity::{Amount, BusinessDate, LedgerCode, NANOSECONDS_PER_SECOND, Timestamp};
use std::ops::Bound;

/// Maximum number of files in the registry. At about 300 bytes each, that is about 300 MB.
pub const BATCHES_MAX: usize = 1 << 20;

/// A file with no progress report for this long counts as interrupted. A run reports every second.
pub const PROGRESS_REPORT_TIMEOUT_NANOSECONDS: u64 = 10 * NANOSECONDS_PER_SECOND;

/// Maximum length of a string in an entry, in bytes.
pub const TEXT_BYTES_MAX: usize = 140;

/// Whether a file's items are accepted individually or all or nothing.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum BatchAcceptanceMode {
    /// Each item succeeds or fails independently.
    #[default]
    Items,
    /// The file's items are accepted all or nothing, in one linked command.
    Whole,
    /// Any number of items are accepted all or nothing: all are reserved, then all are posted or all are voided.
    Held,
}

/// The decision on the reservations of an all-or-nothing file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BatchReservationDecision {
    /// Post all of the file's reservations.
    Post,
    /// Void all of the file's reservations.
    Void,
}

/// A file's metadata, as provided by its submitter.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct BatchFile {
    /// The file's permanent identifier, derived from the initiator and message id.
    pub key: u128,
    /// The file's message id.
    pub message_id: String,
    /// The initiating party.
    pub initiator: String,
    /// The file format, such as `pain.001.001.09`.
    pub format: String,
    /// The SHA-256 of the file's content.
    pub content: [u8; 32],
    /// Whether items are accepted individually or all or nothing.
    pub acceptance: BatchAcceptanceMode,
    /// The number of items in the file.
    pub items: u64,
    /// The file's total in minor units or, for several currencies, the control sum with five decimals. Zero if some
    /// items request the amount due.
    pub sum: Amount,
    /// The file's currency, or zero where there are several.
    pub ledger: LedgerCode,
    /// The earliest execution date of any item. Zero means immediately.
    pub first_on: BusinessDate,
    /// The submitting user.
    pub submitted_by: String,
    /// Whether the file needs maker-checker approval.
    pub needs_release: bool,
}

/// A file's execution progress.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct BatchProgress {
    /// Items processed in the current pass.
    pub position: u64,
    /// Items executed.
    pub taken: u64,
    /// The amount that the executed items transferred, in the units of the file's total.
    pub taken_sum: Amount,
    /// Items rejected.
    pub refused: u64,
}

/// A file in the registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchEntry {
    /// The file's metadata as submitted.
    pub file: BatchFile,
    /// The file's state.
    pub state: BatchState,
    /// The next date on which items are due.
    pub next_on: BusinessDate,
    /// The approving user. Empty if no approval was needed.
    pub released_by: String,
    /// The cancelling user.
    pub cancelled_by: String,
    /// The file's execution progress.
    pub progress: BatchProgress,
    /// The time the file was accepted.
    pub submitted_at: Timestamp,
    /// The time of the entry's last change.
    pub changed_at: Timestamp,
    /// The start time of the file's current uninterrupted run.
    pub goes_since: Timestamp,
    /// The position in the file when the current uninterrupted run started, from which throughput is calculated.
    pub goes_from: u64,
}

/// A file's next step after a progress report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BatchNextStep {
    /// Execution continues.
    GoesOn,
    /// The remaining items are due on a later date.
    WaitsFor(BusinessDate),
    /// Every item has an outcome.
    Done,
}

/// A command to the registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BatchOperation {
    /// Registers a file, or reports that it is already registered.
    Enter(Box<BatchFile>),
    /// Approves a file that is awaiting approval.
    Release {
        /// The file's key.
        key: u128,
        /// The approving user.
        by: String,
    },
    /// Stops a file permanently at its current position.
    Cancel {
        /// The file's key.
        key: u128,
        /// The cancelling user.
        by: String,
    },
    /// Reports a file's progress.
    Report {
        /// The file's key.
        key: u128,
        /// The file's progress so far.
        progress: BatchProgress,
        /// The file's next step.
        next: BatchNextStep,
    },
    /// Makes the one-time decision on the reservations of a [`BatchAcceptanceMode::Held`] file.
    Decide {
        /// The file's key.
        key: u128,
        /// Whether to post or void all of the payment file's reservations.
        decision: BatchReservationDecision,
    },
    /// Registers a standing instruction.
    Instruct(Box<Instruction>),
    /// Cancels a standing instruction for all days that have not started yet.
    Withdraw {
        /// The instruction's name.
        name: String,
        /// The cancelling user.
        by: String,
    },
    /// Starts a day and all earlier days, which fixes the instructions due on them.
    Begin {
        /// The day to start.
        day: BusinessDate,
    },
}

/// The response to a registry command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchReply {
    /// The command's status: success, or the reason for rejection.
    pub outcome: TimestampedStatus<BatchStatus>,
    /// The file's registry entry after the command, if there is one.
    pub entry: Option<Box<BatchEntry>>,
}

/// The payment file registry. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Batches {
    by_key: CowMap<u128, BatchEntry>,
    standing_instructions: StandingInstructions,
}

impl BatchFile {
    /// Returns whether both describe the same file: the same content and the same totals. The need for
    /// approval depends on those.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let identity = |file: &Self| (file.content, file.items, file.sum, file.ledger);
        identity(self) == identity(other)
    }
}

impl BatchOperation {
    /// Returns the key of the file concerned, or zero for commands about standing instructions.
    pub fn key(&self) -> u128 {
        match self {
            Self::Enter(file) => file.key,
            Self::Release { key, .. }
            | Self::Cancel { key, .. }
            | Self::Report { key, .. }
            | Self::Decide { key, .. } => *key,
            Self::Instruct(_) | Self::Withdraw { .. } | Self::Begin { .. } => 0,
        }
    }
}

impl Batches {
    /// Returns the file with this key, if it is registered.
    pub fn get(&self, key: u128) -> Option<&BatchEntry> {
        self.by_key.get(&key)
    }

    /// Returns the files with keys greater than `key`, in key order.
    pub fn after(&self, key: u128) -> impl Iterator<Item = &BatchEntry> {
        self.by_key.range((Bound::Excluded(key), Bound::Unbounded)).map(|(_, entry)| entry)
    }

    /// Returns all files in key order.
    pub fn iter(&self) -> impl Iterator<Item = &BatchEntry> {
        self.by_key.values()
    }

    /// Returns the standing instructions.
    pub fn standing_instructions(&self) -> &StandingInstructions {
        &self.standing_instructions
    }

    /// Returns a message for each invariant violation. Empty if all entries are valid.
    pub fn audit(&self) -> Vec<String> {
        let files = self.by_key.iter().filter_map(|(key, entry)| entry.violated_invariant(*key));
        files.chain(self.standing_instructions.invariant_violations()).collect()
    }

    /// Applies a command. A rejected command changes nothing.
    pub fn apply_command(&mut self, command: &BatchOperation, now: Timestamp) -> BatchReply {
        self.apply_with_behaviour(Behaviour::NEWEST, command, now)
    }

    /// Applies a command under a given behaviour version.
    pub fn apply_with_behaviour(
        &mut self,
        version: Behaviour,
        command: &BatchOperation,
        now: Timestamp,
    ) -> BatchReply {
        let rejection = self.validate(command, version);
        if rejection.is_none() {
            self.commit(command, version, now);
        }
        let status = rejection.unwrap_or(BatchStatus::Created);
        let entry = self.by_key.get(&command.key());
        let original_timestamp =
            entry.filter(|_| status == BatchStatus::Exists).map(|entry| entry.submitted_at);
        BatchReply {
            outcome: TimestampedStatus { timestamp: original_timestamp.unwrap_or(now), status },
            entry: entry.cloned().map(Box::new),
        }
    }

    /// Returns the first rule that a command violates, in the order of [`BatchStatus`].
    fn validate(&self, command: &BatchOperation, version: Behaviour) -> Option<BatchStatus> {
        let existing = self.by_key.get(&command.key());
        match command {
            BatchOperation::Enter(file) => self.validate_file(file, existing, version),
            BatchOperation::Release { by, .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if existing.state != BatchState::AwaitsRelease {
                    let is_retry = !by.is_empty() && *by == existing.released_by;
                    return Some(if is_retry {
                        BatchStatus::Exists
                    } else {
                        BatchStatus::DoesNotAwaitRelease
                    });
                }
                if by.is_empty() {
                    return Some(BatchStatus::ReleaserMustBeNamed);
                }
                (*by == existing.file.submitted_by).then_some(BatchStatus::ReleaserMustNotBeSubmitter)
            }
            BatchOperation::Cancel { by, .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if !by.is_empty() && *by == existing.cancelled_by {
                    return Some(BatchStatus::Exists);
                }
                if existing.state.is_decided() {
                    return Some(BatchStatus::AlreadyDecided);
                }
                existing.state.has_ended().then_some(BatchStatus::AlreadyEnded)
            }
            BatchOperation::Decide { .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if existing.file.acceptance != BatchAcceptanceMode::Held {
                    return Some(BatchStatus::NotHeld);
                }
                if existing.state.is_decided() {
                    return Some(BatchStatus::Exists);
                }
                if existing.state == BatchState::AwaitsRelease {
                    return Some(BatchStatus::AwaitsRelease);
                }
                existing.state.has_ended().then_some(BatchStatus::AlreadyEnded)
            }
            BatchOperation::Report { progress, .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if existing.state == BatchState::AwaitsRelease {
                    return Some(BatchStatus::AwaitsRelease);
                }
                let outcomes = progress.taken.saturating_add(progress.refused);
                let outcomes_before = existing.progress.taken.saturating_add(existing.progress.refused);
                // Items that were in flight at cancellation still complete, and the final report records
                // where the file stopped.
                let is_final_report = existing.state == BatchState::Cancelled && outcomes > outcomes_before;
                if existing.state.has_ended() && !is_final_report {
                    return Some(BatchStatus::AlreadyEnded);
                }
                let exceeds_items = outcomes > existing.file.items || progress.position > existing.file.items;
                exceeds_items.then_some(BatchStatus::MoreThanItsItems)
            }
            BatchOperation::Instruct(_) | BatchOperation::Withdraw { .. } | BatchOperation::Begin { .. } => {
                self.standing_instructions.validate(command, version)
            }
        }
        .or_else(|| command.has_overlong_text().then_some(BatchStatus::TextTooLong))
    }

    fn validate_file(
        &self,
        file: &BatchFile,
        existing: Option<&BatchEntry>,
        version: Behaviour,
    ) -> Option<BatchStatus> {
        if file.key == 0 || file.message_id.is_empty() {
            return Some(BatchStatus::KeyMustNotBeZero);
        }
        if let Some(existing) = existing {
            let is_same = if version.compares_sum_on_file_retry() {
                existing.file.is_same_as(file)
            } else {
                existing.file.content == file.content
            };
            return Some(if is_same { BatchStatus::Exists } else { BatchStatus::ExistsWithDifferentContent });
        }
        if file.items == 0 {
            return Some(BatchStatus::ItemsMustNotBeZero);
        }
        if file.needs_release && file.submitted_by.is_empty() {
            return Some(BatchStatus::SubmitterMustBeNamed);
        }
        (self.by_key.len() >= BATCHES_MAX).then_some(BatchStatus::TooManyBatches)
    }

    /// Commits a command that passed validation.
    fn commit(&mut self, command: &BatchOperation, version: Behaviour, now: Timestamp) {
        if self.standing_instructions.commit(command) {
            return;
        }
        if let BatchOperation::Enter(file) = command {
            let state = if file.needs_release { BatchState::AwaitsRelease } else { BatchState::GoesOn };
            let entry = BatchEntry {
                file: BatchFile::clone(file),
                state,
                next_on: file.first_on,
                released_by: String::new(),
                cancelled_by: String::new(),
                progress: BatchProgress::default(),
                submitted_at: now,
                changed_at: now,
                goes_since: now,
                goes_from: 0,
            };
            self.by_key.insert(file.key, entry);
        }
        let Some(entry) = self.by_key.get_mut(&command.key()) else { return };
        let idle_for = now.get().saturating_sub(entry.changed_at.get());
        entry.changed_at = now;
        match command {
            BatchOperation::Enter(_)
            | BatchOperation::Instruct(_)
            | BatchOperation::Withdraw { .. }
            | BatchOperation::Begin { .. } => {}
            BatchOperation::Release { by, .. } => {
                entry.state = BatchState::GoesOn;
                entry.released_by.clone_from(by);
            }
            BatchOperation::Cancel { by, .. } => {
                // Any existing reservations must be voided first. The final report then finishes the file.
                let may_hold =
                    entry.file.acceptance == BatchAcceptanceMode::Held && entry.state == BatchState::GoesOn;
                entry.state = if may_hold { BatchState::Voids } else { BatchState::Cancelled };
                entry.cancelled_by.clone_from(by);
            }
            BatchOperation::Decide { decision, .. } => {
                entry.state = match decision {
                    BatchReservationDecision::Post => BatchState::Posts,
                    BatchReservationDecision::Void => BatchState::Voids,
                };
            }
            BatchOperation::Report { progress, next, .. } => {
                if idle_for > PROGRESS_REPORT_TIMEOUT_NANOSECONDS
                    || progress.position < entry.progress.position
                {
                    (entry.goes_since, entry.goes_from) = (now, progress.position);
                }
                // A waiting file is cancelled without a void pass, so no report may return a file to waiting, or
                // to position zero, once it may have reservations.
                let is_reserving = version.keeps_reserving_files_running() && entry.has_started_to_reserve();
                if !is_reserving || progress.position > 0 {
                    entry.progress = *progress;
                }
                (entry.state, entry.next_on) = match next {
                    _ if entry.state == BatchState::Cancelled => (entry.state, entry.next_on),
                    BatchNextStep::GoesOn | BatchNextStep::WaitsFor(_) if entry.state.is_decided() => {
                        (entry.state, entry.next_on)
                    }
                    BatchNextStep::GoesOn => (BatchState::GoesOn, entry.next_on),
                    BatchNextStep::WaitsFor(day) if is_reserving => (BatchState::GoesOn, *day),
                    BatchNextStep::WaitsFor(day) => (BatchState::Waits, *day),
                    BatchNextStep::Done if entry.cancelled_by.is_empty() => (BatchState::Done, entry.next_on),
                    BatchNextStep::Done => (BatchState::Cancelled, entry.next_on),
                };
            }
        }
    }
}

impl BatchEntry {
    /// Returns whether an undecided file may have reservations. A run reports a position above zero before it
    /// sends the first.
    fn has_started_to_reserve(&self) -> bool {
        self.file.acceptance == BatchAcceptanceMode::Held
            && self.state == BatchState::GoesOn
            && self.progress.position > 0
    }

    /// Returns the invariant that the entry under `key` violates, if any.
    pub fn violated_invariant(&self, key: u128) -> Option<String> {
        let (file, BatchProgress { position, taken: executed, refused: rejected, .. }) =
            (&self.file, self.progress);
        let outcomes = executed.saturating_add(rejected);
        let is_done = self.state == BatchState::Done;
        let was_approved = file.needs_release && self.state != BatchState::AwaitsRelease;
        let invariants = [
            (
                file.key == key && key != 0 && !file.message_id.is_empty(),
                "its key or message id is inconsistent",
            ),
            (
                outcomes <= position && position <= file.items,
                "its outcomes exceed its processed items, or those exceed its item count",
            ),
            (!is_done || outcomes == file.items, "it is done, but not every item has an outcome"),
            (
                !was_approved
                    || self.state == BatchState::Cancelled
                    || (!self.released_by.is_empty() && self.released_by != file.submitted_by),
                "it is executing without maker-checker approval",
            ),
            (
                file.ledger.is_zero() || file.sum.is_zero() || self.progress.taken_sum <= file.sum,
                "it transferred more than its total",
            ),
        ];
        let violated = invariants.into_iter().find(|(holds, _)| !holds);
        violated
            .map(|(_, rule)| format!("payment file '{}' of '{}': {rule}", file.message_id, file.initiator))
    }
}

impl BatchOperation {
    fn has_overlong_text(&self) -> bool {
        let texts = match self {
            Self::Enter(file) => vec![&file.message_id, &file.initiator, &file.format, &file.submitted_by],
            Self::Release { by, .. } | Self::Cancel { by, .. } | Self::Withdraw { by, .. } => vec![by],
            Self::Instruct(instruction) => vec![&instruction.name, &instruction.given_by],
            Self::Report { .. } | Self::Decide { .. } | Self::Begin { .. } => Vec::new(),
        };
        texts.into_iter().any(|text| text.len() > TEXT_BYTES_MAX)
    }
}
