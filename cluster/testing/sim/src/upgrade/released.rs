//! The disks from which an upgrade starts: those of a released cluster, of a restored backup, or of a standby that is being
//! promoted. The contents of the archive decide which.
//!
//! No fixture has a promotion or a split in progress. Nodes that support only the previous behaviour version, and therefore
//! upgrade nothing, lead the data there.

use super::{TIMEOUT, retry, running_nodes, start_all};
use crate::disk::{load_directory, sorted_entries};
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use bytes::Bytes;
use fen_api::wire::cluster_server::Cluster;
use fen_book::Behaviour;
use fen_cluster::directory::{Directory, DirectoryChange};
use fen_cluster::entry_batch::PackedCommand;
use fen_cluster::node::router::ShardRouter;
use fen_cluster::peer_request::PeerRequest;
use fen_cluster::shard::books::split_command::SplitCommand;
use fen_cluster::shard::kind;
use fen_cluster::{Config, NodeResourceLimits, backup};
use fen_net::ReleaseVersions;
use fen_raft::GroupId;
use fen_store::disk::MemoryDisk;
use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use zerocopy::IntoBytes as _;

const PREVIOUS_RELEASE: ReleaseVersions =
    ReleaseVersions { behaviour_version_max: Behaviour::V6.get(), ..ReleaseVersions::CURRENT };
/// The site name in `compat/make/standby`.
const STANDBY_SITE: &str = "north";
const PARENT_SHARD: u32 = 1;
const NEW_SHARD: u32 = 3;

/// The data of an earlier release.
#[derive(Default)]
pub(super) struct ReleasedCluster {
    /// Each node's configuration and disk.
    nodes: Vec<(Config, MemoryDisk)>,
    /// The log archive that a standby follows.
    primary_archive: Option<MemoryDisk>,
    /// The payments that clients were sending when the cluster was killed. Which of them survive depends on the elections.
    pub(super) interrupted_requests: Vec<String>,
    /// Whether the data is neither restored nor promoted.
    pub(super) is_opened_in_place: bool,
}

/// Loads the nodes whose configurations are in a directory.
fn load_nodes(directory: &Path) -> Result<Vec<(Config, MemoryDisk)>, Box<dyn Error>> {
    let mut nodes = Vec::new();
    for path in sorted_entries(directory)? {
        if path.extension().is_some_and(|extension| extension == "toml") {
            nodes.push((Config::read(&path)?, load_directory(&path.with_extension(""))?));
        }
    }
    Ok(nodes)
}

/// Restores a backup to three new nodes.
fn restore_nodes(root: &Path, seed: u64) -> Result<Vec<(Config, MemoryDisk)>, Box<dyn Error>> {
    let limits = NodeResourceLimits { log_segment_mb: 4, ..NodeResourceLimits::default() };
    let cluster = SimCluster::build(seed, 3, 0, limits, RunTrace::start(false));
    let config =
        |index: usize| Config { data_dir: root.join(index.to_string()), ..cluster.node_config(index) };
    let configs: Vec<Config> = (0..cluster.hosts.len()).map(config).collect();
    backup::restore(root.join("backup").as_path(), None, &configs, None, &|_progress| {})?;
    let mut nodes = Vec::new();
    for config in configs {
        let disk = load_directory(&config.data_dir)?;
        nodes.push((config, disk));
    }
    Ok(nodes)
}

/// Takes the steps of a split as release 0.3.0 did, until the first node has made the final copy of the parent. That release
/// recorded neither its intent to release the slots nor the origin of the copy.
async fn split_until_copied(router: &ShardRouter) -> Result<(), Box<dyn Error>> {
    let (parent, deadline) = (GroupId(PARENT_SHARD), Instant::now() + TIMEOUT);
    router.wait_for_directory(Directory::is_initialised, deadline).await;
    let add = DirectoryChange::AddShard { group: NEW_SHARD, nodes: vec![1, 2, 3], from: PARENT_SHARD };
    router.submit_directory_change(&add, deadline).await?;
    let directory = router.read_latest_directory(deadline).await?;
    let (kept, moved) = directory.slots_after_split(directory.active_split().ok_or("no split has started")?);
    let body = Bytes::copy_from_slice(SplitCommand::new(NEW_SHARD, kept, moved).as_bytes());
    let release = PeerRequest::SubmitCommand(PackedCommand { kind: kind::SPLIT_RELEASE_SLOTS, body });
    router.request_from_leader(parent, &release, deadline).await?;
    let index = router.request_from_leader(parent, &PeerRequest::ReadIndex, deadline).await?.bytes;
    let parent_log_index = u64::from_le_bytes(index[..].try_into()?);
    let released = DirectoryChange::ParentReleasedSlots { group: NEW_SHARD, parent_log_index };
    router.submit_directory_change(&released, deadline).await?;
    while router.proposer(GroupId(NEW_SHARD)).is_none_or(|copy| copy.group().status().voters.is_empty()) {
        if Instant::now() > deadline {
            return Err("the parent shard was not copied".into());
        }
        sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

impl ReleasedCluster {
    pub(super) async fn unpack(archive: &Path, seed: u64) -> Result<Self, String> {
        let mut data =
            Self::load(archive, seed).map_err(|error| format!("{}: {error}", archive.display()))?;
        if data.primary_archive.is_some() {
            data.begin_promotion(seed).await?;
        }
        Ok(data)
    }

    fn load(archive: &Path, seed: u64) -> Result<Self, Box<dyn Error>> {
        let directory = tempfile::tempdir()?;
        let (root, mut data) = (directory.path(), Self::default());
        if !Command::new("tar").arg("-xJf").arg(archive).arg("-C").arg(root).status()?.success() {
            return Err("tar cannot unpack it".into());
        }
        if root.join("cluster").exists() {
            (data.nodes, data.is_opened_in_place) = (load_nodes(&root.join("cluster"))?, true);
        } else if root.join("backup").exists() {
            data.nodes = restore_nodes(root, seed)?;
        } else {
            data.nodes = load_nodes(root)?;
            data.primary_archive = Some(load_directory(&root.join("archive"))?);
        }
        for path in sorted_entries(root)? {
            if path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("payments-")) {
                data.interrupted_requests.extend(fs::read_to_string(path)?.lines().map(str::to_owned));
            }
        }
        Ok(data)
    }

    /// Starts this release on a copy of the data.
    pub(super) async fn start(&self, seed: u64) -> SimCluster {
        self.start_release(seed, ReleaseVersions::CURRENT).await
    }

    async fn start_release(&self, seed: u64, release: ReleaseVersions) -> SimCluster {
        let first = &self.nodes[0].0;
        let mut cluster =
            SimCluster::build(seed, self.nodes.len() as u64, 0, first.limits.clone(), RunTrace::start(false));
        cluster.cluster_id.clone_from(&first.cluster_id);
        cluster.log_archives.other_site_archive_copy =
            self.primary_archive.as_ref().map(MemoryDisk::durable_copy);
        for (host, (config, disk)) in cluster.hosts.iter_mut().zip(&self.nodes) {
            (host.disk, host.installed_release) = (disk.durable_copy(), release);
            cluster.stored_peer_addresses.insert(config.node_id, config.peer_address);
        }
        start_all(&mut cluster).await;
        cluster
    }

    /// Cuts the power of all nodes, and replaces the data with what is left on their disks.
    async fn replace_with(&mut self, mut cluster: SimCluster) {
        for (index, (_, disk)) in self.nodes.iter_mut().enumerate() {
            cluster.stop(index, true).await;
            *disk = cluster.hosts[index].disk.durable_copy();
        }
        self.primary_archive = cluster.log_archives.other_site_archive_copy.take();
    }

    /// Promotes the standby, and stops it once it has applied the whole archive, before its shards accept writes.
    async fn begin_promotion(&mut self, seed: u64) -> Result<(), String> {
        let cluster = self.start_release(seed, PREVIOUS_RELEASE).await;
        let node = running_nodes(&cluster).next().ok_or("no node is running")?;
        retry(async || Cluster::promote(node.gateway(), fen_api::promote_request(STANDBY_SITE, false)).await)
            .await?;
        let has_ended = |directory: &Directory| {
            directory.standby.as_ref().is_none_or(|standby| standby.has_replication_ended)
        };
        if !node.context().shard_router.wait_for_directory(has_ended, Instant::now() + TIMEOUT).await {
            return Err(format!("the standby does not take over: {:?}", node.context().status().standby));
        }
        self.replace_with(cluster).await;
        Ok(())
    }

    /// Stops the cluster during a split, when the moving customers are blocked and the new shard has a single replica.
    pub(super) async fn begin_split(&mut self, seed: u64) -> Result<(), String> {
        let cluster = self.start_release(seed, PREVIOUS_RELEASE).await;
        let node = running_nodes(&cluster).next().ok_or("no node is running")?;
        split_until_copied(&node.context().shard_router)
            .await
            .map_err(|error| format!("the split: {error}"))?;
        self.replace_with(cluster).await;
        Ok(())
    }
}
