//! Tests that the short response to a step stands for the same decisions as the long one.

use super::*;
use crate::cross_shard_transfer::decisions::decode_decisions;

/// Reserves payments from shard 1 to customers of shard 2, and returns them as they are sent.
fn reserve(fixture: &mut CrossShardFixture, payments: &[(u32, u128, TransferFlags)]) -> Vec<Transfer> {
    let build = |(&(payee, amount, flags), id): (&(u32, u128, TransferFlags), u128)| {
        let payment = sample_transfer(id, customer_account_id(1, 0), customer_account_id(2, payee), amount);
        steps::mark_cross_shard(&Transfer { flags, ..payment }, 2)
    };
    fixture.reserve_on_source(1, &payments.iter().zip(100..).map(build).collect::<Vec<_>>());
    let due = fixture.shard_books(1).due_transfers_after(0, usize::MAX);
    due.into_iter().map(|(_, open)| open.transfer).collect()
}

fn deliver(fixture: &mut CrossShardFixture, payments: &[Transfer], is_short: bool) -> Bytes {
    fixture.apply(
        2,
        kind::APPLY_LEG_ON_TARGET,
        &steps::with_short_response(steps::encode_step((1, 2), payments), is_short),
    )
}

fn any_payment() -> impl Strategy<Value = (u32, u128, TransferFlags)> {
    let flags = prop_oneof![
        9 => Just(TransferFlags::NONE),
        1 => Just(TransferFlags::PENDING),
        1 => Just(TransferFlags::BALANCING_DEBIT),
        1 => Just(TransferFlags::BALANCING_CREDIT),
    ];
    (prop_oneof![9 => 0..CUSTOMERS_PER_SHARD - 1, 1 => Just(CUSTOMERS_PER_SHARD)], 1..80_u128, flags)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_short_response_changes_no_decision(payments in prop::collection::vec(any_payment(), 1..5)) {
        let [short, long] = [true, false].map(|is_short| {
            let mut fixture = CrossShardFixture::with_newest_behaviour();
            let requested = reserve(&mut fixture, &payments);
            let attempts = [(); 2].map(|()| {
                decode_decisions(&deliver(&mut fixture, &requested, is_short), requested.iter()).unwrap()
            });
            (attempts, fixture.shard_books(2).state_digest())
        });
        prop_assert_eq!(short, long);
    }
}

#[test]
fn the_short_response_must_be_allowed_and_fits_only_its_own_step() {
    let mut fixture = CrossShardFixture::with_newest_behaviour();
    let requested = reserve(&mut fixture, &[(0, 5, TransferFlags::NONE); 6]);
    let (first, second) = requested.split_at(3);
    assert_eq!(deliver(&mut fixture, first, false).len(), 3 * size_of::<LegDecision>());
    let response = deliver(&mut fixture, second, true);
    assert_eq!(response.len(), 32);
    assert!(decode_decisions(&response, second.iter()).is_some());
    assert_eq!(decode_decisions(&response, first.iter()), None);
    assert_eq!(decode_decisions(&response, second[..2].iter()), None);
}
