//! Per-day value date history of deposits, from which [`NonEarningInterestState`] is restored. One record per deposit,
//! in a separate paged table.
//!
//! A day takes four to eight bytes, so a record holds a hundred days or more. When it is full, its oldest
//! days are merged, and any earlier value date is treated as the first retained day.
//!
//! **Invariant.** A free record is all zeros. The free list and the owner of each record are derived from the
//! table.

use super::paid_interest::{
    DailyNetMovement, NonEarningInterestState, merge_two_oldest_days, non_earning_interest_drawn,
};
use crate::cow::{CowMap, CowSet};
use crate::index::{to_u32, to_usize};
use crate::pages::{PagedTable, per_page};
use fen_terms::Day;
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// Bytes available for one deposit's days.
const ENCODED_MOVEMENTS_BYTES_MAX: usize = 598;

/// A deposit's value days in packed form.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct PackedNonEarningInterest {
    /// The opening balance of the current day, including interest posted since.
    opening_balance: i128,
    /// The part of the opening balance that does not earn interest.
    non_earning_interest: i128,
    /// The deposit's index plus one, or zero if the record is free.
    deposit_link: u32,
    /// The day whose movements are currently being tracked, as a day number.
    current_day: i32,
    /// Number of bytes used in `encoded_movements`.
    encoded_len: u16,
    encoded_movements: [u8; ENCODED_MOVEMENTS_BYTES_MAX],
}

const _: () = assert!(
    size_of::<PackedNonEarningInterest>() == 640,
    "a record has no padding and fills whole cache lines"
);

impl Default for PackedNonEarningInterest {
    fn default() -> Self {
        Self::new_zeroed()
    }
}

/// The paged table of [`PackedNonEarningInterest`] records.
pub(crate) type PackedNonEarningInterestTable =
    PagedTable<PackedNonEarningInterest, { per_page::<PackedNonEarningInterest>() }>;

/// The value days of all deposits. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct NonEarningInterestStore {
    pub(crate) table: PackedNonEarningInterestTable,
    /// Record numbers by deposit index.
    by_deposit: CowMap<u32, u32>,
    free_records: CowSet<u32>,
}

/// Appends a varint: seven bits per byte, least significant first.
fn write_varint(bytes: &mut Vec<u8>, mut number: u128) {
    while number >= 0x80 {
        let [low, ..] = number.to_le_bytes();
        bytes.push(low | 0x80);
        number >>= 7;
    }
    let [low, ..] = number.to_le_bytes();
    bytes.push(low);
}

/// Reads a varint from the front of `bytes`.
fn read_varint(bytes: &mut &[u8]) -> Option<u128> {
    let mut number = 0_u128;
    for shift in (0_u32..128).step_by(7) {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u128::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

/// Zigzag-encodes an amount: the sign goes in the lowest bit, so small magnitudes are short.
fn zigzag_encode(amount: i128) -> u128 {
    ((amount << 1) ^ (amount >> 127)).cast_unsigned()
}

fn zigzag_decode(number: u128) -> i128 {
    (number >> 1).cast_signed() ^ (number & 1).cast_signed().wrapping_neg()
}

/// Encodes each day as the delta from the previous day, with two bits that indicate which of its amounts
/// follow.
fn encode_days(days: &[DailyNetMovement]) -> Vec<u8> {
    let (mut bytes, mut previous) = (Vec::with_capacity(ENCODED_MOVEMENTS_BYTES_MAX), 0_i32);
    for day in days {
        let delta = day.value_date.number().wrapping_sub(previous).cast_unsigned();
        previous = day.value_date.number();
        let presence_bits =
            u128::from(day.net_movement != 0) | (u128::from(day.net_interest_posted != 0) << 1);
        write_varint(&mut bytes, (u128::from(delta) << 2) | presence_bits);
        for amount in [day.net_movement, day.net_interest_posted].into_iter().filter(|amount| *amount != 0) {
            write_varint(&mut bytes, zigzag_encode(amount));
        }
    }
    bytes
}

fn decode_days(mut bytes: &[u8]) -> Option<Vec<DailyNetMovement>> {
    let (mut days, mut previous) = (Vec::new(), 0_i32);
    while !bytes.is_empty() {
        let header = read_varint(&mut bytes)?;
        previous = previous.wrapping_add(u32::try_from(header >> 2).ok()?.cast_signed());
        let mut amount =
            |bit: u128| if header & bit == 0 { Some(0) } else { read_varint(&mut bytes).map(zigzag_decode) };
        let (moved, net_interest_posted) = (amount(1)?, amount(2)?);
        days.push(DailyNetMovement {
            value_date: Day::from_number(previous)?,
            net_movement: moved,
            net_interest_posted,
        });
    }
    Some(days)
}

impl PackedNonEarningInterest {
    fn from_state(index: u32, paid: &NonEarningInterestState) -> Self {
        let mut days = paid.daily_movements.clone();
        let mut bytes = encode_days(&days);
        while bytes.len() > ENCODED_MOVEMENTS_BYTES_MAX {
            merge_two_oldest_days(&mut days);
            bytes = encode_days(&days);
        }
        let mut packed = Self {
            opening_balance: paid.opening_balance,
            non_earning_interest: paid.non_earning_interest,
            deposit_link: index.saturating_add(1),
            current_day: paid.current_day.number(),
            encoded_len: u16::try_from(bytes.len()).unwrap_or(u16::MAX),
            encoded_movements: [0; ENCODED_MOVEMENTS_BYTES_MAX],
        };
        packed.encoded_movements[..bytes.len()].copy_from_slice(&bytes);
        packed
    }

    fn read(&self) -> Option<NonEarningInterestState> {
        let daily_movements = decode_days(self.encoded_movements.get(..usize::from(self.encoded_len))?)?;
        let (current_day, reversals) = (Day::from_number(self.current_day)?, Vec::new());
        Some(NonEarningInterestState {
            daily_movements,
            current_day,
            opening_balance: self.opening_balance,
            non_earning_interest: self.non_earning_interest,
            reversals,
        })
    }
}

impl NonEarningInterestStore {
    /// Restores from a checkpoint's table and rebuilds the derived indexes. Returns `None` if a record is
    /// invalid.
    pub(crate) fn restore(table: PackedNonEarningInterestTable) -> Option<Self> {
        let mut restored = Self { table, ..Self::default() };
        for (record, number) in restored.table.iter().zip(0_u32..) {
            match record.deposit_link.checked_sub(1) {
                Some(index) => {
                    record.read()?;
                    if restored.by_deposit.insert(index, number).is_some() {
                        return None;
                    }
                }
                None => {
                    restored.free_records.insert(number);
                }
            }
        }
        Some(restored)
    }

    pub(crate) fn contains(&self, index: u32) -> bool {
        self.by_deposit.contains_key(&index)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_deposit.is_empty()
    }

    /// Returns whether every deposit index is less than `deposits`.
    pub(crate) fn indexes_in_bounds(&self, deposits: usize) -> bool {
        self.by_deposit.last_key_value().is_none_or(|(index, _)| to_usize(*index) < deposits)
    }

    fn packed_record(&self, index: u32) -> Option<&PackedNonEarningInterest> {
        self.by_deposit.get(&index).map(|number| self.table.get(to_usize(*number)))
    }

    /// Returns the part of a deposit's balance that earns no interest, or `None` if its days are not tracked.
    pub(crate) fn non_earning_amount(&self, index: u32, balance: i128) -> Option<i128> {
        let PackedNonEarningInterest { opening_balance, non_earning_interest, .. } =
            self.packed_record(index)?;
        Some(non_earning_interest.saturating_sub(non_earning_interest_drawn(
            *non_earning_interest,
            balance.saturating_sub(*opening_balance),
        )))
    }

    /// Returns whether the deposit's current day is earlier than `today`.
    pub(crate) fn has_day_ended(&self, index: u32, today: Day) -> bool {
        self.packed_record(index).is_some_and(|record| record.current_day < today.number())
    }

    pub(crate) fn get(&self, index: u32) -> Option<NonEarningInterestState> {
        self.packed_record(index)?.read()
    }

    /// Returns the first retained day of a deposit.
    pub(crate) fn first_day(&self, index: u32) -> Option<Day> {
        self.get(index)?.daily_movements.first().map(|day| day.value_date)
    }

    /// Stores a deposit's state.
    pub(crate) fn insert(&mut self, index: u32, paid: &NonEarningInterestState) {
        let record = PackedNonEarningInterest::from_state(index, paid);
        if let Some(number) = self.by_deposit.get(&index).copied().or_else(|| self.free_records.pop_first()) {
            *self.table.get_mut(to_usize(number)) = record;
            self.by_deposit.insert(index, number);
        } else {
            let number = to_u32(self.table.push(record));
            self.by_deposit.insert(index, number);
        }
    }

    pub(crate) fn remove(&mut self, index: u32) {
        if let Some(number) = self.by_deposit.remove(&index) {
            *self.table.get_mut(to_usize(number)) = PackedNonEarningInterest::default();
            self.free_records.insert(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day_from_number(number: i32) -> Day {
        Day::from_number(number).unwrap()
    }

    #[test]
    fn packed_value_days_round_trip_for_any_amount() {
        let amounts = [0, 1, -1, 63, -64, 64, 300_000, -30_000_000, i128::MAX, i128::MIN];
        let days: Vec<DailyNetMovement> = amounts
            .iter()
            .zip(amounts.iter().rev())
            .zip(1..)
            .map(|((moved, posted), number)| DailyNetMovement {
                value_date: day_from_number(20_000 + number * number * number),
                net_movement: *moved,
                net_interest_posted: *posted,
            })
            .collect();
        assert_eq!(decode_days(&encode_days(&days)), Some(days));
        for truncated in [&[0x80][..], &[5], &[6, 0x80], &[0xff; 30]] {
            assert_eq!(decode_days(truncated), None, "{truncated:x?}");
        }
    }

    #[test]
    fn oldest_days_are_merged_when_record_is_full() {
        let mut paid = NonEarningInterestState::new(day_from_number(20_000), 1_000_000, 0);
        let mut all = NonEarningInterestStore::default();
        for number in 20_001..22_000 {
            // Withdraws the interest that was posted the day before.
            paid.advance_to_day(day_from_number(number), 1_000_000);
            paid.record_posted_interest(day_from_number(number), 1_000_001, 1);
            all.insert(7, &paid);
            let stored = all.get(7).unwrap();
            assert_eq!(
                (stored.current_day, stored.opening_balance, stored.non_earning_interest),
                (paid.current_day, paid.opening_balance, paid.non_earning_interest)
            );
            paid = stored;
        }
        assert!(paid.daily_movements.len() > 100, "{}", paid.daily_movements.len());
        let non_earning_interest = paid.non_earning_amount(1_000_000);
        assert_eq!(all.non_earning_amount(7, 1_000_000), Some(non_earning_interest));
        let no_change = super::super::paid_interest::ValueDateChange::default();
        assert_eq!(
            paid.with_value_date_change(1_000_000, &no_change, &[]).0.non_earning_amount(1_000_000),
            non_earning_interest
        );
    }

    #[test]
    fn records_of_closed_deposits_are_reused() {
        let paid = |amount| NonEarningInterestState::new(day_from_number(20_000), amount, 0);
        let mut all = NonEarningInterestStore::default();
        for index in 0..300 {
            all.insert(index, &paid(i128::from(index)));
        }
        all.remove(5);
        all.remove(9);
        all.insert(400, &paid(400));
        assert_eq!(all.table.len(), 300);
        let mut table = PackedNonEarningInterestTable::new();
        for record in all.table.iter() {
            table.push(*record);
        }
        let restored = NonEarningInterestStore::restore(table).unwrap();
        assert_eq!((&restored.by_deposit, &restored.free_records), (&all.by_deposit, &all.free_records));
        assert_eq!(restored.get(400), Some(paid(400)));
        assert!(!restored.contains(5) && !restored.indexes_in_bounds(400) && restored.indexes_in_bounds(401));
    }
}
