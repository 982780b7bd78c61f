//! Measures the cost of turning a full chunk of 65,536 transfers into a segment and of writing it to disk
//! with its ids.
//!
//! Workload: chunks of plain transfers between uniformly chosen accounts, on one thread. `encode` measures
//! only the column encoding; `seal` adds hashing, the file write, the sync and the id index run. The on-disk
//! size is printed first.

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::{FullChunk, IdScheme, full_chunks};
use fen_book::CHUNK_RECORDS;
use fen_store::disk::RealDisk;
use fen_store::journal::Journal;
use fen_store::segment::encode;
use std::path::Path;
use std::sync::Arc;

fn seal(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("seal");
    group.throughput(Throughput::Elements(CHUNK_RECORDS as u64)).sample_size(20);
    for accounts in [10_000u64, 1_000_000] {
        for ids in [IdScheme::Time, IdScheme::Random] {
            let FullChunk { chunk, account_ids } = full_chunks(1, accounts, ids).remove(0);
            let bytes = encode(&chunk, &account_ids).len();
            println!("{accounts} accounts, {} ids: {} bytes per transfer", ids.name(), bytes / CHUNK_RECORDS);
            group.bench_function(
                BenchmarkId::new(format!("encode {}-ids", ids.name()), accounts),
                |bencher| {
                    bencher.iter(|| encode(&chunk, &account_ids));
                },
            );
            group.bench_function(BenchmarkId::new(format!("seal {}-ids", ids.name()), accounts), |bencher| {
                let new_journal = || {
                    let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
                    let disk = Arc::new(RealDisk::open(dir.path()).expect("the directory is not locked"));
                    (Journal::open(disk, Path::new("journal")).expect("failed to create the journal"), dir)
                };
                bencher.iter_batched(
                    new_journal,
                    |(journal, dir)| {
                        journal.seal(&chunk, &account_ids).expect("sealed");
                        (journal, dir)
                    },
                    BatchSize::PerIteration,
                );
            });
        }
    }
    group.finish();
}

criterion_group!(benches, seal);
criterion_main!(benches);
