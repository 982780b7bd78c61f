//! Year-end close: transfers the net of income and expense to retained earnings.
//!
//! Each income and expense account is reset to its balance at the start of the year by one ordinary transfer
//! with code [`internal::YEAR_END_CLOSING_CODE`]. The transfer id is derived from the year and the account, so an
//! interrupted close resumes and a completed close is not repeated. Entries backdated into a closed year
//! ([`crate::late`]) are picked up by closing the year again, which posts a separate transfer. Only the
//! book itself may post to loan and deposit control accounts, so each gets a contra account that maps to the
//! same chart account and takes the offsetting entry.
//!
//! A result in a foreign currency is added to the bank's position in that currency. Its value at the daily
//! rates goes to retained earnings in the base currency.
//!
//! **Invariants.** A close covers the entries effective within the year, regardless of earlier closes, and
//! requires the year's last day to be closed. It does not change the year's income statement. A year starts
//! on the first day of any month and has the length that it specifies.

use crate::balances::{ChartMappingKey, accounts_with_code};
use crate::business_year::BusinessYear;
use crate::chart::Chart;
use crate::days::ensure_day_closed;
use crate::error::AccountingError;
use crate::foreign_currency;
use crate::internal;
use crate::rates::ExchangeRates;
use crate::statements::{EffectivePeriod, chart_index};
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::{
    Account, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, EVENTS_MAX, LedgerCode, Transfer,
    TransferId,
};
use fen_connection::Connection;
use fen_messages::message;
use std::collections::{BTreeMap, BTreeSet};

/// The closing entry for one account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct YearEndClosingEntry {
    /// The income or expense account.
    pub account: AccountId,
    /// Its index in the chart.
    pub chart_index: usize,
    /// Its ledger.
    pub ledger: u32,
    /// The side of its net balance for the year.
    pub side: PostingSide,
    /// The net amount.
    pub amount: u128,
    /// The transfer that clears the balance.
    pub transfer: TransferId,
}

/// The complete plan for a year-end close.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct YearEndClosePlan {
    /// The fiscal year.
    pub year: BusinessYear,
    /// The closing entries.
    pub closing_entries: Vec<YearEndClosingEntry>,
    /// The result per ledger. A credit is a profit.
    pub profit_or_loss_by_ledger: BTreeMap<u32, DebitsAndCredits>,
    /// Accounts to create if they do not exist.
    pub accounts_to_create: Vec<Account>,
    /// Transfers to post, along with those posted by earlier closes of the year.
    pub transfers: Vec<Transfer>,
    /// Ledgers in which this close posts new entries.
    changed_ledgers: BTreeSet<u32>,
}

/// An account's activity for the year, and the transfers by which earlier closes cleared it.
struct AccountYearActivity {
    account: Account,
    chart_index: usize,
    counterpart: Account,
    turnover: DebitsAndCredits,
    /// The contra account if this is a control account, otherwise the account itself.
    closing_account: Account,
    prior_transfers: Vec<Transfer>,
}

/// Plans a year-end close without posting anything. Rates are required if there is income in a foreign
/// currency.
///
/// # Errors
/// Returns any [`AccountingError`].
pub fn plan_year_end_close(
    books: &dyn Connection,
    chart: &Chart,
    year: BusinessYear,
    rates: Option<&ExchangeRates>,
) -> Result<YearEndClosePlan, AccountingError> {
    ensure_day_closed(books, year.last_day)?;
    let mut closing = YearEndClosePlan {
        year,
        closing_entries: Vec::new(),
        profit_or_loss_by_ledger: BTreeMap::new(),
        accounts_to_create: Vec::new(),
        transfers: Vec::new(),
        changed_ledgers: BTreeSet::new(),
    };
    let retained = retained_earnings_account(books, chart)?;
    let mut all = year_activity(books, chart, year, &retained)?;
    closing.load_prior_closing_transfers(books, &mut all)?;
    for activity in &all {
        closing.add_closing_transfers(activity)?;
    }
    closing.transfer_foreign_earnings(books, chart, &retained, rates)?;
    let mut seen = BTreeSet::new();
    closing.accounts_to_create.retain(|account| seen.insert(account.id));
    Ok(closing)
}

/// Returns the year's activity on each income and expense account.
fn year_activity(
    books: &dyn Connection,
    chart: &Chart,
    year: BusinessYear,
    retained: &Account,
) -> Result<Vec<AccountYearActivity>, AccountingError> {
    let BusinessYear { first_day, last_day } = year;
    let period = EffectivePeriod::read(books, Some(first_day), last_day)?;
    // An account for backdated entries may have been created after the year ended.
    let as_of = if period.backdated[1].is_empty() { Some(BusinessDate::from(last_day)) } else { None };
    let mut all = Vec::new();
    for kind in books.trial_balance(as_of)? {
        if kind.code == internal::YEAR_END_CLOSING_CODE
            || (kind.role.is_none()
                && !is_profit_and_loss_key(chart, ChartMappingKey::AccountCode(kind.code))?)
        {
            continue;
        }
        for account in accounts_with_code(books, kind.ledger, kind.code)? {
            let source = ChartMappingKey::from_account(&account);
            if !is_profit_and_loss_key(chart, source)? {
                continue;
            }
            let turnover = period.turnover(books, account.id)?;
            let counterpart = if kind.ledger == chart.currency.number() {
                *retained
            } else {
                internal::position_account(kind.ledger)
            };
            let closing_account =
                if internal::is_control(&account) { internal::closing_account(&account) } else { account };
            let chart_index = chart_index(chart, source)?;
            all.push(AccountYearActivity {
                account,
                chart_index,
                counterpart,
                turnover,
                closing_account,
                prior_transfers: Vec::new(),
            });
        }
    }
    Ok(all)
}

fn is_profit_and_loss_key(chart: &Chart, source: ChartMappingKey) -> Result<bool, AccountingError> {
    Ok(chart.accounts[chart_index(chart, source)?].kind.is_profit_and_loss())
}

/// Returns the retained earnings account: the bank's existing account with that code, or a new one to create.
fn retained_earnings_account(books: &dyn Connection, chart: &Chart) -> Result<Account, AccountingError> {
    let (ledger, code) = (chart.currency.number(), chart.retained_earnings_code());
    let default_account = internal::default_retained_earnings_account(chart.currency, code);
    let found = accounts_with_code(books, ledger, code)?;
    match &found[..] {
        [] => Ok(default_account),
        [one] => Ok(*one),
        several => {
            several.iter().find(|account| account.id == default_account.id).copied().ok_or_else(|| {
                AccountingError::rejected(
                    message!("error-accounts-have-retained-earnings-code", count = several.len(), code),
                    message!("error-give-one-of-them-unique-code"),
                )
            })
        }
    }
}

/// Derives the id of a closing transfer, for the first or a repeated close of a year.
fn closing_transfer_id(year: BusinessYear, subject: (&[u8], &[u8]), count: usize) -> TransferId {
    let (key, (label, subject_id)) = (year.id_key_bytes(), subject);
    match u32::try_from(count).unwrap_or(u32::MAX) {
        0 => internal::transfer_id(&[label, &key, subject_id]),
        repeat => internal::transfer_id(&[label, &key, subject_id, &repeat.to_le_bytes()]),
    }
}

/// Sums the balance that transfers of earlier closes cleared from an account.
fn previously_closed_balance(prior_transfers: &[Transfer], from: AccountId) -> DebitsAndCredits {
    let mut sum = DebitsAndCredits::default();
    for transfer in prior_transfers {
        let side = if transfer.debit_account_id == from { PostingSide::Credit } else { PostingSide::Debit };
        sum.add_totals(&DebitsAndCredits::on_side(side, transfer.amount.get()));
    }
    sum
}

impl YearEndClosePlan {
    /// Looks up each account's transfers from earlier closes of the year. Uses a few batched queries,
    /// regardless of the number of accounts.
    fn load_prior_closing_transfers(
        &self,
        books: &dyn Connection,
        all: &mut [AccountYearActivity],
    ) -> Result<(), AccountingError> {
        let mut pending: Vec<&mut AccountYearActivity> = all.iter_mut().collect();
        while !pending.is_empty() {
            let id = |activity: &&mut AccountYearActivity| {
                let account = activity.account.id.get().to_le_bytes();
                closing_transfer_id(self.year, (b"close", &account), activity.prior_transfers.len())
            };
            let found = books.transfers(pending.iter().map(id).collect())?;
            let remaining = pending.into_iter().zip(found).filter_map(|(activity, found)| {
                activity.prior_transfers.push(found?);
                Some(activity)
            });
            pending = remaining.collect();
        }
        Ok(())
    }

    /// Adds the transfers that clear an account's balance for the year.
    fn add_closing_transfers(&mut self, activity: &AccountYearActivity) -> Result<(), AccountingError> {
        let AccountYearActivity {
            account,
            chart_index,
            counterpart,
            turnover,
            closing_account,
            prior_transfers,
        } = activity;
        let ledger = account.ledger.get();
        let mut line = |side: PostingSide, amount: u128, transfer: Transfer| {
            let line = YearEndClosingEntry {
                account: account.id,
                chart_index: *chart_index,
                ledger,
                side,
                amount,
                transfer: transfer.id,
            };
            self.closing_entries.push(line);
            self.profit_or_loss_by_ledger
                .entry(ledger)
                .or_default()
                .add_totals(&DebitsAndCredits::on_side(side, amount));
            self.transfers.push(transfer);
        };
        for transfer in prior_transfers {
            let (side, amount) =
                previously_closed_balance(core::slice::from_ref(transfer), closing_account.id).net_balance();
            line(side, amount.get().ok_or_else(overflow_error)?, *transfer);
        }
        let mut remaining = *turnover;
        remaining.add_totals(&previously_closed_balance(prior_transfers, closing_account.id).reversed());
        let (side, amount) = remaining.net_balance();
        let amount = amount.get().ok_or_else(overflow_error)?;
        if amount > 0 {
            let id = closing_transfer_id(
                self.year,
                (b"close", &account.id.get().to_le_bytes()),
                prior_transfers.len(),
            );
            line(
                side,
                amount,
                build_balance_transfer(id, side, (closing_account.id, counterpart.id), amount, ledger),
            );
            self.changed_ledgers.insert(ledger);
            self.accounts_to_create.extend(
                [closing_account, counterpart].into_iter().filter(|account| account.timestamp.is_zero()),
            );
        }
        Ok(())
    }

    /// Transfers the value of foreign-currency results to retained earnings, less the amount already
    /// transferred.
    fn transfer_foreign_earnings(
        &mut self,
        books: &dyn Connection,
        chart: &Chart,
        retained: &Account,
        rates: Option<&ExchangeRates>,
    ) -> Result<(), AccountingError> {
        let base_ledger = chart.currency.number();
        let foreign: Vec<u32> =
            self.profit_or_loss_by_ledger.keys().copied().filter(|ledger| *ledger != base_ledger).collect();
        let mut values = None;
        for ledger in foreign {
            let equivalent = internal::fx_equivalent_account(ledger, chart.currency);
            let id = |count: usize| {
                closing_transfer_id(self.year, (b"close result", &ledger.to_le_bytes()), count)
            };
            let mut prior_transfers: Vec<Transfer> = Vec::new();
            while let Some(before) =
                books.transfers(vec![id(prior_transfers.len())])?.into_iter().next().flatten()
            {
                prior_transfers.push(before);
            }
            if self.changed_ledgers.contains(&ledger) || prior_transfers.is_empty() {
                let rates = rates.ok_or_else(|| {
                    AccountingError::rejected(
                        message!("error-year-has-income-or-expense-in-currencies", currency = chart.currency),
                        message!("error-provide-year-daily-rates"),
                    )
                })?;
                if values.is_none() {
                    values = Some(foreign_currency::translated_income(
                        books,
                        chart,
                        rates,
                        (self.year.first_day, self.year.last_day),
                    )?);
                }
                let mut remaining = previously_closed_balance(&prior_transfers, equivalent.id).reversed();
                let ledger_values = values.iter().flatten().filter(|((of, _), _)| *of == ledger);
                ledger_values.for_each(|(_, value)| remaining.add_totals(value));
                let (side, value) = remaining.net_balance();
                let value = value.get().ok_or_else(overflow_error)?;
                if value > 0 {
                    let id = id(prior_transfers.len());
                    prior_transfers.push(build_balance_transfer(
                        id,
                        side,
                        (equivalent.id, retained.id),
                        value,
                        base_ledger,
                    ));
                    let new =
                        [equivalent, *retained].into_iter().filter(|account| account.timestamp.is_zero());
                    self.accounts_to_create.extend(new);
                }
            }
            self.transfers.extend(prior_transfers);
        }
        Ok(())
    }

    /// Creates the accounts and posts the transfers. Returns the number posted now and the number already
    /// posted.
    ///
    /// # Errors
    /// Returns an error if a ledger request fails or is rejected. A retry posts the remainder.
    pub fn execute(&self, books: &dyn Connection) -> Result<(usize, usize), AccountingError> {
        open(books, &self.accounts_to_create)?;
        let (mut posted, mut already_posted) = (0, 0);
        // A transfer that has a timestamp was posted by an earlier close.
        let new: Vec<Transfer> =
            self.transfers.iter().filter(|transfer| transfer.timestamp.is_zero()).copied().collect();
        already_posted += self.transfers.len() - new.len();
        for events in new.chunks(EVENTS_MAX) {
            for (event, outcome) in events.iter().zip(books.create_transfers(events)?) {
                if outcome.status == CreateTransferStatus::Created {
                    posted += 1;
                } else if outcome.status == CreateTransferStatus::Exists {
                    already_posted += 1;
                } else {
                    return Err(rejection_error(self.year, event, outcome.status));
                }
            }
        }
        Ok((posted, already_posted))
    }
}

fn rejection_error(year: BusinessYear, event: &Transfer, status: CreateTransferStatus) -> AccountingError {
    let message = format!(
        "transfer {} of the year-end close for {year} was rejected: {}",
        event.id.get(),
        status.name().replace('_', " ")
    );
    let help = "fix the cause and close the year again: nothing is posted twice";
    AccountingError::rejected(message, help)
}

/// Creates the general ledger's internal accounts if they do not exist.
///
/// # Errors
/// Returns an error if a ledger request fails or a different account already has one of the ids.
pub fn open(books: &dyn Connection, accounts: &[Account]) -> Result<(), AccountingError> {
    if accounts.is_empty() {
        return Ok(());
    }
    for (account, outcome) in accounts.iter().zip(books.create_accounts(accounts)?) {
        let status = outcome.status.name();
        if !["created", "exists"].contains(&status) {
            let message = format!(
                "cannot open general ledger account {}: {}",
                account.id.get(),
                status.replace('_', " ")
            );
            return Err(AccountingError::rejected(
                message,
                "ids whose upper half is all ones are reserved for the bank's own accounts",
            ));
        }
    }
    Ok(())
}

/// Builds a transfer that moves a balance on `side` from one account to another.
fn build_balance_transfer(
    id: TransferId,
    side: PostingSide,
    (from, to): (AccountId, AccountId),
    amount: u128,
    ledger: u32,
) -> Transfer {
    let (debit_account_id, credit_account_id) = match side {
        PostingSide::Credit => (from, to),
        PostingSide::Debit => (to, from),
    };
    Transfer {
        id,
        debit_account_id,
        credit_account_id,
        amount: Amount::new(amount),
        ledger: LedgerCode::new(ledger),
        code: Code::new(internal::YEAR_END_CLOSING_CODE),
        ..Transfer::default()
    }
}

fn overflow_error() -> AccountingError {
    AccountingError::rejected(
        "a balance exceeds the maximum amount",
        message!("error-run-fen-verify-to-check-ledger-integrity"),
    )
}
