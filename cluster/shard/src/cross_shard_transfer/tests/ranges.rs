//! Tests that a decision for a range has the same effect as the decisions that it stands for.

use super::*;
use crate::cross_shard_transfer::ranges::merge_into_ranges;
use crate::cross_shard_transfer::table::CrossShardTransfer;

/// A payment from shard 1: the target shard, the payee's number, the amount, and whether it only reserves.
type PlannedPayment = (u32, u32, u128, bool);

/// Reserves the payments, under descending ids, and applies their legs. Returns the undelivered decisions.
fn send_payments(
    fixture: &mut CrossShardFixture,
    batches: &[Vec<PlannedPayment>],
) -> Vec<(CrossShardTransfer, LegDecision)> {
    let mut ids = (100..10_000).rev();
    for batch in batches {
        let build = |&(target, payee, amount, reserves): &PlannedPayment| {
            let (payer, payee) = (customer_account_id(1, 0), customer_account_id(target, payee));
            let flags = if reserves { TransferFlags::PENDING } else { TransferFlags::NONE };
            steps::mark_cross_shard(
                &Transfer { flags, ..sample_transfer(ids.next().unwrap(), payer, payee, amount) },
                target,
            )
        };
        fixture.reserve_on_source(1, &batch.iter().map(build).collect::<Vec<_>>());
        fixture.now += SECOND_NS;
    }
    let due = fixture.shard_books(1).due_transfers_after(0, usize::MAX);
    let decide = |(_, open): (u64, CrossShardTransfer)| {
        let legs = steps::encode_step((1, open.target_shard), &[open.transfer]);
        let response = fixture.apply(open.target_shard, kind::APPLY_LEG_ON_TARGET, &legs);
        (open, steps::copy_unaligned_records(&response).unwrap()[0])
    };
    due.into_iter().map(decide).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Some payments are rejected on either side, and some are reservations. The decisions arrive in overlapping
    /// selections, as they do after retries.
    #[test]
    fn ranges_give_the_same_state_as_individual_decisions(
        batches in prop::collection::vec(
            prop::collection::vec((2..=SHARD_COUNT, 0..=CUSTOMERS_PER_SHARD, 1..80_u128, prop::bool::weighted(0.1)), 1..12),
            1..4,
        ),
        selections in prop::collection::vec(any::<u64>(), 1..4),
    ) {
        let [mut with_ranges, mut reference] = [(); 2].map(|()| CrossShardFixture::with_newest_behaviour());
        let decided = send_payments(&mut with_ranges, &batches);
        send_payments(&mut reference, &batches);
        for selection in selections.into_iter().chain([u64::MAX]) {
            let selected = decided.iter().enumerate().filter(|(index, _)| selection >> index & 1 == 1);
            let (mut timestamps, mut accepted, mut others) = (Vec::new(), Vec::new(), Vec::new());
            for (_, (open, decision)) in selected {
                let timestamp = open.timestamp_if_accepted(decision);
                timestamps.extend(timestamp);
                if timestamp.is_some() { &mut accepted } else { &mut others }.push(*decision);
            }
            let ranges = merge_into_ranges(timestamps);
            // A checkpoint lists the payments in the order of their ids.
            let (table, mut restored) = (with_ranges.shard_books(1).cross_shard_transfers(), CrossShardTable::default());
            table.to_checkpoint_pages().iter().for_each(|page| restored.restore(page).unwrap());
            restored.compact();
            let restored = OpenTransfers::new(&restored, with_ranges.shard_books(1).shard().book());
            prop_assert!(restored.has_all_reservations() && restored.by_id().eq(table.by_id()));
            let sequences: Vec<u64> = restored.due_after(0).map(|(sequence, _)| sequence).collect();
            prop_assert!(sequences.is_sorted() && sequences.len() == table.due_len());
            let undecided = accepted.iter().filter(|decision| table.get(decision.transfer_id).is_some());
            prop_assert!(undecided.eq(&table.expand_ranges(&ranges)));
            prop_assert_eq!(restored.expand_ranges(&ranges), table.expand_ranges(&ranges));
            with_ranges.apply(1, kind::ACCEPT_RANGES_ON_SOURCE, ranges.as_bytes());
            reference.apply(1, kind::DECIDE_ON_SOURCE, accepted.as_bytes());
            for fixture in [&mut with_ranges, &mut reference] {
                fixture.apply(1, kind::DECIDE_ON_SOURCE, others.as_bytes());
            }
            let [results, expected] = [&mut with_ranges, &mut reference].map(|fixture| fixture.shard_ledgers[0].take_settled_transfers());
            prop_assert_eq!(results, expected);
            prop_assert_eq!(with_ranges.shard_books(1).state_digest(), reference.shard_books(1).state_digest());
        }
        prop_assert!(with_ranges.shard_books(1).due_transfers_after(0, 1).is_empty());
    }
}

#[test]
fn repeated_range_ignores_a_later_payment() {
    let mut fixture = CrossShardFixture::with_newest_behaviour();
    let decided = send_payments(&mut fixture, &[vec![(2, 0, 5, false), (3, 0, 5, false)]]);
    let ranges = merge_into_ranges(vec![decided[0].0.transfer.timestamp]);
    fixture.apply(1, kind::ACCEPT_RANGES_ON_SOURCE, ranges.as_bytes());
    let later = sample_transfer(50, customer_account_id(1, 0), customer_account_id(2, 0), 5);
    fixture.reserve_on_source(1, &[steps::mark_cross_shard(&later, 2)]);
    fixture.apply(1, kind::ACCEPT_RANGES_ON_SOURCE, ranges.as_bytes());
    let open: Vec<TransferId> =
        fixture.shard_books(1).cross_shard_transfers().by_id().map(|open| open.transfer.id).collect();
    assert_eq!(open, [later.id, decided[1].1.transfer_id]);
}
