//! The table of all accounts and their limits.

use crate::account::{Account, AccountFlags};
use crate::cow::CowVec;
use crate::home::{Home, Slots, home};
use crate::packed::{PackedIndex, SpillArea};
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp};
use crate::slots::{SlotIndex, hash_of};
use core::num::NonZeroU32;
use std::sync::Arc;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The amount by which an account may exceed its flag's balance constraint: an overdraft or a credit limit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct OverdraftLimitRecord {
    /// The limit in minor units.
    pub limit: Amount,
    /// The account's slot.
    pub slot: AccountSlot,
    /// Pads the record to a multiple of its alignment. Since behaviour version 5, the first element is 1
    /// while the account still has its opening limit.
    pub reserved: [u32; 3],
}

/// The value of [`OverdraftLimitRecord::reserved`] while the limit is the one that the account was opened with.
const LIMIT_SET_AT_OPENING_MARKER: [u32; 3] = [1, 0, 0];

/// The position of each account's limit record, by slot. Every debit of an account with a limit looks it up, so this is
/// an array: four bytes for each account up to the last one with a limit.
#[derive(Clone, Default)]
struct LimitRecordPositions(CowVec<Option<NonZeroU32>>);

impl LimitRecordPositions {
    fn get(&self, slot: AccountSlot) -> Option<usize> {
        let number = (*self.0.get(slot_to_index(slot))?)?;
        usize::try_from(number.get()).ok()?.checked_sub(1)
    }

    fn insert(&mut self, slot: AccountSlot, position: usize) {
        let index = slot_to_index(slot);
        if self.0.len() <= index {
            self.0.resize(index.saturating_add(1), None);
        }
        let number = u32::try_from(position.saturating_add(1)).expect("an account has at most one limit");
        if let Some(entry) = self.0.get_mut(index) {
            *entry = NonZeroU32::new(number);
        }
    }
}

/// **Invariants.** Slots are dense and in timestamp order. An account has a limit record if and only if its
/// flags include [`AccountFlags::HAS_LIMIT`].
#[derive(Clone)]
pub struct Accounts {
    pub(crate) table: PagedTable<Account, { per_page::<Account>() }>,
    pub(crate) limits: PagedTable<OverdraftLimitRecord, { per_page::<OverdraftLimitRecord>() }>,
    index: SlotIndex,
    packed_index: PackedIndex,
    limit_positions: LimitRecordPositions,
    /// The hash slots (customer partitions, not table positions) that this shard serves, if it has been split.
    /// Accounts in other hash slots remain in the table, but lookups do not find them.
    pub(crate) served_hash_slots: Option<Box<Slots>>,
    /// The value of `served_hash_slots` when the book was last packed.
    pub(crate) hash_slots_at_last_packing: Option<Box<Slots>>,
}

impl Accounts {
    pub(crate) fn new() -> Self {
        Self::restore(PagedTable::new(), PagedTable::new(), SlotIndex::with_capacity(0))
    }

    /// Restores from a checkpoint's tables and id index. The limit index is rebuilt.
    pub(crate) fn restore(
        table: PagedTable<Account, { per_page::<Account>() }>,
        limits: PagedTable<OverdraftLimitRecord, { per_page::<OverdraftLimitRecord>() }>,
        index: SlotIndex,
    ) -> Self {
        let mut limit_positions = LimitRecordPositions::default();
        for (position, record) in limits.iter().enumerate() {
            limit_positions.insert(record.slot, position);
        }
        let packed_index = PackedIndex::default();
        Self {
            table,
            limits,
            index,
            packed_index,
            limit_positions,
            served_hash_slots: None,
            hash_slots_at_last_packing: None,
        }
    }

    /// Returns the index of the ids that are not packed.
    pub(crate) fn id_index(&self) -> &SlotIndex {
        &self.index
    }

    /// Returns the number of accounts.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Returns whether there are no accounts.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Returns the slot of the account with this id.
    #[inline]
    pub fn slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        // Checked first, because finding another shard's account may read from disk.
        if self.serves(id) { self.slot_including_unserved(id) } else { None }
    }

    /// Like [`Accounts::slot_of`], but skips the index if the account is in the slot `guess`.
    #[inline(always)]
    pub(crate) fn slot_of_with_guess(
        &self,
        id: AccountId,
        guess: Option<AccountSlot>,
    ) -> Option<AccountSlot> {
        if !self.serves(id) {
            return None;
        }
        guess.filter(|slot| self.id_of(*slot) == id).or_else(|| self.slot_including_unserved(id))
    }

    /// Returns whether this book serves the account. Always true unless the shard has been split.
    #[inline]
    pub fn serves(&self, id: AccountId) -> bool {
        self.served_hash_slots.as_ref().is_none_or(|served| match home(id) {
            Home::Slot(slot) => served.has(slot),
            Home::Everywhere | Home::Inherited => true,
        })
    }

    /// Like [`Accounts::slot_of`], but includes accounts served by another shard, because the journal refers
    /// to all of them.
    #[inline]
    pub fn slot_including_unserved(&self, id: AccountId) -> Option<AccountSlot> {
        let hash = hash_of(id.get());
        let found = self.index.find(hash, |slot| self.id_of(AccountSlot::new(slot)) == id);
        found.or_else(|| self.find_slot_in_packed_index(hash, id)).map(AccountSlot::new)
    }

    #[inline(never)]
    fn find_slot_in_packed_index(&self, hash: u32, id: AccountId) -> Option<u32> {
        self.packed_index.find(hash, |slot| self.id_of(AccountSlot::new(slot)) == id)
    }

    /// Packs the accounts for which `is_cold`, indexed by account slot, is true.
    pub(crate) fn pack_cold_accounts(&mut self, is_cold: &[bool], spill: Option<&Arc<SpillArea>>) {
        self.table.pack_cold_records(&|slot, _| is_cold[slot], spill);
        self.packed_index
            .take_cold_entries_from(&mut self.index, &|slot| is_cold[slot_to_index(AccountSlot::new(slot))]);
    }

    /// Returns the bytes allocated for the accounts and their id index.
    pub(crate) fn allocated_bytes(&self) -> usize {
        let index = self.index.allocated_bytes().saturating_add(self.packed_index.allocated_bytes());
        self.table.allocated_bytes().saturating_add(index)
    }

    /// Prefetches the index bucket at which the lookup of an id with this hash starts.
    #[inline]
    pub(crate) fn prefetch_index_entry(&self, hash: u32) {
        self.index.prefetch(hash);
    }

    /// Returns the most likely slot for an id, for prefetching.
    #[inline]
    pub(crate) fn likely_slot_for_hash(&self, hash: u32) -> Option<AccountSlot> {
        self.index.likely_slot(hash).map(AccountSlot::new)
    }

    /// Prefetches the account in a slot.
    #[inline]
    pub(crate) fn prefetch(&self, slot: AccountSlot) {
        self.table.prefetch(slot_to_index(slot));
    }

    /// Returns the id of the account in a slot, without unpacking its page.
    #[inline]
    pub(crate) fn id_of(&self, slot: AccountSlot) -> AccountId {
        self.table.read_field(slot_to_index(slot), |account| account.id)
    }

    /// Returns the internal record of the account in a slot.
    #[inline]
    pub fn get(&self, slot: AccountSlot) -> &Account {
        self.table.get(slot_to_index(slot))
    }

    /// Returns a copy of the internal record of the account in a slot. Use it to scan all accounts: unlike
    /// [`Accounts::get`], it allocates nothing for an account that another shard serves.
    #[inline]
    pub fn get_copy(&self, slot: AccountSlot) -> Account {
        self.table.read(slot_to_index(slot))
    }

    /// Returns copies of the internal records of all accounts, in slot order.
    pub fn scan(&self) -> impl Iterator<Item = Account> {
        self.table.scan()
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: AccountSlot) -> &mut Account {
        self.table.get_mut(slot_to_index(slot))
    }

    /// Returns an account's limit, or zero if it has none.
    pub fn limit(&self, slot: AccountSlot) -> Amount {
        self.limit_positions.get(slot).map_or(Amount::ZERO, |position| self.limits.get(position).limit)
    }

    pub(crate) fn set_limit(&mut self, slot: AccountSlot, limit: Amount) {
        if let Some(position) = self.limit_positions.get(slot) {
            let record = self.limits.get_mut(position);
            (record.limit, record.reserved) = (limit, [0; 3]);
        } else {
            let position = self.limits.push(OverdraftLimitRecord { limit, slot, reserved: [0; 3] });
            self.limit_positions.insert(slot, position);
            let account = self.get_mut(slot);
            account.flags = account.flags.with(AccountFlags::HAS_LIMIT);
        }
    }

    /// Records that an account's current limit is the one it was opened with.
    pub(crate) fn mark_limit_as_set_at_opening(&mut self, slot: AccountSlot) {
        if let Some(position) = self.limit_positions.get(slot) {
            self.limits.get_mut(position).reserved = LIMIT_SET_AT_OPENING_MARKER;
        }
    }

    /// Returns whether an account was definitely not opened with this non-zero limit: it never had a limit,
    /// or still has a different opening limit.
    pub(crate) fn was_not_opened_with_limit(&self, limit: Amount, slot: AccountSlot) -> bool {
        self.limit_positions
            .get(slot)
            .map(|position| self.limits.get(position))
            .is_none_or(|record| record.limit != limit && record.reserved == LIMIT_SET_AT_OPENING_MARKER)
    }

    /// Opens an account. The id must not exist yet.
    pub(crate) fn open_account(&mut self, account: Account) -> AccountSlot {
        let slot = index_to_slot(self.table.push(account));
        self.index.insert(hash_of(account.id.get()), slot.get());
        slot
    }

    /// Returns the timestamp of the newest account, or zero if there is none.
    pub fn last_timestamp(&self) -> Timestamp {
        self.table.len().checked_sub(1).map_or(Timestamp::ZERO, |last| self.table.read(last).timestamp)
    }

    /// Returns the first slot whose account has a timestamp of `timestamp` or later.
    pub fn first_slot_at_or_after(&self, timestamp: Timestamp) -> usize {
        let (mut low, mut high) = (0usize, self.table.len());
        while low < high {
            let middle = low.midpoint(high);
            if self.table.read(middle).timestamp < timestamp {
                low = middle.saturating_add(1);
            } else {
                high = middle;
            }
        }
        low
    }

    /// Returns whether any account has exactly this timestamp.
    pub fn has_timestamp(&self, timestamp: Timestamp) -> bool {
        let slot = self.first_slot_at_or_after(timestamp);
        slot < self.table.len() && self.table.read(slot).timestamp == timestamp
    }
}

/// Converts a slot to an index.
#[inline]
pub(crate) fn slot_to_index(slot: AccountSlot) -> usize {
    usize::try_from(slot.get()).unwrap_or(usize::MAX)
}

/// Converts an index to a slot.
#[inline]
pub(crate) fn index_to_slot(index: usize) -> AccountSlot {
    AccountSlot::new(u32::try_from(index).expect("a shard holds fewer than 2^32 accounts"))
}

/// Returns the client's view of an account, with internal fields cleared.
pub fn account_without_internal_fields(account: &Account) -> Account {
    Account { reserved: 0, flags: account.flags.without(AccountFlags::ALL_INTERNAL), ..*account }
}
