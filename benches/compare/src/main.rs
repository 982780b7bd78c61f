//! `fen-compare` runs the same transfers and the same day-end on PostgreSQL and on Fen, in one run on one
//! machine, or the same transfers on TigerBeetle and on Fen.
//!
//! Rounds alternate, so that background load affects both sides. The medians are compared, and the minimum
//! and maximum are shown. Both sides are durable before they reply and are verified afterwards; if a side's
//! ledger is wrong, the run ends without a result. Not measured, by design: a replicated PostgreSQL, and the
//! network between client and server (PostgreSQL is reached through a local socket, Fen through a function
//! call).

mod day_end;
mod disk;
mod error;
mod server;
mod tigerbeetle;
mod transfers;

use clap::{Parser, ValueEnum};
use comfy_table::{CellAlignment, Table, presets};
use error::{CompareResult, Error};
use fen_loadgen::NoProgress;
use fen_loadgen::deployment::RunEnvironment;
use fen_loadgen::loans::Borrowers;
use fen_loadgen::run_dir::RunDir;
use fen_loadgen::scenario::{self, BenchmarkPlan, Scenario};
use fen_loadgen::workload::RecordFields;
use serde::Serialize;
use server::{POSTGRES_SETTINGS, PostgresServer};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Compares Fen with double entry by hand on PostgreSQL.
#[derive(Parser, Debug)]
#[command(
    name = "fen-compare",
    version,
    term_width = 0,
    after_help = "Examples:
  cargo run --release -p fen-compare
  cargo run --release -p fen-compare -- --only day-end --loans 2000000 --rounds 5
  cargo run --release -p fen-compare -- --json > compare.json
  cargo build --release -p fen && cargo run --release -p fen-compare -- --tigerbeetle ./tigerbeetle

PostgreSQL comes from Debian's package `postgresql`. It is started with the printed settings and fsync on, and is stopped
afterwards. Exit status: 0 on success or if PostgreSQL is not installed (with a message), 1 if a side's ledger fails
verification, 3 if a side cannot be started."
)]
struct Arguments {
    /// Run only this benchmark.
    #[arg(long, value_enum)]
    only: Option<Benchmark>,
    /// The number of rounds, which alternate between the two systems.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    rounds: u16,
    /// Transfers in batches, per round. With --tigerbeetle: the number in its first attempt, which is raised as needed.
    #[arg(long, default_value_t = 1_000_000)]
    transfers: u64,
    /// Single transfers per round.
    #[arg(long, default_value_t = 50_000)]
    singles: u64,
    /// Accounts between which money moves.
    #[arg(long, default_value_t = 10_000)]
    accounts: u64,
    /// Borrowers in the day-end.
    #[arg(long, default_value_t = 1_000_000)]
    loans: u64,
    /// Compare with this TigerBeetle binary instead of PostgreSQL: batches and single transfers, on one and three replicas.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["only", "singles", "accounts", "loans"])]
    tigerbeetle: Option<PathBuf>,
    /// With --tigerbeetle: the program `fen` [default: the one beside this program]
    #[arg(long, value_name = "PATH", requires = "tigerbeetle")]
    fen: Option<PathBuf>,
    /// With --tigerbeetle: the rows to measure. 1: three replicas; 2: one replica; 3: 1 M accounts; 4: random ids; 5: single
    /// transfers [default: all]
    #[arg(long = "rows", value_name = "ROWS", value_delimiter = ',', requires = "tigerbeetle", value_parser = clap::value_parser!(u8).range(1..=5))]
    workload_numbers: Vec<u8>,
    /// With --tigerbeetle: the minimum duration of each run.
    #[arg(long, default_value_t = 30, requires = "tigerbeetle", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// With --tigerbeetle: the grid cache of each of its replicas [default: what fits in three quarters of the memory, 1024 to 8192]
    #[arg(long, value_name = "MIB", requires = "tigerbeetle")]
    cache_grid_mib: Option<u64>,
    /// One JSON object instead of a table.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Benchmark {
    /// Transfers in batches of 8,189 from 4 clients.
    Transfers,
    /// Transfers from 32 clients, one per request.
    Singles,
    /// The close of a day on which a thirtieth of the loans fall due.
    DayEnd,
}

/// The results of one benchmark on both sides.
#[derive(Serialize, Debug)]
struct Comparison {
    #[serde(rename = "question")]
    benchmark_name: &'static str,
    unit: &'static str,
    fen: MedianAndRange,
    postgresql: MedianAndRange,
    /// Fen's speed-up, as the ratio of the medians.
    #[serde(rename = "ratio")]
    fen_speedup: f64,
}

#[derive(Serialize, Debug)]
struct MedianAndRange {
    min: f64,
    median: f64,
    max: f64,
}

impl MedianAndRange {
    fn from_samples(mut samples: Vec<f64>) -> Self {
        samples.sort_by(f64::total_cmp);
        let sample_at = |index: usize| samples.get(index).copied().unwrap_or(f64::NAN);
        Self {
            min: sample_at(0),
            median: sample_at(samples.len() / 2),
            max: sample_at(samples.len().saturating_sub(1)),
        }
    }

    fn format(&self, decimals: usize) -> String {
        let Self { min, median, max } = self;
        format!("{median:.decimals$} ({min:.decimals$} to {max:.decimals$})")
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if let Some(program) = &arguments.tigerbeetle {
        return exit_code(compare_with_tigerbeetle(&arguments, program));
    }
    if cfg!(debug_assertions) {
        eprintln!("fen-compare: this is a debug build, so the results are meaningless; use --release");
    }
    let Some(programs) = server::postgres_bin_dir() else {
        eprintln!(
            "fen-compare: PostgreSQL is not installed (Debian: apt install postgresql); nothing to compare with"
        );
        return ExitCode::SUCCESS;
    };
    exit_code(run_comparisons(&arguments, &programs))
}

fn exit_code(result: CompareResult<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("fen-compare: {error}");
            ExitCode::from(match error {
                Error::Verification(_) => 1,
                Error::LoadGenerator(_) | Error::Postgres(_) | Error::PostgresStartup(_) => 3,
            })
        }
    }
}

fn compare_with_tigerbeetle(arguments: &Arguments, program: &Path) -> CompareResult<()> {
    let program_error =
        |error: std::io::Error| Error::PostgresStartup(format!("{}: {error}", program.display()));
    let program = std::fs::canonicalize(program).map_err(program_error)?;
    let sibling_fen = || std::env::current_exe().map(|current_exe| current_exe.with_file_name("fen"));
    let fen = arguments.fen.clone().map_or_else(sibling_fen, Ok).and_then(std::fs::canonicalize);
    let fen = fen.map_err(|error| {
        Error::PostgresStartup(format!(
            "fen: {error}; build it (cargo build --release -p fen) or name it with --fen"
        ))
    })?;
    tigerbeetle::compare_workloads(&tigerbeetle::CompareOptions {
        tigerbeetle_binary: &program,
        fen_binary: &fen,
        workload_numbers: &arguments.workload_numbers,
        rounds: arguments.rounds,
        first_attempt_transfers: arguments.transfers,
        run_seconds_min: arguments.seconds,
        cache_grid_mib: arguments.cache_grid_mib,
        json: arguments.json,
    })
}

fn run_comparisons(arguments: &Arguments, programs: &Path) -> CompareResult<()> {
    let is_selected = |benchmark| arguments.only.is_none_or(|only| only == benchmark);
    let mut results = Vec::new();
    let mut version = String::new();
    for benchmark in [Benchmark::Transfers, Benchmark::Singles, Benchmark::DayEnd] {
        if !is_selected(benchmark) {
            continue;
        }
        let (mut fen, mut postgresql) = (Vec::new(), Vec::new());
        for round in 1..=arguments.rounds {
            eprintln!("{}: round {round} of {}", benchmark.name(), arguments.rounds);
            fen.push(benchmark.measure_fen(arguments)?);
            let dir = RunDir::open(None)?;
            let server = PostgresServer::start(programs, dir.path())?;
            version.clone_from(&server.version);
            postgresql.push(benchmark.measure_postgresql(arguments, &server)?);
        }
        results.push(
            benchmark.build_comparison(
                MedianAndRange::from_samples(fen),
                MedianAndRange::from_samples(postgresql),
            ),
        );
    }
    print_results(arguments, &version, &results);
    Ok(())
}

impl Benchmark {
    const fn name(self) -> &'static str {
        match self {
            Self::Transfers => "transfers",
            Self::Singles => "singles",
            Self::DayEnd => "day-end",
        }
    }

    fn benchmark_plan(self, arguments: &Arguments) -> BenchmarkPlan {
        let (scenario, transfers) = match self {
            Self::Transfers => (Scenario::Transfers, arguments.transfers),
            Self::Singles => (Scenario::SingleTransfers, arguments.singles),
            Self::DayEnd => (Scenario::DayEnd, 0),
        };
        let defaults = BenchmarkPlan::for_scenario(scenario);
        let loans = if self == Self::DayEnd { arguments.loans } else { defaults.loans };
        // The SQL tables have no user data, so Fen's records have none either.
        BenchmarkPlan {
            transfers,
            loans,
            accounts: arguments.accounts,
            record_fields: RecordFields::Zero,
            ..defaults
        }
    }

    fn measure_fen(self, arguments: &Arguments) -> CompareResult<f64> {
        // A single replica runs in this process, so no other program is started.
        let host = RunEnvironment { fen_binary: Path::new("fen"), external_cluster: None };
        let report = scenario::run_scenario(&self.benchmark_plan(arguments), host, &NoProgress)?;
        if !report.verified {
            return Err(Error::Verification(format!(
                "Fen's ledger failed verification: {}",
                report.verification_errors.join("; ")
            )));
        }
        #[allow(clippy::cast_precision_loss, reason = "the counts of a run are far below 2^52")]
        let per_second = report.measured_transfers as f64 / report.elapsed_seconds;
        Ok(report.day_end.map_or(per_second, |day| day.median_ms))
    }

    fn measure_postgresql(self, arguments: &Arguments, server: &PostgresServer) -> CompareResult<f64> {
        let plan = self.benchmark_plan(arguments);
        match self {
            Self::Transfers | Self::Singles => {
                let workload = plan.workload();
                let batches = plan.transfers.div_ceil(u64::from(plan.batch_size));
                transfers::measure_postgres_throughput(server, &workload, batches, plan.clients)
            }
            Self::DayEnd => {
                let borrowers = Borrowers {
                    seed: plan.seed,
                    number_offset: plan.account_number_offset(),
                    count: plan.loans,
                    auto_debit: true,
                };
                Ok(day_end::run(server, &borrowers)?.as_secs_f64() * 1_000.0)
            }
        }
    }

    fn build_comparison(self, fen: MedianAndRange, postgresql: MedianAndRange) -> Comparison {
        let (unit, fen_speedup) = match self {
            Self::Transfers | Self::Singles => ("transfers/s", fen.median / postgresql.median),
            Self::DayEnd => ("ms a day", postgresql.median / fen.median),
        };
        Comparison { benchmark_name: self.name(), unit, fen, postgresql, fen_speedup }
    }
}

fn print_results(arguments: &Arguments, version: &str, results: &[Comparison]) {
    let settings: Vec<String> =
        POSTGRES_SETTINGS.iter().map(|(name, value)| format!("{name}={value}")).collect();
    if arguments.json {
        let document = serde_json::json!({
            "commit": fen_loadgen::commit(),
            "rounds": arguments.rounds,
            "transfers": arguments.transfers,
            "singles": arguments.singles,
            "accounts": arguments.accounts,
            "loans": arguments.loans,
            "postgresql_version": version,
            "postgresql_settings": settings,
            "answers": results,
        });
        println!("{document}");
        return;
    }
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header(["", "unit", "Fen", "PostgreSQL", "times"]);
    for result in results {
        let decimals = usize::from(result.benchmark_name == Benchmark::DayEnd.name());
        table.add_row([
            result.benchmark_name.to_owned(),
            result.unit.to_owned(),
            result.fen.format(decimals),
            result.postgresql.format(decimals),
            format!("{:.1}", result.fen_speedup),
        ]);
    }
    for column in table.column_iter_mut().skip(2) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    println!("{table}");
    println!(
        "median (min to max) of {} rounds; PostgreSQL {version}: {}",
        arguments.rounds,
        settings.join(", ")
    );
}
