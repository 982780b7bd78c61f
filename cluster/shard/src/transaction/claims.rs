//! A shard's open claims. The book holds their amounts; this table holds what is needed to resolve them.

use super::{Step, Transaction, decode_steps};
use fen_book::clearing::is_clearing;
use fen_book::home::{Home, customer_id_of, home};
use fen_book::{AccountId, TransferId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of events that wait for one decider, so that a lost shard cannot fill the others' memory.
const CLAIMED_EVENTS_PER_DECIDER_MAX: usize = 65_536;
/// How long a split keeps new claims away, and the age from which a claim is not expected to end in that time.
const SPLIT_PAUSE_NS: u64 = 3_000_000_000;

/// A side that waits for its outcome.
#[derive(Clone)]
pub(crate) struct Claim {
    pub(crate) transaction: Transaction,
    /// The caller under whose name the side is posted.
    pub(crate) caller: String,
    pub(crate) claimed_at_ns: u64,
}

/// The open claims of one shard.
#[derive(Clone, Default)]
pub struct Claims {
    by_attempt: BTreeMap<TransferId, Claim>,
    count_by_owner: BTreeMap<u128, usize>,
    events_by_decider: BTreeMap<u32, usize>,
    paused_until_ns: u64,
}

/// The form of [`Claims`] in a checkpoint.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StoredClaims {
    /// Each claim's encoded step, caller and time.
    claims: Vec<(Vec<u8>, String, u64)>,
    paused_until_ns: u64,
}

/// Returns the customer whose limits apply to an account. Each of the bank's accounts stands alone.
pub(crate) fn owner_of(account: AccountId) -> u128 {
    if home(account) == Home::Everywhere { account.get() } else { customer_id_of(account) }
}

fn owners_on(shard: u32, transaction: &Transaction) -> impl Iterator<Item = u128> {
    let accounts =
        transaction.side(shard).flat_map(|(_, event)| [event.debit_account_id, event.credit_account_id]);
    accounts.filter(|account| !is_clearing(*account)).map(owner_of)
}

fn count_down<K: Ord + Copy>(counts: &mut BTreeMap<K, usize>, key: K, amount: usize) {
    let count = counts.get_mut(&key).expect("an open claim is counted");
    *count -= amount;
    if *count == 0 {
        counts.remove(&key);
    }
}

impl Claims {
    /// Returns whether no claim is open.
    pub fn is_empty(&self) -> bool {
        self.by_attempt.is_empty()
    }

    /// Returns the transactions that have a claim.
    pub fn transactions(&self) -> impl Iterator<Item = &Transaction> {
        self.by_attempt.values().map(|claim| &claim.transaction)
    }

    pub(crate) fn transaction(&self, attempt: TransferId) -> Option<&Transaction> {
        self.by_attempt.get(&attempt).map(|claim| &claim.transaction)
    }

    /// Returns whether a claim concerns an account or another one of its customer.
    pub(crate) fn concerns(&self, account: AccountId) -> bool {
        self.count_by_owner.contains_key(&owner_of(account))
    }

    /// Returns whether a new claim may wait for this decider.
    pub(crate) fn admits(&self, decider: u32, now_ns: u64) -> bool {
        let count = self.events_by_decider.get(&decider).copied().unwrap_or(0);
        // A clock that was set back must not prolong the pause.
        let is_paused = (1..=SPLIT_PAUSE_NS).contains(&self.paused_until_ns.saturating_sub(now_ns));
        count < CLAIMED_EVENTS_PER_DECIDER_MAX && !is_paused
    }

    /// Returns whether a split may release its slots, which it may only without claims. If not, it keeps new claims away
    /// until its next attempt, unless an old one would block that attempt too.
    pub(crate) fn make_way_for_split(&mut self, now_ns: u64) -> bool {
        let is_young = |claim: &Claim| now_ns.saturating_sub(claim.claimed_at_ns) < SPLIT_PAUSE_NS;
        let pauses = !self.is_empty() && self.by_attempt.values().all(is_young);
        self.paused_until_ns = if pauses { now_ns.saturating_add(SPLIT_PAUSE_NS) } else { 0 };
        self.is_empty()
    }

    pub(crate) fn insert(&mut self, shard: u32, claim: Claim) {
        let transaction = &claim.transaction;
        for owner in owners_on(shard, transaction) {
            *self.count_by_owner.entry(owner).or_default() += 1;
        }
        *self.events_by_decider.entry(transaction.decider).or_default() += transaction.events.len();
        self.by_attempt.insert(transaction.attempt, claim);
    }

    pub(crate) fn remove(&mut self, shard: u32, attempt: TransferId) -> Option<Claim> {
        let claim = self.by_attempt.remove(&attempt)?;
        let transaction = &claim.transaction;
        for owner in owners_on(shard, transaction) {
            count_down(&mut self.count_by_owner, owner, 1);
        }
        count_down(&mut self.events_by_decider, transaction.decider, transaction.events.len());
        Some(claim)
    }

    /// Returns the JSON of [`StoredClaims`], or nothing if there is nothing to store.
    pub(crate) fn to_json_bytes(&self) -> Vec<u8> {
        if self.is_empty() && self.paused_until_ns == 0 {
            return Vec::new();
        }
        let store = |claim: &Claim| {
            let mut step = Vec::new();
            claim.transaction.encode(Step::Claim, &mut step);
            (step, claim.caller.clone(), claim.claimed_at_ns)
        };
        let claims = self.by_attempt.values().map(store).collect();
        serde_json::to_vec(&StoredClaims { claims, paused_until_ns: self.paused_until_ns })
            .expect("claims always serialise")
    }

    /// Restores a shard's claims, or returns `None` if one is malformed.
    pub(crate) fn restore(shard: u32, stored: StoredClaims) -> Option<Self> {
        let mut claims = Self { paused_until_ns: stored.paused_until_ns, ..Self::default() };
        for (step, caller, claimed_at_ns) in stored.claims {
            let (_, transaction) = decode_steps(&step)?.pop()?;
            claims.insert(shard, Claim { transaction, caller, claimed_at_ns });
        }
        Some(claims)
    }
}
