//! The only place where a node reads the wall clock.

use std::time::{SystemTime, UNIX_EPOCH};

/// The clock that timestamps proposals. It may jump; the ledger keeps its own clock monotonic regardless.
pub trait ProposalClock: Send + Sync + 'static {
    /// Returns the time in nanoseconds since the Unix epoch.
    fn now(&self) -> u64;

    /// Returns whether jumps are intentional, as when a script sets the time. A system clock jumps
    /// only if it was wrong.
    fn may_jump(&self) -> bool {
        false
    }

    /// Returns the log time for an entry proposed now; see [`log_time`](crate::log_time).
    fn next_log_time(&self) -> u64 {
        self.now()
    }
}

/// The system clock.
#[derive(Clone, Copy, Default, Debug)]
pub struct SystemClock;

impl ProposalClock for SystemClock {
    fn now(&self) -> u64 {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
    }
}
