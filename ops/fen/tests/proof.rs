//! Tests `fen proof` as an operator and an auditor use it: keys, digests, proofs, and everything that must be
//! rejected.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use fen_ledger::{AccountId, Amount, Code, Ledger, LedgerCode, Transfer, TransferId};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

const CREATE_ACCOUNTS_COMMAND: &str =
    r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1},{"id":2,"ledger":156,"code":1}]}"#;

/// A directory with a signing key and a ledger.
struct Bank {
    directory: tempfile::TempDir,
}

impl Bank {
    fn new(transfers: u32) -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        bank.exec(CREATE_ACCOUNTS_COMMAND);
        bank.post(1, transfers);
        bank.fen(&["key", "--name", "ledger.bank.example/retail", "--out", "@bank.key"]);
        bank
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn exec(&self, lines: &str) {
        let output = run(&["exec", "--data", text(&self.path("books"))], lines.as_bytes());
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    }

    fn post(&self, first: u32, count: u32) {
        let mut lines = Vec::new();
        for start in (first..first + count).step_by(5_000) {
            let event = |id| {
                format!(
                    r#"{{"id":{id},"debit_account_id":1,"credit_account_id":2,"amount":{id},"ledger":156,"code":1}}"#
                )
            };
            let events: Vec<String> = (start..(first + count).min(start + 5_000)).map(event).collect();
            lines.push(format!("{{\"op\":\"create_transfers\",\"events\":[{}]}}\n", events.join(",")));
        }
        self.exec(&lines.concat());
    }

    /// Runs `fen proof`, where `@name` is a file in this directory. Returns the exit code, standard output
    /// and standard error.
    fn try_fen(&self, arguments: &[&str]) -> (i32, String, String) {
        let path = |argument: &&str| match argument.strip_prefix('@') {
            Some(name) => text(&self.path(name)).to_owned(),
            None => (*argument).to_owned(),
        };
        let arguments: Vec<String> = arguments.iter().map(path).collect();
        let arguments: Vec<&str> =
            ["proof"].into_iter().chain(arguments.iter().map(String::as_str)).collect();
        let output = run(&arguments, b"");
        (code(&output), stdout_text(&output), stderr_text(&output))
    }

    fn fen(&self, arguments: &[&str]) -> String {
        let (exit, stdout, stderr) = self.try_fen(arguments);
        assert_eq!(exit, 0, "{arguments:?}: {stderr}");
        stdout
    }

    fn assert_rejected(&self, arguments: &[&str], expected: &str) {
        let (exit, _, stderr) = self.try_fen(arguments);
        assert_eq!(exit, 1, "{arguments:?}: {stderr}");
        assert!(stderr.contains(expected), "{arguments:?}: {stderr}");
    }

    fn digest(&self, name: &str) {
        self.fen(&["digest", "--data", "@books", "--key", "@bank.key", "--out", name]);
    }

    fn verify(&self) -> (i32, Value) {
        let output = run(&["verify", "--json", "--data", text(&self.path("books"))], b"");
        (code(&output), serde_json::from_str(&stdout_text(&output)).unwrap_or_default())
    }

    /// Writes an edited copy of a file.
    fn edit(&self, name: &str, other: &str, change: impl FnOnce(&str) -> String) {
        fs::write(self.path(other), change(&fs::read_to_string(self.path(name)).unwrap())).unwrap();
    }
}

#[test]
fn transfer_proof_verifies_without_the_ledger() {
    let bank = Bank::new(10);
    bank.assert_rejected(
        &["make", "--data", "@books", "--transfer", "7"],
        "no digest of this ledger has been signed yet",
    );
    bank.digest("@monday.digest");
    bank.fen(&["make", "--data", "@books", "--transfer", "0x7", "--out", "@7.proof"]);
    bank.post(11, 70_000);
    bank.assert_rejected(
        &["make", "--data", "@books", "--transfer", "12"],
        "record 11, but the digest covers only the first 10 records",
    );
    bank.assert_rejected(
        &["make", "--data", "@books", "--transfer", "99999999"],
        "transfer 99999999 does not exist",
    );
    bank.digest("@tuesday.digest");
    // Covers both sealed and recent records.
    for (id, index) in [("12", 11), ("65536", 65_535), ("70010", 70_009)] {
        bank.fen(&["make", "--data", "@books", "--transfer", id, "--out", "@later.proof"]);
        let output = bank.fen(&["check", "@later.proof", "--key", "@bank.key.pub", "--json"]);
        let output: Value = serde_json::from_str(&output).unwrap();
        assert_eq!((&output["proves"], &output["record"]), (&"inclusion".into(), &index.into()));
        assert_eq!((&output["transfer"]["id"], &output["digest"]["records"]), (&id.into(), &70_010.into()));
    }
    let growth = ["make", "--data", "@books", "--from", "@monday.digest", "--to", "@tuesday.digest"];
    fs::write(bank.path("growth.proof"), bank.fen(&growth)).unwrap();
    let books = bank.path("books");
    fs::remove_dir_all(books).unwrap();
    let output = bank.fen(&["check", "@7.proof", "--key", "@bank.key.pub", "--digest", "@monday.digest"]);
    assert!(output.contains("This transfer is record 6") && output.contains("amount 0.07 CNY"), "{output}");
    let output =
        bank.fen(&["check", "@growth.proof", "--key", "@bank.key.pub", "--digest", "@monday.digest"]);
    assert!(output.contains("Nothing was changed or removed"), "{output}");
    let public = fs::read_to_string(bank.path("bank.key.pub")).unwrap();
    assert!(bank.fen(&["check", "@monday.digest", "--key", public.trim()]).contains("\n10\n"));
    bank.assert_rejected(
        &["check", "@7.proof", "--key", "@bank.key.pub", "--digest", "@tuesday.digest"],
        "is not based on",
    );
}

#[test]
fn caller_proof_covers_all_records_since_the_caller_entry() {
    let bank = Bank::new(3);
    {
        let ledger = Ledger::open(bank.path("books")).unwrap();
        let pay = |id| Transfer {
            id: TransferId::new(id),
            debit_account_id: AccountId::new(1),
            credit_account_id: AccountId::new(2),
            amount: Amount::new(id),
            ledger: LedgerCode::new(156),
            code: Code::new(1),
            ..Transfer::default()
        };
        ledger.actor("person/anna").unwrap().create_transfers(&[pay(4)]).unwrap();
        let approved = ledger.actor("person/clerk-1, released by person/li").unwrap();
        approved.create_transfers(&[pay(5), pay(6), pay(7)]).unwrap();
        ledger.create_transfers(&[pay(8)]).unwrap();
    }
    bank.digest("@monday.digest");
    let make_third = ["make", "--data", "@books", "--transfer", "7", "--who", "--out", "@7.excerpt"];
    bank.assert_rejected(&make_third, "would disclose other operations");
    assert!(!bank.path("7.excerpt").exists());
    bank.fen(&[&make_third[..], &["--for-auditor"]].concat());
    let check = ["check", "@7.excerpt", "--key", "@bank.key.pub", "--digest", "@monday.digest"];
    let output = bank.fen(&check);
    assert!(
        output.starts_with("transfer 7\nrequested by person/clerk-1, released by person/li\n"),
        "{output}"
    );
    let output: Value = serde_json::from_str(&bank.fen(&[&check[..], &["--json"]].concat())).unwrap();
    assert_eq!(
        [&output["proves"], &output["asked_by"], &output["transfers"][0]["amount"]],
        [&Value::from("caller"), &"person/clerk-1, released by person/li".into(), &"7".into()]
    );

    // Omitting or swapping a record makes the proof fail.
    let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
    let count = lines(&fs::read_to_string(bank.path("7.excerpt")).unwrap())[2].clone();
    let fewer = format!("records {}", count["records ".len()..].parse::<u32>().unwrap() - 1);
    bank.edit("7.excerpt", "fewer", |text| {
        let mut lines = lines(text);
        lines.remove(5);
        lines.join("\n").replacen(&count, &fewer, 1) + "\n"
    });
    bank.assert_rejected(&["check", "@fewer", "--key", "@bank.key.pub"], "");
    bank.edit("7.excerpt", "other", |text| {
        let mut lines = lines(text);
        lines.swap(4, 5);
        lines.join("\n") + "\n"
    });
    bank.assert_rejected(&["check", "@other", "--key", "@bank.key.pub"], "not in the digest's history");

    let make = |id| ["make", "--data", "@books", "--who", "--transfer", id];
    bank.assert_rejected(&make("2"), "history records no caller for transfer 2");
    bank.fen(&[&make("8")[..], &["--out", "@8.excerpt"]].concat());
    let output = bank.fen(&["check", "@8.excerpt", "--key", "@bank.key.pub"]);
    assert!(output.contains("requested by anonymous"), "{output}");
    let of_loan = ["make", "--data", "@books", "--loan", "17", "--event", "write_off"];
    bank.assert_rejected(&of_loan, "loan 17 has no write_off event with postings");
}

#[test]
fn receivable_proof_verifies_without_the_ledger() {
    let bank = Bank::new(3);
    bank.exec(
        r#"{"op": "create_accounts", "events": [{"id": 3, "ledger": 156, "code": 1}]}
{"op": "confirm_receivable", "id": 8, "debtor_account_id": 1, "supplier_account_id": 2, "amount": "100", "due_on": "2099-01-01"}
{"op": "pass_receivable", "id": 9, "receivable_id": 8, "from_account_id": 2, "to_account_id": 3, "amount": "40"}
"#,
    );
    bank.post(4, 10);
    bank.digest("@monday.digest");
    for (id, op, amount) in [("8", "confirm_receivable", "100"), ("9", "pass_receivable", "40")] {
        bank.fen(&["make", "--data", "@books", "--order", id, "--out", "@order.proof"]);
        let check = ["check", "@order.proof", "--key", "@bank.key.pub", "--digest", "@monday.digest"];
        let output: Value = serde_json::from_str(&bank.fen(&[&check[..], &["--json"]].concat())).unwrap();
        let order = &output["order"];
        assert_eq!([&output["proves"], &order["op"], &order["amount"]], ["order", op, amount]);
        assert_eq!((&order["id"], &output["asked_by"]), (&id.into(), &Value::Null));
        assert!(bank.fen(&check).starts_with(&op.replace('_', " ")));
    }
    bank.assert_rejected(
        &["make", "--data", "@books", "--order", "10"],
        "order 10 does not exist in this ledger",
    );
    bank.assert_rejected(
        &["make", "--data", "@books", "--order", "9", "--who"],
        "history records no caller for order 9",
    );
}

#[test]
fn invalid_proofs_report_the_cause() {
    let bank = Bank::new(20);
    bank.digest("@one.digest");
    bank.fen(&["make", "--data", "@books", "--transfer", "7", "--out", "@7.proof"]);
    bank.fen(&["key", "--name", "ledger.bank.example/retail", "--out", "@other.key"]);
    let check = |file, expected| bank.assert_rejected(&["check", file, "--key", "@bank.key.pub"], expected);
    bank.assert_rejected(&["check", "@7.proof", "--key", "@other.key.pub"], "is not signed by the key");
    bank.edit("7.proof", "a", |text| text.replace("index 6", "index 5"));
    check("@a", "the record, its number or the path was changed");
    bank.edit("7.proof", "b", |text| text.replace("extra B", "extra C"));
    check("@b", "the record, its number or the path was changed");
    bank.edit("7.proof", "c", |text| text.replace("total 156 2 210 210", "total 156 2 211 211"));
    check("@c", "was modified after signing");
    bank.edit("7.proof", "d", |text| text.replace("\n\n", "\n"));
    check("@d", "expected a blank line, then a signed digest");
    check("@bank.key", "the first line is not recognised");
    let (exit, _, stderr) = bank.try_fen(&["check", "@one.digest", "--key", "@bank.key"]);
    assert!(exit == 2 && stderr.contains("it is a private key"), "{stderr}");
    let (exit, _, stderr) = bank.try_fen(&["check", "@missing", "--key", "@bank.key.pub"]);
    assert!(exit == 3 && stderr.contains("missing"), "{stderr}");
    let (exit, _, stderr) = bank.try_fen(&["key", "--name", "x", "--out", "@bank.key"]);
    assert!(exit == 3 && stderr.contains("bank.key"), "{stderr}");
    // A digest of a different ledger.
    let other = Bank::new(21);
    other.digest("@other.digest");
    fs::copy(other.path("other.digest"), bank.path("other.digest")).unwrap();
    let make = ["make", "--data", "@books", "--transfer", "7", "--digest", "@other.digest"];
    bank.assert_rejected(&make, "not the signed history");
}

#[test]
fn verify_checks_the_ledger_against_every_digest() {
    let bank = Bank::new(66_000);
    bank.digest("@one.digest");
    bank.fen(&["digest", "--data", "@books", "--key", "@bank.key", "--books", "--out", "@two.digest"]);
    assert_eq!(bank.verify().0, 0);
    let stored_digest = fs::read_dir(bank.path("books/digests")).unwrap().next().unwrap().unwrap().path();
    let text = fs::read_to_string(&stored_digest).unwrap();
    let root = text.lines().nth(2).unwrap();
    fs::write(&stored_digest, text.replace(root, "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=")).unwrap();
    let (exit, finding) = bank.verify();
    assert_eq!(exit, 1);
    assert!(finding["faults"][0].as_str().unwrap().contains("history was modified"), "{finding}");
    fs::write(&stored_digest, text.replace("\n66000\n", "\n66001\n")).unwrap();
    assert!(bank.verify().1["faults"][0].as_str().unwrap().contains("history was truncated"));
    fs::write(&stored_digest, Path::new("").to_str().unwrap()).unwrap();
    assert_eq!(bank.verify().0, 1);
}
