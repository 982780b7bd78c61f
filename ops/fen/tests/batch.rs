//! Tests `fen batch` as a bank uses it: files are submitted, outcomes are returned, and each item is executed
//! exactly once.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[path = "batch/answers.rs"]
mod answers;
#[path = "batch/cancelled.rs"]
mod cancelled;
use crate::fen;
use crate::nodes;
#[path = "batch/atomic.rs"]
mod atomic;
#[path = "batch/collecting.rs"]
mod collecting;
#[path = "batch/duplicates.rs"]
mod duplicates;
#[path = "batch/over_nodes.rs"]
mod over_nodes;
#[path = "batch/samples.rs"]
mod samples;
#[path = "batch/standing.rs"]
mod standing;

use fen::{Session, code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A ledger in a directory with a treasury account, customers 1 to 20 with 10.00 each, and a product.
struct Bank {
    directory: tempfile::TempDir,
}

impl Bank {
    fn open() -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        let mut session = bank.session();
        let mut accounts = vec![json!({"id": "1000", "ledger": 156, "code": 1})];
        accounts.extend((1..=20).map(
            |id| json!({"id": id, "ledger": 156, "code": 2, "flags": ["debits_must_not_exceed_credits"]}),
        ));
        assert_all_created(&session.send(&json!({"op": "create_accounts", "events": accounts}).to_string()));
        let deposits: Vec<Value> = (1..=20)
            .map(|id| {
                json!({"id": 5_000 + id, "debit_account_id": "1000", "credit_account_id": id, "amount": "1000",
                    "ledger": 156, "code": 1})
            })
            .collect();
        assert_all_created(&session.send(&json!({"op": "create_transfers", "events": deposits}).to_string()));
        assert_all_created(&session.send(&json!({"op": "put_product", "id": "7", "ledger": 156, "daily_rate": "0.05",
            "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest": "declining",
            "interest_accrual": "daily", "day_count": "act/365", "rounding": {"mode": "half_up", "to": "1"},
            "amount_min": "50000", "amount_max": "30000000"}).to_string()));
        assert_eq!(session.finish(), 0);
        bank
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("books")
    }

    fn session(&self) -> Session {
        Session::start(&["--data", text(&self.data())])
    }

    fn file(&self, name: &str, content: &str) -> PathBuf {
        let path = self.directory.path().join(name);
        fs::write(&path, content).unwrap();
        path
    }

    /// Runs a command with `--data` and `--json` and returns its exit code and output lines.
    fn batch(&self, arguments: &[&str]) -> (i32, Vec<Value>) {
        let data = self.data();
        let command_line: Vec<&str> =
            ["batch"].iter().chain(arguments).copied().chain(["--data", text(&data), "--json"]).collect();
        let output = run(&command_line, b"");
        let lines = stdout_text(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert!(code(&output) < 2, "{}", stderr_text(&output));
        (code(&output), lines)
    }

    /// Closes days up to `through` and returns the output lines.
    fn day_end(&self, through: &str) -> Vec<Value> {
        let data = self.data();
        let command_line = ["day-end", "run", "--through", through, "--data", text(&data), "--json"];
        let output = run(&command_line, b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        stdout_text(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn result(&self, id: &str, form: &str) -> String {
        let data = self.data();
        let output = run(&["batch", "result", id, "--data", text(&data), "--format", form], b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        stdout_text(&output)
    }

    fn rejection(&self, arguments: &[&str]) -> String {
        let data = self.data();
        let command_line: Vec<&str> =
            ["batch"].iter().chain(arguments).copied().chain(["--data", text(&data)]).collect();
        let output = run(&command_line, b"");
        assert_eq!(code(&output), 1, "{}", stdout_text(&output));
        stderr_text(&output)
    }
}

fn assert_all_created(reply: &Value) {
    for result in reply["results"].as_array().unwrap_or_else(|| panic!("{reply}")) {
        assert_eq!(result["status"], "created", "{reply}");
    }
}

const PROCESSING_RULES_TOML: &str = "[every]\nact = \"disburse\"\ncurrency = \"CNY\"\nproduct_id = \"7\"\n[open]\ncode = 2\n\
                     [release]\nabove = \"100000\"\n[transfer]\ncode = 4\n";

const LOAN_FILE_CSV: &str = "id,credit_account,loan_id,amount,periods\n\
                     L-1,1,101,1000.00,5\n\
                     L-2,2,102,400.00,5\n\
                     L-3,77,103,2000.00,3\n\
                     L-4,3,104,12.345,5\n\
                     L-1,4,105,600.00,5\n";

#[test]
fn loan_file_is_disbursed_once_and_reported() {
    let bank = Bank::open();
    let (rules, file) =
        (bank.file("rules.toml", PROCESSING_RULES_TOML), bank.file("loans.csv", LOAN_FILE_CSV));
    let submit = ["submit", text(&file), "--rules", text(&rules), "--message-id", "LOANS-1", "--by", "anna"];
    let (exit, lines) = bank.batch(&submit);
    assert_eq!(exit, 1, "some items are rejected");
    assert_eq!(
        [&lines[0]["state"], &lines[0]["taken"], &lines[0]["refused"], &lines[0]["taken_sum"]],
        [&json!("done"), &json!(2), &json!(3), &json!("3000.00")]
    );
    let results = bank.result("LOANS-1", "csv");
    let output: Vec<String> = results
        .lines()
        .skip(1)
        .map(|line| {
            let cells: Vec<&str> = line.split(',').collect();
            format!("{} {} {} {}", cells[2], cells[9], cells[10], cells[11])
        })
        .collect();
    assert_eq!(
        output,
        [
            "L-1 1000.00 ACSC ",
            "L-2 0.00 RJCT AM02",
            "L-3 2000.00 ACSC ",
            "L-4 0.00 RJCT AM12",
            "L-1 0.00 RJCT DU04"
        ]
    );
    let (exit, item) = bank.batch(&["item", "LOANS-1", "L-3"]);
    assert_eq!(
        (exit, &item[0]["event"], &item[0]["found"]),
        (0, &json!("disbursed"), &json!(true)),
        "{item:?}"
    );
    assert_eq!((&item[0]["loan_id"], &item[0]["transfer"]["amount"]), (&json!("103"), &json!("200000")));
    assert_eq!(item[0]["transfer"]["id"], item[0]["id"]);
    let (exit, item) = bank.batch(&["item", "LOANS-1", "L-2"]);
    assert_eq!((exit, &item[0]["found"], &item[0]["transfer"]), (1, &json!(false), &Value::Null), "{item:?}");
    assert!(bank.rejection(&["item", "LOANS-9", "L-2"]).contains("no file with the message id 'LOANS-9'"));
    let report = bank.result("LOANS-1", "pain.002");
    for line in [
        "<GrpSts>PART</GrpSts>",
        "<OrgnlMsgId>LOANS-1</OrgnlMsgId>",
        "<Cd>AM12</Cd>",
        "<DtldNbOfTxs>2</DtldNbOfTxs>",
    ] {
        assert!(report.contains(line), "{line} is missing in {report}");
    }
    let before = bank.result("LOANS-1", "ndjson");
    let (_, resubmitted) = bank.batch(&submit);
    assert_eq!([&resubmitted[0]["taken"], &resubmitted[0]["taken_sum"]], [&json!(2), &json!("3000.00")]);
    assert_eq!(bank.result("LOANS-1", "ndjson"), before, "a resubmission gets the first results");
    let mut session = bank.session();
    let accounts = session.send(r#"{"op": "lookup_accounts", "ids": [1, 2, 77]}"#);
    let credits: Vec<&Value> =
        accounts["results"].as_array().unwrap().iter().map(|account| &account["credits_posted"]).collect();
    assert_eq!(credits, ["101000", "1000", "200000"], "the missing account must have been opened");
    session.finish();
}

#[test]
fn another_file_under_the_same_message_id_is_rejected() {
    let bank = Bank::open();
    let rules = bank.file("rules.toml", PROCESSING_RULES_TOML);
    let (file, other) =
        (bank.file("a.csv", LOAN_FILE_CSV), bank.file("b.csv", &LOAN_FILE_CSV.replace("400.00", "700.00")));
    bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "M"]);
    let report = bank.directory.path().join("answer.xml");
    for command in ["submit", "check"] {
        let mut arguments = vec![command, text(&other), "--rules", text(&rules), "--message-id", "M"];
        if command == "submit" {
            arguments.extend(["--report", text(&report)]);
        }
        let output = bank.rejection(&arguments);
        assert!(output.contains("DU01") && output.contains("new message id"), "{output}");
    }
    let report = fs::read_to_string(report).unwrap();
    assert!(report.contains("<GrpSts>RJCT</GrpSts>") && report.contains("<Cd>DU01</Cd>"), "{report}");
}

#[test]
fn initiators_with_a_common_long_prefix_are_distinct() {
    let bank = Bank::open();
    let prefix = "Shenzhen Municipal Housing and Construction Bureau, ".repeat(3);
    for (party, amount) in [("Longgang", "1.00"), ("Luohu", "2.00")] {
        let head = json!({"message_id": "RENT", "initiator": format!("{prefix}{party}")});
        let item = json!({"id": "a", "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": amount,
            "currency": "CNY"});
        let file = bank.file(party, &format!("{head}\n{item}\n"));
        let (exit, lines) = bank.batch(&["submit", text(&file)]);
        assert_eq!((exit, &lines[0]["taken_sum"]), (0, &json!(amount)));
        let (_, item) = bank.batch(&["item", "RENT", "a", "--initiator", &format!("{prefix}{party}")]);
        assert_eq!(item[0]["transfer"]["amount"], amount.replace('.', ""));
    }
    let data = bank.data();
    let output = run(&["batch", "result", "RENT", "--data", text(&data)], b"");
    assert!(stderr_text(&output).contains("--initiator"), "{}", stderr_text(&output));
}

#[test]
fn message_id_must_fit_the_status_report() {
    let output = run(&["batch", "check", "salaries.csv", "--message-id", &"M".repeat(36)], b"");
    assert_eq!(code(&output), 2);
    assert!(stderr_text(&output).contains("1 to 35 characters"), "{}", stderr_text(&output));
}

#[test]
fn failed_command_leaves_existing_files_intact() {
    let bank = Bank::open();
    let (data, missing_dir) = (bank.data(), bank.directory.path().join("typo"));
    let file = bank.file("one.csv", &transfer_file_csv(1));
    let report = bank.file("answer.xml", "the last one");
    let out = ["--out", text(&report), "--data", text(&data)];
    let statement = ["batch", "statement", "4711", "--from", "2026-03-02"];
    assert_eq!(code(&run(&[&statement[..], &out].concat(), b"")), 1);
    bank.batch(&["submit", text(&file), "--message-id", "ONE"]);
    let result = ["batch", "result", "ONE", "--files", text(&missing_dir)];
    let wrong_dir_output = run(&[&result[..], &out].concat(), b"");
    assert!(
        stderr_text(&wrong_dir_output).contains("specify its directory with --files"),
        "{}",
        stderr_text(&wrong_dir_output)
    );
    assert_eq!(fs::read_to_string(&report).unwrap(), "the last one");
    assert_eq!(code(&run(&["batch", "check", text(&file), "--data", text(&missing_dir)], b"")), 3);
    assert!(!missing_dir.exists(), "a check must not create a ledger");
}

fn transfer_file_csv(count: u32) -> String {
    (0..count).fold("id,act,debit_account,credit_account,amount,currency\n".to_owned(), |mut file, item| {
        writeln!(file, "T-{item},transfer,1000,{},0.01,CNY", item % 20 + 1).unwrap();
        file
    })
}

#[test]
fn killed_run_resumes() {
    kill_and_resume(|_| {});
}

#[test]
fn lost_outcomes_are_rebuilt_from_the_file() {
    kill_and_resume(|data| {
        let directory = fs::read_dir(data.join("batches")).unwrap().flatten().next().unwrap().path();
        fs::remove_file(directory.join("outcomes")).unwrap();
    });
}

/// The number of items in the large file.
const ITEM_COUNT: u32 = 12_000;

/// Kills a run of the file `MANY` partway through and returns the number of stored outcomes.
fn kill_file_run_partway(bank: &Bank) -> u64 {
    let file = bank.file("many.csv", &transfer_file_csv(ITEM_COUNT));
    let data = bank.data();
    let submit = ["batch", "submit", text(&file), "--message-id", "MANY", "--data", text(&data)];
    let mut child = fen::fen(&submit).stdout(std::process::Stdio::null()).spawn().unwrap();
    let deadline = Instant::now() + Duration::from_mins(1);
    while count_stored_outcomes(&data) < 2_048 && child.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "no progress within a minute");
        std::thread::sleep(Duration::from_millis(1));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    count_stored_outcomes(&data)
}

/// Kills a run, applies `tamper` to its data directory, and resumes it to completion.
fn kill_and_resume(tamper: impl Fn(&Path)) {
    let bank = Bank::open();
    let (data, stored) = (bank.data(), kill_file_run_partway(&bank));
    if stored < u64::from(ITEM_COUNT) {
        tamper(&data);
    }
    let (exit, lines) = bank.batch(&["run"]);
    assert_eq!(exit, 0);
    // The kill may have come after the run finished, in which case nothing is left to run.
    assert!(lines.is_empty() == (stored >= u64::from(ITEM_COUNT)), "{stored} outcomes were stored");
    let (_, lines) = bank.batch(&["status", "MANY"]);
    assert_eq!([&lines[0]["state"], &lines[0]["taken"]], [&json!("done"), &json!(ITEM_COUNT)]);
    let mut session = bank.session();
    let treasury = session.send(r#"{"op": "lookup_accounts", "ids": [1000]}"#);
    assert_eq!(treasury["results"][0]["debits_posted"], json!((ITEM_COUNT + 20_000).to_string()));
    session.finish();
    assert_eq!(code(&run(&["verify", "--data", text(&data)], b"")), 0);
}

/// Returns the number of outcomes stored in the first file's directory.
fn count_stored_outcomes(data: &Path) -> u64 {
    let Ok(directories) = fs::read_dir(data.join("batches")) else { return 0 };
    let sizes =
        directories.flatten().filter_map(|directory| fs::metadata(directory.path().join("outcomes")).ok());
    sizes.map(|outcomes| outcomes.len() / 32).max().unwrap_or(0)
}

#[test]
fn large_file_needs_approval() {
    let bank = Bank::open();
    let rules = bank.file("rules.toml", PROCESSING_RULES_TOML);
    let file = bank.file("large.csv", "id,credit_account,amount,periods\nL-1,1,200000.00,5\n");
    let submit = ["submit", text(&file), "--rules", text(&rules), "--message-id", "LARGE"];
    assert!(bank.rejection(&submit).contains("--by"));
    let by: Vec<&str> = submit.into_iter().chain(["--by", "anna"]).collect();
    let (exit, lines) = bank.batch(&by);
    assert_eq!((exit, &lines[0]["state"], &lines[0]["taken"]), (0, &json!("awaits_release"), &json!(0)));
    assert!(bank.batch(&["run"]).1.is_empty(), "a file that awaits approval must not run");
    assert!(bank.rejection(&["release", "LARGE", "--by", "anna"]).contains("maker-checker rule"));
    let (_, lines) = bank.batch(&["release", "LARGE", "--by", "bo"]);
    assert_eq!([&lines[0]["state"], &lines[0]["taken"]], [&json!("done"), &json!(1)]);
    assert_eq!(lines[0]["released_by"], "bo");
    let (_, item) = bank.batch(&["item", "LARGE", "L-1"]);
    let loan: u128 = item[0]["loan_id"].as_str().unwrap().parse().unwrap();
    assert!(
        bank.result("LARGE", "csv").contains(&format!(",0x{loan:032x},200000.00,")),
        "the result must name the new loan"
    );
}

#[test]
fn file_runs_under_the_rules_it_was_accepted_with() {
    let bank = Bank::open();
    let file = bank.file(
        "pay.csv",
        "id,act,debit_account,credit_account,amount,currency\nP-1,transfer,1000,1,5.00,CNY\n",
    );
    let strict = bank.file("strict.toml", "[transfer]\ncode = 4\n[release]\nabove = \"1\"\n");
    let rules = bank.file("rules.toml", "[transfer]\ncode = 9\n");
    let submit = |rules| ["submit", text(&file), "--rules", text(rules), "--message-id", "PAY"];
    assert!(bank.rejection(&submit(&strict)).contains("--by"), "the file must not have been accepted");
    bank.batch(&submit(&rules));
    let (_, item) = bank.batch(&["item", "PAY", "P-1"]);
    assert_eq!(item[0]["transfer"]["code"], 9, "{item:?}");
}

#[test]
fn control_sum_spans_currencies() {
    let bank = Bank::open();
    let mut session = bank.session();
    let yen = [1, 2].map(|id| json!({"id": 100 + id, "ledger": 392, "code": 1}));
    assert_all_created(&session.send(&json!({"op": "create_accounts", "events": yen}).to_string()));
    session.finish();
    let items = "Y,transfer,101,102,500,JPY\nC,transfer,1,2,1.50,CNY\n";
    let file =
        bank.file("both.csv", &format!("id,act,debit_account,credit_account,amount,currency\n{items}"));
    let (_, lines) = bank.batch(&["submit", text(&file), "--message-id", "BOTH"]);
    assert_eq!([&lines[0]["sum"], &lines[0]["taken_sum"]], [&json!("501.50"), &json!("501.50")]);
}

#[test]
fn day_end_executes_each_file_on_its_day() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let rules = bank.file("rules.toml", PROCESSING_RULES_TOML);
    let file = bank.file(
        "later.csv",
        "id,credit_account,amount,periods,on\nL-1,1,600.00,5,2026-03-04\nL-2,2,700.00,5,2026-03-06\n",
    );
    let (_, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "LATER"]);
    assert_eq!([&lines[0]["state"], &lines[0]["next_on"]], [&json!("waits"), &json!("2026-03-04")]);
    let lines = bank.day_end("2026-03-08");
    let output: Vec<[&Value; 2]> = lines.iter().map(|line| [&line["state"], &line["taken_sum"]]).collect();
    assert_eq!(output[..2], [[&json!("waits"), &json!("600.00")], [&json!("done"), &json!("1300.00")]]);
    assert_eq!(lines[2]["business_date"], "2026-03-09");
    let data = bank.data();
    for (account, day) in [("1", "2026-03-04"), ("2", "2026-03-06")] {
        let output = run(&["batch", "statement", account, "--from", day, "--data", text(&data)], b"");
        assert!(stdout_text(&output).contains("<NbOfNtries>1</NbOfNtries>"), "{}", stdout_text(&output));
    }
}

#[test]
fn product_may_forbid_partial_collection() {
    let bank = Bank::open();
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "put_product", "id": "8", "ledger": 156, "daily_rate": "0.05",
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest": "declining",
        "interest_accrual": "daily", "day_count": "act/365", "rounding": {"mode": "half_up", "to": "1"},
        "partial_collection": false})
            .to_string(),
        ),
    );
    assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "8",
        "account_id": "9", "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    session.finish();
    let rules = bank.file("rules.toml", "[collect]\npartly = true\n");
    let file =
        bank.file("collect.csv", "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,9,600.00,CNY\n");
    let (_, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "COLLECT"]);
    assert_eq!([&lines[0]["taken_sum"], &lines[0]["refused"]], [&json!("0.00"), &json!(1)]);
    assert!(bank.result("COLLECT", "csv").contains("RJCT,AM04"));
}

#[test]
fn all_or_nothing_file_is_atomic() {
    let bank = Bank::open();
    let item = |id: &str, debit: u32| json!({"id": id, "act": "transfer", "debit_account": debit, "credit_account": 2, "amount": "6.00", "currency": "CNY"});
    let file = |name: &str, items: &[Value]| {
        let head = json!({"message_id": name, "items": items.len(), "all_or_nothing": true});
        let lines: Vec<String> = std::iter::once(&head).chain(items).map(Value::to_string).collect();
        bank.file(name, &lines.join("\n"))
    };
    let short = file("SHORT", &[item("a", 1), item("b", 1)]);
    let (_, lines) = bank.batch(&["submit", text(&short)]);
    assert_eq!([&lines[0]["taken"], &lines[0]["refused"]], [&json!(0), &json!(2)]);
    let enough = file("ENOUGH", &[item("a", 1), item("b", 3)]);
    let (_, lines) = bank.batch(&["submit", text(&enough)]);
    assert_eq!([&lines[0]["taken"], &lines[0]["refused"]], [&json!(2), &json!(0)]);
}

/// A file's outcomes are rebuilt from the ledger, and no previously rejected item is executed in the process.
#[test]
fn resubmitting_a_finished_file_executes_nothing() {
    let bank = Bank::open();
    let due = bank.file("due.csv", "id,act,loan_id,debit_account,amount,currency\nR-1,repay,55,1,5.00,CNY\n");
    let submit = ["submit", text(&due), "--message-id", "EARLY"];
    assert_eq!(bank.batch(&submit).1[0]["refused"], 1, "the loan does not exist yet");
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7",
        "account_id": "1", "amount": "50000", "periods": 5, "effective_on": "2026-03-02"})
            .to_string(),
        ),
    );
    session.finish();
    for directory in fs::read_dir(bank.data().join("batches")).unwrap().flatten() {
        fs::remove_file(directory.path().join("outcomes")).unwrap();
    }
    bank.batch(&submit);
    assert!(bank.result("EARLY", "csv").contains("0.00,RJCT,MS03"), "{}", bank.result("EARLY", "csv"));
    let mut session = bank.session();
    let accounts = session.send(r#"{"op": "lookup_accounts", "ids": [1]}"#);
    assert_eq!(accounts["results"][0]["debits_posted"], "0");
    session.finish();
}

#[test]
fn repayments_collect_partially_and_retry() {
    let bank = Bank::open();
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7",
        "account_id": "9", "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    assert_all_created(
        &session.send(
            &json!({"op": "create_transfers", "events": [{"id": "99", "debit_account_id": "9",
        "credit_account_id": "1000", "amount": "44000", "ledger": 156, "code": 1}]})
            .to_string(),
        ),
    );
    session.finish();
    // The account has 10.00 plus the remaining 60.00 of the loan: 70.00 of the 110.00 requested.
    let rules = bank.file("rules.toml", "[collect]\npartly = true\nretry_days = 2\n");
    let file =
        bank.file("collect.csv", "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,9,110.00,CNY\n");
    let (_, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "COLLECT"]);
    assert_eq!(
        [&lines[0]["state"], &lines[0]["next_on"], &lines[0]["taken_sum"]],
        [&json!("waits"), &json!("2026-03-03"), &json!("70.00")]
    );
    assert!(bank.result("COLLECT", "csv").contains("70.00,PDNG,AM04,short"));
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "create_transfers", "events": [{"id": "98", "debit_account_id": "1000",
        "credit_account_id": "9", "amount": "100000", "ledger": 156, "code": 1}]})
            .to_string(),
        ),
    );
    session.finish();
    let lines = bank.day_end("2026-03-02");
    assert_eq!(lines.len(), 2, "the day is closed, then the next day's due items are executed");
    let (file, day) = (&lines[0], &lines[1]);
    assert_eq!([&file["state"], &file["taken_sum"]], [&json!("done"), &json!("110.00")]);
    assert_eq!([&day["status"], &day["business_date"]], [&json!("created"), &json!("2026-03-03")]);
    let mut session = bank.session();
    let account = session.send(r#"{"op": "lookup_accounts", "ids": [9]}"#);
    let debits = account["results"][0]["debits_posted"].as_str().unwrap().to_owned();
    assert_eq!(debits, "55000", "the second day collects the remainder");
    session.finish();
    assert!(bank.batch(&["run"]).1.is_empty());
}
