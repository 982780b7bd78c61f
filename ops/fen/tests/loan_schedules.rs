//! A booked loan falls due exactly as `fen schedule` calculates, for all terms: both interpret each term the
//! same way.

use crate::fen;

use fen::{code, run, stderr_text, stdout_text};
use serde_json::{Map, Value, json};

/// Term values to combine. Each combination becomes a separate product.
const TERM_CHOICES: &[(&str, &[&str])] = &[
    ("amortisation", &["equal_instalment", "equal_principal", "interest_only", "bullet"]),
    ("interest", &["declining", "flat"]),
    ("interest_accrual", &["daily", "per_period"]),
    ("day_count", &["act/365", "act/act", "30/360"]),
];

/// Extra terms that are added to the combinations in rotation.
fn extra_terms() -> [Value; 4] {
    [
        json!({}),
        json!({"grace": {"principal": 2, "interest": 1, "interest_free": 0}}),
        json!({"down_payment_percent": "25", "rounding": {"mode": "half_up", "to": "0.01", "instalment_to": "1.00"}}),
        json!({"daily_rate": "0.05", "annual_rate": null, "period": {"unit": "week", "every": 2}}),
    ]
}

fn combinations() -> Vec<Map<String, Value>> {
    let mut combinations = vec![Map::new()];
    for (field, choices) in TERM_CHOICES {
        combinations = (combinations.into_iter())
            .flat_map(|combination| {
                choices.iter().map(move |choice| {
                    let mut combination = combination.clone();
                    combination.insert((*field).to_owned(), json!(choice));
                    combination
                })
            })
            .collect();
    }
    for (combination, extra) in combinations.iter_mut().zip(extra_terms().iter().cycle()) {
        combination.insert("annual_rate".into(), json!("7.2"));
        combination.insert("periods".into(), json!(6));
        combination.insert("period".into(), json!({"unit": "month", "every": 1}));
        combination.insert("rounding".into(), json!({"mode": "half_even", "to": "0.01"}));
        for (field, value) in extra.as_object().expect("an object") {
            combination.insert(field.clone(), value.clone());
        }
    }
    combinations
}

/// Returns the due date, principal and interest of every scheduled row, in minor units.
fn planned_rows(combination: &Map<String, Value>) -> Vec<(String, String, String)> {
    let mut terms = combination.clone();
    terms.insert("principal".into(), json!("12345.67"));
    terms.insert("currency".into(), json!("CNY"));
    terms.insert("disbursed_on".into(), json!("2024-01-31"));
    let output = run(&["schedule"], Value::Object(terms).to_string().as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let schedule: Value = serde_json::from_str(&stdout_text(&output)).expect("JSON");
    let minor = |money: &Value| text(money).replace('.', "").trim_start_matches('0').to_owned();
    let row = |row: &Value| (text(&row["due"]), minor(&row["principal"]), minor(&row["interest"]));
    schedule["instalments"].as_array().expect("rows").iter().map(row).collect()
}

fn booked_rows(line: &Value) -> Vec<(String, String, String)> {
    let loan = &line["results"][0];
    let minor = |money: &Value| text(money).trim_start_matches('0').to_owned();
    let row =
        |row: &Value| (text(&row["due_on"]), minor(&row["due"]["principal"]), minor(&row["due"]["interest"]));
    loan["instalments"].as_array().expect("rows").iter().map(row).collect()
}

fn text(value: &Value) -> String {
    value.as_str().expect("text").to_owned()
}

#[test]
fn booked_loan_matches_its_schedule() {
    let combinations = combinations();
    let mut commands =
        vec![json!({"op": "create_accounts", "events": [{"id": "1001", "ledger": 156, "code": 1}]})];
    for (index, combination) in combinations.iter().enumerate() {
        let mut product = combination.clone();
        product.insert("op".into(), json!("put_product"));
        product.insert("id".into(), json!(format!("{}", index + 1)));
        product.insert("ledger".into(), json!(156));
        commands.push(Value::Object(product));
        commands.push(json!({
            "op": "disburse", "id": format!("{}", 5_000 + index), "loan_id": format!("{}", 9_000 + index),
            "product_id": format!("{}", index + 1), "account_id": "1001", "amount": "1234567",
            "effective_on": "2024-01-31"
        }));
        commands.push(json!({"op": "lookup_loans", "ids": [format!("{}", 9_000 + index)]}));
    }
    let input = commands.iter().map(Value::to_string).collect::<Vec<_>>().join("\n");
    let output = run(&["exec"], input.as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let replies = stdout_text(&output);
    let lookups = replies.lines().filter(|line| line.contains("\"lookup_loans\""));
    let booked: Vec<_> =
        lookups.map(|line| booked_rows(&serde_json::from_str(line).expect("JSON"))).collect();
    assert_eq!(booked.len(), combinations.len());
    for (combination, booked) in combinations.iter().zip(booked) {
        assert_eq!(booked, planned_rows(combination), "{}", Value::Object(combination.clone()));
    }
}
