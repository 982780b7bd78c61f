//! The bank's reports: statements with payer-supplied texts, and status reports with the amounts actually
//! collected.

use super::{Bank, run};
use crate::fen::{code, stderr_text, stdout_text, text};
use serde_json::json;

/// Returns a file of two payments between IBANs, with remittance information.
fn invoice_payment_file(day: &str) -> String {
    let item = |id: &str, amount: &str, text: &str| {
        format!(
            "<CdtTrfTxInf><PmtId><InstrId>I-{id}</InstrId><EndToEndId>{id}</EndToEndId></PmtId>\
             <Amt><InstdAmt Ccy=\"EUR\">{amount}</InstdAmt></Amt><Cdtr><Nm>Jörg Weiß</Nm></Cdtr>\
             <CdtrAcct><Id><IBAN>DE77999900000000000002</IBAN></Id></CdtrAcct>\
             <RmtInf><Ustrd>{text}</Ustrd></RmtInf></CdtTrfTxInf>"
        )
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?><Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pain.001.001.09\">\
         <CstmrCdtTrfInitn><GrpHdr><MsgId>INVOICES</MsgId><CreDtTm>2026-03-02T10:00:00</CreDtTm><NbOfTxs>2</NbOfTxs>\
         <InitgPty><Nm>Müller &amp; Sons</Nm></InitgPty></GrpHdr><PmtInf><PmtInfId>B-1</PmtInfId><PmtMtd>TRF</PmtMtd>\
         <ReqdExctnDt><Dt>{day}</Dt></ReqdExctnDt><Dbtr><Nm>Müller &amp; Sons</Nm></Dbtr>\
         <DbtrAcct><Id><IBAN>DE07999900000000000001</IBAN></Id></DbtrAcct><DbtrAgt><FinInstnId/></DbtrAgt>{}{}\
         </PmtInf></CstmrCdtTrfInitn></Document>",
        item("INVOICE-4711", "80.00", "Invoice 4711, customer 12"),
        item("INVOICE-4712", "1.50", "Invoice 4712")
    )
}

fn account(iban: &str) -> String {
    fen_payments::values::account_id_from_iban(iban).unwrap().to_string()
}

impl Bank {
    fn statement(&self, arguments: &[&str]) -> String {
        let data = self.data();
        let command_line = [&["batch", "statement"], arguments, &["--data", text(&data)]].concat();
        let output = run(&command_line, b"");
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        stdout_text(&output)
    }
}

/// Returns the content of every occurrence of an element.
fn texts<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let (open, close) = (format!("<{name}>"), format!("</{name}>"));
    xml.split(&open).skip(1).filter_map(|rest| rest.split(&close).next()).collect()
}

/// Pays the invoices and returns the payer's and payee's accounts and the payment file.
fn pay_invoices(bank: &Bank) -> ([String; 2], std::path::PathBuf) {
    let [payer, payee] = ["DE07999900000000000001", "DE77999900000000000002"].map(account);
    let mut session = bank.session();
    super::assert_all_created(&session.send(
        &json!({"op": "create_accounts", "events": [{"id": payer, "ledger": 978, "code": 1}]}).to_string(),
    ));
    session.finish();
    bank.day_end("2026-03-01");
    let rules = bank.file("rules.toml", "[open]\ncode = 2\n");
    let file = bank.file("invoices.xml", &invoice_payment_file("2026-03-02"));
    assert_eq!(bank.batch(&["submit", text(&file), "--rules", text(&rules)]).0, 0);
    ([payer, payee], file)
}

/// Asserts that no stored payment file reveals the payee or the purpose.
fn assert_no_plaintext(bank: &Bank) {
    let directories = std::fs::read_dir(bank.data().join("batches")).unwrap().flatten();
    for directory in directories.filter(|entry| entry.path().is_dir()) {
        for file in std::fs::read_dir(directory.path()).unwrap().flatten() {
            let bytes = std::fs::read(file.path()).unwrap();
            let has = |name: &str| bytes.windows(name.len()).any(|window| window == name.as_bytes());
            assert!(
                !has("Weiß") && !has("DE77999900000000000002") && !has("customer 12"),
                "{}",
                file.path().display()
            );
        }
    }
}

#[test]
fn encrypted_files_stay_readable_across_key_rotation() {
    let bank = Bank::open();
    let (old, new) = ("11".repeat(32), "22".repeat(32));
    let key = bank.file("files.key", &old);
    let encrypt = || bank.batch(&["encrypt", "--key", text(&key)]).1[0]["encrypted_now"].clone();
    assert_eq!(encrypt(), 0);
    let ([_, payee], file) = pay_invoices(&bank);
    assert_no_plaintext(&bank);
    let statement_has =
        |line: &str| texts(&bank.statement(&[&payee, "--from", "2026-03-02"]), "Ustrd").contains(&line);
    assert!(statement_has("Invoice 4711, customer 12"));
    assert_eq!(bank.result("INVOICES", "csv").matches(",ACSC,").count(), 2);

    // Rotate the key and remove the old one.
    bank.file("files.key", &format!("{new}\n{old}\n"));
    assert_eq!([encrypt(), encrypt()], [1, 0]);
    bank.file("files.key", &new);
    assert!(statement_has("Invoice 4711, customer 12"));
    bank.batch(&["erase", "INVOICES", "--item", "INVOICE-4711"]);
    assert!(!statement_has("Invoice 4711, customer 12") && statement_has("Invoice 4712"));

    bank.file("files.key", &old);
    let sent_again = run(&["batch", "encrypt", "--key", text(&key), "--data", text(&bank.data())], b"");
    assert_eq!(code(&sent_again), 3);
    assert!(stderr_text(&sent_again).contains("a key that was not given"), "{}", stderr_text(&sent_again));
    bank.file("files.key", &new);
    assert_eq!(bank.batch(&["submit", text(&file)]).1[0]["taken"], 2, "a resubmission is recognised");
}

#[test]
fn statement_shows_payer_texts_until_erased() {
    let bank = Bank::open();
    let ([payer, payee], file) = pay_invoices(&bank);

    let payee_statement = bank.statement(&[&payee, "--from", "2026-03-02"]);
    assert_eq!(texts(&payee_statement, "EndToEndId"), ["INVOICE-4711", "INVOICE-4712"]);
    assert_eq!(texts(&payee_statement, "Ustrd"), ["Invoice 4711, customer 12", "Invoice 4712"]);
    assert_eq!(texts(&payee_statement, "Nm"), ["Müller &amp; Sons"; 2]);
    assert_eq!(
        texts(&payee_statement, "IBAN"),
        ["DE77999900000000000002", "DE07999900000000000001", "DE07999900000000000001"],
        "the account's own IBAN, then each payer's"
    );
    assert!(
        texts(&payee_statement, "InstrId").is_empty(),
        "the payer's instruction id is not disclosed to the payee"
    );
    let paid = bank.statement(&[&payer, "--from", "2026-03-02", "--format", "camt.054"]);
    assert_eq!(texts(&paid, "InstrId"), ["I-INVOICE-4711", "I-INVOICE-4712"]);
    assert_eq!((texts(&paid, "PmtInfId"), texts(&paid, "Nm")), (vec!["B-1"; 2], vec!["Jörg Weiß"; 2]));
    // The status report refers to the same entries.
    let report = bank.result("INVOICES", "pain.002");
    let entries: Vec<&str> = texts(&payee_statement, "AcctSvcrRef");
    assert_eq!(texts(&report, "AcctSvcrRef"), entries);

    bank.batch(&["erase", "INVOICES", "--item", "INVOICE-4711"]);
    let payee_statement = bank.statement(&[&payee, "--from", "2026-03-02"]);
    assert_eq!(texts(&payee_statement, "EndToEndId"), ["INVOICE-4712"]);
    assert_eq!(bank.batch(&["erase", "INVOICES"]).0, 0);
    assert_no_plaintext(&bank);
    assert_eq!(bank.statement(&[&payee, "--from", "2026-03-02"]).matches("<Ntry>").count(), 2);
    assert_eq!(bank.result("INVOICES", "csv").matches(",ACSC,").count(), 2);
    assert_eq!(bank.batch(&["submit", text(&file)]).1[0]["taken"], 2, "a resubmission is recognised");
}

#[test]
fn statement_of_an_open_business_day_has_no_closing_balance() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let pay = |id: &str| {
        let row =
            format!("id,act,debit_account,credit_account,amount,currency\n{id},transfer,1000,1,5.00,CNY\n");
        let file = bank.file(id, &row);
        assert_eq!(bank.batch(&["submit", text(&file)]).0, 0);
    };
    pay("A");
    let interim = bank.statement(&["1", "--from", "2026-03-02", "--to", "2027-10-31"]);
    assert_eq!(texts(&interim, "Cd")[..2], ["OPBD", "ITBD"]);
    assert_eq!(
        texts(&interim, "ToDtTm"),
        ["2026-03-02T23:59:59"],
        "the statement must not extend into the future"
    );
    bank.day_end("2026-03-02");
    let id = |arguments: &[&str]| {
        let statement = bank.statement(&[&["1"], arguments].concat());
        [texts(&statement, "MsgId")[0].to_owned(), texts(&statement, "Id")[0].to_owned()]
    };
    let closed = bank.statement(&["1", "--from", "2026-03-02"]);
    assert_eq!(texts(&closed, "Cd")[..2], ["OPBD", "CLBD"]);
    let ids = [
        id(&["--from", "2026-03-02"]),
        id(&["--from", "2026-03-01", "--to", "2026-03-02"]),
        id(&["--from", "2026-03-02", "--format", "camt.054"]),
        [texts(&interim, "MsgId")[0].to_owned(), texts(&interim, "Id")[0].to_owned()],
    ];
    for (index, one) in ids.iter().enumerate() {
        assert!(one.iter().all(|id| (10..=35).contains(&id.len())), "{one:?}");
        for other in &ids[index + 1..] {
            assert!(one[0] != other[0] && one[1] != other[1], "{one:?} {other:?}");
        }
    }
    pay("B");
    assert_eq!(id(&["--from", "2026-03-02"])[1], ids[0][1], "a closed day's statement keeps its id");
    let output = run(&["batch", "statement", "1", "--from", "2027-01-01", "--data", text(&bank.data())], b"");
    assert!(stderr_text(&output).contains("has not come"), "{}", stderr_text(&output));
}

#[test]
fn status_report_shows_the_collected_amount() {
    let bank = Bank::open();
    let mut session = bank.session();
    super::assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7", "account_id": "9",
                "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    session.finish();
    // The account holds 510.00.
    let rules = bank.file("rules.toml", "[collect]\npartly = true\n");
    let file = bank.file(
        "collect.csv",
        "id,act,loan_id,debit_account,credit_account,amount,currency,remittance\n\
         C-1,repay,55,9,,600.00,CNY,Instalment of March\n\
         C-2,transfer,,1000,1,7.00,CNY,\n\
         C-3,transfer,,1000,1,2.345,CNY,\n",
    );
    bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "COLLECT"]);
    let report = bank.result("COLLECT", "pain.002");
    assert_eq!(texts(&report, "GrpSts"), ["PART"]);
    assert_eq!(texts(&report, "OrgnlCtrlSum"), ["609.345"; 2], "rejected items count too");
    assert_eq!(texts(&report, "DtldSts"), ["ACSC", "ACWC", "RJCT", "ACSC", "ACWC", "RJCT"]);
    assert_eq!(texts(&report, "DtldCtrlSum")[..3], ["7.00", "600.00", "2.345"]);
    assert_eq!(texts(&report, "AddtlInf")[0], "collected 510.00 of 600.00 CNY; insufficient funds");
    assert!(report.contains("<IntrBkSttlmAmt Ccy=\"CNY\">510.00</IntrBkSttlmAmt>"), "{report}");
}

#[test]
fn loan_entries_show_payer_texts() {
    let bank = Bank::open();
    let mut session = bank.session();
    super::assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7", "account_id": "9",
                "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    session.finish();
    let file = bank.file(
        "collect.csv",
        "id,act,loan_id,debit_account,credit_account,amount,currency,remittance\n\
         C-1,repay,55,9,,300.00,CNY,Instalment of March\n",
    );
    bank.batch(&["submit", text(&file), "--message-id", "COLLECT"]);
    // Each component of the repayment is an entry. The disbursement did not come from a file.
    let paid = bank.statement(&["9", "--from", "2026-03-02"]);
    let parts = texts(&paid, "Cd").iter().filter(|code| **code == "9103").count();
    assert_eq!(parts, 2, "{paid}");
    assert_eq!(texts(&paid, "Ustrd"), ["Instalment of March"; 2]);
    assert_eq!(texts(&paid, "EndToEndId"), ["C-1"; 2]);
    let output = stdout_text(&run(&["statement", "9", "--data", text(&bank.data())], b""));
    assert!(output.contains("loan 55 repaid, principal: Instalment of March"), "{output}");
}

#[test]
fn formula_in_an_id_is_escaped() {
    let bank = Bank::open();
    let file = bank.file(
        "ids.csv",
        "id,act,debit_account,credit_account,amount,currency\n=1+1,transfer,1000,1,1.00,CNY\n-12,transfer,1000,1,1.00,CNY\n",
    );
    bank.batch(&["submit", text(&file), "--message-id", "IDS"]);
    let result = bank.result("IDS", "csv");
    assert!(result.contains("\n1,,'=1+1,transfer") && result.contains("\n2,,-12,transfer"), "{result}");
}

#[test]
fn check_sums_each_currency_and_fails_on_rejected_dates() {
    let bank = Bank::open();
    let file = bank.file(
        "mixed.csv",
        "id,act,debit_account,credit_account,amount,currency,on\n\
         A,transfer,1,2,100.00,CNY,1999-01-01\nB,transfer,3,4,50.00,EUR,1999-01-01\n",
    );
    let output = run(&["batch", "check", text(&file)], b"");
    assert_eq!(
        (code(&output), stdout_text(&output).contains("100.00 CNY, 50.00 EUR")),
        (0, true),
        "{}",
        stdout_text(&output)
    );
    let rules = bank.file("rules.toml", "[dates]\npast = \"refuse\"\n");
    let output = run(&["batch", "check", text(&file), "--rules", text(&rules)], b"");
    assert_eq!(
        (code(&output), stdout_text(&output).contains("will be rejected")),
        (1, true),
        "{}",
        stdout_text(&output)
    );
}
