//! A deposit's end-of-day balances, excluding interest, and the part of them that qualifies for interest.

use crate::grid::first_of_month;
use crate::terms::{BalanceRule, Movement, ReversedPayment};
use fen_terms::Day;
use num_bigint::BigInt;

/// A balance as a step function of the date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct BalanceTimeline {
    /// Each balance with the day from which it applies, in date order. The balance is zero before the first.
    steps: Vec<(Day, i128)>,
    /// The net movement for each step's value date. Empty if no withdrawal can come from paid interest.
    net_movements: Vec<i128>,
    /// Reversed payments.
    reversals: Vec<ReversedPayment>,
    /// The rule by which this timeline determines the qualifying balance of a half month.
    half_month_rule: HalfMonthBalance,
}

/// Paid interest that does not itself earn interest. A day's net withdrawal is taken from it first.
#[derive(Clone, Default, Debug)]
pub(crate) struct NonEarningInterest {
    /// Paid interest still in the account. Negative for charged interest.
    remaining: i128,
    /// The most recent interest payment and its date. It can be withdrawn from the following day.
    last_interest_payment: Option<(Day, i128)>,
    /// Number of steps of the balance timeline processed so far.
    processed_step_count: usize,
    /// Withdrawals of paid interest, in date order.
    pub(crate) withdrawn_interest: Vec<(Day, i128)>,
    /// The total of the withdrawals of paid interest.
    withdrawn_total: i128,
    /// All interest payments, by booking date.
    interest_payments: Vec<(Day, i128)>,
}

impl NonEarningInterest {
    /// Books interest, net of tax, on a day.
    pub(crate) fn book_net_interest(&mut self, on: Day, net: i128) {
        self.interest_payments.push((on, net));
        let same_day =
            self.last_interest_payment.take_if(|(booked_on, _)| *booked_on == on).map_or(0, |(_, sum)| sum);
        if let Some((_, before)) = self.last_interest_payment.replace((on, net + same_day)) {
            self.remaining += before;
        }
    }

    /// Returns all paid interest still in the account.
    pub(crate) fn remaining(&self) -> i128 {
        self.remaining + self.last_interest_payment.map_or(0, |(_, net)| net)
    }

    /// Caps the remaining interest at the balance and excludes overdraft charges. Returns the capped amount.
    pub(crate) fn cap_at_balance(&mut self, balance: i128) -> i128 {
        let last = self.last_interest_payment.map_or(0, |(_, net)| net);
        let before = self.remaining();
        let remaining = before.clamp(0, balance.max(0));
        if let Some((on, _)) = self.interest_payments.last().copied().filter(|_| remaining != before) {
            self.interest_payments.push((on, remaining - before));
        }
        let from_last = last.clamp(0, remaining);
        if let Some((_, net)) = &mut self.last_interest_payment {
            *net = from_last;
        }
        self.remaining = remaining - from_last;
        remaining
    }

    /// Returns the total interest withdrawn since the balance timeline started, which the timeline treats
    /// as still on deposit.
    pub(crate) fn withdrawn_interest_total(&self) -> i128 {
        self.withdrawn_total
    }

    /// Returns the state after all remaining interest has been capitalised.
    pub(crate) fn capitalised(self) -> Self {
        Self { remaining: 0, last_interest_payment: None, ..self }
    }

    /// Rebases the state to start at `from` in a timeline that never included the amounts withdrawn so far.
    pub(crate) fn rebased(self, flow: &BalanceTimeline, from: Day) -> Self {
        Self {
            processed_step_count: flow.steps.partition_point(|(on, _)| *on < from),
            withdrawn_total: 0,
            ..self
        }
    }

    /// Takes a withdrawal from paid interest first, and returns the part that this covers.
    pub(crate) fn withdraw_from_interest(&mut self, on: Day, withdrawn: i128) -> i128 {
        if let Some((_, net)) = self.last_interest_payment.take_if(|(booked_on, _)| *booked_on < on) {
            self.remaining += net;
        }
        let withdrawn_interest = self.remaining.clamp(0, withdrawn);
        if withdrawn_interest > 0 {
            self.remaining -= withdrawn_interest;
            self.withdrawn_total += withdrawn_interest;
            self.withdrawn_interest.push((on, withdrawn_interest));
        }
        withdrawn_interest
    }
}

/// The balance on which a half month earns interest.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum HalfMonthBalance {
    /// The opening balance less all withdrawals in the half month, so money that enters and leaves within it
    /// also reduces interest.
    #[default]
    ByValueDate,
    /// The lowest balance from the day before the half month starts to the end of the half month.
    Lowest,
}

impl BalanceTimeline {
    /// Builds the balances from movements. The limits on movements keep sums far below 128 bits.
    pub(crate) fn from_movements(movements: impl IntoIterator<Item = Movement>) -> BalanceTimeline {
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
        BalanceTimeline {
            steps,
            net_movements: Vec::new(),
            reversals: Vec::new(),
            half_month_rule: HalfMonthBalance::default(),
        }
    }

    /// Builds the balances from movements whose withdrawals may come from previously paid interest.
    pub(crate) fn allowing_interest_withdrawals(
        movements: &[Movement],
        reversals: &[ReversedPayment],
    ) -> BalanceTimeline {
        // The day from which a reversed payment is disregarded always gets a step, regardless of other
        // movements.
        let ends = reversals.iter().map(|reversal| Movement {
            on: reversal.disregarded_from(),
            amount: 0,
            booked_on: None,
        });
        let mut flow = Self::from_movements(movements.iter().copied().chain(ends));
        let before = core::iter::once(0).chain(flow.steps.iter().map(|(_, balance)| *balance));
        let net_movements: Vec<i128> =
            before.zip(&flow.steps).map(|(before, (_, balance))| balance - before).collect();
        if net_movements.iter().any(|amount| *amount < 0) {
            (flow.net_movements, flow.reversals) = (net_movements, reversals.to_vec());
        }
        flow
    }

    /// Returns whether any withdrawal may come from paid interest.
    pub(crate) fn may_withdraw_paid_interest(&self) -> bool {
        !self.net_movements.is_empty()
    }

    /// Returns the net withdrawal on a step's day, ignoring payments that were reversed by the day `by`.
    fn net_withdrawal_at(&self, index: usize, by: Day) -> i128 {
        let step = self.steps.get(index).zip(self.net_movements.get(index));
        let Some(((on, _), net_movements)) = step else { return 0 };
        let reversed = self.reversals.iter().filter(|reversal| reversal.disregarded_from() <= by);
        (reversed.map(|reversal| reversal.net_amount_on(*on)).sum::<i128>() - net_movements).max(0)
    }

    /// Adds withdrawn interest back to the balances before `until`, so that withdrawing it does not reduce
    /// the principal.
    pub(crate) fn restore_withdrawn_interest(&mut self, paid: &mut NonEarningInterest, until: Day) {
        while let Some((on, _)) =
            self.steps.get(paid.processed_step_count).copied().filter(|(on, _)| *on < until)
        {
            if self.reversals.iter().any(|reversal| reversal.disregarded_from() == on) {
                *paid = self.recalculate_paid_interest(paid, on);
            }
            paid.withdraw_from_interest(on, self.net_withdrawal_at(paid.processed_step_count, on));
            if let Some((_, balance)) = self.steps.get_mut(paid.processed_step_count) {
                *balance += paid.withdrawn_total;
            }
            paid.processed_step_count += 1;
        }
    }

    /// Recalculates the paid interest at the start of a day, as if the payments reversed by then had never
    /// been made.
    fn recalculate_paid_interest(&self, before: &NonEarningInterest, today: Day) -> NonEarningInterest {
        let mut paid = NonEarningInterest {
            processed_step_count: before.processed_step_count,
            ..NonEarningInterest::default()
        };
        let mut booked = before.interest_payments.iter().copied().peekable();
        for (index, (on, _)) in self.steps.iter().enumerate().take(before.processed_step_count) {
            while let Some((booked_on, net)) = booked.next_if(|(booked_on, _)| booked_on < on) {
                paid.book_net_interest(booked_on, net);
            }
            paid.withdraw_from_interest(*on, self.net_withdrawal_at(index, today));
        }
        booked.for_each(|(on, net)| paid.book_net_interest(on, net));
        paid
    }

    /// Builds a timeline from balances and their start days, in date order. If several share a day, the last
    /// one applies.
    pub(crate) fn from_balances(
        balances: impl IntoIterator<Item = (Day, i128)>,
        half_month_rule: HalfMonthBalance,
    ) -> BalanceTimeline {
        let mut steps: Vec<(Day, i128)> = Vec::new();
        for (day, balance) in balances {
            match steps.last_mut() {
                Some((last, sum)) if *last == day => *sum = balance,
                Some(_) | None => steps.push((day, balance)),
            }
        }
        BalanceTimeline { steps, net_movements: Vec::new(), reversals: Vec::new(), half_month_rule }
    }

    /// Returns the balance at the end of a day.
    pub(crate) fn balance_on(&self, day: Day) -> i128 {
        let passed = self.steps.partition_point(|(from, _)| *from <= day);
        passed.checked_sub(1).and_then(|index| self.steps.get(index)).map_or(0, |(_, balance)| *balance)
    }

    /// Returns the balances between two days, each with its start day.
    pub(crate) fn balances_between(&self, from: Day, to: Day) -> Vec<(Day, i128)> {
        core::iter::once((from, self.balance_on(from))).chain(self.changes_within(from, to)).collect()
    }

    /// Returns the balances that start strictly between two days, each with its start day.
    pub(crate) fn changes_within(&self, from: Day, to: Day) -> impl Iterator<Item = (Day, i128)> {
        entries_strictly_between(&self.steps, |(day, _)| *day, from, to).iter().copied()
    }

    /// Returns the lowest balance between two days.
    fn lowest_balance_between(&self, from: Day, to: Day) -> i128 {
        self.balances_between(from, to).into_iter().map(|(_, balance)| balance).min().unwrap_or(0)
    }

    /// Returns the balance before `from`, less all withdrawals from `from` up to but excluding `to`.
    fn opening_balance_less_withdrawals(&self, from: Day, to: Day) -> i128 {
        let steps = self.balances_between(from.plus_days(-1).unwrap_or(from), to);
        let withdrawals = steps
            .iter()
            .zip(steps.iter().skip(1))
            .map(|((_, previous), (_, current))| (previous - current).max(0));
        let opening = steps.first().map_or(0, |(_, balance)| *balance);
        withdrawals.fold(opening, i128::saturating_sub)
    }

    /// Returns the sum over all days of the balance plus `extra`. Negative days count as zero.
    pub(crate) fn balance_days(&self, from: Day, to: Day, extra: i128) -> BigInt {
        let steps = self.balances_between(from, to);
        let ends = steps.iter().skip(1).map(|(day, _)| *day).chain([to]);
        steps.iter().zip(ends).fold(BigInt::ZERO, |sum, ((day, balance), end)| {
            sum + BigInt::from(balance.saturating_add(extra).max(0)) * day.days_until(end)
        })
    }

    /// Splits the balance into the first `amount` and the excess.
    pub(crate) fn split_at_amount(&self, amount: i128) -> (BalanceTimeline, BalanceTimeline) {
        let part = |cut: &dyn Fn(i128) -> i128| BalanceTimeline {
            steps: self.steps.iter().map(|(day, balance)| (*day, cut(*balance))).collect(),
            net_movements: Vec::new(),
            reversals: Vec::new(),
            half_month_rule: self.half_month_rule,
        };
        (part(&|balance| balance.clamp(0, amount)), part(&|balance| balance - balance.clamp(0, amount)))
    }

    /// Returns the qualifying balances between two days, each with its start day, under a rule that applies
    /// per day or per part of a month. A part of a month that is incomplete when the deposit ends counts as
    /// zero.
    pub(crate) fn qualifying_balances(&self, rule: BalanceRule, from: Day, to: Day) -> Vec<(Day, i128)> {
        match rule {
            BalanceRule::EndOfDay | BalanceRule::Average => self.balances_between(from, to),
            BalanceRule::LowestFrom10th => qualifying_balances_by_window(from, to, &[1], |start, end| {
                self.lowest_balance_between(start.plus_days(9).unwrap_or(start), end)
            }),
            BalanceRule::HalfMonths => {
                qualifying_balances_by_window(from, to, &[1, 16], |start, end| match self.half_month_rule {
                    HalfMonthBalance::ByValueDate => self.opening_balance_less_withdrawals(start, end),
                    HalfMonthBalance::Lowest => {
                        self.lowest_balance_between(start.plus_days(-1).unwrap_or(start), end)
                    }
                })
            }
        }
    }
}

/// Returns the first day of the part of a month that is still incomplete at `to`, and so earns nothing.
pub(crate) fn incomplete_month_window_start(rule: BalanceRule, to: Day) -> Day {
    let first = first_of_month(to);
    match rule {
        BalanceRule::EndOfDay | BalanceRule::Average => to,
        BalanceRule::LowestFrom10th => first,
        BalanceRule::HalfMonths => first.plus_days(15).filter(|second| *second <= to).unwrap_or(first),
    }
}

/// Returns the entries of a date-ordered list that fall strictly between two days.
pub(crate) fn entries_strictly_between<T>(list: &[T], day: impl Fn(&T) -> Day, from: Day, to: Day) -> &[T] {
    let end = list.partition_point(|entry| day(entry) < to);
    let list = list.get(..end).unwrap_or_default();
    list.get(list.partition_point(|entry| day(entry) <= from)..).unwrap_or_default()
}

/// Returns the qualifying balance for each part of a month. The parts start on the given days of the month.
fn qualifying_balances_by_window(
    from: Day,
    to: Day,
    starts: &[i64],
    qualifying: impl Fn(Day, Day) -> i128,
) -> Vec<(Day, i128)> {
    let months = (0..).map_while(|later| first_of_month(from).plus_months(later));
    let days = months.flat_map(|first| starts.iter().filter_map(move |start| first.plus_days(start - 1)));
    let days: Vec<Day> = days.take_while(|day| *day <= to).collect();
    let complete =
        days.iter().zip(days.iter().skip(1)).map(|(start, end)| (*start, qualifying(*start, *end)));
    let incomplete = days.last().filter(|day| **day < to).map(|day| (*day, 0));
    complete.chain(incomplete).map(|(start, amount)| (start.max(from), amount)).collect()
}
