//! Measures repayments per second on one core: checking the account, allocating the payment and posting it,
//! with no disk writes.
//!
//! Workload: commands of 1,024 repayments cycling through a million loans, each of about one instalment, on
//! the first due date.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{LendingBank, OPERATIONS_PER_COMMAND, date_after_march_1};
use std::time::{Duration, Instant};

const LOAN_COUNT: u64 = 976 * OPERATIONS_PER_COMMAND;

/// Number of passes over all loans, after which the shortest are nearly repaid.
const REPAYMENTS_PER_LOAN: u64 = 4;

fn bank_at_first_due_date() -> LendingBank {
    let mut bank = LendingBank::new(false);
    bank.open_borrower_accounts(0..LOAN_COUNT);
    for first in (0..LOAN_COUNT / OPERATIONS_PER_COMMAND).map(|command| command * OPERATIONS_PER_COMMAND) {
        let body = bank.encode_disbursements(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(0));
        bank.execute_loan_operations(&body);
    }
    bank.close_days_through(date_after_march_1(30));
    bank
}

fn bench_repayments(criterion: &mut Criterion) {
    let (mut lender, mut sent) = (bank_at_first_due_date(), 0);
    let mut run_command = || {
        if sent == LOAN_COUNT * REPAYMENTS_PER_LOAN {
            (lender, sent) = (bank_at_first_due_date(), 0);
        }
        let first = sent % LOAN_COUNT;
        sent += OPERATIONS_PER_COMMAND;
        let body = lender.encode_repayments(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(31));
        let started = Instant::now();
        lender.execute_loan_operations(&body);
        started.elapsed()
    };
    let mut group = criterion.benchmark_group("repay");
    group.throughput(Throughput::Elements(OPERATIONS_PER_COMMAND)).sample_size(20);
    group.bench_function(format!("over-{LOAN_COUNT}"), |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| run_command()).sum::<Duration>());
    });
    group.finish();
}

criterion_group!(benches, bench_repayments);
criterion_main!(benches);
