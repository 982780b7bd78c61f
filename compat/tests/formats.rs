//! Checks that a changed file format gets a new version number. The test writes the same small ledger each
//! time and compares each format's bytes with the entry for its version in `compat/formats.txt`.
//!
//! The human-readable table is in `docs/storage.md`.

use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::snapshot::SNAPSHOT_VERSION;
use fen_book::{Behaviour, Command};
use fen_ledger::shard::CHECKPOINT_VERSION;
use fen_ledger::{
    Account, AccountId, Amount, BusinessDate, Clock, Code, Ledger, LedgerCode, LoanNumber, Options,
    ProductNumber,
};
use fen_ledger::{Timestamp, Transfer, TransferFlags, TransferId};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::wal::{RecoveredFrame, SegmentNumber, Wal, WalEntry, WalOptions};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A clock that never advances. The ledger still issues increasing timestamps.
struct FixedClock;

impl Clock for FixedClock {
    fn now(&self) -> Timestamp {
        Timestamp::new(1_780_000_000_000_000_000)
    }
}

/// The time allowed for writing a segment and a checkpoint.
const TIMEOUT: Duration = Duration::from_mins(2);
/// One more transfer than a segment holds.
const TRANSFERS: u128 = 65_537;
const CNY: LedgerCode = LedgerCode::new(156);
const IDENTITY: u64 = 0xaa;

fn transfer(number: u128) -> Transfer {
    Transfer {
        id: TransferId::new(1_000 + number),
        debit_account_id: AccountId::new(1 + number % 5),
        credit_account_id: AccountId::new(7 + number % 3),
        amount: Amount::new(1 + number % 1_000),
        user_data_128: number / 7,
        ledger: CNY,
        code: Code::new(10),
        flags: if number % 100 == 99 { TransferFlags::PENDING } else { TransferFlags::NONE },
        ..Transfer::default()
    }
}

fn create_loan(ledger: &Ledger) {
    let percent = |text| fen_terms::Percent::parse(text).unwrap();
    let terms = SpecifiedTerms {
        rate: Some(fen_terms::Rate::daily(percent("0.05"))),
        periods: Some(5),
        period: Some(fen_terms::Period { unit: fen_terms::PeriodUnit::Month, every: 1 }),
        amortisation: Some(fen_terms::Amortisation::EqualPrincipal),
        ..SpecifiedTerms::default()
    };
    let product = Product { id: 7, ledger: CNY, terms, ..Product::default() };
    ledger.loans(&LoanCommand::PutProduct(Box::new(product))).unwrap();
    let day = |text| BusinessDate::new(fen_terms::Day::parse(text).unwrap().number());
    let opening = Opening {
        product_id: ProductNumber(7),
        account_id: AccountId::new(1),
        amount: Amount::new(100_000),
        ..Opening::default()
    };
    let operation = LoanAction::Disburse(Box::new(opening));
    let order =
        LoanOperation { id: 900, loan_id: LoanNumber(9), effective_on: day("2026-01-11"), act: operation };
    ledger.loans(&LoanCommand::Orders(vec![order])).unwrap();
    ledger.loans(&LoanCommand::DayEnd { through: day("2026-02-20"), loans_max: 0 }).unwrap();
}

/// Waits until a directory contains a matching file.
fn wait_for(disk: &dyn Disk, directory: &str, predicate: impl Fn(&str) -> bool) -> PathBuf {
    let started_at = Instant::now();
    loop {
        let names = disk.list(Path::new(directory)).unwrap_or_default();
        if let Some(name) = names.iter().find(|name| predicate(name)) {
            return Path::new(directory).join(name);
        }
        assert!(started_at.elapsed() < TIMEOUT, "timed out: {directory} contains only {names:?}");
        std::thread::yield_now();
    }
}

fn bytes(disk: &dyn Disk, path: &Path) -> Vec<u8> {
    let file = disk.open(path).unwrap();
    let mut bytes = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
    file.read_at(&mut bytes, 0).unwrap();
    // Preallocated space is not part of the format.
    let end = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    bytes.truncate(end);
    bytes
}

/// Returns the version number that follows a file's magic bytes.
fn format_version(bytes: &[u8]) -> u32 {
    u32::from_le_bytes(*bytes[8..].first_chunk().unwrap())
}

/// Returns a disk with a ledger that has no commands.
fn empty_ledger() -> Arc<dyn Disk> {
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    let format_file = format!("fen ledger, format {}\nidentity {IDENTITY:016x}\n", fen_ledger::DATA_FORMAT);
    let file = disk.create(Path::new("FORMAT")).unwrap();
    file.write_at(format_file.as_bytes(), 0).unwrap();
    file.sync().unwrap();
    disk.sync_dir(Path::new("")).unwrap();
    disk
}

/// Returns a ledger with only a copy of the log, which activates `behaviour`. The copy has one entry per write, because
/// the original batching depends on timing.
fn copy_log(disk: &Arc<dyn Disk>, behaviour: Behaviour) -> Arc<dyn Disk> {
    let (directory, options) = (Path::new("log"), WalOptions::new(IDENTITY));
    let scratch_disk = empty_ledger();
    let activation = Command::Behave(&behaviour);
    let (kind, body) = activation.encode();
    let ignore_frame = &mut |_, _: RecoveredFrame<'_>| Ok(());
    let (mut wal, _) =
        Wal::open(Arc::clone(&scratch_disk), directory, &options, SegmentNumber::FIRST, ignore_frame)
            .unwrap();
    let mut copy = |_, found: RecoveredFrame<'_>| {
        match found {
            RecoveredFrame::Entry(entry) if entry.kind == kind => {
                wal.append(&WalEntry { body, ..entry }).unwrap()
            }
            RecoveredFrame::Entry(entry) => wal.append(&entry).unwrap(),
            RecoveredFrame::Control(control) => wal.append_control(&control).unwrap(),
        };
        wal.commit().map_err(Into::into)
    };
    Wal::open(Arc::clone(disk), directory, &options, SegmentNumber::FIRST, &mut copy).unwrap();
    drop(wal);
    scratch_disk
}

/// Returns the first segment and its id index, as the rules of the last release fill them. Later rules record more in
/// the same format.
fn released_journal(disk: &Arc<dyn Disk>) -> [Vec<u8>; 2] {
    let disk = copy_log(disk, Behaviour::V6);
    let ledger = Ledger::open_on(&disk, Arc::new(FixedClock), &Options::default()).unwrap();
    ledger.create_transfers(&[transfer(TRANSFERS)]).unwrap();
    ["seg", "run"]
        .map(|extension| bytes(&*disk, &wait_for(&*disk, "journal", |name| has_extension(name, extension))))
}

/// Returns each file format with its version number, and its bytes.
fn written_formats() -> Vec<(String, Vec<u8>)> {
    let disk = empty_ledger();
    let ledger = Ledger::open_on(&disk, Arc::new(FixedClock), &Options::default()).unwrap();
    let account =
        |id| Account { id: AccountId::new(id), ledger: CNY, code: Code::new(1), ..Account::default() };
    ledger.create_accounts(&(1..=9).map(account).collect::<Vec<_>>()).unwrap();
    create_loan(&ledger);
    for first in (0..TRANSFERS).step_by(8_000) {
        let transfers: Vec<Transfer> = (first..TRANSFERS.min(first + 8_000)).map(transfer).collect();
        ledger.create_transfers(&transfers).unwrap();
    }
    wait_for(&*disk, "journal", |name| has_extension(name, "seg"));
    wait_for(&*disk, "journal", |name| has_extension(name, "run"));
    drop(ledger);
    let [segment, run] = released_journal(&disk);
    // Which of a segment's records a checkpoint contains depends on when the book evicts them. After
    // reopening, they are evicted.
    let eager_checkpoint = Options { checkpoint_bytes: 1, ..Options::default() };
    let ledger = Ledger::open_on(&disk, Arc::new(FixedClock), &eager_checkpoint).unwrap();
    ledger.create_transfers(&[transfer(TRANSFERS)]).unwrap();
    let manifest = bytes(&*disk, &wait_for(&*disk, "checkpoint", |name| name.starts_with("MANIFEST-")));
    let pages = bytes(&*disk, Path::new("checkpoint/pages"));
    drop(ledger);
    let copy = copy_log(&disk, Behaviour::NEWEST);
    let log = bytes(&*copy, &wait_for(&*copy, "log", |name| name.ends_with("1.wal")));

    // A behaviour version is activated by a log entry and stored in checkpoints.
    let behaviour = Behaviour::NEWEST;
    let log_number = format!("log {}.{}.{behaviour}", fen_ledger::DATA_FORMAT, format_version(&log));
    let checkpoint = format!(
        "checkpoint {}.{CHECKPOINT_VERSION}.{SNAPSHOT_VERSION}.{behaviour}",
        format_version(&manifest)
    );
    vec![
        (log_number, log),
        (checkpoint, [manifest, pages].concat()),
        (format!("segment {}", format_version(&segment)), segment),
        (format!("id-index {}", format_version(&run)), run),
    ]
}

fn has_extension(name: &str, extension: &str) -> bool {
    Path::new(name).extension().is_some_and(|found| found == extension)
}

#[test]
fn file_formats_are_stable_within_a_version() {
    for (kind, bytes) in written_formats() {
        fen_kept::formats::assert_unchanged(&kind, &[&bytes]);
    }
}
