//! The part of a shard's applied state that its proposer reads without waiting for the state machine's thread.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Values that the state machine publishes after each entry. A stale value only delays an expiry or compression.
#[derive(Debug, Default)]
pub struct ProposerHints {
    next_reservation_expiry: AtomicU64,
    allows_compression: AtomicBool,
}

impl ProposerHints {
    pub(super) fn publish(&self, next_expiry: Option<u64>, allows_compression: bool) {
        self.next_reservation_expiry.store(next_expiry.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.allows_compression.store(allows_compression, Ordering::Relaxed);
    }

    /// Returns the time at which the next pending transfer expires, or `u64::MAX` if none will.
    pub(super) fn next_expiry(&self) -> u64 {
        self.next_reservation_expiry.load(Ordering::Relaxed)
    }

    /// Returns whether the applied behaviour version allows compressed log entries.
    pub(super) fn allows_compression(&self) -> bool {
        self.allows_compression.load(Ordering::Relaxed)
    }
}
