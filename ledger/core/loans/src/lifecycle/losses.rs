//! Charge-offs and write-offs. A charge-off leaves the rows open, and a write-off closes them.

use super::{ChargedOff, LoanLifecycle};
use crate::money::{Money, Parts};
use fen_terms::Day;

impl LoanLifecycle<'_> {
    /// Charges off the loan, and returns the outstanding amounts.
    pub(crate) fn charge_off(&mut self, on: Day) -> Parts {
        self.end_fee_amortisation(on);
        let mut outstanding = self.outstanding();
        let mut paid: Parts = self.rows.iter().map(|row| row.paid).sum();
        if self.event_behaviour.charges_off_net_of_advance_interest() {
            let unearned: Money =
                self.unearned_interest_by_row(on).into_iter().map(|(_, amount)| amount).sum();
            let applied = unearned.min(outstanding.principal).clamp_to_non_negative();
            paid.interest -= applied;
            paid.principal += applied;
            outstanding.principal -= applied;
        }
        let credited = self.rows.iter().map(|row| row.credited).sum();
        self.charged_off = Some(ChargedOff { on, outstanding, paid, credited });
        self.is_schedule_frozen = self.event_behaviour.keeps_interest_after_charge_off();
        self.outstanding()
    }

    pub(crate) fn write_off(&mut self, on: Day) -> Parts {
        self.end_fee_amortisation(on);
        let owed = self.net_debt_for_write_off(on);
        self.owed_at_write_off = owed.total();
        let mut parts = Parts::ZERO;
        for row in &mut self.rows {
            let outstanding = row.outstanding();
            row.written_off += outstanding;
            parts += outstanding;
        }
        self.written_off_on = Some(on);
        if self.event_behaviour.writes_off_amount_owed() { owed } else { parts }
    }
}
