//! A customer's accounts and loans. A customer is the upper half of the ids of his accounts; an account with a short id is a
//! customer of its own.

use crate::loan::LoanPaper;
use fen_book::Transfer;
use fen_connection::{BooksFault, Connection, question};
use fen_ledger::search::Bounds;
use fen_ledger::{Account, AccountId, AccountSearch, Code, Direction, LoanId, Period, TransferSearch};

/// The code of the transfers by which loans are paid out.
const DISBURSED: u16 = fen_book::loan::codes::EVENT_CODE + 2;

/// The most accounts, and loans of an account, that are told.
pub const TOLD_MAX: u32 = 1_000;

/// The customer that an id names: his own number, or any of his accounts.
pub fn of(id: u128) -> u64 {
    let upper = id >> 64;
    u64::try_from(if upper == 0 { id } else { upper }).unwrap_or(u64::MAX)
}

/// A customer's accounts, in the order of their opening.
///
/// # Errors
/// As [`Connection::read`].
pub fn accounts(books: &dyn Connection, customer: u64) -> Result<Vec<Account>, BooksFault> {
    let search = AccountSearch {
        customer: Some(customer),
        limit: TOLD_MAX,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    Ok(books.find_accounts(search, Period::All, None)?.0)
}

/// The loans of an account, in the order in which they began.
///
/// # Errors
/// As [`Connection::read`].
pub fn loans(books: &dyn Connection, account: &Account) -> Result<Vec<LoanPaper>, BooksFault> {
    let ids = match books.ask(question::AccountLoans(account.id)) {
        // Books of an earlier release do not know the question.
        Err(BooksFault::Refused(_)) => paid_out_to(books, account)?,
        told => told?.iter().flatten().filter_map(|loan| loan.id.parse().ok()).collect(),
    };
    let told = usize::try_from(TOLD_MAX).unwrap_or(usize::MAX);
    let loans = books.ask(question::Loans(ids.into_iter().take(told).collect()))?;
    Ok(loans.into_iter().flatten().collect())
}

/// What keeps a customer from being let go.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Unsettled {
    /// There is money on an account, or owed on it, or reserved.
    Account(AccountId),
    /// A loan is not paid back, by its number.
    Loan(String),
}

/// What of a customer is not settled, if anything is.
///
/// # Errors
/// As [`Connection::read`].
pub fn unsettled(books: &dyn Connection, accounts: &[Account]) -> Result<Option<Unsettled>, BooksFault> {
    let has_money = |account: &&Account| {
        account.debits_posted != account.credits_posted
            || !account.debits_pending.is_zero()
            || !account.credits_pending.is_zero()
    };
    if let Some(account) = accounts.iter().find(has_money) {
        return Ok(Some(Unsettled::Account(account.id)));
    }
    for account in accounts {
        let open = loans(books, account)?.into_iter().find(|loan| loan.state == "active");
        if let Some(loan) = open {
            return Ok(Some(Unsettled::Loan(loan.id)));
        }
    }
    Ok(None)
}

/// What was paid out of loans lately, the newest first; the loan's number is the transfer's `user_data_128`.
///
/// # Errors
/// As [`Connection::read`].
pub fn paid_out_lately(books: &dyn Connection, most: u32) -> Result<Vec<Transfer>, BooksFault> {
    let search = TransferSearch {
        code: Bounds::only(Code::new(DISBURSED)),
        // What a loan's control accounts move among themselves stands beside it.
        limit: most.saturating_mul(4),
        direction: Direction::NewestFirst,
        ..TransferSearch::default()
    };
    let mut found = books.find_transfers(search, Period::All, None)?.0.transfers;
    found.retain(|transfer| fen_ledger::control_role(transfer.credit_account_id).is_none());
    found.truncate(usize::try_from(most).unwrap_or(usize::MAX));
    Ok(found)
}

/// The loans that were paid out to an account, in the order of their first draws.
fn paid_out_to(books: &dyn Connection, account: &Account) -> Result<Vec<LoanId>, BooksFault> {
    let search = TransferSearch {
        credit_account_id: Some(account.id),
        code: Bounds::only(Code::new(DISBURSED)),
        limit: TOLD_MAX,
        direction: Direction::OldestFirst,
        ..TransferSearch::default()
    };
    let (found, _) = books.find_transfers(search, Period::All, None)?;
    let mut ids = Vec::new();
    for transfer in found.transfers {
        if !ids.contains(&transfer.user_data_128) {
            ids.push(transfer.user_data_128);
        }
    }
    Ok(ids)
}
