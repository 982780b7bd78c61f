//! What goes wrong in one run, drawn from its seed before it begins.
//!
//! **The promise.** Books survive and stay right as long as of each shard's members a majority has its disk. So any
//! number of nodes may crash, lose their power, be cut off, be slow or have wrong clocks, all at once; but only one
//! disk of a simulated cluster is made to lie (lose, misdirect or garble a write of the books, rot). A disk is lost for good only while no
//! other is: another node first takes the place of the one before; where a disk lies, it is that one. The log's last
//! write is not made to rot: no log can tell that from a write that the power cut short.

use crate::dice::Dice;
use crate::disk::Astray;
use crate::wire::Weather;
use fen_net::Release;

/// One thing that goes wrong.
#[allow(missing_docs, reason = "each line above a kind of trouble says what its numbers are")]
#[derive(Clone, Copy, Debug)]
pub enum PlannedFault {
    /// The process is killed and started again.
    Kill { node: usize, down_ms: u64 },
    /// The power goes, at once or in the middle of one of the next calls to the disk.
    Power { node: usize, after_calls: Option<u64>, down_ms: u64 },
    /// All lose their power.
    PowerEverywhere { down_ms: u64 },
    /// Two sides do not hear each other; bit `i` says on which side node `i` is.
    Partition { sides: u64, lasts_ms: u64 },
    /// One direction is silent.
    OneWay { from: usize, to: usize, lasts_ms: u64 },
    /// A node does not hear the directory's leader: it judges its callers by grants that are old.
    Unheard { drawn: usize, lasts_ms: u64 },
    /// The network gets worse.
    Storm { weather: Weather, lasts_ms: u64 },
    /// Disk and machine take their time.
    Slow { node: usize, slowest_ms: u64, lasts_ms: u64 },
    /// Only the disk does.
    SlowDisk { node: usize, slowest_ms: u64, lasts_ms: u64 },
    /// The clock is wrong from now on.
    Clock { node: usize, skew_ms: i64 },
    /// Leadership of a shard is handed to a node.
    HandOver { shard: u32, to: usize },
    /// Every replica of a node makes a snapshot.
    StateSnapshot { node: usize },
    /// The disk is full for a while.
    Full { node: usize, lasts_ms: u64 },
    /// A call to the disk fails, or a write is torn.
    Fault { node: usize, after_calls: u64, torn: bool },
    /// A write of the books is lost, lands elsewhere or is garbled.
    Lie { node: usize, after_writes: u64, how: Astray },
    /// The power goes, and some bits of the books rot, now and then of the log too.
    Rot { node: usize, bits: u64 },
    /// The process is killed, and started when the others' logs no longer have what it lacks.
    Oversleep { node: usize, down_ms: u64 },
    /// An image is made of a node's disk.
    DiskImage { node: usize },
    /// A node gets back an older image of its disk, if there is one.
    OldDisk { node: usize },
    /// The operator changes who belongs to the cluster.
    Members(MembershipChange),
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
    Move { shard: u32, drawn: usize },
    /// A further shard gets half of another one's customers.
    Part { drawn: usize },
    /// A node gets the next release.
    Renew { node: usize },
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
    pub things: u64,
    /// Clients who lend and close days, and what each does.
    pub lenders: (u64, u64),
    /// Clients who send payment files, and how many each sends.
    pub payrolls: (u64, u64),
    /// Clients who trade in claims, and what each does.
    pub traders: (u64, u64),
    /// How often payers' roles change; where they never do, everybody may do everything.
    pub grants: u64,
    /// Entries kept behind a snapshot.
    pub kept_entries: u64,
    /// The node whose disk lies, if one does.
    pub liar: Option<u64>,
    /// When what goes wrong, in order.
    pub troubles: Vec<(u64, PlannedFault)>,
}

/// How long things go wrong.
const TROUBLED_MS: u64 = 20_000;

impl RunPlan {
    /// The plan of a seed.
    pub fn draw(seed: u64) -> Self {
        let mut dice = Dice::new(seed, "plan");
        let nodes = [3, 3, 3, 5, 5, 7][dice.index(6)];
        let shards = [1, 1, 2, 2, 3, 4][dice.index(6)];
        // Each run has a character: some kinds of trouble often, others never.
        let kinds: Vec<u64> = (0..14).filter(|_| dice.happens(450_000)).collect();
        let count = dice.within(2, 14);
        let liar = dice.index(usize::try_from(nodes).unwrap_or(3));
        let mut troubles = Vec::new();
        for _trouble in 0..count {
            let at = dice.within(500, TROUBLED_MS);
            let kind = if kinds.is_empty() { dice.below(14) } else { kinds[dice.index(kinds.len())] };
            troubles.push((at, trouble(&mut dice, kind, nodes, shards, liar)));
        }
        let lies =
            |trouble: &PlannedFault| matches!(trouble, PlannedFault::Lie { .. } | PlannedFault::Rot { .. });
        let has_liar = troubles.iter().any(|(_, trouble)| lies(trouble));
        troubles.extend(changes(seed, nodes, shards, has_liar.then_some(liar)));
        troubles.extend(renewal(seed, nodes));
        troubles.extend(growth(seed));
        troubles.extend(slow_disk(seed, nodes));
        troubles.extend(full_disk(seed, nodes));
        troubles.extend(backups(seed, shards));
        troubles.extend(old_disks(seed, nodes));
        let mut business = Dice::new(seed, "business");
        let lenders = [0, 0, 1, 1, 2][business.index(5)];
        let payrolls = [0, 0, 1, 2][business.index(4)];
        let grants = if lenders + payrolls == 0 { grants(seed) } else { 0 };
        troubles.extend(old_grants(seed, grants));
        let mut trade = Dice::new(seed, "trade");
        let traders = if grants == 0 { [0, 0, 1, 1, 2][trade.index(5)] } else { 0 };
        troubles.sort_by_key(|(at, _)| *at);
        Self {
            nodes,
            shards,
            replicas: [3, 5][Dice::new(seed, "replicas").index(2)],
            clients: dice.within(1, 6),
            things: dice.within(10, 60),
            lenders: (lenders, business.within(5, 25)),
            payrolls: (payrolls, business.within(1, 2)),
            traders: (traders, trade.within(10, 60)),
            grants,
            kept_entries: [1, 10, 1_000][dice.index(3)],
            liar: has_liar.then_some(liar as u64 + 1),
            troubles,
        }
    }

    /// Whether a node comes back on an older image of its disk.
    pub fn has_old_disk(&self) -> bool {
        self.troubles.iter().any(|(_, trouble)| matches!(trouble, PlannedFault::OldDisk { .. }))
    }
}

/// Changes of members, and members who fall behind; in some runs none.
fn changes(seed: u64, nodes: u64, shards: u32, liar: Option<usize>) -> Vec<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "members");
    let count = [0, 0, 0, 1, 2, 3][dice.index(6)];
    let mut draw = || {
        let at = dice.within(500, TROUBLED_MS);
        let node = dice.index(usize::try_from(nodes).unwrap_or(3));
        let shard = 1 + u32::try_from(dice.below(u64::from(shards))).unwrap_or(0);
        let drawn = dice.index(1_000);
        let trouble = match dice.below(8) {
            0 | 1 => PlannedFault::Members(MembershipChange::Replace { node: liar.unwrap_or(node) }),
            7 => PlannedFault::Members(MembershipChange::Wipe { node: liar.unwrap_or(node) }),
            2 => PlannedFault::Members(MembershipChange::Join),
            3 | 4 => PlannedFault::Members(MembershipChange::Move { shard, drawn }),
            _behind => PlannedFault::Oversleep { node, down_ms: dice.within(1_000, 5_000) },
        };
        (at, trouble)
    };
    (0..count).map(|_| draw()).collect()
}

/// In some runs a newer release is installed, node by node; an upgrade that is asked for too early is refused.
fn renewal(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "release");
    if !dice.happens(200_000) {
        return Vec::new();
    }
    let nodes = 0..usize::try_from(nodes).unwrap_or(3);
    let changes = nodes.map(|node| MembershipChange::Renew { node }).chain([MembershipChange::Upgrade]);
    changes.map(|change| (dice.within(500, TROUBLED_MS), PlannedFault::Members(change))).collect()
}

/// In some runs a shard is split.
fn growth(seed: u64) -> Option<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "growth");
    let drawn = PlannedFault::Members(MembershipChange::Part { drawn: dice.index(1_000) });
    dice.happens(200_000).then(|| (dice.within(500, TROUBLED_MS), drawn))
}

/// In some runs of several shards, backups are taken.
fn backups(seed: u64, shards: u32) -> Option<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "backups");
    let trouble = PlannedFault::Backups { count: dice.within(5, 40) };
    (shards > 1 && dice.happens(400_000)).then(|| (dice.within(100, 5_000), trouble))
}

/// In some runs that know nothing but payments, grants are in force, and change.
fn grants(seed: u64) -> u64 {
    let mut dice = Dice::new(seed, "grants");
    let changes = dice.within(3, 12);
    // Shards judge by them from this behaviour on.
    if Release::THIS.behaviour >= 3 && dice.happens(700_000) { changes } else { 0 }
}

/// While roles change, one node after another does not hear of it for a while, and payers try there what they may do no more.
fn old_grants(seed: u64, grants: u64) -> Vec<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "old grants");
    let mut draw = || {
        let trouble = PlannedFault::Unheard { drawn: dice.index(1_000), lasts_ms: dice.within(500, 3_000) };
        (dice.within(500, TROUBLED_MS / 2), trouble)
    };
    (0..grants / 2).map(|_| draw()).collect()
}

/// In some runs a machine is restored from an image of any age.
fn old_disks(seed: u64, nodes: u64) -> Vec<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "old disks");
    if !dice.happens(300_000) {
        return Vec::new();
    }
    let node = dice.index(usize::try_from(nodes).unwrap_or(3));
    let image = dice.within(500, TROUBLED_MS);
    let restored = image + dice.within(1, TROUBLED_MS / 2);
    vec![(image, PlannedFault::DiskImage { node }), (restored, PlannedFault::OldDisk { node })]
}

/// In some runs a disk is slow for longer than anything else lasts.
fn slow_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "slow disk");
    let node = dice.index(usize::try_from(nodes).unwrap_or(3));
    let (slowest_ms, lasts_ms) = (dice.within(5, 400), dice.within(1_000, 12_000));
    let trouble = PlannedFault::SlowDisk { node, slowest_ms, lasts_ms };
    dice.happens(250_000).then(|| (dice.within(500, TROUBLED_MS), trouble))
}

/// In some runs a disk is full until everything is put right: for longer than its log has room in reserve.
fn full_disk(seed: u64, nodes: u64) -> Option<(u64, PlannedFault)> {
    let mut dice = Dice::new(seed, "full disk");
    let node = dice.index(usize::try_from(nodes).unwrap_or(3));
    let trouble = PlannedFault::Full { node, lasts_ms: 2 * TROUBLED_MS };
    dice.happens(150_000).then(|| (dice.within(500, TROUBLED_MS / 4), trouble))
}

fn trouble(dice: &mut Dice, kind: u64, nodes: u64, shards: u32, liar: usize) -> PlannedFault {
    let some = |dice: &mut Dice| dice.index(usize::try_from(nodes).unwrap_or(3));
    let node = some(dice);
    let lasts_ms = dice.within(100, 6_000);
    match kind {
        0 => PlannedFault::Kill { node, down_ms: dice.within(0, 5_000) },
        1 => PlannedFault::Power { node, after_calls: None, down_ms: dice.within(0, 5_000) },
        2 => PlannedFault::Power { node, after_calls: Some(dice.below(60)), down_ms: dice.within(0, 5_000) },
        3 => PlannedFault::PowerEverywhere { down_ms: dice.within(0, 2_000) },
        4 => PlannedFault::Partition { sides: dice.draw(), lasts_ms },
        5 => PlannedFault::OneWay { from: node, to: some(dice), lasts_ms },
        6 => {
            let delay_ms_max = dice.within(5, 200);
            let weather = Weather {
                delay_ms_min: 0,
                delay_ms_max,
                breaks: dice.below(20_000),
                garbled: dice.below(10_000),
            };
            PlannedFault::Storm { weather, lasts_ms }
        }
        7 => PlannedFault::Slow { node, slowest_ms: dice.within(5, 400), lasts_ms },
        8 => {
            let far = dice.within(1, 40_000);
            let skew_ms = i64::try_from(far).unwrap_or(0) * if dice.happens(500_000) { 1 } else { -1 };
            PlannedFault::Clock { node, skew_ms }
        }
        9 => PlannedFault::HandOver {
            shard: 1 + u32::try_from(dice.below(u64::from(shards))).unwrap_or(0),
            to: node,
        },
        10 => PlannedFault::StateSnapshot { node },
        11 => PlannedFault::Full { node, lasts_ms },
        12 => PlannedFault::Fault { node, after_calls: dice.below(80), torn: dice.happens(500_000) },
        _lies => {
            if dice.happens(500_000) {
                let after_writes = dice.below(12);
                let how = [Astray::Lost, Astray::Lost, Astray::Misdirected, Astray::Garbled][dice.index(4)];
                PlannedFault::Lie { node: liar, after_writes, how }
            } else {
                PlannedFault::Rot { node: liar, bits: dice.within(1, 4) }
            }
        }
    }
}
