//! Previews loan events, such as a rescheduling. An event is planned like a real one, but not posted.

use crate::Book;
use crate::bank_ids::Originator;
use crate::context::CrossShardFacts;
use crate::loan::order::{LoanAction, LoanId, LoanOperation, Reschedule};
use crate::loan::plan::{LoanPlan, LoanPlanner, LoanRegisterUpdate};
use crate::loan::view::LoanView;
use crate::quantity::BusinessDate;
use fen_loans::status::LoanStatus;
use fen_terms::Day;

/// The first id that is tried for the planned event.
const FIRST_PREVIEW_EVENT_ID: u128 = 1 << 126;

impl Book {
    /// Returns a loan as it would be after a rescheduling that is effective on a date, by default the business
    /// date. Nothing changes.
    ///
    /// # Errors
    /// Returns the status with which the rescheduling would be rejected.
    pub fn preview_reschedule(
        &self,
        loan_id: LoanId,
        change: Reschedule,
        effective_on: Option<Day>,
    ) -> Result<LoanView, LoanStatus> {
        let loans = &self.loans;
        if !loans.holds(loan_id) {
            return Err(LoanStatus::LoanNotFound);
        }
        let unused =
            (FIRST_PREVIEW_EVENT_ID..u128::MAX).find(|id| loans.register.events.find_slot(*id).is_none());
        let operation = LoanOperation {
            id: unused.unwrap_or(FIRST_PREVIEW_EVENT_ID),
            loan_id,
            effective_on: BusinessDate::new(effective_on.unwrap_or(loans.today()).number()),
            act: LoanAction::Reschedule(change),
        };
        let plan = self.preview_loan_event(&operation)?;
        let LoanRegisterUpdate::Expanded { mut loan, .. } = plan.register_update else {
            unreachable!("rescheduling always rebuilds the loan from its events")
        };
        loan.behaviour = loans.behaviour;
        Ok(loans.view_of(&loan))
    }

    /// Plans a client's event as the latest one.
    pub(crate) fn preview_loan_event(&self, operation: &LoanOperation) -> Result<LoanPlan, LoanStatus> {
        let planner = LoanPlanner {
            loans: &self.loans,
            accounts: &self.accounts,
            account_restrictions: &self.account_restrictions,
            cross_shard: &CrossShardFacts::default(),
            initiator: Originator::Client,
            sequence: u64::MAX,
            precalculated_repayment: None,
        };
        planner.plan(operation).map_err(|(status, _)| status)
    }
}
