//! Coverage marks: rare events that a large number of seeds should reach. The simulated cluster records those
//! that it can observe (`crate::trace`). Events known only to a node are captured here from its log.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Mutex, PoisonError};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

/// Pairs of a node's log message and the name of its coverage mark in the summary.
const LOG_MARKS: &[(&str, &str)] = &[
    ("shard moved away from this node", "a shard left a node"),
    ("membership", "a step from members that are to members that are wanted"),
    ("disk full: transferring leadership to another replica", "a leader without room handed over"),
    (
        "clock skew on this node: transferring leadership to another replica",
        "a leader whose clock was off handed over",
    ),
    (
        "the write-ahead log ends in a torn write; resuming from the last complete write",
        "a torn tail of the log was cut",
    ),
    ("purging log entries", "entries were purged"),
    ("the write-ahead log is waiting for disk space", "the log waited for room"),
    ("idle group became active", "an idle group woke"),
    ("shard ledger repaired", "damaged books were mended from another member's"),
    ("a segment is repaired", "a damaged segment was mended from another member's"),
];

/// The coverage marks that a large number of seeds should reach.
pub const MARKS: &[&str] = &[
    "a backup was opened",
    "a bit of the books rotted",
    "a bit of the log rotted",
    "a claim was confirmed",
    "a claim was paid when it was due",
    "a chain over several shards was refused",
    "a chain was posted",
    "a chain was refused",
    "a client had to ask again",
    "a command of a payment file came late",
    "a connection broke",
    "a day was closed",
    "a day was closed chunk by chunk",
    "a garbled byte was sent",
    "a leader whose clock was off handed over",
    "a leader without room handed over",
    "a loan event was done",
    "a loan event was refused",
    "a lost answer was found again as `exists`",
    "a lost node was replaced",
    "a lost refusal was found again as `id_already_failed`",
    "a new leader found transfers on their way",
    "a newer release's ways came into force",
    "a change was refused while a node was silent",
    "a node joined",
    "a node that had lost its disk was refused",
    "a node stopped by itself after a fault of its disk",
    "a node that ran on an older copy of its disk was refused",
    "a part of a claim was passed on",
    "a part of a claim was sold",
    "a payment file was cut off",
    "a payment file was done",
    "a payer lost his role",
    "a payment for a claim was refused",
    "a pulse let time pass",
    "a replica moved",
    "a reservation between shards lapsed",
    "a reservation between shards was ended",
    "a rule refused a payment",
    "a shard had a new term",
    "a shard was asked for",
    "a shard was born",
    "a shard left a node",
    "a shard refused to go on from a disk that lied",
    "a shard refused what its log's grants forbid",
    "a small history was found in order",
    "a step from members that are to members that are wanted",
    "a torn tail of the log was cut",
    "a transfer between shards was refused by the payee's",
    "a transfer between shards was refused by the payer's",
    "a transfer between shards was settled",
    "a transfer was refused",
    "a write of the books was garbled",
    "a write of the books was lost",
    "a write of the books was misdirected",
    "all logs were cut at one moment",
    "an answer was lost on its way to the client",
    "an idle group woke",
    "an image from a peer was put in force",
    "an image was asked for",
    "an upgrade was refused while a node did not know it",
    "damaged books were mended from another member's",
    "entries were purged",
    "leadership was handed over",
    "money moved",
    "money on its way to another shard could not be spent",
    "money was reserved",
    "the log waited for room",
    "the power went in the middle of a call",
    "who answered for a claim paid",
    "two replicas were compared at one place of the log",
];

static MARK_COUNTS: Mutex<BTreeMap<&str, u64>> = Mutex::new(BTreeMap::new());

struct MarkSubscriber;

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
impl Subscriber for MarkSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && metadata.target().starts_with("fen")
    }
    fn event(&self, event: &Event<'_>) {
        let mut message = EventMessage(String::new());
        event.record(&mut message);
        if let Some((_, mark)) = LOG_MARKS.iter().find(|(log_message, _)| *log_message == message.0) {
            *MARK_COUNTS.lock().unwrap_or_else(PoisonError::into_inner).entry(mark).or_default() += 1;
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
        tracing::subscriber::set_global_default(MarkSubscriber)
            .expect("no other tracing subscriber is installed");
    }
}

/// Returns the count of each coverage mark logged in this process.
pub fn logged_marks() -> BTreeMap<String, u64> {
    let counts = MARK_COUNTS.lock().unwrap_or_else(PoisonError::into_inner);
    counts.iter().map(|(mark, count)| ((*mark).to_owned(), *count)).collect()
}
