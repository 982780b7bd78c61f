//! A cluster of node processes in which node `k` leads shard `k`, with a client for each leader.

use super::plan::ScalePlan;
use crate::deployment::loopback_layout;
use crate::error::{LoadError, LoadResult};
use crate::run_dir::RunDir;
use crate::target::ClusterTarget;
use crate::teardown;
use fen_api::{Client, ClientOptions};
use fen_cluster::local::{LocalCluster, SHARED_CPU_TIMING, write_raft_timing_config};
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

/// A local cluster for the scale-out benchmark, in which each node leads one shard. Dropping it removes its
/// temporary data, and kills the nodes and removes the cgroups of all such clusters, so drop them together.
pub(super) struct ScaleCluster {
    /// The client for day-end and verification.
    pub(super) admin_client: ClusterTarget,
    /// The client of each shard's leader, by zero-based shard index.
    pub(super) leader_clients: Vec<Client>,
    pub(super) processes: LocalCluster,
    node_count: u16,
    uses_bulk_priority: bool,
    data_dir: RunDir,
}

impl ScaleCluster {
    /// Starts the nodes and waits until each leads its shard.
    pub(super) fn start(program: &Path, node_count: u16, plan: &ScalePlan) -> LoadResult<Self> {
        let data_dir = RunDir::open(
            plan.data_dir.as_ref().map(|data| data.join(format!("nodes-{node_count}"))).as_deref(),
        )?;
        let files = loopback_layout(node_count)?.ensure_config_files(data_dir.path())?;
        write_raft_timing_config(&files, &SHARED_CPU_TIMING)?;
        let processes = LocalCluster::start_with_log_files(program, &files)?;
        let admin_client =
            ClusterTarget::connect(&|| Ok(Client::new(&processes.endpoints(), CLIENT_TIMEOUTS)?))?;
        teardown::lock_teardown_registry().processes.extend(processes.process_ids());
        let mut cluster = Self {
            admin_client,
            leader_clients: Vec::new(),
            processes,
            node_count,
            uses_bulk_priority: plan.uses_bulk_priority,
            data_dir,
        };
        let shards = u32::from(node_count);
        cluster.admin_client.block_on(cluster.processes.bootstrap(shards))?;
        let is_spread = cluster
            .admin_client
            .block_on(cluster.processes.spread_replicas_and_leaders(shards, START_TIMEOUT))?;
        let groups = cluster.admin_client.block_on(cluster.processes.group_statuses_from_leaders())?;
        let leads_own_shard =
            |shard| groups.get(&shard).is_some_and(|group| group.leader == u64::from(shard));
        if !is_spread || !(1..=shards).all(leads_own_shard) {
            return Err(LoadError::ChildProcess(format!(
                "the leaders of {node_count} shards could not be distributed evenly"
            )));
        }
        cluster.leader_clients = (0..usize::from(node_count))
            .map(|shard| cluster.connect_to_shard_leader(shard))
            .collect::<Result<_, _>>()?;
        Ok(cluster)
    }

    /// Returns a new client for a shard's leader.
    pub(super) fn connect_to_shard_leader(&self, shard: usize) -> LoadResult<Client> {
        let address = self.processes.node_details(shard).3.to_string();
        let client = self.admin_client.block_on(async { Client::new(&[address], CLIENT_TIMEOUTS) })?;
        Ok(if self.uses_bulk_priority { client.with_bulk_priority() } else { client })
    }

    /// Returns the number of nodes, which is also the number of shards.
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

impl Drop for ScaleCluster {
    /// Runs before the fields are dropped, and so before the processes are reaped.
    fn drop(&mut self) {
        teardown::lock_teardown_registry().kill_processes_and_remove_cgroups();
    }
}
