//! The target's response to an `in` step.
//!
//! It has a [`LegDecision`] for each transfer. If the step [allows it](steps::allows_short_response) and all its payments were
//! credited in full, the response is an `AllAccepted` instead, which stands for the same decisions.

use super::steps::{self, LegDecision};
use fen_book::{CreateTransferStatus as Status, TimestampedStatus, Transfer, TransferFlags, TransferId};
use zerocopy::{Immutable, IntoBytes};

/// The response that accepts all payments of a step in full. No list of decisions has its size.
#[derive(IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct AllAccepted {
    first_id: TransferId,
    last_id: TransferId,
}

const _: () = assert!(size_of::<AllAccepted>() < size_of::<LegDecision>());

impl AllAccepted {
    /// Returns the response for a step whose legs had these outcomes, unless a transfer needs its own decision.
    pub(crate) fn from_outcomes(
        requested: &[Transfer],
        outcomes: &[TimestampedStatus<Status>],
    ) -> Option<Self> {
        assert_eq!(requested.len(), outcomes.len(), "every leg has an outcome");
        let is_accepted = |(transfer, outcome): (&Transfer, &TimestampedStatus<Status>)| {
            transfer.flags.contains(TransferFlags::TO_OTHER_SHARD)
                && is_credited_in_full(transfer, outcome.status)
        };
        let response = Self { first_id: requested.first()?.id, last_id: requested.last()?.id };
        requested.iter().zip(outcomes).all(is_accepted).then_some(response)
    }
}

/// Returns whether a leg with this status has moved the requested amount.
#[inline]
pub(crate) fn is_credited_in_full(requested: &Transfer, status: Status) -> bool {
    let balancing = TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);
    status == Status::Created && !requested.flags.intersects(balancing)
}

/// Returns whether a response is the short one for the step whose first and last transfers have these ids.
pub fn accepts_all(response: &[u8], ends: Option<(TransferId, TransferId)>) -> bool {
    ends.is_some_and(|(first_id, last_id)| response == AllAccepted { first_id, last_id }.as_bytes())
}

/// Decodes a target's response. Returns `None` unless it decides each of these transfers, in order.
pub fn decode_decisions<'a>(
    response: &[u8],
    requested: impl DoubleEndedIterator<Item = &'a Transfer> + Clone,
) -> Option<Vec<LegDecision>> {
    let ids = requested.clone().map(|transfer| transfer.id);
    if accepts_all(response, ids.clone().next().zip(ids.clone().next_back())) {
        let in_full = |transfer: &Transfer| LegDecision::new(transfer.id, Status::Created, transfer.amount);
        return Some(requested.map(in_full).collect());
    }
    let decisions = steps::copy_unaligned_records::<LegDecision>(response)?;
    decisions.iter().map(|decision| decision.transfer_id).eq(ids).then_some(decisions)
}
