//! The price file: the prices of nodes and storage, and the assumptions about a bank's size and workload.

use crate::capacity::CapacityModel;
use crate::error::{LoadError, LoadResult, file_error};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// Prices and usage assumptions, read from a TOML file.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Prices {
    /// A description of where the prices come from, printed with the result.
    pub source: String,
    /// The date on which the prices were valid.
    pub date: String,
    /// The price and size of a node.
    pub node: NodePriceAndSize,
    /// The price of disk space in addition to the nodes' own disks, in yuan per gigabyte (10^9 bytes) per month.
    pub disk_yuan_per_gigabyte_month: f64,
    /// The price of object storage, in yuan per gigabyte per month. Defaults to the disk price.
    #[serde(default)]
    pub object_yuan_per_gigabyte_month: Option<f64>,
    /// The price of traffic between replicas, in yuan per gigabyte. Zero within one site.
    #[serde(default)]
    pub network_yuan_per_gigabyte: f64,
    /// The assumed size, workload and deployment of the bank.
    #[serde(default)]
    pub usage: Usage,
}

/// A node's price and size.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NodePriceAndSize {
    /// The name of the node type.
    pub name: String,
    /// The all-inclusive price of one node per year.
    pub yuan_per_year: f64,
    /// The number of CPUs.
    #[serde(rename(deserialize = "cpus", serialize = "processors"))]
    pub cpu_count: f64,
    /// Memory, in gibibytes.
    pub memory_gibibytes: f64,
    /// Included disk space, in gigabytes.
    pub disk_gigabytes: f64,
}

/// The cost model's assumptions about a bank's size, workload and deployment.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Usage {
    /// The number of accounts in the bank.
    pub accounts: f64,
    /// The average number of transfers per account per day.
    pub transfers_per_account_day: f64,
    /// The ratio of peak-hour load to mean load.
    pub peak_over_mean: f64,
    /// The replication factor.
    pub replicas: f64,
    /// The retention period of transfers.
    pub retention_years: f64,
    /// The age at which history moves to object storage, where it is stored once. If it is absent, history stays on every replica.
    pub local_history_years: Option<f64>,
    /// The target utilisation of a node's memory and CPUs, as a fraction.
    #[serde(rename(deserialize = "utilisation", serialize = "fill"))]
    pub target_utilisation: f64,
    /// Memory reserved for the operating system, in gibibytes. The program's own usage is measured.
    #[serde(rename = "reserved_gibibytes")]
    pub os_memory_gibibytes: f64,
    /// The number of shard replicas per node.
    pub shards_per_node: f64,
    /// The multiplier on single-node CPU time per transfer that covers the gateway, consensus and encryption.
    /// Runs with several replicas already include this overhead.
    #[serde(rename(deserialize = "cpu_overhead", serialize = "processor_overhead"))]
    pub cpu_overhead_factor: f64,
    /// The fraction of all transfers that cross shards. The total includes postings to and from the bank's own
    /// accounts, which never cross shards.
    pub cross_shard_share: f64,
    /// The CPU time of a cross-shard transfer, as a multiple of that of a transfer within one shard.
    pub cross_shard_cpu_factor: f64,
    /// The CPU time of a single-shard transfer in a large cluster, as a multiple of that in a small cluster.
    pub scale_out_cpu_factor: f64,
    /// The fraction of transfers that arrive as single payments with a description. The others arrive in batches.
    pub single_share: f64,
    /// The CPU time of such a payment on all replicas, in microseconds.
    pub payment_cpu_us: f64,
    /// The disk space that its description takes on each replica. It never moves to object storage.
    pub text_bytes: f64,
    /// The memory that its description takes on each replica, for as long as it is retained.
    pub text_memory_bytes: f64,
    /// The number of balance lookups for each single payment.
    pub reads_per_payment: f64,
    /// The CPU time of a lookup, in microseconds.
    pub read_cpu_us: f64,
    /// The number of standby sites, each of the primary's size.
    pub standby_sites: f64,
    /// The number of copies of all history in object storage, as backups.
    pub backup_copies: f64,
    /// Whether `payment_cpu_us` comes from a run.
    #[serde(skip_deserializing)]
    pub is_payment_cpu_measured: bool,
    /// Whether `read_cpu_us` comes from a run.
    #[serde(skip_deserializing)]
    pub is_read_cpu_measured: bool,
}

/// A cross-shard transfer is sent to, and stored on, two shards.
pub(super) const RECORDS_PER_CROSS_SHARD_TRANSFER: f64 = 2.0;
pub(super) const DAYS_PER_YEAR: f64 = 365.0;

impl Usage {
    /// Returns the multiplier that adjusts a per-transfer measurement from the benchmark runs' share of
    /// cross-shard transfers to the assumed share. A cross-shard transfer needs `factor` times as much of the
    /// resource as a single-shard one.
    pub(super) fn cross_shard_multiplier(&self, capacity: &CapacityModel, factor: f64) -> f64 {
        let cost_at = |share: f64| 1.0 + share * (factor - 1.0);
        cost_at(self.cross_shard_share) / cost_at(capacity.cross_shard_share)
    }

    /// Returns the CPU seconds of an average transfer, per replica.
    pub(crate) fn cpu_per_transfer(&self, capacity: &CapacityModel) -> f64 {
        let overhead = if capacity.is_replicated { 1.0 } else { self.cpu_overhead_factor };
        let cross_shard = self.cross_shard_multiplier(capacity, self.cross_shard_cpu_factor);
        let batched = capacity.cpu_per_transfer.cost_at_shards(self.shards_per_node) * overhead * cross_shard;
        let single = (self.payment_cpu_us + self.reads_per_payment * self.read_cpu_us) / 1e6 / self.replicas;
        (self.single_share * single + (1.0 - self.single_share) * batched) * self.scale_out_cpu_factor
    }

    /// Returns the disk bytes of an average transfer, per replica.
    pub(crate) fn disk_per_transfer(&self, capacity: &CapacityModel) -> f64 {
        self.disk_per_transfer_without_text(capacity) + self.single_share * self.text_bytes
    }

    pub(super) fn disk_per_transfer_without_text(&self, capacity: &CapacityModel) -> f64 {
        capacity.disk_per_transfer.mean
            * self.cross_shard_multiplier(capacity, RECORDS_PER_CROSS_SHARD_TRANSFER)
    }

    /// Returns the memory of an account with its descriptions at full retention, per replica.
    pub(crate) fn memory_per_account(&self, capacity: &CapacityModel) -> f64 {
        let descriptions =
            self.single_share * self.transfers_per_account_day * DAYS_PER_YEAR * self.retention_years;
        capacity.memory_per_account.mean + descriptions * self.text_memory_bytes
    }
}

impl Default for Usage {
    fn default() -> Self {
        Self {
            accounts: 10_000_000.0,
            transfers_per_account_day: 3.0,
            peak_over_mean: 10.0,
            replicas: 3.0,
            retention_years: 5.0,
            local_history_years: None,
            target_utilisation: 0.6,
            os_memory_gibibytes: 2.0,
            shards_per_node: 8.0,
            cpu_overhead_factor: 3.0,
            cross_shard_share: 0.5,
            cross_shard_cpu_factor: 4.0,
            scale_out_cpu_factor: 1.0,
            single_share: 1.0,
            payment_cpu_us: 1_000.0,
            text_bytes: 135.0,
            text_memory_bytes: 19.0,
            reads_per_payment: 5.0,
            read_cpu_us: 200.0,
            standby_sites: 1.0,
            backup_copies: 1.0,
            is_payment_cpu_measured: false,
            is_read_cpu_measured: false,
        }
    }
}

/// Reads a price file.
///
/// # Errors
/// Returns an error if the file cannot be read, or if a field is missing, unknown or not a positive number.
pub fn read_prices(path: &Path) -> LoadResult<Prices> {
    let text = fen_tabular::read_document_file(path).map_err(file_error(path))?;
    let invalid = |message: String| LoadError::InvalidParameter(format!("{}: {message}", path.display()));
    let prices: Prices = fen_tabular::from_toml(&text).map_err(|error| invalid(error.to_string()))?;
    let usage = &prices.usage;
    let positive = [
        ("node.yuan_per_year", prices.node.yuan_per_year),
        ("node.cpus", prices.node.cpu_count),
        ("node.memory_gibibytes", prices.node.memory_gibibytes - usage.os_memory_gibibytes),
        ("usage.accounts", usage.accounts),
        ("usage.replicas", usage.replicas),
        ("usage.utilisation", usage.target_utilisation),
        ("usage.local_history_years", usage.local_history_years.unwrap_or(1.0)),
        ("object_yuan_per_gigabyte_month", prices.object_yuan_per_gigabyte_month.unwrap_or(1.0)),
        ("usage.cross_shard_cpu_factor", usage.cross_shard_cpu_factor),
        ("usage.scale_out_cpu_factor", usage.scale_out_cpu_factor),
    ];
    for (name, value) in positive {
        if value.is_nan() || value <= 0.0 {
            return Err(invalid(format!(
                "{name} must be greater than zero (memory must exceed the reserved amount)"
            )));
        }
    }
    for (name, share) in
        [("cross_shard_share", usage.cross_shard_share), ("single_share", usage.single_share)]
    {
        if !(0.0..=1.0).contains(&share) {
            return Err(invalid(format!("usage.{name} must be 0 to 1")));
        }
    }
    Ok(prices)
}
