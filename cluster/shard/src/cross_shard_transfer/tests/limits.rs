//! Tests of backpressure, the amount limit, and conflicts between ids.

use super::*;
use crate::cross_shard_transfer::table::{CrossShardTransfer, IN_FLIGHT_PER_TARGET_MAX};
use crate::cross_shard_transfer::tracker::CrossShardTracker;

const CROSS_SHARD_LIMIT: u128 = 1 << 80;

#[test]
fn backpressure_applies_only_to_new_transfers_to_a_congested_shard() {
    let (tracker, mut table) = (CrossShardTracker::default(), CrossShardTable::default());
    let transfer = |id| sample_transfer(id, customer_account_id(1, 0), customer_account_id(2, 0), 1);
    let admitted = |table: &CrossShardTable| {
        tracker.publish_table_state(table);
        let post = with_flags(TransferFlags::POST_PENDING_TRANSFER, transfer(0));
        let [to_second, to_third] = [2, 3].map(|target| steps::mark_cross_shard(&transfer(0), target));
        [to_second, to_third, post, transfer(0)].map(|event| tracker.can_admit_batch(&[event]))
    };
    for id in (1..).take(IN_FLIGHT_PER_TARGET_MAX) {
        table.insert(CrossShardTransfer::new_reserved(transfer(id), 2));
    }
    assert_eq!(admitted(&table), [false, true, true, true]);
    let first = TransferId::new(1);
    table.advance_stage(first, CrossShardStage::ReservedOnBothShards, Amount::ZERO);
    assert_eq!(admitted(&table), [true; 4], "a reservation does not count");
    table.advance_stage(first, CrossShardStage::Posting, Amount::new(1));
    assert_eq!(admitted(&table), [false, true, true, true], "its post waits for the target again");
    table.remove(first);
    assert_eq!(admitted(&table), [true; 4]);
}

/// Opens an account without a balance limit on the first shard.
fn open_unconstrained_account(environment: &mut CrossShardFixture) -> AccountId {
    let account = Account {
        id: customer_account_id(1, 9),
        ledger: CNY_LEDGER,
        code: Code::new(1),
        ..Account::default()
    };
    environment.apply(1, book_kind::CREATE_ACCOUNTS, account.as_bytes());
    account.id
}

fn send(environment: &mut CrossShardFixture, transfer: Transfer) -> Status {
    let status = environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)])[0].0;
    environment.run_pending_steps();
    status
}

#[test]
fn no_transfer_can_exhaust_a_clearing_account() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let (rich, bea) = (open_unconstrained_account(&mut environment), customer_account_id(2, 0));
    for flags in [TransferFlags::NONE, TransferFlags::PENDING] {
        for amount in [CROSS_SHARD_LIMIT + 1, u128::MAX - 1_000] {
            let large = with_flags(flags, sample_transfer(50, rich, bea, amount));
            assert_eq!(send(&mut environment, large), Status::OverflowsCreditsPosted);
        }
    }
    assert_eq!(
        send(&mut environment, sample_transfer(50, rich, bea, CROSS_SHARD_LIMIT)),
        Status::Created,
        "the id is still free"
    );
    assert_eq!(
        send(&mut environment, sample_transfer(50, rich, bea, CROSS_SHARD_LIMIT + 1)),
        Status::ExistsWithDifferentAmount
    );
    // A balancing transfer moves what is available, up to the limit.
    let anna = customer_account_id(1, 0);
    let sweep = |id| with_flags(TransferFlags::BALANCING_DEBIT, sample_transfer(id, anna, bea, u128::MAX));
    assert_eq!(send(&mut environment, sweep(51)), Status::Created);
    environment.reserve_on_source(1, &[sample_transfer(52, rich, anna, 1 << 127)]);
    assert_eq!(send(&mut environment, sweep(53)), Status::Created);
    assert_eq!(send(&mut environment, sweep(53)), Status::Exists);
    let moved =
        [51, 53].map(|id| environment.find_transfer_record(2, TransferId::new(id)).unwrap().amount.get());
    assert_eq!(moved, [1_000, CROSS_SHARD_LIMIT]);
    environment.assert_balanced(&[]);
}

#[test]
fn large_transfer_from_before_the_upgrade_completes_and_can_be_retried() {
    let mut environment = CrossShardFixture::new();
    (1..=SHARD_COUNT).for_each(|shard| environment.set_behaviour_version(shard, Behaviour::V5));
    let large = sample_transfer(
        50,
        open_unconstrained_account(&mut environment),
        customer_account_id(2, 0),
        1 << 100,
    );
    let marked = [steps::mark_cross_shard(&large, 2)];
    assert_eq!(environment.reserve_on_source(1, &marked), [(Status::Created, EventDisposition::InFlight)]);
    (1..=SHARD_COUNT).for_each(|shard| environment.set_behaviour_version(shard, Behaviour::NEWEST));
    assert_eq!(
        environment.reserve_on_source(1, &marked),
        [(Status::Exists, EventDisposition::AlreadyInFlight)]
    );
    environment.run_pending_steps();
    assert_eq!(environment.reserve_on_source(1, &marked), [(Status::Exists, EventDisposition::Final)]);
    assert_eq!(environment.find_transfer_record(2, large.id).unwrap().amount, large.amount);
    environment.assert_balanced(&[(1, 2, large)]);
}

#[test]
fn opposite_payments_with_one_id_are_not_reported_as_existing() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    let payments = [(1, 2), (2, 1)].map(|(source, target)| {
        (
            source,
            steps::mark_cross_shard(
                &sample_transfer(50, customer_account_id(source, 0), customer_account_id(target, 0), 5),
                target,
            ),
        )
    });
    for (source, payment) in payments {
        assert_eq!(
            environment.reserve_on_source(source, &[payment]),
            [(Status::Created, EventDisposition::InFlight)]
        );
    }
    environment.run_pending_steps();
    for (source, payment) in payments {
        assert_eq!(
            environment.reserve_on_source(source, &[payment]),
            [(Status::IdAlreadyFailed, EventDisposition::Final)]
        );
        assert_eq!(environment.find_transfer_record(source, payment.id), None);
    }
    environment.assert_balanced(&[]);
}
