//! The client-facing API on every node. It splits batches by shard, forwards each part to that shard's leader
//! and merges the responses.
//!
//! `access` authorises requests, and `reading_scope` limits the scope of reads. `ledger`, `history`, `batches`
//! and `cluster` are the gRPC services, and `execute` runs any command in JSON form. They share `submit`,
//! `scatter`, `all_shards`, `reports`, `feed` and `loans`. `merged_statement` builds the statement of an account
//! that has a part on every shard. `daily_limits` enforces each user's daily limit.

// Proving that a call's future is `Send` descends through every layer of the node.
#![recursion_limit = "256"]

mod access;
mod admission;
mod agreements;
mod all_shards;
mod available_shards;
mod backup;
pub mod backup_check;
mod batches;
mod call_operations;
mod claim_parties;
mod clearing;
mod clearing_check;
mod cluster;
mod consents;
mod console;
mod cross_shard_transfers;
mod customer_closing;
mod customers;
mod daily_limits;
mod day_end_status;
mod diagnostics;
mod effects;
mod event_outcomes;
mod execute;
mod feed;
mod gauges;
mod grpc_service;
mod history;
mod id_registration;
mod id_states;
mod initiators;
mod ledger;
mod legacy_clearing;
pub mod listener;
mod loan_event_ids;
mod loans;
mod locate;
mod location_cache;
mod merged_statement;
mod metrics_page;
mod microfinance;
mod new_shards;
mod outcome;
mod payments;
mod pending_routes;
mod placement;
mod preview;
mod process_metrics;
mod products;
mod proposals;
mod reading_scope;
mod receivables;
mod reports;
mod rest;
mod routed_reports;
mod scatter;
mod shard_parts;
mod sites;
mod snapshot_read;
mod split_authorisation;
mod submit;
mod transfer_search;
mod verify;
mod verify_references;

pub(crate) use execute::ExecuteError;

use axum::http::{HeaderMap, header};
use fen_access::Principal;
use fen_api::{ErrorCause, READ_CONSISTENCY_METADATA_KEY, RETRY_DELAY_METADATA_KEY};
use fen_base::error::{ServeError, client_message, error_code_headers, malformed_response};
use fen_base::pause_detector::PauseDetector;
use fen_book::home::{Slot, home};
use fen_book::{AccountId, BusinessDate};
use fen_ledger::future_days;
use fen_net::NodeId;
use fen_node::NodeContext;
use fen_node::directory::Directory;
use fen_node::router::ShardRouter;
use fen_shard::caller::Caller;
use futures_util::future::Either;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Status;
use tonic::metadata::MetadataMap;

/// The timeout for a call that specifies no deadline.
const DEFAULT_CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum timeout, whatever the caller requests.
const CALL_TIMEOUT_MAX: Duration = Duration::from_mins(1);
/// The retry delay that an overloaded node suggests.
pub(crate) const OVERLOAD_RETRY_DELAY_MS: u64 = 20;

/// The client-facing API. See the module documentation. Cheap to clone.
#[derive(Clone)]
pub struct Gateway {
    node_context: Arc<NodeContext>,
    id_location_cache: location_cache::LocationCache,
    day_end_status_cache: day_end_status::DayEndStatusCache,
    legacy_clearing_cache: Arc<OnceLock<legacy_clearing::ClearingAccounts>>,
    transfer_merger: submit::TransferMerger,
    pause_detector: PauseDetector,
}

/// The context of one call: its deadline, and which replicas may serve its reads.
pub struct CallContext {
    pub(crate) deadline: Instant,
    /// Whether any replica may serve reads from its local state.
    allows_replica_reads: bool,
    /// Whether a day-end or the first business date may be after today.
    allows_future_days: bool,
    /// Set if a client's lookup may omit the shards that are down.
    partial_lookup: Option<PartialLookup>,
    lookup_option: Option<LookupOption>,
    /// The staleness of the oldest data that a replica returned for this call.
    replica_staleness_ms: AtomicU64,
    /// The leader of the shard that most recently received a write, or 0 if there was none.
    last_write_leader_id: AtomicU64,
}

/// What a client asks of a lookup, beyond the records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LookupOption {
    /// A read of accounts or totals fails if it cannot show one point in time across shards.
    Snapshot,
    /// A read of accounts or totals may show each shard at a different instant.
    PerShard,
    /// A transfer lookup is to report the ids that rejections have consumed.
    IdStates,
    /// A transfer lookup is only for transfers between two control accounts.
    InternalTransfers,
    /// An account lookup finds one of the bank's own accounts only if every shard has its part.
    CompleteAccounts,
}

/// Permission for a lookup to omit the shards that are down.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct PartialLookup {
    /// The slot whose shard a transfer lookup must not omit.
    required_slot: Option<Slot>,
}

impl PartialLookup {
    /// Parses `available` or `available=ACCOUNT`. Returns `None` unless the account is a customer's, so that the lookup
    /// then omits no shard.
    fn from_header(value: &str) -> Option<Self> {
        if value == "available" {
            return Some(Self { required_slot: None });
        }
        let account = AccountId::new(value.strip_prefix("available=")?.parse().ok()?);
        Some(Self { required_slot: Some(home(account).slot()?) })
    }
}

impl CallContext {
    /// Creates a call with this timeout. Leaders serve its reads unless replica reads are allowed.
    pub fn with_timeout(requested_timeout: Option<Duration>, allows_replica_reads: bool) -> Self {
        let timeout = requested_timeout.unwrap_or(DEFAULT_CALL_TIMEOUT).min(CALL_TIMEOUT_MAX);
        Self { allows_replica_reads, ..Self::until(Instant::now() + timeout) }
    }

    /// Creates a call without options, which leaders serve.
    fn until(deadline: Instant) -> Self {
        Self {
            deadline,
            allows_replica_reads: false,
            allows_future_days: false,
            partial_lookup: None,
            lookup_option: None,
            replica_staleness_ms: AtomicU64::new(0),
            last_write_leader_id: AtomicU64::new(0),
        }
    }

    /// Creates a call with this timeout and the [`READ_CONSISTENCY_METADATA_KEY`] that `header` returns.
    fn with_headers<'a>(
        requested_timeout: Option<Duration>,
        header: impl Fn(&str) -> Option<&'a str>,
    ) -> Self {
        let read = header(READ_CONSISTENCY_METADATA_KEY);
        let call = Self::with_timeout(requested_timeout, read == Some("member"));
        Self {
            allows_future_days: header(fen_api::ALLOW_FUTURE_METADATA_KEY) == Some("true"),
            partial_lookup: read.and_then(PartialLookup::from_header),
            lookup_option: match read {
                Some("snapshot") => Some(LookupOption::Snapshot),
                Some("per-shard") => Some(LookupOption::PerShard),
                Some("id-states") => Some(LookupOption::IdStates),
                Some("internal") => Some(LookupOption::InternalTransfers),
                Some("complete") => Some(LookupOption::CompleteAccounts),
                _ => None,
            },
            ..call
        }
    }

    /// Creates a call from the headers of a request. Only `grpc-timeout` can extend the default timeout.
    fn from_headers(headers: &HeaderMap) -> Self {
        let text = |key: &str| headers.get(key).and_then(|value| value.to_str().ok());
        let shortened =
            text(fen_api::TIMEOUT_METADATA_KEY).and_then(|text| text.parse().ok()).map(Duration::from_millis);
        let shortened = shortened.map(|timeout| timeout.min(DEFAULT_CALL_TIMEOUT));
        Self::with_headers(text("grpc-timeout").and_then(parse_grpc_timeout).or(shortened), text)
    }

    /// Returns a call with the same deadline that only leaders serve.
    fn with_leader_only_reads(&self) -> Self {
        Self::until(self.deadline)
    }

    /// Rejects a day-end for a day after this node's today, unless the caller or the node's process allows it.
    fn check_day_to_close(&self, through: BusinessDate) -> Result<(), ServeError> {
        if self.allows_future_days {
            return Ok(());
        }
        future_days::check_day_to_close(through)
            .map_err(|error| ServeError::invalid(ErrorCause::for_field_path("through"), error))
    }

    fn record_staleness(&self, age_ms: u64) {
        self.replica_staleness_ms.fetch_max(age_ms, Ordering::Relaxed);
    }

    fn record_leader(&self, leader: NodeId) {
        self.last_write_leader_id.store(leader.0, Ordering::Relaxed);
    }

    fn last_write_leader(&self) -> Option<NodeId> {
        Some(self.last_write_leader_id.load(Ordering::Relaxed)).filter(|leader| *leader != 0).map(NodeId)
    }

    /// Returns the staleness of the response, if replica reads were allowed.
    pub(crate) fn staleness_ms(&self) -> Option<u64> {
        self.allows_replica_reads.then(|| self.replica_staleness_ms.load(Ordering::Relaxed))
    }
}

impl Gateway {
    /// Creates the gateway for the node with this context.
    pub fn new(node_context: Arc<NodeContext>) -> Self {
        Self {
            node_context,
            id_location_cache: location_cache::LocationCache::default(),
            day_end_status_cache: day_end_status::DayEndStatusCache::default(),
            legacy_clearing_cache: Arc::default(),
            transfer_merger: submit::TransferMerger::default(),
            pause_detector: PauseDetector::default(),
        }
    }

    /// Returns the context shared by the node's listeners.
    pub(crate) fn context(&self) -> Arc<NodeContext> {
        self.node_context.clone()
    }

    fn router(&self) -> &ShardRouter {
        &self.node_context.shard_router
    }

    /// Returns this node's copy of the cluster directory, which may be stale.
    fn directory(&self) -> Arc<Directory> {
        self.router().directory()
    }

    /// Reads the cluster directory from its leader, and updates this node's copy.
    async fn latest_directory(&self, call: &CallContext) -> Result<Arc<Directory>, ServeError> {
        self.router().read_latest_directory(call.deadline).await
    }

    /// Returns the client address of the leader that executed a call's write, so that the client can save a hop next time.
    /// Returns `None` if that is this node, or if the cluster has several shards.
    fn leader_hint(&self, call: &CallContext) -> Option<String> {
        let leader = call.last_write_leader().filter(|leader| *leader != self.node_context.node_id)?;
        let directory = self.directory();
        directory
            .node_entry(leader)
            .filter(|_| directory.shards.len() == 1)
            .map(|entry| entry.client_address.clone())
    }
}

/// Runs a step as the cluster itself, which needs no role and has no scope.
fn as_cluster<T>(work: impl Future<Output = T>) -> impl Future<Output = T> {
    Arc::new(Caller::cluster_internal()).run_in_scope(work)
}

/// Binds work to the current caller, so that it can run in another task.
fn as_current_caller<T>(work: impl Future<Output = T>) -> impl Future<Output = T> {
    match Caller::current() {
        Some(caller) => Either::Left(caller.run_in_scope(work)),
        None => Either::Right(work),
    }
}

fn current_principal() -> Option<Principal> {
    Caller::current()?.principal.clone()
}

fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

#[allow(clippy::needless_pass_by_value, reason = "passed to `map_err`")]
fn to_grpc_status(error: ServeError) -> Status {
    let code = error.code();
    let (message, mut headers) = error.message_and_outcome_headers(Caller::current_may_have_executed());
    let grpc_code = match error {
        ServeError::NotLeader(_) | ServeError::Unavailable(_) | ServeError::ShardUnavailable { .. } => {
            tonic::Code::Unavailable
        }
        ServeError::InvalidRequest(_) => tonic::Code::InvalidArgument,
        ServeError::Forbidden(_) | ServeError::NeedsApproval(_) | ServeError::AwaitingApproval { .. } => {
            tonic::Code::PermissionDenied
        }
        ServeError::DiskFull(_) => tonic::Code::FailedPrecondition,
        ServeError::Busy => tonic::Code::ResourceExhausted,
    };
    headers.extend(error_code_headers(code, error.cause()));
    let metadata = MetadataMap::from_headers(headers);
    let mut status = Status::with_metadata(grpc_code, client_message(code, &message), metadata);
    if status.code() == tonic::Code::ResourceExhausted {
        let retry = OVERLOAD_RETRY_DELAY_MS.to_string().parse().expect("digits are a valid metadata value");
        status.metadata_mut().insert(RETRY_DELAY_METADATA_KEY, retry);
    }
    status
}

/// Parses a gRPC timeout: up to eight digits and a unit.
fn parse_grpc_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let count: u64 = digits.parse().ok().filter(|_| digits.len() <= 8)?;
    match unit {
        "H" => Some(Duration::from_hours(count)),
        "M" => Some(Duration::from_mins(count)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _unknown => None,
    }
}
