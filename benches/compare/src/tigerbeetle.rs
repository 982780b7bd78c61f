//! Runs the same workloads on TigerBeetle and on Fen, each through its own benchmark command.
//!
//! There is one profile, which is the same on both sides: servers on loopback, even for one replica; random user
//! data and codes; one connection and one request in flight per client; at least the requested duration; and CPU
//! time counted until background work has ended. Both sides are durable before they reply.
//!
//! TigerBeetle's benchmark takes a number of transfers, not a duration, so a run that ends too early is
//! discarded and repeated with more. The binary is built separately, and nothing of it is stored here. Each run
//! has its own data files and stops its replicas by process id.

use crate::MedianAndRange;
use crate::disk;
use crate::error::{CompareResult, Error};
use comfy_table::{CellAlignment, Table, presets};
use fen_loadgen::machine::Machine;
use fen_loadgen::measure::{ProcessUsage, to_f64, wait_for_background_work};
use fen_loadgen::report::RunReport;
use fen_loadgen::run_dir::RunDir;
use fen_loadgen::workload::IdScheme;
use serde::Serialize;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Number of replicas in the replicated workloads.
const REPLICA_COUNT: u16 = 3;

/// The memory that a TigerBeetle replica needs in addition to its grid cache, in MiB.
const REPLICA_BASE_MEMORY_MIB: u64 = 3_072;
/// The smallest and the largest default grid cache, in MiB. The smallest is TigerBeetle's own default.
const GRID_CACHE_RANGE_MIB: (u64, u64) = (1_024, 8_192);
/// Maximum number of attempts to find a number of transfers that keeps TigerBeetle busy for long enough.
const CALIBRATION_ATTEMPTS_MAX: u32 = 5;
/// The interval at which the CPU time of TigerBeetle's replicas is sampled.
const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// A workload that both programs run.
#[derive(Clone, Copy, Debug)]
struct BenchWorkload {
    name: &'static str,
    replicas: u16,
    accounts: u64,
    /// The share of the requested transfers in TigerBeetle's first attempt, per thousand.
    first_attempt_per_mille: u64,
    batch_size: u32,
    clients: u32,
    id_scheme: IdScheme,
    /// Fen's target speed-up.
    target_speedup: f64,
}

const TRANSFERS_PER_BATCH: u32 = 8_189;

const WORKLOADS: [BenchWorkload; 5] = [
    BenchWorkload {
        name: "3 replicas, 2 clients",
        replicas: REPLICA_COUNT,
        clients: 2,
        target_speedup: 8.0,
        ..BASELINE_WORKLOAD
    },
    BASELINE_WORKLOAD,
    BenchWorkload { name: "1 replica, 1 M accounts", accounts: 1_000_000, ..BASELINE_WORKLOAD },
    BenchWorkload {
        name: "1 replica, random ids",
        id_scheme: IdScheme::Random,
        target_speedup: 12.0,
        ..BASELINE_WORKLOAD
    },
    BenchWorkload {
        name: "3 replicas, single transfers of 32 clients",
        replicas: REPLICA_COUNT,
        first_attempt_per_mille: 20,
        batch_size: 1,
        clients: 32,
        target_speedup: 20.0,
        ..BASELINE_WORKLOAD
    },
];

const BASELINE_WORKLOAD: BenchWorkload = BenchWorkload {
    name: "1 replica, 10,000 accounts",
    replicas: 1,
    accounts: 10_000,
    first_attempt_per_mille: 1_000,
    batch_size: TRANSFERS_PER_BATCH,
    clients: 4,
    id_scheme: IdScheme::Time,
    target_speedup: 8.0,
};

/// The measurements of one run on one side.
struct RunMeasurement {
    transfers_per_second: f64,
    p99_ms: f64,
    /// The CPU time of all servers per transfer, in microseconds.
    cpu_us_per_transfer: f64,
}

#[derive(Serialize, Debug)]
struct TigerBeetleComparison {
    #[serde(rename = "work")]
    workload_name: &'static str,
    #[serde(rename = "fen")]
    fen_per_second: MedianAndRange,
    fen_p99_ms: MedianAndRange,
    fen_cpu_us: MedianAndRange,
    #[serde(rename = "tigerbeetle")]
    tigerbeetle_per_second: MedianAndRange,
    tigerbeetle_p99_ms: MedianAndRange,
    tigerbeetle_cpu_us: MedianAndRange,
    tigerbeetle_cache_grid_mib: u64,
    /// Fen's throughput relative to TigerBeetle's, per round.
    #[serde(rename = "ratio")]
    fen_speedup: MedianAndRange,
    #[serde(rename = "aim")]
    target_speedup: f64,
}

/// The options of the comparison.
pub(crate) struct CompareOptions<'a> {
    /// The path of the TigerBeetle binary.
    pub(crate) tigerbeetle_binary: &'a Path,
    /// The path of the `fen` binary.
    pub(crate) fen_binary: &'a Path,
    /// The workloads to run, by their one-based row in the table. Empty means all.
    pub(crate) workload_numbers: &'a [u8],
    pub(crate) rounds: u16,
    /// The number of transfers in TigerBeetle's first attempt.
    pub(crate) first_attempt_transfers: u64,
    /// The minimum duration of a run.
    pub(crate) run_seconds_min: u64,
    /// The grid cache of each TigerBeetle replica, if it is not to be derived from the machine's memory.
    pub(crate) cache_grid_mib: Option<u64>,
    pub(crate) json: bool,
}

/// Runs all workloads, alternating between the sides, and prints the results.
pub(crate) fn compare_workloads(options: &CompareOptions<'_>) -> CompareResult<()> {
    let version = run_and_capture_stdout(Command::new(options.tigerbeetle_binary).arg("version"))?;
    let mut results = Vec::new();
    let selected = (1..)
        .zip(WORKLOADS)
        .filter(|(row, _)| options.workload_numbers.is_empty() || options.workload_numbers.contains(row));
    for (_, work) in selected {
        let (mut fen, mut tigerbeetle_runs) = (Vec::new(), Vec::new());
        let mut transfers = work.transfer_count(options);
        for round in 1..=options.rounds {
            eprintln!("{}: round {round} of {}", work.name, options.rounds);
            disk::wait_until_idle();
            fen.push(work.measure_fen(options)?);
            tigerbeetle_runs.push(work.measure_tigerbeetle(options, &mut transfers)?);
        }
        let ratios = fen
            .iter()
            .zip(&tigerbeetle_runs)
            .map(|(fen, tigerbeetle_runs)| fen.transfers_per_second / tigerbeetle_runs.transfers_per_second);
        let rates = |measurements: &[RunMeasurement]| {
            MedianAndRange::from_samples(measurements.iter().map(|run| run.transfers_per_second).collect())
        };
        let p99_latencies = |measurements: &[RunMeasurement]| {
            MedianAndRange::from_samples(measurements.iter().map(|run| run.p99_ms).collect())
        };
        let cpu_times = |measurements: &[RunMeasurement]| {
            MedianAndRange::from_samples(measurements.iter().map(|run| run.cpu_us_per_transfer).collect())
        };
        results.push(TigerBeetleComparison {
            fen_cpu_us: cpu_times(&fen),
            tigerbeetle_cpu_us: cpu_times(&tigerbeetle_runs),
            tigerbeetle_cache_grid_mib: work.cache_grid_mib(options),
            workload_name: work.name,
            fen_speedup: MedianAndRange::from_samples(ratios.collect()),
            fen_per_second: rates(&fen),
            fen_p99_ms: p99_latencies(&fen),
            tigerbeetle_per_second: rates(&tigerbeetle_runs),
            tigerbeetle_p99_ms: p99_latencies(&tigerbeetle_runs),
            target_speedup: work.target_speedup,
        });
    }
    print_results(options, version.trim(), &results);
    Ok(())
}

fn print_results(options: &CompareOptions<'_>, version: &str, results: &[TigerBeetleComparison]) {
    if options.json {
        let document = serde_json::json!({
            "commit": fen_loadgen::commit(),
            "rounds": options.rounds,
            "transfers": options.first_attempt_transfers,
            "seconds": options.run_seconds_min,
            "tigerbeetle_version": version,
            "answers": results,
        });
        println!("{document}");
        return;
    }
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "transfers/s",
        "Fen",
        "p99 ms",
        "CPU us",
        "TigerBeetle",
        "p99 ms",
        "CPU us",
        "cache MiB",
        "times",
        "aim",
    ]);
    for result in results {
        table.add_row([
            result.workload_name.to_owned(),
            result.fen_per_second.format(0),
            format!("{:.1}", result.fen_p99_ms.median),
            format!("{:.2}", result.fen_cpu_us.median),
            result.tigerbeetle_per_second.format(0),
            format!("{:.0}", result.tigerbeetle_p99_ms.median),
            format!("{:.2}", result.tigerbeetle_cpu_us.median),
            result.tigerbeetle_cache_grid_mib.to_string(),
            result.fen_speedup.format(1),
            format!("{:.0}", result.target_speedup),
        ]);
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    println!("{table}");
    println!(
        "median (min to max) of {} alternating rounds of at least {} s; servers on both sides, filled user \
         data, a connection per client; {version}, measured by its own benchmark",
        options.rounds, options.run_seconds_min
    );
}

impl BenchWorkload {
    fn transfer_count(&self, options: &CompareOptions<'_>) -> u64 {
        (options.first_attempt_transfers * self.first_attempt_per_mille / 1_000).max(u64::from(self.clients))
    }

    fn measure_fen(&self, options: &CompareOptions<'_>) -> CompareResult<RunMeasurement> {
        let mut command = Command::new(options.fen_binary);
        command.args(["bench", "transfers", "--server", "--in-flight=1", "--json"]);
        command.arg(format!("--replicas={}", self.replicas));
        command.arg(format!("--accounts={}", self.accounts));
        command.arg(format!("--batch={}", self.batch_size));
        command.arg(format!("--clients={}", self.clients));
        command.arg(format!("--duration={}", options.run_seconds_min));
        command.arg(if self.id_scheme == IdScheme::Random { "--ids=random" } else { "--ids=time" });
        let output = command.stdin(Stdio::null()).output();
        let output = output
            .map_err(|error| Error::PostgresStartup(format!("{}: {error}", options.fen_binary.display())))?;
        // A run that fails verification still prints its report.
        let report: RunReport = serde_json::from_slice(&output.stdout).map_err(|error| {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Error::PostgresStartup(format!("fen bench printed no report ({error}): {}", stderr.trim()))
        })?;
        if report.build_profile != "release" {
            eprintln!(
                "{} is not a release build, so its results are meaningless",
                options.fen_binary.display()
            );
        }
        if !report.verified {
            return Err(Error::Verification(format!(
                "Fen's ledger failed verification: {}",
                report.verification_errors.join("; ")
            )));
        }
        Ok(RunMeasurement {
            transfers_per_second: to_f64(report.measured_transfers) / report.elapsed_seconds,
            p99_ms: report.latency_ms.map_or(f64::NAN, |latency| latency.p99),
            cpu_us_per_transfer: (report.cpu_seconds - report.cpu_client_seconds) * 1e6
                / to_f64(report.measured_transfers),
        })
    }

    /// Returns the grid cache of each replica. By default, the replicas fill three quarters of the memory.
    fn cache_grid_mib(&self, options: &CompareOptions<'_>) -> u64 {
        let share_mib =
            (Machine::detect(Path::new(".")).memory_bytes >> 20) * 3 / 4 / u64::from(self.replicas);
        let default = share_mib
            .saturating_sub(REPLICA_BASE_MEMORY_MIB)
            .clamp(GRID_CACHE_RANGE_MIB.0, GRID_CACHE_RANGE_MIB.1);
        options.cache_grid_mib.unwrap_or(default / 256 * 256)
    }

    /// Measures TigerBeetle, raising `transfers` until a run lasts long enough.
    fn measure_tigerbeetle(
        &self,
        options: &CompareOptions<'_>,
        transfers: &mut u64,
    ) -> CompareResult<RunMeasurement> {
        for _attempt in 0..CALIBRATION_ATTEMPTS_MAX {
            disk::wait_until_idle();
            let (measurement, duration) = self.run_tigerbeetle(options, *transfers)?;
            if duration.as_secs() >= options.run_seconds_min {
                return Ok(measurement);
            }
            // Aim a fifth beyond the minimum.
            let scaled = u128::from(*transfers) * u128::from(options.run_seconds_min) * 1_200
                / duration.as_millis().max(1);
            *transfers = u64::try_from(scaled).unwrap_or(u64::MAX).max(transfers.saturating_add(1));
            eprintln!("TigerBeetle finished in {duration:.1?}; repeating with {transfers} transfers");
        }
        Err(Error::PostgresStartup(format!("no run of TigerBeetle lasted {} s", options.run_seconds_min)))
    }

    /// Runs TigerBeetle's benchmark once. Returns its measurements and the duration of its transfers.
    fn run_tigerbeetle(
        &self,
        options: &CompareOptions<'_>,
        transfers: u64,
    ) -> CompareResult<(RunMeasurement, Duration)> {
        let dir = RunDir::open(None)?;
        let cluster = TigerBeetleCluster::start(
            options.tigerbeetle_binary,
            dir.path(),
            self.replicas,
            self.cache_grid_mib(options),
        )?;
        let mut command = Command::new(options.tigerbeetle_binary);
        command.current_dir(dir.path()).args(["benchmark", "--query-count=0"]);
        command.arg(format!("--account-count={}", self.accounts));
        command.arg(format!("--transfer-count={transfers}"));
        command.arg(format!("--transfer-batch-count={}", self.batch_size));
        command.arg(format!("--clients={}", self.clients));
        command.arg(if self.id_scheme == IdScheme::Random { "--id-order=random" } else { "--id-order=tbid" });
        command.arg(format!("--addresses={}", cluster.addresses));
        let processes: Vec<u32> = cluster.replicas.iter().map(Child::id).collect();
        let mut samples = Vec::new();
        let output = std::thread::scope(|scope| {
            let benchmark = scope.spawn(|| run_and_capture_stdout(&mut command));
            while !benchmark.is_finished() {
                samples.push((Instant::now(), ProcessUsage::read_for_processes(&processes).cpu));
                std::thread::sleep(CPU_SAMPLE_INTERVAL);
            }
            benchmark
                .join()
                .map_err(|_| Error::PostgresStartup("the benchmark's thread panicked".to_owned()))?
        })?;
        let ended = Instant::now();
        let (transfers_per_second, p99_ms) = parse_benchmark_output(&output)?;
        let duration =
            Duration::try_from_secs_f64(to_f64(transfers) / transfers_per_second).map_err(|_| {
                Error::PostgresStartup(format!(
                    "TigerBeetle reported an invalid throughput: {transfers_per_second} transfers per second"
                ))
            })?;
        // The transfers are the benchmark's last phase. As for Fen, start-up and account creation are not counted.
        let before =
            samples.iter().find(|(at, _)| ended - *at <= duration).map_or(Duration::ZERO, |(_, cpu)| *cpu);
        let (_, settled) = wait_for_background_work(u32::from(self.replicas), || {
            ProcessUsage::read_for_processes(&processes)
        });
        let cpu_us_per_transfer = settled.cpu.saturating_sub(before).as_secs_f64() * 1e6 / to_f64(transfers);
        Ok((RunMeasurement { transfers_per_second, p99_ms, cpu_us_per_transfer }, duration))
    }
}

/// A TigerBeetle cluster, stopped on drop.
struct TigerBeetleCluster {
    addresses: String,
    replicas: Vec<Child>,
}

impl TigerBeetleCluster {
    fn start(program: &Path, dir: &Path, replicas: u16, cache_grid_mib: u64) -> CompareResult<Self> {
        let start_error =
            |error: std::io::Error| Error::PostgresStartup(format!("{}: {error}", program.display()));
        // Bind all ports at once so that they differ, then release them before the replicas start.
        let listeners: Vec<TcpListener> = (0..replicas)
            .map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))
            .collect::<Result<_, _>>()
            .map_err(start_error)?;
        let ports = listeners.iter().map(|port| Ok(port.local_addr()?.port().to_string()));
        let addresses = ports.collect::<Result<Vec<_>, _>>().map_err(start_error)?.join(",");
        drop(listeners);
        let mut cluster = Self { addresses, replicas: Vec::new() };
        for replica in 0..replicas {
            let file = format!("{replica}.tigerbeetle");
            let format = ["format", "--cluster=0"].map(str::to_owned).into_iter().chain([
                format!("--replica={replica}"),
                format!("--replica-count={replicas}"),
                file.clone(),
            ]);
            run_and_capture_stdout(Command::new(program).current_dir(dir).args(format))?;
            let started = Command::new(program)
                .current_dir(dir)
                .arg("start")
                .arg(format!("--addresses={}", cluster.addresses))
                .arg(format!("--cache-grid={cache_grid_mib}MiB"))
                .arg(file)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn();
            cluster.replicas.push(started.map_err(start_error)?);
        }
        Ok(cluster)
    }
}

impl Drop for TigerBeetleCluster {
    fn drop(&mut self) {
        for replica in &mut self.replicas {
            // Ignore errors: a replica that has already exited is stopped too.
            let _ = replica.kill();
            let _ = replica.wait();
        }
    }
}

/// Runs a command and returns its standard output if it succeeds.
fn run_and_capture_stdout(command: &mut Command) -> CompareResult<String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| Error::PostgresStartup(format!("{name}: {error}")))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(Error::PostgresStartup(format!("{name}: {}: {}", output.status, stderr.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Parses the throughput and 99th percentile latency from the output of `benchmark`.
fn parse_benchmark_output(output: &str) -> CompareResult<(f64, f64)> {
    let number = |label: &str| {
        let line = output.lines().find_map(|line| line.trim().strip_prefix(label))?;
        line.trim_start_matches([' ', '=']).split(' ').next()?.parse().ok()
    };
    match (number("load accepted"), number("batch latency p99")) {
        (Some(per_second), Some(p99_ms)) => Ok((per_second, p99_ms)),
        _ => Err(Error::PostgresStartup(format!(
            "no throughput found in the output of TigerBeetle's benchmark: {}",
            output.trim()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn benchmark_output_is_parsed() {
        let output = "123 batches in 5.69 s\ntransfer batch size = 8189 txs\nload accepted = 176812 tx/s\n\
                      batch latency p1   = 7 ms\nbatch latency p99  = 232 ms\nbatch latency p100 = 301 ms\n";
        let (per_second, p99_ms) = parse_benchmark_output(output).unwrap();
        assert!((per_second - 176_812.0).abs() < 0.5 && (p99_ms - 232.0).abs() < 0.5);
        assert!(parse_benchmark_output("nothing").is_err());
    }
}
