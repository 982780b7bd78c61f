//! What cannot be reckoned is refused by a status that names its field, never by a panic.

#![allow(clippy::unwrap_used, reason = "a panic in a test is the report")]
#![allow(clippy::wildcard_imports, clippy::enum_glob_use, reason = "terms name most of the crate")]

mod common;

use common::*;
use fen_deposits::*;
use fen_terms::{Day, Money, Percent, RoundingMode};

fn refused(change: impl Fn(&mut Deposit)) -> DepositStatus {
    let mut deposit = deposit(&[("2026-01-01", "1000")], "2026-01-01", "2027-01-01", &simple("1"));
    assert!(interest(&deposit).is_ok());
    change(&mut deposit);
    interest(&deposit).unwrap_err()
}

#[test]
fn dates_and_movements() {
    use DepositStatus::*;
    assert_eq!(refused(|deposit| deposit.through = deposit.opened_on), ThroughMustFollowOpening);
    assert_eq!(refused(|deposit| deposit.closed_on = Some(Day::MAX)), ClosedOutOfRange);
    assert_eq!(refused(|deposit| deposit.movements[0].on = day("2025-12-31")), MovementOutOfRange);
    assert_eq!(refused(|deposit| deposit.movements[0].on = day("2027-01-02")), MovementOutOfRange);
    assert_eq!(refused(|deposit| deposit.movements[0].amount = i128::MIN), MovementTooLarge);
    let many = |deposit: &mut Deposit| deposit.movements = vec![deposit.movements[0]; MOVEMENTS_MAX + 1];
    assert_eq!(refused(many), TooManyMovements);
    let late = |deposit: &mut Deposit| {
        let late = Movement { booked_on: Some(day("2026-03-01")), ..deposit.movements[0] };
        deposit.movements = vec![late; CORRECTIONS_MAX + 1];
        deposit.terms.backdated = Backdated::CorrectNow;
    };
    assert_eq!(refused(late), TooManyCorrections);
}

#[test]
fn terms_at_odds_with_themselves() {
    use DepositStatus::*;
    assert_eq!(refused(|deposit| deposit.terms.tiers.clear()), TiersMustRise);
    assert_eq!(refused(|deposit| deposit.terms.tiers.push(tier("0", "2"))), TiersMustRise);
    let twice = |deposit: &mut Deposit| deposit.terms.changes = vec![change("2026-02-01", "1"); 2];
    assert_eq!(refused(twice), ChangesMustRise);
    assert_eq!(refused(|deposit| deposit.terms.posting.last_day = Some(0)), LastDayOutOfRange);
    let half_months = |deposit: &mut Deposit| {
        deposit.terms.balance = BalanceRule::HalfMonths;
        deposit.terms.posting.last_day = Some(20);
    };
    assert_eq!(refused(half_months), PeriodMustEndWithMonth);
    assert_eq!(refused(|deposit| deposit.terms.whole_units = Some(Money::ZERO)), WholeUnitMustNotBeZero);
    let percent = Percent::parse("101").unwrap();
    let withholding = Withholding { percent, mode: RoundingMode::Down, to: RoundingUnit::MINOR };
    assert_eq!(refused(|deposit| deposit.terms.withholding = Some(withholding)), WithholdingTooLarge);
}

#[test]
fn terms_of_certificates() {
    use DepositStatus::*;
    assert_eq!(refused(|deposit| deposit.terms.term = Some(Term::Months(0))), TermMustNotBeZero);
    assert_eq!(refused(|deposit| deposit.terms.term = Some(Term::Months(u16::MAX))), TermMustNotBeZero);
    let after = AfterMaturity { annual_rate: rate("1"), on: MaturedOn::Deposit };
    assert_eq!(refused(|deposit| deposit.terms.after_maturity = Some(after)), TermMissing);
    let early =
        Early { way: EarlyWay::OtherRate, annual_rate: None, less: AnnualRate::ZERO, days: 0, part: None };
    assert_eq!(refused(|deposit| deposit.terms.early = Some(early)), EarlyRateMissing);
    let part = Early { annual_rate: Some(rate("1")), part: Some(Money::new(100_001)), ..early };
    assert_eq!(refused(|deposit| deposit.terms.early = Some(part)), PartTooLarge);
}

#[test]
fn figures_beyond_any_bank() {
    let grown = |deposit: &mut Deposit| {
        deposit.through = Day::MAX;
        deposit.terms = DepositTerms { compounding: Compounding::Yearly, ..simple("10000") };
    };
    assert_eq!(refused(grown), DepositStatus::AmountTooLarge);
    let daily = |deposit: &mut Deposit| {
        deposit.through = Day::MAX;
        deposit.terms.compounding = Compounding::Daily;
    };
    assert_eq!(refused(daily), DepositStatus::CompoundedTooOften);
    for status in DepositStatus::ALL {
        assert!(!status.field().is_empty() && !status.help().is_empty(), "{status}");
    }
}
