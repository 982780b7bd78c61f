//! Merkle trees over segments' records, from which proofs are built. See the `fen-proof` crate.
//!
//! A segment holds 65,536 records and starts at a multiple of that, so the hash of its records is a complete
//! subtree of the tree over all records. It is computed when a digest or proof first needs it, never during
//! sealing. That makes no externally visible difference until a root is signed, and keeps the cost off the
//! transfer path. Roots are stored in the file `roots` (68 bytes per segment), each with the hash of the
//! segment that it was computed from.
//!
//! **Invariants.** A segment's bytes are verified against the hash in its name before its records are hashed.
//! The file is only a cache, and is rebuilt if it is corrupt, foreign or lost. Tested in `journal/tests` and
//! by every proof.

use super::{Journal, JournalError};
use crate::segment::{RECORDS_PER_BLOCK, SegmentHash, SegmentReader, block_and_row, usize_to_u32};
use fen_book::CHUNK_RECORDS;
use fen_proof::TreeHash;
use fen_proof::tree::PerfectTree;
use std::collections::BTreeMap;
use zerocopy::IntoBytes as _;

const ROOTS_FILE_NAME: &str = "roots";
const MAGIC: [u8; 8] = *b"FENROOT1";
const ENTRY_BYTES: usize = 4 + 32 + 32;
const CHECKSUM_BYTES: usize = 4;

/// The cache of computed roots.
#[derive(Default)]
pub(super) struct SegmentRootCache {
    is_loaded: bool,
    /// Whether memory has roots that the file lacks.
    is_dirty: bool,
    by_segment: BTreeMap<u32, (SegmentHash, TreeHash)>,
}

impl SegmentRootCache {
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        for (number, (hash, root)) in &self.by_segment {
            bytes.extend_from_slice(&number.to_le_bytes());
            bytes.extend_from_slice(hash.bytes());
            bytes.extend_from_slice(root.bytes());
        }
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes the file. Returns `None` if it is corrupt.
    fn from_bytes(bytes: &[u8]) -> Option<BTreeMap<u32, (SegmentHash, TreeHash)>> {
        let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        let entries = body.strip_prefix(&MAGIC)?;
        if crc32c::crc32c(body).to_le_bytes() != *checksum || !entries.len().is_multiple_of(ENTRY_BYTES) {
            return None;
        }
        let entry = |bytes: &[u8; ENTRY_BYTES]| {
            let (number, hashes) = bytes.split_first_chunk::<4>()?;
            let (hash, root) = hashes.split_first_chunk::<32>()?;
            let root = root.first_chunk::<32>()?;
            Some((u32::from_le_bytes(*number), (SegmentHash::new(*hash), TreeHash::new(*root))))
        };
        entries.as_chunks::<ENTRY_BYTES>().0.iter().map(entry).collect()
    }
}

impl Journal {
    /// Returns the full Merkle tree over one segment's records.
    pub fn record_tree(&self, number: u32) -> Result<PerfectTree, JournalError> {
        let view = self.sealed_snapshot();
        let hash = self.segment_meta(&view, number)?.hash;
        let segment = self.segment_in_snapshot(&view, number)?;
        segment.verify(&hash)?;
        let mut reader = SegmentReader::new(segment);
        let mut leaves = Vec::with_capacity(CHUNK_RECORDS);
        for position in 0..usize_to_u32(CHUNK_RECORDS) {
            let (block, row) = block_and_row(position);
            assert!(row < RECORDS_PER_BLOCK, "the row is within its block");
            leaves.push(TreeHash::leaf(reader.read_record(block, row)?.as_bytes()));
        }
        Ok(PerfectTree::new(leaves))
    }

    /// Returns the Merkle root of one segment's records. It is computed once per segment.
    pub fn record_root(&self, number: u32) -> Result<TreeHash, JournalError> {
        let hash = self.segment_meta(&self.sealed_snapshot(), number)?.hash;
        let mut roots = self.merkle_root_cache.lock();
        if !roots.is_loaded {
            let bytes = self.files.read(ROOTS_FILE_NAME)?;
            roots.by_segment =
                bytes.and_then(|bytes| SegmentRootCache::from_bytes(&bytes)).unwrap_or_default();
            roots.is_loaded = true;
        }
        if let Some((segment_hash, root)) = roots.by_segment.get(&number)
            && *segment_hash == hash
        {
            return Ok(*root);
        }
        let root = self.record_tree(number)?.root();
        roots.by_segment.insert(number, (hash, root));
        roots.is_dirty = true;
        Ok(root)
    }

    /// Persists the computed roots, so that later callers need not recompute them.
    pub fn persist_record_roots(&self) -> Result<(), JournalError> {
        let mut roots = self.merkle_root_cache.lock();
        if roots.is_dirty {
            let bytes = roots.to_bytes();
            self.files.write(ROOTS_FILE_NAME, |write| write(&bytes))?;
            roots.is_dirty = false;
        }
        Ok(())
    }

    /// Recomputes every stored root from its records. Returns the mismatches and read errors.
    pub fn verify_record_roots(&self) -> Vec<JournalError> {
        let stored = match self.files.read(ROOTS_FILE_NAME) {
            Ok(bytes) => bytes.and_then(|bytes| SegmentRootCache::from_bytes(&bytes)).unwrap_or_default(),
            Err(error) => return vec![error],
        };
        let check = |(number, (hash, root)): (u32, (SegmentHash, TreeHash))| {
            let view = self.sealed_snapshot();
            // Missing segments are reported by `damage`, like all other segments.
            let Ok(meta) = self.segment_meta(&view, number) else { return None };
            match self.record_tree(number) {
                Ok(tree) if meta.hash == hash && tree.root() == root => None,
                Ok(_) => Some(JournalError::HistoryMismatch { segment_number: number }),
                Err(error) => Some(error),
            }
        };
        stored.into_iter().filter_map(check).collect()
    }
}
