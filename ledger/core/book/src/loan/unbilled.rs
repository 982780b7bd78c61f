//! Interest that was earned and is not billed yet, of all loans of a product together.
//!
//! What a loan earns is [`Unbilled`]: a sum that bears so much for each tick from a day on (its principal in the period
//! that runs, or where interest is fixed at the outset that interest), less what of its interest was recognised before
//! its days had come. Loans with one rate and one clock are one line of [`Accruals`]: the sum of what they owe, and of
//! what they owe times the ticks at which each began. So any day's interest of all of them is one multiplication,
//! exact, and rounded once for the product, half to even; a day costs as much as there are rates, not loans.
//!
//! Loans enter, change and leave their line with the events and the wakings that change their positions. Day-end posts
//! the difference to the day before: accrued interest against interest income. When a bill comes, its loan begins anew
//! with nothing on the due day, so the accrual goes as the receivable comes. Between two day-ends the account stands as
//! of the last one; an event that changes what its loan had earned by then (a settlement, a backdated draw, a write-off)
//! posts that too, so that no interest is income twice.
//!
//! **Invariants.** The lines are the sum over all loans of what each of them is from its record or its fold; the audit
//! adds them up again. A line whose sums are nothing is not kept. Loans in non-accrual, given up, sold or settled are in
//! no line. Money is below 2^80, ticks below 2^27, loans fewer than 2^32: no sum passes 128 bits.
//! **Deliberately absent.** Interest and fees for lateness: they are charged day by day, and in the positions.
//! Tested in `tests/compact.rs` (compact states against the fold) and `tests/loan_model` (against a walk over every day).

use super::accrual;
use super::contract::InterestOn;
use super::lifecycle::LoanLifecycle;
use super::money::Money;
use super::position::classify;
use super::product::{Funder, Product};
use super::row::{Row, RowKind};
use super::share::share;
use crate::behaviour::Behaviour;
use fen_terms::{Accruing, Day, RoundingMode, TickRate};
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::Zero;
use std::collections::BTreeMap;

/// A sum that bears interest from a day on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct AccruingBalance {
    pub(crate) rate: TickRate,
    pub(crate) sum: Money,
    pub(crate) from: Day,
}

/// What a loan earns before it is billed, until its next change.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct Unbilled {
    /// Hardly a loan has more than this.
    balance: Option<AccruingBalance>,
    additional: Vec<AccruingBalance>,
    /// Interest recognised before its days had come.
    recognised_early: Money,
}

impl Unbilled {
    /// Of one sum.
    pub(crate) fn of(balance: AccruingBalance, recognised_early: Money) -> Self {
        Self { balance: Some(balance), additional: Vec::new(), recognised_early }
    }

    fn push(&mut self, balance: AccruingBalance) {
        if self.balance.is_none() {
            self.balance = Some(balance);
        } else {
            self.additional.push(balance);
        }
    }

    /// Leaves the bank's part of what funders have a share in, of which so much interest was recognised.
    fn retain_bank_share(&mut self, recognised: Money, funders: &[Funder]) {
        for balance in self.balance.iter_mut().chain(&mut self.additional) {
            balance.sum = share(balance.sum, funders);
        }
        self.recognised_early = share(recognised, funders) - share(recognised - self.recognised_early, funders);
    }

    fn all(&self) -> impl Iterator<Item = &AccruingBalance> {
        self.balance.iter().chain(&self.additional)
    }

    /// Whether nothing of it was earned, or recognised ahead, when a day began.
    fn is_zero_on(&self, day: Day) -> bool {
        self.recognised_early.is_zero() && self.all().all(|balance| balance.from == day)
    }
}

/// Loans with one rate and one clock.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct AccrualLine {
    /// What bears.
    pub(crate) sum: i128,
    /// Each times the ticks at which it began to.
    pub(crate) ticks: i128,
}

/// The interest of a product's loans that is not billed yet.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct Accruals {
    pub(crate) lines: BTreeMap<TickRate, AccrualLine>,
    /// Interest recognised before its days had come.
    pub(crate) recognised_early: Money,
    /// What of it stands in the general ledger.
    pub(crate) posted: Money,
    /// What else stands there: of loans that another shard has now.
    pub(crate) posted_for_moved_loans: Money,
}

impl Accruals {
    /// Whether nothing runs and nothing is posted.
    pub(crate) fn is_idle(&self) -> bool {
        self.lines.is_empty() && self.recognised_early.is_zero() && self.posted.is_zero()
    }

    /// A loan that was one thing is another.
    pub(crate) fn replace(&mut self, before: &Unbilled, after: &Unbilled) {
        if before == after {
            return;
        }
        for balance in before.all() {
            self.add(balance, -1);
        }
        for balance in after.all() {
            self.add(balance, 1);
        }
        self.recognised_early += after.recognised_early - before.recognised_early;
    }

    /// Adds those of other loans.
    pub(crate) fn include(&mut self, other: &Self) {
        for (rate, line) in &other.lines {
            self.add_line(*rate, *line);
        }
        self.recognised_early += other.recognised_early;
    }

    /// By how much the sums as of a day change, to the fen, when a loan that was one thing is another.
    pub(crate) fn change(&self, before: &Unbilled, after: &Unbilled, day: Day) -> Money {
        let is_equivalent = before == after || (before.is_zero_on(day) && after.is_zero_on(day));
        if is_equivalent {
            return Money::ZERO;
        }
        let mut changed = self.clone();
        changed.replace(before, after);
        changed.as_of(day) - self.as_of(day)
    }

    fn add(&mut self, balance: &AccruingBalance, sign: i128) {
        if balance.sum.is_zero() || balance.rate.numerator == 0 {
            return;
        }
        let start_tick = i128::from(balance.rate.clock.at(balance.from));
        let signed_sum = balance.sum.get().checked_mul(sign);
        let ticks = signed_sum.and_then(|signed_sum| signed_sum.checked_mul(start_tick));
        let (Some(signed_sum), Some(ticks)) = (signed_sum, ticks) else {
            panic!("sums of money times ticks are bounded")
        };
        self.add_line(balance.rate, AccrualLine { sum: signed_sum, ticks });
    }

    fn add_line(&mut self, rate: TickRate, other: AccrualLine) {
        let line = self.lines.entry(rate).or_default();
        line.sum = line.sum.checked_add(other.sum).expect("sums of money are bounded");
        line.ticks = line.ticks.checked_add(other.ticks).expect("sums of money times ticks are bounded");
        if *line == AccrualLine::default() {
            self.lines.remove(&rate);
        }
    }

    /// What was earned before a day began and is not billed, less what was recognised ahead, to the fen.
    pub(crate) fn as_of(&self, day: Day) -> Money {
        let exact = self.exact_as_of(day);
        let magnitude = if exact < BigRational::zero() { -&exact } else { exact.clone() };
        let rounded = RoundingMode::HalfEven.round(&magnitude, fen_terms::Money::new(1));
        let rounded = super::lifecycle::from_terms(rounded.expect("interest on bounded principal is bounded"));
        if exact < BigRational::zero() { -rounded } else { rounded }
    }

    /// The same, exactly.
    pub(crate) fn exact_as_of(&self, day: Day) -> BigRational {
        let mut exact = -accrual::exact(self.recognised_early);
        for (rate, line) in &self.lines {
            let per_tick = BigRational::new(BigInt::from(rate.numerator), BigInt::from(rate.denominator));
            exact += (to_rational(line.sum) * to_rational(rate.clock.at(day)) - to_rational(line.ticks)) * per_tick;
        }
        exact
    }
}

fn to_rational(number: impl Into<BigInt>) -> BigRational {
    BigRational::from_integer(number.into())
}

impl LoanLifecycle<'_> {
    /// What the loan earns as of a day before it is billed.
    pub(crate) fn unbilled(&self, product: &Product, as_of: Day) -> Unbilled {
        let is_derecognised = self.written_off_on.is_some() || self.charged_off.is_some() || self.sold.is_some();
        let is_settled = self.is_settled_early || !self.outstanding().total().is_positive();
        if is_derecognised || is_settled || classify(self, product, as_of).is_non_accrual {
            return Unbilled::default();
        }
        let mut unbilled = self.gross_unbilled(as_of);
        if !product.funders.is_empty() && self.posting_behaviour >= Behaviour::FIFTH {
            let recognised = super::position::earned(self, as_of).interest;
            unbilled.retain_bank_share(recognised, &product.funders);
        }
        unbilled
    }

    /// Interest that the days before a day have earned and no bill has asked for, less what was recognised ahead, to the fen.
    pub(super) fn accrued_by(&self, day: Day) -> Money {
        let mut accruals = Accruals::default();
        accruals.replace(&Unbilled::default(), &self.gross_unbilled(day));
        accruals.as_of(day)
    }

    /// What bears interest in the periods that run, of all parties together.
    fn gross_unbilled(&self, as_of: Day) -> Unbilled {
        let mut unbilled = Unbilled::default();
        let instalments = || self.rows.iter().filter(|row| row.kind == RowKind::Instalment);
        let grace = self.grace_of_instalments();
        if let Some(current) = instalments().position(|row| row.due_on > as_of) {
            // Interest that grace withholds is billed with the first instalment after it.
            let schedule_start = self.schedule_start_for(current).instalments;
            let is_withheld = current.saturating_sub(schedule_start) <= usize::from(grace.interest);
            let first = if is_withheld { schedule_start } else { current };
            let first_accruing = schedule_start.saturating_add(usize::from(grace.interest_free));
            let accruing = instalments().take(current.saturating_add(1)).skip(first.max(first_accruing));
            accruing.for_each(|row| self.add_accruing_balances(row, as_of, &mut unbilled));
        }
        let current = instalments().find(|row| row.due_on > as_of).map(|row| row.key);
        for row in self.rows.iter().filter(|row| row.due_on > as_of) {
            unbilled.recognised_early += row.paid.interest + row.waived.interest - row.interest_settled;
            // What is carried to later instalments is interest of periods that are not over. Earlier rules took it for earned.
            if Some(row.key) == current || self.posting_behaviour < Behaviour::FIFTH {
                unbilled.recognised_early -= row.interest_carried;
            }
            if row.kind == RowKind::Arrears {
                unbilled.recognised_early -= row.due.interest;
            }
        }
        unbilled
    }

    /// Adds the sums that bear the interest of an instalment, each from its first day on; one that bears no more counts
    /// against itself from then on.
    fn add_accruing_balances(&self, row: &Row, as_of: Day, unbilled: &mut Unbilled) {
        let Some(span) = &row.span else { return };
        let mut accruing: Vec<(AccruingBalance, Day)> = Vec::new();
        if self.is_interest_fixed() {
            let rate = TickRate::of_days(row.planned_days());
            accruing.push((AccruingBalance { rate, sum: row.interest_planned, from: row.from }, row.due_on));
        } else {
            let actual_until = match self.contract.interest_on {
                InterestOn::Schedule => None,
                InterestOn::Balance => Some(row.due_on),
            };
            let (day_count, accrual) = (self.contract.terms.day_count, self.contract.terms.accrual);
            for (from, to) in self.intervals(row.from, row.due_on, actual_until) {
                let sum = self.accruing_balance_on(from, actual_until).or_zero();
                let rate = Accruing { rate: self.rate_on(from), day_count, accrual }.tick_rate(span);
                match accruing.last_mut() {
                    Some((before, end)) if before.sum == sum && before.rate == rate => *end = to,
                    _ => accruing.push((AccruingBalance { rate, sum, from }, to)),
                }
            }
        }
        for (balance, end) in accruing {
            unbilled.push(balance);
            if end < row.due_on || row.due_on <= as_of {
                unbilled.push(AccruingBalance { sum: -balance.sum, from: end, ..balance });
            }
        }
    }
}
