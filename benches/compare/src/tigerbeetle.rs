//! Runs the same workloads on TigerBeetle and on Fen, each through its own benchmark command.
//!
//! There is one profile, which is the same on both sides: servers on loopback, even for one replica; random user
//! data and codes; one connection and one request in flight per client; at least the requested duration; and CPU
//! time counted until background work has ended. Both sides are durable before they reply.
//!
//! TigerBeetle's benchmark takes a number of transfers, not a duration, so a run that ends too early is
//! discarded and repeated with more. The binary is built separately, and nothing of it is stored here. Each run
//! has its own data files and stops its replicas by process id.

use crate::error::{CompareResult, Error};
use crate::report::Measurement;
use crate::{Arguments, disk};
use fen_loadgen::machine::Machine;
use fen_loadgen::measure::{ProcessUsage, to_f64, wait_for_background_work};
use fen_loadgen::report::RunReport;
use fen_loadgen::run_dir::RunDir;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The memory that a TigerBeetle replica needs in addition to its grid cache, in MiB.
const REPLICA_BASE_MEMORY_MIB: u64 = 3_072;
/// The smallest and the largest default grid cache, in MiB. The smallest is TigerBeetle's own default.
const GRID_CACHE_RANGE_MIB: (u64, u64) = (1_024, 8_192);
/// Maximum number of attempts to find a number of transfers that keeps TigerBeetle busy for long enough.
const CALIBRATION_ATTEMPTS_MAX: u32 = 5;
/// The interval at which the CPU time of TigerBeetle's replicas is sampled.
const CPU_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Transfers between random accounts, with ids that rise with time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfers {
    pub(crate) replicas: u16,
    pub(crate) accounts: u64,
    pub(crate) batch_size: u32,
}

impl Transfers {
    /// Batches need longer to reach the background work of a large ledger.
    const fn seconds(self, arguments: &Arguments) -> u64 {
        arguments.seconds * if self.batch_size == 1 { 1 } else { 3 }
    }

    pub(crate) fn measure_fen(
        self,
        program: &Path,
        clients: u32,
        arguments: &Arguments,
    ) -> CompareResult<Measurement> {
        let mut command = Command::new(program);
        command.args(["bench", "transfers", "--server", "--in-flight=1", "--ids=time", "--json"]);
        command.arg(format!("--replicas={}", self.replicas));
        command.arg(format!("--accounts={}", self.accounts));
        command.arg(format!("--batch={}", self.batch_size));
        command.arg(format!("--clients={clients}"));
        command.arg(format!("--duration={}", self.seconds(arguments)));
        let output = command.stdin(Stdio::null()).output()?;
        // A run that fails verification still prints its report.
        let report: RunReport = serde_json::from_slice(&output.stdout).map_err(|error| {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Error::Startup(format!("fen bench printed no report ({error}): {}", stderr.trim()))
        })?;
        if report.build_profile != "release" {
            eprintln!("{} is not a release build, so its results are meaningless", program.display());
        }
        if !report.verified {
            return Err(Error::Verification(format!(
                "Fen's ledger failed verification: {}",
                report.verification_errors.join("; ")
            )));
        }
        Ok(Measurement {
            p50_ms: report.latency_ms.map_or(f64::NAN, |latency| latency.p50),
            per_second: to_f64(report.measured_transfers) / report.elapsed_seconds,
            p99_ms: report.latency_ms.map_or(f64::NAN, |latency| latency.p99),
            cpu_us: (report.cpu_seconds - report.cpu_client_seconds) * 1e6
                / to_f64(report.measured_transfers),
        })
    }

    /// Returns the grid cache of each replica. Together, the replicas fill three quarters of the memory.
    fn cache_grid_mib(self) -> u64 {
        let share_mib =
            (Machine::detect(Path::new(".")).memory_bytes >> 20) * 3 / 4 / u64::from(self.replicas);
        let default = share_mib
            .saturating_sub(REPLICA_BASE_MEMORY_MIB)
            .clamp(GRID_CACHE_RANGE_MIB.0, GRID_CACHE_RANGE_MIB.1);
        default / 256 * 256
    }

    /// Measures TigerBeetle, with as many transfers as its rate in the previous round needs. Also returns its name.
    pub(crate) fn measure(
        self,
        clients: u32,
        fen: &Measurement,
        previous: Option<&Vec<Measurement>>,
        arguments: &Arguments,
    ) -> CompareResult<(String, Vec<Measurement>)> {
        let program = arguments
            .tigerbeetle
            .as_ref()
            .ok_or_else(|| Error::Startup("this row needs --tigerbeetle".to_owned()))?;
        let (program, seconds) = (std::fs::canonicalize(program)?, self.seconds(arguments));
        let mut rate = previous.map_or(fen.per_second / 5.0, |previous| previous[0].per_second);
        for _attempt in 0..CALIBRATION_ATTEMPTS_MAX {
            // Aim a fifth beyond the minimum.
            let transfers = Duration::from_secs(seconds).mul_f64(rate * 1.2).as_secs();
            let (measurement, duration) = self.run_tigerbeetle(&program, clients, transfers)?;
            if duration.as_secs() >= seconds {
                return Ok(("TigerBeetle".to_owned(), vec![measurement]));
            }
            eprintln!("TigerBeetle finished in {duration:.1?}; repeating with more transfers");
            rate = measurement.per_second;
            disk::wait_until_idle();
        }
        Err(Error::Startup(format!("no run of TigerBeetle lasted {seconds} s")))
    }

    /// Runs TigerBeetle's benchmark once. Returns its measurements and the duration of its transfers.
    fn run_tigerbeetle(
        self,
        program: &Path,
        clients: u32,
        transfers: u64,
    ) -> CompareResult<(Measurement, Duration)> {
        let dir = RunDir::open(None)?;
        let cluster = TigerBeetleCluster::start(program, dir.path(), self.replicas, self.cache_grid_mib())?;
        let mut command = Command::new(program);
        command.current_dir(dir.path()).args(["benchmark", "--query-count=0"]);
        command.arg(format!("--account-count={}", self.accounts));
        command.arg(format!("--transfer-count={transfers}"));
        command.arg(format!("--transfer-batch-count={}", self.batch_size));
        command.arg(format!("--clients={clients}"));
        command.arg("--id-order=tbid");
        command.arg(format!("--addresses={}", cluster.addresses));
        let processes: Vec<u32> = cluster.replicas.iter().map(Child::id).collect();
        let mut samples = Vec::new();
        let output = std::thread::scope(|scope| {
            let benchmark = scope.spawn(|| run_and_capture_stdout(&mut command));
            while !benchmark.is_finished() {
                samples.push((Instant::now(), ProcessUsage::read_for_processes(&processes).cpu));
                std::thread::sleep(CPU_SAMPLE_INTERVAL);
            }
            benchmark.join().map_err(|_| Error::Startup("the benchmark's thread panicked".to_owned()))?
        })?;
        let ended = Instant::now();
        let [transfers_per_second, p50_ms, p99_ms] = parse_benchmark_output(&output)?;
        let duration =
            Duration::try_from_secs_f64(to_f64(transfers) / transfers_per_second).map_err(|_| {
                Error::Startup(format!(
                    "TigerBeetle reported an invalid throughput: {transfers_per_second} transfers per second"
                ))
            })?;
        // The transfers are the benchmark's last phase. As for Fen, start-up and account creation are not counted.
        let before =
            samples.iter().find(|(at, _)| ended - *at <= duration).map_or(Duration::ZERO, |(_, cpu)| *cpu);
        let (_, settled) = wait_for_background_work(u32::from(self.replicas), || {
            ProcessUsage::read_for_processes(&processes)
        });
        let cpu_us = settled.cpu.saturating_sub(before).as_secs_f64() * 1e6 / to_f64(transfers);
        Ok((Measurement { per_second: transfers_per_second, p50_ms, p99_ms, cpu_us }, duration))
    }
}

/// A TigerBeetle cluster, stopped on drop.
struct TigerBeetleCluster {
    addresses: String,
    replicas: Vec<Child>,
}

impl TigerBeetleCluster {
    fn start(program: &Path, dir: &Path, replicas: u16, cache_grid_mib: u64) -> CompareResult<Self> {
        // Bind all ports at once so that they differ, then release them before the replicas start.
        let listeners: Vec<TcpListener> =
            (0..replicas).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<_, _>>()?;
        let ports = listeners.iter().map(|port| Ok(port.local_addr()?.port().to_string()));
        let addresses = ports.collect::<std::io::Result<Vec<_>>>()?.join(",");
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
            cluster.replicas.push(started?);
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
    let output = output.map_err(|error| Error::Startup(format!("{name}: {error}")))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(Error::Startup(format!("{name}: {}: {}", output.status, stderr.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Parses the throughput, and the median and 99th percentile of the latency, from the output of `benchmark`.
fn parse_benchmark_output(output: &str) -> CompareResult<[f64; 3]> {
    let number = |label: &str| {
        let line = output.lines().find_map(|line| line.trim().strip_prefix(label))?;
        line.trim_start_matches([' ', '=']).split(' ').next()?.parse().ok()
    };
    match ["load accepted", "batch latency p50", "batch latency p99"].map(number) {
        [Some(per_second), Some(p50_ms), Some(p99_ms)] => Ok([per_second, p50_ms, p99_ms]),
        _ => Err(Error::Startup(format!(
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
                      batch latency p50  = 7 ms\nbatch latency p99  = 232 ms\nbatch latency p100 = 301 ms\n";
        let [per_second, _, p99_ms] = parse_benchmark_output(output).unwrap();
        assert!((per_second - 176_812.0).abs() < 0.5 && (p99_ms - 232.0).abs() < 0.5);
        assert!(parse_benchmark_output("nothing").is_err());
    }
}
