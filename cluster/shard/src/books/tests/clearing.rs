//! Tests that a split keeps the guarantees of the cross-shard protocol.

use super::*;
use crate::cross_shard_transfer::steps::LegDecision;

fn test_bank_with_newest_behaviour() -> TestBank {
    let mut bank = TestBank::new();
    bank.apply(0, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes());
    bank
}

/// Returns a customer who stays and one who moves.
fn staying_and_moving_customers() -> [AccountId; 2] {
    [false, true].map(|moves| {
        (0..CUSTOMER_COUNT)
            .map(customer_account_id)
            .find(|id| moving_slots().contains_account(*id) == moves)
            .unwrap()
    })
}

#[test]
fn duplicate_id_rejection_stays_final_after_a_split() {
    let ([stays, moves], remote) = (staying_and_moving_customers(), customer_account_id(99));
    for (holder, payee) in [(moves, stays), (stays, moves)] {
        let mut bank = test_bank_with_newest_behaviour();
        bank.apply(
            0,
            kind::RESERVE_ON_SOURCE,
            steps::mark_cross_shard(&sample_transfer(500, holder, remote, 1), 7).as_bytes(),
        );
        let incoming =
            Transfer { flags: TransferFlags::TO_OTHER_SHARD, ..sample_transfer(500, remote, payee, 40) };
        let deliver = |bank: &mut TestBank| {
            let response = bank.apply(
                bank.home_shard_index(payee),
                kind::APPLY_LEG_ON_TARGET,
                &steps::encode_step((7, 1), &[incoming]),
            );
            steps::copy_unaligned_records::<LegDecision>(&response).unwrap()[0].status()
        };
        assert_eq!(deliver(&mut bank), Some(Status::IdAlreadyFailed));
        bank.split_shard(|_| ());
        assert_eq!(deliver(&mut bank), Some(Status::IdAlreadyFailed), "the payer already has the money back");
        assert_eq!(bank.sum_balances_across_shards(payee), [0, 0, 0, 100_000]);
    }
}

#[test]
fn split_releases_a_reservation_that_could_fill_the_clearing_account() {
    let (mut bank, [stays, moves]) = (test_bank_with_newest_behaviour(), staying_and_moving_customers());
    assert_eq!(bank.submit_transfer(sample_transfer(500, BANK_ACCOUNT, stays, 1 << 127)), Status::Created);
    assert_eq!(
        bank.submit_transfer(into_pending_transfer(0, sample_transfer(501, stays, moves, 1 << 127))),
        Status::Created
    );
    assert_eq!(
        bank.submit_transfer(into_pending_transfer(0, sample_transfer(502, stays, moves, 40))),
        Status::Created
    );
    bank.split_shard(|_| ());
    assert_eq!(
        (bank.sum_balances_across_shards(stays)[0], bank.sum_balances_across_shards(moves)[2]),
        (40, 40)
    );
}
