//! Measures a microlender's daily work on one core, with no disk writes.
//!
//! - `work_list`: one page when every loan is overdue, and the day-end that records a month-end. `FEN_LOANS`
//!   sets the number of loans, one million by default.
//! - `takings`: commands of 1,024 sales with and without takings loans, and of 1,024 ordinary repayments for
//!   comparison. Each cycles through 102,400 customers.

use criterion::{Criterion, SamplingMode, Throughput, criterion_group, criterion_main};
use fen_benches::loans::{LendingBank, OPERATIONS_PER_COMMAND, date_after_march_1};
use fen_book::collections::{LoanFilter, OverdueLoanSelection, WorkListSortOrder};
use fen_book::{Behaviour, BusinessDate};
use std::ops::Range;
use std::time::{Duration, Instant};

const PAGE_LOANS: usize = 50;

/// The number of customers who receive sales or repay. The bank has as many others.
const CUSTOMERS: u64 = 100 * OPERATIONS_PER_COMMAND;

/// The number of passes over the customers before the bank is replaced, so that no loan is fully repaid.
const PASSES: u64 = 4;

fn work_list(criterion: &mut Criterion) {
    let configured = std::env::var("FEN_LOANS").ok().and_then(|text| text.parse().ok());
    let loans: u64 = configured.unwrap_or(1_000_000);
    let mut bank = LendingBank::without_penalties();
    bank.book.behave(Behaviour::NEWEST);
    bank.lend_in_march(loans);
    bank.close(date_after_march_1(59));
    let start = Instant::now();
    bank.close(date_after_march_1(60));
    println!("closing 30 April, with its month-end, took {:?}", start.elapsed());

    let (view, all) = (bank.book.collections(), LoanFilter::default());
    let unassigned = LoanFilter { branch: Some(String::new()), ..LoanFilter::default() };
    let mut group = criterion.benchmark_group("work_list");
    group.sampling_mode(SamplingMode::Flat).sample_size(20);
    for sort in WorkListSortOrder::ALL {
        let overdue = OverdueLoanSelection { days_min: 1, days_max: u32::MAX, amount_min: 0, sort };
        let first = view.overdue_work_list(&all, overdue, (None, PAGE_LOANS));
        assert_eq!(first.total, loans, "every loan must be overdue");
        for (name, filter, after) in
            [("first page", &all, None), ("next page of a branch", &unassigned, first.next)]
        {
            group.bench_function(format!("{name} of {loans} overdue loans by {}", sort.name()), |bencher| {
                bencher.iter(|| view.overdue_work_list(filter, overdue, (after, PAGE_LOANS)));
            });
        }
    }
    group.finish();
}

/// Creates a bank, has `lend` disburse its loans on 1 March, and closes the days up to the first due date.
fn bank_with(lend: fn(&mut LendingBank)) -> LendingBank {
    let mut bank = LendingBank::new(false);
    bank.book.behave(Behaviour::NEWEST);
    bank.open_borrower_accounts(0..2 * CUSTOMERS);
    bank.close(BusinessDate::new(date_after_march_1(0).get() - 1));
    lend(&mut bank);
    bank.close(date_after_march_1(30));
    bank
}

fn lend_by_instalments(bank: &mut LendingBank) {
    for first in (0..CUSTOMERS / OPERATIONS_PER_COMMAND).map(|command| command * OPERATIONS_PER_COMMAND) {
        let body = bank.encode_disbursements(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(0));
        bank.execute_all(&body);
    }
}

fn time_sales(bank: &mut LendingBank, customers: Range<u64>) -> Duration {
    let sales = bank.build_sale_transfers(customers);
    let started = Instant::now();
    bank.post_all(&sales);
    started.elapsed()
}

fn time_repayments(bank: &mut LendingBank, customers: Range<u64>) -> Duration {
    let body = bank.encode_repayments(customers, date_after_march_1(31));
    let started = Instant::now();
    bank.execute_all(&body);
    started.elapsed()
}

/// A name, the bank's loans, and a function that times one command.
type Workload = (&'static str, fn(&mut LendingBank), fn(&mut LendingBank, Range<u64>) -> Duration);

fn takings(criterion: &mut Criterion) {
    let workloads: [Workload; 4] = [
        ("transfer in a bank without takings loans", |_| {}, time_sales),
        (
            "transfer beside takings loans",
            |bank| bank.lend_against_takings(CUSTOMERS..2 * CUSTOMERS),
            time_sales,
        ),
        ("sale that repays a takings loan", |bank| bank.lend_against_takings(0..CUSTOMERS), time_sales),
        ("ordinary repayment", lend_by_instalments, time_repayments),
    ];
    let mut group = criterion.benchmark_group("takings");
    group
        .throughput(Throughput::Elements(OPERATIONS_PER_COMMAND))
        .sampling_mode(SamplingMode::Flat)
        .sample_size(20);
    // Criterion counts only the timed part, and replacing the bank takes far longer.
    group.warm_up_time(Duration::from_millis(100)).measurement_time(Duration::from_millis(400));
    for (name, lend, time) in workloads {
        let (mut bank, mut sent) = (None, 0_u64);
        let mut run_command = || {
            if sent.is_multiple_of(CUSTOMERS * PASSES) {
                bank = None;
            }
            let first = sent % CUSTOMERS;
            sent += OPERATIONS_PER_COMMAND;
            time(bank.get_or_insert_with(|| bank_with(lend)), first..first + OPERATIONS_PER_COMMAND)
        };
        group.bench_function(name, |bencher| {
            bencher.iter_custom(|rounds| (0..rounds).map(|_| run_command()).sum::<Duration>());
        });
    }
    group.finish();
}

criterion_group!(benches, work_list, takings);
criterion_main!(benches);
