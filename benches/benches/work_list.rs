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

const LOANS_PER_PAGE: usize = 50;

/// The number of customers who receive sales or repay. The bank has as many others.
const ACTIVE_CUSTOMER_COUNT: u64 = 100 * OPERATIONS_PER_COMMAND;

/// The number of passes over the customers before the bank is replaced, so that no loan is fully repaid.
const PASSES_PER_BANK: u64 = 4;

fn bench_overdue_work_list(criterion: &mut Criterion) {
    let configured = std::env::var("FEN_LOANS").ok().and_then(|text| text.parse().ok());
    let loans: u64 = configured.unwrap_or(1_000_000);
    let mut bank = LendingBank::without_penalties();
    bank.book.set_behaviour_version(Behaviour::NEWEST);
    bank.disburse_loans_over_march(loans);
    bank.close_days_through(date_after_march_1(59));
    let start = Instant::now();
    bank.close_days_through(date_after_march_1(60));
    println!("closing 30 April, with its month-end, took {:?}", start.elapsed());

    let (view, all) = (bank.book.collections(), LoanFilter::default());
    let unassigned = LoanFilter { branch: Some(String::new()), ..LoanFilter::default() };
    let mut group = criterion.benchmark_group("work_list");
    group.sampling_mode(SamplingMode::Flat).sample_size(20);
    for sort in WorkListSortOrder::ALL {
        let overdue = OverdueLoanSelection {
            days_past_due_min: 1,
            days_past_due_max: u32::MAX,
            principal_min: 0,
            is_written_off: false,
            sort,
        };
        let first = view.overdue_work_list(&all, overdue, (None, LOANS_PER_PAGE));
        assert_eq!(first.total, loans, "every loan must be overdue");
        for (name, filter, after) in
            [("first page", &all, None), ("next page of a branch", &unassigned, first.next)]
        {
            group.bench_function(format!("{name} of {loans} overdue loans by {}", sort.name()), |bencher| {
                bencher.iter(|| view.overdue_work_list(filter, overdue, (after, LOANS_PER_PAGE)));
            });
        }
    }
    group.finish();
}

/// Creates a bank, has `lend` disburse its loans on 1 March, and closes the days up to the first due date.
fn bank_at_first_due_date(lend: fn(&mut LendingBank)) -> LendingBank {
    let mut bank = LendingBank::new(false);
    bank.book.set_behaviour_version(Behaviour::NEWEST);
    bank.open_borrower_accounts(0..2 * ACTIVE_CUSTOMER_COUNT);
    bank.close_days_through(BusinessDate::new(date_after_march_1(0).get() - 1));
    lend(&mut bank);
    bank.close_days_through(date_after_march_1(30));
    bank
}

fn disburse_instalment_loans(bank: &mut LendingBank) {
    for first in
        (0..ACTIVE_CUSTOMER_COUNT / OPERATIONS_PER_COMMAND).map(|command| command * OPERATIONS_PER_COMMAND)
    {
        let body = bank.encode_disbursements(first..first + OPERATIONS_PER_COMMAND, date_after_march_1(0));
        bank.execute_loan_operations(&body);
    }
}

fn time_merchant_sales(bank: &mut LendingBank, customers: Range<u64>) -> Duration {
    let sales = bank.build_sale_transfers(customers);
    let started = Instant::now();
    bank.post_transfers(&sales);
    started.elapsed()
}

fn time_repayments(bank: &mut LendingBank, customers: Range<u64>) -> Duration {
    let body = bank.encode_repayments(customers, date_after_march_1(31));
    let started = Instant::now();
    bank.execute_loan_operations(&body);
    started.elapsed()
}

/// A name, the bank's loans, and a function that times one command.
type Workload = (&'static str, fn(&mut LendingBank), fn(&mut LendingBank, Range<u64>) -> Duration);

fn bench_takings_loans(criterion: &mut Criterion) {
    let workloads: [Workload; 4] = [
        ("transfer in a bank without takings loans", |_| {}, time_merchant_sales),
        (
            "transfer beside takings loans",
            |bank| bank.disburse_takings_loans(ACTIVE_CUSTOMER_COUNT..2 * ACTIVE_CUSTOMER_COUNT),
            time_merchant_sales,
        ),
        (
            "sale that repays a takings loan",
            |bank| bank.disburse_takings_loans(0..ACTIVE_CUSTOMER_COUNT),
            time_merchant_sales,
        ),
        ("ordinary repayment", disburse_instalment_loans, time_repayments),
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
            if sent.is_multiple_of(ACTIVE_CUSTOMER_COUNT * PASSES_PER_BANK) {
                bank = None;
            }
            let first = sent % ACTIVE_CUSTOMER_COUNT;
            sent += OPERATIONS_PER_COMMAND;
            time(
                bank.get_or_insert_with(|| bank_at_first_due_date(lend)),
                first..first + OPERATIONS_PER_COMMAND,
            )
        };
        group.bench_function(name, |bencher| {
            bencher.iter_custom(|rounds| (0..rounds).map(|_| run_command()).sum::<Duration>());
        });
    }
    group.finish();
}

criterion_group!(benches, bench_overdue_work_list, bench_takings_loans);
criterion_main!(benches);
