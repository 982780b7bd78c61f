//! Chaos testing with a changing topology. Each round starts one operator action under load, and injects its
//! fault while the action is in progress:
//!
//! ```text
//! clients    |--- payments and snapshot reads ------------------------------------------|
//! operator          |--- split, move, add or remove ... ---------------------|
//! fault                  |--- inject ... heal ---|<-- at most two minutes -->|
//! check                                                                                  |--->
//! ```
//!
//! [`actions`] drives the cluster through its public API, and [`payments`] holds the load and the oracle.
//!
//! **Invariants.** No action is in progress between rounds. Automatic balancing is paused, so replicas move
//! only in the round of the action that moves them.
//!
//! Limits: three to five nodes, and one action at a time. Shards cannot be merged, so a run has a limited
//! number of splits.

mod actions;
mod payments;

pub use actions::OperatorAction;

use super::faults::{ChaosFault, ChaosRng, FaultInjector};
use super::sandbox::Sandbox;
use super::{
    ChaosConfig, ChaosOutcome, OutageMonitor, POLL_INTERVAL, RECOVERY_TIMEOUT, RESPONSES_AROUND_EACH_FAULT,
};
use crate::check::truncate_errors;
use crate::drive::join;
use crate::error::LoadResult;
use crate::target::ClusterTarget;
use crate::workload::Workload;
use actions::{Operator, Topology};
use fen_api::{Client, wire};
use fen_cluster::local::LocalCluster;
use payments::Payments;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The maximum number of nodes. Each has a process slot and, in the sandbox, a network.
pub(super) const NODE_COUNT_MAX: u16 = 5;
/// The number of clients that make payments.
const CLIENT_COUNT: usize = 8;

/// The measurements of one round.
struct RoundStats {
    longest_outage: Duration,
    snapshot_reads: u64,
    was_action_interrupted: bool,
}

/// Bootstraps a cluster from `processes`, and runs rounds until the time is up or a check fails.
pub(super) fn run_rounds(
    config: &ChaosConfig,
    mut processes: LocalCluster,
    sandbox: Option<&Sandbox>,
    workload: Workload,
    report: &mut dyn FnMut(&str),
) -> LoadResult<ChaosOutcome> {
    let topology = Topology::new(config.shards, &mut processes);
    let (payments, rng) = (Payments::new(workload), ChaosRng::new(config.seed));
    let mut runner = ReshardingRunner { processes, sandbox, topology, payments, rng };
    runner.bootstrap(config.shards)?;
    let (mut outcome, mut remaining_faults, started) = (ChaosOutcome::default(), Vec::new(), Instant::now());
    while outcome.needs_another_round(config, started) {
        let fault_kind = ChaosFault::draw(&mut remaining_faults, config.is_sandboxed, &mut runner.rng);
        let action = runner.topology.draw_action(&mut runner.rng);
        let description = format!("{}, {}", action.description(), fault_kind.description());
        let result = runner
            .run_round(action, fault_kind)
            .and_then(|round| Ok((round, runner.check_ledger(fault_kind)?)));
        let mut errors = runner.payments.take_errors();
        if result.is_err() {
            report(&format!("round {} failed: {description}", outcome.rounds + 1));
            for error in &errors {
                report(error);
            }
        }
        let (round, mismatches) = result?;
        errors.extend(mismatches);
        outcome.verification_errors = truncate_errors(errors);
        outcome.acknowledged_transfers = runner.payments.acknowledged_transfer_count();
        outcome.snapshot_reads += round.snapshot_reads;
        let stats = outcome.action_stats.entry(action).or_default();
        stats.count += 1;
        stats.interrupted += u64::from(round.was_action_interrupted);
        let timing = if round.was_action_interrupted { "during" } else { "after" };
        let (shards, nodes) = (runner.topology.shard_count(), runner.topology.members().len());
        let description = format!("{description} {timing} the action; {shards} shards on {nodes} nodes");
        report(&outcome.record_round(fault_kind, round.longest_outage, &description));
    }
    Ok(outcome)
}

/// Holds the cluster, its expected topology and the expected balances between rounds.
struct ReshardingRunner<'a> {
    processes: LocalCluster,
    sandbox: Option<&'a Sandbox>,
    topology: Topology,
    payments: Payments,
    rng: ChaosRng,
}

impl ReshardingRunner<'_> {
    /// Returns a client for the current members. Must be called inside the async runtime.
    fn new_client(&self) -> LoadResult<Client> {
        let address = |index: &usize| self.processes.node_details(*index).3.to_string();
        let endpoints: Vec<String> = self.topology.members().iter().map(address).collect();
        Ok(self.processes.client_for_endpoints(&endpoints)?)
    }

    fn connect(&self) -> LoadResult<ClusterTarget> {
        ClusterTarget::connect(&|| self.new_client())
    }

    fn bootstrap(&self, shards: u32) -> LoadResult<()> {
        let cluster = self.connect()?;
        self.topology.bootstrap(&self.processes, &cluster, shards)?;
        self.payments.open_accounts(&cluster)?;
        Ok(cluster.block_on(cluster.next_client().rebalance(wire::RebalanceAction::Pause))?)
    }

    /// Runs one action and one fault under load. On success, every payment has a known outcome.
    fn run_round(&mut self, action: OperatorAction, fault_kind: ChaosFault) -> LoadResult<RoundStats> {
        let cluster = &self.connect()?;
        let snapshot_client = &cluster.block_on(async { self.new_client() })?.with_snapshot_reads();
        let (payments, monitor, stop) = (&self.payments, &OutageMonitor::default(), &AtomicBool::new(false));
        let injector = FaultInjector {
            node_processes: &mut self.processes,
            sandbox: self.sandbox,
            cluster,
            rng: &mut self.rng,
        };
        let mut operator = Operator { topology: &mut self.topology, injector };
        std::thread::scope(|scope| {
            let clients: Vec<_> = (0..CLIENT_COUNT)
                .map(|_| scope.spawn(move || payments.pay_until_stopped(cluster, monitor, stop)))
                .collect();
            let reader =
                scope.spawn(move || payments.check_snapshots_until_stopped(cluster, snapshot_client, stop));
            let action_result = monitor.wait_for_responses(RESPONSES_AROUND_EACH_FAULT).and_then(|()| {
                monitor.gaps.reset();
                let was_interrupted = operator.run_action_with_fault(action, fault_kind)?;
                monitor.wait_for_responses(RESPONSES_AROUND_EACH_FAULT).map(|()| was_interrupted)
            });
            stop.store(true, Ordering::Relaxed);
            let was_action_interrupted = action_result?;
            clients.into_iter().for_each(join);
            let snapshot_reads = join(reader);
            Ok(RoundStats { longest_outage: monitor.gaps.longest(), snapshot_reads, was_action_interrupted })
        })
    }

    /// Checks the ledger after a round and returns the problems found. Retries after the faults from which a node
    /// recovers asynchronously: bit rot, and a full disk, during which the trial balance includes clearing accounts.
    fn check_ledger(&self, fault_kind: ChaosFault) -> LoadResult<Vec<String>> {
        let cluster = self.connect()?;
        let may_retry = matches!(fault_kind, ChaosFault::BitRot | ChaosFault::FullDisk);
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        loop {
            let mismatches = self.payments.find_mismatches(&cluster)?;
            if mismatches.is_empty() || !may_retry || Instant::now() > deadline {
                return Ok(mismatches);
            }
            std::thread::sleep(POLL_INTERVAL * 100);
        }
    }
}
