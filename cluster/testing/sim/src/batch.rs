//! Runs a batch of seeds, each in its own process, and summarises the results.

use crate::marks::EXPECTED_COVERAGE_POINTS;
use crate::plan::RunPlan;
use crate::run::RunOutcome;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Wall-clock timeout for one seed.
const SEED_TIMEOUT: Duration = Duration::from_mins(10);

/// Interval at which child processes are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Totals over all seeds.
#[derive(Default)]
struct SeedTotals {
    seeds_run: u64,
    virtual_ms: u64,
    acknowledged_transfers: u64,
    injected_fault_counts: BTreeMap<String, u64>,
    coverage_counts: BTreeMap<String, u64>,
    failed_seeds: Vec<(u64, String)>,
}

impl SeedTotals {
    /// Adds an outcome to the totals and returns its failure, if any.
    fn add_outcome(&mut self, outcome: RunOutcome) -> Option<String> {
        self.seeds_run += 1;
        self.virtual_ms += outcome.virtual_ms;
        self.acknowledged_transfers += outcome.acknowledged_transfers;
        for (into, from) in [
            (&mut self.injected_fault_counts, outcome.injected_fault_counts),
            (&mut self.coverage_counts, outcome.coverage_counts),
        ] {
            for (name, count) in from {
                *into.entry(name).or_default() += count;
            }
        }
        outcome.failure
    }
}

/// Regression seeds: seeds that failed in the past, each with a one-line description. They run first.
const REGRESSION_SEEDS: &str = include_str!("../seeds.txt");
/// Regression seeds for the two-site simulation.
const SITE_REGRESSION_SEEDS: &str = include_str!("../site_seeds.txt");
/// Regression seeds for recoveries after changes of the topology.
const LOSS_REGRESSION_SEEDS: &str = include_str!("../loss_seeds.txt");

fn parse_seeds(list: &str) -> impl Iterator<Item = u64> {
    list.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok())
}

/// Directory for the traces of failed seeds.
const TRACE_DIR: &str = "target/sim";

/// The number of seeds to run.
#[derive(Clone, Copy, Debug)]
pub enum SeedBudget {
    /// A fixed number of seeds.
    SeedCount(u64),
    /// As many seeds as can be started within this duration.
    TimeLimit(Duration),
}

/// The selection of seeds to run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeedFilter {
    /// All seeds.
    Any,
    /// Seeds in which a node restarts from an older image of its disk.
    StaleDiskRestarts,
    /// All seeds, simulating two sites.
    TwoSites,
    /// All seeds, combining changes of the topology with a recovery.
    DisasterRecovery,
    /// All seeds, with combined losses of disks and files.
    Losses,
}

impl SeedFilter {
    fn includes_seed(self, seed: u64) -> bool {
        self != Self::StaleDiskRestarts || RunPlan::generate(seed).restores_disk_image()
    }
}

/// Runs the seeds and prints the summary. The first seed is run again at the end to check that it is
/// deterministic.
pub fn run(budget: SeedBudget, from: Option<u64>, jobs: usize, kind: SeedFilter) -> ExitCode {
    let seed_from_clock =
        || SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_secs() * 1_000);
    let start_seed = from.unwrap_or_else(seed_from_clock);
    let first = (start_seed..=u64::MAX).find(|seed| kind.includes_seed(*seed)).unwrap_or(start_seed);
    println!("running the regression seeds, then seeds from {first}");
    let started = Instant::now();
    let count = if let SeedBudget::SeedCount(seeds) = budget { seeds } else { u64::MAX };
    let is_in_time = |seed: &u64| match budget {
        SeedBudget::SeedCount(_) => true,
        SeedBudget::TimeLimit(time) => *seed == first || started.elapsed() < time,
    };
    let (regression_seeds, arguments): (_, &[&str]) = match kind {
        SeedFilter::Any | SeedFilter::StaleDiskRestarts => (parse_seeds(REGRESSION_SEEDS), &[]),
        SeedFilter::TwoSites => (parse_seeds(SITE_REGRESSION_SEEDS), &["--sites"]),
        SeedFilter::DisasterRecovery => (parse_seeds(""), &["--recovery"]),
        SeedFilter::Losses => (parse_seeds(LOSS_REGRESSION_SEEDS), &["--losses"]),
    };
    let new_seeds = (first..).filter(|seed| kind.includes_seed(*seed)).zip(0..count).map(|(seed, _)| seed);
    let (mut totals, mut first_hash) = (SeedTotals::default(), None);
    let all = regression_seeds.chain(new_seeds.take_while(is_in_time)).chain([first]);
    run_seeds_in_subprocesses(all, jobs, arguments, |seed, outcome| {
        let failure = match outcome {
            Ok(outcome) if seed == first && first_hash.is_some_and(|hash| hash != outcome.trace_hash) => {
                Some("non-deterministic: the second run had a different hash".to_owned())
            }
            Ok(_unchanged) if seed == first && first_hash.is_some() => None,
            Ok(outcome) => {
                first_hash = first_hash.or((seed == first).then_some(outcome.trace_hash));
                totals.add_outcome(outcome)
            }
            Err(message) => Some(message),
        };
        if let Some(message) = failure {
            println!("seed {seed} FAILED: {message}");
            totals.failed_seeds.push((seed, message));
        }
        true
    });
    print_summary(&totals, started.elapsed());
    for (seed, _) in &totals.failed_seeds {
        match save_trace(*seed, arguments) {
            Ok(path) => println!("the trace of seed {seed} is in {}", path.display()),
            Err(error) => println!("cannot save the trace of seed {seed}: {error}"),
        }
    }
    ExitCode::from(u8::from(!totals.failed_seeds.is_empty()))
}

/// Reruns a seed verbosely and writes its trace to a file.
fn save_trace(seed: u64, arguments: &[&str]) -> std::io::Result<PathBuf> {
    let path = Path::new(TRACE_DIR).join(format!("{seed}.txt"));
    std::fs::create_dir_all(TRACE_DIR)?;
    let (out, started) = (File::create(&path)?, Instant::now());
    let mut command = Command::new(std::env::current_exe()?);
    let mut child =
        command.arg(seed.to_string()).args(arguments).stdout(out.try_clone()?).stderr(out).spawn()?;
    while child.try_wait()?.is_none() {
        if started.elapsed() > SEED_TIMEOUT {
            child.kill()?;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(path)
}

/// Runs seeds from 0 and returns how many completed up to the first oracle failure, and that failure.
pub fn first_failure(seeds: u64, jobs: usize, arguments: &[&str]) -> Option<(u64, String)> {
    let (mut completed, mut found) = (0, None);
    run_seeds_in_subprocesses(0..seeds, jobs, arguments, |_seed, outcome| {
        completed += 1;
        let failure = outcome.map_or_else(Some, |outcome| outcome.failure);
        found = failure.map(|failure| (completed, failure));
        found.is_none()
    });
    found
}

/// Runs each seed in its own process, `jobs` at a time, until all have run or `on_result` returns `false`.
fn run_seeds_in_subprocesses(
    seeds: impl Iterator<Item = u64>,
    jobs: usize,
    arguments: &[&str],
    mut on_result: impl FnMut(u64, Result<RunOutcome, String>) -> bool,
) {
    let mut pending = seeds.peekable();
    let mut running: Vec<(u64, Child, Instant)> = Vec::new();
    while pending.peek().is_some() || !running.is_empty() {
        while running.len() < jobs.max(1)
            && let Some(seed) = pending.next()
        {
            match spawn_seed_process(seed, arguments) {
                Ok(child) => running.push((seed, child, Instant::now())),
                Err(error) => drop(on_result(seed, Err(error.to_string()))),
            }
        }
        let mut should_continue = true;
        let mut still_running = Vec::new();
        for (seed, mut child, started) in running {
            match child.try_wait() {
                Ok(None) if started.elapsed() < SEED_TIMEOUT => still_running.push((seed, child, started)),
                Ok(None) => {
                    drop(child.kill());
                    should_continue &= on_result(seed, Err("timed out".to_owned()));
                }
                Ok(Some(_)) | Err(_) => {
                    let outcome =
                        read_outcome(child).ok_or_else(|| "exited without reporting a result".to_owned());
                    should_continue &= on_result(seed, outcome);
                }
            }
        }
        running = still_running;
        if !should_continue {
            for (_, child, _) in &mut running {
                drop(child.kill());
            }
            return;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn spawn_seed_process(seed: u64, arguments: &[&str]) -> std::io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(seed.to_string()).arg("--quiet").args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()
}

fn read_outcome(mut child: Child) -> Option<RunOutcome> {
    let mut text = String::new();
    child.stdout.take()?.read_to_string(&mut text).ok()?;
    serde_json::from_str(text.lines().last()?).ok()
}

fn print_summary(totals: &SeedTotals, wall_time: Duration) {
    let hours = totals.virtual_ms / 3_600_000;
    let minutes = totals.virtual_ms / 60_000 % 60;
    println!(
        "{} seeds in {:.0} s: {hours} h {minutes} min of virtual time, {} transfers acknowledged",
        totals.seeds_run,
        wall_time.as_secs_f64(),
        totals.acknowledged_transfers
    );
    println!("faults:");
    totals.injected_fault_counts.iter().for_each(|(kind, count)| println!("{count:>9}  {kind}"));
    println!("coverage marks:");
    totals.coverage_counts.iter().for_each(|(name, count)| println!("{count:>9}  {name}"));
    for name in EXPECTED_COVERAGE_POINTS.iter().filter(|name| !totals.coverage_counts.contains_key(**name)) {
        println!("    never  {name}");
    }
    println!("failed: {}", totals.failed_seeds.len());
    for (seed, failure) in &totals.failed_seeds {
        println!("  seed {seed}: {failure}");
    }
}
