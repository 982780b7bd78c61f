//! Opens a loan that began in another system, from its balances at a cut-over.
//!
//! The contract gives the schedule from the original disbursement, and [`Owed`] says how much of it is left. The
//! past stays in the rows as paid, so every later rule sees the loan that it would see had the loan started here.
//!
//! **Invariants.** The migration is the loan's first event, and no event can be dated before it. Earlier days accrue
//! no penalty and no late fee. **Limits.** The loan has one draw. Past payments count as made on their due dates.

use super::reprice::planned_constant_amount;
use super::{LoanEventEffect, LoanLifecycle};
use crate::conversion::from_schedule_money;
use crate::event::{Event, EventKind};
use crate::event_behaviours::EventBehaviourVersions;
use crate::migration::{OpeningBalances, Owed, StatedInstalment};
use crate::money::{Component, Money, Parts};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::{Amortisation, Day, Timing};

fn require(fits: bool) -> Result<(), LoanStatus> {
    if fits { Ok(()) } else { Err(LoanStatus::BalancesDoNotFitSchedule) }
}

impl LoanLifecycle<'_> {
    /// Applies a migration, and records in `effect` what was paid before it.
    pub(super) fn migrate(
        &mut self,
        drawn: Money,
        balances: &OpeningBalances,
        effect: &mut LoanEventEffect,
    ) -> Result<(), LoanStatus> {
        let on = effect.on;
        if !self.draws.is_empty() || balances.disbursed_on > on {
            return Err(LoanStatus::EventMustNotPrecedeDisbursement);
        }
        if !balances.amounts().into_iter().all(Money::is_within_range) {
            return Err(LoanStatus::AmountTooLarge);
        }
        let cut_over = on.plus_days(-1).unwrap_or(on).max(balances.disbursed_on);
        self.instalments_final_before = None;
        self.apply_past_event(EventKind::Disburse { amount: drawn }, balances.disbursed_on)?;
        match &balances.owed {
            Owed::AfterPayments(paid) => self.open_after_payments(*paid, cut_over, on)?,
            Owed::Balances { principal, overdue, overdue_since } => {
                self.close_past(on);
                self.set_arrears(*overdue, *overdue_since, cut_over)?;
                self.set_future_principal(*principal - overdue.principal, cut_over)?;
            }
            Owed::Instalments(listed) => {
                self.close_past(on);
                self.set_instalments(listed, cut_over)?;
            }
        }
        if let Some(accrued) = balances.accrued_interest {
            self.set_accrued_interest(accrued, on)?;
        }
        if let Some(late) = self.contract.fees.late {
            for row in &mut self.rows {
                row.has_late_fee = row.due_on.days_until(on) >= i32::from(late.after_days);
            }
        }
        // The migration takes the place of the events that made up the past.
        self.effects.clear();
        self.overpayment_sources.iter_mut().for_each(|(index, ..)| *index = 0);
        effect.parts = self.rows.iter().map(|row| row.paid).sum();
        Ok(())
    }

    /// Applies an event of the old system, without late charges for the days before it.
    fn apply_past_event(&mut self, kind: EventKind, on: Day) -> Result<(), LoanStatus> {
        self.penalties_accrued_to = on;
        self.apply(&Event { id: 0, effective_on: on, sequence: 0, kind }, &EventBehaviourVersions::default())
    }

    /// Makes the interest and late charges of the days before the migration final.
    fn close_past(&mut self, on: Day) {
        self.penalties_accrued_to = on;
        self.finalise_instalments_before(on);
    }

    /// Pays each row on its due date until `paid` is used up. Any excess is paid on the day of the cut-over.
    fn open_after_payments(&mut self, paid: Money, cut_over: Day, on: Day) -> Result<(), LoanStatus> {
        let mut rest = paid - self.rows.iter().map(|row| row.paid.total()).sum::<Money>();
        let due_dates: Vec<Day> = self.rows.iter().map(|row| row.due_on).collect();
        for day in due_dates.into_iter().filter(|day| *day <= cut_over) {
            self.recalculate_interest_on_balance(day);
            let due = self.rows.iter().filter(|row| row.due_on <= day);
            let amount = rest.min(due.map(|row| row.outstanding().total()).sum());
            if amount.is_positive() {
                self.apply_past_event(EventKind::Repay { amount, in_advance: None }, day)?;
                rest -= amount;
            }
        }
        if rest.is_positive() {
            self.apply_past_event(EventKind::Repay { amount: rest, in_advance: None }, cut_over)?;
        }
        self.recalculate_interest_on_balance(on);
        self.close_past(on);
        Ok(())
    }

    /// Pays the past rows except for the arrears. Those fill the newest rows first, and the row due on `since` takes
    /// what is left, so that a difference in rounding cannot make the loan an instalment later than it is.
    fn set_arrears(&mut self, mut rest: Parts, since: Option<Day>, cut_over: Day) -> Result<(), LoanStatus> {
        let since = since.filter(|_| rest != Parts::ZERO);
        for row in self.rows.iter_mut().rev().filter(|row| row.due_on <= cut_over) {
            let is_oldest = Some(row.due_on) == since && row.kind != RowKind::DrawFee;
            for component in Component::ALL {
                let open = row.outstanding_of(component);
                let unpaid = match since {
                    Some(_) if is_oldest => rest[component],
                    Some(since) if row.due_on > since => rest[component].min(open),
                    Some(_) | None => Money::ZERO,
                };
                rest[component] -= unpaid;
                row.due[component] += (unpaid - open).clamp_to_non_negative();
                row.pay(component, (open - unpaid).clamp_to_non_negative(), row.due_on);
            }
        }
        require(rest == Parts::ZERO)
    }

    /// Spreads the principal that is not due yet over the contract's remaining due dates.
    fn set_future_principal(&mut self, principal: Money, cut_over: Day) -> Result<(), LoanStatus> {
        let future = || self.rows.iter().filter(|row| row.due_on > cut_over);
        let prepaid = future().map(|row| row.due.principal).sum::<Money>() - principal;
        require(principal.is_zero() || (principal.is_positive() && future().next().is_some()))?;
        self.settle_past_principal(self.outstanding_principal() - prepaid, cut_over)?;
        if prepaid.is_zero() {
            return Ok(());
        }
        for row in self.rows.iter_mut().filter(|row| row.due_on > cut_over && principal.is_zero()) {
            row.interest_planned = Money::ZERO;
        }
        // Two systems can round each past instalment differently. That must not change the borrower's instalment.
        let first = self.first_instalment_due_after(cut_over);
        let unit = from_schedule_money(self.terms.rounding.instalment_to.unwrap_or(self.terms.rounding.to));
        if prepaid > core::iter::repeat_n(unit, first).sum::<Money>() {
            return self.adjust_after_prepayment(cut_over);
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        Ok(())
    }

    /// Replaces the instalments from the first listed one on. Earlier rows are paid.
    fn set_instalments(&mut self, listed: &[StatedInstalment], cut_over: Day) -> Result<(), LoanStatus> {
        let first = listed.first().ok_or(LoanStatus::BalancesDoNotFitSchedule)?.due_on;
        if !listed.is_sorted_by(|earlier, later| earlier.due_on < later.due_on) {
            return Err(LoanStatus::DueDatesMustRise);
        }
        let planned_dates = self.due_dates();
        let is_past = |row: &ScheduleRow| {
            row.kind != RowKind::Instalment || (row.due_on < first && row.due_on <= cut_over)
        };
        self.rows.retain(|row| is_past(row) || listed.iter().any(|stated| stated.due_on == row.due_on));
        for stated in listed.iter().filter(|stated| !planned_dates.contains(&stated.due_on)) {
            let row = ScheduleRow::new(self.allocate_row_key(), RowKind::Instalment, cut_over, stated.due_on);
            self.rows.push(row);
        }
        self.sort_rows();
        if self.due_dates() != planned_dates {
            require(self.terms.amortisation != Amortisation::Bullet)?;
            self.fix_due_dates();
            self.assign_interest_periods(0)?;
        }
        let is_equal = self.terms.amortisation == Amortisation::EqualInstalment;
        let has_instalment_fee = self.contract.fees.instalment.is_some();
        for (row, stated) in self.rows.iter_mut().filter(|row| !is_past(row)).zip(listed) {
            if row.due != stated.due {
                (row.due, row.interest_planned) = (stated.due, stated.due.interest);
                row.fee_planned = if has_instalment_fee { stated.due.fees } else { Money::ZERO };
                row.level = planned_constant_amount(row, is_equal && stated.due.principal.is_positive());
            }
        }
        self.assign_subsidy_to_rows();
        let mut payments = listed.iter().map(|stated| stated.paid);
        for row in &mut self.rows {
            let paid = if is_past(row) { row.outstanding() } else { payments.next().unwrap_or_default() };
            for component in Component::ALL {
                require(row.pay(component, paid[component], row.due_on.min(cut_over)) == paid[component])?;
            }
        }
        self.settle_past_principal(self.outstanding_principal(), cut_over)
    }

    /// Makes the principal that was repaid equal to the amount drawn less `outstanding`, and dates the repayments.
    fn settle_past_principal(&mut self, outstanding: Money, cut_over: Day) -> Result<(), LoanStatus> {
        let mut missing =
            self.drawn() - outstanding - self.rows.iter().map(|row| row.paid.principal).sum::<Money>();
        require(outstanding <= self.drawn())?;
        let disbursed_on = self.schedule_start_date();
        if missing.is_positive() {
            let day =
                self.rows.iter().rfind(|row| row.due_on <= cut_over).map_or(disbursed_on, |row| row.due_on);
            let mut row = ScheduleRow::new(self.allocate_row_key(), RowKind::Prepayment, day, day);
            (row.due.principal, row.paid.principal, row.level) =
                (missing, missing, ConstantAmount::Principal(missing));
            self.rows.push(row);
            self.sort_rows();
        }
        self.principal_movements = Vec::with_capacity(self.rows.len().saturating_add(1));
        self.principal_movements.push((disbursed_on, -self.drawn()));
        for row in self.rows.iter_mut().filter(|row| row.paid.principal.is_positive()) {
            let (day, excess) = (row.due_on.min(cut_over), row.paid.principal.min(-missing));
            if excess.is_positive() {
                row.undo_payment(Component::Principal, excess, day);
                row.due.principal -= excess;
                missing += excess;
            }
            self.principal_movements.push((day, row.paid.principal));
        }
        Ok(())
    }

    /// Gives the current period's past days the interest that the old system accrued for them.
    fn set_accrued_interest(&mut self, accrued: Money, on: Day) -> Result<(), LoanStatus> {
        self.recalculate_interest_on_balance(on);
        let difference = accrued - self.unbilled_interest_before(on).clamp_to_non_negative();
        // An instalment that is due today has billed the interest of its period.
        if difference.is_zero()
            || self.rows.iter().any(|row| row.kind == RowKind::Instalment && row.due_on == on)
        {
            return Ok(());
        }
        let index = self.current_instalment_index(on).ok_or(LoanStatus::BalancesDoNotFitSchedule)?;
        let calculated =
            self.exact_interest_until(index, on, self.actual_balance_cutoff()).round(self.contract);
        let interest = calculated + difference;
        require(
            interest.is_positive() || (interest.is_zero() && self.terms.amortisation != Amortisation::Bullet),
        )?;
        self.freeze_interest_before(index, on, interest);
        self.fix_due_dates();
        Ok(())
    }

    /// Records that the schedule no longer follows from the contract alone, which also rules out the compact state.
    fn fix_due_dates(&mut self) {
        if self.terms.amortisation != Amortisation::Bullet {
            let (due_dates, period) = (self.due_dates(), self.repayment_frequency());
            self.terms.timing = Timing::Dates { due_dates, period };
        }
    }
}
