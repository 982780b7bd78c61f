//! The decisions scenario: each client applies for one loan after another, and the loan is disbursed by the
//! time the response arrives.
//!
//! Latency is measured from the JSON line with all features to the response confirming that the loan was
//! decided, recorded and disbursed. It excludes the time that a lender's system needs to produce that line.

use super::{BenchmarkPlan, set_verification_result, stop_and_measure_disk};
use crate::decisions::ApplicationGenerator;
use crate::deployment::{Deployment, RunEnvironment};
use crate::drive::{open_accounts, scheduled_send_offset};
use crate::error::{LoadError, LoadResult};
use crate::measure::{process_cpu, thread_cpu};
use crate::report::{RunReport, rate_per_second};
use crate::scenario::lending::{add_time_series_to_report, close_days};
use crate::timing::ResponseTimings;
use crate::{NoProgress, ProgressObserver};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::product_status::ProductStatus;
use fen_credit::{FeatureReader, ScorerScratch};
use fen_ledger::{BusinessDate, LoanCommand, LoanReply};
use fen_terms::Day;
use fen_workflows::credit::DecisionService;
use fen_workflows::credit::case::{ParseContext, parse_application};
use fen_workflows::credit::record::DecisionRecorder;
use fen_workflows::order::CommandError;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Maximum number of loan applications sent as warm-up before timing starts.
const WARM_UP_APPLICATIONS_MAX: u64 = 2_000;

/// The outcomes and latencies of the loan applications that one or more clients submitted.
#[derive(Default)]
struct CreditDecisionResults {
    timing: ResponseTimings,
    /// The numbers of the applications whose loan was disbursed.
    disbursed_cases: Vec<u64>,
    /// The number of applications that were not disbursed, by status.
    rejections_by_status: BTreeMap<String, u64>,
    client_cpu: Duration,
}

impl CreditDecisionResults {
    fn merge(&mut self, other: Self) {
        self.timing.merge(&other.timing);
        self.disbursed_cases.extend(other.disbursed_cases);
        for (status, count) in other.rejections_by_status {
            *self.rejections_by_status.entry(status).or_default() += count;
        }
        self.client_cpu += other.client_cpu;
    }
}

/// Submits a range of loan applications from concurrent client threads.
struct DecisionDriver<'a> {
    plan: &'a BenchmarkPlan,
    applicants: &'a ApplicationGenerator,
    service: &'a DecisionService<'a>,
    progress: &'a dyn ProgressObserver,
    application_range: Range<u64>,
    next_application_number: AtomicU64,
    start: Instant,
}

impl DecisionDriver<'_> {
    fn run(&self) -> LoadResult<CreditDecisionResults> {
        let mut all = CreditDecisionResults::default();
        std::thread::scope(|scope| {
            let clients: Vec<_> = (0..self.plan.clients).map(|_| scope.spawn(|| self.run_client())).collect();
            for client in clients {
                all.merge(
                    client
                        .join()
                        .map_err(|_| LoadError::ChildProcess("a client thread panicked".to_owned()))??,
                );
            }
            Ok::<(), LoadError>(())
        })?;
        Ok(all)
    }

    /// Runs one closed-loop client: each application is sent after the previous response.
    fn run_client(&self) -> LoadResult<CreditDecisionResults> {
        let (mut results, mut scratch) = (CreditDecisionResults::default(), ScorerScratch::default());
        let decider = self.service.decider();
        let mut reader = FeatureReader::new(decider.schema());
        let parse_context = ParseContext { policy: decider.policy(), decided_at: &|_| 0 };
        loop {
            let case = self.next_application_number.fetch_add(1, Ordering::Relaxed);
            let is_timed_out = self.plan.duration_max.is_some_and(|max| self.start.elapsed() >= max);
            if case >= self.application_range.end || is_timed_out {
                results.client_cpu = thread_cpu();
                return Ok(results);
            }
            let line = self.applicants.application_json_line(case);
            let mut sent_at = Instant::now();
            if let Some(rate) = self.plan.commands_per_second {
                let due = self.start + scheduled_send_offset(case - self.application_range.start, rate);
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
            results.timing.record_response(self.start.elapsed(), sent_at.elapsed(), u64::from(is_disbursed));
            self.progress.done(1);
            if is_disbursed {
                results.disbursed_cases.push(case);
            } else {
                let loan = outcome.disbursement.map(|loan| loan.status.name());
                let status = loan.or(outcome.recording_status.map(AgreementStatus::name)).unwrap_or_default();
                *results.rejections_by_status.entry(status.to_owned()).or_default() += 1;
            }
        }
    }
}

/// Runs the credit decision scenario from an empty ledger through to verification.
///
/// # Errors
/// Returns an error if the data directory, the ledger or the cluster fails. Mismatches between the ledger and
/// the acknowledged results are listed in the report instead.
pub(super) fn run_decision_scenario(
    plan: &BenchmarkPlan,
    host: RunEnvironment<'_>,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    plan.validate()?;
    if host.external_cluster.is_some() {
        let message =
            "the decisions scenario closes business days, so it needs its own ledger: omit --endpoint";
        return Err(LoadError::InvalidParameter(message.to_owned()));
    }
    let site = Deployment::open(plan, host)?;
    let mut report = site.initial_report(plan)?;
    report.rss_empty_bytes = site.resource_usage().resident_bytes;
    open_accounts(site.target(), &plan.workload(), progress)?;
    set_up_loan_product(&site)?;
    let applicants = ApplicationGenerator::new(plan.seed, plan.account_number_offset(), plan.accounts);
    let decider = applicants.build_decider().map_err(|error| LoadError::ChildProcess(error.to_string()))?;
    let recorder = DecisionRecorder {
        connection: site.target().connection(),
        product: Some(crate::decisions::PRODUCT_ID),
    };
    let service = DecisionService::new(decider, Path::new(""), Some(recorder));
    let drive = |application_range: Range<u64>, progress: &dyn ProgressObserver| {
        let (next_application_number, start) = (AtomicU64::new(application_range.start), Instant::now());
        let results = DecisionDriver {
            plan,
            applicants: &applicants,
            service: &service,
            progress,
            application_range,
            next_application_number,
            start,
        }
        .run();
        results.map(|results| (results, start.elapsed()))
    };

    let first = (plan.transfers / 10).min(WARM_UP_APPLICATIONS_MAX);
    let (warm_up, _) = drive(0..first, &NoProgress)?;
    progress.step(plan.scenario.name(), plan.transfers);
    let (before, client_before) = (site.resource_usage(), process_cpu());
    let (results, elapsed) = drive(first..first + plan.transfers, progress)?;
    let usage = site.resource_usage();
    report.cpu_seconds = usage.cpu.saturating_sub(before.cpu).as_secs_f64();
    report.cpu_client_seconds = results.client_cpu.as_secs_f64();
    if site.is_client_a_separate_process() {
        report.cpu_client_seconds = process_cpu().saturating_sub(client_before).as_secs_f64();
        report.cpu_seconds += report.cpu_client_seconds;
    }
    (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
    report.warm_up_transfers = application_count(&warm_up.disbursed_cases);
    report.measured_transfers = application_count(&results.disbursed_cases);
    report.elapsed_seconds = elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(report.measured_transfers, elapsed);
    report.latency_ms = Some(results.timing.latency_percentiles());
    report.rejections_by_status.clone_from(&results.rejections_by_status);
    add_time_series_to_report(&mut report, &results.timing);

    progress.step("check", 1);
    let all = warm_up.disbursed_cases.iter().chain(&results.disbursed_cases);
    report.verification_errors = applicants.find_mismatches(site.target(), all.copied())?;
    site.target().audit(&mut report.verification_errors)?;
    set_verification_result(&mut report);
    drop(service);
    let records = report.warm_up_transfers + report.measured_transfers;
    stop_and_measure_disk(&mut report, site, records);
    Ok(report)
}

fn application_count(cases: &[u64]) -> u64 {
    u64::try_from(cases.len()).unwrap_or(u64::MAX)
}

/// Creates the product and sets the first business date.
fn set_up_loan_product(site: &Deployment) -> LoadResult<()> {
    let put = LoanCommand::PutProduct(Box::new(ApplicationGenerator::loan_product()));
    let LoanReply::Product(outcome) = site.target().execute_loan_command(&put)? else {
        return Err(LoadError::ChildProcess("unexpected response to a product command".to_owned()));
    };
    if outcome.status != ProductStatus::Created {
        return Err(LoadError::ChildProcess(format!(
            "creating the product returned status {}",
            outcome.status.name()
        )));
    }
    let previous_day = Day::from_ymd(2026, 2, 28).expect("the date is valid");
    close_days(site.target(), BusinessDate::new(previous_day.number())).map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Scenario;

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
        let report = run_decision_scenario(&plan, host, &NoProgress).unwrap();
        assert_eq!(report.verification_errors, Vec::<String>::new());
        assert!(
            report.verified && report.rejections_by_status.is_empty(),
            "{:?}",
            report.rejections_by_status
        );
        assert_eq!((report.warm_up_transfers, report.measured_transfers), (6, 60));
    }
}
