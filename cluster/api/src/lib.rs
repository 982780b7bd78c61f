//! What clients call: the protocol in gRPC, the records in it, and a client that finds the leader.
//!
//! The protocol is `proto/fen.proto`; [`wire`] is what `cargo xtask proto` made of it, kept so that a build needs no
//! protobuf compiler. [`records`] turns its messages into
//! the book's records and back. [`Client`] is what every program in this house uses.

mod access;
pub mod replies;
mod backup;
pub mod batches;
mod batching_delay;
mod calls;
mod client;
mod customers;
mod drain;
pub mod export;
pub mod error;
pub mod feed;
mod mapping;
mod network;
mod nodes;
pub mod proofs;
pub mod records;
mod tls_diagnosis;
mod deprecated;
pub mod report;
pub mod reports;
pub mod search;
mod security;
mod services;
mod liveness;
mod sites;
pub mod cluster_status;
pub mod statements;
pub mod texts;
mod batching;
mod token;
pub mod problems;

/// What a call that may need a second person says for them: why it is to be done, and under which reference. In UTF-8.
pub const REASON_KEY: &str = "fen-reason";

/// The protocol's messages and services, generated from `proto/fen.proto`.
#[allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::allow_attributes_without_reason,
    clippy::wildcard_enum_match_arm,
    reason = "generated"
)]
pub mod wire {
    include!("wire.generated.rs");
}

/// FNV-1a.
const fn hash(bytes: &[u8]) -> u64 {
    let (mut hash, mut index) = (0xcbf2_9ce4_8422_2325_u64, 0);
    while index < bytes.len() {
        hash = (hash ^ bytes[index] as u64).wrapping_mul(0x0100_0000_01b3);
        index += 1;
    }
    hash
}

const _: () = assert!(
    hash(include_bytes!("../proto/fen.proto")) == wire::MADE_FROM,
    "proto/fen.proto has changed: run `cargo xtask proto`"
);

/// The protocol as programs read it: an encoded `FileDescriptorSet`, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!("descriptors.bin");

pub use batching_delay::{BATCHING_DELAY_TIMEOUT, BatchingDelay};
pub use client::{Client, ClientFuture, ClientOptions};
pub use error::ClientError;
pub use feed::Feed;
pub use network::Network;
#[allow(deprecated, reason = "programs written for earlier releases know them by these names")]
pub use deprecated::{Asked, COMPANY_PATIENCE, Company};
pub use security::ClientSecurity;
pub use cluster_status::ClusterStatus;
pub use token::{TOKEN_VARIABLE, Token};

/// The longest message on the wire, either way: a full batch of records and its frame.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The metadata key under which a node says where clients reach the leader.
pub const LEADER_KEY: &str = "fen-leader";

/// The metadata key under which a busy node says when to ask again, in milliseconds.
pub const RETRY_KEY: &str = "fen-retry-ms";

/// The metadata key with which a caller says who may answer a read: `member` is any member of the shard, as it has
/// the books; without it the leader answers, once a majority has confirmed that it leads.
pub const READ_KEY: &str = "fen-read";

/// The metadata key under which an answer by a member says how old it is at most, in milliseconds.
pub const AGE_KEY: &str = "fen-age-ms";

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{replies as answers, error as fault, cluster_status as standing, problems as troubles, BATCHING_DELAY_TIMEOUT as BATCHING_DELAY_PATIENCE, ClientError as ClientFault, ClusterStatus as Standing};
