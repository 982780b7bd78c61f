//! A shard loses its quorum while a batch waits for it. Other nodes must not flood its remaining replica with copies of
//! the batch, because that node also hosts healthy shards. The batch must complete soon after the quorum is back.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use std::process::ExitCode;
use std::time::Duration;
use tokio::time::{sleep, timeout};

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

/// Two nodes whose loss stops a shard but not the cluster directory, and a shard that has no replica on them.
struct OutagePlan {
    stopped_nodes: Vec<u64>,
    lost_shard: u32,
    healthy_shard: u32,
}

fn plan_outage(cluster: &PaymentCluster) -> Option<OutagePlan> {
    let (node, _) = cluster.sim_cluster.hosts[0].running_node.as_ref()?;
    let directory = node.context().shard_router.directory();
    directory.shards.iter().find_map(|lost| {
        let candidates = lost.replica_nodes.iter().filter(|node| !directory.directory_voters.contains(node));
        let stopped_nodes: Vec<u64> = candidates.copied().take(2).collect();
        let mut shards = directory.shards.iter();
        let healthy =
            shards.find(|shard| shard.replica_nodes.iter().all(|node| !lost.replica_nodes.contains(node)))?;
        (stopped_nodes.len() == 2).then_some(OutagePlan {
            stopped_nodes,
            lost_shard: lost.group,
            healthy_shard: healthy.group,
        })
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
    let is_stopped = |index: &usize| plan.stopped_nodes.contains(&simulated.hosts[*index].node_id);
    let stopped_hosts: Vec<usize> = (0..simulated.hosts.len()).filter(is_stopped).collect();
    for index in &stopped_hosts {
        simulated.stop(*index, false).await;
    }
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

/// Runs the scenario and reports whether it passed.
pub fn run(seed: u64) -> ExitCode {
    let forwarded = run_scenario(measure_outage(seed, false));
    let cross_shard = run_scenario(measure_outage(seed, true));
    if forwarded == ExitCode::SUCCESS { cross_shard } else { forwarded }
}
