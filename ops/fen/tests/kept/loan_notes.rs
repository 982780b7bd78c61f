//! `fen verify --endpoint` lists a loan that the rules of an earlier release posted wrongly.

use crate::fen::{code, run, stderr_text, stdout_text};
use serde_json::{Value, json};

const LOAN: &str = "987654";

/// Writes off a non-accrual loan on a cluster that has not been upgraded, which books its suspense as income.
fn write_off_unpaid_loan(endpoint: &str) {
    let lines = [
        json!({"op": "create_accounts", "events": [{"id": LOAN, "ledger": 156, "code": 1}]}),
        json!({"op": "put_product", "id": "987", "ledger": 156, "daily_rate": "0.05", "periods": 5,
            "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal"}),
        json!({"op": "disburse", "id": "987001", "loan_id": LOAN, "product_id": "987", "account_id": LOAN,
            "amount": "1000000", "effective_on": "2025-01-15"}),
        json!({"op": "write_off", "id": "987002", "loan_id": LOAN}),
    ];
    let input = lines.map(|line| line.to_string() + "\n").concat();
    let output = run(&["exec", "--endpoint", endpoint], input.as_bytes());
    assert_eq!(
        stdout_text(&output).matches("\"created\"").count(),
        4,
        "{}{}",
        stdout_text(&output),
        stderr_text(&output)
    );
}

pub(super) fn check(endpoint: &str) {
    write_off_unpaid_loan(endpoint);
    let output = run(&["verify", "--endpoint", endpoint, "--json"], b"");
    assert_eq!(
        code(&output),
        0,
        "a note does not fail verification: {}{}",
        stdout_text(&output),
        stderr_text(&output)
    );
    let report: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
    let notes = report["notes"].as_array().unwrap().iter().filter_map(Value::as_str);
    let notes: Vec<&str> =
        notes.filter(|note| note.starts_with(&format!("loan {LOAN} needs review"))).collect();
    // The five instalments billed 155 + 112 + 93 + 60 + 31 of interest, and none of it was paid.
    let is_listed_once = matches!(notes[..], [note] if note.contains("interest income is 451.00"));
    assert!(is_listed_once, "{report}");
}
