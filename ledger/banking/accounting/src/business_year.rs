//! Business years: twelve months that begin in whichever month the chart of accounts says.

use crate::error::AccountingError;
use fen_terms::Day;

/// The days whose result is closed together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BusinessYear {
    /// The first.
    pub first: Day,
    /// The last.
    pub last: Day,
}

impl BusinessYear {
    /// The year that begins in a month of a calendar year, from 1.
    ///
    /// # Errors
    /// Where the calendar has no such year.
    pub fn of(year: i32, start_month: u32) -> Result<Self, AccountingError> {
        let first = Day::from_ymd(year, start_month, 1);
        let last = first.and_then(|first| first.plus_months(12)).and_then(|next| next.plus_days(-1));
        let days = first.zip(last).map(|(first, last)| Self { first, last });
        days.ok_or_else(|| {
            AccountingError::rejected(format!("there is no year {year} here"), "state it like 2026")
        })
    }

    /// The year that has a day, where years begin in a month.
    pub fn containing(day: Day, start_month: u32) -> Self {
        let (year, month, _) = day.ymd();
        let year = if month < start_month { year.saturating_sub(1) } else { year };
        Self::of(year, start_month).unwrap_or(Self { first: day, last: day })
    }

    /// The calendar year that it is, if it is one.
    pub fn calendar_year(self) -> Option<i32> {
        let year = self.first.ymd().0;
        (Self::of(year, 1).ok()? == self).then_some(year)
    }

    /// What stands for it in the ids of transfers, for ever.
    pub(crate) fn key(self) -> Vec<u8> {
        match self.calendar_year() {
            Some(year) => year.to_le_bytes().to_vec(),
            None => [self.first.number().to_le_bytes(), self.last.number().to_le_bytes()].concat(),
        }
    }
}

impl core::fmt::Display for BusinessYear {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self.calendar_year() {
            Some(year) => write!(f, "{year}"),
            None => write!(f, "{} to {}", self.first, self.last),
        }
    }
}
