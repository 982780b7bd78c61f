//! Destroys any subset of disks, archive files and backups under load, during splits, day-ends and open claims, and
//! recovers as `fen cluster recover` does. The node that recovers may lose power, and the lost disks may turn up again.
//!
//! **Guarantees.** No record is lost that a surviving node had applied, that a shard with a quorum had, or that is older
//! than the plan's time for its shard. The recovery does what the plan said, the books balance, and the lost nodes stop.
//! A recovery is rejected only if files were destroyed too, or the end of a split.

use super::{ShardRecords, check_recovered_is_prefix, read_live_records};
use crate::clients::SimClient;
use crate::clients::lender::Lender;
use crate::sim_cluster::SimCluster;
use crate::sites::{CLOCK_TOLERANCE_MS, FAILOVER_TIMEOUT, NODES_PER_SITE, TwoSiteRun};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::backup;
use fen_cluster::backup::recovery::{RecoveryReport, RecoveryRequest, RecoveryState};
use fen_cluster::clock::ProposalClock as _;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::Request;

use super::topology::TopologyChange;

/// How often the shards' records are sampled before the loss.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(400);

/// A split takes less than this, including the interval of the log archive.
const SPLIT_ARCHIVED_AFTER: Duration = Duration::from_secs(3);

/// What was lost, and what there was before.
struct Loss {
    nodes: BTreeSet<u64>,
    has_damaged_files: bool,
    /// The shards that were added too recently for the archive to have their splits, and whether each has lost all replicas.
    recent_splits: Vec<(u32, bool)>,
    samples: Vec<Sample>,
}

/// A time in nanoseconds, and the records that existed by then.
type Sample = (u64, ShardRecords);

impl TwoSiteRun {
    pub(super) async fn lose_and_recover(
        &mut self,
        directory: &Path,
        mut clients: Vec<JoinHandle<()>>,
    ) -> Result<(), String> {
        let lender = SimClient::new(self.seed, 101, self.client_context.clone());
        clients.push(tokio::spawn(Lender::new(lender).run(u64::MAX)));
        let has_backup = self.prepare_for_loss(directory).await?;
        let (mut samples, pause) = (Vec::new(), self.rng.random_duration(100, 3_000));
        self.supervise_and_sample(pause, &mut samples).await;
        let mut has_damaged_files = !has_backup;
        if has_backup && self.rng.chance(300_000) {
            has_damaged_files = self.damage_archive() | self.damage_backups(directory);
            self.check_restorable_time(directory).await?;
        }
        let mut loss = self.lose_disks(samples).await?;
        loss.has_damaged_files = has_damaged_files | self.damage_archive() | self.damage_backups(directory);
        self.supervise_for(Duration::from_secs(1)).await;
        let surviving_records = read_live_records(&self.sites[0]).await;
        let Some(report) = self.plan_and_recover(directory, &loss).await? else { return Ok(()) };
        self.wait_for_recovered_topology().await?;
        if self.rng.chance(300_000) {
            self.check_lost_nodes_stop(&loss.nodes).await?;
        }
        let (now, now_ms) = (self.sites[0].hosts[0].clock.now(), self.now_ms());
        let complete_until =
            report.groups.iter().filter(|group| group.group > 0).map(|group| group.complete_until).min();
        self.recovery_point_ms = complete_until.map_or(u64::MAX, |until| {
            now_ms.saturating_sub(now.saturating_sub(until) / 1_000_000 + CLOCK_TOLERANCE_MS)
        });
        self.wait_until_clients_are_served(Instant::now()).await?;
        // The two-site checks examine the second site.
        let (limits, trace) = (self.sites[0].node_resource_limits.clone(), self.trace.clone());
        let mut absent = SimCluster::build(0, NODES_PER_SITE as u64, 1, limits, trace);
        absent.is_site_lost = true;
        self.sites.insert(0, absent);
        self.check_recovered_site(&clients).await?;
        self.check_records(&report, &loss, surviving_records).await
    }

    /// Grows the cluster, splits shards and takes backups. Returns whether it has taken one.
    async fn prepare_for_loss(&mut self, directory: &Path) -> Result<bool, String> {
        let mut has_backup = false;
        for _node in 0..[0, 0, 2, 3][self.rng.random_index(4)] {
            self.change_topology(TopologyChange::Rebalance).await?;
        }
        for _step in 0..self.rng.between(1, 3) {
            let pause = self.rng.random_duration(100, 1_500);
            self.supervise_for(pause).await;
            if self.rng.chance(700_000) {
                self.take_reported_backup(directory).await;
                has_backup = true;
            } else {
                self.change_topology(TopologyChange::Split).await?;
            }
        }
        Ok(has_backup)
    }

    async fn supervise_and_sample(&mut self, duration: Duration, samples: &mut Vec<Sample>) {
        let end = Instant::now() + duration;
        while Instant::now() < end && !self.trace.has_failed() {
            let records = read_live_records(&self.sites[0]).await;
            samples.push((self.sites[0].hosts[0].clock.now(), records));
            self.supervise_for(SAMPLE_INTERVAL.min(end.saturating_duration_since(Instant::now()))).await;
        }
    }

    /// Takes a backup, and tells the nodes of it.
    async fn take_reported_backup(&mut self, directory: &Path) {
        let backups = directory.join("backup");
        loop {
            let at_ms = self.sites[0].hosts[0].clock.now() / 1_000_000;
            if let Some(endpoint) = self.client_context.random_endpoint(&mut self.rng)
                && let Ok(outcome) =
                    backup::take_and_verify_backup(&endpoint.gateway, &backups, true, &|_| {}).await
            {
                for (node, _) in self.sites[0].hosts.iter().filter_map(|host| host.running_node.as_ref()) {
                    let _ignored =
                        Cluster::note_backup(node.gateway(), Request::new(outcome.report(&backups, at_ms)))
                            .await;
                }
                return;
            }
            self.run_supervision_round().await;
        }
    }

    /// Loses some nodes for good, at least one shard's majority. The survivors come first afterwards.
    async fn lose_disks(&mut self, mut samples: Vec<Sample>) -> Result<Loss, String> {
        if self.rng.chance(250_000) {
            self.change_topology(TopologyChange::Split).await?;
            let pause = self.rng.random_duration(0, 1_000);
            self.supervise_and_sample(pause, &mut samples).await;
        }
        let directory = self.cluster_directory_views(0).next().ok_or("no node is running")?;
        let shard = &directory.shards[self.rng.random_index(directory.shards.len())];
        let mut nodes: BTreeSet<u64> = shard.desired_voters.iter().copied().take(2).collect();
        for node in directory.nodes.keys() {
            if nodes.len() + 1 < directory.nodes.len() && self.rng.chance(200_000) {
                nodes.insert(*node);
            }
        }
        let is_wholly_lost = |group| {
            let entry = directory.all_shard_entries().find(|shard| shard.group == group);
            entry.is_some_and(|shard| shard.desired_voters.iter().all(|node| nodes.contains(node)))
        };
        let recent = self.split_times.iter().filter(|(_, at)| at.elapsed() < SPLIT_ARCHIVED_AFTER);
        let recent_splits = recent.map(|(group, _)| (*group, is_wholly_lost(*group))).collect();
        self.sites[0].hosts.sort_by_key(|host| nodes.contains(&host.node_id));
        self.update_client_endpoints();
        let is_lagging = self.rng.chance(600_000);
        if is_lagging {
            self.sites[0].stop(0, true).await;
            self.update_client_endpoints();
            let lag = self.rng.random_duration(0, 2_000);
            self.supervise_and_sample(lag, &mut samples).await;
            if self.rng.chance(500_000) && directory.split_in_progress.is_none() {
                self.deposit_then_pay_other_shard(shard.group).await?;
            }
        }
        self.trace.record_fault("DisksLost", &format!("nodes {nodes:?} of {}", directory.nodes.len()));
        for index in self.sites[0].hosts.len() - nodes.len()..self.sites[0].hosts.len() {
            self.sites[0].stop(index, true).await;
            self.sites[0].hosts[index].abandon_reason = Some("its disk is lost".to_owned());
        }
        self.sites[0].start(0).await;
        self.update_client_endpoints();
        Ok(Loss { nodes, has_damaged_files: false, recent_splits, samples })
    }

    /// Returns the report of the recovery, or `None` if it is rightly rejected.
    async fn plan_and_recover(
        &mut self,
        directory: &Path,
        loss: &Loss,
    ) -> Result<Option<RecoveryReport>, String> {
        let has_backups = std::fs::read_dir(directory.join("backup"))
            .into_iter()
            .flatten()
            .flatten()
            .any(|entry| entry.path().is_file());
        let backups = has_backups.then(|| directory.join("backup"));
        let request = RecoveryRequest { id: 1, backups, ..RecoveryRequest::default() };
        let plan = match self.send_recovery_request(&request, None).await? {
            Ok(plan) => plan,
            Err(reason) => {
                let is_split = loss.recent_splits.iter().any(|(group, is_wholly_lost)| {
                    reason.contains("the end of a split")
                        || *is_wholly_lost && reason.contains(&format!("nothing of shard {group} "))
                });
                let is_damage = loss.has_damaged_files
                    && ["nothing of shard", "reaches back", "the end of a split"]
                        .iter()
                        .any(|cause| reason.contains(cause));
                self.trace.log(&format!("the recovery is rejected: {reason}"));
                self.trace.record_coverage(if is_split {
                    "recovery rejected: end of a split lost"
                } else {
                    "recovery rejected: files lost"
                });
                return if is_split || is_damage {
                    Ok(None)
                } else {
                    Err(format!("the recovery is rejected: {reason}"))
                };
            }
        };
        if plan.lost_nodes != loss.nodes || plan.is_carried_out {
            return Err(format!("the plan gives up nodes {:?}", plan.lost_nodes));
        }
        let request =
            RecoveryRequest { id: 2, lost_nodes: loss.nodes.clone(), is_confirmed: true, ..request };
        if plan.groups.is_empty() {
            // The shard had moved on.
            self.trace.record_coverage("nothing to recover");
            return Ok(None);
        }
        let crash_after = self.rng.chance(400_000).then(|| self.rng.random_duration(0, 3_000));
        let report = self.send_recovery_request(&request, crash_after).await?;
        let report = report
            .map_err(|reason| format!("the plan was accepted, but the recovery is rejected: {reason}"))?;
        let outline = |report: &RecoveryReport| {
            report.groups.iter().map(|group| (group.group, group.complete_until)).collect::<Vec<_>>()
        };
        if outline(&report) != outline(&plan) || !report.is_carried_out {
            return Err(format!("the plan was {:?}, but the recovery is {:?}", plan.groups, report.groups));
        }
        let is_directory_lost = report.groups[0].group == 0;
        self.trace.record_coverage(match (is_directory_lost, report.groups.len()) {
            (true, 1) => "directory recovered",
            (true, _) => "directory and shards recovered",
            (false, 1) => "one shard recovered",
            (false, _) => "several shards recovered",
        });
        for transfer in report.transfers.iter().flatten() {
            self.trace.record_coverage(if transfer.suspense.is_some() {
                "transfer put in suspense"
            } else {
                "transfer reconciled"
            });
        }
        Ok(Some(report))
    }

    /// Repeats a request on the first survivor until it has a result, and restarts that node when it asks for it.
    async fn send_recovery_request(
        &mut self,
        request: &RecoveryRequest,
        mut crash_after: Option<Duration>,
    ) -> Result<Result<RecoveryReport, String>, String> {
        let (started, mut step) = (Instant::now(), String::new());
        while started.elapsed() < FAILOVER_TIMEOUT {
            let mut is_restart_requested = false;
            if let Some((node, _)) = &self.sites[0].hosts[0].running_node {
                match node.context().recover(request.clone()) {
                    RecoveryState::Finished(report) => return Ok(Ok(report)),
                    RecoveryState::Failed(reason) => return Ok(Err(reason)),
                    RecoveryState::Running(current) => step = current,
                }
                is_restart_requested =
                    tokio::time::timeout(Duration::ZERO, node.wait_for_restart_request()).await.is_ok();
            }
            let crashes = crash_after.take_if(|after| started.elapsed() >= *after).is_some();
            if crashes {
                self.trace.record_fault("PowerDuringRecovery", &step);
            }
            if crashes || is_restart_requested {
                self.sites[0].stop(0, crashes).await;
            }
            self.sites[0].start(0).await;
            self.update_client_endpoints();
            self.run_supervision_round().await;
        }
        Err(format!("the recovery does not finish: {step}"))
    }

    async fn wait_for_recovered_topology(&mut self) -> Result<(), String> {
        // The recovery may have aborted the last split, or lost its request.
        self.last_added_shard = 0;
        self.wait_for_topology_changes().await?;
        let request = wire::RebalanceRequest { action: wire::RebalanceAction::Pause.into() };
        self.retry_until_accepted(0, async |gateway| {
            Cluster::rebalance(gateway, Request::new(request)).await.map(drop)
        })
        .await?;
        self.wait_for_topology_changes().await
    }

    /// Starts the lost nodes together, on their old disks.
    async fn check_lost_nodes_stop(&mut self, lost: &BTreeSet<u64>) -> Result<(), String> {
        self.trace.record_coverage("lost disks turned up again");
        let site = &mut self.sites[0];
        let indexes = site.hosts.len() - lost.len()..site.hosts.len();
        for index in indexes.clone() {
            site.hosts[index].abandon_reason = None;
            site.start(index).await;
        }
        for index in indexes {
            if let Some((node, _)) = &site.hosts[index].running_node
                && tokio::time::timeout(Duration::from_secs(6), node.wait_until_failed()).await.is_err()
            {
                return Err(format!("node {} runs, although it was given up", site.hosts[index].node_id));
            }
            site.stop(index, true).await;
            site.hosts[index].abandon_reason = Some("it was given up".to_owned());
        }
        Ok(())
    }

    async fn check_records(
        &self,
        report: &RecoveryReport,
        loss: &Loss,
        mut surviving: ShardRecords,
    ) -> Result<(), String> {
        let books = read_live_records(&self.sites[1]).await;
        let directory = self.cluster_directory_views(1).next().ok_or("no node is running")?;
        // The new shard of an aborted split is gone.
        surviving.retain(|group, _| directory.shards.iter().any(|shard| shard.group == *group));
        check_recovered_is_prefix(&surviving, &books)?;
        for group in report.groups.iter().filter(|group| group.group > 0) {
            let is_early = |(time, _): &&Sample| time + CLOCK_TOLERANCE_MS * 1_000_000 < group.complete_until;
            let early =
                loss.samples.iter().rfind(is_early).and_then(|(_, records)| records.get(&group.group));
            check_recovered_is_prefix(
                &ShardRecords::from([(group.group, early.cloned().unwrap_or_default())]),
                &books,
            )?;
        }
        let is_posted = |shard: u32, id: u128| {
            books.get(&shard).is_some_and(|records| records.iter().any(|record| record.id.get() == id))
        };
        match report
            .transfers
            .iter()
            .flatten()
            .find(|transfer| transfer.kind == "payment" && !is_posted(transfer.shard, transfer.id))
        {
            Some(transfer) => Err(format!("{transfer:?} is reported as repeated, but has no record")),
            None => Ok(()),
        }
    }
}
