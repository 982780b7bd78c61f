//! Whether a loan's events still agree with each other once they are read in the order of their days.
//!
//! An event that is dated back comes before others that were taken already. Each of them was checked against the loan as it stood when it
//! arrived; this holds them against the loan as it stood on their days. So a write-off dated before a charge-off is refused as a
//! charge-off after a write-off is.
//!
//! What does not balance is refused in every version of the rules, as posting it would fail. What did balance was taken by the first
//! rules, and stays in their logs.

use super::{RegisterUpdate, LoanPlan, Planner, Status};
use crate::behaviour::Behaviour;
use crate::loan::event::{Event, EventKind};
use crate::loan::loans::Loan;
use crate::loan::money::Money;
use crate::loan::order::{LoanAction, LoanOrder};

impl LoanPlan {
    /// Whether what is posted to the product's control accounts is what comes from outside.
    fn is_balanced(&self) -> bool {
        let external = self.external.map_or(Money::ZERO, |(_, money)| money);
        (self.change.sum() + external).is_zero()
    }
}

impl Planner<'_> {
    /// Refuses a plan whose events contradict each other, or that does not balance.
    pub(super) fn check_replay(&self, operation: &LoanOrder, plan: &LoanPlan) -> Result<(), Status> {
        let is_balanced = plan.is_balanced();
        let is_reversal = matches!(operation.act, LoanAction::Reverse { .. });
        if is_balanced && self.loans.behaviour < Behaviour::FIFTH {
            return Ok(());
        }
        if let RegisterUpdate::Folded { loan, .. } = &plan.entry
            && let Err(status) = check_consistency(&loan.events)
            && self.was_consistent(operation, loan)
        {
            let reports_dependency = is_reversal && self.loans.behaviour >= Behaviour::FIFTH;
            return Err(if reports_dependency { Status::LaterEventsRestOnIt } else { status });
        }
        if is_balanced {
            return Ok(());
        }
        // Whatever else it is, the event does not fit in where it is dated.
        Err(if is_reversal { Status::EventNotReversible } else { Status::DateOutOfRange })
    }

    /// Whether the events agreed before this order: what older rules took is no reason to refuse all that follows.
    fn was_consistent(&self, operation: &LoanOrder, loan: &Loan) -> bool {
        let existing = self.loans.loan(operation.loan_id, self.accounts);
        existing.is_none_or(|existing| existing.events.len() != loan.events.len() && check_consistency(&existing.events).is_ok())
    }
}

/// What has become of a loan by one of its events.
#[derive(Default)]
struct ReplayState {
    is_charged_off: bool,
    is_written_off: bool,
    is_sold: bool,
}

fn check_consistency(events: &[Event]) -> Result<(), Status> {
    let mut ordered: Vec<&Event> = events.iter().collect();
    ordered.sort_by_key(|event| (event.takes_effect_on(), event.sequence));
    let mut state = ReplayState::default();
    ordered.into_iter().try_for_each(|event| state.apply(&event.kind))
}

impl ReplayState {
    /// The rules that an event had to keep when it arrived.
    fn apply(&mut self, kind: &EventKind) -> Result<(), Status> {
        match kind {
            EventKind::Recover { .. } if self.is_written_off => Ok(()),
            EventKind::Recover { .. } => Err(Status::LoanNotWrittenOff),
            _ if self.is_written_off => Err(Status::LoanWrittenOff),
            EventKind::ChargeOff if self.is_charged_off => Err(Status::LoanAlreadyChargedOff),
            EventKind::ChargeOff | EventKind::WriteOff | EventKind::Sell { .. } if self.is_sold => {
                Err(Status::LoanSold)
            }
            EventKind::ChargeOff => {
                self.is_charged_off = true;
                Ok(())
            }
            EventKind::WriteOff => {
                self.is_written_off = true;
                Ok(())
            }
            EventKind::Sell { .. } => {
                self.is_sold = true;
                Ok(())
            }
            EventKind::Disburse { .. }
            | EventKind::Repay { .. }
            | EventKind::Prepay { .. }
            | EventKind::Charge { .. }
            | EventKind::Waive { .. }
            | EventKind::Forgive { .. }
            | EventKind::Chargeback { .. }
            | EventKind::Refund { .. }
            | EventKind::ShiftDueDate { .. }
            | EventKind::ChangeRate { .. }
            | EventKind::ChangePeriods { .. }
            | EventKind::Restructure { .. }
            | EventKind::Reamortise => Ok(()),
        }
    }
}
