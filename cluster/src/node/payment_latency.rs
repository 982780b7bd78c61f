//! How long payments take, counted so cheaply that no payment notices: one more for each in a counter of its length.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Eight lengths between a power of two and the next: a figure is at most an eighth too high.
const BUCKETS: usize = 320;

static COUNTS: [AtomicU32; BUCKETS] = [const { AtomicU32::new(0) }; BUCKETS];

/// Whether a call, by its name in figures, asks for payments.
pub(crate) fn is_payment(call: &str) -> bool {
    matches!(
        call,
        "CreateTransfers" | "CreateTransfersWithBalances" | "Submit" | "EndChains" | "/v1/transfers"
    )
}

fn bucket_of(us: u64) -> usize {
    let power = us.max(8).ilog2();
    let within = if us < 8 { us } else { (us >> (power - 3)) & 7 };
    let power = if us < 8 { 0 } else { power - 2 };
    usize::try_from(u64::from(power) * 8 + within).unwrap_or(BUCKETS).min(BUCKETS - 1)
}

/// The longest that is counted at a place.
fn upper_bound(bucket: usize) -> u64 {
    let (power, within) = (bucket / 8, bucket as u64 % 8);
    if power == 0 { within } else { ((9 + within) << (power - 1)) - 1 }
}

/// Counts one.
pub(crate) fn record(latency: Duration) {
    let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
    COUNTS[bucket_of(us)].fetch_add(1, Ordering::Relaxed);
}

/// What 99 of a hundred took at most since this was asked last, in microseconds; 0 where there were none.
pub(crate) fn take_p99_us() -> u64 {
    let counts = COUNTS.each_ref().map(|count| u64::from(count.swap(0, Ordering::Relaxed)));
    p99(&counts)
}

fn p99(counts: &[u64]) -> u64 {
    let total: u64 = counts.iter().sum();
    let mut remaining = (total * 99).div_ceil(100);
    for (bucket, count) in counts.iter().enumerate() {
        if remaining > 0 && *count >= remaining {
            return upper_bound(bucket);
        }
        remaining = remaining.saturating_sub(*count);
    }
    0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reported_latency_is_at_most_an_eighth_too_high() {
        for us in [0, 1, 7, 8, 9, 15, 16, 17, 999, 1_000, 123_456, 10_000_000] {
            let reported = upper_bound(bucket_of(us));
            assert!(reported >= us && reported <= us + us / 8, "{us}: {reported}");
        }
        let mut counts = [0; BUCKETS];
        (counts[bucket_of(1_000)], counts[bucket_of(90_000)]) = (99, 1);
        assert_eq!(p99(&counts), upper_bound(bucket_of(1_000)));
        counts[bucket_of(90_000)] = 2;
        assert_eq!(p99(&counts), upper_bound(bucket_of(90_000)));
        assert_eq!(p99(&[0; BUCKETS]), 0);
        assert!(bucket_of(u64::MAX) < BUCKETS);
    }
}
