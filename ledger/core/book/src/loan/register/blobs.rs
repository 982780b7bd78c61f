//! An append-only store of immutable, variable-length blobs, held in pages that a checkpoint copies
//! individually.
//!
//! Variable-size data (the less common loan commands, loan-specific terms) is written here once and referenced
//! by the number of its first block, the store's 32-byte allocation unit. An entry is its length followed by its
//! bytes, zero-padded to a whole number of blocks.

use crate::pages::{TieredTable, per_page};
use std::ops::Range;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The size of a block in bytes.
const BLOB_BLOCK_BYTES: usize = 32;

/// The allocation unit of the store.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct BlobBlock([u8; BLOB_BLOCK_BYTES]);

/// The blocks of a blob store.
pub(crate) type BlobBlockTable = TieredTable<BlobBlock, { per_page::<BlobBlock>() }>;

/// An append-only blob store. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct BlobStore {
    pub(crate) blocks: BlobBlockTable,
}

/// Returns the size of the entry that starts with these bytes, including its length field.
fn stored_entry_bytes(entry: &[u8]) -> Option<usize> {
    usize::try_from(u32::from_le_bytes(*entry.first_chunk::<4>()?)).ok()?.checked_add(4)
}

impl BlobStore {
    /// Appends an entry and returns the number of its first block.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> u64 {
        let position = u64::try_from(self.blocks.len()).unwrap_or(u64::MAX);
        let len = u32::try_from(bytes.len()).expect("an entry is no longer than a command");
        let mut entry = Vec::with_capacity(bytes.len().saturating_add(4));
        entry.extend_from_slice(&len.to_le_bytes());
        entry.extend_from_slice(bytes);
        for part in entry.chunks(BLOB_BLOCK_BYTES) {
            let mut line = [0; BLOB_BLOCK_BYTES];
            line[..part.len()].copy_from_slice(part);
            self.blocks.push(BlobBlock(line));
        }
        position
    }

    /// Returns the blocks of the entry at a position, or `None` if no valid entry can start there.
    pub(crate) fn entry_block_range(&self, position: u64) -> Option<Range<usize>> {
        let first = usize::try_from(position).ok().filter(|first| *first < self.blocks.len())?;
        let end =
            first.checked_add(stored_entry_bytes(&self.blocks.read(first).0)?.div_ceil(BLOB_BLOCK_BYTES))?;
        (end <= self.blocks.len()).then_some(first..end)
    }

    /// Returns the entry at a position and the position of the next one, or `None` if no valid entry can
    /// start there.
    pub(crate) fn read(&self, position: u64) -> Option<(Vec<u8>, u64)> {
        let lines = self.entry_block_range(position)?;
        let next_position = u64::try_from(lines.end).ok()?;
        let mut bytes = Vec::with_capacity(lines.len().saturating_mul(BLOB_BLOCK_BYTES));
        for line in lines {
            bytes.extend_from_slice(&self.blocks.read(line).0);
        }
        bytes.truncate(stored_entry_bytes(&bytes)?);
        bytes.drain(..4);
        Some((bytes, next_position))
    }

    /// Returns all stored blobs in the order in which they were written.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Option<Vec<u8>>> + '_ {
        let mut position = 0_u64;
        let end = u64::try_from(self.blocks.len()).unwrap_or(u64::MAX);
        core::iter::from_fn(move || {
            if position >= end {
                return None;
            }
            let read = self.read(position);
            position = read.as_ref().map_or(end, |(_, next_position)| *next_position);
            Some(read.map(|(bytes, _)| bytes))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_round_trip() {
        let mut blobs = BlobStore::default();
        let entries: Vec<Vec<u8>> = (0..200_u8).map(|len| vec![len; usize::from(len)]).collect();
        let positions: Vec<u64> = entries.iter().map(|entry| blobs.write(entry)).collect();
        for (entry, position) in entries.iter().zip(positions) {
            assert_eq!(&blobs.read(position).unwrap().0, entry);
        }
        let all: Vec<Vec<u8>> = blobs.entries().map(Option::unwrap).collect();
        assert_eq!(all, entries);
        assert!(blobs.read(u64::try_from(blobs.blocks.len()).unwrap()).is_none());
    }
}
