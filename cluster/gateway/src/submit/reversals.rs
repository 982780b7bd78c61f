//! Identifies the reservation behind the reversal of a cross-shard post.
//!
//! A reversal names the post, which only the payer's shard knows, while only the payee's shard knows the payee. The
//! gateway reads the post and marks the reversal with its reservation. The payee's shard then compares the debited
//! account and the amount with its own record of that reservation's leg. A post never changes, so the mark stays valid.
//!
//! **Limit.** A reversal that is submitted before the post is acknowledged may find no post. Its debited account is then
//! checked as for an ordinary payment.

use crate::transfer_search::read_records;
use crate::{CallContext, Gateway};
use fen_api::records::RECORD_BYTES;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::Transfer;
use fen_book::reversal::reversed_payment_id;
use fen_node::directory::batch_split::SubBatchesByShard;
use fen_raft::GroupId;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::cross_shard_transfer::steps;
use std::collections::BTreeMap;
use zerocopy::IntoBytes;

/// Cross-shard reversals with their indexes in a sub-batch, by target shard.
type ReversalsByTarget = BTreeMap<GroupId, Vec<(usize, Transfer)>>;

impl Gateway {
    /// Marks the cross-shard transfers that reverse the post of a cross-shard reservation.
    pub(crate) async fn mark_reversed_reservations(
        &self,
        parts: &mut SubBatchesByShard,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        for part in parts.values_mut() {
            if !part.is_cross_shard {
                continue;
            }
            for (target, reversals) in cross_shard_reversals(&part.records) {
                // Boxed so that the future of an ordinary batch stays small.
                let marked = Box::pin(self.reversals_of_posts(target, reversals, call)).await?;
                for (index, reversal) in marked {
                    part.records[index * RECORD_BYTES..][..RECORD_BYTES].copy_from_slice(reversal.as_bytes());
                }
            }
        }
        Ok(())
    }

    /// Returns those of the reversals that credit the payer of a cross-shard post, each with its mark.
    async fn reversals_of_posts(
        &self,
        target: GroupId,
        reversals: Vec<(usize, Transfer)>,
        call: &CallContext,
    ) -> Result<Vec<(usize, Transfer)>, ServeError> {
        let ids = wire::Ids::new(reversals.iter().map(|(_, reversal)| reversal.user_data_128));
        let payments = read_records(self.router(), target, ids, call.deadline).await?;
        let mut marked = Vec::new();
        for ((index, reversal), payment) in reversals.into_iter().zip(payments) {
            if let Some(payment) = payment
                && steps::reverses_cross_shard_post(&reversal, &payment)
            {
                marked.push((index, steps::with_reversed_reservation(&reversal, &payment)));
            }
        }
        Ok(marked)
    }
}

/// Returns the cross-shard reversals of a sub-batch. An event with a pending id is left for the book to validate.
fn cross_shard_reversals(sub_batch: &[u8]) -> ReversalsByTarget {
    let mut reversals = ReversalsByTarget::new();
    for (index, event) in iter_packed_records::<Transfer>(sub_batch).enumerate() {
        if reversed_payment_id(&event).is_some()
            && event.pending_id.is_zero()
            && let Some((_, target)) = steps::unmark_cross_shard(&event)
        {
            reversals.entry(GroupId(target)).or_default().push((index, event));
        }
    }
    reversals
}
