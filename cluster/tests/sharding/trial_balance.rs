//! The trial balance of a past day, and the totals of a verification.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, SingleNodeCluster, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::pay;
use fen_api::wire;
use fen_book::BusinessDate;

#[tokio::test(flavor = "multi_thread")]
async fn past_day_counts_a_cross_shard_transfer_once() {
    let [anna, carl] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[anna, carl], 1_000).await;
    for request in [
        Request::Transfers(vec![pay(1, anna, carl, 300)]),
        Request::Transfers(vec![reserve(2, carl, anna, 70)]),
        Request::Transfers(vec![post_of_reservation(3, 2)]),
        Request::Json(r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned()),
        Request::Transfers(vec![pay(4, anna, carl, 5)]),
    ] {
        clusters.expect(request, &["created"]).await;
    }
    let april_30 = Some(BusinessDate::new(20_573));
    let lines = clusters.sharded_cluster.client.general_ledger(april_30).await.unwrap();
    let debits: Vec<_> = lines.iter().map(|line| (line.code, line.debits.to_string())).collect();
    assert_eq!(debits, [(2, "370".to_owned()), (3, "2000".to_owned())]);
    assert_eq!(lines, clusters.single_shard_cluster.client.general_ledger(april_30).await.unwrap());
    clusters.finish().await;
}

/// Returns the verified counts of transfers, burned ids and open reservations, and the totals of each ledger.
async fn verified_totals(cluster: &SingleNodeCluster) -> ([u64; 3], Vec<wire::LedgerTotals>) {
    let verified = cluster.client.verify_with_totals(&|_loans| ()).await.unwrap();
    assert!(verified.findings.is_empty(), "{:?}", verified.findings);
    let replicas = &verified.reply.members;
    let counts = replicas.iter().fold([0; 3], |[transfers, burned, open], replica| {
        [transfers + replica.transfers, burned + replica.burned_ids, open + replica.open_pendings]
    });
    (counts, verified.totals.map_or_else(|| replicas[0].ledgers.clone(), |totals| totals.ledgers))
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_counts_cross_shard_and_inherited_records_once() {
    let customers = [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let [anna, bea, carl, dora] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 1_000).await;
    for (event, status) in [
        (pay(1, anna, carl, 300), "created"),
        (pay(2, anna, carl, 5_000), "exceeds_credits"),
        (reserve(3, carl, anna, 70), "created"),
        (post_of_reservation(4, 3), "created"),
        (reserve(5, bea, dora, 20), "created"),
        (reserve(6, anna, bea, 10), "created"),
        (reserve(7, carl, dora, 10), "created"),
    ] {
        clusters.expect(Request::Transfers(vec![event]), &[status]).await;
    }
    let expected = verified_totals(&clusters.single_shard_cluster).await;
    assert_eq!(verified_totals(&clusters.sharded_cluster).await, expected);
    clusters.add_shard(3).await;
    assert_eq!(verified_totals(&clusters.sharded_cluster).await, expected, "after a split");
    clusters.stop().await;
}
