//! The value days of deposits, by which [`PaidInterest`] is known: one record for each deposit, in pages of their own.
//!
//! A day takes four to eight bytes, so a record has room for a hundred days and more. Where it has no more, its oldest days become one:
//! what is to count from an earlier day counts from the first that is remembered.
//!
//! **Invariant.** A record that is free is all zeros. Which are, and whose the others are, follows from the table.

use super::paid_interest::{PaidInterest, ValueDay, drawn, join_oldest};
use super::register::{narrow, wide};
use crate::pages::{PagedTable, per_page};
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// Bytes for the days of one deposit.
const ROOM: usize = 598;

/// A deposit's value days, packed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct PackedDays {
    opening: i128,
    idle: i128,
    /// The place of the deposit, plus one; zero where the record is free.
    of: u32,
    on: i32,
    /// How many bytes of `days` are used.
    len: u16,
    days: [u8; ROOM],
}

const _: () = assert!(size_of::<PackedDays>() == 640, "a record has no gaps, and lies on whole cache lines");

impl Default for PackedDays {
    fn default() -> Self {
        Self::new_zeroed()
    }
}

/// The pages of the table.
pub(crate) type PackedTable = PagedTable<PackedDays, { per_page::<PackedDays>() }>;

/// See the module.
#[derive(Default)]
pub(crate) struct ValueDays {
    pub(crate) table: PackedTable,
    /// By the place of a deposit.
    of_deposit: BTreeMap<u32, u32>,
    free: BTreeSet<u32>,
}

/// Adds a number, seven bits to a byte, the lowest first.
fn put(bytes: &mut Vec<u8>, mut number: u128) {
    while number >= 0x80 {
        let [low, ..] = number.to_le_bytes();
        bytes.push(low | 0x80);
        number >>= 7;
    }
    let [low, ..] = number.to_le_bytes();
    bytes.push(low);
}

/// Takes one off the front.
fn take(bytes: &mut &[u8]) -> Option<u128> {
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

/// An amount with its sign in the lowest bit, so that small ones are short.
fn folded(amount: i128) -> u128 {
    ((amount << 1) ^ (amount >> 127)).cast_unsigned()
}

fn unfolded(number: u128) -> i128 {
    (number >> 1).cast_signed() ^ (number & 1).cast_signed().wrapping_neg()
}

/// Each day by its distance from the one before, with two bits that say which of its amounts follow.
fn pack(days: &[ValueDay]) -> Vec<u8> {
    let (mut bytes, mut before) = (Vec::with_capacity(ROOM), 0_i32);
    for day in days {
        let distance = day.on.number().wrapping_sub(before).cast_unsigned();
        before = day.on.number();
        let has = u128::from(day.moved != 0) | (u128::from(day.posted != 0) << 1);
        put(&mut bytes, (u128::from(distance) << 2) | has);
        for amount in [day.moved, day.posted].into_iter().filter(|amount| *amount != 0) {
            put(&mut bytes, folded(amount));
        }
    }
    bytes
}

fn unpack(mut bytes: &[u8]) -> Option<Vec<ValueDay>> {
    let (mut days, mut before) = (Vec::new(), 0_i32);
    while !bytes.is_empty() {
        let head = take(&mut bytes)?;
        before = before.wrapping_add(u32::try_from(head >> 2).ok()?.cast_signed());
        let mut amount = |bit: u128| if head & bit == 0 { Some(0) } else { take(&mut bytes).map(unfolded) };
        let (moved, posted) = (amount(1)?, amount(2)?);
        days.push(ValueDay { on: Day::from_number(before)?, moved, posted });
    }
    Some(days)
}

impl PackedDays {
    fn of(at: u32, paid: &PaidInterest) -> Self {
        let mut days = paid.days.clone();
        let mut bytes = pack(&days);
        while bytes.len() > ROOM {
            join_oldest(&mut days);
            bytes = pack(&days);
        }
        let mut packed = Self {
            opening: paid.opening,
            idle: paid.idle,
            of: at.saturating_add(1),
            on: paid.on.number(),
            len: u16::try_from(bytes.len()).unwrap_or(u16::MAX),
            days: [0; ROOM],
        };
        packed.days[..bytes.len()].copy_from_slice(&bytes);
        packed
    }

    fn read(&self) -> Option<PaidInterest> {
        let days = unpack(self.days.get(..usize::from(self.len))?)?;
        let (on, taken_back) = (Day::from_number(self.on)?, Vec::new());
        Some(PaidInterest { days, on, opening: self.opening, idle: self.idle, taken_back })
    }
}

impl ValueDays {
    /// The table of a checkpoint, with what follows from it; nothing where a record makes no sense.
    pub(crate) fn restore(table: PackedTable) -> Option<Self> {
        let mut restored = Self { table, ..Self::default() };
        for (record, number) in restored.table.iter().zip(0_u32..) {
            match record.of.checked_sub(1) {
                Some(at) => {
                    record.read()?;
                    if restored.of_deposit.insert(at, number).is_some() {
                        return None;
                    }
                }
                None => {
                    restored.free.insert(number);
                }
            }
        }
        Some(restored)
    }

    pub(crate) fn has(&self, at: u32) -> bool {
        self.of_deposit.contains_key(&at)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.of_deposit.is_empty()
    }

    /// Whether every place is that of one of so many deposits.
    pub(crate) fn fits(&self, deposits: usize) -> bool {
        self.of_deposit.last_key_value().is_none_or(|(at, _)| wide(*at) < deposits)
    }

    fn record(&self, at: u32) -> Option<&PackedDays> {
        self.of_deposit.get(&at).map(|number| self.table.get(wide(*number)))
    }

    /// What of a deposit's balance earns nothing; `None` where its days are not followed.
    pub(crate) fn idle(&self, at: u32, balance: i128) -> Option<i128> {
        let PackedDays { opening, idle, .. } = self.record(at)?;
        Some(idle.saturating_sub(drawn(*idle, balance.saturating_sub(*opening))))
    }

    /// Whether a day is over for a deposit when another one begins.
    pub(crate) fn is_over(&self, at: u32, today: Day) -> bool {
        self.record(at).is_some_and(|record| record.on < today.number())
    }

    pub(crate) fn get(&self, at: u32) -> Option<PaidInterest> {
        self.record(at)?.read()
    }

    /// The first day that is remembered of a deposit.
    pub(crate) fn first_day(&self, at: u32) -> Option<Day> {
        self.get(at)?.days.first().map(|day| day.on)
    }

    /// Keeps what is known of a deposit.
    pub(crate) fn put(&mut self, at: u32, paid: &PaidInterest) {
        let record = PackedDays::of(at, paid);
        if let Some(number) = self.of_deposit.get(&at).copied().or_else(|| self.free.pop_first()) {
            *self.table.get_mut(wide(number)) = record;
            self.of_deposit.insert(at, number);
        } else {
            let number = narrow(self.table.push(record));
            self.of_deposit.insert(at, number);
        }
    }

    pub(crate) fn remove(&mut self, at: u32) {
        if let Some(number) = self.of_deposit.remove(&at) {
            *self.table.get_mut(wide(number)) = PackedDays::default();
            self.free.insert(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: i32) -> Day {
        Day::from_number(number).unwrap()
    }

    #[test]
    fn days_of_any_amounts_are_read_as_they_were_written() {
        let amounts = [0, 1, -1, 63, -64, 64, 300_000, -30_000_000, i128::MAX, i128::MIN];
        let days: Vec<ValueDay> = amounts
            .iter()
            .zip(amounts.iter().rev())
            .zip(1..)
            .map(|((moved, posted), number)| ValueDay {
                on: day(20_000 + number * number * number),
                moved: *moved,
                posted: *posted,
            })
            .collect();
        assert_eq!(unpack(&pack(&days)), Some(days));
        for cut in [&[0x80][..], &[5], &[6, 0x80], &[0xff; 30]] {
            assert_eq!(unpack(cut), None, "{cut:x?}");
        }
    }

    #[test]
    fn the_oldest_days_become_one_where_there_is_no_room() {
        let mut paid = PaidInterest::new(day(20_000), 1_000_000, 0);
        let mut all = ValueDays::default();
        for number in 20_001..22_000 {
            // What was posted the day before is withdrawn.
            paid.begin(day(number), 1_000_000);
            paid.post(day(number), 1_000_001, 1);
            all.put(7, &paid);
            let kept = all.get(7).unwrap();
            assert_eq!((kept.on, kept.opening, kept.idle), (paid.on, paid.opening, paid.idle));
            paid = kept;
        }
        assert!(paid.days.len() > 100, "{}", paid.days.len());
        let idle = paid.idle(1_000_000);
        assert_eq!(all.idle(7, 1_000_000), Some(idle));
        let nothing = super::super::paid_interest::ValueDateChange::default();
        assert_eq!(paid.corrected(1_000_000, &nothing, &[]).0.idle(1_000_000), idle);
    }

    #[test]
    fn records_of_closed_deposits_serve_others() {
        let paid = |amount| PaidInterest::new(day(20_000), amount, 0);
        let mut all = ValueDays::default();
        for at in 0..300 {
            all.put(at, &paid(i128::from(at)));
        }
        all.remove(5);
        all.remove(9);
        all.put(400, &paid(400));
        assert_eq!(all.table.len(), 300);
        let mut table = PackedTable::new();
        for record in all.table.iter() {
            table.push(*record);
        }
        let restored = ValueDays::restore(table).unwrap();
        assert_eq!((&restored.of_deposit, &restored.free), (&all.of_deposit, &all.free));
        assert_eq!(restored.get(400), Some(paid(400)));
        assert!(!restored.has(5) && !restored.fits(400) && restored.fits(401));
    }
}
