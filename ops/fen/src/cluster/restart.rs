//! `fen cluster restart`: a rolling restart that keeps payments running, used after installing a new release
//! or changing settings that are read at startup.

use super::status;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_json, print_stdout};
use fen_api::cluster_status::ClusterStatus;
use fen_api::wire;
use serde_json::json;
use std::time::{Duration, Instant};

/// Time limit for a node to come back and catch up.
const NODE_RESTART_TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A replica that lags by at most this many entries counts as caught up.
const CAUGHT_UP_LAG_MAX: u64 = 1_000;

/// Returns the reason why no node may be stopped now, or `None` if it is safe.
fn restart_blocker(overview: &ClusterStatus) -> Option<String> {
    if let Some((node, error)) = overview.silent.first() {
        return Some(format!("node {node} is not responding: {error}"));
    }
    if let Some(group) = overview.groups.iter().find(|group| !overview.can_commit(group)) {
        return Some(format!("{} cannot commit", fen_api::cluster_status::group_display_name(group.group)));
    }
    let rejected = overview.healths.iter().flat_map(|health| health.refused.iter().chain(&health.refusals));
    if let Some(reason) = rejected.into_iter().next() {
        return Some(reason.clone());
    }
    let lags = overview.groups.iter().flat_map(|group| group.lags.iter().map(move |lag| (group, lag)));
    let mut behind =
        lags.filter(|(_, lag)| lag.is_unheard || lag.is_silent || lag.entries > CAUGHT_UP_LAG_MAX);
    let (group, lag) = behind.next()?;
    let state = if lag.is_silent { "is not responding to its leader" } else { "is still catching up" };
    Some(format!("{}: node {} {state}", fen_api::cluster_status::group_display_name(group.group), lag.node))
}

/// Waits until nothing blocks a restart.
async fn wait_until_healthy(connection: &ClusterArgs, timeout: Duration) -> Result<ClusterStatus, Failure> {
    let started = Instant::now();
    loop {
        let reason = match status::fetch_cluster_status(connection).await {
            Ok(overview) => match restart_blocker(&overview) {
                None => return Ok(overview),
                Some(reason) => reason,
            },
            Err(error) => error.to_string(),
        };
        if started.elapsed() >= timeout {
            return Err(Failure::rejected(format!("rolling restart stopped: {reason}"))
                .with_help("`fen cluster status` shows what to do; then rerun the command"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the id of a node's current start.
fn node_incarnation_id(overview: &ClusterStatus, node: u64) -> u64 {
    overview.releases.iter().find(|info| info.node == node).map_or(0, |info| info.start)
}

async fn restart_one_node(
    connection: &ClusterArgs,
    node: &wire::Node,
    before: &ClusterStatus,
) -> Result<ClusterStatus, Failure> {
    let node_client = connection.probe_client(&node.client_address)?;
    if before.reply.nodes.len() > 1 {
        let node_status = node_client.status().await?;
        connection.create_client()?.drain_leadership(&node_status).await?;
    }
    node_client.restart(node.id).await?;
    let started = Instant::now();
    loop {
        let overview = wait_until_healthy(connection, NODE_RESTART_TIMEOUT).await?;
        if node_incarnation_id(&overview, node.id) != node_incarnation_id(before, node.id) {
            return Ok(overview);
        }
        if started.elapsed() >= NODE_RESTART_TIMEOUT {
            return Err(Failure::unreachable(format!("node {} did not restart", node.id))
                .with_help("see its log: journalctl -u fen"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Restarts all nodes, or only the given one.
pub(super) fn restart_nodes(
    connection: &ClusterArgs,
    only: Option<u64>,
    json: bool,
) -> Result<Exit, Failure> {
    block_on(async {
        let mut overview = wait_until_healthy(connection, Duration::ZERO).await?;
        let nodes = overview.reply.nodes.clone();
        let selected: Vec<&wire::Node> =
            nodes.iter().filter(|node| only.is_none_or(|only| only == node.id)).collect();
        if selected.is_empty() {
            return Err(Failure::not_found(format!("node {} does not exist", only.unwrap_or_default())));
        }
        let mut restarted = Vec::new();
        for node in selected {
            overview = restart_one_node(connection, node, &overview).await?;
            let release = overview.releases.iter().find(|info| info.node == node.id);
            let release = release.map_or("", |info| &info.release);
            if !json {
                print_stdout(&format!("node {} restarted, release {release}\n", node.id))?;
            }
            restarted.push(json!({"node": node.id, "release": release}));
        }
        if json { print_json(&json!({"restarted": restarted})) } else { Ok(Exit::Success) }
    })
}
