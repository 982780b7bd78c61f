//! The results of the scale-out benchmark, as they appear in its JSON.

use super::plan::{ScaleMethod, ScalePlan, ScaleWorkload};
use crate::machine::Machine;
use fen_cluster::local::SHARED_CPU_TIMING;
use serde::{Deserialize, Serialize};

/// The results for all cluster sizes. If verification failed, it contains no measurements.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct ScaleReport {
    /// The workload's name.
    pub workload: String,
    /// Whether every cluster matched its operations, passed the audit and held no election.
    pub verified: bool,
    /// The errors that verification found.
    #[serde(rename = "faults")]
    pub verification_errors: Vec<String>,
    /// One entry per cluster size, in ascending order.
    pub runs: Vec<ScaleRun>,
    /// The largest cluster's capped throughput as a fraction of the linear ideal. Without the capped method, the
    /// smallest cluster's CPU time per operation divided by the largest's.
    #[serde(rename = "efficiency")]
    pub scaling_efficiency: Option<f64>,
    /// The goals that these runs can evaluate.
    pub goals: Vec<ScaleGoal>,
    /// The ways in which nodes on one machine differ from a real cluster.
    #[serde(rename = "shared")]
    pub single_machine_caveats: Vec<String>,
    /// The number of accounts per shard.
    pub accounts_per_shard: u64,
    /// The number of operations per command.
    #[serde(rename = "batch")]
    pub batch_size: u32,
    /// The length of each measurement window, in seconds.
    pub window_seconds: u64,
    /// Each node's quota in a capped run, as a percentage of one CPU.
    #[serde(rename = "quota_percent")]
    pub cpu_quota_percent: Option<u32>,
    /// The p99 limit of a capped run.
    pub p99_ms_max: Option<f64>,
    /// The priority of the transfers: `bulk` or `normal`.
    #[serde(default)]
    pub priority: String,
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

/// The results for one cluster size.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct ScaleRun {
    /// The number of nodes.
    pub nodes: u16,
    /// The number of shards.
    pub shards: u16,
    /// The cluster's capped throughput. Without the capped method, the higher fixed rate, which is the offered
    /// load and not a capacity.
    pub per_second: Option<f64>,
    /// The linear ideal of the capped throughput: the smallest cluster's, times the ratio of the sizes.
    pub ideal_per_second: Option<f64>,
    /// The busiest node's CPU time per operation of its own shard, from the accounting method.
    pub busiest_node_cpu_us: Option<f64>,
    /// The linear ideal of that CPU time: the smallest cluster's.
    pub ideal_cpu_us: Option<f64>,
    /// The p99 command latency at `per_second`.
    pub p99_ms: Option<f64>,
    /// The results of the accounting method.
    #[serde(rename = "accounting")]
    pub cost_per_operation: Option<NodeCost>,
    /// With the cross-shard workload, the same for local transfers on the same cluster.
    #[serde(rename = "local_accounting")]
    pub cost_per_local_transfer: Option<NodeCost>,
    /// The results of the capped method.
    #[serde(rename = "capped")]
    pub rate_under_cpu_quota: Option<CpuCappedRate>,
}

/// The busiest node's usage per operation of its own shard, without idle cost.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct NodeCost {
    /// The id of the node with the highest CPU time per operation.
    pub busiest_node: usize,
    /// CPU time, in microseconds.
    pub cpu_us: f64,
    /// CPU time at the higher rate, including the idle cost.
    pub cpu_us_with_idle: f64,
    /// Bytes sent to other nodes.
    #[serde(rename = "bytes")]
    pub peer_bytes_sent: f64,
    /// Frames sent to other nodes.
    #[serde(rename = "messages")]
    pub peer_messages_sent: f64,
    /// Durable writes to the log.
    #[serde(rename = "flushes")]
    pub log_flushes: f64,
    /// The CPU time per operation of every node.
    pub node_cpu_us: Vec<f64>,
    /// The mean of those.
    pub mean_cpu_us: f64,
    /// The highest idle cost of any node, as a percentage of one CPU.
    pub idle_cpu_percent_max: f64,
    /// The windows at the lower and the higher rate. In a cross-shard run, the lower rate is zero.
    #[serde(rename = "rates")]
    pub low_and_high_rate_windows: [FixedRateWindow; 2],
}

/// The windows of the accounting method at one rate.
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

/// The results of the capped method.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct CpuCappedRate {
    /// `cgroup v1`, `cgroup v2` or `pausing`.
    pub mechanism: String,
    /// The passed trial with the highest throughput, if any passed.
    #[serde(rename = "best")]
    pub best_trial: Option<CappedTrial>,
    /// All trials, in order.
    pub trials: Vec<CappedTrial>,
}

/// One window of the capped method.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct CappedTrial {
    /// The scheduled commands per second and shard.
    pub commands_per_second: f64,
    /// Completed operations per second on all shards.
    pub per_second: f64,
    /// The p99 command latency.
    pub p99_ms: f64,
    /// Whether the p99 was within the limit.
    pub passed: bool,
    /// The highest CPU usage of any node, as a percentage of one CPU. It shows that the quota was enforced.
    pub busiest_node_cpu_percent: f64,
    /// The number of CPUs used by all nodes and the load generator.
    pub cpus_used: f64,
}

/// A goal and its outcome.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ScaleGoal {
    /// The goal's name, which says which two measurements are compared.
    pub name: String,
    /// Its value, or `None` if a measurement was zero, negative or overloaded.
    #[serde(rename = "times")]
    pub measured_ratio: Option<f64>,
    /// `at most`, `at least`, `above` or `below`.
    #[serde(rename = "bound")]
    pub comparison_operator: String,
    /// The value to compare with.
    pub target: f64,
    /// Whether the goal is met.
    pub met: bool,
}

impl ScaleReport {
    /// Returns a report with the parameters, but no results.
    pub(super) fn from_plan(plan: &ScalePlan) -> Self {
        let is_capped = plan.method != ScaleMethod::UsagePerOperation;
        let timing = SHARED_CPU_TIMING;
        let mut single_machine_caveats = vec![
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
        if plan.uses_bulk_priority && plan.workload == ScaleWorkload::CrossShard {
            single_machine_caveats.push(
                "Transfers have bulk priority, so in a large cluster they wait up to a second for others. With \
                 --priority normal, latency is lower and CPU time higher."
                    .to_owned(),
            );
        }
        Self {
            workload: plan.workload.name().to_owned(),
            single_machine_caveats,
            accounts_per_shard: plan.accounts_per_shard,
            batch_size: plan.batch_size,
            window_seconds: plan.duration.as_secs(),
            cpu_quota_percent: is_capped.then_some(plan.cpu_quota_percent),
            p99_ms_max: is_capped.then_some(plan.p99_max.as_secs_f64() * 1e3),
            priority: if plan.uses_bulk_priority { "bulk" } else { "normal" }.to_owned(),
            seed: plan.seed,
            commit: crate::commit().to_owned(),
            build_profile: crate::build_profile().to_owned(),
            ..Self::default()
        }
    }
}

impl NodeCost {
    /// Returns the CPU time per operation, or zero if an overload has distorted it.
    pub(super) fn sustained_cpu_us(&self) -> f64 {
        if self.was_overloaded() { 0.0 } else { self.cpu_us }
    }

    /// Like [`Self::sustained_cpu_us`], for the mean of all nodes.
    pub(super) fn sustained_mean_cpu_us(&self) -> f64 {
        if self.was_overloaded() { 0.0 } else { self.mean_cpu_us }
    }

    fn was_overloaded(&self) -> bool {
        self.low_and_high_rate_windows.iter().any(|rate| rate.overloaded)
    }
}

impl ScaleRun {
    /// Returns the capped throughput, which is zero if no trial passed.
    pub(super) fn capped_per_second(&self) -> Option<f64> {
        self.rate_under_cpu_quota.as_ref().map(|capped| capped.best_trial.map_or(0.0, |best| best.per_second))
    }
}
