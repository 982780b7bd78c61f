//! Accepts client connections and serves HTTP/2 or HTTP/1.1, with one task per connection.
//!
//! **Limits.** The number of connections and the concurrent calls per connection are bounded. A client is
//! disconnected if it does not present a certificate in time, sends nothing, or stalls in a request header. A
//! stall during a call is detected by pings or by the call's deadline. Connections that end abnormally are
//! counted by reason. Per-address limits are in `client_limits.rs`.

use super::client_limits::{ClientLimiter, ConnectionPermit, LimitedBody};
use super::overload::OverloadControl;
use crate::admission::{ClientPeer, PresentedCredential};
use crate::metrics_page;
use axum::Router;
use fen_net::{BoxedStream, ClientAcceptor, LogRateLimiter, NetError, RemoteIdentity};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::io::InspectReader;
use tonic::codegen::Service as _;

/// Maximum number of concurrent connections. Further ones are closed without being read.
const CLIENT_CONNECTIONS_MAX: usize = 4_096;
/// Maximum number of concurrent calls per connection. Further ones wait, even if these are all for an unavailable
/// shard. With 8,192, an overloaded leader needed twice the memory and completed fewer small calls.
const CALLS_PER_CONNECTION_MAX: u32 = 1_024;
/// Keep-alive ping interval for HTTP/2 clients.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// Length of the HTTP/2 connection preface. This many bytes identify the client's protocol.
const HTTP2_PREFACE_BYTES: usize = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".len();

/// Timeouts for clients.
#[derive(Clone, Copy)]
pub(super) struct ClientTimeouts {
    /// The timeout for the TLS handshake, and then again for sending the protocol preface.
    handshake: Duration,
    /// The timeout for a request header, and for idle time between HTTP/1.1 requests.
    header: Duration,
}

impl Default for ClientTimeouts {
    fn default() -> Self {
        Self { handshake: Duration::from_secs(5), header: Duration::from_secs(30) }
    }
}

impl ClientTimeouts {
    fn handshake_timeout_error(self) -> NetError {
        NetError::Timeout { milliseconds: u64::try_from(self.handshake.as_millis()).unwrap_or(u64::MAX) }
    }
}

/// The client listener. See the module documentation.
pub(super) struct ClientListener {
    pub(super) listener: TcpListener,
    pub(super) tls_acceptor: Option<ClientAcceptor>,
    pub(super) http_router: Router,
    pub(super) overload_control: Option<Arc<OverloadControl>>,
    pub(super) timeouts: ClientTimeouts,
    pub(super) client_limiter: ClientLimiter,
}

/// The state needed to serve one connection.
#[derive(Clone)]
struct ConnectionHandler {
    http_connection_builder: Arc<auto::Builder<TokioExecutor>>,
    tls_acceptor: Option<ClientAcceptor>,
    http_router: Router,
    overload_control: Option<Arc<OverloadControl>>,
    timeouts: ClientTimeouts,
    shutdown: watch::Receiver<()>,
}

impl ClientListener {
    /// Serves until shutdown is signalled, then lets in-flight calls complete.
    pub(super) async fn serve(self, mut shutdown: watch::Receiver<()>) {
        let Self { listener, tls_acceptor, http_router, overload_control, timeouts, client_limiter } = self;
        let http_connection_builder = Arc::new(http_connection_builder(timeouts));
        let handler = ConnectionHandler {
            http_connection_builder,
            tls_acceptor,
            http_router,
            overload_control,
            timeouts,
            shutdown: shutdown.clone(),
        };
        let (mut connections, log_limiter) = (JoinSet::new(), Arc::new(LogRateLimiter::default()));
        loop {
            let accepted = tokio::select! {
                _shutdown = shutdown.changed() => break,
                Some(_finished) = connections.join_next() => continue,
                accepted = listener.accept() => accepted,
            };
            // Either file descriptors ran out or a queued connection was reset. Neither is fatal.
            let Ok((stream, from)) = accepted else {
                tokio::time::sleep(Duration::from_millis(10)).await;
                continue;
            };
            if connections.len() >= CLIENT_CONNECTIONS_MAX {
                metrics_page::count_rejected_connection("too_many");
                continue;
            }
            let Some(permit) = client_limiter.admit_connection(from.ip()) else {
                metrics_page::count_rejected_connection("too_many_of_address");
                if let Some(occurrences) =
                    log_limiter.record_occurrence(format!("{} has too many connections", from.ip()))
                {
                    tracing::warn!(%from, times = occurrences, "client connection rejected: too many connections from this address \
                         (clients.connections_max)");
                }
                continue;
            };
            let (handler, log_limiter) = (handler.clone(), log_limiter.clone());
            connections.spawn(async move {
                if let Err(error) = handler.serve_connection(stream, from.ip(), Arc::new(permit)).await {
                    metrics_page::count_rejected_connection(error.metric_label());
                    let is_auth_failure =
                        matches!(error, NetError::SecurityCheckFailed(_) | NetError::Rejected(_));
                    let kind = || format!("{}: {error}", from.ip());
                    match is_auth_failure.then(kind).and_then(|kind| log_limiter.record_occurrence(kind)) {
                        Some(occurrences) => {
                            tracing::warn!(%from, fault = %error, times = occurrences, "client rejected");
                        }
                        None => {
                            tracing::debug!(%from, fault = %error, "client connection rejected or aborted");
                        }
                    }
                }
            });
        }
        drop(listener);
        while connections.join_next().await.is_some() {}
    }
}

fn http_connection_builder(timeouts: ClientTimeouts) -> auto::Builder<TokioExecutor> {
    let mut protocols = auto::Builder::new(TokioExecutor::new());
    protocols.http1().timer(TokioTimer::new()).header_read_timeout(timeouts.header);
    protocols
        .http2()
        .timer(TokioTimer::new())
        .initial_stream_window_size(4 << 20)
        .initial_connection_window_size(16 << 20)
        .max_concurrent_streams(CALLS_PER_CONNECTION_MAX)
        .keep_alive_interval(PING_INTERVAL);
    protocols
}

impl ConnectionHandler {
    /// Serves one client until it disconnects.
    async fn serve_connection(
        mut self,
        stream: TcpStream,
        remote_ip: IpAddr,
        permit: Arc<ConnectionPermit>,
    ) -> Result<(), NetError> {
        stream.set_nodelay(true)?;
        let (transport, client) = self.authenticate_client(Box::new(stream)).await?;
        let credential = client.as_ref().map_or(PresentedCredential::Plaintext, |client| {
            PresentedCredential::from_tls(client.certificate())
        });
        let peer = ClientPeer { remote_ip, credential };
        let bytes_read = Arc::new(AtomicUsize::new(0));
        let counter = bytes_read.clone();
        let io = TokioIo::new(InspectReader::new(transport, move |bytes| {
            counter.fetch_add(bytes.len(), Ordering::Relaxed);
        }));
        let (router, overload) = (self.http_router, self.overload_control);
        // Attach the peer's identity to every request.
        let service = service_fn(move |mut request: hyper::Request<Incoming>| {
            let (mut router, permit, overload) = (router.clone(), permit.clone(), overload.clone());
            request.extensions_mut().insert(peer.clone());
            async move {
                let request = request.map(|body| axum::body::Body::new(LimitedBody::new(body, permit)));
                let Some(overload) = overload else { return router.call(request).await };
                match overload.admit_request(request).await {
                    Ok((request, _in_flight)) => router.call(request).await,
                    Err(rejection) => Ok(rejection),
                }
            }
        });
        let serving = self.http_connection_builder.serve_connection(io, service);
        let (mut serving, mut handshake) = (pin!(serving), pin!(tokio::time::sleep(self.timeouts.handshake)));
        let mut revoked = pin!(async {
            match &client {
                Some(client) => client.wait_until_revoked().await,
                None => std::future::pending().await,
            }
        });
        let (mut has_preface, mut is_closing) = (false, false);
        loop {
            tokio::select! {
                served = serving.as_mut() => return served.map_err(|error| classify_connection_error(&*error, self.timeouts)),
                () = handshake.as_mut(), if !has_preface => {
                    has_preface = bytes_read.load(Ordering::Relaxed) >= HTTP2_PREFACE_BYTES;
                    if !has_preface {
                        return Err(self.timeouts.handshake_timeout_error());
                    }
                }
                error = revoked.as_mut() => return Err(error),
                _shutdown = self.shutdown.changed(), if !is_closing => {
                    is_closing = true;
                    serving.as_mut().graceful_shutdown();
                }
            }
        }
    }

    /// Authenticates a client and returns its stream and identity.
    async fn authenticate_client(
        &self,
        transport: BoxedStream,
    ) -> Result<(BoxedStream, Option<RemoteIdentity>), NetError> {
        let Some(acceptor) = &self.tls_acceptor else { return Ok((transport, None)) };
        let accepted = tokio::time::timeout(self.timeouts.handshake, acceptor.accept(transport)).await;
        let (transport, client) = accepted.map_err(|_elapsed| self.timeouts.handshake_timeout_error())??;
        Ok((transport, Some(client)))
    }
}

/// Classifies the error that ended a connection abnormally.
fn classify_connection_error(
    error: &(dyn std::error::Error + 'static),
    timeouts: ClientTimeouts,
) -> NetError {
    match error.downcast_ref::<hyper::Error>() {
        Some(error) if error.is_timeout() => timeouts.handshake_timeout_error(),
        Some(error) if error.is_parse() => NetError::MalformedFrame("no HTTP"),
        Some(_) | None => NetError::Io(io::Error::other(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{get, post};
    use fen_base::config::ClientLimits;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Sends only these bytes and returns everything received until the server disconnects.
    async fn send_raw_request(request: &[u8]) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let timeouts =
            ClientTimeouts { handshake: Duration::from_millis(100), header: Duration::from_millis(100) };
        let read_body = |body: axum::body::Body| async move {
            let read_body = axum::body::to_bytes(body, 1 << 20).await;
            read_body.map_or_else(|error| error.to_string(), |bytes| format!("{} bytes", bytes.len()))
        };
        let http_router =
            Router::new().route("/well", get(|| async { "well" })).route("/take", post(read_body));
        let client_limiter =
            ClientLimiter::new(&ClientLimits { request_timeout_seconds: 1, ..ClientLimits::default() });
        let (_shutdown_tx, shutdown) = watch::channel(());
        let serving = ClientListener {
            listener,
            tls_acceptor: None,
            http_router,
            overload_control: None,
            timeouts,
            client_limiter,
        }
        .serve(shutdown);
        let mut client = TcpStream::connect(address).await.unwrap();
        // Sent before the server starts its timeouts.
        client.write_all(request).await.unwrap();
        let mut received = Vec::new();
        let exchange = async {
            client.read_to_end(&mut received).await.unwrap();
        };
        tokio::select! { () = serving => panic!("the server stopped unexpectedly"), () = exchange => {} }
        String::from_utf8(received).unwrap()
    }

    #[tokio::test]
    async fn client_stalling_in_preface_or_header_is_disconnected() {
        for request in [&b""[..], b"P", b"PRI * HTTP/", b"GET /well HTTP/1.1\r\nhost: here and so on"] {
            assert_eq!(send_raw_request(request).await, "", "{}", request.escape_ascii());
        }
        assert!(send_raw_request(b"PRI * HTTP/2.0\r\n").await.starts_with("HTTP/1.1 400"));
        assert!(send_raw_request(b"GET /well HTTP/1.1\r\nhost: x\r\n\r\n").await.ends_with("well"));
    }

    #[tokio::test]
    async fn client_stalling_in_body_gets_error_and_is_disconnected() {
        let request = |body| format!("POST /take HTTP/1.1\r\nhost: x\r\ncontent-length: 5\r\n\r\n{body}");
        assert!(send_raw_request(request("whole").as_bytes()).await.ends_with("5 bytes"));
        let response = send_raw_request(request("hal").as_bytes()).await;
        assert!(response.contains("the request was not received within 1 s"), "{response}");
    }
}
