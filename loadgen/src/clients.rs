//! Splits one load across several client processes of this program.
//!
//! Each process reads its task from standard input as one line of JSON. It connects to the cluster itself,
//! sends every nth batch of the shared workload, reports progress periodically and finally reports its
//! results. The supervising process merges the results, so that one check covers them all.
//!
//! **Invariants.** No batch number is sent by two processes. A process ends when its supervisor drops it.

use crate::deployment::Deployment;
use crate::drive::{self, DriveResult, LoadConfig, SentBatches};
use crate::error::{LoadError, LoadResult};
use crate::plan::BenchmarkPlan;
use crate::rejections::RejectionCounts;
use crate::target::ClusterTarget;
use crate::timing::{ResponseTimings, TimingSnapshot};
use crate::workload::Workload;
use crate::{NoProgress, ProgressWatch};
use fen_api::Client;
use fen_ledger::CreateTransferStatus;
use serde::{Deserialize, Serialize};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The interval at which a process reports progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// The task of a client process.
#[derive(Serialize, Deserialize, Debug)]
pub struct ClientTask {
    /// The addresses of some of the cluster's nodes.
    pub addresses: Vec<String>,
    /// The directory that holds the client's certificates.
    pub certificates: Option<PathBuf>,
    workload: Workload,
    clients: u32,
    reserved_connections: u32,
    under_way: u32,
    sent: SentBatches,
    rate: Option<u64>,
    seconds_max: Option<Duration>,
    reads: bool,
}

/// The results of a client process.
#[derive(Serialize, Deserialize)]
struct ClientReport {
    sent: Vec<SentBatches>,
    created: u64,
    taken: Duration,
    client_cpu: Duration,
    refused: Vec<(u64, Vec<(u32, String)>)>,
    timing: TimingSnapshot,
    reads: TimingSnapshot,
}

/// One line of a client process's output.
#[derive(Serialize, Deserialize)]
enum ClientMessage {
    /// This many more events have completed.
    Done(u64),
    /// The final report.
    All(Box<ClientReport>),
}

impl ClientReport {
    fn from_drive_result(driven: &DriveResult) -> Self {
        Self {
            sent: driven.sent.clone(),
            created: driven.created,
            taken: driven.elapsed,
            client_cpu: crate::measure::process_cpu(),
            refused: driven
                .outcomes
                .rejections_by_batch()
                .map(|(batch, rejected)| {
                    (batch, rejected.iter().map(|(index, status)| (*index, (*status).to_owned())).collect())
                })
                .collect(),
            timing: driven.timing.snapshot(),
            reads: driven.reads.snapshot(),
        }
    }

    fn into_load_result(self) -> LoadResult<DriveResult> {
        let mut rejections = RejectionCounts::default();
        for (batch, rejected) in self.refused {
            let parse_status = |(index, name): (u32, String)| {
                let status = CreateTransferStatus::from_name(&name);
                status.map(|status| (index, status.name()))
            };
            let rejected: Option<Vec<_>> = rejected.into_iter().map(parse_status).collect();
            rejections.record_batch(batch, rejected.ok_or_else(|| client_error("unknown status"))?);
        }
        Ok(DriveResult {
            outcomes: rejections,
            timing: ResponseTimings::from_snapshot(&self.timing),
            reads: ResponseTimings::from_snapshot(&self.reads),
            elapsed: self.taken,
            sent: self.sent,
            created: self.created,
            client_cpu: self.client_cpu,
        })
    }
}

fn client_error(message: &str) -> LoadError {
    LoadError::Process(format!("client process failed: {message}"))
}

/// Drives a load with the plan's number of processes of `program`, each running the load's number of threads.
///
/// # Errors
/// Returns an error if the ledger is in-process, or if a client process fails to start or to finish.
pub fn drive_with_processes(
    program: &Path,
    site: &Deployment,
    plan: &BenchmarkPlan,
    load: &LoadConfig<'_>,
    watch: &dyn ProgressWatch,
) -> LoadResult<DriveResult> {
    let Some((addresses, certificates)) = site.connection_details() else {
        return Err(LoadError::Parameter("client processes require a cluster: use --replicas 3".to_owned()));
    };
    let count = u64::from(plan.processes);
    let task = |index: u64| ClientTask {
        addresses: addresses.clone(),
        certificates: certificates.map(Path::to_path_buf),
        workload: plan.workload(),
        reserved_connections: plan.reserved_connections(),
        clients: load.clients,
        under_way: load.in_flight,
        sent: SentBatches { first: load.first + index, end: load.end, stride: count },
        rate: load.rate.map(|rate| rate.div_ceil(count)),
        seconds_max: load.duration_max,
        reads: load.reads,
    };
    let started = Instant::now();
    let mut merged = DriveResult::default();
    std::thread::scope(|scope| {
        let processes: Vec<_> = (0..count)
            .map(|index| {
                let task = task(index);
                scope.spawn(move || {
                    ClientProcess::start(program, &task)?.read_report(watch)?.into_load_result()
                })
            })
            .collect();
        for process in processes {
            merged.merge(process.join().map_err(|_| client_error("its supervising thread panicked"))??);
        }
        Ok::<(), LoadError>(())
    })?;
    merged.elapsed = started.elapsed();
    Ok(merged)
}

/// A client process that is killed on drop.
struct ClientProcess {
    child: Child,
}

impl ClientProcess {
    fn start(program: &Path, task: &ClientTask) -> LoadResult<Self> {
        let error =
            |error: std::io::Error| LoadError::Process(format!("cannot start a client process: {error}"));
        let mut command = Command::new(program);
        command.args(["bench", "transfers", "--part", "client"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(error)?;
        let line = serde_json::to_string(task).map_err(|error| client_error(&error.to_string()))?;
        let input = child.stdin.take();
        let process = Self { child };
        let mut input = input.ok_or_else(|| client_error("no standard input"))?;
        writeln!(input, "{line}").map_err(error)?;
        Ok(process)
    }

    fn read_report(mut self, watch: &dyn ProgressWatch) -> LoadResult<ClientReport> {
        let output = self.child.stdout.take().ok_or_else(|| client_error("no standard output"))?;
        for line in BufReader::new(output).lines() {
            let line = line.map_err(|error| client_error(&error.to_string()))?;
            match serde_json::from_str(&line).map_err(|_| client_error(&line))? {
                ClientMessage::Done(count) => watch.done(count),
                ClientMessage::All(report) => return Ok(*report),
            }
        }
        Err(client_error("exited without a final report"))
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        // The process may have exited already. Reap it in either case.
        let _killed = self.child.kill();
        let _status = self.child.wait();
    }
}

/// Periodically reports progress on standard output.
struct ProgressReporter(Mutex<(u64, Instant)>);

impl ProgressWatch for ProgressReporter {
    fn step(&self, _name: &'static str, _total: u64) {}

    fn done(&self, count: u64) {
        let mut progress = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        progress.0 += count;
        if progress.1.elapsed() > PROGRESS_INTERVAL {
            // If the reader is gone, this process is about to be killed.
            let _ignored = write_message(&ClientMessage::Done(progress.0));
            *progress = (0, Instant::now());
        }
    }
}

fn write_message(message: &ClientMessage) -> LoadResult<()> {
    let line = serde_json::to_string(message).map_err(|error| client_error(&error.to_string()))?;
    writeln!(std::io::stdout(), "{line}").map_err(|error| client_error(&error.to_string()))
}

/// Runs as a client process: reads the task, executes it and writes the results.
///
/// # Errors
/// Returns an error if the task cannot be read or the cluster does not respond.
pub fn run_client(client: &dyn Fn(&ClientTask) -> LoadResult<Client>) -> LoadResult<()> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).map_err(|error| client_error(&error.to_string()))?;
    let task: ClientTask =
        serde_json::from_str(&line).map_err(|error| client_error(&format!("invalid task: {error}")))?;
    let cluster = ClusterTarget::connect_clients(task.reserved_connections, &|| client(&task))?;
    let load = LoadConfig {
        stream: &task.workload,
        clients: task.clients,
        in_flight: task.under_way,
        first: task.sent.first,
        end: task.sent.end,
        stride: task.sent.stride,
        rate: task.rate,
        duration_max: task.seconds_max,
        stop: None,
        reads: task.reads,
    };
    let load_result = if task.sent.first < task.sent.end {
        drive::drive_load(&cluster, &load, &ProgressReporter(Mutex::new((0, Instant::now()))))?
    } else {
        drive::drive_load(&cluster, &LoadConfig { end: task.sent.first, ..load }, &NoProgress)?
    };
    write_message(&ClientMessage::All(Box::new(ClientReport::from_drive_result(&load_result))))
}
