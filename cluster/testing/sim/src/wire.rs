//! The network of a simulated cluster: ordered byte streams, like TCP, that have latency, stall and break.
//!
//! As with TCP, nothing is reordered or duplicated within a connection; there is no ordering across
//! connections. A blocked direction holds in-flight data until it is unblocked (TCP retransmits) or the
//! connection is reset. A node that loses power notifies no peer; its peers' connections are reset when it
//! restarts. Corrupted bytes are delivered as they are: the framing layer must detect them.

use crate::rng::Rng;
use crate::trace::RunTrace;
use crate::traffic::{FrameCounter, PeerTraffic};
use bytes::{Buf, Bytes};
use fen_net::{Acceptor, BoxedStream, Transport, TransportFuture};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio::time::{Instant, Sleep};

/// Bytes in flight in one direction before the writer blocks.
const WINDOW_BYTES: usize = 1 << 20;
/// Interval between connection attempts while the route is blocked.
const REDIAL_INTERVAL: Duration = Duration::from_secs(1);

/// The current network conditions.
#[derive(Clone, Copy, Debug)]
pub struct NetworkConditions {
    /// Minimum one-way latency.
    pub delay_ms_min: u64,
    /// Maximum one-way latency.
    pub delay_ms_max: u64,
    /// Chunks per million that break the connection.
    pub resets_ppm: u64,
    /// Chunks per million that have a flipped bit.
    pub corruptions_ppm: u64,
}

impl NetworkConditions {
    /// Low latency and no faults.
    pub const HEALTHY: Self = Self { delay_ms_min: 0, delay_ms_max: 2, resets_ppm: 0, corruptions_ppm: 0 };
}

/// One direction of a connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Flow {
    /// From the node that opened it.
    Requests,
    /// To that node.
    Responses,
}

/// The simulated network. Clones share the same state.
#[derive(Clone)]
pub struct SimNetwork {
    shared_network_state: Arc<Mutex<NetworkState>>,
    trace: RunTrace,
}

struct NetworkState {
    rng: Rng,
    conditions: NetworkConditions,
    listeners: BTreeMap<SocketAddr, (u64, mpsc::UnboundedSender<BoxedStream>)>,
    /// The number of active blocks on each directed route.
    block_count_by_route: BTreeMap<(u64, u64), u64>,
    /// The held flows, by the node that opened the connection and the one that accepted it.
    held_flows: BTreeSet<([u64; 2], Flow)>,
    connections: Vec<Weak<Mutex<SimConnection>>>,
    /// The traffic that each node has sent.
    sent_traffic_by_node: BTreeMap<u64, PeerTraffic>,
}

/// Both directions between endpoints 0 and 1.
struct SimConnection {
    endpoint_node_ids: [u64; 2],
    pipes_by_direction: [PipeDirection; 2],
    /// Endpoints that have vanished without notifying the peer.
    has_endpoint_vanished: [bool; 2],
    is_reset: bool,
}

/// Data that endpoint `i` has written and the other has not yet read.
#[derive(Default)]
struct PipeDirection {
    queued_chunks: VecDeque<(Instant, Bytes)>,
    queued_bytes: usize,
    last_delivery_time: Option<Instant>,
    is_closed: bool,
    frame_counter: FrameCounter,
    reader_waker: Option<Waker>,
    writer_waker: Option<Waker>,
}

impl SimConnection {
    fn wake_both_directions(&mut self) {
        for direction in &mut self.pipes_by_direction {
            direction
                .reader_waker
                .take()
                .into_iter()
                .chain(direction.writer_waker.take())
                .for_each(Waker::wake);
        }
    }
}

fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SimNetwork {
    /// Creates a network with no nodes.
    pub fn new(seed: u64, trace: RunTrace) -> Self {
        let state = NetworkState {
            rng: Rng::new(seed, "network"),
            conditions: NetworkConditions::HEALTHY,
            listeners: BTreeMap::new(),
            block_count_by_route: BTreeMap::new(),
            held_flows: BTreeSet::new(),
            connections: Vec::new(),
            sent_traffic_by_node: BTreeMap::new(),
        };
        Self { shared_network_state: Arc::new(Mutex::new(state)), trace }
    }

    /// Returns one node's interface to the network.
    pub fn transport_for_node(&self, node: u64) -> Arc<dyn Transport> {
        Arc::new(NodeTransport { network: self.clone(), node })
    }

    /// Returns the traffic that each node has sent since the last call.
    pub fn take_traffic(&self) -> BTreeMap<u64, PeerTraffic> {
        std::mem::take(&mut lock_ignoring_poison(&self.shared_network_state).sent_traffic_by_node)
    }

    /// Changes the network conditions.
    pub fn set_conditions(&self, conditions: NetworkConditions) {
        lock_ignoring_poison(&self.shared_network_state).conditions = conditions;
    }

    /// Blocks each of the given directed routes.
    pub fn block_routes(&self, routes: &[(u64, u64)]) {
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        for route in routes {
            *state.block_count_by_route.entry(*route).or_default() += 1;
        }
    }

    /// Removes one [block](Self::block_routes) from each route. Overlapping blocks stay in effect.
    pub fn unblock_routes(&self, routes: &[(u64, u64)]) {
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        for route in routes {
            state.block_count_by_route.entry(*route).and_modify(|count| *count -= 1);
        }
        state.block_count_by_route.retain(|_, count| *count > 0);
        drop(state);
        self.wake_connections();
    }

    /// Removes all blocks.
    pub fn unblock_all(&self) {
        lock_ignoring_poison(&self.shared_network_state).block_count_by_route.clear();
        self.wake_connections();
    }

    /// Holds one flow of all connections that `from` opens to `to`. Those that `to` opens are not affected.
    pub fn hold(&self, from: u64, to: u64, flow: Flow) {
        lock_ignoring_poison(&self.shared_network_state).held_flows.insert(([from, to], flow));
    }

    /// Delivers a [held](Self::hold) flow.
    pub fn release(&self, from: u64, to: u64, flow: Flow) {
        lock_ignoring_poison(&self.shared_network_state).held_flows.remove(&([from, to], flow));
        self.wake_connections();
    }

    /// Delivers all held flows.
    pub fn release_all(&self) {
        lock_ignoring_poison(&self.shared_network_state).held_flows.clear();
        self.wake_connections();
    }

    fn is_held(&self, nodes: [u64; 2], flow: Flow) -> bool {
        lock_ignoring_poison(&self.shared_network_state).held_flows.contains(&(nodes, flow))
    }

    fn wake_connections(&self) {
        for connection in self.live_connections() {
            lock_ignoring_poison(&connection).wake_both_directions();
        }
    }

    fn live_connections(&self) -> Vec<Arc<Mutex<SimConnection>>> {
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        state.connections.retain(|connection| connection.strong_count() > 0);
        state.connections.iter().filter_map(Weak::upgrade).collect()
    }

    /// Disconnects a node: its own endpoints fail immediately. Peers see a reset now or, after a power loss,
    /// when the node restarts.
    pub fn disconnect_node(&self, node: u64, sends_reset: bool) {
        lock_ignoring_poison(&self.shared_network_state).listeners.retain(|_, (owner, _)| *owner != node);
        for connection in self.live_connections() {
            let mut connection = lock_ignoring_poison(&connection);
            for end in 0..2 {
                if connection.endpoint_node_ids[end] == node {
                    connection.has_endpoint_vanished[end] = true;
                    connection.is_reset |= sends_reset;
                }
            }
            connection.wake_both_directions();
        }
    }

    /// Handles a node's restart by resetting the connections to its previous incarnation.
    pub fn reset_stale_connections(&self, node: u64) {
        for connection in self.live_connections() {
            let mut connection = lock_ignoring_poison(&connection);
            if (0..2)
                .any(|end| connection.endpoint_node_ids[end] == node && connection.has_endpoint_vanished[end])
            {
                connection.is_reset = true;
                connection.wake_both_directions();
            }
        }
    }

    fn is_reachable(&self, from: u64, to: u64) -> bool {
        !lock_ignoring_poison(&self.shared_network_state).block_count_by_route.contains_key(&(from, to))
    }

    fn random_delay(&self) -> Duration {
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        let conditions = state.conditions;
        state.rng.random_duration(conditions.delay_ms_min, conditions.delay_ms_max)
    }

    fn connect(&self, from: u64, to: SocketAddr) -> io::Result<BoxedStream> {
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        let (owner, listener_tx) =
            state.listeners.get(&to).cloned().ok_or(io::ErrorKind::ConnectionRefused)?;
        let connection = Arc::new(Mutex::new(SimConnection {
            endpoint_node_ids: [from, owner],
            pipes_by_direction: [PipeDirection::default(), PipeDirection::default()],
            has_endpoint_vanished: [false; 2],
            is_reset: false,
        }));
        state.connections.push(Arc::downgrade(&connection));
        let end = |endpoint_index| PipeEnd {
            network: self.clone(),
            connection: connection.clone(),
            endpoint_index,
            delivery_timer: None,
        };
        listener_tx.send(Box::new(end(1))).map_err(|_| io::ErrorKind::ConnectionRefused)?;
        Ok(Box::new(end(0)))
    }

    /// Sends one chunk. Returns its delay and the bytes that will arrive.
    fn send(&self, from: u64, to: u64, chunk: &[u8]) -> Option<(Duration, Bytes)> {
        self.trace.mix_into_hash(
            from << 56 | to << 48 | (chunk.len() as u64) << 32 | u64::from(crc32c::crc32c(chunk)),
        );
        let mut state = lock_ignoring_poison(&self.shared_network_state);
        let conditions = state.conditions;
        if state.rng.chance(conditions.resets_ppm) {
            return None;
        }
        let mut bytes = chunk.to_vec();
        if state.rng.chance(conditions.corruptions_ppm) {
            let index = state.rng.random_index(bytes.len());
            bytes[index] ^= 1 << state.rng.below(8);
            self.trace.record_coverage("corrupt byte sent");
        }
        Some((
            state.rng.random_duration(conditions.delay_ms_min, conditions.delay_ms_max),
            Bytes::from(bytes),
        ))
    }
}

struct NodeTransport {
    network: SimNetwork,
    node: u64,
}

impl Transport for NodeTransport {
    fn listen(&self, at: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>> {
        Box::pin(async move {
            let (listener_tx, incoming_connections) = mpsc::unbounded_channel();
            let mut state = lock_ignoring_poison(&self.network.shared_network_state);
            if state.listeners.contains_key(&at) {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            state.listeners.insert(at, (self.node, listener_tx));
            Ok(Box::new(NodeListener { address: at, incoming_connections }) as Box<dyn Acceptor>)
        })
    }

    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream> {
        Box::pin(async move {
            let to: SocketAddr = to.parse().map_err(|_| io::Error::other("no such host"))?;
            loop {
                tokio::time::sleep(self.network.random_delay()).await;
                let owner = lock_ignoring_poison(&self.network.shared_network_state)
                    .listeners
                    .get(&to)
                    .map(|(owner, _)| *owner);
                let owner = owner.ok_or(io::ErrorKind::ConnectionRefused)?;
                if self.network.is_reachable(self.node, owner) && self.network.is_reachable(owner, self.node)
                {
                    return self.network.connect(self.node, to);
                }
                tokio::time::sleep(REDIAL_INTERVAL).await;
            }
        })
    }
}

struct NodeListener {
    address: SocketAddr,
    incoming_connections: mpsc::UnboundedReceiver<BoxedStream>,
}

impl Acceptor for NodeListener {
    fn address(&self) -> SocketAddr {
        self.address
    }

    fn accept(&mut self) -> TransportFuture<'_, (BoxedStream, SocketAddr)> {
        Box::pin(async move {
            let pipe = self.incoming_connections.recv().await.ok_or(io::ErrorKind::NotConnected)?;
            Ok((pipe, self.address))
        })
    }
}

/// One endpoint of a connection.
struct PipeEnd {
    network: SimNetwork,
    connection: Arc<Mutex<SimConnection>>,
    endpoint_index: usize,
    delivery_timer: Option<Pin<Box<Sleep>>>,
}

impl SimConnection {
    fn check_not_reset(&self, end: usize) -> io::Result<()> {
        if self.is_reset || self.has_endpoint_vanished[end] {
            Err(io::ErrorKind::ConnectionReset.into())
        } else {
            Ok(())
        }
    }
}

impl AsyncRead for PipeEnd {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        loop {
            let mut connection = lock_ignoring_poison(&this.connection);
            connection.check_not_reset(this.endpoint_index)?;
            let (from, to) = (
                connection.endpoint_node_ids[1 - this.endpoint_index],
                connection.endpoint_node_ids[this.endpoint_index],
            );
            let flow = if this.endpoint_index == 0 { Flow::Responses } else { Flow::Requests };
            let is_stalled = connection.has_endpoint_vanished[1 - this.endpoint_index]
                || !this.network.is_reachable(from, to)
                || this.network.is_held(connection.endpoint_node_ids, flow);
            let direction = &mut connection.pipes_by_direction[1 - this.endpoint_index];
            direction.reader_waker = Some(context.waker().clone());
            if is_stalled {
                return Poll::Pending;
            }
            let Some((due, chunk)) = direction.queued_chunks.front_mut() else {
                return if direction.is_closed { Poll::Ready(Ok(())) } else { Poll::Pending };
            };
            if *due > Instant::now() {
                let due = *due;
                drop(connection);
                let sleep =
                    this.delivery_timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(due)));
                sleep.as_mut().reset(due);
                if sleep.as_mut().poll(context).is_pending() {
                    return Poll::Pending;
                }
                continue;
            }
            let bytes = chunk.len().min(buffer.remaining());
            buffer.put_slice(&chunk[..bytes]);
            chunk.advance(bytes);
            if chunk.is_empty() {
                direction.queued_chunks.pop_front();
            }
            direction.queued_bytes -= bytes;
            if let Some(writer) = direction.writer_waker.take() {
                writer.wake();
            }
            return Poll::Ready(Ok(()));
        }
    }
}

impl AsyncWrite for PipeEnd {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &[u8]) -> Poll<io::Result<usize>> {
        let mut connection = lock_ignoring_poison(&self.connection);
        connection.check_not_reset(self.endpoint_index)?;
        let (from, to) = (
            connection.endpoint_node_ids[self.endpoint_index],
            connection.endpoint_node_ids[1 - self.endpoint_index],
        );
        if connection.pipes_by_direction[self.endpoint_index].queued_bytes >= WINDOW_BYTES {
            connection.pipes_by_direction[self.endpoint_index].writer_waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        let chunk = &buffer[..buffer.len().min(WINDOW_BYTES)];
        connection.pipes_by_direction[self.endpoint_index].frame_counter.count_stream_bytes(
            chunk,
            lock_ignoring_poison(&self.network.shared_network_state)
                .sent_traffic_by_node
                .entry(from)
                .or_default(),
        );
        let Some((delay, chunk)) = self.network.send(from, to, chunk) else {
            self.network.trace.record_coverage("connection broken");
            connection.is_reset = true;
            connection.wake_both_directions();
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        };
        let written = chunk.len();
        let direction = &mut connection.pipes_by_direction[self.endpoint_index];
        let due = direction.last_delivery_time.unwrap_or_else(Instant::now).max(Instant::now() + delay);
        direction.last_delivery_time = Some(due);
        direction.queued_bytes += written;
        direction.queued_chunks.push_back((due, chunk));
        if let Some(reader) = direction.reader_waker.take() {
            reader.wake();
        }
        Poll::Ready(Ok(written))
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        close(&self.connection, self.endpoint_index);
        Poll::Ready(Ok(()))
    }
}

fn close(connection: &Mutex<SimConnection>, end: usize) {
    let mut connection = lock_ignoring_poison(connection);
    connection.pipes_by_direction[end].is_closed = true;
    connection.wake_both_directions();
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        close(&self.connection, self.endpoint_index);
        let mut connection = lock_ignoring_poison(&self.connection);
        // The writer sees a reset when its peer is gone, unless the peer vanished silently.
        if !connection.has_endpoint_vanished[self.endpoint_index] {
            let unread = !connection.pipes_by_direction[1 - self.endpoint_index].queued_chunks.is_empty();
            connection.is_reset |= unread;
            connection.wake_both_directions();
        }
    }
}
