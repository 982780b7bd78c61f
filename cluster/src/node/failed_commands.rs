//! Reports to the cluster directory the commands on which this node's shard replicas have halted, and reports
//! skipped commands to operators.
//!
//! See `shard/passed_over.rs` for the consequences. Until every node supports these cluster directory
//! changes, a replica that fails stays halted.

use crate::directory::DirectoryChange;
use crate::node::NodeContext;
use crate::shard::skipped::FailedCommand;
use fen_book::Behaviour;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for the cluster directory to record a failure.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval at which failed reports are retried and metrics are updated.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Makes the payments whose ids are listed in `FEN_PLANTED` fail an assertion on this node.
/// `ops/runbooks/check/alerts.py` uses this to test the runbook.
#[cfg(feature = "planted-failures")]
pub(crate) fn inject_failures() {
    let ids = std::env::var("FEN_PLANTED").unwrap_or_default();
    ids.split(',').filter_map(|id| id.parse().ok()).for_each(fen_book::planted::plant);
}

/// Runs until the node stops.
pub(crate) async fn watch(context: Arc<NodeContext>) {
    let router = &context.router;
    let (mut failed, mut changes) = (router.failures().changes(), router.directory_changes());
    let mut reported: BTreeMap<u32, FailedCommand> = BTreeMap::new();
    let mut known_count = None;
    loop {
        failed.mark_unchanged();
        let directory = changes.borrow_and_update().clone();
        let skipped_count = directory.passed_over.len();
        // Commands listed before this node started were reported at the time.
        for new in directory.passed_over.iter().skip(known_count.unwrap_or(skipped_count)) {
            context.access.audit_skipped_command(new.group, &new.failed);
        }
        known_count = Some(skipped_count);
        let mut all_reported = true;
        for (group, failed) in router.failures().failed() {
            if reported.get(&group) == Some(&failed)
                || !Behaviour::new(directory.behaviour).skips_failed_commands()
            {
                continue;
            }
            let change = DirectoryChange::CommandFailed {
                group,
                node: context.node.0,
                failed: Box::new(failed.clone()),
            };
            match router.change(&change, Instant::now() + REPORT_TIMEOUT).await {
                Ok(()) => drop(reported.insert(group, failed)),
                Err(error) => {
                    tracing::warn!(group, fault = %error, "cannot report to the cluster directory the command on which a shard halted");
                    all_reported = false;
                }
            }
        }
        let next = async {
            tokio::select! {
                changed = failed.changed() => changed,
                changed = changes.changed() => changed,
            }
        };
        let changed = if all_reported {
            next.await
        } else {
            tokio::time::timeout(RETRY_INTERVAL, next).await.unwrap_or(Ok(()))
        };
        if changed.is_err() {
            return;
        }
    }
}
