//! `shenzhen`: one month of banking for a city's migrant population, with one deposit account and one loan
//! per person.
//!
//! In 2024, 11,679,400 people lived in Shenzhen without being registered there; a large digital lender
//! disburses 900,000 loans a day. The scenario scales only with the number of borrowers. First loans are
//! disbursed throughout March, so that a thirtieth falls due on each day of April. April is measured day by
//! day: some borrowers take another loan, a quarter make a purchase in the evening, and the day is closed.
//! Salaries are paid on the 10th; on a multi-node cluster, the first shard's leader is killed and restarted
//! halfway through. All borrowers shop on the evening of Saturday the 18th. Throughout the month, customers
//! pay each other 200 times per second, or less often if there are fewer than 3,000 borrowers, and the report gives
//! the latency of these payments.
//!
//! **Invariants.** One borrower in a hundred is insolvent: they have spent the loan, have no income and buy
//! nothing, so day-end collects nothing from them. It collects in full from all others. As in every scenario,
//! verification sums all responses again.

use super::kill::{self, ResponseGapTracker};
use super::lending::{
    CpuMeter, DayEndStats, ExpectedLendingState, LendingRun, add_time_series_to_report, summarize_day_ends,
};
use crate::deployment::Deployment;
use crate::error::{LoadError, LoadResult};
use crate::loans::{BorrowerAction, BorrowerCommands, BorrowerRange, DISBURSEMENT_SPREAD_DAYS};
use crate::plan::SHENZHEN_MIGRANT_POPULATION;
use crate::report::{Phase, RunReport, rate_per_second};
use crate::timing::ResponseTimings;
use std::time::{Duration, Instant};

/// Loans that a large digital lender disburses per day.
const LOANS_PER_DAY: u64 = 900_000;

/// Background customer payments per second.
const BACKGROUND_TRANSFERS_PER_SECOND: u64 = 200;

/// The number of borrowers for each background payment per second, so that small runs have a lower background rate.
const BORROWERS_PER_BACKGROUND_TPS: u64 = 15;

/// Days in April.
const DAYS_IN_APRIL: u64 = 30;

/// The day of April on which salaries are paid.
const SALARY_DAY: u64 = 10;

/// The day of April, a Saturday, on which all borrowers shop.
const SHOPPING_DAY: u64 = 18;

/// One in this many borrowers makes a purchase each evening, except on `SHOPPING_DAY`.
const DAILY_SHOPPER_ONE_IN: u64 = 4;

/// Accumulated statistics for one recurring kind of operation.
#[derive(Clone, Default)]
struct PhaseStats {
    name: &'static str,
    completed_operations: u64,
    elapsed: Duration,
    timing: ResponseTimings,
}

impl PhaseStats {
    fn new(name: &'static str) -> Self {
        Self { name, ..Self::default() }
    }

    fn to_phase(&self) -> Phase {
        Phase {
            name: self.name.to_owned(),
            completed_operations: self.completed_operations,
            seconds: self.elapsed.as_secs_f64(),
            per_second: rate_per_second(self.completed_operations, self.elapsed),
            latency_ms: (self.timing.response_count() > 0).then(|| self.timing.latency_percentiles()),
        }
    }
}

/// Runs April of the `shenzhen` scenario day by day, and collects the statistics of each kind of operation.
struct CityMonthSimulation<'a> {
    lending: &'a LendingRun<'a>,
    salaries: PhaseStats,
    loans: PhaseStats,
    purchases: PhaseStats,
    peak_shopping_evening: PhaseStats,
    day_end_stats: Vec<DayEndStats>,
    failover_outage_ms: Option<f64>,
}

/// Runs the `shenzhen` scenario: disburses the first loans in March, then measures April.
pub(super) fn simulate_city_month(
    lending: &LendingRun<'_>,
    expected_state: &mut ExpectedLendingState,
    report: &mut RunReport,
) -> LoadResult<()> {
    lending.simulate_march_disbursements(expected_state, report)?;
    let mut month = CityMonthSimulation {
        lending,
        salaries: PhaseStats::new("salaries"),
        loans: PhaseStats::new("further loans"),
        purchases: PhaseStats::new("purchases"),
        peak_shopping_evening: PhaseStats::new("shopping evening"),
        day_end_stats: Vec::new(),
        failover_outage_ms: None,
    };
    lending.progress.step("days in April", DAYS_IN_APRIL);
    let (meter, started) = (CpuMeter::start(lending.deployment), Instant::now());
    let background_rate =
        (lending.plan.loans / BORROWERS_PER_BACKGROUND_TPS).clamp(1, BACKGROUND_TRANSFERS_PER_SECOND);
    let ((), background) =
        lending.with_background_transfers(background_rate, expected_state, |expected_state| {
            (1..=DAYS_IN_APRIL).try_for_each(|april_day| {
                month.run_day(april_day, expected_state)?;
                lending.progress.done(1);
                Ok(())
            })
        })?;
    let elapsed = started.elapsed();
    (report.cpu_seconds, report.cpu_client_seconds) =
        meter.total_and_client_seconds(lending.deployment, &background);
    expected_state.record_collected_instalments(DAYS_IN_APRIL);
    let usage = lending.deployment.resource_usage();
    (report.rss_bytes, report.rss_peak_bytes) = (usage.resident_bytes, usage.resident_peak_bytes);
    month.add_results_to_report(report, elapsed);
    report.failover_outage_ms = month.failover_outage_ms;
    report.latency_ms = Some(background.timing.latency_percentiles());
    report.rejections_by_status = background.rejections.counts_by_status();
    add_time_series_to_report(report, &background.timing);
    Ok(())
}

impl CityMonthSimulation<'_> {
    fn run_day(&mut self, april_day: u64, expected_state: &mut ExpectedLendingState) -> LoadResult<()> {
        let lending = self.lending;
        let today = DISBURSEMENT_SPREAD_DAYS + april_day;
        let all_borrowers = BorrowerRange::all(&lending.borrowers);
        if april_day == SALARY_DAY {
            self.pay_salaries(
                &lending.build_commands(BorrowerAction::ReceiveSalary, today, all_borrowers),
                expected_state,
            )?;
        }
        self.disburse_daily_loans(april_day, expected_state)?;
        let (stats, shoppers) = if april_day == SHOPPING_DAY {
            (&mut self.peak_shopping_evening, all_borrowers)
        } else {
            let first = april_day % DAILY_SHOPPER_ONE_IN;
            let count = (lending.plan.loans + DAILY_SHOPPER_ONE_IN - 1 - first) / DAILY_SHOPPER_ONE_IN;
            (&mut self.purchases, BorrowerRange { first, step: DAILY_SHOPPER_ONE_IN, count })
        };
        send_and_record_phase(
            lending,
            &lending.build_commands(BorrowerAction::Shop, today, shoppers),
            expected_state,
            stats,
        )?;
        self.day_end_stats.push(lending.close_days_through(today)?);
        Ok(())
    }

    /// Disburses additional loans to the next borrowers, in round-robin order.
    fn disburse_daily_loans(
        &mut self,
        april_day: u64,
        expected_state: &mut ExpectedLendingState,
    ) -> LoadResult<()> {
        let lending = self.lending;
        let borrower_count = lending.plan.loans;
        let loans_per_day = borrower_count * LOANS_PER_DAY / SHENZHEN_MIGRANT_POPULATION;
        let (mut from, until) = ((april_day - 1) * loans_per_day, april_day * loans_per_day);
        while from < until {
            let (round, first) = (from / borrower_count, from % borrower_count);
            let count = (borrower_count - first).min(until - from);
            let action = BorrowerAction::Disburse { earlier_loan_count: round + 1 };
            let orders = lending.build_commands(
                action,
                DISBURSEMENT_SPREAD_DAYS + april_day,
                BorrowerRange { first, step: 1, count },
            );
            send_and_record_phase(lending, &orders, expected_state, &mut self.loans)?;
            from += count;
        }
        Ok(())
    }

    /// Pays salaries. On a multi-node cluster, kills the leader halfway through.
    fn pay_salaries(
        &mut self,
        orders: &BorrowerCommands,
        expected_state: &mut ExpectedLendingState,
    ) -> LoadResult<()> {
        let lending = self.lending;
        let Deployment::LocalNodes { processes, cluster, .. } = lending.deployment else {
            return send_and_record_phase(lending, orders, expected_state, &mut self.salaries);
        };
        let (gap_tracker, halfway) = ResponseGapTracker::new(orders.range.count / 2, &crate::NoProgress);
        let gap_tracker = &gap_tracker;
        let result = std::thread::scope(|scope| {
            let killer = scope.spawn(move || {
                // A receive error means that the load ended before the halfway point.
                halfway.recv().map_err(|_| {
                    LoadError::ChildProcess("salary payments ended before the leader was killed".to_owned())
                })?;
                let mut processes = processes.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                let index = kill::kill_leader(&mut processes, cluster, gap_tracker)?;
                Ok::<(), LoadError>(processes.start_node(index)?)
            });
            let result = lending.send_and_record_commands(orders, expected_state, gap_tracker);
            gap_tracker.signal_halfway();
            killer.join().map_err(|_| {
                LoadError::ChildProcess("the thread that kills the leader panicked".to_owned())
            })??;
            result
        })?;
        self.failover_outage_ms = Some(gap_tracker.longest_gap_ms());
        add_to_phase_stats(&mut self.salaries, &result);
        Ok(())
    }

    fn add_results_to_report(&self, report: &mut RunReport, elapsed: Duration) {
        summarize_day_ends(report, &self.day_end_stats);
        let all_stats = [&self.salaries, &self.loans, &self.purchases, &self.peak_shopping_evening];
        report.phases = all_stats.iter().map(|stats| stats.to_phase()).collect();
        let day_end_time: Duration = self.day_end_stats.iter().map(|day| day.elapsed).sum();
        report.phases.push(Phase {
            name: "day-ends".to_owned(),
            completed_operations: report.measured_transfers,
            seconds: day_end_time.as_secs_f64(),
            per_second: rate_per_second(report.measured_transfers, day_end_time),
            latency_ms: None,
        });
        report.measured_transfers = report.phases.iter().map(|phase| phase.completed_operations).sum();
        report.elapsed_seconds = elapsed.as_secs_f64();
        report.transfers_per_second = rate_per_second(report.measured_transfers, elapsed);
    }
}

fn send_and_record_phase(
    lending: &LendingRun<'_>,
    orders: &BorrowerCommands,
    expected_state: &mut ExpectedLendingState,
    stats: &mut PhaseStats,
) -> LoadResult<()> {
    add_to_phase_stats(stats, &lending.send_and_record_commands(orders, expected_state, &crate::NoProgress)?);
    Ok(())
}

fn add_to_phase_stats(stats: &mut PhaseStats, result: &crate::drive::DriveResult) {
    stats.timing.append(&result.timing, stats.elapsed);
    stats.completed_operations += result.created_transfer_count;
    stats.elapsed += result.elapsed;
}
