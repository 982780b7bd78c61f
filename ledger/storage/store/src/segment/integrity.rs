//! Checks that a segment's entire file is intact.
//!
//! The SHA-256 in the file's name is authoritative. Without SHA instructions it takes tens of milliseconds of CPU time,
//! so a file that is read again and again is compared with a checksum of the bytes that had that hash.

use super::{FileSection, JournalError, Segment};
use data_encoding::HEXLOWER;
use fen_proof::Sha256Hasher;

/// The number of bytes that are read or hashed at a time. They fit into the CPU's cache.
const PART_BYTES: usize = 256 << 10;

/// The SHA-256 of all bytes of a segment's file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentHash([u8; 32]);

impl SegmentHash {
    /// Hashes these bytes.
    pub fn compute(bytes: &[u8]) -> Self {
        Self(fen_proof::sha256(&[bytes]))
    }

    /// Hashes these bytes, and calls `pause` after each part.
    pub(crate) fn compute_with_pauses(bytes: &[u8], pause: &mut dyn FnMut()) -> Self {
        let mut hasher = Sha256Hasher::default();
        for part in bytes.chunks(PART_BYTES) {
            hasher.update(part);
            pause();
        }
        Self(hasher.finish())
    }

    /// Wraps a previously stored hash.
    pub const fn new(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the 32 bytes.
    pub const fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl std::fmt::Display for SegmentHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl std::fmt::Debug for SegmentHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SegmentHash({self})")
    }
}

/// The CRC-32 of all bytes of a segment's file. It detects accidents but not forgeries, and is never stored.
///
/// Its polynomial differs from that of the sections' crc32c. Any section that ends with its own CRC adds the same to a
/// CRC with that polynomial, which would therefore miss one valid section in the place of another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentChecksum(u32);

impl SegmentChecksum {
    pub(crate) fn compute(bytes: &[u8]) -> Self {
        Self(crc32fast::hash(bytes))
    }
}

impl Segment {
    /// Reads the entire file and verifies it against the hash in its name.
    pub fn verify(&self, hash: &SegmentHash) -> Result<(), JournalError> {
        self.verify_and_checksum(hash).map(drop)
    }

    /// Like [`Self::verify`], and returns the checksum of the verified bytes.
    pub(crate) fn verify_and_checksum(&self, hash: &SegmentHash) -> Result<SegmentChecksum, JournalError> {
        let (mut sha256, mut crc) = (Sha256Hasher::default(), crc32fast::Hasher::new());
        self.read_in_parts(&mut |part| {
            sha256.update(part);
            crc.update(part);
        })?;
        self.check_hash(SegmentHash(sha256.finish()), hash)?;
        Ok(SegmentChecksum(crc.finalize()))
    }

    /// Reads the entire file and returns its checksum.
    pub(crate) fn read_checksum(&self) -> Result<SegmentChecksum, JournalError> {
        let mut crc = crc32fast::Hasher::new();
        self.read_in_parts(&mut |part| crc.update(part))?;
        Ok(SegmentChecksum(crc.finalize()))
    }

    fn read_in_parts(&self, visit: &mut dyn FnMut(&[u8])) -> Result<(), JournalError> {
        let mut buffer = vec![0; PART_BYTES];
        for offset in (0..self.size).step_by(PART_BYTES) {
            let length = usize::try_from(self.size - offset).map_or(PART_BYTES, |rest| rest.min(PART_BYTES));
            let part = &mut buffer[..length];
            self.file
                .read_at(part, offset)
                .map_err(|source| JournalError::from_io(&self.path, "reading", source))?;
            visit(part);
        }
        Ok(())
    }

    /// Returns the entire file after verifying it against the hash in its name.
    pub fn read_verified_bytes(&self, hash: &SegmentHash) -> Result<Vec<u8>, JournalError> {
        let mut bytes = vec![0; usize::try_from(self.size).unwrap_or(0)];
        self.file
            .read_at(&mut bytes, 0)
            .map_err(|source| JournalError::from_io(&self.path, "reading", source))?;
        self.check_hash(SegmentHash::compute(&bytes), hash)?;
        Ok(bytes)
    }

    fn check_hash(&self, actual: SegmentHash, expected: &SegmentHash) -> Result<(), JournalError> {
        if actual == *expected {
            return Ok(());
        }
        Err(self.section_read_context().corruption_error(
            FileSection::WholeFile,
            0,
            "its SHA-256 does not match its file name",
        ))
    }
}
