//! `fen-compare` runs the same work on Fen, PostgreSQL and TigerBeetle, in alternating rounds of one run on one machine.
//!
//! Every side is a server that is durable before it replies, and its books are verified afterwards. If they are wrong,
//! the run ends without a result. `docs/benchmarks.md` describes each side's set-up.

mod day_end;
mod disk;
mod error;
mod fen;
mod load;
mod postgres_bank;
mod postgres_server;
mod report;
mod rows;
mod tigerbeetle;

use clap::Parser;
use error::{CompareResult, Error};
use report::{Measurement, RowResult};
use rows::{ROWS, Row, Work};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Compares Fen with TigerBeetle, and with double entry by hand on PostgreSQL.
#[derive(Parser, Debug)]
#[command(
    name = "fen-compare",
    version,
    term_width = 0,
    after_help = "Examples:
  cargo build --release -p fen -p fen-compare
  target/release/fen-compare --tigerbeetle ./tigerbeetle
  target/release/fen-compare --rows payments,day-end --rounds 5 --json

PostgreSQL's programs come from $PATH, or else from Debian's package `postgresql`. Without --tigerbeetle, its rows are omitted.
Exit status: 0 on success, 1 if a side's books fail verification, 3 if a side cannot be started."
)]
struct Arguments {
    /// The rows to measure [default: all].
    #[arg(long, value_delimiter = ',', value_parser = ROWS.map(|row| row.name))]
    rows: Vec<String>,
    /// The number of rounds, which alternate between the two systems.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    rounds: u16,
    /// The duration of each measurement. Those of TigerBeetle's batches take three times as long.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The customers in the rows of PostgreSQL, each with two accounts.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(2..))]
    customers: u64,
    /// The loans in the day-end.
    #[arg(long, default_value_t = 300_000)]
    loans: u64,
    /// The program `tigerbeetle`.
    #[arg(long, value_name = "PATH")]
    tigerbeetle: Option<PathBuf>,
    /// The program `fen` [default: the one beside this program].
    #[arg(long, value_name = "PATH")]
    fen: Option<PathBuf>,
    /// Measure only Fen, such as to compare two builds.
    #[arg(long)]
    without_peers: bool,
    /// One JSON object instead of a table.
    #[arg(long)]
    json: bool,
}

impl Arguments {
    const fn duration(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    fn fen_program(&self) -> CompareResult<PathBuf> {
        let sibling = || std::env::current_exe().map(|own| own.with_file_name("fen"));
        let program = self.fen.clone().map_or_else(sibling, Ok).and_then(std::fs::canonicalize);
        program.map_err(|error| Error::Startup(format!("fen: {error}; build it, or name it with --fen")))
    }
}

fn main() -> ExitCode {
    if cfg!(debug_assertions) {
        eprintln!("fen-compare: this is a debug build, so the results are meaningless; use --release");
    }
    let Err(error) = compare(&Arguments::parse()) else { return ExitCode::SUCCESS };
    eprintln!("fen-compare: {error}");
    ExitCode::from(if matches!(error, Error::Verification(_)) { 1 } else { 3 })
}

fn compare(arguments: &Arguments) -> CompareResult<()> {
    let mut results = Vec::new();
    for row in &ROWS {
        let is_available = arguments.tigerbeetle.is_some()
            || arguments.without_peers
            || !matches!(row.work, Work::TigerBeetle(_));
        if arguments.rows.iter().any(|name| name == row.name) || (arguments.rows.is_empty() && is_available) {
            results.extend(measure_row(row, arguments)?);
        }
    }
    report::print(&results, arguments.json);
    Ok(())
}

/// Returns a result for each of a row's numbers of connections.
fn measure_row(row: &Row, arguments: &Arguments) -> CompareResult<Vec<RowResult>> {
    let (mut fen, mut peer): (Vec<Vec<Measurement>>, Vec<Vec<Measurement>>) = (Vec::new(), Vec::new());
    let (program, mut peer_name) = (arguments.fen_program()?, String::new());
    for round in 1..=arguments.rounds {
        eprintln!("{}: round {round} of {}", row.name, arguments.rounds);
        disk::wait_until_idle();
        let own = match row.work {
            Work::Requests(requests) => fen::measure(&program, requests, row.connections, arguments)?,
            Work::DayEnd => day_end::measure_fen(&program, arguments.loans)?,
            Work::TigerBeetle(work) => vec![work.measure_fen(&program, row.connections[0], arguments)?],
        };
        if !arguments.without_peers {
            disk::wait_until_idle();
            let measured;
            (peer_name, measured) = match row.work {
                Work::Requests(requests) => postgres_bank::measure(requests, row.connections, arguments)?,
                Work::DayEnd => day_end::measure_postgres(arguments.loans)?,
                Work::TigerBeetle(work) => {
                    work.measure(row.connections[0], &own[0], peer.last(), arguments)?
                }
            };
            peer.push(measured);
        }
        eprintln!("  Fen {own:.1?}\n  peer {:.1?}", peer.last().map_or(&[][..], Vec::as_slice));
        fen.push(own);
    }
    let result = |(index, connections): (usize, &u32)| {
        let column =
            |rounds: &[Vec<Measurement>]| rounds.iter().map(|round| round[index]).collect::<Vec<_>>();
        RowResult::new((row.name, *connections), &column(&fen), (&peer_name, &column(&peer)))
    };
    Ok(row.connections.iter().enumerate().map(result).collect())
}
