//! Frame-of-reference bit packing of fixed-size records.
//!
//! A record is treated as a row of 32-bit columns. Each column stores its minimum once, and each row stores its
//! difference from that minimum in as many bits as the largest difference needs. A column that is equal in all
//! rows, such as a currency or the upper part of an amount, takes no bits. All rows have the same length, so
//! any row can be read without the others.

#![allow(
    clippy::arithmetic_side_effects,
    reason = "positions are bounded by the bits of one page, and values by their column's minimum and maximum"
)]

use zerocopy::IntoBytes;

/// The size of a column in bytes.
pub(super) const COLUMN_BYTES: usize = 4;

/// The number of bytes read at once. It covers 32 bits at any bit offset.
const BIT_UNPACK_WORD_BYTES: usize = 8;

/// A column whose value differs between rows.
#[derive(Clone, Copy)]
struct VaryingColumn {
    min: u32,
    /// The column's position in a row.
    column_index: u16,
    /// The number of bits that the column takes in each packed row, from 1 to 32.
    width_bits: u8,
}

impl VaryingColumn {
    /// Returns the value whose difference is stored at a bit position.
    #[inline]
    fn value_at(self, bits: &[u8], position: usize) -> [u8; COLUMN_BYTES] {
        let window = bits[position / 8..].first_chunk().expect("the rows are followed by padding");
        let difference = (u64::from_le_bytes(*window) >> (position % 8)) & ((1_u64 << self.width_bits) - 1);
        let [low @ .., _, _, _, _] = (u64::from(self.min) + difference).to_le_bytes();
        low
    }
}

/// Packed rows. See the module documentation.
#[derive(Clone)]
pub(crate) struct PackedRows {
    /// A row with the minimum of every column.
    column_minimums: Box<[u8]>,
    varying_columns: Box<[VaryingColumn]>,
    row_bits: usize,
    /// The bit-packed rows, followed by [`BIT_UNPACK_WORD_BYTES`] of padding.
    packed_data: Box<[u8]>,
}

fn column_values(row: &[u8]) -> impl Iterator<Item = u32> {
    row.as_chunks::<COLUMN_BYTES>().0.iter().map(|bytes| u32::from_le_bytes(*bytes))
}

/// Returns a row with the minimum of every column, and the width of every column.
fn minimums_and_widths(rows: &[u8], row_bytes: usize) -> (Vec<u8>, Vec<u8>) {
    let columns = row_bytes / COLUMN_BYTES;
    let (mut minimums, mut maximums) = (vec![u32::MAX; columns], vec![0_u32; columns]);
    for row in rows.chunks_exact(row_bytes) {
        for ((min, max), value) in minimums.iter_mut().zip(&mut maximums).zip(column_values(row)) {
            (*min, *max) = (value.min(*min), value.max(*max));
        }
    }
    let width = |(min, max): (&u32, u32)| max.saturating_sub(*min).bit_width().to_le_bytes()[0];
    (minimums.as_bytes().to_vec(), minimums.iter().zip(maximums).map(width).collect())
}

impl PackedRows {
    fn from_minimums_and_widths(minimums: &[u8], widths: &[u8]) -> Self {
        let columns = (0..=u16::MAX).zip(column_values(minimums)).zip(widths);
        let columns = columns.map(|((column_index, min), width)| VaryingColumn {
            min,
            column_index,
            width_bits: *width,
        });
        Self {
            column_minimums: minimums.into(),
            varying_columns: columns.filter(|column| column.width_bits > 0).collect(),
            row_bits: widths.iter().copied().map(usize::from).sum(),
            packed_data: Box::default(),
        }
    }

    /// Returns the size of `packed_data` in bytes for this many rows.
    fn packed_bytes(&self, count: usize) -> usize {
        (self.row_bits * count).div_ceil(8) + BIT_UNPACK_WORD_BYTES
    }

    /// Packs consecutive rows of `row_bytes` each, which must be a positive multiple of [`COLUMN_BYTES`].
    pub(crate) fn pack(rows: &[u8], row_bytes: usize) -> Self {
        assert!(row_bytes.is_multiple_of(COLUMN_BYTES), "a row consists of whole columns");
        let (minimums, widths) = minimums_and_widths(rows, row_bytes);
        let packed = Self::from_minimums_and_widths(&minimums, &widths);
        let mut bits = vec![0; packed.packed_bytes(rows.len() / row_bytes)];
        let (mut buffer, mut buffered_bits, mut written) = (0_u64, 0_usize, 0_usize);
        for row in rows.chunks_exact(row_bytes) {
            let values = row.as_chunks::<COLUMN_BYTES>().0;
            for column in &packed.varying_columns {
                let value = u32::from_le_bytes(values[usize::from(column.column_index)]);
                buffer |= u64::from(value - column.min) << buffered_bits;
                buffered_bits += usize::from(column.width_bits);
                bits[written..written + BIT_UNPACK_WORD_BYTES].copy_from_slice(&buffer.to_le_bytes());
                let full_bytes = buffered_bits / 8;
                (buffer, buffered_bits) = (buffer >> (full_bytes * 8), buffered_bits % 8);
                written += full_bytes;
            }
        }
        Self { packed_data: bits.into_boxed_slice(), ..packed }
    }

    /// Appends the stored form: the row of minimums, a byte with the width of each column, and the padded rows.
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) {
        let mut widths = vec![0; self.row_bytes() / COLUMN_BYTES];
        for column in &self.varying_columns {
            widths[usize::from(column.column_index)] = column.width_bits;
        }
        for part in [&self.column_minimums, &widths[..], &self.packed_data] {
            bytes.extend_from_slice(part);
        }
    }

    /// Reads the stored form of `count` rows. Returns `None` if a width or the length is invalid.
    pub(crate) fn decode(bytes: &[u8], row_bytes: usize, count: usize) -> Option<Self> {
        let (minimums, rest) = bytes.split_at_checked(row_bytes)?;
        let (widths, bits) = rest.split_at_checked(row_bytes / COLUMN_BYTES)?;
        let packed = Self::from_minimums_and_widths(minimums, widths);
        let is_valid = row_bytes.is_multiple_of(COLUMN_BYTES)
            && widths.iter().all(|width| u32::from(*width) <= u32::BITS)
            && bits.len() == packed.packed_bytes(count);
        is_valid.then(|| Self { packed_data: bits.into(), ..packed })
    }

    /// Returns the size of an unpacked row.
    pub(crate) fn row_bytes(&self) -> usize {
        self.column_minimums.len()
    }

    /// Unpacks the row with this number into `row`.
    #[inline]
    pub(crate) fn read(&self, number: usize, row: &mut [u8]) {
        row.copy_from_slice(&self.column_minimums);
        let (values, mut position) = (row.as_chunks_mut::<COLUMN_BYTES>().0, number * self.row_bits);
        for column in &self.varying_columns {
            values[usize::from(column.column_index)] = column.value_at(&self.packed_data, position);
            position += usize::from(column.width_bits);
        }
    }

    /// Unpacks as many rows as fit in `rows`, from the first.
    pub(crate) fn read_all(&self, rows: &mut [u8]) {
        self.read_prefixes(rows, self.row_bytes());
    }

    /// Like [`PackedRows::read_all`], for the whole columns in the first `prefix_bytes` of each row.
    #[inline]
    pub(crate) fn read_prefixes(&self, rows: &mut [u8], prefix_bytes: usize) {
        for row in rows.chunks_exact_mut(prefix_bytes) {
            row.copy_from_slice(&self.column_minimums[..prefix_bytes]);
        }
        let (values, columns, mut first) =
            (rows.as_chunks_mut::<COLUMN_BYTES>().0, prefix_bytes / COLUMN_BYTES, 0);
        for column in
            self.varying_columns.iter().take_while(|column| usize::from(column.column_index) < columns)
        {
            let mut position = first;
            for row in values.chunks_exact_mut(columns) {
                row[usize::from(column.column_index)] = column.value_at(&self.packed_data, position);
                position += self.row_bits;
            }
            first += usize::from(column.width_bits);
        }
    }

    /// Starts loading a row into the CPU cache.
    #[inline]
    pub(crate) fn prefetch(&self, number: usize) {
        crate::cpu_cache::prefetch(&self.packed_data[number * self.row_bits / 8]);
    }

    /// Returns the number of bytes allocated.
    pub(crate) fn allocated_bytes(&self) -> usize {
        self.column_minimums.len() + size_of_val(&*self.varying_columns) + self.packed_data.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_round_trip_at_every_width_and_offset() {
        for width in 0..=32 {
            let max = u32::MAX.checked_shr(32 - width).unwrap_or(0);
            let row = |n: u32| [n % 2, u32::MAX - (n.wrapping_mul(0x9e37_79b9) & max), 7, max * (n % 2)];
            let rows: Vec<[u32; 4]> = (0..67).map(row).collect();
            let columns = PackedRows::pack(rows.as_bytes(), 16);
            assert!(columns.row_bits <= usize::try_from(1 + 2 * width).unwrap());
            for (number, expected) in rows.iter().enumerate() {
                let mut actual = [9_u32; 4];
                columns.read(number, actual.as_mut_bytes());
                assert_eq!(actual, *expected, "width {width}, row {number}");
            }
            let (mut stored, mut all) = (Vec::new(), vec![[9_u32; 4]; rows.len()]);
            columns.encode(&mut stored);
            PackedRows::decode(&stored, 16, rows.len()).unwrap().read_all(all.as_mut_bytes());
            assert_eq!(all, rows, "width {width}");
        }
    }
}
