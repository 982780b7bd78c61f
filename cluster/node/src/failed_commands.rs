//! Reports to the cluster directory the commands on which this node's shard replicas have halted, and reports
//! skipped commands to operators.
//!
//! See `shard/skipped.rs` for the consequences.
//!
//! Two failures are the same if their log position, command and quarantined item are. The directory counts
//! only identical reports, although the assertion messages of two releases can
//! differ. A node therefore also confirms every report of its own failure in the other node's wording.

use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange};
use fen_shard::skipped::FailedCommand;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for the cluster directory to record a failure.
const FAILURE_REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval at which failed reports are retried and metrics are updated.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Makes the payments whose ids are listed in `FEN_FAILING_IDS` fail an assertion on this node.
/// `ops/runbooks/check/alerts.py` uses this to test the runbook.
#[cfg(feature = "fault-injection")]
pub fn inject_failures() {
    let ids = std::env::var("FEN_FAILING_IDS").unwrap_or_default();
    ids.split(',')
        .filter_map(|id| id.parse().ok())
        .for_each(fen_book::fault_injection::inject_assertion_failure);
}

/// Returns the reports to send: this node's failures by shard, and other nodes' reports of the same failures.
fn failure_reports_to_send(
    directory: &Directory,
    own: Vec<(u32, FailedCommand)>,
) -> Vec<(u32, FailedCommand)> {
    let mut reports = Vec::new();
    for (group, failed) in own {
        let reported = directory
            .reported_command_failures
            .iter()
            .filter(|other| other.group == group)
            .map(|other| &other.failed_command);
        let same = reported.filter(|other| other.is_same_failure(&failed) && other.digest == failed.digest);
        reports.extend(same.filter(|other| **other != failed).map(|other| (group, other.clone())));
        reports.push((group, failed));
    }
    reports
}

/// Runs until the node stops.
pub async fn report_failed_commands(context: Arc<NodeContext>) {
    let router = &context.shard_router;
    let (mut failed, mut changes) =
        (router.failed_command_registry().subscribe_to_failures(), router.subscribe_to_directory());
    let mut reported: Vec<(u32, FailedCommand)> = Vec::new();
    let mut known_count = None;
    loop {
        failed.mark_unchanged();
        let directory = changes.borrow_and_update().clone();
        let skipped_count = directory.skipped_commands.len();
        // Commands listed before this node started were reported at the time.
        for new in directory.skipped_commands.iter().skip(known_count.unwrap_or(skipped_count)) {
            context.access_control.audit_skipped_command(new.group, &new.failed_command);
        }
        known_count = Some(skipped_count);
        let mut all_reported = true;
        let due = failure_reports_to_send(&directory, router.failed_command_registry().failed_shards());
        reported.retain(|report| due.contains(report));
        for report in due {
            if reported.contains(&report) {
                continue;
            }
            let (group, failed) = report;
            let change = DirectoryChange::CommandFailed {
                group,
                node: context.node_id.0,
                failed_command: Box::new(failed.clone()),
            };
            match router.submit_directory_change(&change, Instant::now() + FAILURE_REPORT_TIMEOUT).await {
                Ok(()) => reported.push((group, failed)),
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::NodeEntry;

    /// Node 1 reports first and only once, as release 0.3.0 does. Returns how many commands are skipped after
    /// node 2 has failed at `log_index`.
    fn skipped_count_after_failure_at(log_index: u64) -> usize {
        let node =
            |id: u64| (id, NodeEntry { peer_address: format!("h:{id}"), client_address: format!("h:{id}1") });
        let mut directory = Directory::default();
        let nodes = (1..=3).map(node).collect();
        directory.apply_change(DirectoryChange::Found { nodes, shards: 1, replicas: 0 }).unwrap();
        let failed = |log_index, reason: &str| FailedCommand {
            log_index,
            index_in_entry: 0,
            operation_name: "write_off".to_owned(),
            reason: reason.to_owned(),
            quarantined_item: None,
            digest: String::new(),
        };
        let report = |node, failed| DirectoryChange::CommandFailed {
            group: 1,
            node,
            failed_command: Box::new(failed),
        };
        directory.apply_change(report(1, failed(8, "released wording"))).unwrap();
        for (_, failed) in
            failure_reports_to_send(&directory, vec![(1, failed(log_index, "current wording"))])
        {
            directory.apply_change(report(2, failed)).unwrap();
        }
        directory.skipped_commands_of_shard(1).len()
    }

    #[test]
    fn failure_reports_are_matched_by_log_position_not_message() {
        assert_eq!((skipped_count_after_failure_at(8), skipped_count_after_failure_at(9)), (1, 0));
    }
}
