//! Receivables whose holders are on other shards than the debtor.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard};
use crate::test_cluster::{BANK, pay};
use fen_book::AccountId;

async fn run(clusters: &mut SingleAndShardedClusters, line: String) {
    clusters.expect(Request::Json(line), &["created"]).await;
}

fn day_end(through: &str) -> String {
    format!(r#"{{"op":"day_end","through":"{through}"}}"#)
}

fn confirm_receivable_request(
    id: u32,
    debtor: AccountId,
    supplier: AccountId,
    amount: u32,
    due_on: &str,
) -> String {
    format!(
        r#"{{"op":"confirm_receivable","id":{id},"debtor_account_id":"{debtor}","supplier_account_id":"{supplier}","amount":{amount},"due_on":"{due_on}"}}"#
    )
}

fn assign_receivable_request(id: u32, from: AccountId, to: AccountId) -> String {
    format!(
        r#"{{"op":"pass_receivable","id":{id},"receivable_id":1,"from_account_id":"{from}","to_account_id":"{to}","amount":1000}}"#
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn underfunded_debtor_pays_holders_as_on_a_single_shard() {
    let customers =
        [(1, 0), (1, 1), (2, 0), (3, 0), (3, 1)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let [debtor, local, first, second, blocked] = customers;
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 2_000).await;
    run(&mut clusters, day_end("2026-04-30")).await;
    run(&mut clusters, confirm_receivable_request(1, debtor, first, 4_000, "2026-05-01")).await;
    for (id, holder) in (10..).zip([local, second, blocked]) {
        run(&mut clusters, assign_receivable_request(id, first, holder)).await;
    }
    // The first claim takes all funds, so nothing is left for this one.
    run(&mut clusters, confirm_receivable_request(2, debtor, local, 900, "2026-05-01")).await;
    run(&mut clusters, format!(r#"{{"op":"set_customer","account_id":"{blocked}","state":"blocked"}}"#))
        .await;
    clusters
        .expect(Request::Json(assign_receivable_request(20, blocked, local)), &["customer_may_not_pay"])
        .await;
    run(&mut clusters, day_end("2026-05-03")).await;
    for account in clusters.sharded_cluster.client.lookup_accounts(&customers[1..]).await.unwrap() {
        assert_eq!(account.unwrap().credits_posted.get(), 2_000 + 500);
    }
    clusters.expect(Request::Transfers(vec![pay(30, BANK, debtor, 2_400)]), &["created"]).await;
    run(&mut clusters, day_end("2026-05-06")).await;
    clusters.finish().await;
}
