//! `fen cluster restart`: one node after the other, so that payments go on: after a new release was installed, or for settings that
//! are read at a start.

use super::status;
use crate::exit::{Failure, say};
use crate::reach::{Reach, failure, wait};
use fen_api::standing::Standing;
use fen_api::wire;
use serde_json::json;
use std::time::{Duration, Instant};

/// So long a node may take to be back, and to have what it lacks.
const PATIENCE: Duration = Duration::from_mins(5);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A member that lacks no more than this has caught up.
const CAUGHT_UP: u64 = 1_000;

/// Why no node may be stopped now; nothing where one may.
fn in_the_way(standing: &Standing) -> Option<String> {
    if let Some((node, fault)) = standing.silent.first() {
        return Some(format!("node {node} does not answer: {fault}"));
    }
    if let Some(group) = standing.groups.iter().find(|group| !standing.commits(group)) {
        return Some(format!("{} cannot commit", fen_api::troubles::name(group.group)));
    }
    let refused = standing.healths.iter().flat_map(|health| health.refused.iter().chain(&health.refusals));
    if let Some(reason) = refused.into_iter().next() {
        return Some(reason.clone());
    }
    let lags = standing.groups.iter().flat_map(|group| group.lags.iter().map(move |lag| (group, lag)));
    let mut behind = lags.filter(|(_, lag)| lag.is_unheard || lag.is_silent || lag.entries > CAUGHT_UP);
    let (group, lag) = behind.next()?;
    let state = if lag.is_silent { "does not answer its leader" } else { "has yet to catch up" };
    Some(format!("{}: node {} {state}", fen_api::troubles::name(group.group), lag.node))
}

/// Waits until nothing is in the way.
async fn all_is_well(reach: &Reach, patience: Duration) -> Result<Standing, Failure> {
    let begun = Instant::now();
    loop {
        let reason = match status::ask(reach).await {
            Ok(standing) => match in_the_way(&standing) {
                None => return Ok(standing),
                Some(reason) => reason,
            },
            Err(fault) => fault.to_string(),
        };
        if begun.elapsed() >= patience {
            return Err(Failure::refused(format!("no further node is restarted: {reason}"))
                .help("`fen cluster status` says what to do; then give the command again"));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Which start of a node this is.
fn start_of(standing: &Standing, node: u64) -> u64 {
    standing.releases.iter().find(|told| told.node == node).map_or(0, |told| told.start)
}

async fn restart_one(reach: &Reach, node: &wire::Node, before: &Standing) -> Result<Standing, Failure> {
    let own = reach.hasty_client(&node.client_address).map_err(failure)?;
    if before.reply.nodes.len() > 1 {
        let stands = own.status().await.map_err(failure)?;
        reach.client()?.drain(&stands).await.map_err(failure)?;
    }
    own.restart(node.id).await.map_err(failure)?;
    let begun = Instant::now();
    loop {
        let standing = all_is_well(reach, PATIENCE).await?;
        if start_of(&standing, node.id) != start_of(before, node.id) {
            return Ok(standing);
        }
        if begun.elapsed() >= PATIENCE {
            return Err(Failure::unreachable(format!("node {} has not started again", node.id))
                .help("see its log: journalctl -u fen"));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Restarts all nodes, or one.
pub(super) fn restart(reach: &Reach, only: Option<u64>, json: bool) -> Result<(), Failure> {
    wait(async {
        let mut standing = all_is_well(reach, Duration::ZERO).await?;
        let nodes = standing.reply.nodes.clone();
        let chosen: Vec<&wire::Node> =
            nodes.iter().filter(|node| only.is_none_or(|only| only == node.id)).collect();
        if chosen.is_empty() {
            return Err(Failure::refused(format!(
                "node {}: there is no such node",
                only.unwrap_or_default()
            )));
        }
        let mut restarted = Vec::new();
        for node in chosen {
            standing = restart_one(reach, node, &standing).await?;
            let release = standing.releases.iter().find(|told| told.node == node.id);
            let release = release.map_or("", |told| &told.release);
            if !json {
                say(&format!("node {} has started again, release {release}\n", node.id))?;
            }
            restarted.push(json!({"node": node.id, "release": release}));
        }
        if json { say(&format!("{}\n", json!({"restarted": restarted}))) } else { Ok(()) }
    })
}
