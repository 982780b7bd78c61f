//! What goes wrong in a run, as its plan says: nodes, disks, clocks and the network between them.

use super::{FaultEnd, SimRun};
use crate::disk::Astray;
use crate::plan::PlannedFault;
use fen_cluster::Node;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_store::disk::{Call, Disk, DiskFault as DiskTrouble, Effect};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A cluster that is founded has written more to its log than this.
const LOG_BEGINNING_BYTES: u64 = 32 << 10;

impl SimRun {
    /// Lets one thing go wrong.
    pub(super) async fn strike(&mut self, trouble: PlannedFault) {
        let words = format!("{trouble:?}");
        let kind =
            words.trim_start_matches("Members(").split([' ', ')']).next().unwrap_or_default().to_owned();
        if self.can_strike(trouble) {
            self.story.fault(&kind, &words);
        } else {
            self.story.line(&format!("{words} strikes nobody"));
        }
        match trouble {
            PlannedFault::Kill { node, down_ms } => {
                self.stop(node, false, Duration::from_millis(down_ms)).await;
            }
            PlannedFault::Power { node, after_calls: None, down_ms } => {
                self.stop(node, true, Duration::from_millis(down_ms)).await;
            }
            PlannedFault::Power { node, after_calls: Some(calls), .. } => {
                if let Some((_, life)) = &self.sim_cluster.places[node].running {
                    life.power_goes_after(calls);
                }
            }
            PlannedFault::PowerEverywhere { down_ms } => {
                for node in 0..self.sim_cluster.places.len() {
                    let down = self.dice.pause(0, down_ms);
                    self.stop(node, true, down).await;
                }
            }
            PlannedFault::Partition { sides, lasts_ms } => {
                self.block(between(sides, self.sim_cluster.places.len()), lasts_ms);
            }
            PlannedFault::OneWay { from, to, lasts_ms } => {
                self.block(vec![(from as u64 + 1, to as u64 + 1)], lasts_ms);
            }
            PlannedFault::Unheard { drawn, lasts_ms } => {
                let ways = self.way_from_directory(drawn).into_iter().collect();
                self.block(ways, lasts_ms);
            }
            PlannedFault::Storm { weather, lasts_ms } => {
                self.sim_cluster.network.set_weather(weather);
                self.ends_in(lasts_ms, FaultEnd::Storm);
            }
            PlannedFault::Slow { node, slowest_ms, lasts_ms } => {
                self.sim_cluster.places[node].pace.set_slowest_ms(slowest_ms);
                self.ends_in(lasts_ms, FaultEnd::Slow(node));
            }
            PlannedFault::SlowDisk { node, slowest_ms, lasts_ms } => {
                self.sim_cluster.places[node].pace.set_slowest_disk_ms(slowest_ms);
                self.ends_in(lasts_ms, FaultEnd::SlowDisk(node));
            }
            PlannedFault::Clock { node, skew_ms } => self.sim_cluster.places[node].clock.set_skew_ms(skew_ms),
            PlannedFault::HandOver { shard, to } => self.hand_over(shard, to as u64 + 1).await,
            PlannedFault::StateSnapshot { node } => self.make_state_snapshots(node).await,
            PlannedFault::Full { node, lasts_ms } => {
                let disk = &self.sim_cluster.places[node].disk;
                disk.set_capacity(Some(disk.used_bytes()));
                self.ends_in(lasts_ms, FaultEnd::Full(node));
            }
            PlannedFault::Fault { node, after_calls, torn } => {
                let effect = if torn { Effect::Tear(self.seed) } else { Effect::Fail };
                let call = Some(if torn { Call::Write } else { Call::Sync });
                self.sim_cluster.places[node].disk.fail(DiskTrouble { call, after: after_calls, effect });
            }
            PlannedFault::Lie { node, after_writes, how } => self.lie(node, after_writes, how).await,
            PlannedFault::Rot { node, bits } => self.rot(node, bits).await,
            PlannedFault::Oversleep { node, down_ms } => {
                self.stop(node, false, Duration::from_millis(down_ms)).await;
                self.ends_in(down_ms.saturating_sub(200), FaultEnd::Oversleep(node));
            }
            PlannedFault::DiskImage { node } => self.make_disk_image(node),
            PlannedFault::OldDisk { node } => self.restore_disk_image(node).await,
            PlannedFault::Members(change) => self.change(change).await,
            PlannedFault::Backups { count } => self.back_up(count),
        }
    }

    /// Whether there is anybody whom it strikes.
    fn can_strike(&self, trouble: PlannedFault) -> bool {
        let runs = |node: usize| self.sim_cluster.places[node].running.is_some();
        match trouble {
            PlannedFault::Kill { node, .. }
            | PlannedFault::Power { node, .. }
            | PlannedFault::Slow { node, .. }
            | PlannedFault::SlowDisk { node, .. }
            | PlannedFault::Clock { node, .. }
            | PlannedFault::StateSnapshot { node }
            | PlannedFault::Full { node, .. }
            | PlannedFault::Fault { node, .. }
            | PlannedFault::Lie { node, .. }
            | PlannedFault::Rot { node, .. }
            | PlannedFault::Oversleep { node, .. }
            | PlannedFault::DiskImage { node } => runs(node),
            PlannedFault::OldDisk { node } => self.sim_cluster.places[node].image.is_some(),
            PlannedFault::Partition { sides, .. } => {
                !between(sides, self.sim_cluster.places.len()).is_empty()
            }
            PlannedFault::OneWay { from, to, .. } => from != to,
            PlannedFault::Unheard { drawn, .. } => self.way_from_directory(drawn).is_some(),
            PlannedFault::PowerEverywhere { .. }
            | PlannedFault::Storm { .. }
            | PlannedFault::HandOver { .. }
            | PlannedFault::Backups { .. }
            | PlannedFault::Members(_) => true,
        }
    }

    /// The way from the directory's leader to one of the others, by the nodes' ids.
    fn way_from_directory(&self, drawn: usize) -> Option<(u64, u64)> {
        let running =
            self.sim_cluster.places.iter().filter_map(|place| Some((place.id, place.running.as_ref()?)));
        let leads =
            |node: &Node| node.office().router.directory_group().is_some_and(|group| group.status().leads);
        let (leading, others): (Vec<_>, Vec<_>) = running.partition(|(_, (node, _))| leads(node));
        let (leader, _) = leading.first()?;
        let (other, _) = others.get(drawn.checked_rem(others.len())?)?;
        Some((*leader, *other))
    }

    fn block(&mut self, ways: Vec<(u64, u64)>, lasts_ms: u64) {
        self.sim_cluster.network.block(&ways);
        self.ends_in(lasts_ms, FaultEnd::Partition(ways));
    }

    /// The one disk that may lie does.
    async fn lie(&mut self, node: usize, writes: u64, how: Astray) {
        self.sim_cluster.places[node].disk_lied = true;
        if let Some((_, life)) = &self.sim_cluster.places[node].running {
            life.lead_astray(writes, how);
        }
        self.make_state_snapshots(node).await;
    }

    /// The power goes, and some bits of the books rot meanwhile.
    async fn rot(&mut self, node: usize, bits: u64) {
        self.sim_cluster.places[node].disk_lied = true;
        self.stop(node, true, Duration::from_millis(500)).await;
        let disk = self.sim_cluster.places[node].disk.clone();
        let books = files_in(&disk, "shards");
        for _bit in 0..bits {
            let Some((path, size)) = books.get(self.dice.index(books.len())) else { break };
            let (offset, bit) = (self.dice.below(*size), u8::try_from(self.dice.below(8)).unwrap_or(0));
            if disk.flip(path, offset, bit) {
                self.story.mark("a bit of the books rotted");
            }
        }
        // Not in what was written last, which a crash may have cut short.
        let log = files_in(&disk, "log");
        if self.dice.happens(200_000)
            && let Some((path, size)) = log.iter().min()
            && disk.flip(path, self.dice.below(LOG_BEGINNING_BYTES.min(*size)), 0)
        {
            self.story.mark("a bit of the log rotted");
        }
    }

    async fn hand_over(&self, shard: u32, to: u64) {
        for place in &self.sim_cluster.places {
            let Some((node, _)) = &place.running else { continue };
            let Some(proposer) = node.office().router.proposer(GroupId(shard)) else { continue };
            let status = proposer.group().status();
            if status.leads && status.voters.contains(&NodeId(to)) {
                let asked = proposer.group().transfer_leadership(NodeId(to)).await;
                self.story.mark(if asked.is_ok() {
                    "leadership was handed over"
                } else {
                    "a hand-over was refused"
                });
                return;
            }
        }
    }

    pub(super) async fn make_state_snapshots(&self, node: usize) {
        let Some((node, _)) = &self.sim_cluster.places[node].running else { return };
        for shard in 1..=self.sim_cluster.shards {
            if let Some(proposer) = node.office().router.proposer(GroupId(shard)) {
                let asked = proposer.group().make_state_snapshot().await;
                self.story.mark(if asked.is_ok() {
                    "an image was asked for"
                } else {
                    "an image was refused"
                });
            }
        }
    }
}

/// The ways from one side to the other, both ways, by the nodes' ids.
fn between(sides: u64, nodes: usize) -> Vec<(u64, u64)> {
    let nodes = nodes as u64;
    let ways = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
    ways.filter(|(from, to)| (sides >> from ^ sides >> to) & 1 == 1)
        .map(|(from, to)| (from + 1, to + 1))
        .collect()
}

/// The files in a folder and below it that are not empty.
fn files_in(disk: &dyn Disk, folder: &str) -> Vec<(PathBuf, u64)> {
    let mut files = Vec::new();
    let mut folders = vec![PathBuf::from(folder)];
    while let Some(folder) = folders.pop() {
        for name in disk.list(&folder).unwrap_or_default() {
            let path = folder.join(name);
            match disk.open(Path::new(&path)).and_then(|file| file.size()) {
                Ok(size) if size > 0 => files.push((path, size)),
                Ok(_empty) => {}
                Err(_folder) => folders.push(path),
            }
        }
    }
    files
}
