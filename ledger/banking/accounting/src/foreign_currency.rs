//! Translates foreign-currency income and expenses into the bank's functional currency, each amount at the
//! rate of its transaction date (IAS 21.21).
//!
//! Rates change on the dates listed in the rate table and are constant in between. A period is therefore
//! bisected until each part has either no foreign-currency income or a single rate.

use crate::balances::ChartMappingKey;
use crate::business_year::BusinessYear;
use crate::chart::Chart;
use crate::error::AccountingError;
use crate::internal;
use crate::rates::ExchangeRates;
use crate::statements::{
    ChartTotals, balance_sheet_totals, chart_totals, in_base_currency, income_statement_totals,
};
use crate::sum::DebitsAndCredits;
use fen_connection::Connection;
use fen_messages::message;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the foreign-currency income and expenses of a period, keyed by ledger and chart index and valued
/// in minor units of the functional currency.
///
/// # Errors
/// Returns any [`AccountingError`], including when a currency has no rate at all.
pub fn translated_income(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    (first, last): (Day, Day),
) -> Result<ChartTotals, AccountingError> {
    let mut earned = income_statement_totals(connection, chart, first, last)?;
    earned.retain(|(ledger, _), _| *ledger != chart.currency.number());
    let changes: BTreeSet<Day> =
        rates.rate_change_dates().filter(|day| *day > first && *day <= last).collect();
    let middle = changes.iter().nth(changes.len() / 2).filter(|_| !earned.is_empty());
    let Some(middle) = middle else {
        // One rate covers the whole part. Asking for it within the last year rejects a table that ended long before.
        let day = last.plus_months(-12).map_or(first, |earliest| earliest.max(first));
        for ((ledger, _), sum) in &mut earned {
            *sum = translate_net_amount(rates, *ledger, sum, day)?;
        }
        return Ok(earned);
    };
    // Halving the period skips the long stretches without foreign income.
    let mut totals =
        translated_income(connection, chart, rates, (first, middle.plus_days(-1).unwrap_or(first)))?;
    for (key, value) in translated_income(connection, chart, rates, (*middle, last))? {
        totals.entry(key).or_default().add_totals(&value);
    }
    Ok(totals)
}

/// Returns the consolidated income statement in the functional currency. Foreign amounts are translated at
/// the rates of their transaction dates.
///
/// # Errors
/// Returns any [`AccountingError`].
pub fn income_in_functional_currency(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    (first, last): (Day, Day),
) -> Result<ChartTotals, AccountingError> {
    let functional_ledger = chart.currency.number();
    let mut totals = income_statement_totals(connection, chart, first, last)?;
    totals.retain(|(ledger, _), _| *ledger == functional_ledger);
    for ((_, chart_index), value) in translated_income(connection, chart, rates, (first, last))? {
        totals.entry((functional_ledger, chart_index)).or_default().add_totals(&value);
    }
    Ok(totals)
}

/// Returns the consolidated balance sheet in the functional currency. Balances use the rates of `day`, but
/// foreign-currency income uses the rates of its transaction dates. The difference is shown under the
/// currency positions, where a revaluation would post it.
///
/// # Errors
/// Returns any [`AccountingError`].
pub fn balances_in_functional_currency(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    day: Day,
) -> Result<ChartTotals, AccountingError> {
    let mut totals = in_base_currency(&balance_sheet_totals(connection, chart, day)?, rates, day)?;
    let positions = chart.index_of(ChartMappingKey::AccountCode(internal::EQUIVALENT_ACCOUNT_CODE));
    let Some((positions, functional_ledger)) = positions.zip(Some(chart.currency.number())) else {
        return Ok(totals);
    };
    for (ledger, earned) in unclosed_income(connection, chart, rates, day)? {
        let mut difference = translate_net_amount(rates, ledger, &earned.foreign_amount, day)?.reversed();
        difference.add_totals(&earned.base_currency_value);
        let result = chart.accounts.iter().position(|account| account.kind.is_profit_and_loss());
        if let Some(result) = result.filter(|_| !difference.is_balanced()) {
            totals.entry((functional_ledger, result)).or_default().add_totals(&difference);
            totals.entry((functional_ledger, positions)).or_default().add_totals(&difference.reversed());
        }
    }
    Ok(totals)
}

/// The maximum number of years to search back for income that no year-end close has transferred.
const UNCLOSED_YEARS_MAX: usize = 10;

/// Income in one currency that no year-end close has yet transferred to the bank's position in that currency.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct UnclosedIncome {
    /// The amount in the foreign currency.
    pub foreign_amount: DebitsAndCredits,
    /// The value in the functional currency, at the rates of the transaction dates.
    pub base_currency_value: DebitsAndCredits,
}

/// Returns the unclosed foreign-currency income and expenses at the end of `day`, by ledger.
///
/// # Errors
/// Returns the same errors as [`translated_income`].
pub fn unclosed_income(
    connection: &dyn Connection,
    chart: &Chart,
    rates: &ExchangeRates,
    day: Day,
) -> Result<BTreeMap<u32, UnclosedIncome>, AccountingError> {
    let by_ledger = |totals: &ChartTotals| {
        let is_result = |chart_index: usize| chart.accounts[chart_index].kind.is_profit_and_loss();
        let mut sums: BTreeMap<u32, DebitsAndCredits> = BTreeMap::new();
        for ((ledger, chart_index), sum) in totals {
            if *ledger != chart.currency.number() && is_result(*chart_index) {
                sums.entry(*ledger).or_default().add_totals(sum);
            }
        }
        sums.retain(|_, sum| !sum.is_balanced());
        sums
    };
    let unclosed_balances = by_ledger(&chart_totals(connection, chart, day)?);
    let nets = |sums: &BTreeMap<u32, DebitsAndCredits>| -> Vec<(u32, _)> {
        sums.iter().map(|(ledger, sum)| (*ledger, sum.net_balance())).collect()
    };
    let mut first = BusinessYear::containing(day, chart.fiscal_year_start_month).first_day;
    for _ in 0..UNCLOSED_YEARS_MAX {
        if unclosed_balances.is_empty()
            || nets(&by_ledger(&income_statement_totals(connection, chart, first, day)?))
                == nets(&unclosed_balances)
        {
            break;
        }
        // An earlier year has not been closed yet.
        first = first.plus_months(-12).unwrap_or(first);
    }
    let mut all: BTreeMap<u32, UnclosedIncome> = BTreeMap::new();
    if !unclosed_balances.is_empty() {
        for (ledger, value) in by_ledger(&translated_income(connection, chart, rates, (first, day))?) {
            all.entry(ledger).or_default().base_currency_value = value;
        }
        for (ledger, amount) in unclosed_balances {
            all.entry(ledger).or_default().foreign_amount = amount;
        }
    }
    Ok(all)
}

/// Translates a net amount into the functional currency, keeping its side. Days before a currency's first
/// rate use that first rate.
pub(crate) fn translate_net_amount(
    rates: &ExchangeRates,
    ledger: u32,
    sum: &DebitsAndCredits,
    day: Day,
) -> Result<DebitsAndCredits, AccountingError> {
    let (side, amount) = sum.net_balance();
    let amount = amount.get().ok_or_else(|| {
        AccountingError::rejected(
            "a total is too large to represent as an amount",
            message!("error-run-fen-verify-to-check-integrity"),
        )
    })?;
    let day = rates.first_rate_date(ledger).map_or(day, |first| first.max(day));
    Ok(DebitsAndCredits::on_side(side, rates.to_base_currency(ledger, amount, day)?))
}
