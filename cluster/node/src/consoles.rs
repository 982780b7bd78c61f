//! State shared between the consoles of all nodes: logins made by link, and the contents of each audit
//! stream.
//!
//! Nodes query each other over peer connections, which client certificates cannot open. Logins are held in
//! memory on every node, and a restarted node learns them from its peers.

use super::NodeContext;
use super::router::ShardRouter;
use bytes::Bytes;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_console::Login;
use fen_net::{CertificateId, NodeId};
use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for all nodes to apply a revocation. Nodes check for revoked certificates every two seconds.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(7);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a console page waits for another node's console to respond.
const PEER_CONSOLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A request from one console to another, encoded as JSON.
#[derive(Clone, Serialize, Deserialize, Debug)]
enum ConsoleRequest {
    /// Looks up a login by its hash. The response is an optional [`Login`].
    LookUpLogin(String),
    /// Announces a login or logout. The response is empty.
    AnnounceLoginOrLogout(Login),
    /// Queries the node's audit stream. The response is the matching lines, oldest first.
    QueryAuditLog(AuditQuery),
    /// Checks whether the node rejects all of these certificates.
    CheckCertificatesRejected(Vec<String>),
}

/// The lines of all audit streams, oldest first, and the nodes that did not return theirs, with the reasons.
pub(crate) type ClusterAuditLines = (Vec<AuditEntry>, Vec<(u64, String)>);

fn malformed_console_error(error: &dyn std::fmt::Display) -> ServeError {
    ServeError::malformed(format!("malformed console request or response: {error}"))
}

fn encode_json(response: &impl Serialize) -> Result<Bytes, ServeError> {
    serde_json::to_vec(response).map(Bytes::from).map_err(|error| malformed_console_error(&error))
}

impl NodeContext {
    /// Returns the latest lines of this node's audit stream that match a query, oldest first.
    pub async fn local_audit_lines(
        self: &Arc<Self>,
        query: AuditQuery,
    ) -> Result<Vec<AuditEntry>, ServeError> {
        let context = self.clone();
        let reading = tokio::task::spawn_blocking(move || {
            let Some(audit) = context.access_control.audit() else { return Ok(Vec::new()) };
            context.files.merge_restored_audit_lines(audit.read(&query)?, &query)
        });
        let read_error =
            |error: &dyn std::fmt::Display| ServeError::storage_failure(format!("audit stream: {error}"));
        reading.await.map_err(|error| read_error(&error))?.map_err(|error| read_error(&error))
    }

    /// Returns the matching lines from the audit streams of all nodes.
    pub async fn cluster_audit_lines(
        self: &Arc<Self>,
        query: AuditQuery,
    ) -> Result<ClusterAuditLines, ServeError> {
        let limit = query.limit;
        let (mut lines, mut failed_nodes) = (self.local_audit_lines(query.clone()).await?, Vec::new());
        for (node, response) in
            self.shard_router.query_consoles::<Vec<AuditEntry>>(&ConsoleRequest::QueryAuditLog(query)).await
        {
            match response {
                Ok(response) => lines.extend(response),
                Err(error) => failed_nodes.push((node, error.to_string())),
            }
        }
        lines.sort_by(|left, right| left.timestamp.cmp(&right.timestamp));
        lines.drain(..lines.len().saturating_sub(limit));
        Ok((lines, failed_nodes))
    }

    /// Returns whether this node rejects all of these certificates.
    fn rejects_all_certificates(&self, certificates: &[CertificateId]) -> bool {
        let credentials = self.health_probe.tls_credentials();
        credentials.is_some_and(|credentials| certificates.iter().all(|id| credentials.is_revoked(id)))
    }

    /// Waits until all nodes reject these certificates. Returns the nodes that did not confirm in time.
    pub async fn await_revocation(&self, certificates: &[CertificateId], deadline: Instant) -> Vec<u64> {
        let texts: Vec<String> = certificates.iter().map(|id| id.as_str().to_owned()).collect();
        let request = ConsoleRequest::CheckCertificatesRejected(texts);
        let until = deadline.min(Instant::now() + REVOCATION_TIMEOUT);
        loop {
            let others = self.shard_router.query_consoles::<bool>(&request).await.into_iter();
            let mut unconfirmed: Vec<u64> =
                others.filter(|(_, response)| !matches!(response, Ok(true))).map(|(node, _)| node).collect();
            if !self.rejects_all_certificates(certificates) {
                unconfirmed.push(self.node_id.0);
            }
            if unconfirmed.is_empty() || Instant::now() >= until {
                return unconfirmed;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Announces a login to all other nodes. A node that misses it looks it up when needed.
    pub async fn broadcast_login(&self, login: Login) {
        let _responses =
            self.shard_router.query_consoles::<()>(&ConsoleRequest::AnnounceLoginOrLogout(login)).await;
    }

    /// Looks up a login on the other nodes. A logout takes precedence over any other response.
    pub async fn find_login_on_peers(&self, hash: String) -> Option<Login> {
        let responses =
            self.shard_router.query_consoles::<Option<Login>>(&ConsoleRequest::LookUpLogin(hash)).await;
        let known = responses.into_iter().filter_map(|(_, responses)| responses.ok().flatten());
        known.min_by_key(|login| login.principal.is_some())
    }
}

impl ShardRouter {
    /// Serves a request from a peer's console.
    pub(crate) async fn serve_peer_console_request(&self, request: &[u8]) -> Result<Bytes, ServeError> {
        let request: ConsoleRequest = serde_json::from_slice(request).map_err(ServeError::invalid_input)?;
        let context = self.recent_activity().node_context();
        let context = context.ok_or_else(ServeError::still_starting)?;
        match request {
            ConsoleRequest::LookUpLogin(hash) => encode_json(&context.console_logins.lookup(&hash)),
            ConsoleRequest::AnnounceLoginOrLogout(login) => {
                encode_json(&context.console_logins.apply_replicated_login(&login))
            }
            ConsoleRequest::QueryAuditLog(query) => encode_json(&context.local_audit_lines(query).await?),
            ConsoleRequest::CheckCertificatesRejected(certificates) => {
                let ids = certificates.iter().map(|id| CertificateId::from_text(id));
                encode_json(&context.rejects_all_certificates(&ids.collect::<Vec<_>>()))
            }
        }
    }

    /// Sends a request to the consoles of all other nodes concurrently, and returns each node's response.
    async fn query_consoles<T: DeserializeOwned + Send>(
        &self,
        request: &ConsoleRequest,
    ) -> Vec<(u64, Result<T, ServeError>)> {
        // Requests that concern the withdrawal of access get the full timeout on every node.
        let tolerates_missing_nodes = matches!(request, ConsoleRequest::QueryAuditLog(_))
            || matches!(request, ConsoleRequest::AnnounceLoginOrLogout(login) if login.principal.is_some());
        let (directory, request) = (self.directory(), encode_json(request).unwrap_or_default());
        let request = &PeerRequest::Console(request);
        let others = directory.nodes.iter().filter(|(node, _)| **node != self.node().0);
        let requests = others.map(|(node, entry)| async move {
            let pending =
                self.request_directory_node(NodeId(*node), &entry.peer_address, self.encode_request(request));
            let timed_out = |_elapsed| Err(ServeError::timed_out());
            let timeout = if tolerates_missing_nodes {
                self.clocks().broadcast_timeout(*node, PEER_CONSOLE_TIMEOUT)
            } else {
                PEER_CONSOLE_TIMEOUT
            };
            let response = tokio::time::timeout(timeout, pending).await.unwrap_or_else(timed_out);
            let decode = |response: Bytes| {
                serde_json::from_slice(&response).map_err(|error| malformed_console_error(&error))
            };
            (*node, response.and_then(decode))
        });
        join_all(requests).await
    }
}
