//! Linked chains whose customers are on several shards.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, linked, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, pay};
use fen_book::reversal::reversal_id;
use fen_book::{AccountId, Transfer, TransferFlags};

const FAILED: &str = "linked_event_failed";

/// Starts clusters with a buyer and two sellers, who are on three shards and have 1,000 each.
async fn marketplace() -> (SingleAndShardedClusters, [AccountId; 3]) {
    let customers = [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers, 1_000).await;
    execute(&mut clusters, r#"{"op":"day_end","through":"2026-04-30"}"#).await;
    (clusters, customers)
}

async fn execute(clusters: &mut SingleAndShardedClusters, line: &str) {
    clusters.expect(Request::Json(line.to_owned()), &["created"]).await;
}

fn chain(mut events: Vec<Transfer>) -> Request {
    let last = events.pop();
    Request::Transfers(events.into_iter().map(linked).chain(last).collect())
}

fn reversal(paid: &Transfer) -> Transfer {
    Transfer {
        id: reversal_id(paid.id),
        debit_account_id: paid.credit_account_id,
        credit_account_id: paid.debit_account_id,
        user_data_128: paid.id.get(),
        ..*paid
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn order_with_two_sellers_and_a_fee_is_posted_once_or_not_at_all() {
    let (mut clusters, [buyer, first, second]) = marketplace().await;
    let order = |id, fee| {
        vec![pay(id, buyer, first, 300), pay(id + 1, buyer, second, 200), pay(id + 2, buyer, BANK, fee)]
    };
    clusters.expect(chain(order(10, 501)), &[FAILED, FAILED, "exceeds_credits"]).await;
    clusters.expect(chain(order(10, 5)), &[FAILED, FAILED, "id_already_failed"]).await;
    clusters.expect(chain(order(20, 5)), &["created"; 3]).await;
    clusters.expect(chain(order(20, 5)), &["exists", FAILED, FAILED]).await;
    let missing = AccountId::new(second.get() + 1);
    let to_nobody = vec![pay(30, buyer, first, 1), pay(31, buyer, missing, 100_000)];
    clusters.expect(chain(to_nobody), &[FAILED, "credit_account_not_found"]).await;
    clusters.expect(chain(order(20, 5).iter().map(reversal).collect()), &["created"; 3]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chain_passes_money_on_and_sweeps_it() {
    let (mut clusters, [buyer, first, second]) = marketplace().await;
    let relay =
        vec![pay(10, buyer, first, 1_000), pay(11, first, second, 2_000), pay(12, second, buyer, 3_000)];
    clusters.expect(chain(relay), &["created"; 3]).await;
    let sweep = Transfer { flags: TransferFlags::BALANCING_DEBIT, ..pay(21, buyer, first, u128::MAX) };
    let with_fee = vec![pay(20, buyer, BANK, 100), sweep, pay(22, first, second, 2_900)];
    clusters.expect(chain(with_fee.clone()), &["created"; 3]).await;
    clusters.expect(chain(with_fee), &["exists", FAILED, FAILED]).await;
    // A reservation that stays within one shard can be made and posted by such chains.
    clusters
        .expect(chain(vec![reserve(30, second, BANK, 50), pay(31, second, buyer, 7)]), &["created"; 2])
        .await;
    clusters
        .expect(chain(vec![post_of_reservation(40, 30), pay(41, buyer, first, 7)]), &["created"; 2])
        .await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_limits_and_takings_loans_apply_to_every_side() {
    let (mut clusters, [buyer, first, second]) = marketplace().await;
    execute(&mut clusters, r#"{"op":"put_product","id":7,"ledger":156}"#).await;
    for (loan, seller) in [(400, first), (401, second)] {
        let terms = r#""product_id":7,"amount":1000,"fee":100,"share":"10","final_on":"2027-01-01""#;
        let line =
            format!(r#"{{"op":"disburse_takings_loan","account_id":"{seller}","loan_id":{loan},{terms}}}"#);
        execute(&mut clusters, &line).await;
    }
    let rule =
        |code| format!(r#"{{"op":"set_rule","account_id":"{buyer}","payee_codes":[{code}],"day_max":500}}"#);
    let order = |id, amount| vec![pay(id, buyer, first, 100), pay(id + 1, buyer, second, amount)];
    execute(&mut clusters, &rule(9)).await;
    clusters.expect(chain(order(10, 100)), &["payee_not_allowed", FAILED]).await;
    execute(&mut clusters, &rule(2)).await;
    clusters.expect(chain(order(20, 401)), &[FAILED, "exceeds_day_max"]).await;
    // A claim that is released does not count as spent.
    let unfunded = vec![pay(30, buyer, first, 500), pay(31, second, first, 9_000)];
    clusters.expect(chain(unfunded), &[FAILED, "exceeds_credits"]).await;
    clusters.expect(chain(order(40, 400)), &["created"; 2]).await;
    clusters.expect(chain(order(50, 1)), &["exceeds_day_max", FAILED]).await;
    clusters.expect(chain(order(40, 400).iter().map(reversal).collect()), &["created"; 2]).await;
    clusters.expect(chain(order(60, 300)), &["created"; 2]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chain_with_a_reservation_across_shards_is_rejected_whole() {
    let (mut clusters, [buyer, first, second]) = marketplace().await;
    clusters.expect(Request::Transfers(vec![reserve(10, buyer, first, 5)]), &["created"]).await;
    for event in [reserve(20, buyer, first, 5), post_of_reservation(20, 10)] {
        let statuses = clusters.sharded_cluster.send(&chain(vec![event, pay(21, second, buyer, 1)])).await;
        assert_eq!(statuses.unwrap(), ["linked_events_cross_shards"; 2]);
    }
    clusters.finish().await;
}
