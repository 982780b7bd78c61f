//! An append-only store of immutable, variable-length blobs, held in pages that a checkpoint copies
//! individually.
//!
//! Variable-size data (the less common loan commands, loan-specific terms) is written here once and
//! referenced by the number of its first line. An entry is its length followed by its bytes, zero-padded to a
//! whole number of lines.

use crate::pages::{PagedTable, per_page};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The size of a line in bytes.
const LINE_BYTES: usize = 32;

/// The allocation unit of the store.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Line([u8; LINE_BYTES]);

/// The lines of a blob store.
pub(crate) type Lines = PagedTable<Line, { per_page::<Line>() }>;

/// An append-only blob store. See the module documentation.
#[derive(Default)]
pub(crate) struct BlobStore {
    pub(crate) lines: Lines,
}

impl BlobStore {
    /// Appends an entry and returns the number of its first line.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> u32 {
        let position = u32::try_from(self.lines.len()).expect("a blob store has fewer than 2^32 lines");
        let len = u32::try_from(bytes.len()).expect("an entry is no longer than a command");
        let mut entry = Vec::with_capacity(bytes.len().saturating_add(4));
        entry.extend_from_slice(&len.to_le_bytes());
        entry.extend_from_slice(bytes);
        for part in entry.chunks(LINE_BYTES) {
            let mut line = [0; LINE_BYTES];
            line[..part.len()].copy_from_slice(part);
            self.lines.push(Line(line));
        }
        position
    }

    /// Returns the entry at a position and the position of the next one, or `None` if no valid entry can
    /// start there.
    pub(crate) fn read(&self, position: u32) -> Option<(Vec<u8>, u32)> {
        let first = usize::try_from(position).ok()?;
        if first >= self.lines.len() {
            return None;
        }
        let (head, _) = self.lines.get(first).0.split_first_chunk::<4>()?;
        let len = usize::try_from(u32::from_le_bytes(*head)).ok()?;
        let total_len = len.checked_add(4)?;
        let next_position = first.checked_add(total_len.div_ceil(LINE_BYTES))?;
        if next_position > self.lines.len() {
            return None;
        }
        let mut bytes = Vec::with_capacity(total_len.next_multiple_of(LINE_BYTES));
        for line in first..next_position {
            bytes.extend_from_slice(&self.lines.get(line).0);
        }
        bytes.truncate(total_len);
        bytes.drain(..4);
        Some((bytes, u32::try_from(next_position).ok()?))
    }

    /// Returns all entries in the order in which they were written.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Option<Vec<u8>>> + '_ {
        let mut position = 0_u32;
        let end = u32::try_from(self.lines.len()).unwrap_or(u32::MAX);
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
        let positions: Vec<u32> = entries.iter().map(|entry| blobs.write(entry)).collect();
        for (entry, position) in entries.iter().zip(positions) {
            assert_eq!(&blobs.read(position).unwrap().0, entry);
        }
        let all: Vec<Vec<u8>> = blobs.entries().map(Option::unwrap).collect();
        assert_eq!(all, entries);
        assert!(blobs.read(u32::try_from(blobs.lines.len()).unwrap()).is_none());
    }
}
