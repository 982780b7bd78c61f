//! Scatter-gather reads: each shard is queried for the data that it may hold, and the responses are merged.

use super::new_shards::{gather, with_slot_check};
use super::placement::{home_of_wire_id, indexes_by_shard, shards_of_home};
use super::{CallContext, Gateway};
use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::{PeerRequest, ShardQuery, decode_message};
use fen_book::home::Home;
use fen_node::directory::Directory;
use fen_node::router::gather::{
    IsResultDetermined, PendingShardRead, ShardResponses, require_all_shard_results,
};
use fen_raft::GroupId;
use futures_util::future::{BoxFuture, join_all};
use prost::Message;
use tokio::time::Instant;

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
                return self.router().read_from_follower(group, query, call.deadline).await;
            }
            if !call.allows_replica_reads {
                let query = PeerRequest::Read(query.clone());
                return Ok(self.router().request_from_leader(group, &query, call.deadline).await?.bytes);
            }
            let (bytes, age_ms) = self.router().stale_read(group, query, call.deadline).await?;
            if age_ms > GRANTS_AGE_MS_MAX {
                // The replica is cut off from its leader, and may have missed a revocation.
                self.check_grants_unchanged(call).await?;
            }
            call.record_staleness(age_ms);
            Ok(bytes)
        })
    }

    /// Like [`Gateway::read_shard`], and decodes the response.
    pub(super) async fn read_message<M: Message + Default>(
        &self,
        group: GroupId,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<M, ServeError> {
        decode_message(self.read_shard(group, query, call).await?)
    }

    /// Sends a request to the cluster directory's leader, and decodes the response.
    pub(super) async fn read_from_directory<M: Message + Default>(
        &self,
        request: PeerRequest,
        deadline: Instant,
    ) -> Result<M, ServeError> {
        decode_message(self.router().request_from_directory_leader(&request, deadline).await?)
    }

    /// Prepares the same read for each of the shards.
    fn prepare_shard_reads<'a>(
        &'a self,
        shards: &[GroupId],
        query: &'a ShardQuery,
        call: &'a CallContext,
    ) -> Vec<PendingShardRead<'a>> {
        shards.iter().map(|group| (*group, self.read_shard(*group, query, call))).collect()
    }

    /// Sends the same query to some shards concurrently. An error names each one that is unavailable.
    pub(super) async fn query_shards(
        &self,
        shards: Vec<GroupId>,
        query: &ShardQuery,
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        gather(self.prepare_shard_reads(&shards, query, call)).await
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
        let router = self.router();
        let shards = shards_of_home(directory, Home::Everywhere)?;
        let reads =
            shards.iter().map(|group| (*group, self.read_part(directory, *group, query.clone(), call)));
        let result = router.gather_shard_reads(reads.collect(), is_certain).await;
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
            let router = self.router();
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
                reads.push(self.router().read_unless_shard_down((*group, read)));
            }
            let results = join_all(reads).await;
            for (group, result) in shards.iter().zip(results) {
                responses.extend(result.transpose()?.map(|response| (*group, response)));
            }
        }
        if !responses.is_empty() {
            return Ok(responses);
        }
        let reads =
            shards.iter().zip(&queries).map(|(group, query)| (*group, self.read_shard(*group, query, call)));
        gather(reads.collect()).await
    }

    /// Queries each shard for the accounts that it may hold.
    pub(super) async fn query_home_shards<M: Message + Default>(
        &self,
        ids: &wire::Ids,
        make_query: fn(wire::Ids) -> ShardQuery,
        call: &CallContext,
    ) -> Result<Vec<(Vec<usize>, M)>, ServeError> {
        // A shard rejects a query for a customer who has moved, but cannot detect that a bank account has another part.
        let has_bank_account = ids.ids.iter().any(|id| home_of_wire_id(*id) == Home::Everywhere);
        if !has_bank_account {
            let directory = self.directory();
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
            let query = make_query(ids.select(&indexes));
            let response = if checks_slots {
                self.read_part(directory, group, query, call).await?
            } else {
                self.read_shard(group, &query, call).await?
            };
            Ok((indexes, decode_message(response)?))
        });
        require_all_shard_results(join_all(requests).await)
    }
}

/// Decodes each shard's response.
pub(super) fn decode_by_shard<M: Message + Default>(
    responses: ShardResponses,
) -> Result<Vec<(GroupId, M)>, ServeError> {
    responses.into_iter().map(|(group, response)| Ok((group, decode_message(response)?))).collect()
}

/// Like [`decode_by_shard`], if the shards do not matter.
pub(super) fn decode_parts<M: Message + Default>(responses: ShardResponses) -> Result<Vec<M>, ServeError> {
    responses.into_iter().map(|(_group, response)| decode_message(response)).collect()
}
