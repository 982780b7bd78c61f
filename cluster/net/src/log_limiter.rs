//! Log rate limiting: a recurring error is reported once a minute, with its count.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum interval between two reports of the same error.
const REPEATED_ERROR_LOG_INTERVAL: Duration = Duration::from_mins(1);
/// Maximum number of distinct errors tracked.
const DISTINCT_ERRORS_MAX: usize = 1_000;

/// Rate limiter for recurring errors.
#[derive(Default, Debug)]
pub struct LogRateLimiter {
    last_report_by_error: Mutex<HashMap<String, (Instant, u64)>>,
}

impl LogRateLimiter {
    /// Records an occurrence. If the error is due to be reported, returns the number of occurrences since its
    /// last report.
    pub fn record_occurrence(&self, kind: String) -> Option<u64> {
        let mut reported = self.last_report_by_error.lock();
        if reported.len() >= DISTINCT_ERRORS_MAX {
            reported.retain(|_, (reported_at, _)| reported_at.elapsed() < REPEATED_ERROR_LOG_INTERVAL);
        }
        let is_full = reported.len() >= DISTINCT_ERRORS_MAX;
        match reported.get_mut(&kind) {
            Some((reported_at, count)) if reported_at.elapsed() < REPEATED_ERROR_LOG_INTERVAL => {
                *count += 1;
                None
            }
            Some((reported_at, count)) => {
                *reported_at = Instant::now();
                Some(std::mem::take(count) + 1)
            }
            // When flooded with distinct errors, drop them rather than fill the disk.
            None if is_full => None,
            None => {
                reported.insert(kind, (Instant::now(), 0));
                Some(1)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_errors_are_reported_once_a_minute_with_count() {
        let limiter = LogRateLimiter::default();
        let record = || limiter.record_occurrence("10.0.0.7: no certificate".to_owned());
        assert_eq!((record(), record(), record()), (Some(1), None, None));
        assert_eq!(limiter.record_occurrence("another".to_owned()), Some(1));
        tokio::time::advance(REPEATED_ERROR_LOG_INTERVAL).await;
        assert_eq!((record(), record()), (Some(3), None));
    }
}
