//! The deployment that a run targets: a ledger in this process, nodes on this machine, or an existing
//! cluster.
//!
//! **Invariants.** The load and the verification are the same for every deployment. CPU, memory and disk
//! usage are unknown for a cluster that the run did not start, so its report covers only the client side.

use crate::error::{LoadError, LoadResult};
use crate::measure::{ProcessUsage, process_cpu, wait_for_background_work};
use crate::plan::{BenchmarkPlan, LedgerHosting};
use crate::report::RunReport;
use crate::run_dir::RunDir;
use crate::target::{ClusterTarget, SHARED_CONNECTION_COUNT, Target};
use crate::workload::account_id;
use fen_api::Client;
use fen_cluster::local::{LocalCluster, LocalClusterLayout};
use fen_ledger::Ledger;
use parking_lot::Mutex;
use std::path::Path;
use std::time::Duration;

/// A factory for clients of an existing cluster.
pub type ClusterClientFactory<'a> = &'a (dyn Fn() -> LoadResult<Client> + Sync);

/// The external resources of a benchmark run: the `fen` binary and, optionally, an existing cluster.
#[derive(Clone, Copy)]
pub struct RunEnvironment<'a> {
    /// The `fen` binary, used to start nodes.
    pub fen_binary: &'a Path,
    /// The cluster to drive, if the run does not start its own.
    pub external_cluster: Option<ExternalCluster<'a>>,
}

/// The connection details of a running cluster that the benchmark uses instead of starting its own.
#[derive(Clone, Copy)]
pub struct ExternalCluster<'a> {
    /// The addresses of one or more of the cluster's nodes.
    pub addresses: &'a [String],
    /// Creates clients for the cluster.
    pub client_factory: ClusterClientFactory<'a>,
}

/// The ledger under test: in this process, in node processes on this machine, or in an existing cluster.
pub enum Deployment {
    /// A ledger in this process.
    InProcess(Ledger, RunDir),
    /// Node processes on this machine, and a client for them.
    LocalNodes {
        /// The node processes, which end with the run.
        processes: Mutex<LocalCluster>,
        /// The client connections to the local nodes.
        cluster: ClusterTarget,
        /// The directory that holds the data of all nodes.
        data_dir: RunDir,
    },
    /// A running cluster that the benchmark did not start.
    External {
        /// The client connections to the external cluster.
        cluster: ClusterTarget,
        /// The addresses of one or more of the cluster's nodes.
        addresses: Vec<String>,
    },
}

impl Deployment {
    /// Opens an empty ledger, starts and bootstraps a cluster, or connects to an existing one.
    ///
    /// # Errors
    /// Returns an error if the data directory, the ledger, a process or the cluster fails.
    pub fn open(plan: &BenchmarkPlan, host: RunEnvironment<'_>) -> LoadResult<Self> {
        if let Some(external) = host.external_cluster {
            let cluster = ClusterTarget::connect_with_dedicated_connections(
                plan.dedicated_connection_count(),
                external.client_factory,
            )?;
            return Ok(Self::External { cluster, addresses: external.addresses.to_vec() });
        }
        let data_dir = RunDir::open(plan.data_dir.as_deref())?;
        if plan.is_embedded() {
            return Ok(Self::InProcess(Ledger::open(data_dir.path())?, data_dir));
        }
        let layout = LocalClusterLayout {
            is_plaintext: plan.hosting != LedgerHosting::TlsServers,
            ..LocalClusterLayout::on_free_ports(plan.replicas)?
        };
        let processes = LocalCluster::start(host.fen_binary, &layout.ensure_config_files(data_dir.path())?)?;
        let cluster =
            ClusterTarget::connect_with_dedicated_connections(plan.dedicated_connection_count(), &|| {
                Ok(processes.client()?)
            })?;
        cluster.block_on(processes.bootstrap(plan.shards))?;
        Ok(Self::LocalNodes { processes: Mutex::new(processes), cluster, data_dir })
    }

    /// Returns the ledger or cluster to which commands are sent.
    pub fn target(&self) -> &dyn Target {
        match self {
            Self::InProcess(ledger, _) => ledger,
            Self::LocalNodes { cluster, .. } | Self::External { cluster, .. } => cluster,
        }
    }

    /// Returns a report with the plan's parameters and a description of the deployment, but no measurements yet.
    ///
    /// # Errors
    /// Returns an error if the cluster does not respond.
    pub fn initial_report(&self, plan: &BenchmarkPlan) -> LoadResult<RunReport> {
        let mut report = plan.initial_report(self.data_dir().unwrap_or(Path::new(".")));
        let connections = if plan.has_connection_per_client { plan.clients } else { SHARED_CONNECTION_COUNT };
        report.connections = (!matches!(self, Self::InProcess(..))).then_some(connections);
        report.setup_description = match self {
            Self::InProcess(..) => {
                "client and ledger in one process; one node, durable before the response".to_owned()
            }
            Self::LocalNodes { .. } => format!(
                "{} and the client on one machine, {} TLS; durable on a quorum before the response",
                if plan.replicas == 1 {
                    "one server".to_owned()
                } else {
                    format!("{} servers", plan.replicas)
                },
                if plan.hosting == LedgerHosting::TlsServers { "with" } else { "without" }
            ),
            Self::External { cluster, addresses, .. } => {
                (report.shards, report.replicas) = cluster.shard_and_replica_counts()?;
                format!(
                    "the cluster at {}; CPU, memory and disk figures are the client's",
                    addresses.join(",")
                )
            }
        };
        Ok(report)
    }

    /// Returns the data directory, if the run created it.
    pub fn data_dir(&self) -> Option<&Path> {
        match self {
            Self::InProcess(_, data_dir) | Self::LocalNodes { data_dir, .. } => Some(data_dir.path()),
            Self::External { .. } => None,
        }
    }

    /// Returns the resource usage of the ledger's processes. For an in-process ledger this includes the
    /// client; for an external cluster it is only the client's.
    pub fn resource_usage(&self) -> ProcessUsage {
        match self {
            Self::InProcess(..) | Self::External { .. } => {
                ProcessUsage { cpu: process_cpu(), ..ProcessUsage::read_for_processes(&[std::process::id()]) }
            }
            Self::LocalNodes { processes, .. } => {
                ProcessUsage::read_for_processes(&processes.lock().process_ids())
            }
        }
    }

    /// Waits for the ledger's background work. Returns the time until it ended, and the resource usage then.
    pub(crate) fn wait_for_background_work(&self, plan: &BenchmarkPlan) -> (Duration, ProcessUsage) {
        wait_for_background_work(u32::from(plan.replicas), || self.resource_usage())
    }

    /// Returns whether the client's CPU and memory usage are separate from the ledger's.
    pub fn is_client_a_separate_process(&self) -> bool {
        matches!(self, Self::LocalNodes { .. })
    }

    /// Rejects a run on a cluster that holds data from an earlier run with the same seed.
    ///
    /// # Errors
    /// Returns [`LoadError::InvalidParameter`], whose message gives the remedy.
    pub fn reject_if_seed_already_used(&self, plan: &BenchmarkPlan) -> LoadResult<()> {
        let Self::External { cluster, .. } = self else { return Ok(()) };
        let first = account_id(plan.account_number_offset());
        match cluster.accounts(&[first])?.first() {
            Some(Some(_)) => Err(LoadError::InvalidParameter(format!(
                "--seed {}: the cluster already has accounts from a run with this seed; choose another",
                plan.seed
            ))),
            _ => Ok(()),
        }
    }

    /// Stops the ledger or the nodes that the run started, and returns their data directory.
    pub fn close(self) -> Option<RunDir> {
        match self {
            Self::InProcess(_, data_dir) | Self::LocalNodes { data_dir, .. } => Some(data_dir),
            Self::External { .. } => None,
        }
    }
}
