//! The day-end step that changes a loan's rate to the one that its product has announced.

use crate::Book;
use crate::bank_ids::{Originator, bank_generated_transfer_id};
use crate::context::CommandContext;
use crate::loan::order::{LoanAction, LoanOperation, Reschedule};
use crate::loan::register::LoanSlot;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::quantity::{BusinessDate, Timestamp};
use fen_loans::status::LoanStatus;
use fen_terms::Day;

impl Book {
    /// Applies a loan's next repricing if it is effective before `day`.
    ///
    /// One unit of the chunk budget has timestamps for only one repricing. If another is due, this puts the
    /// loan back into the calendar for `day` and returns `true`. The caller must then postpone the loan's other
    /// day-end steps until the loan is taken from the calendar again.
    pub(super) fn reprice_or_requeue(
        &mut self,
        slot: LoanSlot,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let is_due = self.apply_next_repricing(slot, day, timestamp, context).is_some()
            && self.loans.next_repricing_date_of(slot, &self.accounts).is_some_and(|due| due < day)
            && self.loans.register.record(slot).next_processing_day() == Some(day);
        if is_due {
            self.loans.register.day_end_schedule.schedule(day, slot);
        }
        is_due
    }

    /// Returns the effective date of the repricing, if one was applied.
    fn apply_next_repricing(
        &mut self,
        slot: LoanSlot,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> Option<Day> {
        self.loans.next_repricing_date_of(slot, &self.accounts).filter(|due| *due < day)?;
        let yesterday = day.plus_days(-1)?;
        let id = bank_generated_transfer_id(timestamp.plus(1)).get();
        *timestamp = timestamp.plus(TIMESTAMPS_PER_EVENT);
        self.loans.business_date = Some(yesterday.max(self.loans.today()));
        let loan_id = self.loans.register.record(slot).id;
        let attempts = (self.loans.announced_rates_for(&self.loans.loan_at(slot, &self.accounts)))
            .attempts(yesterday, self.account_restrictions.periods_closed_through);
        for (on, rate) in attempts {
            let act = LoanAction::Reschedule(Reschedule { rate: Some(rate), ..Reschedule::default() });
            let mut operation = LoanOperation { id, loan_id, effective_on: BusinessDate::from(on), act };
            let outcome = self.apply_loan_operation(&mut operation, Originator::Bank, *timestamp, context);
            if outcome.status == LoanStatus::Created {
                return Some(on);
            }
        }
        None
    }
}
