//! Sets up a lending scenario and runs the one that the plan names.

use super::{ExpectedLendingState, LendingRun, background_workload};
use crate::deployment::{Deployment, RunEnvironment};
use crate::error::{LoadError, LoadResult};
use crate::loans::{Borrowers, ExpectedLoanTotals};
use crate::report::RunReport;
use crate::scenario::{BenchmarkPlan, Scenario, city, finalize_report, stop_and_measure_disk};
use crate::{ProgressObserver, check};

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
    let auto_debit = matches!(plan.scenario, Scenario::DayEnd | Scenario::CityMonth);
    let borrowers = Borrowers {
        seed: plan.seed,
        number_offset: plan.account_number_offset(),
        count: plan.loans,
        auto_debit,
    };
    let lending = LendingRun { plan, deployment: &site, borrowers, progress };
    let mut expected_state = ExpectedLendingState {
        loan_totals: ExpectedLoanTotals::new(borrowers),
        background_balances: check::ExpectedLedger::new(background_workload(plan)),
        next_background_transfer_number: 0,
    };
    lending.open()?;
    match plan.scenario {
        Scenario::Disburse => lending.measure_disbursements(&mut expected_state, &mut report)?,
        Scenario::Repay => lending.measure_repayments(&mut expected_state, &mut report)?,
        Scenario::DayEnd => lending.close_days(&mut expected_state, &mut report)?,
        Scenario::CityMonth => city::run_month(&lending, &mut expected_state, &mut report)?,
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
    report.verification_errors = expected_state.background_balances.check_accounts(site.target())?;
    report.verification_errors.extend(expected_state.loan_totals.find_mismatches(site.target())?);
    finalize_report(&mut report);
    stop_and_measure_disk(&mut report, site, plan.loans);
    Ok(report)
}
