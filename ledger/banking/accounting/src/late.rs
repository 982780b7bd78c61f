//! Backdated entries: postings that are booked today but take effect on a closed day, such as audit adjustments. The
//! command line calls them late entries.
//!
//! A backdated entry is a transfer with the code [`BACKDATED_ENTRY_CODE`] and the reference [`REFERENCE`], whose
//! effective date is in `user_data_32`. The ledger accepts one only while that date's month is open to value
//! dates; reopening a month requires maker-checker approval. Financial statements and the year-end close
//! include it in the period of its effective date and in no later period. The daily journal is by booking
//! date: a backdated entry appears in the journal of the day it was booked, with its effective date.

use crate::balances::changes_posted_balances;
use crate::days::{current_business_date, to_business_date};
use crate::error::AccountingError;
use crate::sum::DebitsAndCredits;
use fen_book::restriction::{BACKDATED_ENTRY_CODE, BACKDATED_ENTRY_USER_DATA_MARKER};
use fen_book::{AccountId, Amount, Code, LedgerCode, Transfer, TransferId};
use fen_connection::Connection;
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{Period, TransferSearch};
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
    Day::from_number(entry.user_data_32.cast_signed()).filter(|_| is_late)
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
    let (Some(next), Some(today)) = (day.plus_days(1), current_business_date(books)?) else {
        return Ok(sums);
    };
    if next > today {
        return Ok(sums);
    }
    let search = TransferSearch {
        code: Bounds::only(Code::new(BACKDATED_ENTRY_CODE)),
        user_data_128: Bounds::only(REFERENCE),
        limit: SEARCH_LIMIT_MAX,
        ..TransferSearch::default()
    };
    let period = Period::Booked { first: to_business_date(next), last: to_business_date(today) };
    let mut cursor = None;
    loop {
        let (found, next) = books.find_transfers(search.clone(), period, cursor)?;
        if !found.faults.is_empty() {
            let errors: Vec<&str> = found.faults.iter().map(AsRef::as_ref).collect();
            return Err(AccountingError::Corrupt(errors.join("; ")));
        }
        let is_effective = |entry: &&Transfer| entry.user_data_32.cast_signed() <= day.number();
        for entry in
            found.transfers.iter().filter(|entry| changes_posted_balances(entry)).filter(is_effective)
        {
            sums.entry(entry.debit_account_id).or_default().debits.add(entry.amount);
            sums.entry(entry.credit_account_id).or_default().credits.add(entry.amount);
        }
        cursor = next;
        if cursor.is_none() {
            return Ok(sums);
        }
    }
}
