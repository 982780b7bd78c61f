//! Tests the customer documents that staff print or send.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;
use crate::nodes::Nodes;

use fen::{code, run, stderr_text, stdout_text, text};
use std::path::{Path, PathBuf};

/// A ledger with a customer, a loan and a payment, in a directory that documents are written to.
struct Bank {
    directory: tempfile::TempDir,
}

impl Bank {
    fn new() -> Self {
        let bank = Self { directory: tempfile::tempdir().unwrap() };
        let product = format!("{}/../examples/products/consumer-loan.toml", env!("CARGO_MANIFEST_DIR"));
        for command in [
            "account open 1 --currency CNY --bank --code 1001",
            "account open 1001 --currency CNY",
            "account open 1002 --currency CNY",
            "customer 1001 --name Anna",
            "pay 1 1001 5000.00 --id 77",
            &format!("product {product}"),
            "loan disburse 1001 12000.00 --loan 5 --product 102 --annual-rate 12 --periods 12 --on 2026-03-02",
        ] {
            bank.run_ok(command);
        }
        bank
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn try_run(&self, command: &str) -> (i32, String) {
        let data = self.path("books");
        let arguments: Vec<&str> = command.split(' ').chain(["--data", text(&data)]).collect();
        let output = run(&arguments, b"");
        (code(&output), stdout_text(&output) + &stderr_text(&output))
    }

    fn run_ok(&self, command: &str) -> String {
        let (exit, message) = self.try_run(command);
        assert_eq!(exit, 0, "{command}: {message}");
        message
    }

    /// Writes a document to a file and returns its content.
    fn write_document(&self, document: &str, name: &str) -> Vec<u8> {
        let path = self.path(name);
        self.run_ok(&format!("document {document} --out {}", text(&path)));
        std::fs::read(path).unwrap()
    }
}

fn is_pdf(bytes: &[u8]) -> bool {
    bytes.starts_with(b"%PDF-") && bytes.ends_with(b"%%EOF")
}

#[test]
fn a_customer_gets_statement_receipt_and_schedule() {
    let bank = Bank::new();
    let statement = String::from_utf8(bank.write_document("statement 1001", "statement.csv")).unwrap();
    for line in
        ["Customer,Anna", "Paid in,\"17,000.00\"", "Closing balance,\"17,000.00\"", ",,5000.00,5000.00"]
    {
        assert!(statement.contains(line), "{line} in {statement}");
    }
    let schedule = String::from_utf8(bank.write_document("schedule 5", "schedule.csv")).unwrap();
    // Twelve instalments and their total.
    assert!(schedule.contains("\r\n12,2027-03-02,"), "{schedule}");
    assert!(schedule.contains("\r\n,Total,12000.00,"), "{schedule}");
    for document in ["statement 1001", "receipt 77", "schedule 5", "rate --loan 5"] {
        assert!(is_pdf(&bank.write_document(document, "paper.pdf")), "{document}");
    }
    let (exit, message) = bank.try_run("document reminder 5");
    assert_eq!((exit, message.contains("loan 5 is not past due")), (1, true), "{message}");
    let (exit, message) = bank.try_run("document statement 1001 --out statement.doc");
    assert_eq!((exit, message.contains("must end in .pdf or .csv")), (2, true), "{message}");
}

#[test]
fn monthly_statements_cover_only_accounts_with_entries() {
    let bank = Bank::new();
    let outbox = bank.path("outbox");
    let message =
        bank.run_ok(&format!("document statements --month 2026-03 --csv --folder {}", text(&outbox)));
    let files: Vec<String> = std::fs::read_dir(&outbox)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    assert_eq!(files, ["statement-1001-2026-03.csv"], "{message}");
}

#[test]
fn statements_are_mailed_once_to_customers_with_an_address() {
    let bank = Bank::new();
    bank.run_ok("pay 1 1002 10.00");
    bank.run_ok("customer 1001 --email anna@mail.example");
    let (settings, mails, outbox) = (bank.path("books/batches"), bank.path("mails"), bank.path("outbox"));
    std::fs::create_dir_all(&settings).unwrap();
    let send_command = format!("document statements --month 2026-03 --csv --mail --folder {}", text(&outbox));
    let (exit, message) = bank.try_run(&send_command);
    assert_eq!((exit, message.contains("2026-03-31 is not closed yet")), (1, true), "{message}");
    bank.run_ok("day-end run --through 2026-03-31");
    let (exit, message) = bank.try_run(&send_command);
    assert_eq!((exit, message.contains("set the bank's address")), (2, true), "{message}");
    let command =
        format!("[mail]\nfrom = 'bank@bank.example'\ncommand = ['sh', '-c', 'cat >> {}']\n", text(&mails));
    std::fs::write(settings.join("paper.toml"), command).unwrap();
    assert!(bank.run_ok(&send_command).contains("2 statements"), "one is sent and one is left to be printed");
    let mail = std::fs::read_to_string(&mails).unwrap();
    assert!(
        mail.contains("To: anna@mail.example\r\n") && mail.matches("MIME-Version").count() == 1,
        "{mail}"
    );
    assert!(outbox.join("sent/statement-1001-2026-03.csv").exists());
    assert!(outbox.join("statement-1002-2026-03.csv").exists(), "this customer has no email address");
    assert!(
        bank.run_ok(&send_command).contains("1 statement in"),
        "only the customer without an address remains"
    );
    assert_eq!(std::fs::read_to_string(&mails).unwrap(), mail, "nothing must be sent twice");

    for command in ["account open 1003 --currency CNY", "customer 1003 --name Bernd --email b@mail.example"] {
        bank.run_ok(command);
    }
    for command in ["pay 1001 1003 1.00", "pay 1003 1001 1.00", "day-end run --through 2026-04-30"] {
        bank.run_ok(command);
    }
    bank.run_ok(&send_command.replace("--month 2026-03", "--month 2026-04"));
    let sent =
        |name: &str| std::fs::read_to_string(outbox.join(format!("sent/statement-{name}.csv"))).unwrap();
    assert!(sent("1003-2026-04").contains("Bernd") && sent("1001-2026-04").contains("Bernd"));
    bank.run_ok("customer erase 1003");
    assert_eq!([sent("1003-2026-04"), sent("1001-2026-04")], ["", ""]);
    assert!(sent("1001-2026-03").contains("Anna"));
}

#[test]
fn chinese_pdf_reports_a_missing_font() {
    let bank = Bank::new();
    bank.run_ok("customer 1001 --name 王伟");
    let settings = bank.path("books/batches");
    std::fs::create_dir_all(&settings).unwrap();
    std::fs::write(settings.join("paper.toml"), "language = 'zh'\nfont = '/there/is/no/font.ttf'\n").unwrap();
    let (exit, message) = bank.try_run("document statement 1001");
    assert_eq!((exit, message.contains("no installed font has the character")), (1, true), "{message}");
    // CSV output needs no font.
    let statement = String::from_utf8(bank.write_document("statement 1001", "statement.csv")).unwrap();
    assert!(statement.contains("账户对账单") && statement.contains("客户,王伟"), "{statement}");
    // Installed fonts are found automatically.
    std::fs::write(settings.join("paper.toml"), "language = 'zh'\n").unwrap();
    let path = bank.path("paper.pdf");
    let (exit, message) = bank.try_run(&format!("document statement 1001 --out {}", text(&path)));
    let has_font = Path::new("/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc").exists();
    assert!(exit == 0 && is_pdf(&std::fs::read(&path).unwrap()) || !has_font && exit == 1, "{message}");
}

impl Bank {
    fn csv(&self, document: &str) -> String {
        String::from_utf8(self.write_document(document, "document.csv")).unwrap()
    }

    fn assert_rejected(&self, document: &str, reason: &str) {
        let (exit, message) =
            self.try_run(&format!("document {document} --out {}", text(&self.path("no.csv"))));
        assert_eq!((exit, message.contains(reason)), (1, true), "{document}: {message}");
    }
}

#[test]
fn receipt_shows_what_was_paid_and_when() {
    let bank = Bank::new();
    for command in [
        "pay 1001 1002 100.00 --id 71",
        "reserve 1001 1002 200.00 --id 72",
        "reserve 1001 1002 300.00 --id 73",
        "void 73",
        "reserve 1001 1002 400.00 --id 74",
        "day-end run --through 2026-04-05",
        "post 74 150.00",
        "reverse 71",
        "loan repay 5 2000.00 --id 75",
    ] {
        bank.run_ok(command);
    }
    bank.assert_rejected("receipt 72", "no money was paid");
    bank.assert_rejected("receipt 73", "no money was paid");
    for (payment, lines) in [
        (71, ["Date,2 March 2026", "reversed on 6 April 2026"]),
        (74, ["Date,6 April 2026", "Amount,150.00 CNY"]),
        (75, ["Payment receipt\r\n", "Amount,\"2,000.00 CNY"]),
    ] {
        let receipt = bank.csv(&format!("receipt {payment}"));
        assert!(lines.iter().all(|line| receipt.contains(line)), "{receipt}");
    }
    bank.run_ok("reverse 75");
    let receipt = bank.csv("receipt 75");
    assert!(receipt.contains("(reversed)") && receipt.contains("2,000.00 CNY"), "{receipt}");
}

#[test]
fn loan_letters_depend_on_the_product_and_the_loan_state() {
    let bank = Bank::new();
    for (loan, collects) in [(6, false), (7, true)] {
        let product = format!(
            "id = '{loan}'\nledger = 156\nrate_per = 'year'\nperiod = {{ unit = 'month', every = 1 }}\n\
             amortisation = 'equal_instalment'\nauto_debit = {collects}\n"
        );
        std::fs::write(bank.path("product.toml"), product).unwrap();
        bank.run_ok(&format!("product {}", text(&bank.path("product.toml"))));
        bank.run_ok(&format!(
            "loan disburse 1002 600.00 --loan {loan} --product {loan} --annual-rate 12 --periods 3"
        ));
    }
    bank.run_ok("pay 1002 1 1200.00");
    bank.run_ok("day-end run --through 2026-04-10");
    assert!(bank.csv("reminder 6").contains("instruct us to repay"));
    assert!(bank.csv("reminder 7").contains("from which we collect it"));
    bank.run_ok("loan reschedule 7 --rate 8 --on 2026-04-08");
    assert!(bank.csv("rate --loan 7 --from 2026-04-08").contains("is 8 % a year"));
    bank.assert_rejected("rate --loan 7 --from 2026-04-07", "applies from 2026-04-08");
    bank.run_ok("loan write-off 6");
    assert!(bank.csv("schedule 6").contains("does not release you from the debt. You owe 6"));
    bank.assert_rejected("reminder 6", "the debt remains");
}

#[test]
fn deposit_rate_notice_has_the_rates_of_its_date() {
    let bank = Bank::new();
    let product = "id = '210'\nledger = 156\nposting = { every = 'month' }\ntier_rule = 'by_parts'\n\
        tiers = [{ annual_rate = '1' }, { above = '5000.00', annual_rate = '2' }]\n\
        introductory = { months = 1, annual_rate = '4' }\n\
        changes = [{ on = '2026-06-01', annual_rate = '2.5' }]\n";
    std::fs::write(bank.path("deposit.toml"), product).unwrap();
    bank.run_ok(&format!("deposit product {}", text(&bank.path("deposit.toml"))));
    bank.run_ok("deposit open 1002 --product 210");
    for (from, rate) in [
        ("2026-04-01", "4 % a year\r\n"),
        ("2026-04-02", "\"1 % a year; 2 % a year on the part of the balance above 5,000.00 CNY\""),
        ("2026-06-01", "2.5 % a year\r\n"),
    ] {
        let notice = bank.csv(&format!("rate 1002 --from {from}"));
        assert!(notice.contains(&format!("Interest rate,{rate}")), "{notice}");
        assert!(notice.contains("From 1 June 2026 on, your account 1002 earns 2.5 %"), "{notice}");
    }
}

#[test]
fn unprintable_name_fails_only_its_own_statement() {
    let bank = Bank::new();
    bank.run_ok("customer 1001 --name سارة");
    bank.run_ok("pay 1001 1002 5.00");
    let outbox = bank.path("outbox");
    let (exit, message) =
        bank.try_run(&format!("document statements --month 2026-03 --folder {}", text(&outbox)));
    assert_eq!((exit, message.contains("no statement for account 1001")), (1, true), "{message}");
    assert!(is_pdf(&std::fs::read(outbox.join("statement-1002-2026-03.pdf")).unwrap()));
}

/// Returns the receipts of reservations in both directions between two customers: posted before a split that separates
/// the customers, open during it, and made after it. Without `splits`, there is one shard throughout.
fn receipts_of_reservations(splits: bool) -> Vec<String> {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    let endpoint = nodes.endpoints(&[1]).join(",");
    let execute = |command: &str| {
        nodes.run_ok(&command.split(' ').chain(["--endpoint", endpoint.as_str()]).collect::<Vec<_>>())
    };
    execute("day-end run --through 2026-03-01");
    execute("account open 1 --currency CNY --bank --code 1001");
    for account in [101, 103] {
        execute(&format!("account open {account} --currency CNY"));
        execute(&format!("pay 1 {account} 500.00"));
    }
    let reserve = |step: u32| {
        execute(&format!("reserve 101 103 30.00 --id {step}1"));
        execute(&format!("reserve 103 101 30.00 --id {step}2"));
    };
    let post = |step: u32| {
        execute(&format!("post {step}1 10.00"));
        execute(&format!("post {step}2 20.00"));
    };
    reserve(1);
    post(1);
    reserve(2);
    if splits {
        execute("cluster add-shard --nodes 1");
    }
    post(2);
    reserve(3);
    post(3);
    let receipt = |id: u32| {
        execute(&format!("document receipt {id} --out {id}.csv"));
        std::fs::read_to_string(nodes.directory().join(format!("{id}.csv"))).unwrap()
    };
    [11, 12, 21, 22, 31, 32].map(receipt).to_vec()
}

#[test]
fn receipts_of_reservations_name_the_payee_across_a_split() {
    let receipts = receipts_of_reservations(true);
    assert!(receipts[4].contains("To,103"), "{}", receipts[4]);
    assert_eq!(receipts, receipts_of_reservations(false));
}
