//! The same work on TigerBeetle, by its own `benchmark`, and on Fen.
//!
//! The program is one that somebody built elsewhere; nothing of it is kept. Each run has data files of its own, listens on
//! loopback, and ends its replicas by their process ids. Both sides get the same number of accounts, transfers and clients; both are
//! durable before they answer.

use crate::Spread;
use crate::disk;
use crate::fault::{Fault, Run};
use comfy_table::{CellAlignment, Table, presets};
use fen_loadgen::Unwatched;
use fen_loadgen::place::RunFolder;
use fen_loadgen::scenario::{self, Plan, Scenario};
use fen_loadgen::site::RunHost;
use fen_loadgen::workload::Ids;
use serde::Serialize;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Replicas where there are several.
const REPLICAS: u16 = 3;

/// What both programs do.
#[derive(Clone, Copy, Debug)]
struct Work {
    name: &'static str,
    replicas: u16,
    accounts: u64,
    /// So many of a thousand that were asked for.
    transfers_in_thousand: u64,
    batch: u32,
    clients: u32,
    ids: Ids,
    /// How many times better Fen is to be.
    aim: f64,
}

const BATCH: u32 = 8_189;

const WORKS: [Work; 5] = [
    Work { name: "3 replicas, 2 clients", replicas: REPLICAS, clients: 2, aim: 10.0, ..USUAL },
    USUAL,
    Work { name: "1 replica, 1 M accounts", accounts: 1_000_000, ..USUAL },
    Work { name: "1 replica, random ids", ids: Ids::Random, ..USUAL },
    Work {
        name: "3 replicas, single transfers of 32 clients",
        replicas: REPLICAS,
        transfers_in_thousand: 20,
        batch: 1,
        clients: 32,
        aim: 20.0,
        ..USUAL
    },
];

const USUAL: Work = Work {
    name: "1 replica, 10,000 accounts",
    replicas: 1,
    accounts: 10_000,
    transfers_in_thousand: 1_000,
    batch: BATCH,
    clients: 4,
    ids: Ids::Time,
    aim: 12.0,
};

/// What a run of one side came to.
struct Figures {
    per_second: f64,
    p99_ms: f64,
}

#[derive(Serialize, Debug)]
struct ProgramAnswer {
    work: &'static str,
    fen: Spread,
    fen_p99_ms: Spread,
    tigerbeetle: Spread,
    tigerbeetle_p99_ms: Spread,
    /// How many times more Fen does, in each round.
    ratio: Spread,
    aim: f64,
}

/// What is asked for.
pub(crate) struct Asked<'a> {
    /// TigerBeetle.
    pub(crate) program: &'a Path,
    /// `fen`, of which nodes are started.
    pub(crate) fen: &'a Path,
    pub(crate) rounds: u16,
    pub(crate) transfers: u64,
    pub(crate) json: bool,
}

/// Runs all of it by turns, and prints it.
pub(crate) fn compare(asked: &Asked<'_>) -> Run<()> {
    let version = said(Command::new(asked.program).arg("version"))?;
    let mut answers = Vec::new();
    for work in WORKS {
        let (mut fen, mut leader) = (Vec::new(), Vec::new());
        for round in 1..=asked.rounds {
            eprintln!("{}: round {round} of {}", work.name, asked.rounds);
            disk::wait_until_settled();
            fen.push(work.by_fen(asked)?);
            disk::wait_until_settled();
            leader.push(work.by_tigerbeetle(asked)?);
        }
        let ratios = fen.iter().zip(&leader).map(|(fen, leader)| fen.per_second / leader.per_second);
        let rates = |figures: &[Figures]| Spread::of(figures.iter().map(|run| run.per_second).collect());
        let tails = |figures: &[Figures]| Spread::of(figures.iter().map(|run| run.p99_ms).collect());
        answers.push(ProgramAnswer {
            work: work.name,
            ratio: Spread::of(ratios.collect()),
            fen: rates(&fen),
            fen_p99_ms: tails(&fen),
            tigerbeetle: rates(&leader),
            tigerbeetle_p99_ms: tails(&leader),
            aim: work.aim,
        });
    }
    show(asked, version.trim(), &answers);
    Ok(())
}

fn show(asked: &Asked<'_>, version: &str, answers: &[ProgramAnswer]) {
    if asked.json {
        let whole = serde_json::json!({
            "commit": fen_loadgen::commit(),
            "rounds": asked.rounds,
            "transfers": asked.transfers,
            "tigerbeetle_version": version,
            "answers": answers,
        });
        println!("{whole}");
        return;
    }
    let mut table = Table::new();
    table.load_preset(presets::ASCII_MARKDOWN);
    table.set_header(["transfers/s", "Fen", "p99 ms", "TigerBeetle", "p99 ms", "times", "aim"]);
    for answer in answers {
        table.add_row([
            answer.work.to_owned(),
            answer.fen.words(0),
            format!("{:.1}", answer.fen_p99_ms.median),
            answer.tigerbeetle.words(0),
            format!("{:.0}", answer.tigerbeetle_p99_ms.median),
            answer.ratio.words(1),
            format!("{:.0}", answer.aim),
        ]);
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    println!("{table}");
    println!(
        "median (lowest to highest) of {} rounds by turns; {version}, by its own benchmark",
        asked.rounds
    );
}

impl Work {
    fn transfers(&self, asked: &Asked<'_>) -> u64 {
        (asked.transfers * self.transfers_in_thousand / 1_000).max(u64::from(self.clients))
    }

    fn by_fen(&self, asked: &Asked<'_>) -> Run<Figures> {
        let scenario = if self.batch == 1 { Scenario::Singles } else { Scenario::Transfers };
        let plan = Plan {
            replicas: self.replicas,
            accounts: self.accounts,
            transfers: self.transfers(asked),
            clients: self.clients,
            under_way: 1,
            ids: self.ids,
            ..Plan::of(scenario)
        };
        let report = scenario::run(&plan, RunHost { program: asked.fen, elsewhere: None }, &Unwatched)?;
        if !report.verified {
            return Err(Fault::Books(format!("Fen's books: {}", report.faults.join("; "))));
        }
        #[allow(clippy::cast_precision_loss, reason = "counts of a run are far below 2^52")]
        let per_second = report.done as f64 / report.seconds;
        Ok(Figures { per_second, p99_ms: report.latency_ms.map_or(f64::NAN, |latency| latency.p99) })
    }

    fn by_tigerbeetle(&self, asked: &Asked<'_>) -> Run<Figures> {
        let place = RunFolder::open(None)?;
        let mut command = Command::new(asked.program);
        command.current_dir(place.path()).arg("benchmark");
        command.arg(format!("--account-count={}", self.accounts));
        command.arg(format!("--transfer-count={}", self.transfers(asked)));
        command.arg(format!("--transfer-batch-count={}", self.batch));
        command.arg(format!("--clients={}", self.clients));
        command.arg(if self.ids == Ids::Random { "--id-order=random" } else { "--id-order=tbid" });
        let cluster = if self.replicas > 1 {
            Some(Cluster::start(asked.program, place.path(), self.replicas)?)
        } else {
            None
        };
        if let Some(cluster) = &cluster {
            command.arg(format!("--addresses={}", cluster.addresses));
        }
        read(&said(&mut command)?)
    }
}

/// Replicas of TigerBeetle, stopped with this.
struct Cluster {
    addresses: String,
    replicas: Vec<Child>,
}

impl Cluster {
    fn start(program: &Path, place: &Path, replicas: u16) -> Run<Self> {
        let unable = |error: std::io::Error| Fault::Server(format!("{}: {error}", program.display()));
        // Held together, so that they differ; free again before the replicas take them.
        let held: Vec<TcpListener> = (0..replicas)
            .map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))
            .collect::<Result<_, _>>()
            .map_err(unable)?;
        let ports = held.iter().map(|port| Ok(port.local_addr()?.port().to_string()));
        let addresses = ports.collect::<Result<Vec<_>, _>>().map_err(unable)?.join(",");
        drop(held);
        let mut cluster = Self { addresses, replicas: Vec::new() };
        for replica in 0..replicas {
            let file = format!("{replica}.tigerbeetle");
            let format = ["format", "--cluster=0"].map(str::to_owned).into_iter().chain([
                format!("--replica={replica}"),
                format!("--replica-count={replicas}"),
                file.clone(),
            ]);
            said(Command::new(program).current_dir(place).args(format))?;
            let started = Command::new(program)
                .current_dir(place)
                .arg("start")
                .arg(format!("--addresses={}", cluster.addresses))
                .arg(file)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn();
            cluster.replicas.push(started.map_err(unable)?);
        }
        Ok(cluster)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for replica in &mut self.replicas {
            // One that has ended by itself is gone all the same.
            let _ = replica.kill();
            let _ = replica.wait();
        }
    }
}

/// What a program says when it has ended well.
fn said(command: &mut Command) -> Run<String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let ended = command.stdin(Stdio::null()).output();
    let ended = ended.map_err(|error| Fault::Server(format!("{name}: {error}")))?;
    if !ended.status.success() {
        let why = String::from_utf8_lossy(&ended.stderr);
        return Err(Fault::Server(format!("{name}: {}: {}", ended.status, why.trim())));
    }
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}

/// The rate and the 99th percentile of its `benchmark`.
fn read(output: &str) -> Run<Figures> {
    let number = |start: &str| {
        let line = output.lines().find_map(|line| line.trim().strip_prefix(start))?;
        line.trim_start_matches([' ', '=']).split(' ').next()?.parse().ok()
    };
    match (number("load accepted"), number("batch latency p99")) {
        (Some(per_second), Some(p99_ms)) => Ok(Figures { per_second, p99_ms }),
        _ => Err(Fault::Server(format!("TigerBeetle's benchmark says no rate: {}", output.trim()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_benchmark_is_read() {
        let output = "123 batches in 5.69 s\ntransfer batch size = 8189 txs\nload accepted = 176812 tx/s\n\
                      batch latency p1   = 7 ms\nbatch latency p99  = 232 ms\nbatch latency p100 = 301 ms\n";
        let read_as = read(output).unwrap();
        assert!((read_as.per_second - 176_812.0).abs() < 0.5 && (read_as.p99_ms - 232.0).abs() < 0.5);
        assert!(read("nothing").is_err());
    }
}
