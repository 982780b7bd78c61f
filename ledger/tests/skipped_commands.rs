//! When a command fails an assertion, its sender gets an error, other clients continue, and every later
//! replay skips it.

use fen_book::fault_injection::inject_assertion_failure;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_ledger::{
    Account, AccountId, Amount, Body, BusinessDate, Code, CreateTransferStatus, Ledger, LedgerCode,
    LedgerError, Options, ProductNumber, SkippedCommand, SystemClock, Transfer, TransferId,
};
use fen_store::disk::{Disk, MemoryDisk};
use fen_terms::{Day, Percent, Period, PeriodUnit, Rate};
use std::path::Path;
use std::sync::Arc;

const CNY: LedgerCode = LedgerCode::new(156);
const BANK: AccountId = AccountId::new(1);

fn open(disk: &MemoryDisk) -> Ledger {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = Options { checkpoint_bytes: 1 << 20, ..Options::default() };
    Ledger::open_on(&disk, Arc::new(SystemClock), &options).unwrap()
}

/// Opens a ledger with accounts for the bank and two customers.
fn open_bank(disk: &MemoryDisk) -> Ledger {
    let ledger = open(disk);
    let account =
        |id| Account { id: AccountId::new(id), ledger: CNY, code: Code::new(1), ..Account::default() };
    ledger.create_accounts(&[1, 2, 3].map(account)).unwrap();
    ledger
}

fn transfer(id: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: BANK,
        credit_account_id: AccountId::new(2),
        amount: Amount::new(1),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn posted_total(ledger: &Ledger) -> u128 {
    ledger.lookup_accounts(&[AccountId::new(2)]).unwrap()[0].unwrap().credits_posted.get()
}

fn operation_names(listed: &[SkippedCommand]) -> Vec<&str> {
    listed.iter().map(|listed| listed.op.as_str()).collect()
}

#[test]
fn failing_command_is_skipped_without_affecting_others() {
    const FAILING_ID: u128 = 0xfa11_0001;
    let disk = MemoryDisk::new();
    let ledger = open_bank(&disk);
    ledger.create_transfers(&[transfer(1)]).unwrap();
    inject_assertion_failure(FAILING_ID);
    // All are in flight together. Commands behind the failing one still get their results.
    let tickets = [2, FAILING_ID, 3, 4].map(|id| ledger.submit(Body::Transfers(vec![transfer(id)])).unwrap());
    let [before, failed, after, last] = tickets.map(fen_ledger::Ticket::wait);
    let Err(LedgerError::MalformedCommand(reason)) = failed else {
        panic!("the sender should get an error: {failed:?}")
    };
    assert!(reason.to_string().contains("an injected failure"), "{reason}");
    assert!([before, after, last].iter().all(Result::is_ok), "all other commands succeed");
    assert_eq!(posted_total(&ledger), 4);
    let listed = ledger.skipped_commands();
    assert_eq!(operation_names(&listed), ["create_transfers"]);

    // A resent command never reaches the log and causes no interruption.
    assert!(matches!(
        ledger.create_transfers(&[transfer(FAILING_ID)]),
        Err(LedgerError::MalformedCommand(_))
    ));
    assert_eq!(ledger.skipped_commands(), listed);
    let digest = ledger.digest().unwrap();
    drop(ledger);
    let ledger = open(&disk);
    assert_eq!((ledger.skipped_commands(), ledger.digest().unwrap()), (listed, digest));
    assert_eq!(ledger.audit().unwrap().faults, Vec::<String>::new());
    assert_eq!(ledger.create_transfers(&[transfer(5)]).unwrap()[0].status, CreateTransferStatus::Created);
}

#[test]
fn unlisted_failure_is_detected_during_replay() {
    const FAILING_ID: u128 = 0xfa11_0002;
    let disk = MemoryDisk::new();
    let ledger = open_bank(&disk);
    // This release fails on a command that another release applied.
    ledger.create_transfers(&[transfer(FAILING_ID)]).unwrap();
    ledger.create_transfers(&[transfer(2)]).unwrap();
    drop(ledger);
    inject_assertion_failure(FAILING_ID);
    let ledger = open(&disk);
    assert_eq!(operation_names(&ledger.skipped_commands()), ["create_transfers"]);
    assert_eq!(posted_total(&ledger), 1);
    drop(ledger);
    assert_eq!(posted_total(&open(&disk)), 1);
}

#[test]
fn checkpoints_continue_after_a_failure_during_one() {
    const FAILING_ID: u128 = 0xfa11_0003;
    let disk = MemoryDisk::new();
    let ledger = open_bank(&disk);
    inject_assertion_failure(FAILING_ID);
    let mut id = 0;
    let mut post = |ledger: &Ledger, count: u128| {
        for _ in 0..count {
            let batch: Vec<Transfer> = (id + 1..=id + 4_000).map(transfer).collect();
            id += 4_000;
            assert!(
                ledger
                    .create_transfers(&batch)
                    .unwrap()
                    .iter()
                    .all(|outcome| outcome.status == CreateTransferStatus::Created)
            );
        }
        id
    };
    // A checkpoint starts after each megabyte, which is two batches.
    post(&ledger, 5);
    assert!(ledger.create_transfers(&[transfer(FAILING_ID)]).is_err());
    let count = post(&ledger, 12);
    assert_eq!(posted_total(&ledger), count);
    drop(ledger);
    let generations =
        fen_store::checkpoint::PageStore::list_generations(&disk, Path::new("checkpoint")).unwrap();
    assert!(!generations.is_empty(), "checkpoints are written");
    let ledger = open(&disk);
    assert_eq!(posted_total(&ledger), count);
    assert_eq!(ledger.audit().unwrap().faults, Vec::<String>::new());
}

#[test]
fn day_end_quarantines_only_the_failing_loan() {
    const FAILING_ID: u128 = 0xfa11_0004;
    let disk = MemoryDisk::new();
    let ledger = open_bank(&disk);
    let product = Product {
        id: 7,
        ledger: CNY,
        terms: SpecifiedTerms {
            rate: Some(Rate::annual(Percent::parse("12").unwrap())),
            periods: Some(2),
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            ..SpecifiedTerms::default()
        },
        ..Product::default()
    };
    ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
    let date = |text: &str| BusinessDate::new(Day::parse(text).unwrap().number());
    let lend = |id, loan_id| {
        let opening = Opening {
            product_id: ProductNumber(7),
            account_id: BANK,
            amount: Amount::new(10_000),
            ..Opening::default()
        };
        LoanOperation {
            id,
            loan_id,
            effective_on: date("2026-01-01"),
            act: LoanAction::Disburse(Box::new(opening)),
        }
    };
    ledger
        .loans(&LoanCommand::Orders(
            [(21, 11), (22, FAILING_ID), (23, 13)]
                .map(|(id, loan)| lend(id, fen_ledger::LoanNumber(loan)))
                .to_vec(),
        ))
        .unwrap();
    inject_assertion_failure(FAILING_ID);
    let through = date("2026-02-10");
    let closed = loop {
        let reply = ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 }).unwrap();
        let LoanReply::DayEnd(reply) = reply else { panic!("expected a day-end reply") };
        if reply.is_done {
            break reply;
        }
    };
    assert_eq!((closed.outcome.status, closed.business_date), (LoanStatus::Created, date("2026-02-11")));
    let [listed] = &ledger.skipped_commands()[..] else { panic!("expected exactly one quarantined loan") };
    assert_eq!(
        (listed.op.as_str(), listed.quarantined_task.map(|(_, id)| id)),
        ("day_end", Some(FAILING_ID))
    );
    // The other loans were billed on 1 February.
    let digest = ledger.digest().unwrap();
    drop(ledger);
    assert_eq!(open(&disk).digest().unwrap(), digest);
}
