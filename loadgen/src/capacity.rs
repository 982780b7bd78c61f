//! The capacity model: the node resources that a transfer, an account and a shard consume, fitted to measured
//! runs.
//!
//! Each run is a `fen bench` report. A replica's CPU time, memory and disk usage are fitted by least squares
//! as a fixed cost plus a cost per shard on the node ([`LinearShardCost`]). With a single run, or runs that all have
//! the same shard count, the per-shard cost is zero. The cost of accounts and transfers is the mean over the
//! runs, reported with the minimum and maximum to show the spread.
//!
//! **Invariants.** For a cluster on one machine the client's CPU time is excluded, because in production it
//! runs on another machine. For a single-process run it is included. Superlinear costs are deliberately not
//! modelled; they appear as spread between runs of different sizes.
//!
//! The tests below use synthetic runs with known costs.

use crate::error::{LoadError, LoadResult};
use crate::measure::{ratio_or_zero, to_f64};
use crate::report::RunReport;
use serde::Serialize;

/// A replica's usage of one resource (CPU time, memory or disk), modelled as a fixed part plus a part per
/// shard on the node.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize)]
pub struct LinearShardCost {
    /// The resource usage that does not depend on the shard count: the fitted line's intercept.
    #[serde(rename = "base")]
    pub fixed_cost: f64,
    /// The additional resource usage per shard on the node: the fitted line's slope.
    #[serde(rename = "each_shard")]
    pub cost_per_shard: f64,
    /// The largest deviation of a measured run from the fitted line, as a fraction of the mean measurement.
    #[serde(rename = "farthest")]
    pub fit_error_max: f64,
}

impl LinearShardCost {
    /// Returns the modelled resource usage for a node with the given number of shards.
    pub fn cost_at_shards(&self, shards: f64) -> f64 {
        self.cost_per_shard.mul_add(shards, self.fixed_cost)
    }

    /// Fits a line to (shard count, measured value) points, constraining slope and intercept to be
    /// non-negative. More shards never reduce a cost, and noise in small runs must not predict that for large
    /// ones.
    fn fit(points: &[(f64, f64)]) -> Self {
        let count = to_f64(points.len() as u64);
        let mean =
            |coordinate: fn(&(f64, f64)) -> f64| ratio_or_zero(points.iter().map(coordinate).sum(), count);
        let (shards, value) = (mean(|point| point.0), mean(|point| point.1));
        let variance_sum: f64 = points.iter().map(|point| (point.0 - shards).powi(2)).sum();
        let covariance_sum: f64 = points.iter().map(|point| (point.0 - shards) * (point.1 - value)).sum();
        let cost_per_shard = ratio_or_zero(covariance_sum, variance_sum).max(0.0);
        let fixed_cost = value - cost_per_shard * shards;
        let mut line = if fixed_cost >= 0.0 {
            Self { fixed_cost, cost_per_shard, fit_error_max: 0.0 }
        } else {
            let products = points.iter().map(|point| point.0 * point.1).sum();
            let squares = points.iter().map(|point| point.0 * point.0).sum();
            Self { fixed_cost: 0.0, cost_per_shard: ratio_or_zero(products, squares), fit_error_max: 0.0 }
        };
        let residuals = points.iter().map(|point| (point.1 - line.cost_at_shards(point.0)).abs());
        line.fit_error_max = ratio_or_zero(residuals.fold(0.0, f64::max), value.abs());
        line
    }
}

/// The mean, minimum and maximum over benchmark runs of a metric that does not depend on the shard count.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize)]
pub struct MeanAndRange {
    /// The mean over all runs.
    pub mean: f64,
    /// The lowest value of any run.
    #[serde(rename = "least")]
    pub min: f64,
    /// The highest value of any run.
    #[serde(rename = "most")]
    pub max: f64,
}

impl MeanAndRange {
    /// Summarises the positive values. Zero means that a run did not measure the metric.
    fn from_values(values: impl Iterator<Item = f64>) -> Self {
        let values: Vec<f64> = values.filter(|value| *value > 0.0).collect();
        let mean = ratio_or_zero(values.iter().sum(), to_f64(values.len() as u64));
        let min = values.iter().copied().fold(f64::INFINITY, f64::min);
        let max = values.iter().copied().fold(0.0, f64::max);
        Self { mean, min: if min.is_finite() { min } else { 0.0 }, max }
    }
}

/// The resource requirements of one replica, fitted to benchmark runs. Sizes are in bytes and times in seconds.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct CapacityModel {
    /// The number of benchmark runs to which the model was fitted.
    pub runs: usize,
    /// Whether the runs had several replicas, and so include consensus, encryption between nodes and the
    /// gateway.
    pub is_replicated: bool,
    /// The minimum and maximum shard count of the runs.
    #[serde(rename = "shards")]
    pub shard_count_range: (u32, u32),
    /// The minimum and maximum account count of the runs.
    #[serde(rename = "accounts")]
    pub account_count_range: (u64, u64),
    /// The mean fraction of cross-shard transfers in the runs. The per-transfer figures of this model include
    /// their cost.
    pub cross_shard_share: f64,
    /// CPU time per transfer.
    pub cpu_per_transfer: LinearShardCost,
    /// A node's memory usage under load, excluding accounts: the program, queues, filters and in-flight
    /// batches.
    #[serde(rename = "memory_of_node")]
    pub base_memory_per_node: LinearShardCost,
    /// A node's disk usage that does not grow with history: the log, the cluster directory and the
    /// checkpoint.
    #[serde(rename = "disk_of_node")]
    pub base_disk_per_node: LinearShardCost,
    /// Memory per account.
    pub memory_per_account: MeanAndRange,
    /// Disk usage per retained transfer: the journal, the id index and lookups.
    pub disk_per_transfer: MeanAndRange,
    /// The fraction of `disk_per_transfer` that is in the journal and can therefore move to object storage.
    /// The id index stays on the node but is included, because it is negligible for ascending ids.
    #[serde(rename = "journal_share")]
    pub journal_disk_fraction: f64,
    /// Network traffic per transfer, from the client and between all replicas. Zero if it was not measured.
    pub network_per_transfer: MeanAndRange,
}

/// Subdirectories of a data directory whose space is reused, so that they do not grow with history.
const BOUNDED_SIZE_SUBDIRS: [&str; 4] = ["log", "directory", "incoming", "checkpoint"];

/// The per-replica measurements of one run.
struct ReplicaSample {
    shards: f64,
    cpu_per_transfer: f64,
    base_memory_bytes: f64,
    base_disk_bytes: f64,
    disk_per_transfer: f64,
    journal_disk_fraction: f64,
}

impl ReplicaSample {
    fn from_report(report: &RunReport) -> LoadResult<Self> {
        if !report.verified
            || report.transfers_per_second.is_none()
            || report.measured_transfers == 0
            || report.cpu_seconds <= 0.0
        {
            let message = "the report must have the throughput of a verified run of a release build; \
                         make one with `fen bench transfers --accounts 1000000 --json`";
            return Err(LoadError::InvalidParameter(message.to_owned()));
        }
        let replicas = f64::from(report.replicas.max(1));
        let has_servers = report.replicas > 1 || report.connections.is_some();
        let client_cpu = if has_servers { report.cpu_client_seconds } else { 0.0 };
        let accounts = report.rss_bytes_per_account * to_f64(report.accounts);
        let disk = |is_bounded_size: bool| {
            let parts = report.disk_bytes_by_directory.iter();
            let parts =
                parts.filter(|(name, _)| BOUNDED_SIZE_SUBDIRS.contains(&name.as_str()) == is_bounded_size);
            to_f64(parts.map(|(_, bytes)| bytes).sum()) / replicas
        };
        let journal_bytes = report.disk_bytes_by_directory.get("journal").copied().unwrap_or(0);
        Ok(Self {
            shards: f64::from(report.shards.max(1)),
            cpu_per_transfer: (report.cpu_seconds - client_cpu)
                / to_f64(report.measured_transfers)
                / replicas,
            base_memory_bytes: to_f64(report.rss_bytes) / replicas - accounts,
            base_disk_bytes: disk(true),
            disk_per_transfer: ratio_or_zero(
                disk(false),
                to_f64(report.measured_transfers + report.warm_up_transfers),
            ),
            journal_disk_fraction: ratio_or_zero(to_f64(journal_bytes) / replicas, disk(false)),
        })
    }
}

/// Returns a run's fraction of cross-shard transfers. Unless it was configured, both accounts were on random shards.
fn cross_shard_share(report: &RunReport) -> f64 {
    let random = 1.0 - f64::from(report.shards.max(1)).recip();
    report.cross_shard_percent.map_or(random, |percent| f64::from(percent) / 100.0)
}

impl CapacityModel {
    /// Fits a model to reports of the same scenario and replica count.
    ///
    /// # Errors
    /// Returns an error if a report is not from a verified release-build run with transfers, or if the runs
    /// differ in scenario or replica count.
    pub fn fit_to_reports(reports: &[RunReport]) -> LoadResult<Self> {
        let [first, ..] = reports else {
            return Err(LoadError::InvalidParameter("no runs were specified".to_owned()));
        };
        let kind = |report: &RunReport| (report.scenario.clone(), report.replicas);
        if let Some(other) = reports.iter().find(|report| kind(report) != kind(first)) {
            return Err(LoadError::InvalidParameter(format!(
                "cannot combine runs of {} with {} replicas and of {} with {}: all runs must have \
                 the same scenario and replica count",
                first.scenario, first.replicas, other.scenario, other.replicas
            )));
        }
        let samples: Vec<ReplicaSample> =
            reports.iter().map(ReplicaSample::from_report).collect::<LoadResult<_>>()?;
        let line = |metric: fn(&ReplicaSample) -> f64| {
            let points: Vec<(f64, f64)> =
                samples.iter().map(|sample| (sample.shards, metric(sample))).collect();
            LinearShardCost::fit(&points)
        };
        let shards = reports.iter().map(|report| report.shards);
        let accounts = reports.iter().map(|report| report.accounts);
        Ok(Self {
            runs: reports.len(),
            is_replicated: first.replicas > 1,
            shard_count_range: (shards.clone().min().unwrap_or(1), shards.max().unwrap_or(1)),
            account_count_range: (accounts.clone().min().unwrap_or(0), accounts.max().unwrap_or(0)),
            cross_shard_share: reports.iter().map(cross_shard_share).sum::<f64>()
                / to_f64(reports.len() as u64),
            cpu_per_transfer: line(|sample| sample.cpu_per_transfer),
            base_memory_per_node: line(|sample| sample.base_memory_bytes),
            base_disk_per_node: line(|sample| sample.base_disk_bytes),
            memory_per_account: MeanAndRange::from_values(
                reports.iter().map(|report| report.rss_bytes_per_account),
            ),
            disk_per_transfer: MeanAndRange::from_values(
                samples.iter().map(|sample| sample.disk_per_transfer),
            ),
            journal_disk_fraction: MeanAndRange::from_values(
                samples.iter().map(|sample| sample.journal_disk_fraction),
            )
            .mean,
            network_per_transfer: MeanAndRange::from_values(
                reports.iter().filter_map(|report| report.network_bytes_per_record),
            ),
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn fitted_slope_and_intercept_are_not_negative() {
        let decreasing = LinearShardCost::fit(&[(1.0, 3.0), (2.0, 1.0)]);
        let near = |one: f64, other: f64| (one - other).abs() < 1e-9;
        assert!(
            near(decreasing.fixed_cost, 2.0) && near(decreasing.cost_per_shard, 0.0),
            "the cost is the mean for any shard count"
        );
        // The line through 1 and 4 has intercept -2. The best fit through the origin has slope (1 x 1 + 2
        // x 4) / (1 + 4) = 1.8 per shard.
        let steep = LinearShardCost::fit(&[(1.0, 1.0), (2.0, 4.0)]);
        assert!(near(steep.fixed_cost, 0.0) && near(steep.cost_per_shard, 1.8), "{steep:?}");
    }

    /// Builds a three-replica run that costs 1 us plus 0.1 us per shard, 100 MB plus 10 MB per shard, 150
    /// bytes per account and 50 bytes per transfer.
    pub(crate) fn sample_run_report(shards: u32, accounts: u64) -> RunReport {
        let measured_transfers = 1_000_000u64;
        let cpu = f64::from(shards).mul_add(0.1, 1.0);
        let memory = 100_000_000 + 10_000_000 * u64::from(shards) + 150 * accounts;
        RunReport {
            scenario: "transfers".to_owned(),
            replicas: 3,
            shards,
            accounts,
            measured_transfers,
            transfers_per_second: Some(1),
            verified: true,
            cpu_seconds: cpu.mul_add(3.0, 0.5),
            cpu_client_seconds: 0.5,
            rss_bytes: 3 * memory,
            rss_bytes_per_account: 150.0,
            network_bytes_per_record: Some(400.0),
            disk_bytes_by_directory: BTreeMap::from([
                ("log".to_owned(), 3 * 64_000_000),
                ("journal".to_owned(), 3 * 50 * measured_transfers),
            ]),
            ..RunReport::default()
        }
    }

    #[test]
    fn fit_recovers_known_costs() {
        let runs = [
            sample_run_report(1, 10_000),
            sample_run_report(2, 20_000),
            sample_run_report(4, 1_000_000),
            sample_run_report(8, 10_000),
        ];
        let model = CapacityModel::fit_to_reports(&runs).unwrap();
        let near = |actual: f64, true_value: f64| (actual / true_value - 1.0).abs() < 1e-6;
        assert!(
            near(model.cpu_per_transfer.fixed_cost, 1e-6)
                && near(model.cpu_per_transfer.cost_per_shard, 1e-7)
        );
        assert!(
            near(model.base_memory_per_node.fixed_cost, 1e8)
                && near(model.base_memory_per_node.cost_per_shard, 1e7)
        );
        assert!(near(model.memory_per_account.mean, 150.0) && near(model.disk_per_transfer.mean, 50.0));
        assert!(
            near(model.base_disk_per_node.cost_at_shards(4.0), 6.4e7)
                && near(model.network_per_transfer.max, 400.0)
        );
        assert!(
            model.cpu_per_transfer.fit_error_max < 1e-6 && model.shard_count_range == (1, 8),
            "{model:?}"
        );
    }

    #[test]
    fn single_run_yields_zero_slope() {
        let model = CapacityModel::fit_to_reports(&[sample_run_report(4, 10_000)]).unwrap();
        assert!(
            model.cpu_per_transfer.cost_per_shard.abs() < 1e-12 && model.cpu_per_transfer.fixed_cost > 1.3e-6
        );
    }

    #[test]
    fn mixed_or_invalid_runs_are_rejected() {
        let other = RunReport { replicas: 1, ..sample_run_report(1, 10) };
        assert!(
            CapacityModel::fit_to_reports(&[sample_run_report(1, 10), other])
                .unwrap_err()
                .to_string()
                .contains("replicas")
        );
        assert!(
            CapacityModel::fit_to_reports(&[RunReport::default()]).is_err()
                && CapacityModel::fit_to_reports(&[]).is_err()
        );
    }
}
