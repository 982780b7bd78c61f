//! The responses of target shards, until the source shard records them in its log.
//!
//! Most requests are accepted in full. Their transfers are then kept as they were sent, without a decision for each.

use fen_book::TransferId;
use fen_shard::cross_shard_transfer::decisions::{accepts_all, decode_decisions};
use fen_shard::cross_shard_transfer::steps::{LegDecision, TRANSFERS_PER_STEP_MAX};
use fen_shard::cross_shard_transfer::table::CrossShardTransfer;

/// See the module documentation.
#[derive(Default)]
pub(super) struct TargetShardResponses {
    /// The payments that were accepted in full, by request.
    accepted_payments: Vec<Vec<CrossShardTransfer>>,
    /// All other decisions.
    pub(super) other_decisions: Vec<LegDecision>,
    /// The reservations whose legs were posted or voided.
    pub(super) posted_or_voided_ids: Vec<TransferId>,
}

impl TargetShardResponses {
    /// Decodes a target's response to these transfers. Returns them unless it decides each, in order.
    pub(super) fn decode(
        transfers: Vec<CrossShardTransfer>,
        response: &[u8],
    ) -> Result<Self, Vec<CrossShardTransfer>> {
        let ends = transfers.first().zip(transfers.last());
        if accepts_all(response, ends.map(|(first, last)| (first.transfer.id, last.transfer.id)))
            && transfers.iter().all(CrossShardTransfer::has_one_record)
        {
            return Ok(Self { accepted_payments: vec![transfers], ..Self::default() });
        }
        match decode_decisions(response, transfers.iter().map(|open| &open.transfer)) {
            Some(decisions) => Ok(Self::from_decisions(&transfers, decisions)),
            None => Err(transfers),
        }
    }

    /// Sorts a target's decisions on these transfers. Aborted payments are out of order, and their ids then do not match.
    pub(super) fn from_decisions(transfers: &[CrossShardTransfer], decisions: Vec<LegDecision>) -> Self {
        let (mut accepted, mut responses) = (Vec::new(), Self::default());
        for (open, decision) in transfers.iter().zip(decisions) {
            if open.timestamp_if_accepted(&decision).is_some() {
                accepted.push(*open);
            } else {
                responses.other_decisions.push(decision);
            }
        }
        responses.accepted_payments.extend((!accepted.is_empty()).then_some(accepted));
        responses
    }

    pub(super) fn from_ended_legs(posted_or_voided_ids: Vec<TransferId>) -> Self {
        Self { posted_or_voided_ids, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.accepted_payments.is_empty()
            && self.other_decisions.is_empty()
            && self.posted_or_voided_ids.is_empty()
    }

    pub(super) fn append(&mut self, other: Self) {
        self.accepted_payments.extend(other.accepted_payments);
        self.other_decisions.extend(other.other_decisions);
        self.posted_or_voided_ids.extend(other.posted_or_voided_ids);
    }

    /// Divides the accepted payments into groups that each fit into one command. No request is larger than that.
    pub(super) fn accepted_groups(&self) -> impl Iterator<Item = &[Vec<CrossShardTransfer>]> {
        let mut rest = &self.accepted_payments[..];
        std::iter::from_fn(move || {
            let mut payment_count = 0;
            let fits = |request: &&Vec<CrossShardTransfer>| {
                payment_count += request.len();
                payment_count <= TRANSFERS_PER_STEP_MAX
            };
            let group;
            (group, rest) = rest.split_at_checked(rest.iter().take_while(fits).count().max(1))?;
            Some(group)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Amount, CreateTransferStatus as Status, Transfer};
    use zerocopy::IntoBytes;

    fn payments(count: usize) -> Vec<CrossShardTransfer> {
        let payment =
            |id| Transfer { id: TransferId::new(id), amount: Amount::new(5), ..Transfer::default() };
        (1..).take(count).map(|id| CrossShardTransfer::new_single_record(payment(id), 2, 0)).collect()
    }

    fn accept_all(count: usize) -> TargetShardResponses {
        TargetShardResponses::decode(payments(count), [1, count as u128].as_bytes()).unwrap()
    }

    #[test]
    fn only_payments_that_were_credited_in_full_count_as_accepted() {
        let decisions = [(1, Status::Created, 5), (2, Status::Created, 4), (3, Status::ExceedsDebits, 0)]
            .map(|(id, status, amount)| LegDecision::new(TransferId::new(id), status, Amount::new(amount)));
        let responses = TargetShardResponses::decode(payments(3), decisions.as_bytes()).unwrap();
        assert_eq!(responses.accepted_payments, [payments(1)]);
        assert_eq!(responses.other_decisions, decisions[1..]);
        assert_eq!(accept_all(3).accepted_payments, [payments(3)]);
    }

    #[test]
    fn the_response_to_another_request_decides_nothing() {
        assert_eq!(
            TargetShardResponses::decode(payments(3), [1_u128, 2].as_bytes()).err(),
            Some(payments(3))
        );
        assert_eq!(TargetShardResponses::decode(payments(3), &[]).err(), Some(payments(3)));
    }

    #[test]
    fn accepted_requests_share_a_command_up_to_its_limit() {
        let mut responses = TargetShardResponses::default();
        assert_eq!(responses.accepted_groups().count(), 0);
        for count in [4_000, 96, 1, 4_096, 2, 3] {
            responses.append(accept_all(count));
        }
        let sizes = responses.accepted_groups().map(|group| group.iter().map(Vec::len).sum());
        assert_eq!(sizes.collect::<Vec<usize>>(), [4_096, 1, 4_096, 5]);
    }
}
