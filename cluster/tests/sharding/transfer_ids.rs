//! The id of a transfer, loan event or assignment pays once on any number of shards, wherever its home is.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, PRODUCT, pay};
use fen_api::wire::FeedRequest;
use fen_book::home::id_at_home;
use fen_book::{AccountId, Amount, CHUNK_RECORDS, Transfer, TransferFlags};
use fen_ledger::Change;
use fen_raft::GroupId;
use futures_util::future::join_all;
use serde_json::{Value, json};

const TAKEN: &str = "id_used_by_another_payer";

/// Returns one customer of each of three shards.
fn customers() -> [AccountId; 3] {
    [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0))
}

/// Returns an id whose home is a customer's slot.
fn id_at(home: AccountId, number: u128) -> u128 {
    id_at_home(number << 12, home)
}

fn transfer(event: Transfer) -> Request {
    Request::Transfers(vec![event])
}

fn command(command: &Value) -> Request {
    Request::Json(command.to_string())
}

/// Asserts that both clusters reject a request whose id is in use. Only the single book can name the difference.
async fn expect_taken(clusters: &SingleAndShardedClusters, request: Request) {
    let single = clusters.single_shard_cluster.send(&request).await.unwrap();
    assert!(single[0].starts_with("exists_with_different"), "{single:?}: {request:?}");
    let sharded = clusters.sharded_cluster.send(&request).await.unwrap();
    assert!(
        sharded == [TAKEN] || sharded[0].starts_with("exists_with_different"),
        "{sharded:?}: {request:?}"
    );
}

/// Returns the number of records in each shard's journal.
async fn record_counts(clusters: &SingleAndShardedClusters) -> Vec<u64> {
    let router = &clusters.sharded_cluster.node.context().shard_router;
    let mut counts = Vec::new();
    for shard in &router.directory().shards {
        let proposer = router.proposer(GroupId(shard.group)).unwrap();
        let read = proposer.group().read_local(|machine| machine.shard().book().journal_tail().next_number());
        counts.push(read.await.unwrap().get());
    }
    counts
}

#[tokio::test(flavor = "multi_thread")]
async fn second_payer_is_rejected_for_every_home_and_payee() {
    let [anna, bea, carl] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let mut number = 0;
    for home in customers() {
        for (first_payee, second_payee) in [(BANK, BANK), (carl, BANK), (BANK, carl), (bea, anna)] {
            number += 1;
            let id = id_at(home, number);
            let (first, second) = (pay(id, anna, first_payee, 5), pay(id, bea, second_payee, 7));
            clusters.expect(transfer(first), &["created"]).await;
            expect_taken(&clusters, transfer(second)).await;
            expect_taken(&clusters, transfer(second)).await;
            clusters.expect(transfer(first), &["exists"]).await;
        }
    }
    let client = &clusters.sharded_cluster.client;
    let mut feed = client.feed(FeedRequest::default());
    while let Some(page) = feed.next_page().await.unwrap() {
        for change in &page.changes {
            let change = fen_api::feed::decode_feed_change(change).unwrap();
            assert!(!matches!(change, Some(Change::Burned(_))), "a marker is in the feed: {change:?}");
        }
    }
    let verified = client.verify(&|_loans| ()).await.unwrap();
    assert!(verified.members.iter().all(|member| member.burned_ids == 0), "{verified:?}");
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exactly_one_of_several_simultaneous_payers_pays() {
    // Two of the payers share a shard.
    let payers = [(1, 0), (2, 0), (2, 1), (3, 0)].map(|(shard, index)| customer_on_shard(shard, 3, index));
    let clusters = SingleAndShardedClusters::with_customers(3, &payers, 1_000).await;
    for (number, home) in (1..=24).zip(payers.iter().cycle()) {
        let requests = payers.map(|payer| transfer(pay(id_at(*home, number), payer, BANK, 1)));
        let statuses = join_all(requests.iter().map(|request| clusters.sharded_cluster.send(request))).await;
        let created = statuses.iter().filter(|status| status.as_ref().unwrap()[0] == "created");
        assert_eq!(created.count(), 1, "{statuses:?}");
    }
    let accounts = clusters.sharded_cluster.client.lookup_accounts(&payers).await.unwrap();
    assert_eq!(accounts.iter().flatten().map(|payer| payer.debits_posted.get()).sum::<u128>(), 24);
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_id_away_from_home_costs_a_record() {
    let [anna, _, carl] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let before = record_counts(&clusters).await;
    for status in ["created", "exists"] {
        let events = vec![pay(id_at(anna, 1), anna, BANK, 1), pay(id_at(carl, 2), anna, BANK, 1)];
        clusters.expect(Request::Transfers(events), &[status; 2]).await;
        assert_eq!(record_counts(&clusters).await, [before[0] + 2, before[1], before[2] + 1]);
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_loan_events_and_assignments_use_an_id_once() {
    let [anna, bea, carl] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(Request::Json(PRODUCT.to_owned()), &["created"]).await;
    clusters.expect(command(&json!({"op": "day_end", "through": "2026-04-30"})), &["created"]).await;
    // Each customer's loan and receivable have the id of the account.
    let disburse = |id: u128, borrower: AccountId| {
        command(
            &json!({"op": "disburse", "id": id.to_string(), "loan_id": borrower.to_string(), "product_id": 7,
            "account_id": borrower.to_string(), "amount": 500}),
        )
    };
    let repay = |id: u128, borrower: AccountId| {
        command(&json!({"op": "repay", "id": id.to_string(), "loan_id": borrower.to_string(), "amount": 10}))
    };
    let pass = |id: u128, debtor: AccountId, to: AccountId| {
        command(&json!({"op": "pass_receivable", "id": id.to_string(), "receivable_id": debtor.to_string(),
            "from_account_id": carl.to_string(), "to_account_id": to.to_string(), "amount": 10}))
    };
    for (id, customer) in [(1, anna), (2, bea)] {
        let confirm = json!({"op": "confirm_receivable", "id": customer.to_string(), "amount": 100, "due_on": "2026-06-30",
            "debtor_account_id": customer.to_string(), "supplier_account_id": carl.to_string()});
        clusters.expect(command(&confirm), &["created"]).await;
        clusters.expect(disburse(id, customer), &["created"]).await;
    }
    expect_taken(&clusters, disburse(1, carl)).await;
    for (number, home) in [(10, anna), (20, bea), (30, carl)] {
        let [post, repayment, assignment] = [1, 2, 3].map(|offset| id_at(home, number + offset));
        let reservations = vec![reserve(number, anna, BANK, 3), reserve(number + 1, bea, BANK, 3)];
        clusters.expect(Request::Transfers(reservations), &["created"; 2]).await;
        for (first, second) in [
            (transfer(post_of_reservation(post, number)), transfer(post_of_reservation(post, number + 1))),
            (repay(repayment, anna), repay(repayment, bea)),
            (pass(assignment, anna, bea), pass(assignment, bea, anna)),
        ] {
            clusters.expect(first.clone(), &["created"]).await;
            expect_taken(&clusters, second).await;
            clusters.expect(first, &["exists"]).await;
        }
        expect_taken(&clusters, transfer(pay(repayment, bea, BANK, 1))).await;
        // Assignments have ids of their own.
        clusters.expect(transfer(pay(assignment, bea, BANK, 1)), &["created"]).await;

        // A void makes a rejection final, although the loan event has registered the id.
        let id = id_at(home, number + 4);
        clusters.expect(repay(id, carl), &["loan_not_found"]).await;
        let flags = TransferFlags::VOID_PENDING_TRANSFER;
        let void =
            Transfer { debit_account_id: carl, amount: Amount::ZERO, flags, ..post_of_reservation(id, 999) };
        clusters.expect(transfer(void), &["pending_transfer_not_found"]).await;
        clusters.expect(transfer(void), &["id_already_failed"]).await;
    }
    clusters.compare_balances(std::time::Duration::from_mins(1)).await.unwrap();
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_stay_used_after_splits() {
    // The first split moves the third quarter of the slots, and the second split the second quarter.
    let customers = [1, 2, 3].map(|quarter| customer_on_shard(quarter, 4, 0));
    let mut clusters = SingleAndShardedClusters::with_customers(1, &customers, 1_000).await;
    let mut payments = Vec::new();
    for shard in [2, 3] {
        for (home, payer) in customers.iter().flat_map(|home| customers.map(|payer| (*home, payer))) {
            let payment = pay(id_at(home, 1 + payments.len() as u128), payer, BANK, 1);
            clusters.expect(transfer(payment), &["created"]).await;
            payments.push(payment);
        }
        clusters.add_shard(shard).await;
    }
    for payment in payments {
        for other in customers.into_iter().filter(|other| *other != payment.debit_account_id) {
            expect_taken(&clusters, transfer(Transfer { debit_account_id: other, ..payment })).await;
        }
        clusters.expect(transfer(payment), &["exists"]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn marker_rejects_other_payers_after_its_segment_is_sealed() {
    let [anna, bea, carl] = customers();
    let clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let (cluster, id) = (&clusters.sharded_cluster, id_at(anna, 1));
    assert_eq!(cluster.send(&transfer(pay(id, bea, BANK, 1))).await.unwrap(), ["created"]);
    let filler: Vec<Transfer> =
        (2..).take(CHUNK_RECORDS).map(|number| pay(id_at(anna, 1_000 + number), BANK, anna, 1)).collect();
    for batch in filler.chunks(fen_book::EVENTS_MAX) {
        cluster.client.create_transfers(batch).await.unwrap();
    }
    let proposer = cluster.node.context().shard_router.proposer(GroupId(1)).unwrap();
    let is_sealed = async || {
        // A shard releases a sealed chunk with its next command.
        cluster.client.create_transfers(&filler[..1]).await.unwrap();
        proposer.group().read_local(|machine| machine.shard().tail_start().get() > 0).await.unwrap()
    };
    crate::test_cluster::wait_until("the first segment has left memory", is_sealed).await;
    for (payer, status) in [(anna, TAKEN), (carl, TAKEN), (bea, "exists")] {
        assert_eq!(cluster.send(&transfer(pay(id, payer, BANK, 1))).await.unwrap(), [status]);
    }
    clusters.stop().await;
}
