//! Explains a deposit's interest by rerunning the `fen interest` calculation on its terms and history.
//!
//! The ledger stores only what it needs for the current period, so earlier interest is reconstructed from the
//! account's transfers. The posted amount is reported next to the amount calculated from the terms,
//! so that any difference is visible.

use fen_book::agreement::command::Correction;
use fen_book::clearing::posting_step_ids;
use fen_book::deposit::{CHARGES_CODE, INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use fen_book::reversal::returned_payment;
use fen_book::{AccountId, Balances, BusinessDate, TransferId};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_deposits::{
    Deposit, DepositTerms, InterestBreakdown, Movement, PostingKind, ReversedPayment, RunningDeposit,
    breakdown_with_reversals, interest_with_reversals,
};
use fen_json::deposit_terms::parse_terms;
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, Period, StatementLine, StatementQuery};
use fen_terms::{Currency, Day};
use std::collections::BTreeMap;

/// One interest posting and its calculation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InterestPosting {
    /// The balances, days and rates from which the interest was calculated.
    pub calculation: InterestBreakdown,
    /// The amount posted, including later corrections. `None` if nothing has been posted yet.
    pub interest: Option<i128>,
}

/// A deposit's interest since it was opened.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InterestReport {
    /// The deposit's currency.
    pub currency: Currency,
    /// The id of the deposit's product.
    pub product_id: String,
    /// The deposit's terms.
    pub terms: DepositTerms,
    /// The business date.
    pub today: Option<Day>,
    /// The postings in date order. The last one may be in the future.
    pub postings: Vec<InterestPosting>,
}

/// An error from explaining a deposit's interest.
#[derive(Debug, thiserror::Error)]
pub enum InterestError {
    /// The account has never earned interest.
    #[error("the account is not a deposit")]
    NotADeposit,
    /// The terms cannot be parsed or used for the calculation.
    #[error("{0}")]
    Terms(String),
    /// A request to the ledger failed.
    #[error(transparent)]
    Ledger(#[from] ConnectionError),
}

/// Parses a date from a response.
fn parse_day(text: &str) -> Result<Day, InterestError> {
    Day::parse(text).ok_or_else(|| invalid_response_error(&format!("'{text}' is not a valid date")))
}

fn invalid_response_error(error: &dyn core::fmt::Display) -> InterestError {
    InterestError::Terms(format!("cannot parse the ledger's response: {error}"))
}

/// Returns the account's balance from its holder's point of view.
fn net_credit_balance(balances: &Balances) -> i128 {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    signed(balances.credits_posted).saturating_sub(signed(balances.debits_posted))
}

/// A deposit's full history.
struct DepositHistory {
    currency: Currency,
    product_id: String,
    today: Option<Day>,
    /// Whether the deposit has stopped earning interest.
    is_closed: bool,
    /// Whether the terms are those of every period. They are only the latest if versions differ in more than rates.
    has_exact_terms: bool,
    deposit: Deposit,
    /// The payments to or from the deposit that were reversed.
    reversals: Vec<ReversedPayment>,
    /// Posted interest by booking date.
    posted_interest_by_date: BTreeMap<Day, i128>,
}

/// Loads a deposit's history, optionally overriding the value date of one transfer.
fn load_deposit_history(
    books: &dyn Connection,
    account: AccountId,
    value_date_override: Option<(TransferId, Day)>,
) -> Result<DepositHistory, InterestError> {
    let view = books
        .run_report(report_query::Deposits(vec![account]))?
        .pop()
        .flatten()
        .ok_or(InterestError::NotADeposit)?;
    let ledger = books.account(account)?.map_or(0, |account| account.ledger.get());
    let currency = Currency::from_number(ledger)
        .ok_or_else(|| InterestError::Terms(format!("ledger {ledger} is not a currency")))?;
    let has_exact_terms = view.product_version == 1 || view.terms_since_opening.is_some();
    let mut terms = parse_terms(view.terms_since_opening.as_ref().unwrap_or(&view.terms), currency)
        .map_err(|error| invalid_response_error(&error.reason))?;
    if terms.term.is_none() {
        // The ledger does not record which savings withdrawals had notice, so it treats none as early.
        terms.early = None;
    }
    let today = books.day_end_status()?.business_date.and_then(BusinessDate::day);
    let (opened_on, closed_on) =
        (parse_day(&view.opened_on)?, view.closed_on.as_deref().map(parse_day).transpose()?);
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
    let mut posted_interest_by_date = BTreeMap::new();
    let value_dates = view.value_dates.iter().filter_map(|value| {
        let transfer_id: u128 = value.transfer_id.parse().ok()?;
        Some((transfer_id, Day::parse(&value.value_on)?))
    });
    // If payer and payee are on different shards, the account's history has the id of one step of the
    // payment.
    let value_date_override = value_date_override.into_iter().flat_map(|(transfer_id, on)| {
        core::iter::once(transfer_id).chain(posting_step_ids(transfer_id)).map(move |id| (id.get(), on))
    });
    let value_dates: BTreeMap<u128, Day> = value_dates.chain(value_date_override).collect();
    let (movements, mut reversals) =
        load_movements(books, account, &deposit, &value_dates, &mut posted_interest_by_date)?;
    deposit.movements = movements;
    // Drops pairs in which the payment or its reversal is still in the future.
    reversals.retain(|reversal| today.is_none_or(|today| reversal.disregarded_from() <= today));
    let (is_closed, product_id) = (closed_on.is_some(), view.product_id);
    Ok(DepositHistory {
        currency,
        product_id,
        today,
        is_closed,
        has_exact_terms,
        deposit,
        reversals,
        posted_interest_by_date,
    })
}

fn calculation_error(status: fen_deposits::DepositStatus) -> InterestError {
    InterestError::Terms(format!("{}: {status}; {}", status.field(), status.help()))
}

/// Explains the interest of an account's current or most recent deposit, with one line per day if `each_day`
/// is set.
///
/// # Errors
/// Returns an [`InterestError`].
pub fn explain_deposit_interest(
    books: &dyn Connection,
    account: AccountId,
    each_day: bool,
) -> Result<InterestReport, InterestError> {
    let DepositHistory {
        currency,
        product_id,
        today,
        is_closed,
        deposit,
        reversals,
        posted_interest_by_date,
        ..
    } = load_deposit_history(books, account, None)?;
    let calculations = if deposit.through <= deposit.opened_on {
        Vec::new()
    } else {
        breakdown_with_reversals(&deposit, &reversals, each_day).map_err(calculation_error)?
    };
    let is_past = |on: Day| is_closed || today.is_none_or(|today| on < today);
    let ends: Vec<Day> = calculations.iter().skip(1).map(|next| next.on).filter(|on| is_past(*on)).collect();
    let ends = ends.into_iter().chain(core::iter::repeat(Day::MAX));
    let postings = calculations
        .into_iter()
        .zip(ends)
        .map(|(calculation, next)| {
            let mut amounts =
                posted_interest_by_date.range(calculation.on..next).map(|(_, amount)| *amount).peekable();
            let is_posted = is_past(calculation.on) && amounts.peek().is_some();
            InterestPosting { interest: is_posted.then(|| amounts.sum()), calculation }
        })
        .collect();
    Ok(InterestReport { currency, product_id, terms: deposit.terms, today, postings })
}

/// Returns the change in posted interest and tax if a transfer had the value date `on`. Used for terms under
/// which the change depends on the total balance.
///
/// # Errors
/// Returns an [`InterestError`].
pub fn value_date_correction(
    books: &dyn Connection,
    account: AccountId,
    transfer: TransferId,
    on: Day,
) -> Result<Correction, InterestError> {
    let earned = |value_date_override| -> Result<Correction, InterestError> {
        let DepositHistory { deposit, reversals, today, has_exact_terms, .. } =
            load_deposit_history(books, account, value_date_override)?;
        if !has_exact_terms {
            return Err(InterestError::Terms(
                "the product's versions differ in more than their rates".to_owned(),
            ));
        }
        let through = first_day_of_unposted_interest(&deposit, today.unwrap_or(deposit.through));
        if through <= deposit.opened_on {
            return Ok(Correction { interest: 0, tax: 0 });
        }
        let movements = deposit.movements.iter().filter(|movement| movement.on < through).copied().collect();
        let known = Deposit { through, movements, ..deposit };
        let result = interest_with_reversals(&known, &reversals).map_err(calculation_error)?;
        let taxes = result.postings.iter().filter(|line| line.what == PostingKind::Tax);
        Ok(Correction { interest: result.total_interest, tax: taxes.map(|line| line.amount).sum() })
    };
    let (current, corrected) = (earned(None)?, earned(Some((transfer, on)))?);
    Ok(Correction { interest: corrected.interest - current.interest, tax: corrected.tax - current.tax })
}

/// Returns the first day whose interest has not been posted yet.
fn first_day_of_unposted_interest(deposit: &Deposit, today: Day) -> Day {
    let Deposit { terms, opened_on, .. } = deposit;
    let running = RunningDeposit { terms, opened_on: *opened_on, has_lowest_half_months: false };
    let next = |from: &Day| running.end_after(*from).filter(|end| end.booked_on < today).map(|end| end.to);
    core::iter::successors(Some(running.first_day()), next).last().unwrap_or(*opened_on)
}

/// Returns a deposit's inflows and outflows, and the reversed payments among them. The deposit's own interest
/// is excluded and added to `postings` by booking date.
fn load_movements(
    books: &dyn Connection,
    account_id: AccountId,
    deposit: &Deposit,
    value_dates: &BTreeMap<u128, Day>,
    postings: &mut BTreeMap<Day, i128>,
) -> Result<(Vec<Movement>, Vec<ReversedPayment>), InterestError> {
    let opened_on = deposit.opened_on;
    let (first, last) = (BusinessDate::from(opened_on), BusinessDate::new(Day::MAX.number()));
    let request = StatementQuery {
        account_id,
        period: Period::Booked { first, last },
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
    };
    let mut by_day: BTreeMap<Day, i128> = BTreeMap::new();
    let (mut paid, mut reversals): (BTreeMap<u128, (Day, i128)>, _) = (BTreeMap::new(), Vec::new());
    let (mut after, mut carried_balance) = (None, None);
    loop {
        let Some((page, next)) = books.statement(request, after)? else {
            return Err(InterestError::NotADeposit);
        };
        if let Some(error) = page.faults.first() {
            return Err(InterestError::Terms(format!("cannot read the complete history: {error}")));
        }
        let mut balance = carried_balance.unwrap_or_else(|| {
            let opening_balance = page.opening.as_ref().map_or(0, net_credit_balance);
            by_day.insert(opened_on, opening_balance);
            opening_balance
        });
        for line in &page.lines {
            let amount = net_credit_balance(&line.balances).saturating_sub(balance);
            balance = net_credit_balance(&line.balances);
            let booked_on = line.booked_on.day().unwrap_or(opened_on);
            if is_interest_related(line.transfer.id, line) && booked_on > opened_on {
                if line.transfer.code.get() == INTEREST_CODE {
                    let sum = postings.entry(booked_on).or_default();
                    *sum = sum.saturating_add(amount);
                }
                continue;
            }
            let value_date = value_dates.get(&line.transfer.id.get()).copied();
            let value_on =
                value_date.unwrap_or_else(|| default_value_date(deposit, line, booked_on)).max(opened_on);
            let sum = by_day.entry(value_on).or_default();
            *sum = sum.saturating_add(amount);
            if let Some(payment) = returned_payment(&line.transfer) {
                let payment = paid.get(&payment.get()).filter(|(_, paid)| paid.saturating_add(amount) == 0);
                reversals.extend(payment.map(|(paid_on, paid)| ReversedPayment {
                    paid_on: *paid_on,
                    back_on: value_on,
                    amount: *paid,
                }));
            } else {
                paid.insert(line.transfer.id.get(), (value_on, amount));
            }
        }
        carried_balance = Some(balance);
        after = next;
        if after.is_none() {
            break;
        }
    }
    let ends_on = deposit.ends_on();
    let movements = by_day.into_iter().filter(|(on, amount)| *on <= ends_on && *amount != 0);
    Ok((movements.map(|(on, amount)| Movement { on, amount, booked_on: None }).collect(), reversals))
}

/// Returns whether a transfer is interest or a deduction from it.
fn is_interest_related(id: TransferId, line: &StatementLine) -> bool {
    let code = line.transfer.code.get();
    id.get() >> 64 == u128::from(u64::MAX) && [INTEREST_CODE, TAX_CODE, PENALTY_CODE].contains(&code)
}

/// Returns a line's value date. Charges are debited after a period's interest and count in the next period.
fn default_value_date(deposit: &Deposit, line: &StatementLine, booked_on: Day) -> Day {
    if line.transfer.code.get() != CHARGES_CODE {
        return booked_on;
    }
    let Deposit { terms, opened_on, .. } = deposit;
    let running = RunningDeposit { terms, opened_on: *opened_on, has_lowest_half_months: false };
    running.end_after(booked_on).filter(|end| end.booked_on == booked_on).map_or(booked_on, |end| end.to)
}
