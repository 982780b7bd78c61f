//! Calculates the subsidised part of a loan's interest.

use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::rational::{money_to_rational, round_down};
use crate::row::{RowKind, ScheduleRow};
use crate::subsidy::ChargedDays;
use fen_terms::Day;
use num_rational::BigRational;

impl LoanLifecycle<'_> {
    /// Assigns each row the subsidised part of its interest, in due date order, up to the loan's allowance.
    /// Interest that the borrower has already paid stays paid.
    pub(crate) fn assign_subsidy_to_rows(&mut self) {
        if self.contract.subsidy.is_none() {
            return;
        }
        let latest = self.latest_subsidy_fraction();
        let planned = |(index, row): (usize, &ScheduleRow)| match self.fixed_subsidies.get(&row.key) {
            Some(fixed) => *fixed,
            None if self.has_earlier_rate(index) => {
                subsidised_part(row.due.interest, &self.subsidy_fraction(index, ChargedDays::All))
            }
            None => subsidised_part(row.due.interest, &latest),
        };
        let mut planned: Vec<(usize, Money)> =
            self.rows.iter().enumerate().map(planned).enumerate().collect();
        planned.sort_by_key(|(index, _)| {
            let row = self.rows.get(*index)?;
            // A prepayment keeps its subsidy, so an instalment that is due on the same day gets the rest.
            let is_final = row.kind == RowKind::Prepayment && self.posting_behaviour.keeps_past_subsidy();
            Some(if self.uses_subsidy_cap_first(row) {
                (row.from, 2)
            } else {
                (row.due_on, u8::from(!is_final))
            })
        });
        let mut remaining_cap = self.contract.subsidy_room;
        for (index, planned) in planned {
            let Some(row) = self.rows.get_mut(index) else { continue };
            if row.kind != RowKind::Prepayment {
                let unpaid_interest =
                    row.due.interest - row.paid.interest - row.waived.interest - row.written_off.interest;
                row.subsidised = planned.min(remaining_cap).min(unpaid_interest).clamp_to_non_negative();
            }
            remaining_cap -= row.subsidised;
        }
    }

    /// Returns whether a row uses the subsidy cap before instalments that are due earlier. An arrears row does,
    /// because its interest accrued first.
    fn uses_subsidy_cap_first(&self, row: &ScheduleRow) -> bool {
        row.kind == RowKind::Arrears && self.fixed_subsidies.contains_key(&row.key)
    }

    /// Freezes the subsidy of everything billed by a day, before the rate or the schedule changes.
    pub(crate) fn freeze_billed_subsidies(&mut self, on: Day) {
        if self.contract.subsidy.is_none() || !self.event_behaviour.keeps_past_subsidy() {
            return;
        }
        self.subsidises_by_day = true;
        self.record_single_rate_subsidy_fractions(on);
        let billed = self.rows.iter().filter(|row| row.due_on <= on || row.kind == RowKind::Arrears);
        self.fixed_subsidies.extend(billed.map(|row| (row.key, row.subsidised)));
    }

    /// Freezes the subsidy of a period in which the rate changed, before an early settlement stops its interest.
    pub(crate) fn freeze_subsidy_before_settlement(&mut self, on: Day) {
        let Some(index) = self.current_instalment_index(on) else { return };
        if let Some(row) = self.rows.get(index).filter(|_| self.has_earlier_rate(index)) {
            self.fixed_subsidies.insert(row.key, self.subsidy_on_interest(row.due.interest, index, on));
            self.record_period_subsidy_fraction(index, self.days_charged_by_settlement(index, on));
        }
    }

    /// Returns the part of the borrower's cap that this loan reserves: its scheduled subsidy up to any
    /// write-off. Under earlier behaviour versions, a loan reserves the maximum that it could ever claim.
    pub fn subsidy_reserved(&self) -> Money {
        let is_capped = self.contract.subsidy.is_some_and(|subsidy| subsidy.borrower_max.is_some());
        if !is_capped || !self.contract.behaviour.reserves_only_scheduled_subsidy() {
            return self.contract.subsidy_room;
        }
        let until = self.written_off_on.unwrap_or(Day::MAX);
        self.rows.iter().filter(|row| row.due_on <= until).map(|row| row.subsidised).sum()
    }

    /// Returns the subsidy on a row's interest up to a day, given the subsidy already used by earlier rows.
    pub(crate) fn subsidy_on_interest(&self, interest: Money, rows_before: usize, on: Day) -> Money {
        // The days after an early settlement bear no interest, so their rates must not change its subsidy.
        let is_fixed = |row: &&ScheduleRow| {
            self.fixed_subsidies.contains_key(&row.key) || self.has_earlier_rate(rows_before)
        };
        if let Some(row) = self.rows.get(rows_before).filter(|_| self.is_settled_early).filter(is_fixed) {
            return row.subsidised.min(interest).clamp_to_non_negative();
        }
        self.capped_subsidy(interest, rows_before, || {
            self.subsidy_fraction(rows_before, self.days_charged_by_settlement(rows_before, on))
        })
    }

    /// Returns the subsidy on interest of a row's own period before `until`, which a prepayment takes over.
    pub(crate) fn subsidy_on_prepaid_interest(&self, interest: Money, index: usize, until: Day) -> Money {
        self.capped_subsidy(interest, index, || {
            self.period_subsidy_fraction(index, ChargedDays::Before(until))
        })
    }

    /// Returns the subsidy that corresponds to the interest paid on a row. The borrower pays interest net of subsidy.
    pub(crate) fn subsidy_of_paid_interest(&self, index: usize, on: Day) -> Money {
        let paid = self.rows.get(index).map_or(Money::ZERO, |row| row.paid.interest);
        if !paid.is_positive() || !self.event_behaviour.subsidises_partly_prepaid_interest() {
            return Money::ZERO;
        }
        let accrued = self.instalment_interest_to(index, on);
        let subsidy = self.subsidy_on_interest(accrued, index, on);
        if paid >= accrued - subsidy {
            return subsidy;
        }
        subsidised_part(subsidy, &(money_to_rational(paid) / money_to_rational(accrued - subsidy)))
    }

    fn capped_subsidy(
        &self,
        interest: Money,
        rows_before: usize,
        fraction: impl Fn() -> BigRational,
    ) -> Money {
        if self.contract.subsidy.is_none() {
            return Money::ZERO;
        }
        let is_earlier =
            |(index, row): &(usize, &ScheduleRow)| *index < rows_before || self.uses_subsidy_cap_first(row);
        let used: Money =
            self.rows.iter().enumerate().filter(is_earlier).map(|(_, row)| row.subsidised).sum();
        subsidised_part(interest, &fraction()).min(self.contract.subsidy_room - used).clamp_to_non_negative()
    }
}

fn subsidised_part(interest: Money, fraction: &BigRational) -> Money {
    round_down(&(money_to_rational(interest.clamp_to_non_negative()) * fraction))
}
