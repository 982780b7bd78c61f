//! The decisions scenario: each client applies for one loan after another, and the loan is disbursed by the
//! time the response arrives.
//!
//! Latency is measured from the JSON line with all features to the response confirming that the loan was
//! decided, recorded and disbursed. It excludes the time that a lender's system needs to produce that line.

use super::lending::{close_days, create_product};
use super::{BenchmarkPlan, CpuMeter, ScenarioRun, record_measured_load};
use crate::decisions::ApplicationGenerator;
use crate::drive::{DriveResult, drive_on_threads, open_accounts, scheduled_send_offset};
use crate::error::{LoadError, LoadResult};
use crate::measure::thread_cpu;
use crate::report::RunReport;
use crate::{NoProgress, ProgressObserver};
use fen_book::agreement::status::AgreementStatus;
use fen_credit::{FeatureReader, ScorerScratch};
use fen_ledger::BusinessDate;
use fen_terms::Day;
use fen_workflows::credit::DecisionService;
use fen_workflows::credit::case::{ParseContext, parse_application};
use fen_workflows::credit::record::DecisionRecorder;
use fen_workflows::order::CommandError;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// Maximum number of loan applications sent as warm-up before timing starts.
const WARM_UP_APPLICATIONS_MAX: u64 = 2_000;

/// Submits a range of loan applications from concurrent client threads.
struct DecisionDriver<'a> {
    plan: &'a BenchmarkPlan,
    applicants: &'a ApplicationGenerator,
    service: &'a DecisionService<'a>,
}

impl DecisionDriver<'_> {
    /// Runs all clients. In the result, each application is a batch, which is accepted if its loan was disbursed.
    fn run(&self, cases: &Range<u64>, progress: &dyn ProgressObserver) -> LoadResult<DriveResult> {
        let (next_case, start) = (AtomicU64::new(cases.start), Instant::now());
        let results =
            drive_on_threads(self.plan.clients, |_| self.run_client(cases, &next_case, start, progress))?;
        Ok(DriveResult { elapsed: start.elapsed(), ..results })
    }

    /// Applies for one loan after another. All clients draw their case numbers from `next_case`.
    fn run_client(
        &self,
        cases: &Range<u64>,
        next_case: &AtomicU64,
        start: Instant,
        progress: &dyn ProgressObserver,
    ) -> LoadResult<DriveResult> {
        let (mut results, mut scratch) = (DriveResult::default(), ScorerScratch::default());
        let decider = self.service.decider();
        let mut reader = FeatureReader::new(decider.schema());
        let parse_context = ParseContext { policy: decider.policy(), decided_at: &|_| 0 };
        loop {
            let case = next_case.fetch_add(1, Ordering::Relaxed);
            let is_timed_out = self.plan.duration_max.is_some_and(|max| start.elapsed() >= max);
            if case >= cases.end || is_timed_out {
                results.client_cpu = thread_cpu();
                return Ok(results);
            }
            let line = self.applicants.application_json_line(case);
            let mut sent_at = Instant::now();
            if let Some(rate) = self.plan.commands_per_second {
                let due = start + scheduled_send_offset(case - cases.start, rate);
                std::thread::sleep(due.saturating_duration_since(sent_at));
                sent_at = due;
            }
            let features = parse_application(line.as_bytes(), 1, &mut reader, &parse_context);
            let features = features.map_err(|errors| LoadError::ChildProcess(errors.to_message()))?;
            let (_, outcome) = self.service.decide(&features, &mut scratch).map_err(|error| match error {
                CommandError::Ledger(error) => error.into(),
                CommandError::InvalidField { .. } | CommandError::InvalidResponse(_) => {
                    LoadError::ChildProcess(error.to_string())
                }
            })?;
            let is_disbursed = outcome.disbursement.is_some_and(|loan| loan.is_disbursed());
            results.timing.record_response(start.elapsed(), sent_at.elapsed(), u64::from(is_disbursed));
            progress.done(1);
            results.sent_batches.push(case..case + 1);
            if is_disbursed {
                results.created_transfer_count += 1;
            } else {
                let loan = outcome.disbursement.map(|loan| loan.status.name());
                let status = loan.or(outcome.recording_status.map(AgreementStatus::name)).unwrap_or_default();
                results.rejections.record_batch(case, vec![(0, status)]);
            }
        }
    }
}

/// Runs the credit decision scenario, and returns the number of loans.
pub(super) fn measure(run: ScenarioRun<'_>, report: &mut RunReport) -> LoadResult<u64> {
    let ScenarioRun { plan, site, progress } = run;
    open_accounts(site.target(), &plan.workload(), progress)?;
    create_product(site.target(), ApplicationGenerator::loan_product())?;
    let previous_day = Day::from_ymd(2026, 2, 28).expect("the date is valid");
    close_days(site.target(), BusinessDate::from(previous_day))?;
    let applicants = ApplicationGenerator::new(plan.seed, plan.account_number_offset(), plan.accounts);
    let decider = applicants.build_decider().map_err(|error| LoadError::ChildProcess(error.to_string()))?;
    let recorder = DecisionRecorder {
        connection: site.target().connection(),
        product: Some(crate::decisions::PRODUCT_ID),
    };
    let service = DecisionService::new(decider, Path::new(""), Some(recorder));
    let driver = DecisionDriver { plan, applicants: &applicants, service: &service };

    let first = (plan.transfers / 10).min(WARM_UP_APPLICATIONS_MAX);
    let warm_up = driver.run(&(0..first), &NoProgress)?;
    progress.step(plan.scenario.name(), plan.transfers);
    let meter = CpuMeter::start(site);
    let results = driver.run(&(first..first + plan.transfers), progress)?;
    meter.stop(report, results.client_cpu);
    run.record_memory(report);
    record_measured_load(report, &results);
    report.warm_up_transfers = warm_up.created_transfer_count;

    progress.step("check", 1);
    let disbursed = [&warm_up, &results].into_iter().flat_map(|load| {
        load.sent_batch_numbers().filter(|case| load.rejections.rejected_indices(*case).next().is_none())
    });
    report.verification_errors = applicants.find_mismatches(site.target(), disbursed)?;
    site.target().audit(&mut report.verification_errors)?;
    Ok(report.warm_up_transfers + report.measured_transfers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::RunEnvironment;
    use crate::scenario::{Scenario, run_scenario};

    #[test]
    fn small_credit_decision_benchmark_passes_verification() {
        let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
        let data = Some(data_dir.path().to_owned());
        let plan = BenchmarkPlan {
            accounts: 20,
            transfers: 60,
            clients: 3,
            data_dir: data,
            ..BenchmarkPlan::for_scenario(Scenario::LoanDecisions)
        };
        let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
        let report = run_scenario(&plan, host, &NoProgress).unwrap();
        assert_eq!(report.verification_errors, Vec::<String>::new());
        assert!(
            report.verified && report.rejections_by_status.is_empty(),
            "{:?}",
            report.rejections_by_status
        );
        assert_eq!((report.warm_up_transfers, report.measured_transfers), (6, 60));
    }
}
