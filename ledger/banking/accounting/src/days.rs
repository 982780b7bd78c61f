//! Checks on business dates. Reports for a closed date never change.

use crate::error::AccountingError;
use fen_book::BusinessDate;
use fen_connection::Connection;
use fen_messages::message;
use fen_terms::Day;

/// Returns the current business date, or `None` if no day has been closed yet.
///
/// # Errors
/// Returns an error if the ledger request fails.
pub fn current_business_date(books: &dyn Connection) -> Result<Option<Day>, AccountingError> {
    Ok(books.day_end_status()?.business_date.and_then(BusinessDate::day))
}

/// Checks that `day` no longer accepts entries.
///
/// # Errors
/// Returns an error if the day is still open or the ledger request fails.
pub fn ensure_day_closed(books: &dyn Connection, day: Day) -> Result<(), AccountingError> {
    let Some(today) = current_business_date(books)? else {
        return Err(AccountingError::rejected(
            message!("error-ledger-has-no-business-date-yet"),
            message!("error-fen-day-end-run-through-closes-this", day),
        ));
    };
    if day < today {
        return Ok(());
    }
    let message = format!("{day} is not closed: the business date is {today}");
    Err(AccountingError::rejected(message, message!("error-fen-day-end-run-closes-business-date")))
}

/// Checks that `day` is not in the future.
///
/// # Errors
/// Returns an error if the day is in the future or the ledger request fails.
pub fn ensure_not_future(books: &dyn Connection, day: Day) -> Result<(), AccountingError> {
    match current_business_date(books)? {
        Some(today) if day > today => Err(AccountingError::rejected(
            message!("error-is-in-future", day, today),
            message!("error-specify-date-no-later-than", today),
        )),
        Some(_) | None => Ok(()),
    }
}
