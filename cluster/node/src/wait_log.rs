//! Decides which failed attempts of a long wait are logged: the first, and then reminders at growing intervals.

use std::time::Duration;
use tokio::time::Instant;

/// Within these bounds, the interval until the next reminder is the time waited so far.
const REMINDER_INTERVAL_MIN: Duration = Duration::from_mins(1);
const REMINDER_INTERVAL_MAX: Duration = Duration::from_hours(1);

/// The log schedule of one wait.
#[derive(Default)]
pub struct WaitLog {
    started_at: Option<Instant>,
    next_reminder_after: Duration,
}

impl WaitLog {
    /// Records a failed attempt. If it is to be logged, returns the seconds since the first one.
    pub fn record_failure(&mut self) -> Option<u64> {
        let waited = self.started_at.get_or_insert_with(Instant::now).elapsed();
        if waited < self.next_reminder_after {
            return None;
        }
        self.next_reminder_after = waited + waited.clamp(REMINDER_INTERVAL_MIN, REMINDER_INTERVAL_MAX);
        Some(waited.as_secs())
    }

    /// Returns the seconds since the first failed attempt, if there was one.
    pub fn waited_seconds(&self) -> Option<u64> {
        self.started_at.map(|started_at| started_at.elapsed().as_secs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reminders_become_rare() {
        let (mut log, mut logged_minutes) = (WaitLog::default(), Vec::new());
        assert_eq!(log.waited_seconds(), None);
        for _attempt in 0..400 {
            logged_minutes.extend(log.record_failure().map(|seconds| seconds / 60));
            tokio::time::advance(Duration::from_secs(30)).await;
        }
        assert_eq!(logged_minutes, [0, 1, 2, 4, 8, 16, 32, 64, 124, 184]);
        assert_eq!(log.waited_seconds(), Some(12_000));
    }
}
