//! Retirement changes no result: a shard that retires is compared with one that does not, through random
//! operations, restarts, a split, disk failures and corruption. `FEN_RETIREMENT_SEEDS` sets the number of seeds.

mod bank;

use bank::{BORROWERS, Bank, Replica, TestResult, borrower, decision};
use fen_book::agreement::command::AgreementCommand;
use fen_book::collections::{GroupBy, LoanFilter};
use fen_book::home::{SLOTS, Slots};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::snapshot::Table;
use fen_book::{Behaviour, Command, ShardSplitSide};
use fen_ledger::LedgerError;
use fen_ledger::shard::Shard;
use fen_store::checkpoint::PageId;
use fen_store::disk::{InjectedFault, InjectedFaultEffect};
use fen_terms::Day;
use std::path::Path;

fn retired_record_count(replica: &Replica) -> usize {
    replica.shard.book().loans().retired_count()
}

fn assert_same_ledger_state(shard: &Shard, reference: &Shard, loans: &[LoanOperation]) {
    let (book, expected) = (shard.book(), reference.book());
    assert_eq!(shard.digest(), reference.digest());
    assert_eq!(shard.audit_sums(), reference.audit_sums());
    assert_eq!(book.portfolio(), expected.portfolio());
    assert_eq!(book.credit_model_performance(), expected.credit_model_performance());
    let figures = |shard: &Shard| {
        shard.book().collections().monthly_report_totals(
            (&LoanFilter::default(), GroupBy::Total),
            (Day::MIN, Day::MAX),
            true,
        )
    };
    assert_eq!(figures(shard), figures(reference));
    let (all, accounts) = (book.loans(), book.accounts());
    assert_eq!(all.watch_list(accounts, 1_000), expected.loans().watch_list(accounts, 1_000));
    for account in (0..BORROWERS).map(borrower) {
        assert_eq!(all.of_account(account, accounts), expected.loans().of_account(account, accounts));
        assert_eq!(book.receivables_of(account), expected.receivables_of(account));
    }
    for order in loans.iter().step_by(7) {
        assert_eq!(all.view(order.loan_id, accounts), expected.loans().view(order.loan_id, accounts));
        assert_eq!(
            all.borrower_account(order.loan_id, accounts),
            expected.loans().borrower_account(order.loan_id, accounts)
        );
        assert_eq!(
            all.applied_operation(order.id, accounts),
            expected.loans().applied_operation(order.id, accounts)
        );
        assert_eq!(book.decisions().get(order.loan_id.get()), expected.decisions().get(order.loan_id.get()));
    }
}

fn run_random_scenario(seed: u128) {
    println!("seed {seed}");
    let mut bank = Bank::new(seed, Behaviour::NEWEST);
    for month in 0..12 {
        bank.lend(if month < 6 { 400 } else { 20 });
        bank.confirm_receivables(if month < 6 { 150 } else { 5 });
        let operations = bank.random_operations(60);
        bank.send(&operations);
        bank.close_days(30);
        // Commands arrive while the checkpoint is written, and between the steps of retirement.
        let body = bank.random_operations(30).encode();
        let expected = bank.reference_replica.apply(&Command::Loans(&body)).unwrap();
        let apply =
            |replica: &mut Replica| assert_eq!(replica.apply(&Command::Loans(&body)).unwrap(), expected);
        bank.evicting_replica.checkpoint(apply).unwrap();
        if month % 3 == 2 {
            bank.disk.simulate_power_loss(month);
            bank.evicting_replica = Replica::open(&bank.disk).unwrap();
            apply(&mut bank.evicting_replica);
        }
        while bank.evicting_replica.shard.run_retirement_step().unwrap() {
            let operations = bank.random_operations(2);
            bank.send(&operations);
        }
        let repeated = vec![decision(bank.disbursements[0].loan_id.get(), borrower(u128::from(month)))];
        bank.apply(&Command::Agreements(&AgreementCommand::Orders(repeated).encode()));
        if month == 7 {
            assert_same_ledger_state(
                &bank.evicting_replica.shard,
                &bank.reference_replica.shard,
                &bank.disbursements,
            );
        }
    }
    assert!(
        retired_record_count(&bank.evicting_replica) > 1_200,
        "only {} loans were retired",
        retired_record_count(&bank.evicting_replica)
    );
    assert_eq!(retired_record_count(&bank.reference_replica), 0);
    let (book, expected) = (bank.evicting_replica.shard.book(), bank.reference_replica.shard.book());
    assert!(book.allocated_record_bytes() < expected.allocated_record_bytes() * 3 / 4);
    assert_eq!(book.loans().audit(book.accounts()), Vec::<String>::new());
    assert_same_ledger_state(
        &bank.evicting_replica.shard,
        &bank.reference_replica.shard,
        &bank.disbursements,
    );
    split(&mut bank, if seed.is_multiple_of(2) { ShardSplitSide::Parent } else { ShardSplitSide::Child });
}

fn split(bank: &mut Bank, side: ShardSplitSide) {
    let (mut staying, mut moving) = (Slots::NONE, Slots::NONE);
    (0..SLOTS / 2).for_each(|slot| staying.add(slot));
    (SLOTS / 2..SLOTS).for_each(|slot| moving.add(slot));
    let served = if side == ShardSplitSide::Parent { staying } else { moving };
    for replica in [&mut bank.evicting_replica, &mut bank.reference_replica] {
        replica.shard.split_loans(&moving, side);
        replica.shard.serve(&served, &served);
    }
    for _ in 0..2 {
        bank.close_days(100);
        bank.evicting_replica.checkpoint(|_| {}).unwrap();
        bank.evicting_replica.retire().unwrap();
        let operations = bank.random_operations(60);
        bank.send(&operations);
    }
    bank.evicting_replica.checkpoint(|_| {}).unwrap();
    bank.evicting_replica = Replica::open(&bank.disk).unwrap();
    bank.evicting_replica.shard.serve(&served, &served);
    assert_same_ledger_state(
        &bank.evicting_replica.shard,
        &bank.reference_replica.shard,
        &bank.disbursements,
    );
}

#[test]
fn retirement_changes_no_status_view_or_digest() {
    let seeds = std::env::var("FEN_RETIREMENT_SEEDS").map_or(1, |seeds| seeds.parse().unwrap());
    (0..seeds).for_each(run_random_scenario);
}

/// Returns a bank with a checkpoint in which most loans are old enough to be retired.
fn bank_with_retirable_loans(behaviour: Behaviour) -> Bank {
    let mut bank = Bank::new(9, behaviour);
    bank.lend(700);
    bank.close_days(160);
    bank.evicting_replica.checkpoint(|_| {}).unwrap();
    bank
}

#[test]
fn nothing_is_retired_while_an_earlier_release_may_read_the_checkpoint() {
    let mut bank = bank_with_retirable_loans(Behaviour::new(5));
    bank.evicting_replica.retire().unwrap();
    bank.evicting_replica.checkpoint(|_| {}).unwrap();
    assert_eq!(retired_record_count(&bank.evicting_replica), 0);
    assert!(
        bank.evicting_replica
            .store
            .pin_current_generation()
            .pages()
            .all(|(id, _)| id.table != Table::Retirement.number())
    );
}

#[test]
fn failure_of_any_disk_call_loses_nothing_and_changes_no_status() {
    let mut bank = bank_with_retirable_loans(Behaviour::NEWEST);
    let (image, body) = (bank.disk.durable_copy(), bank.random_operations(12).encode());
    let (command, applied) = (Command::Loans(&body), bank.reference_replica.shard.applied());
    let expected = bank.reference_replica.apply(&command).unwrap();
    let digest = bank.reference_replica.shard.digest();
    let run = |replica: &mut Replica| -> TestResult<()> {
        replica.retire()?;
        if replica.shard.applied() == applied {
            assert_eq!(replica.apply(&command)?, expected);
        }
        assert!(retired_record_count(replica) > 500);
        replica.checkpoint(|_| {})
    };
    for calls_before_fault in 0_u64.. {
        let disk = image.durable_copy();
        let mut replica = Replica::open(&disk).unwrap();
        let effect = if calls_before_fault.is_multiple_of(2) {
            InjectedFaultEffect::Halt
        } else {
            InjectedFaultEffect::TornWrite(calls_before_fault)
        };
        disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
        let outcome = run(&mut replica);
        disk.simulate_power_loss(calls_before_fault);
        let mut replica = Replica::open(&disk).unwrap();
        run(&mut replica).unwrap();
        assert_eq!(replica.shard.digest(), digest, "failure at call {calls_before_fault}");
        if outcome.is_ok() {
            assert!(
                calls_before_fault > 8,
                "retirement, the late events and the checkpoint all use the disk"
            );
            break;
        }
    }
}

#[test]
fn corrupt_retired_page_stops_the_shard_and_is_reported_at_the_next_start() {
    let mut bank = bank_with_retirable_loans(Behaviour::NEWEST);
    bank.evicting_replica.retire().unwrap();
    bank.evicting_replica.checkpoint(|_| {}).unwrap();
    let generation = bank.evicting_replica.store.pin_current_generation();
    let pages = Path::new("checkpoint/pages");
    let decisions = PageId { table: Table::DecisionRecords.number(), page: 0 };
    let leaves = generation.pages().map(|(id, _)| id).filter(|id| id.table == Table::RetiredIds.number());
    let offsets: Vec<u64> =
        leaves.chain([decisions]).map(|id| generation.location(id).unwrap().offset()).collect();
    let flip = || offsets.iter().for_each(|offset| assert!(bank.disk.flip_bit(pages, offset + 9, 3)));
    flip();
    let mut replica = Replica::open(&bank.disk).expect("a restart reads no retired page");
    let retry = LoanCommand::Orders(vec![bank.disbursements[0].clone()]).encode();
    let error = replica.apply(&Command::Loans(&retry)).unwrap_err();
    assert!(matches!(error.downcast_ref::<LedgerError>(), Some(LedgerError::Stopped(_))), "{error}");
    assert!(Replica::open(&bank.disk).is_err());
    flip();
    let mut replica = Replica::open(&bank.disk).unwrap();
    assert!(!replica.store.corruption_marker().is_set());
    let expected = bank.reference_replica.apply(&Command::Loans(&retry)).unwrap();
    assert_eq!(replica.apply(&Command::Loans(&retry)).unwrap(), expected);
}
