//! Completes a batch in which a payer's spending rule needs the account code of a payee on another shard.
//!
//! The payers' shard executes nothing of such a batch. The gateway reads the codes and submits the batch again, so its
//! events keep their order.
//!
//! If the codes are not available, the events that do not depend on them are submitted first. A failed payees' shard
//! thus does not block the other payers of the batch.

use super::POST_OR_VOID;
use super::outage::submit_to_source;
use crate::placement::shard_of_customer;
use crate::transfer_search::read_records;
use bytes::Bytes;
use fen_api::records::{self, PackedResult};
use fen_api::wire;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_book::home::{Home, home};
use fen_book::{AccountId, Code, CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use fen_node::router::ShardRouter;
use fen_raft::GroupId;
use fen_shard::command_subjects::owning_customer_id;
use fen_shard::cross_shard_transfer::steps::{self, EventDisposition};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use zerocopy::IntoBytes;

/// The longest time for which events that do not depend on a code wait for the payees' shards.
const INDEPENDENT_EVENTS_WAIT_MAX: Duration = Duration::from_secs(1);

/// Adds the payees' codes to the events that need them, submits all deferred events, and updates their results.
pub(super) async fn submit_deferred_events(
    router: &ShardRouter,
    source: GroupId,
    (events, results): (&mut [Transfer], &mut [(PackedResult, EventDisposition)]),
    deadline: Instant,
) -> Result<(), ServeError> {
    // A further round is needed only if a rule changes in between.
    loop {
        let mut deferred: Vec<usize> = (0..results.len())
            .filter(|index| results[*index].1 == EventDisposition::NeedsPayeeAccountCode)
            .collect();
        if deferred.is_empty() {
            return Ok(());
        }
        let needing_code: Vec<usize> = deferred
            .iter()
            .copied()
            .filter(|index| results[*index].0.status == Status::PayeeNotAllowed.number())
            .collect();
        let payees: Vec<AccountId> =
            needing_code.iter().map(|index| events[*index].credit_account_id).collect();
        let wait = (deadline.saturating_duration_since(Instant::now()) / 2).min(INDEPENDENT_EVENTS_WAIT_MAX);
        let first_attempt = tokio::time::timeout(wait, fetch_account_codes(router, &payees, deadline)).await;
        let codes = if let Ok(Ok(codes)) = first_attempt {
            codes
        } else {
            let reservations = fetch_reservations(router, source, events, deadline).await?;
            let independent = independent_events(events, &deferred, &needing_code, &reservations);
            let selected = (&*events, &mut *results, &independent[..]);
            submit_selected(router, source, selected, deadline).await?;
            deferred.retain(|index| independent.binary_search(index).is_err());
            fetch_account_codes(router, &payees, deadline).await?
        };
        for (index, code) in needing_code.into_iter().zip(codes) {
            events[index] = steps::with_payee_code(&events[index], code);
        }
        let selected = (&*events, &mut *results, &deferred[..]);
        submit_selected(router, source, selected, deadline).await?;
    }
}

/// Submits the events with the given indexes as one batch, and stores their results.
async fn submit_selected(
    router: &ShardRouter,
    source: GroupId,
    (events, results, indexes): (&[Transfer], &mut [(PackedResult, EventDisposition)], &[usize]),
    deadline: Instant,
) -> Result<(), ServeError> {
    if indexes.is_empty() {
        return Ok(());
    }
    let selected: Vec<Transfer> = indexes.iter().map(|index| events[*index]).collect();
    let batch = Bytes::copy_from_slice(selected.as_bytes());
    let response = submit_to_source(router, source, batch, deadline).await?;
    let received = steps::decode_step_results(&response).filter(|received| received.len() == indexes.len());
    for (index, result) in indexes.iter().zip(received.ok_or_else(malformed_response)?) {
        results[*index] = result;
    }
    Ok(())
}

/// Returns the deferred events that can be executed before those that need a code. A chain must wait if it shares an
/// id or a customer of the payers' shard with an earlier one that waits. All indexes are in ascending order.
fn independent_events(
    events: &[Transfer],
    deferred: &[usize],
    needing_code: &[usize],
    reservations: &BTreeMap<TransferId, Transfer>,
) -> Vec<usize> {
    let (mut waiting_ids, mut waiting_customers) = (BTreeSet::new(), BTreeSet::new());
    let mut independent = Vec::new();
    for chain in deferred.split_inclusive(|index| !events[*index].flags.contains(TransferFlags::LINKED)) {
        let (mut ids, mut customers) = (BTreeSet::new(), BTreeSet::new());
        for index in chain {
            let event = &events[*index];
            ids.extend([event.id, event.pending_id].into_iter().filter(|id| !id.is_zero()));
            customers.extend(local_customers(reservations.get(&event.pending_id).unwrap_or(event)));
        }
        if chain.iter().any(|index| needing_code.binary_search(index).is_ok())
            || !ids.is_disjoint(&waiting_ids)
            || !customers.is_disjoint(&waiting_customers)
        {
            waiting_ids.extend(ids);
            waiting_customers.extend(customers);
        } else {
            independent.extend_from_slice(chain);
        }
    }
    independent
}

/// Returns the customers of a transfer that are on the payer's shard.
fn local_customers(transfer: &Transfer) -> impl Iterator<Item = u128> {
    let payee = (!transfer.flags.contains(steps::CROSS_SHARD_FLAG)).then_some(transfer.credit_account_id);
    let accounts = payee.into_iter().chain([transfer.debit_account_id]);
    accounts.filter(|account| matches!(home(*account), Home::Slot(_))).map(owning_customer_id)
}

/// Returns the reservations that the events create, post or void. A post or void need not name its accounts.
async fn fetch_reservations(
    router: &ShardRouter,
    source: GroupId,
    events: &[Transfer],
    deadline: Instant,
) -> Result<BTreeMap<TransferId, Transfer>, ServeError> {
    let mut reservations: BTreeMap<TransferId, Transfer> = events
        .iter()
        .filter(|event| event.flags.contains(TransferFlags::PENDING) && !event.id.is_zero())
        .map(|event| (event.id, *event))
        .collect();
    let ids: Vec<_> = events
        .iter()
        .filter(|event| event.flags.intersects(POST_OR_VOID))
        .filter_map(|event| records::u128_to_wire(event.pending_id.get()))
        .collect();
    if !ids.is_empty() {
        let found = read_records(router, source, wire::Ids { ids }, deadline).await?;
        reservations.extend(found.into_iter().flatten().map(|record| (record.id, record)));
    }
    Ok(reservations)
}

/// Fetches each account's code from the shard that serves it. A missing account yields zero, which is never a
/// valid code.
async fn fetch_account_codes(
    router: &ShardRouter,
    accounts: &[AccountId],
    deadline: Instant,
) -> Result<Vec<Code>, ServeError> {
    let mut codes = vec![Code::ZERO; accounts.len()];
    let mut indices: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    let directory = router.directory();
    for (index, account) in accounts.iter().enumerate() {
        if let Some(group) = shard_of_customer(&directory, *account) {
            indices.entry(group).or_default().push(index);
        }
    }
    for (group, indices) in indices {
        let ids = wire::Ids::new(indices.iter().map(|index| accounts[*index].get()));
        let request = PeerRequest::Read(ShardQuery::Accounts(ids));
        let part: wire::Accounts =
            peer_request::decode_message(router.request_from_leader(group, &request, deadline).await?.bytes)?;
        for (index, entry) in indices.into_iter().zip(part.found) {
            let found = entry.account.and_then(|account| u16::try_from(account.code).ok());
            codes[index] = found.map_or(Code::ZERO, Code::new);
        }
    }
    Ok(codes)
}
