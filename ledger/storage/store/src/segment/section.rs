//! Sections: the parts of a file that are read and checksummed separately.
//!
//! On disk, a section is its body followed by a little-endian crc32c over the section's identity (kind, index
//! in the file, file number) and the body. A misdirected section is therefore detected just like a flipped
//! bit.

use super::bits::{MalformedError, PADDING_BYTES, u32_to_usize};
use super::{FileSection, JournalError};
use crate::disk::File;
use std::ops::Range;
use std::path::Path;
use zerocopy::{FromBytes, IntoBytes};

/// The size of the checksum that ends every section.
pub(crate) const CRC_BYTES: usize = 4;

/// The file that a section belongs to, used for its checksum and in errors.
#[derive(Clone, Copy)]
pub(crate) struct SectionReadContext<'a> {
    pub(crate) file: &'a dyn File,
    pub(crate) path: &'a Path,
    /// The segment's number; for a run, that of its first segment.
    pub(crate) segment_number: u32,
}

/// A verified section in memory, padded with zeros.
pub(crate) struct SectionBody {
    bytes: Vec<u8>,
}

impl SectionBody {
    /// Returns the body, including the zero padding.
    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the offset at which the padding starts.
    pub(crate) fn unpadded_length(&self) -> usize {
        self.bytes.len() - PADDING_BYTES
    }
}

fn checksum(section: FileSection, number: u32, body: &[u8]) -> u32 {
    let (kind, index) = match section {
        FileSection::HeaderOrTrailer => (1u32, 0),
        FileSection::Directory => (2, 0),
        FileSection::Block(index) => (3, index),
        FileSection::AccountPage(index) => (4, index),
        FileSection::OpeningBalancePage(index) => (5, index),
        FileSection::BloomFilter => (6, 0),
        FileSection::WholeFile => (7, 0),
        FileSection::RowGroup(index) => (8, index),
    };
    let mut identity = [0; 12];
    for (slot, part) in identity.as_chunks_mut::<4>().0.iter_mut().zip([kind, index, number]) {
        slot.copy_from_slice(&part.to_le_bytes());
    }
    crc32c::crc32c_append(crc32c::crc32c(&identity), body)
}

/// Appends the checksum of the body that starts at `start`.
pub(crate) fn seal(section: FileSection, number: u32, start: usize, out: &mut Vec<u8>) {
    let crc = checksum(section, number, &out[start..]);
    out.extend_from_slice(&crc.to_le_bytes());
}

impl SectionReadContext<'_> {
    /// Reads and verifies the section in `range`, which must be within the file.
    pub(crate) fn read(&self, section: FileSection, range: &Range<u64>) -> Result<SectionBody, JournalError> {
        let length = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(0);
        let Some(body) = length.checked_sub(CRC_BYTES) else {
            return Err(self.corruption_error(section, range.start, "shorter than its checksum"));
        };
        let mut bytes = vec![0; length + PADDING_BYTES];
        self.read_at(&mut bytes[..length], range.start)?;
        self.verify_checksum(section, range.start, &bytes[..length])?;
        bytes[body..].fill(0);
        bytes.truncate(body + PADDING_BYTES);
        Ok(SectionBody { bytes })
    }

    /// Reads the trailer of a file of `size` bytes, without verifying it, and returns it with its offset.
    pub(crate) fn read_trailer<T: FromBytes + IntoBytes>(&self, size: u64) -> Result<(T, u64), JournalError> {
        let too_short = || self.corruption_error(FileSection::HeaderOrTrailer, 0, "the file is too short");
        let offset = size.checked_sub(size_of::<T>() as u64).ok_or_else(too_short)?;
        let mut trailer = T::new_zeroed();
        let read = self.file.read_at(trailer.as_mut_bytes(), offset);
        read.map_err(|source| JournalError::from_io(self.path, "reading the trailer", source))?;
        Ok((trailer, offset))
    }

    /// Reads bytes without verifying them.
    pub(crate) fn read_at(&self, bytes: &mut [u8], start: u64) -> Result<(), JournalError> {
        self.file.read_at(bytes, start).map_err(|source| JournalError::from_io(self.path, "reading", source))
    }

    /// Verifies a section that was read together with its checksum. `start` is its offset in the file.
    pub(crate) fn verify_checksum(
        &self,
        section: FileSection,
        start: u64,
        bytes: &[u8],
    ) -> Result<(), JournalError> {
        let Some((body, stored)) = bytes.split_last_chunk::<CRC_BYTES>() else {
            return Err(self.corruption_error(section, start, "shorter than its checksum"));
        };
        if u32::from_le_bytes(*stored) == checksum(section, self.segment_number, body) {
            Ok(())
        } else {
            Err(self.corruption_error(section, start, "checksum mismatch"))
        }
    }

    /// Reads the section at `start` directly into `out`, which has the length of its body, and verifies it.
    pub(crate) fn read_into(
        &self,
        section: FileSection,
        start: u64,
        out: &mut [u8],
    ) -> Result<(), JournalError> {
        let mut crc = [0; CRC_BYTES];
        self.read_at(out, start)?;
        let end = start.saturating_add(u64::try_from(out.len()).unwrap_or(u64::MAX));
        self.read_at(&mut crc, end)?;
        if u32::from_le_bytes(crc) == checksum(section, self.segment_number, out) {
            Ok(())
        } else {
            Err(self.corruption_error(section, start, "checksum mismatch"))
        }
    }

    /// Creates the error for a corrupt section.
    pub(crate) fn corruption_error(
        &self,
        section: FileSection,
        offset: u64,
        reason: &'static str,
    ) -> JournalError {
        JournalError::Corrupt { file: self.path.to_path_buf(), section, offset, reason }
    }

    /// Creates the error for a section with a valid checksum but malformed content.
    pub(crate) fn malformed_error(
        &self,
        section: FileSection,
        start: u64,
        malformed: MalformedError,
    ) -> JournalError {
        let offset = start.saturating_add(u64::try_from(malformed.offset).unwrap_or(0));
        self.corruption_error(section, offset, "the checksum is valid but the content is malformed")
    }
}

/// Returns the range at `index`, given a list of end offsets whose first range starts at `start`.
pub(crate) fn range_from_ends(start: u32, ends: &[u32], index: u32) -> Option<Range<u64>> {
    let end = *ends.get(u32_to_usize(index))?;
    let range_start =
        index.checked_sub(1).map_or(Some(start), |previous| ends.get(u32_to_usize(previous)).copied())?;
    Some(u64::from(range_start)..u64::from(end))
}
