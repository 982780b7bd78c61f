//! What goes wrong in a round of chaos: each trouble strikes, lasts, and is put right again.
//!
//! **Invariants.** A call that returns has put everything right: each process runs or is about to, every way is open,
//! and disks have room. The node at the first place has the small disk of a sandbox, so it is never replaced by itself.

use super::sandbox::Sandbox;
use super::{POLL_INTERVAL, TIMEOUT};
use crate::error::{LoadError, LoadResult};
use crate::target::Cluster;
use fen_api::wire;
use fen_cluster::local::LocalCluster;
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// A node that refuses its own files does so within this time.
const STARTUP_FAILURE_TIMEOUT: Duration = Duration::from_secs(3);

/// What goes wrong in a round.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChaosFault {
    /// The leader of a shard is killed with SIGKILL, and started again.
    KillLeader,
    /// Another member is.
    KillFollower,
    /// All are, and start in any order.
    KillAll,
    /// The leader of a shard stands still (SIGSTOP), and goes on.
    StopLeader,
    /// Another member does.
    StopFollower,
    /// All do.
    StopAll,
    /// Each is stopped in order and started again, one after the other, as an upgrade does it.
    RollingRestart,
    /// Somebody else writes to the same disk as fast as it takes it.
    BusyDisk,
    /// A member is started again with a clock that is an hour ahead.
    ClockAhead,
    /// A node is lost with its disk; an empty one takes its place under a new id.
    Replace,
    /// A bit flips in one of a node's files while it is down. Where it refuses to start over that, it is replaced.
    BitRot,
    /// The leader of a shard and the others do not hear each other.
    PartitionLeader,
    /// The others hear the leader of a shard, and it hears nobody.
    DropLeaderInbound,
    /// A member hears the others, and is not heard.
    DropFollowerOutbound,
    /// The disk of a node is full.
    FullDisk,
}

impl ChaosFault {
    /// Those that need nothing but processes and files.
    const PLAIN: [Self; 10] = [
        Self::KillLeader,
        Self::KillFollower,
        Self::KillAll,
        Self::StopLeader,
        Self::StopFollower,
        Self::StopAll,
        Self::RollingRestart,
        Self::BusyDisk,
        Self::Replace,
        Self::BitRot,
    ];
    /// Those that need networks and disks of the run's own.
    const SANDBOXED: [Self; 4] = [Self::PartitionLeader, Self::DropLeaderInbound, Self::DropFollowerOutbound, Self::FullDisk];

    /// All that can be here.
    pub(super) fn all(is_sandboxed: bool) -> impl Iterator<Item = Self> {
        let clock = Some(Self::ClockAhead).filter(|_| has_faketime());
        Self::PLAIN.into_iter().chain(clock).chain(Self::SANDBOXED.into_iter().filter(move |_| is_sandboxed))
    }

    /// In words.
    pub const fn description(self) -> &'static str {
        match self {
            Self::KillLeader => "leader killed",
            Self::KillFollower => "follower killed",
            Self::KillAll => "all killed",
            Self::StopLeader => "leader stopped for a while",
            Self::StopFollower => "follower stopped for a while",
            Self::StopAll => "all stopped for a while",
            Self::RollingRestart => "one after the other restarted",
            Self::BusyDisk => "disk busy with another's writes",
            Self::ClockAhead => "follower's clock an hour ahead",
            Self::Replace => "node lost, an empty one in its place",
            Self::BitRot => "bit flipped in a node's file",
            Self::PartitionLeader => "leader cut off from the others",
            Self::DropLeaderInbound => "leader heard, and hears nobody",
            Self::DropFollowerOutbound => "follower hears, and is not heard",
            Self::FullDisk => "disk of a node full",
        }
    }
}

/// Numbers from a seed (`SplitMix64`).
pub(super) struct Rng(pub u64);

impl Rng {
    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (mixed ^ (mixed >> 31)) % limit.max(1)
    }

    pub(super) fn index(&mut self, length: usize) -> usize {
        let value = self.below(length as u64);
        usize::try_from(value).expect("an index was drawn below a length")
    }

    fn duration(&mut self, from_ms: u64, to_ms: u64) -> Duration {
        Duration::from_millis(from_ms + self.below(to_ms - from_ms + 1))
    }

    pub(super) fn pause(&mut self, from_ms: u64, to_ms: u64) {
        std::thread::sleep(self.duration(from_ms, to_ms));
    }
}

/// Where trouble strikes.
pub(super) struct FaultInjector<'a> {
    pub processes: &'a mut LocalCluster,
    pub sandbox: Option<&'a Sandbox>,
    pub cluster: &'a Cluster,
    pub rng: &'a mut Rng,
}

impl FaultInjector<'_> {
    /// Does what a round is about, to a shard, and puts it right again.
    ///
    /// # Errors
    /// It cannot be done, or what is done about it does not end.
    pub(super) fn inject(&mut self, fault_kind: ChaosFault, shard: u32) -> LoadResult<()> {
        let size = self.processes.size();
        let leader = self.cluster.leader(shard)?;
        let index = (0..size).find(|index| self.processes.node(*index).0 == leader);
        let leader_index = index.ok_or_else(|| LoadError::Process(format!("node {leader} is not one of ours")))?;
        let follower_index = (leader_index + 1 + self.rng.index(size - 1)) % size;
        let others = |index: usize| (0..size).filter(move |other| *other != index);
        let outbound = |index: usize| others(index).map(move |other| (index, other));
        let inbound = |index: usize| others(index).map(move |other| (other, index));
        match fault_kind {
            ChaosFault::KillLeader => self.kill(vec![leader_index]),
            ChaosFault::KillFollower => self.kill(vec![follower_index]),
            ChaosFault::KillAll => self.kill((0..size).collect()),
            ChaosFault::StopLeader => self.pause_nodes(&[leader_index]),
            ChaosFault::StopFollower => self.pause_nodes(&[follower_index]),
            ChaosFault::StopAll => self.pause_nodes(&(0..size).collect::<Vec<_>>()),
            ChaosFault::RollingRestart => (0..size).try_for_each(|index| self.restart(index, &[])),
            ChaosFault::BusyDisk => self.keep_disk_busy(),
            ChaosFault::ClockAhead => {
                self.restart(follower_index, &HOUR_AHEAD)?;
                self.rng.pause(200, 1_000);
                self.restart(follower_index, &[])
            }
            ChaosFault::Replace => {
                let index = 1 + self.rng.index(size - 1);
                self.replace(index)
            }
            ChaosFault::BitRot => {
                let index = 1 + self.rng.index(size - 1);
                self.inject_bit_rot(index)
            }
            ChaosFault::PartitionLeader => self.cut(&outbound(leader_index).chain(inbound(leader_index)).collect::<Vec<_>>()),
            ChaosFault::DropLeaderInbound => self.cut(&inbound(leader_index).collect::<Vec<_>>()),
            ChaosFault::DropFollowerOutbound => self.cut(&outbound(follower_index).collect::<Vec<_>>()),
            ChaosFault::FullDisk => self.fill_disk(),
        }
    }

    /// Kills nodes, and starts them again in any order.
    fn kill(&mut self, mut nodes: Vec<usize>) -> LoadResult<()> {
        for index in &nodes {
            self.processes.kill(*index);
        }
        while !nodes.is_empty() {
            let index = nodes.swap_remove(self.rng.index(nodes.len()));
            self.rng.pause(0, 1_500);
            self.processes.start_node(index)?;
        }
        Ok(())
    }

    /// Nodes stand still for a while.
    fn pause_nodes(&mut self, nodes: &[usize]) -> LoadResult<()> {
        for index in nodes {
            self.processes.suspend(*index)?;
        }
        self.rng.pause(200, 3_000);
        for index in nodes {
            self.processes.resume(*index)?;
        }
        Ok(())
    }

    /// Stops a node in order, starts it again under what the words say, and waits until it knows who leads each group.
    fn restart(&mut self, index: usize, command_prefix: &[&str]) -> LoadResult<()> {
        let (shards, _replicas) = self.cluster.topology()?;
        self.processes.stop_node(index);
        self.processes.start_node_under(index, command_prefix)?;
        // A client lives on the runtime in which it is made.
        let client = self.cluster.block_on(async { self.processes.client_of(index) })?;
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let status = self.cluster.block_on(client.status());
            let groups = status.map_or_else(|_| Vec::new(), |status| status.groups);
            let with_leader = groups.iter().filter(|group| group.group > 0 && group.leader != 0);
            if with_leader.count() >= usize::try_from(shards).unwrap_or(usize::MAX) {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(LoadError::Process(format!("the node at place {index} does not come back")));
            }
            // A supervisor starts a node again where it could not begin, as when its port was taken.
            if self.processes.exit_status(index).is_some() {
                self.processes.start_node_under(index, command_prefix)?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Writes beside the nodes' files and waits for the disk each time, over and over.
    fn keep_disk_busy(&mut self) -> LoadResult<()> {
        let busy_file = self.processes.data_directory(1).with_file_name("busy");
        let fault = |error| LoadError::File { path: busy_file.clone(), error };
        let (chunk, deadline) = (vec![0x5a_u8; 8 << 20], Instant::now() + self.rng.duration(1_000, 5_000));
        while Instant::now() < deadline {
            let mut file = File::create(&busy_file).map_err(fault)?;
            (0..8).try_for_each(|_| file.write_all(&chunk)).and_then(|()| file.sync_all()).map_err(fault)?;
        }
        std::fs::remove_file(&busy_file).map_err(fault)
    }

    /// A node is gone with its disk; another takes its place, under an id that was never given.
    fn replace(&mut self, index: usize) -> LoadResult<()> {
        let (lost, ..) = self.processes.node(index);
        let (id, peer_address, client_address) = self.processes.replace(index)?;
        let node = wire::Node {
            id,
            peer_address: peer_address.to_string(),
            client_address: client_address.to_string(),
        };
        self.cluster.block_on(self.cluster.client().replace_node(lost, node))?;
        let deadline = Instant::now() + TIMEOUT;
        while !self.cluster.block_on(self.cluster.client().plan())?.is_empty() {
            if Instant::now() > deadline {
                return Err(LoadError::Process(format!(
                    "node {id} does not come to hold what node {lost} held"
                )));
            }
            std::thread::sleep(POLL_INTERVAL * 10);
        }
        Ok(())
    }

    /// A bit of a node's files flips while it is down. What it refuses to start over, only a new node can bring.
    fn inject_bit_rot(&mut self, index: usize) -> LoadResult<()> {
        self.processes.kill(index);
        let files = list_files(self.processes.data_directory(index))?;
        if !files.is_empty() {
            flip_bit(&files[self.rng.index(files.len())], self.rng)?;
        }
        self.processes.start_node(index)?;
        let deadline = Instant::now() + STARTUP_FAILURE_TIMEOUT;
        while Instant::now() < deadline {
            if self.processes.exit_status(index).is_some() {
                return self.replace(index);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Ways are cut for a while.
    fn cut(&mut self, links: &[(usize, usize)]) -> LoadResult<()> {
        let sandbox = self.sandbox.ok_or_else(no_sandbox)?;
        links.iter().try_for_each(|(from, to)| sandbox.cut(*from, *to))?;
        self.rng.pause(1_000, 5_000);
        links.iter().try_for_each(|(from, to)| sandbox.heal(*from, *to))
    }

    /// There is no room left on a disk for a while.
    fn fill_disk(&mut self) -> LoadResult<()> {
        let sandbox = self.sandbox.ok_or_else(no_sandbox)?;
        sandbox.fill()?;
        self.rng.pause(1_000, 5_000);
        sandbox.restore_disk()
    }
}

/// Runs a program that is told a time an hour ahead; from the package `faketime`.
const HOUR_AHEAD: [&str; 3] = ["faketime", "-f", "+3600s"];

fn has_faketime() -> bool {
    let probe = Command::new(HOUR_AHEAD[0]).args(&HOUR_AHEAD[1..]).arg("true").status();
    probe.is_ok_and(|status| status.success())
}

fn no_sandbox() -> LoadError {
    LoadError::Process("there is no sandbox to strike in".to_owned())
}

/// The files in a folder and below it that are long enough to be worth a bit.
fn list_files(dir: &Path) -> LoadResult<Vec<PathBuf>> {
    let fault = |path: &Path, error: std::io::Error| LoadError::File { path: path.to_owned(), error };
    let (mut files, mut dirs) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(dir) = dirs.pop() {
        for entry in std::fs::read_dir(&dir).map_err(|error| fault(&dir, error))? {
            let entry = entry.map_err(|error| fault(&dir, error))?;
            let metadata = entry.metadata().map_err(|error| fault(&entry.path(), error))?;
            if metadata.is_dir() {
                dirs.push(entry.path());
            } else if metadata.len() > 0 {
                files.push(entry.path());
            }
        }
    }
    // The order of a folder is the file system's own; the seed is to choose.
    files.sort();
    Ok(files)
}

/// Flips one bit of a file.
fn flip_bit(path: &Path, rng: &mut Rng) -> LoadResult<()> {
    let mut try_flip = || -> std::io::Result<()> {
        let file = File::options().read(true).write(true).open(path)?;
        let (offset, mut byte) = (rng.below(file.metadata()?.len()), [0_u8]);
        file.read_exact_at(&mut byte, offset)?;
        byte[0] ^= 1 << rng.below(8);
        file.write_all_at(&byte, offset)
    };
    try_flip().map_err(|error| LoadError::File { path: path.to_owned(), error })
}
