//! Invalid deposits are rejected with a status that names the field, never with a panic.

#![allow(clippy::wildcard_imports, clippy::enum_glob_use, reason = "the terms use most of the crate's types")]

use crate::common::*;
use fen_deposits::*;
use fen_terms::{Day, Money, Percent, RoundingMode};

fn rejection(change: impl Fn(&mut Deposit)) -> DepositStatus {
    let mut deposit = deposit(&[("2026-01-01", "1000")], "2026-01-01", "2027-01-01", &simple("1"));
    assert!(interest(&deposit).is_ok());
    change(&mut deposit);
    interest(&deposit).unwrap_err()
}

#[test]
fn invalid_dates_and_movements_are_rejected() {
    use DepositStatus::*;
    assert_eq!(rejection(|deposit| deposit.through = deposit.opened_on), ThroughMustFollowOpening);
    assert_eq!(rejection(|deposit| deposit.closed_on = Some(Day::MAX)), ClosedOutOfRange);
    assert_eq!(rejection(|deposit| deposit.movements[0].on = day("2025-12-31")), MovementOutOfRange);
    assert_eq!(rejection(|deposit| deposit.movements[0].on = day("2027-01-02")), MovementOutOfRange);
    assert_eq!(rejection(|deposit| deposit.movements[0].amount = i128::MIN), MovementTooLarge);
    let many = |deposit: &mut Deposit| deposit.movements = vec![deposit.movements[0]; MOVEMENTS_MAX + 1];
    assert_eq!(rejection(many), TooManyMovements);
    let late = |deposit: &mut Deposit| {
        let late = Movement { booked_on: Some(day("2026-03-01")), ..deposit.movements[0] };
        deposit.movements = vec![late; CORRECTIONS_MAX + 1];
        deposit.terms.backdated = Backdated::CorrectNow;
    };
    assert_eq!(rejection(late), TooManyCorrections);
}

#[test]
fn inconsistent_terms_are_rejected() {
    use DepositStatus::*;
    assert_eq!(rejection(|deposit| deposit.terms.tiers.clear()), TiersMustRise);
    assert_eq!(rejection(|deposit| deposit.terms.tiers.push(tier("0", "2"))), TiersMustRise);
    let twice = |deposit: &mut Deposit| deposit.terms.changes = vec![change("2026-02-01", "1"); 2];
    assert_eq!(rejection(twice), ChangesMustRise);
    assert_eq!(rejection(|deposit| deposit.terms.posting.last_day = Some(0)), LastDayOutOfRange);
    let half_months = |deposit: &mut Deposit| {
        deposit.terms.balance = BalanceRule::HalfMonths;
        deposit.terms.posting.last_day = Some(20);
    };
    assert_eq!(rejection(half_months), PeriodMustEndWithMonth);
    assert_eq!(rejection(|deposit| deposit.terms.whole_units = Some(Money::ZERO)), WholeUnitMustNotBeZero);
    let percent = Percent::parse("101").unwrap();
    let withholding = Withholding { percent, mode: RoundingMode::Down, to: RoundingUnit::MINOR };
    assert_eq!(rejection(|deposit| deposit.terms.withholding = Some(withholding)), WithholdingTooLarge);
}

#[test]
fn invalid_term_deposit_terms_are_rejected() {
    use DepositStatus::*;
    assert_eq!(rejection(|deposit| deposit.terms.term = Some(Term::Months(0))), TermMustNotBeZero);
    assert_eq!(rejection(|deposit| deposit.terms.term = Some(Term::Months(u16::MAX))), TermMustNotBeZero);
    let after = AfterMaturity { annual_rate: parse_rate("1"), on: MaturedOn::Deposit };
    assert_eq!(rejection(|deposit| deposit.terms.after_maturity = Some(after)), TermMissing);
    let early = EarlyWithdrawalTerms {
        way: EarlyWay::OtherRate,
        annual_rate: None,
        less: AnnualRate::ZERO,
        days: 0,
        part: None,
    };
    assert_eq!(rejection(|deposit| deposit.terms.early = Some(early)), EarlyRateMissing);
    let part =
        EarlyWithdrawalTerms { annual_rate: Some(parse_rate("1")), part: Some(Money::new(100_001)), ..early };
    assert_eq!(rejection(|deposit| deposit.terms.early = Some(part)), PartTooLarge);
}

#[test]
fn extreme_values_are_rejected() {
    let grown = |deposit: &mut Deposit| {
        deposit.through = Day::MAX;
        deposit.terms = DepositTerms { compounding: Compounding::Yearly, ..simple("10000") };
    };
    assert_eq!(rejection(grown), DepositStatus::AmountTooLarge);
    let daily = |deposit: &mut Deposit| {
        deposit.through = Day::MAX;
        deposit.terms.compounding = Compounding::Daily;
    };
    assert_eq!(rejection(daily), DepositStatus::CompoundedTooOften);
    for status in DepositStatus::ALL {
        assert!(!status.field().is_empty() && !status.help().is_empty(), "{status}");
    }
}
