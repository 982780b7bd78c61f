//! A node's local customer file. Before behaviour version 6, every node holds all records in it: changes are
//! broadcast, and each node periodically compares its copy with its peers', bucket by bucket. From then on, the
//! file exists only until `migration.rs` has imported it.
//!
//! **Limits.** The files are only eventually consistent. A change takes effect once this node has stored it, and a
//! node that was down receives it within one sync round.

use super::{file_error, replicates_customer_records, run_blocking};
use crate::NodeContext;
use crate::router::ShardRouter;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_customers::{CustomerStore, EntryKind, SealedEntry, TOTAL_BUCKET_COUNT};
use fen_net::NodeId;
use fen_raft::Executor;
use futures_util::future::join_all;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

/// Interval between sync rounds.
const CUSTOMER_FILE_SYNC_INTERVAL: Duration = Duration::from_mins(1);
/// Delay before the first sync round after a node starts.
const FIRST_SYNC_DELAY: Duration = Duration::from_secs(5);
/// Approximate size of a chunk of customer entries sent to a peer.
const CUSTOMER_SYNC_CHUNK_BYTES: usize = 256 << 10;
/// Maximum number of customers per read request.
const READ_BATCH_MAX: usize = 500;

/// A request to a peer about its customer file.
#[derive(Clone, PartialEq, Debug)]
enum CustomerSyncRequest {
    /// Stores the entries that are newer than the receiver's. The response is empty.
    Put(Bytes),
    /// Returns a digest for each bucket, as a little-endian `u64`.
    GetBucketDigests,
    /// Returns the customers of a bucket, each with its version, as two little-endian `u64`.
    GetBucketVersions(u32),
    /// Returns these entries of one kind, in the encoding of [`SealedEntry`].
    Read(EntryKind, Vec<u64>),
}

impl CustomerSyncRequest {
    fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        match self {
            Self::Put(customers) => {
                bytes.put_u8(1);
                bytes.put_slice(customers);
            }
            Self::GetBucketDigests => bytes.put_u8(2),
            Self::GetBucketVersions(bucket) => {
                bytes.put_u8(3);
                bytes.put_u32_le(*bucket);
            }
            Self::Read(kind, customers) => {
                bytes.put_slice(&[4, *kind as u8]);
                for customer in customers {
                    bytes.put_u64_le(*customer);
                }
            }
        }
        bytes.freeze()
    }

    fn decode(mut bytes: Bytes) -> Option<Self> {
        match bytes.try_get_u8().ok()? {
            1 => Some(Self::Put(bytes)),
            2 => Some(Self::GetBucketDigests),
            3 => bytes.try_get_u32_le().ok().map(Self::GetBucketVersions),
            4 => Some(Self::Read(EntryKind::from_byte(bytes.try_get_u8().ok()?)?, decode_u64s(&bytes))),
            _unknown => None,
        }
    }
}

fn decode_u64s(bytes: &[u8]) -> Vec<u64> {
    bytes.chunks_exact(8).filter_map(|part| Some(u64::from_le_bytes(part.try_into().ok()?))).collect()
}

fn encode_u64s(values: impl IntoIterator<Item = u64>) -> Bytes {
    let mut bytes = BytesMut::new();
    values.into_iter().for_each(|number| bytes.put_u64_le(number));
    bytes.freeze()
}

/// Encodes customers into chunks small enough for a peer to accept.
fn encode_customer_chunks(customers: &[SealedEntry]) -> Vec<Bytes> {
    let (mut chunks, mut chunk) = (Vec::new(), Vec::new());
    for customer in customers {
        customer.encode(&mut chunk);
        if chunk.len() >= CUSTOMER_SYNC_CHUNK_BYTES {
            chunks.push(Bytes::from(std::mem::take(&mut chunk)));
        }
    }
    if !chunk.is_empty() {
        chunks.push(chunk.into());
    }
    chunks
}

fn handle_request(store: &CustomerStore, request: &CustomerSyncRequest) -> io::Result<Bytes> {
    Ok(match request {
        CustomerSyncRequest::Put(customers) => {
            store.store_if_newer(SealedEntry::decode_all(customers)?)?;
            Bytes::new()
        }
        CustomerSyncRequest::GetBucketDigests => encode_u64s(store.bucket_digests()?),
        CustomerSyncRequest::GetBucketVersions(bucket) => {
            let versions = store.bucket_versions(usize::try_from(*bucket).unwrap_or(TOTAL_BUCKET_COUNT))?;
            encode_u64s(versions.into_iter().flat_map(|(customer, version)| [customer, version]))
        }
        CustomerSyncRequest::Read(kind, customers) => {
            let mut bytes = Vec::new();
            store.sealed_entries(*kind, customers)?.iter().for_each(|customer| customer.encode(&mut bytes));
            bytes.into()
        }
    })
}

/// The file and its location.
pub(super) struct LocalCustomerFile {
    dir: PathBuf,
    node: u64,
    executor: Executor,
    /// Locked exclusively only to reload or destroy the file.
    store: RwLock<CustomerStore>,
}

impl LocalCustomerFile {
    pub(super) fn new(dir: PathBuf, node: u64, executor: Executor) -> Self {
        Self { store: RwLock::new(CustomerStore::new(&dir, node)), dir, node, executor }
    }

    /// Returns whether the file exists. It is assumed to if the node stops before the check has run.
    pub(super) async fn exists(&self) -> bool {
        let dir = self.dir.clone();
        self.executor.run_blocking(move || dir.exists()).await.unwrap_or(true)
    }

    /// Reads the file again, because `fen customer restore` may have written it, and returns its digests.
    fn reload_bucket_digests(&self) -> io::Result<Vec<u64>> {
        let mut store = self.store.write().unwrap_or_else(PoisonError::into_inner);
        *store = CustomerStore::new(&self.dir, self.node);
        store.bucket_digests()
    }

    /// Overwrites the keys and removes the file, if it still has these digests.
    fn destroy_if_unchanged(&self, digests: &[u64]) -> io::Result<()> {
        let mut store = self.store.write().unwrap_or_else(PoisonError::into_inner);
        if CustomerStore::new(&self.dir, self.node).bucket_digests()? != digests {
            return Err(io::Error::other("it changed during the import"));
        }
        *store = CustomerStore::new(&self.dir, self.node);
        for dir in [self.dir.join("payments"), self.dir.clone()] {
            destroy_key_file(&dir)?;
        }
        fs::remove_dir_all(&self.dir)
    }
}

/// Overwrites a key file. It is renamed first, so that a crash cannot leave a file that fails to load.
fn destroy_key_file(dir: &Path) -> io::Result<()> {
    let (keys, discarded) = (dir.join("keys"), dir.join("keys.discarded"));
    if keys.exists() {
        fs::rename(keys, &discarded)?;
        File::open(dir)?.sync_all()?;
    }
    if discarded.exists() {
        let mut file = OpenOptions::new().write(true).open(discarded)?;
        io::copy(&mut io::repeat(0).take(file.metadata()?.len()), &mut file)?;
        file.sync_all()?;
    }
    Ok(())
}

impl NodeContext {
    /// Accesses this node's customer file on a blocking thread.
    pub(super) async fn with_local_file<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&CustomerStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ServeError> {
        let file = self.customer_record_state.local_customer_file.clone();
        let executor = file.executor.clone();
        let run = move || operation(&file.store.read().unwrap_or_else(PoisonError::into_inner));
        executor.run_blocking(run).await.flatten().map_err(|error| file_error(&error))
    }

    /// Reads this node's customer file again, and returns its digests.
    pub(super) async fn reload_local_file(&self) -> Result<Vec<u64>, ServeError> {
        let file = self.customer_record_state.local_customer_file.clone();
        run_blocking(move || file.reload_bucket_digests()).await
    }

    /// Destroys this node's customer file, unless it no longer has these digests.
    pub(super) async fn destroy_local_file(&self, digests: Vec<u64>) -> Result<(), ServeError> {
        let file = self.customer_record_state.local_customer_file.clone();
        run_blocking(move || file.destroy_if_unchanged(&digests)).await
    }

    /// Serves a peer's request.
    pub(super) async fn serve_local_file(&self, encoded: Bytes) -> Result<Bytes, ServeError> {
        let request = CustomerSyncRequest::decode(encoded);
        let request = request.ok_or_else(|| ServeError::invalid_input("unknown customer file request"))?;
        self.with_local_file(move |store| handle_request(store, &request)).await
    }

    /// Fetches the entries that reachable peers have and this node lacks.
    pub(super) async fn merge_local_files(&self) {
        let directory = self.shard_router.directory();
        let mut syncs = Vec::new();
        for (node, entry) in directory.nodes.iter().filter(|(node, _)| **node != self.node_id.0) {
            syncs.push(sync_with_peer(self, (NodeId(*node), &entry.peer_address)));
        }
        for error in join_all(syncs).await.into_iter().filter_map(Result::err) {
            tracing::debug!(fault = %error, "customer file sync with a peer failed");
        }
    }

    /// Stores customers on this node and all others. Returns the nodes that have not yet received them.
    pub(super) async fn broadcast_entries(
        &self,
        customers: Vec<SealedEntry>,
    ) -> Result<Vec<String>, ServeError> {
        let chunks = encode_customer_chunks(&customers);
        self.with_local_file(move |store| store.store_if_newer(customers)).await?;
        let directory = self.shard_router.directory();
        let others = directory.nodes.iter().filter(|(node, _)| **node != self.node_id.0);
        let sends = others.map(|(node, entry)| {
            let (peer, chunks) = ((NodeId(*node), entry.peer_address.as_str()), &chunks);
            async move {
                for chunk in chunks {
                    if let Err(error) = self
                        .shard_router
                        .send_customer_sync_request(peer, &CustomerSyncRequest::Put(chunk.clone()))
                        .await
                    {
                        return Some(format!("{}: {error}", peer.0));
                    }
                }
                None
            }
        });
        Ok(join_all(sends).await.into_iter().flatten().collect())
    }
}

impl ShardRouter {
    async fn send_customer_sync_request(
        &self,
        (node, address): (NodeId, &str),
        request: &CustomerSyncRequest,
    ) -> Result<Bytes, ServeError> {
        let encoded = self.encode_request(&PeerRequest::CustomerRecords(request.encode()));
        self.request_directory_node(node, address, encoded).await
    }
}

/// Periodically fetches the entries that peers have and this node lacks, until the shards hold the records.
pub(super) async fn sync_customer_file(context: &NodeContext) {
    // Preload the names, which the first search would otherwise wait for.
    let _read = context.with_local_file(CustomerStore::load_names).await;
    tokio::time::sleep(FIRST_SYNC_DELAY).await;
    while !replicates_customer_records(&context.shard_router.directory()) {
        context.merge_local_files().await;
        tokio::time::sleep(CUSTOMER_FILE_SYNC_INTERVAL).await;
    }
}

/// Fetches newer entries from one peer.
async fn sync_with_peer(context: &NodeContext, peer: (NodeId, &str)) -> Result<(), ServeError> {
    let remote = decode_u64s(
        &context
            .shard_router
            .send_customer_sync_request(peer, &CustomerSyncRequest::GetBucketDigests)
            .await?,
    );
    let local = context.with_local_file(CustomerStore::bucket_digests).await?;
    let differing = remote.iter().zip(&local).enumerate().filter(|(_, (remote, local))| remote != local);
    for bucket in differing.map(|(bucket, _)| bucket) {
        let request = CustomerSyncRequest::GetBucketVersions(u32::try_from(bucket).unwrap_or(u32::MAX));
        let remote = decode_u64s(&context.shard_router.send_customer_sync_request(peer, &request).await?);
        let local: std::collections::HashMap<u64, u64> =
            context.with_local_file(move |store| store.bucket_versions(bucket)).await?.into_iter().collect();
        let kind = CustomerStore::entry_kind_of_bucket(bucket);
        let is_newer = |pair: &&[u64]| local.get(&pair[0]).is_none_or(|known| *known < pair[1]);
        let newer: Vec<u64> = remote.chunks_exact(2).filter(is_newer).map(|pair| pair[0]).collect();
        for batch in newer.chunks(READ_BATCH_MAX) {
            let customers = context
                .shard_router
                .send_customer_sync_request(peer, &CustomerSyncRequest::Read(kind, batch.to_vec()))
                .await?;
            context
                .with_local_file(move |store| store.store_if_newer(SealedEntry::decode_all(&customers)?))
                .await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sync_requests_round_trip() {
        for request in [
            CustomerSyncRequest::Put(Bytes::from_static(b"abc")),
            CustomerSyncRequest::GetBucketDigests,
            CustomerSyncRequest::GetBucketVersions(7),
            CustomerSyncRequest::Read(EntryKind::Payment, vec![1, u64::MAX]),
        ] {
            assert_eq!(CustomerSyncRequest::decode(request.encode()), Some(request));
        }
        assert_eq!(CustomerSyncRequest::decode(Bytes::from_static(&[9])), None);
        assert_eq!(CustomerSyncRequest::decode(Bytes::new()), None);
    }
}
