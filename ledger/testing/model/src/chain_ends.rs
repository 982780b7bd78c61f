//! Resolves an entire chain of pending transfers: its open members are posted or voided as one linked chain.

use crate::journal::{ModelEntry, PendingStatus};
use crate::{Model, batch};
use fen_book::CreateTransferStatus as Status;
use fen_book::{
    Amount, ChainEnd, ChainOutcome, EVENTS_MAX, Timestamp, TimestampedStatus, Transfer, TransferFlags,
    TransferId,
};

/// Each request takes as many timestamps as a chain can have members, whether or not it uses them.
const TIMESTAMPS_PER_CHAIN_END: u64 = EVENTS_MAX as u64;

impl Model {
    /// Resolves chains. The timestamps of the last chain's members end no later than `timestamp`.
    pub(crate) fn resolve_pending_chains(
        &mut self,
        ends: &[ChainEnd],
        timestamp: Timestamp,
    ) -> Vec<ChainOutcome> {
        let mut outcomes = Vec::new();
        for (index, end) in ends.iter().enumerate() {
            outcomes.push(self.resolve_pending_chain(
                end,
                batch::event_timestamp(ends.len(), index, TIMESTAMPS_PER_CHAIN_END, timestamp),
            ));
        }
        outcomes
    }

    fn resolve_pending_chain(&mut self, end: &ChainEnd, first: Timestamp) -> ChainOutcome {
        let without_members = |outcome| ChainOutcome { outcome, members: 0 };
        let rejected = |status| without_members(TimestampedStatus { timestamp: first, status });
        let is_post = end.flags == TransferFlags::POST_PENDING_TRANSFER;
        let is_void = end.flags == TransferFlags::VOID_PENDING_TRANSFER;
        if !is_post && !is_void {
            return rejected(Status::FlagsAreMutuallyExclusive);
        }
        if let Some(existing) = self.find_transfer(end.id) {
            if existing.flags.without(TransferFlags::LINKED) != end.flags {
                return rejected(Status::ExistsWithDifferentFlags);
            }
            if !self.was_resolved_by_request(end) {
                return rejected(Status::ExistsWithDifferentPendingId);
            }
            return without_members(TimestampedStatus {
                timestamp: existing.timestamp,
                status: Status::Exists,
            });
        }
        if self.rejected_transfer_ids.contains(&end.id) {
            return rejected(Status::IdAlreadyFailed);
        }
        let transfers = self.build_posts_or_voids(end);
        let last = Timestamp::new(first.get() + transfers.len() as u64 - 1);
        let outcomes = batch::apply_batch(self, &transfers, last);
        // For a failed chain, report the member that caused the failure. Otherwise report the first member.
        let decisive = outcomes.iter().find(|outcome| outcome.status != Status::LinkedEventFailed);
        let outcome = *decisive.expect("a chain either succeeds or has a member that failed");
        if batch::is_transient(outcome.status) {
            // Whichever member was rejected, the failure was reported to the client under this id.
            self.rejected_transfer_ids.insert(end.id);
        }
        let is_done = outcome.status == Status::Created;
        let members =
            if is_done { u32::try_from(transfers.len()).expect("a chain fits in a batch") } else { 0 };
        ChainOutcome { outcome, members }
    }

    /// Returns whether the request's pending transfer was resolved under one of the request's ids.
    fn was_resolved_by_request(&self, end: &ChainEnd) -> bool {
        self.journal.iter().any(|entry| match entry {
            ModelEntry::Post { transfer, pending } | ModelEntry::Void { transfer, pending } => {
                let number = transfer.id.get().checked_sub(end.id.get());
                pending.id == end.pending_id
                    && number.is_some_and(|number| number < u128::from(TIMESTAMPS_PER_CHAIN_END))
            }
            ModelEntry::Plain { .. } | ModelEntry::Pending { .. } | ModelEntry::Expiry { .. } => false,
        })
    }

    /// Builds one linked post or void for each open member. If the pending transfer is not open, builds the
    /// single transfer that will be rejected.
    fn build_posts_or_voids(&self, end: &ChainEnd) -> Vec<Transfer> {
        let members = self.open_pendings_in_chain(end.pending_id);
        let pending_ids = if members.is_empty() { vec![end.pending_id] } else { members };
        let count = pending_ids.len();
        let voids = end.flags == TransferFlags::VOID_PENDING_TRANSFER;
        let to_transfer = |(number, pending_id): (usize, &TransferId)| Transfer {
            id: TransferId::new(end.id.get().wrapping_add(number as u128)),
            pending_id: *pending_id,
            amount: if voids { Amount::ZERO } else { Amount::MAX },
            flags: if number + 1 < count { end.flags.with(TransferFlags::LINKED) } else { end.flags },
            ..Transfer::default()
        };
        pending_ids.iter().enumerate().map(to_transfer).collect()
    }

    /// Returns the open pending transfers in the same chain as this open one, in chain order.
    fn open_pendings_in_chain(&self, id: TransferId) -> Vec<TransferId> {
        let single = vec![id];
        let chain = self.linked_chains.iter().find(|chain| chain.contains(&id)).unwrap_or(&single);
        let is_open = |id: &&TransferId| {
            let transfer = self.find_transfer(**id);
            transfer.is_some_and(|transfer| transfer.flags.contains(TransferFlags::PENDING))
                && self.pending_status(**id) == PendingStatus::Open
        };
        if single.iter().any(|id| !is_open(&id)) {
            return Vec::new();
        }
        chain.iter().filter(is_open).copied().collect()
    }
}
