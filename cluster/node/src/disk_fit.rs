//! Applies the balancer's disk space rule (`directory/placement/disk_capacity.rs`) to an operator's change.
//!
//! A split is rejected unless its nodes have the headroom of that rule. Other changes may be an operator's only way out of
//! an emergency, and nothing overrides this check, so they are rejected only if the copies themselves do not fit. A node
//! removal names no targets, so it first tries other nodes. The replicated state has no measurements, so its choice is
//! logged with it. In every case, a new replica also needs space for its Raft log to grow until a checkpoint.
//!
//! **Invariants.** Missing information rejects nothing: a node that reports no measurement has enough space, and a shard
//! that no node has measured is empty. A node that still holds a replica needs no space for it, so a move can be undone.
//! A lost node can always be replaced or removed.
//!
//! **Limits.** The check precedes the commit, so two concurrent changes can count on the same space. Nodes do
//! not report their checkpoint interval, so this node's is used for all. A copy in progress counts without its log.

use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange};
use crate::disk_reports::DiskUsage;
use fen_base::error::ServeError;
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a shortage is checked again. The operator may have just freed space, and a node with few files measures its
/// disk at most every two seconds.
const RECHECK_PERIOD: Duration = Duration::from_millis(2_500);
const RECHECK_DELAY: Duration = Duration::from_millis(200);

/// The nodes that have responded, each with its measurement if it has one.
type UsageByNode = BTreeMap<u64, Option<DiskUsage>>;

/// The free space that a node must have for its new replicas.
#[derive(Clone, Copy)]
enum Requirement {
    /// The balancer's rule.
    Headroom,
    /// Only the size of the copies and their logs.
    Copies,
}

/// A node that cannot take its new replicas.
#[derive(PartialEq, Eq, Debug)]
struct DiskShortage {
    node: u64,
    /// The shards that would be copied to the node.
    shards: Vec<u32>,
    free_bytes: u64,
    required_bytes: u64,
}

impl DiskShortage {
    fn to_error(&self, change: &DirectoryChange) -> ServeError {
        let numbers: Vec<String> = self.shards.iter().map(u32::to_string).collect();
        let copies = if numbers.len() == 1 { "a copy of shard" } else { "copies of shards" };
        let alternative = if matches!(change, DirectoryChange::Remove { .. }) {
            "or add a node"
        } else {
            "or choose another node"
        };
        ServeError::conflict(format!(
            "node {} has {} MiB of free disk space, but needs {} MiB to take {copies} {}. Nothing was changed: \
             free space, {alternative}, and retry",
            self.node,
            self.free_bytes >> 20,
            self.required_bytes.div_ceil(1 << 20),
            numbers.join(", ")
        ))
    }
}

/// Returns the shard whose data a replica of `group` starts from. That is the parent while a split creates `group`.
fn source_shard(directory: &Directory, group: u32) -> u32 {
    let split = directory.active_split().filter(|split| split.new_shard.group == group);
    split.map_or(group, |split| split.parent_shard)
}

fn holds_replica(directory: &Directory, group: u32, node: u64) -> bool {
    directory.shard_entry(GroupId(group)).is_some_and(|shard| shard.replica_nodes.contains(&node))
}

/// Returns the shard and the node of each replica that a change adds.
fn new_replicas(before: &Directory, after: &Directory) -> Vec<(u32, u64)> {
    let desired = after
        .all_shard_entries()
        .flat_map(|shard| shard.desired_voters.iter().map(|node| (shard.group, *node)));
    desired.filter(|(group, node)| !holds_replica(before, *group, *node)).collect()
}

/// The directory before and after a change, and the nodes' disks.
struct DiskPlan<'a> {
    before: &'a Directory,
    after: Directory,
    usage_by_node: &'a UsageByNode,
    /// The space that each new replica needs in its node's Raft log, which is not part of a replica's measured size.
    log_bytes: u64,
}

impl DiskPlan<'_> {
    /// Returns the size of the largest reported replica of a shard.
    fn shard_bytes(&self, group: u32) -> u64 {
        let source = source_shard(&self.after, group);
        self.usage_by_node.values().flatten().map(|usage| usage.stored_bytes(source)).max().unwrap_or(0)
    }

    /// Checks that a node can take its share of the new `replicas`, once the copies in progress are complete.
    fn check_node(
        &self,
        node: u64,
        replicas: &[(u32, u64)],
        requirement: Requirement,
    ) -> Result<(), DiskShortage> {
        let Some(Some(usage)) = self.usage_by_node.get(&node) else { return Ok(()) };
        let assigned: Vec<(u32, u64)> = self
            .before
            .all_shard_entries()
            .filter(|shard| shard.desired_voters.contains(&node))
            .map(|shard| (shard.group, self.shard_bytes(shard.group)))
            .collect();
        let mut pending_bytes: u64 =
            assigned.iter().map(|(group, bytes)| bytes.saturating_sub(usage.stored_bytes(*group))).sum();
        let mut capacity = usage.capacity_with(assigned);
        let (mut shards, mut required_bytes) = (Vec::new(), 0_u64);
        for (group, _) in replicas.iter().filter(|(_, target)| *target == node) {
            let shard_bytes = self.shard_bytes(*group);
            pending_bytes = pending_bytes.saturating_add(self.log_bytes);
            let replica_bytes = match requirement {
                Requirement::Headroom => capacity.required_bytes(shard_bytes),
                Requirement::Copies => shard_bytes,
            };
            required_bytes = required_bytes.max(pending_bytes.saturating_add(replica_bytes));
            capacity.add_replica(shard_bytes, 0);
            pending_bytes = pending_bytes.saturating_add(shard_bytes);
            shards.push(source_shard(&self.after, *group));
        }
        if usage.free_bytes >= required_bytes {
            return Ok(());
        }
        Err(DiskShortage { node, shards, free_bytes: usage.free_bytes, required_bytes })
    }

    fn check_all(&self, replicas: &[(u32, u64)], requirement: Requirement) -> Result<(), DiskShortage> {
        replicas.iter().try_for_each(|(_, node)| self.check_node(*node, replicas, requirement))
    }

    /// Returns whether a node can take a replica of `group` in addition to the `accepted` ones.
    fn can_take(&self, group: u32, node: u64, accepted: &[(u32, u64)], requirement: Requirement) -> bool {
        let mut replicas = accepted.to_vec();
        replicas.push((group, node));
        self.check_node(node, &replicas, requirement).is_ok()
    }

    /// Returns the change to commit in place of `change`, which led from `before` to `after`.
    fn fit(mut self, change: &DirectoryChange) -> Result<DirectoryChange, DiskShortage> {
        let (mut replicas, mut fitted) = (new_replicas(self.before, &self.after), change.clone());
        let mut is_node_lost = matches!(change, DirectoryChange::Replace { .. });
        if let DirectoryChange::Remove { node } = *change {
            is_node_lost = !self.usage_by_node.contains_key(&node);
            if self.check_all(&replicas, Requirement::Headroom).is_err() {
                replicas = self.choose_replacements(node, &replicas);
                let replacements = replicas.iter().copied().collect();
                fitted = DirectoryChange::RemoveWithReplacements { node, replacements };
            }
        }
        let Err(shortage) = self.check_all(&replicas, Requirement::Headroom) else { return Ok(fitted) };
        if matches!(change, DirectoryChange::AddShard { .. }) {
            return Err(shortage);
        }
        if !is_node_lost {
            self.check_all(&replicas, Requirement::Copies)?;
        }
        tracing::warn!(
            target_node = shortage.node,
            free_bytes = shortage.free_bytes,
            recommended_bytes = shortage.required_bytes,
            "a membership change assigns replicas to a node with little free disk space"
        );
        Ok(fitted)
    }

    /// Reassigns those of a removal's new `replicas` that another node has more space for, and returns all of them.
    fn choose_replacements(&mut self, departing: u64, replicas: &[(u32, u64)]) -> Vec<(u32, u64)> {
        let (mut accepted, mut rejected) = (Vec::new(), Vec::new());
        for &(group, node) in replicas {
            if self.can_take(group, node, &accepted, Requirement::Headroom) {
                accepted.push((group, node));
            } else {
                rejected.push((group, node));
            }
        }
        for (group, from) in rejected {
            let mut other = self.choose_other_node(group, from, departing, &accepted, Requirement::Headroom);
            if other.is_none() && !self.can_take(group, from, &accepted, Requirement::Copies) {
                other = self.choose_other_node(group, from, departing, &accepted, Requirement::Copies);
            }
            let moved = other
                .filter(|&to| self.after.apply_change(DirectoryChange::Move { group, from, to }).is_ok());
            accepted.push((group, moved.unwrap_or(from)));
        }
        accepted
    }

    /// Chooses a responding node with space for the replica that `unfit` cannot take. As for the balancer, disk space is no
    /// reason to put more of a shard's replicas into one zone.
    fn choose_other_node(
        &self,
        group: u32,
        unfit: u64,
        departing: u64,
        accepted: &[(u32, u64)],
        requirement: Requirement,
    ) -> Option<u64> {
        let shard = self.after.shard_entry(GroupId(group))?;
        let staying: Vec<u64> = shard.desired_voters.iter().copied().filter(|node| *node != unfit).collect();
        let sharing = |node: u64| self.after.replicas_in_zone_of(node, &staying);
        let is_candidate = |node: &u64| {
            !self.after.departing_nodes.contains(node)
                && sharing(*node) <= sharing(unfit).max(sharing(departing))
                && self.can_take(group, *node, accepted, requirement)
        };
        let candidates: Vec<u64> = self.usage_by_node.keys().copied().filter(is_candidate).collect();
        self.after.choose_replacement(shard, unfit, &candidates)
    }
}

impl NodeContext {
    /// Returns the change to commit for an operator's `change`, or rejects it for lack of disk space. A retry passes, and
    /// so does a change that the cluster directory rejects itself.
    pub async fn fit_to_disk_space(
        &self,
        change: &DirectoryChange,
        deadline: Instant,
    ) -> Result<DirectoryChange, ServeError> {
        let until = deadline.min(Instant::now() + RECHECK_PERIOD);
        loop {
            let before = self.shard_router.directory();
            let mut after = Directory::clone(&before);
            if after.apply_change(change.clone()).is_err() || new_replicas(&before, &after).is_empty() {
                return Ok(change.clone());
            }
            let usage_by_node = self.fetch_disk_usages(&before, &after).await;
            let log_bytes = self.replay_bytes_max;
            let result =
                DiskPlan { before: &before, after, usage_by_node: &usage_by_node, log_bytes }.fit(change);
            match result {
                Ok(fitted) => return Ok(fitted),
                Err(shortage) if Instant::now() + RECHECK_DELAY >= until => {
                    return Err(shortage.to_error(change));
                }
                Err(_shortage) => {}
            }
            sleep(RECHECK_DELAY).await;
        }
    }

    /// Queries the nodes of the changed directory, without waiting for those that are known not to respond.
    async fn fetch_disk_usages(&self, before: &Directory, after: &Directory) -> UsageByNode {
        let mut requests = Vec::new();
        for (node, entry) in &after.nodes {
            let is_member = before.nodes.contains_key(node);
            if !is_member || !self.shard_router.clocks().is_unresponsive(*node) {
                requests.push(self.fetch_disk_usage(NodeId(*node), &entry.peer_address, is_member));
            }
        }
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// Returns a node's id and its measurement, if it has one.
    async fn fetch_disk_usage(
        &self,
        node: NodeId,
        address: &str,
        is_member: bool,
    ) -> Result<(u64, Option<DiskUsage>), ServeError> {
        if is_member {
            return Ok((node.0, self.shard_router.probe_node(node, address).await?.1.usage));
        }
        // Only a request starts a measurement, and nothing polls a node that has not joined yet.
        self.shard_router.fetch_disk_report_at_address(node, address).await?;
        sleep(RECHECK_DELAY).await;
        Ok((node.0, self.shard_router.fetch_disk_report_at_address(node, address).await?.usage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{BalancerChange, NodeEntry};
    use fen_book::Behaviour;

    const GIB: u64 = 1 << 30;
    const REMOVAL: DirectoryChange = DirectoryChange::Remove { node: 3 };

    fn node_entry(node: u64) -> NodeEntry {
        NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") }
    }

    /// Returns a cluster of five nodes, whose two shards are on nodes 1 to 3.
    fn sample_directory() -> Directory {
        let mut directory = Directory::default();
        let (nodes, version) = ((1..=3).map(|node| (node, node_entry(node))).collect(), Behaviour::V6.get());
        directory
            .apply_change(DirectoryChange::FoundAtVersion {
                nodes,
                shards: 2,
                replicas: 0,
                version,
                zones: [].into(),
            })
            .unwrap();
        for node in [4, 5] {
            directory.apply_change(DirectoryChange::Join { node, entry: node_entry(node) }).unwrap();
        }
        directory
    }

    /// Node 1 reports 10 GiB for each shard, so an empty node needs 21 GiB for one shard and 35 GiB for both to keep its
    /// headroom, besides the logs. Nodes that are not listed do not respond.
    fn fit_with_logs(
        before: &Directory,
        change: &DirectoryChange,
        free_gib_by_node: &[(u64, u64)],
        log_bytes: u64,
    ) -> Result<DirectoryChange, DiskShortage> {
        let disk =
            |gib: u64| DiskUsage { total_bytes: 100 * GIB, free_bytes: gib * GIB, ..DiskUsage::default() };
        let mut usage_by_node: UsageByNode =
            free_gib_by_node.iter().map(|(node, gib)| (*node, Some(disk(*gib)))).collect();
        usage_by_node
            .insert(1, Some(DiskUsage { bytes_by_shard: [(1, 10 * GIB), (2, 10 * GIB)].into(), ..disk(0) }));
        let mut after = before.clone();
        after.apply_change(change.clone()).unwrap();
        DiskPlan { before, after, usage_by_node: &usage_by_node, log_bytes }.fit(change)
    }

    fn fit(
        before: &Directory,
        change: &DirectoryChange,
        free_gib_by_node: &[(u64, u64)],
    ) -> Result<DirectoryChange, DiskShortage> {
        fit_with_logs(before, change, free_gib_by_node, 0)
    }

    #[test]
    fn each_new_replica_needs_space_for_its_log() {
        let directory = sample_directory();
        let move_replica = DirectoryChange::Move { group: 1, from: 1, to: 4 };
        let split = DirectoryChange::AddShard { group: 3, nodes: vec![4], from: 2 };
        for (change, gib) in [(move_replica, 11), (split, 22)] {
            let shortage = fit_with_logs(&directory, &change, &[(4, gib - 1)], GIB).unwrap_err();
            assert_eq!(shortage.required_bytes, gib * GIB);
            assert_eq!(fit_with_logs(&directory, &change, &[(4, gib)], GIB), Ok(change.clone()));
        }
        let shortage = fit_with_logs(&directory, &REMOVAL, &[(3, 0), (4, 9), (5, 21)], GIB).unwrap_err();
        assert_eq!((shortage.node, shortage.required_bytes), (5, 22 * GIB));
    }

    #[test]
    fn named_target_without_space_is_rejected() {
        let directory = sample_directory();
        let move_replica = DirectoryChange::Move { group: 1, from: 1, to: 4 };
        let split = DirectoryChange::AddShard { group: 3, nodes: vec![4], from: 2 };
        for (change, node, gib, shards) in [(&move_replica, 4, 10, vec![1]), (&split, 4, 21, vec![2])] {
            let shortage =
                DiskShortage { node, shards, free_bytes: (gib - 1) * GIB, required_bytes: gib * GIB };
            assert_eq!(fit(&directory, change, &[(node, gib - 1)]), Err(shortage));
            assert_eq!(fit(&directory, change, &[(node, gib)]), Ok(change.clone()));
            assert_eq!(fit(&directory, change, &[]), Ok(change.clone()), "the target has no measurement");
        }
        let message =
            fit(&directory, &move_replica, &[(4, 1)]).unwrap_err().to_error(&move_replica).to_string();
        assert!(
            message.starts_with("node 4 has 1024 MiB of free disk space, but needs 10240 MiB"),
            "{message}"
        );
    }

    #[test]
    fn move_in_progress_takes_space_and_can_be_retried_or_undone() {
        let mut directory = sample_directory();
        let first = DirectoryChange::Move { group: 1, from: 1, to: 4 };
        directory.apply_change(first.clone()).unwrap();
        let second = DirectoryChange::Move { group: 2, from: 1, to: 4 };
        assert_eq!(fit(&directory, &second, &[(4, 19)]).unwrap_err().required_bytes, 20 * GIB);
        for change in [first, DirectoryChange::Move { group: 1, from: 4, to: 1 }] {
            assert_eq!(fit(&directory, &change, &[(4, 0)]), Ok(change.clone()));
        }
    }

    /// Returns the nodes that take the replicas of shards 1 and 2 from node 3.
    fn removal_targets(before: &Directory, free_gib_by_node: &[(u64, u64)]) -> Vec<u64> {
        let (fitted, mut after) = (fit(before, &REMOVAL, free_gib_by_node).unwrap(), before.clone());
        after.apply_change(DirectoryChange::decode(&fitted.encode()).unwrap()).unwrap();
        assert!(after.departing_nodes.contains(&3));
        after.shards.iter().map(|shard| *shard.desired_voters.last().unwrap()).collect()
    }

    #[test]
    fn removal_prefers_nodes_with_space() {
        let directory = sample_directory();
        assert_eq!(fit(&directory, &REMOVAL, &[(4, 21), (5, 21)]), Ok(REMOVAL));
        assert_eq!(removal_targets(&directory, &[(3, 0), (4, 20), (5, 35)]), [5, 5]);
        assert_eq!(removal_targets(&directory, &[(3, 0), (4, 10), (5, 34)]), [4, 5]);
        assert_eq!(removal_targets(&directory, &[(3, 0), (4, 9), (5, 34)]), [5, 5]);
        let shortage = fit(&directory, &REMOVAL, &[(3, 0), (4, 9), (5, 19)]).unwrap_err();
        assert_eq!((shortage.node, shortage.required_bytes), (5, 20 * GIB), "only node 5 can take a copy");
    }

    #[test]
    fn lost_node_is_removed_or_replaced_although_all_disks_are_full() {
        let directory = sample_directory();
        assert_eq!(removal_targets(&directory, &[(4, 0), (5, 0)]), [4, 5]);
        let replace = DirectoryChange::Replace { lost: 3, node: 6, entry: node_entry(6) };
        assert_eq!(fit(&directory, &replace, &[(6, 0)]), Ok(replace.clone()));
    }

    #[test]
    fn removal_crowds_no_zone() {
        let disks = [(4, 20), (5, 90)];
        let mut zoned = sample_directory();
        for (node, zone) in (1..).zip(["a", "b", "c", "c", "a"]) {
            let change = BalancerChange::Zone { node, zone: Some(zone.to_owned()) };
            zoned.apply_change(DirectoryChange::Balancer(change)).unwrap();
        }
        assert_eq!(removal_targets(&zoned, &disks), [4, 4]);
    }
}
