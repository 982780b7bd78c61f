//! Splits a client's batch into per-shard parts and merges their results.
//!
//! Each part keeps the order of its events, and a cross-shard transfer is in the part of its payer's shard. A
//! linked chain that spans shards is in no part, because it needs a transaction. With a single shard, nothing is
//! split or copied.

mod error;

pub use error::BatchError;

use crate::directory::Directory;
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::records::{self, PackedResult, RECORD_BYTES, RESULT_BYTES};
use fen_book::clearing::is_clearing;
use fen_book::command::kind;
use fen_book::home::{self, Home, SlotRoute};
use fen_book::receivables::CLAIM_DUE_PAYMENT_CODE;
use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;
use fen_book::reversal::reversed_bank_payment_id;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Behaviour, ChainEnd, CreateTransferStatus, LimitChange,
    Timestamp, Transfer, TransferFlags, TransferId, first_difference,
};
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::steps::{
    CROSS_SHARD_FLAG, FOLLOWS_FLAG, LEDGER_INITIATED_FLAG, mark_cross_shard, mark_ledger_initiated,
};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use zerocopy::{FromBytes, IntoBytes};

/// The part of a batch for one shard.
#[derive(Default, Debug)]
pub struct ShardSubBatch {
    /// The packed records.
    pub records: BytesMut,
    /// The indexes of these records in the original batch.
    pub original_event_indexes: Vec<usize>,
    /// Whether any record is a cross-shard transfer or may resolve one.
    pub is_cross_shard: bool,
}

/// A batch's parts by shard.
pub type SubBatchesByShard = BTreeMap<GroupId, ShardSubBatch>;

/// The destination of one event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum EventDestination {
    Shard(GroupId),
    AllShards,
    /// The event was applied before a split, and the gateway supplies its result.
    NoShard,
}

/// Splits a batch of accounts. The bank's own accounts go to every shard. Their balance limit flags are accepted,
/// and each shard enforces them on its own part of the balance. The complete chains in `applied` go to no shard.
pub fn split_accounts_by_shard(
    directory: &Directory,
    records: &[u8],
    applied: &BTreeSet<usize>,
) -> Result<SubBatchesByShard, BatchError> {
    let mut targets = Vec::with_capacity(records.len() / RECORD_BYTES);
    let mut linked = Vec::with_capacity(targets.capacity());
    let groups: Vec<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
    let first = *groups.first().ok_or(BatchError::NotInitialised)?;
    for (event, record) in records.as_chunks::<RECORD_BYTES>().0.iter().enumerate() {
        if applied.contains(&event) {
            targets.push(EventDestination::NoShard);
            linked.push(false);
            continue;
        }
        let account = Account::read_from_bytes(record).map_err(|_| BatchError::InvalidAccountRecordSize)?;
        targets.push(match home::home(account.id) {
            Home::Slot(slot) => {
                EventDestination::Shard(directory.shard_of_slot(slot).ok_or(BatchError::NotInitialised)?)
            }
            Home::Everywhere => EventDestination::AllShards,
            // No account can have such an id, so any shard can reject it.
            Home::Inherited => EventDestination::Shard(first),
        });
        linked.push(account.flags.contains(AccountFlags::LINKED));
    }
    check_chains_are_local(&targets, &linked)?;
    Ok(group_by_shard(records, RECORD_BYTES, &targets, &groups))
}

/// Splits a batch of accounts with limits and opening balances. The complete chains in `applied` go to no shard.
pub fn split_openings_by_shard(
    directory: &Directory,
    records: &[u8],
    applied: &BTreeSet<usize>,
) -> Result<SubBatchesByShard, BatchError> {
    let groups: Vec<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
    let first = *groups.first().ok_or(BatchError::NotInitialised)?;
    let (mut targets, mut linked) = (Vec::new(), Vec::new());
    for (event, record) in records.as_chunks::<{ size_of::<AccountOpening>() }>().0.iter().enumerate() {
        if applied.contains(&event) {
            targets.push(EventDestination::NoShard);
            linked.push(false);
            continue;
        }
        let opening =
            AccountOpening::read_from_bytes(record).map_err(|_| BatchError::InvalidOpeningRecordSize)?;
        let group = match home::home(opening.account.id) {
            Home::Slot(slot) => directory.shard_of_slot(slot).ok_or(BatchError::NotInitialised)?,
            Home::Everywhere if groups.len() > 1 => {
                return Err(BatchError::OpeningOfAllShardAccount { event_index: event });
            }
            Home::Everywhere | Home::Inherited => first,
        };
        if opening.has_balance()
            && let Home::Slot(slot) = home::home(opening.contra_account_id)
            && directory.shard_of_slot(slot) != Some(group)
        {
            return Err(BatchError::ContraAccountOnOtherShard { event_index: event });
        }
        targets.push(EventDestination::Shard(group));
        linked.push(opening.account.flags.contains(AccountFlags::LINKED));
    }
    check_chains_are_local(&targets, &linked)?;
    Ok(group_by_shard(records, size_of::<AccountOpening>(), &targets, &groups))
}

/// Splits a batch of limit changes. Also returns the number of events.
pub fn split_limit_changes_by_shard(
    directory: &Directory,
    records: &[u8],
) -> Result<(usize, SubBatchesByShard), BatchError> {
    let groups: Vec<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
    let first = *groups.first().ok_or(BatchError::NotInitialised)?;
    let mut targets = Vec::new();
    for (event, record) in records.as_chunks::<{ size_of::<LimitChange>() }>().0.iter().enumerate() {
        let change = LimitChange::read_from_bytes(record).map_err(|_| BatchError::InvalidLimitRecordSize)?;
        targets.push(EventDestination::Shard(match home::home(change.account_id) {
            Home::Slot(slot) => directory.shard_of_slot(slot).ok_or(BatchError::NotInitialised)?,
            Home::Everywhere if groups.len() > 1 => {
                return Err(BatchError::LimitOnAllShardAccount { event_index: event });
            }
            Home::Everywhere | Home::Inherited => first,
        }));
    }
    Ok((targets.len(), group_by_shard(records, size_of::<LimitChange>(), &targets, &groups)))
}

/// Returns the pending transfers referenced by requests to post or void chains.
pub fn pending_ids_of_chain_ends(records: &[u8]) -> Vec<TransferId> {
    let ends = records.as_chunks::<{ size_of::<ChainEnd>() }>().0.iter();
    ends.filter_map(|record| ChainEnd::read_from_bytes(record).ok()).map(|end| end.pending_id).collect()
}

/// Splits requests to post or void chains by the shard of each chain. Also returns the number of events.
pub fn split_chain_ends_by_shard(
    directory: &Directory,
    records: &[u8],
    found: &BTreeMap<TransferId, GroupId>,
) -> Result<(usize, SubBatchesByShard), BatchError> {
    let groups: Vec<GroupId> = directory.shards.iter().map(|shard| GroupId(shard.group)).collect();
    let first = *groups.first().ok_or(BatchError::NotInitialised)?;
    let pendings = pending_ids_of_chain_ends(records);
    let targets: Vec<EventDestination> =
        pendings.iter().map(|id| EventDestination::Shard(found.get(id).copied().unwrap_or(first))).collect();
    Ok((targets.len(), group_by_shard(records, size_of::<ChainEnd>(), &targets, &groups)))
}

/// Returns the pending transfers that a batch resolves without naming an account, excluding those that the
/// batch itself creates.
pub fn pending_ids_to_locate(records: &[u8]) -> Vec<TransferId> {
    let transfers = records
        .as_chunks::<RECORD_BYTES>()
        .0
        .iter()
        .filter_map(|record| Transfer::read_from_bytes(record).ok());
    let mut opened = BTreeSet::new();
    let mut to_find = Vec::new();
    for transfer in transfers {
        if home::slot_route(&transfer) == SlotRoute::WithPending && !opened.contains(&transfer.pending_id) {
            to_find.push(transfer.pending_id);
        }
        if transfer.flags.contains(TransferFlags::PENDING) {
            opened.insert(transfer.id);
        }
    }
    to_find
}

/// A linked chain or a single transfer that is rejected without being sent to a shard.
#[derive(Clone, Debug)]
pub struct UnroutedTransfers {
    /// The indexes of its events.
    pub event_indexes: Range<usize>,
    /// The first event.
    pub first_transfer: Transfer,
    /// The rejection status.
    pub rejection_status: CreateTransferStatus,
    /// The event that caused the rejection, or `None` if it applies to all of them.
    pub failing_event_index: Option<usize>,
}

impl UnroutedTransfers {
    /// Returns the status of each of its events.
    pub fn event_statuses(&self) -> impl Iterator<Item = CreateTransferStatus> + '_ {
        self.event_indexes.clone().map(|event| match self.failing_event_index {
            Some(rejected) if rejected != event => CreateTransferStatus::LinkedEventFailed,
            Some(_) | None => self.rejection_status,
        })
    }
}

/// A split batch of transfers: the per-shard parts and the events that are sent to no shard.
#[derive(Default, Debug)]
pub struct SplitTransferBatch {
    /// The parts, by shard.
    pub sub_batches_by_shard: SubBatchesByShard,
    /// The events that are sent to no shard.
    pub unrouted_transfers: Vec<UnroutedTransfers>,
    /// If a chain spans shards, the payer's and the payee's shard of every event. An event has none if it is rejected
    /// or ends a cross-shard reservation of the batch.
    pub shards_by_event: Vec<Option<(GroupId, GroupId)>>,
}

/// Splits a batch of transfers. `found` gives the shards of the pending transfers that the batch resolves
/// without naming an account, and `reversed` those of the payments between the bank's own accounts that it
/// reverses. `rejected` lists events that are known to reverse only part of an operation.
pub fn split_transfers_by_shard(
    directory: &Directory,
    records: &[u8],
    found: &BTreeMap<TransferId, GroupId>,
    reversed: &BTreeMap<TransferId, GroupId>,
    rejected: &BTreeSet<usize>,
) -> Result<SplitTransferBatch, BatchError> {
    let first_transfer =
        directory.shards.first().map(|shard| GroupId(shard.group)).ok_or(BatchError::NotInitialised)?;
    let mut events = Vec::with_capacity(records.len() / RECORD_BYTES);
    let mut opened: BTreeMap<TransferId, TransferRoute> = BTreeMap::new();
    for record in records.as_chunks::<RECORD_BYTES>().0 {
        let transfer =
            Transfer::read_from_bytes(record).map_err(|_| BatchError::InvalidTransferRecordSize)?;
        let shard = |slot| directory.shard_of_slot(slot).ok_or(BatchError::NotInitialised);
        let route = match home::slot_route(&transfer) {
            SlotRoute::Within(slot) => {
                let payment_shard = reversed_bank_payment_id(&transfer).and_then(|id| reversed.get(&id));
                TransferRoute::Local(payment_shard.copied().unwrap_or(shard(slot)?))
            }
            SlotRoute::Between(debit, credit) => {
                let (source, target) = (shard(debit)?, shard(credit)?);
                if source == target {
                    TransferRoute::Local(source)
                } else {
                    TransferRoute::CrossShard(source, target)
                }
            }
            SlotRoute::WithPending => {
                let in_batch = opened.get(&transfer.pending_id).map(|route| route.source_shard());
                let pending_shard = in_batch.or_else(|| found.get(&transfer.pending_id).copied());
                TransferRoute::Local(pending_shard.unwrap_or(first_transfer))
            }
        };
        if transfer.flags.contains(TransferFlags::PENDING) {
            opened.insert(transfer.id, route);
        }
        let route = match (route, opened.get(&transfer.pending_id)) {
            (TransferRoute::Local(shard), Some(TransferRoute::CrossShard(..))) => {
                TransferRoute::AfterDecision(shard)
            }
            (route, _) => route,
        };
        events.push((transfer, route));
    }
    let mut split = SplitTransferBatch::default();
    let mut next = 0;
    while next < events.len() {
        let linked =
            |(transfer, _): &&(Transfer, TransferRoute)| transfer.flags.contains(TransferFlags::LINKED);
        let chain_length = events[next..].iter().take_while(linked).count() + 1;
        let chain = next..(next + chain_length).min(events.len());
        if let Some(event) = rejected.range(chain.clone()).next() {
            let (first_transfer, rejection_status) = (events[next].0, CreateTransferStatus::TakesBackAPart);
            split.unrouted_transfers.push(UnroutedTransfers {
                event_indexes: chain.clone(),
                first_transfer,
                rejection_status,
                failing_event_index: Some(*event),
            });
        } else {
            split.route_chain(&events, chain.clone());
        }
        next = chain.end;
    }
    let spans_shards =
        |one: &UnroutedTransfers| one.rejection_status == CreateTransferStatus::LinkedEventsCrossShards;
    if split.unrouted_transfers.iter().any(spans_shards) {
        let shards = events.iter().enumerate().map(|(index, (_, route))| match *route {
            _ if rejected.contains(&index) => None,
            TransferRoute::Local(shard) => Some((shard, shard)),
            TransferRoute::CrossShard(source, target) => Some((source, target)),
            TransferRoute::AfterDecision(_) => None,
        });
        split.shards_by_event = shards.collect();
    }
    Ok(split)
}

/// Groups payments that the shards' ledgers initiated, by the payer's shard.
///
/// If one of the bank's own accounts pays a debt or the remainder of a spending rule, the funds are in its part on
/// `ordering_shard`, whose ledger calculated the amount. That shard is then the payer's.
pub fn group_payments_by_payer_shard(
    directory: &Directory,
    ordering_shard: GroupId,
    payments: &[Transfer],
) -> Result<SubBatchesByShard, BatchError> {
    let first =
        directory.shards.first().map(|shard| GroupId(shard.group)).ok_or(BatchError::NotInitialised)?;
    let shard = |slot| directory.shard_of_slot(slot).ok_or(BatchError::NotInitialised);
    let behaviour = Behaviour::new(directory.behaviour_version);
    let mut parts = SubBatchesByShard::new();
    for (event, payment) in payments.iter().enumerate() {
        let debits_ordering_shard = home::home(payment.debit_account_id) == Home::Everywhere
            && home::home(payment.credit_account_id) != Home::Everywhere
            && matches!(payment.code.get(), CLAIM_DUE_PAYMENT_CODE | RULE_REMAINDER_TRANSFER_CODE)
            && behaviour.collects_bank_debts_on_one_shard();
        let payment = mark_ledger_initiated(payment);
        let (group, payment) = match home::slot_route(&payment) {
            SlotRoute::Within(payee) if debits_ordering_shard && shard(payee)? != ordering_shard => {
                (ordering_shard, mark_cross_shard(&payment, shard(payee)?.0))
            }
            SlotRoute::Within(slot) => (shard(slot)?, payment),
            SlotRoute::Between(payer, payee) => match (shard(payer)?, shard(payee)?) {
                (source, target) if source == target => (source, payment),
                (source, target) => (source, mark_cross_shard(&payment, target.0)),
            },
            // These payments never resolve a reservation.
            SlotRoute::WithPending => (first, payment),
        };
        let part = parts.entry(group).or_default();
        part.is_cross_shard = true;
        part.records.put_slice(payment.as_bytes());
        part.original_event_indexes.push(event);
    }
    Ok(parts)
}

/// The route of a transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TransferRoute {
    Local(GroupId),
    /// From one shard to another.
    CrossShard(GroupId, GroupId),
    /// A post or void on this shard that waits for another shard's decision on a reservation of the same batch.
    AfterDecision(GroupId),
}

impl TransferRoute {
    fn source_shard(self) -> GroupId {
        match self {
            Self::Local(shard) | Self::CrossShard(shard, _) | Self::AfterDecision(shard) => shard,
        }
    }
}

impl SplitTransferBatch {
    /// Returns the indexes of the cross-shard transfers, and of the first event of each chain that spans shards.
    pub fn events_across_shards(&self) -> BTreeSet<usize> {
        let unrouted =
            self.unrouted_transfers.iter().filter(|unrouted| unrouted.failing_event_index.is_none());
        let mut events: BTreeSet<usize> = unrouted.map(|unrouted| unrouted.event_indexes.start).collect();
        for part in self.sub_batches_by_shard.values().filter(|part| part.is_cross_shard) {
            for (record, event) in
                part.records.as_chunks::<RECORD_BYTES>().0.iter().zip(&part.original_event_indexes)
            {
                if Transfer::read_from_bytes(record).is_ok_and(|one| one.flags.intersects(CROSS_SHARD_FLAG)) {
                    events.insert(*event);
                }
            }
        }
        events
    }

    /// Routes a chain or a single event.
    fn route_chain(&mut self, event_indexes: &[(Transfer, TransferRoute)], chain: Range<usize>) {
        let (first_transfer, first_route) = event_indexes[chain.start];
        let mut routes = event_indexes[chain.clone()].iter().map(|(_, route)| *route);
        if chain.len() > 1
            && routes.any(|route| route != first_route || !matches!(route, TransferRoute::Local(_)))
        {
            let rejection_status = CreateTransferStatus::LinkedEventsCrossShards;
            self.unrouted_transfers.push(UnroutedTransfers {
                event_indexes: chain,
                first_transfer,
                rejection_status,
                failing_event_index: None,
            });
            return;
        }
        for event in chain {
            let (transfer, route) = &event_indexes[event];
            // Clients may not set the flags that the cluster uses on the way to a shard. Replace them with
            // another unknown bit, so that the book rejects the transfer.
            let internal_flags = CROSS_SHARD_FLAG.with(LEDGER_INITIATED_FLAG).with(FOLLOWS_FLAG);
            let has_internal_flags = transfer.flags.intersects(internal_flags);
            let invalid_flag = TransferFlags::from_bits(1 << 12);
            let sanitised =
                Transfer { flags: transfer.flags.without(internal_flags).with(invalid_flag), ..*transfer };
            let sanitised = if has_internal_flags { sanitised } else { *transfer };
            let imported = transfer.flags.contains(TransferFlags::IMPORTED);
            let record = match route {
                TransferRoute::CrossShard(_, _) if imported => {
                    let rejection_status = CreateTransferStatus::ImportedEventCrossesShards;
                    let event_indexes = event..event + 1;
                    self.unrouted_transfers.push(UnroutedTransfers {
                        event_indexes,
                        first_transfer: *transfer,
                        rejection_status,
                        failing_event_index: None,
                    });
                    continue;
                }
                // The book rejects a client-supplied timestamp, so such a transfer need not cross shards.
                TransferRoute::CrossShard(_, target)
                    if !has_internal_flags && transfer.timestamp.is_zero() =>
                {
                    mark_cross_shard(transfer, target.0)
                }
                TransferRoute::CrossShard(..) | TransferRoute::Local(_) | TransferRoute::AfterDecision(_) => {
                    sanitised
                }
            };
            let ends = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
            let part = self.sub_batches_by_shard.entry(route.source_shard()).or_default();
            part.is_cross_shard |= record.flags.intersects(ends.with(CROSS_SHARD_FLAG));
            part.records.put_slice(record.as_bytes());
            part.original_event_indexes.push(event);
            #[cfg(feature = "mutations")]
            inject_lost_money_bug(part, event);
        }
    }
}

fn check_chains_are_local(targets: &[EventDestination], linked: &[bool]) -> Result<(), BatchError> {
    for (event, (pair, linked)) in targets.windows(2).zip(linked).enumerate() {
        if *linked && pair[0] != pair[1] {
            return Err(BatchError::LinkedChainAcrossShards { event });
        }
    }
    Ok(())
}

fn group_by_shard(
    records: &[u8],
    record_bytes: usize,
    targets: &[EventDestination],
    groups: &[GroupId],
) -> SubBatchesByShard {
    let mut parts = SubBatchesByShard::new();
    for (event, (record, target)) in records.chunks_exact(record_bytes).zip(targets).enumerate() {
        let mut add = |group: GroupId| {
            let part = parts.entry(group).or_default();
            part.records.put_slice(record);
            part.original_event_indexes.push(event);
            #[cfg(feature = "mutations")]
            inject_lost_money_bug(part, event);
        };
        match target {
            EventDestination::Shard(group) => add(*group),
            EventDestination::AllShards => groups.iter().copied().for_each(&mut add),
            EventDestination::NoShard => {}
        }
    }
    parts
}

#[cfg(feature = "mutations")]
fn inject_lost_money_bug(part: &mut ShardSubBatch, event: usize) {
    if event > 0
        && fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::LostFen)
        // Limit change records are shorter.
        && let Some(last) = part.records.len().checked_sub(RECORD_BYTES)
        && let Ok(transfer) = Transfer::read_from_bytes(&part.records[last..])
        && transfer.amount.get() > 1
    {
        let amount = fen_book::Amount::new(transfer.amount.get() - 1);
        part.records.truncate(last);
        part.records.put_slice(zerocopy::IntoBytes::as_bytes(&Transfer { amount, ..transfer }));
    }
}

/// Returns an error if a client's records reference a clearing account. Those are internal to the cluster.
pub fn reject_clearing_accounts(kind_number: u16, records: &[u8]) -> Result<(), BatchError> {
    let id = |record: &[u8], offset: usize| {
        let bytes = record.get(offset..offset + 16).and_then(|bytes| bytes.first_chunk::<16>());
        AccountId::new(bytes.map_or(0, |bytes| u128::from_le_bytes(*bytes)))
    };
    let offsets: &[usize] = if kind_number == kind::CREATE_ACCOUNTS { &[0] } else { &[16, 32] };
    for (event, record) in records.as_chunks::<RECORD_BYTES>().0.iter().enumerate() {
        if offsets.iter().any(|offset| is_clearing(id(record, *offset))) {
            return Err(BatchError::ReferencesClearingAccount { event_index: event });
        }
    }
    Ok(())
}

/// Builds the results of events that were sent to no shard. `known` holds the stored record of each one's
/// first event, if any. If there is one, the events were applied while their customers were on one shard, and
/// the result is what that shard would return for a retry.
pub fn results_for_unrouted_transfers(
    unrouted: &[UnroutedTransfers],
    known: &[Option<Transfer>],
) -> (Vec<usize>, Bytes) {
    let mut results = BytesMut::new();
    for (unrouted, known) in unrouted.iter().zip(known) {
        let mut statuses: Vec<_> =
            unrouted.event_statuses().map(|status| (Timestamp::ZERO, status)).collect();
        if let Some(known) = known {
            statuses.fill((Timestamp::ZERO, CreateTransferStatus::LinkedEventFailed));
            let status =
                first_difference(&unrouted.first_transfer, known).unwrap_or(CreateTransferStatus::Exists);
            statuses[0] = (known.timestamp, status);
        }
        for (timestamp, status) in statuses {
            records::pack_result(&mut results, PackedResult { timestamp, status: status.number() });
        }
    }
    (unrouted.iter().flat_map(|unrouted| unrouted.event_indexes.clone()).collect(), results.freeze())
}

/// Merges the parts' results into batch order. If an event went to several shards, a rejection by any of them
/// is its result.
pub fn merge_results(events: usize, parts: &[(Vec<usize>, Bytes)]) -> Option<Bytes> {
    let mut merged: Vec<Option<&[u8]>> = vec![None; events];
    for (indexes, results) in parts {
        if results.len() != indexes.len() * RESULT_BYTES {
            return None;
        }
        for (event, result) in indexes.iter().zip(results.as_chunks::<RESULT_BYTES>().0) {
            let current = merged.get_mut(*event)?;
            let rejected = |result: &[u8]| result[8..10] != [0, 0];
            if current.is_none_or(|current| !rejected(current) && rejected(result)) {
                *current = Some(result);
            }
        }
    }
    let mut bytes = BytesMut::with_capacity(events * RESULT_BYTES);
    for result in merged {
        bytes.put_slice(result?);
    }
    Some(bytes.freeze())
}
