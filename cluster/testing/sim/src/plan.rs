//! The fault plan of one run, generated from its seed before the run starts.
//!
//! **Fault model.** The ledger survives and stays correct as long as a quorum of each shard's replicas keep
//! their disks. Any number of nodes may therefore crash, lose power, be partitioned, be slow or have skewed
//! clocks, all at once. Only one disk per simulated cluster suffers silent corruption (lost, misdirected or
//! corrupt ledger writes, or bit rot). A disk is lost permanently only while no other is: the previous node
//! is replaced first, and if there is a corrupting disk, it is the one that is lost. Bit rot is never
//! injected into the log's last write, because no log can distinguish that from a write torn by a power
//! failure.

use crate::disk::SilentWriteFault;
use crate::rng::Rng;
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use crate::wire::NetworkConditions;
use fen_cluster::config::BalancerConfig;
use fen_net::ReleaseVersions;

/// One fault to inject.
#[allow(missing_docs, reason = "each variant's doc comment explains its fields")]
#[derive(Clone, Copy, Debug)]
pub enum PlannedFault {
    /// The process is killed and restarted.
    Kill { node: usize, down_ms: u64 },
    /// The node loses power, immediately or during one of the next disk calls.
    PowerLoss { node: usize, after_calls: Option<u64>, down_ms: u64 },
    /// All nodes lose power.
    ClusterPowerLoss { down_ms: u64 },
    /// A network partition into two sides. Bit `i` selects the side of node `i`.
    Partition { sides: u64, duration_ms: u64 },
    /// Traffic is dropped in one direction.
    OneWay { from: usize, to: usize, duration_ms: u64 },
    /// A node receives nothing from the cluster directory's leader, so it authorises callers with stale
    /// grants.
    DirectoryCutOff { random: usize, duration_ms: u64 },
    /// The responses to a shard's leader arrive only after another leader has acknowledged a payment, and during a read.
    LateResponses { random: usize },
    /// Network conditions degrade.
    DegradedNetwork { conditions: NetworkConditions, duration_ms: u64 },
    /// The disk and the state machine are slow.
    Slow { node: usize, delay_ms_max: u64, duration_ms: u64 },
    /// Only the disk is slow.
    SlowDisk { node: usize, delay_ms_max: u64, duration_ms: u64 },
    /// The clock is skewed from now on.
    ClockSkew { node: usize, skew_ms: i64 },
    /// Leadership of a shard is transferred to a node.
    TransferLeadership { shard: u32, to: usize },
    /// Every replica on a node takes a snapshot.
    StateSnapshot { node: usize },
    /// The disk is temporarily full.
    DiskFull { node: usize, duration_ms: u64 },
    /// A disk call fails, or a write is torn.
    DiskError { node: usize, after_calls: u64, torn: bool },
    /// A ledger write is lost, misdirected or corrupted.
    SilentCorruption { node: usize, after_writes: u64, mode: SilentWriteFault },
    /// The node loses power and some bits flip in the ledger files, occasionally also in the log.
    BitRot { node: usize, bits: u64 },
    /// The process is killed, and restarted after the other replicas have purged the log entries that it
    /// needs.
    LongOutage { node: usize, down_ms: u64 },
    /// An image of a node's disk is taken.
    DiskImage { node: usize },
    /// A node is restored from an older image of its disk, if there is one.
    RestoreDiskImage { node: usize },
    /// The operator changes the cluster membership.
    Membership(MembershipChange),
    /// Not a fault: the operator takes a series of backups and opens each one.
    Backups { count: u64 },
}

/// A change of cluster or shard membership.
#[allow(missing_docs, reason = "each variant's doc comment explains its fields")]
#[derive(Clone, Copy, Debug)]
pub enum MembershipChange {
    /// A node is lost with its disk, and an empty node with a new id replaces it.
    Replace { node: usize },
    /// Like `Replace`, but the node is first started on an empty disk under its old id. Its peers must reject
    /// it.
    Wipe { node: usize },
    /// An additional node joins.
    Join,
    /// A shard replica moves. The random value selects the source and the target.
    Move { shard: u32, random: usize },
    /// A new shard takes over half of another shard's customers.
    Split { random: usize },
    /// Once a split is in progress and after a further delay, one of the new shard's nodes is killed.
    KillDuringSplit { random: usize, delay_ms: u64, down_ms: u64 },
    /// Once a split is in progress and after a further delay, it is cancelled.
    CancelSplit { delay_ms: u64 },
    /// The next release is installed on a node.
    InstallRelease { node: usize },
    /// The behaviour of that release is activated.
    Upgrade,
}

/// The parameters and faults of one run.
#[derive(Clone, Debug)]
pub struct RunPlan {
    /// The number of nodes.
    pub node_count: u64,
    /// The number of shards.
    pub shard_count: u32,
    /// The desired number of replicas per shard, if there are enough nodes.
    pub replicas_per_shard: u32,
    /// The number of payment clients.
    pub payment_client_count: u64,
    /// The number of operations per client.
    pub operations_per_client: u64,
    /// The number of clients that lend and close days, and the operations of each.
    pub lending_clients_and_ops: (u64, u64),
    /// The number of clients that send payment files, and the files of each.
    pub payroll_clients_and_files: (u64, u64),
    /// The number of clients that trade claims, and the operations of each.
    pub trading_clients_and_ops: (u64, u64),
    /// The number of large cross-shard batches that each shard's customers send.
    pub large_batches_per_shard: u64,
    /// The number of changes to payers' roles. With zero, every client is authorised for everything.
    pub role_change_count: u64,
    /// The number of log entries retained behind a snapshot.
    pub retained_log_entries: u64,
    /// The node whose disk silently corrupts data, if any.
    pub corrupting_node: Option<u64>,
    /// The balancer's grace periods.
    pub balancer_config: BalancerConfig,
    /// The faults and their injection times, in order.
    pub fault_schedule: Vec<(u64, PlannedFault)>,
}

/// The duration of the fault injection phase.
const FAULT_PHASE_MS: u64 = 20_000;

impl RunPlan {
    /// Generates the plan for a seed.
    pub fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "plan");
        let node_count = [3, 3, 3, 5, 5, 7][rng.random_index(6)];
        let shard_count = [1, 1, 2, 2, 3, 4][rng.random_index(6)];
        // Swarm testing: each run injects some kinds of fault often and others never.
        let kinds: Vec<u64> = (0..14).filter(|_| rng.chance(450_000)).collect();
        let count = rng.between(2, 14);
        let corrupting_node = rng.random_index(usize::try_from(node_count).unwrap_or(3));
        let mut faults = Vec::new();
        for _fault in 0..count {
            let at = rng.between(500, FAULT_PHASE_MS);
            let kind = if kinds.is_empty() { rng.below(14) } else { kinds[rng.random_index(kinds.len())] };
            faults.push((at, random_fault(&mut rng, kind, node_count, shard_count, corrupting_node)));
        }
        let corrupts = |fault: &PlannedFault| {
            matches!(fault, PlannedFault::SilentCorruption { .. } | PlannedFault::BitRot { .. })
        };
        let has_corruption = faults.iter().any(|(_, fault)| corrupts(fault));
        faults.extend(membership_changes(
            seed,
            node_count,
            shard_count,
            has_corruption.then_some(corrupting_node),
        ));
        faults.extend(rolling_upgrade(seed, node_count));
        faults.extend(shard_split(seed));
        faults.extend(slow_disk(seed, node_count));
        faults.extend(full_disk(seed, node_count));
        faults.extend(planned_backups(seed, shard_count));
        faults.extend(disk_image_restore(seed, node_count));
        let mut business_rng = Rng::new(seed, "business");
        let lenders = [0, 0, 1, 1, 2][business_rng.random_index(5)];
        let payrolls = [0, 0, 1, 2][business_rng.random_index(4)];
        let role_change_count = if lenders + payrolls == 0 { grant_change_count(seed) } else { 0 };
        faults.extend(stale_grant_faults(seed, role_change_count));
        faults.extend(late_responses(seed).filter(|_| role_change_count == 0));
        let mut trade_rng = Rng::new(seed, "trade");
        let traders = if role_change_count == 0 { [0, 0, 1, 1, 2][trade_rng.random_index(5)] } else { 0 };
        faults.sort_by_key(|(at, _)| *at);
        Self {
            node_count,
            shard_count,
            replicas_per_shard: [3, 5][Rng::new(seed, "replicas").random_index(2)],
            payment_client_count: rng.between(1, 6),
            operations_per_client: rng.between(10, 60),
            lending_clients_and_ops: (lenders, business_rng.between(5, 25)),
            payroll_clients_and_files: (payrolls, business_rng.between(1, 2)),
            trading_clients_and_ops: (traders, trade_rng.between(10, 60)),
            large_batches_per_shard: if role_change_count == 0 {
                large_batch_count(seed, shard_count)
            } else {
                0
            },
            role_change_count,
            retained_log_entries: [1, 10, 1_000][rng.random_index(3)],
            corrupting_node: has_corruption.then_some(corrupting_node as u64 + 1),
            balancer_config: random_balancer_config(seed),
            fault_schedule: faults,
        }
    }

    /// Returns whether a node is restored from an older disk image.
    pub fn restores_disk_image(&self) -> bool {
        self.fault_schedule.iter().any(|(_, fault)| matches!(fault, PlannedFault::RestoreDiskImage { .. }))
    }
}

/// Generates membership changes and lagging replicas. Some runs have none.
fn membership_changes(
    seed: u64,
    nodes: u64,
    shards: u32,
    corrupting_node: Option<usize>,
) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "members");
    let count = [0, 0, 0, 1, 2, 3][rng.random_index(6)];
    let mut generate = || {
        let at = rng.between(500, FAULT_PHASE_MS);
        let node = rng.random_index(usize::try_from(nodes).unwrap_or(3));
        let shard = 1 + u32::try_from(rng.below(u64::from(shards))).unwrap_or(0);
        let random = rng.random_index(1_000);
        let fault = match rng.below(8) {
            0 | 1 => {
                PlannedFault::Membership(MembershipChange::Replace { node: corrupting_node.unwrap_or(node) })
            }
            7 => PlannedFault::Membership(MembershipChange::Wipe { node: corrupting_node.unwrap_or(node) }),
            2 => PlannedFault::Membership(MembershipChange::Join),
            3 | 4 => PlannedFault::Membership(MembershipChange::Move { shard, random }),
            _behind => PlannedFault::LongOutage { node, down_ms: rng.between(1_000, 5_000) },
        };
        (at, fault)
    };
    (0..count).map(|_| generate()).collect()
}

/// In some runs, installs a newer release node by node. An upgrade that is requested too early is rejected.
fn rolling_upgrade(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "release");
    if !rng.chance(200_000) {
        return Vec::new();
    }
    let nodes = 0..usize::try_from(nodes).unwrap_or(3);
    let changes =
        nodes.map(|node| MembershipChange::InstallRelease { node }).chain([MembershipChange::Upgrade]);
    changes.map(|change| (rng.between(500, FAULT_PHASE_MS), PlannedFault::Membership(change))).collect()
}

/// In some runs, splits a shard. Some of those lose a node of the new shard or cancel the split.
fn shard_split(seed: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "growth");
    let mut changes = vec![MembershipChange::Split { random: rng.random_index(1_000) }];
    if !rng.chance(200_000) {
        return Vec::new();
    }
    let (at, delay_ms) = (rng.between(500, FAULT_PHASE_MS), rng.below(500));
    let (random, down_ms) = (rng.random_index(1_000), rng.between(0, 12_000));
    match rng.below(5) {
        0 | 1 => changes.push(MembershipChange::KillDuringSplit { random, delay_ms, down_ms }),
        2 => changes.push(MembershipChange::CancelSplit { delay_ms }),
        _undisturbed => {}
    }
    changes.into_iter().map(|change| (at, PlannedFault::Membership(change))).collect()
}

/// In half of the runs, the balancer moves replicas and leaders, replaces lost replicas and restarts stalled
/// splits within seconds.
fn random_balancer_config(seed: u64) -> BalancerConfig {
    let mut rng = Rng::new(seed, "balancer");
    if rng.chance(500_000) {
        return DISABLED_BALANCER_CONFIG;
    }
    BalancerConfig {
        stability_wait_seconds: rng.between(0, 3),
        placement_hold_seconds: rng.between(1, 10),
        node_lost_after_seconds: rng.between(1, 12),
        split_node_timeout_seconds: rng.between(1, 8),
    }
}

/// In most runs with four or more shards, sends large batches. Returns their number for each shard.
fn large_batch_count(seed: u64, shards: u32) -> u64 {
    let mut rng = Rng::new(seed, "batch jobs");
    if shards >= 4 && rng.chance(800_000) { rng.between(4, 12) } else { 0 }
}

/// In some runs with several shards, takes backups.
fn planned_backups(seed: u64, shards: u32) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "backups");
    let fault = PlannedFault::Backups { count: rng.between(5, 40) };
    (shards > 1 && rng.chance(400_000)).then(|| (rng.between(100, 5_000), fault))
}

/// In some payment-only runs, enforces grants. Returns how often they change.
fn grant_change_count(seed: u64) -> u64 {
    let mut rng = Rng::new(seed, "grants");
    let changes = rng.between(3, 12);
    // Shards enforce grants from this behaviour version on.
    if ReleaseVersions::CURRENT.behaviour_version_max >= 3 && rng.chance(700_000) { changes } else { 0 }
}

/// While roles change, cuts off one node after another from the updates, so that payers can try revoked
/// permissions there.
fn stale_grant_faults(seed: u64, grants: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "old grants");
    let mut generate = || {
        let fault = PlannedFault::DirectoryCutOff {
            random: rng.random_index(1_000),
            duration_ms: rng.between(500, 3_000),
        };
        (rng.between(500, FAULT_PHASE_MS / 2), fault)
    };
    (0..grants / 2).map(|_| generate()).collect()
}

/// In half of the runs, delays responses across an election. The clients of this fault have no roles.
fn late_responses(seed: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "late responses");
    let fault = PlannedFault::LateResponses { random: rng.random_index(1_000) };
    rng.chance(500_000).then(|| (rng.between(500, FAULT_PHASE_MS), fault))
}

/// In some runs, restores a machine from a disk image of any age.
fn disk_image_restore(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "old disks");
    if !rng.chance(300_000) {
        return Vec::new();
    }
    let node = rng.random_index(usize::try_from(nodes).unwrap_or(3));
    let image = rng.between(500, FAULT_PHASE_MS);
    let restored = image + rng.between(1, FAULT_PHASE_MS / 2);
    vec![(image, PlannedFault::DiskImage { node }), (restored, PlannedFault::RestoreDiskImage { node })]
}

/// In some runs, slows a disk for longer than any other fault lasts.
fn slow_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "slow disk");
    let node = rng.random_index(usize::try_from(nodes).unwrap_or(3));
    let (delay_ms_max, duration_ms) = (rng.between(5, 400), rng.between(1_000, 12_000));
    let fault = PlannedFault::SlowDisk { node, delay_ms_max, duration_ms };
    rng.chance(250_000).then(|| (rng.between(500, FAULT_PHASE_MS), fault))
}

/// In some runs, keeps a disk full until the healing phase, which outlasts the log's reserved space.
fn full_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "full disk");
    let node = rng.random_index(usize::try_from(nodes).unwrap_or(3));
    let fault = PlannedFault::DiskFull { node, duration_ms: 2 * FAULT_PHASE_MS };
    rng.chance(150_000).then(|| (rng.between(500, FAULT_PHASE_MS / 4), fault))
}

fn random_fault(rng: &mut Rng, kind: u64, nodes: u64, shards: u32, corrupting_node: usize) -> PlannedFault {
    let random_node = |rng: &mut Rng| rng.random_index(usize::try_from(nodes).unwrap_or(3));
    let node = random_node(rng);
    let duration_ms = rng.between(100, 6_000);
    match kind {
        0 => PlannedFault::Kill { node, down_ms: rng.between(0, 5_000) },
        1 => PlannedFault::PowerLoss { node, after_calls: None, down_ms: rng.between(0, 5_000) },
        2 => {
            PlannedFault::PowerLoss { node, after_calls: Some(rng.below(60)), down_ms: rng.between(0, 5_000) }
        }
        3 => PlannedFault::ClusterPowerLoss { down_ms: rng.between(0, 2_000) },
        4 => PlannedFault::Partition { sides: rng.next_u64(), duration_ms },
        5 => PlannedFault::OneWay { from: node, to: random_node(rng), duration_ms },
        6 => {
            let delay_ms_max = rng.between(5, 200);
            let conditions = NetworkConditions {
                delay_ms_min: 0,
                delay_ms_max,
                resets_ppm: rng.below(20_000),
                corruptions_ppm: rng.below(10_000),
            };
            PlannedFault::DegradedNetwork { conditions, duration_ms }
        }
        7 => PlannedFault::Slow { node, delay_ms_max: rng.between(5, 400), duration_ms },
        8 => {
            let magnitude_ms = rng.between(1, 40_000);
            let skew_ms = i64::try_from(magnitude_ms).unwrap_or(0) * if rng.chance(500_000) { 1 } else { -1 };
            PlannedFault::ClockSkew { node, skew_ms }
        }
        9 => PlannedFault::TransferLeadership {
            shard: 1 + u32::try_from(rng.below(u64::from(shards))).unwrap_or(0),
            to: node,
        },
        10 => PlannedFault::StateSnapshot { node },
        11 => PlannedFault::DiskFull { node, duration_ms },
        12 => PlannedFault::DiskError { node, after_calls: rng.below(80), torn: rng.chance(500_000) },
        _corruption => {
            if rng.chance(500_000) {
                let after_writes = rng.below(12);
                let mode = [
                    SilentWriteFault::Lost,
                    SilentWriteFault::Lost,
                    SilentWriteFault::Misdirected,
                    SilentWriteFault::BitFlip,
                ][rng.random_index(4)];
                PlannedFault::SilentCorruption { node: corrupting_node, after_writes, mode }
            } else {
                PlannedFault::BitRot { node: corrupting_node, bits: rng.between(1, 4) }
            }
        }
    }
}
