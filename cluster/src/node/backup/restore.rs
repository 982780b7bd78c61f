//! Founds a new cluster from a backup, before its nodes are started.
//!
//! Every node gets the same books for each shard that it holds, with a log in which nothing lies behind them but the
//! group's founding: so they start as members that have all there is. What was on its way between shards goes on from
//! there, as after any start.
//!
//! **Invariants.** A folder that holds a node's data is never written into. One that holds half a restored backup says so
//! when a node is started on it, and may be restored into again. Every page and every segment is held against its hash.

use super::until::{self, Logs, Moment};
use super::{BackupFault, BackupWatch, Folder, Manifest, Progress, at, peers};
use crate::config::Config;
use crate::directory::{KeptDirectory, NodeEntry, Standby};
use crate::shard::passed_over::FailedCommand;
use crate::shard::shard_folder::ShardFolder;
use crate::shard::snapshot::Contents;
use crate::shard::{TIME_PAGE, folder_of, set_followed, set_mark};
use bytes::Bytes;
use fen_api::wire;
use fen_ledger::checkpoint;
use fen_raft::{GroupId, Mark};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::disk::{Disk, RealDisk};
use fen_store::segment::file_name;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Lies among a node's data while a backup is restored there.
const HALF: &str = "RESTORING";

/// What was done.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Restored {
    /// The backup's name.
    pub backup: String,
    /// The cluster that it was taken of.
    pub from_cluster: String,
    /// How many shards there are.
    pub shards: usize,
    /// The nodes whose data was written.
    pub nodes: Vec<u64>,
}

/// Whether a node's data is half a restored backup.
pub fn is_half_restored(disk: &dyn Disk) -> bool {
    disk.open(Path::new(HALF)).is_ok()
}

/// Writes the data of the nodes with these configurations, which are all of the new cluster: of all of them, or of one.
/// `backup` is a name in the folder; without one it is the last.
pub fn restore(
    folder: impl Into<Folder>,
    backup: Option<&str>,
    configs: &[Config],
    only: Option<u64>,
    watch: &BackupWatch<'_>,
) -> Result<Restored, BackupFault> {
    restore_all(&folder.into(), (backup, None, None), configs, only, watch)
}

/// A standby site with this name, which goes on from the backup with what comes into the log archive of the same cluster.
pub fn follow(
    folder: impl Into<Folder>,
    (backup, site, archive): (Option<&str>, &str, &Path),
    configs: &[Config],
    only: Option<u64>,
    watch: &BackupWatch<'_>,
) -> Result<Restored, BackupFault> {
    restore_all(&folder.into(), (backup, None, Some((site, archive))), configs, only, watch)
}

/// The same, brought to a moment after the backup by the archived logs. Without a name it is the last backup from before.
pub fn restore_until(
    folder: impl Into<Folder>,
    (backup, moment): (Option<&str>, &Moment),
    configs: &[Config],
    only: Option<u64>,
    watch: &BackupWatch<'_>,
) -> Result<Restored, BackupFault> {
    restore_all(&folder.into(), (backup, Some(moment), None), configs, only, watch)
}

/// As whose standby a cluster begins, if as one: its site's name, and the archive that it follows.
fn standby(
    folder: &Folder,
    manifest: &Manifest,
    (site, archive): (&str, &Path),
) -> Result<Standby, BackupFault> {
    let starts = until::starts(folder, manifest)?.ok_or_else(|| {
        let reason = "nobody can go on from this backup: take one after `fen cluster upgrade`";
        BackupFault::Refused(reason.to_owned())
    })?;
    let reached = starts.values().map(|start| start.latest).max().unwrap_or_default();
    let places = starts.into_iter().map(|(group, start)| (group, start.index)).collect();
    Ok(Standby::begun((site, &manifest.cluster), archive.to_owned(), (places, reached)))
}

fn restore_all(
    folder: &Folder,
    (backup, moment, follows): (Option<&str>, Option<&Moment>, Option<(&str, &Path)>),
    configs: &[Config],
    only: Option<u64>,
    watch: &BackupWatch<'_>,
) -> Result<Restored, BackupFault> {
    let backup = match (backup, moment) {
        (Some(name), _) => name.to_owned(),
        (None, Some(moment)) => until::backup_before(folder, moment)?,
        (None, None) => folder.backups()?.pop().ok_or_else(|| {
            BackupFault::Refused(format!("{}: there is no finished backup", folder.path.display()))
        })?,
    };
    let manifest = folder.read_manifest(&backup)?;
    let kept = KeptDirectory::read(&folder.read_contents(&manifest.directory)?);
    let kept = kept.map_err(|fault| BackupFault::Refused(format!("{backup}: its directory: {fault}")))?;
    let logs = moment.map(|moment| Logs::open(folder, &manifest, moment)).transpose()?;
    let kept = match &logs {
        Some(logs) => logs.directory(kept)?,
        None => kept,
    };
    let standby = follows.map(|follows| standby(folder, &manifest, follows)).transpose()?;
    let nodes = nodes(configs, &manifest)?;
    let ours: Vec<&Config> =
        configs.iter().filter(|config| only.is_none_or(|only| only == config.node)).collect();
    if ours.is_empty() {
        return Err(BackupFault::Refused("none of the configurations is that node's".to_owned()));
    }
    let listed = |group| (group, kept.directory().passed_over_in(group));
    let passed_over = manifest.shards.iter().map(|part| listed(part.group)).collect();
    let directory = kept.found(nodes).map_err(BackupFault::Refused)?;
    let places = standby.as_ref().map(|standby| standby.places.clone()).unwrap_or_default();
    let directory = standby.into_iter().fold(directory, KeptDirectory::following);
    let (logs, progress) = (logs.as_ref(), Progress::default());
    let mut work = Work { folder, configs, logs, passed_over, places, watch, progress };
    let mut contents = Vec::new();
    for part in &manifest.shards {
        let bytes = Bytes::from(folder.read_contents(&part.contents)?);
        let read = Contents::decode(bytes).ok_or_else(|| BackupFault::Damaged(part.contents.clone()))?;
        let holders =
            directory.directory().shard(GroupId(part.group)).map_or(&[][..], |shard| &shard.holders);
        let copies = ours.iter().filter(|config| holders.contains(&config.node)).count() as u64;
        let segments: u64 = read.segments.iter().map(|segment| segment.size).sum();
        let log = logs.map_or(0, |logs| logs.bytes(part.group));
        work.progress.bytes += copies * (segments + log + (read.pages.len() * PAGE_BYTES) as u64);
        contents.push((part.group, read));
    }
    for config in &ours {
        work.node(config, &directory, &contents)?;
    }
    Ok(Restored {
        backup,
        from_cluster: manifest.cluster.clone(),
        shards: contents.len(),
        nodes: ours.iter().map(|config| config.node).collect(),
    })
}

/// The new cluster's nodes, if they can be one.
fn nodes(configs: &[Config], manifest: &Manifest) -> Result<BTreeMap<u64, NodeEntry>, BackupFault> {
    let refused = |reason: String| Err(BackupFault::Refused(reason));
    let entry = |config: &Config| {
        let wire::Node { id, peer_address, client_address } = config.entry().map_err(BackupFault::Refused)?;
        Ok((id, NodeEntry { peer_address, client_address }))
    };
    let nodes: BTreeMap<u64, NodeEntry> = configs.iter().map(entry).collect::<Result<_, BackupFault>>()?;
    if nodes.len() != configs.len() {
        return refused("a node is named twice".to_owned());
    }
    let id = |text: &str| u128::from_str_radix(text, 16).ok();
    let mut clusters = configs.iter().map(|config| id(&config.cluster));
    if clusters.clone().any(|cluster| cluster == id(&manifest.cluster)) {
        return refused(format!(
            "cluster: {} is the id of the cluster that the backup was taken of; a new one needs an id of its own, so that \
             their nodes never mix",
            manifest.cluster
        ));
    }
    let first = clusters.next();
    if clusters.any(|cluster| Some(cluster) != first) {
        return refused("cluster: the configurations name different clusters".to_owned());
    }
    Ok(nodes)
}

struct Work<'a> {
    folder: &'a Folder,
    configs: &'a [Config],
    /// What is applied behind the backup.
    logs: Option<&'a Logs>,
    /// Commands that the cluster passed over, by shard.
    passed_over: BTreeMap<u32, Vec<FailedCommand>>,
    /// Behind which entry of its log each shard is followed, if it is.
    places: BTreeMap<u32, u64>,
    watch: &'a BackupWatch<'a>,
    progress: Progress,
}

impl Work<'_> {
    fn node(
        &mut self,
        config: &Config,
        directory: &KeptDirectory,
        shards: &[(u32, Contents)],
    ) -> Result<(), BackupFault> {
        let data = &config.data;
        let disk = RealDisk::open(data).map_err(|fault| BackupFault::Refused(fault.to_string()))?;
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let half = Path::new(HALF);
        if !is_half_restored(&*disk) {
            for name in ["log", "shards", "directory"] {
                if data.join(name).exists() {
                    return Err(BackupFault::Refused(format!(
                        "{}: it holds a node's data; name an empty folder in node {}'s configuration",
                        data.display(),
                        config.node
                    )));
                }
            }
            disk.create(half).and_then(|file| file.sync()).map_err(at(data))?;
            disk.sync_dir(Path::new("")).map_err(at(data))?;
        }
        let half_restored = disk.open(half).map_err(at(data))?;
        if half_restored.size().map_err(at(data))? > 0 {
            until::clear(data)?;
        } else if self.logs.is_some() {
            let noted = half_restored.write_at(b"until", 0).and_then(|()| half_restored.sync());
            noted.map_err(at(data))?;
        }
        for (group, contents) in shards {
            let held = directory.directory().shard(GroupId(*group));
            let Some(shard) = held.filter(|shard| shard.holders.contains(&config.node)) else { continue };
            let members = self.members(&shard.holders);
            let base = folder_of(*group);
            self.shard(&disk, (*group, base.as_path()), contents, &members).map_err(|fault| match fault {
                BackupFault::File { path, source } if Path::new(&path) == base => {
                    at(&data.join(&base))(source)
                }
                // Also a file of the backup, which is named already.
                BackupFault::File { .. }
                | BackupFault::Damaged(_)
                | BackupFault::Refused(_)
                | BackupFault::Client(_) => fault,
            })?;
        }
        let all: Vec<u64> = self.configs.iter().map(|config| config.node).collect();
        directory.write(disk.clone(), &self.members(&all)).map_err(at(data))?;
        disk.remove(half).and_then(|()| disk.sync_dir(Path::new(""))).map_err(at(data))
    }

    fn members(&self, nodes: &[u64]) -> fen_raft::Members {
        peers(&self.configs.iter().filter(|config| nodes.contains(&config.node)).collect::<Vec<_>>())
    }

    /// Writes one shard's books into a folder of their own, and puts them in force.
    fn shard(
        &mut self,
        disk: &Arc<dyn Disk>,
        (group, base): (u32, &Path),
        contents: &Contents,
        members: &fen_raft::Members,
    ) -> Result<(), BackupFault> {
        let broken = |fault: io::Error| at(base)(fault);
        let before = ShardFolder::open(disk.clone(), base.to_path_buf()).map_err(broken)?;
        let next = before.successor().map_err(broken)?;
        let journal = next.journal().map_err(broken)?;
        for segment in &contents.segments {
            let path = self.folder.segment(&file_name(segment.number, &segment.hash));
            let bytes = self.folder.read(&path)?;
            // Refused where the bytes are not those of the hash.
            let installed = journal.install_segment(segment.number, &segment.hash, &bytes);
            installed.map_err(|fault| BackupFault::Refused(format!("{}: {fault}", path.display())))?;
            self.tell(segment.size);
        }
        let mut store = next.store().map_err(broken)?;
        let tables = contents.pages.iter().map(|page| page.id.table);
        let draft = checkpoint::draft(&mut store, tables);
        let mut draft = draft.map_err(|fault| broken(io::Error::other(fault)))?;
        for page in &contents.pages {
            let path = self.folder.page(page.hash);
            let mut bytes = self.folder.read(&path)?;
            if bytes.len() != PAGE_BYTES || Sha256::digest(&bytes)[..page.hash.len()] != page.hash {
                return Err(BackupFault::Damaged(path.display().to_string()));
            }
            if page.id == TIME_PAGE && self.logs.is_none() {
                set_followed(&mut bytes, self.places.get(&group).copied());
            }
            draft.put(page.id, &bytes).map_err(|fault| broken(io::Error::other(fault)))?;
            self.tell(PAGE_BYTES as u64);
        }
        // The books are the new shard's own, and its log begins behind them.
        let founding = Mark::founding(members).map_err(broken)?;
        let mut header = contents.header.to_vec();
        if self.logs.is_none() {
            set_mark(&mut header, &founding).map_err(broken)?;
        }
        draft.finish(&header).map_err(|fault| broken(io::Error::other(fault)))?;
        drop(draft);
        drop((store, journal));
        if let Some(logs) = self.logs {
            let listed = self.passed_over.get(&group).cloned().unwrap_or_default();
            logs.apply(group, &next, (founding, listed), &mut |bytes| self.tell(bytes))?;
        }
        next.take_over(&before).map_err(broken)
    }

    fn tell(&mut self, bytes: u64) {
        self.progress.bytes_done += bytes;
        (self.watch)(self.progress);
    }
}
