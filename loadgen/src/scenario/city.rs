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
use super::lending::{DayEndStats, LendingRun, summarize_day_ends};
use super::record_throughput;
use crate::NoProgress;
use crate::deployment::Deployment;
use crate::drive::DriveResult;
use crate::error::LoadResult;
use crate::loans::{BorrowerAction, BorrowerRange, DISBURSEMENT_SPREAD_DAYS};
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
#[derive(Default)]
struct PhaseStats {
    completed_operations: u64,
    elapsed: Duration,
    timing: ResponseTimings,
}

impl PhaseStats {
    fn add(&mut self, result: &DriveResult) {
        self.timing.merge(&result.timing);
        self.completed_operations += result.created_transfer_count;
        self.elapsed += result.elapsed;
    }

    fn to_phase(&self, name: &str) -> Phase {
        Phase {
            name: name.to_owned(),
            completed_operations: self.completed_operations,
            seconds: self.elapsed.as_secs_f64(),
            per_second: rate_per_second(self.completed_operations, self.elapsed),
            latency_ms: (self.timing.response_count() > 0).then(|| self.timing.latency_percentiles()),
        }
    }
}

/// Runs April of the `shenzhen` scenario day by day, and collects the statistics of each kind of operation.
#[derive(Default)]
struct CityMonthSimulation {
    salaries: PhaseStats,
    loans: PhaseStats,
    purchases: PhaseStats,
    peak_shopping_evening: PhaseStats,
    day_end_stats: Vec<DayEndStats>,
    failover_outage_ms: Option<f64>,
}

/// Runs the `shenzhen` scenario: disburses the first loans in March, then measures April.
pub(super) fn simulate_city_month(lending: &mut LendingRun<'_>, report: &mut RunReport) -> LoadResult<()> {
    let run = lending.run;
    lending.simulate_march_disbursements(report)?;
    run.progress.step("days in April", DAYS_IN_APRIL);
    let (mut month, started) = (CityMonthSimulation::default(), Instant::now());
    let background_rate =
        (run.plan.loans / BORROWERS_PER_BACKGROUND_TPS).clamp(1, BACKGROUND_TRANSFERS_PER_SECOND);
    lending.measure_with_background_transfers(background_rate, report, |lending| {
        (1..=DAYS_IN_APRIL).try_for_each(|april_day| month.run_day(lending, april_day))
    })?;
    month.add_results_to_report(report, started.elapsed());
    lending.record_collected_instalments(DAYS_IN_APRIL);
    run.record_memory(report);
    Ok(())
}

impl CityMonthSimulation {
    fn run_day(&mut self, lending: &mut LendingRun<'_>, april_day: u64) -> LoadResult<()> {
        let today = DISBURSEMENT_SPREAD_DAYS + april_day;
        if april_day == SALARY_DAY {
            self.pay_salaries(lending, today)?;
        }
        self.disburse_daily_loans(lending, april_day)?;
        let (stats, shoppers) = if april_day == SHOPPING_DAY {
            (&mut self.peak_shopping_evening, BorrowerRange::all(&lending.borrowers))
        } else {
            let first = april_day % DAILY_SHOPPER_ONE_IN;
            let count = (lending.borrowers.count + DAILY_SHOPPER_ONE_IN - 1 - first) / DAILY_SHOPPER_ONE_IN;
            (&mut self.purchases, BorrowerRange { first, step: DAILY_SHOPPER_ONE_IN, count })
        };
        stats
            .add(&lending.send(&lending.build_commands(BorrowerAction::Shop, today, shoppers), &NoProgress)?);
        self.day_end_stats.push(lending.close_days_through(today)?);
        lending.run.progress.done(1);
        Ok(())
    }

    /// Disburses additional loans to the next borrowers, in round-robin order.
    fn disburse_daily_loans(&mut self, lending: &mut LendingRun<'_>, april_day: u64) -> LoadResult<()> {
        let borrower_count = lending.borrowers.count;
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
            self.loans.add(&lending.send(&orders, &NoProgress)?);
            from += count;
        }
        Ok(())
    }

    /// Pays salaries. On a multi-node cluster, kills the leader halfway through.
    fn pay_salaries(&mut self, lending: &mut LendingRun<'_>, today: u64) -> LoadResult<()> {
        let orders = lending.build_commands(
            BorrowerAction::ReceiveSalary,
            today,
            BorrowerRange::all(&lending.borrowers),
        );
        let Deployment::LocalNodes { processes, cluster, .. } = lending.run.site else {
            self.salaries.add(&lending.send(&orders, &NoProgress)?);
            return Ok(());
        };
        let tracker = ResponseGapTracker::new(orders.range.count / 2, &NoProgress);
        let result = tracker.interrupt_halfway(
            || lending.send(&orders, &tracker),
            || {
                let mut processes = processes.lock();
                let index = kill::kill_leader(&mut processes, cluster, &tracker)?;
                Ok(processes.start_node(index)?)
            },
        )?;
        self.failover_outage_ms = Some(tracker.longest_gap_ms());
        self.salaries.add(&result);
        Ok(())
    }

    fn add_results_to_report(&self, report: &mut RunReport, elapsed: Duration) {
        summarize_day_ends(report, &self.day_end_stats);
        let day_ends = PhaseStats {
            completed_operations: report.measured_transfers,
            elapsed: self.day_end_stats.iter().map(|day| day.elapsed).sum(),
            ..PhaseStats::default()
        };
        report.phases = vec![
            self.salaries.to_phase("salaries"),
            self.loans.to_phase("further loans"),
            self.purchases.to_phase("purchases"),
            self.peak_shopping_evening.to_phase("shopping evening"),
            day_ends.to_phase("day-ends"),
        ];
        let operations = report.phases.iter().map(|phase| phase.completed_operations).sum();
        record_throughput(report, operations, elapsed);
        report.failover_outage_ms = self.failover_outage_ms;
    }
}
