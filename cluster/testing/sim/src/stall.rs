//! A shard's leader stalls for several seconds but stays the leader. Other nodes must wait for its response, because
//! sending a command again would add to the load of a leader that is already behind.
//!
//! In a second scenario, all disks stall for longer than the election timeout. No election must follow, because no
//! other leader would be faster. In a third, only the leader's disk hangs. It must transfer its leadership, and its node
//! must keep forwarding payments and report the disk until it recovers. Two more check that the balancer replaces the
//! replica of such a node, and returns no leadership to a node whose disk was briefly slow.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use fen_api::findings::FINDINGS_METADATA_KEY;
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::Node;
use fen_cluster::config::BalancerConfig;
use fen_raft::GroupId;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;

const NODE_COUNT: u64 = 6;
const SHARD_COUNT: u32 = 6;
const STALLED_SHARD: u32 = 1;
/// Longer than the timeouts of single requests between nodes, and shorter than that of a client's call.
const STALL: Duration = Duration::from_secs(7);
/// The length of each measurement, so that all include the same idle traffic.
const MEASUREMENT_TIME: Duration = Duration::from_secs(10);
/// Enough that one copy of a batch outweighs the idle traffic.
const BATCH_TRANSFERS: u64 = 2_000;
/// The most bytes that a stall may add, which is half of one copy of the batch.
const EXTRA_BYTES_MAX: u64 = BATCH_TRANSFERS * 64;
/// Longer than a failover takes.
const DISK_STALL: Duration = Duration::from_millis(800);
/// Longer than a client retries.
const DISK_HANG: Duration = Duration::from_mins(1);
/// Long enough that a leader steps down, and too short to be reported as a stall.
const SLOW_WRITE: Duration = Duration::from_secs(3);
const NODE_LOST_AFTER_SECONDS: u64 = 20;

fn leads(node: &Node, shard: u32) -> bool {
    let replica = node.context().shard_router.proposer(GroupId(shard));
    replica.is_some_and(|replica| replica.group().status().is_leader)
}

/// Posts one batch, and returns its latency and the bytes that nodes sent to each other.
async fn measure_batch(
    cluster: &PaymentCluster,
    payer: &mut SingleShardPaymentClient,
    cross_shard_ppm: u64,
) -> Result<(Duration, u64), String> {
    let (network, started) = (&cluster.sim_cluster.network, Instant::now());
    network.take_traffic();
    payer.submit_payment_batch(BATCH_TRANSFERS, cross_shard_ppm).await?;
    let latency = started.elapsed();
    tokio::time::sleep_until(started + MEASUREMENT_TIME).await;
    Ok((latency, network.take_traffic().values().map(|node| node.bytes).sum()))
}

/// Sends a batch to the stalled shard from a node without a replica of it: as a forwarded command, or as the step of
/// cross-shard transfers.
async fn compare_with_and_without_stall(seed: u64, is_cross_shard: bool) -> Result<(), String> {
    let cluster = PaymentCluster::start(seed, (NODE_COUNT, SHARD_COUNT), DISABLED_BALANCER_CONFIG).await?;
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let is_led_from_outside = |shard: &u32| {
        let mut nodes = cluster.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
        nodes.any(|(node, _)| {
            leads(node, *shard) && node.context().shard_router.proposer(GroupId(STALLED_SHARD)).is_none()
        })
    };
    let other_shard = (1..=SHARD_COUNT).find(is_led_from_outside).ok_or("no suitable leader")?;
    let accounts_of = |shard: u32| cluster.accounts_by_shard[shard as usize - 1].clone();
    let mut payer = SingleShardPaymentClient {
        gateway: cluster.leader_gateway(other_shard)?,
        accounts_by_shard: vec![accounts_of(STALLED_SHARD), accounts_of(other_shard)],
        payer_shard_index: usize::from(is_cross_shard),
        rng: Rng::new(seed, "payer"),
    };
    let cross_shard_ppm = if is_cross_shard { 1_000_000 } else { 0 };
    for host in &cluster.sim_cluster.hosts {
        if host.running_node.as_ref().is_some_and(|(node, _)| leads(node, STALLED_SHARD)) {
            host.job_latency.stall_state_machines(STALL);
        }
    }
    let (latency, stalled_bytes) = measure_batch(&cluster, &mut payer, cross_shard_ppm).await?;
    let (_, normal_bytes) = measure_batch(&cluster, &mut payer, cross_shard_ppm).await?;
    println!(
        "cross-shard: {is_cross_shard}; {stalled_bytes} bytes in {latency:?}, normally {normal_bytes} bytes"
    );
    if latency + Duration::from_secs(1) < STALL {
        return Err("the batch did not wait for the stalled shard".to_owned());
    }
    if stalled_bytes > normal_bytes + EXTRA_BYTES_MAX {
        return Err("the batch was sent to the stalled leader more than once".to_owned());
    }
    Ok(())
}

/// Returns the sum of the terms of a shard's replicas, which grows with every election.
fn term_sum(cluster: &PaymentCluster) -> u64 {
    let nodes = cluster.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
    let replicas = nodes.filter_map(|(node, _)| node.context().shard_router.proposer(GroupId(STALLED_SHARD)));
    replicas.map(|replica| replica.group().status().term).sum()
}

async fn pay_on_slow_disks(seed: u64) -> Result<(), String> {
    let cluster = PaymentCluster::start(seed, (3, 1), DISABLED_BALANCER_CONFIG).await?;
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let mut payer = SingleShardPaymentClient {
        gateway: cluster.leader_gateway(STALLED_SHARD)?,
        accounts_by_shard: cluster.accounts_by_shard.clone(),
        payer_shard_index: 0,
        rng: Rng::new(seed, "payer"),
    };
    payer.submit_payment_batch(1, 0).await?;
    for host in &cluster.sim_cluster.hosts {
        host.job_latency.stall_log_writer(DISK_STALL);
    }
    let (terms_before, started) = (term_sum(&cluster), Instant::now());
    payer.submit_payment_batch(1, 0).await?;
    let latency = started.elapsed();
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let new_terms = term_sum(&cluster) - terms_before;
    println!("stalled disks: a payment took {latency:?}; {new_terms} new terms on all replicas");
    if latency < DISK_STALL {
        return Err("the payment did not wait for the disks".to_owned());
    }
    if new_terms > 0 { Err("slow disks caused an election".to_owned()) } else { Ok(()) }
}

/// Checks that the nodes' health replies list exactly these findings, in their metadata encoding.
async fn check_findings(cluster: &PaymentCluster, expected: &[String]) -> Result<(), String> {
    let mut findings = Vec::new();
    for (node, _) in cluster.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref()) {
        let response = Cluster::health(node.gateway(), Request::new(wire::HealthRequest {})).await;
        let response = response.map_err(|status| status.to_string())?;
        let items = response.metadata().get(FINDINGS_METADATA_KEY);
        findings.extend(items.and_then(|items| items.to_str().ok()).map(str::to_owned));
    }
    if findings == expected {
        Ok(())
    } else {
        Err(format!("the findings are {findings:?}, not {expected:?}"))
    }
}

async fn pay_through_node_with_hung_disk(seed: u64) -> Result<(), String> {
    let cluster = PaymentCluster::start(seed, (3, 1), DISABLED_BALANCER_CONFIG).await?;
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let mut payer = SingleShardPaymentClient {
        gateway: cluster.leader_gateway(STALLED_SHARD)?,
        accounts_by_shard: cluster.accounts_by_shard.clone(),
        payer_shard_index: 0,
        rng: Rng::new(seed, "payer"),
    };
    let leaders = || {
        let hosts = cluster.sim_cluster.hosts.iter();
        hosts.filter(|host| host.running_node.as_ref().is_some_and(|(node, _)| leads(node, STALLED_SHARD)))
    };
    let hung = leaders().next().ok_or("the shard has no leader")?;
    hung.job_latency.stall_log_writer(DISK_HANG);
    let started = Instant::now();
    while started.elapsed() < MEASUREMENT_TIME {
        payer.submit_payment_batch(1, 0).await?;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    if started.elapsed() >= DISK_HANG {
        return Err("a payment waited for the hung disk".to_owned());
    }
    let leader_ids: Vec<_> = leaders().map(|host| host.node_id).collect();
    println!("hung disk on node {}: the leaders are {leader_ids:?}", hung.node_id);
    if leader_ids.len() != 1 || leader_ids.contains(&hung.node_id) {
        return Err("the node with the hung disk has not transferred its leadership".to_owned());
    }
    check_findings(&cluster, &[format!("disk_stalled;node={}", hung.node_id)]).await?;
    tokio::time::sleep_until(started + DISK_HANG + MEASUREMENT_TIME).await;
    check_findings(&cluster, &[]).await
}

/// Stalls the disk of the shard's leader, and pays through another node for [`MEASUREMENT_TIME`]. Returns the id of that leader.
async fn pay_while_leader_disk_stalls(
    cluster: &PaymentCluster,
    seed: u64,
    stall: Duration,
) -> Result<u64, String> {
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let hosts = &cluster.sim_cluster.hosts;
    let leader = hosts
        .iter()
        .find(|host| host.running_node.as_ref().is_some_and(|(node, _)| leads(node, STALLED_SHARD)))
        .ok_or("the shard has no leader")?;
    let mut others = hosts.iter().filter(|host| host.node_id != leader.node_id);
    let (other, _) = others.find_map(|host| host.running_node.as_ref()).ok_or("no other node is running")?;
    let mut payer = SingleShardPaymentClient {
        gateway: other.gateway().clone(),
        accounts_by_shard: cluster.accounts_by_shard.clone(),
        payer_shard_index: 0,
        rng: Rng::new(seed, "payer"),
    };
    leader.job_latency.stall_log_writer(stall);
    let started = Instant::now();
    while started.elapsed() < MEASUREMENT_TIME {
        payer.submit_payment_batch(1, 0).await?;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(leader.node_id)
}

/// Returns the voters of the stalled shard, according to its leader on a node other than `excluded`.
fn voters_under_other_leader(cluster: &PaymentCluster, excluded: u64) -> Result<Vec<u64>, String> {
    let hosts = cluster.sim_cluster.hosts.iter().filter(|host| host.node_id != excluded);
    let nodes = hosts.filter_map(|host| host.running_node.as_ref());
    let replicas = nodes.filter_map(|(node, _)| node.context().shard_router.proposer(GroupId(STALLED_SHARD)));
    let status = replicas.map(|replica| replica.group().status()).find(|status| status.is_leader);
    Ok(status.ok_or("no other node leads the shard")?.voters.iter().map(|voter| voter.0).collect())
}

async fn replace_replica_on_hung_disk(seed: u64) -> Result<(), String> {
    let balancer =
        BalancerConfig { node_lost_after_seconds: NODE_LOST_AFTER_SECONDS, ..DISABLED_BALANCER_CONFIG };
    let cluster = PaymentCluster::start(seed, (4, 1), balancer).await?;
    let hung = pay_while_leader_disk_stalls(&cluster, seed, DISK_HANG).await?;
    if !voters_under_other_leader(&cluster, hung)?.contains(&hung) {
        return Err("the replica on the hung disk was replaced too early".to_owned());
    }
    tokio::time::sleep(Duration::from_secs(2 * NODE_LOST_AFTER_SECONDS)).await;
    let voters = voters_under_other_leader(&cluster, hung)?;
    if voters.len() != 3 || voters.contains(&hung) {
        return Err(format!("the voters are {voters:?}, although the disk of node {hung} hangs"));
    }
    let hosts = cluster.sim_cluster.hosts.iter().filter(|host| host.node_id == hung);
    let nodes = hosts.filter_map(|host| host.running_node.as_ref());
    let mut directories = nodes.filter_map(|(node, _)| node.context().shard_router.directory_group());
    if !directories.any(|directory| directory.time_since_slow_disk_transfer().is_some()) {
        return Err(format!("the leadership cooldown of node {hung} ended with its replica"));
    }
    Ok(())
}

async fn keep_leadership_off_slow_disk(seed: u64) -> Result<(), String> {
    let balancer = BalancerConfig { stability_wait_seconds: 1, ..DISABLED_BALANCER_CONFIG };
    let cluster = PaymentCluster::start(seed, (3, 3), balancer).await?;
    let slow = pay_while_leader_disk_stalls(&cluster, seed, SLOW_WRITE).await?;
    tokio::time::sleep(MEASUREMENT_TIME).await;
    let hosts = cluster.sim_cluster.hosts.iter().filter(|host| host.node_id == slow);
    let mut nodes = hosts.filter_map(|host| host.running_node.as_ref());
    if nodes.any(|(node, _)| (1..=3).any(|shard| leads(node, shard))) {
        return Err(format!("node {slow} leads a shard during its cooldown"));
    }
    Ok(())
}

/// Runs the scenarios and reports whether they passed.
pub fn run(seed: u64) -> ExitCode {
    let results = [
        run_scenario(compare_with_and_without_stall(seed, false)),
        run_scenario(compare_with_and_without_stall(seed, true)),
        run_scenario(pay_on_slow_disks(seed)),
        run_scenario(pay_through_node_with_hung_disk(seed)),
        run_scenario(replace_replica_on_hung_disk(seed)),
        run_scenario(keep_leadership_off_slow_disk(seed)),
    ];
    results.into_iter().find(|result| *result != ExitCode::SUCCESS).unwrap_or(ExitCode::SUCCESS)
}
