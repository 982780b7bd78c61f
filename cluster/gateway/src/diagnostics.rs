//! Serves a node's diagnostics, CPU profiles and the placement of accounts. The requests arrive as JSON through
//! `Cluster/Access`.

use super::{Gateway, metrics_page};
use fen_access::Operation;
use fen_api::ErrorCause;
use fen_base::config::Config;
use fen_base::diagnostics;
use fen_base::error::ServeError;
use fen_book::AccountId;
use fen_book::home::{Home, home};
use fen_node::directory::Directory;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

/// The maximum duration of a CPU profile.
const PROFILE_SECONDS_MAX: u64 = 60;
/// The suffix of metrics that are amounts of money. With one transfer in flight, they reveal its amount.
const AMOUNT_METRIC_SUFFIX: &str = "_minor_units";

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum DiagnosticsRequest {
    Diagnostics {},
    CpuProfile {
        seconds: u64,
    },
    #[serde(rename = "locate")]
    LocateAccounts {
        accounts: Vec<String>,
    },
}

impl Gateway {
    /// Returns the JSON response. It needs neither a leader nor a quorum.
    pub(super) async fn run_diagnostics(&self, request: DiagnosticsRequest) -> Result<String, ServeError> {
        self.authorize_current_caller(Operation::Diagnose)?;
        let reply = match request {
            DiagnosticsRequest::Diagnostics {} => {
                let config = self.node_context.config_file.get().and_then(|file| Config::read(file).ok());
                let metrics =
                    strip_amount_metrics(&metrics_page::render_prometheus_metrics(&self.node_context).await);
                let config = config.as_ref().map(diagnostics::redacted_config);
                json!({"log": diagnostics::retained_log_lines(), "config": config, "metrics": metrics})
            }
            DiagnosticsRequest::CpuProfile { seconds } => Value::String(capture_cpu_profile(seconds).await?),
            DiagnosticsRequest::LocateAccounts { accounts } => {
                let directory = self.directory();
                let locations = accounts.iter().map(|account| account_placement_json(&directory, account));
                Value::Array(locations.collect::<Result<_, _>>()?)
            }
        };
        Ok(reply.to_string())
    }
}

/// Returns an account's placement in this node's copy of the cluster directory.
fn account_placement_json(directory: &Directory, account: &str) -> Result<Value, ServeError> {
    let invalid = || ServeError::invalid_field("accounts", "an id must be a positive 128-bit integer");
    let id: u128 = account.parse().map_err(|_| invalid())?;
    let slot = match home(AccountId::new(id)) {
        Home::Slot(slot) => slot,
        Home::Everywhere => {
            return Ok(json!({"account_id": id.to_string(), "slot": null, "shard": null, "nodes": null}));
        }
        Home::Inherited => return Err(invalid()),
    };
    let shard = directory.shard_of_slot(slot).and_then(|group| directory.shard_entry(group));
    let shard = shard.ok_or_else(|| {
        ServeError::invalid(ErrorCause::NotBootstrapped, "this node belongs to no cluster yet")
    })?;
    Ok(
        json!({"account_id": id.to_string(), "slot": slot.number(), "shard": shard.group, "nodes": shard.desired_voters}),
    )
}

fn strip_amount_metrics(metrics: &str) -> String {
    metrics.split_inclusive('\n').filter(|line| !line.contains(AMOUNT_METRIC_SUFFIX)).collect()
}

async fn capture_cpu_profile(seconds: u64) -> Result<String, ServeError> {
    if !(1..=PROFILE_SECONDS_MAX).contains(&seconds) {
        return Err(ServeError::invalid_field("seconds", format!("must be 1 to {PROFILE_SECONDS_MAX}")));
    }
    let profiler = diagnostics::installed_profiler().ok_or_else(|| {
        let reason =
            "this build has no CPU profiler: install the Fen package, or build with --features profiling";
        ServeError::invalid(ErrorCause::FeatureDisabled, reason)
    })?;
    // A detached thread, because the runtime would wait for a blocking task when the node shuts down.
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::Builder::new()
        .name("fen-profiler".to_owned())
        .spawn(move || drop(sender.send(profiler(Duration::from_secs(seconds)))))
        .map_err(|error| ServeError::internal(format!("cannot start the profiler: {error}")))?;
    let profile =
        receiver.await.map_err(|_| ServeError::invalid(ErrorCause::Internal, "the profiler failed"))?;
    profile.map_err(ServeError::invalid_input)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_removed_from_metrics() {
        let metrics =
            "fen_cross_shard_transfers_open{group=\"1\"} 1\nfen_in_flight_minor_units{ledger=\"156\"} 4711\n";
        assert_eq!(strip_amount_metrics(metrics), "fen_cross_shard_transfers_open{group=\"1\"} 1\n");
    }
}
