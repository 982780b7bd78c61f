//! `fen cluster add-shard` and `fen cluster cancel-split`: start and cancel a shard split.

use super::membership_change::{print_change_completed, print_change_in_progress, wait_for_pending_changes};
use super::status::fetch_cluster_status;
use super::{AddShardArguments, ClusterChangeArguments};
use crate::connect::block_on;
use crate::exit::{Exit, Failure, print_stderr};
use clap::Args;
use fen_api::{Client, wire};
use std::time::Duration;

/// The interval between two checks of whether a split has ended.
const SPLIT_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Cancel the shard split in progress, unless it has taken effect. All customers stay on the old shard.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster cancel-split --endpoint 127.0.0.1:7001

A split takes effect once all replicas of the new shard have the final copy. The cancelled shard's number is not used again.
Exit codes: 0 cancelled, 1 no split is in progress or it is too late.")]
pub(super) struct CancelSplitArguments {
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

pub(super) fn add_shard(options: &AddShardArguments, json: bool) -> Result<Exit, Failure> {
    block_on(async {
        let client = options.watch.reach.create_client()?;
        let status = client.status().await?;
        let requested = options.shard.unwrap_or_else(|| default_shard_number(&status));
        let in_progress = status.split.as_ref().map(|split| split.shard);
        // The directory accepts any shard number as a retry of the split in progress.
        if let Some(earlier) = in_progress.filter(|shard| *shard < requested) {
            let message = format!("shard {earlier} is being created: wait until the split completes");
            return Err(Failure::rejected(message));
        }
        let is_new_split = in_progress.is_none() && requested > status.shards_last;
        let mut warning = None;
        if is_new_split && options.nodes.len() < status.nodes.len() {
            // The parent may have no replica on the queried node. A failed query must not prevent the split.
            let overview = Box::pin(fetch_cluster_status(&options.watch.reach)).await.unwrap_or_default();
            warning = fewer_replicas_warning(&overview.groups, options.from, options.nodes.len());
        }
        // Printed first, because the cluster may record a request that times out.
        if !json && options.shard.is_none() {
            print_stderr(format_args!(
                "adding shard {requested}; to resume waiting without adding another shard, repeat this command with \
                 --shard {requested}\n"
            ));
        }
        client.add_shard(requested, options.nodes.clone(), options.from).await?;
        if let Some(warning) = warning {
            print_stderr(format_args!("fen: warning: {warning}\n"));
        }
        if options.watch.detach {
            return print_change_in_progress(json);
        }
        // The first branch prints the progress.
        tokio::select! {
            result = Box::pin(wait_for_pending_changes(&client, json)) => result?,
            () = Box::pin(wait_for_split_end(&client, requested)) => {}
        }
        // The split may have been cancelled, or restarted on other nodes.
        let added = client.rebalance_plan().await?.shards.into_iter().find(|shard| shard.shard >= requested);
        let nodes = added
            .ok_or_else(|| Failure::rejected("the split was cancelled or aborted: no shard was added"))?
            .replicas;
        print_change_completed(json, &format!("the new shard is serving its customers on nodes {nodes:?}"))
    })
}

/// Returns the number of the shard that is being added, or else the next one. The request then remains a retry even if
/// the split completes before it is executed, for example while it waits for approval.
fn default_shard_number(status: &wire::StatusReply) -> u32 {
    status.split.as_ref().map_or(status.shards_last + 1, |split| split.shard)
}

/// Returns a warning if a new shard with `replica_count` replicas has fewer than its parent. If `from` is 0, the
/// parent is the first shard with the most slots, as in the cluster directory.
fn fewer_replicas_warning(
    groups: &[wire::RaftGroupStatus],
    from: u32,
    replica_count: usize,
) -> Option<String> {
    let candidates = groups.iter().filter(|group| group.group > 0 && (from == 0 || group.group == from));
    let parent = candidates.rev().max_by_key(|group| group.slots)?;
    (replica_count < parent.wanted.len()).then(|| {
        format!(
            "the new shard has fewer replicas ({replica_count}) than shard {} ({}), so the customers that move \
             are less protected against the loss of a node",
            parent.group,
            parent.wanted.len()
        )
    })
}

/// Waits until the split that started with shard number `first` has ended, regardless of other changes.
async fn wait_for_split_end(client: &Client, first: u32) {
    loop {
        tokio::time::sleep(SPLIT_POLL_INTERVAL).await;
        let Ok(status) = client.status().await else { continue };
        if status.split.as_ref().is_some_and(|split| split.shard == first) {
            continue;
        }
        if client.rebalance_plan().await.is_ok_and(|plan| has_split_ended(&status, &plan.shards, first)) {
            return;
        }
    }
}

/// Returns whether the split that started with shard number `first` has completed or was aborted permanently.
fn has_split_ended(status: &wire::StatusReply, shards: &[wire::ShardPlacement], first: u32) -> bool {
    // A split with a higher number is a restart of this one, unless a shard was added before it.
    let is_unrelated = |split: &wire::ShardSplitStatus| {
        shards.iter().any(|shard| (first..split.shard).contains(&shard.shard))
    };
    // A node with a stale directory reports no split because it has not seen the start.
    status.shards_last >= first && status.split.as_ref().is_none_or(is_unrelated)
}

pub(super) fn cancel_split(options: &CancelSplitArguments, json: bool) -> Result<Exit, Failure> {
    let status = options.watch.reach.call(async |client| client.status().await)?;
    let split = status.split.ok_or_else(|| Failure::rejected("no split is in progress"))?;
    let message = format!("the split is cancelled: shard {} keeps all its customers", split.parent);
    options.watch.apply(json, &message, async |client| client.cancel_split(split.shard).await)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_end_is_distinguished_from_a_restart_and_a_stale_status() {
        let has_ended = |shards_last, split: Option<u32>, shards: &[u32]| {
            let split = split.map(|shard| wire::ShardSplitStatus { shard, ..Default::default() });
            let status = wire::StatusReply { shards_last, split, ..Default::default() };
            let shards: Vec<wire::ShardPlacement> = shards
                .iter()
                .map(|shard| wire::ShardPlacement { shard: *shard, ..Default::default() })
                .collect();
            has_split_ended(&status, &shards, 2)
        };
        assert!(!has_ended(1, None, &[1]), "stale status");
        assert!(!has_ended(2, Some(2), &[1, 2]), "the parent has not resumed");
        assert!(!has_ended(3, Some(3), &[1, 3]), "restarted");
        assert!(has_ended(2, None, &[1, 2]), "completed");
        assert!(has_ended(2, None, &[1]), "cancelled");
        assert!(has_ended(3, Some(3), &[1, 2]), "followed by another split");
    }

    #[test]
    fn new_shard_with_fewer_replicas_than_its_parent_gets_a_warning() {
        let group = |group, slots, replicas: u64| wire::RaftGroupStatus {
            group,
            slots,
            wanted: (1..=replicas).collect(),
            ..Default::default()
        };
        let groups = [group(0, 0, 5), group(1, 2_048, 3), group(2, 2_048, 1)];
        assert!(fewer_replicas_warning(&groups, 0, 1).unwrap().contains("(1) than shard 1 (3)"));
        assert_eq!(fewer_replicas_warning(&groups, 0, 3), None);
        assert_eq!(fewer_replicas_warning(&groups, 2, 1), None);
    }
}
