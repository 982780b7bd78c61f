//! Books a backdated loss, or the reversal of a loss, in the month of the loss if that month is open.
//!
//! The event's change is posted today in two parts. The first is its effect on the loan at the end of its month, and
//! the general ledger counts it in that month. The second takes back what day-end has posted for the loan since.
//!
//! **Limits.** An event that moves money counts on the day on which the money is booked.

use super::accrued_interest_change;
use super::posting::{LoanChangeToPost, SharedTransferFields, TimestampPlacement};
use crate::Book;
use crate::context::CommandContext;
use crate::loan::bank_days::OWN_MONTH_MARKER;
use crate::loan::loans::Loan;
use crate::loan::order::{LoanAction, LoanOperation};
use crate::loan::plan::{LoanPlan, LoanRegisterUpdate};
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::operations::WriteOperation::{ChargeOff, Waive, WaiveDebt, WriteOff};
use crate::quantity::Timestamp;
use fen_loans::control::{Position, write_legs_for_change};
use fen_loans::status::LoanStatus;
use fen_loans::unbilled::{ProductUnbilledInterest, UnbilledAccrual};
use fen_terms::Day;

impl Book {
    /// Returns the date of a loss and its effect on the control accounts at the end of its month, if that month has
    /// ended and is open.
    pub(super) fn change_in_own_month(
        &self,
        operation: &LoanOperation,
        plan: &LoanPlan,
    ) -> Option<(Day, Position)> {
        let reversed = if let LoanAction::Reverse { event_id } = operation.act {
            self.applied_loan_operation(event_id)
        } else {
            None
        };
        let event = reversed.as_ref().map_or(operation, |(event, _)| event);
        let is_loss = [WriteOff, ChargeOff, Waive, WaiveDebt].contains(&event.act.operation());
        let moves_money = plan.external_account_change.is_some_and(|(_, money)| !money.is_zero());
        if !is_loss || moves_money || !self.behaviour().books_losses_in_their_month() {
            return None;
        }
        let on = event
            .effective_on
            .day()
            .filter(|on| self.account_restrictions.periods_closed_through < Some(*on))?;
        let (year, month, _) = on.ymd();
        let next_month =
            Day::from_ymd(year, month, 1)?.plus_months(1).filter(|first| *first <= self.loans.today())?;
        let at_month_end = |loan: &Loan| {
            let events = loan.events_through(next_month.plus_days(-1)?);
            let mut state = self.loans.evaluate_loan(loan, &events, next_month).ok()?;
            let mut accruals = ProductUnbilledInterest::default();
            accruals.replace_accrual(&UnbilledAccrual::default(), &state.unbilled_interest);
            state.position.add(&accrued_interest_change(accruals.accrued_as_of(next_month)));
            Some(state.position)
        };
        let mut change = if let LoanRegisterUpdate::Expanded { loan, .. } = &plan.register_update {
            let before = self.loans.loan(operation.loan_id, &self.accounts)?;
            at_month_end(loan)?.since(&at_month_end(&before)?)
        } else {
            self.takings_loan_change_as_of(operation, next_month)?
        };
        self.adjust_for_provision_relief(operation.loan_id, &mut change);
        (change.sum().is_zero() && change != Position::default()).then_some((on, change))
    }

    /// Posts the part of a change that counts in the event's own month, and then the rest.
    pub(super) fn post_in_two_months(
        &mut self,
        whole: &LoanChangeToPost<'_>,
        (on, own_month): &(Day, Position),
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<Timestamp, LoanStatus> {
        let rest = whole.control_account_change.since(own_month);
        let slots = &self.loans.products[&whole.product_id].control_account_slots;
        let [own_count, rest_count] = [own_month, &rest].map(|change| {
            let mut legs = Vec::new();
            write_legs_for_change(slots, change, None, &mut legs);
            u64::try_from(legs.len()).unwrap_or(u64::MAX)
        });
        if own_count.saturating_add(rest_count) > TIMESTAMPS_PER_EVENT {
            return self.post_loan_change(whole, TimestampPlacement::EndingAt(last), context);
        }
        let marked = SharedTransferFields {
            counted_spending: OWN_MONTH_MARKER,
            day: on.number(),
            ..*whole.shared_fields
        };
        let first = LoanChangeToPost { control_account_change: own_month, shared_fields: &marked, ..*whole };
        self.post_loan_change(&first, TimestampPlacement::EndingAt(last.minus(rest_count)), context)?;
        let unmarked = SharedTransferFields { first_id: None, ..*whole.shared_fields };
        let second = LoanChangeToPost { control_account_change: &rest, shared_fields: &unmarked, ..*whole };
        self.post_loan_change(&second, TimestampPlacement::EndingAt(last), context)
    }
}
