//! Measures repayments per second on one core: checking the account, allocating the payment and posting it,
//! with no disk writes.
//!
//! Workload: commands of 1,024 repayments cycling through a million loans, each of about one instalment, on
//! the first due date.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{Bank, ORDERS, date};
use std::time::{Duration, Instant};

const LOANS: u64 = 976 * ORDERS;

/// Number of passes over all loans, after which the shortest are nearly repaid.
const PASSES: u64 = 4;

fn bank() -> Bank {
    let mut bank = Bank::new(false);
    bank.open(0..LOANS);
    for first in (0..LOANS / ORDERS).map(|command| command * ORDERS) {
        let body = bank.disbursement(first..first + ORDERS, date(0));
        bank.execute_all(&body);
    }
    bank.close(date(30));
    bank
}

fn repay(criterion: &mut Criterion) {
    let (mut lender, mut sent) = (bank(), 0);
    let mut run_command = || {
        if sent == LOANS * PASSES {
            (lender, sent) = (bank(), 0);
        }
        let first = sent % LOANS;
        sent += ORDERS;
        let body = lender.repayment(first..first + ORDERS, date(31));
        let started = Instant::now();
        lender.execute_all(&body);
        started.elapsed()
    };
    let mut group = criterion.benchmark_group("repay");
    group.throughput(Throughput::Elements(ORDERS)).sample_size(20);
    group.bench_function(format!("over-{LOANS}"), |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| run_command()).sum::<Duration>());
    });
    group.finish();
}

criterion_group!(benches, repay);
criterion_main!(benches);
