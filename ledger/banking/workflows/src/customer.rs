//! A customer's accounts, loans and record. The customer number is the upper half of their account ids.
//! An account with a short id is its own customer.

use crate::loan::{LoanResponse, MinorUnits};
use crate::order::{CommandError, CommandOutcome, open_account, short_number_from_id};
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::{AccountFlags, Amount, LedgerCode, Transfer};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::agreement_reply::CustomerResponse;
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

/// Opens a customer's account under the first number that is free or was already opened by the same `request`, and returns that
/// number. A new customer's account gets its own number. Further accounts get the customer number with a suffix, such as
/// `1003/2`. Returns `None` if the request has already registered a new customer, with other input.
pub fn open_next_account(
    books: &dyn Connection,
    request: u128,
    customer: Option<u64>,
    ledger: u32,
    limit: Option<u128>,
) -> Result<Option<(u128, CommandOutcome)>, CommandError> {
    let mut number = match customer.map(u128::from) {
        None => short_number_from_id(request),
        Some(customer) => {
            let has_first = books.account(AccountId::new(customer))?.is_some();
            customer << 64 | if has_first { 2 } else { 1 }
        }
    };
    loop {
        let account = Account {
            id: AccountId::new(number),
            ledger: LedgerCode::new(ledger),
            code: Code::new(1),
            flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
            user_data_128: request,
            ..Account::default()
        };
        let outcome = open_account(books, account, limit)?;
        if !outcome.status.starts_with("exists_with_different") {
            return Ok(Some((number, outcome)));
        }
        // The next number would register the same person again, possibly after their erasure.
        if customer.is_none()
            && books.account(account.id)?.is_some_and(|existing| existing.user_data_128 == request)
        {
            return Ok(None);
        }
        number += 1;
    }
}

/// Returns the loans of all accounts, each with its account's ledger.
pub fn loans_with_ledgers(
    connection: &dyn Connection,
    accounts: &[Account],
) -> Result<Vec<(u32, LoanResponse)>, ConnectionError> {
    let mut loans = Vec::new();
    for account in accounts {
        loans
            .extend(account_loans(connection, account)?.into_iter().map(|loan| (account.ledger.get(), loan)));
    }
    Ok(loans)
}

/// Returns a customer's stored record, or that of an active customer without limits if there is none.
pub fn stored_or_default_record(stored: Option<&CustomerResponse>) -> Result<CustomerRecord, CommandError> {
    let invalid = |field: &str| CommandError::InvalidResponse(format!("the customer's {field} is invalid"));
    let limit = |field: fn(&CustomerResponse) -> Option<MinorUnits<u128>>| {
        stored.and_then(field).map(|minor| Amount::new(minor.0))
    };
    let state = stored.map_or(Some(CustomerState::Active), |stored| CustomerState::from_name(&stored.state));
    let reference = stored.map_or(Ok(0), |stored| fen_json::parse_id(&stored.reference));
    Ok(CustomerRecord {
        state: state.ok_or_else(|| invalid("state"))?,
        level: stored.map_or(0, |stored| stored.level),
        ledger: LedgerCode::new(stored.map_or(0, |stored| stored.ledger)),
        day_max: limit(|stored| stored.day_max),
        year_max: limit(|stored| stored.year_max),
        balance_max: limit(|stored| stored.balance_max),
        owed_max: limit(|stored| stored.owed_max),
        shares_facts: stored.is_some_and(|stored| stored.shares_facts),
        reference: reference.map_err(|_| invalid("reference"))?,
    })
}

/// Returns the currency of a customer's accounts if they have only one. It is the default for the customer's limits.
pub fn only_currency(accounts: &[Account]) -> Option<LedgerCode> {
    let ledger = accounts.first()?.ledger;
    accounts.iter().all(|account| account.ledger == ledger).then_some(ledger)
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
                first.amount = Amount::new(first.amount.get().saturating_add(posting.amount.get()));
            }
            None => found.push(posting),
        }
    }
    found.reverse();
    found.truncate(usize::try_from(limit).unwrap_or(usize::MAX));
    Ok(found)
}
