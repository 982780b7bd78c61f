//! The transfer scenarios: large batches, single transfers, and pending transfers with concurrent reads.

use super::{CpuMeter, Scenario, ScenarioRun, bytes_per_record, kill, record_measured_load};
use crate::check::ExpectedLedger;
use crate::deployment::Deployment;
use crate::drive::{LoadConfig, drive_load, open_accounts};
use crate::error::LoadResult;
use crate::measure::loopback_bytes_sent;
use crate::overdrafts::open_accounts_with_limits;
use crate::plan::BalanceRule;
use crate::report::RunReport;

/// Runs a transfer scenario, and returns the number of transfers in the ledger.
pub(super) fn measure(run: ScenarioRun<'_>, report: &mut RunReport) -> LoadResult<u64> {
    let ScenarioRun { plan, site, progress } = run;
    let workload = plan.workload();
    if plan.balance_rule == BalanceRule::OverdraftLimit {
        open_accounts_with_limits(site.target(), &workload, progress)?;
        report.setup_description.push_str("; every debit is checked against a balance limit");
    } else {
        open_accounts(site.target(), &workload, progress)?;
    }
    if site.data_dir().is_some() {
        let growth_bytes = site.resource_usage().resident_bytes.saturating_sub(report.rss_empty_bytes);
        report.rss_bytes_per_account =
            bytes_per_record(growth_bytes, plan.accounts * u64::from(plan.replicas));
    }

    let duration_max = plan.fixed_duration().map(|duration| duration / 10).or(plan.duration_max);
    let warm_up = LoadConfig { duration_max, ..plan.load(&workload, 0..plan.warm_up_batches()) };
    // The number of transfers in a run of fixed duration is not known in advance.
    let total = if plan.fixed_duration().is_some() { 0 } else { plan.transfers };
    progress.step("warm-up", total / 10);
    let warm_up = drive_load(site.target(), &warm_up, progress)?;
    report.warm_up_transfers = warm_up.created_transfer_count;

    let first = warm_up.sent_batch_numbers().count() as u64;
    let load = LoadConfig {
        duration_max: plan.duration_max,
        ..plan.load(&workload, first..first + plan.batch_count())
    };
    progress.step(plan.scenario.name(), total);
    let (meter, sent_before) = (CpuMeter::start(site), loopback_bytes_sent());
    let result = match (site, plan.scenario) {
        (Deployment::LocalNodes { processes, cluster, .. }, Scenario::Failover | Scenario::Restart) => {
            kill::kill_nodes_during_load(plan, &mut processes.lock(), cluster, &load, report, progress)?
        }
        _ => drive_load(site.target(), &load, progress)?,
    };
    meter.stop(report, result.client_cpu);
    if site.is_client_a_separate_process() {
        let sent = loopback_bytes_sent().zip(sent_before).map(|(after, before)| after.saturating_sub(before));
        report.network_bytes_per_record =
            sent.map(|sent| bytes_per_record(sent, result.created_transfer_count));
    }
    run.record_memory(report);
    run.record_background_work(report);
    record_measured_load(report, &result);

    progress.step("check", 1);
    let mut expected = ExpectedLedger::new(workload);
    expected.add_load(&warm_up);
    expected.add_load(&result);
    let expected =
        if site.data_dir().is_some() { expected } else { expected.allow_other_clients_transfers() };
    report.verification_errors = expected.find_mismatches(site.target())?;
    Ok(expected.expected_transfer_count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NoProgress;
    use crate::deployment::RunEnvironment;
    use crate::scenario::{BenchmarkPlan, run_scenario};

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
            let host = RunEnvironment { fen_binary: std::path::Path::new("fen"), external_cluster: None };
            let report = run_scenario(&plan, host, &NoProgress).unwrap();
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
