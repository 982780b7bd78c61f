//! Loan products: the meaning of their bands, and their binary encoding.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::loan::command::LoanCommand;
use fen_book::loan::contract::InterestOn;
use fen_book::loan::holidays::Holidays;
use fen_book::loan::order::LoanAction;
use fen_book::loan::product::{Band, Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_terms::{Day, DayCount, Percent, Rate, RateBasis};
use num_rational::BigRational;
use proptest::prelude::*;
use std::sync::Arc;
use world::{LoanFixture, microloan, opening, percent};

fn lend(product: &Product, rate: Rate) -> LoanStatus {
    let mut opening = opening(100_000);
    opening.terms.rate = Some(rate);
    LoanFixture::new(product).apply_action("2026-03-02", LoanAction::Disburse(Box::new(opening)))
}

fn product_with_band(min: &str, max: &str, rate_per: Option<RateBasis>) -> Product {
    Product { rate: Band { min: Some(percent(min)), max: Some(percent(max)) }, rate_per, ..microloan() }
}

#[test]
fn rate_band_applies_to_annual_and_daily_rates() {
    let by_year = product_with_band("4", "24", Some(RateBasis::Annual));
    for (rate, status) in [
        (Rate::annual(percent("24")), LoanStatus::Created),
        (Rate::annual(percent("24.01")), LoanStatus::RateOutsideProduct),
        (Rate::daily(percent("12")), LoanStatus::RateOutsideProduct),
        // 24 % divided by 365 days, and the next value above it.
        (Rate::daily(Percent::new(24, 365).unwrap()), LoanStatus::Created),
        (Rate::daily(percent("0.0657534246576")), LoanStatus::RateOutsideProduct),
        (Rate::daily(percent("0.01")), LoanStatus::RateOutsideProduct),
    ] {
        assert_eq!(lend(&by_year, rate), status, "{rate:?}");
    }
    let by_day = product_with_band("0.02", "0.05", Some(RateBasis::Daily));
    assert_eq!(lend(&by_day, Rate::annual(percent("0.05"))), LoanStatus::RateOutsideProduct);
    assert_eq!(lend(&by_day, Rate::annual(percent("18.25"))), LoanStatus::Created);
    assert_eq!(lend(&by_day, Rate::annual(percent("18.26"))), LoanStatus::RateOutsideProduct);
}

#[test]
fn instalment_count_must_be_within_the_product_band() {
    let product = Product { periods: Band { min: Some(3), max: Some(12) }, ..microloan() };
    for (periods, status) in [
        (2, LoanStatus::PeriodsOutsideProduct),
        (3, LoanStatus::Created),
        (12, LoanStatus::Created),
        (13, LoanStatus::PeriodsOutsideProduct),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = Some(periods);
        let actual =
            LoanFixture::new(&product).apply_action("2026-03-02", LoanAction::Disburse(Box::new(opening)));
        assert_eq!(actual, status, "{periods} instalments");
    }
}

/// Typical loans are stored in a compact form. A loan with extra features is folded from its events each
/// time.
#[test]
fn loan_with_extra_features_is_not_stored_in_compact_form() {
    let days_off = Holidays { days_off: vec![Day::parse("2026-10-01").unwrap()], ..Holidays::default() };
    for (product, expanded) in [
        (microloan(), 0),
        (Product { holidays: Some(Arc::new(days_off)), ..microloan() }, 1),
        (Product { interest_on: InterestOn::Balance, ..microloan() }, 1),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = Some(6);
        let mut world = LoanFixture::new(&product);
        assert_eq!(
            world.apply_action("2026-03-02", LoanAction::Disburse(Box::new(opening))),
            LoanStatus::Created
        );
        assert_eq!(world.book.loans().expanded_loan_count(), expanded);
    }
}

#[test]
fn loan_cannot_override_a_fixed_instalment_count() {
    let fixed = SpecifiedTerms { periods: Some(6), ..microloan().terms };
    let product = Product { terms: fixed, ..microloan() };
    for (periods, status) in [
        (None, LoanStatus::Created),
        (Some(6), LoanStatus::Created),
        (Some(9), LoanStatus::TermFixedByProduct),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = periods;
        let actual =
            LoanFixture::new(&product).apply_action("2026-03-02", LoanAction::Disburse(Box::new(opening)));
        assert_eq!(actual, status, "{periods:?} instalments");
    }
}

#[test]
fn band_without_basis_compares_the_raw_rate_as_released() {
    let bare = product_with_band("4", "24", None);
    assert_eq!(lend(&bare, Rate::daily(percent("12"))), LoanStatus::Created);
    assert_eq!(lend(&bare, Rate::annual(percent("3"))), LoanStatus::RateOutsideProduct);
}

#[test]
fn fixed_rate_must_be_within_the_band_on_the_same_basis() {
    let terms = SpecifiedTerms {
        rate: Some(Rate::daily(percent("0.05"))),
        day_count: Some(DayCount::Actual360),
        ..microloan().terms
    };
    let with_max =
        |max: &str| Product { terms: terms.clone(), ..product_with_band("4", max, Some(RateBasis::Annual)) };
    assert_eq!(with_max("18").first_validation_error(), None, "360 days at 0.05 %");
    assert_eq!(with_max("17.99").first_validation_error(), Some(ProductStatus::RateOutsideBand));
}

fn encode_put_product(product: &Product) -> Vec<u8> {
    LoanCommand::PutProduct(Box::new(product.clone())).encode()
}

#[test]
fn product_without_newer_fields_encodes_as_in_first_release() {
    let plain = encode_put_product(&product_with_band("4", "24", None));
    assert_eq!(plain.last(), Some(&0), "the last field in the first release is collects_in_full");
    let in_full = Product { collects_in_full: true, ..product_with_band("4", "24", None) };
    assert_eq!(encode_put_product(&in_full).last(), Some(&1));
    let with_basis = encode_put_product(&product_with_band("4", "24", Some(RateBasis::Annual)));
    assert_eq!(with_basis[..plain.len() - 1], plain[..plain.len() - 1]);
    assert_eq!(
        with_basis[plain.len() - 1..],
        [2, 1, 0, 1],
        "later fields follow: here, the annual rate basis"
    );
    for invalid in [[2, 0, 0, 1], [2, 1, 0, 9], [4, 1, 0, 1], [0, 1, 0, 1]] {
        let invalid = [&plain[..plain.len() - 1], &invalid[..]].concat();
        assert!(LoanCommand::decode(&invalid).is_err(), "{invalid:?}");
    }
}

proptest! {
    #[test]
    fn rate_band_comparison_matches_exact_arithmetic(
        (rate, rate_over) in (0_u64..100_000, 1_u64..100_000),
        (bound, bound_over) in (0_u64..100_000, 1_u64..100_000),
        is_daily: bool,
        day_count in proptest::sample::select(DayCount::ALL.to_vec()),
    ) {
        let percent = |numerator, denominator| Percent::new(numerator, denominator).filter(|percent| !percent.exceeds_hundred());
        let (Some(percent), Some(max)) = (percent(rate, rate_over), percent(bound, bound_over)) else {
            return Ok(());
        };
        let (rate, rate_per) =
            if is_daily { (Rate::daily(percent), RateBasis::Annual) } else { (Rate::annual(percent), RateBasis::Daily) };
        let product = Product { rate: Band { min: None, max: Some(max) }, rate_per: Some(rate_per), ..microloan() };
        let exact = |percent: Percent, days: u64| {
            BigRational::new(percent.numerator().into(), percent.denominator().into()) * BigRational::from_integer(days.into())
        };
        let days = |is_by_day: bool| if is_by_day { day_count.year_days() } else { 1 };
        let is_above = exact(percent, days(is_daily)) > exact(max, days(!is_daily));
        prop_assert_eq!(product.is_rate_outside_band(rate, day_count, fen_book::Behaviour::NEWEST), is_above);
    }
}
