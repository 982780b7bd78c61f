//! The book's register of credit decisions: one record per decision, and the models and policies that made
//! them.
//!
//! **Invariants.** Records are append-only. Only the flag for whether this shard serves the customer ever
//! changes. Every index is derived from the records. Old decisions leave memory (see
//! [`retirement`](crate::retirement)); withdrawn consents never do.

use super::order::{CreditDecision, DecisionCause, DecisionOutcome, derive_sandbox_id};
use super::score::{Score, ScoreScale};
use super::{Hash, MODELS_OR_POLICIES_MAX};
use crate::ProductNumber;
use crate::behaviour::Behaviour;
use crate::codec::{FieldReader, FieldWriter};
use crate::context::CrossShardFacts;
use crate::cow::CowMap;
use crate::error::RestoreError;
use crate::home::{ShardSplitSide, Slots};
use crate::index::{to_u32, to_usize};
use crate::pages::{TieredTable, per_page};
use crate::quantity::{AccountId, Amount, LedgerCode, Timestamp};
use crate::retirement::first_hashed_page;
use crate::tables::{Table, TablePage};
use fen_terms::Day;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The outcome value that marks a record as a consent withdrawal rather than a decision.
const CONSENT_WITHDRAWN_OUTCOME: u8 = u8::MAX;

/// The number of most recent decisions that are searched for open referrals.
const RECENT_DECISIONS_MAX: usize = 100_000;

/// The number of pages whose ids are stored in one step of retirement.
const PAGES_INDEXED_PER_STEP: usize = 16;

/// A stored decision or consent withdrawal.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct DecisionRecord {
    id: u128,
    account: u128,
    features_hash: Hash,
    decision_hash: Hash,
    timestamp: u64,
    score: i64,
    /// The business date on which the record was made, or the date of its timestamp if there was no business date yet.
    day: i32,
    /// The index of the model among those registered in the book.
    model_index: u16,
    /// The halves of the limit's digits. The limit fills the bytes that the first format left zero: see [`pack_limit`].
    limit_low: [u8; 2],
    /// The index of the policy among those registered in the book.
    policy_index: u16,
    limit_high: [u8; 2],
    /// The number of a [`DecisionOutcome`], or [`CONSENT_WITHDRAWN_OUTCOME`].
    outcome: u8,
    cause: u8,
    /// Non-zero if the customer has moved to another shard.
    has_moved_to_other_shard: u8,
    limit_exponent: u8,
}

const _: () = assert!(size_of::<DecisionRecord>() == 128);

/// Returns a limit as digits and a power of ten, rounded up in the rare case that it has over nine significant digits.
fn pack_limit(mut limit: u128) -> ([u8; 4], u8) {
    let mut exponent = 0_u8;
    loop {
        if let Ok(digits) = u32::try_from(limit) {
            return (digits.to_le_bytes(), exponent);
        }
        (limit, exponent) = (limit.div_ceil(10), exponent.saturating_add(1));
    }
}

/// A model, registered for the currency of its policy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RegisteredModel {
    pub(crate) hash: Hash,
    pub(crate) ledger: LedgerCode,
    pub(crate) scale: ScoreScale,
    /// The number and total amount of all the model's approvals to date.
    pub(crate) approval_count: u64,
    pub(crate) approved_amount: u128,
    /// See [`CreditDecision::sandbox_id`].
    sandbox_id: u128,
}

/// A decision as returned by a lookup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecisionView {
    /// The application's id.
    pub id: u128,
    /// The applicant's account, or the application's id if it had no account.
    pub account_id: AccountId,
    /// The time at which the decision was recorded.
    pub timestamp: Timestamp,
    /// The business date of the decision, in days since 1970-01-01.
    pub day: i32,
    /// The decision's outcome.
    pub outcome: DecisionOutcome,
    /// The reason for the outcome.
    pub cause: DecisionCause,
    /// The application's credit score.
    pub score: Score,
    /// The hash of the model file.
    pub model: Hash,
    /// The hash of the policy file.
    pub policy: Hash,
    /// The hash of the features.
    pub features: Hash,
    /// The hash of the entire decision.
    pub hash: Hash,
}

/// Decision records in insertion order.
pub(crate) type DecisionTable = TieredTable<DecisionRecord, { per_page::<DecisionRecord>() }>;

/// The register of credit decisions. See the module documentation.
#[derive(Clone, Default)]
pub struct Decisions {
    pub(crate) records: DecisionTable,
    models: Vec<RegisteredModel>,
    policies: Vec<Hash>,
    model_indices: BTreeMap<(Hash, LedgerCode), u32>,
    policy_indices: BTreeMap<Hash, u32>,
    by_decision_id: CowMap<u128, u32>,
    withdrawals_by_consent_id: CowMap<u128, u32>,
}

impl DecisionRecord {
    /// Returns the outcome, or `None` if the record is a consent withdrawal.
    pub(crate) fn outcome(&self) -> Option<DecisionOutcome> {
        DecisionOutcome::from_number(self.outcome)
    }

    pub(crate) fn is_on_this_shard(&self) -> bool {
        self.has_moved_to_other_shard == 0
    }

    pub(crate) fn score(&self) -> Score {
        Score::new(self.score)
    }

    pub(crate) fn day(&self) -> i32 {
        self.day
    }

    pub(crate) fn model_index(&self) -> usize {
        usize::from(self.model_index)
    }
}

impl Decisions {
    /// Looks up the decision for an application.
    pub fn get(&self, id: u128) -> Option<DecisionView> {
        let record = self.find(id)?;
        let cause = DecisionCause::from_number(record.cause)?;
        Some(DecisionView {
            id,
            account_id: AccountId::new(record.account),
            timestamp: Timestamp::new(record.timestamp),
            day: record.day,
            outcome: record.outcome()?,
            cause,
            score: record.score(),
            model: self.models.get(record.model_index())?.hash,
            policy: *self.policies.get(usize::from(record.policy_index))?,
            features: record.features_hash,
            hash: record.decision_hash,
        })
    }

    /// Returns the limit of an approval. Approvals from before behaviour version 7 have none.
    #[inline]
    pub(crate) fn approved_limit(&self, id: u128) -> Option<Amount> {
        let record = if id == 0 { None } else { self.find(id) }?;
        let ([first, second], [third, fourth]) = (record.limit_low, record.limit_high);
        let digits = u128::from(u32::from_le_bytes([first, second, third, fourth]));
        (digits > 0)
            .then(|| Amount::new(digits.saturating_mul(10_u128.saturating_pow(record.limit_exponent.into()))))
    }

    /// Returns the applications awaiting manual review, newest first, up to the given limit. These were
    /// referred and their accounts have had no later decision. Only the most recent decisions are searched.
    pub fn referred(&self, limit: usize) -> Vec<u128> {
        let mut seen_accounts = BTreeSet::new();
        let latest = self.records.values().rev().take(RECENT_DECISIONS_MAX);
        let latest = latest.filter(|record| record.is_on_this_shard() && record.outcome().is_some());
        let open = latest.filter(|record| {
            seen_accounts.insert(record.account) && record.outcome() == Some(DecisionOutcome::Refer)
        });
        open.take(limit).map(|record| record.id).collect()
    }

    /// Returns whether a consent was withdrawn.
    pub fn is_consent_withdrawn(&self, consent: u128) -> bool {
        self.withdrawals_by_consent_id.contains_key(&consent)
    }

    /// Returns the id of the decision or withdrawn consent at a position in order of recording.
    pub fn id_at(&self, position: usize) -> Option<u128> {
        (position < self.records.len()).then(|| self.records.read(position).id)
    }

    pub(crate) fn find(&self, id: u128) -> Option<Cow<'_, DecisionRecord>> {
        let stored = || usize::try_from(*self.records.stored_id_indexes[0].find_slots(id).last()?).ok();
        let position = self.by_decision_id.get(&id).map(|position| to_usize(*position)).or_else(stored)?;
        Some(self.records.get(position))
    }

    /// Moves the ids of a batch of old decisions from memory to the stored index. Returns `false` if no full page
    /// of decisions is old enough.
    pub(crate) fn move_old_ids_to_stored_index(&mut self, horizon: Day) -> bool {
        let (records, first) = (&self.records, self.records.indexed_slot_count);
        let end_of = |pages: usize| first.saturating_add(pages.saturating_mul(per_page::<DecisionRecord>()));
        let is_old = |end: &usize| {
            *end <= records.len() && records.read(end.saturating_sub(1)).day <= horizon.number()
        };
        let Some(end) = (1..=PAGES_INDEXED_PER_STEP).map(end_of).take_while(is_old).last() else {
            return false;
        };
        let mut batch = Vec::new();
        for position in first..end {
            let record = self.records.read(position);
            if record.outcome != CONSENT_WITHDRAWN_OUTCOME {
                self.by_decision_id.remove(&record.id);
                batch.push((record.id, u64::from(to_u32(position))));
            }
        }
        self.records.stored_id_indexes[0].insert(batch);
        self.records.indexed_slot_count = end;
        true
    }

    /// Retires the decisions in the next resident page whose ids are stored. Returns the page after it.
    pub(crate) fn retire_page(&mut self, from: usize) -> Option<usize> {
        let page = self.records.next_resident_page(from, self.records.indexed_slot_count)?;
        let positions =
            self.records.select_cold_slots(page, &|_, record| record.outcome != CONSENT_WITHDRAWN_OUTCOME);
        self.records.evict(&positions);
        Some(page.saturating_add(1))
    }

    /// Returns whether an identical decision was already recorded for the application.
    pub(crate) fn is_duplicate(&self, account: AccountId, decision: &CreditDecision) -> bool {
        self.find(decision.id).is_some_and(|existing| {
            existing.decision_hash == decision.hash && existing.account == account.get()
        })
    }

    pub(crate) fn models(&self) -> &[RegisteredModel] {
        &self.models
    }

    pub(crate) fn model_for_decision(&self, decision: &CreditDecision) -> Option<&RegisteredModel> {
        let position = self.model_indices.get(&(decision.model, decision.ledger))?;
        self.models.get(to_usize(*position))
    }

    /// Returns the amount and number of the approvals that this book counts against a sandbox.
    pub(crate) fn sandbox_usage(&self, sandbox_id: u128) -> [i128; 2] {
        self.models.iter().find(|model| model.sandbox_id == sandbox_id).map_or([0; 2], |model| {
            [i128::try_from(model.approved_amount).unwrap_or(i128::MAX), i128::from(model.approval_count)]
        })
    }

    /// Returns whether a decision fits its model's trial limits, given the model's earlier approvals.
    pub(crate) fn is_within_sandbox_limits(
        &self,
        decision: &CreditDecision,
        today: i32,
        facts: &CrossShardFacts,
    ) -> bool {
        let Some(sandbox) = decision.sandbox.filter(|_| decision.is_approval()) else { return true };
        let (approvals, approved) = self
            .model_for_decision(decision)
            .map_or((0, 0), |registered| (registered.approval_count, registered.approved_amount));
        let remote = facts.remote_usage_of(ProductNumber(decision.sandbox_id()));
        let [remote_amount, remote_approvals] = remote.map(|used| u128::try_from(used).unwrap_or_default());
        let total = approved
            .checked_add(remote_amount)
            .and_then(|sum| sum.checked_add(decision.approved_amount().get()));
        u128::from(approvals).saturating_add(remote_approvals) < u128::from(sandbox.approvals)
            && total.is_some_and(|sum| sum <= sandbox.amount.get())
            && sandbox.last_day.is_none_or(|last| today <= last.number())
    }

    /// Resets every model's approval totals in a new shard's copy, because the parent shard counts them.
    pub(crate) fn reset_approval_totals(&mut self) {
        for model in &mut self.models {
            (model.approval_count, model.approved_amount) = (0, 0);
        }
    }

    /// Returns whether there is capacity for the decision's model and policy.
    pub fn has_capacity(&self, decision: &CreditDecision) -> bool {
        (self.model_for_decision(decision).is_some() || self.models.len() < MODELS_OR_POLICIES_MAX)
            && (self.policy_indices.contains_key(&decision.policy)
                || self.policies.len() < MODELS_OR_POLICIES_MAX)
    }

    /// Records a decision that passed validation in the planning step.
    pub(crate) fn insert(
        &mut self,
        account: AccountId,
        decision: &CreditDecision,
        (timestamp, day): (Timestamp, i32),
        behaviour: Behaviour,
    ) {
        let policy_index = self.policy_indices.get(&decision.policy).copied().unwrap_or_else(|| {
            let position = to_u32(self.policies.len());
            self.policies.push(decision.policy);
            self.policy_indices.insert(decision.policy, position);
            position
        });
        let model_key = (decision.model, decision.ledger);
        let model_index = self.model_indices.get(&model_key).copied().unwrap_or_else(|| {
            let position = to_u32(self.models.len());
            let (hash, ledger) = model_key;
            self.models.push(RegisteredModel {
                hash,
                ledger,
                scale: decision.scale,
                approval_count: 0,
                approved_amount: 0,
                sandbox_id: decision.sandbox_id(),
            });
            self.model_indices.insert(model_key, position);
            position
        });
        if decision.is_approval() {
            let registered = &mut self.models[to_usize(model_index)];
            registered.approval_count = registered.approval_count.saturating_add(1);
            registered.approved_amount =
                registered.approved_amount.saturating_add(decision.approved_amount().get());
        }
        let has_limit = decision.is_approval() && behaviour.uses_up_approved_limits();
        let ([first, second, third, fourth], limit_exponent) =
            pack_limit(if has_limit { decision.limit.get() } else { 0 });
        let [model_index, policy_index] = [model_index, policy_index]
            .map(|index| u16::try_from(index).expect("validation bounds the number of models and policies"));
        let position = self.records.push(DecisionRecord {
            id: decision.id,
            account: account.get(),
            features_hash: decision.features,
            decision_hash: decision.hash,
            timestamp: timestamp.get(),
            score: decision.score.get(),
            day,
            model_index,
            limit_low: [first, second],
            policy_index,
            limit_high: [third, fourth],
            outcome: decision.outcome.number(),
            cause: decision.cause.number(),
            has_moved_to_other_shard: 0,
            limit_exponent,
        });
        self.add_record_to_index(to_u32(position));
    }

    /// Records the withdrawal of a consent.
    pub(crate) fn record_consent_withdrawal(
        &mut self,
        account: AccountId,
        consent: u128,
        timestamp: Timestamp,
        day: i32,
    ) {
        let (account, timestamp) = (account.get(), timestamp.get());
        let record = DecisionRecord {
            id: consent,
            account,
            timestamp,
            day,
            outcome: CONSENT_WITHDRAWN_OUTCOME,
            ..Default::default()
        };
        let position = self.records.push(record);
        self.add_record_to_index(to_u32(position));
    }

    fn add_record_to_index(&mut self, position: u32) {
        let record = self.records.read(to_usize(position));
        if record.outcome == CONSENT_WITHDRAWN_OUTCOME {
            self.withdrawals_by_consent_id.insert(record.id, position);
        } else if to_usize(position) >= self.records.indexed_slot_count {
            self.by_decision_id.insert(record.id, position);
        }
    }

    /// Applies a shard split. Decisions move between shards with their customers. Withdrawn consents stay in force
    /// on both sides.
    pub(crate) fn apply_shard_split(&mut self, moving: &Slots, side: ShardSplitSide) {
        for position in 0..self.records.len() {
            let record = self.records.read(position);
            let moves = moving.contains_account(AccountId::new(record.account));
            let leaves = match side {
                ShardSplitSide::Parent => moves || !record.is_on_this_shard(),
                ShardSplitSide::Child => !moves,
            };
            if leaves == record.is_on_this_shard() {
                self.records.get_mut(position).has_moved_to_other_shard = u8::from(leaves);
            }
        }
    }

    pub(crate) fn take_frozen_pages(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        self.records.take_frozen_pages(Table::DecisionRecords, pages_max, pages);
    }

    /// Serializes the models, the policies and the table length. Empty for a book without decisions.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        if self.records.is_empty() {
            return writer.bytes;
        }
        writer.u32(to_u32(self.records.len()));
        writer.u32(to_u32(self.models.len()));
        for model in &self.models {
            writer.put(&model.hash);
            writer.u32(model.ledger.get());
            writer.put(&model.scale);
            writer.u64(model.approval_count);
            writer.u128(model.approved_amount);
        }
        writer.u32(to_u32(self.policies.len()));
        self.policies.iter().for_each(|policy| writer.put(policy));
        writer.bytes
    }

    /// Restores the decisions from a checkpoint.
    ///
    /// # Errors
    /// Returns an error message if the bytes and the table are inconsistent.
    pub(crate) fn restore(bytes: &[u8], records: DecisionTable) -> Result<Self, RestoreError> {
        Self::read(bytes, records).ok_or(RestoreError::CorruptDecisions)
    }

    fn read(bytes: &[u8], records: DecisionTable) -> Option<Self> {
        let mut decisions = Self { records, ..Self::default() };
        let mut reader = FieldReader::new(bytes);
        if !reader.is_at_end() {
            if !decisions.records.restore_len(to_usize(reader.u32()?)) {
                return None;
            }
            for position in 0..reader.u32()? {
                let (hash, ledger) = (reader.get()?, LedgerCode::new(reader.u32()?));
                let scale = reader.get()?;
                let (approval_count, approved_amount) = (reader.u64()?, reader.u128()?);
                decisions.models.push(RegisteredModel {
                    hash,
                    ledger,
                    scale,
                    approval_count,
                    approved_amount,
                    sandbox_id: derive_sandbox_id(&hash, ledger),
                });
                decisions.model_indices.insert((hash, ledger), position);
            }
            for position in 0..reader.u32()? {
                let hash = reader.get()?;
                decisions.policies.push(hash);
                decisions.policy_indices.insert(hash, position);
            }
        }
        let is_valid = |record: &DecisionRecord| {
            record.outcome == CONSENT_WITHDRAWN_OUTCOME
                || (record.model_index() < decisions.models.len()
                    && usize::from(record.policy_index) < decisions.policies.len()
                    && record.outcome().is_some())
        };
        if !reader.has_only_zeros()
            || !decisions.records.resident_records().all(|(_, record)| is_valid(&record))
        {
            return None;
        }
        let resident: Vec<u32> =
            decisions.records.resident_records().map(|(position, _)| to_u32(position)).collect();
        for position in resident {
            decisions.add_record_to_index(position);
        }
        Some(decisions)
    }

    /// Passes the complete decision state to a callback as bytes. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        self.write_digest_input(Behaviour::V1, sink);
    }

    /// Like [`Decisions::visit_state_bytes`], in the form of a behaviour version. From version 6 on, retired pages are not read.
    pub fn write_digest_input(&self, behaviour: Behaviour, sink: &mut dyn FnMut(&[u8])) {
        if self.records.is_empty() {
            return;
        }
        sink(&self.to_bytes());
        self.records.visit_content_bytes(first_hashed_page(behaviour), sink);
    }
}
