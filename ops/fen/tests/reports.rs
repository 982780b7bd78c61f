//! Tests the reporting commands for accounts, loans, the portfolio and the trial balance, and day-end.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::path::Path;

/// Creates a ledger with two microloans, one paid on time and one unpaid, and one undrawn credit line.
fn create_ledger(directory: &Path) {
    let product: toml::Table = include_str!("../../examples/products/microloan.toml").parse().unwrap();
    let mut product = serde_json::to_value(product).unwrap();
    product["auto_debit"] = json!(false);
    let lend = |op: &str, id: u32, loan: u32, account: u32, first: bool| {
        json!({"op": op, "id": id.to_string(), "loan_id": loan.to_string(), "product_id": "101",
            "account_id": account.to_string(), "amount": "1000000", "effective_on": "2018-09-11",
            "daily_rate": "0.05", "periods": 5, "first_time_borrower": first, "decision": "77", "score": 640})
    };
    let commands = [
        json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
            {"id": "2", "ledger": 156, "code": 1}]}),
        json!({"op": "put_product", "events": [product]}),
        lend("disburse", 100, 5, 1, true),
        lend("disburse", 101, 6, 2, false),
        lend("open_line", 102, 7, 2, false),
        json!({"op": "day_end", "through": "2018-10-10"}),
        json!({"op": "repay", "id": "103", "loan_id": "5", "account_id": "1", "amount": "215000",
            "effective_on": "2018-10-11"}),
    ];
    let input = commands.iter().map(Value::to_string).collect::<Vec<_>>().join("\n");
    let output = run(&["exec", "--data", text(directory)], input.as_bytes());
    assert_eq!(code(&output), 0, "{}", stdout_text(&output));
    assert!(
        !stdout_text(&output).contains("must") && !stdout_text(&output).contains("not_found"),
        "{}",
        stdout_text(&output)
    );
}

fn run_json(directory: &Path, command: &[&str]) -> Value {
    let arguments: Vec<&str> = command.iter().copied().chain(["--data", text(directory), "--json"]).collect();
    let output = run(&arguments, b"");
    assert_eq!(code(&output), 0, "{command:?}: {}{}", stdout_text(&output), stderr_text(&output));
    serde_json::from_str(&stdout_text(&output)).unwrap()
}

fn run_text(directory: &Path, command: &[&str]) -> String {
    let arguments: Vec<&str> = command.iter().copied().chain(["--data", text(directory)]).collect();
    let output = run(&arguments, b"");
    assert_eq!(code(&output), 0, "{command:?}: {}{}", stdout_text(&output), stderr_text(&output));
    stdout_text(&output)
}

#[test]
fn portfolio_reports_classes_stages_vintages_and_provisions() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    create_ledger(data);
    let closed = run_json(data, &["day-end", "run", "--through", "2019-01-09"]);
    assert_eq!((&closed["status"], &closed["business_date"]), (&json!("created"), &json!("2019-01-10")));
    let status = run_json(data, &["day-end", "status"]);
    assert_eq!(
        (&status["business_date"], &status["last_closed"]),
        (&json!("2019-01-10"), &json!("2019-01-09"))
    );
    let loans = run_json(data, &["customer", "2"])["loans"].clone();
    let id_and_state = |loan: &Value| (loan["id"].clone(), loan["state"].clone());
    assert_eq!(
        loans.as_array().unwrap().iter().map(id_and_state).collect::<Vec<_>>(),
        [(json!("6"), json!("active")), (json!("7"), json!("approved"))],
        "an undrawn credit line is listed"
    );
    let portfolio = run_json(data, &["portfolio", "--product", "101"]);
    let product = &portfolio["products"][0];
    assert_eq!(
        (&product["open"]["loans"], &product["borrowers"], &product["approved"]),
        (&json!(2), &json!(2), &json!(1))
    );
    // 91 days past due is substandard. The other loan's second instalment is 60 days past due.
    assert_eq!(product["classes"]["substandard"]["principal"], "1000000");
    assert_eq!(product["classes"]["special_mention"]["principal"], "800000");
    assert_eq!(product["stages"]["3"]["loans"], 1);
    assert_eq!(product["ageing"][4]["loans"], 1);
    assert_eq!(product["open"]["provision"], "324000", "3 % of 8,000 and 30 % of 10,000");
    assert_eq!(product["first_time_drawn"], "1000000");
    assert_eq!(product["vintages"][0]["month"], "2018-09");
    assert_eq!(product["non_performing_parts_per_million"], 555_555);
    let report = run_text(data, &["portfolio"]);
    for line in ["non-performing ratio", "55.56 %", "first-time borrowers' share", "50.00 %", "2018-09"] {
        assert!(report.contains(line), "{line} in {report}");
    }
}

#[test]
fn loans_accounts_and_the_trial_balance_are_looked_up() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    create_ledger(data);
    let loan = run_json(data, &["loan", "5"]);
    assert_eq!(
        (&loan["state"], &loan["decision"], &loan["score"]),
        (&json!("active"), &json!("77"), &json!(640))
    );
    assert_eq!(loan["instalments"][0]["paid"]["interest"], "15000");
    let report = run_text(data, &["loan", "0x5"]);
    assert!(report.contains("8,000.00") && report.contains("2018-11-11"), "{report}");
    let approved = run_json(data, &["loan", "7"]);
    assert_eq!(
        (&approved["state"], &approved["instalments"][4]["due"]["interest"]),
        (&json!("approved"), &json!("3100"))
    );
    let account = run_json(data, &["account", "1", "--entries", "2"]);
    assert_eq!(account["position"]["account"]["credits_posted"], "1000000");
    assert_eq!(account["entries"].as_array().unwrap().len(), 2);
    assert!(run_text(data, &["account", "1"]).contains("7,850.00"));
    let balance = run_json(data, &["trial-balance"]);
    assert_eq!(balance["balanced"], true);
    let report = run_text(data, &["trial-balance"]);
    assert!(report.contains("loans: principal") && report.contains("Debits equal credits."), "{report}");
}

#[test]
fn invalid_requests_are_rejected_with_a_message() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    let without_ledger = run(&["loan", "5", "--data", text(data)], b"");
    assert_eq!(code(&without_ledger), 3, "a query does not create a ledger");
    create_ledger(data);
    let run_failing = |command: &[&str]| {
        let arguments: Vec<&str> = command.iter().copied().chain(["--data", text(data)]).collect();
        let output = run(&arguments, b"");
        (code(&output), stderr_text(&output))
    };
    assert_eq!(run_failing(&["loan", "99"]).0, 1);
    assert_eq!(run_failing(&["account", "99"]).0, 1);
    assert_eq!(run_failing(&["account", "x"]).0, 2);
    assert_eq!(run_failing(&["portfolio", "--product", "99"]).0, 1);
    let again = run_failing(&["day-end", "run", "--through", "2018-10-10"]);
    assert!(again.0 == 1 && again.1.contains("day_already_closed"), "{again:?}");
    let far = run_failing(&["day-end", "run", "--through", "2108-10-10"]);
    assert!(far.0 == 1 && far.1.contains("day_must_follow_business_date"), "{far:?}");
}

#[test]
fn work_list_compares_amounts_of_one_currency_only() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    create_ledger(data);
    run_text(data, &["day-end", "run", "--through", "2018-10-20"]);
    let list = |options: &[&str]| {
        run(&[&["collections", "list", "--json", "--data", text(data)], options].concat(), b"")
    };
    let total = |options: &[&str]| {
        serde_json::from_str::<Value>(&stdout_text(&list(options))).unwrap()["total"].clone()
    };
    assert_eq!([total(&["--amount-min", "10000.00"]), total(&["--amount-min", "10000.01"])], [1, 0]);
    assert_eq!(code(&list(&["--amount-min", "10000", "--currency", "JPY"])), 2);

    let yen = json!({"op": "put_product", "id": "7", "ledger": 392, "annual_rate": "5", "periods": 5,
        "period": {"unit": "month", "every": 1}});
    assert_eq!(code(&run(&["exec", "--data", text(data)], yen.to_string().as_bytes())), 0);
    let line = run(&["exec", "--data", text(data)], br#"{"op": "get_work_list", "sort": "amount"}"#);
    for output in [list(&["--by-amount"]), list(&["--amount-min", "5.00"]), line] {
        let message = stdout_text(&output) + &stderr_text(&output);
        assert!(code(&output) != 0 && message.contains("select products of one currency"), "{message}");
    }
    assert_eq!([total(&[]), total(&["--by-amount", "--product", "101"])], [1, 1]);
}
