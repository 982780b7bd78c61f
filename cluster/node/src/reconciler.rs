//! Drives the cluster towards the desired state in the cluster directory: group membership, products in every
//! catalog, and days closed on every shard. It also runs the balancer. Runs on the directory's leader.
//!
//! **Invariants.** The reconciler's only state is how long something has been stalled. Each round compares
//! the desired state with the actual state and takes at most one step per group, so it can be killed at any
//! point and the next leader resumes. Every step is idempotent. Tested step by step in
//! [`fen_shard::membership`], and on real processes in `ops/fen/tests/membership.rs`.

mod balancer;
mod day_end;
mod group_membership;
mod quorum_checks;
mod quorum_selection;
mod shard_split;

pub use day_end::PrepareDayEndChunks;

use crate::directory::{Directory, DirectoryChange, ShardEntry};
use crate::disk_reports::PeerDiskReports;
use crate::plan::{BalancerView, ReconcilerPlan};
use crate::poll_interval::ShardPollInterval;
use crate::router::ShardRouter;
use crate::upgrade::{SERVED_BEHAVIOUR_MIN, UpgradeStep};
use balancer::BalancerTimers;
use bytes::Bytes;
use data_encoding::HEXLOWER;
use day_end::DayEndTimersByShard;
use fen_api::wire;
use fen_base::config::BalancerConfig;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_raft::GroupId;
use fen_shard::books::products::{ConditionalProduct, loan_or_agreement_kind};
use fen_shard::kind;
use parking_lot::Mutex;
use quorum_checks::QuorumChecks;
use quorum_selection::{describe_blocked_change, find_shards_without_quorum};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The interval between rounds while work is pending. A directory change starts a round immediately.
const RECONCILE_BUSY_INTERVAL: Duration = Duration::from_millis(100);
/// While all pending steps are waiting, for example for a copy or a node, the interval is the idle one divided by this number.
const RECONCILE_WAITING_INTERVAL_DIVISOR: u32 = 10;
/// The interval between rounds while no work is pending.
const RECONCILE_IDLE_INTERVAL: ShardPollInterval = ShardPollInterval {
    per_shard: Duration::from_millis(250),
    min: Duration::from_secs(1),
    max: Duration::from_secs(10),
};
/// The timeout for one step of a group.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs until the node stops.
pub async fn run(
    router: ShardRouter,
    plan: Arc<Mutex<ReconcilerPlan>>,
    config: BalancerConfig,
    disk_reports: PeerDiskReports,
    prepare_day_end_chunks: PrepareDayEndChunks,
) {
    let mut changes = router.subscribe_to_directory();
    let mut day_end_timers_by_shard = DayEndTimersByShard::default();
    let mut balancer_timers = BalancerTimers::new(config.clone());
    let mut quorum_checks = QuorumChecks::default();
    loop {
        let is_leader = is_confirmed_leader(&router).await;
        let directory = changes.borrow_and_update().clone();
        let outcome = if is_leader && directory.is_initialised() {
            balancer_timers.update_for_round(&router, &directory, &disk_reports);
            let shards_without_quorum =
                find_shards_without_quorum(&router, &directory, &balancer_timers, &mut quorum_checks).await;
            let (day_end_timers_by_shard, balancer_timers, leaders_by_group) =
                (&mut day_end_timers_by_shard, &mut balancer_timers, BTreeMap::new());
            ReconcilerRound {
                router: &router,
                prepare_day_end_chunks: &prepare_day_end_chunks,
                cluster_directory: &directory,
                disk_reports: &disk_reports,
                day_end_timers_by_shard,
                balancer_timers,
                shards_without_quorum,
                stalled_day_ends: Vec::new(),
                leaders_by_group,
                voters_by_group: BTreeMap::new(),
                lagging_learners_by_group: BTreeMap::new(),
                pending_steps: Vec::new(),
                running_day_ends: 0,
                has_advanced: false,
            }
            .run()
            .await
        } else {
            // A stall of the quorum must not postpone the repair of a lost node.
            if !router.directory_group().is_some_and(|group| group.status().is_leader) {
                balancer_timers = BalancerTimers::new(config.clone());
            }
            ReconcilerRoundOutcome::default()
        };
        let ReconcilerRoundOutcome { pending_steps: steps, balancer_view, busy_interval } = outcome;
        *plan.lock() = ReconcilerPlan {
            compared_cluster_directory: is_leader.then_some(directory),
            remaining_steps: steps,
            balancer_view,
            was_read_by_status_request: false,
        };
        let is_running = if let Some(interval) = busy_interval {
            wait_for_change(&mut changes, Instant::now() + interval).await.is_some()
        } else {
            wait_while_idle(&router, &plan, &mut changes).await.is_some()
        };
        if !is_running {
            return;
        }
    }
}

/// Returns whether this node leads the cluster directory and has applied all its changes. A deposed or newly elected leader
/// would send outdated products and voters to the shards.
async fn is_confirmed_leader(router: &ShardRouter) -> bool {
    let Some(group) = router.directory_group().filter(|group| group.status().is_leader) else { return false };
    matches!(tokio::time::timeout(STEP_TIMEOUT, group.read_index()).await, Ok(Ok(_)))
}

/// Returns whether the cluster directory changes before `deadline`, or `None` if the node stops.
async fn wait_for_change(changes: &mut watch::Receiver<Arc<Directory>>, deadline: Instant) -> Option<bool> {
    match tokio::time::timeout_at(deadline, changes.changed()).await {
        Ok(changed) => changed.ok().map(|()| true),
        Err(_elapsed) => Some(false),
    }
}

/// Waits until the next round is due. The idle interval is the shortest one while an operator is reading the plan or
/// a node is unresponsive, and on a node that is not the leader. Returns `None` if the node stops.
async fn wait_while_idle(
    router: &ShardRouter,
    plan: &Mutex<ReconcilerPlan>,
    changes: &mut watch::Receiver<Arc<Directory>>,
) -> Option<()> {
    let directory = router.directory();
    let poll_tick = router.clocks().poll_tick();
    let mut remaining = RECONCILE_IDLE_INTERVAL.for_shards(directory.shards.len());
    while !wait_for_change(changes, poll_tick.deadline(RECONCILE_IDLE_INTERVAL.min)).await? {
        remaining = remaining.saturating_sub(RECONCILE_IDLE_INTERVAL.min);
        let needs_refresh = {
            let plan = plan.lock();
            plan.was_read_by_status_request || plan.compared_cluster_directory.is_none()
        };
        let has_unresponsive_node = directory.nodes.keys().any(|node| router.clocks().is_unresponsive(*node));
        if needs_refresh || has_unresponsive_node || remaining.is_zero() {
            break;
        }
    }
    Some(())
}

struct ReconcilerRound<'a> {
    router: &'a ShardRouter,
    prepare_day_end_chunks: &'a PrepareDayEndChunks,
    cluster_directory: &'a Directory,
    disk_reports: &'a PeerDiskReports,
    day_end_timers_by_shard: &'a mut DayEndTimersByShard,
    balancer_timers: &'a mut BalancerTimers,
    /// The shards that this round skips. They add nothing to `pending_steps`, so the balancer does not wait for them.
    shards_without_quorum: Vec<u32>,
    /// The shards whose day-end this round resumes.
    stalled_day_ends: Vec<GroupId>,
    /// The leader of each group that has responded in this round.
    leaders_by_group: BTreeMap<u32, u64>,
    /// The voters that each of those leaders has reported.
    voters_by_group: BTreeMap<u32, Vec<u64>>,
    /// The new replica for which a group is waiting in this round.
    lagging_learners_by_group: BTreeMap<u32, u64>,
    /// The pending steps found in this round.
    pending_steps: Vec<String>,
    /// How many of those steps are day-ends that their caller is still driving.
    running_day_ends: usize,
    /// Whether this round has taken a step that the next one can follow immediately.
    has_advanced: bool,
}

#[derive(Default)]
struct ReconcilerRoundOutcome {
    pending_steps: Vec<String>,
    balancer_view: BalancerView,
    /// The pause before the next round, if any step is the reconciler's own work.
    busy_interval: Option<Duration>,
}

impl ReconcilerRound<'_> {
    async fn run(mut self) -> ReconcilerRoundOutcome {
        let voters = self.cluster_directory.directory_voters.clone();
        // Every node has the directory; those that are not voters replicate it as learners.
        let is_learner =
            |node: &&u64| !voters.contains(*node) && !self.cluster_directory.departing_nodes.contains(*node);
        let learners: Vec<u64> = self.cluster_directory.nodes.keys().filter(is_learner).copied().collect();
        self.reconcile_group_membership(GroupId::DIRECTORY, &voters, &learners).await;
        let upgrade_step = self.cluster_directory.next_upgrade_step();
        let mut blocked_changes = Vec::new();
        for shard in &self.cluster_directory.shards {
            if self.shards_without_quorum.contains(&shard.group) {
                blocked_changes.extend(describe_blocked_change(self.cluster_directory, shard));
                continue;
            }
            let group = GroupId(shard.group);
            let is_settled = self.reconcile_group_membership(group, &shard.desired_voters, &[]).await;
            if is_settled && sorted_ids(&shard.replica_nodes) != sorted_ids(&shard.desired_voters) {
                let voters = shard.desired_voters.clone();
                self.try_change_directory(&DirectoryChange::DepartingReplicasRemoved {
                    group: shard.group,
                    voters,
                })
                .await;
            }
            // Do not act on state that came from another site's log, or wait again for a leader that has not responded.
            if self.router.read_only_reason().is_none() && self.leaders_by_group.contains_key(&shard.group) {
                if upgrade_step != Some(UpgradeStep::FinishSplit) {
                    self.activate_behaviour(shard).await;
                }
                if shard.behaviour_version >= SERVED_BEHAVIOUR_MIN {
                    self.propagate_grants(shard).await;
                    self.register_products(shard).await;
                }
                if self.cluster_directory.is_upgraded() {
                    self.check_day_end(shard).await;
                }
            }
        }
        if self.router.read_only_reason().is_none() {
            self.resume_day_ends().await;
            if upgrade_step != Some(UpgradeStep::RaiseVersion) {
                self.advance_split().await;
            }
            blocked_changes.extend(upgrade_step.map(|step| format!("upgrade: {step}")));
        }
        self.record_data_dir_ids().await;
        for node in &self.cluster_directory.departing_nodes {
            if self.cluster_directory.all_shard_entries().any(|shard| shard.replica_nodes.contains(node)) {
                continue;
            }
            if self.pending_steps.is_empty() {
                self.router.destroy_keys_of_departing_node(*node).await;
                self.try_change_directory(&DirectoryChange::NodeRemovalCompleted { node: *node }).await;
            }
        }
        let balancer_view = if self.cluster_directory.is_upgraded() {
            self.rebalance_one_step().await
        } else {
            BalancerView::default()
        };
        ReconcilerRoundOutcome {
            busy_interval: self.busy_interval(),
            pending_steps: [self.pending_steps, blocked_changes].concat(),
            balancer_view,
        }
    }

    /// Returns the pause before the next round, or `None` if the reconciler has no work of its own.
    fn busy_interval(&self) -> Option<Duration> {
        let directory = self.cluster_directory;
        let blocks_customers = directory
            .split_in_progress
            .as_ref()
            .is_some_and(|split| split.is_slot_release_requested || split.parent_release_log_index.is_some());
        let interval = if self.has_advanced || blocks_customers {
            RECONCILE_BUSY_INTERVAL
        } else {
            RECONCILE_IDLE_INTERVAL.for_shards(directory.shards.len()) / RECONCILE_WAITING_INTERVAL_DIVISOR
        };
        (self.pending_steps.len() > self.running_day_ends).then_some(interval)
    }

    /// Records each node's data directory id, so that no node can return with a different directory.
    async fn record_data_dir_ids(&mut self) {
        let directory = self.cluster_directory;
        for node in directory.nodes.keys().filter(|node| !directory.data_dir_ids_by_node.contains_key(node)) {
            // An unresponsive node is recorded once it responds.
            if let Some(folder_id) = self.router.data_dir_id_of(*node) {
                self.try_change_directory(&DirectoryChange::RecordDataDirectoryId {
                    node: *node,
                    data_dir_id: folder_id,
                })
                .await;
            }
        }
    }

    async fn try_change_directory(&mut self, change: &DirectoryChange) {
        if let Err(error) = self.router.submit_directory_change(change, Instant::now() + STEP_TIMEOUT).await {
            self.pending_steps.push(format!("cannot change the cluster directory at the moment: {error}"));
        }
    }

    async fn request_from_leader(&self, group: GroupId, request: &PeerRequest) -> Result<Bytes, ServeError> {
        Ok(self.router.request_from_leader(group, request, Instant::now() + STEP_TIMEOUT).await?.bytes)
    }

    async fn submit_loan_command(
        &self,
        group: GroupId,
        command: Vec<u8>,
    ) -> Result<wire::LoanCommandReply, ServeError> {
        let kind = loan_or_agreement_kind(&command);
        let request = PeerRequest::SubmitCommand(PackedCommand { kind, body: Bytes::from(command) });
        peer_request::decode_message(self.request_from_leader(group, &request).await?)
    }

    /// Activates the cluster's behaviour version on a shard, through an entry in the shard's log.
    async fn activate_behaviour(&mut self, shard: &ShardEntry) {
        let (group, version) = (shard.group, self.cluster_directory.behaviour_version);
        if shard.behaviour_version >= version {
            return;
        }
        let body = Bytes::copy_from_slice(&version.to_le_bytes());
        let request = PeerRequest::SubmitCommand(PackedCommand { kind: kind::ACTIVATE_BEHAVIOUR, body });
        match self.request_from_leader(GroupId(group), &request).await {
            Ok(_done) => {
                self.try_change_directory(&DirectoryChange::ShardBehaviourVersionReached { group, version })
                    .await;
            }
            Err(error) => {
                self.pending_steps.push(format!("shard {group}: activating version {version}: {error}"));
            }
        }
    }

    /// Sends the current grants to a shard, through entries in the shard's log.
    async fn propagate_grants(&mut self, shard: &ShardEntry) {
        let (group, mut since) = (shard.group, shard.grants_version);
        while let Some(update) = self.cluster_directory.access_control.next_grants_update(since) {
            let body = Bytes::from(serde_json::to_vec(&update).expect("grants always serialise"));
            let request = PeerRequest::SubmitCommand(PackedCommand { kind: kind::REPLACE_GRANTS, body });
            if let Err(error) = self.request_from_leader(GroupId(group), &request).await {
                self.pending_steps
                    .push(format!("shard {group}: the latest grants are not applied yet: {error}"));
                return;
            }
            since = update.version;
            self.try_change_directory(&DirectoryChange::ShardGrantsVersionReached { group, version: since })
                .await;
        }
    }

    /// Registers the directory's products in a shard's catalog, in order. The number of registered products is
    /// recorded in the directory after each one. Only the last product can therefore be sent twice, and the book
    /// recognises it as the current version.
    async fn register_products(&mut self, shard: &ShardEntry) {
        for (index, product) in
            self.cluster_directory.products.iter().enumerate().skip(shard.registered_product_count)
        {
            let Ok(command) = HEXLOWER.decode(product.encoded_command_hex.as_bytes()) else {
                self.pending_steps.push(format!("product {}: malformed definition", product.id));
                return;
            };
            match self.submit_product(shard, index, command).await {
                Ok(reply) => {
                    let outcome = reply.results.first().map_or("nothing", |result| &result.name);
                    // A product that collides with a shard's accounts is skipped. Its loans on that shard are
                    // rejected, and later products are still registered.
                    if !["created", "exists", "control_account_exists"].contains(&outcome) {
                        self.pending_steps
                            .push(format!("shard {}: product {}: {outcome}", shard.group, product.id));
                        return;
                    }
                    self.try_change_directory(&DirectoryChange::ProductsRegistered {
                        group: shard.group,
                        count: index + 1,
                    })
                    .await;
                }
                Err(error) => {
                    self.pending_steps
                        .push(format!("shard {}: product {}: {error}", shard.group, product.id));
                    return;
                }
            }
        }
    }

    /// Sends the product at `index` in the directory's list, provided that it is the shard's next one.
    ///
    /// The order of the two reads makes a stall at any point harmless. A later product is sent only after the directory
    /// has counted this one. If it has not by the second read, any later version follows the first read, and the shard
    /// rejects the command because the version number differs.
    async fn submit_product(
        &self,
        shard: &ShardEntry,
        index: usize,
        command: Vec<u8>,
    ) -> Result<wire::LoanCommandReply, ServeError> {
        let group = GroupId(shard.group);
        let query = PeerRequest::Read(ShardQuery::ProductVersion(Bytes::copy_from_slice(&command)));
        let expected_version: u32 =
            peer_request::decode_message(self.request_from_leader(group, &query).await?)?;
        self.confirm_next_product(group, index).await?;
        let request =
            PeerRequest::SubmitCommand(ConditionalProduct { expected_version, command: &command }.encode());
        peer_request::decode_message(self.request_from_leader(group, &request).await?)
    }

    /// Checks with a linearizable read that the directory counts exactly `index` products as registered on a shard.
    async fn confirm_next_product(&self, group: GroupId, index: usize) -> Result<(), ServeError> {
        let latest = self.router.read_latest_directory(Instant::now() + STEP_TIMEOUT).await?;
        if latest.shard_entry(group).is_some_and(|shard| shard.registered_product_count == index) {
            return Ok(());
        }
        Err(ServeError::conflict("it is not the shard's next product"))
    }
}

fn sorted_ids(ids: &[u64]) -> Vec<u64> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids
}
