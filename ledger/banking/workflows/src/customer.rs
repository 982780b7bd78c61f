//! Queries for a customer's accounts and loans. The customer number is the upper half of their account ids.
//! An account with a short id is its own customer.

use crate::loan::LoanResponse;
use fen_book::Transfer;
use fen_connection::{Connection, ConnectionError, report_query};
use fen_ledger::search::Bounds;
use fen_ledger::{Account, AccountId, AccountSearch, Code, Direction, Period, TransferSearch};

/// The transfer code of loan disbursements.
const DISBURSEMENT_CODE: u16 = fen_book::loan::codes::EVENT_CODE + 2;

/// The maximum number of accounts, and of loans per account, that are returned.
pub const RESULTS_MAX: u32 = 1_000;

/// Returns the customer number for an id, which is either that number or one of the customer's account ids.
pub fn customer_number(id: u128) -> u64 {
    let upper = id >> 64;
    u64::try_from(if upper == 0 { id } else { upper }).unwrap_or(u64::MAX)
}

/// Returns a customer's accounts in the order in which they were opened.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn customer_accounts(
    connection: &dyn Connection,
    customer: u64,
) -> Result<Vec<Account>, ConnectionError> {
    let search = AccountSearch {
        customer: Some(customer),
        limit: RESULTS_MAX,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    Ok(connection.find_accounts(search, Period::All, None)?.0)
}

/// Returns the loans of an account in order of creation.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn account_loans(
    connection: &dyn Connection,
    account: &Account,
) -> Result<Vec<LoanResponse>, ConnectionError> {
    let summaries = connection.run_report(report_query::AccountLoans(account.id))?;
    let ids = summaries.iter().flatten().filter_map(|loan| loan.id.parse().ok());
    let loans = connection.run_report(report_query::Loans(ids.take(RESULTS_MAX as usize).collect()))?;
    Ok(loans.into_iter().flatten().collect())
}

/// An obligation that prevents offboarding a customer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum UnsettledObligation {
    /// An account has a non-zero balance or pending transfers.
    Account(AccountId),
    /// The loan with this id has not been repaid.
    Loan(String),
}

/// Returns the customer's first unsettled obligation, if any.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn first_unsettled_obligation(
    connection: &dyn Connection,
    accounts: &[Account],
) -> Result<Option<UnsettledObligation>, ConnectionError> {
    let has_money = |account: &&Account| {
        account.debits_posted != account.credits_posted
            || !account.debits_pending.is_zero()
            || !account.credits_pending.is_zero()
    };
    if let Some(account) = accounts.iter().find(has_money) {
        return Ok(Some(UnsettledObligation::Account(account.id)));
    }
    for account in accounts {
        let open = account_loans(connection, account)?.into_iter().find(|loan| loan.state == "active");
        if let Some(loan) = open {
            return Ok(Some(UnsettledObligation::Loan(loan.id)));
        }
        let takings = crate::takings::takings_loans_of_accounts(connection, &[account.id])?;
        if let Some(loan) = takings.iter().find(|loan| loan.state == "active") {
            return Ok(Some(UnsettledObligation::Loan(loan.id.0.to_string())));
        }
    }
    Ok(None)
}

/// Returns recent loan disbursements, newest first. Each transfer's `user_data_128` is the loan id.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn recent_disbursements(
    connection: &dyn Connection,
    limit: u32,
) -> Result<Vec<Transfer>, ConnectionError> {
    let search = TransferSearch {
        code: Bounds::only(Code::new(DISBURSEMENT_CODE)),
        // The results also include transfers between a loan's control accounts.
        limit: limit.saturating_mul(4),
        direction: Direction::NewestFirst,
        ..TransferSearch::default()
    };
    let mut postings = connection.find_transfers(search, Period::All, None)?.0.transfers;
    postings.retain(|transfer| fen_ledger::control_role(transfer.credit_account_id).is_none());
    // A co-funded disbursement has one posting for each funder. Only its first has the event's id.
    let mut found: Vec<Transfer> = Vec::new();
    for posting in postings.into_iter().rev() {
        let first = found.iter_mut().rfind(|first| first.user_data_128 == posting.user_data_128);
        match first.filter(|_| !crate::formatting::is_user_visible_id(posting.id)) {
            Some(first) => {
                first.amount = fen_book::Amount::new(first.amount.get().saturating_add(posting.amount.get()));
            }
            None => found.push(posting),
        }
    }
    found.reverse();
    found.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    Ok(found)
}
