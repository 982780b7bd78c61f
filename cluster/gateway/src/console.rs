//! Hosts the console on a node. The console calls the node's own services over in-memory connections, as the
//! logged-in user.
//!
//! Console actions therefore pass the same authorisation as gRPC and REST, and appear in the audit stream in
//! the same way. Each browser request gets its own connection, which carries the peer's identity as a network
//! connection does.

use super::admission::{ClientPeer, PresentedCredential, authenticate_caller};
use axum::Router;
use axum::http::{Extensions, HeaderMap, HeaderValue, Uri, header};
use fen_access::Principal;
use fen_access::role::Permissions;
use fen_access::token::TokenError;
use fen_api::cluster_status::{ClusterStatus, NodeStatusResponse};
use fen_api::node_reports::{ClusterReport, NodeReport};
use fen_api::request_id::RequestId;
use fen_api::{Client, ClientOptions, ClusterConnection, wire};
use fen_base::error::ServeError;
use fen_console::{AuthenticationError, Credential, Host, Login, User};
use fen_net::CertificateId;
use fen_node::NodeContext;
use futures_util::future::{BoxFuture, join_all};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::codegen::Service as _;
use tonic::transport::{Channel, Endpoint};

/// The buffer size of an in-memory connection.
const IN_MEMORY_PIPE_BYTES: usize = 256 << 10;
/// The HTTP/2 window, the same as on the network, so that a statement page arrives without stalling.
const HTTP2_WINDOW_BYTES: u32 = 4 << 20;
/// Timeout for the requests of a page.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a cluster report is cached, because many users may be watching.
const CLUSTER_REPORT_CACHE_TTL: Duration = Duration::from_millis(300);
/// Timeout for fetching the cluster directory's plan of ongoing changes.
const PLAN_FETCH_TIMEOUT: Duration = Duration::from_secs(1);

/// The listener on which a browser's request arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ListenerKind {
    /// The client listener, where the connection can identify the caller.
    ClientApi {
        /// Whether the listener uses TLS.
        is_secure: bool,
    },
    /// The browser listener on loopback, where only a login link or token identifies the caller.
    LoopbackConsole,
}

/// The console's host on a node. See the module documentation.
pub(crate) struct NodeConsoleHost {
    node_context: Arc<NodeContext>,
    /// The client-facing services, including authorisation.
    api_router: Router,
    listener_kind: ListenerKind,
    cached_report: Mutex<Option<(Instant, ClusterReport)>>,
}

impl NodeConsoleHost {
    pub(crate) fn new(
        node_context: Arc<NodeContext>,
        api_router: Router,
        listener_kind: ListenerKind,
    ) -> Self {
        Self { node_context, api_router, listener_kind, cached_report: Mutex::default() }
    }

    /// Builds the peer identity and headers that authenticate a connection to the services.
    fn credentials_for(
        &self,
        connection: &Extensions,
        proof: Credential<'_>,
    ) -> Result<(ClientPeer, HeaderMap), AuthenticationError> {
        let peer = connection.get::<ClientPeer>();
        let remote_ip = peer.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |peer| peer.remote_ip);
        let mut headers = HeaderMap::new();
        let credential = match (proof, self.listener_kind) {
            (Credential::ClientCertificateOrNone, ListenerKind::ClientApi { .. }) => {
                peer.map_or(PresentedCredential::NoCertificate, |peer| peer.credential.clone())
            }
            (Credential::ClientCertificateOrNone, ListenerKind::LoopbackConsole) => {
                PresentedCredential::NoCertificate
            }
            (Credential::Token(token), _) => {
                let token = HeaderValue::from_str(&format!("Bearer {token}"));
                headers
                    .insert(header::AUTHORIZATION, token.map_err(|_| AuthenticationError::MalformedToken)?);
                PresentedCredential::NoCertificate
            }
            (Credential::LoginLink { principal, certificate }, _) => {
                let principal = (!principal.is_empty()).then(|| principal.parse::<Principal>()).transpose();
                let principal = principal.map_err(AuthenticationError::InvalidPrincipal)?;
                PresentedCredential::ConsoleLoginLink(principal, certificate.map(CertificateId::from_text))
            }
        };
        Ok((ClientPeer { remote_ip, credential }, headers))
    }

    /// Creates a connection to the services that acts as the given user.
    fn build_user_channel(&self, peer: ClientPeer, headers: HeaderMap) -> Channel {
        let services = self.api_router.clone();
        let connect = tower::service_fn(move |_address: Uri| {
            let (client, server) = tokio::io::duplex(IN_MEMORY_PIPE_BYTES);
            tokio::spawn(serve(server, services.clone(), peer.clone(), headers.clone()));
            async move { Ok::<_, Infallible>(TokioIo::new(client)) }
        });
        let endpoint = Endpoint::from_static("http://console")
            .initial_stream_window_size(HTTP2_WINDOW_BYTES)
            .initial_connection_window_size(HTTP2_WINDOW_BYTES);
        endpoint.connect_with_connector_lazy(connect)
    }

    async fn build_cluster_report(&self) -> ClusterReport {
        let directory = self.node_context.shard_router.directory();
        let requests = directory.nodes.iter().map(|(node, entry)| async move {
            (
                *node,
                self.node_context
                    .shard_router
                    .fetch_node_report(fen_net::NodeId(*node), &entry.peer_address)
                    .await,
            )
        });
        let deadline = Instant::now() + PLAN_FETCH_TIMEOUT;
        let is_bootstrapped = directory.is_initialised();
        let plan = async {
            if !is_bootstrapped {
                return Vec::new();
            }
            let plan =
                tokio::time::timeout_at(deadline, self.node_context.remaining_plan_steps(deadline)).await;
            plan.ok().and_then(Result::ok).map_or_default(|plan| plan.steps)
        };
        let (results, plan, releases) =
            tokio::join!(join_all(requests), plan, self.node_context.fetch_node_releases());
        let statuses =
            results.iter().map(|(node, report)| (*node, status_from_report(*node, report))).collect();
        let status = ClusterStatus {
            plan,
            releases,
            ..ClusterStatus::from_node_responses(self.node_context.status(), statuses)
        };
        let reports = results.into_iter().filter_map(|(node, report)| Some((node, report.ok()??))).collect();
        ClusterReport { standing: status, reports }
    }
}

/// Extracts a node's status from its report. A node that has no report yet counts as responsive.
fn status_from_report(
    node: u64,
    report: &Result<Option<NodeReport>, ServeError>,
) -> Result<NodeStatusResponse, &ServeError> {
    match report {
        Ok(Some(report)) => Ok((report.status.clone().unwrap_or_default(), report.health.clone())),
        Ok(None) => Ok((wire::StatusReply { node, ..wire::StatusReply::default() }, None)),
        Err(error) => Err(error),
    }
}

/// Serves one in-memory connection until its client disconnects.
async fn serve(stream: DuplexStream, services: Router, peer: ClientPeer, headers: HeaderMap) {
    let calls = service_fn(move |mut request: hyper::Request<Incoming>| {
        let mut services = services.clone();
        request.extensions_mut().insert(peer.clone());
        request.headers_mut().extend(headers.clone());
        async move { services.call(request).await }
    });
    let serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(HTTP2_WINDOW_BYTES)
        .initial_connection_window_size(HTTP2_WINDOW_BYTES)
        .serve_connection(TokioIo::new(stream), calls);
    // The connection closes once the page is rendered, cleanly or not.
    let _result = serving.await;
}

impl Host for NodeConsoleHost {
    fn authenticate(
        &self,
        connection: &Extensions,
        proof: Credential<'_>,
    ) -> Result<User, AuthenticationError> {
        let (peer, headers) = self.credentials_for(connection, proof)?;
        let caller = authenticate_caller(&self.node_context, Some(&peer), &headers)
            .map_err(|error| AuthenticationError::Rejected(error.into()))?;
        let directory = self.node_context.shard_router.directory();
        let permissions = match (directory.access_control.are_grants_enforced(), &caller.principal) {
            (false, _) => Permissions::ALL,
            (true, Some(principal)) => directory.access_control.permissions(principal),
            (true, None) => return Err(AuthenticationError::Anonymous),
        };
        let principal = caller.principal.as_ref().map_or_default(Principal::to_string);
        let channel = self.build_user_channel(peer, headers);
        let options = ClientOptions::new(REQUEST_TIMEOUT, REQUEST_TIMEOUT, None);
        // A page blocks a thread, so it does not retry after `shard_unavailable`. The router has already waited for an
        // election. Background jobs use the other client, which retries.
        let page_client = Client::from_channel(channel.clone(), options.clone())
            .with_unavailable_shard_timeout(Duration::ZERO);
        let ledger = Arc::new(ClusterConnection::from_client(Handle::current(), page_client));
        Ok(User {
            principal,
            permissions,
            customer_file: Some(ledger.clone()),
            ledger_connection: ledger,
            cluster_client: Some(Client::from_channel(channel, options)),
        })
    }

    fn is_secure(&self) -> bool {
        self.listener_kind == ListenerKind::ClientApi { is_secure: true }
    }

    fn accepts_tokens(&self) -> bool {
        self.node_context.access_control.accepts_tokens()
    }

    fn files_directory(&self) -> Option<PathBuf> {
        Some(self.node_context.payment_files_dir.clone())
    }

    fn issue_request_id(&self) -> Option<RequestId> {
        Some(self.node_context.issue_request_id())
    }

    fn refresh_keys<'a>(&'a self, token: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let verified =
                self.node_context.access_control.token_validator().map(|issuer| issuer.authenticate(token));
            if verified == Some(Err(TokenError::UnknownKey)) {
                self.node_context.access_control.refresh_keys().await;
            }
        })
    }

    fn broadcast_login(&self, login: Login) -> BoxFuture<'_, ()> {
        self.node_context.access_control.audit_login(&login);
        Box::pin(self.node_context.broadcast_login(login))
    }

    fn find_login(&self, hash: String) -> BoxFuture<'_, Option<Login>> {
        Box::pin(self.node_context.find_login_on_peers(hash))
    }

    fn cluster_report(&self) -> BoxFuture<'_, Option<ClusterReport>> {
        Box::pin(async {
            // Concurrent callers wait on the lock and share the result.
            let mut cache = self.cached_report.lock().await;
            match &*cache {
                Some((created_at, cached)) if created_at.elapsed() < CLUSTER_REPORT_CACHE_TTL => {
                    Some(cached.clone())
                }
                Some(_) | None => {
                    let report = self.build_cluster_report().await;
                    *cache = Some((Instant::now(), report.clone()));
                    Some(report)
                }
            }
        })
    }
}
