//! How a deposit's interest was reckoned: its terms and its history, put through the calculation of `fen interest` again.
//!
//! The books keep what they need for the period that runs; how earlier interest came about follows from the account's transfers. What
//! was posted is told beside what the terms of today come to, so that a difference is seen and not explained away.

use fen_book::agreement::command::Correction;
use fen_book::clearing::{POSTING_STEPS, step_id};
use fen_book::deposit::{CHARGES_CODE, INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use fen_book::reversal::returned_payment;
use fen_book::{AccountId, Balances, BusinessDate, TransferId};
use fen_connection::{BooksFault, Connection, question};
use fen_deposits::{
    Deposit, DepositTerms, Movement, Reckoning, RunningDeposit, TakenBack, What, interest_with_taken_back,
    reckoning_with_taken_back,
};
use fen_json::deposit_terms::told_terms;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, Period, StatementAsked, StatementLine};
use fen_terms::{Currency, Day};
use std::collections::BTreeMap;

/// One posting of interest, as it comes about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InterestPosting {
    /// Balances, days and rates.
    pub reckoning: Reckoning,
    /// What was posted for it, corrections of later days among it; `None` where nothing was yet.
    pub interest: Option<i128>,
}

/// A deposit's interest since it was opened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InterestPaper {
    /// Its currency.
    pub currency: Currency,
    /// By which product.
    pub product_id: String,
    /// Its terms.
    pub terms: DepositTerms,
    /// The bank's day.
    pub today: Option<Day>,
    /// Its postings, by day. The last one may be still to come.
    pub postings: Vec<InterestPosting>,
}

/// Why it cannot be told.
#[derive(Debug, thiserror::Error)]
pub enum InterestFault {
    /// The account earns nothing, and never did.
    #[error("the account is no deposit")]
    NoDeposit,
    /// The terms cannot be read, or reckoned by.
    #[error("{0}")]
    Terms(String),
    /// The books gave no answer.
    #[error(transparent)]
    Books(#[from] BooksFault),
}

/// A day as an answer has it.
fn day(text: &str) -> Result<Day, InterestFault> {
    Day::parse(text).ok_or_else(|| unreadable(&format!("'{text}' is no day")))
}

fn unreadable(error: &dyn core::fmt::Display) -> InterestFault {
    InterestFault::Terms(format!("the books' answer cannot be read: {error}"))
}

/// What an account holds for its holder.
fn net(balances: &Balances) -> i128 {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    signed(balances.credits_posted).saturating_sub(signed(balances.debits_posted))
}

/// A deposit's whole life, as its terms of today see it.
struct DepositLife {
    currency: Currency,
    product_id: String,
    today: Option<Day>,
    /// Whether it earns no more.
    is_closed: bool,
    deposit: Deposit,
    /// Payments that were taken back.
    taken_back: Vec<TakenBack>,
    /// What was posted, by the day that it was booked on.
    posted: BTreeMap<Day, i128>,
}

/// Reads it, one transfer counting from another day than it does, if that is asked for.
fn read(
    books: &dyn Connection,
    account: AccountId,
    moved: Option<(TransferId, Day)>,
) -> Result<DepositLife, InterestFault> {
    let told =
        books.ask(question::Deposits(vec![account]))?.pop().flatten().ok_or(InterestFault::NoDeposit)?;
    let ledger = books.account(account)?.map_or(0, |account| account.ledger.get());
    let currency = Currency::from_number(ledger)
        .ok_or_else(|| InterestFault::Terms(format!("ledger {ledger} is no currency")))?;
    let mut terms =
        told_terms(&told.terms.to_string(), currency).map_err(|wrong| unreadable(&wrong.reason))?;
    if terms.term.is_none() {
        // Books do not know which withdrawal from savings had notice, and take none for early.
        terms.early = None;
    }
    let today = books.day_end_status()?.business_date.and_then(|date| Day::from_number(date.get()));
    let (opened_on, closed_on) = (day(&told.opened_on)?, told.closed_on.as_deref().map(day).transpose()?);
    let mut deposit = Deposit {
        opened_on,
        through: closed_on.or(today).unwrap_or(opened_on),
        closed_on: None,
        movements: Vec::new(),
        terms,
    };
    let matures_on = deposit.matures_on();
    if closed_on.is_none() {
        deposit.through = matures_on.map_or(deposit.through, |matures_on| matures_on.max(deposit.through));
    }
    deposit.closed_on = closed_on.filter(|day| matures_on.is_some_and(|matures_on| *day < matures_on));
    let mut posted = BTreeMap::new();
    let value_dates = told.value_dates.iter().filter_map(|value| {
        let transfer_id: u128 = value.transfer_id.parse().ok()?;
        Some((transfer_id, Day::parse(&value.value_on)?))
    });
    // Where payer and payee are on two shards, the account's history names a step of the payment.
    let moved = moved.into_iter().flat_map(|(transfer_id, on)| {
        let steps = POSTING_STEPS.map(|step| step_id(transfer_id, step).get());
        core::iter::once(transfer_id.get()).chain(steps).map(move |id| (id, on))
    });
    let value_dates: BTreeMap<u128, Day> = value_dates.chain(moved).collect();
    let (movements, mut taken_back) = movements(books, account, &deposit, &value_dates, &mut posted)?;
    deposit.movements = movements;
    // One of the two is still to come.
    taken_back.retain(|back| today.is_none_or(|today| back.since() <= today));
    let (is_closed, product_id) = (closed_on.is_some(), told.product_id);
    Ok(DepositLife { currency, product_id, today, is_closed, deposit, taken_back, posted })
}

fn not_reckoned(status: fen_deposits::DepositStatus) -> InterestFault {
    InterestFault::Terms(format!("{}: {status}; {}", status.field(), status.help()))
}

/// How the interest of the deposit that an account is, or was last, comes about; with a line for each day if that is asked for.
///
/// # Errors
/// [`InterestFault`].
pub fn of(
    books: &dyn Connection,
    account: AccountId,
    each_day: bool,
) -> Result<InterestPaper, InterestFault> {
    let DepositLife { currency, product_id, today, is_closed, deposit, taken_back, posted } =
        read(books, account, None)?;
    let told = if deposit.through <= deposit.opened_on {
        Vec::new()
    } else {
        reckoning_with_taken_back(&deposit, &taken_back, each_day).map_err(not_reckoned)?
    };
    let is_over = |on: Day| is_closed || today.is_none_or(|today| on < today);
    let ends: Vec<Day> = told.iter().skip(1).map(|next| next.on).filter(|on| is_over(*on)).collect();
    let ends = ends.into_iter().chain(core::iter::repeat(Day::MAX));
    let postings = told
        .into_iter()
        .zip(ends)
        .map(|(reckoning, next)| {
            let mut own = posted.range(reckoning.on..next).map(|(_, amount)| *amount).peekable();
            let is_posted = is_over(reckoning.on) && own.peek().is_some();
            InterestPosting { interest: is_posted.then(|| own.sum()), reckoning }
        })
        .collect();
    Ok(InterestPaper { currency, product_id, terms: deposit.terms, today, postings })
}

/// What the interest that is posted, and the tax on it, would have been more if a transfer had counted from a day: for terms by which
/// that depends on the whole balance.
///
/// # Errors
/// [`InterestFault`].
pub fn correction(
    books: &dyn Connection,
    account: AccountId,
    transfer: TransferId,
    on: Day,
) -> Result<Correction, InterestFault> {
    let earned = |moved| -> Result<Correction, InterestFault> {
        let DepositLife { deposit, taken_back, today, .. } = read(books, account, moved)?;
        let through = posted_through(&deposit, today.unwrap_or(deposit.through));
        if through <= deposit.opened_on {
            return Ok(Correction { interest: 0, tax: 0 });
        }
        let movements = deposit.movements.iter().filter(|movement| movement.on < through).copied().collect();
        let known = Deposit { through, movements, ..deposit };
        let told = interest_with_taken_back(&known, &taken_back).map_err(not_reckoned)?;
        let taxes = told.postings.iter().filter(|line| line.what == What::Tax);
        Ok(Correction { interest: told.total_interest, tax: taxes.map(|line| line.amount).sum() })
    };
    let (was, is) = (earned(None)?, earned(Some((transfer, on)))?);
    Ok(Correction { interest: is.interest - was.interest, tax: is.tax - was.tax })
}

/// The first day whose interest is still to be posted.
fn posted_through(deposit: &Deposit, today: Day) -> Day {
    let Deposit { terms, opened_on, .. } = deposit;
    let running = RunningDeposit { terms, opened_on: *opened_on, has_lowest_half_months: false };
    let next = |from: &Day| running.end_after(*from).filter(|end| end.booked_on < today).map(|end| end.to);
    core::iter::successors(Some(running.first_day()), next).last().unwrap_or(*opened_on)
}

/// What came to a deposit and went, but for its own interest, which goes to `postings` by the day that it was booked on; and which of it
/// are payments that were taken back.
fn movements(
    books: &dyn Connection,
    account_id: AccountId,
    deposit: &Deposit,
    value_dates: &BTreeMap<u128, Day>,
    postings: &mut BTreeMap<Day, i128>,
) -> Result<(Vec<Movement>, Vec<TakenBack>), InterestFault> {
    let opened_on = deposit.opened_on;
    let (first, last) = (BusinessDate::new(opened_on.number()), BusinessDate::new(Day::MAX.number()));
    let asked = StatementAsked {
        account_id,
        period: Period::Booked { first, last },
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
    };
    let mut by_day: BTreeMap<Day, i128> = BTreeMap::new();
    let (mut paid, mut taken_back): (BTreeMap<u128, (Day, i128)>, _) = (BTreeMap::new(), Vec::new());
    let (mut after, mut before) = (None, None);
    loop {
        let Some((page, next)) = books.statement(asked, after)? else { return Err(InterestFault::NoDeposit) };
        if let Some(fault) = page.faults.first() {
            return Err(InterestFault::Terms(format!("history cannot be read whole: {fault}")));
        }
        let mut balance = before.unwrap_or_else(|| {
            let there = page.opening.as_ref().map_or(0, net);
            by_day.insert(opened_on, there);
            there
        });
        for line in &page.lines {
            let amount = net(&line.balances).saturating_sub(balance);
            balance = net(&line.balances);
            let booked_on = Day::from_number(line.booked_on.get()).unwrap_or(opened_on);
            if is_own(line.transfer.id, line) && booked_on > opened_on {
                if line.transfer.code.get() == INTEREST_CODE {
                    let sum = postings.entry(booked_on).or_default();
                    *sum = sum.saturating_add(amount);
                }
                continue;
            }
            let stated = value_dates.get(&line.transfer.id.get()).copied();
            let counts_from = stated.unwrap_or_else(|| counts_from(deposit, line, booked_on)).max(opened_on);
            let sum = by_day.entry(counts_from).or_default();
            *sum = sum.saturating_add(amount);
            if let Some(payment) = returned_payment(&line.transfer) {
                let payment = paid.get(&payment.get()).filter(|(_, paid)| paid.saturating_add(amount) == 0);
                taken_back.extend(payment.map(|(paid_on, paid)| TakenBack {
                    paid_on: *paid_on,
                    back_on: counts_from,
                    amount: *paid,
                }));
            } else {
                paid.insert(line.transfer.id.get(), (counts_from, amount));
            }
        }
        before = Some(balance);
        after = next;
        if after.is_none() {
            break;
        }
    }
    let ends_on = deposit.ends_on();
    let movements = by_day.into_iter().filter(|(on, amount)| *on <= ends_on && *amount != 0);
    Ok((movements.map(|(on, amount)| Movement { on, amount, booked_on: None }).collect(), taken_back))
}

/// Whether a transfer is interest, or what is taken of it.
fn is_own(id: TransferId, line: &StatementLine) -> bool {
    let code = line.transfer.code.get();
    id.get() >> 64 == u128::from(u64::MAX) && [INTEREST_CODE, TAX_CODE, PENALTY_CODE].contains(&code)
}

/// Charges are taken behind the interest of a period, and count in the next one.
fn counts_from(deposit: &Deposit, line: &StatementLine, booked_on: Day) -> Day {
    if line.transfer.code.get() != CHARGES_CODE {
        return booked_on;
    }
    let Deposit { terms, opened_on, .. } = deposit;
    let running = RunningDeposit { terms, opened_on: *opened_on, has_lowest_half_months: false };
    running.end_after(booked_on).filter(|end| end.booked_on == booked_on).map_or(booked_on, |end| end.to)
}
