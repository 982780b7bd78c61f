//! Tests the input and output of `fen interest`. The arithmetic is tested in its own crate.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text};
use serde_json::{Value, json};

const DEPOSIT_TERMS_JSON: &str = r#"{"currency": "CNY", "opened_on": "2026-01-05", "through": "2026-07-01",
    "movements": [{"on": "2026-01-05", "amount": "10000.00"}, {"on": "2026-04-10", "amount": "-4000.00"}],
    "annual_rate": "0.36", "day_count": "act/360", "withholding": {"percent": "20"},
    "posting": {"every": "quarter", "last_day": 20, "booked": "next_day"}}"#;

#[test]
fn interest_postings_print_as_one_json_object_with_string_amounts() {
    let output = run(&["interest"], DEPOSIT_TERMS_JSON.as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let earned: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
    // The periods are 75 days; 20 days, then 72 days on the reduced balance; and 10 days.
    assert_eq!(
        earned,
        json!({
            "postings": [
                {"on": "2026-03-21", "what": "interest", "amount": "7.50"},
                {"on": "2026-03-21", "what": "tax", "amount": "1.50"},
                {"on": "2026-06-21", "what": "interest", "amount": "6.33"},
                {"on": "2026-06-21", "what": "tax", "amount": "1.27"},
                {"on": "2026-07-01", "what": "interest", "amount": "0.60"},
                {"on": "2026-07-01", "what": "tax", "amount": "0.12"},
            ],
            "total_interest": "14.43",
            "balance": "6011.54",
            "annual_yield": "0.37"
        })
    );
}

#[test]
fn table_output_is_available() {
    let output = run(&["interest", "--table"], DEPOSIT_TERMS_JSON.as_bytes());
    assert_eq!(stdout_text(&output).lines().nth(1), Some("  2026-03-21  interest    7.50"));
    assert!(
        stdout_text(&output).ends_with("\n  CNY: interest 14.43, 0.37 % a year; balance 6,011.54\n"),
        "{}",
        stdout_text(&output)
    );
    assert_eq!(code(&run(&["interest", "--table", "--json"], DEPOSIT_TERMS_JSON.as_bytes())), 2);
}

#[test]
fn invalid_terms_report_the_field() {
    for (from, to, field) in [
        ("2026-07-01", "2026-01-05", "through"),
        ("\"annual_rate\": \"0.36\"", "\"annual_rate\": \"0,36\"", "annual_rate"),
        ("\"last_day\": 20", "\"last_day\": 32", "posting.last_day"),
        ("\"-4000.00\"", "\"-4000.001\"", "movements[1].amount"),
        ("2026-04-10", "2026-08-10", "movements"),
        ("\"currency\": \"CNY\",", "", "currency"),
    ] {
        let output = run(&["interest"], DEPOSIT_TERMS_JSON.replace(from, to).as_bytes());
        assert_eq!(code(&output), 1, "{to}");
        assert_eq!(stdout_text(&output), "", "{to}");
        assert!(stderr_text(&output).starts_with(&format!("fen: {field}: ")), "{}", stderr_text(&output));
    }
    assert_eq!(code(&run(&["interest"], b"")), 1);
}
