//! The day-end step that gives a loan the rate that its product has announced.

use crate::bank_ids::{Originator, bank_id};
use crate::book::Book;
use crate::loan::event::{Event, EventKind};
use crate::loan::order::{LoanAction, LoanOrder, Reschedule};
use crate::loan::register::LoanSlot;
use crate::loan::status::LoanStatus;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::prefetch::Prefetch;
use crate::quantity::{BusinessDate, Timestamp};
use fen_terms::{Day, Percent};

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
        let id = bank_id(Timestamp::new(timestamp.get().saturating_add(1))).get();
        *timestamp = Timestamp::new(timestamp.get().saturating_add(TIMESTAMPS_PER_EVENT));
        self.loans.business_date = Some(yesterday.max(self.loans.today()));
        let loan_id = self.loans.register.record(slot).id;
        for (on, rate) in self.repricing_attempts(slot, due, yesterday) {
            let act = LoanAction::Reschedule(Reschedule { rate: Some(rate), ..Reschedule::default() });
            let mut operation = LoanOrder { id, loan_id, effective_on: BusinessDate::new(on.number()), act };
            let outcome = self.apply_loan_operation(&mut operation, Originator::Bank, *timestamp, prefetch);
            if outcome.status == LoanStatus::Created {
                return;
            }
        }
    }

    /// Returns the dates and rates to try, in order. A repricing starts after any closed period. If the loan
    /// cannot take it then, for example because nothing was owed, it starts with a later draw or on `latest`.
    fn repricing_attempts(&self, slot: LoanSlot, due: Day, latest: Day) -> Vec<(Day, Percent)> {
        let loan = self.loans.loan_at(slot, &self.accounts);
        let first_open = self.purposes.closed_through.and_then(|closed| closed.plus_days(1));
        let earliest = first_open.map_or(due, |open| open.max(due)).min(latest);
        let draws = loan.events.iter().filter(|event| matches!(event.kind, EventKind::Disburse { .. }));
        let mut dates: Vec<Day> = draws.map(Event::takes_effect_on).chain([earliest, latest]).collect();
        dates.retain(|date| (earliest..=latest).contains(date));
        dates.sort_unstable();
        dates.dedup();
        let path = self.loans.rate_path(&loan);
        dates.into_iter().filter_map(|date| Some((date, path.rate_on(date, &loan.events)?))).collect()
    }
}
