//! Merges small batches of transfers from different connections into one command for a shard.
//!
//! A command has a fixed cost on every replica, and its hand-over between the client threads and Raft wakes a thread in
//! each direction. The queue and its guarantees are those of the client library ([`fen_api::batching`]): after any
//! failure of a merged command, each request sends its own events.
//!
//! **Invariant.** Requests are authorised before they are merged, and only those with the same identity in the
//! log share a command. The shard therefore checks and records each transfer as if it had been sent alone. A
//! description finds its transfer by id, so a command with descriptions has no id twice.

use crate::access::may_merge_calls;
use bytes::BytesMut;
use fen_api::batching::{
    self, BatchSender, Batcher, CallMergeOutcome, MergedBatchSendOutcome, SubmissionResults,
};
use fen_api::records::{self, RECORD_BYTES, RESULT_BYTES};
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_book::Transfer;
use fen_net::NodeId;
use fen_node::router::{RoutedResponse, ShardRouter};
use fen_raft::GroupId;
use fen_shard::caller::{Caller, LoggedIdentity};
use fen_shard::cross_shard_transfer::steps::copy_unaligned_records;
use fen_shard::customer_records::SealedDescription;
use fen_shard::kind;
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of transfers in a request that is merged. Merging larger requests saves little, and
/// lowers the goodput under overload.
const REQUEST_TRANSFERS_MAX: usize = 64;
/// The maximum size of a merged command's descriptions, which leaves room for its transfers in a log entry.
const DESCRIPTION_BYTES_MAX: usize = 256 << 10;
/// The timeout of a merged command. Its requests then continue alone, until their own deadlines.
const MERGED_COMMAND_TIMEOUT: Duration = Duration::from_secs(2);
/// The limits on a queue's unfinished requests and on their transfers. Beyond either limit, further requests
/// are sent alone, so that the shard's own limits apply to them.
const UNFINISHED_REQUESTS_MAX: usize = 2_048;
const UNFINISHED_TRANSFERS_MAX: usize = 16_384;
/// The number of queues at which idle ones are removed.
const QUEUES_MAX: usize = 1_024;

/// The shard and the logged identity that the requests of one queue share.
type QueueKey = (GroupId, Option<LoggedIdentity>);

/// The node's queues of small batches. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct TransferMerger(Arc<Mutex<HashMap<QueueKey, MergeQueue>>>);

#[derive(Clone)]
struct MergeQueue(Arc<MergeQueueState>);

struct MergeQueueState {
    router: ShardRouter,
    shard_and_caller: QueueKey,
    batcher: Batcher,
    /// The node that executed the last merged command.
    last_leader_id: AtomicU64,
}

impl TransferMerger {
    /// Sends the current caller's command to a shard's leader, merged with others if that cannot change its result.
    pub(super) async fn submit(
        &self,
        router: &ShardRouter,
        group: GroupId,
        command: PackedCommand,
        deadline: Instant,
    ) -> Result<RoutedResponse, ServeError> {
        let mut in_flight = None;
        if let Some((transfers, identity)) = mergeable_transfers(router, &command)
            && !router.fail_fast_limiter().has_outage(group)
            && let queue = self.queue(router, (group, identity))
            && queue.has_capacity_for(transfers.len())
        {
            let descriptions = SealedDescription::select(&Caller::current_descriptions(), &command.body);
            let merging = batching::merge_with_concurrent_calls(&queue, &transfers, descriptions);
            let dispatch = tokio::time::timeout_at(deadline, merging).await;
            let timeout = |_| ServeError::timed_out().attribute_to_shard(group);
            let dispatch = dispatch.map_err(timeout)?;
            if dispatch.is_retry() {
                Caller::record_retry();
            }
            match dispatch {
                CallMergeOutcome::Merged(merged) => return Ok(queue.response(&merged)),
                CallMergeOutcome::SoleCall(guard) => in_flight = Some((guard, queue)),
                CallMergeOutcome::Unmerged { .. } => {}
            }
        }
        let response =
            router.request_from_leader(group, &PeerRequest::SubmitCommand(command), deadline).await;
        drop(in_flight);
        response
    }

    /// Returns the number of requests for a shard that are queued or in a merged command.
    pub(crate) fn unfinished_request_count(&self, group: GroupId) -> u64 {
        let queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let of_shard = queues.iter().filter(|((shard, _), _)| *shard == group);
        of_shard.map(|(_, queue)| queue.unfinished_request_count() as u64).sum()
    }

    fn queue(&self, router: &ShardRouter, key: QueueKey) -> MergeQueue {
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if queues.len() >= QUEUES_MAX && !queues.contains_key(&key) {
            queues.retain(|_, queue| queue.unfinished_request_count() > 0);
        }
        let new_queue = |key: &QueueKey| {
            let (batcher, last_leader_id) = Default::default();
            MergeQueue(Arc::new(MergeQueueState {
                router: router.clone(),
                shard_and_caller: key.clone(),
                batcher,
                last_leader_id,
            }))
        };
        queues.entry(key).or_insert_with_key(new_queue).clone()
    }
}

/// Returns the command's transfers and the caller's logged identity, if the command may be merged.
fn mergeable_transfers(
    router: &ShardRouter,
    command: &PackedCommand,
) -> Option<(Vec<Transfer>, Option<LoggedIdentity>)> {
    if command.kind != kind::CREATE_TRANSFERS || command.body.len() > REQUEST_TRANSFERS_MAX * RECORD_BYTES {
        return None;
    }
    let caller = Caller::current();
    if caller.as_ref().is_some_and(|caller| !may_merge_calls(&router.directory(), caller)) {
        return None;
    }
    Some((copy_unaligned_records(&command.body)?, caller.and_then(|caller| caller.logged_identity())))
}

impl MergeQueue {
    /// Returns whether a request with this many transfers may join the queue. Each unfinished request is
    /// assumed to have the same size.
    fn has_capacity_for(&self, transfers: usize) -> bool {
        let requests = self.unfinished_request_count();
        requests <= UNFINISHED_REQUESTS_MAX && requests * transfers <= UNFINISHED_TRANSFERS_MAX
    }

    /// Returns the approximate number of unfinished requests, each of which holds a reference to the queue.
    fn unfinished_request_count(&self) -> usize {
        Arc::strong_count(&self.0) - 1
    }

    /// Builds one request's response from its part of a merged command's results.
    fn response(&self, merged: &SubmissionResults) -> RoutedResponse {
        let mut bytes = BytesMut::with_capacity(merged.results.len() * RESULT_BYTES);
        for result in &merged.results {
            records::pack_result(&mut bytes, *result);
        }
        RoutedResponse {
            bytes: bytes.freeze(),
            leader: NodeId(self.0.last_leader_id.load(Ordering::Relaxed)),
        }
    }
}

impl BatchSender for MergeQueue {
    fn batcher(&self) -> &Batcher {
        &self.0.batcher
    }

    async fn send_merged(&self, transfers: &[Transfer], descriptions: Vec<u8>) -> MergedBatchSendOutcome {
        let mut ids = HashSet::new();
        if descriptions.len() > DESCRIPTION_BYTES_MAX
            || !(descriptions.is_empty() || transfers.iter().all(|transfer| ids.insert(transfer.id)))
        {
            return MergedBatchSendOutcome::NotSent;
        }
        let MergeQueueState { router, shard_and_caller: (group, identity), last_leader_id, .. } = &*self.0;
        let caller = Arc::new(identity.clone().map_or_else(Caller::cluster_internal, Caller::from_peer));
        caller.set_descriptions(descriptions.into());
        let command =
            PackedCommand { kind: kind::CREATE_TRANSFERS, body: records::pack_transfers(transfers) };
        let request = PeerRequest::SubmitCommand(command);
        let sending = router.request_from_leader(*group, &request, Instant::now() + MERGED_COMMAND_TIMEOUT);
        let response = caller.clone().run_in_scope(sending).await;
        let was_retried = caller.was_retried();
        match response {
            Ok(response) => {
                last_leader_id.store(response.leader.0, Ordering::Relaxed);
                records::unpack_results(&response.bytes)
                    .map_or(MergedBatchSendOutcome::MaybeApplied, |results| {
                        MergedBatchSendOutcome::Succeeded(SubmissionResults { results, was_retried })
                    })
            }
            Err(error) if was_retried || error.is_outcome_unknown() => MergedBatchSendOutcome::MaybeApplied,
            Err(_not_executed) => MergedBatchSendOutcome::NotSent,
        }
    }
}
