//! Repayments: allocation of money to schedule rows in the allocation order, and prepayment.

use super::allocation::{Age, Direction, InAdvance};
use super::contract::{InterestOn, Prepayment, SettlementDay};
use super::lifecycle::{Effect, LoanLifecycle};
use super::money::{Component, Money, Parts};
use super::rational::{money_to_rational, round_down};
use super::row::{Level, Row, RowKind};
use super::status::LoanStatus;
use super::subsidy::ChargedDays;
use fen_terms::Day;

/// The rows and components that one allocation pass pays.
struct AllocationPass<'a> {
    on: Day,
    age: Age,
    components: &'a [Component],
    in_advance: InAdvance,
}

impl LoanLifecycle<'_> {
    /// Applies a repayment and returns the excess over the amount owed. A payment of at least the payoff
    /// amount settles the loan and pays no future interest. Loans under earlier behaviour versions collected
    /// that interest first.
    pub(super) fn repay(
        &mut self,
        amount: Money,
        on: Day,
        in_advance: InAdvance,
        effect: &mut Effect,
    ) -> Money {
        if self.is_settled_by(amount, on) {
            self.settle_early(amount, on, effect)
        } else {
            self.allocate_payment(amount, on, in_advance, effect)
        }
    }

    /// Returns whether an amount settles the loan early. If no future instalments remain, it is allocated
    /// like any other payment.
    fn is_settled_by(&self, amount: Money, on: Day) -> bool {
        let open = self.outstanding();
        let interest_paid: Money = self.rows.iter().map(|row| row.paid.interest).sum();
        // The payoff amount is never below this bound, and is more expensive to compute.
        if !self.contract.behaviour.settles_on_sufficient_repayment()
            || amount + interest_paid < open.principal
        {
            return false;
        }
        let owed = self.payoff(on) + self.overpaid;
        let is_future = |row: &Row| row.age(on) == Age::InAdvance && !row.is_settled();
        let accrues_on_balance =
            self.contract.interest_on == InterestOn::Balance && self.rows.iter().any(is_future);
        amount >= owed && (accrues_on_balance || owed < open.total())
    }

    /// Pays as much of the rows as possible in the product's allocation order, and returns the remainder.
    pub(super) fn allocate_payment(
        &mut self,
        amount: Money,
        on: Day,
        in_advance: InAdvance,
        effect: &mut Effect,
    ) -> Money {
        let allocation = self.contract.allocation;
        let mut remaining = amount;
        match allocation.direction {
            Direction::Horizontal => {
                for age in allocation.ages() {
                    let components: Vec<Component> = allocation.components(age).collect();
                    let pass = AllocationPass { on, age, components: &components, in_advance };
                    remaining = self.pay_pass(remaining, &pass, effect);
                }
            }
            Direction::Vertical => {
                for target in *allocation.order() {
                    remaining = self.pay_pass(
                        remaining,
                        &AllocationPass { on, age: target.age, components: &[target.component], in_advance },
                        effect,
                    );
                }
            }
        }
        remaining
    }

    /// Returns whether the rule of that name applies. It also does to an older event that a newer, backdated one
    /// precedes, because the older event then allocates other amounts than it did.
    fn allocates_whole_advance_payment(&self) -> bool {
        self.event_behaviour.max(self.posting_behaviour).allocates_whole_advance_payment()
    }

    /// Pays only rows that are not due yet, and returns the remainder.
    pub(super) fn pay_in_advance(
        &mut self,
        amount: Money,
        in_advance: InAdvance,
        effect: &mut Effect,
    ) -> Money {
        let age = Age::InAdvance;
        let components: Vec<Component> = self.contract.allocation.components(age).collect();
        self.pay_pass(
            amount,
            &AllocationPass { on: effect.on, age, components: &components, in_advance },
            effect,
        )
    }

    /// Pays the components of the rows of one age, row by row, until the money or the rows run out. A row
    /// whose interest has not started to accrue may accept nothing, in which case the next row is tried.
    fn pay_pass(&mut self, amount: Money, pass: &AllocationPass<'_>, effect: &mut Effect) -> Money {
        let mut remaining = amount;
        let mut exhausted: Vec<u32> = Vec::new();
        while remaining.is_positive() {
            let keys = self.rows_to_pay(pass, &exhausted);
            if keys.is_empty() {
                break;
            }
            let before = remaining;
            for component in pass.components {
                remaining = self.pay_equally(remaining, pass.on, *component, &keys, effect);
            }
            if remaining == before {
                exhausted.extend(keys);
            }
        }
        let is_spread = pass.age == Age::InAdvance && pass.in_advance == InAdvance::Spread;
        if is_spread && remaining.is_positive() && self.allocates_whole_advance_payment() {
            let pass = AllocationPass { in_advance: InAdvance::LastInstalments, ..*pass };
            return self.pay_pass(remaining, &pass, effect);
        }
        remaining
    }

    /// Returns the rows that a pass pays next: one row, or all of them if the payment is spread. Excludes
    /// rows that have already accepted nothing.
    fn rows_to_pay(&self, pass: &AllocationPass<'_>, exhausted: &[u32]) -> Vec<u32> {
        let owes = |row: &&Row| {
            let outstanding = row.outstanding();
            row.age(pass.on) == pass.age
                && !exhausted.contains(&row.key)
                && pass.components.iter().any(|component| outstanding[*component].is_positive())
        };
        let mut keys = self.rows.iter().filter(owes).map(|row| row.key);
        match (pass.age, pass.in_advance) {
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
        effect: &mut Effect,
    ) -> Money {
        let Ok(count) = u128::try_from(keys.len()) else { return amount };
        if count == 0 || !amount.is_positive() {
            return amount;
        }
        let mode = self.contract.terms.rounding.mode;
        let unit = fen_terms::Money::new(1);
        let share = mode.divide(amount.to_amount().get(), count, unit).expect("money is bounded");
        let share = super::conversion::from_schedule_money(share);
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
    pub(super) fn pay_row(&mut self, key: u32, component: Component, limit: Money, on: Day) -> Money {
        let accrues_on_balance = self.contract.interest_on == InterestOn::Balance && !self.is_settled_early;
        if accrues_on_balance {
            self.bill_in_advance(key, component, on);
        }
        let includes_payment_day = self.contract.settlement_day == SettlementDay::BearsInterest;
        let Some(row) = self.rows.iter_mut().find(|row| row.key == key) else { return Money::ZERO };
        let paid = row.pay(component, limit, on);
        if component == Component::Principal && paid.is_positive() {
            let is_early = row.age(on) == Age::InAdvance;
            let counts_from =
                if is_early && includes_payment_day { on.plus_days(1).unwrap_or(on) } else { on };
            self.movements.push((counts_from, paid));
        }
        if accrues_on_balance && matches!(component, Component::Principal | Component::Interest) {
            self.recalculate_instalments(0, Some(self.repricing_cutoff(on)));
        }
        paid
    }

    /// Bills an instalment that is paid before its due date: interest up to the payment date, and principal
    /// for the rest of the instalment.
    fn bill_in_advance(&mut self, key: u32, component: Component, on: Day) {
        let Some(index) = self.rows.iter().position(|row| row.key == key) else { return };
        let Some(row) = self.rows.get(index) else { return };
        if row.kind != RowKind::Instalment || row.age(on) != Age::InAdvance {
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
                let owed = self.outstanding_principal();
                // The only instalment with unpaid principal takes the remainder, even beyond its level.
                let takes_remainder = self.allocates_whole_advance_payment()
                    && self.rows.iter().all(|row| {
                        row.key == key
                            || row.kind != RowKind::Instalment
                            || row.outstanding().principal.is_zero()
                    });
                if let Some(row) = self.rows.get_mut(index) {
                    let target = match row.level {
                        Level::Total(total) => total - interest,
                        Level::Principal(principal) => principal,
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
    fn outstanding_principal(&self) -> Money {
        let credited: Money = self.rows.iter().map(|row| row.credited - row.credited_open()).sum();
        let settled: Money = self.rows.iter().map(|row| row.paid.principal + row.written_off.principal).sum();
        let waived = |row: &Row| row.principal_scheduled_cleared() - row.principal_scheduled_paid();
        self.drawn() + credited - settled - self.rows.iter().map(waived).sum::<Money>()
    }

    /// Returns an instalment's interest on the actual balance, up to a date within or before its period.
    pub(super) fn instalment_interest_to(&self, index: usize, on: Day) -> Money {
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
    pub(super) fn current_instalment_index(&self, on: Day) -> Option<usize> {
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
        (self.instalment_interest_to(before, on) - row.due.interest).or_zero()
    }

    /// Returns the payoff amount on a date: amounts due, interest to date, all principal and all charges,
    /// less interest paid for future days.
    pub fn payoff(&self, on: Day) -> Money {
        self.owed_on_settlement(on).total() - self.overpaid - self.unearned_interest_paid(on)
    }

    /// Returns the amounts owed on a date, as the general ledger holds them. Interest paid for future days
    /// reduces the interest owed, but never the principal. The payoff amount is the total less the rest of
    /// that interest and any overpayment.
    pub fn owed_today(&self, on: Day) -> Parts {
        let owed = self.owed_on_settlement(on);
        Parts { interest: (owed.interest - self.unearned_interest_paid(on)).or_zero(), ..owed }
    }

    pub(super) fn unearned_interest_paid(&self, on: Day) -> Money {
        self.unearned_interest_by_row(on).into_iter().map(|(_, amount)| amount).sum()
    }

    /// Returns the interest that was paid on future instalments but has not accrued if the loan is settled on
    /// a date, by row key. Loans under earlier behaviour versions do not refund it.
    pub(super) fn unearned_interest_by_row(&self, on: Day) -> Vec<(u32, Money)> {
        // An early settlement has already refunded it.
        let is_settled = self.is_settled_early && self.event_behaviour.keeps_settlement_final();
        let is_final = is_settled || self.written_off_on.is_some() || self.concessions.is_negotiated;
        if !self.contract.behaviour.refunds_unearned_interest() || is_final {
            return Vec::new();
        }
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        if self.contract.interest_on == InterestOn::Balance {
            return if charges_full_period { Vec::new() } else { self.interest_paid_twice(on) };
        }
        let (current, _) = self.interest_to_date(on);
        let future = |(_, row): &(usize, &Row)| {
            row.kind == RowKind::Instalment
                && row.age(on) == Age::InAdvance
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
            (row.key, (row.paid.interest - borrower_share).or_zero())
        });
        rows.filter(|(_, amount)| amount.is_positive()).collect()
    }

    /// Returns interest that was paid twice. Interest on the balance is never paid for future days, but an
    /// instalment may have paid that of an earlier one, which a further draw then reopened and which billed
    /// it again.
    fn interest_paid_twice(&self, on: Day) -> Vec<(u32, Money)> {
        let Some(current) =
            self.current_instalment_index(on).filter(|_| self.outstanding().principal.is_positive())
        else {
            return Vec::new();
        };
        let mut duplicate = self.interest_paid_from(current) - self.instalment_interest_to(current, on);
        let future = self.rows.iter().skip(current).rev().filter(|row| row.kind == RowKind::Instalment);
        let parts = future.map(|row| {
            let part = duplicate.min(row.paid.interest).or_zero();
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
        if self.written_off_on.is_some() || self.concessions.is_negotiated {
            return self.outstanding();
        }
        if !self.dues_reduce_interest(on) {
            return self.owed_at_current_balance(on);
        }
        let mut after_dues = self.clone();
        let mut dues = Effect { event: 0, on, parts: Parts::ZERO, overpaid: Money::ZERO };
        after_dues.pay_amounts_due(self.outstanding().total(), on, &mut dues);
        dues.parts + after_dues.owed_at_current_balance(on)
    }

    /// Returns whether paying the amounts due first reduces the settlement day's interest, as it does when
    /// interest accrues on the balance. Loans under earlier behaviour versions are charged on the full
    /// balance.
    fn dues_reduce_interest(&self, on: Day) -> bool {
        let is_due = |row: &Row| row.age(on) != Age::InAdvance && row.outstanding().principal.is_positive();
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
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let is_current = Some(row_index) == index;
                let subsidy = self.subsidy_on_interest(row.paid.interest + interest, row_index, on);
                parts.interest = if is_current { (interest - subsidy).or_zero() } else { Money::ZERO };
                parts.fees -= if is_current { Money::ZERO } else { row.fees_deferred(on).0 };
            }
            sum += parts;
        }
        sum
    }

    /// Returns the unpaid interest of the current period up to a date.
    pub fn accrued(&self, on: Day) -> Money {
        if self.concessions.is_negotiated { Money::ZERO } else { self.interest_to_date(on).1 }
    }

    /// Returns the instalment whose period contains a date, and its unpaid interest up to that date.
    fn interest_to_date(&self, on: Day) -> (Option<usize>, Money) {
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
        (Some(index), (self.instalment_interest_to(index, on) - paid).or_zero())
    }

    /// Returns whether no instalment from `index` on can bill interest. A charge-off freezes the schedule, so only a
    /// payment to an open instalment bills it.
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
            // With interest on the balance, the instalment that bills deferred interest also holds its payments.
            let is_paid_later = self.contract.interest_on == InterestOn::Balance && self.is_deferring(index);
            let paid = if is_paid_later { self.interest_paid_from(index) } else { row.paid.interest };
            Some((self.whole_period_interest(index) - paid - row.waived.interest).or_zero())
        });
        (current, for_period.unwrap_or(to_date))
    }

    /// Returns an instalment's interest up to its due date, including what it defers to a later one.
    fn whole_period_interest(&self, index: usize) -> Money {
        let Some(row) = self.rows.get(index) else { return Money::ZERO };
        if !self.is_deferring(index) {
            return row.due.interest;
        }
        let as_of = self.actual_balance_cutoff().map(|day| self.repricing_cutoff(day));
        let mut exact = self.exact_interest_until(index, row.due_on, as_of);
        exact.add_exact(self.deferred_interest(index).into());
        exact.round(self.contract) + row.interest_carried
    }

    /// Applies a prepayment. Amounts due are paid first. Depending on the product, the rest pays instalments
    /// in advance, the whole loan, or unscheduled principal with interest to date.
    pub(super) fn prepay(
        &mut self,
        amount: Money,
        on: Day,
        effect: &mut Effect,
    ) -> Result<Money, LoanStatus> {
        let payoff = self.payoff(on);
        let is_full = amount >= payoff;
        if self.must_settle_in_full() && !is_full {
            return Err(LoanStatus::OnlyFullSettlement);
        }
        if is_full {
            return Ok(self.settle_early(amount, on, effect));
        }
        // A settled loan has no schedule left to change.
        let is_final = self.is_settled_early && self.event_behaviour.keeps_settlement_final();
        match if is_final { Prepayment::KeepInstalments } else { self.contract.prepayment } {
            Prepayment::KeepInstalments | Prepayment::FullSettlementOnly => {
                let in_advance = self.default_advance_allocation();
                Ok(self.allocate_payment(amount, on, in_advance, effect))
            }
            Prepayment::ShortenTerm | Prepayment::SmallerInstalments => {
                let remaining = self.pay_amounts_due(amount, on, effect);
                if !remaining.is_positive() {
                    return Ok(Money::ZERO);
                }
                let advance = self.withdraw_advance_payments(on);
                let rest = self.prepay_principal(remaining, on, effect)?;
                Ok(rest + self.restore_advance_payments(&advance, effect))
            }
        }
    }

    fn pay_amounts_due(&mut self, amount: Money, on: Day, effect: &mut Effect) -> Money {
        let mut remaining = amount;
        for age in [Age::PastDue, Age::Due] {
            let components: Vec<Component> = self.contract.allocation.components(age).collect();
            let in_advance = InAdvance::NextInstalments;
            remaining = self.pay_pass(
                remaining,
                &AllocationPass { on, age, components: &components, in_advance },
                effect,
            );
        }
        remaining
    }

    /// Settles the loan with interest to date. Interest on later instalments is never billed. This is
    /// automatic when interest accrues on the balance, unless it was fixed at origination.
    pub(super) fn settle_early(&mut self, mut amount: Money, on: Day, effect: &mut Effect) -> Money {
        // After a backdated write-off, no interest is left to recalculate.
        if self.written_off_on.is_some() && self.posting_behaviour.writes_off_amount_owed() {
            return self.allocate_payment(amount, on, InAdvance::NextInstalments, effect);
        }
        if self.dues_reduce_interest(on) {
            amount = self.pay_amounts_due(amount, on, effect);
        }
        self.bill_deferred_period(on);
        self.end_interest_deferral(on);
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
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance && Some(row_index) != current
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
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let unpaid = if Some(row_index) == current { interest } else { Money::ZERO };
                row.due.interest = row.paid.interest + row.waived.interest + unpaid;
            }
        }
        if !self.is_settled_early {
            self.fix_settled_subsidy(on);
        }
        self.stop_interest_on_settled(on);
        self.assign_subsidy_to_rows();
        self.allocate_payment(amount, on, InAdvance::NextInstalments, effect)
    }

    /// Bills the current period's deferred interest, if a settlement charges the whole period.
    fn bill_deferred_period(&mut self, on: Day) {
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        let Some(index) = self.current_instalment_index(on).filter(|_| charges_full_period) else { return };
        let interest = self.whole_period_interest(index);
        if let Some(row) = self.rows.get_mut(index) {
            row.due.interest = row.due.interest.max(interest);
        }
    }

    /// Settles a loan whose advance payments cover the payoff amount after a change of terms, as they would have if
    /// they had followed it. Returns the excess.
    pub(super) fn settle_if_covered_by_advance(&mut self, effect: &mut Effect) -> Money {
        let is_covered = self.event_behaviour.reallocates_advance_payments()
            && !self.is_settled_early
            && self.is_settled_by(Money::ZERO, effect.on);
        if is_covered { self.settle_early(Money::ZERO, effect.on, effect) } else { Money::ZERO }
    }

    /// Treats a loan as settled early if advance payments have repaid it and a settlement would have saved nothing, as
    /// at a rate of zero. A change of its terms would otherwise charge interest on the repaid instalments.
    pub(super) fn settle_if_fully_repaid(&mut self, on: Day) {
        let mut future = self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > on);
        let is_repaid = self.event_behaviour.keeps_settlement_final()
            && self.contract.interest_on == InterestOn::Schedule
            && !self.is_settled_early
            && self.current_instalment_index(on).is_some()
            && self.outstanding().principal.is_zero()
            && (future.all(|row| row.due.interest.is_zero())
                || (self.outstanding().total().is_zero() && self.unearned_interest_paid(on).is_zero()));
        if is_repaid {
            self.fix_settled_subsidy(on);
            self.stop_interest_on_settled(on);
        }
    }

    /// Stops interest on the early-settled principal from a date, so that only later draws accrue.
    fn stop_interest_on_settled(&mut self, on: Day) {
        self.switch_bullet_to_daily();
        let is_fixed = self.is_interest_fixed();
        let current = self.current_instalment_index(on);
        let current_accrued =
            current.filter(|_| !is_fixed).map_or(Money::ZERO, |index| self.instalment_interest_to(index, on));
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let row_accrued =
                    if Some(row_index) == current { current_accrued } else { row.interest_settled };
                row.interest_settled += row.due.interest - row_accrued;
                if Some(row_index) != current && self.event_behaviour.keeps_settlement_final() {
                    row.interest_carried = Money::ZERO;
                }
                if is_fixed {
                    row.interest_planned = Money::ZERO;
                    if self.event_behaviour.keeps_past_days_when_drawing() {
                        // The amount due already includes carried interest, and that from before a draw.
                        row.interest_settled = (row.due.interest - row.interest_carried).or_zero();
                    }
                }
            }
        }
        let mut principal: Vec<(u32, Money)> =
            self.rows.iter().map(|row| (row.key, row.principal_scheduled())).collect();
        principal.sort_unstable_by_key(|(key, _)| *key);
        self.settlements.push((on, principal));
        self.settled_draws = self.draws.len();
        self.is_settled_early = true;
    }

    /// Pays interest to date and principal in a separate row, then adjusts the schedule. Any amount left
    /// after the principal is repaid goes to other outstanding amounts.
    fn prepay_principal(&mut self, amount: Money, on: Day, effect: &mut Effect) -> Result<Money, LoanStatus> {
        let (Some(current), interest) = self.interest_to_date(on) else {
            // After the last instalment, a charge or a chargeback can still be due in the future.
            let pays = self.allocates_whole_advance_payment();
            return Ok(if pays {
                self.allocate_payment(amount, on, InAdvance::NextInstalments, effect)
            } else {
                amount
            });
        };
        if self.allocates_whole_advance_payment() && self.principal_in_advance(on).is_zero() {
            // No principal is left to prepay, so the schedule does not change.
            return Ok(self.allocate_payment(amount, on, InAdvance::NextInstalments, effect));
        }
        let keeps_accrued = self.contract.behaviour.accrues_once_before_prepayment();
        // The interest of earlier periods stays with the instalments.
        let period_accrued = (self.instalment_interest_to(current, on)
            - self.interest_from_earlier_periods(current))
        .or_zero();
        let interest = (interest - self.subsidy_of_paid_interest(current, on)).or_zero();
        let interest = if keeps_accrued { interest.min(period_accrued) } else { interest };
        let counts_from = match self.contract.settlement_day {
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => on,
            SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
        };
        let subsidy = self.subsidy_on_prepaid(interest, current, counts_from);
        let interest = interest - subsidy;
        let principal = (amount - interest).or_zero().min(self.principal_in_advance(on));
        let paid = Parts { interest: interest.min(amount), principal, ..Parts::ZERO };
        let from = self.rows.get(current).map_or(on, |row| row.from);
        let mut row = Row::new(self.next_key(), RowKind::Prepayment, from, on);
        row.due = paid;
        row.paid = paid;
        if paid.interest == interest {
            row.subsidised = subsidy;
        } else if keeps_accrued && self.event_behaviour.subsidises_partly_prepaid_interest() {
            let paid_fraction = money_to_rational(paid.interest) / money_to_rational(interest);
            row.subsidised = round_down(&(money_to_rational(subsidy) * paid_fraction));
        }
        row.due.interest += row.subsidised;
        row.level = Level::Principal(paid.principal);
        effect.parts += paid;
        self.keep_period_subsidy_fraction(current, ChargedDays::Before(counts_from));
        self.movements.push((counts_from, paid.principal));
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
    pub(super) fn principal_in_advance(&self, on: Day) -> Money {
        let future = |row: &&Row| row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance;
        let is_scheduled_only = self.event_behaviour.prepays_only_scheduled_principal();
        let unpaid = |row: &Row| {
            row.outstanding().principal - if is_scheduled_only { row.credited_open() } else { Money::ZERO }
        };
        self.rows.iter().filter(future).map(unpaid).sum::<Money>().or_zero()
    }
}
