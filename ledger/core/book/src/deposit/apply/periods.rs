//! Settles the interest and charges of savings period by period: at day-end when a period ends, and up to the
//! closing date when the deposit is closed.
//!
//! A period uses the product version that was in force when the interest was earned, regardless of when it is
//! booked.

use super::interest::DepositAmountsToPost;
use crate::Book;
use crate::context::CommandContext;
use crate::deposit::product::{ChargedOverdraftDays, Charges, DepositProduct, year_month_number};
use crate::deposit::register::{DepositRecord, FLAG_MONTHLY_FEE_CHARGED, day_from_number};
use crate::quantity::{Amount, Timestamp};
use crate::status::agreement::AgreementStatus as Status;
use fen_deposits::{BalanceRule, ChangeRule, DepositStatus, EarnedInPeriod, PostingPeriodBoundary};
use fen_terms::{Day, Money};

/// A savings period whose interest is not posted yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnpostedInterestPeriod {
    /// The index of the product version that applies to the period.
    pub(crate) product_version_index: u32,
    pub(crate) from: Day,
    /// The first day after the period.
    pub(crate) to: Day,
    /// The scheduled end of the period; `None` if the deposit is closed before then.
    pub(crate) scheduled_end: Option<PostingPeriodBoundary>,
}

/// Adds an amount to all balances from a day on.
fn add_to_balances_from(balances: &mut Vec<(Day, i128)>, from: Day, amount: i128) {
    let position = balances.partition_point(|(on, _)| *on < from);
    if balances.get(position).is_none_or(|(on, _)| *on > from) {
        let before = position.checked_sub(1).and_then(|before| balances.get(before));
        balances.insert(position, (from, before.map_or(0, |(_, balance)| *balance)));
    }
    for (_, balance) in balances.iter_mut().skip(position) {
        *balance = balance.saturating_add(amount);
    }
}

pub(super) fn day_before(day: Day) -> Day {
    day.plus_days(-1).unwrap_or(day)
}

impl DepositRecord {
    /// Returns the last month for which the monthly fee was charged when the deposit was closed, if any.
    pub(crate) fn last_fee_month_at_closure(&self) -> Option<i32> {
        let last = day_before(day_from_number(self.period_start)).max(day_from_number(self.opened_on));
        (self.flags & FLAG_MONTHLY_FEE_CHARGED != 0).then(|| year_month_number(last))
    }
}

impl Book {
    /// Returns the savings period that starts on `from`, cut off at the closing date `ends_on` if there is
    /// one.
    pub(crate) fn interest_period_from(
        &self,
        index: u32,
        from: Day,
        ends_on: Option<Day>,
    ) -> Option<UnpostedInterestPeriod> {
        let id = self.deposits.product_version_by_index(self.deposits.record(index).product_version_index).id;
        let (newest, _) = self.deposits.current_product_version(id)?;
        let in_force_since = |version| self.deposits.sparse_details.version_effective_date(version);
        if !self.behaviour().uses_product_version_of_period() || in_force_since(newest) <= from {
            return self.period_under_product_version(newest, index, from, ends_on).0;
        }
        let savings = self.deposits.product_versions(id).filter(|(_, product)| product.terms.term.is_none());
        let versions: Vec<u32> = savings.map(|(version, _)| version).collect();
        let (mut period, mut last) = (None, Day::MAX);
        for version in versions.into_iter().rev() {
            // A version applies to the entire period in which it comes into force, and to no earlier period.
            if in_force_since(version) > last.max(from) {
                break;
            }
            (period, last) = self.period_under_product_version(version, index, from, ends_on);
        }
        period
    }

    /// Returns the period under one product version, and the last day on which a newer version would still
    /// apply to it.
    fn period_under_product_version(
        &self,
        product_version_index: u32,
        index: u32,
        from: Day,
        ends_on: Option<Day>,
    ) -> (Option<UnpostedInterestPeriod>, Day) {
        let terms = &self.deposits.product_version_by_index(product_version_index).terms;
        let end = self
            .savings_calculator(terms, day_from_number(self.deposits.record(index).opened_on))
            .end_after(from);
        let end = end.filter(|end| ends_on.is_none_or(|ends_on| end.to <= ends_on));
        let Some(to) = end.map(|end| end.to).or(ends_on) else { return (None, Day::MAX) };
        // If a single rate applies to the period, it is the rate on the day the account is closed.
        let uses_closing_day_rate = end.is_none() && terms.change_rule == ChangeRule::RateOfPostingDay;
        let last = if uses_closing_day_rate { to } else { day_before(to) };
        (Some(UnpostedInterestPeriod { product_version_index, from, to, scheduled_end: end }), last)
    }

    /// Calculates the interest and charges of a savings period, excluding the overdrawn days that were
    /// already charged.
    pub(crate) fn interest_and_charges(
        &self,
        index: u32,
        period: &UnpostedInterestPeriod,
        balances: &[(Day, i128)],
        charged: &mut ChargedOverdraftDays,
    ) -> Result<(DepositAmountsToPost, Amount), DepositStatus> {
        let product = self.deposits.product_version_by_index(period.product_version_index);
        let (from, to) = (period.from, period.to);
        let free = product.terms.overdraft.map_or(Money::ZERO, |overdraft| overdraft.free);
        let overdrawn = product.charges.overdraft_charges(free, balances, (from, to), charged);
        let periodic_charges = self.periodic_charges(index, product, (from, to)).saturating_add(overdrawn);
        if !self.behaviour().posts_overdraft_interest_separately() {
            return Ok((self.net_interest_before_v5(index, period, balances)?, periodic_charges));
        }
        let running =
            self.savings_calculator(&product.terms, day_from_number(self.deposits.record(index).opened_on));
        let is_complete = period.scheduled_end.is_some();
        let EarnedInPeriod { on_credit, on_overdraft, tax } =
            running.credit_and_overdraft_interest(from, to, is_complete, balances)?;
        let due = DepositAmountsToPost {
            interest: on_credit,
            overdraft_interest: on_overdraft,
            tax: tax.saturating_neg(),
            ..DepositAmountsToPost::default()
        };
        Ok((due, periodic_charges))
    }

    /// Calculates an account's monthly and per-payment charges.
    pub(super) fn periodic_charges(
        &self,
        index: u32,
        product: &DepositProduct,
        (from, to): (Day, Day),
    ) -> Amount {
        let record = self.deposits.record(index);
        if product.charges == Charges::default() {
            return Amount::ZERO;
        }
        let opened_on = day_from_number(record.opened_on);
        let is_first = from <= opened_on;
        // Count each month that starts in the period, plus the rest of the opening month unless it was
        // already charged.
        let months = year_month_number(day_before(to))
            .saturating_sub(year_month_number(day_before(from.max(opened_on))));
        let has_partial_first_month =
            is_first && opened_on.ymd().2 > 1 && record.flags & FLAG_MONTHLY_FEE_CHARGED == 0;
        let months = u32::try_from(months).unwrap_or(0).saturating_add(u32::from(has_partial_first_month));
        let counts_by_month = self.behaviour().counts_free_payments_by_month();
        let payments = if from > day_from_number(record.period_start) {
            0
        } else if counts_by_month {
            record.charge_and_refund_counts().0
        } else {
            product.charges.chargeable_payments(months, record.uncharged_payment_count)
        };
        product.charges.total_for_period(is_first, months, payments)
    }

    /// Settles a savings period that has ended. Returns `false` if the account rejects the posting.
    pub(super) fn settle_savings_period(
        &mut self,
        index: u32,
        next_day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let behaviour = self.behaviour();
        let period =
            self.interest_period_from(index, day_from_number(self.deposits.record(index).period_start), None);
        let Some((period, end)) = period.and_then(|period| Some((period, period.scheduled_end?))) else {
            return true;
        };
        if behaviour.uses_product_version_of_period() && end.booked_on >= next_day {
            // Under the current terms, the period ends later than under the terms of its first day.
            return true;
        }
        let balances = self.earning_balance_history(index);
        // The deposit's list of overdrawn days that were already charged is always empty before behaviour version 5.
        let mut charged = self.deposits.sparse_details.overdrawn_days(index);
        let (due, periodic_charges) = match self.interest_and_charges(index, &period, &balances, &mut charged)
        {
            Ok(interest_and_charges) => interest_and_charges,
            Err(_) if behaviour.pays_interest_on_any_balance() => return false,
            Err(_) => self.calculate_charges_without_interest(index, &period, &balances),
        };
        if !self.post_interest_due(index, due, timestamp, context) {
            return false;
        }
        if behaviour.charges_each_month_once() {
            self.deposits.sparse_details.record_overdrawn_days(index, charged);
        }
        let first_needed_day = self.first_balance_day_needed(period.product_version_index, end.to);
        let (uncompounded, net) = (self.deposits.record(index).non_earning_interest, due.net_amount());
        if behaviour.compounds_from_period_end() && end.compounds {
            // The interest compounds from the first day of the next period, however late it is booked.
            let today = self.loans.today();
            self.deposits.adjust_past_balances(
                index,
                (first_needed_day, today),
                uncompounded.saturating_add(net),
            );
        }
        if behaviour.excludes_overdrafts_from_backdated_interest() {
            let from = day_from_number(self.deposits.record(index).period_start);
            self.deposits.sparse_details.past_overdrafts.record_overdrawn_days(
                index,
                &balances,
                (from, end.to),
            );
        }
        let record = self.deposits.record_mut(index);
        (record.product_version_index, record.period_start) = (period.product_version_index, end.to.number());
        // Charges are debited after interest booked on the period's last day, but before interest booked on
        // the next day.
        let is_paid_first = !behaviour.tracks_paid_interest_by_day() || end.booked_on < end.to;
        if end.compounds {
            self.deposits.record_mut(index).non_earning_interest = 0;
            self.track_paid_interest(index, 0);
        } else if is_paid_first {
            self.add_uncompounded_interest(index, net);
        } else {
            self.track_paid_interest(index, self.value_dated_balance(index).saturating_sub(net));
        }
        self.post_charges(index, periodic_charges, timestamp, context);
        if !is_paid_first && !end.compounds {
            self.add_uncompounded_interest(index, net);
        }
        self.clamp_uncompounded_interest(index);
        self.deposits.schedule_dormancy_check(index);
        self.deposits.prune_balance_history_before(index, first_needed_day);
        true
    }

    /// Returns the first day whose balance is needed by the period that starts on the given day. Under the
    /// half-month balance rule, that is the day before the period starts.
    fn first_balance_day_needed(&self, version: u32, period_start: Day) -> Day {
        let uses_previous_day =
            self.deposits.product_version_by_index(version).terms.balance == BalanceRule::HalfMonths;
        if uses_previous_day && self.behaviour().deducts_withdrawals_from_half_months() {
            day_before(period_start)
        } else {
            period_start
        }
    }

    /// Settles savings on closure: each completed period separately, and the open period as if it ended
    /// today.
    pub(super) fn settle_savings_at_close(
        &mut self,
        index: u32,
        today: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> Result<(), Status> {
        self.refresh_uncompounded_interest(index);
        let (record, mut balances) = (*self.deposits.record(index), self.earning_balance_history(index));
        let (mut due, mut periodic_charges, mut from) =
            (DepositAmountsToPost::default(), Amount::ZERO, day_from_number(record.period_start));
        let (mut charged, mut awaiting_compounding) =
            (self.deposits.sparse_details.overdrawn_days(index), record.non_earning_interest);
        let version = loop {
            let period = self.next_period_to_settle_at_close(index, from, today);
            let (period_due, period_charges) =
                self.interest_and_charges(index, &period, &balances, &mut charged).map_err(Status::Terms)?;
            (due, periodic_charges) = (due.plus(period_due), periodic_charges.saturating_add(period_charges));
            awaiting_compounding = awaiting_compounding.saturating_add(period_due.net_amount());
            if period.scheduled_end.is_some_and(|end| end.compounds)
                && self.behaviour().compounds_from_period_end()
            {
                // Interest that could not be posted in time compounds from the end of its period, whether it
                // is positive or negative.
                let since = self.first_balance_day_needed(period.product_version_index, period.to);
                add_to_balances_from(&mut balances, since, core::mem::take(&mut awaiting_compounding));
            }
            from = period.to;
            if from >= today {
                break period.product_version_index;
            }
        };
        if !self.post_interest_due(index, due, timestamp, context) {
            return Err(Status::InterestRefused);
        }
        if self.behaviour().posts_charges_at_closure() {
            self.deposits.record_mut(index).product_version_index = version;
            self.post_charges(index, periodic_charges, timestamp, context);
        }
        Ok(())
    }

    /// Returns the next period to settle for savings that are closed on `today`.
    pub(crate) fn next_period_to_settle_at_close(
        &self,
        index: u32,
        from: Day,
        today: Day,
    ) -> UnpostedInterestPeriod {
        let product_version_index = self.deposits.record(index).product_version_index;
        let remainder =
            UnpostedInterestPeriod { product_version_index, from, to: today, scheduled_end: None };
        if !self.behaviour().uses_product_version_of_period() {
            return self.closing_period_before_v5(remainder);
        }
        self.interest_period_from(index, from, Some(today)).unwrap_or(remainder)
    }

    /// Returns [`FLAG_MONTHLY_FEE_CHARGED`] if the fee for the month of a deposit's last day has been charged, and zero
    /// otherwise.
    pub(super) fn monthly_fee_flag_at_closure(&self, index: u32, today: Day) -> u32 {
        let record = self.deposits.record(index);
        let opened_on = day_from_number(record.opened_on);
        let is_charged =
            !self.deposits.product_version_by_index(record.product_version_index).charges.monthly.is_zero();
        let is_opening_month = year_month_number(day_before(today)) <= year_month_number(opened_on);
        if today > opened_on && is_charged {
            FLAG_MONTHLY_FEE_CHARGED
        } else if is_opening_month {
            record.flags & FLAG_MONTHLY_FEE_CHARGED
        } else {
            0
        }
    }

    /// Returns `FLAG_MONTHLY_FEE_CHARGED` if the account's previous deposit was already charged the fee for the month in
    /// which the new deposit opens, and zero otherwise.
    pub(super) fn monthly_fee_flag_at_reopening(&self, slot: crate::quantity::AccountSlot, on: Day) -> u32 {
        let before = self
            .deposits
            .index_of_account(slot)
            .and_then(|index| self.deposits.record(index).last_fee_month_at_closure());
        if before == Some(year_month_number(on)) { FLAG_MONTHLY_FEE_CHARGED } else { 0 }
    }
}
