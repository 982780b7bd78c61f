//! Defines the number of timestamps that a loan event reserves.

/// Timestamps reserved for a loan event: one per transfer that it can produce.
pub const TIMESTAMPS_PER_EVENT: u64 = 32;
