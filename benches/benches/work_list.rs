//! Measures one page of the work list on one core when every loan is overdue, and the day-end that records
//! a month-end. `FEN_LOANS` sets the number of loans, one million by default.

use criterion::{Criterion, SamplingMode, criterion_group, criterion_main};
use fen_benches::loans::{Bank, date};
use fen_book::Behaviour;
use fen_book::collections::{LoanFilter, Overdue, WorkOrder};
use std::time::Instant;

const PAGE_LOANS: usize = 50;

fn work_list(criterion: &mut Criterion) {
    let configured = std::env::var("FEN_LOANS").ok().and_then(|text| text.parse().ok());
    let loans: u64 = configured.unwrap_or(1_000_000);
    let mut bank = Bank::without_penalties();
    bank.book.behave(Behaviour::NEWEST);
    bank.lend_in_march(loans);
    bank.close(date(59));
    let start = Instant::now();
    bank.close(date(60));
    println!("closing 30 April, with its month-end, took {:?}", start.elapsed());

    let (view, all) = (bank.book.collections(), LoanFilter::default());
    let unassigned = LoanFilter { branch: Some(String::new()), ..LoanFilter::default() };
    let mut group = criterion.benchmark_group("work_list");
    group.sampling_mode(SamplingMode::Flat).sample_size(20);
    for sort in WorkOrder::ALL {
        let overdue = Overdue { days_min: 1, days_max: u32::MAX, amount_min: 0, sort };
        let first = view.work_list(&all, overdue, (None, PAGE_LOANS));
        assert_eq!(first.total, loans, "every loan must be overdue");
        for (name, filter, after) in
            [("first page", &all, None), ("next page of a branch", &unassigned, first.next)]
        {
            group.bench_function(format!("{name} of {loans} overdue loans by {}", sort.name()), |bencher| {
                bencher.iter(|| view.work_list(filter, overdue, (after, PAGE_LOANS)));
            });
        }
    }
    group.finish();
}

criterion_group!(benches, work_list);
criterion_main!(benches);
