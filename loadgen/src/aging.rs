//! `fen bench aging`: memory, throughput and restart time of a microloan bank, year after year.
//!
//! The bank disburses the same number of loans every day and collects their instalments at day-end, so its open
//! portfolio is constant from the second year on while closed loans accumulate. The same years run twice on an
//! embedded, durable ledger:
//!
//! 1. Without a restart, which would hide growth, to measure memory, throughput, CPU and disk.
//! 2. With restarts at the end of each year, which are timed, and after which the portfolio is counted.
//!
//! The machine's speed can drift during a run by more than aging changes the ledger's speed. The first ledger
//! therefore runs one extra year, alternating with a new ledger that is in its second year. Then the two are
//! restarted alternately.
//!
//! **Invariant.** A report is verified only if every operation was accepted, all ledgers pass their audit, the first two have
//! the same portfolio, and the first loan is still known.

mod bank;
mod report;

pub use report::{AgingReport, AgingYear};

use crate::ProgressObserver;
use crate::error::{LoadError, LoadResult};
use crate::machine::Machine;
use crate::measure::{disk_bytes, process_cpu, ratio_or_zero, read_resident_memory, to_f64};
use crate::run_dir::RunDir;
use crate::workload::IdScheme;
use bank::{AgingBank, DAYS_PER_YEAR};
use fen_ledger::{Ledger, Options};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Memory is the mean of samples over this many days at the end of a year, which span several checkpoints.
const MEMORY_SAMPLE_DAYS: u64 = 60;

/// The number of restarts timed at the end of each year. Their median is reported, because a single restart
/// time varies by a third.
const RESTART_SAMPLES_PER_YEAR: usize = 5;

/// The number of times that the aged ledger and the new one are each restarted, alternately, to compare their
/// restart times.
const RESTART_COMPARISON_ROUNDS: usize = 15;

/// The business days that the aged or the new ledger runs before the throughput comparison switches to the
/// other. They span two checkpoints, so that little of one ledger's background work is timed with the other.
const DAYS_PER_COMPARISON_ROUND: u64 = 30;

/// The parameters of `fen bench aging`, which simulates years of a microloan bank.
#[derive(clap::Args, Debug)]
pub struct AgingPlan {
    /// How many years.
    #[arg(long, default_value_t = 5)]
    years: u32,
    /// How many borrowers, each with an account and a loan.
    #[arg(long, default_value_t = if cfg!(debug_assertions) { 2_000 } else { 200_000 })]
    loans: u64,
    /// Transfer ids: rising with time, or random.
    #[arg(long, value_enum, default_value = "time")]
    ids: IdScheme,
    /// Keep the ledger in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

impl AgingPlan {
    /// Opens a ledger that checkpoints about every two weeks of business, or at the default threshold if that
    /// is sooner. Otherwise a small bank would go years without a checkpoint, and never evict a closed loan
    /// from memory.
    fn open_ledger(&self, directory: &Path) -> LoadResult<Ledger> {
        let defaults = Options::default();
        let checkpoint_bytes = (self.loans * 200).clamp(256 << 10, defaults.checkpoint_bytes);
        Ok(Ledger::open_with(directory, &Options { checkpoint_bytes, ..defaults })?)
    }
}

/// Simulates the plan's years, with and without restarts, and returns each year's measurements.
///
/// # Errors
/// Returns an error if a parameter is out of range or a ledger fails. Verification failures are listed in the
/// report instead.
pub fn run_aging_benchmark(plan: &AgingPlan, progress: &dyn ProgressObserver) -> LoadResult<AgingReport> {
    fen_ledger::allow_future_days();
    if !(1..=50).contains(&plan.years) || !(200..=100_000_000).contains(&plan.loans) {
        return Err(LoadError::InvalidParameter(
            "--years must be 1 to 50, and --loans 200 to 100000000".to_owned(),
        ));
    }
    let directory = RunDir::open(plan.data.as_deref())?;
    let mut report = AgingReport {
        commit: crate::commit().to_owned(),
        machine: Machine::detect(directory.path()),
        borrowers: plan.loans,
        ..AgingReport::default()
    };
    let days = u64::from(plan.years) * DAYS_PER_YEAR;
    progress.step("business days without a restart", days);
    let (mut bank, path) = (AgingBank::new(plan), directory.path().join("continuous"));
    let ledger = plan.open_ledger(&path)?;
    bank.open_accounts(&ledger)?;
    report.resident_bytes_without_loans = read_resident_memory().current;
    for year in 1..=plan.years {
        report.years.push(AgingYear { year, ..measure_year(&mut bank, &ledger, &path, progress)? });
    }
    let portfolio = ledger.portfolio()?;
    let young_path = (plan.years > 2).then(|| directory.path().join("young"));
    if let Some(young_path) = &young_path {
        report.paired_throughput_ratio =
            Some(compare_old_and_new_throughput(plan, &mut bank, &ledger, young_path, progress)?);
    }
    bank.verify_ledger(&ledger)?;
    report.problems = bank.problems;
    drop(ledger);
    if let Some(young_path) = &young_path {
        report.paired_restart_ratio = Some(compare_restart_times(plan, &path, young_path)?);
    }

    progress.step("business days with a restart each year", days);
    let (mut bank, path) = (AgingBank::new(plan), directory.path().join("restarted"));
    let mut ledger = plan.open_ledger(&path)?;
    bank.open_accounts(&ledger)?;
    for year in &mut report.years {
        for _ in 0..DAYS_PER_YEAR {
            bank.run_day(&ledger)?;
            progress.done(1);
        }
        let mut restarts = Vec::new();
        for _ in 0..RESTART_SAMPLES_PER_YEAR {
            drop(ledger);
            let started = Instant::now();
            ledger = plan.open_ledger(&path)?;
            ledger.business_date()?;
            restarts.push(started.elapsed());
        }
        restarts.sort_unstable();
        year.restart_ms = restarts[RESTART_SAMPLES_PER_YEAR / 2].as_secs_f64() * 1e3;
        for product in ledger.portfolio()?.products {
            year.open_loans += product.open.loans;
            year.closed_loans += product.closed + product.given_up.loans;
        }
    }
    if bank.verify_ledger(&ledger)? != portfolio {
        bank.problems.push("the portfolios with and without restarts differ".to_owned());
    }
    report.problems.extend(bank.problems);
    report.verified = report.problems.is_empty();
    if !report.verified {
        report.years.clear();
        (report.paired_throughput_ratio, report.paired_restart_ratio) = (None, None);
    }
    Ok(report)
}

/// Alternates between the aged bank's next year and a new bank's second year. Returns the aged bank's
/// throughput divided by the new one's.
fn compare_old_and_new_throughput(
    plan: &AgingPlan,
    old_bank: &mut AgingBank,
    old_ledger: &Ledger,
    path: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<f64> {
    let turns = DAYS_PER_YEAR / DAYS_PER_COMPARISON_ROUND;
    progress.step(
        "business days, alternating between the aged ledger and a new one",
        DAYS_PER_YEAR + 2 * turns * DAYS_PER_COMPARISON_ROUND,
    );
    let run_days = |bank: &mut AgingBank, ledger: &Ledger, days: u64| -> LoadResult<(u64, Duration)> {
        let started = Instant::now();
        let operations = (0..days).map(|_| bank.run_day(ledger)).sum::<LoadResult<u64>>()?;
        progress.done(days);
        Ok((operations, started.elapsed()))
    };
    let (mut new_bank, new_ledger) = (AgingBank::new(plan), plan.open_ledger(path)?);
    new_bank.open_accounts(&new_ledger)?;
    run_days(&mut new_bank, &new_ledger, DAYS_PER_YEAR)?;
    let mut totals = [(0, Duration::ZERO); 2];
    for _ in 0..turns {
        let turn = [
            run_days(old_bank, old_ledger, DAYS_PER_COMPARISON_ROUND)?,
            run_days(&mut new_bank, &new_ledger, DAYS_PER_COMPARISON_ROUND)?,
        ];
        for (total, (operations, time)) in totals.iter_mut().zip(turn) {
            *total = (total.0 + operations, total.1 + time);
        }
    }
    new_bank.verify_ledger(&new_ledger)?;
    old_bank.problems.append(&mut new_bank.problems);
    let [old, new] = totals.map(|(operations, time)| ratio_or_zero(to_f64(operations), time.as_secs_f64()));
    Ok(ratio_or_zero(old, new))
}

/// Reopens the aged and the new ledger alternately. Returns the median ratio, aged to new, of the time to the
/// first response.
fn compare_restart_times(plan: &AgingPlan, old_path: &Path, new_path: &Path) -> LoadResult<f64> {
    let restart_seconds = |path: &Path| -> LoadResult<f64> {
        let started = Instant::now();
        let ledger = plan.open_ledger(path)?;
        ledger.business_date()?;
        Ok(started.elapsed().as_secs_f64())
    };
    let ratio = |_| Ok(ratio_or_zero(restart_seconds(old_path)?, restart_seconds(new_path)?));
    let mut ratios = (0..RESTART_COMPARISON_ROUNDS).map(ratio).collect::<LoadResult<Vec<f64>>>()?;
    ratios.sort_by(f64::total_cmp);
    Ok(ratios[RESTART_COMPARISON_ROUNDS / 2])
}

fn measure_year(
    bank: &mut AgingBank,
    ledger: &Ledger,
    path: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<AgingYear> {
    let (started, cpu, disbursed) = (Instant::now(), process_cpu(), bank.disbursed_loans);
    let (mut operations, mut resident_sum) = (0, 0);
    for day in 0..DAYS_PER_YEAR {
        operations += bank.run_day(ledger)?;
        if day >= DAYS_PER_YEAR - MEMORY_SAMPLE_DAYS {
            resident_sum += read_resident_memory().current;
        }
        progress.done(1);
    }
    Ok(AgingYear {
        disbursed_loans: bank.disbursed_loans - disbursed,
        resident_bytes: resident_sum / MEMORY_SAMPLE_DAYS,
        loan_operations_per_second: ratio_or_zero(to_f64(operations), started.elapsed().as_secs_f64()),
        cpu_seconds: process_cpu().saturating_sub(cpu).as_secs_f64(),
        loans_evicted_from_memory: ledger.retired_loan_count()?,
        // The log is reused, so it does not grow with history.
        disk_bytes: disk_bytes(path).saturating_sub(disk_bytes(&path.join("log"))),
        ..AgingYear::default()
    })
}
