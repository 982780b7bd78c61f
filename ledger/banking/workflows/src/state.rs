//! The state of an instalment, a loan, a reservation or a standing payment, for pages and exports alike. A state is a name that
//! [`localize_term`](crate::language::localize_term) translates.
//!
//! **Invariant.** Only what the borrower has paid is called paid.

use crate::loan::{InstalmentView, LoanResponse};
use fen_book::microfinance::CASH_ACCOUNT_CODE;
use fen_book::payment_files::{BatchEntry, Instruction};
use fen_book::{Account, BusinessDate, Transfer, TransferFlags, TransferId};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::search::Bounds;
use fen_ledger::{EntryKind, Period, TransferSearch};
use fen_payments::ids::{FileIds, INITIATING_PARTY};
use fen_payments::item::PaymentItem;
use fen_payments::standing::message_id_of_day;
use fen_terms::Day;
use std::iter::successors;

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

/// Returns the transfers that standing instructions were to make in the year up to the day `begun`, and did not. A payment
/// is missed once its day's file has ended without it.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn missed_standing_payments(
    books: &dyn Connection,
    instructions: &[Instruction],
    begun: BusinessDate,
) -> Result<Vec<(Instruction, Day)>, ConnectionError> {
    let (mut missed, year_ago) = (Vec::new(), BusinessDate::new(begun.get().saturating_sub(366)));
    // A repayment posts nothing if nothing is due, and its loan shows any arrears.
    for instruction in instructions.iter().filter(|instruction| instruction.loan_id.is_zero()) {
        let due = successors(instruction.next_after(year_ago), |day| instruction.next_after(*day));
        let days: Vec<Day> = due.take_while(|day| *day <= begun).filter_map(BusinessDate::day).collect();
        let item = PaymentItem { end_to_end_id: instruction.name.clone(), ..PaymentItem::default() };
        let file = |day: Day| FileIds::new(INITIATING_PARTY, &message_id_of_day(day));
        let ids: Vec<_> = days.iter().map(|day| TransferId::new(file(*day).item_id(&item, 0))).collect();
        let posted = books.available_transfers(&ids, Some(instruction.debit_account_id))?;
        for (day, _) in days.into_iter().zip(posted).filter(|(_, transfer)| transfer.is_none()) {
            let has_failed = |entry: &BatchEntry| {
                entry.file.key == file(day).key()
                    && entry.state.has_ended()
                    && entry.progress.taken < entry.file.items
            };
            if books.batches(Some(message_id_of_day(day)))?.iter().any(has_failed) {
                missed.push((instruction.clone(), day));
            }
        }
    }
    Ok(missed)
}

/// Returns `cash deposit` or `cash withdrawal` for a payment between a customer and the cash among the bank's `own` accounts.
pub fn cash_movement(transfer: &Transfer, own: &[Account]) -> Option<&'static str> {
    let is_payment = EntryKind::of(transfer) == EntryKind::Payment && transfer.flags == TransferFlags::NONE;
    let code = |id| own.iter().find(|account| account.id == id).map(|account| account.code.get());
    match (code(transfer.debit_account_id), code(transfer.credit_account_id)) {
        (Some(CASH_ACCOUNT_CODE), None) if is_payment => Some("cash deposit"),
        (None, Some(CASH_ACCOUNT_CODE)) if is_payment => Some("cash withdrawal"),
        _ => None,
    }
}
