//! Tests of the engine. The expected balances are calculated by hand, and read from the ledger.

mod bank;
mod listener;

use crate::engine::OrderRequest;
use crate::error::InterbankError;
use crate::iso::{self, Body, Kind, StatusCode};
use crate::machine::PaymentEvent;
use crate::payment::{PaymentRecord, RecallStatus, now_ms};
use crate::store::StoreTable;
use bank::{ANN, CASH, IN_DOUBT, SETTLEMENT, SUSPENSE, SchemeBank, WriteFailure, euros};
use serde_json::json;
use std::collections::BTreeSet;

fn reason(payment: &PaymentRecord) -> (&str, &str) {
    (payment.status(), payment.reason.as_ref().map_or("", |reason| &reason.code))
}

/// Returns the code and the reason of the last message, which must be a pacs.002.
fn last_status(bank: &mut SchemeBank) -> (StatusCode, Option<String>) {
    let Body::Statuses(statuses) = &bank.sent().last().unwrap().body else { panic!("not a status") };
    (statuses[0].code.clone(), statuses[0].reason.clone().map(|reason| reason.code))
}

/// Returns the number of different messages of a kind that the bank has sent.
fn sent(bank: &mut SchemeBank, kind: Kind) -> usize {
    let messages = bank.sent().iter().filter(|message| message.body.kind() == kind);
    messages.map(|message| format!("{message:?}")).collect::<BTreeSet<_>>().len()
}

fn lend(bank: &SchemeBank) {
    bank.exec(&json!({"op": "put_product", "id": "7", "ledger": 978, "daily_rate": "0.05", "periods": 5,
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "day_count": "act/365",
        "rounding": {"mode": "half_even", "to": "1"}}));
    bank.exec(&json!({"op": "disburse", "id": "50", "loan_id": "5", "product_id": "7", "account_id": ANN.to_string(),
        "amount": "50000", "effective_on": "2026-01-05"}));
}

/// Takes payments through every kind of posting, and returns the number of attempts to write to the ledger.
async fn day_of_payments(failure: Option<WriteFailure>) -> usize {
    let mut bank = SchemeBank::new("", failure).await;
    lend(&bank);
    bank.pay("settles", "100.00").await;
    bank.report("settles", None).await;
    bank.pay("rejected", "10.00").await;
    bank.report("rejected", Some("AC01")).await;
    for (id, amount, rejection) in
        [("settles late", "200.00", None), ("rejected late", "20.00", Some("AB05"))]
    {
        bank.pay(id, amount).await;
        bank.elapse(id).await;
        bank.elapse(id).await;
        bank.report(id, rejection).await;
    }
    bank.report("rejected", None).await;
    bank.return_of("settles", "R1", 4_000).await;
    for (id, account, minor, text) in [("T1", ANN, 700, "gift"), ("T2", SUSPENSE, 3_000, "no reference")] {
        bank.incoming(id, account, minor, text).await;
        bank.report(id, None).await;
    }
    bank.operate("T2", "assign", json!({"loan": "5"}), "ann").await.unwrap();
    let returned = bank.operate("T1", "return", json!({}), "ann").await.unwrap();
    bank.report(&returned.follow_up.returned_by.unwrap().to_string(), None).await;

    let paid = 10_000 + 1_000 + 20_000 - 4_000;
    let expected = [(150_000 - paid, 0), (paid - 3_000, 0), (0, 0), (0, 0)];
    assert_eq!([ANN, SETTLEMENT, IN_DOUBT, SUSPENSE].map(|id| bank.balance(id)), expected, "{failure:?}");
    assert_eq!(bank.loan(5)["payoff"], "47000", "{failure:?}");
    assert_eq!([Kind::Transfer, Kind::Return].map(|kind| sent(&mut bank, kind)), [4, 1], "{failure:?}");
    bank.writes()
}

#[tokio::test]
async fn restart_before_or_after_any_posting_changes_no_balance() {
    assert_eq!(day_of_payments(None).await, 25);
    for failure in [WriteFailure::BeforeItIsApplied, WriteFailure::AfterItIsApplied] {
        assert_eq!(day_of_payments(Some(failure)).await, 50);
    }
}

#[tokio::test]
async fn payer_is_restored_and_then_owes_a_late_settlement() {
    let mut bank = SchemeBank::new("", None).await;
    bank.pay("rent", "800.00").await;
    assert_eq!(bank.elapse("rent").await.status(), "in_doubt");
    assert_eq!((bank.balance(ANN), sent(&mut bank, Kind::StatusRequest)), ((100_000, 80_000), 1));
    bank.elapse("rent").await;
    assert_eq!([ANN, IN_DOUBT].map(|id| bank.balance(id)), [(100_000, 0), (0, 80_000)]);
    // Neither time nor the rejection of a duplicate ends the doubt.
    assert_eq!(bank.elapse("rent").await.status(), "in_doubt");
    assert_eq!(bank.report("rent", Some("AM05")).await.status(), "in_doubt");
    assert_eq!(bank.engine().status().unwrap()["in_doubt"], 1);

    bank.transfer(2, ANN, CASH, 50_000);
    assert_eq!(reason(&bank.report("rent", None).await), ("owed", "AM04"));
    assert_eq!(bank.elapse("rent").await.status(), "owed");
    assert_eq!([IN_DOUBT, SETTLEMENT].map(|id| bank.balance(id)), [(-80_000, 0), (80_000, 0)]);
    bank.transfer(3, CASH, ANN, 30_001);
    assert_eq!(reason(&bank.elapse("rent").await), ("settled", ""));
    assert_eq!([ANN, IN_DOUBT].map(|id| bank.balance(id)), [(1, 0), (0, 0)]);
}

#[tokio::test]
async fn repeated_order_pays_once_even_without_the_state_directory() {
    let mut bank = SchemeBank::new("", None).await;
    bank.pay("rent", "100.00").await;
    bank.pay("rent", "100.00").await;
    let other = bank.engine().order(SchemeBank::request("rent", "100.01"), "ann").await;
    assert!(matches!(other, Err(InterbankError::Conflict(_))));
    bank.report("rent", None).await;
    bank.incoming("T1", ANN, 500, "gift").await;
    bank.report("T1", None).await;
    assert_eq!(sent(&mut bank, Kind::Transfer), 1);

    bank.lose_state().await;
    assert_eq!(bank.pay("rent", "100.00").await.status(), "settled");
    assert_eq!(bank.incoming("T1", ANN, 500, "gift").await.status(), "credited");
    bank.lose_state().await;
    assert_eq!(reason(&bank.pay("rent", "5.00").await), ("rejected", "AM05"));
    assert_eq!((bank.balance(ANN), sent(&mut bank, Kind::Transfer)), ((90_500, 0), 1));
}

/// Applies an event to a payment while one of the bank's accounts is closed, and then opens that account again.
async fn stall(bank: &mut SchemeBank, id: &str, event: PaymentEvent, (reservation, account): (u64, u128)) {
    bank.close(reservation, account);
    let engine = bank.engine().clone();
    let mut edit = engine.open(engine.lookup(id).unwrap().id).await.unwrap();
    assert!(engine.apply(&mut edit, event));
    for _attempt in 0..3 {
        assert!(engine.commit(&mut edit).await.is_err());
    }
    let payment = engine.lookup(id).unwrap();
    assert_eq!((payment.status(), &engine.status().unwrap()["stalled"]), ("stalled", &json!(1)));
    assert!(payment.history.last().unwrap().text.ends_with("account_already_closed"), "{payment:?}");
    bank.reopen(reservation);
}

#[tokio::test]
async fn payment_stalls_while_an_account_of_the_bank_is_closed_and_then_posts_once() {
    let mut bank = SchemeBank::new("", None).await;
    bank.pay("rent", "100.00").await;
    bank.elapse("rent").await;
    stall(&mut bank, "rent", PaymentEvent::RestoreDue, (10, IN_DOUBT)).await;
    assert_eq!(bank.payment("rent").await.status(), "in_doubt");
    stall(&mut bank, "rent", PaymentEvent::Settled, (20, SETTLEMENT)).await;
    assert_eq!(bank.payment("rent").await.status(), "settled");
    bank.incoming("T1", 404, 700, "unknown payee").await;
    stall(&mut bank, "T1", PaymentEvent::Settled, (30, SUSPENSE)).await;
    assert_eq!(bank.payment("T1").await.status(), "suspense");
    assert_eq!(bank.engine().status().unwrap()["stalled"], 0);

    // Without the journal, the ids that were posted are found again.
    bank.lose_state().await;
    bank.pay("rent", "100.00").await;
    bank.incoming("T1", 404, 700, "unknown payee").await;
    assert_eq!(bank.report("rent", None).await.status(), "settled");
    assert_eq!(bank.report("T1", None).await.status(), "suspense");
    let balances = [ANN, SETTLEMENT, IN_DOUBT, SUSPENSE].map(|id| bank.balance(id));
    assert_eq!(balances, [(90_000, 0), (9_300, 0), (0, 0), (700, 0)]);
}

#[tokio::test]
async fn retention_deletes_finished_payments_and_keeps_open_ones() {
    let mut bank = SchemeBank::new("", None).await;
    bank.pay("finished", "100.00").await;
    let finished = bank.report("finished", None).await;
    let finished_message = finished.history.iter().find_map(|line| line.message.clone()).unwrap();
    let open = bank.incoming("T1", ANN, 500, "gift").await;
    bank.sent();
    bank.restart().await;
    let before = bank.journal();
    assert!(!before.windows(5).any(|bytes| bytes == b"Weber"), "names are encrypted");

    let after_days = |days: i64| now_ms() + days * 24 * 3_600_000;
    for (days, is_stored) in [(2, true), (31, true), (33, false)] {
        bank.engine().expire(30, after_days(days)).unwrap();
        assert_eq!(bank.engine().lookup("finished").is_ok(), is_stored, "after {days} days");
        assert_eq!(bank.engine().message(&finished_message).is_ok(), is_stored, "after {days} days");
    }
    assert!(!bank.journal().windows(16).any(|bytes| bytes == finished.id.bytes()));
    bank.restart().await;
    bank.engine().message(open.history.last().unwrap().message.as_ref().unwrap()).unwrap();
    assert_eq!(bank.report("T1", None).await.status(), "credited");
    assert_eq!(bank.pay("finished", "100.00").await.status(), "settled");
    assert_eq!((bank.balance(ANN), sent(&mut bank, Kind::Transfer)), ((90_500, 0), 1));
}

#[tokio::test]
async fn position_limit_counts_reservations_and_funding() {
    let mut bank = SchemeBank::new("position_limit = '50.00'", None).await;
    assert_eq!(bank.pay("a", "30.00").await.status(), "sent");
    assert_eq!(reason(&bank.pay("b", "20.01").await), ("rejected", "AM23"));
    assert_eq!(bank.pay("c", "20.00").await.status(), "sent");
    bank.report("a", Some("AC01")).await;
    bank.transfer(2, SETTLEMENT, CASH, 1_000);
    let orders =
        (0..9).map(|index| bank.engine().order(SchemeBank::request(&format!("d{index}"), "10.00"), "ann"));
    let results = super::run_all(orders.collect()).await;
    assert_eq!(results.into_iter().filter(|result| result.as_ref().unwrap().status() == "sent").count(), 4);
}

#[tokio::test]
async fn approval_and_resolution_need_a_second_user() {
    let mut bank = SchemeBank::new("approve_above = '100.00'", None).await;
    assert_eq!(bank.pay("large", "100.01").await.status(), "held");
    assert!(matches!(
        bank.operate("large", "approve", json!({}), "ann").await,
        Err(InterbankError::Forbidden(_))
    ));
    assert_eq!(sent(&mut bank, Kind::Transfer), 0);
    assert_eq!(bank.operate("large", "approve", json!({}), "bob").await.unwrap().status(), "sent");
    assert!(bank.operate("large", "cancel", json!({}), "bob").await.is_err());
    bank.elapse("large").await;
    for (user, outcome, status) in [
        ("ann", "rejected", "in_doubt"),
        ("ann", "rejected", "in_doubt"),
        ("bob", "settled", "in_doubt"),
        ("ann", "settled", "settled"),
    ] {
        let request = json!({"outcome": outcome, "evidence": "ticket 1"});
        assert_eq!(bank.operate("large", "resolve", request, user).await.unwrap().status(), status);
    }
    bank.pay("mistake", "500.00").await;
    assert_eq!(bank.operate("mistake", "cancel", json!({}), "ann").await.unwrap().status(), "rejected");
    assert_eq!(bank.balance(ANN), (89_999, 0));
}

#[tokio::test]
async fn incoming_payment_is_credited_once_and_only_when_confirmed() {
    let mut bank = SchemeBank::new("", None).await;
    assert_eq!(reason(&bank.incoming("T0", 404, 100, "x").await), ("rejected", "AC01"));
    assert_eq!(last_status(&mut bank), (StatusCode::Rejected, Some("AC01".to_owned())));
    assert_eq!(reason(&bank.incoming("T1", SETTLEMENT, 100, "x").await), ("rejected", "AC01"));
    for _copy in 0..2 {
        bank.incoming("T2", ANN, 500, "gift").await;
        assert_eq!(last_status(&mut bank), (StatusCode::Accepted, None));
    }
    bank.receive("another message", SchemeBank::credit_transfer("T2", ANN, 500, "gift")).await;
    assert_eq!(last_status(&mut bank), (StatusCode::Rejected, Some("AM05".to_owned())));
    assert_eq!(bank.balance(ANN), (100_000, 500));
    bank.report("T2", None).await;
    bank.report("T2", None).await;
    bank.incoming("T3", ANN, 70, "too late").await;
    assert_eq!(reason(&bank.report("T3", Some("AB05")).await), ("rejected", "AB05"));
    assert_eq!(bank.report("T0", None).await.status(), "suspense");
    assert_eq!([ANN, SUSPENSE].map(|id| bank.balance(id)), [(100_500, 0), (100, 0)]);

    bank.receive_bytes(b"<Document><broken").await;
    assert_eq!(last_status(&mut bank), (StatusCode::Rejected, Some("FF01".to_owned())));
    assert_eq!(bank.engine().newest(StoreTable::RejectedMessages, 10).unwrap().len(), 2);
}

#[tokio::test]
async fn acceptance_is_repeated_after_the_clearing_house_has_timed_out() {
    let mut bank = SchemeBank::new("", None).await;
    bank.incoming("T1", ANN, 500, "gift").await;
    let first = last_status(&mut bank);
    assert_ne!(first.0, StatusCode::Rejected);
    bank.report("T1", Some("AB05")).await;
    assert!(bank.incoming("T1", ANN, 500, "gift").await.state.is_rejected());
    assert_eq!((last_status(&mut bank), bank.balance(ANN)), (first, (100_000, 0)));
}

#[tokio::test]
async fn loan_is_paid_out_once_and_repaid_by_reference() {
    let mut bank = SchemeBank::new("", None).await;
    lend(&bank);
    for _attempt in 0..2 {
        let order = OrderRequest {
            id: None,
            amount: None,
            loan: Some("5".to_owned()),
            ..SchemeBank::request("", "")
        };
        bank.engine().order(order, "ann").await.unwrap();
    }
    bank.report("loan-5", None).await;
    for (id, account, text, status) in [
        ("T1", ANN, "Loan 5", "credited"),
        ("T2", SUSPENSE, "LOAN-5 May", "credited"),
        ("T3", SUSPENSE, "LOAN 6", "suspense"),
        ("T4", CASH, "LOAN 5", "credited"),
    ] {
        bank.incoming(id, account, 1_000, text).await;
        assert_eq!(bank.report(id, None).await.status(), status, "{id}");
    }
    assert_eq!((bank.balance(ANN), bank.balance(SUSPENSE)), ((100_000, 0), (1_000, 0)));
    assert_eq!(bank.loan(5)["payoff"], "48000");
    assert!(bank.operate("T3", "assign", json!({"account": "404"}), "ann").await.is_err());
    bank.operate("T3", "return", json!({}), "ann").await.unwrap();
    assert!(bank.operate("T3", "assign", json!({"loan": "5"}), "ann").await.is_err(), "it is being returned");
}

#[tokio::test]
async fn returns_and_recalls_move_money_back_once() {
    let mut bank = SchemeBank::new("", None).await;
    // The return overtakes the status of its payment.
    bank.pay("rent", "100.00").await;
    for _copy in 0..2 {
        assert_eq!(bank.return_of("rent", "R1", 10_000).await.status(), "credited");
    }
    assert_eq!(bank.return_of("rent", "R2", 10_000).await.status(), "suspense");
    assert!(bank.operate("rent", "recall", json!({"reason": "DUPL"}), "ann").await.is_err());
    assert_eq!((bank.payment("rent").await.status(), bank.balance(ANN)), ("settled", (100_000, 0)));

    for id in ["T1", "T2"] {
        bank.incoming(id, ANN, 5_000, "gift").await;
        let payment = bank.report(id, None).await;
        let (original, reason) = (bank.engine().original(&payment), iso::Reason::new("FRAD"));
        bank.receive("recall", Body::Recalls(vec![iso::Recall { id: format!("C-{id}"), original, reason }]))
            .await;
    }
    // The clearing house rejects the first return, so the clerk accepts the recall again.
    for rejection in [Some("NOOR"), None] {
        bank.operate("T1", "accept-recall", json!({}), "ann").await.unwrap();
        let payment = bank.operate("T1", "accept-recall", json!({}), "ann").await.unwrap();
        bank.report(&payment.follow_up.returned_by.unwrap().to_string(), rejection).await;
    }
    let payment = bank.operate("T1", "return", json!({}), "ann").await.unwrap();
    assert_eq!(payment.follow_up.recall.unwrap().status, RecallStatus::Accepted);
    assert_eq!((bank.balance(ANN), sent(&mut bank, Kind::Return)), ((105_000, 0), 2));

    bank.transfer(2, ANN, CASH, 105_000);
    let payment = bank.operate("T2", "accept-recall", json!({}), "ann").await.unwrap();
    assert_eq!(payment.follow_up.recall.unwrap().answer.as_deref(), Some("AM04"));
    assert_eq!(sent(&mut bank, Kind::Resolution), 1);
}

#[tokio::test]
async fn statement_ends_doubt_and_shows_each_difference() {
    let mut bank = SchemeBank::new("", None).await;
    let mut entries = Vec::new();
    for (id, listed) in [("in doubt", Some(1_000)), ("other amount", Some(999)), ("unlisted", None)] {
        let payment = bank.pay(id, "10.00").await;
        entries.extend(listed.map(|minor| (payment.id.to_string(), minor)));
    }
    bank.elapse("in doubt").await;
    let date = bank.report("unlisted", None).await.settlement_date().unwrap();
    entries.extend([("stranger".to_owned(), 5), entries[0].clone()]);
    let entry = |(id, minor): (String, u128)| iso::Entry {
        amount: euros(minor),
        is_booked: true,
        transaction_id: Some(id),
        ..iso::Entry::default()
    };
    let statement = iso::Statement {
        id: "S1".to_owned(),
        account: "bank".to_owned(),
        opening: None,
        closing: Some(iso::Balance { amount: euros(3_004), is_credit: false, date }),
        entries: entries.into_iter().map(entry).collect(),
    };
    bank.receive("statement", Body::Statements(vec![statement])).await;

    assert_eq!(bank.payment("in doubt").await.status(), "settled");
    let report = bank.engine().newest(StoreTable::Reconciliations, 1).unwrap().remove(0);
    let differences = report["differences"].as_array().unwrap().iter();
    let differences: Vec<_> =
        differences.map(|difference| json!([difference["kind"], difference["amount"]])).collect();
    let expected = json!([
        ["balance_differs", "-10.04"],
        ["amount_differs", "9.99"],
        ["unknown_entry", "0.05"],
        ["listed_twice", "10.00"],
        ["not_listed", "10.00"]
    ]);
    assert_eq!((json!(differences), &report["matched"]), (expected, &json!(1)));
}
