//! A customer's accounts, loans and record. The customer number is the upper half of their account ids.
//! An account with a short id is its own customer.

use crate::formatting::parse_amount;
use crate::loan::{LoanResponse, MinorUnits};
use crate::order::{CommandError, CommandOutcome, change_agreement, open_account, short_number_from_id};
use fen_book::agreement::command::AgreementAction;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::{AccountFlags, Amount, LedgerCode, Transfer};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_customers::{CustomerFile, CustomerSearchHit, DetailField};
use fen_json::agreement_reply::{AgreementsResponse, CustomerResponse};
use fen_ledger::search::Bounds;
use fen_ledger::{Account, AccountId, AccountSearch, Code, Direction, Period, TransferSearch};
use fen_terms::Currency;
use thiserror::Error;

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

/// Returns the customers who have this identity number, whatever its case, spaces and punctuation.
///
/// # Errors
/// Returns an error if the customer file does not respond.
pub fn find_by_identity(
    file: &dyn CustomerFile,
    identity: &str,
) -> Result<Vec<CustomerSearchHit>, ConnectionError> {
    const MATCHES_MAX: usize = 10;
    let plain = |text: &str| {
        text.chars().filter(|character| character.is_alphanumeric()).collect::<String>().to_lowercase()
    };
    let identity = plain(identity);
    let mut found = if identity.is_empty() { Vec::new() } else { file.find_by_name(&identity, MATCHES_MAX)? };
    found.retain(|found| {
        found
            .details
            .get(DetailField::IdentityNumber)
            .split([',', ';'])
            .any(|number| plain(number) == identity)
    });
    Ok(found)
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

/// Returns the agreements on each account.
///
/// # Errors
/// Returns the same errors as [`Connection::read`].
pub fn account_agreements(
    connection: &dyn Connection,
    accounts: &[Account],
) -> Result<Vec<Option<AgreementsResponse>>, ConnectionError> {
    connection.run_report(report_query::Rules(accounts.iter().map(|account| account.id).collect()))
}

/// Returns the customer's status and limits from the agreements on their accounts.
pub fn find_record(agreements: &[Option<AgreementsResponse>]) -> Option<&CustomerResponse> {
    agreements.iter().flatten().find_map(|agreed| agreed.customer.as_ref())
}

/// A change of a customer's status and limits. `None` keeps a value. A limit is an amount in major units, or `none` to
/// remove it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct RecordChange<'a> {
    /// The status.
    pub state: Option<CustomerState>,
    /// The identification level.
    pub level: Option<u8>,
    /// The currency of the limits. The default is that of the accounts, if they have only one.
    pub currency: Option<Currency>,
    /// The most that may be paid to others per day.
    pub day_max: Option<&'a str>,
    /// The most that may be paid to others per calendar year.
    pub year_max: Option<&'a str>,
    /// The most that all accounts may hold together.
    pub balance_max: Option<&'a str>,
    /// The most that may be owed on accounts and loans together.
    pub owed_max: Option<&'a str>,
    /// Whether the customer agreed to data sharing.
    pub shares_facts: Option<bool>,
    /// The customer's number in the bank's other systems.
    pub reference: Option<u128>,
}

/// The reason why a customer's status and limits were not changed.
#[derive(Debug, Error)]
pub enum RecordChangeError {
    /// The record is stored with the customer's accounts, and there is none.
    #[error("the customer has no account")]
    NoAccount,
    /// A limit has no currency, because the accounts are in several.
    #[error("the customer's accounts are in several currencies")]
    SeveralCurrencies,
    /// A limit is not an amount in the currency of the limits.
    #[error("'{text}' is not an amount")]
    InvalidAmount {
        /// The limit as entered.
        text: String,
        /// The currency.
        ledger: u32,
    },
    /// The customer cannot be closed yet.
    #[error(transparent)]
    Unsettled(UnsettledObligation),
    /// The ledger rejected the record.
    #[error("rejected: {}", .0.status)]
    Rejected(CommandOutcome),
    /// A query failed, and nothing was changed.
    #[error(transparent)]
    Read(#[from] ConnectionError),
    /// A command has no outcome. A retry is idempotent.
    #[error(transparent)]
    Command(#[from] CommandError),
}

impl RecordChange<'_> {
    /// Stores the changed record on all of a customer's accounts. Does nothing if the record stays the same.
    ///
    /// # Errors
    /// May return any [`RecordChangeError`].
    pub fn apply(&self, books: &dyn Connection, accounts: &[Account]) -> Result<(), RecordChangeError> {
        if *self == Self::default() {
            return Ok(());
        }
        if accounts.is_empty() {
            return Err(RecordChangeError::NoAccount);
        }
        let agreements = account_agreements(books, accounts)?;
        let stored = find_record(&agreements);
        let before = stored_or_default_record(stored)?;
        let record = self.changed_record(&before, accounts)?;
        if stored.is_some() && record == before {
            return Ok(());
        }
        // A closed customer can neither pay nor be paid, so any balance or debt would remain forever.
        if self.state == Some(CustomerState::Closed)
            && let Some(obligation) = first_unsettled_obligation(books, accounts)?
        {
            return Err(RecordChangeError::Unsettled(obligation));
        }
        for account in accounts {
            let action = AgreementAction::SetCustomer(Box::new(record.clone()));
            let outcome = change_agreement(books, account.id.get(), None, action)?;
            if !outcome.is_success() {
                return Err(RecordChangeError::Rejected(outcome));
            }
        }
        Ok(())
    }

    fn changed_record(
        &self,
        before: &CustomerRecord,
        accounts: &[Account],
    ) -> Result<CustomerRecord, RecordChangeError> {
        let has_limits = self.day_max.or(self.year_max).or(self.balance_max).or(self.owed_max).is_some();
        let ledger = match self.currency {
            Some(currency) => LedgerCode::new(currency.number()),
            None if has_limits && before.ledger.is_zero() => {
                only_currency(accounts).ok_or(RecordChangeError::SeveralCurrencies)?
            }
            None => before.ledger,
        };
        let limit = |entered: Option<&str>, current: Option<Amount>| match entered {
            None => Ok(current),
            Some("none") => Ok(None),
            Some(text) => {
                parse_amount(text, ledger.get()).map(|minor| Some(Amount::new(minor))).ok_or_else(|| {
                    RecordChangeError::InvalidAmount { text: text.to_owned(), ledger: ledger.get() }
                })
            }
        };
        Ok(CustomerRecord {
            state: self.state.unwrap_or(before.state),
            level: self.level.unwrap_or(before.level),
            ledger,
            day_max: limit(self.day_max, before.day_max)?,
            year_max: limit(self.year_max, before.year_max)?,
            balance_max: limit(self.balance_max, before.balance_max)?,
            owed_max: limit(self.owed_max, before.owed_max)?,
            shares_facts: self.shares_facts.unwrap_or(before.shares_facts),
            reference: self.reference.unwrap_or(before.reference),
        })
    }
}

/// Returns a customer's stored record, or that of an active customer without limits if there is none.
fn stored_or_default_record(stored: Option<&CustomerResponse>) -> Result<CustomerRecord, CommandError> {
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
fn only_currency(accounts: &[Account]) -> Option<LedgerCode> {
    let ledger = accounts.first()?.ledger;
    accounts.iter().all(|account| account.ledger == ledger).then_some(ledger)
}

/// An obligation that prevents offboarding a customer.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum UnsettledObligation {
    /// An account has a non-zero balance or pending transfers.
    #[error("account {0} has a balance or pending transfers")]
    Account(AccountId),
    /// The loan with this id has not been repaid.
    #[error("loan {0} is not repaid")]
    Loan(String),
}

/// Returns the obligation that prevents erasing a customer, if any: a customer with funds or debts must remain
/// identifiable. A record that cannot be read, because its key is lost, identifies nobody. It must be erased before the
/// customer can be entered again, so nothing prevents that.
///
/// # Errors
/// Returns an error if the ledger or the customer file does not respond.
pub fn erasure_obstacle(
    connection: &dyn Connection,
    file: &dyn CustomerFile,
    customer: u64,
) -> Result<Option<UnsettledObligation>, ConnectionError> {
    let obligation = first_unsettled_obligation(connection, &customer_accounts(connection, customer)?)?;
    Ok(if obligation.is_some() && file.lookup_details(customer)?.is_some() { obligation } else { None })
}

/// Returns the customer's first unsettled obligation, if any.
pub(crate) fn first_unsettled_obligation(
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
    postings.retain(|transfer| {
        transfer.is_loan_posting() && fen_ledger::control_role(transfer.credit_account_id).is_none()
    });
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
