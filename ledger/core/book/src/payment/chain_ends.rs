//! Resolves entire chains of pending transfers atomically: all transfers are posted or voided, or none is.

use crate::Book;
use crate::context::CommandContext;
use crate::outcome::{ChainOutcome, EVENTS_MAX, TimestampedStatus};
use crate::payment::batch::TransferBatch;
use crate::payment::pendings::Pending;
use crate::payment::plan::{PlanningView, reject};
use crate::quantity::{Amount, Timestamp, TransferId};
use crate::status::CreateTransferStatus;
use crate::transfer::{Transfer, TransferFlags};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Atomically posts or voids the open pending transfers that one linked chain created.
///
/// The resolving transfers get the ids `id`, `id + 1`, ... in chain order. A retry returns `exists`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct ChainEnd {
    /// The id of the first resolving transfer.
    pub id: TransferId,
    /// The id of any open pending transfer in the chain.
    pub pending_id: TransferId,
    /// The chain's resolution: [`TransferFlags::POST_PENDING_TRANSFER`] or [`TransferFlags::VOID_PENDING_TRANSFER`].
    pub flags: TransferFlags,
    /// Reserved space, which must be zero.
    pub reserved: [u16; 7],
}

const _: () = assert!(size_of::<ChainEnd>() == 48);

impl ChainEnd {
    /// Returns whether the event either posts or voids, and has no other flag.
    pub fn has_valid_flags(&self) -> bool {
        [TransferFlags::POST_PENDING_TRANSFER, TransferFlags::VOID_PENDING_TRANSFER].contains(&self.flags)
    }

    /// Returns the post or void that resolves a chain of one transfer.
    pub fn to_transfer(&self) -> Transfer {
        let is_void = self.flags.contains(TransferFlags::VOID_PENDING_TRANSFER);
        Transfer {
            id: self.id,
            pending_id: self.pending_id,
            amount: if is_void { Amount::ZERO } else { Amount::MAX },
            flags: self.flags,
            ..Transfer::default()
        }
    }
}

impl Book {
    /// Resolves each event's chain with one linked chain of posts or voids; see [`ChainEnd`].
    pub(crate) fn resolve_pending_chains(
        &mut self,
        events: &[ChainEnd],
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<ChainOutcome> {
        let timestamps_per_event =
            u64::try_from(EVENTS_MAX).unwrap_or(u64::MAX).saturating_mul(self.timestamps_per_transfer());
        let mut previous_timestamp = last
            .get()
            .saturating_sub(timestamps_per_event.saturating_mul(u64::try_from(events.len()).unwrap_or(0)));
        let mut outcomes = Vec::with_capacity(events.len());
        for event in events {
            outcomes.push(self.resolve_pending_chain(event, Timestamp::new(previous_timestamp), context));
            previous_timestamp = previous_timestamp.saturating_add(timestamps_per_event);
        }
        outcomes
    }

    fn resolve_pending_chain(
        &mut self,
        event: &ChainEnd,
        previous_timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> ChainOutcome {
        let view = PlanningView { book: self, context, planned_chain_changes: None };
        let timestamp = previous_timestamp.plus(1);
        if let Some(outcome) = precheck_chain_resolution(view, event, timestamp) {
            return ChainOutcome { outcome, members: 0 };
        }
        let transfers = self.build_chain_posts_or_voids(event);
        let count = u64::try_from(transfers.len()).unwrap_or(u64::MAX);
        let timestamps = count.saturating_mul(self.timestamps_per_transfer());
        let outcomes = self.apply_client_transfers::<TransferBatch>(
            &transfers,
            previous_timestamp.plus(timestamps),
            context,
            None,
        );
        let failed = CreateTransferStatus::LinkedEventFailed;
        let decisive = outcomes.iter().find(|result| result.status != failed);
        let outcome = *decisive.expect("a chain has a transfer that was created or that caused it to fail");
        if outcome.status.burns_id() && outcomes.first() != Some(&outcome) {
            // Whichever post or void of the pending chain was rejected, the client sees the failure under the first id, so
            // mark that id as permanently rejected too.
            self.mark_id_permanently_rejected(event.id);
        }
        let is_done = outcome.status == CreateTransferStatus::Created;
        ChainOutcome { outcome, members: if is_done { u32::try_from(count).unwrap_or(u32::MAX) } else { 0 } }
    }

    /// Returns the linked posts or voids that resolve a chain. If nothing is pending, returns a single
    /// transfer that will be rejected.
    fn build_chain_posts_or_voids(&self, event: &ChainEnd) -> Vec<Transfer> {
        let make_transfer = |pending_id: TransferId, offset: u128, flags: TransferFlags| Transfer {
            id: TransferId::new(event.id.get().wrapping_add(offset)),
            pending_id,
            flags,
            ..event.to_transfer()
        };
        let Some(pending) = self.pendings.get(event.pending_id) else {
            return vec![event.to_transfer()];
        };
        let pendings: Vec<&Pending> = self.pendings.in_linked_chain(pending.chain).collect();
        let last = pendings.len().saturating_sub(1);
        let flags = |index| if index == last { event.flags } else { event.flags.with(TransferFlags::LINKED) };
        let numbered = pendings.iter().enumerate().zip(0u128..);
        numbered
            .map(|((index, chained), offset)| make_transfer(chained.transfer.id, offset, flags(index)))
            .collect()
    }
}

/// Returns the outcome of an event if it can be determined without reading the chain: invalid flags, or an id
/// that was already used.
fn precheck_chain_resolution(
    view: PlanningView<'_>,
    event: &ChainEnd,
    timestamp: Timestamp,
) -> Option<TimestampedStatus<CreateTransferStatus>> {
    if !event.has_valid_flags() {
        return Some(reject(CreateTransferStatus::FlagsAreMutuallyExclusive, timestamp));
    }
    let existing = view.find_record(event.id)?;
    let reject_with = |status| Some(reject(status, timestamp));
    if existing.flags.contains(TransferFlags::BURNED) {
        return reject_with(CreateTransferStatus::IdAlreadyFailed);
    }
    if existing.flags.without(TransferFlags::LINKED) != event.flags {
        return reject_with(CreateTransferStatus::ExistsWithDifferentFlags);
    }
    let id_range = event.id.get()..event.id.get().saturating_add(u128::try_from(EVENTS_MAX).unwrap_or(0));
    let is_resolved_by_event = match view.resolving_transfer(event.pending_id) {
        Some(resolution) => id_range.contains(&resolution.id.get()),
        None => false,
    };
    if !is_resolved_by_event {
        return reject_with(CreateTransferStatus::ExistsWithDifferentPendingId);
    }
    Some(TimestampedStatus { timestamp: existing.timestamp, status: CreateTransferStatus::Exists })
}
