//! Response timing: a latency histogram and a time series of throughput.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The interval that each point of the time series covers.
pub const TIME_SERIES_INTERVAL: Duration = Duration::from_millis(100);

/// One hour, the maximum recorded latency. Longer ones are clamped to it.
const LATENCY_US_MAX: u64 = 3_600_000_000;

/// The metrics of one interval of the time series.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct TimeSeriesPoint {
    /// The number of completed transfers.
    pub completed_transfers: u64,
    /// The maximum latency in the interval, in microseconds.
    pub latency_us_max: u64,
}

/// The latencies and throughput of many responses.
#[derive(Clone, Debug)]
pub struct ResponseTimings {
    histogram: Histogram<u64>,
    time_series: Vec<TimeSeriesPoint>,
}

impl Default for ResponseTimings {
    fn default() -> Self {
        let histogram = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3);
        Self { histogram: histogram.expect("the bounds are in range"), time_series: Vec::new() }
    }
}

impl ResponseTimings {
    /// Records a response for `completed` transfers that arrived `elapsed` after the start with the given
    /// `latency`.
    pub fn record_response(&mut self, elapsed: Duration, latency: Duration, completed: u64) {
        let microseconds = u64::try_from(latency.as_micros()).unwrap_or(LATENCY_US_MAX);
        self.histogram.saturating_record(microseconds);
        let slice =
            usize::try_from(elapsed.as_millis() / TIME_SERIES_INTERVAL.as_millis()).unwrap_or(usize::MAX);
        if self.time_series.len() <= slice {
            self.time_series.resize(slice + 1, TimeSeriesPoint::default());
        }
        let slice = &mut self.time_series[slice];
        slice.completed_transfers += completed;
        slice.latency_us_max = slice.latency_us_max.max(microseconds);
    }

    /// Merges another thread's measurements.
    pub fn merge(&mut self, other: &Self) {
        self.histogram.add(&other.histogram).expect("the histograms have the same bounds");
        if self.time_series.len() < other.time_series.len() {
            self.time_series.resize(other.time_series.len(), TimeSeriesPoint::default());
        }
        for (mine, theirs) in self.time_series.iter_mut().zip(&other.time_series) {
            mine.completed_transfers += theirs.completed_transfers;
            mine.latency_us_max = mine.latency_us_max.max(theirs.latency_us_max);
        }
    }

    /// Returns the number of responses recorded.
    pub fn response_count(&self) -> u64 {
        self.histogram.len()
    }

    /// Returns the latency percentiles.
    pub fn latency_percentiles(&self) -> Latency {
        let at_quantile = |quantile: f64| micros_to_millis(self.histogram.value_at_quantile(quantile));
        Latency {
            p50: at_quantile(0.5),
            p90: at_quantile(0.9),
            p99: at_quantile(0.99),
            p999: at_quantile(0.999),
            max: micros_to_millis(self.histogram.max()),
        }
    }

    /// Returns the throughput and maximum latency of each 100 ms interval, in order.
    pub fn time_series_points(&self) -> &[TimeSeriesPoint] {
        &self.time_series
    }

    /// Returns the number of transfers completed in each second.
    pub fn per_second(&self) -> Vec<u64> {
        self.time_series
            .chunks(10)
            .map(|second| second.iter().map(|slice| slice.completed_transfers).sum())
            .collect()
    }
}

/// Tracks the longest gap between the responses to any threads.
pub(crate) struct ResponseGaps {
    start: Instant,
    /// The time of the last response, in microseconds since the start.
    last_response_us: AtomicU64,
    longest_gap_us: AtomicU64,
}

impl Default for ResponseGaps {
    fn default() -> Self {
        Self { start: Instant::now(), last_response_us: AtomicU64::new(0), longest_gap_us: AtomicU64::new(0) }
    }
}

impl ResponseGaps {
    pub(crate) fn record_response(&self) {
        let now = u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX);
        let gap = now.saturating_sub(self.last_response_us.swap(now, Ordering::Relaxed));
        self.longest_gap_us.fetch_max(gap, Ordering::Relaxed);
    }

    /// Resets the longest gap between responses to zero.
    pub(crate) fn reset(&self) {
        self.longest_gap_us.store(0, Ordering::Relaxed);
    }

    /// Returns the longest gap between responses since the last reset.
    pub(crate) fn longest(&self) -> Duration {
        Duration::from_micros(self.longest_gap_us.load(Ordering::Relaxed))
    }
}

/// Converts microseconds to fractional milliseconds.
pub fn micros_to_millis(microseconds: u64) -> f64 {
    Duration::from_micros(microseconds).as_secs_f64() * 1_000.0
}

/// The percentiles and maximum of response latency, in milliseconds.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct Latency {
    /// The median latency.
    pub p50: f64,
    /// The 90th percentile.
    pub p90: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The 99.9th percentile.
    pub p999: f64,
    /// The maximum latency.
    pub max: f64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_counted_in_their_arrival_interval() {
        let mut one = ResponseTimings::default();
        one.record_response(Duration::from_millis(50), Duration::from_millis(2), 10);
        let mut other = ResponseTimings::default();
        other.record_response(Duration::from_millis(1_950), Duration::from_millis(8), 5);
        other.record_response(Duration::from_millis(60), Duration::from_millis(1), 1);
        one.merge(&other);
        assert_eq!((one.per_second(), one.response_count()), (vec![11, 5], 3));
        assert_eq!(
            one.time_series_points()[0],
            TimeSeriesPoint { completed_transfers: 11, latency_us_max: 2_000 }
        );
        assert!((one.latency_percentiles().max - 8.0).abs() < 0.01);
    }
}
