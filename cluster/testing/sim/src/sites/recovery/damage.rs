//! Destroys files of the log archive and of the backups, and checks what the status promises about the rest.

use super::export_disk;
use crate::sites::{TwoSiteRun, collect_files};
use fen_api::cluster_status::ClusterStatus;
use fen_cluster::Config;
use fen_cluster::backup::{self, RestorePoint};
use fen_cluster::node::restorable;
use fen_store::disk::Disk as _;
use std::fs;
use std::path::{Path, PathBuf};

fn real_files(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths.into_iter().flat_map(|path| if path.is_dir() { real_files(&path) } else { vec![path] }).collect()
}

impl TwoSiteRun {
    /// Deletes or corrupts some files of the log archive, or all. Returns whether it has.
    pub(super) fn damage_archive(&mut self) -> bool {
        let (mut paths, archive) = (Vec::new(), self.primary_archive.clone());
        collect_files(&archive, Path::new(""), &mut paths);
        let (kind, group) = (self.rng.below(8), self.rng.between(0, 4).to_string());
        let is_in_group = |path: &&PathBuf| path.iter().nth(1).is_some_and(|name| *name == *group);
        let (fault, doomed): (_, Vec<&PathBuf>) = match kind {
            0 => ("ArchiveLost", paths.iter().collect()),
            1 => {
                let logs: Vec<_> = paths.iter().filter(is_in_group).collect();
                ("ArchiveEndLost", logs[self.rng.random_index(logs.len() + 1)..].to_vec())
            }
            2 | 3 => ("ArchiveFilesLost", paths.iter().filter(|_| self.rng.chance(50_000)).collect()),
            _ => return false,
        };
        self.trace.record_fault(fault, &format!("{} files", doomed.len()));
        for path in &doomed {
            if kind == 3 {
                let size = archive.open(path).and_then(|file| file.size()).unwrap_or(0);
                archive.flip_bit(path, self.rng.below(size.max(1)), 0);
            } else {
                archive.remove(path).expect("the archive's disk has no injected faults");
            }
        }
        !doomed.is_empty()
    }

    /// Deletes all backups, or deletes or corrupts one of their files. Returns whether it has.
    pub(super) fn damage_backups(&mut self, directory: &Path) -> bool {
        let (paths, kind) = (real_files(&directory.join("backup")), self.rng.below(10));
        if kind > 2 || paths.is_empty() {
            return false;
        }
        // Some names contain the real time, so their order would differ between runs of a seed.
        let pages: Vec<_> = paths.iter().filter(|path| path.iter().any(|name| name == "pages")).collect();
        let page = pages.get(self.rng.random_index(pages.len().max(1)));
        self.trace.record_fault(if kind == 0 { "BackupsLost" } else { "BackupFileLost" }, "");
        let damaged = match page {
            Some(page) if kind == 1 => fs::remove_file(page),
            Some(page) if kind == 2 => fs::write(page, vec![0x5a; fen_store::checkpoint::PAGE_BYTES]),
            Some(_) | None => paths.iter().try_for_each(fs::remove_file),
        };
        damaged.is_ok()
    }

    /// Checks that the bank can be restored to the time that the status reports.
    pub(super) async fn check_restorable_time(&mut self, directory: &Path) -> Result<(), String> {
        let contexts = self.sites[0]
            .hosts
            .iter()
            .filter_map(|host| Some(host.running_node.as_ref()?.0.context().clone()));
        let mut status = ClusterStatus::default();
        for context in contexts.collect::<Vec<_>>() {
            restorable::check_once(&context).await;
            status.healths.push(context.probe_health().await);
            status.reply = context.status();
            status.groups.extend(status.reply.groups.clone());
        }
        let backup_at_ms = status.healths.iter().filter_map(|health| health.backup_at_ms).max();
        let Some(promised_ms) = status.restorable_until_ms() else {
            self.trace.record_coverage("status promised no restore");
            return Ok(());
        };
        let (backups, archive) = (directory.join("backup"), directory.join("archive"));
        fs::create_dir_all(&archive)
            .and_then(|()| export_disk(&self.primary_archive, &archive))
            .map_err(|error| error.to_string())?;
        let config = Config {
            cluster_id: "beef".to_owned(),
            data_dir: directory.join("trial"),
            archive: None,
            ..self.sites[0].node_config(0)
        };
        let restored = if Some(promised_ms) == backup_at_ms {
            backup::restore(&backups, None, &[config], None, &|_progress| {})
        } else {
            self.trace.record_coverage("restored to the time that status promised");
            let target = RestorePoint { target_time_ns: promised_ms * 1_000_000, log_archive_path: archive };
            backup::restore_to_point_in_time(&backups, (None, &target), &[config], None, &|_progress| {})
        };
        restored
            .map(drop)
            .map_err(|error| format!("status promised a restore up to {promised_ms} ms, but: {error}"))
    }
}
