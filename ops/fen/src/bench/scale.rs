//! `fen bench scale`: its options and its output. The benchmark is implemented in `fen_loadgen::scale`.

use super::{Arguments, StepProgress, load_error_to_failure, write_html_report};
use crate::exit::{Exit, Failure, print_stdout};
use clap::{Args, ValueEnum};
use fen_loadgen::scale::{self, CpuQuotaMechanism, ScaleMeasurementMethod, ScalePlan, ScaleWorkload};
use std::path::Path;
use std::time::Duration;

/// The options that apply only to `scale`.
#[derive(Args, Default, PartialEq, Eq, Debug)]
pub(super) struct ScaleArgs {
    /// With `scale`: the cluster sizes, each 3 to 24 [default: 3,6,12,24].
    #[arg(long, value_name = "N", value_delimiter = ',')]
    nodes: Vec<u16>,
    /// With `scale`: the operations that each shard receives [default: transfers].
    #[arg(long, value_enum)]
    workload: Option<WorkloadName>,
    /// With `scale`: the measurements to take [default: both].
    #[arg(long, value_enum)]
    method: Option<MethodArgument>,
    /// With `scale`: each node's share of one CPU in a capped run [default: 10, or less if the machine is too small].
    #[arg(long, value_name = "PERCENT")]
    quota: Option<u32>,
    /// With `scale`: how the quota is enforced [default: auto].
    #[arg(long, value_enum)]
    cap: Option<CpuCapMethod>,
    /// With `scale`: the p99 latency limit of a capped run [default: 2000].
    #[arg(long, value_name = "MS")]
    p99_ms: Option<u64>,
    /// With `scale`: the priority of cross-shard transfers, which trades latency for CPU time [default: normal].
    #[arg(long, value_enum)]
    priority: Option<PriorityName>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum PriorityName {
    /// Transfers wait up to a second for others.
    Bulk,
    /// The default of all clients. Large batches may wait about half a second for others.
    Normal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum WorkloadName {
    /// Transfers within a shard.
    Transfers,
    /// Transfers to all other shards.
    CrossShard,
    /// Disbursements, a payment file, repayments, look-ups and day-end.
    Loans,
    /// Transfers to one account: the control, which must not scale.
    HotMerchant,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum MethodArgument {
    /// The busiest node's CPU, bytes, messages and flushes per operation.
    Accounting,
    /// The highest rate with an equal CPU quota per node.
    Capped,
    /// Both, on the same cluster.
    Both,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum CpuCapMethod {
    /// A new cgroup per node if possible, otherwise pausing.
    Auto,
    /// Pause each node while it is over its quota.
    Pause,
}

/// Returns an option that was given although `scale` would ignore it.
pub(super) fn inapplicable_option(arguments: &Arguments) -> Option<&'static str> {
    single_run_options(arguments).next()
}

/// Returns the options that were given and that describe a single run.
pub(super) fn single_run_options(arguments: &Arguments) -> impl Iterator<Item = &'static str> {
    let options = [
        ("--replicas", arguments.replicas.is_some()),
        ("--shards", arguments.shards.is_some()),
        ("--loans", arguments.loans.is_some()),
        ("--transfers", arguments.transfers.is_some()),
        ("--clients", arguments.clients.is_some()),
        ("--processes", arguments.processes != 1),
        ("--in-flight", arguments.in_flight.is_some()),
        ("--ids", arguments.ids != super::TransferIdScheme::Time),
        ("--hot", arguments.hot != super::AccountSelectionMode::Uniform),
        ("--cross-shard", arguments.cross_shard.is_some()),
        ("--rejected", arguments.rejected != 0),
        ("--seconds", arguments.seconds.is_some()),
        ("--endpoint", !arguments.endpoint.is_empty()),
        ("--fields", arguments.fields.is_some()),
        ("--connections", arguments.connections.is_some()),
        ("--server", arguments.server),
        ("--tls", arguments.tls),
        ("--balance-limits", arguments.balance_limits),
        ("--all-due", arguments.all_due),
    ];
    options.into_iter().filter_map(|(name, is_given)| is_given.then_some(name))
}

fn build_scale_plan(arguments: &Arguments) -> ScalePlan {
    let options = &arguments.scale;
    let workload = match options.workload {
        None | Some(WorkloadName::Transfers) => ScaleWorkload::Transfers,
        Some(WorkloadName::CrossShard) => ScaleWorkload::CrossShard,
        Some(WorkloadName::Loans) => ScaleWorkload::Loans,
        Some(WorkloadName::HotMerchant) => ScaleWorkload::HotMerchant,
    };
    let nodes = if options.nodes.is_empty() { vec![3, 6, 12, 24] } else { options.nodes.clone() };
    let defaults = ScalePlan::for_workload(workload, nodes);
    ScalePlan {
        method: match options.method {
            Some(MethodArgument::Accounting) => ScaleMeasurementMethod::UsagePerOperation,
            Some(MethodArgument::Capped) => ScaleMeasurementMethod::RateUnderCpuQuota,
            None | Some(MethodArgument::Both) => ScaleMeasurementMethod::Both,
        },
        cpu_cap_mechanism: if options.cap == Some(CpuCapMethod::Pause) {
            CpuQuotaMechanism::PauseWithSigstop
        } else {
            CpuQuotaMechanism::Auto
        },
        accounts_per_shard: arguments.accounts.unwrap_or(defaults.accounts_per_shard),
        batch_size: arguments.batch.unwrap_or(defaults.batch_size),
        shard_commands_per_second: arguments.rate.unwrap_or(defaults.shard_commands_per_second),
        duration: arguments.duration.map_or(defaults.duration, Duration::from_secs),
        cpu_quota_percent: options.quota.unwrap_or(defaults.cpu_quota_percent),
        p99_max: options.p99_ms.map_or(defaults.p99_max, Duration::from_millis),
        uses_bulk_priority: options
            .priority
            .map_or(defaults.uses_bulk_priority, |priority| priority == PriorityName::Bulk),
        seed: arguments.seed,
        data_dir: arguments.data.clone(),
        ..defaults
    }
}

/// Runs the benchmark with nodes started from `program`. A missed goal is a result, not a failure.
pub(super) fn run(arguments: &Arguments, program: &Path, json: bool) -> Result<Exit, Failure> {
    if let Some(option) = inapplicable_option(arguments) {
        return Err(Failure::usage(format!("{option} does not apply to `scale`"))
            .with_help("fen bench scale --nodes 3,6 --workload loans --duration 12"));
    }
    let bar = StepProgress::default();
    let report = scale::run_scale_benchmark(&build_scale_plan(arguments), program, &bar);
    bar.clear_progress_bar();
    let report = report.map_err(|error| load_error_to_failure(&error))?;
    if json {
        let line = serde_json::to_string(&report)
            .map_err(|error| Failure::rejected(format!("cannot serialize the report as JSON: {error}")))?;
        print_stdout(&(line + "\n"))?;
    } else {
        print_stdout(&report.to_string())?;
    }
    write_html_report(arguments.report.as_deref(), || report.render_html_page())?;
    Ok(if report.verified { Exit::Success } else { Exit::Rejected })
}
