//! Early settlement: the amount that repays a loan on a date, and the end of its interest once that is paid.
//!
//! A settlement charges the current period up to its date, or in full if the product requires that. It refunds interest
//! that was paid for later days. The instalments stay in the schedule, and their principal accrues nothing further.

use super::{EarlySettlement, LoanEventEffect, LoanLifecycle};
use crate::allocation::{Age, InAdvance};
use crate::contract::{InterestOn, SettlementDay};
use crate::money::{Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_terms::Day;

impl LoanLifecycle<'_> {
    /// Returns whether an amount settles the loan early. If no future instalments remain, it is allocated
    /// like any other payment.
    pub(crate) fn is_settled_by(&self, amount: Money, on: Day) -> bool {
        let open = self.outstanding();
        let interest_paid: Money = self.rows.iter().map(|row| row.paid.interest).sum();
        // The payoff amount is never below this bound, and is more expensive to compute.
        if !self.contract.behaviour.settles_on_sufficient_repayment()
            || amount + interest_paid < open.principal
        {
            return false;
        }
        let owed = self.payoff(on) + self.overpaid;
        let is_future = |row: &ScheduleRow| row.due_status_on(on) == Age::InAdvance && !row.is_settled();
        let accrues_on_balance =
            self.contract.interest_on == InterestOn::Balance && self.rows.iter().any(is_future);
        amount >= owed && (accrues_on_balance || owed < open.total())
    }

    /// Returns the payoff amount on a date: amounts due, interest to date, all principal and all charges,
    /// less interest paid for future days.
    pub fn payoff(&self, on: Day) -> Money {
        self.ledger_amounts_owed_and_payoff(on).1
    }

    /// Returns the amounts owed on a date, as the general ledger holds them. Interest paid for future days
    /// reduces the interest owed, but never the principal. The payoff amount is the total less the rest of
    /// that interest and any overpayment.
    pub fn ledger_amounts_owed_on(&self, on: Day) -> Parts {
        self.ledger_amounts_owed_and_payoff(on).0
    }

    /// Returns [`Self::ledger_amounts_owed_on`] and [`Self::payoff`].
    pub fn ledger_amounts_owed_and_payoff(&self, on: Day) -> (Parts, Money) {
        let (owed, unearned) = (self.owed_on_settlement(on), self.unearned_interest_paid(on));
        let interest = (owed.interest - unearned).clamp_to_non_negative();
        (Parts { interest, ..owed }, owed.total() - self.overpaid - unearned)
    }

    pub(crate) fn unearned_interest_paid(&self, on: Day) -> Money {
        self.unearned_interest_by_row(on).into_iter().map(|(_, amount)| amount).sum()
    }

    /// Returns the interest that was paid on future instalments but has not accrued if the loan is settled on
    /// a date, by row key. Loans under earlier behaviour versions do not refund it.
    pub(crate) fn unearned_interest_by_row(&self, on: Day) -> Vec<(u32, Money)> {
        // An early settlement has already refunded it.
        let is_settled = self.is_settled_early && self.event_behaviour.keeps_settlement_final();
        let is_final =
            is_settled || self.written_off_on.is_some() || self.forgiven_debt.is_negotiated_settlement;
        if !self.contract.behaviour.refunds_unearned_interest() || is_final {
            return Vec::new();
        }
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        if self.contract.interest_on == InterestOn::Balance {
            return if charges_full_period { Vec::new() } else { self.interest_paid_twice(on) };
        }
        let current = self.current_instalment_index(on);
        let future = |(_, row): &(usize, &ScheduleRow)| {
            row.kind == RowKind::Instalment
                && row.due_status_on(on) == Age::InAdvance
                && row.paid.interest.is_positive()
        };
        let rows = self.rows.iter().enumerate().filter(future).map(|(row_index, row)| {
            let accrued = if Some(row_index) != current {
                Money::ZERO
            } else if charges_full_period && on > row.from {
                row.due.interest - row.waived.interest
            } else {
                self.instalment_interest_to(row_index, on)
            };
            let borrower_share = accrued - self.subsidy_on_interest(accrued, row_index, on);
            (row.key, (row.paid.interest - borrower_share).clamp_to_non_negative())
        });
        rows.filter(|(_, amount)| amount.is_positive()).collect()
    }

    /// Returns the interest that was paid twice, by row key. Interest on the balance is never paid for future
    /// days. However, a payment on one instalment may have covered an earlier instalment's interest, which the
    /// earlier one billed again after a further draw reopened it.
    fn interest_paid_twice(&self, on: Day) -> Vec<(u32, Money)> {
        let Some(current) =
            self.current_instalment_index(on).filter(|_| self.outstanding_principal().is_positive())
        else {
            return Vec::new();
        };
        let mut duplicate = self.interest_paid_from(current) - self.instalment_interest_to(current, on);
        let future = self.rows.iter().skip(current).rev().filter(|row| row.kind == RowKind::Instalment);
        let parts = future.map(|row| {
            let part = duplicate.min(row.paid.interest).clamp_to_non_negative();
            duplicate -= part;
            (row.key, part)
        });
        parts.filter(|(_, part)| part.is_positive()).collect()
    }

    /// Returns the interest paid on an instalment and all later ones.
    fn interest_paid_from(&self, index: usize) -> Money {
        let rows = self.rows.iter().skip(index).filter(|row| row.kind == RowKind::Instalment);
        rows.map(|row| row.paid.interest).sum()
    }

    /// Returns the amount that settles the loan by component, ignoring any overpayment. Only accrued interest
    /// is included.
    pub fn owed_on_settlement(&self, on: Day) -> Parts {
        if self.written_off_on.is_some() || self.forgiven_debt.is_negotiated_settlement {
            return self.outstanding();
        }
        if !self.paying_dues_reduces_interest(on) {
            return self.owed_at_current_balance(on);
        }
        let mut after_dues = self.clone();
        let mut dues = LoanEventEffect { event: 0, on, parts: Parts::ZERO, overpaid: Money::ZERO };
        after_dues.pay_amounts_due(self.outstanding().total(), on, &mut dues);
        dues.parts + after_dues.owed_at_current_balance(on)
    }

    /// Returns whether paying the amounts due first reduces the settlement day's interest, as it does when
    /// interest accrues on the balance. Loans under earlier behaviour versions are charged on the full
    /// balance.
    fn paying_dues_reduces_interest(&self, on: Day) -> bool {
        let is_due = |row: &ScheduleRow| {
            row.due_status_on(on) != Age::InAdvance && row.outstanding_principal().is_positive()
        };
        self.contract.behaviour.exempts_dues_on_settlement_day()
            && self.contract.interest_on == InterestOn::Balance
            && self.contract.settlement_day == SettlementDay::BearsInterest
            && self.rows.iter().any(is_due)
    }

    fn owed_at_current_balance(&self, on: Day) -> Parts {
        let (index, interest) = self.settlement_interest(on);
        let mut sum = Parts::ZERO;
        for (row_index, row) in self.rows.iter().enumerate() {
            let mut parts = row.outstanding();
            if row.kind == RowKind::Instalment && row.due_status_on(on) == Age::InAdvance {
                let is_current = Some(row_index) == index;
                let subsidy = self.subsidy_on_interest(row.paid.interest + interest, row_index, on);
                parts.interest =
                    if is_current { (interest - subsidy).clamp_to_non_negative() } else { Money::ZERO };
                parts.fees -= if is_current { Money::ZERO } else { row.fees_deferred(on).0 };
            }
            sum += parts;
        }
        sum
    }

    /// Returns the unpaid interest of the current period up to a date.
    pub fn accrued(&self, on: Day) -> Money {
        if self.forgiven_debt.is_negotiated_settlement { Money::ZERO } else { self.interest_to_date(on).1 }
    }

    /// Returns the instalment whose period contains a date, and its unpaid interest up to that date.
    pub(crate) fn interest_to_date(&self, on: Day) -> (Option<usize>, Money) {
        let Some(index) = self.current_instalment_index(on) else { return (None, Money::ZERO) };
        let Some(row) = self.rows.get(index) else { return (None, Money::ZERO) };
        if self.has_stopped_billing(index) {
            return (Some(index), Money::ZERO);
        }
        // Once an instalment is paid in advance, later instalments carry the interest for its remaining days.
        // Earlier behaviour versions charged that interest again.
        let is_carried_forward = self.contract.interest_on == InterestOn::Balance
            && self.contract.behaviour.bills_deferred_interest_once();
        let paid = if is_carried_forward { self.interest_paid_from(index) } else { row.paid.interest };
        (Some(index), (self.instalment_interest_to(index, on) - paid).clamp_to_non_negative())
    }

    /// Returns whether no instalment from `index` on can bill interest. A charge-off freezes the schedule,
    /// after which interest is billed only by a payment to an unsettled instalment.
    fn has_stopped_billing(&self, index: usize) -> bool {
        self.charged_off.is_some()
            && self.contract.interest_on == InterestOn::Balance
            && self.event_behaviour.keeps_settlement_final()
            && self.rows.iter().skip(index).all(|row| row.kind != RowKind::Instalment || row.is_settled())
    }

    /// Returns the current instalment and the interest that settlement on a date collects from it. This is
    /// the interest to date or, if the product requires it, the interest for the whole period once that has
    /// started.
    fn settlement_interest(&self, on: Day) -> (Option<usize>, Money) {
        let (current, to_date) = self.interest_to_date(on);
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        let for_period = current.filter(|_| charges_full_period).and_then(|index| {
            let row = self.rows.get(index).filter(|row| on > row.from)?;
            // With interest on the balance, payments of deferred interest are recorded on the instalment that bills it.
            let is_paid_later =
                self.contract.interest_on == InterestOn::Balance && self.row_defers_interest(index);
            let paid = if is_paid_later { self.interest_paid_from(index) } else { row.paid.interest };
            Some((self.whole_period_interest(index) - paid - row.waived.interest).clamp_to_non_negative())
        });
        (current, for_period.unwrap_or(to_date))
    }

    /// Returns an instalment's interest up to its due date, including what it defers to a later one.
    pub(crate) fn whole_period_interest(&self, index: usize) -> Money {
        let Some(row) = self.rows.get(index) else { return Money::ZERO };
        if !self.row_defers_interest(index) {
            return row.due.interest;
        }
        let as_of = self.actual_balance_cutoff().map(|day| self.actual_balance_until(day));
        let mut exact = self.exact_interest_until(index, row.due_on, as_of);
        exact.add_exact(self.deferred_interest(index).into());
        exact.round(self.contract) + row.interest_carried
    }

    /// Applies a payment that settles the loan early, with interest to date. Interest on later instalments is never billed,
    /// which needs no adjustment when interest accrues on the balance, unless it was fixed at origination.
    pub(crate) fn settle_early(&mut self, mut amount: Money, on: Day, effect: &mut LoanEventEffect) -> Money {
        // After a backdated write-off, no interest is left to recalculate.
        if self.written_off_on.is_some() && self.posting_behaviour.writes_off_amount_owed() {
            return self.allocate_payment(amount, on, InAdvance::NextInstalments, effect);
        }
        if self.paying_dues_reduces_interest(on) {
            amount = self.pay_amounts_due(amount, on, effect);
        }
        let quoted_subsidy = self.quoted_subsidy_of_deferred_interest(on);
        self.end_deferral_at_settlement(on);
        for (key, refund) in self.unearned_interest_by_row(on) {
            if let Some(row) = self.rows.iter_mut().find(|row| row.key == key) {
                row.paid.interest -= refund;
                row.paid_early.interest -= refund;
                effect.parts.interest -= refund;
                amount += refund;
            }
        }
        let (current, interest) = self.settlement_interest(on);
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment
                && row.due_status_on(on) == Age::InAdvance
                && Some(row_index) != current
            {
                row.drop_planned_fee();
            }
        }
        let charges_to_date = self.contract.settlement_day != SettlementDay::BearsToNextDueDay;
        // Loans under earlier behaviour versions continue to accrue fixed interest.
        let is_fixed =
            self.is_interest_fixed() && self.contract.behaviour.stops_fixed_interest_at_settlement();
        if self.contract.interest_on == InterestOn::Balance && charges_to_date && !is_fixed {
            return self.allocate_payment(amount, on, InAdvance::NextInstalments, effect);
        }
        if let Some(current) = current.filter(|_| self.event_behaviour.keeps_settlement_final()) {
            self.move_paid_interest_to_current(current);
        }
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.due_status_on(on) == Age::InAdvance {
                let unpaid = if Some(row_index) == current { interest } else { Money::ZERO };
                row.due.interest = row.paid.interest + row.waived.interest + unpaid;
            }
        }
        if !self.is_settled_early {
            self.freeze_subsidy_before_settlement(on);
            self.fixed_subsidies.extend(quoted_subsidy);
        }
        self.stop_interest_after_settlement(on, Money::ZERO);
        self.assign_subsidy_to_rows();
        self.allocate_payment(amount, on, InAdvance::NextInstalments, effect)
    }

    /// Returns the current row's key and the subsidy that the payoff amount assumes, if the row holds deferred interest
    /// at several rates. Ending the deferral rounds that interest, which changes the weights of the rates.
    fn quoted_subsidy_of_deferred_interest(&self, on: Day) -> Option<(u32, Money)> {
        let index = self.current_instalment_index(on).filter(|index| self.has_earlier_rate(*index))?;
        let row = self.rows.get(index).filter(|_| !self.rows_deferring_interest_to(index).is_empty())?;
        let interest = row.paid.interest + self.settlement_interest(on).1;
        self.unearned_interest_paid(on)
            .is_zero()
            .then(|| (row.key, self.subsidy_on_interest(interest, index, on)))
    }

    /// Ends the deferral of interest. If a settlement charges the whole period, the current instalment bills the
    /// interest that the payoff amount includes, although ending the deferral rounds the deferred part separately.
    fn end_deferral_at_settlement(&mut self, on: Day) {
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        let applies = charges_full_period && self.event_behaviour.honours_interest_grace();
        let current = self.current_instalment_index(on).filter(|_| applies);
        let quoted = current.map(|index| (index, self.whole_period_interest(index)));
        self.end_interest_deferral(on);
        if let Some((index, interest)) = quoted
            && let Some(row) = self.rows.get_mut(index)
        {
            row.due.interest = interest.max(row.paid.interest);
        }
    }

    /// Settles a loan whose advance payments cover the payoff amount after a change of terms or a prepayment,
    /// as if those payments had been made after that change. Returns the excess.
    pub(crate) fn settle_if_covered_by_advance(&mut self, effect: &mut LoanEventEffect) -> Money {
        let is_covered = self.event_behaviour.reallocates_advance_payments()
            && !self.is_settled_early
            && self.is_settled_by(Money::ZERO, effect.on);
        if is_covered { self.settle_early(Money::ZERO, effect.on, effect) } else { Money::ZERO }
    }

    /// Settles a loan with fixed interest once a payment below the payoff amount has repaid all principal.
    /// Later periods would otherwise bill interest on a zero balance. The shortfall stays owed. Returns what is
    /// left of `rest`.
    pub(crate) fn end_fixed_interest_if_repaid(
        &mut self,
        rest: Money,
        effect: &mut LoanEventEffect,
    ) -> Money {
        let on = effect.on;
        let bills_later = |row: &ScheduleRow| {
            row.kind == RowKind::Instalment && row.due_on > on && row.outstanding().interest.is_positive()
        };
        let is_repaid = self.event_behaviour.ends_fixed_interest_with_principal()
            && self.is_interest_fixed()
            && !self.is_settled_early
            && self.outstanding_principal().is_zero()
            && self.rows.iter().any(bills_later);
        if !is_repaid {
            return rest;
        }
        let rest = self.settle_early(rest, on, effect);
        let interest_unpaid = self.outstanding().interest;
        if let Some(settlement) = self.early_settlements.last_mut() {
            settlement.interest_unpaid = interest_unpaid;
        }
        rest
    }

    /// Treats a loan as settled early if advance payments have repaid it and a settlement would have saved nothing, as
    /// at a rate of zero. A change of its terms would otherwise charge interest on the repaid instalments.
    pub(crate) fn settle_if_fully_repaid(&mut self, on: Day) {
        let mut future = self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > on);
        let is_repaid = self.event_behaviour.keeps_settlement_final()
            && self.contract.interest_on == InterestOn::Schedule
            && !self.is_settled_early
            && self.current_instalment_index(on).is_some()
            && self.outstanding_principal().is_zero()
            && (future.all(|row| row.due.interest.is_zero())
                || (self.outstanding().total().is_zero() && self.unearned_interest_paid(on).is_zero()));
        if is_repaid {
            self.freeze_subsidy_before_settlement(on);
            self.stop_interest_after_settlement(on, self.outstanding().interest);
        }
    }

    /// Stops interest on the early-settled principal from a date, so that only later draws accrue.
    fn stop_interest_after_settlement(&mut self, settled_on: Day, interest_unpaid: Money) {
        self.switch_bullet_to_daily();
        let is_fixed = self.is_interest_fixed();
        let current = self.current_instalment_index(settled_on);
        let current_accrued = current
            .filter(|_| !is_fixed)
            .map_or(Money::ZERO, |index| self.instalment_interest_to(index, settled_on));
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.due_status_on(settled_on) == Age::InAdvance {
                let row_accrued =
                    if Some(row_index) == current { current_accrued } else { row.interest_settled };
                row.interest_settled += row.due.interest - row_accrued;
                if Some(row_index) != current && self.event_behaviour.keeps_settlement_final() {
                    row.interest_carried = Money::ZERO;
                }
                if is_fixed {
                    row.interest_planned = Money::ZERO;
                    if self.event_behaviour.draw_keeps_past_interest() {
                        // The amount due already includes carried-over interest and interest from before a draw.
                        row.interest_settled =
                            (row.due.interest - row.interest_carried).clamp_to_non_negative();
                    }
                }
            }
        }
        let mut principal_by_row_key: Vec<(u32, Money)> =
            self.rows.iter().map(|row| (row.key, row.principal_scheduled())).collect();
        principal_by_row_key.sort_unstable_by_key(|(key, _)| *key);
        self.early_settlements.push(EarlySettlement { settled_on, principal_by_row_key, interest_unpaid });
        self.settled_draw_count = self.draws.len();
        self.is_settled_early = true;
    }
}
