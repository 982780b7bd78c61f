//! A row of a loan's current schedule: the amounts due, and what was paid and when.
//!
//! **Invariant.** `due = paid + waived + written_off + subsidised + outstanding` for each component.

use crate::accrual::round_interest;
use crate::allocation::Age;
use crate::contract::Contract;
use crate::money::{Component, Money, Parts};
use fen_terms::{Day, Span};
use num_rational::BigRational;
use num_traits::Zero;

/// The kind of a row. Rows due on the same day are sorted in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RowKind {
    /// An instalment of the schedule.
    Instalment,
    /// A share of a draw that is due on the day of the draw.
    DownPayment,
    /// A fee withheld from a draw.
    DrawFee,
    /// Amounts that were past due or accrued at a rescheduling, due with the first new instalment.
    Arrears,
    /// Principal repaid outside the schedule, with its interest up to that day.
    Prepayment,
    /// Amounts that fell due after the last instalment: charges and chargebacks.
    Extra,
}

impl RowKind {
    /// Returns the machine-readable name.
    #[inline]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Instalment => "instalment",
            Self::DownPayment => "down_payment",
            Self::DrawFee => "draw_fee",
            Self::Arrears => "arrears",
            Self::Prepayment => "prepayment",
            Self::Extra => "extra",
        }
    }
}

/// The amount of an instalment that stays constant when its interest differs from the plan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConstantAmount {
    /// The instalment's principal plus interest stays constant, as in an equal instalment.
    Total(Money),
    /// The principal.
    Principal(Money),
}

/// A row of a loan's schedule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScheduleRow {
    /// A stable identifier within the loan. In contrast, the row's position `n` changes when rows are
    /// inserted.
    pub key: u32,
    /// The kind of row.
    pub kind: RowKind,
    /// The row's interest period and its day count. Only instalments have one.
    pub span: Option<Span>,
    /// The first accrual day: the start of the period, or the day of a prepayment within it.
    pub from: Day,
    /// The due date.
    pub due_on: Day,
    /// The instalment's total or principal, whichever stays constant when its interest changes.
    pub level: ConstantAmount,
    /// The planned interest.
    pub interest_planned: Money,
    /// The first day that the planned interest covers.
    pub planned_from: Day,
    /// The amounts due.
    pub due: Parts,
    /// The total amounts paid.
    pub paid: Parts,
    /// The amounts paid on the row before its due date.
    pub paid_early: Parts,
    /// The amounts paid on the row after its due date.
    pub paid_late: Parts,
    /// The amounts waived.
    pub waived: Parts,
    /// The amounts written off.
    pub written_off: Parts,
    /// The interest paid by a third party.
    pub subsidised: Money,
    /// The part of the fees that is the product's instalment fee. It is earned when it falls due or is paid.
    pub fee_planned: Money,
    /// Whether the late fee was charged.
    pub has_late_fee: bool,
    /// Principal credited back to the row by chargebacks and excess refunds.
    pub credited: Money,
    /// Interest carried over from an earlier instalment that was paid in advance and could not absorb it.
    pub interest_carried: Money,
    /// Interest in addition to that accrued from `from`: the amount that an early settlement charged beyond
    /// the preceding days, and the interest for earlier days that a prepayment left to this row.
    pub interest_settled: Money,
    /// The unrounded penalty interest.
    pub late_exact: BigRational,
    /// The part of `due.penalties` that is penalty interest: `late_exact`, rounded.
    pub late_interest: Money,
}

impl ScheduleRow {
    /// Creates a row with nothing due yet.
    pub fn new(key: u32, kind: RowKind, from: Day, due_on: Day) -> Self {
        Self {
            key,
            kind,
            span: None,
            from,
            due_on,
            level: ConstantAmount::Principal(Money::ZERO),
            interest_planned: Money::ZERO,
            planned_from: from,
            due: Parts::ZERO,
            paid: Parts::ZERO,
            paid_early: Parts::ZERO,
            paid_late: Parts::ZERO,
            waived: Parts::ZERO,
            written_off: Parts::ZERO,
            subsidised: Money::ZERO,
            fee_planned: Money::ZERO,
            has_late_fee: false,
            credited: Money::ZERO,
            interest_carried: Money::ZERO,
            interest_settled: Money::ZERO,
            late_exact: BigRational::zero(),
            late_interest: Money::ZERO,
        }
    }

    /// Returns the number of days that the planned interest covers.
    #[inline]
    pub fn planned_days(&self) -> u64 {
        u64::try_from(self.planned_from.days_until(self.due_on)).unwrap_or(0).max(1)
    }

    /// Returns the amounts that the borrower still has to pay.
    #[inline]
    pub fn outstanding(&self) -> Parts {
        let mut parts = self.due - self.paid - self.waived - self.written_off;
        parts.interest -= self.subsidised;
        parts
    }

    /// Returns one component of [`Self::outstanding`].
    #[inline]
    pub fn outstanding_of(&self, component: Component) -> Money {
        let subsidised = if component == Component::Interest { self.subsidised } else { Money::ZERO };
        self.due[component]
            - self.paid[component]
            - self.waived[component]
            - self.written_off[component]
            - subsidised
    }

    /// Returns the principal in [`Self::outstanding`].
    #[inline]
    pub fn outstanding_principal(&self) -> Money {
        self.outstanding_of(Component::Principal)
    }

    /// Returns the fees not yet earned by a day: the unpaid instalment fee of an instalment that is not due
    /// yet, and the written-off part of that fee.
    #[inline]
    pub fn fees_deferred(&self, until: Day) -> (Money, Money) {
        if self.due_on <= until {
            return (Money::ZERO, Money::ZERO);
        }
        let open = self.fee_planned.min(self.outstanding().fees).clamp_to_non_negative();
        (open, (self.fee_planned - open).min(self.written_off.fees).clamp_to_non_negative())
    }

    /// Returns whether neither principal nor interest is due.
    #[inline]
    pub fn has_no_principal_or_interest(&self) -> bool {
        (self.due.principal + self.due.interest).is_zero()
    }

    /// Removes the unpaid part of the product's instalment fee.
    #[inline]
    pub fn drop_planned_fee(&mut self) {
        let unpaid = self.fee_planned.min(self.outstanding().fees).clamp_to_non_negative();
        self.due.fees -= unpaid;
        self.fee_planned -= unpaid;
    }

    /// Replaces the planned interest. The principal of a level instalment stays the same.
    pub(crate) fn replan_interest(&mut self, interest: Money) {
        if let ConstantAmount::Total(total) = &mut self.level {
            *total += interest - self.interest_planned;
        }
        self.interest_planned = interest;
    }

    /// Adds exact penalty interest. The row's total is rounded once.
    pub(crate) fn add_penalty_interest(&mut self, contract: &Contract, interest: BigRational) {
        self.late_exact += interest;
        let rounded = round_interest(contract, &self.late_exact);
        self.due.penalties += rounded - self.late_interest;
        self.late_interest = rounded;
    }

    /// Returns the scheduled principal: the principal due, excluding credited-back amounts.
    #[inline]
    pub fn principal_scheduled(&self) -> Money {
        self.due.principal - self.credited
    }

    /// Returns the paid part of the scheduled principal. Credited-back principal is paid last.
    #[inline]
    pub fn principal_scheduled_paid(&self) -> Money {
        if self.credited.is_zero() {
            self.paid.principal
        } else {
            self.paid.principal.min(self.principal_scheduled())
        }
    }

    /// Returns the credited-back principal that has not been paid again.
    #[inline]
    pub fn unpaid_credited_principal(&self) -> Money {
        (self.credited - (self.paid.principal - self.principal_scheduled_paid())).clamp_to_non_negative()
    }

    /// Returns whether nothing is left to pay.
    #[inline]
    pub fn is_settled(&self) -> bool {
        !self.outstanding().total().is_positive()
    }

    /// Returns whether the row is past due, due or not yet due on a day.
    #[inline]
    pub fn due_status_on(&self, on: Day) -> Age {
        match self.due_on.cmp(&on) {
            core::cmp::Ordering::Less => Age::PastDue,
            core::cmp::Ordering::Equal => Age::Due,
            core::cmp::Ordering::Greater => Age::InAdvance,
        }
    }

    /// Returns whether interest or principal of the row was waived.
    pub(crate) fn has_waived_debt(&self) -> bool {
        (self.waived.principal + self.waived.interest).is_positive()
    }

    /// Returns the scheduled principal that was paid or waived.
    pub(crate) fn principal_paid_or_waived(&self) -> Money {
        let paid = self.principal_scheduled_paid();
        paid + self.waived.principal.min(self.principal_scheduled() - paid).clamp_to_non_negative()
    }

    /// Removes part of a payment that was made on a day.
    pub(crate) fn undo_payment(&mut self, component: Component, amount: Money, on: Day) {
        self.paid[component] -= amount;
        match self.due_status_on(on) {
            Age::PastDue => self.paid_late[component] -= amount,
            Age::Due => {}
            Age::InAdvance => self.paid_early[component] -= amount,
        }
    }

    /// Pays up to `limit` of one component on a day, and returns the amount paid.
    #[inline]
    pub fn pay(&mut self, component: Component, limit: Money, on: Day) -> Money {
        let amount = self.outstanding_of(component).clamp_to_non_negative().min(limit);
        self.paid[component] += amount;
        match self.due_status_on(on) {
            Age::PastDue => self.paid_late[component] += amount,
            Age::Due => {}
            Age::InAdvance => self.paid_early[component] += amount,
        }
        amount
    }
}
