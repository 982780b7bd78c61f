//! What a scheme expects beside the answer to a payment: message ids, reasons, acknowledgements and later statuses.

use super::bank::{ANN_ACCOUNT, SUSPENSE_ACCOUNT, TestSchemeBank, later, money_from_euro_cents};
use super::{last_sent_status, status_and_reason_code};
use crate::iso::{self, IsoMessageBody, IsoMessageKind, StatusCode};
use crate::payment::{PaymentRecord, now_ms};
use crate::store::StoreTable;
use serde_json::json;

/// The Federal Reserve's rules, for the test bank's currency and BICs.
const FEDNOW: &str = "unique_key = 'message'\nreturns = 'like-payments'\nscreening = 'payments'
    messages.guideline = 'fednow'\nstatuses.settled = ['ACCP', 'ACWP']
    follow_ups = { acknowledge_receipt = true, confirm_recall = true }";

/// Decides the only open screening case, and lets the payment's timer fire.
async fn decide(bank: &mut TestSchemeBank, id: &str, decision: &str) -> PaymentRecord {
    let cases = bank.call_screening("GET", "cases", "ann", "");
    let route = format!("cases/{}", cases["cases"][0]["id"].as_str().unwrap());
    let proposal = json!({"decision": decision, "reason": "checked"}).to_string();
    bank.call_screening("POST", &format!("{route}/propose"), "ann", &proposal);
    bank.call_screening(
        "POST",
        &format!("{route}/approve"),
        "ben",
        &json!({"decision": decision}).to_string(),
    );
    let payment = bank.payment_after_action(id).await;
    bank.engine().on_timer(payment.id).await.unwrap();
    bank.payment_after_action(id).await
}

fn sent_status_codes(bank: &mut TestSchemeBank) -> Vec<String> {
    let code = |message: &iso::IsoMessage| {
        let IsoMessageBody::Statuses(items) = &message.body else { return None };
        Some(items[0].code.as_str().to_owned())
    };
    bank.sent_messages().iter().filter_map(code).collect()
}

#[tokio::test]
async fn message_id_has_the_date_of_the_reservation_even_after_the_journal_is_lost() {
    let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
    let first = bank.submit_sample_order("rent", "100.00").await;
    let id = bank.sent_messages()[0].id.clone();
    // The ledger's clock is at 23:13 on 14 November 2023 in Brussels.
    assert_eq!(id, format!("20231114COBADEFFX{}", &first.id.to_string()[14..]));
    bank.restart_with_empty_state().await;
    bank.submit_sample_order("rent", "100.00").await;
    assert_eq!(bank.sent_messages()[1].id, id);
    assert_eq!(bank.receive_status_report(&id, None).await.status_name(), "settled");
}

#[tokio::test]
async fn message_id_of_a_held_payment_has_the_date_of_its_release_even_after_a_restore() {
    let mut bank = TestSchemeBank::with_profile(FEDNOW, "approve_above = '50.00'", None).await;
    bank.submit_sample_order("rent", "100.00").await;
    let held = bank.take_snapshot().await;
    bank.perform_operation("rent", "approve", json!({}), "bob").await.unwrap();
    let id = bank.sent_messages()[0].id.clone();
    assert!(id.as_str() > "2026", "the ledger reserved it in 2023, but {id} was sent today");
    bank.restart_with_empty_state().await;
    bank.submit_sample_order("rent", "100.00").await;
    bank.perform_operation("rent", "approve", json!({}), "bob").await.unwrap();
    assert_eq!(bank.sent_messages()[1].id, id);
    bank.restart_from_snapshot(&held).await;
    bank.perform_operation("rent", "approve", json!({}), "bob").await.unwrap();
    assert_eq!(bank.sent_messages()[2].id, id);
    assert_eq!(bank.receive_status_report(&id, None).await.status_name(), "settled");
}

#[tokio::test]
async fn payment_that_left_at_once_keeps_its_message_id_if_it_is_held_after_the_journal_is_lost() {
    let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
    let mut order = TestSchemeBank::sample_order_request("rent", "100.00");
    order.creditor.name = "Boris Wetrow".to_owned();
    bank.engine().submit_order(order.clone(), "ann").await.unwrap();
    let id = bank.sent_messages()[0].id.clone();
    bank.restart_with_empty_state().await;
    bank.screen_against("Boris Vetrov").await;
    assert_eq!(bank.engine().submit_order(order, "ann").await.unwrap().status_name(), "held");
    assert_eq!(decide(&mut bank, "rent", "clear").await.status_name(), "sent");
    assert_eq!(bank.sent_messages()[1].id, id);
}

#[tokio::test]
async fn every_name_in_a_transfer_is_screened_except_this_banks() {
    let (name, agent) = ("<Nm>Boris Vetrov</Nm>", "</BICFI></FinInstnId>");
    let intermediary = format!("<IntrmyAgt1><FinInstnId>{name}</FinInstnId></IntrmyAgt1><Dbtr>");
    for (from, to, status) in [
        (format!("{agent}</DbtrAgt>"), format!("</BICFI>{name}</FinInstnId></DbtrAgt>"), "rejected"),
        ("<Dbtr>".to_owned(), intermediary, "rejected"),
        ("</RmtInf>".to_owned(), format!("<Strd><Invcee>{name}</Invcee></Strd></RmtInf>"), "rejected"),
        (format!("{agent}</CdtrAgt>"), format!("</BICFI>{name}</FinInstnId></CdtrAgt>"), "accepted"),
    ] {
        let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
        bank.screen_against("Boris Vetrov").await;
        let message =
            bank.write_message("M1", TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 500, "gift"));
        assert!(message.contains(&from), "{message}");
        bank.receive_bytes(message.replace(&from, &to).as_bytes()).await;
        assert_eq!(bank.payment_after_action("T1").await.status_name(), status, "{to}");
    }
}

#[tokio::test]
async fn decision_outlasts_the_retention_period() {
    let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
    bank.screen_against("Boris Vetrov").await;
    let pay = async |bank: &TestSchemeBank, id: &str, name: &str| {
        let mut order = TestSchemeBank::sample_order_request(id, "1.00");
        name.clone_into(&mut order.creditor.name);
        bank.engine().submit_order(order, "ann").await.unwrap().status_name()
    };
    assert_eq!(pay(&bank, "first", "Boris Wetrow").await, "held");
    decide(&mut bank, "first", "clear").await;
    bank.receive_status_report("first", None).await;
    for days in [2, 33] {
        bank.engine().delete_expired_records(30, now_ms() + days * 24 * 3_600_000).unwrap();
    }
    bank.restart_engine().await;
    assert!(bank.engine().lookup_payment("first").is_err());
    assert_eq!(pay(&bank, "second", "Boris Wetrow").await, "sent");
    assert_eq!(pay(&bank, "third", "Boris Vetroff").await, "held");
}

#[tokio::test]
async fn acceptance_without_posting_is_followed_by_each_later_status() {
    for (decision, last) in [("clear", "ACCC"), ("block", "BLCK")] {
        let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
        bank.screen_against("Boris Vetrov").await;
        let mut body = TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 500, "gift");
        let IsoMessageBody::Transfers(items) = &mut body else { panic!("not a transfer") };
        items[0].debtor.name = Some("Boris Wetrow".to_owned());
        bank.receive("M1", body).await;
        assert_eq!(bank.receive_status_report("T1", None).await.status_name(), "suspense");
        assert_eq!(decide(&mut bank, "T1", decision).await.is_in_suspense(), decision == "block");
        assert_eq!(sent_status_codes(&mut bank), ["ACWP", "PDNG", last]);
    }
}

#[tokio::test]
async fn return_that_names_a_listed_party_waits_in_suspense() {
    for (keys, role) in [(FEDNOW, "UltmtDbtr"), (FEDNOW, "Dbtr"), ("", "InitgPty")] {
        let mut bank = TestSchemeBank::with_profile(keys, "", None).await;
        bank.screen_against("Boris Vetrov").await;
        bank.submit_sample_order("rent", "400.00").await;
        let rent = bank.receive_status_report("rent", None).await.references;
        let (created, id) = (later(), rent.message_id);
        let message = format!(
            "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:pacs.004.001.09'><PmtRtr>
             <GrpHdr><MsgId>R1</MsgId><CreDtTm>{created}</CreDtTm><NbOfTxs>1</NbOfTxs></GrpHdr><TxInf>
             <OrgnlGrpInf><OrgnlMsgId>{id}</OrgnlMsgId><OrgnlMsgNmId>pacs.008</OrgnlMsgNmId></OrgnlGrpInf>
             <RtrdIntrBkSttlmAmt Ccy='EUR'>400</RtrdIntrBkSttlmAmt>
             <RtrChain><{role}><Pty><Nm>Boris Vetrov</Nm></Pty></{role}></RtrChain></TxInf></PmtRtr></Document>"
        );
        bank.receive_bytes(message.as_bytes()).await;
        assert_eq!(
            status_and_reason_code(&bank.receive_status_report("R1", None).await),
            ("suspense", "RR04")
        );
        let balances =
            |bank: &TestSchemeBank| [ANN_ACCOUNT, SUSPENSE_ACCOUNT].map(|id| bank.posted_and_reserved(id).0);
        assert_eq!(balances(&bank), [60_000, 40_000], "{role}");
        assert_eq!(decide(&mut bank, "R1", "clear").await.status_name(), "credited");
        assert_eq!(balances(&bank), [100_000, 0], "{role}");
    }
}

#[tokio::test]
async fn recall_is_acknowledged_and_its_acceptance_confirmed() {
    use IsoMessageKind as K;
    let mut bank = TestSchemeBank::with_profile(FEDNOW, "", None).await;
    bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await;
    let payment = bank.receive_status_report("T1", None).await;
    let (original, reason) = (bank.engine().original_reference(&payment), iso::Reason::new("DUPL"));
    bank.receive(
        "M2",
        IsoMessageBody::Recalls(vec![iso::RecallRequest { id: "C1".to_owned(), original, reason }]),
    )
    .await;
    let accepted = bank.perform_operation("T1", "accept-recall", json!({}), "ann").await.unwrap();
    bank.receive_status_report(&accepted.follow_up.latest_return_id.unwrap().to_string(), None).await;
    bank.engine().on_timer(payment.id).await.unwrap();
    let sent = bank.sent_messages();
    let kinds: Vec<K> = sent.iter().map(|message| message.body.kind()).collect();
    assert_eq!(kinds, [K::Status, K::Receipt, K::Return, K::RecallResolution]);
    assert!(matches!(&sent[1].body, IsoMessageBody::Receipt(receipt) if receipt.message_id == "M2"));
    assert!(matches!(&sent[3].body, IsoMessageBody::RecallResolutions(items)
        if items[0].outcome == iso::RecallOutcome::Accepted && items[0].recall_id.as_deref() == Some("C1")));
}

#[tokio::test]
async fn only_the_schemes_reasons_are_sent_and_a_recall_waits_for_its_response() {
    let mut bank = TestSchemeBank::new("", None).await;
    let mut body = TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 500, "gift");
    let IsoMessageBody::Transfers(items) = &mut body else { panic!("not a transfer") };
    items[0].amount = iso::CurrencyAmount { currency: "USD".to_owned(), ..money_from_euro_cents(500) };
    bank.receive("M1", body).await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("MS03".to_owned())));
    let original =
        iso::OriginalReference { transaction_id: Some("T9".to_owned()), ..iso::OriginalReference::default() };
    bank.receive(
        "M2",
        IsoMessageBody::StatusRequests(vec![iso::StatusRequest { id: "Q".to_owned(), original }]),
    )
    .await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("AG09".to_owned())));

    bank.receive_incoming_payment("T2", ANN_ACCOUNT, 500, "gift").await;
    bank.receive_status_report("T2", None).await;
    let error = bank.perform_operation("T2", "return", json!({"reason": "DUPL"}), "ann").await.unwrap_err();
    assert!(error.to_string().contains("AM05"), "{error}");

    bank.submit_sample_order("rent", "100.00").await;
    bank.receive_status_report("rent", None).await;
    assert!(bank.perform_operation("rent", "recall", json!({"reason": "NARR"}), "ann").await.is_err());
    let payment = bank.perform_operation("rent", "recall", json!({"reason": "DUPL"}), "ann").await.unwrap();
    let days = (bank.engine().next_deadline_ms(&payment).unwrap() - now_ms()) / (24 * 3_600_000);
    assert!((18..=29).contains(&days), "15 banking days are not {days} days");
}

#[tokio::test]
async fn report_with_entries_is_a_statement_only_in_fednow() {
    assert_eq!(reconcile_reports(FEDNOW).await, [json!(["EDAY-2099-03-02", true, 1, 2])]);
    assert!(reconcile_reports("").await.is_empty());
}

/// Sends a report of details, which settles a payment, and one of totals. Returns the reconciliations.
async fn reconcile_reports(keys: &str) -> Vec<serde_json::Value> {
    let mut bank = TestSchemeBank::with_profile(keys, "", None).await;
    let payment = bank.submit_sample_order("rent", "100.00").await;
    let entry = |status: &str, name: &str, id: &str| {
        format!(
            "<Ntry><Amt Ccy='EUR'>100</Amt><CdtDbtInd>DBIT</CdtDbtInd><Sts><Cd>{status}</Cd></Sts>
             <AddtlInfInd><MsgNmId>{name}</MsgNmId></AddtlInfInd>
             <NtryDtls><TxDtls><Refs><MsgId>{id}</MsgId></Refs></TxDtls></NtryDtls></Ntry>"
        )
    };
    let details = [
        entry("BOOK", "pacs.008.001.08", &payment.references.message_id),
        entry("RJCT", "pacs.008.001.08", "rejected"),
        entry("BOOK", "pacs.009.001.08", "liquidity"),
    ];
    for entries in [details.concat(), String::new()] {
        let report = format!(
            "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:camt.052.001.08'><BkToCstmrAcctRpt>
             <GrpHdr><MsgId>AADR</MsgId><CreDtTm>{}</CreDtTm></GrpHdr>
             <Rpt><Id>EDAY</Id><CreDtTm>2099-03-02T00:00:00-05:00</CreDtTm><Acct><Id><Othr><Id>1</Id></Othr></Id></Acct>
             {entries}</Rpt></BkToCstmrAcctRpt></Document>",
            later()
        );
        bank.receive_bytes(report.as_bytes()).await;
    }
    assert_eq!(bank.payment_after_action("rent").await.status_name(), "settled");
    let reports = bank.engine().newest_records(StoreTable::Reconciliations, 9).unwrap();
    let summary =
        |it: &serde_json::Value| json!([it["statement"], it["balanced"], it["matched"], it["other_entries"]]);
    reports.iter().map(summary).collect()
}
