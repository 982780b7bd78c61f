//! Serves a node's audit trails, which are outside the logs, to a backup.
//!
//! ```text
//! audit/<name>                       this node's audit trail
//! audit/<cluster>-<node>/<name>      the trail of a node of the cluster that this one was restored from
//! ```
//! **Invariants.** No other file can be listed or read.

use super::NodeContext;
use super::access::AUDIT_DIRECTORY;
use super::log_archive::list_directory;
use super::router::ShardRouter;
use bytes::Bytes;
use fen_access::audit::{self, AuditEntry, AuditQuery};
use fen_api::ErrorCause;
use fen_base::config::Config;
use fen_base::environment::NodeEnvironment;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::NodeId;
use fen_raft::Executor;
use fen_store::disk::{Disk, File};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The size of each part of a file except the last.
pub(crate) const FILE_CHUNK_BYTES: u64 = 1 << 20;
const FILES_PER_PAGE: usize = 2_000;

/// A request about one node's files.
#[derive(Serialize, Deserialize)]
pub enum FileRequest {
    /// Returns the next paths with their sizes, as JSON pairs in order. The last page is empty.
    List {
        /// The last path of the previous page.
        after: String,
    },
    /// Returns up to `FILE_CHUNK_BYTES` of a file, or nothing if the file no longer exists.
    Read {
        /// A path that `List` returned.
        path: String,
        /// The first byte to return.
        offset: u64,
    },
}

/// Returns whether a name in the audit directory is that of a restored trail.
pub(crate) fn is_restored_trail(name: &str) -> bool {
    name.contains('-') && name.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// Returns whether a path is one of those in the module documentation.
pub(crate) fn is_backed_up_path(path: &str) -> bool {
    let is_audit_file = |name: &str| {
        Path::new(name).extension().is_some_and(|extension| extension == "jsonl" || extension == "idx")
    };
    match path.split('/').collect::<Vec<_>>()[..] {
        [AUDIT_DIRECTORY, name] => is_audit_file(name),
        [AUDIT_DIRECTORY, trail, name] => is_restored_trail(trail) && is_audit_file(name),
        _ => false,
    }
}

/// A node's data directory.
pub struct NodeFiles {
    audit_dir: PathBuf,
    disk: Arc<dyn Disk>,
    executor: Executor,
}

impl NodeFiles {
    /// Locates the files of a starting node.
    pub fn new(config: &Config, environment: &NodeEnvironment) -> Self {
        Self {
            audit_dir: config.data_dir.join(AUDIT_DIRECTORY),
            disk: environment.disk.clone(),
            executor: environment.executor.clone(),
        }
    }

    /// Adds the lines of the restored trails to those of this node's own, and keeps the latest. Blocks.
    pub(crate) fn merge_restored_audit_lines(
        &self,
        mut lines: Vec<AuditEntry>,
        query: &AuditQuery,
    ) -> io::Result<Vec<AuditEntry>> {
        for entry in std::fs::read_dir(&self.audit_dir)? {
            let entry = entry?;
            if entry.file_name().to_str().is_some_and(is_restored_trail) {
                lines.extend(audit::read(&entry.path(), query)?);
                lines.sort_by(|left, right| left.timestamp.cmp(&right.timestamp));
            }
        }
        let excess = if query.limit == 0 { 0 } else { lines.len().saturating_sub(query.limit) };
        Ok(lines.split_off(excess))
    }

    fn open(&self, path: &str) -> io::Result<Option<Arc<dyn File>>> {
        match self.disk.open(Path::new(path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some),
        }
    }

    fn list_after(&self, after: &str) -> io::Result<Vec<(String, u64)>> {
        let mut directories = vec![AUDIT_DIRECTORY.to_owned()];
        let mut paths = BTreeSet::new();
        while let Some(directory) = directories.pop() {
            for name in list_directory(&*self.disk, Path::new(&directory)).map_err(io::Error::other)? {
                let path = format!("{directory}/{name}");
                if directory == AUDIT_DIRECTORY && is_restored_trail(&name) {
                    directories.push(path);
                } else if path.as_str() > after && is_backed_up_path(&path) {
                    paths.insert(path);
                }
            }
        }
        let with_size = |path: String| self.open(&path)?.map(|file| Ok((path, file.size()?))).transpose();
        paths.into_iter().filter_map(|path| with_size(path).transpose()).take(FILES_PER_PAGE).collect()
    }

    fn read_chunk(&self, path: &str, offset: u64) -> io::Result<Vec<u8>> {
        if !is_backed_up_path(path) {
            return Err(io::Error::other("this file is not part of a backup"));
        }
        let Some(file) = self.open(path)? else { return Ok(Vec::new()) };
        let length = file.size()?.saturating_sub(offset).min(FILE_CHUNK_BYTES);
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        if length > 0 {
            file.read_at(&mut bytes, offset)?;
        }
        Ok(bytes)
    }
}

impl NodeContext {
    /// Sends a request to a node, which may be this one. A node that does not respond is not retried.
    pub async fn request_node_files(&self, node: u64, request: &FileRequest) -> Result<Bytes, ServeError> {
        let (router, directory) = (&self.shard_router, self.shard_router.directory());
        let request = Bytes::from(serde_json::to_vec(request).map_err(ServeError::internal)?);
        let response = match directory.node_entry(NodeId(node)) {
            Some(_) if node == self.node_id.0 => router.serve_node_files(&request).await,
            Some(entry) => {
                let request = router.encode_request(&PeerRequest::NodeFiles(request));
                router.request_directory_node(NodeId(node), &entry.peer_address, request).await
            }
            None => Err(ServeError::invalid_input("it is not in the cluster")),
        };
        response.map_err(|error| {
            ServeError::invalid(ErrorCause::PeerUnreachable, format!("node {node}: {error}"))
        })
    }
}

impl ShardRouter {
    /// Serves an encoded [`FileRequest`].
    pub(crate) async fn serve_node_files(&self, request: &[u8]) -> Result<Bytes, ServeError> {
        let context = self.recent_activity().node_context().ok_or_else(ServeError::still_starting)?;
        let request: FileRequest = serde_json::from_slice(request).map_err(ServeError::invalid_input)?;
        let executor = context.files.executor.clone();
        let serving = executor.run_blocking(move || match request {
            FileRequest::List { after } => {
                if let Some(audit) = context.access_control.audit().filter(|_| after.is_empty()) {
                    audit.begin_backup()?;
                }
                Ok(serde_json::to_vec(&context.files.list_after(&after)?)?)
            }
            FileRequest::Read { path, offset } => context.files.read_chunk(&path, offset),
        });
        serving.await.flatten().map(Bytes::from).map_err(ServeError::storage_failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_audit_trails_can_be_read() {
        for path in ["audit/audit-1.jsonl", "audit/feed-1/audit-1.idx"] {
            assert!(is_backed_up_path(path), "{path}");
        }
        for path in ["customer-keys/keys", "texts/0a.plain", "texts/..", "audit/../a.jsonl", "/audit/a.jsonl"]
        {
            assert!(!is_backed_up_path(path), "{path}");
        }
    }
}
