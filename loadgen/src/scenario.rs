//! The benchmark scenarios, each run from an empty ledger through to verification.

mod city;
mod decisions;
pub mod files;
mod kill;
pub(crate) mod lending;
mod posting;
mod receivables;
pub mod restart;
mod saving;

use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::DriveResult;
use crate::error::LoadResult;
use crate::measure::{disk_bytes, process_cpu, ratio_or_zero, to_f64};
use crate::plan::events_per_batch_max;
pub use crate::plan::{BenchmarkPlan, Scenario};
use crate::report::{RunReport, rate_per_second, round_to_tenth};
use lending::LendingRun;
pub use lending::shard_comparison::{ShardComparison, ShardingCost, compare_shards};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Runs a scenario from an empty ledger through to verification, on the target that the plan and host select.
///
/// # Errors
/// Returns an error if the data directory, the ledger, a process or the cluster fails. Mismatches between the
/// ledger and the acknowledged results are listed in the report instead.
///
/// # Panics
/// Panics if a scenario that needs its own ledger is given an existing cluster.
pub fn run_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn crate::ProgressObserver,
) -> LoadResult<RunReport> {
    assert!(
        host.external_cluster.is_none() || plan.scenario.can_share_a_cluster(),
        "a scenario that kills processes or closes business days needs its own ledger"
    );
    plan.validate()?;
    if plan.scenario == Scenario::Restart && plan.is_embedded() {
        return restart::run_restart_scenario(plan, host.fen_binary, progress);
    }
    let site = Deployment::open(plan, host)?;
    site.reject_if_seed_already_used(plan)?;
    let mut report = site.initial_report(plan)?;
    report.rss_empty_bytes = site.resource_usage().resident_bytes;

    // Each scenario adds its measurements and verification errors to the report, and returns its number of records.
    let run = ScenarioRun { plan, site: &site, progress };
    let records = match plan.scenario {
        Scenario::Transfers
        | Scenario::SingleTransfers
        | Scenario::Mixed
        | Scenario::Restart
        | Scenario::Failover => posting::measure(run, &mut report),
        Scenario::Disburse => lending::measure(run, &mut report, LendingRun::measure_disbursements),
        Scenario::Repay => lending::measure(run, &mut report, LendingRun::measure_repayments),
        Scenario::DayEnd => lending::measure(run, &mut report, LendingRun::measure_day_ends),
        Scenario::CityMonth => lending::measure(run, &mut report, city::simulate_city_month),
        Scenario::PaymentFile => files::measure(run, &mut report),
        Scenario::InterestPosting => saving::measure(run, &mut report),
        Scenario::Receivables => receivables::measure(run, &mut report),
        Scenario::LoanDecisions => decisions::measure(run, &mut report),
    }?;

    report.verified = report.verification_errors.is_empty();
    if !report.verified {
        report.transfers_per_second = None;
        report.per_second_series.clear();
        report.time_series.clear();
    }
    let written = site.resource_usage().bytes_written;
    if let Some(data_dir) = site.close() {
        report.written_bytes_per_record = Some(bytes_per_record(written, records));
        measure_disk_usage(&mut report, data_dir.path(), records);
    }
    Ok(report)
}

/// A scenario's plan, the ledger on which it runs, and the receiver of its progress.
#[derive(Clone, Copy)]
struct ScenarioRun<'a> {
    plan: &'a BenchmarkPlan,
    site: &'a Deployment,
    progress: &'a dyn crate::ProgressObserver,
}

/// Measures the CPU time that the ledger and the clients use from a starting point.
struct CpuMeter<'a> {
    site: &'a Deployment,
    ledger_cpu_at_start: Duration,
    client_cpu_at_start: Duration,
}

impl<'a> CpuMeter<'a> {
    fn start(site: &'a Deployment) -> Self {
        Self { site, ledger_cpu_at_start: site.resource_usage().cpu, client_cpu_at_start: process_cpu() }
    }

    /// Sets the report's CPU times. `client_threads` is the clients' share if the ledger runs in their process.
    fn stop(self, report: &mut RunReport, client_threads: Duration) {
        report.cpu_seconds =
            self.site.resource_usage().cpu.saturating_sub(self.ledger_cpu_at_start).as_secs_f64();
        report.cpu_client_seconds = client_threads.as_secs_f64();
        if self.site.is_client_a_separate_process() {
            report.cpu_client_seconds = process_cpu().saturating_sub(self.client_cpu_at_start).as_secs_f64();
            report.cpu_seconds += report.cpu_client_seconds;
        }
    }
}

impl ScenarioRun<'_> {
    fn record_memory(self, report: &mut RunReport) {
        let usage = self.site.resource_usage();
        (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
    }

    /// Waits for the work that continues after the last response, and adds its CPU time to the report.
    fn record_background_work(self, report: &mut RunReport) {
        let at_last_response = self.site.resource_usage().cpu;
        self.progress.step("background", 1);
        let (background, settled) = self.site.wait_for_background_work(self.plan);
        report.background_seconds = background.as_secs_f64();
        report.cpu_background_seconds = settled.cpu.saturating_sub(at_last_response).as_secs_f64();
        report.cpu_seconds += report.cpu_background_seconds;
    }
}

fn record_throughput(report: &mut RunReport, operations: u64, elapsed: Duration) {
    report.measured_transfers = operations;
    report.elapsed_seconds = elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(operations, elapsed);
}

/// Adds the latencies, rejections and time series of a load to the report.
fn record_responses(report: &mut RunReport, load: &DriveResult) {
    report.latency_ms = Some(load.timing.latency_percentiles());
    report.reads = load.read_timing.response_count();
    report.read_latency_ms = (report.reads > 0).then(|| load.read_timing.latency_percentiles());
    report.rejections_by_status = load.rejections.counts_by_status();
    report.per_second_series = load.timing.per_second();
    report.time_series = load.timing.time_series_points().to_vec();
}

/// Adds the results of a load that is itself the subject of the measurement.
fn record_measured_load(report: &mut RunReport, load: &DriveResult) {
    record_throughput(report, load.created_transfer_count, load.elapsed);
    record_responses(report, load);
}

fn bytes_per_record(bytes: u64, records: u64) -> f64 {
    round_to_tenth(ratio_or_zero(to_f64(bytes), to_f64(records)))
}

/// Adds a data directory's size to the report: in total, per record and by subdirectory name. The journals of
/// all replicas and shards, for example, are summed into one entry.
fn measure_disk_usage(report: &mut RunReport, data_dir: &Path, records: u64) {
    report.disk_bytes = disk_bytes(data_dir);
    report.disk_bytes_per_record = bytes_per_record(report.disk_bytes, records);
    measure_subdirectory_sizes(&mut report.disk_bytes_by_directory, data_dir);
}

fn measure_subdirectory_sizes(parts: &mut BTreeMap<String, u64>, directory: &Path) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if !path.is_dir() {
            continue;
        }
        // The directories of a node, its shards, one shard and one state generation only group their
        // contents.
        let is_grouping_dir = name == "shards" || name.starts_with("node-") || name.parse::<u64>().is_ok();
        if is_grouping_dir {
            measure_subdirectory_sizes(parts, &path);
        } else {
            *parts.entry(name).or_default() += disk_bytes(&path);
        }
    }
}
