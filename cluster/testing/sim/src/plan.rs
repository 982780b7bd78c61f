//! What goes wrong in one run, drawn from its seed before it begins.
//!
//! **The promise.** Books survive and stay right as long as of each shard's members a majority has its disk. So any
//! number of nodes may crash, lose their power, be cut off, be slow or have wrong clocks, all at once; but only one
//! disk of a simulated cluster is made to lie (lose, misdirect or garble a write of the books, rot). A disk is lost for good only while no
//! other is: another node first takes the place of the one before; where a disk lies, it is that one. The log's last
//! write is not made to rot: no log can tell that from a write that the power cut short.

use crate::rng::Rng;
use crate::disk::BadWrite;
use crate::wire::NetworkConditions;
use fen_net::Release;

/// One thing that goes wrong.
#[allow(missing_docs, reason = "each line above a kind of trouble says what its numbers are")]
#[derive(Clone, Copy, Debug)]
pub enum PlannedFault {
    /// The process is killed and started again.
    Kill { node: usize, down_ms: u64 },
    /// The power goes, at once or in the middle of one of the next calls to the disk.
    PowerLoss { node: usize, after_calls: Option<u64>, down_ms: u64 },
    /// All lose their power.
    ClusterPowerLoss { down_ms: u64 },
    /// Two sides do not hear each other; bit `i` says on which side node `i` is.
    Partition { sides: u64, duration_ms: u64 },
    /// One direction is silent.
    OneWay { from: usize, to: usize, duration_ms: u64 },
    /// A node does not hear the directory's leader: it judges its callers by grants that are old.
    DirectoryCutOff { random: usize, duration_ms: u64 },
    /// The network gets worse.
    DegradedNetwork { conditions: NetworkConditions, duration_ms: u64 },
    /// Disk and machine take their time.
    Slow { node: usize, delay_ms_max: u64, duration_ms: u64 },
    /// Only the disk does.
    SlowDisk { node: usize, delay_ms_max: u64, duration_ms: u64 },
    /// The clock is wrong from now on.
    ClockSkew { node: usize, skew_ms: i64 },
    /// Leadership of a shard is handed to a node.
    TransferLeadership { shard: u32, to: usize },
    /// Every replica of a node makes a snapshot.
    StateSnapshot { node: usize },
    /// The disk is full for a while.
    DiskFull { node: usize, duration_ms: u64 },
    /// A call to the disk fails, or a write is torn.
    DiskError { node: usize, after_calls: u64, torn: bool },
    /// A write of the books is lost, lands elsewhere or is garbled.
    SilentCorruption { node: usize, after_writes: u64, mode: BadWrite },
    /// The power goes, and some bits of the books rot, now and then of the log too.
    BitRot { node: usize, bits: u64 },
    /// The process is killed, and started when the others' logs no longer have what it lacks.
    LongOutage { node: usize, down_ms: u64 },
    /// An image is made of a node's disk.
    DiskImage { node: usize },
    /// A node gets back an older image of its disk, if there is one.
    RestoreDiskImage { node: usize },
    /// The operator changes who belongs to the cluster.
    Membership(MembershipChange),
    /// Nothing wrong: the operator takes backups, one after another, and opens each.
    Backups { count: u64 },
}

/// A change of who belongs to what.
#[allow(missing_docs, reason = "each line above a change says what its numbers are")]
#[derive(Clone, Copy, Debug)]
pub enum MembershipChange {
    /// A node is gone with its disk; an empty one takes its place under a new id.
    Replace { node: usize },
    /// The same, but before that it is started under its old id, on an empty disk: its peers must not take it in.
    Wipe { node: usize },
    /// A further node joins.
    Join,
    /// A replica of a shard moves, from whom to whom follows from what was drawn.
    Move { shard: u32, random: usize },
    /// A further shard gets half of another one's customers.
    Split { random: usize },
    /// A node gets the next release.
    InstallRelease { node: usize },
    /// That release's ways are to come into force.
    Upgrade,
}

/// A run.
#[derive(Clone, Debug)]
pub struct RunPlan {
    /// Nodes.
    pub nodes: u64,
    /// Shards.
    pub shards: u32,
    /// Members of a shard that are wanted, where there are so many nodes.
    pub replicas: u32,
    /// Clients.
    pub clients: u64,
    /// Things that each client does.
    pub operations: u64,
    /// Clients who lend and close days, and what each does.
    pub lenders: (u64, u64),
    /// Clients who send payment files, and how many each sends.
    pub payrolls: (u64, u64),
    /// Clients who trade in claims, and what each does.
    pub traders: (u64, u64),
    /// How often payers' roles change; where they never do, everybody may do everything.
    pub grants: u64,
    /// Entries kept behind a snapshot.
    pub retained_entries: u64,
    /// The node whose disk lies, if one does.
    pub corrupting_node: Option<u64>,
    /// When what goes wrong, in order.
    pub faults: Vec<(u64, PlannedFault)>,
}

/// How long things go wrong.
const FAULT_PHASE_MS: u64 = 20_000;

impl RunPlan {
    /// The plan of a seed.
    pub fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "plan");
        let nodes = [3, 3, 3, 5, 5, 7][rng.index(6)];
        let shards = [1, 1, 2, 2, 3, 4][rng.index(6)];
        // Each run has a character: some kinds of trouble often, others never.
        let kinds: Vec<u64> = (0..14).filter(|_| rng.chance(450_000)).collect();
        let count = rng.between(2, 14);
        let corrupting_node = rng.index(usize::try_from(nodes).unwrap_or(3));
        let mut faults = Vec::new();
        for _fault in 0..count {
            let at = rng.between(500, FAULT_PHASE_MS);
            let kind = if kinds.is_empty() { rng.below(14) } else { kinds[rng.index(kinds.len())] };
            faults.push((at, random_fault(&mut rng, kind, nodes, shards, corrupting_node)));
        }
        let corrupts =
            |fault: &PlannedFault| matches!(fault, PlannedFault::SilentCorruption { .. } | PlannedFault::BitRot { .. });
        let has_corruption = faults.iter().any(|(_, fault)| corrupts(fault));
        faults.extend(membership_changes(seed, nodes, shards, has_corruption.then_some(corrupting_node)));
        faults.extend(rolling_upgrade(seed, nodes));
        faults.extend(shard_split(seed));
        faults.extend(slow_disk(seed, nodes));
        faults.extend(full_disk(seed, nodes));
        faults.extend(backups(seed, shards));
        faults.extend(disk_image_restore(seed, nodes));
        let mut business_rng = Rng::new(seed, "business");
        let lenders = [0, 0, 1, 1, 2][business_rng.index(5)];
        let payrolls = [0, 0, 1, 2][business_rng.index(4)];
        let grants = if lenders + payrolls == 0 { grants(seed) } else { 0 };
        faults.extend(stale_grants(seed, grants));
        let mut trade_rng = Rng::new(seed, "trade");
        let traders = if grants == 0 { [0, 0, 1, 1, 2][trade_rng.index(5)] } else { 0 };
        faults.sort_by_key(|(at, _)| *at);
        Self {
            nodes,
            shards,
            replicas: [3, 5][Rng::new(seed, "replicas").index(2)],
            clients: rng.between(1, 6),
            operations: rng.between(10, 60),
            lenders: (lenders, business_rng.between(5, 25)),
            payrolls: (payrolls, business_rng.between(1, 2)),
            traders: (traders, trade_rng.between(10, 60)),
            grants,
            retained_entries: [1, 10, 1_000][rng.index(3)],
            corrupting_node: has_corruption.then_some(corrupting_node as u64 + 1),
            faults,
        }
    }

    /// Whether a node comes back on an older image of its disk.
    pub fn restores_disk_image(&self) -> bool {
        self.faults.iter().any(|(_, fault)| matches!(fault, PlannedFault::RestoreDiskImage { .. }))
    }
}

/// Changes of members, and members who fall behind; in some runs none.
fn membership_changes(seed: u64, nodes: u64, shards: u32, corrupting_node: Option<usize>) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "members");
    let count = [0, 0, 0, 1, 2, 3][rng.index(6)];
    let mut generate = || {
        let at = rng.between(500, FAULT_PHASE_MS);
        let node = rng.index(usize::try_from(nodes).unwrap_or(3));
        let shard = 1 + u32::try_from(rng.below(u64::from(shards))).unwrap_or(0);
        let random = rng.index(1_000);
        let fault = match rng.below(8) {
            0 | 1 => PlannedFault::Membership(MembershipChange::Replace { node: corrupting_node.unwrap_or(node) }),
            7 => PlannedFault::Membership(MembershipChange::Wipe { node: corrupting_node.unwrap_or(node) }),
            2 => PlannedFault::Membership(MembershipChange::Join),
            3 | 4 => PlannedFault::Membership(MembershipChange::Move { shard, random }),
            _behind => PlannedFault::LongOutage { node, down_ms: rng.between(1_000, 5_000) },
        };
        (at, fault)
    };
    (0..count).map(|_| generate()).collect()
}

/// In some runs a newer release is installed, node by node; an upgrade that is asked for too early is refused.
fn rolling_upgrade(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "release");
    if !rng.chance(200_000) {
        return Vec::new();
    }
    let nodes = 0..usize::try_from(nodes).unwrap_or(3);
    let changes = nodes.map(|node| MembershipChange::InstallRelease { node }).chain([MembershipChange::Upgrade]);
    changes.map(|change| (rng.between(500, FAULT_PHASE_MS), PlannedFault::Membership(change))).collect()
}

/// In some runs a shard is split.
fn shard_split(seed: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "growth");
    let split = PlannedFault::Membership(MembershipChange::Split { random: rng.index(1_000) });
    rng.chance(200_000).then(|| (rng.between(500, FAULT_PHASE_MS), split))
}

/// In some runs of several shards, backups are taken.
fn backups(seed: u64, shards: u32) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "backups");
    let fault = PlannedFault::Backups { count: rng.between(5, 40) };
    (shards > 1 && rng.chance(400_000)).then(|| (rng.between(100, 5_000), fault))
}

/// In some runs that know nothing but payments, grants are in force, and change.
fn grants(seed: u64) -> u64 {
    let mut rng = Rng::new(seed, "grants");
    let changes = rng.between(3, 12);
    // Shards judge by them from this behaviour on.
    if Release::CURRENT.behaviour >= 3 && rng.chance(700_000) { changes } else { 0 }
}

/// While roles change, one node after another does not hear of it for a while, and payers try there what they may do no more.
fn stale_grants(seed: u64, grants: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "old grants");
    let mut generate = || {
        let fault = PlannedFault::DirectoryCutOff { random: rng.index(1_000), duration_ms: rng.between(500, 3_000) };
        (rng.between(500, FAULT_PHASE_MS / 2), fault)
    };
    (0..grants / 2).map(|_| generate()).collect()
}

/// In some runs a machine is restored from an image of any age.
fn disk_image_restore(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "old disks");
    if !rng.chance(300_000) {
        return Vec::new();
    }
    let node = rng.index(usize::try_from(nodes).unwrap_or(3));
    let image = rng.between(500, FAULT_PHASE_MS);
    let restored = image + rng.between(1, FAULT_PHASE_MS / 2);
    vec![(image, PlannedFault::DiskImage { node }), (restored, PlannedFault::RestoreDiskImage { node })]
}

/// In some runs a disk is slow for longer than anything else lasts.
fn slow_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "slow disk");
    let node = rng.index(usize::try_from(nodes).unwrap_or(3));
    let (delay_ms_max, duration_ms) = (rng.between(5, 400), rng.between(1_000, 12_000));
    let fault = PlannedFault::SlowDisk { node, delay_ms_max, duration_ms };
    rng.chance(250_000).then(|| (rng.between(500, FAULT_PHASE_MS), fault))
}

/// In some runs a disk is full until everything is put right: for longer than its log has room in reserve.
fn full_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut rng = Rng::new(seed, "full disk");
    let node = rng.index(usize::try_from(nodes).unwrap_or(3));
    let fault = PlannedFault::DiskFull { node, duration_ms: 2 * FAULT_PHASE_MS };
    rng.chance(150_000).then(|| (rng.between(500, FAULT_PHASE_MS / 4), fault))
}

fn random_fault(rng: &mut Rng, kind: u64, nodes: u64, shards: u32, corrupting_node: usize) -> PlannedFault {
    let random_node = |rng: &mut Rng| rng.index(usize::try_from(nodes).unwrap_or(3));
    let node = random_node(rng);
    let duration_ms = rng.between(100, 6_000);
    match kind {
        0 => PlannedFault::Kill { node, down_ms: rng.between(0, 5_000) },
        1 => PlannedFault::PowerLoss { node, after_calls: None, down_ms: rng.between(0, 5_000) },
        2 => PlannedFault::PowerLoss { node, after_calls: Some(rng.below(60)), down_ms: rng.between(0, 5_000) },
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
                let mode = [BadWrite::Lost, BadWrite::Lost, BadWrite::Misdirected, BadWrite::BitFlip][rng.index(4)];
                PlannedFault::SilentCorruption { node: corrupting_node, after_writes, mode }
            } else {
                PlannedFault::BitRot { node: corrupting_node, bits: rng.between(1, 4) }
            }
        }
    }
}
