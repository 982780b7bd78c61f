//! Replaces a node's corrupt write-ahead log with the help of its peers, before the node joins any group.
//!
//! The log held the node's votes and the entries that it acknowledged, so it cannot simply be emptied: the node could vote
//! twice, or for a candidate that lacks a committed entry. Instead each of its groups first commits an entry **without
//! it**. Everything that the node ever helped to commit precedes that entry, and no candidate that it voted for can win
//! without it. The new log starts after that entry, in that leader's term, and the node fetches a state that reaches it
//! as it does after a long absence. From its first message it is thus as good a voter as before.
//!
//! **Invariants.** The old log is kept unless every group of the node has a quorum without it. The marker file makes an
//! interrupted repair start again.

use super::history::remove_files;
use super::peers::{Peers, ReplicaSurvey, Request, log_position};
use crate::directory::{DirectoryBackup, install_directory_state};
use crate::router::ShardRouter;
use crate::write_ahead_log::{self, LOG_DIR};
use fen_api::cluster_status::group_display_name;
use fen_base::config::Config;
use fen_base::environment::NodeEnvironment;
use fen_base::error::{NodeError, ServeError};
use fen_net::{ClusterId, NodeId};
use fen_raft::{GroupId, LogPosition, LogWriter};
use fen_store::disk::Disk;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const MARKER_FILE: &str = "REPAIRING";
/// How long the peers may take to elect leaders.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// Where one group's new log starts.
struct LogStart {
    group: GroupId,
    after: LogPosition,
    vote: (u64, NodeId),
}

/// Returns whether a repair has been interrupted, so that the log is incomplete.
pub fn is_log_being_repaired(disk: &dyn Disk) -> bool {
    disk.open(Path::new(MARKER_FILE)).is_ok()
}

/// Replaces the log, and returns the new one. `damage` describes the old one. The router runs no group.
pub async fn repair_log(
    environment: &NodeEnvironment,
    config: &Config,
    (router, cluster): (&ShardRouter, ClusterId),
    damage: String,
) -> Result<LogWriter, NodeError> {
    let (deadline, has_peers) = (Instant::now() + QUORUM_TIMEOUT, router.directory().nodes.len() > 1);
    let (starts, directory_state) = loop {
        match find_log_starts(router).await {
            Ok(found) => break found,
            Err(_unsettled) if has_peers && Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
            Err(error) => {
                return Err(NodeError::CorruptLog(format!(
                    "{damage}. The node cannot repair its log: {error}"
                )));
            }
        }
    };
    tracing::error!(
        fault = damage,
        "the write-ahead log is corrupt; replacing it with the help of the other nodes"
    );
    let (disk, executor, own) = (environment.disk.clone(), environment.executor.clone(), config.clone());
    let replace = move || {
        let marker = Path::new(MARKER_FILE);
        disk.replace(marker, &marker.with_extension("draft"), &[])?;
        remove_files(&*disk, Path::new(LOG_DIR))?;
        disk.sync_dir(Path::new(LOG_DIR))?;
        install_directory_state(disk.clone(), &directory_state)?;
        write_ahead_log::open(&executor, disk, &own, cluster).map_err(io::Error::other)
    };
    let log = environment.executor.run_blocking(replace).await??;
    for LogStart { group, after, vote } in starts {
        log.restart_stopped_group_log(group, after, vote).await?;
    }
    environment.disk.remove(Path::new(MARKER_FILE))?;
    environment.disk.sync_dir(Path::new(""))?;
    for status in ["found", "mended"] {
        metrics::counter!("fen_damage_total", "what" => "log", "mended" => status).increment(1);
    }
    tracing::warn!("the write-ahead log is repaired");
    Ok(log)
}

/// Returns the start of each group's new log, and a state of the cluster directory that reaches its own.
async fn find_log_starts(router: &ShardRouter) -> Result<(Vec<LogStart>, Vec<u8>), ServeError> {
    let (own, mut known) = (router.node().0, (*router.directory()).clone());
    known.nodes.remove(&own);
    let peers = Peers { router, directory: &known };
    let mut start = commit_without_this_node(peers, 0).await?;
    let state = peers.read_directory_checkpoint(start.vote.1.0, start.after.index).await?;
    let stored = DirectoryBackup::read(&state).map_err(ServeError::internal)?;
    let position = stored.position_and_log_time().0.unwrap_or(start.after);
    (start.after, start.vote.0) = (position, start.vote.0.max(position.term));
    let (mut starts, mut latest) = (vec![start], stored.directory().clone());
    if latest.nodes.remove(&own).is_none() {
        return Err(ServeError::conflict("it has been removed from the cluster"));
    }
    for shard in latest.all_shard_entries() {
        // The peers also remember what this node acknowledged in shards that it has left.
        match commit_without_this_node(Peers { router, directory: &latest }, shard.group).await {
            Ok(start) => starts.push(start),
            Err(error) if shard.replica_nodes.contains(&own) => return Err(error),
            Err(_not_needed) => {}
        }
    }
    Ok((starts, state))
}

async fn commit_without_this_node(peers: Peers<'_>, group: u32) -> Result<LogStart, ServeError> {
    for (node, response) in peers.send_to_all(&Request::Commit { group }).await {
        let Ok(response) = response else { continue };
        let leader: ReplicaSurvey = serde_json::from_slice(&response).map_err(ServeError::internal)?;
        if let Some(after) = leader.committed.map(log_position) {
            return Ok(LogStart { group: GroupId(group), after, vote: (leader.term, NodeId(node)) });
        }
    }
    Err(ServeError::not_ready(format!(
        "{} has no quorum without it. Start the other nodes, or see ops/runbooks/Recovery.md",
        group_display_name(group)
    )))
}
