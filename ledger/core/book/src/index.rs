//! Conversions between the 32-bit indexes that records store and `usize`.

#[inline]
pub(crate) fn to_usize(index: u32) -> usize {
    usize::try_from(index).unwrap_or(usize::MAX)
}

#[inline]
pub(crate) fn to_u32(index: usize) -> u32 {
    u32::try_from(index).expect("a table of a shard holds fewer than 2^32 records")
}
