//! Day count conventions: the fraction of a year between two dates.
//!
//! | name    | numerator                                  | denominator                           |
//! |---------|--------------------------------------------|---------------------------------------|
//! | act/365 | actual days                                | 365 (ISDA "Actual/365 (Fixed)")       |
//! | act/360 | actual days                                | 360 (ISDA "Actual/360", money market) |
//! | act/364 | actual days                                | 364 (52 whole weeks)                  |
//! | act/act | actual days of each calendar year          | 365 or 366 (ISDA "Actual/Actual")     |
//! | 30/360  | 30 per full month, pro rata if partial     | 360                                   |
//! | 30/365  | 30 per full month, pro rata if partial     | 365                                   |
//! | 30a/360 | 30 per full month, bond rule if partial    | 360 (ISDA "30/360", "Bond Basis")     |
//! | 30e/360 | 30 per full month, Eurobond rule if partial | 360 (ISDA "30E/360", "Eurobond Basis")|
//!
//! Act/act splits a period at 1 January: the days before it belong to the old year, 1 January and after to the new.
//!
//! 30/x is the lenders' convention, not the bond market's. A month from any day to the same day of the next
//! month (or to the end of a shorter month) counts as 30 days, and a remainder counts as 30 x its days / the
//! days of the month it falls in. The parts of a period therefore always add up to the period, 31 January to
//! 28 February is a full month, and 1 January to 8 January is 30 x 7/31 days. Periods of days and weeks count
//! actual days.
//!
//! The bond market conventions count a broken period (one that is not a whole number of months) from the date
//! components: 360 x years + 30 x months + days between the two dates, treating a 31st as the 30th. So 1
//! January to 8 January is 7 days. The two differ when a period ends on a 31st and does not start on a 30th
//! or 31st: 30a/360 then counts the 31st and 30e/360 does not. In all conventions, regular periods count 30
//! days per month, and a part of a period accrues its share by actual days.

use crate::day::{Day, is_leap_year};

named! {
    /// A day count convention, which converts days to a fraction of a year.
    DayCount {
        /// Actual days over 365.
        Actual365 = 1, "act/365";
        /// Actual days over 360.
        Actual360 = 2, "act/360";
        /// Actual days over the days of the calendar year in which they fall.
        ActualActual = 3, "act/act";
        /// Actual days over 364.
        Actual364 = 4, "act/364";
        /// Months of 30 days over 360.
        Thirty360 = 5, "30/360";
        /// Months of 30 days over 365.
        Thirty365 = 6, "30/365";
        /// Months of 30 days over 360, broken periods by the bond basis.
        BondBasis = 7, "30a/360";
        /// Months of 30 days over 360, broken periods by the Eurobond basis.
        EurobondBasis = 8, "30e/360";
    }
}

/// A small exact fraction of days or of a year. The denominator is never zero.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Share {
    /// The numerator.
    pub numerator: u64,
    /// The denominator.
    pub denominator: u64,
}

impl DayCount {
    /// Returns the days per year under this convention; 365 for act/act when no particular year is meant.
    pub const fn year_days(self) -> u64 {
        match self {
            DayCount::Actual365 | DayCount::ActualActual | DayCount::Thirty365 => 365,
            DayCount::Actual360 | DayCount::Thirty360 | DayCount::BondBasis | DayCount::EurobondBasis => 360,
            DayCount::Actual364 => 364,
        }
    }

    /// Returns whether months count as 30 days.
    pub const fn counts_months(self) -> bool {
        match self {
            DayCount::Thirty360 | DayCount::Thirty365 | DayCount::BondBasis | DayCount::EurobondBasis => true,
            DayCount::Actual365 | DayCount::Actual360 | DayCount::ActualActual | DayCount::Actual364 => false,
        }
    }

    /// Returns the year fraction between two dates that are not part of a schedule; zero if `to` is not after
    /// `from`.
    pub fn year_fraction(self, from: Day, to: Day) -> Share {
        match self {
            DayCount::ActualActual => by_calendar_year(from, to),
            DayCount::Actual365 | DayCount::Actual360 | DayCount::Actual364 => {
                Share { numerator: actual_days(from, to), denominator: self.year_days() }
            }
            DayCount::Thirty360 | DayCount::Thirty365 | DayCount::BondBasis | DayCount::EurobondBasis => {
                let days = self.days_of_months(from, to, days_in_thirty_day_months(from, to));
                Share { numerator: days.numerator, denominator: days.denominator * self.year_days() }
            }
        }
    }

    /// Returns the days of an interval when months count as 30 days. `lenders` is the result under the
    /// lenders' convention, whose denominator is one if the interval is a whole number of months.
    pub(crate) fn days_of_months(self, from: Day, to: Day, lenders: Share) -> Share {
        let counts_last_31st = match self {
            DayCount::BondBasis => true,
            DayCount::EurobondBasis => false,
            DayCount::Actual365
            | DayCount::Actual360
            | DayCount::ActualActual
            | DayCount::Actual364
            | DayCount::Thirty360
            | DayCount::Thirty365 => return lenders,
        };
        let is_whole = lenders.denominator == 1;
        if is_whole {
            lenders
        } else {
            Share { numerator: bond_basis_days(from, to, counts_last_31st), denominator: 1 }
        }
    }

    /// Parses a commonly used name, ignoring case: `bond basis`, `Actual/365 (Fixed)`, `30E/360`.
    pub fn from_common_name(name: &str) -> Option<Self> {
        let is_significant = |character: &char| character.is_ascii_alphanumeric() || *character == '/';
        let name: String =
            name.to_ascii_lowercase().replace("actual", "act").chars().filter(is_significant).collect();
        match name.as_str() {
            "bondbasis" | "30/360bond" | "30/360bondbasis" | "360/360" => Some(DayCount::BondBasis),
            "eurobondbasis" | "30/360icma" | "30/360eurobond" => Some(DayCount::EurobondBasis),
            "act/365fixed" | "act/365f" | "a/365" | "a/365f" => Some(DayCount::Actual365),
            "a/360" | "moneymarket" => Some(DayCount::Actual360),
            "act/actisda" | "a/a" => Some(DayCount::ActualActual),
            name => Self::from_name(name),
        }
    }
}

/// Returns the actual days between two dates; zero if `to` is not after `from`.
pub(crate) fn actual_days(from: Day, to: Day) -> u64 {
    u64::try_from(from.days_until(to)).unwrap_or(0)
}

/// Sums the days in each calendar year over that year's length, using a common denominator.
pub(crate) fn by_calendar_year(from: Day, to: Day) -> Share {
    let (mut common_days, mut leap_days) = (0, 0);
    let mut start = from;
    while start < to {
        // The last supported year has no following 1 January, and none is needed.
        let end = start.first_of_year(1).map_or(to, |new_year| new_year.min(to));
        if is_leap_year(start.ymd().0) {
            leap_days += actual_days(start, end);
        } else {
            common_days += actual_days(start, end);
        }
        start = end;
    }
    match (common_days, leap_days) {
        (days, 0) => Share { numerator: days, denominator: 365 },
        (0, days) => Share { numerator: days, denominator: 366 },
        (common, leap) => Share { numerator: common * 366 + leap * 365, denominator: 365 * 366 },
    }
}

/// Returns the number of full months between two dates (clamped to month ends), the remaining days, and the
/// length of the month in which those fall.
pub fn whole_months(from: Day, to: Day) -> (u64, u64, u64) {
    let (from_year, from_month, _) = from.ymd();
    let (to_year, to_month, _) = to.ymd();
    let calendar = (to_year - from_year) * 12 + i32::try_from(to_month).unwrap_or(0)
        - i32::try_from(from_month).unwrap_or(0);
    let anniversary = |months: i32| from.plus_months(months).filter(|day| *day <= to);
    let (months, last) = [calendar, calendar - 1]
        .into_iter()
        .find_map(|months| Some((months, anniversary(months)?)))
        .unwrap_or((0, from));
    let remaining_days = actual_days(last, to);
    let month_days = from.plus_months(months.saturating_add(1)).map_or(31, |next| actual_days(last, next));
    (u64::try_from(months).unwrap_or(0), remaining_days, month_days.max(1))
}

/// Returns the days between two dates from their components, treating a 31st as the 30th. With
/// `counts_last_31st`, an end date on a 31st counts unless the start date is a 30th or 31st.
fn bond_basis_days(from: Day, to: Day, counts_last_31st: bool) -> u64 {
    let ((from_year, from_month, from_day), (to_year, to_month, to_day)) = (from.ymd(), to.ymd());
    let from_day = from_day.min(30);
    let to_day = if counts_last_31st && from_day < 30 { to_day } else { to_day.min(30) };
    let serial_day =
        |year: i32, month: u32, day: u32| i64::from(year) * 360 + i64::from(month) * 30 + i64::from(day);
    let days = serial_day(to_year, to_month, to_day) - serial_day(from_year, from_month, from_day);
    u64::try_from(days).unwrap_or(0)
}

/// Returns the days between two dates, counting 30 per full month and 30 x the share of a partial month.
pub(crate) fn days_in_thirty_day_months(from: Day, to: Day) -> Share {
    let (months, remaining_days, month_days) = whole_months(from, to);
    if remaining_days == 0 {
        return Share { numerator: months * 30, denominator: 1 };
    }
    Share { numerator: months * 30 * month_days + remaining_days * 30, denominator: month_days }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn year_fraction_parts(count: DayCount, from: &str, to: &str) -> (u64, u64) {
        let share = count.year_fraction(Day::parse(from).unwrap(), Day::parse(to).unwrap());
        (share.numerator, share.denominator)
    }

    #[test]
    fn actual_day_counts_give_expected_year_fractions() {
        assert_eq!(year_fraction_parts(DayCount::Actual365, "2024-01-01", "2024-02-01"), (31, 365));
        assert_eq!(year_fraction_parts(DayCount::Actual360, "2023-12-15", "2024-03-15"), (91, 360));
        assert_eq!(year_fraction_parts(DayCount::Actual364, "2024-02-28", "2024-03-06"), (7, 364));
        assert_eq!(year_fraction_parts(DayCount::Actual365, "2024-02-01", "2024-01-01"), (0, 365));
    }

    #[test]
    fn act_act_splits_at_the_first_of_january() {
        assert_eq!(year_fraction_parts(DayCount::ActualActual, "2023-06-01", "2023-07-01"), (30, 365));
        assert_eq!(year_fraction_parts(DayCount::ActualActual, "2024-06-01", "2024-07-01"), (30, 366));
        // 12 December to 12 January: 20 days of 2023, 11 of 2024.
        assert_eq!(
            year_fraction_parts(DayCount::ActualActual, "2023-12-12", "2024-01-12"),
            (20 * 366 + 11 * 365, 365 * 366)
        );
        // 31 December is still a day of the old year.
        assert_eq!(year_fraction_parts(DayCount::ActualActual, "2023-12-31", "2024-01-01"), (1, 365));
        assert_eq!(year_fraction_parts(DayCount::ActualActual, "2024-01-01", "2025-01-01"), (366, 366));
        assert_eq!(year_fraction_parts(DayCount::ActualActual, "2200-12-01", "2200-12-31"), (30, 365));
    }

    #[test]
    fn full_month_counts_thirty_and_partial_month_pro_rata() {
        assert_eq!(year_fraction_parts(DayCount::Thirty360, "2024-01-01", "2024-02-01"), (30, 360));
        assert_eq!(year_fraction_parts(DayCount::Thirty365, "2024-02-01", "2024-03-01"), (30, 365));
        assert_eq!(year_fraction_parts(DayCount::Thirty360, "2023-01-31", "2023-02-28"), (30, 360));
        assert_eq!(year_fraction_parts(DayCount::Thirty360, "2023-01-31", "2023-03-31"), (60, 360));
        assert_eq!(year_fraction_parts(DayCount::Thirty360, "2024-01-08", "2024-02-01"), (24 * 30, 31 * 360));
        assert_eq!(
            year_fraction_parts(DayCount::Thirty360, "2024-01-01", "2024-02-15"),
            (30 * 29 + 14 * 30, 29 * 360)
        );
        assert_eq!(year_fraction_parts(DayCount::Thirty360, "2024-01-01", "2024-01-01"), (0, 360));
    }

    #[test]
    fn broken_period_follows_bond_conventions() {
        use DayCount::{BondBasis, EurobondBasis};
        // ISDA's examples of 30/360 and 30E/360, except those that are whole months.
        for (from, to, bond, eurobond) in [
            ("2007-01-15", "2007-01-30", 15, 15),
            ("2007-08-31", "2007-09-05", 5, 5),
            ("2007-08-01", "2007-08-31", 30, 29),
            ("2007-09-30", "2008-03-31", 180, 180),
            ("2007-01-15", "2007-01-31", 16, 15),
            ("2007-02-28", "2007-03-05", 7, 7),
            ("2008-02-28", "2008-08-31", 183, 182),
            ("2026-01-01", "2026-02-15", 44, 44),
        ] {
            assert_eq!(year_fraction_parts(BondBasis, from, to), (bond, 360), "{from} {to}");
            assert_eq!(year_fraction_parts(EurobondBasis, from, to), (eurobond, 360), "{from} {to}");
        }
        assert_eq!(year_fraction_parts(BondBasis, "2026-01-31", "2026-02-28"), (30, 360), "a whole month");
    }

    #[test]
    fn common_names_are_parsed() {
        for (name, count) in [
            ("Bond Basis", DayCount::BondBasis),
            ("30A/360", DayCount::BondBasis),
            ("30E/360", DayCount::EurobondBasis),
            ("Actual/365 (Fixed)", DayCount::Actual365),
            ("ACT/360", DayCount::Actual360),
            ("actual/actual", DayCount::ActualActual),
            ("30/360", DayCount::Thirty360),
        ] {
            assert_eq!(DayCount::from_common_name(name), Some(count), "{name}");
        }
        for count in DayCount::ALL {
            assert_eq!(DayCount::from_common_name(count.name()), Some(*count));
        }
        assert_eq!(DayCount::from_common_name("31/360"), None);
    }
}
