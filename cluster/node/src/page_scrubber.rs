//! Scrubs the checkpoint pages that hold payment texts, and has a replica with a corrupt one reopened. Opening a shard
//! reads all of these pages, and replaces a corrupt checkpoint with another replica's snapshot.
//!
//! **Invariants.** Such a replica still serves payments, but cannot start again by itself. It is therefore stopped only
//! if another voter has just supplied every page of its snapshot, and the others form a quorum. Until then, the
//! corruption is only reported. Each attempt reads the page again from the current checkpoint, which may have replaced it.
//!
//! **Limits.** Shards with fewer than three voters are not repaired. If the only intact replica fails between the check
//! and the end of the copy, the stopped replica waits for it. It also waits if its disk has no space for the copy.

use crate::leadership_transfer::transfer_leadership;
use crate::repair::remote_snapshot::verify_remote_pages;
use crate::router::ShardRouter;
use crate::router::backoff::RetryBackoff;
use crate::wait_log::WaitLog;
use fen_net::NodeId;
use fen_shard::proposer::Proposer;
use fen_store::checkpoint::CheckpointError;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;

/// The interval between two batches on a node. Its shards share this rate, so the cost does not grow with their number.
const NODE_BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest interval between two batches of one shard.
const SHARD_BATCH_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// The size of a batch (8 MiB).
const PAGES_PER_BATCH: usize = 128;
/// The longest delay between two attempts at a repair, each of which reads the other replicas' checkpoints.
const RETRY_DELAY_MAX: Duration = Duration::from_mins(10);
/// Timeout for another replica to show that it is up to date.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Scrubs a shard's pages in batches for as long as this node serves it. After a failed read, one pass runs without pauses.
pub async fn run_page_scrubber(router: ShardRouter, proposer: Proposer) {
    let (mut first_page, mut is_unthrottled) = (0, false);
    loop {
        if !is_unthrottled {
            let interval = batch_interval(router.proposers().len());
            if tokio::time::timeout(interval, proposer.page_scrub_signal().notified()).await.is_ok() {
                (first_page, is_unthrottled) = (0, true);
            }
        }
        if !router.is_current_proposer(&proposer) {
            return;
        }
        if !proposer.has_payment_texts() {
            (first_page, is_unthrottled) = (0, false);
            continue;
        }
        let Some(next_page) = scrub_until_readable(&router, &proposer, first_page).await else { return };
        first_page = next_page;
        is_unthrottled &= next_page > 0;
    }
}

/// Returns the interval between two batches of a shard on a node with `shard_count` shards.
fn batch_interval(shard_count: usize) -> Duration {
    NODE_BATCH_INTERVAL
        .saturating_mul(u32::try_from(shard_count).unwrap_or(u32::MAX))
        .max(SHARD_BATCH_INTERVAL_MIN)
}

/// Repeats a batch until it is readable, and returns the first page of the next one. Returns `None` if the replica has
/// stopped or is about to be reopened.
async fn scrub_until_readable(router: &ShardRouter, proposer: &Proposer, first_page: u32) -> Option<u32> {
    let group = proposer.group().id().0;
    let failures = router.failed_command_registry().for_shard(group);
    let backoff = RetryBackoff::start_with_limits(SHARD_BATCH_INTERVAL_MIN, RETRY_DELAY_MAX);
    let mut wait_log = WaitLog::default();
    loop {
        let error = match scrub_batch(router, proposer, first_page).await? {
            Ok(next_page) => {
                failures.set_page_error(None);
                return Some(next_page);
            }
            Err(error) => error,
        };
        if let Some(waited_seconds) = wait_log.record_failure() {
            tracing::error!(group, waited_seconds, fault = %error, "a page of payment purposes is unreadable");
        }
        let remedy = if error.is_corruption() {
            "it is repaired once another replica is intact and the others form a quorum"
        } else {
            "check the disk"
        };
        failures.set_page_error(Some(format!("cannot read some payment purposes ({remedy}): {error}")));
        if error.is_corruption() && can_stop_for_repair(router, proposer).await {
            // The check takes long enough for a checkpoint to replace the page.
            if scrub_batch(router, proposer, first_page).await?.is_ok() {
                continue;
            }
            tracing::warn!(group, "reopening the shard to repair its checkpoint");
            transfer_leadership(proposer.group()).await;
            failures.request_reopen();
            return None;
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// Reads a batch from the current checkpoint. Returns `None` if the replica has stopped.
async fn scrub_batch(
    router: &ShardRouter,
    proposer: &Proposer,
    first_page: u32,
) -> Option<Result<u32, CheckpointError>> {
    let records = proposer.group().read_local(|machine| machine.books().customer_records_view().records);
    let records = records.await.ok()?;
    let scrub = move || records.scrub_text_pages(first_page, PAGES_PER_BATCH);
    let result = proposer.executor().run_blocking(scrub).await.ok()?;
    router.is_current_proposer(proposer).then_some(result)
}

/// Checks the other voters, and returns whether this replica can stop and copy the state of one of them.
async fn can_stop_for_repair(router: &ShardRouter, proposer: &Proposer) -> bool {
    let (node, group, status) = (router.node(), proposer.group().id(), proposer.group().status());
    let at_least = status.last_purged.map_or(0, |position| position.index);
    let others: Vec<NodeId> = status.voters.iter().copied().filter(|voter| *voter != node).collect();
    if others.len() <= status.voters.len() / 2 {
        return false;
    }
    let page_checks = others.iter().copied().map(|voter| async move {
        verify_remote_pages(router, group, voter, at_least).await.is_ok().then_some(voter)
    });
    let intact: BTreeSet<NodeId> = join_all(page_checks).await.into_iter().flatten().collect();
    let probes = others.iter().copied().map(|voter| async move {
        let probe = tokio::time::timeout(CATCH_UP_TIMEOUT, router.is_caught_up(voter, group));
        probe.await.unwrap_or(false).then_some(voter)
    });
    let up_to_date: BTreeSet<NodeId> = join_all(probes).await.into_iter().flatten().collect();
    let latest = proposer.group().status();
    latest.voters == status.voters
        && latest.next_voters.is_none()
        && has_source_and_quorum(node, status.voters.len(), &up_to_date, &intact)
}

/// Returns whether one of the other voters can supply a snapshot, and enough of them remain for a quorum. Corrupt
/// replicas stop in the order of their ids, so `node` cannot rely on one with a lower id.
fn has_source_and_quorum(
    node: NodeId,
    voter_count: usize,
    up_to_date: &BTreeSet<NodeId>,
    intact: &BTreeSet<NodeId>,
) -> bool {
    let remaining = up_to_date.iter().filter(|voter| intact.contains(*voter) || **voter > node);
    !up_to_date.is_disjoint(intact) && remaining.count() > voter_count / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    fn can_stop(node: u64, voter_count: usize, up_to_date: &[u64], intact: &[u64]) -> bool {
        let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<BTreeSet<_>>();
        has_source_and_quorum(NodeId(node), voter_count, &nodes(up_to_date), &nodes(intact))
    }

    #[test]
    fn replica_stops_only_with_an_intact_source_and_a_remaining_quorum() {
        assert!(can_stop(2, 3, &[1, 3], &[1, 3]));
        assert!(!can_stop(1, 1, &[], &[]), "the only replica");
        assert!(!can_stop(1, 2, &[2], &[2]), "a quorum of two needs both");
        assert!(!can_stop(1, 3, &[2], &[2, 3]), "node 3 has failed since its pages were read");
        assert!(!can_stop(1, 3, &[2, 3], &[]), "all replicas are corrupt");
    }

    #[test]
    fn shards_share_the_scrub_rate_of_their_node() {
        assert_eq!(batch_interval(1), Duration::from_secs(10));
        assert_eq!(batch_interval(200), Duration::from_secs(200));
    }

    #[test]
    fn corrupt_replicas_stop_in_turn() {
        assert!(can_stop(1, 3, &[2, 3], &[3]));
        assert!(!can_stop(2, 3, &[1, 3], &[3]));
    }
}
