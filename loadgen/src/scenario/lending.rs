//! The loan scenarios: disbursement, repayment, and day-end concurrent with customer transfers.
//!
//! Each borrower has a deposit account and one loan ([`crate::loans`]). `disburse` disburses all loans on one
//! day. `repay` has every borrower pay the first instalment on its due date. `day-end` spreads the loans over
//! thirty due dates, has one borrower in a hundred spend the money, and closes half of April with background
//! transfers running; with `--all-due`, every loan falls due on one day, and it closes that day and the day
//! before. `shenzhen` combines all of this into a full month ([`super::city`]).

pub(super) mod shard_comparison;

use super::{
    BenchmarkPlan, CpuMeter, Scenario, ScenarioRun, bytes_per_record, events_per_batch_max,
    record_measured_load, record_responses, record_throughput,
};
use crate::NoProgress;
use crate::ProgressObserver;
use crate::check::ExpectedLedger;
use crate::drive::{
    DriveResult, LoadConfig, drive_load, open_account_batches, open_accounts, with_background_load,
};
use crate::error::{LoadError, LoadResult};
use crate::loans::{
    BorrowerAction, BorrowerCommands, BorrowerRange, Borrowers, DISBURSEMENT_SPREAD_DAYS, ExpectedLoanTotals,
    day_from_march_offset,
};
use crate::report::{DayEndSummary, RunReport};
use crate::target::Target;
use crate::workload::Workload;
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::product::Product;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_ledger::{BusinessDate, LoanCommand, LoanReply};
use std::time::{Duration, Instant};

/// The date on which all loans are disbursed, in days since 1 March, unless they are spread over the month.
/// They fall due on 15 April.
pub(super) const DISBURSEMENT_DAY: u64 = 14;
/// The date on which the first instalments of those loans are due, in days since 1 March.
pub(super) const FIRST_INSTALMENT_DUE_DAY: u64 = DISBURSEMENT_DAY + 31;

/// The action that gives a borrower their first loan.
pub(super) const DISBURSE_FIRST_LOAN: BorrowerAction = BorrowerAction::Disburse { earlier_loan_count: 0 };

/// Number of April days whose day-end is timed.
const TIMED_DAY_END_COUNT: u64 = 15;

/// Background customer transfers per second during day-end.
pub(super) const BACKGROUND_TRANSFERS_PER_SECOND: u64 = 1_000;

/// Number of accounts used by background transfers, and also the number of employer and shop accounts, which
/// are numbered after them.
const BACKGROUND_ACCOUNT_COUNT: u64 = 1_000;

/// A ledger on which a loan scenario runs, and the state that it must end in according to its responses.
pub(super) struct LendingRun<'a> {
    pub(super) run: ScenarioRun<'a>,
    pub(super) borrowers: Borrowers,
    loan_totals: ExpectedLoanTotals,
    background_balances: ExpectedLedger,
}

/// Returns the workload of background transfers.
pub(super) fn background_workload(plan: &BenchmarkPlan) -> Workload {
    Workload {
        account_offset: plan.account_number_offset(),
        ..Workload::plain(plan.seed, BACKGROUND_ACCOUNT_COUNT, 1)
    }
}

/// Returns an endless load of `rate` transfers per second, starting with transfer number `first`.
pub(super) fn background_load(workload: &Workload, first: u64, rate: u64) -> LoadConfig<'_> {
    LoadConfig { commands_per_second: Some(rate), ..LoadConfig::new(workload, first..u64::MAX) }
}

/// Runs a loan scenario, and returns the number of loans.
pub(super) fn measure<'a>(
    run: ScenarioRun<'a>,
    report: &mut RunReport,
    scenario: fn(&mut LendingRun<'a>, &mut RunReport) -> LoadResult<()>,
) -> LoadResult<u64> {
    let mut lending = LendingRun::set_up(run)?;
    scenario(&mut lending, report)?;
    run.progress.step("check", 1);
    report.verification_errors = lending.find_mismatches()?;
    Ok(run.plan.loans)
}

impl<'a> LendingRun<'a> {
    /// Creates the product, the borrowers' accounts and all other accounts.
    fn set_up(run: ScenarioRun<'a>) -> LoadResult<Self> {
        let ScenarioRun { plan, site, progress } = run;
        let borrowers = Borrowers {
            seed: plan.seed,
            number_offset: plan.account_number_offset(),
            count: plan.loans,
            auto_debit: matches!(plan.scenario, Scenario::DayEnd | Scenario::CityMonth),
        };
        create_product(site.target(), borrowers.loan_product())?;
        let background = background_workload(plan);
        open_accounts(
            site.target(),
            &Workload { accounts: 2 * BACKGROUND_ACCOUNT_COUNT, ..background },
            &NoProgress,
        )?;
        progress.step("accounts", plan.loans);
        open_account_batches(site.target(), borrowers.account_batches(), progress)?;
        Ok(Self {
            run,
            borrowers,
            loan_totals: ExpectedLoanTotals::new(borrowers),
            background_balances: ExpectedLedger::new(background),
        })
    }

    /// Compares the ledger with the expected state, and describes each difference.
    fn find_mismatches(&self) -> LoadResult<Vec<String>> {
        let mut mismatches = self.background_balances.check_accounts(self.run.site.target())?;
        mismatches.extend(self.loan_totals.find_mismatches(self.run.site.target())?);
        Ok(mismatches)
    }

    /// Returns the commands for an action by some borrowers on a business date, given in days since 1 March.
    pub(super) fn build_commands(
        &self,
        action: BorrowerAction,
        on: u64,
        selection: BorrowerRange,
    ) -> BorrowerCommands {
        let batch_size =
            if action.is_loan_command() { self.run.plan.batch_size } else { events_per_batch_max() };
        let others =
            (self.run.plan.account_number_offset() + BACKGROUND_ACCOUNT_COUNT, BACKGROUND_ACCOUNT_COUNT);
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
    pub(super) fn send(
        &mut self,
        commands: &BorrowerCommands,
        progress: &dyn ProgressObserver,
    ) -> LoadResult<DriveResult> {
        let load = self.run.plan.load(commands, 0..commands.batch_count());
        let result = drive_load(self.run.site.target(), &load, progress)?;
        self.loan_totals.add_commands(commands, &result.rejections);
        Ok(result)
    }

    /// Closes business days up to and including `through`, given in days since 1 March.
    pub(super) fn close_days_through(&self, through: u64) -> LoadResult<DayEndStats> {
        close_days(self.run.site.target(), business_date(through))
    }

    /// Runs `work` while customers pay each other `rate` times per second, and reports the CPU time and the responses
    /// to those payments. A scenario calls this at most once.
    pub(super) fn measure_with_background_transfers<T>(
        &mut self,
        rate: u64,
        report: &mut RunReport,
        work: impl FnOnce(&mut Self) -> LoadResult<T>,
    ) -> LoadResult<T> {
        let (site, workload) = (self.run.site, self.background_balances.workload());
        let meter = CpuMeter::start(site);
        let (output, background) =
            with_background_load(site.target(), background_load(&workload, 0, rate), || work(self))?;
        meter.stop(report, background.client_cpu);
        record_responses(report, &background);
        self.background_balances.add_load(&background);
        Ok(output)
    }

    /// Adds the instalments that day-end collected on the first `days` days of April to the expected totals.
    /// Day-end makes the day's final collection attempt, so instalments due on the last closed day are
    /// included.
    pub(super) fn record_collected_instalments(&mut self, days: u64) {
        (0..days).for_each(|march_day| self.loan_totals.add_collected_instalments(march_day));
    }

    /// Disburses the first loans of some borrowers on a day of March, as a step before the measurement.
    fn disburse(
        &mut self,
        march_day: u64,
        borrowers: BorrowerRange,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        self.advance_to_business_date(march_day)?;
        let commands = self.build_commands(DISBURSE_FIRST_LOAN, march_day, borrowers);
        report.warm_up_transfers += self.send(&commands, self.run.progress)?.created_transfer_count;
        Ok(())
    }

    /// Disburses first loans on each of some days of March, has the insolvent borrowers spend them, and closes the
    /// days up to and including `last_day`.
    fn disburse_and_spend(
        &mut self,
        days: impl IntoIterator<Item = (u64, BorrowerRange)>,
        last_day: u64,
        report: &mut RunReport,
    ) -> LoadResult<()> {
        self.run.progress.step("disburse", self.borrowers.count);
        for (march_day, borrowers) in days {
            self.disburse(march_day, borrowers, report)?;
            self.send(&self.build_commands(BorrowerAction::SpendLoan, march_day, borrowers), &NoProgress)?;
        }
        self.close_days_through(last_day)?;
        self.measure_memory(report);
        Ok(())
    }

    /// Disburses every borrower's first loan over the course of March, and closes March.
    pub(super) fn simulate_march_disbursements(&mut self, report: &mut RunReport) -> LoadResult<()> {
        let borrowers = self.borrowers;
        let days =
            (0..DISBURSEMENT_SPREAD_DAYS).map(|day| (day, BorrowerRange::disbursed_on_day(&borrowers, day)));
        self.disburse_and_spend(days, DISBURSEMENT_SPREAD_DAYS, report)
    }

    pub(super) fn measure_disbursements(&mut self, report: &mut RunReport) -> LoadResult<()> {
        self.run.progress.step("disburse", self.borrowers.count);
        self.advance_to_business_date(DISBURSEMENT_DAY)?;
        self.measure_action(DISBURSE_FIRST_LOAN, DISBURSEMENT_DAY, report)
    }

    pub(super) fn measure_repayments(&mut self, report: &mut RunReport) -> LoadResult<()> {
        let progress = self.run.progress;
        progress.step("disburse", self.borrowers.count);
        self.disburse(DISBURSEMENT_DAY, BorrowerRange::all(&self.borrowers), report)?;
        progress.step("day-ends", 1);
        self.advance_to_business_date(FIRST_INSTALMENT_DUE_DAY)?;
        progress.step("repay", self.borrowers.count);
        self.measure_action(BorrowerAction::Repay, FIRST_INSTALMENT_DUE_DAY, report)
    }

    /// Has every borrower perform `action` and reports the cost. The CPU time is counted between two points at which
    /// the ledger is idle, so that it includes all replication and journal sealing for these commands, and none
    /// for earlier ones.
    fn measure_action(&mut self, action: BorrowerAction, on: u64, report: &mut RunReport) -> LoadResult<()> {
        let ScenarioRun { plan, site, progress } = self.run;
        site.wait_for_background_work(plan);
        let meter = CpuMeter::start(site);
        let result =
            self.send(&self.build_commands(action, on, BorrowerRange::all(&self.borrowers)), progress)?;
        meter.stop(report, result.client_cpu);
        self.measure_memory(report);
        self.run.record_background_work(report);
        record_measured_load(report, &result);
        Ok(())
    }

    /// Disburses the loans, then times April's day-ends with background transfers running.
    pub(super) fn measure_day_ends(&mut self, report: &mut RunReport) -> LoadResult<()> {
        // Closing the April `days` collects the loans that were disbursed on the first `collected_days` days of March.
        let (days, collected_days) = if self.run.plan.all_loans_due_same_day {
            let all_at_once = [(DISBURSEMENT_DAY, BorrowerRange::all(&self.borrowers))];
            self.disburse_and_spend(all_at_once, DISBURSEMENT_DAY + DISBURSEMENT_SPREAD_DAYS - 1, report)?;
            // One day-end makes the instalments due, and the next collects them.
            (DISBURSEMENT_DAY..=DISBURSEMENT_DAY + 1, DISBURSEMENT_SPREAD_DAYS)
        } else {
            self.simulate_march_disbursements(report)?;
            (1..=TIMED_DAY_END_COUNT, TIMED_DAY_END_COUNT)
        };
        self.run.progress.step("day-ends", days.end() + 1 - days.start());
        let closed: Vec<DayEndStats> =
            self.measure_with_background_transfers(BACKGROUND_TRANSFERS_PER_SECOND, report, |lending| {
                let closed =
                    days.map(|april_day| lending.close_days_through(DISBURSEMENT_SPREAD_DAYS + april_day));
                closed.inspect(|_| lending.run.progress.done(1)).collect()
            })?;
        self.record_collected_instalments(collected_days);
        summarize_day_ends(report, &closed);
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

    fn measure_memory(&self, report: &mut RunReport) {
        self.run.record_memory(report);
        let growth_bytes = report.rss_bytes.saturating_sub(report.rss_empty_bytes);
        report.rss_bytes_per_account = bytes_per_record(growth_bytes, self.borrowers.count);
    }
}

/// Creates a loan product, unless it exists.
pub(crate) fn create_product(target: &dyn Target, product: Product) -> LoadResult<()> {
    let outcome = target.connection().put_product(product)?;
    if !matches!(outcome.status, ProductStatus::Created | ProductStatus::Exists) {
        return Err(LoadError::ChildProcess(format!(
            "creating the product returned status {}",
            outcome.status.name()
        )));
    }
    Ok(())
}

/// Closes business days up to and including `through`.
pub(crate) fn close_days(target: &dyn Target, through: BusinessDate) -> LoadResult<DayEndStats> {
    fen_ledger::allow_future_days();
    let command = LoanCommand::DayEnd { through, loans_max: 0 };
    let (started, mut closed) = (Instant::now(), DayEndStats::default());
    loop {
        let LoanReply::DayEnd(DayEndReply { outcome, is_done, loans, .. }) =
            target.connection().loans(&command)?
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
    BusinessDate::from(day_from_march_offset(march_day))
}

/// Statistics of one day-end.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct DayEndStats {
    pub(super) elapsed: Duration,
    pub(crate) loans_changed: u64,
    pub(super) command_count: u64,
}

/// Adds the day-end statistics to the report.
pub(super) fn summarize_day_ends(report: &mut RunReport, closed: &[DayEndStats]) {
    let loans_changed = closed.iter().map(|day| day.loans_changed).sum();
    record_throughput(report, loans_changed, closed.iter().map(|day| day.elapsed).sum());
    let mut durations: Vec<Duration> = closed.iter().map(|day| day.elapsed).collect();
    durations.sort_unstable();
    let milliseconds =
        |elapsed: Option<&Duration>| elapsed.map_or(0.0, |elapsed| elapsed.as_secs_f64() * 1_000.0);
    report.day_end = Some(DayEndSummary {
        days: u64::try_from(closed.len()).unwrap_or(0),
        loans_changed,
        command_count: closed.iter().map(|day| day.command_count).sum(),
        median_ms: milliseconds(durations.get(durations.len() / 2)),
        max_ms: milliseconds(durations.last()),
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::RunEnvironment;
    use crate::scenario::run_scenario;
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
        let report = run_scenario(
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
            let report = run_scenario(&plan, host, &NoProgress).unwrap();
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
