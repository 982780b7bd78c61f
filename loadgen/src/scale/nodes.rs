//! A cluster of node processes whose replicas and leaders are spread evenly.

use super::plan::ScalePlan;
use crate::error::{LoadError, LoadResult};
use crate::run_dir::RunDir;
use crate::target::ClusterTarget;
use crate::teardown;
use fen_api::{Client, ClientOptions};
use fen_cluster::config::TimingConfig;
use fen_cluster::local::{LocalCluster, LocalClusterLayout, SHARED_CPU_TIMING, write_raft_timing_config};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// How long a new cluster may take to elect and spread its leaders.
const START_TIMEOUT: Duration = Duration::from_mins(3);

/// The client timeouts. An overloaded node must not receive retries, which would be uncounted work.
const CLIENT_TIMEOUTS: ClientOptions =
    ClientOptions::new(Duration::from_mins(3), Duration::from_mins(1), None);

/// The right to load the machine. Clusters that run side by side take turns, so that a change in its speed affects all of
/// them. Tokio grants the lock in the order of the requests; with a plain mutex, one cluster could take every turn.
pub(super) type MeasurementTurns = tokio::sync::Mutex<()>;

/// A local cluster for the scale-out and online benchmarks. Dropping it removes its
/// temporary data, and kills the nodes and removes the cgroups of all such clusters, so drop them together.
pub(super) struct ScaleCluster {
    /// The client for day-end and verification.
    pub(super) admin_client: ClusterTarget,
    /// The client of each shard's leader, by zero-based shard index, if each node leads one shard.
    pub(super) leader_clients: Vec<Client>,
    pub(super) processes: LocalCluster,
    node_count: u16,
    data_dir: RunDir,
}

impl ScaleCluster {
    /// Starts the nodes and waits until node `k` leads shard `k`.
    pub(super) fn start(program: &Path, node_count: u16, plan: &ScalePlan) -> LoadResult<Self> {
        let data_dir = plan.data_dir.as_ref().map(|data| data.join(format!("nodes-{node_count}")));
        let shards = u32::from(node_count);
        let mut cluster =
            Self::start_nodes(program, node_count, shards, Some(&SHARED_CPU_TIMING), data_dir.as_deref())?;
        let groups = cluster.admin_client.block_on(cluster.processes.group_statuses_from_leaders())?;
        let leads_own_shard =
            |shard| groups.get(&shard).is_some_and(|group| group.leader == u64::from(shard));
        if !(1..=shards).all(leads_own_shard) {
            return Err(uneven_leaders_error(shards));
        }
        cluster.leader_clients = (0..usize::from(node_count))
            .map(|shard| cluster.connect_to_shard_leader(shard))
            .collect::<Result<_, _>>()?;
        Ok(cluster)
    }

    /// Starts a cluster with any number of shards. Its settings are the defaults, except for `raft_timing`.
    pub(super) fn start_nodes(
        program: &Path,
        node_count: u16,
        shards: u32,
        raft_timing: Option<&TimingConfig>,
        data_dir: Option<&Path>,
    ) -> LoadResult<Self> {
        let data_dir = RunDir::open(data_dir)?;
        let files = LocalClusterLayout::on_free_ports(node_count)?.ensure_config_files(data_dir.path())?;
        if let Some(timing) = raft_timing {
            write_raft_timing_config(&files, timing)?;
        }
        let processes = LocalCluster::start_with_log_files(program, &files)?;
        let admin_client =
            ClusterTarget::connect(&|| Ok(Client::new(&processes.endpoints(), CLIENT_TIMEOUTS)?))?;
        teardown::TEARDOWN_REGISTRY.lock().processes.extend(processes.process_ids());
        let cluster = Self { admin_client, leader_clients: Vec::new(), processes, node_count, data_dir };
        cluster.admin_client.block_on(cluster.processes.bootstrap(shards))?;
        cluster.spread_leaders(shards)?;
        Ok(cluster)
    }

    /// Spreads the replicas and leaders of all shards evenly over the nodes.
    pub(super) fn spread_leaders(&self, shards: u32) -> LoadResult<()> {
        let is_spread =
            self.admin_client.block_on(self.processes.spread_replicas_and_leaders(shards, START_TIMEOUT))?;
        if is_spread { Ok(()) } else { Err(uneven_leaders_error(shards)) }
    }

    /// Returns a new client for a shard's leader.
    pub(super) fn connect_to_shard_leader(&self, shard: usize) -> LoadResult<Client> {
        self.connect(&[self.processes.node_details(shard).3.to_string()])
    }

    /// Returns a new client, which tries the addresses in order.
    pub(super) fn connect(&self, addresses: &[String]) -> LoadResult<Client> {
        Ok(self.admin_client.block_on(async { Client::new(addresses, CLIENT_TIMEOUTS) })?)
    }

    /// Returns the number of nodes. In the scale-out benchmark, it is also the number of shards.
    pub(super) fn size(&self) -> u16 {
        self.node_count
    }

    pub(super) fn data_directory(&self) -> &Path {
        self.data_dir.path()
    }

    /// Returns the Raft term of each group that has a leader.
    pub(super) fn raft_terms(&self) -> LoadResult<BTreeMap<u32, u64>> {
        let groups = self.admin_client.block_on(self.processes.group_statuses_from_leaders())?;
        Ok(groups.into_iter().map(|(group, status)| (group, status.term)).collect())
    }
}

fn uneven_leaders_error(shards: u32) -> LoadError {
    LoadError::ChildProcess(format!("the leaders of {shards} shards could not be distributed evenly"))
}

impl Drop for ScaleCluster {
    /// Runs before the fields are dropped, and so before the processes are reaped.
    fn drop(&mut self) {
        teardown::TEARDOWN_REGISTRY.lock().kill_processes_and_remove_cgroups();
    }
}
