//! Outbound connections: one per peer and stream kind, established on demand and re-established after a
//! failure.
//!
//! This module never retries. When a connection breaks, every call in flight on it fails and the caller
//! decides what to do. While a peer is unreachable, calls to it fail immediately, except for one connection
//! attempt per backoff interval.

use crate::connection::{
    HANDSHAKE_TIMEOUT, QUEUE_FRAMES_MAX, handshake_timed_out, split_buffered, write_queued_frames,
};
use crate::frame::{self, Frame, FrameBody, FrameKind, StreamKind};
use crate::hello::{self, Hello};
use crate::transport::{BoxedStream, TcpTransport, Transport};
use crate::{
    ClusterId, HandshakeContext, NetError, NodeId, RemoteIdentity, SecurityMode, node_name, security,
};
use bytes::Bytes;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// Maximum number of responses buffered for one call. A peer that sends more than was requested is
/// disconnected.
const BUFFERED_RESPONSES_MAX: usize = 1_024;
const BACKOFF_INITIAL: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

type PendingCalls = Arc<Mutex<HashMap<u64, ResponseSender>>>;

/// The peer, its address and the kind of stream.
type LinkKey = (NodeId, String, StreamKind);

/// The channel that delivers a call's responses. A single response needs no queue, which is costly to allocate.
enum ResponseSender {
    Single(oneshot::Sender<Frame>),
    Stream(mpsc::Sender<Frame>),
}

/// Removes a call from the pending calls when it is dropped.
struct PendingCallGuard<'a> {
    pending_calls: &'a PendingCalls,
    call_id: u64,
}

impl Drop for PendingCallGuard<'_> {
    fn drop(&mut self) {
        self.pending_calls.lock().remove(&self.call_id);
    }
}

/// Converts a frame that reports a failure into an error.
fn failure_frame_to_error(frame: Frame) -> Result<Frame, NetError> {
    if frame.kind == FrameKind::OVERLOADED {
        return Err(NetError::Overloaded);
    }
    if frame.kind == FrameKind::FAILED {
        let reason = frame.body.into_bytes();
        return Err(NetError::Rejected(String::from_utf8_lossy(&reason).into_owned()));
    }
    Ok(frame)
}

#[derive(Debug, Error)]
#[error("the peer sent more responses than requested")]
struct TooManyResponses;

/// The pool of a node's outbound connections to its peers.
#[derive(Clone)]
pub struct LinkPool {
    cluster: ClusterId,
    local_node_id: NodeId,
    security: SecurityMode,
    transport: Arc<dyn Transport>,
    peer_versions: HandshakeContext,
    links: Arc<Mutex<HashMap<LinkKey, Link>>>,
}

impl LinkPool {
    /// Creates a pool that connects over TCP as node `local_id`.
    pub fn new(cluster: ClusterId, local_id: NodeId, security: SecurityMode) -> Self {
        Self::with_transport(Arc::new(TcpTransport), cluster, local_id, security)
    }

    /// Creates a pool that connects over the given transport.
    pub fn with_transport(
        transport: Arc<dyn Transport>,
        cluster: ClusterId,
        local_node_id: NodeId,
        security: SecurityMode,
    ) -> Self {
        let (peer_versions, links) = Default::default();
        Self { cluster, local_node_id, security, transport, peer_versions, links }
    }

    /// Returns a new pool that announces the given versions and identity. Existing connections are not
    /// carried over.
    #[must_use]
    pub fn with_handshake_context(&self, peer_versions: HandshakeContext) -> Self {
        Self { peer_versions, links: Arc::default(), ..self.clone() }
    }

    /// Returns the versions and identity that this node announces.
    pub fn handshake_context(&self) -> &HandshakeContext {
        &self.peer_versions
    }

    /// Returns the connection to a peer. It is established lazily, on the first send.
    pub fn link_to(&self, to: NodeId, address: &str, stream_kind: StreamKind) -> Link {
        let mut links = self.links.lock();
        let link = links.entry((to, address.to_owned(), stream_kind));
        link.or_insert_with(|| self.start_link(to, address, stream_kind, false)).clone()
    }

    /// Returns a dedicated connection to exactly this address, ignoring the node's address in the cluster
    /// directory.
    pub fn link_to_address(&self, to: NodeId, address: &str, stream_kind: StreamKind) -> Link {
        self.start_link(to, address, stream_kind, true)
    }

    fn start_link(
        &self,
        to: NodeId,
        address: &str,
        stream_kind: StreamKind,
        is_address_pinned: bool,
    ) -> Link {
        let (outgoing_frames, frames) = mpsc::channel(QUEUE_FRAMES_MAX);
        let (pending_calls, peer_address) = (PendingCalls::default(), Arc::<str>::from(address));
        let supported_versions = self.peer_versions.supported_versions();
        let dialler = Dialler {
            hello: Hello {
                cluster: self.cluster,
                from: self.local_node_id,
                to,
                stream_kind,
                supported_versions,
            },
            address: peer_address.clone(),
            is_address_pinned,
            security: self.security.clone(),
            transport: self.transport.clone(),
            peer_versions: self.peer_versions.clone(),
            pending_calls: pending_calls.clone(),
        };
        tokio::spawn(dialler.run(frames));
        Link { outgoing_frames, pending_calls, next_call_id: Arc::new(AtomicU64::new(1)), peer_address }
    }
}

/// An outbound connection to one peer for one stream kind, shared by all callers.
#[derive(Clone)]
pub struct Link {
    outgoing_frames: mpsc::Sender<Frame>,
    pending_calls: PendingCalls,
    next_call_id: Arc<AtomicU64>,
    peer_address: Arc<str>,
}

impl Link {
    /// Starts an exchange of frames under a new id.
    pub fn start_call(&self) -> LinkCall {
        let (sender, responses) = mpsc::channel(BUFFERED_RESPONSES_MAX);
        let call_id = self.register_call(ResponseSender::Stream(sender));
        LinkCall { link: self.clone(), call_id, responses, sends_end_frame_on_drop: false }
    }

    /// Adds a call to the pending calls and returns its new id.
    fn register_call(&self, sender: ResponseSender) -> u64 {
        let id = self.next_call_id.fetch_add(1, Ordering::Relaxed);
        self.pending_calls.lock().insert(id, sender);
        id
    }

    /// Sends one request and waits for one response.
    pub async fn call(
        &self,
        kind: FrameKind,
        raft_group_id: u32,
        body: FrameBody,
        timeout: Duration,
    ) -> Result<Bytes, NetError> {
        let (sender, response) = oneshot::channel();
        let id = self.register_call(ResponseSender::Single(sender));
        let _guard = PendingCallGuard { pending_calls: &self.pending_calls, call_id: id };
        let exchange = async {
            self.outgoing_frames
                .send(Frame { kind, raft_group_id, request_id: id, body })
                .await
                .map_err(|_| self.disconnected_error())?;
            failure_frame_to_error(response.await.map_err(|_| self.disconnected_error())?)
        };
        let timeout_error =
            NetError::Timeout { milliseconds: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX) };
        let response = tokio::time::timeout(timeout, exchange).await.map_err(|_| timeout_error)??;
        Ok(response.body.into_bytes())
    }

    fn disconnected_error(&self) -> NetError {
        NetError::Unreachable {
            peer: self.peer_address.to_string(),
            reason: "the connection is down".to_owned(),
        }
    }
}

/// An exchange of request and response frames in progress on a [`Link`], under one call id.
pub struct LinkCall {
    link: Link,
    call_id: u64,
    responses: mpsc::Receiver<Frame>,
    sends_end_frame_on_drop: bool,
}

impl LinkCall {
    /// Sends one frame; waits while the queue is full.
    pub async fn send(&self, kind: FrameKind, raft_group_id: u32, body: FrameBody) -> Result<(), NetError> {
        let frame = Frame { kind, raft_group_id, request_id: self.call_id, body };
        self.link.outgoing_frames.send(frame).await.map_err(|_| self.link.disconnected_error())
    }

    /// Receives the next response.
    pub async fn next(&mut self) -> Result<Frame, NetError> {
        failure_frame_to_error(self.responses.recv().await.ok_or_else(|| self.link.disconnected_error())?)
    }

    /// Arranges to notify the peer on drop that no more responses are needed. Use it for exchanges for which
    /// the peer holds state.
    pub fn send_end_on_drop(&mut self) {
        self.sends_end_frame_on_drop = true;
    }

    /// Returns a separate sender, so that one task can send while another receives.
    pub fn send_handle(&self) -> CallSender {
        CallSender { link: self.link.clone(), call_id: self.call_id }
    }
}

/// The sending half of a [`LinkCall`].
#[derive(Clone)]
pub struct CallSender {
    link: Link,
    call_id: u64,
}

impl CallSender {
    /// Sends one frame of the call, like [`LinkCall::send`]; waits while the queue is full.
    pub async fn send(&self, kind: FrameKind, raft_group_id: u32, body: FrameBody) -> Result<(), NetError> {
        let frame = Frame { kind, raft_group_id, request_id: self.call_id, body };
        self.link.outgoing_frames.send(frame).await.map_err(|_| self.link.disconnected_error())
    }
}

impl Drop for LinkCall {
    fn drop(&mut self) {
        self.link.pending_calls.lock().remove(&self.call_id);
        if self.sends_end_frame_on_drop {
            // If the queue is full, the end frame is dropped and the peer retains a little state until the
            // connection closes.
            let _lost = self.link.outgoing_frames.try_send(Frame {
                kind: FrameKind::END,
                raft_group_id: 0,
                request_id: self.call_id,
                body: FrameBody::EMPTY,
            });
        }
    }
}

struct Dialler {
    hello: Hello,
    address: Arc<str>,
    /// Whether to dial only `address`, ignoring the cluster directory.
    is_address_pinned: bool,
    security: SecurityMode,
    transport: Arc<dyn Transport>,
    peer_versions: HandshakeContext,
    pending_calls: PendingCalls,
}

impl Dialler {
    async fn run(self, mut frames: mpsc::Receiver<Frame>) {
        let mut backoff = BACKOFF_INITIAL;
        let mut not_before = Instant::now();
        while let Some(first) = frames.recv().await {
            if Instant::now() >= not_before {
                match self.connect_and_exchange_hellos().await {
                    Ok((pipe, peer)) => {
                        backoff = BACKOFF_INITIAL;
                        self.peer_versions.record_connect_result(self.hello.to, None);
                        let end_reason = tokio::select! {
                            end_reason = self.run_connection(pipe, first, &mut frames) => end_reason,
                            error = security::wait_for_revocation(peer.as_ref()) => error.to_string(),
                            error = self.peer_versions.wait_until_given_up(self.hello.to) => error.to_string(),
                        };
                        tracing::debug!(peer = %self.address, stream_kind = ?self.hello.stream_kind, end = end_reason, "connection ended");
                    }
                    Err(error) => {
                        self.record_error(&error);
                        backoff = (backoff * 2).min(BACKOFF_MAX);
                    }
                }
                not_before = Instant::now() + backoff;
            }
            // Fail all pending calls. Frames that are still queued were never sent.
            while frames.try_recv().is_ok() {}
            self.pending_calls.lock().clear();
        }
    }

    /// Records and logs a connection error. A peer being down is routine, but a rejection of this node is
    /// logged as a warning, once per reason.
    fn record_error(&self, error: &NetError) {
        let reason = error.to_string();
        // Deduplicate across all connections to this peer.
        let is_repeated = self.peer_versions.last_error(self.hello.to).as_deref() == Some(reason.as_str());
        self.peer_versions.record_connect_result(self.hello.to, Some(error));
        if matches!(error, NetError::Rejected(_)) && !is_repeated {
            tracing::warn!(peer = %self.address, %reason, "peer rejected this node");
        } else {
            tracing::debug!(peer = %self.address, stream_kind = ?self.hello.stream_kind, %reason, "cannot connect");
        }
    }

    async fn connect_and_exchange_hellos(&self) -> Result<(BoxedStream, Option<RemoteIdentity>), NetError> {
        let (mut pipe, peer) = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.open_stream())
            .await
            .map_err(handshake_timed_out)??;
        let handshake = hello::client_handshake(&mut pipe, self.hello, &self.peer_versions);
        let result = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await.map_err(handshake_timed_out)?;
        result.map_err(security::map_handshake_error)?;
        Ok((pipe, peer))
    }

    async fn open_stream(&self) -> Result<(BoxedStream, Option<RemoteIdentity>), NetError> {
        // The node's address may have changed since the group's membership was recorded.
        let current_address =
            if self.is_address_pinned { None } else { self.peer_versions.address_of(self.hello.to) };
        let stream = self.transport.dial(current_address.as_deref().unwrap_or(&self.address)).await?;
        match &self.security {
            SecurityMode::Plaintext => Ok((stream, None)),
            SecurityMode::MutualTls(credentials) => {
                let name = ServerName::try_from(node_name(self.hello.to))
                    .map_err(|error| NetError::SecurityCheckFailed(error.to_string()))?;
                let connected = credentials.connector().connect(name, stream).await;
                let tls = connected.map_err(|error| security::handshake_error("the peer", error))?;
                let peer = RemoteIdentity::new(credentials, tls.get_ref().1.peer_certificates());
                Ok((Box::new(tls), Some(peer)))
            }
        }
    }

    /// Runs the connection until the read or write half ends, and returns the reason.
    async fn run_connection(
        &self,
        pipe: BoxedStream,
        first: Frame,
        frames: &mut mpsc::Receiver<Frame>,
    ) -> String {
        let (mut read_half, write_half) = split_buffered(pipe);
        let write = write_queued_frames(write_half, self.hello.stream_kind, Some(first), frames);
        let read = async {
            loop {
                match frame::read(&mut read_half, self.hello.stream_kind).await {
                    Ok(Some(frame)) => {
                        if let Err(error) = self.deliver_response(frame) {
                            return error.to_string();
                        }
                    }
                    Ok(None) => return "closed by the peer".to_owned(),
                    Err(error) => return error.to_string(),
                }
            }
        };
        let failure_reason = tokio::select! {
            written = write => match written {
                Ok(()) => return "all senders were dropped".to_owned(),
                Err(error) => error.to_string(),
            },
            end_reason = read => end_reason,
        };
        self.peer_versions.record_disconnect(self.hello.to);
        failure_reason
    }

    fn deliver_response(&self, frame: Frame) -> Result<(), TooManyResponses> {
        let mut pending_calls = self.pending_calls.lock();
        let Some(ResponseSender::Stream(sender)) = pending_calls.get(&frame.request_id) else {
            if let Some(ResponseSender::Single(sender)) = pending_calls.remove(&frame.request_id) {
                drop(sender.send(frame));
            }
            return Ok(());
        };
        match sender.try_send(frame) {
            // A closed channel means that the caller timed out.
            Ok(()) | Err(mpsc::error::TrySendError::Closed(_)) => Ok(()),
            Err(mpsc::error::TrySendError::Full(_)) => Err(TooManyResponses),
        }
    }
}
