//! Tests of `fen verify` on valid, corrupt, locked and missing ledgers, and of the demo tour, which ends by
//! verifying its own ledger.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen;

use fen::{Session, code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// Creates a ledger with two accounts and `count` transfers of one minor unit each.
fn create_ledger(data: &Path, count: u32) {
    let mut session = Session::start(&["--data", text(data)]);
    session.send(
        r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1},{"id":2,"ledger":156,"code":1}]}"#,
    );
    let event = |id| {
        format!(
            "{{\"id\":{id},\"debit_account_id\":1,\"credit_account_id\":2,\"amount\":1,\"ledger\":156,\"code\":1}}"
        )
    };
    let events: Vec<String> = (1..=count).map(event).collect();
    for events in events.chunks(100) {
        session.send(&format!("{{\"op\":\"create_transfers\",\"events\":[{}]}}", events.join(",")));
    }
    assert_eq!(session.finish(), 0);
}

fn verify(data: &Path) -> (i32, Value, String) {
    let output = run(&["verify", "--json", "--data", text(data)], b"");
    let report = serde_json::from_str(&stdout_text(&output)).unwrap_or(Value::Null);
    (code(&output), report, stderr_text(&output))
}

#[test]
fn valid_ledger_verifies_with_a_stable_digest() {
    let directory = tempfile::tempdir().unwrap();
    create_ledger(directory.path(), 250);
    let (exit, report, _) = verify(directory.path());
    assert_eq!((exit, &report["verified"], &report["transfers"]), (0, &json!(true), &json!(250)));
    assert_eq!(report["ledgers"][0]["debits_posted"], json!("250"));
    assert_eq!(report["ledgers"][0]["credits_posted"], json!("250"));
    assert_eq!(verify(directory.path()).1["digest"], report["digest"]);
    let output = run(&["verify", "--data", text(directory.path())], b"");
    assert!(stdout_text(&output).contains("Verification passed"), "{}", stdout_text(&output));
}

#[test]
fn non_ledger_directory_is_not_initialised() {
    let directory = tempfile::tempdir().unwrap();
    let missing = directory.path().join("missing");
    assert_eq!(verify(&missing).0, 3);
    assert!(!missing.exists());
    assert_eq!(verify(directory.path()).0, 3);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    fs::write(directory.path().join("notes.txt"), "notes").unwrap();
    assert_eq!(verify(directory.path()).0, 3);
    let output = run(&["trial-balance", "--data", text(directory.path())], b"");
    assert_eq!(code(&output), 3);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    // A command that writes does not create a ledger in a node's data directory either.
    fs::create_dir(directory.path().join("journal")).unwrap();
    let line = br#"{"op":"lookup_accounts","ids":[1]}"#;
    let output = run(&["exec", "--data", text(directory.path())], line);
    assert_eq!(code(&output), 3);
    assert!(stderr_text(&output).contains("is a node's data directory"), "{}", stderr_text(&output));
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    assert_eq!(code(&run(&["verify"], b"")), 2);
}

#[test]
fn locked_ledger_reports_the_holding_process() {
    let directory = tempfile::tempdir().unwrap();
    let mut session = Session::start(&["--data", text(directory.path())]);
    session.send(r#"{"op":"lookup_accounts","ids":[1]}"#);
    let (exit, _, stderr) = verify(directory.path());
    assert_eq!(exit, 3, "{stderr}");
    assert!(stderr.contains(&session.child.id().to_string()), "{stderr}");
    assert_eq!(session.finish(), 0);
    assert_eq!(verify(directory.path()).0, 0);
}

#[test]
fn flipped_bit_is_detected() {
    let directory = tempfile::tempdir().unwrap();
    create_ledger(directory.path(), 1_000);
    let log = largest_file(directory.path());
    let mut bytes = fs::read(&log).unwrap();
    let offset = bytes.iter().position(|byte| *byte != 0).unwrap() + 9_000;
    bytes[offset] ^= 4;
    fs::write(&log, bytes).unwrap();
    let (exit, report, stderr) = verify(directory.path());
    assert!(exit == 1 || exit == 3, "{exit} {report} {stderr}");
    let name = log.file_name().unwrap().to_str().unwrap();
    assert!(stderr.contains(name) || report["faults"].to_string().contains(name), "{stderr} {report}");
}

fn largest_file(directory: &Path) -> PathBuf {
    let mut pending = vec![directory.to_owned()];
    let mut files = Vec::new();
    while let Some(next) = pending.pop() {
        if next.is_dir() {
            pending.extend(fs::read_dir(&next).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            files.push(next);
        }
    }
    files.into_iter().max_by_key(|file| fs::metadata(file).unwrap().len()).unwrap()
}

#[test]
fn demo_loses_no_transfers_and_cleans_up() {
    let directory = tempfile::tempdir().unwrap();
    let output = fen::fen(&["demo", "--json"]).env("TMPDIR", directory.path()).output().unwrap();
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    let tour: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
    assert_eq!((&tour["lost"], &tour["doubled"], &tour["verified"]), (&json!(0), &json!(0), &json!(true)));
    assert_eq!(tour["acknowledged"], json!(20_000));
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
}
