//! An on-disk ledger has the same state after it is closed and reopened, with or without a checkpoint.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_ledger::{
    Account, AccountFilter, AccountFlags, AccountId, Amount, BusinessDate, Code, CreateTransferStatus,
    Ledger, LedgerCode, LedgerError, LedgerResult, LoanNumber, Options, ProductNumber, QueryFilter,
    StorageError, Transfer, TransferFlags, TransferId,
};
use fen_terms::{Percent, Period, PeriodUnit, Rate};
use std::path::Path;

const ACCOUNTS: u128 = 50;

fn account(id: u128) -> Account {
    let flags = AccountFlags::HISTORY;
    Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        flags,
        ..Account::default()
    }
}

fn transfer(id: u128) -> Transfer {
    let (flags, pending_id) = match id % 10 {
        7 => (TransferFlags::PENDING, 0),
        8 => (TransferFlags::POST_PENDING_TRANSFER, id - 1),
        _ => (TransferFlags::NONE, 0),
    };
    let names_accounts = pending_id == 0;
    let account = |n: u128| if names_accounts { AccountId::new(1 + n % ACCOUNTS) } else { AccountId::ZERO };
    Transfer {
        id: TransferId::new(id),
        debit_account_id: account(id),
        credit_account_id: account(id * 7 + 1),
        amount: Amount::new(if names_accounts { 10 + id % 100 } else { 5 }),
        pending_id: TransferId::new(pending_id),
        ledger: LedgerCode::new(if names_accounts { 156 } else { 0 }),
        code: Code::new(if names_accounts { 9 } else { 0 }),
        flags,
        ..Transfer::default()
    }
}

fn post_transfers(ledger: &Ledger, ids: std::ops::Range<u128>) -> LedgerResult<()> {
    let all: Vec<Transfer> = ids.map(transfer).collect();
    for batch in all.chunks(8_000) {
        for outcome in ledger.create_transfers(batch)? {
            let accepted = [CreateTransferStatus::Created, CreateTransferStatus::AccountsMustBeDifferent];
            let is_accepted =
                accepted.contains(&outcome.status) || outcome.status == CreateTransferStatus::Exists;
            assert!(is_accepted, "{}", outcome.status);
        }
    }
    Ok(())
}

fn options(checkpoint_bytes: u64) -> Options {
    Options { checkpoint_bytes, ..Options::default() }
}

#[test]
fn reopened_ledger_has_the_same_state() {
    for checkpoint_bytes in [1 << 40, 3 << 20] {
        let directory = tempfile::tempdir().unwrap();
        let ledger = Ledger::open_with(directory.path(), &options(checkpoint_bytes)).unwrap();
        let accounts: Vec<Account> = (1..=ACCOUNTS).map(account).collect();
        ledger.create_accounts(&accounts).unwrap();
        post_transfers(&ledger, 1..200_000).unwrap();
        let (digest, audit) = (ledger.digest().unwrap(), ledger.audit().unwrap());
        assert_eq!(audit.faults, Vec::<String>::new());
        drop(ledger);

        let ledger = Ledger::open_with(directory.path(), &options(checkpoint_bytes)).unwrap();
        let from_checkpoint = ledger.recovery().checkpoint_index > 0;
        assert_eq!(from_checkpoint, checkpoint_bytes < 1 << 30, "a checkpoint was written when due");
        assert_eq!(ledger.digest().unwrap(), digest);
        assert_eq!(ledger.audit().unwrap(), audit);
        post_transfers(&ledger, 1..30_000).unwrap();
        assert_eq!(ledger.digest().unwrap(), digest, "resending changed nothing");
    }
}

/// Reopens the ledger and returns the number of replayed log entries.
fn replayed_entry_count(directory: &Path, checkpoint_bytes: u64) -> u64 {
    Ledger::open_with(directory, &options(checkpoint_bytes)).unwrap().recovery().replayed_entries
}

#[test]
fn clean_close_leaves_little_to_replay() {
    let directory = tempfile::tempdir().unwrap();
    let ledger = Ledger::open_with(directory.path(), &options(1 << 40)).unwrap();
    ledger.create_accounts(&(1..=ACCOUNTS).map(account).collect::<Vec<_>>()).unwrap();
    // 2.6 MB of log, which triggers no checkpoint in either case.
    post_transfers(&ledger, 1..20_000).unwrap();
    let digest = ledger.digest().unwrap();
    drop(ledger);
    assert!(replayed_entry_count(directory.path(), 4 << 30) > 0);
    assert!(replayed_entry_count(directory.path(), 2 << 30) > 0, "a log this small is left for replay");
    assert_eq!(
        replayed_entry_count(directory.path(), 2 << 30),
        0,
        "closing writes a checkpoint even after only reads"
    );
    assert_eq!(Ledger::open(directory.path()).unwrap().digest().unwrap(), digest);
}

#[test]
fn day_ends_count_towards_a_checkpoint_by_their_work() {
    const CHECKPOINT_BYTES: u64 = 128 << 20;
    let directory = tempfile::tempdir().unwrap();
    let ledger = Ledger::open_with(directory.path(), &options(CHECKPOINT_BYTES)).unwrap();
    ledger.create_accounts(&[account(1)]).unwrap();
    let terms = SpecifiedTerms {
        rate: Some(Rate::annual(Percent::parse("12").unwrap())),
        periods: Some(30),
        period: Some(Period { unit: PeriodUnit::Day, every: 1 }),
        ..SpecifiedTerms::default()
    };
    let product = Product { id: 7, ledger: LedgerCode::new(156), terms, ..Product::default() };
    ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
    let lend = |id| {
        let opening = Opening {
            product_id: ProductNumber(7),
            account_id: AccountId::new(1),
            amount: Amount::new(90_000),
            ..Opening::default()
        };
        LoanOperation {
            id,
            loan_id: LoanNumber(id),
            effective_on: BusinessDate::new(20_000),
            act: LoanAction::Disburse(Box::new(opening)),
        }
    };
    ledger.loans(&LoanCommand::Orders((1..=200).map(lend).collect())).unwrap();
    drop(ledger);
    assert!(replayed_entry_count(directory.path(), CHECKPOINT_BYTES) > 0);

    let ledger = Ledger::open_with(directory.path(), &options(CHECKPOINT_BYTES)).unwrap();
    for day in 20_000..20_010 {
        ledger.loans(&LoanCommand::DayEnd { through: BusinessDate::new(day), loans_max: 0 }).unwrap();
    }
    drop(ledger);
    assert_eq!(replayed_entry_count(directory.path(), CHECKPOINT_BYTES), 0);
}

#[test]
fn payments_continue_during_an_audit() {
    let directory = tempfile::tempdir().unwrap();
    let ledger = Ledger::open_with(directory.path(), &options(3 << 20)).unwrap();
    let accounts: Vec<Account> = (1..=ACCOUNTS).map(account).collect();
    ledger.create_accounts(&accounts).unwrap();
    post_transfers(&ledger, 1..150_000).unwrap();
    let before = ledger.audit().unwrap();
    std::thread::scope(|scope| {
        let payer_thread = scope.spawn(|| post_transfers(&ledger, 150_000..400_000));
        let mut seen = before.transfers;
        while !payer_thread.is_finished() {
            let audit = ledger.audit().unwrap();
            assert_eq!(audit.faults, Vec::<String>::new());
            assert!(audit.transfers >= seen);
            seen = audit.transfers;
        }
        payer_thread.join().unwrap().unwrap();
    });
    assert!(ledger.audit().unwrap().transfers > before.transfers);
}

#[test]
fn history_is_identical_in_memory_and_sealed() {
    let directory = tempfile::tempdir().unwrap();
    let durable = Ledger::open(directory.path()).unwrap();
    let memory = Ledger::in_memory(durable.clock());
    for ledger in [&durable, &memory] {
        ledger.create_accounts(&(1..=ACCOUNTS).map(account).collect::<Vec<_>>()).unwrap();
        post_transfers(ledger, 1..150_000).unwrap();
    }
    let without_timestamps =
        |transfers: Vec<Transfer>| -> Vec<TransferId> { transfers.iter().map(|t| t.id).collect() };
    for reversed in [false, true] {
        for limit in [1, 100, 10_000] {
            let filter = AccountFilter {
                account_id: AccountId::new(8),
                limit,
                debits: true,
                credits: true,
                reversed,
                ..AccountFilter::default()
            };
            let expected = without_timestamps(memory.account_transfers(&filter).unwrap());
            assert_eq!(without_timestamps(durable.account_transfers(&filter).unwrap()), expected);
            let lines = |ledger: &Ledger| -> Vec<_> {
                ledger.account_balances(&filter).unwrap().iter().map(|line| line.balances).collect()
            };
            assert_eq!(lines(&durable), lines(&memory));
            let query = QueryFilter { code: 9, limit, reversed, ..QueryFilter::default() };
            let expected = without_timestamps(memory.query_transfers(&query).unwrap());
            assert_eq!(without_timestamps(durable.query_transfers(&query).unwrap()), expected);
        }
    }
    let ids = [TransferId::new(3), TransferId::new(149_999), TransferId::new(1 << 90)];
    let found = durable.lookup_transfers(&ids).unwrap();
    assert_eq!(found.iter().map(Option::is_some).collect::<Vec<_>>(), [true, true, false]);
}

#[test]
fn many_threads_share_one_ledger() {
    let directory = tempfile::tempdir().unwrap();
    let ledger = Ledger::open(directory.path()).unwrap();
    ledger.create_accounts(&(1..=ACCOUNTS).map(account).collect::<Vec<_>>()).unwrap();
    std::thread::scope(|scope| {
        for thread in 0..8u128 {
            let ledger = &ledger;
            scope.spawn(move || {
                for id in 0..100 {
                    let mut one = transfer(id * 10 + 1);
                    one.id = TransferId::new(1_000_000 * (thread + 1) + id);
                    ledger.create_transfers(&[one]).unwrap();
                }
            });
        }
    });
    let audit = ledger.audit().unwrap();
    assert_eq!((audit.transfers, audit.faults), (800, Vec::new()));
}

#[test]
fn open_rejects_locked_or_incompatible_directory() {
    let directory = tempfile::tempdir().unwrap();
    let first = Ledger::open(directory.path()).unwrap();
    let second = Ledger::open(directory.path());
    assert!(
        matches!(&second, Err(LedgerError::CannotOpen(cause @ StorageError::Directory(_))) if cause.to_string().contains("in use")),
        "{:?}",
        second.err()
    );
    drop(first);
    drop(Ledger::open(directory.path()).unwrap());
    std::fs::write(directory.path().join("FORMAT"), "fen ledger, format 99\nidentity 1\n").unwrap();
    let newer = Ledger::open(directory.path());
    assert!(
        matches!(&newer, Err(LedgerError::CannotOpen(StorageError::NewerFormat { found: 99, .. }))),
        "{:?}",
        newer.err()
    );
    std::fs::write(directory.path().join("FORMAT"), "fen ledger, format 1\nidentity 1\n").unwrap();
    let older = Ledger::open(directory.path());
    assert!(
        matches!(&older, Err(LedgerError::CannotOpen(StorageError::OlderFormat { found: 1, .. }))),
        "{:?}",
        older.err()
    );
}

/// Cargo builds the examples along with the tests.
#[test]
fn examples_run_and_are_idempotent() {
    let test = std::env::current_exe().unwrap();
    let programs = test.ancestors().map(|dir| dir.join("examples")).find(|dir| dir.is_dir()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    for (example, expected) in [("wallet", "shop: 4550 fen in, 0 fen out"), ("lender", "2026-04-02: ")] {
        for run in ["first", "second"] {
            let ledger_dir = dir.path().join(example);
            let output = std::process::Command::new(programs.join(example)).arg(ledger_dir).output().unwrap();
            let stdout = String::from_utf8_lossy(&output.stdout);
            let errors = String::from_utf8_lossy(&output.stderr);
            assert!(
                output.status.success() && stdout.contains(expected),
                "{example}, {run} run: {stdout}{errors}"
            );
        }
    }
}

/// The stored index is current, stale, corrupt and missing in turn.
#[test]
fn stored_id_index_never_changes_a_lookup() {
    const LARGE_RECORD_COUNT: u128 = 270_000;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("ids/accounts");
    let open_and_add = |existing: u128, added: u128| {
        let options = Options { secondary_indexes: false, ..options(1 << 20) };
        let ledger = Ledger::open_with(directory.path(), &options).unwrap();
        let ids: Vec<AccountId> = (1..existing + 500).rev().step_by(101).map(AccountId::new).collect();
        for (id, found) in ids.iter().zip(ledger.lookup_accounts(&ids).unwrap()) {
            assert_eq!(found.map(|account| account.id), Some(*id).filter(|id| id.get() <= existing));
        }
        for batch in (existing + 1..=existing + added).map(account).collect::<Vec<_>>().chunks(8_000) {
            assert!(
                ledger
                    .create_accounts(batch)
                    .unwrap()
                    .iter()
                    .all(|outcome| outcome.status.name() == "created")
            );
        }
    };
    open_and_add(0, LARGE_RECORD_COUNT);
    let first = std::fs::read(&file).unwrap();
    open_and_add(LARGE_RECORD_COUNT, 5_000);
    let second = std::fs::read(&file).unwrap();
    assert!(second != first, "a checkpoint replaces the file");

    std::fs::write(&file, &first).unwrap();
    open_and_add(LARGE_RECORD_COUNT + 5_000, 0);
    assert!(std::fs::read(&file).unwrap() == first, "a session without a checkpoint keeps the file");

    // Rotating the buckets keeps the entries, but not where a lookup would find them.
    let mut corrupt = second;
    corrupt[32..].rotate_left(8_000);
    std::fs::write(&file, &corrupt).unwrap();
    open_and_add(LARGE_RECORD_COUNT + 5_000, 0);
    assert!(std::fs::read(&file).unwrap() != corrupt, "a corrupt file is written again");
    std::fs::remove_file(&file).unwrap();
    open_and_add(LARGE_RECORD_COUNT + 5_000, 0);
    assert!(file.exists());
}
