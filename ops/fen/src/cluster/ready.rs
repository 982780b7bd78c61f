//! `fen cluster ready`: checks whether the node on this machine is serving, for container probes and scripts.
//! It needs no certificate, because it uses the node's `watch_address`.

use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_cluster::Config;
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

/// Timeout for the node's response, the same as that of container probes.
const READINESS_PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// An upper bound on the size of any response.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Check whether the node on this machine is serving clients.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster ready --config /etc/fen/node.toml
  fen cluster ready --config /etc/fen/node.toml --live

The configuration needs a watch_address. Exit codes: 0 ready, 1 not ready (the reasons are printed), 3 the node is not responding.")]
pub(super) struct ReadinessArguments {
    /// The node's configuration file.
    #[arg(long, value_name = "FILE.toml")]
    config: PathBuf,
    /// Check only whether the node can write its log. A node that cannot does not recover automatically.
    #[arg(long)]
    live: bool,
}

pub(super) fn run(arguments: &ReadinessArguments, json: bool) -> Result<Exit, Failure> {
    let config = Config::read(&arguments.config).map_err(Failure::usage)?;
    let address = config.monitoring_address.ok_or_else(|| {
        Failure::usage("the configuration has no watch_address")
            .with_help("add watch_address = \"127.0.0.1:7201\" and restart the node")
    })?;
    let path = if arguments.live { "/healthz" } else { "/readyz" };
    let url = format!("http://{address}{path}");
    let (status, reasons) = fen_http::get_blocking(&url, READINESS_PROBE_TIMEOUT, RESPONSE_BYTES_MAX)
        .map_err(|error| Failure::unreachable(format!("the node is not responding at {address}: {error}")))?;
    let (is_ready, reasons) = (status.is_success(), reasons.trim_end());
    let output = json!({"ready": is_ready, "reasons": reasons.lines().collect::<Vec<_>>()});
    print_result(json, &output, &format!("{reasons}\n"))?;
    Ok(if is_ready { Exit::Success } else { Exit::Rejected })
}
