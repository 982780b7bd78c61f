//! The console on a node: it asks the node's own services, over connections in memory, as the person who is logged in.
//!
//! So what the console does passes the same check as gRPC and REST, and stands in the audit stream alike. Every request of a
//! browser has a connection of its own, which says who is at its other end as one over the network does.

use super::admission::{Peer, PresentedCredential, authenticate};
use crate::error::ServeError;
use crate::node::NodeContext;
use axum::Router;
use axum::http::{Extensions, HeaderMap, HeaderValue, Uri, header};
use fen_access::token::TokenError;
use fen_access::{Mode, Principal};
use fen_api::report::{ClusterReport, NodeReport};
use fen_api::cluster_status::{ClusterStatus, NodeStatusResponse};
use fen_api::{Client, ClientOptions, Network, wire};
use fen_console::{Host, Login, User, Credential, all_permissions};
use fen_net::CertificateId;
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

/// What a connection in memory holds on its way.
const PIPE_BYTES: usize = 256 << 10;
/// As over the network: a statement's page comes in one piece.
const WINDOW_BYTES: u32 = 4 << 20;
/// How long a page waits for its answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// What was put together so lately is shown again: many may watch.
const REPORT_TTL: Duration = Duration::from_millis(300);
/// How long the directory may take to say what is under way.
const PLAN_TIMEOUT: Duration = Duration::from_secs(1);

/// Which of the node's addresses a browser called.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ListenerKind {
    /// The clients': the connection may say who it is.
    Clients {
        /// Whether by TLS.
        is_secure: bool,
    },
    /// The browsers' own, on loopback: only a link or a token says who it is.
    Browsers,
}

/// See the module.
pub(crate) struct NodeHost {
    context: Arc<NodeContext>,
    /// What clients call, with the check of who may.
    services: Router,
    listener_kind: ListenerKind,
    cached_report: Mutex<Option<(Instant, ClusterReport)>>,
}

impl NodeHost {
    pub(crate) fn new(context: Arc<NodeContext>, services: Router, listener_kind: ListenerKind) -> Self {
        Self { context, services, listener_kind, cached_report: Mutex::default() }
    }

    /// By what a connection to the services says who is there.
    fn credentials_for(&self, connection: &Extensions, proof: Credential<'_>) -> Result<(Peer, HeaderMap), String> {
        let peer = connection.get::<Peer>();
        let from = peer.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |peer| peer.from);
        let mut headers = HeaderMap::new();
        let credential = match (proof, self.listener_kind) {
            (Credential::Connection, ListenerKind::Clients { .. }) => {
                peer.map_or(PresentedCredential::NoCertificate, |peer| peer.credential.clone())
            }
            (Credential::Connection, ListenerKind::Browsers) => PresentedCredential::NoCertificate,
            (Credential::Token(token), _) => {
                let token = HeaderValue::from_str(&format!("Bearer {token}"));
                headers.insert(header::AUTHORIZATION, token.map_err(|_| "this is no token".to_owned())?);
                PresentedCredential::NoCertificate
            }
            (Credential::Link { principal, certificate }, _) => {
                let principal = (!principal.is_empty()).then(|| principal.parse::<Principal>()).transpose()?;
                PresentedCredential::Link(principal, certificate.map(CertificateId::from_text))
            }
        };
        Ok((Peer { from, credential }, headers))
    }

    /// A client of the services, as this person.
    fn client(&self, peer: Peer, headers: HeaderMap) -> Client {
        let services = self.services.clone();
        let connect = tower::service_fn(move |_address: Uri| {
            let (client, server) = tokio::io::duplex(PIPE_BYTES);
            tokio::spawn(serve(server, services.clone(), peer.clone(), headers.clone()));
            async move { Ok::<_, Infallible>(TokioIo::new(client)) }
        });
        let endpoint = Endpoint::from_static("http://console")
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES);
        let channel: Channel = endpoint.connect_with_connector_lazy(connect);
        Client::over(channel, ClientOptions { patience: REQUEST_TIMEOUT, attempt: REQUEST_TIMEOUT, security: None })
    }

    async fn collect_reports(&self) -> ClusterReport {
        let directory = self.context.router.directory();
        let requests = directory.nodes.iter().map(|(node, entry)| async move {
            (*node, self.context.router.report_of(fen_net::NodeId(*node), &entry.peer_address).await)
        });
        let deadline = Instant::now() + PLAN_TIMEOUT;
        let is_bootstrapped = directory.is_initialised();
        let plan = async {
            if !is_bootstrapped {
                return Vec::new();
            }
            let plan = tokio::time::timeout_at(deadline, self.context.plan(deadline)).await;
            plan.ok().and_then(Result::ok).map(|plan| plan.steps).unwrap_or_default()
        };
        let (results, plan, releases) = tokio::join!(join_all(requests), plan, self.context.releases());
        let (mut reports, mut statuses) = (Vec::new(), Vec::new());
        for (node, report) in results {
            statuses.push((node, status_from_report(node, &report)));
            if let Ok(Some(report)) = report {
                reports.push((node, report));
            }
        }
        let status = ClusterStatus { plan, releases, ..ClusterStatus::of(self.context.status(), statuses) };
        ClusterReport { standing: status, reports }
    }
}

/// A node of an earlier release answers, and makes no report.
fn status_from_report(node: u64, report: &Result<Option<NodeReport>, ServeError>) -> Result<NodeStatusResponse, String> {
    match report {
        Ok(Some(report)) => Ok((report.status.clone().unwrap_or_default(), report.health.clone())),
        Ok(None) => Ok((wire::StatusReply { node, ..wire::StatusReply::default() }, None)),
        Err(error) => Err(error.to_string()),
    }
}

/// Serves one connection in memory until its client is gone.
async fn serve(stream: DuplexStream, services: Router, peer: Peer, headers: HeaderMap) {
    let calls = service_fn(move |mut request: hyper::Request<Incoming>| {
        let mut services = services.clone();
        request.extensions_mut().insert(peer.clone());
        request.headers_mut().extend(headers.clone());
        async move { services.call(request).await }
    });
    let serving = hyper::server::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .serve_connection(TokioIo::new(stream), calls);
    // It ends when the page is made, in whatever order.
    let _result = serving.await;
}

impl Host for NodeHost {
    fn authenticate(&self, connection: &Extensions, proof: Credential<'_>) -> Result<User, String> {
        let (peer, headers) = self.credentials_for(connection, proof)?;
        let caller = authenticate(&self.context, Some(&peer), &headers).map_err(|rejection| rejection.reason)?;
        let directory = self.context.router.directory();
        let permissions = match (directory.access.mode(), &caller.principal) {
            // What is only watched is done, and so it is offered.
            (Mode::Open | Mode::Watched, _) => all_permissions(),
            (Mode::Closed, Some(principal)) => directory.access.permissions(principal),
            (Mode::Closed, None) => {
                return Err("nobody is named: use a certificate from `fen access issue`, a token, or a link"
                    .to_owned());
            }
        };
        let principal = caller.principal.as_ref().map(Principal::to_string).unwrap_or_default();
        let client = self.client(peer, headers);
        let ledger = Arc::new(Network::on(Handle::current(), client.clone()));
        Ok(User { principal, permissions, customers: Some(ledger.clone()), books: ledger, cluster: Some(client) })
    }

    fn is_secure(&self) -> bool {
        self.listener_kind == ListenerKind::Clients { is_secure: true }
    }

    fn accepts_tokens(&self) -> bool {
        self.context.access.accepts_tokens()
    }

    fn files_directory(&self) -> Option<PathBuf> {
        Some(self.context.files.clone())
    }

    fn refresh_keys<'a>(&'a self, token: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let verified = self.context.access.issuer().map(|issuer| issuer.principal(token));
            if verified == Some(Err(TokenError::UnknownKey)) {
                self.context.access.refresh_keys().await;
            }
        })
    }

    fn broadcast_login(&self, login: Login) -> BoxFuture<'_, ()> {
        self.context.access.audit_login(&login);
        Box::pin(self.context.broadcast_login(login))
    }

    fn find_login(&self, hash: String) -> BoxFuture<'_, Option<Login>> {
        Box::pin(self.context.find_login(hash))
    }

    fn cluster_report(&self) -> BoxFuture<'_, Option<ClusterReport>> {
        Box::pin(async {
            // Who asks meanwhile waits, and sees the same.
            let mut cache = self.cached_report.lock().await;
            match &*cache {
                Some((created_at, cached)) if created_at.elapsed() < REPORT_TTL => Some(cached.clone()),
                Some(_) | None => {
                    let report = self.collect_reports().await;
                    *cache = Some((Instant::now(), report.clone()));
                    Some(report)
                }
            }
        })
    }
}
