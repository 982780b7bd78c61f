//! The diagnostics that a node returns for a debug bundle: its recent log, its configuration and CPU profiles.
//!
//! **Invariant.** Text enters a bundle only if it is listed here as safe. A new log field or configuration key
//! is therefore redacted until it is added to a list.
//!
//! The log and the profiler belong to the process. The program that runs the node provides them.

use crate::config::Config;
use crate::error::BoxError;
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::OnceLock;
use std::time::Duration;
use tracing::field::{Field, Visit};
use tracing::{Event, Level};

const REDACTED_PLACEHOLDER: &str = "[redacted]";
/// The number of log events retained.
const RETAINED_LOG_EVENTS_MAX: usize = 2_000;
/// The number of characters retained of each log field.
const FIELD_CHARACTERS_MAX: usize = 400;

/// Log fields that describe the cluster's topology or a duration.
const UNREDACTED_LOG_FIELDS: [&str; 15] = [
    "ahead_ms",
    "group",
    "index",
    "leader",
    "node",
    "peer",
    "release",
    "segment",
    "shard",
    "site",
    "target_node",
    "term",
    "times",
    "to",
    "waited_seconds",
];
/// Modules whose log messages are fixed text or name only nodes. The ledger engine and the Raft library
/// interpolate errors, which can quote a command.
const SAFE_MESSAGE_MODULES: [&str; 10] = [
    "fen::",
    "fen_base::",
    "fen_cluster::",
    "fen_coordination::",
    "fen_gateway",
    "fen_node",
    "fen_shard",
    "fen_net::",
    "fen_raft::",
    "fen_store::",
];
/// Modules that never handle a command, a customer's record or a secret, so that all their fields are safe.
const UNREDACTED_LOG_MODULES: [&str; 8] = [
    "fen_node::clock_monitor",
    "fen_node::disk_space",
    "fen_node::leadership_transfer",
    "fen_node::reconciler::balancer",
    "fen_node::stale_disk",
    "fen_net::links",
    "fen_net::listener",
    "fen_raft::log_writer::worker",
];
/// Configuration keys whose text values are safe. Numbers and booleans always are.
const UNREDACTED_CONFIG_KEYS: [&str; 10] = [
    "client",
    "client_address",
    "cluster",
    "console_address",
    "data",
    "hosts",
    "peer",
    "peer_address",
    "watch_address",
    "zone",
];

/// Samples the process's stacks for a duration and returns them in the folded format.
pub type Profiler = fn(Duration) -> Result<String, BoxError>;

static PROFILER: OnceLock<Profiler> = OnceLock::new();
static LOG: Mutex<VecDeque<String>> = Mutex::new(VecDeque::new());

/// Installs the process's CPU profiler. Only the first call has an effect.
pub fn set_profiler(profiler: Profiler) {
    PROFILER.get_or_init(|| profiler);
}

/// Returns the profiler that [`set_profiler`] installed.
pub fn installed_profiler() -> Option<Profiler> {
    PROFILER.get().copied()
}

/// Retains a redacted copy of a log event of level info or above, as a line of JSON.
pub fn retain_redacted_log_event(event: &Event<'_>) {
    let metadata = event.metadata();
    if *metadata.level() > Level::INFO {
        return;
    }
    let mut visitor = RedactedFields { module: metadata.target(), fields: Map::new() };
    event.record(&mut visitor);
    let line = json!({
        "time": jiff::Timestamp::now().to_string(), "level": metadata.level().as_str(),
        "module": metadata.target(), "line": metadata.line(), "fields": visitor.fields,
    });
    let mut log = LOG.lock();
    if log.len() >= RETAINED_LOG_EVENTS_MAX {
        log.pop_front();
    }
    log.push_back(line.to_string());
}

/// Returns the retained log lines, oldest first.
pub fn retained_log_lines() -> Vec<String> {
    LOG.lock().iter().cloned().collect()
}

fn is_safe_field(module: &str, field: &str) -> bool {
    UNREDACTED_LOG_FIELDS.contains(&field)
        || UNREDACTED_LOG_MODULES.contains(&module)
        || field == "message" && SAFE_MESSAGE_MODULES.iter().any(|prefix| module.starts_with(prefix))
}

struct RedactedFields<'a> {
    module: &'a str,
    fields: Map<String, Value>,
}

impl Visit for RedactedFields<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let text = if is_safe_field(self.module, field.name()) {
            format!("{value:?}").chars().take(FIELD_CHARACTERS_MAX).collect()
        } else {
            REDACTED_PLACEHOLDER.to_owned()
        };
        self.fields.insert(field.name().to_owned(), Value::String(text));
    }
}

/// Returns a configuration as JSON. Paths of keys and URLs, which can contain credentials, are redacted.
pub fn redacted_config(config: &Config) -> Value {
    let mut value = serde_json::to_value(config).unwrap_or_default();
    redact_config_strings("", &mut value);
    value
}

fn redact_config_strings(key: &str, value: &mut Value) {
    match value {
        Value::Object(table) => table.iter_mut().for_each(|(key, value)| redact_config_strings(key, value)),
        Value::Array(values) => values.iter_mut().for_each(|value| redact_config_strings(key, value)),
        Value::String(text) if !UNREDACTED_CONFIG_KEYS.contains(&key) => {
            REDACTED_PLACEHOLDER.clone_into(text);
        }
        Value::String(_) | Value::Number(_) | Value::Bool(_) | Value::Null => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_configuration_text_is_redacted() {
        let tokens = json!({"keys": "https://user:secret@login.example", "services": ["payroll"]});
        let mut config = json!({"node": 1, "zone": "a", "tokens": tokens, "future_key": "secret"});
        redact_config_strings("", &mut config);
        let tokens = json!({"keys": REDACTED_PLACEHOLDER, "services": [REDACTED_PLACEHOLDER]});
        assert_eq!(
            config,
            json!({"node": 1, "zone": "a", "tokens": tokens, "future_key": REDACTED_PLACEHOLDER})
        );
    }

    #[test]
    fn log_fields_that_can_quote_a_command_are_unsafe() {
        assert!(is_safe_field("fen_node::log_notices", "message"));
        assert!(is_safe_field("fen_raft::log_writer::worker", "fault"));
        assert!(!is_safe_field("fen_raft::state_machine", "reason"));
        assert!(!is_safe_field("fen_coordination::cross_shard_driver", "transfer"));
        assert!(!is_safe_field("fen_ledger::apply", "message"));
        assert!(!is_safe_field("openraft::core", "message"));
    }
}
