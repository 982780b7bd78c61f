//! Measures the latency until a command is durable in the log, alone and with group commit.
//!
//! Workload: entries of one transfer (128 bytes), committed in groups of 1, 8 and 64, and of a full batch (1
//! MiB), committed in groups of 1 and 4, on a real disk with real syncs. Released segments are recycled, as
//! they are after checkpoints.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_book::Timestamp;
use fen_store::disk::{Disk, RealDisk};
use fen_store::wal::{GroupId, LogIndex, SegmentNumber, Wal, WalEntry, WalOptions};
use std::path::Path;
use std::sync::Arc;

/// The number of recent log segments to keep. Older ones are released, as after a checkpoint.
const RETAINED_SEGMENTS: u64 = 2;

fn append_and_commit(wal: &mut Wal, index: &mut u64, body: &[u8], entries: u64) {
    for _ in 0..entries {
        *index += 1;
        let timestamp = Timestamp::new(*index);
        let entry = WalEntry {
            group: GroupId::new(0),
            index: LogIndex::new(*index),
            term: 0,
            kind: 1,
            timestamp,
            body,
        };
        wal.append(&entry).expect("appended");
    }
    wal.commit().expect("durable");
    let release_before = wal.current_segment().get().saturating_sub(RETAINED_SEGMENTS);
    if release_before > 1 {
        wal.release_segments(SegmentNumber::new(release_before)).expect("released");
    }
}

fn bench_wal_commits(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("wal");
    group.sample_size(20);
    for (bytes, entries_per_commit) in [(128, 1), (128, 8), (128, 64), (8_189 * 128, 1), (8_189 * 128, 4)] {
        let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(dir.path()).expect("the directory is not locked"));
        let options = WalOptions::new(1);
        let (mut wal, _) =
            Wal::open(disk, Path::new("log"), &options, SegmentNumber::FIRST, &mut |_, _| Ok(()))
                .expect("failed to create the log");
        let (body, mut index) = (vec![7u8; bytes], 0);
        group.throughput(Throughput::Bytes(bytes as u64 * entries_per_commit));
        group.bench_function(BenchmarkId::new(format!("{bytes} bytes"), entries_per_commit), |bencher| {
            bencher.iter(|| append_and_commit(&mut wal, &mut index, &body, entries_per_commit));
        });
    }
    group.finish();
}

criterion_group!(benches, bench_wal_commits);
criterion_main!(benches);
