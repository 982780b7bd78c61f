//! Tests `fen import` of `fen export` output: the new ledger has the same balances as the old one.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;
use crate::nodes::Nodes;

use data_encoding::HEXLOWER;
use fen::{code, run, stderr_text, stdout_text, text};
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanAction;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

fn exec(data: &Path, commands: &[Value]) -> Vec<Value> {
    let lines: Vec<String> = commands.iter().map(Value::to_string).collect();
    let output = run(&["exec", "--data", text(data)], lines.join("\n").as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    stdout_text(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Creates a ledger with a payment, a loan and three reservations: one partially posted, one voided and one
/// open.
fn create_ledger(data: &Path) {
    let transfer = |id: u32, amount: u32, extra_fields: Value| {
        let mut transfer = json!({"id": id.to_string(), "debit_account_id": "1", "credit_account_id": "2",
            "amount": amount.to_string(), "ledger": 156, "code": 9, "user_data_64": 77});
        transfer.as_object_mut().unwrap().extend(extra_fields.as_object().unwrap().clone());
        transfer
    };
    let events = [
        transfer(10, 5_000, json!({})),
        transfer(11, 700, json!({"flags": ["pending"]})),
        transfer(12, 600, json!({"flags": ["post_pending_transfer"], "pending_id": "11"})),
        transfer(13, 40, json!({"flags": ["pending"]})),
        transfer(14, 40, json!({"flags": ["void_pending_transfer"], "pending_id": "13"})),
        transfer(15, 3, json!({"flags": ["pending"]})),
    ];
    let replies = exec(
        data,
        &[
            json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
                {"id": "2", "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits", "history"]}]}),
            json!({"op": "create_transfers", "events": events}),
            json!({"op": "put_product", "id": "7", "ledger": 156, "daily_rate": "0.05", "periods": 5,
                "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal",
                "rounding": {"mode": "half_up", "to": "1"}, "auto_debit": false}),
            json!({"op": "disburse", "id": "100", "loan_id": "5", "product_id": "7", "account_id": "2",
                "amount": "90000", "effective_on": "2026-03-02"}),
        ],
    );
    assert!(replies.iter().all(|reply| reply.get("error").is_none()), "{replies:?}");
    assert_eq!(replies[1]["results"].as_array().unwrap().len(), 6);
}

#[test]
fn import_of_an_export_can_be_repeated_after_a_split() {
    let directory = tempfile::tempdir().unwrap();
    let [old, accounts, all] = ["old", "accounts.csv", "all.csv"].map(|name| directory.path().join(name));
    // Eight payees, so that the split separates some of them from the payer.
    let opened: Vec<Value> =
        (1..=9).map(|id: u32| json!({"id": id.to_string(), "ledger": 156, "code": 1})).collect();
    let pay = |payee: u32| {
        json!({"id": (payee + 10).to_string(), "debit_account_id": "1", "credit_account_id": payee.to_string(),
            "amount": "5", "ledger": 156, "code": 9})
    };
    let export = || {
        for (what, path) in [("accounts", &accounts), ("transfers", &all)] {
            let output = run(&["export", "--data", text(&old), "--what", what], b"");
            assert_eq!(code(&output), 0, "{}", stderr_text(&output));
            fs::write(path, output.stdout).unwrap();
        }
    };
    let payments: Vec<Value> = (2..=9).map(pay).collect();
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": opened}),
            json!({"op": "create_transfers", "events": payments}),
        ],
    );
    export();
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    let endpoints = nodes.endpoints(&[1]);
    let import = ["import", "--json", "--endpoint", endpoints[0].as_str(), text(&accounts), text(&all)];
    nodes.run_ok(&import);
    nodes.run_ok(&["cluster", "add-shard", "--nodes", "1", "--endpoint", &endpoints[0]]);
    let summary: Value = serde_json::from_str(&nodes.run_ok(&import)).unwrap();
    assert_eq!((&summary["transfers"], &summary["present"]), (&json!(0), &json!(17)));

    let mut missing = pay(2);
    missing["id"] = json!("30");
    exec(&old, &[json!({"op": "create_transfers", "events": [missing]})]);
    export();
    let output = nodes.run(&import);
    let message = stdout_text(&output) + &stderr_text(&output);
    assert!(code(&output) == 1 && message.contains("several shards"), "{message}");
}

#[test]
fn export_with_transfers_between_customers_is_rejected_by_several_shards_before_any_write() {
    let directory = tempfile::tempdir().unwrap();
    let [old, accounts, all] = ["old", "accounts.csv", "all.csv"].map(|name| directory.path().join(name));
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
                {"id": "2", "ledger": 156, "code": 2}]}),
            json!({"op": "create_transfers", "events": [{"id": "10", "debit_account_id": "1",
                "credit_account_id": "2", "amount": "5", "ledger": 156, "code": 9}]}),
        ],
    );
    for (what, path) in [("accounts", &accounts), ("transfers", &all)] {
        let output = run(&["export", "--data", text(&old), "--what", what, "--out", text(path)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    let endpoints = nodes.endpoints(&[1]);
    let import = ["import", "--json", "--endpoint", endpoints[0].as_str(), text(&accounts)];
    let output = nodes.run(&[&import[..], &[text(&all)]].concat());
    let message = stdout_text(&output) + &stderr_text(&output);
    assert_eq!(code(&output), 1, "{message}");
    assert!(message.contains("several shards"), "{message}");
    let summary: Value = serde_json::from_str(&nodes.run_ok(&import)).unwrap();
    assert_eq!((&summary["accounts"], &summary["present"]), (&json!(2), &json!(0)));
}

#[test]
fn exported_ledger_round_trips() {
    let directory = tempfile::tempdir().unwrap();
    let (old, new) = (directory.path().join("old"), directory.path().join("new"));
    create_ledger(&old);
    let (accounts, all) = (directory.path().join("accounts.csv"), directory.path().join("all.csv"));
    for arguments in
        [["--what", "accounts", "--out", text(&accounts)], ["--what", "transfers", "--out", text(&all)]]
    {
        let output = run(&[&["export", "--data", text(&old)], &arguments[..]].concat(), b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let import = || {
        let output = run(&["import", "--json", text(&all), text(&accounts), "--data", text(&new)], b"");
        assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
        serde_json::from_str::<Value>(&stdout_text(&output)).unwrap()
    };
    let first = import();
    assert_eq!((&first["refused"], &first["present"]), (&json!(0), &json!(0)));
    assert_eq!(
        (&import()["transfers"], &import()["accounts"]),
        (&json!(0), &json!(0)),
        "a second import adds nothing"
    );
    let balances = |data: &Path| {
        let output = run(&["trial-balance", "--json", "--data", text(data)], b"");
        serde_json::from_str::<Value>(&stdout_text(&output)).unwrap()["lines"].clone()
    };
    assert_eq!(balances(&new), balances(&old));
    let lookup = [json!({"op": "lookup_transfers", "ids": ["10", "12", "15"]})];
    let timestamps = |data: &Path| {
        let found = exec(data, &lookup)[0]["results"].clone();
        found.as_array().unwrap().iter().map(|transfer| transfer["timestamp"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(timestamps(&new), timestamps(&old));
}

#[test]
fn funds_that_expired_together_are_spent_after_an_import() {
    let directory = tempfile::tempdir().unwrap();
    let [old, new, accounts, all] =
        ["old", "new", "accounts.csv", "all.csv"].map(|name| directory.path().join(name));
    let pay = |id: u32, payer: u32, amount: u32, timeout: u32| {
        let flags = if timeout > 0 { vec!["pending"] } else { Vec::new() };
        json!({"id": id, "debit_account_id": payer, "credit_account_id": 3 - payer, "amount": amount, "ledger": 156,
            "code": 9, "flags": flags, "timeout": timeout})
    };
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
                {"id": "2", "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits"]}]}),
            json!({"op": "create_transfers", "events": [pay(10, 1, 100, 0), pay(11, 2, 50, 1), pay(12, 2, 50, 1)]}),
        ],
    );
    let is_spent = (13..200).any(|id| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        let spend = json!({"op": "create_transfers", "events": [pay(id, 2, 100, 0)]}).to_string();
        stdout_text(&run(&["exec", "--data", text(&old)], spend.as_bytes())).contains("\"created\"")
    });
    assert!(is_spent);
    for (what, path) in [("accounts", &accounts), ("transfers", &all)] {
        let output = run(&["export", "--data", text(&old), "--what", what, "--out", text(path)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    assert_eq!(query_json(&new, &["import", text(&accounts), text(&all)])["refused"], 0);
    assert_eq!(query_json(&new, &["trial-balance"])["lines"], query_json(&old, &["trial-balance"])["lines"]);
}

/// Runs a command against a ledger and returns its JSON output.
fn query_json(data: &Path, arguments: &[&str]) -> Value {
    let output = run(&[arguments, &["--json", "--data", text(data)]].concat(), b"");
    assert_eq!(code(&output), 0, "{arguments:?}: {}", stderr_text(&output));
    serde_json::from_str(&stdout_text(&output)).unwrap()
}

/// Creates a ledger with loans that are in arrears, prepaid, charged and rescheduled, plus a limit and an
/// expiring reservation.
fn create_ledger_with_loan_activity(data: &Path) {
    create_ledger(data);
    let event = |op: &str, id: u32, loan: u32, on: &str, extra_fields: Value| {
        let mut event =
            json!({"op": op, "id": id.to_string(), "loan_id": loan.to_string(), "effective_on": on});
        event.as_object_mut().unwrap().extend(extra_fields.as_object().unwrap().clone());
        event
    };
    let replies = exec(
        data,
        &[
            json!({"op": "create_accounts", "events": [
                {"id": "3", "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits"], "limit": "9000"}]}),
            json!({"op": "create_transfers", "events": [
                {"id": "20", "debit_account_id": "3", "credit_account_id": "1", "amount": "8000", "ledger": 156, "code": 9},
                {"id": "21", "debit_account_id": "2", "credit_account_id": "1", "amount": "77", "ledger": 156, "code": 9,
                 "flags": ["pending"], "timeout": 900_000_000},
                // The second transfer depends on the funds from the first.
                {"id": "23", "debit_account_id": "1", "credit_account_id": "3", "amount": "2000", "ledger": 156, "code": 9},
                {"id": "24", "debit_account_id": "3", "credit_account_id": "1", "amount": "2500", "ledger": 156, "code": 9}]}),
            json!({"op": "set_limits", "events": [{"account_id": "3", "limit": "8500"}]}),
            event(
                "disburse",
                101,
                6,
                "2026-03-02",
                json!({"product_id": "7", "account_id": "3", "amount": "50000"}),
            ),
            event("repay", 102, 5, "2026-03-02", json!({"account_id": "2", "amount": "1000"})),
            json!({"op": "day_end", "through": "2026-05-20"}),
            event("repay", 103, 6, "2026-05-21", json!({"account_id": "3", "amount": "20000"})),
            event(
                "charge",
                104,
                5,
                "2026-05-21",
                json!({"kind": "fee", "amount": "300", "due_on": "2026-05-21"}),
            ),
            json!({"op": "create_transfers", "events": [
                {"id": "22", "debit_account_id": "3", "credit_account_id": "2", "amount": "11", "ledger": 156, "code": 9}]}),
            event("reschedule", 105, 6, "2026-05-21", json!({"periods": 3, "first_due_on": "2026-07-01"})),
            json!({"op": "day_end", "through": "2026-08-10"}),
        ],
    );
    let rejected = |result: &Value| !matches!(result["status"].as_str(), Some("created" | "set"));
    for reply in &replies {
        let results = reply["results"].as_array().unwrap_or_else(|| panic!("{reply}"));
        assert!(!results.iter().any(rejected), "{reply}");
    }
}

/// A reservation's id, amount and expiry time in seconds.
type Reservation = (Value, Value, u64);

/// Returns the limits, and the reservations with their expiry times in seconds.
fn limits_and_reservations(data: &Path) -> Vec<(Value, Vec<Reservation>)> {
    let reply = &exec(data, &[json!({"op": "lookup_positions", "ids": ["1", "2", "3"]})])[0];
    let pending = |pending: &Value| {
        let second = pending["expires_at"].as_u64().unwrap_or_default() / 1_000_000_000;
        (pending["id"].clone(), pending["amount"].clone(), second)
    };
    let position = |position: &Value| {
        let pendings = position["pendings"].as_array().unwrap().iter().map(pending).collect();
        (position["limit"].clone(), pendings)
    };
    reply["results"].as_array().unwrap().iter().map(position).collect()
}

#[test]
fn full_bank_export_round_trips() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (old, new) = (path("old"), path("new"));
    create_ledger_with_loan_activity(&old);
    let files = ["accounts", "transfers", "loans"].map(|kind| (kind, path(kind)));
    for (kind, file) in &files {
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let [accounts, transfers, loans] = files.each_ref().map(|(_, file)| text(file));
    let import = || {
        let output = run(&["import", "--json", loans, transfers, accounts, "--data", text(&new)], b"");
        assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
        serde_json::from_str::<Value>(&stdout_text(&output)).unwrap()
    };
    let first = import();
    assert_eq!((&first["refused"], &first["present"]), (&json!(0), &json!(0)), "{first}");

    for loan in ["5", "6"] {
        let stored = query_json(&new, &["loan", loan]);
        assert_eq!(stored, query_json(&old, &["loan", loan]));
        assert!(stored["instalments"].as_array().unwrap().len() >= 3);
    }
    assert!(query_json(&old, &["loan", "5"])["days_past_due"].as_u64().unwrap() > 90);
    assert_eq!(query_json(&new, &["trial-balance"])["lines"], query_json(&old, &["trial-balance"])["lines"]);
    assert_eq!(query_json(&new, &["portfolio"]), query_json(&old, &["portfolio"]));
    assert_eq!(limits_and_reservations(&new), limits_and_reservations(&old));
    assert_eq!(limits_and_reservations(&new)[2].0, json!("8500"));
    assert_eq!(code(&run(&["verify", "--data", text(&new)], b"")), 0);

    let again = import();
    assert_eq!(
        (&again["accounts"], &again["transfers"], &again["loan_events"]),
        (&json!(0), &json!(0), &json!(0))
    );
    // Both ledgers continue identically.
    for data in [&old, &new] {
        exec(data, &[json!({"op": "day_end", "through": "2026-10-01"})]);
    }
    assert_eq!(query_json(&new, &["loan", "6"]), query_json(&old, &["loan", "6"]));
}

#[test]
fn export_that_lends_after_a_write_off_is_replayed_with_or_without_its_override() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let old = path("old");
    let disburse = |loan: u32| {
        json!({"op": "disburse", "id": loan + 100, "loan_id": loan, "product_id": "7", "account_id": "2",
            "amount": "90000", "effective_on": "2026-03-02", "periods": 5, "annual_rate": "12"})
    };
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": [{"id": "2", "ledger": 156, "code": 2}]}),
            json!({"op": "put_product", "id": "7", "ledger": 156, "period": {"unit": "month", "every": 1}}),
            disburse(5),
            json!({"op": "write_off", "id": "200", "loan_id": "5"}),
            json!({"op": "allow_new_loans", "account_id": "2", "loan_id": "5"}),
            disburse(6),
        ],
    );
    let files = ["accounts", "transfers", "loans"].map(|kind| {
        query_json(&old, &["export", "--what", kind, "--out", text(&path(kind))]);
        path(kind)
    });
    assert_imports(&files, &path("new"));
    // An earlier release needed no override.
    let exported = fs::read_to_string(&files[2]).unwrap();
    let line = exported.lines().find(|line| line.contains("allow_new_loans")).unwrap();
    fs::write(&files[2], exported.replace(&format!("{line}\n"), "")).unwrap();
    assert_imports(&files, &path("earlier"));
    for copy in ["new", "earlier"] {
        assert_eq!(query_json(&path(copy), &["loan", "6"]), query_json(&old, &["loan", "6"]));
    }
}

#[test]
fn exported_loan_that_was_opened_without_a_rate_stays_free_of_interest() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (old, new) = (path("old"), path("new"));
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": [{"id": "2", "ledger": 156, "code": 2}]}),
            json!({"op": "put_product", "id": "7", "ledger": 156, "period": {"unit": "month", "every": 1}}),
            json!({"op": "disburse", "id": "100", "loan_id": "5", "product_id": "7", "account_id": "2",
                "amount": "90000", "effective_on": "2026-03-02", "periods": 5, "annual_rate": "0"}),
        ],
    );
    let files = ["accounts", "transfers", "loans"].map(|kind| (kind, path(kind)));
    for (kind, file) in &files {
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let [accounts, transfers, loans] = files.each_ref().map(|(_, file)| text(file));
    // An earlier release exported the disbursement without the rate.
    let exported = fs::read_to_string(loans).unwrap();
    let line = exported.lines().find(|line| line.contains("\"disburse\"")).unwrap();
    let record: Value = serde_json::from_str(line).unwrap();
    let encoded = record["encoded"].as_str().unwrap();
    let mut command = LoanCommand::decode(&HEXLOWER.decode(encoded.as_bytes()).unwrap()).unwrap();
    let LoanCommand::Orders(events) = &mut command else { panic!("{line}") };
    let LoanAction::Disburse(opening) = &mut events[0].act else { panic!("{line}") };
    opening.terms.rate = None;
    fs::write(loans, exported.replace(encoded, &HEXLOWER.encode(&command.encode()))).unwrap();

    for _ in 0..2 {
        query_json(&new, &["import", loans, transfers, accounts]);
        assert_eq!(query_json(&new, &["loan", "5"]), query_json(&old, &["loan", "5"]));
    }
}

/// Creates loans of several products in every possible state, each disbursed to its own account.
fn create_loans_in_every_state(data: &Path) {
    const LOAN_COUNT: u32 = 36;
    let mut id = 100_000;
    let mut event = |op: &str, loan: u32, on: &str, extra_fields: Value| {
        id += 1;
        let mut event =
            json!({"op": op, "id": id.to_string(), "loan_id": loan.to_string(), "effective_on": on});
        event.as_object_mut().unwrap().extend(extra_fields.as_object().unwrap().clone());
        event
    };
    let account = |loan: u32| (1_000 + loan).to_string();
    let opened = (1..=LOAN_COUNT).map(|loan| json!({"id": account(loan), "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits"]}));
    let funded = (1..=LOAN_COUNT).map(|loan| {
        json!({"id": (5_000 + loan).to_string(), "debit_account_id": "1", "credit_account_id": account(loan),
        "amount": "500000", "ledger": 156, "code": 9})
    });
    let opened: Vec<Value> =
        std::iter::once(json!({"id": "1", "ledger": 156, "code": 1})).chain(opened).collect();
    let funded: Vec<Value> = funded.collect();
    let mut commands = vec![
        json!({"op": "create_accounts", "events": opened}),
        json!({"op": "create_transfers", "events": funded}),
    ];
    for (product, extra_fields) in [
        ("11", json!({"amortisation": "equal_instalment", "auto_debit": false})),
        ("12", json!({"amortisation": "equal_principal", "auto_debit": true})),
        (
            "13",
            json!({"amortisation": "equal_instalment", "auto_debit": false, "fees": {"disbursement": {"amount": "500"}, "late": {"amount": "100", "after_days": 5}}}),
        ),
        ("14", json!({"amortisation": "interest_only", "auto_debit": false, "later_draws": "whole_term"})),
        (
            "15",
            json!({"amortisation": "equal_principal", "auto_debit": false, "subsidy": {"party": "1", "points": "1", "share_max": "50"}}),
        ),
    ] {
        let mut put = json!({"op": "put_product", "id": product, "ledger": 156, "annual_rate": "12", "periods": 6,
            "period": {"unit": "month", "every": 1}, "rounding": {"mode": "half_up", "to": "1"}});
        put.as_object_mut().unwrap().extend(extra_fields.as_object().unwrap().clone());
        commands.push(put);
    }
    for loan in 1..=LOAN_COUNT {
        let (op, product) = if loan % 12 == 11 { ("open_line", 14) } else { ("disburse", 11 + loan % 5) };
        let terms = json!({"product_id": product.to_string(), "account_id": account(loan), "amount": (60_000 + loan * 100).to_string()});
        commands.push(event(op, loan, "2025-01-02", terms));
    }
    commands.push(json!({"op": "day_end", "through": "2025-02-10"}));
    let day = "2025-02-11";
    for loan in 1..=LOAN_COUNT {
        let payer = |amount: &str| json!({"amount": amount, "account_id": account(loan)});
        match loan % 12 {
            1 => commands.push(event("repay", loan, day, payer("3000"))),
            2 => commands.push(event("repay", loan, day, payer("64500"))),
            3 => commands.push(event("repay", loan, day, payer("90000"))),
            4 => {
                commands.push(event("write_off", loan, day, json!({})));
                commands.push(event("recover", loan, day, payer("700")));
            }
            5 => commands.push(event("charge_off", loan, day, json!({}))),
            6 => commands.push(event("sell", loan, day, json!({"owner": "77"}))),
            7 => commands.push(event(
                "reschedule",
                loan,
                day,
                json!({"periods": 9, "first_due_on": "2025-03-15"}),
            )),
            8 => {
                let repaid = event("repay", loan, day, payer("5000"));
                let reversal = json!({"op": "reverse", "id": (900_000 + loan).to_string(), "event_id": repaid["id"], "effective_on": day});
                commands.extend([repaid, reversal]);
            }
            9 => commands.push(event(
                "charge",
                loan,
                day,
                json!({"kind": "penalty", "amount": "40", "due_on": "2025-03-02"}),
            )),
            _ => {}
        }
    }
    commands.push(json!({"op": "day_end", "through": "2025-07-10"}));
    let rejected = |result: &Value| result["status"] != "created";
    for reply in exec(data, &commands) {
        let results = reply["results"].as_array().unwrap_or_else(|| panic!("{reply}"));
        assert!(!results.iter().any(rejected), "{reply}");
    }
}

#[test]
fn loans_in_every_state_import_into_an_empty_ledger() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (old, new) = (path("old"), path("new"));
    create_loans_in_every_state(&old);
    let files = ["accounts", "transfers", "loans"].map(|kind| (kind, path(kind)));
    for (kind, file) in &files {
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let [accounts, transfers, loans] = files.each_ref().map(|(_, file)| text(file));
    let output = run(&["import", loans, transfers, accounts, "--data", text(&new)], b"");
    assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));

    let ids: Vec<String> = (1..=36).map(|loan: u32| loan.to_string()).collect();
    let all = |data: &Path| exec(data, &[json!({"op": "lookup_loans", "ids": ids})])[0]["results"].clone();
    let stored = all(&old);
    let states: std::collections::BTreeSet<&str> =
        stored.as_array().unwrap().iter().map(|loan| loan["state"].as_str().unwrap()).collect();
    let expected = ["active", "approved", "charged_off", "closed", "overpaid", "sold", "written_off"];
    assert_eq!(states, expected.into_iter().collect());
    assert_eq!(all(&new), stored);
    assert_eq!(query_json(&new, &["portfolio"]), query_json(&old, &["portfolio"]));
    assert_eq!(query_json(&new, &["trial-balance"])["lines"], query_json(&old, &["trial-balance"])["lines"]);
}

/// Covers savings, a spending rule whose remainder is paid back, and a receivable that the bank has bought.
#[test]
fn automatic_postings_are_reproduced_after_import() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (old, new, savings) = (path("old"), path("new"), path("savings.toml"));
    fs::write(
        &savings,
        "id = \"201\"\nledger = 156\nannual_rate = \"3.6\"\nday_count = \"act/360\"\nposting = { every = \"month\" }\n",
    )
    .unwrap();
    let product = format!("deposit product {}", text(&savings));
    for command in [
        "day-end run --through 2026-06-30",
        "account open 1 --currency CNY --bank",
        "account open 70 --currency CNY --bank --code 1801",
        "account open 1001 --currency CNY",
        "account open 1002 --currency CNY",
        "account open 2001 --currency CNY",
        "account open 3001 --currency CNY",
        &product,
        "deposit open 1001 --product 201",
        "pay 1 1001 10000.00",
        "pay 1 1002 10000.00",
        "rule set 1002 --day-max 100.00 --until 2026-07-02 --rest-to 1",
        "receivable confirm 2001 3001 900.00 --due 2026-08-31 --id 8002",
        "receivable sell 8002 3001 70 600.00 --rate 3.6",
        "day-end run --through 2026-08-10",
    ] {
        let mut arguments: Vec<&str> = command.split(' ').collect();
        arguments.extend(["--data", text(&old)]);
        let output = run(&arguments, b"");
        assert_eq!(code(&output), 0, "{command}: {}", stderr_text(&output));
    }
    let files = ["accounts", "transfers", "loans"].map(|kind| (kind, path(kind)));
    for (kind, file) in &files {
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let [accounts, transfers, loans] = files.each_ref().map(|(_, file)| text(file));
    let output = run(&["import", loans, transfers, accounts, "--data", text(&new)], b"");
    assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
    for data in [&old, &new] {
        exec(data, &[json!({"op": "day_end", "through": "2026-09-02"})]);
    }
    assert_eq!(query_json(&new, &["trial-balance"])["lines"], query_json(&old, &["trial-balance"])["lines"]);
    assert_eq!(
        query_json(&new, &["deposit", "show", "1001"]),
        query_json(&old, &["deposit", "show", "1001"])
    );
}

/// The first attempt to reverse each payment is rejected, and the export omits its id.
#[test]
fn payments_reversed_at_the_second_attempt_stay_reversed_once() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (old, new) = (path("old"), path("new"));
    let run_in = |data: &Path, command: &str| {
        let mut arguments: Vec<&str> = command.split(' ').collect();
        arguments.extend(["--data", text(data)]);
        run(&arguments, b"")
    };
    for (command, expected) in [
        ("day-end run --through 2026-06-30", 0),
        ("account open 1 --currency CNY --bank", 0),
        ("account open 70 --currency CNY --bank --code 1801", 0),
        ("account open 2001 --currency CNY", 0),
        ("account open 3001 --currency CNY", 0),
        ("receivable confirm 2001 3001 900.00 --due 2026-08-31 --id 8002", 0),
        ("receivable sell 8002 3001 70 600.00 --rate 3.6 --id 501", 0),
        ("pay 1 3001 100.00 --id 502", 0),
        ("pay 3001 1 650.00", 0),
        ("reverse 501", 1),
        ("reverse 502", 1),
        ("pay 1 3001 5000.00", 0),
        ("reverse 501", 0),
        ("reverse 502", 0),
    ] {
        let output = run_in(&old, command);
        assert_eq!(code(&output), expected, "{command}: {}", stderr_text(&output));
    }
    let files = ["accounts", "transfers", "loans"].map(|kind| (kind, path(kind)));
    for (kind, file) in &files {
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }
    let [accounts, transfers, loans] = files.each_ref().map(|(_, file)| text(file));
    for _ in 0..2 {
        let output = run(&["import", loans, transfers, accounts, "--data", text(&new)], b"");
        assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
    }
    let error = stderr_text(&run_in(&new, "reverse 502"));
    assert!(error.contains("exists with different flags"), "{error}");
    assert_eq!(query_json(&new, &["trial-balance"])["lines"], query_json(&old, &["trial-balance"])["lines"]);
    assert_eq!(code(&run_in(&new, "verify")), 0);
}

/// Exports a ledger in which account 3 is overdrawn by at most 800, counting a reservation, and ends overdrawn by 400.
/// Returns the accounts, transfers and loans files.
fn export_ledger_with_lowered_limit(directory: &Path, final_limit: u128) -> [PathBuf; 3] {
    let old = directory.join("old");
    exec(
        &old,
        &[
            json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
                {"id": "3", "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits"], "limit": "900"}]}),
            json!({"op": "create_transfers", "events": [
                {"id": "16", "debit_account_id": "3", "credit_account_id": "1", "amount": "700", "ledger": 156, "code": 9, "flags": ["pending"]},
                {"id": "17", "pending_id": "16", "flags": ["void_pending_transfer"]},
                {"id": "18", "debit_account_id": "1", "credit_account_id": "3", "amount": "50", "ledger": 156, "code": 9, "flags": ["pending"]},
                {"id": "19", "debit_account_id": "3", "credit_account_id": "1", "amount": "800", "ledger": 156, "code": 9, "flags": ["pending"]},
                {"id": "20", "pending_id": "19", "amount": "600", "flags": ["post_pending_transfer"]},
                {"id": "21", "debit_account_id": "1", "credit_account_id": "3", "amount": "200", "ledger": 156, "code": 9}]}),
        ],
    );
    set_limit(&old, final_limit);
    ["accounts", "transfers", "loans"].map(|kind| {
        let file = directory.join(kind);
        let output = run(&["export", "--data", text(&old), "--what", kind, "--out", text(&file)], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        file
    })
}

fn set_limit(data: &Path, limit: u128) {
    let command = json!({"op": "set_limits", "events": [{"account_id": "3", "limit": limit.to_string()}]});
    assert_eq!(exec(data, &[command])[0]["results"][0]["status"], "set");
}

fn current_limit(data: &Path) -> u128 {
    let reply = &exec(data, &[json!({"op": "lookup_positions", "ids": ["3"]})])[0];
    reply["results"][0]["limit"].as_str().unwrap().parse().unwrap()
}

fn import_files(files: &[PathBuf], data: &Path) -> Output {
    let mut arguments = vec!["import", "--data", text(data)];
    arguments.extend(files.iter().map(|file| text(file)));
    run(&arguments, b"")
}

fn assert_imports(files: &[PathBuf], data: &Path) {
    let output = import_files(files, data);
    assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
}

#[test]
fn repeated_import_changes_no_limit() {
    let directory = tempfile::tempdir().unwrap();
    let files = export_ledger_with_lowered_limit(directory.path(), 800);
    for (file_count, changed_limit) in [(1, 0), (2, 450), (3, 450)] {
        let new = directory.path().join(format!("new-{file_count}"));
        assert_imports(&files[..file_count], &new);
        assert_eq!(current_limit(&new), 800, "{file_count} files");
        set_limit(&new, changed_limit);
        assert_imports(&files[..file_count], &new);
        assert_eq!(current_limit(&new), changed_limit, "{file_count} files");
    }
}

#[test]
fn export_that_exceeds_a_final_limit_needs_the_limit_history() {
    let directory = tempfile::tempdir().unwrap();
    let files = export_ledger_with_lowered_limit(directory.path(), 799);
    let new = directory.path().join("new");
    let rejected = import_files(&files[..2], &new);
    let error = stderr_text(&rejected);
    assert!(code(&rejected) == 1 && error.contains("account 3 needs a limit of 800, but has 799"), "{error}");
    let balances = |data: &Path| query_json(data, &["trial-balance"])["lines"].clone();
    assert_eq!(balances(&new), json!([]));
    assert_imports(&files, &new);
    assert_eq!(current_limit(&new), 799);
    assert_eq!(balances(&new), balances(&directory.path().join("old")));
}

#[test]
fn file_with_unknown_columns_needs_a_mapping() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bank.csv");
    fs::write(&file, "date,amount\n2026-03-01,5\n").unwrap();
    let output = run(&["import", text(&file)], b"");
    assert_eq!(code(&output), 2);
    assert!(stderr_text(&output).contains("fen import --guess"), "{}", stderr_text(&output));
}

#[test]
fn spreadsheet_export_has_amounts_dates_and_intact_ids() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("books");
    let long = "170141183460469231731687303715884105727";
    exec(
        &data,
        &[
            json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1}, {"id": long, "ledger": 156, "code": 2}]}),
            json!({"op": "create_transfers", "events": [{"id": "10", "debit_account_id": "1", "credit_account_id": long,
                "amount": "123456", "ledger": 156, "code": 9}]}),
        ],
    );
    let output = run(&["export", "--spreadsheet", "--data", text(&data)], b"");
    let table = stdout_text(&output);
    let (header, row) = table.trim_end().split_once('\n').unwrap();
    assert!(header.starts_with("\u{feff}booked_on,value_on,id,kind"), "{header}");
    assert!(row.ends_with(",10,posted,1,0x7fffffffffffffffffffffffffffffff,1234.56,CNY,9,,"), "{row}");
}
