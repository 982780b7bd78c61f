//! Tests of backpressure, the amount limit, and conflicts between ids.

use super::*;
use crate::shard::cross_shard_transfer::outcome_board::CrossShardOutcomeBoard;
use crate::shard::cross_shard_transfer::table::{CrossShardTransfer, IN_FLIGHT_MAX};

const LIMIT: u128 = 1 << 80;

#[test]
fn backpressure_applies_only_to_new_transfers_to_a_congested_shard() {
    let (board, mut table) = (CrossShardOutcomeBoard::default(), CrossShardTable::default());
    let transfer = |id| plain_transfer(id, customer(1, 0), customer(2, 0), 1);
    let admitted = |table: &CrossShardTable| {
        board.publish(table);
        let post = with_flags(TransferFlags::POST_PENDING_TRANSFER, transfer(0));
        let [to_second, to_third] = [2, 3].map(|target| steps::mark_cross_shard(&transfer(0), target));
        [to_second, to_third, post, transfer(0)].map(|event| board.admits(&[event]))
    };
    for id in (1..).take(IN_FLIGHT_MAX) {
        table.insert(CrossShardTransfer::new_reserved(transfer(id), 2));
    }
    assert_eq!(admitted(&table), [false, true, true, true]);
    let first = TransferId::new(1);
    table.advance(first, CrossShardStage::Reserved, Amount::ZERO);
    assert_eq!(admitted(&table), [true; 4], "a reservation does not count");
    table.advance(first, CrossShardStage::Posting, Amount::new(1));
    assert_eq!(admitted(&table), [false, true, true, true], "its post waits for the target again");
    table.remove(first);
    assert_eq!(admitted(&table), [true; 4]);
}

/// Opens an account without a balance limit on the first shard.
fn open_unconstrained(environment: &mut CrossShardFixture) -> AccountId {
    let account = Account { id: customer(1, 9), ledger: CNY, code: Code::new(1), ..Account::default() };
    environment.apply(1, book_kind::CREATE_ACCOUNTS, account.as_bytes());
    account.id
}

fn send(environment: &mut CrossShardFixture, transfer: Transfer) -> Status {
    let status = environment.reserve_on_source(1, &[steps::mark_cross_shard(&transfer, 2)])[0].0;
    environment.settle();
    status
}

#[test]
fn no_transfer_can_exhaust_a_clearing_account() {
    let mut environment = CrossShardFixture::newest();
    let (rich, bea) = (open_unconstrained(&mut environment), customer(2, 0));
    for flags in [TransferFlags::NONE, TransferFlags::PENDING] {
        for amount in [LIMIT + 1, u128::MAX - 1_000] {
            let large = with_flags(flags, plain_transfer(50, rich, bea, amount));
            assert_eq!(send(&mut environment, large), Status::OverflowsCreditsPosted);
        }
    }
    assert_eq!(
        send(&mut environment, plain_transfer(50, rich, bea, LIMIT)),
        Status::Created,
        "the id is still free"
    );
    assert_eq!(
        send(&mut environment, plain_transfer(50, rich, bea, LIMIT + 1)),
        Status::ExistsWithDifferentAmount
    );
    // A balancing transfer moves what is available, up to the limit.
    let anna = customer(1, 0);
    let sweep = |id| with_flags(TransferFlags::BALANCING_DEBIT, plain_transfer(id, anna, bea, u128::MAX));
    assert_eq!(send(&mut environment, sweep(51)), Status::Created);
    environment.reserve_on_source(1, &[plain_transfer(52, rich, anna, 1 << 127)]);
    assert_eq!(send(&mut environment, sweep(53)), Status::Created);
    assert_eq!(send(&mut environment, sweep(53)), Status::Exists);
    let moved = [51, 53].map(|id| environment.record(2, TransferId::new(id)).unwrap().amount.get());
    assert_eq!(moved, [1_000, LIMIT]);
    environment.check(&[]);
}

#[test]
fn large_transfer_from_before_the_upgrade_completes_and_can_be_retried() {
    let mut environment = CrossShardFixture::new();
    (1..=SHARDS).for_each(|shard| environment.set_behaviour(shard, Behaviour::FIFTH));
    let large = plain_transfer(50, open_unconstrained(&mut environment), customer(2, 0), 1 << 100);
    let marked = [steps::mark_cross_shard(&large, 2)];
    assert_eq!(environment.reserve_on_source(1, &marked), [(Status::Created, Disposition::InFlight)]);
    (1..=SHARDS).for_each(|shard| environment.set_behaviour(shard, Behaviour::NEWEST));
    assert_eq!(environment.reserve_on_source(1, &marked), [(Status::Exists, Disposition::AlreadyInFlight)]);
    environment.settle();
    assert_eq!(environment.reserve_on_source(1, &marked), [(Status::Exists, Disposition::Final)]);
    assert_eq!(environment.record(2, large.id).unwrap().amount, large.amount);
    environment.check(&[(1, 2, large)]);
}

#[test]
fn opposite_payments_with_one_id_are_not_reported_as_existing() {
    let mut environment = CrossShardFixture::newest();
    let payments = [(1, 2), (2, 1)].map(|(source, target)| {
        (
            source,
            steps::mark_cross_shard(&plain_transfer(50, customer(source, 0), customer(target, 0), 5), target),
        )
    });
    for (source, payment) in payments {
        assert_eq!(
            environment.reserve_on_source(source, &[payment]),
            [(Status::Created, Disposition::InFlight)]
        );
    }
    environment.settle();
    for (source, payment) in payments {
        assert_eq!(
            environment.reserve_on_source(source, &[payment]),
            [(Status::IdAlreadyFailed, Disposition::Final)]
        );
        assert_eq!(environment.record(source, payment.id), None);
    }
    environment.check(&[]);
}
