//! Tests of recovery from a failed write, a restart, a stalled posting and the loss or restore of the state directory.

use super::bank::{
    ANN_ACCOUNT, BEN_ACCOUNT, CASH_ACCOUNT, IN_DOUBT_ACCOUNT, SETTLEMENT_ACCOUNT, SUSPENSE_ACCOUNT,
    TestSchemeBank, WriteFailure, money_from_euro_cents,
};
use super::{count_distinct_sent_messages, disburse_sample_loan, last_sent_status, status_and_reason_code};
use crate::error::InterbankError;
use crate::iso::{self, IsoMessageBody, IsoMessageKind, StatusCode};
use crate::machine::PaymentEvent;
use crate::payment::{PaymentRecord, now_ms, timestamp_from_ms};
use serde_json::json;
use std::sync::atomic::Ordering;

/// Takes payments through every kind of posting, and returns the number of attempts to write to the ledger.
async fn run_all_posting_scenarios(failure: Option<WriteFailure>) -> usize {
    let mut bank = TestSchemeBank::new("", failure).await;
    disburse_sample_loan(&bank);
    bank.submit_sample_order("settles", "100.00").await;
    bank.receive_status_report("settles", None).await;
    bank.submit_sample_order("rejected", "10.00").await;
    bank.receive_status_report("rejected", Some("AC01")).await;
    for (id, amount, rejection) in
        [("settles late", "200.00", None), ("rejected late", "20.00", Some("AB05"))]
    {
        bank.submit_sample_order(id, amount).await;
        bank.expire_deadlines(id).await;
        bank.expire_deadlines(id).await;
        bank.receive_status_report(id, rejection).await;
    }
    bank.receive_status_report("rejected", None).await;
    bank.receive_return("settles", "R1", 4_000).await;
    for (id, account, minor, text) in
        [("T1", ANN_ACCOUNT, 700, "gift"), ("T2", SUSPENSE_ACCOUNT, 3_000, "no reference")]
    {
        bank.receive_incoming_payment(id, account, minor, text).await;
        bank.receive_status_report(id, None).await;
    }
    bank.perform_operation("T2", "assign", json!({"loan": "5"}), "ann").await.unwrap();
    let returned = bank.perform_operation("T1", "return", json!({}), "ann").await.unwrap();
    bank.receive_status_report(&returned.follow_up.latest_return_id.unwrap().to_string(), None).await;

    let paid = 10_000 + 1_000 + 20_000 - 4_000;
    let expected = [(150_000 - paid, 0), (paid - 3_000, 0), (0, 0), (0, 0)];
    assert_eq!(
        [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT, SUSPENSE_ACCOUNT]
            .map(|id| bank.posted_and_reserved(id)),
        expected,
        "{failure:?}"
    );
    assert_eq!(bank.loan_json(5)["payoff"], "47000", "{failure:?}");
    assert_eq!(
        [IsoMessageKind::Transfer, IsoMessageKind::Return]
            .map(|kind| count_distinct_sent_messages(&mut bank, kind)),
        [4, 1],
        "{failure:?}"
    );
    bank.ledger_write_count()
}

#[tokio::test]
async fn restart_before_or_after_any_posting_changes_no_balance() {
    assert_eq!(run_all_posting_scenarios(None).await, 25);
    for failure in [WriteFailure::BeforeApply, WriteFailure::AfterApply] {
        assert_eq!(run_all_posting_scenarios(Some(failure)).await, 50);
    }
}

#[tokio::test]
async fn repeated_order_pays_once_even_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("rent", "100.00").await;
    bank.submit_sample_order("rent", "100.00").await;
    let other =
        bank.engine().submit_order(TestSchemeBank::sample_order_request("rent", "100.01"), "ann").await;
    assert!(matches!(other, Err(InterbankError::Conflict(_))));
    bank.receive_status_report("rent", None).await;
    bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await;
    bank.receive_status_report("T1", None).await;
    assert_eq!(count_distinct_sent_messages(&mut bank, IsoMessageKind::Transfer), 1);

    bank.restart_with_empty_state().await;
    assert_eq!(bank.submit_sample_order("rent", "100.00").await.status_name(), "settled");
    assert_eq!(bank.receive_incoming_payment("T1", ANN_ACCOUNT, 500, "gift").await.status_name(), "credited");
    bank.restart_with_empty_state().await;
    assert_eq!(status_and_reason_code(&bank.submit_sample_order("rent", "5.00").await), ("rejected", "AM05"));
    assert_eq!(
        (
            bank.posted_and_reserved(ANN_ACCOUNT),
            count_distinct_sent_messages(&mut bank, IsoMessageKind::Transfer)
        ),
        ((90_500, 0), 1)
    );
}

/// Orders a payment and lets its deadlines pass, until the bank has taken over the reservation.
async fn submit_covered_order(bank: &mut TestSchemeBank, id: &str, amount: &str) {
    bank.submit_sample_order(id, amount).await;
    bank.expire_deadlines(id).await;
    bank.expire_deadlines(id).await;
}

/// Loses the state directory and repeats an order, which must report `status`, post nothing and send no payment.
async fn assert_status_after_state_loss(bank: &mut TestSchemeBank, id: &str, amount: &str, status: &str) {
    let observe = |bank: &mut TestSchemeBank| {
        let sent = bank
            .sent_messages()
            .iter()
            .filter(|message| message.body.kind() == IsoMessageKind::Transfer)
            .count();
        (sent, [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)))
    };
    let before = observe(bank);
    bank.restart_with_empty_state().await;
    assert_eq!(bank.submit_sample_order(id, amount).await.status_name(), status, "{id}");
    assert_eq!(observe(bank), before, "{id}");
}

#[tokio::test]
async fn repeated_order_reports_a_late_result_without_the_state_directory() {
    for failure in [None, Some(WriteFailure::BeforeApply), Some(WriteFailure::AfterApply)] {
        for (rejection, status, paid) in [(None, "settled", 10_000), (Some("AB05"), "rejected", 0)] {
            let mut bank = TestSchemeBank::new("", failure).await;
            submit_covered_order(&mut bank, "rent", "100.00").await;
            assert_status_after_state_loss(&mut bank, "rent", "100.00", "in_doubt").await;
            bank.expire_deadlines("rent").await;
            assert_eq!(bank.receive_status_report("rent", rejection).await.status_name(), status);
            assert_status_after_state_loss(&mut bank, "rent", "100.00", status).await;
            assert_eq!(
                [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
                [(100_000 - paid, 0), (paid, 0), (0, 0)]
            );
        }
    }
}

#[tokio::test]
async fn repeated_order_reports_a_settlement_after_a_rejection_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("plain", "10.00").await;
    submit_covered_order(&mut bank, "covered", "10.00").await;
    for id in ["plain", "covered"] {
        bank.submit_sample_order(id, "10.00").await;
        bank.receive_status_report(id, Some("AB05")).await;
        assert_status_after_state_loss(&mut bank, id, "10.00", "rejected").await;
        bank.receive_status_report(id, None).await;
        assert_status_after_state_loss(&mut bank, id, "10.00", "settled").await;
    }
    assert_eq!([ANN_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)), [(98_000, 0), (0, 0)]);
}

#[tokio::test]
async fn repeated_order_collects_a_debt_once_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("", None).await;
    submit_covered_order(&mut bank, "rent", "800.00").await;
    bank.post_transfer(2, ANN_ACCOUNT, CASH_ACCOUNT, 50_000);
    bank.receive_status_report("rent", None).await;
    bank.expire_deadlines("rent").await;
    assert_status_after_state_loss(&mut bank, "rent", "800.00", "owed").await;
    assert_eq!(status_and_reason_code(&bank.payment_after_action("rent").await), ("owed", "AM04"));
    // The funds would cover a second collection.
    bank.post_transfer(3, CASH_ACCOUNT, ANN_ACCOUNT, 150_000);
    assert_eq!(bank.expire_deadlines("rent").await.status_name(), "settled");
    assert_status_after_state_loss(&mut bank, "rent", "800.00", "settled").await;
    assert_eq!(
        [ANN_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
        [(120_000, 0), (0, 0)]
    );
}

#[tokio::test]
async fn repeated_order_finds_a_cover_that_stalled_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("rent", "100.00").await;
    bank.expire_deadlines("rent").await;
    apply_with_closed_account(&mut bank, "rent", PaymentEvent::PayerFundsReleaseDue, (10, IN_DOUBT_ACCOUNT))
        .await;
    bank.payment_after_action("rent").await;
    assert_status_after_state_loss(&mut bank, "rent", "100.00", "in_doubt").await;
    apply_with_closed_account(&mut bank, "rent", PaymentEvent::Settled, (20, SETTLEMENT_ACCOUNT)).await;
    bank.payment_after_action("rent").await;
    assert_status_after_state_loss(&mut bank, "rent", "100.00", "settled").await;
}

#[tokio::test]
async fn position_limit_does_not_reject_a_repeated_order_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("position_limit = '50.00'", None).await;
    bank.submit_sample_order("rent", "50.00").await;
    bank.receive_status_report("rent", None).await;
    assert_status_after_state_loss(&mut bank, "rent", "50.00", "settled").await;
    assert_eq!(status_and_reason_code(&bank.submit_sample_order("new", "0.01").await), ("rejected", "AM23"));
}

fn customer_and_bank_balances(bank: &TestSchemeBank) -> [(i128, u128); 3] {
    [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, SUSPENSE_ACCOUNT].map(|id| bank.posted_and_reserved(id))
}

/// Loses the state directory and repeats payment T1 of 7.00, which must post nothing. Completes its return, if any.
async fn repeat_incoming_after_state_loss(bank: &mut TestSchemeBank, account: u128) -> PaymentRecord {
    let before = customer_and_bank_balances(bank);
    bank.sent_messages();
    bank.restart_with_empty_state().await;
    let payment = bank.receive_incoming_payment("T1", account, 700, "gift").await;
    if let Some(id) = payment.follow_up.latest_return_id {
        bank.payment_after_action(&id.to_string()).await;
        bank.engine().on_timer(payment.id).await.unwrap();
    }
    assert_eq!(customer_and_bank_balances(bank), before);
    bank.payment_after_action("T1").await
}

/// Returns payment T1, and returns the id of the return.
async fn order_return(bank: &mut TestSchemeBank, operation: &str) -> String {
    let payment = bank.perform_operation("T1", operation, json!({}), "ann").await.unwrap();
    payment.follow_up.latest_return_id.unwrap().to_string()
}

#[tokio::test]
async fn assigned_payment_leaves_suspense_once_without_the_state_directory() {
    // The payment to the unknown account reaches the suspense account without a reservation.
    for account in [SUSPENSE_ACCOUNT, 404] {
        let mut bank = TestSchemeBank::new("", None).await;
        bank.receive_incoming_payment("T1", account, 700, "gift").await;
        bank.receive_status_report("T1", None).await;
        assert!(repeat_incoming_after_state_loss(&mut bank, account).await.is_in_suspense());
        assert!(bank.perform_operation("T1", "assign", json!({"account": "405"}), "ann").await.is_err());
        let request = json!({"account": ANN_ACCOUNT.to_string()});
        bank.perform_operation("T1", "assign", request, "ann").await.unwrap();

        let payment = repeat_incoming_after_state_loss(&mut bank, account).await;
        assert_eq!((status_and_reason_code(&payment), payment.account), (("credited", ""), ANN_ACCOUNT));
        let id = order_return(&mut bank, "return").await;
        bank.receive_status_report(&id, None).await;
        assert_eq!(repeat_incoming_after_state_loss(&mut bank, account).await.follow_up.returned_amount, 700);
        assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (0, 0), (0, 0)]);
    }
}

#[tokio::test]
async fn returned_payment_cannot_be_assigned_without_the_state_directory() {
    for failure in [None, Some(WriteFailure::BeforeApply), Some(WriteFailure::AfterApply)] {
        let mut bank = TestSchemeBank::new("", failure).await;
        bank.receive_incoming_payment("T1", SUSPENSE_ACCOUNT, 700, "gift").await;
        bank.receive_status_report("T1", None).await;
        let id = order_return(&mut bank, "return").await;
        bank.payment_after_action(&id).await;
        // The return is open in the first round, and settled in the second.
        for returned_amount in [0, 700] {
            let payment = repeat_incoming_after_state_loss(&mut bank, SUSPENSE_ACCOUNT).await;
            assert_eq!(payment.follow_up.returned_amount, returned_amount);
            let request = json!({"account": ANN_ACCOUNT.to_string()});
            let result = bank.perform_operation("T1", "assign", request, "ann").await;
            assert!(matches!(result, Err(InterbankError::Conflict(_))), "{result:?}");
            assert_eq!(bank.receive_status_report(&id, None).await.status_name(), "settled");
        }
        assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (0, 0), (0, 0)]);
    }
}

#[tokio::test]
async fn recalled_payment_is_returned_once_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("position_limit = '0.01'", None).await;
    bank.receive_incoming_payment("T1", ANN_ACCOUNT, 700, "gift").await;
    let payment = bank.receive_status_report("T1", None).await;
    let (original, reason) = (bank.engine().original_reference(&payment), iso::Reason::new("FRAD"));
    let recall = iso::RecallRequest { id: "C1".to_owned(), original, reason };
    bank.receive("recall", IsoMessageBody::Recalls(vec![recall.clone()])).await;
    // The position limit rejects the first attempt, which leaves its id unused in the ledger.
    bank.post_transfer(2, CASH_ACCOUNT, SETTLEMENT_ACCOUNT, 700);
    bank.restart_engine().await;
    let payment = bank.perform_operation("T1", "accept-recall", json!({}), "ann").await.unwrap();
    assert_eq!(payment.follow_up.returns_rejected, 1);
    bank.post_transfer(3, SETTLEMENT_ACCOUNT, CASH_ACCOUNT, 1_400);
    let id = order_return(&mut bank, "accept-recall").await;
    bank.receive_status_report(&id, None).await;

    assert_eq!(repeat_incoming_after_state_loss(&mut bank, ANN_ACCOUNT).await.follow_up.returned_amount, 700);
    bank.receive("recall", IsoMessageBody::Recalls(vec![recall])).await;
    let recall = bank.payment_after_action("T1").await.follow_up.recall.unwrap();
    assert_eq!(recall.rejection_reason_code.as_deref(), Some(iso::reason::ALREADY_RETURNED));
    assert_eq!(order_return(&mut bank, "return").await, id);
    assert_eq!(
        (
            bank.posted_and_reserved(ANN_ACCOUNT),
            count_distinct_sent_messages(&mut bank, IsoMessageKind::Return)
        ),
        ((100_000, 0), 1)
    );
}

#[tokio::test]
async fn repeated_message_keeps_its_first_payee_without_the_state_directory() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("rent", "100.00").await;
    let rent = bank.receive_status_report("rent", None).await;
    bank.receive_return("rent", "R1", 4_000).await;
    for (id, account, text) in [("T1", ANN_ACCOUNT, "gift"), ("T2", SUSPENSE_ACCOUNT, "LOAN 5")] {
        bank.receive_incoming_payment(id, account, 700, text).await;
        bank.receive_status_report(id, None).await;
    }
    disburse_sample_loan(&bank);
    let before = customer_and_bank_balances(&bank);
    bank.restart_with_empty_state().await;

    // The return matches no payment in the journal.
    let item = iso::PaymentReturn {
        id: "R1".to_owned(),
        original: bank.engine().original_reference(&rent),
        amount: money_from_euro_cents(4_000),
        settlement_date: rent.settlement_date(),
        reason: iso::Reason::new("AC04"),
        party_names: Vec::new(),
    };
    bank.receive("R1", IsoMessageBody::Returns(vec![item])).await;
    assert_eq!(status_and_reason_code(&bank.payment_after_action("R1").await), ("credited", ""));
    // T1 is past the scheme's time limit.
    let mut body = TestSchemeBank::sample_credit_transfer("T1", ANN_ACCOUNT, 700, "gift");
    let IsoMessageBody::Transfers(transfers) = &mut body else { panic!("not a transfer") };
    transfers[0].accepted_at = Some(timestamp_from_ms(now_ms() - 3_600_000));
    bank.receive("M-T1", body).await;
    assert_eq!(bank.receive_status_report("T1", None).await.status_name(), "credited");
    // The loan that T2 quotes did not exist when T2 settled.
    assert!(bank.receive_incoming_payment("T2", SUSPENSE_ACCOUNT, 700, "LOAN 5").await.is_in_suspense());
    assert_eq!(customer_and_bank_balances(&bank), before);
}

/// Sends a payment of 7.00 that the payer's bank accepted after the journal's creation and its margin.
async fn receive_recent_payment(
    bank: &mut TestSchemeBank,
    id: &str,
    account: u128,
    agent: &str,
) -> PaymentRecord {
    let mut body = TestSchemeBank::sample_credit_transfer(id, account, 700, "gift");
    let IsoMessageBody::Transfers(transfers) = &mut body else { panic!("not a transfer") };
    transfers[0].accepted_at = Some(timestamp_from_ms(now_ms() + 3_600_000));
    transfers[0].creditor.agent = iso::Agent::Bic(agent.to_owned());
    bank.receive(&format!("M-{id}"), body).await;
    bank.payment_after_action(id).await
}

#[tokio::test]
async fn recent_payment_is_rejected_and_retried_while_an_unrelated_shard_is_down() {
    for failure in [None, Some(WriteFailure::BeforeApply), Some(WriteFailure::AfterApply)] {
        let mut bank = TestSchemeBank::new("", failure).await;
        bank.shards().is_unrelated_shard_down.store(true, Ordering::Relaxed);
        // T1 fails a check, and the ledger rejects T2.
        for (id, account, agent) in [("T1", ANN_ACCOUNT, "DEUTDEFF"), ("T2", 404, "COBADEFF")] {
            assert_eq!(receive_recent_payment(&mut bank, id, account, agent).await.status_name(), "rejected");
            assert_eq!(last_sent_status(&mut bank).0, StatusCode::REJECTED);
            assert!(bank.receive_status_report(id, None).await.is_in_suspense());
        }
        assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (-1_400, 0), (1_400, 0)]);
    }
}

#[tokio::test]
async fn repeated_payment_with_another_target_is_credited_once_on_any_number_of_shards() {
    for is_sharded in [false, true] {
        let mut bank = TestSchemeBank::new("", None).await;
        bank.shards().has_shard_per_account.store(is_sharded, Ordering::Relaxed);
        // T1 settles, T2 stays reserved, and T3 settles although it was rejected.
        bank.receive_incoming_payment("T1", SUSPENSE_ACCOUNT, 700, "LOAN 5").await;
        bank.receive_status_report("T1", None).await;
        bank.receive_incoming_payment("T2", SUSPENSE_ACCOUNT, 700, "LOAN 5").await;
        receive_recent_payment(&mut bank, "T3", SUSPENSE_ACCOUNT, "DEUTDEFF").await;
        bank.receive_status_report("T3", None).await;
        disburse_sample_loan(&bank);
        let customer = bank.posted_and_reserved(ANN_ACCOUNT);
        bank.restart_with_empty_state().await;

        for id in ["T1", "T2", "T3"] {
            let payment = bank.receive_incoming_payment(id, SUSPENSE_ACCOUNT, 700, "LOAN 5").await;
            assert!(!payment.state.is_rejected(), "{id}");
            assert!(bank.receive_status_report(id, None).await.is_in_suspense(), "{id}");
        }
        assert_eq!(customer_and_bank_balances(&bank), [customer, (-2_100, 0), (2_100, 0)]);
    }
}

#[tokio::test]
async fn repeated_return_is_credited_once_on_any_number_of_shards() {
    for is_sharded in [false, true] {
        let mut bank = TestSchemeBank::new("", None).await;
        bank.shards().has_shard_per_account.store(is_sharded, Ordering::Relaxed);
        bank.submit_sample_order("rent", "100.00").await;
        let rent = bank.receive_status_report("rent", None).await;
        bank.receive_return("rent", "R1", 4_000).await;
        bank.restart_with_empty_state().await;
        let original = bank.engine().original_reference(&rent);
        let message = |id: &str| {
            IsoMessageBody::Returns(vec![iso::PaymentReturn {
                id: id.to_owned(),
                original: original.clone(),
                amount: money_from_euro_cents(4_000),
                settlement_date: rent.settlement_date(),
                reason: iso::Reason::new("AC04"),
                party_names: Vec::new(),
            }])
        };
        // R1 credited the payer and is repeated without its payment. R2 is new, and goes to suspense.
        for (id, status) in [("R1", "credited"), ("R2", "suspense")] {
            bank.receive(id, message(id)).await;
            assert_eq!(bank.payment_after_action(id).await.status_name(), status);
        }
        // R2 is repeated after its payment.
        bank.restart_with_empty_state().await;
        bank.submit_sample_order("rent", "100.00").await;
        bank.receive("R2", message("R2")).await;
        assert!(bank.payment_after_action("R2").await.is_in_suspense());
        assert_eq!(customer_and_bank_balances(&bank), [(94_000, 0), (2_000, 0), (4_000, 0)]);
    }
}

/// Applies an event to a payment while one of the bank's accounts is closed, and then opens that account again.
async fn apply_with_closed_account(
    bank: &mut TestSchemeBank,
    id: &str,
    event: PaymentEvent,
    (reservation, account): (u64, u128),
) {
    bank.close(reservation, account);
    let engine = bank.engine().clone();
    let mut edit = engine.open(engine.lookup_payment(id).unwrap().id).await.unwrap();
    assert!(engine.apply(&mut edit, event));
    for _attempt in 0..3 {
        assert!(engine.commit(&mut edit).await.is_err());
    }
    let payment = engine.lookup_payment(id).unwrap();
    assert_eq!((payment.status_name(), &engine.status_json().unwrap()["stalled"]), ("stalled", &json!(1)));
    assert!(payment.history.last().unwrap().text.ends_with("account_already_closed"), "{payment:?}");
    bank.reopen_account(reservation);
}

#[tokio::test]
async fn payment_stalls_while_an_account_of_the_bank_is_closed_and_then_posts_once() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.submit_sample_order("rent", "100.00").await;
    bank.expire_deadlines("rent").await;
    apply_with_closed_account(&mut bank, "rent", PaymentEvent::PayerFundsReleaseDue, (10, IN_DOUBT_ACCOUNT))
        .await;
    assert_eq!(bank.payment_after_action("rent").await.status_name(), "in_doubt");
    apply_with_closed_account(&mut bank, "rent", PaymentEvent::Settled, (20, SETTLEMENT_ACCOUNT)).await;
    assert_eq!(bank.payment_after_action("rent").await.status_name(), "settled");
    bank.receive_incoming_payment("T1", 404, 700, "unknown payee").await;
    apply_with_closed_account(&mut bank, "T1", PaymentEvent::Settled, (30, SUSPENSE_ACCOUNT)).await;
    assert_eq!(bank.payment_after_action("T1").await.status_name(), "suspense");
    assert_eq!(bank.engine().status_json().unwrap()["stalled"], 0);

    // After the journal is lost, the engine derives the same transfer ids and finds them posted.
    bank.restart_with_empty_state().await;
    bank.submit_sample_order("rent", "100.00").await;
    bank.receive_incoming_payment("T1", 404, 700, "unknown payee").await;
    assert_eq!(bank.receive_status_report("rent", None).await.status_name(), "settled");
    assert_eq!(bank.receive_status_report("T1", None).await.status_name(), "suspense");
    let balances = [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT, SUSPENSE_ACCOUNT]
        .map(|id| bank.posted_and_reserved(id));
    assert_eq!(balances, [(90_000, 0), (9_300, 0), (0, 0), (700, 0)]);
}

/// Returns a bank that has payment T1 of 7.00 in suspense, and a snapshot of that state.
async fn snapshot_with_payment_in_suspense(is_sharded: bool) -> (TestSchemeBank, tempfile::TempDir) {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.shards().has_shard_per_account.store(is_sharded, Ordering::Relaxed);
    bank.receive_incoming_payment("T1", SUSPENSE_ACCOUNT, 700, "gift").await;
    bank.receive_status_report("T1", None).await;
    let snapshot = bank.take_snapshot().await;
    (bank, snapshot)
}

async fn assign_payment(bank: &mut TestSchemeBank, account: u128) -> Result<PaymentRecord, InterbankError> {
    bank.perform_operation("T1", "assign", json!({"account": account.to_string()}), "ann").await
}

#[tokio::test]
async fn assignment_after_the_snapshot_is_found_after_a_restore() {
    for is_sharded in [false, true] {
        let (mut bank, snapshot) = snapshot_with_payment_in_suspense(is_sharded).await;
        assign_payment(&mut bank, ANN_ACCOUNT).await.unwrap();

        bank.restart_from_snapshot(&snapshot).await;
        let result = assign_payment(&mut bank, BEN_ACCOUNT).await;
        assert!(matches!(result, Err(InterbankError::Conflict(_))), "{result:?}");
        let payment = assign_payment(&mut bank, ANN_ACCOUNT).await.unwrap();
        assert_eq!((payment.status_name(), payment.account), ("credited", ANN_ACCOUNT));
        assert_eq!(customer_and_bank_balances(&bank), [(100_700, 0), (-700, 0), (0, 0)]);

        // The customer has the money, and is debited only by a return that is ordered with that knowledge.
        bank.restart_from_snapshot(&snapshot).await;
        let result = bank.perform_operation("T1", "return", json!({}), "ann").await;
        assert!(matches!(result, Err(InterbankError::Conflict(_))), "{result:?}");
        assert_eq!(customer_and_bank_balances(&bank), [(100_700, 0), (-700, 0), (0, 0)]);
        let id = order_return(&mut bank, "return").await;
        bank.receive_status_report(&id, None).await;
        assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (0, 0), (0, 0)]);
    }
}

#[tokio::test]
async fn return_after_the_snapshot_prevents_an_assignment_unless_it_was_rejected() {
    for (rejection, credited) in [(None, 0), (Some("AC01"), 700)] {
        let (mut bank, snapshot) = snapshot_with_payment_in_suspense(false).await;
        let id = order_return(&mut bank, "return").await;
        bank.receive_status_report(&id, rejection).await;
        bank.restart_from_snapshot(&snapshot).await;
        assert_eq!(assign_payment(&mut bank, ANN_ACCOUNT).await.is_ok(), rejection.is_some());
        assert_eq!(customer_and_bank_balances(&bank), [(100_000 + credited, 0), (-credited, 0), (0, 0)]);
    }
}

#[tokio::test]
async fn clear_screening_does_not_release_a_payment_that_was_returned_after_the_snapshot() {
    let (mut bank, snapshot) = snapshot_with_payment_in_suspense(false).await;
    let id = order_return(&mut bank, "return").await;
    bank.receive_status_report(&id, None).await;
    bank.restart_from_snapshot(&snapshot).await;
    // The test bank has no sanctions lists, so a payment that waits for screening is clear.
    let engine = bank.engine();
    let id = engine.lookup_payment("T1").unwrap().id;
    let mut edit = engine.open(id).await.unwrap();
    (edit.payment.account, edit.payment.follow_up.awaits_screening) = (ANN_ACCOUNT, true);
    engine.commit(&mut edit).await.unwrap();
    drop(edit);
    engine.on_timer(id).await.unwrap();
    assert_eq!(engine.require_payment(id).unwrap().follow_up.returned_amount, 700);
    assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (0, 0), (0, 0)]);
}

/// Sends a payment of 7.00 with the first original time that does not predate the journal.
async fn receive_payment_after_journal_start(
    bank: &mut TestSchemeBank,
    (id, account, text): (&str, u128, &str),
    agent: &str,
) -> PaymentRecord {
    let mut body = TestSchemeBank::sample_credit_transfer(id, account, 700, text);
    let IsoMessageBody::Transfers(transfers) = &mut body else { panic!("not a transfer") };
    transfers[0].accepted_at = Some(timestamp_from_ms(bank.engine().store.journal_start_ms() + 60_000));
    transfers[0].creditor.agent = iso::Agent::Bic(agent.to_owned());
    bank.receive(&format!("M-{id}"), body).await;
    bank.payment_after_action(id).await
}

/// Returns a bank whose instance started after its journal, and a snapshot without payments.
async fn snapshot_without_payments() -> (TestSchemeBank, tempfile::TempDir) {
    let mut bank = TestSchemeBank::new("", None).await;
    while now_ms() <= bank.engine().store.journal_start_ms() {
        tokio::task::yield_now().await;
    }
    let snapshot = bank.take_snapshot().await;
    (bank, snapshot)
}

#[tokio::test]
async fn payment_after_the_snapshot_is_credited_once_if_its_target_changes() {
    // T1 quotes a loan that does not exist yet. A wrong bank causes the rejection of T2 at first, and of T3 and T4 later.
    let (own, wrong) = ("COBADEFF", "DEUTDEFF");
    let payments = [
        (("T1", SUSPENSE_ACCOUNT, "LOAN 5"), own, own, "suspense"),
        (("T2", ANN_ACCOUNT, "gift"), wrong, own, "suspense"),
        (("T3", ANN_ACCOUNT, "gift"), own, wrong, "credited"),
        (("T4", SUSPENSE_ACCOUNT, "LOAN 5"), own, wrong, "credited"),
    ];
    for is_sharded in [false, true] {
        let (mut bank, snapshot) = snapshot_without_payments().await;
        bank.shards().has_shard_per_account.store(is_sharded, Ordering::Relaxed);
        for (payment, agent, _, status) in payments {
            if payment.0 == "T4" {
                disburse_sample_loan(&bank);
            }
            receive_payment_after_journal_start(&mut bank, payment, agent).await;
            assert_eq!(bank.receive_status_report(payment.0, None).await.status_name(), status);
        }
        let before = customer_and_bank_balances(&bank);
        bank.restart_from_snapshot(&snapshot).await;
        for (payment, _, agent, status) in payments {
            receive_payment_after_journal_start(&mut bank, payment, agent).await;
            assert_eq!(
                bank.receive_status_report(payment.0, None).await.status_name(),
                status,
                "{payment:?}"
            );
            assert_eq!(customer_and_bank_balances(&bank), before, "{payment:?}");
        }
    }
}

#[tokio::test]
async fn new_payment_from_before_a_restart_does_not_need_an_unrelated_shard() {
    let (mut bank, _snapshot) = snapshot_without_payments().await;
    bank.shards().is_unrelated_shard_down.store(true, Ordering::Relaxed);
    for (id, account, agent, status) in [
        ("T1", ANN_ACCOUNT, "COBADEFF", "accepted"),
        ("T2", SUSPENSE_ACCOUNT, "COBADEFF", "accepted"),
        ("T3", ANN_ACCOUNT, "DEUTDEFF", "rejected"),
    ] {
        let payment = receive_payment_after_journal_start(&mut bank, (id, account, "gift"), agent).await;
        assert_eq!(payment.status_name(), status, "{id}");
    }
}

#[tokio::test]
async fn order_that_settled_after_the_snapshot_settles_at_its_deadline() {
    for failure in [None, Some(WriteFailure::BeforeApply), Some(WriteFailure::AfterApply)] {
        let mut bank = TestSchemeBank::new("", failure).await;
        bank.submit_sample_order("rent", "100.00").await;
        let snapshot = bank.take_snapshot().await;
        bank.receive_status_report("rent", None).await;
        // The second restore finds the cover reserved and voided.
        for _restore in 0..2 {
            bank.restart_from_snapshot(&snapshot).await;
            bank.expire_deadlines("rent").await;
            assert_eq!(status_and_reason_code(&bank.expire_deadlines("rent").await), ("settled", ""));
            assert_eq!(
                [ANN_ACCOUNT, SETTLEMENT_ACCOUNT, IN_DOUBT_ACCOUNT].map(|id| bank.posted_and_reserved(id)),
                [(90_000, 0), (10_000, 0), (0, 0)]
            );
        }
    }
}

#[tokio::test]
async fn reservation_posted_by_another_client_stalls_the_release_of_the_payer() {
    let mut bank = TestSchemeBank::new("", None).await;
    let id = bank.submit_sample_order("rent", "100.00").await.id;
    bank.expire_deadlines("rent").await;
    bank.execute_ledger_command(&json!({"op": "create_transfers", "events": [{
        "id": 50, "pending_id": id.get().to_string(), "amount": 10_000, "flags": ["post_pending_transfer"],
    }]}));
    let engine = bank.engine();
    let mut edit = engine.open(id).await.unwrap();
    assert!(engine.apply(&mut edit, PaymentEvent::PayerFundsReleaseDue));
    for _attempt in 0..2 {
        assert!(engine.commit(&mut edit).await.is_err());
    }
    let payment = engine.require_payment(id).unwrap();
    assert_eq!(payment.status_name(), "stalled");
    assert!(payment.history.last().unwrap().text.ends_with("pending_transfer_already_posted"), "{payment:?}");
}

#[tokio::test]
async fn assignment_and_return_after_a_restart_do_not_need_an_unrelated_shard() {
    let assign = ("assign", json!({"account": ANN_ACCOUNT.to_string()}));
    let send_back = ("return", json!({}));
    for (operations, balances) in [
        (vec![send_back.clone()], [(100_000, 0), (-700, 700), (700, 700)]),
        (vec![assign, send_back], [(100_700, 700), (-700, 700), (0, 0)]),
    ] {
        let (mut bank, _snapshot) = snapshot_with_payment_in_suspense(false).await;
        bank.shards().is_unrelated_shard_down.store(true, Ordering::Relaxed);
        for (name, request) in operations {
            bank.perform_operation("T1", name, request, "ann").await.unwrap();
        }
        assert_eq!(customer_and_bank_balances(&bank), balances);
    }
}

#[tokio::test]
async fn return_needs_every_shard_while_an_assignment_may_be_in_flight() {
    let (bank, _snapshot) = snapshot_with_payment_in_suspense(false).await;
    // Like a cross-shard assignment in flight, this reserves the money without an entry that is linked to the payment.
    bank.execute_ledger_command(&json!({"op": "create_transfers", "events": [{
        "id": 50, "debit_account_id": SUSPENSE_ACCOUNT.to_string(), "credit_account_id": ANN_ACCOUNT.to_string(),
        "amount": 700, "ledger": 978, "code": 1, "flags": ["pending"],
    }]}));
    bank.shards().is_unrelated_shard_down.store(true, Ordering::Relaxed);
    let (engine, request) = (bank.engine(), serde_json::from_value(json!({})).unwrap());
    let id = engine.lookup_payment("T1").unwrap().id;
    let result = engine.perform_operation(id, "return", &request, "ann").await;
    assert!(matches!(result, Err(InterbankError::Unavailable(_))), "{result:?}");
    assert_eq!(bank.posted_and_reserved(SUSPENSE_ACCOUNT), (700, 700));
}

#[tokio::test]
async fn return_from_the_payee_after_the_snapshot_prevents_a_second_one() {
    let mut bank = TestSchemeBank::new("", None).await;
    bank.receive_incoming_payment("T1", ANN_ACCOUNT, 700, "gift").await;
    bank.receive_status_report("T1", None).await;
    let snapshot = bank.take_snapshot().await;
    let id = order_return(&mut bank, "return").await;
    bank.receive_status_report(&id, None).await;
    bank.restart_from_snapshot(&snapshot).await;
    let payment = bank.perform_operation("T1", "return", json!({}), "ann").await.unwrap();
    assert!(payment.history.iter().any(|line| line.text.starts_with("The ledger has return")), "{payment:?}");
    assert_eq!(customer_and_bank_balances(&bank), [(100_000, 0), (0, 0), (0, 0)]);
}
