//! The progress and errors of each target, for the log, Prometheus and `fen relay status`.
//!
//! A target's **lag** is the time since it was last caught up. It grows whenever events are delayed, whether
//! by a dead endpoint, an unreachable cluster or more events than the endpoint can accept.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A target that was caught up within this many seconds is up to date. The cluster reports the end of the
/// feed every one or two seconds.
const UP_TO_DATE_LAG_SECONDS_MAX: u64 = 5;

/// The status of all targets of this process.
#[derive(Default)]
pub(crate) struct StatusRegistry {
    is_active: AtomicBool,
    targets: Mutex<Vec<Arc<TargetStatus>>>,
}

/// The status of one target.
pub(crate) struct TargetStatus {
    name: String,
    state: Mutex<TargetState>,
}

struct TargetState {
    /// Whether the target has been caught up at any time since this process started.
    has_caught_up: bool,
    caught_up_at: SystemTime,
    /// The counters, the position, and the shards whose changes the target's reader is waiting for.
    report: TargetReport,
    /// The current cluster error and the current target error, if any.
    cluster_error: Option<String>,
    target_error: Option<String>,
}

/// A target's entry in the `/status` response.
#[derive(Clone, Default, Serialize, Deserialize, Debug)]
pub(crate) struct TargetReport {
    pub(crate) target: String,
    pub(crate) up_to_date: bool,
    pub(crate) lag_seconds: u64,
    pub(crate) delivered: u64,
    pub(crate) failures: u64,
    #[serde(rename = "set_aside")]
    pub(crate) dead_lettered_events: u64,
    pub(crate) position: String,
    pub(crate) unavailable_shards: BTreeSet<u32>,
    #[serde(rename = "trouble")]
    pub(crate) error: Option<String>,
}

/// The `/status` response.
#[derive(Clone, Serialize, Deserialize, Debug)]
pub(crate) struct RelayReport {
    /// Whether this process is delivering, as opposed to being on standby.
    pub(crate) active: bool,
    pub(crate) targets: Vec<TargetReport>,
}

/// Extracts a metric from a target's report.
type TargetMetric = fn(&TargetReport) -> u64;

impl StatusRegistry {
    /// Sets whether this process is delivering.
    pub(crate) fn set_active(&self, is_active: bool) {
        self.is_active.store(is_active, Ordering::Relaxed);
    }

    /// Registers a target.
    pub(crate) fn register_target(&self, name: &str) -> Arc<TargetStatus> {
        let state = TargetState {
            has_caught_up: false,
            caught_up_at: SystemTime::now(),
            report: TargetReport { target: name.to_owned(), ..TargetReport::default() },
            cluster_error: None,
            target_error: None,
        };
        let status = Arc::new(TargetStatus { name: name.to_owned(), state: Mutex::new(state) });
        self.targets.lock().push(status.clone());
        status
    }

    /// Returns the status of all targets.
    pub(crate) fn report(&self) -> RelayReport {
        let targets = self.targets.lock().iter().map(|target| target.report()).collect();
        RelayReport { active: self.is_active.load(Ordering::Relaxed), targets }
    }

    /// Renders the status in the Prometheus text format.
    pub(crate) fn render_metrics(&self) -> String {
        let report = self.report();
        let mut out = format!(
            "# HELP fen_relay_active Whether this process is delivering (1) or on standby (0).\n# \
             TYPE fen_relay_active gauge\nfen_relay_active {}\n",
            u8::from(report.active)
        );
        let definitions: [(&str, &str, &str, TargetMetric); 5] = [
            ("fen_relay_lag_seconds", "gauge", "Time since the target was last caught up.", |target| {
                target.lag_seconds
            }),
            ("fen_relay_events_total", "counter", "Events that the target accepted.", |target| {
                target.delivered
            }),
            ("fen_relay_failures_total", "counter", "Failed delivery attempts.", |target| target.failures),
            (
                "fen_relay_dead_letter_events",
                "gauge",
                "Dead-lettered events that the target did not accept.",
                |target| target.dead_lettered_events,
            ),
            ("fen_relay_unavailable_shards", "gauge", "Shards whose change feed is unavailable.", |target| {
                u64::try_from(target.unavailable_shards.len()).unwrap_or(u64::MAX)
            }),
        ];
        for (name, kind, help, value) in definitions {
            let sample =
                |target: &TargetReport| format!("{name}{{target=\"{}\"}} {}\n", target.target, value(target));
            out.extend([format!("# HELP {name} {help}\n# TYPE {name} {kind}\n")]);
            out.extend(report.targets.iter().map(sample));
        }
        out
    }
}

impl TargetStatus {
    /// Records that the target has accepted all events up to `position`.
    pub(crate) fn record_position(&self, position: &str, caught_up_at: Option<SystemTime>) {
        let mut state = self.state.lock();
        position.clone_into(&mut state.report.position);
        if let Some(at) = caught_up_at {
            (state.has_caught_up, state.caught_up_at) = (true, at);
        }
    }

    /// Records the time of a pending event, in nanoseconds since the Unix epoch, so that a restarted relay
    /// reports the same lag as its predecessor.
    pub(crate) fn record_pending_event_time(&self, time: u64) {
        let mut state = self.state.lock();
        if !state.has_caught_up && time > 0 {
            state.caught_up_at = state.caught_up_at.min(UNIX_EPOCH + Duration::from_nanos(time));
        }
    }

    /// Records that the target accepted `events` events.
    pub(crate) fn record_delivered(&self, events: u64) {
        self.state.lock().report.delivered += events;
        self.set_target_error(None);
    }

    /// Sets the number of dead-lettered events.
    pub(crate) fn set_dead_lettered(&self, events: u64) {
        self.state.lock().report.dead_lettered_events = events;
    }

    /// Records a failed attempt.
    pub(crate) fn record_failure(&self, error: String) {
        self.state.lock().report.failures += 1;
        self.set_target_error(Some(error));
    }

    /// Sets the target's current error, or clears it with `None`.
    pub(crate) fn set_target_error(&self, error: Option<String>) {
        let mut state = self.state.lock();
        self.log_error_if_changed(
            state.target_error.as_deref(),
            error.as_deref(),
            "the target is accepting events again",
        );
        state.target_error = error;
    }

    /// Sets the cluster's current error, or clears it with `None`.
    pub(crate) fn set_cluster_error(&self, error: Option<String>) {
        let mut state = self.state.lock();
        self.log_error_if_changed(
            state.cluster_error.as_deref(),
            error.as_deref(),
            "the cluster is reachable again",
        );
        state.cluster_error = error;
    }

    /// Returns the shards that the target's reader is waiting for.
    pub(crate) fn unavailable_shards(&self) -> BTreeSet<u32> {
        self.state.lock().report.unavailable_shards.clone()
    }

    /// Sets the shards that the target's reader is waiting for, and logs the start and the end of each outage.
    pub(crate) fn set_unavailable_shards(&self, shards: &BTreeSet<u32>) {
        let previous = std::mem::replace(&mut self.state.lock().report.unavailable_shards, shards.clone());
        for &shard in shards.difference(&previous) {
            tracing::warn!(
                to = self.name,
                shard,
                "shard is unavailable; its events are delayed until it is back"
            );
        }
        for &shard in previous.difference(shards) {
            tracing::info!(to = self.name, shard, "shard is available again; its change feed has resumed");
        }
    }

    /// Logs only changes, so that each error is logged once.
    fn log_error_if_changed(&self, previous: Option<&str>, current: Option<&str>, recovery_message: &str) {
        match current {
            Some(error) if previous != current => tracing::warn!(to = self.name, "{error}"),
            None if previous.is_some() => tracing::info!(to = self.name, "{recovery_message}"),
            _ => {}
        }
    }

    fn report(&self) -> TargetReport {
        let state = self.state.lock();
        let lag_seconds = state.caught_up_at.elapsed().unwrap_or_default().as_secs();
        let outages =
            state.report.unavailable_shards.iter().map(|shard| format!("shard {shard} is unavailable"));
        let errors: Vec<String> =
            state.cluster_error.iter().chain(&state.target_error).cloned().chain(outages).collect();
        TargetReport {
            up_to_date: state.has_caught_up && lag_seconds < UP_TO_DATE_LAG_SECONDS_MAX,
            lag_seconds,
            error: (!errors.is_empty()).then(|| errors.join("; ")),
            ..state.report.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unavailable_shards_appear_in_the_status_and_the_metrics() {
        let registry = StatusRegistry::default();
        let status = registry.register_target("shop");
        status.set_unavailable_shards(&BTreeSet::from([2, 5]));
        // Every page of a healthy shard clears the cluster's error.
        status.set_cluster_error(None);
        let report = serde_json::to_value(status.report()).unwrap();
        assert_eq!(report["unavailable_shards"], serde_json::json!([2, 5]));
        assert_eq!(report["trouble"], "shard 2 is unavailable; shard 5 is unavailable");
        assert!(registry.render_metrics().contains("fen_relay_unavailable_shards{target=\"shop\"} 2\n"));
        status.set_unavailable_shards(&BTreeSet::new());
        assert_eq!(status.report().error, None);
        assert!(registry.render_metrics().contains("fen_relay_unavailable_shards{target=\"shop\"} 0\n"));
    }

    #[test]
    fn metrics_have_a_sample_for_each_target() {
        let registry = StatusRegistry::default();
        registry.register_target("shop").set_dead_lettered(3);
        registry.register_target("kafka");
        let page = registry.render_metrics();
        let samples =
            |name: &str| page.lines().filter_map(|line| line.strip_prefix(name)).collect::<Vec<_>>();
        assert_eq!(samples("fen_relay_dead_letter_events"), ["{target=\"shop\"} 3", "{target=\"kafka\"} 0"]);
    }
}
