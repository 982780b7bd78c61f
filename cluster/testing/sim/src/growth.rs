//! Three nodes join a cluster of three under load. The balancer must spread replicas and leaders evenly, and no
//! batch of payments may take a second.

use crate::payments::{PaymentCluster, SingleShardPaymentClient, run_scenario};
use crate::rng::Rng;
use crate::sim_cluster::{SimCluster, node_peer_address};
use fen_api::wire;
use fen_api::wire::cluster_server::Cluster;
use fen_cluster::config::BalancerConfig;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Request;

const INITIAL_NODE_COUNT: u64 = 3;
const SHARD_COUNT: u32 = 6;
const BATCH_TRANSFERS: u64 = 8;
const BATCH_INTERVAL: Duration = Duration::from_millis(250);
const CROSS_SHARD_PPM: u64 = 200_000;
/// The longest that a batch may take.
const BATCH_LATENCY_MAX: Duration = Duration::from_secs(1);
/// The time within which the cluster must be balanced.
const REBALANCE_TIMEOUT: Duration = Duration::from_mins(2);

/// Returns whether each of six nodes has three replicas and leads one shard.
fn is_balanced(cluster: &SimCluster) -> bool {
    cluster.hosts.iter().filter_map(|host| host.running_node.as_ref()).all(|(node, _)| {
        let replicas = node.context().shard_router.proposers();
        replicas.len() == 3
            && replicas.iter().filter(|replica| replica.group().status().is_leader).count() == 1
    })
}

/// Pays until the flag is set, and returns the longest latency.
async fn send_payments_until_stopped(
    mut payer: SingleShardPaymentClient,
    is_done: Arc<AtomicBool>,
) -> Result<Duration, String> {
    let mut longest = Duration::ZERO;
    while !is_done.load(Ordering::Relaxed) {
        let started = Instant::now();
        payer.submit_payment_batch(BATCH_TRANSFERS, CROSS_SHARD_PPM).await?;
        longest = longest.max(started.elapsed());
        tokio::time::sleep_until(started + BATCH_INTERVAL).await;
    }
    Ok(longest)
}

async fn run_growth_scenario(seed: u64) -> Result<(), String> {
    let balancer = BalancerConfig { stability_wait_seconds: 1, ..BalancerConfig::default() };
    let mut cluster = PaymentCluster::start(seed, (INITIAL_NODE_COUNT, SHARD_COUNT), balancer).await?;
    let (mut rng, is_done, mut clients) =
        (Rng::new(seed, "load"), Arc::<AtomicBool>::default(), JoinSet::new());
    // The clients stay with their first node, which forwards their requests once it has lost the shard.
    for (shard, payer_shard_index) in (1..=SHARD_COUNT).zip(0..) {
        let (gateway, accounts_by_shard) =
            (cluster.leader_gateway(shard)?, cluster.accounts_by_shard.clone());
        let payer = SingleShardPaymentClient {
            gateway,
            accounts_by_shard,
            payer_shard_index,
            rng: Rng::new(rng.next_u64(), "payer"),
        };
        clients.spawn(send_payments_until_stopped(payer, is_done.clone()));
    }
    let (operator, simulated) = (cluster.leader_gateway(1)?, &mut cluster.sim_cluster);
    for _node in 0..INITIAL_NODE_COUNT {
        let index = simulated.add_host();
        simulated.start(index).await;
        let id = simulated.hosts[index].node_id;
        let node = wire::Node {
            id,
            peer_address: node_peer_address(id).to_string(),
            client_address: node_peer_address(id).to_string(),
        };
        operator.add_node(Request::new(node)).await.map_err(|status| format!("node {id}: {status}"))?;
    }
    let started = Instant::now();
    while !is_balanced(simulated) {
        if started.elapsed() > REBALANCE_TIMEOUT {
            return Err("the balancer did not spread replicas and leaders evenly".to_owned());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    is_done.store(true, Ordering::Relaxed);
    let latencies: Vec<Duration> = clients.join_all().await.into_iter().collect::<Result<_, _>>()?;
    let longest = latencies.into_iter().max().unwrap_or_default();
    println!("seed {seed}: balanced after {:?}; the slowest batch took {longest:?}", started.elapsed());
    if longest < BATCH_LATENCY_MAX { Ok(()) } else { Err("payments paused for a second or more".to_owned()) }
}

/// Runs the scenario and reports whether it passed.
pub fn run(seed: u64) -> ExitCode {
    run_scenario(run_growth_scenario(seed))
}
