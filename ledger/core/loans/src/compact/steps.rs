//! The two changes that a compact loan undergoes, a repayment and the passing of days, as pure functions of its
//! state and terms. Day-end can therefore calculate them ahead, on a second thread.

use super::position::CompactLoanPosition;
use super::{CompactLoan, CompactLoanState};
use crate::allocation::InAdvance;
use crate::money::Money;
use crate::status::LoanStatus;
use crate::unbilled::UnbilledAccrual;
use fen_primitives::behaviour::Behaviour;
use fen_terms::Day;

/// The effect of a change to a compact loan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CompactLoanChange {
    /// The change to the product's control accounts.
    pub control_account_change: CompactLoanPosition,
    /// The loan's new state.
    pub new_state: CompactLoanState,
    /// The next day on which day-end must process the loan.
    pub next_processing_day: Option<Day>,
    /// The loan's unbilled interest before and after the change.
    pub unbilled_before_and_after: (UnbilledAccrual, UnbilledAccrual),
}

/// A repayment, with everything besides the loan that determines its effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactRepayment {
    /// The amount repaid.
    pub amount: Money,
    /// Overrides the product's rule for amounts paid in advance.
    pub advance_payment_rule: Option<InAdvance>,
    /// The repayment's value date.
    pub value_date: Day,
    /// The business date on which the repayment is applied.
    pub today: Day,
    /// The behaviour version of the loan's contract.
    pub origination_behaviour: Behaviour,
    /// The active behaviour version.
    pub current_behaviour: Behaviour,
}

/// A repayment that was calculated ahead, with the inputs for which the result holds.
pub struct PrecalculatedRepayment {
    /// The state for which the repayment was calculated.
    pub state_before: CompactLoanState,
    /// The repayment that was assumed.
    pub repayment: CompactRepayment,
    /// The effect of the repayment on that state.
    pub resulting_change: CompactLoanChange,
}

impl CompactLoan<'_> {
    /// Applies a repayment. Returns `None` if a full fold is needed, because the repayment is backdated, exceeds the
    /// amount owed, or may settle the loan early. The value must then be discarded.
    pub fn repay(&mut self, repayment: &CompactRepayment) -> Result<Option<CompactLoanChange>, LoanStatus> {
        let CompactRepayment {
            amount,
            advance_payment_rule,
            value_date,
            today,
            origination_behaviour,
            current_behaviour,
        } = *repayment;
        if value_date < self.state.as_of {
            return Ok(None);
        }
        let before = (self.compact_position(), self.unbilled_accrual());
        self.advance_to(value_date);
        if self.is_closed() {
            let accepts_overpayment = origination_behaviour.accepts_repayments_of_closed_loans();
            return if accepts_overpayment { Ok(None) } else { Err(LoanStatus::LoanClosed) };
        }
        // The compact state cannot keep amounts in suspense once a repayment has ended the non-accrual.
        if self.is_non_accrual() && current_behaviour.suspends_income_until_paid() {
            return Ok(None);
        }
        // A repayment can settle the loan only if it covers the lowest possible payoff amount: principal less interest paid.
        let may_settle = amount + self.state.interest_paid >= self.state.outstanding_principal;
        if origination_behaviour.settles_on_sufficient_repayment()
            && may_settle
            && amount > self.amount_due_through(value_date)
        {
            return Ok(None);
        }
        if self.apply_repayment(amount, advance_payment_rule).is_none() {
            return Ok(None);
        }
        self.advance_to(today);
        Ok(Some(self.change_since(before)))
    }

    /// Bills and ages the loan up to a day.
    #[inline]
    pub fn roll_forward(&mut self, day: Day) -> CompactLoanChange {
        let before = (self.compact_position(), self.unbilled_accrual());
        self.advance_to(day);
        self.change_since(before)
    }

    #[inline]
    fn change_since(
        &self,
        (position, unbilled): (CompactLoanPosition, UnbilledAccrual),
    ) -> CompactLoanChange {
        CompactLoanChange {
            control_account_change: self.compact_position().since(&position),
            new_state: self.state,
            next_processing_day: self.next_change_date(),
            unbilled_before_and_after: (unbilled, self.unbilled_accrual()),
        }
    }
}
