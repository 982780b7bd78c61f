//! The contents list of a shard's snapshot, with each part identified by its hash. It is the start of a
//! snapshot and the index of a backup.
//!
//! ```text
//! "FENPICT1", header length u32, segments u32, pages u32, 4 zeros, header
//! for each segment: hash 32 bytes, number u32, 4 zeros, size u64
//! for each page: table u16, 2 zeros, page u32, hash 16 bytes
//! ```

use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_ledger::shard::{CHECKPOINT_VERSION, CheckpointHeader};
use fen_raft::SnapshotPart;
use fen_store::checkpoint::{HEADER_BYTES_MAX, PAGE_BYTES, PageId};
use fen_store::segment::SegmentHash;
use std::io;
use zerocopy::FromBytes as _;

const MAGIC: &[u8; 8] = b"FENPICT1";
/// Size of the fixed prefix, which determines the length of the contents list.
pub const CONTENTS_PREFIX_BYTES: usize = 24;
const SEGMENT_ENTRY_BYTES: usize = 48;
const PAGE_ID_BYTES: usize = 24;

/// A snapshot's contents list. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotContents {
    /// The checkpoint's header, including its log position and membership.
    pub header: Bytes,
    /// The segments of the sealed journal, in order.
    pub segments: Vec<SnapshotSegmentEntry>,
    /// The checkpoint's pages.
    pub pages: Vec<SnapshotPageEntry>,
}

/// A segment of the journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotSegmentEntry {
    /// The zero-based segment number.
    pub number: u32,
    /// The hash of the entire segment.
    pub hash: SegmentHash,
    /// The size in bytes.
    pub size_bytes: u64,
}

impl SnapshotSegmentEntry {
    /// Returns the segment as a snapshot part.
    pub(crate) fn build_snapshot_part(&self) -> SnapshotPart {
        let mut hash = [0; 16];
        hash.copy_from_slice(&self.hash.bytes()[..16]);
        SnapshotPart { hash, size_bytes: self.size_bytes }
    }
}

/// A page of the checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotPageEntry {
    /// The page's table and number.
    pub id: PageId,
    /// The first half of its SHA-256.
    pub hash: [u8; 16],
}

/// Packs a page id into one number.
pub fn pack_page_id(id: PageId) -> u64 {
    u64::from(id.table) << 32 | u64::from(id.page)
}

/// The inverse of [`pack_page_id`].
pub(super) fn unpack_page_id(number: u64) -> Option<PageId> {
    let page = u32::try_from(number & u64::from(u32::MAX)).ok()?;
    Some(PageId { table: u16::try_from(number >> 32).ok()?, page })
}

/// Returns the length of the contents list that starts with these bytes, or `None` if they are too short or
/// have the wrong magic number.
pub fn parse_contents_length(mut head: &[u8]) -> Option<u64> {
    if head.len() < CONTENTS_PREFIX_BYTES || !head.starts_with(MAGIC) {
        return None;
    }
    head.advance(MAGIC.len());
    let mut count = || u64::from(head.get_u32_le());
    let (header, segments, pages) = (count(), count(), count());
    Some(
        CONTENTS_PREFIX_BYTES as u64
            + header
            + segments * SEGMENT_ENTRY_BYTES as u64
            + pages * PAGE_ID_BYTES as u64,
    )
}

impl SnapshotContents {
    /// Returns the parts that follow the contents list in a snapshot: the pages, then the segments.
    pub fn parts(&self) -> impl Iterator<Item = SnapshotPart> {
        let pages =
            self.pages.iter().map(|page| SnapshotPart { hash: page.hash, size_bytes: PAGE_BYTES as u64 });
        pages.chain(self.segments.iter().map(SnapshotSegmentEntry::build_snapshot_part))
    }

    /// Returns the segments from `from` onwards that the checkpoint depends on but the list omits. Releases up to
    /// 0.3.0 omit the segments of an archive that was unavailable when the node started.
    pub fn omitted_segments(&self, from: u32) -> impl Iterator<Item = u32> {
        let needed = match CheckpointHeader::read_from_prefix(&self.header[..]) {
            Ok((header, _)) if header.version == CHECKPOINT_VERSION => header.book.chunk,
            Ok(_) | Err(_) => 0,
        };
        (from..needed)
            .filter(|number| self.segments.binary_search_by_key(number, |entry| entry.number).is_err())
    }

    /// Returns the first of the [omitted segments](Self::omitted_segments).
    pub fn first_omitted_segment(&self, from: u32) -> Option<u32> {
        self.omitted_segments(from).next()
    }

    /// Returns the segment that contains this offset into the concatenated segments, and the offset within
    /// it.
    pub(super) fn segment_at_offset(&self, mut offset: u64) -> io::Result<(&SnapshotSegmentEntry, u64)> {
        for segment in &self.segments {
            if offset < segment.size_bytes {
                return Ok((segment, offset));
            }
            offset -= segment.size_bytes;
        }
        Err(io::ErrorKind::UnexpectedEof.into())
    }

    /// Encodes the contents list.
    pub(super) fn encode(&self) -> Bytes {
        let parts = self.segments.len() * SEGMENT_ENTRY_BYTES + self.pages.len() * PAGE_ID_BYTES;
        let mut bytes = BytesMut::with_capacity(CONTENTS_PREFIX_BYTES + self.header.len() + parts);
        let count = |count: usize| u32::try_from(count).expect("a checkpoint has fewer than 2^32 parts");
        bytes.put_slice(MAGIC);
        bytes.put_u32_le(count(self.header.len()));
        bytes.put_u32_le(count(self.segments.len()));
        bytes.put_u32_le(count(self.pages.len()));
        bytes.put_u32_le(0);
        bytes.put_slice(&self.header);
        for segment in &self.segments {
            bytes.put_slice(segment.hash.bytes());
            bytes.put_u32_le(segment.number);
            bytes.put_u32_le(0);
            bytes.put_u64_le(segment.size_bytes);
        }
        for page in &self.pages {
            bytes.put_u16_le(page.id.table);
            bytes.put_u16_le(0);
            bytes.put_u32_le(page.id.page);
            bytes.put_slice(&page.hash);
        }
        bytes.freeze()
    }

    /// Decodes a contents list. Returns `None` if the bytes are malformed.
    pub fn decode(mut bytes: Bytes) -> Option<Self> {
        if bytes.len() < CONTENTS_PREFIX_BYTES || &bytes.split_to(MAGIC.len())[..] != MAGIC {
            return None;
        }
        let mut count = || usize::try_from(bytes.get_u32_le()).ok();
        let (header, segments, pages) = (count()?, count()?, count()?);
        bytes.advance(4);
        let parts =
            segments.checked_mul(SEGMENT_ENTRY_BYTES)?.checked_add(pages.checked_mul(PAGE_ID_BYTES)?)?;
        if header > HEADER_BYTES_MAX || bytes.len() != header.checked_add(parts)? {
            return None;
        }
        let header = bytes.split_to(header);
        let segment = |mut part: Bytes| {
            let mut hash = [0; 32];
            part.copy_to_slice(&mut hash);
            let number = part.get_u32_le();
            part.advance(4);
            SnapshotSegmentEntry { number, hash: SegmentHash::new(hash), size_bytes: part.get_u64_le() }
        };
        let page = |mut part: Bytes| {
            let table = part.get_u16_le();
            part.advance(2);
            let id = PageId { table, page: part.get_u32_le() };
            let mut hash = [0; 16];
            part.copy_to_slice(&mut hash);
            SnapshotPageEntry { id, hash }
        };
        let segments = (0..segments).map(|_| segment(bytes.split_to(SEGMENT_ENTRY_BYTES))).collect();
        let pages = (0..pages).map(|_| page(bytes.split_to(PAGE_ID_BYTES))).collect();
        Some(Self { header, segments, pages })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zerocopy::IntoBytes as _;

    #[test]
    fn omitted_segments_are_detected() {
        let mut header = CheckpointHeader { version: CHECKPOINT_VERSION, ..CheckpointHeader::default() };
        header.book.chunk = 3;
        let first_omitted = |numbers: &[u32], from: u32| {
            let entry = |number: &u32| SnapshotSegmentEntry {
                number: *number,
                hash: SegmentHash::compute(b"a"),
                size_bytes: 7,
            };
            let (header, segments) =
                (Bytes::copy_from_slice(header.as_bytes()), numbers.iter().map(entry).collect());
            SnapshotContents { header, segments, pages: Vec::new() }.first_omitted_segment(from)
        };
        assert_eq!(first_omitted(&[0, 1, 2], 0), None);
        assert_eq!(first_omitted(&[], 0), Some(0));
        assert_eq!(first_omitted(&[0, 2], 0), Some(1));
        assert_eq!(first_omitted(&[0, 1], 0), Some(2));
        assert_eq!(first_omitted(&[2], 2), None, "the receiver has the earlier segments");
    }

    #[test]
    fn contents_round_trip_and_wrong_lengths_are_rejected() {
        let contents = SnapshotContents {
            header: Bytes::from_static(b"head"),
            segments: vec![SnapshotSegmentEntry {
                number: 0,
                hash: SegmentHash::compute(b"a"),
                size_bytes: 7,
            }],
            pages: vec![SnapshotPageEntry { id: PageId { table: 256, page: 9 }, hash: [3; 16] }; 2],
        };
        let bytes = contents.encode();
        assert_eq!(SnapshotContents::decode(bytes.clone()), Some(contents.clone()));
        assert_eq!(parse_contents_length(&bytes[..CONTENTS_PREFIX_BYTES]), Some(bytes.len() as u64));
        for cut in 0..bytes.len() {
            assert_eq!(SnapshotContents::decode(bytes.slice(..cut)), None, "truncated at {cut}");
        }
        let extended = [&bytes[..], &[0]].concat();
        assert_eq!(SnapshotContents::decode(Bytes::from(extended)), None);
        let id = contents.pages[0].id;
        assert_eq!(unpack_page_id(pack_page_id(id)), Some(id));
    }
}
