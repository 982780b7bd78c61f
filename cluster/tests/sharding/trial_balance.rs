//! The trial balance of a past day, and cuts during a split.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::{pay, post};
use fen_book::{BusinessDate, Transfer};
use std::cell::Cell;
use tokio::task::JoinSet;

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

/// The first payer's posts are applied while their payee is frozen for the split.
#[tokio::test(flavor = "multi_thread")]
async fn cuts_add_up_during_a_split() {
    let customers = [1, 2].map(|half| customer_on_shard(half, 2, 0));
    let [anna, carl] = customers;
    let clusters = SingleAndShardedClusters::with_customers(1, &customers, 1_000).await;
    let client = &clusters.sharded_cluster.client;
    let reservations: Vec<Transfer> = (1..=200).map(|id| reserve(id, anna, carl, 1)).collect();
    client.create_transfers(&reservations).await.unwrap();
    let is_split = Cell::new(false);
    let split = async {
        clusters.add_shard(2).await;
        is_split.set(true);
    };
    let audit = async {
        let mut posts = JoinSet::new();
        for id in (1..=200).take_while(|_| !is_split.get()) {
            let (poster, event) = (client.clone(), post_of_reservation(1_000 + id, id));
            posts.spawn(async move { post(&poster, Transfer { debit_account_id: anna, ..event }).await });
            let lines = client.general_ledger(None).await.unwrap();
            let balances: Vec<_> = lines.iter().map(|line| (line.code, line.credit_balances.get())).collect();
            assert_eq!(balances, [(2, Some(2_000)), (3, Some(0))]);
            assert_eq!(client.trial_balance().await.unwrap().ledgers[0].accounts, 3);
            let accounts = client.lookup_accounts(&customers).await.unwrap();
            let [payer, payee] = [0, 1].map(|index| accounts[index].unwrap());
            assert_eq!(payer.debits_posted.get() + 1_000, payee.credits_posted.get());
            assert_eq!(payer.debits_pending, payee.credits_pending);
        }
        posts.join_all().await
    };
    tokio::join!(split, audit);
    clusters.stop().await;
}
