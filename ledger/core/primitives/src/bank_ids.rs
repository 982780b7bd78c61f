//! Ids of the transfers that the bank itself creates, and who may use them.
//!
//! A loan event or day-end may post transfers in addition to the one with the event's own id. These get a
//! reserved id: the transfer's timestamp, with an upper half of all ones. Timestamps are unique, so only a
//! client could use such an id before the bank does; clients are therefore not allowed to. All other ids with
//! that upper half (timestamps never set the top bit) remain available. Covered by the scripts that test the
//! statuses in order.

use crate::quantity::{TIMESTAMP_MAX, Timestamp, TransferId};

/// 64 one bits: the upper half of the bank's reserved ids, and the mask for the lower half of an id.
pub const LOW_64_BITS_MASK: u128 = 0xffff_ffff_ffff_ffff;

/// The originator of a transfer or loan event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Originator {
    /// The sender of the command.
    Client,
    /// The book itself, for the postings of a loan event or day-end.
    Bank,
}

impl Originator {
    /// Returns whether this originator is not allowed to use the id.
    #[inline]
    pub fn may_not_use_id(self, id: u128) -> bool {
        self == Self::Client && is_bank_generated_id(id)
    }
}

/// Returns the id of a transfer that the bank itself creates.
#[inline]
pub fn bank_generated_transfer_id(timestamp: Timestamp) -> TransferId {
    TransferId::new(LOW_64_BITS_MASK << 64 | u128::from(timestamp.get()))
}

/// Returns whether an id is reserved for the transfers that the bank itself creates.
#[inline]
pub fn is_bank_generated_id(id: u128) -> bool {
    id >> 64 == LOW_64_BITS_MASK && id & LOW_64_BITS_MASK <= u128::from(TIMESTAMP_MAX.get())
}

/// The upper 48 bits of the id of a loan event that corrects the bank's error. They are below those of a time-ordered
/// UUID, so that such ids still count as increasing.
const CORRECTION_ID_PREFIX: u128 = 0xc044_ec71;

/// Returns the id of a correcting loan event, from the lower 80 bits of a hash.
pub const fn correction_id(hash: u128) -> u128 {
    CORRECTION_ID_PREFIX << 80 | hash & ((1 << 80) - 1)
}

/// Returns whether an id marks a loan event as a correction.
pub const fn is_correction_id(id: u128) -> bool {
    id >> 80 == CORRECTION_ID_PREFIX
}

/// The highest client id and the highest bank id in a set. Ids that increase over time are recognised as new
/// without a lookup; the two kinds are tracked separately so that neither masks the other.
#[derive(Clone, Copy, Default)]
pub struct HighestIds([u128; 2]);

impl HighestIds {
    /// Returns whether `id` is greater than every recorded id of its kind.
    #[inline]
    pub fn is_above_recorded_ids(self, id: u128) -> bool {
        id > self.0[usize::from(id >> 64 == LOW_64_BITS_MASK)]
    }

    /// Records an id in the set.
    #[inline]
    pub fn record(&mut self, id: u128) {
        let highest = &mut self.0[usize::from(id >> 64 == LOW_64_BITS_MASK)];
        *highest = id.max(*highest);
    }

    /// Records all ids of another set.
    pub fn merge(&mut self, other: Self) {
        for id in other.0 {
            self.record(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_above_the_highest_of_its_kind_is_new() {
        let mut highest = HighestIds::default();
        for id in [7, bank_generated_transfer_id(Timestamp::new(5)).get()] {
            assert!(highest.is_above_recorded_ids(id));
            highest.record(id);
            assert!(
                !highest.is_above_recorded_ids(id)
                    && !highest.is_above_recorded_ids(id - 1)
                    && highest.is_above_recorded_ids(id + 1)
            );
        }
        assert!(highest.is_above_recorded_ids(8) && !highest.is_above_recorded_ids(7));
    }

    #[test]
    fn only_timestamp_derived_ids_are_reserved_for_the_bank() {
        for timestamp in [0, 1, TIMESTAMP_MAX.get()] {
            assert!(
                Originator::Client
                    .may_not_use_id(bank_generated_transfer_id(Timestamp::new(timestamp)).get())
            );
            assert!(
                !Originator::Bank.may_not_use_id(bank_generated_transfer_id(Timestamp::new(timestamp)).get())
            );
        }
        for unreserved in [
            0,
            1,
            u128::MAX,
            u128::MAX - 1,
            LOW_64_BITS_MASK,
            LOW_64_BITS_MASK << 63,
            LOW_64_BITS_MASK << 64 | 1 << 63,
        ] {
            assert!(!Originator::Client.may_not_use_id(unreserved), "{unreserved:x}");
        }
    }
}
