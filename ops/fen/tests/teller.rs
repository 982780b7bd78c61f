//! Everyday commands as a teller types them: accounts, payments, reservations, loans, products and customers.
//! Also checks that suggested follow-up commands can be pasted into a shell.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::path::Path;

/// A ledger in a directory whose path needs quoting, as is common on desktops.
struct Fixture {
    directory: tempfile::TempDir,
}

impl Fixture {
    /// Creates two accounts, one of them with 1,000.00, the bank's cash account and a product.
    fn new() -> Self {
        let fixture = Self { directory: tempfile::tempdir().unwrap() };
        fixture.run_ok("account open 1 --currency CNY --bank --code 1001");
        fixture.run_ok("account open 1001 --currency CNY");
        fixture.run_ok("account open 1002 --currency cny --overdraft 500.00");
        fixture.run_ok("pay 1 1001 1000.00");
        let product = format!("{}/../examples/products/consumer-loan.toml", env!("CARGO_MANIFEST_DIR"));
        fixture.run_ok(&format!("product {product}"));
        fixture
    }

    fn data(&self) -> std::path::PathBuf {
        self.directory.path().join("the bank's books")
    }

    fn try_run(&self, command: &str) -> (i32, String) {
        let data = self.data();
        let arguments: Vec<&str> = command.split(' ').chain(["--data", text(&data)]).collect();
        let output = run(&arguments, b"");
        (code(&output), stdout_text(&output) + &stderr_text(&output))
    }

    fn run_ok(&self, command: &str) -> String {
        let (exit, printed) = self.try_run(command);
        assert_eq!(exit, 0, "{command}: {printed}");
        printed
    }

    fn run_json(&self, command: &str) -> Value {
        serde_json::from_str(&self.run_ok(&format!("{command} --json"))).unwrap()
    }

    fn balance(&self, account: u32) -> String {
        let position = self.run_json(&format!("account {account}"));
        let account = &position["position"]["account"];
        let sum = |field: &str| account[field].as_str().unwrap().parse::<i64>().unwrap();
        (sum("credits_posted") - sum("debits_posted")).to_string()
    }
}

/// Runs the command suggested on an output line in a shell.
fn run_suggested_command(printed: &str, step: &str) -> String {
    let line = printed
        .lines()
        .find(|line| line.trim_start().starts_with(step))
        .unwrap_or_else(|| panic!("{step} in {printed}"));
    let command = line.split_once(": fen ").unwrap().1;
    let program = Path::new(env!("CARGO_BIN_EXE_fen"));
    let output = std::process::Command::new("sh")
        .args(["-c", &format!("{} {command}", text(program))])
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn payment_is_reversed_by_the_printed_command() {
    let fixture = Fixture::new();
    let printed = fixture.run_ok("pay 1001 1002 250.00");
    assert!(printed.starts_with("Paid 250.00 CNY from 1001 to 1002.\n"), "{printed}");
    assert_eq!((fixture.balance(1001), fixture.balance(1002)), ("75000".into(), "25000".into()));
    let reversed = run_suggested_command(&printed, "to reverse it");
    assert!(reversed.starts_with("Paid 250.00 CNY back from 1002 to 1001."), "{reversed}");
    assert!(
        run_suggested_command(&printed, "to reverse it").contains("already done"),
        "the payment is reversed only once"
    );
    assert_eq!(fixture.balance(1001), "100000");

    let paid = fixture.run_json("pay 1001 1002 1.5 --id 77");
    assert_eq!((&paid["id"], &paid["status"]), (&json!("77"), &json!("created")));
    assert_eq!(fixture.run_json("pay 1001 1002 1.5 --id 77")["status"], "exists");
    assert_eq!(fixture.balance(1002), "150");
}

#[test]
fn closed_stdout_is_not_an_error() {
    let fixture = Fixture::new();
    for command in ["account 1001", "statement 1001", "export", "export --what loans", "trial-balance --json"]
    {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let program = std::process::Command::new(env!("CARGO_BIN_EXE_fen"))
            .args(command.split(' '))
            .args(["--data", text(&fixture.data())])
            .stdout(writer)
            .output()
            .unwrap();
        assert_eq!((code(&program), stderr_text(&program)), (0, String::new()), "{command}");
    }
}

#[test]
fn reservation_is_partly_posted_or_released() {
    let fixture = Fixture::new();
    let printed = fixture.run_ok("reserve 1001 1002 400.00 --hours 48");
    let (exit, rejected) = fixture.try_run("pay 1001 1002 700.00");
    assert!(
        exit == 1 && rejected.contains("exceeds credits") && rejected.contains("reservations"),
        "{rejected}"
    );
    let reservation =
        printed.lines().find_map(|line| line.trim().strip_prefix("reservation ")).unwrap().to_owned();
    let posted = fixture.run_ok(&format!("post {reservation} 120.00"));
    assert!(posted.starts_with("Paid 120.00 CNY from 1001 to 1002. Released 280.00 CNY."), "{posted}");
    assert_eq!(fixture.balance(1001), "88000");
    let (exit, rejected) = fixture.try_run(&format!("void {reservation}"));
    assert!(exit == 1, "a posted reservation cannot be voided: {rejected}");
    run_suggested_command(&posted, "to reverse it");
    assert_eq!(fixture.balance(1001), "100000");

    let released = run_suggested_command(&fixture.run_ok("reserve 1001 1002 400.00"), "to release it");
    assert_eq!(released, "Released 400.00 CNY of 1001.\n");
    fixture.run_ok("pay 1001 1002 1000.00");
}

#[test]
fn invalid_commands_are_rejected_without_posting() {
    let fixture = Fixture::new();
    for (command, exit, reason) in [
        ("pay 1001 1002 1,000.00", 2, "invalid amount '1,000.00' in CNY"),
        ("pay 1001 1002 0", 2, "the amount is zero"),
        ("pay 1001 9 5.00", 1, "account 9 does not exist"),
        ("pay 1001 1001 5.00", 1, "accounts must be different"),
        ("pay 1001 1002 1000.01", 1, "exceeds credits"),
        ("post 5", 1, "there is no reservation 5"),
        ("reverse 5", 1, "there is no payment or loan event 5"),
        ("loan repay 5 due", 1, "loan 5 does not exist"),
        ("customer 5", 1, "customer 5 does not exist"),
        ("customer 5 --name Li --state blocked", 1, "this customer has none"),
        ("customer 1001 --state closed", 1, "account 1001 is not settled"),
        ("customer 1001 --day-max 1,000", 2, "invalid amount '1,000' in CNY"),
        ("rule set 1001", 2, "--payment-max"),
        ("loan disburse 1001 1000.00 --product 102 --on 2026-09-01", 1, "state --periods"),
        ("product show 5", 1, "product 5 does not exist"),
        ("account open --currency XYZ", 2, "not an ISO 4217 code"),
        ("account open --currency BGN", 2, "BGN was replaced by EUR"),
    ] {
        let (code, printed) = fixture.try_run(command);
        assert!(code == exit && printed.contains(reason), "{command}: {code} {printed}");
    }
    assert_eq!(fixture.balance(1001), "100000");
}

/// Creates a loan of 30,000.00 at 12 % a year over twelve months, partly subsidised by the treasury, and
/// advances to its 43rd day.
fn disburse_loan(fixture: &Fixture) {
    let printed = fixture.run_ok(
        "loan disburse 1001 30000.00 --product 102 --loan 5 --annual-rate 12 --periods 12 --on 2026-09-01",
    );
    assert!(
        printed
            .starts_with("Disbursed 30,000.00 CNY to 1001: loan 5, 12 % a year; annualised cost 11.60 %.\n"),
        "{printed}"
    );
    assert!(run_suggested_command(&printed, "to view it").starts_with("loan 5 of product 102"));
    fixture.run_ok("day-end run --through 2026-10-12");
}

#[test]
fn loan_shows_its_cost_and_consistent_totals() {
    let fixture = Fixture::new();
    disburse_loan(&fixture);
    let loan = fixture.run_json("loan 5");
    assert_eq!((&loan["rate"], &loan["rate_per"]), (&json!("12"), &json!("year")));
    // Matches a spreadsheet's XIRR of the borrower's payments, which are one percentage point a year below
    // the contractual interest.
    assert_eq!(loan["annual_cost"], "11.60");
    let owed = &loan["owed_today"];
    assert_eq!((&owed["principal"], &owed["interest"]), (&json!("2763454"), &json!("9806")));
    assert_eq!(loan["payoff"], "2773260");
    let printed = fixture.run_ok("loan 5");
    for line in ["12 % a year; annualised cost 11.60 %", "subsidised"] {
        assert!(printed.contains(line), "{line} in {printed}");
    }
    let owed = printed.lines().find(|line| line.contains("interest owed")).unwrap();
    assert!(owed.ends_with(" 98.06"), "{owed}");
    let row = printed.lines().find(|line| line.contains("2026-10-01")).unwrap();
    let amounts: Vec<&str> = row.split_whitespace().collect();
    assert_eq!(
        amounts[3..9],
        ["2,365.46", "300.00", "0.00", "0.00", "25.00", "2,640.46"],
        "paid is the amount due less the subsidy"
    );

    let customer = fixture.run_ok("customer 1001");
    assert!(customer.contains("annualised cost 11.60 %") && customer.contains("2026-11-01"), "{customer}");
    assert_eq!(fixture.run_json("customer 1001")["loans"][0]["id"], "5");
    let statement = fixture.run_ok("statement 1001");
    for expected in ["loan 5 disbursed, principal", "loan 5 repaid, principal", "loan 5 repaid, interest"] {
        assert!(statement.contains(expected), "{expected} in {statement}");
    }
}

#[test]
fn repayment_and_write_off_can_be_reversed() {
    let fixture = Fixture::new();
    disburse_loan(&fixture);
    let printed = fixture.run_ok("loan repay 5 2642.44");
    assert!(
        printed.contains("Repaid 2,642.44 CNY of loan 5: principal 2,389.11, interest 253.33."),
        "{printed}"
    );
    run_suggested_command(&printed, "to reverse it");
    assert_eq!(fixture.run_json("loan 5")["balances"]["principal"], "2763454");

    let printed = fixture.run_ok("loan write-off 5");
    assert!(
        printed.starts_with("Wrote off loan 5: principal 27,634.54, interest 98.06, in CNY."),
        "{printed}"
    );
    let loan = fixture.run_ok("loan 5");
    for line in ["written off on 2026-10-13: 0 days past due then, loss, stage 3", "principal written off"] {
        assert!(loan.contains(line), "{line} in {loan}");
    }
    let loan = fixture.run_json("loan 5");
    assert_eq!((&loan["state"], &loan["given_up"]["principal"]), (&json!("written_off"), &json!("2763454")));
    run_suggested_command(&printed, "to reverse it");
    assert_eq!(fixture.run_json("loan 5")["state"], "active");
    let written_off = fixture.run_ok("loan write-off 5");
    let recovered = fixture.run_ok("loan recover 5 100.00");
    assert!(recovered.starts_with("Recovered 100.00 CNY on loan 5."), "{recovered}");
    run_suggested_command(&recovered, "to reverse it");
    run_suggested_command(&written_off, "to reverse it");

    // A borrower who pays more than is owed today pays no future interest, and the excess is refunded.
    let settled = fixture.run_ok("loan repay 5 27740.00");
    assert!(settled.contains("principal 27,634.54, interest 98.06, overpayment 7.40."), "{settled}");
    run_suggested_command(&settled, "to reverse it");
    let all = fixture.run_ok("loan repay 5 all");
    assert!(all.contains("settlement amount today: 0.00"), "{all}");
    let more = fixture.run_ok("loan repay 5 7.50");
    assert!(more.contains("7.50 CNY is owed to the customer"), "{more}");
    assert!(
        run_suggested_command(&more, "7.50 CNY is owed").starts_with("Refunded 7.50 CNY of loan 5 to 1001.")
    );
}

#[test]
fn repeated_disbursement_reports_its_generated_loan() {
    let fixture = Fixture::new();
    let command = |amount: &str, id: u32| {
        format!(
            "loan disburse 1001 {amount} --product 102 --annual-rate 12 --periods 12 --on 2026-09-01 --id {id}"
        )
    };
    let loans = [7, 8].map(|id| (id, fixture.run_json(&command("3000.00", id))["loan_id"].clone()));
    assert_ne!(loans[0].1, loans[1].1);
    for (id, loan) in &loans {
        let repeated = fixture.run_json(&command("3000.00", *id));
        assert_eq!((&repeated["status"], &repeated["loan_id"]), (&json!("exists"), loan));
    }
    for (changed, reason) in [
        (command("3001.00", 7), "different amount"),
        (command("3000.00", 7) + " --loan 5", "different loan id"),
    ] {
        let (exit, printed) = fixture.try_run(&changed);
        assert!(exit == 1 && printed.contains(reason), "{changed}: {exit} {printed}");
    }
    assert_eq!(fixture.balance(1001), "700000");
}

#[test]
fn repeated_refund_reports_the_earlier_amount() {
    let fixture = Fixture::new();
    fixture.run_ok(
        "loan disburse 1001 3000.00 --product 102 --loan 5 --annual-rate 12 --periods 12 --on 2026-09-01",
    );
    fixture.run_ok("loan repay 5 3100.00");
    fixture.run_ok("loan refund 5 --id 10");
    let assert_is_duplicate = || {
        let printed = fixture.run_ok("loan refund 5 --id 10");
        assert!(printed.contains("already done") && printed.contains("Refunded 100.00 CNY"), "{printed}");
    };
    assert_is_duplicate();
    let (exit, printed) = fixture.try_run("loan refund 5 --id 11");
    assert!(exit == 1 && printed.contains("was not overpaid"), "{exit} {printed}");
    fixture.run_ok("loan repay 5 7.00");
    assert_is_duplicate();
    assert_eq!(fixture.balance(1001), "99300");
}

#[cfg(target_os = "linux")]
#[test]
fn unwritable_confirmation_does_not_hide_the_payment() {
    let fixture = Fixture::new();
    let output = fen::fen(&["pay", "1001", "1002", "1.00", "--json", "--data", text(&fixture.data())])
        .env("FEN_JSON_ERRORS", "1")
        .stdout(std::fs::File::options().write(true).open("/dev/full").unwrap())
        .output()
        .unwrap();
    let errors = stderr_text(&output);
    assert_eq!(code(&output), 3, "{errors}");
    assert!(errors.contains(r#""outcome":"succeeded""#), "{errors}");
    let id = errors.lines().find_map(|line| line.strip_prefix("  id ")).unwrap();
    assert_eq!(fixture.run_json(&format!("pay 1001 1002 1.00 --id {id}"))["status"], "exists");
}

#[test]
fn loan_modifications_can_be_reversed() {
    let fixture = Fixture::new();
    disburse_loan(&fixture);
    let before = fixture.run_json("loan 5")["balances"].clone();
    let charged = fixture.run_ok("loan charge 5 20.00");
    assert!(charged.starts_with("Charged a fee of 20.00 CNY on loan 5."), "{charged}");
    let with_fee = fixture.run_json("loan 5");
    for (command, expected) in [
        ("loan waive 5 20.00", "Waived a fee of 20.00 CNY on loan 5."),
        ("loan prepay 5 1000.00", "Repaid 1,000.00 CNY of loan 5 early."),
        ("loan reschedule 5 --due 2026-11-01 --to 2026-11-15", "Rescheduled loan 5"),
        ("loan reschedule 5 --rate 9.5", "Rescheduled loan 5"),
        ("loan sell 5 7001", "Sold loan 5 to 7001."),
    ] {
        let printed = fixture.run_ok(command);
        assert!(printed.starts_with(expected), "{command}: {printed}");
        assert_ne!(fixture.run_json("loan 5"), with_fee, "{command}");
        run_suggested_command(&printed, "to reverse it");
    }
    run_suggested_command(&charged, "to reverse it");
    assert_eq!(fixture.run_json("loan 5")["balances"], before);
    assert!(
        fixture
            .run_ok("account limit 1001 500.00")
            .starts_with("Account 1001 may be overdrawn by 500.00 CNY.")
    );
}

#[test]
fn printed_product_terms_can_be_registered_again() {
    let fixture = Fixture::new();
    let printed = fixture.run_ok("product show 102");
    for line in [
        "rate_per = \"year\"",
        "# Not specified, so the default applies:",
        "in_advance = \"next_instalments\"",
    ] {
        assert!(printed.contains(line), "{line} in {printed}");
    }
    let file = fixture.directory.path().join("again.toml");
    std::fs::write(&file, &printed).unwrap();
    assert!(
        fixture.run_ok(&format!("product {}", text(&file))).ends_with("was already in force, unchanged\n")
    );
    assert_eq!(fixture.run_json("product show 102")["product_version"], 1);

    std::fs::write(&file, "id = \"200\"\nledger = 156\nrate_max = \"24\"\n").unwrap();
    let printed = fixture.run_ok(&format!("product {}", text(&file)));
    for line in [
        "set by each loan: annual_rate or daily_rate (one must be specified, unless the rate floats)",
        "warning",
        "rate_per = \"year\"",
    ] {
        assert!(printed.contains(line), "{line} in {printed}");
    }
}

#[test]
fn trial_balance_is_dated_and_rejects_future_dates() {
    let fixture = Fixture::new();
    let new = fixture.try_run("trial-balance --as-of 2126-01-01");
    assert!(new.0 == 1 && new.1.contains("in the future: the calendar date is 20"), "{new:?}");
    disburse_loan(&fixture);
    assert!(fixture.run_ok("trial-balance").starts_with("current trial balance, business date 2026-10-13\n"));
    assert!(
        fixture
            .run_ok("trial-balance --as-of 2026-09-30")
            .starts_with("trial balance at the end of 2026-09-30\n")
    );
    assert_eq!(fixture.run_json("trial-balance --as-of 2026-09-30")["as_of"], "2026-09-30");
    let (exit, printed) = fixture.try_run("trial-balance --as-of 2026-10-14");
    assert!(exit == 1 && printed.contains("in the future: the business date is 2026-10-13"), "{printed}");
}

#[test]
fn customers_are_imported_found_changed_and_erased() {
    let fixture = Fixture::new();
    let file = fixture.directory.path().join("customers.csv");
    std::fs::write(&file, "客户号;姓名;拼音;手机\n1001;王伟;Wang Wei;138 0013 8000\n1003;李娜;;\nx;y;;\n")
        .unwrap();
    let data = fixture.data();
    let imported = run(&["customer", "import", text(&file), "--data", text(&data)], b"");
    assert_eq!(
        (code(&imported), stdout_text(&imported).as_str()),
        (1, "Imported 2 customers, rejected 1 rows.\n")
    );
    assert!(
        stderr_text(&imported).contains("line 4: 'x' is not a valid customer number"),
        "{}",
        stderr_text(&imported)
    );
    std::fs::write(&file, "id,name,notes\n1001,,kept\n1004,,nameless\n1005,Bo,\n").unwrap();
    let imported = run(&["customer", "import", text(&file), "--data", text(&data)], b"");
    assert!(
        stdout_text(&imported).starts_with("Imported 2 customers, rejected 1 row"),
        "{}",
        stdout_text(&imported)
    );
    assert!(
        stderr_text(&imported).contains("line 3: customer 1004 is new and has no name"),
        "{}",
        stderr_text(&imported)
    );
    let found = fixture.run_json("customer find wei");
    assert_eq!(found["customers"][0]["customer"], "1001");
    let printed = fixture.run_ok("customer 1001 --email wang@example.com");
    assert!(
        printed.starts_with("customer 1001, 王伟\n") && printed.contains("wang@example.com"),
        "{printed}"
    );
    assert_eq!(fixture.run_json("customer 1001")["details"]["phone"], "138 0013 8000");
    assert!(fixture.run_ok("customer 1003").contains("李娜"), "a customer without an account is shown");
    let (exit, rejected) = fixture.try_run("customer erase 1001");
    assert!(exit == 1 && rejected.contains("account 1001 is not settled"), "{rejected}");
    fixture.run_ok("customer erase 1003");
    assert_eq!(fixture.try_run("customer find 李娜").0, 1);
    let log = std::fs::read_dir(data.join("log")).map(|log| log.flatten().map(|file| file.path()).collect());
    for file in log.unwrap_or_else(|_| vec![data.join("log")]) {
        let bytes = std::fs::read(&file).unwrap();
        // Most of a log file is preallocated space, which takes seconds to search.
        let written: Vec<&[u8]> = bytes.chunks(4_096).filter(|block| **block != [0_u8; 4_096]).collect();
        assert!(!written.concat().windows(6).any(|part| part == "王伟".as_bytes()), "{}", file.display());
    }
}

#[test]
fn day_end_starts_a_ledger_and_repeated_open_shows_current_limit() {
    let fixture = Fixture { directory: tempfile::tempdir().unwrap() };
    assert_eq!(fixture.try_run("day-end run").0, 3, "no ledger exists yet and no date is given");
    fixture.run_ok("day-end run --through 2026-10-11");
    let status = fixture.run_ok("day-end status");
    assert_eq!(status, "The business date is 2026-10-12, the first day of this ledger.\n");
    fixture.run_ok("account open 1002 --currency CNY --overdraft 500.00");
    let again = fixture.run_ok("account open 1002 --currency CNY --overdraft 700.00");
    assert!(
        again.contains("may be overdrawn by 500.00 CNY: change this with `fen account limit`"),
        "{again}"
    );
}

#[test]
fn takings_loan_appears_wherever_loans_do() {
    let fixture = Fixture::new();
    fixture.run_ok("day-end run --through 2026-03-01");
    fixture.run_ok("customer 1002 --name Li");
    let product = fixture.directory.path().join("takings.toml");
    std::fs::write(&product, "id = '120'\nledger = 156\n").unwrap();
    fixture.run_ok(&format!("product {}", text(&product)));
    fixture.run_ok(
        "takings disburse 1002 1000.00 --product 120 --fee 140.00 --share 13 --final 2027-03-01 --minimum 10.00 --id 400",
    );
    fixture.run_ok("pay 1002 1 1000.00");
    for (command, shown) in [
        ("loan 400", "owed 1,140.00"),
        ("loan quote 400", "1,140.00"),
        ("loan list 1002", "1,000.00"),
        ("customer 1002", "400"),
        ("statement --loan 400", "takings loan disbursed"),
    ] {
        let printed = fixture.run_ok(command);
        assert!(printed.contains(shown), "{command}: {printed}");
    }
    let table = fixture.run_ok("export --what loans --as-of 2026-03-02");
    assert!(
        table.contains("400,1002,120,1,156,2026-03-02,2026-03-02,2027-03-01,active,100000,100000,14000"),
        "{table}"
    );
    assert_eq!(fixture.run_json("customer 1002")["takings_loans"][0]["owed"], "114000");
    for (command, reason) in [("loan recover 400 5.00", "written"), ("customer erase 1002", "400")] {
        let (exit, printed) = fixture.try_run(command);
        assert!(exit == 1 && printed.contains(reason), "{command}: {exit} {printed}");
    }
    // Sales that cover the minimum take the loan off the list of dues.
    assert!(fixture.run_ok("collections due --days 40").contains("10.00 CNY"));
    fixture.run_ok("pay 1001 1002 100.00");
    assert!(!fixture.run_ok("collections due --days 40").contains("400"));
    fixture.run_ok("loan repay 400 27.00 --id 77");
    assert_eq!(fixture.run_json("loan 400")["payoff"], "110000");
    fixture.run_ok("reverse 77");
    assert_eq!(fixture.run_json("takings show 400")["owed"], "112700");
    // The second minimum is collected when its due date is closed.
    fixture.run_ok("day-end run --through 2026-05-03");
    let statement = fixture.run_ok("statement --loan 400");
    assert!(statement.contains("2026-05-01  takings loan repayment"), "{statement}");
}
