//! Evens out the replicas and leaders of a new local cluster, and adapts its Raft timing to shared CPUs.
//!
//! Shard `k` is bootstrapped on node `k` (wrapping around) and on the next two nodes. That placement is
//! balanced if the number of shards is a multiple of the number of nodes; otherwise replicas are moved. Node
//! `k` always keeps its replica of shard `k` and leads it.

use super::{LocalCluster, LocalError, io_error, read_config_table, write_config};
use crate::config::TimingConfig;
use fen_api::{Client, wire};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Raft timing for nodes that may wait a second or more for a CPU. With the default timing they would hold
/// elections continuously.
pub const SHARED_CPU_TIMING: TimingConfig =
    TimingConfig { heartbeat_ms: 250, election_ms_min: 3_000, election_ms_max: 5_000 };

/// Sets the Raft timing in the nodes' configuration files.
///
/// # Errors
/// Returns an error if a configuration cannot be read or written.
pub fn write_raft_timing_config(files: &[PathBuf], timing: &TimingConfig) -> Result<(), LocalError> {
    for file in files {
        let mut config = read_config_table(file)?;
        config.insert("tempo".to_owned(), toml::Value::try_from(timing).map_err(io_error(file))?);
        write_config(file, &config)?;
    }
    Ok(())
}

impl LocalCluster {
    /// Returns the status of each group that has a leader, as reported by that leader.
    ///
    /// # Errors
    /// Returns an error if a node does not respond.
    pub async fn group_statuses_from_leaders(
        &self,
    ) -> Result<BTreeMap<u32, wire::RaftGroupStatus>, LocalError> {
        let mut groups = BTreeMap::new();
        for index in 0..self.node_count() {
            let status = self.client_for_node(index)?.status().await?;
            let led = status.groups.into_iter().filter(|group| group.leader == status.node);
            groups.extend(led.map(|group| (group.group, group)));
        }
        Ok(groups)
    }

    /// Spreads the replicas and leaders of a newly bootstrapped cluster evenly over its nodes. Returns whether
    /// that was complete within the timeout.
    ///
    /// # Errors
    /// Returns an error if a node does not respond.
    pub async fn spread_replicas_and_leaders(
        &self,
        shards: u32,
        timeout: Duration,
    ) -> Result<bool, LocalError> {
        let (client, deadline) = (self.client()?, Instant::now() + timeout);
        let nodes: Vec<u64> = self.nodes.iter().map(|node| node.config.node_id).collect();
        while Instant::now() < deadline {
            let mut groups = self.group_statuses_from_leaders().await?;
            let has_leaders = (0..=shards).all(|group| groups.contains_key(&group));
            groups.remove(&0);
            if has_leaders
                && client.pending_cluster_changes().await?.is_empty()
                && !request_rebalancing_moves(&client, &nodes, &groups).await
            {
                return Ok(true);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(false)
    }
}

/// Requests the outstanding replica moves or, if there are none, the leadership transfers. Returns whether
/// there were any. A request that fails is repeated in the next round.
async fn request_rebalancing_moves(
    client: &Client,
    nodes: &[u64],
    shards: &BTreeMap<u32, wire::RaftGroupStatus>,
) -> bool {
    let mut replicas = shards.iter().map(|(group, status)| (*group, status.wanted.clone())).collect();
    let mut has_requested = false;
    while let Some((group, from, to)) = plan_replica_move(nodes, &mut replicas) {
        let _retried = client.move_replica(group, from, to).await;
        has_requested = true;
    }
    if has_requested {
        return true;
    }
    for (group, status) in shards {
        let leader = preferred_leader(nodes, *group);
        if status.leader != leader && status.voters.contains(&leader) {
            let _retried = client.transfer_leader(*group, leader).await;
            has_requested = true;
        }
    }
    has_requested
}

fn preferred_leader(nodes: &[u64], group: u32) -> u64 {
    nodes[usize::try_from(group - 1).unwrap_or(0) % nodes.len()]
}

/// Finds a replica whose node has at least two more than another node, and moves it there in `replicas`.
/// Returns the group, the old node and the new node.
fn plan_replica_move(nodes: &[u64], replicas: &mut BTreeMap<u32, Vec<u64>>) -> Option<(u32, u64, u64)> {
    let count = |node: u64| replicas.values().filter(|holders| holders.contains(&node)).count();
    let (group, from, to) = replicas.iter().find_map(|(group, holders)| {
        let movable = holders.iter().copied().filter(|node| *node != preferred_leader(nodes, *group));
        let from = movable.max_by_key(|node| count(*node))?;
        let to =
            nodes.iter().copied().filter(|node| !holders.contains(node)).min_by_key(|node| count(*node))?;
        (count(from) > count(to) + 1).then_some((*group, from, to))
    })?;
    *replicas.get_mut(&group)?.iter_mut().find(|node| **node == from)? = to;
    Some((group, from, to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_counts_differ_by_at_most_one() {
        for (node_count, shards) in
            (3..=24_u32).flat_map(|nodes| (1..=30_u32).map(move |shards| (nodes, shards)))
        {
            let nodes: Vec<u64> = (1..=u64::from(node_count)).collect();
            let initial =
                |group: u32| (0..3).map(|next| u64::from((group - 1 + next) % node_count + 1)).collect();
            let mut replicas: BTreeMap<u32, Vec<u64>> =
                (1..=shards).map(|group| (group, initial(group))).collect();
            let moves = std::iter::from_fn(|| plan_replica_move(&nodes, &mut replicas)).count();
            let count = |node: &u64| replicas.values().filter(|holders| holders.contains(node)).count();
            let counts: Vec<usize> = nodes.iter().map(count).collect();
            assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{shards}: {counts:?}");
            assert_eq!(counts.iter().sum::<usize>(), 3 * replicas.len());
            assert!(moves == 0 || !shards.is_multiple_of(node_count));
            assert!(
                replicas.iter().all(|(group, holders)| holders.contains(&preferred_leader(&nodes, *group)))
            );
        }
    }
}
