//! The system under load: an in-process ledger or a cluster of other processes.
//!
//! **Invariants.** A response is pending until it is awaited, exactly once. A cluster client retries with the
//! same ids until it gets a response, so `exists` means that an earlier attempt succeeded. It counts as
//! created, and the final check proves that it was applied once.

use crate::error::{LoadError, LoadResult};
use fen_api::{Client, ClusterConnection, wire};
use fen_cluster::local::LocalCluster;
use fen_connection::{Connection, PendingReply};
use fen_ledger::{Account, AccountId, Body, Ledger};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// The number of shared connections to a cluster, so that a command of a mebibyte does not block others.
pub(crate) const SHARED_CONNECTION_COUNT: u32 = 4;

/// How long a cluster's replicas may take to converge on one log position, and how often they are polled.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A ledger or cluster that load is sent to.
pub trait Target: Sync {
    /// Returns the connection to the ledger.
    fn connection(&self) -> &dyn Connection;

    /// Runs the ledger's own audit and appends its findings to `findings`. Returns the number of transfers,
    /// if it is known.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>>;

    /// Submits a command without waiting for the response. A client with its own connection uses that.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    fn submit_for_client(&self, _client: u32, body: Body) -> LoadResult<PendingReply> {
        Ok(self.connection().submit(body)?)
    }

    /// Looks up accounts by id.
    ///
    /// # Errors
    /// Returns an error if the ledger or the cluster fails.
    fn accounts(&self, ids: &[AccountId]) -> LoadResult<Vec<Option<Account>>> {
        Ok(self.connection().accounts(ids.to_vec())?)
    }
}

impl Target for Ledger {
    fn connection(&self) -> &dyn Connection {
        self
    }

    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>> {
        let mut audit = Self::audit(self)?;
        findings.append(&mut audit.faults);
        for (code, totals) in &audit.ledgers {
            let posted = totals.debits_posted == totals.credits_posted;
            if !posted || totals.debits_pending != totals.credits_pending {
                findings.push(format!("debits and credits of ledger {code} differ"));
            }
        }
        Ok(Some(audit.transfers))
    }
}

/// A cluster, accessed through the client protocol.
pub struct ClusterTarget {
    /// The connections that are each reserved for one client.
    per_client_connections: Vec<ClusterConnection>,
    shared_connections: ClusterConnection,
}

impl ClusterTarget {
    /// Connects to a cluster with clients created by `client`.
    ///
    /// # Errors
    /// Returns an error if no thread can be started or if `client` fails.
    pub fn connect(client: &dyn Fn() -> LoadResult<Client>) -> LoadResult<Self> {
        Self::connect_with_dedicated_connections(0, client)
    }

    /// Like [`ClusterTarget::connect`], and also gives each of `clients` clients its own connection, on which no other
    /// client's requests are sent or merged.
    ///
    /// # Errors
    /// Same as [`ClusterTarget::connect`].
    pub fn connect_with_dedicated_connections(
        clients: u32,
        client: &dyn Fn() -> LoadResult<Client>,
    ) -> LoadResult<Self> {
        let shared_connections = ClusterConnection::connect(SHARED_CONNECTION_COUNT as usize, client)?;
        let per_client_connections = shared_connections.block_on(async {
            (0..clients)
                .map(|_| Ok(ClusterConnection::from_client(Handle::current(), client()?)))
                .collect::<LoadResult<_>>()
        })?;
        Ok(Self { per_client_connections, shared_connections })
    }

    /// Returns the Tokio runtime on which the connections run.
    pub(crate) fn runtime_handle(&self) -> Handle {
        self.block_on(async { Handle::current() })
    }

    /// Connects to a cluster of local processes.
    ///
    /// # Errors
    /// Same as [`ClusterTarget::connect`], or if the certificates cannot be read.
    pub fn connect_local(processes: &LocalCluster) -> LoadResult<Self> {
        Self::connect(&|| Ok(processes.client()?))
    }

    /// Runs a future to completion on the connections' runtime.
    pub(crate) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.shared_connections.block_on(future)
    }

    /// Returns the client of the next shared connection, in round-robin order.
    pub(crate) fn next_client(&self) -> &Client {
        self.shared_connections.client()
    }

    /// Waits until a Raft group has a leader, and returns the leader's node id.
    ///
    /// # Errors
    /// Returns an error if the group has no leader within the timeout.
    pub(crate) fn wait_for_leader(&self, group: u32) -> LoadResult<u64> {
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        loop {
            let status = self.block_on(self.next_client().status())?;
            let found = status.groups.iter().find(|found| found.group == group);
            if let Some(leader) = found.map(|found| found.leader).filter(|leader| *leader != 0) {
                return Ok(leader);
            }
            if Instant::now() > deadline {
                return Err(LoadError::ChildProcess(format!("group {group} has no leader")));
            }
            std::thread::sleep(POLL_INTERVAL / 20);
        }
    }

    /// Like [`Self::wait_for_leader`], but returns the index of the leader's process.
    pub(crate) fn wait_for_local_leader(&self, processes: &LocalCluster, group: u32) -> LoadResult<usize> {
        let leader = self.wait_for_leader(group)?;
        let index = (0..processes.node_count()).find(|index| processes.node_details(*index).0 == leader);
        index.ok_or_else(|| {
            LoadError::ChildProcess(format!("leader node {leader} was not started by this run"))
        })
    }

    /// Returns the number of shards and the number of replicas per shard.
    ///
    /// # Errors
    /// Returns an error if the cluster does not respond or is not initialised.
    pub(crate) fn shard_and_replica_counts(&self) -> LoadResult<(u32, u32)> {
        let status = self.block_on(self.next_client().status())?;
        let shards = status.groups.iter().filter(|group| group.group > 0);
        let replicas = shards.clone().map(|group| group.voters.len()).max().unwrap_or(0);
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        match shards.count() {
            0 => Err(LoadError::InvalidParameter(
                "the cluster has no shards: initialise it with fen cluster init".to_owned(),
            )),
            shards => Ok((count(shards), count(replicas))),
        }
    }

    /// Verifies the ledger on all replicas. The reply has no findings if everything is correct and all
    /// replicas of each shard have the same digest. Waits for lagging replicas.
    pub(crate) fn verify(&self) -> LoadResult<wire::VerifyLedgerReply> {
        let mut deadline = None;
        loop {
            let mut reply = self.block_on(self.next_client().verify(&|_loans| ()))?;
            // The first attempt reads all history, and may time out. Nodes cache that work, so it must not use up the time for retries.
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + CONVERGENCE_TIMEOUT);
            for replica in &reply.members {
                let (shard, node) = (replica.group, replica.node);
                let messages =
                    replica.faults.iter().map(|error| format!("shard {shard}, node {node}: {error}"));
                reply.faults.extend(messages);
            }
            if reply.faults.is_empty() || Instant::now() > deadline {
                return Ok(reply);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Target for ClusterTarget {
    fn connection(&self) -> &dyn Connection {
        &self.shared_connections
    }

    fn submit_for_client(&self, client: u32, body: Body) -> LoadResult<PendingReply> {
        let connection = self.per_client_connections.get(client as usize).unwrap_or(&self.shared_connections);
        Ok(connection.submit(body)?)
    }

    /// With several shards, a cross-shard transfer is stored in parts, so the number of transfers is not
    /// returned.
    fn audit(&self, findings: &mut Vec<String>) -> LoadResult<Option<u64>> {
        let reply = self.verify()?;
        findings.extend(reply.faults);
        for totals in reply.members.iter().flat_map(|replica| &replica.ledgers) {
            let posted = totals.debits_posted == totals.credits_posted;
            if !posted || totals.debits_pending != totals.credits_pending {
                findings.push(format!("debits and credits of ledger {} differ", totals.ledger));
            }
        }
        let one_shard = reply.members.iter().all(|replica| replica.group == reply.members[0].group);
        Ok(reply.members.first().filter(|_| one_shard).map(|replica| replica.transfers))
    }
}
