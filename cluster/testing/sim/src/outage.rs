//! A shard loses its quorum while a batch waits for it. Other nodes must not flood its remaining replica with copies of
//! the batch, because that node also hosts healthy shards. The batch must complete soon after the quorum is back.
//! Payments within a healthy shard must not be delayed by many others that wait for the lost one. Once the shard has
//! responded again, reads that can do without it must include it.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, pay, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::{DISABLED_BALANCER_CONFIG, SimCluster};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_raft::GroupId;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Request;

/// With this many nodes the cluster directory has five voters, and survives the loss of any two.
const NODE_COUNT: u64 = 6;
const SHARD_COUNT: u32 = 6;
/// The time in which the remaining replicas notice the outage.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// The length of the measurement. It is the timeout of a client's call, so it includes one retry by the client.
const MEASUREMENT_TIME: Duration = Duration::from_secs(10);
/// The time within which the batch must complete after the nodes have started again.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(3);
const BATCH_TRANSFERS: u64 = 1_000;
/// The most traffic that the measurement allows, in copies of the batch. Attempts 5 ms apart would send over 500.
const BATCH_COPIES_MAX: u64 = 100;
/// More than the forwarded requests that a node starts at a time.
const WAITING_PAYMENTS: u64 = 1_500;
const HEALTHY_PAYMENT_LATENCY_MAX: Duration = Duration::from_millis(100);
/// Longer than a read waits for a shard that is down, and shorter than it waits for a healthy one.
const SLOW_READ_TIME: Duration = Duration::from_millis(100);

/// Two nodes whose loss stops a shard but not the cluster directory, and a shard that has no replica on them.
struct OutagePlan {
    stopped_nodes: Vec<u64>,
    lost_shard: u32,
    healthy_shard: u32,
}

impl OutagePlan {
    /// Stops the nodes, and returns the indexes of their hosts.
    async fn stop_nodes(&self, cluster: &mut SimCluster) -> Vec<usize> {
        let is_stopped = |index: &usize| self.stopped_nodes.contains(&cluster.hosts[*index].node_id);
        let hosts: Vec<usize> = (0..cluster.hosts.len()).filter(is_stopped).collect();
        for index in &hosts {
            cluster.stop(*index, false).await;
        }
        hosts
    }
}

fn plan_outage(cluster: &PaymentCluster) -> Option<OutagePlan> {
    let (node, _) = cluster.sim_cluster.hosts[0].running_node.as_ref()?;
    let directory = node.context().shard_router.directory();
    directory.shards.iter().find_map(|lost| {
        let stopped_nodes: Vec<u64> = lost.replica_nodes.iter().copied().take(2).collect();
        let mut shards = directory.shards.iter();
        let healthy =
            shards.find(|shard| shard.replica_nodes.iter().all(|node| !lost.replica_nodes.contains(node)))?;
        Some(OutagePlan { stopped_nodes, lost_shard: lost.group, healthy_shard: healthy.group })
    })
}

/// Sends a batch to the lost shard from a node without a replica of it: as a forwarded command, or as the step of
/// cross-shard transfers.
async fn measure_outage(seed: u64, is_cross_shard: bool) -> Result<(), String> {
    let mut cluster =
        PaymentCluster::start(seed, (NODE_COUNT, SHARD_COUNT), DISABLED_BALANCER_CONFIG).await?;
    sleep(SETTLING_TIME).await;
    let plan = plan_outage(&cluster).ok_or("no two shards are on different nodes")?;
    let accounts_of = |shard: u32| cluster.accounts_by_shard[shard as usize - 1].clone();
    let mut payer = SingleShardPaymentClient {
        gateway: cluster.leader_gateway(plan.healthy_shard)?,
        accounts_by_shard: vec![accounts_of(plan.lost_shard), accounts_of(plan.healthy_shard)],
        payer_shard_index: usize::from(is_cross_shard),
        rng: Rng::new(seed, "payer"),
    };
    let simulated = &mut cluster.sim_cluster;
    let stopped_hosts = plan.stop_nodes(simulated).await;
    let cross_shard_ppm = if is_cross_shard { 1_000_000 } else { 0 };
    let batch =
        tokio::spawn(async move { payer.submit_payment_batch(BATCH_TRANSFERS, cross_shard_ppm).await });
    sleep(SETTLING_TIME).await;
    simulated.network.take_traffic();
    sleep(MEASUREMENT_TIME).await;
    let bytes: u64 = simulated.network.take_traffic().values().map(|node| node.bytes).sum();
    let copies = bytes / (BATCH_TRANSFERS * size_of::<fen_book::Transfer>() as u64);
    println!(
        "cross-shard: {is_cross_shard}; {bytes} bytes in {MEASUREMENT_TIME:?}, or {copies} copies of the batch"
    );
    if batch.is_finished() {
        return Err("the batch did not wait for the lost shard".to_owned());
    }
    if copies > BATCH_COPIES_MAX {
        return Err("the batch was sent to the lost shard too often".to_owned());
    }
    for index in &stopped_hosts {
        simulated.start(*index).await;
    }
    let joined = timeout(RECOVERY_TIME_MAX, batch).await;
    joined.map_err(|_| "the batch did not complete after the outage")?.map_err(|error| error.to_string())?
}

/// Pays within the healthy shard while many of its payments wait for the lost one. All are forwarded by another node.
async fn pay_beside_waiting_payments(seed: u64) -> Result<(), String> {
    let mut cluster =
        PaymentCluster::start(seed, (NODE_COUNT, SHARD_COUNT), DISABLED_BALANCER_CONFIG).await?;
    sleep(SETTLING_TIME).await;
    let plan = plan_outage(&cluster).ok_or("no two shards are on different nodes")?;
    plan.stop_nodes(&mut cluster.sim_cluster).await;
    let mut nodes = cluster.sim_cluster.hosts.iter().filter_map(|host| host.running_node.as_ref());
    let follower = nodes.find(|(node, _)| {
        let replica = node.context().shard_router.proposer(GroupId(plan.healthy_shard));
        replica.is_some_and(|replica| !replica.group().status().is_leader)
    });
    let gateway = follower.ok_or("the healthy shard has no follower")?.0.gateway();
    let shards = [plan.healthy_shard, plan.lost_shard];
    let mut rng = Rng::new(seed, "payers");
    let mut new_payer = || SingleShardPaymentClient {
        gateway: gateway.clone(),
        accounts_by_shard: shards.map(|shard| cluster.accounts_by_shard[shard as usize - 1].clone()).into(),
        payer_shard_index: 0,
        rng: Rng::new(rng.next_u64(), "payer"),
    };
    let mut waiting = JoinSet::new();
    for _payment in 0..WAITING_PAYMENTS {
        let mut payer = new_payer();
        waiting.spawn(async move { payer.submit_payment_batch(1, 1_000_000).await });
        sleep(Duration::from_millis(1)).await;
    }
    let paid = timeout(HEALTHY_PAYMENT_LATENCY_MAX, new_payer().submit_payment_batch(1, 0)).await;
    if waiting.try_join_next().is_some() {
        return Err("a payment did not wait for the lost shard".to_owned());
    }
    paid.map_err(|_| "payments that wait for the lost shard delayed one within the healthy shard")?
}

/// Reads the requester of a payment on the lost shard, during the outage and right after it.
async fn read_after_recovery(seed: u64) -> Result<(), String> {
    let mut cluster =
        PaymentCluster::start(seed, (NODE_COUNT, SHARD_COUNT), DISABLED_BALANCER_CONFIG).await?;
    sleep(SETTLING_TIME).await;
    let plan = plan_outage(&cluster).ok_or("no two shards are on different nodes")?;
    let gateway = cluster.leader_gateway(plan.healthy_shard)?;
    let accounts = cluster.accounts_by_shard[plan.lost_shard as usize - 1].clone();
    let read_requester = async || {
        let request = Request::new(wire::AccessCommandRequest { json: r#"{"asked_by":["1"]}"#.to_owned() });
        let response = Cluster::access(&gateway, request).await;
        response.map(|reply| reply.into_inner().json).map_err(|status| status.to_string())
    };
    pay(&gateway, 1, &accounts).await?;
    let complete = read_requester().await?;
    let stopped_hosts = plan.stop_nodes(&mut cluster.sim_cluster).await;
    sleep(SETTLING_TIME).await;
    if read_requester().await? == complete {
        return Err("the read did not omit the lost shard".to_owned());
    }
    for index in &stopped_hosts {
        cluster.sim_cluster.start(*index).await;
    }
    // The stopped nodes may have held the quorum of other shards too, and the read covers them all.
    for (id, shard_accounts) in (2..).zip(&cluster.accounts_by_shard) {
        pay(&gateway, id, shard_accounts).await?;
    }
    for host in &cluster.sim_cluster.hosts {
        host.job_latency.stall_state_machines(SLOW_READ_TIME);
    }
    if read_requester().await? != complete {
        return Err("a read omitted a shard that had recovered".to_owned());
    }
    Ok(())
}

/// Runs the scenarios and reports whether they passed.
pub fn run(seed: u64) -> ExitCode {
    let results = [
        run_scenario(measure_outage(seed, false)),
        run_scenario(measure_outage(seed, true)),
        run_scenario(pay_beside_waiting_payments(seed)),
        run_scenario(read_after_recovery(seed)),
    ];
    results.into_iter().find(|result| *result != ExitCode::SUCCESS).unwrap_or(ExitCode::SUCCESS)
}
