//! Writes a new cluster's first directory entry, at the newest behaviour version that all its nodes support.
//!
//! If every node can read it, one entry holds both the nodes and the version, so no failure can leave the
//! cluster at the first version. Otherwise the version follows in a second entry, as in earlier releases.

use crate::directory::{BalancerChange, DirectoryChange, NodeEntry};
use crate::error::ServeError;
use crate::join::join_all;
use crate::node::NodeContext;
use fen_book::Behaviour;
use fen_net::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long bootstrapping waits for nodes that are still starting, and how often it polls them.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(5);
const BOOTSTRAP_POLL_INTERVAL: Duration = Duration::from_millis(100);

impl NodeContext {
    /// Initialises the cluster directory, whose group must have been bootstrapped.
    pub(super) async fn initialise_directory(
        &self,
        nodes: BTreeMap<u64, NodeEntry>,
        (shards, replicas): (u32, u32),
        deadline: Instant,
    ) -> Result<(), ServeError> {
        // Wait for the nodes for at most half of the remaining time. The rest is for committing the log entries.
        let now = Instant::now();
        let wait_deadline = now + BOOTSTRAP_TIMEOUT.min(deadline.saturating_duration_since(now) / 2);
        let probes = nodes
            .iter()
            .map(|(id, entry)| self.fetch_newest_behaviour_version(NodeId(*id), entry, wait_deadline));
        let common = join_all(probes).await.into_iter().min().flatten();
        if let Some(version) = common.filter(|version| Behaviour::new(*version).balances_replicas()) {
            let change = DirectoryChange::FoundAtVersion { nodes, shards, replicas, version };
            return self.shard_router.submit_directory_change(&change, deadline).await;
        }
        self.shard_router
            .submit_directory_change(&DirectoryChange::Found { nodes, shards, replicas }, deadline)
            .await?;
        // The upgrade queries the nodes listed in this node's copy of the directory, which lags if another node has
        // become the leader.
        self.shard_router.read_latest_directory(deadline).await?;
        if let Err(error) = self.activate_behaviour_version(None, deadline).await {
            tracing::warn!(fault = %error, "the cluster starts on the first behaviour version: run fen cluster upgrade");
        }
        if self.shard_router.read_latest_directory(deadline).await?.has_balancer() {
            self.shard_router
                .submit_directory_change(&DirectoryChange::Balancer(BalancerChange::Resume), deadline)
                .await?;
        }
        Ok(())
    }

    /// Returns the newest behaviour version that a node supports, or `None` if it does not respond in time.
    async fn fetch_newest_behaviour_version(
        &self,
        node: NodeId,
        entry: &NodeEntry,
        deadline: Instant,
    ) -> Option<u16> {
        loop {
            if let Ok(release) = self.shard_router.fetch_release_at_address(node, &entry.peer_address).await {
                return u16::try_from(release.behaviour).ok();
            }
            if Instant::now() >= deadline {
                return None;
            }
            tokio::time::sleep(BOOTSTRAP_POLL_INTERVAL).await;
        }
    }
}
