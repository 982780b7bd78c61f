//! Who changes the books where there are two sites: nobody on a standby, and nobody where another site has taken over.

use super::Router;
use crate::peer_request::PeerRequest;
use crate::directory::SiteFence;
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::node::standby::SiteState;
use crate::shard::kind::PULSE;
use bytes::Bytes;
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use tokio::time::Instant;

impl Router {
    /// What this node knows of another site.
    pub(crate) fn sites(&self) -> &SiteState {
        &self.sites
    }

    /// The site that takes this one's place: by the archive, or by the directory.
    pub(crate) fn fence(&self) -> Option<SiteFence> {
        self.directory.borrow().fence.clone().or_else(|| self.sites.fence())
    }

    /// Why nobody can change the books on this site; nothing where they can.
    pub(crate) fn read_only_reason(&self) -> Option<String> {
        let by_directory = self.directory.borrow().read_only_reason();
        by_directory.or_else(|| self.sites.fence().map(|fence| fence.message()))
    }

    /// Whether the fence is in effect on every shard. If it is, this node's log time is later than every write.
    pub(crate) async fn all_shards_reject_writes(&self, deadline: Instant) -> bool {
        let directory = self.directory();
        let checks = directory
            .shards
            .iter()
            .map(|shard| self.rejects_writes(GroupId(shard.group), &shard.holders, deadline));
        join_all(checks).await.into_iter().all(|rejects| rejects)
    }

    /// The leader and every other reachable replica must reject an empty write.
    async fn rejects_writes(&self, group: GroupId, holders: &[u64], deadline: Instant) -> bool {
        let probe = PeerRequest::CrossShard(Bytes::new());
        let probes = holders.iter().map(|node| self.request_node(NodeId(*node), group, &probe));
        let Ok(responses) = tokio::time::timeout_at(deadline, join_all(probes)).await else { return false };
        let mut fenced = Vec::new();
        for (node, response) in holders.iter().zip(responses) {
            match response {
                Err(ServeError::Forbidden(_)) => fenced.push(NodeId(*node)),
                Err(ServeError::Unavailable(_)) => {}
                Ok(_) | Err(_) => return false,
            }
        }
        // The pulse is ordered after all writes in flight, and its response carries the leader's log time.
        let pulse = PeerRequest::Submit(PackedCommand { kind: PULSE, body: Bytes::new() });
        self.request(group, &pulse, deadline).await.is_ok_and(|response| fenced.contains(&response.leader))
    }

    /// Refuses what would change the books. Time passes all the same.
    pub(super) fn check_writable(&self, request: &PeerRequest) -> Result<(), ServeError> {
        let is_write = if let PeerRequest::Submit(command) = request {
            command.kind != PULSE
        } else {
            matches!(request, PeerRequest::CrossShard(_) | PeerRequest::Batch(_))
        };
        if !is_write {
            return Ok(());
        }
        match self.read_only_reason() {
            // Who pays meanwhile waits, and is served by this site.
            Some(reason) if self.directory.borrow().is_taking_over() => Err(ServeError::Unavailable(reason)),
            Some(reason) => Err(ServeError::Forbidden(reason)),
            None => Ok(()),
        }
    }
}
