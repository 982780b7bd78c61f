//! Requests and responses between this node and its peers. Each carries the latest log time known to its
//! sender.

pub(super) mod late_commands;

use super::ShardRouter;
use super::read_authorisation::{AuthorisedRead, can_return_customer_data};
use super::relay::RelayedRequest;
use bytes::Bytes;
use fen_api::node_reports::NodeReport;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_net::{Link, NodeId, PeerRejection, StreamKind};
use fen_raft::{ForwardHandler, ForwardHandlerError, GroupId};
use fen_shard::caller::{Caller, LoggedIdentity};
use fen_shard::kind::PULSE;
use late_commands::{is_token_request, split_ordering_token};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// Timeout for a node report. The node first checks whether its groups can commit, which is slow if they
/// cannot.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

impl ShardRouter {
    /// Returns the versions that this node's release supports.
    pub(crate) fn supported_versions(&self) -> fen_net::ReleaseVersions {
        self.peer_connections.handshake_context().supported_versions()
    }

    /// Returns the last connection error for a peer.
    pub fn last_connection_error(&self, node: NodeId) -> Option<String> {
        self.peer_connections.handshake_context().last_error(node)
    }

    /// Returns the callers that failed this node's identity check, each with the cause and its message.
    pub fn rejected_peers(&self) -> Vec<(u64, PeerRejection, String)> {
        self.peer_connections.handshake_context().rejected_callers()
    }

    /// Returns the peers that reject this node, with the reasons.
    pub(crate) fn rejections_by_peers(&self) -> Vec<(u64, String)> {
        self.peer_connections.handshake_context().rejections_by_peers()
    }

    /// Returns whether a peer rejects this node because it knows it by another data directory.
    pub(crate) fn is_data_dir_rejected_by(&self, peer: u64) -> bool {
        self.peer_connections.handshake_context().is_data_dir_rejected_by(NodeId(peer))
    }

    /// Returns an error if so many of a group's replicas reject this node that the rest cannot form a quorum,
    /// or if this node is [isolated](Self::isolation_error), so that retrying is pointless.
    pub(super) fn quorum_rejection_error(&self, group: GroupId) -> Option<ServeError> {
        let directory = self.directory();
        let replicas = if group == GroupId::DIRECTORY {
            &directory.directory_voters
        } else {
            &directory.shard_entry(group)?.replica_nodes
        };
        no_quorum_message(replicas, &self.rejections_by_peers())
            .map(ServeError::no_quorum)
            .or_else(|| self.isolation_error(group))
    }

    /// Returns an error if the current client fails fast and should try another node. Missed clock probes alone could be due to
    /// this node's load, so the shard must also have an outage (`fail_fast.rs`), which an election does not cause.
    pub(super) fn isolation_error(&self, group: GroupId) -> Option<ServeError> {
        let is_isolated = Caller::current_fails_fast()
            && self.fail_fast_limiter().has_outage(group)
            && self.is_isolated_from_shard(group);
        is_isolated
            .then(|| ServeError::no_quorum(format!("{} gets no response from any other node", self.node)))
    }

    /// Returns whether all other replicas of a shard have been unresponsive for several seconds, and no other peer responds.
    fn is_isolated_from_shard(&self, group: GroupId) -> bool {
        let (directory, clocks) = (self.directory(), self.clocks());
        let replicas = directory.shard_entry(group).map_or(&[][..], |shard| &shard.replica_nodes);
        let mut others = replicas.iter().copied().filter(|node| *node != self.node.0).peekable();
        // An unresponsive peer counts as frozen if another one responds.
        others.peek().is_some() && others.all(|node| clocks.is_unresponsive(node) && !clocks.is_frozen(node))
    }

    /// Attributes the last error of a request to its shard, and names the replicas that do not respond to this node.
    pub(super) fn shard_failure_error(&self, group: GroupId, error: ServeError) -> ServeError {
        let directory = self.directory();
        let replicas = directory.shard_entry(group).map_or(&[][..], |shard| &shard.replica_nodes);
        let unresponsive = replicas.iter().filter(|node| self.peer_clock_monitor.has_missed_probe(**node));
        let names: Vec<String> = unresponsive.map(|node| NodeId(*node).to_string()).collect();
        let mut error = error.attribute_to_shard(group);
        if let ServeError::ShardUnavailable { reason, .. } = &mut error
            && !names.is_empty()
        {
            reason.message =
                format!("{}; {} gets no response from {}", reason.message, self.node, names.join(" or "));
        }
        error
    }

    /// Returns whether a node has free disk space. The probe is a clock pulse, which changes nothing and
    /// which a node with a full disk rejects before any other check. An unresponsive node is assumed to have
    /// space.
    pub(crate) async fn has_disk_space(&self, node: NodeId) -> bool {
        let directory = self.directory();
        let hosted = directory.shards.iter().find(|shard| shard.replica_nodes.contains(&node.0));
        let Some(shard) = hosted else { return true };
        let peer_request = PeerRequest::SubmitCommand(PackedCommand { kind: PULSE, body: Bytes::new() });
        let response = self.send_to_node(node, GroupId(shard.group), &peer_request).await;
        !matches!(response, Err(ServeError::DiskFull(_)))
    }

    /// Returns whether a node's replica of a shard is running and promptly catches up with the leader.
    pub(crate) async fn is_caught_up(&self, node: NodeId, group: GroupId) -> bool {
        self.send_to_node(node, group, &PeerRequest::FollowerRead(ShardQuery::BusinessDate)).await.is_ok()
    }

    /// Encodes a request for a peer, with the latest log time known to this node.
    pub(crate) fn encode_request(&self, peer_request: &PeerRequest) -> Bytes {
        peer_request.encode_with_log_time(Some(self.peer_clock_monitor.log_time().latest()))
    }

    async fn serve_peer_request(
        &self,
        group: GroupId,
        peer_request: PeerRequest,
    ) -> Result<Bytes, ServeError> {
        if group == GroupId::DIRECTORY {
            Box::pin(self.serve_directory_request(peer_request)).await.map_err(ServeError::from)
        } else {
            self.serve_locally(group, peer_request).await
        }
    }

    /// Serves a client's read for a peer, and checks it against the shard's grants.
    async fn serve_authorised_read(
        &self,
        group: GroupId,
        read: Option<AuthorisedRead>,
        peer_request: PeerRequest,
    ) -> Result<Bytes, ServeError> {
        let read = read.ok_or_else(|| ServeError::invalid_input("the read has a malformed caller"))?;
        let response = if let PeerRequest::CustomerRecords(request) = peer_request {
            self.serve_customers(group, request).await?
        } else {
            self.serve_peer_request(group, peer_request).await?
        };
        self.check_read_against_grants(group, read).await?;
        Ok(response)
    }

    /// Fetches a node's report of its current and past status. Returns `None` if the node is still starting.
    pub async fn fetch_node_report(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<Option<NodeReport>, ServeError> {
        if node == self.node {
            return Ok(self.recent_activity().build_node_report().await);
        }
        let link = self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests);
        match request_on_link(&link, &PeerRequest::GetNodeReport, REPORT_TIMEOUT).await {
            Ok(response) => peer_request::decode_message(response).map(Some),
            Err(ServeError::InvalidRequest(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Decodes a peer's response, and merges the log time that it carries into this node's.
    pub(super) fn decode_response(&self, response: Bytes) -> Result<Bytes, ServeError> {
        let (log_time, response) = peer_request::split_log_time(response);
        self.peer_clock_monitor.log_time().observe(log_time.unwrap_or_default());
        peer_request::decode_response(response)
    }
}

/// Sends a request about the node at the other end of a link, without a log time and never through a relay.
pub(super) async fn request_on_link(
    link: &Link,
    request: &PeerRequest,
    timeout: Duration,
) -> Result<Bytes, ServeError> {
    let result = fen_raft::forward_to_leader(link, GroupId::DIRECTORY, request.encode(), timeout).await;
    peer_request::decode_response(result.map_err(ServeError::peer_unreachable)?)
}

/// Returns an error message if the replicas that accept this node cannot form a quorum.
fn no_quorum_message(replicas: &[u64], rejections: &[(u64, String)]) -> Option<String> {
    let rejecting: Vec<_> = rejections.iter().filter(|(peer, _)| replicas.contains(peer)).collect();
    let (peer, reason) = rejecting.first().filter(|_| rejecting.len() * 2 >= replicas.len())?;
    Some(format!("node {peer} rejects this node: {reason}"))
}

impl ForwardHandler for ShardRouter {
    /// Serves a peer's request locally, or relays it to the node that it names. It never follows a redirect, so that
    /// requests cannot loop.
    fn serve(
        &self,
        group: GroupId,
        request: Bytes,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, ForwardHandlerError>> + Send>> {
        let router = self.clone();
        Box::pin(async move {
            if let Some(relayed) = RelayedRequest::decode(&request) {
                let response = Box::pin(router.serve_as_relay(group, relayed)).await;
                return Ok(response.unwrap_or_else(|error| peer_request::encode_response(None, &Err(error))));
            }
            if is_token_request(&request) {
                return Ok(peer_request::encode_response(None, &router.issue_ordering_token(group)));
            }
            if let Some((token, request)) = split_ordering_token(&request) {
                return Box::pin(router.run_with_ordering_token(group, token, router.serve(group, request)))
                    .await;
            }
            let (log_time, request) = peer_request::split_log_time(request);
            router.peer_clock_monitor.log_time().observe(log_time.unwrap_or_default());
            let response = match PeerRequest::decode(request) {
                Err(error) => Err(ServeError::invalid_input(error)),
                Ok(PeerRequest::Console(peer_request)) => {
                    Box::pin(router.serve_peer_console_request(&peer_request)).await
                }
                Ok(PeerRequest::NodeFiles(request)) => Box::pin(router.serve_node_files(&request)).await,
                Ok(PeerRequest::Recovery(request)) => Box::pin(router.serve_recovery(&request)).await,
                Ok(PeerRequest::CustomerRecords(peer_request)) => {
                    Box::pin(router.serve_customers(group, peer_request)).await
                }
                Ok(PeerRequest::OnBehalfOf(context, peer_request))
                    if can_return_customer_data(&peer_request) =>
                {
                    Box::pin(router.serve_authorised_read(
                        group,
                        AuthorisedRead::parse(&context),
                        *peer_request,
                    ))
                    .await
                }
                Ok(PeerRequest::OnBehalfOf(context, peer_request)) => {
                    let caller = if context.caller.is_empty() {
                        Caller::cluster_internal()
                    } else {
                        Caller::from_peer(LoggedIdentity::new(context.caller, context.grants_version))
                    };
                    caller.set_descriptions(context.descriptions.into());
                    Box::pin(Arc::new(caller).run_in_scope(router.serve_peer_request(group, *peer_request)))
                        .await
                }
                Ok(peer_request) => router.serve_peer_request(group, peer_request).await,
            };
            let log_time = log_time.map(|_| router.peer_clock_monitor.log_time().latest());
            let (response, limit) = (
                peer_request::encode_response(log_time, &response),
                StreamKind::ForwardedRequests.body_bytes_max(),
            );
            if response.len() <= limit {
                return Ok(response);
            }
            // Sending it would close the connection, which other requests share.
            let message = format!(
                "the response has {} bytes, but the limit is {limit}; request fewer items",
                response.len()
            );
            Ok(peer_request::encode_response(log_time, &Err(ServeError::limit_exceeded(limit, message))))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::Directory;
    use fen_base::clock::SystemClock;
    use fen_net::{ClusterId, LinkPool, SecurityMode};
    use fen_shard::kind;
    use tokio::sync::watch;

    /// Returns the router of node 1. It hosts no replica, and shard 1 is on nodes 1 to 3.
    fn sample_router() -> ShardRouter {
        let mut directory = Directory::default();
        let shard = r#"{"group": 1, "founders": [1, 2, 3], "holders": [1, 2, 3]}"#;
        directory.shards.push(serde_json::from_str(shard).unwrap());
        let (_sender, receiver) = watch::channel(Arc::new(directory));
        let links = LinkPool::new(ClusterId(1), NodeId(1), SecurityMode::Plaintext);
        ShardRouter::new(NodeId(1), links, receiver, Arc::new(SystemClock))
    }

    #[test]
    fn only_settings_need_a_token() {
        let command = |kind| PeerRequest::SubmitCommand(PackedCommand { kind, body: vec![1; 128].into() });
        for (request, is_setting) in [
            (command(kind::SET_LIMITS), true),
            (PeerRequest::ChangeClusterDirectory(Bytes::new()), true),
            (PeerRequest::PaymentFileCommand(Bytes::new()), true),
            (command(kind::CREATE_TRANSFERS), false),
            (PeerRequest::ReadIndex, false),
        ] {
            assert_eq!(late_commands::needs_ordering_token(&request), is_setting, "{request:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn node_is_isolated_only_while_no_peer_responds() {
        let (router, shard) = (sample_router(), GroupId(1));
        for replica in [2, 3] {
            while !router.clocks().is_unresponsive(replica) {
                assert!(!router.is_isolated_from_shard(shard));
                router.clocks().record_probe(replica, false);
            }
        }
        assert!(router.is_isolated_from_shard(shard));
        let caller = Arc::new(Caller::new(None, "", None).with_fail_fast(true));
        let error = caller.run_in_scope(async { router.isolation_error(shard) }).await;
        assert_eq!(error, None, "missed probes without an outage may be due to load");
        router.clocks().record_probe(4, true);
        assert!(!router.is_isolated_from_shard(shard), "the shard is lost, but the node is connected");
    }

    #[test]
    fn node_is_excluded_without_a_quorum_of_accepting_peers() {
        let rejections = |peers: &[u64]| -> Vec<(u64, String)> {
            peers.iter().map(|peer| (*peer, "it was replaced".to_owned())).collect()
        };
        let expected = Some("node 1 rejects this node: it was replaced".to_owned());
        assert_eq!(no_quorum_message(&[1, 2, 3], &rejections(&[1, 3])), expected);
        assert_eq!(
            no_quorum_message(&[1, 2, 3], &rejections(&[1])),
            None,
            "the other replicas can elect a leader"
        );
        assert_eq!(no_quorum_message(&[1, 2], &rejections(&[1])), expected);
        assert_eq!(
            no_quorum_message(&[2, 3, 4], &rejections(&[1, 5])),
            None,
            "the rejecting nodes are not replicas"
        );
        assert_eq!(no_quorum_message(&[], &rejections(&[1])), None);
    }
}
