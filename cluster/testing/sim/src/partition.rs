//! The link between two nodes is cut, while every group keeps its leader and its quorum. Payments through either node must
//! complete, including those between the shards that they lead. Health checks must report the link until it is repaired. The
//! balancer must replace only those replicas of a running node that are cut off from their leader.

use crate::payments::{PaymentCluster, pay, run_scenario};
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_book::AccountId;
use fen_book::home::id_at_home;
use fen_cluster::config::BalancerConfig;
use fen_cluster::gateway::Gateway;
use fen_cluster::node::router::ShardRouter;
use fen_raft::GroupId;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::Request;

/// The time in which a new cluster elects its leaders, and in which nodes notice that a link is back.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// The longest latency of a payment. It includes the detection of the cut between nodes that rarely probe each other.
const PAYMENT_LATENCY_MAX: Duration = Duration::from_secs(12);
const NODE_LOST_AFTER_SECONDS: u64 = 10;

/// Returns the router and the gateway of a node.
fn node_of(cluster: &PaymentCluster, id: u64) -> Result<(ShardRouter, Gateway), String> {
    let host = cluster.sim_cluster.hosts.iter().find(|host| host.node_id == id);
    let (node, _) = host.and_then(|host| host.running_node.as_ref()).ok_or("a node is not running")?;
    Ok((node.context().shard_router.clone(), node.gateway().clone()))
}

fn leader_of(cluster: &PaymentCluster, group: GroupId) -> Result<u64, String> {
    let leads = |id: &u64| {
        node_of(cluster, *id).is_ok_and(|(router, _)| {
            if group == GroupId::DIRECTORY {
                router.directory_group().is_some_and(|replica| replica.status().is_leader)
            } else {
                router.proposer(group).is_some_and(|replica| replica.group().status().is_leader)
            }
        })
    };
    let mut ids = cluster.sim_cluster.hosts.iter().map(|host| host.node_id);
    ids.find(leads).ok_or_else(|| format!("{group} has no leader"))
}

async fn pay_promptly(gateway: &Gateway, id: u128, accounts: [AccountId; 2]) -> Result<(), String> {
    let paid = timeout(PAYMENT_LATENCY_MAX, pay(gateway, id_at_home(id << 12, accounts[0]), &accounts)).await;
    paid.map_err(|_| format!("payment {id} did not complete while the link was cut"))?
}

/// Returns whether a node's health check reports a problem with a group.
async fn reports_problem(gateway: &Gateway, group: GroupId) -> Result<bool, String> {
    let reply = Cluster::health(gateway, Request::new(wire::HealthRequest {})).await;
    let groups = reply.map_err(|status| status.to_string())?.into_inner().groups;
    Ok(groups.iter().any(|health| health.group == group.0 && !health.fault.is_empty()))
}

/// Cuts the link between the leaders of two shards, which follow each other's shard or have no replica of it.
async fn cut_link_between_leaders(seed: u64, shares_nodes: bool) -> Result<(), String> {
    let (nodes, shards) = if shares_nodes { (3, 3) } else { (6, 6) };
    let cluster = PaymentCluster::start(seed, (nodes, shards), DISABLED_BALANCER_CONFIG).await?;
    sleep(SETTLING_TIME).await;
    let near = leader_of(&cluster, GroupId(1))?;
    let (router, gateway) = node_of(&cluster, near)?;
    let is_suitable = |group: &GroupId| {
        router.proposer(*group).is_some() == shares_nodes
            && leader_of(&cluster, *group).is_ok_and(|leader| leader != near)
    };
    let far_shard = (2..=shards).map(GroupId).find(is_suitable).ok_or("no suitable shard")?;
    let far = leader_of(&cluster, far_shard)?;
    let (own, other) = (&cluster.accounts_by_shard[0], &cluster.accounts_by_shard[far_shard.0 as usize - 1]);
    let routes = [(near, far), (far, near)];
    cluster.sim_cluster.network.block_routes(&routes);
    pay_promptly(&gateway, 1, [own[0], other[0]]).await?;
    pay_promptly(&gateway, 2, [other[0], own[0]]).await?;
    pay_promptly(&gateway, 3, [other[0], other[1]]).await?;
    if leader_of(&cluster, far_shard)? == far && !reports_problem(&gateway, far_shard).await? {
        return Err("the health check does not report the link".to_owned());
    }
    cluster.sim_cluster.network.unblock_routes(&routes);
    sleep(SETTLING_TIME).await;
    if reports_problem(&gateway, far_shard).await? {
        return Err("the health check still reports the repaired link".to_owned());
    }
    Ok(())
}

/// Cuts the link between the directory's leader and one of its followers, in a cluster where each shard has a spare node.
async fn cut_link_to_directory_leader(seed: u64) -> Result<(), String> {
    let balancer =
        BalancerConfig { node_lost_after_seconds: NODE_LOST_AFTER_SECONDS, ..DISABLED_BALANCER_CONFIG };
    let cluster = PaymentCluster::start(seed, (4, 4), balancer).await?;
    sleep(SETTLING_TIME).await;
    let leader = leader_of(&cluster, GroupId::DIRECTORY)?;
    let (router, gateway) = node_of(&cluster, leader)?;
    let before = router.directory();
    let is_led_locally = |group: u32| leader_of(&cluster, GroupId(group)).is_ok_and(|node| node == leader);
    let local_shards: Vec<u32> =
        before.shards.iter().map(|shard| shard.group).filter(|group| is_led_locally(*group)).collect();
    let shard =
        before.shards.iter().find(|shard| local_shards.contains(&shard.group)).unwrap_or(&before.shards[0]);
    let cut_off =
        *shard.desired_voters.iter().find(|node| **node != leader).ok_or("the shard has one replica")?;
    cluster.sim_cluster.network.block_routes(&[(leader, cut_off), (cut_off, leader)]);
    for (id, accounts) in (1..).zip(&cluster.accounts_by_shard) {
        pay_promptly(&gateway, id, [accounts[0], accounts[1]]).await?;
    }
    sleep(Duration::from_secs(4 * NODE_LOST_AFTER_SECONDS)).await;
    for (old, new) in before.shards.iter().zip(&router.directory().shards) {
        let must_keep = old.desired_voters.contains(&cut_off) && !local_shards.contains(&old.group);
        if new.desired_voters.contains(&cut_off) != must_keep {
            return Err(format!(
                "shard {}: voters {:?} after node {cut_off} was cut off from node {leader}",
                new.group, new.desired_voters
            ));
        }
    }
    let plan = Cluster::get_rebalance_plan(&gateway, Request::new(wire::RebalancePlanRequest {})).await;
    let nodes = plan.map_err(|status| status.to_string())?.into_inner().nodes;
    if !nodes.iter().any(|node| node.node == cut_off && node.state == "unfit") {
        return Err(format!("the plan does not show the relayed node {cut_off} as unfit: {nodes:?}"));
    }
    let (_, gateway) = node_of(&cluster, cut_off)?;
    if reports_problem(&gateway, GroupId::DIRECTORY).await? {
        return Err("the node cannot send requests to the cluster directory".to_owned());
    }
    check_product_lookup(&node_of(&cluster, leader)?.1, &gateway).await
}

/// Registers a product through one node. A node that has missed it must not report it as unknown.
async fn check_product_lookup(current: &Gateway, cut_off: &Gateway) -> Result<(), String> {
    let execute = async |gateway, json: &str| {
        let reply =
            Ledger::execute(gateway, Request::new(wire::JsonCommandRequest { json: json.to_owned() })).await;
        reply.map(|reply| reply.into_inner().json).map_err(|status| status.to_string())
    };
    let product = r#"{"op":"put_product","id":"7","ledger":156,"annual_rate":"5","periods":5,"period":{"unit":"month","every":1},
        "amortisation":"equal_principal","day_count":"act/365","rounding":{"mode":"half_even","to":"1"}}"#;
    let lookup = r#"{"op":"lookup_products","ids":["7"]}"#;
    execute(current, product).await?;
    let expected = execute(current, lookup).await?;
    if !expected.contains("equal_principal") {
        return Err(format!("the product was not registered: {expected}"));
    }
    match execute(cut_off, lookup).await {
        Ok(found) if found != expected => Err(format!("a product lookup was stale: {found}")),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Runs the scenarios and reports whether they passed.
pub fn run(seed: u64) -> ExitCode {
    let results = [
        run_scenario(cut_link_between_leaders(seed, true)),
        run_scenario(cut_link_between_leaders(seed, false)),
        run_scenario(cut_link_to_directory_leader(seed)),
    ];
    results.into_iter().find(|result| *result != ExitCode::SUCCESS).unwrap_or(ExitCode::SUCCESS)
}
