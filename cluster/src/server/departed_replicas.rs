//! Frees the disk space of replicas that have left this node: their ledgers, log entries and partly received snapshots.
//!
//! The entries stay until they pin the write-ahead log. A replica that returns fetches its ledger from another.

use fen_base::error::NodeError;
use fen_node::directory::Directory;
use fen_node::identity::random_id;
use fen_node::router::ShardRouter;
use fen_raft::{GroupId, LogWriter, SnapshotInbox};
use fen_shard::shard_dir;
use std::fs;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// How long to wait for the current cluster directory. The next log segment causes another attempt.
const DIRECTORY_READ_TIMEOUT: Duration = Duration::from_secs(1);
/// How the directory of a ledger that is being deleted is named.
const DELETED_PREFIX: &str = "deleted-";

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

/// Deletes the ledgers of departed replicas, which works on a full disk. Returns whether any is left for a later attempt.
/// No shard may be started concurrently.
pub(super) async fn delete_ledgers(
    router: &ShardRouter,
    data_dir: &Path,
    is_closed: impl Fn(GroupId) -> bool,
) -> Result<bool, NodeError> {
    let (directory, shards) = (router.directory(), data_dir.join("shards"));
    let names = || {
        fs::read_dir(&shards)
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(|entry| entry.file_name().into_string().ok())
    };
    let mut groups: Vec<GroupId> = names().filter_map(|name| name.parse().ok().map(GroupId)).collect();
    groups.retain(|group| directory.is_initialised() && has_departed(router, &directory, *group));
    let mut is_any_left = false;
    if !groups.is_empty() {
        let Ok(latest) = router.read_latest_directory(Instant::now() + DIRECTORY_READ_TIMEOUT).await else {
            return Ok(true);
        };
        groups.retain(|group| has_departed(router, &latest, *group));
        is_any_left = !groups.iter().all(|group| is_closed(*group));
    }
    for group in groups.into_iter().filter(|group| is_closed(*group)) {
        // The rename is atomic, so a replica that returns never finds a part of its ledger.
        fs::rename(
            data_dir.join(shard_dir(group.0)),
            shards.join(format!("{DELETED_PREFIX}{}", random_id())),
        )?;
        fs::File::open(&shards)?.sync_all()?;
        tracing::info!(shard = group.0, "deleting the ledger of a replica that has moved away");
    }
    for path in names().filter(|name| name.starts_with(DELETED_PREFIX)).map(|name| shards.join(name)) {
        // The next call removes what is left.
        tokio::task::spawn_blocking(move || fs::remove_dir_all(path));
    }
    Ok(is_any_left)
}
