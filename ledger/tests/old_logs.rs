//! Logs as written by release 0.1.0: without a behaviour version, and occasionally with an entry that cannot
//! be decoded.

use fen_book::command::kind;
use fen_book::loan::command::LoanReply;
use fen_book::loan::money::Money;
use fen_book::loan::product::{Band, LendingLimits, Product};
use fen_book::{Behaviour, Command};
use fen_ledger::past::HistorySource as _;
use fen_ledger::{
    Account, AccountId, Amount, Body, Code, CreateTransferStatus, Ledger, LedgerCode, LedgerError,
    LoanCommand, Options, SystemClock, Timestamp, Transfer, TransferId,
};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::wal::{GroupId, LogIndex, SegmentNumber, Wal, WalEntry, WalOptions};
use std::path::Path;
use std::sync::Arc;

const CNY: LedgerCode = LedgerCode::new(156);

fn open(disk: &MemoryDisk) -> Ledger {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    Ledger::open_on(&disk, Arc::new(SystemClock), &Options::default()).unwrap()
}

/// Returns the ledger identity that is stored in the log's files.
fn identity(disk: &MemoryDisk) -> u64 {
    let file = disk.open(Path::new("FORMAT")).unwrap();
    let mut text = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
    file.read_at(&mut text, 0).unwrap();
    let text = String::from_utf8(text).unwrap();
    u64::from_str_radix(text.lines().nth(1).unwrap().strip_prefix("identity ").unwrap(), 16).unwrap()
}

/// Creates a new ledger whose log contains only these entries.
fn write_log(disk: &MemoryDisk, entries: &[(u16, Vec<u8>)]) {
    drop(open(disk));
    let (shared, options): (Arc<dyn Disk>, _) = (Arc::new(disk.clone()), WalOptions::new(identity(disk)));
    let (mut wal, _) =
        Wal::open(shared, Path::new("log"), &options, SegmentNumber::FIRST, &mut |_, _| Ok(())).unwrap();
    for (index, (kind, body)) in (1_u64..).zip(entries) {
        let timestamp = Timestamp::new(index * 1_000_000);
        let (group, index) = (GroupId::new(1), LogIndex::new(index));
        wal.append(&WalEntry { group, index, term: 0, kind: *kind, timestamp, body }).unwrap();
    }
    wal.commit().unwrap();
    wal.commit_and_mark_complete().unwrap();
}

fn encoded(command: &Command<'_>) -> (u16, Vec<u8>) {
    let (kind, body) = command.encode();
    (kind, body.to_vec())
}

fn accounts() -> [Account; 2] {
    [1, 2].map(|id| Account { id: AccountId::new(id), ledger: CNY, code: Code::new(1), ..Account::default() })
}

fn transfer(id: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(5),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn behaviour(ledger: &Ledger) -> Behaviour {
    ledger.look(fen_book::Book::behaviour).unwrap()
}

#[test]
fn ledger_with_an_undecodable_entry_opens_without_loss() {
    let disk = MemoryDisk::new();
    let too_many = Product {
        id: 900,
        ledger: CNY,
        limits: LendingLimits { regions: (0..1_025).collect(), ..LendingLimits::default() },
        ..Product::default()
    };
    let undecodable = LoanCommand::PutProduct(Box::new(too_many)).encode();
    let entries = [
        encoded(&Command::CreateAccounts(&accounts())),
        (kind::LOANS, undecodable),
        encoded(&Command::CreateTransfers(&[transfer(7)])),
    ];
    write_log(&disk, &entries);
    for attempt in 0..2 {
        let ledger = open(&disk);
        let [entry] = ledger.unreadable_entries() else { panic!("expected exactly one unreadable entry") };
        assert_eq!((entry.index, entry.kind), (2, kind::LOANS));
        assert!(entry.reason.contains("not a loan command"), "{}", entry.reason);
        assert_eq!(ledger.audit().unwrap().faults, Vec::<String>::new());
        let outcomes = ledger.create_transfers(&[transfer(7), transfer(8)]).unwrap();
        let second = if attempt == 0 { CreateTransferStatus::Created } else { CreateTransferStatus::Exists };
        let statuses: Vec<_> = outcomes.iter().map(|outcome| outcome.status).collect();
        assert_eq!(statuses, [CreateTransferStatus::Exists, second]);
    }
}

#[test]
fn new_behaviour_starts_at_first_command_and_persists() {
    let disk = MemoryDisk::new();
    write_log(&disk, &[encoded(&Command::CreateAccounts(&accounts()))]);
    let ledger = open(&disk);
    assert_eq!(behaviour(&ledger), Behaviour::V1);
    drop(ledger);
    let ledger = open(&disk);
    assert_eq!(behaviour(&ledger), Behaviour::V1, "reading changes nothing");
    ledger.create_transfers(&[transfer(7)]).unwrap();
    assert_eq!(behaviour(&ledger), Behaviour::NEWEST);
    drop(ledger);
    assert_eq!(behaviour(&open(&disk)), Behaviour::NEWEST);
    assert_eq!(behaviour(&Ledger::in_memory(Timestamp::new(1))), Behaviour::NEWEST);
}

#[test]
fn invalid_commands_are_rejected_before_the_log() {
    let disk = MemoryDisk::new();
    let ledger = open(&disk);
    for body in [Body::Loans(vec![1, 2, 3]), Body::Batch(vec![1, 2, 3]), Body::Behave(Behaviour::new(99))] {
        assert!(matches!(ledger.submit(body), Err(LedgerError::MalformedCommand(_))));
    }
    let large = Body::Loans(vec![0; 2 << 20]);
    assert!(matches!(ledger.submit(large), Err(LedgerError::TooLarge { .. })));
    let amount = Band { min: None, max: Some(Money::new(i128::MAX)) };
    let product = Product { id: 900, ledger: CNY, amount, ..Product::default() };
    let reply = ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
    let LoanReply::Product(reply) = reply else { panic!("expected a product reply") };
    assert_eq!(reply.status.name(), "amount_out_of_range");
    ledger.create_accounts(&accounts()).unwrap();
    drop(ledger);
    let ledger = open(&disk);
    assert!(ledger.unreadable_entries().is_empty());
    assert!(ledger.lookup_accounts(&[AccountId::new(1)]).unwrap()[0].is_some());
}
