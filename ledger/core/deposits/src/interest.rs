//! The entry points of the complete deposit interest calculation, which yields the postings, total, balance and annual yield.

use crate::annual::{AnnualYield, AverageBalance, DAYS_PER_YEAR};
use crate::flow::BalanceTimeline;
use crate::posting::{InterestPosting, PostingKind};
use crate::settle::{DepositPostings, WithdrawalSource, calculate_postings, early_withdrawal_movement};
use crate::status::DepositStatus;
use crate::terms::{Backdated, Compounding, Deposit, Movement, ReversedPayment};
use fen_terms::Day;
use fen_terms::day_count::whole_months;
use std::borrow::Cow;

/// The interest that a deposit earned.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Interest {
    /// All postings in date order.
    pub postings: Vec<InterestPosting>,
    /// Interest net of clawbacks, before tax and penalties, in minor units.
    pub total_interest: i128,
    /// The balance after all movements and postings, in minor units.
    pub balance: i128,
    /// The annual yield, or `None` if nothing was on deposit.
    pub annual_yield: Option<AnnualYield>,
}

/// Calculates the interest over a deposit's lifetime.
///
/// # Errors
/// Returns the first status that explains why the interest cannot be calculated.
pub fn interest(deposit: &Deposit) -> Result<Interest, DepositStatus> {
    interest_with_reversals(deposit, &[])
}

/// Calculates the interest of a savings deposit whose movements include reversed payments and their
/// reversals. Term deposits treat these as ordinary movements.
///
/// # Errors
/// Same as [`interest()`].
pub fn interest_with_reversals(
    deposit: &Deposit,
    reversals: &[ReversedPayment],
) -> Result<Interest, DepositStatus> {
    deposit.check()?;
    let terms = deposit.terms.with_dated_introductory_rates(deposit.opened_on);
    if let Cow::Owned(terms) = terms {
        return interest_with_reversals(&Deposit { terms, ..deposit.clone() }, reversals);
    }
    let withdrawals = WithdrawalSource::InterestFirst(reversals);
    let DepositPostings { postings: lines, withdrawn_interest: drawn, overdraft_interest } =
        match deposit.terms.backdated {
            Backdated::Rebook => calculate_postings(deposit, &deposit.movements, withdrawals)?,
            Backdated::CorrectNow => postings_with_corrections(deposit, withdrawals)?,
        };
    let total_interest = sum_postings_of_kind(&lines, PostingKind::Interest)
        - sum_postings_of_kind(&lines, PostingKind::TakenBack);
    let part = early_withdrawal_movement(deposit);
    let all_movements: Vec<Movement> = deposit.movements.iter().copied().chain(part).collect();
    let balance = all_movements
        .iter()
        .map(|movement| movement.amount)
        .chain(lines.iter().map(InterestPosting::signed))
        .sum();
    // Withdrawn interest was never part of the principal.
    let drawn = drawn.into_iter().map(|(on, amount)| Movement { on, amount, booked_on: None });
    let flow = BalanceTimeline::from_movements(all_movements.into_iter().chain(drawn));
    let annual_yield = annual_yield(deposit, &flow, total_interest - overdraft_interest);
    Ok(Interest { postings: lines, total_interest, balance, annual_yield })
}

/// Calculates the postings of a deposit whose movements cover only the interest-bearing principal. Intended
/// for ledgers that track non-earning interest separately and have their own rules for backdated entries.
/// Accepts any amounts that a ledger can hold.
///
/// # Errors
/// Returns the first status that explains why the interest cannot be calculated.
pub fn interest_on_principal(deposit: &Deposit) -> Result<Vec<InterestPosting>, DepositStatus> {
    validate_and_calculate_postings(deposit, WithdrawalSource::Principal)
}

/// Calculates the postings from all inflows and outflows. Withdrawals come from non-earning interest first.
///
/// # Errors
/// Same as [`interest_on_principal()`].
pub fn postings_withdrawing_interest_first(
    deposit: &Deposit,
    reversals: &[ReversedPayment],
) -> Result<Vec<InterestPosting>, DepositStatus> {
    validate_and_calculate_postings(deposit, WithdrawalSource::InterestFirst(reversals))
}

fn validate_and_calculate_postings(
    deposit: &Deposit,
    withdrawals: WithdrawalSource<'_>,
) -> Result<Vec<InterestPosting>, DepositStatus> {
    deposit.check_terms()?;
    let terms = deposit.terms.with_dated_introductory_rates(deposit.opened_on);
    if let Cow::Owned(terms) = terms {
        return validate_and_calculate_postings(&Deposit { terms, ..deposit.clone() }, withdrawals);
    }
    Ok(calculate_postings(deposit, &deposit.movements, withdrawals)?.postings)
}

fn sum_postings_of_kind(lines: &[InterestPosting], kind: PostingKind) -> i128 {
    lines.iter().filter(|line| line.what == kind).map(|line| line.amount).sum()
}

/// Returns the postings as they were made when due, plus a correction for the effect of each backdated entry.
fn postings_with_corrections(
    deposit: &Deposit,
    withdrawals: WithdrawalSource<'_>,
) -> Result<DepositPostings, DepositStatus> {
    let postings = |movements: &[Movement]| calculate_postings(deposit, movements, withdrawals);
    let late_booking_day = |movement: &Movement| {
        movement.booked_on.filter(|day| *day > movement.on).map(|day| day.min(deposit.ends_on()))
    };
    let known = |by: Option<Day>| -> Vec<Movement> {
        let is_known = |movement: &&Movement| {
            late_booking_day(movement).is_none_or(|day| by.is_some_and(|by| day <= by))
        };
        deposit.movements.iter().filter(is_known).copied().collect()
    };
    let mut days: Vec<Day> = deposit.movements.iter().filter_map(late_booking_day).collect();
    days.sort_unstable();
    days.dedup();
    let mut lines: Vec<InterestPosting> = Vec::new();
    let mut planned = postings(&known(None))?;
    let mut since = deposit.opened_on;
    for day in days {
        lines.extend(planned.postings.iter().filter(|line| line.on >= since && line.on < day));
        planned = postings(&known(Some(day)))?;
        let due: Vec<InterestPosting> =
            planned.postings.iter().filter(|line| line.on < day).copied().collect();
        let missing = |kind| sum_postings_of_kind(&due, kind) - sum_postings_of_kind(&lines, kind);
        let interest = missing(PostingKind::Interest) - missing(PostingKind::TakenBack);
        let corrections = [
            (PostingKind::Interest, interest.max(0)),
            (PostingKind::TakenBack, interest.min(0).saturating_neg()),
            (PostingKind::Tax, missing(PostingKind::Tax)),
            (PostingKind::Penalty, missing(PostingKind::Penalty)),
        ];
        let corrections = corrections.map(|(kind, amount)| InterestPosting { on: day, what: kind, amount });
        lines.extend(corrections.into_iter().filter(|line| line.amount != 0));
        since = day;
    }
    lines.extend(planned.postings.iter().filter(|line| line.on >= since));
    Ok(DepositPostings { postings: lines, ..planned })
}

/// Calculates the yield under Regulation DD, on the average balance excluding interest. Overdraft charges are
/// excluded. A deposit of more than a year that never compounds and pays out its interest at least annually
/// yields its nominal rate.
fn annual_yield(deposit: &Deposit, flow: &BalanceTimeline, interest: i128) -> Option<AnnualYield> {
    let (from, to) = (deposit.opened_on, deposit.ends_on());
    let days = u32::try_from(from.days_until(to)).ok()?;
    let balance = AverageBalance { daily_balance_sum: flow.balance_days(from, to, 0).try_into().ok()?, days };
    let (months, odd_days, _) = whole_months(from, to);
    let years = u32::try_from(months / 12).ok()?;
    // Whole years count as years regardless of 29 February, unless the day count uses their actual days.
    let is_whole_years = odd_days == 0 && months % 12 == 0 && deposit.terms.day_count.has_exact_years();
    let days = if is_whole_years { years * DAYS_PER_YEAR } else { days };
    let is_paid_out = deposit.terms.compounding == Compounding::None
        && deposit.terms.posting.every.months_per_period().is_some();
    if is_paid_out && years > 0 {
        AnnualYield::simple(interest, balance, days)
    } else if let Some(periods) = partial_period_compounding_frequency(deposit, to) {
        AnnualYield::yield_for_partial_period(interest, balance, periods)
    } else {
        AnnualYield::compound(interest, balance, days)
    }
}

/// Returns the number of compounding periods per year, if a savings deposit is evaluated before its first
/// compounding.
fn partial_period_compounding_frequency(deposit: &Deposit, to: Day) -> Option<u32> {
    let terms = &deposit.terms;
    let is_as_posted = terms.compounding == Compounding::WhenPosted;
    let months =
        if is_as_posted { terms.posting.every.months_per_period() } else { terms.compounding.months() }?;
    let first_end = deposit.opened_on.plus_months(i32::from(months))?;
    (terms.term.is_none() && to < first_end).then_some(12 / u32::from(months))
}
