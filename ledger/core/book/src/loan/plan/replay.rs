//! Checks that a loan's events are still consistent when replayed in order of effective date.
//!
//! A backdated event precedes events that were already accepted. Each of those was validated against the
//! loan's state on arrival, and this module validates them against its state on their effective dates. A
//! write-off dated before a charge-off is therefore rejected, just like a charge-off after a write-off.
//!
//! An unbalanced plan is rejected in every behaviour version, because posting it would fail. Earlier versions
//! accepted any balanced plan, and their logs still contain such events.

use super::{LoanPlan, LoanPlanner, LoanRegisterUpdate, Status};
use crate::loan::order::{LoanAction, LoanOperation};
use fen_loans::event::{Event, EventKind};
use fen_loans::money::Money;
use fen_loans::record::Loan;

impl LoanPlan {
    /// Returns whether the postings to the product's control accounts offset those to other accounts.
    fn is_balanced(&self) -> bool {
        let [external, fee] = [self.external_account_change, self.merchant_fee]
            .map(|one| one.map_or(Money::ZERO, |(_, money)| money));
        (self.control_account_change.sum() + external - self.sale_gain - fee).is_zero()
    }
}

impl LoanPlanner<'_> {
    /// Rejects a plan whose events are inconsistent or that does not balance.
    pub(super) fn check_plan_consistency(
        &self,
        operation: &LoanOperation,
        plan: &LoanPlan,
    ) -> Result<(), Status> {
        let is_balanced = plan.is_balanced();
        let is_reversal = matches!(operation.act, LoanAction::Reverse { .. });
        // After a negotiated settlement, any operation except its reversal would alter the approved amount forgiven.
        let is_earlier_settlement =
            |event: &Event| matches!(event.kind, EventKind::Settle { .. }) && event.id != operation.id;
        if let LoanRegisterUpdate::Expanded { loan, .. } = &plan.register_update
            && loan.events.iter().any(is_earlier_settlement)
        {
            return Err(if is_reversal { Status::LaterEventsRestOnIt } else { Status::LoanClosed });
        }
        if self.reverses_billed_terms(plan) {
            return Err(Status::RaisesBilledInstalments);
        }
        if is_balanced && !self.loans.behaviour.checks_events_in_date_order() {
            return Ok(());
        }
        if let LoanRegisterUpdate::Expanded { loan, .. } = &plan.register_update
            && let Err(status) = check_event_sequence(&loan.events)
            && self.had_consistent_event_history(operation, loan)
        {
            let reports_dependency = is_reversal && self.loans.behaviour.checks_events_in_date_order();
            return Err(if reports_dependency { Status::LaterEventsRestOnIt } else { status });
        }
        if is_balanced {
            return Ok(());
        }
        // Whatever the cause, the event is not valid at its effective date.
        Err(if is_reversal { Status::EventNotReversible } else { Status::DateOutOfRange })
    }

    /// Returns whether a plan reverses a rescheduling under which instalments were billed, and leaves more of it unpaid.
    /// The borrower would be late with an amount that was never billed.
    fn reverses_billed_terms(&self, plan: &LoanPlan) -> bool {
        use EventKind::{ChangePeriods, ChangeRate, Reamortise, Restructure, ShiftDueDate};
        let LoanRegisterUpdate::Expanded { loan, reverses: Some(id), .. } = &plan.register_update else {
            return false;
        };
        let is_rescheduling = |event: &Event| {
            event.id == *id
                && matches!(
                    event.kind,
                    ChangeRate { .. }
                        | ChangePeriods { .. }
                        | Restructure { .. }
                        | Reamortise
                        | ShiftDueDate { .. }
                )
        };
        let before = self
            .loans
            .loan(loan.id, self.accounts)
            .filter(|before| before.events.iter().any(is_rescheduling));
        let (Some(before), Some((_, booked))) = (before, self.loans.applied_operation(*id, self.accounts))
        else {
            return false;
        };
        let booked_on = self.loans.business_days.day_of(booked).day();
        self.loans.behaviour.protects_billed_instalments()
            && loan.raises_unpaid_instalments(&before.events, &loan.events, booked_on, plan.today)
    }

    /// Returns whether the events were consistent before this operation. An inconsistency accepted by an
    /// older behaviour version must not block all later events.
    fn had_consistent_event_history(&self, operation: &LoanOperation, loan: &Loan) -> bool {
        let existing = self.loans.loan(operation.loan_id, self.accounts);
        existing.is_none_or(|existing| {
            existing.events.len() != loan.events.len() && check_event_sequence(&existing.events).is_ok()
        })
    }
}

/// A loan's lifecycle state after some of its events.
#[derive(Default)]
struct ReplayState {
    is_charged_off: bool,
    is_written_off: bool,
    is_sold: bool,
}

fn check_event_sequence(events: &[Event]) -> Result<(), Status> {
    let mut ordered: Vec<&Event> = events.iter().collect();
    ordered.sort_by_key(|event| (event.takes_effect_on(), event.sequence));
    let mut state = ReplayState::default();
    ordered.into_iter().try_for_each(|event| state.apply(&event.kind))
}

impl ReplayState {
    /// Applies an event, enforcing the rules that it had to satisfy on arrival.
    #[allow(clippy::wildcard_enum_match_arm, reason = "the other events do not change this state")]
    fn apply(&mut self, kind: &EventKind) -> Result<(), Status> {
        match kind {
            EventKind::Recover { .. } if self.is_written_off => Ok(()),
            EventKind::Recover { .. } => Err(Status::LoanNotWrittenOff),
            _ if self.is_written_off => Err(Status::LoanWrittenOff),
            EventKind::ChargeOff if self.is_charged_off => Err(Status::LoanAlreadyChargedOff),
            EventKind::ChargeOff
            | EventKind::WriteOff
            | EventKind::Sell { .. }
            | EventKind::SellAt { .. }
                if self.is_sold =>
            {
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
            EventKind::Sell { .. } | EventKind::SellAt { .. } => {
                self.is_sold = true;
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
