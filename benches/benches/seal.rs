//! Measures the cost of turning a full chunk of 65,536 transfers into a segment and of writing it to disk
//! with its ids.
//!
//! Workload: chunks of plain transfers between uniformly chosen accounts, on one thread. `encode` measures
//! only the column encoding; `seal` adds hashing, the file write, the sync and the id index run. `install` is
//! the alternative for a follower that receives the segment: it stores and indexes it, and compares it with its own
//! records. The on-disk size is printed first.

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::{FullChunk, IdScheme, full_chunks};
use fen_book::{CHUNK_RECORDS, RecordNumber};
use fen_store::disk::RealDisk;
use fen_store::journal::Journal;
use fen_store::segment::{SegmentHash, encode};
use std::path::Path;
use std::sync::Arc;

fn new_journal() -> (Journal, impl Sized) {
    let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
    let disk = Arc::new(RealDisk::open(dir.path()).expect("the directory is not locked"));
    let journal = Journal::open(disk, Path::new("journal")).expect("failed to create the journal");
    journal.enable_id_ranges();
    (journal, dir)
}

fn bench_segment_sealing(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("seal");
    group.throughput(Throughput::Elements(CHUNK_RECORDS as u64)).sample_size(20);
    for accounts in [10_000u64, 1_000_000] {
        for ids in [IdScheme::Time, IdScheme::Random] {
            let FullChunk { chunk, account_ids } = full_chunks(1, accounts, ids).remove(0);
            let segment = encode(&chunk, &account_ids);
            let bytes = segment.len();
            println!("{accounts} accounts, {} ids: {} bytes per transfer", ids.name(), bytes / CHUNK_RECORDS);
            group.bench_function(
                BenchmarkId::new(format!("encode {}-ids", ids.name()), accounts),
                |bencher| {
                    bencher.iter(|| encode(&chunk, &account_ids));
                },
            );
            let mut bench_on_journal = |name: &str, work: &dyn Fn(&Journal)| {
                group.bench_function(
                    BenchmarkId::new(format!("{name} {}-ids", ids.name()), accounts),
                    |bencher| {
                        let run = |(journal, dir)| {
                            work(&journal);
                            (journal, dir)
                        };
                        bencher.iter_batched(new_journal, run, BatchSize::PerIteration);
                    },
                );
            };
            bench_on_journal("seal", &|journal| {
                journal.seal(&chunk, &account_ids).expect("sealed");
            });
            let hash = SegmentHash::compute(&segment);
            bench_on_journal("install", &|journal| {
                journal.install_segment(0, &hash, &segment).expect("installed");
                let stored =
                    journal.records_from(RecordNumber::ZERO).map(|found| found.expect("intact").record);
                assert!(stored.eq(chunk.records.iter().copied()));
            });
        }
    }
    group.finish();
}

criterion_group!(benches, bench_segment_sealing);
criterion_main!(benches);
