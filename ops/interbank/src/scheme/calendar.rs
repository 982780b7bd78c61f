//! A scheme's time zone and banking days.

use super::error::ScheduleError;
use jiff::civil::{Date, Weekday};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::Deserialize;

/// A scheme's time zone and banking days.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "CalendarFile")]
pub struct SchemeCalendar {
    pub(super) time_zone: TimeZone,
    non_banking_days: Vec<NonBankingDayRule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CalendarFile {
    time_zone: String,
    #[serde(rename = "closed")]
    non_banking_days: Vec<String>,
}

/// A rule for days that are not banking days.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NonBankingDayRule {
    Weekly(Weekday),
    Yearly {
        month: i8,
        day: i8,
    },
    /// Days after Western Easter Sunday.
    DaysAfterEaster(i8),
    SingleDate(Date),
}

const WEEKDAY_NAMES: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

impl NonBankingDayRule {
    fn parse(text: &str) -> Option<Self> {
        if let Some((_, weekday)) =
            WEEKDAY_NAMES.into_iter().zip(Weekday::Monday.cycle_forward()).find(|(name, _)| *name == text)
        {
            return Some(Self::Weekly(weekday));
        }
        if let Some(offset) = text.strip_prefix("easter") {
            return offset.parse().ok().map(Self::DaysAfterEaster);
        }
        // A leap year, so that 02-29 is valid.
        let yearly = format!("2000-{text}").parse::<Date>().ok().filter(|_| text.len() == "12-25".len());
        yearly
            .map(|date| Self::Yearly { month: date.month(), day: date.day() })
            .or(text.parse().ok().map(Self::SingleDate))
    }

    fn contains(self, date: Date) -> bool {
        match self {
            Self::Weekly(weekday) => date.weekday() == weekday,
            Self::Yearly { month, day } => (date.month(), date.day()) == (month, day),
            Self::DaysAfterEaster(days) => {
                easter_sunday(date.year()).is_some_and(|easter| easter.saturating_add(days.days()) == date)
            }
            Self::SingleDate(day) => date == day,
        }
    }
}

/// Returns Easter Sunday in the Gregorian calendar, by Lichtenberg's form of Gauss's algorithm.
fn easter_sunday(year: i16) -> Option<Date> {
    let number = i32::from(year);
    let (century, golden) = (number / 100, number % 19);
    let solar = (3 * century + 3) / 4;
    let seed = (19 * golden + 15 + solar - (8 * century + 13) / 25) % 30;
    let full_moon = 21 + seed - (seed + golden / 11) / 29;
    let first_sunday = 7 - (number + number / 4 + 2 - solar) % 7;
    let day_of_march = full_moon + 7 - (full_moon - first_sunday) % 7;
    Date::new(year, 3, 1).ok()?.checked_add((day_of_march - 1).days()).ok()
}

impl TryFrom<CalendarFile> for SchemeCalendar {
    type Error = ScheduleError;

    fn try_from(file: CalendarFile) -> Result<Self, ScheduleError> {
        let time_zone =
            TimeZone::get(&file.time_zone).map_err(|_| ScheduleError::TimeZone(file.time_zone))?;
        let parse = |text: &String| {
            NonBankingDayRule::parse(text)
                .ok_or_else(|| ScheduleError::InvalidNonBankingDayRule(text.clone()))
        };
        let non_banking_days = file.non_banking_days.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
        if Weekday::Monday
            .cycle_forward()
            .take(7)
            .all(|day| non_banking_days.contains(&NonBankingDayRule::Weekly(day)))
        {
            return Err(ScheduleError::NoBankingDays);
        }
        Ok(Self { time_zone, non_banking_days })
    }
}

impl SchemeCalendar {
    /// Returns the date in the scheme's time zone.
    pub fn local_date(&self, at: Timestamp) -> Date {
        self.time_zone.to_datetime(at).date()
    }

    /// Returns whether the scheme's banks are open on a date.
    pub fn is_banking_day(&self, date: Date) -> bool {
        !self.non_banking_days.iter().any(|closure| closure.contains(date))
    }

    /// Returns the banking days from `first` on.
    pub(super) fn banking_days(&self, first: Date) -> impl Iterator<Item = Date> {
        first.series(1.day()).filter(|date| self.is_banking_day(*date))
    }
}
