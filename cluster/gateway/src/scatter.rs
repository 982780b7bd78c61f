//! Scatter-gather reads: each shard is queried for the data that it may hold, and the responses are merged.

use super::new_shards::{shards_of_home, with_slot_check};
use super::{CallContext, Gateway, not_bootstrapped_error};
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_book::AccountId;
use fen_book::home::{self, Home};
use fen_node::directory::Directory;
use fen_node::router::gather::{
    IsResultDetermined, PendingShardRead, ShardResponses, require_all_shard_results,
};
use fen_raft::GroupId;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use prost::Message;
use std::collections::BTreeMap;

/// The staleness up to which a replica's own grants authorise a read.
const GRANTS_AGE_MS_MAX: u64 = 5_000;

impl Gateway {
    /// Reads from a shard's leader, or from any replica if the caller allows that.
    pub(super) fn read_shard<'a>(
        &'a self,
        group: GroupId,
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Bytes, ServeError>> {
        Box::pin(async move {
            if !call.allows_replica_reads && query.blocks_commands() {
                return self.node_context.shard_router.read_from_follower(group, query, call.deadline).await;
            }
            if !call.allows_replica_reads {
                let query = PeerRequest::Read(query.clone());
                return Ok(self
                    .node_context
                    .shard_router
                    .request_from_leader(group, &query, call.deadline)
                    .await?
                    .bytes);
            }
            let (bytes, age_ms) =
                self.node_context.shard_router.stale_read(group, query, call.deadline).await?;
            if age_ms > GRANTS_AGE_MS_MAX {
                // The replica is cut off from its leader, and may have missed a revocation.
                self.check_grants_unchanged(call).await?;
            }
            call.record_staleness(age_ms);
            Ok(bytes)
        })
    }

    /// Prepares the same read for each of the shards.
    fn prepare_shard_reads<'a>(
        &'a self,
        shards: &[GroupId],
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> Vec<PendingShardRead<'a>> {
        let read = |group: &GroupId| -> PendingShardRead<'a> {
            (*group, self.read_shard(*group, query, call).boxed())
        };
        shards.iter().map(read).collect()
    }

    /// Sends the same query to some shards concurrently. An error names each one that is unavailable.
    pub(super) async fn query_shards(
        &self,
        shards: Vec<GroupId>,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        let (shards, reads): (Vec<GroupId>, Vec<_>) =
            self.prepare_shard_reads(&shards, query, call).into_iter().unzip();
        let responses = require_all_shard_results(join_all(reads).await)?;
        Ok(shards.into_iter().zip(responses).collect())
    }

    /// Sends the same query to all shards concurrently. The responses cover every customer, even during a split.
    pub(super) fn query_all_shards<'a>(
        &'a self,
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<ShardResponses, ServeError>> {
        Box::pin(async move { self.query_shards_of_home(Home::Everywhere, &|_| query.clone(), call).await })
    }

    /// Queries all shards, but omits unresponsive ones if the other responses make the result certain.
    pub(super) async fn query_shards_until_conclusive(
        &self,
        query: &ShardQuery,
        is_certain: IsResultDetermined<'_>,
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        self.repeat_if_shard_added(call, move |directory| async move {
            self.read_parts_until_conclusive(&directory, query, is_certain, call).await
        })
        .await
    }

    async fn read_parts_until_conclusive(
        &self,
        directory: &Directory,
        query: &ShardQuery,
        is_certain: IsResultDetermined<'_>,
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        let router = &self.node_context.shard_router;
        let shards = shards_of_home(directory, Home::Everywhere)?;
        let mut reads: Vec<PendingShardRead<'_>> = Vec::with_capacity(shards.len());
        for group in &shards {
            reads.push((*group, self.read_part(directory, *group, query.clone(), call)));
        }
        let result = router.gather_shard_reads(reads, is_certain).await;
        if matches!(result, Err(ServeError::Busy)) {
            // A result that is certain without the new shard must not wait for a split.
            let reads = self.prepare_shard_reads(&shards, query, call);
            let responses = router.gather_shard_reads(reads, is_certain).await?;
            if is_certain(&responses) {
                return Ok(responses);
            }
        }
        result
    }

    /// Queries all shards and omits those that are down, unless all are. For data that every shard has, and for
    /// details that must not block the view of an account on a healthy shard.
    pub(super) fn query_reachable_shards<'a>(
        &'a self,
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<ShardResponses, ServeError>> {
        Box::pin(async move {
            let router = &self.node_context.shard_router;
            let directory = router.directory();
            let checked = |group: GroupId| with_slot_check(&directory, group, query.clone());
            let result = self.read_reachable_parts(&directory, &checked, call).await;
            if !matches!(result, Err(ServeError::Busy)) {
                return result;
            }
            // A new shard that the directory does not list yet is omitted, like one that is down.
            self.try_refresh_directory(call).await;
            let refreshed = router.directory();
            self.read_reachable_parts(&refreshed, &|_| query.clone(), call).await
        })
    }

    /// Reads from each shard in `directory`, and omits those that are down, unless all are.
    async fn read_reachable_parts(
        &self,
        directory: &Directory,
        query: &(dyn Fn(GroupId) -> ShardQuery + Sync),
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        let shards = shards_of_home(directory, Home::Everywhere)?;
        let queries: Vec<ShardQuery> = shards.iter().copied().map(query).collect();
        let mut responses = ShardResponses::new();
        if shards.len() > 1 {
            let mut reads = Vec::with_capacity(shards.len());
            for (index, group) in shards.iter().enumerate() {
                let read = self.read_shard(*group, &queries[index], call);
                reads.push(self.node_context.shard_router.read_unless_shard_down((*group, read)));
            }
            let results = join_all(reads).await;
            for (group, result) in shards.iter().zip(results) {
                responses.extend(result.transpose()?.map(|response| (*group, response)));
            }
        }
        if !responses.is_empty() {
            return Ok(responses);
        }
        let mut reads = Vec::with_capacity(shards.len());
        for (index, group) in shards.iter().enumerate() {
            reads.push(self.read_shard(*group, &queries[index], call));
        }
        let responses = require_all_shard_results(join_all(reads).await)?;
        Ok(shards.into_iter().zip(responses).collect())
    }

    /// Sends a query to all shards and decodes each response as `M`.
    pub(super) async fn query_all_shards_and_decode<M: Message + Default>(
        &self,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<Vec<(GroupId, M)>, ServeError> {
        let responses = self.query_all_shards(query, call).await?.into_iter();
        responses.map(|(group, response)| Ok((group, peer_request::decode_message(response)?))).collect()
    }

    /// Groups the indexes of the ids by the shards that may hold them.
    pub(super) fn indexes_by_shard(
        &self,
        ids: &wire::Ids,
    ) -> Result<BTreeMap<GroupId, Vec<usize>>, ServeError> {
        indexes_by_shard(&self.node_context.shard_router.directory(), ids)
    }

    /// Queries each shard for the accounts that it may hold.
    pub(super) async fn query_home_shards<M: Message + Default>(
        &self,
        ids: &wire::Ids,
        make_query: fn(wire::Ids) -> ShardQuery,
        call: &CallContext,
    ) -> Result<Vec<(Vec<usize>, M)>, ServeError> {
        // A shard rejects a query for a customer who has moved, but cannot detect that a bank account has another part.
        let has_bank_account = ids.ids.iter().any(|id| home_of_wire_id(Some(*id)) == Home::Everywhere);
        if !has_bank_account {
            let directory = self.node_context.shard_router.directory();
            return self.read_home_parts(&directory, ids, make_query, false, call).await;
        }
        self.repeat_if_shard_added(call, move |directory| async move {
            self.read_home_parts::<M>(&directory, ids, make_query, true, call).await
        })
        .await
    }

    async fn read_home_parts<M: Message + Default>(
        &self,
        directory: &Directory,
        ids: &wire::Ids,
        make_query: fn(wire::Ids) -> ShardQuery,
        checks_slots: bool,
        call: &CallContext,
    ) -> Result<Vec<(Vec<usize>, M)>, ServeError> {
        let requests = indexes_by_shard(directory, ids)?.into_iter().map(|(group, indexes)| async move {
            let query = make_query(wire::Ids { ids: indexes.iter().map(|index| ids.ids[*index]).collect() });
            let response = if checks_slots {
                self.read_part(directory, group, query, call).await?
            } else {
                self.read_shard(group, &query, call).await?
            };
            Ok((indexes, peer_request::decode_message(response)?))
        });
        require_all_shard_results(join_all(requests).await)
    }
}

pub(super) fn home_of_wire_id(account: Option<wire::Uint128>) -> Home {
    home::home(AccountId::new(records::u128_from_wire(account)))
}

/// Groups the indexes of the ids by the shards that may hold them.
fn indexes_by_shard(
    directory: &Directory,
    ids: &wire::Ids,
) -> Result<BTreeMap<GroupId, Vec<usize>>, ServeError> {
    let mut indexes: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    for (index, id) in ids.ids.iter().enumerate() {
        match home_of_wire_id(Some(*id)) {
            Home::Slot(slot) => {
                let group = directory.shard_of_slot(slot).ok_or_else(not_bootstrapped_error)?;
                indexes.entry(group).or_default().push(index);
            }
            Home::Everywhere => {
                for shard in &directory.shards {
                    indexes.entry(GroupId(shard.group)).or_default().push(index);
                }
            }
            Home::Inherited => {}
        }
    }
    Ok(indexes)
}
