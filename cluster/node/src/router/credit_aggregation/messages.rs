//! The messages to and from an aggregator. Integers are little-endian, and a *chunk* is a `u32` length followed by that many bytes.
//!
//! ```text
//! aggregate   tag 203, the two u16 of a round hint; for each target: shard u32, leader u64, a chunk with the `in` step
//! deliver     tag 204; a chunk with the `in` step of each source
//! response    a chunk with the decisions for each step, which is empty if there are none
//! ```
//! A step crosses the network twice, so it is compressed, as an [entry batch](fen_base::entry_batch) with one command. Nodes send these messages from behaviour version 6.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_base::entry_batch::{EntryBatchPacker, PackedCommand, unpack_entry_batch};
use fen_base::peer_request::put_log_time;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::steps::RoundHint;
use fen_shard::kind::APPLY_LEG_ON_TARGET;

/// No [`PeerRequest`](fen_base::peer_request::PeerRequest) has these tags.
const AGGREGATE_TAG: u8 = 203;
const DELIVER_TAG: u8 = 204;
/// An upper bound on the bytes before a message's first step, and on those between two steps.
const HEADER_BYTES_MAX: usize = 16;

/// The target's response to each step. `None` leaves open whether the step was applied.
pub type DecisionList = Vec<Option<Bytes>>;

/// A target shard and the node that leads it, according to a source.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CreditDestination {
    /// The shard to credit.
    pub shard: GroupId,
    /// The node that leads that shard.
    pub leader: NodeId,
}

/// A source's credits for one shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressedCredits {
    pub(crate) destination: CreditDestination,
    /// The compressed `in` step.
    pub(super) step: Bytes,
}

impl AddressedCredits {
    /// Compresses the body of an `in` step.
    pub fn new(destination: CreditDestination, body: Bytes) -> Self {
        let mut packer = EntryBatchPacker::default();
        packer.add_command(&PackedCommand { kind: APPLY_LEG_ON_TARGET, body });
        Self { destination, step: packer.finish() }
    }
}

/// Returns the command of a compressed step, or `None` if it is anything but one `in` step.
pub(super) fn decompress_step(step: Bytes) -> Option<PackedCommand> {
    let [command] = <[PackedCommand; 1]>::try_from(unpack_entry_batch(step).ok()?).ok()?;
    (command.kind == APPLY_LEG_ON_TARGET).then_some(command)
}

/// A source's credits for the shards of one aggregator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AggregationRequest {
    /// Describes the source's whole round.
    pub hint: RoundHint,
    /// The credits to deliver.
    pub credits: Vec<AddressedCredits>,
}

/// A request to or from an aggregator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum CreditMessage {
    /// From a source to an aggregator.
    Aggregate(AggregationRequest),
    /// From an aggregator to a target's leader: compressed `in` steps.
    Deliver(Vec<Bytes>),
}

impl CreditMessage {
    /// Returns whether a request, without its log time, is such a message.
    pub(crate) fn has_tag(request: &[u8]) -> bool {
        matches!(request.first(), Some(&(AGGREGATE_TAG | DELIVER_TAG)))
    }

    pub(super) fn step_count(&self) -> usize {
        match self {
            Self::Aggregate(request) => request.credits.len(),
            Self::Deliver(steps) => steps.len(),
        }
    }

    pub(super) fn encode(&self, log_time: u64) -> Bytes {
        let step_bytes: usize = match self {
            Self::Aggregate(request) => request.credits.iter().map(|credits| credits.step.len()).sum(),
            Self::Deliver(steps) => steps.iter().map(Bytes::len).sum(),
        };
        let mut bytes = BytesMut::with_capacity(step_bytes + (1 + self.step_count()) * HEADER_BYTES_MAX);
        put_log_time(&mut bytes, Some(log_time));
        match self {
            Self::Aggregate(AggregationRequest { hint, credits }) => {
                bytes.put_u8(AGGREGATE_TAG);
                bytes.put_u16_le(hint.delay_ms_max);
                bytes.put_u16_le(hint.request_count);
                for AddressedCredits { destination, step } in credits {
                    bytes.put_u32_le(destination.shard.0);
                    bytes.put_u64_le(destination.leader.0);
                    put_chunk(&mut bytes, step);
                }
            }
            Self::Deliver(steps) => {
                bytes.put_u8(DELIVER_TAG);
                for step in steps {
                    put_chunk(&mut bytes, step);
                }
            }
        }
        bytes.freeze()
    }

    /// Decodes a message without its log time. Returns `None` if it is malformed.
    pub(super) fn decode(mut bytes: Bytes) -> Option<Self> {
        match bytes.try_get_u8().ok()? {
            AGGREGATE_TAG => {
                let delay_ms_max = bytes.try_get_u16_le().ok()?;
                let hint = RoundHint { delay_ms_max, request_count: bytes.try_get_u16_le().ok()? };
                let mut credits = Vec::new();
                while !bytes.is_empty() {
                    let shard = GroupId(bytes.try_get_u32_le().ok()?);
                    let destination =
                        CreditDestination { shard, leader: NodeId(bytes.try_get_u64_le().ok()?) };
                    credits.push(AddressedCredits { destination, step: take_chunk(&mut bytes)? });
                }
                Some(Self::Aggregate(AggregationRequest { hint, credits }))
            }
            DELIVER_TAG => decode_chunks(bytes).map(Self::Deliver),
            _unknown => None,
        }
    }
}

pub(super) fn encode_decisions(decisions: &DecisionList) -> Bytes {
    let size_bytes =
        decisions.iter().flatten().map(Bytes::len).sum::<usize>() + decisions.len() * size_of::<u32>();
    let mut bytes = BytesMut::with_capacity(size_bytes);
    for decision in decisions {
        put_chunk(&mut bytes, decision.as_deref().unwrap_or_default());
    }
    bytes.freeze()
}

pub(super) fn decode_decisions(bytes: Bytes) -> Option<DecisionList> {
    Some(decode_chunks(bytes)?.into_iter().map(|chunk| (!chunk.is_empty()).then_some(chunk)).collect())
}

fn put_chunk(bytes: &mut BytesMut, chunk: &[u8]) {
    bytes.put_u32_le(u32::try_from(chunk.len()).expect("a step fits into a frame"));
    bytes.put_slice(chunk);
}

fn take_chunk(bytes: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(bytes.try_get_u32_le().ok()?).ok()?;
    (length <= bytes.len()).then(|| bytes.split_to(length))
}

fn decode_chunks(mut bytes: Bytes) -> Option<Vec<Bytes>> {
    let mut chunks = Vec::new();
    while !bytes.is_empty() {
        chunks.push(take_chunk(&mut bytes)?);
    }
    Some(chunks)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_base::peer_request::{PeerRequest, split_log_time};

    fn sample_messages() -> [CreditMessage; 2] {
        let credits = |shard, step: &'static [u8]| AddressedCredits {
            destination: CreditDestination { shard: GroupId(shard), leader: NodeId(u64::MAX) },
            step: Bytes::from_static(step),
        };
        let hint = RoundHint { delay_ms_max: 128, request_count: 23 };
        [
            CreditMessage::Aggregate(AggregationRequest {
                hint,
                credits: vec![credits(2, b"abc"), credits(9, b"de")],
            }),
            CreditMessage::Deliver(vec![Bytes::from_static(b"abc"), Bytes::from_static(b"de")]),
        ]
    }

    #[test]
    fn messages_round_trip_with_their_log_time_and_are_no_other_request() {
        for message in sample_messages() {
            let (log_time, encoded) = split_log_time(message.encode(77));
            assert_eq!(log_time, Some(77));
            assert!(CreditMessage::has_tag(&encoded));
            assert!(PeerRequest::decode(encoded.clone()).is_err());
            assert_eq!(CreditMessage::decode(encoded), Some(message));
        }
    }

    #[test]
    fn a_truncated_message_never_yields_a_partial_step() {
        for message in sample_messages() {
            let (_, encoded) = split_log_time(message.encode(77));
            let decoded =
                (0..encoded.len()).filter_map(|length| CreditMessage::decode(encoded.slice(..length)));
            assert_eq!(decoded.map(|message| message.step_count()).collect::<Vec<_>>(), [0, 1]);
        }
    }

    #[test]
    fn a_step_is_compressed_and_no_other_command_passes_for_one() {
        let body: Bytes = (0..16 + 64 * 128).map(|offset| u8::from(offset % 1_000 == 0)).collect();
        let destination = CreditDestination { shard: GroupId(2), leader: NodeId(2) };
        let step = AddressedCredits::new(destination, body.clone()).step;
        assert!(step.len() < body.len() / 2);
        assert_eq!(decompress_step(step.slice(..step.len() - 16)), None);
        assert_eq!(
            decompress_step(step),
            Some(PackedCommand { kind: APPLY_LEG_ON_TARGET, body: body.clone() })
        );
        let mut packer = EntryBatchPacker::default();
        packer.add_command(&PackedCommand { kind: APPLY_LEG_ON_TARGET + 1, body });
        assert_eq!(decompress_step(packer.finish()), None);
    }

    #[test]
    fn missing_decisions_keep_their_position() {
        let decisions = vec![None, Some(Bytes::from_static(b"accepted")), None];
        assert_eq!(decode_decisions(encode_decisions(&decisions)), Some(decisions));
    }
}
