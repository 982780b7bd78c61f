//! Reads the repayment performance of loans, for collections and portfolio reports.

use super::loans::Loans;
use super::register::LoanSlot;
use crate::LoanNumber;
use crate::accounts::Accounts;
use crate::quantity::Timestamp;
use fen_loans::money::Money;
use fen_loans::performance::{LoanPerformance, LoanPortfolioStatus};
use fen_loans::position::watch_period_end;
use fen_terms::Day;

/// The number of due dates that a scan remembers. It is a power of two.
const DUE_DATES_CACHED: usize = 4_096;

/// The agreement number, disbursement date and number of settled instalments of a compact loan, which determine
/// its next due date.
type DueDateKey = (u32, Day, u16);

impl Loans {
    /// Returns the due date of an open loan's oldest unsettled instalment. It neither folds the loan nor
    /// calculates its schedule, so that a work list can scan all loans.
    #[inline]
    pub(crate) fn oldest_unpaid_due_date(&self, slot: LoanSlot) -> Option<Day> {
        match self.register.record(slot).compact_state() {
            Some(compact) => {
                compact.oldest_unpaid_due_date(self.register.agreement(slot).compact_terms.as_ref()?)
            }
            None => self.register.expanded_loans.get(&slot)?.oldest_unpaid_due_date,
        }
    }

    /// Visits each open loan that this book serves, with its id, its principal and its oldest unpaid date. The
    /// scan reads each record once, and loans that share their terms and dates share the calendar arithmetic.
    #[inline]
    pub(crate) fn for_each_open(&self, mut visit: impl FnMut(LoanSlot, LoanNumber, Money, Day)) {
        let mut cache: Vec<Option<(DueDateKey, Option<Day>)>> = vec![None; DUE_DATES_CACHED];
        let served =
            self.register.records.resident_records().filter(|(_, record)| !record.has_moved_to_other_shard());
        served.for_each(|(index, record)| {
            let slot = LoanSlot::try_from(index).expect("a shard holds fewer than 2^32 loans");
            let unpaid_on = record.compact_state().map_or_else(
                || self.oldest_unpaid_due_date(slot),
                |compact| {
                    let key =
                        (record.agreement_number, compact.disbursed_on, compact.settled_instalment_count);
                    let hash = key.0.wrapping_mul(397).wrapping_add(u32::from(key.2).wrapping_mul(1_021));
                    let hash = usize::try_from(hash.wrapping_add_signed(key.1.number())).unwrap_or(0);
                    let entry = &mut cache[hash % DUE_DATES_CACHED];
                    let cached = entry.filter(|(cached, _)| *cached == key);
                    entry.insert(cached.unwrap_or_else(|| (key, self.oldest_unpaid_due_date(slot)))).1
                },
            );
            if let Some(day) = unpaid_on {
                visit(slot, record.id, record.principal_towards_limits(), day);
            }
        });
    }

    /// Returns when a loan's first command was accepted.
    pub(crate) fn first_command_timestamp(&self, slot: LoanSlot) -> Timestamp {
        let first = self.register.first_event_slot(slot);
        first.map_or(Timestamp::ZERO, |event| self.register.events.record(event).timestamp)
    }

    /// Returns when a loan's last command was accepted.
    pub(crate) fn last_command_timestamp(&self, slot: LoanSlot) -> Timestamp {
        let last = self.register.record(slot).last_event_slot();
        last.map_or(Timestamp::ZERO, |event| self.register.events.record(event).timestamp)
    }

    /// Returns a loan's performance at the start of `as_of`, or of the business date if that is later, with
    /// the amounts that fell due since `first`. Returns `None` if its events cannot be folded.
    pub(crate) fn performance(
        &self,
        slot: LoanSlot,
        (first, as_of): (Day, Day),
        accounts: &Accounts,
    ) -> Option<LoanPerformance> {
        let as_of = as_of.max(self.today());
        let Some(mut run) = self.register.compact_loan(slot) else {
            let loan = self.loan_at(slot, accounts);
            let lifecycle = loan.replay_events(&loan.events, as_of).ok()?;
            let state = lifecycle.with_posting_behaviour(loan.behaviour);
            let is_restructured =
                watch_period_end(&state, self.product_of(&loan)).is_some_and(|end| as_of < end);
            return Some(state.performance(first, as_of, is_restructured));
        };
        run.advance_to(as_of);
        let (compact, is_closed) = (run.state, run.is_closed());
        let principal_interest_paid =
            compact.disbursed_principal - compact.outstanding_principal + compact.interest_paid;
        Some(LoanPerformance {
            portfolio_status: if is_closed { LoanPortfolioStatus::Repaid } else { LoanPortfolioStatus::Open },
            first_drawn_on: Some(compact.disbursed_on),
            drawn: compact.disbursed_principal,
            principal: compact.outstanding_principal,
            overdue_since: run.overdue_since(as_of),
            overdue: as_of.plus_days(-1).map_or(Money::ZERO, |yesterday| run.amount_due_through(yesterday)),
            next_due: run.next_due_date_and_amount(as_of),
            is_restructured: false,
            recovered: Money::ZERO,
            forgiven: Money::ZERO,
            recoverable: None,
            principal_interest_paid,
            total_paid: principal_interest_paid
                + compact.settled_penalty_interest
                + compact.current_penalty_paid,
            due_in_period: run.scheduled_amount_between_dates(first, as_of),
            due_after_period: if is_closed {
                run.scheduled_amount_between_dates(as_of, Day::MAX)
            } else {
                Money::ZERO
            },
        })
    }
}
