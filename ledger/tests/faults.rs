//! Tests a ledger on a disk that fills up or corrupts data.

use fen_ledger::{
    Account, AccountId, Amount, Code, CreateTransferStatus, Ledger, LedgerCode, LedgerError, Options,
    SystemClock, Transfer, TransferId,
};
use fen_store::checkpoint::PageStore;
use fen_store::disk::{Disk, MemoryDisk};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Timeout for a checkpoint to complete.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_mins(1);

/// Enough for several pages of the account table.
const ACCOUNTS: u128 = 2_000;

fn open(disk: &MemoryDisk) -> Result<Ledger, LedgerError> {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = Options { checkpoint_bytes: 1 << 20, ..Options::default() };
    Ledger::open_on(&disk, Arc::new(SystemClock), &options)
}

fn open_accounts(ledger: &Ledger) {
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    ledger.create_accounts(&(1..=ACCOUNTS).map(account).collect::<Vec<_>>()).unwrap();
}

/// Posts one transfer for each id, between the first `accounts` accounts.
fn post(ledger: &Ledger, ids: std::ops::Range<u128>, accounts: u128) {
    let transfer = |id| Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1 + id % accounts),
        credit_account_id: AccountId::new(1 + (id + 1) % accounts),
        amount: Amount::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(9),
        ..Transfer::default()
    };
    for batch in ids.collect::<Vec<_>>().chunks(4_000) {
        let transfers: Vec<Transfer> = batch.iter().map(|id| transfer(*id)).collect();
        for outcome in ledger.create_transfers(&transfers).unwrap() {
            assert_eq!(outcome.status, CreateTransferStatus::Created);
        }
    }
}

fn generation(disk: &MemoryDisk) -> u64 {
    PageStore::list_generations(disk, Path::new("checkpoint")).unwrap().last().copied().unwrap_or(0)
}

/// Posts transfers until a checkpoint has been written. Returns the next unused id.
fn post_until_checkpoint(disk: &MemoryDisk, ledger: &Ledger, mut id: u128) -> u128 {
    let before = generation(disk);
    // A background thread writes the checkpoint, and may be delayed on a busy machine.
    let deadline = Instant::now() + CHECKPOINT_TIMEOUT;
    while Instant::now() < deadline {
        post(ledger, id..id + 100, 10);
        id += 100;
        if generation(disk) > before {
            return id;
        }
    }
    panic!("no checkpoint was written, although one is due after a megabyte");
}

#[test]
fn checkpoint_survives_a_full_disk() {
    let disk = MemoryDisk::new();
    let ledger = open(&disk).unwrap();
    open_accounts(&ledger);
    post(&ledger, 1..4_000, ACCOUNTS);
    disk.set_capacity(Some(disk.used_bytes()));
    // The log has space for these transfers, but the checkpoint that they trigger does not. Later transfers
    // touch few accounts.
    post(&ledger, 4_000..10_000, ACCOUNTS);
    post(&ledger, 10_000..30_000, 10);
    assert_eq!(generation(&disk), 0);
    assert_eq!(ledger.audit().unwrap().faults, Vec::<String>::new(), "reads still work");
    disk.set_capacity(None);
    let next = post_until_checkpoint(&disk, &ledger, 30_000);
    post_until_checkpoint(&disk, &ledger, next);
    let digest = ledger.digest().unwrap();
    drop(ledger);
    disk.simulate_power_loss(7);
    let ledger = open(&disk).unwrap();
    assert!(ledger.recovery().checkpoint_index > 0);
    assert_eq!(ledger.digest().unwrap(), digest);
    assert_eq!(ledger.audit().unwrap().faults, Vec::<String>::new());
}

/// Sends one batch of transfers between two accounts and returns its result.
fn try_post(ledger: &Ledger, first: u128) -> Result<CreateTransferStatus, LedgerError> {
    let transfer = |id| Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2),
        amount: Amount::new(1),
        ledger: LedgerCode::new(156),
        code: Code::new(9),
        ..Transfer::default()
    };
    let transfers: Vec<Transfer> = (first..first + 8_000).map(transfer).collect();
    Ok(ledger.create_transfers(&transfers)?[0].status)
}

#[test]
fn full_disk_rejects_writes_serves_reads_and_recovers() {
    let disk = MemoryDisk::new();
    let shared: Arc<dyn Disk> = Arc::new(disk.clone());
    let options = Options { checkpoint_bytes: 1 << 40, ..Options::default() };
    let ledger = Ledger::open_on(&shared, Arc::new(SystemClock), &options).unwrap();
    open_accounts(&ledger);
    disk.set_capacity(Some(disk.used_bytes()));
    let mut next = 1;
    let rejected = loop {
        match try_post(&ledger, next) {
            Ok(status) => assert_eq!(status, CreateTransferStatus::Created),
            Err(error) => break error,
        }
        next += 8_000;
        assert!(next < 2_000_000, "history should have run out of disk space by now");
    };
    assert!(matches!(rejected, LedgerError::DiskFull(_)), "{rejected}");
    let payer = ledger.lookup_accounts(&[AccountId::new(1)]).unwrap()[0].unwrap();
    assert_eq!(payer.debits_posted, Amount::new(next - 1), "only acknowledged transfers were applied");
    disk.set_capacity(None);
    let deadline = Instant::now() + CHECKPOINT_TIMEOUT;
    let status = loop {
        match try_post(&ledger, next) {
            Err(LedgerError::DiskFull(_)) if Instant::now() < deadline => std::thread::yield_now(),
            result => break result.unwrap(),
        }
    };
    assert_eq!(status, CreateTransferStatus::Created, "the same command is now accepted");
    let digest = ledger.digest().unwrap();
    drop(ledger);
    assert_eq!(open(&disk).unwrap().digest().unwrap(), digest);
}

#[test]
fn a_ledger_closes_on_a_full_disk() {
    let disk = MemoryDisk::new();
    let ledger = open(&disk).unwrap();
    open_accounts(&ledger);
    disk.set_capacity(Some(disk.used_bytes()));
    post(&ledger, 1..20_000, ACCOUNTS);
    let digest = ledger.digest().unwrap();
    drop(ledger);
    disk.set_capacity(None);
    disk.simulate_power_loss(1);
    assert_eq!(open(&disk).unwrap().digest().unwrap(), digest);
}

/// Flips a bit in the first account page of the given checkpoint generation.
fn corrupt_checkpoint(disk: &MemoryDisk, generation: u64) {
    let shared: Arc<dyn Disk> = Arc::new(disk.clone());
    let mut store = PageStore::open_generation(shared, Path::new("checkpoint"), generation).unwrap();
    let current = store.current();
    let (_, location) = current.pages().next().unwrap();
    assert!(disk.flip_bit(Path::new("checkpoint/pages"), location.offset() + 99, 2));
}

#[test]
fn corrupt_checkpoint_falls_back_to_the_previous_one() {
    let disk = MemoryDisk::new();
    let mut ledger = open(&disk).unwrap();
    open_accounts(&ledger);
    let mut next = 1;
    for _ in 0..3 {
        next = post_until_checkpoint(&disk, &ledger, next);
    }
    let digest = ledger.digest().unwrap();
    // Restart twice, because the log must still reach back far enough after a restart.
    for seed in 0..2 {
        drop(ledger);
        disk.simulate_power_loss(seed);
        ledger = open(&disk).unwrap();
        assert!(!ledger.recovery().newest_checkpoint_was_damaged);
    }
    drop(ledger);
    corrupt_checkpoint(&disk, generation(&disk));
    let ledger = open(&disk).unwrap();
    assert!(ledger.recovery().newest_checkpoint_was_damaged);
    assert_eq!(ledger.digest().unwrap(), digest);
    // The next checkpoint replaces the corrupt one.
    let next = post_until_checkpoint(&disk, &ledger, next);
    post_until_checkpoint(&disk, &ledger, next);
    let digest = ledger.digest().unwrap();
    drop(ledger);
    let ledger = open(&disk).unwrap();
    assert!(!ledger.recovery().newest_checkpoint_was_damaged);
    assert_eq!(ledger.digest().unwrap(), digest);
    drop(ledger);

    let newest = generation(&disk);
    corrupt_checkpoint(&disk, newest);
    corrupt_checkpoint(&disk, newest - 1);
    let error = open(&disk).err().unwrap().to_string();
    assert!(error.starts_with("cannot open the ledger: page 0 of table"), "{error}");
    assert!(error.ends_with("restore the ledger from a backup"), "{error}");
}

#[test]
fn bit_rot_in_last_command_is_not_mistaken_for_a_torn_write() {
    let disk = MemoryDisk::new();
    let ledger = open(&disk).unwrap();
    open_accounts(&ledger);
    let id: u128 = 0xFEED_BEEF_0123_4567_89AB;
    post(&ledger, id..id + 1, ACCOUNTS);
    drop(ledger);
    let path = Path::new("log/00000000000000000001.wal");
    let mut head = vec![0; 1 << 20];
    disk.open(path).unwrap().read_at(&mut head, 0).unwrap();
    let offset = head.windows(16).position(|window| window == id.to_le_bytes()).unwrap();
    assert!(disk.flip_bit(path, offset as u64, 0));
    let error = open(&disk).err().unwrap().to_string();
    assert!(error.contains("00000000000000000001.wal is corrupt at byte"), "{error}");
    assert!(disk.flip_bit(path, offset as u64, 0));
    assert_eq!(open(&disk).unwrap().lookup_transfers(&[TransferId::new(id)]).unwrap().len(), 1);
}
