//! Customer records in a cluster: names, addresses, contact details and payment texts.
//!
//! A record belongs to the shard of its customer's slot. The shard's log orders its
//! ciphertext (`shard/customer_records.rs`). Its key stays outside the log, so that it can be destroyed.
//!
//! ```text
//! change   the leader reads and decrypts the record, applies the changed fields and encrypts the result;
//!          it stores a new key on a quorum, then proposes the ciphertext with the version that it read
//! erase    the leader proposes a tombstone; each replica that applies it overwrites the key
//! read     the leader confirms its leadership, then decrypts the record
//! ```
//! | module | purpose |
//! |---|---|
//! | `routing`, `protocol` | sends a client's request to the shards that it concerns |
//! | `queries`, `name_search`, `changes` | serve those requests on a shard's leader |
//! | `descriptions` | encrypts the texts that are logged with their transfers |
//! | `payee_keys` | encrypts a description that names its payee under the payee's key too |
//! | `texts` | stores and reads the texts of payment files, and erases single texts |
//! | `key_ring`, `key_exchange` | this node's keys; storing and fetching keys on other nodes |
//! | `key_sync` | makes this node's keys match its replicas' records |
//! | `key_archive` | the copy of the live keys from which a standby or a restored cluster obtains them |
//! | `key_backup` | the keys and erasures that a backup stores and a restore installs |
//! | `key_archive_schedule` | when a leader updates that copy |
//! | `import` | imports the records of a local file, which a restore or an earlier release has written |
//!
//! **Invariants.** A key is on a quorum before the first record that uses it is proposed. A replica destroys a
//! key only when its own records show that the key can never be used again. A payment without a description
//! depends on none of this.

mod changes;
mod descriptions;
mod import;
pub(crate) mod key_archive;
mod key_archive_schedule;
pub(crate) mod key_backup;
mod key_exchange;
mod key_ring;
mod key_sync;
mod name_search;
mod payee_keys;
mod protocol;
mod queries;
mod routing;
mod texts;

use super::NodeContext;
use super::directory::Directory;
use super::router::ShardRouter;
use bytes::Bytes;
use fen_api::ErrorCause;
use fen_base::config::Config;
use fen_base::environment::{ClientListenerMode, NodeEnvironment};
use fen_base::error::{ErrorDetail, ServeError};
use fen_book::home::Slot;
use fen_raft::GroupId;
use fen_shard::books::CustomerRecordsView;
use fen_shard::customer_records::CustomerRecordId;
use fen_store::disk::Disk;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use key_archive_schedule::KeyArchiveSchedule;
use key_ring::KeyRing;
use name_search::CustomerNameIndex;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

/// The directory of the keys, within a node's data directory.
const CUSTOMER_KEYS_DIR: &str = "customer-keys";
/// The directory of the local customer file, within a node's data directory.
const LOCAL_FILE_DIR: &str = "customers";
/// The directory beside it in which releases up to 0.4.0 kept the texts of payment files.
pub(crate) const RELEASED_TEXTS_DIR: &str = "texts";
/// The maximum number of concurrent reads of the archive that this cluster continues. A hung archive blocks a thread
/// for each.
const SOURCE_ARCHIVE_READS_MAX: usize = 8;

/// A node's state for customer records, apart from the records themselves.
pub struct NodeCustomerRecordState {
    encryption_keys_dir: PathBuf,
    /// Loaded on first use, and again after an error.
    key_ring: Arc<Mutex<Option<KeyRing>>>,
    /// Wakes the task that synchronises the keys (`key_sync.rs`).
    keys_changed: Notify,
    local_file_dir: Option<PathBuf>,
    /// This site's log archive, if it has one.
    pub(super) log_archive_disk: Option<Arc<dyn Disk>>,
    pub(super) backup_key_path: Option<PathBuf>,
    source_archive_read_permits: Arc<Semaphore>,
    leader_state_by_shard: Mutex<HashMap<GroupId, Arc<CustomerLeaderState>>>,
    /// The errors that keep this node from archiving keys, for its health report.
    key_archive_errors: Mutex<BTreeMap<GroupId, ServeError>>,
}

/// The state of a shard's leader that can be rebuilt from the records.
#[derive(Default)]
struct CustomerLeaderState {
    /// Held from reading a record until its change is applied. It only avoids conflicts; the log detects them.
    record_change_lock: tokio::sync::Mutex<()>,
    /// The customers whose first descriptions wait for that lock. Its next holder creates the keys of all.
    customers_awaiting_keys: Mutex<BTreeSet<CustomerRecordId>>,
    name_index: tokio::sync::Mutex<CustomerNameIndex>,
    /// Whether a deposed leader has reported a write to the key archive, or a file is missing there.
    is_archive_check_requested: AtomicBool,
}

impl NodeCustomerRecordState {
    /// Creates the state of a starting node.
    pub fn new(config: &Config, environment: &NodeEnvironment) -> Self {
        Self {
            encryption_keys_dir: config.data_dir.join(CUSTOMER_KEYS_DIR),
            key_ring: Arc::default(),
            keys_changed: Notify::new(),
            local_file_dir: match environment.client_listener_mode {
                ClientListenerMode::Network => Some(config.data_dir.join(LOCAL_FILE_DIR)),
                ClientListenerMode::InProcess => None,
            },
            log_archive_disk: environment.log_archive_disk.clone(),
            backup_key_path: config.backup_key_path(),
            source_archive_read_permits: Arc::new(Semaphore::new(SOURCE_ARCHIVE_READS_MAX)),
            leader_state_by_shard: Mutex::default(),
            key_archive_errors: Mutex::default(),
        }
    }

    fn leader_state(&self, group: GroupId) -> Arc<CustomerLeaderState> {
        self.leader_state_by_shard.lock().entry(group).or_default().clone()
    }

    /// Accesses the index of this node's keys, which is in memory. A blocking thread is used only if the keys are in use or
    /// not loaded, so `operation` must not access the file.
    async fn run_with_key_index<T: Send + 'static>(
        &self,
        operation: fn(&mut KeyRing) -> T,
    ) -> Result<T, ServeError> {
        let result = self.key_ring.try_lock().and_then(|mut loaded| loaded.as_mut().map(operation));
        match result {
            Some(result) => Ok(result),
            None => self.run_with_key_ring(move |ring| Ok(operation(ring))).await,
        }
    }

    /// Accesses this node's keys on a blocking thread.
    async fn run_with_key_ring<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&mut KeyRing) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ServeError> {
        let (keys, dir) = (self.key_ring.clone(), self.encryption_keys_dir.clone());
        run_blocking(move || {
            let mut loaded = keys.lock();
            let mut ring = loaded.take().map_or_else(|| KeyRing::load(&dir), Ok)?;
            let result = operation(&mut ring)?;
            *loaded = Some(ring);
            Ok(result)
        })
        .await
    }
}

fn require_shard_of_slot(directory: &Directory, slot: Slot) -> Result<GroupId, ServeError> {
    directory
        .shard_of_slot(slot)
        .ok_or_else(|| ServeError::unavailable(ErrorCause::NotBootstrapped, "the cluster has no shards yet"))
}

/// Runs a job that accesses customer files on a blocking thread.
pub(crate) async fn run_blocking<T: Send + 'static>(
    operation: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, ServeError> {
    tokio::task::spawn_blocking(operation)
        .await
        .map_err(io::Error::other)
        .flatten()
        .map_err(|error| file_error(&error))
}

fn file_error(error: &io::Error) -> ServeError {
    let kind = error.kind();
    if kind == io::ErrorKind::InvalidInput {
        ServeError::invalid_input(error)
    } else if kind == io::ErrorKind::StorageFull {
        ServeError::DiskFull(ErrorDetail::new(ErrorCause::StorageFailure, error))
    } else {
        ServeError::storage_failure(format!("customer file: {kind}: {error}"))
    }
}

impl NodeContext {
    /// Returns the shards whose keys this node has failed to archive for some time, with the errors.
    pub fn key_archive_errors(&self) -> BTreeMap<GroupId, ServeError> {
        self.customer_record_state.key_archive_errors.lock().clone()
    }

    /// Has a shard's archived keys written again if one of their files is missing.
    pub(crate) async fn heal_key_archive(&self, group: GroupId) -> Result<(), ServeError> {
        let Some(disk) = self.customer_record_state.log_archive_disk.clone() else { return Ok(()) };
        let records = self.read_local_replica_records(group).await?.records;
        let directory = self.shard_router.directory();
        let served = records.occupied_slots().filter(|slot| directory.shard_of_slot(*slot) == Some(group));
        let needed: BTreeSet<u16> = served.map(key_archive::key_file_number).collect();
        let dir = Path::new(&self.cluster_id).join(CUSTOMER_KEYS_DIR).join(group.0.to_string());
        let names = run_blocking(move || Ok(disk.list(&dir).unwrap_or_default())).await?;
        if needed.iter().any(|file| !names.contains(&file.to_string())) {
            self.customer_record_state
                .leader_state(group)
                .is_archive_check_requested
                .store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Replaces the result of [`Self::key_archive_errors`], given the schedules of all replicas on this node.
    fn record_key_archive_errors<'a>(
        &self,
        schedules: impl Iterator<Item = (GroupId, &'a KeyArchiveSchedule)>,
    ) {
        let errors = schedules.filter_map(|(group, schedule)| {
            let leader_term =
                self.shard_router.proposer(group).and_then(|proposer| proposer.group().leader_term());
            Some((group, schedule.lasting_error(leader_term, Instant::now())?))
        });
        let errors: BTreeMap<GroupId, ServeError> = errors.collect();
        *self.customer_record_state.key_archive_errors.lock() = errors;
    }

    /// Performs a linearizable read of a shard's records. Fails unless this node is the shard's leader.
    async fn read_records_as_leader(&self, group: GroupId) -> Result<CustomerRecordsView, ServeError> {
        let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
        Ok(proposer.group().read(|machine| machine.books().customer_records_view()).await?)
    }

    /// Returns the records of this node's replica of a shard, which may be stale.
    async fn read_local_replica_records(&self, group: GroupId) -> Result<CustomerRecordsView, ServeError> {
        let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
        Ok(proposer.group().read_local(|machine| machine.books().customer_records_view()).await?)
    }

    /// Like [`Self::read_local_replica_records`], but without the payment texts and without waiting for the state machine.
    fn local_customer_details(&self, group: GroupId) -> Result<Arc<CustomerRecordsView>, ServeError> {
        Ok(self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?.customer_details())
    }

    /// Rejects changes on a standby or a fenced site.
    fn check_site_is_writable(&self) -> Result<(), ServeError> {
        match self.shard_router.read_only_reason() {
            Some(reason) if self.shard_router.directory().is_taking_over() => {
                Err(ServeError::unavailable(ErrorCause::ReadOnlySite, reason))
            }
            Some(reason) => Err(ServeError::forbidden(ErrorCause::ReadOnlySite, reason)),
            None => Ok(()),
        }
    }
}

impl ShardRouter {
    /// Serves a peer's request. One that is addressed to the directory group concerns this node's files, and any
    /// other is for the shard's leader.
    pub(crate) fn serve_customers(
        &self,
        group: GroupId,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, ServeError>> {
        let context = self.recent_activity().node_context();
        async move {
            let context = context.ok_or_else(ServeError::still_starting)?;
            if group == GroupId::DIRECTORY {
                context.serve_key_request(protocol::decode(&request)?).await
            } else {
                context.serve_as_leader(group, protocol::decode(&request)?).await
            }
        }
        .boxed()
    }
}

/// Maintains this node's keys until the node stops.
pub async fn maintain_keys(context: Arc<NodeContext>) {
    key_sync::run_key_sync(&context).await;
}
