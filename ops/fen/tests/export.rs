//! Tests `fen export` and `fen archive` from an operator's perspective.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use std::fs;
use std::path::Path;

/// Creates a ledger with 70,000 transfers, enough to seal one segment. Each amount equals the transfer's id.
pub(crate) fn create_ledger(data: &Path) {
    let mut lines = vec![
        r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1},{"id":2,"ledger":156,"code":1}]}"#
            .to_owned(),
    ];
    for first_id in (1..=70_000u32).step_by(7_000) {
        let event = |id| {
            format!(
                r#"{{"id":{id},"debit_account_id":1,"credit_account_id":2,"amount":{id},"ledger":156,"code":1}}"#
            )
        };
        let events: Vec<String> = (first_id..first_id + 7_000).map(event).collect();
        lines.push(format!("{{\"op\":\"create_transfers\",\"events\":[{}]}}", events.join(",")));
    }
    let output = run(&["exec", "--data", text(data)], lines.join("\n").as_bytes());
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
}

/// Returns the amounts in an export, in order.
fn amounts(arguments: &[&str]) -> Vec<u64> {
    let arguments: Vec<&str> = ["export"].iter().chain(arguments).copied().collect();
    let output = run(&arguments, b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let table = stdout_text(&output);
    let mut lines = table.lines();
    let header: Vec<&str> = lines.next().unwrap().split(',').collect();
    let column = header.iter().position(|name| *name == "amount").unwrap();
    lines.map(|line| line.split(',').nth(column).unwrap().parse().unwrap()).collect()
}

#[test]
fn export_applies_filters_and_reads_the_archive() {
    let directory = tempfile::tempdir().unwrap();
    let (data, cold) = (directory.path().join("books"), directory.path().join("cold"));
    create_ledger(&data);
    let all: Vec<u64> = (1..=70_000).collect();
    assert_eq!(amounts(&["--data", text(&data)]), all);
    assert_eq!(amounts(&["--data", text(&data), "--ledger", "840"]), [] as [u64; 0]);
    assert_eq!(amounts(&["--data", text(&data), "--account", "2", "--from", "2020-01-01"]), all);
    assert_eq!(amounts(&["--data", text(&data), "--to", "2020-01-01"]), [] as [u64; 0]);
    let file = directory.path().join("all.csv");
    let output = run(&["export", "--data", text(&data), "--out", text(&file), "--json"], b"");
    assert_eq!(stdout_text(&output).trim(), r#"{"damaged":0,"records":70000}"#);
    assert_eq!(fs::read_to_string(&file).unwrap().lines().count(), 70_001);

    let archive = |to: Option<&Path>, before: &str| {
        let mut arguments = vec!["archive", "--data", text(&data), "--before", before, "--json"];
        arguments.extend(to.map(|to| ["--to", text(to)]).into_iter().flatten());
        let output = run(&arguments, b"");
        (code(&output), stdout_text(&output).trim().to_owned() + &stderr_text(&output))
    };
    assert_eq!(archive(Some(&cold), "2020-01-01").0, 3, "there is no such directory");
    fs::create_dir(&cold).unwrap();
    assert_eq!(archive(Some(&cold), "2020-01-01"), (0, r#"{"moved":0}"#.to_owned()));
    assert_eq!(archive(None, "2199-01-01"), (0, r#"{"moved":1}"#.to_owned()));
    assert_eq!(archive(Some(&cold), "2199-01-01"), (0, r#"{"moved":0}"#.to_owned()));
    assert_eq!(
        archive(Some(directory.path()), "2199-01-01").0,
        1,
        "the archive is already in a different directory"
    );
    assert_eq!(archive(None, "yesterday").0, 2);
    assert_eq!(fs::read_dir(&cold).unwrap().count(), 1);
    assert_eq!(amounts(&["--data", text(&data)]), all);
    assert_eq!(code(&run(&["verify", "--data", text(&data)], b"")), 0);

    // With the archive unavailable, its segments are reported as missing and the rest is exported.
    fs::rename(&cold, directory.path().join("elsewhere")).unwrap();
    let output = run(&["export", "--data", text(&data)], b"");
    assert_eq!(code(&output), 1);
    assert!(stderr_text(&output).contains("segment 0 is missing"), "{}", stderr_text(&output));
    assert_eq!(stdout_text(&output).lines().count(), 1 + 70_000 - 65_536);
}

#[test]
fn invalid_export_arguments_are_reported() {
    let directory = tempfile::tempdir().unwrap();
    let missing = directory.path().join("missing");
    assert_eq!(code(&run(&["export", "--data", text(&missing)], b"")), 3);
    assert!(!missing.exists());
    let mixed = ["export", "--data", text(&missing), "--from", "2026-03-01", "--to", "7"];
    let output = run(&mixed, b"");
    assert!(code(&output) == 2 && stderr_text(&output).contains("both be dates"), "{}", stderr_text(&output));
    assert_eq!(code(&run(&["export", "--data", text(&missing), "--from", "soon"], b"")), 2);
}
