//! What a node takes from the environment that it runs in: a disk, a wire to its peers, an executor that waits in its place, a
//! clock, a door for clients, and perhaps somebody who looks on. A node that serves a bank has the machine's; a
//! simulation has its own, and the node is the same.

use crate::clock::{ProposalClock, SystemClock};
use crate::config::{ArchiveConfig, Config};
use crate::error::NodeError;
use fen_net::{Release, Tcp, Transport};
use fen_raft::{EntryBatch, Executor, LogPosition};
use fen_store::disk::{Disk, RealDisk};
use std::path::PathBuf;
use std::sync::Arc;

/// How clients come in.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientListener {
    /// Over the network, at the configured address.
    Network,
    /// Only from inside the process, through [`crate::Node::gateway`].
    InProcess,
}

/// Who looks on while a node's shards apply their logs, such as a simulation that keeps books of its own.
pub trait ApplyObserver: Send + Sync {
    /// A shard is about to apply this; after a restart, what it had applied behind its checkpoint once more.
    fn on_apply(&self, shard: u32, position: LogPosition, entry_batch: &EntryBatch);

    /// A shard is about to begin as a copy of what its parent was after so many commands.
    fn on_copy(&self, shard: u32, parent: u32, applied: u64);
}

/// See the module.
#[derive(Clone)]
pub struct Environment {
    /// Where everything is kept.
    pub disk: Arc<dyn Disk>,
    /// The way to the peers.
    pub wire: Arc<dyn Transport>,
    /// Who waits for the disk.
    pub executor: Executor,
    /// The time of day.
    pub clock: Arc<dyn ProposalClock>,
    /// How clients come in.
    pub listener: ClientListener,
    /// Where the shards' secondary indexes lie, in files of the machine's own; without it there are none.
    pub indexes: Option<PathBuf>,
    /// Where logs are archived, if they are: a disk that all nodes share.
    pub archive: Option<Arc<dyn Disk>>,
    /// The other site's log archive, for a standby; without it the folder that its directory names.
    pub followed_archive: Option<Arc<dyn Disk>>,
    /// Nobody looks on where a bank is served.
    pub observer: Option<Arc<dyn ApplyObserver>>,
    /// What the node's binary knows; a test may say that it is the next one.
    pub release: Release,
}

fn shared(archive: &ArchiveConfig) -> Arc<dyn Disk> {
    Arc::new(RealDisk::shared(&archive.directory))
}

impl Environment {
    /// The machine's own disk, network, threads and clock.
    pub fn machine(config: &Config) -> Result<Self, NodeError> {
        let disk = RealDisk::open(&config.data).map_err(|error| NodeError::Data(error.to_string()))?;
        Ok(Self {
            disk: Arc::new(disk),
            wire: Arc::new(Tcp),
            executor: Executor::Threads,
            clock: Arc::new(SystemClock),
            listener: ClientListener::Network,
            indexes: Some(config.data.clone()),
            archive: config.archive.as_ref().map(shared),
            followed_archive: None,
            observer: None,
            release: Release::CURRENT,
        })
    }
}
