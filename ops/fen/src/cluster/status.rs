//! Cluster status for humans and machines, with problems listed first.
//!
//! Every node is queried, and each group is reported as its leader sees it. Unresponsive nodes are listed,
//! and the rest is still reported.

use super::status_tables;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use crate::print::{count, plural};
use fen_api::cluster_status::group_display_name;
use fen_api::cluster_status::{ClusterStatus, NodeStatusResponse};
use fen_api::findings::Finding;
use fen_api::problems::Diagnosis;
use fen_api::{ClientError, wire};
use fen_cluster::backup::RestorePoint;
use futures_util::future::join_all;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// Slightly longer than a node caches its health check.
const HEALTH_RECHECK_DELAY: Duration = Duration::from_millis(1_200);

/// The findings of each node's health check, by node id.
pub(super) type NodeFindings = BTreeMap<u64, Vec<Finding>>;

/// Runs `fen cluster status`.
pub(super) fn run(connection: &ClusterArgs, json: bool) -> Result<Exit, Failure> {
    let (overview, findings) = block_on(fetch_status_and_findings(connection))?;
    print_result(json, &cluster_status_json(&overview, &findings), &format_cluster_status(&overview))?;
    Ok(if overview.is_healthy() { Exit::Success } else { Exit::Rejected })
}

/// Rechecks, after a short delay, the nodes that reported a group that cannot commit, because the group may
/// have lost its leader only just now.
async fn recheck_health(connection: &ClusterArgs, nodes: &[wire::Node], healths: &mut [wire::HealthReply]) {
    let is_healthy = |health: &wire::HealthReply| health.groups.iter().all(|group| group.fault.is_empty());
    if healths.iter().all(is_healthy) {
        return;
    }
    tokio::time::sleep(HEALTH_RECHECK_DELAY).await;
    let rechecks = healths.iter_mut().filter(|health| !is_healthy(health)).map(|health| async move {
        let node = nodes.iter().find(|node| node.id == health.node)?;
        *health = connection.probe_client(&node.client_address).ok()?.health().await.ok()?;
        Some(())
    });
    let _results = join_all(rechecks).await;
}

/// Treats a failed health request as a problem of the node.
fn interpret_health_reply(node: u64, result: Result<wire::HealthReply, ClientError>) -> wire::HealthReply {
    result.unwrap_or_else(|error| wire::HealthReply {
        node,
        refusals: vec![format!("its health check failed: {error}")],
        ..wire::HealthReply::default()
    })
}

/// Queries one node, and then all other nodes that it lists.
pub(super) async fn fetch_cluster_status(connection: &ClusterArgs) -> Result<ClusterStatus, Failure> {
    Ok(fetch_status_and_findings(connection).await?.0)
}

/// Like [`fetch_cluster_status`], and also returns the findings.
pub(super) async fn fetch_status_and_findings(
    connection: &ClusterArgs,
) -> Result<(ClusterStatus, NodeFindings), Failure> {
    let client = connection.create_client()?;
    let reply = client.status().await?;
    if reply.nodes.is_empty() {
        let healths = vec![interpret_health_reply(reply.node, client.health().await)];
        return Ok((ClusterStatus { reply, healths, ..ClusterStatus::default() }, NodeFindings::default()));
    }
    let requests = reply.nodes.iter().map(|node| async move {
        let mut findings = Vec::new();
        let response = async {
            let client = connection.probe_client(&node.client_address)?;
            let (status, health) = tokio::join!(client.status(), client.health_with_findings());
            let health = health.map(|(health, found)| {
                findings = found;
                health
            });
            Ok((status?, Some(interpret_health_reply(node.id, health))))
        };
        let response: Result<NodeStatusResponse, ClientError> = response.await;
        ((node.id, response), (node.id, findings))
    });
    let (response, findings): (Vec<_>, BTreeMap<_, _>) = join_all(requests).await.into_iter().unzip();
    let mut overview = ClusterStatus::from_node_responses(reply, response);
    recheck_health(connection, &overview.reply.nodes, &mut overview.healths).await;
    // No plan is available while the cluster directory cannot commit, so do not make the user wait for one.
    let directory = overview.groups.iter().find(|group| group.group == 0);
    if directory.is_none_or(|directory| overview.can_commit(directory)) {
        overview.plan = client.pending_cluster_changes().await.unwrap_or_default();
    }
    overview.releases = client.node_versions().await.unwrap_or_default();
    Ok((overview, findings))
}

/// Summarises whether payments work, which is what an on-call engineer needs first.
fn payment_availability_summary(overview: &ClusterStatus) -> String {
    if overview.reply.nodes.is_empty() {
        return "this node is not part of the cluster".to_owned();
    }
    if overview.reply.standby.is_some() {
        return "a standby".to_owned();
    }
    if overview.reply.fence.is_some() {
        return "this site is fenced".to_owned();
    }
    let shards = overview.groups.iter().filter(|group| group.group > 0 && !overview.is_being_created(group));
    let (paying, stopped): (Vec<_>, Vec<_>) = shards.partition(|group| overview.can_commit(group));
    let names: Vec<String> = stopped.iter().map(|group| group_display_name(group.group)).collect();
    let split = overview.reply.split.as_ref().filter(|split| split.blocks_customers);
    let blocked = split
        .filter(|split| stopped.iter().all(|group| group.group != split.parent))
        .map(|split| format!("some customers of {} cannot pay", group_display_name(split.parent)));
    match (&paying[..], &stopped[..], blocked) {
        ([], [], _) => "the state of the shards is unknown".to_owned(),
        ([], _, _) => "CUSTOMERS CANNOT PAY".to_owned(),
        (_, [], blocked) => blocked.unwrap_or_else(|| "customers can pay".to_owned()),
        (_, _, None) => format!("customers of {} cannot pay", names.join(", ")),
        (_, _, Some(blocked)) => format!("customers of {} cannot pay; {blocked}", names.join(", ")),
    }
}

/// Formats each problem and its remedy as two indented lines.
pub(super) fn format_problems(problems: &[Diagnosis]) -> String {
    let problems = problems.iter().map(|diagnosis| &diagnosis.problem);
    problems.flat_map(|problem| ["  ! ", &problem.what, "\n    help: ", problem.help, "\n"]).collect()
}

fn format_restorable_time(overview: &ClusterStatus) -> Option<String> {
    overview.restorable_until_ms().map(|ms| RestorePoint::format_time(ms.saturating_mul(1_000_000)))
}

/// Formats the status as human-readable text.
pub(super) fn format_cluster_status(overview: &ClusterStatus) -> String {
    let mut text = format!("cluster {}, seen from node {}", overview.reply.cluster_id, overview.reply.node);
    let problems = overview.diagnoses();
    if overview.reply.nodes.is_empty() && problems.is_empty() {
        text.push_str(
            ": this node knows of no cluster\n  if it was a member, its data directory is lost or \
             not mounted: start its peers and query them, and do not run init\n  if the cluster has \
             never run, it is not initialised yet: fen cluster init\n",
        );
        return text;
    }
    let verdict = match problems.len() as u64 {
        0 => ": all is well\n".to_owned(),
        number => {
            let (summary, things) =
                (payment_availability_summary(overview), plural(number, "thing", "things"));
            format!(": {summary}; {number} {things} to look at\n")
        }
    };
    text += &verdict;
    let mut lines = vec![match (&overview.reply.standby, format_restorable_time(overview)) {
        (Some(wire::StandbyStatus { site, cluster, behind_ms, .. }), _) => {
            let seconds = count(behind_ms.div_ceil(1_000));
            format!("site {site} is a standby, {seconds} s behind cluster {cluster}")
        }
        (None, Some(time)) => format!("restorable up to {time}"),
        (None, None) => "not restorable: no intact backup is known".to_owned(),
    }];
    lines.extend(overview.plan.iter().map(|step| format!("in progress: {step}")));
    lines.extend(overview.version_notice());
    match overview.reply.access.as_str() {
        "open" => lines.push("access is open: roles are not enforced (docs/access.md)".to_owned()),
        "administered" => lines.push(
            "an administrator may do everything without approval; fen access close hands over to the \
             security officers"
                .to_owned(),
        ),
        _closed => {}
    }
    for standby in &overview.reply.standbys {
        lines.push(format!("standby {}: RPO {} s", standby.site, count(standby.behind_ms.div_ceil(1_000))));
    }
    let (groups, nodes) =
        (status_tables::format_group_table(overview), status_tables::format_node_table(overview));
    format!("{text}{}  {}\n\n{groups}\n{nodes}", format_problems(&problems), lines.join("\n  "))
}

/// Returns a group's Raft state as JSON.
pub(super) fn group_json(group: &wire::RaftGroupStatus) -> Value {
    let lags = group.lags.iter().map(|lag| json!({"node": lag.node, "entries": lag.entries}));
    json!({
        "group": group.group, "leader": group.leader, "term": group.term, "last_index": group.last_index,
        "applied_index": group.applied_index, "purged_index": group.purged_index, "voters": group.voters,
        "learners": group.learners, "lags": lags.collect::<Vec<_>>(), "wanted": group.wanted,
        "slots": group.slots,
    })
}

/// Returns the status as JSON.
pub(super) fn cluster_status_json(overview: &ClusterStatus, findings: &NodeFindings) -> Value {
    let diagnoses = overview.diagnoses();
    let nodes = overview.reply.nodes.iter().map(|node| {
        let info = overview.releases.iter().find(|info| info.node == node.id);
        let error = overview.silent.iter().find(|(unresponsive, _)| *unresponsive == node.id).map(|(_, error)| error);
        let health = overview.healths.iter().find(|health| health.node == node.id);
        json!({
            "node": node.id, "peer_address": node.peer_address, "client_address": node.client_address,
            "release": info.map(|info| &info.release), "knows": info.map(|info| info.behaviour), "fault": error,
            "disk_free_bytes": health.map(|health| health.disk_free_bytes),
            "clock_ahead_ms": health.map(|health| health.clock_ahead_ms),
            "certificate_days": health.and_then(|health| health.certificate_days),
            "zone": overview.zone_of(node.id),
            "leaving": overview.reply.departing_nodes.contains(&node.id),
            "findings": findings.get(&node.id).into_iter().flatten().map(Finding::to_json).collect::<Vec<_>>(),
        })
    });
    let groups = overview.groups.iter().map(|group| {
        let mut value = group_json(group);
        value["healthy_voters"] = json!(overview.healthy_voter_count(group));
        let archive = overview.archive_health(group.group).filter(|archive| !archive.is_broken);
        value["rpo_ms"] = json!(archive.map(|archive| archive.behind_ms));
        value
    });
    let mut status = json!({
        "cluster": overview.reply.cluster_id, "node": overview.reply.node, "behaviour": overview.reply.behaviour,
        "access": overview.reply.access, "restorable_until": format_restorable_time(overview),
        "troubles": diagnoses.iter().map(|diagnosis| &diagnosis.problem.what).collect::<Vec<_>>(),
        "problem_codes": diagnoses.iter().map(|diagnosis| diagnosis.code).collect::<Vec<_>>(),
        "help": diagnoses.iter().map(|diagnosis| diagnosis.problem.help).collect::<Vec<_>>(),
        "nodes": nodes.collect::<Vec<_>>(), "groups": groups.collect::<Vec<_>>(),
        "under_way": overview.plan,
    });
    if let (Some(standby), Some(status)) = (&overview.reply.standby, status.as_object_mut()) {
        let seconds_behind = standby.behind_ms.div_ceil(1_000);
        let info = json!({
            "site": standby.site, "seconds_behind": seconds_behind, "cluster": standby.cluster,
            "taking_over": standby.is_taking_over,
        });
        status.insert("standby".to_owned(), info);
    }
    if let (Some(fence), Some(status)) = (&overview.reply.fence, status.as_object_mut()) {
        status.insert("fence".to_owned(), json!({"site": fence.site, "term": fence.term}));
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_summary_reports_customers_blocked_by_a_shard_split() {
        let verdict = |blocks_customers| {
            let split = Some(wire::ShardSplitStatus { shard: 2, parent: 1, blocks_customers });
            let reply = wire::StatusReply { nodes: vec![wire::Node::default()], split, ..Default::default() };
            let groups = vec![wire::RaftGroupStatus { group: 1, leader: 1, ..Default::default() }];
            let status = ClusterStatus { reply, groups, ..ClusterStatus::default() };
            format_cluster_status(&status).lines().next().unwrap().to_owned()
        };
        assert!(verdict(false).ends_with("all is well"));
        assert!(verdict(true).contains("some customers of shard 1 cannot pay"));
    }

    #[test]
    fn status_summary_ignores_a_shard_that_is_being_created() {
        let summary = |blocks_customers, leaders: &[u64]| {
            let split = Some(wire::ShardSplitStatus { shard: 3, parent: 1, blocks_customers });
            let reply = wire::StatusReply { nodes: vec![wire::Node::default()], split, ..Default::default() };
            let groups = (1..)
                .zip(leaders)
                .map(|(group, leader)| wire::RaftGroupStatus { group, leader: *leader, ..Default::default() })
                .collect();
            payment_availability_summary(&ClusterStatus { reply, groups, ..ClusterStatus::default() })
        };
        assert_eq!(summary(false, &[1, 1, 0]), "customers can pay");
        assert_eq!(summary(true, &[1, 1, 0]), "some customers of shard 1 cannot pay");
        assert_eq!(
            summary(true, &[1, 0, 0]),
            "customers of shard 2 cannot pay; some customers of shard 1 cannot pay"
        );
        assert_eq!(summary(false, &[]), "the state of the shards is unknown");
    }
}
