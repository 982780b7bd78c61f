//! Balance sheet and income statement, and the accounts behind each of their figures.
//!
//! **Balance sheet.** What stands in the books at the end of a day, by the chart. Income and expense of a year that is not closed
//! are its result, and belong to equity; so every currency balances by itself, which is checked each time.
//! **Income statement.** What income and expense moved in a period, without the transfers that closed a year: the statement of a
//! closed year stays what it was.

use crate::chart::Chart;
use crate::days::{date, must_have_begun};
use crate::fault::AccountingFault;
use crate::held::{BalanceSource, SourceBalance, accounts_page, ends, held, moves, posted};
use crate::late;
use crate::own;
use crate::rates::Rates;
use crate::sum::{DebitsAndCredits, PostingSide};
use fen_book::{Account, AccountId, Amount, Code};
use fen_connection::Connection;
use fen_ledger::search::{Bounds, FOUND_MAX};
use fen_ledger::{Period, TransferSearch};
use fen_terms::Day;
use std::collections::BTreeMap;

/// What the accounts of the chart come to, by ledger and place in [`Chart::accounts`]. Accounts without an entry are left out.
pub type Figures = BTreeMap<(u32, usize), DebitsAndCredits>;

/// The balance sheet of one ledger.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sheet {
    /// The currency, or another asset, by its number.
    pub ledger: u32,
    /// By place in the chart: assets, liabilities, equity.
    pub figures: Vec<(usize, DebitsAndCredits)>,
    /// What income and expense come to that no closing has taken.
    pub result: DebitsAndCredits,
}

impl Sheet {
    /// All of it: where debits equal credits, the sheet is balanced.
    pub fn whole(&self) -> DebitsAndCredits {
        let mut whole = self.result;
        self.figures.iter().for_each(|(_, sum)| whole.include(sum));
        whole
    }
}

/// What all accounts of the chart come to at the end of a day, or so far on the business date.
///
/// # Errors
/// Any [`AccountingFault`]; where something in the books has no place in the chart, it is refused.
pub fn figures(books: &dyn Connection, chart: &Chart, as_of: Day) -> Result<Figures, AccountingFault> {
    Ok(figures_of(books, chart, as_of)?.0)
}

/// The same, and what they were added up from.
fn figures_of(
    books: &dyn Connection,
    chart: &Chart,
    as_of: Day,
) -> Result<(Figures, Vec<SourceBalance>), AccountingFault> {
    must_have_begun(books, as_of)?;
    let held = held(books, Some(date(as_of)), &|role| chart.splits(role))?;
    let mut figures = Figures::new();
    for held in &held {
        let place = placed(chart, held.source)?;
        figures.entry((held.ledger, place)).or_default().include(&held.sum);
    }
    let late = late::after(books, as_of)?;
    for (account, sum) in books.accounts(late.keys().copied().collect())?.into_iter().zip(late.values()) {
        if let Some(account) = account {
            let place = placed(chart, BalanceSource::of(&account))?;
            figures.entry((account.ledger.get(), place)).or_default().include(sum);
        }
    }
    figures.retain(|_, sum| *sum != DebitsAndCredits::default());
    Ok((figures, held))
}

/// The same as a balance sheet shows it: what customers owe on overdrawn accounts is an asset, and not set off against what the bank
/// owes others (IAS 32.42).
///
/// # Errors
/// As [`figures`].
pub fn balances(books: &dyn Connection, chart: &Chart, as_of: Day) -> Result<Figures, AccountingFault> {
    let (mut figures, held) = figures_of(books, chart, as_of)?;
    let none = fen_ledger::Total::default();
    for held in &held {
        let own = placed(chart, held.source)?;
        let DebitsAndCredits { debits, credits } = held.balances;
        let sides = [
            (PostingSide::Debit, DebitsAndCredits { debits, credits: none }),
            (PostingSide::Credit, DebitsAndCredits { debits: none, credits }),
        ];
        for (side, moved) in sides {
            let place = chart.place_of_balance(held.source, side).unwrap_or(own);
            if place != own && !moved.is_even() {
                figures.entry((held.ledger, own)).or_default().include(&moved.turned());
                figures.entry((held.ledger, place)).or_default().include(&moved);
            }
        }
    }
    Ok(figures)
}

/// The place of something in the books, which must have one.
///
/// # Errors
/// Where it has none.
pub fn placed(chart: &Chart, source: BalanceSource) -> Result<usize, AccountingFault> {
    chart.place(source).ok_or_else(|| {
        let what = match source {
            BalanceSource::Code(code) => format!("accounts with code {code}"),
            BalanceSource::Loans { role, .. } => {
                format!("loans' accounts for {}", role.name().replace('_', " "))
            }
        };
        AccountingFault::refused(
            format!("{what} have no place in the chart"),
            "`fen gl chart FILE` with the books lists what is missing, with the lines to add",
        )
    })
}

/// The balance sheets that figures come to: one for each ledger.
pub fn sheets(figures: &Figures, chart: &Chart) -> Vec<Sheet> {
    let mut sheets: BTreeMap<u32, Sheet> = BTreeMap::new();
    for ((ledger, place), sum) in figures {
        let none = Sheet { ledger: *ledger, figures: Vec::new(), result: DebitsAndCredits::default() };
        let sheet = sheets.entry(*ledger).or_insert(none);
        if chart.accounts[*place].kind.is_result() {
            sheet.result.include(sum);
        } else {
            sheet.figures.push((*place, *sum));
        }
    }
    sheets.into_values().collect()
}

/// What income and expense moved from the first day to the last, by ledger and place.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn income(
    books: &dyn Connection,
    chart: &Chart,
    first: Day,
    last: Day,
) -> Result<Figures, AccountingFault> {
    let mut moved = figures(books, chart, last)?;
    if let Some(before) = first.plus_days(-1) {
        for (key, earlier) in figures(books, chart, before)? {
            let sum = moved.entry(key).or_default();
            *sum = sum.since(&earlier).ok_or_else(|| {
                AccountingFault::Damaged(
                    "an account had more posted on an earlier day than on a later one".into(),
                )
            })?;
        }
    }
    for (account, sum) in closed(books, first, last)? {
        let place = placed(chart, BalanceSource::of(&account))?;
        moved.entry((account.ledger.get(), place)).or_default().include(&sum.turned());
    }
    moved.retain(|(_, place), sum| chart.accounts[*place].kind.is_result() && !sum.is_even());
    Ok(moved)
}

/// What the transfers that closed a year moved between two days, account by account.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn closed(
    books: &dyn Connection,
    first: Day,
    last: Day,
) -> Result<Vec<(Account, DebitsAndCredits)>, AccountingFault> {
    let search = TransferSearch {
        code: Bounds::only(Code::new(own::CLOSING)),
        limit: FOUND_MAX,
        ..Default::default()
    };
    let period = Period::Booked { first: date(first), last: date(last) };
    let (mut sums, mut after): (BTreeMap<AccountId, DebitsAndCredits>, _) = (BTreeMap::new(), None);
    loop {
        let (found, next) = books.find_transfers(search.clone(), period, after)?;
        if !found.faults.is_empty() {
            let faults: Vec<&str> = found.faults.iter().map(AsRef::as_ref).collect();
            return Err(AccountingFault::Damaged(faults.join("; ")));
        }
        for transfer in found.transfers.iter().filter(|transfer| moves(transfer)) {
            sums.entry(transfer.debit_account_id).or_default().debits.add(transfer.amount);
            sums.entry(transfer.credit_account_id).or_default().credits.add(transfer.amount);
        }
        after = next;
        if after.is_none() {
            break;
        }
    }
    let accounts = books.accounts(sums.keys().copied().collect())?;
    Ok(accounts
        .into_iter()
        .zip(sums.into_values())
        .filter_map(|(account, sum)| Some((account?, sum)))
        .collect())
}

/// An account of the books behind a figure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Behind {
    /// As it is now.
    pub account: Account,
    /// What it had at the end of the last day; less what it had before the first one, where a period is asked for.
    pub sum: DebitsAndCredits,
    /// Whether a year's close moved it in that period: its sum leaves that out.
    pub was_closed: bool,
    /// Whether late entries count in it, or were booked in these days and count before: they stand in its statement by value dates.
    pub has_late: bool,
}

/// The accounts of the books behind an account of the chart, by ledger and code, those with something in the period; at most
/// `limit`, and whether there may be more. They add up to the figure: in a period, the transfers that closed a year are left out.
///
/// # Errors
/// Any [`AccountingFault`].
pub fn behind(
    books: &dyn Connection,
    chart: &Chart,
    number: &str,
    (first, last): (Option<Day>, Day),
    limit: usize,
) -> Result<(Vec<Behind>, bool), AccountingFault> {
    if chart.numbered(number).next().is_none() {
        let what = format!("the chart has no account {number}");
        return Err(AccountingFault::refused(what, "`fen gl chart FILE` lists its accounts"));
    }
    let has_number = |place: Option<usize>| place.is_some_and(|place| chart.accounts[place].number == number);
    let is_shown_on = |source, side| has_number(chart.place_of_balance(source, side));
    let is_meant = |source| {
        has_number(chart.place(source))
            || [PostingSide::Debit, PostingSide::Credit].iter().any(|side| is_shown_on(source, *side))
    };
    let late_by = |day: Option<Day>| day.map(|day| late::after(books, day)).transpose();
    let late_before = late_by(first.and_then(|first| first.plus_days(-1)))?.unwrap_or_default();
    let late = late_by(Some(last))?.unwrap_or_default();
    let with_late = |mut sum: DebitsAndCredits, late: &late::LateSums, id: AccountId| {
        sum.include(&late.get(&id).copied().unwrap_or_default());
        sum
    };
    let closed = first.map(|first| closed(books, first, last)).transpose()?.unwrap_or_default();
    let closed: BTreeMap<AccountId, DebitsAndCredits> =
        closed.iter().map(|(account, sum)| (account.id, *sum)).collect();
    let mut found = Vec::new();
    for line in books.trial_balance(Some(date(last)))? {
        let may_be =
            line.role.is_some() || line.code == own::CLOSING || is_meant(BalanceSource::Code(line.code));
        if !may_be {
            continue;
        }
        let mut after = None;
        loop {
            let (page, next) = accounts_page(books, line.ledger, line.code, after)?;
            for account in page.into_iter().filter(|account| is_meant(BalanceSource::of(account))) {
                let (opening, closing) = ends(books, account.id, first, date(last))?;
                let before = if first.is_some() {
                    with_late(posted(&opening), &late_before, account.id)
                } else {
                    DebitsAndCredits::default()
                };
                let Some(moved) = with_late(posted(&closing), &late, account.id).since(&before) else {
                    continue;
                };
                let by_closing = closed.get(&account.id).copied().unwrap_or_default();
                let Some(sum) = moved.since(&by_closing).filter(|sum| *sum != DebitsAndCredits::default())
                else {
                    continue;
                };
                // In the balance sheet an overdrawn account stands apart from the others of its code.
                let source = BalanceSource::of(&account);
                let is_here = if sum.debits == sum.credits {
                    has_number(chart.place(source))
                } else {
                    is_shown_on(source, sum.net().0)
                };
                if first.is_none() && !is_here {
                    continue;
                }
                if found.len() == limit {
                    return Ok((found, true));
                }
                let was_closed = by_closing != DebitsAndCredits::default();
                let has_late = late.contains_key(&account.id) || late_before.contains_key(&account.id);
                found.push(Behind { account, sum, was_closed, has_late });
            }
            after = next;
            if after.is_none() {
                break;
            }
        }
    }
    Ok((found, false))
}

/// Figures of all ledgers as one, in the bank's own currency by the rates of a day. Each is rounded by itself.
///
/// # Errors
/// Where a rate is missing.
pub fn in_own_currency(figures: &Figures, rates: &Rates, day: Day) -> Result<Figures, AccountingFault> {
    let mut own = Figures::new();
    for ((ledger, place), sum) in figures {
        let (side, amount) = sum.net();
        let amount = amount.get().ok_or_else(|| {
            AccountingFault::refused(
                "a sum is too large for an amount",
                "leave out --rates: each currency is then told by itself",
            )
        })?;
        let value = Amount::new(rates.value(*ledger, amount, day)?);
        let value = if side == PostingSide::Debit {
            DebitsAndCredits::of(value, Amount::ZERO)
        } else {
            DebitsAndCredits::of(Amount::ZERO, value)
        };
        own.entry((rates.own().number(), *place)).or_default().include(&value);
    }
    Ok(own)
}
