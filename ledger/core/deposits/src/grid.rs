//! Period end dates, either by the calendar or counted from a deposit's opening date.

use crate::terms::{Compounding, PostingEvery};
use fen_terms::Day;
use fen_terms::day::days_in_month;
use fen_terms::day_count::whole_months;

/// A sequence of consecutive periods of whole months.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct MonthlyPeriodGrid {
    /// Months per period.
    pub(crate) months: u8,
    pub(crate) anchor: PeriodAnchor,
    /// The month in which the year ends, for calendar periods.
    pub(crate) year_ends_in: u8,
}

/// The reference for period starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PeriodAnchor {
    /// Periods start on the day of the month on which the deposit was opened.
    Opening(Day),
    /// Periods start after this day of the month, for example in months 3, 6, 9 and 12 for quarters.
    Calendar { last_day: u8 },
}

impl MonthlyPeriodGrid {
    /// Returns the end of the period that contains `day`, which is the first day of the next period. Returns
    /// `None` beyond the supported date range.
    pub(crate) fn end_after(self, day: Day) -> Option<Day> {
        let months = i32::from(self.months);
        match self.anchor {
            PeriodAnchor::Opening(opening) => {
                let elapsed_months = i32::try_from(whole_months(opening, day).0).ok()?;
                opening.plus_months((elapsed_months / months + 1) * months)
            }
            PeriodAnchor::Calendar { last_day } => {
                let (year, month, _) = day.ymd();
                // The period length divides a year, so a period ends in the next month that is a multiple of
                // that length, counted from the year end.
                let shift = u32::from(self.year_ends_in % self.months);
                let months = u32::from(self.months);
                let last = (month + months - shift).next_multiple_of(months) + shift - months;
                let end_in = |year: i32, month: u32| {
                    let (year, month) = if month > 12 { (year + 1, month - 12) } else { (year, month) };
                    let days = u32::from(last_day).min(days_in_month(year, month));
                    Day::from_ymd(year, month, 1)?.plus_days(i64::from(days))
                };
                let end = end_in(year, last).filter(|end| *end > day);
                end.or_else(|| end_in(year, last + u32::from(self.months)))
            }
        }
    }
}

/// Returns the end of the week that contains `day`: the next Monday for calendar weeks, or a whole number of
/// weeks after the opening date.
pub(crate) fn week_end_after(anchor: PeriodAnchor, day: Day) -> Option<Day> {
    let week_start = match anchor {
        PeriodAnchor::Opening(opening) => opening,
        // A Monday.
        PeriodAnchor::Calendar { .. } => Day::from_ymd(1970, 1, 5)?,
    };
    day.plus_days(7 - i64::from(week_start.days_until(day)).rem_euclid(7))
}

/// Returns the first day of the month that contains `day`.
pub(crate) fn first_of_month(day: Day) -> Day {
    let (year, month, _) = day.ymd();
    Day::from_ymd(year, month, 1).unwrap_or(day)
}

impl PostingEvery {
    /// Returns the months per period, or `None` if the period is not measured in months.
    pub(crate) const fn months_per_period(self) -> Option<u8> {
        match self {
            Self::Month => Some(1),
            Self::Quarter => Some(3),
            Self::HalfYear => Some(6),
            Self::Year => Some(12),
            Self::End | Self::Day | Self::Week => None,
        }
    }
}

impl Compounding {
    /// Returns the months per period, or `None` if the period is not measured in months.
    pub(crate) const fn months(self) -> Option<u8> {
        match self {
            Self::Monthly => Some(1),
            Self::Quarterly => Some(3),
            Self::HalfYearly => Some(6),
            Self::Yearly => Some(12),
            Self::None | Self::Daily | Self::WhenPosted => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period_end_dates(grid: MonthlyPeriodGrid, from: &str, count: usize) -> Vec<String> {
        let first = Day::parse(from).unwrap();
        let ends = core::iter::successors(Some(first), |day| grid.end_after(*day));
        ends.skip(1).take(count).map(|day| day.to_string()).collect()
    }

    #[test]
    fn calendar_periods_end_on_the_configured_day() {
        let grid = |months, last_day| MonthlyPeriodGrid {
            months,
            anchor: PeriodAnchor::Calendar { last_day },
            year_ends_in: 12,
        };
        assert_eq!(
            period_end_dates(grid(3, 20), "2026-01-05", 3),
            ["2026-03-21", "2026-06-21", "2026-09-21"]
        );
        assert_eq!(period_end_dates(grid(3, 20), "2026-03-21", 1), ["2026-06-21"]);
        assert_eq!(period_end_dates(grid(3, 20), "2026-03-20", 1), ["2026-03-21"]);
        assert_eq!(period_end_dates(grid(12, 31), "2026-01-01", 2), ["2027-01-01", "2028-01-01"]);
        assert_eq!(
            period_end_dates(grid(1, 30), "2026-01-31", 3),
            ["2026-03-01", "2026-03-31", "2026-05-01"]
        );
        assert_eq!(period_end_dates(grid(6, 31), "2200-07-01", 1), Vec::<String>::new());
    }

    #[test]
    fn a_posting_year_ends_in_any_month() {
        let grid = |months, year_ends_in| MonthlyPeriodGrid {
            months,
            anchor: PeriodAnchor::Calendar { last_day: 31 },
            year_ends_in,
        };
        assert_eq!(period_end_dates(grid(12, 3), "2026-01-05", 2), ["2026-04-01", "2027-04-01"]);
        assert_eq!(period_end_dates(grid(12, 3), "2026-04-01", 1), ["2027-04-01"]);
        assert_eq!(
            period_end_dates(grid(3, 2), "2026-01-05", 5),
            ["2026-03-01", "2026-06-01", "2026-09-01", "2026-12-01", "2027-03-01"]
        );
        assert_eq!(period_end_dates(grid(6, 3), "2026-10-01", 1), ["2027-04-01"]);
        assert_eq!(period_end_dates(grid(1, 3), "2026-12-31", 1), ["2027-01-01"]);
    }

    #[test]
    fn weeks_end_on_sundays_or_count_from_the_opening() {
        let day = |text| Day::parse(text).unwrap();
        let calendar = PeriodAnchor::Calendar { last_day: 31 };
        // 5 January 2026 is a Monday.
        for (from, to) in
            [("2026-01-05", "2026-01-12"), ("2026-01-11", "2026-01-12"), ("2026-01-12", "2026-01-19")]
        {
            assert_eq!(week_end_after(calendar, day(from)), Some(day(to)));
        }
        assert_eq!(
            week_end_after(PeriodAnchor::Opening(day("2026-01-07")), day("2026-01-14")),
            Some(day("2026-01-21"))
        );
    }

    #[test]
    fn periods_from_opening_keep_the_day_of_month() {
        let opened = |text| PeriodAnchor::Opening(Day::parse(text).unwrap());
        let grid = |months, opening| MonthlyPeriodGrid { months, anchor: opened(opening), year_ends_in: 12 };
        assert_eq!(
            period_end_dates(grid(1, "2026-01-31"), "2026-01-31", 3),
            ["2026-02-28", "2026-03-31", "2026-04-30"]
        );
        assert_eq!(period_end_dates(grid(12, "2024-02-29"), "2024-02-29", 4)[3], "2028-02-29");
        assert_eq!(period_end_dates(grid(6, "2026-01-15"), "2026-07-14", 1), ["2026-07-15"]);
    }
}
