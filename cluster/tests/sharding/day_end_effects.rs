//! Day-end results that depend on another shard: payments of receivables, guarantors' holds and provisions.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard, reserve};
use super::takings::wait_for_same_loan_security;
use crate::test_cluster::{BANK, pay};
use fen_api::{records, statements, wire};
use fen_book::receivables::CLAIM_DUE_PAYMENT_CODE;
use fen_book::reversal::reversal_id;
use fen_book::{AccountId, Transfer, TransferFlags};
use fen_raft::GroupId;
use serde_json::{Value, json};
use std::time::Duration;

/// Starts clusters on 1 May with three customers who have 1,000 each. With two shards, only the last is on the second.
async fn start(shards: u32) -> (SingleAndShardedClusters, [AccountId; 3]) {
    let customers = [(1, 0), (1, 1), (2, 0)].map(|(shard, index)| customer_on_shard(shard, 2, index));
    let mut clusters = SingleAndShardedClusters::with_customers(shards, &customers, 1_000).await;
    run(&mut clusters, [day_end("2026-04-30")]).await;
    (clusters, customers)
}

async fn run(clusters: &mut SingleAndShardedClusters, commands: impl IntoIterator<Item = Value>) {
    for command in commands {
        clusters.expect(Request::Json(command.to_string()), &["created"]).await;
    }
}

/// Asserts that both clusters have the same balances, and that `account` has this one.
async fn finish(clusters: SingleAndShardedClusters, account: AccountId, balance: u128) {
    clusters.compare_balances(Duration::from_secs(20)).await.unwrap();
    let found = clusters.sharded_cluster.client.lookup_accounts(&[account]).await.unwrap()[0].unwrap();
    assert_eq!(found.credits_posted.get() - found.debits_posted.get(), balance);
    clusters.stop().await;
}

fn day_end(through: &str) -> Value {
    json!({"op": "day_end", "through": through})
}

fn receivable(id: u32, debtor: AccountId, supplier: AccountId) -> Value {
    json!({"op": "confirm_receivable", "id": id, "debtor_account_id": debtor.to_string(),
        "supplier_account_id": supplier.to_string(), "amount": 1000, "due_on": "2026-05-01"})
}

fn close_account(account: AccountId) -> Request {
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    Request::Transfers(vec![Transfer { flags, ..reserve(77, account, BANK, 0) }])
}

/// Returns the commands for loan 400, which is due on 2 May. Its security counts in full against provisions.
fn loan(borrower: AccountId, auto_debit: bool) -> [Value; 3] {
    [
        json!({"op": "put_product", "id": 7, "ledger": 156, "annual_rate": "0", "periods": 1,
            "period": {"unit": "day", "every": 1}, "auto_debit": auto_debit}),
        json!({"op": "set_cover_policy", "product_id": 7, "guarantee_weight": "100", "collateral_weight": "100"}),
        json!({"op": "disburse", "id": 5, "loan_id": 400, "product_id": 7, "account_id": borrower.to_string(), "amount": 1000}),
    ]
}

fn guarantee(borrower: AccountId, guarantor: AccountId) -> Value {
    json!({"op": "add_guarantee", "account_id": borrower.to_string(), "loan_id": 400,
        "guarantor_account_id": guarantor.to_string(), "amount": 1000})
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_of_a_receivable_cannot_be_reversed() {
    let (mut clusters, [debtor, _, holder]) = start(2).await;
    run(&mut clusters, [receivable(1, debtor, holder), day_end("2026-05-01")]).await;
    let request = wire::StatementRequest {
        account_id: records::u128_to_wire(holder.get()),
        limit: 10,
        ..Default::default()
    };
    for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
        let (statement, _) = cluster
            .client
            .statement(&statements::decode_statement_request(&request), "")
            .await
            .unwrap()
            .unwrap();
        let paid = statement
            .lines
            .iter()
            .find(|line| line.transfer.code.get() == CLAIM_DUE_PAYMENT_CODE)
            .unwrap()
            .transfer;
        let reversal = Transfer {
            id: reversal_id(paid.id),
            user_data_128: paid.id.get(),
            code: paid.code,
            ..pay(0, holder, debtor, 1_000)
        };
        assert_eq!(
            cluster.send(&Request::Transfers(vec![reversal])).await.unwrap(),
            ["takes_back_the_banks_own"]
        );
    }
    finish(clusters, holder, 2_000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_holder_does_not_block_the_next_creditor() {
    let (mut clusters, [debtor, creditor, closed]) = start(2).await;
    run(&mut clusters, [receivable(1, debtor, closed), receivable(2, debtor, creditor)]).await;
    clusters.expect(close_account(closed), &["created"]).await;
    run(&mut clusters, [day_end("2026-05-02")]).await;
    finish(clusters, creditor, 2_000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_debtor_does_not_prevent_recourse() {
    let (mut clusters, [debtor, seller, holder]) = start(2).await;
    let assignment = json!({"op": "pass_receivable", "id": 2, "receivable_id": 1, "from_account_id": seller.to_string(),
        "to_account_id": holder.to_string(), "amount": 1000, "recourse": true});
    run(&mut clusters, [receivable(1, debtor, seller), assignment]).await;
    clusters.expect(close_account(debtor), &["created"]).await;
    run(&mut clusters, [day_end("2026-05-01")]).await;
    finish(clusters, holder, 2_000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hold_is_released_within_a_day_end_of_several_days() {
    let (mut clusters, [borrower, _, guarantor]) = start(2).await;
    run(&mut clusters, loan(borrower, true)).await;
    let rule = json!({"op": "set_rule", "account_id": guarantor.to_string(), "until": "2026-05-04", "rest_to": BANK.to_string()});
    let shard = clusters.sharded_cluster.node.context().shard_router.proposer(GroupId(1)).unwrap();
    let needs_daily_rounds =
        || shard.group().read_local(|machine| machine.shard().book().has_active_security_links());
    run(&mut clusters, [guarantee(borrower, guarantor), rule]).await;
    assert!(needs_daily_rounds().await.unwrap());
    run(&mut clusters, [day_end("2026-05-04")]).await;
    assert!(!needs_daily_rounds().await.unwrap());
    drop(shard);
    finish(clusters, guarantor, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn provision_follows_a_valuation_and_a_released_guarantee_after_a_split() {
    let (mut clusters, [borrower, _, party]) = start(1).await;
    let valuation = |value: u32| json!({"op": "put_collateral", "account_id": party.to_string(), "collateral_id": 1, "kind": "vehicle", "value": value});
    let pledge = json!({"op": "pledge_collateral", "account_id": borrower.to_string(), "loan_id": 400,
        "owner_account_id": party.to_string(), "collateral_id": 1, "amount": 1000});
    run(&mut clusters, loan(borrower, false)).await;
    run(&mut clusters, [valuation(1_000), pledge, guarantee(borrower, party)]).await;
    clusters.add_shard(2).await;
    let release_hold = json!({"op": "release", "account_id": party.to_string(), "reference": 400});
    clusters.expect(Request::Json(release_hold.to_string()), &["hold_is_a_guarantee"]).await;
    let release = json!({"op": "release_guarantee", "account_id": borrower.to_string(), "loan_id": 400,
        "guarantor_account_id": party.to_string()});
    run(&mut clusters, [day_end("2026-05-01"), valuation(0), day_end("2026-05-05"), release]).await;
    let security = wait_for_same_loan_security(&clusters, &[borrower, party]).await;
    assert!(security[0].contains(r#""secured":"0""#), "{security:?}");
    run(&mut clusters, [day_end("2026-05-06")]).await;
    finish(clusters, party, 1_000).await;
}
