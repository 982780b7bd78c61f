//! An append-only blob store: bytes of any length, never changed, in pages that a checkpoint takes one by one.
//!
//! What has no fixed size (orders of the rarer kinds, terms that a loan states for itself) is written here once and
//! named by the number of its first line. An entry is its length and its bytes, filled up with zeros to whole lines.

use crate::pages::{PagedTable, per_page};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Bytes in a line.
const LINE_BYTES: usize = 32;

/// One line.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Line([u8; LINE_BYTES]);

/// The lines of a blob store.
pub(crate) type Lines = PagedTable<Line, { per_page::<Line>() }>;

/// See the module's words.
#[derive(Default)]
pub(crate) struct BlobStore {
    pub(crate) lines: Lines,
}

impl BlobStore {
    /// Writes an entry, and says where it begins.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> u32 {
        let position = u32::try_from(self.lines.len()).expect("a blob store has fewer than 2^32 lines");
        let len = u32::try_from(bytes.len()).expect("an entry is as short as a command");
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

    /// The entry that begins at a place, and where the next one begins; `None` where none can.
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

    /// All entries, in the order written.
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
