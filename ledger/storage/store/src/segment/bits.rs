//! Integer encodings (fixed-width bit packing and varints) and the cursor that decodes them.
//!
//! **Invariants.** Reading never panics and never reads outside its part, on any input. A buffer of packed
//! values ends in [`PADDING_BYTES`] padding bytes, so that one unaligned 16-byte load can read any value of up to 64
//! bits.

/// The number of zero bytes appended to every part in memory (not on disk).
pub(crate) const PADDING_BYTES: usize = 16;

/// A decoding error and its location in the part.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct MalformedError {
    /// The byte offset from the start of the part.
    pub(crate) offset: usize,
}

/// Converts a count or position to an index.
#[inline]
pub(crate) fn u32_to_usize(value: u32) -> usize {
    usize::try_from(value).expect("a 32-bit index must fit in usize")
}

/// Converts an index to the 32 bits that the formats store.
#[inline]
pub(crate) fn usize_to_u32(value: usize) -> u32 {
    u32::try_from(value).expect("all counts in a segment are below 2^32")
}

/// Returns the lower 64 bits.
#[inline]
pub(crate) fn low_half(value: u128) -> u64 {
    u64::try_from(value & u128::from(u64::MAX)).unwrap_or(0)
}

/// Returns the upper 64 bits.
#[inline]
pub(crate) fn high_half(value: u128) -> u64 {
    u64::try_from(value >> 64).unwrap_or(0)
}

/// Joins two 64-bit halves.
#[inline]
pub(crate) fn from_halves(low: u64, high: u64) -> u128 {
    (u128::from(high) << 64) | u128::from(low)
}

/// Returns a mask of the lowest `width` bits. `width` is at most 64.
#[inline]
pub(crate) fn low_bits_mask(width: u32) -> u64 {
    u64::MAX.checked_shr(64 - width.min(64)).unwrap_or(0)
}

/// Returns the number of bits that a value needs.
#[inline]
pub(crate) fn bit_width(value: u64) -> u32 {
    64 - value.leading_zeros()
}

/// Returns the number of bytes needed for `count` values of `width` bits.
#[inline]
pub(crate) fn packed_bytes(count: usize, width: u32) -> usize {
    (count * u32_to_usize(width)).div_ceil(8)
}

/// Appends the lowest `width` bits of each value, least significant first, without gaps.
pub(crate) fn pack_bits(values: impl Iterator<Item = u64>, width: u32, out: &mut Vec<u8>) {
    let value_mask = low_bits_mask(width);
    let (mut word, mut bits) = (0_u64, 0);
    for value in values {
        let value = value & value_mask;
        word |= value << bits;
        bits += width;
        if bits >= 64 {
            out.extend_from_slice(&word.to_le_bytes());
            bits -= 64;
            word = value.checked_shr(width - bits).unwrap_or(0);
        }
    }
    out.extend_from_slice(&word.to_le_bytes()[..u32_to_usize(bits.div_ceil(8))]);
}

/// Returns value `index` of the sequence packed at `start`.
#[inline]
pub(crate) fn unpack_value(bytes: &[u8], start: usize, width: u32, index: usize) -> u64 {
    let bit = index * u32_to_usize(width);
    let offset = start + bit / 8;
    let shift = usize_to_u32(bit % 8);
    let Some(rest) = bytes.get(offset..) else { return 0 };
    if width <= 56 {
        let Some(window) = rest.first_chunk::<8>() else { return 0 };
        (u64::from_le_bytes(*window) >> shift) & low_bits_mask(width)
    } else {
        let Some(window) = rest.first_chunk::<16>() else { return 0 };
        low_half(u128::from_le_bytes(*window) >> shift) & low_bits_mask(width)
    }
}

/// Appends a varint: seven bits per byte, least significant first.
pub(crate) fn put_varint(mut value: u128, out: &mut Vec<u8>) {
    loop {
        let [low, ..] = value.to_le_bytes();
        value >>= 7;
        if value == 0 {
            out.push(low & 0x7f);
            return;
        }
        out.push(low | 0x80);
    }
}

/// Zigzag-encodes a signed number (two's complement in a `u64`), so that small magnitudes become small
/// unsigned values.
pub(crate) fn zigzag_encode(value: u64) -> u64 {
    let sign = if value >> 63 == 1 { u64::MAX } else { 0 };
    (value << 1) ^ sign
}

/// The inverse of [`zigzag_encode`].
pub(crate) fn zigzag_decode(value: u64) -> u64 {
    let sign = if value & 1 == 1 { u64::MAX } else { 0 };
    (value >> 1) ^ sign
}

/// Reads a part sequentially.
pub(crate) struct ByteCursor<'a> {
    bytes: &'a [u8],
    offset: usize,
    end: usize,
}

impl<'a> ByteCursor<'a> {
    /// Creates a cursor over the first `end` bytes. The remainder is [`PADDING_BYTES`].
    pub(crate) fn new(bytes: &'a [u8], end: usize) -> Self {
        Self { bytes, offset: 0, end: end.min(bytes.len()) }
    }

    /// Returns the current offset.
    pub(crate) fn offset(&self) -> usize {
        self.offset
    }

    /// Returns whether all bytes have been read.
    pub(crate) fn is_at_end(&self) -> bool {
        self.offset == self.end
    }

    /// Returns a decoding error at the current offset.
    pub(crate) fn malformed_error(&self) -> MalformedError {
        MalformedError { offset: self.offset }
    }

    /// Reads the next byte.
    pub(crate) fn read_byte(&mut self) -> Result<u8, MalformedError> {
        let start = self.skip(1)?;
        self.bytes.get(start).copied().ok_or(MalformedError { offset: start })
    }

    /// Skips `length` bytes and returns their starting offset.
    pub(crate) fn skip(&mut self, length: usize) -> Result<usize, MalformedError> {
        let start = self.offset;
        let end = start.checked_add(length).filter(|end| *end <= self.end);
        self.offset = end.ok_or(MalformedError { offset: start })?;
        Ok(start)
    }

    /// Reads the next four bytes as a number.
    pub(crate) fn read_u32(&mut self) -> Result<u32, MalformedError> {
        let start = self.skip(4)?;
        let window = self.bytes.get(start..).and_then(<[u8]>::first_chunk::<4>);
        window.map(|bytes| u32::from_le_bytes(*bytes)).ok_or(MalformedError { offset: start })
    }

    /// Reads the next varint.
    pub(crate) fn read_varint_u128(&mut self) -> Result<u128, MalformedError> {
        let start = self.offset;
        let mut value: u128 = 0;
        let mut shift = 0;
        loop {
            let byte = self.read_byte()?;
            let part = u128::from(byte & 0x7f);
            if shift > 126 || (shift == 126 && part > 3) {
                return Err(MalformedError { offset: start });
            }
            value |= part << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
            shift += 7;
        }
    }

    /// Reads the next varint, which must fit in 64 bits.
    pub(crate) fn read_varint(&mut self) -> Result<u64, MalformedError> {
        let start = self.offset;
        u64::try_from(self.read_varint_u128()?).map_err(|_| MalformedError { offset: start })
    }

    /// Reads the next varint, which must be at most `max`.
    pub(crate) fn read_bounded_count(&mut self, max: usize) -> Result<usize, MalformedError> {
        let start = self.offset;
        let value = usize::try_from(self.read_varint()?).ok().filter(|value| *value <= max);
        value.ok_or(MalformedError { offset: start })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn packed_values_round_trip(values in prop::collection::vec(any::<u64>(), 1..300), width in 0u32..=64) {
            let mut bytes = Vec::new();
            pack_bits(values.iter().copied(), width, &mut bytes);
            prop_assert_eq!(bytes.len(), packed_bytes(values.len(), width));
            bytes.extend_from_slice(&[0xff; PADDING_BYTES]);
            for (index, value) in values.iter().enumerate() {
                prop_assert_eq!(unpack_value(&bytes, 0, width, index), value & low_bits_mask(width));
            }
        }

        #[test]
        fn varints_round_trip(value: u128, signed: i64) {
            let mut bytes = Vec::new();
            put_varint(value, &mut bytes);
            let mut cursor = ByteCursor::new(&bytes, bytes.len());
            prop_assert_eq!(cursor.read_varint_u128(), Ok(value));
            prop_assert_eq!(cursor.offset(), bytes.len());
            prop_assert_eq!(zigzag_decode(zigzag_encode(signed.cast_unsigned())), signed.cast_unsigned());
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            let mut cursor = ByteCursor::new(&bytes, bytes.len());
            while cursor.read_varint_u128().is_ok() {}
            prop_assert!(cursor.offset() <= bytes.len());
        }
    }
}
