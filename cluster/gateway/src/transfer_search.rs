//! Searches all shards for transfers by id, without depending on shards that do not have them.
//!
//! **Invariant.** An id is reported as missing only if every shard has responded, and none of them has been
//! split since this node's copy of the cluster directory.

use super::malformed_response;
use super::new_shards::with_slot_check;
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_book::{Transfer, TransferId};
use fen_node::router::ShardRouter;
use fen_raft::GroupId;
use futures_util::future::{AbortHandle, Aborted, abortable};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The stored records with one id, by shard.
pub(super) type TransferMatchesByShard = BTreeMap<GroupId, Transfer>;

/// Returns whether a record is the payer's, or the loan's. A payment is reported by that shard, once the payee's shard has
/// acknowledged it.
pub(super) fn is_payer_record(record: &Transfer) -> bool {
    !record.is_reported_by_other_shard()
}

/// Reads records by id from one shard's leader, as they are stored.
pub(super) async fn read_records(
    router: &ShardRouter,
    group: GroupId,
    ids: wire::Ids,
    deadline: Instant,
) -> Result<Vec<Option<Transfer>>, ServeError> {
    let (count, request) = (ids.ids.len(), PeerRequest::Read(ShardQuery::Transfers(ids)));
    decode_records(router.request_from_leader(group, &request, deadline).await?.bytes, count)
}

/// Decodes a shard's response to a lookup of `count` transfer ids.
pub(super) fn decode_records(response: Bytes, count: usize) -> Result<Vec<Option<Transfer>>, ServeError> {
    let part: wire::Transfers = peer_request::decode_message(response)?;
    if part.found.len() != count {
        return Err(malformed_response());
    }
    let decode =
        |found: &wire::FoundTransfer| found.transfer.as_ref().map(records::decode_transfer).transpose();
    part.found.iter().map(decode).collect::<Result<_, _>>().map_err(ServeError::malformed)
}

/// Returns the matches of each id. Once every id has a record that `is_wanted` accepts, the remaining shards
/// have `grace` to respond, and those that fail, are down or take longer are left out.
pub(super) async fn search_transfers(
    router: &ShardRouter,
    ids: &[TransferId],
    is_wanted: fn(&Transfer) -> bool,
    grace: Duration,
    deadline: Instant,
) -> Result<Vec<TransferMatchesByShard>, ServeError> {
    search_responding_shards(router, ids, is_wanted, grace, deadline).await.map(|(found, _omitted)| found)
}

/// Like [`search_transfers`], but also returns the shards that were left out.
pub(super) async fn search_responding_shards(
    router: &ShardRouter,
    ids: &[TransferId],
    is_wanted: fn(&Transfer) -> bool,
    grace: Duration,
    deadline: Instant,
) -> Result<(Vec<TransferMatchesByShard>, BTreeSet<GroupId>), ServeError> {
    let mut found = vec![TransferMatchesByShard::new(); ids.len()];
    let mut omitted = BTreeSet::new();
    if ids.is_empty() {
        return Ok((found, omitted));
    }
    let directory = router.directory();
    if !directory.is_initialised() {
        return Err(ServeError::not_bootstrapped());
    }
    let query = ShardQuery::Transfers(wire::Ids::new(ids.iter().map(|id| id.get())));
    let request = PeerRequest::Read(query.clone());
    let mut responses = FuturesUnordered::new();
    for shard in &directory.shards {
        let (group, request) = (GroupId(shard.group), &request);
        let checked = PeerRequest::Read(with_slot_check(&directory, group, query.clone()));
        omitted.insert(group);
        responses.push(async move {
            let result = router.request_from_leader(group, &checked, deadline).await;
            if !matches!(result, Err(ServeError::Busy)) {
                return (group, result, false);
            }
            // The transfers that a split shard still has must not wait for the new shard.
            (group, router.request_from_leader(group, request, deadline).await, true)
        });
    }
    let (mut first_error, mut grace_end, mut may_lack_shard) = (None, None::<Instant>, false);
    let (mut outages, mut down_shards) = (FuturesUnordered::new(), BTreeSet::new());
    let mut outage_checks = BTreeMap::<GroupId, AbortHandle>::new();
    loop {
        let next = match grace_end {
            Some(_) if omitted.is_subset(&down_shards) => None,
            Some(end) => tokio::select! {
                biased;
                next = timeout_at(end, responses.next()) => next.unwrap_or_default(),
                Some(group) = outages.next() => {
                    down_shards.extend(Result::<GroupId, Aborted>::ok(group));
                    continue;
                }
            },
            None => responses.next().await,
        };
        match next {
            None => break,
            Some((_, Err(error), _)) => first_error = first_error.or(Some(error)),
            Some((group, Ok(response), may_be_split)) => {
                may_lack_shard |= may_be_split;
                for (matches, record) in found.iter_mut().zip(decode_records(response.bytes, ids.len())?) {
                    matches.extend(record.map(|record| (group, record)));
                }
                omitted.remove(&group);
                outage_checks.get(&group).inspect(|check| check.abort());
            }
        }
        if grace_end.is_none() && found.iter().all(|matches| matches.values().any(is_wanted)) {
            // Wait for at most half of the remaining time, because the caller needs the rest to act on the result.
            let now = Instant::now();
            grace_end = Some(now + grace.min(deadline.saturating_duration_since(now) / 2));
            for &group in &omitted {
                let (outage, check) = abortable(router.wait_until_shard_is_down(group).map(move |()| group));
                outages.push(outage);
                outage_checks.insert(group, check);
            }
        }
    }
    match first_error {
        // An overloaded shard is still serving, so the caller retries instead of leaving it out.
        Some(error) if grace_end.is_none() || !error.is_outcome_unknown() => Err(error),
        None if may_lack_shard && grace_end.is_none() => Err(ServeError::Busy),
        Some(_) | None => Ok((found, omitted)),
    }
}
