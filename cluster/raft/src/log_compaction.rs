//! Purges a running group's entries when they pin the shared write-ahead log (`log_usage.rs`).
//!
//! **Limit.** Entries that are not committed, or that the log archive still needs, are not purged.

use crate::adapter::StateMachineAdapter;
use crate::log::GroupLog;
use crate::log_usage::LogUsage;
use crate::types::{LogPosition, RaftTypes};
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use std::io;
use std::time::Duration;
use tokio::sync::watch;

/// The interval between steps while a group pins the log.
const STEP_INTERVAL: Duration = Duration::from_millis(500);

/// Runs on every replica until its group stops.
pub(crate) async fn purge_pinning_entries(
    raft: Raft<RaftTypes, StateMachineAdapter>,
    log: GroupLog,
    mut usage: watch::Receiver<LogUsage>,
    replay_bytes_max: u64,
) {
    let mut server = raft.server_metrics();
    loop {
        let oldest_allowed = usage.borrow_and_update().oldest_allowed_segment(replay_bytes_max);
        let last_pinning = log.tail().lock_state().last_index_before_segment(oldest_allowed);
        if let Some(through) = last_pinning
            && advance_purge(&raft, &log, through).await.is_err()
        {
            // The group or the log has stopped, and reports the cause itself.
            return;
        }
        let is_running = tokio::select! {
            biased;
            changed = server.changed() => changed.is_ok(),
            changed = usage.changed() => changed.is_ok(),
            () = tokio::time::sleep(STEP_INTERVAL), if last_pinning.is_some() => true,
        };
        if !is_running {
            return;
        }
    }
}

/// Takes the next step towards purging the entries up to `through`.
async fn advance_purge(
    raft: &Raft<RaftTypes, StateMachineAdapter>,
    log: &GroupLog,
    through: u64,
) -> io::Result<()> {
    let [purged, snapshot, applied] = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        [metrics.purged, metrics.snapshot, metrics.last_applied]
            .map(|id| id.map(LogPosition::from_log_id).filter(|position| position.index >= through))
    };
    if let Some(purged) = purged {
        // The Raft library has released the entries, but they were retained for the archive at the time.
        log.purge_unless_retained(purged).await
    } else if snapshot.is_some() {
        raft.trigger().purge_log(through).await.map_err(io::Error::other)
    } else if applied.is_some() {
        raft.trigger().snapshot().await.map_err(io::Error::other)
    } else {
        Ok(())
    }
}
