//! Finds the transfer that a reversal applies to, and the reversal of a payment or loan event.
//!
//! **Invariant.** A payment is reported as not reversed only if the shard that would execute its reversal has
//! responded. The other shards may be down.

use crate::formatting::format_id;
use fen_book::clearing::is_clearing;
use fen_book::home::home;
use fen_book::reversal::{REVERSAL_ATTEMPTS_MAX, reversal_id_after_rejections};
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{LoanNumber, Period, TransferSearch, loan_posting};
use std::sync::Arc;

/// Returns the transfer with this id, for a reversal. An id is unique only on its payer's shard, so `payer` chooses among
/// the transfers of several shards. Loan postings are not compared, because a loan event's reversal has its own check.
/// Also returns a warning for each shard that was not searched and may have another match.
///
/// # Errors
/// Returns an error that names the matches if the id is ambiguous. Otherwise the same as [`Connection::read`].
pub fn find_transfer_to_reverse(
    books: &dyn Connection,
    id: u128,
    payer: Option<u128>,
) -> Result<(Option<Transfer>, Vec<Arc<str>>), ConnectionError> {
    let Some(first) = books.transfer(TransferId::new(id))? else { return Ok((None, Vec::new())) };
    let (mut matches, mut warnings) = (vec![first], Vec::new());
    if books.shard_count().is_some() {
        let search = TransferSearch {
            id: Bounds::only(first.id),
            limit: SEARCH_LIMIT_MAX,
            ..TransferSearch::default()
        };
        let (found, _next) = books.find_transfers(search, Period::All, None)?;
        let is_other = |other: &Transfer| {
            (other.debit_account_id, other.timestamp) != (first.debit_account_id, first.timestamp)
        };
        matches.extend(found.transfers.into_iter().filter(is_other));
        warnings = found.faults;
    }
    matches.retain(|transfer| payer.is_none_or(|payer| transfer.debit_account_id.get() == payer));
    if matches.len() > 1 && matches.iter().any(|transfer| loan_posting(transfer).is_none()) {
        let matches: Vec<String> = matches.iter().map(describe_match).collect();
        return Err(ConnectionError::invalid_request(format!(
            "id {} is ambiguous, because it belongs to {}: choose one with `fen reverse --account PAYER` or \
             `fen reverse --loan LOAN`",
            format_id(id),
            matches.join(" and to ")
        )));
    }
    // Only a lookup finds the payee of a cross-shard reservation, and it returns the first match.
    let lacks_payee = |transfer: &Transfer| {
        is_clearing(transfer.credit_account_id) && !transfer.flags.contains(TransferFlags::PENDING)
    };
    if matches.first().is_some_and(lacks_payee) {
        return Err(ConnectionError::invalid_request(
            "this transfer shares its id with another, and its payee is on another shard: refund it with a \
             separate payment",
        ));
    }
    Ok((matches.first().copied(), warnings))
}

fn describe_match(transfer: &Transfer) -> String {
    match loan_posting(transfer) {
        Some(event) => format!("a loan event ({event})"),
        None => format!("a payment from account {}", format_id(transfer.debit_account_id.get())),
    }
}

/// Returns the transfer that reversed a payment or loan event, if any.
///
/// # Errors
/// Same as [`Connection::read`]. Fails while the shard of the payee, or of the loan, is down. A payment between two of
/// the bank's own accounts needs every shard.
pub fn find_reversal(
    books: &dyn Connection,
    payment: &Transfer,
) -> Result<Option<Transfer>, ConnectionError> {
    let mut ids: Vec<TransferId> = (0..REVERSAL_ATTEMPTS_MAX)
        .map(|rejected| reversal_id_after_rejections(payment.id, rejected))
        .collect();
    if loan_posting(payment).is_some() {
        // If the reversal of a loan event was given no id, its id is the bitwise complement of the event's id.
        ids.push(TransferId::new(!payment.id.get()));
        let borrower = find_borrower(books, LoanNumber(payment.user_data_128))?;
        return Ok(lookup_transfers(books, ids, borrower)?.into_iter().flatten().next());
    }
    // The payee pays the reversal. If that is the bank, the customer's shard executes it.
    let accounts = [payment.credit_account_id, payment.debit_account_id];
    let customer = accounts.into_iter().find(|account| home(*account).slot().is_some());
    // Another shard can have a different payment with the same id, and therefore a reversal with the same id.
    let has_same_parties = |reversal: &Transfer| {
        let mut sides = [reversal.debit_account_id, reversal.credit_account_id].into_iter().zip(accounts);
        sides.all(|(found, expected)| found == expected || is_clearing(found) || is_clearing(expected))
    };
    Ok(lookup_transfers(books, ids, customer)?.into_iter().flatten().find(has_same_parties))
}

/// Looks up transfers that the shard of `account` would have. Without an account, it needs every shard.
fn lookup_transfers(
    books: &dyn Connection,
    ids: Vec<TransferId>,
    account: Option<AccountId>,
) -> Result<Vec<Option<Transfer>>, ConnectionError> {
    if account.is_some() { books.available_transfers(&ids, account) } else { books.transfers(ids) }
}

/// Returns the borrower's account, or `None` if the loan does not exist or the caller may not read it.
fn find_borrower(books: &dyn Connection, loan: LoanNumber) -> Result<Option<AccountId>, ConnectionError> {
    let borrower = books.moved(loan, Vec::new()).map(|events| events.account);
    if matches!(borrower, Err(ConnectionError::Rejected(_))) { Ok(None) } else { borrower }
}
