//! Calculates the core ledger's hardware cost per account and year from a capacity model and a price file.
//!
//! An account consumes three resources: memory (its record and the index of its descriptions, on every replica), disk (its transfers,
//! retained for years) and CPU (its transfers at the peak hour). Nodes are identical and indivisible, so the
//! most demanding of the three determines their number. Disk beyond that of the nodes is bought per gigabyte,
//! as are object storage for old history and backups, and traffic between replicas. A standby site repeats the nodes and disks. Every input is printed along with the result of doubling
//! it.
//!
//! All other layers of a bank's IT are deliberately excluded. They are listed with the result, so that it is
//! not mistaken for the total cost.

mod prices;

pub use prices::{NodePriceAndSize, Prices, Usage, read_prices};

use crate::capacity::CapacityModel;
use crate::error::{LoadError, LoadResult, file_error};
use crate::measure::ratio_or_zero;
use crate::report::RunReport;
use prices::{DAYS_PER_YEAR, RECORDS_PER_CROSS_SHARD_TRANSFER};
use serde::Serialize;
use std::path::Path;

/// A bank's IT costs other than the core ledger's hardware, all excluded from this model.
pub const EXCLUDED_COSTS: [&str; 8] = [
    "channels: apps, web, branches, call centre, card and payment network fees",
    "risk, fraud, anti-money-laundering, credit bureaus, regulatory reporting",
    "data warehouse, general ledger, archives, requests to the bucket",
    "identity, key management, security operations, audits, certification",
    "third-party software: databases, middleware, monitoring, licences",
    "staff: development, operations, support, testing",
    "test and staging environments, the link between sites, spare capacity for failures",
    "buildings, taxes, financing costs, volume discounts",
];

/// The cost model's estimate for one bank: the hardware that it needs, and the cost per account and year.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct CostEstimate {
    /// The total hardware cost of the core ledger per account and year.
    pub yuan_per_account_year: f64,
    /// The cost of the nodes of all sites, in yuan per account and year.
    pub nodes_yuan: f64,
    /// The cost of object storage and of disk space in addition to the nodes' own, in yuan per account and year.
    pub disk_yuan: f64,
    /// The cost of network traffic, in yuan per account and year.
    pub network_yuan: f64,
    /// The cost model's estimate of the number of machines that the bank needs to run all its replicas.
    pub nodes: f64,
    /// The estimated number of machines needed to hold all accounts in memory, before rounding up.
    pub nodes_for_memory: f64,
    /// The estimated number of machines needed for the CPU load of the peak hour, before rounding up.
    pub nodes_for_processor: f64,
    /// The estimated number of machines whose own disks would hold `disk_gigabytes` of history. Any shortfall
    /// is bought per gigabyte.
    pub nodes_for_disk: f64,
    /// The bank's accounts divided by the estimated number of machines for all replicas.
    pub accounts_per_node: f64,
    /// The bank's assumed mean load, in transfers per second.
    pub mean_per_second: f64,
    /// The bank's assumed load at the peak hour, in transfers per second.
    pub peak_per_second: f64,
    /// Disk usage of all replicas at full retention, in gigabytes.
    pub disk_gigabytes: f64,
    /// Old history and backups in object storage at full retention, in gigabytes. It is not part of `disk_gigabytes`.
    pub object_gigabytes: f64,
}

pub(crate) const GIBIBYTE_BYTES: f64 = 1_073_741_824.0;
pub(crate) const SECONDS_PER_DAY: f64 = 86_400.0;

/// Default network bytes per transfer to each additional replica, if no run measured them: the 128-byte
/// record plus its share of the framing.
const DEFAULT_NETWORK_BYTES_PER_TRANSFER: f64 = 130.0;

/// The resources that an account needs on each replica besides its record and its transfers, such as for loans.
#[derive(Clone, Copy, PartialEq, Default, Debug, Serialize)]
pub struct ExtraAccountResources {
    /// Extra memory per account and replica, which does not grow with time.
    pub memory_bytes: f64,
    /// Extra CPU time per account, replica and year.
    pub cpu_seconds_per_year: f64,
    /// Extra disk space per account and replica for each year of retained history.
    pub disk_bytes_per_year: f64,
}

/// Estimates the hardware and its cost per account and year for a bank whose accounts have only transfers.
pub fn calculate_cost(capacity: &CapacityModel, prices: &Prices) -> CostEstimate {
    calculate_cost_with_extra_resources(capacity, prices, &ExtraAccountResources::default())
}

/// Estimates the hardware and its cost per account and year when each account needs extra memory, CPU and
/// disk, as for loans.
pub fn calculate_cost_with_extra_resources(
    capacity: &CapacityModel,
    prices: &Prices,
    load: &ExtraAccountResources,
) -> CostEstimate {
    let (usage, node) = (&prices.usage, &prices.node);
    let mean_per_second = usage.accounts * usage.transfers_per_account_day / SECONDS_PER_DAY;
    let peak_per_second = mean_per_second * usage.peak_over_mean;
    let memory = usage.accounts * usage.replicas * (usage.memory_per_account(capacity) + load.memory_bytes);
    let reserved_memory = usage.os_memory_gibibytes * GIBIBYTE_BYTES
        + capacity.base_memory_per_node.cost_at_shards(usage.shards_per_node);
    let usable_memory =
        (node.memory_gibibytes * GIBIBYTE_BYTES - reserved_memory).max(0.0) * usage.target_utilisation;
    let nodes_for_memory = ratio_or_zero(memory, usable_memory);
    let extra_cpus = usage.accounts * load.cpu_seconds_per_year / (DAYS_PER_YEAR * SECONDS_PER_DAY);
    let cpus = peak_per_second * usage.cpu_per_transfer(capacity) + extra_cpus * usage.peak_over_mean;
    let nodes_for_processor = ratio_or_zero(cpus * usage.replicas, node.cpu_count * usage.target_utilisation);
    // Each replica needs its own machine, and machines are indivisible.
    let nodes = nodes_for_memory.max(nodes_for_processor).ceil().max(usage.replicas);
    let transfers_per_year = usage.accounts * usage.transfers_per_account_day * DAYS_PER_YEAR;
    let retained_transfers = transfers_per_year * usage.retention_years;
    let extra_history_bytes = usage.accounts * load.disk_bytes_per_year * usage.retention_years;
    let archived_years =
        usage.local_history_years.map_or(0.0, |local| (usage.retention_years - local).max(0.0));
    let object_gigabytes = transfers_per_year
        * archived_years
        * usage.disk_per_transfer_without_text(capacity)
        * capacity.journal_disk_fraction
        / 1e9;
    let history_gigabytes =
        (retained_transfers * usage.disk_per_transfer(capacity) + extra_history_bytes) / 1e9;
    let disk_gigabytes = (history_gigabytes - object_gigabytes) * usage.replicas;
    let usable_disk = (node.disk_gigabytes
        - capacity.base_disk_per_node.cost_at_shards(usage.shards_per_node) / 1e9)
        .max(0.0);
    let nodes_for_disk = ratio_or_zero(disk_gigabytes, usable_disk);
    let extra_disk_gigabytes = (disk_gigabytes - nodes * usable_disk).max(0.0);
    let bytes_per_transfer = match capacity.network_per_transfer.mean {
        measured if measured > 0.0 => measured,
        _ => DEFAULT_NETWORK_BYTES_PER_TRANSFER * (usage.replicas - 1.0).max(0.0),
    };
    let cross_shard = usage.cross_shard_multiplier(capacity, RECORDS_PER_CROSS_SHARD_TRANSFER);
    let network_gigabytes = transfers_per_year * bytes_per_transfer * cross_shard / 1e9;
    let per_account = |yuan: f64| ratio_or_zero(yuan, usage.accounts);
    let (sites, object_gigabytes) =
        (1.0 + usage.standby_sites, object_gigabytes + usage.backup_copies * history_gigabytes);
    let nodes_yuan = per_account(sites * nodes * node.yuan_per_year);
    let object_price = prices.object_yuan_per_gigabyte_month.unwrap_or(prices.disk_yuan_per_gigabyte_month);
    let monthly_storage =
        sites * extra_disk_gigabytes * prices.disk_yuan_per_gigabyte_month + object_gigabytes * object_price;
    let disk_yuan = per_account(monthly_storage * 12.0);
    let network_yuan = per_account(network_gigabytes * prices.network_yuan_per_gigabyte);
    CostEstimate {
        yuan_per_account_year: nodes_yuan + disk_yuan + network_yuan,
        nodes_yuan,
        disk_yuan,
        network_yuan,
        nodes,
        nodes_for_memory,
        nodes_for_processor,
        nodes_for_disk,
        accounts_per_node: ratio_or_zero(usage.accounts, nodes),
        mean_per_second,
        peak_per_second,
        disk_gigabytes,
        object_gigabytes,
    }
}

/// The estimated machine count, limiting resource and cost for a bank with a given number of accounts.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct CostEstimateAtBankSize {
    /// The number of accounts assumed for this estimate.
    pub accounts: f64,
    /// The cost model's estimate of the number of machines that the bank needs to run all its replicas.
    pub nodes: f64,
    /// The estimated number of machines per million accounts.
    pub nodes_per_million: f64,
    /// The number of shards if each machine holds `shards_per_node` shard replicas.
    pub shards: f64,
    /// The resource that requires the most machines: `memory`, `processor` or `disk`.
    #[serde(rename = "first")]
    pub bottleneck_resource: &'static str,
    /// The estimated number of machines that the bottleneck resource requires, before rounding up.
    #[serde(rename = "nodes_for_first")]
    pub nodes_for_bottleneck: f64,
    /// The estimated hardware cost, in yuan per account and year.
    pub yuan_per_account_year: f64,
}

/// Estimates the cost at 10 million, 100 million and one billion accounts, with all other assumptions unchanged.
pub fn costs_by_bank_size(capacity: &CapacityModel, prices: &Prices) -> Vec<CostEstimateAtBankSize> {
    let estimate_for_accounts = |accounts: f64| {
        let usage = Usage { accounts, ..prices.usage.clone() };
        let cost = calculate_cost(capacity, &Prices { usage, ..prices.clone() });
        let requirements = [
            ("memory", cost.nodes_for_memory),
            ("processor", cost.nodes_for_processor),
            ("disk", cost.nodes_for_disk),
        ];
        let (bottleneck, nodes_for_bottleneck) = requirements
            .into_iter()
            .max_by(|one, other| one.1.total_cmp(&other.1))
            .unwrap_or(("nothing", 0.0));
        CostEstimateAtBankSize {
            accounts,
            nodes: cost.nodes,
            nodes_per_million: ratio_or_zero(cost.nodes, accounts / 1e6),
            shards: (cost.nodes * prices.usage.shards_per_node / prices.usage.replicas).floor(),
            bottleneck_resource: bottleneck,
            nodes_for_bottleneck,
            yuan_per_account_year: cost.yuan_per_account_year,
        }
    };
    [1e7, 1e8, 1e9].map(estimate_for_accounts).to_vec()
}

/// An input of the cost model, and the cost per account and year if that input were doubled.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct InputSensitivity {
    /// The name of the cost model's input.
    pub name: &'static str,
    /// The input's value before doubling, in the unit that its name gives.
    pub value: f64,
    /// Yuan per account and year if the input were doubled.
    #[serde(rename = "doubled")]
    pub cost_if_doubled: f64,
}

/// A function that doubles one input of the cost model.
type DoubleInputFn = fn(&mut CapacityModel, &mut Prices);

/// Returns each input of the cost model with the cost per account and year that doubling it would give.
pub fn input_sensitivities(capacity: &CapacityModel, prices: &Prices) -> Vec<InputSensitivity> {
    let usage = &prices.usage;
    let cpu = capacity.cpu_per_transfer.cost_at_shards(usage.shards_per_node) * 1e6;
    let mut all: Vec<(&'static str, f64, DoubleInputFn)> = vec![
        ("measured: memory bytes per account", capacity.memory_per_account.mean, |m, _| {
            m.memory_per_account.mean *= 2.0;
        }),
        ("measured: disk bytes per transfer", capacity.disk_per_transfer.mean, |m, _| {
            m.disk_per_transfer.mean *= 2.0;
        }),
        ("measured: CPU microseconds per batched transfer and replica", cpu, |m, _| {
            m.cpu_per_transfer.fixed_cost *= 2.0;
            m.cpu_per_transfer.cost_per_shard *= 2.0;
        }),
        ("price: node, yuan per year", prices.node.yuan_per_year, |_, p| p.node.yuan_per_year *= 2.0),
        ("price: disk, yuan per gigabyte and month", prices.disk_yuan_per_gigabyte_month, |_, p| {
            p.disk_yuan_per_gigabyte_month *= 2.0;
        }),
        ("price: network, yuan per gigabyte", prices.network_yuan_per_gigabyte, |_, p| {
            p.network_yuan_per_gigabyte *= 2.0;
        }),
        ("node: CPUs", prices.node.cpu_count, |_, p| p.node.cpu_count *= 2.0),
        ("node: memory, gibibytes", prices.node.memory_gibibytes, |_, p| p.node.memory_gibibytes *= 2.0),
        ("assumed: accounts", usage.accounts, |_, p| p.usage.accounts *= 2.0),
        ("assumed: transfers per account and day", usage.transfers_per_account_day, |_, p| {
            p.usage.transfers_per_account_day *= 2.0;
        }),
        ("assumed: peak-to-mean ratio", usage.peak_over_mean, |_, p| p.usage.peak_over_mean *= 2.0),
        ("assumed: replicas", usage.replicas, |_, p| p.usage.replicas *= 2.0),
        ("assumed: retention, years", usage.retention_years, |_, p| p.usage.retention_years *= 2.0),
        ("assumed: shards per node", usage.shards_per_node, |_, p| p.usage.shards_per_node *= 2.0),
        ("assumed: cross-shard share", usage.cross_shard_share, |_, p| {
            p.usage.cross_shard_share = (p.usage.cross_shard_share * 2.0).min(1.0);
        }),
        (
            "scale-out: CPU of a cross-shard transfer relative to a local one",
            usage.cross_shard_cpu_factor,
            |_, p| {
                p.usage.cross_shard_cpu_factor *= 2.0;
            },
        ),
        ("scale-out: CPU in a large cluster relative to a small one", usage.scale_out_cpu_factor, |_, p| {
            p.usage.scale_out_cpu_factor *= 2.0;
        }),
    ];
    if let Some(years) = usage.local_history_years {
        all.push(("assumed: years of history on the nodes", years, |_, p| {
            p.usage.local_history_years = p.usage.local_history_years.map(|years| years * 2.0);
        }));
    }
    if let Some(price) = prices.object_yuan_per_gigabyte_month {
        all.push(("price: object storage, yuan per gigabyte and month", price, |_, p| {
            p.object_yuan_per_gigabyte_month = p.object_yuan_per_gigabyte_month.map(|price| price * 2.0);
        }));
    }
    if !capacity.is_replicated {
        all.push(("assumed: CPU overhead relative to a single node", usage.cpu_overhead_factor, |_, p| {
            p.usage.cpu_overhead_factor *= 2.0;
        }));
    }
    all.extend(single_payment_inputs(usage));
    all.into_iter()
        .map(|(name, value, double)| {
            let (mut capacity, mut prices) = (capacity.clone(), prices.clone());
            double(&mut capacity, &mut prices);
            InputSensitivity {
                name,
                value,
                cost_if_doubled: calculate_cost(&capacity, &prices).yuan_per_account_year,
            }
        })
        .collect()
}

/// Returns the inputs for single payments, standby sites and backups.
fn single_payment_inputs(usage: &Usage) -> [(&'static str, f64, DoubleInputFn); 8] {
    let payment =
        ["assumed: CPU microseconds per single payment", "measured: CPU microseconds per single payment"];
    let lookup = ["assumed: CPU microseconds per lookup", "measured: CPU microseconds per lookup"];
    [
        (payment[usize::from(usage.is_payment_cpu_measured)], usage.payment_cpu_us, |_, p| {
            p.usage.payment_cpu_us *= 2.0;
        }),
        (lookup[usize::from(usage.is_read_cpu_measured)], usage.read_cpu_us, |_, p| {
            p.usage.read_cpu_us *= 2.0;
        }),
        ("assumed: share of single payments", usage.single_share, |_, p| {
            p.usage.single_share = (p.usage.single_share * 2.0).min(1.0);
        }),
        ("assumed: disk bytes per description", usage.text_bytes, |_, p| p.usage.text_bytes *= 2.0),
        ("assumed: memory bytes per description", usage.text_memory_bytes, |_, p| {
            p.usage.text_memory_bytes *= 2.0;
        }),
        ("assumed: lookups per payment", usage.reads_per_payment, |_, p| p.usage.reads_per_payment *= 2.0),
        ("assumed: standby sites", usage.standby_sites, |_, p| p.usage.standby_sites *= 2.0),
        ("assumed: backup copies", usage.backup_copies, |_, p| p.usage.backup_copies *= 2.0),
    ]
}

/// Reads a report printed by `fen bench --json` from the last line of a file.
///
/// # Errors
/// Returns an error if the file cannot be read or its last line is not a report.
pub fn read_report(path: &Path) -> LoadResult<RunReport> {
    read_report_from_last_line(path, "fen bench --json")
}

/// Parses the last non-empty line of a file as a JSON report. `command` names its producer in the error message.
pub(crate) fn read_report_from_last_line<T: serde::de::DeserializeOwned>(
    path: &Path,
    command: &str,
) -> LoadResult<T> {
    let text = fen_tabular::read_document_file(path).map_err(file_error(path))?;
    let last = text.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
    serde_json::from_str(last).map_err(|error| {
        LoadError::InvalidParameter(format!(
            "{}: the last line is not a report of `{command}`: {error}",
            path.display()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capacity::{LinearShardCost, MeanAndRange};

    fn sample_prices() -> Prices {
        let node = NodePriceAndSize {
            name: "a node".to_owned(),
            yuan_per_year: 10_000.0,
            cpu_count: 16.0,
            memory_gibibytes: 66.0,
            disk_gigabytes: 0.0,
        };
        Prices {
            source: "a test".to_owned(),
            date: "2026-01-01".to_owned(),
            node,
            disk_yuan_per_gigabyte_month: 1.0,
            object_yuan_per_gigabyte_month: None,
            network_yuan_per_gigabyte: 0.0,
            usage: Usage {
                accounts: 64.0 * GIBIBYTE_BYTES / 256.0,
                target_utilisation: 0.5,
                cross_shard_share: 0.0,
                single_share: 0.0,
                standby_sites: 0.0,
                backup_copies: 0.0,
                ..Usage::default()
            },
        }
    }

    /// Builds a model with 128 bytes per account, and 100 bytes and one microsecond per transfer.
    fn sample_capacity() -> CapacityModel {
        CapacityModel {
            runs: 1,
            is_replicated: false,
            shard_count_range: (1, 1),
            account_count_range: (1, 1),
            cross_shard_share: 0.0,
            cpu_per_transfer: LinearShardCost { fixed_cost: 1e-6, ..LinearShardCost::default() },
            base_memory_per_node: LinearShardCost::default(),
            base_disk_per_node: LinearShardCost::default(),
            memory_per_account: MeanAndRange { mean: 128.0, ..MeanAndRange::default() },
            disk_per_transfer: MeanAndRange { mean: 100.0, ..MeanAndRange::default() },
            journal_disk_fraction: 0.8,
            network_per_transfer: MeanAndRange::default(),
        }
    }

    #[test]
    fn accounts_that_fill_one_node_need_three_nodes_for_three_replicas() {
        let cost = calculate_cost(&sample_capacity(), &sample_prices());
        assert!((cost.nodes - 3.0).abs() < 1e-9, "{cost:?}");
        let retained_transfers = 3.0 * 365.0 * 5.0;
        assert!((cost.disk_yuan - retained_transfers * 100.0 * 3.0 / 1e9 * 12.0).abs() < 1e-9, "{cost:?}");
        let sum = cost.nodes_yuan + cost.disk_yuan + cost.network_yuan;
        assert!((cost.yuan_per_account_year - sum).abs() < 1e-12);
    }

    #[test]
    fn cross_shard_cost_is_added_only_if_the_runs_did_not_include_it() {
        let (local, mut mixed) = (calculate_cost(&sample_capacity(), &sample_prices()), sample_prices());
        mixed.usage.cross_shard_share = 0.5;
        // Half of the transfers cost four times the CPU and twice the disk.
        let charged = calculate_cost(&sample_capacity(), &mixed);
        assert!((charged.nodes_for_processor / local.nodes_for_processor - 2.5).abs() < 1e-9);
        assert!((charged.disk_gigabytes / local.disk_gigabytes - 1.5).abs() < 1e-9);
        assert_eq!(
            calculate_cost(&CapacityModel { cross_shard_share: 0.5, ..sample_capacity() }, &mixed),
            local
        );
    }

    /// An account makes 5,475 transfers in five years. After one year (1,095 transfers), 80 of each
    /// transfer's 100 bytes move to object storage.
    #[test]
    fn archived_history_is_charged_once_at_the_object_storage_price() {
        let mut prices = Prices { object_yuan_per_gigabyte_month: Some(0.25), ..sample_prices() };
        prices.usage.local_history_years = Some(1.0);
        let cost = calculate_cost(&sample_capacity(), &prices);
        let (on_nodes, in_bucket) = (3.0 * (1_095.0 * 100.0 + 4_380.0 * 20.0), 4_380.0 * 80.0);
        assert!((cost.disk_yuan - (on_nodes + in_bucket * 0.25) / 1e9 * 12.0).abs() < 1e-9, "{cost:?}");
        prices.usage.local_history_years = Some(7.0);
        assert_eq!(
            calculate_cost(&sample_capacity(), &prices),
            calculate_cost(&sample_capacity(), &sample_prices())
        );
    }

    /// 86.4 M accounts pay 3,000 times a second, or 30,000 times at the peak. Each payment and its five lookups take 2 ms,
    /// which is 60 CPUs, or 7.5 nodes at half their capacity. A transfer and its text take 235 bytes.
    #[test]
    fn single_payments_reads_a_standby_and_a_backup_are_charged() {
        let usage = Usage {
            accounts: 86.4e6,
            target_utilisation: 0.5,
            cross_shard_share: 0.0,
            text_memory_bytes: 0.0,
            ..Usage::default()
        };
        let cost = calculate_cost(&sample_capacity(), &Prices { usage, ..sample_prices() });
        assert!((cost.nodes_for_processor - 7.5).abs() < 1e-9, "{cost:?}");
        assert!((cost.nodes_yuan - 2.0 * 8.0 * 10_000.0 / 86.4e6).abs() < 1e-12, "{cost:?}");
        assert!((cost.disk_yuan - 5_475.0 * 235.0 * (2.0 * 3.0 + 1.0) / 1e9 * 12.0).abs() < 1e-9, "{cost:?}");
    }

    /// An account's 5,475 descriptions take 104,025 bytes of memory and 739,125 of disk, whatever is archived.
    #[test]
    fn descriptions_stay_in_memory_and_on_the_nodes() {
        let mut prices = Prices { object_yuan_per_gigabyte_month: Some(0.25), ..sample_prices() };
        prices.usage.local_history_years = Some(1.0);
        let plain = calculate_cost(&sample_capacity(), &prices);
        prices.usage.single_share = 1.0;
        let described = calculate_cost(&sample_capacity(), &prices);
        assert!((described.nodes_for_memory / plain.nodes_for_memory - 104_153.0 / 128.0).abs() < 1e-9);
        assert!(
            (described.disk_yuan - plain.disk_yuan - 3.0 * 739_125.0 / 1e9 * 12.0).abs() < 1e-9,
            "{described:?}"
        );
    }

    #[test]
    fn each_assumption_reports_its_sensitivity() {
        let all = input_sensitivities(&sample_capacity(), &sample_prices());
        let baseline = calculate_cost(&sample_capacity(), &sample_prices()).yuan_per_account_year;
        let doubled_cost =
            |name: &str| all.iter().find(|one| one.name.contains(name)).unwrap().cost_if_doubled;
        assert!(
            doubled_cost("disk bytes") > baseline
                && doubled_cost("node, yuan") > baseline
                && doubled_cost("node: memory") <= baseline
        );
    }

    #[test]
    fn bottleneck_resource_is_reported() {
        let scales = costs_by_bank_size(&sample_capacity(), &sample_prices());
        assert!(
            scales
                .iter()
                .all(|scale| scale.bottleneck_resource == "memory"
                    && scale.nodes >= scale.nodes_for_bottleneck)
        );
        let disk = NodePriceAndSize { disk_gigabytes: 100.0, ..sample_prices().node };
        let scales = super::costs_by_bank_size(&sample_capacity(), &Prices { node: disk, ..sample_prices() });
        assert!(scales.iter().all(|scale| scale.bottleneck_resource == "disk"), "{scales:?}");
    }
}
