//! Rules that check an event against a loan's current state and outstanding amounts.

use super::{LoanPlanner, Status};
use crate::behaviour::Behaviour;
use crate::loan::order::{LoanAction, LoanOperation, Reschedule};
use fen_loans::lifecycle::LoanLifecycle;
use fen_loans::money::Money;
use fen_loans::record::Loan;
use fen_loans::row::ScheduleRow;
use fen_terms::Day;

impl LoanPlanner<'_> {
    /// Checks that the loan can accept the event in its current state.
    pub(super) fn check_state_allows_event(
        &self,
        loan: &Loan,
        state: &LoanLifecycle<'_>,
        operation: &LoanOperation,
        on: Day,
        amount: Money,
    ) -> Result<(), Status> {
        if loan.events.is_empty() {
            return Err(Status::EventMustNotPrecedeDisbursement);
        }
        let action = &operation.act;
        let is_sale = matches!(action, LoanAction::Sell { .. } | LoanAction::SellAt { .. });
        let derecognises = is_sale || matches!(action, LoanAction::ChargeOff | LoanAction::WriteOff);
        if derecognises && state.draws.iter().any(|draw| draw.on > on) {
            return Err(Status::EventMustNotPrecedeDisbursement);
        }
        // A repayment that arrives after the final one is still accepted and is owed back to the payer.
        let accepts_overpayment = loan.contract.behaviour.accepts_repayments_of_closed_loans()
            && matches!(action, LoanAction::Repay { .. });
        let allowed_when_closed = accepts_overpayment
            || matches!(
                action,
                LoanAction::Charge { .. } | LoanAction::Chargeback { .. } | LoanAction::Recover { .. }
            );
        if state.is_closed()
            && state.written_off_on.is_none()
            && !allowed_when_closed
            && was_closed_on(loan, on)?
        {
            return Err(Status::LoanClosed);
        }
        let is_recovery = matches!(action, LoanAction::Recover { .. });
        if state.written_off_on.is_some() && !is_recovery {
            return Err(Status::LoanWrittenOff);
        }
        if state.written_off_on.is_none() && is_recovery {
            return Err(Status::LoanNotWrittenOff);
        }
        if state.charged_off.is_some() && matches!(action, LoanAction::ChargeOff) {
            return Err(Status::LoanAlreadyChargedOff);
        }
        let forgives = matches!(action, LoanAction::WaiveDebt { .. } | LoanAction::Settle { .. });
        if state.sold.is_some() && (derecognises || forgives) {
            return Err(Status::LoanSold);
        }
        if is_sale && !self.loans.product_of(loan).funders.is_empty() {
            return Err(Status::LoanHasFunders);
        }
        self.check_waived_charge_is_unpaid(loan, state, action)?;
        check_amount_against_history(state, action, amount, self.loans.behaviour)?;
        self.check_backdated_refund_or_chargeback(loan, action, on, amount)?;
        check_reschedule_field_combination(action)
    }

    /// Checks that a refund or chargeback is covered by payments received up to its effective date, even if
    /// it is backdated before other events.
    fn check_backdated_refund_or_chargeback(
        &self,
        loan: &Loan,
        action: &LoanAction,
        on: Day,
        amount: Money,
    ) -> Result<(), Status> {
        let returns_funds = matches!(action, LoanAction::Chargeback { .. } | LoanAction::Refund { .. });
        let is_backdated = || loan.events.iter().any(|event| event.takes_effect_on() > on);
        if !returns_funds || !self.loans.behaviour.checks_events_in_date_order() || !is_backdated() {
            return Ok(());
        }
        check_amount_against_history(
            &loan.replay_events(&loan.events_through(on), on)?,
            action,
            amount,
            self.loans.behaviour,
        )
    }

    pub(super) fn check_waived_charge_is_unpaid(
        &self,
        loan: &Loan,
        state: &LoanLifecycle<'_>,
        action: &LoanAction,
    ) -> Result<(), Status> {
        let LoanAction::Waive { event_id, forgive: None } = action else { return Ok(()) };
        let event = self.loans.register.events.find_slot(*event_id).ok_or(Status::EventNotFound)?;
        if self.loans.register.record(self.loans.register.events.record(event).loan_slot).id != loan.id {
            return Err(Status::EventHasDifferentLoan);
        }
        match state.charge_unpaid(*event_id) {
            None => Err(Status::ChargeNotFound),
            Some(unpaid) if unpaid.is_zero() => Err(Status::ChargeAlreadyPaid),
            Some(_) => Ok(()),
        }
    }
}

/// Returns whether the loan was already fully repaid on a date. An event backdated to before then applies to
/// an open loan.
fn was_closed_on(loan: &Loan, on: Day) -> Result<bool, Status> {
    Ok(loan.replay_events(&loan.events_through(on), on)?.is_closed())
}

#[allow(clippy::wildcard_enum_match_arm, reason = "the loan's history bounds only these amounts")]
fn check_amount_against_history(
    state: &LoanLifecycle<'_>,
    action: &LoanAction,
    amount: Money,
    behaviour: Behaviour,
) -> Result<(), Status> {
    match action {
        LoanAction::Refund { .. } if amount > state.overpaid => Err(Status::ExceedsOverpaid),
        LoanAction::Chargeback { .. } => {
            let paid: Money = state.rows.iter().map(|row| row.paid.total()).sum();
            let credited_back: Money = state.rows.iter().map(|row: &ScheduleRow| row.credited).sum();
            if amount > paid + state.overpaid - credited_back { Err(Status::ExceedsRepaid) } else { Ok(()) }
        }
        LoanAction::Recover { .. } => {
            let on = state.written_off_on.unwrap_or(Day::MAX);
            let billed = |row: &ScheduleRow| {
                let unbilled = if row.due_on > on { row.written_off.interest } else { Money::ZERO };
                row.written_off.total() - unbilled - row.fees_deferred(on).1
            };
            let written_off: Money = if behaviour.writes_off_amount_owed() {
                state.owed_at_write_off
            } else {
                state.rows.iter().map(billed).sum()
            };
            if amount + state.recovered > written_off { Err(Status::ExceedsWrittenOff) } else { Ok(()) }
        }
        _ => Ok(()),
    }
}

fn check_reschedule_field_combination(action: &LoanAction) -> Result<(), Status> {
    let LoanAction::Reschedule(Reschedule { shift, rate, periods, first_due_on, period, is_reamortisation }) =
        action
    else {
        return Ok(());
    };
    let specified_count =
        [shift.is_some(), rate.is_some(), periods.is_some()].into_iter().filter(|is_set| *is_set).count();
    let is_valid = if *is_reamortisation {
        specified_count == 0 && first_due_on.is_none() && period.is_none()
    } else if first_due_on.is_some() {
        shift.is_none() && periods.is_some()
    } else {
        specified_count == 1 && period.is_none()
    };
    if is_valid { Ok(()) } else { Err(Status::RescheduleMustNameOne) }
}
