//! Records which customers a shard is responsible for after a split. The split procedure is described in
//! `docs/sharding.md`, "Split a shard".
//!
//! Both shards start with the complete ledger. Each serves its own customers; its copy of the others is
//! frozen and never reported ([`fen_book::ShardSplitSide`]). The bank's own accounts have a part on every shard: the
//! child has a copy of the parent's balances, and reports only the changes since the split.
//!
//! **Invariants.** Slot ownership is part of the shard's replicated state, and is included in its checkpoint
//! and snapshot. A copy's ownership has no effect until it has taken over, and until then it accepts no other
//! command. A shard that was never split has no ownership record.
//!
//! Tested in `books/tests.rs` on in-memory ledgers, and in `tests/shard_split.rs` on nodes.

use crate::error::CheckpointTableError;
use bytes::Bytes;
use fen_book::home::{Home, Slot, Slots, home};
use fen_book::{Account, AccountId, Amount, Balances, Timestamp};
use fen_ledger::FeedPosition;
use fen_store::checkpoint::PAGE_BYTES;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, IntoBytes};

/// The table number of the ownership pages in a checkpoint.
pub const SLOT_OWNERSHIP_TABLE_ID: u16 = 257;

/// Customers who are about to move to another shard.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct DepartingCustomers {
    /// The destination shard.
    #[serde(rename = "to")]
    pub(crate) destination_shard: u32,
    #[serde(with = "hex_slots")]
    pub(crate) slots: Slots,
    /// Whether this shard has stopped serving them, even for reads.
    #[serde(rename = "is_closed")]
    pub(crate) has_stopped_serving: bool,
}

/// The point at which a shard's own history begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ShardHistoryStart {
    /// The number of the shard's first own record.
    #[serde(rename = "records")]
    pub(crate) first_own_record_number: u64,
    /// The number of accounts opened before the split.
    #[serde(rename = "accounts")]
    pub(crate) accounts_before_split: u64,
    /// The timestamp of the last record before the split.
    #[serde(rename = "last_stamp")]
    pub(crate) last_inherited_timestamp: u64,
    /// An unused timestamp that precedes all timestamps assigned by this shard. Imported records may be older.
    #[serde(rename = "since")]
    pub(crate) start_timestamp: u64,
}

impl ShardHistoryStart {
    /// Returns the earliest timestamp that one of the shard's own transfers can have, or zero if it inherited none.
    pub(crate) fn first_own_timestamp(&self) -> Timestamp {
        match self.last_inherited_timestamp {
            0 => Timestamp::ZERO,
            last => Timestamp::new(last.saturating_add(1)),
        }
    }

    /// Returns the position at which the shard's change feed starts.
    pub(crate) fn feed_start_position(&self) -> FeedPosition {
        FeedPosition::after(
            self.first_own_record_number,
            self.accounts_before_split,
            Timestamp::new(self.last_inherited_timestamp),
        )
    }
}

/// The id of one of the bank's own accounts, and the share of its balances that other shards report: pending and
/// posted debits, then pending and posted credits.
pub(crate) type BalancesOfOtherShards = (u128, [u128; 4]);

/// The scope of the shard's reports from the timestamp `since` onwards: the slots served and the balances excluded.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ReportingEpoch {
    #[serde(rename = "since")]
    pub(crate) start_timestamp: u64,
    #[serde(with = "hex_slots")]
    #[serde(rename = "served")]
    pub(crate) served_slots: Slots,
    /// The balances that other shards report, sorted by account.
    #[serde(rename = "apart")]
    pub(crate) excluded_balances: Vec<BalancesOfOtherShards>,
}

/// The slots that a shard owns. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SlotOwnership {
    /// The shard whose log wrote this record.
    pub(crate) shard: u32,
    /// The slots of its customers, including departing ones until another shard serves them.
    #[serde(with = "hex_slots")]
    #[serde(rename = "served")]
    pub(crate) served_slots: Slots,
    #[serde(rename = "leaving")]
    pub(crate) departing_customers: Option<DepartingCustomers>,
    /// The start of its own history, if another shard reports the earlier history.
    #[serde(rename = "birth")]
    pub(crate) own_history_start: Option<ShardHistoryStart>,
    /// The epochs, ordered by timestamp.
    #[serde(rename = "epochs")]
    pub(crate) reporting_epochs: Vec<ReportingEpoch>,
    /// The highest number of a shard involved in a completed split with this one. Late commands from that
    /// split have no effect.
    #[serde(rename = "parted_from")]
    pub highest_split_partner_shard: u32,
}

mod hex_slots {
    use super::{FromBytes, IntoBytes, Slots};
    use data_encoding::HEXLOWER;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(slots: &Slots, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&HEXLOWER.encode(slots.as_bytes()))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Slots, D::Error> {
        let text = String::deserialize(deserializer)?;
        let bytes =
            HEXLOWER.decode(text.as_bytes()).map_err(|_| D::Error::custom("slots must be hex-encoded"))?;
        Slots::read_from_bytes(&bytes).map_err(|_| D::Error::custom("wrong number of slots"))
    }
}

impl SlotOwnership {
    /// Creates the ownership of a shard that serves both sets of slots and was never split.
    pub(crate) fn unsplit(shard: u32, staying: &Slots, moving: &Slots) -> Self {
        Self {
            shard,
            served_slots: staying.with(moving),
            departing_customers: None,
            own_history_start: None,
            reporting_epochs: Vec::new(),
            highest_split_partner_shard: 0,
        }
    }

    /// Returns whether this shard accepts writes for an account.
    pub(crate) fn accepts_writes(&self, account: AccountId) -> bool {
        match home(account) {
            Home::Slot(slot) => self.accepts_writes_in_slot(slot),
            Home::Everywhere | Home::Inherited => true,
        }
    }

    pub(crate) fn accepts_writes_in_slot(&self, slot: Slot) -> bool {
        self.served_slots.has(slot)
            && !self.departing_customers.as_ref().is_some_and(|leaving| leaving.slots.has(slot))
    }

    /// Returns whether this shard serves reads for an account.
    pub(crate) fn serves_reads(&self, account: AccountId) -> bool {
        match home(account) {
            Home::Slot(slot) => self.served_slots.has(slot),
            Home::Everywhere | Home::Inherited => true,
        }
    }

    /// Returns the slots whose reservations this shard may post, void or expire: those that it serves, except the
    /// departing ones.
    pub(crate) fn slots_owning_reservations(&self) -> Slots {
        self.departing_customers
            .as_ref()
            .map_or(self.served_slots, |leaving| self.served_slots.without(&leaving.slots))
    }

    /// Returns whether this shard reports an account as of a timestamp.
    ///
    /// With `assigned_slots`, it reports their customers at any time, because only a customer's current shard has
    /// the transfers that were imported after a split with earlier timestamps. Without them, the time of the
    /// split determines the shard, as nodes before behaviour version 6 expect.
    pub(crate) fn reports_account_at(
        &self,
        account: AccountId,
        at: Timestamp,
        assigned_slots: Option<&Slots>,
    ) -> bool {
        if let Some(assigned_slots) = assigned_slots {
            return match home(account) {
                Home::Slot(slot) => assigned_slots.has(slot),
                Home::Everywhere | Home::Inherited => {
                    self.own_history_start.is_none_or(|start| at >= start.first_own_timestamp())
                }
            };
        }
        if self.own_history_start.is_some_and(|shard_split| at.get() < shard_split.start_timestamp) {
            return false;
        }
        match (home(account), self.epoch_at(at)) {
            (Home::Slot(slot), Some(epoch)) => epoch.served_slots.has(slot),
            (Home::Slot(_), None) | (Home::Everywhere | Home::Inherited, _) => true,
        }
    }

    fn epoch_at(&self, at: Timestamp) -> Option<&ReportingEpoch> {
        let started = self.reporting_epochs.iter().rev().find(|epoch| epoch.start_timestamp <= at.get());
        // A child's first epoch also covers the transfers that it imported with timestamps before the split.
        started.or_else(|| self.own_history_start.and(self.reporting_epochs.first()))
    }

    /// Returns the share of an account's balances that this shard reports.
    pub(crate) fn reported_balance_share(
        &self,
        account: AccountId,
        at: Timestamp,
        balances: Balances,
    ) -> Balances {
        let excluded = self.epoch_at(at).map_or(&[][..], |epoch| &epoch.excluded_balances);
        let Ok(index) = excluded.binary_search_by_key(&account.get(), |(id, _)| *id) else { return balances };
        let [debits_pending, debits_posted, credits_pending, credits_posted] =
            excluded[index].1.map(Amount::new);
        Balances {
            debits_pending: balances.debits_pending.saturating_sub(debits_pending),
            debits_posted: balances.debits_posted.saturating_sub(debits_posted),
            credits_pending: balances.credits_pending.saturating_sub(credits_pending),
            credits_posted: balances.credits_posted.saturating_sub(credits_posted),
        }
    }

    /// Returns an account as this shard reports it.
    pub(crate) fn reported_account(&self, account: Account, at: Timestamp) -> Account {
        if home(account.id) != Home::Everywhere {
            return account;
        }
        let Balances { debits_pending, debits_posted, credits_pending, credits_posted } =
            self.reported_balance_share(account.id, at, account.balances());
        Account { debits_pending, debits_posted, credits_pending, credits_posted, ..account }
    }

    /// Encodes the record as checkpoint pages.
    pub(crate) fn to_checkpoint_pages(&self) -> Vec<Vec<u8>> {
        split_into_pages(&self.to_json_bytes())
    }

    /// Serializes the record. The result is identical on all replicas.
    pub(crate) fn to_json_bytes(&self) -> Bytes {
        Bytes::from(serde_json::to_vec(self).expect("slot ownership is always serializable"))
    }
}

/// Splits arbitrary bytes into checkpoint pages, each prefixed with the length of its payload.
pub(crate) fn split_into_pages(bytes: &[u8]) -> Vec<Vec<u8>> {
    let page = |chunk: &[u8]| {
        let mut page = Vec::with_capacity(PAGE_BYTES);
        page.extend_from_slice(&(chunk.len() as u64).to_le_bytes());
        page.extend_from_slice(chunk);
        page.resize(PAGE_BYTES, 0);
        page
    };
    bytes.chunks(PAGE_BYTES - size_of::<u64>()).map(page).collect()
}

/// Accumulates the pages written by [`split_into_pages`] and decodes their JSON.
#[derive(Default)]
pub(crate) struct OwnershipPages(Vec<u8>);

impl OwnershipPages {
    /// Appends the next page, or returns why it is invalid.
    pub(crate) fn push_page(&mut self, page: &[u8]) -> Result<(), CheckpointTableError> {
        let (count, rest) = page.split_first_chunk::<8>().ok_or(CheckpointTableError::MissingLength)?;
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap_or(usize::MAX);
        self.0.extend_from_slice(rest.get(..count).ok_or(CheckpointTableError::TruncatedPage)?);
        Ok(())
    }

    /// Decodes the accumulated JSON. Returns `None` if there were no pages.
    pub(crate) fn decode<T: DeserializeOwned>(
        self,
        table: &'static str,
    ) -> Result<Option<T>, CheckpointTableError> {
        if self.0.is_empty() {
            return Ok(None);
        }
        serde_json::from_slice(&self.0)
            .map(Some)
            .map_err(|source| CheckpointTableError::Json { table, source })
    }
}
