//! Commands that fail an assertion on a shard's replicas, and the list of those that are skipped.
//!
//! A replica that fails stops at that command, so state left half-modified by the panic is never read again.
//! It reports the log position and the reason. If a quorum fails at the same position, the cluster directory lists the
//! command (`directory/skipped.rs`); the replicas then reopen from their checkpoints and skip it, as does
//! every later reader of that log. For an end-of-day command, only the failing loan or deposit is
//! quarantined. A failing cross-shard step is not applied, so its payment stays open until the payer's shard
//! aborts it (`node/cross_shard_driver.rs`). A replica that fails alone stays stopped, because its memory or
//! disk is faulty.
//!
//! **Invariants.** A command is skipped by every replica or by none: a replica that does not have the list
//! yet fails and waits for it. While the list is empty, the overhead is one atomic load per command.
//!
//! `node/failed_commands.rs` reports failures to the cluster directory, and the shard supervisor reopens the replicas.

use crate::books::products::{ConditionalProduct, loan_or_agreement_kind};
use crate::cross_shard_transfer::steps;
use crate::kind;
use crate::slot_check::unwrap_command;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_base::entry_batch::PackedCommand;
use fen_book::{Book, Command, DayEndTask};
use fen_ledger::skipped::op;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::watch;

/// Maximum length of a reported reason.
const REASON_BYTES_MAX: usize = 400;

/// A failed command, as reported by replicas and listed in the cluster directory.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct FailedCommand {
    /// The index of the entry in the shard's log.
    #[serde(rename = "entry")]
    pub log_index: u64,
    /// The zero-based index of the command within the entry.
    #[serde(rename = "command")]
    pub index_in_entry: u32,
    /// The operation, under its JSON name.
    #[serde(rename = "op")]
    pub operation_name: String,
    /// The assertion that failed.
    pub reason: String,
    /// For an end-of-day command, the item that failed. Only that item is quarantined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "set_aside")]
    pub quarantined_item: Option<QuarantinedItem>,
    /// The SHA-256 of the command's kind and bytes.
    pub digest: String,
}

/// A quarantined item of end-of-day processing.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct QuarantinedItem {
    /// `loan`, `deposit`, `receivable` or `rule`.
    pub kind: String,
    /// The item's index in the shard's ledger.
    #[serde(rename = "place")]
    pub index_in_ledger: u32,
    /// The id of the loan, receivable or account.
    pub id: String,
}

impl FailedCommand {
    pub(crate) fn new(
        log_index: u64,
        index_in_entry: u32,
        packed: &PackedCommand,
        book: &Book,
        reason: &str,
    ) -> Self {
        let operation_name = op_name(packed).to_owned();
        let reason: String = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
        let end = reason.floor_char_boundary(REASON_BYTES_MAX.min(reason.len()));
        let item = book.day_end_task().filter(|_| operation_name == "day_end").map(|item| {
            let (kind, index) = item.parts();
            QuarantinedItem {
                kind: kind.to_owned(),
                index_in_ledger: index,
                id: book.day_end_task_id(item).to_string(),
            }
        });
        Self {
            log_index,
            index_in_entry,
            operation_name,
            reason: reason[..end].trim().to_owned(),
            quarantined_item: item,
            digest: packed_command_digest(packed),
        }
    }

    /// Returns whether the shard can continue without the command. It cannot if the command changes the
    /// rules, the grants or the shard's set of customers.
    pub fn can_be_skipped(&self) -> bool {
        let is_essential = ["cluster", "pulse"].contains(&self.operation_name.as_str());
        !is_essential && (self.operation_name != "day_end" || self.quarantined_item.is_some())
    }

    /// Returns whether this is a fully skipped command with the given digest, at any log position.
    pub fn matches_digest(&self, command_digest: &str) -> bool {
        self.quarantined_item.is_none() && self.digest == command_digest
    }

    /// Returns whether both describe the same failure, whichever replicas reported them.
    pub fn is_same_failure(&self, other: &Self) -> bool {
        (self.log_index, self.index_in_entry, &self.quarantined_item)
            == (other.log_index, other.index_in_entry, &other.quarantined_item)
    }
}

/// Returns the human-readable operation name of a command.
fn op_name(packed: &PackedCommand) -> &'static str {
    let (number, body) = unwrap_command(packed);
    match number {
        kind::CREATE_ACCOUNTS | kind::OPEN_ACCOUNTS => "create_accounts",
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES | kind::RESERVE_ON_SOURCE => {
            "create_transfers"
        }
        kind::SET_LIMITS => "set_limits",
        kind::END_CHAINS => "post_pending_chains",
        kind::LOANS => op(&Command::Loans(body)),
        kind::AGREEMENTS => op(&Command::Agreements(body)),
        kind::CONDITIONAL_PRODUCT => ConditionalProduct::decode(&packed.body).map_or("cluster", |product| {
            let body = packed.body.slice_ref(product.command);
            op_name(&PackedCommand { kind: loan_or_agreement_kind(&body), body })
        }),
        kind::PULSE => "pulse",
        step if kind::is_cross_shard_step_kind(step) => "payment_between_shards",
        _cluster => "cluster",
    }
}

/// Returns the SHA-256 of a command's kind and bytes, without the slot check and the choice of response, which differ between
/// attempts.
pub fn packed_command_digest(packed: &PackedCommand) -> String {
    let (number, body) = unwrap_command(packed);
    let mut digest = Sha256::new().chain_update(number.to_le_bytes());
    if number == kind::APPLY_LEG_ON_TARGET && steps::allows_short_response(body) {
        digest.update(steps::with_short_response(Bytes::copy_from_slice(body), false));
    } else {
        digest.update(body);
    }
    HEXLOWER.encode(&digest.finalize())
}

/// A node's view of one shard's failed commands, and of what else blocks its replica. Clones share state.
#[derive(Clone, Default)]
pub struct ShardFailures {
    state: Arc<Mutex<ShardFailureState>>,
    /// Whether the skip list is non-empty.
    has_skipped_commands: Arc<AtomicBool>,
    change_counter: Arc<watch::Sender<u64>>,
}

#[derive(Default)]
struct ShardFailureState {
    /// The command at which this node's replica has stopped.
    blocking_command: Option<FailedCommand>,
    skip_list: Vec<FailedCommand>,
    blocked_reason: Option<String>,
    page_error: Option<String>,
    is_reopen_requested: bool,
}

impl ShardFailures {
    /// Replaces the skip list with that of the cluster directory.
    pub fn set_skip_list(&self, listed: Vec<FailedCommand>) {
        self.has_skipped_commands.store(!listed.is_empty(), Ordering::Release);
        self.state.lock().skip_list = listed;
    }

    /// Records that the replica has stopped at a command.
    pub(crate) fn record_failure(&self, failed: FailedCommand) {
        tracing::error!(
            entry = failed.log_index,
            op = failed.operation_name,
            reason = failed.reason,
            "a command failed an assertion"
        );
        self.state.lock().blocking_command = Some(failed);
        self.change_counter.send_modify(|count| *count += 1);
    }

    /// Returns the command at which the replica has stopped.
    pub fn failed_command(&self) -> Option<FailedCommand> {
        self.state.lock().blocking_command.clone()
    }

    /// Returns whether the replica stopped at a command that is now skipped, so that it can restart.
    pub fn can_restart(&self) -> bool {
        let state = self.state.lock();
        state
            .blocking_command
            .as_ref()
            .is_some_and(|failed| state.skip_list.iter().any(|listed| listed.is_same_failure(failed)))
    }

    /// Returns whether the replica has stopped at a failure that a quorum has not confirmed.
    pub fn is_stopped_on_unconfirmed_failure(&self) -> bool {
        self.failed_command().is_some() && !self.can_restart()
    }

    /// Clears the failure when the replica restarts.
    pub(crate) fn clear_failure(&self) {
        self.state.lock().blocking_command = None;
    }

    /// Sets or clears the reason why the replica makes no progress while its node retries. The health check prints it
    /// after the shard's name, as in "shard 1 cannot start".
    pub fn set_blocked_reason(&self, reason: Option<String>) {
        self.state.lock().blocked_reason = reason;
    }

    /// Returns the reason that [`Self::set_blocked_reason`] has set.
    pub fn blocked_reason(&self) -> Option<String> {
        self.state.lock().blocked_reason.clone()
    }

    /// Sets or clears the report of an unreadable checkpoint page. It is printed like a blocked reason, but the replica
    /// keeps running, so the balancer does not replace it.
    pub fn set_page_error(&self, error: Option<String>) {
        self.state.lock().page_error = error;
    }

    /// Returns the report that [`Self::set_page_error`] has set.
    pub fn page_error(&self) -> Option<String> {
        self.state.lock().page_error.clone()
    }

    /// Makes the shard supervisor stop the replica and open it again.
    pub fn request_reopen(&self) {
        self.state.lock().is_reopen_requested = true;
        self.change_counter.send_modify(|count| *count += 1);
    }

    /// Clears the request to reopen the replica, and returns whether it applies. It does not to one that has halted at a command.
    pub fn take_reopen_request(&self) -> bool {
        let mut state = self.state.lock();
        std::mem::take(&mut state.is_reopen_requested) && state.blocking_command.is_none()
    }

    /// Returns the skip list entries for a command: none, one for the entire command, or the items omitted
    /// from an end-of-day run.
    pub(crate) fn skip_list_entries_for(&self, entry: u64, command: u32) -> Vec<FailedCommand> {
        if !self.has_skipped_commands.load(Ordering::Acquire) {
            return Vec::new();
        }
        let state = self.state.lock();
        let is_match =
            |listed: &&FailedCommand| (listed.log_index, listed.index_in_entry) == (entry, command);
        state.skip_list.iter().filter(is_match).cloned().collect()
    }

    /// Returns the rejection reason for a command that is known to fail.
    pub(crate) fn rejection_reason(&self, packed: &PackedCommand) -> Option<String> {
        if !self.has_skipped_commands.load(Ordering::Acquire) {
            return None;
        }
        let command_digest = packed_command_digest(packed);
        let state = self.state.lock();
        let skipped = state.skip_list.iter().find(|listed| listed.matches_digest(&command_digest))?;
        Some(format!(
            "{} fails an assertion of this release ({}); nothing was applied, and log entry {} is skipped",
            skipped.operation_name, skipped.reason, skipped.log_index
        ))
    }
}

/// Returns the end-of-day item that a listed command omits.
pub(crate) fn quarantined_item(listed: &FailedCommand) -> Option<DayEndTask> {
    let set_aside = listed.quarantined_item.as_ref()?;
    DayEndTask::from_parts(&set_aside.kind, set_aside.index_in_ledger)
}

/// The failed commands of all shards on a node. Clones share state.
#[derive(Clone, Default)]
pub struct FailureRegistry {
    failures_by_shard: Arc<Mutex<HashMap<u32, ShardFailures>>>,
    /// The number of failures and requests to reopen so far.
    change_counter: Arc<watch::Sender<u64>>,
}

impl FailureRegistry {
    /// Returns the failures of one shard.
    pub fn for_shard(&self, shard: u32) -> ShardFailures {
        let mut shards = self.failures_by_shard.lock();
        let new =
            || ShardFailures { change_counter: self.change_counter.clone(), ..ShardFailures::default() };
        shards.entry(shard).or_insert_with(new).clone()
    }

    /// Returns the shards whose local replicas have stopped, with the failing commands.
    pub fn failed_shards(&self) -> Vec<(u32, FailedCommand)> {
        let shards = self.failures_by_shard.lock();
        let mut failed: Vec<_> = shards
            .iter()
            .filter_map(|(shard, failures)| Some((*shard, failures.failed_command()?)))
            .collect();
        failed.sort_by_key(|(shard, _)| *shard);
        failed
    }

    /// Returns the shards whose local replicas are blocked or have stopped at a command. A replica that moves away in
    /// that state stays listed until it runs here again or the node restarts.
    pub fn blocked_shards(&self) -> Vec<u32> {
        let shards = self.failures_by_shard.lock();
        let blocked = shards.iter().filter(|(_, failures)| {
            let state = failures.state.lock();
            state.blocked_reason.is_some() || state.blocking_command.is_some()
        });
        blocked.map(|(shard, _)| *shard).collect()
    }

    /// Returns a receiver that is notified whenever a replica stops or must be reopened.
    pub fn subscribe_to_failures(&self) -> watch::Receiver<u64> {
        self.change_counter.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Transfer, TransferId};

    #[test]
    fn failing_credit_is_recognised_whatever_response_it_allows() {
        let digest = |id, response_field: [u8; 4]| {
            let payment = Transfer { id: TransferId::new(id), ..Transfer::default() };
            let mut body = steps::encode_step((1, 2), &[payment]).to_vec();
            body[8..12].copy_from_slice(&response_field);
            packed_command_digest(&PackedCommand { kind: kind::APPLY_LEG_ON_TARGET, body: body.into() })
        };
        // Release 0.4.0 logged other values in this field.
        for field in [[0, 0, 1, 0], [4, 0, 5, 0], [128, 0, 23, 0]] {
            assert_eq!(digest(7, field), digest(7, [0; 4]));
            assert_ne!(digest(7, field), digest(8, field));
        }
    }
}
