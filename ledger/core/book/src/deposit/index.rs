//! Conversions between stored 32-bit indexes and `usize`.

pub(super) fn to_usize(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

pub(super) fn to_u32(position: usize) -> u32 {
    u32::try_from(position).expect("a shard holds fewer than 2^32 deposits and closing balances")
}
