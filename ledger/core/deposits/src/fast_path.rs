//! A fast path in machine integers for the simplest terms. Most savings accounts have them, and a quarter end
//! posts interest on millions.
//!
//! **Invariant.** The result equals that of the general calculation, which is tested here. Returns `None` if
//! the terms or amounts need the general calculation.

use crate::count::DepositDayCount;
use crate::rate::{RATE_UNITS_PER_PERCENT, RoundingUnit};
use crate::terms::{BalanceRule, ChangeRule, Compounding, DepositTerms, RoundedEach, Tier};
use fen_terms::{Day, DayCount, Money};

/// Returns whether interest is a single rate on each day's balance, rounded once.
fn is_single_rate_daily_interest(terms: &DepositTerms) -> bool {
    terms.balance == BalanceRule::EndOfDay
        && terms.minimum.is_none()
        && terms.whole_units.is_none()
        && terms.overdraft.is_none()
        && terms.withholding_taxes().next().is_none()
        && terms.introductory.is_none()
        && matches!(terms.compounding, Compounding::None | Compounding::WhenPosted)
        && terms.rounding.each == RoundedEach::Posting
        && terms.rounding.to == RoundingUnit::MINOR
}

/// Returns the interest between two days, in minor units. `balances` lists the interest-bearing balances with
/// their start days, in date order.
pub(crate) fn interest_between(
    terms: &DepositTerms,
    (from, to): (Day, Day),
    balances: &[(Day, i128)],
) -> Option<i128> {
    if !is_single_rate_daily_interest(terms)
        || !matches!(terms.day_count, DepositDayCount::Days(DayCount::Actual365 | DayCount::Actual360))
    {
        return None;
    }
    // A rate change at the end of the period matters only if the posting day's rate applies.
    let matters = |on: Day| on < to || (on == to && terms.change_rule != ChangeRule::ByDays);
    let latest = terms.changes.iter().rev().find(|change| matters(change.on));
    if latest.is_some_and(|change| change.on > from) {
        return None;
    }
    let tiers = latest.map_or(&terms.tiers, |change| &change.tiers);
    let &[Tier { above: Money::ZERO, annual_rate }] = &tiers[..] else { return None };
    let ends = balances.iter().skip(1).map(|(day, _)| *day).chain([to]);
    let mut sum = 0_i128;
    for ((start, balance), ends) in balances.iter().zip(ends) {
        let days = i128::from((*start).max(from).days_until(ends.min(to)).max(0));
        if *balance < 0 && days > 0 {
            return None;
        }
        sum = sum.checked_add(balance.checked_mul(days)?)?;
    }
    let exact = sum.checked_mul(annual_rate.parts())?;
    let denominator = u128::from(RATE_UNITS_PER_PERCENT) * 100 * u128::from(terms.day_count.ticks_per_year());
    let magnitude = terms.rounding.mode.divide(exact.unsigned_abs(), denominator, Money::new(1))?.get();
    let magnitude = i128::try_from(magnitude).ok()?;
    Some(if exact < 0 { -magnitude } else { magnitude })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AnnualRate, Deposit, Movement, RateChange, interest};
    use fen_terms::RoundingMode;

    #[test]
    fn fast_path_matches_the_general_calculation() {
        let day = |number: i32| Day::parse("2026-01-01").unwrap().plus_days(number.into()).unwrap();
        let mut state = 7_u64;
        let mut random = |below: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % below
        };
        let mut compared = 0;
        for round in 0..2_000 {
            let rate =
                |number: u64| AnnualRate::parse(&format!("{}.{:02}", number / 100, number % 100)).unwrap();
            let count = if random(2) == 0 { DayCount::Actual365 } else { DayCount::Actual360 };
            let mode = [RoundingMode::HalfUp, RoundingMode::HalfEven, RoundingMode::Down, RoundingMode::Up];
            let mut terms = DepositTerms {
                day_count: DepositDayCount::Days(count),
                ..DepositTerms::simple(rate(random(900)))
            };
            terms.rounding.mode = mode[usize::try_from(random(4)).unwrap()];
            // Sometimes pick the end of the period.
            let on = day(i32::try_from(if random(8) == 0 { 90 } else { random(200) }).unwrap());
            terms.change_rule =
                [ChangeRule::ByDays, ChangeRule::RateOfPostingDay][usize::try_from(random(2)).unwrap()];
            if random(2) == 0 {
                terms.changes.push(RateChange { on, tiers: DepositTerms::simple(rate(random(900))).tiers });
            }
            let mut days: Vec<i32> = (0..random(5)).map(|_| i32::try_from(random(90)).unwrap()).collect();
            days.push(0);
            days.sort_unstable();
            let movements: Vec<Movement> = days
                .iter()
                .map(|on| Movement { on: day(*on), amount: i128::from(random(10_000_000)), booked_on: None })
                .collect();
            let mut sum = 0;
            let balances: Vec<(Day, i128)> = movements
                .iter()
                .map(|movement| {
                    sum += movement.amount;
                    (movement.on, sum)
                })
                .collect();
            let deposit = Deposit {
                opened_on: day(0),
                through: day(90),
                closed_on: None,
                movements,
                terms: terms.clone(),
            };
            let Some(plain) = interest_between(&terms, (day(0), day(90)), &balances) else { continue };
            compared += 1;
            assert_eq!(plain, interest(&deposit).unwrap().total_interest, "{round}: {deposit:?}");
        }
        assert!(compared > 1_000, "{compared}");
    }
}
