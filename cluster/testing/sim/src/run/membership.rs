//! The simulated operator, who changes the cluster membership while the workload runs and faults are
//! injected.
//!
//! Each change is retried on any node until it is persisted. The reconciler on the cluster directory's leader
//! carries it out, and may be killed at any step.

use super::SimRun;
use crate::clients::SimClient;
use crate::oracle::backups;
use crate::plan::MembershipChange;
use crate::sim_cluster::{SimHost, node_peer_address};
use fen_api::findings::{self, FindingCode};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::directory::{Directory, ShardEntry};
use fen_cluster::gateway::Gateway;
use fen_net::{NodeId, PeerRejection, ReleaseVersions};
use fen_store::disk::MemoryDisk;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Status};

/// The number of retries before a change that involves an unresponsive node is abandoned.
const RETRIES_MAX: u32 = 10;
/// The number of supervision rounds for which a fault waits for a split to start.
const SPLIT_START_WAIT_ROUNDS: u32 = 40;
/// A backup that takes longer than this is abandoned.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// A request from the operator.
#[derive(Clone, Debug)]
pub(super) enum OperatorRequest {
    AddNode(wire::Node),
    ReplaceNode(wire::ReplaceNodeRequest),
    MoveReplica(wire::MoveReplicaRequest),
    Upgrade(wire::UpgradeRequest),
    AddShard(wire::AddShardRequest),
    CancelSplit(wire::CancelShardSplitRequest),
}

/// The responses to a request that the operator distinguishes from errors.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OperatorRequestOutcome {
    Accepted,
    NodeUnresponsive,
}

async fn send_request(
    gateway: Gateway,
    operator_request: OperatorRequest,
) -> Result<OperatorRequestOutcome, Status> {
    let response = match operator_request {
        OperatorRequest::AddNode(node) => gateway.add_node(Request::new(node)).await,
        OperatorRequest::ReplaceNode(request) => gateway.replace_node(Request::new(request)).await,
        OperatorRequest::MoveReplica(request) => gateway.move_replica(Request::new(request)).await,
        OperatorRequest::Upgrade(request) => gateway.upgrade(Request::new(request)).await,
        OperatorRequest::AddShard(request) => gateway.add_shard(Request::new(request)).await,
        OperatorRequest::CancelSplit(request) => gateway.cancel_split(Request::new(request)).await,
    };
    let Err(status) = response else { return Ok(OperatorRequestOutcome::Accepted) };
    if findings::finding_from_status(&status).is_some_and(|cause| cause.code == FindingCode::NodeUnresponsive)
    {
        return Ok(OperatorRequestOutcome::NodeUnresponsive);
    }
    Err(status)
}

impl SimRun {
    /// Returns the cluster directory as seen by the first running node.
    pub(super) fn cluster_directory(&self) -> Option<Arc<Directory>> {
        let running = self.sim_cluster.hosts.iter().find_map(|host| host.running_node.as_ref());
        running.map(|(node, _)| node.context().shard_router.directory())
    }

    pub(super) async fn change_membership(&mut self, change: MembershipChange) {
        let operator_request = match change {
            MembershipChange::Replace { node } => self.lose_and_replace_node(node, false).await,
            MembershipChange::Wipe { node } => self.lose_and_replace_node(node, true).await,
            MembershipChange::Join => Some(OperatorRequest::AddNode(self.start_new_node().await)),
            MembershipChange::Move { shard, random } => self.move_request(shard, random),
            MembershipChange::InstallRelease { node } => {
                self.sim_cluster.hosts[node].installed_release = ReleaseVersions::NEXT_RELEASE;
                let downtime = self.rng.random_duration(0, 1_000);
                return self.stop(node, false, downtime).await;
            }
            MembershipChange::Upgrade => Some(OperatorRequest::Upgrade(wire::UpgradeRequest::default())),
            MembershipChange::Split { random } => self.split_request(random),
            MembershipChange::KillDuringSplit { random, delay_ms, down_ms } => {
                let nodes = self.await_split(delay_ms).await.map_or_default(|shard| shard.desired_voters);
                let node = nodes.get(random % nodes.len().max(1));
                let Some(index) = self.sim_cluster.hosts.iter().position(|host| Some(&host.node_id) == node)
                else {
                    return;
                };
                self.trace.record_coverage("node of a new shard killed during the split");
                return self.stop(index, false, Duration::from_millis(down_ms)).await;
            }
            MembershipChange::CancelSplit { delay_ms } => {
                let shard = self.await_split(delay_ms).await;
                shard.map(|shard| {
                    OperatorRequest::CancelSplit(wire::CancelShardSplitRequest { shard: shard.group })
                })
            }
        };
        match operator_request {
            Some(operator_request) => self.spawn_request(operator_request),
            None => self.trace.record_coverage("membership change not possible"),
        }
    }

    /// Waits for a split to start, and then for a further delay. Returns the new shard.
    async fn await_split(&mut self, delay_ms: u64) -> Option<ShardEntry> {
        for _round in 0..SPLIT_START_WAIT_ROUNDS {
            if let Some(shard_split) =
                self.cluster_directory().and_then(|directory| directory.split_in_progress.clone())
            {
                tokio::time::sleep(Duration::from_millis(delay_ms)).await;
                return Some(shard_split.new_shard);
            }
            self.run_supervision_round().await;
        }
        None
    }

    /// Spawns an operator who retries a change until it is persisted.
    pub(super) fn spawn_request(&mut self, operator_request: OperatorRequest) {
        let number = 300 + self.client_tasks.len() as u64;
        let mut operator = SimClient::new(self.seed, number, self.client_context.clone());
        self.client_tasks.push(tokio::spawn(async move {
            let mut result = operator
                .try_call_with_retry(|endpoint| send_request(endpoint.gateway, operator_request.clone()))
                .await;
            // A node involved in the change may currently be down or partitioned. The operator waits for that
            // to be fixed and retries.
            for _retry in 0..RETRIES_MAX {
                if result != Ok(OperatorRequestOutcome::NodeUnresponsive) {
                    break;
                }
                operator
                    .context
                    .trace
                    .record_coverage("membership change rejected because of an unresponsive node");
                tokio::time::sleep(operator.rng.random_duration(100, 1_000)).await;
                result = operator
                    .try_call_with_retry(|endpoint| send_request(endpoint.gateway, operator_request.clone()))
                    .await;
            }
            let is_rejected = result != Ok(OperatorRequestOutcome::Accepted);
            operator.context.trace.record_coverage(match (&operator_request, is_rejected) {
                (OperatorRequest::Upgrade(_), true) => "upgrade rejected because a node does not support it",
                (_, true) => "membership change rejected",
                (OperatorRequest::AddNode(_), _) => "node joined",
                (OperatorRequest::ReplaceNode(_), _) => "lost node replaced",
                (OperatorRequest::MoveReplica(_), _) => "replica moved",
                (OperatorRequest::Upgrade(_), _) => "behaviour version upgraded",
                (OperatorRequest::AddShard(_), _) => "shard split requested",
                (OperatorRequest::CancelSplit(_), _) => "shard split cancelled",
            });
        }));
    }

    /// Takes backups from random nodes. A failed backup is skipped.
    pub(super) fn back_up(&mut self, count: u64) {
        let number = 300 + self.client_tasks.len() as u64;
        let mut operator = SimClient::new(self.seed, number, self.client_context.clone());
        self.client_tasks.push(tokio::spawn(async move {
            for _backup in 0..count {
                tokio::time::sleep(operator.rng.random_duration(0, 200)).await;
                let endpoint = operator.context.random_endpoint(&mut operator.rng);
                let Some(endpoint) = endpoint else { continue };
                let trace = operator.context.trace.clone();
                let result = tokio::select! {
                    biased;
                    () = endpoint.node_lifetime.wait_until_ended() => Err("the node has stopped".to_owned()),
                    result = tokio::time::timeout(BACKUP_TIMEOUT, backups::take_and_check_backup(&endpoint, &trace)) => {
                        result.unwrap_or_else(|_elapsed| Err("timed out".to_owned()))
                    }
                };
                if let Err(reason) = result {
                    trace.log(&format!("backup failed: {reason}"));
                }
            }
        }));
    }

    /// Returns whether the newer release's behaviour is active, if there is one; by now every node has it
    /// installed. The version of an abandoned node is unknown, so the old behaviour then stays active.
    pub(super) async fn is_upgraded(&self) -> bool {
        let Some(directory) = self.cluster_directory() else { return false };
        let is_old =
            self.sim_cluster.hosts.iter().all(|host| host.installed_release == ReleaseVersions::CURRENT);
        if is_old || self.has_unreplaced_node(&directory) {
            return true;
        }
        let running = self.sim_cluster.hosts.iter().find_map(|host| host.running_node.as_ref());
        let Some((node, _)) = running else { return false };
        send_request(node.gateway().clone(), OperatorRequest::Upgrade(wire::UpgradeRequest::default()))
            .await
            .is_ok_and(|outcome| outcome == OperatorRequestOutcome::Accepted)
    }

    /// Returns whether a cluster member is permanently lost and not yet replaced.
    fn has_unreplaced_node(&self, directory: &Directory) -> bool {
        let is_lost =
            |host: &SimHost| host.abandon_reason.is_some() && directory.nodes.contains_key(&host.node_id);
        self.sim_cluster.hosts.iter().any(is_lost)
    }

    /// Starts a new node with an empty disk.
    pub(super) async fn start_new_node(&mut self) -> wire::Node {
        let index = self.sim_cluster.add_host();
        self.client_context.add_endpoint();
        self.start(index).await;
        let id = self.sim_cluster.hosts[index].node_id;
        let address = node_peer_address(id).to_string();
        wire::Node { id, peer_address: address.clone(), client_address: address }
    }

    /// Simulates the loss of a node and its disk, and returns the request to replace it. Does nothing while
    /// another replacement is in progress, or if the node has one of a shard's only two replicas, so that a quorum
    /// of every shard keeps its disks.
    async fn lose_and_replace_node(&mut self, node: usize, restarts_empty: bool) -> Option<OperatorRequest> {
        let id = self.sim_cluster.hosts[node].node_id;
        let directory = self.cluster_directory()?;
        // The identity of its data directory is recorded shortly after it joins.
        if restarts_empty && !directory.has_known_data_directory(NodeId(id)) {
            return None;
        }
        // The plan accounts for a lost node only after the directory has been notified.
        let can_replace = directory.nodes.contains_key(&id) && !self.has_unreplaced_node(&directory);
        if !can_replace || !self.is_reconciled().await {
            return None;
        }
        // A split of a three-node cluster leaves out the node with silent corruption.
        let needs_node =
            |shard: &ShardEntry| shard.desired_voters.len() < 3 && shard.desired_voters.contains(&id);
        if self.cluster_directory()?.shards.iter().any(needs_node) {
            return None;
        }
        self.sim_cluster.stop(node, true).await;
        self.pending_restarts.remove(&node);
        self.update_client_endpoint(node);
        if restarts_empty {
            self.restart_with_empty_disk(node).await;
        }
        self.sim_cluster.hosts[node].abandon_reason = Some("its disk is lost".to_owned());
        Some(OperatorRequest::ReplaceNode(wire::ReplaceNodeRequest {
            lost: id,
            node: Some(self.start_new_node().await),
        }))
    }

    /// Simulates an operator who mistakenly restarts a node that has lost its disk.
    async fn restart_with_empty_disk(&mut self, node: usize) {
        self.sim_cluster.hosts[node].disk = MemoryDisk::new();
        self.sim_cluster.start(node).await;
        tokio::time::sleep(self.rng.random_duration(500, 3_000)).await;
        let others = self.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
        let mut rejected = others.flat_map(|(node, _)| node.context().shard_router.rejected_peers());
        if rejected.any(|(_, cause, _)| cause == PeerRejection::DifferentDataDirectory) {
            self.trace.record_coverage("node with a lost disk rejected");
        }
        self.sim_cluster.stop(node, true).await;
    }

    /// Returns the nodes that can host new replicas, excluding lost nodes and the one with silent corruption.
    fn nodes_eligible_for_replicas(&self, directory: &Directory) -> Vec<u64> {
        let is_eligible = |node: &u64| {
            let host = self.sim_cluster.hosts.iter().find(|host| host.node_id == *node);
            !directory.departing_nodes.contains(node)
                && host.is_some_and(|host| {
                    host.abandon_reason.is_none() && Some(host.node_id) != self.plan.corrupting_node
                })
        };
        directory.nodes.keys().copied().filter(is_eligible).collect()
    }

    /// Builds a request for a new shard on three eligible nodes.
    fn split_request(&mut self, random: usize) -> Option<OperatorRequest> {
        let directory = self.cluster_directory()?;
        let mut nodes = self.nodes_eligible_for_replicas(&directory);
        let count = nodes.len();
        nodes.rotate_left(random.checked_rem(count)?);
        nodes.truncate(3);
        let group = directory.next_shard_number();
        Some(OperatorRequest::AddShard(wire::AddShardRequest { group, nodes, from: 0 }))
    }

    /// Updates the shard count, once the cluster is reconciled and every node has the current directory.
    pub(super) fn update_shard_count(&mut self) {
        let Some(directory) = self.cluster_directory() else { return };
        // An abandoned split uses up a number, and may have converted reservations.
        let highest = directory.next_shard_number() - 1;
        if highest > self.sim_cluster.highest_shard_number {
            if directory.shards.len() > self.sim_cluster.highest_shard_number as usize {
                self.trace.record_coverage("shard created by a split");
            }
            (self.sim_cluster.highest_shard_number, self.sim_cluster.has_split_shards) = (highest, true);
        }
    }

    fn move_request(&self, shard: u32, random: usize) -> Option<OperatorRequest> {
        let directory = self.cluster_directory()?;
        let replicas = &directory.shards.iter().find(|entry| entry.group == shard)?.desired_voters;
        let others: Vec<u64> = self
            .nodes_eligible_for_replicas(&directory)
            .into_iter()
            .filter(|node| !replicas.contains(node))
            .collect();
        let from = *replicas.get(random % replicas.len().max(1))?;
        let to = *others.get(random % others.len().max(1))?;
        Some(OperatorRequest::MoveReplica(wire::MoveReplicaRequest { group: shard, from, to }))
    }
}
