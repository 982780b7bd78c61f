//! Measures how long the journal takes to confirm that none of a batch's 8,189 ids exists, and to find one
//! that does.
//!
//! A journal of 40 chunks (2.6 M transfers), with a warm page cache and runs merged as the seal thread would.
//! Time-ordered ids are greater than all existing ones, while random ids must be looked up.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::{IdScheme, WorkloadRng, random_transfers};
use fen_book::{EVENTS_MAX, RecordNumber, TransferId};

const JOURNAL_CHUNK_COUNT: usize = 40;
const ACCOUNT_COUNT: u64 = 10_000;

fn bench_transfer_id_lookup(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("id_index");
    group.sample_size(30);
    for ids in [IdScheme::Time, IdScheme::Random] {
        let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
        let journal = fen_benches::create_sample_journal(dir.path(), JOURNAL_CHUNK_COUNT, ACCOUNT_COUNT, ids);
        let first = 1u128 << 40;
        let batch = random_transfers(&mut WorkloadRng::new(99), first, EVENTS_MAX, ACCOUNT_COUNT, ids);
        let absent: Vec<TransferId> = batch.iter().map(|transfer| transfer.id).collect();
        group.throughput(Throughput::Elements(EVENTS_MAX as u64));
        group.bench_function(format!("a batch of absent {}-ids", ids.name()), |bencher| {
            bencher.iter(|| journal.find_transfers(&absent).expect("the lookup succeeds"));
        });
        let present: Vec<TransferId> = (0..64u64)
            .map(|number| journal.read_record(RecordNumber::new(number * 40_000)).expect("a record").id)
            .collect();
        group.throughput(Throughput::Elements(present.len() as u64));
        group.bench_function(format!("64 present {}-ids", ids.name()), |bencher| {
            bencher.iter(|| journal.find_transfers(&present).expect("the lookup succeeds"));
        });
    }
    group.finish();
}

criterion_group!(benches, bench_transfer_id_lookup);
criterion_main!(benches);
