//! Restores machines from disk images: any node, from an image of any age.
//!
//! **Guarantee.** If the other nodes are running and reachable, they know of every later start and every
//! committed entry that the image is missing. The node is then either rejected and replaced like one that
//! lost its disk, or the image is missing nothing that matters. In both cases no acknowledged write is lost.

use super::membership::OperatorRequest;
use super::{FaultToHeal, SimRun};
use fen_api::wire;
use fen_net::{NodeId, PeerRejection};
use std::time::Duration;
use tokio::time::Instant;

/// The time within which a restarted node has contacted its peers.
const PEER_CONTACT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the operator waits for the cluster to become quiescent.
const QUIESCENCE_TIMEOUT: Duration = Duration::from_secs(30);

impl SimRun {
    /// Returns whether any other node rejects this one because of a stale disk.
    fn is_rejected_for_stale_disk(&self, id: u64) -> bool {
        let others = self.sim_cluster.hosts.iter().filter(|host| host.node_id != id);
        let others = others.filter_map(|host| host.running_node.as_ref());
        let mut rejected = others.flat_map(|(node, _)| node.context().shard_router.rejected_peers());
        rejected.any(|(rejected, cause, _)| rejected == id && cause == PeerRejection::StaleDisk)
    }

    pub(super) fn make_disk_image(&mut self, node: usize) {
        let host = &mut self.sim_cluster.hosts[node];
        if host.running_node.is_some() {
            host.saved_disk_image = Some((host.disk.durable_copy(), host.start_count));
        }
    }

    /// Returns whether an image exists and all other nodes are running and connected, so that a peer can
    /// detect the stale disk.
    fn can_restore_disk_image(&self, node: usize) -> bool {
        let disconnects = |end: &FaultToHeal| {
            !matches!(
                end,
                FaultToHeal::SlowNode(_) | FaultToHeal::SlowDisk(_) | FaultToHeal::LongNodeOutage(_)
            )
        };
        let (host, directory) = (&self.sim_cluster.hosts[node], self.cluster_directory());
        let is_member =
            |id: u64| directory.as_ref().is_some_and(|directory| directory.nodes.contains_key(&id));
        host.saved_disk_image.is_some()
            // Together with a silently corrupted disk, a shard would lose a quorum of its disks.
            && self.sim_cluster.hosts.iter().all(|host| !host.is_disk_corrupted || !is_member(host.node_id))
            && directory.as_ref().is_some_and(|directory| directory.has_known_data_directory(NodeId(host.node_id)))
            && self.sim_cluster.hosts.iter().all(|host| host.running_node.is_some() || !is_member(host.node_id))
            && self.sim_cluster.last_node_start_at.elapsed() > PEER_CONTACT_TIMEOUT
            && self.can_lose_a_voter()
            && !self.scheduled_fault_ends.iter().any(|(_, end)| disconnects(end))
    }

    /// Returns whether every shard tolerates the loss of any one voter. A freshly split shard has only two.
    fn can_lose_a_voter(&self) -> bool {
        let running = self.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
        let proposers = running.flat_map(|(node, _)| node.context().shard_router.proposers());
        let mut leader_statuses =
            proposers.map(|proposer| proposer.group().status()).filter(|status| status.is_leader);
        leader_statuses.all(|status| status.voters.len() > 2)
    }

    /// Returns whether a member other than this node has lost its disk and is not yet replaced.
    fn has_other_lost_disk(&self, node: usize) -> bool {
        let directory = self.cluster_directory();
        let is_member =
            |id: u64| directory.as_ref().is_none_or(|directory| directory.nodes.contains_key(&id));
        let mut hosts = self.sim_cluster.hosts.iter().enumerate();
        hosts.any(|(index, host)| index != node && host.abandon_reason.is_some() && is_member(host.node_id))
    }

    /// Waits until a node with a stale disk is replaced, because corrupting a second disk could cost a shard its quorum
    /// permanently. Returns `false` after a timeout.
    pub(super) async fn wait_until_disk_can_be_corrupted(&mut self, node: usize) -> bool {
        let deadline = Instant::now() + QUIESCENCE_TIMEOUT;
        while self.has_other_lost_disk(node) {
            if Instant::now() > deadline {
                return false;
            }
            self.run_supervision_round().await;
        }
        true
    }

    pub(super) async fn restore_disk_image(&mut self, node: usize) {
        let id = self.sim_cluster.hosts[node].node_id;
        let deadline = Instant::now() + QUIESCENCE_TIMEOUT;
        while !self.can_restore_disk_image(node)
            || !self.is_reconciled().await
            || !self.can_restore_disk_image(node)
        {
            if self.sim_cluster.hosts[node].saved_disk_image.is_none() || Instant::now() > deadline {
                return self.trace.record_coverage("stale disk fault skipped");
            }
            self.run_supervision_round().await;
        }
        let host = &mut self.sim_cluster.hosts[node];
        let Some((image, starts)) = host.saved_disk_image.take() else { return };
        let was_started_since = host.start_count > starts;
        self.sim_cluster.stop(node, true).await;
        self.update_client_endpoint(node);
        self.sim_cluster.hosts[node].disk = image;
        let deadline = Instant::now() + QUIESCENCE_TIMEOUT;
        self.start(node).await;
        // Its disk may fail like any other, in which case the node is restarted.
        while self.sim_cluster.hosts[node].running_node.is_none()
            && !self.is_rejected_for_stale_disk(id)
            && Instant::now() < deadline
        {
            self.run_supervision_round().await;
        }
        if let Some((started, _)) = &self.sim_cluster.hosts[node].running_node {
            // A busy peer may report the rejection slightly later.
            let _timed_out = tokio::time::timeout(PEER_CONTACT_TIMEOUT, started.wait_until_failed()).await;
        }
        if self.is_rejected_for_stale_disk(id) {
            self.trace.record_coverage("node with a stale disk rejected");
            self.sim_cluster.stop(node, true).await;
            self.pending_restarts.remove(&node);
            self.update_client_endpoint(node);
            self.sim_cluster.hosts[node].abandon_reason = Some("its disk is a stale copy".to_owned());
            let new_node = self.start_new_node().await;
            self.spawn_request(OperatorRequest::ReplaceNode(wire::ReplaceNodeRequest {
                lost: id,
                node: Some(new_node),
            }));
        } else if was_started_since {
            self.trace.record_failure("a node with a stale disk was not rejected");
        } else {
            self.trace.record_coverage("restored disk image was current");
        }
    }
}
