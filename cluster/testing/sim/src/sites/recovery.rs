//! Combines changes of the topology with a recovery, all from one backup that was taken before the changes.
//!
//! A seed draws up to three changes, with faults between them, and one recovery. The recovery often
//! starts while the last change is still in progress. **Guarantees**, beyond those of the two-site simulation: each
//! recovered shard's records are a prefix of the real shard's, field by field; a switchover loses nothing; and a restore
//! contains what was acknowledged before its point in time and nothing that was requested after it.

mod damage;
mod losses;
mod suspense;
mod topology;

use super::{
    CLOCK_TOLERANCE_MS, FAILOVER_TIMEOUT, NODES_PER_SITE, STANDBY_SITE, TwoSiteRun, collect_files, copy_file,
};
use crate::clients::SimClient;
use crate::run::RunOutcome;
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_book::{Transfer, TransferFlags};
use fen_cluster::backup::{self, RestorePoint};
use fen_cluster::clock::ProposalClock as _;
use fen_cluster::shard::ShardMachine;
use fen_cluster::shard::shard_dir::ShardDir;
use fen_net::ReleaseVersions;
use fen_raft::Executor;
use fen_store::disk::{Disk as _, MemoryDisk};
use fen_store::disk_space::DiskSpace;
use fen_store::log_archive;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::Request;
use topology::TopologyChange;

/// Long enough for crashed nodes to return, elect leaders and archive their logs.
const SETTLING_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RecoveryKind {
    Failover,
    Switchover,
    Restore,
}

/// The records of each shard, in order.
type ShardRecords = BTreeMap<u32, Vec<Transfer>>;

fn transfers_in_open_chunk(machine: &ShardMachine) -> Vec<Transfer> {
    let chunk = machine.shard().book().journal_tail().open_chunk();
    assert_eq!(chunk.number, 0, "a run fits in one chunk");
    chunk.records.clone()
}

/// Reads each shard from the replica that has applied most.
async fn read_live_records(site: &SimCluster) -> ShardRecords {
    let mut books = ShardRecords::new();
    for (node, _) in site.hosts.iter().filter_map(|host| host.running_node.as_ref()) {
        for proposer in node.context().shard_router.proposers() {
            let records = proposer
                .group()
                .read_local(|machine| transfers_in_open_chunk(machine))
                .await
                .unwrap_or_default();
            let longest = books.entry(proposer.group().id().0).or_default();
            if records.len() > longest.len() {
                *longest = records;
            }
        }
    }
    books
}

/// Reads the shards from the disks of nodes that have not started yet.
fn read_records_from_disk(site: &SimCluster) -> std::io::Result<ShardRecords> {
    let (host, mut books) = (&site.hosts[0], ShardRecords::new());
    let disk = Arc::new(host.disk.durable_copy());
    for name in disk.list(Path::new("shards"))? {
        let group: u32 = name.parse().map_err(std::io::Error::other)?;
        let directory = ShardDir::open(disk.clone(), Path::new("shards").join(name))?;
        let (executor, space) = (Executor::AsyncRuntimeTasks(host.job_latency.clone()), DiskSpace::default());
        books.insert(
            group,
            transfers_in_open_chunk(&ShardMachine::open(
                group,
                ReleaseVersions::CURRENT.behaviour_version_max,
                executor,
                directory,
                &space,
            )?),
        );
    }
    Ok(books)
}

/// Cuts a promoted site's books at the takeover, whose feed position counts each shard's records.
fn truncate_records_at_failover(mut books: ShardRecords, feed: &str) -> Result<ShardRecords, String> {
    let cut = |position: &str| {
        let (group, position) = position.split_once(':')?;
        let (group, count): (u32, usize) = (group.parse().ok()?, position.split('.').next()?.parse().ok()?);
        Some((group, books.remove(&group)?.get(..count)?.to_vec()))
    };
    feed.split(',')
        .map(cut)
        .collect::<Option<_>>()
        .ok_or_else(|| format!("the books do not reach the takeover at {feed}"))
}

/// Writes an in-memory disk to a real directory.
fn export_disk(disk: &MemoryDisk, to: &Path) -> std::io::Result<()> {
    let mut paths = Vec::new();
    collect_files(disk, Path::new(""), &mut paths);
    for path in paths {
        std::fs::create_dir_all(to.join(path.parent().unwrap_or(Path::new(""))))?;
        std::fs::write(to.join(&path), log_archive::read(disk, &path).map_err(std::io::Error::other)?)?;
    }
    Ok(())
}

fn check_recovered_is_prefix(recovered: &ShardRecords, real: &ShardRecords) -> Result<(), String> {
    for (group, records) in recovered {
        let real = real.get(group).ok_or_else(|| format!("the recovered shard {group} never existed"))?;
        if let Some((number, record)) =
            records.iter().enumerate().find(|(number, record)| real.get(*number) != Some(record))
        {
            return Err(format!(
                "record {number} of shard {group} is {record:?}, but was {:?}",
                real.get(number)
            ));
        }
    }
    Ok(())
}

impl TwoSiteRun {
    async fn supervise_until_condition(
        &mut self,
        goal: &str,
        is_reached: impl Fn(&Self) -> bool,
    ) -> Result<(), String> {
        let started = Instant::now();
        while !is_reached(self) {
            if started.elapsed() > FAILOVER_TIMEOUT {
                let standby = self.standby_status().and_then(|status| status.standby);
                return Err(format!("timed out waiting until {goal}; the standby: {standby:?}"));
            }
            self.run_supervision_round().await;
        }
        Ok(())
    }

    fn end_network_and_link_faults(&mut self) {
        (self.network_heals_at, self.link_down_until, self.link_drops_files) =
            (Some(Instant::now()), Instant::now(), false);
    }

    /// Lets the second site finish or abort an inherited split, stops the clients, and runs the two-site checks.
    async fn check_recovered_site(
        &mut self,
        clients: &[JoinHandle<()>],
    ) -> Result<BTreeSet<fen_book::TransferId>, String> {
        let is_settled = |run: &Self| {
            run.cluster_directory_views(1).all(|directory| directory.split_in_progress.is_none())
        };
        self.supervise_until_condition("the recovered site has no split in progress", is_settled).await?;
        self.supervise_for(Duration::from_secs(1)).await;
        clients.iter().for_each(JoinHandle::abort);
        let highest = self
            .cluster_directory_views(1)
            .map(|directory| directory.next_shard_number() - 1)
            .max()
            .unwrap_or(0);
        self.sites[1].highest_shard_number = highest;
        self.check_second_site().await
    }

    async fn recover_by_failover(&mut self, clients: &[JoinHandle<()>]) -> Result<(), String> {
        if self.rng.chance(500_000) {
            self.end_network_and_link_faults();
            self.copy_archive();
        }
        let added = NODES_PER_SITE..self.sites[0].hosts.len();
        for index in added.clone() {
            self.sites[0].stop(index, true).await;
        }
        let takeover = self.fail_over().await?;
        let missing = self.check_recovered_site(clients).await?;
        let recovered =
            truncate_records_at_failover(read_live_records(&self.sites[1]).await, &takeover.feed)?;
        for host in &mut self.sites[0].hosts {
            host.saved_disk_image = None;
        }
        self.copy_fence_to_primary_archive();
        for index in added {
            self.sites[0].start(index).await;
        }
        self.restart_first_site(&takeover.feed, &missing).await?;
        // A site that its archive cannot fence is still stopped, but the real records are on its disks.
        for index in 0..NODES_PER_SITE {
            self.sites[0].start(index).await;
        }
        self.supervise_for(Duration::from_secs(3)).await;
        check_recovered_is_prefix(&recovered, &read_live_records(&self.sites[0]).await)
    }

    /// Copies the standby's fence to the primary's own archive.
    fn copy_fence_to_primary_archive(&self) {
        let mut paths = Vec::new();
        collect_files(&self.standby_archive_copy, Path::new(""), &mut paths);
        for path in paths.iter().filter(|path| path.ends_with("fence")) {
            copy_file(&self.standby_archive_copy, path, &self.primary_archive);
        }
    }

    /// Fences the primary, whatever it is doing, and promotes the standby.
    async fn recover_by_switchover(&mut self, clients: &[JoinHandle<()>]) -> Result<(), String> {
        self.end_network_and_link_faults();
        let fence = wire::FenceSiteRequest {
            cluster: self.sites[0].cluster_id.clone(),
            ..wire::FenceSiteRequest::default()
        };
        self.retry_until_accepted(0, async |gateway| {
            Cluster::fence(gateway, Request::new(fence.clone())).await.map(drop)
        })
        .await?;
        let has_stopped = |run: &Self| {
            let mut nodes = run.sites[0].hosts.iter().filter_map(|host| host.running_node.as_ref());
            nodes.any(|(node, _)| node.context().status().fence.is_some_and(|fence| fence.stopped_at > 0))
        };
        self.supervise_until_condition("the primary confirms the fence", has_stopped).await?;
        self.sites[0].is_site_lost = true;
        self.update_client_endpoints();
        self.retry_until_accepted(1, async |gateway| {
            Cluster::promote(gateway, fen_api::promote_request(STANDBY_SITE, false)).await.map(drop)
        })
        .await?;
        let takeover_of = |run: &Self| run.standby_status().and_then(|status| status.takeover);
        self.supervise_until_condition("the standby takes over", |run| takeover_of(run).is_some()).await?;
        let takeover = takeover_of(self).unwrap_or_default();
        if !takeover.is_lossless {
            return Err("a planned switchover is not reported as lossless".to_owned());
        }
        self.wait_until_clients_are_served(Instant::now()).await?;
        self.recovery_point_ms = u64::MAX;
        self.check_recovered_site(clients).await?;
        let recovered =
            truncate_records_at_failover(read_live_records(&self.sites[1]).await, &takeover.feed)?;
        let mut real = read_live_records(&self.sites[0]).await;
        check_recovered_is_prefix(&recovered, &real)?;
        real.retain(|group, _| recovered.contains_key(group));
        // Reservations still expire on a fenced site.
        for records in real.values_mut() {
            while records.pop_if(|record| record.flags.contains(TransferFlags::EXPIRY)).is_some() {}
        }
        check_recovered_is_prefix(&real, &recovered)
    }

    async fn recover_by_restore(
        &mut self,
        directory: &Path,
        until_ms: u64,
        clients: &[JoinHandle<()>],
    ) -> Result<(), String> {
        self.end_network_and_link_faults();
        clients.iter().for_each(JoinHandle::abort);
        self.supervise_for(SETTLING_TIME).await;
        let target_time_ns = self.sites[0].hosts[0].clock.now() - (self.now_ms() - until_ms) * 1_000_000;
        let target = RestorePoint { target_time_ns, log_archive_path: directory.join("archive") };
        export_disk(&self.primary_archive, &target.log_archive_path).map_err(|error| error.to_string())?;
        let site = self.restore_site(directory, |backups, configs| {
            backup::restore_to_point_in_time(backups, (None, &target), configs, None, &|_progress| {})
        })?;
        let recovered = read_records_from_disk(&site).map_err(|error| error.to_string())?;
        check_recovered_is_prefix(&recovered, &read_live_records(&self.sites[0]).await)?;
        self.check_no_transfers_after(&recovered, until_ms + CLOCK_TOLERANCE_MS)?;
        self.start_site(site).await;
        self.sites[0].is_site_lost = true;
        self.update_client_endpoints();
        self.recovery_point_ms = until_ms.saturating_sub(CLOCK_TOLERANCE_MS);
        self.check_recovered_site(clients).await.map(drop)
    }

    fn check_no_transfers_after(&self, recovered: &ShardRecords, until_ms: u64) -> Result<(), String> {
        let history = self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
        let mut first_requests = BTreeMap::new();
        for sent in &history.transfers {
            first_requests.entry(sent.transfer.id).or_insert(sent.requested_at_ms);
        }
        let is_later = |record: &&Transfer| first_requests.get(&record.id).is_some_and(|at| *at > until_ms);
        match recovered.values().flatten().find(is_later) {
            Some(record) => Err(format!(
                "transfer {} was requested after {until_ms} ms, but is restored",
                record.id.get()
            )),
            None => Ok(()),
        }
    }
}

async fn run_recovery_scenario(directory: &Path, seed: u64, trace: &RunTrace) -> Result<u64, String> {
    let (mut sim, clients) = start_with_clients(seed, trace).await;
    let recovery =
        [RecoveryKind::Failover, RecoveryKind::Switchover, RecoveryKind::Restore, RecoveryKind::Restore]
            [sim.rng.random_index(4)];
    let pause = sim.rng.random_duration(100, 1_000);
    sim.supervise_for(pause).await;
    if recovery == RecoveryKind::Restore {
        sim.take_backup(directory).await;
    } else {
        sim.start_standby_in(directory).await?;
    }
    let mut requested_ms = sim.now_ms();
    for _change in 0..sim.rng.between(1, 3) {
        if sim.rng.chance(600_000) {
            sim.inject_fault().await;
        }
        let pause = sim.rng.random_duration(50, 2_000);
        sim.supervise_for(pause).await;
        let change = TopologyChange::choose_random(&mut sim.rng);
        sim.change_topology(change).await?;
        requested_ms = sim.now_ms();
        trace.record_coverage(&format!("{change:?} before {recovery:?}"));
    }
    // A split takes a few hundred milliseconds without faults.
    let delay_ms = if sim.rng.chance(500_000) { sim.rng.below(600) } else { sim.rng.below(6_000) };
    sim.supervise_for(Duration::from_millis(delay_ms)).await;
    trace.log(&format!("recovery: {recovery:?}"));
    match recovery {
        RecoveryKind::Failover => sim.recover_by_failover(&clients).await?,
        RecoveryKind::Switchover => sim.recover_by_switchover(&clients).await?,
        RecoveryKind::Restore => sim.recover_by_restore(directory, requested_ms + delay_ms, &clients).await?,
    }
    Ok(sim.acknowledged_count())
}

async fn start_with_clients(seed: u64, trace: &RunTrace) -> (TwoSiteRun, Vec<JoinHandle<()>>) {
    let sim = TwoSiteRun::bootstrap(seed, trace.clone()).await;
    let client = |number| SimClient::new(seed, number, sim.client_context.clone());
    let clients = (1..=3).map(|number| tokio::spawn(client(number).run(u64::MAX))).collect();
    (sim, clients)
}

/// Runs a seed on this thread, with its own virtual clock.
pub fn run(seed: u64, verbose: bool) -> RunOutcome {
    run_in_scratch_directory(seed, verbose, async |directory, trace| {
        run_recovery_scenario(directory, seed, trace).await
    })
}

/// Like [`run`], for the combined losses of `losses.rs`.
pub fn run_losses(seed: u64, verbose: bool) -> RunOutcome {
    run_in_scratch_directory(seed, verbose, async |directory, trace| {
        let (mut sim, clients) = start_with_clients(seed, trace).await;
        sim.lose_and_recover(directory, clients).await.map(|()| sim.acknowledged_count())
    })
}

fn run_in_scratch_directory(
    seed: u64,
    verbose: bool,
    scenario: impl AsyncFnOnce(&Path, &RunTrace) -> Result<u64, String>,
) -> RunOutcome {
    let directory = super::scratch_directory(seed);
    let outcome = super::simulate_scenario(seed, verbose, async |trace| scenario(&directory, trace).await);
    drop(std::fs::remove_dir_all(&directory));
    outcome
}
