//! Guarantees, collateral and groups, on takings loans and on ordinary loans.

use super::bank::{Bank, CASH, PRODUCT, percent, product, square_loans_example_terms};
use fen_book::home::{Home, SLOTS, ShardSplitSide, Slots, home};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::Role;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::microfinance::{CollateralKind, MicrofinanceAction as Action, ProvisionCoverPolicy};
use fen_book::{AccountId, Amount, BusinessDate, Command, LoanNumber, ProductNumber, Reply};
use fen_terms::{Period, PeriodUnit, Rate};

const ANNA: u128 = 2;
const BO: u128 = 3;
const CHEN: u128 = 4;
const LOAN: u128 = 100;

pub(super) fn loan_event(bank: &mut Bank, loan_id: u128, act: LoanAction) -> &'static str {
    let order = LoanOperation {
        id: bank.next_id(),
        loan_id: LoanNumber(loan_id),
        effective_on: BusinessDate::default(),
        act,
    };
    let reply = bank.apply(&Command::Loans(&LoanCommand::Orders(vec![order]).encode()));
    let Reply::Loans(LoanReply::Orders(outcomes)) = reply else { panic!("unexpected reply") };
    outcomes[0].status.name()
}

/// Disburses 10,000.00 without interest, due in ten parts every 30 days.
pub(super) fn disburse_ordinary(bank: &mut Bank, account: u128, loan_id: u128) -> &'static str {
    let period = Some(Period { unit: PeriodUnit::Day, every: 30 });
    let rate = Some(Rate::annual(percent("0")));
    let opening = Opening {
        product_id: ProductNumber(PRODUCT),
        account_id: AccountId::new(account),
        amount: Amount::new(1_000_000),
        terms: SpecifiedTerms { rate, periods: Some(10), period, ..SpecifiedTerms::default() },
        ..Opening::default()
    };
    loan_event(bank, loan_id, LoanAction::Disburse(Box::new(opening)))
}

fn guarantee(guarantor: u128, amount: u128) -> Action {
    Action::AddGuarantee {
        loan_id: LoanNumber(LOAN),
        guarantor: AccountId::new(guarantor),
        amount: Amount::new(amount),
    }
}

fn call_guarantee_action(id: u128) -> Action {
    Action::CallGuarantee { id, loan_id: LoanNumber(LOAN), guarantor: AccountId::new(BO) }
}

fn put_collateral_action(amount: u128) -> Action {
    Action::PutCollateral { collateral_id: 7, kind: CollateralKind::Vehicle, value: Amount::new(amount) }
}

fn pledge(loan_id: u128, amount: u128) -> Action {
    Action::PledgeCollateral {
        loan_id: LoanNumber(loan_id),
        owner: AccountId::new(ANNA),
        collateral_id: 7,
        amount: Amount::new(amount),
    }
}

pub(super) fn set_cover_policy_action() -> Action {
    let policy = ProvisionCoverPolicy {
        guarantee_weight: percent("100"),
        collateral: percent("50"),
        group: percent("20"),
    };
    Action::SetCoverPolicy { product_id: ProductNumber(PRODUCT), policy }
}

/// Closes a day and returns the provision.
fn close_day_and_get_provision(bank: &mut Bank) -> i128 {
    bank.close_days(1);
    bank.restart();
    bank.check();
    bank.check_timestamps();
    -bank.control_account_balance(Role::Provision)
}

#[test]
fn guarantee_of_an_ordinary_loan_shrinks_is_called_and_survives_a_write_off() {
    let mut bank = Bank::new(product(), [ANNA, BO]);
    bank.pay(CASH, BO, 500_000);
    assert_eq!(disburse_ordinary(&mut bank, ANNA, LOAN), "created");
    assert_eq!(bank.disburse(BO, LOAN, square_loans_example_terms()), "loan_exists");
    for (action, status) in [
        (guarantee(9, 400_000), "guarantor_not_found"),
        (guarantee(ANNA, 400_000), "guarantor_is_the_borrower"),
        (guarantee(BO, 500_001), "exceeds_free_funds"),
        (guarantee(BO, 400_000), "created"),
        (guarantee(BO, 400_000), "exists"),
        (call_guarantee_action(1), "nothing_overdue"),
    ] {
        assert_eq!(bank.submit(ANNA, action), status);
    }
    let withdrawal = bank.transfer(BO, CASH, 100_001);
    assert_eq!(bank.post(&[withdrawal]), ["exceeds_holds"]);
    assert_eq!(close_day_and_get_provision(&mut bank), 10_000);
    assert_eq!(bank.submit(0, set_cover_policy_action()), "created");
    assert_eq!(close_day_and_get_provision(&mut bank), 6_000, "1 % of the 6,000.00 that is not held");

    let repayment =
        LoanAction::Repay { account_id: AccountId::ZERO, amount: Amount::new(100_000), in_advance: None };
    assert_eq!(loan_event(&mut bank, LOAN, repayment), "created");
    assert_eq!(bank.held(BO), 360_000);
    bank.close_days(58);
    assert_eq!(close_day_and_get_provision(&mut bank), 27_000, "5 % of 9,000.00 less 3,600.00");
    assert_eq!(
        [call_guarantee_action(1), call_guarantee_action(2), call_guarantee_action(2)]
            .map(|call| bank.submit(ANNA, call)),
        ["id_already_failed", "created", "exists"]
    );
    assert_eq!((bank.balance(BO), bank.held(BO)), (400_000, 260_000));
    assert_eq!(
        bank.control_account_balance(Role::Provision),
        -4_800,
        "the relief stays at 40 % of the provision until day-end"
    );
    bank.check();

    assert_eq!(loan_event(&mut bank, LOAN, LoanAction::WriteOff), "created");
    assert_eq!((close_day_and_get_provision(&mut bank), bank.held(BO)), (0, 260_000));
    assert_eq!(bank.submit(ANNA, call_guarantee_action(3)), "created");
    assert_eq!(
        (bank.balance(BO), bank.held(BO), bank.control_account_balance(Role::Recovery)),
        (140_000, 0, -260_000)
    );
    assert_eq!(bank.submit(ANNA, call_guarantee_action(4)), "nothing_to_call");
}

#[test]
fn one_collateral_item_covers_several_loans_up_to_its_value() {
    let mut bank = Bank::new(product(), [ANNA, BO]);
    assert_eq!(
        [disburse_ordinary(&mut bank, ANNA, LOAN), bank.disburse(BO, 101, square_loans_example_terms())],
        ["created"; 2]
    );
    assert_eq!(disburse_ordinary(&mut bank, ANNA, 101), "loan_exists");
    for (account, action, status) in [
        (0, set_cover_policy_action(), "created"),
        (ANNA, pledge(LOAN, 600_000), "collateral_not_found"),
        (ANNA, put_collateral_action(800_000), "created"),
        (ANNA, pledge(LOAN, 600_000), "created"),
        (BO, pledge(101, 200_001), "collateral_over_pledged"),
        (BO, pledge(101, 200_000), "created"),
    ] {
        assert_eq!(bank.submit(account, action), status);
    }
    assert_eq!(close_day_and_get_provision(&mut bank), 16_000, "1 % of 20,000.00 less half of 8,000.00");
    assert_eq!(bank.submit(ANNA, put_collateral_action(400_000)), "created");
    assert_eq!(
        [LOAN, 101].map(|id| bank.book.loan_security(LoanNumber(id)).unwrap().secured_amount.get()),
        [300_000, 100_000]
    );
    assert_eq!(close_day_and_get_provision(&mut bank), 18_000);
    bank.pay(CASH, BO, 10_000_000);
    assert_eq!(
        close_day_and_get_provision(&mut bank),
        8_000,
        "the repaid loan leaves the entire value to the other"
    );
    let release = Action::ReleaseCollateral {
        loan_id: LoanNumber(LOAN),
        owner: AccountId::new(ANNA),
        collateral_id: 7,
    };
    assert_eq!(
        [release.clone(), release].map(|action| bank.submit(ANNA, action)),
        ["created", "pledge_not_found"]
    );
    assert_eq!(close_day_and_get_provision(&mut bank), 10_000);
}

#[test]
fn group_pays_arrears_in_equal_parts_as_far_as_balances_allow() {
    let mut bank = Bank::new(product(), [ANNA, BO, CHEN, 5]);
    let group = |members: &[u128]| Action::SetGroup {
        members: members.iter().copied().map(AccountId::new).collect(),
    };
    for (account, amount) in [(BO, 10_000), (CHEN, 100_000), (5, 100_000)] {
        bank.pay(CASH, account, amount);
    }
    assert_eq!(
        [disburse_ordinary(&mut bank, ANNA, LOAN), disburse_ordinary(&mut bank, 5, 101)],
        ["created"; 2]
    );
    for (account, action, status) in [
        (0, set_cover_policy_action(), "created"),
        (ANNA, Action::SecureByGroup { loan_id: LoanNumber(LOAN) }, "group_not_found"),
        (BO, group(&[ANNA, 9]), "member_not_found"),
        (BO, group(&[ANNA, CHEN, 5]), "created"),
        (CHEN, group(&[ANNA]), "member_is_in_a_group"),
        (ANNA, Action::SecureByGroup { loan_id: LoanNumber(LOAN) }, "created"),
        (BO, group(&[ANNA, 5]), "group_has_loans"),
    ] {
        assert_eq!(bank.submit(account, action), status);
    }
    assert_eq!(close_day_and_get_provision(&mut bank), 18_000);
    bank.close_days(30);
    assert_eq!(bank.submit(5, Action::SecureByGroup { loan_id: LoanNumber(101) }), "group_in_arrears");
    assert_eq!(bank.submit(ANNA, Action::CallGroup { id: 1, loan_id: LoanNumber(LOAN) }), "created");
    assert_eq!([BO, CHEN, 5].map(|account| bank.balance(account)), [0, 55_000, 1_055_000]);
    assert_eq!(bank.submit(ANNA, Action::CallGroup { id: 2, loan_id: LoanNumber(LOAN) }), "nothing_overdue");
    assert_eq!(close_day_and_get_provision(&mut bank), 7_200 + 50_000);
}

#[test]
fn after_a_split_only_the_borrowers_shard_services_a_loan() {
    let mut bank = Bank::new(product(), [ANNA, BO]);
    bank.pay(CASH, BO, 500_000);
    assert_eq!(
        [bank.disburse(ANNA, LOAN, square_loans_example_terms()), bank.submit(ANNA, guarantee(BO, 400_000))],
        ["created"; 2]
    );
    let Home::Slot(slot) = home(AccountId::new(ANNA)) else { panic!("a customer has a slot") };
    let (mut moving, mut staying) = (Slots::NONE, Slots::NONE);
    for number in 0..SLOTS {
        if number == slot.number() { moving.add(number) } else { staying.add(number) }
    }
    for (side, served) in [(ShardSplitSide::Child, moving), (ShardSplitSide::Parent, staying)] {
        let mut shard = bank.copy();
        shard.book.split_loans(&moving, side);
        shard.book.set_visible_and_owned_slots(&served, &served);
        shard.close_days(61);
        assert_eq!(shard.book.audit_microfinance(), Vec::<String>::new());
        let repaid: Vec<i128> = shard.book.takings_loans().map(|loan| loan.repaid.get()).collect();
        if side == ShardSplitSide::Child {
            assert_eq!(
                (repaid, shard.submit(ANNA, call_guarantee_action(1))),
                (vec![63_333], "nothing_overdue")
            );
        } else {
            assert_eq!((repaid, shard.held(BO)), (vec![], 400_000));
        }
    }
}
