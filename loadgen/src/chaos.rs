//! Chaos testing: kills, pauses and replaces the real processes of a local cluster while clients make
//! payments. After each round, all responses are reconciled with the ledger, and all replicas must be
//! identical.
//!
//! In each round the load starts, one fault is injected after a few hundred responses, and the load stops
//! after a few hundred more. Then the check runs ([`crate::check`]): each workload account must hold exactly
//! the sum of the acknowledged transfers, so none is lost or duplicated, and the cluster's own verification
//! must report no errors and a single digest per shard. The workload includes both single-shard and
//! cross-shard payments.
//!
//! **Invariants.** The seed determines the faults but not their exact timing, because the processes are real.
//! Every started process ends with the run, including paused ones.
//!
//! If namespaces are permitted, each node has its own network and uses TLS, links between nodes are cut, and
//! one node has a small disk that gets filled ([`sandbox`]). Otherwise these faults are skipped.
//!
//! With [`ChaosConfig::is_resharding`], each fault hits while an operator changes the topology
//! (`chaos/resharding.rs`).
//!
//! Limits: three nodes unless resharding, and at most one replica of a shard with a lost or corrupt disk.
//! Packet loss and reordering are deliberately left to the simulator (`cluster/testing/sim`).

mod faults;
mod resharding;
pub mod sandbox;

pub use faults::ChaosFault;
pub use resharding::OperatorAction;

use crate::ProgressObserver;
use crate::check::ExpectedLedger;
use crate::drive::{LoadConfig, drive_load, join, open_accounts};
use crate::error::{LoadError, LoadResult};
use crate::run_dir::RunDir;
use crate::target::ClusterTarget;
use crate::timing::ResponseGaps;
use crate::workload::Workload;
use faults::{ChaosRng, FaultInjector};
use fen_cluster::local::{LocalCluster, LocalClusterLayout, NodeIpAssignment};
use sandbox::Sandbox;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The number of nodes, which is also the number of replicas per shard.
const NODE_COUNT: u16 = 3;
/// Time limit after a fault for the cluster to respond again or for its replicas to converge on one log position.
const RECOVERY_TIMEOUT: Duration = Duration::from_mins(1);
/// Number of responses to wait for before injecting a fault and again after healing it.
const RESPONSES_AROUND_EACH_FAULT: u64 = 300;
/// The interval at which a chaos run polls for responses or for recovery from a fault.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The configuration of a chaos run.
#[derive(Clone, Debug)]
pub struct ChaosConfig {
    /// The time after which no new round starts.
    pub duration: Duration,
    /// The maximum number of rounds.
    pub rounds_max: u64,
    /// The seed for faults and payments.
    pub seed: u64,
    /// The initial number of shards.
    pub shards: u32,
    /// Whether each round also runs an [`OperatorAction`].
    pub is_resharding: bool,
    /// The data directory, which is retained. Defaults to a temporary directory.
    pub data_dir: Option<PathBuf>,
    /// Whether this process runs [inside the sandbox](sandbox::reexec_in_namespaces).
    pub is_sandboxed: bool,
}

/// Statistics for one kind of fault over all rounds.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct FaultStats {
    /// The number of rounds in which this fault was injected.
    pub count: u64,
    /// The longest time for which no client received a response, in any round with this fault.
    pub longest_outage: Duration,
}

/// Statistics for one kind of operator action over all rounds.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ActionStats {
    /// The number of rounds that ran this action.
    pub count: u64,
    /// The number of those rounds in which the action was still in progress just before the fault.
    pub interrupted: u64,
}

/// The result of a chaos run.
#[derive(Clone, Default, Debug)]
pub struct ChaosOutcome {
    /// The number of rounds completed. Each injects one fault and then verifies the ledger.
    pub rounds: u64,
    /// The number of acknowledged transfers, all of which were verified.
    pub acknowledged_transfers: u64,
    /// Statistics by kind of fault.
    pub fault_stats: BTreeMap<ChaosFault, FaultStats>,
    /// Statistics by kind of operator action. Empty unless resharding.
    pub action_stats: BTreeMap<OperatorAction, ActionStats>,
    /// The number of snapshot reads that were checked. Zero unless resharding.
    pub snapshot_reads: u64,
    /// The problems found after the last round. Empty on success.
    pub verification_errors: Vec<String>,
}

impl ChaosOutcome {
    fn needs_another_round(&self, config: &ChaosConfig, started: Instant) -> bool {
        started.elapsed() < config.duration
            && self.rounds < config.rounds_max
            && self.verification_errors.is_empty()
    }

    /// Counts a round whose check has run, and returns its line of progress output.
    fn record_round(&mut self, fault_kind: ChaosFault, outage: Duration, description: &str) -> String {
        self.rounds += 1;
        let stats = self.fault_stats.entry(fault_kind).or_default();
        stats.count += 1;
        stats.longest_outage = stats.longest_outage.max(outage);
        format!(
            "round {}: {description}; no response for {} ms; {} transfers acknowledged so far, {}",
            self.rounds,
            outage.as_millis(),
            self.acknowledged_transfers,
            if self.verification_errors.is_empty() {
                "all present exactly once"
            } else {
                "AND THE LEDGER IS INCORRECT"
            }
        )
    }
}

/// Counts responses and tracks the longest gap between them.
#[derive(Default)]
struct OutageMonitor {
    gaps: ResponseGaps,
    responses: AtomicU64,
}

impl OutageMonitor {
    fn wait_for_responses(&self, more: u64) -> LoadResult<()> {
        let (target, deadline) =
            (self.responses.load(Ordering::Relaxed) + more, Instant::now() + RECOVERY_TIMEOUT);
        while self.responses.load(Ordering::Relaxed) < target {
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess("the cluster has stopped responding".to_owned()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

impl ProgressObserver for OutageMonitor {
    fn batch_completed(&self, _batch: u64) {
        self.gaps.record_response();
        self.responses.fetch_add(1, Ordering::Relaxed);
    }
}

/// Runs rounds until the time is up or a check fails, passing one line per round to `report`. After a failure
/// all files are retained, except those on the sandbox's in-memory disk.
///
/// # Errors
/// Returns an error if the data directory or a process fails, or if the cluster stops responding permanently.
pub fn run_chaos_test(
    config: &ChaosConfig,
    program: &Path,
    report: &mut dyn FnMut(&str),
) -> LoadResult<ChaosOutcome> {
    let mut run_dir = RunDir::open(config.data_dir.as_deref())?;
    let result = run_rounds(config, program, run_dir.path(), report);
    if !result.as_ref().is_ok_and(|outcome| outcome.verification_errors.is_empty()) {
        run_dir.keep_after_run();
        report(&format!("the nodes' data and logs are retained in {}", run_dir.path().display()));
    }
    result
}

fn run_rounds(
    config: &ChaosConfig,
    program: &Path,
    run_dir: &Path,
    report: &mut dyn FnMut(&str),
) -> LoadResult<ChaosOutcome> {
    let node_count = if config.is_resharding { resharding::NODE_COUNT_MAX } else { NODE_COUNT };
    // The first node has the small disk.
    let small_disk_path = run_dir.join("node-1");
    let sandbox = config.is_sandboxed.then(|| Sandbox::new(node_count, &small_disk_path)).transpose()?;
    let ip_assignment = sandbox.as_ref().map_or(NodeIpAssignment::Loopback, |_| {
        NodeIpAssignment::SequentialFrom(sandbox::FIRST_NODE_ADDRESS)
    });
    let layout = LocalClusterLayout {
        is_plaintext: sandbox.is_none(),
        ip_assignment,
        ..LocalClusterLayout::on_free_ports(node_count)?
    };
    let launchers = sandbox.as_ref().map_or_default(Sandbox::command_prefixes);
    let processes =
        LocalCluster::start_with_launchers(launchers, program, &layout.ensure_config_files(run_dir)?)?;
    let workload = Workload::plain(config.seed, 1_000, 20);
    if config.is_resharding {
        return resharding::run_rounds(config, processes, sandbox.as_ref(), workload, report);
    }
    let cluster = ClusterTarget::connect_local(&processes)?;
    cluster.block_on(processes.bootstrap(config.shards))?;
    open_accounts(&cluster, &workload, &crate::NoProgress)?;
    drop(cluster);
    let (mut outcome, expected) = (ChaosOutcome::default(), ExpectedLedger::new(workload));
    let rng = ChaosRng::new(config.seed);
    let mut runner =
        ChaosRunner { shards: config.shards, processes, sandbox, expected, next_batch_number: 0, rng };
    let started = Instant::now();
    let mut remaining_faults: Vec<ChaosFault> = Vec::new();
    while outcome.needs_another_round(config, started) {
        let fault_kind = ChaosFault::draw(&mut remaining_faults, config.is_sandboxed, &mut runner.rng);
        let outage = runner.run_round(fault_kind)?;
        outcome.verification_errors = runner.check_ledger(fault_kind)?;
        outcome.acknowledged_transfers = runner.expected.expected_transfer_count();
        report(&outcome.record_round(fault_kind, outage, fault_kind.description()));
    }
    Ok(outcome)
}

/// Runs the rounds of a chaos test, and holds the cluster and the expected balances between them.
struct ChaosRunner {
    shards: u32,
    // Declared before `sandbox`, so that the processes are dropped before their networks.
    processes: LocalCluster,
    sandbox: Option<Sandbox>,
    /// The expected balances according to all responses so far.
    expected: ExpectedLedger,
    /// The number of the first batch of transfers that the next round sends.
    next_batch_number: u64,
    rng: ChaosRng,
}

impl ChaosRunner {
    /// Injects and heals one fault under load, and returns the longest gap between responses.
    fn run_round(&mut self, fault_kind: ChaosFault) -> LoadResult<Duration> {
        let cluster = ClusterTarget::connect_local(&self.processes)?;
        let (workload, stop) = (self.expected.workload(), AtomicBool::new(false));
        let load = LoadConfig {
            clients: 8,
            stop_flag: Some(&stop),
            ..LoadConfig::new(&workload, self.next_batch_number..u64::MAX / 2)
        };
        let monitor = OutageMonitor::default();
        let load_result = std::thread::scope(|scope| {
            let load_thread = scope.spawn(|| drive_load(&cluster, &load, &monitor));
            let injected = monitor
                .wait_for_responses(RESPONSES_AROUND_EACH_FAULT)
                .and_then(|()| {
                    monitor.gaps.reset();
                    let (node_processes, rng) = (&mut self.processes, &mut self.rng);
                    FaultInjector { node_processes, sandbox: self.sandbox.as_ref(), cluster: &cluster, rng }
                        .inject_and_heal(fault_kind, self.shards)
                })
                .and_then(|()| monitor.wait_for_responses(RESPONSES_AROUND_EACH_FAULT));
            stop.store(true, Ordering::Relaxed);
            let load_result = join(load_thread);
            injected?;
            load_result
        })?;
        for batch in load_result.sent_batch_numbers() {
            self.expected.add_batch(batch, &load_result.rejections);
        }
        self.next_batch_number =
            load_result.sent_batches.iter().map(|sent| sent.end).max().unwrap_or(self.next_batch_number);
        Ok(monitor.gaps.longest())
    }

    /// Checks the ledger after a round and returns the problems found. Retries after bit rot, which is
    /// detected and repaired asynchronously.
    fn check_ledger(&self, fault_kind: ChaosFault) -> LoadResult<Vec<String>> {
        let cluster = ClusterTarget::connect_local(&self.processes)?;
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        loop {
            let faults = self.expected.find_mismatches(&cluster)?;
            if faults.is_empty() || fault_kind != ChaosFault::BitRot || Instant::now() > deadline {
                return Ok(faults);
            }
            std::thread::sleep(POLL_INTERVAL * 100);
        }
    }
}
