//! A schedule of the loans whose state changes automatically on each day. It costs four bytes per loan and
//! avoids a scan.
//!
//! A loan's record holds only the next day on which day-end must process it. For each day, the calendar lists every
//! loan that was ever scheduled for it, and entries whose loan now has another processing day are skipped. A day's
//! loans are processed in slot order, so neither a restart nor the chunk size changes the order.

use super::LoanSlot;
use crate::cow::CowMap;
use fen_terms::Day;

/// The loans scheduled for one day.
#[derive(Clone, Default)]
struct LoansScheduledForDay {
    /// The day's scheduled loans that day-end has not taken yet.
    slots: Vec<LoanSlot>,
    /// Whether the slots are sorted in descending order.
    is_sorted: bool,
}

/// The day-end processing schedule of loans. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct LoanDayEndSchedule {
    days: CowMap<Day, LoansScheduledForDay>,
}

impl LoanDayEndSchedule {
    /// Schedules a loan for processing on a day.
    pub(crate) fn schedule(&mut self, day: Day, slot: LoanSlot) {
        let bucket = self.days.entry(day).or_default();
        bucket.slots.push(slot);
        bucket.is_sorted = false;
    }

    /// Returns the first day on which a loan is still scheduled. `next_processing_day` returns the day in a loan's
    /// record.
    pub(crate) fn first_day(&mut self, next_processing_day: impl Fn(LoanSlot) -> Option<Day>) -> Option<Day> {
        loop {
            let day = *self.days.keys().next()?;
            let bucket = self.days.get_mut(&day)?;
            bucket.ensure_sorted();
            while bucket.slots.last().is_some_and(|slot| next_processing_day(*slot) != Some(day)) {
                bucket.slots.pop();
            }
            if !bucket.slots.is_empty() {
                return Some(day);
            }
            self.days.remove(&day);
        }
    }

    /// Removes and returns at most `limit` loans that are scheduled for a day.
    pub(crate) fn take_loans_scheduled_on(
        &mut self,
        day: Day,
        limit: usize,
        next_processing_day: impl Fn(LoanSlot) -> Option<Day>,
    ) -> Vec<LoanSlot> {
        let mut taken = Vec::new();
        let Some(bucket) = self.days.get_mut(&day) else { return taken };
        bucket.ensure_sorted();
        while taken.len() < limit
            && let Some(slot) = bucket.slots.pop()
        {
            if next_processing_day(slot) == Some(day) && taken.last() != Some(&slot) {
                taken.push(slot);
            }
        }
        taken
    }
}

impl LoansScheduledForDay {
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
        let mut calendar = LoanDayEndSchedule::default();
        for slot in [4, 1, 3, 1, 2] {
            calendar.schedule(day, slot);
        }
        calendar.schedule(later, 3);
        let next_processing_day = |slot| Some(if slot == 3 { later } else { day });
        assert_eq!(calendar.first_day(next_processing_day), Some(day));
        assert_eq!(calendar.take_loans_scheduled_on(day, 2, next_processing_day), [1, 2]);
        assert_eq!(calendar.take_loans_scheduled_on(day, 9, next_processing_day), [4]);
        assert_eq!(calendar.first_day(next_processing_day), Some(later));
        assert_eq!(calendar.take_loans_scheduled_on(later, 9, next_processing_day), [3]);
        assert_eq!(calendar.first_day(next_processing_day), None);
    }
}
