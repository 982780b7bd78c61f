//! The overdrawn days of savings accounts whose interest has already been posted.
//!
//! Closing balances are discarded once their interest is posted. A transfer whose value date is moved into
//! those days earns interest only on the part that is above zero, so the negative balances are retained.
//!
//! **Limits.** At most [`OVERDRAWN_RANGES_MAX`] ranges of days are retained for each deposit, and none from before
//! behaviour version 6.

use crate::codec::{FieldReader, FieldWriter};
use crate::cow::CowMap;
use crate::layout;
use fen_terms::Day;

/// The maximum number of ranges for each deposit.
const OVERDRAWN_RANGES_MAX: usize = 100;

/// Consecutive days with the same negative closing balance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct OverdrawnRange {
    pub(crate) from: Day,
    /// The first day after the range.
    pub(crate) to: Day,
    pub(crate) balance: i128,
}

/// The overdrawn ranges by deposit index, oldest first.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct PastOverdrafts(CowMap<u32, Vec<OverdrawnRange>>);

impl PastOverdrafts {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a deposit's ranges.
    pub(crate) fn ranges_of(&self, index: u32) -> &[OverdrawnRange] {
        self.0.get(&index).map_or(&[], Vec::as_slice)
    }

    /// Returns whether ranges from this day on may have been discarded.
    pub(crate) fn may_lack_overdraft_history(&self, index: u32, from: Day) -> bool {
        let ranges = self.ranges_of(index);
        ranges.len() >= OVERDRAWN_RANGES_MAX && ranges.first().is_some_and(|oldest| from < oldest.from)
    }

    /// Retains the overdrawn days of a period, given the closing balance from each day on.
    pub(crate) fn record_overdrawn_days(
        &mut self,
        index: u32,
        balances: &[(Day, i128)],
        (first, end): (Day, Day),
    ) {
        let ends = balances.iter().skip(1).map(|(on, _)| *on).chain([Day::MAX]);
        for ((from, balance), to) in balances.iter().zip(ends) {
            self.record_range(
                index,
                OverdrawnRange { from: first.max(*from), to: end.min(to), balance: *balance },
            );
        }
    }

    /// Appends a range if it has any days and its balance is negative.
    fn record_range(&mut self, index: u32, range: OverdrawnRange) {
        if range.balance >= 0 || range.from >= range.to {
            return;
        }
        let ranges = self.0.entry(index).or_default();
        if let Some(last) =
            ranges.last_mut().filter(|last| (last.to, last.balance) == (range.from, range.balance))
        {
            last.to = range.to;
            return;
        }
        if ranges.len() >= OVERDRAWN_RANGES_MAX {
            ranges.remove(0);
        }
        ranges.push(range);
    }

    /// Adds an amount to the retained balances of a range of days.
    pub(crate) fn adjust_past_balances(&mut self, index: u32, (from, to): (Day, Day), amount: i128) {
        for range in self.0.remove(&index).unwrap_or_default() {
            let (first, end) = (from.clamp(range.from, range.to), to.clamp(range.from, range.to));
            for (from, to, change) in [(range.from, first, 0), (first, end, amount), (end, range.to, 0)] {
                self.record_range(
                    index,
                    OverdrawnRange { from, to, balance: range.balance.saturating_add(change) },
                );
            }
        }
    }

    /// Discards a deposit's ranges.
    pub(crate) fn clear(&mut self, index: u32) {
        self.0.remove(&index);
    }

    pub(crate) fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.0);
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        reader
            .map(|reader| {
                Some((reader.u32()?, reader.list(OVERDRAWN_RANGES_MAX, FieldReader::get::<OverdrawnRange>)?))
            })
            .map(Self)
    }
}

layout!(OverdrawnRange { from, to, balance } if |range| range.from < range.to);

#[cfg(test)]
mod tests {
    use super::*;

    fn overdrawn_range(from: i32, to: i32, balance: i128) -> OverdrawnRange {
        OverdrawnRange { from: Day::from_number(from).unwrap(), to: Day::from_number(to).unwrap(), balance }
    }

    #[test]
    fn overdrawn_ranges_are_split_bounded_and_restored() {
        let mut overdrafts = PastOverdrafts::default();
        overdrafts.record_range(1, overdrawn_range(10, 20, -500));
        overdrafts.record_range(1, overdrawn_range(20, 30, -100));
        overdrafts.adjust_past_balances(
            1,
            (overdrawn_range(15, 25, 0).from, overdrawn_range(15, 25, 0).to),
            100,
        );
        assert_eq!(
            overdrafts.ranges_of(1),
            [overdrawn_range(10, 15, -500), overdrawn_range(15, 20, -400), overdrawn_range(25, 30, -100)]
        );
        assert!(!overdrafts.may_lack_overdraft_history(1, Day::MIN));
        for day in 0..200 {
            overdrafts.record_range(2, overdrawn_range(2 * day, 2 * day + 1, -1));
        }
        assert_eq!(overdrafts.ranges_of(2).len(), OVERDRAWN_RANGES_MAX);
        assert!(overdrafts.may_lack_overdraft_history(2, Day::MIN));
        let mut writer = FieldWriter::default();
        overdrafts.write(&mut writer);
        assert_eq!(PastOverdrafts::read(&mut FieldReader::new(&writer.bytes)), Some(overdrafts));
    }
}
