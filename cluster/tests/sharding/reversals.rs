//! Transfers that have the id of a reversal but do not mirror the payment.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::pay;
use fen_book::reversal::reversal_id;
use fen_book::{AccountId, Transfer, TransferId};

/// Returns two customers of the first shard, two of the second and one of the third.
fn customers() -> [AccountId; 5] {
    [(1, 0), (1, 1), (2, 0), (2, 1), (3, 0)].map(|(shard, index)| customer_on_shard(shard, 3, index))
}

fn transfer(event: Transfer) -> Request {
    Request::Transfers(vec![event])
}

fn reversal(payment: u128, payer: AccountId, payee: AccountId, amount: u128) -> Request {
    let id = reversal_id(TransferId::new(payment)).get();
    transfer(Transfer { user_data_128: payment, ..pay(id, payer, payee, amount) })
}

fn set_customer(account: AccountId, state: &str) -> Request {
    Request::Json(format!(
        r#"{{"op":"set_customer","account_id":"{account}","state":"{state}","ledger":156}}"#
    ))
}

/// Reserves 10 and posts it under the id `payment`.
async fn reserve_and_post(
    clusters: &mut SingleAndShardedClusters,
    payment: u128,
    payer: AccountId,
    payee: AccountId,
) {
    clusters.expect(transfer(reserve(payment + 100, payer, payee, 10)), &["created"]).await;
    clusters.expect(transfer(post_of_reservation(payment, payment + 100)), &["created"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mismatched_reversal_does_not_bypass_a_block() {
    let [anna, bea, carl, dora, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    for blocked in [carl, dora, emil] {
        clusters.expect(set_customer(blocked, "blocked"), &["created"]).await;
    }
    let mismatches =
        [(carl, anna, 500), (carl, anna, 5), (carl, bea, 10), (dora, anna, 10), (emil, anna, 10)];
    for (id, (payer, payee, amount)) in (10..).zip(mismatches) {
        clusters.expect(transfer(pay(id, anna, carl, 10)), &["created"]).await;
        reserve_and_post(&mut clusters, id + 10, anna, carl).await;
        clusters.expect(transfer(pay(id + 20, anna, bea, 10)), &["created"]).await;
        for payment in [id, id + 10, id + 20] {
            clusters.expect(reversal(payment, payer, payee, amount), &["customer_may_not_pay"]).await;
        }
    }
    clusters.expect(transfer(pay(40, anna, carl, 10)), &["created"]).await;
    clusters.expect(reversal(40, carl, anna, 10), &["created"]).await;
    clusters
        .expect(reversal(reversal_id(TransferId::new(40)).get(), emil, carl, 500), &["customer_may_not_pay"])
        .await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_reversal_is_an_ordinary_payment_to_a_restricted_payee() {
    let [anna, _, carl, ..] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(set_customer(anna, "active"), &["created"]).await;
    clusters.expect(transfer(pay(10, anna, carl, 10)), &["created"]).await;
    clusters.expect(reversal(10, carl, anna, 5), &["created"]).await;
    clusters.expect(reversal(11, carl, anna, 5), &["takes_back_nothing"]).await;
    reserve_and_post(&mut clusters, 12, anna, carl).await;
    clusters.expect(reversal(12, carl, anna, 10), &["created"]).await;
    clusters.finish().await;
}

/// Several shards are stricter than one here, as `docs/concepts/consistency.md` describes.
#[tokio::test(flavor = "multi_thread")]
async fn unverifiable_reversal_of_a_posted_reservation_is_rejected() {
    let [anna, bea, carl, dora, _] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(set_customer(dora, "blocked"), &["created"]).await;
    for (id, payer, payee, amount, status) in [
        (10, carl, anna, 500, "payee_not_allowed"),
        (11, carl, bea, 10, "payee_not_allowed"),
        (12, dora, anna, 10, "customer_may_not_pay"),
    ] {
        reserve_and_post(&mut clusters, id, anna, payer).await;
        let request = reversal(id, payer, payee, amount);
        assert_eq!(clusters.single_shard_cluster.send(&request).await.unwrap(), ["created"]);
        assert_eq!(clusters.sharded_cluster.send(&request).await.unwrap(), [status]);
    }
    clusters.stop().await;
}
