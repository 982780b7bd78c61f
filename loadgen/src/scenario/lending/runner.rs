//! Sets up a lending scenario and runs the one that the plan names.

use super::LendingRun;
use crate::ProgressObserver;
use crate::deployment::{Deployment, RunEnvironment};
use crate::error::{LoadError, LoadResult};
use crate::report::RunReport;
use crate::scenario::{BenchmarkPlan, Scenario, city, set_verification_result, stop_and_measure_disk};

/// Runs a loan scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or the cluster fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(in crate::scenario) fn run_loan_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    if host.external_cluster.is_some() {
        let message = "loan scenarios close business days, so they need their own ledger: omit --endpoint";
        return Err(LoadError::InvalidParameter(message.to_owned()));
    }
    let site = Deployment::open(plan, host)?;
    let mut report = site.initial_report(plan)?;
    report.rss_empty_bytes = site.resource_usage().resident_bytes;
    let lending = LendingRun::new(plan, &site, progress);
    let mut expected_state = lending.initial_expected_state();
    lending.create_product_and_accounts()?;
    match plan.scenario {
        Scenario::Disburse => lending.measure_disbursements(&mut expected_state, &mut report)?,
        Scenario::Repay => lending.measure_repayments(&mut expected_state, &mut report)?,
        Scenario::DayEnd => lending.run_day_end_scenario(&mut expected_state, &mut report)?,
        Scenario::CityMonth => city::simulate_city_month(&lending, &mut expected_state, &mut report)?,
        Scenario::Transfers
        | Scenario::SingleTransfers
        | Scenario::Mixed
        | Scenario::Restart
        | Scenario::PaymentFile
        | Scenario::Receivables
        | Scenario::LoanDecisions
        | Scenario::InterestPosting
        | Scenario::Failover => unreachable!("not a loan scenario"),
    }
    progress.step("check", 1);
    report.verification_errors = lending.find_mismatches(&expected_state)?;
    set_verification_result(&mut report);
    stop_and_measure_disk(&mut report, site, plan.loans);
    Ok(report)
}
