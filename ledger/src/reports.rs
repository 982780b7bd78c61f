//! Ledger-wide reports: the trial balance, the loan portfolio and day-end status.
//!
//! Each report is a consistent snapshot, read between two commands. Commands wait while it is read.

use crate::Ledger;
use crate::as_of::read_as_of;
use crate::error::LedgerResult;
use crate::past::HistorySource;
use crate::totals::Total;
use fen_book::clearing::is_clearing;
use fen_book::loan::codes::CONTROL_CODE;
use fen_book::loan::control::Role;
use fen_book::{Account, Book, BusinessDate, Timestamp};
use std::collections::BTreeMap;

pub use fen_book::loan::portfolio::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio, Vintage};

/// One line of a trial balance: the accounts with one code in one ledger.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct TrialBalanceLine {
    /// The ledger.
    pub ledger: u32,
    /// The accounts' code.
    pub code: u16,
    /// The role, if these are loan control accounts.
    pub role: Option<&'static str>,
    /// The number of accounts.
    pub accounts: u64,
    /// Total posted debits.
    pub debits: Total,
    /// Total posted credits.
    pub credits: Total,
    /// The sum of all net debit balances.
    pub debit_balances: Total,
    /// The sum of all net credit balances.
    pub credit_balances: Total,
}

impl TrialBalanceLine {
    fn add_account(&mut self, account: &Account) {
        let (ledger, code) = (account.ledger.get(), account.code.get());
        let is_control = account.id.get() >> 64 == u128::from(u64::MAX);
        let role = code.checked_sub(CONTROL_CODE).filter(|_| is_control);
        let role = role.and_then(|number| Role::ALL.get(usize::from(number))).map(|role| role.name());
        (self.ledger, self.code, self.role) = (ledger, code, role);
        self.accounts += 1;
        self.debits.add(account.debits_posted);
        self.credits.add(account.credits_posted);
        // Money in transit is a debit on one shard and a credit on the other, so it is not counted as a
        // balance.
        if is_clearing(account.id) {
            return;
        }
        let debit_balance = account.debits_posted.saturating_sub(account.credits_posted);
        self.debit_balances.add(debit_balance);
        self.credit_balances.add(account.credits_posted.saturating_sub(account.debits_posted));
    }
}

/// The progress of day-end processing.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DayEndStatus {
    /// The current business date; `None` before the first loan event or day-end.
    pub business_date: Option<BusinessDate>,
    /// The last closed day and the timestamp of its last chunk.
    pub last_closed: Option<(BusinessDate, Timestamp)>,
    /// The last day of the last closed accounting period.
    pub closed_period_end: Option<BusinessDate>,
}

impl Ledger {
    /// Returns the trial balance, by ledger and code.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn trial_balance(&self) -> LedgerResult<Vec<TrialBalanceLine>> {
        self.look(|book| accounts(book).collect::<TrialBalance>().into_lines())
    }

    /// Returns the trial balance at the end of a business date; see the `as_of` module.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped, or
    /// [`LedgerError::CorruptHistory`](crate::LedgerError::CorruptHistory) if a segment written since that date cannot be read.
    pub fn trial_balance_as_of(&self, date: BusinessDate) -> LedgerResult<Vec<TrialBalanceLine>> {
        trial_balance_as_of(self, date)
    }

    /// Returns the current loan portfolio.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn portfolio(&self) -> LedgerResult<Portfolio> {
        self.look(Book::portfolio)
    }

    /// Returns the number of closed loans that were evicted from memory. Lookups still find them, by reading from disk.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn retired_loan_count(&self) -> LedgerResult<u64> {
        self.look(|book| u64::try_from(book.loans().retired_count()).unwrap_or(u64::MAX))
    }

    /// Returns the business date and the last closed day.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn day_end_status(&self) -> LedgerResult<DayEndStatus> {
        self.look(day_end_status)
    }
}

/// Returns the business date and the last closed day.
pub fn day_end_status(book: &Book) -> DayEndStatus {
    let started_days = book.loans().days().day_start_timestamps();
    let last = started_days.last().filter(|_| started_days.len() > 1);
    DayEndStatus {
        business_date: book.loans().business_date(),
        last_closed: last.map(|(day, timestamp)| (BusinessDate::new(day.number() - 1), *timestamp)),
        closed_period_end: book.account_restrictions().closed_period_end().map(BusinessDate::from),
    }
}

/// Like [`Ledger::trial_balance_as_of`], for both an embedded ledger and a shard.
///
/// # Errors
/// Returns the same errors as that method.
pub fn trial_balance_as_of(
    history: &impl HistorySource,
    date: BusinessDate,
) -> LedgerResult<Vec<TrialBalanceLine>> {
    read_as_of(history, date, |snapshot| snapshot.accounts().collect::<TrialBalance>().into_lines())
}

/// Returns the current state of every account, in the order they were opened.
pub fn accounts(book: &Book) -> impl Iterator<Item = Account> + '_ {
    book.accounts().scan().map(|account| fen_book::accounts::account_without_internal_fields(&account))
}

/// A trial balance builder, fed with accounts or with the partial results of several shards.
#[derive(Clone, Default, Debug)]
pub struct TrialBalance {
    lines: BTreeMap<(u32, u16), TrialBalanceLine>,
}

impl TrialBalance {
    /// Adds an account.
    pub fn add(&mut self, account: &Account) {
        self.lines.entry((account.ledger.get(), account.code.get())).or_default().add_account(account);
    }

    /// Merges a line from another shard. None of its accounts may also be added here.
    pub fn include(&mut self, part: &TrialBalanceLine) {
        let line = self.lines.entry((part.ledger, part.code)).or_default();
        (line.ledger, line.code, line.role) = (part.ledger, part.code, line.role.or(part.role));
        line.accounts += part.accounts;
        line.debits.include(part.debits);
        line.credits.include(part.credits);
        line.debit_balances.include(part.debit_balances);
        line.credit_balances.include(part.credit_balances);
    }

    /// Returns the lines, ordered by ledger and code.
    pub fn into_lines(self) -> Vec<TrialBalanceLine> {
        self.lines.into_values().collect()
    }
}

impl FromIterator<Account> for TrialBalance {
    fn from_iter<I: IntoIterator<Item = Account>>(accounts: I) -> Self {
        let mut balance = Self::default();
        // Accounts of the same kind come in long runs, so only a few out of millions need a map lookup.
        let mut run: Option<TrialBalanceLine> = None;
        for account in accounts {
            let kind = (account.ledger.get(), account.code.get());
            if let Some(finished_run) = run.take_if(|line| (line.ledger, line.code) != kind) {
                balance.include(&finished_run);
            }
            run.get_or_insert_default().add_account(&account);
        }
        if let Some(last) = run {
            balance.include(&last);
        }
        balance
    }
}
