//! Takings loans whose sales come from other shards, and security whose parties are on them.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, SingleNodeCluster, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, pay};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::microfinance::{MicrofinanceAction, SecurityMessage};
use fen_book::reversal::reversal_id;
use fen_book::{AccountId, BusinessDate, LoanNumber, Transfer, TransferId};
use serde_json::Value;
use std::time::Duration;
use tokio::time::Instant;

async fn run(clusters: &mut SingleAndShardedClusters, line: String, status: &str) {
    clusters.expect(Request::Json(line), &[status]).await;
}

/// Posts a transfer and waits until both banks have the same balances.
async fn post(clusters: &mut SingleAndShardedClusters, transfer: Transfer) {
    clusters.expect(Request::Transfers(vec![transfer]), &["created"]).await;
    clusters.compare(Duration::from_mins(1)).await.unwrap();
}

async fn repaid_amount(clusters: &SingleAndShardedClusters) -> String {
    let reply = clusters
        .sharded_cluster
        .client
        .execute(r#"{"op":"lookup_takings_loans","ids":[400]}"#)
        .await
        .unwrap();
    serde_json::from_str::<Value>(&reply).unwrap()["results"][0]["repaid"].as_str().unwrap().to_owned()
}

fn disburse(account: AccountId) -> String {
    format!(
        r#"{{"op":"disburse_takings_loan","account_id":"{account}","loan_id":400,"product_id":7,"amount":10000,"fee":1400,"share":"13","final_on":"2027-01-01"}}"#
    )
}

fn guarantee(borrower: AccountId, guarantor: AccountId) -> String {
    format!(
        r#"{{"op":"add_guarantee","account_id":"{borrower}","loan_id":400,"guarantor_account_id":"{guarantor}","amount":1000}}"#
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn takings_loans_of_all_shards_share_their_products_limit() {
    let [first, second] = [1, 2].map(|shard| customer_on_shard(shard, 2, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(2, &[first, second], 1).await;
    let product = r#"{"op":"put_product","id":7,"ledger":156,"limits":{"exposure":"19999"}}"#;
    run(&mut clusters, product.to_owned(), "created").await;
    run(&mut clusters, r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(), "created").await;
    run(&mut clusters, disburse(first), "created").await;
    let next = disburse(second).replace(r#""loan_id":400"#, r#""loan_id":401"#);
    run(&mut clusters, next.clone(), "exceeds_exposure").await;
    run(&mut clusters, next.replace(r#""amount":10000"#, r#""amount":9999"#), "created").await;
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_sales_and_reversals_change_loans_as_on_one_shard() {
    let customers = [(1, 0), (1, 1), (2, 0)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let [vendor, neighbour, buyer] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 50_000).await;
    run(&mut clusters, r#"{"op":"put_product","id":7,"ledger":156}"#.to_owned(), "created").await;
    run(&mut clusters, r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(), "created").await;
    run(&mut clusters, disburse(vendor), "created").await;
    run(&mut clusters, disburse(buyer), "loan_exists").await;
    let found =
        clusters.sharded_cluster.client.execute(r#"{"op":"lookup_loans","ids":[400]}"#).await.unwrap();
    assert!(found.contains(r#""payoff":"11400""#), "{found}");
    run(&mut clusters, r#"{"op":"repay","id":9,"loan_id":400,"amount":1}"#.to_owned(), "created").await;
    assert_eq!(repaid_amount(&clusters).await, "1");
    run(&mut clusters, r#"{"op":"reverse","id":8,"event_id":9}"#.to_owned(), "created").await;
    run(&mut clusters, guarantee(vendor, neighbour), "created").await;
    run(&mut clusters, guarantee(vendor, buyer), "created").await;

    post(&mut clusters, pay(10, buyer, vendor, 10_000)).await;
    post(&mut clusters, reserve(11, buyer, vendor, 20_000)).await;
    assert_eq!(repaid_amount(&clusters).await, "1300");
    post(&mut clusters, post_of_reservation(12, 11)).await;
    assert_eq!(repaid_amount(&clusters).await, "3900");
    for (sale, amount, left) in [(10, 10_000, "2600"), (12, 20_000, "0")] {
        let id = reversal_id(TransferId::new(sale)).get();
        post(&mut clusters, Transfer { user_data_128: sale, ..pay(id, vendor, buyer, amount) }).await;
        assert_eq!(repaid_amount(&clusters).await, left);
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_a_takings_loan_follow_it_through_a_split() {
    let vendor = customer_on_shard(2, 2, 0);
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[vendor], 50_000).await;
    run(&mut clusters, r#"{"op":"put_product","id":7,"ledger":156}"#.to_owned(), "created").await;
    run(&mut clusters, r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(), "created").await;
    run(&mut clusters, disburse(vendor), "created").await;
    let repay = r#"{"op":"repay","id":901,"loan_id":400,"amount":700}"#;
    run(&mut clusters, repay.to_owned(), "created").await;
    clusters.add_shard(2).await;
    for (line, status) in [
        (repay, "exists"),
        (r#"{"op":"reverse","id":902,"event_id":901}"#, "created"),
        (r#"{"op":"reschedule","id":903,"loan_id":400,"periods":12}"#, "created"),
        (r#"{"op":"write_off","id":904,"loan_id":400}"#, "created"),
        (r#"{"op":"recover","id":905,"loan_id":400,"amount":50}"#, "created"),
    ] {
        run(&mut clusters, line.to_owned(), status).await;
    }
    assert_eq!(repaid_amount(&clusters).await, "50");
    clusters.finish().await;
}

/// Returns the loan's security, and the balances and the security of the accounts.
async fn describe_loan_security(bank: &SingleNodeCluster, accounts: &[AccountId]) -> Vec<String> {
    let mut lines = vec![r#"{"op":"lookup_loan_security","ids":[400]}"#.to_owned()];
    lines.extend(accounts.iter().map(|id| format!(r#"{{"op":"get_account_security","account_id":"{id}"}}"#)));
    let mut state = Vec::new();
    for line in lines {
        state.push(bank.client.execute(&line).await.unwrap());
    }
    for account in bank.client.lookup_accounts(accounts).await.unwrap().into_iter().flatten() {
        state.push((account.credits_posted.get() - account.debits_posted.get()).to_string());
    }
    state
}

/// Waits until both banks show the same security.
pub(super) async fn wait_for_same_loan_security(
    clusters: &SingleAndShardedClusters,
    accounts: &[AccountId],
) -> Vec<String> {
    let (expected, deadline) = (
        describe_loan_security(&clusters.single_shard_cluster, accounts).await,
        Instant::now() + Duration::from_mins(1),
    );
    loop {
        let found = describe_loan_security(&clusters.sharded_cluster, accounts).await;
        if found == expected || Instant::now() >= deadline {
            assert_eq!(found, expected);
            return found;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_shard_loan_security_behaves_as_on_one_shard() {
    let customers = [(1, 0), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let [vendor, guarantor, leader] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(2, &customers, 50_000).await;
    let on_loan =
        |op: &str, fields: &str| format!(r#"{{"op":"{op}","account_id":"{vendor}","loan_id":400{fields}}}"#);
    let item = |amount: u32| format!(r#","owner_account_id":"{leader}","collateral_id":7,"amount":{amount}"#);
    for (line, status) in [
        (r#"{"op":"put_product","id":7,"ledger":156}"#.to_owned(), "created"),
        (r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(), "created"),
        (disburse(vendor).replace("2027-01-01", "2026-05-02"), "created"),
        (guarantee(vendor, customer_on_shard(2, 2, 2)), "guarantor_not_found"),
        (guarantee(vendor, guarantor), "created"),
        (guarantee(vendor, guarantor), "exists"),
        (
            format!(
                r#"{{"op":"put_collateral","account_id":"{leader}","collateral_id":7,"kind":"other","value":900}}"#
            ),
            "created",
        ),
        (on_loan("pledge_collateral", &item(901)), "collateral_over_pledged"),
        (on_loan("pledge_collateral", &item(900)), "created"),
        (format!(r#"{{"op":"set_group","account_id":"{leader}","members":["{vendor}"]}}"#), "created"),
        (on_loan("secure_by_group", ""), "created"),
        (format!(r#"{{"op":"set_group","account_id":"{leader}","members":[]}}"#), "group_has_loans"),
    ] {
        run(&mut clusters, line, status).await;
    }
    clusters.expect(Request::Transfers(vec![pay(10, guarantor, BANK, 49_001)]), &["exceeds_holds"]).await;
    // No client waits for the release that this sale causes: 1,300 of 11,400 is repaid, so 114 of 1,000 is released.
    clusters.expect(Request::Transfers(vec![pay(11, BANK, vendor, 10_000)]), &["created"]).await;
    assert!(wait_for_same_loan_security(&clusters, &customers).await[2].contains(r#""held":"886""#));

    clusters.expect(Request::Transfers(vec![pay(12, vendor, BANK, 68_700)]), &["created"]).await;
    run(&mut clusters, r#"{"op":"day_end","through":"2026-05-04"}"#.to_owned(), "created").await;
    let call = on_loan("call_guarantee", &format!(r#","id":1,"guarantor_account_id":"{guarantor}""#));
    for (line, status) in
        [(call.clone(), "created"), (call, "exists"), (on_loan("call_group", r#","id":2"#), "created")]
    {
        run(&mut clusters, line, status).await;
    }
    assert_eq!(wait_for_same_loan_security(&clusters, &customers).await[4..], ["0", "49114", "40786"]);

    let act = AgreementAction::Microfinance(MicrofinanceAction::Message(Box::new(
        SecurityMessage::outbox_query(LoanNumber(400)),
    )));
    let order = AgreementOperation { account_id: vendor, effective_on: BusinessDate::default(), act };
    let rejection = clusters
        .sharded_cluster
        .send(&Request::Agreements(AgreementCommand::Orders(vec![order]).encode()))
        .await;
    assert!(rejection.unwrap_err().contains("only the cluster itself"));
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn security_of_a_bank_account_is_reported_once() {
    let clusters = SingleAndShardedClusters::with_customers(2, &[customer_on_shard(1, 2, 0)], 1_000).await;
    let line = format!(r#"{{"op":"get_account_security","account_id":"{BANK}"}}"#);
    let single = clusters.single_shard_cluster.client.execute(&line).await.unwrap();
    assert_eq!(clusters.sharded_cluster.client.execute(&line).await.unwrap(), single);
    clusters.finish().await;
}
