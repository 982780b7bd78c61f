//! One shard loses two or all three of its replicas under load, and is recovered while the others keep their data.
//!
//! The surviving replica lags, so the shard's last payments exist only on the other shards. **Guarantees:** the other
//! shards' records are unchanged; the recovered shard has the real records up to the reported time; and the verifier finds
//! both sides of every cross-shard transfer.

use super::{ShardRecords, check_recovered_is_prefix, export_disk, read_live_records};
use crate::clients::BANK_ACCOUNT;
use crate::disk::load_directory;
use crate::sites::{CLOCK_TOLERANCE_MS, TwoSiteRun};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::backup::{self, RecoveredShard, ShardRecoveryRequest};
use fen_cluster::clock::ProposalClock as _;
use fen_cluster::{ArchiveConfig, Config};
use fen_raft::GroupId;
use std::path::Path;
use std::time::Duration;
use tokio::task::JoinHandle;
use tonic::Request;

/// The margin between the timestamps of records and log time.
const LOG_TIME_MARGIN_NS: u64 = 1_000_000_000;

fn host_index_of_node(node: u64) -> usize {
    usize::try_from(node - 1).unwrap_or(0)
}

impl TwoSiteRun {
    /// Moves a shard to three new nodes, whose loss affects no other group's quorum. Returns the nodes.
    async fn isolate_shard(&mut self, group: u32) -> Result<Vec<u64>, String> {
        let pause = wire::RebalanceRequest { action: wire::RebalanceAction::Pause.into() };
        self.retry_until_accepted(0, async |gateway| {
            Cluster::rebalance(gateway, Request::new(pause)).await.map(drop)
        })
        .await?;
        let mut nodes = Vec::new();
        for _replica in 0..3 {
            self.wait_for_topology_changes().await?;
            let node = self.start_new_node().await;
            self.retry_until_accepted(0, async |gateway| {
                Cluster::add_node(gateway, Request::new(node.clone())).await.map(drop)
            })
            .await?;
            let directory = self.cluster_directory_views(0).next().ok_or("no node is running")?;
            let wanted =
                &directory.shard_entry(GroupId(group)).ok_or("the shard does not exist")?.desired_voters;
            let from = wanted
                .iter()
                .copied()
                .find(|old| !nodes.contains(old))
                .ok_or("no replica is left to move")?;
            let request = wire::MoveReplicaRequest { group, from, to: node.id };
            self.retry_until_accepted(0, async |gateway| {
                Cluster::move_replica(gateway, Request::new(request)).await.map(drop)
            })
            .await?;
            self.supervise_for(Duration::from_secs(1)).await;
            nodes.push(node.id);
        }
        self.wait_for_topology_changes().await?;
        Ok(nodes)
    }

    /// Runs the recovery on a copy of a stopped node's disk, and gives the node the result.
    fn recover_shard_on_node(
        &mut self,
        directory: &Path,
        node: u64,
        request: (u32, u64, &[u64]),
    ) -> Result<RecoveredShard, String> {
        let (index, (group, quorum_lost_log_time, nodes_without_shard_log)) =
            (host_index_of_node(node), request);
        let (data, archive) = (directory.join("node"), directory.join("archive"));
        export_disk(&self.sites[0].hosts[index].disk, &data).map_err(|error| error.to_string())?;
        export_disk(&self.primary_archive, &archive).map_err(|error| error.to_string())?;
        let config = Config {
            data_dir: data.clone(),
            archive: Some(ArchiveConfig::for_directory(&archive)),
            ..self.sites[0].node_config(index)
        };
        let request = ShardRecoveryRequest {
            config: &config,
            group,
            quorum_lost_log_time,
            nodes_without_shard_log,
            suspense_accounts: &[BANK_ACCOUNT],
            should_install_replica: true,
        };
        let recovered =
            backup::recover_shard(&directory.join("backup"), &request).map_err(|error| error.to_string())?;
        self.sites[0].hosts[index].disk = load_directory(&data).map_err(|error| error.to_string())?;
        Ok(recovered)
    }

    pub(super) async fn recover_lost_shard(
        &mut self,
        directory: &Path,
        clients: &[JoinHandle<()>],
    ) -> Result<(), String> {
        self.end_network_and_link_faults();
        self.supervise_for(Duration::from_secs(6)).await;
        self.wait_for_topology_changes().await?;
        let shards = self.cluster_directory_views(0).next().ok_or("no node is running")?.shards.clone();
        let group = shards[self.rng.random_index(shards.len())].group;
        let nodes = self.isolate_shard(group).await?;
        self.sites[0].stop(host_index_of_node(nodes[2]), true).await;
        let lag = self.rng.random_duration(0, 3_000);
        self.supervise_for(lag).await;
        if self.rng.chance(500_000) {
            self.deposit_then_pay_other_shard(group).await?;
        }
        let real = read_live_records(&self.sites[0]).await;
        let lost = &nodes[..2 + self.rng.random_index(2)];
        self.trace.record_fault("ShardLost", &format!("shard {group} with nodes {lost:?}"));
        for node in lost {
            self.sites[0].stop(host_index_of_node(*node), true).await;
            self.sites[0].hosts[host_index_of_node(*node)].abandon_reason =
                Some("its disk is lost".to_owned());
        }
        self.sites[0].start(host_index_of_node(nodes[2])).await;
        let mut replacements = Vec::new();
        for node in lost {
            let request = wire::ReplaceNodeRequest { lost: *node, node: Some(self.start_new_node().await) };
            replacements.extend(request.node.as_ref().map(|node| node.id));
            self.retry_until_accepted(0, async |gateway| {
                Cluster::replace_node(gateway, Request::new(request.clone())).await.map(drop)
            })
            .await?;
        }
        self.supervise_for(Duration::from_secs(12)).await;
        let node = if lost.len() == 2 { nodes[2] } else { replacements[0] };
        self.sites[0].stop(host_index_of_node(node), false).await;
        let (until, until_ms) = (self.sites[0].hosts[0].clock.now(), self.now_ms());
        self.supervise_for(Duration::from_secs(5)).await;
        let mut healthy = read_live_records(&self.sites[0]).await;
        healthy.remove(&group);
        let recovered = self.recover_shard_on_node(directory, node, (group, until, &replacements))?;
        for transfer in &recovered.reapplied_transfers {
            self.trace.record_coverage(if transfer.suspense_substitution.is_some() {
                "transfer put in suspense"
            } else {
                "transfer reconciled"
            });
        }
        self.sites[0].start(host_index_of_node(node)).await;
        self.wait_for_topology_changes().await?;
        self.recovery_point_ms = until_ms
            .saturating_sub((until - recovered.lossless_until_log_time) / 1_000_000 + CLOCK_TOLERANCE_MS);
        self.check_after_shard_recovery(clients).await?;
        let books = read_live_records(&self.sites[1]).await;
        check_recovered_is_prefix(&healthy, &books)?;
        let is_early = |record: &&fen_book::Transfer| {
            record.timestamp.get() + LOG_TIME_MARGIN_NS < recovered.lossless_until_log_time
        };
        let early = real.get(&group).into_iter().flatten().take_while(is_early).copied().collect();
        check_recovered_is_prefix(&ShardRecords::from([(group, early)]), &books)
    }

    /// Runs the two-site checks, which examine the second site, on the only one.
    async fn check_after_shard_recovery(&mut self, clients: &[JoinHandle<()>]) -> Result<(), String> {
        let (limits, trace) = (self.sites[0].node_resource_limits.clone(), self.trace.clone());
        let mut absent =
            crate::sim_cluster::SimCluster::build(0, crate::sites::NODES_PER_SITE as u64, 1, limits, trace);
        absent.is_site_lost = true;
        self.sites.insert(0, absent);
        self.pending_restarts.clear();
        self.check_recovered_site(clients).await.map(drop)
    }
}
