//! The cluster directory as a replicated state machine. Its state is one JSON file, replaced atomically by
//! rename.
//!
//! The machine also holds the payment file registry, which changes more often and is read only on the leader,
//! so it is not published. A registry entry batch is a tag followed by the book's own command
//! encoding, whereas a directory change is JSON.

mod file;
mod followed;

use super::change::DirectoryChange;
use super::error::ChangeError;
use super::{DIRECTORY_FORMAT_VERSION, Directory, NodeEntry, Standby};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use fen_access::day_sums::DailyTotals;
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use fen_base::log_time::LogTime;
use fen_base::peer_request::{CommandOutcome, encode_response};
use fen_book::Timestamp;
use fen_book::behaviour::Behaviour;
use fen_book::payment_files::{BatchOperation, BatchReply, BatchStatus, Batches};
use fen_raft::{
    CheckpointProgress, EntryBatch, Executor, LogPosition, MachineResponse, Members, ResponseRecipient,
    SnapshotMetadata, StateMachine, StateSnapshot,
};
use fen_shard::snapshot::install::is_disk_full;
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::disk_space::{DiskSpace, RETRY_INTERVAL};
use file::DirectoryFile;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

/// The subdirectory of a node's data directory that holds this state.
pub const DIRECTORY_STATE_DIR: &str = "directory";

/// The tag of a bare registry command, which only replay reads. No JSON document starts with one of these tags.
const FILE_REGISTRY_TAG: u8 = 0;

/// The tag of a registry command preceded by the entry's log time.
const FILE_REGISTRY_TIMED_TAG: u8 = 1;

/// The tag of a registry command preceded by the log time and the requester.
const FILE_REGISTRY_REQUESTER_TAG: u8 = 3;

/// The tag of an entry batch that only advances the log time, which follows the tag.
pub const IDLE_ENTRY_TAG: u8 = 2;

/// Builds an entry batch from an encoded registry command, which must be valid.
pub fn registry_batch_with_log_time(log_time: u64, timestamp: u64, command: &[u8]) -> EntryBatch {
    EntryBatch {
        timestamp,
        body: [&[FILE_REGISTRY_TIMED_TAG][..], &log_time.to_le_bytes(), command].concat().into(),
    }
}

/// Builds a registry entry batch with a log time and the requester's name as recorded in history, prefixed by
/// a length byte.
pub fn registry_batch_with_requester(
    log_time: u64,
    timestamp: u64,
    requester: &str,
    command: &[u8],
) -> EntryBatch {
    let length = u8::try_from(requester.len()).unwrap_or(0);
    let requester = &requester.as_bytes()[..usize::from(length)];
    EntryBatch {
        timestamp,
        body: [&[FILE_REGISTRY_REQUESTER_TAG][..], &log_time.to_le_bytes(), &[length], requester, command]
            .concat()
            .into(),
    }
}

/// Builds an entry batch that only advances the log time.
pub fn idle_entry_batch(log_time: u64, timestamp: u64) -> EntryBatch {
    EntryBatch { timestamp, body: [&[IDLE_ENTRY_TAG][..], &log_time.to_le_bytes()].concat().into() }
}

/// Returns the log time of a directory entry batch, or 0 if it has none.
pub fn log_time_of(entry_batch: &EntryBatch) -> u64 {
    match entry_batch.body.split_first() {
        Some((&FILE_REGISTRY_TAG, _)) | None => 0,
        Some((&(FILE_REGISTRY_TIMED_TAG | FILE_REGISTRY_REQUESTER_TAG | IDLE_ENTRY_TAG), rest)) => {
            rest.first_chunk().map_or(0, |time| u64::from_le_bytes(*time))
        }
        Some(_change) => entry_batch.timestamp,
    }
}

/// The cluster directory as a replicated state machine.
pub struct DirectoryMachine {
    cluster_directory: Directory,
    payment_file_registry: Batches,
    /// The amounts submitted today without approval, for users whose grants have a daily limit.
    submitted_daily_totals: DailyTotals,
    /// The last timestamp given to the registry. Timestamps increase monotonically, regardless of the
    /// leaders' clocks.
    last_registry_timestamp: u64,
    /// The last entry that may have changed the state, and the latest log time up to it.
    last_applied_position: Option<LogPosition>,
    latest_applied_log_time: u64,
    log_time: LogTime,
    directory_publisher: watch::Sender<Arc<Directory>>,
    snapshot_meta: SnapshotMetadata,
    file: DirectoryFile,
    /// A checkpoint that waits for disk space, and the time of its next attempt.
    unwritten_checkpoint: Option<(SnapshotMetadata, Bytes, Instant)>,
    /// Set if the installation of a snapshot may wait for disk space.
    disk_space: Option<DiskSpace>,
}

/// The on-disk representation.
#[derive(Serialize, Deserialize)]
struct StoredDirectory {
    term: Option<u64>,
    index: Option<u64>,
    membership: Vec<u8>,
    #[serde(rename = "directory")]
    cluster_directory: Directory,
    /// The encoded registry, in hex.
    #[serde(default)]
    #[serde(rename = "batches")]
    payment_file_registry_hex: String,
    #[serde(default, skip_serializing_if = "DailyTotals::is_empty")]
    #[serde(rename = "submitted")]
    submitted_daily_totals: DailyTotals,
    #[serde(default)]
    #[serde(rename = "clock")]
    last_registry_timestamp: u64,
    #[serde(default)]
    log_time: u64,
}

impl DirectoryMachine {
    /// Opens the state stored in `directory`, or starts empty. Every change is published.
    pub fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
    ) -> io::Result<(Self, watch::Receiver<Arc<Directory>>)> {
        let file = DirectoryFile::open(disk, directory)?;
        let (directory_publisher, changes) = watch::channel(Arc::default());
        let mut machine = Self {
            cluster_directory: Directory::default(),
            payment_file_registry: Batches::default(),
            submitted_daily_totals: DailyTotals::default(),
            last_registry_timestamp: 0,
            last_applied_position: None,
            latest_applied_log_time: 0,
            log_time: LogTime::default(),
            directory_publisher,
            snapshot_meta: SnapshotMetadata::default(),
            file,
            unwritten_checkpoint: None,
            disk_space: None,
        };
        if let Some(bytes) = machine.file.read()? {
            machine.load(&bytes)?;
        }
        Ok((machine, changes))
    }

    /// Attaches the node's log time.
    #[must_use]
    pub fn with_log_time(mut self, log_time: LogTime) -> Self {
        log_time.observe(self.latest_applied_log_time);
        self.log_time = log_time;
        self
    }

    /// Makes the installation of a snapshot wait for space on a full disk, if `executor` allows blocking.
    #[must_use]
    pub fn with_disk_space(mut self, disk_space: &DiskSpace, executor: &Executor) -> Self {
        self.disk_space = executor.may_block_on_workers().then(|| disk_space.clone());
        self
    }

    fn load(&mut self, bytes: &[u8]) -> io::Result<()> {
        let stored = parse_stored_directory(bytes)?;
        let position = stored.term.zip(stored.index).map(|(term, index)| LogPosition { term, index });
        self.snapshot_meta = SnapshotMetadata { position, membership: Bytes::from(stored.membership) };
        (self.last_applied_position, self.latest_applied_log_time) = (position, stored.log_time);
        self.log_time.observe(self.latest_applied_log_time);
        let bytes = HEXLOWER
            .decode(stored.payment_file_registry_hex.as_bytes())
            .map_err(|_| io::Error::other("the payment file registry is not valid hex"))?;
        self.payment_file_registry = Batches::from_bytes(&bytes).map_err(io::Error::other)?;
        self.submitted_daily_totals = stored.submitted_daily_totals;
        self.last_registry_timestamp = stored.last_registry_timestamp;
        self.cluster_directory = stored.cluster_directory;
        self.cluster_directory.fill_legacy_defaults();
        self.directory_publisher.send_replace(Arc::new(self.cluster_directory.clone()));
        Ok(())
    }

    fn encode_state(&self, snapshot_meta: &SnapshotMetadata) -> Vec<u8> {
        let stored = StoredDirectory {
            term: snapshot_meta.position.map(|position| position.term),
            index: snapshot_meta.position.map(|position| position.index),
            membership: snapshot_meta.membership.to_vec(),
            cluster_directory: self.cluster_directory.clone(),
            payment_file_registry_hex: HEXLOWER.encode(&self.payment_file_registry.to_bytes()),
            submitted_daily_totals: self.submitted_daily_totals.clone(),
            last_registry_timestamp: self.last_registry_timestamp,
            log_time: self.latest_applied_log_time,
        };
        serde_json::to_vec(&stored).expect("the directory is plain data")
    }

    /// Serialises the complete state for a backup, including the position at which the log continues. The
    /// bytes are identical while nothing changes.
    pub(crate) fn encode_for_backup(&self) -> Vec<u8> {
        self.encode_state(&SnapshotMetadata {
            position: self.last_applied_position,
            ..SnapshotMetadata::default()
        })
    }

    /// The registry of payment files.
    pub(crate) fn payment_file_registry(&self) -> &Batches {
        &self.payment_file_registry
    }

    /// Applies a log entry. The response to a change is empty, and that to a registry command is the registry's reply.
    fn apply_entry(&mut self, position: LogPosition, entry_batch: &EntryBatch) -> io::Result<CommandOutcome> {
        self.latest_applied_log_time = self.latest_applied_log_time.max(log_time_of(entry_batch));
        self.log_time.observe(self.latest_applied_log_time);
        if entry_batch.body.first() == Some(&IDLE_ENTRY_TAG) {
            return Ok(Ok(Bytes::new()));
        }
        self.last_applied_position = Some(position);
        if let Some(result) = self.apply_if_registry_command(entry_batch) {
            return result;
        }
        // Only a newer release proposes entries that this one cannot read. Skipping one would make this
        // replica diverge.
        let change = DirectoryChange::decode(&entry_batch.body).map_err(newer_release_error)?;
        if let Some(outcome) = self.apply_if_from_primary_site(&change)? {
            self.directory_publisher.send_replace(Arc::new(self.cluster_directory.clone()));
            return Ok(outcome);
        }
        let rejected =
            self.cluster_directory.read_only_reason().filter(|_| change.is_replicated_to_standby());
        if let Some(reason) = rejected {
            return Ok(Err(ServeError::invalid(ErrorCause::ReadOnlySite, reason)));
        }
        if let Err(error) = self.apply_change_atomically(change) {
            return Ok(Err(error.to_serve_error()));
        }
        self.directory_publisher.send_replace(Arc::new(self.cluster_directory.clone()));
        Ok(Ok(Bytes::new()))
    }

    /// Executes the entry batch if it is a registry command.
    fn apply_if_registry_command(&mut self, entry_batch: &EntryBatch) -> Option<io::Result<CommandOutcome>> {
        let (first, command) = entry_batch.body.split_first()?;
        let after_log_time = command.get(size_of::<u64>()..).unwrap_or_default();
        match *first {
            FILE_REGISTRY_TAG => Some(self.apply_encoded_registry_command(command, entry_batch.timestamp)),
            FILE_REGISTRY_TIMED_TAG => {
                Some(self.apply_encoded_registry_command(after_log_time, entry_batch.timestamp))
            }
            FILE_REGISTRY_REQUESTER_TAG => {
                Some(self.authorise_and_apply_command(after_log_time, entry_batch.timestamp))
            }
            _change => None,
        }
    }

    fn apply_encoded_registry_command(
        &mut self,
        command: &[u8],
        timestamp: u64,
    ) -> io::Result<CommandOutcome> {
        let command = BatchOperation::decode(command).map_err(newer_release_error)?;
        Ok(Ok(Bytes::from(self.apply_registry_command(&command, timestamp).encode())))
    }

    fn apply_registry_command(&mut self, command: &BatchOperation, timestamp: u64) -> BatchReply {
        self.last_registry_timestamp = timestamp.max(self.last_registry_timestamp + 1);
        let behaviour = Behaviour::new(self.cluster_directory.behaviour_version);
        // The directory applies the registry rules of version 5 under every earlier version.
        let version = behaviour.max(Behaviour::V5);
        let now = Timestamp::new(self.last_registry_timestamp);
        self.payment_file_registry.apply_with_behaviour(version, command, now)
    }

    /// Authorises and executes a registry command that names its requester.
    fn authorise_and_apply_command(&mut self, rest: &[u8], timestamp: u64) -> io::Result<CommandOutcome> {
        let truncated = || newer_release_error("truncated registry command");
        let (length, rest) = rest.split_first().ok_or_else(truncated)?;
        let (requester, command) = rest.split_at_checked(usize::from(*length)).ok_or_else(truncated)?;
        let mut command = BatchOperation::decode(command).map_err(newer_release_error)?;
        let requester = String::from_utf8_lossy(requester);
        let (directory, registry) = (&self.cluster_directory, &self.payment_file_registry);
        let now = timestamp.max(self.last_registry_timestamp + 1);
        let authorised =
            directory.authorise_registry_command(&requester, &command, registry).and_then(|()| {
                directory.check_daily_limit(
                    &requester,
                    &mut command,
                    registry,
                    &self.submitted_daily_totals,
                    now,
                )
            });
        match authorised {
            Ok(file) => {
                let reply = self.apply_registry_command(&command, timestamp);
                if let Some(file) = file.filter(|_| reply.outcome.status == BatchStatus::Created) {
                    file.add_to_daily_totals(&mut self.submitted_daily_totals);
                }
                Ok(Ok(Bytes::from(reply.encode())))
            }
            Err(rejection) => Ok(Err(ServeError::from_denial(&rejection))),
        }
    }

    fn apply_change_atomically(&mut self, change: DirectoryChange) -> Result<(), ChangeError> {
        // A rejected change leaves the state unmodified.
        let mut next = self.cluster_directory.clone();
        next.apply_change(change)?;
        self.cluster_directory = next;
        Ok(())
    }
}

/// The cluster directory as stored in a backup, from which another cluster can be bootstrapped.
pub struct DirectoryBackup(StoredDirectory);

impl DirectoryBackup {
    /// Parses the output of `DirectoryMachine::encode_for_backup`.
    pub fn read(bytes: &[u8]) -> io::Result<Self> {
        parse_stored_directory(bytes).map(Self)
    }

    /// Returns the directory as of the last applied entry.
    pub fn directory(&self) -> &Directory {
        &self.0.cluster_directory
    }

    /// Bootstraps the directory on these nodes. Slots, shards, products, business dates and payment files are
    /// preserved.
    pub(crate) fn bootstrap_on_nodes(mut self, nodes: BTreeMap<u64, NodeEntry>) -> Result<Self, ChangeError> {
        self.0.cluster_directory = self.0.cluster_directory.with_new_nodes(nodes)?;
        Ok(self)
    }

    /// Records the id of the bank's first cluster.
    pub(crate) fn with_origin(mut self, cluster_id: &str) -> Self {
        self.0.cluster_directory.origin_cluster_id = Some(cluster_id.to_owned());
        self
    }

    /// Aborts a split that cannot be continued on other nodes. Returns `false` if it is too late for that.
    pub(crate) fn try_abort_split_for_restore(&mut self) -> bool {
        self.0.cluster_directory.try_abort_split_for_restore()
    }

    /// Marks the directory as a standby that continues from the log of the backed-up cluster.
    pub(crate) fn into_standby(mut self, standby: Standby) -> Self {
        self.0.cluster_directory.standby = Some(standby);
        self
    }

    /// Returns the last log entry included in this state and the latest log time up to it, or `None` if an
    /// earlier release took the backup.
    pub(crate) fn last_index_and_log_time(&self) -> Option<(u64, u64)> {
        Some((self.0.index?, self.0.log_time))
    }

    /// Returns the state after applying these further log entries.
    pub(crate) fn replay_log(self, log: &[(LogPosition, EntryBatch)]) -> io::Result<Self> {
        let disk = Arc::new(MemoryDisk::new());
        let (mut machine, _changes) = DirectoryMachine::open(disk, Path::new(DIRECTORY_STATE_DIR))?;
        machine.load(&serde_json::to_vec(&self.0)?)?;
        for (log_position, entry_batch) in log {
            machine.apply(*log_position, entry_batch, ResponseRecipient::Discard)?;
        }
        Self::read(&machine.encode_for_backup())
    }

    /// Returns the last log entry included in this state, if it is known, and the latest log time up to it.
    pub(crate) fn position_and_log_time(&self) -> (Option<LogPosition>, u64) {
        (self.0.term.zip(self.0.index).map(|(term, index)| LogPosition { term, index }), self.0.log_time)
    }

    pub(crate) fn with_directory(mut self, directory: Directory) -> Self {
        self.0.cluster_directory = directory;
        self
    }

    /// Encodes the state as a checkpoint with this position and membership.
    pub(crate) fn encode_at(&self, mark: &SnapshotMetadata) -> io::Result<Vec<u8>> {
        let (mut machine, _changes) =
            DirectoryMachine::open(Arc::new(MemoryDisk::new()), Path::new(DIRECTORY_STATE_DIR))?;
        machine.load(&serde_json::to_vec(&self.0)?)?;
        Ok(machine.encode_state(mark))
    }

    /// Writes the state to a node's disk, so that the node starts from it as one of these replicas.
    pub(crate) fn write(&self, disk: Arc<dyn Disk>, members: &Members) -> io::Result<()> {
        install_directory_state(disk, &self.encode_at(&SnapshotMetadata::bootstrap(members)?)?)
    }
}

/// Replaces the checkpoint of the cluster directory on the disk of a node that does not run the group.
pub(crate) fn install_directory_state(disk: Arc<dyn Disk>, checkpoint: &[u8]) -> io::Result<()> {
    DirectoryFile::open(disk, Path::new(DIRECTORY_STATE_DIR))?.write(checkpoint)
}

/// Builds the error for a log entry that this release cannot read.
fn newer_release_error(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("{error}: written by a newer release; install that release"))
}

/// Parses the stored directory, provided that this release supports its version.
fn parse_stored_directory(bytes: &[u8]) -> io::Result<StoredDirectory> {
    let stored: StoredDirectory = serde_json::from_slice(bytes).map_err(io::Error::other)?;
    if stored.cluster_directory.format_version > DIRECTORY_FORMAT_VERSION {
        return Err(io::Error::other(format!(
            "the cluster directory has version {}; this release supports up to {DIRECTORY_FORMAT_VERSION}",
            stored.cluster_directory.format_version
        )));
    }
    Ok(stored)
}

impl StateMachine for DirectoryMachine {
    fn meta(&self) -> SnapshotMetadata {
        self.snapshot_meta.clone()
    }

    /// Returns an encoded [`CommandOutcome`].
    fn apply(
        &mut self,
        position: LogPosition,
        entry_batch: &EntryBatch,
        _audience: ResponseRecipient,
    ) -> io::Result<MachineResponse> {
        Ok(MachineResponse(encode_response(None, &self.apply_entry(position, entry_batch)?)))
    }

    /// Only the leader serves the payment file registry.
    fn commit_deferral_predicate(&self) -> fen_raft::DeferCommitNotificationFn {
        |entry| {
            matches!(
                entry.body.first(),
                Some(&(FILE_REGISTRY_TAG | FILE_REGISTRY_TIMED_TAG | FILE_REGISTRY_REQUESTER_TAG))
            )
        }
    }

    fn checkpoint(&mut self, snapshot_meta: SnapshotMetadata) -> io::Result<CheckpointProgress> {
        let bytes = Bytes::from(self.encode_state(&snapshot_meta));
        self.unwritten_checkpoint = Some((snapshot_meta, bytes, Instant::now()));
        self.step_checkpoint()
    }

    fn step_checkpoint(&mut self) -> io::Result<CheckpointProgress> {
        let Some((meta, bytes, _)) = self.unwritten_checkpoint.take_if(|(.., at)| *at <= Instant::now())
        else {
            return Ok(CheckpointProgress::AwaitingBackgroundWork);
        };
        match self.file.write(&bytes) {
            Err(error) if is_disk_full(error.kind()) => {
                self.unwritten_checkpoint = Some((meta, bytes, Instant::now() + RETRY_INTERVAL));
                Ok(CheckpointProgress::AwaitingBackgroundWork)
            }
            written => {
                written?;
                self.snapshot_meta = meta.clone();
                Ok(CheckpointProgress::Complete(StateSnapshot { meta, content: Arc::new(bytes) }))
            }
        }
    }

    fn state_snapshot(&mut self) -> io::Result<Option<StateSnapshot>> {
        let bytes = self.file.read()?;
        Ok(bytes.map(|bytes| StateSnapshot {
            meta: self.snapshot_meta.clone(),
            content: Arc::new(Bytes::from(bytes)),
        }))
    }

    fn install(&mut self, state_snapshot: StateSnapshot) -> io::Result<()> {
        let mut bytes = vec![0; usize::try_from(state_snapshot.content.size()?).map_err(io::Error::other)?];
        state_snapshot.content.read(0, &mut bytes)?;
        self.unwritten_checkpoint = None;
        self.load(&bytes)?;
        let Some(disk_space) = &self.disk_space else { return self.file.write(&bytes) };
        let is_full = |error: &io::Error| is_disk_full(error.kind());
        let written = disk_space.retry_while_full(is_full, || self.file.write(&bytes));
        written.unwrap_or_else(|| Err(io::ErrorKind::StorageFull.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::DEFAULT_REPLICAS;
    use fen_access::Role;
    use fen_access::access::{AccessChange, AccessCommand, AccessControl, Scope};
    use fen_base::peer_request::decode_response;
    use fen_book::payment_files::{BatchFile, BatchState, Instruction};
    use fen_book::{AccountId, Amount, Behaviour, BusinessDate, LedgerCode, LoanNumber, TimestampedStatus};
    use fen_shard::books::grants::NANOSECONDS_PER_DAY;
    use fen_terms::{Period, PeriodUnit};

    fn bootstrap_entry(shards: u32) -> EntryBatch {
        let entry =
            |port| NodeEntry { peer_address: format!("h:{port}"), client_address: format!("h:{}", port + 1) };
        let nodes = [(1, entry(10)), (2, entry(20)), (3, entry(30)), (4, entry(40))].into();
        EntryBatch { timestamp: 1, body: DirectoryChange::Found { nodes, shards, replicas: 0 }.encode() }
    }

    #[test]
    fn cluster_bootstraps_once_and_assigns_every_slot() {
        let disk = Arc::new(MemoryDisk::new());
        let (mut machine, changes) = DirectoryMachine::open(disk.clone(), Path::new("d")).unwrap();
        let position = LogPosition { term: 1, index: 1 };
        assert_eq!(machine.apply_entry(position, &bootstrap_entry(7)).unwrap(), Ok(Bytes::new()));
        assert!(machine.apply_entry(position, &bootstrap_entry(2)).unwrap().is_err());
        let directory = changes.borrow().clone();
        assert_eq!(directory.shards.len(), 7);
        assert!(directory.shards.iter().all(|shard| shard.bootstrap_nodes.len() == DEFAULT_REPLICAS));
        let mut counts = BTreeMap::new();
        for customer in 1..=7_000_u128 {
            let fen_book::home::Home::Slot(slot) =
                fen_book::home::home(fen_book::AccountId::new(customer << 64))
            else {
                panic!("a customer has a slot")
            };
            *counts.entry(directory.shard_of_slot(slot).unwrap()).or_insert(0) += 1;
        }
        assert!(counts.len() == 7 && counts.values().all(|count| (800..1_200).contains(count)), "{counts:?}");

        let file = BatchFile { key: 7, message_id: "M".into(), items: 1, ..BatchFile::default() };
        let register = BatchOperation::Enter(Box::new(file)).encode();
        let mut outcomes = Vec::new();
        for timestamp in [90, 20] {
            let entry_batch = registry_batch_with_log_time(0, timestamp, &register);
            let response = machine.apply_entry(position, &entry_batch).unwrap().unwrap();
            outcomes.push(BatchReply::decode(&response).unwrap().outcome);
        }
        let timestamp = Timestamp::new(90);
        assert_eq!(
            outcomes,
            [BatchStatus::Created, BatchStatus::Exists].map(|status| TimestampedStatus { timestamp, status })
        );
        for unknown_entry in [
            registry_batch_with_log_time(0, 1, b"?"),
            EntryBatch { timestamp: 1, body: Bytes::from_static(b"{}") },
        ] {
            let error =
                machine.apply(position, &unknown_entry, ResponseRecipient::Client).unwrap_err().to_string();
            assert!(error.contains("newer release"), "{error}");
        }

        let snapshot_meta =
            SnapshotMetadata { position: Some(position), membership: Bytes::from_static(b"us") };
        machine.checkpoint(snapshot_meta.clone()).unwrap();
        let stored = machine.payment_file_registry().clone();
        let (reopened, changes) = DirectoryMachine::open(disk, Path::new("d")).unwrap();
        assert_eq!((reopened.meta(), changes.borrow().clone()), (snapshot_meta, directory));
        assert_eq!((reopened.payment_file_registry(), reopened.last_registry_timestamp), (&stored, 91));
    }

    #[tokio::test(start_paused = true)]
    async fn checkpoint_waits_for_disk_space() {
        let disk = Arc::new(MemoryDisk::new());
        let (mut machine, _changes) = DirectoryMachine::open(disk.clone(), Path::new("d")).unwrap();
        let position = Some(LogPosition { term: 1, index: 1 });
        let snapshot_meta = SnapshotMetadata { position, ..SnapshotMetadata::default() };
        disk.set_capacity(Some(0));
        let progress = machine.checkpoint(snapshot_meta.clone()).unwrap();
        assert!(matches!(progress, CheckpointProgress::AwaitingBackgroundWork));
        disk.set_capacity(None);
        tokio::time::advance(RETRY_INTERVAL).await;
        assert!(matches!(machine.step_checkpoint().unwrap(), CheckpointProgress::Complete(_)));
        assert_eq!(DirectoryMachine::open(disk, Path::new("d")).unwrap().0.meta(), snapshot_meta);
    }

    #[tokio::test]
    async fn snapshot_installation_waits_for_disk_space() {
        let (mut leader, _changes) =
            DirectoryMachine::open(Arc::new(MemoryDisk::new()), Path::new("d")).unwrap();
        let position = Some(LogPosition { term: 1, index: 1 });
        let snapshot_meta = SnapshotMetadata { position, ..SnapshotMetadata::default() };
        let CheckpointProgress::Complete(snapshot) = leader.checkpoint(snapshot_meta.clone()).unwrap() else {
            panic!("the checkpoint is incomplete");
        };
        let (disk, disk_space) = (Arc::new(MemoryDisk::new()), DiskSpace::default());
        let (follower, _changes) = DirectoryMachine::open(disk.clone(), Path::new("d")).unwrap();
        let mut follower = follower.with_disk_space(&disk_space, &Executor::Threads);
        disk.set_capacity(Some(0));
        let mut installation = tokio::task::spawn_blocking(move || follower.install(snapshot));
        tokio::select! {
            () = disk_space.wait_until_full() => disk.set_capacity(None),
            result = &mut installation => panic!("the installation did not wait: {result:?}"),
        }
        installation.await.unwrap().unwrap();
        assert_eq!(DirectoryMachine::open(disk, Path::new("d")).unwrap().0.meta(), snapshot_meta);
    }

    /// Returns enforced grants in which a submitter may move 3.00 a day without approval.
    fn sample_enforced_access_control() -> AccessControl {
        let (mut access, all) = (AccessControl::default(), Scope::default());
        let daily_limit = Scope { daily_limit: Some(300), ..Scope::default() };
        for (name, role, scope) in [
            ("sun", Role::SecurityOfficer, all.clone()),
            ("wu", Role::SecurityOfficer, all),
            ("li", Role::PaymentFileSubmitter, daily_limit),
        ] {
            let command =
                AccessCommand::Grant { principal: name.parse().unwrap(), role, scope, person: None };
            access
                .apply_change(AccessChange::GrantOrRevokeRole { command, by: None, at: 1, proposal: None })
                .unwrap();
        }
        access.apply_change(AccessChange::EnforceGrants { by: "sun".parse().unwrap(), at: 2 }).unwrap();
        access
    }

    /// Applies a registry command on behalf of a principal and returns the outcome as the router decodes it.
    fn apply_as_principal(
        machine: &mut DirectoryMachine,
        requester: &str,
        command: &BatchOperation,
        timestamp: u64,
    ) -> CommandOutcome {
        let entry_batch = registry_batch_with_requester(timestamp, timestamp, requester, &command.encode());
        let position = LogPosition { term: 1, index: 1 };
        decode_response(machine.apply(position, &entry_batch, ResponseRecipient::Client).unwrap().0)
    }

    fn machine_with_submitter() -> DirectoryMachine {
        let disk = Arc::new(MemoryDisk::new());
        let (mut machine, _changes) = DirectoryMachine::open(disk, Path::new("d")).unwrap();
        let behaviour_version = Behaviour::V5.get();
        machine.cluster_directory = Directory {
            behaviour_version,
            access_control: sample_enforced_access_control(),
            ..Directory::default()
        };
        machine
    }

    /// A reply starts with its timestamp, and its length depends on the message id.
    #[test]
    fn no_registry_reply_is_taken_for_a_denial() {
        for length in 1..=16 {
            let mut machine = machine_with_submitter();
            for timestamp in 256..512_u64 {
                let file = BatchFile {
                    key: timestamp.into(),
                    message_id: "M".repeat(length),
                    items: 1,
                    ledger: LedgerCode::new(156),
                    submitted_by: "li".into(),
                    ..BatchFile::default()
                };
                let command = BatchOperation::Enter(Box::new(file));
                let reply = apply_as_principal(&mut machine, "person/li", &command, timestamp).unwrap();
                let created =
                    TimestampedStatus { timestamp: Timestamp::new(timestamp), status: BatchStatus::Created };
                assert_eq!(BatchReply::decode(&reply).unwrap().outcome, created);
                let denied = apply_as_principal(&mut machine, "person/stranger", &command, timestamp);
                assert!(matches!(denied, Err(ServeError::Forbidden(_))), "{denied:?}");
            }
        }
    }

    #[test]
    fn daily_limit_applies_across_files() {
        let mut machine = machine_with_submitter();
        let submit = |machine: &mut DirectoryMachine, key: u128, amount: u128, timestamp: u64| {
            let file = BatchFile {
                key,
                message_id: key.to_string(),
                items: 1,
                sum: Amount::new(amount),
                ledger: LedgerCode::new(156),
                submitted_by: "li".into(),
                ..BatchFile::default()
            };
            let response =
                apply_as_principal(machine, "person/li", &BatchOperation::Enter(Box::new(file)), timestamp);
            BatchReply::decode(&response.unwrap()).unwrap().entry.unwrap().state
        };
        let states = [1, 2, 2, 3, 4].map(|key| submit(&mut machine, key, 100, 1));
        let (running, awaits_approval) = (BatchState::GoesOn, BatchState::AwaitsRelease);
        assert_eq!(
            states,
            [running, running, running, running, awaits_approval],
            "a retried file counts once"
        );
        let next_day = NANOSECONDS_PER_DAY;
        assert_eq!([5, 6].map(|key| submit(&mut machine, key, 200, next_day)), [running, awaits_approval]);
        assert_eq!(
            submit(&mut machine, 7, 100, next_day),
            running,
            "a file that awaits approval does not count towards the limit"
        );
        // After the first day-end, the business date applies regardless of the clock.
        machine.cluster_directory.last_closed_day = Some(40);
        assert_eq!(submit(&mut machine, 8, 300, next_day), running);
        let stored = machine.encode_for_backup();
        machine.load(&stored).unwrap();
        assert_eq!(submit(&mut machine, 9, 1, 3 * next_day), awaits_approval);
    }

    #[test]
    fn standing_instructions_count_towards_the_limit_on_payment_days() {
        let mut machine = machine_with_submitter();
        let mut instruct = |name: &str, amount: u128, first: i32, last: Option<i32>| {
            let instruction = Instruction {
                name: name.to_owned(),
                debit_account_id: AccountId::new(1),
                credit_account_id: AccountId::new(2),
                loan_id: LoanNumber::ZERO,
                amount: Some(Amount::new(amount)),
                ledger: LedgerCode::new(156),
                first_on: BusinessDate::new(first),
                every: Period { unit: PeriodUnit::Day, every: 1 },
                last_on: last.map(BusinessDate::new),
                given_by: "li".to_owned(),
                cancelled_by: String::new(),
            };
            let response = apply_as_principal(
                &mut machine,
                "person/li",
                &BatchOperation::Instruct(Box::new(instruction)),
                1,
            );
            match response {
                Ok(reply) => BatchReply::decode(&reply).unwrap().outcome.status.name().to_owned(),
                Err(rejection) => rejection.to_string().split(':').nth(1).unwrap().trim().to_owned(),
            }
        };
        let over_limit = "the role of person/li does not reach the total of all payments on one of this instruction's due dates";
        assert_eq!(instruct("A", 200, 1_000, None), "created");
        assert_eq!(instruct("B", 101, 10, None), over_limit, "the instructions overlap years later");
        assert_eq!(instruct("B", 101, 10, Some(999)), "created");
        assert_eq!(instruct("C", 100, 1_000, None), "created");
        assert_eq!(instruct("D", 1, 1_000, None), over_limit);
        assert_eq!(instruct("A", 200, 1_000, None), "exists", "a retry is idempotent");
    }
}
