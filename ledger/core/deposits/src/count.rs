//! The fraction of a year between two days, in additive ticks.
//!
//! Where day counts are not additive, a range is counted back from the end of its period: the ticks from its
//! first day to the end, less those from its last day to the end. Each amount thus accrues from its own date
//! to the period's end, regardless of other movements in between.

use fen_terms::day_count::whole_months;
use fen_terms::{Clock, Day, DayCount};

/// The number of ticks per year that makes a day a whole number of ticks in both common and leap years.
const ACT_ACT_TICKS_PER_YEAR: u32 = 365 * 366;

/// The convention for converting days to a fraction of a year.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum DepositDayCount {
    /// A day count convention. With 30-day months, whole months count as 30 days and partial months are
    /// counted by day of the month, treating the 31st as the 30th: 8 October to 31 December is 82 days.
    Days(DayCount),
    /// Whole months of 30 days plus the actual remaining days, in a 360-day year.
    Months,
}

impl DepositDayCount {
    /// Parses `months` or the name of a day count convention.
    pub fn from_name(name: &str) -> Option<DepositDayCount> {
        if name == "months" { Some(Self::Months) } else { DayCount::from_common_name(name).map(Self::Days) }
    }

    /// Returns the name used in input and output.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Days(count) => count.name(),
            Self::Months => "months",
        }
    }

    /// Returns whether a calendar year counts as exactly one year, regardless of its number of days.
    pub(crate) const fn has_exact_years(self) -> bool {
        match self {
            Self::Days(
                DayCount::ActualActual
                | DayCount::Thirty360
                | DayCount::Thirty365
                | DayCount::BondBasis
                | DayCount::EurobondBasis,
            )
            | Self::Months => true,
            Self::Days(DayCount::Actual365 | DayCount::Actual360 | DayCount::Actual364) => false,
        }
    }

    /// Returns the number of ticks in a year.
    pub(crate) const fn ticks_per_year(self) -> u32 {
        match self {
            Self::Days(DayCount::ActualActual) => ACT_ACT_TICKS_PER_YEAR,
            Self::Days(DayCount::Actual365 | DayCount::Thirty365) => 365,
            Self::Days(DayCount::Actual364) => 364,
            Self::Days(
                DayCount::Actual360 | DayCount::Thirty360 | DayCount::BondBasis | DayCount::EurobondBasis,
            )
            | Self::Months => 360,
        }
    }

    /// Returns the ticks in a number of days that are not tied to specific dates.
    pub(crate) fn days_to_ticks(self, days: u16) -> i64 {
        let ticks = match self {
            Self::Days(DayCount::ActualActual) => 366,
            Self::Days(
                DayCount::Actual365
                | DayCount::Actual364
                | DayCount::Actual360
                | DayCount::Thirty365
                | DayCount::Thirty360
                | DayCount::BondBasis
                | DayCount::EurobondBasis,
            )
            | Self::Months => 1,
        };
        i64::from(days) * ticks
    }

    /// Returns the number of days that the ticks between two dates represent.
    pub(crate) fn ticks_to_days(self, from: Day, to: Day, ticks: i64) -> i64 {
        if self == Self::Days(DayCount::ActualActual) { i64::from(from.days_until(to)) } else { ticks }
    }

    /// Returns the numerator of the year fraction from `from` to `to`, within a period ending on `end`, for a
    /// deposit opened on `opened_on`.
    pub(crate) fn year_fraction_numerator(self, from: Day, to: Day, end: Day, opened_on: Day) -> i64 {
        match self {
            Self::Days(DayCount::Actual365 | DayCount::Actual360 | DayCount::Actual364) => {
                i64::from(from.days_until(to))
            }
            Self::Days(DayCount::ActualActual) => Clock::DaysOfYears.at(to) - Clock::DaysOfYears.at(from),
            Self::Days(DayCount::Thirty360 | DayCount::Thirty365 | DayCount::EurobondBasis) => {
                day_number_30_360(to) - day_number_30_360(from)
            }
            Self::Days(DayCount::BondBasis) => {
                let ticks_to_end = |day| DayCount::BondBasis.year_fraction(day, end).numerator;
                ticks_to_end(from).cast_signed() - ticks_to_end(to).cast_signed()
            }
            Self::Months => {
                let ticks_to_end = |day| day_count_by_whole_months(opened_on, day, end).cast_signed();
                ticks_to_end(from) - ticks_to_end(to)
            }
        }
    }
}

/// Counts whole months as 30 days, plus the remaining days. For a deposit opened on a 31st, one month end to
/// the next is a whole month, even though 28 February to 31 March is longer.
fn day_count_by_whole_months(opened_on: Day, from: Day, to: Day) -> u64 {
    if opened_on <= from {
        let (before, odd_before, _) = whole_months(opened_on, from);
        let (all, odd, _) = whole_months(opened_on, to);
        if odd_before == 0 && odd == 0 {
            return (all - before) * 30;
        }
    }
    let (months, odd_days, _) = whole_months(from, to);
    months * 30 + odd_days
}

/// Converts a date to a day number with 30-day months, treating the 31st as the 30th.
fn day_number_30_360(day: Day) -> i64 {
    let (year, month, day) = day.ymd();
    i64::from(year) * 360 + i64::from(month) * 30 + i64::from(day.min(30))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn year_fraction_ticks(count: &str, from: &str, to: &str) -> i64 {
        let day = |text| Day::parse(text).unwrap();
        DepositDayCount::from_name(count).unwrap().year_fraction_numerator(
            day(from),
            day(to),
            day(to),
            day(from),
        )
    }

    #[test]
    fn months_have_thirty_days() {
        // geldmarie.at, "Zinsberechnung Sparbuch".
        assert_eq!(year_fraction_ticks("30/360", "2025-10-08", "2025-12-31"), 82);
        // rhetos.de, "Kalender für Zinsrechnung", except for its treatment of the end of February.
        assert_eq!(year_fraction_ticks("30/360", "2001-01-10", "2001-03-01"), 51);
        assert_eq!(year_fraction_ticks("30/360", "2025-01-31", "2025-02-28"), 28);
        assert_eq!(year_fraction_ticks("months", "2025-01-31", "2025-02-28"), 30);
        assert_eq!(year_fraction_ticks("months", "2025-01-31", "2025-03-31"), 60);
        assert_eq!(year_fraction_ticks("months", "2025-01-15", "2025-04-03"), 60 + 19);
        assert_eq!(year_fraction_ticks("30a/360", "2025-01-15", "2025-01-31"), 16);
        assert_eq!(year_fraction_ticks("30e/360", "2025-01-15", "2025-01-31"), 15);
    }

    #[test]
    fn periods_from_a_31st_are_whole_months() {
        let day = |text| Day::parse(text).unwrap();
        let (opened_on, february, may) = (day("2013-05-31"), day("2014-02-28"), day("2014-05-31"));
        assert_eq!(DepositDayCount::Months.year_fraction_numerator(february, may, may, opened_on), 90);
        assert_eq!(DepositDayCount::Months.year_fraction_numerator(february, may, may, february), 93);
    }

    #[test]
    fn actual_days_are_counted_in_their_years() {
        assert_eq!(year_fraction_ticks("act/365", "2023-12-31", "2024-03-01"), 61);
        assert_eq!(year_fraction_ticks("act/act", "2023-12-31", "2024-03-01"), 366 + 60 * 365);
        assert_eq!(
            year_fraction_ticks("act/act", "2024-01-01", "2025-01-01"),
            i64::from(ACT_ACT_TICKS_PER_YEAR)
        );
    }

    #[test]
    fn subranges_add_up_to_the_whole_range() {
        let day = |text| Day::parse(text).unwrap();
        let (from, middle, end) = (day("2025-01-31"), day("2025-02-20"), day("2025-04-05"));
        for name in ["act/365", "act/act", "30/360", "30/365", "30a/360", "30e/360", "months"] {
            let count = DepositDayCount::from_name(name).unwrap();
            let parts = count.year_fraction_numerator(from, middle, end, from)
                + count.year_fraction_numerator(middle, end, end, from);
            assert_eq!(parts, count.year_fraction_numerator(from, end, end, from), "{name}");
            assert_eq!(count.name(), name);
        }
    }
}
