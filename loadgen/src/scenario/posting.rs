//! The transfer scenarios: large batches, single transfers, and pending transfers with concurrent reads.

use super::{BenchmarkPlan, Scenario, kill, set_verification_result, stop_and_measure_disk};
use crate::ProgressObserver;
use crate::check::ExpectedLedger;
use crate::clients;
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::{DriveResult, LoadConfig, drive_load, open_accounts};
use crate::error::LoadResult;
use crate::measure::{loopback_bytes_sent, process_cpu, ratio_or_zero, to_f64, wait_for_background_work};
use crate::overdrafts::open_accounts_with_limits;
use crate::plan::BalanceRule;
use crate::report::{RunReport, rate_per_second, round_to_tenth};
use crate::workload::Workload;

/// Runs a transfer scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or the cluster fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(super) fn run_transfer_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    let site = Deployment::open(plan, host)?;
    site.reject_if_seed_already_used(plan)?;
    let mut report = site.initial_report(plan)?;
    let workload = plan.workload();

    report.rss_empty_bytes = site.resource_usage().resident_bytes;
    if plan.balance_rule == BalanceRule::OverdraftLimit {
        open_accounts_with_limits(site.target(), &workload, progress)?;
        report.setup_description.push_str("; every debit is checked against a balance limit");
    } else {
        open_accounts(site.target(), &workload, progress)?;
    }
    if site.data_dir().is_some() {
        let growth_bytes = site.resource_usage().resident_bytes.saturating_sub(report.rss_empty_bytes);
        let records = to_f64(plan.accounts) * f64::from(plan.replicas);
        report.rss_bytes_per_account = round_to_tenth(ratio_or_zero(to_f64(growth_bytes), records));
    }
    let duration_max = plan.fixed_duration().map(|duration| duration / 10).or(plan.duration_max);
    let warm_up = LoadConfig {
        end_command_number: plan.warm_up_batches(),
        duration_max,
        ..base_load_config(plan, &workload)
    };
    // The number of transfers in a run of fixed duration is not known in advance.
    let total = if plan.fixed_duration().is_some() { 0 } else { plan.transfers };
    progress.step("warm-up", total / 10);
    let warm_up = drive_load(site.target(), &warm_up, progress)?;
    let first_command_number = warm_up.sent_batch_numbers().count() as u64;
    let load = LoadConfig {
        first_command_number,
        end_command_number: first_command_number + plan.batch_count(),
        ..base_load_config(plan, &workload)
    };

    progress.step(plan.scenario.name(), total);
    let (before, client_before, sent_before) = (site.resource_usage(), process_cpu(), loopback_bytes_sent());
    let result = match (&site, plan.scenario) {
        (Deployment::LocalNodes { processes, cluster, .. }, Scenario::Failover | Scenario::Restart) => {
            let mut processes = processes.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            kill::kill_nodes_during_load(plan, &mut processes, cluster, &load, &mut report, progress)?
        }
        (site, _) if plan.client_processes > 1 => {
            clients::drive_with_client_processes(host.fen_binary, site, plan, &load, progress)?
        }
        (site, _) => drive_load(site.target(), &load, progress)?,
    };
    let usage = site.resource_usage();
    add_results_to_report(&mut report, &warm_up, &result);
    let own_cpu = process_cpu().saturating_sub(client_before);
    let sent = loopback_bytes_sent().zip(sent_before).map(|(after, before)| after.saturating_sub(before));
    progress.step("background", 1);
    let (background, settled) = wait_for_background_work(u32::from(plan.replicas), || site.resource_usage());
    report.cpu_seconds = settled.cpu.saturating_sub(before.cpu).as_secs_f64();
    report.cpu_background_seconds = settled.cpu.saturating_sub(usage.cpu).as_secs_f64();
    report.background_seconds = background.as_secs_f64();
    if site.is_client_a_separate_process() {
        let clients = if plan.client_processes > 1 { own_cpu + result.client_cpu } else { own_cpu };
        report.cpu_client_seconds = clients.as_secs_f64();
        report.cpu_seconds += report.cpu_client_seconds;
        report.network_bytes_per_record = sent
            .map(|sent| round_to_tenth(ratio_or_zero(to_f64(sent), to_f64(result.created_transfer_count))));
    }
    (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);

    progress.step("check", 1);
    let expected = build_expected_state(&workload, &[&warm_up, &result]);
    let expected =
        if site.data_dir().is_some() { expected } else { expected.allow_other_clients_transfers() };
    report.verification_errors = expected.find_mismatches(site.target())?;
    set_verification_result(&mut report);
    stop_and_measure_disk(&mut report, site, expected.expected_transfer_count());
    Ok(report)
}

/// Returns the plan's load configuration with an empty command range, which the caller must set.
fn base_load_config<'a>(plan: &BenchmarkPlan, workload: &'a Workload) -> LoadConfig<'a> {
    LoadConfig {
        command_stream: workload,
        clients: plan.clients,
        in_flight: plan.in_flight,
        first_command_number: 0,
        end_command_number: 0,
        stride: 1,
        commands_per_second: plan.commands_per_second,
        duration_max: plan.duration_max,
        stop_flag: None,
        sends_read_requests: plan.scenario == Scenario::Mixed,
    }
}

pub(super) fn add_results_to_report(report: &mut RunReport, warm_up: &DriveResult, result: &DriveResult) {
    report.warm_up_transfers = warm_up.created_transfer_count;
    report.measured_transfers = result.created_transfer_count;
    report.elapsed_seconds = result.elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(result.created_transfer_count, result.elapsed);
    report.latency_ms = Some(result.timing.latency_percentiles());
    report.reads = result.read_timing.response_count();
    report.read_latency_ms = (report.reads > 0).then(|| result.read_timing.latency_percentiles());
    report.cpu_client_seconds = result.client_cpu.as_secs_f64();
    report.rejections_by_status = result.rejections.counts_by_status();
    report.per_second_series = result.timing.per_second();
    report.time_series = result.timing.time_series_points().to_vec();
}

/// Returns the expected ledger state, derived from the responses.
fn build_expected_state(workload: &Workload, runs: &[&DriveResult]) -> ExpectedLedger {
    let mut expected = ExpectedLedger::new(*workload);
    for result in runs {
        for batch in result.sent_batch_numbers() {
            expected.add_batch(batch, &result.rejections);
        }
    }
    expected
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NoProgress;
    use std::path::Path;

    #[test]
    fn small_transfer_benchmarks_pass_verification() {
        let runs = [
            (Scenario::Transfers, 2, 100_000),
            (Scenario::SingleTransfers, 8, 200),
            (Scenario::Mixed, 2, 100_000),
            (Scenario::Receivables, 2, 20_000),
        ];
        for (scenario, clients, transfers) in runs {
            let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
            let plan = BenchmarkPlan {
                accounts: 1_000,
                transfers,
                clients,
                rejected_percent: if scenario == Scenario::Transfers { 3 } else { 0 },
                balance_rule: if scenario == Scenario::Mixed {
                    BalanceRule::OverdraftLimit
                } else {
                    BalanceRule::Unlimited
                },
                data_dir: Some(data_dir.path().to_owned()),
                ..BenchmarkPlan::for_scenario(scenario)
            };
            let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
            let report = crate::scenario::run_scenario(&plan, host, &NoProgress).unwrap();
            assert_eq!(report.verification_errors, Vec::<String>::new());
            assert!(report.verified && report.measured_transfers > 0 && report.disk_bytes > 0);
            assert_eq!(
                report.transfers_per_second.is_none(),
                cfg!(debug_assertions),
                "a debug build reports no throughput"
            );
            let has_rejections = matches!(scenario, Scenario::Transfers | Scenario::Mixed);
            assert_eq!(
                report.rejections_by_status.is_empty(),
                !has_rejections,
                "{:?}",
                report.rejections_by_status
            );
            assert_eq!(report.reads > 0, scenario == Scenario::Mixed);
        }
    }
}
