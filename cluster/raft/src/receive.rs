//! The receiving side of replication: dispatches each frame to its group.

use crate::adapter::{RaftSnapshot, SnapshotMeta};
use crate::codec::{self, BytesReader, BytesWriter};
use crate::group::ReplicationGroup;
use crate::inbox::SnapshotInbox;
use crate::network::{self, kind};
use crate::peer_backlog::BacklogGuard;
use crate::replica::Replica;
use crate::state_machine::{StateMachine, StateMachineJob, StateSnapshotContent};
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, IdleGroup, LogPosition, RaftTypes, Vote};
use bytes::Bytes;
use fen_net::{Frame, FrameBody, FrameKind, Hello, NodeId, ResponseQueue, Session, SessionFactory};
use futures_util::{StreamExt, stream};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest, VoteResponse};
use parking_lot::RwLock;
use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};

/// Maximum number of queued requests per stream.
const STREAM_REQUESTS_MAX: usize = 32;
/// Maximum number of open streams, and of open snapshot transfers, per connection.
const OPEN_CALLS_MAX: usize = 256;
/// Maximum number of in-flight client requests forwarded by peers, without the slow ones.
const FORWARDED_REQUESTS_MAX: usize = 1_024;
/// The time after which a forwarded request is slow. It may be waiting for an unavailable shard, so it must not keep
/// requests for other shards from starting.
const SLOW_REQUEST_THRESHOLD: Duration = Duration::from_millis(100);
/// The memory for slow requests. Beyond it, they count towards [`FORWARDED_REQUESTS_MAX`].
const SLOW_REQUESTS_KIB_MAX: usize = 256 << 10;
/// The memory that a request is assumed to need in addition to its message.
const REQUEST_OVERHEAD_KIB: u32 = 8;
/// Maximum number of queued frames per incoming snapshot.
const STATE_SNAPSHOT_FRAMES_MAX: usize = 8;
/// How long the target of a leadership transfer waits for the rest of the leader's log.
const LEADER_TRANSFER_CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval between keepalives to the sender while a snapshot is being installed.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// The reason for rejecting a request to a replica that cannot respond.
const STALLED_REASON: &str = "this replica's disk is full or does not respond";

/// The error of a [`ForwardHandler`]. The peer receives its message.
pub type ForwardHandlerError = Box<dyn std::error::Error + Send + Sync>;

/// Handles client requests forwarded by peers.
pub trait ForwardHandler: Send + Sync + 'static {
    /// Returns the encoded response.
    fn serve(
        &self,
        group: GroupId,
        request: Bytes,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes, ForwardHandlerError>> + Send>>;
}

/// Forwards a client request to the leader of its group.
pub async fn forward_to_leader(
    link: &fen_net::Link,
    group: GroupId,
    request: Bytes,
    timeout: std::time::Duration,
) -> Result<Bytes, fen_net::NetError> {
    link.call(kind::FORWARD, group.0, FrameBody::from(request), timeout).await
}

/// Registry of a node's groups, used to route frames from peers.
#[derive(Clone)]
pub struct GroupRegistry {
    replicas: Arc<RwLock<HashMap<GroupId, Arc<Replica>>>>,
    forward_handler: Arc<dyn ForwardHandler>,
    forwarded_request_permits: Arc<Semaphore>,
    slow_request_memory_kib: Arc<Semaphore>,
    snapshot_inbox: SnapshotInbox,
}

impl GroupRegistry {
    /// Creates an empty registry. Snapshots from peers are received through `snapshot_inbox`.
    pub fn new(snapshot_inbox: SnapshotInbox, forward_handler: Arc<dyn ForwardHandler>) -> Self {
        Self {
            replicas: Arc::default(),
            forward_handler,
            forwarded_request_permits: Arc::new(Semaphore::new(FORWARDED_REQUESTS_MAX)),
            slow_request_memory_kib: Arc::new(Semaphore::new(SLOW_REQUESTS_KIB_MAX)),
            snapshot_inbox,
        }
    }

    /// Makes a group reachable by peers.
    pub fn add<M: StateMachine>(&self, group: ReplicationGroup<M>) {
        let mut replicas = self.replicas.write();
        replicas.insert(group.id(), Arc::new(group.into_replica()));
    }

    /// Makes a group unreachable by peers.
    pub fn remove(&self, group: GroupId) {
        self.replicas.write().remove(&group);
    }

    /// Handles a leader's combined heartbeat for its idle groups. Returns the groups in which it must contact
    /// the local replica directly.
    fn out_of_sync_groups(&self, leader: NodeId, message: Bytes) -> io::Result<Vec<GroupId>> {
        let idle = codec::decode_idle_groups(message)?;
        let replicas = self.replicas.read();
        let in_sync = |idle: &&IdleGroup| {
            replicas.get(&idle.group).is_some_and(|replica| replica.is_in_sync(leader, idle))
        };
        Ok(idle.iter().filter(|idle| !in_sync(idle)).map(|idle| idle.group).collect())
    }

    fn replica(&self, group: u32) -> Option<Arc<Replica>> {
        self.replicas.read().get(&GroupId(group)).cloned()
    }
}

impl SessionFactory for GroupRegistry {
    fn open(&self, hello: &Hello, response_queue: ResponseQueue) -> Box<dyn Session> {
        Box::new(PeerSession {
            group_registry: self.clone(),
            peer: hello.from,
            response_queue,
            append_streams: HashMap::new(),
            snapshot_streams: HashMap::new(),
        })
    }
}

/// The destination for responses to a request.
#[derive(Clone)]
struct ReplyTarget {
    response_queue: ResponseQueue,
    group: u32,
    request_id: u64,
}

impl ReplyTarget {
    async fn send(&self, frame_kind: FrameKind, body: FrameBody) -> bool {
        self.response_queue
            .send(Frame { kind: frame_kind, raft_group_id: self.group, request_id: self.request_id, body })
            .await
    }
    async fn send_failure(&self, reason: &str) {
        self.response_queue.send_failure(self.group, self.request_id, reason).await;
    }
}

/// The state of one peer connection.
struct PeerSession {
    group_registry: GroupRegistry,
    peer: NodeId,
    response_queue: ResponseQueue,
    append_streams: HashMap<u64, mpsc::Sender<AppendEntriesRequest<RaftTypes>>>,
    snapshot_streams: HashMap<u64, mpsc::Sender<(FrameKind, Bytes)>>,
}

impl Session for PeerSession {
    fn receive<'a>(&'a mut self, frame: Frame) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(async move {
            let reply = ReplyTarget {
                response_queue: self.response_queue.clone(),
                group: frame.raft_group_id,
                request_id: frame.request_id,
            };
            if let Err(error) = self.handle_frame(frame, reply.clone()).await {
                reply.send_failure(&error.to_string()).await;
            }
        })
    }
}

impl PeerSession {
    async fn handle_frame(&mut self, frame: Frame, reply: ReplyTarget) -> io::Result<()> {
        let (frame_kind, group, message) = (frame.kind, frame.raft_group_id, frame.body.into_bytes());
        match frame_kind {
            FrameKind::END => {
                self.append_streams.remove(&reply.request_id);
                self.snapshot_streams.remove(&reply.request_id);
            }
            kind::FORWARD => self.serve_forwarded_request(GroupId(group), message, reply),
            kind::IDLE_HEARTBEAT => {
                let out_of_sync = self.group_registry.out_of_sync_groups(self.peer, message)?;
                reply.send(frame_kind, codec::encode_group_ids(&out_of_sync)).await;
            }
            kind::APPEND => self.append(self.replica(group)?, message, reply).await?,
            kind::STATE_SNAPSHOT_BEGIN => self.begin_state_snapshot(self.replica(group)?, message, reply)?,
            kind::STATE_SNAPSHOT_PARTS | kind::STATE_SNAPSHOT_CHUNK | kind::STATE_SNAPSHOT_END => {
                if let Some(frames) = self.snapshot_streams.get(&reply.request_id) {
                    // A failed transfer has already reported its error; frames that the leader sent before
                    // then are dropped.
                    let _dropped = frames.send((frame_kind, message)).await;
                }
            }
            // Never rejected for the backlog: it does not wait, and its sender ignores a rejection.
            kind::TERM_STARTS => {
                self.replica(group)?.record_term_starts(message)?;
                reply.send(frame_kind, FrameBody::EMPTY).await;
            }
            _request => {
                // Handled in a separate task: a vote waits for the disk and must not block other requests on
                // the connection.
                let replica = self.replica(group)?;
                let admission = replica.admit_request()?;
                tokio::spawn(async move {
                    let request = pin!(replica.handle_request(frame_kind, message));
                    let result = replica.stop_flag.unless_set(request).await.flatten();
                    drop(admission);
                    match result {
                        Ok(body) => drop(reply.send(frame_kind, body).await),
                        Err(error) => reply.send_failure(&error.to_string()).await,
                    }
                });
            }
        }
        Ok(())
    }

    fn replica(&self, group: u32) -> io::Result<Arc<Replica>> {
        let unknown =
            || io::Error::new(io::ErrorKind::NotFound, format!("group {group} is not on this node"));
        let replica = self.group_registry.replica(group).ok_or_else(unknown)?;
        // Requests to a stalled replica would pile up in memory with every retry.
        if *replica.disk_stalled.borrow() {
            return Err(io::Error::other(STALLED_REASON));
        }
        Ok(replica)
    }

    async fn append(&mut self, replica: Arc<Replica>, message: Bytes, reply: ReplyTarget) -> io::Result<()> {
        let request = codec::decode_append_request(message)?;
        replica.check_leader_log(&request)?;
        let id = reply.request_id;
        if !self.append_streams.contains_key(&id) {
            self.append_streams.retain(|_, requests| !requests.is_closed());
            if self.append_streams.len() >= OPEN_CALLS_MAX {
                return Err(io::Error::other("too many concurrent append streams"));
            }
            let (requests, queue) = mpsc::channel(STREAM_REQUESTS_MAX);
            self.append_streams.insert(id, requests);
            let admission = replica.leader_contact.backlog.admit_stream(&request);
            tokio::spawn(async move { replica.append(queue, reply, admission).await });
        }
        if let Some(requests) = self.append_streams.get(&id) {
            // If the stream has failed, requests that the leader already sent are dropped.
            let _dropped = requests.send(request).await;
        }
        Ok(())
    }

    fn begin_state_snapshot(
        &mut self,
        replica: Arc<Replica>,
        header: Bytes,
        reply: ReplyTarget,
    ) -> io::Result<()> {
        self.snapshot_streams.retain(|_, frames| !frames.is_closed());
        if self.snapshot_streams.len() >= OPEN_CALLS_MAX {
            return Err(io::Error::other("too many concurrent snapshot transfers"));
        }
        let admission = replica.admit_request()?;
        let (frames, queue) = mpsc::channel(STATE_SNAPSHOT_FRAMES_MAX);
        self.snapshot_streams.insert(reply.request_id, frames);
        let inbox = self.group_registry.snapshot_inbox.clone();
        tokio::spawn(async move {
            let result = SnapshotReceiver { replica, inbox, reply_target: reply.clone(), frames: queue }
                .run(header)
                .await;
            drop(admission);
            if let Err(error) = result {
                reply.send_failure(&error.to_string()).await;
            }
        });
        Ok(())
    }

    fn serve_forwarded_request(&self, group: GroupId, message: Bytes, reply: ReplyTarget) {
        let Ok(mut permit) = self.group_registry.forwarded_request_permits.clone().try_acquire_owned() else {
            tokio::spawn(async move { reply.send(FrameKind::OVERLOADED, FrameBody::EMPTY).await });
            return;
        };
        let kib = u32::try_from(message.len() >> 10).unwrap_or(u32::MAX).saturating_add(REQUEST_OVERHEAD_KIB);
        let slow_request_memory = self.group_registry.slow_request_memory_kib.clone();
        let mut serving = self.group_registry.forward_handler.serve(group, message);
        tokio::spawn(async move {
            let result = match tokio::time::timeout(SLOW_REQUEST_THRESHOLD, &mut serving).await {
                Ok(result) => result,
                Err(_elapsed) => {
                    if let Ok(memory) = slow_request_memory.try_acquire_many_owned(kib) {
                        permit = memory;
                    }
                    serving.await
                }
            };
            match result {
                Ok(response) => drop(reply.send(kind::FORWARD, FrameBody::from(response)).await),
                Err(error) => reply.send_failure(&error.to_string()).await,
            }
            drop(permit);
        });
    }
}

/// An incoming snapshot transfer: receives the part list, then the missing parts, and installs the snapshot.
struct SnapshotReceiver {
    replica: Arc<Replica>,
    inbox: SnapshotInbox,
    reply_target: ReplyTarget,
    frames: mpsc::Receiver<(FrameKind, Bytes)>,
}

impl SnapshotReceiver {
    async fn run(mut self, header: Bytes) -> io::Result<()> {
        let mut header = BytesReader(header);
        let (vote, last_log_id) = (header.vote()?, header.optional_log_id()?);
        let (last_membership, count) = (header.stored_membership()?, header.u64()?);
        header.expect_end()?;
        let mut parts = Vec::new();
        while (parts.len() as u64) < count {
            match self.frames.recv().await {
                Some((kind::STATE_SNAPSHOT_PARTS, message)) => {
                    parts.extend(codec::decode_snapshot_parts(message)?);
                }
                Some(_other) => {
                    return Err(codec::malformed_message_error("snapshot part list is incomplete"));
                }
                None => return Ok(()),
            }
            if parts.len() > network::STATE_SNAPSHOT_PARTS_MAX {
                return Err(codec::malformed_message_error("snapshot has too many parts"));
            }
        }
        let (group, inbox) = (GroupId(self.reply_target.group), self.inbox.clone());
        let local_snapshot = self.replica.state_snapshot().await?;
        let mut incoming = self.with_keepalive(inbox.begin_receiving(group, parts, local_snapshot)).await?;
        self.reply_target
            .send(kind::STATE_SNAPSHOT_MISSING, codec::encode_bitmap(incoming.missing_parts()))
            .await;
        loop {
            match self.frames.recv().await {
                Some((kind::STATE_SNAPSHOT_CHUNK, message)) => {
                    let mut chunk = BytesReader(message);
                    let offset = chunk.u64()?;
                    let put = move || incoming.write_chunk(offset, chunk.0).map(|()| incoming);
                    incoming = inbox.executor().run_blocking(put).await.flatten()?;
                }
                Some((kind::STATE_SNAPSHOT_END, _)) => break,
                Some(_other) => {
                    return Err(codec::malformed_message_error(
                        "unexpected frame during a snapshot transfer",
                    ));
                }
                // The transfer was aborted; the parts received so far are retained.
                None => return Ok(()),
            }
        }
        let snapshot = RaftSnapshot {
            meta: SnapshotMeta { last_log_id, last_membership },
            snapshot: incoming.finish()?,
        };
        let vote = self.with_keepalive(self.replica.install_snapshot(vote, snapshot)).await?;
        inbox.clear(group).await?;
        self.reply_target
            .send(kind::STATE_SNAPSHOT_END, FrameBody::from(BytesWriter::default().vote(&vote).finish()))
            .await;
        Ok(())
    }

    /// Awaits potentially slow work, sending keepalives until it completes.
    async fn with_keepalive<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(KEEPALIVE_INTERVAL, &mut work).await {
                Ok(output) => return output,
                Err(_elapsed) => {
                    _ = self.reply_target.send(kind::STATE_SNAPSHOT_KEEPALIVE, FrameBody::EMPTY).await;
                }
            }
        }
    }
}

/// Handlers for requests from peers.
impl Replica {
    fn admit_request(&self) -> io::Result<BacklogGuard> {
        self.leader_contact.backlog.admit_request().ok_or_else(|| io::Error::other(STALLED_REASON))
    }

    /// Serves an append stream. Without an admission it drops repeated requests and lets the leader time out, because a
    /// rejection would make the leader send its whole window again at once.
    async fn append(
        &self,
        requests: mpsc::Receiver<AppendEntriesRequest<RaftTypes>>,
        reply: ReplyTarget,
        mut admission: Option<BacklogGuard>,
    ) {
        let is_admitted = admission.is_some();
        let state = (requests, self.stop_flag.clone(), self.leader_contact.backlog.clone());
        let input = stream::unfold(state, move |(mut requests, stop_flag, backlog)| async move {
            let mut request = requests.recv().await?;
            while !is_admitted && !backlog.record_if_new(&request) {
                request = requests.recv().await?;
            }
            if stop_flag.is_set() { None } else { Some((request, (requests, stop_flag, backlog))) }
        });
        let mut results = pin!(self.raft.stream_append(input));
        loop {
            let next = self.stop_flag.unless_set(results.next()).await;
            drop(admission.take());
            match next {
                Ok(None) => return,
                // The leader expects one response for each request, so it must open a new stream.
                Ok(Some(Ok(_))) if !is_admitted => return reply.send_failure(STALLED_REASON).await,
                Ok(Some(Ok(result))) => {
                    self.record_leader_contact(&result);
                    if !reply.send(kind::APPEND, codec::encode_append_result(&result)).await {
                        return;
                    }
                }
                Ok(Some(Err(fatal))) => return reply.send_failure(&fatal.to_string()).await,
                Err(stopped) => return reply.send_failure(&stopped.to_string()).await,
            }
        }
    }

    /// Records contact with a leader, unless this replica has seen a higher vote.
    fn record_leader_contact(&self, result: &AppendResult<RaftTypes>) {
        if !matches!(result, Err(AppendError::HigherVote(_))) {
            self.leader_contact.record_leader();
        }
    }

    /// Returns whether this replica is in sync with the leader of an idle group, and if so records the
    /// heartbeat.
    fn is_in_sync(&self, leader: NodeId, idle: &IdleGroup) -> bool {
        let is_in_sync =
            !*self.disk_stalled.borrow() && self.log.tail().lock_state().is_in_sync(leader.0, idle);
        is_in_sync && self.is_running() && self.leader_contact.record_idle_heartbeat()
    }

    /// Returns the rejection that the Raft library would send if it knew how recently an idle group's leader
    /// sent a heartbeat or received a response.
    fn vote_rejection(&self, request: &VoteRequest<RaftTypes>) -> Option<VoteResponse<RaftTypes>> {
        let has_leader = self.leader_contact.withholds_vote() || !self.heartbeat_activity.is_awake();
        let tail = self.log.tail();
        // Only the current leader can give up its lease.
        let vote =
            tail.vote().filter(|vote| has_leader && request.leadership_transfer_from != Some(*vote))?;
        Some(VoteResponse::new(vote, tail.purged_and_last_positions().1.map(LogPosition::log_id), false))
    }

    async fn handle_request(&self, frame_kind: FrameKind, message: Bytes) -> io::Result<FrameBody> {
        match frame_kind {
            kind::HEARTBEAT => {
                let request = codec::decode_append_request(message)?;
                if !request.entries.is_empty() {
                    return Err(codec::malformed_message_error("heartbeat contains entries"));
                }
                self.check_leader_log(&request)?;
                // Peers keep sending to a replica that has failed, and the Raft library would log an error each time.
                if self.raft.metrics().borrow_watched().running_state.is_err() {
                    return Err(io::Error::other("this replica has stopped"));
                }
                let result = self.raft.append_entries(request).await.map_err(io::Error::other)?;
                self.record_leader_contact(&result);
                Ok(codec::encode_append_result(&result))
            }
            kind::VOTE => {
                let request = codec::decode_vote_request(message)?;
                let response = match self.vote_rejection(&request) {
                    Some(vote_rejection) => vote_rejection,
                    None => self.raft.vote(request).await.map_err(io::Error::other)?,
                };
                Ok(codec::encode_vote_response(&response))
            }
            kind::PRE_VOTE => {
                let request = codec::decode_vote_request(message)?;
                let response = match self.vote_rejection(&request) {
                    Some(vote_rejection) => vote_rejection,
                    None => self.raft.pre_vote(request).await.map_err(io::Error::other)?,
                };
                Ok(codec::encode_vote_response(&response))
            }
            kind::TRANSFER_LEADER => {
                let request = codec::decode_transfer_leader_request(message)?;
                // The leader accepts no more writes, so giving up would leave the group to an election. The
                // library waits for the remaining entries only for one minimum election timeout.
                let deadline = tokio::time::Instant::now() + LEADER_TRANSFER_CATCH_UP_TIMEOUT;
                let response = loop {
                    let response = self.raft.handle_transfer_leader(request.clone()).await;
                    let is_behind = matches!(
                        response,
                        Ok(Err(openraft::raft::TransferLeaderError::LogNotFlushed { .. }))
                    );
                    if !is_behind || tokio::time::Instant::now() >= deadline {
                        break response;
                    }
                };
                Ok(network::encode_transfer_leader_response(&response.map_err(io::Error::other)?))
            }
            _unknown => Err(codec::malformed_message_error("unknown request kind")),
        }
    }

    /// Checks and records the first index of each term that the leader's snapshot covers.
    fn record_term_starts(&self, message: Bytes) -> io::Result<()> {
        let mut reader = BytesReader(message);
        let (vote, starts) = (reader.vote()?, TermStartIndexes::read(&mut reader)?);
        reader.expect_end()?;
        self.verify_leader_log(&vote, None, starts.positions())?;
        self.log.tail().lock_state().purged_term_starts.extend(starts.positions());
        Ok(())
    }

    /// Checks the leader's log against the locally committed entries. The Raft library assumes that they
    /// match and does not compare them.
    fn check_leader_log(&self, request: &AppendEntriesRequest<RaftTypes>) -> io::Result<()> {
        let log = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        self.verify_leader_log(&request.vote, request.leader_commit, log.map(LogPosition::from_log_id))?;
        // A leader announces a commit only once the entries are on its own disk.
        if let Some(committed) = request.leader_commit {
            self.log
                .tail()
                .lock_state()
                .peer_log_progress
                .record_leader_commit(request.vote.leader_id.voted_for, LogPosition::from_log_id(committed));
        }
        Ok(())
    }

    async fn install_snapshot(&self, vote: Vote, snapshot: RaftSnapshot) -> io::Result<Vote> {
        let last = snapshot.meta.last_log_id;
        self.verify_leader_log(&vote, last, last.map(LogPosition::from_log_id))?;
        let installation = pin!(self.raft.install_full_snapshot(vote, snapshot));
        let response = self.stop_flag.unless_set(installation).await?;
        Ok(response.map_err(io::Error::other)?.vote)
    }

    /// Returns the latest snapshot that this replica created or installed.
    async fn state_snapshot(&self) -> io::Result<Option<Arc<dyn StateSnapshotContent>>> {
        Ok(self
            .state_machine_handle
            .call(StateMachineJob::GetCurrentSnapshot)
            .await?
            .map(|state_snapshot| state_snapshot.content))
    }
}
