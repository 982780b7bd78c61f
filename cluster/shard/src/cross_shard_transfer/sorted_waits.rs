//! Finds the listener of a decision without hashing, for batches whose ids ascend, as time-ordered ids do.
//!
//! Payments are scanned and decided in the order of their batch, so most lookups are one comparison with the id after the previous hit.
//!
//! **Invariant.** The id ranges of the batches do not overlap, so an id belongs to at most one. The tracker's hash table has all other listeners.

use super::milestone::TransferMilestone;
use fen_book::TransferId;

/// A smaller batch gains too little.
const BATCH_IDS_MIN: usize = 64;
/// Bounds the time that it takes to add or remove a batch.
const BATCHES_MAX: usize = 256;

/// A listener that waits for the decision on one payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SortedWait {
    pub(super) listener_id: u64,
    pub(super) index_in_listener: usize,
}

struct SortedBatch {
    listener_id: u64,
    /// In ascending order, and never empty.
    ids: Vec<TransferId>,
}

/// See the module documentation.
#[derive(Default)]
pub(super) struct SortedWaits {
    /// In ascending order of their ids.
    batches: Vec<SortedBatch>,
    /// The batch of the previous hit, and the index after it. It may be stale.
    cursor: (usize, usize),
}

impl SortedWaits {
    /// Adds a listener, and returns whether its milestones qualify.
    pub(super) fn try_insert(
        &mut self,
        listener_id: u64,
        milestones: &[(TransferId, TransferMilestone)],
    ) -> bool {
        let [(first, _), .., (last, _)] = milestones else { return false };
        let position = self.first_batch_that_reaches(*first);
        let qualifies = milestones.len() >= BATCH_IDS_MIN
            && self.batches.len() < BATCHES_MAX
            && self.batches.get(position).is_none_or(|next| *last < next.ids[0])
            && milestones.is_sorted_by(|(one, _), (next, _)| one < next)
            && milestones.iter().all(|(_, milestone)| *milestone == TransferMilestone::TargetShardDecided);
        if qualifies {
            let ids = milestones.iter().map(|(id, _)| *id).collect();
            self.batches.insert(position, SortedBatch { listener_id, ids });
        }
        qualifies
    }

    pub(super) fn remove(&mut self, listener_id: u64) {
        self.batches.retain(|batch| batch.listener_id != listener_id);
    }

    /// Returns the listener that waits for this event, if it is here.
    #[inline]
    pub(super) fn find(&mut self, id: TransferId, milestone: TransferMilestone) -> Option<SortedWait> {
        if milestone != TransferMilestone::TargetShardDecided {
            return None;
        }
        let (mut position, mut index) = self.cursor;
        if self.batches.get(position).and_then(|batch| batch.ids.get(index)) != Some(&id) {
            position = self.first_batch_that_reaches(id);
            index =
                self.batches.get(position).filter(|batch| batch.ids[0] <= id)?.ids.binary_search(&id).ok()?;
        }
        self.cursor = (position, index + 1);
        Some(SortedWait { listener_id: self.batches[position].listener_id, index_in_listener: index })
    }

    /// Returns the position of the first batch whose last id is at least `id`.
    fn first_batch_that_reaches(&self, id: TransferId) -> usize {
        self.batches.partition_point(|batch| batch.ids.last().is_some_and(|last| *last < id))
    }
}
