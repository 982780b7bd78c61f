//! Commands at which a shard's members fail an assertion, and which of them are passed over.
//!
//! A member that fails stops there: what the panic left half changed is never read again. It says at which place of the log, and why. Where a
//! majority failed alike, the directory lists the command (`directory/passed_over.rs`); then members open again from their checkpoints, and
//! pass it over as all later readers of that log do. Of a day-end only the one loan or deposit is set aside. A step between shards is not taken,
//! so its payment stays open until the payer's shard has it given up (`node/crossing_driver.rs`). Who fails alone stays stopped: its memory or its disk is at fault.
//!
//! **Invariants.** A command is passed over by every member or by none: one that does not know the list yet fails, and waits for it. While
//! nothing is listed, this costs a look at one word for each command.
//!
//! Who tells the directory, and opens members again: `node/failed_commands.rs` and `server.rs`.

use crate::entry_batch::PackedCommand;
use crate::shard::cross_shard_transfer::steps;
use crate::shard::kind;
use data_encoding::HEXLOWER;
use fen_book::{Book, Command, DayEndItem};
use fen_ledger::skipped::op;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// The longest reason that is told.
const REASON_BYTES_MAX: usize = 400;

/// A command that failed, as members tell it and the directory lists it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct FailedCommand {
    /// The entry of the shard's log.
    pub entry: u64,
    /// Which of the entry's commands, counted from nought.
    pub command: u32,
    /// What was asked for, as in JSON.
    pub op: String,
    /// The rule that was broken.
    pub reason: String,
    /// Of a day-end: what it failed at. That alone is set aside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set_aside: Option<QuarantinedItem>,
    /// SHA-256 of its kind and bytes.
    pub digest: String,
}

/// A piece of a day-end's work.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct QuarantinedItem {
    /// `loan`, `deposit`, `receivable` or `rule`.
    pub kind: String,
    /// Its place in the shard's books.
    pub place: u32,
    /// The loan's or claim's id, or the account's.
    pub id: String,
}

impl FailedCommand {
    pub(crate) fn new(entry: u64, command: u32, packed: &PackedCommand, book: &Book, reason: &str) -> Self {
        let op = op_name(packed).to_owned();
        let reason: String = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
        let end = reason.floor_char_boundary(REASON_BYTES_MAX.min(reason.len()));
        let item = book.day_end_item().filter(|_| op == "day_end").map(|item| {
            let (kind, index) = item.parts();
            QuarantinedItem { kind: kind.to_owned(), place: index, id: book.id_of(item).to_string() }
        });
        Self {
            entry,
            command,
            op,
            reason: reason[..end].trim().to_owned(),
            set_aside: item,
            digest: digest(packed),
        }
    }

    /// Whether a shard can go on without it. What changes the rules, the grants or whom a shard serves, it cannot.
    pub fn can_be_skipped(&self) -> bool {
        let is_essential = ["cluster", "pulse"].contains(&self.op.as_str());
        !is_essential && (self.op != "day_end" || self.set_aside.is_some())
    }

    /// Whether it is the command with this [`digest`], wherever in the log, and nothing of it was done.
    pub(crate) fn matches_digest(&self, command_digest: &str) -> bool {
        self.set_aside.is_none() && self.digest == command_digest
    }

    /// Whether both are the same failure, told by any member.
    pub(crate) fn is_same_failure(&self, other: &Self) -> bool {
        (self.entry, self.command, &self.set_aside) == (other.entry, other.command, &other.set_aside)
    }
}

/// What is asked for, for people.
fn op_name(packed: &PackedCommand) -> &'static str {
    match packed.kind {
        kind::CREATE_ACCOUNTS | kind::OPEN_ACCOUNTS => "create_accounts",
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES | steps::kind::OUT => {
            "create_transfers"
        }
        kind::SET_LIMITS => "set_limits",
        kind::END_CHAINS => "post_pending_chains",
        kind::LOANS => op(&Command::Loans(&packed.body)),
        kind::AGREEMENTS => op(&Command::Agreements(&packed.body)),
        kind::PULSE => "pulse",
        step if steps::kind::is_step(step) => "payment_between_shards",
        _cluster => "cluster",
    }
}

/// SHA-256 of a command's kind and bytes.
pub(crate) fn digest(packed: &PackedCommand) -> String {
    HEXLOWER
        .encode(&Sha256::new().chain_update(packed.kind.to_le_bytes()).chain_update(&packed.body).finalize())
}

/// What a node knows of one shard's failures. Clones are one.
#[derive(Clone, Default)]
pub struct ShardFailures {
    state: Arc<Mutex<ShardFailureState>>,
    /// Whether anything is listed.
    has_any: Arc<AtomicBool>,
    changed: Arc<watch::Sender<u64>>,
}

#[derive(Default)]
struct ShardFailureState {
    /// At what this node's member has stopped.
    failed: Option<FailedCommand>,
    skip_list: Vec<FailedCommand>,
}

impl ShardFailures {
    fn state(&self) -> MutexGuard<'_, ShardFailureState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes in what the directory lists.
    pub(crate) fn set_skip_list(&self, listed: Vec<FailedCommand>) {
        self.has_any.store(!listed.is_empty(), Ordering::Release);
        self.state().skip_list = listed;
    }

    /// The member has stopped.
    pub(crate) fn fail(&self, failed: FailedCommand) {
        tracing::error!(
            entry = failed.entry,
            op = failed.op,
            reason = failed.reason,
            "a command fails an assertion"
        );
        self.state().failed = Some(failed);
        self.changed.send_modify(|count| *count += 1);
    }

    /// At what the member has stopped.
    pub fn failed(&self) -> Option<FailedCommand> {
        self.state().failed.clone()
    }

    /// Whether the member has stopped at what is passed over by now: it can begin again.
    pub(crate) fn can_restart(&self) -> bool {
        let state = self.state();
        state.failed.as_ref().is_some_and(|failed| state.skip_list.iter().any(|listed| listed.is_same_failure(failed)))
    }

    /// Whether the member has stopped, and is not known to be right in that.
    pub(crate) fn stays_stopped(&self) -> bool {
        self.failed().is_some() && !self.can_restart()
    }

    /// The member begins again.
    pub(crate) fn clear_failure(&self) {
        self.state().failed = None;
    }

    /// What is listed of a command: nothing, all of it, or what a day-end leaves out.
    pub(crate) fn skips_for(&self, entry: u64, command: u32) -> Vec<FailedCommand> {
        if !self.has_any.load(Ordering::Acquire) {
            return Vec::new();
        }
        let state = self.state();
        let is_match = |listed: &&FailedCommand| (listed.entry, listed.command) == (entry, command);
        state.skip_list.iter().filter(is_match).cloned().collect()
    }

    /// Why a command is not taken that is known to fail.
    pub(crate) fn rejection_reason(&self, packed: &PackedCommand) -> Option<String> {
        if !self.has_any.load(Ordering::Acquire) {
            return None;
        }
        let command_digest = digest(packed);
        let state = self.state();
        let skipped = state.skip_list.iter().find(|listed| listed.matches_digest(&command_digest))?;
        Some(format!(
            "{} fails an assertion of this release ({}); nothing of it was done, and entry {} of the log is passed over",
            skipped.op, skipped.reason, skipped.entry
        ))
    }
}

/// The piece of a day-end's work that a listed command leaves out.
pub(crate) fn quarantined_item(listed: &FailedCommand) -> Option<DayEndItem> {
    let set_aside = listed.set_aside.as_ref()?;
    DayEndItem::from_parts(&set_aside.kind, set_aside.place)
}

/// The failures of all shards of a node. Clones are one.
#[derive(Clone, Default)]
pub struct FailureRegistry {
    shards: Arc<Mutex<HashMap<u32, ShardFailures>>>,
    /// How many there were.
    changed: Arc<watch::Sender<u64>>,
}

impl FailureRegistry {
    /// Those of one shard.
    pub fn for_shard(&self, shard: u32) -> ShardFailures {
        let mut shards = self.shards.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || ShardFailures { changed: self.changed.clone(), ..ShardFailures::default() };
        shards.entry(shard).or_insert_with(new).clone()
    }

    /// The shards whose members have stopped here, and at what.
    pub(crate) fn failed(&self) -> Vec<(u32, FailedCommand)> {
        let shards = self.shards.lock().unwrap_or_else(PoisonError::into_inner);
        let mut failed: Vec<_> =
            shards.iter().filter_map(|(shard, failures)| Some((*shard, failures.failed()?))).collect();
        failed.sort_by_key(|(shard, _)| *shard);
        failed
    }

    /// Changes whenever a member has stopped.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }
}
