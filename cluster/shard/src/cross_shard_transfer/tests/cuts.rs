//! Tests of how the two sides of a transfer in flight are reported for a consistent cut.

use super::*;
use crate::books::cut::ConsistentReadContent;
use fen_base::peer_request::cut::{CutRequest, InFlightTransfer};

/// Returns the first shard's only transfer in flight, and the second shard's clock.
fn in_flight_and_target_clock(environment: &CrossShardFixture) -> (InFlightTransfer, u64) {
    let part = |shard| {
        environment
            .shard_books(shard)
            .state_at_cut(&CutRequest::default(), ConsistentReadContent::LedgerTotals)
    };
    (part(1).unwrap().in_flight[0], part(2).unwrap().clock)
}

/// Returns the pending and posted amounts on the payer's side, then on the payee's side.
fn payer_and_payee_amounts(
    environment: &CrossShardFixture,
    (at_payer, clock): (InFlightTransfer, u64),
) -> [u128; 4] {
    let at_payee = environment.shard_books(2).with_payee_amounts(&at_payer, clock).unwrap();
    [at_payer.pending, at_payer.posted, at_payee.pending, at_payee.posted].map(records::u128_from_wire)
}

#[test]
fn both_sides_are_reported_as_of_the_cut() {
    let payment = sample_transfer(50, customer_account_id(1, 0), customer_account_id(2, 0), 40);
    for mut environment in [CrossShardFixture::new(), CrossShardFixture::with_newest_behaviour()] {
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&payment, 2)]);
        let before = in_flight_and_target_clock(&environment);
        environment.run_next_step(1, 0, 1);
        let after = in_flight_and_target_clock(&environment);
        environment.run_pending_steps();
        assert_eq!(
            [before, after].map(|cut| payer_and_payee_amounts(&environment, cut)),
            [[40, 0, 0, 0], [40, 0, 0, 40]]
        );
    }

    let mut environment = CrossShardFixture::with_newest_behaviour();
    // A client has taken the id under which the leg would normally be posted.
    let taken = step_id(payment.id, Step::LegEnd).get();
    assert_eq!(
        environment.reserve_on_source(
            2,
            &[sample_transfer(taken, customer_account_id(2, 1), customer_account_id(2, 2), 1)]
        )[0]
        .0,
        Status::Created
    );
    environment
        .reserve_on_source(1, &[steps::mark_cross_shard(&with_flags(TransferFlags::PENDING, payment), 2)]);
    environment.run_next_step(1, 0, 1);
    let reserved = in_flight_and_target_clock(&environment);
    environment.run_pending_steps();
    let post = Transfer {
        pending_id: payment.id,
        ..sample_transfer(51, customer_account_id(1, 0), AccountId::ZERO, 30)
    };
    environment.reserve_on_source(1, &[with_flags(TransferFlags::POST_PENDING_TRANSFER, post)]);
    let before = in_flight_and_target_clock(&environment);
    environment.run_next_step(1, 0, 1);
    let after = in_flight_and_target_clock(&environment);
    assert_eq!(
        [reserved, before, after].map(|cut| payer_and_payee_amounts(&environment, cut)),
        [[40, 0, 40, 0], [0, 30, 40, 0], [0, 30, 0, 30]]
    );
}

#[test]
fn unrelated_transfer_with_the_same_id_is_not_a_credit() {
    let mut environment = CrossShardFixture::with_newest_behaviour();
    environment.reserve_on_source(
        3,
        &[steps::mark_cross_shard(
            &sample_transfer(50, customer_account_id(3, 0), customer_account_id(2, 0), 7),
            2,
        )],
    );
    environment.run_pending_steps();
    environment.reserve_on_source(
        1,
        &[steps::mark_cross_shard(
            &sample_transfer(50, customer_account_id(1, 0), customer_account_id(2, 0), 40),
            2,
        )],
    );
    assert_eq!(
        payer_and_payee_amounts(&environment, in_flight_and_target_clock(&environment)),
        [40, 0, 0, 0]
    );
}
