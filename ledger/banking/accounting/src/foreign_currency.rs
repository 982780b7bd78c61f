//! What was earned and spent in other currencies, in the bank's own: each amount at the rate of the day on which it was (IAS 21.21).
//!
//! Rates change on the days that their table names. Between two of them all days of a currency have one rate, so a period is halved
//! until a part of it has either no such income or one rate.

use crate::business_year::BusinessYear;
use crate::chart::Chart;
use crate::error::AccountingError;
use crate::balances::BalanceSource;
use crate::internal;
use crate::rates::Rates;
use crate::statements::{ChartTotals, balances, totals, in_base_currency, income};
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::Amount;
use fen_connection::Connection;
use fen_terms::Day;
use std::collections::BTreeMap;

/// Income and expense of a period in other currencies, by their ledger and place in the chart, valued in minor units of the bank's
/// own currency.
///
/// # Errors
/// Any [`AccountingFault`]; where a currency has no rate at all.
pub fn translated_income(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, last): (Day, Day),
) -> Result<ChartTotals, AccountingError> {
    let mut days: Vec<Day> = rates.change_dates().filter(|day| *day > first && *day <= last).collect();
    days.sort_unstable();
    days.dedup();
    let mut totals = ChartTotals::new();
    add_period(connection, chart, rates, (first, &days, last), &mut totals)?;
    Ok(totals)
}

/// The income statement of all currencies as one, in the bank's own: what is foreign at the rates of its days.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn income_in_functional_currency(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, last): (Day, Day),
) -> Result<ChartTotals, AccountingError> {
    let functional_ledger = chart.currency.number();
    let mut totals = income(connection, chart, first, last)?;
    totals.retain(|(ledger, _), _| *ledger == functional_ledger);
    for ((_, chart_index), value) in translated_income(connection, chart, rates, (first, last))? {
        totals.entry((functional_ledger, chart_index)).or_default().include(&value);
    }
    Ok(totals)
}

/// The balance sheet of all currencies as one, in the bank's own: at the rates of its day, but what was earned in other currencies
/// at those of its days. What that changed since stands with the positions, where a revaluation puts it.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn balances_in_functional_currency(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    day: Day,
) -> Result<ChartTotals, AccountingError> {
    let mut totals = in_base_currency(&balances(connection, chart, day)?, rates, day)?;
    let positions = chart.index_of(BalanceSource::Code(internal::EQUIVALENT));
    let Some((positions, functional_ledger)) = positions.zip(Some(chart.currency.number())) else { return Ok(totals) };
    for (ledger, earned) in unclosed_income(connection, chart, rates, day)? {
        let mut difference = value(rates, ledger, &earned.amount, day)?.reversed();
        difference.include(&earned.value);
        let result = chart.accounts.iter().position(|account| account.kind.is_profit_and_loss());
        if let Some(result) = result.filter(|_| !difference.is_balanced()) {
            totals.entry((functional_ledger, result)).or_default().include(&difference);
            totals.entry((functional_ledger, positions)).or_default().include(&difference.reversed());
        }
    }
    Ok(totals)
}

/// So many years back, at most, income is looked for that no year's close has taken.
const YEARS_OPEN_MAX: usize = 10;

/// What was earned in a currency and no year's close has brought to the bank's position in it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct UnclosedIncome {
    /// In that currency.
    pub amount: DebitsAndCredits,
    /// In the bank's own, at the rates of its days.
    pub value: DebitsAndCredits,
}

/// What of income and expense in other currencies stood in the books at the end of a day, by ledger.
///
/// # Errors
/// As [`valued`].
pub fn unclosed_income(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    day: Day,
) -> Result<BTreeMap<u32, UnclosedIncome>, AccountingError> {
    let by_ledger = |totals: &ChartTotals| {
        let is_result = |chart_index: usize| chart.accounts[chart_index].kind.is_profit_and_loss();
        let mut sums: BTreeMap<u32, DebitsAndCredits> = BTreeMap::new();
        for ((ledger, chart_index), sum) in totals {
            if *ledger != chart.currency.number() && is_result(*chart_index) {
                sums.entry(*ledger).or_default().include(sum);
            }
        }
        sums.retain(|_, sum| !sum.is_balanced());
        sums
    };
    let unclosed_balances = by_ledger(&totals(connection, chart, day)?);
    let nets = |sums: &BTreeMap<u32, DebitsAndCredits>| -> Vec<(u32, _)> {
        sums.iter().map(|(ledger, sum)| (*ledger, sum.net())).collect()
    };
    let mut first = BusinessYear::containing(day, chart.year_begins).first;
    for _ in 0..YEARS_OPEN_MAX {
        if unclosed_balances.is_empty() || nets(&by_ledger(&income(connection, chart, first, day)?)) == nets(&unclosed_balances) {
            break;
        }
        // A year before was not closed yet.
        first = first.plus_months(-12).unwrap_or(first);
    }
    let mut all: BTreeMap<u32, UnclosedIncome> = BTreeMap::new();
    if !unclosed_balances.is_empty() {
        for (ledger, value) in by_ledger(&translated_income(connection, chart, rates, (first, day))?) {
            all.entry(ledger).or_default().value = value;
        }
        for (ledger, amount) in unclosed_balances {
            all.entry(ledger).or_default().amount = amount;
        }
    }
    Ok(all)
}

/// Adds a period in which rates change on some days.
fn add_period(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, changes, last): (Day, &[Day], Day),
    totals: &mut ChartTotals,
) -> Result<(), AccountingError> {
    let functional_ledger = chart.currency.number();
    let mut earned = income(connection, chart, first, last)?;
    earned.retain(|(ledger, _), _| *ledger != functional_ledger);
    if earned.is_empty() {
        return Ok(());
    }
    let Some(middle) = changes.get(changes.len() / 2) else {
        for ((ledger, chart_index), sum) in earned {
            let value = value(rates, ledger, &sum, first)?;
            totals.entry((ledger, chart_index)).or_default().include(&value);
        }
        return Ok(());
    };
    let (before, after) = changes.split_at(changes.len() / 2);
    let previous_day = middle.plus_days(-1).unwrap_or(first);
    add_period(connection, chart, rates, (first, before, previous_day), totals)?;
    add_period(connection, chart, rates, (*middle, after.get(1..).unwrap_or_default(), last), totals)
}

/// What an amount on a side is worth in the bank's own currency, on the same side; before the first rate of a currency, at that one.
pub(crate) fn value(
    rates: &Rates,
    ledger: u32,
    sum: &DebitsAndCredits,
    day: Day,
) -> Result<DebitsAndCredits, AccountingError> {
    let (side, amount) = sum.net();
    let amount = amount.get().ok_or_else(|| {
        AccountingError::rejected(
            "a sum is too large for an amount",
            "`fen verify` tells whether the books are sound",
        )
    })?;
    let day = rates.first_rate_date(ledger).map_or(day, |first| first.max(day));
    let value = Amount::new(rates.value(ledger, amount, day)?);
    Ok(match side {
        PostingSide::Debit => DebitsAndCredits::of(value, Amount::ZERO),
        PostingSide::Credit => DebitsAndCredits::of(Amount::ZERO, value),
    })
}
