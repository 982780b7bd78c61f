//! Fetches the keys and audit trails. Audit files only grow, so the
//! chunks of the previous backup are reused without being fetched again.

use super::{Chunk, Listing, PersonalDataRequest, today};
use crate::access::AUDIT_DIRECTORY;
use crate::backup::{
    BackupDirectory, BackupError, SnapshotSource, VerificationScope, rejection_error, sha256_hex,
};
use crate::customers::key_backup::{KeyCursor, KeyPage};
use crate::files::{FILE_CHUNK_BYTES, FileRequest};
use data_encoding::BASE64;
use fen_api::ClientError;
use fen_api::wire::{self, backup_piece_request::ChunkSelector};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// A file on a node.
struct SourceFile {
    node: u64,
    path: String,
    size: u64,
}

fn malformed<E>(_error: E) -> BackupError {
    BackupError::Client(ClientError::Garbled("a backup's personal data"))
}

/// Stores a cluster's data from outside the logs. Returns the listing, and descriptions of what it lacks.
pub(in crate::backup) async fn fetch_personal_data(
    client: &impl SnapshotSource,
    directory: &BackupDirectory,
    cluster: &str,
    nodes: &[u64],
    scope: VerificationScope,
) -> Result<(Chunk, Vec<String>), BackupError> {
    let previous = directory.list_backups()?.iter().rev().find_map(|name| {
        let manifest =
            directory.read_manifest(name).ok().filter(|manifest| manifest.source_cluster_id == cluster)?;
        directory.read_listing(&manifest.personal_data?).ok()
    });
    let previous = previous.unwrap_or_default();
    let fetcher = PersonalDataFetcher {
        client,
        directory,
        scope,
        known_corrupt_names: directory.known_corrupt_names(),
        days_by_hash: previous.chunks().map(|chunk| (chunk.hash.as_str(), chunk.day.as_str())).collect(),
        previous_files: &previous.files,
    };
    let mut listing = Listing::default();
    fetcher.fetch_keys(&mut listing).await?;
    fetcher.fetch_files(cluster, nodes, &mut listing).await?;
    Ok((fetcher.store(&serde_json::to_vec(&listing).map_err(rejection_error)?)?, listing.lacks))
}

struct PersonalDataFetcher<'a, S> {
    client: &'a S,
    directory: &'a BackupDirectory,
    scope: VerificationScope,
    known_corrupt_names: BTreeSet<String>,
    /// The locations of the previous backup's chunks.
    days_by_hash: HashMap<&'a str, &'a str>,
    previous_files: &'a BTreeMap<String, Vec<Chunk>>,
}

impl<S: SnapshotSource> PersonalDataFetcher<'_, S> {
    async fn request(&self, request: &PersonalDataRequest) -> Result<Vec<u8>, BackupError> {
        let what =
            Some(ChunkSelector::PersonalData(serde_json::to_string(request).map_err(rejection_error)?));
        Ok(self.client.read_backup(&wire::BackupChunkRequest { what, ..Default::default() }).await?.content)
    }

    async fn request_json<T: DeserializeOwned>(
        &self,
        request: &PersonalDataRequest,
    ) -> Result<T, BackupError> {
        serde_json::from_slice(&self.request(request).await?).map_err(malformed)
    }

    /// Returns whether a chunk is stored. Its contents are verified if they are due in this run.
    fn is_stored(&self, chunk: &Chunk) -> bool {
        let path = self.directory.chunk_path(chunk);
        let is_valid: &dyn Fn(&[u8]) -> bool = &|bytes| sha256_hex(bytes) == chunk.hash;
        let is_due = self.scope.includes_file(&path) || self.known_corrupt_names.contains(&chunk.hash);
        self.directory.has_valid_file(&path, chunk.size, is_due.then_some(is_valid))
    }

    fn store(&self, bytes: &[u8]) -> Result<Chunk, BackupError> {
        let hash = sha256_hex(bytes);
        let day =
            self.days_by_hash.get(hash.as_str()).map_or_else(|| today().to_string(), |day| (*day).to_owned());
        let chunk = Chunk { day, hash, size: bytes.len() as u64 };
        if !self.is_stored(&chunk) || self.directory.read_chunk(&chunk).is_err() {
            self.directory.write(&self.directory.chunk_path(&chunk), bytes)?;
        }
        Ok(chunk)
    }

    async fn fetch_keys(&self, listing: &mut Listing) -> Result<(), BackupError> {
        let (mut next, mut unreadable_count) = (Some(KeyCursor::default()), 0);
        while let Some(cursor) = next {
            let page: KeyPage = self.request_json(&PersonalDataRequest::Keys(cursor)).await?;
            if !page.rows.is_empty() {
                listing.keys.push(self.store(&BASE64.decode(page.rows.as_bytes()).map_err(malformed)?)?);
            }
            unreadable_count += page.unreadable_count;
            next = page.next;
        }
        if unreadable_count > 0 {
            listing.lacks.push(format!(
                "the keys of customer records that the cluster could not read: {unreadable_count}"
            ));
        }
        Ok(())
    }

    /// Adds a node's files to `files`, under their paths in a restored node.
    async fn list_files(
        &self,
        cluster: &str,
        node: u64,
        files: &mut BTreeMap<String, SourceFile>,
    ) -> Result<(), BackupError> {
        let mut after = String::new();
        loop {
            let request = PersonalDataRequest::Files(node, FileRequest::List { after });
            let page: Vec<(String, u64)> = self.request_json(&request).await?;
            let Some((last, _)) = page.last() else { return Ok(()) };
            after = String::from(last);
            for (path, size) in page {
                let restored_path = match path.rsplit_once('/') {
                    Some((AUDIT_DIRECTORY, name)) => format!("{AUDIT_DIRECTORY}/{cluster}-{node}/{name}"),
                    Some(_) | None => path.clone(),
                };
                files.entry(restored_path).or_insert(SourceFile { node, path, size });
            }
        }
    }

    async fn fetch_files(
        &self,
        cluster: &str,
        nodes: &[u64],
        listing: &mut Listing,
    ) -> Result<(), BackupError> {
        let mut files = BTreeMap::new();
        for node in nodes {
            match self.list_files(cluster, *node, &mut files).await {
                Err(BackupError::Client(ClientError::Refused(rejected))) => {
                    let reason = rejected.message;
                    listing.lacks.push(format!("the audit lines of a node since its last backup: {reason}"));
                    listing.files.clone_from(self.previous_files);
                }
                listed => listed?,
            }
        }
        for (path, source) in &files {
            let previous = self.previous_files.get(path);
            if let Some(chunks) = self.fetch_file(source, previous.map_or(&[], Vec::as_slice)).await? {
                listing.files.insert(path.clone(), chunks);
            }
        }
        Ok(())
    }

    /// Returns a file's chunks, or `None` if the node has deleted it since it was listed.
    async fn fetch_file(
        &self,
        source: &SourceFile,
        previous: &[Chunk],
    ) -> Result<Option<Vec<Chunk>>, BackupError> {
        let (mut chunks, mut offset) = (Vec::new(), 0);
        while offset < source.size {
            let size = (source.size - offset).min(FILE_CHUNK_BYTES);
            let reusable =
                previous.get(chunks.len()).filter(|chunk| chunk.size == size && self.is_stored(chunk));
            chunks.push(if let Some(chunk) = reusable {
                chunk.clone()
            } else {
                let request = FileRequest::Read { path: source.path.clone(), offset };
                let bytes = self.request(&PersonalDataRequest::Files(source.node, request)).await?;
                let Some(bytes) = bytes.get(..usize::try_from(size).map_err(malformed)?) else {
                    return Ok(None);
                };
                self.store(bytes)?
            });
            offset += size;
        }
        Ok(Some(chunks))
    }
}
