//! One loan that is repaid from takings: its balance, its arrears and its position in the control accounts.
//!
//! Period `i`, counted from zero, ends `(i + 1) * period_days` after disbursement, and its minimum is due on
//! that day. Repayments clear arrears first. A surplus over one period's minimum does not count towards the
//! next. The days after the last complete period have no minimum, because everything is due on the final date.
//!
//! A sale costs the same however many preceded it, because the loan keeps totals instead of replaying events.

use super::amortisation::ExpectedAmortisation;
use super::terms::{TakingsTerms, divide_rounded};
use crate::loan::order::LoanOperation;
use crate::quantity::Timestamp;
use crate::{LoanNumber, ProductNumber};
use fen_loans::control::{Position, Role};
use fen_loans::event::EventId;
use fen_loans::money::{Money, Parts};
use fen_loans::position::{Classification, bill_loss_compensation};
use fen_loans::product::Product;
use fen_loans::share::{SharedAmounts, funders_share};
use fen_terms::{Day, Percent};

/// The repayments of one period.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct PeriodRepayments {
    pub(crate) amount: Money,
    /// The sum of each repayment times its days since disbursement, which gives their average date.
    pub(crate) amount_days: Money,
    /// The sum of each repayment times the square of its days since disbursement, which gives their spread around
    /// the average date.
    pub(crate) amount_days_squared: Money,
}

impl PeriodRepayments {
    /// Adds a repayment, or removes one if the amount is negative.
    pub(crate) fn add(&mut self, amount: Money, days: i32) {
        self.amount += amount;
        self.amount_days = (self.amount_days + times_days(amount, days)).clamp_to_non_negative();
        self.amount_days_squared =
            (self.amount_days_squared + times_days(times_days(amount, days), days)).clamp_to_non_negative();
        if self.amount.is_zero() {
            *self = Self::default();
        }
    }
}

/// The minimums and the final date of a rescheduled loan, and its watch period.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RepaymentPlan {
    /// The first period whose minimum counts. Earlier arrears are part of the later minimums.
    pub(crate) first_period: usize,
    pub(crate) minimum: Money,
    pub(crate) final_due_date: Day,
    /// The first day after the watch period.
    pub(crate) watched_until: Day,
    /// The days past due at the rescheduling, which bound the class during the watch period.
    pub(crate) days_past_due: u32,
}

/// The sale of a loan to another lender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LoanSale {
    pub(crate) owner: u128,
    /// The fee earned before the sale. The rest belongs to the buyer.
    pub(crate) fee_earned: Money,
    /// The price and the gain, unless the loan was sold at its carrying amount.
    pub(crate) price_and_gain: Option<(Money, Money)>,
}

/// What the bank has changed since the disbursement.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Amendments {
    pub(crate) waived_principal: Money,
    pub(crate) waived_fee: Money,
    pub(crate) plan: Option<RepaymentPlan>,
    pub(crate) sale: Option<LoanSale>,
    /// The id and the date of the last amendment or write-off. The id is zero for a write-off that posted nothing.
    pub(crate) last: Option<(EventId, Day)>,
    /// Whether the disbursement was reversed.
    pub(crate) is_cancelled: bool,
}

/// A loan event that was applied. The shares of sales are not stored.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TakingsEvent {
    pub(crate) operation: LoanOperation,
    pub(crate) timestamp: Timestamp,
    /// The principal and the fee that the event paid, waived or wrote off.
    pub(crate) settled: (Money, Money),
    /// The amendments before the event, which its reversal restores.
    pub(crate) before: Amendments,
    pub(crate) is_reversed: bool,
}

/// A takings loan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TakingsLoan {
    pub(crate) id: LoanNumber,
    pub(crate) product_id: ProductNumber,
    pub(crate) product_version: u32,
    pub(crate) terms: TakingsTerms,
    pub(crate) disbursed_on: Day,
    pub(crate) amortisation: ExpectedAmortisation,
    /// The loan's repayments by period, up to the last period that has any.
    pub(crate) repayments_by_period: Vec<PeriodRepayments>,
    /// The total repaid on the loan, including recoveries.
    pub(crate) repaid: Money,
    /// The part of `repaid` from reservations of other shards, whose sales this shard cannot identify.
    pub(crate) repaid_via_other_shards: Money,
    /// The total that was repaid before the write-off, if there was one.
    pub(crate) repaid_at_write_off: Option<Money>,
    pub(crate) fee_earned: Money,
    /// The loan's posted provision, before any relief from cover.
    pub(crate) provision: Money,
    /// The day of the loan's last change. During day-end it can be ahead of the business date.
    pub(crate) as_of: Day,
    /// The next day at whose start day-end must process the loan.
    pub(crate) next_processing_day: Option<Day>,
    pub(crate) amendments: Amendments,
    pub(crate) events: Vec<TakingsEvent>,
}

/// Returns a percentage of an amount, rounded half up.
pub(crate) fn percent_of(amount: Money, percent: Percent) -> Money {
    let scaled =
        amount.clamp_to_non_negative().to_amount().get().saturating_mul(u128::from(percent.numerator()));
    Money::from_minor(divide_rounded(scaled, u128::from(percent.denominator()).saturating_mul(100)))
}

/// Multiplies an amount by a number of days or periods.
fn times_days(amount: Money, days: i32) -> Money {
    Money::new(amount.get().saturating_mul(i128::from(days)))
}

impl TakingsLoan {
    /// Creates a loan from valid terms.
    pub(crate) fn new(
        id: LoanNumber,
        product: (ProductNumber, u32),
        terms: TakingsTerms,
        today: Day,
    ) -> Self {
        Self {
            id,
            product_id: product.0,
            product_version: product.1,
            terms,
            disbursed_on: today,
            amortisation: ExpectedAmortisation::solve_effective_rate(&terms, today),
            repayments_by_period: Vec::new(),
            repaid: Money::ZERO,
            repaid_via_other_shards: Money::ZERO,
            repaid_at_write_off: None,
            fee_earned: Money::ZERO,
            provision: Money::ZERO,
            as_of: today,
            next_processing_day: None,
            amendments: Amendments::default(),
            events: Vec::new(),
        }
    }

    /// Returns the amount disbursed and, as interest, the fee. Both are zero once the disbursement is reversed.
    pub(crate) fn agreed(&self) -> Parts {
        if self.amendments.is_cancelled {
            return Parts::ZERO;
        }
        let [principal, interest] = [self.terms.amount.get(), self.terms.fee.get()].map(Money::from_minor);
        Parts { principal, interest, ..Parts::ZERO }
    }

    /// Returns the amount that the borrower owes, also after a write-off.
    pub(crate) fn amount_owed(&self) -> Money {
        (self.agreed() - self.waived()).total() - self.repaid
    }

    /// Returns the day of the last change and the arrears on it, if the loan is open.
    pub(crate) fn open_arrears(&self) -> Option<(Day, Money)> {
        (self.amount_owed().is_positive() && !self.is_derecognised())
            .then(|| (self.as_of, self.arrears(self.as_of).0))
    }

    pub(crate) fn waived(&self) -> Parts {
        Parts {
            principal: self.amendments.waived_principal,
            interest: self.amendments.waived_fee,
            ..Parts::ZERO
        }
    }

    /// Returns the principal and the unearned fee, as they were at any write-off.
    pub(crate) fn owed_before_write_off(&self) -> Parts {
        let principal = self.principal_before_write_off();
        Parts { principal, interest: self.amount_owed() + self.recovered_amount() - principal, ..Parts::ZERO }
    }

    /// Returns the principal and the unearned fee, which are zero after a write-off.
    pub(crate) fn outstanding(&self) -> Parts {
        if self.repaid_at_write_off.is_some() { Parts::ZERO } else { self.owed_before_write_off() }
    }

    /// Returns the fee that a total repayment earns. Once a waiver has used up the principal or the fee, the other takes all.
    pub(crate) fn fee_earned_by(&self, repaid: Money) -> Money {
        let Parts { principal, interest: fee, .. } = self.agreed() - self.waived();
        self.amortisation.fee_earned(repaid).max(repaid - principal).min(fee)
    }

    /// Returns the principal that had been waived by a timestamp.
    pub(crate) fn waived_principal_at(&self, timestamp: Timestamp) -> Money {
        let next = self.events.iter().find(|event| event.timestamp > timestamp);
        next.map_or(&self.amendments, |event| &event.before).waived_principal
    }

    pub(crate) fn sale_gain(&self) -> Money {
        self.amendments.sale.and_then(|sale| sale.price_and_gain).map_or(Money::ZERO, |(_, gain)| gain)
    }

    /// Returns the amount disbursed less the principal repaid or waived before any write-off.
    pub(crate) fn principal_before_write_off(&self) -> Money {
        let repaid = self.repaid_at_write_off.unwrap_or(self.repaid);
        self.agreed().principal - self.amendments.waived_principal - (repaid - self.fee_earned)
    }

    /// Returns the principal on the balance sheet.
    pub(crate) fn carrying_principal(&self) -> Money {
        if self.is_derecognised() { Money::ZERO } else { self.principal_before_write_off() }
    }

    /// Returns whether the loan was written off or sold.
    pub(crate) const fn is_derecognised(&self) -> bool {
        self.repaid_at_write_off.is_some() || self.amendments.sale.is_some()
    }

    pub(crate) fn recovered_amount(&self) -> Money {
        self.repaid_at_write_off.map_or(Money::ZERO, |before| self.repaid - before)
    }

    /// Returns the loan's balances in the control accounts, given its own version of the product.
    pub(crate) fn ledger_position(&self, product: &Product) -> Position {
        let mut position = Position::default();
        if !self.amendments.waived_principal.is_zero() {
            position[Role::Waived] = self.amendments.waived_principal;
        }
        if let Some(sale) = self.amendments.sale {
            // The buyer owes the price, and is owed every later repayment.
            let buyers_fee = self.fee_earned - sale.fee_earned;
            position[Role::Sold] = self.principal_before_write_off() - buyers_fee + self.sale_gain();
            position[Role::InterestIncome] = -sale.fee_earned;
            return position;
        }
        let role = if self.repaid_at_write_off.is_some() { Role::WrittenOff } else { Role::Principal };
        position[role] = self.principal_before_write_off();
        position[Role::InterestIncome] = -self.fee_earned;
        position[Role::Recovery] = -self.recovered_amount();
        position[Role::ProvisionExpense] = self.provision;
        position[Role::Provision] = -self.provision;
        let lost = position[Role::WrittenOff];
        bill_loss_compensation(&mut position, product);
        if !product.funders.is_empty() {
            position[Role::InterestIncome] += funders_share(self.fee_earned, &product.funders);
            let shared = SharedAmounts {
                lost,
                forgiven: self.amendments.waived_principal,
                interest: self.fee_earned,
                recovered: self.recovered_amount(),
                compensated: position[Role::CompensationReceivable],
            };
            shared.assign_to_funders(&mut position, &product.funders);
        }
        position
    }

    /// Returns the number of whole periods in the given number of days.
    pub(crate) fn whole_periods_in(&self, days: i32) -> usize {
        usize::try_from(days.checked_div(i32::from(self.terms.period_days)).unwrap_or(0)).unwrap_or(0)
    }

    /// Returns the number of periods that have a minimum.
    fn period_count(&self) -> usize {
        self.whole_periods_in(self.disbursed_on.days_until(self.final_due_date()))
    }

    /// Returns the period of a day, which is also the number of minimums that fell due before it.
    pub(crate) fn period_index_of(&self, day: Day) -> usize {
        self.whole_periods_in(self.disbursed_on.days_until(day).saturating_sub(1)).min(self.period_count())
    }

    /// Returns the last day of a period.
    fn period_due_date(&self, period: usize) -> Day {
        let count = i64::try_from(period).unwrap_or(i64::MAX).saturating_add(1);
        let due_on = self.disbursed_on.plus_days(count.saturating_mul(i64::from(self.terms.period_days)));
        due_on.map_or(self.final_due_date(), |day| day.min(self.final_due_date()))
    }

    pub(crate) fn minimum_payment(&self) -> Money {
        self.amendments.plan.map_or_else(|| Money::from_minor(self.terms.minimum.get()), |plan| plan.minimum)
    }

    pub(crate) fn final_due_date(&self) -> Day {
        self.amendments.plan.map_or(self.terms.final_due_date, |plan| plan.final_due_date)
    }

    /// Returns the first period whose minimum counts.
    pub(crate) fn first_period(&self) -> usize {
        self.amendments.plan.map_or(0, |plan| plan.first_period)
    }

    /// Returns the unpaid minimums that fell due before a day, or, if negative, the amount that counts towards
    /// that day's period. The result is not capped at the amount owed.
    fn minimum_payment_shortfall(&self, day: Day) -> Money {
        let ended = self.period_index_of(day);
        let paid =
            |period: usize| self.repayments_by_period.get(period).map_or(Money::ZERO, |paid| paid.amount);
        let unpaid =
            |unpaid: Money, period| (unpaid + self.minimum_payment() - paid(period)).clamp_to_non_negative();
        // Reversing a rescheduling can leave repayments in periods after the last one.
        let last =
            if ended == self.period_count() { self.repayments_by_period.len().max(ended) } else { ended };
        (self.first_period()..ended).fold(Money::ZERO, unpaid) - (ended..=last).map(paid).sum::<Money>()
    }

    /// Returns each due date with the total that is due by then, if nothing is repaid from a day on.
    pub(crate) fn cumulative_dues(&self, day: Day) -> impl Iterator<Item = (Day, Money)> {
        let (owed, minimum) = (self.amount_owed(), self.minimum_payment());
        let number = |period: usize| i32::try_from(period).unwrap_or(i32::MAX);
        let current = number(self.period_index_of(day));
        let due_in_current = (self.minimum_payment_shortfall(day) + minimum).clamp_to_non_negative();
        let minimums = (self.first_period()..self.period_count()).map(move |period| {
            let due = due_in_current + times_days(minimum, number(period).saturating_sub(current));
            (self.period_due_date(period), due.clamp_to_non_negative().min(owed))
        });
        minimums.filter(|(on, _)| *on < self.final_due_date()).chain([(self.final_due_date(), owed)])
    }

    /// Returns the amount that is overdue on a day, and the number of days since its oldest part fell due.
    pub(crate) fn arrears(&self, day: Day) -> (Money, u32) {
        let (owed, shortfall) =
            (self.amount_owed(), self.minimum_payment_shortfall(day).clamp_to_non_negative());
        let overdue = if day > self.final_due_date() { owed } else { shortfall.min(owed) };
        if overdue.is_zero() {
            return (Money::ZERO, 0);
        }
        let since = if shortfall.is_zero() {
            self.final_due_date()
        } else {
            let unpaid =
                shortfall.to_amount().get().div_ceil(self.minimum_payment().to_amount().get().max(1));
            self.period_due_date(
                self.period_index_of(day).saturating_sub(usize::try_from(unpaid).unwrap_or(usize::MAX)),
            )
        };
        (overdue, since.days_until(day).unsigned_abs())
    }

    /// Returns the next due date from a day on and the amount that must still be repaid by then, without
    /// arrears.
    pub(crate) fn next_due_date_and_amount(&self, day: Day) -> Option<(Day, Money)> {
        let not_overdue = self.amount_owed() - self.arrears(day).0;
        if !not_overdue.is_positive() || self.repaid_at_write_off.is_some() {
            return None;
        }
        let due_on = self.period_due_date(self.period_index_of(day));
        if self.minimum_payment().is_zero() || due_on == self.final_due_date() {
            return Some((self.final_due_date(), not_overdue));
        }
        let counted = (-self.minimum_payment_shortfall(day)).clamp_to_non_negative();
        Some((due_on, (self.minimum_payment() - counted).clamp_to_non_negative().min(not_overdue)))
    }

    /// Records a repayment of at most the amount owed.
    pub(crate) fn repay(&mut self, amount: Money, on: Day) {
        assert!(amount <= self.amount_owed(), "a repayment never exceeds the amount owed");
        let period = self.period_index_of(on);
        if self.repayments_by_period.len() <= period {
            self.repayments_by_period.resize(period.saturating_add(1), PeriodRepayments::default());
        }
        self.repayments_by_period[period].add(amount, self.disbursed_on.days_until(on));
        self.repaid += amount;
    }

    /// Reverses a repayment that was made on `paid_on`. The amount is removed from that day's period, and any
    /// excess over that period's repayments from the other periods, latest first.
    pub(crate) fn reverse_repayment(&mut self, amount: Money, paid_on: Day) {
        assert!(amount <= self.repaid, "a refund never exceeds the amount repaid");
        let (first, days) = (self.period_index_of(paid_on), self.disbursed_on.days_until(paid_on));
        let mut rest = amount;
        for period in [first].into_iter().chain((0..self.repayments_by_period.len()).rev()) {
            let Some(paid) = self.repayments_by_period.get_mut(period) else { continue };
            let part = rest.min(paid.amount);
            paid.add(-part, days);
            rest -= part;
        }
        self.repaid -= amount;
        self.repaid_via_other_shards = self.repaid_via_other_shards.min(self.repaid);
        self.repaid_at_write_off = self.repaid_at_write_off.map(|before| before.min(self.repaid));
    }

    /// Returns the plan of a rescheduled loan that is on watch on a day.
    pub(crate) fn watched_plan(&self, day: Day) -> Option<RepaymentPlan> {
        self.amendments
            .plan
            .filter(|plan| day < plan.watched_until && self.outstanding().total().is_positive())
    }

    /// Starts the watch period again, from the first due date after a day.
    pub(crate) fn restart_watch(&mut self, day: Day, product: &Product) {
        let due_on = self.period_due_date(self.period_index_of(day.plus_days(1).unwrap_or(day))).max(day);
        let months = i32::from(product.watch.unwrap_or_default().months);
        if let Some(plan) = &mut self.amendments.plan {
            plan.watched_until =
                if months == 0 { day } else { due_on.plus_months(months).unwrap_or(Day::MAX) };
        }
    }

    /// Classifies the loan on a day on which it is this many days past due.
    pub(crate) fn classify(&self, day: Day, days_past_due: u32, product: &Product) -> Classification {
        let (classes, watched) = (&product.classes, self.watched_plan(day));
        let days = days_past_due.max(watched.map_or(0, |plan| plan.days_past_due));
        let (mut class, mut stage) = (classes.class(days), classes.stage(days));
        if watched.is_some() {
            let policy = product.watch.unwrap_or_default();
            (class, stage) = (class.max(policy.class), stage.max(policy.stage));
        }
        Classification { days_past_due, class, stage, is_non_accrual: classes.is_non_accrual(days_past_due) }
    }

    /// Recalculates the fee earned, the provision and the next day on which day-end must process the loan. The
    /// classes are those of the loan's `own` product version, and the provision rates those of `current`.
    pub(crate) fn update_fee_and_provision(&mut self, day: Day, own: &Product, current: &Product) {
        self.as_of = self.as_of.max(day);
        self.fee_earned = self.fee_earned_by(self.repaid_at_write_off.unwrap_or(self.repaid));
        let (overdue, days_past_due) = self.arrears(self.as_of);
        if overdue.is_positive() && self.watched_plan(self.as_of).is_some() {
            self.restart_watch(self.as_of, own);
        }
        let class = self.classify(self.as_of, days_past_due, own).class;
        let own_principal =
            self.carrying_principal() - funders_share(self.carrying_principal(), &own.funders);
        self.provision = percent_of(own_principal, current.classes.provision_rate(class));
        let retries_collection = overdue.is_positive() && self.repaid_at_write_off.is_none();
        let last_unchanged = if retries_collection {
            Some(self.as_of)
        } else {
            self.next_due_date_and_amount(self.as_of).map(|(on, _)| on)
        };
        let watched_until = self.watched_plan(self.as_of).map_or(Day::MAX, |plan| plan.watched_until);
        self.next_processing_day =
            last_unchanged.and_then(|last| last.plus_days(1)).map(|day| day.min(watched_until));
    }
}
