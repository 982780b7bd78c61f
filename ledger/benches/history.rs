//! Measures what history costs an on-disk ledger, and how fast it can be queried.
//!
//! Workload: transfers of 1 to 1,000 minor units from 10,000 uniformly chosen accounts to one hot account
//! that is in every transfer. One account pays at regular intervals, so that 8,189 of its entries are spread
//! over the whole history. Ids are sequential or random over 128 bits, and every transfer has a random
//! 128-bit reference. Batches of 8,189, eight in flight, one process. Runs with and without secondary indexes
//! alternate. The final table shows each metric next to its target.
//!
//! Run with `cargo bench -p fen-ledger --bench history -- [TRANSFERS] [RUNS] [random]`. Bytes written is
//! `write_bytes` from `/proc/self/io`, measured from before the directory is created until it is closed. It
//! includes the log, journal, id index, checkpoints and secondary indexes. Before each cold lookup, all of
//! the directory's files are evicted from the page cache (`posix_fadvise`, `DONTNEED`). The ledger's own
//! in-memory state is unaffected.

use fen_ledger::search::Bounds;
use fen_ledger::{
    Account, AccountId, Amount, Body, Code, Direction, Ledger, LedgerCode, Options, Period, StatementQuery,
    Ticket, Transfer, TransferId, TransferSearch,
};
use rustix::fs::{Advice, fadvise};
use std::collections::VecDeque;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const BATCH_SIZE: usize = 8_189;
/// Entries per statement page.
const PAGE_SIZE: u32 = 8_189;
const IN_FLIGHT: usize = 8;
const ACCOUNTS: u64 = 10_000;
const HOT_ACCOUNT: AccountId = AccountId::new(1);
/// An account that appears only in the first ten transfers.
const DORMANT_ACCOUNT: AccountId = AccountId::new(2);
/// An account that appears in one page's worth of transfers, evenly spread.
const PERIODIC_ACCOUNT: AccountId = AccountId::new(3);

struct Rng(u64);

impl Rng {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn next_u128(&mut self) -> u128 {
        u128::from(self.next()) << 64 | u128::from(self.next())
    }
}

fn transfer(number: u64, config: &BenchConfig) -> Transfer {
    let mut rng = Rng(number.wrapping_mul(0x1234_5678_9abc_def1));
    let is_spread = number.is_multiple_of((config.transfer_count / u64::from(PAGE_SIZE)).max(2));
    let debit = match number {
        0..10 => DORMANT_ACCOUNT,
        _ if is_spread => PERIODIC_ACCOUNT,
        _ => AccountId::new(u128::from(4 + rng.next() % (ACCOUNTS - 3))),
    };
    let id = if config.uses_random_ids { rng.next_u128() } else { u128::from(number) + 1 };
    Transfer {
        id: TransferId::new(id),
        debit_account_id: debit,
        credit_account_id: HOT_ACCOUNT,
        amount: Amount::new(u128::from(1 + rng.next() % 1_000)),
        user_data_128: Rng(number).next_u128(),
        ledger: LedgerCode::new(156),
        code: Code::new(10),
        ..Transfer::default()
    }
}

/// Returns the path and size of every file under a directory.
fn files(directory: &Path) -> Vec<(PathBuf, u64)> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory).expect("failed to list a benchmark directory").flatten() {
        let Ok(metadata) = entry.metadata() else { continue };
        if metadata.is_dir() {
            all.extend(files(&entry.path()));
        } else {
            all.push((entry.path(), metadata.len()));
        }
    }
    all
}

fn directory_bytes(directory: &Path) -> u64 {
    if directory.exists() { files(directory).iter().map(|(_, bytes)| bytes).sum() } else { 0 }
}

/// Returns the number of bytes that this process has written to storage.
fn written() -> u64 {
    let io = fs::read_to_string("/proc/self/io").expect("failed to read /proc/self/io");
    let line = io
        .lines()
        .find_map(|line| line.strip_prefix("write_bytes: "))
        .expect("/proc/self/io has no write_bytes line");
    line.parse().expect("write_bytes in /proc/self/io is not a number")
}

/// Formats a ratio with one decimal.
fn format_ratio(amount: u64, divisor: u64) -> String {
    let tenths = amount * 10 / divisor.max(1);
    format!("{}.{}", tenths / 10, tenths % 10)
}

/// The results of one run, for the final table.
struct RunResult {
    elapsed: Duration,
    /// Size in bytes of all files except the log.
    stored_bytes: u64,
    written_bytes: u64,
    /// Each query's name, latency and target.
    query_results: Vec<[String; 3]>,
}

struct BenchConfig {
    transfer_count: u64,
    uses_random_ids: bool,
    secondary_indexes: bool,
}

fn open(dir: &Path, secondary_indexes: bool) -> Ledger {
    let options = Options { secondary_indexes, ..Options::default() };
    Ledger::open_with(dir, &options).expect("failed to open the benchmark ledger")
}

/// Posts all transfers and returns the elapsed time.
fn ingest(ledger: &Ledger, config: &BenchConfig) -> Duration {
    let account = |id: u64| Account {
        id: AccountId::new(u128::from(id)),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    let accounts: Vec<Account> = (1..=ACCOUNTS).map(account).collect();
    for batch in accounts.chunks(BATCH_SIZE) {
        ledger.create_accounts(batch).expect("failed to create the benchmark accounts");
    }
    let numbers: Vec<u64> = (0..config.transfer_count).collect();
    let batches: Vec<Vec<Transfer>> = numbers
        .chunks(BATCH_SIZE)
        .map(|batch| batch.iter().map(|number| transfer(*number, config)).collect())
        .collect();
    let start = Instant::now();
    let mut in_flight: VecDeque<Ticket> = VecDeque::new();
    for batch in batches {
        if in_flight.len() == IN_FLIGHT
            && let Some(first) = in_flight.pop_front()
        {
            first.wait().expect("failed to apply a batch of transfers");
        }
        in_flight
            .push_back(ledger.submit(Body::Transfers(batch)).expect("failed to submit a batch of transfers"));
    }
    for ticket in in_flight {
        ticket.wait().expect("failed to apply a batch of transfers");
    }
    start.elapsed()
}

fn percentiles(mut samples: Vec<Duration>) -> String {
    samples.sort_unstable();
    let at = |percentile: usize| samples[(samples.len() - 1) * percentile / 100].as_micros();
    format!("p50 {}, p99 {} us of {}", at(50), at(99), samples.len())
}

fn median(mut samples: Vec<Duration>) -> Duration {
    samples.sort_unstable();
    samples[samples.len() / 2]
}

fn drop_caches(directory: &Path) {
    for (path, _) in files(directory) {
        if let Ok(file) = File::open(&path) {
            file.sync_all().expect("failed to sync a ledger file");
            fadvise(&file, 0, None, Advice::DontNeed).expect("failed to evict a file from the page cache");
        }
    }
}

fn time_runs<T>(times: usize, mut before: impl FnMut(), mut work: impl FnMut(usize) -> T) -> Vec<Duration> {
    (0..times)
        .map(|iteration| {
            before();
            let start = Instant::now();
            std::hint::black_box(work(iteration));
            start.elapsed()
        })
        .collect()
}

fn run_queries(dir: &Path, config: &BenchConfig) -> Vec<[String; 3]> {
    let mut table: Vec<[String; 3]> = Vec::new();
    let mut record =
        |name: &str, took: String, target: &str| table.push([name.to_owned(), took, target.to_owned()]);
    let ledger = open(dir, true);
    for (name, account_id, limit, target) in [
        ("last 10 of the hot account", HOT_ACCOUNT, 10, ""),
        ("last 10 of an account whose only 10 entries are the oldest", DORMANT_ACCOUNT, 10, ""),
        ("last 8,189 of the hot account", HOT_ACCOUNT, PAGE_SIZE, "10,000 us"),
        ("last 8,189 of an account, spread over the whole history", PERIODIC_ACCOUNT, PAGE_SIZE, "10,000 us"),
    ] {
        let (period, direction) = (Period::All, Direction::NewestFirst);
        let statement = StatementQuery { account_id, period, direction, after: None, limit };
        let page =
            time_runs(101, || (), |_| ledger.statement(&statement).expect("failed to read a statement page"));
        record(name, percentiles(page), target);
    }
    let mut rng = Rng(5);
    let sample: Vec<Transfer> =
        (0..400).map(|_| transfer(rng.next() % config.transfer_count, config)).collect();
    let found = time_runs(
        sample.len(),
        || (),
        |at| ledger.lookup_transfers(&[sample[at].id]).expect("failed to look up a transfer"),
    );
    record("one transfer by id, warm", percentiles(found), "");
    let found = time_runs(
        sample.len(),
        || drop_caches(dir),
        |at| ledger.lookup_transfers(&[sample[at].id]).expect("failed to look up a transfer"),
    );
    record("one transfer by id, cold", percentiles(found), "p99 1,000 us");
    let by_reference = |at: usize| {
        let search = TransferSearch {
            user_data_128: Bounds::only(sample[at].user_data_128),
            limit: 10,
            ..TransferSearch::default()
        };
        let found = ledger.search_transfers(&search).expect("failed to search by reference");
        assert_eq!(found.transfers.len(), 1, "each reference matches exactly one transfer");
    };
    record("one transfer by reference, warm", percentiles(time_runs(sample.len(), || (), by_reference)), "");
    let start = Instant::now();
    let audit = ledger.audit().expect("failed to audit the benchmark ledger");
    assert!(audit.faults.is_empty(), "{:?}", audit.faults);
    let took = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX);
    record("full audit", format!("{} M transfers/s", format_ratio(config.transfer_count, took)), "5 M/s");
    table
}

fn run(config: &BenchConfig, runs_queries: bool) -> RunResult {
    let dir =
        tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("failed to create the benchmark directory");
    let before = written();
    let ledger = open(dir.path(), config.secondary_indexes);
    let elapsed = ingest(&ledger, config);
    let start = Instant::now();
    let sealed = config.transfer_count / 65_536 * 65_536;
    while config.secondary_indexes && ledger.indexed().is_some_and(|[records, _]| records < sealed) {
        std::thread::sleep(Duration::from_millis(5));
    }
    let index_lag = start.elapsed();
    drop(ledger);
    let bytes_written = written() - before;
    let bytes_of = |name: &str| directory_bytes(&dir.path().join(name));
    let part = |name: &str| format_ratio(bytes_of(name), config.transfer_count);
    println!(
        "indexes {}: {} k transfers/s, index lag {} ms; bytes written per transfer {}; at rest: \
         journal {}, secondary indexes {}, log {}, checkpoints {}",
        if config.secondary_indexes { "on " } else { "off" },
        u128::from(config.transfer_count) / elapsed.as_millis().max(1),
        index_lag.as_millis(),
        format_ratio(bytes_written, config.transfer_count),
        part("journal"),
        part("lookup"),
        part("log"),
        part("checkpoint"),
    );
    let stored_bytes = bytes_of("journal") + bytes_of("lookup");
    let config = if runs_queries { run_queries(dir.path(), config) } else { Vec::new() };
    RunResult { elapsed, stored_bytes, written_bytes: bytes_written, query_results: config }
}

/// Prints each metric next to its target.
fn table(transfers: u64, without: &[RunResult], with: &[RunResult]) {
    let median_elapsed = |runs: &[RunResult]| median(runs.iter().map(|run| run.elapsed).collect());
    let (without, slower) = (median_elapsed(without), median_elapsed(with));
    let Some(last) = with.last() else { return };
    let percent = 100.0 * (slower.as_secs_f64() / without.as_secs_f64() - 1.0);
    let mut rows = vec![
        ["what".to_owned(), "measured".to_owned(), "aim".to_owned()],
        [
            "journal and all indexes on disk, bytes per transfer".to_owned(),
            format_ratio(last.stored_bytes, transfers),
            "64".to_owned(),
        ],
        [
            "write amplification per 128-byte record, including log and checkpoints".to_owned(),
            format_ratio(last.written_bytes, transfers * 128),
            "3".to_owned(),
        ],
        [
            "ingest slowdown with secondary indexes (medians)".to_owned(),
            format!("{percent:.1} %"),
            "5 %".to_owned(),
        ],
    ];
    rows.extend(last.query_results.iter().cloned());
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let [first, second, third] = [width(0), width(1), width(2)];
    for [metric, measured, target] in rows {
        println!("| {metric:first$} | {measured:>second$} | {target:>third$} |");
    }
}

fn main() {
    if cfg!(debug_assertions) {
        return println!("benchmarks require a release build");
    }
    let args: Vec<String> = std::env::args().skip(1).filter(|arg| !arg.starts_with('-')).collect();
    let number = |at: usize, default: u64| args.get(at).and_then(|arg| arg.parse().ok()).unwrap_or(default);
    let (transfer_count, runs) = (number(0, 2_000_000), number(1, 3));
    let uses_random_ids = args.iter().any(|arg| arg == "random");
    println!(
        "{transfer_count} transfers, {} ids, {runs} runs each",
        if uses_random_ids { "random" } else { "rising" }
    );
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for round in 0..runs {
        without.push(run(&BenchConfig { transfer_count, uses_random_ids, secondary_indexes: false }, false));
        with.push(run(
            &BenchConfig { transfer_count, uses_random_ids, secondary_indexes: true },
            round + 1 == runs,
        ));
    }
    table(transfer_count, &without, &with);
}
