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
    pub completed_transfers: u64,
    /// The maximum latency in the interval, in microseconds.
    pub latency_us_max: u64,
}

/// The latencies and throughput of many responses.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "TimingSnapshot", into = "TimingSnapshot")]
pub struct ResponseTimings {
    histogram: Histogram<u64>,
    time_series: Vec<TimeSeriesPoint>,
}

/// The serialised form of the timing data, exchanged between processes.
#[derive(Serialize, Deserialize)]
struct TimingSnapshot {
    /// Pairs of a latency in microseconds and the number of responses with it.
    counts_by_latency_us: Vec<(u64, u64)>,
    time_series: Vec<TimeSeriesPoint>,
}

impl From<ResponseTimings> for TimingSnapshot {
    fn from(ResponseTimings { histogram, time_series }: ResponseTimings) -> Self {
        let counts =
            histogram.iter_recorded().map(|value| (value.value_iterated_to(), value.count_at_value()));
        Self { counts_by_latency_us: counts.collect(), time_series }
    }
}

impl From<TimingSnapshot> for ResponseTimings {
    fn from(TimingSnapshot { counts_by_latency_us, time_series }: TimingSnapshot) -> Self {
        let mut timing = Self { time_series, ..Self::default() };
        for (value, count) in counts_by_latency_us {
            timing.histogram.saturating_record_n(value, count);
        }
        timing
    }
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

    /// Merges later measurements, shifting their time series by `after`: the time between the two starts.
    pub fn append(&mut self, later: &Self, after: Duration) {
        let shift = usize::try_from(after.as_millis() / TIME_SERIES_INTERVAL.as_millis()).unwrap_or(0);
        let mut time_series = vec![TimeSeriesPoint::default(); shift];
        time_series.extend_from_slice(&later.time_series);
        self.merge(&Self { histogram: later.histogram.clone(), time_series });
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
        let one = serde_json::from_str::<ResponseTimings>(&serde_json::to_string(&one).unwrap()).unwrap();
        assert_eq!((one.per_second(), one.response_count()), (vec![11, 5], 3));
        assert_eq!(
            one.time_series_points()[0],
            TimeSeriesPoint { completed_transfers: 11, latency_us_max: 2_000 }
        );
        assert!((one.latency_percentiles().max - 8.0).abs() < 0.01);
    }
}
