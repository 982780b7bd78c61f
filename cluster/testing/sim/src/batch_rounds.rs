//! Every shard sends large batches to all others. Aggregators must replace most of their messages. When two nodes then fail
//! silently, batches between the healthy shards may wait for a lost aggregator at first, but must regain their normal latency.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use fen_cluster::config::CrossShardConfig;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const SHARD_COUNT: u32 = 10;
const BATCH_TRANSFERS: u64 = 256;
const BATCH_INTERVAL: Duration = Duration::from_millis(512);
/// The time in which a new cluster elects its leaders and goes idle.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// The number of batches from each shard before its leader waits for rounds and knows the other leaders.
const WARM_UP_BATCHES: u64 = 3;
const MEASURED_BATCHES: u64 = 4;
/// A batch needs a request and a response for each of nine shards without an aggregator, and about four messages with one.
const MESSAGES_SAVED_PER_BATCH_MIN: u64 = 10;
/// The number of batches from each shard within which its leader must notice the failures.
const DETECTION_BATCHES: u64 = 16;
/// The interval between periodic rounds, and the aggregator's wait for other sources.
const NORMAL_LATENCY_MAX: Duration = Duration::from_millis(656);
/// That latency and one aggregator timeout.
const DETECTION_LATENCY_MAX: Duration = Duration::from_secs(2);

/// Starts a cluster with one shard per node, and warms it up.
async fn start_busy_cluster(seed: u64, config: CrossShardConfig) -> Result<(PaymentCluster, Rng), String> {
    let size = (SHARD_COUNT.into(), SHARD_COUNT);
    let cluster = PaymentCluster::start_with_config(seed, size, DISABLED_BALANCER_CONFIG, config).await?;
    let mut rng = Rng::new(seed, "payers");
    sleep(SETTLING_TIME).await;
    send_batches(&cluster, &all_shards(), WARM_UP_BATCHES, &mut rng).await?;
    Ok((cluster, rng))
}

fn all_shards() -> Vec<u32> {
    (1..=SHARD_COUNT).collect()
}

/// Sends batches from each of these shards to the others, on a fixed schedule. Returns the highest latency.
async fn send_batches(
    cluster: &PaymentCluster,
    shards: &[u32],
    batch_count: u64,
    rng: &mut Rng,
) -> Result<Duration, String> {
    let accounts_by_shard: Vec<_> =
        shards.iter().map(|shard| cluster.accounts_by_shard[*shard as usize - 1].clone()).collect();
    let mut batches = JoinSet::new();
    for _batch in 0..batch_count {
        for (payer_shard_index, shard) in shards.iter().enumerate() {
            let mut payer = SingleShardPaymentClient {
                gateway: cluster.leader_gateway(*shard)?,
                accounts_by_shard: accounts_by_shard.clone(),
                payer_shard_index,
                rng: Rng::new(rng.next_u64(), "payer"),
            };
            batches.spawn(async move {
                let started = Instant::now();
                payer.submit_payment_batch(BATCH_TRANSFERS, 1_000_000).await.map(|()| started.elapsed())
            });
        }
        sleep(BATCH_INTERVAL).await;
    }
    batches
        .join_all()
        .await
        .into_iter()
        .try_fold(Duration::ZERO, |highest, latency| Ok(highest.max(latency?)))
}

async fn count_messages_per_batch(seed: u64, config: CrossShardConfig) -> Result<u64, String> {
    let (cluster, mut rng) = start_busy_cluster(seed, config).await?;
    cluster.sim_cluster.network.take_traffic();
    send_batches(&cluster, &all_shards(), MEASURED_BATCHES, &mut rng).await?;
    let messages: u64 =
        cluster.sim_cluster.network.take_traffic().values().map(|node| node.message_count).sum();
    Ok(messages / (MEASURED_BATCHES * u64::from(SHARD_COUNT)))
}

async fn compare_with_direct_requests(seed: u64) -> Result<(), String> {
    let config = CrossShardConfig::default();
    let aggregated = count_messages_per_batch(seed, config).await?;
    let direct =
        count_messages_per_batch(seed, CrossShardConfig { aggregator_shards_max: 0, ..config }).await?;
    println!("messages per batch, including heartbeats: {aggregated} with aggregators, {direct} without");
    if aggregated + MESSAGES_SAVED_PER_BATCH_MIN > direct {
        return Err("aggregators saved too few messages".to_owned());
    }
    Ok(())
}

/// Drops all traffic of two replicas of the last shard. Returns the shards that have no replica on these nodes.
fn isolate_quorum_of_last_shard(cluster: &PaymentCluster) -> Result<Vec<u32>, String> {
    let simulated = &cluster.sim_cluster;
    let (node, _) = simulated.hosts[0].running_node.as_ref().ok_or("the first node is not running")?;
    let directory = node.context().shard_router.directory();
    let last = directory.shards.last().ok_or("the cluster has no shard")?;
    let lost = &last.replica_nodes[..2];
    for node in lost {
        for other in directory.nodes.keys().filter(|other| *other != node) {
            simulated.network.block_routes(&[(*node, *other), (*other, *node)]);
        }
    }
    let healthy =
        directory.shards.iter().filter(|shard| shard.replica_nodes.iter().all(|node| !lost.contains(node)));
    Ok(healthy.map(|shard| shard.group).collect())
}

async fn pay_between_healthy_shards(seed: u64) -> Result<(), String> {
    let (cluster, mut rng) = start_busy_cluster(seed, CrossShardConfig::default()).await?;
    let healthy = isolate_quorum_of_last_shard(&cluster)?;
    let at_first = send_batches(&cluster, &healthy, DETECTION_BATCHES, &mut rng).await?;
    let later = send_batches(&cluster, &healthy, 2 * MEASURED_BATCHES, &mut rng).await?;
    println!("highest latency between shards {healthy:?}: {at_first:?} after the failure, then {later:?}");
    if at_first > DETECTION_LATENCY_MAX || later > NORMAL_LATENCY_MAX {
        return Err("lost nodes delayed batches between healthy shards for too long".to_owned());
    }
    Ok(())
}

/// Runs the scenarios and reports whether they passed.
pub fn run(seed: u64) -> ExitCode {
    let results =
        [run_scenario(compare_with_direct_requests(seed)), run_scenario(pay_between_healthy_shards(seed))];
    results.into_iter().find(|result| *result != ExitCode::SUCCESS).unwrap_or(ExitCode::SUCCESS)
}
