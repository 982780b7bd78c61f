//! Finds the shards of loans, receivables and credit decisions by id, at a cost that does not depend on the
//! number of shards. Each step is one batched query for each shard involved:
//!
//! ```text
//! 1. this node's cache; for large batches, this node's replicas before that
//! 2. the shard of the account that the request names, if any
//! 3. the id's home shard, which has the object, a forwarding record, or neither
//! 4. the shard that the record names, because the record may be an orphan
//! 5. all other shards, only if one of the above does not respond
//! ```
//! The search ends as soon as every id is found or is certain to be unused. An object on a healthy shard is
//! therefore found while its home shard is down.

use super::shard_parts::positions_by_shard;
use super::{CallContext, Gateway, malformed_response};
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::EVENTS_MAX;
use fen_node::directory::Directory;
use fen_node::router::gather::require_all_shard_results;
use fen_raft::GroupId;
use fen_shard::id_entries::{self, IdEntry, IdPresence, IdQueryPurpose, IdQueryResponse};
use fen_shard::new_ids::{IdKind, IdWithOwner, OwningCustomer};
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How long a replica on this node may take to locate ids before the leader is queried instead.
const LOCAL_REPLICA_TIMEOUT: Duration = Duration::from_millis(100);

/// An id, and the shard that probably has its object if that is not the id's home.
pub(super) type IdWithShardHint = (u128, Option<GroupId>);

/// The state of a search for several ids.
struct IdLocationSearch<'a> {
    cluster_directory: &'a Directory,
    /// The undecided ids, each with the shard that its forwarding record names, once that is known.
    unresolved_ids: BTreeMap<u128, Option<GroupId>>,
    located_ids: Vec<IdWithOwner>,
    /// The shards that were queried for each id, and those that do not have its object.
    queried_shards_by_id: BTreeSet<(u128, GroupId)>,
    not_found_on_shards: BTreeSet<(u128, GroupId)>,
    /// The queries that have not been sent yet.
    unsent_ids_by_shard: BTreeMap<GroupId, Vec<u128>>,
}

impl<'a> IdLocationSearch<'a> {
    fn new(cluster_directory: &'a Directory, wanted: Vec<IdWithShardHint>) -> Self {
        let mut search = Self {
            cluster_directory,
            unresolved_ids: BTreeMap::new(),
            located_ids: Vec::new(),
            queried_shards_by_id: BTreeSet::new(),
            not_found_on_shards: BTreeSet::new(),
            unsent_ids_by_shard: BTreeMap::new(),
        };
        for (id, likely) in wanted {
            search.unresolved_ids.insert(id, None);
            search.enqueue_query(id, likely.unwrap_or_else(|| cluster_directory.home_shard_of(id)));
        }
        search
    }

    fn enqueue_query(&mut self, id: u128, group: GroupId) {
        if self.queried_shards_by_id.insert((id, group)) {
            self.unsent_ids_by_shard.entry(group).or_default().push(id);
        }
    }

    fn enqueue_query_on_all_shards(&mut self, id: u128) {
        let directory = self.cluster_directory;
        for shard in &directory.shards {
            self.enqueue_query(id, GroupId(shard.group));
        }
    }

    /// Extends the search for all undecided ids to all shards.
    fn widen_to_all_shards(&mut self) {
        for id in self.unresolved_ids.keys().copied().collect::<Vec<_>>() {
            self.enqueue_query_on_all_shards(id);
        }
    }

    fn record_shard_id_response(&mut self, group: GroupId, listing: &IdQueryResponse) {
        let is_current = self.cluster_directory.response_matches_shard_slots(group, listing);
        for entry in &listing.entries {
            let id = entry.id_with_owner.id;
            if !self.unresolved_ids.contains_key(&id) {
                continue;
            }
            if entry.action_or_status == IdPresence::HasObject {
                self.unresolved_ids.remove(&id);
                self.located_ids.push(entry.id_with_owner);
            } else if !is_current {
                self.enqueue_query_on_all_shards(id);
            } else if self.record_absence_on_shard(group, entry) {
                self.unresolved_ids.remove(&id);
            }
        }
    }

    /// Records that a shard does not have an object, and plans the next query. Returns whether the id is certain
    /// to be unused.
    fn record_absence_on_shard(&mut self, group: GroupId, entry: &IdEntry<IdPresence>) -> bool {
        let (id, directory) = (entry.id_with_owner.id, self.cluster_directory);
        self.not_found_on_shards.insert((id, group));
        let home = directory.home_shard_of(id);
        if group != home {
            self.enqueue_query(id, home);
        } else if entry.action_or_status == IdPresence::HasForwardingRecord {
            let named = directory.shard_of_owner(entry.id_with_owner.owner);
            self.unresolved_ids.insert(id, Some(named));
            self.enqueue_query(id, named);
        } else {
            return true;
        }
        let has_denied = |group: GroupId| self.not_found_on_shards.contains(&(id, group));
        self.unresolved_ids.get(&id).copied().flatten().is_some_and(has_denied)
            || directory.shards.iter().all(|shard| has_denied(GroupId(shard.group)))
    }
}

impl Gateway {
    /// Returns the shard of each object that exists.
    pub(super) async fn locate_owning_shards(
        &self,
        directory: &Directory,
        kind: IdKind,
        wanted: Vec<IdWithShardHint>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, GroupId>, ServeError> {
        let unknown = vec![None; wanted.len()];
        let shards = self.locate_owning_shards_in_order(directory, kind, &wanted, unknown, call).await?;
        Ok(wanted.into_iter().zip(shards).filter_map(|((id, _), shard)| Some((id, shard?))).collect())
    }

    /// Like [`Gateway::locate_owning_shards`], but returns one element for each of `wanted`. `owners` has one
    /// too: the owner, if it is already known.
    pub(super) async fn locate_owning_shards_in_order(
        &self,
        directory: &Directory,
        kind: IdKind,
        wanted: &[IdWithShardHint],
        mut owners: Vec<Option<OwningCustomer>>,
        call: &CallContext,
    ) -> Result<Vec<Option<GroupId>>, ServeError> {
        // Nothing else is done in this loop, so that the CPU cache misses of several ids overlap.
        {
            let mut cache = self.id_location_cache.lock_generations();
            for ((id, _), owner) in wanted.iter().zip(&mut owners) {
                *owner = owner.or_else(|| cache.get(kind, *id));
            }
        }
        let uncached = wanted.iter().zip(&owners).filter(|(_, owner)| owner.is_none());
        let uncached: Vec<IdWithShardHint> = uncached.map(|(wanted, _)| *wanted).collect();
        if !uncached.is_empty() {
            let search = IdLocationSearch::new(directory, uncached);
            let found = Box::pin(self.run_id_location_search(search, kind, call)).await?;
            let owners_by_id: BTreeMap<u128, OwningCustomer> =
                found.iter().map(|object| (object.id, object.owner)).collect();
            for ((id, _), owner) in wanted.iter().zip(&mut owners) {
                *owner = owner.or_else(|| owners_by_id.get(id).copied());
            }
            let mut cache = self.id_location_cache.lock_generations();
            for object in found {
                cache.insert(object);
            }
        }
        Ok(owners.into_iter().map(|owner| owner.map(|owner| directory.shard_of_owner(owner))).collect())
    }

    /// Returns, for each of `wanted`, its owner if a replica on this node has the object. That takes no message to
    /// another node. A replica may lag, but an object that it has exists and never changes its owner. Absence proves
    /// nothing. The results are not cached: a batch job visits each object once, and would only evict other entries.
    pub(super) async fn find_owners_on_local_replicas(
        &self,
        directory: &Directory,
        kind: IdKind,
        wanted: &[Option<IdWithShardHint>],
    ) -> Vec<Option<OwningCustomer>> {
        let likely_shard = |wanted: &Option<IdWithShardHint>| {
            wanted.map(|(id, likely)| likely.unwrap_or_else(|| directory.home_shard_of(id)))
        };
        let shards: Vec<Option<GroupId>> = wanted.iter().map(likely_shard).collect();
        let reads =
            positions_by_shard(shards.iter().copied()).into_iter().map(|(group, positions)| async move {
                let mut ids = Vec::with_capacity(positions.len());
                ids.extend(positions.iter().filter_map(|position| Some(wanted[*position]?.0)));
                let replica = self.router().proposer(group)?;
                let read = tokio::time::timeout(LOCAL_REPLICA_TIMEOUT, replica.find_local_owners(kind, ids));
                Some(positions.into_iter().zip(read.await.ok()?.ok()?))
            });
        let mut owners = vec![None; wanted.len()];
        for (position, owner) in join_all(reads).await.into_iter().flatten().flatten() {
            owners[position] = owner;
        }
        owners
    }

    async fn run_id_location_search(
        &self,
        mut search: IdLocationSearch<'_>,
        kind: IdKind,
        call: &CallContext,
    ) -> Result<Vec<IdWithOwner>, ServeError> {
        let slow_shards = self.router().slow_shards();
        let (mut pending, mut errors) = (FuturesUnordered::new(), BTreeMap::new());
        // The shard of each query in flight, and the end of its grace period.
        let mut waiting: Vec<(GroupId, Instant)> = Vec::new();
        let mut is_widened = false;
        while !search.unresolved_ids.is_empty() {
            for (group, ids) in std::mem::take(&mut search.unsent_ids_by_shard) {
                for chunk in ids.chunks(EVENTS_MAX) {
                    waiting.push((group, Instant::now() + slow_shards.grace_period(group)));
                    pending.push(self.query_id_presence(group, build_locate_query(kind, chunk), call));
                }
            }
            let next = match waiting.iter().map(|(_, due)| *due).min().filter(|_| !is_widened) {
                Some(due) => tokio::time::timeout_at(due, pending.next()).await.ok(),
                None => Some(pending.next().await),
            };
            match next {
                None => {
                    is_widened = true;
                    search.widen_to_all_shards();
                }
                Some(Some((group, result))) => {
                    if let Some(index) = waiting.iter().position(|(other, _)| *other == group) {
                        waiting.remove(index);
                    }
                    match result {
                        Ok(listing) => {
                            slow_shards.record_response(group);
                            search.record_shard_id_response(group, &listing);
                        }
                        Err(error) => {
                            errors.insert(group, Err::<(), ServeError>(error));
                            search.widen_to_all_shards();
                        }
                    }
                }
                // If no shard returned an error, a split is in progress. The retry will include the new shard.
                Some(None) => {
                    return require_all_shard_results(errors.into_values().collect())
                        .and(Err(ServeError::Busy));
                }
            }
        }
        for (group, due) in waiting {
            if due <= Instant::now() {
                slow_shards.record_slow_shard(group);
            }
        }
        Ok(search.located_ids)
    }

    pub(super) async fn query_id_presence(
        &self,
        group: GroupId,
        query: ShardQuery,
        call: &CallContext,
    ) -> (GroupId, Result<IdQueryResponse, ServeError>) {
        let response = self.read_shard(group, &query, call).await;
        (
            group,
            response.and_then(|response| IdQueryResponse::decode(&response).ok_or_else(malformed_response)),
        )
    }

    /// Returns the shards that may have an object: the one that owns it, or the only one.
    pub(super) async fn shards_of_object(
        &self,
        kind: IdKind,
        id: u128,
        call: &CallContext,
    ) -> Result<Vec<GroupId>, ServeError> {
        let directory = self.directory();
        if directory.shards.len() < 2 {
            return self.all_shards();
        }
        Ok(self.locate_owning_shards(&directory, kind, vec![(id, None)], call).await?.into_values().collect())
    }
}

pub(super) fn build_locate_query(kind: IdKind, ids: &[u128]) -> ShardQuery {
    let entry = |id: &u128| {
        IdEntry::new(IdWithOwner { kind, id: *id, owner: OwningCustomer::BANK }, IdQueryPurpose::Locate)
    };
    ShardQuery::LocateIds(id_entries::encode(&ids.iter().map(entry).collect::<Vec<_>>()))
}

/// Splits operations into consecutive runs in which no id is created for two different slots. A forwarding
/// record names one slot, and the second attempt must see the outcome of the first, as on a single ledger.
pub(super) fn split_at_id_conflicts<T, I: IntoIterator<Item = IdWithOwner>>(
    operations: &[T],
    created_by: impl Fn(&T) -> I,
) -> Vec<&[T]> {
    let (mut runs, mut start) = (Vec::new(), 0);
    let mut owners: BTreeMap<(IdKind, u128), OwningCustomer> = BTreeMap::new();
    for (index, operation) in operations.iter().enumerate() {
        let is_contested = |object: IdWithOwner| {
            owners.get(&(object.kind, object.id)).is_some_and(|owner| !owner.shares_slot(object.owner))
        };
        if created_by(operation).into_iter().any(is_contested) {
            runs.push(&operations[start..index]);
            start = index;
            owners.clear();
        }
        owners
            .extend(created_by(operation).into_iter().map(|object| ((object.kind, object.id), object.owner)));
    }
    runs.push(&operations[start..]);
    runs
}
