//! The bank's holiday calendar, and how a due date that falls on a non-business day is rolled.
//!
//! The calendar is part of the product and therefore of the book, so every replica rolls dates identically. A
//! loan keeps the calendar under which it was created.

use fen_terms::{Day, Weekday, named};

/// Maximum number of holidays in a product's calendar.
pub const HOLIDAYS_MAX: usize = 4_096;

named! {
    /// The business day convention for a due date that falls on a non-business day.
    Roll [3] {
        /// Rolls the due date to the next business day.
        Following, "following";
        /// Rolls the due date to the next business day if that is in the same month, otherwise to the previous one.
        ModifiedFollowing, "modified_following";
        /// Rolls the due date to the previous business day.
        Preceding, "preceding";
    }
}

/// All days of the week, starting with Monday, with their names in product definitions.
pub const WEEKDAYS: [(Weekday, &str); 7] = [
    (Weekday::Monday, "monday"),
    (Weekday::Tuesday, "tuesday"),
    (Weekday::Wednesday, "wednesday"),
    (Weekday::Thursday, "thursday"),
    (Weekday::Friday, "friday"),
    (Weekday::Saturday, "saturday"),
    (Weekday::Sunday, "sunday"),
];

/// A holiday calendar and its business day convention.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Holidays {
    /// The business day convention.
    pub roll: Roll,
    /// Days of the week that are not business days.
    pub weekend: Vec<Weekday>,
    /// Additional holidays, in ascending order.
    pub days_off: Vec<Day>,
    /// Weekend dates that are business days, in ascending order.
    pub working_days: Vec<Day>,
}

impl Holidays {
    /// Returns whether `day` is a business day.
    pub fn is_business_day(&self, day: Day) -> bool {
        if self.days_off.binary_search(&day).is_ok() {
            return false;
        }
        !self.weekend.contains(&day.weekday()) || self.working_days.binary_search(&day).is_ok()
    }

    /// Returns the rolled due date. The date is unchanged if it is a business day or the calendar's range
    /// ends first.
    pub fn rolled(&self, day: Day) -> Day {
        match self.roll {
            Roll::Following => self.roll_to_business_day(day, 1),
            Roll::Preceding => self.roll_to_business_day(day, -1),
            Roll::ModifiedFollowing => {
                let next = self.roll_to_business_day(day, 1);
                let (year, month, _) = day.ymd();
                let (rolled_year, rolled_month, _) = next.ymd();
                if (year, month) == (rolled_year, rolled_month) {
                    next
                } else {
                    self.roll_to_business_day(day, -1)
                }
            }
        }
    }

    /// Returns the first business day after a day.
    pub(crate) fn business_day_after(&self, day: Day) -> Day {
        day.plus_days(1).map_or(day, |next| self.roll_to_business_day(next, 1))
    }

    fn roll_to_business_day(&self, day: Day, step: i64) -> Day {
        let mut candidate = day;
        while !self.is_business_day(candidate) {
            let Some(next) = candidate.plus_days(step) else { return day };
            candidate = next;
        }
        candidate
    }

    /// Returns whether the lists are strictly ascending, as binary search requires.
    pub fn is_sorted(&self) -> bool {
        let is_ascending = |days: &[Day]| days.windows(2).all(|pair| pair[0] < pair[1]);
        is_ascending(&self.days_off) && is_ascending(&self.working_days)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    #[test]
    fn due_date_rolls_to_a_business_day() {
        let mut calendar = Holidays {
            roll: Roll::Following,
            weekend: vec![Weekday::Saturday, Weekday::Sunday],
            days_off: vec![parse_day("2026-10-01"), parse_day("2026-10-02")],
            working_days: vec![parse_day("2026-10-10")],
        };
        assert_eq!(
            calendar.rolled(parse_day("2026-10-01")),
            parse_day("2026-10-05"),
            "two holidays and a weekend"
        );
        assert_eq!(calendar.rolled(parse_day("2026-10-10")), parse_day("2026-10-10"), "a worked Saturday");
        calendar.roll = Roll::Preceding;
        assert_eq!(calendar.rolled(parse_day("2026-10-04")), parse_day("2026-09-30"));
        calendar.roll = Roll::ModifiedFollowing;
        assert_eq!(
            calendar.rolled(parse_day("2026-05-31")),
            parse_day("2026-05-29"),
            "must not roll into June"
        );
        assert_eq!(calendar.rolled(parse_day("2026-10-03")), parse_day("2026-10-05"));
    }
}
