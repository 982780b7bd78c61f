//! Test helpers for building deposits concisely.

#![allow(dead_code, unreachable_pub, reason = "each test file uses only some helpers")]
#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]
#![allow(clippy::wildcard_imports, reason = "the terms use most of the crate's types")]

use fen_deposits::*;
use fen_terms::{Day, Money};

pub fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

pub fn parse_rate(text: &str) -> AnnualRate {
    AnnualRate::parse(text).unwrap()
}

/// Returns terms with actual/365, posted at the end and rounded half up to the cent.
pub fn simple(annual_rate: &str) -> DepositTerms {
    DepositTerms::simple(parse_rate(annual_rate))
}

pub fn tier(above: &str, annual_rate: &str) -> Tier {
    Tier { above: Money::parse(above, 2).unwrap(), annual_rate: parse_rate(annual_rate) }
}

pub fn change(on: &str, annual_rate: &str) -> RateChange {
    RateChange { on: day(on), tiers: vec![tier("0", annual_rate)] }
}

pub fn every(every: PostingEvery) -> InterestPostingSchedule {
    InterestPostingSchedule { every, last_day: None, booked: None }
}

pub fn parse_minor_units(text: &str) -> i128 {
    let (amount, sign) = text.strip_prefix('-').map_or((text, 1), |amount| (amount, -1));
    sign * i128::try_from(Money::parse(amount, 2).unwrap().get()).unwrap()
}

pub fn money(minor: i128) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    format!("{sign}{}", Money::new(minor.unsigned_abs()).display(2))
}

pub fn deposit(movements: &[(&str, &str)], opened_on: &str, through: &str, terms: &DepositTerms) -> Deposit {
    let movement = |(on, amount): &(&str, &str)| Movement {
        on: day(on),
        amount: parse_minor_units(amount),
        booked_on: None,
    };
    Deposit {
        opened_on: day(opened_on),
        through: day(through),
        closed_on: None,
        movements: movements.iter().map(movement).collect(),
        terms: terms.clone(),
    }
}

/// Calculates the interest of a deposit that opens with its first movement.
pub fn calculate(movements: &[(&str, &str)], through: &str, terms: &DepositTerms) -> Interest {
    interest(&deposit(movements, movements[0].0, through, terms)).unwrap()
}

/// Calculates the interest of a deposit that opens with its first movement and closes on its last day.
pub fn calculate_closed(movements: &[(&str, &str)], closed_on: &str, terms: &DepositTerms) -> Interest {
    let deposit = deposit(movements, movements[0].0, closed_on, terms);
    interest(&Deposit { closed_on: Some(day(closed_on)), ..deposit }).unwrap()
}

pub fn total(movements: &[(&str, &str)], through: &str, terms: &DepositTerms) -> String {
    money(calculate(movements, through, terms).total_interest)
}

pub fn formatted_yield(earned: &Interest) -> String {
    earned.annual_yield.unwrap().to_string()
}

/// Formats each posting as `day kind amount`.
pub fn lines(earned: &Interest) -> Vec<String> {
    earned.postings.iter().map(|line| format!("{} {} {}", line.on, line.what, money(line.amount))).collect()
}
