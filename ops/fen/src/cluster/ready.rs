//! `fen cluster ready`: checks whether the node on this machine is serving, for container probes and scripts.
//! It needs no certificate, because it uses the node's `watch_address`.

use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_cluster::Config;
use serde_json::json;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::Duration;

/// Timeout for the node's response, the same as that of container probes.
const READINESS_PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// An upper bound on the size of any response.
const RESPONSE_BYTES_MAX: u64 = 64 << 10;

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
    let (is_ready, reasons) = http_get(address, path)
        .map_err(|error| Failure::unreachable(format!("the node is not responding at {address}: {error}")))?;
    let reasons = reasons.trim_end();
    let output = json!({"ready": is_ready, "reasons": reasons.lines().collect::<Vec<_>>()});
    print_result(json, &output, &format!("{reasons}\n"))?;
    Ok(if is_ready { Exit::Success } else { Exit::Rejected })
}

/// Fetches a path and returns whether the status was 200, and the response body.
fn http_get(address: SocketAddr, path: &str) -> std::io::Result<(bool, String)> {
    let mut stream = TcpStream::connect_timeout(&address, READINESS_PROBE_TIMEOUT)?;
    stream.set_read_timeout(Some(READINESS_PROBE_TIMEOUT))?;
    // With HTTP 1.0 the response is not chunked and ends when the connection closes.
    write!(stream, "GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n")?;
    let mut response = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    let status = head.split_whitespace().nth(1).unwrap_or_default();
    Ok((status == "200", body.to_owned()))
}
