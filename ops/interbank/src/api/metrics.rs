//! The status in Prometheus's text format.

use serde_json::Value;
use std::fmt::Write as _;

/// Each metric with its field in the status and its description.
const METRIC_DEFINITIONS: [(&str, &str, &str); 18] = [
    ("fen_interbank_active", "active", "1 if this instance processes payments, 0 on standby."),
    ("fen_interbank_open", "open", "Payments without a final result."),
    ("fen_interbank_in_doubt", "in_doubt", "Payments whose result is overdue."),
    (
        "fen_interbank_oldest_in_doubt_seconds",
        "oldest_in_doubt_seconds",
        "The age of the oldest payment in doubt.",
    ),
    (
        "fen_interbank_stalled",
        "stalled",
        "Payments whose transfer the ledger rejects on the bank's own accounts.",
    ),
    ("fen_interbank_held", "held", "Outgoing payments that wait for approval or screening."),
    ("fen_interbank_suspense", "suspense", "Incoming payments in the suspense account."),
    ("fen_interbank_owed", "owed", "Settled payments whose payer could not be debited."),
    ("fen_interbank_recalls", "recalls", "Recalls without an answer."),
    ("fen_interbank_failing", "failing", "Payments whose next step keeps failing."),
    ("fen_interbank_inbox", "inbox", "Stored messages that are not processed yet."),
    ("fen_interbank_outbox", "outbox", "Stored messages that are not delivered yet."),
    ("fen_interbank_position", "position", "The settlement position, in major units."),
    ("fen_interbank_available", "available", "What can be paid before the position limit, in major units."),
    ("fen_interbank_differences", "differences", "Differences in the latest reconciliation."),
    ("fen_interbank_messages_received_total", "messages_received", "Messages received."),
    ("fen_interbank_messages_sent_total", "messages_sent", "Messages delivered."),
    (
        "fen_interbank_messages_rejected_total",
        "messages_rejected",
        "Messages that were unreadable or unmatched.",
    ),
];

pub(super) fn render(status: &Value) -> String {
    let mut text = String::new();
    for (name, field, help) in METRIC_DEFINITIONS {
        let value = match &status[field] {
            Value::Bool(value) => u8::from(*value).to_string(),
            Value::Number(value) => value.to_string(),
            Value::String(value) => value.clone(),
            Value::Null | Value::Array(_) | Value::Object(_) => continue,
        };
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        let _infallible = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}");
    }
    text
}
