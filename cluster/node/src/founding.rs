//! Writes a new cluster's first directory entry, at the newest behaviour version that its nodes support, and appoints
//! its first administrator. Between the two, a cluster with certificates serves no client.
//!
//! If every node can read it, one entry holds both the nodes and the version, so no failure can leave the
//! cluster at the first version. Otherwise the version follows in a second entry, as in earlier releases.

use crate::NodeContext;
use crate::directory::{BalancerChange, Directory, DirectoryChange, NodeEntry};
use fen_access::principal::PrincipalKind;
use fen_access::{AccessChange, Principal};
use fen_api::ErrorCause;
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_book::Behaviour;
use fen_net::NodeId;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long bootstrapping waits for nodes that are still starting, and how often it polls them.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(5);
const BOOTSTRAP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The first administrator, unless another is named. It is the certificate `operator` of `fen cluster prepare`.
const DEFAULT_ADMINISTRATOR: &str = "operator";

impl NodeContext {
    /// Returns whether this node has certificates, but its cluster does not enforce grants.
    pub fn lacks_administrator(&self, directory: &Directory) -> bool {
        self.health_probe.tls_credentials().is_some() && !directory.access_control.are_grants_enforced()
    }

    /// Appoints the first administrator if the cluster lacks one, and returns the name. A cluster of an earlier release is
    /// upgraded first, but only if an administrator is named: its programs stop working unless they have roles.
    pub async fn appoint_first_administrator(
        &self,
        named: Option<Principal>,
        deadline: Instant,
    ) -> Result<Option<Principal>, ServeError> {
        let router = &self.shard_router;
        if !self.lacks_administrator(&router.directory()) {
            return Ok(None);
        }
        if !Behaviour::new(router.directory().behaviour_version).requires_roles() {
            if named.is_none() {
                return Ok(None);
            }
            self.activate_behaviour_version(Some(Behaviour::NEWEST.get()), deadline).await?;
        }
        let name = |kind, name: &str| Principal::new(kind, name).map_err(ServeError::invalid_input);
        let principal = named.map_or_else(|| name(PrincipalKind::Service, DEFAULT_ADMINISTRATOR), Ok)?;
        let change = AccessChange::AppointAdministrator {
            principal: principal.clone(),
            by: name(PrincipalKind::Node, &self.node_id.0.to_string())?,
            at: router.clocks().now() / 1_000_000,
        };
        router.submit_directory_change(&DirectoryChange::Access(Box::new(change)), deadline).await?;
        let directory = router.read_latest_directory(deadline).await?;
        let (grants, behaviour) = (directory.access_control.grants_version(), directory.behaviour_version);
        let is_on_all_shards = |directory: &Directory| {
            directory
                .shards
                .iter()
                .all(|shard| shard.grants_version >= grants && shard.behaviour_version >= behaviour)
        };
        if !router.wait_for_directory(is_on_all_shards, deadline).await {
            return Err(ServeError::incomplete(
                "roles are enforced, but not every shard has received them yet: retry",
            ));
        }
        Ok(directory.access_control.permission_table().acts_alone(Some(&principal)).then_some(principal))
    }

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
        // A node that starts late must support this version, or its peers reject it.
        let common = join_all(probes).await.into_iter().flatten().min();
        let requires_roles = common.is_some_and(|version| Behaviour::new(version).requires_roles());
        if !requires_roles && self.lacks_administrator(&self.shard_router.directory()) {
            let reason =
                "some nodes run a release whose clusters start open: install this release on all of them";
            return Err(ServeError::invalid(ErrorCause::NodeOutdated, reason));
        }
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
