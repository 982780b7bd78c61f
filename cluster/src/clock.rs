//! The one place where a node reads the time of day.

use std::time::{SystemTime, UNIX_EPOCH};

/// A clock that stamps proposals. It may jump: the books keep their own clock rising whatever this one says.
pub trait ProposalClock: Send + Sync + 'static {
    /// Nanoseconds since 1970.
    fn now(&self) -> u64;

    /// Whether a leap forward is meant, as where a script sets the time. A machine's clock does not leap unless it was wrong.
    fn may_jump(&self) -> bool {
        false
    }

    /// The log time of an entry that is proposed now: see [`log_time`](crate::log_time).
    fn next_log_time(&self) -> u64 {
        self.now()
    }
}

/// The machine's clock.
#[derive(Clone, Copy, Default, Debug)]
pub struct SystemClock;

impl ProposalClock for SystemClock {
    fn now(&self) -> u64 {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
    }
}
