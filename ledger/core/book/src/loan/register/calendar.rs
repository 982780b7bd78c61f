//! Which loans change of themselves on which day: four bytes a loan, and no scan.
//!
//! A loan's record names the one day on which it wakes; the calendar lists, for each day, the loans that were ever to
//! wake on it. An entry whose loan wakes on another day by now is passed over. A day's loans are taken in the order
//! of their slots, so neither a restart nor the size of chunks changes what comes first.

use super::LoanSlot;
use fen_terms::Day;
use std::collections::BTreeMap;

/// The loans of one day.
#[derive(Default)]
struct DayBucket {
    /// Those not taken yet.
    slots: Vec<LoanSlot>,
    /// Whether they stand from the last slot to the first.
    is_sorted: bool,
}

/// See the module's words.
#[derive(Default)]
pub(crate) struct Calendar {
    days: BTreeMap<Day, DayBucket>,
}

impl Calendar {
    /// Notes that a loan wakes on a day.
    pub(crate) fn schedule(&mut self, day: Day, slot: LoanSlot) {
        let bucket = self.days.entry(day).or_default();
        bucket.slots.push(slot);
        bucket.is_sorted = false;
    }

    /// The first day on which a loan still wakes. `wakes_on` says when a loan really does.
    pub(crate) fn first_day(&mut self, wakes_on: impl Fn(LoanSlot) -> Option<Day>) -> Option<Day> {
        loop {
            let mut entry = self.days.first_entry()?;
            let day = *entry.key();
            let bucket = entry.get_mut();
            bucket.ensure_sorted();
            while bucket.slots.last().is_some_and(|slot| wakes_on(*slot) != Some(day)) {
                bucket.slots.pop();
            }
            if !bucket.slots.is_empty() {
                return Some(day);
            }
            entry.remove();
        }
    }

    /// Takes at most `room` loans that wake on a day off its page.
    pub(crate) fn take(
        &mut self,
        day: Day,
        limit: usize,
        wakes_on: impl Fn(LoanSlot) -> Option<Day>,
    ) -> Vec<LoanSlot> {
        let mut taken = Vec::new();
        let Some(bucket) = self.days.get_mut(&day) else { return taken };
        bucket.ensure_sorted();
        while taken.len() < limit
            && let Some(slot) = bucket.slots.pop()
        {
            if wakes_on(slot) == Some(day) && taken.last() != Some(&slot) {
                taken.push(slot);
            }
        }
        taken
    }
}

impl DayBucket {
    fn ensure_sorted(&mut self) {
        if !self.is_sorted {
            self.slots.sort_unstable_by(|a, b| b.cmp(a));
            self.is_sorted = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loans_are_taken_in_slot_order_skipping_rescheduled_ones() {
        let day = Day::from_ymd(2026, 3, 2).unwrap();
        let later = day.plus_days(3).unwrap();
        let mut calendar = Calendar::default();
        for slot in [4, 1, 3, 1, 2] {
            calendar.schedule(day, slot);
        }
        calendar.schedule(later, 3);
        let wakes_on = |slot| Some(if slot == 3 { later } else { day });
        assert_eq!(calendar.first_day(wakes_on), Some(day));
        assert_eq!(calendar.take(day, 2, wakes_on), [1, 2]);
        assert_eq!(calendar.take(day, 9, wakes_on), [4]);
        assert_eq!(calendar.first_day(wakes_on), Some(later));
        assert_eq!(calendar.take(later, 9, wakes_on), [3]);
        assert_eq!(calendar.first_day(wakes_on), None);
    }
}
