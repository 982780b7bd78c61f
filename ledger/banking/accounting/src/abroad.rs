//! What was earned and spent in other currencies, in the bank's own: each amount at the rate of the day on which it was (IAS 21.21).
//!
//! Rates change on the days that their table names. Between two of them all days of a currency have one rate, so a period is halved
//! until a part of it has either no such income or one rate.

use crate::business_year::BusinessYear;
use crate::chart::Chart;
use crate::fault::AccountingFault;
use crate::held::BalanceSource;
use crate::own;
use crate::rates::Rates;
use crate::statements::{Figures, balances, figures, in_own_currency, income};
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
pub fn valued(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, last): (Day, Day),
) -> Result<Figures, AccountingFault> {
    let mut days: Vec<Day> = rates.changes().filter(|day| *day > first && *day <= last).collect();
    days.sort_unstable();
    days.dedup();
    let mut figures = Figures::new();
    add(books, chart, rates, (first, &days, last), &mut figures)?;
    Ok(figures)
}

/// The income statement of all currencies as one, in the bank's own: what is foreign at the rates of its days.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn income_in_own_currency(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, last): (Day, Day),
) -> Result<Figures, AccountingFault> {
    let own = chart.currency.number();
    let mut figures = income(books, chart, first, last)?;
    figures.retain(|(ledger, _), _| *ledger == own);
    for ((_, place), value) in valued(books, chart, rates, (first, last))? {
        figures.entry((own, place)).or_default().include(&value);
    }
    Ok(figures)
}

/// The balance sheet of all currencies as one, in the bank's own: at the rates of its day, but what was earned in other currencies
/// at those of its days. What that changed since stands with the positions, where a revaluation puts it.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn balances_in_own_currency(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    day: Day,
) -> Result<Figures, AccountingFault> {
    let mut figures = in_own_currency(&balances(books, chart, day)?, rates, day)?;
    let positions = chart.place(BalanceSource::Code(own::EQUIVALENT));
    let Some((positions, own)) = positions.zip(Some(chart.currency.number())) else { return Ok(figures) };
    for (ledger, earned) in unclosed(books, chart, rates, day)? {
        let mut difference = value(rates, ledger, &earned.amount, day)?.turned();
        difference.include(&earned.value);
        let result = chart.accounts.iter().position(|account| account.kind.is_result());
        if let Some(result) = result.filter(|_| !difference.is_even()) {
            figures.entry((own, result)).or_default().include(&difference);
            figures.entry((own, positions)).or_default().include(&difference.turned());
        }
    }
    Ok(figures)
}

/// So many years back, at most, income is looked for that no year's close has taken.
const YEARS_OPEN_MAX: usize = 10;

/// What was earned in a currency and no year's close has brought to the bank's position in it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Unclosed {
    /// In that currency.
    pub amount: DebitsAndCredits,
    /// In the bank's own, at the rates of its days.
    pub value: DebitsAndCredits,
}

/// What of income and expense in other currencies stood in the books at the end of a day, by ledger.
///
/// # Errors
/// As [`valued`].
pub fn unclosed(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    day: Day,
) -> Result<BTreeMap<u32, Unclosed>, AccountingFault> {
    let by_ledger = |figures: &Figures| {
        let is_result = |place: usize| chart.accounts[place].kind.is_result();
        let mut sums: BTreeMap<u32, DebitsAndCredits> = BTreeMap::new();
        for ((ledger, place), sum) in figures {
            if *ledger != chart.currency.number() && is_result(*place) {
                sums.entry(*ledger).or_default().include(sum);
            }
        }
        sums.retain(|_, sum| !sum.is_even());
        sums
    };
    let stands = by_ledger(&figures(books, chart, day)?);
    let nets = |sums: &BTreeMap<u32, DebitsAndCredits>| -> Vec<(u32, _)> {
        sums.iter().map(|(ledger, sum)| (*ledger, sum.net())).collect()
    };
    let mut first = BusinessYear::with(day, chart.year_begins).first;
    for _ in 0..YEARS_OPEN_MAX {
        if stands.is_empty() || nets(&by_ledger(&income(books, chart, first, day)?)) == nets(&stands) {
            break;
        }
        // A year before was not closed yet.
        first = first.plus_months(-12).unwrap_or(first);
    }
    let mut all: BTreeMap<u32, Unclosed> = BTreeMap::new();
    if !stands.is_empty() {
        for (ledger, value) in by_ledger(&valued(books, chart, rates, (first, day))?) {
            all.entry(ledger).or_default().value = value;
        }
        for (ledger, amount) in stands {
            all.entry(ledger).or_default().amount = amount;
        }
    }
    Ok(all)
}

/// Adds a period in which rates change on some days.
fn add(
    books: &dyn Connection,
    chart: &Chart,
    rates: &Rates,
    (first, changes, last): (Day, &[Day], Day),
    figures: &mut Figures,
) -> Result<(), AccountingFault> {
    let own = chart.currency.number();
    let mut earned = income(books, chart, first, last)?;
    earned.retain(|(ledger, _), _| *ledger != own);
    if earned.is_empty() {
        return Ok(());
    }
    let Some(middle) = changes.get(changes.len() / 2) else {
        for ((ledger, place), sum) in earned {
            let value = value(rates, ledger, &sum, first)?;
            figures.entry((ledger, place)).or_default().include(&value);
        }
        return Ok(());
    };
    let (before, behind) = changes.split_at(changes.len() / 2);
    let eve = middle.plus_days(-1).unwrap_or(first);
    add(books, chart, rates, (first, before, eve), figures)?;
    add(books, chart, rates, (*middle, behind.get(1..).unwrap_or_default(), last), figures)
}

/// What an amount on a side is worth in the bank's own currency, on the same side; before the first rate of a currency, at that one.
pub(crate) fn value(
    rates: &Rates,
    ledger: u32,
    sum: &DebitsAndCredits,
    day: Day,
) -> Result<DebitsAndCredits, AccountingFault> {
    let (side, amount) = sum.net();
    let amount = amount.get().ok_or_else(|| {
        AccountingFault::refused(
            "a sum is too large for an amount",
            "`fen verify` tells whether the books are sound",
        )
    })?;
    let day = rates.first_of(ledger).map_or(day, |first| first.max(day));
    let value = Amount::new(rates.value(ledger, amount, day)?);
    Ok(match side {
        PostingSide::Debit => DebitsAndCredits::of(value, Amount::ZERO),
        PostingSide::Credit => DebitsAndCredits::of(Amount::ZERO, value),
    })
}
