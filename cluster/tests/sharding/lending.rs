//! A loan product's limits on its total exposure and its number of borrowers.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use fen_book::AccountId;

fn product(limits: &str) -> Request {
    Request::Json(format!(
        r#"{{"op":"put_product","id":"7","ledger":156,"annual_rate":"12","periods":5,"period":{{"unit":"month","every":1}},"limits":{limits}}}"#
    ))
}

fn disburse(loan: u32, borrower: AccountId, amount: u32) -> Request {
    Request::Json(format!(
        r#"{{"op":"disburse","id":"{}","loan_id":"{loan}","product_id":"7","account_id":"{borrower}","amount":{amount},"effective_on":"2026-04-30"}}"#,
        100 + loan
    ))
}

#[tokio::test(flavor = "multi_thread")]
async fn product_limits_apply_to_the_sum_of_all_shards() {
    let customers = [(1, 0), (2, 0), (3, 0), (3, 1)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let [anna, bea, carl, dora] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 1_000).await;
    let reverse = r#"{"op":"reverse","id":"900","event_id":"101","loan_id":"1"}"#.to_owned();
    for (request, status) in [
        (product(r#"{"exposure":10000,"borrowers":3}"#), "created"),
        (disburse(1, anna, 500), "created"),
        (disburse(2, bea, 6_500), "created"),
        (disburse(3, carl, 3_001), "exceeds_exposure"),
        (disburse(4, carl, 2_000), "created"),
        (disburse(5, dora, 10), "exceeds_borrowers"),
        (disburse(6, bea, 1_000), "created"),
        (disburse(7, carl, 500), "exceeds_exposure"),
        (disburse(6, bea, 1_000), "exists"),
        // What one shard frees is available on every other.
        (Request::Json(reverse), "created"),
        (disburse(8, dora, 500), "created"),
        (product(r#"{"exposure":12000}"#), "created"),
        (disburse(9, anna, 2_000), "created"),
        (disburse(10, bea, 100), "exceeds_exposure"),
    ] {
        clusters.expect(request, &[status]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_loans_use_the_whole_limit_and_no_more() {
    let customers = [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 1_000).await;
    clusters.expect(product(r#"{"exposure":10000}"#), &["created"]).await;
    let requests: Vec<Request> = (1..=18)
        .zip(customers.iter().cycle())
        .map(|(loan, borrower)| disburse(loan, *borrower, 1_000))
        .collect();
    let responses =
        futures_util::future::join_all(requests.iter().map(|request| clusters.sharded_cluster.send(request)))
            .await;
    let statuses: Vec<String> = responses.into_iter().flat_map(Result::unwrap).collect();
    let lent = statuses.iter().filter(|status| ["created", "exists"].contains(&status.as_str()));
    assert_eq!(lent.count(), 10, "{statuses:?}");
    clusters.stop().await;
}
