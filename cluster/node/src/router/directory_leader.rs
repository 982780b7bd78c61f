//! Finds the directory leader among the directory's voters, even from a node that does not know the current
//! leader.

use super::directory::DirectoryRequestError;
use super::peers::late_commands::needs_ordering_token;
use super::{PEER_TIMEOUT, ShardRouter};
use crate::access::attach_caller;
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::{HandshakeContext, NodeId, StreamKind};
use fen_raft::{GroupError, GroupId, Peer};
use std::time::Duration;
use tokio::time::Instant;

impl ShardRouter {
    /// Like [`Self::serve_directory_request`], but redirects to another voter on timeout, because a node with a full
    /// or hanging disk does not learn who the leader is.
    pub(super) async fn serve_directory_or_redirect(
        &self,
        request: &PeerRequest,
        deadline: Instant,
        attempt: &mut usize,
    ) -> Result<Bytes, DirectoryRequestError> {
        let leads = self.directory_group().is_some_and(|group| group.status().is_leader);
        let local_deadline = if leads { deadline } else { deadline.min(Instant::now() + PEER_TIMEOUT) };
        if let Ok(served) =
            tokio::time::timeout_at(local_deadline, self.serve_directory_request(request.clone())).await
        {
            return served;
        }
        let directory = self.directory();
        let others: Vec<u64> =
            directory.directory_voters.iter().copied().filter(|voter| *voter != self.node.0).collect();
        let other = others.get(*attempt % others.len().max(1)).map(|voter| NodeId(*voter));
        *attempt += 1;
        let peer =
            |node| directory.node_entry(node).map(|entry| Peer { address: entry.peer_address.clone() });
        Err(GroupError::NotLeader { leader: other.and_then(|node| Some((node, peer(node)?))) }.into())
    }

    /// Forwards a directory request to another node, and follows one redirect to the leader.
    pub(super) async fn forward_to_directory(
        &self,
        node: NodeId,
        address: &str,
        request: &PeerRequest,
    ) -> Result<Bytes, ServeError> {
        match self.forward_to_directory_node(node, address, request).await {
            Err(ServeError::NotLeader(Some(leader))) if leader != node && leader != self.node => {
                let directory = self.directory();
                let entry = directory.node_entry(leader).ok_or(ServeError::NotLeader(Some(leader)))?;
                self.forward_to_directory_node(leader, &entry.peer_address, request).await
            }
            response => response,
        }
    }

    /// Forwards a directory request to one node, with its caller and, for a change, an ordering token.
    async fn forward_to_directory_node(
        &self,
        node: NodeId,
        address: &str,
        request: &PeerRequest,
    ) -> Result<Bytes, ServeError> {
        let mut encoded = self.encode_request(&attach_caller(request));
        if needs_ordering_token(request) {
            let link = self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests);
            encoded =
                self.attach_ordering_token(node, &link, GroupId::DIRECTORY, encoded, PEER_TIMEOUT).await?;
        }
        self.request_directory_node(node, address, encoded).await
    }

    /// Sends a request for the directory group to a specific node.
    pub(crate) async fn request_directory_node(
        &self,
        node: NodeId,
        address: &str,
        request: Bytes,
    ) -> Result<Bytes, ServeError> {
        let link = self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests);
        let result = self.forward_to_peer(node, &link, GroupId::DIRECTORY, request, PEER_TIMEOUT).await;
        self.decode_response(result.map_err(ServeError::peer_unreachable)?)
    }

    /// Sends a request that any node serves. Returns `None` if the node does not respond.
    pub(crate) async fn request_node(
        &self,
        node: NodeId,
        address: &str,
        request: &PeerRequest,
        timeout: Duration,
    ) -> Option<Result<Bytes, ServeError>> {
        let (link, request) = (
            self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests),
            self.encode_request(request),
        );
        Some(self.decode_response(
            self.forward_to_peer(node, &link, GroupId::DIRECTORY, request, timeout).await.ok()?,
        ))
    }

    /// Returns what this node knows of its peers' identities.
    pub fn handshake_context(&self) -> &HandshakeContext {
        self.peer_connections.handshake_context()
    }
}
