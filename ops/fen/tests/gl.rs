//! Tests the general ledger from an accountant's perspective: December is closed from the command line, and
//! exports agree with the result.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;
use crate::nodes::Nodes;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// A directory with a ledger that uses the example chart.
struct Bank {
    directory: tempfile::TempDir,
}

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples").join(name)
}

impl Bank {
    /// Creates the bank's December: capital, deposits, two loans (one overdue), a fee and salaries, with all
    /// days closed.
    fn new() -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        bank.run_ok(&["product", text(&example("products/consumer-loan.toml"))]);
        bank.run_ok(&["day-end", "run", "--through", "2026-10-31"]);
        for (account, code) in [("10", "1001"), ("30", "3001"), ("41", "4101"), ("52", "5201")] {
            bank.run_ok(&["account", "open", account, "--currency", "CNY", "--bank", "--code", code]);
        }
        for account in ["1001", "1002"] {
            bank.run_ok(&["account", "open", account, "--currency", "CNY"]);
        }
        bank.run_ok(&["pay", "10", "30", "1000000.00"]);
        bank.run_ok(&["pay", "10", "1001", "50000.00"]);
        for (loan, account) in [("5", "1001"), ("6", "1002")] {
            let disburse = ["loan", "disburse", account, "30000.00", "--product", "102", "--loan", loan];
            bank.run_ok(
                &[&disburse[..], &["--annual-rate", "12", "--periods", "12", "--on", "2026-11-01"]].concat(),
            );
        }
        bank.run_ok(&["pay", "1002", "10", "30000.00"]);
        bank.run_ok(&["day-end", "run", "--through", "2026-12-30"]);
        bank.run_ok(&["pay", "1001", "41", "15.00"]);
        bank.run_ok(&["pay", "52", "1001", "800.00"]);
        bank.run_ok(&["day-end", "run"]);
        bank
    }

    /// Creates a bank on 1 November 2026 whose product 2 has these further terms. It has just lent 1,200.00 at 12 %.
    fn with_product(terms: &str) -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        let product = bank.directory.path().join("product.toml");
        let common = "id = \"2\"\nledger = 156\nperiod = { unit = \"month\" }\namortisation = \"equal_principal\"\n\
                      interest_accrual = \"per_period\"\nday_count = \"30/360\"\n";
        std::fs::write(&product, format!("{common}{terms}")).unwrap();
        bank.run_ok(&["product", text(&product)]);
        bank.lines(&[
            "day-end run --through 2026-10-31",
            "account open 10 --currency CNY --bank --code 1001",
            "account open 41 --currency CNY --bank --code 4101",
            "account open 1001 --currency CNY",
            "loan disburse 1001 1200.00 --product 2 --loan 1 --annual-rate 12 --periods 12",
        ]);
        bank
    }

    fn lines(&self, lines: &[&str]) {
        for line in lines {
            self.run_ok(&line.split(' ').collect::<Vec<_>>());
        }
    }

    fn try_run(&self, command: &[&str]) -> (i32, String, String) {
        let data = self.directory.path().join("books");
        let output = run(&[command, &["--data", text(&data)]].concat(), b"");
        (code(&output), stdout_text(&output), stderr_text(&output))
    }

    fn run_ok(&self, command: &[&str]) -> String {
        let (exit, stdout, stderr) = self.try_run(command);
        assert_eq!(exit, 0, "{command:?}: {stdout}{stderr}");
        stdout
    }

    /// Runs a `fen gl` command with the example chart.
    fn gl(&self, command: &[&str]) -> String {
        let chart = example("gl/small-bank.toml");
        self.run_ok(&[&["gl"], command, &["--chart", text(&chart)]].concat())
    }

    fn gl_json(&self, command: &[&str]) -> Value {
        serde_json::from_str(&self.gl(&[command, &["--json"]].concat())).unwrap()
    }

    /// Returns the rows of an export.
    fn table(&self, kind: &[&str]) -> Vec<std::collections::HashMap<String, String>> {
        let table = self.run_ok(&[&["export", "--what"], kind].concat());
        let mut reader = csv::Reader::from_reader(table.as_bytes());
        reader.deserialize().map(Result::unwrap).collect()
    }
}

/// Returns the balance of an account of the chart, in minor units.
fn balance(sheet: &Value, number: &str) -> i128 {
    let lines = sheet["sheets"][0]["figures"].as_array().unwrap();
    let found = lines.iter().find(|line| line["account"] == number);
    found.map_or(0, |line| line["balance"].as_str().unwrap().parse().unwrap())
}

#[test]
fn a_small_bank_closes_its_year() {
    let bank = Bank::new();
    let chart = example("gl/small-bank.toml");
    let checked = bank.run_ok(&["gl", "chart", text(&chart)]);
    assert!(checked.contains("Everything in the ledger maps to exactly one account."), "{checked}");

    let journal = bank.gl(&["day", "2026-12-31"]);
    assert!(
        journal.starts_with("date,entry,branch,currency,account,name,debit,credit,transfers\n"),
        "{journal}"
    );
    assert!(journal.contains(",CNY,4100,Fee and commission income,,15.00,1\n"), "{journal}");
    assert_eq!(bank.gl(&["day", "2026-12-31"]), journal, "the journal is the same on a second run");

    let sheet = bank.gl_json(&["balance-sheet", "2026-12-31"]);
    assert_eq!((&sheet["balanced"], balance(&sheet, "3000")), (&Value::Bool(true), 100_000_000));
    let result: i128 = sheet["sheets"][0]["result_not_closed"].as_str().unwrap().parse().unwrap();
    let income = bank.gl(&["income", "2026-01-01", "2026-12-31"]);
    assert!(income.contains("Personnel expenses") && income.contains("800.00"), "{income}");

    let preview = bank.gl(&["close", "2026", "--preview"]);
    assert!(preview.contains("Nothing was posted: this is a preview."), "{preview}");
    assert!(bank.gl(&["close", "2026"]).contains("Closed 2026 to 3200 Retained earnings"));
    assert!(bank.gl(&["close", "2026"]).contains("was already closed; nothing was posted again."));
    assert_eq!(
        bank.gl(&["income", "2026-01-01", "2026-12-31"]),
        income,
        "closing does not change the year's income statement"
    );
    let after = bank.gl_json(&["balance-sheet", "2027-01-01"]);
    assert_eq!(
        (balance(&after, "3200"), &after["sheets"][0]["result_not_closed"]),
        (result, &Value::from("0"))
    );

    let detail = bank.gl_json(&["balance-sheet", "2026-12-31", "--detail", "2000"]);
    let drill_down = detail["accounts"][0]["transfers"].as_str().unwrap();
    assert!(drill_down.starts_with("fen statement 1001 --to 2026-12-31 --data "), "{drill_down}");
}

#[test]
fn late_entry_counts_in_the_closed_business_year() {
    let bank = Bank::new();
    let closed = bank.gl(&["close", "2026-11..2026-12"]);
    assert!(closed.contains("Closed 2026-11-01 to 2026-12-31 to 3200 Retained earnings"), "{closed}");
    let chart = example("gl/small-bank.toml");
    let adjust = ["gl", "adjust", "2026-12-31", "52", "1001", "5.00", "--chart", text(&chart)];
    let (exit, _, stderr) = bank.try_run(&adjust);
    assert!(exit == 1 && stderr.contains("period is closed") && stderr.contains("fen gl reopen"), "{stderr}");
    bank.gl(&["reopen", "2026-12"]);
    bank.run_ok(&adjust);
    let december = bank.gl(&["income", "2026-12-01", "2026-12-31", "--previous"]);
    assert!(december.contains("2025-12-01 to 2025-12-31") && december.contains("805.00"), "{december}");
    assert!(!bank.gl(&["income", "2027-01-01", "2027-01-01"]).contains("Personnel"));
    let detail = bank.gl(&["income", "2026-12-01", "2026-12-31", "--detail", "5200"]);
    assert!(detail.contains("fen statement 52 --from 2026-12-01 --to 2026-12-31 --by value"), "{detail}");
    let period = ["--from", "2026-12-01", "--to", "2026-12-31"];
    let drill_down = bank.run_ok(&[&["statement", "52", "--by", "value"][..], &period].concat());
    assert!(
        drill_down.contains("2027-01-01  2026-12-31  late entry  ") && drill_down.contains("805.00 Dr"),
        "{drill_down}"
    );
    assert!(bank.gl(&["close", "2026-11..2026-12"]).contains("Retained earnings: 1 transfer."));
    let after = bank.gl_json(&["balance-sheet", "2027-01-01"]);
    assert_eq!(after["sheets"][0]["result_not_closed"], "0");
    bank.run_ok(&["day-end", "run"]);
    let journal = bank.gl(&["day", "2027-01-01"]);
    assert!(
        journal.lines().any(|line| line.starts_with("2026-12-31,") && line.contains("5.00")),
        "{journal}"
    );
    assert!(journal.lines().any(|line| line.starts_with("2027-01-01,")), "{journal}");
}

#[test]
fn closing_a_month_needs_rates_and_posts_a_missing_revaluation() {
    let bank = Bank::new();
    let rates = bank.directory.path().join("rates.csv");
    std::fs::write(&rates, "currency,rate,date\nUSD,7.00,2027-01-01\nUSD,7.20,2027-01-31\n").unwrap();
    bank.run_ok(&["account", "open", "1003", "--currency", "USD"]);
    bank.gl(&["exchange", "1001", "1003", "700.00", "--rates", text(&rates)]);
    bank.run_ok(&["day-end", "run", "--through", "2027-01-31"]);
    let close = ["close", "2027-01", "--rates", text(&rates)];
    let warning = "the position in USD was not revalued on 2027-01-31: a loss of 20.00 is missing";
    let preview = bank.gl_json(&[&close[..], &["--preview"]].concat());
    assert_eq!((&preview["preview"], &preview["to"]), (&Value::Bool(true), &Value::from("2027-01-31")));
    assert!(preview["forgotten"].to_string().contains(warning), "{preview}");
    let (exit, _, errors) = bank.try_run(&["gl", "close", "2027-01"]);
    assert!(exit == 1 && errors.contains("--rates"), "{errors}");
    let data = bank.directory.path().join("books");
    let raw =
        run(&["exec", "--data", text(&data)], b"{\"op\":\"close_period\",\"through\":\"2027-01-31\"}\n");
    assert!(stdout_text(&raw).contains("positions_need_valuation"), "{raw:?}");
    bank.gl(&["close", "2026-12"]);
    let wrong_rates = bank.directory.path().join("wrong.csv");
    std::fs::write(&wrong_rates, "currency,rate,date\nUSD,7.00,2027-01-01\nUSD,7.50,2027-01-31\n").unwrap();
    let closed = bank.gl(&["close", "2027-01", "--rates", text(&wrong_rates)]);
    assert!(closed.contains("Posted the missing revaluation of 2027-01-31"), "{closed}");
    assert!(bank.gl(&["income", "2027-01-01", "2027-01-31"]).contains("-50.00"));
    let chart = example("gl/small-bank.toml");
    let (exit, _, errors) = bank.try_run(&[&["gl"], &close[..], &["--chart", text(&chart)]].concat());
    assert!(exit == 1 && errors.contains("fen gl reopen 2027-01"), "{errors}");
    bank.gl(&["reopen", "2027-01"]);
    let closed = bank.gl_json(&close);
    assert_eq!(
        (&closed["status"], &closed["forgotten"]),
        (&Value::from("created"), &Value::from(Vec::<Value>::new()))
    );
    let january = bank.gl(&["income", "2027-01-01", "2027-01-31"]);
    assert!(january.contains("Net gains from foreign exchange") && january.contains("-20.00"), "{january}");
    bank.run_ok(&["account", "open", "4201", "--currency", "USD", "--bank", "--code", "4101"]);
    bank.run_ok(&["pay", "1003", "4201", "30.00"]);
    let positions = bank.gl(&["positions"]);
    assert!(positions.contains("-100.00") && positions.contains("30.00"), "{positions}");
    assert!(
        bank.gl(&["revalue", "--rates", text(&rates), "--preview"]).contains("-70.00"),
        "position and income are revalued together"
    );
}

#[test]
fn closing_a_year_transfers_the_missing_revaluation_to_retained_earnings() {
    let bank = Bank::new();
    let rates = bank.directory.path().join("rates.csv");
    std::fs::write(&rates, "currency,rate,date\nUSD,7.00,2027-01-01\nUSD,7.20,2027-02-28\n").unwrap();
    bank.run_ok(&["account", "open", "1003", "--currency", "USD"]);
    bank.gl(&["exchange", "1001", "1003", "700.00", "--rates", text(&rates)]);
    bank.run_ok(&["day-end", "run", "--through", "2027-02-28"]);
    let close = ["close", "2027-01..2027-02", "--rates", text(&rates)];
    let closed = bank.gl_json(&close);
    let is_loss = |line: &Value| line["side"] == "debit" && line["amount"] == "2000";
    assert!(closed["lines"].as_array().unwrap().iter().any(is_loss), "{closed}");
    assert_eq!(bank.gl_json(&close)["posted"], 0);
}

#[test]
fn claim_on_a_funder_is_an_asset_and_a_debt_to_it_a_liability() {
    let bank = Bank::new();
    let lines = || -> Vec<String> {
        let sheet = bank.gl_json(&["balance-sheet", "2027-01-01"]);
        let figures = sheet["sheets"][0]["figures"].as_array().unwrap().iter();
        let lines = figures.filter(|line| line["account"] == "2200" && line["balance"] != "0");
        lines
            .map(|line| format!("{} {}", line["kind"].as_str().unwrap(), line["balance"].as_str().unwrap()))
            .collect()
    };
    bank.run_ok(&["product", text(&example("products/start-up.toml"))]);
    bank.run_ok(&[
        "loan",
        "disburse",
        "1001",
        "10000.00",
        "--product",
        "105",
        "--annual-rate",
        "5",
        "--periods",
        "12",
    ]);
    assert_eq!(lines(), ["asset 700000"]);
    let funder = "ffffffff-ffff-ffff-0000-000000006910";
    bank.run_ok(&["pay", "10", funder, "3000.00"]);
    assert_eq!(lines(), ["asset 400000"]);
    bank.run_ok(&["pay", "10", funder, "4500.00"]);
    assert_eq!(lines(), ["liability 50000"]);
}

/// A funder provides half of two loans of 1,200.00 at 12 %. A third is disbursed and reversed.
#[test]
fn funder_has_a_statement_by_loan_and_pays_a_servicing_fee() {
    let bank = Bank::with_product("funders = [{ id = \"8\", share = \"50\" }]");
    bank.lines(&[
        "loan disburse 1001 1200.00 --product 2 --loan 2 --annual-rate 12 --periods 12",
        "loan disburse 1001 1200.00 --product 2 --loan 3 --annual-rate 12 --periods 12 --id 33",
        "reverse 33",
        "pay 10 ffffffff-ffff-ffff-0000-000000000210 700.00",
        "day-end run --through 2026-11-30",
        "loan repay 1 112.00",
        "day-end run --through 2027-01-02",
        "gl close 2026-12",
    ]);
    let charge =
        |rate: &str| bank.try_run(&["gl", "funder", "2", "8", "2026-12", "--fee", rate, "--income", "41"]);
    assert!(charge("2").2.contains("period is closed"));
    bank.lines(&["gl reopen 2026-12"]);
    assert_eq!(["2", "2", "3"].map(|rate| charge(rate).0), [0, 0, 1]);
    let statement = |month: &str| -> Vec<String> {
        let printed: Value =
            serde_json::from_str(&bank.run_ok(&["gl", "funder", "2", "8", month, "--json"])).unwrap();
        let line =
            |line: &Value| format!("{} {} {} {}", line["line"], line["loan_id"], line["claim"], line["debt"]);
        printed["lines"].as_array().unwrap().iter().map(|one| line(one).replace('"', "")).collect()
    };
    let november = [
        "opening null 0 0",
        "loan 1 60000 0",
        "loan 2 60000 0",
        "loan 3 0 0",
        "payments null -70000 0",
        "closing null 50000 0",
    ];
    assert_eq!(statement("2026-11"), november);
    // Half of the instalment of 112.00 is the funder's, and the fee is 2 % of that.
    let december =
        ["opening null 50000 0", "loan 1 0 5600", "servicing_fee null 0 -112", "closing null 50000 5488"];
    assert_eq!(statement("2026-12"), december);
    assert_eq!(statement("2027-01"), ["opening null 50000 5488", "closing null 50000 5488"]);
    let sheet = bank.gl_json(&["balance-sheet", "2026-12-31"]);
    let figures =
        sheet["sheets"][0]["figures"].as_array().unwrap().iter().filter(|line| line["account"] == "2200");
    let mut sides: Vec<String> =
        figures.map(|line| format!("{} {}", line["kind"], line["balance"]).replace('"', "")).collect();
    sides.sort();
    assert_eq!(sides, ["asset 50000", "liability 5488"]);
    let income = bank.gl_json(&["income", "2026-12-01", "2026-12-31"]);
    let mut lines = income["statements"][0]["figures"].as_array().unwrap().iter();
    assert_eq!(lines.find(|line| line["account"] == "4100").unwrap()["balance"], "112", "{income}");
    let detail = bank.gl_json(&["balance-sheet", "2026-12-31", "--detail", "2200"]);
    assert_eq!(detail["accounts"].as_array().unwrap().len(), 2, "{detail}");
}

#[test]
fn write_off_dated_in_an_open_month_counts_there_as_if_it_were_booked_on_time() {
    let statements = |bank: &Bank| {
        let sheet = bank.gl_json(&["balance-sheet", "2026-12-31"]);
        let january = bank.gl_json(&["income", "2027-01-01", "2027-01-06"]);
        let balances = ["1300", "1310", "1390", "4000", "5100"].map(|account| balance(&sheet, account));
        (
            balances,
            sheet["sheets"][0]["result_not_closed"].clone(),
            january["statements"][0]["figures"].clone(),
        )
    };
    let [punctual, late] = [(), ()].map(|()| Bank::with_product(""));
    punctual.lines(&[
        "day-end run --through 2026-12-30",
        "loan write-off 1",
        "day-end run --through 2027-01-05",
    ]);
    late.lines(&["day-end run --through 2027-01-05"]);
    let before = statements(&late).0;
    late.lines(&["loan write-off 1 --on 2026-12-31 --id 70"]);
    assert_eq!((before[0], statements(&late).0[0]), (120_000, 0));
    assert_eq!(statements(&late), statements(&punctual));
    late.lines(&["reverse 70"]);
    assert_eq!(statements(&late).0, before);
    late.lines(&["loan write-off 1 --on 2026-12-31", "day-end run", "verify"]);
    assert_eq!(statements(&late), statements(&punctual));
    assert!(late.gl(&["day", "2027-01-06"]).contains("\n2026-12-31,"));
    assert_eq!(late.gl_json(&["close", "2026"])["lines"], punctual.gl_json(&["close", "2026"])["lines"]);
}

#[test]
fn overdrafts_are_not_netted_against_deposits() {
    let bank = Bank::new();
    bank.run_ok(&["account", "open", "1004", "--currency", "CNY", "--overdraft", "300.00"]);
    let before = bank.gl_json(&["balance-sheet", "2027-01-01"]);
    bank.run_ok(&["pay", "1004", "10", "200.00"]);
    let sheet = bank.gl_json(&["balance-sheet", "2027-01-01"]);
    assert_eq!((balance(&sheet, "1330"), balance(&sheet, "2000")), (20_000, balance(&before, "2000")));
    let detail = bank.gl_json(&["balance-sheet", "2027-01-01", "--detail", "1330"]);
    assert_eq!(
        (&detail["accounts"][0]["account_id"], &detail["accounts"][0]["balance"]),
        (&Value::from("1004"), &Value::from("20000"))
    );
}

#[test]
fn exports_agree_with_the_general_ledger() {
    let bank = Bank::new();
    let sheet = bank.gl_json(&["balance-sheet", "2027-01-01"]);
    let sum = |rows: &[std::collections::HashMap<String, String>], column: &str| -> i128 {
        rows.iter().map(|row| row[column].parse::<i128>().unwrap()).sum()
    };
    let loans = bank.table(&["loans", "--as-of", "2027-01-01"]);
    assert_eq!((loans.len(), sum(&loans, "principal")), (2, balance(&sheet, "1300")));
    assert_eq!(loans[1]["days_past_due"], "31", "the second borrower has paid nothing: {loans:?}");
    let instalments = bank.table(&["instalments"]);
    assert_eq!(
        (instalments.len(), sum(&instalments, "outstanding_principal")),
        (24, balance(&sheet, "1300"))
    );
    let customers = bank.table(&["customers"]);
    assert_eq!(customers.iter().map(|row| row["customer"].as_str()).collect::<Vec<_>>(), ["1001", "1002"]);
    assert_eq!(sum(&customers, "balance") - sum(&customers, "overdrawn"), balance(&sheet, "2000"));
    let accounts = bank.table(&["accounts", "--as-of", "2026-12-31"]);
    let customers: Vec<_> = accounts.into_iter().filter(|row| row["code"] == "1").collect();
    let closed = bank.gl_json(&["balance-sheet", "2026-12-31"]);
    let customer_total = sum(&customers, "credits_posted") - sum(&customers, "debits_posted");
    assert_eq!(customer_total, balance(&closed, "2000"));
    let (exit, _, stderr) = bank.try_run(&["export", "--what", "loans", "--as-of", "2026-12-01"]);
    assert!(exit == 2 && stderr.contains("2027-01-01"), "{stderr}");
}

#[test]
fn a_customer_exchanges_money_and_a_statement_is_reconciled() {
    let bank = Bank::new();
    let rates = example("gl/rates.csv");
    bank.run_ok(&["account", "open", "1003", "--currency", "USD"]);
    let exchange =
        ["exchange", "1001", "1003", "710.54", "--rates", text(&rates), "--margin", "1", "--id", "900"];
    let output = bank.gl(&exchange);
    assert!(
        output.contains("710.54 CNY of 1001 for 99.00 USD") && output.contains("margin 7.11 CNY"),
        "{output}"
    );
    assert!(bank.gl(&exchange).contains("This was already done"));
    assert!(bank.gl(&["positions"]).contains("-99.00"));
    assert!(bank.gl(&["revalue", "--rates", text(&rates)]).contains("nothing was posted"));

    let statement = bank.directory.path().join("theirs.sta");
    let entries = ":20:1\n:25:9\n:60F:C261231CNY0,00\n:61:270101C50,00NTRFNONREF\n:62F:C270101CNY50,00\n";
    std::fs::write(&statement, entries).unwrap();
    bank.run_ok(&["account", "open", "1101", "--currency", "CNY", "--bank", "--code", "1101"]);
    let (exit, stdout, _) = bank.try_run(&["gl", "reconcile", "1101", text(&statement)]);
    assert!(exit == 1 && stdout.contains("only on the other bank's statement"), "{stdout}");
    bank.run_ok(&["pay", "1101", "10", "50.00"]);
    assert!(
        bank.run_ok(&["gl", "reconcile", "1101", text(&statement)]).contains("There are no open entries.")
    );
}

#[test]
fn unmapped_accounts_are_reported_with_the_lines_to_add() {
    let bank = Bank::new();
    bank.run_ok(&["account", "open", "77", "--currency", "CNY", "--bank", "--code", "7777"]);
    let chart = example("gl/chinese-standard.toml");
    let (exit, _, stderr) = bank.try_run(&["gl", "chart", text(&chart)]);
    assert!(exit == 1 && stderr.contains("code 7777 is not mapped to the chart: 1 account"), "{stderr}");
    assert!(stderr.contains("[[account]]") && stderr.contains("codes = [7777]"), "{stderr}");
    let (exit, _, stderr) = bank.try_run(&["gl", "day", "2027-01-01", "--chart", text(&chart)]);
    assert!(exit == 1 && stderr.contains("2027-01-01 is not closed"), "{stderr}");
}

/// The bank's own accounts, which have a part on every shard, and the accounts of a customer whose number replaces `#`.
const SHARDED_ACCOUNTS: [(&str, &str, &str); 6] = [
    ("CASH", "0xffffffffffffffff00000000000001aa", "CNY --bank --code 1001"),
    ("FEES", "0xffffffffffffffff00000000000002aa", "CNY --bank --code 4101"),
    ("WAGES", "0xffffffffffffffff00000000000003aa", "CNY --bank --code 5201"),
    ("NOSTRO", "0xffffffffffffffff00000000000004aa", "USD --bank --code 1101"),
    ("YUAN", "0x#0000000000000001", "CNY"),
    ("DOLLARS", "0x#0000000000000002", "USD"),
];

/// Chains that have a leg between two of the bank's own accounts.
const CHAINS_WITH_BANK_LEGS: [&str; 6] = [
    "gl post --debit WAGES=10.00 --credit CASH=7.00 --credit FEES=3.00 --narrative own",
    "gl post --debit WAGES=10.00 --credit CASH=7.00 --credit YUAN=3.00 --narrative last",
    "gl post --debit WAGES=10.00 --credit YUAN=3.00 --credit CASH=7.00 --narrative first",
    "gl exchange NOSTRO CASH 100.00 --rates rates.csv",
    "gl exchange NOSTRO YUAN 100.00 --rates rates.csv --margin 1",
    "gl exchange CASH DOLLARS 100.00 --rates rates.csv --margin 1",
];

/// Posts and reverses those chains for several customers, with a retry of each command. With `splits`, a shard is added
/// before the retries and the reversals. Returns the outputs, and the turnover of the accounts after each step.
fn post_and_reverse_chains(shards: &str, splits: bool) -> Vec<String> {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", shards, "node-1.toml"]);
    std::fs::copy(example("gl/small-bank.toml"), nodes.directory().join("chart.toml")).unwrap();
    std::fs::copy(example("gl/rates.csv"), nodes.directory().join("rates.csv")).unwrap();
    let endpoint = nodes.endpoints(&[1]).join(",");
    let execute = |command: &str, customer: u32| {
        let line =
            SHARDED_ACCOUNTS.iter().fold(command.to_owned(), |line, (name, id, _)| line.replace(name, id));
        let line = format!("{} --endpoint {endpoint}", line.replace('#', &customer.to_string()));
        nodes.run_ok(&line.split(' ').collect::<Vec<_>>()).replace(&endpoint, "ENDPOINT")
    };
    execute("day-end run --through 2026-12-30", 0);
    let customers = 1..=4;
    for customer in customers.clone() {
        for (name, _, currency) in SHARDED_ACCOUNTS {
            execute(&format!("account open {name} --currency {currency}"), customer);
        }
    }
    let mut outputs = Vec::new();
    for (step, is_reversal) in [false, false, true, true].into_iter().enumerate() {
        if splits && step == 1 {
            execute("cluster add-shard --nodes 1", 0);
        }
        for customer in customers.clone() {
            for (number, chain) in CHAINS_WITH_BANK_LEGS.iter().enumerate() {
                let command = if is_reversal {
                    format!("reverse 7#{number}")
                } else {
                    format!("{chain} --id 7#{number}")
                };
                let output = execute(&command, customer);
                assert_eq!(output.contains("already done"), step % 2 == 1, "{command}: {output}");
                // On several shards, an exchange between two bank accounts derives other ids for its further legs.
                let has_layout_ids = is_reversal && chain.starts_with("gl exchange NOSTRO CASH");
                let result = output.split("  payment ").next().filter(|_| has_layout_ids);
                outputs.push(result.unwrap_or(&output).to_owned());
            }
        }
        for customer in customers.clone() {
            for (name, _, _) in SHARDED_ACCOUNTS {
                let json: Value =
                    serde_json::from_str(&execute(&format!("account {name} --json"), customer)).unwrap();
                let [debits, credits] = ["debits_posted", "credits_posted"]
                    .map(|field| json["position"]["account"][field].as_str().unwrap());
                assert!(!is_reversal || debits == credits, "{name}: {json}");
                outputs.push(format!("{name} {debits} {credits}"));
            }
        }
    }
    let list = execute("gl vouchers 2026-12-31 2026-12-31", 0);
    // Each shard has its own clock, so the order of the list can differ.
    let mut lines: Vec<String> = list.lines().map(str::to_owned).collect();
    lines.sort();
    assert_eq!(lines.iter().filter(|line| line.ends_with("reversed: last")).count(), customers.count());
    [outputs, lines].concat()
}

#[test]
fn vouchers_and_exchanges_of_bank_accounts_match_one_shard() {
    let expected = post_and_reverse_chains("1", false);
    assert_eq!(post_and_reverse_chains("4", false), expected, "four shards");
    assert_eq!(post_and_reverse_chains("1", true), expected, "a split");
}

#[test]
fn files_are_read_in_the_specified_encoding() {
    let bank = Bank { directory: tempfile::tempdir().unwrap() };
    bank.run_ok(&["account", "open", "1", "--currency", "EUR", "--bank", "--code", "3201"]);
    let write = |name: &str, bytes: &[u8]| {
        let path = bank.directory.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path
    };
    let chart = write(
        "chart.csv",
        b"number;name;kind;codes\ncurrency;EUR;setting\nretained_earnings;0860;setting\n\
          0860;Gewinnvortr\xe4ge fr\xfcherer Jahre;equity;3201\n",
    );
    let ascii_chart = write(
        "ascii.csv",
        b"number;name;kind;codes\ncurrency;EUR;setting\nretained_earnings;1;setting\n1;a;equity;3201\n",
    );
    let rates = write("rates.csv", b"currency;rate;note\nUSD;0,9;M\xe4rz\n");
    let statement = write(
        "theirs.sta",
        b":20:A\n:25:1\n:28C:1\n:60F:C260301EUR0,\n:61:260302C5,NTRFNONREF\n:86:B\xe4cker\n:62F:C260302EUR5,\n-\n",
    );
    for (command, line, expected) in [
        (&["gl", "chart", text(&chart)][..], 4, "Gewinnvorträge früherer Jahre"),
        (&["gl", "revalue", "--preview", "--chart", text(&ascii_chart), "--rates", text(&rates)], 2, ""),
        (&["gl", "reconcile", "1", text(&statement)], 6, "Bäcker"),
    ] {
        let (exit, _, error) = bank.try_run(command);
        let cause = format!("line {line}: the text is not UTF-8");
        assert!(exit == 1 && error.contains(&cause) && error.contains("--encoding"), "{error}");
        let (_, output, error) = bank.try_run(&[command, &["--encoding", "windows-1252"]].concat());
        assert!(error.is_empty() && output.contains(expected), "{command:?}: {output}{error}");
    }
}
