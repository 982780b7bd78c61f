//! Activates a behaviour version on a running cluster, for `fen cluster upgrade`.
//!
//! **Invariants.** The cluster directory's version is raised only after every node has just confirmed that
//! its binary supports it. The reconciler then writes the version to each shard's log, and from that entry on
//! the shard's replicas follow it, whichever release they run. A binary that is too old for the active
//! version cannot continue: [`release_too_old_reason`] stops its node, its peers reject it, and it does not open a book
//! at that version.
//!
//! Tested in `tests/upgrade.rs` with a rolling upgrade between two releases under load.

use super::SERVED_BEHAVIOUR_MIN;
use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange};
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_net::{NodeId, ReleaseVersions};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// How long an upgrade waits for a node that does not report its version, because it may be starting.
const STARTING_NODE_TIMEOUT: Duration = Duration::from_secs(3);
const STARTING_NODE_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Returns an error message if this binary does not support the cluster directory's behaviour version.
pub fn release_too_old_reason(release: ReleaseVersions, directory: &Directory) -> Option<String> {
    (directory.behaviour_version > release.behaviour_version_max).then(|| {
        format!(
            "the cluster is at behaviour version {}, but this release supports at most {}: install \
             the newer release",
            directory.behaviour_version, release.behaviour_version_max
        )
    })
}

impl NodeContext {
    /// Queries every node for its release and supported behaviour version.
    pub async fn fetch_node_releases(&self) -> Vec<wire::NodeVersionInfo> {
        let directory = self.shard_router.directory();
        let remaining = directory.nodes.iter().filter(|(id, _)| !directory.departing_nodes.contains(id));
        let requests = remaining.map(|(id, entry)| async move {
            let result = self.shard_router.fetch_node_release(NodeId(*id), &entry.peer_address).await;
            result.unwrap_or_else(|error| wire::NodeVersionInfo {
                node: *id,
                fault: error.to_string(),
                ..wire::NodeVersionInfo::default()
            })
        });
        join_all(requests).await
    }

    /// Activates the given behaviour version, or by default the newest that any node supports.
    pub async fn activate_behaviour_version(
        &self,
        to: Option<u16>,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let mut releases = self.fetch_node_releases().await;
        let retry_until = deadline.min(Instant::now() + STARTING_NODE_TIMEOUT);
        while releases.iter().any(|node| !node.fault.is_empty()) && Instant::now() < retry_until {
            tokio::time::sleep(STARTING_NODE_RETRY_DELAY).await;
            releases = self.fetch_node_releases().await;
        }
        let newest = releases.iter().map(|node| node.behaviour).max().unwrap_or_default();
        let target = to.map_or(newest, u32::from);
        let active =
            u32::from(self.shard_router.directory().behaviour_version).max(SERVED_BEHAVIOUR_MIN.into());
        if target < active {
            return Err(ServeError::conflict(format!("version {active} is active and cannot be downgraded")));
        }
        if target == active {
            return self.wait_until_upgraded(deadline).await;
        }
        let outdated = releases.iter().filter(|node| node.behaviour < target).map(|node| {
            if node.fault.is_empty() {
                format!(
                    "node {} (release {}) supports at most version {}",
                    node.node, node.release, node.behaviour
                )
            } else {
                format!("node {} did not report its version: {}", node.node, node.fault)
            }
        });
        let outdated: Vec<String> = outdated.collect();
        if !outdated.is_empty() {
            return Err(ServeError::invalid(
                ErrorCause::NodeOutdated,
                format!(
                    "version {target} is not supported by all nodes: {}. Install the newer release on \
                 them first",
                    outdated.join("; ")
                ),
            ));
        }
        let version = u16::try_from(target).unwrap_or(u16::MAX);
        self.shard_router
            .submit_directory_change(&DirectoryChange::RaiseBehaviour { version }, deadline)
            .await
    }
}
