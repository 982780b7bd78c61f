//! Tests `fen search` on one small ledger: fields, ranges, flags, pagination and usage errors.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{Session, code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::path::Path;

fn create_ledger(data: &Path) {
    let mut session = Session::start(&["--data", text(data)]);
    let mut send = |line: &str| {
        let reply = session.send(line);
        assert!(reply.get("error").is_none(), "{reply}");
    };
    send(
        r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1},{"id":"0x70000000000000000","ledger":156,"code":2},{"id":"0x70000000000000001","ledger":156,"code":2,"flags":["history"]}]}"#,
    );
    send(
        r#"{"op":"create_transfers","events":[{"id":11,"debit_account_id":1,"credit_account_id":"0x70000000000000000","amount":10000,"ledger":156,"code":9,"user_data_128":"501"},{"id":12,"debit_account_id":1,"credit_account_id":"0x70000000000000001","amount":700,"ledger":156,"code":8,"user_data_128":"501","flags":["pending"]},{"id":13,"debit_account_id":1,"credit_account_id":"0x70000000000000001","amount":30,"ledger":156,"code":9,"user_data_64":4}]}"#,
    );
    assert_eq!(session.finish(), 0);
}

fn run_search(data: &Path, arguments: &[&str]) -> (i32, String, String) {
    let mut all = vec!["search"];
    all.extend(arguments);
    all.extend(["--data", text(data)]);
    let output = run(&all, b"");
    (code(&output), stdout_text(&output), stderr_text(&output))
}

/// Returns the matching ids and the cursor of the next page.
fn search_ids(data: &Path, kind: &str, arguments: &[&str]) -> (Vec<String>, Value) {
    let mut all = vec![kind, "--json"];
    all.extend(arguments);
    let (exit, stdout, stderr) = run_search(data, &all);
    assert_eq!(exit, 0, "{stderr}");
    let stdout: Value = serde_json::from_str(&stdout).unwrap();
    let ids = stdout[kind].as_array().unwrap().iter().map(|record| record["id"].as_str().unwrap().to_owned());
    (ids.collect(), stdout["next"].clone())
}

#[test]
fn transfers_and_accounts_are_found_by_their_fields() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    create_ledger(data);
    let transfers = |arguments: &[&str]| search_ids(data, "transfers", arguments).0;
    let accounts = |arguments: &[&str]| search_ids(data, "accounts", arguments).0;
    assert_eq!(transfers(&[]), ["11", "12", "13"]);
    assert_eq!(transfers(&["--newest", "--limit", "2"]), ["13", "12"]);
    assert_eq!(transfers(&["--reference", "501"]), ["11", "12"]);
    assert_eq!(transfers(&["--reference", "501", "--flag", "pending"]), ["12"]);
    assert_eq!(transfers(&["--without", "pending", "--amount", "..9999"]), ["13"]);
    assert_eq!(transfers(&["--amount", "700..10000", "--code", "9"]), ["11"]);
    assert_eq!(transfers(&["--account", "0x70000000000000001", "--user-data-64", "4.."]), ["13"]);
    assert!(transfers(&["--to", "2001-01-01"]).is_empty());
    assert_eq!(transfers(&["--from", "2001-01-01"]).len(), 3);
    assert_eq!(accounts(&["--customer", "7"]).len(), 2);
    assert_eq!(accounts(&["--customer", "7", "--flag", "history"]).len(), 1);
    assert_eq!(accounts(&["--customer", "1"]), ["1"]);
    assert_eq!(accounts(&["--credits-posted", "10000.."]).len(), 1);

    let (first, next) = search_ids(data, "transfers", &["--limit", "2"]);
    assert_eq!(first, ["11", "12"]);
    let (rest, next) = search_ids(data, "transfers", &["--limit", "2", "--after", next.as_str().unwrap()]);
    assert_eq!((rest, next), (vec!["13".to_owned()], json!(null)));

    let (exit, stdout, _) = run_search(data, &["transfers", "--limit", "1"]);
    assert!(exit == 0 && stdout.contains("100.00") && stdout.contains("--after"), "{stdout}");
    assert_eq!(run_search(data, &["accounts", "--code", "77"]).1, "nothing found\n");
    for (invalid, expected) in [
        (["transfers", "--amount", "9..3"], "ends before it starts"),
        (["transfers", "--code", "70000"], "not a valid integer"),
        (["transfers", "--flag", "closed"], "flag"),
        (["accounts", "--id", "zz"], "id"),
    ] {
        let (exit, _, stderr) = run_search(data, &invalid);
        assert!(exit == 2 && stderr.contains(expected), "{invalid:?}: {exit} {stderr}");
    }
}
