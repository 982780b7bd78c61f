//! Calculates a deposit's postings when it is held to maturity, withdrawn early, or left after maturity.

use crate::accrual::{EarnedPeriodInterest, RoundingPeriod, simple_interest};
use crate::count::DepositDayCount;
use crate::flow::{BalanceTimeline, NonEarningInterest};
use crate::interval::{DepositInterval, IntervalResult, PostedInterestAndTax, total_withholding_tax};
use crate::posting::{InterestPosting, PostingKind};
use crate::rate::AnnualRate;
use crate::status::DepositStatus;
use crate::terms::{
    AfterMaturity, BalanceRule, Compounding, Deposit, DepositTerms, EarlyWay, EarlyWithdrawalTerms,
    MaturedOn, Movement, PostingEvery, ReversedPayment, Tier,
};
use fen_terms::day_count::whole_months;
use fen_terms::{Day, DayCount, Money};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The funds from which withdrawals are taken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WithdrawalSource<'a> {
    /// Withdrawals come from paid non-earning interest first, then from the principal. For savings, reversed payments
    /// come from neither.
    InterestFirst(&'a [ReversedPayment]),
    /// Withdrawals come from the principal. The ledger has already separated out the interest.
    Principal,
    /// Withdrawals come from the principal and are rejected if they exceed it. Used before behaviour version 5.
    PrincipalOnly,
}

impl WithdrawalSource<'_> {
    fn balance_timeline(self, movements: &[Movement]) -> BalanceTimeline {
        match self {
            Self::InterestFirst(reversals) => {
                BalanceTimeline::allowing_interest_withdrawals(movements, reversals)
            }
            Self::Principal | Self::PrincipalOnly => {
                BalanceTimeline::from_movements(movements.iter().copied())
            }
        }
    }
}

/// The calculated postings of a deposit.
#[derive(Default, Debug)]
pub(crate) struct DepositPostings {
    /// All postings in date order.
    pub(crate) postings: Vec<InterestPosting>,
    /// The parts of withdrawals that came from paid interest, in date order.
    pub(crate) withdrawn_interest: Vec<(Day, i128)>,
    /// The overdraft interest included in the total. Never positive.
    pub(crate) overdraft_interest: i128,
}

fn total_overdraft_interest(postings: &[PostedInterestAndTax]) -> i128 {
    postings.iter().map(|posted| posted.interest.overdraft_interest).sum()
}

/// Returns the postings that result from these movements.
pub(crate) fn calculate_postings(
    deposit: &Deposit,
    movements: &[Movement],
    withdrawals: WithdrawalSource<'_>,
) -> Result<DepositPostings, DepositStatus> {
    let ends_on = deposit.ends_on();
    // Early withdrawal terms may also apply to savings, which never mature.
    let no_maturity = deposit.terms.early.map(|_| Day::MAX);
    let Some(matures_on) = deposit.matures_on().or(no_maturity) else {
        let flow = withdrawals.balance_timeline(movements);
        let result = calculate_interval(&deposit.terms, &flow, deposit.opened_on, ends_on, true)?;
        return Ok(DepositPostings {
            postings: to_nonzero_postings(&result.postings),
            overdraft_interest: total_overdraft_interest(&result.postings),
            withdrawn_interest: result.non_earning_interest.withdrawn_interest,
        });
    };
    let mut term = TermDepositCalculator::calculate(deposit, movements, matures_on, withdrawals)?;
    if let Some(after) = deposit.terms.after_maturity.filter(|_| ends_on > matures_on) {
        let terms = terms_after_maturity(&deposit.terms, after);
        let result =
            term.interval_after_maturity(after, &terms, (matures_on, ends_on)).calculate_postings()?;
        term.postings.extend(to_nonzero_postings(&result.postings));
        term.withdrawn_interest.extend(result.non_earning_interest.withdrawn_interest);
    }
    Ok(DepositPostings {
        postings: term.postings,
        withdrawn_interest: term.withdrawn_interest,
        overdraft_interest: term.overdraft_interest,
    })
}

/// Nets the movements of each day.
fn net_movements_by_day(movements: &[Movement]) -> Vec<Movement> {
    let mut sums: BTreeMap<Day, i128> = BTreeMap::new();
    for movement in movements {
        *sums.entry(movement.on).or_default() += movement.amount;
    }
    sums.into_iter().map(|(on, amount)| Movement { on, amount, booked_on: None }).collect()
}

/// An early withdrawal from a term deposit. No amount means the full balance.
struct EarlyWithdrawal {
    withdrawn_on: Day,
    amount: Option<i128>,
}

/// Separates ordinary movements from early withdrawals, in date order.
fn split_early_withdrawals(
    deposit: &Deposit,
    movements: &[Movement],
    until: Day,
    matures_on: Day,
) -> (Vec<Movement>, Vec<EarlyWithdrawal>) {
    let Some(early) = deposit.terms.early else { return (movements.to_vec(), Vec::new()) };
    let part = early.part.map(|part| i128::try_from(part.get()).unwrap_or(i128::MAX));
    let mut containing_withdrawal =
        part.and_then(|part| find_withdrawal_covering_early_amount(deposit, part));
    let mut early_withdrawals: Vec<EarlyWithdrawal> = Vec::new();
    let mut ordinary: Vec<Movement> = Vec::with_capacity(movements.len());
    for movement in movements {
        if movement.amount >= 0 || movement.on >= until {
            ordinary.push(*movement);
            continue;
        }
        let withdrawn = movement.amount.saturating_neg();
        let early_amount = match part {
            Some(part)
                if containing_withdrawal
                    .take_if(|containing_withdrawal| containing_withdrawal == movement)
                    .is_some() =>
            {
                part
            }
            Some(_) | None => withdrawn,
        };
        early_withdrawals.push(EarlyWithdrawal { withdrawn_on: movement.on, amount: Some(early_amount) });
        if early_amount < withdrawn {
            ordinary.push(Movement { amount: early_amount - withdrawn, ..*movement });
        }
    }
    if let Some(separate_part) = early_withdrawal_movement(deposit) {
        if separate_part.on < matures_on {
            early_withdrawals.push(EarlyWithdrawal {
                withdrawn_on: separate_part.on,
                amount: Some(separate_part.amount.saturating_neg()),
            });
        }
    } else if part.is_none() {
        // A term deposit that ends early is withdrawn on that date. For savings, the closure must be
        // explicit.
        let is_closed =
            deposit.closed_on.is_some() || (deposit.terms.term.is_some() && early_withdrawals.is_empty());
        if until < matures_on && is_closed {
            early_withdrawals.push(EarlyWithdrawal { withdrawn_on: until, amount: None });
        }
    }
    early_withdrawals.sort_by_key(|early_withdrawals| early_withdrawals.withdrawn_on);
    // Merge withdrawals on the same day.
    early_withdrawals.dedup_by(|later, earlier| {
        let both = earlier.amount.zip(later.amount).filter(|_| earlier.withdrawn_on == later.withdrawn_on);
        earlier.amount = both.map(|(one, other)| one + other).or(earlier.amount);
        both.is_some()
    });
    (ordinary, early_withdrawals)
}

/// Returns the withdrawal that contains the specified early part: the one on `closed_on`, or the first that
/// is large enough if no date is given. Any excess over the part is penalty-free, like the 2,000 per month on
/// a German savings book.
fn find_withdrawal_covering_early_amount(deposit: &Deposit, part: i128) -> Option<Movement> {
    let contains_part = |movement: &&Movement| {
        movement.amount <= part.saturating_neg() && deposit.closed_on.is_none_or(|day| day == movement.on)
    };
    deposit.movements.iter().find(contains_part).copied()
}

/// Returns the specified early withdrawal amount as a movement, unless the movements already include it.
pub(crate) fn early_withdrawal_movement(deposit: &Deposit) -> Option<Movement> {
    let part = i128::try_from(deposit.terms.early?.part?.get()).unwrap_or(i128::MAX);
    let on = deposit.closed_on.unwrap_or(deposit.through);
    let is_separate = find_withdrawal_covering_early_amount(deposit, part).is_none();
    is_separate.then_some(Movement { on, amount: part.saturating_neg(), booked_on: None })
}

fn calculate_interval(
    terms: &DepositTerms,
    flow: &BalanceTimeline,
    from: Day,
    until: Day,
    settles: bool,
) -> Result<IntervalResult, DepositStatus> {
    new_deposit_interval(terms, flow, (from, until), settles).calculate_postings()
}

fn new_deposit_interval<'a>(
    terms: &'a DepositTerms,
    balance_timeline: &'a BalanceTimeline,
    (from, until): (Day, Day),
    posts_interest_at_end: bool,
) -> DepositInterval<'a> {
    DepositInterval {
        terms,
        balance_timeline,
        from,
        until,
        capitalised_interest: 0,
        posts_interest_at_end,
        non_earning_interest: NonEarningInterest::default(),
    }
}

/// Returns the total interest of the postings before a day.
fn interest_posted_before(postings: &[PostedInterestAndTax], day: Option<Day>) -> i128 {
    let before = postings.iter().filter(|posted| day.is_none_or(|day| posted.posted_on < day));
    before.map(|posted| posted.interest.credit_interest + posted.interest.overdraft_interest).sum()
}

/// An interval of a term deposit with no early withdrawal.
pub(crate) struct IntervalBetweenEarlyWithdrawals {
    /// The balances, as if the amounts withdrawn earlier had never been deposited.
    balance_timeline: BalanceTimeline,
    /// The date range of the interval's postings. The last interval is open-ended.
    date_range: (Day, Option<Day>),
    /// The early withdrawal that ends the interval.
    ending_withdrawal: Option<EarlyWithdrawnAmount>,
}

/// An amount that was withdrawn early.
pub(crate) struct EarlyWithdrawnAmount {
    balance_timeline: BalanceTimeline,
    /// The withdrawal date.
    pub(crate) withdrawn_on: Day,
    /// The amount withdrawn.
    pub(crate) amount: i128,
    /// The interest already posted on the amount withdrawn.
    pub(crate) interest_posted: i128,
}

/// The calculation state of a term deposit up to maturity.
pub(crate) struct TermDepositCalculator<'a> {
    deposit: &'a Deposit,
    /// The maturity date, or the deposit's end date if that is earlier.
    end_date: Day,
    posts_interest_at_end: bool,
    /// The balances still on deposit, as if the rest had never been deposited.
    balance_timeline: BalanceTimeline,
    postings: Vec<InterestPosting>,
    withdrawn_interest: Vec<(Day, i128)>,
    /// Paid interest that does not earn interest.
    non_earning_interest: NonEarningInterest,
    overdraft_interest: i128,
    intervals: Vec<IntervalBetweenEarlyWithdrawals>,
}

impl<'a> TermDepositCalculator<'a> {
    /// Calculates the deposit's whole term.
    pub(crate) fn calculate(
        deposit: &'a Deposit,
        movements: &[Movement],
        matures_on: Day,
        withdrawals: WithdrawalSource<'_>,
    ) -> Result<Self, DepositStatus> {
        let withdrawals = match withdrawals {
            WithdrawalSource::InterestFirst(_) => WithdrawalSource::InterestFirst(&[]),
            WithdrawalSource::Principal | WithdrawalSource::PrincipalOnly => withdrawals,
        };
        let ends_on = deposit.ends_on();
        let end_date = ends_on.min(matures_on);
        // A partial early withdrawal amount (`early.part`) belongs to a single withdrawal. Older behaviour versions keep
        // their original treatment.
        let keeps_movements_separate = deposit.terms.early.is_some_and(|early| early.part.is_some())
            || withdrawals == WithdrawalSource::PrincipalOnly;
        let movements = if keeps_movements_separate {
            Cow::Borrowed(movements)
        } else {
            Cow::Owned(net_movements_by_day(movements))
        };
        let (ordinary, early_withdrawals) =
            split_early_withdrawals(deposit, &movements, end_date, matures_on);
        // After a partial withdrawal from a term deposit, the rest continues to earn until maturity.
        let keeps_earning = deposit.terms.term.is_some() && deposit.terms.early.is_some();
        let is_fully_withdrawn =
            early_withdrawals.last().is_some_and(|withdrawal| withdrawal.amount.is_none());
        let mut term = TermDepositCalculator {
            deposit,
            end_date,
            posts_interest_at_end: end_date == matures_on || is_fully_withdrawn || !keeps_earning,
            balance_timeline: withdrawals.balance_timeline(&ordinary),
            postings: Vec::new(),
            withdrawn_interest: Vec::new(),
            non_earning_interest: NonEarningInterest::default(),
            overdraft_interest: 0,
            intervals: Vec::new(),
        };
        term.calculate_to_maturity(&early_withdrawals, withdrawals)?;
        Ok(term)
    }

    /// Calculates up to maturity, or to the end date if that comes first.
    fn calculate_to_maturity(
        &mut self,
        early_withdrawals: &[EarlyWithdrawal],
        withdrawals: WithdrawalSource<'_>,
    ) -> Result<(), DepositStatus> {
        let opened_on = self.deposit.opened_on;
        let terms = &self.deposit.terms;
        // A partial early withdrawal amount (`early.part`) always comes from the principal.
        let withdraws_interest_first = matches!(withdrawals, WithdrawalSource::InterestFirst(_))
            && terms.compounding == Compounding::None
            && terms.early.is_none_or(|early| early.part.is_none());
        let run_on = |balance_timeline: &BalanceTimeline, settles| {
            calculate_interval(terms, balance_timeline, opened_on, self.end_date, settles)
        };
        let mut planned = run_on(&self.balance_timeline, self.posts_interest_at_end)?;
        let (mut since, mut paid) = (opened_on, NonEarningInterest::default());
        for withdrawal in early_withdrawals {
            let posted = planned
                .postings
                .iter()
                .filter(|posted| posted.posted_on >= since && posted.posted_on < withdrawal.withdrawn_on);
            if withdraws_interest_first {
                posted
                    .clone()
                    .for_each(|posted| paid.book_net_interest(posted.posted_on, posted.net_amount()));
            }
            self.postings.extend(iter_posting_lines(posted));
            let withdrawn_interest = withdrawal
                .amount
                .filter(|_| withdraws_interest_first)
                .map_or(0, |amount| paid.withdraw_from_interest(withdrawal.withdrawn_on, amount));
            let balance = self.balance_timeline.balance_on(
                withdrawal.withdrawn_on.plus_days(-1).unwrap_or(withdrawal.withdrawn_on).max(opened_on),
            );
            let mut amount = withdrawal.amount.map_or(balance, |amount| amount - withdrawn_interest);
            if amount > balance {
                // Any amount beyond the principal is paid interest that has compounded.
                let paid = match withdrawals {
                    WithdrawalSource::InterestFirst(_) => {
                        self.postings.iter().map(InterestPosting::signed).sum()
                    }
                    WithdrawalSource::Principal => i128::MAX,
                    WithdrawalSource::PrincipalOnly => 0,
                };
                if amount - balance > paid {
                    return Err(DepositStatus::PartTooLarge);
                }
                amount = balance;
            }
            let date_range = (since, Some(withdrawal.withdrawn_on));
            since = withdrawal.withdrawn_on;
            if amount == 0 && withdrawal.amount.is_some() {
                self.intervals.push(IntervalBetweenEarlyWithdrawals {
                    balance_timeline: self.balance_timeline.clone(),
                    date_range,
                    ending_withdrawal: None,
                });
                continue;
            }
            // A full withdrawal covers everything that was ever on deposit.
            let cut = if withdrawal.amount.is_some() { amount } else { i128::MAX };
            let (ending_withdrawal, rest) = self.balance_timeline.split_at_amount(cut);
            let planned_rest = run_on(&rest, self.posts_interest_at_end)?;
            let before = interest_posted_before(&planned.postings, Some(withdrawal.withdrawn_on))
                - interest_posted_before(&planned_rest.postings, Some(withdrawal.withdrawn_on));
            let settled = settle_early_withdrawal(
                self.deposit,
                &ending_withdrawal,
                withdrawal.withdrawn_on,
                amount,
                before,
            )?;
            if withdraws_interest_first {
                paid.book_net_interest(
                    withdrawal.withdrawn_on,
                    settled.iter().map(InterestPosting::signed).sum(),
                );
            }
            self.postings.extend(settled);
            planned = planned_rest;
            let balance_timeline = core::mem::replace(&mut self.balance_timeline, rest);
            let ending_withdrawal = Some(EarlyWithdrawnAmount {
                balance_timeline: ending_withdrawal,
                withdrawn_on: withdrawal.withdrawn_on,
                amount,
                interest_posted: before,
            });
            self.intervals.push(IntervalBetweenEarlyWithdrawals {
                balance_timeline,
                date_range,
                ending_withdrawal,
            });
        }
        let rest = planned.postings.iter().filter(|posted| posted.posted_on >= since);
        if withdraws_interest_first && !early_withdrawals.is_empty() {
            rest.clone().for_each(|posted| paid.book_net_interest(posted.posted_on, posted.net_amount()));
        }
        self.postings.extend(iter_posting_lines(rest));
        self.postings.sort_by_key(|line| line.on);
        self.overdraft_interest = total_overdraft_interest(&planned.postings);
        if early_withdrawals.last().is_none_or(|withdrawal| withdrawal.amount.is_some()) {
            self.intervals.push(IntervalBetweenEarlyWithdrawals {
                balance_timeline: self.balance_timeline.clone(),
                date_range: (since, None),
                ending_withdrawal: None,
            });
        }
        let mut paid = if early_withdrawals.is_empty() {
            planned.non_earning_interest
        } else {
            paid.rebased(&planned.balance_timeline, self.end_date)
        };
        self.withdrawn_interest = core::mem::take(&mut paid.withdrawn_interest);
        (self.balance_timeline, self.non_earning_interest) = (planned.balance_timeline, paid);
        Ok(())
    }

    /// Returns the interval after maturity, under [`terms_after_maturity`]: simple interest, posted at the end.
    fn interval_after_maturity<'l>(
        &'l self,
        after_maturity: AfterMaturity,
        terms: &'l DepositTerms,
        days: (Day, Day),
    ) -> DepositInterval<'l> {
        let withdrawn_interest: i128 = self.withdrawn_interest.iter().map(|(_, amount)| *amount).sum();
        let non_earning_interest = self.non_earning_interest.clone();
        let (capitalised_interest, non_earning_interest) = match after_maturity.on {
            MaturedOn::Deposit => (0, non_earning_interest),
            // Posted interest also earns interest after maturity, so it is added to the principal.
            MaturedOn::DepositAndInterest => (
                self.postings.iter().map(InterestPosting::signed).sum::<i128>() - withdrawn_interest,
                non_earning_interest.capitalised(),
            ),
        };
        DepositInterval {
            capitalised_interest,
            non_earning_interest,
            ..new_deposit_interval(terms, &self.balance_timeline, days, true)
        }
    }
}

/// Returns the terms for a deposit that remains after maturity: those of a current account, counting actual
/// days.
fn terms_after_maturity(terms: &DepositTerms, after: AfterMaturity) -> DepositTerms {
    let day_count = match terms.day_count {
        DepositDayCount::Months => DepositDayCount::Days(DayCount::Actual360),
        other @ DepositDayCount::Days(_) => other,
    };
    DepositTerms {
        day_count,
        tiers: vec![Tier { above: Money::ZERO, annual_rate: after.annual_rate }],
        changes: Vec::new(),
        balance: BalanceRule::EndOfDay,
        compounding: Compounding::None,
        posting: crate::terms::InterestPostingSchedule {
            every: PostingEvery::End,
            last_day: None,
            booked: None,
        },
        ..terms.clone()
    }
}

/// A callback that receives a period and its posting, along with the early withdrawal that it belongs to, if
/// any.
pub(crate) type PeriodVisitor<'a> = &'a mut dyn FnMut(
    Option<&EarlyWithdrawnAmount>,
    &RoundingPeriod<'_>,
    &PostedInterestAndTax,
) -> Result<(), DepositStatus>;

/// Visits each period of a deposit by value date, in posting order. Amounts withdrawn early have their own
/// periods under the early withdrawal terms.
pub(crate) fn visit_interest_periods(
    deposit: &Deposit,
    reversals: &[ReversedPayment],
    visit: PeriodVisitor<'_>,
) -> Result<(), DepositStatus> {
    let (opened_on, ends_on) = (deposit.opened_on, deposit.ends_on());
    let Some(matures_on) = deposit.matures_on().or(deposit.terms.early.map(|_| Day::MAX)) else {
        let balance_timeline = BalanceTimeline::allowing_interest_withdrawals(&deposit.movements, reversals);
        new_deposit_interval(&deposit.terms, &balance_timeline, (opened_on, ends_on), true)
            .calculate_postings_with(&mut |period, posted| visit(None, period, posted))?;
        return Ok(());
    };
    let term = TermDepositCalculator::calculate(
        deposit,
        &deposit.movements,
        matures_on,
        WithdrawalSource::InterestFirst(&[]),
    )?;
    for IntervalBetweenEarlyWithdrawals { balance_timeline, date_range: (since, end), ending_withdrawal } in
        &term.intervals
    {
        new_deposit_interval(
            &deposit.terms,
            balance_timeline,
            (opened_on, term.end_date),
            term.posts_interest_at_end,
        )
        .calculate_postings_with(&mut |period, posted| {
            let is_in_stage = posted.posted_on >= *since && end.is_none_or(|end| posted.posted_on < end);
            if is_in_stage { visit(None, period, posted) } else { Ok(()) }
        })?;
        if let (Some(ending_withdrawal), Some(early)) = (ending_withdrawal, deposit.terms.early) {
            let terms =
                early_withdrawal_terms(&deposit.terms, early, opened_on, ending_withdrawal.withdrawn_on);
            new_deposit_interval(
                &terms,
                &ending_withdrawal.balance_timeline,
                (opened_on, ending_withdrawal.withdrawn_on),
                true,
            )
            .calculate_postings_with(&mut |period, posted| visit(Some(ending_withdrawal), period, posted))?;
        }
    }
    if let Some(after) = deposit.terms.after_maturity.filter(|_| ends_on > matures_on) {
        let terms = terms_after_maturity(&deposit.terms, after);
        term.interval_after_maturity(after, &terms, (matures_on, ends_on))
            .calculate_postings_with(&mut |period, posted| visit(None, period, posted))?;
    }
    Ok(())
}

/// Returns the postings for an early withdrawal on which `before` has already been posted as interest.
fn settle_early_withdrawal(
    deposit: &Deposit,
    part: &BalanceTimeline,
    on: Day,
    amount: i128,
    before: i128,
) -> Result<Vec<InterestPosting>, DepositStatus> {
    let Some(early) = deposit.terms.early else { return Ok(Vec::new()) };
    let terms = early_withdrawal_terms(&deposit.terms, early, deposit.opened_on, on);
    let earned = interest_posted_before(
        &calculate_interval(&terms, part, deposit.opened_on, on, true)?.postings,
        None,
    );
    let difference = earned - before;
    let tax = total_withholding_tax(&deposit.terms, difference).ok_or(DepositStatus::AmountTooLarge)?;
    let penalty = forfeited_interest(deposit, early, on, amount)?;
    let interest = InterestPosting { on, what: PostingKind::Interest, amount: difference.max(0) };
    let clawback =
        InterestPosting { on, what: PostingKind::TakenBack, amount: difference.min(0).saturating_neg() };
    let tax = InterestPosting { on, what: PostingKind::Tax, amount: tax };
    let penalty = InterestPosting { on, what: PostingKind::Penalty, amount: penalty };
    Ok([interest, clawback, tax, penalty].into_iter().filter(|line| line.amount != 0).collect())
}

/// Returns the terms that apply to the time that an early withdrawal was held.
fn early_withdrawal_terms(
    terms: &DepositTerms,
    early: EarlyWithdrawalTerms,
    opened_on: Day,
    on: Day,
) -> DepositTerms {
    let mut terms = terms.clone();
    let annual_rate = match early.way {
        EarlyWay::LostDays => return terms,
        EarlyWay::OtherRate | EarlyWay::RateCut => early.annual_rate,
        EarlyWay::RateOfTimeHeld => {
            let months = whole_months(opened_on, on).0;
            let reached = terms.held_rates.iter().rfind(|held| u64::from(held.months) <= months);
            reached.map(|held| held.annual_rate).or(early.annual_rate).or(Some(AnnualRate::ZERO))
        }
    };
    if let Some(annual_rate) = annual_rate {
        terms.tiers = vec![Tier { above: Money::ZERO, annual_rate }];
        terms.changes = Vec::new();
    }
    let changed = terms.changes.iter_mut().flat_map(|change| &mut change.tiers);
    for tier in terms.tiers.iter_mut().chain(changed) {
        tier.annual_rate = tier.annual_rate.cut(early.less);
    }
    terms
}

/// Returns the penalty on an early withdrawal: simple interest for the forfeited days.
fn forfeited_interest(
    deposit: &Deposit,
    early: EarlyWithdrawalTerms,
    on: Day,
    amount: i128,
) -> Result<i128, DepositStatus> {
    if early.way != EarlyWay::LostDays {
        return Ok(0);
    }
    let mut terms = DepositTerms { minimum: None, ..deposit.terms.clone() };
    if let Some(annual_rate) = early.annual_rate {
        terms.tiers = vec![Tier { above: Money::ZERO, annual_rate }];
        terms.changes = Vec::new();
    }
    let ticks = terms.effective_day_count().days_to_ticks(early.days);
    simple_interest(&terms, amount, on, ticks).ok_or(DepositStatus::AmountTooLarge)
}

fn to_nonzero_postings(postings: &[PostedInterestAndTax]) -> Vec<InterestPosting> {
    iter_posting_lines(postings.iter()).collect()
}

/// Converts interest results to posting lines, omitting zero amounts.
fn iter_posting_lines<'p>(
    postings: impl Iterator<Item = &'p PostedInterestAndTax>,
) -> impl Iterator<Item = InterestPosting> {
    let lines = postings.flat_map(|posted| {
        let PostedInterestAndTax {
            posted_on: on,
            interest: EarnedPeriodInterest { credit_interest, overdraft_interest },
            tax,
        } = *posted;
        [
            InterestPosting { on, what: PostingKind::Interest, amount: credit_interest },
            InterestPosting { on, what: PostingKind::Interest, amount: overdraft_interest },
            InterestPosting { on, what: PostingKind::Tax, amount: tax },
        ]
    });
    lines.filter(|line| line.amount != 0)
}
