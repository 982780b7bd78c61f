//! Checks before a membership change that every node involved responds and has the expected identity.
//!
//! Connections are only established between nodes of the same cluster, with the expected node id and, when
//! certificates are used, that id's name (the `fen_net` handshake). One response therefore proves that the
//! node is running, is the right one and is reachable from here.

use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange, NODES_MAX};
use fen_api::findings::{Finding, FindingCode};
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::cmp::Reverse;
use std::time::Duration;
use tokio::time::Instant;

/// How long a node may take to respond. It may have only just been started.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a shard may take to confirm its quorum before it is split. This covers an election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The reason why a membership change may not start.
#[derive(derive_more::From)]
pub enum MemberCheckError {
    /// A node that the change involves did not respond. The change can succeed once the node is running.
    Unresponsive(Finding),
    /// The check itself failed.
    #[from]
    Other(ServeError),
}

impl From<MemberCheckError> for ServeError {
    fn from(error: MemberCheckError) -> Self {
        match error {
            MemberCheckError::Unresponsive(finding) => {
                Self::invalid(ErrorCause::PeerUnreachable, finding.message)
            }
            MemberCheckError::Other(error) => error,
        }
    }
}

pub(super) fn too_many_nodes_error() -> ServeError {
    ServeError::limit_exceeded(NODES_MAX, format!("a cluster has at most {NODES_MAX} nodes"))
}

fn address_mismatch_error(node: NodeId, listener: &str, running: &str, requested: &str) -> MemberCheckError {
    MemberCheckError::Other(ServeError::conflict(format!(
        "{node} is running with the {listener} address {running}, not {requested}. Nothing was changed: restart \
         the node with the new configuration, then retry"
    )))
}

/// Returns the voters that each group of `node` is to have without it. The result is empty if the cluster directory
/// rejects the removal, which it reports itself.
fn voters_after_removal(before: &Directory, node: u64) -> Vec<Vec<u64>> {
    let mut after = before.clone();
    if after.apply_change(DirectoryChange::Remove { node }).is_err() {
        return Vec::new();
    }
    let shards = before.shards.iter().zip(after.shards);
    let shards = shards.map(|(old, new)| (&old.desired_voters, new.desired_voters));
    let groups = shards.chain([(&before.directory_voters, after.directory_voters)]);
    groups.filter(|(old, _)| old.contains(&node)).map(|(_, new)| new).collect()
}

impl NodeContext {
    /// Checks that the cluster can take this node. The replacement for a lost node may exceed [`NODES_MAX`].
    pub fn check_node_count(&self, node: u64, is_replacement: bool) -> Result<(), ServeError> {
        let others = self.shard_router.directory().nodes.keys().filter(|other| **other != node).count();
        if others >= NODES_MAX && !is_replacement {
            return Err(too_many_nodes_error());
        }
        Ok(())
    }

    /// Rejects a change that involves a node which is unresponsive or whose binary is too old.
    pub async fn check_reachable_and_compatible(
        &self,
        node: &wire::Node,
        deadline: Instant,
    ) -> Result<(), MemberCheckError> {
        let until = deadline.min(Instant::now() + RESPONSE_TIMEOUT);
        let (id, address) = (NodeId(node.id), &node.peer_address);
        let release_info = loop {
            match self.shard_router.fetch_release_at_address(id, address).await {
                Ok(release_info) => break release_info,
                Err(_error) if Instant::now() + RETRY_DELAY < until => tokio::time::sleep(RETRY_DELAY).await,
                Err(error) => {
                    let message = self.unreachable_message(id, address, &error);
                    let finding = Finding::new(FindingCode::NodeUnresponsive, message).on_node(node.id);
                    return Err(MemberCheckError::Unresponsive(finding));
                }
            }
        };
        let active = u32::from(self.shard_router.directory().behaviour_version);
        if release_info.behaviour < active {
            return Err(MemberCheckError::Other(ServeError::invalid(
                ErrorCause::NodeOutdated,
                format!(
                    "node {}: release {} supports behaviour version {} at most, but the cluster uses \
                 {active}: install the newer release",
                    node.id, release_info.release, release_info.behaviour
                ),
            )));
        }
        Ok(())
    }

    /// Performs the same check for a node that is in the cluster directory.
    pub async fn check_member_reachable(&self, node: u64, deadline: Instant) -> Result<(), MemberCheckError> {
        let directory = self.shard_router.directory();
        // The cluster directory itself reports an unknown node.
        let Some(entry) = directory.node_entry(NodeId(node)) else { return Ok(()) };
        let (peer_address, client_address) = (entry.peer_address.clone(), entry.client_address.clone());
        self.check_reachable_and_compatible(&wire::Node { id: node, peer_address, client_address }, deadline)
            .await
    }

    /// Returns the change, with a new split taking its customers from a shard that has a quorum: the named one, or else
    /// the largest. The split of any other could not finish.
    pub async fn with_healthy_split_parent(
        &self,
        change: &DirectoryChange,
        deadline: Instant,
    ) -> Result<DirectoryChange, ServeError> {
        let directory = self.shard_router.directory();
        let DirectoryChange::AddShard { group, nodes, from } = change else { return Ok(change.clone()) };
        if directory.split_in_progress.is_some() || *group != directory.next_shard_number() {
            // The cluster directory recognises a retry, and rejects anything else.
            return Ok(change.clone());
        }
        let shards = directory.shards.iter().map(|shard| shard.group);
        let mut parents: Vec<u32> = shards.filter(|shard| *from == 0 || shard == from).collect();
        parents.sort_by_cached_key(|shard| Reverse(directory.slot_count(GroupId(*shard))));
        let mut first_error = None;
        for parent in parents {
            let until = deadline.min(Instant::now() + QUORUM_TIMEOUT);
            match self.shard_router.request_from_leader(GroupId(parent), &PeerRequest::ReadIndex, until).await
            {
                Ok(_) if first_error.is_none() => break,
                Ok(_) => {
                    return Ok(DirectoryChange::AddShard {
                        group: *group,
                        nodes: nodes.clone(),
                        from: parent,
                    });
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        first_error.map_or_else(|| Ok(change.clone()), Err)
    }

    /// Rejects the removal of a running node if the voters that remain in one of its groups have no quorum. Such a
    /// removal can neither finish nor be cancelled, and the operator probably meant the node that is down.
    pub async fn check_quorum_after_removal(
        &self,
        node: u64,
        deadline: Instant,
    ) -> Result<(), MemberCheckError> {
        let releases = self.fetch_node_releases().await;
        let suspects: Vec<u64> =
            releases.iter().filter(|release| !release.fault.is_empty()).map(|release| release.node).collect();
        if suspects.contains(&node) {
            return Ok(());
        }
        let groups = voters_after_removal(&self.shard_router.directory(), node);
        for voters in groups {
            let mut checks = Vec::new();
            for voter in &voters {
                if suspects.contains(voter) {
                    checks.push(self.check_member_reachable(*voter, deadline));
                }
            }
            // The second check waits for a node that is starting, so it runs only if its result matters.
            if checks.len() * 2 < voters.len() {
                continue;
            }
            let results = join_all(checks).await;
            let mut errors: Vec<MemberCheckError> = results.into_iter().filter_map(Result::err).collect();
            if errors.len() * 2 >= voters.len()
                && let Some(MemberCheckError::Unresponsive(mut finding)) = errors.pop()
            {
                finding.message = format!(
                    "cannot remove node {node}: it is running, and nodes {voters:?} would have no quorum without \
                     it, because {}",
                    finding.message
                );
                return Err(MemberCheckError::Unresponsive(finding));
            }
        }
        Ok(())
    }

    /// Rejects a node's new addresses if it is not running there, or while a separate instance of it, such as a
    /// copy, still responds at the old one.
    pub async fn check_address_change(
        &self,
        node: &wire::Node,
        deadline: Instant,
    ) -> Result<(), MemberCheckError> {
        let id = NodeId(node.id);
        // A node responds to itself at any address, so it compares the address with its configuration instead.
        if id == self.node_id
            && let Some(running) = &self.advertised_addresses
            && running.peer_address != node.peer_address
        {
            return Err(address_mismatch_error(id, "peer", &running.peer_address, &node.peer_address));
        }
        self.check_reachable_and_compatible(node, deadline).await?;
        let advertised = self.shard_router.fetch_advertised_client_address(id, &node.peer_address).await?;
        if let Some(running) = advertised.filter(|running| *running != node.client_address) {
            return Err(address_mismatch_error(id, "client", &running, &node.client_address));
        }
        let directory = self.shard_router.directory();
        let Some(known) = directory.node_entry(id) else { return Ok(()) };
        if known.peer_address != node.peer_address
            && let Ok(at_old) = self.shard_router.fetch_release_at_address(id, &known.peer_address).await
            && let Ok(at_new) = self.shard_router.fetch_release_at_address(id, &node.peer_address).await
            && at_old.start != at_new.start
        {
            return Err(MemberCheckError::Other(ServeError::conflict(format!(
                "{id} is running twice, at {} and at {}. Stop the copy, then retry",
                known.peer_address, node.peer_address
            ))));
        }
        Ok(())
    }

    fn unreachable_message(&self, node: NodeId, address: &str, error: &ServeError) -> String {
        let reason = self.shard_router.last_connection_error(node).unwrap_or_else(|| error.to_string());
        format!(
            "{node} does not respond at {address}: {reason}. Nothing was changed: start the node (fen \
             start --config FILE), check the cluster id, node id, address and certificate in its \
             configuration, and retry"
        )
    }
}
