//! What clients call: the protocol in gRPC, the records in it, and a client that finds the leader.
//!
//! The protocol is `proto/fen.proto`; [`wire`] is what `cargo xtask proto` made of it, kept so that a build needs no
//! protobuf compiler. [`records`] turns its messages into
//! the book's records and back. [`Client`] is what every program in this house uses.

mod access;
pub mod answers;
mod backup;
pub mod batches;
mod batching_delay;
mod calls;
mod client;
mod customers;
mod drain;
pub mod export;
pub mod fault;
pub mod feed;
mod forms;
mod network;
mod nodes;
pub mod proofs;
pub mod records;
mod refusal;
mod released;
pub mod report;
pub mod reports;
mod retried_chains;
pub mod search;
mod security;
mod services;
mod silent;
mod sites;
pub mod standing;
pub mod statements;
pub mod texts;
mod together;
mod token;
pub mod troubles;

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
    let (mut hash, mut at) = (0xcbf2_9ce4_8422_2325_u64, 0);
    while at < bytes.len() {
        hash = (hash ^ bytes[at] as u64).wrapping_mul(0x0100_0000_01b3);
        at += 1;
    }
    hash
}

const _: () = assert!(
    hash(include_bytes!("../proto/fen.proto")) == wire::MADE_FROM,
    "proto/fen.proto has changed: run `cargo xtask proto`"
);

/// The protocol as programs read it: an encoded `FileDescriptorSet`, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!("descriptors.bin");

pub use batching_delay::{BATCHING_DELAY_PATIENCE, BatchingDelay};
pub use client::{Client, ClientFuture, ClientOptions};
pub use fault::ClientFault;
pub use feed::Feed;
pub use network::Network;
#[allow(deprecated, reason = "programs written for earlier releases know them by these names")]
pub use released::{Asked, COMPANY_PATIENCE, Company};
pub use security::ClientSecurity;
pub use standing::Standing;
pub use token::{TOKEN_VARIABLE, Token};

/// The longest message on the wire, either way: a full batch of records and its frame.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The metadata key under which a node says where clients reach the leader.
pub const LEADER_KEY: &str = "fen-leader";

/// The metadata key under which a busy node says when to ask again, in milliseconds.
pub const RETRY_KEY: &str = "fen-retry-ms";

/// The request metadata key that marks a batch merged from independent calls. A node never turns such a batch into an approval request:
/// it rejects the batch, and the client sends each call alone.
pub const MERGED_KEY: &str = "fen-merged";

/// The response metadata key by which a node announces that it honours [`MERGED_KEY`] and accepts merged batches from this caller.
/// The value is the number of shards: with several, a merged batch should time out early, because one of them may be down.
pub const ACCEPTS_MERGED_KEY: &str = "fen-accepts-merged";

/// The response metadata key by which a node reports that it sent the request to a shard more than once.
pub const RETRIED_KEY: &str = "fen-retried";

/// The metadata key with which a caller says who may answer a read: `member` is any member of the shard, as it has
/// the books; without it the leader answers, once a majority has confirmed that it leads.
pub const READ_KEY: &str = "fen-read";

/// The metadata key under which an answer by a member says how old it is at most, in milliseconds.
pub const AGE_KEY: &str = "fen-age-ms";
