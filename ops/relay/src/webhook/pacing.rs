//! When to send to an endpoint, as the Standard Webhooks specification recommends.
//!
//! | Response | Effect |
//! |---|---|
//! | 410 | The endpoint is disabled until the relay restarts. |
//! | 429, 502, 504 | All requests pause, and concurrency is halved. It grows by one with each success. |
//! | any failure with `Retry-After` | All requests pause for that long. |
//! | any other failure | Only that event waits. |

use hyper::StatusCode;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use parking_lot::Mutex;
use ring::rand::{SecureRandom as _, SystemRandom};
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// The three formats of an HTTP date (RFC 9110, section 5.6.7).
const DATE_FORMATS: [&str; 3] =
    ["%a, %d %b %Y %H:%M:%S GMT", "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"];

/// Parses a `Retry-After` value: seconds, or a date.
pub(super) fn parse_retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    let value = value.trim();
    if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(value.parse().unwrap_or(u64::MAX)));
    }
    let date = DATE_FORMATS.into_iter().find_map(|format| DateTime::strptime(format, value).ok())?;
    let time = SystemTime::try_from(date.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp()).ok()?;
    Some(time.duration_since(now).unwrap_or_default())
}

/// Returns a random byte for [`retry_delay`].
pub(super) fn random_jitter_byte() -> u8 {
    let mut byte = [0];
    SystemRandom::new().fill(&mut byte).map_or(0, |()| byte[0])
}

/// Returns the delay before a retry: the backoff less up to a quarter, so that failed events do not retry in
/// step, but at least the delay that the endpoint requested.
pub(super) fn retry_delay(backoff: Duration, requested: Duration, jitter: u8) -> Duration {
    let spread = backoff / 1_024 * u32::from(jitter);
    backoff.saturating_sub(spread).max(requested.saturating_add(spread))
}

/// Returns whether a status means that the endpoint is overloaded.
pub(super) fn is_overload(status: StatusCode) -> bool {
    [StatusCode::TOO_MANY_REQUESTS, StatusCode::BAD_GATEWAY, StatusCode::GATEWAY_TIMEOUT].contains(&status)
}

/// The pace of all requests to one endpoint.
pub(crate) struct RequestPacer {
    concurrency_max: usize,
    state: Mutex<PacingState>,
}

struct PacingState {
    concurrency_limit: usize,
    paused_until: Instant,
    is_endpoint_disabled: bool,
}

impl RequestPacer {
    pub(crate) fn new(concurrency_max: usize) -> Self {
        let state = PacingState {
            concurrency_limit: concurrency_max,
            paused_until: Instant::now(),
            is_endpoint_disabled: false,
        };
        Self { concurrency_max, state: Mutex::new(state) }
    }

    /// Returns how many events may be in flight.
    pub(super) fn concurrency_limit(&self) -> usize {
        self.state.lock().concurrency_limit
    }

    pub(super) fn is_disabled(&self) -> bool {
        self.state.lock().is_endpoint_disabled
    }

    /// Waits until a request may be sent, which for a disabled endpoint is never.
    pub(super) async fn wait_until_ready(&self) {
        loop {
            if self.is_disabled() {
                return std::future::pending().await;
            }
            let paused_until = self.state.lock().paused_until;
            if paused_until <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(paused_until).await;
        }
    }

    pub(super) fn disable(&self) {
        self.state.lock().is_endpoint_disabled = true;
    }

    /// Pauses all requests.
    pub(super) fn pause(&self, delay: Duration) {
        let mut state = self.state.lock();
        let until = Instant::now().checked_add(delay).unwrap_or(state.paused_until);
        state.paused_until = state.paused_until.max(until);
    }

    pub(super) fn halve_concurrency(&self) {
        let mut state = self.state.lock();
        state.concurrency_limit = state.concurrency_limit.div_ceil(2);
    }

    pub(super) fn increment_concurrency(&self) {
        let mut state = self.state.lock();
        state.concurrency_limit = self.concurrency_max.min(state.concurrency_limit + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    /// Uses the dates of RFC 9110, which are 784,111,777 seconds after the epoch.
    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = UNIX_EPOCH + Duration::from_secs(784_111_777 - 90);
        let seconds = |value: &str| parse_retry_after(value, now).map(|delay| delay.as_secs());
        for value in [
            "90",
            "Sun, 06 Nov 1994 08:49:37 GMT",
            "Sunday, 06-Nov-94 08:49:37 GMT",
            "Sun Nov  6 08:49:37 1994",
        ] {
            assert_eq!(seconds(value), Some(90), "{value}");
        }
        assert_eq!(seconds("Sat, 05 Nov 1994 08:49:37 GMT"), Some(0));
        assert_eq!(seconds("99999999999999999999999"), Some(u64::MAX));
        assert_eq!(["", "-1", "soon"].map(seconds), [None; 3]);
    }

    #[test]
    fn jitter_never_undercuts_the_requested_delay() {
        let (backoff, requested) = (Duration::from_secs(8), Duration::from_secs(30));
        assert_eq!(retry_delay(backoff, Duration::ZERO, 0), backoff);
        assert_eq!(retry_delay(backoff, Duration::ZERO, 128), Duration::from_secs(7));
        assert_eq!(retry_delay(backoff, requested, 0), requested);
        assert_eq!(retry_delay(backoff, requested, 128), Duration::from_secs(31));
    }
}
