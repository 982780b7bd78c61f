//! The scenarios, from empty books to the check.

mod city;
mod decisions;
pub mod files;
mod kill;
mod lending;
mod posting;
mod receivables;
pub mod restart;
mod saving;

use crate::error::{LoadError, LoadResult};
use crate::measure::{disk_bytes, to_f64, ratio};
use crate::plan::events_max;
pub use crate::plan::{Plan, Scenario};
use crate::report::{RunReport, rounded};
use crate::deployment::{RunHost, Deployment};
use std::collections::BTreeMap;
use std::path::Path;

/// Runs a scenario from empty books to the check, wherever the plan and the host put the books.
///
/// # Errors
/// A fault of the place, the ledger, a process or the cluster. Books that do not hold what was acknowledged are in the
/// report.
pub fn run(plan: &Plan, host: RunHost<'_>, progress: &dyn crate::ProgressWatch) -> LoadResult<RunReport> {
    let is_external = host.external.is_some();
    let kills = matches!(plan.scenario, Scenario::Restart | Scenario::Failover);
    if kills && is_external {
        let message = "processes are killed that the run has started: leave --endpoint out";
        return Err(LoadError::Parameter(message.to_owned()));
    }
    if plan.scenario == Scenario::Batch {
        return files::run(plan, host, progress);
    }
    if plan.scenario == Scenario::Receivables {
        return receivables::run(plan, host, progress);
    }
    if plan.scenario == Scenario::Decisions {
        return decisions::run(plan, host, progress);
    }
    if plan.scenario == Scenario::Interest {
        return saving::run(plan, host, progress);
    }
    if plan.scenario.has_loans() {
        return lending::run(plan, host, progress);
    }
    if plan.scenario == Scenario::Restart && plan.replicas == 1 {
        return restart::run(plan, host.program, progress);
    }
    posting::run(plan, host, progress)
}

/// A run whose check fails has no rate.
fn finalize_report(report: &mut RunReport) {
    report.verified = report.faults.is_empty();
    if !report.verified {
        report.per_second = None;
        report.per_second_series.clear();
        report.slices.clear();
    }
}

/// Ends what the run has started, and measures its data directory, for `records` transfers or loans.
fn measure_disk(report: &mut RunReport, site: Deployment, records: u64) {
    let written = site.usage().written;
    if let Some(data_dir) = site.close() {
        report.written_bytes_per_record = Some(rounded(ratio(to_f64(written), to_f64(records))));
        measure_directory(report, data_dir.path(), records);
    }
}

/// Measures a data directory, by what its folders are for: all members' and all shards' journals are one part.
fn measure_directory(report: &mut RunReport, data_dir: &Path, records: u64) {
    report.disk_bytes = disk_bytes(data_dir);
    report.disk_bytes_per_record = rounded(ratio(to_f64(report.disk_bytes), to_f64(records)));
    measure_parts(&mut report.disk_parts, data_dir);
}

fn measure_parts(parts: &mut BTreeMap<String, u64>, directory: &Path) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if !path.is_dir() {
            continue;
        }
        // Folders of a member, of its shards, of one of them and of one of its states only sort what lies below.
        let is_grouping_dir = name == "shards" || name.starts_with("node-") || name.parse::<u64>().is_ok();
        if is_grouping_dir {
            measure_parts(parts, &path);
        } else {
            *parts.entry(name).or_default() += disk_bytes(&path);
        }
    }
}
