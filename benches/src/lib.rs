//! Shared benchmark helpers: the load generator's workloads, generated before timing starts.

pub mod loans;

use fen_book::{
    Account, AccountId, Book, Chunk, Command, EVENTS_MAX, Prefetch, Timestamp, Transfer, TransferId,
};
use fen_loadgen::workload::{AccountDistribution, GeneratedTransfer};
use fen_store::disk::RealDisk;
use fen_store::journal::Journal;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

pub use fen_loadgen::workload::{IdScheme, WorkloadRng, account_id, build_account};

/// Generates `count` transfers of 1 to 10,000 minor units between uniformly chosen accounts.
pub fn random_transfers(
    random: &mut WorkloadRng,
    first_id: u128,
    count: usize,
    accounts: u64,
    ids: IdScheme,
) -> Vec<Transfer> {
    (0..count as u128)
        .map(|n| {
            let generated = GeneratedTransfer::generate(random, AccountDistribution::Uniform, accounts);
            let id = match ids {
                IdScheme::Time => first_id + n,
                IdScheme::Random => (u128::from(random.next_u64()) << 64) | u128::from(random.next_u64()),
            };
            generated.build_transfer(TransferId::new(id), TransferId::ZERO)
        })
        .collect()
}

/// A chunk of the journal, with the ids of the accounts that it touches.
pub struct FullChunk {
    /// The chunk of 65,536 records.
    pub chunk: Arc<Chunk>,
    /// The account ids, in the order of the chunk's touches.
    pub account_ids: Vec<AccountId>,
}

/// Returns the first `count` chunks of a book that posts transfers between uniformly chosen accounts.
pub fn full_chunks(count: usize, accounts: u64, ids: IdScheme) -> Vec<FullChunk> {
    let mut book = Book::new();
    let mut clock = 1_000_000_000u64;
    let mut post = |book: &mut Book, command: &Command<'_>| {
        clock += command.event_count() as u64;
        book.apply(command, Timestamp::new(clock), &Prefetch::empty());
    };
    let numbers: Vec<u64> = (0..accounts).collect();
    for batch in numbers.chunks(EVENTS_MAX) {
        let batch: Vec<Account> = batch.iter().map(|number| build_account(*number)).collect();
        post(&mut book, &Command::CreateAccounts(&batch));
    }
    let mut random = WorkloadRng::new(7);
    let (mut chunks, mut next_id) = (Vec::new(), 1u128);
    while chunks.len() < count {
        let batch = random_transfers(&mut random, next_id, EVENTS_MAX, accounts, ids);
        next_id += EVENTS_MAX as u128;
        post(&mut book, &Command::CreateTransfers(&batch));
        let full: Vec<Arc<Chunk>> = book.journal_tail().full_chunks().map(Arc::clone).collect();
        for chunk in full {
            let account_ids = chunk.touches.iter().map(|touch| book.accounts().get(touch.slot).id).collect();
            book.evict_sealed_chunk(chunk.number);
            chunks.push(FullChunk { chunk, account_ids });
        }
    }
    chunks
}

/// Creates a journal of the first `count` chunks on disk under `directory`.
pub fn create_sample_journal(directory: &Path, count: usize, accounts: u64, ids: IdScheme) -> Journal {
    let disk = Arc::new(RealDisk::open(directory).expect("the directory is not locked"));
    let journal = Journal::open(disk, Path::new("journal")).expect("failed to create the journal");
    for full in full_chunks(count, accounts, ids) {
        journal.seal(&full.chunk, &full.account_ids).expect("sealed");
        while journal.merge_once(u32::MAX).expect("merged") {}
    }
    journal
}

/// Creates a directory on the build's disk, which is removed when the benchmark ends.
pub fn temp_dir(parent: &str) -> TempDir {
    tempfile::Builder::new().prefix("fen-bench-").tempdir_in(parent).expect("the build directory is writable")
}
