//! Cross-shard transfers that have the id of a reversal. Only those that mirror the payment are exempt. Also reversals
//! of payments between the bank's own accounts.

use super::cluster_pair::{
    Request, SingleAndShardedClusters, customer_on_shard, post_of_reservation, reserve,
};
use crate::test_cluster::{BANK, CNY, pay};
use fen_book::clearing::{Step, clearing_account, step_id};
use fen_book::reversal::{reversal_id, reversal_id_after_rejections};
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Code, Timestamp, Transfer, TransferFlags,
    TransferId,
};
use std::sync::atomic::Ordering;

/// One of the bank's own accounts, which cannot be overdrawn.
const BANK_FUND: AccountId = AccountId::new(u128::MAX << 64 | 2 << 32);

/// Returns two customers of the first shard, two of the second and one of the third.
fn customers() -> [AccountId; 5] {
    [(1, 0), (1, 1), (2, 0), (2, 1), (3, 0)].map(|(shard, index)| customer_on_shard(shard, 3, index))
}

fn transfer(event: Transfer) -> Request {
    Request::Transfers(vec![event])
}

fn reversal_event(payment: u128, payer: AccountId, payee: AccountId, amount: u128) -> Transfer {
    let id = reversal_id(TransferId::new(payment)).get();
    Transfer { user_data_128: payment, ..pay(id, payer, payee, amount) }
}

fn reversal(payment: u128, payer: AccountId, payee: AccountId, amount: u128) -> Request {
    transfer(reversal_event(payment, payer, payee, amount))
}

fn set_customer(account: AccountId, state: &str) -> Request {
    Request::Json(format!(
        r#"{{"op":"set_customer","account_id":"{account}","state":"{state}","ledger":156}}"#
    ))
}

/// Reserves 10 and posts it under the id `payment`.
async fn reserve_and_post(
    clusters: &mut SingleAndShardedClusters,
    payment: u128,
    payer: AccountId,
    payee: AccountId,
) {
    clusters.expect(transfer(reserve(payment + 100, payer, payee, 10)), &["created"]).await;
    clusters.expect(transfer(post_of_reservation(payment, payment + 100)), &["created"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mismatched_reversal_does_not_bypass_a_block() {
    let [anna, bea, carl, dora, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    for blocked in [carl, dora, emil] {
        clusters.expect(set_customer(blocked, "blocked"), &["created"]).await;
    }
    let mismatches =
        [(carl, anna, 500), (carl, anna, 5), (carl, bea, 10), (dora, anna, 10), (emil, anna, 10)];
    for (id, (payer, payee, amount)) in (10..).zip(mismatches) {
        clusters.expect(transfer(pay(id, anna, carl, 10)), &["created"]).await;
        reserve_and_post(&mut clusters, id + 10, anna, carl).await;
        clusters.expect(transfer(pay(id + 20, anna, bea, 10)), &["created"]).await;
        for payment in [id, id + 10, id + 20] {
            clusters.expect(reversal(payment, payer, payee, amount), &["customer_may_not_pay"]).await;
        }
    }
    clusters.expect(transfer(pay(40, anna, carl, 10)), &["created"]).await;
    clusters.expect(reversal(40, carl, anna, 10), &["created"]).await;
    clusters
        .expect(reversal(reversal_id(TransferId::new(40)).get(), emil, carl, 500), &["customer_may_not_pay"])
        .await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_reversal_is_an_ordinary_payment_to_a_restricted_payee() {
    let [anna, _, carl, ..] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(set_customer(anna, "active"), &["created"]).await;
    clusters.expect(transfer(pay(10, anna, carl, 10)), &["created"]).await;
    clusters.expect(reversal(10, carl, anna, 5), &["created"]).await;
    clusters.expect(reversal(11, carl, anna, 5), &["takes_back_nothing"]).await;
    reserve_and_post(&mut clusters, 12, anna, carl).await;
    clusters.expect(reversal(12, carl, anna, 10), &["created"]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_payee_returns_a_posted_reservation() {
    let [anna, bea, carl, ..] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(set_customer(carl, "blocked"), &["created"]).await;
    reserve_and_post(&mut clusters, 10, anna, carl).await;
    clusters.expect(reversal(10, carl, anna, 10), &["created"]).await;
    clusters.expect(reversal(10, carl, anna, 10), &["exists"]).await;

    // The reservation is posted in part, and a client has taken the id of the step that posts its leg.
    let taken = step_id(TransferId::new(111), Step::LegEnd).get();
    clusters.expect(transfer(pay(taken, BANK, carl, 1)), &["created"]).await;
    clusters.expect(transfer(reserve(111, bea, carl, 10)), &["created"]).await;
    let post = Transfer { amount: Amount::new(7), ..post_of_reservation(11, 111) };
    clusters.expect(transfer(post), &["created"]).await;
    clusters.expect(reversal(11, carl, bea, 7), &["created"]).await;
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_is_reversed_once_whichever_attempt_id_is_used() {
    let [anna, bea, carl, dora, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    for (id, payer, payee, is_reserved) in
        [(10, anna, carl, false), (20, bea, emil, true), (30, dora, carl, false)]
    {
        let attempt = |rejected: u64| {
            let attempt_id = reversal_id_after_rejections(TransferId::new(id), rejected);
            transfer(Transfer {
                id: attempt_id,
                user_data_64: rejected,
                ..reversal_event(id, payee, payer, 10)
            })
        };
        let rule = format!(r#"{{"op":"set_rule","account_id":"{payer}","total_max":"30"}}"#);
        clusters.expect(Request::Json(rule), &["created"]).await;
        if is_reserved {
            reserve_and_post(&mut clusters, id, payer, payee).await;
        } else {
            clusters.expect(transfer(pay(id, payer, payee, 10)), &["created"]).await;
        }
        clusters.expect(transfer(pay(id + 1, payer, payee, 20)), &["created"]).await;
        clusters.expect(attempt(9), &["takes_back_nothing"]).await;
        clusters.expect(set_customer(payee, "blocked"), &["created"]).await;
        for (rejected, status) in [(0, "created"), (1, "customer_may_not_pay"), (2, "customer_may_not_pay")] {
            clusters.expect(attempt(rejected), &[status]).await;
        }
        clusters.expect(set_customer(payee, "active"), &["created"]).await;
        clusters.expect(attempt(3), &["takes_back_nothing"]).await;
        clusters.expect(transfer(pay(id + 2, payer, payee, 10)), &["created"]).await;
        clusters.expect(transfer(pay(id + 3, payer, payee, 1)), &["exceeds_total_max"]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_event_with_the_id_of_a_reversal_is_not_exempt() {
    let [anna, _, carl, _, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    clusters.expect(set_customer(carl, "blocked"), &["created"]).await;
    reserve_and_post(&mut clusters, 10, anna, carl).await;
    let genuine = reversal_event(10, carl, anna, 10);
    let batch = Request::Transfers(vec![pay(genuine.id.get(), carl, emil, 10), genuine]);
    assert_eq!(clusters.sharded_cluster.send(&batch).await.unwrap()[0], "customer_may_not_pay");
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_id_does_not_bypass_the_check_of_a_reversal() {
    let [anna, _, carl, dora, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let with_repeated_id =
        |event: Transfer| Request::Transfers(vec![event, Transfer { code: Code::new(77), ..event }]);
    for (id, third_party) in [(10, dora), (11, emil)] {
        reserve_and_post(&mut clusters, id, anna, carl).await;
        let batch = with_repeated_id(reversal_event(id, third_party, anna, 10));
        assert_eq!(clusters.sharded_cluster.send(&batch).await.unwrap(), ["payee_not_allowed"; 2]);
    }
    // A retry gets the first outcome.
    reserve_and_post(&mut clusters, 12, anna, carl).await;
    let genuine = reversal_event(12, carl, anna, 10);
    clusters.expect(transfer(genuine), &["created"]).await;
    assert_eq!(clusters.sharded_cluster.send(&with_repeated_id(genuine)).await.unwrap()[0], "exists");
    clusters.stop().await;
}

/// Without registration, several shards accept the same id twice, so this has no counterpart on one shard.
#[tokio::test(flavor = "multi_thread")]
async fn reservation_with_the_same_id_on_another_shard_exempts_nothing() {
    let [anna, bea, carl, _, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_ids_unique_per_shard(3, &customers(), 1_000).await;
    clusters.expect(set_customer(carl, "blocked"), &["created"]).await;
    reserve_and_post(&mut clusters, 10, anna, carl).await;
    let post = Transfer { debit_account_id: emil, ..post_of_reservation(11, 110) };
    for (request, status) in [
        (transfer(reserve(110, emil, bea, 10)), "created"),
        (transfer(post), "created"),
        (reversal(11, carl, emil, 10), "customer_may_not_pay"),
    ] {
        assert_eq!(clusters.sharded_cluster.send(&request).await.unwrap(), [status]);
    }
    clusters.stop().await;
}

/// Several shards are stricter than one here, as `docs/concepts/consistency.md` describes.
#[tokio::test(flavor = "multi_thread")]
async fn mismatched_reversal_of_a_posted_reservation_is_rejected() {
    let [anna, bea, carl, dora, emil] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let mismatches = [(carl, anna, 500), (carl, bea, 10), (dora, anna, 10), (emil, anna, 10)];
    for (id, (payer, payee, amount)) in (10..).zip(mismatches) {
        reserve_and_post(&mut clusters, id, anna, carl).await;
        let request = reversal(id, payer, payee, amount);
        assert_eq!(clusters.single_shard_cluster.send(&request).await.unwrap(), ["created"]);
        assert_eq!(clusters.sharded_cluster.send(&request).await.unwrap(), ["payee_not_allowed"]);
    }
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vendor_who_was_not_the_payee_gets_no_refund() {
    let [anna, _, carl, vendor, _] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 50_000).await;
    for line in [
        r#"{"op":"put_product","id":7,"ledger":156}"#.to_owned(),
        r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned(),
        format!(
            r#"{{"op":"disburse_takings_loan","account_id":"{vendor}","loan_id":400,"product_id":7,"amount":10000,"fee":1400,"share":"13","final_on":"2027-01-01"}}"#
        ),
    ] {
        clusters.expect(Request::Json(line), &["created"]).await;
    }
    for (id, payee) in [(10, vendor), (11, carl), (12, carl)] {
        clusters.expect(transfer(reserve(id + 100, anna, payee, 10_000)), &["created"]).await;
        clusters.expect(transfer(post_of_reservation(id, id + 100)), &["created"]).await;
    }
    clusters.expect(reversal(12, carl, anna, 10_000), &["created"]).await;
    for payment in [11, reversal_id(TransferId::new(12)).get()] {
        let request = reversal(payment, vendor, anna, 10_000);
        assert_eq!(clusters.sharded_cluster.send(&request).await.unwrap(), ["payee_not_allowed"]);
    }
    let lookup = r#"{"op":"lookup_takings_loans","ids":[400]}"#;
    let loan = clusters.sharded_cluster.client.execute(lookup).await.unwrap();
    assert!(loan.contains(r#""repaid":"1300""#), "{loan}");
    clusters.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn account_opening_cannot_reference_a_clearing_account() {
    let [anna, bea, carl, ..] = customers();
    let mut clusters = SingleAndShardedClusters::with_customers(3, &[anna, carl], 1_000).await;
    clusters.expect(transfer(pay(10, anna, carl, 10)), &["created"]).await;
    let clearing = clearing_account(1, 2, CNY).unwrap();
    for (id, contra_account_id) in [(clearing, BANK), (bea, clearing)] {
        let request = Request::AccountOpenings(vec![AccountOpening {
            account: Account { id, ledger: CNY, code: Code::new(2), ..Account::default() },
            limit: Amount::ZERO,
            opening_debit: Amount::ZERO,
            opening_credit: Amount::new(5),
            contra_account_id,
            transfer_id: TransferId::new(11),
            reserved: [0; 3],
        }]);
        for cluster in [&clusters.single_shard_cluster, &clusters.sharded_cluster] {
            let error = cluster.send(&request).await.unwrap_err();
            assert!(error.contains("clearing account"), "{error}");
        }
    }
    clusters.finish().await;
}

/// Without registration, several shards accept the same event id twice, so this has no counterpart on one shard.
#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_loan_event_is_reversed_only_with_its_loan() {
    let [anna, _, carl, _, emil] = customers();
    let clusters = SingleAndShardedClusters::with_ids_unique_per_shard(3, &customers(), 1_000).await;
    let cluster = &clusters.sharded_cluster;
    let product = r#"{"op":"put_product","id":"7","ledger":156,"annual_rate":"12","periods":5,"period":{"unit":"month","every":1}}"#;
    let disburse = |event: u32, loan: u32, borrower: AccountId| {
        format!(
            r#"{{"op":"disburse","id":"{event}","loan_id":"{loan}","product_id":"7","account_id":"{borrower}","amount":500,"effective_on":"2026-04-30"}}"#
        )
    };
    for line in
        [product.to_owned(), disburse(777, 111, anna), disburse(777, 112, carl), disburse(111, 113, emil)]
    {
        assert_eq!(cluster.send(&Request::Json(line)).await.unwrap(), ["created"]);
    }

    let reverse = |fields: &str| Request::Json(format!(r#"{{"op":"reverse",{fields}}}"#));
    let error = cluster.send(&reverse(r#""id":"900","event_id":"777""#)).await.unwrap_err();
    assert!(error.contains("loan 111 on shard 1 and loan 112 on shard 2"), "{error}");
    // A loan with the id of an event is not a second match.
    for fields in [r#""id":"900","event_id":"777","loan_id":"111""#, r#""id":"901","event_id":"111""#] {
        assert_eq!(cluster.send(&reverse(fields)).await.unwrap(), ["created"], "{fields}");
    }
    clusters.stop().await;
}

async fn clusters_with_bank_fund(shards: u32) -> SingleAndShardedClusters {
    let mut clusters = SingleAndShardedClusters::with_customers(shards, &customers(), 1_000).await;
    let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let fund = Account { id: BANK_FUND, ledger: CNY, code: Code::new(4), flags, ..Account::default() };
    clusters.expect(Request::Accounts(vec![fund]), &["created"]).await;
    clusters
}

fn bank_reversal(payment: u128, rejected: u64) -> Transfer {
    let id = reversal_id_after_rejections(TransferId::new(payment), rejected);
    Transfer { id, user_data_64: rejected, ..reversal_event(payment, BANK_FUND, BANK, 10) }
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_between_bank_accounts_is_reversed_once() {
    let mut clusters = clusters_with_bank_fund(3).await;
    for id in 10..16 {
        clusters.expect(transfer(pay(id, BANK, BANK_FUND, 10)), &["created"]).await;
        reserve_and_post(&mut clusters, id + 10, BANK, BANK_FUND).await;
        for payment in [id, id + 10] {
            for (rejected, status) in [(1, "takes_back_nothing"), (0, "created"), (0, "exists")] {
                clusters.expect(transfer(bank_reversal(payment, rejected)), &[status]).await;
            }
        }
        let batch = vec![
            pay(id + 20, BANK, BANK_FUND, 10),
            bank_reversal(id + 20, 0),
            reserve(id + 130, BANK, BANK_FUND, 10),
            post_of_reservation(id + 30, id + 130),
            bank_reversal(id + 30, 0),
        ];
        clusters.expect(Request::Transfers(batch), &["created"; 5]).await;
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn attempts_to_reverse_a_bank_payment_share_a_shard() {
    let mut clusters = clusters_with_bank_fund(3).await;
    for id in 10..16 {
        clusters.expect(transfer(pay(id, BANK, BANK_FUND, 10)), &["created"]).await;
        let excessive = Transfer { amount: Amount::new(11), ..bank_reversal(id, 0) };
        clusters.expect(transfer(excessive), &["exceeds_credits"]).await;
        for (rejected, status) in [(0, "id_already_failed"), (1, "created"), (1, "exists")] {
            clusters.expect(transfer(bank_reversal(id, rejected)), &[status]).await;
        }
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_between_bank_accounts_is_reversed_once_across_splits() {
    let mut clusters = clusters_with_bank_fund(1).await;
    for id in 10..18 {
        clusters.expect(transfer(pay(id, BANK, BANK_FUND, 10)), &["created"]).await;
        reserve_and_post(&mut clusters, id + 10, BANK, BANK_FUND).await;
    }
    clusters.add_shard(2).await;
    for id in 30..38 {
        clusters.expect(transfer(pay(id, BANK, BANK_FUND, 10)), &["created"]).await;
    }
    let payments = || (10..18).chain(20..28).chain(30..38);
    for id in payments().step_by(2) {
        clusters.expect(transfer(bank_reversal(id, 0)), &["created"]).await;
    }
    clusters.add_shard(3).await;
    for id in payments() {
        let status = if id % 2 == 0 { "exists" } else { "created" };
        clusters.expect(transfer(bank_reversal(id, 0)), &[status]).await;
    }
    clusters.finish().await;
}

/// An imported reversal is routed by its own id, as all reversals are before behaviour version 6.
#[tokio::test(flavor = "multi_thread")]
async fn bank_payment_that_another_shard_reversed_is_not_reversed_again() {
    const SECOND_NS: u64 = 1_000_000_000;
    let mut clusters = SingleAndShardedClusters::with_customers(3, &customers(), 1_000).await;
    let fund = Account { id: BANK_FUND, ledger: CNY, code: Code::new(4), ..Account::default() };
    clusters.expect(Request::Accounts(vec![fund]), &["created"]).await;
    for id in 10..16 {
        clusters.expect(transfer(pay(id, BANK, BANK_FUND, 10)), &["created"]).await;
        let timestamp =
            Timestamp::new(clusters.clock.0.fetch_add(2 * SECOND_NS, Ordering::Relaxed) + SECOND_NS);
        let imported = Transfer { flags: TransferFlags::IMPORTED, timestamp, ..bank_reversal(id, 0) };
        clusters.expect(transfer(imported), &["created"]).await;
        clusters.expect(transfer(bank_reversal(id, 0)), &["exists_with_different_flags"]).await;
        clusters.expect(transfer(bank_reversal(id, 1)), &["takes_back_nothing"]).await;
    }
    clusters.finish().await;
}
