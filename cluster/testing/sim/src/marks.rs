//! Coverage marks: rare events that a large number of seeds should reach. The simulated cluster records those
//! that it can observe (`crate::trace`). Events known only to a node are captured here from its log.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Mutex, PoisonError};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

/// Pairs of a node's log message and the name of its coverage mark in the summary.
const COVERAGE_POINTS_BY_LOG_MESSAGE: &[(&str, &str)] = &[
    ("shard moved away from this node", "replica removed from a node"),
    ("membership", "membership change step applied"),
    (
        "disk full: transferring leadership to another replica",
        "leadership transferred because of a full disk",
    ),
    (
        "clock skew on this node: transferring leadership to another replica",
        "leadership transferred because of clock skew",
    ),
    (
        "the write-ahead log ends in a torn write; resuming from the last complete write",
        "torn log tail truncated",
    ),
    ("balancer move started", "balancer move started"),
    ("a node of the new shard is down; restarting the split", "shard split restarted"),
    ("resolving claims without their coordinator", "claim resolved without its coordinator"),
    ("purging log entries", "log entries purged"),
    ("the write-ahead log is waiting for disk space", "log blocked on a full disk"),
    ("idle group became active", "idle group became active"),
    ("shard ledger repaired", "corrupt ledger repaired from a replica"),
    ("a segment is repaired", "corrupt segment repaired from a replica"),
];

/// The coverage marks that a large number of seeds should reach.
pub const EXPECTED_COVERAGE_POINTS: &[&str] = &[
    "backup restored",
    "cut checked",
    "bit flipped in the ledger's files",
    "bit flipped in the log",
    "receivable confirmed",
    "receivable paid at maturity",
    "cross-shard chain rejected",
    "cross-shard chain posted",
    "claim resolved without its coordinator",
    "chain posted",
    "chain rejected",
    "client retried",
    "payment file command delayed",
    "connection broken",
    "business day closed",
    "business day closed in several chunks",
    "corrupt byte sent",
    "leadership transferred because of clock skew",
    "leadership transferred because of a full disk",
    "loan event applied",
    "loan event rejected",
    "retry after a lost response returned `exists`",
    "lost node replaced",
    "retry after a lost rejection returned `id_already_failed`",
    "new leader found in-flight transfers",
    "behaviour version upgraded",
    "membership change rejected because of an unresponsive node",
    "node joined",
    "node with a lost disk rejected",
    "node stopped after a disk error",
    "node with a stale disk rejected",
    "receivable partly assigned",
    "receivable partly sold",
    "payment file interrupted",
    "payment file completed",
    "payer's role revoked",
    "receivable assignment failed because its payment was rejected",
    "pulse advanced the clock",
    "replica moved",
    "cross-shard reservation expired",
    "cross-shard reservation resolved",
    "payment rejected by a spending rule",
    "new Raft term",
    "shard split requested",
    "shard created by a split",
    "shard split cancelled",
    "shard split restarted",
    "node of a new shard killed during the split",
    "balancer move started",
    "replica removed from a node",
    "shard stopped on silent disk corruption",
    "command denied by the grants in the shard's log",
    "short history checked for linearizability",
    "membership change step applied",
    "torn log tail truncated",
    "cross-shard transfer rejected by the payee's shard",
    "cross-shard transfer rejected by the payer's shard",
    "cross-shard transfer settled",
    "transfer rejected",
    "ledger write corrupted",
    "ledger write lost",
    "ledger write misdirected",
    "consistent cut taken across all logs",
    "response to a client lost",
    "responses delayed across an election",
    "idle group became active",
    "snapshot from a peer installed",
    "snapshot requested",
    "upgrade rejected because a node does not support it",
    "corrupt ledger repaired from a replica",
    "log entries purged",
    "leadership transferred",
    "transfer posted",
    "funds reserved",
    "log blocked on a full disk",
    "power failed during a disk call",
    "recourse on a receivable paid",
    "replicas compared at the same log position",
];

static COVERAGE_POINT_COUNTS: Mutex<BTreeMap<&str, u64>> = Mutex::new(BTreeMap::new());

struct CoverageLogSubscriber;

struct EventMessage(String);

impl Visit for EventMessage {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "message" {
            self.0 = format!("{value:?}");
        }
    }
}

/// Ignores spans: the Raft library opens them constantly, and tracking them would cost more than the
/// simulated cluster itself.
impl Subscriber for CoverageLogSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && metadata.target().starts_with("fen")
    }
    fn event(&self, event: &Event<'_>) {
        let mut message = EventMessage(String::new());
        event.record(&mut message);
        if let Some((_, mark)) =
            COVERAGE_POINTS_BY_LOG_MESSAGE.iter().find(|(log_message, _)| *log_message == message.0)
        {
            *COVERAGE_POINT_COUNTS.lock().unwrap_or_else(PoisonError::into_inner).entry(mark).or_default() +=
                1;
        }
    }
    fn new_span(&self, _span: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _span: &Id, _values: &Record<'_>) {}
    fn record_follows_from(&self, _span: &Id, _follows: &Id) {}
    fn enter(&self, _span: &Id) {}
    fn exit(&self, _span: &Id) {}
}

/// Installs a subscriber that counts coverage marks in the nodes' logs or, in verbose mode, prints the logs
/// instead.
pub fn install_subscriber(is_verbose: bool) {
    if is_verbose {
        tracing_subscriber::fmt().without_time().with_writer(std::io::stderr).init();
    } else {
        tracing::subscriber::set_global_default(CoverageLogSubscriber)
            .expect("no other tracing subscriber is installed");
    }
}

/// Returns the count of each coverage mark logged in this process.
pub fn logged_coverage_counts() -> BTreeMap<String, u64> {
    let counts = COVERAGE_POINT_COUNTS.lock().unwrap_or_else(PoisonError::into_inner);
    counts.iter().map(|(mark, count)| ((*mark).to_owned(), *count)).collect()
}
