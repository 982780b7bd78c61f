//! Fetches a snapshot of all shards into the backup directory, skipping the files that are already there.

use super::personal_data::fetch_personal_data;
use super::point_in_time::log_starts_after_backup;
use super::{
    BackupDirectory, BackupError, BackupProgress, MANIFEST_FORMAT_VERSION, Manifest, ManifestShardEntry,
    ProgressCallback, SnapshotSource, VerificationScope, rejection_error,
};
use crate::directory::DirectoryBackup;
use bytes::Bytes;
use fen_api::ClientError;
use fen_api::wire::{self, backup_piece_request::ChunkSelector};
use fen_shard::snapshot::{SnapshotContents, SnapshotPageEntry, SnapshotSegmentEntry, pack_page_id};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::segment::{SegmentHash, file_name};
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::collections::{BTreeSet, HashSet};
use std::path::Path;

/// The maximum number of snapshot attempts. A snapshot is lost when its shard's leader changes, but the data
/// already fetched is reused.
const SNAPSHOT_ATTEMPTS_MAX: u32 = 20;
/// The number of pages per request.
const PAGES_PER_CHUNK: usize = 32;

/// The result of a completed backup.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct BackupOutcome {
    /// The name of its manifest in the backup directory.
    pub manifest_name: String,
    /// The final byte counts.
    pub progress: BackupProgress,
    /// The inconsistencies between shards. They exist in the ledger itself, not only in the backup.
    pub shard_inconsistencies: Vec<String>,
    /// Corrupt files of earlier backups that the cluster can no longer supply.
    pub corrupt_files: Vec<String>,
    /// A message for each shard of an earlier backup that omits history. Such a backup cannot be restored.
    pub incomplete_backups: Vec<String>,
    /// What this backup lacks, because the cluster could not supply it.
    pub lacks: Vec<String>,
    /// The positions after which the log archive must continue this backup.
    pub logs: Vec<wire::BackedUpLog>,
}

impl BackupOutcome {
    /// Returns what the nodes are told of a backup in this directory that was begun at `at_ms`. Defects of earlier backups
    /// do not affect it.
    pub fn report(&self, directory: &Path, at_ms: u64) -> wire::BackupCompletedRequest {
        wire::BackupCompletedRequest {
            at_ms,
            is_checked: self.shard_inconsistencies.is_empty() && self.lacks.is_empty(),
            manifest: directory.join(&self.manifest_name).display().to_string(),
            logs: self.logs.clone(),
            trial_restore: None,
        }
    }
}

/// Like [`take_and_verify_backup`], but returns only the backup's name and its byte counts.
pub async fn take_backup(
    client: &impl SnapshotSource,
    backup_directory: impl Into<BackupDirectory>,
    verify_all: bool,
    on_progress: &ProgressCallback<'_>,
) -> Result<(String, BackupProgress), BackupError> {
    let outcome = take_and_verify_backup(client, backup_directory, verify_all, on_progress).await?;
    Ok((outcome.manifest_name, outcome.progress))
}

/// Takes a backup into `backup_directory`, which may contain earlier ones. Also verifies the existing files,
/// a seventh each day or all of them with `verify_all`, and fetches corrupt ones again.
pub async fn take_and_verify_backup(
    client: &impl SnapshotSource,
    backup_directory: impl Into<BackupDirectory>,
    verify_all: bool,
    on_progress: &ProgressCallback<'_>,
) -> Result<BackupOutcome, BackupError> {
    let backup_directory: BackupDirectory = backup_directory.into();
    backup_directory.storage.prepare_for_writing(backup_directory.encryption_keys.is_some())?;
    backup_directory.reject_mixed_encryption()?;
    let _lock = backup_directory.lock_for_backup().await?;
    let mut snapshots = 0;
    loop {
        snapshots += 1;
        let started = client.begin_backup().await?;
        let fetch = BackupFetcher {
            client,
            backup_directory: &backup_directory,
            snapshot_id: started.picture,
            verification_scope: if verify_all {
                VerificationScope::AllFiles
            } else {
                VerificationScope::for_today()
            },
            known_corrupt_names: backup_directory.known_corrupt_names(),
            on_progress,
            progress: Mutex::default(),
        };
        match fetch.complete_backup(started).await {
            // The node that held the snapshot is no longer the leader, or is unreachable.
            Err(BackupError::Client(ClientError::Refused(_) | ClientError::Unreachable { .. }))
                if snapshots < SNAPSHOT_ATTEMPTS_MAX => {}
            result => return result,
        }
    }
}

struct BackupFetcher<'a, S> {
    client: &'a S,
    backup_directory: &'a BackupDirectory,
    snapshot_id: u64,
    verification_scope: VerificationScope,
    known_corrupt_names: BTreeSet<String>,
    on_progress: &'a ProgressCallback<'a>,
    progress: Mutex<BackupProgress>,
}

impl<S: SnapshotSource> BackupFetcher<'_, S> {
    /// Fetches a snapshot that has just been taken and the data outside the logs, and writes the manifest.
    async fn complete_backup(&self, started: wire::BackupReply) -> Result<BackupOutcome, BackupError> {
        let (backup_directory, snapshot_time) = (self.backup_directory, jiff::Timestamp::now());
        let shards = try_join_all(started.parts.iter().map(|part| self.fetch_shard(part))).await?;
        let stored = DirectoryBackup::read(&started.directory).map_err(rejection_error)?;
        let nodes: Vec<u64> = stored.directory().nodes.keys().copied().collect();
        let scope = self.verification_scope;
        let (personal_data, lacks) =
            fetch_personal_data(self.client, backup_directory, &started.cluster_id, &nodes, scope).await?;
        let manifest = Manifest {
            format_version: MANIFEST_FORMAT_VERSION,
            source_cluster_id: started.cluster_id,
            cluster_directory_hash: backup_directory.store_by_hash(&started.directory, scope)?,
            shards,
            origin_cluster_id: stored.directory().origin_cluster_id.clone(),
            personal_data: Some(personal_data),
        };
        let defects = backup_directory.find_defects(scope)?;
        let starts = log_starts_after_backup(backup_directory, &manifest)?.unwrap_or_default();
        let logs = starts.into_iter().map(|(group, start)| wire::BackedUpLog {
            group,
            last_index: start.last_backed_up_log_index,
            last_time: start.latest_log_time,
        });
        let manifest_name = backup_directory.write_manifest(&manifest, snapshot_time)?;
        backup_directory.remove_unreferenced_personal_data()?;
        Ok(BackupOutcome {
            manifest_name,
            progress: *self.progress.lock(),
            shard_inconsistencies: started.faults,
            corrupt_files: defects.corrupt_files.iter().map(|path| path.display().to_string()).collect(),
            incomplete_backups: defects.incomplete_backups,
            lacks,
            logs: logs.collect(),
        })
    }

    fn update_progress(&self, change: impl FnOnce(&mut BackupProgress)) {
        let mut progress = self.progress.lock();
        change(&mut progress);
        (self.on_progress)(*progress);
    }

    async fn read_chunk(
        &self,
        part: &wire::BackupShardLocation,
        selector: ChunkSelector,
    ) -> Result<wire::BackupChunk, BackupError> {
        let (group, node) = (part.group, part.node);
        let request =
            wire::BackupChunkRequest { picture: self.snapshot_id, group, node, what: Some(selector) };
        let chunk = self.client.read_backup(&request).await?;
        if chunk.content.is_empty() {
            return Err(malformed_chunk());
        }
        Ok(chunk)
    }

    /// Reads an object that is transferred in chunks.
    async fn read_all_chunks(
        &self,
        part: &wire::BackupShardLocation,
        selector: impl Fn(u64) -> ChunkSelector,
    ) -> Result<Vec<u8>, BackupError> {
        let mut all = Vec::new();
        loop {
            let chunk = self.read_chunk(part, selector(all.len() as u64)).await?;
            all.extend_from_slice(&chunk.content);
            if all.len() as u64 >= chunk.size {
                return Ok(all);
            }
        }
    }

    async fn fetch_shard(&self, part: &wire::BackupShardLocation) -> Result<ManifestShardEntry, BackupError> {
        let listed = self.read_all_chunks(part, ChunkSelector::ContentsFrom).await?;
        let contents = SnapshotContents::decode(Bytes::from(listed.clone())).ok_or_else(malformed_chunk)?;
        if let Some(number) = contents.first_omitted_segment(0) {
            return Err(BackupError::InvalidRequest(format!(
                "shard {} on node {} cannot read segment {number}; check that its archive is available, then \
                 restart the node",
                part.group, part.node
            )));
        }
        let segments: u64 = contents.segments.iter().map(|segment| segment.size_bytes).sum();
        self.update_progress(|progress| {
            progress.bytes_total += segments + (contents.pages.len() * PAGE_BYTES) as u64;
        });
        for segment in &contents.segments {
            self.fetch_segment(part, segment).await?;
        }
        self.fetch_pages(part, &contents.pages).await?;
        Ok(ManifestShardEntry {
            group: part.group,
            table_of_contents_hash: self.backup_directory.store_by_hash(&listed, self.verification_scope)?,
        })
    }

    /// Returns whether a file is present. Its contents are verified if it is in this run's verification scope or
    /// was corrupt in the last run; otherwise only its name and size are checked.
    fn has_valid_file(&self, path: &Path, size: u64, is_valid: impl Fn(&[u8]) -> bool) -> bool {
        let is_valid: &dyn Fn(&[u8]) -> bool = &is_valid;
        let is_due = self.verification_scope.includes_file(path)
            || self.known_corrupt_names.contains(&BackupDirectory::name(path));
        self.backup_directory.has_valid_file(path, size, is_due.then_some(is_valid))
    }

    async fn fetch_segment(
        &self,
        part: &wire::BackupShardLocation,
        segment: &SnapshotSegmentEntry,
    ) -> Result<(), BackupError> {
        let SnapshotSegmentEntry { number, hash, size_bytes } = *segment;
        let path = self.backup_directory.segment_path(&file_name(number, &hash));
        let is_present = self.has_valid_file(&path, size_bytes, |bytes| SegmentHash::compute(bytes) == hash);
        if !is_present {
            let selector = |offset| ChunkSelector::Segment(wire::SegmentChunkRequest { number, offset });
            let bytes = self.read_all_chunks(part, selector).await?;
            if SegmentHash::compute(&bytes) != hash {
                return Err(corrupt_part_error(part, &format!("segment {number}")));
            }
            self.backup_directory.write(&path, &bytes)?;
        }
        self.update_progress(|progress| progress.record_bytes_done(size_bytes, !is_present));
        Ok(())
    }

    async fn fetch_pages(
        &self,
        part: &wire::BackupShardLocation,
        pages: &[SnapshotPageEntry],
    ) -> Result<(), BackupError> {
        let mut seen = HashSet::new();
        let mut missing = Vec::new();
        for page in pages {
            let path = self.backup_directory.page_path(page.hash);
            let is_valid = |bytes: &[u8]| Sha256::digest(bytes)[..page.hash.len()] == page.hash;
            if seen.insert(page.hash) && !self.has_valid_file(&path, PAGE_BYTES as u64, is_valid) {
                missing.push(*page);
            } else {
                self.update_progress(|progress| progress.record_bytes_done(PAGE_BYTES as u64, false));
            }
        }
        for batch in missing.chunks(PAGES_PER_CHUNK) {
            let ids = batch.iter().map(|page| pack_page_id(page.id)).collect();
            let chunk = self.read_chunk(part, ChunkSelector::Pages(wire::BackupPageIds { ids })).await?;
            if chunk.content.len() != batch.len() * PAGE_BYTES {
                return Err(malformed_chunk());
            }
            for (page, bytes) in batch.iter().zip(chunk.content.as_chunks::<PAGE_BYTES>().0) {
                if Sha256::digest(bytes)[..page.hash.len()] != page.hash {
                    return Err(corrupt_part_error(
                        part,
                        &format!("page {} of table {}", page.id.page, page.id.table),
                    ));
                }
                self.backup_directory.write(&self.backup_directory.page_path(page.hash), bytes)?;
            }
            self.update_progress(|progress| progress.record_bytes_done(chunk.content.len() as u64, true));
        }
        Ok(())
    }
}

impl BackupProgress {
    fn record_bytes_done(&mut self, bytes: u64, is_fetched: bool) {
        self.bytes_done += bytes;
        self.bytes_fetched += if is_fetched { bytes } else { 0 };
    }
}

fn malformed_chunk() -> BackupError {
    BackupError::Client(ClientError::Garbled("a backup chunk"))
}

fn corrupt_part_error(part: &wire::BackupShardLocation, description: &str) -> BackupError {
    BackupError::InvalidRequest(format!(
        "shard {} on node {}: {description} is corrupt; the node will repair it from other replicas, \
         so retry the backup later",
        part.group, part.node
    ))
}
