//! What of a deposit's balance is interest that earns nothing, as the book's own postings change it; see `deposit/paid_interest.rs`.

use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::paid_interest::{PaidInterest, ValueDateChange};
use crate::deposit::register::{balance, day};
use crate::quantity::{Timestamp, TransferId};
use fen_deposits::TakenBack;
use fen_terms::Day;

impl Book {
    /// What counts of a deposit's balance by now.
    pub(super) fn value_dated_balance(&self, index: u32) -> i128 {
        let account = self.accounts.get(self.deposits.record(index).account);
        balance(account).saturating_sub(self.deposits.details.future_valued(index))
    }

    /// Follows such interest by the day from now on, where it goes first when money is withdrawn; of a certificate once there is some.
    /// `opening` is what today began with.
    pub(super) fn track_paid_interest(&mut self, index: u32, opening: i128) {
        if self.behaviour() < Behaviour::FIFTH {
            return;
        }
        let (today, uncompounded) = (self.loans.today(), self.deposits.record(index).idle);
        let (is_withdrawn_first, is_term) = (self.pays_interest_first(index), self.deposits.is_term(index));
        if !is_withdrawn_first {
            self.deposits.remove_paid_interest(index);
        } else if (uncompounded != 0 || !is_term) && !self.deposits.tracks_paid_interest(index) {
            self.deposits.store_paid_interest(index, &PaidInterest::new(today, opening, uncompounded));
        }
    }

    /// Brings a deposit's record up to date.
    pub(super) fn refresh_uncompounded_interest(&mut self, index: u32) {
        let balance = balance(self.accounts.get(self.deposits.record(index).account));
        self.deposits.refresh_idle(index, balance);
    }

    /// Interest less tax was posted when a day was over, and earns nothing itself.
    pub(super) fn add_uncompounded_interest(&mut self, index: u32, net: i128) {
        let (today, current_balance) = (self.loans.today(), self.value_dated_balance(index));
        self.track_paid_interest(index, current_balance.saturating_sub(net));
        if self.deposits.update_paid_interest(index, |paid| paid.post(today, current_balance, net)) {
            self.refresh_uncompounded_interest(index);
        } else {
            let record = self.deposits.record_mut(index);
            record.idle = record.idle.saturating_add(net);
            self.track_paid_interest(index, current_balance);
        }
    }

    /// Interest that paid for what was overdrawn, by value date, lies on the account no more, and what being overdrawn cost does not
    /// earn on.
    pub(super) fn clamp_uncompounded_interest(&mut self, index: u32) {
        if self.behaviour() < Behaviour::FIFTH {
            return;
        }
        let record = *self.deposits.record(index);
        let has_overdraft_interest = self.deposits.version(record.version).terms.overdraft.is_some();
        if self.deposits.update_paid_interest(index, |paid| paid.bound(has_overdraft_interest)) {
            return self.refresh_uncompounded_interest(index);
        }
        let lower_bound = if has_overdraft_interest { 0 } else { record.idle.min(0) };
        let clamped = record.idle.clamp(lower_bound, self.value_dated_balance(index).max(0));
        if clamped != record.idle {
            self.deposits.record_mut(index).idle = clamped;
        }
    }

    /// Some of what moved counts from other days, as far as interest is withdrawn first, and further interest, which is posted by now, from
    /// its own. Says how much more earns from each day on; what stood at the ends of days that are over is not changed here.
    pub(super) fn correct_paid_interest(
        &mut self,
        index: u32,
        change: &ValueDateChange,
        posted: &[(Day, i128)],
    ) -> Vec<(Day, i128)> {
        let posted_now = posted.iter().fold(0_i128, |sum, (_, net)| sum.saturating_add(*net));
        let before = self.value_dated_balance(index).saturating_sub(posted_now);
        let Some(paid) = self.deposits.paid_interest(index) else { return Vec::new() };
        let (corrected, balance_changes) = paid.corrected(before, change, posted);
        self.deposits.store_paid_interest(index, &corrected);
        self.refresh_uncompounded_interest(index);
        balance_changes
    }

    /// A payment that brought savings an amount, or took it, was taken back just now: what of the balance is such interest is from now on
    /// as if neither had been.
    pub(crate) fn restore_paid_interest_on_reversal(
        &mut self,
        index: u32,
        payment: TransferId,
        amount: i128,
        paid_at: Timestamp,
    ) {
        let (booked_on, today) = (self.spending_day(paid_at), self.loans.today());
        let paid_on = self.deposits.specified_value_date(index, payment).unwrap_or(booked_on);
        let opened_on = day(self.deposits.record(index).opened_on);
        // What was paid before it was a deposit is no part of its days, and what is good later was not counted yet.
        if paid_at.is_zero() || booked_on < opened_on || paid_on > today || self.deposits.is_term(index) {
            return;
        }
        let Some(paid) = self.deposits.paid_interest(index) else { return };
        let reversal = TakenBack { paid_on: paid_on.max(opened_on), back_on: today, amount };
        let paid = paid.reverse(self.value_dated_balance(index), payment.get(), reversal);
        self.deposits.store_paid_interest(index, &paid);
        self.refresh_uncompounded_interest(index);
    }
}
