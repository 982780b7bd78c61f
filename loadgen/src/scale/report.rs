//! The results of the scale-out benchmark, as they appear in its JSON.

use super::plan::{ScaleMeasurementMethod, ScalePlan};
use crate::machine::Machine;
use fen_cluster::local::SHARED_CPU_TIMING;
use serde::{Deserialize, Serialize};

/// The results of `fen bench scale` for all cluster sizes. If verification failed, it contains no measurements.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct ScaleReport {
    /// The workload's name.
    pub workload: String,
    /// Whether every cluster's balances matched the operations sent, and the cluster passed the audit and
    /// held no election.
    pub verified: bool,
    /// The errors that verification found.
    #[serde(rename = "faults")]
    pub verification_errors: Vec<String>,
    /// One entry per cluster size, in ascending order.
    pub runs: Vec<ScaleRun>,
    /// The largest cluster's throughput under a CPU quota, as a fraction of what linear scaling would give.
    /// If that was not measured, the smallest cluster's CPU time per operation divided by the largest's.
    #[serde(rename = "efficiency")]
    pub scaling_efficiency: Option<f64>,
    /// The ways in which nodes on one machine differ from a real cluster.
    #[serde(rename = "shared")]
    pub single_machine_caveats: Vec<String>,
    /// The number of accounts per shard.
    pub accounts_per_shard: u64,
    /// The number of operations per command.
    #[serde(rename = "batch")]
    pub batch_size: u32,
    /// The total measurement time at each fixed rate, and the length of each trial under a CPU quota, in seconds.
    pub window_seconds: u64,
    /// Each node's CPU quota, as a percentage of one CPU. `None` if no quota was applied.
    #[serde(rename = "quota_percent")]
    pub cpu_quota_percent: Option<u32>,
    /// The highest p99 latency at which a trial under a CPU quota passes. `None` if no quota was applied.
    pub p99_ms_max: Option<f64>,
    /// The workload's seed.
    pub seed: u64,
    /// The commit that the program was built from.
    pub commit: String,
    /// The build profile.
    #[serde(rename = "build")]
    pub build_profile: String,
    /// The machine on which the runs took place.
    pub machine: Machine,
}

/// The results of `fen bench scale` for one cluster size.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct ScaleRun {
    /// The number of node processes in the measured cluster.
    pub nodes: u16,
    /// The number of shards in the measured cluster: one per node.
    pub shards: u16,
    /// The cluster's highest operations per second under a CPU quota. If that was not measured, the higher
    /// fixed rate, which is the offered load and not a capacity.
    pub per_second: Option<f64>,
    /// The throughput under a CPU quota that linear scaling would give: the smallest cluster's, times the
    /// ratio of the node counts.
    pub ideal_per_second: Option<f64>,
    /// The busiest node's CPU time per operation of its own shard, excluding idle usage.
    pub busiest_node_cpu_us: Option<f64>,
    /// The `busiest_node_cpu_us` that linear scaling would give: the same as in the smallest cluster.
    pub ideal_cpu_us: Option<f64>,
    /// The p99 command latency at `per_second`.
    pub p99_ms: Option<f64>,
    /// The busiest node's resource usage per operation, if it was measured.
    #[serde(rename = "accounting")]
    pub cost_per_operation: Option<NodeCost>,
    /// The busiest node's resource usage per single-shard transfer, measured as a baseline for the
    /// cross-shard workload.
    #[serde(rename = "local_accounting")]
    pub cost_per_local_transfer: Option<NodeCost>,
    /// The search for the highest rate under a CPU quota, if it was run.
    #[serde(rename = "capped")]
    pub rate_under_cpu_quota: Option<CpuCappedRate>,
}

/// The busiest node's CPU, network and log usage per operation of the shard that it leads, excluding idle usage.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct NodeCost {
    /// The id of the node with the highest CPU time per operation.
    pub busiest_node: usize,
    /// The busiest node's CPU time per operation, in microseconds.
    pub cpu_us: f64,
    /// The busiest node's CPU time per operation at the higher of the two measured rates, including idle usage.
    pub cpu_us_with_idle: f64,
    /// Bytes that the busiest node sent to other nodes, per operation.
    #[serde(rename = "bytes")]
    pub peer_bytes_sent: f64,
    /// Frames that the busiest node sent to other nodes, per operation.
    #[serde(rename = "messages")]
    pub peer_messages_sent: f64,
    /// The busiest node's durable writes to its log, per operation.
    #[serde(rename = "flushes")]
    pub log_flushes: f64,
    /// The CPU time per operation of every node.
    pub node_cpu_us: Vec<f64>,
    /// The CPU time per operation, averaged over all nodes.
    pub mean_cpu_us: f64,
    /// In a cross-shard run, the mean CPU time for sealing and indexing an operation's records, which the other figures
    /// exclude.
    #[serde(default)]
    pub sealing_cpu_us: Option<f64>,
    /// The highest estimated CPU usage of any node without load, as a percentage of one CPU.
    pub idle_cpu_percent_max: f64,
    /// The measurements at the two fixed rates from whose difference the usage per operation is derived. In a
    /// cross-shard run, the lower rate is zero.
    #[serde(rename = "rates")]
    pub low_and_high_rate_windows: [FixedRateWindow; 2],
}

/// The combined results of all measurement windows at one fixed command rate.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct FixedRateWindow {
    /// The number of operations on all shards.
    pub operations: u64,
    /// The time over which usage was measured.
    pub seconds: f64,
    /// Operations per second on all shards.
    pub per_second: f64,
    /// The p99 command latency.
    pub p99_ms: f64,
    /// Whether the cluster could not sustain the rate. Queued commands are then batched, which lowers their cost.
    pub overloaded: bool,
    /// The number of CPUs used by all nodes and the load generator.
    pub cpus_used: f64,
}

/// The trials and result of the search for the highest rate within a p99 limit, with a CPU quota on every node.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct CpuCappedRate {
    /// How the CPU quota was enforced: `cgroup v1`, `cgroup v2` or `pausing`.
    pub mechanism: String,
    /// The passed trial with the highest throughput, if any passed.
    #[serde(rename = "best")]
    pub best_trial: Option<CappedTrial>,
    /// Every trial, in order. A repeated rate occurs twice.
    pub trials: Vec<CappedTrial>,
}

/// The result of trying one command rate, in a search for the highest rate within a p99 limit.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct CappedTrial {
    /// The scheduled commands per second and shard. In the online benchmark, the operations per second on all shards.
    pub commands_per_second: f64,
    /// Completed operations per second on all shards.
    pub per_second: f64,
    /// The p99 command latency.
    pub p99_ms: f64,
    /// Whether all scheduled commands were sent and their p99 latency was within the limit.
    pub passed: bool,
    /// The highest CPU usage of any node, as a percentage of one CPU. It shows that the quota was enforced.
    pub busiest_node_cpu_percent: f64,
    /// The number of CPUs used by all nodes and the load generator.
    pub cpus_used: f64,
}

impl ScaleReport {
    /// Returns a report with the parameters, but no results.
    pub(super) fn from_plan(plan: &ScalePlan) -> Self {
        let is_capped = plan.method != ScaleMeasurementMethod::UsagePerOperation;
        let timing = SHARED_CPU_TIMING;
        let single_machine_caveats = vec![
            "All nodes and the load generator share the CPUs, their caches and the memory bus.".to_owned(),
            "All logs are on one disk, so the flushes of different nodes queue behind each other.".to_owned(),
            "Messages use the loopback interface: no network latency, no bandwidth limit and no TLS."
                .to_owned(),
            format!(
                "Nodes wait for CPUs, so at every size heartbeats are {} ms apart and the election timeout is \
                 {} to {} ms.",
                timing.heartbeat_ms, timing.election_ms_min, timing.election_ms_max
            ),
        ];
        Self {
            workload: crate::value_name(&plan.workload),
            single_machine_caveats,
            accounts_per_shard: plan.accounts_per_shard,
            batch_size: plan.batch_size,
            window_seconds: plan.duration.as_secs(),
            cpu_quota_percent: is_capped.then_some(plan.cpu_quota_percent),
            p99_ms_max: is_capped.then_some(plan.p99_max.as_secs_f64() * 1e3),
            seed: plan.seed,
            commit: crate::commit().to_owned(),
            build_profile: crate::build_profile().to_owned(),
            ..Self::default()
        }
    }

    /// Adds the summary figures and the values that linear scaling would give. If the report is not verified, removes all
    /// measurements instead.
    pub(super) fn summarize(&mut self) {
        let Some(first) = self.runs.first().cloned() else { return };
        for run in &mut self.runs {
            if self.verified {
                summarize_run(run, &first);
            } else {
                *run = ScaleRun { nodes: run.nodes, shards: run.shards, ..ScaleRun::default() };
            }
        }
        let [first, .., last] = &self.runs[..] else { return };
        let cpu_us = |run: &ScaleRun| run.cost_per_operation.as_ref().map(NodeCost::cpu_us_unless_overloaded);
        let figures =
            last.throughput_under_cpu_quota().zip(last.ideal_per_second).or(cpu_us(first).zip(cpu_us(last)));
        // Noise, an overload or a failed rate search can leave a figure that is not positive.
        self.scaling_efficiency = figures
            .filter(|(dividend, divisor)| *dividend > 0.0 && *divisor > 0.0)
            .map(|(dividend, divisor)| dividend / divisor);
    }
}

fn summarize_run(run: &mut ScaleRun, first: &ScaleRun) {
    if let Some(cost) = &run.cost_per_operation {
        let [_, higher] = cost.low_and_high_rate_windows;
        (run.per_second, run.p99_ms) = (Some(higher.per_second), Some(higher.p99_ms));
        run.busiest_node_cpu_us = Some(cost.cpu_us);
        run.ideal_cpu_us = first.cost_per_operation.as_ref().map(|cost| cost.cpu_us);
    }
    if let Some(capped) = &run.rate_under_cpu_quota {
        (run.per_second, run.p99_ms) =
            (run.throughput_under_cpu_quota(), capped.best_trial.map(|best| best.p99_ms));
        let linear = f64::from(run.nodes) / f64::from(first.nodes);
        run.ideal_per_second = first.throughput_under_cpu_quota().map(|rate| rate * linear);
    }
}

impl NodeCost {
    /// Returns the CPU time per operation, or zero if an overload has distorted it.
    pub(super) fn cpu_us_unless_overloaded(&self) -> f64 {
        if self.low_and_high_rate_windows.iter().any(|rate| rate.overloaded) { 0.0 } else { self.cpu_us }
    }
}

impl ScaleRun {
    /// Returns the highest operations per second under a CPU quota: zero if no trial passed, `None` if it was
    /// not measured.
    pub(super) fn throughput_under_cpu_quota(&self) -> Option<f64> {
        self.rate_under_cpu_quota.as_ref().map(|capped| capped.best_trial.map_or(0.0, |best| best.per_second))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the report for runs on 3 and 24 nodes, which cost 8 and 10 us per operation.
    fn sample_report(capped_rates: [Option<f64>; 2]) -> ScaleReport {
        let run = |nodes, cpu_us, capped: Option<f64>| ScaleRun {
            nodes,
            shards: nodes,
            cost_per_operation: Some(NodeCost { cpu_us, ..NodeCost::default() }),
            rate_under_cpu_quota: capped.map(|per_second| CpuCappedRate {
                best_trial: Some(CappedTrial { per_second, ..CappedTrial::default() }),
                ..CpuCappedRate::default()
            }),
            ..ScaleRun::default()
        };
        let runs = vec![run(3, 8.0, capped_rates[0]), run(24, 10.0, capped_rates[1])];
        ScaleReport { verified: true, runs, ..ScaleReport::default() }
    }

    #[test]
    fn efficiency_is_the_share_of_linear_throughput() {
        let mut report = sample_report([Some(1_000.0), Some(6_000.0)]);
        report.summarize();
        assert_eq!((report.scaling_efficiency, report.runs[1].ideal_per_second), (Some(0.75), Some(8_000.0)));
        assert_eq!(report.render_html_page().matches("<svg").count(), 2);
    }

    #[test]
    fn overloaded_accounting_has_no_efficiency() {
        let mut report = sample_report([None, None]);
        report.summarize();
        assert_eq!(report.scaling_efficiency, Some(0.8));
        report.runs[1].cost_per_operation.as_mut().unwrap().low_and_high_rate_windows[1].overloaded = true;
        report.summarize();
        assert_eq!(report.scaling_efficiency, None);
    }

    #[test]
    fn an_unverified_report_has_no_figures() {
        let mut report = ScaleReport { verified: false, ..sample_report([Some(1_000.0), Some(8_000.0)]) };
        report.summarize();
        assert_eq!(report.runs[1], ScaleRun { nodes: 24, shards: 24, ..ScaleRun::default() });
        assert!(report.scaling_efficiency.is_none());
        assert!(report.to_string().contains("NOT VERIFIED") && !report.render_html_page().contains("<svg"));
    }
}
