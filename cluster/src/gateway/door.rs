//! The node's door for clients: gRPC, REST and the console at one address, and, where it is asked for, a page for watchers and
//! the console for browsers without a certificate at others.
//!
//! With certificates both sides of a connection prove who they are. Without, the door is on loopback only.

mod browsers;
mod client_limits;
mod connections;
mod grpc_health;

use crate::config::{ClientLimits, Config};
use crate::fault::NodeFault;
use crate::gateway::console::{Entrance, NodeHost};
use crate::gateway::{Gateway, admission, metrics_page, rest};
use crate::node::{NodeContext, readiness};
use crate::traces;
use axum::Router;
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use browsers::HostNames;
use client_limits::Bounds;
use connections::{Callers, Patience};
use fen_api::MESSAGE_BYTES_MAX;
use fen_api::wire::batches_server::BatchesServer;
use fen_api::wire::cluster_server::ClusterServer;
use fen_api::wire::history_server::HistoryServer;
use fen_api::wire::ledger_server::LedgerServer;
use fen_net::{Credentials, Reception};
use grpc_health::HealthService;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::service::Routes;
use tonic_health::pb::health_server::HealthServer;
use tracing::Instrument as _;

/// How long clients may take to hang up when the node stops.
const CLOSING_PATIENCE: Duration = Duration::from_secs(2);

/// An open door. Dropped, it is closed.
pub(crate) struct Door {
    pub(crate) address: SocketAddr,
    closing: watch::Sender<()>,
    serving: Vec<JoinHandle<()>>,
    bounds: Bounds,
}

impl Door {
    /// Other limits for clients from now on.
    pub(crate) fn change(&self, limits: &ClientLimits) {
        self.bounds.change(limits);
    }

    /// Opens the door.
    pub(crate) async fn open(
        config: &Config,
        gateway: Gateway,
        failed: watch::Receiver<Option<String>>,
        credentials: Option<Credentials>,
    ) -> Result<Self, NodeFault> {
        metrics_page::begin();
        let (closing, closed) = watch::channel(());
        let listener = fen_net::listen_on(config.client_address).await?;
        let address = listener.local_addr()?;
        // Where tokens say who asks, a certificate need not; `access` lets nobody in who shows neither.
        let is_told = config.security.tokens.is_some();
        let certified = if is_told {
            fen_net::AdmittedCallers::CertifiedOrNot
        } else {
            fen_net::AdmittedCallers::Certified
        };
        let reception = credentials.map(|credentials| Reception::with(credentials, certified));
        let names = HostNames::of(config);
        let ledger = LedgerServer::new(gateway.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let watchers = Watchers { office: gateway.office(), failed };
        let batches = BatchesServer::new(gateway.clone()).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let history = HistoryServer::new(gateway.clone()).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let grpc = Routes::new(ledger).add_service(ClusterServer::new(gateway.clone()));
        let standing = HealthServer::new(HealthService(gateway.office()));
        let grpc = grpc.add_service(batches).add_service(history).add_service(standing);
        let grpc = add_reflection(grpc);
        let services =
            grpc.into_axum_router().merge(rest::routes(gateway.clone())).merge(watchers.clone().routes());
        let services = services.fallback(rest::unknown);
        let services = services.layer(middleware::from_fn_with_state(gateway.clone(), admission::admit));
        let consoles =
            Consoles { office: gateway.office(), services: services.clone(), names: names.clone() };
        let is_secure = reception.is_some();
        let pages = services.merge(consoles.at(Entrance::Clients { is_secure }));
        let own = middleware::from_fn_with_state(names.clone(), browsers::check);
        let pages = pages.layer(own).layer(middleware::from_fn(counted));
        let (bounds, patience) = (Bounds::new(&config.clients), Patience::default());
        let callers = Callers { listener, reception, pages, patience, bounds: bounds.clone() };
        let kept = bounds.clone();
        let mut serving = vec![tokio::spawn(callers.serve(closed.clone()))];
        let named = config.advertise.client.clone().unwrap_or_else(|| address.to_string());
        let mut console = format!("{}://{named}", if is_secure { "https" } else { "http" });
        if let Some(address) = config.clients.console_address {
            let listener = fen_net::listen_on(address).await?;
            console = format!("http://{}", listener.local_addr()?);
            let callers =
                Callers { listener, reception: None, pages: consoles.for_browsers(), patience, bounds };
            serving.push(tokio::spawn(callers.serve(closed.clone())));
        }
        // A node opens its door once.
        let _first = consoles.office.console.set(console);
        if let Some(watch_address) = config.watch_address {
            let listener = fen_net::listen_on(watch_address).await?;
            let until = ended(closed);
            let pages = watchers.routes().layer(middleware::from_fn_with_state(names, browsers::check));
            serving.push(tokio::spawn(async move {
                let pages = axum::serve(listener, pages).with_graceful_shutdown(until);
                if let Err(error) = pages.await {
                    tracing::error!(%error, "the watchers' door is closed");
                }
            }));
        }
        Ok(Self { address, closing, serving, bounds: kept })
    }

    /// Closes it: no new calls, those under way get their answers.
    pub(crate) async fn close(self) {
        drop(self.closing);
        for serving in self.serving {
            let abort = serving.abort_handle();
            // Clients that do not hang up are cut off.
            if tokio::time::timeout(CLOSING_PATIENCE, serving).await.is_err() {
                abort.abort();
            }
        }
    }
}

/// The console's pages at the node's addresses.
struct Consoles {
    office: Arc<NodeContext>,
    services: Router,
    names: Arc<HostNames>,
}

impl Consoles {
    fn at(&self, entrance: Entrance) -> Router {
        // What the console asks for is counted as what it is, beside its pages.
        let services = self.services.clone().layer(middleware::from_fn(counted));
        let host = NodeHost::new(self.office.clone(), services, entrance);
        let pages = fen_console::routes(Arc::new(host), self.office.logins.clone());
        pages.route("/", get(to_console))
    }

    /// Nothing but the console: there no connection says who it is.
    fn for_browsers(&self) -> Router {
        let own = middleware::from_fn_with_state(self.names.clone(), browsers::check);
        self.at(Entrance::Browsers).layer(own).layer(middleware::from_fn(counted))
    }
}

/// The root is the console's for people, and nothing for programs.
async fn to_console(headers: HeaderMap) -> Response {
    let wanted = headers.get(header::ACCEPT).and_then(|wanted| wanted.to_str().ok());
    if wanted.is_some_and(|wanted| wanted.contains("text/html")) {
        return Redirect::to("/console/").into_response();
    }
    rest::unknown(headers).await
}

/// Tells programs that know nothing of Fen which calls there are, in both versions of the protocol for it.
fn add_reflection(grpc: Routes) -> Routes {
    let told = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(fen_api::DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let is_read = "what was made from the protocol can be read";
    grpc.add_service(told().build_v1().expect(is_read)).add_service(told().build_v1alpha().expect(is_read))
}

/// Counts each call by its name and its end. Names come from what is served, so there are only so many.
async fn counted(request: Request, next: Next) -> Response {
    let begun = Instant::now();
    let path = request.uri().path();
    let of_grpc = path.strip_prefix("/fen.v1.").and_then(|rest| rest.split_once('/')).map(|(_, call)| call);
    let of_rest = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let call = of_grpc.or(of_rest).unwrap_or("other").to_owned();
    let span = traces::of_call(&call, request.headers());
    let response = next.run(request).instrument(span.clone()).await;
    let outcome = outcome(&response);
    traces::ended(&span, outcome);
    metrics_page::count_call(if outcome == UNKNOWN { "other".to_owned() } else { call }, begun, outcome);
    response
}

/// There is no such call.
const UNKNOWN: &str = "unknown";

/// How a call ended, in one word.
pub(crate) fn outcome(response: &Response) -> &'static str {
    let grpc = response.headers().get("grpc-status").and_then(|value| value.to_str().ok());
    match (grpc, response.status().as_u16()) {
        (Some("12"), _) | (None, 404 | 405) => UNKNOWN,
        (Some("0"), _) | (None, 200..300) => "answered",
        (Some("8"), _) | (None, 429) => "busy",
        (None, 503) if response.extensions().get::<rest::TurnedAway>().is_some() => "busy",
        (Some("14"), _) | (None, 500..) => "unavailable",
        _other => "refused",
    }
}

/// Ends when the door is closed: nothing is ever sent.
async fn ended(mut closed: watch::Receiver<()>) {
    let _ended = closed.changed().await;
}

/// What watchers see: figures, and whether the node is well.
#[derive(Clone)]
struct Watchers {
    office: Arc<NodeContext>,
    failed: watch::Receiver<Option<String>>,
}

impl Watchers {
    fn routes(self) -> Router {
        let (figures, health, readiness) = (self.clone(), self.clone(), self);
        Router::new()
            .route("/metrics", get(move || async move { metrics_page::text(&figures.office).await }))
            .route("/healthz", get(move || async move { health.health() }))
            .route("/readyz", get(move || async move { readiness.readiness().await }))
    }

    /// Whether the process can go on at all: a node whose log cannot be written has to be started again.
    fn health(&self) -> Response {
        match &*self.failed.borrow() {
            None => "well\n".into_response(),
            Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response(),
        }
    }

    /// Whether it should get traffic.
    async fn readiness(&self) -> Response {
        let reasons = readiness::not_ready(&self.office).await;
        if reasons.is_empty() {
            return "ready\n".into_response();
        }
        (StatusCode::SERVICE_UNAVAILABLE, reasons.join("\n") + "\n").into_response()
    }
}
