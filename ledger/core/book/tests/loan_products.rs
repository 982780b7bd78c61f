//! Products: what their bands mean, and what they are as bytes.

#![allow(clippy::unwrap_used, reason = "a panic in a test is the report")]

use crate::world;

use fen_book::loan::command::LoanCommand;
use fen_book::loan::contract::InterestOn;
use fen_book::loan::holidays::Holidays;
use fen_book::loan::order::LoanAct;
use fen_book::loan::product::{Band, Product, StatedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_terms::{Day, DayCount, Percent, Rate, RateBasis};
use num_rational::BigRational;
use proptest::prelude::*;
use std::sync::Arc;
use world::{World, microloan, opening, percent};

fn lend(product: &Product, rate: Rate) -> LoanStatus {
    let mut opening = opening(100_000);
    opening.terms.rate = Some(rate);
    World::new(product).act("2026-03-02", LoanAct::Disburse(Box::new(opening)))
}

fn banded(min: &str, max: &str, rate_per: Option<RateBasis>) -> Product {
    Product { rate: Band { min: Some(percent(min)), max: Some(percent(max)) }, rate_per, ..microloan() }
}

#[test]
fn a_band_holds_for_rates_by_the_year_and_by_the_day_alike() {
    let by_year = banded("4", "24", Some(RateBasis::Annual));
    for (rate, status) in [
        (Rate::annual(percent("24")), LoanStatus::Created),
        (Rate::annual(percent("24.01")), LoanStatus::RateOutsideProduct),
        (Rate::daily(percent("12")), LoanStatus::RateOutsideProduct),
        // 24 % over 365 days, and the next figure above it.
        (Rate::daily(Percent::new(24, 365).unwrap()), LoanStatus::Created),
        (Rate::daily(percent("0.0657534246576")), LoanStatus::RateOutsideProduct),
        (Rate::daily(percent("0.01")), LoanStatus::RateOutsideProduct),
    ] {
        assert_eq!(lend(&by_year, rate), status, "{rate:?}");
    }
    let by_day = banded("0.02", "0.05", Some(RateBasis::Daily));
    assert_eq!(lend(&by_day, Rate::annual(percent("0.05"))), LoanStatus::RateOutsideProduct);
    assert_eq!(lend(&by_day, Rate::annual(percent("18.25"))), LoanStatus::Created);
    assert_eq!(lend(&by_day, Rate::annual(percent("18.26"))), LoanStatus::RateOutsideProduct);
}

#[test]
fn a_loan_has_as_many_instalments_as_its_product_allows() {
    let product = Product { periods: Band { min: Some(3), max: Some(12) }, ..microloan() };
    for (periods, status) in [
        (2, LoanStatus::PeriodsOutsideProduct),
        (3, LoanStatus::Created),
        (12, LoanStatus::Created),
        (13, LoanStatus::PeriodsOutsideProduct),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = Some(periods);
        let lent = World::new(&product).act("2026-03-02", LoanAct::Disburse(Box::new(opening)));
        assert_eq!(lent, status, "{periods} instalments");
    }
}

/// Loans that run as most do are kept in few bytes; one that asks for more is folded from its events each time.
#[test]
fn a_loan_that_asks_for_more_is_folded() {
    let days_off = Holidays { days_off: vec![Day::parse("2026-10-01").unwrap()], ..Holidays::default() };
    for (product, folded) in [
        (microloan(), 0),
        (Product { holidays: Some(Arc::new(days_off)), ..microloan() }, 1),
        (Product { interest_on: InterestOn::Balance, ..microloan() }, 1),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = Some(6);
        let mut world = World::new(&product);
        assert_eq!(world.act("2026-03-02", LoanAct::Disburse(Box::new(opening))), LoanStatus::Created);
        assert_eq!(world.book.loans().folded_count(), folded);
    }
}

#[test]
fn a_count_that_the_product_fixes_is_no_loans_to_state() {
    let fixed = StatedTerms { periods: Some(6), ..microloan().terms };
    let product = Product { terms: fixed, ..microloan() };
    for (periods, status) in [
        (None, LoanStatus::Created),
        (Some(6), LoanStatus::Created),
        (Some(9), LoanStatus::TermFixedByProduct),
    ] {
        let mut opening = opening(100_000);
        opening.terms.periods = periods;
        let lent = World::new(&product).act("2026-03-02", LoanAct::Disburse(Box::new(opening)));
        assert_eq!(lent, status, "{periods:?} instalments");
    }
}

#[test]
fn without_its_meaning_a_band_is_held_against_the_bare_figure_as_released() {
    let bare = banded("4", "24", None);
    assert_eq!(lend(&bare, Rate::daily(percent("12"))), LoanStatus::Created);
    assert_eq!(lend(&bare, Rate::annual(percent("3"))), LoanStatus::RateOutsideProduct);
}

#[test]
fn a_rate_that_a_product_fixes_must_lie_in_its_band_by_the_same_measure() {
    let terms = StatedTerms {
        rate: Some(Rate::daily(percent("0.05"))),
        day_count: Some(DayCount::Actual360),
        ..microloan().terms
    };
    let of = |max: &str| Product { terms: terms.clone(), ..banded("4", max, Some(RateBasis::Annual)) };
    assert_eq!(of("18").first_contradiction(), None, "360 days at 0.05 %");
    assert_eq!(of("17.99").first_contradiction(), Some(ProductStatus::RateOutsideBand));
}

fn bytes(product: &Product) -> Vec<u8> {
    LoanCommand::PutProduct(Box::new(product.clone())).encode()
}

#[test]
fn a_product_without_later_fields_has_the_bytes_of_the_first_release() {
    let plain = bytes(&banded("4", "24", None));
    assert_eq!(plain.last(), Some(&0), "the last field of the first release: whether it collects in full");
    let in_full = Product { collects_in_full: true, ..banded("4", "24", None) };
    assert_eq!(bytes(&in_full).last(), Some(&1));
    let stated = bytes(&banded("4", "24", Some(RateBasis::Annual)));
    assert_eq!(stated[..plain.len() - 1], plain[..plain.len() - 1]);
    assert_eq!(stated[plain.len() - 1..], [2, 1, 0, 1], "later fields follow: this one, by the year");
    for wrong in [[2, 0, 0, 1], [2, 1, 0, 9], [4, 1, 0, 1], [0, 1, 0, 1]] {
        let wrong = [&plain[..plain.len() - 1], &wrong[..]].concat();
        assert!(LoanCommand::decode(&wrong).is_err(), "{wrong:?}");
    }
}

proptest! {
    #[test]
    fn bands_compare_exactly(
        (rate, rate_over) in (0_u64..100_000, 1_u64..100_000),
        (bound, bound_over) in (0_u64..100_000, 1_u64..100_000),
        is_daily: bool,
        day_count in proptest::sample::select(DayCount::ALL.to_vec()),
    ) {
        let percent = |above, below| Percent::new(above, below).filter(|percent| !percent.exceeds_hundred());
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
        prop_assert_eq!(product.is_outside_band(rate, day_count), is_above);
    }
}
