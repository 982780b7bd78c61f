//! Decides how long to wait for a leader's response.
//!
//! A command that is sent again after a fixed timeout joins the same queue as its first copy. Once a leader's latency
//! exceeds that timeout, the copies keep it overloaded and no response is ever in time. A command is therefore sent
//! again only on evidence that no response will come: the shard's replicas no longer follow that leader, or it does not
//! respond to a probe on the same connection.

use super::{LEADER_POLL_INTERVAL, PEER_TIMEOUT, SLOW_QUERY_TIMEOUT, ShardRouter, peer_timeout};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::proposer::Proposer;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The interval between probes of the connection to a leader, and the timeout of each.
const PROBE_INTERVAL: Duration = Duration::from_secs(4);

impl ShardRouter {
    /// Sends a request to the presumed leader. See the module documentation.
    pub(super) async fn send_to_presumed_leader(
        &self,
        target: NodeId,
        group: GroupId,
        request: &PeerRequest,
    ) -> Result<Bytes, ServeError> {
        // A replica that has not joined its group yet would never learn of a leader.
        let replica = self.proposer(group).map(|proposer| (proposer.group().term_and_leader().0, proposer));
        let replica = replica.filter(|(term, _)| *term > 0);
        let is_command =
            matches!(request, PeerRequest::SubmitCommand(_) | PeerRequest::SubmitCrossShardBatch(..));
        if replica.is_none() && !is_command {
            let timeout = self.timing().slow_response_timeout(peer_timeout(request));
            return self.request_node_with_timeout(target, group, request, timeout).await;
        }
        let no_response_expected = async {
            let Some((term, proposer)) = replica else {
                sleep(self.timing().leader_check_delay(peer_timeout(request))).await;
                return Box::pin(self.wait_until_replicas_lose_leader(target, group)).await;
            };
            self.wait_until_local_replica_loses_leader(target, &proposer, term, is_command).await
        };
        tokio::select! {
            biased;
            response = self.request_node_with_timeout(target, group, request, SLOW_QUERY_TIMEOUT) => response,
            error = no_response_expected => Err(error),
        }
    }

    /// Waits until this node's replica follows another leader in a term after `term`, or the node is isolated. With
    /// `sends_probes`, also returns if `target` fails a probe or is not that replica's leader at the time of one.
    async fn wait_until_local_replica_loses_leader(
        &self,
        target: NodeId,
        proposer: &Proposer,
        term: u64,
        sends_probes: bool,
    ) -> ServeError {
        let newer_leader = async {
            loop {
                sleep(LEADER_POLL_INTERVAL).await;
                let status = proposer.group().status();
                if let Some(leader) = status.leader.filter(|leader| *leader != target && status.term > term) {
                    return ServeError::NotLeader(Some(leader));
                }
                if let Some(error) = self.isolation_error(proposer.group().id()) {
                    return error;
                }
            }
        };
        let failed_probe = async {
            loop {
                sleep(PROBE_INTERVAL).await;
                let leader = proposer.group().status().leader;
                if leader != Some(target) {
                    return leader_change_error(leader);
                }
                if let Err(error) = Box::pin(self.probe_connection(target, proposer.group().id())).await {
                    return error;
                }
            }
        };
        tokio::select! {
            biased;
            error = newer_leader => error,
            error = failed_probe, if sends_probes => error,
        }
    }

    /// Waits until the shard's other replicas no longer follow `target`, or it fails a probe.
    async fn wait_until_replicas_lose_leader(&self, target: NodeId, group: GroupId) -> ServeError {
        let mut probed_at = Instant::now();
        loop {
            let leader = self.leader_according_to_other_replicas(target, group).await;
            if leader != Some(target) {
                return leader_change_error(leader);
            }
            if probed_at.elapsed() >= PROBE_INTERVAL {
                if let Err(error) = self.probe_connection(target, group).await {
                    return error;
                }
                probed_at = Instant::now();
            }
            sleep(self.timing().leader_check_delay(PEER_TIMEOUT)).await;
        }
    }

    /// Returns the first leader that a replica other than `target` names. A shard's only replica is its leader.
    async fn leader_according_to_other_replicas(&self, target: NodeId, group: GroupId) -> Option<NodeId> {
        let replicas = self.directory().shard_entry(group)?.replica_nodes.clone();
        if replicas == [target.0] {
            return Some(target);
        }
        let query = |replica| async move {
            match self.send_to_node(replica, group, &PeerRequest::ReadIndex).await {
                Ok(_index) => Some(replica),
                Err(ServeError::NotLeader(leader)) => leader,
                Err(_) => None,
            }
        };
        let others = replicas.into_iter().map(NodeId).filter(|replica| *replica != target);
        let mut responses: FuturesUnordered<_> = others.map(query).collect();
        while let Some(leader) = responses.next().await {
            if leader.is_some() {
                return leader;
            }
        }
        None
    }

    /// Returns an error if `target` does not respond. The error leaves open whether the command was executed.
    async fn probe_connection(&self, target: NodeId, group: GroupId) -> Result<(), ServeError> {
        match self.request_node_with_timeout(target, group, &PeerRequest::HostsShard, PROBE_INTERVAL).await {
            Ok(_) | Err(ServeError::Busy) => Ok(()),
            Err(_) => Err(leader_change_error(None)),
        }
    }
}

/// Returns the error for a request whose recipient is not the leader, given the current leader if one is known.
fn leader_change_error(leader: Option<NodeId>) -> ServeError {
    match leader {
        Some(leader) => ServeError::NotLeader(Some(leader)),
        None => ServeError::timed_out(),
    }
}
