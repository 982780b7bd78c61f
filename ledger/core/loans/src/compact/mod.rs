//! The compact state of a standard loan: a single draw, repaid in due date order, on time or late, in full or
//! in part. Nine values describe it completely.
//!
//! [`LoanLifecycle::fold`](crate::lifecycle::LoanLifecycle::fold) defines the semantics. This module computes
//! the same result for eligible loans from one record instead of from all events. The instalments are derived
//! from the contract, the principal and the disbursement date ([`fen_terms::Plain`]). Payments are allocated
//! to the oldest debt first, so there is always one current instalment: all earlier ones are settled and all
//! later ones are entirely unpaid. The record stores how much of the current instalment is paid and its
//! overdue principal-days. Later instalments are overdue with their full principal from their due dates.
//!
//! **Invariants.** Position, exposure and next change equal those of the fold, after every event and on every
//! day. Penalty interest is stored as an integer number of principal-days and rounded once, from their total.
//! The principal is at most 2^46 minor units. **Not supported, by design.** Any other loan event: such loans
//! are folded. Tested against the fold, event by event, in the book's `tests/compact.rs`.

mod dues;
mod eligibility;
mod from_lifecycle;
mod position;
mod rows;
mod steps;
mod summary;

pub use eligibility::CompactLoanTerms;
pub use position::CompactLoanPosition;
pub use steps::{CompactLoanChange, CompactRepayment, PrecalculatedRepayment};
pub use summary::CompactLoanSummary;

use crate::accrual;
use crate::allocation::{Age, InAdvance};
use crate::control::Position;
use crate::money::{Component, Money, Parts};
use crate::unbilled::{AccruingBalance, UnbilledAccrual};
use fen_terms::{Day, Instalment};
use rows::{CompactInstalment, LazyInstalments};

/// The repayment progress of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactLoanState {
    /// The disbursement date.
    pub disbursed_on: Day,
    /// The amount disbursed.
    pub disbursed_principal: Money,
    /// The outstanding principal.
    pub outstanding_principal: Money,
    /// The total interest paid.
    pub interest_paid: Money,
    /// The penalty interest of the settled instalments, all of which is paid.
    pub settled_penalty_interest: Money,
    /// The penalty interest paid on the current instalment.
    pub current_penalty_paid: Money,
    /// The current instalment's overdue principal multiplied by the days overdue, accumulated up to `as_of`.
    pub overdue_principal_days: u128,
    /// Number of settled instalments. The next one is the current instalment.
    pub settled_instalment_count: u16,
    /// The date as of which the compact state is valid.
    pub as_of: Day,
}

impl CompactLoanState {
    /// Creates the state of a newly disbursed loan.
    pub const fn new(disbursed_principal: Money, disbursed_on: Day) -> Self {
        Self {
            disbursed_on,
            disbursed_principal,
            outstanding_principal: disbursed_principal,
            interest_paid: Money::ZERO,
            settled_penalty_interest: Money::ZERO,
            current_penalty_paid: Money::ZERO,
            overdue_principal_days: 0,
            settled_instalment_count: 0,
            as_of: disbursed_on,
        }
    }
}

/// A compact state together with its instalments, ready to be advanced.
#[derive(Clone)]
pub struct CompactLoan<'a> {
    /// The state as of the latest step.
    pub state: CompactLoanState,
    compact_terms: &'a CompactLoanTerms,
    /// The loan's instalments, calculated up to the one after the current one, and at least up to the first one due after
    /// `as_of`.
    instalments: LazyInstalments<'a>,
    /// The total principal and interest of the settled instalments.
    settled_principal_interest: (Money, Money),
}

fn principal_of(row: &Instalment) -> Money {
    crate::conversion::from_schedule_money(row.principal)
}

fn interest_of(row: &Instalment) -> Money {
    crate::conversion::from_schedule_money(row.interest)
}

/// Returns the principal multiplied by the number of days from `from` to `to`.
fn principal_days(principal: Money, from: Day, to: Day) -> u128 {
    let days = u128::try_from(from.days_until(to)).unwrap_or(0);
    principal.clamp_to_non_negative().to_amount().get().saturating_mul(days)
}

impl<'a> CompactLoan<'a> {
    /// Loads a compact state and calculates the instalments that it needs.
    pub fn load(state: CompactLoanState, compact_terms: &'a CompactLoanTerms) -> Self {
        let mut instalments =
            LazyInstalments::for_loan(compact_terms, state.disbursed_principal, state.disbursed_on);
        let settled = usize::from(state.settled_instalment_count);
        instalments.calculate_through(settled.saturating_add(1), state.as_of);
        let mut sums = (Money::ZERO, Money::ZERO);
        for row in instalments.iter().take(settled) {
            sums.0 += row.principal;
            sums.1 += row.interest;
        }
        let mut run = Self { state, compact_terms, instalments, settled_principal_interest: sums };
        run.skip_settled_instalments();
        run
    }

    /// Returns the current instalment, or `None` if all are settled.
    fn current_instalment(&self) -> Option<&CompactInstalment> {
        self.instalments.get(usize::from(self.state.settled_instalment_count))
    }

    /// Returns the calculated instalments from the current one on.
    fn unsettled_instalments(&self) -> impl Iterator<Item = &CompactInstalment> {
        self.instalments.iter().skip(usize::from(self.state.settled_instalment_count))
    }

    /// Returns the outstanding amounts of the current instalment.
    #[inline]
    fn current_instalment_outstanding(&self, row: &CompactInstalment) -> Parts {
        let compact = &self.state;
        Parts {
            principal: row.principal + self.settled_principal_interest.0
                - (compact.disbursed_principal - compact.outstanding_principal),
            interest: row.interest + self.settled_principal_interest.1 - compact.interest_paid,
            fees: Money::ZERO,
            penalties: self.penalty_interest(compact.overdue_principal_days) - compact.current_penalty_paid,
        }
    }

    /// Returns the penalty interest on a number of principal-days, rounded by the product's rule.
    fn penalty_interest(&self, days: u128) -> Money {
        let Some(penalty_rate) = self.compact_terms.penalty_rate.filter(|_| days > 0) else {
            return Money::ZERO;
        };
        let rounding = &self.compact_terms.rounding;
        let exact = days.checked_mul(penalty_rate.numerator);
        let money =
            exact.and_then(|exact| rounding.mode.divide(exact, penalty_rate.denominator, rounding.to));
        crate::conversion::from_schedule_money(
            money.expect("penalty interest on a bounded principal does not overflow"),
        )
    }

    /// Advances the state to the day `to`.
    pub fn advance_to(&mut self, to: Day) {
        if to <= self.state.as_of {
            return;
        }
        if let Some(row) = self.current_instalment()
            && self.compact_terms.has_penalty_interest()
        {
            let from = row.due_on.max(self.state.as_of);
            let days = principal_days(self.current_instalment_outstanding(row).principal, from, to);
            self.state.overdue_principal_days = self.state.overdue_principal_days.saturating_add(days);
        }
        self.state.as_of = to;
        self.instalments.calculate_through(0, to);
    }

    /// Advances past the instalments that are settled.
    fn skip_settled_instalments(&mut self) {
        while let Some(&row) = self.current_instalment()
            && self.current_instalment_outstanding(&row).total().is_zero()
        {
            self.settled_principal_interest.0 += row.principal;
            self.settled_principal_interest.1 += row.interest;
            self.state.settled_penalty_interest += self.state.current_penalty_paid;
            self.state.current_penalty_paid = Money::ZERO;
            self.state.settled_instalment_count = self.state.settled_instalment_count.saturating_add(1);
            self.instalments.calculate_through(
                usize::from(self.state.settled_instalment_count).saturating_add(1),
                self.state.as_of,
            );
            self.state.overdue_principal_days = match self.current_instalment() {
                Some(next) if self.compact_terms.has_penalty_interest() => {
                    principal_days(next.principal, next.due_on, self.state.as_of)
                }
                Some(_) | None => 0,
            };
        }
    }

    /// Applies a repayment on the state's `as_of` date. Returns `None` if the compact state cannot represent
    /// it: an overpayment, or an advance payment to instalments other than the next ones.
    pub(crate) fn apply_repayment(&mut self, amount: Money, in_advance: Option<InAdvance>) -> Option<()> {
        let in_advance = in_advance.unwrap_or(self.compact_terms.advance_payment_rule);
        let mut rest = amount;
        while rest.is_positive() {
            let row = *self.current_instalment()?;
            let age = match row.due_on.cmp(&self.state.as_of) {
                core::cmp::Ordering::Less => Age::PastDue,
                core::cmp::Ordering::Equal => Age::Due,
                core::cmp::Ordering::Greater if in_advance != InAdvance::NextInstalments => return None,
                core::cmp::Ordering::Greater => Age::InAdvance,
            };
            let outstanding = self.current_instalment_outstanding(&row);
            for component in self.compact_terms.allocation_order(age) {
                let part = outstanding[component].min(rest);
                rest -= part;
                match component {
                    Component::Principal => self.state.outstanding_principal -= part,
                    Component::Interest => self.state.interest_paid += part,
                    Component::Penalty => self.state.current_penalty_paid += part,
                    Component::Fee => {}
                }
            }
            self.skip_settled_instalments();
        }
        Some(())
    }

    /// Returns the unpaid amount due on or before a day.
    pub fn amount_due_through(&mut self, day: Day) -> Money {
        self.instalments.calculate_through(0, day);
        let mut sum = Money::ZERO;
        for (index, row) in self.unsettled_instalments().take_while(|row| row.due_on <= day).enumerate() {
            sum += if index == 0 {
                self.current_instalment_outstanding(row).total()
            } else {
                row.principal + row.interest + self.penalty_interest_of_later_row(row)
            };
        }
        sum
    }

    /// Like [`Self::amount_due_through`], with the penalty interest up to `today`.
    #[inline]
    pub fn amount_due_with_penalties_to(mut self, day: Day, today: Day) -> Money {
        self.advance_to(today);
        self.amount_due_through(day)
    }

    /// Returns the penalty interest of an instalment after the current one.
    fn penalty_interest_of_later_row(&self, row: &CompactInstalment) -> Money {
        self.penalty_interest(principal_days(row.principal, row.due_on, self.state.as_of))
    }

    /// Returns whether the loan is fully repaid.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.current_instalment().is_none()
    }

    /// Returns the due date of the current instalment, if it is before `as_of`.
    #[inline]
    pub fn overdue_since(&self, as_of: Day) -> Option<Day> {
        self.current_instalment().map(|row| row.due_on).filter(|due| *due < as_of)
    }

    /// Returns the days past due of the current instalment.
    fn days_past_due(&self) -> u32 {
        let days = self.current_instalment().map_or(0, |row| row.due_on.days_until(self.state.as_of));
        days.max(0).unsigned_abs()
    }

    /// Returns whether the loan is in non-accrual.
    pub(crate) fn is_non_accrual(&self) -> bool {
        self.compact_terms.classification_rules.is_non_accrual(self.days_past_due())
    }

    /// Returns the total penalty interest charged.
    fn total_penalty_interest(&self) -> Money {
        let mut sum =
            self.state.settled_penalty_interest + self.penalty_interest(self.state.overdue_principal_days);
        if self.compact_terms.has_penalty_interest() {
            for row in self.unsettled_instalments().skip(1).take_while(|row| row.due_on < self.state.as_of) {
                sum += self.penalty_interest_of_later_row(row);
            }
        }
        sum
    }

    /// Returns the loan's balances in its product's control accounts; see
    /// [`compute_loan_position`](crate::position::compute_loan_position).
    #[inline]
    pub fn control_account_position(&self) -> Position {
        self.compact_position().to_position()
    }

    fn compact_position(&self) -> CompactLoanPosition {
        let compact = &self.state;
        let billed = self
            .instalments
            .iter()
            .take_while(|row| row.due_on <= compact.as_of)
            .map(|row| row.interest)
            .sum::<Money>();
        let interest = (billed - compact.interest_paid).clamp_to_non_negative();
        let penalty_interest = self.total_penalty_interest();
        let penalties = penalty_interest - compact.settled_penalty_interest - compact.current_penalty_paid;
        let days = self.days_past_due();
        let (suspended_interest, suspended_penalties) =
            if self.compact_terms.classification_rules.is_non_accrual(days) {
                (interest, penalties)
            } else {
                (Money::ZERO, Money::ZERO)
            };
        let class = self.compact_terms.classification_rules.class(days);
        CompactLoanPosition {
            principal: compact.outstanding_principal,
            interest_receivable: interest,
            interest_income: suspended_interest - billed.max(compact.interest_paid),
            penalty_receivable: penalties,
            penalty_income: suspended_penalties - penalty_interest,
            interest_in_suspense: -(suspended_interest + suspended_penalties),
            provision: accrual::calculate_provision(
                compact.outstanding_principal,
                self.compact_terms.classification_rules.provision_rate(class),
            ),
        }
    }

    /// Returns the interest that accrues but is not billed yet; see
    /// [`LoanLifecycle::unbilled_accrual`](crate::lifecycle::LoanLifecycle::unbilled_accrual).
    pub fn unbilled_accrual(&self) -> UnbilledAccrual {
        let compact = &self.state;
        if self.is_closed() || self.is_non_accrual() {
            return UnbilledAccrual::default();
        }
        let billed = self.instalments.iter().take_while(|row| row.due_on <= compact.as_of);
        let billed = billed.map(|row| row.interest).sum::<Money>();
        let Some(current) = self.instalments.iter().find(|row| row.due_on > compact.as_of) else {
            return UnbilledAccrual::default();
        };
        let (rate, amount) = self.compact_terms.accrual_rate_and_base(&current.build_instalment());
        UnbilledAccrual::from_balance(
            AccruingBalance { rate, amount, accrues_from: current.period_start },
            (compact.interest_paid - billed).clamp_to_non_negative(),
        )
    }

    /// Returns the next day on which the position changes without an event; see
    /// [`next_position_change_date`](crate::position::next_position_change_date).
    pub fn next_change_date(&self) -> Option<Day> {
        let as_of = self.state.as_of;
        let billed = self.instalments.iter().map(|row| row.due_on).find(|due| *due > as_of);
        let not_yet_late = self.unsettled_instalments().map(|row| row.due_on).find(|due| *due >= as_of);
        let missed = not_yet_late.and_then(|due| due.plus_days(1));
        let overdue = self.overdue_since(as_of);
        let changes_daily =
            overdue.is_some() && (self.compact_terms.has_penalty_interest() || self.compact_terms.auto_debit);
        let tomorrow = if changes_daily { as_of.plus_days(1) } else { None };
        let next_threshold_day = overdue.and_then(|since| {
            let days = since.days_until(as_of).max(0).unsigned_abs();
            since.plus_days(i64::from(self.compact_terms.classification_rules.next_threshold(days)?))
        });
        let write_off_day =
            overdue.and_then(|since| since.plus_days(i64::from(self.compact_terms.write_off_days?)));
        let days =
            billed.into_iter().chain(missed).chain(tomorrow).chain(write_off_day).chain(next_threshold_day);
        days.filter(|day| *day > as_of).min()
    }
}
