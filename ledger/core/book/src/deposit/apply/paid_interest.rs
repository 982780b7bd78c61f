//! Tracks the part of a deposit's balance that is paid, non-compounding interest, as the book's own postings
//! change it; see `deposit/paid_interest.rs`.

use crate::Book;
use crate::deposit::paid_interest::{NonEarningInterestState, ValueDateChange};
use crate::deposit::register::{day_from_number, holder_balance};
use crate::quantity::{Timestamp, TransferId};
use fen_deposits::ReversedPayment;
use fen_terms::Day;

impl Book {
    /// Returns a deposit's balance, excluding amounts with a future value date.
    pub(super) fn value_dated_balance(&self, index: u32) -> i128 {
        let account = self.accounts.get(self.deposits.record(index).account);
        holder_balance(account).saturating_sub(self.deposits.sparse_details.future_dated_amount(index))
    }

    /// Starts tracking a deposit's paid interest by day, if withdrawals are taken from that interest first. For a
    /// term deposit, tracking starts only once it has such interest. `opening` is the balance at the start of
    /// today.
    pub(super) fn track_paid_interest(&mut self, index: u32, opening: i128) {
        if !self.behaviour().tracks_paid_interest_by_day() {
            return;
        }
        let (today, uncompounded) = (self.loans.today(), self.deposits.record(index).non_earning_interest);
        let (is_withdrawn_first, is_term) =
            (self.withdraws_paid_interest_first(index), self.deposits.is_term_deposit(index));
        if !is_withdrawn_first {
            self.deposits.remove_non_earning_interest_state(index);
        } else if (uncompounded != 0 || !is_term) && !self.deposits.tracks_non_earning_interest(index) {
            self.deposits.store_non_earning_interest_state(
                index,
                &NonEarningInterestState::new(today, opening, uncompounded),
            );
        }
    }

    /// Updates the non-compounding interest in a deposit's record.
    pub(super) fn refresh_uncompounded_interest(&mut self, index: u32) {
        let balance = holder_balance(self.accounts.get(self.deposits.record(index).account));
        self.deposits.refresh_non_earning_interest(index, balance);
    }

    /// Records interest, net of tax, that was posted at day-end and does not compound.
    pub(super) fn add_uncompounded_interest(&mut self, index: u32, net: i128) {
        let (today, current_balance) = (self.loans.today(), self.value_dated_balance(index));
        self.track_paid_interest(index, current_balance.saturating_sub(net));
        if self.deposits.update_non_earning_interest_state(index, |paid| {
            paid.record_posted_interest(today, current_balance, net);
        }) {
            self.refresh_uncompounded_interest(index);
        } else {
            let record = self.deposits.record_mut(index);
            record.non_earning_interest = record.non_earning_interest.saturating_add(net);
            self.track_paid_interest(index, current_balance);
        }
    }

    /// Clamps the non-compounding interest: interest that covered an overdraft, by value date, is no longer
    /// in the account, and overdraft interest does not compound.
    pub(super) fn clamp_uncompounded_interest(&mut self, index: u32) {
        if !self.behaviour().tracks_paid_interest_by_day() {
            return;
        }
        let record = *self.deposits.record(index);
        let has_overdraft_interest =
            self.deposits.product_version_by_index(record.product_version_index).terms.overdraft.is_some();
        if self.deposits.update_non_earning_interest_state(index, |paid| {
            paid.clamp_non_earning_interest(has_overdraft_interest);
        }) {
            return self.refresh_uncompounded_interest(index);
        }
        let lower_bound = if has_overdraft_interest { 0 } else { record.non_earning_interest.min(0) };
        let clamped = record.non_earning_interest.clamp(lower_bound, self.value_dated_balance(index).max(0));
        if clamped != record.non_earning_interest {
            self.deposits.record_mut(index).non_earning_interest = clamped;
        }
    }

    /// Applies a value date change to a deposit whose withdrawals are taken from paid interest first. `posted`
    /// lists the interest corrections that were just posted, each with the day from which it counts. Returns the
    /// change in the interest-earning balance from each day on. The closing balances of past days are not changed
    /// here.
    pub(super) fn correct_paid_interest(
        &mut self,
        index: u32,
        change: &ValueDateChange,
        posted: &[(Day, i128)],
    ) -> Vec<(Day, i128)> {
        let posted_now = posted.iter().fold(0_i128, |sum, (_, net)| sum.saturating_add(*net));
        let before = self.value_dated_balance(index).saturating_sub(posted_now);
        let Some(paid) = self.deposits.non_earning_interest_state(index) else { return Vec::new() };
        let (corrected, balance_changes) = paid.with_value_date_change(before, change, posted);
        self.deposits.store_non_earning_interest_state(index, &corrected);
        self.refresh_uncompounded_interest(index);
        balance_changes
    }

    /// Handles the reversal of a payment into or out of savings. From now on, paid interest is tracked as if
    /// neither the payment nor its reversal had occurred.
    pub(crate) fn restore_paid_interest_on_reversal(
        &mut self,
        index: u32,
        payment: TransferId,
        amount: i128,
        paid_at: Timestamp,
    ) {
        let (booked_on, today) = (self.booking_date_of(paid_at), self.loans.today());
        let paid_on = self.deposits.specified_value_date(index, payment).unwrap_or(booked_on);
        let opened_on = day_from_number(self.deposits.record(index).opened_on);
        // A payment booked before the deposit was opened is not part of its history, and one with a future
        // value date has not been counted yet.
        if paid_at.is_zero()
            || booked_on < opened_on
            || paid_on > today
            || self.deposits.is_term_deposit(index)
        {
            return;
        }
        let Some(paid) = self.deposits.non_earning_interest_state(index) else { return };
        let reversal = ReversedPayment { paid_on: paid_on.max(opened_on), back_on: today, amount };
        let paid = paid.with_payment_reversed(self.value_dated_balance(index), payment.get(), reversal);
        self.deposits.store_non_earning_interest_state(index, &paid);
        self.refresh_uncompounded_interest(index);
    }
}
