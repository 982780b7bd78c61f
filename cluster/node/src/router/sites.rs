//! Write admission with two sites: neither a standby site nor a fenced site accepts writes.

use super::ShardRouter;
use crate::directory::SiteFence;
use crate::site_state::SiteFailoverState;
use bytes::Bytes;
use fen_api::ErrorCause;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{CrossShardBatch, PeerRequest};
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::kind::PULSE;
use fen_shard::proposer::Proposer;
use futures_util::future::join_all;
use tokio::time::Instant;

impl ShardRouter {
    /// Returns this node's view of the other site.
    pub(crate) fn sites(&self) -> &SiteFailoverState {
        &self.site_failover_state
    }

    /// Returns the fence of the site that has taken over from this one, according to the archive or the
    /// cluster directory.
    pub fn site_fence(&self) -> Option<SiteFence> {
        self.cluster_directory
            .borrow()
            .site_fence
            .clone()
            .or_else(|| self.site_failover_state.fence_read_from_archive())
    }

    /// Returns the reason why this site rejects writes, or `None` if it accepts them.
    pub fn read_only_reason(&self) -> Option<String> {
        let by_directory = self.cluster_directory.borrow().read_only_reason();
        by_directory.or_else(|| {
            self.site_failover_state.fence_read_from_archive().map(|fence| fence.rejection_message())
        })
    }

    /// Whether the fence is in effect on every shard. If it is, this node's log time is later than every write.
    pub(crate) async fn all_shards_reject_writes(&self, deadline: Instant) -> bool {
        let directory = self.directory();
        let checks = directory.shards.iter().map(|shard| {
            self.all_replicas_reject_writes(GroupId(shard.group), &shard.replica_nodes, deadline)
        });
        join_all(checks).await.into_iter().all(|rejects| rejects)
    }

    /// Returns whether a shard's leader and every other reachable replica reject an empty write.
    async fn all_replicas_reject_writes(&self, group: GroupId, holders: &[u64], deadline: Instant) -> bool {
        let probe = PeerRequest::SubmitCrossShardBatch(CrossShardBatch::default());
        let probes = holders.iter().map(|node| self.send_to_node(NodeId(*node), group, &probe));
        let Ok(responses) = tokio::time::timeout_at(deadline, join_all(probes)).await else { return false };
        let mut fenced = Vec::new();
        for (node, response) in holders.iter().zip(responses) {
            match response {
                Err(ServeError::Forbidden(_)) => fenced.push(NodeId(*node)),
                Err(ServeError::Unavailable(_)) => {}
                Ok(_) | Err(_) => return false,
            }
        }
        // A pulse is a command that only advances time. It is ordered after all writes in flight, and its response
        // carries the leader's log time.
        let pulse = PeerRequest::SubmitCommand(PackedCommand { kind: PULSE, body: Bytes::new() });
        self.request_from_leader(group, &pulse, deadline)
            .await
            .is_ok_and(|response| fenced.contains(&response.leader))
    }

    /// Passes a fence's rejection on to a shard's proposer. A replica that has rejected the empty write of
    /// [`Self::all_replicas_reject_writes`] therefore logs no command that it admitted before the fence.
    pub(super) fn fence_proposer_if_fenced(&self, proposer: &Proposer, rejection: &ServeError) {
        if matches!(rejection, ServeError::Forbidden(_)) && self.site_fence().is_some() {
            proposer.fence(rejection);
        }
    }

    /// Rejects requests that would change the ledger while writes are disabled. Clock pulses are still
    /// accepted.
    pub(super) fn check_writable(&self, request: &PeerRequest) -> Result<(), ServeError> {
        let is_write = if let PeerRequest::SubmitCommand(command) = request {
            command.kind != PULSE
        } else {
            matches!(request, PeerRequest::SubmitCrossShardBatch(..) | PeerRequest::PaymentFileCommand(_))
        };
        if !is_write {
            return Ok(());
        }
        match self.read_only_reason() {
            // During a failover, clients should retry, because this site is about to serve them.
            Some(reason) if self.cluster_directory.borrow().is_taking_over() => {
                Err(ServeError::unavailable(ErrorCause::ReadOnlySite, reason))
            }
            Some(reason) => Err(ServeError::forbidden(ErrorCause::ReadOnlySite, reason)),
            None => Ok(()),
        }
    }
}
