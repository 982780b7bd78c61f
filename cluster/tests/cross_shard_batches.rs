//! Tests large batches of cross-shard transfers on four shards.

use crate::test_cluster::{BANK, TestCluster, customer, pay, post_all};
use fen_book::{CreateTransferStatus as Status, Transfer};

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

#[tokio::test(flavor = "multi_thread")]
async fn large_batches_post_once_although_a_leader_is_killed() {
    let mut cluster = TestCluster::bootstrap(SHARDS, None).await;
    let customers: Vec<_> = (1..=CUSTOMERS).map(customer).collect();
    cluster.open_accounts(&[&[BANK][..], &customers].concat()).await;
    let funds: Vec<Transfer> =
        customers.iter().zip(1..).map(|(id, number)| pay(number, BANK, *id, 1_000)).collect();
    post_all(&cluster.client, &funds).await;

    let submit = |number| {
        let (client, batch) = (cluster.client.clone(), all_pairs_batch(number));
        tokio::spawn(async move { (post_all(&client, &batch).await, batch) })
    };
    let mut acknowledged = Vec::new();
    let (outcomes, batch) = submit(1).await.unwrap();
    acknowledged.extend(batch.into_iter().zip(outcomes.iter().map(|outcome| outcome.status)));
    let submissions = [2, 3, 4].map(submit);
    // The kill should find some of these in flight.
    cluster.client.lookup_accounts(&customers).await.unwrap();
    let leader = cluster.leader_of(1).unwrap();
    cluster.kill(leader);
    cluster.start(leader).await;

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
