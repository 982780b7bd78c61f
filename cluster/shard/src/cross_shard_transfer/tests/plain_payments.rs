//! Tests that a batch of plain payments is reserved exactly as by the general code.

use super::*;

/// Local and cross-shard payments from shard 1. Some reuse an id, lack funds, name no account or exceed the amount limit.
fn payment() -> impl Strategy<Value = Transfer> {
    let amount = prop_oneof![60 => 0..400_u128, 1 => Just(1 << 81)];
    (100..160_u128, 0..=CUSTOMERS_PER_SHARD, 1..=SHARD_COUNT, 0..=CUSTOMERS_PER_SHARD, amount).prop_map(
        |(id, payer, target, payee, amount)| {
            let payment = sample_transfer(
                id,
                customer_account_id(1, payer),
                customer_account_id(target, payee),
                amount,
            );
            if target == 1 { payment } else { steps::mark_cross_shard(&payment, target) }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Each batch ends with an event that is rejected for its id. In the reference it has a flag, so the batch is not plain.
    #[test]
    fn plain_payments_give_the_same_response_and_state(
        batches in prop::collection::vec((prop::collection::vec(payment(), 1..20), any::<bool>()), 1..5),
    ) {
        let [mut plain, mut reference] = [(); 2].map(|()| CrossShardFixture::with_newest_behaviour());
        for (payments, completes) in batches {
            let [response, expected] =
                [(&mut plain, TransferFlags::NONE), (&mut reference, TransferFlags::PENDING)].map(|(fixture, flags)| {
                    let events = [&payments[..], &[with_flags(flags, Transfer::default())]].concat();
                    let response = fixture.apply(1, kind::RESERVE_ON_SOURCE, events.as_bytes());
                    let due = fixture.shard_books(1).due_transfers_after(0, usize::MAX);
                    if completes {
                        fixture.run_pending_steps();
                    }
                    (response, due, fixture.shard_books(1).state_digest())
                });
            prop_assert_eq!(response, expected);
        }
    }
}
