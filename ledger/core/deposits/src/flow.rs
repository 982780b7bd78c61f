//! What was on deposit at the end of each day, without interest, and what of it counts.

use crate::grid::first_of_month;
use crate::terms::{BalanceRule, Movement, TakenBack};
use fen_terms::Day;
use num_bigint::BigInt;

/// A balance that changes on some days.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Flow {
    /// What is there from each day on, by day; nothing before the first.
    steps: Vec<(Day, i128)>,
    /// What came less what went on the day of each step, all that counts from it together; empty where none of it may be interest that
    /// was paid.
    net_movements: Vec<i128>,
    /// Payments that were taken back.
    reversals: Vec<TakenBack>,
    /// What a half month counts with.
    half_month: HalfMonth,
}

/// Interest that was paid and does not earn: a day that leaves less on the account takes that first.
#[derive(Clone, Default, Debug)]
pub(crate) struct PaidInterest {
    /// What was paid and is still there; below zero is what was charged.
    remaining: i128,
    /// What was paid last, and on which day: it can be withdrawn from the next one on.
    last: Option<(Day, i128)>,
    /// How many steps of the flow were looked at.
    steps: usize,
    /// What was withdrawn of it, by day.
    pub(crate) withdrawn_interest: Vec<(Day, i128)>,
    /// The sum of that.
    sum: i128,
    /// All that was paid, by the day that it was booked on.
    booked: Vec<(Day, i128)>,
}

impl PaidInterest {
    /// Interest less tax is booked on a day.
    pub(crate) fn pay(&mut self, on: Day, net: i128) {
        self.booked.push((on, net));
        let same_day = self.last.take_if(|(booked_on, _)| *booked_on == on).map_or(0, |(_, sum)| sum);
        if let Some((_, before)) = self.last.replace((on, net + same_day)) {
            self.remaining += before;
        }
    }

    /// All of it that is still there.
    pub(crate) fn remaining(&self) -> i128 {
        self.remaining + self.last.map_or(0, |(_, net)| net)
    }

    /// No more of it is there than the balance, and what being overdrawn cost is none of it. Says what is left.
    pub(crate) fn cap_at(&mut self, balance: i128) -> i128 {
        let last = self.last.map_or(0, |(_, net)| net);
        let before = self.remaining();
        let remaining = before.clamp(0, balance.max(0));
        if let Some((on, _)) = self.booked.last().copied().filter(|_| remaining != before) {
            self.booked.push((on, remaining - before));
        }
        let from_last = last.clamp(0, remaining);
        if let Some((_, net)) = &mut self.last {
            *net = from_last;
        }
        self.remaining = remaining - from_last;
        remaining
    }

    /// What was withdrawn of it since the flow began that leaves it on deposit.
    pub(crate) fn left_on_deposit(&self) -> i128 {
        self.sum
    }

    /// The same, where all of it earns interest from now on.
    pub(crate) fn capitalised(self) -> Self {
        Self { remaining: 0, last: None, ..self }
    }

    /// The same for the days from `from` on of a flow that never held what was withdrawn so far.
    pub(crate) fn rebased(self, flow: &Flow, from: Day) -> Self {
        Self { steps: flow.steps.partition_point(|(on, _)| *on < from), sum: 0, ..self }
    }

    /// What of a withdrawal on a day is such interest.
    pub(crate) fn draw(&mut self, on: Day, withdrawn: i128) -> i128 {
        if let Some((_, net)) = self.last.take_if(|(booked_on, _)| *booked_on < on) {
            self.remaining += net;
        }
        let withdrawn_interest = self.remaining.clamp(0, withdrawn);
        if withdrawn_interest > 0 {
            self.remaining -= withdrawn_interest;
            self.sum += withdrawn_interest;
            self.withdrawn_interest.push((on, withdrawn_interest));
        }
        withdrawn_interest
    }
}

/// What a half month counts with.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum HalfMonth {
    /// What was there before it, less all that went in it: what comes and goes within it costs, too.
    #[default]
    ByValueDate,
    /// The lowest balance from its eve to its end.
    Lowest,
}

impl Flow {
    /// The balance that movements make; sums stay far below 128 bits by the limits on movements.
    pub(crate) fn of(movements: impl IntoIterator<Item = Movement>) -> Flow {
        let mut movements: Vec<(Day, i128)> =
            movements.into_iter().map(|movement| (movement.on, movement.amount)).collect();
        movements.sort_by_key(|(on, _)| *on);
        let mut steps: Vec<(Day, i128)> = Vec::new();
        for (on, amount) in movements {
            let balance = steps.last().map_or(0, |(_, balance)| *balance) + amount;
            match steps.last_mut() {
                Some((last, sum)) if *last == on => *sum = balance,
                Some(_) | None => steps.push((on, balance)),
            }
        }
        Flow { steps, net_movements: Vec::new(), reversals: Vec::new(), half_month: HalfMonth::default() }
    }

    /// The same, of which withdrawals may be interest that was paid before.
    pub(crate) fn with_withdrawals(movements: &[Movement], reversals: &[TakenBack]) -> Flow {
        // The day from which a payment never was has a step, whatever else moved on it.
        let ends = reversals.iter().map(|reversal| Movement { on: reversal.since(), amount: 0, booked_on: None });
        let mut flow = Self::of(movements.iter().copied().chain(ends));
        let before = core::iter::once(0).chain(flow.steps.iter().map(|(_, balance)| *balance));
        let net_movements: Vec<i128> =
            before.zip(&flow.steps).map(|(before, (_, balance))| balance - before).collect();
        if net_movements.iter().any(|amount| *amount < 0) {
            (flow.net_movements, flow.reversals) = (net_movements, reversals.to_vec());
        }
        flow
    }

    /// Whether some of it may be interest that was paid.
    pub(crate) fn has_withdrawals(&self) -> bool {
        !self.net_movements.is_empty()
    }

    /// What the day of a step took, payments left out that were taken back by another day.
    fn withdrawn(&self, index: usize, by: Day) -> i128 {
        let step = self.steps.get(index).zip(self.net_movements.get(index));
        let Some(((on, _), net_movements)) = step else { return 0 };
        let reversed = self.reversals.iter().filter(|reversal| reversal.since() <= by);
        (reversed.map(|reversal| reversal.moved(*on)).sum::<i128>() - net_movements).max(0)
    }

    /// Leaves on deposit what was paid out as interest, up to a day.
    pub(crate) fn restore_withdrawn_interest(&mut self, paid: &mut PaidInterest, until: Day) {
        while let Some((on, _)) = self.steps.get(paid.steps).copied().filter(|(on, _)| *on < until) {
            if self.reversals.iter().any(|reversal| reversal.since() == on) {
                *paid = self.recalculate_paid(paid, on);
            }
            paid.draw(on, self.withdrawn(paid.steps, on));
            if let Some((_, balance)) = self.steps.get_mut(paid.steps) {
                *balance += paid.sum;
            }
            paid.steps += 1;
        }
    }

    /// What was paid and is there when a day begins, as if payments that are taken back by then had never been.
    fn recalculate_paid(&self, before: &PaidInterest, today: Day) -> PaidInterest {
        let mut paid = PaidInterest { steps: before.steps, ..PaidInterest::default() };
        let mut booked = before.booked.iter().copied().peekable();
        for (index, (on, _)) in self.steps.iter().enumerate().take(before.steps) {
            while let Some((booked_on, net)) = booked.next_if(|(booked_on, _)| booked_on < on) {
                paid.pay(booked_on, net);
            }
            paid.draw(*on, self.withdrawn(index, today));
        }
        booked.for_each(|(on, net)| paid.pay(on, net));
        paid
    }

    /// Balances with the first day of each, by day; of those with one day the last counts.
    pub(crate) fn from_balances(
        balances: impl IntoIterator<Item = (Day, i128)>,
        half_month: HalfMonth,
    ) -> Flow {
        let mut steps: Vec<(Day, i128)> = Vec::new();
        for (day, balance) in balances {
            match steps.last_mut() {
                Some((last, sum)) if *last == day => *sum = balance,
                Some(_) | None => steps.push((day, balance)),
            }
        }
        Flow { steps, net_movements: Vec::new(), reversals: Vec::new(), half_month }
    }

    /// The balance at the end of a day.
    pub(crate) fn at(&self, day: Day) -> i128 {
        let passed = self.steps.partition_point(|(from, _)| *from <= day);
        passed.checked_sub(1).and_then(|index| self.steps.get(index)).map_or(0, |(_, balance)| *balance)
    }

    /// The balances from a day to a later one, each with its first day.
    pub(crate) fn between(&self, from: Day, to: Day) -> Vec<(Day, i128)> {
        core::iter::once((from, self.at(from))).chain(self.changes_within(from, to)).collect()
    }

    /// The balances that begin after a day and before a later one, each with its first day.
    pub(crate) fn changes_within(&self, from: Day, to: Day) -> impl Iterator<Item = (Day, i128)> {
        within(&self.steps, |(day, _)| *day, from, to).iter().copied()
    }

    /// The lowest balance from a day to a later one.
    fn lowest(&self, from: Day, to: Day) -> i128 {
        self.between(from, to).into_iter().map(|(_, balance)| balance).min().unwrap_or(0)
    }

    /// What was there before a day, less all that went from then on before a later one.
    fn opening_less_withdrawals(&self, from: Day, to: Day) -> i128 {
        let steps = self.between(from.plus_days(-1).unwrap_or(from), to);
        let withdrawals = steps.iter().zip(steps.iter().skip(1)).map(|((_, previous), (_, current))| (previous - current).max(0));
        let opening = steps.first().map_or(0, |(_, balance)| *balance);
        withdrawals.fold(opening, i128::saturating_sub)
    }

    /// The sum of each day's balance and `besides`, days below zero as nothing.
    pub(crate) fn balance_days(&self, from: Day, to: Day, extra: i128) -> BigInt {
        let steps = self.between(from, to);
        let ends = steps.iter().skip(1).map(|(day, _)| *day).chain([to]);
        steps.iter().zip(ends).fold(BigInt::ZERO, |sum, ((day, balance), end)| {
            sum + BigInt::from(balance.saturating_add(extra).max(0)) * day.days_until(end)
        })
    }

    /// Parts the balance: the first `amount` of it, and what is above.
    pub(crate) fn split(&self, amount: i128) -> (Flow, Flow) {
        let part = |cut: &dyn Fn(i128) -> i128| Flow {
            steps: self.steps.iter().map(|(day, balance)| (*day, cut(*balance))).collect(),
            net_movements: Vec::new(),
            reversals: Vec::new(),
            half_month: self.half_month,
        };
        (part(&|balance| balance.clamp(0, amount)), part(&|balance| balance - balance.clamp(0, amount)))
    }

    /// What counts from a day to a later one by a rule that looks at each day or part of a month, each with its first day.
    /// A part of a month that is not whole when the deposit ends counts nothing.
    pub(crate) fn qualifying_balances(&self, rule: BalanceRule, from: Day, to: Day) -> Vec<(Day, i128)> {
        match rule {
            BalanceRule::EndOfDay | BalanceRule::Average => self.between(from, to),
            BalanceRule::LowestFrom10th => {
                windows(from, to, &[1], |start, end| self.lowest(start.plus_days(9).unwrap_or(start), end))
            }
            BalanceRule::HalfMonths => windows(from, to, &[1, 16], |start, end| match self.half_month {
                HalfMonth::ByValueDate => self.opening_less_withdrawals(start, end),
                HalfMonth::Lowest => self.lowest(start.plus_days(-1).unwrap_or(start), end),
            }),
        }
    }
}

/// The first day up to `to` that belongs to a part of a month which does not end by then: it earns nothing.
pub(crate) fn unfinished_from(rule: BalanceRule, to: Day) -> Day {
    let first = first_of_month(to);
    match rule {
        BalanceRule::EndOfDay | BalanceRule::Average => to,
        BalanceRule::LowestFrom10th => first,
        BalanceRule::HalfMonths => first.plus_days(15).filter(|second| *second <= to).unwrap_or(first),
    }
}

/// What lies after a day and before a later one, of a list in order of days.
pub(crate) fn within<T>(list: &[T], day: impl Fn(&T) -> Day, from: Day, to: Day) -> &[T] {
    let end = list.partition_point(|entry| day(entry) < to);
    let list = list.get(..end).unwrap_or_default();
    list.get(list.partition_point(|entry| day(entry) <= from)..).unwrap_or_default()
}

/// What counts in each part of a month, parts beginning on the given days of it.
fn windows(from: Day, to: Day, starts: &[i64], qualifying: impl Fn(Day, Day) -> i128) -> Vec<(Day, i128)> {
    let months = (0..).map_while(|later| first_of_month(from).plus_months(later));
    let days = months.flat_map(|first| starts.iter().filter_map(move |start| first.plus_days(start - 1)));
    let days: Vec<Day> = days.take_while(|day| *day <= to).collect();
    let complete = days.iter().zip(days.iter().skip(1)).map(|(start, end)| (*start, qualifying(*start, *end)));
    let incomplete = days.last().filter(|day| **day < to).map(|day| (*day, 0));
    complete.chain(incomplete).map(|(start, amount)| (start.max(from), amount)).collect()
}
