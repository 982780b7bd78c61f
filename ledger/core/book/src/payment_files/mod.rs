//! The registry of payment files: which were taken, from whom, whose release they wait for, and how far they are; and of
//! standing instructions, of which further files are made (`standing.rs`).
//!
//! It is part of the book, so it is durable with it, the same on every replica, and can't disagree with it. What an
//! item came to is not here: that the item's own id says, for ever.
//!
//! **Invariants.** A file is known by its key (initiating party and message id): under one key there is one content,
//! by its SHA-256, that comes to one sum. Who submits a file that needs a release can't release it. A file that ended stays ended.
//! **Limits.** [`BATCHES_MAX`] files, texts of [`TEXT_BYTES_MAX`] bytes. Deliberately absent: the file itself, items,
//! and any clock but the log's stamps.

mod codec;
mod standing;
mod status;
// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{StandingInstructions as Standing};

#[cfg(test)]
mod tests;

pub use standing::{INSTRUCTIONS_MAX, Instruction, Instructions, StandingInstructions, Which};
pub use status::{BatchState, BatchStatus};

use crate::behaviour::Behaviour;
use crate::outcome::Outcome;
use crate::quantity::{Amount, BusinessDate, LedgerCode, NANOSECONDS_PER_SECOND, Timestamp};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The most files that a registry keeps: at about 300 bytes each, some 300 MB.
pub const BATCHES_MAX: usize = 1 << 20;

/// A file that was not heard of for so long was stopped: a run reports every second.
pub const PAUSE_NANOSECONDS: u64 = 10 * NANOSECONDS_PER_SECOND;

/// The longest text of an entry, in bytes.
pub const TEXT_BYTES_MAX: usize = 140;

/// Whether a file is taken item by item.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum Acceptance {
    /// Each item stands for itself.
    #[default]
    Items,
    /// All items or none, in one linked command.
    Whole,
    /// All items or none, however many: all are reserved, then all posted or all voided.
    Held,
}

/// What becomes of the reservations of a file that is taken as a whole.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision {
    /// All are posted.
    Post,
    /// All are voided.
    Void,
}

/// A file, as its submitter describes it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct BatchFile {
    /// Names it for ever: derived from initiator and message id.
    pub key: u128,
    /// The file's own name.
    pub message_id: String,
    /// Who made it.
    pub initiator: String,
    /// What form it has, such as `pain.001.001.09`.
    pub format: String,
    /// Its SHA-256.
    pub content: [u8; 32],
    /// Whether it is taken item by item.
    pub acceptance: Acceptance,
    /// How many items it has.
    pub items: u64,
    /// What they come to, in minor units, or of several currencies the control sum with five decimals; zero where some ask
    /// for what will be due.
    pub sum: Amount,
    /// The currency, or zero where there are several.
    pub ledger: LedgerCode,
    /// The first day on which something of it is to be done; zero is at once.
    pub first_on: BusinessDate,
    /// Who brought it.
    pub submitted_by: String,
    /// Whether somebody else must release it.
    pub needs_release: bool,
}

/// How far a file is.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct BatchProgress {
    /// Items looked at in the pass under way.
    pub position: u64,
    /// Items done.
    pub taken: u64,
    /// What those moved, in the units of the file's sum.
    pub taken_sum: Amount,
    /// Items refused.
    pub refused: u64,
}

/// A file in the registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchEntry {
    /// As it was submitted.
    pub file: BatchFile,
    /// Where it stands.
    pub state: BatchState,
    /// The next day on which something of it is to be done.
    pub next_on: BusinessDate,
    /// Who released it; nobody, where that was not needed.
    pub released_by: String,
    /// Who cancelled it.
    pub cancelled_by: String,
    /// How far it is.
    pub progress: BatchProgress,
    /// When it was taken.
    pub submitted_at: Timestamp,
    /// When it last changed.
    pub changed_at: Timestamp,
    /// Since when it goes without a pause.
    pub goes_since: Timestamp,
    /// Where it was then: its rate is reckoned from there.
    pub goes_from: u64,
}

/// What becomes of a file after a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Next {
    /// It goes on.
    GoesOn,
    /// Its further items are for a later day.
    WaitsFor(BusinessDate),
    /// Every item has its outcome.
    Done,
}

/// What is asked of the registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BatchOrder {
    /// Takes a file, or says that it was taken.
    Enter(Box<BatchFile>),
    /// Lets a file that awaits its release go on.
    Release {
        /// Which.
        key: u128,
        /// Who says so.
        by: String,
    },
    /// Stops a file where it is, for good.
    Cancel {
        /// Which.
        key: u128,
        /// Who says so.
        by: String,
    },
    /// Says how far a file is.
    Report {
        /// Which.
        key: u128,
        /// How far.
        progress: BatchProgress,
        /// What becomes of it.
        next: Next,
    },
    /// Decides, once, what becomes of the reservations of a [`Acceptance::Held`] file.
    Decide {
        /// Which.
        key: u128,
        /// All or none.
        decision: Decision,
    },
    /// Takes a standing instruction.
    Instruct(Box<Instruction>),
    /// Cancels one: no day that has not begun is any of its days.
    Withdraw {
        /// Which.
        name: String,
        /// Who says so.
        by: String,
    },
    /// Begins a day, and all before it: what falls on them stands.
    Begin {
        /// Which.
        day: BusinessDate,
    },
}

/// The answer, with the entry as it then is, if there is one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchReply {
    /// Whether it was done, or why not.
    pub outcome: Outcome<BatchStatus>,
    /// The entry.
    pub entry: Option<Box<BatchEntry>>,
}

/// See the module's words.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Batches {
    by_key: BTreeMap<u128, BatchEntry>,
    standing: StandingInstructions,
}

impl BatchFile {
    /// Whether both are one file: the same content, which comes to the same. Whether somebody has to release it hangs on that.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let identity = |file: &Self| (file.content, file.items, file.sum, file.ledger);
        identity(self) == identity(other)
    }
}

impl BatchOrder {
    /// The file that it is about; zero where it is about instructions.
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
    /// A file, if it is known.
    pub fn get(&self, key: u128) -> Option<&BatchEntry> {
        self.by_key.get(&key)
    }

    /// Files behind a key, by key.
    pub fn after(&self, key: u128) -> impl Iterator<Item = &BatchEntry> {
        self.by_key.range((Bound::Excluded(key), Bound::Unbounded)).map(|(_, entry)| entry)
    }

    /// All files, by key.
    pub fn iter(&self) -> impl Iterator<Item = &BatchEntry> {
        self.by_key.values()
    }

    /// Standing instructions.
    pub fn standing(&self) -> &StandingInstructions {
        &self.standing
    }

    /// What is wrong with the registry, in words; nothing where every entry keeps the rules.
    pub fn audit(&self) -> Vec<String> {
        let files = self.by_key.iter().filter_map(|(key, entry)| entry.fault(*key));
        files.chain(self.standing.audit()).collect()
    }

    /// Takes an order; refused, it changes nothing.
    pub fn take(&mut self, command: &BatchOrder, now: Timestamp) -> BatchReply {
        self.apply_with_behaviour(Behaviour::NEWEST, command, now)
    }

    /// The same by the rules of a version, which differ in answers alone: what is taken is the same under all of them.
    pub(crate) fn apply_with_behaviour(&mut self, version: Behaviour, command: &BatchOrder, now: Timestamp) -> BatchReply {
        let validate = self.validate(command, version);
        if validate.is_none() {
            self.commit(command, now);
        }
        let status = validate.unwrap_or(BatchStatus::Created);
        let entry = self.by_key.get(&command.key());
        let original_timestamp = entry.filter(|_| status == BatchStatus::Exists).map(|entry| entry.submitted_at);
        BatchReply {
            outcome: Outcome { timestamp: original_timestamp.unwrap_or(now), status },
            entry: entry.cloned().map(Box::new),
        }
    }

    /// The first rule that an order breaks, in the order of [`BatchStatus`].
    fn validate(&self, command: &BatchOrder, version: Behaviour) -> Option<BatchStatus> {
        let existing = self.by_key.get(&command.key());
        match command {
            BatchOrder::Enter(file) => self.validate_file(file, existing, version),
            BatchOrder::Release { by, .. } => {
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
            BatchOrder::Cancel { by, .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if !by.is_empty() && *by == existing.cancelled_by {
                    return Some(BatchStatus::Exists);
                }
                if existing.state.is_decided() {
                    return Some(BatchStatus::AlreadyDecided);
                }
                existing.state.has_ended().then_some(BatchStatus::AlreadyEnded)
            }
            BatchOrder::Decide { .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if existing.file.acceptance != Acceptance::Held {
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
            BatchOrder::Report { progress, .. } => {
                let Some(existing) = existing else { return Some(BatchStatus::NotFound) };
                if existing.state == BatchState::AwaitsRelease {
                    return Some(BatchStatus::AwaitsRelease);
                }
                let outcomes = progress.taken.saturating_add(progress.refused);
                let outcomes_before = existing.progress.taken.saturating_add(existing.progress.refused);
                // What was under way when a file was cancelled is done: its last report says where it stopped.
                let is_final_report = existing.state == BatchState::Cancelled && outcomes > outcomes_before;
                if existing.state.has_ended() && !is_final_report {
                    return Some(BatchStatus::AlreadyEnded);
                }
                let exceeds_items = outcomes > existing.file.items || progress.position > existing.file.items;
                exceeds_items.then_some(BatchStatus::MoreThanItsItems)
            }
            BatchOrder::Instruct(_) | BatchOrder::Withdraw { .. } | BatchOrder::Begin { .. } => {
                self.standing.validate(command)
            }
        }
        .or_else(|| command.has_long_text().then_some(BatchStatus::TextTooLong))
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
            let is_same = if version >= Behaviour::FIFTH {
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

    /// Enters an order that no rule refused.
    fn commit(&mut self, command: &BatchOrder, now: Timestamp) {
        if self.standing.commit(command) {
            return;
        }
        if let BatchOrder::Enter(file) = command {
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
            BatchOrder::Enter(_)
            | BatchOrder::Instruct(_)
            | BatchOrder::Withdraw { .. }
            | BatchOrder::Begin { .. } => {}
            BatchOrder::Release { by, .. } => {
                entry.state = BatchState::GoesOn;
                entry.released_by.clone_from(by);
            }
            BatchOrder::Cancel { by, .. } => {
                // What may be reserved already has to be let go first; the last report ends it.
                let may_hold = entry.file.acceptance == Acceptance::Held && entry.state == BatchState::GoesOn;
                entry.state = if may_hold { BatchState::Voids } else { BatchState::Cancelled };
                entry.cancelled_by.clone_from(by);
            }
            BatchOrder::Decide { decision, .. } => {
                entry.state = match decision {
                    Decision::Post => BatchState::Posts,
                    Decision::Void => BatchState::Voids,
                };
            }
            BatchOrder::Report { progress, next, .. } => {
                if idle_for > PAUSE_NANOSECONDS || progress.position < entry.progress.position {
                    (entry.goes_since, entry.goes_from) = (now, progress.position);
                }
                entry.progress = *progress;
                (entry.state, entry.next_on) = match next {
                    _ if entry.state == BatchState::Cancelled => (entry.state, entry.next_on),
                    Next::GoesOn | Next::WaitsFor(_) if entry.state.is_decided() => {
                        (entry.state, entry.next_on)
                    }
                    Next::GoesOn => (BatchState::GoesOn, entry.next_on),
                    Next::WaitsFor(day) => (BatchState::Waits, *day),
                    Next::Done if entry.cancelled_by.is_empty() => (BatchState::Done, entry.next_on),
                    Next::Done => (BatchState::Cancelled, entry.next_on),
                };
            }
        }
    }
}

impl BatchEntry {
    /// Which rule the entry under a key breaks, if any.
    pub fn fault(&self, key: u128) -> Option<String> {
        let (file, BatchProgress { position, taken: executed, refused: rejected, .. }) = (&self.file, self.progress);
        let outcomes = executed.saturating_add(rejected);
        let is_done = self.state == BatchState::Done;
        let was_approved = file.needs_release && self.state != BatchState::AwaitsRelease;
        let invariants = [
            (file.key == key && key != 0 && !file.message_id.is_empty(), "its key or its name is another's"),
            (
                outcomes <= position && position <= file.items,
                "it has more outcomes than items looked at, or than items",
            ),
            (!is_done || outcomes == file.items, "it is done, and not every item has an outcome"),
            (
                !was_approved
                    || self.state == BatchState::Cancelled
                    || (!self.released_by.is_empty() && self.released_by != file.submitted_by),
                "it goes on, and no second person has released it",
            ),
            (
                file.ledger.is_zero() || file.sum.is_zero() || self.progress.taken_sum <= file.sum,
                "it moved more than it comes to",
            ),
        ];
        let violated = invariants.into_iter().find(|(holds, _)| !holds);
        violated.map(|(_, rule)| format!("payment file '{}' of '{}': {rule}", file.message_id, file.initiator))
    }
}

impl BatchOrder {
    fn has_long_text(&self) -> bool {
        let texts = match self {
            Self::Enter(file) => vec![&file.message_id, &file.initiator, &file.format, &file.submitted_by],
            Self::Release { by, .. } | Self::Cancel { by, .. } | Self::Withdraw { by, .. } => vec![by],
            Self::Instruct(instruction) => vec![&instruction.name, &instruction.given_by],
            Self::Report { .. } | Self::Decide { .. } | Self::Begin { .. } => Vec::new(),
        };
        texts.into_iter().any(|text| text.len() > TEXT_BYTES_MAX)
    }
}
