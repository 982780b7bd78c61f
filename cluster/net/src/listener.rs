//! The server side: accepts connections, identifies the peers, and dispatches their frames in order.

use crate::connection::{
    HANDSHAKE_TIMEOUT, QUEUE_FRAMES_MAX, handshake_timed_out, split_buffered, write_queued_frames,
};
use crate::frame::{self, Frame, FrameBody, FrameKind, StreamKind};
use crate::hello::{self, Hello};
use crate::log_limiter::LogRateLimiter;
use crate::transport::{Acceptor, BoxedStream, TcpTransport, Transport};
use crate::{ClusterId, HandshakeContext, NetError, NodeId, RemoteIdentity, SecurityMode, security};
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, watch};

/// Maximum number of concurrent connections. Further ones are closed without being read.
const CONNECTIONS_MAX: usize = 1_024;

/// Creates a session for each connection.
pub trait SessionFactory: Send + Sync + 'static {
    /// Opens a session once a peer has sent its identity and the purpose of the connection.
    fn open(&self, hello: &Hello, outbox: ResponseQueue) -> Box<dyn Session>;
}

/// Handler for the frames of one connection.
pub trait Session: Send {
    /// Handles one frame. Frames arrive in order, and the next is read only after this call completes.
    fn receive<'a>(&'a mut self, frame: Frame) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>>;
}

/// Queue for response frames. Cheap to clone; unusable once the connection has closed.
#[derive(Clone)]
pub struct ResponseQueue {
    queue: mpsc::Sender<Frame>,
}

impl ResponseQueue {
    /// Sends one response frame. Returns `false` if the connection has closed.
    pub async fn send(&self, frame: Frame) -> bool {
        self.queue.send(frame).await.is_ok()
    }

    /// Responds to a request with the reason why it cannot be served.
    pub async fn send_failure(&self, raft_group_id: u32, request_id: u64, reason: &str) -> bool {
        self.send(Frame {
            kind: FrameKind::FAILED,
            raft_group_id,
            request_id,
            body: FrameBody::from(reason.as_bytes().to_vec()),
        })
        .await
    }
}

/// Handle that stops the listener and all its accepted connections when dropped.
pub struct ListenerHandle {
    _shutdown_on_drop: watch::Sender<()>,
    address: SocketAddr,
    rejected_connections: Arc<AtomicU64>,
}

impl ListenerHandle {
    /// Returns the bound address, including the assigned port if none was specified.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the number of connections rejected so far: unknown peers, malformed or truncated frames,
    /// incompatible versions.
    pub fn rejected_connections(&self) -> u64 {
        self.rejected_connections.load(Ordering::Relaxed)
    }
}

/// Listener for peer connections. See the module documentation.
pub struct PeerListener {
    acceptor: Box<dyn Acceptor>,
    local_cluster_and_node_id: (ClusterId, NodeId),
    security: SecurityMode,
    versions: HandshakeContext,
}

impl PeerListener {
    /// Binds a TCP listener. Plaintext is allowed on loopback only.
    pub async fn bind(
        address: SocketAddr,
        cluster: ClusterId,
        local: NodeId,
        security: SecurityMode,
    ) -> Result<Self, NetError> {
        Self::bind_with_transport(&TcpTransport, address, cluster, local, security).await
    }

    /// Binds a listener on the given transport.
    pub async fn bind_with_transport(
        wire: &dyn Transport,
        address: SocketAddr,
        cluster: ClusterId,
        local: NodeId,
        security: SecurityMode,
    ) -> Result<Self, NetError> {
        if matches!(security, SecurityMode::Plaintext) && !address.ip().is_loopback() {
            return Err(NetError::SecurityCheckFailed(format!(
                "cannot listen on {address} without TLS: plaintext is allowed on loopback only"
            )));
        }
        let acceptor = wire.listen(address).await?;
        Ok(Self {
            acceptor,
            local_cluster_and_node_id: (cluster, local),
            security,
            versions: HandshakeContext::default(),
        })
    }

    /// Sets the versions and identity that this node advertises.
    #[must_use]
    pub fn with_handshake_context(self, versions: HandshakeContext) -> Self {
        Self { versions, ..self }
    }

    /// Accepts connections until the returned handle is dropped.
    pub fn serve(self, sessions: Arc<dyn SessionFactory>) -> Result<ListenerHandle, NetError> {
        let (signal, stopped) = watch::channel(());
        let rejected_connections = Arc::new(AtomicU64::new(0));
        let handle = ListenerHandle {
            _shutdown_on_drop: signal,
            address: self.acceptor.address(),
            rejected_connections: rejected_connections.clone(),
        };
        tokio::spawn(self.run(sessions, stopped, rejected_connections));
        Ok(handle)
    }

    async fn run(
        mut self,
        sessions: Arc<dyn SessionFactory>,
        mut stopped: watch::Receiver<()>,
        rejected_connections: Arc<AtomicU64>,
    ) {
        let (permits, log_limiter) =
            (Arc::new(Semaphore::new(CONNECTIONS_MAX)), Arc::new(LogRateLimiter::default()));
        loop {
            let accepted = tokio::select! {
                _changed = stopped.changed() => return,
                accepted = self.acceptor.accept() => accepted,
            };
            // Either file descriptors ran out or a queued connection was reset. Neither is fatal.
            let Ok((stream, peer)) = accepted else {
                tokio::time::sleep(Duration::from_millis(10)).await;
                continue;
            };
            let Ok(permit) = permits.clone().try_acquire_owned() else {
                rejected_connections.fetch_add(1, Ordering::Relaxed);
                count_rejected_connection("too_many");
                continue;
            };
            let (local, security, versions) =
                (self.local_cluster_and_node_id, self.security.clone(), self.versions.clone());
            let (sessions, mut stopped, rejected_connections) =
                (sessions.clone(), stopped.clone(), rejected_connections.clone());
            let log_limiter = log_limiter.clone();
            tokio::spawn(async move {
                let result = tokio::select! {
                    _changed = stopped.changed() => Ok(()),
                    result = handle_connection(stream, local, security, &versions, &*sessions) => result,
                };
                if let Err(error) = result {
                    rejected_connections.fetch_add(1, Ordering::Relaxed);
                    count_rejected_connection(error.metric_label());
                    // Rate-limit the log: a rejected peer retries several times a second.
                    if let Some(occurrences) =
                        log_limiter.record_occurrence(format!("{}: {error}", peer.ip()))
                    {
                        tracing::warn!(%peer, fault = %error, times = occurrences, "peer connection rejected or aborted");
                    }
                }
                drop(permit);
            });
        }
    }
}

fn count_rejected_connection(reason: &'static str) {
    metrics::counter!("fen_connections_rejected_total", "door" => "peers", "reason" => reason).increment(1);
}

/// Serves one connection from the handshake until it closes.
async fn handle_connection(
    stream: BoxedStream,
    local: (ClusterId, NodeId),
    security: SecurityMode,
    versions: &HandshakeContext,
    sessions: &dyn SessionFactory,
) -> Result<(), NetError> {
    let handshake = async {
        let (mut connection, caller) = tls_handshake(stream, security).await?;
        let certificate = caller.as_ref().and_then(RemoteIdentity::certificate);
        let hello = hello::server_handshake(&mut connection, local, certificate, versions).await?;
        Ok::<_, NetError>((connection, caller, hello))
    };
    let (connection, caller, hello) =
        tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await.map_err(handshake_timed_out)??;
    let (queue, queued) = mpsc::channel(QUEUE_FRAMES_MAX);
    let mut session = sessions.open(&hello, ResponseQueue { queue });
    tokio::select! {
        result = exchange_frames(connection, hello.stream_kind, queued, &mut *session) => result,
        error = security::wait_for_revocation(caller.as_ref()) => Err(error),
        error = versions.wait_until_given_up(hello.from) => Err(error),
    }
}

async fn exchange_frames(
    connection: BoxedStream,
    stream_kind: StreamKind,
    mut queued: mpsc::Receiver<Frame>,
    session: &mut dyn Session,
) -> Result<(), NetError> {
    let (mut reader, writer) = split_buffered(connection);
    let read = async {
        while let Some(frame) = frame::read(&mut reader, stream_kind).await? {
            session.receive(frame).await;
        }
        Ok(())
    };
    tokio::select! { result = read => result, result = write_queued_frames(writer, stream_kind, None, &mut queued) => result }
}

/// Performs the TLS handshake, if TLS is enabled, and returns the stream and the peer's identity.
async fn tls_handshake(
    stream: BoxedStream,
    security: SecurityMode,
) -> Result<(BoxedStream, Option<RemoteIdentity>), NetError> {
    match security {
        SecurityMode::Plaintext => Ok((stream, None)),
        SecurityMode::MutualTls(credentials) => {
            let tls = credentials.peer_acceptor().accept(stream).await;
            let tls = tls.map_err(|error| security::handshake_error("the caller", error))?;
            let caller = RemoteIdentity::new(&credentials, tls.get_ref().1.peer_certificates());
            caller.certificate().ok_or(NetError::MalformedFrame("no certificate"))?;
            Ok((Box::new(tls), Some(caller)))
        }
    }
}
