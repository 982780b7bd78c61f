//! The operations of the deposit register on interest that has been paid.

use super::NonEarningInterestState;
use crate::deposit::register::Deposits;
use fen_terms::Day;

impl Deposits {
    /// Returns whether non-earning interest is tracked for a deposit.
    pub(crate) fn tracks_non_earning_interest(&self, index: u32) -> bool {
        self.value_date_movements.contains(index)
    }

    /// Returns a deposit's tracked state.
    pub(crate) fn non_earning_interest_state(&self, index: u32) -> Option<NonEarningInterestState> {
        let reversals = self.sparse_details.reversals_of(index);
        self.value_date_movements.get(index).map(|paid| NonEarningInterestState { reversals, ..paid })
    }

    /// Stores a deposit's tracked state.
    pub(crate) fn store_non_earning_interest_state(&mut self, index: u32, paid: &NonEarningInterestState) {
        self.value_date_movements.insert(index, paid);
        let mut reversals = paid.reversals.clone();
        if !reversals.is_empty() {
            let first = self.value_date_movements.first_day(index);
            reversals.retain(|(_, reversal)| Some(reversal.disregarded_from()) >= first);
        }
        self.sparse_details.set_reversals(index, &reversals);
    }

    /// Updates a deposit's state if it is tracked.
    pub(crate) fn update_non_earning_interest_state(
        &mut self,
        index: u32,
        change: impl FnOnce(&mut NonEarningInterestState),
    ) -> bool {
        let Some(mut paid) = self.non_earning_interest_state(index) else { return false };
        change(&mut paid);
        self.store_non_earning_interest_state(index, &paid);
        true
    }

    /// Stops tracking a deposit.
    pub(crate) fn remove_non_earning_interest_state(&mut self, index: u32) {
        self.value_date_movements.remove(index);
        self.sparse_details.set_reversals(index, &[]);
    }

    /// Returns the part of a balance that is non-earning interest.
    pub(in crate::deposit) fn non_earning_interest(&self, index: u32, balance: i128) -> i128 {
        let value_dated_balance = balance.saturating_sub(self.sparse_details.future_dated_amount(index));
        self.value_date_movements
            .non_earning_amount(index, value_dated_balance)
            .unwrap_or_else(|| self.record(index).non_earning_interest)
    }

    /// Updates the non-earning interest in the deposit's record.
    pub(crate) fn refresh_non_earning_interest(&mut self, index: u32, balance: i128) {
        let non_earning_interest = self.non_earning_interest(index, balance);
        if non_earning_interest != self.record(index).non_earning_interest {
            self.record_mut(index).non_earning_interest = non_earning_interest;
        }
    }

    /// Updates a deposit's non-earning interest before a balance change, and completes the last tracked day if it has ended.
    pub(in crate::deposit) fn prepare_for_balance_change(&mut self, index: u32, balance: i128, today: Day) {
        self.refresh_non_earning_interest(index, balance);
        if self.value_date_movements.has_day_ended(index, today) {
            let value_dated_balance = balance.saturating_sub(self.sparse_details.future_dated_amount(index));
            self.update_non_earning_interest_state(index, |paid| {
                paid.advance_to_day(today, value_dated_balance);
            });
        }
    }
}
