//! The receivables scenario: receivables are confirmed, then parts of them are assigned between suppliers as
//! fast as possible.

use super::{BenchmarkPlan, posting, set_verification_result, stop_and_measure_disk};
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::{LoadConfig, drive_load, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::measure::process_cpu;
use crate::receivables::{AssignmentStream, ExpectedHoldings};
use crate::report::RunReport;
use crate::stream::CommandStream;
use crate::{NoProgress, ProgressObserver};

/// Runs the receivables scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or the cluster fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(super) fn run_receivables_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    let site = Deployment::open(plan, host)?;
    let mut report = site.initial_report(plan)?;
    report.rss_empty_bytes = site.resource_usage().resident_bytes;
    open_accounts(site.target(), &plan.workload(), progress)?;
    let assignments = AssignmentStream {
        seed: plan.seed,
        number_offset: plan.account_number_offset(),
        accounts: plan.accounts,
        batch_size: plan.batch_size,
    };
    progress.step("confirm", assignments.receivable_count());
    for body in assignments.confirmation_commands() {
        let mut rejected = Vec::new();
        assignments.collect_rejected_events(&site.target().submit(body)?.wait()?, &mut rejected)?;
        if let Some((_, status)) = rejected.first() {
            return Err(LoadError::ChildProcess(format!("confirming a receivable returned status {status}")));
        }
    }

    let load = |first_command_number, end_command_number| LoadConfig {
        command_stream: &assignments,
        clients: plan.clients,
        in_flight: plan.in_flight,
        first_command_number,
        end_command_number,
        stride: 1,
        commands_per_second: plan.commands_per_second,
        duration_max: plan.duration_max,
        stop_flag: None,
        sends_read_requests: false,
    };
    let first_command_number = plan.warm_up_batches();
    let warm_up = drive_load(site.target(), &load(0, first_command_number), &NoProgress)?;
    progress.step(plan.scenario.name(), plan.transfers);
    let (before, client_before) = (site.resource_usage(), process_cpu());
    let result = drive_load(
        site.target(),
        &load(first_command_number, first_command_number + plan.batch_count()),
        progress,
    )?;
    let usage = site.resource_usage();
    posting::add_results_to_report(&mut report, &warm_up, &result);
    report.cpu_seconds = usage.cpu.saturating_sub(before.cpu).as_secs_f64();
    if site.is_client_a_separate_process() {
        report.cpu_client_seconds = process_cpu().saturating_sub(client_before).as_secs_f64();
        report.cpu_seconds += report.cpu_client_seconds;
    }
    (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);

    progress.step("check", 1);
    let mut expected = ExpectedHoldings::new(assignments);
    for run in [&warm_up, &result] {
        run.sent_batch_numbers().for_each(|batch| expected.add_batch(batch, &run.rejections));
    }
    site.target().audit(&mut report.verification_errors)?;
    report.verification_errors.extend(expected.find_mismatches(site.target())?);
    set_verification_result(&mut report);
    stop_and_measure_disk(&mut report, site, warm_up.created_transfer_count + result.created_transfer_count);
    Ok(report)
}
