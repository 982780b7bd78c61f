//! An ordered map of rows of integers, for indexes that grow with history. The first two columns of a row are its key.
//!
//! Rows are stored in sorted chunks. A chunk omits the high bytes that all of its rows share in a column, so a constant column takes
//! no memory and a random one eight bytes per row. The rows of a chunk have the same size, so a search decodes only the keys that it
//! compares. A clone shares all chunks with the original, and a write copies one of them.
//!
//! **Limits.** Chunks are not merged, and a removal does not narrow the columns of its chunk.

use std::ops::Range;
use std::sync::Arc;

const CHUNK_ROWS_MAX: usize = if cfg!(test) { 4 } else { 128 };
/// Follows the last row of a chunk, so that every value can be read as eight bytes.
const PADDING: [u8; 8] = [0; 8];

type Key = (u64, u64);

fn key_of<const COLUMNS: usize>(row: [u64; COLUMNS]) -> Key {
    (row[0], row[1])
}

/// Returns the largest value that fits in `width` bytes.
fn value_max(width: u8) -> u64 {
    u64::MAX.checked_shr(u64::BITS - 8 * u32::from(width)).unwrap_or(0)
}

/// Sorted rows. A value is stored as the low bytes of its XOR with the column's base; the other bytes of that XOR are zero.
struct Chunk<const COLUMNS: usize> {
    bases: [u64; COLUMNS],
    /// The stored bytes per value, from 0 to 8.
    widths: [u8; COLUMNS],
    /// The sum of the widths.
    row_bytes: usize,
    row_count: usize,
    /// The rows and the padding, without spare capacity.
    bytes: Vec<u8>,
}

impl<const COLUMNS: usize> Chunk<COLUMNS> {
    /// Stores one or more sorted rows with the smallest widths.
    fn pack(rows: &[[u64; COLUMNS]]) -> Self {
        let bases = rows[0];
        let widths: [u8; COLUMNS] = std::array::from_fn(|column| {
            let differing_bits = rows.iter().fold(0_u64, |bits, row| bits | (row[column] ^ bases[column]));
            (0..8_u8).find(|width| differing_bits <= value_max(*width)).unwrap_or(8)
        });
        let row_bytes: usize = widths.into_iter().map(usize::from).sum();
        let bytes = Vec::with_capacity(rows.len() * row_bytes + PADDING.len());
        let mut chunk = Self { bases, widths, row_bytes, row_count: rows.len(), bytes };
        for row in rows {
            chunk.append_row_bytes(*row);
        }
        chunk.bytes.extend_from_slice(&PADDING);
        chunk
    }

    fn fits(&self, row: [u64; COLUMNS]) -> bool {
        (0..COLUMNS).all(|column| (row[column] ^ self.bases[column]) <= value_max(self.widths[column]))
    }

    /// Encodes a row that [fits](Self::fits).
    fn append_row_bytes(&mut self, row: [u64; COLUMNS]) {
        for ((value, base), width) in row.into_iter().zip(self.bases).zip(self.widths) {
            self.bytes.extend_from_slice(&(value ^ base).to_le_bytes()[..usize::from(width)]);
        }
    }

    /// Decodes the first `COUNT` columns of a row.
    fn decode<const COUNT: usize>(&self, position: usize) -> [u64; COUNT] {
        let (mut values, mut offset) = ([0_u64; COUNT], position * self.row_bytes);
        for ((value, base), width) in values.iter_mut().zip(self.bases).zip(self.widths) {
            let stored = self.bytes[offset..].first_chunk::<8>().expect("padding follows the last row");
            *value = (u64::from_le_bytes(*stored) & value_max(width)) ^ base;
            offset += usize::from(width);
        }
        values
    }

    fn key(&self, position: usize) -> Key {
        key_of(self.decode::<2>(position))
    }

    fn rows(&self, positions: Range<usize>) -> impl Iterator<Item = [u64; COLUMNS]> {
        positions.map(move |position| self.decode::<COLUMNS>(position))
    }

    /// Returns the position of the row with a key, or the empty range at which it belongs.
    fn search(&self, key: Key) -> Range<usize> {
        let (mut low, mut high) = (0, self.row_count);
        while low < high {
            let middle = low + (high - low) / 2;
            if self.key(middle) < key {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        let end = if low < self.row_count && self.key(low) == key { low + 1 } else { low };
        low..end
    }

    /// Returns a copy in which `row`, if any, replaces a range of rows. The others are encoded again only if it needs wider columns.
    fn splice(&self, Range { start, end }: Range<usize>, row: Option<[u64; COLUMNS]>) -> Self {
        if row.is_some_and(|row| !self.fits(row)) {
            let rows: Vec<_> = self.rows(0..start).chain(row).chain(self.rows(end..self.row_count)).collect();
            return Self::pack(&rows);
        }
        let row_count = self.row_count - (end - start) + usize::from(row.is_some());
        let bytes = Vec::with_capacity(row_count * self.row_bytes + PADDING.len());
        let mut chunk = Self { row_count, bytes, ..*self };
        chunk.bytes.extend_from_slice(&self.bytes[..start * self.row_bytes]);
        if let Some(row) = row {
            chunk.append_row_bytes(row);
        }
        chunk.bytes.extend_from_slice(&self.bytes[end * self.row_bytes..]);
        chunk
    }
}

/// See the module documentation. A row has at least two columns, and no chunk is empty.
#[derive(Clone, Default)]
pub struct CompactMap<const COLUMNS: usize>(Vec<Arc<Chunk<COLUMNS>>>);

impl<const COLUMNS: usize> CompactMap<COLUMNS> {
    /// Returns whether the map has no rows.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the index of the chunk in which a key belongs, or 0 if the map is empty.
    fn chunk_index(&self, key: Key) -> usize {
        self.0.partition_point(|chunk| chunk.key(0) <= key).saturating_sub(1)
    }

    pub(crate) fn get(&self, key: Key) -> Option<[u64; COLUMNS]> {
        let chunk = self.0.get(self.chunk_index(key))?;
        chunk.rows(chunk.search(key)).next()
    }

    /// Returns all rows.
    pub fn rows(&self) -> impl Iterator<Item = [u64; COLUMNS]> {
        self.0.iter().flat_map(|chunk| chunk.rows(0..chunk.row_count))
    }

    /// Returns the rows whose key starts with `first`.
    pub fn rows_with_prefix(&self, first: u64) -> impl Iterator<Item = [u64; COLUMNS]> {
        let chunks = self.0[self.chunk_index((first, 0))..].iter();
        let rows = chunks.flat_map(move |chunk| chunk.rows(chunk.search((first, 0)).start..chunk.row_count));
        rows.take_while(move |row| row[0] == first)
    }

    /// Returns the row that is replaced.
    pub fn insert(&mut self, row: [u64; COLUMNS]) -> Option<[u64; COLUMNS]> {
        let index = self.chunk_index(key_of(row));
        let Some(chunk) = self.0.get(index) else {
            self.0.push(Arc::new(Chunk::pack(&[row])));
            return None;
        };
        let positions = chunk.search(key_of(row));
        let replaced = chunk.rows(positions.clone()).next();
        let chunk = chunk.splice(positions, Some(row));
        if chunk.row_count > CHUNK_ROWS_MAX {
            let rows: Vec<_> = chunk.rows(0..chunk.row_count).collect();
            let (lower_half, upper_half) = rows.split_at(CHUNK_ROWS_MAX / 2);
            self.0[index] = Arc::new(Chunk::pack(lower_half));
            self.0.insert(index + 1, Arc::new(Chunk::pack(upper_half)));
        } else {
            self.0[index] = Arc::new(chunk);
        }
        replaced
    }

    /// Removes the row with this key and returns it.
    pub fn remove(&mut self, key: Key) -> Option<[u64; COLUMNS]> {
        let index = self.chunk_index(key);
        let chunk = self.0.get(index)?;
        let positions = chunk.search(key);
        let removed = chunk.rows(positions.clone()).next()?;
        let chunk = chunk.splice(positions, None);
        if chunk.row_count == 0 {
            self.0.remove(index);
        } else {
            self.0[index] = Arc::new(chunk);
        }
        Some(removed)
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(Key) -> bool) {
        self.0.retain_mut(|chunk| {
            let rows: Vec<_> = chunk.rows(0..chunk.row_count).filter(|row| is_kept(key_of(*row))).collect();
            if (1..chunk.row_count).contains(&rows.len()) {
                *chunk = Arc::new(Chunk::pack(&rows));
            }
            !rows.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{CompactMap, Key, PADDING};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;
    use std::collections::BTreeMap;

    #[test]
    fn bytes_that_all_rows_share_are_not_stored() {
        let mut map = CompactMap::<4>::default();
        for row in [[7, u64::MAX, 0, 0], [7, u64::MAX - 256, 0, u64::MAX], [7, u64::MAX - 1, 0, 5]] {
            map.insert(row);
        }
        assert_eq!(map.0[0].widths, [0, 2, 0, 8]);
        assert_eq!(map.0[0].bytes.len(), 3 * 10 + PADDING.len());
    }

    /// Returns a key column from few values, so that keys repeat.
    fn any_key_column() -> impl Strategy<Value = u64> {
        select(vec![0, 1, 255, 256, 1 << 40, u64::MAX - 1, u64::MAX])
    }

    /// Returns a value of any width.
    fn any_value() -> impl Strategy<Value = u64> {
        (any::<u64>(), 0..64_u32).prop_map(|(bits, shift)| bits >> shift)
    }

    proptest! {
        #[test]
        fn behaves_like_a_btree_map(
            steps in vec((any_key_column(), any_key_column(), any_value(), 0..20_u8), 0..100)
        ) {
            let (mut map, mut model) = (CompactMap::<4>::default(), BTreeMap::<Key, [u64; 4]>::new());
            for (first, second, value, operation) in steps {
                let (key, clone, before) = ((first, second), map.clone(), model.clone());
                assert_eq!(map.get(key), model.get(&key).copied());
                if operation == 0 {
                    map.retain(|other| other.0 != first);
                    model.retain(|other, _| other.0 != first);
                } else if operation < 6 {
                    assert_eq!(map.remove(key), model.remove(&key));
                } else {
                    let row = [first, second, value, !value];
                    assert_eq!(map.insert(row), model.insert(key, row));
                }
                let expected = model.values().copied().filter(|row| row[0] == first);
                assert!(map.rows_with_prefix(first).eq(expected));
                assert!(map.rows().eq(model.values().copied()));
                assert_eq!(map.is_empty(), model.is_empty());
                assert!(clone.rows().eq(before.into_values()));
            }
        }
    }
}
