//! What of a deposit's balance is interest that earns nothing, as the book's own postings change it; see `deposit/paid_interest.rs`.

use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::paid_interest::{PaidInterest, ValueDateChange};
use crate::deposit::register::{balance, day};
use crate::quantity::{Stamp, TransferId};
use fen_deposits::TakenBack;
use fen_terms::Day;

impl Book {
    /// What counts of a deposit's balance by now.
    pub(super) fn counted_balance(&self, at: u32) -> i128 {
        let account = self.accounts.get(self.deposits.record(at).account);
        balance(account).saturating_sub(self.deposits.details.awaited(at))
    }

    /// Follows such interest by the day from now on, where it goes first when money is withdrawn; of a certificate once there is some.
    /// `opening` is what today began with.
    pub(super) fn follow_paid_interest(&mut self, at: u32, opening: i128) {
        if self.behaviour() < Behaviour::FIFTH {
            return;
        }
        let (today, idle) = (self.loans.today(), self.deposits.record(at).idle);
        let (goes_first, is_term) = (self.pays_interest_first(at), self.deposits.is_term(at));
        if !goes_first {
            self.deposits.forget_paid_interest(at);
        } else if (idle != 0 || !is_term) && !self.deposits.follows_interest(at) {
            self.deposits.keep_paid_interest(at, &PaidInterest::new(today, opening, idle));
        }
    }

    /// Brings a deposit's record up to date.
    pub(super) fn follow_idle(&mut self, at: u32) {
        let balance = balance(self.accounts.get(self.deposits.record(at).account));
        self.deposits.follow_idle(at, balance);
    }

    /// Interest less tax was posted when a day was over, and earns nothing itself.
    pub(super) fn add_idle(&mut self, at: u32, net: i128) {
        let (today, counted) = (self.loans.today(), self.counted_balance(at));
        self.follow_paid_interest(at, counted.saturating_sub(net));
        if self.deposits.change_paid_interest(at, |paid| paid.post(today, counted, net)) {
            self.follow_idle(at);
        } else {
            let record = self.deposits.record_mut(at);
            record.idle = record.idle.saturating_add(net);
            self.follow_paid_interest(at, counted);
        }
    }

    /// Interest that paid for what was overdrawn, by value date, lies on the account no more, and what being overdrawn cost does not
    /// earn on.
    pub(super) fn bound_idle(&mut self, at: u32) {
        if self.behaviour() < Behaviour::FIFTH {
            return;
        }
        let record = *self.deposits.record(at);
        let has_cost = self.deposits.version(record.version).terms.overdraft.is_some();
        if self.deposits.change_paid_interest(at, |paid| paid.bound(has_cost)) {
            return self.follow_idle(at);
        }
        let least = if has_cost { 0 } else { record.idle.min(0) };
        let bounded = record.idle.clamp(least, self.counted_balance(at).max(0));
        if bounded != record.idle {
            self.deposits.record_mut(at).idle = bounded;
        }
    }

    /// Some of what moved counts from other days, as far as interest is withdrawn first, and further interest, which is posted by now, from
    /// its own. Says how much more earns from each day on; what stood at the ends of days that are over is not changed here.
    pub(super) fn correct_paid_interest(
        &mut self,
        at: u32,
        change: &ValueDateChange,
        posted: &[(Day, i128)],
    ) -> Vec<(Day, i128)> {
        let posted_now = posted.iter().fold(0_i128, |sum, (_, net)| sum.saturating_add(*net));
        let before = self.counted_balance(at).saturating_sub(posted_now);
        let Some(paid) = self.deposits.paid_interest(at) else { return Vec::new() };
        let (corrected, more) = paid.corrected(before, change, posted);
        self.deposits.keep_paid_interest(at, &corrected);
        self.follow_idle(at);
        more
    }

    /// A payment that brought savings an amount, or took it, was taken back just now: what of the balance is such interest is from now on
    /// as if neither had been.
    pub(crate) fn return_paid_interest(
        &mut self,
        at: u32,
        payment: TransferId,
        amount: i128,
        paid_at: Stamp,
    ) {
        let (booked_on, today) = (self.spending_day(paid_at), self.loans.today());
        let paid_on = self.deposits.valued(at, payment).unwrap_or(booked_on);
        let opened_on = day(self.deposits.record(at).opened_on);
        // What was paid before it was a deposit is no part of its days, and what is good later was not counted yet.
        if paid_at.is_zero() || booked_on < opened_on || paid_on > today || self.deposits.is_term(at) {
            return;
        }
        let Some(paid) = self.deposits.paid_interest(at) else { return };
        let back = TakenBack { paid_on: paid_on.max(opened_on), back_on: today, amount };
        let paid = paid.take_back(self.counted_balance(at), payment.get(), back);
        self.deposits.keep_paid_interest(at, &paid);
        self.follow_idle(at);
    }
}
