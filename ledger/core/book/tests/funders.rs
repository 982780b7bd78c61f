//! Tests of co-funded loans. The bank recognises income only on its own share, a funder risks only what they
//! lent, and balances with a funder are settled by transfers.
//!
//! All amounts derive from 10,000.00 at 0.05 % a day, half of it from a funder. That is 5.00 a day, of which
//! 2.50 is the bank's.

use crate::world;

use fen_book::loan::control::{Role, control_account};
use fen_book::loan::order::LoanAction;
use fen_book::loan::product::{Funder, Product};
use fen_book::loan::status::LoanStatus;
use fen_book::{
    AccountId, Amount, Behaviour, Code, Command, CreateTransferStatus, Prefetch, ProductNumber, Reply,
    Timestamp, Transfer, TransferId,
};
use world::{CASH, CNY, LoanFixture, MICROLOAN, microloan, percent};

const FUNDER: Role = Role::Funder0;

fn fixture_with_funders(behaviour: Behaviour) -> LoanFixture {
    let funders = vec![Funder { id: 1, share: percent("50") }];
    let mut fixture = LoanFixture::new(&Product { funders, ..microloan() });
    fixture.book.set_behaviour_version(behaviour);
    assert_eq!(fixture.lend("2018-09-11", 1_000_000), LoanStatus::Created);
    fixture
}

/// Posts a client transfer between two accounts and returns its status.
fn pay(
    fixture: &mut LoanFixture,
    (debit, credit): (AccountId, AccountId),
    amount: u128,
) -> CreateTransferStatus {
    fixture.next_id += 1;
    fixture.clock += 1;
    let transfer = Transfer {
        id: TransferId::new(fixture.next_id),
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    };
    let reply = fixture.book.apply(
        &Command::CreateTransfers(&[transfer]),
        Timestamp::new(fixture.clock),
        &Prefetch::empty(),
    );
    let Reply::Transfers(outcomes) = reply else { panic!("expected a transfers reply") };
    outcomes[0].status
}

#[test]
fn only_the_banks_share_of_interest_is_income() {
    let mut fixture = fixture_with_funders(Behaviour::V5);
    fixture.day_end("2018-09-20");
    assert_eq!(
        (fixture.control_balance(Role::InterestAccrued), fixture.control_balance(Role::InterestIncome)),
        (2_500, -2_500)
    );
    fixture.day_end("2018-10-10");
    // 30 days are billed: 150.00.
    assert_eq!(
        (fixture.control_balance(Role::InterestReceivable), fixture.control_balance(Role::InterestIncome)),
        (7_500, -7_500)
    );
    assert_eq!(fixture.control_balance(FUNDER), 500_000, "the funder's principal, with no unpaid interest");
    assert_eq!(fixture.repay("2018-10-11", 215_000), LoanStatus::Created);
    assert_eq!(
        (fixture.control_balance(Role::InterestReceivable), fixture.control_balance(Role::InterestIncome)),
        (0, -7_500)
    );
    assert_eq!(fixture.control_balance(FUNDER), 400_000 - 7_500);
}

#[test]
fn funder_loses_principal_but_not_unpaid_interest() {
    let mut fixture = fixture_with_funders(Behaviour::V5);
    fixture.day_end("2018-10-10");
    assert_eq!(fixture.apply_action("2018-10-11", LoanAction::WriteOff), LoanStatus::Created);
    assert_eq!(fixture.control_balance(FUNDER), 500_000);
    assert_eq!(
        fixture.control_balance(Role::WrittenOff),
        500_000 + 7_500,
        "the bank's half of the principal and of the interest"
    );
    // Everything is recovered, and each party gets its share.
    fixture.fund_anna(15_000);
    let recover = LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(1_015_000) };
    assert_eq!(fixture.apply_action("2018-10-11", recover), LoanStatus::Created);
    assert_eq!(fixture.control_balance(FUNDER), -7_500, "the funder's half of the interest");
    assert_eq!(fixture.control_balance(Role::Recovery), -507_500);
}

#[test]
fn funder_balance_is_settled_by_transfers() {
    let mut fixture = fixture_with_funders(Behaviour::V5);
    let funder = control_account(ProductNumber(MICROLOAN), FUNDER);
    assert_eq!(
        pay(&mut fixture, (CASH, funder), 500_000),
        CreateTransferStatus::Created,
        "the funder pays in their half"
    );
    assert_eq!(fixture.control_balance(FUNDER), 0);
    fixture.day_end("2018-09-20");
    fixture.fund_anna(5_000);
    let settle = LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(1_005_000) };
    assert_eq!(fixture.apply_action("2018-09-21", settle), LoanStatus::Created);
    assert_eq!(fixture.control_balance(FUNDER), -502_500);
    assert_eq!(pay(&mut fixture, (funder, CASH), 502_500), CreateTransferStatus::Created);
    // The audit and checkpoints account for the settlement.
    fixture.day_end("2018-09-30");
    for role in Role::ALL.iter().filter(|role| **role != Role::InterestIncome) {
        assert_eq!(
            fixture.control_balance(*role),
            0,
            "{}: the balance is zero once everything is paid",
            role.name()
        );
    }
    let principal = control_account(ProductNumber(MICROLOAN), Role::Principal);
    assert_eq!(pay(&mut fixture, (CASH, principal), 1), CreateTransferStatus::CreditAccountIsAControlAccount);
}

#[test]
fn existing_loans_use_new_sharing_rule_from_next_day() {
    let mut fixture = fixture_with_funders(Behaviour::V4);
    fixture.day_end("2018-10-10");
    assert_eq!(
        (fixture.control_balance(Role::InterestReceivable), fixture.control_balance(Role::InterestIncome)),
        (15_000, -15_000)
    );
    let funder = control_account(ProductNumber(MICROLOAN), FUNDER);
    assert_eq!(pay(&mut fixture, (CASH, funder), 1), CreateTransferStatus::CreditAccountIsAControlAccount);
    fixture.book.set_behaviour_version(Behaviour::V5);
    assert_eq!(fixture.book.loans().audit(fixture.book.accounts()), Vec::<String>::new());
    fixture.day_end("2018-10-11");
    assert_eq!(fixture.control_balance(Role::InterestReceivable), 7_500);
    // Plus one day's interest on the 8,000.00 that is not yet due.
    assert_eq!(fixture.control_balance(Role::InterestIncome), -7_500 - 200);
}
