//! Calls of a guarantee whose guarantor a split has separated from the borrower.

use super::cluster_pair::{Request, SingleAndShardedClusters, SingleNodeCluster, customer_on_shard};
use super::takings::wait_for_same_loan_security;
use crate::test_cluster::{BANK, execute_status, pay};
use fen_book::AccountId;
use fen_ledger::{Direction, LoanNumber};
use serde_json::{Value, json};

const LOAN: u128 = 400;

async fn run(clusters: &mut SingleAndShardedClusters, command: Value) {
    clusters.expect(Request::Json(command.to_string()), &["created"]).await;
}

async fn run_on(cluster: &SingleNodeCluster, command: &Value) {
    assert_eq!(execute_status(&cluster.client, &command.to_string()).await, "created", "{command}");
}

async fn transfer(
    clusters: &mut SingleAndShardedClusters,
    id: u128,
    from: AccountId,
    to: AccountId,
    amount: u128,
) {
    clusters.expect(Request::Transfers(vec![pay(id, from, to, amount)]), &["created"]).await;
}

/// Reverses the loan's latest event, which has the id of the first posting after the `earlier` ones.
async fn reverse_latest_event(cluster: &SingleNodeCluster, earlier: usize) {
    let postings = cluster.client.loan_postings(LoanNumber(LOAN), Direction::OldestFirst, 100).await.unwrap();
    let event = postings[earlier].id.to_string();
    run_on(cluster, &json!({"op": "reverse", "id": 90, "loan_id": 400, "event_id": event})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_count_across_a_split_and_a_closed_guarantor_is_refunded_after_reopening() {
    let customers = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let [borrower, guarantor] = customers;
    let guarantee = |op: &str, field: Option<(&str, u32)>| {
        let mut command = json!({"op": op, "account_id": borrower.to_string(), "loan_id": 400,
            "guarantor_account_id": guarantor.to_string()});
        if let Some((name, value)) = field {
            command[name] = json!(value);
        }
        command
    };
    let day_end = |through: &str| json!({"op": "day_end", "through": through});
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers, 1_000).await;
    let product = json!({"op": "put_product", "id": 7, "ledger": 156, "annual_rate": "0", "periods": 10,
        "period": {"unit": "day", "every": 1}});
    run(&mut clusters, product).await;
    let loan = json!({"op": "disburse", "id": 5, "loan_id": 400, "product_id": 7, "account_id": borrower.to_string(),
        "amount": 2000, "effective_on": "2026-04-30"});
    run(&mut clusters, loan).await;
    transfer(&mut clusters, 10, borrower, BANK, 3_000).await;
    run(&mut clusters, guarantee("add_guarantee", Some(("amount", 1_000)))).await;
    run(&mut clusters, day_end("2026-05-01")).await;
    run(&mut clusters, guarantee("call_guarantee", Some(("id", 1)))).await;

    clusters.add_shard(2).await;
    run(&mut clusters, day_end("2026-05-02")).await;
    let postings = clusters
        .sharded_cluster
        .client
        .loan_postings(LoanNumber(LOAN), Direction::OldestFirst, 100)
        .await
        .unwrap();
    run(&mut clusters, guarantee("call_guarantee", Some(("id", 2)))).await;
    let security = wait_for_same_loan_security(&clusters, &customers).await;
    assert!(security[2].contains(r#""called":"400""#), "{security:?}");

    run(&mut clusters, guarantee("release_guarantee", None)).await;
    wait_for_same_loan_security(&clusters, &customers).await;
    transfer(&mut clusters, 11, guarantor, BANK, 600).await;
    let set_state =
        |state| json!({"op": "set_customer", "account_id": guarantor.to_string(), "state": state});
    run(&mut clusters, set_state("closed")).await;
    // One shard rejects the reversal until the account is reopened.
    reverse_latest_event(&clusters.sharded_cluster, postings.len()).await;
    clusters.sharded_cluster.wait_for_empty_security_outboxes().await;
    run(&mut clusters, set_state("active")).await;
    reverse_latest_event(&clusters.single_shard_cluster, postings.len()).await;
    run(&mut clusters, day_end("2026-05-03")).await;
    assert_eq!(wait_for_same_loan_security(&clusters, &customers).await[3..], ["0", "200"]);
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn call_from_before_a_split_is_refunded_once() {
    let customers @ [borrower, guarantor] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers, 1_000).await;
    let (borrower, guarantor) = (borrower.to_string(), guarantor.to_string());
    for command in [
        json!({"op": "put_product", "id": 7, "ledger": 156, "annual_rate": "0", "periods": 10, "period": {"unit": "day", "every": 1}}),
        json!({"op": "disburse", "id": 5, "loan_id": 400, "product_id": 7, "account_id": borrower, "amount": 2000, "effective_on": "2026-04-30"}),
        json!({"op": "add_guarantee", "account_id": borrower, "loan_id": 400, "guarantor_account_id": guarantor, "amount": 1_000}),
    ] {
        run(&mut clusters, command).await;
    }
    transfer(&mut clusters, 10, customers[0], BANK, 3_000).await;
    run(&mut clusters, json!({"op": "day_end", "through": "2026-05-01"})).await;
    let earlier = clusters
        .sharded_cluster
        .client
        .loan_postings(LoanNumber(LOAN), Direction::OldestFirst, 100)
        .await
        .unwrap();
    let call = json!({"op": "call_guarantee", "id": 1, "account_id": borrower, "loan_id": 400, "guarantor_account_id": guarantor});
    run(&mut clusters, call).await;
    clusters.add_shard(2).await;
    for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
        reverse_latest_event(cluster, earlier.len()).await;
    }
    clusters.sharded_cluster.wait_for_empty_security_outboxes().await;
    clusters.finish().await;
}
