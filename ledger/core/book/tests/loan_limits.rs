//! Loan events respect an account's debit and credit limits, like any other transfer.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::loan::control::Role;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Amount, Code, Command, LimitChange, Prefetch, Timestamp, Transfer, TransferFlags, TransferId,
};
use world::{ANNA, CASH, CNY, LoanFixture, microloan};

fn apply(world: &mut LoanFixture, command: &Command<'_>) {
    world.clock += u64::try_from(command.timestamp_count()).unwrap();
    world.book.apply(command, Timestamp::new(world.clock), &Prefetch::empty());
}

fn spend(world: &mut LoanFixture, amount: u128, flags: TransferFlags) -> TransferId {
    world.next_id += 1;
    let transfer = Transfer {
        id: TransferId::new(world.next_id),
        debit_account_id: ANNA,
        credit_account_id: CASH,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(1),
        flags,
        ..Transfer::default()
    };
    apply(world, &Command::CreateTransfers(&[transfer]));
    transfer.id
}

#[test]
fn repayment_respects_the_overdraft_limit() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    spend(&mut world, 1_000_000, TransferFlags::NONE);
    assert_eq!(world.debit_balance(ANNA), 0);
    assert_eq!(world.repay("2018-09-11", 1), LoanStatus::ExceedsCredits);
    let change = LimitChange { account_id: ANNA, limit: Amount::new(50_000) };
    apply(&mut world, &Command::SetLimits(&[change]));
    assert_eq!(world.repay("2018-09-11", 50_001), LoanStatus::ExceedsCredits);
    assert_eq!(world.repay("2018-09-11", 50_000), LoanStatus::Created);
    assert_eq!(world.debit_balance(ANNA), 50_000, "overdrawn exactly to the limit");
    assert_eq!(world.repay("2018-09-11", 1), LoanStatus::ExceedsCredits);
    assert_eq!(
        world.control_balance(Role::Principal),
        965_000,
        "15,000 paid the first instalment's interest in advance"
    );
}

#[test]
fn repayment_cannot_use_reserved_funds() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    let hold = spend(&mut world, 900_000, TransferFlags::PENDING);
    assert_eq!(world.repay("2018-09-11", 100_001), LoanStatus::ExceedsCredits);
    assert_eq!(world.repay("2018-09-11", 100_000), LoanStatus::Created);
    let void = Transfer {
        id: TransferId::new(world.next_id + 1),
        pending_id: hold,
        flags: TransferFlags::VOID_PENDING_TRANSFER,
        ..Transfer::default()
    };
    world.next_id += 1;
    apply(&mut world, &Command::CreateTransfers(&[void]));
    assert_eq!(world.repay("2018-09-11", 100_000), LoanStatus::Created);
}
