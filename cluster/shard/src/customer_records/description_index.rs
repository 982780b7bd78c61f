//! Finds the pages that have a payment's description. One short row for each is all that stays in memory.
//!
//! A row has 40 bits of the payment's hash, and the page and slot of the description. One lookup in 200 reads a page in vain
//! once a shard has 5 billion descriptions.

use super::compact_map::CompactMap;
use super::slot_map::SlotMap;
use fen_book::home::{SLOTS, Slot};
use std::sync::Arc;

/// The bits of a hash that a row stores. The others select its map.
const STORED_HASH_BITS: u32 = 28;

/// The place of a description: its payer's slot, and the number of its page within that slot's partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Location {
    pub(super) slot: Slot,
    pub(super) page_in_partition: u32,
}

impl Location {
    /// The page comes first, so that the leading zeros take no memory.
    fn pack(self) -> u64 {
        u64::from(self.page_in_partition) * u64::from(SLOTS) + u64::from(self.slot.number())
    }

    fn unpack(packed: u64) -> Self {
        let page_in_partition = u32::try_from(packed / u64::from(SLOTS)).expect("it was packed from a u32");
        Self { slot: slot_from_low_bits(packed), page_in_partition }
    }
}

fn slot_from_low_bits(bits: u64) -> Slot {
    let number = u16::try_from(bits % u64::from(SLOTS)).ok();
    number.and_then(Slot::from_number).expect("the number is below the count of slots")
}

/// Returns the map of a payment, and its key in that map. The hash is never stored.
fn hash(payment: u64) -> (Slot, u64) {
    let hash = payment.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - STORED_HASH_BITS - SLOTS.ilog2());
    (slot_from_low_bits(hash), hash / u64::from(SLOTS))
}

/// Returns whether the index cannot tell two payments apart.
pub(super) fn have_same_hash(payment: u64, other: u64) -> bool {
    hash(payment) == hash(other)
}

/// See the module documentation. A write to a clone copies only one of the maps.
#[derive(Clone, Default)]
pub(super) struct DescriptionIndex(SlotMap<Arc<CompactMap<2>>>);

impl DescriptionIndex {
    pub(super) fn insert(&mut self, payment: u64, location: Location) {
        let (map, key) = hash(payment);
        Arc::make_mut(self.0.get_or_insert_default(map)).insert([key, location.pack()]);
    }

    /// Removes a row, which all payments with the same hash and location share.
    pub(super) fn remove(&mut self, payment: u64, location: Location) {
        let (map, key) = hash(payment);
        if let Some(rows) = self.0.get_mut(map) {
            Arc::make_mut(rows).remove((key, location.pack()));
        }
    }

    /// Returns the locations that may have a description of a payment.
    pub(super) fn candidates(&self, payment: u64) -> impl Iterator<Item = Location> {
        let (map, key) = hash(payment);
        let rows = self.0.get(map).into_iter().flat_map(move |rows| rows.rows_with_prefix(key));
        rows.map(|[_, packed]| Location::unpack(packed))
    }

    pub(super) fn locations(&self) -> impl Iterator<Item = Location> {
        self.0.values().flat_map(|rows| rows.rows()).map(|[_, packed]| Location::unpack(packed))
    }

    pub(super) fn retain_slots(&mut self, is_served: impl Fn(Slot) -> bool) {
        for rows in self.0.values_mut() {
            Arc::make_mut(rows).retain(|(_, packed)| is_served(Location::unpack(packed).slot));
        }
    }
}
