//! How much of a deposit's balance is interest that it was paid and that earns nothing.
//!
//! That follows from what counts from each day: a day that leaves less on the account than the one before takes such interest first,
//! and what is posted on a day can go from the next one on. What came and went on a day counts together, so a payment and what takes
//! it back, with one value day, leave no trace. Where something is to count from another day, all later days follow anew.
//!
//! Once a payment is taken back, what follows is as if neither had been. On the days before that it stays as it was then.
//!
//! **Invariants.** The book notes a day when the next one moves the account; until then it follows from the present balance. What
//! the last day leaves is the record's `idle`, which every posting keeps up to date.
//!
//! **Limits.** Days are remembered as far as there is room for them ([`value_days`](super::value_days)).

use super::register::Deposits;
use crate::codec::Reader;
use fen_deposits::{Movement, TakenBack};
use fen_terms::Day;
use std::collections::BTreeSet;

/// What a day changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ValueDay {
    pub(super) on: Day,
    /// What came, less what went, the deposit's own interest apart.
    pub(super) net_movement: i128,
    /// Interest that was posted, less its tax.
    pub(super) posted: i128,
}

/// See the module. Amounts are in minor units; a balance is what counts by now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PaidInterest {
    /// Days that are over, without payments that were taken back.
    pub(super) days: Vec<ValueDay>,
    /// The day that runs,
    pub(super) on: Day,
    /// the balance at its beginning, interest that was posted since among it,
    pub(super) opening: i128,
    /// and what of that earns nothing.
    pub(super) idle: i128,
    /// Payments that were taken back, by their ids.
    pub(super) reversals: Vec<(u128, TakenBack)>,
}

/// What counts from other days than it did.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ValueDateChange {
    /// So much more moved on some days.
    pub(crate) net_movement: Vec<(Day, i128)>,
    /// What was taken back, with the days from which it counts now.
    pub(crate) reversals: Vec<(u128, TakenBack)>,
}

/// What goes first of what a day took.
pub(super) fn interest_drawn(idle: i128, net_movement: i128) -> i128 {
    net_movement.saturating_neg().clamp(0, idle.max(0))
}

/// What each day took of such interest, with all days before it; and what is left.
fn cumulative_draws(days: &[ValueDay]) -> (Vec<(Day, i128)>, i128) {
    let (mut idle, mut sum) = (0_i128, 0_i128);
    let sums = days.iter().map(|day| {
        let drawn_amount = interest_drawn(idle, day.net_movement);
        sum = sum.saturating_add(drawn_amount);
        idle = idle.saturating_sub(drawn_amount).saturating_add(day.posted);
        (day.on, sum)
    });
    (sums.collect(), idle)
}

/// What days took of it with all days before them, as it was on each: what was taken back later was still paid.
fn draws_by_day(days: &[ValueDay], reversals: &[(u128, TakenBack)]) -> Vec<(Day, i128)> {
    let ends: BTreeSet<Day> = reversals.iter().map(|(_, reversal)| reversal.since()).collect();
    let (mut sums, mut from) = (Vec::new(), Day::MIN);
    for end in ends.into_iter().chain([Day::MAX]) {
        let mut days_as_known = days.to_vec();
        for (_, reversal) in reversals.iter().filter(|(_, reversal)| reversal.since() >= end) {
            change(&mut days_as_known, reversal.paid_on, reversal.amount, 0);
            change(&mut days_as_known, reversal.back_on, reversal.amount.saturating_neg(), 0);
        }
        let (draws, _) = cumulative_draws(&days_as_known);
        sums.push((from, amount_on(&draws, from)));
        sums.extend(draws.into_iter().filter(|(on, _)| *on > from && *on < end));
        from = end;
    }
    sums
}

/// Changes a day, or the first that is remembered.
fn change(days: &mut Vec<ValueDay>, on: Day, net_movement: i128, posted: i128) {
    let on = days.first().map_or(on, |first| on.max(first.on));
    let position = days.partition_point(|day| day.on < on);
    match days.get_mut(position) {
        Some(day) if day.on == on => {
            day.net_movement = day.net_movement.saturating_add(net_movement);
            day.posted = day.posted.saturating_add(posted);
        }
        Some(_) | None => days.insert(position, ValueDay { on, net_movement, posted }),
    }
}

/// Makes one of the two oldest days.
pub(super) fn merge_oldest(days: &mut Vec<ValueDay>) {
    let [first, second, ..] = days.as_slice() else { return };
    let (sums, idle) = cumulative_draws(&[*first, *second]);
    let drawn_amount = sums.last().map_or(0, |(_, drawn_amount)| *drawn_amount);
    let net_movement = first.net_movement.saturating_add(second.net_movement).saturating_add(drawn_amount);
    let merged = ValueDay { on: second.on, net_movement, posted: idle };
    days.remove(0);
    days[0] = merged;
}

/// An amount that holds from each day on: that of the last one by then.
fn amount_on(steps: &[(Day, i128)], day: Day) -> i128 {
    let count = steps.partition_point(|(on, _)| *on <= day);
    count.checked_sub(1).and_then(|last| steps.get(last)).map_or(0, |(_, amount)| *amount)
}

impl PaidInterest {
    /// Begins with what is there on a day.
    pub(crate) fn new(on: Day, balance: i128, idle: i128) -> Self {
        let first_day = ValueDay { on, net_movement: balance.saturating_sub(idle), posted: idle };
        Self { days: vec![first_day], on, opening: balance, idle, reversals: Vec::new() }
    }

    /// What of a balance earns nothing.
    pub(crate) fn idle(&self, balance: i128) -> i128 {
        self.idle.saturating_sub(interest_drawn(self.idle, balance.saturating_sub(self.opening)))
    }

    /// Ends the day that runs, unless it is this one.
    pub(crate) fn begin(&mut self, today: Day, balance: i128) {
        if self.on < today {
            self.end_day(balance);
            self.on = today;
        }
    }

    fn end_day(&mut self, balance: i128) {
        let net_movement = balance.saturating_sub(self.opening);
        if net_movement != 0 {
            self.days.push(ValueDay { on: self.on, net_movement, posted: 0 });
        }
        (self.idle, self.opening) = (self.idle(balance), balance);
    }

    /// Adds interest to the last day that is over: to that one, if it is the day on which it was posted.
    fn add_posted(&mut self, on: Day, net: i128) {
        match self.days.last_mut() {
            Some(last) if last.on == on => last.posted = last.posted.saturating_add(net),
            Some(_) | None => self.days.push(ValueDay { on, net_movement: 0, posted: net }),
        }
    }

    /// Interest was posted when a day was over, and is in the balance. It can go from the next day on, to which all belongs that moves
    /// from now on.
    pub(crate) fn post(&mut self, today: Day, balance: i128, net: i128) {
        if self.on <= today {
            self.end_day(balance.saturating_sub(net));
            self.on = today.plus_days(1).unwrap_or(today);
        }
        if net != 0 {
            self.add_posted(today, net);
        }
        self.idle = self.idle.saturating_add(net);
        self.opening = self.opening.saturating_add(net);
    }

    /// No more of it is there than the balance with which the day began; and what was charged is none of it, where being overdrawn costs.
    pub(crate) fn bound(&mut self, charges_overdraft_interest: bool) {
        let minimum = if charges_overdraft_interest { 0 } else { self.idle.min(0) };
        let bounded = self.idle.clamp(minimum, self.opening.max(0));
        if bounded != self.idle {
            let on = self.days.last().map_or(self.on, |last| last.on);
            self.add_posted(on, bounded.saturating_sub(self.idle));
            self.idle = bounded;
        }
    }

    /// What it would be after a change, and if further interest had been posted on some days, which is on the account from now on. With
    /// how much more of the balance earns from each day on, because less of it went.
    pub(crate) fn corrected(
        &self,
        balance: i128,
        changed: &ValueDateChange,
        posted: &[(Day, i128)],
    ) -> (Self, Vec<(Day, i128)>) {
        let mut days = self.days.clone();
        days.push(ValueDay { on: self.on, net_movement: balance.saturating_sub(self.opening), posted: 0 });
        let before = draws_by_day(&days, &self.reversals);
        for (on, amount) in &changed.net_movement {
            change(&mut days, *on, *amount, 0);
        }
        for (on, net) in posted {
            change(&mut days, *on, 0, *net);
        }
        let reversals = changed.reversals.clone();
        let after = draws_by_day(&days, &reversals);
        let current_day = days.pop().unwrap_or(ValueDay { on: self.on, net_movement: 0, posted: 0 });
        let balance = posted.iter().fold(balance, |sum, (_, net)| sum.saturating_add(*net));
        let opening = balance.saturating_sub(current_day.net_movement);
        let (_, idle) = cumulative_draws(&days);
        let on_days: BTreeSet<Day> = before.iter().chain(&after).map(|(on, _)| *on).collect();
        let extra_earning =
            on_days.into_iter().map(|on| (on, amount_on(&after, on).saturating_sub(amount_on(&before, on))));
        let extra_earning = extra_earning.collect();
        let idle = idle.saturating_add(current_day.posted);
        (Self { days, on: current_day.on, opening, idle, reversals }, extra_earning)
    }

    /// A payment was taken back today, and so never was.
    pub(crate) fn reverse(&self, balance: i128, payment: u128, reversal: TakenBack) -> Self {
        let net_movement = vec![(self.on, reversal.amount), (reversal.paid_on, reversal.amount.saturating_neg())];
        let mut reversals = self.reversals.clone();
        reversals.push((payment, reversal));
        self.corrected(balance, &ValueDateChange { net_movement, reversals }, &[]).0
    }

    /// What changes where something that moved counts from another day. A day to come changes today: until then the amount is no part of
    /// what counts.
    pub(crate) fn revalued(
        &self,
        (payment, is_reversal): (u128, bool),
        amount: i128,
        (from, to): (Day, Day),
        today: Day,
    ) -> ValueDateChange {
        let mut reversals = self.reversals.clone();
        let negated = amount.saturating_neg();
        let Some(position) = reversals.iter().position(|(id, _)| *id == payment) else {
            return ValueDateChange {
                net_movement: vec![(from.min(today), negated), (to.min(today), amount)],
                reversals,
            };
        };
        let reversal = reversals[position].1;
        if to <= today {
            let (paid_on, back_on) = if is_reversal { (reversal.paid_on, to) } else { (to, reversal.back_on) };
            reversals[position].1 = TakenBack { paid_on, back_on, ..reversal };
            return ValueDateChange { net_movement: Vec::new(), reversals };
        }
        // One of the two is still to come, so the other one counts by itself.
        reversals.remove(position);
        let other = if is_reversal { reversal.paid_on } else { reversal.back_on };
        ValueDateChange { net_movement: vec![(other, negated), (today, amount)], reversals }
    }

    /// What came, less what went, by the day from which it counts.
    pub(crate) fn movements(&self, balance: i128) -> impl Iterator<Item = Movement> {
        let current_day = (self.on, balance.saturating_sub(self.opening));
        let net_movement = self.days.iter().map(|day| (day.on, day.net_movement)).chain([current_day]);
        let reversals = self.reversals.iter().flat_map(|(_, reversal)| {
            [(reversal.paid_on, reversal.amount), (reversal.back_on, reversal.amount.saturating_neg())]
        });
        net_movement.chain(reversals).map(|(on, amount)| Movement { on, amount, booked_on: None })
    }

    /// Payments that were taken back.
    pub(crate) fn reversals(&self) -> Vec<TakenBack> {
        self.reversals.iter().map(|(_, reversal)| *reversal).collect()
    }

    /// From a checkpoint that has all of it in one piece.
    pub(super) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let on = reader.day()?;
        let (opening, idle) = (reader.u128()?.cast_signed(), reader.u128()?.cast_signed());
        let days = reader.list(usize::from(u16::MAX), |reader| {
            let on = reader.day()?;
            let (net_movement, posted) = (reader.u128()?.cast_signed(), reader.u128()?.cast_signed());
            Some(ValueDay { on, net_movement, posted })
        })?;
        Some(Self { days, on, opening, idle, reversals: Vec::new() })
    }
}

impl Deposits {
    /// Whether it is followed what of a deposit's balance is such interest.
    pub(crate) fn tracks_paid_interest(&self, index: u32) -> bool {
        self.value_days.contains(index)
    }

    /// What is known of that.
    pub(crate) fn paid_interest(&self, index: u32) -> Option<PaidInterest> {
        let reversals = self.details.reversals_of(index);
        self.value_days.get(index).map(|paid| PaidInterest { reversals, ..paid })
    }

    /// Keeps it.
    pub(crate) fn store_paid_interest(&mut self, index: u32, paid: &PaidInterest) {
        self.value_days.insert(index, paid);
        let mut reversals = paid.reversals.clone();
        if !reversals.is_empty() {
            let first = self.value_days.first_day(index);
            reversals.retain(|(_, reversal)| Some(reversal.since()) >= first);
        }
        self.details.set_reversals(index, &reversals);
    }

    /// Changes it, if it is followed.
    pub(crate) fn update_paid_interest(&mut self, index: u32, change: impl FnOnce(&mut PaidInterest)) -> bool {
        let Some(mut paid) = self.paid_interest(index) else { return false };
        change(&mut paid);
        self.store_paid_interest(index, &paid);
        true
    }

    /// Follows it no more.
    pub(crate) fn remove_paid_interest(&mut self, index: u32) {
        self.value_days.remove(index);
        self.details.set_reversals(index, &[]);
    }

    /// What of a balance is interest that earns nothing.
    pub(super) fn idle(&self, index: u32, balance: i128) -> i128 {
        let value_dated_balance = balance.saturating_sub(self.details.future_valued(index));
        self.value_days.idle(index, value_dated_balance).unwrap_or_else(|| self.record(index).idle)
    }

    /// Brings that up to date in the record.
    pub(crate) fn refresh_idle(&mut self, index: u32, balance: i128) {
        let idle = self.idle(index, balance);
        if idle != self.record(index).idle {
            self.record_mut(index).idle = idle;
        }
    }

    /// The same before the balance changes on a day: the one before may be over.
    pub(super) fn begin_value_day(&mut self, index: u32, balance: i128, today: Day) {
        self.refresh_idle(index, balance);
        if self.value_days.is_over(index, today) {
            let value_dated_balance = balance.saturating_sub(self.details.future_valued(index));
            self.update_paid_interest(index, |paid| paid.begin(today, value_dated_balance));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: i32) -> Day {
        Day::parse("2025-12-31").unwrap().plus_days(number.into()).unwrap()
    }

    /// 10,000 that earn 100 a month, posted on the 31st day and the 59th.
    fn two_months() -> PaidInterest {
        let mut paid = PaidInterest::new(day(1), 0, 0);
        paid.begin(day(31), 10_000);
        paid.post(day(31), 10_100, 100);
        paid.begin(day(59), 10_100);
        paid.post(day(59), 10_200, 100);
        paid
    }

    #[test]
    fn net_outflow_draws_on_interest_first() {
        let mut paid = two_months();
        paid.begin(day(70), 10_200);
        assert_eq!(paid.idle(10_150), 150);
        assert_eq!(paid.idle(10_200), 200, "what comes back on the same day was never gone");
        assert_eq!(paid.idle(13_000), 200, "what is paid in is no interest");
        assert_eq!(paid.idle(9_000), 0);
        paid.begin(day(71), 10_150);
        assert_eq!(paid.idle(10_200), 150, "on another day it is money like any other");
    }

    #[test]
    fn posted_interest_can_be_drawn_from_the_next_day() {
        let mut paid = PaidInterest::new(day(1), 10_000, 0);
        paid.begin(day(31), 10_000);
        paid.post(day(31), 9_600, 100);
        assert_eq!(paid.idle(9_600), 100, "500 went before");
        assert_eq!(paid.idle(9_590), 90, "a charge of 10 goes after");
    }

    #[test]
    fn value_date_change_recalculates_later_days() {
        let mut paid = two_months();
        paid.begin(day(70), 10_200);
        // 3,000 went, 200 of them interest; they count from before there was any, and 41 of that were too much.
        assert_eq!(paid.idle(7_200), 0);
        let change = paid.revalued((7, false), -3_000, (day(70), day(20)), day(70));
        let posted = [(day(31), -11), (day(59), -30)];
        let (corrected, extra_earning) = paid.corrected(7_200, &change, &posted);
        assert_eq!(corrected.idle(7_159), 159);
        assert_eq!((amount_on(&extra_earning, day(69)), amount_on(&extra_earning, day(70))), (0, -200));
        // Back again.
        let change = corrected.revalued((7, false), -3_000, (day(20), day(70)), day(70));
        let (restored, _) = corrected.corrected(7_159, &change, &posted.map(|(on, net)| (on, -net)));
        assert_eq!(restored.idle(7_200), 0);
    }

    #[test]
    fn reversed_payment_has_no_effect_after_the_reversal() {
        let mut paid = two_months();
        paid.begin(day(70), 10_200);
        assert_eq!(paid.idle(9_900), 0, "300 went, 200 of them interest");
        paid.begin(day(72), 9_900);
        assert_eq!(paid.idle(9_850), 0, "of 50 more nothing was");
        paid.begin(day(75), 9_850);
        let reversals = TakenBack { paid_on: day(70), back_on: day(75), amount: -300 };
        let mut paid = paid.reverse(10_150, 7, reversals);
        assert_eq!(paid.idle(10_150), 150, "as if only the 50 had gone");
        assert_eq!(paid.idle(10_050), 50, "what goes on the same day takes interest first");
        let net_total: i128 = paid.movements(10_150).map(|movement| movement.amount).sum();
        assert_eq!(net_total, 9_950);
        paid.begin(day(80), 10_150);
        // As if it had never gone, on the days between, too: then 200 less of these earned, and 300 more were there.
        let change = paid.revalued((7, true), 300, (day(75), day(70)), day(80));
        let (corrected, extra_earning) = paid.corrected(10_150, &change, &[]);
        assert_eq!([69, 70, 72, 74, 75].map(|on| amount_on(&extra_earning, day(on))), [0, -200, -150, -150, 0]);
        assert_eq!(corrected.idle(10_150), 150);
        // What is still to come does not take the payment back yet.
        let change = corrected.revalued((7, true), 300, (day(70), day(90)), day(80));
        let (later, _) = corrected.corrected(10_150, &change, &[]);
        assert_eq!(later.idle(9_850), 0);
    }
}
