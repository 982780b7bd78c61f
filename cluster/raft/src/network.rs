//! The sending side of replication: votes, entries, snapshots and leadership transfers, each on its own
//! stream.

mod append_stream;

use crate::adapter::RaftSnapshot;
use crate::codec::{self, BytesReader, BytesWriter};
use crate::commit_notices::DeferCommitNotificationFn;
use crate::executor::Executor;
use crate::idle::HeartbeatActivity;
use crate::inbox;
use crate::learner_pacing::{LastHeartbeat, LearnerPacing};
use crate::state_machine::StateSnapshotContent;
use crate::tail::SharedLogTail;
use crate::types::{GroupId, LogPosition, Peer, RaftTypes, Vote};
use bytes::{Bytes, BytesMut};
use fen_net::{FrameBody, FrameKind, Link, LinkCall, LinkPool, LogRateLimiter, NetError, NodeId, StreamKind};
use futures_util::{Stream, StreamExt};
use openraft::async_runtime::WatchReceiver;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
    RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{AnyError, OptionalSend, RaftMetrics};
use std::future::Future;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Frame kinds of the replication protocol.
pub(crate) mod kind {
    use fen_net::FrameKind;
    pub(crate) const APPEND: FrameKind = FrameKind(16);
    pub(crate) const VOTE: FrameKind = FrameKind(17);
    pub(crate) const PRE_VOTE: FrameKind = FrameKind(18);
    pub(crate) const TRANSFER_LEADER: FrameKind = FrameKind(19);
    pub(crate) const STATE_SNAPSHOT_BEGIN: FrameKind = FrameKind(20);
    pub(crate) const STATE_SNAPSHOT_CHUNK: FrameKind = FrameKind(21);
    pub(crate) const STATE_SNAPSHOT_END: FrameKind = FrameKind(22);
    pub(crate) const FORWARD: FrameKind = FrameKind(23);
    pub(crate) const STATE_SNAPSHOT_PARTS: FrameKind = FrameKind(24);
    pub(crate) const STATE_SNAPSHOT_MISSING: FrameKind = FrameKind(25);
    pub(crate) const STATE_SNAPSHOT_KEEPALIVE: FrameKind = FrameKind(26);
    /// A single request and response, because an append stream would cost both sides tasks and queues.
    pub(crate) const HEARTBEAT: FrameKind = FrameKind(27);
    /// Kind 28.
    pub(crate) const IDLE_HEARTBEAT: FrameKind = crate::idle::COALESCED_HEARTBEAT_KIND;
    /// Sent before a snapshot.
    pub(crate) const TERM_STARTS: FrameKind = FrameKind(29);
}

/// A peer that does not respond within this time is considered unreachable.
const RPC_TIMEOUT: Duration = Duration::from_secs(2);
/// The receiver of a snapshot must report progress at least this often, or the snapshot is sent again.
const STATE_SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);
const STATE_SNAPSHOT_CHUNK_BYTES: u64 = 1 << 20;
/// Maximum number of parts in a snapshot: 1 TiB with 64 KiB pages.
pub(crate) const STATE_SNAPSHOT_PARTS_MAX: usize = 1 << 24;
/// Number of snapshot parts listed in one frame.
const SNAPSHOT_PARTS_PER_FRAME: usize = 1 << 16;

/// Creates a group's client for each peer.
pub(crate) struct PeerClientFactory {
    pub(crate) group: GroupId,
    pub(crate) peer_connections: LinkPool,
    pub(crate) executor: Executor,
    /// The group's log, which records what followers have acknowledged.
    pub(crate) log_tail: Arc<SharedLogTail>,
    pub(crate) heartbeat_activity: HeartbeatActivity,
    pub(crate) can_defer_commit_notice: DeferCommitNotificationFn,
    pub(crate) metrics: MetricsSlot,
    pub(crate) learner_pacing: Option<LearnerPacing>,
}

/// The Raft library's view of the group. It is set once Raft has started.
pub(crate) type MetricsSlot = Arc<OnceLock<WatchReceiverOf<RaftTypes, RaftMetrics<RaftTypes>>>>;

impl RaftNetworkFactory<RaftTypes> for PeerClientFactory {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.create_peer_client(target, node, StreamKind::AppendEntries)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        PeerClient {
            sends_only_heartbeats: true,
            ..self.create_peer_client(target, node, StreamKind::Control)
        }
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.create_peer_client(target, node, StreamKind::Snapshot)
    }
}

impl PeerClientFactory {
    fn create_peer_client(&self, target: u64, node: &Peer, data_stream: StreamKind) -> PeerClient {
        let link = |stream| self.peer_connections.link_to(NodeId(target), &node.address, stream);
        PeerClient {
            group: self.group,
            control_link: link(StreamKind::Control),
            data_link: link(data_stream),
            sends_only_heartbeats: false,
            last_heartbeat: LastHeartbeat::default(),
            can_defer_commit_notice: self.can_defer_commit_notice,
            heartbeat_activity: self.heartbeat_activity.clone(),
            executor: self.executor.clone(),
            snapshot_error_log_limiter: LogRateLimiter::default(),
            follower: FollowerContext {
                node: target,
                leader_term: self.log_tail.lock_state().vote_term(),
                log_tail: self.log_tail.clone(),
                metrics: self.metrics.clone(),
                learner_pacing: self.learner_pacing.clone(),
            },
        }
    }
}

/// The remote node, and this node's term when the client was created.
struct FollowerContext {
    node: u64,
    leader_term: u64,
    log_tail: Arc<SharedLogTail>,
    metrics: MetricsSlot,
    learner_pacing: Option<LearnerPacing>,
}

impl FollowerContext {
    fn voters(&self) -> Option<Vec<u64>> {
        Some(self.metrics.get()?.borrow_watched().membership_config.voter_ids().collect())
    }

    /// Waits until the library can send an entry. The log has it earlier than the library's streams, and the metrics do not.
    async fn wait_for_entry(&self, index: u64) {
        let Some(mut metrics) = self.metrics.get().cloned() else { return std::future::pending().await };
        while metrics.borrow_and_update().last_log_index < Some(index) {
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns the group's pacing, if it has any and the remote node is a learner.
    fn pacing_if_learner(&self) -> Option<&LearnerPacing> {
        let pacing = self.learner_pacing.as_ref()?;
        self.voters().is_some_and(|voters| !voters.contains(&self.node)).then_some(pacing)
    }
}

/// A group's client for one peer.
pub(crate) struct PeerClient {
    group: GroupId,
    control_link: Link,
    data_link: Link,
    /// Whether this client sends only heartbeats.
    sends_only_heartbeats: bool,
    last_heartbeat: LastHeartbeat,
    can_defer_commit_notice: DeferCommitNotificationFn,
    heartbeat_activity: HeartbeatActivity,
    executor: Executor,
    snapshot_error_log_limiter: LogRateLimiter,
    follower: FollowerContext,
}

type RemoteError = RPCError<RaftTypes>;

fn net_to_rpc_error(error: &NetError) -> RemoteError {
    match error {
        NetError::Rejected(reason) => RPCError::Network(NetworkError::new(&AnyError::error(reason))),
        NetError::Unreachable { .. }
        | NetError::Overloaded
        | NetError::Timeout { .. }
        | NetError::MalformedFrame(_)
        | NetError::FrameTooLarge { .. }
        | NetError::SecurityCheckFailed(_)
        | NetError::Io(_) => RPCError::Unreachable(Unreachable::new(&AnyError::error(error))),
    }
}

fn io_to_rpc_error(error: &io::Error) -> RemoteError {
    RPCError::Network(NetworkError::new(error))
}

impl PeerClient {
    async fn call(&self, frame_kind: FrameKind, body: FrameBody) -> Result<Bytes, RemoteError> {
        self.control_link
            .call(frame_kind, self.group.0, body, RPC_TIMEOUT)
            .await
            .map_err(|reason| net_to_rpc_error(&reason))
    }

    async fn send_heartbeat(
        &self,
        request: AppendEntriesRequest<RaftTypes>,
    ) -> Result<AppendResult<RaftTypes>, RemoteError> {
        let pacing = self.follower.pacing_if_learner();
        if pacing.is_some_and(|pacing| pacing.can_omit_heartbeat(&self.last_heartbeat)) {
            // The library ignores a failed heartbeat. A success would count towards a quorum if the learner has just
            // become a voter.
            let reason = AnyError::error("heartbeat omitted: this learner has received one recently");
            return Err(RPCError::Unreachable(Unreachable::new(&reason)));
        }
        let request = with_durable_commit(request, &self.follower.log_tail);
        // A follower commits only entries that are known to match the leader's.
        let committed = request.leader_commit.map(|id| id.index).min(request.prev_log_id.map(|id| id.index));
        let response = self.call(kind::HEARTBEAT, codec::encode_append_request(&request)).await?;
        let result = codec::decode_append_result(response).map_err(|error| io_to_rpc_error(&error))?;
        self.last_heartbeat.record(committed.filter(|_| result.is_ok()));
        Ok(result)
    }
}

impl NetStreamAppend<RaftTypes> for PeerClient {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<RaftTypes>, RemoteError>>, RemoteError>>
    where
        S: Stream<Item = AppendEntriesRequest<RaftTypes>> + OptionalSend + Unpin + 'static,
    {
        if self.sends_only_heartbeats && self.heartbeat_activity.should_pause_heartbeats() {
            let reason =
                AnyError::error("this leader has lost its quorum and has temporarily paused heartbeats");
            return Box::pin(async move { Err(RPCError::Unreachable(Unreachable::new(&reason))) });
        }
        if self.sends_only_heartbeats {
            let responses: BoxStream<'s, _> = Box::pin(input.then(|request| self.send_heartbeat(request)));
            return Box::pin(async move { Ok(responses) });
        }
        let responses = append_stream::open(self, input);
        Box::pin(async move { Ok(responses) })
    }
}

/// Caps a request's commit index at what is durable on this node, so the follower knows that the leader's disk held
/// those entries.
fn with_durable_commit(
    mut request: AppendEntriesRequest<RaftTypes>,
    tail: &SharedLogTail,
) -> AppendEntriesRequest<RaftTypes> {
    let committed = request.leader_commit.map(LogPosition::from_log_id);
    request.leader_commit =
        committed.and_then(|position| tail.last_durable_through(position)).map(LogPosition::log_id);
    request
}

impl NetVote<RaftTypes> for PeerClient {
    async fn vote(
        &mut self,
        request: VoteRequest<RaftTypes>,
        _option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RemoteError> {
        let body = self.call(kind::VOTE, codec::encode_vote_request(&request)).await?;
        let response = codec::decode_vote_response(body).map_err(|error| io_to_rpc_error(&error))?;
        if response.vote_granted {
            let FollowerContext { node, log_tail, .. } = &self.follower;
            log_tail.lock_state().peer_log_progress.record_vote(*node, request.vote.leader_id.term);
        }
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<RaftTypes>,
        _option: RPCOption,
    ) -> Result<VoteResponse<RaftTypes>, RemoteError> {
        let response = self.call(kind::PRE_VOTE, codec::encode_vote_request(&request)).await?;
        codec::decode_vote_response(response).map_err(|error| io_to_rpc_error(&error))
    }
}

impl NetTransferLeader<RaftTypes> for PeerClient {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<RaftTypes>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<RaftTypes>, RemoteError> {
        let response =
            self.call(kind::TRANSFER_LEADER, codec::encode_transfer_leader_request(&request)).await?;
        let mut reader = BytesReader(response);
        let read = |reader: &mut BytesReader| match reader.u8()? {
            0 => Ok(Ok(())),
            1 => {
                Ok(Err(TransferLeaderError::VoteChanged { expected: reader.vote()?, actual: reader.vote()? }))
            }
            2 => Ok(Err(TransferLeaderError::LogNotFlushed {
                expected: reader.optional_log_id()?,
                actual: reader.optional_log_id()?,
            })),
            _other => Err(codec::malformed_message_error("unknown response to a leadership transfer")),
        };
        read(&mut reader).map_err(|error| io_to_rpc_error(&error))
    }
}

pub(crate) fn encode_transfer_leader_response(response: &TransferLeaderResponse<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter::default();
    match response {
        Ok(()) => writer.u8(0),
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            writer.u8(1).vote(expected).vote(actual)
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            writer.u8(2).optional_log_id(expected.as_ref()).optional_log_id(actual.as_ref())
        }
    };
    FrameBody::from(writer.finish())
}

impl NetSnapshot<RaftTypes> for PeerClient {
    type SnapshotData = Arc<dyn StateSnapshotContent>;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<RaftTypes>, StreamingError<RaftTypes>> {
        let sending = self.send_state_snapshot(vote, snapshot);
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sending => Ok(sent?),
        }
    }
}

impl PeerClient {
    /// Sends the first index of each term that the snapshot covers. A follower that halts on this message
    /// also rejects the snapshot.
    async fn send_term_starts(&self, vote: &Vote, last: LogPosition) -> Result<(), RemoteError> {
        let mut writer = BytesWriter::default();
        self.follower.log_tail.lock_state().term_starts(last).write(writer.vote(vote));
        match self
            .control_link
            .call(kind::TERM_STARTS, self.group.0, FrameBody::from(writer.finish()), RPC_TIMEOUT)
            .await
        {
            Ok(_) | Err(NetError::Rejected(_)) => Ok(()),
            Err(reason) => Err(net_to_rpc_error(&reason)),
        }
    }

    /// Lists the snapshot's parts, receives the set that the follower is missing, and sends those.
    async fn send_state_snapshot(
        &self,
        vote: Vote,
        snapshot: RaftSnapshot,
    ) -> Result<SnapshotResponse<RaftTypes>, RemoteError> {
        if let Some(last) = snapshot.meta.last_log_id {
            self.send_term_starts(&vote, LogPosition::from_log_id(last)).await?;
        }
        let content = snapshot.snapshot;
        let content_to_list = content.clone();
        let parts = self.executor.run_blocking(move || content_to_list.parts()).await.flatten();
        let parts = parts.map_err(|error| self.report_unreadable_snapshot(&error))?;
        let mut call = self.data_link.start_call();
        call.send_end_on_drop();
        let mut writer = BytesWriter::default();
        writer.vote(&vote).optional_log_id(snapshot.meta.last_log_id.as_ref());
        writer.stored_membership(&snapshot.meta.last_membership).u64(parts.len() as u64);
        let sender = call.send_handle();
        let send = async |frame_kind, body| sender.send(frame_kind, self.group.0, body).await;
        let send_part_list = async {
            send(kind::STATE_SNAPSHOT_BEGIN, FrameBody::from(writer.finish())).await?;
            for chunk in parts.chunks(SNAPSHOT_PARTS_PER_FRAME) {
                send(kind::STATE_SNAPSHOT_PARTS, codec::encode_snapshot_parts(chunk)).await?;
            }
            Ok::<(), NetError>(())
        };
        send_part_list.await.map_err(|reason| net_to_rpc_error(&reason))?;
        let missing = await_snapshot_response(&mut call, kind::STATE_SNAPSHOT_MISSING).await?;
        let missing = codec::decode_bitmap(&missing, parts.len()).map_err(|error| io_to_rpc_error(&error))?;
        let sending = async {
            for range in inbox::byte_ranges(parts.iter().map(|part| part.size_bytes).zip(missing)) {
                let mut offset = range.start;
                while offset < range.end {
                    let bytes = (range.end - offset).min(STATE_SNAPSHOT_CHUNK_BYTES);
                    let chunk = self.read_chunk(content.clone(), offset, bytes).await?;
                    send(kind::STATE_SNAPSHOT_CHUNK, chunk)
                        .await
                        .map_err(|reason| net_to_rpc_error(&reason))?;
                    offset += bytes;
                }
            }
            send(kind::STATE_SNAPSHOT_END, FrameBody::EMPTY).await.map_err(|reason| net_to_rpc_error(&reason))
        };
        // A follower that runs out of disk space reports it long before the transfer ends.
        let response = tokio::select! {
            biased;
            failed = call.next() => return Err(match failed {
                Err(reason) => net_to_rpc_error(&reason),
                Ok(_early) => io_to_rpc_error(&codec::malformed_message_error("response received before the snapshot was fully sent")),
            }),
            sent = sending => {
                sent?;
                await_snapshot_response(&mut call, kind::STATE_SNAPSHOT_END)
            }
        };
        let vote = BytesReader(response.await?).vote().map_err(|error| io_to_rpc_error(&error))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn read_chunk(
        &self,
        content: Arc<dyn StateSnapshotContent>,
        offset: u64,
        bytes: u64,
    ) -> Result<FrameBody, RemoteError> {
        let chunk = move || {
            let mut chunk = BytesMut::zeroed(usize::try_from(bytes).map_err(io::Error::other)?);
            content.read(offset, &mut chunk).map(|()| chunk.freeze())
        };
        let chunk = self.executor.run_blocking(chunk).await.flatten();
        let chunk = chunk.map_err(|error| self.report_unreadable_snapshot(&error))?;
        let mut body = FrameBody::from(BytesWriter::default().u64(offset).finish());
        body.push(chunk);
        Ok(body)
    }

    /// Logs an error of this node's own storage. Raft retries it like a network error, so the peer would seem to be at fault.
    fn report_unreadable_snapshot(&self, error: &io::Error) -> RemoteError {
        if let Some(times) = self.snapshot_error_log_limiter.record_occurrence(error.to_string()) {
            let (group, peer) = (self.group.0, self.follower.node);
            tracing::error!(group, peer, fault = %error, times, "cannot read the snapshot that a peer needs");
        }
        io_to_rpc_error(error)
    }
}

/// Waits for a response of the expected kind for as long as the receiver keeps reporting progress.
async fn await_snapshot_response(call: &mut LinkCall, expected: FrameKind) -> Result<Bytes, RemoteError> {
    let timeout_error = NetError::Timeout { milliseconds: 10_000 };
    loop {
        let frame = tokio::time::timeout(STATE_SNAPSHOT_TIMEOUT, call.next())
            .await
            .map_err(|_| net_to_rpc_error(&timeout_error))?;
        let frame = frame.map_err(|reason| net_to_rpc_error(&reason))?;
        if frame.kind == expected {
            return Ok(frame.body.into_bytes());
        }
        if frame.kind != kind::STATE_SNAPSHOT_KEEPALIVE {
            return Err(io_to_rpc_error(&codec::malformed_message_error(
                "unexpected response kind during a snapshot transfer",
            )));
        }
    }
}

impl NetBackoff<RaftTypes> for PeerClient {
    /// Links already back off from an unreachable peer; this only spaces out the retries.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::from_millis(50))))
    }
}
