//! `fen cluster fence`: a site stops serving, permanently.
//!
//! Unless another site has already taken over, this is the first step of a planned switchover. The command then fences only after a
//! standby has applied everything up to the start of the command, and succeeds only after that standby has applied the rest.

use super::{POLL_INTERVAL, ProblemDebouncer, confirm_by_typing, lost, status_from_leader};
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_text};
use clap::Args;
use fen_api::{Client, wire};
use fen_cluster::backup::RestorePoint;
use serde_json::json;
use std::time::{Duration, Instant};

/// How long a standby may take to reach a point in time.
const STANDBY_CATCH_UP_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the site may take to confirm the fence, and then to record that in its archive.
const FENCE_CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(20);

/// Fence a site because another one takes its place: it stops serving, permanently.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen cluster fence --successor 10.1.0.1:7001 --endpoint 10.0.0.1:7001 --certificates li
                                                                               a planned switchover: then promote the standby
  fen cluster fence --lost --successor 10.1.0.1:7001 --endpoint 10.0.0.1:7001 --certificates li
                                                                               payments that were lost with the site

Before a planned switchover, a standby must confirm that it has caught up. If both sites share the log archive, it does so there and
--successor is optional.")]
pub(crate) struct FenceSiteArguments {
    /// The id of the cluster to fence. Skips the confirmation prompt.
    #[arg(long, value_name = "CLUSTER")]
    confirm: Option<String>,
    /// A client address of the standby, or of the site that has taken over. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS")]
    successor: Option<String>,
    /// List the payments that this site has made and its successor does not have.
    #[arg(long, requires = "successor")]
    lost: bool,
    /// Fence although no standby has confirmed that it has this site's payments.
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// The site that takes this one's place.
pub(super) struct SuccessorSite {
    pub(super) connection_args: ClusterArgs,
    pub(super) client: Client,
    /// `None` while it is still a standby.
    pub(super) takeover_status: Option<wire::SiteTakeoverStatus>,
}

impl SuccessorSite {
    pub(super) async fn connect(
        connection_args: &ClusterArgs,
        address: &str,
        cluster: &str,
    ) -> Result<Self, Failure> {
        let connection_args = connection_args.with_endpoints(address);
        let client = connection_args.create_client()?;
        let status = client.status().await?;
        let takeover = status.takeover.filter(|takeover| takeover.cluster == cluster);
        if takeover.is_none() && status.standby.is_none_or(|standby| standby.cluster != cluster) {
            return Err(Failure::rejected(format!(
                "{address}: this site neither follows cluster {cluster} nor has taken over from it"
            )));
        }
        Ok(Self { connection_args, client, takeover_status: takeover })
    }
}

/// Runs `fen cluster fence`.
pub(crate) fn run(arguments: &FenceSiteArguments, json: bool) -> Result<Exit, Failure> {
    block_on(async {
        let client = arguments.reach.create_client()?;
        let status = client.status().await?;
        let cluster = &status.cluster_id;
        let successor = match &arguments.successor {
            Some(address) => Some(SuccessorSite::connect(&arguments.reach, address, cluster).await?),
            None => None,
        };
        let successor = successor.as_ref();
        let takeover = successor.and_then(|successor| successor.takeover_status.as_ref());
        if let Some(address) = arguments.successor.as_ref().filter(|_| arguments.lost && takeover.is_none()) {
            return Err(Failure::rejected(format!(
                "{address}: this site has not taken over from cluster {cluster}"
            ))
            .with_help("fen cluster promote, on the standby"));
        }
        // The server rejects a fence on a standby.
        let is_planned = takeover.is_none() && !arguments.accept_data_loss && status.standby.is_none();
        if status.fence.is_none() {
            let question =
                format!("Cluster {cluster} will stop serving, permanently. Type its id to confirm:");
            confirm_by_typing(arguments.confirm.as_deref(), cluster, &question)?;
            if is_planned {
                check_switchover(&client, successor).await?;
            }
            let (site, term) = takeover.map_or(("", 0), |takeover| (&takeover.site, takeover.term));
            client.fence(cluster, site, term).await?;
        }
        await_shard_fence_confirmations(&client).await?;
        if let Some((successor, takeover)) = successor.zip(takeover).filter(|_| arguments.lost) {
            return lost::list_lost_records(&client, &successor.client, &takeover.feed, json).await;
        }
        let stopped_at = confirm_fence(&client).await?;
        // A site that was fenced earlier may have a successor that this command does not specify.
        let awaits_standby = is_planned && (status.fence.is_none() || successor.is_some());
        let standby =
            if awaits_standby { Some(await_handover(&client, successor, stopped_at).await?) } else { None };
        print_fence_result(cluster, stopped_at, standby.as_deref(), json)
    })
}

/// Waits until every shard has confirmed the fence.
async fn await_shard_fence_confirmations(client: &Client) -> Result<(), Failure> {
    let confirmed = await_fence(client, |fence| fence.is_confirmed || fence.stopped_at > 0).await?;
    confirmed.map(drop).ok_or_else(|| {
        Failure::unreachable("the fence is recorded, but not every shard has confirmed it")
            .with_help("fen cluster status names the shard without a quorum; then repeat the command")
    })
}

/// Waits until the fence is in effect. Returns the site's last log time, if it can record that in its archive.
pub(super) async fn confirm_fence(client: &Client) -> Result<Option<u64>, Failure> {
    await_shard_fence_confirmations(client).await?;
    Ok(await_fence(client, |fence| fence.stopped_at > 0).await?.map(|fence| fence.stopped_at))
}

fn print_fence_result(
    cluster: &str,
    stopped_at: Option<u64>,
    standby: Option<&str>,
    json: bool,
) -> Result<Exit, Failure> {
    let at = stopped_at.map(RestorePoint::format_time);
    print_text(&match (json, at, standby) {
        (true, at, _) => format!("{}\n", json!({"cluster": cluster, "stopped_at": at, "standby": standby})),
        (false, Some(at), Some(standby)) => format!(
            "cluster {cluster} is fenced as of {at}, and standby {standby} has all of its data; next, on the standby: fen cluster promote\n"
        ),
        (false, Some(at), None) => format!("cluster {cluster} is fenced as of {at}\n"),
        (false, None, _) => {
            format!("cluster {cluster} is fenced; it has no log archive, or cannot write to it\n")
        }
    })
}

/// Verifies, before anything is changed, that a standby can take everything.
pub(super) async fn check_switchover(
    client: &Client,
    successor: Option<&SuccessorSite>,
) -> Result<(), Failure> {
    let rejected = |reason: &str| {
        Failure::rejected(format!("the site was not fenced and keeps serving: {reason}")).with_help(
            "name a working standby with --successor (ops/runbooks/SecondSite.md), or fence without one: --accept-data-loss",
        )
    };
    let before = client.status().await?;
    await_standby_catch_up(client, successor, before.log_time)
        .await?
        .map_err(|error| rejected(&error.to_string()))?;
    let after = client.status().await?;
    if after.split.is_some() || after.shards_last != before.shards_last {
        return Err(rejected("a shard is being added: repeat the command when the split is complete"));
    }
    Ok(())
}

/// Waits until a standby has the fenced site's last entry, and returns its name.
pub(super) async fn await_handover(
    client: &Client,
    successor: Option<&SuccessorSite>,
    stopped_at: Option<u64>,
) -> Result<String, Failure> {
    let incomplete = |reason: &str| {
        Failure::unreachable(format!("the site is fenced, but no standby has its last entries yet: {reason}"))
            .with_help("restore the path from the log archive to the standby, then repeat the command with --successor")
    };
    let stopped_at = stopped_at.ok_or_else(|| incomplete("the site cannot write to its log archive"))?;
    await_standby_catch_up(client, successor, stopped_at)
        .await?
        .map_err(|error| incomplete(&error.to_string()))
}

/// The reason why no standby has reached a point in time.
#[derive(Debug, thiserror::Error)]
enum StandbyError {
    #[error("standby {site} is {} s behind", behind_ms.div_ceil(1_000))]
    Behind { site: String, behind_ms: u64 },
    #[error("standby {site} cannot follow: {data_loss}")]
    BlockedByDataLoss { site: String, data_loss: String },
    #[error("no standby reports its progress")]
    NoProgressReports,
}

/// Waits until a standby has applied everything up to `log_time`. Returns its name, or the reason why none has.
async fn await_standby_catch_up(
    client: &Client,
    successor: Option<&SuccessorSite>,
    log_time: u64,
) -> Result<Result<String, StandbyError>, Failure> {
    let (deadline, mut debounce) = (Instant::now() + STANDBY_CATCH_UP_TIMEOUT, ProblemDebouncer::default());
    loop {
        let standbys = match successor {
            Some(successor) => {
                let status = status_from_leader(&successor.connection_args, &successor.client).await?;
                if let Some(takeover) = status.takeover.filter(|takeover| takeover.at >= log_time) {
                    return Ok(Ok(takeover.site));
                }
                status.standby.into_iter().collect()
            }
            None => client.status().await?.standbys,
        };
        // A pending promotion may be blocked only because this site still runs.
        let may_catch_up =
            |standby: &wire::StandbyStatus| standby.data_loss.is_empty() || standby.is_taking_over;
        let (working, blocked): (Vec<_>, Vec<_>) = standbys.into_iter().partition(may_catch_up);
        if let Some(standby) = working.iter().find(|standby| standby.reached >= log_time) {
            return Ok(Ok(standby.site.clone()));
        }
        if debounce.has_problem_persisted(working.is_empty()) || Instant::now() > deadline {
            return Ok(Err(match (working.first(), blocked.first()) {
                (Some(standby), _) => {
                    StandbyError::Behind { site: standby.site.clone(), behind_ms: standby.behind_ms }
                }
                (None, Some(standby)) => StandbyError::BlockedByDataLoss {
                    site: standby.site.clone(),
                    data_loss: standby.data_loss.clone(),
                },
                (None, None) => StandbyError::NoProgressReports,
            }));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Polls the site's fence until it satisfies `is_done`; `None` on timeout.
async fn await_fence(
    client: &Client,
    is_done: impl Fn(&wire::SiteFenceStatus) -> bool,
) -> Result<Option<wire::SiteFenceStatus>, Failure> {
    let deadline = Instant::now() + FENCE_CONFIRMATION_TIMEOUT;
    loop {
        let fence = client.status().await?.fence.filter(&is_done);
        if fence.is_some() || Instant::now() > deadline {
            return Ok(fence);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
