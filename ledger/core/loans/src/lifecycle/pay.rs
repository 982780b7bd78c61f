//! Repayments: allocation of money to schedule rows in the allocation order, and prepayment.

use super::{LoanEventEffect, LoanLifecycle};
use crate::allocation::{Age, Direction, InAdvance};
use crate::contract::{InterestOn, Prepayment, SettlementDay};
use crate::money::{Component, Money, Parts};
use crate::rational::{money_to_rational, round_down};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use crate::subsidy::ChargedDays;
use fen_terms::Day;

/// The rows and components that one allocation pass pays.
struct AllocationPass<'a> {
    payment_date: Day,
    arrears_category: Age,
    components: &'a [Component],
    advance_payment_rule: InAdvance,
}

impl LoanLifecycle<'_> {
    /// Applies a repayment and returns the excess over the amount owed. A payment of at least the payoff
    /// amount settles the loan and pays no future interest. Loans under earlier behaviour versions collected
    /// that interest first.
    pub(crate) fn repay(
        &mut self,
        amount: Money,
        on: Day,
        in_advance: InAdvance,
        effect: &mut LoanEventEffect,
    ) -> Money {
        if self.is_settled_by(amount, on) {
            self.settle_early(amount, on, effect)
        } else {
            self.pay_instalments(amount, on, in_advance, effect)
        }
    }

    /// Allocates a payment that is below the payoff amount, and returns the remainder.
    fn pay_instalments(
        &mut self,
        amount: Money,
        on: Day,
        in_advance: InAdvance,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let rest = self.allocate_payment(amount, on, in_advance, effect);
        match self.contract.interest_on {
            InterestOn::Schedule => rest,
            InterestOn::Balance => self.end_fixed_interest_if_repaid(rest, effect),
        }
    }

    /// Pays as much of the rows as possible in the product's allocation order, and returns the remainder.
    pub(crate) fn allocate_payment(
        &mut self,
        amount: Money,
        payment_date: Day,
        advance_payment_rule: InAdvance,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let allocation = self.contract.allocation;
        let mut remaining = amount;
        match allocation.direction {
            Direction::Horizontal => {
                for arrears_category in allocation.ages() {
                    let components: Vec<Component> = allocation.components(arrears_category).collect();
                    let pass = AllocationPass {
                        payment_date,
                        arrears_category,
                        components: &components,
                        advance_payment_rule,
                    };
                    remaining = self.run_allocation_pass(remaining, &pass, effect);
                }
            }
            Direction::Vertical => {
                for target in *allocation.order() {
                    remaining = self.run_allocation_pass(
                        remaining,
                        &AllocationPass {
                            payment_date,
                            arrears_category: target.age,
                            components: &[target.component],
                            advance_payment_rule,
                        },
                        effect,
                    );
                }
            }
        }
        remaining
    }

    /// Returns whether the behaviour rule `allocates_whole_advance_payment` applies. It also applies to an
    /// event of an older version that follows a backdated event of a newer one, because the older event no
    /// longer allocates its original amounts.
    fn allocates_whole_advance_payment(&self) -> bool {
        self.event_behaviour.max(self.posting_behaviour).allocates_whole_advance_payment()
    }

    /// Pays only rows that are not due yet, and returns the remainder.
    pub(crate) fn pay_in_advance(
        &mut self,
        amount: Money,
        advance_payment_rule: InAdvance,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let arrears_category = Age::InAdvance;
        let components: Vec<Component> = self.contract.allocation.components(arrears_category).collect();
        self.run_allocation_pass(
            amount,
            &AllocationPass {
                payment_date: effect.on,
                arrears_category,
                components: &components,
                advance_payment_rule,
            },
            effect,
        )
    }

    /// Pays the components of the rows of one age, row by row, until the money or the rows run out. A row
    /// whose interest has not started to accrue may accept nothing, in which case the next row is tried.
    fn run_allocation_pass(
        &mut self,
        amount: Money,
        pass: &AllocationPass<'_>,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let mut remaining = amount;
        let mut exhausted: Vec<u32> = Vec::new();
        while remaining.is_positive() {
            let keys = self.rows_to_pay(pass, &exhausted);
            if keys.is_empty() {
                break;
            }
            let before = remaining;
            for component in pass.components {
                remaining = self.pay_equally(remaining, pass.payment_date, *component, &keys, effect);
            }
            if remaining == before {
                exhausted.extend(keys);
            }
        }
        let is_spread =
            pass.arrears_category == Age::InAdvance && pass.advance_payment_rule == InAdvance::Spread;
        if is_spread && remaining.is_positive() && self.allocates_whole_advance_payment() {
            let pass = AllocationPass { advance_payment_rule: InAdvance::LastInstalments, ..*pass };
            return self.run_allocation_pass(remaining, &pass, effect);
        }
        remaining
    }

    /// Returns the rows that a pass pays next: one row, or all of them if the payment is spread. Excludes
    /// rows that have already accepted nothing.
    fn rows_to_pay(&self, pass: &AllocationPass<'_>, exhausted: &[u32]) -> Vec<u32> {
        let owes = |row: &&ScheduleRow| {
            let outstanding = row.outstanding();
            row.due_status_on(pass.payment_date) == pass.arrears_category
                && !exhausted.contains(&row.key)
                && pass.components.iter().any(|component| outstanding[*component].is_positive())
        };
        let mut keys = self.rows.iter().filter(owes).map(|row| row.key);
        match (pass.arrears_category, pass.advance_payment_rule) {
            (Age::InAdvance, InAdvance::Spread) => keys.collect(),
            (Age::InAdvance, InAdvance::LastInstalments) => keys.next_back().into_iter().collect(),
            (Age::PastDue | Age::Due, _) | (Age::InAdvance, InAdvance::NextInstalments) => {
                keys.take(1).collect()
            }
        }
    }

    /// Pays one component of several rows in equal shares, rounded by the product's rule. The last row gets
    /// the rounding difference.
    fn pay_equally(
        &mut self,
        amount: Money,
        on: Day,
        component: Component,
        keys: &[u32],
        effect: &mut LoanEventEffect,
    ) -> Money {
        let Ok(count) = u128::try_from(keys.len()) else { return amount };
        if count == 0 || !amount.is_positive() {
            return amount;
        }
        let mode = self.contract.terms.rounding.mode;
        let unit = fen_terms::Money::new(1);
        let share = mode.divide(amount.to_amount().get(), count, unit).expect("money is bounded");
        let share = crate::conversion::from_schedule_money(share);
        let mut remaining = amount;
        let mut unshared = amount;
        for (row_index, key) in keys.iter().enumerate() {
            let is_last = row_index.saturating_add(1) == keys.len();
            let limit = if is_last { unshared } else { share.min(unshared) };
            unshared -= limit;
            let paid = self.pay_row(*key, component, limit.min(remaining), on);
            effect.parts[component] += paid;
            remaining -= paid;
        }
        remaining
    }

    /// Pays one component of one row, and recalculates interest if it accrues on the balance.
    pub(crate) fn pay_row(&mut self, key: u32, component: Component, limit: Money, on: Day) -> Money {
        let accrues_on_balance = self.contract.interest_on == InterestOn::Balance && !self.is_settled_early;
        if accrues_on_balance {
            self.bill_in_advance(key, component, on);
        }
        let includes_payment_day = self.contract.settlement_day == SettlementDay::BearsInterest;
        let Some(row) = self.rows.iter_mut().find(|row| row.key == key) else { return Money::ZERO };
        let paid = row.pay(component, limit, on);
        if component == Component::Principal && paid.is_positive() {
            let is_early = row.due_status_on(on) == Age::InAdvance;
            let counts_from =
                if is_early && includes_payment_day { on.plus_days(1).unwrap_or(on) } else { on };
            self.principal_movements.push((counts_from, paid));
        }
        if accrues_on_balance && matches!(component, Component::Principal | Component::Interest) {
            self.recalculate_instalments(0, Some(self.actual_balance_until(on)));
        }
        paid
    }

    /// Bills an instalment that is paid before its due date: interest up to the payment date, and principal
    /// for the rest of the instalment.
    fn bill_in_advance(&mut self, key: u32, component: Component, on: Day) {
        let Some(index) = self.rows.iter().position(|row| row.key == key) else { return };
        let Some(row) = self.rows.get(index) else { return };
        if row.kind != RowKind::Instalment || row.due_status_on(on) != Age::InAdvance {
            return;
        }
        let interest = self.instalment_interest_to(index, on).max(row.paid.interest);
        match component {
            Component::Interest => {
                if let Some(row) = self.rows.get_mut(index) {
                    row.due.interest = interest;
                }
            }
            Component::Principal => {
                let owed = self.outstanding_drawn_principal();
                // The only instalment with unpaid principal takes the remainder, even beyond its level.
                let takes_remainder = self.allocates_whole_advance_payment()
                    && self.rows.iter().all(|row| {
                        row.key == key
                            || row.kind != RowKind::Instalment
                            || row.outstanding_principal().is_zero()
                    });
                if let Some(row) = self.rows.get_mut(index) {
                    let target = match row.level {
                        ConstantAmount::Total(total) => total - interest,
                        ConstantAmount::Principal(principal) => principal,
                    };
                    let target = if takes_remainder { target.max(row.principal_scheduled()) } else { target };
                    let paid = row.principal_scheduled_paid();
                    row.due.principal = target.min(paid + owed).max(paid) + row.credited;
                }
            }
            Component::Fee | Component::Penalty => {}
        }
    }

    /// Returns the principal that the schedule has yet to collect, excluding credited amounts.
    fn outstanding_drawn_principal(&self) -> Money {
        let credited: Money =
            self.rows.iter().map(|row| row.credited - row.unpaid_credited_principal()).sum();
        let settled: Money = self.rows.iter().map(|row| row.paid.principal + row.written_off.principal).sum();
        let waived = |row: &ScheduleRow| row.principal_paid_or_waived() - row.principal_scheduled_paid();
        self.drawn() + credited - settled - self.rows.iter().map(waived).sum::<Money>()
    }

    /// Returns an instalment's interest on the actual balance, up to a date within or before its period.
    pub(crate) fn instalment_interest_to(&self, index: usize, on: Day) -> Money {
        let Some(row) = self.rows.get(index) else { return Money::ZERO };
        let until = match self.contract.settlement_day {
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => on,
            SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
        };
        if on < row.from {
            // A prepayment whose own day accrues interest has moved the period's start to tomorrow.
            let is_moved = self.contract.behaviour.prorates_moved_periods()
                && self.current_instalment_index(on) == Some(index);
            let before = if is_moved {
                row.interest_settled + self.interest_from_earlier_periods(index)
            } else {
                Money::ZERO
            };
            return before + self.interest_carried_from_previous(index, on);
        }
        let mut exact = self.exact_interest_until(index, until.min(row.due_on), Some(until));
        exact.add_exact(self.deferred_interest(index).into());
        exact.round(self.contract) + row.interest_carried
    }

    /// Returns the index of the instalment whose period contains a date.
    pub fn current_instalment_index(&self, on: Day) -> Option<usize> {
        self.rows.iter().position(|row| row.kind == RowKind::Instalment && row.due_on > on)
    }

    /// Returns the interest up to a date that the previous instalment did not include because it was paid
    /// early.
    fn interest_carried_from_previous(&self, index: usize, on: Day) -> Money {
        let Some(before) = self.instalment_row_indices().take_while(|row_index| *row_index < index).last()
        else {
            return Money::ZERO;
        };
        let Some(row) = self.rows.get(before).filter(|row| row.is_settled()) else { return Money::ZERO };
        if row.due_on <= on && self.event_behaviour.settles_past_instalments_as_billed() {
            return Money::ZERO;
        }
        (self.instalment_interest_to(before, on) - row.due.interest).clamp_to_non_negative()
    }

    /// Applies a prepayment. Amounts due are paid first. Depending on the product, the rest pays instalments
    /// in advance, the whole loan, or unscheduled principal with interest to date.
    pub(crate) fn prepay(
        &mut self,
        amount: Money,
        on: Day,
        effect: &mut LoanEventEffect,
    ) -> Result<Money, LoanStatus> {
        let payoff = self.payoff(on);
        let is_full = amount >= payoff;
        if self.must_settle_in_full() && !is_full {
            return Err(LoanStatus::OnlyFullSettlement);
        }
        if is_full {
            return Ok(self.settle_early(amount, on, effect));
        }
        // A settled loan has no schedule left to change, so the prepayment is allocated as an ordinary payment.
        let is_final = self.is_settled_early && self.event_behaviour.keeps_settlement_final();
        match if is_final { Prepayment::KeepInstalments } else { self.contract.prepayment } {
            Prepayment::KeepInstalments | Prepayment::FullSettlementOnly => {
                let in_advance = self.default_advance_allocation();
                Ok(self.pay_instalments(amount, on, in_advance, effect))
            }
            Prepayment::ShortenTerm | Prepayment::SmallerInstalments => {
                let remaining = self.pay_amounts_due(amount, on, effect);
                if !remaining.is_positive() {
                    return Ok(Money::ZERO);
                }
                let advance = self.unallocate_advance_payments(on);
                let rest = self.prepay_principal(remaining, on, effect)?;
                let rest = rest + self.reallocate_advance_payments(&advance, effect);
                // The prepayment restarts the period, which lowers the payoff amount if that includes the whole
                // period's interest.
                let rest = rest + self.settle_if_covered_by_advance(effect);
                Ok(self.end_fixed_interest_if_repaid(rest, effect))
            }
        }
    }

    pub(crate) fn pay_amounts_due(
        &mut self,
        amount: Money,
        payment_date: Day,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let mut remaining = amount;
        for arrears_category in [Age::PastDue, Age::Due] {
            let components: Vec<Component> = self.contract.allocation.components(arrears_category).collect();
            let advance_payment_rule = InAdvance::NextInstalments;
            remaining = self.run_allocation_pass(
                remaining,
                &AllocationPass {
                    payment_date,
                    arrears_category,
                    components: &components,
                    advance_payment_rule,
                },
                effect,
            );
        }
        remaining
    }

    /// Pays interest to date and principal in a separate row, then adjusts the schedule. Any amount left
    /// after the principal is repaid goes to other outstanding amounts.
    fn prepay_principal(
        &mut self,
        amount: Money,
        on: Day,
        effect: &mut LoanEventEffect,
    ) -> Result<Money, LoanStatus> {
        let (Some(current), interest) = self.interest_to_date(on) else {
            // After the last instalment, a charge or a chargeback can still be due in the future.
            let pays = self.allocates_whole_advance_payment();
            return Ok(if pays {
                self.allocate_payment(amount, on, InAdvance::NextInstalments, effect)
            } else {
                amount
            });
        };
        if self.allocates_whole_advance_payment() && self.prepayable_principal(on).is_zero() {
            // No principal is left to prepay, so the schedule does not change.
            return Ok(self.allocate_payment(amount, on, InAdvance::NextInstalments, effect));
        }
        let keeps_accrued = self.contract.behaviour.accrues_once_before_prepayment();
        // The interest of earlier periods stays with the instalments.
        let period_accrued = (self.instalment_interest_to(current, on)
            - self.interest_from_earlier_periods(current))
        .clamp_to_non_negative();
        let interest = (interest - self.subsidy_of_paid_interest(current, on)).clamp_to_non_negative();
        let interest = if keeps_accrued { interest.min(period_accrued) } else { interest };
        let counts_from = match self.contract.settlement_day {
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => on,
            SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
        };
        let subsidy = self.subsidy_on_prepaid_interest(interest, current, counts_from);
        let interest = interest - subsidy;
        let principal = (amount - interest).clamp_to_non_negative().min(self.prepayable_principal(on));
        let paid = Parts { interest: interest.min(amount), principal, ..Parts::ZERO };
        let from = self.rows.get(current).map_or(on, |row| row.from);
        let mut row = ScheduleRow::new(self.allocate_row_key(), RowKind::Prepayment, from, on);
        row.due = paid;
        row.paid = paid;
        if paid.interest == interest {
            row.subsidised = subsidy;
        } else if keeps_accrued && self.event_behaviour.subsidises_partly_prepaid_interest() {
            let paid_fraction = money_to_rational(paid.interest) / money_to_rational(interest);
            row.subsidised = round_down(&(money_to_rational(subsidy) * paid_fraction));
        }
        row.due.interest += row.subsidised;
        row.level = ConstantAmount::Principal(paid.principal);
        effect.parts += paid;
        self.record_period_subsidy_fraction(current, ChargedDays::Before(counts_from));
        self.principal_movements.push((counts_from, paid.principal));
        if let Some(current) = self.rows.get_mut(current)
            && (keeps_accrued || paid.interest == interest)
        {
            current.from = counts_from.min(current.due_on);
            if keeps_accrued {
                // The instalment keeps the interest accrued so far that this row does not take over, whether
                // or not it has been paid.
                current.interest_settled = period_accrued - row.due.interest;
            }
        }
        self.rows.push(row);
        self.sort_rows();
        self.adjust_after_prepayment(on)?;
        if self.event_behaviour.subsidises_partly_prepaid_interest() {
            // The rest pays the instalments net of their new subsidy.
            self.assign_subsidy_to_rows();
        }
        Ok(self.allocate_payment(amount - paid.total(), on, InAdvance::NextInstalments, effect))
    }

    /// Returns the unpaid principal of future instalments that a prepayment can replace.
    pub(crate) fn prepayable_principal(&self, on: Day) -> Money {
        let future =
            |row: &&ScheduleRow| row.kind == RowKind::Instalment && row.due_status_on(on) == Age::InAdvance;
        let is_scheduled_only = self.event_behaviour.prepays_only_scheduled_principal();
        let unpaid = |row: &ScheduleRow| {
            row.outstanding_principal()
                - if is_scheduled_only { row.unpaid_credited_principal() } else { Money::ZERO }
        };
        self.rows.iter().filter(future).map(unpaid).sum::<Money>().clamp_to_non_negative()
    }
}
