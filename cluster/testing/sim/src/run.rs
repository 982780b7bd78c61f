//! Runs one seed: bootstraps the simulated cluster, runs clients while faults are injected, heals all faults,
//! waits for quiescence and checks the oracles.

mod disk_images;
mod faults;
mod late_responses;
mod membership;

use crate::clients::lender::Lender;
use crate::clients::officers::{self, SecurityOfficers};
use crate::clients::payroll::PayrollClient;
use crate::clients::trader::TradeFinanceClient;
use crate::clients::{BANK_ACCOUNT, ClientContext, ClientHistory, SimClient};
use crate::marks;
use crate::oracle::{self, ReplicaDigests};
use crate::plan::RunPlan;
use crate::rng::Rng;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use crate::wire::NetworkConditions;
use fen_book::AccountId;
use fen_cluster::NodeResourceLimits;
use fen_net::ReleaseVersions;
use fen_raft::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The result of a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunOutcome {
    /// The seed.
    pub seed: u64,
    /// The hash of the run's trace.
    #[serde(rename = "hash")]
    pub trace_hash: u64,
    /// The elapsed virtual time.
    pub virtual_ms: u64,
    /// The number of acknowledged transfers.
    #[serde(rename = "acknowledged")]
    pub acknowledged_transfers: u64,
    /// The number of injected faults, by kind.
    #[serde(rename = "faults")]
    pub injected_fault_counts: BTreeMap<String, u64>,
    /// The coverage marks that were reached.
    #[serde(rename = "marks")]
    pub coverage_counts: BTreeMap<String, u64>,
    /// The first failure that an oracle reported.
    pub failure: Option<String>,
}

/// The interval between supervision rounds.
const SUPERVISION_INTERVAL: Duration = Duration::from_millis(50);
/// The time within which all requests must complete after healing.
const RECOVERY_TIMEOUT: Duration = Duration::from_mins(2);
/// A shard that is not running this long after all nodes started has declined to start. Any possible repair
/// has finished by then.
const SHARD_START_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs a seed on this thread, with its own virtual clock.
pub fn run(seed: u64, verbose: bool) -> RunOutcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("building the runtime cannot fail");
    runtime.block_on(async {
        let plan = RunPlan::generate(seed);
        let trace = RunTrace::start(verbose);
        trace.log(&format!(
            "seed {seed}: {} nodes, {} shards, {} clients, {} lenders, {} payrolls, {} traders, {} faults",
            plan.node_count,
            plan.shard_count,
            plan.payment_client_count,
            plan.lending_clients_and_ops.0,
            plan.payroll_clients_and_files.0,
            plan.trading_clients_and_ops.0,
            plan.fault_schedule.len()
        ));
        let mut sim_run = SimRun::start_run(seed, plan, trace.clone()).await;
        sim_run.inject_faults().await;
        if !trace.has_failed() {
            sim_run.heal_and_settle().await;
        }
        if !trace.has_failed() {
            sim_run.check_oracles().await;
        }
        let acknowledged_transfers =
            sim_run.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
        let acknowledged_transfers =
            acknowledged_transfers.transfers.iter().filter(|order| order.response.is_some()).count() as u64;
        let virtual_ms = trace.elapsed_ms();
        let (failure, trace_hash, injected_fault_counts, mut coverage_counts) = trace.summary();
        coverage_counts.extend(marks::logged_coverage_counts());
        RunOutcome {
            seed,
            trace_hash,
            virtual_ms,
            acknowledged_transfers,
            injected_fault_counts,
            coverage_counts,
            failure,
        }
    })
}

/// Installs a hook that records the first panic. Any panic in production code fails the run.
pub fn install_panic_hook() -> Arc<Mutex<Option<String>>> {
    let first_panic: Arc<Mutex<Option<String>>> = Arc::default();
    let hook_state = first_panic.clone();
    std::panic::set_hook(Box::new(move |panic| {
        let mut first_panic = hook_state.lock().unwrap_or_else(PoisonError::into_inner);
        first_panic.get_or_insert_with(|| panic.to_string());
    }));
    first_panic
}

struct SimRun {
    seed: u64,
    plan: RunPlan,
    trace: RunTrace,
    sim_cluster: SimCluster,
    client_context: ClientContext,
    accounts: Vec<AccountId>,
    client_tasks: Vec<JoinHandle<()>>,
    replica_digests: ReplicaDigests,
    rng: Rng,
    /// The scheduled restart time of each stopped node.
    pending_restarts: BTreeMap<usize, Instant>,
    /// The scheduled ends of active faults.
    scheduled_fault_ends: Vec<(Instant, FaultToHeal)>,
    raft_term_by_group: BTreeMap<u32, u64>,
}

enum FaultToHeal {
    Partition(Vec<(u64, u64)>),
    DegradedNetwork,
    SlowNode(usize),
    SlowDisk(usize),
    DiskFull(usize),
    LongNodeOutage(usize),
}

/// Returns customer accounts, grouped by shard.
pub(crate) fn accounts_by_shard(sim_cluster: &SimCluster) -> Vec<Vec<AccountId>> {
    let Some(host) = sim_cluster.hosts.iter().find_map(|host| host.running_node.as_ref()) else {
        return Vec::new();
    };
    let directory = host.0.context().shard_router.directory();
    let mut accounts_by_shard: BTreeMap<u32, Vec<AccountId>> = BTreeMap::new();
    for customer in 1..=u128::from(sim_cluster.highest_shard_number) * 6 {
        let account = AccountId::new(customer << 64 | 7);
        if let Some(shard) = oracle::shard_of_account(&directory, account) {
            accounts_by_shard.entry(shard).or_default().push(account);
        }
    }
    accounts_by_shard.into_values().collect()
}

impl SimRun {
    async fn start_run(seed: u64, plan: RunPlan, trace: RunTrace) -> Self {
        let limits = NodeResourceLimits {
            log_cache_mb: 1,
            checkpoint_after_log_mb: 1,
            log_segment_mb: 4,
            retained_log_entries: plan.retained_log_entries,
        };
        let mut sim_cluster =
            SimCluster::build(seed, plan.node_count, plan.shard_count, limits, trace.clone());
        sim_cluster.replicas_per_shard = plan.replicas_per_shard;
        sim_cluster.balancer_config = plan.balancer_config.clone();
        sim_cluster.bootstrap().await;
        let accounts_by_shard = accounts_by_shard(&sim_cluster);
        let accounts =
            std::iter::once(BANK_ACCOUNT).chain(accounts_by_shard.iter().flatten().copied()).collect();
        let endpoints =
            (0..sim_cluster.hosts.len()).map(|index| sim_cluster.client_endpoint(index)).collect();
        let client_context = ClientContext {
            endpoints: Arc::new(Mutex::new(endpoints)),
            history: Arc::new(Mutex::new(ClientHistory::default())),
            accounts_by_shard: Arc::new(accounts_by_shard),
            trace: trace.clone(),
        };
        SimClient::new(seed, 0, client_context.clone()).open_accounts().await;
        let client = |number| SimClient::new(seed, number, client_context.clone());
        let officers = match plan.role_change_count {
            0 => None,
            changes => {
                Some(SecurityOfficers::set_up(client(300), plan.payment_client_count).await.run(changes))
            }
        };
        let name = |payer| (plan.role_change_count > 0).then(|| officers::payer_principal(payer));
        let payers = (1..=plan.payment_client_count).map(|number| {
            tokio::spawn(client(number).with_principal(name(number)).run(plan.operations_per_client))
        });
        let (lenders, loans) = plan.lending_clients_and_ops;
        let lenders = (1..=lenders).map(|lender| tokio::spawn(Lender::new(client(100 + lender)).run(loans)));
        let (payrolls, files) = plan.payroll_clients_and_files;
        let payrolls =
            (1..=payrolls).map(|payroll| tokio::spawn(PayrollClient::new(client(200 + payroll)).run(files)));
        let (traders, operations) = plan.trading_clients_and_ops;
        let traders = (1..=traders)
            .map(|trader| tokio::spawn(TradeFinanceClient::new(client(500 + trader)).run(operations)));
        let batch_count = plan.large_batches_per_shard;
        let batch_jobs = (0..client_context.accounts_by_shard.len())
            .filter(|_| batch_count > 0)
            .map(|shard| tokio::spawn(client(600 + shard as u64).run_batch_job(shard, batch_count)));
        let officers = officers.into_iter().map(tokio::spawn);
        let auditor = tokio::spawn(client(700).run_audits(plan.operations_per_client));
        let clients = payers.chain(lenders).chain(payrolls).chain(traders).chain(batch_jobs).chain(officers);
        let client_tasks = clients.chain([auditor]).collect();
        Self {
            seed,
            trace,
            sim_cluster,
            client_context,
            accounts,
            client_tasks,
            replica_digests: ReplicaDigests::default(),
            rng: Rng::new(seed, "town"),
            pending_restarts: BTreeMap::new(),
            scheduled_fault_ends: Vec::new(),
            raft_term_by_group: BTreeMap::new(),
            plan,
        }
    }

    /// Phase one: injects faults, during which no invariant may be violated.
    async fn inject_faults(&mut self) {
        let started = Instant::now();
        for (at, fault) in self.plan.fault_schedule.clone() {
            while started.elapsed() < Duration::from_millis(at) && !self.trace.has_failed() {
                self.run_supervision_round().await;
            }
            self.inject_fault(fault).await;
        }
    }

    /// Runs one round of supervision, as an operator's process supervisor would.
    async fn run_supervision_round(&mut self) {
        tokio::time::sleep(SUPERVISION_INTERVAL).await;
        let now = Instant::now();
        for index in 0..self.sim_cluster.hosts.len() {
            let Some((_, node_lifetime)) = &self.sim_cluster.hosts[index].running_node else { continue };
            if node_lifetime.has_ended() {
                let downtime = self.rng.random_duration(0, 3_000);
                self.stop(index, true, downtime).await;
            } else if let Some((node, _)) = &self.sim_cluster.hosts[index].running_node
                && let Ok(reason) = tokio::time::timeout(Duration::ZERO, node.wait_until_failed()).await
            {
                self.trace.log(&format!("node {} stopped itself: {reason}", index + 1));
                self.trace.record_coverage("node stopped after a disk error");
                let downtime = self.rng.random_duration(0, 1_000);
                self.stop(index, false, downtime).await;
            }
        }
        let due: Vec<usize> =
            self.pending_restarts.iter().filter(|(_, at)| **at <= now).map(|(index, _)| *index).collect();
        for index in due {
            self.pending_restarts.remove(&index);
            self.start(index).await;
        }
        let (expired, active): (Vec<_>, Vec<_>) =
            self.scheduled_fault_ends.drain(..).partition(|(at, _)| *at <= now);
        self.scheduled_fault_ends = active;
        for (_, end) in expired {
            if let FaultToHeal::LongNodeOutage(lagging_node) = end {
                // The other nodes retain little log behind their snapshots, so this node cannot catch up from
                // their logs.
                for node in (0..self.sim_cluster.hosts.len()).filter(|node| *node != lagging_node) {
                    self.trigger_snapshots(node).await;
                }
            }
            self.end_fault(end);
        }
        if self.rng.chance(200_000) {
            self.replica_digests.inspect_replicas(&self.sim_cluster).await;
        }
        self.record_raft_term_changes();
    }

    fn record_raft_term_changes(&mut self) {
        for host in &self.sim_cluster.hosts {
            let Some((node, _)) = &host.running_node else { continue };
            for group in node.context().status().groups {
                let known = self.raft_term_by_group.entry(group.group).or_insert(group.term);
                if group.term > *known {
                    *known = group.term;
                    self.trace.record_coverage("new Raft term");
                    let shard_proposer = node.context().shard_router.proposer(GroupId(group.group));
                    if shard_proposer.is_some_and(|proposer| proposer.open_cross_shard_transfers() > 0) {
                        self.trace.record_coverage("new leader found in-flight transfers");
                    }
                }
            }
        }
    }

    fn end_fault(&mut self, end: FaultToHeal) {
        match end {
            FaultToHeal::Partition(links) => self.sim_cluster.network.unblock_routes(&links),
            FaultToHeal::DegradedNetwork => {
                self.sim_cluster.network.set_conditions(NetworkConditions::HEALTHY);
            }
            FaultToHeal::SlowNode(index) => self.sim_cluster.hosts[index].job_latency.set_delay_ms_max(0),
            FaultToHeal::SlowDisk(index) => {
                self.sim_cluster.hosts[index].job_latency.set_disk_delay_ms_max(0);
            }
            FaultToHeal::DiskFull(index) => self.sim_cluster.hosts[index].disk.set_capacity(None),
            FaultToHeal::LongNodeOutage(_) => {}
        }
    }

    async fn stop(&mut self, index: usize, power_loss: bool, downtime: Duration) {
        self.sim_cluster.stop(index, power_loss).await;
        self.update_client_endpoint(index);
        self.pending_restarts.insert(index, Instant::now() + downtime);
    }

    async fn start(&mut self, index: usize) {
        self.sim_cluster.start(index).await;
        self.update_client_endpoint(index);
        if self.sim_cluster.hosts[index].running_node.is_none()
            && self.sim_cluster.hosts[index].abandon_reason.is_none()
        {
            self.pending_restarts.insert(index, Instant::now() + Duration::from_millis(500));
        }
    }

    fn update_client_endpoint(&self, index: usize) {
        let mut endpoints = self.client_context.endpoints.lock().unwrap_or_else(PoisonError::into_inner);
        endpoints[index] = self.sim_cluster.client_endpoint(index);
    }

    fn schedule_fault_end(&mut self, milliseconds: u64, end: FaultToHeal) {
        self.scheduled_fault_ends.push((Instant::now() + Duration::from_millis(milliseconds), end));
    }

    /// Phase two: heals all faults, after which all outstanding work must complete.
    async fn heal_and_settle(&mut self) {
        self.trace.log("all faults are healed");
        self.sim_cluster.network.unblock_all();
        self.sim_cluster.network.set_conditions(NetworkConditions::HEALTHY);
        self.scheduled_fault_ends.clear();
        let has_next_release =
            self.sim_cluster.hosts.iter().any(|host| host.installed_release == ReleaseVersions::NEXT_RELEASE);
        for index in 0..self.sim_cluster.hosts.len() {
            let host = &mut self.sim_cluster.hosts[index];
            if has_next_release {
                host.installed_release = ReleaseVersions::NEXT_RELEASE;
            }
            host.disk.clear_faults();
            host.disk.set_capacity(None);
            host.job_latency.set_delay_ms_max(0);
            host.job_latency.set_disk_delay_ms_max(0);
            host.clock.set_skew_ms(0);
            // The operator restarts the node, whatever effect its disk faults had.
            if host.running_node.is_some() {
                self.stop(index, false, Duration::ZERO).await;
            }
        }
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        self.wait_for_clients(deadline).await;
        if self.plan.trading_clients_and_ops.0 > 0 && !self.trace.has_failed() {
            let client = SimClient::new(self.seed, 600, self.client_context.clone());
            self.client_tasks.push(tokio::spawn(TradeFinanceClient::finish(client)));
            self.wait_for_clients(deadline).await;
        }
        if self.trace.has_failed() {
            return;
        }
        self.trace.log("all clients have received their responses");
        while !self.is_upgraded().await || !self.is_reconciled().await {
            if Instant::now() > deadline {
                return self.trace.record_failure("the cluster directory's plan did not complete");
            }
            self.run_supervision_round().await;
        }
        while !self.replicas_agree() {
            if Instant::now() > deadline {
                return self.trace.record_failure("the replicas did not converge on one log position");
            }
            self.run_supervision_round().await;
        }
        self.update_shard_count();
        while let Some(description) = self.describe_in_flight_work().await {
            if Instant::now() > deadline {
                self.trace.log(&description);
                return self.trace.record_failure("cross-shard transfers did not complete");
            }
            self.run_supervision_round().await;
        }
        self.replica_digests.inspect_replicas(&self.sim_cluster).await;
    }

    /// Waits until all clients have received their responses.
    async fn wait_for_clients(&mut self, deadline: Instant) {
        while !self.client_tasks.iter().all(JoinHandle::is_finished) {
            if self.trace.has_failed() {
                return;
            }
            if Instant::now() > deadline {
                let waiting = self.client_tasks.iter().filter(|client| !client.is_finished()).count();
                return self
                    .trace
                    .record_failure(&format!("{waiting} clients are still waiting for a response"));
            }
            self.run_supervision_round().await;
        }
    }

    /// Returns whether the cluster matches the directory's desired state: products in every catalog, days
    /// closed and replicas in place.
    async fn is_reconciled(&self) -> bool {
        let Some(host) = self.sim_cluster.hosts.iter().find_map(|host| host.running_node.as_ref()) else {
            return false;
        };
        let plan = host.0.context().remaining_plan_steps(Instant::now() + Duration::from_secs(1)).await;
        plan.is_ok_and(|plan| plan.steps.is_empty())
    }

    /// Describes a cross-shard transfer or log entry that is still in flight, if there is one.
    async fn describe_in_flight_work(&self) -> Option<String> {
        for host in &self.sim_cluster.hosts {
            let Some((node, _)) = &host.running_node else { continue };
            for shard in 1..=self.sim_cluster.highest_shard_number {
                let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) else { continue };
                if proposer.has_claims() {
                    return Some(format!("node {}, shard {shard}: an open claim", host.node_id));
                }
                let group = proposer.group();
                let open =
                    group.read_local(|machine| machine.books().cross_shard_transfers().by_id().next()).await;
                if let Ok(Some(open)) = open {
                    return Some(format!(
                        "node {}, shard {shard}: {:?}, {open:?}",
                        host.node_id,
                        open.stage()
                    ));
                }
            }
        }
        (!self.replicas_agree()).then(|| "the replicas differ".to_owned())
    }

    /// Counts the shards that should be running but are not. After silent corruption, declining to start is
    /// correct.
    fn missing_shard_count(&self) -> usize {
        let mut missing = 0;
        let is_late = self.sim_cluster.last_node_start_at.elapsed() > SHARD_START_TIMEOUT;
        for host in &self.sim_cluster.hosts {
            let Some((node, _)) = &host.running_node else { continue };
            let router = &node.context().shard_router;
            let directory = router.directory();
            let assigned =
                directory.shards.iter().filter(|shard| shard.replica_nodes.contains(&host.node_id));
            let absent = assigned.filter(|shard| router.proposer(GroupId(shard.group)).is_none()).count();
            if host.is_disk_corrupted && is_late && absent > 0 {
                self.trace.record_coverage("shard stopped on silent disk corruption");
            } else {
                missing += absent;
            }
        }
        missing
    }

    /// Returns whether the running replicas of each shard have applied the same entries, including all of the
    /// leader's.
    fn replicas_agree(&self) -> bool {
        let all_up = self
            .sim_cluster
            .hosts
            .iter()
            .all(|host| host.running_node.is_some() || host.abandon_reason.is_some());
        let mut applied: BTreeMap<u32, Vec<(u64, u64)>> = BTreeMap::new();
        for host in &self.sim_cluster.hosts {
            let Some((node, _)) = &host.running_node else { continue };
            for group in node.context().status().groups {
                applied.entry(group.group).or_default().push((group.applied_index, group.last_index));
            }
        }
        if self.missing_shard_count() > 0 {
            return false;
        }
        let groups = self.cluster_directory().map_or(0, |directory| directory.shards.len()) + 1;
        let is_converged = |positions: &Vec<(u64, u64)>| {
            positions.iter().all(|(index, last)| *index == positions[0].0 && index == last)
        };
        all_up && applied.len() == groups && applied.values().all(is_converged)
    }

    /// Phase three: checks the ledger and the responses against the model, then checks again after a restart
    /// of all nodes.
    async fn check_oracles(&mut self) {
        let history = {
            let mut history = self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::take(&mut *history)
        };
        let trail = oracle::trail::reconstruct_history(&self.sim_cluster, &history).await;
        let models = if self.sim_cluster.has_split_shards {
            BTreeMap::new()
        } else {
            oracle::responses::check_responses(&self.sim_cluster, &trail, &history, &self.accounts)
        };
        let loan_turnover = self
            .cluster_directory()
            .map_or_default(|directory| oracle::loans::clearing_turnover(&history, &directory));
        oracle::check_stored_transfers(&self.sim_cluster, &history, &trail).await;
        oracle::check_clearing_sums_to_zero(&self.sim_cluster).await;
        oracle::check_replicas(&self.sim_cluster, (&models, &loan_turnover), &self.accounts).await;
        self.restart_all_nodes().await;
        if self.trace.has_failed() {
            // The nodes may still be down, and the remaining oracles would report their data as lost.
            return;
        }
        self.replica_digests.inspect_replicas(&self.sim_cluster).await;
        oracle::check_stored_transfers(&self.sim_cluster, &history, &trail).await;
        oracle::check_clearing_sums_to_zero(&self.sim_cluster).await;
        oracle::check_replicas(&self.sim_cluster, (&models, &loan_turnover), &self.accounts).await;
        let replay =
            |shard| (shard, self.sim_cluster.log_recorder.replay_shard_log(shard, &self.replica_digests));
        let shards = self.cluster_directory().map_or_default(|directory| directory.shards.clone());
        let replays: BTreeMap<_, _> = shards.iter().map(|shard| shard.group).map(replay).collect();
        if replays.is_empty() {
            self.trace.record_failure("no running node has the cluster directory");
        }
        if !self.sim_cluster.has_split_shards {
            let mut rng = Rng::new(self.seed, "moment");
            oracle::backups::check_restored_ledgers(
                self.sim_cluster.log_recorder.restore_at_random_time(&mut rng),
                &self.trace,
            );
            self.trace.record_coverage("consistent cut taken across all logs");
        }
        oracle::loans::check_loans(&self.trace, &history, &replays);
        oracle::receivables::check_receivables(&self.sim_cluster, &history).await;
        if let Some(directory) = self.cluster_directory().filter(|_| !self.sim_cluster.has_split_shards) {
            for (shard, replayed) in &replays {
                oracle::receivables::check_spending_rules(
                    &self.trace,
                    &directory,
                    *shard,
                    &replayed.commands,
                );
            }
        }
        oracle::loans::check_payment_file_totals(&self.trace, &history, &trail);
        oracle::registers::check_account_linearizability(&self.trace, &history);
        oracle::grants::check_revoked_payers(&self.trace, &history);
        *self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner) = history;
        for shard in replays.keys() {
            self.check_references(*shard).await;
        }
    }

    /// Cuts the power of all nodes, and waits until their replicas agree again or the run has failed.
    async fn restart_all_nodes(&mut self) {
        for index in 0..self.sim_cluster.hosts.len() {
            self.stop(index, true, Duration::ZERO).await;
        }
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        while !self.replicas_agree() && !self.trace.has_failed() {
            if Instant::now() > deadline {
                return self.trace.record_failure("the replicas did not converge after all nodes restarted");
            }
            self.run_supervision_round().await;
        }
    }

    async fn check_references(&mut self, shard: u32) {
        let (mut rng, deadline) = (Rng::new(self.seed, "references"), Instant::now() + RECOVERY_TIMEOUT);
        while !self.trace.has_failed() {
            match oracle::references::find_broken_references(&self.client_context, shard, &mut rng).await {
                Some(problems) if problems.is_empty() => return,
                Some(problems) => self.trace.record_failure(&problems.join("; ")),
                None if Instant::now() > deadline => {
                    self.trace.record_failure(&format!("no node verified the references of shard {shard}"));
                }
                None => self.run_supervision_round().await,
            }
        }
    }
}
