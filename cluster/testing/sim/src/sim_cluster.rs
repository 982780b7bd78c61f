//! The simulated cluster: nodes as an operator runs them, each with its own disk, clock and speed, on one
//! network.

use crate::disk::DiskSession;
use crate::log_recorder::LogRecorder;
use crate::rng::Rng;
use crate::trace::RunTrace;
use crate::wire::SimNetwork;
use fen_book::BusinessDate;
use fen_cluster::clock::ProposalClock;
use fen_cluster::config::{AdvertiseConfig, AuditConfig, BalancerConfig, ClientLimits};
use fen_cluster::gateway::Gateway;
use fen_cluster::{
    ArchiveConfig, ClientListenerMode, Config, Node, NodeEnvironment, NodeResourceLimits, SecurityConfig,
    TimingConfig,
};
use fen_net::ReleaseVersions;
use fen_raft::{Executor, LatencyModel};
use fen_store::disk::{Disk, MemoryDisk};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Grace periods that outlast every run, so that the scenario decides where replicas are.
pub(crate) const DISABLED_BALANCER_CONFIG: BalancerConfig = BalancerConfig {
    stability_wait_seconds: u64::MAX,
    placement_hold_seconds: u64::MAX,
    node_lost_after_seconds: u64::MAX,
    split_node_timeout_seconds: u64::MAX,
};

/// The ledger's start date, 2 March 2026, in nanoseconds since 1970.
const START_DATE_UNIX_NS: u64 = 1_772_409_600_000_000_000;
const NANOSECONDS_PER_DAY: u64 = 86_400_000_000_000;

/// Returns the ledger's first business date.
pub fn first_day() -> BusinessDate {
    BusinessDate::new(i32::try_from(START_DATE_UNIX_NS / NANOSECONDS_PER_DAY).unwrap_or(0))
}

/// A node's wall clock.
pub struct NodeClock {
    started_at: Instant,
    skew_ms: AtomicI64,
    /// The frozen time, or zero if the clock is running.
    frozen_time_ns: AtomicU64,
    rng: Mutex<Rng>,
}

impl NodeClock {
    /// Freezes the clock at this time until the next call.
    pub fn freeze_at(&self, nanoseconds: u64) {
        self.frozen_time_ns.store(nanoseconds, Ordering::SeqCst);
    }

    /// Sets the clock's skew, ahead or behind.
    pub fn set_skew_ms(&self, skew: i64) {
        self.skew_ms.store(skew, Ordering::SeqCst);
    }
}

impl ProposalClock for NodeClock {
    fn now(&self) -> u64 {
        let frozen_at = self.frozen_time_ns.load(Ordering::SeqCst);
        if frozen_at != 0 {
            return frozen_at;
        }
        let elapsed = u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let jitter = self.rng.lock().unwrap_or_else(PoisonError::into_inner).below(1_000_000);
        let skew = self.skew_ms.load(Ordering::SeqCst).saturating_mul(1_000_000);
        (START_DATE_UNIX_NS + elapsed + jitter).saturating_add_signed(skew)
    }

    fn may_jump(&self) -> bool {
        self.frozen_time_ns.load(Ordering::SeqCst) != 0
    }
}

/// The simulated job latency of a node.
pub struct NodeLatency {
    rng: Mutex<Rng>,
    job_delay_ms_max: AtomicU64,
    disk_delay_ms_max: AtomicU64,
    /// A stalled kind of worker, and the end of its stall.
    stall: Mutex<Option<(&'static str, tokio::time::Instant)>>,
}

impl NodeLatency {
    /// Sets the maximum delay of any job.
    pub fn set_delay_ms_max(&self, milliseconds: u64) {
        self.job_delay_ms_max.store(milliseconds, Ordering::SeqCst);
    }

    /// Stops the node's state machines for this long. Raft and the disk keep working.
    pub fn stall_state_machines(&self, duration: Duration) {
        self.stall_worker("machine", duration);
    }

    /// Stops the node's log writes for this long.
    pub fn stall_log_writer(&self, duration: Duration) {
        self.stall_worker("log-writer", duration);
    }

    fn stall_worker(&self, worker: &'static str, duration: Duration) {
        let until = tokio::time::Instant::now() + duration;
        *self.stall.lock().unwrap_or_else(PoisonError::into_inner) = Some((worker, until));
    }

    /// Sets the maximum delay of disk jobs.
    pub fn set_disk_delay_ms_max(&self, milliseconds: u64) {
        self.disk_delay_ms_max.store(milliseconds, Ordering::SeqCst);
    }
}

/// The workers that do file I/O: the log writer and background jobs.
const DISK_WORKERS: [&str; 2] = ["log-writer", "aside"];

impl LatencyModel for NodeLatency {
    fn job_delay(&self, worker: &str) -> Duration {
        let stall = *self.stall.lock().unwrap_or_else(PoisonError::into_inner);
        let now = tokio::time::Instant::now();
        if let Some((_, until)) = stall.filter(|(stalled, until)| *stalled == worker && *until > now) {
            return until - now;
        }
        let disk_delay_max =
            DISK_WORKERS.contains(&worker).then(|| self.disk_delay_ms_max.load(Ordering::SeqCst));
        let delay_max = self.job_delay_ms_max.load(Ordering::SeqCst).max(disk_delay_max.unwrap_or(0));
        if delay_max == 0 {
            return Duration::ZERO;
        }
        let mut rng = self.rng.lock().unwrap_or_else(PoisonError::into_inner);
        // Most jobs are fast; a few take up to the maximum.
        if rng.chance(100_000) {
            rng.random_duration(0, delay_max)
        } else {
            rng.random_duration(0, delay_max / 20)
        }
    }
}

/// A simulated machine that can run a node.
pub struct SimHost {
    /// The node's id.
    pub node_id: u64,
    /// The host's disk.
    pub disk: MemoryDisk,
    /// The host's clock.
    pub clock: Arc<NodeClock>,
    /// The host's job latency.
    pub job_latency: Arc<NodeLatency>,
    /// The running node and its disk session, if the node is up.
    pub running_node: Option<(Node, DiskSession)>,
    /// The reason why the node was abandoned, such as a corrupt disk.
    pub abandon_reason: Option<String>,
    /// Whether silent corruption was injected into its disk, so that declining to start is correct.
    pub is_disk_corrupted: bool,
    /// The installed release.
    pub installed_release: ReleaseVersions,
    /// An image of the disk, and the node's start count when it was taken.
    pub saved_disk_image: Option<(MemoryDisk, u64)>,
    /// The number of times the node was started.
    pub start_count: u64,
}

/// A simulated cluster of hosts on one network.
pub struct SimCluster {
    /// The network.
    pub network: SimNetwork,
    /// The trace of the run.
    pub trace: RunTrace,
    /// The record of the shards' log entries.
    pub log_recorder: Arc<LogRecorder>,
    /// All hosts.
    pub hosts: Vec<SimHost>,
    /// The highest shard number.
    pub highest_shard_number: u32,
    /// The desired number of replicas per shard. Zero means three.
    pub replicas_per_shard: u32,
    /// Whether shards were added since the start, so that customers have moved.
    pub has_split_shards: bool,
    /// The time of the most recent node start.
    pub last_node_start_at: Instant,
    /// The cluster id, in hex.
    pub cluster_id: String,
    /// The peer addresses that stored data dictates, by node id. Other nodes use [`node_peer_address`].
    pub stored_peer_addresses: BTreeMap<u64, SocketAddr>,
    /// The log archives, in a two-site run.
    pub log_archives: SiteArchives,
    /// Whether this site is permanently lost.
    pub is_site_lost: bool,
    /// The limits of every node.
    pub node_resource_limits: NodeResourceLimits,
    /// The Raft timing of every node.
    pub raft_timing: TimingConfig,
    /// The balancer's grace periods on every node.
    pub balancer_config: BalancerConfig,
    seed: u64,
    started_at: Instant,
}

/// The archive that a site writes and the one that it follows.
#[derive(Clone, Default)]
pub struct SiteArchives {
    /// The site's own archive.
    pub own_archive: Option<MemoryDisk>,
    /// The local copy of the other site's archive.
    pub other_site_archive_copy: Option<MemoryDisk>,
}

fn share_disk(disk: &MemoryDisk) -> Arc<dyn Disk> {
    Arc::new(disk.clone())
}

/// A node's client endpoint: its gateway and the disk session of the running process.
#[derive(Clone)]
pub struct ClientEndpoint {
    /// The gateway that clients call.
    pub gateway: Gateway,
    /// Once this session ends, the node's responses are discarded.
    pub node_lifetime: DiskSession,
}

/// Returns a node's peer address.
pub fn node_peer_address(id: u64) -> SocketAddr {
    let port = 7_000 + u16::try_from(id).expect("a simulated cluster has few nodes");
    SocketAddr::from(([127, 0, 0, 1], port))
}

impl SimCluster {
    /// Creates the hosts without starting any node.
    pub fn build(
        seed: u64,
        nodes: u64,
        highest_shard_number: u32,
        node_resource_limits: NodeResourceLimits,
        trace: RunTrace,
    ) -> Self {
        let network = SimNetwork::new(seed, trace.clone());
        let log_recorder = Arc::new(LogRecorder::new(trace.clone()));
        let mut sim_cluster = Self {
            network,
            trace,
            log_recorder,
            hosts: Vec::new(),
            highest_shard_number,
            replicas_per_shard: 0,
            has_split_shards: false,
            last_node_start_at: Instant::now(),
            cluster_id: "f0e1".to_owned(),
            stored_peer_addresses: BTreeMap::new(),
            log_archives: SiteArchives::default(),
            is_site_lost: false,
            node_resource_limits,
            raft_timing: TimingConfig::default(),
            balancer_config: DISABLED_BALANCER_CONFIG,
            seed,
            started_at: Instant::now(),
        };
        for _node in 0..nodes {
            sim_cluster.add_host();
        }
        sim_cluster
    }

    /// Adds a host for a node with the next id, and returns its index.
    pub fn add_host(&mut self) -> usize {
        let (seed, node_id) = (self.seed, self.hosts.len() as u64 + 1);
        let has_next_release =
            self.hosts.iter().any(|host| host.installed_release == ReleaseVersions::NEXT_RELEASE);
        self.hosts.push(SimHost {
            node_id,
            disk: MemoryDisk::new(),
            clock: Arc::new(NodeClock {
                started_at: self.started_at,
                skew_ms: AtomicI64::new(0),
                frozen_time_ns: AtomicU64::new(0),
                rng: Mutex::new(Rng::new(seed ^ node_id, "clock")),
            }),
            job_latency: Arc::new(NodeLatency {
                rng: Mutex::new(Rng::new(seed ^ node_id, "pace")),
                job_delay_ms_max: AtomicU64::new(0),
                disk_delay_ms_max: AtomicU64::new(0),
                stall: Mutex::default(),
            }),
            running_node: None,
            abandon_reason: None,
            is_disk_corrupted: false,
            installed_release: if has_next_release {
                ReleaseVersions::NEXT_RELEASE
            } else {
                ReleaseVersions::CURRENT
            },
            saved_disk_image: None,
            start_count: 0,
        });
        self.hosts.len() - 1
    }

    /// Bootstraps the cluster through the first node.
    pub async fn bootstrap(&mut self) {
        for index in 0..self.hosts.len() {
            self.start(index).await;
        }
        let nodes = self.hosts.iter().map(|host| fen_api::wire::Node {
            id: host.node_id,
            peer_address: node_peer_address(host.node_id).to_string(),
            client_address: node_peer_address(host.node_id).to_string(),
        });
        let request = fen_api::wire::InitClusterRequest {
            nodes: nodes.collect(),
            shards: self.highest_shard_number,
            replicas: self.replicas_per_shard,
            ..Default::default()
        };
        loop {
            let Some((node, _)) = &self.hosts[0].running_node else { return };
            let deadline = Instant::now() + Duration::from_secs(10);
            match node.context().bootstrap(request.clone(), deadline).await {
                Ok(()) => return self.trace.log("the cluster is bootstrapped"),
                Err(fault) => self.trace.log(&format!("retrying bootstrap: {fault}")),
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Returns a node's configuration.
    pub fn node_config(&self, index: usize) -> Config {
        let archive =
            ArchiveConfig { interval_seconds: 1, ..ArchiveConfig::for_directory(Path::new("archive")) };
        let node_id = self.hosts[index].node_id;
        let address =
            self.stored_peer_addresses.get(&node_id).copied().unwrap_or_else(|| node_peer_address(node_id));
        Config {
            cluster_id: self.cluster_id.clone(),
            node_id,
            data_dir: PathBuf::new(),
            peer_address: address,
            client_address: address,
            monitoring_address: None,
            security: SecurityConfig { plaintext: true, ..SecurityConfig::default() },
            limits: self.node_resource_limits.clone(),
            raft_timing: self.raft_timing.clone(),
            advertise: AdvertiseConfig::default(),
            client_limits: ClientLimits::default(),
            archive: self.log_archives.own_archive.as_ref().map(|_| archive),
            audit: AuditConfig::default(),
            ids_unique_per_shard: false,
            zone: None,
            backup: None,
            balancer: self.balancer_config.clone(),
        }
    }

    /// Starts a stopped node, which may fail to start.
    pub async fn start(&mut self, index: usize) {
        let config = self.node_config(index);
        let (network, trace) = (self.network.clone(), self.trace.clone());
        let host = &mut self.hosts[index];
        if host.running_node.is_some() || host.abandon_reason.is_some() {
            return;
        }
        host.start_count += 1;
        self.last_node_start_at = Instant::now();
        let id = host.node_id;
        network.reset_stale_connections(id);
        let network_handle = network.clone();
        let node_lifetime = DiskSession::begin(host.disk.clone(), trace.clone(), move || {
            network_handle.disconnect_node(id, false);
        });
        let environment = NodeEnvironment {
            disk: Arc::new(node_lifetime.clone()),
            peer_transport: network.transport_for_node(id),
            executor: Executor::AsyncRuntimeTasks(host.job_latency.clone()),
            clock: host.clock.clone(),
            client_listener_mode: ClientListenerMode::InProcess,
            secondary_index_dir: None,
            log_archive_disk: self.log_archives.own_archive.as_ref().map(share_disk),
            primary_site_archive: self.log_archives.other_site_archive_copy.as_ref().map(share_disk),
            apply_observer: Some(self.log_recorder.clone()),
            supported_versions: host.installed_release,
        };
        // Simulated business dates must not depend on the real date.
        fen_api::allow_future_days();
        match Node::start_in_environment(environment, config).await {
            Ok(node) => {
                trace.log(&format!("node {id} started"));
                host.running_node = Some((node, node_lifetime));
                // Waiting for its peers may have taken seconds and timed out.
                self.last_node_start_at = Instant::now();
            }
            Err(fault) => {
                node_lifetime.end();
                if host.is_disk_corrupted {
                    trace.record_coverage("node stopped on silent disk corruption");
                    trace.log(&format!("node {id} is abandoned: {fault}"));
                    host.abandon_reason = Some(fault.to_string());
                } else {
                    trace.log(&format!("node {id} failed to start: {fault}"));
                }
            }
        }
    }

    /// Stops a node. On power loss, its disk keeps a random subset of the writes that were not yet durable.
    pub async fn stop(&mut self, index: usize, power_loss: bool) {
        let seed = self.seed ^ self.hosts[index].start_count << 8 ^ self.hosts[index].node_id;
        let host = &mut self.hosts[index];
        let Some((node, node_lifetime)) = host.running_node.take() else { return };
        node_lifetime.end();
        if power_loss {
            host.disk.simulate_power_loss(seed);
        } else {
            self.network.disconnect_node(host.node_id, true);
            host.disk.simulate_process_kill();
        }
        // The rest of the node shuts down in the background. It can no longer reach the disk or the network.
        tokio::spawn(node.stop());
        tokio::task::yield_now().await;
    }

    /// Returns a node's client endpoint, if the node is running.
    pub fn client_endpoint(&self, index: usize) -> Option<ClientEndpoint> {
        let (node, node_lifetime) = self.hosts[index].running_node.as_ref()?;
        Some(ClientEndpoint { gateway: node.gateway().clone(), node_lifetime: node_lifetime.clone() })
    }
}
