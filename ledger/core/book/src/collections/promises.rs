//! What counts towards a promise to pay.
//!
//! The register records a promise's state when its day is closed. For a scheduled loan, queries derive the result from
//! the loan's events and their value dates, so that it also follows a payment that is backdated or reversed later.

use super::lending::AllLoans;
use super::register::{PromiseState, PromiseToPay};
use crate::bank_ids::is_bank_generated_id;
use crate::loan::register::LoanSlot;
use core::ops::RangeInclusive;
use fen_loans::event::{Event, EventKind};
use fen_loans::money::Money;
use fen_loans::performance::{LoanPerformance, LoanPortfolioStatus};
use fen_loans::record::Loan;
use fen_terms::Day;

/// Returns a loan's performance after the events of a day.
fn performance_through(loan: &Loan, day: Day) -> Option<LoanPerformance> {
    let events: Vec<Event> =
        loan.events.iter().filter(|event| event.takes_effect_on() <= day).cloned().collect();
    Some(loan.replay_events(&events, day).ok()?.performance(day, day, false))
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
        let Some(after) = performance_through(loan, last) else { return };
        let before = first.plus_days(-1).and_then(|day| performance_through(loan, day));
        let (called, called_first) = (self.called(loan, first..=last), self.called(loan, first..=first));
        // The recorded total has the payments that preceded the promise on its own day, which may include a call.
        let earlier = (before.map_or(Money::ZERO, |before| before.received()) + called_first)
            .max(promise.total_paid_before_promise);
        promise.paid = (after.received() - earlier - (called - called_first)).clamp_to_non_negative();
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

    /// Returns what guarantors paid on some days. Of the bank's own collections, only a call names the paying account.
    fn called(self, loan: &Loan, days: RangeInclusive<Day>) -> Money {
        let events = loan.events.iter();
        let by_bank =
            events.filter(move |event| days.contains(&event.effective_on) && is_bank_generated_id(event.id));
        let amount = |event: &Event| {
            let (operation, _) = self.loans.applied_operation(event.id, self.accounts)?;
            operation.act.account().filter(|account| !account.is_zero())?;
            let (EventKind::Repay { amount, .. } | EventKind::Recover { amount }) = event.kind else {
                return None;
            };
            Some(amount)
        };
        by_bank.filter_map(amount).sum()
    }
}
