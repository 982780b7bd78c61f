//! `fen cost`: the core ledger's hardware cost per account and year. The calculation is in `fen-loadgen`.

use crate::exit::{Exit, Failure, print_json, print_text};
use crate::print::Table;
use clap::Args;
use fen_loadgen::aging::AgingReport;
use fen_loadgen::capacity::{CapacityModel, LinearShardCost, MeanAndRange};
use fen_loadgen::charts::format_compact_number;
use fen_loadgen::cost::{
    CostEstimate, CostEstimateAtBankSize, EXCLUDED_COSTS, InputSensitivity, Prices, calculate_cost,
    costs_by_bank_size, input_sensitivities,
};
use fen_loadgen::cost::{
    ExtraAccountResources, calculate_cost_with_extra_resources, read_prices, read_report,
};
use fen_loadgen::measure::to_f64;
use fen_loadgen::scale::ScaleReport;
use fen_loadgen::sizing::{ResourcesForPaymentVolume, calculate_sizing};
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The known cost of a digital bank's core system, in yuan per account and year.
const REFERENCE_YUAN_PER_ACCOUNT_YEAR: f64 = 2.0;

/// Calculate the cost per account and year from load tests and a price list.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen bench transfers --accounts 1000000 --json > run.json
  fen cost --run run.json --prices ops/examples/prices.toml
  for n in 1 2 4 8; do
    fen bench transfers --replicas 3 --shards $n --cross-shard 0 --accounts 1000000 --json > $n.json; done
  fen cost --run 1.json --run 2.json --run 4.json --run 8.json --prices ops/examples/prices.toml
  fen cost --run run.json --prices ops/examples/prices.toml --payments-per-day 30000000
  fen bench scale --workload cross-shard --method accounting --json > scale.json
  fen cost --run run.json --scale scale.json --cross-shard 80 --prices ops/examples/prices.toml
  fen bench aging --years 5 --json > aging.json
  fen cost --run run.json --aging aging.json --prices ops/examples/prices.toml

Several reports give a capacity model: how much of a node each transfer, account and shard uses. ops/examples/prices.toml explains the price list.")]
pub(crate) struct Arguments {
    /// A report printed by `fen bench transfers --json`. Several, with different numbers of shards or accounts, make a capacity
    /// model.
    #[arg(long, value_name = "FILE.json", required = true)]
    run: Vec<PathBuf>,
    /// The price list, including the assumed usage per account.
    #[arg(long, value_name = "FILE.toml")]
    prices: PathBuf,
    /// The percentage of transfers between two shards [default: as in the price list, otherwise 50].
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(0..=100))]
    cross_shard: Option<u8>,
    /// A report printed by `fen bench scale --json`. It replaces the assumed CPU costs of cross-shard transfers and of a large cluster.
    #[arg(long, value_name = "FILE.json")]
    scale: Option<PathBuf>,
    /// A report printed by `fen bench online --json`, with the workload `described` or `balances`. It replaces the assumed CPU time of a single payment or a lookup.
    #[arg(long, value_name = "FILE.json")]
    online: Vec<PathBuf>,
    /// A report printed by `fen bench aging --json`. It adds the cost of a bank whose accounts have microloans.
    #[arg(long, value_name = "FILE.json")]
    aging: Option<PathBuf>,
    /// With --aging: the number of open loans for every 100 accounts.
    #[arg(long, value_name = "N", default_value_t = 100, requires = "aging")]
    open_loans: u32,
    /// Also show the storage needed for this many payments per day.
    #[arg(long, value_name = "N", value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    payments_per_day: Vec<u64>,
}

/// The daily payment volumes that are always shown.
const PAYMENTS_PER_DAY: [u64; 3] = [1_000_000, 10_000_000, 100_000_000];

/// The cost of the same bank with microloans.
#[derive(Serialize)]
struct LendingCost {
    open_loans_per_account: f64,
    #[serde(rename = "per_account")]
    extra_resources_per_account: ExtraAccountResources,
    cost: CostEstimate,
    #[serde(rename = "reference_yuan")]
    reference_yuan_per_account: f64,
}

#[derive(Serialize)]
struct CostJson<'a> {
    cost: &'a CostEstimate,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "with_loans")]
    cost_with_loans: Option<&'a LendingCost>,
    capacity: &'a CapacityModel,
    #[serde(rename = "scales")]
    costs_by_bank_size: &'a [CostEstimateAtBankSize],
    #[serde(rename = "room")]
    sizing_plans: &'a [ResourcesForPaymentVolume],
    prices: &'a Prices,
    assumptions: &'a [InputSensitivity],
    commit: &'a str,
    #[serde(rename = "not_counted")]
    excluded_costs: [&'static str; 8],
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let reports = arguments.run.iter().map(|path| read_report(path)).collect::<Result<Vec<_>, _>>()?;
    let mut prices = read_prices(&arguments.prices)?;
    if let Some(percent) = arguments.cross_shard {
        prices.usage.cross_shard_share = f64::from(percent) / 100.0;
    }
    if let Some(path) = &arguments.scale {
        ScaleReport::read(path)?.set_cpu_factors(&mut prices.usage)?;
    }
    arguments.online.iter().try_for_each(|path| prices.usage.read_online_report(path))?;
    let capacity = CapacityModel::fit_to_reports(&reports)?;
    let (cost, scales) = (calculate_cost(&capacity, &prices), costs_by_bank_size(&capacity, &prices));
    let with_loans = lending_cost(arguments, &capacity, &prices)?;
    let assumptions = input_sensitivities(&capacity, &prices);
    let payments: BTreeSet<u64> =
        PAYMENTS_PER_DAY.into_iter().chain(arguments.payments_per_day.iter().copied()).collect();
    let plans: Vec<ResourcesForPaymentVolume> =
        payments.into_iter().map(|payments| calculate_sizing(&capacity, &prices, to_f64(payments))).collect();
    let commit = reports.first().map_or("", |report| report.commit.as_str());
    if json {
        let output = CostJson {
            cost: &cost,
            cost_with_loans: with_loans.as_ref(),
            capacity: &capacity,
            costs_by_bank_size: &scales,
            sizing_plans: &plans,
            prices: &prices,
            assumptions: &assumptions,
            commit,
            excluded_costs: EXCLUDED_COSTS,
        };
        return print_json(&output);
    }
    let mut page = format_summary(&prices, &cost, commit);
    page.extend(with_loans.iter().map(|lending| format_lending_cost(&prices, lending)));
    page.push_str(&format_capacity_model(&capacity));
    page.push_str(&format_bottlenecks_by_bank_size(&scales));
    page.push_str(&format_capacity_plan(&plans));
    page.push_str(&format_assumptions(&assumptions));
    print_text(&page)
}

fn lending_cost(
    arguments: &Arguments,
    capacity: &CapacityModel,
    prices: &Prices,
) -> Result<Option<LendingCost>, Failure> {
    let Some(path) = &arguments.aging else { return Ok(None) };
    let open_loans_per_account = f64::from(arguments.open_loans) / 100.0;
    let report = AgingReport::read(path)?;
    let extra_resources_per_account =
        report.extra_resources_per_account(open_loans_per_account, &prices.usage)?;
    let cost = calculate_cost_with_extra_resources(capacity, prices, &extra_resources_per_account);
    Ok(Some(LendingCost {
        open_loans_per_account,
        extra_resources_per_account,
        cost,
        reference_yuan_per_account: REFERENCE_YUAN_PER_ACCOUNT_YEAR,
    }))
}

fn format_lending_cost(prices: &Prices, lending: &LendingCost) -> String {
    let (usage, load, cost) = (&prices.usage, &lending.extra_resources_per_account, &lending.cost);
    let lines = [
        format!("\nWith microloans: {} yuan per account and year", format_yuan(cost.yuan_per_account_year)),
        format!(
            "{} accounts with {} open loans, {} years of history, {:.0} % of transfers between shards",
            format_compact_number(usage.accounts),
            format_compact_number(usage.accounts * lending.open_loans_per_account),
            usage.retention_years,
            usage.cross_shard_share * 100.0
        ),
        format!(
            "loans add {:.0} bytes of memory per account and replica, and {:.0} bytes of disk and {:.2} ms of CPU a year",
            load.memory_bytes,
            load.disk_bytes_per_year,
            load.cpu_seconds_per_year * 1e3
        ),
        format!(
            "{:.0} nodes {}, additional disk {}, network {}; memory requires {:.2} nodes and the peak hour {:.2}",
            cost.nodes,
            format_yuan(cost.nodes_yuan),
            format_yuan(cost.disk_yuan),
            format_yuan(cost.network_yuan),
            cost.nodes_for_memory,
            cost.nodes_for_processor
        ),
        format!(
            "{:.1} % of the {REFERENCE_YUAN_PER_ACCOUNT_YEAR} yuan published for an entire core system, which also pays for what is \
             listed under \"Not included\"; the tables below are without loans",
            cost.yuan_per_account_year / REFERENCE_YUAN_PER_ACCOUNT_YEAR * 100.0
        ),
    ];
    lines.join("\n  ") + "\n"
}

/// Formats an amount with enough decimals that a small share does not appear as zero.
fn format_yuan(value: f64) -> String {
    if value >= 0.1 { format!("{value:.2}") } else { format!("{value:.4}") }
}

fn format_summary(prices: &Prices, cost: &CostEstimate, commit: &str) -> String {
    let headline = format!(
        "The core ledger's hardware: {} yuan per account and year\n  nodes {}, additional disk {}, \
         network {}\n",
        format_yuan(cost.yuan_per_account_year),
        format_yuan(cost.nodes_yuan),
        format_yuan(cost.disk_yuan),
        format_yuan(cost.network_yuan),
    );
    let share = cost.yuan_per_account_year / REFERENCE_YUAN_PER_ACCOUNT_YEAR * 100.0;
    let lines = [
        format!(
            "{:.0} nodes at each site ({}): memory requires {:.2}, the peak hour {:.2}, and history would fill \
             the disks of {:.2}",
            cost.nodes,
            prices.node.name,
            cost.nodes_for_memory,
            cost.nodes_for_processor,
            cost.nodes_for_disk
        ),
        format!(
            "{:.0} accounts per node; {:.0} transfers/s on average, {:.0} at the peak hour",
            cost.accounts_per_node, cost.mean_per_second, cost.peak_per_second
        ),
        format!(
            "{:.0} GB of transfers on all replicas of a site at full retention, and {:.0} GB in object storage",
            cost.disk_gigabytes, cost.object_gigabytes
        ),
        format!(
            "compared with the {REFERENCE_YUAN_PER_ACCOUNT_YEAR} yuan that a digital bank pays for its entire core \
             system, the core ledger's hardware share would be {share:.1} %"
        ),
        format!("prices: {} ({})", prices.source, prices.date),
        format!("measured: commit {commit}"),
    ];
    format!("{headline}\n  {}\n", lines.join("\n  "))
}

/// Formats the capacity model, one line per metric.
fn format_capacity_model(capacity: &CapacityModel) -> String {
    let (shards_min, shards_max) = capacity.shard_count_range;
    let out = format!(
        "\nResource usage per replica, from {} runs with {shards_min} to {shards_max} shards and {} \
         to {} accounts\n",
        capacity.runs, capacity.account_count_range.0, capacity.account_count_range.1
    );
    let line = |name: &str, line: LinearShardCost, unit: f64| {
        let deviation = format!("{:.0} %", line.fit_error_max * 100.0);
        [
            name.to_owned(),
            format_compact_number(line.fixed_cost * unit),
            format_compact_number(line.cost_per_shard * unit),
            deviation,
        ]
    };
    let mean = |name: &str, mean: MeanAndRange| {
        let range = format!("{} to {}", format_compact_number(mean.min), format_compact_number(mean.max));
        [name.to_owned(), format_compact_number(mean.mean), "-".to_owned(), range]
    };
    let rows = [
        line("CPU us per transfer", capacity.cpu_per_transfer, 1e6),
        line("memory MiB per node under load", capacity.base_memory_per_node, 1.0 / 1_048_576.0),
        line("disk MiB for a node's log", capacity.base_disk_per_node, 1.0 / 1_048_576.0),
        mean("memory bytes per account", capacity.memory_per_account),
        mean("disk bytes per transfer", capacity.disk_per_transfer),
        mean("network bytes per transfer, all replicas", capacity.network_per_transfer),
    ];
    let table = Table::of(&rows)
        .text("figure", |row| &row[0])
        .number("base", |row| &row[1])
        .number("per shard", |row| &row[2])
        .number("max deviation", |row| &row[3]);
    out + &table.render()
}

/// Formats the table of which resource is exhausted first as the bank grows.
fn format_bottlenecks_by_bank_size(scales: &[CostEstimateAtBankSize]) -> String {
    let table = Table::of(scales)
        .number("accounts", |scale| format_compact_number(scale.accounts))
        .number("nodes", |scale| format_compact_number(scale.nodes))
        .number("a million", |scale| format_compact_number(scale.nodes_per_million))
        .number("shards", |scale| format_compact_number(scale.shards))
        .text("bottleneck", |scale| {
            format!("{}, needs {:.2} nodes", scale.bottleneck_resource, scale.nodes_for_bottleneck)
        })
        .number("yuan", |scale| format_yuan(scale.yuan_per_account_year));
    format!("\nAs the bank grows\n{}", table.render())
}

/// Formats a number of days and the date on which they end.
fn format_days_and_end_date(days: f64) -> [String; 2] {
    const CENTURY_DAYS: f64 = 36_525.0;
    let time = jiff::SignedDuration::try_from_secs_f64(days * 86_400.0).ok().filter(|_| days < CENTURY_DAYS);
    match time.and_then(|time| jiff::ZonedDateTime::now().checked_add(time).ok()) {
        Some(end) => [format!("{:.0}", days.floor()), end.date().to_string()],
        None => ["over 100 years".to_owned(), String::new()],
    }
}

/// Formats the resources that each daily payment volume requires, and how long the nodes' own disks last.
fn format_capacity_plan(plans: &[ResourcesForPaymentVolume]) -> String {
    let ends: Vec<[String; 2]> =
        plans.iter().map(|plan| format_days_and_end_date(plan.days_until_disk_full)).collect();
    let table = Table::of(plans.iter().zip(&ends))
        .number("payments per day", |(plan, _)| format_compact_number(plan.payments_per_day))
        .number("processors", |(plan, _)| format_compact_number(plan.peak_cpus))
        .number("memory GiB", |(plan, _)| format_compact_number(plan.memory_gibibytes))
        .number("disk GB per day", |(plan, _)| format_compact_number(plan.disk_gigabytes_per_day))
        .number("nodes", |(plan, _)| format_compact_number(plan.nodes))
        .number("days until disks are full", |(_, [days, _])| days)
        .text("full on", |(_, [_, date])| date);
    format!("\nCapacity planning, all replicas\n{}", table.render())
}

fn format_assumptions(assumptions: &[InputSensitivity]) -> String {
    let table = Table::of(assumptions)
        .text("assumption", |assumption| assumption.name)
        .number("value", |assumption| format_compact_number(assumption.value))
        .number("yuan, if doubled", |assumption| format_yuan(assumption.cost_if_doubled));
    let (table, excluded) = (table.render(), EXCLUDED_COSTS.join("\n  "));
    format!("\nAssumptions, and the result if each were doubled\n{table}\nNot included\n  {excluded}\n")
}
