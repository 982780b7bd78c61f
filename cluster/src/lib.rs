//! A node of a cluster: shards, the directory of who holds what, and the gateway that clients call.
//!
//! ```text
//! server                              starts all of it
//!  -> gateway                         what clients call: gRPC, REST, metrics; judges, splits, joins
//!      -> node                        the way to each shard's leader, and the tasks that keep a node in order
//!          -> directory               who holds what, and who may do what
//!              -> shard               one shard: its books, its log's entries, its reads
//!                  -> ask, config, entry_batch, ...   what all of them speak of
//! ```
//! Imports go down only; `tests/layers.rs` fails on one that goes up.
//!
//! Follow one transfer: the [`gateway`] takes it in, [`directory::batch_split`] finds its shard, the [`node::router`] the shard's
//! leader; there the [`shard::proposer`] gathers it with others into an [`entry_batch`], the group makes it durable on a
//! majority, the [`shard::machine`] applies it, and its result goes the same way back.
//!
//! Every node serves every call. What it leads it answers itself, the rest it passes on, once.

pub mod peer_request;
pub mod certificates;
pub mod clock;
mod command_subjects;
pub mod config;
pub mod directory;
pub mod entry_batch;
pub mod environment;
pub mod error;
pub mod gateway;
pub mod local;
pub mod log_time;
pub mod node;
mod server;
pub mod shard;
pub mod traces;

pub use config::{ArchiveConfig, Certificates, Config, Limits, SecurityConfig, TimingConfig};
pub use environment::{ClientListener, Environment};
pub use error::{NodeError, ServeError};
pub use fen_book::home as route;
pub use node::backup;
pub use server::Node;
