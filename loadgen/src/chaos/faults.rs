//! The faults of a chaos round. Each is injected, held for a while and then healed.
//!
//! **Invariants.** When a call returns, the fault is healed: every process is running or starting, every link
//! is open, and disks have free space. The first node has the sandbox's small disk, so it is never chosen for
//! replacement.

use super::sandbox::Sandbox;
use super::{POLL_INTERVAL, RECOVERY_TIMEOUT};
use crate::error::{LoadError, LoadResult, file_error};
use crate::target::ClusterTarget;
use crate::workload::WorkloadRng;
use fen_api::wire;
use fen_cluster::local::LocalCluster;
use std::fs::File;
use std::io::Write as _;
use std::net::TcpStream;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// A node that rejects its own files at startup does so within this time after it starts listening.
const STARTUP_FAILURE_TIMEOUT: Duration = Duration::from_secs(3);

/// The fault injected in a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChaosFault {
    /// The leader of a shard is killed with SIGKILL and restarted.
    KillLeader,
    /// A follower is killed and restarted.
    KillFollower,
    /// All nodes are killed and restarted in random order.
    KillAll,
    /// The leader of a shard is paused with SIGSTOP and resumed.
    PauseLeader,
    /// A follower is paused and resumed.
    PauseFollower,
    /// All nodes are paused and resumed.
    PauseAll,
    /// Each node in turn is stopped gracefully and restarted, as in an upgrade.
    RollingRestart,
    /// Another writer saturates the same disk.
    BusyDisk,
    /// A follower is restarted with its clock one hour ahead.
    ClockAhead,
    /// A node is lost with its disk and replaced by an empty node with a new id.
    ReplaceNode,
    /// A bit is flipped in one of a node's files while it is down. If it then fails to start, it is replaced.
    BitRot,
    /// The leader of a shard is partitioned from the other nodes in both directions.
    PartitionLeader,
    /// The leader of a shard can send but receives nothing.
    DropLeaderInbound,
    /// A follower receives packets, but everything it sends is dropped.
    DropFollowerOutbound,
    /// A node's disk is full.
    FullDisk,
}

impl ChaosFault {
    /// The faults that need only processes and files.
    const FAULTS_WITHOUT_SANDBOX: [Self; 10] = [
        Self::KillLeader,
        Self::KillFollower,
        Self::KillAll,
        Self::PauseLeader,
        Self::PauseFollower,
        Self::PauseAll,
        Self::RollingRestart,
        Self::BusyDisk,
        Self::ReplaceNode,
        Self::BitRot,
    ];
    /// The faults that need the sandbox's network namespaces or its size-limited disk.
    const FAULTS_NEEDING_SANDBOX: [Self; 4] =
        [Self::PartitionLeader, Self::DropLeaderInbound, Self::DropFollowerOutbound, Self::FullDisk];

    /// Returns all faults that this environment supports.
    fn all_supported(is_sandboxed: bool) -> impl Iterator<Item = Self> {
        let clock = has_faketime().then_some(Self::ClockAhead);
        Self::FAULTS_WITHOUT_SANDBOX
            .into_iter()
            .chain(clock)
            .chain(Self::FAULTS_NEEDING_SANDBOX.into_iter().filter(move |_| is_sandboxed))
    }

    /// Removes a random fault from `remaining`, which is refilled when it is empty. Every kind of fault is thus
    /// injected once before any repeats.
    pub(super) fn draw(remaining: &mut Vec<Self>, is_sandboxed: bool, rng: &mut ChaosRng) -> Self {
        if remaining.is_empty() {
            remaining.extend(Self::all_supported(is_sandboxed));
        }
        let position = rng.random_index(remaining.len());
        remaining.swap_remove(position)
    }

    /// Returns a short description of the fault, for the progress output and the summary.
    pub const fn description(self) -> &'static str {
        match self {
            Self::KillLeader => "leader killed",
            Self::KillFollower => "follower killed",
            Self::KillAll => "all nodes killed",
            Self::PauseLeader => "leader paused",
            Self::PauseFollower => "follower paused",
            Self::PauseAll => "all nodes paused",
            Self::RollingRestart => "rolling restart",
            Self::BusyDisk => "disk saturated by another writer",
            Self::ClockAhead => "follower's clock one hour ahead",
            Self::ReplaceNode => "node lost and replaced",
            Self::BitRot => "bit flipped in a node's file",
            Self::PartitionLeader => "leader partitioned",
            Self::DropLeaderInbound => "leader's inbound traffic dropped",
            Self::DropFollowerOutbound => "follower's outbound traffic dropped",
            Self::FullDisk => "node's disk full",
        }
    }
}

/// A seeded random number generator (`SplitMix64`).
pub(super) struct ChaosRng(WorkloadRng);

impl ChaosRng {
    pub(super) fn new(seed: u64) -> Self {
        Self(WorkloadRng::for_item(seed, u64::MAX))
    }

    pub(super) fn random_index(&mut self, length: usize) -> usize {
        let value = self.0.next_below(length as u64);
        usize::try_from(value).expect("a number below a usize length fits in usize")
    }

    /// Returns a random one of `candidates`, which must not be empty.
    pub(super) fn choose<T>(&mut self, candidates: impl IntoIterator<Item = T>) -> T {
        let mut candidates: Vec<T> = candidates.into_iter().collect();
        let position = self.random_index(candidates.len());
        candidates.swap_remove(position)
    }

    fn random_duration(&mut self, from_ms: u64, to_ms: u64) -> Duration {
        Duration::from_millis(from_ms + self.0.next_below(to_ms - from_ms + 1))
    }

    pub(super) fn sleep_random_ms(&mut self, from_ms: u64, to_ms: u64) {
        std::thread::sleep(self.random_duration(from_ms, to_ms));
    }
}

/// The nodes at which a fault is aimed, by process index.
pub(super) struct FaultTargets {
    /// All nodes of the cluster.
    pub members: Vec<usize>,
    pub leader_index: usize,
    pub follower_index: usize,
    /// The node that is being removed. It cannot be replaced, and need not rejoin after a restart.
    pub departing_index: Option<usize>,
    /// Whether every node has a replica of every shard.
    pub is_placement_fixed: bool,
}

impl FaultTargets {
    /// Returns the nodes that may lose their disk.
    fn replaceable(&self) -> impl Iterator<Item = usize> {
        self.members.iter().copied().filter(move |index| *index != 0 && Some(*index) != self.departing_index)
    }
}

/// Injects faults into a running cluster.
pub(super) struct FaultInjector<'a> {
    pub node_processes: &'a mut LocalCluster,
    pub sandbox: Option<&'a Sandbox>,
    pub cluster: &'a ClusterTarget,
    pub rng: &'a mut ChaosRng,
}

impl FaultInjector<'_> {
    /// Injects a fault that targets one of the first `shards` shards, then heals it.
    ///
    /// # Errors
    /// Returns an error if the fault cannot be injected or recovery times out.
    pub(super) fn inject_and_heal(&mut self, fault_kind: ChaosFault, shards: u32) -> LoadResult<()> {
        let shard = self.rng.choose(1..=shards);
        let size = self.node_processes.node_count();
        let leader_index = self.cluster.wait_for_local_leader(self.node_processes, shard)?;
        let follower_index = (leader_index + 1 + self.rng.random_index(size - 1)) % size;
        let targets = FaultTargets {
            members: (0..size).collect(),
            leader_index,
            follower_index,
            departing_index: None,
            is_placement_fixed: true,
        };
        self.inject_on_targets_and_heal(fault_kind, &targets)
    }

    /// Injects a fault on the given nodes, then heals it.
    ///
    /// # Errors
    /// Same as [`Self::inject_and_heal`].
    pub(super) fn inject_on_targets_and_heal(
        &mut self,
        fault_kind: ChaosFault,
        targets: &FaultTargets,
    ) -> LoadResult<()> {
        let (members, leader_index, follower_index) =
            (&targets.members, targets.leader_index, targets.follower_index);
        let others = |index: usize| members.iter().copied().filter(move |other| *other != index);
        let outbound = |index: usize| others(index).map(move |other| (index, other));
        let inbound = |index: usize| others(index).map(move |other| (other, index));
        match fault_kind {
            ChaosFault::KillLeader => self.kill_and_restart(vec![leader_index]),
            ChaosFault::KillFollower => self.kill_and_restart(vec![follower_index]),
            ChaosFault::KillAll => self.kill_and_restart(members.clone()),
            ChaosFault::PauseLeader => self.pause_nodes(&[leader_index]),
            ChaosFault::PauseFollower => self.pause_nodes(&[follower_index]),
            ChaosFault::PauseAll => self.pause_nodes(members),
            ChaosFault::RollingRestart => {
                members.iter().try_for_each(|index| self.restart_node(*index, &[], targets))
            }
            ChaosFault::BusyDisk => self.keep_disk_busy(),
            ChaosFault::ClockAhead => {
                self.restart_node(follower_index, &CLOCK_HOUR_AHEAD_PREFIX, targets)?;
                self.rng.sleep_random_ms(200, 1_000);
                self.restart_node(follower_index, &[], targets)
            }
            ChaosFault::ReplaceNode => {
                let index = self.rng.choose(targets.replaceable());
                self.discard_and_replace_node(index)
            }
            ChaosFault::BitRot => {
                let index = self.rng.choose(targets.replaceable());
                self.inject_bit_rot(index)
            }
            ChaosFault::PartitionLeader => self.cut_links_temporarily(
                &outbound(leader_index).chain(inbound(leader_index)).collect::<Vec<_>>(),
            ),
            ChaosFault::DropLeaderInbound => {
                self.cut_links_temporarily(&inbound(leader_index).collect::<Vec<_>>())
            }
            ChaosFault::DropFollowerOutbound => {
                self.cut_links_temporarily(&outbound(follower_index).collect::<Vec<_>>())
            }
            ChaosFault::FullDisk => self.fill_disk(),
        }
    }

    /// Kills nodes and restarts them in random order.
    fn kill_and_restart(&mut self, mut nodes: Vec<usize>) -> LoadResult<()> {
        for index in &nodes {
            self.node_processes.kill_node(*index);
        }
        while !nodes.is_empty() {
            let index = nodes.swap_remove(self.rng.random_index(nodes.len()));
            self.rng.sleep_random_ms(0, 1_500);
            self.node_processes.start_node(index)?;
        }
        Ok(())
    }

    /// Pauses nodes with SIGSTOP for a random time, then resumes them.
    fn pause_nodes(&mut self, nodes: &[usize]) -> LoadResult<()> {
        for index in nodes {
            self.node_processes.suspend_node(*index)?;
        }
        self.rng.sleep_random_ms(200, 3_000);
        for index in nodes {
            self.node_processes.resume_node(*index)?;
        }
        Ok(())
    }

    /// Stops a node gracefully, restarts it with the command prefix `command_prefix`, and waits until it
    /// knows the leader of each of its groups.
    fn restart_node(
        &mut self,
        index: usize,
        command_prefix: &[&str],
        targets: &FaultTargets,
    ) -> LoadResult<()> {
        let counts =
            targets.is_placement_fixed.then(|| self.cluster.shard_and_replica_counts()).transpose()?;
        self.node_processes.stop_node(index);
        self.node_processes.start_node_with_wrapper(index, command_prefix)?;
        if targets.departing_index == Some(index) {
            return Ok(());
        }
        // A client is bound to the runtime on which it is created.
        let client = self.cluster.block_on(async { self.node_processes.client_for_node(index) })?;
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        loop {
            let status = self.cluster.block_on(client.status());
            if status.is_ok_and(|status| has_rejoined(&status, counts.map(|(shards, _replicas)| shards))) {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess(format!(
                    "the node at index {index} did not recover after its restart"
                )));
            }
            // Like a supervisor, restart a node that failed to start, for example because its port was in
            // use.
            if self.node_processes.exit_status(index).is_some() {
                self.node_processes.start_node_with_wrapper(index, command_prefix)?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Repeatedly writes and syncs a file next to the nodes' data directories.
    fn keep_disk_busy(&mut self) -> LoadResult<()> {
        let busy_file = self.node_processes.data_directory(1).with_file_name("busy");
        let fault = file_error(&busy_file);
        let (chunk, deadline) =
            (vec![0x5a_u8; 8 << 20], Instant::now() + self.rng.random_duration(1_000, 5_000));
        while Instant::now() < deadline {
            let mut file = File::create(&busy_file).map_err(fault)?;
            (0..8).try_for_each(|_| file.write_all(&chunk)).and_then(|()| file.sync_all()).map_err(fault)?;
        }
        std::fs::remove_file(&busy_file).map_err(fault)
    }

    /// Discards a node with its disk and replaces it with a node that has a new id.
    fn discard_and_replace_node(&mut self, index: usize) -> LoadResult<()> {
        let (lost, ..) = self.node_processes.node_details(index);
        let (id, peer_address, client_address) = self.node_processes.replace_node(index)?;
        let node = wire::Node {
            id,
            peer_address: peer_address.to_string(),
            client_address: client_address.to_string(),
        };
        self.cluster.block_on(self.cluster.next_client().replace_node(lost, node))?;
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        while !self.cluster.block_on(self.cluster.next_client().pending_cluster_changes())?.is_empty() {
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess(format!(
                    "timed out waiting for node {id} to take over the replicas of node {lost}"
                )));
            }
            std::thread::sleep(POLL_INTERVAL * 10);
        }
        Ok(())
    }

    /// Flips a bit in a node's files while it is down. If the node then fails to start, only replacing it can
    /// restore its data.
    fn inject_bit_rot(&mut self, index: usize) -> LoadResult<()> {
        self.node_processes.kill_node(index);
        let files = list_files(self.node_processes.data_directory(index))?;
        if !files.is_empty() {
            flip_bit(&files[self.rng.random_index(files.len())], self.rng)?;
        }
        self.node_processes.start_node(index)?;
        let (.., address) = self.node_processes.node_details(index);
        let (mut deadline, mut is_listening) = (Instant::now() + RECOVERY_TIMEOUT, false);
        while Instant::now() < deadline {
            if self.node_processes.exit_status(index).is_some() {
                return self.discard_and_replace_node(index);
            }
            if !is_listening && TcpStream::connect_timeout(&address, STARTUP_FAILURE_TIMEOUT).is_ok() {
                (deadline, is_listening) = (Instant::now() + STARTUP_FAILURE_TIMEOUT, true);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Drops all packets between these (sender, receiver) node indices for a random time.
    fn cut_links_temporarily(&mut self, links: &[(usize, usize)]) -> LoadResult<()> {
        let sandbox = self.sandbox.ok_or_else(sandbox_required_error)?;
        links.iter().try_for_each(|(from, to)| sandbox.cut_link(*from, *to))?;
        self.rng.sleep_random_ms(1_000, 5_000);
        links.iter().try_for_each(|(from, to)| sandbox.restore_link(*from, *to))
    }

    /// Makes the first node's disk full for a random time, then restores its free space.
    fn fill_disk(&mut self) -> LoadResult<()> {
        let sandbox = self.sandbox.ok_or_else(sandbox_required_error)?;
        sandbox.make_small_disk_full()?;
        self.rng.sleep_random_ms(1_000, 5_000);
        sandbox.restore_disk()
    }
}

/// Returns whether a restarted node knows the leaders of `shard_count` shards. Without a count, it must know those
/// of the directory and of the serving shards that are placed on it.
fn has_rejoined(status: &wire::StatusReply, shard_count: Option<u32>) -> bool {
    let groups = &status.groups;
    if let Some(shard_count) = shard_count {
        let with_leader = groups.iter().filter(|group| group.group > 0 && group.leader != 0);
        return with_leader.count() >= usize::try_from(shard_count).unwrap_or(usize::MAX);
    }
    let mut hosted = groups.iter().filter(|group| group.slots > 0 && group.wanted.contains(&status.node));
    groups.iter().any(|group| group.group == 0 && group.leader != 0) && hosted.all(|group| group.leader != 0)
}

/// The command prefix that runs a program with its clock one hour ahead. Requires the `faketime` package.
const CLOCK_HOUR_AHEAD_PREFIX: [&str; 3] = ["faketime", "-f", "+3600s"];

fn has_faketime() -> bool {
    let probe =
        Command::new(CLOCK_HOUR_AHEAD_PREFIX[0]).args(&CLOCK_HOUR_AHEAD_PREFIX[1..]).arg("true").status();
    probe.is_ok_and(|status| status.success())
}

fn sandbox_required_error() -> LoadError {
    LoadError::ChildProcess("this fault requires a sandbox".to_owned())
}

/// Lists the non-empty files in a directory, recursively.
fn list_files(dir: &Path) -> LoadResult<Vec<PathBuf>> {
    let (mut files, mut dirs) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(dir) = dirs.pop() {
        for entry in std::fs::read_dir(&dir).map_err(file_error(&dir))? {
            let entry = entry.map_err(file_error(&dir))?;
            let metadata = entry.metadata().map_err(file_error(&entry.path()))?;
            if metadata.is_dir() {
                dirs.push(entry.path());
            } else if metadata.len() > 0 {
                files.push(entry.path());
            }
        }
    }
    // Directory order depends on the file system. Sort, so that the seed alone picks the file.
    files.sort();
    Ok(files)
}

/// Flips one bit of a file.
fn flip_bit(path: &Path, rng: &mut ChaosRng) -> LoadResult<()> {
    let mut try_flip = || -> std::io::Result<()> {
        let file = File::options().read(true).write(true).open(path)?;
        let (offset, mut byte) = (rng.0.next_below(file.metadata()?.len()), [0_u8]);
        file.read_exact_at(&mut byte, offset)?;
        byte[0] ^= 1 << rng.0.next_below(8);
        file.write_all_at(&byte, offset)
    };
    try_flip().map_err(file_error(path))
}
