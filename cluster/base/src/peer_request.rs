//! Requests from a gateway to the leader of a shard, their responses, and the wire encoding of both.
//!
//! Read-only queries are defined in `peer_request/reads.rs`, and all other requests here. **To add a request, add a
//! variant with an unused tag.** The log time has tag 33, and the router's envelopes have tags from 200.

pub mod cut;
mod encoding;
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
use encoding::{PeerEncoding, tagged_enum};
use fen_api::wire;
use fen_book::callers::CALLER_NAME_BYTES_MAX;
use prost::Message;
use std::sync::Arc;

/// A request with at least this many operations is taken to be part of a batch job, which prefers a low cost to a low
/// latency.
pub const BATCH_JOB_OPERATIONS_MIN: usize = 256;

tagged_enum! {
    /// A request to one shard or to the cluster directory.
    #[derive(Clone, PartialEq, Debug)]
    pub enum PeerRequest {
        /// Appends a command to the log. The response is the book's packed result.
        SubmitCommand(command: PackedCommand) = 1,
        /// Wraps another request with its caller, for the audit history.
        OnBehalfOf(caller: CallerContext, request: Box<PeerRequest>) = ON_BEHALF_OF_TAG,
        /// Changes the cluster directory; directory group only. The response is empty.
        ChangeClusterDirectory(change: Bytes) = 3,
        /// Sends a command to the payment file registry; directory group only. The response is a
        /// [`fen_book::payment_files::BatchReply`].
        PaymentFileCommand(command: Bytes) = 4,
        /// Lists the files in the registry; directory group only. The response is a [`wire::PaymentFileList`].
        ListPaymentFiles(query: wire::PaymentFileQuery) = 5,
        /// Lists standing instructions; directory group only. The response is a [`wire::StandingInstructionList`].
        ListStandingInstructions(query: wire::StandingInstructionQuery) = 6,
        /// Requests the directory leader's planned actions. The response is a [`wire::PendingClusterChanges`].
        GetReconcilerPlan = 8,
        /// Requests the balancer's plan from the directory's leader. The response is a [`wire::RebalancePlan`].
        RebalancePlan = 9,
        /// Requests the leader's applied index, confirmed by a quorum. The response is a little-endian `u64`.
        ReadIndex = 10,
        /// Requests the versions that a node supports, whether or not it is the leader. Addressed to the
        /// directory group. The response is a [`wire::NodeVersionInfo`].
        GetSupportedVersions = 11,
        /// Requests a node's current and past status for the console, whether or not it is the leader. Addressed
        /// to the directory group. The response is a [`fen_api::node_reports::NodeReport`].
        GetNodeReport = 12,
        /// A JSON request between the consoles of two nodes, served by the receiving node; see
        /// `node/consoles.rs`.
        Console(request: Bytes) = 13,
        /// A request about customer records, for a shard's leader or, if it is addressed to the directory group, for
        /// the receiving node; see `node/customers.rs`.
        CustomerRecords(request: Bytes) = 14,
        /// Lists or reads the receiving node's files for a backup; see `node/files.rs`.
        NodeFiles(request: Bytes) = 15,
        /// Checks that the node hosts the shard, whether or not it is the leader. The response is empty.
        HostsShard = 16,
        /// A membership request, for the group's leader.
        Membership(request: MembershipRequest) = 17,
        /// Submits a batch that contains cross-shard transfers; see `fen_shard::cross_shard_transfer::steps`. The
        /// response is sent once all of them are decided.
        SubmitCrossShardBatch(batch: CrossShardBatch) = 18,
        /// One step of a snapshot of all shards; see `shard/snapshot.rs`. The response is empty, except that the
        /// directory group returns a [`wire::BackupChunk`].
        BackupSnapshotStep(step: wire::BackupSnapshotRequest) = 19,
        /// Applies entries of a log that a standby site follows; see `shard/machine/followed.rs`. The response is
        /// the position that the shard has reached in that log, as a little-endian `u64`, followed by the end of
        /// its feed.
        ApplyPrimarySiteEntries(entries: Bytes) = 20,
        /// A linearizable read, served by the leader after a quorum confirms its leadership.
        Read(query: ShardQuery) = 21,
        /// A possibly stale read of this replica's state. The response is the staleness in milliseconds, as a
        /// little-endian `u64`, followed by the result.
        StaleRead(query: ShardQuery) = 22,
        /// A read served by this replica once it has caught up with the leader's state at request time. The
        /// response is the same as for [`PeerRequest::Read`].
        FollowerRead(query: ShardQuery) = 23,
        /// A request about the receiving node's replicas or backups; see `node/backup/peers.rs`.
        Recovery(request: Bytes) = 24,
    }
}

/// A batch with cross-shard transfers, for its payers' leader.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct CrossShardBatch {
    /// The packed events. They may have a slot check; see `shard/slot_check.rs`.
    #[prost(bytes = "bytes", tag = "1")]
    pub events: Bytes,
    /// Whether the leader may stop waiting for a lost payees' shard once the batch is applied. It then returns
    /// [`ServeError::ShardUnavailable`] for that shard.
    #[prost(bool, tag = "2")]
    pub fails_fast: bool,
}

/// The caller on whose behalf a peer sends a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CallerContext {
    /// The caller's name as recorded in history; empty if it is not recorded.
    pub caller: Arc<str>,
    /// The number of grant changes that the cluster directory had applied when the caller was authorised.
    pub grants_version: u32,
    /// The encrypted descriptions of the request's transfers.
    pub descriptions: Vec<u8>,
}

impl PeerEncoding for CallerContext {
    fn put_into(&self, bytes: &mut BytesMut) {
        bytes.put_u32_le(self.grants_version);
        self.caller.to_string().put_into(bytes);
        self.descriptions.put_into(bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        let (grants_version, caller) = (bytes.try_get_u32_le()?, String::take_from(bytes)?);
        if caller.len() > CALLER_NAME_BYTES_MAX {
            return Err(PeerRequestError::CallerNameTooLong);
        }
        Ok(Self { caller: caller.into(), grants_version, descriptions: Vec::take_from(bytes)? })
    }
}

/// The request that [`PeerRequest::OnBehalfOf`] wraps.
impl PeerEncoding for Box<PeerRequest> {
    fn put_into(&self, bytes: &mut BytesMut) {
        PeerRequest::put_into(self, bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        // Nesting would make the depth of the recursion depend on the input.
        if bytes.first() == Some(&ON_BEHALF_OF_TAG) {
            return Err(PeerRequestError::NestedOnBehalfOf);
        }
        PeerRequest::take_from(bytes).map(Box::new)
    }
}

tagged_enum! {
    /// A request about a group's membership.
    #[derive(Clone, PartialEq, Debug)]
    pub enum MembershipRequest {
        /// Requests the group's status. The response is a [`wire::RaftGroupStatus`].
        Status = 1,
        /// Adds a non-voting replica, which catches up in the background.
        AddLearner(node: wire::Node) = 2,
        /// Makes these existing replicas the voters, and removes the others.
        SetVoters(nodes: wire::NodeIds) = 3,
        /// Transfers leadership.
        TransferLeadership(to: wire::NodeIds) = 4,
        /// Removes non-voting replicas.
        RemoveLearners(nodes: wire::NodeIds) = 5,
    }
}

/// The tag of [`PeerRequest::OnBehalfOf`].
const ON_BEHALF_OF_TAG: u8 = 2;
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
        self.put_into(&mut bytes);
        bytes.freeze()
    }

    /// Decodes a request.
    pub fn decode(mut bytes: Bytes) -> Result<Self, PeerRequestError> {
        Self::take_from(&mut bytes)
    }
}

/// Decodes the protobuf message in a response. A malformed one counts as no response.
pub fn decode_message<M: Message + Default>(bytes: Bytes) -> Result<M, ServeError> {
    M::decode(bytes).map_err(ServeError::malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cross_shard_request(fails_fast: bool) -> PeerRequest {
        let batch = CrossShardBatch { events: Bytes::from_static(b"abc"), fails_fast };
        PeerRequest::SubmitCrossShardBatch(batch)
    }

    #[test]
    fn requests_round_trip() {
        let ids = wire::Ids { ids: vec![wire::Uint128 { high: 1, low: 2 }] };
        let all = vec![
            PeerRequest::SubmitCommand(PackedCommand { kind: 7, body: Bytes::from_static(b"abc") }),
            PeerRequest::OnBehalfOf(
                CallerContext {
                    caller: "person/li".into(),
                    grants_version: 7,
                    descriptions: vec![7; 70_000],
                },
                Box::new(cross_shard_request(true)),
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
        let command = PeerRequest::SubmitCommand(PackedCommand { kind: 7, body: Bytes::from_static(b"abc") });
        let read_tag = PeerRequest::StaleRead(ShardQuery::Totals).encode().slice(..1);
        let command_as_read = [read_tag, command.encode()].concat();
        assert!(PeerRequest::decode(command_as_read.into()).is_err(), "a command must not decode as a read");
        let on_behalf_of = |name: &str, request| {
            PeerRequest::OnBehalfOf(
                CallerContext { caller: name.into(), grants_version: 7, descriptions: Vec::new() },
                Box::new(request),
            )
        };
        let encoded = on_behalf_of("li", command.clone()).encode();
        for length in 0..encoded.len() {
            assert!(PeerRequest::decode(encoded.slice(..length)).is_err(), "truncated at {length}");
        }
        let nested = on_behalf_of("li", on_behalf_of("wu", command.clone()));
        assert_eq!(PeerRequest::decode(nested.encode()), Err(PeerRequestError::NestedOnBehalfOf));
        let overlong = on_behalf_of(&"l".repeat(CALLER_NAME_BYTES_MAX + 1), command);
        assert_eq!(PeerRequest::decode(overlong.encode()), Err(PeerRequestError::CallerNameTooLong));
    }

    #[test]
    fn command_is_decoded_without_a_copy() {
        let encoded =
            PeerRequest::SubmitCommand(PackedCommand { kind: 7, body: vec![9; 128].into() }).encode();
        let Ok(PeerRequest::SubmitCommand(command)) = PeerRequest::decode(encoded.clone()) else {
            panic!("not a command")
        };
        assert_eq!(command.body.as_ptr_range().end, encoded.as_ptr_range().end);
    }
}
