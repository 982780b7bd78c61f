//! Loans of which others bear a part: the bank's income is its own part alone, a funder bears what he lent, and what he is owed or
//! owes is settled by money.
//!
//! All amounts follow from 10,000.00 at 0.05 % a day, of which a funder has half: 5.00 a day, 2.50 of it the bank's.

use crate::world;

use fen_book::loan::control::{Role, control_account};
use fen_book::loan::order::LoanAct;
use fen_book::loan::product::{Funder, Product};
use fen_book::loan::status::LoanStatus;
use fen_book::{
    AccountId, Amount, Behaviour, Code, Command, CreateTransferStatus, Prefetch, Reply, Stamp, Transfer,
    TransferId,
};
use world::{CASH, CNY, MICROLOAN, World, microloan, percent};

const FUNDER: Role = Role::Funder0;

fn funded(behaviour: Behaviour) -> World {
    let funders = vec![Funder { id: 1, share: percent("50") }];
    let mut world = World::new(&Product { funders, ..microloan() });
    world.book.behave(behaviour);
    assert_eq!(world.lend("2018-09-11", 1_000_000), LoanStatus::Created);
    world
}

/// What a client's transfer between two accounts comes to.
fn pay(world: &mut World, (debit, credit): (AccountId, AccountId), amount: u128) -> CreateTransferStatus {
    world.next_id += 1;
    world.clock += 1;
    let transfer = Transfer {
        id: TransferId::new(world.next_id),
        debit_account_id: debit,
        credit_account_id: credit,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    };
    let reply = world.book.apply(
        &Command::CreateTransfers(&[transfer]),
        Stamp::new(world.clock),
        &Prefetch::nothing(),
    );
    let Reply::Transfers(outcomes) = reply else { panic!("transfers are answered as such") };
    outcomes[0].status
}

#[test]
fn interest_is_income_for_the_banks_own_part() {
    let mut world = funded(Behaviour::FIFTH);
    world.day_end("2018-09-20");
    assert_eq!((world.control(Role::InterestAccrued), world.control(Role::InterestIncome)), (2_500, -2_500));
    world.day_end("2018-10-10");
    // 30 days are billed: 150.00.
    assert_eq!(
        (world.control(Role::InterestReceivable), world.control(Role::InterestIncome)),
        (7_500, -7_500)
    );
    assert_eq!(world.control(FUNDER), 500_000, "what the funder lent, and nothing of what nobody paid");
    assert_eq!(world.repay("2018-10-11", 215_000), LoanStatus::Created);
    assert_eq!((world.control(Role::InterestReceivable), world.control(Role::InterestIncome)), (0, -7_500));
    assert_eq!(world.control(FUNDER), 400_000 - 7_500);
}

#[test]
fn a_funder_bears_what_he_lent_and_no_interest_that_nobody_paid() {
    let mut world = funded(Behaviour::FIFTH);
    world.day_end("2018-10-10");
    assert_eq!(world.act("2018-10-11", LoanAct::WriteOff), LoanStatus::Created);
    assert_eq!(world.control(FUNDER), 500_000);
    assert_eq!(world.control(Role::WrittenOff), 500_000 + 7_500, "our half, and the interest that was ours");
    // All of it comes back: each has what is his.
    world.book_money(15_000);
    let recover = LoanAct::Recover { account_id: AccountId::ZERO, amount: Amount::new(1_015_000) };
    assert_eq!(world.act("2018-10-11", recover), LoanStatus::Created);
    assert_eq!(world.control(FUNDER), -7_500, "his half of the interest");
    assert_eq!(world.control(Role::Recovery), -507_500);
}

#[test]
fn what_a_funder_owes_and_is_owed_is_settled_by_money() {
    let mut world = funded(Behaviour::FIFTH);
    let funder = control_account(MICROLOAN, FUNDER);
    assert_eq!(
        pay(&mut world, (CASH, funder), 500_000),
        CreateTransferStatus::Created,
        "he pays in his half"
    );
    assert_eq!(world.control(FUNDER), 0);
    world.day_end("2018-09-20");
    world.book_money(5_000);
    let settle = LoanAct::Prepay { account_id: AccountId::ZERO, amount: Amount::new(1_005_000) };
    assert_eq!(world.act("2018-09-21", settle), LoanStatus::Created);
    assert_eq!(world.control(FUNDER), -502_500);
    assert_eq!(pay(&mut world, (funder, CASH), 502_500), CreateTransferStatus::Created);
    // The audit and a checkpoint know of it.
    world.day_end("2018-09-30");
    for role in Role::ALL.iter().filter(|role| **role != Role::InterestIncome) {
        assert_eq!(world.control(*role), 0, "{}: nothing is left standing once all is paid", role.name());
    }
    let principal = control_account(MICROLOAN, Role::Principal);
    assert_eq!(pay(&mut world, (CASH, principal), 1), CreateTransferStatus::CreditAccountIsAControlAccount);
}

#[test]
fn loans_of_before_are_shared_by_the_new_rule_from_the_next_day_on() {
    let mut world = funded(Behaviour::FOURTH);
    world.day_end("2018-10-10");
    assert_eq!(
        (world.control(Role::InterestReceivable), world.control(Role::InterestIncome)),
        (15_000, -15_000)
    );
    let funder = control_account(MICROLOAN, FUNDER);
    assert_eq!(pay(&mut world, (CASH, funder), 1), CreateTransferStatus::CreditAccountIsAControlAccount);
    world.book.behave(Behaviour::FIFTH);
    assert_eq!(world.book.loans().audit(world.book.accounts()), Vec::<String>::new());
    world.day_end("2018-10-11");
    assert_eq!(world.control(Role::InterestReceivable), 7_500);
    // And a day of 8,000.00, which are not due yet.
    assert_eq!(world.control(Role::InterestIncome), -7_500 - 200);
}
