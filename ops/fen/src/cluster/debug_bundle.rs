//! `fen cluster debug-bundle`: collects the state of every node for a support request.
//!
//! **Invariant.** The bundle contains no secrets and no customer data. Each node redacts its own log and
//! configuration. The descriptions of problems can quote a command, so only their codes are included.

use super::status;
use crate::connect::{ClusterArgs, DEFAULT_TIMEOUT, block_on};
use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_api::{Client, ClientError, wire};
use futures_util::future::join_all;
use serde_json::{Value, json};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Collect every node's recent log, configuration, metrics and Raft state, without secrets or customer data.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster debug-bundle bundle --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen cluster debug-bundle bundle --cpu-profile 30 --endpoint 127.0.0.1:7001 --certificates fen-dev

It needs no quorum. Exit codes: 0 the bundle is complete, 1 parts are missing; missing.txt lists them.")]
pub(super) struct DebugBundleArguments {
    /// A directory that does not exist yet.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Also sample each node's CPU usage for this long.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=60))]
    cpu_profile: Option<u64>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// The bundle's files by relative path, and the parts that could not be collected.
#[derive(Default)]
struct BundleContents {
    files: Vec<(String, String)>,
    uncollected_parts: Vec<String>,
}

impl BundleContents {
    fn add_file_or_note_error(&mut self, path: String, result: Result<String, ClientError>) {
        match result {
            Ok(text) => self.files.push((path, text)),
            Err(error) => self.uncollected_parts.push(format!("{path}: {error}")),
        }
    }
}

pub(super) fn run(arguments: &DebugBundleArguments, json: bool) -> Result<Exit, Failure> {
    let directory = &arguments.directory;
    if directory.exists() {
        return Err(Failure::rejected(format!("{} already exists", directory.display()))
            .with_help("specify a new directory"));
    }
    let BundleContents { mut files, uncollected_parts } = block_on(collect_bundle(arguments))?;
    let report: String = uncollected_parts.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
    if !uncollected_parts.is_empty() {
        files.push(("missing.txt".to_owned(), report.clone()));
    }
    for (path, text) in &files {
        let path = directory.join(path);
        write(&path, text).map_err(file_failure(&path))?;
    }
    let names: Vec<&String> = files.iter().map(|(path, _)| path).collect();
    let output =
        json!({"directory": directory.to_string_lossy(), "files": names, "missing": uncollected_parts});
    let ending = if report.is_empty() { "\n".to_owned() } else { format!("; not collected:\n{report}") };
    print_result(json, &output, &format!("wrote {} files to {}{ending}", files.len(), directory.display()))?;
    Ok(if uncollected_parts.is_empty() { Exit::Success } else { Exit::Rejected })
}

fn write(path: &Path, text: &str) -> std::io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
    std::fs::write(path, text)
}

async fn collect_bundle(arguments: &DebugBundleArguments) -> Result<BundleContents, Failure> {
    let (overview, findings) = status::fetch_status_and_findings(&arguments.reach).await?;
    let mut summary = status::cluster_status_json(&overview, &findings);
    redact_free_text(&mut summary);
    let mut contents = BundleContents::default();
    contents.add_file_or_note_error("status.json".to_owned(), Ok(format!("{summary:#}\n")));
    let mut nodes: Vec<(u64, ClusterArgs)> = (overview.reply.nodes.iter())
        .map(|node| (node.id, arguments.reach.with_endpoints(&node.client_address)))
        .collect();
    if nodes.is_empty() {
        // The node belongs to no cluster yet.
        nodes.push((overview.reply.node, arguments.reach.clone()));
    }
    let requests =
        nodes.iter().map(|(node, reach)| collect_node_diagnostics(*node, reach, arguments.cpu_profile));
    for result in join_all(requests).await {
        let part = result?;
        contents.files.extend(part.files);
        contents.uncollected_parts.extend(part.uncollected_parts);
    }
    Ok(contents)
}

/// Removes the free text that nodes report from the status.
fn redact_free_text(value: &mut Value) {
    if let Value::Object(object) = value {
        object.retain(|key, _| !["troubles", "reason", "fault"].contains(&key.as_str()));
        object.values_mut().for_each(redact_free_text);
    } else if let Value::Array(values) = value {
        values.iter_mut().for_each(redact_free_text);
    }
}

async fn collect_node_diagnostics(
    node: u64,
    reach: &ClusterArgs,
    profile_seconds: Option<u64>,
) -> Result<BundleContents, Failure> {
    let timeout = DEFAULT_TIMEOUT + Duration::from_secs(profile_seconds.unwrap_or(0));
    let options = reach.options_with_timeout(timeout)?.with_attempt_timeout(timeout);
    // A client follows hints to the leader, so each call gets a new one.
    let client = || -> Result<Client, Failure> { reach.connect(options.clone()).map_err(Failure::from) };
    let path = |name: &str| format!("node-{node}/{name}");
    let mut contents = BundleContents::default();
    let reply = client()?.status().await;
    let is_responsive = reply.is_ok();
    contents
        .add_file_or_note_error(path("raft.json"), reply.map(|reply| format!("{:#}\n", raft_state(&reply))));
    if !is_responsive {
        return Ok(contents);
    }
    match client()?.node_debug_bundle().await {
        Ok(reply) => {
            let lines = reply["log"].as_array().into_iter().flatten().filter_map(Value::as_str);
            contents
                .add_file_or_note_error(path("log.jsonl"), Ok(lines.flat_map(|line| [line, "\n"]).collect()));
            contents.add_file_or_note_error(path("config.json"), Ok(format!("{:#}\n", reply["config"])));
            contents.add_file_or_note_error(
                path("metrics.txt"),
                Ok(reply["metrics"].as_str().unwrap_or_default().to_owned()),
            );
        }
        Err(error) => {
            contents.add_file_or_note_error(path("{log.jsonl,config.json,metrics.txt}"), Err(error));
        }
    }
    if let Some(seconds) = profile_seconds {
        contents.add_file_or_note_error(path("cpu.folded"), client()?.cpu_profile(seconds).await);
    }
    Ok(contents)
}

/// Returns a node's own view of its groups.
fn raft_state(reply: &wire::StatusReply) -> Value {
    let groups = reply.groups.iter().map(status::group_json).collect::<Vec<_>>();
    json!({"node": reply.node, "behaviour": reply.behaviour, "log_time": reply.log_time, "groups": groups})
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::cluster_status::ClusterStatus;
    use fen_api::findings::{Finding, FindingCode};

    #[test]
    fn a_failed_assertion_is_reported_by_its_code_only() {
        let reason = "shard 1 has stopped there: account 4711 is overdrawn".to_owned();
        let nodes = vec![wire::Node { id: 1, ..Default::default() }];
        let overview = ClusterStatus {
            reply: wire::StatusReply { nodes, ..Default::default() },
            healths: vec![wire::HealthReply {
                node: 1,
                refusals: vec![reason.clone()],
                ..Default::default()
            }],
            ..ClusterStatus::default()
        };
        let findings = [(1, vec![Finding::new(FindingCode::ReplicaStopped, reason)])].into();
        let mut report = status::cluster_status_json(&overview, &findings);
        assert!(report.to_string().contains("4711"));
        redact_free_text(&mut report);
        let summary = report.to_string();
        assert!(summary.contains("replica_stopped") && !summary.contains("4711"), "{summary}");
    }
}
