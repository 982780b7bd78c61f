//! The parameters of the scale-out benchmark.

use crate::error::{LoadError, LoadResult};
use clap::ValueEnum;
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_ledger::EVENTS_MAX;
use std::path::PathBuf;
use std::time::Duration;

/// The share of the machine's CPUs that all nodes together may use by default under CPU quotas. The rest is
/// left for the load generator and the kernel.
const NODES_CPU_BUDGET_PERCENT: u32 = 60;
/// The upper limit on a node's default CPU quota, as a percentage of one CPU.
const DEFAULT_QUOTA_PERCENT_MAX: u32 = 10;

/// The kind of operations that the scale-out benchmark sends to each shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum ScaleWorkload {
    /// Transfers between two accounts of the shard.
    Transfers,
    /// Transfers to accounts on all other shards, chosen uniformly.
    CrossShard,
    /// Disbursements, a payment file, repayments, look-ups and day-end.
    Loans,
    /// Transfers from all shards to one account. This is the experiment's control: it must not scale with more nodes.
    HotMerchant,
}

/// Whether to measure resource usage per operation, the highest rate under a CPU quota, or both.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum ScaleMeasurementMethod {
    /// The accounting method: measures the busiest node's resource usage per operation.
    #[value(name = "accounting")]
    UsagePerOperation,
    /// The capped method: searches for the highest rate within the p99 limit, with a CPU quota on every node.
    #[value(name = "capped")]
    RateUnderCpuQuota,
    /// Measures both the usage per operation and the rate under a CPU quota, on the same cluster.
    Both,
}

/// The way in which the CPU quota is enforced.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum CpuQuotaMechanism {
    /// A cgroup per node if one can be created, otherwise pausing with SIGSTOP.
    Auto,
    /// Pausing each node with SIGSTOP while it is over its quota.
    #[value(name = "pause")]
    PauseWithSigstop,
}

/// The parameters of `fen bench scale`.
#[derive(Clone, PartialEq, Debug)]
pub struct ScalePlan {
    /// The node counts of the clusters to measure, in ascending order.
    pub cluster_sizes: Vec<u16>,
    /// The kind of operations sent to each shard.
    pub workload: ScaleWorkload,
    /// Whether to measure resource usage per operation, the highest rate under a CPU quota, or both.
    pub method: ScaleMeasurementMethod,
    /// The number of accounts per shard.
    pub accounts_per_shard: u64,
    /// The number of operations per command.
    pub batch_size: u32,
    /// Commands per second and shard: the higher of the two rates at which usage per operation is measured.
    /// All other rates are derived from it.
    pub shard_commands_per_second: f64,
    /// The total measurement time at each fixed rate, and the length of each trial under a CPU quota.
    pub duration: Duration,
    /// Each node's CPU quota during the search for the highest rate, as a percentage of one CPU.
    pub cpu_quota_percent: u32,
    /// The way in which the CPU quota is enforced.
    pub cpu_cap_mechanism: CpuQuotaMechanism,
    /// The highest p99 latency at which a trial under a CPU quota passes.
    pub p99_max: Duration,
    /// The workload seed.
    pub seed: u64,
    /// A directory in which each cluster's data is retained. `None` uses temporary directories.
    pub data_dir: Option<PathBuf>,
}

impl ScalePlan {
    /// Returns the default plan for a workload. The rates are low, because all nodes share one machine.
    pub fn for_workload(workload: ScaleWorkload, mut cluster_sizes: Vec<u16>) -> Self {
        cluster_sizes.sort_unstable();
        cluster_sizes.dedup();
        let largest = cluster_sizes.last().map_or(1, |nodes| u32::from(*nodes).max(1));
        Self {
            cluster_sizes,
            workload,
            method: ScaleMeasurementMethod::Both,
            accounts_per_shard: 10_000,
            batch_size: 1_000,
            shard_commands_per_second: match workload {
                ScaleWorkload::Transfers => 4.0,
                ScaleWorkload::CrossShard => 3.0,
                ScaleWorkload::Loans | ScaleWorkload::HotMerchant => 1.0,
            },
            duration: Duration::from_secs(24),
            cpu_quota_percent: (available_cpu_count() * NODES_CPU_BUDGET_PERCENT / largest)
                .clamp(1, DEFAULT_QUOTA_PERCENT_MAX),
            cpu_cap_mechanism: CpuQuotaMechanism::Auto,
            p99_max: Duration::from_secs(2),
            seed: 42,
            data_dir: None,
        }
    }

    /// Returns the lower of the two rates at which usage per operation is measured, in commands per second and shard.
    pub(super) fn lower_accounting_rate(&self) -> f64 {
        self.shard_commands_per_second / 4.0
    }

    /// Returns the rate at which the search under a CPU quota starts, in commands per second and shard.
    pub(super) fn first_capped_rate(&self) -> f64 {
        if self.workload == ScaleWorkload::CrossShard {
            self.lower_accounting_rate()
        } else {
            self.shard_commands_per_second
        }
    }

    /// Validates that every parameter is in range.
    pub(super) fn validate(&self) -> LoadResult<()> {
        let batch_max = if self.workload == ScaleWorkload::Loans { LOAN_OPERATIONS_MAX } else { EVENTS_MAX };
        let largest = self.cluster_sizes.last().map_or(0, |nodes| u32::from(*nodes));
        let is_capped = self.method != ScaleMeasurementMethod::UsagePerOperation;
        let message = if largest == 0 || self.cluster_sizes.iter().any(|nodes| !(3..=24).contains(nodes)) {
            "--nodes: each cluster has 3 to 24 nodes".to_owned()
        } else if !(3..=1_000_000).contains(&self.accounts_per_shard) {
            "--accounts: 3 to 1,000,000 per shard".to_owned()
        } else if !usize::try_from(self.batch_size).is_ok_and(|batch| (1..=batch_max).contains(&batch)) {
            format!("--batch: 1 to {batch_max} operations per command")
        } else if !(0.1..=10_000.0).contains(&self.shard_commands_per_second) {
            "--rate: 0.1 to 10,000 commands per second and shard".to_owned()
        } else if !(1..=3_600).contains(&self.duration.as_secs()) {
            "--duration: 1 to 3,600 seconds".to_owned()
        } else if !(1..=60_000).contains(&self.p99_max.as_millis()) {
            "--p99-ms: 1 to 60,000".to_owned()
        } else if !(1..=100).contains(&self.cpu_quota_percent) {
            "--quota: 1 to 100 percent of one CPU".to_owned()
        } else if is_capped && self.cpu_quota_percent * largest > available_cpu_count() * 100 {
            format!("--quota: {largest} nodes at {} % exceed this machine's CPUs", self.cpu_quota_percent)
        } else if self.seed == 0 {
            "--seed must not be zero".to_owned()
        } else {
            return Ok(());
        };
        Err(LoadError::InvalidParameter(message))
    }
}

fn available_cpu_count() -> u32 {
    std::thread::available_parallelism().map_or(1, |count| u32::try_from(count.get()).unwrap_or(1))
}
