//! The day through which the directory requires every shard to close.
//!
//! **Invariant.** The reconciler completes a day-end once its day is recorded, so only a day that the shards accept may be
//! recorded. Releases up to 0.3.0 also recorded rejected days; the reconciler replaces such a day with a shard's own.

use super::Directory;
use fen_book::loan::day_end::DAYS_PER_DAY_END_MAX;
use fen_book::loan::status::LoanStatus;
use fen_book::{Behaviour, BusinessDate};

/// Returns whether one day-end cannot get from `business_date` to the end of `through`.
pub fn is_too_far_ahead(business_date: i32, through: i32) -> bool {
    i64::from(through) - i64::from(business_date) >= DAYS_PER_DAY_END_MAX
}

/// Returns the status with which a shard with this business date rejects a day-end through an open day.
pub fn day_end_rejection(business_date: Option<BusinessDate>, through: BusinessDate) -> Option<LoanStatus> {
    if through.day().and_then(|day| day.plus_days(1)).is_none() {
        return Some(LoanStatus::DateOutOfRange);
    }
    let is_too_far = business_date.is_some_and(|date| is_too_far_ahead(date.get(), through.get()));
    is_too_far.then_some(LoanStatus::DayMustFollowBusinessDate)
}

impl Directory {
    /// Returns whether recording `through` would replace a day that a shard which has just closed `through` rejects.
    pub(crate) fn replaces_rejected_closed_day(&self, through: i32) -> bool {
        Behaviour::new(self.behaviour_version).drops_rejected_closed_day()
            && self.last_closed_day.is_some_and(|day| is_too_far_ahead(through.saturating_add(1), day))
    }

    /// Records a day-end. An earlier day than the recorded one has no effect, unless it replaces a rejected day.
    pub(super) fn record_closed_day(&mut self, through: i32) {
        if self.replaces_rejected_closed_day(through) {
            self.last_closed_day = Some(through);
            // The upgrade has copied the rejected day.
            self.last_gross_clearing_day = self.last_gross_clearing_day.min(Some(through));
        } else {
            self.last_closed_day = self.last_closed_day.max(Some(through));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_end_is_rejected_beyond_the_calendar_or_the_maximum_number_of_days() {
        for (date, through, expected) in [
            (Some(100), 3_759, None),
            (Some(100), 3_760, Some(LoanStatus::DayMustFollowBusinessDate)),
            (None, 3_760, None),
            (None, i32::MAX, Some(LoanStatus::DateOutOfRange)),
            (Some(100), i32::MIN, Some(LoanStatus::DateOutOfRange)),
        ] {
            assert_eq!(day_end_rejection(date.map(BusinessDate::new), BusinessDate::new(through)), expected);
        }
    }

    #[test]
    fn closed_day_decreases_only_from_a_rejected_day_at_version_6() {
        for (behaviour_version, recorded, expected) in [(5, 3_760, 3_760), (6, 3_759, 3_759), (6, 3_760, 99)]
        {
            let mut directory = Directory {
                behaviour_version,
                last_closed_day: Some(recorded),
                last_gross_clearing_day: Some(recorded),
                ..Directory::default()
            };
            directory.record_closed_day(99);
            assert_eq!(directory.last_closed_day, Some(expected));
            assert_eq!(directory.last_gross_clearing_day, Some(expected));
        }
    }
}
