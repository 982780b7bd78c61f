//! Accrued but unbilled interest, aggregated over all loans of a product.
//!
//! A loan's accrual is an [`UnbilledAccrual`]: a balance that accrues a fixed amount per tick from a given day (the
//! principal of the current period or, if interest is fixed at origination, that interest), less any interest
//! recognised in advance. A tick is the unit in which a `fen_terms::Clock` counts days. Loans with the same rate and
//! clock form one entry of [`ProductUnbilledInterest`], which stores the sum of their balances and the sum of
//! each balance times its starting tick. The interest of all these loans on any day is thus one exact multiplication,
//! rounded once per product, half to even. The cost of a day is proportional to the number of rates, not of loans.
//!
//! Loans enter, change and leave their entry with the events and scheduled day-end processing that change their
//! positions. Day-end posts the difference from the previous day as accrued interest against interest income.
//! When an instalment is billed, its loan restarts from zero on the due date, so the receivable replaces the
//! accrual. Between day-ends the account reflects the last day-end. An event that changes what its loan had
//! earned by then (a settlement, a backdated draw, a write-off) also posts that difference, so that no
//! interest is recognised twice.
//!
//! **Invariants.** The entries equal the sum of every loan's accrual, as derived from its record or its fold;
//! the audit recalculates them. An entry whose sums are zero is removed. Loans that are non-accrual, written
//! off, sold or settled are in no entry. Amounts are below 2^80, ticks below 2^27 and loans fewer than 2^32,
//! so no sum overflows 128 bits. **Out of scope.** Penalty interest and late fees, which are charged daily
//! and are part of the positions. Tested in the book's `tests/compact.rs` (compact states against the fold) and
//! `tests/loan_model` (against a day-by-day model).

use crate::contract::InterestOn;
use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::position::classify;
use crate::product::{Funder, Product};
use crate::row::{RowKind, ScheduleRow};
use crate::share::bank_share;
use fen_primitives::behaviour::Behaviour;
use fen_primitives::layout;
use fen_terms::{Accruing, Day, RoundingMode, TickRate};
use num_bigint::BigInt;
use num_integer::Integer;
use num_rational::BigRational;
use num_traits::Zero;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A balance that accrues interest from a given day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct AccruingBalance {
    pub(crate) rate: TickRate,
    pub(crate) amount: Money,
    pub(crate) accrues_from: Day,
}

/// A loan's unbilled accrual, valid until the loan next changes.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct UnbilledAccrual {
    /// The first accruing balance. Few loans have more than one.
    first_balance: Option<AccruingBalance>,
    additional_balances: Vec<AccruingBalance>,
    /// Interest recognised before it accrued.
    recognised_early: Money,
}

impl UnbilledAccrual {
    /// Creates an accrual with a single balance.
    pub(crate) fn from_balance(balance: AccruingBalance, recognised_early: Money) -> Self {
        Self { first_balance: Some(balance), additional_balances: Vec::new(), recognised_early }
    }

    fn push(&mut self, balance: AccruingBalance) {
        if self.first_balance.is_none() {
            self.first_balance = Some(balance);
        } else {
            self.additional_balances.push(balance);
        }
    }

    /// Reduces the accrual of a funded loan to the bank's share. `recognised` is the interest recognised so
    /// far.
    fn retain_bank_share(&mut self, recognised: Money, funders: &[Funder]) {
        for balance in self.first_balance.iter_mut().chain(&mut self.additional_balances) {
            balance.amount = bank_share(balance.amount, funders);
        }
        self.recognised_early =
            bank_share(recognised, funders) - bank_share(recognised - self.recognised_early, funders);
    }

    fn accruing_balances(&self) -> impl Iterator<Item = &AccruingBalance> {
        self.first_balance.iter().chain(&self.additional_balances)
    }

    /// Returns the accrual without the balances that start after `day`, if their sum is positive, because they would
    /// count as negative interest on `day`. Such balances result from an event whose own day bears interest. If they
    /// reduce the principal, they are kept, and represent that day's interest on the repaid amount.
    pub fn without_balances_starting_after(&self, day: Day, behaviour: Behaviour) -> Cow<'_, Self> {
        let starts_later: Money = self
            .accruing_balances()
            .filter(|balance| balance.accrues_from > day)
            .map(|balance| balance.amount)
            .sum();
        if !starts_later.is_positive() || !behaviour.accrues_nothing_before_period_starts() {
            return Cow::Borrowed(self);
        }
        let mut started = Self { recognised_early: self.recognised_early, ..Self::default() };
        for balance in self.accruing_balances().filter(|balance| balance.accrues_from <= day) {
            started.push(*balance);
        }
        Cow::Owned(started)
    }

    /// Returns whether nothing had accrued or been recognised in advance at the start of a day.
    fn is_zero_on(&self, day: Day) -> bool {
        self.recognised_early.is_zero() && self.accruing_balances().all(|balance| balance.accrues_from == day)
    }
}

/// The aggregate of the loans with the same rate and the same way of counting days as ticks.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct SameRateAccrualGroup {
    /// The sum of the accruing balances.
    pub(crate) balance_sum: i128,
    /// The sum of each balance times its starting tick.
    pub(crate) balance_start_tick_sum: i128,
}

/// The unbilled interest of a product's loans.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ProductUnbilledInterest {
    /// The accruing balances, grouped by their rate.
    pub groups_by_rate: BTreeMap<TickRate, SameRateAccrualGroup>,
    /// Interest recognised before it accrued.
    pub recognised_early: Money,
    /// The product's unbilled interest that has been posted to the general ledger.
    pub posted: Money,
    /// The additional unbilled interest posted for loans that have moved to another shard.
    pub posted_for_moved_loans: Money,
}

impl ProductUnbilledInterest {
    /// Returns whether nothing is accruing and nothing is posted.
    #[inline]
    pub fn is_idle(&self) -> bool {
        self.groups_by_rate.is_empty() && self.recognised_early.is_zero() && self.posted.is_zero()
    }

    /// Replaces a loan's accrual `before` with `after`.
    pub fn replace_accrual(&mut self, before: &UnbilledAccrual, after: &UnbilledAccrual) {
        if before == after {
            return;
        }
        for balance in before.accruing_balances() {
            self.add_balance(balance, -1);
        }
        for balance in after.accruing_balances() {
            self.add_balance(balance, 1);
        }
        self.recognised_early += after.recognised_early - before.recognised_early;
    }

    /// Merges the accruals of other loans.
    #[inline]
    pub fn merge(&mut self, other: &Self) {
        for (rate, line) in &other.groups_by_rate {
            self.add_to_rate_group(*rate, *line);
        }
        self.recognised_early += other.recognised_early;
    }

    /// Returns the change in the total as of a day, rounded to the fen, if a loan's accrual changes from
    /// `before` to `after`.
    pub fn total_change_if_replaced(
        &self,
        before: &UnbilledAccrual,
        after: &UnbilledAccrual,
        day: Day,
    ) -> Money {
        let is_equivalent = before == after || (before.is_zero_on(day) && after.is_zero_on(day));
        if is_equivalent {
            return Money::ZERO;
        }
        let mut changed = self.clone();
        changed.replace_accrual(before, after);
        changed.accrued_as_of(day) - self.accrued_as_of(day)
    }

    fn add_balance(&mut self, balance: &AccruingBalance, sign: i128) {
        if balance.amount.is_zero() || balance.rate.numerator == 0 {
            return;
        }
        let start_tick = i128::from(balance.rate.clock.at(balance.accrues_from));
        let signed_sum = balance.amount.get().checked_mul(sign);
        let balance_start_tick_sum = signed_sum.and_then(|signed_sum| signed_sum.checked_mul(start_tick));
        let (Some(signed_sum), Some(balance_start_tick_sum)) = (signed_sum, balance_start_tick_sum) else {
            panic!("sums of money times ticks are bounded")
        };
        self.add_to_rate_group(
            balance.rate,
            SameRateAccrualGroup { balance_sum: signed_sum, balance_start_tick_sum },
        );
    }

    fn add_to_rate_group(&mut self, rate: TickRate, other: SameRateAccrualGroup) {
        let line = self.groups_by_rate.entry(rate).or_default();
        line.balance_sum =
            line.balance_sum.checked_add(other.balance_sum).expect("sums of money are bounded");
        line.balance_start_tick_sum = line
            .balance_start_tick_sum
            .checked_add(other.balance_start_tick_sum)
            .expect("sums of money times ticks are bounded");
        if *line == SameRateAccrualGroup::default() {
            self.groups_by_rate.remove(&rate);
        }
    }

    /// Returns the unbilled interest accrued by the start of a day, less interest recognised in advance,
    /// rounded to the fen.
    #[inline]
    pub fn accrued_as_of(&self, day: Day) -> Money {
        let rounded = self.accrued_in_machine_integers(day);
        debug_assert!(
            rounded.is_none_or(|rounded| rounded == self.accrued_in_big_rationals(day)),
            "both are exact"
        );
        rounded.unwrap_or_else(|| self.accrued_in_big_rationals(day))
    }

    /// Calculates [`Self::accrued_as_of`] over a common denominator, fifty times as fast. Returns `None` on overflow.
    fn accrued_in_machine_integers(&self, day: Day) -> Option<Money> {
        let (mut numerator, mut denominator) = (self.recognised_early.get().checked_neg()?, 1_i128);
        for (rate, line) in &self.groups_by_rate {
            let sum_ticks = line
                .balance_sum
                .checked_mul(i128::from(rate.clock.at(day)))?
                .checked_sub(line.balance_start_tick_sum)?;
            let own_numerator = sum_ticks.checked_mul(i128::try_from(rate.numerator).ok()?)?;
            let own_denominator = i128::try_from(rate.denominator).ok()?;
            let common = denominator.gcd(&own_denominator);
            let (factor, own_factor) =
                (own_denominator.checked_div(common)?, denominator.checked_div(common)?);
            numerator = numerator.checked_mul(factor)?.checked_add(own_numerator.checked_mul(own_factor)?)?;
            denominator = denominator.checked_mul(factor)?;
        }
        let unit = fen_terms::Money::new(1);
        let magnitude =
            RoundingMode::HalfEven.divide(numerator.unsigned_abs(), denominator.unsigned_abs(), unit)?;
        Some(Money::new(i128::try_from(magnitude.get()).ok()?.checked_mul(numerator.signum())?))
    }

    fn accrued_in_big_rationals(&self, day: Day) -> Money {
        let exact = self.exact_accrued_as_of(day);
        let magnitude = if exact < BigRational::zero() { -&exact } else { exact.clone() };
        let rounded = RoundingMode::HalfEven.round(&magnitude, fen_terms::Money::new(1));
        let rounded = crate::conversion::from_schedule_money(
            rounded.expect("interest on bounded principal is bounded"),
        );
        if exact < BigRational::zero() { -rounded } else { rounded }
    }

    /// Returns the unbilled interest accrued by the start of a day, less interest recognised in advance, unrounded.
    #[inline]
    pub fn exact_accrued_as_of(&self, day: Day) -> BigRational {
        let mut exact = -crate::rational::money_to_rational(self.recognised_early);
        for (rate, line) in &self.groups_by_rate {
            let per_tick = BigRational::new(BigInt::from(rate.numerator), BigInt::from(rate.denominator));
            exact += (to_rational(line.balance_sum) * to_rational(rate.clock.at(day))
                - to_rational(line.balance_start_tick_sum))
                * per_tick;
        }
        exact
    }
}

fn to_rational(number: impl Into<BigInt>) -> BigRational {
    BigRational::from_integer(number.into())
}

impl LoanLifecycle<'_> {
    /// Returns the loan's unbilled accrual as of a day.
    pub fn unbilled_accrual(&self, product: &Product, as_of: Day) -> UnbilledAccrual {
        let is_derecognised =
            self.written_off_on.is_some() || self.charged_off.is_some() || self.sold.is_some();
        let is_settled = self.is_settled_early || !self.outstanding().total().is_positive();
        if is_derecognised || (!is_settled && classify(self, product, as_of).is_non_accrual) {
            return UnbilledAccrual::default();
        }
        let is_shared = !product.funders.is_empty() && self.posting_behaviour.separates_funder_interest();
        let mut unbilled = if is_settled {
            self.unbilled_subsidy(as_of)
        } else {
            self.gross_unbilled_accrual(as_of, is_shared)
        };
        // A payment that ended fixed interest can have left part of the current period's interest unpaid.
        let is_underpaid =
            self.early_settlements.last().is_some_and(|last| last.interest_unpaid.is_positive());
        if self.is_settled_early && is_underpaid && !classify(self, product, as_of).is_non_accrual {
            let future = self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > as_of);
            unbilled.recognised_early -= future.map(|row| row.outstanding().interest).sum::<Money>();
        }
        // Arrears that are held in suspense are a receivable, not an accrual.
        for row in self.rows.iter().filter(|row| row.kind == RowKind::Arrears && row.due_on > as_of) {
            let is_held = self.is_interest_held_in_suspense(row, &product.classes);
            if !is_settled && is_held {
                unbilled.recognised_early += row.due.interest - row.paid.interest - row.waived.interest;
            } else if is_settled
                && !is_held
                && self.posting_behaviour.keeps_settlement_final()
                && !classify(self, product, as_of).is_non_accrual
            {
                // A settled loan has unpaid arrears if a chargeback was restructured.
                unbilled.recognised_early -= row.outstanding().interest;
            }
        }
        if is_shared {
            let recognised = crate::lifecycle::recognition::income_earned_until(self, as_of).interest;
            unbilled.retain_bank_share(recognised, &product.funders);
        }
        unbilled
    }

    /// Returns the unbilled interest accrued before a day, less interest recognised in advance, rounded to
    /// the fen.
    pub(crate) fn unbilled_interest_before(&self, day: Day) -> Money {
        let mut accruals = ProductUnbilledInterest::default();
        accruals.replace_accrual(
            &UnbilledAccrual::default(),
            &self
                .gross_unbilled_accrual(day, false)
                .without_balances_starting_after(day, self.event_behaviour),
        );
        accruals.accrued_as_of(day)
    }

    /// Returns the accrual of a settled loan: the subsidy for the days before the settlement, which is billed
    /// on the next due date.
    fn unbilled_subsidy(&self, as_of: Day) -> UnbilledAccrual {
        let is_accrued = self.posting_behaviour.accrues_subsidy_after_settlement()
            && self.contract.behaviour.settles_on_sufficient_repayment();
        let future = self.rows.iter().filter(|row| is_accrued && row.due_on > as_of);
        UnbilledAccrual {
            recognised_early: -future.map(|row| row.subsidised).sum::<Money>(),
            ..UnbilledAccrual::default()
        }
    }

    /// Returns the balances that accrue in the current periods, for the bank and its funders combined. If
    /// `is_shared` is set, the caller rounds each balance to the bank's share, so the fixed interest of ended
    /// periods is returned as one amount instead of as balances.
    fn gross_unbilled_accrual(&self, as_of: Day, is_shared: bool) -> UnbilledAccrual {
        let mut unbilled = UnbilledAccrual::default();
        let instalments = || self.rows.iter().filter(|row| row.kind == RowKind::Instalment);
        let grace = self.grace_in_instalments();
        if let Some(current) = instalments().position(|row| row.due_on > as_of) {
            // Interest deferred by a grace period is billed with the first instalment after it.
            let schedule_start = self.schedule_start_for(current).prior_instalment_count;
            let is_withheld = current.saturating_sub(schedule_start) <= usize::from(grace.interest);
            let first = if is_withheld { schedule_start } else { current };
            let first_accruing = schedule_start.saturating_add(usize::from(grace.interest_free));
            let accruing = instalments().take(current.saturating_add(1)).skip(first.max(first_accruing));
            for row in accruing {
                let has_ended = row.due_on <= as_of && self.posting_behaviour.honours_interest_grace();
                let is_whole = row.span.is_some() && row.from == row.planned_from && row.from < row.due_on;
                if has_ended && is_whole && is_shared && self.is_interest_fixed() {
                    unbilled.recognised_early -= row.interest_planned;
                } else {
                    self.add_accruing_balances(row, as_of, &mut unbilled);
                }
                if has_ended {
                    unbilled.recognised_early += row.due.interest - row.interest_settled;
                }
            }
        }
        let current = instalments().find(|row| row.due_on > as_of).map(|row| row.key);
        for row in self.rows.iter().filter(|row| row.due_on > as_of) {
            unbilled.recognised_early += row.paid.interest + row.waived.interest - row.interest_settled;
            // Interest carried to later instalments belongs to periods that have not ended. Earlier behaviour
            // versions treated it as earned.
            if Some(row.key) == current || !self.posting_behaviour.bills_deferred_interest_once() {
                unbilled.recognised_early -= row.interest_carried;
            }
            if row.kind == RowKind::Arrears {
                unbilled.recognised_early -= row.due.interest;
            }
        }
        unbilled
    }

    /// Adds the balances that accrue an instalment's interest, each from its first day. A balance that stops
    /// accruing is offset by a negative balance from that day.
    fn add_accruing_balances(&self, row: &ScheduleRow, as_of: Day, unbilled: &mut UnbilledAccrual) {
        let Some(span) = &row.span else { return };
        let mut accruing: Vec<(AccruingBalance, Day)> = Vec::new();
        if self.is_interest_fixed() {
            let rate = TickRate::of_days(row.planned_days());
            accruing.push((
                AccruingBalance { rate, amount: row.interest_planned, accrues_from: row.from },
                row.due_on,
            ));
        } else {
            let actual_until = match self.contract.interest_on {
                InterestOn::Schedule => None,
                InterestOn::Balance => Some(row.due_on),
            };
            let (day_count, accrual) = (self.contract.terms.day_count, self.contract.terms.accrual);
            for (accrues_from, to) in self.constant_balance_intervals(row.from, row.due_on, actual_until) {
                let amount = self.accruing_balance_on(accrues_from, actual_until).clamp_to_non_negative();
                let rate = Accruing { rate: self.rate_on(accrues_from), day_count, accrual }.tick_rate(span);
                match accruing.last_mut() {
                    Some((before, end)) if before.amount == amount && before.rate == rate => *end = to,
                    _ => accruing.push((AccruingBalance { rate, amount, accrues_from }, to)),
                }
            }
        }
        for (balance, end) in accruing {
            unbilled.push(balance);
            if end < row.due_on || row.due_on <= as_of {
                unbilled.push(AccruingBalance { amount: -balance.amount, accrues_from: end, ..balance });
            }
        }
    }
}

layout!(SameRateAccrualGroup { balance_sum, balance_start_tick_sum });
layout!(ProductUnbilledInterest { groups_by_rate, recognised_early, posted; posted_for_moved_loans: Money::ZERO });
