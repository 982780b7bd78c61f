//! The balance sheet and income statement, with drill-down to the accounts behind each amount.
//!
//! **Balance sheet.** The ledger's balances at the end of a day, grouped by the chart. The income and expense
//! of a year that is not yet closed form its result and belong to equity, so every currency balances on its
//! own; this is checked every time. **Income statement.** The movement of income and expense in a period,
//! excluding year-end closing transfers, so closing a year does not change its statement.

use crate::balances::{
    ChartMappingKey, MappingKeyBalance, accounts_page, add_to_account_totals, balances_by_mapping_key,
    for_each_posting, is_two_sided, opening_and_closing_balances, posted_debits_and_credits,
};
use crate::chart::Chart;
use crate::days::ensure_not_future;
use crate::error::AccountingError;
use crate::funders;
use crate::internal;
use crate::late;
use crate::rates::ExchangeRates;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::loan::control::Role;
use fen_book::{Account, AccountId, BusinessDate, Code};
use fen_connection::Connection;
use fen_ledger::TransferSearch;
use fen_ledger::search::Bounds;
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
    let sources = balances_by_mapping_key(books, Some(BusinessDate::from(as_of)), &|role| {
        chart.splits_by_product(role)
    })?;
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
        sources = balances_by_mapping_key(books, Some(BusinessDate::from(as_of)), &splits)?;
    }
    let zero = fen_ledger::Total::default();
    for sources in &sources {
        let default_index = chart_index(chart, sources.mapping_key)?;
        let mut balances = sources.net_balances;
        if let Some(account) = sources.account.filter(|_| sources.mapping_key.is_funder()) {
            let [claim, debt] = funders::claim_and_debt(books, account, as_of)?;
            balances = claim.netted();
            balances.add_totals(&debt.netted());
        }
        let DebitsAndCredits { debits, credits } = balances;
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
fn closing_transfer_totals(
    books: &dyn Connection,
    first: Day,
    last: Day,
) -> Result<Vec<(Account, DebitsAndCredits)>, AccountingError> {
    let code = Bounds::only(Code::new(internal::YEAR_END_CLOSING_CODE));
    let (search, mut sums) = (TransferSearch { code, ..TransferSearch::default() }, BTreeMap::new());
    for_each_posting(books, &search, (first, last), &mut |transfer| {
        add_to_account_totals(&mut sums, transfer);
    })?;
    let accounts = books.accounts_per_shard(&sums.keys().copied().collect::<Vec<_>>())?;
    Ok(accounts
        .into_iter()
        .zip(sums.into_values())
        .filter_map(|(account, sum)| Some((account?, sum)))
        .collect())
}

/// A period, with the entries that make an account's turnover in it differ from what was booked in it.
pub(crate) struct EffectivePeriod {
    /// The first day, or `None` for all history.
    first: Option<Day>,
    last: Day,
    /// The backdated entries that count before the period, and up to its end, although they were booked later.
    pub(crate) backdated: [late::BackdatedEntryTotals; 2],
    year_end: BTreeMap<AccountId, DebitsAndCredits>,
}

impl EffectivePeriod {
    pub(crate) fn read(
        books: &dyn Connection,
        first: Option<Day>,
        last: Day,
    ) -> Result<Self, AccountingError> {
        let before = first.and_then(|first| first.plus_days(-1));
        let before = before.map(|day| late::backdated_entry_totals(books, day)).transpose()?;
        let backdated = [before.unwrap_or_default(), late::backdated_entry_totals(books, last)?];
        let year_end = first.map(|first| closing_transfer_totals(books, first, last)).transpose()?;
        let year_end = year_end.into_iter().flatten().map(|(account, sum)| (account.id, sum)).collect();
        Ok(Self { first, last, backdated, year_end })
    }

    /// Returns the totals of an account's entries that take effect in the period, without year-end closing transfers.
    pub(crate) fn turnover(
        &self,
        books: &dyn Connection,
        id: AccountId,
    ) -> Result<DebitsAndCredits, AccountingError> {
        let (opening, closing) =
            opening_and_closing_balances(books, id, self.first, BusinessDate::from(self.last))?;
        let of_account =
            |totals: &BTreeMap<AccountId, DebitsAndCredits>| totals.get(&id).copied().unwrap_or_default();
        let [mut excluded, mut total] = self.backdated.each_ref().map(of_account);
        total.add_totals(&posted_debits_and_credits(&closing));
        if self.first.is_some() {
            excluded.add_totals(&posted_debits_and_credits(&opening));
            excluded.add_totals(&of_account(&self.year_end));
        }
        Ok(total.movement_since(&excluded).unwrap_or_default())
    }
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
    let period = EffectivePeriod::read(books, first, last)?;
    let mut found = Vec::new();
    for line in books.trial_balance(Some(BusinessDate::from(last)))? {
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
                let source = ChartMappingKey::from_account(&account);
                let sums = if first.is_none() && source.is_funder() {
                    funders::claim_and_debt(books, account.id, last)?.to_vec()
                } else {
                    vec![period.turnover(books, account.id)?]
                };
                for sum in sums.into_iter().filter(|sum| *sum != DebitsAndCredits::default()) {
                    // The balance sheet shows an overdrawn account separately from the other accounts with its
                    // code.
                    let is_included = if sum.is_balanced() {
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
                    let has_year_end_postings = period.year_end.contains_key(&account.id);
                    let has_backdated_entries =
                        period.backdated.iter().any(|totals| totals.contains_key(&account.id));
                    found.push(DrillDownAccount {
                        account,
                        sum,
                        has_year_end_postings,
                        has_backdated_entries,
                    });
                }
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
        let value = DebitsAndCredits::on_side(side, rates.to_base_currency(*ledger, amount, day)?);
        consolidated.entry((rates.base_currency().number(), *index)).or_default().add_totals(&value);
    }
    Ok(consolidated)
}
