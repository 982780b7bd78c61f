//! Response timing: a latency histogram and a time series of throughput.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The interval that each point of the time series covers.
pub const TIME_SERIES_INTERVAL: Duration = Duration::from_millis(100);

/// One hour, the maximum recorded latency. Longer ones are clamped to it.
const LATENCY_US_MAX: u64 = 3_600_000_000;

/// The metrics of one interval of the time series.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct TimeSeriesPoint {
    /// The number of completed transfers.
    pub done: u64,
    /// The maximum latency in the interval, in microseconds.
    pub latency_max: u64,
}

/// The latencies and throughput of many responses.
#[derive(Clone, Debug)]
pub struct ResponseTimings {
    histogram: Histogram<u64>,
    slices: Vec<TimeSeriesPoint>,
}

/// The serialised form of the timing data, exchanged between processes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TimingSnapshot {
    /// Pairs of a latency in microseconds and the number of responses with it.
    values: Vec<(u64, u64)>,
    slices: Vec<TimeSeriesPoint>,
}

impl Default for ResponseTimings {
    fn default() -> Self {
        let histogram = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3);
        Self { histogram: histogram.expect("the bounds are in range"), slices: Vec::new() }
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
        if self.slices.len() <= slice {
            self.slices.resize(slice + 1, TimeSeriesPoint::default());
        }
        let slice = &mut self.slices[slice];
        slice.done += completed;
        slice.latency_max = slice.latency_max.max(microseconds);
    }

    /// Merges another thread's measurements.
    pub fn merge(&mut self, other: &Self) {
        self.histogram.add(&other.histogram).expect("the histograms have the same bounds");
        if self.slices.len() < other.slices.len() {
            self.slices.resize(other.slices.len(), TimeSeriesPoint::default());
        }
        for (mine, theirs) in self.slices.iter_mut().zip(&other.slices) {
            mine.done += theirs.done;
            mine.latency_max = mine.latency_max.max(theirs.latency_max);
        }
    }

    /// Returns the serialisable form, to send to another process.
    pub fn snapshot(&self) -> TimingSnapshot {
        let values = self.histogram.iter_recorded();
        let values = values.map(|value| (value.value_iterated_to(), value.count_at_value())).collect();
        TimingSnapshot { values, slices: self.slices.clone() }
    }

    /// Rebuilds the timing data from the form that another process sent.
    pub fn from_snapshot(snapshot: &TimingSnapshot) -> Self {
        let mut timing = Self { slices: snapshot.slices.clone(), ..Self::default() };
        for (value, count) in &snapshot.values {
            timing.histogram.saturating_record_n(*value, *count);
        }
        timing
    }

    /// Appends later measurements that started `after` the start of these.
    pub fn append(&mut self, later: &Self, after: Duration) {
        let shift = usize::try_from(after.as_millis() / TIME_SERIES_INTERVAL.as_millis()).unwrap_or(0);
        let mut slices = vec![TimeSeriesPoint::default(); shift];
        slices.extend_from_slice(&later.slices);
        self.merge(&Self { histogram: later.histogram.clone(), slices });
    }

    /// Returns the number of responses.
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

    /// Returns the intervals in order.
    pub fn slices(&self) -> &[TimeSeriesPoint] {
        &self.slices
    }

    /// Returns the number of transfers completed in each second.
    pub fn per_second(&self) -> Vec<u64> {
        self.slices.chunks(10).map(|second| second.iter().map(|slice| slice.done).sum()).collect()
    }
}

/// Converts microseconds to fractional milliseconds.
pub fn micros_to_millis(microseconds: u64) -> f64 {
    Duration::from_micros(microseconds).as_secs_f64() * 1_000.0
}

/// Latencies in milliseconds.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct Latency {
    /// The median.
    pub p50: f64,
    /// The 90th percentile.
    pub p90: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The 99.9th percentile.
    pub p999: f64,
    /// The maximum.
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
        let one = ResponseTimings::from_snapshot(&one.snapshot());
        assert_eq!((one.per_second(), one.response_count()), (vec![11, 5], 3));
        assert_eq!(one.slices()[0], TimeSeriesPoint { done: 11, latency_max: 2_000 });
        assert!((one.latency_percentiles().max - 8.0).abs() < 0.01);
    }
}
