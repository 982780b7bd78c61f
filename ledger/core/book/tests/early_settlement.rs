//! Tests what an early settlement bills when part of the interest is already paid, and that instalments keep
//! their paid amounts when the schedule changes.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::loan::allocation::InAdvance;
use fen_book::loan::contract::Prepayment;
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::loan::order::LoanAction;
use fen_book::loan::product::Product;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount};
use world::{LoanFixture, microloan};

fn prepay(amount: u128) -> LoanAction {
    LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(amount) }
}

#[test]
fn prepaid_interest_counts_towards_settlement() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-09-20");
    // A third of the first month's interest, which is 500 a day.
    assert_eq!(world.repay("2018-09-21", 5_000), LoanStatus::Created);
    world.day_end("2018-09-30");
    assert_eq!(
        world.view().payoff,
        Money::new(1_005_000),
        "twenty days accrue 10,000, half of which is paid"
    );
    world.fund_anna(10_000);
    assert_eq!(world.apply_action("2018-10-01", prepay(1_005_000)), LoanStatus::Created);
    let interest: Vec<i128> = world.view().rows.iter().map(|row| row.due.interest.get()).collect();
    assert_eq!(interest, [10_000, 0, 0, 0, 0]);
    assert_eq!(world.control_balance(Role::InterestIncome), -10_000);
    assert_eq!(world.control_balance(Role::Principal), 0);
}

#[test]
fn instalment_keeps_paid_amount_when_schedule_changes() {
    // 605,000 remains outstanding, and 146,900 of the last instalment is already paid. If the new schedule
    // assigns it less than that, the last open instalments are reduced by the difference.
    for (prepayment, expected) in [
        (Prepayment::ShortenTerm, [395_000, 200_000, 200_000, 58_100, 0, 146_900]),
        (Prepayment::SmallerInstalments, [395_000, 121_000, 121_000, 121_000, 95_100, 146_900]),
    ] {
        let mut world = LoanFixture::new(&Product { prepayment, ..microloan() });
        world.lend("2018-09-11", 1_000_000);
        world.day_end("2018-09-20");
        let in_advance = Some(InAdvance::LastInstalments);
        let repayment =
            LoanAction::Repay { account_id: AccountId::ZERO, amount: Amount::new(150_000), in_advance };
        assert_eq!(world.apply_action("2018-09-21", repayment), LoanStatus::Created);
        assert_eq!(world.apply_action("2018-09-21", prepay(400_000)), LoanStatus::Created);
        let principal: Vec<i128> = world.view().rows.iter().map(|row| row.due.principal.get()).collect();
        assert_eq!(principal, expected, "{prepayment:?}");
        assert!(world.view().rows.iter().all(|row| row.due.principal >= row.paid.principal));
    }
}
