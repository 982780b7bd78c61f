//! Restores the keys and audit trails, without anything that is known to have been erased since.
//!
//! Keys and erasures come from the backup, from the newest backup of each of the bank's clusters in the directory, and from
//! the log archive. Every node gets the keys of its shards. Each audit trail goes to one node, so a query returns a line once.

use super::{Chunk, Listing};
use crate::access::AUDIT_DIRECTORY;
use crate::backup::{BackupDirectory, BackupError, Manifest, file_error};
use crate::customers::key_archive::for_each_archived_file;
use crate::customers::key_backup::{KEY_DIRECTORIES, KeyInstaller, KnownErasures};
use crate::directory::Directory;
use crate::files::is_backed_up_path;
use fen_base::config::Config;
use fen_store::disk::Disk;
use fen_store::log_archive::write_file_atomically;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Returns the directories of a node's data that this module writes.
pub(in crate::backup) fn restored_directories() -> impl Iterator<Item = &'static str> {
    KEY_DIRECTORIES.into_iter().chain([AUDIT_DIRECTORY])
}

/// What a restore writes outside the logs. See the module documentation.
pub(in crate::backup) struct PersonalDataRestore<'a> {
    backup_dir: &'a BackupDirectory,
    cluster: &'a str,
    listing: Listing,
    /// The keys of the backup and of the newest ones.
    key_chunks: Vec<Chunk>,
    /// The clusters of the same bank that have backups in the directory.
    related_clusters: BTreeSet<String>,
    archive: Option<Arc<dyn Disk>>,
    erasures: KnownErasures,
    /// What the restored cluster will lack.
    pub(in crate::backup) lacks: Vec<String>,
}

impl<'a> PersonalDataRestore<'a> {
    /// Reads the erasures of a backup and of the newest ones. Writes nothing.
    pub(in crate::backup) fn plan(
        backup_dir: &'a BackupDirectory,
        name: &str,
        manifest: &'a Manifest,
    ) -> Result<Self, BackupError> {
        let listing =
            manifest.personal_data.as_ref().map(|chunk| backup_dir.read_listing(chunk)).transpose()?;
        let mut restore = Self {
            backup_dir,
            cluster: &manifest.source_cluster_id,
            listing: Listing::default(),
            key_chunks: Vec::new(),
            related_clusters: BTreeSet::new(),
            archive: None,
            erasures: KnownErasures::default(),
            lacks: Vec::new(),
        };
        if let Some(listing) = listing {
            restore.add_erasures(&listing)?;
            restore.lacks.clone_from(&listing.lacks);
            restore.listing = listing;
        } else {
            let lacks = [
                "the keys of customers' names and of payment texts",
                "the texts of payment files",
                "the audit trail",
            ];
            restore.lacks =
                lacks.map(|what| format!("{what}, which an earlier release did not back up")).into();
        }
        for other_name in backup_dir.list_backups()?.iter().rev() {
            let Ok(other) = backup_dir.read_manifest(other_name) else { continue };
            let is_related = other.origin_cluster_id() == manifest.origin_cluster_id();
            if !is_related || restore.related_clusters.contains(&other.source_cluster_id) {
                continue;
            }
            let listing = other.personal_data.filter(|_| other_name != name);
            // An older backup is often restored because the newest is corrupt.
            match listing.map_or(Ok(()), |chunk| restore.add_erasures(&backup_dir.read_listing(&chunk)?)) {
                Ok(()) => drop(restore.related_clusters.insert(other.source_cluster_id)),
                Err(error) => {
                    restore.lacks.push(format!("the erasures that only {other_name} records: {error}"));
                }
            }
        }
        restore.related_clusters.insert(manifest.source_cluster_id.clone());
        Ok(restore)
    }

    fn add_erasures(&mut self, listing: &Listing) -> Result<(), BackupError> {
        for chunk in &listing.keys {
            self.erasures.add_rows(&self.backup_dir.read_chunk(chunk)?);
            if !self.key_chunks.contains(chunk) {
                self.key_chunks.push(chunk.clone());
            }
        }
        Ok(())
    }

    /// Reads the erasures in a log archive. Writes nothing.
    pub(in crate::backup) fn add_archive(&mut self, path: &Path) -> Result<(), BackupError> {
        let archive = self.backup_dir.open_archive(path)?;
        for cluster in &self.related_clusters {
            let mut add_rows = |rows: &[u8]| {
                self.erasures.add_rows(rows);
                Ok(())
            };
            for_each_archived_file(&*archive, cluster, &mut add_rows).map_err(file_error(path))?;
        }
        self.archive = Some(archive);
        Ok(())
    }

    fn read_file(&self, chunks: &[Chunk]) -> io::Result<Vec<u8>> {
        let parts: Result<Vec<_>, _> = chunks.iter().map(|chunk| self.backup_dir.read_chunk(chunk)).collect();
        Ok(parts.map_err(io::Error::other)?.concat())
    }

    /// Writes a node's share. `directory` is that of the restored cluster.
    pub(in crate::backup) fn write(
        &self,
        config: &Config,
        disk: &dyn Disk,
        directory: &Directory,
    ) -> Result<(), BackupError> {
        let written = self
            .write_keys(config, directory)
            .and_then(|()| self.write_audit_trails(config.node_id, disk, directory));
        written.map_err(|error| error.downcast().unwrap_or_else(file_error(&config.data_dir)))
    }

    fn write_keys(&self, config: &Config, directory: &Directory) -> io::Result<()> {
        let read = |chunk: &Chunk| self.backup_dir.read_chunk(chunk).map_err(io::Error::other);
        let mut installer = KeyInstaller::new(&config.data_dir, config.node_id, directory, &self.erasures)?;
        self.key_chunks.iter().try_for_each(|chunk| installer.add_rows(&read(chunk)?))?;
        if let Some(archive) = &self.archive {
            for_each_archived_file(&**archive, self.cluster, &mut |rows| installer.add_rows(rows))?;
        }
        installer.finish()
    }

    fn write_audit_trails(&self, node: u64, disk: &dyn Disk, directory: &Directory) -> io::Result<()> {
        let mut trails: BTreeMap<&Path, Vec<(&Path, &[Chunk])>> = BTreeMap::new();
        for (path, chunks) in self.listing.files.iter().filter(|(path, _)| is_backed_up_path(path)) {
            let path = Path::new(path);
            if let Some(trail) = path.parent().filter(|trail| trail.starts_with(AUDIT_DIRECTORY)) {
                trails.entry(trail).or_default().push((path, chunks));
            }
        }
        let assigned = trails.into_iter().zip(directory.nodes.keys().cycle());
        for ((trail, files), _) in assigned.filter(|(_, holder)| **holder == node) {
            disk.create_dir(trail)?;
            for (path, chunks) in files {
                write_file_atomically(disk, path, &self.read_file(chunks)?, 0).map_err(io::Error::other)?;
            }
        }
        Ok(())
    }
}
