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

/// The size of a column in bytes.
pub(super) const COLUMN_BYTES: usize = 4;

/// The number of bytes read at once. It covers 32 bits at any bit offset.
const READ_WINDOW_BYTES: usize = 8;

#[derive(Clone, Copy)]
struct PackedColumnLayout {
    min: u32,
    /// The number of bits per row, from 0 to 32.
    width: u8,
}

/// Packed rows. See the module documentation.
pub(super) struct PackedRows {
    layout: Box<[PackedColumnLayout]>,
    row_bits: usize,
    /// The rows, followed by [`READ_WINDOW_BYTES`] of padding.
    bits: Box<[u8]>,
}

fn column_values(row: &[u8]) -> impl Iterator<Item = u32> {
    row.as_chunks::<COLUMN_BYTES>().0.iter().map(|bytes| u32::from_le_bytes(*bytes))
}

fn compute_column_layout(rows: &[u8], row_bytes: usize) -> Box<[PackedColumnLayout]> {
    let mut ranges = vec![(u32::MAX, 0_u32); row_bytes / COLUMN_BYTES];
    for row in rows.chunks_exact(row_bytes) {
        for ((min, max), value) in ranges.iter_mut().zip(column_values(row)) {
            (*min, *max) = (value.min(*min), value.max(*max));
        }
    }
    let column = |(min, max): (u32, u32)| {
        let width = u32::BITS - max.saturating_sub(min).leading_zeros();
        PackedColumnLayout { min, width: width.to_le_bytes()[0] }
    };
    ranges.into_iter().map(column).collect()
}

impl PackedRows {
    /// Packs consecutive rows of `row_bytes` each, which must be a positive multiple of [`COLUMN_BYTES`].
    pub(super) fn pack(rows: &[u8], row_bytes: usize) -> Self {
        assert!(row_bytes.is_multiple_of(COLUMN_BYTES), "a row consists of whole columns");
        let layout = compute_column_layout(rows, row_bytes);
        let row_bits: usize = layout.iter().map(|column| usize::from(column.width)).sum();
        let mut bits =
            Vec::with_capacity((row_bits * (rows.len() / row_bytes)).div_ceil(8) + READ_WINDOW_BYTES);
        let (mut buffer, mut buffered_bits) = (0_u64, 0_u8);
        for row in rows.chunks_exact(row_bytes) {
            for (column, value) in layout.iter().zip(column_values(row)) {
                buffer |= u64::from(value - column.min) << buffered_bits;
                buffered_bits += column.width;
                if buffered_bits >= 32 {
                    bits.extend_from_slice(&buffer.to_le_bytes()[..4]);
                    (buffer, buffered_bits) = (buffer >> 32, buffered_bits - 32);
                }
            }
        }
        bits.extend_from_slice(&buffer.to_le_bytes()[..usize::from(buffered_bits.div_ceil(8))]);
        bits.extend_from_slice(&[0; READ_WINDOW_BYTES]);
        Self { layout, row_bits, bits: bits.into_boxed_slice() }
    }

    /// Unpacks the row with this number into `row`.
    pub(super) fn read(&self, number: usize, row: &mut [u8]) {
        let mut position = number * self.row_bits;
        for (column, bytes) in self.layout.iter().zip(row.as_chunks_mut::<COLUMN_BYTES>().0) {
            let window = self.bits[position / 8..]
                .first_chunk::<READ_WINDOW_BYTES>()
                .expect("the rows are followed by padding");
            let difference = (u64::from_le_bytes(*window) >> (position % 8)) & ((1_u64 << column.width) - 1);
            let difference = u32::try_from(difference).expect("a column has at most 32 bits");
            *bytes = (column.min + difference).to_le_bytes();
            position += usize::from(column.width);
        }
    }

    /// Returns the number of bytes allocated.
    pub(super) fn allocated_bytes(&self) -> usize {
        size_of_val(&*self.layout) + self.bits.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zerocopy::IntoBytes;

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
        }
    }
}
