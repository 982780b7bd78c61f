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

fn event(op: &str, id: u32, loan: u32, fields: &str) -> Request {
    Request::Json(format!(
        r#"{{"op":"{op}","id":"{id}","loan_id":"{loan}","effective_on":"2026-04-30"{fields}}}"#
    ))
}

fn reverse(id: u32, loan: u32, event: u32) -> Request {
    Request::Json(format!(r#"{{"op":"reverse","id":"{id}","event_id":"{event}","loan_id":"{loan}"}}"#))
}

#[tokio::test(flavor = "multi_thread")]
async fn exposure_that_returns_without_a_disbursement_counts_on_all_shards() {
    let [anna, bea] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let repay = event("repay", 900, 1, r#","amount":2900"#);
    let chargeback = event("chargeback", 901, 1, &format!(r#","amount":2900,"account_id":"{anna}""#));
    for (decrease, increase) in [
        (repay.clone(), reverse(901, 1, 900)),
        (repay, chargeback),
        (event("write_off", 900, 1, ""), reverse(901, 1, 900)),
    ] {
        let mut clusters = SingleAndShardedClusters::with_customers(2, &[anna, bea], 1_000).await;
        for (request, status) in [
            (product(r#"{"exposure":3000}"#), "created"),
            (disburse(1, anna, 2_900), "created"),
            (decrease, "created"),
            (disburse(2, bea, 50), "created"),
            (increase, "created"),
            (disburse(3, bea, 700), "exceeds_exposure"),
            (disburse(4, bea, 50), "created"),
        ] {
            clusters.expect(request, &[status]).await;
        }
        clusters.finish().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn borrowers_who_return_through_a_reversal_count_on_all_shards() {
    let customers =
        [(1, 0), (1, 1), (1, 2), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 1_000).await;
    let mut requests = vec![product(r#"{"borrowers":4}"#)];
    requests.extend((1..=3).zip(customers).map(|(loan, borrower)| disburse(loan, borrower, 100)));
    requests.extend((1..=3).map(|loan| event("repay", 900 + loan, loan, r#","amount":100"#)));
    requests.push(disburse(4, customers[3], 100));
    requests.extend((1..=3).map(|loan| reverse(910 + loan, loan, 900 + loan)));
    for request in requests {
        clusters.expect(request, &["created"]).await;
    }
    clusters.expect(disburse(5, customers[4], 100), &["exceeds_borrowers"]).await;
    clusters.finish().await;
}

/// The second shard's quota is a share of the same limit, so it becomes valid again.
#[tokio::test(flavor = "multi_thread")]
async fn reinstated_limit_counts_the_loans_that_were_disbursed_without_it() {
    let [anna, bea] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[anna, bea], 1_000).await;
    for (request, status) in [
        (product(r#"{"exposure":3000}"#), "created"),
        (disburse(1, anna, 100), "created"),
        (product("{}"), "created"),
        (disburse(2, anna, 2_800), "created"),
        (product(r#"{"exposure":3000}"#), "created"),
        (disburse(3, bea, 500), "exceeds_exposure"),
    ] {
        clusters.expect(request, &[status]).await;
    }
    clusters.finish().await;
}
