//! Kills a process under load and reopens its ledger in another.
//!
//! Three processes take part. A supervisor starts a load process, which opens the accounts, sends batches and
//! prints the number of each acknowledged batch until it is killed with SIGKILL. A third process opens the
//! directory and reports when it has served its first query. The supervisor then opens the ledger itself.
//! Every batch whose number came through the pipe must exist; a batch that was in flight must exist either
//! completely or not at all.

use super::{BenchmarkPlan, measure_disk_usage};
use crate::check::ExpectedLedger;
use crate::child::{ChildProcess, read_task};
use crate::drive::{LoadConfig, drive_load, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::measure::read_resident_memory;
use crate::rejections::RejectionsByBatch;
use crate::report::{RunReport, rate_per_second};
use crate::run_dir::RunDir;
use crate::{NoProgress, ProgressObserver};
use fen_ledger::Ledger;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const SETUP_DESCRIPTION: &str = "client and ledger in one process, which is killed with SIGKILL; a new process reopens the data directory";

/// The role of a child process in the restart scenario.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum RestartRole {
    /// Sends batches until it is killed.
    SendLoad,
    /// Reopens the killed process's data directory and serves one query.
    Reopen,
}

#[derive(Serialize, Deserialize)]
struct RestartTask {
    role: RestartRole,
    plan: BenchmarkPlan,
    data_dir: PathBuf,
}

/// Runs as a child process of the restart scenario: sends load until it is killed, or reopens the ledger.
///
/// # Errors
/// Returns an error if the task cannot be read or the ledger fails.
pub fn run_child_process() -> LoadResult<()> {
    let RestartTask { role, plan, data_dir } = read_task()?;
    match role {
        RestartRole::SendLoad => send_batches_until_killed(&plan, &data_dir),
        RestartRole::Reopen => reopen_and_report(&plan, &data_dir),
    }
}

/// Writes the numbers of acknowledged batches to standard output.
struct StdoutAckWriter;

impl ProgressObserver for StdoutAckWriter {
    /// If the pipe has no reader, the batch is simply not counted as acknowledged.
    fn batch_completed(&self, batch: u64) {
        let _ignored = writeln!(std::io::stdout(), "{batch}");
    }
}

/// Sends batches, stopping at twice the requested amount in case the process is never killed.
fn send_batches_until_killed(plan: &BenchmarkPlan, data_dir: &Path) -> LoadResult<()> {
    let ledger = Ledger::open(data_dir)?;
    open_accounts(&ledger, &plan.workload(), &NoProgress)?;
    let workload = plan.workload();
    let load =
        LoadConfig { commands_per_second: None, ..plan.load(&workload, 0..plan.batch_count() * 2 + 64) };
    drive_load(&ledger, &load, &StdoutAckWriter).map(|_| ())
}

fn reopen_and_report(plan: &BenchmarkPlan, data_dir: &Path) -> LoadResult<()> {
    let ledger = Ledger::open(data_dir)?;
    let found = ledger.lookup_accounts(&[plan.workload().account_id(0)])?;
    let recovery = ledger.recovery();
    let account = if found[0].is_some() { "found" } else { "missing" };
    let line = format!("ready {account} {} {}", recovery.replayed_entries, read_resident_memory().current);
    writeln!(std::io::stdout(), "{line}")
        .map_err(|error| LoadError::ChildProcess(format!("cannot write to the supervisor process: {error}")))
}

/// The batches that the load process reported as acknowledged before it was killed.
struct AcknowledgedBatches {
    batches: BTreeSet<u64>,
    /// Time from the first acknowledgement to the kill.
    elapsed: Duration,
    /// The number of transfers acknowledged during `elapsed`.
    acknowledged_transfers: u64,
}

/// Runs the load until enough batches are acknowledged, kills it, and reads its remaining output.
fn run_load_then_kill(
    plan: &BenchmarkPlan,
    mut process: ChildProcess,
    progress: &dyn ProgressObserver,
) -> LoadResult<AcknowledgedBatches> {
    let mut batches = BTreeSet::new();
    let mut first = None;
    progress.step("load", plan.transfers);
    let target_batches = usize::try_from(plan.batch_count()).unwrap_or(usize::MAX);
    while batches.len() < target_batches {
        let Some(line) = process.read_line()? else {
            return Err(LoadError::ChildProcess("the load ended before the kill".to_owned()));
        };
        first.get_or_insert_with(Instant::now);
        batches.extend(line.parse::<u64>());
        progress.done(u64::from(plan.batch_size));
    }
    let elapsed = first.map_or(Duration::ZERO, |first| first.elapsed());
    let acknowledged_transfers = (plan.batch_count() - 1) * u64::from(plan.batch_size);
    process.kill();
    while let Some(line) = process.read_line()? {
        batches.extend(line.parse::<u64>());
    }
    Ok(AcknowledgedBatches { batches, elapsed, acknowledged_transfers })
}

/// Runs the restart scenario on an embedded ledger: kills it under load, times its reopening and verifies it.
///
/// # Errors
/// Returns an error if the data directory, a process or the ledger fails. Acknowledged batches that are
/// missing are listed in the report instead.
pub(super) fn run_restart_scenario(
    plan: &BenchmarkPlan,
    program: &Path,
    progress: &dyn ProgressObserver,
) -> LoadResult<RunReport> {
    let data_dir = RunDir::open(plan.data_dir.as_deref())?;
    let mut report = plan.initial_report(data_dir.path());
    SETUP_DESCRIPTION.clone_into(&mut report.setup_description);
    let start = |role| {
        let task = RestartTask { role, plan: plan.clone(), data_dir: data_dir.path().to_owned() };
        ChildProcess::start(program, "restart-process", &task)
    };
    let acknowledged = run_load_then_kill(plan, start(RestartRole::SendLoad)?, progress)?;
    report.measured_transfers =
        u64::try_from(acknowledged.batches.len()).unwrap_or(0) * u64::from(plan.batch_size);
    report.elapsed_seconds = acknowledged.elapsed.as_secs_f64();

    progress.step("restart", 1);
    let started = Instant::now();
    let mut reopened = start(RestartRole::Reopen)?;
    let line = reopened.read_line()?.unwrap_or_default();
    report.startup_ms = Some(started.elapsed().as_secs_f64() * 1_000.0);
    reopened.wait();
    let fields: Vec<&str> = line.split(' ').collect();
    let ["ready", "found", replayed, resident] = fields[..] else {
        return Err(LoadError::ChildProcess(format!("the ledger did not reopen: {line}")));
    };
    report.replayed_entries = replayed.parse().ok();
    report.rss_bytes = resident.parse().unwrap_or(0);
    report.rss_peak_bytes = report.rss_bytes;

    progress.step("check", 1);
    let ledger = Ledger::open(data_dir.path())?;
    let expected = build_expected_state(plan, &acknowledged.batches, &ledger)?;
    report.verification_errors = expected.find_mismatches(&ledger)?;
    report.verified = report.verification_errors.is_empty();
    let rate = rate_per_second(acknowledged.acknowledged_transfers, acknowledged.elapsed);
    report.transfers_per_second = rate.filter(|_| report.verified);
    drop(ledger);
    measure_disk_usage(&mut report, data_dir.path(), expected.expected_transfer_count());
    Ok(report)
}

/// Returns the expected state: every acknowledged batch, plus the in-flight batches that were committed.
fn build_expected_state(
    plan: &BenchmarkPlan,
    acknowledged: &BTreeSet<u64>,
    ledger: &Ledger,
) -> LoadResult<ExpectedLedger> {
    let workload = plan.workload();
    let (mut expected, rejections) = (ExpectedLedger::new(workload), RejectionsByBatch::default());
    let in_flight_max = u64::from(plan.clients) * u64::from(plan.in_flight + 1);
    let end = acknowledged.last().map_or(0, |last| last + 1) + in_flight_max;
    for batch in 0..end {
        let is_committed = acknowledged.contains(&batch)
            || ledger.lookup_transfers(&[workload.first_transfer_id(batch)])?[0].is_some();
        if is_committed {
            expected.add_batch(batch, &rejections);
        }
    }
    Ok(expected)
}
