//! Measures the time to write and sync a checkpoint on a real disk, for all of a book's pages and for a tenth
//! of them.
//!
//! 64 MiB of pages, or half a million accounts. Only changed pages are written, but the manifest lists all of
//! them.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_store::checkpoint::{PAGE_BYTES, PageId, PageStore};
use fen_store::disk::RealDisk;
use std::path::Path;
use std::sync::Arc;

const PAGE_COUNT: u32 = 1_024;

fn bench_checkpoint_writes(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("checkpoint");
    group.sample_size(10);
    for step in [1u32, 10] {
        let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
        let disk = Arc::new(RealDisk::open(dir.path()).expect("the directory is not locked"));
        let mut store = PageStore::open(disk, Path::new("checkpoint")).expect("a new store");
        let bytes: Vec<u8> = (0..PAGE_BYTES).map(|index| u8::try_from(index % 251).expect("small")).collect();
        let all =
            |step: usize| (0..PAGE_COUNT).step_by(step).map(|page| (PageId { table: 1, page }, &bytes[..]));
        store.write_checkpoint(all(1), b"first").expect("written");
        let step = usize::try_from(step).expect("small");
        let count = all(step).count();
        group.throughput(Throughput::Bytes((count * PAGE_BYTES) as u64));
        group.bench_function(format!("{count} of {PAGE_COUNT} pages"), |bencher| {
            bencher.iter(|| store.write_checkpoint(all(step), b"next").expect("written"));
        });
    }
    group.finish();
}

criterion_group!(benches, bench_checkpoint_writes);
criterion_main!(benches);
