//! Tests of the engine. The expected balances are calculated by hand, and read from the ledger.

mod attempts;
mod bank;
mod customers;
mod follow_ups;
mod listener;
mod parties;
mod recovery;

use crate::engine::OrderRequest;
use crate::error::InterbankError;
use crate::iso::{self, IsoMessageBody, IsoMessageKind, StatusCode};
use crate::payment::{PaymentRecord, RecallStatus, now_ms};
use crate::store::StoreTable;
use bank::{
    ANN_ACCOUNT, BEN_ACCOUNT, CASH_ACCOUNT, IN_DOUBT_ACCOUNT, SETTLEMENT_ACCOUNT, SUSPENSE_ACCOUNT,
    TestSchemeBank, money_from_euro_cents,
};
use serde_json::json;
use std::collections::BTreeSet;

fn status_and_reason_code(payment: &PaymentRecord) -> (&str, &str) {
    (payment.status_name(), payment.reason.as_ref().map_or("", |reason| &reason.code))
}

/// Returns the code and the reason of the last message, which must be a pacs.002.
fn last_sent_status(bank: &mut TestSchemeBank) -> (StatusCode, Option<String>) {
    let IsoMessageBody::Statuses(statuses) = &bank.sent_messages().last().unwrap().body else {
        panic!("not a status")
    };
    (statuses[0].code.clone(), statuses[0].reason.clone().map(|reason| reason.code))
}

/// Returns the number of different messages of a kind that the bank has sent.
fn count_distinct_sent_messages(bank: &mut TestSchemeBank, kind: IsoMessageKind) -> usize {
    let messages = bank.sent_messages().iter().filter(|message| message.body.kind() == kind);
    messages.map(|message| format!("{message:?}")).collect::<BTreeSet<_>>().len()
}

fn disburse_sample_loan(bank: &TestSchemeBank) {
    bank.execute_ledger_command(
        &json!({"op": "put_product", "id": "7", "ledger": 978, "daily_rate": "0.05", "periods": 5,
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "day_count": "act/365",
        "rounding": {"mode": "half_even", "to": "1"}}),
    );
    bank.execute_ledger_command(&json!({"op": "disburse", "id": "50", "loan_id": "5", "product_id": "7", "account_id": ANN_ACCOUNT.to_string(),
        "amount": "50000", "effective_on": "2026-01-05"}));
}

#[tokio::test]
async fn refunded_payer_owes_the_amount_after_a_late_settlement() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("rent", "800.00").await;
    assert_eq!(bank.expire_deadlines("rent").await.status_name(), "in_doubt");
    assert_eq!(
        (
            bank.posted_and_reserved(ANN_ACCOUNT),
            count_distinct_sent_messages(&mut bank, IsoMessageKind::StatusRequest)
        ),
        ((100_000, 80_000), 1)
    );
    bank.expire_deadlines("rent").await;
    assert_eq!(
        [ANN_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
        [(100_000, 0), (0, 80_000)]
    );
    // Neither a timeout nor the rejection of a duplicate resolves a payment in doubt.
    assert_eq!(bank.expire_deadlines("rent").await.status_name(), "in_doubt");
    assert_eq!(bank.receive_status_report("rent", Some("AM05")).await.status_name(), "in_doubt");
    assert_eq!(bank.engine().status_json().unwrap()["in_doubt"], 1);

    bank.post_transfer(2, ANN_ACCOUNT, CASH_ACCOUNT, 50_000);
    assert_eq!(status_and_reason_code(&bank.receive_status_report("rent", None).await), ("owed", "AM04"));
    assert_eq!(bank.expire_deadlines("rent").await.status_name(), "owed");
    assert_eq!(
        [IN_DOUBT_ACCOUNT, SETTLEMENT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
        [(-80_000, 0), (80_000, 0)]
    );
    bank.post_transfer(3, CASH_ACCOUNT, ANN_ACCOUNT, 30_001);
    assert_eq!(status_and_reason_code(&bank.expire_deadlines("rent").await), ("settled", ""));
    assert_eq!([ANN_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)), [(1, 0), (0, 0)]);
}

#[tokio::test]
async fn retention_deletes_finished_payments_and_keeps_open_ones() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("finished", "100.00").await;
    let finished = bank.receive_status_report("finished", None).await;
    let finished_message = finished.history.iter().find_map(|line| line.message_hash.clone()).unwrap();
    let open = bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await;
    bank.sent_messages();
    bank.restart_engine().await;
    let before = bank.journal_bytes();
    assert!(!before.windows(5).any(|bytes| bytes == b"Weber"), "names are encrypted");

    let after_days = |days: i64| now_ms() + days * 24 * 3_600_000;
    for (days, is_stored) in [(2, true), (31, true), (33, false)] {
        bank.engine().delete_expired_records(30, after_days(days)).unwrap();
        assert_eq!(bank.engine().lookup_payment("finished").is_ok(), is_stored, "after {days} days");
        assert_eq!(bank.engine().load_message(&finished_message).is_ok(), is_stored, "after {days} days");
    }
    assert!(!bank.journal_bytes().windows(16).any(|bytes| bytes == finished.id.to_bytes()));
    bank.restart_engine().await;
    bank.engine().load_message(open.history.last().unwrap().message_hash.as_ref().unwrap()).unwrap();
    assert_eq!(bank.receive_status_report("T1", None).await.status_name(), "credited");
    assert_eq!(bank.submit_sample_order("finished", "100.00").await.status_name(), "settled");
    assert_eq!(
        (
            bank.posted_and_reserved(ANN_ACCOUNT),
            count_distinct_sent_messages(&mut bank, IsoMessageKind::Transfer)
        ),
        ((90_500, 0), 1)
    );
}

#[tokio::test]
async fn position_limit_counts_reservations_and_funding() {
    let mut bank = TestSchemeBank::new("position_limit = '50.00'", None).await;
    assert_eq!(bank.submit_sample_order("a", "30.00").await.status_name(), "sent");
    assert_eq!(status_and_reason_code(&bank.submit_sample_order("b", "20.01").await), ("rejected", "AM23"));
    assert_eq!(bank.submit_sample_order("c", "20.00").await.status_name(), "sent");
    bank.receive_status_report("a", Some("AC01")).await;
    bank.post_transfer(2, SETTLEMENT_ACCOUNT, CASH_ACCOUNT, 1_000);
    let orders = (0..9).map(|index| {
        bank.engine().submit_order(TestSchemeBank::sample_order_request(&format!("d{index}"), "10.00"), "ann")
    });
    let results = super::run_concurrently(orders.collect()).await;
    assert_eq!(
        results.into_iter().filter(|result| result.as_ref().unwrap().status_name() == "sent").count(),
        4
    );
}

#[tokio::test]
async fn approval_and_resolution_need_a_second_user() {
    let mut bank = TestSchemeBank::new("approve_above = '100.00'", None).await;
    assert_eq!(bank.submit_sample_order("large", "100.01").await.status_name(), "held");
    assert!(matches!(
        bank.perform_operation("large", "approve", json!({}), "ann").await,
        Err(InterbankError::OwnProposal)
    ));
    assert_eq!(count_distinct_sent_messages(&mut bank, IsoMessageKind::Transfer), 0);
    assert_eq!(
        bank.perform_operation("large", "approve", json!({}), "bob").await.unwrap().status_name(),
        "sent"
    );
    assert!(bank.perform_operation("large", "cancel", json!({}), "bob").await.is_err());
    bank.expire_deadlines("large").await;
    for (user, outcome, status) in [
        ("ann", "rejected", "in_doubt"),
        ("ann", "rejected", "in_doubt"),
        ("bob", "settled", "in_doubt"),
        ("ann", "settled", "settled"),
    ] {
        let request = json!({"outcome": outcome, "evidence": "ticket 1"});
        assert_eq!(
            bank.perform_operation("large", "resolve", request, user).await.unwrap().status_name(),
            status
        );
    }
    bank.submit_sample_order("mistake", "500.00").await;
    assert_eq!(
        bank.perform_operation("mistake", "cancel", json!({}), "ann").await.unwrap().status_name(),
        "rejected"
    );
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (89_999, 0));
}

#[tokio::test]
async fn incoming_payment_is_credited_once_and_only_when_confirmed() {
    let mut bank = TestSchemeBank::new("", None).await;
    assert_eq!(
        status_and_reason_code(&bank.receive_incoming_payment("T0", 404, 100, "x").await),
        ("rejected", "AC01")
    );
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("AC01".to_owned())));
    assert_eq!(
        status_and_reason_code(&bank.receive_incoming_payment("T1", SETTLEMENT_ACCOUNT, 100, "x").await),
        ("rejected", "AC01")
    );
    for _copy in 0..2 {
        bank.receive_incoming_payment("T2", ANN_ACCOUNT, 500, "gift").await;
        assert_eq!(last_sent_status(&mut bank), (StatusCode::new("ACCP"), None));
    }
    bank.receive("another message", TestSchemeBank::sample_credit_transfer("T2", ANN_ACCOUNT, 500, "gift"))
        .await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("AM05".to_owned())));
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 500));
    bank.receive_status_report("T2", None).await;
    bank.receive_status_report("T2", None).await;
    bank.receive_incoming_payment("T3", ANN_ACCOUNT, 70, "too late").await;
    assert_eq!(
        status_and_reason_code(&bank.receive_status_report("T3", Some("AB05")).await),
        ("rejected", "AB05")
    );
    assert_eq!(bank.receive_status_report("T0", None).await.status_name(), "suspense");
    assert_eq!(
        [ANN_ACCOUNT, SUSPENSE_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
        [(100_500, 0), (100, 0)]
    );

    bank.receive_bytes(b"<Document><broken").await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("FF01".to_owned())));
    assert_eq!(bank.engine().newest_records(StoreTable::RejectedMessages, 10).unwrap().len(), 2);
}

#[tokio::test]
async fn acceptance_is_repeated_after_the_clearing_house_has_timed_out() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await;
    let first = last_sent_status(&mut bank);
    assert_ne!(first.0, StatusCode::REJECTED);
    bank.receive_status_report("T1", Some("AB05")).await;
    assert!(bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await.state.is_rejected());
    assert_eq!((last_sent_status(&mut bank), bank.posted_and_reserved(ANN_ACCOUNT)), (first, (100_000, 0)));
}

#[tokio::test]
async fn loan_is_disbursed_once_and_repaid_by_payment_reference() {
    let mut bank = TestSchemeBank::new("", None).await;
    disburse_sample_loan(&bank);
    for _attempt in 0..2 {
        let order = OrderRequest {
            id: None,
            amount: None,
            loan: Some("5".to_owned()),
            ..TestSchemeBank::sample_order_request("", "")
        };
        bank.engine().submit_order(order, "ann").await.unwrap();
    }
    bank.receive_status_report("loan-5", None).await;
    for (id, account, text, status) in [
        ("T1", ANN_ACCOUNT, "Loan 5", "credited"),
        ("T2", SUSPENSE_ACCOUNT, "LOAN-5 May", "credited"),
        ("T3", SUSPENSE_ACCOUNT, "LOAN 6", "suspense"),
        ("T4", BEN_ACCOUNT, "LOAN 5", "credited"),
    ] {
        bank.receive_incoming_payment(id, account, 1_000, text).await;
        assert_eq!(bank.receive_status_report(id, None).await.status_name(), status, "{id}");
    }
    assert_eq!(
        (bank.posted_and_reserved(ANN_ACCOUNT), bank.posted_and_reserved(SUSPENSE_ACCOUNT)),
        ((100_000, 0), (1_000, 0))
    );
    assert_eq!(bank.loan_json(5)["payoff"], "48000");
    assert!(bank.perform_operation("T3", "assign", json!({"account": "404"}), "ann").await.is_err());
    bank.perform_operation("T3", "return", json!({}), "ann").await.unwrap();
    assert!(
        bank.perform_operation("T3", "assign", json!({"loan": "5"}), "ann").await.is_err(),
        "it is being returned"
    );
}

#[tokio::test]
async fn returns_and_recalls_move_money_back_once() {
    let mut bank = TestSchemeBank::new("", None).await;
    // The return overtakes the status of its payment.
    bank.submit_sample_order("rent", "100.00").await;
    for _copy in 0..2 {
        assert_eq!(bank.receive_return("rent", "R1", 10_000).await.status_name(), "credited");
    }
    assert_eq!(bank.receive_return("rent", "R2", 10_000).await.status_name(), "suspense");
    assert!(bank.perform_operation("rent", "recall", json!({"reason": "DUPL"}), "ann").await.is_err());
    assert_eq!(
        (bank.payment_after_action("rent").await.status_name(), bank.posted_and_reserved(ANN_ACCOUNT)),
        ("settled", (100_000, 0))
    );

    for id in ["T1", "T2"] {
        bank.receive_incoming_payment(id, ANN_ACCOUNT, 5_000, "gift").await;
        let payment = bank.receive_status_report(id, None).await;
        let (original, reason) = (bank.engine().original_reference(&payment), iso::Reason::new("FRAD"));
        bank.receive(
            "recall",
            IsoMessageBody::Recalls(vec![iso::RecallRequest { id: format!("C-{id}"), original, reason }]),
        )
        .await;
    }
    // The clearing house rejects the first return, so the clerk accepts the recall again.
    for rejection in [Some("NOOR"), None] {
        bank.perform_operation("T1", "accept-recall", json!({}), "ann").await.unwrap();
        let payment = bank.perform_operation("T1", "accept-recall", json!({}), "ann").await.unwrap();
        bank.receive_status_report(&payment.follow_up.latest_return_id.unwrap().to_string(), rejection).await;
    }
    let payment = bank.perform_operation("T1", "return", json!({}), "ann").await.unwrap();
    assert_eq!(payment.follow_up.recall.unwrap().status, RecallStatus::Accepted);
    assert_eq!(
        (
            bank.posted_and_reserved(ANN_ACCOUNT),
            count_distinct_sent_messages(&mut bank, IsoMessageKind::Return)
        ),
        ((105_000, 0), 2)
    );

    bank.post_transfer(2, ANN_ACCOUNT, CASH_ACCOUNT, 105_000);
    let payment = bank.perform_operation("T2", "accept-recall", json!({}), "ann").await.unwrap();
    assert_eq!(payment.follow_up.recall.unwrap().rejection_reason_code.as_deref(), Some("AM04"));
    assert_eq!(count_distinct_sent_messages(&mut bank, IsoMessageKind::RecallResolution), 1);
}

#[tokio::test]
async fn statement_resolves_in_doubt_payments_and_reports_differences() {
    let mut bank = TestSchemeBank::new("", None).await;
    let mut entries = Vec::new();
    for (id, listed) in [("in doubt", Some(1_000)), ("other amount", Some(999)), ("unlisted", None)] {
        let payment = bank.submit_sample_order(id, "10.00").await;
        entries.extend(listed.map(|minor| (payment.id.to_string(), minor)));
    }
    bank.expire_deadlines("in doubt").await;
    let date = bank.receive_status_report("unlisted", None).await.settlement_date().unwrap();
    entries.extend([("stranger".to_owned(), 5), entries[0].clone()]);
    let entry = |(id, minor): (String, u128)| {
        format!(
            "<Ntry><Amt Ccy='EUR'>{}</Amt><CdtDbtInd>DBIT</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts>
             <NtryDtls><TxDtls><Refs><TxId>{id}</TxId></Refs></TxDtls></NtryDtls></Ntry>",
            money_from_euro_cents(minor).to_decimal_string()
        )
    };
    let (entries, created) = (entries.into_iter().map(entry).collect::<Vec<_>>().concat(), bank::later());
    let statement = format!(
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:camt.053.001.08'><BkToCstmrStmt>
         <GrpHdr><MsgId>statement</MsgId><CreDtTm>{created}</CreDtTm></GrpHdr>
         <Stmt><Id>S1</Id><Acct><Id><Othr><Id>bank</Id></Othr></Id></Acct>
         <Bal><Tp><CdOrPrtry><Cd>CLBD</Cd></CdOrPrtry></Tp><Amt Ccy='EUR'>30.04</Amt><CdtDbtInd>DBIT</CdtDbtInd>
         <Dt><Dt>{date}</Dt></Dt></Bal>{entries}</Stmt></BkToCstmrStmt></Document>"
    );
    bank.receive_bytes(statement.as_bytes()).await;

    assert_eq!(bank.payment_after_action("in doubt").await.status_name(), "settled");
    let report = bank.engine().newest_records(StoreTable::Reconciliations, 1).unwrap().remove(0);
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
