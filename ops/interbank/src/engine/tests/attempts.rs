//! Payments and returns that are sent more than once.

use super::bank::{ANN_ACCOUNT, SETTLEMENT_ACCOUNT, SUSPENSE_ACCOUNT, TestSchemeBank, WriteFailure};
use super::{last_sent_status, status_and_reason_code};
use crate::engine::compose::build_status_report;
use crate::iso::{self, IsoMessageBody, StatusCode};
use crate::payment::{RecallStatus, now_ms, timestamp_from_ms};
use serde_json::json;

/// The keys of the profile `fednow` that matter to these tests.
const BY_MESSAGE: &str = "unique_key = 'message'\nreturns = 'like-payments'\nrejection = 'admi.002'";
const UETR: &str = "8a562c67-ca16-48ba-b074-65581be6f011";

async fn receive_attempt(bank: &mut TestSchemeBank, message_id: &str) {
    let IsoMessageBody::Transfers(mut items) =
        TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 500, "gift")
    else {
        panic!("not a transfer")
    };
    items[0].uetr = Some(UETR.to_owned());
    bank.receive(message_id, IsoMessageBody::Transfers(items)).await;
}

/// Reports the result of a message, with the transaction id that all attempts share.
async fn report(bank: &mut TestSchemeBank, message_id: &str, name: &str, rejection: Option<&str>) {
    let original = iso::OriginalReference {
        message_id: message_id.to_owned(),
        message_name: name.to_owned(),
        transaction_id: Some("T1".to_owned()),
        ..iso::OriginalReference::default()
    };
    let code = if rejection.is_some() { StatusCode::REJECTED } else { StatusCode::new("ACCP") };
    bank.receive("status", build_status_report(original, code, rejection)).await;
}

#[tokio::test]
async fn each_attempt_has_its_own_result() {
    let mut bank = TestSchemeBank::with_profile(BY_MESSAGE, "", None).await;
    // M1 never arrives, and M3 overtakes the rejection of M2.
    receive_attempt(&mut bank, "M2").await;
    report(&mut bank, "M1", "pacs.008", Some("AB05")).await;
    receive_attempt(&mut bank, "M3").await;
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 1_000));
    report(&mut bank, "M3", "pacs.008", None).await;
    report(&mut bank, "M2", "pacs.008", Some("AB05")).await;
    receive_attempt(&mut bank, "M3").await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::new("ACCP"), None));
    receive_attempt(&mut bank, "M4").await;
    assert_eq!(last_sent_status(&mut bank), (StatusCode::REJECTED, Some("AM05".to_owned())));
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_500, 0));
}

#[tokio::test]
async fn payment_that_was_stored_under_its_transaction_id_finishes_once() {
    let mut bank = TestSchemeBank::new("", None).await;
    receive_attempt(&mut bank, "M1").await;
    bank.restart_with_profile(BY_MESSAGE).await;
    receive_attempt(&mut bank, "M1").await;
    report(&mut bank, "M1", "pacs.008", None).await;
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_500, 0));
}

#[tokio::test]
async fn credit_under_a_transaction_id_is_not_repeated_after_the_journal_is_lost() {
    let mut bank = TestSchemeBank::new("", None).await;
    receive_attempt(&mut bank, "M1").await;
    report(&mut bank, "M1", "pacs.008", None).await;
    bank.restart_with_profile(BY_MESSAGE).await;
    bank.restart_with_empty_state().await;
    receive_attempt(&mut bank, "M1").await;
    report(&mut bank, "M1", "pacs.008", None).await;
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_500, 0));
    assert_eq!(bank.posted_and_reserved(SUSPENSE_ACCOUNT), (0, 0));
}

#[tokio::test]
async fn return_is_credited_when_it_settles_and_only_up_to_its_payment() {
    for failure in [None, Some(WriteFailure::BeforeApply), Some(WriteFailure::AfterApply)] {
        let mut bank = TestSchemeBank::with_profile(BY_MESSAGE, "", failure).await;
        bank.submit_sample_order("rent", "400.00").await;
        bank.receive_status_report("rent", None).await;
        bank.perform_operation("rent", "recall", json!({"reason": "DUPL"}), "ann").await.unwrap();
        for id in ["R1", "R2", "R3"] {
            assert_eq!(bank.receive_return("rent", id, 40_000).await.status_name(), "accepted");
        }
        assert_eq!(bank.receive_status_report("R1", Some("AB05")).await.status_name(), "rejected");
        let rent = bank.payment_after_action("rent").await;
        assert!(rent.follow_up.latest_return_id.is_none() && rent.unresolved_recall().is_some());
        assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT).0, 60_000);

        assert_eq!(bank.receive_status_report("R3", None).await.status_name(), "credited");
        assert_eq!(bank.receive_status_report("R2", None).await.status_name(), "suspense");
        let follow_up = bank.payment_after_action("rent").await.follow_up;
        assert_eq!(
            (follow_up.returned_amount, follow_up.recall.unwrap().status),
            (40_000, RecallStatus::Accepted)
        );
        assert_eq!(
            [ANN_ACCOUNT, SUSPENSE_ACCOUNT, SETTLEMENT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
            [(100_000, 0), (40_000, 0), (-40_000, 0)]
        );
    }
}

#[tokio::test]
async fn unsettled_return_does_not_settle_its_payment() {
    let mut bank = TestSchemeBank::with_profile(BY_MESSAGE, "", None).await;
    bank.submit_sample_order("rent", "400.00").await;
    bank.receive_return("rent", "R1", 40_000).await;
    bank.receive_status_report("R1", Some("AB05")).await;
    assert_eq!(bank.payment_after_action("rent").await.status_name(), "sent");
}

#[tokio::test]
async fn own_return_is_found_by_its_message_id_in_any_scheme() {
    for keys in ["", BY_MESSAGE] {
        let mut bank = TestSchemeBank::with_profile(keys, "", None).await;
        bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await;
        bank.receive_status_report("T1", None).await;
        for (rejection, balance) in [(Some("AB05"), 100_500), (None, 100_000)] {
            let payment = bank.perform_operation("T1", "return", json!({}), "ann").await.unwrap();
            let sent = payment.follow_up.latest_return_id.unwrap().to_string();
            report(&mut bank, &sent, "pacs.004", rejection).await;
            assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (balance, 0));
        }
    }
}

#[tokio::test]
async fn rejection_as_a_duplicate_is_final_in_answer_to_a_later_status_request() {
    let mut bank = TestSchemeBank::new("", None).await;
    let payment = bank.submit_sample_order("rent", "400.00").await;
    let profile = &bank.engine().rules.scheme_profile;
    let [first, answer] = [0, 3_600_000].map(|later_ms| {
        let body = build_status_report(
            bank.engine().original_reference(&payment),
            StatusCode::REJECTED,
            Some("AM05"),
        );
        let (created_at, agent) = (timestamp_from_ms(now_ms() + later_ms), profile.agent_from_id("CLRHDEFF"));
        let message = iso::IsoMessage {
            id: format!("S{later_ms}"),
            created_at,
            from: agent.clone(),
            via: agent.clone(),
            to: agent,
            body,
        };
        profile.write(&message).unwrap()
    });
    bank.receive_bytes(&first).await;
    bank.expire_deadlines("rent").await;
    bank.restart_engine().await;
    bank.receive_bytes(&first).await;
    assert_eq!(bank.payment_after_action("rent").await.status_name(), "in_doubt");
    bank.receive_bytes(&answer).await;
    assert_eq!(status_and_reason_code(&bank.payment_after_action("rent").await), ("rejected", "AM05"));
    assert_eq!(bank.posted_and_reserved(ANN_ACCOUNT), (100_000, 0));
}
