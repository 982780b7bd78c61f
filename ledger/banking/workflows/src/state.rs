//! The state of an instalment, a loan or a reservation, for pages and exports alike. A state is a name that
//! [`localize_term`](crate::language::localize_term) translates.
//!
//! **Invariant.** Only what the borrower has paid is called paid.

use crate::loan::{InstalmentView, LoanResponse};
use fen_book::{Transfer, TransferFlags};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::search::Bounds;
use fen_ledger::{Period, TransferSearch};

/// Returns the state of one of a loan's instalments.
pub fn instalment_state(loan: &LoanResponse, row: &InstalmentView) -> &'static str {
    if row.outstanding.total().0 > 0 {
        if row.due_on < loan.as_of { "past_due" } else { "open" }
    } else if row.written_off.total().0 > 0 {
        "written_off"
    } else if row.waived.total().0 > 0 {
        if row.paid.total().0 > 0 { "partly_waived" } else { "waived" }
    } else if row.paid.total().0 == 0 {
        // A rescheduling or an early settlement has moved or removed its amounts.
        "no_longer_due"
    } else if row.paid_late.total().0 > 0 {
        "paid_late"
    } else if row.paid_early.total().0 > 0 {
        "paid_early"
    } else {
        "paid"
    }
}

/// Returns what the borrower owes today, in minor units. A write-off does not end the debt.
pub fn amount_owed(loan: &LoanResponse) -> i128 {
    loan.payoff.0.max(loan.recoverable.unwrap_or_default().0)
}

/// Returns the state of a reservation: `reserved`, `paid`, `released` or `expired`.
///
/// # Errors
/// Same as [`Connection::read`], and also if the history that has its end is unreadable.
pub fn reservation_state(
    books: &dyn Connection,
    reservation: &Transfer,
) -> Result<&'static str, ConnectionError> {
    let position = books.account_position(reservation.debit_account_id)?;
    if position.is_some_and(|position| position.pendings.iter().any(|open| open.id == reservation.id)) {
        return Ok("reserved");
    }
    let search = TransferSearch {
        debit_account_id: Some(reservation.debit_account_id),
        pending_id: Bounds::only(reservation.id),
        flags_without: TransferFlags::EXPIRY,
        limit: 1,
        ..TransferSearch::default()
    };
    let (found, _next) = books.find_transfers(search, Period::All, None)?;
    match (found.transfers.first(), found.faults.first()) {
        (Some(end), _) if end.flags.contains(TransferFlags::POST_PENDING_TRANSFER) => Ok("paid"),
        (Some(_), _) => Ok("released"),
        (None, None) => Ok("expired"),
        (None, Some(fault)) => Err(ConnectionError::Unreachable(fault.to_string())),
    }
}
