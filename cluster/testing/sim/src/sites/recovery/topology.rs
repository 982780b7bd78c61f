//! The operator's changes to the shards and nodes of the two sites.

use crate::rng::Rng;
use crate::sim_cluster::node_peer_address;
use crate::sites::{FAILOVER_TIMEOUT, NODES_PER_SITE, TwoSiteRun};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::directory::Directory;
use fen_cluster::gateway::Gateway;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Request, Status};

/// Timeout for one attempt of an operator's request.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TopologyChange {
    Split,
    /// The cancellation may come too late.
    CancelledSplit,
    /// A node joins the primary, and the balancer gives it replicas.
    Rebalance,
    /// A node of the primary is lost and replaced.
    Replace,
}

impl TopologyChange {
    pub(super) fn choose_random(rng: &mut Rng) -> Self {
        [Self::Split, Self::Split, Self::Split, Self::CancelledSplit, Self::Rebalance, Self::Replace]
            [rng.random_index(6)]
    }
}

impl TwoSiteRun {
    /// Returns the cluster directory as each running node of a site has it.
    pub(super) fn cluster_directory_views(&self, site: usize) -> impl Iterator<Item = Arc<Directory>> {
        self.sites[site]
            .hosts
            .iter()
            .filter_map(|host| Some(host.running_node.as_ref()?.0.context().shard_router.directory()))
    }

    async fn try_request_on_random_node(
        &mut self,
        site: usize,
        request: &impl AsyncFn(&Gateway) -> Result<(), Status>,
    ) -> Result<(), String> {
        let endpoint = self.sites[site]
            .client_endpoint(self.rng.random_index(NODES_PER_SITE))
            .ok_or("the node is down")?;
        let response = tokio::time::timeout(ATTEMPT_TIMEOUT, request(&endpoint.gateway)).await;
        response.map_err(|elapsed| elapsed.to_string())?.map_err(|status| status.message().to_owned())
    }

    /// Repeats an idempotent request until the site accepts it.
    pub(super) async fn retry_until_accepted(
        &mut self,
        site: usize,
        request: impl AsyncFn(&Gateway) -> Result<(), Status>,
    ) -> Result<(), String> {
        let started = Instant::now();
        while let Err(reason) = self.try_request_on_random_node(site, &request).await {
            if started.elapsed() > FAILOVER_TIMEOUT {
                return Err(format!("the operator's request was not accepted: {reason}"));
            }
            self.run_supervision_round().await;
        }
        Ok(())
    }

    /// Waits until the primary has carried out every change.
    pub(super) async fn wait_for_topology_changes(&mut self) -> Result<(), String> {
        // If the leader fails right after accepting a split, the other nodes do not know of it until the next election.
        let added_shard = self.last_added_shard;
        let is_settled = |directory: Arc<Directory>| {
            directory.next_shard_number() > added_shard
                && directory.split_in_progress.is_none()
                && directory.departing_nodes.is_empty()
                && directory
                    .shards
                    .iter()
                    .all(|shard| shard.replica_nodes.len() == shard.desired_voters.len())
        };
        let has_settled = |run: &Self| {
            run.cluster_directory_views(0).count() > 0 && run.cluster_directory_views(0).all(is_settled)
        };
        self.supervise_until_condition("the previous change is complete", has_settled).await
    }

    /// Waits for the previous change, and requests the next one without waiting for it.
    pub(super) async fn change_topology(&mut self, change: TopologyChange) -> Result<(), String> {
        self.wait_for_topology_changes().await?;
        self.trace.log(&format!("topology: {change:?}"));
        match change {
            TopologyChange::Split => self.split_random_shard().await.map(drop),
            TopologyChange::CancelledSplit => {
                let request = wire::CancelShardSplitRequest { shard: self.split_random_shard().await? };
                tokio::time::sleep(self.rng.random_duration(0, 300)).await;
                let cancel = async |gateway: &Gateway| {
                    Cluster::cancel_split(gateway, Request::new(request)).await.map(drop)
                };
                let _too_late = self.try_request_on_random_node(0, &cancel).await;
                Ok(())
            }
            TopologyChange::Replace if self.sites[0].hosts[0].abandon_reason.is_none() => {
                self.sites[0].stop(0, true).await;
                self.sites[0].hosts[0].abandon_reason = Some("its disk is lost".to_owned());
                self.update_client_endpoints();
                let request = wire::ReplaceNodeRequest { lost: 1, node: Some(self.start_new_node().await) };
                self.retry_until_accepted(0, async |gateway| {
                    Cluster::replace_node(gateway, Request::new(request.clone())).await.map(drop)
                })
                .await
            }
            TopologyChange::Rebalance | TopologyChange::Replace => {
                let node = self.start_new_node().await;
                self.retry_until_accepted(0, async |gateway| {
                    Cluster::add_node(gateway, Request::new(node.clone())).await.map(drop)
                })
                .await?;
                let run = wire::RebalanceRequest { action: wire::RebalanceAction::Run.into() };
                self.retry_until_accepted(0, async |gateway| {
                    Cluster::rebalance(gateway, Request::new(run)).await.map(drop)
                })
                .await
            }
        }
    }

    /// Requests a split of a random shard, and returns the new shard's number.
    async fn split_random_shard(&mut self) -> Result<u32, String> {
        let directory = self
            .cluster_directory_views(0)
            .max_by_key(|directory| directory.next_shard_number())
            .ok_or("no node is running")?;
        // A node that has not yet learned of a replacement still lists the lost one.
        let is_lost = |node: &u64| {
            self.sites[0].hosts.iter().any(|host| host.node_id == *node && host.abandon_reason.is_some())
        };
        let mut nodes: Vec<u64> = directory.nodes.keys().copied().filter(|node| !is_lost(node)).collect();
        let first = self.rng.random_index(nodes.len());
        nodes.rotate_left(first);
        nodes.truncate(NODES_PER_SITE);
        let (group, from) = (
            directory.next_shard_number(),
            directory.shards[self.rng.random_index(directory.shards.len())].group,
        );
        let request = wire::AddShardRequest { group, nodes, from };
        self.retry_until_accepted(0, async |gateway| {
            Cluster::add_shard(gateway, Request::new(request.clone())).await.map(drop)
        })
        .await?;
        self.last_added_shard = group;
        self.split_times.push((group, Instant::now()));
        Ok(group)
    }

    pub(super) async fn start_new_node(&mut self) -> wire::Node {
        let index = self.sites[0].add_host();
        self.sites[0].start(index).await;
        let id = self.sites[0].hosts[index].node_id;
        wire::Node {
            id,
            peer_address: node_peer_address(id).to_string(),
            client_address: node_peer_address(id).to_string(),
        }
    }
}
