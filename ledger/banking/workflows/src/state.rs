//! The state of an instalment, a loan, a reservation or a standing payment, for pages and exports alike. A state is a name that
//! [`localize_term`] translates.
//!
//! **Invariant.** Only what the borrower has paid is called paid.

use crate::formatting::format_id;
use crate::language::localize_term;
use crate::loan::{InstalmentView, LoanResponse};
use fen_book::clearing::is_clearing;
use fen_book::microfinance::CASH_ACCOUNT_CODE;
use fen_book::payment_files::{BatchEntry, Instruction};
use fen_book::{Account, BusinessDate, Transfer, TransferFlags, TransferId};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::search::Bounds;
use fen_ledger::{EntryKind, Period, StatementLine, TransferSearch};
use fen_messages::labels::DocumentLabels;
use fen_messages::{Language, fill};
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

/// Describes what an entry is, for pages and documents, unless it is an ordinary payment. `own` has the bank's accounts,
/// which include its cash.
pub fn describe_entry(language: Language, transfer: &Transfer, own: &[Account]) -> Option<String> {
    let (term, subject) = (|name| localize_term(language, name), format_id(transfer.user_data_128));
    let code = |id| own.iter().find(|account| account.id == id).map(|account| account.code.get());
    Some(match EntryKind::of(transfer) {
        EntryKind::Loan(event) if transfer.user_data_128 != 0 => {
            fill!(DocumentLabels::of(language).loan_of, loan = subject, event = term(event))
        }
        EntryKind::Interbank(name) => format!("{} {subject}", term(name)),
        EntryKind::Receivable(name) => format!("{} {subject}: {}", term("receivable"), term(name)),
        EntryKind::Loan(name)
        | EntryKind::Automatic(name)
        | EntryKind::Card(name)
        | EntryKind::Accounting(name) => term(name),
        EntryKind::Reversal => term("reversed"),
        EntryKind::Refund => term("refund"),
        EntryKind::Payment if transfer.flags != TransferFlags::NONE => return None,
        EntryKind::Payment => match (code(transfer.debit_account_id), code(transfer.credit_account_id)) {
            (Some(CASH_ACCOUNT_CODE), None) => term("cash deposit"),
            (None, Some(CASH_ACCOUNT_CODE)) => term("cash withdrawal"),
            _ => return None,
        },
    })
}

/// Replaces the clearing account, which the payer's shard has in a reservation for another shard's customer, with the
/// payee. It stays if the payee's shard does not respond.
pub fn name_remote_payees(books: &dyn Connection, lines: &mut [StatementLine]) {
    let transfers = lines.iter_mut().map(|line| &mut line.transfer);
    let masked: Vec<_> = transfers.filter(|sent| is_clearing(sent.credit_account_id)).collect();
    let Some(payer) = masked.first().map(|sent| sent.debit_account_id) else { return };
    let ids: Vec<_> =
        masked.iter().map(|sent| if sent.pending_id.is_zero() { sent.id } else { sent.pending_id }).collect();
    for (found, sent) in
        books.available_transfers(&ids, Some(payer)).unwrap_or_default().into_iter().zip(masked)
    {
        let found = found.filter(|found| found.debit_account_id == sent.debit_account_id);
        sent.credit_account_id = found.map_or(sent.credit_account_id, |found| found.credit_account_id);
    }
}
