//! Counts the messages and bytes that a transfer costs, in clusters too large to run on one machine.
//!
//! Every shard's leader receives batches at the same fixed rate. The traffic of an idle period of equal length is
//! subtracted. Client connections are not simulated, so only the traffic between nodes counts.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::DISABLED_BALANCER_CONFIG;
use crate::traffic::PeerTraffic;
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The load on each shard: 1,000 transfers a second.
const BATCH_TRANSFERS: u32 = 100;
const BATCH_INTERVAL: Duration = Duration::from_millis(100);
/// The length of each measurement, in batches.
const BATCHES_PER_MEASUREMENT: u32 = 10;
/// The cluster is idle once its directory has not changed for this long.
const SETTLING_TIME: Duration = Duration::from_secs(3);
const SETTLING_ROUNDS_MAX: u32 = 100;
/// The workloads, with their share of cross-shard transfers in parts per million.
const WORKLOADS: [(&str, u64); 3] = [("local", 0), ("10 % cross-shard", 100_000), ("cross-shard", 1_000_000)];

/// Returns the messages and the bytes of all nodes.
#[allow(clippy::cast_precision_loss, reason = "the counts are far below 2^52")]
fn total_messages_and_bytes(sent: &BTreeMap<u64, PeerTraffic>) -> [f64; 2] {
    let total = |part: fn(&PeerTraffic) -> u64| sent.values().map(part).sum::<u64>() as f64;
    [total(|node| node.message_count), total(|node| node.bytes)]
}

/// Sends the load to every shard. Returns the time until the last response, or the nominal time if that is longer.
async fn send_load(
    cluster: &PaymentCluster,
    rng: &mut Rng,
    cross_shard_ppm: u64,
) -> Result<Duration, String> {
    let (started, mut clients) = (Instant::now(), JoinSet::new());
    for (shard, payer_shard_index) in (1..).zip(0..cluster.accounts_by_shard.len()) {
        let (gateway, accounts_by_shard) =
            (cluster.leader_gateway(shard)?, cluster.accounts_by_shard.clone());
        let first = started + BATCH_INTERVAL / 100 * u32::try_from(rng.below(100)).unwrap_or(0);
        let mut payer = SingleShardPaymentClient {
            gateway,
            accounts_by_shard,
            payer_shard_index,
            rng: Rng::new(rng.next_u64(), "payer"),
        };
        clients.spawn(async move {
            for batch in 0..BATCHES_PER_MEASUREMENT {
                tokio::time::sleep_until(first + BATCH_INTERVAL * batch).await;
                payer.submit_payment_batch(BATCH_TRANSFERS.into(), cross_shard_ppm).await?;
            }
            Ok::<(), String>(())
        });
    }
    clients.join_all().await.into_iter().collect::<Result<(), String>>()?;
    tokio::time::sleep_until(started + BATCH_INTERVAL * BATCHES_PER_MEASUREMENT).await;
    Ok(started.elapsed())
}

/// Waits until a new cluster has recorded its nodes and chosen the directory's voters, which takes longer the more
/// nodes it has.
async fn wait_until_idle(cluster: &PaymentCluster) -> Result<(), String> {
    let first_node = cluster.sim_cluster.hosts[0].running_node.as_ref();
    let group = first_node.and_then(|(node, _)| node.context().shard_router.directory_group());
    let group = group.ok_or("the first node is not running")?;
    for _round in 0..SETTLING_ROUNDS_MAX {
        let before = group.status().last_applied;
        tokio::time::sleep(SETTLING_TIME).await;
        let status = group.status();
        if status.last_applied == before {
            return Ok(());
        }
        let index = status.last_applied.map_or(0, |position| position.index);
        eprintln!("starting: the cluster directory is at entry {index} of term {}", status.term);
    }
    Err("the cluster directory keeps changing".to_owned())
}

async fn measure_peer_traffic(seed: u64, nodes: u64, shards: u32) -> Result<(), String> {
    let cluster = PaymentCluster::start(seed, (nodes, shards), DISABLED_BALANCER_CONFIG).await?;
    let (network, mut rng) = (&cluster.sim_cluster.network, Rng::new(seed, "load"));
    wait_until_idle(&cluster).await?;
    network.take_traffic();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let idle = total_messages_and_bytes(&network.take_traffic());
    println!(
        "{nodes} nodes, {shards} shards; each shard receives {BATCH_TRANSFERS} transfers every {BATCH_INTERVAL:?}"
    );
    println!("idle, all nodes: {:.0} messages and {:.0} bytes a second", idle[0], idle[1]);
    println!("{:<18} {:>17} {:>14}", "workload", "messages/transfer", "bytes/transfer");
    let transfers = f64::from(shards) * f64::from(BATCHES_PER_MEASUREMENT * BATCH_TRANSFERS);
    for (name, cross_shard_ppm) in WORKLOADS {
        let elapsed = send_load(&cluster, &mut rng, cross_shard_ppm).await?;
        let sent = total_messages_and_bytes(&network.take_traffic());
        let [messages, bytes] =
            [0, 1].map(|index| (sent[index] - idle[index] * elapsed.as_secs_f64()) / transfers);
        println!("{name:<18} {messages:>17.3} {bytes:>14.0}");
    }
    Ok(())
}

/// Prints the traffic per transfer of a cluster with this many nodes and shards.
pub fn run(seed: u64, nodes: u64, shards: u32) -> ExitCode {
    run_scenario(measure_peer_traffic(seed, nodes, shards))
}
