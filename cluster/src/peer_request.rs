//! What a gateway asks of the node that leads a shard, and what it hears, in bytes for the way between two nodes.
//!
//! `ask/reads.rs` has the questions that change nothing; the numbers here are of what nodes say to each other beside them.

mod reads;

pub use reads::ShardQuestion;

use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_api::wire;
use fen_net::NodeId;
use prost::Message;
use reads::{BY_NAME_SINCE, NAMED_QUERY_TAG};
use std::sync::Arc;

/// One question to one shard, or to the directory.
#[derive(Clone, PartialEq, Debug)]
pub enum PeerRequest {
    /// Put a command into the log; answered by what the book answered, packed.
    Submit(PackedCommand),
    /// One of the others, with who asks for it: for history. A release that does not know this never meets it, as callers are
    /// named from a later behaviour on.
    OnBehalfOf(CallerContext, Box<PeerRequest>),
    /// A change of the directory, for the directory's group only; answered by nothing, or by the reason of a refusal.
    Change(Bytes),
    /// An order to the registry of payment files, for the directory's group only; answered by a
    /// [`fen_book::batches::BatchReply`].
    Batch(Bytes),
    /// The files of the registry; of the directory's group too. Answered by [`wire::BatchList`].
    Batches(wire::BatchQuery),
    /// Standing instructions; of the directory's group too. Answered by [`wire::StandingList`].
    StandingInstructions(wire::StandingQuery),
    /// About what payers wrote, of the node itself, be it the leader or not; of the directory's group.
    Texts(TextsRequest),
    /// What the directory's leader is about to do; answered by [`wire::PlanReply`].
    Plan,
    /// Up to where the leader has applied, confirmed by a majority; answered by a little-endian `u64`.
    ReadIndex,
    /// Which versions the node knows, whether it leads or not; of the directory's group. Answered by [`wire::NodeRelease`].
    Release,
    /// How the node is and was, for the console, whether it leads or not; of the directory's group. Answered by
    /// [`fen_api::report::NodeReport`]. A node of an earlier release refuses it.
    Report,
    /// What the console of one node asks that of another, in JSON, of the node itself; see `node/consoles.rs`. A node of an earlier
    /// release refuses it.
    Console(Bytes),
    /// What a node asks another about its customer file, of the node itself; see `node/customers.rs`. A node of an earlier release refuses it.
    Customers(Bytes),
    /// Whether the node has the shard, whether it leads or not; answered by nothing.
    HostsShard,
    /// About the members of the group, for its leader.
    Membership(MembershipRequest),
    /// A batch with transfers that cross; see [`crate::shard::crossing::orders`]. Answered when all of them are decided.
    CrossShard(Bytes),
    /// A move for a snapshot of all shards, see `shard/snapshot.rs`; answered by nothing, by the directory's group with
    /// [`wire::BackupPiece`].
    Snapshot(wire::PictureRequest),
    /// Entries of a log that a standby site follows, see `shard/machine/followed.rs`; answered by the place in it that the shard has reached then,
    /// a little-endian `u64`, and where its feed ends.
    Follow(Bytes),
    /// A look into the books, by the leader once a majority has confirmed that it leads.
    Read(ShardQuestion),
    /// A look into the books as this member has them: their age in milliseconds as a little-endian `u64`, then
    /// the answer.
    StaleRead(ShardQuestion),
    /// The same, once this member has all that the leader had when it was asked; answered as [`Ask::Read`]. A node of an earlier
    /// release refuses it.
    FollowerRead(ShardQuestion),
}

/// What concerns payers' texts, which lie on every node.
#[derive(Clone, PartialEq, Debug)]
pub enum TextsRequest {
    /// Keeps a piece; answered by nothing.
    Store(wire::TextsPiece),
    /// Answered by [`wire::TextsPiece`].
    Read(wire::TextsQuery),
    /// Answered by [`wire::Ids`].
    List(wire::TextsQuery),
    /// Answered by nothing.
    Erase(wire::TextsQuery),
    /// What the node keeps and what was erased there, by the names of its files: those behind one, a line each, or nothing where the
    /// digest of all is this one. For a node that was away; one of an earlier release refuses it.
    Names(Digest, String),
}

/// A SHA-256.
pub type Digest = [u8; 32];

/// In whose name a peer asks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallerContext {
    /// As history names them.
    pub caller: Arc<str>,
    /// How many changes of grants the directory had where they were judged.
    pub grants_version: u32,
}

/// What concerns a group's members.
#[derive(Clone, PartialEq, Debug)]
pub enum MembershipRequest {
    /// How the group stands; answered by [`wire::GroupStatus`].
    Status,
    /// Adds a member without a vote, which catches up by and by.
    AddLearner(wire::Node),
    /// Makes these nodes, members all, the voters; others leave.
    SetVoters(wire::NodeIds),
    /// Hands the leadership over.
    TransferLeadership(wire::NodeIds),
    /// Lets go of members without a vote.
    RemoveLearners(wire::NodeIds),
}

/// The first byte of a near read; the read follows.
const STALE_READ_TAG: u8 = 32;
/// The first byte of a read of a member that has caught up; the read follows.
const FOLLOWER_READ_TAG: u8 = 37;
/// The first byte of entries that are followed.
const FOLLOW_TAG: u8 = 38;
/// The first byte of a question or an answer that bears a log time; the time and all the rest follow.
const LOG_TIME_TAG: u8 = 33;

fn put_time(bytes: &mut BytesMut, log_time: Option<u64>) {
    if let Some(time) = log_time {
        bytes.put_u8(LOG_TIME_TAG);
        bytes.put_u64_le(time);
    }
}

/// The log time that a question or an answer bears, if it does, and the rest.
pub(crate) fn take_time(mut bytes: Bytes) -> (Option<u64>, Bytes) {
    if bytes.first() != Some(&LOG_TIME_TAG) || bytes.len() < 9 {
        return (None, bytes);
    }
    bytes.advance(1);
    let time = bytes.get_u64_le();
    (Some(time), bytes)
}

/// Whether nodes that speak this protocol read a question that is written so.
pub(crate) fn is_decodable_by(protocol: u16, request: &[u8]) -> bool {
    protocol >= BY_NAME_SINCE || !matches!(request, [NAMED_QUERY_TAG, ..] | [STALE_READ_TAG | FOLLOWER_READ_TAG, NAMED_QUERY_TAG, ..])
}

impl PeerRequest {
    /// For the way to any node.
    pub fn encode(&self) -> Bytes {
        self.encode_for(0, None)
    }

    /// The same for a node that speaks this protocol, with the latest log time that the asker knows.
    pub(crate) fn encode_for(&self, protocol: u16, log_time: Option<u64>) -> Bytes {
        let mut bytes = BytesMut::new();
        put_time(&mut bytes, log_time);
        match self {
            Self::Submit(command) => {
                bytes.reserve(3 + command.body.len());
                bytes.put_u8(1);
                bytes.put_u16_le(command.kind);
                bytes.put_slice(&command.body);
            }
            Self::OnBehalfOf(CallerContext { caller, grants_version }, request) => {
                // Longer names are not written.
                let (length, request) = (u8::try_from(caller.len()).unwrap_or(0), request.encode());
                bytes.reserve(6 + caller.len() + request.len());
                bytes.put_u8(26);
                bytes.put_u32_le(*grants_version);
                bytes.put_u8(length);
                bytes.put_slice(&caller.as_bytes()[..usize::from(length)]);
                bytes.put_slice(&request);
            }
            Self::Change(change) => {
                bytes.put_u8(2);
                bytes.put_slice(change);
            }
            Self::Plan => bytes.put_u8(3),
            Self::ReadIndex => bytes.put_u8(4),
            Self::Membership(MembershipRequest::Status) => bytes.put_u8(5),
            Self::Membership(MembershipRequest::AddLearner(node)) => put(&mut bytes, 6, node),
            Self::Membership(MembershipRequest::SetVoters(nodes)) => put(&mut bytes, 7, nodes),
            Self::Membership(MembershipRequest::TransferLeadership(to)) => put(&mut bytes, 8, to),
            Self::Membership(MembershipRequest::RemoveLearners(nodes)) => put(&mut bytes, 9, nodes),
            Self::CrossShard(batch) => {
                bytes.reserve(1 + batch.len());
                bytes.put_u8(10);
                bytes.put_slice(batch);
            }
            Self::Batch(command) => {
                bytes.put_u8(20);
                bytes.put_slice(command);
            }
            Self::Batches(query) => put(&mut bytes, 21, query),
            Self::StandingInstructions(query) => put(&mut bytes, 22, query),
            Self::Snapshot(request) => put(&mut bytes, 23, request),
            Self::Release => bytes.put_u8(24),
            Self::Texts(TextsRequest::Store(chunk)) => put(&mut bytes, 27, chunk),
            Self::Texts(TextsRequest::Read(query)) => put(&mut bytes, 28, query),
            Self::Texts(TextsRequest::List(query)) => put(&mut bytes, 29, query),
            Self::Texts(TextsRequest::Erase(query)) => put(&mut bytes, 30, query),
            Self::Texts(TextsRequest::Names(digest, after)) => {
                bytes.put_u8(35);
                bytes.put_slice(digest);
                bytes.put_slice(after.as_bytes());
            }
            Self::HostsShard => bytes.put_u8(25),
            Self::Report => bytes.put_u8(31),
            Self::Console(request) => {
                bytes.put_u8(34);
                bytes.put_slice(request);
            }
            Self::Follow(entries) => {
                bytes.reserve(1 + entries.len());
                bytes.put_u8(FOLLOW_TAG);
                bytes.put_slice(entries);
            }
            Self::Customers(request) => {
                bytes.put_u8(40);
                bytes.put_slice(request);
            }
            Self::Read(read) => read.encode(protocol, &mut bytes),
            Self::StaleRead(read) => {
                bytes.put_u8(STALE_READ_TAG);
                read.encode(protocol, &mut bytes);
            }
            Self::FollowerRead(read) => {
                bytes.put_u8(FOLLOWER_READ_TAG);
                read.encode(protocol, &mut bytes);
            }
        }
        bytes.freeze()
    }

    /// From the way.
    pub fn decode(mut bytes: Bytes) -> Result<Self, String> {
        if bytes.is_empty() {
            return Err("an empty question".to_owned());
        }
        match bytes.get_u8() {
            1 if bytes.len() >= 2 => {
                let kind = bytes.get_u16_le();
                Ok(Self::Submit(PackedCommand { kind, body: bytes }))
            }
            2 => Ok(Self::Change(bytes)),
            3 => Ok(Self::Plan),
            4 => Ok(Self::ReadIndex),
            5 => Ok(Self::Membership(MembershipRequest::Status)),
            6 => decode_message(bytes).map(MembershipRequest::AddLearner).map(Self::Membership),
            7 => decode_message(bytes).map(MembershipRequest::SetVoters).map(Self::Membership),
            8 => decode_message(bytes).map(MembershipRequest::TransferLeadership).map(Self::Membership),
            9 => decode_message(bytes).map(MembershipRequest::RemoveLearners).map(Self::Membership),
            10 => Ok(Self::CrossShard(bytes)),
            20 => Ok(Self::Batch(bytes)),
            21 => decode_message(bytes).map(Self::Batches),
            22 => decode_message(bytes).map(Self::StandingInstructions),
            23 => decode_message(bytes).map(Self::Snapshot),
            24 => Ok(Self::Release),
            25 => Ok(Self::HostsShard),
            31 => Ok(Self::Report),
            FOLLOW_TAG => Ok(Self::Follow(bytes)),
            34 => Ok(Self::Console(bytes)),
            40 => Ok(Self::Customers(bytes)),
            26 if bytes.len() > 4 => {
                let grants_version = bytes.get_u32_le();
                let length = usize::from(bytes.get_u8());
                if bytes.len() <= length {
                    return Err("a question without its end".to_owned());
                }
                let caller = bytes.split_to(length);
                let caller = std::str::from_utf8(&caller).map_err(|error| error.to_string())?;
                let request = Self::decode(bytes)?;
                if matches!(request, Self::OnBehalfOf(..)) {
                    return Err("a question has one caller".to_owned());
                }
                Ok(Self::OnBehalfOf(CallerContext { caller: Arc::from(caller), grants_version }, Box::new(request)))
            }
            27 => decode_message(bytes).map(TextsRequest::Store).map(Self::Texts),
            28 => decode_message(bytes).map(TextsRequest::Read).map(Self::Texts),
            29 => decode_message(bytes).map(TextsRequest::List).map(Self::Texts),
            30 => decode_message(bytes).map(TextsRequest::Erase).map(Self::Texts),
            35 => {
                let (digest, after) = bytes.split_first_chunk().ok_or("a question without its digest")?;
                let after = std::str::from_utf8(after).map_err(|error| error.to_string())?;
                Ok(Self::Texts(TextsRequest::Names(*digest, after.to_owned())))
            }
            STALE_READ_TAG if !bytes.is_empty() => {
                let tag = bytes.get_u8();
                ShardQuestion::decode(tag, bytes).map(Self::StaleRead)
            }
            FOLLOWER_READ_TAG if !bytes.is_empty() => {
                let tag = bytes.get_u8();
                ShardQuestion::decode(tag, bytes).map(Self::FollowerRead)
            }
            tag => ShardQuestion::decode(tag, bytes).map(Self::Read),
        }
    }
}

fn put(bytes: &mut BytesMut, tag: u8, message: &impl Message) {
    bytes.put_u8(tag);
    message.encode(bytes).expect("a growing buffer has room");
}

/// A message from bytes.
pub fn decode_message<M: Message + Default>(bytes: Bytes) -> Result<M, String> {
    M::decode(bytes).map_err(|error| error.to_string())
}

/// An answer or its fault, for the way.
pub fn encode_response(response: &Result<Bytes, ServeError>) -> Bytes {
    encode_response_at(None, response)
}

/// The same with the latest log time that is known where it was given.
pub(crate) fn encode_response_at(log_time: Option<u64>, response: &Result<Bytes, ServeError>) -> Bytes {
    let mut bytes = BytesMut::new();
    put_time(&mut bytes, log_time);
    match response {
        Ok(response) => {
            bytes.reserve(1 + response.len());
            bytes.put_u8(0);
            bytes.put_slice(response);
        }
        Err(ServeError::NotLeader(leader)) => {
            bytes.put_u8(1);
            bytes.put_u64_le(leader.map_or(0, |node| node.0));
        }
        Err(ServeError::Busy) => bytes.put_u8(2),
        Err(ServeError::Rejected(reason)) => {
            bytes.put_u8(3);
            bytes.put_slice(reason.as_bytes());
        }
        // Only who bears a caller's name hears it, and knows it.
        Err(ServeError::Forbidden(reason)) => {
            bytes.put_u8(6);
            bytes.put_slice(reason.as_bytes());
        }
        Err(ServeError::Unavailable(reason)) => {
            bytes.put_u8(4);
            bytes.put_slice(reason.as_bytes());
        }
        Err(ServeError::DiskFull(reason)) => {
            bytes.put_u8(5);
            bytes.put_slice(reason.as_bytes());
        }
    }
    bytes.freeze()
}

/// The reverse of [`encode_answer`].
pub fn decode_response(mut bytes: Bytes) -> Result<Bytes, ServeError> {
    let malformed = || ServeError::Unavailable("a peer's answer cannot be read".to_owned());
    if bytes.is_empty() {
        return Err(malformed());
    }
    let to_text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    match bytes.get_u8() {
        0 => Ok(bytes),
        1 if bytes.len() == 8 => {
            let node = bytes.get_u64_le();
            Err(ServeError::NotLeader((node != 0).then_some(NodeId(node))))
        }
        2 => Err(ServeError::Busy),
        3 => Err(ServeError::Rejected(to_text(&bytes))),
        4 => Err(ServeError::Unavailable(to_text(&bytes))),
        5 => Err(ServeError::DiskFull(to_text(&bytes))),
        6 => Err(ServeError::Forbidden(to_text(&bytes))),
        _unknown => Err(malformed()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_round_trip_and_malformed_input_is_rejected() {
        let ids = wire::Ids { ids: vec![wire::Uint128 { high: 1, low: 2 }] };
        let all = vec![
            PeerRequest::Submit(PackedCommand { kind: 7, body: Bytes::from_static(b"abc") }),
            PeerRequest::OnBehalfOf(
                CallerContext { caller: "person/li".into(), grants_version: 7 },
                Box::new(PeerRequest::CrossShard(Bytes::from_static(b"abc"))),
            ),
            PeerRequest::Change(Bytes::from_static(b"{}")),
            PeerRequest::Batch(Bytes::from_static(b"abc")),
            PeerRequest::Batches(wire::BatchQuery { limit: 9, ..wire::BatchQuery::default() }),
            PeerRequest::StandingInstructions(wire::StandingQuery { limit: 9, ..wire::StandingQuery::default() }),
            PeerRequest::Plan,
            PeerRequest::Release,
            PeerRequest::Report,
            PeerRequest::Console(Bytes::from_static(b"{}")),
            PeerRequest::Customers(Bytes::from_static(b"abc")),
            PeerRequest::Texts(TextsRequest::Store(wire::TextsPiece { size: 7, ..Default::default() })),
            PeerRequest::Texts(TextsRequest::Read(wire::TextsQuery { length: 7, ..Default::default() })),
            PeerRequest::Texts(TextsRequest::List(wire::TextsQuery { of_loans: true, ..Default::default() })),
            PeerRequest::Texts(TextsRequest::Erase(wire::TextsQuery::default())),
            PeerRequest::Texts(TextsRequest::Names([7; 32], "0f.plain".to_owned())),
            PeerRequest::Read(ShardQuestion::LoansOf(ids.clone())),
            PeerRequest::Snapshot(wire::PictureRequest { picture: 7, r#move: 3, offset: 9 }),
            PeerRequest::Follow(Bytes::from_static(b"abc")),
            PeerRequest::ReadIndex,
            PeerRequest::HostsShard,
            PeerRequest::Membership(MembershipRequest::Status),
            PeerRequest::Membership(MembershipRequest::SetVoters(wire::NodeIds { ids: vec![1, 2] })),
            PeerRequest::Read(ShardQuestion::Positions(ids.clone())),
            PeerRequest::StaleRead(ShardQuestion::Positions(ids)),
            PeerRequest::StaleRead(ShardQuestion::Totals),
            PeerRequest::StaleRead(ShardQuestion::Audit),
            PeerRequest::StaleRead(ShardQuestion::AuditBehind(7)),
            PeerRequest::Read(ShardQuestion::Statement(wire::StatementRequest {
                after: "1:00".to_owned(),
                ..wire::StatementRequest::default()
            })),
            PeerRequest::Read(ShardQuestion::GeneralLedger(wire::GeneralLedgerRequest { as_of: Some(0) })),
            PeerRequest::StaleRead(ShardQuestion::Portfolio),
            PeerRequest::StaleRead(ShardQuestion::StateSnapshotPiece(wire::ImagePieceRequest {
                offset: 7,
                ..Default::default()
            })),
            PeerRequest::StaleRead(ShardQuestion::SegmentPiece(wire::SegmentPieceRequest { number: 3, offset: 7 })),
            PeerRequest::StaleRead(ShardQuestion::DayEndStatus),
            PeerRequest::FollowerRead(ShardQuestion::Portfolio),
            PeerRequest::Read(ShardQuestion::SearchTransfers(wire::TransferSearch {
                limit: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuestion::SearchAccounts(wire::AccountSearch { limit: 7, ..Default::default() })),
            PeerRequest::Read(ShardQuestion::Turnover(wire::TurnoverRequest { by_day: true, ..Default::default() })),
            PeerRequest::Read(ShardQuestion::Export(wire::ExportPartRequest {
                from_record: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuestion::Head(wire::HeadsRequest { shard: 7, books: true })),
            PeerRequest::Read(ShardQuestion::Inclusion(wire::InclusionRequest { size: 7, ..Default::default() })),
            PeerRequest::Read(ShardQuestion::Consistency(wire::ConsistencyRequest { shard: 1, older: 2, newer: 3 })),
            PeerRequest::StaleRead(ShardQuestion::Archive(wire::ArchiveRequest { before: -7 })),
        ];
        for request in all {
            for protocol in [BY_NAME_SINCE - 1, BY_NAME_SINCE] {
                assert_eq!(PeerRequest::decode(request.encode_for(protocol, None)).unwrap(), request);
            }
        }
        let stale_read = PeerRequest::StaleRead(ShardQuestion::Portfolio);
        assert!(is_decodable_by(BY_NAME_SINCE - 1, &stale_read.encode()));
        assert!(!is_decodable_by(BY_NAME_SINCE - 1, &stale_read.encode_for(BY_NAME_SINCE, None)));
        let timed = take_time(PeerRequest::Plan.encode_for(0, Some(77)));
        assert_eq!((timed.0, PeerRequest::decode(timed.1).unwrap()), (Some(77), PeerRequest::Plan));
        let timed = take_time(encode_response_at(Some(78), &Err(ServeError::Busy)));
        assert_eq!((timed.0, decode_response(timed.1)), (Some(78), Err(ServeError::Busy)));
        assert_eq!(take_time(PeerRequest::Plan.encode()).0, None);
        for tag in 0..=u8::MAX {
            // Whatever comes, it is a question or refused.
            let _decoded = PeerRequest::decode(Bytes::copy_from_slice(&[tag, 0xff, 0xff, 0xff]));
        }
        assert!(PeerRequest::decode(Bytes::from_static(&[STALE_READ_TAG, 1, 0, 0])).is_err(), "no command is taken for a read");
        assert!(PeerRequest::decode(Bytes::new()).is_err());
    }
}
