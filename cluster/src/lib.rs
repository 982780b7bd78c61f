//! A cluster node: its shards, the cluster directory that records data placement, and the client-facing
//! gateway.
//!
//! ```text
//! server                       starts everything
//!  -> gateway                  client APIs (gRPC, REST, metrics); authorises, splits and merges requests
//!      -> node                 routing to shard leaders, and background tasks
//!          -> directory        data placement and permissions
//!              -> shard        one shard: its ledger, log entries and reads
//!                  -> peer_request, config, entry_batch, ...   shared types
//! ```
//! Imports may only point downwards; `tests/layers.rs` fails on any that points upwards.
//!
//! The path of one transfer: the [`gateway`] receives it, [`directory::batch_split`] finds its shard, and the
//! [`node::router`] finds the shard's leader. There the [`shard::proposer`] batches it with others into an
//! [`entry_batch`], the Raft group makes it durable on a quorum, and the [`shard::machine`] applies it. The
//! result returns along the same path.
//!
//! Every node serves every call. It handles requests for the shards that it leads and forwards the rest, at
//! most once.

pub mod certificates;
pub mod cgroup;
pub mod clock;
mod command_subjects;
mod compat_0_2_0_3;
pub mod config;
pub mod diagnostics;
pub mod directory;
pub mod entry_batch;
pub mod environment;
pub mod error;
pub mod gateway;
pub mod local;
pub mod log_time;
pub mod node;
mod pause_detector;
pub mod peer_request;
mod poll_tick;
mod request_table;
mod server;
pub mod shard;
mod thread_cpu;
pub mod traces;

pub use config::{ArchiveConfig, Config, NodeResourceLimits, PemCredentials, SecurityConfig, TimingConfig};
pub use environment::{ClientListenerMode, NodeEnvironment};
pub use error::{ConfigError, NodeError, ServeError};
pub use fen_book::home as route;
pub use node::backup;
pub use server::Node;
