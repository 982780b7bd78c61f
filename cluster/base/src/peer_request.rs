//! Requests from a gateway to the leader of a shard, their responses, and the wire encoding of both.
//!
//! Read-only queries are defined in `peer_request/reads.rs`. The tags in this file belong to all other requests
//! between nodes.

pub mod cut;
mod error;
pub mod local_responses;
mod reads;
mod response;

pub use error::PeerRequestError;
pub use reads::to_wire_documents;
pub use reads::{ShardQuery, ShardReportRequest, SlotCheckedQuery};
pub use response::{CommandOutcome, append_outcome, decode_response, encode_response, split_outcomes};

use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_api::wire;
use prost::Message;
use std::sync::Arc;

/// A request with at least this many operations is taken to be part of a batch job, which prefers a low cost to a low
/// latency.
pub const BATCH_JOB_OPERATIONS_MIN: usize = 256;

/// A request to one shard or to the cluster directory.
#[derive(Clone, PartialEq, Debug)]
pub enum PeerRequest {
    /// Appends a command to the log. The response is the book's packed result.
    SubmitCommand(PackedCommand),
    /// Wraps another request with its caller, for the audit history.
    OnBehalfOf(CallerContext, Box<PeerRequest>),
    /// Changes the cluster directory; directory group only. The response is empty.
    ChangeClusterDirectory(Bytes),
    /// Sends a command to the payment file registry; directory group only. The response is a
    /// [`fen_book::payment_files::BatchReply`].
    PaymentFileCommand(Bytes),
    /// Lists the files in the registry; directory group only. The response is a [`wire::PaymentFileList`].
    ListPaymentFiles(wire::PaymentFileQuery),
    /// Lists standing instructions; directory group only. The response is a [`wire::StandingInstructionList`].
    ListStandingInstructions(wire::StandingInstructionQuery),
    /// Accesses payers' remittance texts. Addressed to the directory group, and served by the receiving node
    /// whether or not it is the leader.
    RemittanceTexts(RemittanceTextsRequest),
    /// Requests the directory leader's planned actions. The response is a [`wire::PendingClusterChanges`].
    GetReconcilerPlan,
    /// Requests the balancer's plan from the directory's leader. The response is a [`wire::RebalancePlan`].
    RebalancePlan,
    /// Requests the leader's applied index, confirmed by a quorum. The response is a little-endian `u64`.
    ReadIndex,
    /// Requests the versions that a node supports, whether or not it is the leader. Addressed to the
    /// directory group. The response is a [`wire::NodeVersionInfo`].
    GetSupportedVersions,
    /// Requests a node's current and past status for the console, whether or not it is the leader. Addressed
    /// to the directory group. The response is a [`fen_api::node_reports::NodeReport`].
    GetNodeReport,
    /// A JSON request between the consoles of two nodes, served by the receiving node; see
    /// `node/consoles.rs`.
    Console(Bytes),
    /// A request about customer records, for a shard's leader or, if it is addressed to the directory group, for
    /// the receiving node; see `node/customers.rs`.
    CustomerRecords(Bytes),
    /// Lists or reads the receiving node's files for a backup; see `node/files.rs`.
    NodeFiles(Bytes),
    /// Checks that the node hosts the shard, whether or not it is the leader. The response is empty.
    HostsShard,
    /// A membership request, for the group's leader.
    Membership(MembershipRequest),
    /// Submits a batch that contains cross-shard transfers; see `fen_shard::cross_shard_transfer::steps`. The
    /// response is sent once all of them are decided.
    SubmitCrossShardBatch(CrossShardBatch, Priority),
    /// One step of a snapshot of all shards; see `shard/snapshot.rs`. The response is empty, except that the
    /// directory group returns a [`wire::BackupChunk`].
    BackupSnapshotStep(wire::BackupSnapshotRequest),
    /// Applies entries of a log that a standby site follows; see `shard/machine/followed.rs`. The response is
    /// the position that the shard has reached in that log, as a little-endian `u64`, followed by the end of
    /// its feed.
    ApplyPrimarySiteEntries(Bytes),
    /// A linearizable read, served by the leader after a quorum confirms its leadership.
    Read(ShardQuery),
    /// A possibly stale read of this replica's state. The response is the staleness in milliseconds, as a
    /// little-endian `u64`, followed by the result.
    StaleRead(ShardQuery),
    /// A read served by this replica once it has caught up with the leader's state at request time. The
    /// response is the same as for [`PeerRequest::Read`].
    FollowerRead(ShardQuery),
}

/// How long the cross-shard transfers of a request may wait for others; see [`fen_api::PRIORITY_METADATA_KEY`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum Priority {
    /// Latency matters most.
    #[default]
    Normal,
    /// CPU time matters most.
    Bulk,
}

/// A batch with cross-shard transfers, for its payers' leader.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct CrossShardBatch {
    /// The packed events. They may have a slot check; see `shard/slot_check.rs`.
    pub events: Bytes,
    /// Whether the leader may stop waiting for a lost payees' shard once the batch is applied. It then returns
    /// [`ServeError::ShardUnavailable`] for that shard.
    pub fails_fast: bool,
}

impl CrossShardBatch {
    const BULK_FLAG: u8 = 1;
    const FAILS_FAST_FLAG: u8 = 2;

    fn encode_request(&self, priority: Priority, bytes: &mut BytesMut) {
        let priority_flag = match priority {
            Priority::Normal => 0,
            Priority::Bulk => Self::BULK_FLAG,
        };
        let flags = priority_flag | if self.fails_fast { Self::FAILS_FAST_FLAG } else { 0 };
        bytes.reserve(2 + self.events.len());
        bytes.put_slice(&[CROSS_SHARD_TAG, flags]);
        bytes.put_slice(&self.events);
    }

    fn decode_request(flags: u8, events: Bytes) -> PeerRequest {
        let priority = if flags & Self::BULK_FLAG == 0 { Priority::Normal } else { Priority::Bulk };
        let fails_fast = flags & Self::FAILS_FAST_FLAG != 0;
        PeerRequest::SubmitCrossShardBatch(Self { events, fails_fast }, priority)
    }
}

/// A request about payers' remittance texts, which are stored on every node.
#[derive(Clone, PartialEq, Debug)]
pub enum RemittanceTextsRequest {
    /// Stores a chunk. The response is empty.
    Store(wire::RemittanceTextChunk),
    /// Returns [`wire::RemittanceTextChunk`].
    Read(wire::RemittanceTextQuery),
    /// Returns [`wire::Ids`].
    List(wire::RemittanceTextQuery),
    /// Returns an empty response.
    Erase(wire::RemittanceTextQuery),
    /// Lists the file names of the texts that the node stores or has erased, one per line, starting after the
    /// given name. The response is empty if the digest of all names matches. Used by a node that was offline.
    ListFileNames(Sha256Digest, String),
}

/// A SHA-256 digest.
pub type Sha256Digest = [u8; 32];

/// The caller on whose behalf a peer sends a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallerContext {
    /// The caller's name as recorded in history.
    pub caller: Arc<str>,
    /// The number of grant changes that the cluster directory had applied when the caller was authorised.
    pub grants_version: u32,
}

/// A request about a group's membership.
#[derive(Clone, PartialEq, Debug)]
pub enum MembershipRequest {
    /// Requests the group's status. The response is a [`wire::RaftGroupStatus`].
    Status,
    /// Adds a non-voting replica, which catches up in the background.
    AddLearner(wire::Node),
    /// Makes these existing replicas the voters, and removes the others.
    SetVoters(wire::NodeIds),
    /// Transfers leadership.
    TransferLeadership(wire::NodeIds),
    /// Removes non-voting replicas.
    RemoveLearners(wire::NodeIds),
}

/// The tag of a request for the balancer's plan.
const REBALANCE_PLAN_TAG: u8 = 170;
/// The tag of a batch with cross-shard transfers. One byte of flags follows, then the events.
const CROSS_SHARD_TAG: u8 = 10;
/// The tag of [`PeerRequest::NodeFiles`].
const NODE_FILES_TAG: u8 = 172;
/// The tag of a linearizable read. The query follows.
const READ_TAG: u8 = 36;
/// The tag of a stale read. The query follows.
const STALE_READ_TAG: u8 = 32;
/// The tag of a follower read. The query follows.
const FOLLOWER_READ_TAG: u8 = 37;
/// The tag of log entries for a standby site.
const STANDBY_ENTRIES_TAG: u8 = 38;
/// The tag of a request or response that carries a log time. The time follows, then the rest of the message.
const LOG_TIME_TAG: u8 = 33;

/// Appends the sender's log time to a message.
pub fn put_log_time(bytes: &mut BytesMut, log_time: Option<u64>) {
    if let Some(time) = log_time {
        bytes.put_u8(LOG_TIME_TAG);
        bytes.put_u64_le(time);
    }
}

/// Splits a request or response into its log time, if any, and the remaining bytes.
pub fn split_log_time(mut bytes: Bytes) -> (Option<u64>, Bytes) {
    if bytes.first() != Some(&LOG_TIME_TAG) || bytes.len() < 9 {
        return (None, bytes);
    }
    bytes.advance(1);
    let time = bytes.get_u64_le();
    (Some(time), bytes)
}

impl PeerRequest {
    /// Encodes the request without a log time.
    pub fn encode(&self) -> Bytes {
        self.encode_with_log_time(None)
    }

    /// Encodes the request with the latest log time known to the sender.
    pub fn encode_with_log_time(&self, log_time: Option<u64>) -> Bytes {
        let mut bytes = BytesMut::new();
        put_log_time(&mut bytes, log_time);
        match self {
            Self::SubmitCommand(command) => {
                bytes.reserve(3 + command.body.len());
                bytes.put_u8(1);
                bytes.put_u16_le(command.kind);
                bytes.put_slice(&command.body);
            }
            Self::OnBehalfOf(CallerContext { caller, grants_version }, request) => {
                // A name too long for one length byte is omitted.
                let (length, request) = (u8::try_from(caller.len()).unwrap_or(0), request.encode());
                bytes.reserve(6 + caller.len() + request.len());
                bytes.put_u8(26);
                bytes.put_u32_le(*grants_version);
                bytes.put_u8(length);
                bytes.put_slice(&caller.as_bytes()[..usize::from(length)]);
                bytes.put_slice(&request);
            }
            Self::ChangeClusterDirectory(change) => {
                bytes.put_u8(2);
                bytes.put_slice(change);
            }
            Self::GetReconcilerPlan => bytes.put_u8(3),
            Self::RebalancePlan => bytes.put_u8(REBALANCE_PLAN_TAG),
            Self::ReadIndex => bytes.put_u8(4),
            Self::Membership(MembershipRequest::Status) => bytes.put_u8(5),
            Self::Membership(MembershipRequest::AddLearner(node)) => put_tagged_message(&mut bytes, 6, node),
            Self::Membership(MembershipRequest::SetVoters(nodes)) => put_tagged_message(&mut bytes, 7, nodes),
            Self::Membership(MembershipRequest::TransferLeadership(to)) => {
                put_tagged_message(&mut bytes, 8, to);
            }
            Self::Membership(MembershipRequest::RemoveLearners(nodes)) => {
                put_tagged_message(&mut bytes, 9, nodes);
            }
            Self::SubmitCrossShardBatch(batch, priority) => batch.encode_request(*priority, &mut bytes),
            Self::PaymentFileCommand(command) => {
                bytes.put_u8(20);
                bytes.put_slice(command);
            }
            Self::ListPaymentFiles(query) => put_tagged_message(&mut bytes, 21, query),
            Self::ListStandingInstructions(query) => put_tagged_message(&mut bytes, 22, query),
            Self::BackupSnapshotStep(request) => put_tagged_message(&mut bytes, 23, request),
            Self::GetSupportedVersions => bytes.put_u8(24),
            Self::RemittanceTexts(RemittanceTextsRequest::Store(chunk)) => {
                put_tagged_message(&mut bytes, 27, chunk);
            }
            Self::RemittanceTexts(RemittanceTextsRequest::Read(query)) => {
                put_tagged_message(&mut bytes, 28, query);
            }
            Self::RemittanceTexts(RemittanceTextsRequest::List(query)) => {
                put_tagged_message(&mut bytes, 29, query);
            }
            Self::RemittanceTexts(RemittanceTextsRequest::Erase(query)) => {
                put_tagged_message(&mut bytes, 30, query);
            }
            Self::RemittanceTexts(RemittanceTextsRequest::ListFileNames(digest, after)) => {
                bytes.put_u8(35);
                bytes.put_slice(digest);
                bytes.put_slice(after.as_bytes());
            }
            Self::HostsShard => bytes.put_u8(25),
            Self::GetNodeReport => bytes.put_u8(31),
            Self::Console(request) => {
                bytes.put_u8(34);
                bytes.put_slice(request);
            }
            Self::ApplyPrimarySiteEntries(entries) => {
                bytes.reserve(1 + entries.len());
                bytes.put_u8(STANDBY_ENTRIES_TAG);
                bytes.put_slice(entries);
            }
            Self::CustomerRecords(request) => {
                bytes.put_u8(40);
                bytes.put_slice(request);
            }
            Self::NodeFiles(request) => {
                bytes.put_u8(NODE_FILES_TAG);
                bytes.put_slice(request);
            }
            Self::Read(query) => put_tagged_query(&mut bytes, READ_TAG, query),
            Self::StaleRead(query) => put_tagged_query(&mut bytes, STALE_READ_TAG, query),
            Self::FollowerRead(query) => put_tagged_query(&mut bytes, FOLLOWER_READ_TAG, query),
        }
        bytes.freeze()
    }

    /// Decodes a request.
    pub fn decode(mut bytes: Bytes) -> Result<Self, PeerRequestError> {
        if bytes.is_empty() {
            return Err(PeerRequestError::Empty);
        }
        match bytes.get_u8() {
            1 if bytes.len() >= 2 => {
                let kind = bytes.get_u16_le();
                Ok(Self::SubmitCommand(PackedCommand { kind, body: bytes }))
            }
            2 => Ok(Self::ChangeClusterDirectory(bytes)),
            3 => Ok(Self::GetReconcilerPlan),
            REBALANCE_PLAN_TAG => Ok(Self::RebalancePlan),
            4 => Ok(Self::ReadIndex),
            5 => Ok(Self::Membership(MembershipRequest::Status)),
            6 => decode_request_message(bytes).map(MembershipRequest::AddLearner).map(Self::Membership),
            7 => decode_request_message(bytes).map(MembershipRequest::SetVoters).map(Self::Membership),
            8 => {
                decode_request_message(bytes).map(MembershipRequest::TransferLeadership).map(Self::Membership)
            }
            9 => decode_request_message(bytes).map(MembershipRequest::RemoveLearners).map(Self::Membership),
            CROSS_SHARD_TAG if !bytes.is_empty() => {
                let flags = bytes.get_u8();
                Ok(CrossShardBatch::decode_request(flags, bytes))
            }
            20 => Ok(Self::PaymentFileCommand(bytes)),
            21 => decode_request_message(bytes).map(Self::ListPaymentFiles),
            22 => decode_request_message(bytes).map(Self::ListStandingInstructions),
            23 => decode_request_message(bytes).map(Self::BackupSnapshotStep),
            24 => Ok(Self::GetSupportedVersions),
            25 => Ok(Self::HostsShard),
            31 => Ok(Self::GetNodeReport),
            STANDBY_ENTRIES_TAG => Ok(Self::ApplyPrimarySiteEntries(bytes)),
            34 => Ok(Self::Console(bytes)),
            40 => Ok(Self::CustomerRecords(bytes)),
            NODE_FILES_TAG => Ok(Self::NodeFiles(bytes)),
            26 if bytes.len() > 4 => {
                let grants_version = bytes.get_u32_le();
                let length = usize::from(bytes.get_u8());
                if bytes.len() <= length {
                    return Err(PeerRequestError::Truncated);
                }
                let caller = bytes.split_to(length);
                let caller = std::str::from_utf8(&caller)?;
                let request = Self::decode(bytes)?;
                if matches!(request, Self::OnBehalfOf(..)) {
                    return Err(PeerRequestError::NestedOnBehalfOf);
                }
                Ok(Self::OnBehalfOf(
                    CallerContext { caller: Arc::from(caller), grants_version },
                    Box::new(request),
                ))
            }
            27 => decode_request_message(bytes).map(RemittanceTextsRequest::Store).map(Self::RemittanceTexts),
            28 => decode_request_message(bytes).map(RemittanceTextsRequest::Read).map(Self::RemittanceTexts),
            29 => decode_request_message(bytes).map(RemittanceTextsRequest::List).map(Self::RemittanceTexts),
            30 => decode_request_message(bytes).map(RemittanceTextsRequest::Erase).map(Self::RemittanceTexts),
            35 => {
                let (digest, after) = bytes.split_first_chunk().ok_or(PeerRequestError::MissingDigest)?;
                let after = std::str::from_utf8(after)?;
                Ok(Self::RemittanceTexts(RemittanceTextsRequest::ListFileNames(*digest, after.to_owned())))
            }
            READ_TAG => ShardQuery::decode(bytes).map(Self::Read),
            STALE_READ_TAG => ShardQuery::decode(bytes).map(Self::StaleRead),
            FOLLOWER_READ_TAG => ShardQuery::decode(bytes).map(Self::FollowerRead),
            tag => Err(PeerRequestError::UnknownTag(tag)),
        }
    }
}

fn put_tagged_message(bytes: &mut BytesMut, tag: u8, message: &impl Message) {
    bytes.put_u8(tag);
    message.encode(bytes).expect("a growable buffer cannot run out of capacity");
}

fn put_tagged_query(bytes: &mut BytesMut, tag: u8, query: &ShardQuery) {
    bytes.put_u8(tag);
    query.encode(bytes);
}

fn decode_request_message<M: Message + Default>(bytes: Bytes) -> Result<M, PeerRequestError> {
    Ok(M::decode(bytes)?)
}

/// Decodes the protobuf message in a response. A malformed one counts as no response.
pub fn decode_message<M: Message + Default>(bytes: Bytes) -> Result<M, ServeError> {
    M::decode(bytes).map_err(ServeError::malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cross_shard_request(priority: Priority, fails_fast: bool) -> PeerRequest {
        let batch = CrossShardBatch { events: Bytes::from_static(b"abc"), fails_fast };
        PeerRequest::SubmitCrossShardBatch(batch, priority)
    }

    #[test]
    fn requests_round_trip() {
        let ids = wire::Ids { ids: vec![wire::Uint128 { high: 1, low: 2 }] };
        let all = vec![
            PeerRequest::SubmitCommand(PackedCommand { kind: 7, body: Bytes::from_static(b"abc") }),
            PeerRequest::OnBehalfOf(
                CallerContext { caller: "person/li".into(), grants_version: 7 },
                Box::new(cross_shard_request(Priority::Bulk, false)),
            ),
            PeerRequest::ChangeClusterDirectory(Bytes::from_static(b"{}")),
            PeerRequest::PaymentFileCommand(Bytes::from_static(b"abc")),
            PeerRequest::ListPaymentFiles(wire::PaymentFileQuery {
                limit: 9,
                ..wire::PaymentFileQuery::default()
            }),
            PeerRequest::ListStandingInstructions(wire::StandingInstructionQuery {
                limit: 9,
                ..Default::default()
            }),
            PeerRequest::GetReconcilerPlan,
            PeerRequest::RebalancePlan,
            PeerRequest::GetSupportedVersions,
            PeerRequest::GetNodeReport,
            PeerRequest::Console(Bytes::from_static(b"{}")),
            PeerRequest::CustomerRecords(Bytes::from_static(b"abc")),
            PeerRequest::NodeFiles(Bytes::from_static(b"abc")),
            PeerRequest::RemittanceTexts(RemittanceTextsRequest::Store(wire::RemittanceTextChunk {
                size: 7,
                ..Default::default()
            })),
            PeerRequest::RemittanceTexts(RemittanceTextsRequest::Read(wire::RemittanceTextQuery {
                length: 7,
                ..Default::default()
            })),
            PeerRequest::RemittanceTexts(RemittanceTextsRequest::List(wire::RemittanceTextQuery {
                of_loans: true,
                ..Default::default()
            })),
            PeerRequest::RemittanceTexts(RemittanceTextsRequest::Erase(wire::RemittanceTextQuery::default())),
            PeerRequest::RemittanceTexts(RemittanceTextsRequest::ListFileNames(
                [7; 32],
                "0f.plain".to_owned(),
            )),
            PeerRequest::Read(ShardQuery::LoansOf(ids.clone())),
            PeerRequest::BackupSnapshotStep(wire::BackupSnapshotRequest { picture: 7, r#move: 3, offset: 9 }),
            PeerRequest::ApplyPrimarySiteEntries(Bytes::from_static(b"abc")),
            PeerRequest::ReadIndex,
            PeerRequest::HostsShard,
            PeerRequest::Membership(MembershipRequest::Status),
            PeerRequest::Membership(MembershipRequest::SetVoters(wire::NodeIds { ids: vec![1, 2] })),
            PeerRequest::Read(ShardQuery::Positions(ids.clone())),
            PeerRequest::StaleRead(ShardQuery::Positions(ids)),
            PeerRequest::StaleRead(ShardQuery::Totals),
            PeerRequest::StaleRead(ShardQuery::Audit),
            PeerRequest::StaleRead(ShardQuery::AuditBehind(7)),
            PeerRequest::Read(ShardQuery::Statement(wire::StatementRequest {
                after: "1:00".to_owned(),
                ..wire::StatementRequest::default()
            })),
            PeerRequest::Read(ShardQuery::GeneralLedger(wire::GeneralLedgerRequest { as_of: Some(0) })),
            PeerRequest::StaleRead(ShardQuery::Portfolio),
            PeerRequest::StaleRead(ShardQuery::StateSnapshotPiece(wire::SnapshotChunkRequest {
                offset: 7,
                ..Default::default()
            })),
            PeerRequest::StaleRead(ShardQuery::SegmentPiece(wire::SegmentChunkRequest {
                number: 3,
                offset: 7,
            })),
            PeerRequest::StaleRead(ShardQuery::DayEndStatus),
            PeerRequest::FollowerRead(ShardQuery::Portfolio),
            PeerRequest::Read(ShardQuery::SearchTransfers(wire::TransferSearch {
                limit: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuery::SearchAccounts(wire::AccountSearch {
                limit: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuery::Turnover(wire::TurnoverRequest {
                by_day: true,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuery::Export(wire::ShardExportRequest {
                from_record: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuery::Head(wire::TreeHeadsRequest { shard: 7, books: true })),
            PeerRequest::Read(ShardQuery::Inclusion(wire::InclusionProofRequest {
                size: 7,
                ..Default::default()
            })),
            PeerRequest::Read(ShardQuery::Consistency(wire::ConsistencyProofRequest {
                shard: 1,
                older: 2,
                newer: 3,
            })),
            PeerRequest::StaleRead(ShardQuery::Archive(wire::ArchiveJournalRequest { before: -7 })),
        ];
        for request in all {
            assert_eq!(PeerRequest::decode(request.encode()).unwrap(), request);
        }
    }

    #[test]
    fn cross_shard_flags_are_independent() {
        for priority in [Priority::Normal, Priority::Bulk] {
            for fails_fast in [false, true] {
                let request = cross_shard_request(priority, fails_fast);
                assert_eq!(PeerRequest::decode(request.encode()).unwrap(), request);
            }
        }
    }

    #[test]
    fn log_time_round_trips_with_requests_and_responses() {
        let timed = split_log_time(PeerRequest::GetReconcilerPlan.encode_with_log_time(Some(77)));
        assert_eq!(
            (timed.0, PeerRequest::decode(timed.1).unwrap()),
            (Some(77), PeerRequest::GetReconcilerPlan)
        );
        let timed = split_log_time(encode_response(Some(78), &Err(ServeError::Busy)));
        assert_eq!((timed.0, decode_response(timed.1)), (Some(78), Err(ServeError::Busy)));
        assert_eq!(split_log_time(PeerRequest::GetReconcilerPlan.encode()).0, None);
    }

    #[test]
    fn malformed_requests_are_rejected() {
        for tag in 0..=u8::MAX {
            // Arbitrary input is decoded or rejected, without a panic.
            let _decoded = PeerRequest::decode(Bytes::copy_from_slice(&[tag, 0xff, 0xff, 0xff]));
        }
        assert!(
            PeerRequest::decode(Bytes::from_static(&[STALE_READ_TAG, 1, 0, 0])).is_err(),
            "a command must not decode as a read"
        );
        assert!(PeerRequest::decode(Bytes::new()).is_err());
    }
}
