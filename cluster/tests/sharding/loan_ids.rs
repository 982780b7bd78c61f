//! The ids of converted receivables and of takings loans are unique and findable, like those of other loans.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use crate::test_cluster::{BANK, pay};
use fen_book::AccountId;
use serde_json::{Value, json};
use std::time::Duration;

/// The product of ordinary loans, takings loans and conversions.
const PRODUCT: u32 = 7;

async fn start(shards: u32, customers: &[AccountId]) -> SingleAndShardedClusters {
    let mut clusters = SingleAndShardedClusters::with_customers(shards, customers, 0).await;
    let product = json!({"op": "put_product", "id": PRODUCT, "ledger": 156, "annual_rate": "12", "periods": 1,
        "period": {"unit": "month", "every": 1}});
    run(&mut clusters, product, "created").await;
    run(&mut clusters, json!({"op": "day_end", "through": "2026-04-30"}), "created").await;
    clusters
}

async fn run(clusters: &mut SingleAndShardedClusters, command: Value, status: &str) {
    clusters.expect(Request::Json(command.to_string()), &[status]).await;
}

/// Returns an id whose home is this one of three shards. It is in no customer's slot.
fn id_homed_on(shard: u32, index: usize) -> String {
    customer_on_shard(shard, 3, 10 + index).to_string()
}

fn disburse(event: usize, loan: &str, borrower: AccountId) -> Value {
    json!({"op": "disburse", "id": event, "loan_id": loan, "product_id": PRODUCT, "account_id": borrower.to_string(),
        "amount": 500})
}

fn disburse_takings_loan(loan: &str, borrower: AccountId) -> Value {
    json!({"op": "disburse_takings_loan", "account_id": borrower.to_string(), "loan_id": loan, "product_id": PRODUCT,
        "amount": 1000, "fee": 100, "share": "13", "final_on": "2027-01-01"})
}

/// Confirms a receivable that the bank holds and that is due on 2 May.
fn confirm(id: &str, debtor: AccountId) -> Value {
    json!({"op": "confirm_receivable", "id": id, "debtor_account_id": debtor.to_string(),
        "supplier_account_id": BANK.to_string(), "amount": 9000, "due_on": "2026-05-02", "overdue_product_id": PRODUCT})
}

/// Returns the borrower of each loan as the sharded cluster finds it by id.
async fn borrowers(
    clusters: &SingleAndShardedClusters,
    lookup: &str,
    ids: &[String],
) -> Vec<Option<AccountId>> {
    let request = json!({"op": lookup, "ids": ids}).to_string();
    let response = clusters.sharded_cluster.client.execute(&request).await.unwrap();
    let response: Value = serde_json::from_str(&response).unwrap();
    let borrower = |loan: &Value| Some(AccountId::new(loan["account_id"].as_str()?.parse().unwrap()));
    response["results"].as_array().unwrap().iter().map(borrower).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn converted_receivable_owns_its_id_on_all_shards() {
    let customers = [(1, 0), (1, 1), (2, 0)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let [debtor, solvent_debtor, other] = customers;
    let mut clusters = start(3, &customers).await;
    let [unpaid, paid] = [0, 1].map(|index| [1, 2, 3].map(|shard| id_homed_on(shard, index)));
    clusters.expect(Request::Transfers(vec![pay(1, BANK, solvent_debtor, 27_000)]), &["created"]).await;
    for (unpaid, paid) in unpaid.iter().zip(&paid) {
        run(&mut clusters, confirm(unpaid, debtor), "created").await;
        run(&mut clusters, confirm(paid, solvent_debtor), "created").await;
    }
    run(&mut clusters, json!({"op": "day_end", "through": "2026-05-03"}), "created").await;
    clusters.expect(Request::Transfers(vec![pay(2, BANK, debtor, 300)]), &["created"]).await;
    for (index, (unpaid, paid)) in unpaid.iter().zip(&paid).enumerate() {
        run(&mut clusters, disburse(100 + index, unpaid, other), "loan_has_different_account").await;
        let repay = json!({"op": "repay", "id": 200 + index, "loan_id": unpaid, "amount": 100});
        run(&mut clusters, repay, "created").await;
        run(&mut clusters, disburse(300 + index, paid, other), "created").await;
    }
    assert_eq!(borrowers(&clusters, "lookup_loans", &unpaid).await, [Some(debtor); 3]);
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receivable_whose_id_is_taken_becomes_a_loan_with_another_id() {
    let customers = [(1, 0), (1, 1), (2, 0)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let [debtor, vendor, other] = customers;
    let mut clusters = start(3, &customers).await;
    let [earlier, later] = [0, 1].map(|index| [1, 2, 3].map(|shard| id_homed_on(shard, index)));
    for (index, (earlier, later)) in earlier.iter().zip(&later).enumerate() {
        run(&mut clusters, disburse(100 + index, earlier, other), "created").await;
        run(&mut clusters, confirm(earlier, debtor), "created").await;
        run(&mut clusters, confirm(later, debtor), "created").await;
        run(&mut clusters, disburse(200 + index, later, other), "created").await;
    }
    let takings_loan = id_homed_on(1, 2);
    run(&mut clusters, disburse_takings_loan(&takings_loan, vendor), "created").await;
    run(&mut clusters, confirm(&takings_loan, debtor), "created").await;
    run(&mut clusters, json!({"op": "day_end", "through": "2026-05-03"}), "created").await;

    assert_eq!(borrowers(&clusters, "lookup_loans", &[earlier, later].concat()).await, [Some(other); 6]);
    let converted = clusters.sharded_cluster.client.account_loan_ids(debtor).await.unwrap();
    let converted: Vec<String> = converted.iter().map(ToString::to_string).collect();
    assert_eq!(borrowers(&clusters, "lookup_loans", &converted).await, [Some(debtor); 7]);
    // The statements differ in the generated ids.
    clusters.compare_balances(Duration::from_mins(1)).await.unwrap();
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn takings_loans_keep_their_ids_through_a_split() {
    let vendors = [(1, 0), (1, 1), (2, 0), (2, 1)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let others = [1, 2].map(|shard| customer_on_shard(shard, 2, 2));
    let mut clusters = start(1, &[&vendors[..], &others[..]].concat()).await;
    let ids = [(1, 10), (2, 10), (1, 11), (2, 11)]
        .map(|(shard, index)| customer_on_shard(shard, 2, index).to_string());
    for (id, vendor) in ids.iter().zip(vendors) {
        run(&mut clusters, disburse_takings_loan(id, vendor), "created").await;
    }
    clusters.add_shard(2).await;
    for (index, id) in ids.iter().enumerate() {
        for (offset, other) in others.into_iter().enumerate() {
            run(&mut clusters, disburse(100 + 2 * index + offset, id, other), "loan_exists").await;
        }
    }
    assert_eq!(borrowers(&clusters, "lookup_takings_loans", &ids).await, vendors.map(Some));
    clusters.finish().await;
}
