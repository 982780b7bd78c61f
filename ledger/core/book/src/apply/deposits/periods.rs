//! What savings bear and cost, period by period: at day-end when one is over, and up to the day on which they are closed.
//!
//! A period goes by the version of the product that was in force when it was earned, whenever it is booked; books before behaviour
//! version 5 take the newest one.

use super::interest::Due;
use crate::agreement::status::AgreementStatus as Status;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::product::{Charges, DepositProduct, OverdrawnDays, month};
use crate::deposit::register::{DepositRecord, MONTH_CHARGED, day};
use crate::prefetch::Prefetch;
use crate::quantity::{Amount, Timestamp};
use fen_deposits::{BalanceRule, ChangeRule, DepositStatus, EarnedInPeriod, PeriodEnd};
use fen_terms::{Day, Money};

/// A stretch of savings whose interest is not posted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenPeriod {
    /// The place of the product's version by which it earns.
    pub(crate) version: u32,
    pub(crate) from: Day,
    /// The first day after it.
    pub(crate) to: Day,
    /// Its end by the terms; nothing where the deposit ends within it.
    pub(crate) end: Option<PeriodEnd>,
}

/// Adds an amount to what stands from a day on.
fn add_from(balances: &mut Vec<(Day, i128)>, from: Day, amount: i128) {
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
    /// The month up to which an account was charged by the month when it ceased to earn, if it was.
    pub(crate) fn charged_month(&self) -> Option<i32> {
        let last = day_before(day(self.from)).max(day(self.opened_on));
        (self.state & MONTH_CHARGED != 0).then(|| month(last))
    }
}

impl Book {
    /// The period of savings that begins on a day, up to a day on which they end.
    pub(crate) fn open_period(&self, index: u32, from: Day, ends_on: Option<Day>) -> Option<OpenPeriod> {
        let id = self.deposits.version(self.deposits.record(index).version).id;
        let (newest, _) = self.deposits.product(id)?;
        let in_force_since = |version| self.deposits.details.effective_on(version);
        if self.behaviour() < Behaviour::FIFTH || in_force_since(newest) <= from {
            return self.period_under_version(newest, index, from, ends_on).0;
        }
        let savings = self.deposits.versions_of(id).filter(|(_, product)| product.terms.term.is_none());
        let versions: Vec<u32> = savings.map(|(version, _)| version).collect();
        let (mut period, mut last) = (None, Day::MAX);
        for version in versions.into_iter().rev() {
            // A version holds for the whole period in which it comes into force, and for none before.
            if in_force_since(version) > last.max(from) {
                break;
            }
            (period, last) = self.period_under_version(version, index, from, ends_on);
        }
        period
    }

    /// The same by one version of the product, and the last day on which a further one changes it.
    fn period_under_version(&self, version: u32, index: u32, from: Day, ends_on: Option<Day>) -> (Option<OpenPeriod>, Day) {
        let terms = &self.deposits.version(version).terms;
        let end = self.running_deposit(terms, day(self.deposits.record(index).opened_on)).end_after(from);
        let end = end.filter(|end| ends_on.is_none_or(|ends_on| end.to <= ends_on));
        let Some(to) = end.map(|end| end.to).or(ends_on) else { return (None, Day::MAX) };
        // The rate of the day on which an account is closed counts for all of the period, where one rate does.
        let uses_closing_day_rate = end.is_none() && terms.change_rule == ChangeRule::RateOfPostingDay;
        let last = if uses_closing_day_rate { to } else { day_before(to) };
        (Some(OpenPeriod { version, from, to, end }), last)
    }

    /// What savings bore in a period, and what they cost beside the overdrawn days that were charged for.
    pub(crate) fn interest_and_charges(
        &self,
        index: u32,
        period: &OpenPeriod,
        balances: &[(Day, i128)],
        charged: &mut OverdrawnDays,
    ) -> Result<(Due, Amount), DepositStatus> {
        let product = self.deposits.version(period.version);
        let (from, to) = (period.from, period.to);
        let free = product.terms.overdraft.map_or(Money::ZERO, |overdraft| overdraft.free);
        let overdrawn = product.charges.overdraft_charges(free, balances, (from, to), charged);
        let periodic_charges = self.periodic_charges(index, product, (from, to)).saturating_add(overdrawn);
        let running = self.running_deposit(&product.terms, day(self.deposits.record(index).opened_on));
        let is_complete = period.end.is_some();
        let due = if self.behaviour() >= Behaviour::FIFTH {
            let EarnedInPeriod { on_credit, on_overdraft, tax } =
                running.earned_apart(from, to, is_complete, balances)?;
            Due { interest: on_credit, on_overdraft, tax: tax.saturating_neg(), ..Due::default() }
        } else {
            let earned = running.earned(from, to, is_complete, balances)?;
            Due { interest: earned.interest, tax: earned.tax.saturating_neg(), ..Due::default() }
        };
        Ok((due, periodic_charges))
    }

    /// What an account costs by the month and the payment.
    fn periodic_charges(&self, index: u32, product: &DepositProduct, (from, to): (Day, Day)) -> Amount {
        let record = self.deposits.record(index);
        if product.charges == Charges::default() {
            return Amount::ZERO;
        }
        let opened_on = day(record.opened_on);
        let is_first = from <= opened_on;
        // Each month that begins in the period counts, and the rest of the one in which it was opened, unless that was charged before.
        let months = month(day_before(to)).saturating_sub(month(day_before(from.max(opened_on))));
        let has_partial_first_month = is_first && opened_on.ymd().2 > 1 && record.state & MONTH_CHARGED == 0;
        let months = u32::try_from(months).unwrap_or(0).saturating_add(u32::from(has_partial_first_month));
        let is_version_5 = self.behaviour() >= Behaviour::FIFTH;
        let payments = if from > day(record.from) {
            0
        } else if is_version_5 {
            record.charged_payments().0
        } else {
            product.charges.chargeable_payments(months, record.payments)
        };
        product.charges.for_period(is_first, months, payments)
    }

    /// A period of savings is over. False where the account does not take what is due.
    pub(super) fn settle_period(
        &mut self,
        index: u32,
        next_day: Day,
        timestamp: &mut Timestamp,
        prefetch: &Prefetch,
    ) -> bool {
        let is_version_5 = self.behaviour() >= Behaviour::FIFTH;
        let period = self.open_period(index, day(self.deposits.record(index).from), None);
        let Some((period, end)) = period.and_then(|period| Some((period, period.end?))) else { return true };
        if is_version_5 && end.booked_on >= next_day {
            // By the terms of today it ends later than by those of its first day.
            return true;
        }
        let balances = self.deposit_balances(index);
        // Books before behaviour version 5 have none of this.
        let mut charged = self.deposits.details.overdrawn(index);
        let (due, periodic_charges) = match self.interest_and_charges(index, &period, &balances, &mut charged) {
            Ok(interest_and_charges) => interest_and_charges,
            Err(_) if is_version_5 => return false,
            Err(_) => self.charges_only(index, &period, &balances),
        };
        if !self.post_due(index, due, timestamp, prefetch) {
            return false;
        }
        if is_version_5 {
            self.deposits.details.record_overdrawn(index, charged);
        }
        let first_needed_day = self.first_needed_day(period.version, end.to);
        let (uncompounded, net) = (self.deposits.record(index).idle, due.net());
        if is_version_5 && end.compounds {
            // However late it is booked, it earns from the next period's first day on.
            let today = self.loans.today();
            self.deposits.shift(index, (first_needed_day, today), uncompounded.saturating_add(net));
        }
        let record = self.deposits.record_mut(index);
        (record.version, record.from) = (period.version, end.to.number());
        // Charges are taken behind the interest of the last day, and before that of the next one.
        let is_paid_first = !is_version_5 || end.booked_on < end.to;
        if end.compounds {
            self.deposits.record_mut(index).idle = 0;
            self.track_paid_interest(index, 0);
        } else if is_paid_first {
            self.add_uncompounded_interest(index, net);
        } else {
            self.track_paid_interest(index, self.value_dated_balance(index).saturating_sub(net));
        }
        self.charge(index, periodic_charges, timestamp, prefetch);
        if !is_paid_first && !end.compounds {
            self.add_uncompounded_interest(index, net);
        }
        self.clamp_uncompounded_interest(index);
        self.deposits.schedule_dormancy_check(index);
        self.deposits.prune_steps_before(index, first_needed_day);
        true
    }

    /// The first day whose balance the period that begins on a day needs: a half month counts with what stood on its eve.
    fn first_needed_day(&self, version: u32, period_start: Day) -> Day {
        let uses_previous_day = self.deposits.version(version).terms.balance == BalanceRule::HalfMonths;
        if uses_previous_day && self.behaviour() >= Behaviour::FOURTH { day_before(period_start) } else { period_start }
    }

    /// By the older rules a balance that is too large earns nothing, and is charged all the same.
    fn charges_only(&self, index: u32, period: &OpenPeriod, balances: &[(Day, i128)]) -> (Due, Amount) {
        let product = self.deposits.version(period.version);
        let free = product.terms.overdraft.map_or(Money::ZERO, |overdraft| overdraft.free);
        let days = (period.from, period.to);
        let overdrawn = product.charges.overdraft_charges(free, balances, days, &mut OverdrawnDays::default());
        (Due::default(), self.periodic_charges(index, product, days).saturating_add(overdrawn))
    }

    /// Savings are closed: each period that is over is settled as such, and the open one as if it ended that day.
    pub(super) fn settle_savings_at_close(
        &mut self,
        index: u32,
        today: Day,
        timestamp: &mut Timestamp,
        prefetch: &Prefetch,
    ) -> Result<(), Status> {
        self.refresh_uncompounded_interest(index);
        let (record, mut balances) = (*self.deposits.record(index), self.deposit_balances(index));
        let (mut due, mut periodic_charges, mut from) = (Due::default(), Amount::ZERO, day(record.from));
        let (mut charged, mut awaiting_compounding) = (self.deposits.details.overdrawn(index), record.idle);
        let version = loop {
            let period = self.closing_period(index, from, today);
            let (period_due, period_charges) = self.interest_and_charges(index, &period, &balances, &mut charged).map_err(Status::Terms)?;
            (due, periodic_charges) = (due.plus(period_due), periodic_charges.saturating_add(period_charges));
            awaiting_compounding = awaiting_compounding.saturating_add(period_due.net());
            if period.end.is_some_and(|end| end.compounds) && self.behaviour() >= Behaviour::FIFTH {
                // Interest that there was no room for earns, or costs, since its period ended.
                let since = self.first_needed_day(period.version, period.to);
                add_from(&mut balances, since, core::mem::take(&mut awaiting_compounding));
            }
            from = period.to;
            if from >= today {
                break period.version;
            }
        };
        if !self.post_due(index, due, timestamp, prefetch) {
            return Err(Status::InterestRefused);
        }
        if self.behaviour() >= Behaviour::FOURTH {
            self.deposits.record_mut(index).version = version;
            self.charge(index, periodic_charges, timestamp, prefetch);
        }
        Ok(())
    }

    /// The next period of savings that end on a day.
    pub(crate) fn closing_period(&self, index: u32, from: Day, today: Day) -> OpenPeriod {
        let version = self.deposits.record(index).version;
        let remainder = OpenPeriod { version, from, to: today, end: None };
        if self.behaviour() >= Behaviour::FIFTH {
            return self.open_period(index, from, Some(today)).unwrap_or(remainder);
        }
        let newest = self.deposits.product(self.deposits.version(version).id);
        let newest = newest.filter(|_| self.behaviour() >= Behaviour::FOURTH);
        OpenPeriod { version: newest.map_or(version, |(newest, _)| newest), ..remainder }
    }

    /// Whether the month of a deposit's last day is paid for, as [`MONTH_CHARGED`] has it.
    pub(super) fn month_charged_at_close(&self, index: u32, today: Day) -> u32 {
        let record = self.deposits.record(index);
        let opened_on = day(record.opened_on);
        let is_charged = !self.deposits.version(record.version).charges.monthly.is_zero();
        let is_opening_month = month(day_before(today)) <= month(opened_on);
        if today > opened_on && is_charged {
            MONTH_CHARGED
        } else if is_opening_month {
            record.state & MONTH_CHARGED
        } else {
            0
        }
    }

    /// Whether another product charged an account for the month in which it becomes a deposit again.
    pub(super) fn month_charged_before(&self, slot: crate::quantity::AccountSlot, on: Day) -> u32 {
        let before = self.deposits.of_account(slot).and_then(|index| self.deposits.record(index).charged_month());
        if before == Some(month(on)) { MONTH_CHARGED } else { 0 }
    }
}
