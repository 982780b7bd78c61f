//! Calculates the amounts due on each instalment from the outstanding balance: its period, interest, principal, fee and
//! penalty interest.

use super::owed::{self, LoanBalanceByDay};
use super::{LoanLifecycle, ScheduleStart};
use crate::accrual;
use crate::accrual::ExactInterest;
use crate::contract::InterestOn;
use crate::conversion::from_schedule_money;
use crate::money::Money;
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_primitives::behaviour::Behaviour;
use fen_terms::{Day, Rate, Span, Terms, Timing, spans};
use num_rational::BigRational;

impl LoanLifecycle<'_> {
    /// Returns the start of the schedule that contains an instalment.
    pub(crate) fn schedule_start_for(&self, ordinal: usize) -> ScheduleStart {
        let containing = self.later_schedules.iter().rfind(|start| start.prior_instalment_count <= ordinal);
        containing.copied().unwrap_or_default()
    }

    /// Returns the start of the current schedule.
    pub(crate) fn schedule_start(&self) -> ScheduleStart {
        self.later_schedules.last().copied().unwrap_or_default()
    }

    /// Returns the start date of the current schedule.
    pub(crate) fn schedule_start_date(&self) -> Day {
        self.draws.get(self.schedule_start().prior_draw_count).map_or(self.terms.disbursed_on, |draw| draw.on)
    }

    /// Rolls the due dates that follow from the first draw to business days.
    pub(crate) fn roll_due_dates(&mut self, on: Day) -> Result<(), LoanStatus> {
        if self.contract.holidays.is_some() {
            let terms = Terms { disbursed_on: on, ..self.terms.clone() };
            let spans = spans(&terms).map_err(LoanStatus::Terms)?;
            let due_dates = self.rolled_due_dates(spans.iter().map(|span| span.due), on);
            self.terms.timing = Timing::Dates { due_dates, period: self.repayment_frequency() };
        }
        Ok(())
    }

    /// Rolls a due date to a business day.
    pub(crate) fn rolled_to_business_day(&self, day: Day) -> Day {
        self.contract.holidays.as_ref().map_or(day, |holidays| holidays.rolled(day))
    }

    /// Applies the product's instalment fee to the instalments due after a day, based on their planned
    /// amounts.
    pub(crate) fn apply_instalment_fees(&mut self, on: Day) {
        let Some(rule) = self.contract.fees.instalment else { return };
        let rounding = &self.contract.terms.rounding;
        let keeps_waived = self.event_behaviour.keeps_waived_instalment_fees();
        let keeps_settled = self.event_behaviour.keeps_settlement_final();
        // Overdue or charged-back principal is not part of any future instalment.
        let is_repaid = self.prepayable_principal(on).is_zero();
        for row in &mut self.rows {
            if keeps_settled && (is_repaid || (row.paid.principal.is_positive() && row.is_settled())) {
                continue;
            }
            if row.kind == RowKind::Instalment && row.due_on > on && row.paid.fees.is_zero() {
                let fee = rule.of(row.principal_scheduled() + row.due.interest, rounding);
                let fee_min = row.fee_planned - row.outstanding().fees;
                let fee = if keeps_waived { fee.max(fee_min) } else { fee };
                row.due.fees += fee - row.fee_planned;
                row.fee_planned = fee;
            }
        }
    }

    /// Assigns periods, derived from the due dates, to the current schedule's instalments from index `first`.
    pub(crate) fn assign_interest_periods(&mut self, first: usize) -> Result<(), LoanStatus> {
        let terms = Terms { disbursed_on: self.schedule_start_date(), ..self.terms.clone() };
        let spans = spans(&terms).map_err(LoanStatus::Terms)?;
        let first_ordinal = self.schedule_start().prior_instalment_count;
        let spans =
            self.instalment_interest_spans(spans, self.instalment_row_indices().skip(first_ordinal).count());
        let spans: Vec<Span> = spans.into_iter().map(|span| self.recorded_interest_span(span)).collect();
        let is_instalment = |row: &&mut ScheduleRow| row.kind == RowKind::Instalment;
        let rows = self.rows.iter_mut().filter(is_instalment).skip(first_ordinal);
        // The first of these rows keeps its start, even if a prepayment has removed the row before it.
        let keeps_start =
            self.event_behaviour.keeps_past_days_when_moving_due_dates() && first >= first_ordinal;
        for (index, (row, span)) in rows.zip(spans).skip(first.saturating_sub(first_ordinal)).enumerate() {
            if row.span.is_none_or(|before| before.from != span.from && !(keeps_start && index == 0)) {
                row.from = span.from;
                row.planned_from = span.from;
            }
            row.span = Some(span);
        }
        Ok(())
    }

    pub(crate) fn instalment_row_indices(&self) -> impl Iterator<Item = usize> {
        let is_instalment = |(_, row): &(usize, &ScheduleRow)| row.kind == RowKind::Instalment;
        self.rows.iter().enumerate().filter(is_instalment).map(|(index, _)| index)
    }

    /// Returns the row indices of the instalments from the `first` on.
    pub(crate) fn instalment_indices_from(&self, first: usize) -> Vec<usize> {
        let mut indices = Vec::with_capacity(self.rows.len());
        indices.extend(self.instalment_row_indices().skip(first));
        indices
    }

    /// Makes the instalments due before a day final. Only interest on the balance needs this, because it is
    /// recalculated from the first instalment after every event.
    pub(crate) fn finalise_instalments_before(&mut self, day: Day) {
        if self.contract.interest_on == InterestOn::Balance
            && self.event_behaviour.freezes_billed_instalments()
        {
            self.instalments_final_before = self.instalments_final_before.max(Some(day));
        }
    }

    /// Recalculates the instalments from index `first`, except those that are final. Each gets interest on the balance
    /// owed in its period, and principal up to the rest of its level, excluding principal already paid on later
    /// instalments. The last open instalment takes the remainder. With `as_of`, actual balances are used up to that day
    /// and overdue amounts count as paid on it; without, planned balances are used throughout.
    pub(crate) fn recalculate_instalments(&mut self, first: usize, as_of: Option<Day>) {
        let indices = self.instalment_indices_from(0);
        let total = self.drawn() - self.down_payment_and_prepayment_principal();
        let scheduled = |state: &Self, index: &usize| {
            state.rows.get(*index).map_or(Money::ZERO, ScheduleRow::principal_scheduled)
        };
        let mut assigned: Money = indices.iter().take(first).map(|index| scheduled(self, index)).sum();
        let paid = |state: &Self, index: &usize| {
            state.rows.get(*index).map_or(Money::ZERO, ScheduleRow::principal_scheduled_paid)
        };
        let mut paid_later: Money = indices.iter().skip(first).map(|index| paid(self, index)).sum();
        let is_final = |index: &&usize| {
            self.rows.get(**index).is_some_and(|row| Some(row.due_on) < self.instalments_final_before)
        };
        let final_count = indices.iter().take_while(is_final).count();
        // The interest that the final instalments left unbilled is final too.
        let next = indices.get(final_count).and_then(|index| self.rows.get(*index));
        let next = next.filter(|_| final_count > 0 && first <= final_count);
        let mut carried = next.map_or(Money::ZERO, |row| row.interest_carried);
        let mut withheld = ExactInterest::default();
        let honours_grace = self.event_behaviour.honours_interest_grace();
        let mut owed = LoanBalanceByDay::new(self, as_of);
        for (ordinal, index) in indices.iter().enumerate().skip(first) {
            let mut exact = self.exact_period_interest(*index, ordinal, &owed);
            let is_first = honours_grace && ordinal == first.max(final_count);
            exact.add_exact(if is_first { self.exact_deferred_interest(*index, as_of) } else { withheld });
            let is_withheld = self.instalment_defers_interest(ordinal);
            let interest = if is_withheld { Money::ZERO } else { exact.round(self.contract) + carried };
            withheld = if is_withheld { exact } else { ExactInterest::default() };
            paid_later -= paid(self, index);
            if ordinal < final_count {
                assigned += scheduled(self, index);
                continue;
            }
            let bills_all = self.instalments_final_before.is_some() && indices.last() == Some(index);
            let settled =
                self.rows.get(*index).map_or(Money::ZERO, |row| self.principal_settled_before_draw(row));
            let Some(row) = self.rows.get_mut(*index) else { continue };
            row.interest_carried = carried;
            let own_interest = (interest - carried).clamp_to_non_negative();
            let remaining = total - assigned - paid_later;
            let is_prepaid = row.principal_scheduled_paid() > settled && row.credited.is_zero();
            let covered =
                is_prepaid.then(|| interest_covered_by_payments(row, interest, self.event_behaviour));
            let principal = recalculate_row(row, own_interest, interest, covered, remaining, bills_all);
            carried =
                if is_withheld { carried } else { (interest - row.due.interest).clamp_to_non_negative() };
            if honours_grace && is_withheld {
                // An advance payment has billed part of the deferred interest.
                withheld = withheld.saturating_sub(row.due.interest);
            }
            assigned += principal;
            owed.update(*index, row);
        }
        let is_open = |index: &&usize| {
            self.rows.get(**index).is_some_and(|row| {
                row.principal_paid_or_waived() + row.paid.interest + row.waived.interest + row.subsidised
                    < row.principal_scheduled() + row.due.interest
            })
        };
        let remainder_index =
            indices.iter().skip(first).rev().find(is_open).or_else(|| indices.last()).copied();
        if let Some(row) = remainder_index.and_then(|index| self.rows.get_mut(index)) {
            row.due.principal += total - assigned;
        }
        self.preserve_paid_principal();
    }

    /// If a plan leaves an instalment with less principal than was paid on it, deducts the excess from the
    /// last open instalments.
    pub(crate) fn preserve_paid_principal(&mut self) {
        let mut excess_total = Money::ZERO;
        for row in &mut self.rows {
            let excess = (-row.outstanding_principal()).clamp_to_non_negative();
            row.due.principal += excess;
            excess_total += excess;
        }
        for row in self.rows.iter_mut().rev().filter(|row| row.kind == RowKind::Instalment) {
            let part = row.outstanding_principal().clamp_to_non_negative().min(excess_total);
            row.due.principal -= part;
            excess_total -= part;
        }
    }

    pub(crate) fn down_payment_and_prepayment_principal(&self) -> Money {
        let is_non_instalment =
            |row: &&ScheduleRow| matches!(row.kind, RowKind::DownPayment | RowKind::Prepayment);
        self.rows.iter().filter(is_non_instalment).map(ScheduleRow::principal_scheduled).sum()
    }

    fn exact_period_interest(&self, index: usize, ordinal: usize, owed: &LoanBalanceByDay) -> ExactInterest {
        if self.is_interest_free_instalment(ordinal) {
            return ExactInterest::default();
        }
        let Some(row) = self.rows.get(index) else { return ExactInterest::default() };
        let intervals = owed.constant_rate_balance_intervals(row.from, row.due_on);
        self.exact_interest_over_intervals(
            row,
            row.due_on,
            intervals.map(|(from, to)| (from, to, owed.interest_base_on(self, from))),
        )
    }

    /// Returns an instalment's exact interest from its first accrual day up to `until`.
    pub(crate) fn exact_interest_until(&self, index: usize, until: Day, as_of: Option<Day>) -> ExactInterest {
        let Some(row) = self.rows.get(index).filter(|_| !self.is_interest_free_row(index)) else {
            return ExactInterest::default();
        };
        let intervals = self.constant_balance_intervals(row.from, until, as_of).into_iter();
        self.exact_interest_over_intervals(
            row,
            until,
            intervals.map(|(from, to)| (from, to, self.accruing_balance_on(from, as_of))),
        )
    }

    /// Returns an instalment's exact interest, given the balance owed in each interval.
    fn exact_interest_over_intervals(
        &self,
        row: &ScheduleRow,
        until: Day,
        intervals: impl Iterator<Item = (Day, Day, Money)>,
    ) -> ExactInterest {
        let mut exact = ExactInterest::from(row.interest_settled);
        if self.is_interest_fixed() {
            exact.add_exact(ExactInterest::from(prorated_planned_interest(row, until)));
            return exact;
        }
        let Some(span) = &row.span else { return exact };
        for (from, to, owed) in intervals {
            if owed.is_positive() {
                exact.add_interest_on(
                    owed,
                    accrual::accrual_parameters(self.contract, self.rate_on(from)).factor(span, from, to),
                );
            }
        }
        exact
    }

    /// Returns the balance that accrues ordinary interest at the end of a day. If interest follows the
    /// schedule, principal paid late accrues penalty interest instead, so the balance is capped at the
    /// planned one. Principal paid early accrues nothing.
    pub(crate) fn accruing_balance_on(&self, day: Day, as_of: Option<Day>) -> Money {
        let owed = self.principal_owed_on(day, as_of);
        match self.contract.interest_on {
            InterestOn::Schedule => owed.min(self.principal_owed_on(day, None)),
            InterestOn::Balance => owed,
        }
    }

    /// Splits a date range into intervals with a constant balance and rate.
    pub(crate) fn constant_balance_intervals(
        &self,
        from: Day,
        to: Day,
        as_of: Option<Day>,
    ) -> Vec<(Day, Day)> {
        let mut days: Vec<Day> =
            self.balance_or_rate_change_dates(as_of).filter(|day| *day > from && *day < to).collect();
        days.extend([from, to]);
        days.sort_unstable();
        days.dedup();
        days.iter().copied().zip(days.iter().copied().skip(1)).collect()
    }

    /// Returns the days on which the balance or the rate changes, unordered.
    pub(crate) fn balance_or_rate_change_dates(&self, as_of: Option<Day>) -> impl Iterator<Item = Day> {
        (self.principal_movements.iter().map(|(day, _)| *day))
            .chain(self.rates.iter().map(|(day, _)| *day))
            .chain(self.rows.iter().map(|row| row.due_on))
            .chain(self.early_settlements.iter().map(|settlement| settlement.settled_on))
            .chain(as_of)
    }

    /// Returns the principal owed at the end of a day: the actual balance before `as_of`, and from then on
    /// the planned balance, with overdue amounts treated as paid.
    fn principal_owed_on(&self, day: Day, as_of: Option<Day>) -> Money {
        if as_of.is_some_and(|as_of| day < as_of) {
            let moved =
                self.principal_movements.iter().filter(|(from, _)| *from <= day).map(|(_, amount)| *amount);
            return -moved.sum::<Money>();
        }
        let drawn: Money = self
            .draws
            .iter()
            .filter(|draw| draw.on <= day)
            .map(|draw| from_schedule_money(draw.amount))
            .sum();
        let settlement = self.early_settlements.iter().rfind(|settlement| settlement.settled_on <= day);
        let settled = |key: u32| {
            settlement.map_or(Money::ZERO, |settlement| {
                owed::principal_settled_early(&settlement.principal_by_row_key, key)
            })
        };
        let repaid = self.rows.iter().map(|row| match (row.due_on <= day, as_of) {
            (true, _) => row.principal_scheduled(),
            (false, Some(_)) => owed::principal_paid_in_advance(row, self.is_schedule_frozen),
            (false, None) => settled(row.key),
        });
        drawn - repaid.sum::<Money>()
    }

    /// Returns the interest rate that applies on a day.
    pub fn rate_on(&self, day: Day) -> Rate {
        let current = self.rates.iter().rev().find(|(from, _)| *from <= day);
        current.map_or(self.contract.terms.rate, |(_, rate)| *rate)
    }

    /// Accrues penalty interest up to a day, at the product's multiple of the rate. On days when overdue
    /// principal already accrues ordinary interest, only the excess over the ordinary rate is charged.
    pub(crate) fn accrue_penalty_interest(&mut self, to: Day) {
        let is_overdue = |row: &ScheduleRow| row.due_on < to && row.outstanding_principal().is_positive();
        let Some(multiple) = self.contract.penalty_multiple.filter(|_| self.rows.iter().any(is_overdue))
        else {
            return;
        };
        let full_multiple = multiple.numerator();
        let excess_multiple = full_multiple.saturating_sub(multiple.denominator());
        let (aged_to, rate) = (self.penalties_accrued_to, self.rate_on(to));
        let ordinary_until = self.overdue_accrues_until().min(to);
        for row in self.rows.iter_mut().filter(|row| is_overdue(row)) {
            let (overdue, from) = (row.outstanding_principal(), row.due_on.max(aged_to));
            let intervals =
                [(from, ordinary_until, excess_multiple), (from.max(ordinary_until), to, full_multiple)];
            for (from, to, times) in intervals.into_iter().filter(|(from, to, _)| from < to) {
                let (part, whole) =
                    accrual::overdue_interest_factor(self.contract, &rate, from, to).into_raw();
                // Reducing a fraction is slow, and the sum is reduced anyway.
                let interest =
                    BigRational::new_raw(part * overdue.get() * times, whole * multiple.denominator());
                row.add_penalty_interest(self.contract, interest);
            }
        }
    }

    /// Returns the first day on which overdue principal accrues no ordinary interest. If interest follows the
    /// balance, instalments bill it up to the last one. Under earlier behaviour versions it is treated as
    /// accruing indefinitely.
    pub(crate) fn overdue_accrues_until(&self) -> Day {
        match self.contract.interest_on {
            InterestOn::Schedule => Day::MIN,
            InterestOn::Balance if !self.contract.behaviour.charges_full_penalty_on_unbilled_days() => {
                Day::MAX
            }
            InterestOn::Balance if self.is_interest_fixed() => Day::MIN,
            InterestOn::Balance => {
                let last = self.rows.iter().rfind(|row| row.kind == RowKind::Instalment);
                last.map_or(Day::MIN, |row| row.due_on)
            }
        }
    }

    /// Returns the day before which interest uses the actual balance, or `None` if it follows the schedule.
    pub(crate) fn actual_balance_cutoff(&self) -> Option<Day> {
        match self.contract.interest_on {
            InterestOn::Schedule => None,
            InterestOn::Balance => Some(self.penalties_accrued_to),
        }
    }
}

/// Prorates interest that was fixed at origination over the days that it covers.
pub(crate) fn prorated_planned_interest(row: &ScheduleRow, until: Day) -> BigRational {
    let part = row.from.days_until(until).max(0).unsigned_abs();
    crate::rational::money_to_rational(row.interest_planned)
        * crate::rational::ratio(u64::from(part), row.planned_days())
}

/// Returns the interest that a row's payments cover. The borrower pays interest net of its subsidy, so that subsidy
/// would be lost if the row billed only what was paid.
fn interest_covered_by_payments(row: &ScheduleRow, interest: Money, behaviour: Behaviour) -> Money {
    let paid = row.paid.interest;
    if behaviour.keeps_past_subsidy() && paid.is_positive() {
        (paid + row.subsidised).min(interest).max(paid)
    } else {
        paid
    }
}

/// Sets a row's interest and its principal, capped at the loan's remaining principal, and returns the principal.
///
/// An equal instalment bills carried-over interest only up to its constant total, unless `bills_all` is set.
/// For a row with an advance payment, `covered` is the interest that the payment covers. The row bills only
/// that amount if the paid principal leaves too little of the total for the full interest.
fn recalculate_row(
    row: &mut ScheduleRow,
    own_interest: Money,
    interest: Money,
    covered: Option<Money>,
    remaining: Money,
    bills_all: bool,
) -> Money {
    let paid = row.principal_scheduled_paid();
    let principal = match row.level {
        ConstantAmount::Total(total) if bills_all => {
            row.due.interest = interest.max(row.paid.interest);
            (total - row.due.interest).clamp_to_non_negative()
        }
        ConstantAmount::Total(total) => {
            let billed = interest.min(total.max(own_interest));
            row.due.interest =
                covered.filter(|_| paid > total - interest).unwrap_or(billed.max(row.paid.interest));
            (total - row.due.interest).clamp_to_non_negative()
        }
        ConstantAmount::Principal(principal) => {
            row.due.interest = interest.max(row.paid.interest);
            principal
        }
    };
    let principal = principal.min(remaining).max(paid);
    row.due.principal = principal + row.credited;
    principal
}

/// Returns the level of an instalment as currently planned: the amount that stays constant.
pub(crate) fn planned_constant_amount(row: &ScheduleRow, is_level: bool) -> ConstantAmount {
    if is_level {
        ConstantAmount::Total(row.principal_scheduled() + row.due.interest)
    } else {
        ConstantAmount::Principal(row.principal_scheduled())
    }
}
