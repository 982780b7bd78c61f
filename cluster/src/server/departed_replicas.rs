//! Frees the shared disk space of replicas that have left this node: their log entries and partly received snapshots.
//!
//! The entries stay until they pin the write-ahead log, so that a replica that returns soon resumes from them. The
//! shard's own directory is left to the operator.

use fen_base::error::NodeError;
use fen_node::directory::Directory;
use fen_node::router::ShardRouter;
use fen_raft::{GroupId, LogWriter, SnapshotInbox};
use std::time::Duration;
use tokio::time::Instant;

/// How long to wait for the current cluster directory. The next log segment causes another attempt.
const DIRECTORY_READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns whether a group is a shard that neither runs on this node nor is assigned to it.
fn has_departed(router: &ShardRouter, directory: &Directory, group: GroupId) -> bool {
    let is_assigned = directory
        .all_shard_entries()
        .any(|shard| shard.group == group.0 && shard.replica_nodes.contains(&router.node().0));
    group != GroupId::DIRECTORY && !is_assigned && router.proposer(group).is_none()
}

/// Removes the snapshot parts of departed replicas. No shard may be started concurrently.
pub(super) async fn clear_snapshot_parts(
    router: &ShardRouter,
    inbox: &SnapshotInbox,
) -> Result<(), NodeError> {
    let directory = router.directory();
    for group in inbox.groups_with_parts().await? {
        if has_departed(router, &directory, group) {
            inbox.clear(group).await?;
        }
    }
    Ok(())
}

/// Discards the entries of departed replicas that pin the write-ahead log. No shard may be started concurrently.
pub(super) async fn discard_pinning_logs(
    router: &ShardRouter,
    log_writer: &LogWriter,
    replay_bytes_max: u64,
) -> Result<(), NodeError> {
    let (directory, mut groups) = (router.directory(), log_writer.pinning_groups(replay_bytes_max));
    groups.retain(|group| has_departed(router, &directory, *group));
    if groups.is_empty() {
        return Ok(());
    }
    // The local copy may be outdated, and a replica that counts towards a quorum must keep its entries.
    let Ok(latest) = router.read_latest_directory(Instant::now() + DIRECTORY_READ_TIMEOUT).await else {
        return Ok(());
    };
    for group in groups.into_iter().filter(|group| has_departed(router, &latest, *group)) {
        log_writer.discard_stopped_group_log(group).await?;
        tracing::info!(shard = group.0, "discarded the log entries of a replica that has moved away");
    }
    Ok(())
}
