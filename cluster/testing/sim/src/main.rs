//! The simulator's command-line entry point.
//!
//! ```text
//! fen-sim 7                    one seed, with its trace
//! fen-sim --seeds 500          500 seeds, each in its own process, and a summary
//! fen-sim --minutes 60         as many seeds as fit in 60 minutes
//! fen-sim --old-disks --seeds 5    only seeds in which a node restarts from an older disk image
//! fen-sim --sites 7            a standby site takes over from a lost one; also with --seeds and --minutes
//! fen-sim --recovery 7         splits and node changes, then a failover, switchover or restore; also with --seeds
//! fen-sim --losses 7           disks, archive files and backups are destroyed, and the rest is recovered; also with --seeds
//! fen-sim --failures           a command that fails on every replica of its shard
//! fen-sim --scripts            the golden scripts on three nodes whose leaders are killed
//! fen-sim --growth             three nodes join three under load; prints the longest pause
//! fen-sim --stall              a leader or all disks stall; fails if a command is sent twice or an election follows
//! fen-sim --outage             a shard has no quorum; fails if retries flood it or healthy shards are delayed
//! fen-sim --partition          one link is cut; fails if payments stop or a working replica is replaced
//! fen-sim --upgrade compat/0.3.0/cross-shard.tar.xz    upgrades released data, with crashes after each log entry
//! fen-sim --upgrade compat/0.3.0/cross-shard.tar.xz --split    the same with a shard split in progress
//! fen-sim --nodes 100 --shards 256    messages and bytes per transfer in a cluster of this size
//! ```

use clap::Parser;
use fen_sim::batch::{SeedBudget, SeedFilter};
use fen_sim::{
    batch, entropy, failures, growth, marks, outage, partition, run, scale, scripts, sites, stall, upgrade,
};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::PoisonError;
use std::time::Duration;

/// Simulates a whole cluster from a seed.
#[derive(Parser, Debug)]
#[command(
    after_help = "Examples:\n  fen-sim 7\n  fen-sim --seeds 500\n  fen-sim --minutes 60\n  fen-sim --seeds 500 --from 10000 --jobs 2"
)]
#[allow(clippy::struct_excessive_bools, reason = "each is a command-line flag")]
struct SimOptions {
    /// Runs one seed and prints its trace.
    seed: Option<u64>,
    /// Runs this many seeds and prints a summary.
    #[arg(long, conflicts_with = "seed")]
    seeds: Option<u64>,
    /// Runs seeds for this long and prints a summary.
    #[arg(long, conflicts_with_all = ["seed", "seeds"])]
    minutes: Option<u64>,
    /// The first seed. Derived from the current time by default.
    #[arg(long)]
    from: Option<u64>,
    /// The golden scripts, on three nodes whose leaders are killed between lines as determined by the seed (default 0).
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    scripts: bool,
    /// A command fails an assertion on every replica of its shard, as determined by the seed (default 0).
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    failures: bool,
    /// Two sites, of which the first one is lost.
    #[arg(long, group = "scenario")]
    sites: bool,
    /// Splits and node changes, followed by a failover, a switchover or a point-in-time restore.
    #[arg(long, group = "scenario")]
    recovery: bool,
    /// Any subset of disks, archive files and backups is destroyed, and the cluster is recovered from the rest.
    #[arg(long, group = "scenario")]
    losses: bool,
    /// Runs only seeds in which a node restarts from an older disk image.
    #[arg(long, group = "scenario", conflicts_with = "seed")]
    old_disks: bool,
    /// Three nodes join a cluster of three under load; fails if payments pause for a second.
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    growth: bool,
    /// A leader or all disks stall; fails if a command is sent twice or an election follows.
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    stall: bool,
    /// A shard has no quorum; fails if retries flood it or healthy shards are delayed.
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    outage: bool,
    /// One link is cut; fails if payments stop or a working replica is replaced.
    #[arg(long, group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    partition: bool,
    /// Upgrades the released cluster, backup or standby in this archive, with crashes after each log entry; fails if the books differ.
    #[arg(long, value_name = "ARCHIVE", group = "scenario", conflicts_with_all = ["seeds", "minutes"])]
    upgrade: Option<PathBuf>,
    /// The old release of `--upgrade` stops during a shard split.
    #[arg(long, requires = "upgrade")]
    split: bool,
    /// Counts the messages and bytes per transfer in a cluster of this many nodes, without faults.
    #[arg(long, requires = "shards", value_parser = clap::value_parser!(u64).range(3..=256))]
    nodes: Option<u64>,
    /// The number of shards for `--nodes`.
    #[arg(long, requires = "nodes", value_parser = clap::value_parser!(u32).range(2..=256))]
    shards: Option<u32>,
    /// The number of parallel processes.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Runs one seed and prints one line of JSON.
    #[arg(long, hide = true)]
    quiet: bool,
    /// Enables each mutation in turn and reports how many seeds it took to detect.
    #[cfg(feature = "mutations")]
    #[arg(long, conflicts_with_all = ["seed", "seeds", "minutes"])]
    mutations: bool,
    /// The number of the mutation to enable in this process.
    #[cfg(feature = "mutations")]
    #[arg(long, hide = true)]
    bug: Option<usize>,
    /// Also prints the nodes' logs.
    #[arg(long)]
    log: bool,
}

fn main() -> ExitCode {
    let options = SimOptions::parse();
    #[cfg(feature = "mutations")]
    if options.mutations {
        return fen_sim::mutations::run(options.jobs);
    }
    let size = options.nodes.zip(options.shards);
    if options.scripts
        || options.failures
        || options.growth
        || options.stall
        || options.outage
        || options.partition
        || options.upgrade.is_some()
        || size.is_some()
    {
        let (seed, released_cluster) = (options.seed.unwrap_or(0), options.upgrade.clone());
        let run = move || match size {
            Some((nodes, shards)) => scale::run(seed, nodes, shards),
            None if options.growth => growth::run(seed),
            None if options.stall => stall::run(seed),
            None if options.outage => outage::run(seed),
            None if options.partition => partition::run(seed),
            None if options.failures => failures::run(seed),
            None => released_cluster
                .map_or_else(|| scripts::run(seed), |archive| upgrade::run(seed, &archive, options.split)),
        };
        entropy::set_seed(seed);
        if options.log {
            marks::install_subscriber(true);
        }
        // A new thread reinitialises its random state, now that the seed is set.
        let result = std::thread::spawn(run).join();
        return result.unwrap_or(ExitCode::from(1));
    }
    if let Some(seed) = options.seed {
        return run_single_seed(seed, &options);
    }
    let time_budget = |minutes: u64| SeedBudget::TimeLimit(Duration::from_secs(minutes.saturating_mul(60)));
    let Some(budget) = options.seeds.map(SeedBudget::SeedCount).or(options.minutes.map(time_budget)) else {
        eprintln!("specify a seed, --seeds or --minutes: see --help");
        return ExitCode::from(2);
    };
    let kind = match (options.sites, options.old_disks) {
        (true, _) => SeedFilter::TwoSites,
        (_, true) => SeedFilter::StaleDiskRestarts,
        _ if options.recovery => SeedFilter::DisasterRecovery,
        _ if options.losses => SeedFilter::Losses,
        _ => SeedFilter::Any,
    };
    batch::run(budget, options.from, options.jobs, kind)
}

fn run_single_seed(seed: u64, options: &SimOptions) -> ExitCode {
    entropy::set_seed(seed);
    #[cfg(feature = "mutations")]
    options.bug.and_then(|number| fen_sim::mutations::INJECTABLE_BUGS.get(number)).into_iter().for_each(
        |bug| {
            fen_sim::mutations::inject(*bug);
        },
    );
    marks::install_subscriber(options.log);
    let panics = run::install_panic_hook();
    // A new thread reinitialises its random state, now that the seed is set.
    let verbose = !options.quiet;
    let run = match (options.sites, options.recovery) {
        (true, _) => sites::run,
        (_, true) => sites::recovery::run,
        _ if options.losses => sites::recovery::run_losses,
        _ => run::run,
    };
    let result = std::thread::spawn(move || run(seed, verbose)).join();
    let panic = panics.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let mut outcome = match result {
        Ok(outcome) => outcome,
        Err(_panicked) => {
            eprintln!("seed {seed}: {}", panic.unwrap_or_default());
            return ExitCode::from(1);
        }
    };
    outcome.failure = outcome.failure.or(panic.map(|message| format!("panicked: {message}")));
    if options.quiet {
        println!("{}", serde_json::to_string(&outcome).unwrap_or_default());
    } else {
        println!(
            "hash {:016x}, {} transfers acknowledged",
            outcome.trace_hash, outcome.acknowledged_transfers
        );
        match &outcome.failure {
            None => println!("seed {seed} passed"),
            Some(failure) => println!("seed {seed} FAILED: {failure}"),
        }
    }
    ExitCode::from(u8::from(outcome.failure.is_some()))
}
