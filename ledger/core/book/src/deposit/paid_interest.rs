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
    pub(super) moved: i128,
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
    pub(super) taken_back: Vec<(u128, TakenBack)>,
}

/// What counts from other days than it did.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ValueDateChange {
    /// So much more moved on some days.
    pub(crate) moved: Vec<(Day, i128)>,
    /// What was taken back, with the days from which it counts now.
    pub(crate) taken_back: Vec<(u128, TakenBack)>,
}

/// What goes first of what a day took.
pub(super) fn drawn(idle: i128, moved: i128) -> i128 {
    moved.saturating_neg().clamp(0, idle.max(0))
}

/// What each day took of such interest, with all days before it; and what is left.
fn walk(days: &[ValueDay]) -> (Vec<(Day, i128)>, i128) {
    let (mut idle, mut sum) = (0_i128, 0_i128);
    let sums = days.iter().map(|day| {
        let taken = drawn(idle, day.moved);
        sum = sum.saturating_add(taken);
        idle = idle.saturating_sub(taken).saturating_add(day.posted);
        (day.on, sum)
    });
    (sums.collect(), idle)
}

/// What days took of it with all days before them, as it was on each: what was taken back later was still paid.
fn taken_by_day(days: &[ValueDay], taken_back: &[(u128, TakenBack)]) -> Vec<(Day, i128)> {
    let ends: BTreeSet<Day> = taken_back.iter().map(|(_, back)| back.since()).collect();
    let (mut sums, mut from) = (Vec::new(), Day::MIN);
    for end in ends.into_iter().chain([Day::MAX]) {
        let mut known = days.to_vec();
        for (_, back) in taken_back.iter().filter(|(_, back)| back.since() >= end) {
            change(&mut known, back.paid_on, back.amount, 0);
            change(&mut known, back.back_on, back.amount.saturating_neg(), 0);
        }
        let (walked, _) = walk(&known);
        sums.push((from, amount_on(&walked, from)));
        sums.extend(walked.into_iter().filter(|(on, _)| *on > from && *on < end));
        from = end;
    }
    sums
}

/// Changes a day, or the first that is remembered.
fn change(days: &mut Vec<ValueDay>, on: Day, moved: i128, posted: i128) {
    let on = days.first().map_or(on, |first| on.max(first.on));
    let place = days.partition_point(|day| day.on < on);
    match days.get_mut(place) {
        Some(day) if day.on == on => {
            day.moved = day.moved.saturating_add(moved);
            day.posted = day.posted.saturating_add(posted);
        }
        Some(_) | None => days.insert(place, ValueDay { on, moved, posted }),
    }
}

/// Makes one of the two oldest days.
pub(super) fn join_oldest(days: &mut Vec<ValueDay>) {
    let [first, second, ..] = days.as_slice() else { return };
    let (sums, idle) = walk(&[*first, *second]);
    let taken = sums.last().map_or(0, |(_, taken)| *taken);
    let moved = first.moved.saturating_add(second.moved).saturating_add(taken);
    let both = ValueDay { on: second.on, moved, posted: idle };
    days.remove(0);
    days[0] = both;
}

/// An amount that holds from each day on: that of the last one by then.
fn amount_on(steps: &[(Day, i128)], day: Day) -> i128 {
    let passed = steps.partition_point(|(on, _)| *on <= day);
    passed.checked_sub(1).and_then(|last| steps.get(last)).map_or(0, |(_, amount)| *amount)
}

impl PaidInterest {
    /// Begins with what is there on a day.
    pub(crate) fn new(on: Day, balance: i128, idle: i128) -> Self {
        let begins = ValueDay { on, moved: balance.saturating_sub(idle), posted: idle };
        Self { days: vec![begins], on, opening: balance, idle, taken_back: Vec::new() }
    }

    /// What of a balance earns nothing.
    pub(crate) fn idle(&self, balance: i128) -> i128 {
        self.idle.saturating_sub(drawn(self.idle, balance.saturating_sub(self.opening)))
    }

    /// Ends the day that runs, unless it is this one.
    pub(crate) fn begin(&mut self, today: Day, balance: i128) {
        if self.on < today {
            self.end_day(balance);
            self.on = today;
        }
    }

    fn end_day(&mut self, balance: i128) {
        let moved = balance.saturating_sub(self.opening);
        if moved != 0 {
            self.days.push(ValueDay { on: self.on, moved, posted: 0 });
        }
        (self.idle, self.opening) = (self.idle(balance), balance);
    }

    /// Adds interest to the last day that is over: to that one, if it is the day on which it was posted.
    fn add_posted(&mut self, on: Day, net: i128) {
        match self.days.last_mut() {
            Some(last) if last.on == on => last.posted = last.posted.saturating_add(net),
            Some(_) | None => self.days.push(ValueDay { on, moved: 0, posted: net }),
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
    pub(crate) fn bound(&mut self, has_cost: bool) {
        let least = if has_cost { 0 } else { self.idle.min(0) };
        let bounded = self.idle.clamp(least, self.opening.max(0));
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
        days.push(ValueDay { on: self.on, moved: balance.saturating_sub(self.opening), posted: 0 });
        let before = taken_by_day(&days, &self.taken_back);
        for (on, amount) in &changed.moved {
            change(&mut days, *on, *amount, 0);
        }
        for (on, net) in posted {
            change(&mut days, *on, 0, *net);
        }
        let taken_back = changed.taken_back.clone();
        let after = taken_by_day(&days, &taken_back);
        let running = days.pop().unwrap_or(ValueDay { on: self.on, moved: 0, posted: 0 });
        let balance = posted.iter().fold(balance, |sum, (_, net)| sum.saturating_add(*net));
        let opening = balance.saturating_sub(running.moved);
        let (_, idle) = walk(&days);
        let on_days: BTreeSet<Day> = before.iter().chain(&after).map(|(on, _)| *on).collect();
        let more =
            on_days.into_iter().map(|on| (on, amount_on(&after, on).saturating_sub(amount_on(&before, on))));
        let more = more.collect();
        let idle = idle.saturating_add(running.posted);
        (Self { days, on: running.on, opening, idle, taken_back }, more)
    }

    /// A payment was taken back today, and so never was.
    pub(crate) fn take_back(&self, balance: i128, payment: u128, back: TakenBack) -> Self {
        let moved = vec![(self.on, back.amount), (back.paid_on, back.amount.saturating_neg())];
        let mut taken_back = self.taken_back.clone();
        taken_back.push((payment, back));
        self.corrected(balance, &ValueDateChange { moved, taken_back }, &[]).0
    }

    /// What changes where something that moved counts from another day. A day to come changes today: until then the amount is no part of
    /// what counts.
    pub(crate) fn revalued(
        &self,
        (payment, is_return): (u128, bool),
        amount: i128,
        (from, to): (Day, Day),
        today: Day,
    ) -> ValueDateChange {
        let mut taken_back = self.taken_back.clone();
        let less = amount.saturating_neg();
        let Some(place) = taken_back.iter().position(|(known, _)| *known == payment) else {
            return ValueDateChange {
                moved: vec![(from.min(today), less), (to.min(today), amount)],
                taken_back,
            };
        };
        let back = taken_back[place].1;
        if to <= today {
            let (paid_on, back_on) = if is_return { (back.paid_on, to) } else { (to, back.back_on) };
            taken_back[place].1 = TakenBack { paid_on, back_on, ..back };
            return ValueDateChange { moved: Vec::new(), taken_back };
        }
        // One of the two is still to come, so the other one counts by itself.
        taken_back.remove(place);
        let other = if is_return { back.paid_on } else { back.back_on };
        ValueDateChange { moved: vec![(other, less), (today, amount)], taken_back }
    }

    /// What came, less what went, by the day from which it counts.
    pub(crate) fn movements(&self, balance: i128) -> impl Iterator<Item = Movement> {
        let running = (self.on, balance.saturating_sub(self.opening));
        let moved = self.days.iter().map(|day| (day.on, day.moved)).chain([running]);
        let taken_back = self.taken_back.iter().flat_map(|(_, back)| {
            [(back.paid_on, back.amount), (back.back_on, back.amount.saturating_neg())]
        });
        moved.chain(taken_back).map(|(on, amount)| Movement { on, amount, booked_on: None })
    }

    /// Payments that were taken back.
    pub(crate) fn taken_back(&self) -> Vec<TakenBack> {
        self.taken_back.iter().map(|(_, back)| *back).collect()
    }

    /// From a checkpoint that has all of it in one piece.
    pub(super) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let on = reader.day()?;
        let (opening, idle) = (reader.u128()?.cast_signed(), reader.u128()?.cast_signed());
        let days = reader.list(usize::from(u16::MAX), |reader| {
            let on = reader.day()?;
            let (moved, posted) = (reader.u128()?.cast_signed(), reader.u128()?.cast_signed());
            Some(ValueDay { on, moved, posted })
        })?;
        Some(Self { days, on, opening, idle, taken_back: Vec::new() })
    }
}

impl Deposits {
    /// Whether it is followed what of a deposit's balance is such interest.
    pub(crate) fn follows_interest(&self, at: u32) -> bool {
        self.value_days.has(at)
    }

    /// What is known of that.
    pub(crate) fn paid_interest(&self, at: u32) -> Option<PaidInterest> {
        let taken_back = self.details.taken_back_of(at);
        self.value_days.get(at).map(|paid| PaidInterest { taken_back, ..paid })
    }

    /// Keeps it.
    pub(crate) fn keep_paid_interest(&mut self, at: u32, paid: &PaidInterest) {
        self.value_days.put(at, paid);
        let mut taken_back = paid.taken_back.clone();
        if !taken_back.is_empty() {
            let first = self.value_days.first_day(at);
            taken_back.retain(|(_, back)| Some(back.since()) >= first);
        }
        self.details.note_taken_back(at, &taken_back);
    }

    /// Changes it, if it is followed.
    pub(crate) fn change_paid_interest(&mut self, at: u32, change: impl FnOnce(&mut PaidInterest)) -> bool {
        let Some(mut paid) = self.paid_interest(at) else { return false };
        change(&mut paid);
        self.keep_paid_interest(at, &paid);
        true
    }

    /// Follows it no more.
    pub(crate) fn forget_paid_interest(&mut self, at: u32) {
        self.value_days.remove(at);
        self.details.note_taken_back(at, &[]);
    }

    /// What of a balance is interest that earns nothing.
    pub(super) fn idle(&self, at: u32, balance: i128) -> i128 {
        let counted = balance.saturating_sub(self.details.awaited(at));
        self.value_days.idle(at, counted).unwrap_or_else(|| self.record(at).idle)
    }

    /// Brings that up to date in the record.
    pub(crate) fn follow_idle(&mut self, at: u32, balance: i128) {
        let idle = self.idle(at, balance);
        if idle != self.record(at).idle {
            self.record_mut(at).idle = idle;
        }
    }

    /// The same before the balance changes on a day: the one before may be over.
    pub(super) fn begin_value_day(&mut self, at: u32, balance: i128, today: Day) {
        self.follow_idle(at, balance);
        if self.value_days.is_over(at, today) {
            let counted = balance.saturating_sub(self.details.awaited(at));
            self.change_paid_interest(at, |paid| paid.begin(today, counted));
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
    fn a_day_that_leaves_less_takes_interest_first() {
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
    fn what_is_posted_on_a_day_can_go_from_the_next_one_on() {
        let mut paid = PaidInterest::new(day(1), 10_000, 0);
        paid.begin(day(31), 10_000);
        paid.post(day(31), 9_600, 100);
        assert_eq!(paid.idle(9_600), 100, "500 went before");
        assert_eq!(paid.idle(9_590), 90, "a charge of 10 goes after");
    }

    #[test]
    fn what_counts_from_another_day_changes_all_days_since() {
        let mut paid = two_months();
        paid.begin(day(70), 10_200);
        // 3,000 went, 200 of them interest; they count from before there was any, and 41 of that were too much.
        assert_eq!(paid.idle(7_200), 0);
        let change = paid.revalued((7, false), -3_000, (day(70), day(20)), day(70));
        let posted = [(day(31), -11), (day(59), -30)];
        let (corrected, more) = paid.corrected(7_200, &change, &posted);
        assert_eq!(corrected.idle(7_159), 159);
        assert_eq!((amount_on(&more, day(69)), amount_on(&more, day(70))), (0, -200));
        // Back again.
        let change = corrected.revalued((7, false), -3_000, (day(20), day(70)), day(70));
        let (back, _) = corrected.corrected(7_159, &change, &posted.map(|(on, net)| (on, -net)));
        assert_eq!(back.idle(7_200), 0);
    }

    #[test]
    fn once_a_payment_is_taken_back_what_follows_is_as_if_it_had_never_been() {
        let mut paid = two_months();
        paid.begin(day(70), 10_200);
        assert_eq!(paid.idle(9_900), 0, "300 went, 200 of them interest");
        paid.begin(day(72), 9_900);
        assert_eq!(paid.idle(9_850), 0, "of 50 more nothing was");
        paid.begin(day(75), 9_850);
        let taken_back = TakenBack { paid_on: day(70), back_on: day(75), amount: -300 };
        let mut paid = paid.take_back(10_150, 7, taken_back);
        assert_eq!(paid.idle(10_150), 150, "as if only the 50 had gone");
        assert_eq!(paid.idle(10_050), 50, "what goes on the same day takes interest first");
        let came: i128 = paid.movements(10_150).map(|movement| movement.amount).sum();
        assert_eq!(came, 9_950);
        paid.begin(day(80), 10_150);
        // As if it had never gone, on the days between, too: then 200 less of these earned, and 300 more were there.
        let change = paid.revalued((7, true), 300, (day(75), day(70)), day(80));
        let (corrected, more) = paid.corrected(10_150, &change, &[]);
        assert_eq!([69, 70, 72, 74, 75].map(|on| amount_on(&more, day(on))), [0, -200, -150, -150, 0]);
        assert_eq!(corrected.idle(10_150), 150);
        // What is still to come does not take the payment back yet.
        let change = corrected.revalued((7, true), 300, (day(70), day(90)), day(80));
        let (later, _) = corrected.corrected(10_150, &change, &[]);
        assert_eq!(later.idle(9_850), 0);
    }
}
