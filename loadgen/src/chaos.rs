//! Chaos: real processes of a cluster on this machine, killed, stopped and replaced while clients pay, round after
//! round; after each round every answer is added up again, and all members must have the same books.
//!
//! A round: the load runs; when some hundred payments are answered, one trouble strikes; when some hundred more are,
//! the load ends. Then the check ([`crate::check`]): each account of the workload holds exactly what the answers add
//! up to, so nothing acknowledged is lost and nothing is there twice; and the cluster's own verification finds no
//! fault, and one digest for each shard. Payments go between shards as well as within them.
//!
//! **Invariants.** What the rounds do follows from the seed; when exactly it strikes does not, since processes are
//! real. Every process that is started ends with the run, stopped ones too.
//!
//! Where namespaces are permitted, each node is in a network of its own and speaks TLS, ways between them are cut, and
//! one node has a small disk that fills up ([`sandbox`]); elsewhere these troubles are left out.
//!
//! Limits: three nodes, and of a shard's members never more than one whose disk is gone or rots. Deliberately absent:
//! lines that lose and reorder, which the simulator has (`cluster/testing/sim`).

pub mod sandbox;
mod faults;

pub use faults::ChaosFault;

use crate::ProgressWatch;
use crate::check::Expected;
use crate::drive::{LoadConfig, drive, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::run_dir::RunDir;
use crate::target::Cluster;
use crate::workload::{AccountDistribution, IdScheme, TransferMix, Workload};
use fen_cluster::local::{Hosts, Layout, LocalCluster};
use sandbox::Sandbox;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use faults::{Rng, FaultInjector};

/// Nodes, and copies of each shard.
const NODES: u16 = 3;
/// What a cluster may take to answer again, or to come to one place of its log.
const TIMEOUT: Duration = Duration::from_mins(1);
/// Answers before a trouble strikes, and after it is over.
const RESPONSES_PER_PHASE: u64 = 300;
/// How often conditions are looked at.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// What to run.
#[derive(Clone, Debug)]
pub struct ChaosConfig {
    /// Rounds begin for so long.
    pub duration: Duration,
    /// And no more of them than this.
    pub rounds_max: u64,
    /// Of the troubles and the payments.
    pub seed: u64,
    /// How many shards.
    pub shards: u32,
    /// Where the data goes and stays; a temporary directory if there is none.
    pub data: Option<PathBuf>,
    /// Whether this process is [inside](sandbox::enter).
    pub is_sandboxed: bool,
}

/// One kind of trouble, over all rounds.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct FaultStats {
    /// How often.
    pub count: u64,
    /// The longest time without any answer in its rounds.
    pub longest_outage: Duration,
}

/// How it ended.
#[derive(Clone, Default, Debug)]
pub struct ChaosOutcome {
    /// Rounds that were checked.
    pub rounds: u64,
    /// Transfers acknowledged, all of them found again.
    pub acknowledged: u64,
    /// By kind.
    pub fault_stats: BTreeMap<ChaosFault, FaultStats>,
    /// What was wrong after the last round; nothing where all is right.
    pub faults: Vec<String>,
}

/// Counts answers, and the longest time without one.
struct OutageMonitor {
    start: Instant,
    last_us: AtomicU64,
    longest_us: AtomicU64,
    responses: AtomicU64,
}

impl OutageMonitor {
    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn wait_for(&self, more: u64) -> LoadResult<()> {
        let (target, deadline) = (self.responses.load(Ordering::Relaxed) + more, Instant::now() + TIMEOUT);
        while self.responses.load(Ordering::Relaxed) < target {
            if Instant::now() > deadline {
                return Err(LoadError::Process("the cluster does not answer any more".to_owned()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

impl ProgressWatch for OutageMonitor {
    fn step(&self, _name: &'static str, _total: u64) {}
    fn done(&self, _count: u64) {}
    fn batch_completed(&self, _batch: u64) {
        let now = self.now();
        let gap = now.saturating_sub(self.last_us.swap(now, Ordering::Relaxed));
        self.longest_us.fetch_max(gap, Ordering::Relaxed);
        self.responses.fetch_add(1, Ordering::Relaxed);
    }
}

/// Runs rounds until the time is over, or something is wrong; `tell` hears a line for each. Where something is, all files
/// stay, but for those on the small disk.
///
/// # Errors
/// The place or a process breaks, or the cluster stops answering for good.
pub fn run(config: &ChaosConfig, program: &Path, report: &mut dyn FnMut(&str)) -> LoadResult<ChaosOutcome> {
    let mut run_dir = RunDir::open(config.data.as_deref())?;
    let result = runner(config, program, run_dir.path(), report);
    if !result.as_ref().is_ok_and(|outcome| outcome.faults.is_empty()) {
        run_dir.keep();
        report(&format!("the nodes' files, and what they had to tell, stay in {}", run_dir.path().display()));
    }
    result
}

fn runner(
    config: &ChaosConfig,
    program: &Path,
    run_dir: &Path,
    report: &mut dyn FnMut(&str),
) -> LoadResult<ChaosOutcome> {
    // The node at the first place has the small disk.
    let small_disk_path = run_dir.join("node-1");
    let sandbox = config.is_sandboxed.then(|| Sandbox::new(NODES, &small_disk_path)).transpose()?;
    let port = Layout::free_port(NODES).map_err(|error| LoadError::Process(format!("no port: {error}")))?;
    let hosts = sandbox.as_ref().map_or(Hosts::Loopback, |_| Hosts::From(sandbox::FIRST_NODE_ADDRESS));
    let layout = Layout { nodes: NODES, port, is_plaintext: sandbox.is_none(), hosts };
    let launchers = sandbox.as_ref().map(Sandbox::launchers).unwrap_or_default();
    let processes = LocalCluster::start_with_launchers(launchers, program, &layout.files(run_dir)?)?;
    let workload = Workload {
        seed: config.seed,
        accounts: 1_000,
        batch: 20,
        ids: IdScheme::Time,
        hot: AccountDistribution::Uniform,
        kinds: TransferMix::Plain,
        base: 0,
        crossing: None,
        refused_percent: 0,
    };
    let cluster = Cluster::connect_local(&processes)?;
    cluster.block_on(processes.bootstrap(config.shards))?;
    open_accounts(&cluster, &workload, &crate::NoProgress)?;
    drop(cluster);
    let (mut outcome, expected) = (ChaosOutcome::default(), Expected::new(workload));
    let rng = Rng(config.seed);
    let mut runner = ChaosRunner { shards: config.shards, processes, sandbox, expected, next_batch: 0, rng };
    let started = Instant::now();
    // Every kind once, in an order of the seed, then the next lap.
    let mut remaining_faults: Vec<ChaosFault> = Vec::new();
    while started.elapsed() < config.duration && outcome.rounds < config.rounds_max && outcome.faults.is_empty() {
        if remaining_faults.is_empty() {
            remaining_faults.extend(ChaosFault::all(config.is_sandboxed));
        }
        let fault_kind = remaining_faults.swap_remove(runner.rng.index(remaining_faults.len()));
        let outage = runner.round(fault_kind)?;
        outcome.faults = runner.check_ledger(fault_kind)?;
        outcome.rounds += 1;
        outcome.acknowledged = runner.expected.created();
        let stats = outcome.fault_stats.entry(fault_kind).or_default();
        stats.count += 1;
        stats.longest_outage = stats.longest_outage.max(outage);
        let (rounds, description) = (outcome.rounds, fault_kind.description());
        report(&format!(
            "round {rounds}: {description}; silent for {} ms; {} transfers acknowledged so far, {}",
            outage.as_millis(),
            outcome.acknowledged,
            if outcome.faults.is_empty() { "all there once" } else { "AND THE BOOKS ARE WRONG" }
        ));
    }
    Ok(outcome)
}

/// A run between two rounds.
struct ChaosRunner {
    shards: u32,
    // Before the networks, in which its processes are.
    processes: LocalCluster,
    sandbox: Option<Sandbox>,
    /// What all answers so far add up to.
    expected: Expected,
    /// The number of the next command.
    next_batch: u64,
    rng: Rng,
}

impl ChaosRunner {
    /// One round: the longest silence.
    fn round(&mut self, fault_kind: ChaosFault) -> LoadResult<Duration> {
        let cluster = Cluster::connect_local(&self.processes)?;
        let (workload, stop) = (self.expected.workload(), AtomicBool::new(false));
        let load = LoadConfig {
            stream: &workload,
            clients: 8,
            in_flight: 1,
            first: self.next_batch,
            end: u64::MAX / 2,
            stride: 1,
            rate: None,
            duration_max: None,
            stop: Some(&stop),
            reads: false,
        };
        let monitor = OutageMonitor {
            start: Instant::now(),
            last_us: AtomicU64::new(0),
            longest_us: AtomicU64::new(0),
            responses: AtomicU64::new(0),
        };
        let load_result = std::thread::scope(|scope| {
            let load_thread = scope.spawn(|| drive(&cluster, &load, &monitor));
            let injected = monitor
                .wait_for(RESPONSES_PER_PHASE)
                .and_then(|()| {
                    monitor.longest_us.store(0, Ordering::Relaxed);
                    let shard = 1 + u32::try_from(self.rng.below(u64::from(self.shards))).unwrap_or(0);
                    let (processes, rng) = (&mut self.processes, &mut self.rng);
                    FaultInjector { processes, sandbox: self.sandbox.as_ref(), cluster: &cluster, rng }
                        .inject(fault_kind, shard)
                })
                .and_then(|()| monitor.wait_for(RESPONSES_PER_PHASE));
            stop.store(true, Ordering::Relaxed);
            let load_result =
                load_thread.join().map_err(|_| LoadError::Process("a client thread panicked".to_owned()))?;
            injected?;
            load_result
        })?;
        for batch in load_result.batches() {
            self.expected.add(batch, &load_result.outcomes);
        }
        self.next_batch = load_result.sent.iter().map(|sent| sent.end).max().unwrap_or(self.next_batch);
        Ok(Duration::from_micros(monitor.longest_us.load(Ordering::Relaxed)))
    }
    /// What is wrong with the books after a round. Rot is found and repaired in its own time.
    fn check_ledger(&self, fault_kind: ChaosFault) -> LoadResult<Vec<String>> {
        let cluster = Cluster::connect_local(&self.processes)?;
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let faults = self.expected.compare(&cluster)?;
            if faults.is_empty() || fault_kind != ChaosFault::BitRot || Instant::now() > deadline {
                return Ok(faults);
            }
            std::thread::sleep(POLL_INTERVAL * 100);
        }
    }
}
