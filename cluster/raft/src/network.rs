//! The side of the replication that speaks: votes, entries, snapshots and hand-overs, each on its lane.

use crate::adapter::Snapshot;
use crate::codec::{self, BytesReader, Ink};
use crate::executor::Executor;
use crate::idle::Activity;
use crate::inbox;
use crate::machine::StateSnapshotContent;
use crate::tail::Tail;
use crate::words::{GroupId, LogPlace, Peer, Types, Vote};
use bytes::{Bytes, BytesMut};
use fen_net::{FrameBody, Kind, Lane, Link, LinkCall, Links, NetFault, NodeId};
use futures_util::{Stream, StreamExt, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
    RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, StreamAppendResult, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, OptionalSend};
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Frames of the replication.
pub(crate) mod kind {
    use fen_net::Kind;
    pub(crate) const APPEND: Kind = Kind(16);
    pub(crate) const VOTE: Kind = Kind(17);
    pub(crate) const PRE_VOTE: Kind = Kind(18);
    pub(crate) const TRANSFER: Kind = Kind(19);
    pub(crate) const STATE_SNAPSHOT_BEGIN: Kind = Kind(20);
    pub(crate) const STATE_SNAPSHOT_PIECE: Kind = Kind(21);
    pub(crate) const STATE_SNAPSHOT_END: Kind = Kind(22);
    pub(crate) const FORWARD: Kind = Kind(23);
    pub(crate) const STATE_SNAPSHOT_PARTS: Kind = Kind(24);
    pub(crate) const STATE_SNAPSHOT_LACKS: Kind = Kind(25);
    pub(crate) const STATE_SNAPSHOT_GOES_ON: Kind = Kind(26);
    /// Of protocol [`HEARTBEATS_SINCE`](super::HEARTBEATS_SINCE).
    pub(crate) const HEARTBEAT: Kind = Kind(27);
    /// Number 28, of protocol [`SINCE`](crate::idle::SINCE).
    pub(crate) const IDLE_GROUPS: Kind = crate::idle::KIND;
    /// Goes before a snapshot. An earlier release refuses it as unknown.
    pub(crate) const TERM_STARTS: Kind = Kind(29);
}

/// Since this protocol a heartbeat is one question with one answer. Before, it was a stream of entries without any, which costs both
/// sides tasks and queues, many times a second for each group.
const HEARTBEATS_SINCE: u16 = 4;
/// Requests under way to one follower before the first is answered.
const WINDOW_REQUESTS: usize = 16;
/// Without an answer for so long the peer counts as gone.
const PATIENCE: Duration = Duration::from_secs(2);
/// The receiver of a snapshot says at least so often that it goes on, or it is sent again.
const STATE_SNAPSHOT_PATIENCE: Duration = Duration::from_secs(10);
const STATE_SNAPSHOT_PIECE_BYTES: u64 = 1 << 20;
/// What a snapshot may consist of: as pages of 64 KiB it would be a TiB.
pub(crate) const STATE_SNAPSHOT_PARTS_MAX: usize = 1 << 24;
/// Parts that are named in one frame.
const PARTS_PER_FRAME: usize = 1 << 16;

/// Makes a group's way to each peer.
pub(crate) struct Network {
    pub(crate) group: GroupId,
    pub(crate) links: Links,
    pub(crate) executor: Executor,
    /// The group's log, which remembers what followers have acknowledged.
    pub(crate) tail: Arc<Tail>,
    pub(crate) activity: Activity,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Remote;

    async fn new_client(&mut self, target: u64, node: &Peer) -> Remote {
        self.remote(target, node, Lane::Append)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> Remote {
        Remote { only_beats: true, ..self.remote(target, node, Lane::Control) }
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Peer) -> Remote {
        self.remote(target, node, Lane::Snapshot)
    }
}

impl Network {
    fn remote(&self, target: u64, node: &Peer, lane: Lane) -> Remote {
        let link = |lane| self.links.link(NodeId(target), &node.address, lane);
        Remote {
            group: self.group,
            control: link(Lane::Control),
            lane: link(lane),
            only_beats: false,
            activity: self.activity.clone(),
            executor: self.executor.clone(),
            follower: Follower { node: target, term: self.tail.state().vote_term(), tail: self.tail.clone() },
        }
    }
}

/// Who is at the other end, and in which term of this node.
#[derive(Clone)]
struct Follower {
    node: u64,
    term: u64,
    tail: Arc<Tail>,
}

/// A group's way to one peer.
pub(crate) struct Remote {
    group: GroupId,
    control: Link,
    lane: Link,
    /// Whether all that it is given to send are heartbeats.
    only_beats: bool,
    activity: Activity,
    executor: Executor,
    follower: Follower,
}

type RemoteFault = RPCError<Types>;

fn fault(fault: &NetFault) -> RemoteFault {
    match fault {
        NetFault::Refused(reason) => RPCError::Network(NetworkError::new(&AnyError::error(reason))),
        NetFault::Unreachable { .. }
        | NetFault::Late { .. }
        | NetFault::Garbled(_)
        | NetFault::TooLarge { .. }
        | NetFault::Security(_)
        | NetFault::Io(_) => RPCError::Unreachable(Unreachable::new(&AnyError::error(fault))),
    }
}

fn unreadable(error: &io::Error) -> RemoteFault {
    RPCError::Network(NetworkError::new(error))
}

impl Remote {
    async fn ask(&self, what: Kind, body: FrameBody) -> Result<Bytes, RemoteFault> {
        self.control.call(what, self.group.0, body, PATIENCE).await.map_err(|reason| fault(&reason))
    }

    async fn beat(
        &self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<StreamAppendResult<Types>, RemoteFault> {
        let answer = self.ask(kind::HEARTBEAT, encoded(request, &self.follower.tail)).await?;
        codec::read_append_result(answer).map_err(|error| unreadable(&error))
    }
}

impl NetStreamAppend<Types> for Remote {
    /// Keeps up to [`WINDOW_REQUESTS`] under way; the peer answers in the order of the requests.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<StreamAppendResult<Types>, RemoteFault>>, RemoteFault>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        if self.only_beats && self.activity.is_quiet() {
            let reason = AnyError::error("no majority answers this leader, and it is quiet for a while");
            return Box::pin(async move { Err(RPCError::Unreachable(Unreachable::new(&reason))) });
        }
        if self.only_beats && self.control.protocol() >= HEARTBEATS_SINCE {
            let answers: BoxStream<'s, _> = Box::pin(input.then(|request| self.beat(request)));
            return Box::pin(async move { Ok(answers) });
        }
        let mut call = self.lane.open();
        call.announce_end();
        let (window, under_way) = mpsc::channel(WINDOW_REQUESTS);
        let pump = Pump::start(input, call.sender(), (self.group, self.follower.tail.clone()), window);
        let state = Some(Answers { call, under_way, follower: self.follower.clone(), _pump: pump });
        let answers: BoxStream<'s, _> = Box::pin(stream::unfold(state, |state| async move {
            let mut state = state?;
            let has_entries = state.under_way.recv().await?;
            let answer = state.next().await;
            // What it says to have without being sent any may lie in a snapshot, and not in its log.
            if let (Ok(Ok(Some(matching))), true) = (&answer, has_entries) {
                let Follower { node, term, tail } = &state.follower;
                tail.state().peers.acknowledged(*node, *term, LogPlace::of(*matching));
            }
            let goes_on = matches!(answer, Ok(Ok(_)));
            Some((answer, goes_on.then_some(state)))
        }));
        Box::pin(async move { Ok(answers) })
    }
}

/// A request as a follower gets it. It hears of no commit before this node's own disk has the entries: so it knows that they were there.
fn encoded(mut request: AppendEntriesRequest<Types>, tail: &Tail) -> FrameBody {
    let committed = request.leader_commit.map(LogPlace::of);
    request.leader_commit = committed.and_then(|place| tail.durable(place)).map(LogPlace::log_id);
    codec::append_request(&request)
}

struct Answers {
    call: LinkCall,
    /// Whether each request has entries.
    under_way: mpsc::Receiver<bool>,
    follower: Follower,
    _pump: Pump,
}

impl Answers {
    async fn next(&mut self) -> Result<StreamAppendResult<Types>, RemoteFault> {
        let late = NetFault::Late { milliseconds: 2_000 };
        let frame = match tokio::time::timeout(PATIENCE, self.call.next()).await {
            Ok(Ok(frame)) => frame,
            Ok(Err(reason)) => return Err(fault(&reason)),
            Err(_elapsed) => return Err(fault(&late)),
        };
        codec::read_append_result(frame.body.into_bytes()).map_err(|error| unreadable(&error))
    }
}

/// Sends requests as they come, while the answers are awaited elsewhere; ends with the exchange.
struct Pump(tokio::task::JoinHandle<()>);

impl Pump {
    fn start<S>(
        mut input: S,
        sender: fen_net::CallSender,
        (group, tail): (GroupId, Arc<Tail>),
        window: mpsc::Sender<bool>,
    ) -> Self
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        Self(tokio::spawn(async move {
            while let Some(request) = input.next().await {
                if window.send(!request.entries.is_empty()).await.is_err() {
                    return;
                }
                if sender.send(kind::APPEND, group.0, encoded(request, &tail)).await.is_err() {
                    return;
                }
            }
        }))
    }
}

impl Drop for Pump {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl NetVote<Types> for Remote {
    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RemoteFault> {
        let answer = self.ask(kind::VOTE, codec::vote_request(&request)).await?;
        let response = codec::read_vote_response(answer).map_err(|error| unreadable(&error))?;
        if response.vote_granted {
            let Follower { node, tail, .. } = &self.follower;
            tail.state().peers.voted(*node, request.vote.leader_id.term);
        }
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RemoteFault> {
        let answer = self.ask(kind::PRE_VOTE, codec::vote_request(&request)).await?;
        codec::read_vote_response(answer).map_err(|error| unreadable(&error))
    }
}

impl NetTransferLeader<Types> for Remote {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RemoteFault> {
        let answer = self.ask(kind::TRANSFER, codec::transfer_request(&request)).await?;
        let mut reader = BytesReader(answer);
        let read = |reader: &mut BytesReader| match reader.u8()? {
            0 => Ok(Ok(())),
            1 => {
                Ok(Err(TransferLeaderError::VoteChanged { expected: reader.vote()?, actual: reader.vote()? }))
            }
            2 => Ok(Err(TransferLeaderError::LogNotFlushed {
                expected: reader.maybe()?,
                actual: reader.maybe()?,
            })),
            _other => Err(codec::garbled("an unknown answer to a hand-over")),
        };
        read(&mut reader).map_err(|error| unreadable(&error))
    }
}

pub(crate) fn transfer_response(response: &TransferLeaderResponse<Types>) -> FrameBody {
    let mut ink = Ink::default();
    match response {
        Ok(()) => ink.u8(0),
        Err(TransferLeaderError::VoteChanged { expected, actual }) => ink.u8(1).vote(expected).vote(actual),
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            ink.u8(2).maybe(expected.as_ref()).maybe(actual.as_ref())
        }
    };
    FrameBody::from(ink.done())
}

impl NetSnapshot<Types> for Remote {
    type SnapshotData = Arc<dyn StateSnapshotContent>;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sending = self.send_state_snapshot(vote, snapshot);
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = sending => Ok(sent?),
        }
    }
}

impl Remote {
    /// Says where the terms of a snapshot began. A follower that stops at this refuses the snapshot, too.
    async fn tell_term_starts(&self, vote: &Vote, last: LogPlace) -> Result<(), RemoteFault> {
        let mut ink = Ink::default();
        self.follower.tail.state().term_starts(last).write(ink.vote(vote));
        match self.control.call(kind::TERM_STARTS, self.group.0, FrameBody::from(ink.done()), PATIENCE).await
        {
            Ok(_) | Err(NetFault::Refused(_)) => Ok(()),
            Err(reason) => Err(fault(&reason)),
        }
    }

    /// Names the snapshot's parts, hears which of them the follower lacks, and sends those.
    async fn send_state_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<SnapshotResponse<Types>, RemoteFault> {
        if let Some(last) = snapshot.meta.last_log_id {
            self.tell_term_starts(&vote, LogPlace::of(last)).await?;
        }
        let content = snapshot.snapshot;
        let listed = content.clone();
        let parts = self.executor.aside(move || listed.parts()).await.flatten();
        let parts = parts.map_err(|error| unreadable(&error))?;
        let mut call = self.lane.open();
        call.announce_end();
        let mut ink = Ink::default();
        ink.vote(&vote).maybe(snapshot.meta.last_log_id.as_ref());
        ink.stored_membership(&snapshot.meta.last_membership).u64(parts.len() as u64);
        let sender = call.sender();
        let send = async |what, body| sender.send(what, self.group.0, body).await;
        let naming = async {
            send(kind::STATE_SNAPSHOT_BEGIN, FrameBody::from(ink.done())).await?;
            for some in parts.chunks(PARTS_PER_FRAME) {
                send(kind::STATE_SNAPSHOT_PARTS, codec::parts(some)).await?;
            }
            Ok::<(), NetFault>(())
        };
        naming.await.map_err(|reason| fault(&reason))?;
        let lacks = state_snapshot_answer(&mut call, kind::STATE_SNAPSHOT_LACKS).await?;
        let lacks = codec::read_bits(&lacks, parts.len()).map_err(|error| unreadable(&error))?;
        let sending = async {
            for stretch in inbox::stretches(parts.iter().map(|part| part.bytes).zip(lacks)) {
                let mut offset = stretch.start;
                while offset < stretch.end {
                    let bytes = (stretch.end - offset).min(STATE_SNAPSHOT_PIECE_BYTES);
                    let piece = self.read_piece(content.clone(), offset, bytes).await?;
                    send(kind::STATE_SNAPSHOT_PIECE, piece).await.map_err(|reason| fault(&reason))?;
                    offset += bytes;
                }
            }
            send(kind::STATE_SNAPSHOT_END, FrameBody::EMPTY).await.map_err(|reason| fault(&reason))
        };
        // A follower without room says so long before the end.
        let answer = tokio::select! {
            biased;
            failed = call.next() => return Err(match failed {
                Err(reason) => fault(&reason),
                Ok(_early) => unreadable(&codec::garbled("an answer before its time")),
            }),
            sent = sending => {
                sent?;
                state_snapshot_answer(&mut call, kind::STATE_SNAPSHOT_END)
            }
        };
        let vote = BytesReader(answer.await?).vote().map_err(|error| unreadable(&error))?;
        Ok(SnapshotResponse::new(vote))
    }

    async fn read_piece(
        &self,
        content: Arc<dyn StateSnapshotContent>,
        offset: u64,
        bytes: u64,
    ) -> Result<FrameBody, RemoteFault> {
        let piece = move || {
            let mut piece = BytesMut::zeroed(usize::try_from(bytes).map_err(io::Error::other)?);
            content.read(offset, &mut piece).map(|()| piece.freeze())
        };
        let piece = self.executor.aside(piece).await.flatten().map_err(|error| unreadable(&error))?;
        let mut body = FrameBody::from(Ink::default().u64(offset).done());
        body.push(piece);
        Ok(body)
    }
}

/// The answer that is waited for, as long as the other side says that it goes on.
async fn state_snapshot_answer(call: &mut LinkCall, wanted: Kind) -> Result<Bytes, RemoteFault> {
    let late = NetFault::Late { milliseconds: 10_000 };
    loop {
        let frame =
            tokio::time::timeout(STATE_SNAPSHOT_PATIENCE, call.next()).await.map_err(|_| fault(&late))?;
        let frame = frame.map_err(|reason| fault(&reason))?;
        if frame.kind == wanted {
            return Ok(frame.body.into_bytes());
        }
        if frame.kind != kind::STATE_SNAPSHOT_GOES_ON {
            return Err(unreadable(&codec::garbled("an answer that was not asked for")));
        }
    }
}

impl NetBackoff<Types> for Remote {
    /// The links themselves back off from a peer that cannot be reached; this only spaces the attempts.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::from_millis(50))))
    }
}
