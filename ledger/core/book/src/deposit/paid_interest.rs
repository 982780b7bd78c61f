//! Tracks the part of a deposit's balance that is paid interest and does not itself earn interest.
//!
//! It is derived from the movements by value date. A day with a net outflow draws on this interest first, and
//! interest posted on a day can be drawn from the next day. A day's credits and debits are netted, so a
//! payment and its reversal with the same value date leave no trace. When a value date changes, all later
//! days are recalculated.
//!
//! From the reversal of a payment onwards, the result is as if neither had happened. Earlier days keep the
//! values that they had at the time.
//!
//! **Invariants.** The book records a day when the account next moves on a later day. Until then, that day is
//! derived from the current balance. The result after the last day is the record's `non_earning_interest`, which every
//! posting keeps up to date.
//!
//! **Limits.** Days are retained as far as capacity allows ([`value_days`](super::value_days)).

mod register;

use crate::layout;
use fen_deposits::{Movement, ReversedPayment};
use fen_terms::Day;
use std::collections::BTreeSet;

/// The net changes on one value date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DailyNetMovement {
    pub(super) value_date: Day,
    /// The day's credits minus debits, excluding the deposit's own interest.
    pub(super) net_movement: i128,
    /// The interest posted to the deposit on the day, net of tax.
    pub(super) net_interest_posted: i128,
}

/// The non-earning interest of one deposit (see the module documentation). Amounts are in minor units. A
/// balance includes only amounts that have reached their value date.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NonEarningInterestState {
    /// The deposit's net movements on completed days, excluding reversed payments.
    pub(super) daily_movements: Vec<DailyNetMovement>,
    /// The day whose movements are currently being tracked.
    pub(super) current_day: Day,
    /// The opening balance of the current day, including interest posted since.
    pub(super) opening_balance: i128,
    /// The part of the opening balance that does not earn interest.
    pub(super) non_earning_interest: i128,
    /// Reversed payments with their ids.
    pub(super) reversals: Vec<(u128, ReversedPayment)>,
}

/// The effect of changing value dates.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ValueDateChange {
    /// The adjustment to the net movement of each affected day.
    pub(crate) net_movement: Vec<(Day, i128)>,
    /// The reversed payments with their new value dates.
    pub(crate) reversals: Vec<(u128, ReversedPayment)>,
}

/// Returns the part of a day's net outflow that is drawn from non-earning interest.
pub(super) fn non_earning_interest_drawn(non_earning_interest: i128, net_movement: i128) -> i128 {
    net_movement.saturating_neg().clamp(0, non_earning_interest.max(0))
}

/// Returns the cumulative non-earning interest drawn by each day, and the amount remaining.
fn cumulative_interest_drawn(days: &[DailyNetMovement]) -> (Vec<(Day, i128)>, i128) {
    let (mut non_earning_interest, mut sum) = (0_i128, 0_i128);
    let sums = days.iter().map(|day| {
        let drawn_amount = non_earning_interest_drawn(non_earning_interest, day.net_movement);
        sum = sum.saturating_add(drawn_amount);
        non_earning_interest =
            non_earning_interest.saturating_sub(drawn_amount).saturating_add(day.net_interest_posted);
        (day.value_date, sum)
    });
    (sums.collect(), non_earning_interest)
}

/// Returns the cumulative non-earning interest drawn by each day as known on that day, when a payment that
/// was reversed later still counted.
fn interest_drawn_before_reversals(
    days: &[DailyNetMovement],
    reversals: &[(u128, ReversedPayment)],
) -> Vec<(Day, i128)> {
    let ends: BTreeSet<Day> = reversals.iter().map(|(_, reversal)| reversal.disregarded_from()).collect();
    let (mut sums, mut from) = (Vec::new(), Day::MIN);
    for end in ends.into_iter().chain([Day::MAX]) {
        let mut days_as_known = days.to_vec();
        for (_, reversal) in reversals.iter().filter(|(_, reversal)| reversal.disregarded_from() >= end) {
            adjust_daily_movement(&mut days_as_known, reversal.paid_on, reversal.amount, 0);
            adjust_daily_movement(&mut days_as_known, reversal.back_on, reversal.amount.saturating_neg(), 0);
        }
        let (draws, _) = cumulative_interest_drawn(&days_as_known);
        sums.push((from, step_function_value_on(&draws, from)));
        sums.extend(draws.into_iter().filter(|(on, _)| *on > from && *on < end));
        from = end;
    }
    sums
}

/// Adjusts the given day, or the oldest retained day if that is later.
fn adjust_daily_movement(
    days: &mut Vec<DailyNetMovement>,
    value_date: Day,
    net_movement: i128,
    net_interest_posted: i128,
) {
    let value_date = days.first().map_or(value_date, |first| value_date.max(first.value_date));
    let position = days.partition_point(|day| day.value_date < value_date);
    match days.get_mut(position) {
        Some(day) if day.value_date == value_date => {
            day.net_movement = day.net_movement.saturating_add(net_movement);
            day.net_interest_posted = day.net_interest_posted.saturating_add(net_interest_posted);
        }
        Some(_) | None => {
            days.insert(position, DailyNetMovement { value_date, net_movement, net_interest_posted });
        }
    }
}

/// Merges the two oldest days into one.
pub(super) fn merge_two_oldest_days(days: &mut Vec<DailyNetMovement>) {
    let [first, second, ..] = days.as_slice() else { return };
    let (sums, non_earning_interest) = cumulative_interest_drawn(&[*first, *second]);
    let drawn_amount = sums.last().map_or(0, |(_, drawn_amount)| *drawn_amount);
    let net_movement = first.net_movement.saturating_add(second.net_movement).saturating_add(drawn_amount);
    let merged = DailyNetMovement {
        value_date: second.value_date,
        net_movement,
        net_interest_posted: non_earning_interest,
    };
    days.remove(0);
    days[0] = merged;
}

/// Returns the value of a step function on `day`: the amount of the last step on or before it.
fn step_function_value_on(steps: &[(Day, i128)], day: Day) -> i128 {
    let count = steps.partition_point(|(on, _)| *on <= day);
    count.checked_sub(1).and_then(|last| steps.get(last)).map_or(0, |(_, amount)| *amount)
}

impl NonEarningInterestState {
    /// Starts tracking from the balance on a day.
    pub(crate) fn new(on: Day, balance: i128, non_earning_interest: i128) -> Self {
        let first_day = DailyNetMovement {
            value_date: on,
            net_movement: balance.saturating_sub(non_earning_interest),
            net_interest_posted: non_earning_interest,
        };
        Self {
            daily_movements: vec![first_day],
            current_day: on,
            opening_balance: balance,
            non_earning_interest,
            reversals: Vec::new(),
        }
    }

    /// Returns the part of a balance that does not earn interest.
    pub(crate) fn non_earning_amount(&self, balance: i128) -> i128 {
        self.non_earning_interest.saturating_sub(non_earning_interest_drawn(
            self.non_earning_interest,
            balance.saturating_sub(self.opening_balance),
        ))
    }

    /// Completes the current day if it is before `today`.
    pub(crate) fn advance_to_day(&mut self, today: Day, balance: i128) {
        if self.current_day < today {
            self.end_day(balance);
            self.current_day = today;
        }
    }

    fn end_day(&mut self, balance: i128) {
        let net_movement = balance.saturating_sub(self.opening_balance);
        if net_movement != 0 {
            self.daily_movements.push(DailyNetMovement {
                value_date: self.current_day,
                net_movement,
                net_interest_posted: 0,
            });
        }
        (self.non_earning_interest, self.opening_balance) = (self.non_earning_amount(balance), balance);
    }

    /// Adds interest to the last completed day if it was posted on that day, otherwise to a new entry.
    fn add_interest_to_daily_movements(&mut self, value_date: Day, net: i128) {
        match self.daily_movements.last_mut() {
            Some(last) if last.value_date == value_date => {
                last.net_interest_posted = last.net_interest_posted.saturating_add(net);
            }
            Some(_) | None => self.daily_movements.push(DailyNetMovement {
                value_date,
                net_movement: 0,
                net_interest_posted: net,
            }),
        }
    }

    /// Records interest that was posted at the end of a day and is included in `balance`. It can be drawn
    /// from the next day, to which all further movements belong.
    pub(crate) fn record_posted_interest(&mut self, today: Day, balance: i128, net: i128) {
        if self.current_day <= today {
            self.end_day(balance.saturating_sub(net));
            self.current_day = today.plus_days(1).unwrap_or(today);
        }
        if net != 0 {
            self.add_interest_to_daily_movements(today, net);
        }
        self.non_earning_interest = self.non_earning_interest.saturating_add(net);
        self.opening_balance = self.opening_balance.saturating_add(net);
    }

    /// Caps the non-earning interest at the day's opening balance. If overdrafts bear interest, it is also kept at
    /// or above zero, so that overdraft interest does not count towards it.
    pub(crate) fn clamp_non_earning_interest(&mut self, charges_overdraft_interest: bool) {
        let minimum = if charges_overdraft_interest { 0 } else { self.non_earning_interest.min(0) };
        let bounded = self.non_earning_interest.clamp(minimum, self.opening_balance.max(0));
        if bounded != self.non_earning_interest {
            let on = self.daily_movements.last().map_or(self.current_day, |last| last.value_date);
            self.add_interest_to_daily_movements(on, bounded.saturating_sub(self.non_earning_interest));
            self.non_earning_interest = bounded;
        }
    }

    /// Returns the state after a value date change and additional interest postings on the given days, which
    /// are in the account from now on. Also returns how much more of the balance earns interest from each
    /// day, because less of it was withdrawn.
    pub(crate) fn with_value_date_change(
        &self,
        balance: i128,
        changed: &ValueDateChange,
        posted: &[(Day, i128)],
    ) -> (Self, Vec<(Day, i128)>) {
        let mut days = self.daily_movements.clone();
        days.push(DailyNetMovement {
            value_date: self.current_day,
            net_movement: balance.saturating_sub(self.opening_balance),
            net_interest_posted: 0,
        });
        let before = interest_drawn_before_reversals(&days, &self.reversals);
        for (on, amount) in &changed.net_movement {
            adjust_daily_movement(&mut days, *on, *amount, 0);
        }
        for (on, net) in posted {
            adjust_daily_movement(&mut days, *on, 0, *net);
        }
        let reversals = changed.reversals.clone();
        let after = interest_drawn_before_reversals(&days, &reversals);
        let current_day = days.pop().unwrap_or(DailyNetMovement {
            value_date: self.current_day,
            net_movement: 0,
            net_interest_posted: 0,
        });
        let balance = posted.iter().fold(balance, |sum, (_, net)| sum.saturating_add(*net));
        let opening_balance = balance.saturating_sub(current_day.net_movement);
        let (_, non_earning_interest) = cumulative_interest_drawn(&days);
        let on_days: BTreeSet<Day> = before.iter().chain(&after).map(|(on, _)| *on).collect();
        let extra_earning = on_days.into_iter().map(|on| {
            (on, step_function_value_on(&after, on).saturating_sub(step_function_value_on(&before, on)))
        });
        let extra_earning = extra_earning.collect();
        let non_earning_interest = non_earning_interest.saturating_add(current_day.net_interest_posted);
        (
            Self {
                daily_movements: days,
                current_day: current_day.value_date,
                opening_balance,
                non_earning_interest,
                reversals,
            },
            extra_earning,
        )
    }

    /// Returns the state after a payment is reversed today, as if it had never been made.
    pub(crate) fn with_payment_reversed(
        &self,
        balance: i128,
        payment: u128,
        reversal: ReversedPayment,
    ) -> Self {
        let net_movement =
            vec![(self.current_day, reversal.amount), (reversal.paid_on, reversal.amount.saturating_neg())];
        let mut reversals = self.reversals.clone();
        reversals.push((payment, reversal));
        self.with_value_date_change(balance, &ValueDateChange { net_movement, reversals }, &[]).0
    }

    /// Returns the change caused by moving a transfer to another value date. A future date is applied to
    /// today, because the amount is excluded from the value-dated balance until then.
    pub(crate) fn value_date_change(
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
            let (paid_on, back_on) =
                if is_reversal { (reversal.paid_on, to) } else { (to, reversal.back_on) };
            reversals[position].1 = ReversedPayment { paid_on, back_on, ..reversal };
            return ValueDateChange { net_movement: Vec::new(), reversals };
        }
        // Either the payment or its reversal is future-valued, so the other counts on its own.
        reversals.remove(position);
        let other = if is_reversal { reversal.paid_on } else { reversal.back_on };
        ValueDateChange { net_movement: vec![(other, negated), (today, amount)], reversals }
    }

    /// Returns the net movements by value date.
    pub(crate) fn net_movements(&self, balance: i128) -> impl Iterator<Item = Movement> {
        let current_day = (self.current_day, balance.saturating_sub(self.opening_balance));
        let net_movement =
            self.daily_movements.iter().map(|day| (day.value_date, day.net_movement)).chain([current_day]);
        let reversals = self.reversals.iter().flat_map(|(_, reversal)| {
            [(reversal.paid_on, reversal.amount), (reversal.back_on, reversal.amount.saturating_neg())]
        });
        net_movement.chain(reversals).map(|(on, amount)| Movement { on, amount, booked_on: None })
    }

    /// Returns the reversed payments.
    pub(crate) fn reversals(&self) -> Vec<ReversedPayment> {
        self.reversals.iter().map(|(_, reversal)| *reversal).collect()
    }
}

// Only checkpoints of an earlier format store the state inline.
layout!(NonEarningInterestState {
    current_day, opening_balance, non_earning_interest, daily_movements; reversals: Vec::new()
});
layout!(DailyNetMovement { value_date, net_movement, net_interest_posted });

#[cfg(test)]
mod tests {
    use super::*;

    fn day_of_2026(number: i32) -> Day {
        Day::parse("2025-12-31").unwrap().plus_days(number.into()).unwrap()
    }

    /// A balance of 10,000 that earns 100 a month, posted on days 31 and 59.
    fn state_after_two_postings() -> NonEarningInterestState {
        let mut paid = NonEarningInterestState::new(day_of_2026(1), 0, 0);
        paid.advance_to_day(day_of_2026(31), 10_000);
        paid.record_posted_interest(day_of_2026(31), 10_100, 100);
        paid.advance_to_day(day_of_2026(59), 10_100);
        paid.record_posted_interest(day_of_2026(59), 10_200, 100);
        paid
    }

    #[test]
    fn net_outflow_draws_on_interest_first() {
        let mut paid = state_after_two_postings();
        paid.advance_to_day(day_of_2026(70), 10_200);
        assert_eq!(paid.non_earning_amount(10_150), 150);
        assert_eq!(paid.non_earning_amount(10_200), 200, "an amount returned on the same day nets to zero");
        assert_eq!(paid.non_earning_amount(13_000), 200, "money paid in is not interest");
        assert_eq!(paid.non_earning_amount(9_000), 0);
        paid.advance_to_day(day_of_2026(71), 10_150);
        assert_eq!(
            paid.non_earning_amount(10_200),
            150,
            "an amount returned on a later day is ordinary money"
        );
    }

    #[test]
    fn posted_interest_can_be_drawn_from_the_next_day() {
        let mut paid = NonEarningInterestState::new(day_of_2026(1), 10_000, 0);
        paid.advance_to_day(day_of_2026(31), 10_000);
        paid.record_posted_interest(day_of_2026(31), 9_600, 100);
        assert_eq!(paid.non_earning_amount(9_600), 100, "500 was withdrawn before the posting");
        assert_eq!(paid.non_earning_amount(9_590), 90, "a charge of 10 is taken after the posting");
    }

    #[test]
    fn value_date_change_recalculates_later_days() {
        let mut paid = state_after_two_postings();
        paid.advance_to_day(day_of_2026(70), 10_200);
        // 3,000 was withdrawn, including 200 of interest. It is back-valued to before any interest was
        // posted, so 41 of the interest was overpaid.
        assert_eq!(paid.non_earning_amount(7_200), 0);
        let change =
            paid.value_date_change((7, false), -3_000, (day_of_2026(70), day_of_2026(20)), day_of_2026(70));
        let posted = [(day_of_2026(31), -11), (day_of_2026(59), -30)];
        let (corrected, extra_earning) = paid.with_value_date_change(7_200, &change, &posted);
        assert_eq!(corrected.non_earning_amount(7_159), 159);
        assert_eq!(
            (
                step_function_value_on(&extra_earning, day_of_2026(69)),
                step_function_value_on(&extra_earning, day_of_2026(70))
            ),
            (0, -200)
        );
        // Restore the original value date.
        let change = corrected.value_date_change(
            (7, false),
            -3_000,
            (day_of_2026(20), day_of_2026(70)),
            day_of_2026(70),
        );
        let (restored, _) =
            corrected.with_value_date_change(7_159, &change, &posted.map(|(on, net)| (on, -net)));
        assert_eq!(restored.non_earning_amount(7_200), 0);
    }

    #[test]
    fn reversed_payment_has_no_effect_after_the_reversal() {
        let mut paid = state_after_two_postings();
        paid.advance_to_day(day_of_2026(70), 10_200);
        assert_eq!(paid.non_earning_amount(9_900), 0, "300 was withdrawn, including 200 of interest");
        paid.advance_to_day(day_of_2026(72), 9_900);
        assert_eq!(paid.non_earning_amount(9_850), 0, "a further 50 included no interest");
        paid.advance_to_day(day_of_2026(75), 9_850);
        let reversals = ReversedPayment { paid_on: day_of_2026(70), back_on: day_of_2026(75), amount: -300 };
        let mut paid = paid.with_payment_reversed(10_150, 7, reversals);
        assert_eq!(paid.non_earning_amount(10_150), 150, "as if only the 50 had been withdrawn");
        assert_eq!(
            paid.non_earning_amount(10_050),
            50,
            "a withdrawal on the same day draws on interest first"
        );
        let net_total: i128 = paid.net_movements(10_150).map(|movement| movement.amount).sum();
        assert_eq!(net_total, 9_950);
        paid.advance_to_day(day_of_2026(80), 10_150);
        // Back-value the reversal to the payment date. On the days in between, the balance was then 300
        // higher, and 200 more of it earned no interest.
        let change =
            paid.value_date_change((7, true), 300, (day_of_2026(75), day_of_2026(70)), day_of_2026(80));
        let (corrected, extra_earning) = paid.with_value_date_change(10_150, &change, &[]);
        assert_eq!(
            [69, 70, 72, 74, 75].map(|on| step_function_value_on(&extra_earning, day_of_2026(on))),
            [0, -200, -150, -150, 0]
        );
        assert_eq!(corrected.non_earning_amount(10_150), 150);
        // A future-valued reversal does not undo the payment yet.
        let change =
            corrected.value_date_change((7, true), 300, (day_of_2026(70), day_of_2026(90)), day_of_2026(80));
        let (later, _) = corrected.with_value_date_change(10_150, &change, &[]);
        assert_eq!(later.non_earning_amount(9_850), 0);
    }
}
