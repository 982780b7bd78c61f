//! The day-end step that gives a loan the rate that its product has announced.

use crate::bank_ids::{Originator, bank_generated_transfer_id};
use crate::book::Book;
use crate::loan::order::{LoanAction, LoanOrder, Reschedule};
use crate::loan::register::LoanSlot;
use crate::loan::status::LoanStatus;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::prefetch::Prefetch;
use crate::quantity::{BusinessDate, Timestamp};
use fen_terms::Day;

impl Book {
    /// Applies a loan's next repricing if it is effective before `day`. A further one waits for the next day.
    pub(super) fn reprice_by_product(
        &mut self,
        slot: LoanSlot,
        day: Day,
        timestamp: &mut Timestamp,
        prefetch: &Prefetch,
    ) {
        let Some(due) = self.loans.repricing_due(slot, &self.accounts).filter(|due| *due < day) else {
            return;
        };
        let Some(yesterday) = day.plus_days(-1) else { return };
        let id = bank_generated_transfer_id(Timestamp::new(timestamp.get().saturating_add(1))).get();
        *timestamp = Timestamp::new(timestamp.get().saturating_add(TIMESTAMPS_PER_EVENT));
        self.loans.business_date = Some(yesterday.max(self.loans.today()));
        let loan_id = self.loans.register.record(slot).id;
        // A repricing starts after any closed period.
        let first_open = self.purposes.closed_through.and_then(|closed| closed.plus_days(1));
        let earliest = first_open.map_or(due, |open| open.max(due)).min(yesterday);
        let attempts =
            self.loans.repricing_attempts(&self.loans.loan_at(slot, &self.accounts), earliest, yesterday);
        for (on, rate) in attempts {
            let act = LoanAction::Reschedule(Reschedule { rate: Some(rate), ..Reschedule::default() });
            let mut operation = LoanOrder { id, loan_id, effective_on: BusinessDate::new(on.number()), act };
            let outcome = self.apply_loan_operation(&mut operation, Originator::Bank, *timestamp, prefetch);
            if outcome.status == LoanStatus::Created {
                return;
            }
        }
    }
}
