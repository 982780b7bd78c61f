//! Tests `fen import` with synthetic files of a small bank that have all the quirks of real ones.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;
use crate::nodes;

use fen::{code, fen, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tempfile::TempDir;

const MAPPING_TOML: &str = r#"
namespace = "small-bank"
key = ["Nr", "Datum"]
order = "by running balance"
unchecked = ["Saldo"]

[file]
delimiter = ";"
encoding = "latin-1"

[ledger]
column = "Währung"
values = { EUR = 978, CZK = 203 }

[date]
column = "Datum"
format = "%d.%m.%Y"

[amount]
credit_column = "Haben"
debit_column = "Soll"
decimals = 2
decimal = ","
thousands = "."

[account]
column = "Konto"
id = "derived"
code = 7
flags = ["history"]

[[contra]]
name = "fees"
number = 2
code = 9
when = { Text = ["Gebühr"] }

[[contra]]
name = "cash"
number = 1
code = 8

[[code]]
number = 3

[balance]
column = "Saldo"
rounding = "0.05"
"#;

const CSV_HEADER: &str = "Nr;Datum;Konto;Währung;Text;Soll;Haben;Saldo\r\n";

/// Rows for two accounts. Account A's second day is out of order, B's last balance is inconsistent, and one
/// balance is rounded.
const ROWS: &str = "1;02.01.2024;A;EUR;Einzahlung;;1.000,00;1.000,00\r\n\
    2;02.01.2024;B;CZK;Einzahlung;;50;50,00\r\n\
    3;03.01.2024;A;EUR;\"Gebühr\";2,50;;1.097,50\r\n\
    4;03.01.2024;A;EUR;Einzahlung;;100,00;1.100,00\r\n\
    5;04.01.2024;A;EUR;Zinsen;;0,03;1.097,50\r\n\
    6;04.01.2024;B;CZK;Auszahlung;80,00;;-30,00\r\n\
    7;05.01.2024;B;CZK;Auszahlung;1,00;;-35,00\r\n\
    8;05.01.2024;A;EUR;Einzahlung;;5,00;\r\n";

/// A directory with a mapping and a Latin-1 file.
struct Bank {
    directory: TempDir,
}

impl Bank {
    fn new(rows: &str) -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        fs::write(bank.path("map.toml"), MAPPING_TOML).unwrap();
        bank.write("bank.csv", &format!("{CSV_HEADER}{rows}"));
        bank
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn write(&self, name: &str, content: &str) {
        let latin: Vec<u8> =
            content.chars().map(|character| u8::try_from(u32::from(character)).unwrap()).collect();
        fs::write(self.path(name), latin).unwrap();
    }

    /// Returns the arguments for an import into `books`.
    fn arguments(&self, books: &str) -> Vec<String> {
        let path = |name: &str| text(&self.path(name)).to_owned();
        let base_arguments = ["import", "--json", "--map"].map(str::to_owned);
        base_arguments
            .into_iter()
            .chain([path("map.toml"), "--data".into(), path(books), path("bank.csv")])
            .collect()
    }

    /// Runs an import and returns its summary.
    fn import(&self, books: &str, extra_arguments: &[&str]) -> Value {
        let arguments = self.arguments(books);
        let arguments: Vec<&str> =
            arguments.iter().map(String::as_str).chain(extra_arguments.iter().copied()).collect();
        let output = run(&arguments, b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        serde_json::from_str(&stdout_text(&output)).unwrap()
    }

    /// Imports rows into a local ledger and through node 1 of a cluster, and returns the summaries in that order.
    /// Both imports must exit with this code.
    fn import_locally_and_into_cluster(&self, nodes: &nodes::Nodes, rows: &str, exit: i32) -> (Value, Value) {
        let (map, file, endpoints) = (self.path("map.toml"), self.path("bank.csv"), nodes.endpoints(&[1]));
        self.write("bank.csv", &format!("{CSV_HEADER}{rows}"));
        let local = self.import_with_exit_code("books", exit);
        let output =
            nodes.run(&["import", "--json", "--map", text(&map), "--endpoint", &endpoints[0], text(&file)]);
        assert_eq!(code(&output), exit, "{}", stderr_text(&output));
        let sharded: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
        (local, sharded)
    }

    /// Runs an import that must exit with this code, and returns its summary.
    fn import_with_exit_code(&self, books: &str, exit: i32) -> Value {
        let arguments = self.arguments(books);
        let output = run(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), b"");
        assert_eq!(code(&output), exit, "{}", stderr_text(&output));
        serde_json::from_str(&stdout_text(&output)).unwrap()
    }

    /// Runs an import that must fail, and returns the exit code and standard error.
    fn import_failure(&self) -> (i32, String) {
        let arguments = self.arguments("books");
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let output = run(&arguments, b"");
        (code(&output), stderr_text(&output))
    }
}

#[test]
fn row_that_contradicts_the_running_balance_rejects_the_file() {
    let bank = Bank::new(ROWS);
    fs::write(bank.path("map.toml"), MAPPING_TOML.replace("unchecked = [\"Saldo\"]", "")).unwrap();
    let (exit, errors) = bank.import_failure();
    assert!(exit == 1 && errors.contains("balance on line 8 does not follow"), "{errors}");
    fs::write(bank.path("map.toml"), MAPPING_TOML).unwrap();
    assert_eq!(bank.import("books", &[])["posted"], json!(8));
}

#[test]
fn rows_are_posted_in_order_and_differences_are_reported() {
    let bank = Bank::new(ROWS);
    let summary = bank.import("books", &[]);
    assert_eq!(summary["rows"], json!(8));
    assert_eq!(summary["posted"], json!(8));
    assert_eq!(summary["accounts"], json!(2));
    assert_eq!(summary["accounts_agree"], json!(2));
    assert_eq!(
        summary["balances"],
        json!({"agree": 5, "rounding": 1, "breaks": 1, "unprinted": 1, "below_zero": 2})
    );
    let first_break = &summary["breaks"][0];
    assert_eq!(
        (&first_break["row"], &first_break["line"], &first_break["key"]),
        (&json!(7), &json!(8), &json!("7 05.01.2024"))
    );
    assert_eq!((&first_break["expected"], &first_break["printed"]), (&json!("-31.00"), &json!("-35.00")));
    assert_eq!(summary["ledgers"][0]["debits"], summary["ledgers"][0]["credits"]);
    let report = fs::read_to_string(summary["report"].as_str().unwrap()).unwrap();
    assert_eq!(report.lines().count(), 3, "{report}");
    assert!(
        report.contains("5,6,5 04.01.2024,A,2024-01-04,0.03,1097.53,1097.50,-0.03,rounding,1097.53"),
        "{report}"
    );
}

/// Importing the same rows into a local ledger and a two-shard cluster gives the same totals, and a second
/// import posts nothing.
#[test]
fn cluster_import_matches_local_import() {
    let bank = Bank::new(ROWS);
    let local = bank.import("books", &[]);
    let mut nodes = nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    let path = |name: &str| text(&bank.path(name)).to_owned();
    let import = || -> Value {
        let base_arguments =
            ["import", "--json", "--map", &path("map.toml"), "--endpoint", &nodes.endpoints(&[1])[0]];
        serde_json::from_str(&nodes.run_ok(&[&base_arguments[..], &[&path("bank.csv")]].concat())).unwrap()
    };
    let (first, again) = (import(), import());
    for field in ["rows", "posted", "refused", "accounts_agree", "balances", "ledgers"] {
        assert_eq!(first[field], local[field], "{field}");
    }
    assert_eq!((&again["posted"], &again["present"]), (&json!(0), &json!(8)));
    assert_eq!(again["ledgers"], first["ledgers"]);
}

#[test]
fn row_with_a_corrected_account_is_rejected_on_any_number_of_shards() {
    // Eight credits and debits, so that some of the corrected accounts are on the other shard.
    let rows = |first: u32, day: u32, account: &str| {
        (first..first + 8).fold(String::new(), |mut rows, number| {
            let amounts = if number.is_multiple_of(2) { ";1,00" } else { "1,00;" };
            write!(rows, "{number};{day:02}.01.2024;{account}{number};EUR;t;{amounts};\r\n").unwrap();
            rows
        })
    };
    let bank = Bank::new("");
    fs::write(bank.path("map.toml"), MAPPING_TOML.replace(r#"["Nr", "Datum"]"#, r#"["Nr"]"#)).unwrap();
    let mut nodes = nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    // The corrections have the same date, have a later date, and are in the same batch.
    for (rows, posted, exit) in [
        (rows(1, 2, "A"), 8, 0),
        (rows(1, 2, "B"), 0, 1),
        (rows(1, 3, "C"), 0, 1),
        (rows(11, 4, "D") + &rows(11, 5, "E"), 8, 1),
    ] {
        let (local, sharded) = bank.import_locally_and_into_cluster(&nodes, &rows, exit);
        assert_eq!(local["posted"], json!(posted), "{rows}");
        for field in ["posted", "refused", "not_posted"] {
            assert_eq!(sharded[field], local[field], "{field}: {rows}");
        }
    }
}

#[test]
fn rejected_row_is_posted_with_a_corrected_account_on_any_shard() {
    // Eight rows, so that some of the corrected accounts are on the other shard.
    let rows = |account: &str, amounts: &str| {
        (1..=8).fold(String::new(), |mut rows, number| {
            write!(rows, "{number};02.01.2024;{account}{number};EUR;t;{amounts};\r\n").unwrap();
            rows
        })
    };
    let bank = Bank::new("");
    let mapping = MAPPING_TOML.replace(r#"["history"]"#, r#"["debits_must_not_exceed_credits"]"#);
    fs::write(bank.path("map.toml"), mapping).unwrap();
    let mut nodes = nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    for (rows, counts, exit) in [
        (rows("A", "1,00;"), [0, 0, 8], 1),
        (rows("B", ";1,00"), [8, 0, 0], 0),
        (rows("B", ";1,00"), [0, 8, 0], 0),
    ] {
        for summary in <[Value; 2]>::from(bank.import_locally_and_into_cluster(&nodes, &rows, exit)) {
            assert_eq!(
                ["posted", "present", "refused"].map(|field| summary[field].as_u64().unwrap()),
                counts,
                "{rows}"
            );
        }
    }
}

#[test]
fn row_is_present_if_another_shard_has_its_id_too() {
    let file = |day: u32, account: &str| {
        (1..=8).fold(CSV_HEADER.to_owned(), |mut rows, number: u32| {
            write!(rows, "{number};{day:02}.01.2024;{account}{number};EUR;t;;1,00;\r\n").unwrap();
            rows
        })
    };
    let bank = Bank::new("");
    fs::write(bank.path("map.toml"), MAPPING_TOML.replace(r#"["Nr", "Datum"]"#, r#"["Nr"]"#)).unwrap();
    let mut nodes = nodes::Nodes::new();
    nodes.add_with_ids_unique_per_shard(1, true);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    let [map, csv, books, accounts, all] =
        ["map.toml", "bank.csv", "books", "accounts.csv", "all.csv"].map(|name| bank.path(name));
    let endpoints = nodes.endpoints(&[1]);
    let import = |arguments: &[&str]| -> Value {
        let output =
            nodes.run(&[&["import", "--json", "--endpoint", endpoints[0].as_str()][..], arguments].concat());
        serde_json::from_str(&stdout_text(&output)).unwrap()
    };
    let import_rows = |day: u32, account: &str| {
        bank.write("bank.csv", &file(day, account));
        let summary = import(&["--map", text(&map), text(&csv)]);
        ["posted", "present", "refused"].map(|field| summary[field].as_u64().unwrap())
    };
    assert_eq!(import_rows(2, "A"), [8, 0, 0]);

    // An export's import posts the same ids with other accounts, where those are on the other shard.
    bank.write("bank.csv", &file(3, "B"));
    bank.import("books", &[]);
    for (what, path) in [("accounts", &accounts), ("transfers", &all)] {
        nodes.run_ok(&["export", "--data", text(&books), "--what", what, "--out", text(path)]);
    }
    let doubled = import(&[text(&accounts), text(&all)])["transfers"].as_u64().unwrap();
    assert!(doubled > 0);

    assert_eq!(import_rows(2, "A"), [0, 8, 0]);
    assert_eq!(import_rows(3, "B"), [0, doubled, 8 - doubled]);
}

#[test]
fn row_posted_under_a_retry_id_is_not_posted_again() {
    // Eight rows, so that some of the corrected accounts are on the other shard.
    let rows = |zeros: &str, account: &str, amounts: &str| {
        (1..=8).fold(String::new(), |mut rows, number| {
            write!(rows, "{zeros}{number};02.01.2024;{account}{number};EUR;t;{amounts};\r\n").unwrap();
            rows
        })
    };
    let bank = Bank::new("");
    let mapping = MAPPING_TOML.replace(r#"["history"]"#, r#"["debits_must_not_exceed_credits"]"#);
    fs::write(bank.path("map.toml"), mapping).unwrap();
    let mut nodes = nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    // Five rejected debits consume five ids. The credits are posted, and then
    // lose their leading zeros, get other accounts, or get another amount.
    let debits = (1..=5).map(|amount| (rows("00", "A", &format!("{amount},00;")), 0, 1));
    for (rows, posted, exit) in debits.chain([
        (rows("00", "A", ";1,00"), 8, 0),
        (rows("00", "A", ";1,00"), 0, 0),
        (rows("", "A", ";1,00"), 0, 0),
        (rows("00", "B", ";1,00"), 0, 1),
        (rows("00", "A", ";3,00"), 0, 1),
    ]) {
        let (local, sharded) = bank.import_locally_and_into_cluster(&nodes, &rows, exit);
        assert_eq!(local["posted"], json!(posted), "{rows}");
        for field in ["posted", "present", "refused", "not_posted"] {
            assert_eq!(sharded[field], local[field], "{field}: {rows}");
        }
    }
}

#[test]
fn row_posted_under_a_retry_id_is_found_in_a_copy_made_from_an_export() {
    let row = |number: &str, amounts: &str| format!("{number};02.01.2024;A;EUR;t;{amounts};\r\n");
    let bank = Bank::new(&row("001", "1,00;"));
    let mapping = MAPPING_TOML.replace(r#"["history"]"#, r#"["debits_must_not_exceed_credits"]"#);
    fs::write(bank.path("map.toml"), mapping.replace(r#"["Nr", "Datum"]"#, r#"["Nr"]"#)).unwrap();
    for _ in 0..9 {
        assert_eq!(bank.import_with_exit_code("source", 1)["refused"], json!(1));
    }
    bank.write("bank.csv", &format!("{CSV_HEADER}{}", row("001", ";1,00")));
    assert_eq!(bank.import("source", &[])["posted"], json!(1));

    let mut nodes = nodes::Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    let [source, books, accounts, transfers] =
        ["source", "books", "accounts.csv", "transfers.csv"].map(|name| bank.path(name));
    for (what, path) in [("accounts", &accounts), ("transfers", &transfers)] {
        nodes.run_ok(&["export", "--data", text(&source), "--what", what, "--out", text(path)]);
    }
    let endpoints = nodes.endpoints(&[1]);
    for (option, copy) in [("--data", text(&books)), ("--endpoint", endpoints[0].as_str())] {
        nodes.run_ok(&["import", option, copy, text(&accounts), text(&transfers)]);
    }
    for number in ["001", "1"] {
        let (local, sharded) = bank.import_locally_and_into_cluster(&nodes, &row(number, ";1,00"), 0);
        assert_eq!(local["present"], json!(1), "{number}");
        assert_eq!(sharded["present"], json!(1), "{number}");
    }
    let moved = row("001", ";1,00").replace("02.01.2024", "05.01.2024");
    let (local, sharded) = bank.import_locally_and_into_cluster(&nodes, &moved, 1);
    assert_eq!((&local["posted"], &sharded["posted"]), (&json!(0), &json!(0)));
}

#[test]
fn import_is_idempotent() {
    let bank = Bank::new(ROWS);
    let first = bank.import("books", &[]);
    let again = bank.import("books", &[]);
    assert_eq!((&again["posted"], &again["present"]), (&json!(0), &json!(8)));
    fs::remove_dir_all(bank.path("books").join("imports")).unwrap();
    let without_mark = bank.import("books", &["--batch", "3"]);
    assert_eq!((&without_mark["posted"], &without_mark["present"]), (&json!(0), &json!(8)));
    assert_eq!(first["digest"], again["digest"]);
    assert_eq!(first["digest"], without_mark["digest"]);
    assert_eq!(first["balances"], without_mark["balances"]);
    assert_eq!(first["breaks"], without_mark["breaks"]);
}

#[test]
fn row_order_and_batch_size_do_not_affect_the_result() {
    let bank = Bank::new(ROWS);
    let sorted = bank.import("sorted", &[]);
    let mut rows: Vec<&str> = ROWS.split_inclusive("\r\n").collect();
    rows.rotate_left(4);
    bank.write("bank.csv", &format!("{CSV_HEADER}{}", rows.concat()));
    let mixed = bank.import("mixed", &["--batch", "1"]);
    assert_eq!(mixed["digest"], sorted["digest"]);
    assert_eq!(mixed["balances"], sorted["balances"]);
}

#[test]
fn duplicate_row_is_reported() {
    let twice = ROWS.to_owned() + "8;05.01.2024;A;EUR;Einzahlung;;5,00;\r\n";
    let bank = Bank::new(&twice);
    for (posted, present) in [(8, 0), (0, 8)] {
        let summary = bank.import_with_exit_code("books", 1);
        assert_eq!((&summary["posted"], &summary["present"]), (&json!(posted), &json!(present)));
        assert_eq!(
            summary["not_posted"],
            json!([{"row": 9, "line": 10, "key": "8 05.01.2024", "status": "exists"}])
        );
    }
}

#[test]
fn invalid_file_leaves_the_ledger_untouched() {
    for (bad_row, expected) in [
        ("9;05.01.2024;A;EUR;t;;1,00;\r\nx", "line 11: the file ends in the middle of this row"),
        ("9;05.01.2024;A;EUR;t;;1,00;;;x\r\n", "line 10: has 10 columns where the header has 8"),
        ("9;31.02.2024;A;EUR;t;;1,00;\r\n", "column \"Datum\": invalid date '31.02.2024'"),
        ("9;05.01.1969;A;EUR;t;;1,00;\r\n", "1969-01-05 is before 1970-01-02"),
        ("9;05.01.2024;A;USD;t;;1,00;\r\n", "'USD' is not among ledger.values"),
        ("9;05.01.2024;A;CZK;t;;1,00;\r\n", "account 'A' is in ledger 978"),
        ("9;05.01.2024;A;EUR;t;;1.00x;\r\n", "column \"Haben\": invalid amount '1.00x': it is not a number"),
        ("9;05.01.2024;A;EUR;t;;1,0051;\r\n", "nothing is rounded"),
        ("9;05.01.2024;A;EUR;t;;1,005;\r\n", "the comma may stand before thousands or before decimals"),
        ("9;05.01.2024;A;EUR;t;;1234.56;\r\n", "a thousands point must be followed by three digits"),
        ("9;05.01.2024;A;EUR;t;1,00;1,00;\r\n", "exactly one"),
        ("9;05.01.2024;;EUR;t;1,00;;\r\n", "no account is specified"),
    ] {
        let bank = Bank::new(&(ROWS.to_owned() + bad_row));
        let (exit, stderr) = bank.import_failure();
        assert_eq!(exit, 1, "{stderr}");
        assert!(stderr.contains(expected), "{bad_row}: {stderr}");
        assert!(stderr.contains("nothing was imported"), "{stderr}");
        assert!(!bank.path("books").exists());
    }
}

#[test]
fn invalid_mapping_is_a_usage_error() {
    for (from, to, expected) in [
        ("column = \"Konto\"", "column = \"Konton\"", "account.column: there is no column \"Konton\""),
        ("code = 7", "code = 0", "no code may be 0"),
        ("\"history\"", "\"linked\"", "account.flags: 'linked' is not an allowed flag"),
        ("rounding = \"0.05\"", "rounding = \"x\"", "balance.rounding"),
        ("number = 3", "numbr = 3", "numbr"),
    ] {
        let bank = Bank::new(ROWS);
        fs::write(bank.path("map.toml"), MAPPING_TOML.replace(from, to)).unwrap();
        let (exit, stderr) = bank.import_failure();
        assert_eq!(exit, 2, "{stderr}");
        assert!(stderr.contains(expected), "{stderr}");
    }
    let bank = Bank::new(ROWS);
    fs::remove_file(bank.path("bank.csv")).unwrap();
    assert_eq!(bank.import_failure().0, 3);
}

#[test]
fn killed_import_resumes_to_the_same_result() {
    let mut rows = String::new();
    for row in 0..3_000 {
        let (day, account) = (row / 100 + 1, row % 7);
        writeln!(rows, "{row};{day:02}.01.2024;K{account};EUR;t;;0,01;\r").unwrap();
    }
    let bank = Bank::new(&rows);
    let uninterrupted = bank.import("whole", &[]);

    let mut import =
        fen(&[]).args(bank.arguments("killed")).args(["--batch", "5"]).stdout(Stdio::null()).spawn().unwrap();
    while !has_import_progress_file(&bank.path("killed/imports")) && import.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    import.kill().unwrap();
    import.wait().unwrap();

    let resumed = bank.import("killed", &[]);
    assert_eq!(resumed["digest"], uninterrupted["digest"]);
    assert_eq!(resumed["ledgers"], uninterrupted["ledgers"]);
    let (posted, present) = (resumed["posted"].as_u64().unwrap(), resumed["present"].as_u64().unwrap());
    assert_eq!(posted + present, 3_000);
    assert!(present > 0, "nothing had been posted before the kill");
}

fn has_import_progress_file(imports: &Path) -> bool {
    let entries = fs::read_dir(imports).into_iter().flatten().flatten();
    entries.into_iter().any(|entry| entry.path().extension().is_some_and(|extension| extension == "mark"))
}

#[test]
fn import_without_a_directory_is_a_dry_run() {
    let bank = Bank::new(ROWS);
    let output = run(&["import", text(&bank.path("bank.csv")), "--map", text(&bank.path("map.toml"))], b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    assert!(stdout_text(&output).contains("dry run in memory"), "{}", stdout_text(&output));
    assert!(
        stdout_text(&output).contains("EUR: debits 1,107.53 = credits 1,107.53"),
        "{}",
        stdout_text(&output)
    );
}

#[test]
fn accounts_are_imported_and_then_used_by_transfers() {
    let bank = Bank::new(ROWS);
    let map = "records = \"accounts\"\nnamespace = \"small-bank\"\nkey = [1]\n[ledger]\nnumber = 978\n\
        [date]\ncolumn = 2\nformat = \"%Y-%m-%d\"\n[account]\ncolumn = 1\ncode = 5\n[file]\nheader = false\n";
    let map = format!("{map}[[contra]]\nname = \"cash\"\nnumber = 1\ncode = 8\n");
    let map = format!("{map}[[contra]]\nname = \"fees\"\nnumber = 2\ncode = 9\n");
    fs::write(bank.path("accounts.toml"), map).unwrap();
    fs::write(bank.path("accounts.csv"), "C,2024-01-02\nA,2023-12-31\nA,2023-12-30\n").unwrap();
    let import = || {
        let (file, map, data) = (bank.path("accounts.csv"), bank.path("accounts.toml"), bank.path("books"));
        let output = run(&["import", "--json", text(&file), "--map", text(&map), "--data", text(&data)], b"");
        assert_eq!(code(&output), 1, "{}", stderr_text(&output));
        serde_json::from_str::<Value>(&stdout_text(&output)).unwrap()
    };
    let summary = import();
    assert_eq!((&summary["posted"], &summary["repeated"]), (&json!(2), &json!(1)));
    assert_eq!(summary["not_posted"][0]["row"], json!(2), "the older row opens the account");
    assert_eq!(import()["posted"], json!(0));

    let transfers = bank.import("books", &[]);
    assert_eq!((&transfers["posted"], &transfers["accounts_opened"]), (&json!(8), &json!(2)));
}
