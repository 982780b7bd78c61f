//! The time by which the logs of all groups can be cut at one moment.
//!
//! Leaders' clocks differ. A cut by them alone could hold the credit of a transfer between shards without its debit: the payee's leader
//! may have a clock that is behind. So each entry bears a **log time**: its leader's clock, or one nanosecond more than the latest log time
//! that its node knows, whichever is later. A node knows those of the entries that it has applied, and nodes tell each other the latest
//! one with every question and answer. Whatever follows from an entry, in whichever group's log, therefore bears a later time: a
//! hybrid logical clock.
//!
//! **The cut.** An entry counts as late as the latest one up to it in its log. Of each log all entries up to a moment are taken: then, with
//! each step of a transfer, the steps before it are there.
//!
//! Books know nothing of it: their stamps go by the leaders' clocks (`shard/books/time.rs`), which may be wrong for a while. A clock that is ahead
//! is met by log times too, and stays in them until real time has come so far: moments in between cannot be told apart then.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The behaviour from which on all nodes tell each other log times. Logs from before can be cut nowhere but at a backup.
pub const SINCE: u16 = 2;

/// The latest log time that a node knows. Clones are one.
#[derive(Clone, Default, Debug)]
pub(crate) struct LogTime(Arc<AtomicU64>);

impl LogTime {
    /// An entry somewhere bears this time.
    pub(crate) fn observe(&self, time: u64) {
        self.0.fetch_max(time, Ordering::AcqRel);
    }

    /// The latest one known.
    pub(crate) fn latest(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// The time of an entry that is proposed while the clock shows `now`.
    pub(crate) fn next(&self, now: u64) -> u64 {
        #[cfg(feature = "planted")]
        if fen_raft::mutations::is_injected(fen_raft::mutations::Bug::LogTimeOfClock) {
            return now;
        }
        let next = |latest: u64| now.max(latest.saturating_add(1));
        let before = self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, |latest| Some(next(latest)));
        next(before.unwrap_or_else(|latest| latest))
    }
}

/// Goes through one log and says up to where it belongs to a moment.
#[derive(Clone, Copy, Debug)]
pub struct Cut {
    until: u64,
    latest: u64,
}

impl Cut {
    /// At this moment, in nanoseconds since 1970; `latest` is the latest log time before the first entry that is asked for.
    pub fn new(until: u64, latest: u64) -> Self {
        Self { until, latest }
    }

    /// Whether the next entry, which bears this time or 0, belongs to it. After one that does not, none does.
    pub fn includes(&mut self, time: u64) -> bool {
        self.latest = self.latest.max(time);
        self.latest <= self.until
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
        // A leader whose clock is an hour ahead; then one whose clock is right.
        let mut last = times.next(2 * HOUR);
        for now in (HOUR..=2 * HOUR).step_by(1_000_000_000) {
            let next = times.next(now);
            assert!(next > last && next <= 2 * HOUR + 3_601, "{next} at {now}");
            last = next;
        }
        assert_eq!(times.next(2 * HOUR + 5_000), 2 * HOUR + 5_000, "from then on it is real time");
    }

    #[test]
    fn cut_ends_at_the_first_later_entry() {
        let mut cut = Cut::new(10, 3);
        assert_eq!([4, 0, 10, 2, 11, 5].map(|time| cut.includes(time)), [true, true, true, true, false, false]);
        assert!(!Cut::new(10, 11).includes(0));
    }
}
