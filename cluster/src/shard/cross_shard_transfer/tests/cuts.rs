//! Tests of how the two sides of a transfer in flight are reported for a consistent cut.

use super::*;
use crate::peer_request::cut::{CutRequest, InFlightTransfer};
use crate::shard::books::cut::CutContent;

/// Returns the first shard's only transfer in flight, and the second shard's clock.
fn cut(environment: &CrossShardFixture) -> (InFlightTransfer, u64) {
    let part = |shard| environment.shard_books(shard).cut_part(&CutRequest::default(), CutContent::Totals);
    (part(1).unwrap().in_flight[0], part(2).unwrap().clock)
}

/// Returns the pending and posted amounts on the payer's side, then on the payee's side.
fn payer_and_payee_amounts(
    environment: &CrossShardFixture,
    (at_payer, clock): (InFlightTransfer, u64),
) -> [u128; 4] {
    let at_payee = environment.shard_books(2).payee_side(&at_payer, clock).unwrap();
    [at_payer.pending, at_payer.posted, at_payee.pending, at_payee.posted].map(records::wide)
}

#[test]
fn both_sides_are_reported_as_of_the_cut() {
    let payment = plain_transfer(50, customer(1, 0), customer(2, 0), 40);
    for mut environment in [CrossShardFixture::new(), CrossShardFixture::newest()] {
        environment.reserve_on_source(1, &[steps::mark_cross_shard(&payment, 2)]);
        let before = cut(&environment);
        environment.step(1, 0, 1);
        let after = cut(&environment);
        environment.settle();
        assert_eq!(
            [before, after].map(|cut| payer_and_payee_amounts(&environment, cut)),
            [[40, 0, 0, 0], [40, 0, 0, 40]]
        );
    }

    let mut environment = CrossShardFixture::newest();
    // A client has taken the id under which the leg would normally be posted.
    let taken = step_id(payment.id, Step::LegEnd).get();
    assert_eq!(
        environment.reserve_on_source(2, &[plain_transfer(taken, customer(2, 1), customer(2, 2), 1)])[0].0,
        Status::Created
    );
    environment
        .reserve_on_source(1, &[steps::mark_cross_shard(&with_flags(TransferFlags::PENDING, payment), 2)]);
    environment.step(1, 0, 1);
    let reserved = cut(&environment);
    environment.settle();
    let post = Transfer { pending_id: payment.id, ..plain_transfer(51, customer(1, 0), AccountId::ZERO, 30) };
    environment.reserve_on_source(1, &[with_flags(TransferFlags::POST_PENDING_TRANSFER, post)]);
    let before = cut(&environment);
    environment.step(1, 0, 1);
    let after = cut(&environment);
    assert_eq!(
        [reserved, before, after].map(|cut| payer_and_payee_amounts(&environment, cut)),
        [[40, 0, 40, 0], [0, 30, 40, 0], [0, 30, 0, 30]]
    );
}

#[test]
fn unrelated_transfer_with_the_same_id_is_not_a_credit() {
    let mut environment = CrossShardFixture::newest();
    environment.reserve_on_source(
        3,
        &[steps::mark_cross_shard(&plain_transfer(50, customer(3, 0), customer(2, 0), 7), 2)],
    );
    environment.settle();
    environment.reserve_on_source(
        1,
        &[steps::mark_cross_shard(&plain_transfer(50, customer(1, 0), customer(2, 0), 40), 2)],
    );
    assert_eq!(payer_and_payee_amounts(&environment, cut(&environment)), [40, 0, 0, 0]);
}
