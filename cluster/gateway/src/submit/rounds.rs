//! Submits a batch of transfers to several shards in rounds, until no event is open. See [`fen_shard::batch_order`].

use super::RoutedTransfers;
use crate::placement::shard_of_customer;
use crate::{CallContext, Gateway, malformed_response};
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult, RECORD_BYTES};
use fen_base::error::ServeError;
use fen_book::home::{Home, customer_id_of, home};
use fen_book::{AccountId, CreateTransferStatus as Status, TimestampedStatus, Transfer, TransferFlags};
use fen_coordination::transactions::{confirm_rejections, pause};
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{ShardSubBatch, SubBatchesByShard};
use fen_raft::GroupId;
use fen_shard::batch_order::{OpenChain, ends_reservation, needs_earlier_events, open_chains};
use fen_shard::caller::Caller;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::cross_shard_transfer::steps::{self, CROSS_SHARD_FLAG, EventDisposition, FOLLOWS_FLAG};
use fen_shard::transaction::PlacedTransfer;
use std::collections::HashMap;
use zerocopy::{FromBytes as _, IntoBytes as _};

/// The number of rounds without progress after which a batch gets `Busy`. They take about a second.
const PAUSES_MAX: u32 = 24;
/// A further round has this many events for each that the last one completed, and at least the minimum. Events that wait for
/// many rounds are therefore not logged in each.
const ROUND_GROWTH: usize = 4;
const ROUND_EVENTS_MIN: usize = 64;

type RoundResults = Vec<(PackedResult, EventDisposition)>;

/// Returns the events of a part, each with its index in the batch.
fn events_of(part: &ShardSubBatch) -> impl Iterator<Item = (usize, Transfer)> {
    part.original_event_indexes.iter().copied().zip(iter_packed_records(&part.records))
}

/// Marks the events that follow a credit to their customer from another shard, or a post or void there.
pub(super) fn mark_followers(parts: &mut SubBatchesByShard) {
    if parts.len() < 2 || !parts.values().any(|part| part.is_cross_shard) {
        return;
    }
    let mut first_credits: HashMap<u128, usize, foldhash::fast::RandomState> = HashMap::default();
    let mut first_posts: Vec<(usize, GroupId)> = Vec::new();
    for (group, part) in parts.iter().filter(|(_, part)| part.is_cross_shard) {
        for (index, event) in events_of(part) {
            if event.flags.contains(CROSS_SHARD_FLAG) {
                let first = first_credits.entry(customer_id_of(event.credit_account_id)).or_insert(index);
                *first = index.min(*first);
            } else if ends_reservation(&event) && first_posts.last().is_none_or(|(_, last)| last != group) {
                first_posts.push((index, *group));
            }
        }
    }
    for (group, part) in parts {
        let first_post =
            first_posts.iter().filter(|(_, other)| other != group).map(|(index, _)| *index).min();
        for (record, index) in
            part.records.as_chunks_mut::<RECORD_BYTES>().0.iter_mut().zip(&part.original_event_indexes)
        {
            let mut event = Transfer::read_from_bytes(record).expect("a chunk has a record's size");
            let is_credited = |account: AccountId| {
                first_credits.get(&customer_id_of(account)).is_some_and(|first| first < index)
                    && home(account) != Home::Everywhere
            };
            let follows = is_credited(event.debit_account_id)
                || first_post.is_some_and(|first| first < *index)
                || (!event.flags.contains(CROSS_SHARD_FLAG)
                    && needs_earlier_events(&event)
                    && is_credited(event.credit_account_id));
            if follows && !ends_reservation(&event) && !event.flags.contains(TransferFlags::IMPORTED) {
                event.flags = event.flags.with(FOLLOWS_FLAG);
                record.copy_from_slice(event.as_bytes());
                part.is_cross_shard = true;
            }
        }
    }
}

/// Returns the shards of a transfer's payer and payee, if it names a customer.
fn shards_of(directory: &Directory, event: &Transfer) -> Option<(u32, u32)> {
    let [payer, payee] = [event.debit_account_id, event.credit_account_id]
        .map(|account| shard_of_customer(directory, account));
    Some((payer.or(payee)?.0, payee.or(payer)?.0))
}

fn decode_round(packed: &[u8]) -> Result<RoundResults, ServeError> {
    steps::decode_step_results(packed).ok_or_else(malformed_response)
}

impl Gateway {
    /// Submits a batch, and returns the packed results. Chains that span shards are rejected.
    pub(super) async fn submit_in_rounds(
        &self,
        directory: &Directory,
        batch: RoutedTransfers<'_>,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let records = batch.records;
        let packed = self.submit_routed_transfers(batch, call).await?;
        let results = decode_round(&packed)?;
        let may_be_open = |(result, disposition): &(PackedResult, EventDisposition)| {
            *disposition == EventDisposition::Tentative || result.status == Status::LinkedEventFailed.number()
        };
        if !results.iter().any(may_be_open) {
            return Ok(packed);
        }
        // Boxed so that the future of an ordinary batch stays small.
        Box::pin(self.submit_further_rounds(directory, records, results, call)).await
    }

    async fn submit_further_rounds(
        &self,
        directory: &Directory,
        records: &[u8],
        mut round: RoundResults,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let events: Vec<Transfer> = iter_packed_records(records).collect();
        let mut results: Vec<PackedResult> = round.iter().map(|(result, _)| *result).collect();
        // The indexes of the events of the last round, and of the open ones after them.
        let (mut sent, mut unsent, mut pauses): (Vec<usize>, Vec<usize>, u32) =
            ((0..events.len()).collect(), Vec::new(), 0);
        let mut round_events = events.clone();
        loop {
            let waiting = self.complete_round(directory, &round_events, &mut round, call).await?;
            for (index, (result, _)) in sent.iter().zip(&round) {
                results[*index] = *result;
            }
            let completed_count = sent.len() - waiting.len();
            sent = waiting.into_iter().map(|position| sent[position]).chain(unsent).collect();
            if sent.is_empty() {
                let mut packed = BytesMut::new();
                for result in results {
                    records::pack_result(&mut packed, result);
                }
                return Ok(packed.freeze());
            }
            if completed_count > 0 {
                Caller::record_current_execution();
                pauses = 0;
            } else if pauses < PAUSES_MAX && pause(self.router(), pauses, call.deadline).await {
                pauses += 1;
            } else {
                return Err(ServeError::Busy);
            }
            let count = (completed_count * ROUND_GROWTH).max(ROUND_EVENTS_MIN);
            let linked = sent
                .iter()
                .skip(count - 1)
                .take_while(|index| events[**index].flags.contains(TransferFlags::LINKED));
            unsent = sent.split_off(sent.len().min(count + linked.count()));
            round_events = sent.iter().map(|index| events[*index]).collect();
            let batch = self.route_transfers(directory, round_events.as_bytes(), call).await?;
            round = decode_round(&self.submit_routed_transfers(batch, call).await?)?;
        }
    }

    /// Confirms the rejections of a round that stand. Returns the positions of the events that must be submitted again.
    async fn complete_round(
        &self,
        directory: &Directory,
        events: &[Transfer],
        results: &mut RoundResults,
        call: &CallContext,
    ) -> Result<Vec<usize>, ServeError> {
        let open = open_chains(events, results, |event| {
            shards_of(directory, event).is_some_and(|(payer, payee)| payer != payee)
        });
        let rejection = |index: usize| {
            let ((payer, payee), (PackedResult { timestamp, status }, _)) =
                (shards_of(directory, &events[index])?, results[index]);
            Some((
                PlacedTransfer::new(events[index], payer, payee),
                TimestampedStatus { timestamp, status: Status::from_number(status)? },
            ))
        };
        let rejected: Option<Vec<_>> =
            open.iter().filter_map(|chain| chain.rejected_event).map(rejection).collect();
        let rejected = rejected.ok_or_else(malformed_response)?;
        let mut confirmed = confirm_rejections(self.router(), &rejected, call.deadline).await?.into_iter();
        let mut waiting = Vec::new();
        for OpenChain { events, rejected_event } in open {
            match rejected_event.and_then(|index| Some((index, confirmed.next()??))) {
                Some((index, TimestampedStatus { timestamp, status })) => {
                    results[index].0 = PackedResult { timestamp, status: status.number() }
                }
                None => waiting.extend(events),
            }
        }
        Ok(waiting)
    }
}
