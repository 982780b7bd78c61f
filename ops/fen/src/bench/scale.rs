//! The options of `fen bench scale`. The benchmark is implemented in `fen_loadgen::scale`.

use clap::Args;
use fen_loadgen::scale::{CpuQuotaMechanism, ScaleMeasurementMethod, ScalePlan, ScaleWorkload};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args, Debug)]
pub(super) struct ScaleArguments {
    /// The cluster sizes, each 3 to 24.
    #[arg(long, value_name = "N", value_delimiter = ',', default_value = "3,6,12,24")]
    nodes: Vec<u16>,
    /// The operations that each shard receives.
    #[arg(long, value_enum, default_value = "transfers")]
    workload: ScaleWorkload,
    /// The measurements to take.
    #[arg(long, value_enum, default_value = "both")]
    method: ScaleMeasurementMethod,
    /// Each node's share of one CPU in a capped run [default: 10, or less if the machine is too small].
    #[arg(long, value_name = "PERCENT")]
    quota: Option<u32>,
    /// How the quota is enforced.
    #[arg(long, value_enum, default_value = "auto")]
    cap: CpuQuotaMechanism,
    /// The p99 latency limit of a capped run [default: 2000].
    #[arg(long, value_name = "MS")]
    p99_ms: Option<u64>,
    /// Accounts per shard.
    #[arg(long)]
    accounts: Option<u64>,
    /// Transfers per command [default: 1000].
    #[arg(long)]
    batch: Option<u32>,
    /// Commands per second and shard; it may be a fraction.
    #[arg(long)]
    rate: Option<f64>,
    /// The time spent at each rate [default: 24].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    duration: Option<u64>,
    /// The workload's random seed: the same seed sends the same transfers.
    #[arg(long, default_value_t = 42)]
    seed: u64,
    /// Keep the ledgers in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Write a self-contained HTML page with charts.
    #[arg(long, value_name = "FILE.html")]
    pub(super) report: Option<PathBuf>,
}

impl ScaleArguments {
    pub(super) fn plan(&self) -> ScalePlan {
        let defaults = ScalePlan::for_workload(self.workload, self.nodes.clone());
        ScalePlan {
            method: self.method,
            cpu_cap_mechanism: self.cap,
            accounts_per_shard: self.accounts.unwrap_or(defaults.accounts_per_shard),
            batch_size: self.batch.unwrap_or(defaults.batch_size),
            shard_commands_per_second: self.rate.unwrap_or(defaults.shard_commands_per_second),
            duration: self.duration.map_or(defaults.duration, Duration::from_secs),
            cpu_quota_percent: self.quota.unwrap_or(defaults.cpu_quota_percent),
            p99_max: self.p99_ms.map_or(defaults.p99_max, Duration::from_millis),
            seed: self.seed,
            data_dir: self.data.clone(),
            ..defaults
        }
    }
}
