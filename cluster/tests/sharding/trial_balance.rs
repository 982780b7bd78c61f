//! The trial balance of a past day.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::pay;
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
