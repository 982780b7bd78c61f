//! Frames: a 64-byte header, then the body, zero-padded to a multiple of 64 bytes.

use super::{
    BODY_BYTES_MAX, FramePosition, GroupId, LogIndex, RecoveredFrame, SegmentNumber, WalControl, WalEntry,
};
use fen_book::Timestamp;
use zerocopy::{FromBytes, FromZeros as _, Immutable, IntoBytes, KnownLayout};

/// The size of a frame's header, which is also the alignment of frames.
pub(super) const HEADER_BYTES: usize = 64;

/// Maximum size of a frame.
pub(super) const FRAME_BYTES_MAX: usize = frame_bytes(BODY_BYTES_MAX);

/// Returns the size of a frame with a body of this length.
pub(super) const fn frame_bytes(body: usize) -> usize {
    HEADER_BYTES + body.next_multiple_of(HEADER_BYTES)
}

/// Returns the checksum that the log uses for bodies (CRC-32C, Castagnoli).
pub fn compute_body_checksum(body: &[u8]) -> u32 {
    crc32c::crc32c(body)
}

/// The type of a frame. The numbers are part of the on-disk format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(super) enum FrameType {
    Entry = 1,
    PersistBlob = 2,
    Truncate = 3,
    Purge = 4,
    RemoveGroup = 5,
    /// The first frame of an epoch that continues in the previous epoch's segment.
    EpochStart = 6,
    /// A marker that only proves that the previous batch was complete.
    BatchCompleteMarker = 7,
}

impl FrameType {
    fn from_number(number: u8) -> Option<Self> {
        const ALL: [FrameType; 7] = [
            FrameType::Entry,
            FrameType::PersistBlob,
            FrameType::Truncate,
            FrameType::Purge,
            FrameType::RemoveGroup,
            FrameType::EpochStart,
            FrameType::BatchCompleteMarker,
        ];
        let class = ALL.get(usize::from(number).checked_sub(1)?)?;
        Some(*class)
    }

    const fn number(self) -> u8 {
        self as u8
    }
}

/// A frame's header in its on-disk, little-endian layout.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(super) struct WalFrameHeader {
    /// The checksum of the log's identity and all following header fields.
    checksum: u32,
    pub(super) body_checksum: u32,
    pub(super) segment: u64,
    pub(super) batch: u64,
    index: u64,
    term: u64,
    timestamp: u64,
    group: u32,
    pub(super) body_length: u32,
    pub(super) epoch: u32,
    kind: u16,
    frame_type: u8,
    /// 1 on the last frame of a batch, otherwise 0.
    is_last_in_batch: u8,
}

const _: () = assert!(size_of::<WalFrameHeader>() == HEADER_BYTES);

/// The point at which a frame was written: the log's epoch and the batch, compared in that order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct EpochAndBatch {
    pub(super) epoch: u32,
    pub(super) batch: u64,
}

impl WalFrameHeader {
    /// Creates a header whose other fields are zero, as in [`FrameType::EpochStart`] and [`FrameType::BatchCompleteMarker`].
    pub(super) fn blank(frame_type: FrameType) -> Self {
        Self { frame_type: frame_type.number(), ..Self::new_zeroed() }
    }

    pub(super) fn for_entry(entry: &WalEntry<'_>) -> Self {
        Self {
            index: entry.index.get(),
            term: entry.term,
            timestamp: entry.timestamp.get(),
            group: entry.group.get(),
            kind: entry.kind,
            ..Self::blank(FrameType::Entry)
        }
    }

    pub(super) fn for_control(control: &WalControl<'_>) -> Self {
        match *control {
            WalControl::PersistBlob { group, blob_id, body: _ } => {
                Self { group: group.get(), kind: blob_id, ..Self::blank(FrameType::PersistBlob) }
            }
            WalControl::Truncate { group, from_index } => {
                Self { group: group.get(), index: from_index.get(), ..Self::blank(FrameType::Truncate) }
            }
            WalControl::Purge { group, up_to_index, term } => {
                Self { group: group.get(), index: up_to_index.get(), term, ..Self::blank(FrameType::Purge) }
            }
            WalControl::RemoveGroup { group } => {
                Self { group: group.get(), ..Self::blank(FrameType::RemoveGroup) }
            }
        }
    }

    /// Fills in the frame's location and the body's length and checksum. Call [`Self::seal`] afterwards.
    pub(super) fn set_location(&mut self, segment: SegmentNumber, write_point: EpochAndBatch, body: &[u8]) {
        assert!(body.len() <= BODY_BYTES_MAX, "the body's length was already checked against the limit");
        self.body_length = u32::try_from(body.len()).unwrap_or(u32::MAX);
        self.body_checksum = compute_body_checksum(body);
        self.segment = segment.get();
        self.epoch = write_point.epoch;
        self.batch = write_point.batch;
    }

    pub(super) fn mark_last(&mut self) {
        self.is_last_in_batch = 1;
    }

    pub(super) fn is_last(&self) -> bool {
        self.is_last_in_batch == 1
    }

    pub(super) fn write_point(&self) -> EpochAndBatch {
        EpochAndBatch { epoch: self.epoch, batch: self.batch }
    }

    pub(super) fn is_start(&self) -> bool {
        self.frame_type == FrameType::EpochStart.number()
    }

    /// Computes the checksum for a log with this identity.
    pub(super) fn seal(&mut self, identity: u64) {
        self.checksum = self.expected_checksum(identity);
    }

    fn expected_checksum(&self, identity: u64) -> u32 {
        crc32c::crc32c_append(crc32c::crc32c(&identity.to_le_bytes()), &self.as_bytes()[size_of::<u32>()..])
    }

    /// Decodes the header at the start of `bytes`, if it belongs to this log and segment and is within all
    /// limits. The body is not examined.
    pub(super) fn decode(bytes: &[u8], identity: u64, segment: SegmentNumber) -> Option<Self> {
        let (header, _) = Self::read_from_prefix(bytes).ok()?;
        // Check the segment first: it cheaply rules out almost everything that is not a frame.
        let is_valid = header.segment == segment.get()
            && header.checksum == header.expected_checksum(identity)
            && header.is_last_in_batch <= 1
            && usize::try_from(header.body_length).is_ok_and(|length| length <= BODY_BYTES_MAX);
        (is_valid && FrameType::from_number(header.frame_type).is_some()).then_some(header)
    }

    /// Returns the body's length.
    pub(super) fn body_bytes(&self) -> usize {
        usize::try_from(self.body_length).unwrap_or(usize::MAX)
    }

    /// Returns the frame's length.
    pub(super) fn frame_bytes(&self) -> usize {
        frame_bytes(self.body_bytes())
    }

    /// Returns the position of this frame if it starts at `offset`.
    pub(super) fn position_at(&self, offset: u64) -> FramePosition {
        FramePosition {
            segment: SegmentNumber::new(self.segment),
            offset: u32::try_from(offset).unwrap_or(u32::MAX),
            body_length: self.body_length,
        }
    }

    /// Returns the frame as reported to the log's users, or `None` for the log's internal markers.
    pub(super) fn recovered_frame<'a>(&self, body: &'a [u8]) -> Option<RecoveredFrame<'a>> {
        let group = GroupId::new(self.group);
        let index = LogIndex::new(self.index);
        let control = match FrameType::from_number(self.frame_type)? {
            FrameType::Entry => {
                let (term, kind, timestamp) = (self.term, self.kind, Timestamp::new(self.timestamp));
                return Some(RecoveredFrame::Entry(WalEntry { group, index, term, kind, timestamp, body }));
            }
            FrameType::PersistBlob => WalControl::PersistBlob { group, blob_id: self.kind, body },
            FrameType::Truncate => WalControl::Truncate { group, from_index: index },
            FrameType::Purge => WalControl::Purge { group, up_to_index: index, term: self.term },
            FrameType::RemoveGroup => WalControl::RemoveGroup { group },
            FrameType::EpochStart | FrameType::BatchCompleteMarker => return None,
        };
        Some(RecoveredFrame::Control(control))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SAMPLE_IDENTITY: u64 = 7;
    const SAMPLE_SEGMENT: SegmentNumber = SegmentNumber::new(3);

    fn sealed_header(entry: &WalEntry<'_>) -> WalFrameHeader {
        let mut header = WalFrameHeader::for_entry(entry);
        header.set_location(SAMPLE_SEGMENT, EpochAndBatch { epoch: 2, batch: 9 }, entry.body);
        header.seal(SAMPLE_IDENTITY);
        header
    }

    #[test]
    fn frame_type_numbers_are_stable() {
        for number in 0..=u8::MAX {
            assert_eq!(
                FrameType::from_number(number).map(FrameType::number),
                (1..=7).contains(&number).then_some(number)
            );
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_decode(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert_eq!(WalFrameHeader::decode(&bytes, SAMPLE_IDENTITY, SAMPLE_SEGMENT), None);
        }

        #[test]
        fn header_round_trips_and_detects_any_flipped_bit(
            group: u32, index: u64, term: u64, kind: u16, timestamp: u64,
            body in proptest::collection::vec(any::<u8>(), 0..300),
            bit in 0..HEADER_BYTES * 8,
        ) {
            let (group, index, timestamp) = (GroupId::new(group), LogIndex::new(index), Timestamp::new(timestamp));
            let entry = WalEntry { group, index, term, kind, timestamp, body: &body };
            let header = sealed_header(&entry);
            let mut bytes = header.as_bytes().to_vec();
            let decoded = WalFrameHeader::decode(&bytes, SAMPLE_IDENTITY, SAMPLE_SEGMENT).unwrap();
            prop_assert_eq!(decoded.recovered_frame(&body), Some(RecoveredFrame::Entry(entry)));
            prop_assert_eq!(decoded.body_checksum, compute_body_checksum(&body));

            prop_assert_eq!(WalFrameHeader::decode(&bytes, SAMPLE_IDENTITY + 1, SAMPLE_SEGMENT), None);
            prop_assert_eq!(WalFrameHeader::decode(&bytes, SAMPLE_IDENTITY, SAMPLE_SEGMENT.next()), None);
            prop_assert_eq!(WalFrameHeader::decode(&bytes[..HEADER_BYTES - 1], SAMPLE_IDENTITY, SAMPLE_SEGMENT), None);
            bytes[bit / 8] ^= 1 << (bit % 8);
            prop_assert_eq!(WalFrameHeader::decode(&bytes, SAMPLE_IDENTITY, SAMPLE_SEGMENT), None);
        }

        /// The limits are enforced even if the checksum is valid.
        #[test]
        fn limits_apply_even_with_a_valid_checksum(fields in proptest::collection::vec(any::<u8>(), HEADER_BYTES)) {
            let mut header = WalFrameHeader::read_from_bytes(&fields).unwrap();
            header.segment = SAMPLE_SEGMENT.get();
            header.seal(SAMPLE_IDENTITY);
            if let Some(header) = WalFrameHeader::decode(header.as_bytes(), SAMPLE_IDENTITY, SAMPLE_SEGMENT) {
                prop_assert!(header.frame_bytes() <= FRAME_BYTES_MAX);
            }
        }
    }
}
