//! The rules of loan events for takings loans. The loan planner checks and posts them as for any other loan.
//!
//! **Invariant.** No event precedes the last amendment, and no amendment precedes a repayment, so applying events in
//! order of arrival gives the result of applying them in order of date.

use super::takings::{Amendments, LoanSale, RepaymentPlan, TakingsEvent, TakingsLoan};
use super::terms::TakingsTerms;
use crate::loan::order::{LoanAction, LoanOperation, PaymentDirection, Reschedule};
use crate::quantity::{AccountId, Timestamp};
use fen_loans::event::{EventId, WaivedDebtKind};
use fen_loans::money::{Money, Parts};
use fen_loans::product::Product;
use fen_loans::status::LoanStatus as Status;
use fen_terms::Day;

fn require(condition: bool, status: Status) -> Result<(), Status> {
    if condition { Ok(()) } else { Err(status) }
}

/// Returns the account that an action collects from, and the amount.
fn payment_of(action: &LoanAction) -> Option<(AccountId, Money)> {
    let amount = action.amount().filter(|_| action.payment_direction() == Some(PaymentDirection::Collected));
    action.account().zip(amount.and_then(Money::from_amount))
}

const fn is_amendment(action: &LoanAction) -> bool {
    !matches!(action, LoanAction::Repay { .. } | LoanAction::Prepay { .. } | LoanAction::Recover { .. })
}

/// A loan's state before an event, from which the event's record is made.
#[derive(Clone, Copy)]
pub(crate) struct BeforeEvent {
    amendments: Amendments,
    outstanding: Parts,
    recovered: Money,
}

impl TakingsLoan {
    pub(crate) fn before_event(&self) -> BeforeEvent {
        BeforeEvent {
            amendments: self.amendments,
            outstanding: self.outstanding(),
            recovered: self.recovered_amount(),
        }
    }

    /// Records an event that has been applied.
    pub(crate) fn push_event(
        &mut self,
        operation: LoanOperation,
        timestamp: Timestamp,
        before: &BeforeEvent,
    ) {
        let change = before.outstanding - self.outstanding();
        let settled = (change.principal + self.recovered_amount() - before.recovered, change.interest);
        let before = before.amendments;
        self.events.push(TakingsEvent { operation, timestamp, settled, before, is_reversed: false });
    }

    pub(crate) fn event(&self, id: EventId) -> Option<&TakingsEvent> {
        self.events.iter().find(|event| event.operation.id == id)
    }

    /// Applies and records an event, and returns the account that it debits, or credits if the amount is negative.
    /// After a rejection, the loan must be discarded.
    pub(crate) fn apply_event(
        &mut self,
        operation: &LoanOperation,
        timestamp: Timestamp,
        product: &Product,
    ) -> Result<Option<(AccountId, Money)>, Status> {
        let before = self.before_event();
        let payment = if let LoanAction::Reverse { event_id } = operation.act {
            self.reverse_event(event_id)?
        } else {
            let on = operation.effective_on.day().ok_or(Status::DateOutOfRange)?;
            let payment = payment_of(&operation.act);
            self.check_state_allows(&operation.act, on)?;
            require(payment.is_none_or(|(_, amount)| amount <= self.amount_owed()), self.excess_status())?;
            self.amend(&operation.act, on, product)?;
            if is_amendment(&operation.act) {
                self.amendments.last = Some((operation.id, on));
            }
            if let Some((_, amount)) = payment {
                self.repay(amount, on);
            }
            payment
        };
        self.fee_earned = self.fee_earned_by(self.repaid_at_write_off.unwrap_or(self.repaid));
        self.push_event(operation.clone(), timestamp, &before);
        Ok(payment)
    }

    const fn excess_status(&self) -> Status {
        if self.repaid_at_write_off.is_some() { Status::ExceedsWrittenOff } else { Status::ExceedsOwed }
    }

    fn check_state_allows(&self, action: &LoanAction, on: Day) -> Result<(), Status> {
        let (is_written_off, is_recovery) =
            (self.repaid_at_write_off.is_some(), matches!(action, LoanAction::Recover { .. }));
        require(on >= self.disbursed_on, Status::EventMustNotPrecedeDisbursement)?;
        require(is_written_off || self.amount_owed().is_positive(), Status::LoanClosed)?;
        require(is_written_off || !is_recovery, Status::LoanNotWrittenOff)?;
        require(!is_written_off || is_recovery, Status::LoanWrittenOff)?;
        let needs_ownership = is_amendment(action) && !matches!(action, LoanAction::Reschedule(_));
        require(self.amendments.sale.is_none() || !needs_ownership, Status::LoanSold)?;
        // Repayments are dated by period, so any in a period that ends after the day may be later.
        let next_period = self.period_index_of(on.plus_days(1).unwrap_or(on));
        let is_repaid_later = on < self.as_of
            && self.repayments_by_period.iter().skip(next_period).any(|paid| paid.amount.is_positive());
        let is_amended_later = self.amendments.last.is_some_and(|(_, day)| on < day);
        require(!(is_amended_later || is_repaid_later && is_amendment(action)), Status::LaterEventsRestOnIt)
    }

    /// Applies everything of an action except its payment.
    #[allow(clippy::wildcard_enum_match_arm, reason = "every other action is rejected by name")]
    fn amend(&mut self, action: &LoanAction, on: Day, product: &Product) -> Result<(), Status> {
        let (owed, amount) = (self.outstanding(), action.amount().and_then(Money::from_amount));
        let (price_and_gain, amount) =
            (amount.map(|price| (price, price - owed.principal)), amount.unwrap_or_default());
        match *action {
            LoanAction::Repay { .. } | LoanAction::Prepay { .. } | LoanAction::Recover { .. } => {}
            LoanAction::WaiveDebt { kind: WaivedDebtKind::Interest, .. } => {
                require(amount <= owed.interest, Status::ExceedsOwed)?;
                self.amendments.waived_fee += amount;
            }
            LoanAction::WaiveDebt { kind: WaivedDebtKind::Principal, .. } => {
                require(amount <= owed.principal, Status::ExceedsOwed)?;
                require(amount < owed.principal, Status::WaiverMustLeavePrincipal)?;
                self.amendments.waived_principal += amount;
            }
            LoanAction::Settle { .. } => {
                let forgiven = owed.total() - amount;
                self.amendments.waived_fee += forgiven.min(owed.interest);
                self.amendments.waived_principal += (forgiven - owed.interest).clamp_to_non_negative();
            }
            LoanAction::Reschedule(change) => self.reschedule(change, on, product)?,
            LoanAction::WriteOff => self.repaid_at_write_off = Some(self.repaid),
            LoanAction::Sell { owner } | LoanAction::SellAt { owner, .. } => {
                require(product.funders.is_empty(), Status::LoanHasFunders)?;
                self.amendments.sale = Some(LoanSale { owner, fee_earned: self.fee_earned, price_and_gain });
            }
            _ => return Err(Status::NotForTakingsLoans),
        }
        Ok(())
    }

    /// Moves the final date, or spreads the whole debt over the rest of a new number of periods.
    fn reschedule(&mut self, change: Reschedule, on: Day, product: &Product) -> Result<(), Status> {
        let others = Reschedule { shift: None, periods: None, ..change };
        require(others == Reschedule::default(), Status::NotForTakingsLoans)?;
        let (first_period, minimum, final_due_date) = match (change.shift, change.periods) {
            (Some((from, to)), None) => {
                let to = to.day().ok_or(Status::DueDateOutOfRange)?;
                require(from.day() == Some(self.final_due_date()), Status::NoInstalmentDueThatDay)?;
                require(to > self.final_due_date(), Status::DueDatesMustRise)?;
                require(to >= on, Status::DueDateMustNotBePast)?;
                (self.first_period(), self.minimum_payment(), Some(to))
            }
            (None, Some(periods)) => {
                let past = self.whole_periods_in(self.disbursed_on.days_until(on).saturating_sub(1));
                let remaining = u128::from(periods).saturating_sub(u128::try_from(past).unwrap_or(u128::MAX));
                require(remaining > 0, Status::PeriodsMustExceedPast)?;
                let minimum = Money::from_minor(self.amount_owed().to_amount().get().div_ceil(remaining));
                let days = i64::from(periods).saturating_mul(i64::from(self.terms.period_days));
                (past, minimum, self.disbursed_on.plus_days(days))
            }
            (Some(_), Some(_)) | (None, None) => return Err(Status::RescheduleMustNameOne),
        };
        let is_in_range =
            |day: &Day| TakingsTerms { final_due_date: *day, ..self.terms }.can_start_on(self.disbursed_on);
        let final_due_date = final_due_date.filter(is_in_range).ok_or(Status::DueDateOutOfRange)?;
        let days_past_due =
            self.arrears(on).1.max(self.watched_plan(on).map_or(0, |plan| plan.days_past_due));
        self.amendments.plan =
            Some(RepaymentPlan { first_period, minimum, final_due_date, watched_until: on, days_past_due });
        self.restart_watch(on, product);
        Ok(())
    }

    /// Reverses a repayment, the last amendment, or the disbursement of a loan that is as it was then. Returns the payment
    /// that undoes the event's.
    fn reverse_event(&mut self, id: EventId) -> Result<Option<(AccountId, Money)>, Status> {
        let index = self.events.iter().position(|event| event.operation.id == id);
        let event = &mut self.events[index.ok_or(Status::EventNotFound)?];
        require(!matches!(event.operation.act, LoanAction::Reverse { .. }), Status::EventNotReversible)?;
        require(!core::mem::replace(&mut event.is_reversed, true), Status::EventAlreadyReversed)?;
        let TakingsEvent { operation, before, .. } = event.clone();
        if matches!(operation.act, LoanAction::Disburse(_)) {
            require(self.repaid.is_zero() && self.amendments == before, Status::LaterEventsRestOnIt)?;
            let disbursed = self.agreed().principal;
            self.amendments.is_cancelled = true;
            return Ok(Some((AccountId::ZERO, disbursed)));
        }
        let (payment, last) = (payment_of(&operation.act), self.amendments.last.map(|(last, _)| last));
        let last_action = last.and_then(|last| self.event(last)).map(|last| &last.operation.act);
        let is_independent = if is_amendment(&operation.act) {
            last == Some(id)
        } else {
            !matches!(last_action, Some(LoanAction::Settle { .. }))
        };
        let is_repaid = payment.is_none_or(|(_, amount)| amount <= self.repaid);
        require(is_independent && is_repaid, Status::LaterEventsRestOnIt)?;
        if let (Some((_, amount)), Some(on)) = (payment, operation.effective_on.day()) {
            // A repayment from before the write-off returns to the loss, and leaves the recoveries as they are.
            let earlier = self.repaid_at_write_off.filter(|_| before.last != self.amendments.last);
            self.reverse_repayment(amount, on);
            self.repaid_at_write_off =
                earlier.map(|repaid| (repaid - amount).clamp_to_non_negative()).or(self.repaid_at_write_off);
        }
        if is_amendment(&operation.act) {
            // No amendment follows a write-off, so the loan was not written off before this one.
            (self.amendments, self.repaid_at_write_off) = (before, None);
        }
        Ok(payment.map(|(account, amount)| (account, -amount)))
    }
}
