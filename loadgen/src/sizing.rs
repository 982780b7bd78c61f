//! Capacity planning: the resources that a bank needs for its daily payment volume, and when a node's local
//! disk fills up.
//!
//! The number of accounts scales with payments, according to the usage profile in the prices file.

use crate::capacity::CapacityModel;
use crate::cost::{GIBIBYTE_BYTES, Prices, SECONDS_PER_DAY, calculate_cost};
use crate::measure::ratio_or_zero;
use serde::Serialize;

/// The resources needed for a daily payment volume, summed over all replicas.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct ResourcesForPaymentVolume {
    /// The assumed number of transfers on an average day.
    pub payments_per_day: f64,
    /// CPUs used during the peak hour.
    #[serde(rename = "processors")]
    pub peak_cpus: f64,
    /// Memory for all accounts and their descriptions at full retention, in gibibytes.
    pub memory_gibibytes: f64,
    /// Daily growth of the history, in gigabytes.
    pub disk_gigabytes_per_day: f64,
    /// The cost model's estimate of the number of machines that this payment volume needs for all replicas.
    pub nodes: f64,
    /// Days until the nodes' local disks are full.
    #[serde(rename = "disk_days")]
    pub days_until_disk_full: f64,
}

/// Calculates the resources needed for a daily payment volume.
pub fn calculate_sizing(
    capacity: &CapacityModel,
    prices: &Prices,
    payments_per_day: f64,
) -> ResourcesForPaymentVolume {
    let mut prices = prices.clone();
    prices.usage.accounts = ratio_or_zero(payments_per_day, prices.usage.transfers_per_account_day);
    let (usage, node) = (&prices.usage, &prices.node);
    let nodes = calculate_cost(capacity, &prices).nodes;
    let seconds = usage.cpu_per_transfer(capacity) * usage.replicas;
    let memory = usage.accounts * usage.replicas * usage.memory_per_account(capacity);
    let disk_gigabytes_per_day = payments_per_day * usage.replicas * usage.disk_per_transfer(capacity) / 1e9;
    let free = node.disk_gigabytes - capacity.base_disk_per_node.cost_at_shards(usage.shards_per_node) / 1e9;
    ResourcesForPaymentVolume {
        payments_per_day,
        peak_cpus: payments_per_day / SECONDS_PER_DAY * usage.peak_over_mean * seconds,
        memory_gibibytes: memory / GIBIBYTE_BYTES,
        disk_gigabytes_per_day,
        nodes,
        days_until_disk_full: ratio_or_zero(nodes * free.max(0.0), disk_gigabytes_per_day),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::{LinearShardCost, MeanAndRange};
    use crate::cost::{NodePriceAndSize, Usage};

    /// Assumes 1 µs of CPU and 100 bytes per transfer, 1 GiB per million accounts, and three nodes with 300
    /// GB each.
    #[test]
    fn resource_sizing_matches_a_worked_example() {
        let capacity = CapacityModel {
            runs: 1,
            is_replicated: true,
            shard_count_range: (1, 1),
            account_count_range: (1, 1),
            cross_shard_share: 0.0,
            cpu_per_transfer: LinearShardCost { fixed_cost: 1e-6, ..LinearShardCost::default() },
            base_memory_per_node: LinearShardCost::default(),
            base_disk_per_node: LinearShardCost::default(),
            memory_per_account: MeanAndRange { mean: GIBIBYTE_BYTES / 1e6, ..MeanAndRange::default() },
            disk_per_transfer: MeanAndRange { mean: 100.0, ..MeanAndRange::default() },
            journal_disk_fraction: 0.8,
            network_per_transfer: MeanAndRange::default(),
        };
        let node = NodePriceAndSize {
            name: "a node".to_owned(),
            yuan_per_year: 1.0,
            cpu_count: 8.0,
            memory_gibibytes: 64.0,
            disk_gigabytes: 300.0,
        };
        let prices = Prices {
            source: String::new(),
            date: String::new(),
            object_yuan_per_gigabyte_month: None,
            node,
            disk_yuan_per_gigabyte_month: 1.0,
            network_yuan_per_gigabyte: 0.0,
            usage: Usage {
                transfers_per_account_day: 10.0,
                peak_over_mean: 8.64,
                cross_shard_share: 0.0,
                single_share: 0.0,
                ..Usage::default()
            },
        };
        let sizing = calculate_sizing(&capacity, &prices, 100e6);
        // 100 million a day is 1,157 per second, or 10,000 at peak; each takes a microsecond on each of three
        // replicas.
        assert!((sizing.peak_cpus - 0.03).abs() < 1e-9, "{sizing:?}");
        assert!((sizing.memory_gibibytes - 30.0).abs() < 1e-9, "{sizing:?}");
        assert!((sizing.disk_gigabytes_per_day - 30.0).abs() < 1e-9, "{sizing:?}");
        assert!(
            (sizing.nodes - 3.0).abs() < 1e-9 && (sizing.days_until_disk_full - 30.0).abs() < 1e-9,
            "{sizing:?}"
        );
    }
}
