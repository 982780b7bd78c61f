//! `fen cluster promote`: a standby takes over from its primary.

use super::{POLL_INTERVAL, ProblemDebouncer, confirm_by_typing, status_from_leader};
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_api::{Client, wire};
use fen_cluster::backup::RestorePoint;
use serde_json::json;
use std::time::{Duration, Instant};

const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(90);
const DATA_LOSS_HELP: &str =
    "fix the cause (ops/runbooks/SecondSite.md), or repeat the command with --accept-data-loss";

/// Promote a standby site to replace the site that it follows.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster promote --endpoint 10.1.0.1:7001 --certificates li

If grants are enforced, maker-checker approval applies: another user must run the same command within an hour.
Otherwise fen prompts for the site's name; a script passes it with --confirm.

All shards are cut at one point in time, so no payment is half applied. If the primary is down, whatever it had not archived is lost and it
cannot confirm the fence: the command warns of both. `fen cluster fence --lost` lists the loss once the primary runs again.

The command is rejected if the standby cannot apply the whole archive, or if the primary keeps running without confirming the fence.")]
pub(crate) struct PromoteStandbyArguments {
    /// The standby site's name. Skips the confirmation prompt.
    #[arg(long, value_name = "SITE")]
    confirm: Option<String>,
    /// Take over although payments that the primary acknowledged are known to be missing, or the primary still accepts payments.
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs `fen cluster promote`.
pub(crate) fn run(arguments: &PromoteStandbyArguments, json: bool) -> Result<Exit, Failure> {
    print_takeover(block_on(take_over(arguments))?, json)
}

/// Reports a completed takeover, and warns of what remains to be done.
pub(super) fn print_takeover(takeover: wire::SiteTakeoverStatus, json: bool) -> Result<Exit, Failure> {
    let wire::SiteTakeoverStatus {
        site,
        cluster,
        at,
        feed,
        term,
        fence_fault: fence_error,
        is_fence_confirmed,
        is_lossless,
    } = takeover;
    let at = RestorePoint::format_time(at);
    if !is_fence_confirmed {
        let reason = if fence_error.is_empty() { "it has not confirmed the fence" } else { &fence_error };
        eprintln!(
            "fen: THE OLD SITE IS NOT FENCED and may still accept payments: {reason}\n  \
             help: keep clients away from it, and as soon as it is reachable run: fen cluster fence --endpoint FIRST --successor THIS"
        );
    }
    if !is_lossless {
        eprintln!(
            "fen: anything that the old site acknowledged after {at} is missing here\n  \
             help: list it with: fen cluster fence --lost --endpoint FIRST --successor THIS"
        );
    }
    let output = json!({
        "site": site, "cluster": cluster, "at": at, "feed": feed, "term": term,
        "fenced": is_fence_confirmed, "lossless": is_lossless,
    });
    let text = if is_lossless {
        format!(
            "site {site} has taken over and serves customers; cluster {cluster} is fenced, and nothing was lost\n"
        )
    } else {
        format!(
            "site {site} has taken over and serves customers, with the state of cluster {cluster} as of {at}\n"
        )
    };
    print_result(json, &output, &text)
}

async fn take_over(arguments: &PromoteStandbyArguments) -> Result<wire::SiteTakeoverStatus, Failure> {
    let client = arguments.reach.create_client()?;
    let status = client.status().await?;
    if let (None, Some(takeover)) = (&status.standby, status.takeover) {
        return Ok(takeover);
    }
    let standby = status.standby.ok_or_else(|| {
        Failure::rejected("this site is not a standby, so it cannot be promoted")
            .with_help("specify an address of the standby with --endpoint")
    })?;
    if status.access != "closed" || arguments.confirm.is_some() {
        let question = format!(
            "Site {} is {} s behind cluster {}, and will replace it permanently. Type the site's name to confirm:",
            standby.site,
            standby.behind_ms.div_ceil(1_000),
            standby.cluster
        );
        confirm_by_typing(arguments.confirm.as_deref(), &standby.site, &question)?;
    }
    if arguments.accept_data_loss {
        client.promote_accepting_data_loss(&standby.site).await?;
    } else {
        // The standby enforces this too, but a promotion that it has recorded stays pending.
        if !standby.is_taking_over {
            check_no_data_loss(&arguments.reach, &client).await?;
        }
        client.promote(&standby.site).await?;
    }
    await_takeover(&arguments.reach, &client).await
}

async fn check_no_data_loss(reach: &ClusterArgs, client: &Client) -> Result<(), Failure> {
    let mut debounce = ProblemDebouncer::default();
    loop {
        let standby = status_from_leader(reach, client).await?.standby;
        let Some(standby) = standby.filter(|standby| !standby.data_loss.is_empty()) else { return Ok(()) };
        if debounce.has_problem_persisted(true) {
            return Err(Failure::rejected(format!(
                "nothing was changed, because {}",
                describe_loss(&standby)
            ))
            .with_help(DATA_LOSS_HELP));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn await_takeover(
    reach: &ClusterArgs,
    client: &Client,
) -> Result<wire::SiteTakeoverStatus, Failure> {
    let (deadline, mut debounce) = (Instant::now() + TAKEOVER_TIMEOUT, ProblemDebouncer::default());
    loop {
        let status = status_from_leader(reach, client).await?;
        if let Some(takeover) = status.takeover {
            return Ok(takeover);
        }
        let standby = status.standby.unwrap_or_default();
        if debounce.has_problem_persisted(!standby.data_loss.is_empty()) {
            return Err(Failure::rejected(format!(
                "the promotion is pending, and completes automatically once the cause is resolved: {}",
                describe_loss(&standby)
            ))
            .with_help(DATA_LOSS_HELP));
        }
        if Instant::now() > deadline {
            let reason =
                if standby.fault.is_empty() { String::new() } else { format!(": {}", standby.fault) };
            return Err(Failure::unreachable(format!("the promotion has not completed yet{reason}"))
                .with_help("check fen cluster status; the command is safe to repeat"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn describe_loss(standby: &wire::StandbyStatus) -> String {
    format!(
        "taking over would lose everything after {}: {}",
        RestorePoint::format_time(standby.reached),
        standby.data_loss
    )
}
