//! The parameters of the scale-out benchmark.

use crate::error::{LoadError, LoadResult};
use fen_book::loan::command::LOAN_OPERATIONS_MAX;
use fen_ledger::EVENTS_MAX;
use std::path::PathBuf;
use std::time::Duration;

/// The share of the machine's CPUs that all nodes together may use by default in a capped run. The rest is
/// left for the load generator and the kernel.
const NODES_CPU_BUDGET_PERCENT: u32 = 60;
/// The highest default quota, as a percentage of one CPU.
const DEFAULT_QUOTA_PERCENT_MAX: u32 = 10;

/// The operations that each shard receives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScaleWorkload {
    /// Transfers between two accounts of the shard.
    Transfers,
    /// Transfers to accounts on all other shards, chosen uniformly.
    CrossShard,
    /// Disbursements, a payment file, repayments, look-ups and day-end.
    Loans,
    /// Transfers to one account. This is the control, which must not scale.
    HotMerchant,
}

impl ScaleWorkload {
    /// Returns the name used on the command line and in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Transfers => "transfers",
            Self::CrossShard => "cross-shard",
            Self::Loans => "loans",
            Self::HotMerchant => "hot-merchant",
        }
    }
}

/// The measurements to take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScaleMethod {
    /// The busiest node's resource usage per operation.
    Accounting,
    /// The highest rate under a CPU quota.
    Capped,
    /// Both, on the same cluster.
    Both,
}

/// The way in which the CPU quota is enforced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CapMechanism {
    /// A cgroup per node if one can be created, otherwise pausing.
    Auto,
    /// Pausing each node with SIGSTOP while it is over its quota.
    Pause,
}

/// The parameters of the benchmark.
#[derive(Clone, PartialEq, Debug)]
pub struct ScalePlan {
    /// The cluster sizes, in ascending order.
    pub nodes: Vec<u16>,
    /// The workload.
    pub workload: ScaleWorkload,
    /// The measurements to take.
    pub method: ScaleMethod,
    /// The number of accounts per shard.
    pub accounts: u64,
    /// The number of operations per command.
    pub batch: u32,
    /// Commands per second and shard: the higher accounting rate, from which the other rates are derived.
    pub rate: f64,
    /// The time at each accounting rate, and the length of a capped trial.
    pub duration: Duration,
    /// Each node's quota in a capped run, as a percentage of one CPU.
    pub quota_percent: u32,
    /// The way in which the quota is enforced.
    pub cap: CapMechanism,
    /// The p99 latency limit of a capped run.
    pub p99_max: Duration,
    /// Whether transfers are sent with bulk priority.
    pub is_bulk: bool,
    /// The workload seed.
    pub seed: u64,
    /// A directory in which each cluster's data is retained. `None` uses temporary directories.
    pub data: Option<PathBuf>,
}

impl ScalePlan {
    /// Returns the default plan for a workload. The rates are low, because all nodes share one machine.
    pub fn for_workload(workload: ScaleWorkload, mut nodes: Vec<u16>) -> Self {
        nodes.sort_unstable();
        nodes.dedup();
        let largest = nodes.last().map_or(1, |nodes| u32::from(*nodes).max(1));
        Self {
            nodes,
            workload,
            method: ScaleMethod::Both,
            accounts: 10_000,
            batch: 1_000,
            rate: match workload {
                ScaleWorkload::Transfers => 4.0,
                ScaleWorkload::CrossShard => 3.0,
                ScaleWorkload::Loans | ScaleWorkload::HotMerchant => 1.0,
            },
            duration: Duration::from_secs(24),
            quota_percent: (available_cpu_count() * NODES_CPU_BUDGET_PERCENT / largest)
                .clamp(1, DEFAULT_QUOTA_PERCENT_MAX),
            cap: CapMechanism::Auto,
            p99_max: Duration::from_secs(2),
            is_bulk: true,
            seed: 42,
            data: None,
        }
    }

    /// Returns the lower rate of the accounting method.
    pub(super) fn lower_rate(&self) -> f64 {
        self.rate / 4.0
    }

    /// Returns the first rate of the capped search.
    pub(super) fn first_capped_rate(&self) -> f64 {
        if self.workload == ScaleWorkload::CrossShard { self.lower_rate() } else { self.rate }
    }

    /// Validates that every parameter is in range.
    pub(super) fn validate(&self) -> LoadResult<()> {
        let batch_max = if self.workload == ScaleWorkload::Loans { LOAN_OPERATIONS_MAX } else { EVENTS_MAX };
        let largest = self.nodes.last().map_or(0, |nodes| u32::from(*nodes));
        let is_capped = self.method != ScaleMethod::Accounting;
        let message = if largest == 0 || self.nodes.iter().any(|nodes| !(3..=24).contains(nodes)) {
            "--nodes: each cluster has 3 to 24 nodes".to_owned()
        } else if !(3..=1_000_000).contains(&self.accounts) {
            "--accounts: 3 to 1,000,000 per shard".to_owned()
        } else if !usize::try_from(self.batch).is_ok_and(|batch| (1..=batch_max).contains(&batch)) {
            format!("--batch: 1 to {batch_max} operations per command")
        } else if !(0.1..=10_000.0).contains(&self.rate) {
            "--rate: 0.1 to 10,000 commands per second and shard".to_owned()
        } else if !(1..=3_600).contains(&self.duration.as_secs()) {
            "--duration: 1 to 3,600 seconds".to_owned()
        } else if !(1..=60_000).contains(&self.p99_max.as_millis()) {
            "--p99-ms: 1 to 60,000".to_owned()
        } else if !(1..=100).contains(&self.quota_percent) {
            "--quota: 1 to 100 percent of one CPU".to_owned()
        } else if is_capped && self.quota_percent * largest > available_cpu_count() * 100 {
            format!("--quota: {largest} nodes at {} % exceed this machine's CPUs", self.quota_percent)
        } else if self.seed == 0 {
            "--seed must not be zero".to_owned()
        } else {
            return Ok(());
        };
        Err(LoadError::Parameter(message))
    }
}

fn available_cpu_count() -> u32 {
    std::thread::available_parallelism().map_or(1, |count| u32::try_from(count.get()).unwrap_or(1))
}
