//! Many seeds, each in a process of its own, and what they came to.

use crate::marks::MARKS;
use crate::plan::RunPlan;
use crate::run::RunOutcome;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// What a seed may take of the clock on the wall.
const SEED_PATIENCE: Duration = Duration::from_mins(10);

/// How often processes are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// Everything, added up.
#[derive(Default)]
struct SeedTotals {
    seeds: u64,
    virtual_ms: u64,
    acknowledged: u64,
    faults: BTreeMap<String, u64>,
    marks: BTreeMap<String, u64>,
    failed: Vec<(u64, String)>,
}

impl SeedTotals {
    /// What was wrong, if anything was.
    fn add(&mut self, outcome: RunOutcome) -> Option<String> {
        self.seeds += 1;
        self.virtual_ms += outcome.virtual_ms;
        self.acknowledged += outcome.acknowledged;
        for (into, from) in [(&mut self.faults, outcome.faults), (&mut self.marks, outcome.marks)] {
            for (name, count) in from {
                *into.entry(name).or_default() += count;
            }
        }
        outcome.failure
    }
}

/// Seeds that failed once, each with a line of its story; they are run first.
const KEPT: &str = include_str!("../seeds.txt");
/// The same of two sites.
const KEPT_OF_SITES: &str = include_str!("../site_seeds.txt");

fn kept(list: &str) -> impl Iterator<Item = u64> {
    list.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok())
}

/// Where the stories of seeds that failed are kept.
const STORIES: &str = "target/sim";

/// How many seeds.
#[derive(Clone, Copy, Debug)]
pub enum Many {
    /// So many.
    Seeds(u64),
    /// As many as begin within so long.
    Within(Duration),
}

/// Which seeds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeedKind {
    /// All.
    Any,
    /// Those in which a node comes back on an older image of its disk.
    OldDisks,
    /// All, with two sites.
    Sites,
}

impl SeedKind {
    fn has(self, seed: u64) -> bool {
        self != Self::OldDisks || RunPlan::draw(seed).has_old_disk()
    }
}

/// Runs them and prints the summary. The first seed comes once more at the end, and must run as it did before.
pub fn run(many: Many, from: Option<u64>, jobs: usize, kind: SeedKind) -> ExitCode {
    let drawn = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_secs() * 1_000);
    let begins = from.unwrap_or_else(drawn);
    let first = (begins..=u64::MAX).find(|seed| kind.has(*seed)).unwrap_or(begins);
    println!("the seeds that failed once, then from {first} on");
    let begun = Instant::now();
    let count = if let Many::Seeds(seeds) = many { seeds } else { u64::MAX };
    let is_in_time = |seed: &u64| match many {
        Many::Seeds(_) => true,
        Many::Within(time) => *seed == first || begun.elapsed() < time,
    };
    let (kept, arguments): (_, &[&str]) = match kind {
        SeedKind::Any | SeedKind::OldDisks => (kept(KEPT), &[]),
        SeedKind::Sites => (kept(KEPT_OF_SITES), &["--sites"]),
    };
    let new = (first..).filter(|seed| kind.has(*seed)).zip(0..count).map(|(seed, _)| seed);
    let (mut sum, mut first_hash) = (SeedTotals::default(), None);
    let all = kept.chain(new.take_while(is_in_time)).chain([first]);
    each(all, jobs, arguments, |seed, outcome| {
        let failure = match outcome {
            Ok(outcome) if seed == first && first_hash.is_some_and(|hash| hash != outcome.hash) => {
                Some("it ran otherwise the second time".to_owned())
            }
            Ok(_as_before) if seed == first && first_hash.is_some() => None,
            Ok(outcome) => {
                first_hash = first_hash.or(Some(outcome.hash).filter(|_| seed == first));
                sum.add(outcome)
            }
            Err(words) => Some(words),
        };
        if let Some(words) = failure {
            println!("seed {seed} FAILED: {words}");
            sum.failed.push((seed, words));
        }
        true
    });
    print(&sum, begun.elapsed());
    for (seed, _) in &sum.failed {
        match keep_story(*seed, arguments) {
            Ok(path) => println!("the story of seed {seed} is in {}", path.display()),
            Err(error) => println!("the story of seed {seed} cannot be kept: {error}"),
        }
    }
    ExitCode::from(u8::from(!sum.failed.is_empty()))
}

/// Runs a seed once more, aloud, into a file.
fn keep_story(seed: u64, arguments: &[&str]) -> std::io::Result<PathBuf> {
    let path = Path::new(STORIES).join(format!("{seed}.txt"));
    std::fs::create_dir_all(STORIES)?;
    let (out, begun) = (File::create(&path)?, Instant::now());
    let mut command = Command::new(std::env::current_exe()?);
    let mut child =
        command.arg(seed.to_string()).args(arguments).stdout(out.try_clone()?).stderr(out).spawn()?;
    while child.try_wait()?.is_none() {
        if begun.elapsed() > SEED_PATIENCE {
            child.kill()?;
        }
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(path)
}

/// After how many seeds, from 0 on, an oracle speaks.
pub fn first_failure(seeds: u64, jobs: usize, arguments: &[&str]) -> Option<(u64, String)> {
    let (mut done, mut found) = (0, None);
    each(0..seeds, jobs, arguments, |_seed, outcome| {
        done += 1;
        let failure = outcome.map_or_else(Some, |outcome| outcome.failure);
        found = failure.map(|failure| (done, failure));
        found.is_none()
    });
    found
}

/// Each seed in a process of its own, some at once, until there are no more or `done` wants none.
fn each(
    seeds: impl Iterator<Item = u64>,
    jobs: usize,
    arguments: &[&str],
    mut done: impl FnMut(u64, Result<RunOutcome, String>) -> bool,
) {
    let mut waiting = seeds.peekable();
    let mut running: Vec<(u64, Child, Instant)> = Vec::new();
    while waiting.peek().is_some() || !running.is_empty() {
        while running.len() < jobs.max(1)
            && let Some(seed) = waiting.next()
        {
            match start(seed, arguments) {
                Ok(child) => running.push((seed, child, Instant::now())),
                Err(error) => drop(done(seed, Err(error.to_string()))),
            }
        }
        let mut goes_on = true;
        let mut still = Vec::new();
        for (seed, mut child, since) in running {
            match child.try_wait() {
                Ok(None) if since.elapsed() < SEED_PATIENCE => still.push((seed, child, since)),
                Ok(None) => {
                    drop(child.kill());
                    goes_on &= done(seed, Err("it does not end".to_owned()));
                }
                Ok(Some(_)) | Err(_) => {
                    let outcome = outcome(child).ok_or_else(|| "it ended without a word".to_owned());
                    goes_on &= done(seed, outcome);
                }
            }
        }
        running = still;
        if !goes_on {
            for (_, child, _) in &mut running {
                drop(child.kill());
            }
            return;
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

fn start(seed: u64, arguments: &[&str]) -> std::io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(seed.to_string()).arg("--quiet").args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()
}

fn outcome(mut child: Child) -> Option<RunOutcome> {
    let mut text = String::new();
    child.stdout.take()?.read_to_string(&mut text).ok()?;
    serde_json::from_str(text.lines().last()?).ok()
}

fn print(sum: &SeedTotals, wall: Duration) {
    let hours = sum.virtual_ms / 3_600_000;
    let minutes = sum.virtual_ms / 60_000 % 60;
    println!(
        "{} seeds in {:.0} s: {hours} h {minutes} min of virtual time, {} transfers acknowledged",
        sum.seeds,
        wall.as_secs_f64(),
        sum.acknowledged
    );
    println!("faults:");
    sum.faults.iter().for_each(|(kind, count)| println!("{count:>9}  {kind}"));
    println!("reached:");
    sum.marks.iter().for_each(|(name, count)| println!("{count:>9}  {name}"));
    for name in MARKS.iter().filter(|name| !sum.marks.contains_key(**name)) {
        println!("    never  {name}");
    }
    println!("failed: {}", sum.failed.len());
    for (seed, failure) in &sum.failed {
        println!("  seed {seed}: {failure}");
    }
}
