//! Measures the cost of proving history, and where that cost falls.
//!
//! Sealing a chunk never hashes a record for a proof, so the `seal` benchmark is the entire cost on the
//! transfer path, with or without digests. A digest costs `records of a segment`, once per segment and on the
//! caller's thread. The remaining benchmarks measure the overall root, a path, and a third party's
//! verification. Workload: chunks of plain transfers between 10,000 uniformly chosen accounts, on one thread.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_benches::{IdScheme, full_chunks};
use fen_book::{CHUNK_RECORDS, RecordNumber};
use fen_proof::digest::origin;
use fen_proof::tree::{PerfectTree, Subtrees, TreeHead, check_inclusion, inclusion, root};
use fen_proof::{Digest, SigningKey, TreeHash};
use fen_store::journal::Journal;
use zerocopy::IntoBytes as _;

/// The journal's sealed segments as subtrees, without the in-memory tail.
struct SealedSegments<'a>(&'a Journal);

const CHUNK_MERKLE_TREE_HEIGHT: u32 = CHUNK_RECORDS.ilog2();

impl Subtrees for SealedSegments<'_> {
    type Fault = fen_store::journal::JournalError;

    fn whole(&mut self, level: u32, index: u64) -> Result<TreeHash, Self::Fault> {
        let number = |index: u64| u32::try_from(index).expect("the segment number fits in u32");
        if level > CHUNK_MERKLE_TREE_HEIGHT {
            let left = self.whole(level - 1, 2 * index)?;
            return Ok(TreeHash::node(&left, &self.whole(level - 1, 2 * index + 1)?));
        }
        if level == CHUNK_MERKLE_TREE_HEIGHT {
            return self.0.record_root(number(index));
        }
        let levels_below = CHUNK_MERKLE_TREE_HEIGHT - level;
        let tree = self.0.record_tree(number(index >> levels_below))?;
        Ok(tree.whole(level, index & ((1 << levels_below) - 1)).expect("the subtree is complete"))
    }
}

fn bench_merkle_proofs(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("proof");
    group.throughput(Throughput::Elements(CHUNK_RECORDS as u64)).sample_size(10);
    let chunk = full_chunks(1, 10_000, IdScheme::Time).remove(0).chunk;
    group.bench_function("hashes alone of a segment's records", |bencher| {
        let leaves = || chunk.records.iter().map(|record| TreeHash::leaf(record.as_bytes())).collect();
        bencher.iter(|| PerfectTree::new(leaves()).root());
    });
    let dir = fen_benches::temp_dir(env!("CARGO_TARGET_TMPDIR"));
    let journal = fen_benches::create_sample_journal(dir.path(), 4, 10_000, IdScheme::Time);
    group.bench_function("records of a segment, read, checked and hashed", |bencher| {
        bencher.iter(|| journal.record_tree(1).expect("the segment is intact").root());
    });
    group.finish();
    let mut group = criterion.benchmark_group("proof");
    let size = 4 * CHUNK_RECORDS as u64;
    let head =
        TreeHead { size, root: root(&mut SealedSegments(&journal), size).expect("the segments are intact") };
    let (index, leaf) =
        (70_000, TreeHash::leaf(journal.read_record(RecordNumber::new(70_000)).expect("sealed").as_bytes()));
    group.bench_function("root of 4 segments whose roots are kept", |bencher| {
        bencher.iter(|| root(&mut SealedSegments(&journal), size).expect("the segments are intact"));
    });
    let path = inclusion(&mut SealedSegments(&journal), index, size).expect("the segments are intact");
    group.bench_function("a stranger's check of a path", |bencher| {
        bencher.iter(|| {
            check_inclusion(&leaf, index, size, &path, &head.root).expect("the inclusion proof is valid");
        });
    });
    let key = SigningKey::from_seed("bench.example", [7; 32]).expect("a name");
    let digest = Digest {
        origin: origin("bench.example", 0),
        head,
        identity: 1,
        date: None,
        clock: 1,
        books: None,
        totals: Vec::new(),
    };
    group.bench_function("signing a digest", |bencher| bencher.iter(|| digest.sign(&key)));
    let note = digest.sign(&key);
    group.bench_function("a stranger's check of a digest", |bencher| {
        bencher.iter(|| Digest::open(&note, key.public()).expect("the signature is valid"));
    });
    group.finish();
}

criterion_group!(benches, bench_merkle_proofs);
criterion_main!(benches);
