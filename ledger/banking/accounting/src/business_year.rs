//! Fiscal years: twelve months that start in the month set by the chart of accounts.

use crate::error::AccountingError;
use fen_messages::message;
use fen_terms::Day;

/// The period covered by one year-end close.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BusinessYear {
    /// The first day.
    pub first_day: Day,
    /// The last day.
    pub last_day: Day,
}

impl BusinessYear {
    /// Returns the fiscal year that starts in month `start_month` (1-based) of the calendar year `year`.
    ///
    /// # Errors
    /// Returns an error if the year is outside the calendar's range.
    pub fn starting_in(year: i32, start_month: u32) -> Result<Self, AccountingError> {
        let first = Day::from_ymd(year, start_month, 1);
        let last_day = first.and_then(|first| first.plus_months(12)).and_then(|next| next.plus_days(-1));
        let days = first.zip(last_day).map(|(first, last_day)| Self { first_day: first, last_day });
        days.ok_or_else(|| {
            AccountingError::rejected(
                message!("error-year-is-out-of-range", year),
                message!("error-specify-year-such-as-2026"),
            )
        })
    }

    /// Returns the fiscal year that contains `day`, for years that start in month `start_month`.
    pub fn containing(day: Day, start_month: u32) -> Self {
        let (year, month, _) = day.ymd();
        let year = if month < start_month { year.saturating_sub(1) } else { year };
        Self::starting_in(year, start_month).unwrap_or(Self { first_day: day, last_day: day })
    }

    /// Returns the calendar year, if the fiscal year coincides with one.
    pub fn calendar_year(self) -> Option<i32> {
        let year = self.first_day.ymd().0;
        (Self::starting_in(year, 1).ok()? == self).then_some(year)
    }

    /// Returns the bytes that identify the year in transfer ids. The encoding must never change.
    pub(crate) fn id_key_bytes(self) -> Vec<u8> {
        match self.calendar_year() {
            Some(year) => year.to_le_bytes().to_vec(),
            None => [self.first_day.number().to_le_bytes(), self.last_day.number().to_le_bytes()].concat(),
        }
    }
}

impl core::fmt::Display for BusinessYear {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self.calendar_year() {
            Some(year) => write!(f, "{year}"),
            None => write!(f, "{} to {}", self.first_day, self.last_day),
        }
    }
}
