//! Tests the customer documents that staff print or send.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, err, out, run, text};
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
            bank.does(command);
        }
        bank
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn tries(&self, command: &str) -> (i32, String) {
        let data = self.path("books");
        let arguments: Vec<&str> = command.split(' ').chain(["--data", text(&data)]).collect();
        let output = run(&arguments, b"");
        (code(&output), out(&output) + &err(&output))
    }

    fn does(&self, command: &str) -> String {
        let (exit, message) = self.tries(command);
        assert_eq!(exit, 0, "{command}: {message}");
        message
    }

    /// Writes a document to a file and returns its content.
    fn write_document(&self, document: &str, name: &str) -> Vec<u8> {
        let path = self.path(name);
        self.does(&format!("paper {document} --out {}", text(&path)));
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
    let (exit, message) = bank.tries("paper reminder 5");
    assert_eq!((exit, message.contains("loan 5 is not past due")), (1, true), "{message}");
    let (exit, message) = bank.tries("paper statement 1001 --out statement.doc");
    assert_eq!((exit, message.contains("must end in .pdf or .csv")), (2, true), "{message}");
}

#[test]
fn monthly_statements_cover_only_accounts_with_entries() {
    let bank = Bank::new();
    let outbox = bank.path("outbox");
    let message = bank.does(&format!("paper statements --month 2026-03 --csv --folder {}", text(&outbox)));
    let files: Vec<String> = std::fs::read_dir(&outbox)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    assert_eq!(files, ["statement-1001-2026-03.csv"], "{message}");
}

#[test]
fn statements_are_mailed_once_to_customers_with_an_address() {
    let bank = Bank::new();
    bank.does("pay 1 1002 10.00");
    bank.does("customer 1001 --email anna@mail.example");
    let (settings, mails, outbox) = (bank.path("books/batches"), bank.path("mails"), bank.path("outbox"));
    std::fs::create_dir_all(&settings).unwrap();
    let send_command = format!("paper statements --month 2026-03 --csv --mail --folder {}", text(&outbox));
    let (exit, message) = bank.tries(&send_command);
    assert_eq!((exit, message.contains("2026-03-31 is not closed yet")), (1, true), "{message}");
    bank.does("day-end run --through 2026-03-31");
    let (exit, message) = bank.tries(&send_command);
    assert_eq!((exit, message.contains("set the bank's address")), (2, true), "{message}");
    let command =
        format!("[mail]\nfrom = 'bank@bank.example'\ncommand = ['sh', '-c', 'cat >> {}']\n", text(&mails));
    std::fs::write(settings.join("paper.toml"), command).unwrap();
    assert!(bank.does(&send_command).contains("2 statements"), "one is sent and one is left to be printed");
    let mail = std::fs::read_to_string(&mails).unwrap();
    assert!(
        mail.contains("To: anna@mail.example\r\n") && mail.matches("MIME-Version").count() == 1,
        "{mail}"
    );
    assert!(outbox.join("sent/statement-1001-2026-03.csv").exists());
    assert!(outbox.join("statement-1002-2026-03.csv").exists(), "this customer has no email address");
    assert!(
        bank.does(&send_command).contains("1 statement in"),
        "only the customer without an address remains"
    );
    assert_eq!(std::fs::read_to_string(&mails).unwrap(), mail, "nothing must be sent twice");
}

#[test]
fn chinese_pdf_reports_a_missing_font() {
    let bank = Bank::new();
    bank.does("customer 1001 --name 王伟");
    let settings = bank.path("books/batches");
    std::fs::create_dir_all(&settings).unwrap();
    std::fs::write(settings.join("paper.toml"), "language = 'zh'\nfont = '/there/is/no/font.ttf'\n").unwrap();
    let (exit, message) = bank.tries("paper statement 1001");
    assert_eq!((exit, message.contains("no installed font has the character")), (1, true), "{message}");
    // CSV output needs no font.
    let statement = String::from_utf8(bank.write_document("statement 1001", "statement.csv")).unwrap();
    assert!(statement.contains("账户对账单") && statement.contains("客户,王伟"), "{statement}");
    // Installed fonts are found automatically.
    std::fs::write(settings.join("paper.toml"), "language = 'zh'\n").unwrap();
    let path = bank.path("paper.pdf");
    let (exit, message) = bank.tries(&format!("paper statement 1001 --out {}", text(&path)));
    let has_font = Path::new("/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc").exists();
    assert!(exit == 0 && is_pdf(&std::fs::read(&path).unwrap()) || !has_font && exit == 1, "{message}");
}
