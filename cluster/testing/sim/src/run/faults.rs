//! Injects the faults of a run's plan into nodes, disks, clocks and the network.

use super::{FaultToHeal, SimRun};
use crate::disk::SilentWriteFault;
use crate::plan::PlannedFault;
use fen_cluster::Node;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_store::disk::{Disk, DiskCallKind, InjectedFault, InjectedFaultEffect};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A bootstrapped cluster has written more than this to its log.
const BOOTSTRAPPED_LOG_BYTES_MIN: u64 = 32 << 10;

impl SimRun {
    /// Injects one fault.
    pub(super) async fn inject_fault(&mut self, fault: PlannedFault) {
        if let PlannedFault::SilentCorruption { node, .. } | PlannedFault::BitRot { node, .. } = fault
            && !self.wait_until_disk_can_be_corrupted(node).await
        {
            return self.trace.record_coverage("corruption fault skipped");
        }
        let description = format!("{fault:?}");
        let kind = description
            .trim_start_matches("Membership(")
            .split([' ', ')'])
            .next()
            .unwrap_or_default()
            .to_owned();
        if self.fault_has_target(fault) {
            self.trace.record_fault(&kind, &description);
        } else {
            self.trace.log(&format!("{description} has no target"));
        }
        match fault {
            PlannedFault::Kill { node, down_ms } => {
                self.stop(node, false, Duration::from_millis(down_ms)).await;
            }
            PlannedFault::PowerLoss { node, after_calls: None, down_ms } => {
                self.stop(node, true, Duration::from_millis(down_ms)).await;
            }
            PlannedFault::PowerLoss { node, after_calls: Some(calls), .. } => {
                if let Some((_, node_lifetime)) = &self.sim_cluster.hosts[node].running_node {
                    node_lifetime.lose_power_after(calls);
                }
            }
            PlannedFault::ClusterPowerLoss { down_ms } => {
                for node in 0..self.sim_cluster.hosts.len() {
                    let downtime = self.rng.random_duration(0, down_ms);
                    self.stop(node, true, downtime).await;
                }
            }
            PlannedFault::Partition { sides, duration_ms } => {
                self.block_links(links_between(sides, self.sim_cluster.hosts.len()), duration_ms);
            }
            PlannedFault::OneWay { from, to, duration_ms } => {
                self.block_links(vec![(from as u64 + 1, to as u64 + 1)], duration_ms);
            }
            PlannedFault::DirectoryCutOff { random, duration_ms } => {
                let links = self.link_from_directory_leader(random).into_iter().collect();
                self.block_links(links, duration_ms);
            }
            PlannedFault::LateResponses { random } => self.delay_responses_across_election(random).await,
            PlannedFault::DegradedNetwork { conditions, duration_ms } => {
                self.sim_cluster.network.set_conditions(conditions);
                self.schedule_fault_end(duration_ms, FaultToHeal::DegradedNetwork);
            }
            PlannedFault::Slow { node, delay_ms_max, duration_ms } => {
                self.sim_cluster.hosts[node].job_latency.set_delay_ms_max(delay_ms_max);
                self.schedule_fault_end(duration_ms, FaultToHeal::SlowNode(node));
            }
            PlannedFault::SlowDisk { node, delay_ms_max, duration_ms } => {
                self.sim_cluster.hosts[node].job_latency.set_disk_delay_ms_max(delay_ms_max);
                self.schedule_fault_end(duration_ms, FaultToHeal::SlowDisk(node));
            }
            PlannedFault::ClockSkew { node, skew_ms } => {
                self.sim_cluster.hosts[node].clock.set_skew_ms(skew_ms);
            }
            PlannedFault::TransferLeadership { shard, to } => {
                self.transfer_leadership(shard, to as u64 + 1).await;
            }
            PlannedFault::StateSnapshot { node } => self.trigger_snapshots(node).await,
            PlannedFault::DiskFull { node, duration_ms } => {
                let disk = &self.sim_cluster.hosts[node].disk;
                disk.set_capacity(Some(disk.used_bytes()));
                self.schedule_fault_end(duration_ms, FaultToHeal::DiskFull(node));
            }
            PlannedFault::DiskError { node, after_calls, torn } => {
                let effect =
                    if torn { InjectedFaultEffect::TornWrite(self.seed) } else { InjectedFaultEffect::Fail };
                let call_kind = Some(if torn { DiskCallKind::Write } else { DiskCallKind::Sync });
                self.sim_cluster.hosts[node].disk.inject_fault(InjectedFault {
                    call_kind,
                    calls_before_fault: after_calls,
                    effect,
                });
            }
            PlannedFault::SilentCorruption { node, after_writes, mode } => {
                self.inject_silent_corruption(node, after_writes, mode).await;
            }
            PlannedFault::BitRot { node, bits } => self.inject_bit_rot(node, bits).await,
            PlannedFault::LongOutage { node, down_ms } => {
                self.stop(node, false, Duration::from_millis(down_ms)).await;
                self.schedule_fault_end(down_ms.saturating_sub(200), FaultToHeal::LongNodeOutage(node));
            }
            PlannedFault::DiskImage { node } => self.make_disk_image(node),
            PlannedFault::RestoreDiskImage { node } => self.restore_disk_image(node).await,
            PlannedFault::Membership(change) => self.change_membership(change).await,
            PlannedFault::Backups { count } => self.back_up(count),
        }
    }

    /// Returns whether the fault has a target.
    fn fault_has_target(&self, fault: PlannedFault) -> bool {
        let is_running = |node: usize| self.sim_cluster.hosts[node].running_node.is_some();
        match fault {
            PlannedFault::Kill { node, .. }
            | PlannedFault::PowerLoss { node, .. }
            | PlannedFault::Slow { node, .. }
            | PlannedFault::SlowDisk { node, .. }
            | PlannedFault::ClockSkew { node, .. }
            | PlannedFault::StateSnapshot { node }
            | PlannedFault::DiskFull { node, .. }
            | PlannedFault::DiskError { node, .. }
            | PlannedFault::SilentCorruption { node, .. }
            | PlannedFault::BitRot { node, .. }
            | PlannedFault::LongOutage { node, .. }
            | PlannedFault::DiskImage { node } => is_running(node),
            PlannedFault::RestoreDiskImage { node } => {
                self.sim_cluster.hosts[node].saved_disk_image.is_some()
            }
            PlannedFault::Partition { sides, .. } => {
                !links_between(sides, self.sim_cluster.hosts.len()).is_empty()
            }
            PlannedFault::OneWay { from, to, .. } => from != to,
            PlannedFault::DirectoryCutOff { random, .. } => self.link_from_directory_leader(random).is_some(),
            PlannedFault::LateResponses { random } => self.account_and_leader(random).is_some(),
            PlannedFault::ClusterPowerLoss { .. }
            | PlannedFault::DegradedNetwork { .. }
            | PlannedFault::TransferLeadership { .. }
            | PlannedFault::Backups { .. }
            | PlannedFault::Membership(_) => true,
        }
    }

    /// Returns the link from the cluster directory's leader to another node, as node ids.
    fn link_from_directory_leader(&self, random: usize) -> Option<(u64, u64)> {
        let running = self
            .sim_cluster
            .hosts
            .iter()
            .filter_map(|host| Some((host.node_id, host.running_node.as_ref()?)));
        let is_leader = |node: &Node| {
            node.context().shard_router.directory_group().is_some_and(|group| group.status().is_leader)
        };
        let (leaders, others): (Vec<_>, Vec<_>) = running.partition(|(_, (node, _))| is_leader(node));
        let (leader, _) = leaders.first()?;
        let (other, _) = others.get(random.checked_rem(others.len())?)?;
        Some((*leader, *other))
    }

    fn block_links(&mut self, links: Vec<(u64, u64)>, duration_ms: u64) {
        self.sim_cluster.network.block_routes(&links);
        self.schedule_fault_end(duration_ms, FaultToHeal::Partition(links));
    }

    /// Injects silent corruption into the one disk that is allowed to have it.
    async fn inject_silent_corruption(&mut self, node: usize, writes: u64, mode: SilentWriteFault) {
        self.sim_cluster.hosts[node].is_disk_corrupted = true;
        if let Some((_, node_lifetime)) = &self.sim_cluster.hosts[node].running_node {
            node_lifetime.inject_silent_write_fault(writes, mode);
        }
        self.trigger_snapshots(node).await;
    }

    /// Cuts the power and flips some bits in the ledger files while the node is down.
    async fn inject_bit_rot(&mut self, node: usize, bits: u64) {
        self.sim_cluster.hosts[node].is_disk_corrupted = true;
        self.stop(node, true, Duration::from_millis(500)).await;
        let disk = self.sim_cluster.hosts[node].disk.clone();
        let ledger_files = list_non_empty_files(&disk, "shards");
        for _bit in 0..bits {
            let Some((path, size)) = ledger_files.get(self.rng.random_index(ledger_files.len())) else {
                break;
            };
            let (offset, bit) = (self.rng.below(*size), u8::try_from(self.rng.below(8)).unwrap_or(0));
            if disk.flip_bit(path, offset, bit) {
                self.trace.record_coverage("bit flipped in the ledger's files");
            }
        }
        // Avoid the last write, which a crash may have torn.
        let log = list_non_empty_files(&disk, "log");
        if self.rng.chance(200_000)
            && let Some((path, size)) = log.iter().min()
            && disk.flip_bit(path, self.rng.below(BOOTSTRAPPED_LOG_BYTES_MIN.min(*size)), 0)
        {
            self.trace.record_coverage("bit flipped in the log");
        }
    }

    async fn transfer_leadership(&self, shard: u32, to: u64) {
        for host in &self.sim_cluster.hosts {
            let Some((node, _)) = &host.running_node else { continue };
            let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) else { continue };
            let status = proposer.group().status();
            if status.is_leader && status.voters.contains(&NodeId(to)) {
                let result = proposer.group().transfer_leadership(NodeId(to)).await;
                self.trace.record_coverage(if result.is_ok() {
                    "leadership transferred"
                } else {
                    "leadership transfer rejected"
                });
                return;
            }
        }
    }

    pub(super) async fn trigger_snapshots(&self, node: usize) {
        let Some((node, _)) = &self.sim_cluster.hosts[node].running_node else { return };
        for shard in 1..=self.sim_cluster.highest_shard_number {
            if let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) {
                let result = proposer.group().trigger_snapshot().await;
                self.trace.record_coverage(if result.is_ok() {
                    "snapshot requested"
                } else {
                    "snapshot request rejected"
                });
            }
        }
    }
}

/// Returns the links between the two sides in both directions, as node ids.
fn links_between(sides: u64, nodes: usize) -> Vec<(u64, u64)> {
    let nodes = nodes as u64;
    let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    links
        .filter(|(from, to)| (sides >> from ^ sides >> to) & 1 == 1)
        .map(|(from, to)| (from + 1, to + 1))
        .collect()
}

/// Returns the non-empty files in a directory, recursively.
fn list_non_empty_files(disk: &dyn Disk, directory: &str) -> Vec<(PathBuf, u64)> {
    let mut files = Vec::new();
    let mut directories = vec![PathBuf::from(directory)];
    while let Some(directory) = directories.pop() {
        for name in disk.list(&directory).unwrap_or_default() {
            let path = directory.join(name);
            match disk.open(Path::new(&path)).and_then(|file| file.size()) {
                Ok(size) if size > 0 => files.push((path, size)),
                Ok(_empty) => {}
                Err(_directory) => directories.push(path),
            }
        }
    }
    files
}
