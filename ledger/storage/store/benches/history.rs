//! Measures the cost of a sealed transfer: its size on disk, and the time to seal and to read it.
//!
//! Workload: chunks of plain transfers (random amounts below 100,000, one ledger, four codes) between
//! uniformly random accounts. Ids are either sequential or random over 128 bits. Single-threaded, median
//! timings, warm page cache.

use fen_book::{
    Account, AccountFilter, AccountId, AccountSlot, Amount, CHUNK_RECORDS, Chunk, Code, LedgerCode,
    OpeningBalance, QueryFilter, RecordNumber, Timestamp, Transfer, TransferId,
};
use fen_store::disk::{Disk, RealDisk};
use fen_store::journal::Journal;
use fen_store::segment::{Segment, SegmentHash, encode};
use std::hint::black_box;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How transfer ids are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Ids {
    Sequential,
    Random,
}

/// A seeded generator of chunks.
struct Workload {
    seed: u64,
    id_order: Ids,
    accounts: Vec<Account>,
    chunks_generated: u32,
    transfers_generated: u128,
    timestamp: u64,
}

impl Workload {
    fn new(accounts: u32, id_order: Ids) -> Self {
        let account = |slot: u32| Account { id: AccountId::new(u128::from(slot) + 1), ..Account::default() };
        let accounts = (0..accounts).map(account).collect();
        Self {
            seed: 42,
            id_order,
            accounts,
            chunks_generated: 0,
            transfers_generated: 0,
            timestamp: 1_700_000_000_000_000_000,
        }
    }

    fn random(&mut self) -> u64 {
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.seed ^ (self.seed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random() % u64::try_from(bound).expect("small")).expect("small")
    }

    fn register_account(&mut self, index: usize, chunk: &mut Chunk, ids: &mut Vec<AccountId>) -> AccountSlot {
        let slot = AccountSlot::new(u32::try_from(index).expect("small"));
        let account = &mut self.accounts[index];
        if account.reserved != chunk.number + 1 {
            let opening_balance =
                OpeningBalance { opening: account.balances(), slot, previous: account.reserved, reserved: 0 };
            account.reserved = chunk.number + 1;
            chunk.touches.push(opening_balance);
            ids.push(account.id);
        }
        slot
    }

    fn chunk(&mut self) -> (Chunk, Vec<AccountId>) {
        let mut chunk = Chunk {
            number: self.chunks_generated,
            records: Vec::new(),
            touches: Vec::new(),
            slots: Vec::new(),
            part_posts: Vec::new(),
        };
        self.chunks_generated += 1;
        let mut ids = Vec::new();
        for position in 0..CHUNK_RECORDS {
            self.timestamp += if position % 8_189 == 0 { 4_000_000 } else { 1 };
            self.transfers_generated += 1;
            let debit = self.below(self.accounts.len());
            let credit = (debit + 1 + self.below(self.accounts.len() - 1)) % self.accounts.len();
            let slots = [debit, credit].map(|index| self.register_account(index, &mut chunk, &mut ids));
            let amount = u128::from(self.random() % 100_000);
            self.accounts[debit].debits_posted =
                Amount::new(self.accounts[debit].debits_posted.get() + amount);
            self.accounts[credit].credits_posted =
                Amount::new(self.accounts[credit].credits_posted.get() + amount);
            let id = match self.id_order {
                Ids::Sequential => self.transfers_generated,
                Ids::Random => u128::from(self.random()) << 64 | u128::from(self.random()),
            };
            chunk.records.push(Transfer {
                id: TransferId::new(id),
                debit_account_id: self.accounts[debit].id,
                credit_account_id: self.accounts[credit].id,
                amount: Amount::new(amount),
                ledger: LedgerCode::new(156),
                code: Code::new(u16::try_from(1 + self.random() % 4).expect("small")),
                timestamp: Timestamp::new(self.timestamp),
                ..Transfer::default()
            });
            chunk.slots.push(slots);
        }
        (chunk, ids)
    }
}

/// Returns the median of several timings of the same work.
fn median(times: usize, mut work: impl FnMut()) -> Duration {
    let mut timings: Vec<Duration> = (0..times)
        .map(|_| {
            let started = Instant::now();
            work();
            started.elapsed()
        })
        .collect();
    timings.sort_unstable();
    timings[times / 2]
}

fn nanos_per_item(duration: Duration, count: usize) -> u128 {
    duration.as_nanos() / u128::try_from(count).expect("small")
}

fn segments(accounts: u32, ids: Ids) {
    let mut workload = Workload::new(accounts, ids);
    for _ in 0..4 {
        workload.chunk();
    }
    let (chunk, account_ids) = workload.chunk();
    let mut bytes = Vec::new();
    let encoding = median(7, || bytes = encode(black_box(&chunk), &account_ids));
    let hashing = median(7, || {
        black_box(SegmentHash::compute(&bytes));
    });
    let directory = tempfile::tempdir().expect("failed to create a temporary directory");
    let disk = RealDisk::open(directory.path()).expect("a disk");
    let path = Path::new("bench.seg");
    let file = disk.create(path).expect("a file");
    file.write_at(&bytes, 0).expect("written");
    let segment = Arc::new(Segment::open(file, path).expect("a segment"));
    let positions: Vec<u32> =
        (0..10_000).map(|_| u32::try_from(workload.below(CHUNK_RECORDS)).expect("small")).collect();
    let reading = median(5, || {
        for position in &positions {
            black_box(segment.read_record(*position).expect("a record"));
        }
    });
    let opening_balance_time = median(5, || {
        for opening_balance in chunk.touches.iter().take(10_000) {
            black_box(segment.find_account(opening_balance.slot).expect("failed to read an opening balance"));
        }
    });
    println!(
        "{accounts} accounts, {ids:?} ids: {:.1} bytes per transfer; encode {} ns, hash {} ns per \
         transfer; one record {} ns, one opening balance {} ns",
        f64::from(u32::try_from(bytes.len()).expect("small")) / 65_536.0,
        nanos_per_item(encoding, CHUNK_RECORDS),
        nanos_per_item(hashing, CHUNK_RECORDS),
        nanos_per_item(reading, positions.len()),
        nanos_per_item(opening_balance_time, chunk.touches.len().min(10_000)),
    );
}

/// Seals `chunks` chunks and benchmarks queries against the journal.
fn journal(accounts: u32, ids: Ids, chunks: u32) {
    let mut workload = Workload::new(accounts, ids);
    let directory = tempfile::tempdir().expect("failed to create a temporary directory");
    let disk = Arc::new(RealDisk::open(directory.path()).expect("a disk"));
    let journal = Journal::open(disk.clone(), Path::new("journal")).expect("a journal");
    let mut known = Vec::new();
    let (mut sealing, mut merging) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..chunks {
        let (chunk, account_ids) = workload.chunk();
        known.push(chunk.records[77].id);
        let started = Instant::now();
        journal.seal(&chunk, &account_ids).expect("sealed");
        sealing += started.elapsed();
        let started = Instant::now();
        while journal.merge_once(u32::MAX).expect("merged") {}
        merging += started.elapsed();
    }
    let records = CHUNK_RECORDS * usize::try_from(chunks).expect("small");
    let files = std::fs::read_dir(directory.path().join("journal")).expect("a directory");
    let bytes: u64 =
        files.map(|file| file.expect("a file").metadata().expect("failed to read the file size").len()).sum();
    println!(
        "{accounts} accounts, {ids:?} ids, {records} transfers: {:.1} bytes per transfer, index \
         included; seal {} ns, merge {} ns per transfer",
        f64::from(u32::try_from(bytes / 1_000).expect("small")) * 1_000.0
            / f64::from(u32::try_from(records).expect("small")),
        nanos_per_item(sealing, records),
        nanos_per_item(merging, records),
    );
    bench_lookups(&mut workload, &journal, &known);
    bench_scans(&journal, &workload);
    drop(journal);
    let opening = median(5, || {
        black_box(Journal::open(disk.clone(), Path::new("journal")).expect("a journal"));
    });
    println!("  opening: {} us", opening.as_micros());
}

/// Benchmarks a full statement page, newest first, for an account with one thousandth of ten million
/// transfers.
fn bench_statement_page() {
    let mut workload = Workload::new(2_000, Ids::Random);
    let directory = tempfile::tempdir().expect("failed to create a temporary directory");
    let disk = Arc::new(RealDisk::open(directory.path()).expect("a disk"));
    let journal = Journal::open(disk, Path::new("journal")).expect("a journal");
    for _ in 0..153 {
        let (chunk, account_ids) = workload.chunk();
        journal.seal(&chunk, &account_ids).expect("sealed");
    }
    bench_scans(&journal, &workload);
}

fn bench_lookups(workload: &mut Workload, journal: &Journal, known: &[TransferId]) {
    let random: Vec<TransferId> = (0..8_189)
        .map(|_| TransferId::new(u128::from(workload.random()) << 64 | u128::from(workload.random())))
        .collect();
    let sequential: Vec<TransferId> =
        (1..8_190).map(|next| TransferId::new(workload.transfers_generated + next)).collect();
    for (name, ids) in [("random absent", &random), ("sequential absent", &sequential)] {
        journal.find_transfers(ids).expect("the lookup failed");
        let lookup_time = median(9, || {
            black_box(journal.find_transfers(ids).expect("the lookup failed"));
        });
        println!("  one of 8,189 {name} ids: {} ns", nanos_per_item(lookup_time, ids.len()));
    }
    let lookup_time = median(9, || {
        for id in known {
            black_box(
                journal.find_transfer(*id).expect("the lookup failed").expect("the transfer must exist"),
            );
        }
    });
    println!("  one present id: {} ns", nanos_per_item(lookup_time, known.len()));
}

fn bench_scans(journal: &Journal, workload: &Workload) {
    let newest = Some(journal.sealed_chunk_count() - 1);
    let filter = AccountFilter {
        debits: true,
        credits: true,
        limit: 8_189,
        reversed: true,
        ..AccountFilter::default()
    };
    let slot = AccountSlot::new(5);
    let entries = journal.account_transfers(slot, newest, &filter).count();
    let transfers = median(51, || {
        black_box(journal.account_transfers(slot, newest, &filter).count());
    });
    let balances = median(51, || {
        black_box(journal.account_balances(slot, newest, &filter).count());
    });
    println!(
        "  a statement of {entries} entries of one of {} accounts: {} us; with balances {} us",
        workload.accounts.len(),
        transfers.as_micros(),
        balances.as_micros(),
    );
    let started = Instant::now();
    let records = journal.records_from(RecordNumber::ZERO).map(|found| found.expect("a record")).fold(
        0,
        |count, found| {
            black_box(found);
            count + 1
        },
    );
    println!("  full scan: {} ns per record", nanos_per_item(started.elapsed(), records));
    let rare = QueryFilter { user_data_64: 7, limit: 10, ..QueryFilter::default() };
    let started = Instant::now();
    let end = journal.first_unsealed_record();
    assert_eq!(journal.query_transfers(&rare, end).count(), 0, "no transfer should match");
    println!("  a query resolved by zone maps: {} us", started.elapsed().as_micros());
}

fn main() {
    if cfg!(debug_assertions) {
        return println!("run benchmarks in release mode");
    }
    println!("seed 42; one thread; page cache warm; sealing syncs every file");
    // The argument `segments`, `page` or `journal` runs only that part.
    let requested: Vec<String> = std::env::args().skip(1).filter(|part| !part.starts_with('-')).collect();
    let is_requested = |part: &str| requested.is_empty() || requested.iter().any(|name| name == part);
    for accounts in [10_000, 1_000_000] {
        for ids in [Ids::Sequential, Ids::Random] {
            if is_requested("segments") {
                segments(accounts, ids);
            }
        }
    }
    if is_requested("page") {
        bench_statement_page();
    }
    if is_requested("journal") {
        journal(10_000, Ids::Sequential, 153);
        journal(1_000_000, Ids::Random, 153);
    }
}
