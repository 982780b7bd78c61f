//! Tests of a shard's state machine in isolation: its notifications to waiters, and its snapshots.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use super::*;
use crate::cross_shard_transfer::steps::{self, LegDecision};
use crate::cross_shard_transfer::tracker::TransferMilestone;
use crate::kind;
use crate::testing::*;
use fen_book::{CreateTransferStatus, Transfer, TransferFlags, TransferId};
use fen_store::disk::MemoryDisk;

#[test]
fn waiter_is_notified_whichever_node_settles_the_payment() {
    let mut machine = empty_test_machine();
    apply(&mut machine, 1, kind::CREATE_ACCOUNTS, [sample_account(customer_account_id(5))].as_bytes());
    let payment = Transfer {
        debit_account_id: customer_account_id(5),
        ..sample_bank_payment(3, customer_account_id(9), TransferFlags::NONE)
    };
    let listener = machine
        .shared_cross_shard_outcomes()
        .register_listener(&[(payment.id, TransferMilestone::TargetShardDecided)]);
    apply(&mut machine, 2, kind::RESERVE_ON_SOURCE, steps::mark_cross_shard(&payment, 2).as_bytes());
    assert_eq!(listener.try_recv(), [], "the payment is still in flight");
    let decision = LegDecision::new(payment.id, CreateTransferStatus::Created, payment.amount);
    apply(&mut machine, 3, kind::DECIDE_ON_SOURCE, decision.as_bytes());
    let outcomes: Vec<(usize, u16)> =
        listener.try_recv().into_iter().map(|(index, result)| (index, result.status)).collect();
    assert_eq!(outcomes, [(0, CreateTransferStatus::Created.number())]);
}

/// Returns a snapshot of a shard that has one segment, and the shard's journal.
fn snapshot_with_one_segment() -> (StateSnapshot, Arc<Journal>) {
    let (mut machine, customer) = (empty_test_machine(), customer_account_id(5));
    apply(
        &mut machine,
        1,
        kind::CREATE_ACCOUNTS,
        [sample_account(BANK_ACCOUNT), sample_account(customer)].as_bytes(),
    );
    let payments: Vec<Transfer> = (1..=fen_book::CHUNK_RECORDS as u128 + 1)
        .map(|id| sample_bank_payment(id, customer, TransferFlags::NONE))
        .collect();
    for (index, batch) in (2..).zip(payments.chunks(1_024)) {
        apply(&mut machine, index, kind::CREATE_TRANSFERS, batch.as_bytes());
    }
    machine.checkpoint(SnapshotMetadata::default()).unwrap();
    loop {
        if let CheckpointProgress::Complete(snapshot) = machine.step_checkpoint().unwrap() {
            return (snapshot, machine.shard().journal().clone());
        }
    }
}

#[test]
fn snapshot_install_indexes_the_segment_of_an_attempt_that_filled_the_disk() {
    let (snapshot, source) = snapshot_with_one_segment();
    let disk = MemoryDisk::new();
    let directory = ShardDir::open(Arc::new(disk.clone()), PathBuf::from("shards/1")).unwrap();
    let journal = directory.open_journal().unwrap();
    let (hash, bytes) = source.read_segment(0).unwrap();
    disk.set_capacity(Some(disk.used_bytes() + bytes.len() as u64));
    assert!(journal.install_segment_and_merge(0, &hash, &bytes).unwrap_err().is_full());
    assert_eq!(journal.segment_hash(0), Some(hash), "only the index did not fit");
    disk.set_capacity(None);
    let next = directory.next_checkpoint_dir().unwrap();
    install::unpack_snapshot(&*snapshot.content, &next, &journal, None).unwrap();
    assert!(journal.find_transfer(TransferId::new(1)).unwrap().is_some());
}
