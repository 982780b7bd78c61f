//! Tests the input and output of `fen schedule`. The calculation is tested in its own crate.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text};
use serde_json::{Value, json};

const LOAN_TERMS_JSON: &str = r#"{"principal": "1200.00", "currency": "CNY", "annual_rate": "12", "periods": 3,
    "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest": "declining",
    "interest_accrual": "per_period", "day_count": "30/360", "disbursed_on": "2026-01-31",
    "rounding": {"mode": "half_even", "to": "0.01"}}"#;

#[test]
fn schedule_is_one_json_object_with_string_amounts() {
    let output = run(&["schedule"], LOAN_TERMS_JSON.as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let schedule: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
    assert_eq!(
        schedule,
        json!({
            "instalments": [
                {"n": 1, "due": "2026-02-28", "principal": "400.00", "interest": "12.00", "fees": "0.00",
                 "total": "412.00", "outstanding": "800.00"},
                {"n": 2, "due": "2026-03-31", "principal": "400.00", "interest": "8.00", "fees": "0.00",
                 "total": "408.00", "outstanding": "400.00"},
                {"n": 3, "due": "2026-04-30", "principal": "400.00", "interest": "4.00", "fees": "0.00",
                 "total": "404.00", "outstanding": "0.00"},
            ],
            "total_interest": "24.00",
            "total": "1224.00",
            "annual_cost": "13.18"
        })
    );
}

#[test]
fn schedule_can_be_printed_as_a_table() {
    let output = run(&["schedule", "--table"], LOAN_TERMS_JSON.as_bytes());
    assert_eq!(
        stdout_text(&output).lines().nth(1),
        Some("  1  2026-02-28     400.00     12.00  0.00  412.00       800.00")
    );
    assert_eq!(code(&run(&["schedule", "--table", "--json"], LOAN_TERMS_JSON.as_bytes())), 2);
}

#[test]
fn invalid_terms_report_the_field_and_a_hint() {
    for (from, to, field) in [
        ("1200.00", "0", "principal"),
        ("\"periods\": 3", "\"periods\": 0", "periods"),
        ("half_even", "half", "rounding.mode"),
        ("2026-01-31", "31.01.2026", "disbursed_on"),
        ("\"principal\": \"1200.00\",", "", "principal"),
    ] {
        let output = run(&["schedule"], LOAN_TERMS_JSON.replace(from, to).as_bytes());
        assert_eq!(code(&output), 1, "{to}");
        assert_eq!(stdout_text(&output), "", "{to}");
        assert!(stderr_text(&output).starts_with(&format!("fen: {field}: ")), "{}", stderr_text(&output));
        assert!(stderr_text(&output).contains("help: "), "{}", stderr_text(&output));
    }
    assert_eq!(code(&run(&["schedule"], b"\xff")), 1);
    assert_eq!(code(&run(&["schedule"], b"")), 1);
}
