//! Checks and submits each sample file in `ops/examples/payments` as its README describes.

use super::run;
use crate::fen::{Session, code, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// Each sample with its rules file, item count, total and currency.
const SAMPLES: [(&str, &str, u64, &str, &str); 9] = [
    ("salaries.xml", "", 2, "20500.50", "CNY"),
    ("rent.xml", "", 1, "930.00", "EUR"),
    ("fees.xml", "", 1, "12.50", "EUR"),
    ("fees-2009.xml", "", 1, "12.50", "EUR"),
    ("loans.xml", "", 2, "3000.00", "CNY"),
    ("salaries.csv", "salaries.toml", 2, "1250.50", "CNY"),
    ("spreadsheet.csv", "spreadsheet.toml", 2, "3234.50", "EUR"),
    ("loans.csv", "loans.toml", 2, "2100.00", "CNY"),
    ("payments.ndjson", "collect.toml", 3, "350.00", "CNY"),
];

fn examples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples")
}

#[test]
fn every_sample_is_accepted_in_full() {
    let directory = tempfile::tempdir().unwrap();
    let (data, payments) = (directory.path().join("books"), examples().join("payments"));
    let product = examples().join("products/microloan.toml");
    assert_eq!(code(&run(&["product", text(&product), "--data", text(&data)], b"")), 0);
    let accounts = fs::read(payments.join("accounts.ndjson")).unwrap();
    assert_eq!(code(&run(&["exec", "--data", text(&data)], &accounts)), 0);
    for (name, rules, items, sum, currency) in SAMPLES {
        let (file, rules) = (payments.join(name), (!rules.is_empty()).then(|| payments.join(rules)));
        let batch = |verb| -> Value {
            let mut arguments = vec!["batch", verb, text(&file), "--data", text(&data), "--json"];
            arguments.extend(rules.iter().flat_map(|rules| ["--rules", text(rules)]));
            let output = run(&arguments, b"");
            assert_eq!(code(&output), 0, "{name}: {}{}", stdout_text(&output), stderr_text(&output));
            serde_json::from_str(&stdout_text(&output)).unwrap()
        };
        let checked = batch("check");
        assert_eq!([&checked["items"], &checked["currency"]], [&json!(items), &json!(currency)], "{name}");
        let submitted = batch("submit");
        assert_eq!(
            [&submitted["taken"], &submitted["refused"], &submitted["state"]],
            [&json!(items), &json!(0), &json!("done")],
            "{name}"
        );
        assert_eq!(submitted["taken_sum"], sum, "{name}");
    }
    let mut session = Session::start(&["--data", text(&data)]);
    let found = session.send(&json!({"op": "lookup_accounts", "ids": [2001, 2002]}).to_string());
    session.finish();
    let credits = |index: usize| found["results"][index]["credits_posted"].clone();
    assert_eq!(
        [credits(0), credits(1)],
        [json!("216450"), json!("202500")],
        "1.234,50 and 930.00; 2.000 and two fees"
    );
}

#[test]
fn readme_lists_every_sample() {
    let readme = fs::read_to_string(examples().join("payments/README.md")).unwrap();
    for entry in fs::read_dir(examples().join("payments")).unwrap().flatten() {
        let name = entry.file_name().into_string().unwrap();
        assert!(name == "README.md" || readme.contains(&name), "{name} is not documented in the README");
    }
}
