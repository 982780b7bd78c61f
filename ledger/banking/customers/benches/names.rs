//! Measures the latency of customer search by partial name: `cargo bench -p fen-customers -- 1000000`. Pass a
//! directory as a further argument to keep the customers for the next run.

use fen_customers::{CustomerDetails, CustomerFile, CustomerStore, DetailField};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Number of customers inserted per batch.
const BATCH_SIZE: u64 = 1_000;

const FAMILY_NAMES: [(&str, &str); 8] = [
    ("王", "Wang"),
    ("李", "Li"),
    ("张", "Zhang"),
    ("刘", "Liu"),
    ("陈", "Chen"),
    ("杨", "Yang"),
    ("赵", "Zhao"),
    ("黄", "Huang"),
];
const SYLLABLES: [&str; 10] = ["wei", "fang", "na", "min", "jing", "qiang", "lei", "jun", "yan", "jie"];

/// Generates a customer whose names are derived from `number`.
fn customer(number: u64) -> CustomerDetails {
    let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let part = |from: u32, end: usize| usize::try_from(hash >> from & 0xffff).unwrap_or(0) % end;
    let (family, latin) = FAMILY_NAMES[part(0, FAMILY_NAMES.len())];
    let character =
        |from| char::from_u32(0x4e00 + u32::try_from(part(from, 3_000)).unwrap_or(0)).unwrap_or('一');
    let given = [SYLLABLES[part(16, 10)], SYLLABLES[part(32, 10)]].concat();
    let details = CustomerDetails::default();
    let details = details.with(DetailField::Name, &format!("{family}{}{}", character(20), character(40)));
    details.with(DetailField::OtherName, &format!("{latin} {given}"))
}

/// Returns the resident memory of this process in MiB.
fn memory_mib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or_default();
    line.split_whitespace().next().and_then(|kilobytes| kilobytes.parse().ok()).unwrap_or(0) / 1_024
}

fn main() {
    let count = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(100_000_u64);
    let path_argument = std::env::args().skip(1).find(|argument| argument.contains('/')).map(PathBuf::from);
    let dir = tempfile::tempdir().expect("failed to create a temporary directory");
    let path = path_argument.unwrap_or_else(|| dir.path().join("customers"));
    let is_new = !path.exists();
    let store = CustomerStore::new(path, 0);
    let file: &dyn CustomerFile = &store;
    for first in (1..=count).step_by(1_000).take_while(|_| is_new) {
        let batch = (first..(first + BATCH_SIZE).min(count + 1)).map(|number| (number, customer(number)));
        file.upsert_customers(batch.collect()).expect("failed to insert customers");
    }
    let started = Instant::now();
    store.load_names().expect("failed to load the name index");
    println!("{count} customers, loaded into memory in {:?}; {} MiB", started.elapsed(), memory_mib());
    let last = customer(count);
    for text in [
        last.get(DetailField::Name),
        "王",
        "王伟",
        "wang",
        "li",
        "fangwei zhang",
        "weina",
        "nobody",
        "138 0013 8000",
    ] {
        let mut latencies: Vec<Duration> = Vec::new();
        let mut found = 0;
        for _ in 0..15 {
            let started = Instant::now();
            found = file.find_by_name(text, 50).expect("search failed").len();
            latencies.push(started.elapsed());
        }
        latencies.sort();
        println!("{text}: {found} found, median {:?}, max {:?}", latencies[7], latencies[14]);
    }
}
