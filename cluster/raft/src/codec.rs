//! Wire encoding of Raft messages between nodes: little-endian, no padding, every length checked.
//!
//! Entries are sent without copying: all headers first, in one part, then each body in its own part.

use crate::types::{
    CommittedEntry, CommittedLeader, EntryBatch, GroupId, IdleGroup, LeaderId, LogId, LogPosition,
    Membership, Peer, RaftEntry, RaftTypes, SnapshotPart, StoredMembership, Vote,
};
use bytes::{Buf, Bytes};
use fen_net::FrameBody;
use openraft::EntryPayload;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// Entry kinds, used both in the log and on the wire.
pub(crate) mod kind {
    /// The no-op entry that a new leader appends first.
    pub(crate) const BLANK: u16 = 1;
    /// An entry batch for the state machine.
    pub(crate) const ENTRY_BATCH: u16 = 2;
    /// The group's membership configuration.
    pub(crate) const MEMBERSHIP: u16 = 3;
}

/// Maximum number of voters and learners in one group.
const REPLICAS_PER_GROUP_MAX: u32 = 1_024;
const ADDRESS_BYTES_MAX: u32 = 256;
/// Maximum number of entries in one request.
const ENTRIES_MAX: u32 = 4_096;
/// Maximum number of groups in one heartbeat. A cluster has fewer.
const IDLE_GROUPS_MAX: u32 = 1 << 14;

/// Returns why a membership of `count` replicas that includes `peer` could not be decoded, if so. Such an entry must
/// never be written, because every replica that reads it would stop.
pub(crate) fn membership_limit_violation(count: usize, peer: &Peer) -> Option<String> {
    if count > REPLICAS_PER_GROUP_MAX as usize {
        return Some(format!("a group has at most {REPLICAS_PER_GROUP_MAX} replicas"));
    }
    (peer.address.len() > ADDRESS_BYTES_MAX as usize)
        .then(|| format!("a peer address has at most {ADDRESS_BYTES_MAX} bytes"))
}

pub(crate) fn malformed_message_error(detail: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("malformed message: {detail}"))
}

/// A message encoder.
#[derive(Default)]
pub(crate) struct BytesWriter(pub(crate) Vec<u8>);

impl BytesWriter {
    pub(crate) fn u8(&mut self, value: u8) -> &mut Self {
        self.0.push(value);
        self
    }
    pub(crate) fn u16(&mut self, value: u16) -> &mut Self {
        self.0.extend_from_slice(&value.to_le_bytes());
        self
    }
    pub(crate) fn u32(&mut self, value: u32) -> &mut Self {
        self.0.extend_from_slice(&value.to_le_bytes());
        self
    }
    pub(crate) fn u64(&mut self, value: u64) -> &mut Self {
        self.0.extend_from_slice(&value.to_le_bytes());
        self
    }
    pub(crate) fn count(&mut self, value: usize) -> &mut Self {
        self.u32(u32::try_from(value).expect("counts in messages are bounded"))
    }
    pub(crate) fn bytes(&mut self, value: &[u8]) -> &mut Self {
        self.count(value.len());
        self.0.extend_from_slice(value);
        self
    }
    pub(crate) fn log_id(&mut self, id: &LogId) -> &mut Self {
        self.u64(*id.leader_id).u64(id.index)
    }
    pub(crate) fn optional_log_id(&mut self, id: Option<&LogId>) -> &mut Self {
        match id {
            None => self.u8(0),
            Some(id) => self.u8(1).log_id(id),
        }
    }
    pub(crate) fn vote(&mut self, vote: &Vote) -> &mut Self {
        self.u64(vote.leader_id.term).u64(vote.leader_id.voted_for).u8(u8::from(vote.committed))
    }
    pub(crate) fn membership(&mut self, membership: &Membership) -> &mut Self {
        let configs = membership.get_joint_config();
        self.count(configs.len());
        for config in configs {
            self.count(config.len());
            for node in config {
                self.u64(*node);
            }
        }
        self.count(membership.nodes().count());
        for (node, peer) in membership.nodes() {
            self.u64(*node).bytes(peer.address.as_bytes());
        }
        self
    }
    pub(crate) fn stored_membership(&mut self, stored: &StoredMembership) -> &mut Self {
        self.optional_log_id(stored.log_id().as_ref()).membership(stored.membership())
    }
    pub(crate) fn finish(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.0)
    }
}

/// A message decoder.
pub(crate) struct BytesReader(pub(crate) Bytes);

impl BytesReader {
    fn ensure_remaining(&self, bytes: usize) -> io::Result<()> {
        if self.0.remaining() < bytes {
            Err(malformed_message_error("unexpected end of input"))
        } else {
            Ok(())
        }
    }
    pub(crate) fn u8(&mut self) -> io::Result<u8> {
        self.ensure_remaining(1)?;
        Ok(self.0.get_u8())
    }
    pub(crate) fn u16(&mut self) -> io::Result<u16> {
        self.ensure_remaining(2)?;
        Ok(self.0.get_u16_le())
    }
    pub(crate) fn u32(&mut self) -> io::Result<u32> {
        self.ensure_remaining(4)?;
        Ok(self.0.get_u32_le())
    }
    pub(crate) fn u64(&mut self) -> io::Result<u64> {
        self.ensure_remaining(8)?;
        Ok(self.0.get_u64_le())
    }
    fn bounded_count(&mut self, limit: u32) -> io::Result<u32> {
        let count = self.u32()?;
        if count > limit { Err(malformed_message_error("count exceeds its limit")) } else { Ok(count) }
    }
    pub(crate) fn take_bytes(&mut self, bytes: u32) -> io::Result<Bytes> {
        let bytes = usize::try_from(bytes).map_err(|_| malformed_message_error("a length"))?;
        self.ensure_remaining(bytes)?;
        Ok(self.0.split_to(bytes))
    }
    pub(crate) fn log_id(&mut self) -> io::Result<LogId> {
        Ok(LogId { leader_id: CommittedLeader::new(self.u64()?), index: self.u64()? })
    }
    pub(crate) fn optional_log_id(&mut self) -> io::Result<Option<LogId>> {
        match self.u8()? {
            0 => Ok(None),
            1 => self.log_id().map(Some),
            _other => Err(malformed_message_error("invalid option tag")),
        }
    }
    pub(crate) fn vote(&mut self) -> io::Result<Vote> {
        let leader_id = LeaderId { term: self.u64()?, voted_for: self.u64()? };
        Ok(Vote { leader_id, committed: self.u8()? != 0 })
    }
    pub(crate) fn membership(&mut self) -> io::Result<Membership> {
        let mut configs = Vec::new();
        for _config in 0..self.bounded_count(REPLICAS_PER_GROUP_MAX)? {
            let mut config = BTreeSet::new();
            for _node in 0..self.bounded_count(REPLICAS_PER_GROUP_MAX)? {
                config.insert(self.u64()?);
            }
            configs.push(config);
        }
        let mut nodes = BTreeMap::new();
        for _node in 0..self.bounded_count(REPLICAS_PER_GROUP_MAX)? {
            let node = self.u64()?;
            let length = self.bounded_count(ADDRESS_BYTES_MAX)?;
            let address = String::from_utf8(self.take_bytes(length)?.to_vec())
                .map_err(|_| malformed_message_error("address is not valid UTF-8"))?;
            nodes.insert(node, Peer { address });
        }
        if configs.is_empty() && nodes.is_empty() {
            return Ok(Membership::default());
        }
        Membership::new(configs, nodes).map_err(|error| malformed_message_error(&error.to_string()))
    }
    pub(crate) fn stored_membership(&mut self) -> io::Result<StoredMembership> {
        let log_id = self.optional_log_id()?;
        Ok(StoredMembership::new(log_id, self.membership()?))
    }
    pub(crate) fn expect_end(&self) -> io::Result<()> {
        if self.0.is_empty() { Ok(()) } else { Err(malformed_message_error("unexpected trailing bytes")) }
    }
}

/// Encodes the list of a snapshot's parts, or a range of that list.
pub(crate) fn encode_snapshot_parts(parts: &[SnapshotPart]) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer.count(parts.len());
    for part in parts {
        writer.0.extend_from_slice(&part.hash);
        writer.u64(part.size_bytes);
    }
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_snapshot_parts(message: Bytes) -> io::Result<Vec<SnapshotPart>> {
    let mut reader = BytesReader(message);
    let count = reader.u32()?;
    let mut parts = Vec::new();
    for _part in 0..count {
        let mut hash = [0; 16];
        hash.copy_from_slice(&reader.take_bytes(16)?);
        parts.push(SnapshotPart { hash, size_bytes: reader.u64()? });
    }
    reader.expect_end()?;
    Ok(parts)
}

/// Encodes the flags as a bitmap.
pub(crate) fn encode_bitmap(flags: &[bool]) -> FrameBody {
    let byte = |flags: &[bool]| (0..).zip(flags).fold(0, |byte, (bit, flag)| byte | u8::from(*flag) << bit);
    FrameBody::from(flags.chunks(8).map(byte).collect::<Vec<u8>>())
}

pub(crate) fn decode_bitmap(message: &[u8], count: usize) -> io::Result<Vec<bool>> {
    if message.len() != count.div_ceil(8) {
        return Err(malformed_message_error("expected one bit for each snapshot part"));
    }
    Ok((0..count).map(|index| message[index / 8] >> (index % 8) & 1 == 1).collect())
}

/// Returns an entry's kind, timestamp and body as stored in the log.
pub(crate) fn to_stored_entry(entry: &RaftEntry) -> (u16, u64, Bytes) {
    match &entry.payload {
        EntryPayload::Blank => (kind::BLANK, 0, Bytes::new()),
        EntryPayload::Normal(entry_batch) => {
            (kind::ENTRY_BATCH, entry_batch.timestamp, entry_batch.body.clone())
        }
        EntryPayload::Membership(membership) => {
            (kind::MEMBERSHIP, 0, BytesWriter::default().membership(membership).finish().into())
        }
    }
}

/// The inverse of [`to_stored_entry`].
pub(crate) fn from_stored_entry(
    log_id: LogId,
    kind_number: u16,
    timestamp: u64,
    body: Bytes,
) -> io::Result<RaftEntry> {
    let payload = match kind_number {
        kind::BLANK => EntryPayload::Blank,
        kind::ENTRY_BATCH => EntryPayload::Normal(EntryBatch { timestamp, body }),
        kind::MEMBERSHIP => EntryPayload::Membership(BytesReader(body).membership()?),
        _unknown => return Err(malformed_message_error("unknown entry kind")),
    };
    Ok(RaftEntry { log_id, payload })
}

pub(crate) fn encode_append_request(request: &AppendEntriesRequest<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter(Vec::with_capacity(128 + 32 * request.entries.len()));
    writer
        .vote(&request.vote)
        .optional_log_id(request.prev_log_id.as_ref())
        .optional_log_id(request.leader_commit.as_ref());
    writer.count(request.entries.len());
    let mut bodies = Vec::with_capacity(request.entries.len());
    for entry in &request.entries {
        let (kind_number, timestamp, body) = to_stored_entry(entry);
        writer.log_id(&entry.log_id).u16(kind_number).u64(timestamp).count(body.len());
        bodies.push(body);
    }
    let mut message = FrameBody::from(writer.finish());
    for body in bodies {
        message.push(body);
    }
    message
}

pub(crate) fn decode_append_request(message: Bytes) -> io::Result<AppendEntriesRequest<RaftTypes>> {
    let mut reader = BytesReader(message);
    let (vote, prev_log_id, leader_commit) =
        (reader.vote()?, reader.optional_log_id()?, reader.optional_log_id()?);
    let count = reader.bounded_count(ENTRIES_MAX)?;
    let mut headers = Vec::new();
    for _entry in 0..count {
        headers.push((reader.log_id()?, reader.u16()?, reader.u64()?, reader.u32()?));
    }
    let mut entries = Vec::with_capacity(headers.len());
    let mut next = prev_log_id.as_ref().map_or(Some(0), |id| id.index.checked_add(1));
    for (log_id, kind_number, timestamp, length) in headers {
        if Some(log_id.index) != next {
            return Err(malformed_message_error("gap between entry indexes"));
        }
        next = log_id.index.checked_add(1);
        entries.push(from_stored_entry(log_id, kind_number, timestamp, reader.take_bytes(length)?)?);
    }
    reader.expect_end()?;
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

pub(crate) fn encode_append_result(result: &AppendResult<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter::default();
    match result {
        Ok(matching) => writer.u8(0).optional_log_id(matching.as_ref()),
        // Without the hint, the leader finds the common prefix by bisection.
        Err(AppendError::Conflict { log_id, hint: _ }) => writer.u8(1).log_id(log_id),
        Err(AppendError::HigherVote(vote)) => writer.u8(2).vote(vote),
    };
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_append_result(message: Bytes) -> io::Result<AppendResult<RaftTypes>> {
    let mut reader = BytesReader(message);
    let result = match reader.u8()? {
        0 => Ok(reader.optional_log_id()?),
        1 => Err(AppendError::Conflict { log_id: reader.log_id()?, hint: None }),
        2 => Err(AppendError::HigherVote(reader.vote()?)),
        _other => return Err(malformed_message_error("unknown append response type")),
    };
    reader.expect_end()?;
    Ok(result)
}

pub(crate) fn encode_idle_groups(groups: &[IdleGroup]) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer.count(groups.len());
    for IdleGroup { group, term, last_log_position } in groups {
        writer.u32(group.0).u64(*term).u64(last_log_position.term).u64(last_log_position.index);
    }
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_idle_groups(message: Bytes) -> io::Result<Vec<IdleGroup>> {
    let mut reader = BytesReader(message);
    let mut groups = Vec::new();
    for _group in 0..reader.bounded_count(IDLE_GROUPS_MAX)? {
        let (group, term) = (GroupId(reader.u32()?), reader.u64()?);
        groups.push(IdleGroup {
            group,
            term,
            last_log_position: LogPosition { term: reader.u64()?, index: reader.u64()? },
        });
    }
    reader.expect_end()?;
    Ok(groups)
}

pub(crate) fn encode_group_ids(groups: &[GroupId]) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer.count(groups.len());
    for group in groups {
        writer.u32(group.0);
    }
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_group_ids(message: Bytes) -> io::Result<Vec<GroupId>> {
    let mut reader = BytesReader(message);
    let count = reader.bounded_count(IDLE_GROUPS_MAX)?;
    let groups = (0..count).map(|_| reader.u32().map(GroupId)).collect::<io::Result<Vec<_>>>()?;
    reader.expect_end()?;
    Ok(groups)
}

pub(crate) fn encode_vote_request(request: &VoteRequest<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer
        .vote(&request.vote)
        .optional_log_id(request.last_log_id.as_ref())
        .u8(u8::from(request.leadership_transfer_from.is_some()));
    if let Some(leader) = &request.leadership_transfer_from {
        writer.vote(leader);
    }
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_vote_request(message: Bytes) -> io::Result<VoteRequest<RaftTypes>> {
    let mut reader = BytesReader(message);
    let mut request = VoteRequest::new(reader.vote()?, reader.optional_log_id()?);
    request.leadership_transfer_from = (reader.u8()? != 0).then(|| reader.vote()).transpose()?;
    reader.expect_end()?;
    Ok(request)
}

pub(crate) fn encode_vote_response(response: &VoteResponse<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer
        .vote(&response.vote)
        .u8(u8::from(response.vote_granted))
        .optional_log_id(response.last_log_id.as_ref());
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_vote_response(message: Bytes) -> io::Result<VoteResponse<RaftTypes>> {
    let mut reader = BytesReader(message);
    let (vote, granted) = (reader.vote()?, reader.u8()? != 0);
    let response = VoteResponse::new(vote, reader.optional_log_id()?, granted);
    reader.expect_end()?;
    Ok(response)
}

pub(crate) fn encode_transfer_leader_request(request: &TransferLeaderRequest<RaftTypes>) -> FrameBody {
    let mut writer = BytesWriter::default();
    writer.vote(request.from_leader()).u64(*request.to_node_id()).optional_log_id(request.last_log_id());
    FrameBody::from(writer.finish())
}

pub(crate) fn decode_transfer_leader_request(message: Bytes) -> io::Result<TransferLeaderRequest<RaftTypes>> {
    let mut reader = BytesReader(message);
    let request = TransferLeaderRequest::new(reader.vote()?, reader.u64()?, reader.optional_log_id()?);
    reader.expect_end()?;
    Ok(request)
}

/// Runs every message decoder on the same bytes. Each must succeed or return an error, and allocate no more
/// memory than the input size.
#[cfg(any(test, feature = "fuzz"))]
pub fn decode_as_every_message(bytes: &[u8]) {
    let bytes = Bytes::copy_from_slice(bytes);
    drop(decode_append_request(bytes.clone()));
    drop(decode_append_result(bytes.clone()));
    drop(decode_idle_groups(bytes.clone()));
    drop(decode_group_ids(bytes.clone()));
    drop(decode_vote_request(bytes.clone()));
    drop(decode_vote_response(bytes.clone()));
    drop(decode_transfer_leader_request(bytes.clone()));
    drop(decode_snapshot_parts(bytes.clone()));
    drop(BytesReader(bytes.clone()).stored_membership());
    for kind_number in 0..5 {
        let position = LogPosition { term: 1, index: 1 };
        drop(from_stored_entry(position.log_id(), kind_number, 0, bytes.clone()));
    }
}

impl CommittedEntry {
    pub(crate) fn from_raft_entry(entry: &RaftEntry) -> Self {
        let (kind, timestamp, body) = to_stored_entry(entry);
        Self { position: LogPosition::from_log_id(entry.log_id), kind, timestamp, body }
    }

    /// Returns the entry's batch for the state machine, if it has one.
    pub fn entry_batch(&self) -> Option<EntryBatch> {
        (self.kind == kind::ENTRY_BATCH)
            .then(|| EntryBatch { timestamp: self.timestamp, body: self.body.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sample_append_request(entries: &[Vec<u8>]) -> AppendEntriesRequest<RaftTypes> {
        let entry = |(index, body): (u64, &Vec<u8>)| RaftEntry {
            log_id: LogPosition { term: 3, index }.log_id(),
            payload: EntryPayload::Normal(EntryBatch { timestamp: index, body: Bytes::from(body.clone()) }),
        };
        AppendEntriesRequest {
            vote: Vote { leader_id: LeaderId { term: 3, voted_for: 1 }, committed: true },
            prev_log_id: Some(LogPosition { term: 2, index: 6 }.log_id()),
            entries: (7..).zip(entries).map(entry).collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn a_membership_is_accepted_exactly_if_it_can_be_decoded() {
        for (count, address_bytes, is_valid) in
            [(65, 9, true), (1_024, 256, true), (1_025, 9, false), (3, 257, false)]
        {
            let peer = Peer { address: "a".repeat(address_bytes) };
            let nodes: BTreeMap<u64, Peer> = (1..).take(count).map(|node| (node, peer.clone())).collect();
            let membership = Membership::new(vec![nodes.keys().copied().collect()], nodes).unwrap();
            let mut request = sample_append_request(&[vec![]]);
            request.entries[0].payload = EntryPayload::Membership(membership);
            let decoded = decode_append_request(encode_append_request(&request).into_bytes());
            assert_eq!(decoded.is_ok(), is_valid, "{count} nodes");
            assert_eq!(membership_limit_violation(count, &peer).is_none(), is_valid, "{count} nodes");
        }
    }

    #[test]
    fn entry_after_maximum_index_is_rejected() {
        let mut request = sample_append_request(&[vec![1]]);
        request.prev_log_id = Some(LogPosition { term: 2, index: u64::MAX }.log_id());
        let error = decode_append_request(encode_append_request(&request).into_bytes()).unwrap_err();
        assert!(error.to_string().contains("gap between entry indexes"), "{error}");
    }

    #[test]
    fn parts_and_bitmaps_round_trip() {
        let parts: Vec<SnapshotPart> =
            (0..11_u8).map(|part| SnapshotPart::from_content(&vec![part; usize::from(part)])).collect();
        assert_eq!(decode_snapshot_parts(super::encode_snapshot_parts(&parts).into_bytes()).unwrap(), parts);
        for count in 0..20 {
            let flags: Vec<bool> = (0..count).map(|index| index % 3 == 0).collect();
            let bytes = encode_bitmap(&flags).into_bytes();
            assert_eq!(decode_bitmap(&bytes, count).unwrap(), flags);
            assert!(decode_bitmap(&bytes, count + 8).is_err());
        }
    }

    #[test]
    fn idle_groups_round_trip() {
        let group = |id| {
            let last_log_position = LogPosition { term: 2, index: u64::from(id) << 40 };
            IdleGroup { group: GroupId(id), term: 7, last_log_position }
        };
        for count in 0..4 {
            let groups: Vec<IdleGroup> = (0..count).map(group).collect();
            let bytes = super::encode_idle_groups(&groups).into_bytes();
            assert_eq!(decode_idle_groups(bytes.clone()).unwrap(), groups);
            assert!(decode_idle_groups(bytes.slice(1..)).is_err());
            let ids: Vec<GroupId> = groups.iter().map(|idle| idle.group).collect();
            assert_eq!(decode_group_ids(super::encode_group_ids(&ids).into_bytes()).unwrap(), ids);
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_decoded_or_rejected(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            decode_as_every_message(&bytes);
        }

        #[test]
        fn requests_round_trip_and_mutated_ones_do_not_panic(
            bodies in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..6),
            at in any::<prop::sample::Index>(),
            replacement in any::<u8>(),
            cut in any::<prop::sample::Index>(),
        ) {
            let request = sample_append_request(&bodies);
            let bytes = encode_append_request(&request).into_bytes();
            let decoded = decode_append_request(bytes.clone()).unwrap();
            prop_assert_eq!(&decoded.entries, &request.entries);
            prop_assert_eq!((decoded.vote, decoded.prev_log_id), (request.vote, request.prev_log_id));
            let mut mutated = bytes.to_vec();
            mutated[at.index(bytes.len())] = replacement;
            decode_as_every_message(&mutated);
            let truncated = bytes.slice(..cut.index(bytes.len()));
            prop_assert!(decode_append_request(truncated).is_err(), "a truncated message is rejected");
        }
    }
}
