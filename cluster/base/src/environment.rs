//! The runtime dependencies of a node: a disk, a peer transport, an executor for blocking work, a clock, a
//! client listener and an optional observer. A production node uses the machine's; a simulation supplies its
//! own and runs the same node code.

use crate::clock::{ProposalClock, SystemClock};
use crate::config::{ArchiveConfig, Config};
use crate::error::{ConfigError, NodeError};
use fen_net::{ReleaseVersions, TcpTransport, Transport};
use fen_raft::{EntryBatch, Executor, LogPosition};
use fen_store::disk::{Disk, RealDisk};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// How clients connect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientListenerMode {
    /// Over the network, at the configured address.
    Network,
    /// Only from inside the process, through `Node::gateway`.
    InProcess,
}

/// An observer of the log entries that a node's shards apply, such as a simulation that maintains its own
/// ledger.
pub trait ApplyObserver: Send + Sync {
    /// Called before a shard applies an entry. After a restart, it is called again for the entries after the
    /// checkpoint.
    fn on_apply(&self, shard: u32, position: LogPosition, entry_batch: &EntryBatch);

    /// Called before a shard starts as a copy of its parent at an index of the parent's log. The ledger has applied this
    /// many commands, which after a recovery include some of its own.
    fn on_shard_copy(&self, shard: u32, parent: u32, parent_log_index: u64, applied: u64);
}

/// The runtime dependencies of a node. See the module documentation.
#[derive(Clone)]
pub struct NodeEnvironment {
    /// The disk that stores all data.
    pub disk: Arc<dyn Disk>,
    /// The transport to peers.
    pub peer_transport: Arc<dyn Transport>,
    /// The executor for blocking disk I/O.
    pub executor: Executor,
    /// The wall clock.
    pub clock: Arc<dyn ProposalClock>,
    /// How clients connect.
    pub client_listener_mode: ClientListenerMode,
    /// The directory of the shards' secondary indexes, on the real file system. `None` disables them.
    pub secondary_index_dir: Option<PathBuf>,
    /// The disk, shared by all nodes, to which logs are archived, if any.
    pub log_archive_disk: Option<Arc<dyn Disk>>,
    /// For a standby, the primary site's log archive. Defaults to the path recorded in the cluster directory.
    pub primary_site_archive: Option<Arc<dyn Disk>>,
    /// The observer, which is `None` in production.
    pub apply_observer: Option<Arc<dyn ApplyObserver>>,
    /// The versions that the node's binary supports. A test can substitute the next release.
    pub supported_versions: ReleaseVersions,
}

/// Opens a log archive with the backup key in a file.
pub fn open_archive_with_key_file(location: &Path, key_file: Option<&Path>) -> io::Result<Arc<dyn Disk>> {
    fen_objects::open_archive(location, fen_objects::load_backup_key(key_file)?)
}

fn open_archive(config: &Config, archive: &ArchiveConfig) -> Result<Arc<dyn Disk>, NodeError> {
    open_archive_with_key_file(&archive.directory, config.backup_key_path().as_deref()).map_err(|source| {
        NodeError::Config {
            file: "configuration".to_owned(),
            reason: ConfigError::CannotOpenArchive { directory: archive.directory.clone(), source },
        }
    })
}

impl NodeEnvironment {
    /// Returns the machine's real disk, network, threads and clock.
    pub fn from_host_machine(config: &Config) -> Result<Self, NodeError> {
        let disk =
            RealDisk::open(&config.data_dir).map_err(|error| NodeError::DataDirectory(error.to_string()))?;
        Ok(Self {
            disk: fen_objects::with_remote_history(Arc::new(disk), config.backup_key_path()),
            peer_transport: Arc::new(TcpTransport),
            executor: Executor::Threads,
            clock: Arc::new(SystemClock),
            client_listener_mode: ClientListenerMode::Network,
            secondary_index_dir: Some(config.data_dir.clone()),
            log_archive_disk: config
                .archive
                .as_ref()
                .map(|archive| open_archive(config, archive))
                .transpose()?,
            primary_site_archive: None,
            apply_observer: None,
            supported_versions: ReleaseVersions::CURRENT,
        })
    }
}
