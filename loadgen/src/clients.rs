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
use crate::rejections::RejectionsByBatch;
use crate::target::ClusterTarget;
use crate::timing::{ResponseTimings, TimingSnapshot};
use crate::workload::Workload;
use crate::{NoProgress, ProgressObserver};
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

/// The cluster to connect to and the share of the load to send, which a client process reads from standard input.
#[derive(Serialize, Deserialize, Debug)]
pub struct ClientTask {
    /// The addresses of some of the cluster's nodes.
    pub addresses: Vec<String>,
    /// The directory that holds the client's certificates.
    pub certificates: Option<PathBuf>,
    workload: Workload,
    clients: u32,
    dedicated_connection_count: u32,
    #[serde(rename = "under_way")]
    in_flight_per_client: u32,
    #[serde(rename = "sent")]
    batch_range: SentBatches,
    #[serde(rename = "rate")]
    commands_per_second: Option<u64>,
    seconds_max: Option<Duration>,
    #[serde(rename = "reads")]
    sends_read_requests: bool,
}

/// The batches, rejections and timings that a client process reports to its supervisor when it finishes.
#[derive(Serialize, Deserialize)]
struct ClientReport {
    #[serde(rename = "sent")]
    sent_batches: Vec<SentBatches>,
    #[serde(rename = "created")]
    created_transfer_count: u64,
    #[serde(rename = "taken")]
    elapsed: Duration,
    client_cpu: Duration,
    #[serde(rename = "refused")]
    rejections_by_batch: Vec<(u64, Vec<(u32, String)>)>,
    timing: TimingSnapshot,
    #[serde(rename = "reads")]
    read_timing: TimingSnapshot,
}

/// One line of a client process's output.
#[derive(Serialize, Deserialize)]
enum ClientMessage {
    /// The number of transfers created since the previous progress message.
    #[serde(rename = "Done")]
    Progress(u64),
    /// The process's complete results, sent as its last line.
    #[serde(rename = "All")]
    FinalReport(Box<ClientReport>),
}

impl ClientReport {
    fn from_drive_result(driven: &DriveResult) -> Self {
        Self {
            sent_batches: driven.sent_batches.clone(),
            created_transfer_count: driven.created_transfer_count,
            elapsed: driven.elapsed,
            client_cpu: crate::measure::process_cpu(),
            rejections_by_batch: driven
                .rejections
                .rejections_by_batch()
                .map(|(batch, rejected)| {
                    (batch, rejected.iter().map(|(index, status)| (*index, (*status).to_owned())).collect())
                })
                .collect(),
            timing: driven.timing.snapshot(),
            read_timing: driven.read_timing.snapshot(),
        }
    }

    fn into_drive_result(self) -> LoadResult<DriveResult> {
        let mut rejections = RejectionsByBatch::default();
        for (batch, rejected) in self.rejections_by_batch {
            let parse_status = |(index, name): (u32, String)| {
                let status = CreateTransferStatus::from_name(&name);
                status.map(|status| (index, status.name()))
            };
            let rejected: Option<Vec<_>> = rejected.into_iter().map(parse_status).collect();
            rejections.record_batch(batch, rejected.ok_or_else(|| client_process_error("unknown status"))?);
        }
        Ok(DriveResult {
            rejections,
            timing: ResponseTimings::from_snapshot(&self.timing),
            read_timing: ResponseTimings::from_snapshot(&self.read_timing),
            elapsed: self.elapsed,
            sent_batches: self.sent_batches,
            created_transfer_count: self.created_transfer_count,
            client_cpu: self.client_cpu,
        })
    }
}

fn client_process_error(message: &str) -> LoadError {
    LoadError::ChildProcess(format!("client process failed: {message}"))
}

/// Splits a load across `plan.client_processes` child processes of `program`, each with `load.clients`
/// clients, and merges their results.
///
/// # Errors
/// Returns an error if the ledger is in-process, or if a client process fails to start or to finish.
pub fn drive_with_client_processes(
    program: &Path,
    site: &Deployment,
    plan: &BenchmarkPlan,
    load: &LoadConfig<'_>,
    watch: &dyn ProgressObserver,
) -> LoadResult<DriveResult> {
    let Some((addresses, certificates)) = site.connection_details() else {
        return Err(LoadError::InvalidParameter(
            "client processes require a cluster: use --replicas 3".to_owned(),
        ));
    };
    let count = u64::from(plan.client_processes);
    let task = |index: u64| ClientTask {
        addresses: addresses.clone(),
        certificates: certificates.map(Path::to_path_buf),
        workload: plan.workload(),
        dedicated_connection_count: plan.dedicated_connection_count(),
        clients: load.clients,
        in_flight_per_client: load.in_flight,
        batch_range: SentBatches {
            first: load.first_command_number + index,
            end: load.end_command_number,
            stride: count,
        },
        commands_per_second: load.commands_per_second.map(|rate| rate.div_ceil(count)),
        seconds_max: load.duration_max,
        sends_read_requests: load.sends_read_requests,
    };
    let started = Instant::now();
    let mut merged = DriveResult::default();
    std::thread::scope(|scope| {
        let processes: Vec<_> = (0..count)
            .map(|index| {
                let task = task(index);
                scope.spawn(move || {
                    ClientProcess::start(program, &task)?.read_report(watch)?.into_drive_result()
                })
            })
            .collect();
        for process in processes {
            merged
                .merge(process.join().map_err(|_| client_process_error("its supervising thread panicked"))??);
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
        let error = |error: std::io::Error| {
            LoadError::ChildProcess(format!("cannot start a client process: {error}"))
        };
        let mut command = Command::new(program);
        command.args(["bench", "transfers", "--part", "client"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(error)?;
        let line = serde_json::to_string(task).map_err(|error| client_process_error(&error.to_string()))?;
        let input = child.stdin.take();
        let process = Self { child };
        let mut input = input.ok_or_else(|| client_process_error("no standard input"))?;
        writeln!(input, "{line}").map_err(error)?;
        Ok(process)
    }

    fn read_report(mut self, watch: &dyn ProgressObserver) -> LoadResult<ClientReport> {
        let output = self.child.stdout.take().ok_or_else(|| client_process_error("no standard output"))?;
        for line in BufReader::new(output).lines() {
            let line = line.map_err(|error| client_process_error(&error.to_string()))?;
            match serde_json::from_str(&line).map_err(|_| client_process_error(&line))? {
                ClientMessage::Progress(count) => watch.done(count),
                ClientMessage::FinalReport(report) => return Ok(*report),
            }
        }
        Err(client_process_error("exited without a final report"))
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

impl ProgressObserver for ProgressReporter {
    fn step(&self, _name: &'static str, _total: u64) {}

    fn done(&self, count: u64) {
        let mut progress = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        progress.0 += count;
        if progress.1.elapsed() > PROGRESS_INTERVAL {
            // If the reader is gone, this process is about to be killed.
            let _ignored = write_message(&ClientMessage::Progress(progress.0));
            *progress = (0, Instant::now());
        }
    }
}

fn write_message(message: &ClientMessage) -> LoadResult<()> {
    let line = serde_json::to_string(message).map_err(|error| client_process_error(&error.to_string()))?;
    writeln!(std::io::stdout(), "{line}").map_err(|error| client_process_error(&error.to_string()))
}

/// Runs as a client process: reads the task, executes it and writes the results.
///
/// # Errors
/// Returns an error if the task cannot be read or the cluster does not respond.
pub fn run_client_process(client: &dyn Fn(&ClientTask) -> LoadResult<Client>) -> LoadResult<()> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).map_err(|error| client_process_error(&error.to_string()))?;
    let task: ClientTask = serde_json::from_str(&line)
        .map_err(|error| client_process_error(&format!("invalid task: {error}")))?;
    let cluster =
        ClusterTarget::connect_with_dedicated_connections(task.dedicated_connection_count, &|| {
            client(&task)
        })?;
    let load = LoadConfig {
        command_stream: &task.workload,
        clients: task.clients,
        in_flight: task.in_flight_per_client,
        first_command_number: task.batch_range.first,
        end_command_number: task.batch_range.end,
        stride: task.batch_range.stride,
        commands_per_second: task.commands_per_second,
        duration_max: task.seconds_max,
        stop_flag: None,
        sends_read_requests: task.sends_read_requests,
    };
    let load_result = if task.batch_range.first < task.batch_range.end {
        drive::drive_load(&cluster, &load, &ProgressReporter(Mutex::new((0, Instant::now()))))?
    } else {
        drive::drive_load(
            &cluster,
            &LoadConfig { end_command_number: task.batch_range.first, ..load },
            &NoProgress,
        )?
    };
    write_message(&ClientMessage::FinalReport(Box::new(ClientReport::from_drive_result(&load_result))))
}
