//! `fen cluster add-shard` and `fen cluster cancel-split`: start and cancel a shard split.

use super::membership_change::{
    apply_membership_change, print_change_completed, print_change_in_progress, wait_for_pending_changes,
};
use super::{AddShardArguments, ClusterChangeArguments};
use crate::connect::{block_on, client_failure};
use crate::exit::{Failure, print_stderr};
use clap::Args;
use fen_api::Client;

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

pub(super) fn add_shard(options: &AddShardArguments, json: bool) -> Result<(), Failure> {
    block_on(async {
        let client = options.watch.reach.create_client()?;
        let status = client.status().await.map_err(client_failure)?;
        let requested = options.shard.unwrap_or(status.shards_last + 1);
        let in_progress = status.split.map(|split| split.shard);
        // The directory accepts any shard number as a retry of the split in progress.
        if let Some(earlier) = in_progress.filter(|shard| options.shard.is_some() && *shard < requested) {
            let message = format!("shard {earlier} is being created: wait until the split completes");
            return Err(Failure::rejected(message));
        }
        client.add_shard(requested, options.nodes.clone(), options.from).await.map_err(client_failure)?;
        let first = options.shard.or(in_progress).unwrap_or(requested);
        if !json && options.shard.is_none() {
            print_stderr(format_args!(
                "adding shard {first}; to resume waiting without adding another shard, repeat this command with \
                 --shard {first}\n"
            ));
        }
        if options.watch.detach {
            return print_change_in_progress(json);
        }
        wait_for_pending_changes(&client, json).await?;
        // The split may have been cancelled, or restarted on other nodes. Earlier versions report no placement.
        let nodes = match client.rebalance_plan().await {
            Ok(plan) => {
                let added = plan.shards.into_iter().find(|shard| shard.shard >= first);
                let aborted = || Failure::rejected("the split was cancelled or aborted: no shard was added");
                added.ok_or_else(aborted)?.replicas
            }
            Err(_unsupported) => options.nodes.clone(),
        };
        print_change_completed(json, &format!("the new shard is serving its customers on nodes {nodes:?}"))
    })
}

pub(super) fn cancel_split(options: &CancelSplitArguments, json: bool) -> Result<(), Failure> {
    let ClusterChangeArguments { reach, detach } = &options.watch;
    let status = block_on(async { reach.create_client()?.status().await.map_err(client_failure) })?;
    let split = status.split.ok_or_else(|| Failure::rejected("no split is in progress"))?;
    let message = format!("the split is cancelled: shard {} keeps all its customers", split.parent);
    apply_membership_change(reach, *detach, json, &message, async |client: &Client| {
        client.cancel_split(split.shard).await
    })
}
