//! The balance sheet and income statement, with drill-down to the accounts behind each amount.
//!
//! **Balance sheet.** The ledger's balances at the end of a day, grouped by the chart. The income and expense
//! of a year that is not yet closed form its result and belong to equity, so every currency balances on its
//! own; this is checked every time. **Income statement.** The movement of income and expense in a period,
//! excluding year-end closing transfers, so closing a year does not change its statement.

use crate::balances::{
    ChartMappingKey, MappingKeyBalance, accounts_page, balances_by_mapping_key, changes_posted_balances,
    is_two_sided, opening_and_closing_balances, posted_debits_and_credits,
};
use crate::chart::Chart;
use crate::days::{ensure_not_future, to_business_date};
use crate::error::AccountingError;
use crate::internal;
use crate::late;
use crate::rates::ExchangeRates;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::loan::control::Role;
use fen_book::{Account, AccountId, Amount, Code};
use fen_connection::Connection;
use fen_ledger::search::{Bounds, SEARCH_LIMIT_MAX};
use fen_ledger::{Period, TransferSearch};
use fen_messages::message;
use fen_terms::Day;
use std::collections::BTreeMap;

/// Chart account totals, keyed by ledger and index in [`Chart::accounts`]. Accounts without entries are
/// omitted.
pub type ChartTotals = BTreeMap<(u32, usize), DebitsAndCredits>;

/// The balance sheet of one ledger.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BalanceSheetReport {
    /// The numeric code of the currency or other asset.
    pub ledger: u32,
    /// Assets, liabilities and equity, by chart index.
    pub totals: Vec<(usize, DebitsAndCredits)>,
    /// The total of income and expense that has not yet been closed.
    pub unclosed_profit_or_loss: DebitsAndCredits,
}

impl BalanceSheetReport {
    /// Returns the grand total. The sheet balances if its debits equal its credits.
    pub fn total(&self) -> DebitsAndCredits {
        let mut total = self.unclosed_profit_or_loss;
        self.totals.iter().for_each(|(_, sum)| total.add_totals(sum));
        total
    }
}

/// Returns the totals of all chart accounts at the end of a day, or so far on the current business date.
///
/// # Errors
/// May return any [`AccountingError`]. The request is rejected if an account is not mapped in the chart.
pub fn chart_totals(
    books: &dyn Connection,
    chart: &Chart,
    as_of: Day,
) -> Result<ChartTotals, AccountingError> {
    Ok(chart_totals_with_balances(books, chart, as_of)?.0)
}

/// Returns the chart account totals together with the balances by mapping key that they were summed from.
fn chart_totals_with_balances(
    books: &dyn Connection,
    chart: &Chart,
    as_of: Day,
) -> Result<(ChartTotals, Vec<MappingKeyBalance>), AccountingError> {
    ensure_not_future(books, as_of)?;
    let sources =
        balances_by_mapping_key(books, Some(to_business_date(as_of)), &|role| chart.splits_by_product(role))?;
    let mut totals = ChartTotals::new();
    for sources in &sources {
        let index = chart_index(chart, sources.mapping_key)?;
        totals.entry((sources.ledger, index)).or_default().add_totals(&sources.turnover);
    }
    let late = late::backdated_entry_totals(books, as_of)?;
    let ids: Vec<AccountId> = late.keys().copied().collect();
    for (account, sum) in books.accounts_per_shard(&ids)?.into_iter().zip(late.values()) {
        if let Some(account) = account {
            let index = chart_index(chart, ChartMappingKey::from_account(&account))?;
            totals.entry((account.ledger.get(), index)).or_default().add_totals(sum);
        }
    }
    totals.retain(|_, sum| *sum != DebitsAndCredits::default());
    Ok((totals, sources))
}

/// Returns the totals as a balance sheet presents them: customer overdrafts and claims on funders are assets, and
/// are not offset against the bank's liabilities to others (IAS 32.42).
///
/// # Errors
/// Same as [`chart_totals`].
pub fn balance_sheet_totals(
    books: &dyn Connection,
    chart: &Chart,
    as_of: Day,
) -> Result<ChartTotals, AccountingError> {
    let (mut totals, mut sources) = chart_totals_with_balances(books, chart, as_of)?;
    // The trial balance nets each shard's part of a control account separately, so these are read as a whole.
    let is_used = |role| {
        let key = ChartMappingKey::LoanControlAccount { role, product: None };
        sources
            .iter()
            .any(|source| source.mapping_key == key && source.turnover != DebitsAndCredits::default())
    };
    let used: Vec<Role> =
        Role::ALL.iter().copied().filter(|role| is_two_sided(*role) && is_used(*role)).collect();
    if !used.is_empty() {
        let splits = |role| chart.splits_by_product(role) || used.contains(&role);
        sources = balances_by_mapping_key(books, Some(to_business_date(as_of)), &splits)?;
    }
    let zero = fen_ledger::Total::default();
    for sources in &sources {
        let default_index = chart_index(chart, sources.mapping_key)?;
        let DebitsAndCredits { debits, credits } = sources.net_balances;
        let sides = [
            (PostingSide::Debit, DebitsAndCredits { debits, credits: zero }),
            (PostingSide::Credit, DebitsAndCredits { debits: zero, credits }),
        ];
        for (side, movement) in sides {
            let index = chart.balance_sheet_index(sources.mapping_key, side).unwrap_or(default_index);
            if index != default_index && !movement.is_balanced() {
                totals.entry((sources.ledger, default_index)).or_default().add_totals(&movement.reversed());
                totals.entry((sources.ledger, index)).or_default().add_totals(&movement);
            }
        }
    }
    Ok(totals)
}

/// Returns the chart index for a mapping key.
///
/// # Errors
/// Returns an error if the chart does not map the key.
pub fn chart_index(chart: &Chart, source: ChartMappingKey) -> Result<usize, AccountingError> {
    chart.index_of(source).ok_or_else(|| {
        let subject = match source {
            ChartMappingKey::AccountCode(code) => format!("accounts with code {code}"),
            ChartMappingKey::LoanControlAccount { role, .. } => {
                format!("loan accounts for {}", role.name().replace('_', " "))
            }
        };
        AccountingError::rejected(
            message!("error-are-not-mapped-in-chart", subject),
            message!("error-run-fen-gl-chart-file-against-ledger"),
        )
    })
}

/// Groups totals into balance sheets, one per ledger.
pub fn build_balance_sheets(totals: &ChartTotals, chart: &Chart) -> Vec<BalanceSheetReport> {
    let mut sheets: BTreeMap<u32, BalanceSheetReport> = BTreeMap::new();
    for ((ledger, index), sum) in totals {
        let empty = BalanceSheetReport {
            ledger: *ledger,
            totals: Vec::new(),
            unclosed_profit_or_loss: DebitsAndCredits::default(),
        };
        let sheet = sheets.entry(*ledger).or_insert(empty);
        if chart.accounts[*index].kind.is_profit_and_loss() {
            sheet.unclosed_profit_or_loss.add_totals(sum);
        } else {
            sheet.totals.push((*index, *sum));
        }
    }
    sheets.into_values().collect()
}

/// Returns the movement of income and expense from `first` to `last`, by ledger and chart index.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn income_statement_totals(
    books: &dyn Connection,
    chart: &Chart,
    first: Day,
    last: Day,
) -> Result<ChartTotals, AccountingError> {
    let mut movement = chart_totals(books, chart, last)?;
    if let Some(before) = first.plus_days(-1) {
        let mut opening = chart_totals(books, chart, before)?;
        // Other lines can decrease: money in transit between shards leaves the trial balance when it arrives.
        opening.retain(|(_, index), _| chart.accounts[*index].kind.is_profit_and_loss());
        for (key, earlier) in opening {
            let sum = movement.entry(key).or_default();
            *sum = sum.movement_since(&earlier).ok_or_else(|| {
                AccountingError::Corrupt("an account's posted totals decreased between two dates".into())
            })?;
        }
    }
    for (account, sum) in closing_transfer_totals(books, first, last)? {
        let index = chart_index(chart, ChartMappingKey::from_account(&account))?;
        movement.entry((account.ledger.get(), index)).or_default().add_totals(&sum.reversed());
    }
    movement.retain(|(_, index), sum| chart.accounts[*index].kind.is_profit_and_loss() && !sum.is_balanced());
    Ok(movement)
}

/// Returns the totals of the year-end closing transfers between two days, by account.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn closing_transfer_totals(
    books: &dyn Connection,
    first: Day,
    last: Day,
) -> Result<Vec<(Account, DebitsAndCredits)>, AccountingError> {
    let search = TransferSearch {
        code: Bounds::only(Code::new(internal::YEAR_END_CLOSING_CODE)),
        limit: SEARCH_LIMIT_MAX,
        ..Default::default()
    };
    let period = Period::Booked { first: to_business_date(first), last: to_business_date(last) };
    let (mut sums, mut after): (BTreeMap<AccountId, DebitsAndCredits>, _) = (BTreeMap::new(), None);
    loop {
        let (found, next) = books.find_transfers(search.clone(), period, after)?;
        if !found.faults.is_empty() {
            let errors: Vec<&str> = found.faults.iter().map(AsRef::as_ref).collect();
            return Err(AccountingError::Corrupt(errors.join("; ")));
        }
        for transfer in found.transfers.iter().filter(|transfer| changes_posted_balances(transfer)) {
            sums.entry(transfer.debit_account_id).or_default().debits.add(transfer.amount);
            sums.entry(transfer.credit_account_id).or_default().credits.add(transfer.amount);
        }
        after = next;
        if after.is_none() {
            break;
        }
    }
    let accounts = books.accounts_per_shard(&sums.keys().copied().collect::<Vec<_>>())?;
    Ok(accounts
        .into_iter()
        .zip(sums.into_values())
        .filter_map(|(account, sum)| Some((account?, sum)))
        .collect())
}

/// A ledger account that contributes to a reported amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DrillDownAccount {
    /// The account's current state.
    pub account: Account,
    /// The totals at the end of the last day, less the opening totals if a period was requested.
    pub sum: DebitsAndCredits,
    /// Whether a year-end close posted to the account in the period. The sum excludes those postings.
    pub has_year_end_postings: bool,
    /// Whether backdated entries take effect in the period, or were booked in it and take effect earlier. They
    /// appear in the account's statement by value date.
    pub has_backdated_entries: bool,
}

/// Returns up to `limit` ledger accounts behind a chart account, ordered by ledger and code, and whether
/// there may be more. Only accounts with postings in the period are included. They add up to the reported
/// amount; for a period, year-end closing transfers are excluded.
///
/// # Errors
/// May return any [`AccountingError`].
pub fn drill_down(
    books: &dyn Connection,
    chart: &Chart,
    number: &str,
    (first, last): (Option<Day>, Day),
    limit: usize,
) -> Result<(Vec<DrillDownAccount>, bool), AccountingError> {
    if chart.accounts_with_number(number).next().is_none() {
        let message = format!("the chart has no account {number}");
        return Err(AccountingError::rejected(
            message,
            message!("error-fen-gl-chart-file-lists-its-accounts"),
        ));
    }
    let has_number = |index: Option<usize>| index.is_some_and(|index| chart.accounts[index].number == number);
    let is_shown_on = |source, side| has_number(chart.balance_sheet_index(source, side));
    let is_selected = |source| {
        has_number(chart.index_of(source))
            || [PostingSide::Debit, PostingSide::Credit].iter().any(|side| is_shown_on(source, *side))
    };
    let late_as_of = |day: Option<Day>| day.map(|day| late::backdated_entry_totals(books, day)).transpose();
    let late_before = late_as_of(first.and_then(|first| first.plus_days(-1)))?.unwrap_or_default();
    let late = late_as_of(Some(last))?.unwrap_or_default();
    let with_late = |mut sum: DebitsAndCredits, late: &late::BackdatedEntryTotals, id: AccountId| {
        sum.add_totals(&late.get(&id).copied().unwrap_or_default());
        sum
    };
    let closing_transfer_totals =
        first.map(|first| closing_transfer_totals(books, first, last)).transpose()?.unwrap_or_default();
    let closing_transfer_totals: BTreeMap<AccountId, DebitsAndCredits> =
        closing_transfer_totals.iter().map(|(account, sum)| (account.id, *sum)).collect();
    let mut found = Vec::new();
    for line in books.trial_balance(Some(to_business_date(last)))? {
        let is_candidate = line.role.is_some()
            || line.code == internal::YEAR_END_CLOSING_CODE
            || is_selected(ChartMappingKey::AccountCode(line.code));
        if !is_candidate {
            continue;
        }
        let mut after = None;
        loop {
            let (page, next) = accounts_page(books, line.ledger, line.code, after)?;
            for account in
                page.into_iter().filter(|account| is_selected(ChartMappingKey::from_account(account)))
            {
                let (opening, closing) =
                    opening_and_closing_balances(books, account.id, first, to_business_date(last))?;
                let before = if first.is_some() {
                    with_late(posted_debits_and_credits(&opening), &late_before, account.id)
                } else {
                    DebitsAndCredits::default()
                };
                let Some(movement) =
                    with_late(posted_debits_and_credits(&closing), &late, account.id).movement_since(&before)
                else {
                    continue;
                };
                let closing_totals = closing_transfer_totals.get(&account.id).copied().unwrap_or_default();
                let Some(sum) = movement
                    .movement_since(&closing_totals)
                    .filter(|sum| *sum != DebitsAndCredits::default())
                else {
                    continue;
                };
                // The balance sheet shows an overdrawn account separately from the other accounts with its
                // code.
                let source = ChartMappingKey::from_account(&account);
                let is_included = if sum.debits == sum.credits {
                    has_number(chart.index_of(source))
                } else {
                    is_shown_on(source, sum.net_balance().0)
                };
                if first.is_none() && !is_included {
                    continue;
                }
                if found.len() == limit {
                    return Ok((found, true));
                }
                let has_year_end_postings = closing_totals != DebitsAndCredits::default();
                let has_backdated_entries =
                    late.contains_key(&account.id) || late_before.contains_key(&account.id);
                found.push(DrillDownAccount { account, sum, has_year_end_postings, has_backdated_entries });
            }
            after = next;
            if after.is_none() {
                break;
            }
        }
    }
    Ok((found, false))
}

/// Consolidates the totals of all ledgers in the base currency at the rates of `day`. Each total is rounded
/// separately.
///
/// # Errors
/// Returns an error if a rate is missing.
pub fn in_base_currency(
    totals: &ChartTotals,
    rates: &ExchangeRates,
    day: Day,
) -> Result<ChartTotals, AccountingError> {
    let mut consolidated = ChartTotals::new();
    for ((ledger, index), sum) in totals {
        let (side, amount) = sum.net_balance();
        let amount = amount.get().ok_or_else(|| {
            AccountingError::rejected(
                "a sum is too large for an amount",
                "omit --rates to report each currency separately",
            )
        })?;
        let value = Amount::new(rates.to_base_currency(*ledger, amount, day)?);
        let value = if side == PostingSide::Debit {
            DebitsAndCredits::from_amounts(value, Amount::ZERO)
        } else {
            DebitsAndCredits::from_amounts(Amount::ZERO, value)
        };
        consolidated.entry((rates.base_currency().number(), *index)).or_default().add_totals(&value);
    }
    Ok(consolidated)
}
