//! The options of `fen bench online`. The benchmark is implemented in `fen_loadgen::scale::online`.

use clap::{Args, value_parser};
use fen_loadgen::scale::online::{OnlinePlan, OnlineWorkload};
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_CUSTOMERS: u64 = if cfg!(debug_assertions) { 1_000 } else { 100_000 };

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen bench online
  fen bench online --nodes 9 --shards 9 --workload smallbank --json
  fen bench online --shards 3 --workload microloans --rate 500

Any other size is compared with three nodes and one shard. Rejected operations are counted by status.
Exit codes: 0 the books match what was acknowledged, 1 they do not, and no figures are printed.")]
pub(super) struct OnlineArguments {
    /// The number of node processes, 3 to 24.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u16).range(3..=24))]
    nodes: u16,
    /// The number of shards, each with three replicas.
    #[arg(long, value_name = "M", default_value_t = 1, value_parser = value_parser!(u32).range(1..=64))]
    shards: u32,
    /// The mix of operations.
    #[arg(long, value_enum, default_value = "payments")]
    workload: OnlineWorkload,
    /// Offer this many operations per second, instead of searching for the highest rate within the latency limit.
    #[arg(long, value_parser = value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// The limit on the p99 latency.
    #[arg(long, value_name = "MS", default_value_t = 100, value_parser = value_parser!(u64).range(1..=60_000))]
    p99_ms: u64,
    /// The time spent at each rate.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = value_parser!(u64).range(1..=3_600))]
    duration: u64,
    /// The number of customers, each with two accounts.
    #[arg(long, default_value_t = DEFAULT_CUSTOMERS, value_parser = value_parser!(u64).range(2..=10_000_000))]
    customers: u64,
    /// The number of connections, each with at most one request in flight.
    #[arg(long, default_value_t = 256, value_parser = value_parser!(u32).range(1..=1_000))]
    connections: u32,
    /// The random seed of the operations and their arrival times.
    #[arg(long, default_value_t = 42, value_parser = value_parser!(u64).range(1..))]
    seed: u64,
    /// Keep the ledgers in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

impl OnlineArguments {
    pub(super) fn plan(&self) -> OnlinePlan {
        let Self { nodes, shards, workload, rate, customers, connections, seed, .. } = *self;
        let (duration, p99_max) = (Duration::from_secs(self.duration), Duration::from_millis(self.p99_ms));
        let data_dir = self.data.clone();
        OnlinePlan {
            nodes,
            shards,
            workload,
            customers,
            connections,
            rate,
            duration,
            p99_max,
            seed,
            data_dir,
        }
    }
}
