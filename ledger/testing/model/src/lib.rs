//! A naive reference model of accounts and transfers: the book as one would write it if speed did not matter.
//!
//! It stores only accepted requests and no derived state: no balances, no pending transfer states and no
//! "closed" flag. Each of these is recomputed from the entire journal on every use, so no running total can
//! drift. A chain is rolled back by restoring a full copy. Tests run the book alongside this model, command
//! by command, and require identical results.
//!
//! **Invariants.** A rejection changes nothing except the set of burned ids. The journal is append-only.
//!
//! **Limits.** The cost is quadratic in the journal's length, so the model suits thousands of entries, not
//! millions.
//!
//! **No shared logic, by design.** Agreement between two copies of the same mistake proves nothing. The model
//! shares only interface types with the book: records, statuses and filters.

#![allow(clippy::missing_panics_doc, reason = "the model panics on internal inconsistency, by design")]

mod accounts;
mod batch;
mod chain_ends;
mod clock;
mod existing;
mod journal;
mod openings;
mod products;
mod queries;
mod receipts;
mod transfers;

pub use clock::ModelLedger;
pub use journal::{ModelEntry, PendingStatus};

use fen_book::loan::product::Product;
use fen_book::{Account, AccountId, Amount, Behaviour, Command, Reply, Timestamp, TransferId};
use std::collections::{BTreeMap, BTreeSet};

/// The complete state of a ledger: its accounts, its postings and its burned ids.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Model {
    /// The accounts as requested, with their timestamps, in order of creation. Their balances here are always
    /// zero.
    accounts: Vec<Account>,
    /// The entries, in posting order.
    journal: Vec<ModelEntry>,
    /// The ids of transfers that were rejected for a transient reason. They stay rejected.
    rejected_transfer_ids: BTreeSet<TransferId>,
    /// The amount by which each account may exceed the bound set by its balance flag.
    overdraft_limits: BTreeMap<AccountId, Amount>,
    /// Accounts whose limit was changed after they were opened.
    limit_changed_accounts: BTreeSet<AccountId>,
    /// The ids of linked transfers, grouped by chain.
    linked_chains: Vec<Vec<TransferId>>,
    /// Every version of every product, in order of activation.
    products: Vec<Product>,
    /// The current behaviour version.
    behaviour_version: Behaviour,
    /// The time of the last expiry, after which imported transfers must lie.
    last_expiry: Timestamp,
}

impl Model {
    /// Creates an empty ledger.
    pub fn new() -> Self {
        Self::default()
    }

    /// Executes one command from the log. The command uses one timestamp per record that it can create, and
    /// `timestamp` is the last of them. Pending transfers that are due before the first one expire first.
    pub fn apply(&mut self, command: &Command<'_>, timestamp: Timestamp) -> Reply {
        self.expire_timed_out_pendings(timestamp_before_batch(timestamp, command.timestamp_count()));
        match command {
            Command::CreateAccounts(events) => Reply::Accounts(batch::apply_batch(self, events, timestamp)),
            Command::CreateTransfers(events) => Reply::Transfers(batch::apply_batch(self, events, timestamp)),
            Command::CreateTransfersWithBalances(events) => {
                Reply::Receipts(self.post_with_receipts(events, timestamp))
            }
            Command::OpenAccounts(events) => Reply::Openings(batch::apply_batch(self, events, timestamp)),
            Command::SetLimits(events) => Reply::Limits(self.set_limits(events, timestamp)),
            Command::EndChains(events) => Reply::ChainEnds(self.resolve_pending_chains(events, timestamp)),
            Command::Loans(body) => Reply::Loans(self.execute_loan_command(body, timestamp)),
            Command::Agreements(_) => {
                unreachable!("deposits are tested against `fen-deposits`, which has its own model")
            }
            Command::Batch(_) => {
                unreachable!("the payment file registry holds no money and has its own tests")
            }
            Command::Behave(version) => {
                self.behaviour_version = self.behaviour_version.max(**version);
                Reply::Done
            }
            Command::Caller(_) | Command::Unreadable { .. } | Command::Pulse => Reply::Done,
        }
    }

    /// Returns all journal entries in order.
    pub fn journal(&self) -> &[ModelEntry] {
        &self.journal
    }

    /// Expires every open pending transfer that has timed out at `now`.
    fn expire_timed_out_pendings(&mut self, now: Timestamp) {
        for pending in self.open_pendings() {
            if pending.expires_at().is_some_and(|end| end <= now) {
                self.journal.push(ModelEntry::Expiry { pending: pending.transfer });
                if self.behaviour_version.dates_expiries_and_rejections() {
                    self.last_expiry = now;
                }
            }
        }
    }
}

/// Returns the time just before the first of `count` timestamps that end at `timestamp`.
fn timestamp_before_batch(timestamp: Timestamp, count: usize) -> Timestamp {
    let count = u64::try_from(count).expect("a batch is far smaller than 2^64");
    Timestamp::new(
        timestamp.get().checked_sub(count).expect("the first timestamp exceeds the size of the first batch"),
    )
}

/// Applies one rule: returns `status` as an error if the rule is violated, so that later rules are skipped.
fn reject_if<S>(is_violated: bool, status: S) -> Result<(), S> {
    if is_violated { Err(status) } else { Ok(()) }
}
