//! Log time: a clock by which the logs of all groups can be cut consistently at one point in time.
//!
//! Leaders' clocks differ. A cut by wall clock alone could include the credit of a cross-shard transfer
//! without its debit, if the clock of the payee's leader is behind. Each entry therefore carries a **log
//! time**: the later of its leader's clock and one nanosecond after the latest log time that the node knows.
//! A node knows the log times of the entries that it has applied, and nodes exchange their latest one with
//! every request and response. Any effect of an entry, in any group's log, thus has a later time. This is a
//! hybrid logical clock.
//!
//! **The cut.** An entry's effective time is the maximum log time up to and including it in its log. A cut
//! takes all entries of each log up to a point in time, so each included step of a transfer has its preceding
//! steps included too.
//!
//! The ledger does not use log time: its timestamps come from the leaders' clocks (`shard/books/time.rs`),
//! which may be temporarily wrong. A clock that runs ahead also advances log time, which stays ahead until
//! real time catches up. Points in time within that interval cannot be distinguished.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The first behaviour version whose entries have log times. Earlier logs can only be cut at a
/// backup.
pub const LOG_TIME_BEHAVIOUR_MIN: u16 = 2;

/// The latest log time that a node knows. Clones share the same value.
#[derive(Clone, Default, Debug)]
pub struct LogTime(Arc<AtomicU64>);

impl LogTime {
    /// Records a log time observed on any entry.
    pub fn observe(&self, time: u64) {
        self.0.fetch_max(time, Ordering::AcqRel);
    }

    /// Returns the latest known log time.
    pub fn latest(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// Returns the log time for an entry that is proposed at wall-clock time `now`.
    pub fn next(&self, now: u64) -> u64 {
        #[cfg(feature = "mutations")]
        if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::LogTimeOfClock) {
            return now;
        }
        let next = |latest: u64| now.max(latest.saturating_add(1));
        let before = self.0.try_update(Ordering::AcqRel, Ordering::Acquire, |latest| Some(next(latest)));
        next(before.unwrap_or_else(|latest| latest))
    }
}

/// Scans one log and finds the prefix that belongs to a point in time.
#[derive(Clone, Copy, Debug)]
pub struct LogPrefixScanner {
    target_log_time: u64,
    latest_log_time_seen: u64,
}

impl LogPrefixScanner {
    /// Creates a cut at `target_log_time`, in nanoseconds since the Unix epoch. `latest_log_time_seen` is the latest log time before
    /// the first entry that will be checked.
    pub fn new(target_log_time: u64, latest_log_time_seen: u64) -> Self {
        Self { target_log_time, latest_log_time_seen }
    }

    /// Returns whether the next entry, whose log time is `time` or 0, belongs to the cut. Once an entry is
    /// excluded, so are all later ones.
    pub fn next_entry_is_within_cut(&mut self, time: u64) -> bool {
        self.latest_log_time_seen = self.latest_log_time_seen.max(time);
        self.latest_log_time_seen <= self.target_log_time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effects_have_later_log_times_despite_clock_skew() {
        let (one, other) = (LogTime::default(), LogTime::default());
        let cause = one.next(1_000);
        assert_eq!(cause, 1_000);
        // The other node's clock is behind.
        other.observe(one.latest());
        assert_eq!(other.next(400), 1_001);
        assert_eq!(other.next(401), 1_002);
        assert_eq!(other.next(2_000), 2_000);
        other.observe(7);
        assert_eq!(other.latest(), 2_000);
    }

    #[test]
    fn log_time_barely_advances_until_real_time_catches_up() {
        const HOUR: u64 = 3_600_000_000_000;
        let times = LogTime::default();
        // First a leader whose clock is an hour ahead, then one whose clock is correct.
        let mut last = times.next(2 * HOUR);
        for now in (HOUR..=2 * HOUR).step_by(1_000_000_000) {
            let next = times.next(now);
            assert!(next > last && next <= 2 * HOUR + 3_601, "{next} at {now}");
            last = next;
        }
        assert_eq!(times.next(2 * HOUR + 5_000), 2 * HOUR + 5_000, "log time follows real time again");
    }

    #[test]
    fn consistent_cut_ends_before_the_first_later_entry() {
        let mut cut = LogPrefixScanner::new(10, 3);
        assert_eq!(
            [4, 0, 10, 2, 11, 5].map(|time| cut.next_entry_is_within_cut(time)),
            [true, true, true, true, false, false]
        );
        assert!(!LogPrefixScanner::new(10, 11).next_entry_is_within_cut(0));
    }
}
