//! How the cluster stands, for people and for machines: what is wrong first.
//!
//! Every node is asked, and each group is told as its leader sees it. Nodes that do not answer are named; the rest is told all
//! the same.

use crate::exit::Failure;
use crate::print::{count, plural};
use crate::reach::{Reach, failure};
use fen_api::standing::{Standing, StatusAnswer};
use fen_api::troubles::name;
use fen_api::{ClientFault, wire};
use futures_util::future::join_all;
use serde_json::json;
use std::fmt::Write as _;
use std::time::Duration;

/// Longer than a node tells again what it has found.
const A_MOMENT: Duration = Duration::from_millis(1_200);

/// A node may only just have lost a leader: where it found something that does not commit, it counts what it finds a moment later.
async fn look_again(reach: &Reach, nodes: &[wire::Node], healths: &mut [wire::HealthReply]) {
    let is_whole = |health: &wire::HealthReply| health.groups.iter().all(|group| group.fault.is_empty());
    if healths.iter().all(is_whole) {
        return;
    }
    tokio::time::sleep(A_MOMENT).await;
    let looking = healths.iter_mut().filter(|health| !is_whole(health)).map(|health| async move {
        let node = nodes.iter().find(|node| node.id == health.node)?;
        *health = reach.hasty_client(&node.client_address).ok()?.health().await.ok()?;
        Some(())
    });
    let _looked = join_all(looking).await;
}

/// That a node does not say how it is, is trouble as well. One of an earlier release does not know the question.
fn health_of(node: u64, told: Result<wire::HealthReply, ClientFault>) -> Option<wire::HealthReply> {
    match told {
        Ok(health) => Some(health),
        Err(ClientFault::Refused(_)) => None,
        Err(fault) => Some(wire::HealthReply {
            node,
            refusals: vec![format!("it does not say whether it is well: {fault}")],
            ..wire::HealthReply::default()
        }),
    }
}

/// Asks one node, and then all others that it names.
pub(super) async fn ask(reach: &Reach) -> Result<Standing, Failure> {
    let mut client = reach.client()?;
    let mut reply = client.status().await.map_err(failure)?;
    if reply.nodes.is_empty() {
        // One that has lost its disk knows no others. They know the cluster, and may refuse it.
        let others =
            join_all(reach.each().map(|other| async move { Some((other.status().await.ok()?, other)) }));
        let known = others.await.into_iter().flatten().find(|(told, _)| !told.nodes.is_empty());
        let Some((told, other)) = known else {
            let healths = health_of(reply.node, client.health().await).into_iter().collect();
            return Ok(Standing { reply, healths, ..Standing::default() });
        };
        (client, reply) = (other, told);
    }
    let asking = reply.nodes.iter().map(|node| async move {
        let told = async {
            let client = reach.hasty_client(&node.client_address)?;
            let (status, health) = tokio::join!(client.status(), client.health());
            Ok((status?, health_of(node.id, health)))
        };
        (node.id, told.await.map_err(|fault: ClientFault| fault.to_string()))
    });
    let told: Vec<(u64, Result<StatusAnswer, String>)> = join_all(asking).await;
    let mut standing = Standing::of(reply, told);
    look_again(reach, &standing.reply.nodes, &mut standing.healths).await;
    // Before the founding, and while the directory cannot commit, there is no plan to be had: who asks has no time to wait for one.
    let is_founded = standing.reply.groups.iter().any(|group| group.group > 0);
    let directory = standing.groups.iter().find(|group| group.group == 0);
    if is_founded && directory.is_none_or(|directory| standing.commits(directory)) {
        standing.plan = client.plan().await.unwrap_or_default();
    }
    standing.releases = client.releases().await.unwrap_or_default();
    Ok(standing)
}

/// What somebody who was woken wants to know first.
fn payments(standing: &Standing) -> String {
    if standing.reply.nodes.is_empty() {
        return "it takes no part".to_owned();
    }
    if standing.reply.standby.is_some() {
        return "a standby".to_owned();
    }
    if standing.reply.fence.is_some() {
        return "it serves nobody any more".to_owned();
    }
    let shards = standing.groups.iter().filter(|group| group.group > 0);
    let (paying, stopped): (Vec<_>, Vec<_>) = shards.partition(|group| standing.commits(group));
    let names: Vec<String> = stopped.iter().map(|group| name(group.group)).collect();
    let split = standing.reply.split.as_ref().filter(|split| split.blocks_customers);
    match (&paying[..], &stopped[..]) {
        (_, []) => split.map_or_else(
            || "customers can pay".to_owned(),
            |split| format!("some customers of {} cannot pay", name(split.parent)),
        ),
        ([], _) => "CUSTOMERS CANNOT PAY".to_owned(),
        _ => format!("customers of {} cannot pay", names.join(", ")),
    }
}

/// For people.
pub(super) fn text(standing: &Standing) -> String {
    let mut text = format!("cluster {}, seen from node {}", standing.reply.cluster_id, standing.reply.node);
    let troubles = standing.troubles();
    if standing.reply.nodes.is_empty() && troubles.is_empty() {
        text.push_str(
            ": this node knows of no cluster\n  \
             if it was a member, its folder is lost or not mounted: start its peers and ask them, and found nothing\n  \
             if the cluster has never run, it is not founded yet: fen cluster init\n",
        );
        return text;
    }
    let mut line = |words: std::fmt::Arguments<'_>| {
        writeln!(text, "{words}").expect("writing to a string cannot fail");
    };
    match troubles.len() {
        0 => line(format_args!(": all is well")),
        some => line(format_args!(
            ": {}; {some} {} to look at",
            payments(standing),
            plural(some as u64, "thing", "things")
        )),
    }
    for trouble in &troubles {
        line(format_args!("  ! {}", trouble.what));
        line(format_args!("    help: {}", trouble.help));
    }
    if let Some(standby) = &standing.reply.standby {
        let seconds = standby.behind_ms.div_ceil(1_000);
        line(format_args!(
            "  site {} is a standby, {} s behind cluster {}",
            standby.site,
            count(seconds),
            standby.cluster
        ));
    }
    for step in &standing.plan {
        line(format_args!("  under way: {step}"));
    }
    if let Some(versions) = standing.versions() {
        line(format_args!("  {versions}"));
    }
    match standing.reply.access.as_str() {
        "open" => {
            line(format_args!(
                "  access is open: everybody who is let in may do everything (docs/access.md)"
            ));
        }
        "watched" => line(format_args!(
            "  access is watched: what is not granted is logged, and done; fen access close puts grants in force"
        )),
        // Closed, as it should be; or a release that does not tell.
        _other => {}
    }
    for node in &standing.reply.nodes {
        let release = standing.releases.iter().find(|told| told.node == node.id && told.fault.is_empty());
        let release = release.map_or(String::new(), |told| format!(", release {}", told.release));
        let (peers, clients) = (&node.peer_address, &node.client_address);
        line(format_args!("  node {}: peers {peers}, clients {clients}{release}", node.id));
    }
    for group in &standing.groups {
        let leader = match group.leader {
            0 => "nobody leads".to_owned(),
            node => format!("node {node} leads"),
        };
        let slots = if group.group == 0 { String::new() } else { format!(", {} of 4096 slots", group.slots) };
        let behind = group.lags.iter().filter(|lag| lag.entries > 0);
        let behind: Vec<String> =
            behind.map(|lag| format!("; node {} lacks {}", lag.node, count(lag.entries))).collect();
        let behind = behind.concat();
        line(format_args!(
            "  {}: {leader}, term {}, entry {} applied, voters {:?}{slots}{behind}",
            name(group.group),
            group.term,
            group.applied_index,
            group.voters
        ));
    }
    text
}

/// For machines.
pub(super) fn json(standing: &Standing) -> String {
    let nodes = standing.reply.nodes.iter().map(|node| {
        let told = standing.releases.iter().find(|told| told.node == node.id);
        let fault = standing.silent.iter().find(|(silent, _)| *silent == node.id).map(|(_, fault)| fault);
        let health = standing.healths.iter().find(|health| health.node == node.id);
        json!({
            "node": node.id, "peer_address": node.peer_address, "client_address": node.client_address,
            "release": told.map(|told| &told.release), "knows": told.map(|told| told.behaviour), "fault": fault,
            "disk_free_bytes": health.map(|health| health.disk_free_bytes),
            "clock_ahead_ms": health.map(|health| health.clock_ahead_ms),
            "certificate_days": health.and_then(|health| health.certificate_days),
        })
    });
    let groups = standing.groups.iter().map(|group| {
        let lags = group.lags.iter().map(|lag| json!({"node": lag.node, "entries": lag.entries}));
        json!({
            "group": group.group, "leader": group.leader, "term": group.term, "last_index": group.last_index,
            "applied_index": group.applied_index, "voters": group.voters, "learners": group.learners,
            "lags": lags.collect::<Vec<_>>(), "wanted": group.wanted, "slots": group.slots,
        })
    });
    let mut status = json!({
        "cluster": standing.reply.cluster_id, "node": standing.reply.node, "behaviour": standing.reply.behaviour,
        "access": standing.reply.access,
        "troubles": standing.troubles().iter().map(|trouble| &trouble.what).collect::<Vec<_>>(),
        "help": standing.troubles().iter().map(|trouble| trouble.help).collect::<Vec<_>>(),
        "nodes": nodes.collect::<Vec<_>>(), "groups": groups.collect::<Vec<_>>(),
        "under_way": standing.plan,
    });
    if let (Some(standby), Some(status)) = (&standing.reply.standby, status.as_object_mut()) {
        let seconds_behind = standby.behind_ms.div_ceil(1_000);
        let told = json!({
            "site": standby.site, "seconds_behind": seconds_behind, "cluster": standby.cluster,
            "taking_over": standby.is_taking_over,
        });
        status.insert("standby".to_owned(), told);
    }
    if let (Some(fence), Some(status)) = (&standing.reply.fence, status.as_object_mut()) {
        status.insert("fence".to_owned(), json!({"site": fence.site, "term": fence.term}));
    }
    format!("{status}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_names_customers_that_a_split_blocks() {
        let verdict = |blocks_customers| {
            let split = Some(wire::SplitStatus { shard: 2, parent: 1, blocks_customers });
            let reply = wire::StatusReply { nodes: vec![wire::Node::default()], split, ..Default::default() };
            let groups = vec![wire::GroupStatus { group: 1, leader: 1, ..Default::default() }];
            text(&Standing { reply, groups, ..Standing::default() }).lines().next().unwrap().to_owned()
        };
        assert!(verdict(false).ends_with("all is well"));
        assert!(verdict(true).contains("some customers of shard 1 cannot pay"));
    }
}
