//! `fen-chaos` kills, pauses, partitions and replaces the real processes of a cluster while clients make
//! payments. `cargo xtask chaos` builds and runs it.

use clap::Parser;
use fen_loadgen::chaos::{ChaosConfig, ChaosOutcome, run_chaos_test, sandbox};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Kills, pauses, partitions and replaces the nodes of a cluster under load, and checks all balances after each round.
#[derive(Parser, Debug)]
#[command(after_help = "Examples:\n  fen-chaos --minutes 5\n  fen-chaos --rounds 7 --seed 3 --shards 1\n  \
                        fen-chaos --resharding --rounds 20")]
struct Options {
    /// No new round starts after this time.
    #[arg(long, default_value_t = 60)]
    minutes: u64,
    /// The maximum number of rounds.
    #[arg(long, default_value_t = u64::MAX, hide_default_value = true)]
    rounds: u64,
    /// The seed of the faults and the payments. Derived from the current time by default.
    #[arg(long)]
    seed: Option<u64>,
    /// How many shards the cluster starts with.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=16))]
    shards: u32,
    /// Inject each fault while an operator splits a shard, cancels a split, moves a replica or a leadership, or adds
    /// or removes a node.
    #[arg(long)]
    resharding: bool,
    /// The `fen` binary. Defaults to the one next to this program.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// An empty directory for the data, which is kept afterwards.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let time_seed = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |elapsed| elapsed.as_secs());
    let seed = options.seed.unwrap_or_else(time_seed).max(1);
    let sibling_binary = || Some(std::env::current_exe().ok()?.with_file_name("fen"));
    let Some(program) = options.program.or_else(sibling_binary).filter(|program| program.is_file()) else {
        eprintln!("no `fen` binary in this program's directory: build it, or specify one with --program");
        return ExitCode::from(2);
    };
    let is_sandboxed = match sandbox::reexec_in_namespaces() {
        Ok(()) => true,
        Err(reason) => {
            println!(
                "skipping network partitions and full disks, because namespaces are unavailable: {reason}"
            );
            false
        }
    };
    let nodes = if options.resharding { "3 to 5" } else { "3" };
    println!("seed {seed}, {} shards on {nodes} nodes, {} minutes", options.shards, options.minutes);
    let plan = ChaosConfig {
        duration: Duration::from_secs(options.minutes.saturating_mul(60)),
        rounds_max: options.rounds,
        seed,
        shards: options.shards,
        is_resharding: options.resharding,
        data_dir: options.data,
        is_sandboxed,
    };
    let started = Instant::now();
    match run_chaos_test(&plan, &program, &mut |line| println!("{line}")) {
        Ok(outcome) => {
            print_summary(&outcome, started.elapsed(), seed);
            ExitCode::from(u8::from(!outcome.verification_errors.is_empty()))
        }
        Err(fault) => {
            eprintln!("seed {seed}: {fault}");
            ExitCode::from(3)
        }
    }
}

fn print_summary(outcome: &ChaosOutcome, wall_time: Duration, seed: u64) {
    println!(
        "{} rounds in {:.0} s (seed {seed}): {} transfers acknowledged, {}",
        outcome.rounds,
        wall_time.as_secs_f64(),
        outcome.acknowledged_transfers,
        if outcome.verification_errors.is_empty() {
            "none lost, none duplicated, all replicas identical"
        } else {
            "WRONG:"
        }
    );
    outcome.verification_errors.iter().for_each(|fault| println!("  {fault}"));
    for (fault_kind, stats) in &outcome.fault_stats {
        let outage_ms = stats.longest_outage.as_millis();
        println!("{:>6}  {}; longest outage {outage_ms} ms", stats.count, fault_kind.description());
    }
    for (action, stats) in &outcome.action_stats {
        println!(
            "{:>6}  {}; {} in progress at the fault",
            stats.count,
            action.description(),
            stats.interrupted
        );
    }
    if outcome.snapshot_reads > 0 {
        println!("{:>6}  snapshot reads checked", outcome.snapshot_reads);
    }
}
