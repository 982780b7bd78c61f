//! The loan scenarios: disbursement, repayment, and day-end concurrent with customer transfers.
//!
//! Each borrower has a deposit account and one loan ([`crate::loans`]). `disburse` disburses all loans on one
//! day. `repay` has every borrower pay the first instalment on its due date. `day-end` spreads the loans over
//! thirty due dates, has one borrower in a hundred spend the money, and closes half of April with background
//! transfers running; with `--all-due`, every loan falls due on one day, and it closes that day and the day
//! before. `shenzhen` combines all of this into a full month ([`super::city`]).

pub(crate) mod runner;
pub(super) mod shard_comparison;

use super::{BenchmarkPlan, Scenario, events_per_batch_max};
use crate::check;
use crate::deployment::Deployment;
use crate::drive::{DriveResult, LoadConfig, drive_load, open_account_batches, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::loans::{
    BorrowerAction, BorrowerCommands, BorrowerRange, Borrowers, DISBURSEMENT_SPREAD_DAYS, ExpectedLoanTotals,
    day_from_march_offset,
};
use crate::measure::{process_cpu, ratio_or_zero, to_f64, wait_for_background_work};
use crate::report::{DayEndSummary, RunReport, rate_per_second, round_to_tenth};
use crate::target::Target;
use crate::timing::ResponseTimings;
use crate::workload::{AccountDistribution, IdScheme, RecordFields, TransferMix, Workload};
use crate::{NoProgress, ProgressObserver};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_ledger::{BusinessDate, LoanCommand, LoanReply};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The date on which all loans are disbursed, in days since 1 March, unless they are spread over the month.
/// They fall due on 15 April.
const DISBURSEMENT_DAY: u64 = 14;
/// The date on which the first instalments of those loans are due, in days since 1 March.
const FIRST_INSTALMENT_DUE_DAY: u64 = DISBURSEMENT_DAY + 31;

/// Number of April days whose day-end is timed.
const TIMED_DAY_END_COUNT: u64 = 15;

/// Background customer transfers per second during day-end.
pub(super) const BACKGROUND_TRANSFERS_PER_SECOND: u64 = 1_000;

/// Number of accounts used by background transfers, and also the number of employer and shop accounts, which
/// are numbered after them.
const BACKGROUND_ACCOUNT_COUNT: u64 = 1_000;

/// Runs the steps of a loan scenario, such as disbursement and day-end, against a deployment.
pub(super) struct LendingRun<'a> {
    pub(super) plan: &'a BenchmarkPlan,
    pub(super) deployment: &'a Deployment,
    pub(super) borrowers: Borrowers,
    pub(super) progress: &'a dyn ProgressObserver,
}

/// The loan totals and account balances that a loan scenario must end with, accumulated from the responses.
pub(super) struct ExpectedLendingState {
    loan_totals: ExpectedLoanTotals,
    /// The expected state of the background customer transfers.
    background_balances: check::ExpectedLedger,
    /// The number of the next background transfer.
    next_background_transfer_number: u64,
}

/// Returns the workload of background transfers.
pub(super) fn background_workload(plan: &BenchmarkPlan) -> Workload {
    Workload {
        seed: plan.seed,
        accounts: BACKGROUND_ACCOUNT_COUNT,
        batch_size: 1,
        id_scheme: IdScheme::Time,
        account_distribution: AccountDistribution::Uniform,
        transfer_mix: TransferMix::Plain,
        account_offset: plan.account_number_offset(),
        cross_shard_mix: None,
        rejected_percent: 0,
        record_fields: RecordFields::Zero,
    }
}

impl<'a> LendingRun<'a> {
    fn new(plan: &'a BenchmarkPlan, deployment: &'a Deployment, progress: &'a dyn ProgressObserver) -> Self {
        let borrowers = Borrowers {
            seed: plan.seed,
            number_offset: plan.account_number_offset(),
            count: plan.loans,
            auto_debit: matches!(plan.scenario, Scenario::DayEnd | Scenario::CityMonth),
        };
        Self { plan, deployment, borrowers, progress }
    }

    /// Returns the expected state before the first command.
    fn initial_expected_state(&self) -> ExpectedLendingState {
        ExpectedLendingState {
            loan_totals: ExpectedLoanTotals::new(self.borrowers),
            background_balances: check::ExpectedLedger::new(background_workload(self.plan)),
            next_background_transfer_number: 0,
        }
    }

    /// Compares the ledger with the expected state, and describes each difference.
    fn find_mismatches(&self, expected_state: &ExpectedLendingState) -> LoadResult<Vec<String>> {
        let mut mismatches = expected_state.background_balances.check_accounts(self.deployment.target())?;
        mismatches.extend(expected_state.loan_totals.find_mismatches(self.deployment.target())?);
        Ok(mismatches)
    }

    /// Creates the product, the borrowers' accounts and all other accounts.
    fn create_product_and_accounts(&self) -> LoadResult<()> {
        let put = LoanCommand::PutProduct(Box::new(self.borrowers.loan_product()));
        let LoanReply::Product(outcome) = self.deployment.target().execute_loan_command(&put)? else {
            return Err(LoadError::ChildProcess("unexpected response to a product command".to_owned()));
        };
        if outcome.status != ProductStatus::Created {
            return Err(LoadError::ChildProcess(format!(
                "creating the product returned status {}",
                outcome.status.name()
            )));
        }
        let others = Workload { accounts: 2 * BACKGROUND_ACCOUNT_COUNT, ..background_workload(self.plan) };
        open_accounts(self.deployment.target(), &others, &NoProgress)?;
        self.progress.step("accounts", self.plan.loans);
        open_account_batches(self.deployment.target(), self.borrowers.account_batches(), self.progress)
    }

    /// Returns the commands for an action by some borrowers on a business date, given in days since 1 March.
    pub(super) fn build_commands(
        &self,
        action: BorrowerAction,
        on: u64,
        selection: BorrowerRange,
    ) -> BorrowerCommands {
        let batch_size = if action.is_loan_command() { self.plan.batch_size } else { events_per_batch_max() };
        let others = (self.plan.account_number_offset() + BACKGROUND_ACCOUNT_COUNT, BACKGROUND_ACCOUNT_COUNT);
        BorrowerCommands {
            borrowers: self.borrowers,
            action,
            range: selection,
            business_date: business_date(on),
            batch_size,
            counterparty_range: others,
        }
    }

    /// Sends a command stream and adds its accepted operations to the expected state.
    pub(super) fn send_and_record_commands(
        &self,
        commands: &BorrowerCommands,
        expected_state: &mut ExpectedLendingState,
        progress: &dyn ProgressObserver,
    ) -> LoadResult<DriveResult> {
        let load = LoadConfig {
            command_stream: commands,
            clients: self.plan.clients,
            in_flight: self.plan.in_flight,
            first_command_number: 0,
            end_command_number: commands.batch_count(),
            stride: 1,
            commands_per_second: self.plan.commands_per_second,
            duration_max: None,
            stop_flag: None,
            sends_read_requests: false,
        };
        let result = drive_load(self.deployment.target(), &load, progress)?;
        expected_state.loan_totals.add_commands(commands, &result.rejections);
        Ok(result)
    }

    /// Closes business days up to and including `through`, given in days since 1 March.
    pub(super) fn close_days_through(&self, through: u64) -> LoadResult<DayEndStats> {
        close_days(self.deployment.target(), business_date(through))
    }

    /// Runs `work` while customers pay each other `rate` times per second.
    pub(super) fn with_background_transfers<T>(
        &self,
        rate: u64,
        expected_state: &mut ExpectedLendingState,
        work: impl FnOnce(&mut ExpectedLendingState) -> LoadResult<T>,
    ) -> LoadResult<(T, DriveResult)> {
        let (stream, first) =
            (expected_state.background_balances.workload(), expected_state.next_background_transfer_number);
        let (output, background) =
            with_background_load(self.deployment.target(), (&stream, first), rate, || work(expected_state))?;
        for batch in background.sent_batch_numbers() {
            expected_state.background_balances.add_batch(batch, &background.rejections);
            expected_state.next_background_transfer_number =
                expected_state.next_background_transfer_number.max(batch + 1);
        }
        Ok((output, background))
    }

    /// Disburses every borrower's first loan over the course of March, has the insolvent borrowers spend it,
    /// and closes March.
    pub(super) fn simulate_march_disbursements(
        &self,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        let before = self.deployment.resource_usage().resident_bytes;
        self.progress.step("disburse", self.plan.loans);
        for march_day in 0..DISBURSEMENT_SPREAD_DAYS {
            self.advance_to_business_date(march_day)?;
            let selection = BorrowerRange::disbursed_on_day(&self.borrowers, march_day);
            let disbursements = self.send_and_record_commands(
                &self.build_commands(
                    BorrowerAction::Disburse { earlier_loan_count: 0 },
                    march_day,
                    selection,
                ),
                expected_state,
                self.progress,
            )?;
            report.warm_up_transfers += disbursements.created_transfer_count;
            self.send_and_record_commands(
                &self.build_commands(BorrowerAction::SpendLoan, march_day, selection),
                expected_state,
                &NoProgress,
            )?;
        }
        self.close_days_through(DISBURSEMENT_SPREAD_DAYS)?;
        self.measure_memory(report, before);
        Ok(())
    }

    fn measure_disbursements(
        &self,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        self.advance_to_business_date(DISBURSEMENT_DAY)?;
        let before = self.deployment.resource_usage().resident_bytes;
        self.progress.step("disburse", self.plan.loans);
        let commands = self.build_commands(
            BorrowerAction::Disburse { earlier_loan_count: 0 },
            DISBURSEMENT_DAY,
            BorrowerRange::all(&self.borrowers),
        );
        self.measure_commands(&commands, expected_state, report, before)
    }

    /// Sends a command stream and reports its cost. The CPU time is counted between two points at which the
    /// ledger is idle, so that it includes all replication and journal sealing for these commands, and none
    /// for earlier ones.
    fn measure_commands(
        &self,
        commands: &BorrowerCommands,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
        resident_before: u64,
    ) -> LoadResult<()> {
        let wait =
            || wait_for_background_work(u32::from(self.plan.replicas), || self.deployment.resource_usage());
        wait();
        let meter = CpuMeter::start(self.deployment);
        let result = self.send_and_record_commands(commands, expected_state, self.progress)?;
        let at_last_response = self.deployment.resource_usage();
        add_results_to_report(report, &result, &meter, self.deployment);
        self.measure_memory(report, resident_before);
        self.progress.step("background", 1);
        let (background, settled) = wait();
        report.background_seconds = background.as_secs_f64();
        report.cpu_background_seconds = settled.cpu.saturating_sub(at_last_response.cpu).as_secs_f64();
        report.cpu_seconds += report.cpu_background_seconds;
        Ok(())
    }

    fn measure_repayments(
        &self,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        self.advance_to_business_date(DISBURSEMENT_DAY)?;
        let before = self.deployment.resource_usage().resident_bytes;
        self.progress.step("disburse", self.plan.loans);
        let all = BorrowerRange::all(&self.borrowers);
        let disbursements =
            self.build_commands(BorrowerAction::Disburse { earlier_loan_count: 0 }, DISBURSEMENT_DAY, all);
        report.warm_up_transfers = self
            .send_and_record_commands(&disbursements, expected_state, self.progress)?
            .created_transfer_count;
        self.progress.step("day-ends", 1);
        self.advance_to_business_date(FIRST_INSTALMENT_DUE_DAY)?;
        self.progress.step("repay", self.plan.loans);
        self.measure_commands(
            &self.build_commands(BorrowerAction::Repay, FIRST_INSTALMENT_DUE_DAY, all),
            expected_state,
            report,
            before,
        )
    }

    /// Disburses all loans on one day, has the insolvent borrowers spend them, and advances to the day before
    /// their due date.
    fn disburse_for_one_due_date(
        &self,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        self.advance_to_business_date(DISBURSEMENT_DAY)?;
        let before = self.deployment.resource_usage().resident_bytes;
        self.progress.step("disburse", self.plan.loans);
        let commands =
            |action| self.build_commands(action, DISBURSEMENT_DAY, BorrowerRange::all(&self.borrowers));
        report.warm_up_transfers = self
            .send_and_record_commands(
                &commands(BorrowerAction::Disburse { earlier_loan_count: 0 }),
                expected_state,
                self.progress,
            )?
            .created_transfer_count;
        self.send_and_record_commands(&commands(BorrowerAction::SpendLoan), expected_state, &NoProgress)?;
        self.close_days_through(DISBURSEMENT_DAY + DISBURSEMENT_SPREAD_DAYS - 1)?;
        self.measure_memory(report, before);
        Ok(())
    }

    /// Runs the `day-end` scenario: disburses the loans, then times April's day-ends with background transfers running.
    fn run_day_end_scenario(
        &self,
        expected_state: &mut ExpectedLendingState,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        // Closing the April `days` collects the loans that were disbursed on the first `collected_days` days of March.
        let (days, collected_days) = if self.plan.all_loans_due_same_day {
            self.disburse_for_one_due_date(expected_state, report)?;
            // One day-end makes the instalments due, and the next collects them.
            (DISBURSEMENT_DAY..=DISBURSEMENT_DAY + 1, DISBURSEMENT_SPREAD_DAYS)
        } else {
            self.simulate_march_disbursements(expected_state, report)?;
            (1..=TIMED_DAY_END_COUNT, TIMED_DAY_END_COUNT)
        };
        self.progress.step("day-ends", days.end() + 1 - days.start());
        let meter = CpuMeter::start(self.deployment);
        let (closed, background) =
            self.with_background_transfers(BACKGROUND_TRANSFERS_PER_SECOND, expected_state, |_| {
                let close = |april_day| {
                    let closed = self.close_days_through(DISBURSEMENT_SPREAD_DAYS + april_day);
                    self.progress.done(1);
                    closed
                };
                days.map(close).collect::<LoadResult<Vec<DayEndStats>>>()
            })?;
        (report.cpu_seconds, report.cpu_client_seconds) =
            meter.total_and_client_seconds(self.deployment, &background);
        expected_state.record_collected_instalments(collected_days);
        summarize_day_ends(report, &closed);
        report.latency_ms = Some(background.timing.latency_percentiles());
        report.rejections_by_status = background.rejections.counts_by_status();
        add_time_series_to_report(report, &background.timing);
        Ok(())
    }

    /// Advances to a business date. The ledger starts on the date of its first event; later dates are reached
    /// by day-end.
    fn advance_to_business_date(&self, march_day: u64) -> LoadResult<()> {
        if march_day > 0 {
            self.close_days_through(march_day - 1)?;
        }
        Ok(())
    }

    fn measure_memory(&self, report: &mut RunReport, before: u64) {
        let usage = self.deployment.resource_usage();
        (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
        let growth_bytes = usage.resident_bytes.saturating_sub(report.rss_empty_bytes.min(before));
        report.rss_bytes_per_account =
            round_to_tenth(ratio_or_zero(to_f64(growth_bytes), to_f64(self.plan.loans)));
    }
}

impl ExpectedLendingState {
    /// Adds the instalments that day-end collected on the first `days` days of April to the expected totals.
    /// Day-end makes the day's final collection attempt, so instalments due on the last closed day are
    /// included.
    pub(super) fn record_collected_instalments(&mut self, days: u64) {
        (0..days).for_each(|march_day| self.loan_totals.add_collected_instalments(march_day));
    }
}

/// Runs `work` while customers pay each other `rate` times per second, starting with payment number `first`.
pub(super) fn with_background_load<T>(
    target: &dyn Target,
    (command_stream, first_command_number): (&Workload, u64),
    rate: u64,
    work: impl FnOnce() -> LoadResult<T>,
) -> LoadResult<(T, DriveResult)> {
    let stop = AtomicBool::new(false);
    let load = LoadConfig {
        command_stream,
        clients: 1,
        in_flight: 1,
        first_command_number,
        end_command_number: u64::MAX,
        stride: 1,
        commands_per_second: Some(rate),
        duration_max: None,
        stop_flag: Some(&stop),
        sends_read_requests: false,
    };
    std::thread::scope(|scope| {
        let background = scope.spawn(|| drive_load(target, &load, &NoProgress));
        let output = work();
        stop.store(true, Ordering::Relaxed);
        let background =
            background.join().map_err(|_| LoadError::ChildProcess("a client thread panicked".to_owned()));
        Ok((output?, background??))
    })
}

/// Closes business days up to and including `through`.
pub(crate) fn close_days(target: &dyn Target, through: BusinessDate) -> LoadResult<DayEndStats> {
    fen_ledger::allow_future_days();
    let command = LoanCommand::DayEnd { through, loans_max: 0 };
    let (started, mut closed) = (Instant::now(), DayEndStats::default());
    loop {
        let LoanReply::DayEnd(DayEndReply { outcome, is_done, loans, .. }) =
            target.execute_loan_command(&command)?
        else {
            return Err(LoadError::ChildProcess("unexpected response to a day-end command".to_owned()));
        };
        // An earlier attempt may have closed the day, and its response been lost in a failover.
        let is_closed = outcome.status == LoanStatus::DayAlreadyClosed;
        if outcome.status != LoanStatus::Created && !is_closed {
            return Err(LoadError::ChildProcess(format!(
                "day-end returned status {}",
                outcome.status.name()
            )));
        }
        closed.loans_changed += u64::from(loans);
        closed.command_count += 1;
        if is_done || is_closed {
            closed.elapsed = started.elapsed();
            return Ok(closed);
        }
    }
}

/// Returns the business date for a number of days since 1 March.
pub(crate) fn business_date(march_day: u64) -> BusinessDate {
    BusinessDate::new(day_from_march_offset(march_day).number())
}

/// Measures the CPU time that the ledger and the clients use from a starting point.
pub(super) struct CpuMeter {
    ledger_cpu_at_start: Duration,
    client_cpu_at_start: Duration,
}

impl CpuMeter {
    /// Records the CPU time that the ledger and the clients have used so far, as the starting point.
    pub(super) fn start(site: &Deployment) -> Self {
        Self { ledger_cpu_at_start: site.resource_usage().cpu, client_cpu_at_start: process_cpu() }
    }

    /// Returns the total CPU seconds and the clients' share of them.
    pub(super) fn total_and_client_seconds(&self, site: &Deployment, result: &DriveResult) -> (f64, f64) {
        let ledger = site.resource_usage().cpu.saturating_sub(self.ledger_cpu_at_start).as_secs_f64();
        if !site.is_client_a_separate_process() {
            return (ledger, result.client_cpu.as_secs_f64());
        }
        let client = process_cpu().saturating_sub(self.client_cpu_at_start).as_secs_f64();
        (ledger + client, client)
    }
}

/// Statistics of one day-end.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct DayEndStats {
    pub(super) elapsed: Duration,
    pub(super) loans_changed: u64,
    pub(super) command_count: u64,
}

fn add_results_to_report(report: &mut RunReport, result: &DriveResult, meter: &CpuMeter, site: &Deployment) {
    (report.cpu_seconds, report.cpu_client_seconds) = meter.total_and_client_seconds(site, result);
    report.measured_transfers = result.created_transfer_count;
    report.elapsed_seconds = result.elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(result.created_transfer_count, result.elapsed);
    report.latency_ms = Some(result.timing.latency_percentiles());
    report.rejections_by_status = result.rejections.counts_by_status();
    add_time_series_to_report(report, &result.timing);
}

pub(super) fn add_time_series_to_report(report: &mut RunReport, timing: &ResponseTimings) {
    report.per_second_series = timing.per_second();
    report.time_series = timing.time_series_points().to_vec();
}

/// Adds the day-end statistics to the report.
pub(super) fn summarize_day_ends(report: &mut RunReport, closed: &[DayEndStats]) {
    let elapsed: Duration = closed.iter().map(|day| day.elapsed).sum();
    report.measured_transfers = closed.iter().map(|day| day.loans_changed).sum();
    report.elapsed_seconds = elapsed.as_secs_f64();
    report.transfers_per_second = rate_per_second(report.measured_transfers, elapsed);
    let mut durations: Vec<Duration> = closed.iter().map(|day| day.elapsed).collect();
    durations.sort_unstable();
    let milliseconds =
        |elapsed: Option<&Duration>| elapsed.map_or(0.0, |elapsed| elapsed.as_secs_f64() * 1_000.0);
    report.day_end = Some(DayEndSummary {
        days: u64::try_from(closed.len()).unwrap_or(0),
        loans_changed: report.measured_transfers,
        command_count: closed.iter().map(|day| day.command_count).sum(),
        median_ms: milliseconds(durations.get(durations.len() / 2)),
        max_ms: milliseconds(durations.last()),
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::RunEnvironment;
    use crate::scenario::Scenario;
    use crate::scenario::lending::runner::run_loan_scenario;
    use std::path::Path;

    #[test]
    fn every_loan_is_collected_when_all_are_due_on_one_day() {
        let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
        let data = Some(data_dir.path().to_owned());
        let plan = BenchmarkPlan {
            loans: 300,
            all_loans_due_same_day: true,
            data_dir: data,
            ..BenchmarkPlan::for_scenario(Scenario::DayEnd)
        };
        let report = run_loan_scenario(
            &plan,
            RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None },
            &NoProgress,
        )
        .unwrap();
        assert_eq!(report.verification_errors, Vec::<String>::new());
        assert_eq!(report.day_end.map(|closed| (closed.days, closed.loans_changed)), Some((2, 600)));
    }

    #[test]
    fn small_loan_benchmarks_pass_verification() {
        for scenario in [Scenario::Disburse, Scenario::Repay, Scenario::DayEnd, Scenario::CityMonth] {
            let data_dir = tempfile::Builder::new().prefix("fen-bench-").tempdir_in(".").unwrap();
            let data = Some(data_dir.path().to_owned());
            let plan = BenchmarkPlan {
                loans: 500,
                clients: 2,
                data_dir: data,
                ..BenchmarkPlan::for_scenario(scenario)
            };
            let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
            let report = run_loan_scenario(&plan, host, &NoProgress).unwrap();
            assert_eq!(report.verification_errors, Vec::<String>::new(), "{scenario:?}");
            assert!(report.verified && report.measured_transfers > 0, "{scenario:?}");
            assert!(
                report.rejections_by_status.is_empty(),
                "{scenario:?}: {:?}",
                report.rejections_by_status
            );
            let closes = matches!(scenario, Scenario::DayEnd | Scenario::CityMonth);
            assert_eq!(report.day_end.is_some(), closes);
            assert_eq!(report.phases.is_empty(), scenario != Scenario::CityMonth);
        }
    }
}
