//! Open pending transfers: their reserved amounts and expiry times.
//!
//! A pending transfer is stored here from its creation until it is posted, voided or expires. Its record
//! stays in the journal permanently. Free table slots are zeroed records, which are rediscovered after a
//! restart.
//!
//! An in-flight payment to another shard ([`TransferFlags::TO_OTHER_SHARD`]) is also stored here. It has no
//! journal record yet, is resolved by its id alone, and never expires.

use crate::account::Balances;
use crate::bank_ids::HighestIds;
use crate::cow::{CowMap, CowVec};
use crate::home::Slots;
use crate::journal::NO_SLOT;
use crate::journal::movement::AccountSide;
use crate::pages::{PagedTable, per_page};
use crate::payment::recorded::RecordedReservationTotals;
use crate::quantity::{AccountSlot, Timestamp, TransferId};
use crate::slots::{SlotIndex, hash_of};
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// An open pending transfer.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Pending {
    /// The open pending transfer's own record, as written to the journal.
    pub transfer: Transfer,
    /// The timestamp of the first transfer in its linked chain, or its own if it was not linked.
    pub chain: Timestamp,
    /// The slot of the debit account.
    pub debit: AccountSlot,
    /// The slot of the credit account.
    pub credit: AccountSlot,
}

const _: () = assert!(size_of::<Pending>() == 144);

impl Pending {
    /// Returns whether the transfer has a journal record. An in-flight cross-shard payment has none.
    pub fn is_recorded(&self) -> bool {
        !self.transfer.flags.contains(TransferFlags::TO_OTHER_SHARD)
    }

    /// Returns the expiry time, or `None` if the transfer never expires.
    pub fn expires_at(&self) -> Option<Timestamp> {
        if self.transfer.timeout.is_zero() {
            return None;
        }
        Some(
            self.transfer
                .timestamp
                .checked_after(self.transfer.timeout)
                .expect("overflows_timeout was checked"),
        )
    }
}

/// Clearing this many bytes of the index takes about as long as removing one entry.
const CLEARED_BYTES_PER_REMOVAL: usize = 256;

/// The time at which a closed transfer leaves the index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexRemoval {
    Now,
    /// After all open transfers are closed. Until then no lookup finds it, because its record is zeroed, but [`Pendings::len`] counts it.
    AllAtOnce,
}

/// The positions of the last two lookups. The payments of a batch are usually adjacent, in ascending or descending order, so these
/// predict the next position. A wrong prediction costs only time.
#[derive(Clone, Copy, Default, Debug)]
pub struct PendingCursor([usize; 2]);

/// All open pending transfers.
#[derive(Clone)]
pub struct Pendings {
    pub(crate) table: PagedTable<Pending, { per_page::<Pending>() }>,
    index: SlotIndex,
    free_slots: CowVec<usize>,
    expiries: CowMap<(Timestamp, Timestamp), usize>,
    by_account: CowMap<(AccountSlot, Timestamp), usize>,
    by_chain: CowMap<(Timestamp, Timestamp), usize>,
    /// The amounts reserved by transfers that have a journal record.
    recorded_totals: RecordedReservationTotals,
    /// The number of transfers without a record, and their highest ids since that number was last zero.
    unrecorded_count: usize,
    unrecorded_highest_ids: HighestIds,
    /// The payer of the transfer without a record at each position, or [`NO_SLOT`]. It is far quicker to scan than
    /// the table, and far cheaper to maintain than an index.
    unrecorded_payers: CowVec<AccountSlot>,
    /// After a shard split, the slots whose pending transfers expire here. The others stay open until their
    /// own shard reports the outcome.
    owned_hash_slots: Option<Box<Slots>>,
}

impl Pendings {
    pub(crate) fn new() -> Self {
        Self::restore(PagedTable::new())
    }

    /// Restores from a checkpoint's table and rebuilds the indexes.
    pub(crate) fn restore(table: PagedTable<Pending, { per_page::<Pending>() }>) -> Self {
        let mut pendings = Self {
            index: SlotIndex::with_capacity(table.len()),
            table,
            free_slots: CowVec::default(),
            expiries: CowMap::default(),
            by_account: CowMap::default(),
            by_chain: CowMap::default(),
            unrecorded_count: 0,
            unrecorded_payers: CowVec::default(),
            unrecorded_highest_ids: HighestIds::default(),
            recorded_totals: RecordedReservationTotals::default(),
            owned_hash_slots: None,
        };
        for position in (0..pendings.table.len()).rev() {
            let pending = *pendings.table.get(position);
            if pending.transfer.id.is_zero() {
                pendings.free_slots.push(position);
            } else {
                pendings.add_to_indexes(position, &pending);
            }
        }
        pendings
    }

    /// Returns the number of open pending transfers.
    pub fn len(&self) -> usize {
        self.index.len()
    }

    /// Returns whether there are no open pending transfers.
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    #[inline]
    fn find_position(&self, id: TransferId) -> Option<usize> {
        let has_id = |position| self.table.get(position_to_usize(position)).transfer.id == id;
        self.index.find(hash_of(id.get()), has_id).map(position_to_usize)
    }

    /// Returns the open pending transfer with this id.
    pub fn get(&self, id: TransferId) -> Option<&Pending> {
        self.find_position(id).map(|position| self.table.get(position))
    }

    /// Like [`Self::get`], but faster for transfers that are looked up in the order of their creation.
    #[inline]
    pub fn get_next(&self, id: TransferId, cursor: &mut PendingCursor) -> Option<&Pending> {
        self.next_position(id, cursor).map(|position| self.table.get(position))
    }

    #[inline]
    fn next_position(&self, id: TransferId, PendingCursor(previous): &mut PendingCursor) -> Option<usize> {
        let guess = previous[1].wrapping_add(previous[1]).wrapping_sub(previous[0]);
        // A free slot has the id zero.
        let is_right = guess < self.table.len() && self.table.get(guess).transfer.id == id && !id.is_zero();
        let position = if is_right { guess } else { self.find_position(id)? };
        *previous = [previous[1], position];
        Some(position)
    }

    /// Returns the positions of these in-flight payments, or `None` if one is missing.
    pub(crate) fn payment_positions(&self, ids: &[TransferId]) -> Option<Vec<usize>> {
        let (mut positions, mut cursor) = (Vec::with_capacity(ids.len()), PendingCursor::default());
        for id in ids {
            let position = self.next_position(*id, &mut cursor)?;
            self.unrecorded_payers.get(position).filter(|payer| **payer != NO_SLOT)?;
            positions.push(position);
        }
        Some(positions)
    }

    /// Returns the payer of the in-flight payment at a position.
    #[inline]
    pub(crate) fn payer_at(&self, position: usize) -> AccountSlot {
        self.unrecorded_payers[position]
    }

    pub(crate) fn open(&mut self, pending: Pending) {
        let position = self.store(pending);
        self.add_to_indexes(position, &pending);
    }

    /// Like [`Self::open`], for an in-flight payment.
    #[inline(always)]
    pub(crate) fn open_payment(&mut self, payment: Pending) {
        let position = self.store(payment);
        self.index_payment(position, payment.transfer.id, payment.debit);
    }

    #[inline(always)]
    fn store(&mut self, pending: Pending) -> usize {
        let position = self.free_slots.pop().unwrap_or_else(|| self.table.push(Pending::default()));
        *self.table.get_mut(position) = pending;
        position
    }

    #[inline(always)]
    fn index_payment(&mut self, position: usize, id: TransferId, payer: AccountSlot) {
        self.index.insert(hash_of(id.get()), position_to_u32(position));
        if self.unrecorded_count == 0 {
            self.unrecorded_highest_ids = HighestIds::default();
        }
        self.unrecorded_count = self.unrecorded_count.saturating_add(1);
        self.unrecorded_highest_ids.record(id.get());
        if self.unrecorded_payers.len() <= position {
            self.unrecorded_payers.resize(position.saturating_add(1), NO_SLOT);
        }
        self.unrecorded_payers[position] = payer;
    }

    fn add_to_indexes(&mut self, position: usize, pending: &Pending) {
        if !pending.is_recorded() {
            return self.index_payment(position, pending.transfer.id, pending.debit);
        }
        let timestamp = pending.transfer.timestamp;
        self.index.insert(hash_of(pending.transfer.id.get()), position_to_u32(position));
        self.recorded_totals.add(pending.debit, AccountSide::Debit, pending.transfer.amount);
        self.recorded_totals.add(pending.credit, AccountSide::Credit, pending.transfer.amount);
        if let Some(expires_at) = pending.expires_at()
            && self.owns(pending)
        {
            self.expiries.insert((expires_at, timestamp), position);
        }
        self.by_account.insert((pending.debit, timestamp), position);
        self.by_account.insert((pending.credit, timestamp), position);
        self.by_chain.insert((pending.chain, timestamp), position);
    }

    /// Returns whether this book owns a pending transfer and so decides its outcome.
    pub fn owns(&self, pending: &Pending) -> bool {
        self.owned_hash_slots.as_ref().is_none_or(|slots| slots.owns_pending_transfer(&pending.transfer))
    }

    /// Returns the number of open pending transfers, without the frozen copies of those that another shard has
    /// decided since a split.
    pub fn owned_pending_count(&self) -> usize {
        self.table.iter().filter(|pending| !pending.transfer.id.is_zero() && self.owns(pending)).count()
    }

    /// Restricts expiry on this shard to the pending transfers of these slots.
    pub(crate) fn set_owned_slots(&mut self, slots: &Slots) {
        self.owned_hash_slots = Some(Box::new(*slots));
        self.expiries = CowMap::default();
        for position in 0..self.table.len() {
            let pending = *self.table.get(position);
            if let Some(expires_at) = pending.expires_at()
                && self.owns(&pending)
            {
                self.expiries.insert((expires_at, pending.transfer.timestamp), position);
            }
        }
    }

    /// Removes and returns the pending transfer with this id, which must be open.
    pub(crate) fn close(&mut self, id: TransferId) -> Pending {
        let position = self.find_position(id).expect("only an open pending transfer is closed");
        let pending = *self.table.get(position);
        if !pending.is_recorded() {
            self.close_payment_at(position, IndexRemoval::Now);
            return pending;
        }
        let timestamp = pending.transfer.timestamp;
        self.recorded_totals.release(pending.debit, AccountSide::Debit, pending.transfer.amount);
        self.recorded_totals.release(pending.credit, AccountSide::Credit, pending.transfer.amount);
        if let Some(expires_at) = pending.expires_at() {
            self.expiries.remove(&(expires_at, timestamp));
        }
        self.by_account.remove(&(pending.debit, timestamp));
        self.by_account.remove(&(pending.credit, timestamp));
        self.by_chain.remove(&(pending.chain, timestamp));
        self.free(position, IndexRemoval::Now);
        pending
    }

    /// Removes the in-flight payment at a position.
    #[inline(always)]
    pub(crate) fn close_payment_at(&mut self, position: usize, removal: IndexRemoval) {
        self.unrecorded_count = self.unrecorded_count.saturating_sub(1);
        self.unrecorded_payers[position] = NO_SLOT;
        self.free(position, removal);
    }

    /// Returns the faster way to remove this many transfers from the index. Call [`Self::finish_removal`] after closing them.
    pub(crate) fn choose_removal(&self, count: usize) -> IndexRemoval {
        let is_dense = self.index.allocated_bytes() <= count.saturating_mul(CLEARED_BYTES_PER_REMOVAL);
        if count == self.len() && is_dense { IndexRemoval::AllAtOnce } else { IndexRemoval::Now }
    }

    pub(crate) fn finish_removal(&mut self, removal: IndexRemoval) {
        if removal == IndexRemoval::AllAtOnce {
            assert_eq!(
                self.free_slots.len(),
                self.table.len(),
                "only the index of an empty table is cleared"
            );
            self.index.clear();
        }
    }

    #[inline(always)]
    fn free(&mut self, position: usize, removal: IndexRemoval) {
        let pending = self.table.get_mut(position);
        if removal == IndexRemoval::Now {
            self.index.remove(hash_of(pending.transfer.id.get()), position_to_u32(position));
        }
        *pending = Pending::default();
        self.free_slots.push(position);
    }

    /// Returns the time of the next expiry.
    pub fn next_expiry(&self) -> Option<Timestamp> {
        self.expiries.first_key_value().map(|((expires_at, _), _)| *expires_at)
    }

    /// Returns the first transfer that has expired at `now`, ordered by expiry time and then by age.
    pub(crate) fn first_expired(&self, now: Timestamp) -> Option<Pending> {
        let ((expires_at, _), position) = self.expiries.first_key_value()?;
        (*expires_at <= now).then(|| *self.table.get(*position))
    }

    /// Returns an account's pending transfers, oldest first.
    pub fn of_account(&self, slot: AccountSlot) -> impl Iterator<Item = &Pending> {
        self.by_account
            .range((slot, Timestamp::ZERO)..=(slot, Timestamp::MAX))
            .map(|(_, position)| self.table.get(*position))
    }

    pub(crate) fn has_unrecorded(&self) -> bool {
        self.unrecorded_count != 0
    }

    /// Returns the in-flight payments to other shards, which have no records yet.
    pub fn unrecorded(&self) -> impl Iterator<Item = &Pending> {
        let all = if self.unrecorded_count == 0 { 0 } else { self.table.len() };
        let open = (0..all)
            .map(|position| self.table.get(position))
            .filter(|pending| !pending.transfer.id.is_zero());
        open.filter(|pending| !pending.is_recorded())
    }

    /// Returns the in-flight cross-shard payments of an account that has these balances.
    pub(crate) fn in_flight_payments_of(
        &self,
        slot: AccountSlot,
        balances: Balances,
    ) -> impl Iterator<Item = &Pending> {
        let recorded = self.to_journal_balances(slot, balances);
        let payers = self.unrecorded_payers.iter().take(if recorded == balances { 0 } else { usize::MAX });
        // Such payments credit only clearing accounts.
        let is_credited = recorded.credits_pending != balances.credits_pending;
        let is_candidate = move |payer: AccountSlot| payer == slot || (is_credited && payer != NO_SLOT);
        let candidates = payers.enumerate().filter(move |(_, payer)| is_candidate(**payer));
        candidates
            .map(|(position, _)| self.table.get(position))
            .filter(move |pending| [pending.debit, pending.credit].contains(&slot))
    }

    /// Returns the in-flight cross-shard payment with this id.
    #[inline]
    pub(crate) fn find_in_flight_payment(&self, id: TransferId) -> Option<&Pending> {
        if self.unrecorded_count == 0 || self.unrecorded_highest_ids.is_above_recorded_ids(id.get()) {
            return None;
        }
        self.get(id).filter(|pending| !pending.is_recorded())
    }

    /// Converts an account's current balances to its balances according to the journal.
    #[inline]
    pub(crate) fn to_journal_balances(&self, slot: AccountSlot, balances: Balances) -> Balances {
        if self.unrecorded_count == 0 {
            balances
        } else {
            self.recorded_totals.recorded_balances(slot, balances)
        }
    }

    /// Returns the open transfers of a chain, in chain order.
    pub fn in_linked_chain(&self, chain: Timestamp) -> impl Iterator<Item = &Pending> {
        self.by_chain
            .range((chain, Timestamp::ZERO)..=(chain, Timestamp::MAX))
            .map(|(_, position)| self.table.get(*position))
    }

    /// Prefetches the index bucket at which the lookup of an id with this hash starts.
    #[inline]
    pub(crate) fn prefetch_index_entry(&self, hash: u32) {
        self.index.prefetch(hash);
    }

    /// Prefetches the pending transfer that most likely has an id with this hash.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u32) {
        if let Some(position) = self.index.candidate(hash) {
            self.table.prefetch(position_to_usize(position));
        }
    }

    /// Returns all open pending transfers, oldest first.
    pub fn by_age(&self) -> Vec<&Pending> {
        let mut all: Vec<&Pending> =
            self.table.iter().filter(|pending| !pending.transfer.id.is_zero()).collect();
        all.sort_by_key(|pending| pending.transfer.timestamp);
        all
    }
}

fn position_to_u32(position: usize) -> u32 {
    u32::try_from(position).expect("a shard holds fewer than 2^32 open pending transfers")
}

fn position_to_usize(position: u32) -> usize {
    usize::try_from(position).unwrap_or(usize::MAX)
}
