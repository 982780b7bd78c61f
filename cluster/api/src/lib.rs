//! The client API: the gRPC protocol, its records, and a client that finds the leader.
//!
//! The protocol is defined in `proto/fen.proto`. [`wire`] is generated from it by `cargo xtask proto` and checked in,
//! so that a build needs no protobuf compiler. [`records`] converts between protocol messages and the ledger records of
//! `fen_book`. All programs in this workspace use [`Client`].

mod access;
pub mod batching;
mod calls;
mod client;
pub mod cluster_status;
mod commands;
mod connection;
mod customers;
mod diagnostics;
mod drain;
pub mod error;
pub mod export;
pub mod feed;
pub mod findings;
mod identified_calls;
mod liveness;
mod mapping;
pub mod node_reports;
mod nodes;
pub mod payment_files;
pub mod preview;
pub mod problems;
pub mod proofs;
pub mod records;
pub mod replies;
pub mod reports;
pub mod request_id;
mod retried_chains;
pub mod search;
mod security;
mod services;
mod sites;
pub mod statements;
mod tls_diagnosis;
mod token;

/// The metadata key for the reason and reference of a call that may need maker-checker approval (approval by a second
/// user). The value is UTF-8.
pub const APPROVAL_REASON_METADATA_KEY: &str = "fen-reason";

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

/// Computes the FNV-1a hash.
const fn fnv1a_hash(bytes: &[u8]) -> u64 {
    let (mut hash, mut index) = (0xcbf2_9ce4_8422_2325_u64, 0);
    while index < bytes.len() {
        hash = (hash ^ bytes[index] as u64).wrapping_mul(0x0100_0000_01b3);
        index += 1;
    }
    hash
}

const _: () = assert!(
    fnv1a_hash(include_bytes!("../proto/fen.proto")) == wire::PROTO_FILE_HASH,
    "proto/fen.proto has changed: run `cargo xtask proto`"
);

/// The protocol as an encoded `FileDescriptorSet`, for gRPC reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] = include_bytes!("descriptors.bin");

pub use client::{Client, ClientFuture, ClientOptions};
pub use cluster_status::ClusterStatus;
pub use connection::ClusterConnection;
pub use error::{ClientError, CodedError, ErrorCause, ErrorCode, with_error_code};
pub use feed::Feed;
pub use fen_customers::payment_purpose_key;
pub use fen_ledger::{NewAccount, OpenedAccount, allow_future_days};
pub use mapping::FieldError;
pub use security::{ClientSecurity, ReadFileError};
pub use sites::{accepts_data_loss, is_switchover, promote_request};
pub use token::{TOKEN_VARIABLE, Token, TokenError};

/// Maximum message size in either direction: a full batch of records plus framing.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The metadata key under which a node returns the leader's client address.
pub const LEADER_ADDRESS_METADATA_KEY: &str = "fen-leader";

/// The metadata key under which an overloaded node returns the retry delay, in milliseconds.
pub const RETRY_DELAY_METADATA_KEY: &str = "fen-retry-ms";

/// The metadata key under which a node returns the stable code of an error.
pub const ERROR_CODE_METADATA_KEY: &str = "fen-error-code";

/// The metadata key and HTTP header with an error's [`ErrorCause`], as JSON text.
pub const ERROR_CAUSE_METADATA_KEY: &str = "fen-error-cause";

/// The metadata key under which a node returns the proposal id of a request that now awaits a second user's approval.
pub const PROPOSAL_ID_METADATA_KEY: &str = "fen-proposal";

/// The metadata key under which a node returns the number of an unavailable shard.
pub const UNAVAILABLE_SHARD_METADATA_KEY: &str = "fen-shard";

/// The request metadata key with which a caller shortens the node's timeout, in milliseconds. Unlike with
/// `grpc-timeout`, the caller keeps waiting and so receives the node's error.
pub const TIMEOUT_METADATA_KEY: &str = "fen-timeout-ms";

/// The request metadata key with which a caller prefers an error to waiting for a lost shard. With `true`, a node rejects
/// the request at once if the shard has had no leader for longer than a failover takes and many requests already wait for
/// it. The caller must wait before it retries.
pub const FAIL_FAST_METADATA_KEY: &str = "fen-fail-fast";

/// The request metadata key whose value `true` permits a day-end or a first business date after today, for tests and
/// simulations. The client sends it after [`allow_future_days`].
pub const ALLOW_FUTURE_METADATA_KEY: &str = "fen-allow-future";

/// The metadata key with which a setting or a change to customer records is applied at most once. A node
/// does not execute a request with the value `new`. It returns an error with an id under this key, which the client sends with every
/// further attempt of that call.
pub const REQUEST_ID_METADATA_KEY: &str = "fen-request-id";

/// The request metadata key that marks a batch merged from independent calls. A node never turns such a batch into an
/// approval request: it rejects the batch, and the client sends each call separately.
pub const MERGED_BATCH_METADATA_KEY: &str = "fen-merged";

/// The response metadata key by which a node announces that it honours [`MERGED_BATCH_METADATA_KEY`] and accepts merged
/// batches from this caller. The value is the number of shards: with several, a merged batch should time out
/// early, because one of them may be down.
pub const ACCEPTS_MERGED_BATCHES_METADATA_KEY: &str = "fen-accepts-merged";

/// The response metadata key by which a node reports that it sent the request to a shard more than once.
pub const RETRIED_METADATA_KEY: &str = "fen-retried";

/// The metadata key of a rejection that follows an attempt or a part of the request that may have been executed.
/// Whatever the error's code, the outcome is unknown: retry with the same ids.
pub const OUTCOME_UNKNOWN_METADATA_KEY: &str = "fen-outcome-unknown";

/// The metadata key with which a caller selects read consistency. By default, the leader responds after a quorum has
/// confirmed its leadership. The values are:
/// - `member`: any replica of the shard responds from its local state.
/// - `per-shard`: accounts and totals may show each shard at a different instant, instead of one point in time.
/// - `snapshot`: accounts and totals show one point in time, or the read fails, as it does on a standby site.
/// - `internal`: a transfer lookup assumes that the ids belong to transfers between two of the bank's control
///   accounts, and needs only the shards that store those.
/// - `complete`: an account lookup finds one of the bank's own accounts only if every shard has its part.
/// - `id-states`: a transfer lookup returns a record with flag bit 14 for an id that a rejection has consumed, and an
///   empty record for an unused id. It needs permission to read all transfers, and is otherwise
///   an ordinary lookup.
/// - `available`: a lookup of transfers or of customers' accounts omits the shards that are down.
/// - `available=ACCOUNT`: a transfer lookup does the same, but always needs the shard of this account.
pub const READ_CONSISTENCY_METADATA_KEY: &str = "fen-read";

/// The metadata key under which a replica returns how stale its response may be, in milliseconds.
pub const RESPONSE_AGE_METADATA_KEY: &str = "fen-age-ms";
