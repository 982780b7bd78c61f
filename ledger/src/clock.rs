//! The source of a ledger's timestamps.

use fen_book::Timestamp;
use std::time::{SystemTime, UNIX_EPOCH};

/// A clock that the ledger reads only when a command enters the log.
pub trait Clock: Send + Sync {
    /// Returns nanoseconds since 1970-01-01T00:00Z. The clock may stall or go backwards; timestamps still
    /// increase.
    fn now(&self) -> Timestamp;
}

/// The system clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Timestamp::new(
            u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX).min(fen_book::TIMESTAMP_MAX.get()),
        )
    }
}
