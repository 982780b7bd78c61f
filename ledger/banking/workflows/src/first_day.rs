//! Checks a new ledger's first business date. The first loan sets it permanently, because the business date
//! only advances.

use crate::calendar;
use fen_book::loan::day_end::DAYS_PER_DAY_END_MAX;
use fen_connection::{Connection, ConnectionError};
use fen_messages::{LocalizableMessage, message};
use fen_terms::Day;

/// Maximum number of days in the future for a ledger's first date.
const FIRST_DATE_DAYS_AHEAD_MAX: i64 = 31;

/// The reason why a loan's value date cannot be a ledger's first business date.
#[derive(Debug)]
pub enum FirstDateProblem {
    /// The loan has no value date.
    Missing,
    /// This date is far from today, for the stated reason.
    Implausible(Day, LocalizableMessage),
}

/// Checks a loan's value date if the ledger has no business date yet.
pub fn check_first_date(
    books: &dyn Connection,
    value_date: Option<Day>,
) -> Result<Option<FirstDateProblem>, ConnectionError> {
    if books.day_end_status()?.business_date.is_some() {
        return Ok(None);
    }
    let Some(first) = value_date else { return Ok(Some(FirstDateProblem::Missing)) };
    let today = Day::from_number(calendar::today().get()).unwrap_or(Day::MAX);
    Ok(implausible_first_date_reason(first, today).map(|reason| FirstDateProblem::Implausible(first, reason)))
}

/// Returns the reason why `first` is an implausible first business date, or `None` if it is plausible. Past
/// dates are allowed as far back as a single day-end can close.
pub(crate) fn implausible_first_date_reason(first: Day, today: Day) -> Option<LocalizableMessage> {
    let ahead = i64::from(today.days_until(first));
    let is_near = (-DAYS_PER_DAY_END_MAX..=FIRST_DATE_DAYS_AHEAD_MAX).contains(&ahead);
    let days = ahead.abs();
    (!is_near).then(|| {
        if ahead > 0 {
            message!("error-first-day-too-late", first, days, today)
        } else {
            message!("error-first-day-too-early", first, days, today)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistyped_year_is_flagged() {
        let day = |text: &str| Day::parse(text).unwrap();
        let today = day("2026-12-22");
        for first in ["2062-12-22", "1926-12-22", "2027-12-22"] {
            assert!(implausible_first_date_reason(day(first), today).is_some(), "{first}");
        }
        for first in ["2026-12-22", "2027-01-02", "2024-01-31", "2017-01-01"] {
            assert_eq!(implausible_first_date_reason(day(first), today), None, "{first}");
        }
    }
}
