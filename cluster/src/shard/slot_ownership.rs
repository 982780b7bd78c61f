//! Which customers a shard's books answer for, once the shard was split from another. How a part of a shard becomes a shard
//! of its own is told in `docs/sharding.md`, "Split a shard".
//!
//! Both shards have all of the books as they were. Each serves its own customers; what it has of the others stands still
//! and is told by nobody ([`fen_book::Side`]). The bank's own accounts have a part on every shard: of the parent's balances
//! the child has a copy, and tells what came since.
//!
//! **Invariants.** It is part of the shard's replicated state, in its checkpoint and its snapshot. What a copy says of itself
//! counts for nothing until it has taken over: until then it takes no other command. A shard that was never split has none.
//!
//! Tested in `books/tests.rs` on books in memory, and in `tests/shard_split.rs` on nodes.

use bytes::Bytes;
use fen_book::home::{Home, Slot, Slots, home};
use fen_book::{Account, AccountId, Amount, Balances, Timestamp};
use fen_ledger::FeedPosition;
use fen_store::checkpoint::PAGE_BYTES;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zerocopy::{FromBytes, IntoBytes};

/// The number of its pages in a checkpoint.
pub const TABLE: u16 = 257;

/// Customers who are about to be another shard's.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Leaving {
    /// Which shard's.
    pub(crate) to: u32,
    #[serde(with = "hex_slots")]
    pub(crate) slots: Slots,
    /// Whether they are not answered for any more, even when they only ask.
    pub(crate) is_closed: bool,
}

/// Where a shard's own history begins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ShardSplit {
    /// The number of its first record.
    pub(crate) records: u64,
    /// How many accounts were open before.
    pub(crate) accounts: u64,
    /// The stamp of the last record before.
    pub(crate) last_stamp: u64,
    /// What it stamps, it stamps later than this, which nothing bears.
    pub(crate) since: u64,
}

impl ShardSplit {
    /// Where a reader of its changes begins.
    pub(crate) fn position(&self) -> FeedPosition {
        FeedPosition::behind(self.records, self.accounts, Timestamp::new(self.last_stamp))
    }
}

/// What of one of the bank's own accounts others tell: debits pending and posted, credits pending and posted.
pub(crate) type ExcludedBalances = (u128, [u128; 4]);

/// What the books tell from a stamp on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Epoch {
    pub(crate) since: u64,
    #[serde(with = "hex_slots")]
    pub(crate) served: Slots,
    /// By account.
    pub(crate) apart: Vec<ExcludedBalances>,
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SlotOwnership {
    /// Whose log wrote this.
    pub(crate) shard: u32,
    /// The slots of its customers, those who are leaving among them until they are told elsewhere.
    #[serde(with = "hex_slots")]
    pub(crate) served: Slots,
    pub(crate) leaving: Option<Leaving>,
    /// Where its own history begins, if another shard tells what came before.
    #[serde(rename = "birth")]
    pub(crate) shard_split: Option<ShardSplit>,
    /// In order of their stamps.
    pub(crate) epochs: Vec<Epoch>,
    /// The highest number of a shard that it was split from: what comes late of that shard split changes nothing.
    pub(crate) parted_from: u32,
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
        let bytes = HEXLOWER.decode(text.as_bytes()).map_err(|_| D::Error::custom("slots are in hex"))?;
        Slots::read_from_bytes(&bytes).map_err(|_| D::Error::custom("slots of another number"))
    }
}

impl SlotOwnership {
    /// Of a shard that serves all these, and was never split.
    pub(crate) fn unsplit(shard: u32, staying: &Slots, moving: &Slots) -> Self {
        Self {
            shard,
            served: staying.with(moving),
            leaving: None,
            shard_split: None,
            epochs: Vec::new(),
            parted_from: 0,
        }
    }

    /// Whether a customer may change something here.
    pub(crate) fn accepts_writes(&self, account: AccountId) -> bool {
        match home(account) {
            Home::Slot(slot) => self.accepts_writes_in_slot(slot),
            Home::Everywhere | Home::Inherited => true,
        }
    }

    pub(crate) fn accepts_writes_in_slot(&self, slot: Slot) -> bool {
        self.served.has(slot) && !self.leaving.as_ref().is_some_and(|leaving| leaving.slots.has(slot))
    }

    /// Whether a customer's questions are answered here.
    pub(crate) fn serves_reads(&self, account: AccountId) -> bool {
        match home(account) {
            Home::Slot(slot) => self.served.has(slot),
            Home::Everywhere | Home::Inherited => true,
        }
    }

    /// The slots whose reservations are decided here.
    pub(crate) fn deciding_slots(&self) -> Slots {
        self.leaving.as_ref().map_or(self.served, |leaving| self.served.without(&leaving.slots))
    }

    /// Whether an account is told here as of a stamp.
    pub(crate) fn reports(&self, account: AccountId, at: Timestamp) -> bool {
        if self.shard_split.is_some_and(|shard_split| at.get() < shard_split.since) {
            return false;
        }
        match (home(account), self.epoch(at)) {
            (Home::Slot(slot), Some(epoch)) => epoch.served.has(slot),
            (Home::Slot(_), None) | (Home::Everywhere | Home::Inherited, _) => true,
        }
    }

    fn epoch(&self, at: Timestamp) -> Option<&Epoch> {
        self.epochs.iter().rev().find(|epoch| epoch.since <= at.get())
    }

    /// What of an account's balances is this shard's to tell.
    pub(crate) fn own_share(&self, account: AccountId, at: Timestamp, balances: Balances) -> Balances {
        let excluded = self.epoch(at).map_or(&[][..], |epoch| &epoch.apart);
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

    /// An account as this shard tells it.
    pub(crate) fn reported_account(&self, account: Account, at: Timestamp) -> Account {
        if home(account.id) != Home::Everywhere {
            return account;
        }
        let Balances { debits_pending, debits_posted, credits_pending, credits_posted } =
            self.own_share(account.id, at, account.balances());
        Account { debits_pending, debits_posted, credits_pending, credits_posted, ..account }
    }

    /// As pages of a checkpoint.
    pub(crate) fn pages(&self) -> Vec<Vec<u8>> {
        to_pages(&self.bytes())
    }

    /// Equal on all members.
    pub(crate) fn bytes(&self) -> Bytes {
        Bytes::from(serde_json::to_vec(self).expect("slot ownership is plain data"))
    }
}

/// Bytes of any number as pages of a checkpoint: each begins with how many of its bytes count.
pub(crate) fn to_pages(bytes: &[u8]) -> Vec<Vec<u8>> {
    let page = |chunk: &[u8]| {
        let mut page = Vec::with_capacity(PAGE_BYTES);
        page.extend_from_slice(&(chunk.len() as u64).to_le_bytes());
        page.extend_from_slice(chunk);
        page.resize(PAGE_BYTES, 0);
        page
    };
    bytes.chunks(PAGE_BYTES - size_of::<u64>()).map(page).collect()
}

/// What was written in JSON by [`in_pages`], while its pages are read.
#[derive(Default)]
pub(crate) struct OwnershipPages(Vec<u8>);

impl OwnershipPages {
    /// Takes the next page; in words, why it is none.
    pub(crate) fn push_page(&mut self, page: &[u8]) -> Result<(), String> {
        let (count, rest) = page.split_first_chunk::<8>().ok_or("a page without its size")?;
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap_or(usize::MAX);
        self.0.extend_from_slice(rest.get(..count).ok_or("a page that does not hold what it says")?);
        Ok(())
    }

    /// What they are; none where there were no pages.
    pub(crate) fn decode<T: DeserializeOwned>(self, name: &str) -> Result<Option<T>, String> {
        if self.0.is_empty() {
            return Ok(None);
        }
        serde_json::from_slice(&self.0).map(Some).map_err(|error| format!("{name}: {error}"))
    }
}
