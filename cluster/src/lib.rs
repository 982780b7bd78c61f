//! A cluster node. This crate starts the layers, each of which is a crate that depends only on those below it.
//!
//! ```text
//! fen-cluster                  starts everything
//!  -> fen-gateway              client APIs (gRPC, REST, metrics); authorises, splits and merges requests
//!      -> fen-coordination     carries work between shards
//!          -> fen-node         the cluster directory, routing to shard leaders, membership, backup, standby
//!              -> fen-shard    one shard: its ledger, log entries and reads
//!                  -> fen-base configuration, errors, entry batches, peer requests
//! ```
//!
//! The path of one transfer: the [`gateway`] receives it, [`directory::batch_split`] finds its shard, and the
//! [`node::router`] finds the shard's leader. There the [`shard::proposer`] batches it with others into an
//! [`entry_batch`], the Raft group makes it durable on a quorum, and the [`shard::machine`] applies it. The
//! result returns along the same path.
//!
//! Every node serves every call. It handles requests for the shards that it leads and forwards the rest, at
//! most once.

mod server;

pub use fen_base::config::{
    ArchiveConfig, Config, NodeResourceLimits, PemCredentials, SecurityConfig, TimingConfig,
};
pub use fen_base::environment::{ClientListenerMode, NodeEnvironment};
pub use fen_base::error::{ConfigError, NodeError, ServeError};
pub use fen_base::{
    certificates, cgroup, clock, config, diagnostics, entry_batch, environment, error, local, log_time,
    peer_request, traces,
};
pub use fen_gateway as gateway;
pub use fen_node as node;
pub use fen_node::{backup, directory};
pub use fen_shard as shard;
pub use server::Node;
