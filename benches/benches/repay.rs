//! Measures repayments per second on one core: checking the account, allocating the payment and posting it,
//! with no disk writes.
//!
//! Workload: commands of 1,024 repayments cycling through a million loans, each of about one instalment, on
//! the first due date.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{LendingBank, OPERATIONS_PER_COMMAND, date_after_march_1};
use std::time::{Duration, Instant};

const LOANS: u64 = 976 * OPERATIONS_PER_COMMAND;

/// Number of passes over all loans, after which the shortest are nearly repaid.
const PASSES: u64 = 4;

fn bank() -> LendingBank {
    let mut bank = LendingBank::new(false);
    bank.open_borrower_accounts(0..LOANS);
    for first in (0..LOANS / OPERATIONS_PER_COMMAND).map(|command| command * OPERATIONS_PER_COMMAND) {
        let body = bank.encode_disbursements(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(0));
        bank.execute_all(&body);
    }
    bank.close(date_after_march_1(30));
    bank
}

fn repay(criterion: &mut Criterion) {
    let (mut lender, mut sent) = (bank(), 0);
    let mut run_command = || {
        if sent == LOANS * PASSES {
            (lender, sent) = (bank(), 0);
        }
        let first = sent % LOANS;
        sent += OPERATIONS_PER_COMMAND;
        let body = lender.encode_repayments(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(31));
        let started = Instant::now();
        lender.execute_all(&body);
        started.elapsed()
    };
    let mut group = criterion.benchmark_group("repay");
    group.throughput(Throughput::Elements(OPERATIONS_PER_COMMAND)).sample_size(20);
    group.bench_function(format!("over-{LOANS}"), |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| run_command()).sum::<Duration>());
    });
    group.finish();
}

criterion_group!(benches, repay);
criterion_main!(benches);
