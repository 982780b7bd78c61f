//! Retries of requests that were applied on one shard and that span shards after a split.

use super::cluster_pair::{Request, SingleAndShardedClusters, customer_on_shard, linked};
use crate::test_cluster::{BANK, CNY, pay};
use fen_book::{Account, AccountFlags, AccountId, AccountOpening, Amount, Code, TransferId};

/// Returns a customer who stays on the first shard in the first split.
fn staying(index: usize) -> AccountId {
    customer_on_shard(1, 2, index)
}

/// Returns a customer who moves to the second shard in the first split.
fn moving(index: usize) -> AccountId {
    customer_on_shard(2, 2, index)
}

fn account(id: AccountId, flags: AccountFlags) -> Account {
    Account { id, ledger: CNY, code: Code::new(2), flags, ..Account::default() }
}

fn opening(id: AccountId, contra_account_id: AccountId, transfer_id: u128) -> AccountOpening {
    AccountOpening {
        account: account(id, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS),
        limit: Amount::new(50),
        opening_credit: Amount::new(5),
        contra_account_id,
        transfer_id: TransferId::new(transfer_id),
        ..AccountOpening::default()
    }
}

/// Asserts that the sharded cluster rejects a request as a whole, with a message that contains `text`.
async fn assert_rejected(clusters: &SingleAndShardedClusters, request: Request, text: &str) {
    let reason = clusters.sharded_cluster.send(&request).await.unwrap_err();
    assert!(reason.contains(text), "{reason}");
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_with_receipts_exist_when_retried_after_a_split() {
    let (anna, bea) = (staying(0), moving(0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[anna, bea], 1_000).await;
    let events = vec![pay(1, anna, bea, 5), linked(pay(2, anna, bea, 5)), pay(3, bea, anna, 2)];
    clusters.expect(Request::TransfersWithReceipts(events.clone()), &["created"; 3]).await;
    clusters.add_shard(2).await;

    let retried = ["exists", "exists", "linked_event_failed"];
    clusters.expect(Request::TransfersWithReceipts(events), &retried).await;
    let mixed = vec![pay(4, BANK, bea, 1), pay(1, anna, bea, 6)];
    clusters
        .expect(Request::TransfersWithReceipts(mixed), &["created", "exists_with_different_amount"])
        .await;
    let new = vec![pay(1, anna, bea, 5), pay(5, anna, bea, 5), pay(6, BANK, bea, 1)];
    assert_rejected(&clusters, Request::TransfersWithReceipts(new), "event 1 is a cross-shard").await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_id_is_compared_with_the_transfer_on_the_payers_shard() {
    let (anna, bea, carl) = (staying(0), moving(0), moving(1));
    let mut clusters =
        SingleAndShardedClusters::with_ids_unique_per_shard(2, &[anna, bea, carl], 1_000).await;
    clusters.expect(Request::Transfers(vec![pay(1, bea, carl, 5)]), &["created"]).await;
    let on_first_shard = Request::Transfers(vec![pay(1, BANK, anna, 7)]);
    assert_eq!(clusters.sharded_cluster.send(&on_first_shard).await.unwrap(), ["created"]);

    let across_shards = Request::TransfersWithReceipts(vec![pay(1, bea, anna, 5)]);
    clusters.expect(across_shards, &["exists_with_different_credit_account_id"]).await;
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_exist_when_retried_after_a_split() {
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[moving(0)], 1_000).await;
    let funded = opening(staying(0), moving(0), 1);
    let openings = vec![funded, opening(AccountId::new(BANK.get() + 1), BANK, 2)];
    let chain = |index| {
        vec![account(staying(index), AccountFlags::LINKED), account(moving(index), AccountFlags::NONE)]
    };
    let created = clusters.send(Request::AccountOpenings(openings.clone())).await.unwrap();
    assert!(created.iter().all(|status| status.contains("Created")), "{created:?}");
    clusters.expect(Request::Accounts(chain(1)), &["created"; 2]).await;
    clusters.add_shard(2).await;

    let retried = clusters.send(Request::AccountOpenings(openings)).await.unwrap();
    assert!(retried.iter().all(|status| status.contains("Exists")), "{retried:?}");
    clusters.send(Request::AccountOpenings(vec![opening(moving(2), BANK, 3), funded])).await.unwrap();
    let mixed = [chain(1), vec![account(moving(3), AccountFlags::NONE)]].concat();
    clusters.expect(Request::Accounts(mixed), &["exists", "linked_event_failed", "created"]).await;

    assert_rejected(&clusters, Request::Accounts([chain(1), chain(4)].concat()), "events 2 and 3").await;
    for other in [
        opening(staying(5), moving(0), 4),
        AccountOpening { opening_credit: Amount::new(6), ..funded },
        AccountOpening { limit: Amount::new(60), ..funded },
    ] {
        assert_rejected(&clusters, Request::AccountOpenings(vec![funded, other]), "openings[1]").await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_on_a_bank_account_exist_when_retried_after_a_split() {
    let (supplier, buyer) = (moving(0), staying(0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &[supplier, buyer], 1_000).await;
    let confirm = |id: u32| {
        Request::Json(format!(
            r#"{{"op":"confirm_receivable","id":{id},"debtor_account_id":"{BANK}","supplier_account_id":"{supplier}","amount":500,"due_on":"2026-06-01"}}"#
        ))
    };
    let assign = |operation: &str, id: u32, price: &str| {
        Request::Json(format!(
            r#"{{"op":"{operation}","id":{id},"receivable_id":1,"from_account_id":"{supplier}","to_account_id":"{buyer}","amount":50{price}}}"#
        ))
    };
    let hold = Request::Json(format!(r#"{{"op":"hold","account_id":"{BANK}","reference":1,"amount":5}}"#));
    let requests =
        [confirm(1), assign("pass_receivable", 2, ""), assign("sell_receivable", 3, r#","price":49"#)];
    let day_end = Request::Json(r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned());
    clusters.expect(day_end, &["created"]).await;
    for request in &requests {
        clusters.expect(request.clone(), &["created"]).await;
    }
    clusters.expect(hold.clone(), &["created"]).await;
    clusters.add_shard(2).await;

    for request in requests {
        clusters.expect(request, &["exists"]).await;
    }
    for new in [confirm(4), assign("pass_receivable", 5, ""), assign("pass_receivable", 1, "")] {
        assert_rejected(&clusters, new, "require a customer account").await;
    }
    assert_rejected(&clusters, hold, "may have been applied").await;
    clusters.finish().await;
}
