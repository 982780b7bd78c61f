//! Sends requests to the directory leader, retrying until the deadline, and fetches other nodes' versions.

use super::backoff::RetryBackoff;
use super::directory::{AdvertisedAddress, DirectoryRequestError};
use super::peers::late_commands::delay_setting_after_pause;
use super::peers::request_on_link;
use super::{PEER_TIMEOUT, ShardRouter};
use crate::access::attach_requester_to_change;
use crate::directory::DirectoryChange;
use crate::disk_reports::DiskReport;
use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_base::traces;
use fen_net::{Incarnation, NodeId, StreamKind};
use fen_raft::{GroupError, GroupId};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::time::Instant;
use tracing::Instrument as _;

impl ShardRouter {
    /// Submits a change to the directory leader, on whichever node it is.
    pub async fn submit_directory_change(
        &self,
        change: &DirectoryChange,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let request = PeerRequest::ChangeClusterDirectory(attach_requester_to_change(change).encode());
        self.request_from_directory_leader(&request, deadline).await.map(drop)
    }

    /// Sends a request to the directory leader, on whichever node it is.
    pub fn request_from_directory_leader<'a>(
        &'a self,
        request: &'a PeerRequest,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Bytes, ServeError>> {
        let span = traces::leader_request_span(GroupId::DIRECTORY);
        self.request_directory_with_retry(request, deadline).instrument(span).boxed()
    }

    async fn request_directory_with_retry(
        &self,
        request: &PeerRequest,
        deadline: Instant,
    ) -> Result<Bytes, ServeError> {
        delay_setting_after_pause(request).await;
        let (mut attempt, backoff) = (0_usize, RetryBackoff::start());
        loop {
            let error = match self.serve_directory_or_redirect(request, deadline, &mut attempt).await {
                Err(DirectoryRequestError::Replication(GroupError::NotLeader {
                    leader: Some((node, peer)),
                })) if node != self.node => {
                    match self.forward_to_directory(node, &peer.address, request).await {
                        Ok(response) => return Ok(response),
                        Err(error) => error,
                    }
                }
                Ok(response) => return Ok(response),
                Err(error) => error.into(),
            };
            if let ServeError::InvalidRequest(_)
            | ServeError::Forbidden(_)
            | ServeError::NeedsApproval(_)
            | ServeError::AwaitingApproval { .. }
            | ServeError::DiskFull(_) = error
            {
                return Err(error);
            }
            if let Some(rejected) = self.quorum_rejection_error(GroupId::DIRECTORY) {
                return Err(rejected);
            }
            if Instant::now() + backoff.next_delay() >= deadline {
                return Err(match error {
                    ServeError::NotLeader(_) => ServeError::no_quorum("the cluster directory has no leader"),
                    ServeError::Busy
                    | ServeError::DiskFull(_)
                    | ServeError::InvalidRequest(_)
                    | ServeError::Forbidden(_)
                    | ServeError::NeedsApproval(_)
                    | ServeError::AwaitingApproval { .. }
                    | ServeError::ShardUnavailable { .. }
                    | ServeError::Unavailable(_) => error,
                });
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }

    /// Fetches the version information of a node that is in the cluster or about to join.
    pub(crate) async fn fetch_node_release(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<wire::NodeVersionInfo, ServeError> {
        self.probe_node(node, address).await.map(|(release, _disk)| release)
    }

    /// Fetches a node's version information together with the condition of its disk.
    pub(crate) async fn probe_node(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<(wire::NodeVersionInfo, DiskReport), ServeError> {
        let response = if node == self.node {
            self.serve_directory_request(PeerRequest::GetSupportedVersions).await?
        } else {
            let link = self.peer_connections.link_to(node, address, StreamKind::ForwardedRequests);
            request_on_link(&link, &PeerRequest::GetSupportedVersions, PEER_TIMEOUT).await?
        };
        let disk: DiskReport = peer_request::decode_message(response.clone())?;
        let release: wire::NodeVersionInfo = peer_request::decode_message(response)?;
        self.peer_connections
            .handshake_context()
            .record_response(node, Incarnation { data_dir_id: release.folder, start_id: release.start });
        Ok((release, disk))
    }

    /// Fetches the version information of the node at exactly this address, ignoring the cluster directory.
    pub(crate) async fn fetch_release_at_address(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<wire::NodeVersionInfo, ServeError> {
        if node == self.node {
            return self.fetch_node_release(node, address).await;
        }
        peer_request::decode_message(self.request_versions_at_address(node, address).await?)
    }

    /// Fetches the client address that the node at exactly this peer address advertises, if it reports one.
    pub(crate) async fn fetch_advertised_client_address(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<Option<String>, ServeError> {
        let response = if node == self.node {
            self.serve_directory_request(PeerRequest::GetSupportedVersions).await?
        } else {
            self.request_versions_at_address(node, address).await?
        };
        let AdvertisedAddress { client_address } =
            peer_request::decode_message::<AdvertisedAddress>(response)?;
        Ok((!client_address.is_empty()).then_some(client_address))
    }

    /// Fetches the condition of the disk of another node, at exactly this address.
    pub(crate) async fn fetch_disk_report_at_address(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<DiskReport, ServeError> {
        peer_request::decode_message(self.request_versions_at_address(node, address).await?)
    }

    async fn request_versions_at_address(&self, node: NodeId, address: &str) -> Result<Bytes, ServeError> {
        let link = self.peer_connections.link_to_address(node, address, StreamKind::ForwardedRequests);
        request_on_link(&link, &PeerRequest::GetSupportedVersions, PEER_TIMEOUT).await
    }
}
