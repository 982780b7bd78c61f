//! Tests large batches of cross-shard transfers that wait for a common round, on four shards.

use crate::test_cluster::{BANK, TestCluster, customer, pay, post_all, wait_until};
use fen_book::{CreateTransferStatus as Status, Transfer};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const SHARDS: u32 = 4;
const CUSTOMERS: u64 = 48;

/// Returns a payment from every customer to every other. Each shard's part has several hundred cross-shard transfers.
fn all_pairs_batch(number: u128) -> Vec<Transfer> {
    let pairs = (1..=CUSTOMERS).flat_map(|payer| (1..=CUSTOMERS).map(move |payee| (payer, payee)));
    let payment = |((payer, payee), id): ((u64, u64), u128)| {
        pay(id, customer(payer), customer(payee), u128::from(1 + (payer + 2 * payee) % 5))
    };
    pairs.filter(|(payer, payee)| payer != payee).zip(number * 10_000..).map(payment).collect()
}

/// Returns the numbers of delayed batches and of requests that an aggregator delivered. All nodes of this process share their metrics.
async fn delayed_and_aggregated_counts(node: SocketAddr) -> [u64; 2] {
    let (mut stream, mut page) = (TcpStream::connect(node).await.unwrap(), String::new());
    let request = format!("GET /metrics HTTP/1.1\r\nHost: {node}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_string(&mut page).await.unwrap();
    [
        "fen_cross_shard_delayed_batches_total ",
        r#"fen_cross_shard_aggregated_steps_total{outcome="decided"} "#,
    ]
    .map(|name| {
        page.lines().find_map(|line| line.strip_prefix(name)).map_or(0, |count| count.parse().unwrap())
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn delayed_batches_post_once_although_a_leader_is_killed() {
    let mut cluster = TestCluster::bootstrap(SHARDS, None).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let funds: Vec<Transfer> =
        customers.iter().zip(1..).map(|(id, number)| pay(number, BANK, *id, 1_000)).collect();
    post_all(&cluster.client, &funds).await;

    // Batches overlap, so that the shards have recently received credits even on a slow machine.
    let (node, mut submissions) = (cluster.configs[0].client_address, Vec::new());
    let before = delayed_and_aggregated_counts(node).await;
    let mut polls = 0_u128..;
    wait_until("a batch is delayed and aggregated", async || {
        let [delayed, aggregated] = delayed_and_aggregated_counts(node).await;
        let is_delayed = delayed > before[0] && aggregated > before[1];
        if let Some(poll) = polls.next().filter(|poll| poll.is_multiple_of(10) && !is_delayed) {
            let (client, batch) = (cluster.client.clone(), all_pairs_batch(1 + poll));
            submissions.push(tokio::spawn(async move { (post_all(&client, &batch).await, batch) }));
        }
        is_delayed
    })
    .await;
    let leader = cluster.leader_of(1).unwrap();
    cluster.kill(leader);
    cluster.start(leader).await;

    let mut acknowledged = Vec::new();
    for submission in submissions {
        let (outcomes, batch) = submission.await.unwrap();
        acknowledged.extend(batch.into_iter().zip(outcomes.iter().map(|outcome| outcome.status)));
    }
    let posted = acknowledged.iter().filter(|(_, status)| matches!(status, Status::Created | Status::Exists));
    assert!(posted.count() > all_pairs_batch(1).len());
    cluster.check_payments(CUSTOMERS, &acknowledged).await;
    let report = cluster.client.verify(&|_loans| ()).await.unwrap();
    assert!(report.faults.is_empty(), "{:?}", report.faults);
}
