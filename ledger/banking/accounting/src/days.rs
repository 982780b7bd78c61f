//! Business dates: which are closed, so that what is told of them is told for ever.

use crate::error::AccountingError;
use fen_book::BusinessDate;
use fen_connection::Connection;
use fen_terms::Day;

/// A day as the books count it.
pub fn date(day: Day) -> BusinessDate {
    BusinessDate::new(day.number())
}

/// The bank's day; none where no day was ever closed.
///
/// # Errors
/// Where the books give no answer.
pub fn today(books: &dyn Connection) -> Result<Option<Day>, AccountingError> {
    Ok(books.day_end_status()?.business_date.and_then(|date| Day::from_number(date.get())))
}

/// Refuses a day that still takes entries.
///
/// # Errors
/// Where it does, or the books give no answer.
pub fn ensure_closed(books: &dyn Connection, day: Day) -> Result<(), AccountingError> {
    let Some(today) = today(books)? else {
        return Err(AccountingError::rejected(
            "the books have no business date yet: no day has been closed",
            format!("`fen day-end run --through {day}` closes it, and all before it"),
        ));
    };
    if day < today {
        return Ok(());
    }
    let message = format!("{day} is not closed: the business date is {today}");
    Err(AccountingError::rejected(message, "`fen day-end run` closes the business date"))
}

/// Refuses a day that is still to come.
///
/// # Errors
/// Where it is, or the books give no answer.
pub fn ensure_not_future(books: &dyn Connection, day: Day) -> Result<(), AccountingError> {
    match today(books)? {
        Some(today) if day > today => Err(AccountingError::rejected(
            format!("{day} is still to come: the business date is {today}"),
            format!("state a day up to {today}"),
        )),
        Some(_) | None => Ok(()),
    }
}
