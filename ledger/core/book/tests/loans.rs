//! Tests loans in the book: the postings of each event, the order of rejections, and that loans and control
//! accounts agree after every command.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::agreement::command::AgreementAction;
use fen_book::customer::{CustomerRecord, CustomerState};
use fen_book::loan::control::Role;
use fen_book::loan::event::ChargeKind;
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Funder, LendingLimits};
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, LoanNumber};
use fen_terms::Day;
use world::{ANNA, BOB, LoanFixture, date, microloan, opening, percent};

#[test]
fn microloan_runs_from_disbursement_to_final_instalment() {
    let mut world = LoanFixture::new(&microloan());
    assert_eq!(world.lend("2018-09-11", 1_000_000), LoanStatus::Created);
    assert_eq!(world.debit_balance(ANNA), -1_000_000);
    assert_eq!(world.control_balance(Role::Principal), 1_000_000);
    assert_eq!(world.day_end("2018-10-10"), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::InterestReceivable), 15_000, "interest is billed on the due date");
    assert_eq!(world.control_balance(Role::InterestIncome), -15_000);
    assert_eq!(world.repay("2018-10-11", 215_000), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::InterestReceivable), 0);
    assert_eq!(world.control_balance(Role::Principal), 800_000);
    assert_eq!(world.repay("2018-10-11", 1_000_000), LoanStatus::ExceedsCredits);
    for (through, on, amount) in [
        ("2018-11-10", "2018-11-11", 212_400),
        ("2018-12-10", "2018-12-11", 209_000),
        ("2019-01-10", "2019-01-11", 206_200),
    ] {
        assert_eq!(world.day_end(through), LoanStatus::Created);
        assert_eq!(world.repay(on, amount), LoanStatus::Created);
    }
    assert_eq!(world.day_end("2019-02-10"), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::InterestIncome), -45_700);
    assert_eq!(
        world.repay("2019-02-11", 203_100),
        LoanStatus::ExceedsCredits,
        "the borrower's account has no funds for the interest"
    );
}

#[test]
fn arrears_reclassify_the_loan_and_suspend_income() {
    let mut product = microloan();
    product.classes.provision = ["1", "3", "30", "60", "100"].map(percent);
    let mut world = LoanFixture::new(&product);
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.control_balance(Role::Provision), -10_000);
    world.day_end("2018-10-11");
    assert_eq!(world.control_balance(Role::Provision), -30_000, "one day late is special mention");
    assert_eq!(world.control_balance(Role::PenaltyIncome), -150, "one day of 2,000 yuan at 0.075 %");
    world.day_end("2019-01-07");
    assert_eq!(world.control_balance(Role::Suspense), 0, "eighty-nine days late");
    world.day_end("2019-01-08");
    assert_ne!(world.control_balance(Role::Suspense), 0, "ninety days late");
    assert_eq!(world.control_balance(Role::Provision), -30_000, "still special mention");
    world.day_end("2019-01-09");
    assert_eq!(world.control_balance(Role::Provision), -300_000);
    assert_eq!(world.control_balance(Role::InterestIncome), 0);
    let suspended =
        world.control_balance(Role::InterestReceivable) + world.control_balance(Role::PenaltyReceivable);
    assert_eq!(world.control_balance(Role::Suspense), -suspended);
    assert_eq!(world.repay("2019-01-10", 1_000_000), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Suspense), 0);
    assert_eq!(
        world.control_balance(Role::Provision),
        -((world.control_balance(Role::Principal) + 99) / 100)
    );
}

#[test]
fn backdated_repayment_equals_timely_repayment() {
    let control_balances = |late: bool| {
        let mut world = LoanFixture::new(&microloan());
        world.lend("2018-09-11", 1_000_000);
        if !late {
            world.day_end("2018-10-10");
            world.repay("2018-10-11", 215_000);
        }
        world.day_end("2018-12-20");
        if late {
            assert_ne!(world.control_balance(Role::PenaltyIncome), 0);
            world.repay("2018-10-11", 215_000);
        }
        Role::ALL.iter().map(|role| world.control_balance(*role)).collect::<Vec<_>>()
    };
    assert_eq!(control_balances(true), control_balances(false));
}

#[test]
fn reversal_restores_all_balances() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-10-20");
    let before: Vec<i128> = Role::ALL.iter().map(|role| world.control_balance(*role)).collect();
    world.repay("2018-10-11", 300_000);
    let repayment_id = world.next_id;
    assert_ne!(world.debit_balance(ANNA), -1_000_000);
    assert_eq!(
        world.apply_action("2018-10-21", LoanAction::Reverse { event_id: repayment_id }),
        LoanStatus::Created
    );
    let reversal_id = world.next_id;
    assert_eq!(world.debit_balance(ANNA), -1_000_000);
    assert_eq!(before, Role::ALL.iter().map(|role| world.control_balance(*role)).collect::<Vec<_>>());
    let second_reversal = LoanAction::Reverse { event_id: repayment_id };
    assert_eq!(world.apply_action("2018-10-21", second_reversal), LoanStatus::EventAlreadyReversed);
    let reversal_of_reversal = LoanAction::Reverse { event_id: reversal_id };
    assert_eq!(world.apply_action("2018-10-21", reversal_of_reversal), LoanStatus::EventNotReversible);
}

#[test]
fn recovery_is_capped_at_the_written_off_amount() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-10-10");
    assert_eq!(world.apply_action("2018-10-11", LoanAction::WriteOff), LoanStatus::Created);
    assert_eq!(
        world.control_balance(Role::WrittenOff),
        1_015_000,
        "principal, and the interest billed so far"
    );
    assert_eq!(world.control_balance(Role::Principal), 0);
    assert_eq!(world.repay("2018-10-11", 1), LoanStatus::LoanWrittenOff);
    let recover = |amount| LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(amount) };
    assert_eq!(world.apply_action("2018-10-11", recover(5_000_000)), LoanStatus::ExceedsWrittenOff);
    assert_eq!(world.apply_action("2018-10-11", recover(40_000)), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Recovery), -40_000);
}

#[test]
fn repayment_after_charge_off_is_a_recovery() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-10-10");
    assert_eq!(world.apply_action("2018-10-11", LoanAction::ChargeOff), LoanStatus::Created);
    assert_eq!(world.apply_action("2018-10-11", LoanAction::ChargeOff), LoanStatus::LoanAlreadyChargedOff);
    assert_eq!(
        (world.control_balance(Role::WrittenOff), world.control_balance(Role::InterestIncome)),
        (1_000_000, 0)
    );
    assert_eq!(world.repay("2018-10-11", 215_000), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Recovery), -215_000);
    world.day_end("2018-11-20");
    assert_eq!(
        world.control_balance(Role::InterestReceivable),
        0,
        "no interest is recognised after the charge-off"
    );
}

#[test]
fn charges_waivers_overpayment_and_refund() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    let fee =
        LoanAction::Charge { kind: ChargeKind::Fee, amount: Amount::new(500), due_on: date("2018-09-20") };
    assert_eq!(world.apply_action("2018-09-11", fee), LoanStatus::Created);
    let fee = world.next_id;
    assert_eq!(
        (world.control_balance(Role::FeeReceivable), world.control_balance(Role::FeeIncome)),
        (500, -500)
    );
    assert_eq!(
        world.apply_action("2018-09-11", LoanAction::Waive { event_id: fee, forgive: None }),
        LoanStatus::Created
    );
    assert_eq!((world.control_balance(Role::FeeReceivable), world.control_balance(Role::Waived)), (0, 500));
    assert_eq!(
        world.apply_action("2018-09-11", LoanAction::Waive { event_id: fee, forgive: None }),
        LoanStatus::ChargeAlreadyPaid
    );
    assert_eq!(
        world.apply_action("2018-09-11", LoanAction::Waive { event_id: 3, forgive: None }),
        LoanStatus::EventNotFound
    );
    let settle = LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(1_000_000) };
    assert_eq!(world.apply_action("2018-09-11", settle), LoanStatus::Created);
    assert_eq!((world.control_balance(Role::Principal), world.control_balance(Role::Overpaid)), (0, 0));
    assert_eq!(world.repay("2018-09-11", 1), LoanStatus::LoanClosed);
    let refund = |amount| LoanAction::Refund { account_id: AccountId::ZERO, amount: Amount::new(amount) };
    assert_eq!(world.apply_action("2018-09-11", refund(1)), LoanStatus::LoanClosed);
}

#[test]
fn retry_with_same_id_is_idempotent() {
    let mut world = LoanFixture::new(&microloan());
    let action = LoanAction::Disburse(Box::new(opening(1_000_000)));
    let order =
        LoanOperation { id: 9, loan_id: LoanNumber(1), effective_on: date("2018-09-11"), act: action };
    assert_eq!(world.submit(order.clone()), LoanStatus::Created);
    assert_eq!(world.submit(order.clone()), LoanStatus::Exists);
    let other = LoanOperation { loan_id: LoanNumber(2), ..order };
    assert_eq!(world.submit(other), LoanStatus::ExistsWithDifferentLoanId);
    assert_eq!(world.repay("2018-09-11", 2_000_000), LoanStatus::ExceedsCredits);
    world.next_id -= 1;
    assert_eq!(world.repay("2018-09-11", 1_000), LoanStatus::IdAlreadyFailed, "a rejected id stays rejected");
    assert_eq!(world.control_balance(Role::Principal), 1_000_000);
}

#[test]
fn limits_are_enforced_at_disbursement() {
    let mut product = microloan();
    product.limits = LendingLimits {
        borrowers: Some(1),
        exposure: Some(Money::new(1_500_000)),
        exposure_per_borrower: Some(Money::new(1_200_000)),
        regions: vec![],
        ends_on: Some(Day::parse("2018-12-31").unwrap()),
    };
    let mut world = LoanFixture::new(&product);
    let lend = |world: &mut LoanFixture, loan_id: u128, account_id: AccountId, amount: u128| {
        world.next_id += 1;
        let opening = Opening { account_id, ..opening(amount) };
        let action = LoanAction::Disburse(Box::new(opening));
        world.submit(LoanOperation {
            id: world.next_id,
            loan_id: LoanNumber(loan_id),
            effective_on: date("2018-09-11"),
            act: action,
        })
    };
    assert_eq!(lend(&mut world, 1, ANNA, 1_000), LoanStatus::AmountBelowProductMinimum);
    assert_eq!(lend(&mut world, 1, ANNA, 40_000_000), LoanStatus::AmountAboveProductMaximum);
    assert_eq!(lend(&mut world, 1, ANNA, 1_600_000), LoanStatus::ExceedsExposure);
    assert_eq!(lend(&mut world, 1, ANNA, 1_300_000), LoanStatus::ExceedsExposurePerBorrower);
    assert_eq!(lend(&mut world, 1, ANNA, 1_000_000), LoanStatus::Created);
    assert_eq!(lend(&mut world, 2, BOB, 100_000), LoanStatus::ExceedsBorrowers);
    product.is_stopped = true;
    assert_eq!(world.put_product(&product), ProductStatus::Created);
    assert_eq!(world.put_product(&product), ProductStatus::Exists);
    assert_eq!(lend(&mut world, 3, ANNA, 100_000), LoanStatus::ProductStopped);
}

#[test]
fn customer_record_and_closed_period_reject_loan_events() {
    let mut world = LoanFixture::new(&microloan());
    let lend = |world: &mut LoanFixture, on: &str, loan_id: u128, amount: u128| {
        world.next_id += 1;
        let action = LoanAction::Disburse(Box::new(opening(amount)));
        world.submit(LoanOperation {
            id: world.next_id,
            loan_id: LoanNumber(loan_id),
            effective_on: date(on),
            act: action,
        })
    };
    assert_eq!(lend(&mut world, "2018-09-11", 1, 1_000_000), LoanStatus::Created);
    let record = |state| CustomerRecord {
        state,
        level: 1,
        ledger: world::CNY,
        day_max: None,
        year_max: None,
        balance_max: None,
        owed_max: Some(Amount::new(1_100_000)),
        shares_facts: false,
        reference: 0,
    };
    world.apply_agreement(AgreementAction::SetCustomer(Box::new(record(CustomerState::Active))));
    assert_eq!(lend(&mut world, "2018-09-11", 2, 100_001), LoanStatus::ExceedsCustomerOwedMax);
    assert_eq!(lend(&mut world, "2018-09-11", 2, 100_000), LoanStatus::Created);
    world.apply_agreement(AgreementAction::SetCustomer(Box::new(record(CustomerState::Blocked))));
    assert_eq!(lend(&mut world, "2018-09-11", 3, 100_000), LoanStatus::CustomerMayNotBorrow);
    assert_eq!(world.day_end("2018-10-01"), LoanStatus::Created);
    world.apply_agreement(AgreementAction::ClosePeriod {
        through: Day::parse("2018-09-30").unwrap(),
        valuation: fen_book::voucher::PositionValuation::Unchecked,
    });
    assert_eq!(world.repay("2018-09-30", 1_000), LoanStatus::PeriodIsClosed);
    assert_eq!(world.repay("2018-10-01", 1_000), LoanStatus::Created);
}

#[test]
fn credit_line_can_be_redrawn() {
    let mut world = LoanFixture::new(&microloan());
    assert_eq!(
        world.apply_action("2018-09-11", LoanAction::OpenLine(Box::new(opening(1_000_000)))),
        LoanStatus::Created
    );
    assert_eq!(world.repay("2018-09-11", 1), LoanStatus::EventMustNotPrecedeDisbursement);
    assert_eq!(world.lend("2018-09-11", 600_000), LoanStatus::Created);
    assert_eq!(world.lend("2018-09-12", 100_000), LoanStatus::EffectiveOnMustNotFollowBusinessDate);
    assert_eq!(world.lend("2018-09-11", 500_000), LoanStatus::ExceedsLine);
    assert_eq!(world.repay("2018-09-11", 200_000), LoanStatus::Created);
    assert_eq!(world.lend("2018-09-11", 500_000), LoanStatus::Created);
    assert_eq!(
        world.control_balance(Role::Principal),
        916_440,
        "16,440 of the repayment was interest in advance"
    );
}

#[test]
fn funder_shares_are_exact_to_the_minor_unit() {
    let mut product = microloan();
    product.funders = vec![Funder { id: 1, share: percent("33.33") }, Funder { id: 2, share: percent("20") }];
    let mut world = LoanFixture::new(&product);
    world.lend("2018-09-11", 1_000_001);
    assert_eq!(world.control_balance(Role::Funder0), 333_300);
    assert_eq!(world.control_balance(Role::Funder1), 200_000);
    assert_eq!(world.control_balance(Role::Principal), 466_701, "the bank takes the rounding remainder");
    world.day_end("2018-10-10");
    world.repay("2018-10-11", 215_000);
    let total_principal = world.control_balance(Role::Principal)
        + world.control_balance(Role::Funder0)
        + world.control_balance(Role::Funder1);
    assert_eq!(total_principal, 800_001 - 7_999, "less the funders' interest, 33.33 % and 20 % of 15,000");
}

#[test]
fn day_end_is_idempotent_and_auto_debits() {
    let mut product = microloan();
    product.collects = true;
    let mut world = LoanFixture::new(&product);
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.day_end("2018-10-11"), LoanStatus::Created);
    assert_eq!(world.debit_balance(ANNA), -785_000, "collected on the due date");
    assert_eq!(world.control_balance(Role::PenaltyIncome), 0);
    assert_eq!(world.day_end("2018-10-11"), LoanStatus::DayAlreadyClosed);
    assert_eq!(world.book.loans().business_date(), Some(date("2018-10-12")));
    assert_eq!(world.lend("2018-10-13", 100_000), LoanStatus::EffectiveOnMustNotFollowBusinessDate);
}
