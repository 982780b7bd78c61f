//! Each day accrues interest exactly once, on that day's balance. 10,000.00 at 0.05 % per day accrues 5.00
//! per day. The loans are disbursed on 1 January and run for 151 days, until 1 June. Loans under earlier
//! behaviour versions keep their amounts. For randomized scenarios, see
//! `ledger/testing/model/accountant/by_day.py`.

use crate::world::{LoanFixture, date, microloan, percent};
use fen_book::loan::contract::{InterestOn, Prepayment};
use fen_book::loan::order::{LoanAction, Reschedule};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, Behaviour};
use fen_terms::Amortisation;

fn bullet_loan_product(interest_on: InterestOn) -> Product {
    let terms = SpecifiedTerms { amortisation: Some(Amortisation::Bullet), ..microloan().terms };
    Product { terms, interest_on, ..microloan() }
}

/// Applies `operations` on 11 January and returns the payoff amount on the day after `through`, under the
/// current and the previous behaviour version.
fn payoffs(product: &Product, operations: &[LoanAction], through: &str) -> [i128; 2] {
    [Behaviour::V5, Behaviour::V4].map(|behaviour| {
        let mut world = LoanFixture::new(product);
        world.book.set_behaviour_version(behaviour);
        assert_eq!(world.lend("2026-01-01", 1_000_000), LoanStatus::Created);
        world.day_end("2026-01-10");
        for operation in operations {
            assert_eq!(world.apply_action("2026-01-11", operation.clone()), LoanStatus::Created);
        }
        world.day_end(through);
        world.view().payoff.get()
    })
}

fn repay(amount: u128) -> LoanAction {
    LoanAction::Repay { account_id: AccountId::ZERO, amount: Amount::new(amount), in_advance: None }
}

fn prepay(amount: u128) -> LoanAction {
    LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(amount) }
}

/// The repayment covers 50.00 of interest and 4,000.00 of principal. The remaining 6,000.00 accrues 3.00 per
/// day for 141 days.
#[test]
fn partly_repaid_bullet_accrues_on_the_remainder() {
    let payoffs = payoffs(&bullet_loan_product(InterestOn::Balance), &[repay(405_000)], "2026-05-31");
    assert_eq!(payoffs, [642_300, 670_500]);
}

/// Ten days at 5.00, and 141 at 10.00.
#[test]
fn bullet_rate_change_applies_from_its_date() {
    let doubled = LoanAction::Reschedule(Reschedule { rate: Some(percent("0.1")), ..Reschedule::default() });
    assert_eq!(
        payoffs(&bullet_loan_product(InterestOn::Schedule), &[doubled], "2026-05-31"),
        [1_146_000, 1_151_000]
    );
}

#[test]
fn extended_bullet_accrues_until_the_new_due_date() {
    let shift = Some((date("2026-06-01"), date("2026-06-11")));
    let later = LoanAction::Reschedule(Reschedule { shift, ..Reschedule::default() });
    assert_eq!(
        payoffs(&bullet_loan_product(InterestOn::Schedule), &[later], "2026-06-10"),
        [1_080_500, 1_075_500]
    );
}

/// 755.00 of interest, then ten days at 1.5 times the rate.
#[test]
fn full_penalty_rate_applies_after_the_last_instalment() {
    assert_eq!(payoffs(&bullet_loan_product(InterestOn::Balance), &[], "2026-06-10"), [1_083_000, 1_078_000]);
}

/// After twenty days, 100.00 of interest has accrued, of which 30.00 was paid.
#[test]
fn prepayment_below_accrued_interest_is_not_billed_again() {
    let product = Product { prepayment: Prepayment::SmallerInstalments, ..microloan() };
    assert_eq!(payoffs(&product, &[prepay(3_000)], "2026-01-20"), [1_007_000, 1_010_000]);
}

/// The repayment covers 50.00 of interest and 1,000.00 of principal, and the prepayment another 3,000.00. The
/// rest accrues 3.00 per day for ten days.
#[test]
fn interest_paid_before_prepayment_does_not_cover_later_days() {
    let product = Product {
        interest_on: InterestOn::Balance,
        prepayment: Prepayment::SmallerInstalments,
        ..microloan()
    };
    assert_eq!(payoffs(&product, &[repay(105_000), prepay(300_000)], "2026-01-20"), [603_000, 600_000]);
}
