//! One decision for a range of payments.
//!
//! The payments of a batch are reserved at consecutive timestamps, and their targets usually accept all of them in
//! full. The source then logs one [`AcceptedRange`] instead of a [decision](super::steps::LegDecision) for each.
//!
//! **Invariant.** A range is only a shorter encoding of those decisions. Every timestamp in it names one payment
//! that its target has accepted, so it never covers a payment implicitly, and repeating it has no effect.
//! Timestamps identify payments only in the source's own log, so a range is never sent to another node's proposer.

use fen_book::Timestamp;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The response to a command with ranges. It is not empty, because that is the response to a skipped command.
pub const RANGES_ACCEPTED_RESPONSE: &[u8] = &[0];

/// Payments with consecutive reservation timestamps that were all accepted in full.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct AcceptedRange {
    /// The timestamp of the first payment's reservation.
    pub first_timestamp: Timestamp,
    /// The number of payments.
    pub payment_count: u64,
}

const _: () = assert!(size_of::<AcceptedRange>() == 16);

impl AcceptedRange {
    /// Returns the timestamp after the last payment's.
    pub fn end(&self) -> Timestamp {
        Timestamp::new(self.first_timestamp.get().saturating_add(self.payment_count))
    }
}

/// Returns the fewest ranges that contain exactly these timestamps.
pub fn merge_into_ranges(mut timestamps: Vec<Timestamp>) -> Vec<AcceptedRange> {
    // The payments of a round are usually all accepted, and then need no sorting.
    if let Some(range) = as_one_range(&timestamps) {
        return vec![range];
    }
    timestamps.sort_unstable();
    timestamps.dedup();
    let runs = timestamps.chunk_by(|one, next| one.get() + 1 == next.get());
    runs.map(|run| AcceptedRange { first_timestamp: run[0], payment_count: run.len() as u64 }).collect()
}

/// Returns the range from the lowest of these timestamps, if each of its timestamps occurs exactly once.
fn as_one_range(timestamps: &[Timestamp]) -> Option<AcceptedRange> {
    let first_timestamp = *timestamps.iter().min()?;
    let mut is_present = vec![false; timestamps.len()];
    for timestamp in timestamps {
        *is_present.get_mut(usize::try_from(timestamp.get() - first_timestamp.get()).ok()?)? = true;
    }
    let range = AcceptedRange { first_timestamp, payment_count: timestamps.len() as u64 };
    (!is_present.contains(&false)).then_some(range)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    proptest! {
        #[test]
        fn ranges_contain_exactly_the_timestamps(times in prop_oneof![prop::collection::vec(1_u64..60, 0..80), prop::collection::vec(1_u64..5, 0..5)]) {
            let ranges = merge_into_ranges(times.iter().copied().map(Timestamp::new).collect());
            let contained: Vec<u64> = ranges.iter().flat_map(|range| range.first_timestamp.get()..range.end().get()).collect();
            prop_assert_eq!(contained, Vec::from_iter(BTreeSet::from_iter(times)));
            prop_assert!(ranges.windows(2).all(|pair| pair[0].end() < pair[1].first_timestamp));
        }
    }
}
