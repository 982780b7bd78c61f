//! `fen cluster switchover`: a standby replaces a running primary, and nothing is lost.
//!
//! The primary keeps serving until the standby has caught up and every approval is there. Each step is idempotent, so an
//! interrupted command is completed by running it again.

use super::fence::{SuccessorSite, await_handover, check_switchover, confirm_fence};
use super::{confirm_by_typing, promote};
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure};
use clap::Args;
use fen_api::{Client, wire};

/// Move to the standby site without losing anything: fence the primary, and promote the standby.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster switchover --to 10.1.0.1:7001 --endpoint 10.0.0.1:7001 --certificates li

--endpoint is the primary, which is fenced permanently, but only after the standby has caught up. If grants are enforced, a second operator
must run the same command within an hour, and the primary serves until then. If the command is interrupted, run it again.

Exit codes: 0 the standby serves and has everything, 1 rejected, 3 a site is unreachable or the switchover is incomplete.")]
pub(crate) struct SwitchoverArguments {
    /// A client address of the standby. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS")]
    to: String,
    /// The standby site's name. Skips the confirmation prompt.
    #[arg(long, value_name = "SITE")]
    confirm: Option<String>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs `fen cluster switchover`.
pub(crate) fn run(arguments: &SwitchoverArguments, json: bool) -> Result<Exit, Failure> {
    // A takeover without loss implies that the primary is fenced.
    let takeover = wire::SiteTakeoverStatus { is_fence_confirmed: true, ..block_on(switch_over(arguments))? };
    promote::print_takeover(takeover, json)
}

async fn switch_over(arguments: &SwitchoverArguments) -> Result<wire::SiteTakeoverStatus, Failure> {
    let primary = arguments.reach.create_client()?;
    let status = primary.status().await?;
    if status.standby.is_some() {
        return Err(Failure::rejected("--endpoint is a standby")
            .with_help("name the primary with --endpoint, and the standby with --to"));
    }
    let successor = SuccessorSite::connect(&arguments.reach, &arguments.to, &status.cluster_id).await?;
    let takeover = match &successor.takeover_status {
        Some(takeover) => takeover.clone(),
        None => hand_over(arguments, &primary, &status, &successor).await?,
    };
    if !takeover.is_lossless {
        return Err(Failure::rejected(format!(
            "site {} has taken over, but without the primary's confirmation that it has everything",
            takeover.site
        ))
        .with_help("fence the old site and list what is missing: fen cluster fence --lost --endpoint FIRST --successor STANDBY"));
    }
    Ok(takeover)
}

async fn hand_over(
    arguments: &SwitchoverArguments,
    primary: &Client,
    status: &wire::StatusReply,
    successor: &SuccessorSite,
) -> Result<wire::SiteTakeoverStatus, Failure> {
    let (cluster, standby) = (&status.cluster_id, successor.client.status().await?);
    let (site, needs_approval) = (standby.standby.unwrap_or_default().site, standby.access == "closed");
    let question =
        format!("Site {site} will replace cluster {cluster}, permanently. Type the site's name to confirm:");
    confirm_by_typing(arguments.confirm.as_deref(), &site, &question)?;
    if status.fence.is_none() {
        check_switchover(primary, Some(successor)).await.map_err(|error| {
            error
                .with_help("fen cluster status on both sites shows the cause; see ops/runbooks/SecondSite.md")
        })?;
    }
    // The first operator's request fails here, before customers are affected. The second operator's starts the promotion,
    // which waits for the primary's confirmation.
    if needs_approval {
        successor.client.promote_for_switchover(&site).await?;
    }
    primary.fence(cluster, "", 0).await?;
    let stopped_at = confirm_fence(primary).await?;
    await_handover(primary, Some(successor), stopped_at).await.map_err(|error| {
        error.with_help("restore the path from the log archive to the standby, then repeat the command")
    })?;
    successor.client.promote_for_switchover(&site).await?;
    promote::await_takeover(&successor.connection_args, &successor.client).await
}
