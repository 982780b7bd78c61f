//! Batches and concurrent requests whose events depend on each other across shards.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, linked, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, pay, post};
use fen_book::reversal::reversal_id;
use fen_book::{
    Account, AccountId, Code, CreateTransferStatus as Status, LedgerCode, Transfer, TransferFlags,
};

const CREATED: &str = "created";
const SHORT: &str = "exceeds_credits";
const NO_PAYEE: &str = "credit_account_not_found";
const CONSUMED: &str = "id_already_failed";

/// Starts clusters with three customers, who are on three shards and have 100 each.
async fn bank() -> (SingleAndShardedClusters, [AccountId; 3]) {
    let customers = [1, 2, 3].map(|shard| customer_on_shard(shard, 3, 0));
    (SingleAndShardedClusters::with_customers(3, &customers, 100).await, customers)
}

fn missing_account_of(customer: AccountId) -> AccountId {
    AccountId::new(customer.get() + 1)
}

#[tokio::test(flavor = "multi_thread")]
async fn later_events_spend_what_earlier_ones_bring() {
    let (mut clusters, [anna, ben, chen]) = bank().await;
    let sweep = Transfer { flags: TransferFlags::BALANCING_DEBIT, ..pay(13, anna, BANK, u128::MAX) };
    let round_trip = vec![pay(10, anna, ben, 100), pay(11, ben, chen, 200), pay(12, chen, anna, 250), sweep];
    clusters.expect(Request::Transfers(round_trip.clone()), &[CREATED; 4]).await;
    clusters.expect(Request::Transfers(round_trip), &["exists"; 4]).await;
    // The first payment takes the funds that the second would have had.
    let competing =
        vec![pay(20, chen, ben, 50), pay(21, ben, anna, 40), pay(22, ben, BANK, 20), pay(23, ben, BANK, 10)];
    clusters.expect(Request::Transfers(competing), &[CREATED, CREATED, SHORT, CREATED]).await;
    let with_fee = vec![pay(30, anna, ben, 40), linked(pay(31, ben, BANK, 30)), pay(32, ben, BANK, 1)];
    clusters.expect(Request::Transfers(with_fee), &[CREATED; 3]).await;
    let paid = pay(40, ben, chen, 9);
    let reversal = Transfer { user_data_128: 40, ..pay(reversal_id(paid.id).get(), chen, ben, 9) };
    clusters.expect(Request::Transfers(vec![paid, reversal]), &[CREATED; 2]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn later_events_spend_what_earlier_ones_do_not_take() {
    let (mut clusters, [anna, ben, chen]) = bank().await;
    let payroll = vec![
        pay(10, anna, missing_account_of(ben), 60),
        pay(11, anna, chen, 60),
        pay(12, anna, ben, 60),
        pay(13, anna, ben, 40),
    ];
    clusters.expect(Request::Transfers(payroll), &[NO_PAYEE, CREATED, SHORT, CREATED]).await;
    let reserved = vec![reserve(20, ben, missing_account_of(chen), 140), pay(21, ben, BANK, 40)];
    assert_eq!(clusters.send(Request::Transfers(reserved)).await.unwrap(), [NO_PAYEE, CREATED]);
    clusters.compare_balances(std::time::Duration::ZERO).await.unwrap();
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reservation_and_its_post_wait_together() {
    let (mut clusters, [anna, ben, chen]) = bank().await;
    let batch = vec![
        pay(10, anna, ben, 100),
        reserve(11, ben, chen, 200),
        post_of_reservation(12, 11),
        pay(13, chen, BANK, 300),
    ];
    clusters.expect(Request::Transfers(batch), &[CREATED; 4]).await;
    let unfunded = vec![reserve(20, ben, chen, 1), post_of_reservation(21, 20)];
    clusters.expect(Request::Transfers(unfunded.clone()), &[SHORT, "pending_transfer_not_found"]).await;
    clusters.expect(Request::Transfers(unfunded), &[CONSUMED; 2]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejection_has_the_status_of_one_book_and_no_later_credit_undoes_it() {
    let (mut clusters, [anna, ben, chen]) = bank().await;
    let dollars = [anna, chen].map(|customer| AccountId::new(customer.get() + 2));
    let accounts = dollars.map(|id| Account {
        id,
        ledger: LedgerCode::new(840),
        code: Code::new(2),
        ..Account::default()
    });
    clusters.expect(Request::Accounts(accounts.to_vec()), &[CREATED; 2]).await;
    let (mixed, other_ledger) =
        ("accounts_must_have_the_same_ledger", "transfer_must_have_the_same_ledger_as_accounts");
    let batch = vec![
        pay(10, anna, ben, 101),
        pay(11, anna, missing_account_of(ben), 101),
        pay(12, anna, dollars[1], 101),
        pay(13, dollars[0], dollars[1], 1),
        pay(14, dollars[0], ben, 1),
        pay(10, anna, ben, 101),
        pay(15, chen, anna, 100),
    ];
    clusters
        .expect(Request::Transfers(batch), &[SHORT, NO_PAYEE, mixed, other_ledger, mixed, CONSUMED, CREATED])
        .await;
    let corrected = (10..15).map(|id| pay(id, anna, ben, 1)).collect();
    clusters.expect(Request::Transfers(corrected), &[CONSUMED, CONSUMED, CREATED, CREATED, CREATED]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_batches_of_dependent_events_end() {
    let (mut clusters, customers) = bank().await;
    let around = |first_id: u128, count: usize, amount: u128| {
        let payment = |(id, position): (u128, usize)| {
            pay(id, customers[position % 3], customers[(position + 1) % 3], amount)
        };
        Request::Transfers((first_id..).zip(0..count).map(payment).collect())
    };
    clusters.expect(around(10_000, 3_000, 301), &vec![SHORT; 3_000]).await;
    clusters.expect(around(20_000, 150, 100), &[CREATED; 150]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_that_another_shard_rejects_takes_no_funds_from_a_concurrent_one() {
    let (clusters, [anna, ben, _]) = bank().await;
    let client = &clusters.sharded_cluster.client;
    for id in (10..90).step_by(4) {
        let doomed = post(client, pay(id, anna, missing_account_of(ben), 100));
        let there_and_back = async {
            [
                post(client, pay(id + 1, anna, BANK, 100)).await,
                post(client, pay(id + 2, BANK, anna, 100)).await,
            ]
        };
        assert_eq!(
            tokio::join!(doomed, there_and_back),
            (Status::CreditAccountNotFound, [Status::Created; 2])
        );
    }
    clusters.stop().await;
}
