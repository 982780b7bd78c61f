//! What the book keeps of decisions: a record for each, and the models and policies that made them.
//!
//! **Invariants.** Records are appended, never changed but for who serves their customer. Every index follows from them.

use super::order::{CreditDecision, DecisionCause, DecisionOutcome};
use super::score::{Score, ScoreScale};
use super::{FILES_MAX, Hash};
use crate::codec::{Reader, Writer};
use crate::home::{Side, Slots};
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountId, Amount, LedgerCode, Timestamp};
use crate::tables::{Table, TablePage};
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The record is a consent that was withdrawn, no decision.
const WITHDRAWN: u8 = u8::MAX;

/// Decisions among which open cases are looked for.
const RECENT_DECISIONS_MAX: usize = 100_000;

/// A decision, or a consent that was withdrawn.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct DecisionRecord {
    id: u128,
    account: u128,
    features: Hash,
    hash: Hash,
    timestamp: u64,
    score: i64,
    /// The business date, or the date of the stamp where there is none yet.
    day: i32,
    /// The places of model and policy among those that the book knows.
    model: u32,
    policy: u32,
    /// A [`DecisionOutcome`] by its number, or [`WITHDRAWN`].
    outcome: u8,
    cause: u8,
    /// Another shard has the customer.
    has_moved_away: u8,
    reserved: u8,
}

const _: () = assert!(size_of::<DecisionRecord>() == 128);

/// A model, in the currency that its policy decides in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RegisteredModel {
    pub(crate) hash: Hash,
    pub(crate) ledger: LedgerCode,
    pub(crate) scale: ScoreScale,
    /// What it approved, ever.
    pub(crate) approvals: u64,
    pub(crate) approved: u128,
}

/// A decision as who looks it up sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecisionView {
    /// Names the case.
    pub id: u128,
    /// Whose it is; the case's own id, where it came without an account.
    pub account_id: AccountId,
    /// When it was recorded.
    pub timestamp: Timestamp,
    /// The business date of it, counted from 1970-01-01.
    pub day: i32,
    /// What was decided.
    pub outcome: DecisionOutcome,
    /// Why.
    pub cause: DecisionCause,
    /// The score.
    pub score: Score,
    /// The model's file.
    pub model: Hash,
    /// The policy's file.
    pub policy: Hash,
    /// The features.
    pub features: Hash,
    /// All that was decided.
    pub hash: Hash,
}

/// Decisions in the order in which they came.
pub(crate) type DecisionTable = PagedTable<DecisionRecord, { per_page::<DecisionRecord>() }>;

/// See the module.
#[derive(Default)]
pub struct Decisions {
    pub(crate) records: DecisionTable,
    models: Vec<RegisteredModel>,
    policies: Vec<Hash>,
    model_indices: BTreeMap<(Hash, LedgerCode), u32>,
    policy_indices: BTreeMap<Hash, u32>,
    by_case: BTreeMap<u128, u32>,
    by_consent: BTreeMap<u128, u32>,
}

fn to_usize(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

fn to_u32(position: usize) -> u32 {
    u32::try_from(position).expect("a shard holds fewer than 2^32 decisions")
}

impl DecisionRecord {
    /// What was decided; `None` where it is a consent that was withdrawn.
    pub(crate) fn outcome(&self) -> Option<DecisionOutcome> {
        DecisionOutcome::from_number(self.outcome)
    }

    pub(crate) fn is_served(&self) -> bool {
        self.has_moved_away == 0
    }

    pub(crate) fn score(&self) -> Score {
        Score::new(self.score)
    }

    pub(crate) fn day(&self) -> i32 {
        self.day
    }

    pub(crate) fn model(&self) -> usize {
        to_usize(self.model)
    }
}

impl Decisions {
    /// The decision of a case.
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
            model: self.models.get(record.model())?.hash,
            policy: *self.policies.get(to_usize(record.policy))?,
            features: record.features,
            hash: record.hash,
        })
    }

    /// Cases that a person is to decide, the newest first and `most` at most: they were referred, and nothing was decided for their accounts
    /// since. Only the latest decisions are looked at.
    pub fn referred(&self, limit: usize) -> Vec<u128> {
        let mut seen_accounts = BTreeSet::new();
        let latest = self.records.iter().rev().take(RECENT_DECISIONS_MAX);
        let latest = latest.filter(|record| record.is_served() && record.outcome().is_some());
        let open = latest.filter(|record| {
            seen_accounts.insert(record.account) && record.outcome() == Some(DecisionOutcome::Refer)
        });
        open.take(limit).map(|record| record.id).collect()
    }

    /// Whether a consent was withdrawn.
    pub fn is_withdrawn(&self, consent: u128) -> bool {
        self.by_consent.contains_key(&consent)
    }

    pub(crate) fn find(&self, id: u128) -> Option<&DecisionRecord> {
        self.by_case.get(&id).map(|position| self.records.get(to_usize(*position)))
    }

    /// Whether this very decision was recorded for its case.
    pub(crate) fn is_duplicate(&self, account: AccountId, decision: &CreditDecision) -> bool {
        self.find(decision.id)
            .is_some_and(|existing| existing.hash == decision.hash && existing.account == account.get())
    }

    pub(crate) fn models(&self) -> &[RegisteredModel] {
        &self.models
    }

    pub(crate) fn model(&self, decision: &CreditDecision) -> Option<&RegisteredModel> {
        let position = self.model_indices.get(&(decision.model, decision.ledger))?;
        self.models.get(to_usize(*position))
    }

    /// Whether there is room for the model and the policy of a decision.
    pub(crate) fn has_capacity(&self, decision: &CreditDecision) -> bool {
        (self.model(decision).is_some() || self.models.len() < FILES_MAX)
            && (self.policy_indices.contains_key(&decision.policy) || self.policies.len() < FILES_MAX)
    }

    /// Records a decision that a plan let through.
    pub(crate) fn insert(
        &mut self,
        account: AccountId,
        decision: &CreditDecision,
        (timestamp, day): (Timestamp, i32),
    ) {
        let policy = self.policy_indices.get(&decision.policy).copied().unwrap_or_else(|| {
            let position = to_u32(self.policies.len());
            self.policies.push(decision.policy);
            self.policy_indices.insert(decision.policy, position);
            position
        });
        let model_key = (decision.model, decision.ledger);
        let model = self.model_indices.get(&model_key).copied().unwrap_or_else(|| {
            let position = to_u32(self.models.len());
            let (hash, ledger) = model_key;
            self.models.push(RegisteredModel { hash, ledger, scale: decision.scale, approvals: 0, approved: 0 });
            self.model_indices.insert(model_key, position);
            position
        });
        if decision.is_approval() {
            let registered = &mut self.models[to_usize(model)];
            registered.approvals = registered.approvals.saturating_add(1);
            registered.approved = registered.approved.saturating_add(decision.approved().get());
        }
        let position = self.records.push(DecisionRecord {
            id: decision.id,
            account: account.get(),
            features: decision.features,
            hash: decision.hash,
            timestamp: timestamp.get(),
            score: decision.score.get(),
            day,
            model,
            policy,
            outcome: decision.outcome.number(),
            cause: decision.cause.number(),
            has_moved_away: 0,
            reserved: 0,
        });
        self.index(to_u32(position));
    }

    /// Records that a consent covers nothing any more.
    pub(crate) fn withdraw(&mut self, account: AccountId, consent: u128, (timestamp, day): (Timestamp, i32)) {
        let (account, timestamp) = (account.get(), timestamp.get());
        let record =
            DecisionRecord { id: consent, account, timestamp, day, outcome: WITHDRAWN, ..Default::default() };
        let position = self.records.push(record);
        self.index(to_u32(position));
    }

    fn index(&mut self, position: u32) {
        let record = self.records.get(to_usize(position));
        let index = if record.outcome == WITHDRAWN { &mut self.by_consent } else { &mut self.by_case };
        index.insert(record.id, position);
    }

    /// Customers who move to another shard, or came from one, take their decisions along.
    pub(crate) fn split(&mut self, moving: &Slots, side: Side) {
        for position in 0..self.records.len() {
            let record = self.records.get(position);
            let moves = moving.holds(AccountId::new(record.account));
            let leaves = match side {
                Side::Parent => moves || !record.is_served(),
                Side::Child => !moves,
            };
            if leaves == record.is_served() {
                self.records.get_mut(position).has_moved_away = u8::from(leaves);
            }
        }
    }

    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let remaining = pages_max.saturating_sub(pages.len());
        pages.extend(self.records.take_frozen(remaining).into_iter().map(|copy| TablePage {
            table: Table::DecisionRecords,
            page: copy.page,
            bytes: copy.bytes,
        }));
    }

    /// Models, policies and the length of the table; none for a book without decisions.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        if self.records.is_empty() {
            return writer.bytes;
        }
        writer.u32(to_u32(self.records.len()));
        writer.u32(to_u32(self.models.len()));
        for model in &self.models {
            writer.hash(&model.hash);
            writer.u32(model.ledger.get());
            writer.score_scale(model.scale);
            writer.u64(model.approvals);
            writer.u128(model.approved);
        }
        writer.u32(to_u32(self.policies.len()));
        self.policies.iter().for_each(|policy| writer.hash(policy));
        writer.bytes
    }

    /// The decisions of a checkpoint.
    ///
    /// # Errors
    /// In words, where bytes and table are not those of one book.
    pub(crate) fn restore(bytes: &[u8], records: DecisionTable) -> Result<Self, String> {
        Self::read(bytes, records).ok_or_else(|| "the decisions of the checkpoint make no sense".to_owned())
    }

    fn read(bytes: &[u8], records: DecisionTable) -> Option<Self> {
        let mut decisions = Self { records, ..Self::default() };
        let mut reader = Reader::new(bytes);
        if !reader.is_at_end() {
            if !decisions.records.restore_len(to_usize(reader.u32()?)) {
                return None;
            }
            for position in 0..reader.u32()? {
                let (hash, ledger) = (reader.hash()?, LedgerCode::new(reader.u32()?));
                let scale = reader.score_scale()?;
                let (approvals, approved) = (reader.u64()?, reader.u128()?);
                decisions.models.push(RegisteredModel { hash, ledger, scale, approvals, approved });
                decisions.model_indices.insert((hash, ledger), position);
            }
            for position in 0..reader.u32()? {
                let hash = reader.hash()?;
                decisions.policies.push(hash);
                decisions.policy_indices.insert(hash, position);
            }
        }
        let is_valid = |record: &DecisionRecord| {
            record.outcome == WITHDRAWN
                || (record.model() < decisions.models.len()
                    && to_usize(record.policy) < decisions.policies.len()
                    && record.outcome().is_some())
        };
        if !reader.has_only_zeros() || !decisions.records.iter().all(is_valid) {
            return None;
        }
        (0..to_u32(decisions.records.len())).for_each(|position| decisions.index(position));
        Some(decisions)
    }

    /// Hands out all that decisions are, as bytes: equal for equal books.
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        if self.records.is_empty() {
            return;
        }
        sink(&self.to_bytes());
        self.records.iter().for_each(|record| sink(record.as_bytes()));
    }
}

/// What fits a sandbox beside what its model approved before.
pub(crate) fn fits_sandbox(registered: Option<&RegisteredModel>, decision: &CreditDecision, today: i32) -> bool {
    let Some(sandbox) = decision.sandbox.filter(|_| decision.is_approval()) else { return true };
    let (approvals, approved) = registered.map_or((0, 0), |registered| (registered.approvals, registered.approved));
    let amount: Amount = decision.approved();
    approvals < u64::from(sandbox.approvals)
        && approved.checked_add(amount.get()).is_some_and(|sum| sum <= sandbox.amount.get())
        && sandbox.last_day.is_none_or(|last| today <= last.number())
}
