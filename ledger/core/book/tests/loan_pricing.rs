//! Dated rates and provisions, and other rules of behaviour version 7, against figures that were worked out by hand.
//! `LoanFixture` restores a checkpoint and audits it after every command.

use crate::world::{LoanFixture, date, microloan, opening, percent};
use fen_book::loan::control::Role;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::pricing::{FloatingRate, Repricing, SignedPercent};
use fen_book::loan::product::{Band, Product, SpecifiedTerms};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::reversal::reversal_id;
use fen_book::{Amount, Behaviour, TransferId};
use fen_terms::{Day, DayCount, Rate};

/// Returns a bank on 1 January 2026.
fn bank(product: &Product, behaviour: Behaviour) -> LoanFixture {
    let mut world = LoanFixture::new(product);
    world.book.set_behaviour_version(behaviour);
    world.day_end("2025-12-31");
    world
}

/// Returns a product without penalties, on which each point of a rate costs 1.00 a day on 36,000.00.
fn floating(reference: &str, from: &str) -> Product {
    let mut product = Product { penalty_multiple: None, ..microloan() };
    product.terms.day_count = Some(DayCount::Actual360);
    let (reference, from) = (SignedPercent::parse(reference).unwrap(), Day::parse(from).unwrap());
    product.pricing.floating_rate = Some(FloatingRate { reference, from, margin: Some(percent("2")) });
    product
}

/// Lends 36,000.00 in three instalments.
fn lend(world: &mut LoanFixture, on: &str, rate: Option<Rate>) -> LoanStatus {
    let terms = SpecifiedTerms { rate, periods: Some(3), ..SpecifiedTerms::default() };
    world.apply_action(on, LoanAction::Disburse(Box::new(Opening { terms, ..opening(3_600_000) })))
}

fn first_interest(world: &LoanFixture) -> i128 {
    world.view().rows[0].due.interest.get()
}

/// January has ten days at 4 + 2, five at -0.5 + 2, five at 7 + 2 and eleven at 4 + 2: 178.50.
#[test]
fn reference_rates_apply_by_date_in_any_order_of_entry() {
    let entries = [("-0.5", "2026-01-11"), ("7", "2026-01-16"), ("4", "2026-01-21")];
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0], [2, 0, 1]] {
        for days_closed in [["01"; 3], ["25"; 3], ["01", "22", "25"]] {
            let mut world = bank(&floating("4", "2026-01-01"), Behaviour::V7);
            assert_eq!(lend(&mut world, "2026-01-01", None), LoanStatus::Created);
            for ((reference, from), day) in order.map(|index| entries[index]).into_iter().zip(days_closed) {
                world.day_end(&format!("2026-01-{day}"));
                assert_eq!(world.put_product(&floating(reference, from)), ProductStatus::Created);
            }
            // The product's first file is registered again.
            world.put_product(&floating("4", "2026-01-01"));
            world.day_end("2026-01-31");
            assert_eq!(first_interest(&world), 17_850, "{order:?}, {days_closed:?}");
        }
    }
}

/// Twenty days at 4 + 2 and eleven at 6 + 2: 208.00.
#[test]
fn new_loan_starts_with_the_reference_of_its_own_date() {
    let mut world = bank(&floating("4", "2025-12-01"), Behaviour::V7);
    world.put_product(&floating("6", "2026-01-21"));
    assert_eq!(lend(&mut world, "2026-01-01", None), LoanStatus::Created);
    assert_eq!(world.view().rate.percent, percent("6"));
    world.day_end("2026-01-31");
    assert_eq!(first_interest(&world), 20_800);
    assert_eq!(
        lend(&mut world, "2026-02-01", None),
        LoanStatus::Created,
        "a further draw may repeat the terms"
    );
}

#[test]
fn loan_keeps_its_margin_while_the_reference_outweighs_it() {
    let mut world = bank(&floating("-3", "2026-01-01"), Behaviour::V7);
    lend(&mut world, "2026-01-01", None);
    world.put_product(&floating("1", "2026-01-22"));
    world.day_end("2026-01-31");
    assert_eq!(first_interest(&world), 3_000);
}

#[test]
fn existing_loan_follows_the_series_after_the_upgrade() {
    let mut world = bank(&floating("4", "2026-01-01"), Behaviour::V6);
    lend(&mut world, "2026-01-01", None);
    world.put_product(&floating("3", "2026-01-21"));
    world.book.set_behaviour_version(Behaviour::V7);
    world.put_product(&floating("7", "2026-01-11"));
    world.day_end("2026-01-31");
    assert_eq!(first_interest(&world), 6_000 + 9_000 + 5_500);
}

/// 0.05 % a day is billed for January. 36.5 % a year is 0.1 % a day, and applies to 24,000.00 for 28 days.
#[test]
fn late_rise_starts_on_the_last_due_date_in_the_basis_of_the_loan() {
    let mut world = bank(&microloan(), Behaviour::V7);
    lend(&mut world, "2026-01-01", Some(Rate::daily(percent("0.05"))));
    world.day_end("2026-01-31");
    assert_eq!(world.repay("2026-02-01", 1_255_800), LoanStatus::Created);
    world.day_end("2026-02-10");
    let mut product = microloan();
    let (rate, from) = (Rate::annual(percent("36.5")), Day::parse("2026-01-01").unwrap());
    product.pricing.repricing = Some(Repricing { rate, from });
    world.put_product(&product);
    world.day_end("2026-02-11");
    let view = world.view();
    assert_eq!([0, 1].map(|index| view.rows[index].due.interest.get()), [55_800, 67_200]);
    assert_eq!((view.standing.days_past_due, view.outstanding.penalties.get()), (0, 0));
}

#[test]
fn new_provision_rates_apply_to_existing_loans_at_day_end() {
    let provided_at = |rate, is_compact: bool| {
        let mut product = microloan();
        product.classes.provision = [percent(rate); 5];
        product.holidays = (!is_compact).then(Default::default);
        product
    };
    for is_compact in [true, false] {
        let mut world = bank(&provided_at("1", is_compact), Behaviour::V6);
        lend(&mut world, "2026-01-01", Some(Rate::annual(percent("12"))));
        world.put_product(&provided_at("2", is_compact));
        world.book.set_behaviour_version(Behaviour::V7);
        world.day_end("2026-01-01");
        assert_eq!(world.control_balance(Role::Provision), -36_000);
        for (rate, day, provision) in [("2.5", "2026-01-02", 90_000), ("1", "2026-01-03", 36_000)] {
            world.put_product(&provided_at(rate, is_compact));
            world.day_end(day);
            assert_eq!(world.control_balance(Role::Provision), -provision);
            assert_eq!(world.book.portfolio().products[0].open.provision.get(), provision);
            assert_eq!(world.book.loans().expanded_loan_count(), usize::from(!is_compact));
        }
    }
}

#[test]
fn rate_cap_without_a_basis_is_annual_from_one_percent() {
    for (max, daily, status) in [
        ("24", "12", LoanStatus::RateOutsideProduct),
        ("24", "0.07", LoanStatus::RateOutsideProduct),
        ("24", "0.06", LoanStatus::Created),
        ("0.05", "0.05", LoanStatus::Created),
    ] {
        let product = Product { rate: Band { min: None, max: Some(percent(max)) }, ..microloan() };
        let mut world = bank(&product, Behaviour::V7);
        assert_eq!(
            lend(&mut world, "2026-01-01", Some(Rate::daily(percent(daily)))),
            status,
            "{max}, {daily}"
        );
    }
}

/// Twenty days at 0.05 % on 36,000.00 cost 360.00, although half of it was prepaid and charged back.
#[test]
fn charged_back_principal_costs_as_much_as_if_it_had_not_been_paid() {
    let product =
        Product { prepayment: fen_book::loan::contract::Prepayment::SmallerInstalments, ..microloan() };
    let mut world = bank(&product, Behaviour::V7);
    lend(&mut world, "2026-01-01", Some(Rate::daily(percent("0.05"))));
    let (account_id, amount) = (fen_book::AccountId::ZERO, Amount::new(1_800_000));
    for action in [LoanAction::Prepay { account_id, amount }, LoanAction::Chargeback { account_id, amount }] {
        assert_eq!(world.apply_action("2026-01-01", action), LoanStatus::Created);
    }
    world.day_end("2026-01-20");
    assert_eq!(world.view().payoff.get(), 3_636_000);
}

#[test]
fn further_draw_needs_no_product() {
    let mut world = bank(&microloan(), Behaviour::V7);
    world.lend("2026-01-01", 100_000);
    let act = LoanAction::Disburse(Box::new(Opening { amount: Amount::new(5_000), ..Opening::default() }));
    let draw = LoanOperation { id: 9, loan_id: world.view().id, effective_on: date("2026-01-01"), act };
    assert_eq!([world.submit(draw.clone()), world.submit(draw)], [LoanStatus::Created, LoanStatus::Exists]);
    assert_eq!(world.control_balance(Role::Principal), 105_000);
}

#[test]
fn reversal_with_a_derived_id_succeeds_once_the_funds_are_there() {
    let mut world = bank(&microloan(), Behaviour::V7);
    world.lend("2026-01-01", 100_000);
    world.lend("2026-01-01", 100_000);
    let event_id = world.next_id;
    let (id, loan_id) = (reversal_id(TransferId::new(event_id)).get(), world.view().id);
    assert_eq!(world.repay("2026-01-01", 150_000), LoanStatus::Created);
    let reversal = LoanOperation {
        id,
        loan_id,
        effective_on: date("2026-01-01"),
        act: LoanAction::Reverse { event_id },
    };
    assert_eq!(world.submit(reversal.clone()), LoanStatus::ExceedsCredits);
    world.fund_anna(50_000);
    assert_eq!(world.submit(reversal), LoanStatus::Created);
}
