//! Measures the latency of reading an account's newest entries from sealed history.
//!
//! Workload: an on-disk journal of 20 chunks (1.3 M transfers) between uniformly chosen accounts, with a warm
//! page cache. Requests 10 and 100 entries, newest first, with and without the balances after each.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::IdScheme;
use fen_book::{AccountFilter, AccountSlot};

const JOURNAL_CHUNK_COUNT: usize = 20;

fn bench_account_statements(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("statement");
    group.sample_size(20);
    for accounts in [10_000u64, 100_000] {
        let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
        let journal =
            fen_benches::create_sample_journal(dir.path(), JOURNAL_CHUNK_COUNT, accounts, IdScheme::Time);
        // In both workloads the account almost certainly has entries in the newest chunk. The walk starts in
        // the newest chunk that has one.
        let slot = AccountSlot::new(5);
        let newest = (0..journal.sealed_chunk_count()).rev().find(|number| {
            let segment = journal.segment(*number).expect("a segment");
            segment.find_account(slot).expect("readable").is_some()
        });
        for limit in [10u32, 100] {
            let filter = AccountFilter {
                debits: true,
                credits: true,
                limit,
                reversed: true,
                ..AccountFilter::default()
            };
            group.throughput(Throughput::Elements(u64::from(limit)));
            group.bench_function(
                BenchmarkId::new(format!("entries of {accounts} accounts"), limit),
                |bencher| {
                    bencher.iter(|| journal.account_transfers(slot, newest, &filter).count());
                },
            );
            group.bench_function(
                BenchmarkId::new(format!("balances of {accounts} accounts"), limit),
                |bencher| {
                    bencher.iter(|| journal.account_balances(slot, newest, &filter).count());
                },
            );
        }
    }
    group.finish();
}

criterion_group!(benches, bench_account_statements);
criterion_main!(benches);
