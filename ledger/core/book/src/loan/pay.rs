//! Repayments: spreading money over the rows by the allocation order, and prepayment.

use super::allocation::{Age, Direction, InAdvance};
use super::contract::{InterestOn, Prepayment, SettlementDay};
use super::lifecycle::{Effect, LoanLifecycle};
use super::money::{Component, Money, Parts};
use super::row::{Level, Row, RowKind};
use super::status::LoanStatus;
use crate::behaviour::Behaviour;
use fen_terms::Day;

/// Which rows and components money goes to in one go.
struct AllocationPass<'a> {
    on: Day,
    age: Age,
    components: &'a [Component],
    in_advance: InAdvance,
}

impl LoanLifecycle<'_> {
    /// Repays, and gives back what is more than is owed. Who pays at least what settles the loan settles it, and pays no interest of days
    /// to come; loans of earlier rules took that first.
    pub(super) fn repay(
        &mut self,
        amount: Money,
        on: Day,
        in_advance: InAdvance,
        effect: &mut Effect,
    ) -> Money {
        if self.is_settled_by(amount, on) {
            self.settle(amount, on, effect)
        } else {
            self.pay(amount, on, in_advance, effect)
        }
    }

    /// Whether money settles the loan before its time. Where nothing is to come, it is spread as any other.
    fn is_settled_by(&self, amount: Money, on: Day) -> bool {
        let open = self.outstanding();
        let interest_paid: Money = self.rows.iter().map(|row| row.paid.interest).sum();
        // What settles the loan is never less than this, and takes longer to tell.
        if self.contract.behaviour < Behaviour::FIFTH || amount + interest_paid < open.principal {
            return false;
        }
        let owed = self.payoff(on) + self.overpaid;
        let is_future = |row: &Row| row.age(on) == Age::InAdvance && !row.is_settled();
        let accrues_on_balance = self.contract.interest_on == InterestOn::Balance && self.rows.iter().any(is_future);
        amount >= owed && (accrues_on_balance || owed < open.total())
    }

    /// Pays what can be paid of the rows, in the product's order, and gives back the rest.
    pub(super) fn pay(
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

    /// Pays the components of the rows of one age, row after row, until the money or the rows are at an end. A row may
    /// take nothing, where its interest has not begun to run: the next one is asked.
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
        remaining
    }

    /// The rows that the next money of a pass goes to: one, or all alike where it is spread; none that was asked in vain.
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

    /// Pays one component of rows in equal shares, rounded by the product's rule; the odd unit goes to the last.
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
        let share = super::lifecycle::from_terms(share);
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

    /// Pays one component of one row, and lets the interest follow where it is reckoned on the balance.
    fn pay_row(&mut self, key: u32, component: Component, limit: Money, on: Day) -> Money {
        let accrues_on_balance = self.contract.interest_on == InterestOn::Balance && !self.is_settled_early;
        if accrues_on_balance {
            self.bill_in_advance(key, component, on);
        }
        let includes_payment_day = self.contract.settlement_day == SettlementDay::BearsInterest;
        let Some(row) = self.rows.iter_mut().find(|row| row.key == key) else { return Money::ZERO };
        let paid = row.pay(component, limit, on);
        if component == Component::Principal && paid.is_positive() {
            let is_early = row.age(on) == Age::InAdvance;
            let counts_from = if is_early && includes_payment_day { on.plus_days(1).unwrap_or(on) } else { on };
            self.movements.push((counts_from, paid));
        }
        if accrues_on_balance && matches!(component, Component::Principal | Component::Interest) {
            self.reprice(0, Some(self.repricing_cutoff(on)));
        }
        paid
    }

    /// Sets what an instalment that is paid before its due day owes if it is paid on this day: interest up to the
    /// day, and principal for the rest of the instalment.
    fn bill_in_advance(&mut self, key: u32, component: Component, on: Day) {
        let Some(index) = self.rows.iter().position(|row| row.key == key) else { return };
        let Some(row) = self.rows.get(index) else { return };
        if row.kind != RowKind::Instalment || row.age(on) != Age::InAdvance {
            return;
        }
        let interest = self.interest_to(index, on).max(row.paid.interest);
        match component {
            Component::Interest => {
                if let Some(row) = self.rows.get_mut(index) {
                    row.due.interest = interest;
                }
            }
            Component::Principal => {
                let owed = self.outstanding_principal();
                if let Some(row) = self.rows.get_mut(index) {
                    let target = match row.level {
                        Level::Total(total) => total - interest,
                        Level::Principal(principal) => principal,
                    };
                    let paid = row.principal_scheduled_paid();
                    row.due.principal = target.min(paid + owed).max(paid) + row.credited;
                }
            }
            Component::Fee | Component::Penalty => {}
        }
    }

    /// The principal that the schedule is still to bring back, beside what was credited.
    fn outstanding_principal(&self) -> Money {
        let credited: Money = self.rows.iter().map(|row| row.credited - row.credited_open()).sum();
        let settled: Money = self.rows.iter().map(|row| row.paid.principal + row.written_off.principal).sum();
        self.drawn() + credited - settled
    }

    /// The interest of an instalment up to a day within or before its period, on what is really owed.
    pub(super) fn interest_to(&self, index: usize, on: Day) -> Money {
        let Some(row) = self.rows.get(index) else { return Money::ZERO };
        let until = match self.contract.settlement_day {
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => on,
            SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
        };
        if on < row.from {
            // A prepayment whose own day bears interest has moved the beginning to tomorrow.
            let is_moved = self.contract.behaviour >= Behaviour::FIFTH && self.current(on) == Some(index);
            let before = if is_moved { row.interest_settled + row.interest_carried } else { Money::ZERO };
            return before + self.interest_left_by_previous(index, on);
        }
        let exact = self.interest_exact(index, until.min(row.due_on), Some(until));
        exact.round(self.contract) + row.interest_carried
    }

    /// The place of the instalment whose period a day lies in.
    pub(super) fn current(&self, on: Day) -> Option<usize> {
        self.rows.iter().position(|row| row.kind == RowKind::Instalment && row.due_on > on)
    }

    /// The interest up to a day that the instalment before did not take up, because it was paid earlier.
    fn interest_left_by_previous(&self, index: usize, on: Day) -> Money {
        let Some(before) = self.instalments().take_while(|row_index| *row_index < index).last() else {
            return Money::ZERO;
        };
        let Some(row) = self.rows.get(before).filter(|row| row.is_settled()) else { return Money::ZERO };
        (self.interest_to(before, on) - row.due.interest).or_zero()
    }

    /// What settles the loan on a day: what is due, interest to the day, all principal, all charges; less interest that was paid for days
    /// to come.
    pub fn payoff(&self, on: Day) -> Money {
        self.owed_on_settlement(on).total() - self.overpaid - self.unearned_interest_paid(on)
    }

    /// The same by component, without what was paid too much.
    pub fn owed_today(&self, on: Day) -> Parts {
        let (mut owed, mut ahead) = (self.owed_on_settlement(on), self.unearned_interest_paid(on));
        for component in [Component::Interest, Component::Principal] {
            let part = ahead.min(owed[component]).or_zero();
            owed[component] -= part;
            ahead -= part;
        }
        owed
    }

    fn unearned_interest_paid(&self, on: Day) -> Money {
        self.unearned_interest_by_row(on).into_iter().map(|(_, amount)| amount).sum()
    }

    /// By the keys of instalments to come, what was paid of their interest and no day has borne when the loan is settled on a day. Loans of
    /// earlier rules keep it.
    fn unearned_interest_by_row(&self, on: Day) -> Vec<(u32, Money)> {
        if self.contract.behaviour < Behaviour::FIFTH || self.written_off_on.is_some() {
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
                self.interest_to(row_index, on)
            };
            let borrower_share = accrued - self.subsidy_on(accrued, row_index);
            (row.key, (row.paid.interest - borrower_share).or_zero())
        });
        rows.filter(|(_, amount)| amount.is_positive()).collect()
    }

    /// Where interest follows the balance nobody pays it for days to come. But an instalment may have paid that of an earlier one, which a further
    /// draw has opened again and which has billed it too.
    fn interest_paid_twice(&self, on: Day) -> Vec<(u32, Money)> {
        let Some(current) = self.current(on).filter(|_| self.outstanding().principal.is_positive()) else {
            return Vec::new();
        };
        let mut duplicate = self.interest_paid_from(current) - self.interest_to(current, on);
        let future = self.rows.iter().skip(current).rev().filter(|row| row.kind == RowKind::Instalment);
        let parts = future.map(|row| {
            let part = duplicate.min(row.paid.interest).or_zero();
            duplicate -= part;
            (row.key, part)
        });
        parts.filter(|(_, part)| part.is_positive()).collect()
    }

    /// What was paid of the interest of an instalment, and of all behind it.
    fn interest_paid_from(&self, index: usize) -> Money {
        let rows = self.rows.iter().skip(index).filter(|row| row.kind == RowKind::Instalment);
        rows.map(|row| row.paid.interest).sum()
    }

    /// What settles the loan by component, without what was paid too much: of interest, what its days have borne.
    pub fn owed_on_settlement(&self, on: Day) -> Parts {
        if self.written_off_on.is_some() {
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

    /// Whether the day of a settlement bears interest on less once what is due is paid: where interest follows the balance. Loans of
    /// earlier rules are asked for interest on all of it.
    fn dues_reduce_interest(&self, on: Day) -> bool {
        let is_due = |row: &Row| row.age(on) != Age::InAdvance && row.outstanding().principal.is_positive();
        self.contract.behaviour >= Behaviour::FIFTH
            && self.contract.interest_on == InterestOn::Balance
            && self.contract.settlement_day == SettlementDay::BearsInterest
            && self.rows.iter().any(is_due)
    }

    fn owed_at_current_balance(&self, on: Day) -> Parts {
        let (index, interest) = self.interest_of_settlement(on);
        let mut sum = Parts::ZERO;
        for (row_index, row) in self.rows.iter().enumerate() {
            let mut parts = row.outstanding();
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let is_current = Some(row_index) == index;
                let subsidy = self.subsidy_on(row.paid.interest + interest, row_index);
                parts.interest = if is_current { (interest - subsidy).or_zero() } else { Money::ZERO };
                parts.fees -= if is_current { Money::ZERO } else { row.fees_deferred(on).0 };
            }
            sum += parts;
        }
        sum
    }

    /// Interest of the period under way up to a day, less what of it was paid.
    pub fn accrued(&self, on: Day) -> Money {
        self.interest_to_date(on).1
    }

    /// The instalment whose period a day lies in, and the interest it bears up to that day that is not paid yet.
    fn interest_to_date(&self, on: Day) -> (Option<usize>, Money) {
        let Some(index) = self.current(on) else { return (None, Money::ZERO) };
        let Some(row) = self.rows.get(index) else { return (None, Money::ZERO) };
        // Once it is paid in advance, the next instalments take the interest of its further days. Earlier rules asked for that again.
        let is_carried_forward =
            self.contract.interest_on == InterestOn::Balance && self.contract.behaviour >= Behaviour::FIFTH;
        let paid = if is_carried_forward { self.interest_paid_from(index) } else { row.paid.interest };
        (Some(index), (self.interest_to(index, on) - paid).or_zero())
    }

    /// The instalment under way and what settling the loan on a day takes of its interest: that of its days, or where
    /// the product says so that of the whole period, once it has begun to run.
    fn interest_of_settlement(&self, on: Day) -> (Option<usize>, Money) {
        let (current, to_date) = self.interest_to_date(on);
        let charges_full_period = self.contract.settlement_day == SettlementDay::BearsToNextDueDay;
        let started = current.and_then(|index| self.rows.get(index)).filter(|row| charges_full_period && on > row.from);
        let for_period =
            started.map(|row| (row.due.interest - row.paid.interest - row.waived.interest).or_zero());
        (current, for_period.unwrap_or(to_date))
    }

    /// Repays early. What is due comes first; then, as the product says, the instalments in advance, or the whole
    /// loan, or principal outside the schedule with the interest of the day.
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
            return Ok(self.settle(amount, on, effect));
        }
        match self.contract.prepayment {
            Prepayment::KeepInstalments | Prepayment::FullSettlementOnly => {
                let in_advance = self.in_advance();
                Ok(self.pay(amount, on, in_advance, effect))
            }
            Prepayment::ShortenTerm | Prepayment::SmallerInstalments => {
                let remaining = self.pay_amounts_due(amount, on, effect);
                self.prepay_principal(remaining, on, effect)
            }
        }
    }

    fn pay_amounts_due(&mut self, amount: Money, on: Day, effect: &mut Effect) -> Money {
        let mut remaining = amount;
        for age in [Age::PastDue, Age::Due] {
            let components: Vec<Component> = self.contract.allocation.components(age).collect();
            let in_advance = InAdvance::NextInstalments;
            remaining = self.pay_pass(remaining, &AllocationPass { on, age, components: &components, in_advance }, effect);
        }
        remaining
    }

    /// Settles the loan with the interest of the day: what later instalments would have borne is never billed.
    /// Where interest follows the balance, that comes of itself, unless it was fixed at the outset.
    fn settle(&mut self, mut amount: Money, on: Day, effect: &mut Effect) -> Money {
        if self.dues_reduce_interest(on) {
            amount = self.pay_amounts_due(amount, on, effect);
        }
        for (key, refund) in self.unearned_interest_by_row(on) {
            if let Some(row) = self.rows.iter_mut().find(|row| row.key == key) {
                row.paid.interest -= refund;
                row.paid_early.interest -= refund;
                effect.parts.interest -= refund;
                amount += refund;
            }
        }
        let (current, interest) = self.interest_of_settlement(on);
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance && Some(row_index) != current {
                row.drop_planned_fee();
            }
        }
        let charges_to_date = self.contract.settlement_day != SettlementDay::BearsToNextDueDay;
        // Loans of earlier rules go on bearing interest that was fixed.
        let is_fixed = self.is_interest_fixed() && self.contract.behaviour >= Behaviour::FIFTH;
        if self.contract.interest_on == InterestOn::Balance && charges_to_date && !is_fixed {
            return self.pay(amount, on, InAdvance::NextInstalments, effect);
        }
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let unpaid = if Some(row_index) == current { interest } else { Money::ZERO };
                row.due.interest = row.paid.interest + row.waived.interest + unpaid;
            }
        }
        self.stop_interest_on_settled(on);
        self.subsidise();
        self.pay(amount, on, InAdvance::NextInstalments, effect)
    }

    /// Lets what is settled early bear nothing from a day on, so that only what is drawn later does.
    fn stop_interest_on_settled(&mut self, on: Day) {
        self.switch_bullet_to_daily();
        let is_fixed = self.is_interest_fixed();
        let current = self.current(on);
        let current_accrued =
            current.filter(|_| !is_fixed).map_or(Money::ZERO, |index| self.interest_to(index, on));
        for (row_index, row) in self.rows.iter_mut().enumerate() {
            if row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance {
                let row_accrued = if Some(row_index) == current { current_accrued } else { row.interest_settled };
                row.interest_settled += row.due.interest - row_accrued;
                if is_fixed {
                    row.interest_planned = Money::ZERO;
                }
            }
        }
        let mut principal: Vec<(u32, Money)> =
            self.rows.iter().map(|row| (row.key, row.principal_scheduled())).collect();
        principal.sort_unstable_by_key(|(key, _)| *key);
        self.settlements.push((on, principal));
        self.is_settled_early = true;
    }

    /// Pays the interest of the day and principal, in a row of its own, and lets the schedule follow; what is left once
    /// no principal is owed goes to what else is.
    fn prepay_principal(&mut self, amount: Money, on: Day, effect: &mut Effect) -> Result<Money, LoanStatus> {
        let (Some(current), interest) = self.interest_to_date(on) else { return Ok(amount) };
        if !amount.is_positive() {
            return Ok(Money::ZERO);
        }
        let keeps_accrued = self.contract.behaviour >= Behaviour::FIFTH;
        // What an earlier instalment has left to this one stays with it.
        let carried = self.rows.get(current).map_or(Money::ZERO, |row| row.interest_carried);
        let period_accrued = (self.interest_to(current, on) - carried).or_zero();
        let interest = if keeps_accrued { interest.min(period_accrued) } else { interest };
        let subsidy = self.subsidy_on(interest, current);
        let interest = interest - subsidy;
        let principal = (amount - interest).or_zero().min(self.principal_in_advance(on));
        let paid = Parts { interest: interest.min(amount), principal, ..Parts::ZERO };
        let from = self.rows.get(current).map_or(on, |row| row.from);
        let mut row = Row::new(self.next_key(), RowKind::Prepayment, from, on);
        row.due = paid;
        row.paid = paid;
        if paid.interest == interest {
            row.due.interest += subsidy;
            row.subsidised = subsidy;
        }
        row.level = Level::Principal(paid.principal);
        effect.parts += paid;
        let counts_from = match self.contract.settlement_day {
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => on,
            SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
        };
        self.movements.push((counts_from, paid.principal));
        if let Some(current) = self.rows.get_mut(current)
            && (keeps_accrued || paid.interest == interest)
        {
            current.from = counts_from.min(current.due_on);
            if keeps_accrued {
                // The instalment keeps what its days so far have borne and this row does not take: paid before, or not yet.
                current.interest_settled = period_accrued - row.due.interest;
            }
        }
        self.rows.push(row);
        self.sort_rows();
        self.adjust_after_prepayment(on)?;
        Ok(self.pay(amount - paid.total(), on, InAdvance::NextInstalments, effect))
    }

    /// The principal that instalments to come bring back.
    fn principal_in_advance(&self, on: Day) -> Money {
        let future = |row: &&Row| row.kind == RowKind::Instalment && row.age(on) == Age::InAdvance;
        self.rows.iter().filter(future).map(|row| row.outstanding().principal).sum::<Money>().or_zero()
    }
}
