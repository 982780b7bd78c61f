//! End-to-end tests of `fen deposit`.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use std::path::Path;

/// Runs a command on a ledger and asserts that it succeeds.
fn run_ok(data: &Path, arguments: &[&str]) -> String {
    let output = run(&[arguments, &["--data", text(data)]].concat(), b"");
    assert_eq!(code(&output), 0, "{arguments:?}: {}", stderr_text(&output));
    stdout_text(&output)
}

/// Runs a deposit for a year and returns its balance. With `has_mistake`, an erroneous payment is made and
/// then reversed in July.
fn balance_after_year(data: &Path, (product, id, currency): (&str, &str, &str), has_mistake: bool) -> String {
    let terms = format!("{}/../examples/deposits/{product}.toml", env!("CARGO_MANIFEST_DIR"));
    run_ok(data, &["deposit", "product", &terms]);
    run_ok(data, &["day-end", "run", "--through", "2026-01-04"]);
    run_ok(data, &["account", "open", "1", "--currency", currency, "--bank"]);
    run_ok(data, &["account", "open", "2", "--currency", currency]);
    run_ok(data, &["deposit", "open", "2", "--product", id]);
    run_ok(data, &["pay", "1", "2", "9000.55"]);
    run_ok(data, &["day-end", "run", "--through", "2026-02-10"]);
    if has_mistake {
        run_ok(data, &["pay", "1", "2", "70000.77", "--id", "77"]);
    }
    run_ok(data, &["day-end", "run", "--through", "2026-07-09"]);
    if has_mistake {
        run_ok(data, &["pay", "2", "1", "70000.77", "--id", "78"]);
        run_ok(data, &["deposit", "value", "2", "78", "--on", "2026-02-11"]);
    }
    run_ok(data, &["day-end", "run", "--through", "2027-01-02"]);
    let account: serde_json::Value =
        serde_json::from_str(&run_ok(data, &["account", "2", "--json"])).unwrap();
    let amount = |name: &str| account["position"]["account"][name].as_str().unwrap().parse::<i128>().unwrap();
    (amount("credits_posted") - amount("debits_posted")).to_string()
}

#[test]
fn back_valued_reversal_leaves_interest_unaffected() {
    // One product pays interest on whole yuan only; the other has rates tiered by balance.
    for product in [("demand", "201", "CNY"), ("savings", "202", "EUR")] {
        let directory = tempfile::tempdir().unwrap();
        let (wrong, right) = (directory.path().join("wrong"), directory.path().join("right"));
        assert_eq!(
            balance_after_year(&wrong, product, true),
            balance_after_year(&right, product, false),
            "{product:?}"
        );
    }
}

#[test]
fn product_amount_without_a_decimal_point_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let (data, file) = (directory.path().join("books"), directory.path().join("savings.toml"));
    let example = include_str!("../../examples/deposits/savings.toml");
    for (amount, exit) in [("\"5000\"", 1), ("5000", 1), ("\"5000.00\"", 0)] {
        std::fs::write(&file, example.replace("\"5000.00\"", amount)).unwrap();
        let output = run(&["deposit", "product", text(&file), "--data", text(&data)], b"");
        let errors = stderr_text(&output);
        assert_eq!(code(&output), exit, "{amount}: {errors}");
        assert_eq!(
            errors.contains("above has no decimal point") && errors.contains("\"5000.00\""),
            exit == 1,
            "{errors}"
        );
    }
}
