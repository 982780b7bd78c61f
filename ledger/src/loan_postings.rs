//! Finds the postings of loan events, and names them by transfer code and control account id.

use crate::LoanNumber;
use crate::cursor::Direction;
use crate::deposit_postings::deposit_posting;
use crate::error::LedgerResult;
use crate::history;
use crate::past::HistorySource;
use crate::statement::LINES_MAX;
use fen_book::clearing::to_submitted_transfer;
use fen_book::loan::codes::{DAY_END_CODE, EVENT_CODE};
use fen_book::loan::control::Role;
use fen_book::microfinance::{TAKINGS_DISBURSEMENT_CODE, TAKINGS_WRITE_OFF_CODE};
use fen_book::operations::WriteOperation;
use fen_book::{AccountId, QueryFilter, Timestamp, Transfer};
use fen_terms::Day;

pub use crate::deposit_postings::bank_account;

/// Returns the name of the loan event or day-end that posted a transfer, or `None` if the transfer is
/// unrelated to loans.
pub fn loan_posting(transfer: &Transfer) -> Option<&'static str> {
    let code = transfer.is_loan_posting().then_some(transfer.code.get())?;
    if code == DAY_END_CODE {
        return Some("day-end");
    }
    let event = WriteOperation::from_loan_event_number(code - EVENT_CODE);
    Some(event.map_or("loan event", |event| event.spec().posting_name))
}

/// Like [`loan_posting`], but also names what a takings loan posts without an event, such as its share of a sale.
pub fn loan_statement_entry(transfer: &Transfer) -> Option<&'static str> {
    let has_takings_code =
        (TAKINGS_DISBURSEMENT_CODE..=TAKINGS_WRITE_OFF_CODE).contains(&transfer.code.get());
    if has_takings_code { deposit_posting(transfer) } else { loan_posting(transfer) }
}

/// Returns the value date of a posting on a loan's statement.
pub fn loan_statement_date(posting: &Transfer) -> Option<Day> {
    Day::from_number(posting.user_data_32.cast_signed()).filter(|_| posting.user_data_32 != 0)
}

/// Returns the role of a product's control account, or `None` for any other account.
pub fn control_role(id: AccountId) -> Option<&'static str> {
    if id.get() >> 64 != u128::from(u64::MAX) || bank_account(id).is_some() {
        return None;
    }
    let [number, product @ ..] = id.get().to_le_bytes();
    // No product has id 0, and the bank's first accounts often use these ids.
    if product[..7] == [0; 7] {
        return None;
    }
    Role::ALL.iter().find(|role| role.number() == number).map(|role| role.name())
}

/// Returns up to `limit` postings of one loan's events, in order. Day-end postings for a whole product do not
/// belong to any single loan.
///
/// # Errors
/// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) or [`LedgerError::CorruptHistory`](crate::LedgerError::CorruptHistory).
pub fn loan_postings(
    past: &impl HistorySource,
    loan: LoanNumber,
    direction: Direction,
    limit: u32,
) -> LedgerResult<Vec<Transfer>> {
    let mut filter = QueryFilter {
        user_data_128: loan.get(),
        reversed: direction.is_reversed(),
        limit: limit.min(LINES_MAX),
        ..QueryFilter::default()
    };
    let mut postings = Vec::new();
    // Skip client transfers that happen to use the same reference.
    loop {
        let found = history::query(past, &filter)?;
        let last = found.last().map(|transfer| transfer.timestamp);
        let is_last_page = found.len() < usize::try_from(filter.limit).unwrap_or(usize::MAX);
        postings.extend(
            found
                .iter()
                .map(to_submitted_transfer)
                .filter(|transfer| loan_statement_entry(transfer).is_some()),
        );
        postings.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
        let is_full = postings.len() == usize::try_from(limit).unwrap_or(usize::MAX);
        let Some(last) = last.filter(|_| !is_last_page && !is_full) else { return Ok(postings) };
        match direction {
            Direction::OldestFirst => filter.timestamp_min = Timestamp::new(last.get() + 1),
            Direction::NewestFirst => filter.timestamp_max = Timestamp::new(last.get() - 1),
        }
    }
}
