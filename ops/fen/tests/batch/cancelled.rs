//! Cancelled files: no further items are executed, and those already executed are reported.

use super::{Bank, ITEM_COUNT, PROCESSING_RULES_TOML, assert_all_created, kill_file_run_partway};
use crate::fen::text;
use serde_json::json;

#[test]
fn cancelled_items_are_not_executed() {
    let bank = Bank::open();
    let rules = bank.file("rules.toml", PROCESSING_RULES_TOML);
    let file = bank.file("later.csv", "id,credit_account,amount,periods,on\nL-1,1,600.00,5,2090-01-02\n");
    let (_, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "LATER"]);
    assert_eq!([&lines[0]["state"], &lines[0]["next_on"]], [&json!("waits"), &json!("2090-01-02")]);
    let (_, lines) = bank.batch(&["cancel", "LATER", "--by", "anna"]);
    assert_eq!(lines[0]["state"], "cancelled");
    assert!(bank.result("LATER", "csv").contains("RJCT,DS02"));
    assert!(bank.rejection(&["cancel", "LATER"]).contains("already_ended"));
}

/// The run is killed before it stores the outcomes of its last commands, so they are recovered from the
/// ledger.
#[test]
fn items_executed_before_cancellation_are_reported() {
    let bank = Bank::open();
    if kill_file_run_partway(&bank) >= u64::from(ITEM_COUNT) {
        return;
    }
    let (_, lines) = bank.batch(&["cancel", "MANY", "--by", "anna"]);
    assert_eq!(lines[0]["state"], "cancelled");
    let mut session = bank.session();
    let treasury = session.send(r#"{"op": "lookup_accounts", "ids": [1000]}"#);
    session.finish();
    let paid: u64 = treasury["results"][0]["debits_posted"].as_str().unwrap().parse().unwrap();
    let done = usize::try_from(paid - 20_000).unwrap();
    assert_eq!([&lines[0]["taken"], &lines[0]["position"]], [&json!(done), &json!(done)]);
    let results = bank.result("MANY", "csv");
    assert_eq!(results.matches("ACSC").count(), done);
    assert_eq!(results.matches("RJCT,DS02").count(), usize::try_from(ITEM_COUNT).unwrap() - done);
}

#[test]
fn partial_collection_is_reported_after_cancellation() {
    let bank = Bank::open();
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7", "account_id": "9",
        "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    assert_all_created(
        &session.send(
            &json!({"op": "create_transfers", "events": [{"id": "99", "debit_account_id": "9",
        "credit_account_id": "1000", "amount": "44000", "ledger": 156, "code": 1}]})
            .to_string(),
        ),
    );
    session.finish();
    let rules = bank.file("collect.toml", "[collect]\npartly = true\nretry_days = 5\n");
    let file =
        bank.file("collect.csv", "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,9,110.00,CNY\n");
    let (_, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "C"]);
    assert_eq!(lines[0]["state"], "waits");
    bank.batch(&["cancel", "C", "--by", "anna"]);
    let results = bank.result("C", "csv");
    assert!(results.contains("70.00,ACWC,AM04"), "{results}");
}

#[test]
fn partial_collection_of_due_amount_is_reported_with_its_timestamp() {
    let bank = Bank::open();
    let mut session = bank.session();
    for command in [
        json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7", "account_id": "9",
            "amount": "50000", "effective_on": "2026-03-02", "periods": 5}),
        json!({"op": "create_transfers", "events": [{"id": "99", "debit_account_id": "9",
            "credit_account_id": "1000", "amount": "44000", "ledger": 156, "code": 1}]}),
    ] {
        assert_all_created(&session.send(&command.to_string()));
    }
    session.finish();
    bank.day_end("2026-04-01");
    let rules = bank.file("collect.toml", "[collect]\npartly = true\nretry_days = 5\n");
    let file =
        bank.file("collect.csv", "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,9,due,CNY\n");
    bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "C"]);
    let report = bank.result("C", "pain.002");
    assert!(report.contains("collected 70.00 CNY of the amount due; the rest will be retried"), "{report}");
    let results = bank.result("C", "csv");
    assert!(results.contains(",due,CNY,70.00,PDNG,AM04,short,"), "{results}");
    assert!(!results.trim_end().ends_with(",short,0"), "{results}");
}
