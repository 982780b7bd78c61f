//! Bootstraps a new cluster from a backup, before its nodes are started.
//!
//! Each node gets the same ledger for every shard that it hosts, and a log that contains only the group's
//! bootstrap entry, so all replicas start fully caught up. In-flight cross-shard transfers resume from there,
//! as after any restart.
//!
//! **Invariants.** A directory that contains a node's data is never overwritten. A partially restored
//! directory is reported when a node is started on it, and can be restored into again, from any backup: the
//! earlier attempt's shards are discarded. The directories of one command all count as partially restored until
//! the last one is written. Every page and segment is verified against its hash. Each directory records what was
//! restored into it, and nodes whose records differ reject each other (`fen_net`'s `restore_origin.rs`).

use super::personal_data::{PersonalDataRestore, restored_directories};
use super::point_in_time::{self, ArchivedLogs, RestorePoint};
use super::{
    BackupDirectory, BackupError, BackupProgress, Manifest, ProgressCallback, file_error,
    raft_members_from_configs, rejection_error, sha256_hex,
};
use crate::directory::{DirectoryBackup, NodeEntry, Standby};
use crate::log_archive::read_file;
use fen_api::wire;
use fen_base::config::Config;
use fen_base::environment::open_archive_with_key_file;
use fen_raft::{GroupId, SnapshotMetadata};
use fen_shard::shard_dir::ShardDir;
use fen_shard::skipped::FailedCommand;
use fen_shard::snapshot::SnapshotContents;
use fen_shard::{CHECKPOINT_TIME_PAGE, replace_snapshot_mark, set_replicated_primary_index, shard_dir};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::disk::{Disk, RealDisk};
use fen_store::log_archive::ArchiveError;
use fen_store::segment::file_name;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

/// Marker file that exists in a node's data directory while a restore is in progress.
const RESTORE_MARKER_FILE: &str = "RESTORING";
/// The file in a node's data directory that describes what was restored into it.
const RESTORE_ORIGIN_FILE: &str = "RESTORED_FROM";

/// The result of a restore.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RestoreOutcome {
    /// The backup's name.
    pub backup_name: String,
    /// The cluster from which the backup was taken.
    pub source_cluster_id: String,
    /// The number of shards.
    pub shard_count: usize,
    /// The nodes whose data was written.
    pub restored_nodes: Vec<u64>,
    /// What the backup lacks.
    pub lacks: Vec<String>,
}

/// Returns whether a node's data directory contains an incomplete restore.
pub fn is_partially_restored(disk: &dyn Disk) -> bool {
    disk.open(Path::new(RESTORE_MARKER_FILE)).is_ok()
}

/// Returns the description of what was restored into a data directory. It is empty if the node was not restored, or
/// was restored by a release up to 0.3.0.
pub fn read_restore_origin(disk: &dyn Disk) -> io::Result<String> {
    let file = match disk.open(Path::new(RESTORE_ORIGIN_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        opened => opened?,
    };
    Ok(String::from_utf8_lossy(&file.read_all()?).trim_end().to_owned())
}

/// Describes the inputs that determine the restored state. A backup's name contains the hash of its manifest. Paths
/// are omitted, because they can differ between machines. Nodes compare this text, so its format must not change.
fn describe_restore_origin(
    backup_name: &str,
    target: Option<&RestorePoint>,
    standby_site: Option<&str>,
    nodes: &BTreeMap<u64, NodeEntry>,
) -> String {
    let name = BackupDirectory::name(Path::new(backup_name));
    let until = target.map_or_default(|target| {
        let time = jiff::Timestamp::from_nanosecond(i128::from(target.target_time_ns)).unwrap_or_default();
        format!(" until {time}")
    });
    let standby = standby_site.map_or_default(|site| format!(" as standby {site}"));
    let nodes: Vec<String> = nodes
        .iter()
        .map(|(id, node)| format!("{id} {} {}", node.peer_address, node.client_address))
        .collect();
    let nodes_hash = sha256_hex(nodes.join("\n").as_bytes());
    format!("backup {name}{until}{standby} (hash of node ids and addresses: {})", &nodes_hash[..16])
}

/// Restores the data of all nodes, or of `only` one. `configs` must list every node of the new cluster.
/// `backup` names a backup in the directory and defaults to the latest.
pub fn restore(
    backup_dir: impl Into<BackupDirectory>,
    backup: Option<&str>,
    configs: &[Config],
    only: Option<u64>,
    on_progress: &ProgressCallback<'_>,
) -> Result<RestoreOutcome, BackupError> {
    restore_all_nodes(&backup_dir.into(), (backup, None, None), configs, only, on_progress)
}

/// Restores a standby site with the given name, which continues from the backup by following the same
/// cluster's log archive.
pub fn restore_standby(
    backup_dir: impl Into<BackupDirectory>,
    (backup, site, archive): (Option<&str>, &str, &Path),
    configs: &[Config],
    only: Option<u64>,
    on_progress: &ProgressCallback<'_>,
) -> Result<RestoreOutcome, BackupError> {
    restore_all_nodes(&backup_dir.into(), (backup, None, Some((site, archive))), configs, only, on_progress)
}

/// Restores to a point in time after the backup by replaying the archived logs. Without a name, uses the
/// latest complete backup before that time.
pub fn restore_to_point_in_time(
    backup_dir: impl Into<BackupDirectory>,
    (backup, target): (Option<&str>, &RestorePoint),
    configs: &[Config],
    only: Option<u64>,
    on_progress: &ProgressCallback<'_>,
) -> Result<RestoreOutcome, BackupError> {
    restore_all_nodes(&backup_dir.into(), (backup, Some(target), None), configs, only, on_progress)
}

/// Builds the initial standby state of a cluster from its site name and the archive that it follows.
fn initial_standby_state(
    backup_dir: &BackupDirectory,
    manifest: &Manifest,
    (site, archive): (&str, &Path),
) -> Result<Standby, BackupError> {
    fen_objects::reject_mounted_bucket(archive).map_err(rejection_error)?;
    let starts = point_in_time::log_starts_after_backup(backup_dir, manifest)?.ok_or_else(|| {
        let reason = "this backup cannot be rolled forward: take a new one after `fen cluster upgrade`";
        BackupError::InvalidRequest(reason.to_owned())
    })?;
    let reached = starts.values().map(|start| start.latest_log_time).max().unwrap_or_default();
    let positions =
        starts.into_iter().map(|(group, start)| (group, start.last_backed_up_log_index)).collect();
    Ok(Standby::from_backup(site, &manifest.source_cluster_id, archive.to_owned(), positions, reached))
}

/// Checks that a standby's node can read the primary's archive with its own backup key.
fn check_node_reads_archive(config: &Config, archive: &Path, cluster: &str) -> Result<(), BackupError> {
    let rejected = |error: &dyn std::fmt::Display| {
        rejection_error(format!("node {} needs the primary site's backup key: {error}", config.node_id))
    };
    let disk = open_archive_with_key_file(archive, config.backup_key_path().as_deref())
        .map_err(|error| rejected(&error))?;
    match read_file(&*disk, &Path::new(cluster).join("0/reached")) {
        Err(ArchiveError::Io { source, .. }) if source.kind() == io::ErrorKind::InvalidInput => {
            Err(rejected(&source))
        }
        // The running standby reports an archive that is unavailable.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Plans the restore of the data outside the logs. `replayed` is the archive whose logs continue the backup.
fn plan_personal_data<'a>(
    backup_dir: &'a BackupDirectory,
    (name, manifest): (&str, &'a Manifest),
    replayed: Option<&Path>,
    configs: &[Config],
) -> Result<PersonalDataRestore<'a>, BackupError> {
    let mut personal_data = PersonalDataRestore::plan(backup_dir, name, manifest)?;
    let configured = configs.iter().find_map(|config| Some(config.archive.as_ref()?.directory.as_path()));
    let explicit = backup_dir.log_archive_path.as_deref();
    if let Some(archive) = replayed.or(explicit).or(configured) {
        match personal_data.add_archive(archive) {
            // A new cluster's archive, or a standby's copy of the primary's, need not exist yet.
            Err(BackupError::File { source, .. })
                if source.kind() == io::ErrorKind::NotFound && explicit.is_none() => {}
            added => added?,
        }
    }
    Ok(personal_data)
}

fn restore_all_nodes(
    backup_dir: &BackupDirectory,
    (backup_name, target, standby_source): (Option<&str>, Option<&RestorePoint>, Option<(&str, &Path)>),
    node_configs: &[Config],
    only: Option<u64>,
    on_progress: &ProgressCallback<'_>,
) -> Result<RestoreOutcome, BackupError> {
    let backup_name = match (backup_name, target) {
        (Some(name), _) => name.to_owned(),
        (None, Some(target)) => point_in_time::latest_backup_before(backup_dir, target)?,
        (None, None) => backup_dir.list_backups()?.pop().ok_or_else(|| {
            BackupError::InvalidRequest(format!("{}: no completed backup found", backup_dir.path.display()))
        })?,
    };
    let manifest = backup_dir.read_manifest(&backup_name)?;
    let stored = DirectoryBackup::read(&backup_dir.read_by_hash(&manifest.cluster_directory_hash)?);
    let stored = stored.map_err(|error| {
        BackupError::InvalidRequest(format!("{backup_name}: cannot read its cluster directory: {error}"))
    })?;
    let logs = target.map(|target| ArchivedLogs::open(backup_dir, &manifest, target)).transpose()?;
    let stored = match &logs {
        Some(logs) => logs.directory_at_target_time(stored)?,
        None => stored,
    };
    let standby = standby_source
        .map(|standby_source| initial_standby_state(backup_dir, &manifest, standby_source))
        .transpose()?;
    let nodes = validate_new_cluster_nodes(node_configs, &manifest)?;
    let origin = describe_restore_origin(&backup_name, target, standby_source.map(|(site, _)| site), &nodes);
    let selected: Vec<&Config> =
        node_configs.iter().filter(|config| only.is_none_or(|only| only == config.node_id)).collect();
    if selected.is_empty() {
        return Err(BackupError::InvalidRequest("no configuration matches the specified node".to_owned()));
    }
    let followed = standby_source.map(|(_, archive)| archive);
    if let Some(archive) = followed {
        selected
            .iter()
            .try_for_each(|config| check_node_reads_archive(config, archive, &manifest.source_cluster_id))?;
    }
    let replayed = followed.or(target.map(|target| target.log_archive_path.as_path()));
    let personal_data = plan_personal_data(backup_dir, (&backup_name, &manifest), replayed, node_configs)?;
    let skipped = |group| (group, stored.directory().skipped_commands_of_shard(group));
    let skipped_commands = stored.directory().all_shard_entries().map(|shard| skipped(shard.group)).collect();
    let directory =
        stored.bootstrap_on_nodes(nodes).map_err(rejection_error)?.with_origin(manifest.origin_cluster_id());
    let standby_start_log_indexes =
        standby.as_ref().map_or_default(|standby| standby.primary_log_indexes.clone());
    let directory = standby.into_iter().fold(directory, DirectoryBackup::into_standby);
    let (logs, progress) = (logs.as_ref(), BackupProgress::default());
    let mut job = RestoreJob {
        backup_dir,
        node_configs,
        archived_logs: logs,
        skipped_commands,
        standby_start_log_indexes,
        on_progress,
        progress,
    };
    let mut contents = Vec::new();
    for shard in directory.directory().all_shard_entries() {
        let (group, holders) = (shard.group, &shard.replica_nodes);
        let decoded = read_ancestor_snapshot(
            backup_dir,
            &manifest,
            logs.map_or(group, |logs| logs.shard_log_lineage(group)[0].0),
        )?;
        let copies = selected.iter().filter(|config| holders.contains(&config.node_id)).count() as u64;
        let segments: u64 = decoded.segments.iter().map(|segment| segment.size_bytes).sum();
        let log = logs.map_or(0, |logs| logs.replay_size_bytes(group));
        job.progress.bytes_total += copies * (segments + log + (decoded.pages.len() * PAGE_BYTES) as u64);
        contents.push((group, decoded));
    }
    let disks: Vec<Arc<dyn Disk>> =
        selected.iter().map(|config| open_unused_data_directory(config)).collect::<Result<_, _>>()?;
    for (config, disk) in selected.iter().zip(&disks) {
        begin_restore(&**disk, &config.data_dir, &origin).map_err(file_error(&config.data_dir))?;
    }
    for (config, disk) in selected.iter().zip(&disks) {
        job.restore_node(config, disk, &directory, &contents)?;
        personal_data.write(config, &**disk, directory.directory())?;
    }
    for (config, disk) in selected.iter().zip(&disks) {
        finish_restore(&**disk).map_err(file_error(&config.data_dir))?;
    }
    Ok(RestoreOutcome {
        backup_name,
        source_cluster_id: manifest.source_cluster_id.clone(),
        shard_count: contents.len(),
        restored_nodes: selected.iter().map(|config| config.node_id).collect(),
        lacks: personal_data.lacks,
    })
}

/// Opens and locks a node's data directory, which must be empty or partially restored.
fn open_unused_data_directory(config: &Config) -> Result<Arc<dyn Disk>, BackupError> {
    let data = &config.data_dir;
    let disk = RealDisk::open(data).map_err(rejection_error)?;
    let has_data = ["log", "shards", "directory"].iter().any(|name| data.join(name).exists());
    if has_data && !is_partially_restored(&disk) {
        return Err(BackupError::InvalidRequest(format!(
            "{}: already contains a node's data; specify an empty directory in node {}'s configuration",
            data.display(),
            config.node_id
        )));
    }
    Ok(Arc::new(disk))
}

/// Marks a data directory as partially restored, and removes the shards and the personal data of an earlier attempt. It may have
/// used another backup or target time, and a journal would take its segments for part of the restored history.
/// Also records the `origin` of this attempt.
fn begin_restore(disk: &dyn Disk, data: &Path, origin: &str) -> io::Result<()> {
    let is_repeated = is_partially_restored(disk);
    if !is_repeated {
        disk.create(Path::new(RESTORE_MARKER_FILE))?.sync()?;
    }
    let mut origin_file = fs::File::create(data.join(RESTORE_ORIGIN_FILE))?;
    writeln!(origin_file, "{origin}")?;
    origin_file.sync_all()?;
    for directory in restored_directories().filter(|_| is_repeated).chain(["shards"]) {
        match fs::remove_dir_all(data.join(directory)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    disk.sync_dir(Path::new(""))
}

/// Marks a data directory as completely restored.
fn finish_restore(disk: &dyn Disk) -> io::Result<()> {
    disk.remove(Path::new(RESTORE_MARKER_FILE))?;
    disk.sync_dir(Path::new(""))
}

/// Returns the snapshot in the backup from which a shard's ledger derives.
pub(super) fn read_ancestor_snapshot(
    backup_dir: &BackupDirectory,
    manifest: &Manifest,
    group: u32,
) -> Result<SnapshotContents, BackupError> {
    let part = manifest.shards.iter().find(|part| part.group == group);
    let part = part
        .ok_or_else(|| BackupError::InvalidRequest(format!("the backup does not contain shard {group}")))?;
    let contents = backup_dir.read_contents_list(part)?;
    part.check_history_is_complete(&contents)
        .map_err(|error| rejection_error(format!("{error}; restore another backup")))?;
    Ok(contents)
}

/// Validates that the configurations form one new cluster and returns its nodes.
fn validate_new_cluster_nodes(
    configs: &[Config],
    manifest: &Manifest,
) -> Result<BTreeMap<u64, NodeEntry>, BackupError> {
    let reject = |reason: String| Err(BackupError::InvalidRequest(reason));
    let entry = |config: &Config| {
        let wire::Node { id, peer_address, client_address } = config.node_entry().map_err(rejection_error)?;
        Ok((id, NodeEntry { peer_address, client_address }))
    };
    let nodes: BTreeMap<u64, NodeEntry> = configs.iter().map(entry).collect::<Result<_, BackupError>>()?;
    if nodes.len() != configs.len() {
        return reject("a node is listed more than once".to_owned());
    }
    let id = |text: &str| u128::from_str_radix(text, 16).ok();
    let mut clusters = configs.iter().map(|config| id(&config.cluster_id));
    if clusters.clone().any(|cluster| cluster == id(&manifest.source_cluster_id)) {
        return reject(format!(
            "cluster: {} is the id of the cluster that was backed up; the new cluster needs its own \
             id, so that their nodes never connect to each other",
            manifest.source_cluster_id
        ));
    }
    let first = clusters.next();
    if clusters.any(|cluster| Some(cluster) != first) {
        return reject("cluster: the configurations name different clusters".to_owned());
    }
    Ok(nodes)
}

struct RestoreJob<'a> {
    backup_dir: &'a BackupDirectory,
    node_configs: &'a [Config],
    /// The archived logs to replay after the backup.
    archived_logs: Option<&'a ArchivedLogs>,
    /// Commands that the cluster skipped, by shard.
    skipped_commands: BTreeMap<u32, Vec<FailedCommand>>,
    /// For a standby, the log index of each shard after which it starts following.
    standby_start_log_indexes: BTreeMap<u32, u64>,
    on_progress: &'a ProgressCallback<'a>,
    progress: BackupProgress,
}

impl RestoreJob<'_> {
    fn restore_node(
        &mut self,
        config: &Config,
        disk: &Arc<dyn Disk>,
        directory: &DirectoryBackup,
        shards: &[(u32, SnapshotContents)],
    ) -> Result<(), BackupError> {
        let data = &config.data_dir;
        for (group, contents) in shards {
            let shard_entry = directory.directory().shard_entry(GroupId(*group));
            let Some(held_shard) =
                shard_entry.filter(|held_shard| held_shard.replica_nodes.contains(&config.node_id))
            else {
                continue;
            };
            let members = self.raft_members(&held_shard.replica_nodes);
            let base = shard_dir(*group);
            self.restore_shard(disk, (*group, base.as_path()), contents, &members).map_err(|mut error| {
                // An error in a backup file already has its whole path.
                if let BackupError::File { path, .. } = &mut error
                    && Path::new(path) == base
                {
                    *path = data.join(&base).display().to_string();
                }
                error
            })?;
        }
        let all: Vec<u64> = self.node_configs.iter().map(|config| config.node_id).collect();
        directory.write(disk.clone(), &self.raft_members(&all)).map_err(file_error(data))
    }

    fn raft_members(&self, nodes: &[u64]) -> fen_raft::Members {
        raft_members_from_configs(
            &self.node_configs.iter().filter(|config| nodes.contains(&config.node_id)).collect::<Vec<_>>(),
        )
    }

    /// Writes one shard's ledger into its own directory and activates it.
    fn restore_shard(
        &mut self,
        disk: &Arc<dyn Disk>,
        (group, base): (u32, &Path),
        contents: &SnapshotContents,
        members: &fen_raft::Members,
    ) -> Result<(), BackupError> {
        let io_error = |error: io::Error| file_error(base)(error);
        let previous = ShardDir::open(disk.clone(), base.to_path_buf()).map_err(io_error)?;
        let next = previous.next_checkpoint_dir().map_err(io_error)?;
        // The ledger now belongs to the new shard, whose log starts after it.
        let bootstrap_mark = SnapshotMetadata::bootstrap(members).map_err(io_error)?;
        let start = self
            .archived_logs
            .is_none()
            .then(|| (&bootstrap_mark, self.standby_start_log_indexes.get(&group).copied()));
        let backup_dir = self.backup_dir;
        unpack_backup(backup_dir, contents, (&next, base), start, &mut |bytes| self.report_progress(bytes))?;
        if let Some(logs) = self.archived_logs {
            for log in logs.shard_log_lineage(group) {
                let skipped = self.skipped_commands.get(&log.0).cloned().unwrap_or_default();
                logs.apply(log, &next, (bootstrap_mark.clone(), skipped), &mut |bytes| {
                    self.report_progress(bytes);
                })?;
            }
        }
        next.activate(&previous).map_err(io_error)
    }

    fn report_progress(&mut self, bytes: u64) {
        self.progress.bytes_done += bytes;
        (self.on_progress)(self.progress);
    }
}

/// Writes a shard's snapshot from a backup into the empty shard directory `target`. `name` is the path shown in
/// errors. `start`, if given, holds the position at which the ledger's new log starts and, for a standby, its index
/// in the primary's log.
pub(super) fn unpack_backup(
    backup_dir: &BackupDirectory,
    contents: &SnapshotContents,
    (target, name): (&ShardDir, &Path),
    start: Option<(&SnapshotMetadata, Option<u64>)>,
    on_progress: &mut dyn FnMut(u64),
) -> Result<(), BackupError> {
    let io_error = |error: io::Error| file_error(name)(error);
    let journal = target.open_journal().map_err(io_error)?;
    for segment in &contents.segments {
        let path = backup_dir.segment_path(&file_name(segment.number, &segment.hash));
        let bytes = backup_dir.read(&path)?;
        // Fails if the bytes do not match the hash.
        let installed = journal.install_segment_and_merge(segment.number, &segment.hash, &bytes);
        installed.map_err(|error| BackupError::InvalidRequest(format!("{}: {error}", path.display())))?;
        on_progress(segment.size_bytes);
    }
    let mut store = target.open_checkpoint_store().map_err(io_error)?;
    let mut draft = store.begin_draft().map_err(|error| io_error(io::Error::other(error)))?;
    for page in &contents.pages {
        let path = backup_dir.page_path(page.hash);
        let mut bytes = backup_dir.read(&path)?;
        if bytes.len() != PAGE_BYTES || Sha256::digest(&bytes)[..page.hash.len()] != page.hash {
            return Err(BackupError::Corrupt(path.display().to_string()));
        }
        if let Some((_, followed)) = start.filter(|_| page.id == CHECKPOINT_TIME_PAGE) {
            set_replicated_primary_index(&mut bytes, followed);
        }
        draft.put_page(page.id, &bytes).map_err(|error| io_error(io::Error::other(error)))?;
        on_progress(PAGE_BYTES as u64);
    }
    let mut header = contents.header.to_vec();
    if let Some((mark, _)) = start {
        replace_snapshot_mark(&mut header, mark).map_err(io_error)?;
    }
    draft.finish(&header).map_err(|error| io_error(io::Error::other(error)))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    #[test]
    fn start_and_end_of_a_restore_survive_a_power_loss() {
        let data = tempfile::tempdir().unwrap();
        for seed in 0..16 {
            let disk = MemoryDisk::new();
            begin_restore(&disk, data.path(), "backup 1").unwrap();
            disk.simulate_power_loss(seed);
            assert!(is_partially_restored(&disk), "seed {seed}");
            finish_restore(&disk).unwrap();
            disk.simulate_power_loss(seed);
            assert!(!is_partially_restored(&disk), "seed {seed}");
        }
    }
}
