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
use crate::error::{LoadError, LoadResult};
use crate::measure::{disk_bytes, ratio_or_zero, to_f64};
use crate::plan::events_per_batch_max;
pub use crate::plan::{BenchmarkPlan, Scenario};
use crate::report::{RunReport, round_to_tenth};
pub use lending::shard_comparison::{ShardComparison, ShardingCost, compare_shards};
use std::collections::BTreeMap;
use std::path::Path;

/// Runs a scenario from an empty ledger through to verification, on the target that the plan and host select.
///
/// # Errors
/// Returns an error if the data directory, the ledger, a process or the cluster fails. Mismatches between the
/// ledger and the acknowledged results are listed in the report instead.
pub fn run_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn crate::ProgressObserver,
) -> LoadResult<RunReport> {
    let is_external = host.external_cluster.is_some();
    let kills = matches!(plan.scenario, Scenario::Restart | Scenario::Failover);
    if kills && is_external {
        let message = "this scenario kills processes, so it must start its own: omit --endpoint";
        return Err(LoadError::InvalidParameter(message.to_owned()));
    }
    if plan.scenario == Scenario::PaymentFile {
        return files::run_payment_file_scenario(plan, host, progress);
    }
    if plan.scenario == Scenario::Receivables {
        return receivables::run_receivables_scenario(plan, host, progress);
    }
    if plan.scenario == Scenario::LoanDecisions {
        return decisions::run_decision_scenario(plan, host, progress);
    }
    if plan.scenario == Scenario::InterestPosting {
        return saving::run_interest_scenario(plan, host, progress);
    }
    if plan.scenario.has_loans() {
        return lending::runner::run_loan_scenario(plan, host, progress);
    }
    if plan.scenario == Scenario::Restart && plan.is_embedded() {
        return restart::run_restart_scenario(plan, host.fen_binary, progress);
    }
    posting::run_transfer_scenario(plan, host, progress)
}

/// Sets the report's verification result. A run that fails verification reports no throughput.
fn set_verification_result(report: &mut RunReport) {
    report.verified = report.verification_errors.is_empty();
    if !report.verified {
        report.transfers_per_second = None;
        report.per_second_series.clear();
        report.time_series.clear();
    }
}

/// Stops the deployment and measures its data directory, which holds `records` transfers or loans.
fn stop_and_measure_disk(report: &mut RunReport, site: Deployment, records: u64) {
    let written = site.resource_usage().bytes_written;
    if let Some(data_dir) = site.close() {
        report.written_bytes_per_record =
            Some(round_to_tenth(ratio_or_zero(to_f64(written), to_f64(records))));
        measure_disk_usage(report, data_dir.path(), records);
    }
}

/// Adds a data directory's size to the report: in total, per record and by subdirectory name. The journals of
/// all replicas and shards, for example, are summed into one entry.
fn measure_disk_usage(report: &mut RunReport, data_dir: &Path, records: u64) {
    report.disk_bytes = disk_bytes(data_dir);
    report.disk_bytes_per_record = round_to_tenth(ratio_or_zero(to_f64(report.disk_bytes), to_f64(records)));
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
