//! Random commands while the journal's chunks fill up, are evicted and are prefetched.

use super::random::{PrintSeedOnPanic, Scenario, seeds};
use fen_book::{
    AccountId, CHUNK_RECORDS, Code, Command, CreateTransferStatus, EVENTS_MAX, LedgerCode, Reply, Timestamp,
    TimestampedStatus, Transfer, TransferId,
};

/// An account that never exists. A transfer from it burns an id, which adds a record to the journal.
const MISSING_ACCOUNT: AccountId = AccountId::new(1 << 90);
const FILLER_ID_BASE: u128 = 1 << 100;

/// Fills the open chunk until `free_records` records remain free, using ids that the model does not need to
/// know.
fn fill_open_chunk(scenario: &mut Scenario, free_records: usize) {
    let pair = &mut scenario.book_and_model;
    let in_chunk = pair.book.journal_tail().open_chunk().records.len();
    let mut missing = (CHUNK_RECORDS - free_records).saturating_sub(in_chunk);
    while missing > 0 {
        let count = missing.min(EVENTS_MAX);
        missing -= count;
        let next = u128::from(pair.book.journal_tail().next_number().get());
        let filler = |index: usize| Transfer {
            id: TransferId::new(FILLER_ID_BASE + next + index as u128),
            debit_account_id: MISSING_ACCOUNT,
            credit_account_id: AccountId::new(1),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        };
        let events: Vec<Transfer> = (0..count).map(filler).collect();
        pair.tick(0);
        let timestamp = Timestamp::new(pair.clock.get() + count as u64);
        let command = Command::CreateTransfers(&events);
        let reply = pair.book.apply(&command, timestamp, &pair.sealed_chunks.prefetch(&command));
        let Reply::Transfers(outcomes) = &reply else { panic!("expected a reply to transfers") };
        let is_burned =
            |outcome: &TimestampedStatus<_>| outcome.status == CreateTransferStatus::DebitAccountNotFound;
        assert!(outcomes.iter().all(is_burned));
        pair.disk.append(&command, timestamp, &reply);
        pair.clock = timestamp;
        pair.tick(0);
    }
}

#[test]
fn evicting_chunks_changes_no_reply() {
    let mut sealed = 0;
    for seed in seeds(3) {
        let _guard = PrintSeedOnPanic(seed);
        let mut scenario = Scenario::new(seed);
        for _ in 0..4 {
            let free_records = 40 + usize::try_from(scenario.rng.below(20)).unwrap();
            fill_open_chunk(&mut scenario, free_records);
            for _ in 0..60 {
                scenario.step();
                scenario.checkpoint_or_crash(50);
                if scenario.rng.once_in(30) {
                    scenario.book_and_model.seal_oldest_chunk();
                }
            }
            scenario.compare_queries();
            if scenario.rng.once_in(2) {
                scenario.book_and_model.seal_oldest_chunk();
            }
        }
        sealed += scenario.book_and_model.sealed_chunks.chunks.len();
    }
    assert!(sealed > 0, "the test must evict at least one chunk");
}
