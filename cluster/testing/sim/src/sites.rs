//! Two-site simulation: a standby follows the primary's log archive while faults hit both, and takes over
//! when the primary is lost.
//!
//! The archive is copied over an unreliable link: files arrive late and in a different order each time. The
//! primary then loses power permanently. **Guarantees:** every write acknowledged before the recovery point
//! that the standby reported is present, no payment is partly applied, and customers are served again within
//! a minute. After a period without faults, the recovery point is at most five seconds old. The primary then
//! comes back, in some seeds on stale copies of its disks, serves no clients, and lists what was lost with
//! it.

mod checks;
pub mod recovery;

use crate::clients::{ClientContext, ClientHistory, SimClient};
use crate::disk::load_directory;
use crate::marks;
use crate::rng::Rng;
use crate::run::{RunOutcome, accounts_by_shard};
use crate::sim_cluster::{SimCluster, SiteArchives};
use crate::trace::RunTrace;
use crate::wire::NetworkConditions;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::{Config, NodeResourceLimits, TimingConfig, backup};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::log_archive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

const SUPERVISION_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum time that customers may wait after a site is lost.
const FAILOVER_TIMEOUT: Duration = Duration::from_mins(1);
/// The maximum data loss window when a site is lost without other faults.
const DATA_LOSS_MS_MAX: u64 = 5_000;
/// The fault-free period required before that limit is checked.
const FAULT_FREE_PERIOD: Duration = Duration::from_secs(15);
/// The timing tolerance: clocks differ by a millisecond, and responses are instantaneous.
const CLOCK_TOLERANCE_MS: u64 = 10;
/// Slower timing than in other simulations, so that two sites with several groups each generate little idle
/// traffic and many seeds can run.
const SLOW_RAFT_TIMING: TimingConfig =
    TimingConfig { heartbeat_ms: 100, election_ms_min: 300, election_ms_max: 600 };
const NODES_PER_SITE: usize = 3;
const STANDBY_SITE: &str = "north";

struct TwoSiteRun {
    seed: u64,
    rng: Rng,
    trace: RunTrace,
    /// The primary site, followed by the standby once it exists.
    sites: Vec<SimCluster>,
    client_context: ClientContext,
    /// The primary's archive, and the standby's copy of it.
    primary_archive: MemoryDisk,
    standby_archive_copy: MemoryDisk,
    /// The time until which the link is down.
    link_down_until: Instant,
    /// Whether the link occasionally drops files, which then arrive with the next copy.
    link_drops_files: bool,
    /// The scheduled node restarts.
    pending_restarts: Vec<(Instant, usize, usize)>,
    /// The time at which network conditions return to normal.
    network_heals_at: Option<Instant>,
    /// The recovery point that the standby reported: writes acknowledged by then are not lost.
    recovery_point_ms: u64,
    /// The standby's most recently reported lag.
    standby_lag_ms: u64,
    /// The last shard that the operator has added, or 0.
    last_added_shard: u32,
    /// When the operator added each shard.
    split_times: Vec<(u32, Instant)>,
}

/// Returns a real directory for a run's backup and restore.
fn scratch_directory(seed: u64) -> PathBuf {
    std::env::temp_dir().join(format!("fen-sim-{}-{seed}", std::process::id()))
}

/// Collects all files under a directory, in order.
fn collect_files(disk: &MemoryDisk, directory: &Path, paths: &mut Vec<PathBuf>) {
    for name in disk.list(directory).unwrap_or_default() {
        let path = directory.join(name);
        if disk.open(&path).is_ok() {
            paths.push(path);
        } else {
            collect_files(disk, &path, paths);
        }
    }
}

fn copy_file(from: &MemoryDisk, path: &Path, to: &MemoryDisk) {
    let Ok(bytes) = log_archive::read(from, path) else { return };
    if log_archive::read(to, path).is_ok_and(|existing| existing == bytes) {
        return;
    }
    to.create_dir(path.parent().unwrap_or(Path::new(""))).expect("the copy's disk has no injected faults");
    log_archive::write_file_atomically(to, path, &bytes, 1).expect("the copy's disk has no injected faults");
}

impl TwoSiteRun {
    async fn bootstrap(seed: u64, trace: RunTrace) -> Self {
        let mut rng = Rng::new(seed, "two sites");
        let retained_entries = [1, 10, 1_000][rng.random_index(3)];
        let limits = NodeResourceLimits {
            log_cache_mb: 1,
            checkpoint_after_log_mb: 1,
            log_segment_mb: 4,
            retained_log_entries: retained_entries,
        };
        let shards = u32::try_from(rng.between(2, 4)).unwrap_or(2);
        let (primary_archive, standby_archive_copy) = (MemoryDisk::new(), MemoryDisk::new());
        let mut primary = SimCluster::build(seed, NODES_PER_SITE as u64, shards, limits, trace.clone());
        primary.log_archives =
            SiteArchives { own_archive: Some(primary_archive.clone()), other_site_archive_copy: None };
        primary.raft_timing = SLOW_RAFT_TIMING;
        primary.bootstrap().await;
        let endpoints = (0..NODES_PER_SITE).map(|index| primary.client_endpoint(index)).collect();
        let client_context = ClientContext {
            endpoints: Arc::new(Mutex::new(endpoints)),
            history: Arc::new(Mutex::new(ClientHistory::default())),
            accounts_by_shard: Arc::new(accounts_by_shard(&primary)),
            trace: trace.clone(),
        };
        SimClient::new(seed, 0, client_context.clone()).open_accounts().await;
        Self {
            seed,
            rng,
            trace,
            sites: vec![primary],
            client_context,
            primary_archive,
            standby_archive_copy,
            link_down_until: Instant::now(),
            link_drops_files: true,
            pending_restarts: Vec::new(),
            network_heals_at: None,
            recovery_point_ms: 0,
            standby_lag_ms: 0,
            last_added_shard: 0,
            split_times: Vec::new(),
        }
    }

    /// Takes a backup and starts a standby from it.
    async fn start_standby(&mut self) -> Result<(), String> {
        let directory = scratch_directory(self.seed);
        let result = self.start_standby_in(&directory).await;
        drop(std::fs::remove_dir_all(&directory));
        result
    }

    async fn start_standby_in(&mut self, directory: &Path) -> Result<(), String> {
        self.take_backup(directory).await;
        let standby = (None, STANDBY_SITE, Path::new("archive"));
        let site = self.restore_site(directory, |backups, configs| {
            backup::restore_standby(backups, standby, configs, None, &|_progress| {})
        })?;
        self.start_site(site).await;
        self.trace.log("the standby is following");
        Ok(())
    }

    async fn take_backup(&mut self, directory: &Path) {
        let backups = directory.join("backup");
        loop {
            let endpoint = self.client_context.random_endpoint(&mut self.rng);
            let result = match endpoint {
                Some(endpoint) => {
                    backup::take_backup(&endpoint.gateway, &backups, true, &|_progress| {}).await.map(drop)
                }
                None => Err(backup::BackupError::InvalidRequest("no node is running".to_owned())),
            };
            match result {
                Ok(()) => break,
                Err(fault) => self.trace.log(&format!("retrying the backup: {fault}")),
            }
            self.run_supervision_round().await;
        }
    }

    /// Builds the second site on disks that `restore` writes from the backup.
    fn restore_site(
        &self,
        directory: &Path,
        restore: impl FnOnce(&Path, &[Config]) -> Result<backup::RestoreOutcome, backup::BackupError>,
    ) -> Result<SimCluster, String> {
        let primary = &self.sites[0];
        let (limits, shards, trace) =
            (primary.node_resource_limits.clone(), primary.highest_shard_number, self.trace.clone());
        let mut standby_site = SimCluster::build(!self.seed, NODES_PER_SITE as u64, shards, limits, trace);
        "beef".clone_into(&mut standby_site.cluster_id);
        standby_site.log_archives = SiteArchives {
            own_archive: None,
            other_site_archive_copy: Some(self.standby_archive_copy.clone()),
        };
        standby_site.raft_timing = SLOW_RAFT_TIMING;
        let configs: Vec<Config> = (0..NODES_PER_SITE)
            .map(|index| Config {
                data_dir: directory.join(index.to_string()),
                ..standby_site.node_config(index)
            })
            .collect();
        restore(&directory.join("backup"), &configs).map_err(|fault| fault.to_string())?;
        let primary_uptime_ms = i64::try_from(self.now_ms()).unwrap_or(0);
        for (index, config) in configs.iter().enumerate() {
            // The standby's clock started later.
            standby_site.hosts[index].clock.set_skew_ms(primary_uptime_ms);
            standby_site.hosts[index].disk =
                load_directory(&config.data_dir).map_err(|error| error.to_string())?;
        }
        Ok(standby_site)
    }

    async fn start_site(&mut self, mut site: SimCluster) {
        for index in 0..NODES_PER_SITE {
            site.start(index).await;
        }
        self.sites.push(site);
    }

    fn acknowledged_count(&self) -> u64 {
        let history = self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
        history.transfers.iter().filter(|order| order.response.is_some()).count() as u64
    }

    fn now_ms(&self) -> u64 {
        self.trace.elapsed_ms()
    }

    /// Copies new archive files in random order, as far as the link allows.
    fn copy_archive(&mut self) {
        if Instant::now() < self.link_down_until {
            return;
        }
        self.link_down_until = Instant::now() + self.rng.random_duration(200, 1_000);
        let mut paths = Vec::new();
        collect_files(&self.primary_archive, Path::new(""), &mut paths);
        let count = if self.link_drops_files && self.rng.chance(300_000) {
            self.rng.random_index(paths.len() + 1)
        } else {
            paths.len()
        };
        for _file in 0..count {
            let path = paths.swap_remove(self.rng.random_index(paths.len()));
            copy_file(&self.primary_archive, &path, &self.standby_archive_copy);
        }
    }

    /// Returns the status of a standby node, including its lag and whether it has taken over.
    fn standby_status(&self) -> Option<wire::StatusReply> {
        let standby_site = self.sites.get(1)?;
        standby_site.hosts.iter().find_map(|host| Some(host.running_node.as_ref()?.0.context().status()))
    }

    /// Whether the standby rejects a promotion that does not accept data loss.
    fn standby_reports_data_loss(&self) -> bool {
        let running = self.sites[1].hosts.iter().filter_map(|host| host.running_node.as_ref());
        running
            .filter_map(|(node, _)| node.context().status().standby)
            .any(|standby| !standby.data_loss.is_empty())
    }

    /// Runs one round of process supervision and archive copying.
    async fn run_supervision_round(&mut self) {
        tokio::time::sleep(SUPERVISION_INTERVAL).await;
        self.copy_archive();
        if let Some(standby) = self.standby_status().and_then(|status| status.standby) {
            self.standby_lag_ms = standby.behind_ms;
            let recovery_point = self.now_ms().saturating_sub(standby.behind_ms + CLOCK_TOLERANCE_MS);
            self.recovery_point_ms = self.recovery_point_ms.max(recovery_point);
        }
        let now = Instant::now();
        for site in 0..self.sites.len() {
            for index in 0..NODES_PER_SITE {
                let Some((node, node_lifetime)) = &self.sites[site].hosts[index].running_node else {
                    continue;
                };
                let has_failed = tokio::time::timeout(Duration::ZERO, node.wait_until_failed()).await.is_ok();
                if node_lifetime.has_ended() || has_failed {
                    self.stop(site, index, 500).await;
                }
            }
        }
        let (due, later) = self.pending_restarts.drain(..).partition(|(at, _, _)| *at <= now);
        self.pending_restarts = later;
        for (_, site, index) in Vec::<(Instant, usize, usize)>::from_iter(due) {
            self.sites[site].start(index).await;
            if self.sites[site].hosts[index].running_node.is_none() {
                self.pending_restarts.push((now + Duration::from_millis(500), site, index));
            }
            self.update_client_endpoints();
        }
        if self.network_heals_at.take_if(|at| *at <= now).is_some() {
            self.sites.iter().for_each(|site| site.network.set_conditions(NetworkConditions::HEALTHY));
        }
    }

    async fn supervise_for(&mut self, duration: Duration) {
        let deadline = Instant::now() + duration;
        while Instant::now() < deadline && !self.trace.has_failed() {
            self.run_supervision_round().await;
        }
    }

    /// Points clients to the primary site for as long as it exists.
    fn update_client_endpoints(&self) {
        let mut endpoints = self.client_context.endpoints.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(serving) = self.sites.iter().find(|site| !site.is_site_lost) {
            *endpoints = (0..NODES_PER_SITE).map(|index| serving.client_endpoint(index)).collect();
        }
    }

    async fn stop(&mut self, site: usize, index: usize, down_ms: u64) {
        self.sites[site].stop(index, true).await;
        self.update_client_endpoints();
        self.pending_restarts.push((Instant::now() + Duration::from_millis(down_ms), site, index));
    }

    /// Injects one fault.
    async fn inject_fault(&mut self) {
        let (site, index) = (self.rng.random_index(self.sites.len()), self.rng.random_index(NODES_PER_SITE));
        let duration_ms = self.rng.between(100, 5_000);
        match self.rng.below(6) {
            0..=2 => {
                self.trace
                    .record_fault("Power", &format!("site {site}, node {}, for {duration_ms} ms", index + 1));
                if self.sites[site].hosts[index].running_node.is_some() {
                    self.stop(site, index, duration_ms).await;
                }
            }
            3 => {
                self.trace.record_fault("Storm", &format!("site {site}, for {duration_ms} ms"));
                let delay_ms_max = self.rng.between(5, 200);
                let breaks = self.rng.below(20_000);
                self.sites[site].network.set_conditions(NetworkConditions {
                    delay_ms_max,
                    resets_ppm: breaks,
                    ..NetworkConditions::HEALTHY
                });
                self.network_heals_at = Some(Instant::now() + Duration::from_millis(duration_ms));
            }
            4 => {
                self.trace.record_fault("Line", &format!("down for {} ms", 3 * duration_ms));
                self.link_down_until = Instant::now() + Duration::from_millis(3 * duration_ms);
            }
            _image => {
                let host = &mut self.sites[site].hosts[index];
                host.saved_disk_image = Some((host.disk.durable_copy(), host.start_count));
            }
        }
    }

    async fn inject_faults(&mut self) {
        let deadline = Instant::now() + self.rng.random_duration(3_000, 30_000);
        while Instant::now() < deadline && !self.trace.has_failed() {
            self.inject_fault().await;
            let pause = self.rng.random_duration(100, 4_000);
            self.supervise_for(pause).await;
        }
    }

    /// Restores a standby machine from its disk image. Either its peers reject it, or the image is missing
    /// nothing.
    async fn restore_standby_disk_image(&mut self) {
        let index = self.rng.random_index(NODES_PER_SITE);
        let Some((image, _)) = self.sites[1].hosts[index].saved_disk_image.take() else { return };
        self.trace.record_fault("OldDisk", &format!("standby node {}", index + 1));
        self.sites[1].stop(index, true).await;
        self.sites[1].hosts[index].disk = image;
        self.sites[1].start(index).await;
        let is_rejected = match &self.sites[1].hosts[index].running_node {
            Some((node, _)) => {
                tokio::time::timeout(Duration::from_secs(3), node.wait_until_failed()).await.is_ok()
            }
            None => true,
        };
        if is_rejected {
            self.trace.record_coverage("standby node with a stale disk rejected");
            self.sites[1].stop(index, true).await;
            self.sites[1].hosts[index].abandon_reason = Some("its disk is a stale copy".to_owned());
        }
    }

    /// Loses the primary site and fails over. Two of the standby's three nodes are sufficient.
    async fn fail_over(&mut self) -> Result<wire::SiteTakeoverStatus, String> {
        self.trace.record_fault("SiteLost", &format!("recovery point at {} ms", self.recovery_point_ms));
        let lost_at = Instant::now();
        self.sites[0].is_site_lost = true;
        self.pending_restarts.retain(|(_, site, _)| *site != 0);
        for index in 0..NODES_PER_SITE {
            self.sites[0].stop(index, true).await;
        }
        self.link_down_until = Instant::now() + Duration::from_hours(1);
        self.update_client_endpoints();
        let (mut is_promotion_requested, mut accept_data_loss) = (false, false);
        loop {
            if let Some(failover) = self.standby_status().and_then(|status| status.takeover) {
                break self.wait_until_clients_are_served(lost_at).await.map(|()| failover);
            }
            // The operator follows the runbook: the missing files were lost with the site.
            if !accept_data_loss && self.standby_reports_data_loss() {
                self.trace.record_coverage("a promotion had to accept data loss");
                (is_promotion_requested, accept_data_loss) = (false, true);
            }
            if let Some(endpoint) =
                self.client_context.random_endpoint(&mut self.rng).filter(|_| !is_promotion_requested)
            {
                let promote = fen_api::promote_request(STANDBY_SITE, accept_data_loss);
                let promotion = Cluster::promote(&endpoint.gateway, promote);
                let promotion = tokio::time::timeout(Duration::from_secs(5), promotion).await;
                is_promotion_requested = promotion.is_ok_and(|response| response.is_ok());
            }
            if lost_at.elapsed() > FAILOVER_TIMEOUT {
                let fault =
                    self.standby_status().and_then(|status| status.standby).map(|standby| standby.fault);
                break Err(format!("the standby did not take over within a minute: {fault:?}"));
            }
            self.run_supervision_round().await;
        }
    }

    async fn wait_until_clients_are_served(&mut self, lost_at: Instant) -> Result<(), String> {
        let since = self.now_ms();
        let is_served = |history: &ClientHistory| {
            history.transfers.iter().any(|order| order.response.is_some_and(|(at, _)| at > since))
        };
        while !is_served(&self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner)) {
            if lost_at.elapsed() > FAILOVER_TIMEOUT {
                return Err("customers were not served within a minute".to_owned());
            }
            self.run_supervision_round().await;
        }
        Ok(())
    }
}

async fn run_scenario(seed: u64, trace: &RunTrace) -> Result<u64, String> {
    let mut sim = TwoSiteRun::bootstrap(seed, trace.clone()).await;
    let clients = 1..=sim.rng.between(2, 6);
    let client = |number| SimClient::new(seed, number, sim.client_context.clone());
    let clients: Vec<_> = clients.map(|number| tokio::spawn(client(number).run(u64::MAX))).collect();
    let pause = sim.rng.random_duration(100, 8_000);
    sim.supervise_for(pause).await;
    sim.start_standby().await?;
    sim.inject_faults().await;
    if sim.rng.chance(500_000) {
        sim.trace.log("all faults are healed");
        sim.network_heals_at = Some(Instant::now());
        sim.link_down_until = Instant::now();
        sim.link_drops_files = false;
        sim.supervise_for(FAULT_FREE_PERIOD).await;
        if sim.rng.chance(600_000) {
            sim.restore_standby_disk_image().await;
            sim.supervise_for(FAULT_FREE_PERIOD).await;
        }
        if sim.standby_lag_ms > DATA_LOSS_MS_MAX {
            return Err(format!(
                "the standby is {} ms behind although no fault is active",
                sim.standby_lag_ms
            ));
        }
    }
    let failover = sim.fail_over().await?;
    if failover.is_fence_confirmed {
        return Err("the takeover reports a confirmed fence, but the first site was down".to_owned());
    }
    sim.trace.record_coverage("standby site promoted");
    let pause = sim.rng.random_duration(1_000, 8_000);
    sim.supervise_for(pause).await;
    clients.iter().for_each(tokio::task::JoinHandle::abort);
    let missing = sim.check_second_site().await?;
    if !missing.is_empty() {
        sim.trace.record_coverage("payments were lost with a site");
    }
    sim.restart_first_site(&failover.feed, &missing).await?;
    Ok(sim.acknowledged_count())
}

/// Runs a seed on this thread, with its own virtual clock.
pub fn run(seed: u64, verbose: bool) -> RunOutcome {
    simulate_scenario(seed, verbose, async |trace| run_scenario(seed, trace).await)
}

fn simulate_scenario(
    seed: u64,
    verbose: bool,
    scenario: impl AsyncFnOnce(&RunTrace) -> Result<u64, String>,
) -> RunOutcome {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("building the runtime cannot fail");
    runtime.block_on(async {
        let trace = RunTrace::start(verbose);
        let result = scenario(&trace).await;
        if let Err(reason) = &result {
            trace.record_failure(reason);
        }
        let virtual_ms = trace.elapsed_ms();
        let (failure, trace_hash, injected_fault_counts, mut coverage_counts) = trace.summary();
        coverage_counts.extend(marks::logged_coverage_counts());
        RunOutcome {
            seed,
            trace_hash,
            virtual_ms,
            acknowledged_transfers: result.unwrap_or(0),
            injected_fault_counts,
            coverage_counts,
            failure,
        }
    })
}
