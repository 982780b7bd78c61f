//! The node's client listener, which serves gRPC, REST and the console on one address. Optional further
//! listeners serve the metrics endpoint, and the console for browsers without a certificate.
//!
//! With certificates, connections use mutual TLS. Without them, the listener binds to loopback only.

mod backlog_gate;
mod client_limits;
mod client_runtime;
mod connections;
mod cross_site;
mod grpc_health;
mod load_shedding;
mod overload;
mod request_ids;

use super::outcome::{UNKNOWN_CALL_LABEL, call_outcome_label};
use crate::console::{ListenerKind, NodeConsoleHost};
use crate::{Gateway, admission, call_operations, metrics_page, rest};
use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use client_limits::ClientLimiter;
use client_runtime::ClientRuntime;
use connections::{ClientListener, ClientTimeouts};
use cross_site::HostNames;
use fen_api::MESSAGE_BYTES_MAX;
use fen_api::wire::batches_server::BatchesServer;
use fen_api::wire::cluster_server::ClusterServer;
use fen_api::wire::history_server::HistoryServer;
use fen_api::wire::ledger_server::LedgerServer;
use fen_base::config::{ClientLimits, Config};
use fen_base::error::NodeError;
use fen_base::pause_detector::PauseDetector;
use fen_base::poll_tick::PollTick;
use fen_base::traces;
use fen_net::{ClientAcceptor, Credentials};
use fen_node::{NodeContext, readiness};
use grpc_health::HealthService;
use overload::OverloadControl;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::service::Routes;
use tonic_health::pb::health_server::HealthServer;
use tracing::Instrument as _;

/// How long clients have to disconnect when the node shuts down.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// The running listeners. Dropping this value closes them.
pub struct GatewayListener {
    /// The address on which clients connect.
    pub address: SocketAddr,
    shutdown_sender: watch::Sender<()>,
    tasks: Vec<JoinHandle<()>>,
    client_limiter: ClientLimiter,
    runtime: ClientRuntime,
}

impl GatewayListener {
    /// Applies new client limits.
    pub fn set_limits(&self, limits: &ClientLimits) {
        self.client_limiter.set_limits(limits);
    }

    /// Binds the listeners and starts serving.
    pub async fn open(
        config: &Config,
        gateway: Gateway,
        log_failure: watch::Receiver<Option<String>>,
        credentials: Option<Credentials>,
    ) -> Result<Self, NodeError> {
        metrics_page::install_metrics_recorder();
        let (shutdown_sender, shutdown) = watch::channel(());
        let listener = fen_net::bind_tcp_listener(config.client_address).await?;
        let address = listener.local_addr()?;
        // If tokens can identify the caller, a certificate is optional. `access` rejects callers that present
        // neither.
        let accepts_tokens = config.security.tokens.is_some();
        let client_auth =
            if accepts_tokens { fen_net::ClientAuth::Optional } else { fen_net::ClientAuth::Required };
        let tls_acceptor = credentials.map(|credentials| ClientAcceptor::new(credentials, client_auth));
        let names = HostNames::from_config(config);
        let ledger = LedgerServer::new(gateway.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX);
        let monitoring = MonitoringEndpoints { node_context: gateway.context(), log_failure };
        let batches = BatchesServer::new(gateway.clone()).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let history = HistoryServer::new(gateway.clone()).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let grpc = Routes::new(ledger).add_service(ClusterServer::new(gateway.clone()));
        let health_service = HealthServer::new(HealthService(gateway.context()));
        let grpc = grpc.add_service(batches).add_service(history).add_service(health_service);
        let grpc = add_grpc_reflection(grpc);
        let services = grpc
            .into_axum_router()
            .merge(rest::build_rest_router(gateway.clone()))
            .merge(monitoring.clone().into_router());
        let services = services.fallback(rest::handle_unknown_path);
        let services = services.layer(middleware::from_fn_with_state(gateway.clone(), admit_call));
        let console_routes = ConsoleRoutes {
            node_context: gateway.context(),
            api_router: services.clone(),
            allowed_host_names: names.clone(),
        };
        let is_secure = tls_acceptor.is_some();
        let host: Arc<dyn fen_console::Host> = Arc::new(NodeConsoleHost::new(
            gateway.context(),
            services.clone(),
            ListenerKind::ClientApi { is_secure },
        ));
        let router =
            services.merge(console_routes.router_for_listener(ListenerKind::ClientApi { is_secure }));
        let router = router.layer(middleware::from_fn_with_state((names.clone(), host), serve_client_call));
        let (limiter, timeouts) = (ClientLimiter::new(&config.client_limits), ClientTimeouts::default());
        let acceptor = ClientListener {
            listener,
            tls_acceptor,
            http_router: router,
            overload_control: Some(Arc::new(OverloadControl::new(gateway.clone()))),
            timeouts,
            client_limiter: limiter.clone(),
        };
        let retained_limiter = limiter.clone();
        let runtime = ClientRuntime::start()?;
        let mut tasks = vec![runtime.spawn(acceptor.serve(shutdown.clone()))];
        let poll_tick = gateway.router().clocks().poll_tick();
        tasks.push(tokio::spawn(detect_pauses(gateway.pause_detector.clone(), poll_tick, shutdown.clone())));
        let advertised = config.advertise.client.clone().unwrap_or_else(|| address.to_string());
        let mut console = format!("{}://{advertised}", if is_secure { "https" } else { "http" });
        if let Some(address) = config.client_limits.console_address {
            let listener = fen_net::bind_tcp_listener(address).await?;
            console = format!("http://{}", listener.local_addr()?);
            let acceptor = ClientListener {
                listener,
                tls_acceptor: None,
                http_router: console_routes.router_for_browsers(),
                overload_control: None,
                timeouts,
                client_limiter: limiter,
            };
            tasks.push(runtime.spawn(acceptor.serve(shutdown.clone())));
        }
        // A node opens its listeners only once.
        let _first = console_routes.node_context.console_url.set(console);
        if let Some(watch_address) = config.monitoring_address {
            let listener = fen_net::bind_tcp_listener(watch_address).await?;
            let shutdown_signal = wait_for_shutdown(shutdown);
            let router = monitoring
                .into_router()
                .layer(middleware::from_fn_with_state(names, cross_site::reject_cross_site_requests));
            tasks.push(tokio::spawn(async move {
                let router = axum::serve(listener, router).with_graceful_shutdown(shutdown_signal);
                if let Err(error) = router.await {
                    tracing::error!(%error, "metrics listener stopped");
                }
            }));
        }
        Ok(Self { address, shutdown_sender, tasks, client_limiter: retained_limiter, runtime })
    }

    /// Shuts down gracefully: new calls are not accepted, and in-flight calls are completed.
    pub async fn close(self) {
        drop(self.shutdown_sender);
        for task in self.tasks {
            let abort = task.abort_handle();
            // Disconnect clients that do not close in time.
            if tokio::time::timeout(SHUTDOWN_TIMEOUT, task).await.is_err() {
                abort.abort();
            }
        }
        self.runtime.shut_down().await;
    }
}

/// Builds the console's routes for the node's listeners.
struct ConsoleRoutes {
    node_context: Arc<NodeContext>,
    api_router: Router,
    allowed_host_names: Arc<HostNames>,
}

impl ConsoleRoutes {
    fn router_for_listener(&self, listener_kind: ListenerKind) -> Router {
        // Count the console's internal calls under their own names, in addition to its pages.
        let services = self.api_router.clone().layer(middleware::from_fn(record_call_metrics));
        let host = NodeConsoleHost::new(self.node_context.clone(), services, listener_kind);
        let router = fen_console::routes(Arc::new(host), self.node_context.console_logins.clone());
        router.route("/", get(redirect_to_console))
    }

    /// Returns routes for the console only, for a listener whose connections carry no identity.
    fn router_for_browsers(&self) -> Router {
        let origin_check = middleware::from_fn_with_state(
            self.allowed_host_names.clone(),
            cross_site::reject_cross_site_requests,
        );
        self.router_for_listener(ListenerKind::LoopbackConsole)
            .layer(origin_check)
            .layer(middleware::from_fn(record_call_metrics))
    }
}

/// Redirects browsers from the root path to the console. Other clients get a not-found error.
async fn redirect_to_console(headers: HeaderMap) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    if accept.is_some_and(|accept| accept.contains("text/html")) {
        return Redirect::to("/console/").into_response();
    }
    rest::handle_unknown_path(headers).await
}

/// Adds both versions of gRPC server reflection, so that generic tools can discover the services.
fn add_grpc_reflection(grpc: Routes) -> Routes {
    let builder = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(fen_api::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let expect_message = "the generated descriptors are valid";
    grpc.add_service(builder().build_v1().expect(expect_message))
        .add_service(builder().build_v1alpha().expect(expect_message))
}

/// The outer middleware of the client listener: records metrics, then applies cross-site protection. It also
/// attaches the console's host to the request, because REST workflows run through it. These steps share one
/// layer, because each layer clones and boxes all inner ones for every request.
async fn serve_client_call(
    State((names, host)): State<(Arc<HostNames>, Arc<dyn fen_console::Host>)>,
    mut request: Request,
    next: Next,
) -> Response {
    request.extensions_mut().insert(host);
    with_call_metrics(request, |request| cross_site::reject_cross_site_requests(State(names), request, next))
        .await
}

/// The inner middleware, which the console's internal calls pass too.
async fn admit_call(gateway: State<Gateway>, request: Request, next: Next) -> Response {
    if request.headers().contains_key(fen_api::REQUEST_ID_METADATA_KEY) {
        // Boxed so that the future of a payment stays small.
        return add_default_error_code(
            Box::pin(request_ids::serve_call_with_id(gateway, request, next)).await,
        );
    }
    add_default_error_code(admission::authorise_and_forward_call(gateway, request, next).await)
}

async fn record_call_metrics(request: Request, next: Next) -> Response {
    with_call_metrics(request, |request| next.run(request)).await
}

/// Counts each call by name and outcome. Names come from the served routes, so their cardinality is bounded.
async fn with_call_metrics<F: Future<Output = Response>>(
    request: Request,
    serve: impl FnOnce(Request) -> F,
) -> Response {
    let started = Instant::now();
    let (uri, route) = (request.uri().clone(), request.extensions().get::<MatchedPath>().cloned());
    let call =
        call_operations::call_label(uri.path(), route.as_ref().map(MatchedPath::as_str)).unwrap_or("other");
    let span = traces::client_call_span(call, request.headers());
    let response = serve(request).instrument(span.clone()).await;
    if response.extensions().get::<request_ids::IssuedIdMarker>().is_some() {
        // The client sends the call again, and that attempt is counted.
        return response;
    }
    let outcome = call_outcome_label(&response);
    traces::record_outcome(&span, outcome);
    metrics_page::record_completed_call(
        if outcome == UNKNOWN_CALL_LABEL { "other" } else { call },
        started,
        outcome,
    );
    response
}

/// Adds the code that its status implies to a gRPC error that has none.
fn add_default_error_code(mut response: Response) -> Response {
    let status =
        response.headers().get("grpc-status").map(|status| tonic::Code::from_bytes(status.as_bytes()));
    if let Some(status) = status.filter(|status| *status != tonic::Code::Ok)
        && !response.headers().contains_key(fen_api::ERROR_CODE_METADATA_KEY)
    {
        response.headers_mut().extend(fen_base::error::error_code_headers(
            fen_api::error::error_code_for_grpc_code(status),
            None,
        ));
    }
    response
}

/// Runs the pause detector until the listener is closed.
async fn detect_pauses(detector: PauseDetector, poll_tick: PollTick, shutdown: watch::Receiver<()>) {
    tokio::select! {
        () = detector.run(poll_tick) => {}
        () = wait_for_shutdown(shutdown) => {}
    }
}

/// Completes when the listener is closed. No value is ever sent on the channel.
async fn wait_for_shutdown(mut shutdown: watch::Receiver<()>) {
    let _closed = shutdown.changed().await;
}

/// The monitoring endpoints: metrics, liveness and readiness.
#[derive(Clone)]
struct MonitoringEndpoints {
    node_context: Arc<NodeContext>,
    log_failure: watch::Receiver<Option<String>>,
}

impl MonitoringEndpoints {
    fn into_router(self) -> Router {
        let metrics = async |State(this): State<Self>| {
            metrics_page::render_prometheus_metrics(&this.node_context).await
        };
        Router::new()
            .route("/metrics", get(metrics))
            .route("/healthz", get(async |State(this): State<Self>| this.liveness_response()))
            .route("/readyz", get(async |State(this): State<Self>| this.readiness_response().await))
            .with_state(self)
    }

    /// Reports liveness. A node that cannot write its log must be restarted.
    fn liveness_response(&self) -> Response {
        match &*self.log_failure.borrow() {
            None => "well\n".into_response(),
            Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response(),
        }
    }

    /// Reports whether the node should receive traffic.
    async fn readiness_response(&self) -> Response {
        let reasons = readiness::not_ready_reasons(&self.node_context).await;
        if reasons.is_empty() {
            return "ready\n".into_response();
        }
        (StatusCode::SERVICE_UNAVAILABLE, reasons.join("\n") + "\n").into_response()
    }
}
