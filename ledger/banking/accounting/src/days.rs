//! Business dates: which are closed, so that what is told of them is told for ever.

use crate::fault::AccountingFault;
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
pub fn today(books: &dyn Connection) -> Result<Option<Day>, AccountingFault> {
    Ok(books.day_end_status()?.business_date.and_then(|date| Day::from_number(date.get())))
}

/// Refuses a day that still takes entries.
///
/// # Errors
/// Where it does, or the books give no answer.
pub fn must_be_closed(books: &dyn Connection, day: Day) -> Result<(), AccountingFault> {
    let Some(today) = today(books)? else {
        return Err(AccountingFault::refused(
            "the books have no business date yet: no day has been closed",
            format!("`fen day-end run --through {day}` closes it, and all before it"),
        ));
    };
    if day < today {
        return Ok(());
    }
    let what = format!("{day} is not closed: the business date is {today}");
    Err(AccountingFault::refused(what, "`fen day-end run` closes the business date"))
}

/// Refuses a day that is still to come.
///
/// # Errors
/// Where it is, or the books give no answer.
pub fn must_have_begun(books: &dyn Connection, day: Day) -> Result<(), AccountingFault> {
    match today(books)? {
        Some(today) if day > today => Err(AccountingFault::refused(
            format!("{day} is still to come: the business date is {today}"),
            format!("state a day up to {today}"),
        )),
        Some(_) | None => Ok(()),
    }
}
