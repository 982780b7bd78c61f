//! Backdated entries: postings that are booked today but take effect on a closed day, such as audit adjustments. The
//! command line calls them late entries.
//!
//! A backdated entry is a transfer with the code [`BACKDATED_ENTRY_CODE`] and the reference [`REFERENCE`], whose
//! effective date is in `user_data_32`. The ledger accepts one only while that date's month is open to value
//! dates; reopening a month requires maker-checker approval. Financial statements and the year-end close
//! include it in the period of its effective date and in no later period. The daily journal is by booking
//! date: a backdated entry appears in the journal of the day it was booked, with its effective date.
//!
//! The postings by which a loan's backdated loss counts in its own month are backdated entries too.

use crate::balances::{add_to_account_totals, for_each_posting};
use crate::days::current_business_date;
use crate::error::AccountingError;
use crate::sum::DebitsAndCredits;
use fen_book::loan::bank_days::{OWN_MONTH_MARKER, counts_in_own_month};
use fen_book::restriction::{BACKDATED_ENTRY_CODE, BACKDATED_ENTRY_USER_DATA_MARKER};
use fen_book::{AccountId, Amount, Code, LedgerCode, Transfer, TransferId};
use fen_connection::Connection;
use fen_ledger::TransferSearch;
use fen_ledger::search::Bounds;
use fen_terms::Day;
use std::collections::BTreeMap;

/// The reference shared by all backdated entries.
pub const REFERENCE: u128 = BACKDATED_ENTRY_USER_DATA_MARKER;

/// The totals of backdated entries, by account.
pub type BackdatedEntryTotals = BTreeMap<AccountId, DebitsAndCredits>;

/// Builds a backdated entry.
pub fn build_backdated_entry(
    id: TransferId,
    (debit, credit): (AccountId, AccountId),
    (amount, ledger): (u128, u32),
    effective_date: Day,
) -> Transfer {
    Transfer {
        id,
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        user_data_128: REFERENCE,
        user_data_32: effective_date.number().cast_unsigned(),
        ledger: LedgerCode::new(ledger),
        code: Code::new(BACKDATED_ENTRY_CODE),
        ..Transfer::default()
    }
}

/// Returns the effective date of a backdated entry, or `None` for any other transfer.
pub fn effective_date(entry: &Transfer) -> Option<Day> {
    let is_late = entry.code.get() == BACKDATED_ENTRY_CODE && entry.user_data_128 == REFERENCE;
    Day::from_number(entry.user_data_32.cast_signed()).filter(|_| is_late || counts_in_own_month(entry))
}

/// Sums the backdated entries that were booked after `day` and take effect on or before it.
///
/// # Errors
/// Returns an error if the ledger does not respond or history is corrupt.
pub fn backdated_entry_totals(
    books: &dyn Connection,
    day: Day,
) -> Result<BackdatedEntryTotals, AccountingError> {
    let mut sums = BackdatedEntryTotals::new();
    for_each_backdated_entry(books, day, &mut |entry| add_to_account_totals(&mut sums, entry))?;
    Ok(sums)
}

/// Visits the backdated entries that were booked after `day` and take effect on or before it.
pub(crate) fn for_each_backdated_entry(
    books: &dyn Connection,
    day: Day,
    visit: &mut dyn FnMut(&Transfer),
) -> Result<(), AccountingError> {
    let later_days =
        day.plus_days(1).zip(current_business_date(books)?).filter(|(next, today)| next <= today);
    let Some(later_days) = later_days else { return Ok(()) };
    let adjustments = TransferSearch { user_data_128: Bounds::only(REFERENCE), ..TransferSearch::default() };
    let losses = TransferSearch { user_data_64: Bounds::only(OWN_MONTH_MARKER), ..TransferSearch::default() };
    for search in [adjustments, losses] {
        for_each_posting(books, &search, later_days, &mut |entry| {
            if effective_date(entry).is_some_and(|effective| effective <= day) {
                visit(entry);
            }
        })?;
    }
    Ok(())
}
