//! Takings loans whose sales come from other shards, and security whose parties are on them.

use super::twins::{Request, Twins, customer_on, post_of, reserve};
use crate::test_cluster::pay;
use fen_book::reversal::reversal_id;
use fen_book::{AccountId, Transfer, TransferId};
use serde_json::Value;
use std::time::Duration;

async fn run(twins: &mut Twins, line: String, status: &str) {
    twins.expect(Request::Json(line), &[status]).await;
}

/// Posts a transfer and waits until both banks have the same balances.
async fn post(twins: &mut Twins, transfer: Transfer) {
    twins.expect(Request::Transfers(vec![transfer]), &["created"]).await;
    twins.compare(Duration::from_mins(1)).await.unwrap();
}

async fn repaid(twins: &Twins) -> String {
    let reply = twins.sharded.client.execute(r#"{"op":"lookup_takings_loans","ids":[400]}"#).await.unwrap();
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
async fn sales_and_reversals_from_another_shard_change_the_loan_alike() {
    let customers = [(1, 0), (1, 1), (2, 0)].map(|(shard, index)| customer_on(shard, 2, index));
    let [vendor, neighbour, buyer] = customers;
    let mut twins = Twins::with_customers(2, &customers, 50_000).await;
    run(&mut twins, r#"{"op":"put_product","id":7,"ledger":156}"#.to_owned(), "created").await;
    run(&mut twins, r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(), "created").await;
    run(&mut twins, disburse(vendor), "created").await;
    run(&mut twins, disburse(buyer), "loan_exists").await;
    let as_ordinary = twins.sharded.client.execute(r#"{"op":"lookup_loans","ids":[400]}"#).await.unwrap();
    assert!(as_ordinary.contains(r#""results":[null]"#), "{as_ordinary}");
    run(&mut twins, r#"{"op":"repay","id":9,"loan_id":400,"amount":1}"#.to_owned(), "loan_not_found").await;
    run(&mut twins, guarantee(vendor, neighbour), "created").await;
    let rejected = twins.sharded.send(&Request::Json(guarantee(vendor, buyer))).await.unwrap();
    assert_eq!(rejected, ["party_on_another_shard"]);

    post(&mut twins, pay(10, buyer, vendor, 10_000)).await;
    post(&mut twins, reserve(11, buyer, vendor, 20_000)).await;
    assert_eq!(repaid(&twins).await, "1300");
    post(&mut twins, post_of(12, 11)).await;
    assert_eq!(repaid(&twins).await, "3900");
    for (sale, amount, left) in [(10, 10_000, "2600"), (12, 20_000, "0")] {
        let id = reversal_id(TransferId::new(sale)).get();
        post(&mut twins, Transfer { user_data_128: sale, ..pay(id, vendor, buyer, amount) }).await;
        assert_eq!(repaid(&twins).await, left);
    }
    twins.finish().await;
}
