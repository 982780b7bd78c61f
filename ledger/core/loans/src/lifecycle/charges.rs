//! Fees and penalties: how they are charged, billed with a row, and waived.

use super::{AppliedCharge, LoanLifecycle};
use crate::event::{ChargeKind, EventId};
use crate::money::{Component, Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::Day;

impl LoanLifecycle<'_> {
    /// Accrues penalty interest and late fees on overdue amounts up to a day.
    pub(crate) fn accrue_late_charges_to(&mut self, to: Day) {
        if to > self.penalties_accrued_to {
            self.accrue_chargeback_interest(to);
            self.accrue_penalty_interest(to);
            self.charge_late_fees(to);
            self.penalties_accrued_to = to;
            let is_late = self.overdue_since(to).is_some();
            if let Some(probation) = self.watched.as_mut().filter(|_| is_late) {
                probation.since = to;
            }
        }
    }

    /// Charges the late fee, once, on each instalment that has been overdue for the product's number of days.
    fn charge_late_fees(&mut self, to: Day) {
        let Some(late) = self.contract.fees.late else { return };
        if self.event_behaviour.bases_late_fees_on_billed_amounts() {
            self.recalculate_interest_on_balance(to);
        }
        let rounding = &self.contract.terms.rounding;
        for row in &mut self.rows {
            let charged_from = row.due_on.plus_days(i64::from(late.after_days));
            let outstanding = row.outstanding();
            let base = outstanding.principal + outstanding.interest;
            let is_late = charged_from.is_some_and(|day| day <= to) && base.is_positive();
            if row.kind == RowKind::Instalment && is_late && !row.has_late_fee {
                row.due.fees += late.rule.of(base, rounding);
                row.has_late_fee = true;
            }
        }
    }

    pub(crate) fn add_charge(&mut self, event: EventId, kind: ChargeKind, amount: Money, due_on: Day) {
        let index = self.row_for_charge(due_on);
        let Some(row) = self.rows.get_mut(index) else { return };
        row.due[component_of(kind)] += amount;
        let row_key = row.key;
        self.charges.push(AppliedCharge { event, kind, amount, waived: Money::ZERO, due_on, row_key });
    }

    /// Adds the charges of the rows with these keys to another row, before those rows are removed.
    pub(crate) fn move_charges_to_row(&mut self, keys: &[u32], index: usize) {
        let (mut due, mut waived) = (Parts::ZERO, Parts::ZERO);
        for row in self.rows.iter_mut().filter(|row| keys.contains(&row.key)) {
            row.drop_planned_fee();
            due += Parts { fees: row.due.fees, penalties: row.due.penalties, ..Parts::ZERO };
            waived += Parts { fees: row.waived.fees, penalties: row.waived.penalties, ..Parts::ZERO };
        }
        let Some(row) = self.rows.get_mut(index) else { return };
        row.due += due;
        row.waived += waived;
        for charge in self.charges.iter_mut().filter(|charge| keys.contains(&charge.row_key)) {
            charge.row_key = row.key;
        }
    }

    /// Returns the index of the first instalment due on or after a day. After the last instalment, returns
    /// the extra row, moved to that day.
    fn row_for_charge(&mut self, due_on: Day) -> usize {
        let accepts_charges = |row: &ScheduleRow| matches!(row.kind, RowKind::Instalment | RowKind::Extra);
        if let Some(index) = self.rows.iter().position(|row| accepts_charges(row) && row.due_on >= due_on) {
            return index;
        }
        self.ensure_extra_row(due_on)
    }

    /// Returns the index of the extra row, making it due no earlier than `due_on`.
    pub(crate) fn ensure_extra_row(&mut self, due_on: Day) -> usize {
        let last = self.rows.iter().rposition(|row| row.kind == RowKind::Extra);
        if let Some(row) = last.and_then(|index| self.rows.get_mut(index)) {
            row.due_on = row.due_on.max(due_on);
        } else {
            let from = self.rows.last().map_or(due_on, |row| row.due_on);
            let row = ScheduleRow::new(self.allocate_row_key(), RowKind::Extra, from, due_on);
            self.rows.push(row);
        }
        self.sort_rows();
        self.rows.iter().rposition(|row| row.kind == RowKind::Extra).unwrap_or(0)
    }

    /// Applies a waiver of fees or penalties. A waiver that lowers the days past due is a concession: it starts
    /// the watch period and does not end non-accrual.
    pub(crate) fn waive_charges(
        &mut self,
        on: Day,
        waive: impl FnOnce(&mut Self) -> Result<Parts, LoanStatus>,
    ) -> Result<Parts, LoanStatus> {
        let days_past_due = self.days_past_due(on);
        let waived = waive(self)?;
        if self.days_past_due(on) < days_past_due && self.event_behaviour.starts_probation_after_waiver() {
            self.start_probation_after_concession(on, days_past_due);
            self.forgiven_debt.days_past_due_at_waiver =
                self.forgiven_debt.days_past_due_at_waiver.max(days_past_due);
        }
        Ok(waived)
    }

    pub(crate) fn waive_charge(&mut self, event: EventId) -> Result<Parts, LoanStatus> {
        let unpaid = self.charge_unpaid(event).ok_or(LoanStatus::ChargeNotFound)?;
        let charged = self.charges.iter_mut().find(|charged| charged.event == event);
        let charged = charged.ok_or(LoanStatus::ChargeNotFound)?;
        let component = component_of(charged.kind);
        let row = self.rows.iter_mut().find(|row| row.key == charged.row_key);
        let row = row.ok_or(LoanStatus::ChargeNotFound)?;
        let waived = unpaid.min(row.outstanding_of(component).clamp_to_non_negative());
        charged.waived += waived;
        let parts = Parts::of(component, waived);
        row.waived += parts;
        let key = row.key;
        self.record_waived_charges(key, parts);
        Ok(parts)
    }

    /// Waives fees or penalties in due date order, regardless of which charge they came from.
    pub(crate) fn waive_by_kind(&mut self, kind: ChargeKind, amount: Money) -> Result<Parts, LoanStatus> {
        let component = component_of(kind);
        if amount > self.outstanding()[component] {
            return Err(LoanStatus::ExceedsOwed);
        }
        let mut rest = amount;
        for index in 0..self.rows.len() {
            let Some(row) = self.rows.get_mut(index) else { continue };
            let part = row.outstanding_of(component).clamp_to_non_negative().min(rest);
            row.waived[component] += part;
            rest -= part;
            let key = row.key;
            self.record_waived_charges(key, Parts::of(component, part));
        }
        Ok(Parts::of(component, amount - rest))
    }

    /// Returns the unpaid part of a charge. Charges of the same row and kind are paid in due date order.
    pub fn charge_unpaid(&self, event: EventId) -> Option<Money> {
        let target = self.charges.iter().find(|charged| charged.event == event)?;
        let row = self.rows.iter().find(|row| row.key == target.row_key)?;
        let scheduled_fee = if target.kind == ChargeKind::Fee { row.fee_planned } else { Money::ZERO };
        let mut paid = (row.paid[component_of(target.kind)] - scheduled_fee).clamp_to_non_negative();
        let mut peers: Vec<&AppliedCharge> = self
            .charges
            .iter()
            .filter(|charged| charged.row_key == target.row_key && charged.kind == target.kind)
            .collect();
        peers.sort_by_key(|charged| charged.due_on);
        for charged in peers {
            let owed = charged.amount - charged.waived;
            let covered = paid.min(owed);
            paid -= covered;
            if charged.event == event {
                return Some(owed - covered);
            }
        }
        None
    }
}

/// Returns the component that a kind of charge belongs to.
const fn component_of(kind: ChargeKind) -> Component {
    match kind {
        ChargeKind::Fee => Component::Fee,
        ChargeKind::Penalty => Component::Penalty,
    }
}
