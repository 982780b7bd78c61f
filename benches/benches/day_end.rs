//! Measures day-end time on one core with a thirtieth of the loans due that day, and memory use per borrower.
//! Instalments are collected from the borrowers' accounts, and one borrower in a hundred cannot pay. Nothing
//! is written to disk.
//!
//! `FEN_LOANS` sets the number of borrowers, one million by default. Each sample closes the next day of
//! April, so overdue loans grow to one in a hundred. After the thirtieth, the bank is rebuilt outside the
//! measured time.

use criterion::{Criterion, SamplingMode, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{LendingBank, date_after_march_1};
use fen_loadgen::measure::read_resident_memory;
use std::time::{Duration, Instant};

/// The days of April, as offsets from 1 March.
const APRIL_DAY_OFFSETS: std::ops::RangeInclusive<u64> = 31..=60;

fn bank_with_loans(loans: u64) -> LendingBank {
    let mut bank = LendingBank::new(true);
    bank.disburse_loans_over_march(loans);
    bank
}

fn bench_day_end(criterion: &mut Criterion) {
    let configured = std::env::var("FEN_LOANS").ok().and_then(|text| text.parse().ok());
    let loans: u64 = configured.unwrap_or(1_000_000);
    let before = read_resident_memory().current;
    let (mut bank, mut next) = (bank_with_loans(loans), *APRIL_DAY_OFFSETS.start());
    println!(
        "{loans} borrowers with loans, {} bytes each",
        (read_resident_memory().current - before) / loans
    );
    let mut close_one_day = || {
        if !APRIL_DAY_OFFSETS.contains(&next) {
            (bank, next) = (bank_with_loans(loans), *APRIL_DAY_OFFSETS.start());
        }
        let start = Instant::now();
        bank.close_days_through(date_after_march_1(next));
        next += 1;
        start.elapsed()
    };
    let mut group = criterion.benchmark_group("day_end");
    group.sampling_mode(SamplingMode::Flat).sample_size(20).throughput(Throughput::Elements(loans));
    group.warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_millis(1));
    group.bench_function(format!("a day of {loans} loans"), |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| close_one_day()).sum::<Duration>());
    });
    group.finish();
}

criterion_group!(benches, bench_day_end);
criterion_main!(benches);
