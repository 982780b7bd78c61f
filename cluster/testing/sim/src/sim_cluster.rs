//! The simulated cluster: nodes as the operator has them, each with its disk, its clock and its pace, on one network.

use crate::chronicle::Chronicle;
use crate::dice::Dice;
use crate::disk::DiskLife;
use crate::story::Story;
use crate::wire::SimNetwork;
use fen_book::BusinessDate;
use fen_cluster::clock::ProposalClock;
use fen_cluster::config::{Advertised, AuditConfig, ClientLimits};
use fen_cluster::gateway::Gateway;
use fen_cluster::{
    ArchiveConfig, ClientDoor, Config, Environment, Limits, Node, SecurityConfig, TempoConfig,
};
use fen_net::Release;
use fen_raft::{Executor, Pace};
use fen_store::disk::{Disk, MemoryDisk};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The books begin on this day, in nanoseconds since 1970: 2 March 2026.
const FIRST_DAY: u64 = 1_772_409_600_000_000_000;
const NANOSECONDS_A_DAY: u64 = 86_400_000_000_000;

/// The day on which the books begin.
pub fn first_day() -> BusinessDate {
    BusinessDate::new(i32::try_from(FIRST_DAY / NANOSECONDS_A_DAY).unwrap_or(0))
}

/// A node's idea of the time of day.
pub struct NodeClock {
    begun: Instant,
    skew_ms: AtomicI64,
    /// Zero where it runs.
    stands_at: AtomicU64,
    dice: Mutex<Dice>,
}

impl NodeClock {
    /// Shows this time, and no other, until it is told again.
    pub fn stand_at(&self, nanoseconds: u64) {
        self.stands_at.store(nanoseconds, Ordering::SeqCst);
    }

    /// Ahead or behind from now on.
    pub fn set_skew_ms(&self, skew: i64) {
        self.skew_ms.store(skew, Ordering::SeqCst);
    }
}

impl ProposalClock for NodeClock {
    fn now(&self) -> u64 {
        let stands_at = self.stands_at.load(Ordering::SeqCst);
        if stands_at != 0 {
            return stands_at;
        }
        let since = u64::try_from(self.begun.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let jitter = self.dice.lock().unwrap_or_else(PoisonError::into_inner).below(1_000_000);
        let skew = self.skew_ms.load(Ordering::SeqCst).saturating_mul(1_000_000);
        (FIRST_DAY + since + jitter).saturating_add_signed(skew)
    }

    fn may_leap(&self) -> bool {
        self.stands_at.load(Ordering::SeqCst) != 0
    }
}

/// How fast a node works.
pub struct NodePace {
    dice: Mutex<Dice>,
    slowest_ms: AtomicU64,
    slowest_disk_ms: AtomicU64,
}

impl NodePace {
    /// No job waits longer than this.
    pub fn set_slowest_ms(&self, milliseconds: u64) {
        self.slowest_ms.store(milliseconds, Ordering::SeqCst);
    }

    /// No job that is the disk's waits longer than this.
    pub fn set_slowest_disk_ms(&self, milliseconds: u64) {
        self.slowest_disk_ms.store(milliseconds, Ordering::SeqCst);
    }
}

/// Who writes the log, and who works beside everybody else, on files.
const DISK_WORKERS: [&str; 2] = ["log-writer", "aside"];

impl Pace for NodePace {
    fn before_job(&self, worker: &str) -> Duration {
        let of_disk = DISK_WORKERS.contains(&worker).then(|| self.slowest_disk_ms.load(Ordering::SeqCst));
        let slowest = self.slowest_ms.load(Ordering::SeqCst).max(of_disk.unwrap_or(0));
        if slowest == 0 {
            return Duration::ZERO;
        }
        let mut dice = self.dice.lock().unwrap_or_else(PoisonError::into_inner);
        // Most jobs are quick; a few take as long as it gets.
        if dice.happens(100_000) { dice.pause(0, slowest) } else { dice.pause(0, slowest / 20) }
    }
}

/// A place where a node runs, or could.
pub struct NodePlace {
    /// The node's id.
    pub id: u64,
    /// Its disk.
    pub disk: MemoryDisk,
    /// Its clock.
    pub clock: Arc<NodeClock>,
    /// Its pace.
    pub pace: Arc<NodePace>,
    /// Its present life.
    pub running: Option<(Node, DiskLife)>,
    /// Why it is given up: its disk holds what nobody wrote.
    pub lost: Option<String>,
    /// Whether its disk was made to lie, so that refusing to start is right.
    pub disk_lied: bool,
    /// What is installed.
    pub release: Release,
    /// An image of its disk, and how often it had been started by then.
    pub image: Option<(MemoryDisk, u64)>,
    /// How often it was started.
    pub starts: u64,
}

/// See the module.
pub struct SimCluster {
    /// The network.
    pub network: SimNetwork,
    /// What happens.
    pub story: Story,
    /// What the shards' logs said.
    pub chronicle: Arc<Chronicle>,
    /// All places.
    pub places: Vec<NodePlace>,
    /// The highest number of a shard.
    pub shards: u32,
    /// Members of a shard that are wanted; nought is three.
    pub replicas: u32,
    /// Whether there are more shards than there were at first, so that customers have moved.
    pub has_grown: bool,
    /// When a node was started last.
    pub last_start: Instant,
    /// Its id, in hex.
    pub cluster: String,
    /// Log archives, where there are two sites.
    pub archives: SiteArchives,
    /// Whether this site is gone for good.
    pub is_lost: bool,
    /// Of every node.
    pub limits: Limits,
    /// Of every node, too.
    pub tempo: TempoConfig,
    seed: u64,
    begun: Instant,
}

/// The archive that a site writes, and the one that it follows.
#[derive(Clone, Default)]
pub struct SiteArchives {
    /// Its own.
    pub own: Option<MemoryDisk>,
    /// What has come of the other site's.
    pub followed: Option<MemoryDisk>,
}

fn shared(disk: &MemoryDisk) -> Arc<dyn Disk> {
    Arc::new(disk.clone())
}

/// What clients find when they come to a node: its gateway, and the life that it answers in.
#[derive(Clone)]
pub struct Counter {
    /// What they call.
    pub gateway: Gateway,
    /// After its end nothing that it says is heard.
    pub life: DiskLife,
}

/// Where a node listens for its peers.
pub fn address(id: u64) -> SocketAddr {
    let port = 7_000 + u16::try_from(id).expect("a town has a few nodes");
    SocketAddr::from(([127, 0, 0, 1], port))
}

impl SimCluster {
    /// Empty houses.
    pub fn build(seed: u64, nodes: u64, shards: u32, limits: Limits, story: Story) -> Self {
        let network = SimNetwork::new(seed, story.clone());
        let chronicle = Arc::new(Chronicle::new(story.clone()));
        let mut sim_cluster = Self {
            network,
            story,
            chronicle,
            places: Vec::new(),
            shards,
            replicas: 0,
            has_grown: false,
            last_start: Instant::now(),
            cluster: "f0e1".to_owned(),
            archives: SiteArchives::default(),
            is_lost: false,
            limits,
            tempo: TempoConfig::default(),
            seed,
            begun: Instant::now(),
        };
        for _node in 0..nodes {
            sim_cluster.add_place();
        }
        sim_cluster
    }

    /// One more house, for a node with the next id; its index.
    pub fn add_place(&mut self) -> usize {
        let (seed, id) = (self.seed, self.places.len() as u64 + 1);
        let is_renewed = self.places.iter().any(|place| place.release == Release::NEXT);
        self.places.push(NodePlace {
            id,
            disk: MemoryDisk::new(),
            clock: Arc::new(NodeClock {
                begun: self.begun,
                skew_ms: AtomicI64::new(0),
                stands_at: AtomicU64::new(0),
                dice: Mutex::new(Dice::new(seed ^ id, "clock")),
            }),
            pace: Arc::new(NodePace {
                dice: Mutex::new(Dice::new(seed ^ id, "pace")),
                slowest_ms: AtomicU64::new(0),
                slowest_disk_ms: AtomicU64::new(0),
            }),
            running: None,
            lost: None,
            disk_lied: false,
            release: if is_renewed { Release::NEXT } else { Release::THIS },
            image: None,
            starts: 0,
        });
        self.places.len() - 1
    }

    /// Founds the cluster through the first node.
    pub async fn found(&mut self) {
        for index in 0..self.places.len() {
            self.start(index).await;
        }
        let nodes = self.places.iter().map(|place| fen_api::wire::Node {
            id: place.id,
            peer_address: address(place.id).to_string(),
            client_address: address(place.id).to_string(),
        });
        let request = fen_api::wire::InitRequest {
            nodes: nodes.collect(),
            shards: self.shards,
            replicas: self.replicas,
        };
        loop {
            let Some((node, _)) = &self.places[0].running else { return };
            let deadline = Instant::now() + Duration::from_secs(10);
            match node.office().found(request.clone(), deadline).await {
                Ok(()) => return self.story.line("the cluster is founded"),
                Err(fault) => self.story.line(&format!("founding goes on: {fault}")),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// A node's configuration.
    pub fn config(&self, index: usize) -> Config {
        let archive = ArchiveConfig { every_seconds: 1, ..ArchiveConfig::at(Path::new("archive")) };
        Config {
            cluster: self.cluster.clone(),
            node: self.places[index].id,
            data: PathBuf::new(),
            peer_address: address(self.places[index].id),
            client_address: address(self.places[index].id),
            watch_address: None,
            security: SecurityConfig { plaintext: true, ..SecurityConfig::default() },
            limits: self.limits.clone(),
            tempo: self.tempo.clone(),
            advertise: Advertised::default(),
            clients: ClientLimits::default(),
            archive: self.archives.own.as_ref().map(|_| archive),
            audit: AuditConfig::default(),
        }
    }

    /// Starts a node that does not run; it may refuse.
    pub async fn start(&mut self, index: usize) {
        let config = self.config(index);
        let (network, story) = (self.network.clone(), self.story.clone());
        let place = &mut self.places[index];
        if place.running.is_some() || place.lost.is_some() {
            return;
        }
        place.starts += 1;
        self.last_start = Instant::now();
        let id = place.id;
        network.back(id);
        let cutting = network.clone();
        let life = DiskLife::begin(place.disk.clone(), story.clone(), move || cutting.cut(id, false));
        let environment = Environment {
            disk: Arc::new(life.clone()),
            wire: network.wire(id),
            executor: Executor::Tasks(place.pace.clone()),
            clock: place.clock.clone(),
            door: ClientDoor::Shut,
            indexes: None,
            archive: self.archives.own.as_ref().map(shared),
            followed_archive: self.archives.followed.as_ref().map(shared),
            witness: Some(self.chronicle.clone()),
            release: place.release,
        };
        match Node::start_in(environment, config).await {
            Ok(node) => {
                story.line(&format!("node {id} runs"));
                place.running = Some((node, life));
                // Hearing its peers may have taken seconds, in vain.
                self.last_start = Instant::now();
            }
            Err(fault) => {
                life.end();
                if place.disk_lied {
                    story.mark("a node refused to go on from a disk that lied");
                    story.line(&format!("node {id} is given up: {fault}"));
                    place.lost = Some(fault.to_string());
                } else {
                    story.line(&format!("node {id} does not start: {fault}"));
                }
            }
        }
    }

    /// Ends a node's life. With the power gone, its disk keeps what the dice say of everything not yet durable.
    pub async fn stop(&mut self, index: usize, power: bool) {
        let seed = self.seed ^ self.places[index].starts << 8 ^ self.places[index].id;
        let place = &mut self.places[index];
        let Some((node, life)) = place.running.take() else { return };
        life.end();
        if power {
            place.disk.crash(seed);
        } else {
            self.network.cut(place.id, true);
            place.disk.kill();
        }
        // What is left of it cleans up behind itself; it reaches neither disk nor network any more.
        tokio::spawn(node.stop());
        tokio::task::yield_now().await;
    }

    /// Whom a client finds at a node, if anybody.
    pub fn counter(&self, index: usize) -> Option<Counter> {
        let (node, life) = self.places[index].running.as_ref()?;
        Some(Counter { gateway: node.gateway().clone(), life: life.clone() })
    }
}
