//! A column of up to 256 integers, stored in the smallest of three encodings. Each supports random access by
//! index.
//!
//! - *constant*: a single value.
//! - *linear*: `base + slope * index + residual`, with the residuals bit-packed to one width. The few that do
//!   not fit are stored as exceptions with their index. Sequential ids and timestamps have zero-width
//!   residuals.
//! - *dictionary*: up to [`DICTIONARY_VALUES_MAX`] distinct values, and bit-packed indexes into them.
//!
//! Values that no encoding compresses may be stored out of line, as flagged in the column table; see the
//! `block` module.
//!
//! All arithmetic wraps at 64 bits, so any values have a linear encoding. The choice of encoding depends only
//! on the values.

use super::bits::{
    ByteCursor, MalformedError, bit_width, low_bits_mask, pack_bits, packed_bytes, put_varint, u32_to_usize,
    unpack_value, usize_to_u32, zigzag_decode, zigzag_encode,
};
use super::layout::ROWS_PER_GROUP;
use super::section::CRC_BYTES;

/// Maximum number of values in a column.
pub(crate) const COLUMN_VALUES_MAX: usize = 256;
/// Maximum number of distinct values in a dictionary.
const DICTIONARY_VALUES_MAX: usize = 16;
/// Maximum number of residuals stored as exceptions.
const EXCEPTIONS_MAX: usize = 255;
/// The size of an exception: its index and an eight-byte value.
const EXCEPTION_BYTES: usize = 9;

const CONSTANT_TAG: u8 = 0;
const LINEAR_TAG: u8 = 1;
const DICTIONARY_TAG: u8 = 2;

/// The offsets of a column's parts within its section. It borrows nothing, so it can be stored alongside the
/// buffer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Column {
    /// The constant encoding; see the module documentation.
    Constant(u64),
    /// The linear encoding; see the module documentation.
    Linear(LinearLayout),
    /// The dictionary encoding; see the module documentation.
    Dictionary(DictionaryLayout),
    /// Uncompressed values stored out of line; see the module documentation.
    OutOfLine(OutOfLine),
}

/// The layout of [`Column::OutOfLine`]: values interleaved row by row with those of other columns, in groups
/// that each end with a checksum.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct OutOfLine {
    /// The offset of the first row's value.
    pub(crate) first_value_offset: usize,
    /// The stride between rows within a group.
    pub(crate) row_bytes: usize,
}

impl OutOfLine {
    #[inline]
    fn get(&self, bytes: &[u8], index: usize) -> u64 {
        read_u64(bytes, self.first_value_offset + index * self.row_bytes + index / ROWS_PER_GROUP * CRC_BYTES)
    }
}

/// The layout of [`Column::Linear`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LinearLayout {
    base: u64,
    slope: u64,
    residual_bits: u32,
    residuals_offset: usize,
    exception_count: usize,
    exception_indexes_offset: usize,
    exception_values_offset: usize,
}

/// A bitmap with one bit per index.
pub(crate) type RowBitmap = [u64; COLUMN_VALUES_MAX / 64];

/// Bit-packed values of one width.
struct PackedValues {
    start_offset: usize,
    bit_width: u32,
    count: usize,
}

/// Sets the bit of each index whose packed value equals the target. All values in one eight-byte load are
/// compared in parallel. Usually none matches, and no further work is done.
fn mark_packed_matches(bytes: &[u8], packed: &PackedValues, target: u64, rows: &mut RowBitmap) {
    let count = packed.count.min(COLUMN_VALUES_MAX);
    if !(1..=28).contains(&packed.bit_width) {
        for index in 0..count {
            let is_match = unpack_value(bytes, packed.start_offset, packed.bit_width, index) == target;
            rows[index / 64] |= u64::from(is_match) << (index % 64);
        }
        return;
    }
    // A load starts up to seven bits before its first value.
    let width = u32_to_usize(packed.bit_width);
    let lanes = 57 / width;
    let ones = (0..lanes).fold(0u64, |ones, lane| ones | 1 << (lane * width));
    let (lane_mask, low) =
        (ones * low_bits_mask(packed.bit_width), ones * low_bits_mask(packed.bit_width - 1));
    let pattern = ones * target;
    for first in (0..count).step_by(lanes) {
        let bit = first * width;
        let window = bytes.get(packed.start_offset + bit / 8..).and_then(<[u8]>::first_chunk::<8>);
        let Some(window) = window else { return };
        let differs = ((u64::from_le_bytes(*window) >> (bit % 8)) ^ pattern) & lane_mask;
        // The top bit of a value's lane stays set if none of its bits differs.
        let mut equal = lane_mask & !low & !(((differs & low) + low) | differs);
        while equal != 0 {
            let index = first + u32_to_usize(equal.trailing_zeros()) / width;
            if index < count {
                rows[index / 64] |= 1 << (index % 64);
            }
            equal &= equal - 1;
        }
    }
}

/// The layout of [`Column::Dictionary`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DictionaryLayout {
    values_offset: usize,
    distinct_count: usize,
    index_bits: u32,
    indexes_offset: usize,
}

#[inline]
fn read_u64(bytes: &[u8], offset: usize) -> u64 {
    bytes.get(offset..).and_then(<[u8]>::first_chunk::<8>).map_or(0, |value| u64::from_le_bytes(*value))
}

#[inline]
fn index_to_u64(index: usize) -> u64 {
    u64::from(usize_to_u32(index))
}

impl LinearLayout {
    #[inline]
    fn get(&self, bytes: &[u8], index: usize) -> u64 {
        if self.exception_count > 0 {
            let indexes = bytes.get(self.exception_indexes_offset..).unwrap_or_default();
            let exception = indexes
                .iter()
                .take(self.exception_count)
                .position(|position| usize::from(*position) == index);
            if let Some(exception) = exception {
                return read_u64(bytes, self.exception_values_offset + 8 * exception);
            }
        }
        self.predicted_value(index).wrapping_add(unpack_value(
            bytes,
            self.residuals_offset,
            self.residual_bits,
            index,
        ))
    }

    #[inline]
    fn predicted_value(&self, index: usize) -> u64 {
        self.base.wrapping_add(self.slope.wrapping_mul(index_to_u64(index)))
    }

    /// Implements [`Column::mark_rows_equal_to`] for a slope of zero.
    fn mark_matching_rows(&self, bytes: &[u8], count: usize, target: u64, rows: &mut RowBitmap) {
        // An exception also has a packed value, which is meaningless. Clear it only from this column's
        // matches, never from those of other columns.
        let mut matches = RowBitmap::default();
        let residual = target.wrapping_sub(self.base);
        if residual <= low_bits_mask(self.residual_bits) {
            mark_packed_matches(
                bytes,
                &PackedValues { start_offset: self.residuals_offset, bit_width: self.residual_bits, count },
                residual,
                &mut matches,
            );
        }
        let indexes = bytes
            .get(self.exception_indexes_offset..)
            .unwrap_or_default()
            .iter()
            .map(|position| usize::from(*position));
        for (exception, index) in
            indexes.take(self.exception_count).enumerate().filter(|(_, index)| *index < count)
        {
            let is_match = read_u64(bytes, self.exception_values_offset + 8 * exception) == target;
            matches[index / 64] &= !(1 << (index % 64));
            matches[index / 64] |= u64::from(is_match) << (index % 64);
        }
        for (rows, matches) in rows.iter_mut().zip(matches) {
            *rows |= matches;
        }
    }

    fn decode_into(&self, bytes: &[u8], out: &mut [u64]) {
        for (index, value) in out.iter_mut().enumerate() {
            *value = self.predicted_value(index).wrapping_add(unpack_value(
                bytes,
                self.residuals_offset,
                self.residual_bits,
                index,
            ));
        }
        for exception in 0..self.exception_count {
            let index = bytes
                .get(self.exception_indexes_offset + exception)
                .map_or(usize::MAX, |position| usize::from(*position));
            if let Some(value) = out.get_mut(index) {
                *value = read_u64(bytes, self.exception_values_offset + 8 * exception);
            }
        }
    }
}

impl Column {
    /// Parses the column of `count` values that starts at the cursor.
    pub(crate) fn parse(cursor: &mut ByteCursor<'_>, count: usize) -> Result<Self, MalformedError> {
        let malformed_at_start = cursor.malformed_error();
        match cursor.read_byte()? {
            CONSTANT_TAG => Ok(Self::Constant(cursor.read_varint()?)),
            LINEAR_TAG => {
                let width = Some(u32::from(cursor.read_byte()?))
                    .filter(|width| *width <= 64)
                    .ok_or(malformed_at_start)?;
                let exception_count = usize::from(cursor.read_byte()?);
                let base = cursor.read_varint()?;
                let slope = zigzag_decode(cursor.read_varint()?);
                let packed = cursor.skip(packed_bytes(count, width))?;
                let exception_indexes_offset = cursor.skip(exception_count)?;
                let exception_values_offset = cursor.skip(8 * exception_count)?;
                let linear = LinearLayout {
                    base,
                    slope,
                    residual_bits: width,
                    residuals_offset: packed,
                    exception_count,
                    exception_indexes_offset,
                    exception_values_offset,
                };
                Ok(Self::Linear(linear))
            }
            DICTIONARY_TAG => {
                let distinct = usize::from(cursor.read_byte()?);
                if !(2..=DICTIONARY_VALUES_MAX).contains(&distinct) {
                    return Err(malformed_at_start);
                }
                let width = bit_width(index_to_u64(distinct - 1));
                let values_offset = cursor.skip(8 * distinct)?;
                let packed = cursor.skip(packed_bytes(count, width))?;
                Ok(Self::Dictionary(DictionaryLayout {
                    values_offset,
                    distinct_count: distinct,
                    index_bits: width,
                    indexes_offset: packed,
                }))
            }
            _ => Err(malformed_at_start),
        }
    }

    /// Returns the value at `index`, which must be below the count passed to [`Column::parse`].
    #[inline]
    pub(crate) fn get(&self, bytes: &[u8], index: usize) -> u64 {
        match self {
            Self::Constant(value) => *value,
            Self::Linear(linear) => linear.get(bytes, index),
            Self::Dictionary(dictionary) => {
                let position = unpack_value(bytes, dictionary.indexes_offset, dictionary.index_bits, index);
                let position = usize::try_from(position).unwrap_or(0).min(dictionary.distinct_count - 1);
                read_u64(bytes, dictionary.values_offset + 8 * position)
            }
            Self::OutOfLine(out_of_line) => out_of_line.get(bytes, index),
        }
    }

    /// Decodes the first `out.len()` values.
    pub(crate) fn fill(&self, bytes: &[u8], out: &mut [u64]) {
        match self {
            Self::Constant(value) => out.fill(*value),
            Self::Linear(linear) => linear.decode_into(bytes, out),
            Self::OutOfLine(out_of_line) => {
                for (index, value) in out.iter_mut().enumerate() {
                    *value = out_of_line.get(bytes, index);
                }
            }
            Self::Dictionary(_) => {
                for (index, value) in out.iter_mut().enumerate() {
                    *value = self.get(bytes, index);
                }
            }
        }
    }

    /// Sets the bit in `rows` of each of the first `count` indexes whose value equals the target.
    pub(crate) fn mark_rows_equal_to(&self, bytes: &[u8], count: usize, target: u64, rows: &mut RowBitmap) {
        match self {
            Self::Linear(linear) if linear.slope == 0 => {
                linear.mark_matching_rows(bytes, count, target, rows);
            }
            Self::Dictionary(dictionary) => {
                let code = (0..dictionary.distinct_count)
                    .find(|code| read_u64(bytes, dictionary.values_offset + 8 * code) == target);
                if let Some(code) = code {
                    let packed = PackedValues {
                        start_offset: dictionary.indexes_offset,
                        bit_width: dictionary.index_bits,
                        count,
                    };
                    mark_packed_matches(bytes, &packed, index_to_u64(code), rows);
                }
            }
            Self::Constant(_) | Self::Linear(_) | Self::OutOfLine(_) => {
                let mut values = [0; COLUMN_VALUES_MAX];
                let values = &mut values[..count.min(COLUMN_VALUES_MAX)];
                self.fill(bytes, values);
                for (index, value) in values.iter().enumerate() {
                    rows[index / 64] |= u64::from(*value == target) << (index % 64);
                }
            }
        }
    }

    /// Returns whether the column may contain `value`; `false` is definite. Does not decode the values.
    pub(crate) fn may_contain(&self, bytes: &[u8], value: u64) -> bool {
        match self {
            Self::Constant(constant) => *constant == value,
            Self::Linear(linear) => {
                linear.slope != 0
                    || linear.exception_count > 0
                    || value.wrapping_sub(linear.base) <= low_bits_mask(linear.residual_bits)
            }
            Self::Dictionary(dictionary) => (0..dictionary.distinct_count)
                .any(|index| read_u64(bytes, dictionary.values_offset + 8 * index) == value),
            Self::OutOfLine(_) => true,
        }
    }
}

/// A linear encoding that has been planned but not written.
struct LinearEncodingPlan {
    base: u64,
    slope: u64,
    residual_bits: u32,
    exception_count: usize,
    encoded_bytes: usize,
}

fn residual(values: &[u64], index: usize, base: u64, slope: u64) -> u64 {
    values[index].wrapping_sub(base).wrapping_sub(slope.wrapping_mul(index_to_u64(index)))
}

/// Returns the smallest residual base for this slope and the range of the residuals above it.
fn residual_base_and_range(values: &[u64], slope: u64) -> (u64, u64) {
    let first = values[0];
    let (mut lowest, mut highest) = (0, 0);
    let mut line = first;
    for value in values {
        let above = value.wrapping_sub(line).cast_signed();
        lowest = above.min(lowest);
        highest = above.max(highest);
        line = line.wrapping_add(slope);
    }
    (first.wrapping_add(lowest.cast_unsigned()), highest.wrapping_sub(lowest).cast_unsigned())
}

/// Number of leading values sampled to decide whether a column is noise.
const RANDOMNESS_SAMPLE_SIZE: usize = 16;
/// A sample that spans this many bits may be noise, which no encoding compresses.
const RANDOM_SPAN_BITS_MIN: u32 = 58;

/// Returns whether the values span nearly all 64 bits and rarely repeat.
fn looks_random(sample: &[u64]) -> bool {
    let is_new = |index: &usize| !sample[..*index].contains(&sample[*index]);
    bit_width(residual_base_and_range(sample, 0).1) >= RANDOM_SPAN_BITS_MIN
        && (0..sample.len()).filter(is_new).count() > RANDOMNESS_SAMPLE_SIZE * 3 / 4
}

/// Returns whether no encoding compresses the values.
pub(crate) fn is_incompressible(values: &[u64]) -> bool {
    values.len() > RANDOMNESS_SAMPLE_SIZE
        && looks_random(&values[..RANDOMNESS_SAMPLE_SIZE])
        && distinct_values(values).is_none()
}

/// Plans a linear encoding with the slope that minimises the residuals: zero, or the mean increase from the
/// first value to the last.
fn plan_linear_encoding(values: &[u64]) -> LinearEncodingPlan {
    if looks_random(&values[..values.len().min(RANDOMNESS_SAMPLE_SIZE)]) {
        let encoded_bytes = packed_bytes(values.len(), 64);
        return LinearEncodingPlan {
            base: 0,
            slope: 0,
            residual_bits: 64,
            exception_count: 0,
            encoded_bytes,
        };
    }
    let (base, range) = residual_base_and_range(values, 0);
    let steps = i64::from(usize_to_u32(values.len() - 1));
    let rise = values[values.len() - 1].wrapping_sub(values[0]).cast_signed() / steps;
    let slope = rise.cast_unsigned();
    // A prefix cannot have a wider range than all values, and usually shows that the slope does not help.
    if slope != 0
        && bit_width(residual_base_and_range(&values[..values.len().min(32)], slope).1) < bit_width(range)
    {
        let (sloped_base, sloped_range) = residual_base_and_range(values, slope);
        if bit_width(sloped_range) < bit_width(range) {
            return plan_bit_width(values, sloped_base, slope, bit_width(sloped_range));
        }
    }
    plan_bit_width(values, base, 0, bit_width(range))
}

/// Chooses the width that takes the fewest bytes, including the resulting exceptions.
fn plan_bit_width(values: &[u64], base: u64, slope: u64, widest: u32) -> LinearEncodingPlan {
    let full = packed_bytes(values.len(), widest);
    let mut best =
        LinearEncodingPlan { base, slope, residual_bits: widest, exception_count: 0, encoded_bytes: full };
    if full <= EXCEPTION_BYTES {
        return best;
    }
    // Adjacent values use different histograms, because increments of one counter would serialise on each
    // other.
    let mut width_histograms = [[0u32; 65]; 4];
    let mut line = base;
    for (index, value) in values.iter().enumerate() {
        width_histograms[index % 4][u32_to_usize(bit_width(value.wrapping_sub(line)))] += 1;
        line = line.wrapping_add(slope);
    }
    let mut exception_count = 0;
    for residual_bits in (0..widest).rev() {
        exception_count += width_histograms
            .iter()
            .map(|counts| u32_to_usize(counts[u32_to_usize(residual_bits) + 1]))
            .sum::<usize>();
        if exception_count > EXCEPTIONS_MAX {
            break;
        }
        let encoded_bytes = packed_bytes(values.len(), residual_bits) + exception_count * EXCEPTION_BYTES;
        if encoded_bytes < best.encoded_bytes {
            best = LinearEncodingPlan { base, slope, residual_bits, exception_count, encoded_bytes };
        }
    }
    best
}

/// Returns whether all values equal `constant`.
pub(crate) fn is_constant(values: &[u64], constant: u64) -> bool {
    // A group is compared without branches, which the compiler vectorises.
    values
        .chunks(32)
        .all(|group| group.iter().fold(0, |differences, value| differences | value ^ constant) == 0)
}

/// Returns the distinct values in order of first occurrence, or `None` if there are too many.
fn distinct_values(values: &[u64]) -> Option<Vec<u64>> {
    let mut dictionary: Vec<u64> = Vec::with_capacity(DICTIONARY_VALUES_MAX);
    for value in values {
        if !dictionary.contains(value) {
            if dictionary.len() == DICTIONARY_VALUES_MAX {
                return None;
            }
            dictionary.push(*value);
        }
    }
    Some(dictionary)
}

/// Appends the smallest encoding of the values, of which there must be 1 to [`COLUMN_VALUES_MAX`].
pub(crate) fn encode_column(values: &[u64], out: &mut Vec<u8>) {
    assert!((1..=COLUMN_VALUES_MAX).contains(&values.len()), "a column holds 1 to 256 values");
    let first = values[0];
    if is_constant(values, first) {
        out.push(CONSTANT_TAG);
        put_varint(u128::from(first), out);
        return;
    }
    let plan = plan_linear_encoding(values);
    // A dictionary takes at least two values and one bit per index.
    if plan.encoded_bytes > 2 * 8 + values.len() / 8
        && let Some(dictionary) = distinct_values(values)
    {
        let width = bit_width(index_to_u64(dictionary.len() - 1));
        if 8 * dictionary.len() + packed_bytes(values.len(), width) < plan.encoded_bytes {
            write_dictionary(values, &dictionary, width, out);
            return;
        }
    }
    write_linear(values, &plan, out);
}

fn write_linear(values: &[u64], plan: &LinearEncodingPlan, out: &mut Vec<u8>) {
    let [width, ..] = plan.residual_bits.to_le_bytes();
    let exceptions = u8::try_from(plan.exception_count).expect("the plan has at most 255 exceptions");
    out.extend_from_slice(&[LINEAR_TAG, width, exceptions]);
    put_varint(u128::from(plan.base), out);
    put_varint(u128::from(zigzag_encode(plan.slope)), out);
    let residual_at = |index| residual(values, index, plan.base, plan.slope);
    let is_exception = |index: &usize| bit_width(residual_at(*index)) > plan.residual_bits;
    if plan.residual_bits == 64 {
        for value in values {
            out.extend_from_slice(&value.wrapping_sub(plan.base).to_le_bytes());
        }
    } else {
        pack_bits((0..values.len()).map(residual_at), plan.residual_bits, out);
    }
    if plan.exception_count > 0 {
        for index in (0..values.len()).filter(is_exception) {
            out.push(u8::try_from(index).expect("a column has at most 256 values"));
        }
        for index in (0..values.len()).filter(is_exception) {
            out.extend_from_slice(&values[index].to_le_bytes());
        }
    }
}

fn write_dictionary(values: &[u64], dictionary: &[u64], width: u32, out: &mut Vec<u8>) {
    out.extend_from_slice(&[
        DICTIONARY_TAG,
        u8::try_from(dictionary.len()).expect("a dictionary has at most 16 values"),
    ]);
    for value in dictionary {
        out.extend_from_slice(&value.to_le_bytes());
    }
    let code_of = |value: &u64| dictionary.iter().position(|entry| entry == value).map_or(0, index_to_u64);
    pack_bits(values.iter().map(code_of), width, out);
}

#[cfg(test)]
mod tests {
    use super::super::bits::PADDING_BYTES;
    use super::*;
    use proptest::prelude::*;

    fn round_trip(values: &[u64]) -> usize {
        let mut bytes = Vec::new();
        encode_column(values, &mut bytes);
        let length = bytes.len();
        bytes.extend_from_slice(&[0; PADDING_BYTES]);
        let mut cursor = ByteCursor::new(&bytes, length);
        let column = Column::parse(&mut cursor, values.len()).unwrap();
        assert_eq!(cursor.offset(), length, "parsing consumes all encoded bytes");
        let mut filled = vec![0; values.len()];
        column.fill(&bytes, &mut filled);
        assert_eq!(filled, values);
        for (index, value) in values.iter().enumerate() {
            assert_eq!(column.get(&bytes, index), *value);
            assert!(column.may_contain(&bytes, *value));
            let mut rows = [0; COLUMN_VALUES_MAX / 64];
            column.mark_rows_equal_to(&bytes, values.len(), *value, &mut rows);
            let is_match = |index: usize| rows[index / 64] >> (index % 64) & 1 == 1;
            let mut all = [u64::MAX; COLUMN_VALUES_MAX / 64];
            column.mark_rows_equal_to(&bytes, values.len(), *value, &mut all);
            assert_eq!(all, [u64::MAX; COLUMN_VALUES_MAX / 64], "bits set by another column are preserved");
            if index % 16 == 0 {
                assert!(values.iter().enumerate().all(|(index, other)| is_match(index) == (other == value)));
            }
        }
        length
    }

    #[test]
    fn regular_values_compress_well() {
        let rising: Vec<u64> = (0..100).map(|index| u64::MAX - 100 + index).collect();
        assert!(round_trip(&[7; 256]) <= 2);
        assert!(round_trip(&rising) <= 16);
        let falling: Vec<u64> = (0..256u64).map(|index| 9_000 - 3 * index).collect();
        assert!(round_trip(&falling) <= 8);
        let one_outlier: Vec<u64> =
            (0..256u64).map(|index| if index == 99 { u64::MAX } else { index % 7 }).collect();
        assert!(round_trip(&one_outlier) <= 3 + 4 + 256 * 3 / 8 + 9);
        let two_kinds: Vec<u64> =
            (0..256u64).map(|index| if index % 3 == 0 { u64::MAX / 3 } else { 5 }).collect();
        assert!(round_trip(&two_kinds) <= 2 + 16 + 32);
    }

    proptest! {
        #[test]
        fn arbitrary_values_round_trip(values in prop::collection::vec(any::<u64>(), 1..=256)) {
            round_trip(&values);
        }

        #[test]
        fn clustered_values_round_trip(
            base: u64, slope in -3i64..3, spread in 0u32..64,
            noise in prop::collection::vec(any::<u64>(), 1..=256), outliers in prop::collection::vec(0usize..256, 0..6),
        ) {
            let mut values: Vec<u64> = noise.iter().enumerate().map(|(index, noise)| {
                base.wrapping_add(slope.cast_unsigned().wrapping_mul(index_to_u64(index))).wrapping_add(noise & low_bits_mask(spread))
            }).collect();
            for index in outliers {
                if let Some(value) = values.get_mut(index) {
                    *value = value.wrapping_mul(0x9e37_79b9_7f4a_7c15);
                }
            }
            round_trip(&values);
        }

        #[test]
        fn arbitrary_bytes_decode_without_panic(bytes in prop::collection::vec(any::<u8>(), 0..600), count in 1usize..=256) {
            let end = bytes.len().saturating_sub(PADDING_BYTES);
            if let Ok(column) = Column::parse(&mut ByteCursor::new(&bytes, end), count) {
                let mut out = vec![0; count];
                column.fill(&bytes, &mut out);
                for (index, value) in out.iter().enumerate() {
                    // If an index occurs twice among the exceptions, the two decoders may disagree, but
                    // neither may panic.
                    let _ = column.get(&bytes, index) == *value;
                }
            }
        }
    }
}
