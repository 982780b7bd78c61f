//! Raises the version as which the cluster behaves; what versions there are, [`fen_net::Release`] says.
//!
//! **Invariants.** The directory's version is raised only when every node has just said that its binary knows it. The reconciler
//! then puts the version into each shard's log, and from that entry on the shard's members behave so, whichever release
//! they run. A binary that is too old for the version in force does not go on: [`is_too_old`] ends its node, its peers do not
//! talk with it, and a book at that version is not opened.
//!
//! Tested in `tests/upgrade.rs`: nodes of two releases, renewed one after another under load.

use crate::directory::{Directory, DirectoryChange};
use crate::error::ServeError;
use crate::node::NodeContext;
use fen_api::wire;
use fen_net::{NodeId, Release};
use futures_util::future::join_all;
use tokio::time::Instant;

/// Why a binary cannot serve a cluster that behaves as the directory says.
pub(crate) fn is_too_old(release: Release, directory: &Directory) -> Option<String> {
    (directory.behaviour > release.behaviour).then(|| {
        format!(
            "the cluster behaves as version {}, this release knows {} at most: install the newer release",
            directory.behaviour, release.behaviour
        )
    })
}

impl NodeContext {
    /// What each node says of its binary.
    pub(crate) async fn releases(&self) -> Vec<wire::NodeRelease> {
        let directory = self.router.directory();
        let remaining = directory.nodes.iter().filter(|(id, _)| !directory.leaving.contains(id));
        let requests = remaining.map(|(id, entry)| async move {
            let result = self.router.release_of(NodeId(*id), &entry.peer_address).await;
            result.unwrap_or_else(|error| wire::NodeRelease {
                node: *id,
                fault: error.to_string(),
                ..wire::NodeRelease::default()
            })
        });
        join_all(requests).await
    }

    /// Puts a version in force, or the newest that any node knows.
    pub(crate) async fn upgrade(&self, to: Option<u16>, deadline: Instant) -> Result<(), ServeError> {
        let releases = self.releases().await;
        let newest = releases.iter().map(|node| node.behaviour).max().unwrap_or_default();
        let target = to.map_or(newest, u32::from);
        let outdated = releases.iter().filter(|node| node.behaviour < target).map(|node| {
            if node.fault.is_empty() {
                format!("node {} (release {}) knows {} at most", node.node, node.release, node.behaviour)
            } else {
                format!("node {} does not say what it knows: {}", node.node, node.fault)
            }
        });
        let outdated: Vec<String> = outdated.collect();
        if !outdated.is_empty() {
            return Err(ServeError::Rejected(format!(
                "version {target} is not known everywhere: {}. Install the newer release there first",
                outdated.join("; ")
            )));
        }
        let active = u32::from(self.router.directory().behaviour);
        if target < active {
            return Err(ServeError::Rejected(format!(
                "version {active} is in force, and no earlier one comes back"
            )));
        }
        if target == active {
            return Ok(());
        }
        let version = u16::try_from(target).unwrap_or(u16::MAX);
        self.router.change(&DirectoryChange::Behave { version }, deadline).await
    }
}
