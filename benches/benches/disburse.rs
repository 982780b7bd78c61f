//! Measures how many loans per second one core can disburse: checking the account, creating the loan and
//! schedule, and posting the money, with no disk writes.
//!
//! Commands of 1,024 disbursements to borrowers who have an account but no loan yet, in a book that already
//! has a million loans.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{LendingBank, OPERATIONS_PER_COMMAND, date_after_march_1};
use std::time::{Duration, Instant};

const EXISTING_LOAN_COUNT: u64 = 1_000_000;

fn bench_disbursements(criterion: &mut Criterion) {
    let mut bank = LendingBank::new(false);
    let mut next = 0;
    let mut disburse_batch = |is_timed: bool| {
        let numbers = next..next + OPERATIONS_PER_COMMAND;
        next = numbers.end;
        if is_timed {
            bank.open_borrower_accounts(numbers.clone());
        }
        let body = bank.encode_disbursements(numbers, date_after_march_1(0));
        let start = Instant::now();
        bank.execute_loan_operations(&body);
        start.elapsed()
    };
    for _ in 0..EXISTING_LOAN_COUNT / OPERATIONS_PER_COMMAND {
        disburse_batch(true);
    }
    let mut group = criterion.benchmark_group("disburse");
    group.throughput(Throughput::Elements(OPERATIONS_PER_COMMAND)).sample_size(20);
    group.bench_function(format!("beside-{EXISTING_LOAN_COUNT}"), |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| disburse_batch(true)).sum::<Duration>());
    });
    group.finish();
}

criterion_group!(benches, bench_disbursements);
criterion_main!(benches);
