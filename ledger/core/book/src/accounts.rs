//! All accounts, and the limits of those that have one.

use crate::account::{Account, AccountFlags};
use crate::home::{Home, Slots, home};
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp};
use crate::slots::{SlotIndex, hash_of};
use std::collections::BTreeMap;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// How far an account may go beyond its flag's rule: an overdraft, or a credit limit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct LimitRecord {
    /// In minor units.
    pub limit: Amount,
    /// Whose.
    pub slot: AccountSlot,
    /// Keeps the record a multiple of its alignment. The first is 1 while the limit is the one with which the account was opened, since
    /// behaviour version 5.
    pub reserved: [u32; 3],
}

const AS_OPENED: [u32; 3] = [1, 0, 0];

/// **Invariants.** Slots are dense and in order of stamps. An account has a limit record if and only if its flags
/// carry [`AccountFlags::HAS_LIMIT`].
pub struct Accounts {
    pub(crate) table: PagedTable<Account, { per_page::<Account>() }>,
    pub(crate) limits: PagedTable<LimitRecord, { per_page::<LimitRecord>() }>,
    index: SlotIndex,
    limit_of: BTreeMap<AccountSlot, usize>,
    /// On a shard that was parted: the slots that it serves. The accounts of others stay where they are, and are not found.
    pub(crate) served: Option<Box<Slots>>,
}

impl Accounts {
    pub(crate) fn new() -> Self {
        Self {
            table: PagedTable::new(),
            limits: PagedTable::new(),
            index: SlotIndex::with_capacity(0),
            limit_of: BTreeMap::new(),
            served: None,
        }
    }

    /// Puts the tables of a checkpoint into service, with the index of their ids; the other one is made anew.
    pub(crate) fn restore(
        table: PagedTable<Account, { per_page::<Account>() }>,
        limits: PagedTable<LimitRecord, { per_page::<LimitRecord>() }>,
        index: SlotIndex,
    ) -> Self {
        let limit_of = limits.iter().enumerate().map(|(position, record)| (record.slot, position)).collect();
        Self { table, limits, index, limit_of, served: None }
    }

    /// How many accounts there are.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Where the account with this id lives.
    #[inline]
    pub fn slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        self.any_slot_of(id).filter(|_| self.serves(id))
    }

    /// Whether an account is this book's to serve; all are, but on a shard that was parted.
    #[inline]
    pub fn serves(&self, id: AccountId) -> bool {
        self.served.as_ref().is_none_or(|served| match home(id) {
            Home::Slot(slot) => served.has(slot),
            Home::Everywhere | Home::Inherited => true,
        })
    }

    /// As [`Accounts::slot_of`], also of accounts that another shard serves: the journal names them all.
    #[inline]
    pub fn any_slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        self.index
            .find(hash_of(id.get()), |slot| self.table.get(slot_to_index(AccountSlot::new(slot))).id == id)
            .map(AccountSlot::new)
    }

    /// Looks ahead: the entry at an id's home in the index.
    #[inline]
    pub(crate) fn peek(&self, hash: u32) -> u64 {
        self.index.peek(hash)
    }

    /// Looks ahead: the slot that most likely is the id's.
    #[inline]
    pub(crate) fn candidate(&self, hash: u32) -> AccountSlot {
        AccountSlot::new(self.index.candidate(hash).unwrap_or(0))
    }

    /// Looks ahead: part of the account in a slot, so that it is in cache.
    #[inline]
    pub(crate) fn peek_account(&self, slot: AccountSlot) -> u64 {
        let slot = slot_to_index(slot);
        if slot >= self.table.len() {
            return 0;
        }
        let account = self.table.get(slot);
        u64::from(account.user_data_32)
            ^ u64::from(account.flags.bits())
            ^ u64::from(account.debits_posted.is_zero())
    }

    /// The account in a slot, as the book keeps it.
    #[inline]
    pub fn get(&self, slot: AccountSlot) -> &Account {
        self.table.get(slot_to_index(slot))
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: AccountSlot) -> &mut Account {
        self.table.get_mut(slot_to_index(slot))
    }

    /// The limit of an account; zero where it has none.
    pub fn limit(&self, slot: AccountSlot) -> Amount {
        self.limit_of.get(&slot).map_or(Amount::ZERO, |position| self.limits.get(*position).limit)
    }

    pub(crate) fn set_limit(&mut self, slot: AccountSlot, limit: Amount) {
        if let Some(position) = self.limit_of.get(&slot) {
            let record = self.limits.get_mut(*position);
            (record.limit, record.reserved) = (limit, [0; 3]);
        } else {
            let position = self.limits.push(LimitRecord { limit, slot, reserved: [0; 3] });
            self.limit_of.insert(slot, position);
            let account = self.get_mut(slot);
            account.flags = account.flags.with(AccountFlags::HAS_LIMIT);
        }
    }

    /// Remembers that an account was opened with the limit that it has.
    pub(crate) fn mark_opening_limit(&mut self, slot: AccountSlot) {
        if let Some(position) = self.limit_of.get(&slot) {
            self.limits.get_mut(*position).reserved = AS_OPENED;
        }
    }

    /// Whether an account was surely not opened with this limit, which is not zero: it never had one, or still has its first.
    pub(crate) fn was_opened_without(&self, limit: Amount, slot: AccountSlot) -> bool {
        self.limit_of
            .get(&slot)
            .map(|position| self.limits.get(*position))
            .is_none_or(|record| record.limit != limit && record.reserved == AS_OPENED)
    }

    /// Opens an account whose id is not known yet.
    pub(crate) fn open(&mut self, account: Account) -> AccountSlot {
        let slot = index_to_slot(self.table.push(account));
        self.index.insert(hash_of(account.id.get()), slot.get());
        slot
    }

    /// The stamp of the newest account; zero where there is none.
    pub fn last_stamp(&self) -> Timestamp {
        self.table.len().checked_sub(1).map_or(Timestamp::ZERO, |last| self.table.get(last).timestamp)
    }

    /// The first slot whose account is stamped `stamp` or later.
    pub fn slot_at_stamp(&self, timestamp: Timestamp) -> usize {
        let (mut low, mut high) = (0usize, self.table.len());
        while low < high {
            let middle = low.midpoint(high);
            if self.table.get(middle).timestamp < timestamp {
                low = middle.saturating_add(1);
            } else {
                high = middle;
            }
        }
        low
    }

    /// Whether an account bears exactly this stamp.
    pub fn has_stamp(&self, timestamp: Timestamp) -> bool {
        let slot = self.slot_at_stamp(timestamp);
        slot < self.table.len() && self.table.get(slot).timestamp == timestamp
    }
}

/// A slot as an index.
#[inline]
pub(crate) fn slot_to_index(slot: AccountSlot) -> usize {
    usize::try_from(slot.get()).unwrap_or(usize::MAX)
}

/// An index as a slot.
#[inline]
pub(crate) fn index_to_slot(index: usize) -> AccountSlot {
    AccountSlot::new(u32::try_from(index).expect("a shard holds fewer than 2^32 accounts"))
}

/// What a client sees of an account: without the book's own marks.
pub fn shown(account: &Account) -> Account {
    Account { reserved: 0, flags: account.flags.without(AccountFlags::INTERNAL), ..*account }
}
