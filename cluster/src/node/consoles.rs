//! What the consoles of all nodes know together: who has logged in by a link, and what each audit stream has.
//!
//! Nodes ask each other over connections that no client's certificate opens. Logins are kept in memory, on every node: one that was
//! started again hears of them from the others.

use super::NodeContext;
use super::router::Router;
use crate::peer_request::PeerRequest;
use crate::error::ServeError;
use bytes::Bytes;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_console::Login;
use fen_net::{CertificateId, NodeId};
use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Nodes look for revoked certificates every two seconds.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(7);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a page waits for another node's console.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// What one console asks another, in JSON.
#[derive(Clone, Serialize, Deserialize, Debug)]
enum ConsoleRequest {
    /// What is known of a login, by its hash; answered by a [`Login`] or nothing.
    Login(String),
    /// Somebody has logged in, or out; answered by nothing.
    Learn(Login),
    /// Lines of the node's audit stream; answered by them, oldest first.
    Audit(AuditQuery),
    /// Whether the node refuses all these certificates.
    Refuses(Vec<String>),
}

/// Lines of all audit streams, oldest first, and which nodes did not tell theirs, with the reason.
pub(crate) type ClusterAuditLines = (Vec<AuditEntry>, Vec<(u64, String)>);

fn malformed(error: &dyn std::fmt::Display) -> ServeError {
    ServeError::Unavailable(format!("a console's question or answer: {error}"))
}

fn encode_json(response: &impl Serialize) -> Result<Bytes, ServeError> {
    serde_json::to_vec(response).map(Bytes::from).map_err(|error| malformed(&error))
}

impl NodeContext {
    /// The latest lines of this node's audit stream that a query takes, oldest first.
    pub(crate) async fn audit_lines(
        self: &Arc<Self>,
        query: AuditQuery,
    ) -> Result<Vec<AuditEntry>, ServeError> {
        let context = self.clone();
        let reading = tokio::task::spawn_blocking(move || {
            context.access.audit().map_or(Ok(Vec::new()), |audit| audit.read(&query))
        });
        let read_error =
            |error: &dyn std::fmt::Display| ServeError::Unavailable(format!("audit stream: {error}"));
        reading.await.map_err(|error| read_error(&error))?.map_err(|error| read_error(&error))
    }

    /// The same of all nodes.
    pub(crate) async fn audit_lines_of_all(
        self: &Arc<Self>,
        query: AuditQuery,
    ) -> Result<ClusterAuditLines, ServeError> {
        let limit = query.limit;
        let (mut lines, mut failed_nodes) = (self.audit_lines(query.clone()).await?, Vec::new());
        for (node, response) in self.router.query_consoles::<Vec<AuditEntry>>(&ConsoleRequest::Audit(query)).await {
            match response {
                Ok(response) => lines.extend(response),
                Err(error) => failed_nodes.push((node, error.to_string())),
            }
        }
        lines.sort_by(|left, right| left.at.cmp(&right.at));
        lines.drain(..lines.len().saturating_sub(limit));
        Ok((lines, failed_nodes))
    }

    /// Whether this node refuses all these certificates.
    fn rejects(&self, certificates: &[CertificateId]) -> bool {
        let credentials = self.health.credentials();
        credentials.is_some_and(|credentials| certificates.iter().all(|id| credentials.is_revoked(id)))
    }

    /// Waits until all nodes refuse these certificates; gives those that do not say so in time.
    pub(crate) async fn await_revocation(
        &self,
        certificates: &[CertificateId],
        deadline: Instant,
    ) -> Vec<u64> {
        let texts: Vec<String> = certificates.iter().map(|id| id.text().to_owned()).collect();
        let request = ConsoleRequest::Refuses(texts);
        let until = deadline.min(Instant::now() + REVOCATION_TIMEOUT);
        loop {
            let others = self.router.query_consoles::<bool>(&request).await.into_iter();
            let mut unconfirmed: Vec<u64> =
                others.filter(|(_, response)| !matches!(response, Ok(true))).map(|(node, _)| node).collect();
            if !self.rejects(certificates) {
                unconfirmed.push(self.node.0);
            }
            if unconfirmed.is_empty() || Instant::now() >= until {
                return unconfirmed;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Tells all other nodes of a login. One that does not answer asks when it needs to know.
    pub(crate) async fn broadcast_login(&self, login: Login) {
        let _responses = self.router.query_consoles::<()>(&ConsoleRequest::Learn(login)).await;
    }

    /// What other nodes know of a login; that it has ended counts before all else.
    pub(crate) async fn find_login(&self, hash: String) -> Option<Login> {
        let responses = self.router.query_consoles::<Option<Login>>(&ConsoleRequest::Login(hash)).await;
        let known = responses.into_iter().filter_map(|(_, responses)| responses.ok().flatten());
        known.min_by_key(|login| login.who.is_some())
    }
}

impl Router {
    /// Answers a peer's console.
    pub(crate) async fn serve_console(&self, request: &[u8]) -> Result<Bytes, ServeError> {
        let request: ConsoleRequest =
            serde_json::from_slice(request).map_err(|error| ServeError::Rejected(error.to_string()))?;
        let context = self.recent().context();
        let context =
            context.ok_or_else(|| ServeError::Unavailable("the node has only just started".to_owned()))?;
        match request {
            ConsoleRequest::Login(hash) => encode_json(&context.logins.lookup(&hash)),
            ConsoleRequest::Learn(login) => encode_json(&context.logins.apply_replicated(&login)),
            ConsoleRequest::Audit(query) => encode_json(&context.audit_lines(query).await?),
            ConsoleRequest::Refuses(certificates) => {
                let ids = certificates.iter().map(|id| CertificateId::from_text(id));
                encode_json(&context.rejects(&ids.collect::<Vec<_>>()))
            }
        }
    }

    /// Asks the consoles of all other nodes, all at once; each with what it says.
    async fn query_consoles<T: DeserializeOwned>(
        &self,
        request: &ConsoleRequest,
    ) -> Vec<(u64, Result<T, ServeError>)> {
        let (directory, request) = (self.directory(), encode_json(request).unwrap_or_default());
        let request = &PeerRequest::Console(request);
        let others = directory.nodes.iter().filter(|(node, _)| **node != self.node().0);
        let requests = others.map(|(node, entry)| async move {
            let pending = self.request_directory_node(NodeId(*node), &entry.peer_address, self.encode_request(request));
            let timed_out = |_elapsed| Err(ServeError::Unavailable("no answer in time".to_owned()));
            let response = tokio::time::timeout(PEER_TIMEOUT, pending).await.unwrap_or_else(timed_out);
            let decode = |response: Bytes| serde_json::from_slice(&response).map_err(|error| malformed(&error));
            (*node, response.and_then(decode))
        });
        join_all(requests).await
    }
}
