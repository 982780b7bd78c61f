//! All-or-nothing files that are larger than one command. They are atomic wherever processing is interrupted.

use super::{Bank, count_stored_outcomes, fen};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::{Duration, Instant};

const PAYMENT_COUNT: usize = 9_000;

impl Bank {
    /// Writes an all-or-nothing file of one-fen payments from one account, followed by one final payment.
    fn atomic_file(&self, name: &str, last_debit: u32, last_amount: &str) -> PathBuf {
        self.atomic_file_of(PAYMENT_COUNT, name, last_debit, last_amount)
    }

    fn atomic_file_of(&self, count: usize, name: &str, last_debit: u32, last_amount: &str) -> PathBuf {
        let item = |id: usize, debit: u32, amount: &str| {
            json!({"id": format!("W-{id}"), "act": "transfer", "debit_account": debit, "credit_account": 1 + id % 20,
                "amount": amount, "currency": "CNY"})
        };
        let mut lines = vec![json!({"message_id": name, "items": count, "all_or_nothing": true})];
        lines.extend((1..count).map(|id| item(id, 1_000, "0.01")));
        lines.push(item(count, last_debit, last_amount));
        let lines: Vec<String> = lines.iter().map(Value::to_string).collect();
        self.file(&format!("{name}.ndjson"), &lines.join("\n"))
    }

    /// Returns an account's posted and pending debits.
    fn debits(&self, account: u32) -> (String, String) {
        let mut session = self.session();
        let found = session.send(&json!({"op": "lookup_accounts", "ids": [account]}).to_string());
        session.finish();
        let amount = |name: &str| found["results"][0][name].as_str().unwrap().to_owned();
        (amount("debits_posted"), amount("debits_pending"))
    }
}

#[test]
fn file_larger_than_a_command_is_atomic() {
    let bank = Bank::open();
    // The initial funding totalled 200.00.
    let before = 20_000;
    let short = bank.atomic_file("SHORT", 3, "10.01");
    let (exit, lines) = bank.batch(&["submit", fen::text(&short)]);
    assert_eq!(exit, 1);
    assert_eq!(
        [&lines[0]["state"], &lines[0]["taken"], &lines[0]["refused"]],
        [&json!("done"), &json!(0), &json!(PAYMENT_COUNT)]
    );
    assert_eq!(bank.debits(1_000), (before.to_string(), "0".to_owned()), "the reservations are released");
    let results = bank.result("SHORT", "csv");
    assert_eq!(results.matches("RJCT,ED05").count(), PAYMENT_COUNT - 1);
    assert!(
        results.contains(&format!("W-{PAYMENT_COUNT},transfer,3,1,0,10.01,CNY,0.00,RJCT,AM04")),
        "{results:.400}"
    );

    let enough = bank.atomic_file("ENOUGH", 3, "10.00");
    let (exit, lines) = bank.batch(&["submit", fen::text(&enough)]);
    assert_eq!(exit, 0);
    assert_eq!(
        [&lines[0]["state"], &lines[0]["taken"], &lines[0]["taken_sum"]],
        [&json!("done"), &json!(PAYMENT_COUNT), &json!("99.99")]
    );
    assert_eq!(bank.debits(1_000), ((before + PAYMENT_COUNT - 1).to_string(), "0".to_owned()));
    let first = bank.result("ENOUGH", "csv");
    let folder = std::fs::read_dir(bank.data().join("batches")).unwrap().flatten();
    for folder in folder {
        std::fs::remove_file(folder.path().join("outcomes")).unwrap();
    }
    bank.batch(&["submit", fen::text(&enough)]);
    let count_accepted = |text: &str| text.matches(",ACSC,").count();
    assert_eq!(
        (count_accepted(&first), count_accepted(&bank.result("ENOUGH", "csv"))),
        (PAYMENT_COUNT, PAYMENT_COUNT)
    );
    bank.batch(&["submit", fen::text(&short)]);
    assert_eq!(bank.debits(1_000), ((before + PAYMENT_COUNT - 1).to_string(), "0".to_owned()));
}

/// A small file is one linked command. A plain retry would be rejected, because its transfers already exist.
#[test]
fn resubmitted_small_atomic_file_reports_original_outcome() {
    let bank = Bank::open();
    let files = [("GOOD", "10.00", ",ACSC,"), ("SHORT", "10.01", ",RJCT,")];
    for (name, last_amount, status) in files {
        let file = bank.atomic_file_of(5, name, 3, last_amount);
        // The second file intentionally repeats payments of the first.
        bank.batch(&["submit", fen::text(&file), "--confirm-repeats"]);
        let first = bank.result(name, "csv");
        assert_eq!(first.matches(status).count(), 5, "{first}");
        for folder in std::fs::read_dir(bank.data().join("batches")).unwrap().flatten() {
            std::fs::remove_file(folder.path().join("outcomes")).unwrap();
        }
        bank.batch(&["submit", fen::text(&file)]);
        let again = bank.result(name, "csv");
        assert_eq!(again.matches(status).count(), 5, "{again}");
        assert_eq!(bank.debits(1_000), ("20004".to_owned(), "0".to_owned()));
    }
}

#[test]
fn atomic_file_survives_interruption() {
    for (last_amount, outcomes_min) in [("10.00", 1), ("10.00", PAYMENT_COUNT as u64), ("10.01", 1)] {
        let bank = Bank::open();
        let file = bank.atomic_file("CUT", 3, last_amount);
        let data = bank.data();
        let submit = ["batch", "submit", fen::text(&file), "--data", fen::text(&data)];
        let mut child = fen::fen(&submit).stdout(std::process::Stdio::null()).spawn().unwrap();
        let deadline = Instant::now() + Duration::from_mins(1);
        while count_stored_outcomes(&data) < outcomes_min && child.try_wait().unwrap().is_none() {
            assert!(Instant::now() < deadline, "no progress within a minute");
            std::thread::sleep(Duration::from_millis(1));
        }
        child.kill().unwrap();
        child.wait().unwrap();
        bank.batch(&["run"]);
        let (_, lines) = bank.batch(&["status", "CUT"]);
        let succeeds = last_amount == "10.00";
        let accepted = if succeeds { PAYMENT_COUNT } else { 0 };
        assert_eq!([&lines[0]["state"], &lines[0]["taken"]], [&json!("done"), &json!(accepted)]);
        let debits = if succeeds { 20_000 + PAYMENT_COUNT - 1 } else { 20_000 };
        assert_eq!(bank.debits(1_000), (debits.to_string(), "0".to_owned()));
    }
}

#[test]
fn cancelling_atomic_file_releases_reservations() {
    let bank = Bank::open();
    let file = bank.atomic_file("STOP", 3, "10.00");
    let data = bank.data();
    let submit = ["batch", "submit", fen::text(&file), "--data", fen::text(&data)];
    let mut child = fen::fen(&submit).stdout(std::process::Stdio::null()).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_mins(1);
    while count_stored_outcomes(&data) < 1 && child.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "no progress within a minute");
        std::thread::sleep(Duration::from_millis(1));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    let cancel = ["batch", "cancel", "STOP", "--by", "anna", "--json", "--data", fen::text(&data)];
    let output = fen::run(&cancel, b"");
    let stdout = fen::stdout_text(&output);
    let (_, lines) = bank.batch(&["status", "STOP"]);
    // The file may have been committed before the kill. It is then executed and cannot be cancelled.
    if stdout.is_empty() {
        assert!(fen::stderr_text(&output).contains("already_"), "{}", fen::stderr_text(&output));
        bank.batch(&["run"]);
        assert_eq!(bank.debits(1_000).1, "0");
        return;
    }
    assert_eq!([&lines[0]["state"], &lines[0]["taken"]], [&json!("cancelled"), &json!(0)]);
    assert_eq!(bank.debits(1_000), ("20000".to_owned(), "0".to_owned()));
    assert_eq!(bank.result("STOP", "csv").matches("RJCT,DS02").count(), PAYMENT_COUNT);
}
