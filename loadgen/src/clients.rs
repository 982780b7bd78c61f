//! Splits one load across several client processes of this program.
//!
//! Each process reads its task from standard input as one line of JSON. It connects to the cluster itself,
//! sends every nth batch of the shared workload, reports progress periodically and finally reports its
//! results. The supervising process merges the results, so that one check covers them all.
//!
//! **Invariants.** No batch number is sent by two processes. A process ends when its supervisor drops it.

use crate::ProgressObserver;
use crate::child::{ChildProcess, read_task};
use crate::deployment::Deployment;
use crate::drive::{self, DriveResult, LoadConfig, SentBatches};
use crate::error::{LoadError, LoadResult};
use crate::plan::BenchmarkPlan;
use crate::target::ClusterTarget;
use crate::workload::Workload;
use fen_api::Client;
use serde::{Deserialize, Serialize};
use std::io::Write as _;
use std::path::{Path, PathBuf};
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
    in_flight_per_client: u32,
    batch_range: SentBatches,
    commands_per_second: Option<u64>,
    seconds_max: Option<Duration>,
    sends_read_requests: bool,
}

/// One line of a client process's output.
#[derive(Serialize, Deserialize)]
enum ClientMessage {
    /// The number of transfers created since the previous progress message.
    Progress(u64),
    /// The process's complete results, sent as its last line.
    FinalReport(Box<DriveResult>),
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
    let mut merged = drive::drive_on_threads(plan.client_processes, |index| {
        supervise_client_process(program, &task(index.into()), watch)
    })?;
    merged.elapsed = started.elapsed();
    Ok(merged)
}

/// Starts a client process, passes on its progress and returns its results.
fn supervise_client_process(
    program: &Path,
    task: &ClientTask,
    watch: &dyn ProgressObserver,
) -> LoadResult<DriveResult> {
    let mut process = ChildProcess::start(program, "client-process", task)?;
    while let Some(line) = process.read_line()? {
        match serde_json::from_str(&line).map_err(|_| client_process_error(&line))? {
            ClientMessage::Progress(count) => watch.done(count),
            ClientMessage::FinalReport(result) => return Ok(*result),
        }
    }
    Err(client_process_error("exited without a final report"))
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
    let task: ClientTask = read_task()?;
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
    let result = drive::drive_load(&cluster, &load, &ProgressReporter(Mutex::new((0, Instant::now()))))?;
    write_message(&ClientMessage::FinalReport(Box::new(DriveResult {
        client_cpu: crate::measure::process_cpu(),
        ..result
    })))
}
