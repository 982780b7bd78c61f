//! What counts towards a promise to pay.
//!
//! The register records a promise's state when its day is closed. For a scheduled loan, queries derive the result from
//! the loan's events and their value dates, so that it also follows a payment that is backdated or reversed later.

use super::lending::AllLoans;
use super::register::{PromiseState, PromiseToPay};
use crate::bank_ids::is_bank_generated_id;
use crate::loan::register::LoanSlot;
use fen_loans::event::{Event, EventKind};
use fen_loans::money::Money;
use fen_loans::performance::{LoanPerformance, LoanPortfolioStatus};
use fen_loans::record::Loan;
use fen_terms::Day;

/// Returns a loan's performance on a day, with only some of its events.
fn performance_with(loan: &Loan, day: Day, is_included: impl Fn(&Event) -> bool) -> Option<LoanPerformance> {
    let events: Vec<Event> = loan
        .events
        .iter()
        .filter(|event| event.takes_effect_on() <= day && is_included(event))
        .cloned()
        .collect();
    Some(loan.replay_events(&events, day).ok()?.performance(day, day, false))
}

/// Returns the sequence number of the last event on a promise's own day that preceded it, or zero. A promise has no
/// time, but it records the total received before it.
fn last_earlier_event(loan: &Loan, promise: &PromiseToPay) -> u64 {
    let same_day = loan.events.iter().filter(|event| event.takes_effect_on() == promise.made_on);
    let is_earlier = |sequence: &u64| {
        performance_with(loan, promise.made_on, |event| event.sequence <= *sequence)
            .is_some_and(|then| then.received() <= promise.total_paid_before_promise)
    };
    same_day.map(|event| event.sequence).filter(is_earlier).max().unwrap_or(0)
}

impl AllLoans<'_> {
    /// Sets the amount paid and the result of a scheduled loan's promises.
    pub(super) fn evaluate_promises(self, slot: LoanSlot, promises: &mut [PromiseToPay]) {
        let mut next_made_on = None;
        for promise in promises.iter_mut().rev() {
            if promise.state != PromiseState::Replaced {
                self.evaluate_promise(&self.loans.loan_at(slot, self.accounts), promise, next_made_on);
            }
            next_made_on = Some(promise.made_on);
        }
    }

    fn evaluate_promise(self, loan: &Loan, promise: &mut PromiseToPay, next_made_on: Option<Day>) {
        let replaced_on = next_made_on.filter(|day| *day <= promise.due_on);
        let (first, last) = (promise.made_on, replaced_on.unwrap_or(promise.due_on).min(self.loans.today()));
        let sequence = last_earlier_event(loan, promise);
        let is_earlier = |event: &Event| (event.takes_effect_on(), event.sequence) <= (first, sequence);
        let Some(after) = performance_with(loan, last, |_| true) else { return };
        let before =
            performance_with(loan, first, is_earlier).map_or(Money::ZERO, |before| before.received());
        let since = loan.events.iter().filter(|event| !is_earlier(event) && event.effective_on <= last);
        let called: Money = since.filter_map(|event| self.amount_called(event)).sum();
        promise.paid = (after.received() - before - called).clamp_to_non_negative();
        let is_forgiven = loan.events.iter().any(|event| {
            matches!(event.kind, EventKind::Settle { .. } | EventKind::WaiveDebt { .. })
                && (first..=last).contains(&event.effective_on)
        });
        let is_repaid =
            after.portfolio_status == LoanPortfolioStatus::Repaid && called.is_zero() && !is_forgiven;
        promise.state = match promise.state {
            PromiseState::Open | PromiseState::Replaced => promise.state,
            _ if promise.paid >= promise.amount || is_repaid => PromiseState::Kept,
            _ if replaced_on.is_some() => PromiseState::Replaced,
            PromiseState::Kept | PromiseState::Broken => PromiseState::Broken,
        };
    }

    /// Returns the amount of an event that calls on a guarantor. Of the bank's own collections, only a call names the
    /// paying account.
    fn amount_called(self, event: &Event) -> Option<Money> {
        let (EventKind::Repay { amount, .. } | EventKind::Recover { amount }) = event.kind else {
            return None;
        };
        let (operation, _) = self.loans.applied_operation(event.id, self.accounts)?;
        let names_payer = operation.act.account().is_some_and(|account| !account.is_zero());
        (names_payer && is_bank_generated_id(event.id)).then_some(amount)
    }
}
