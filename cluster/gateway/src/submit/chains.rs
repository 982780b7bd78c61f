//! Submits a batch that has linked chains across shards. Each of them is a [transaction](fen_shard::transaction).
//!
//! The batch's plain transfers and chains run as transactions too, so that they keep their order without a round of their
//! own. Any other event waits for those before it, and is submitted as usual.

use super::{RoutedTransfers, status_numbers};
use crate::placement::stable_slot_by_shard;
use crate::{CallContext, Gateway, as_current_caller};
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult, RECORD_BYTES};
use fen_base::error::ServeError;
use fen_book::reversal::reversed_payment_id;
use fen_book::{Transfer, TransferFlags};
use fen_coordination::transactions::post_chains;
use fen_node::access::record_rejection;
use fen_node::directory::Directory;
use fen_node::directory::batch_split::SplitTransferBatch;
use fen_raft::GroupId;
use fen_shard::command_subjects::iter_packed_records;
use fen_shard::kind;
use fen_shard::transaction::{PlacedTransfer, Transaction};
use std::collections::BTreeMap;
use std::ops::Range;
use zerocopy::IntoBytes;

/// Consecutive events of a batch that are submitted in the same way.
pub(super) enum Run {
    Transactions(Vec<Transaction>),
    /// The events with these indexes.
    Ordinary(Range<usize>),
}

/// Divides a batch into runs, or returns `None` if it needs no transaction.
pub(super) fn plan_transactions(
    directory: &Directory,
    records: &[u8],
    split: &SplitTransferBatch,
) -> Option<Vec<Run>> {
    if split.shards_by_event.is_empty() {
        return None;
    }
    let events: Vec<Transfer> = iter_packed_records(records).collect();
    if events.iter().any(|event| event.flags.contains(TransferFlags::IMPORTED)) {
        return None;
    }
    let slot_by_shard = stable_slot_by_shard(directory);
    let (mut runs, mut start, mut is_needed) = (Vec::new(), 0, false);
    for chain in events.split_inclusive(|event| !event.flags.contains(TransferFlags::LINKED)) {
        let indexes = start..start + chain.len();
        start = indexes.end;
        let shards = chain.iter().zip(&split.shards_by_event[indexes.clone()]);
        let placed = shards.map(|(event, shards)| {
            shards.map(|(payer, payee)| PlacedTransfer::new(*event, payer.0, payee.0))
        });
        let transaction = placed.collect::<Option<Vec<_>>>();
        let transaction = transaction
            .and_then(|placed| Transaction::new(placed, |shard| slot_by_shard.get(&shard).copied()));
        let is_unrouted = split
            .unrouted_transfers
            .binary_search_by_key(&indexes.start, |one| one.event_indexes.start)
            .is_ok();
        is_needed |= is_unrouted && transaction.is_some();
        let is_plain =
            |event: &PlacedTransfer| event.is_plain() && reversed_payment_id(&event.transfer).is_none();
        match (transaction.filter(|one| is_unrouted || one.events.iter().all(is_plain)), runs.last_mut()) {
            (Some(transaction), Some(Run::Transactions(earlier))) => earlier.push(transaction),
            (Some(transaction), _) => runs.push(Run::Transactions(vec![transaction])),
            (None, Some(Run::Ordinary(earlier))) => earlier.end = indexes.end,
            (None, _) => runs.push(Run::Ordinary(indexes)),
        }
    }
    is_needed.then_some(runs)
}

/// Adds the events of transactions to the parts of their payers' shards.
fn add_to_parts<'a>(
    parts: &mut BTreeMap<GroupId, Vec<u8>>,
    events: impl Iterator<Item = &'a PlacedTransfer>,
) {
    for event in events {
        parts.entry(GroupId(event.payer_shard)).or_default().extend(event.to_marked().as_bytes());
    }
}

fn borrow_parts(parts: &BTreeMap<GroupId, Vec<u8>>) -> Vec<(GroupId, &[u8])> {
    parts.iter().map(|(group, part)| (*group, &part[..])).collect()
}

impl Gateway {
    /// Authorises a batch as a whole, submits its runs in order, and returns the packed results.
    pub(super) async fn submit_with_transactions(
        &self,
        directory: &Directory,
        batch: RoutedTransfers<'_>,
        runs: Vec<Run>,
        call: &CallContext,
    ) -> Result<Bytes, ServeError> {
        let routed = batch.split.sub_batches_by_shard.iter();
        let mut parts = routed.map(|(group, part)| (*group, part.records.to_vec())).collect();
        for run in &runs {
            if let Run::Transactions(chains) = run {
                let spanning = chains.iter().filter(|chain| chain.events.len() > 1 && chain.has_claims());
                add_to_parts(&mut parts, spanning.flat_map(|chain| &chain.events));
            }
        }
        self.authorise_on_shards(kind::CREATE_TRANSFERS, borrow_parts(&parts), call).await?;
        let mut results = BytesMut::new();
        for run in runs {
            match run {
                Run::Transactions(chains) => self.submit_transactions(chains, &mut results, call).await?,
                Run::Ordinary(events) => {
                    let records = &batch.records[events.start * RECORD_BYTES..events.end * RECORD_BYTES];
                    let part = self.route_transfers(directory, records, call).await?;
                    results.extend_from_slice(&self.submit_in_rounds(directory, part, call).await?);
                }
            }
        }
        self.consume_unmatched_event_ids(&batch.routes, || status_numbers(&results), call).await?;
        Ok(results.freeze())
    }

    async fn submit_transactions(
        &self,
        chains: Vec<Transaction>,
        results: &mut BytesMut,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut parts = BTreeMap::new();
        add_to_parts(&mut parts, chains.iter().flat_map(|chain| &chain.events));
        self.register_ids(kind::CREATE_TRANSFERS, borrow_parts(&parts), call).await?;
        // In a task of its own, the coordinator resolves its claims even if the client has gone.
        let (router, deadline) = (self.router().clone(), call.deadline);
        let task =
            tokio::spawn(as_current_caller(async move { post_chains(&router, &chains, deadline).await }));
        for outcome in task.await.map_err(ServeError::internal)?.inspect_err(record_rejection)? {
            records::pack_result(
                results,
                PackedResult { timestamp: outcome.timestamp, status: outcome.status.number() },
            );
        }
        Ok(())
    }
}
