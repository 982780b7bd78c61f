//! A payment latency histogram with negligible overhead: each payment increments one bucket counter.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// The number of buckets. With eight per power of two, a reported value is at most an eighth too high.
const LATENCY_BUCKET_COUNT: usize = 320;

static LATENCY_BUCKET_COUNTERS: [AtomicU32; LATENCY_BUCKET_COUNT] =
    [const { AtomicU32::new(0) }; LATENCY_BUCKET_COUNT];

/// Returns whether a call, identified by its metrics label, submits payments.
pub fn is_payment_call(call: &str) -> bool {
    matches!(
        call,
        "CreateTransfers" | "CreateTransfersWithBalances" | "Submit" | "EndChains" | "/v1/transfers"
    )
}

fn latency_bucket_index(us: u64) -> usize {
    let power = us.max(8).ilog2();
    let within = if us < 8 { us } else { (us >> (power - 3)) & 7 };
    let power = if us < 8 { 0 } else { power - 2 };
    usize::try_from(u64::from(power) * 8 + within)
        .unwrap_or(LATENCY_BUCKET_COUNT)
        .min(LATENCY_BUCKET_COUNT - 1)
}

/// Returns the upper bound of a bucket.
fn bucket_upper_bound_us(bucket: usize) -> u64 {
    let (power, within) = (bucket / 8, bucket as u64 % 8);
    if power == 0 { within } else { ((9 + within) << (power - 1)) - 1 }
}

/// Records one latency.
pub fn record_latency(latency: Duration) {
    let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
    LATENCY_BUCKET_COUNTERS[latency_bucket_index(us)].fetch_add(1, Ordering::Relaxed);
}

/// Returns the 99th percentile latency since the last call in microseconds, or 0 if there were no payments.
pub(crate) fn take_p99_us() -> u64 {
    let counts = LATENCY_BUCKET_COUNTERS.each_ref().map(|count| u64::from(count.swap(0, Ordering::Relaxed)));
    p99_latency_us(&counts)
}

fn p99_latency_us(counts: &[u64]) -> u64 {
    let total: u64 = counts.iter().sum();
    let mut remaining = (total * 99).div_ceil(100);
    for (bucket, count) in counts.iter().enumerate() {
        if remaining > 0 && *count >= remaining {
            return bucket_upper_bound_us(bucket);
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
            let reported = bucket_upper_bound_us(latency_bucket_index(us));
            assert!(reported >= us && reported <= us + us / 8, "{us}: {reported}");
        }
        let mut counts = [0; LATENCY_BUCKET_COUNT];
        (counts[latency_bucket_index(1_000)], counts[latency_bucket_index(90_000)]) = (99, 1);
        assert_eq!(p99_latency_us(&counts), bucket_upper_bound_us(latency_bucket_index(1_000)));
        counts[latency_bucket_index(90_000)] = 2;
        assert_eq!(p99_latency_us(&counts), bucket_upper_bound_us(latency_bucket_index(90_000)));
        assert_eq!(p99_latency_us(&[0; LATENCY_BUCKET_COUNT]), 0);
        assert!(latency_bucket_index(u64::MAX) < LATENCY_BUCKET_COUNT);
    }
}
