//! The day-end of takings loans and security: collects unpaid minimums, ages arrears, writes off by rule, and
//! recalculates the provision relief of the secured loans that have changed.

use super::posting::PostingDetails;
use crate::day_end_task::DayEndTask;
use crate::microfinance::PROVISION_CODE;
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::security::pro_rata;
use crate::quantity::{AccountSlot, Timestamp};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::{Position, Role};
use fen_loans::money::Money;
use fen_terms::Day;

impl Book {
    /// Processes at most `budget` loans at the start of a day and returns their number.
    pub(crate) fn run_microfinance_day_end(
        &mut self,
        day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
    ) -> usize {
        for count in 0..budget {
            let state = &self.microfinance;
            if let Some((_, key)) = state.day_end_schedule.first().copied().filter(|(on, _)| *on <= day) {
                self.current_day_end_task = Some(DayEndTask::Borrower(key.0.get()));
                *timestamp = self.run_day_end_for_takings_loan(key, day, *timestamp);
            } else if let Some((on, id)) =
                state.relief_recalculations.first().copied().filter(|(on, _)| *on <= day)
            {
                let borrower = state
                    .security_by_loan
                    .get(&id)
                    .and_then(|security| self.accounts.slot_of(security.borrower));
                self.current_day_end_task = borrower.map(|slot| DayEndTask::Borrower(slot.get()));
                self.microfinance.relief_recalculations.remove(&(on, id));
                self.retry_remote_refunds(id);
                // A loan that has moved to another shard is processed there.
                if borrower.is_some() {
                    *timestamp = self.post_provision_relief(id, day, *timestamp);
                }
            } else {
                return count;
            }
        }
        budget
    }

    /// Enters a product's open takings loans in the next day-end, which applies its current provision rates.
    pub(crate) fn schedule_takings_provisions(&mut self, product_id: ProductNumber) {
        if !self.behaviour().dates_product_rates() {
            return;
        }
        let (day, state) = (self.next_business_date(), &mut self.microfinance);
        let scheduled = state
            .day_end_schedule
            .iter()
            .filter(|(on, key)| *on > day && state.loan(*key).product_id == product_id);
        for key in scheduled.map(|(_, key)| *key).collect::<Vec<_>>() {
            state.unschedule_day_end(key);
            state.account_mut(key.0).loans[key.1].next_processing_day = Some(day);
            state.day_end_schedule.insert((day, key));
        }
    }

    fn run_day_end_for_takings_loan(
        &mut self,
        key: TakingsLoanKey,
        evaluation_date: Day,
        preceding_timestamp: Timestamp,
    ) -> Timestamp {
        if !self.accounts.serves(self.accounts.get(key.0).id) {
            self.microfinance.unschedule_day_end(key);
            return preceding_timestamp;
        }
        let amount = self
            .microfinance
            .loan(key)
            .arrears(evaluation_date)
            .0
            .min(self.unencumbered_balance(key.0, Money::ZERO));
        let closed = evaluation_date.plus_days(-1).unwrap_or(evaluation_date);
        let mut last = self.collect_for_takings_loan(
            key,
            (key.0, amount),
            0,
            (closed, evaluation_date),
            preceding_timestamp,
        );
        let loan = self.microfinance.loan(key);
        let (id, (overdue, days_past_due)) = (loan.id, loan.arrears(evaluation_date));
        let days_max = self.loans.product_at_version(loan.product_id, loan.product_version).write_off_days;
        let is_own = loan.amendments.sale.is_none();
        if is_own && overdue.is_positive() && days_max.is_some_and(|days| days_past_due >= u32::from(days)) {
            last = self.post_takings_write_off(key, evaluation_date, last);
        }
        self.schedule_provision_relief(id, evaluation_date);
        last
    }

    /// Posts the change in the part of a loan's provision that its cover makes unnecessary.
    fn post_provision_relief(
        &mut self,
        id: LoanNumber,
        evaluation_date: Day,
        preceding_timestamp: Timestamp,
    ) -> Timestamp {
        let loan = self.secured_loan_summary(id);
        if loan.as_ref().is_some_and(|loan| {
            loan.provision.is_positive()
                && self.microfinance.provision_cover_policies.contains_key(&loan.product_id)
        }) {
            self.refresh_remote_guarantees(id);
        }
        let relief = loan.map_or(Money::ZERO, |loan| {
            pro_rata(loan.provision, self.principal_exempt_from_provision(&loan), loan.principal)
        });
        let Some(security) = self.microfinance.security_by_loan.get_mut(&id) else {
            return preceding_timestamp;
        };
        let increase = relief - core::mem::replace(&mut security.provision_relief, relief);
        let product_id = security.product_id;
        let mut change = Position::default();
        change[Role::Provision] = increase;
        change[Role::ProvisionExpense] = -increase;
        let details = PostingDetails {
            external_account_change: None,
            counted_spending: 0,
            transfer_code: PROVISION_CODE,
            evaluation_date,
            preceding_timestamp,
        };
        self.post_to_control_accounts((product_id, id), &change, details)
    }

    /// Removes a borrower's takings loans and provision relief from the day-end until their next change.
    pub(crate) fn quarantine_borrower(&mut self, slot: AccountSlot) {
        for index in 0..self.microfinance.find_takings_account(slot).map_or(0, |account| account.loans.len())
        {
            self.microfinance.unschedule_day_end((slot, index));
        }
        let (borrower, secured) = (self.accounts.get(slot).id, &self.microfinance.security_by_loan);
        let is_other = |id: &LoanNumber| secured.get(id).is_none_or(|security| security.borrower != borrower);
        self.microfinance.relief_recalculations.retain(|(_, id)| is_other(id));
    }
}
