//! Tests the days on which instant and ordinary transfers are executed, and the version of the status report.

use fen_book::payment_files::BatchOperation;
use fen_book::{AccountId, Timestamp};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_payments::file_store::{FileStore, Submission};
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _};
use fen_payments::reason::FileError;
use fen_payments::report::status_report;
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;

const INSTANT_PAYMENT_TYPE_XML: &str = "<PmtTpInf><LclInstrm><Cd>INST</Cd></LclInstrm></PmtTpInf>";
const ORDINARY_PAYMENT_TYPE_XML: &str = "<PmtTpInf><LclInstrm><Cd>TRF</Cd></LclInstrm></PmtTpInf>";
const ALL_OR_NOTHING: &str = "<Authstn><Prtry>ALL-OR-NOTHING</Prtry></Authstn>";

/// Friday 11 December 2026 and the three days after it.
const DAYS: [&str; 4] = ["2026-12-11", "2026-12-12", "2026-12-13", "2026-12-14"];

/// Builds a file that pays 0.01 and 0.10 on a date. The arguments are inserted into the group header, the block
/// and the two items.
fn file(on: &str, [header, block, first, second]: [&str; 4]) -> String {
    let item = |amount: &str, kind: &str| {
        format!(
            "<CdtTrfTxInf><PmtId><EndToEndId>{amount}</EndToEndId></PmtId>{kind}<Amt><InstdAmt Ccy='EUR'>{amount}\
             </InstdAmt></Amt><CdtrAcct><Id><Othr><Id>2</Id></Othr></Id></CdtrAcct></CdtTrfTxInf>"
        )
    };
    format!(
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:pain.001.001.09'><CstmrCdtTrfInitn><GrpHdr><MsgId>M</MsgId>\
         <CreDtTm>2026-12-11T09:00:00</CreDtTm>{header}<NbOfTxs>2</NbOfTxs><InitgPty/></GrpHdr><PmtInf>\
         <PmtInfId>B</PmtInfId><PmtMtd>TRF</PmtMtd>{block}<ReqdExctnDt><Dt>{on}</Dt></ReqdExctnDt><Dbtr/><DbtrAcct>\
         <Id><Othr><Id>1</Id></Othr></Id></DbtrAcct><DbtrAgt/>{}{}</PmtInf></CstmrCdtTrfInitn></Document>",
        item("0.01", first),
        item("0.10", second)
    )
}

/// Submits a file on Friday at an hour, and returns the total paid by the end of each of [`DAYS`].
fn paid_by_day(text: &str, hour: u16, past: &str) -> [u128; 4] {
    let ledger = Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000));
    let connection: &dyn Connection = &ledger;
    let accounts = r#"{"op":"create_accounts","events":[{"id":"1","ledger":978,"code":1},{"id":"2","ledger":978,"code":1}]}"#;
    connection.execute_line(accounts).unwrap();
    let (books, directory) = (ConnectedLedger(connection), tempfile::tempdir().unwrap());
    let rules_text =
        format!("[dates]\npast = '{past}'\ncut_off = '16:00'\nweekend = ['saturday', 'sunday']\n");
    let (rules, path) = (PaymentFileRules::parse(&rules_text).unwrap(), directory.path().join("file.xml"));
    std::fs::write(&path, text).unwrap();
    let today = Day::parse(DAYS[0]).unwrap();
    let local_time = (today, hour * 60);
    let submission = Submission {
        submitted_by: "anna",
        default_message_id: None,
        today,
        local_time,
        linked_transfers_max: 100,
        skips_duplicates: false,
    };
    let store = FileStore::new(directory.path().join("files"));
    let inspection = store.validate_and_store(&books, &path, &rules, &submission, &mut |_| {}).unwrap();
    books.registry(&BatchOperation::Enter(Box::new(inspection.registry_record))).unwrap();
    DAYS.map(|day| {
        let entry = books.batches(None).unwrap().remove(0);
        store
            .open_entry(&entry)
            .unwrap()
            .execute(&books, &entry, Day::parse(day).unwrap(), &mut |_| {})
            .unwrap();
        connection.account(AccountId::new(2)).unwrap().unwrap().credits_posted.get()
    })
}

#[test]
fn instant_transfers_ignore_the_weekend_and_the_cut_off() {
    let [friday, saturday, ..] = DAYS;
    for (on, hour, parts, expected) in [
        (saturday, 9, ["", "", "", ""], [0, 0, 0, 11]),
        (saturday, 9, ["", INSTANT_PAYMENT_TYPE_XML, "", ""], [0, 11, 11, 11]),
        (saturday, 9, ["", INSTANT_PAYMENT_TYPE_XML, "", ORDINARY_PAYMENT_TYPE_XML], [0, 1, 1, 11]),
        (friday, 9, ["", "", INSTANT_PAYMENT_TYPE_XML, ""], [11, 11, 11, 11]),
        (friday, 17, ["", "", "", ""], [0, 0, 0, 11]),
        (friday, 17, ["", "", "", INSTANT_PAYMENT_TYPE_XML], [10, 10, 10, 11]),
        (friday, 17, [ALL_OR_NOTHING, INSTANT_PAYMENT_TYPE_XML, "", ""], [11, 11, 11, 11]),
        (friday, 17, [ALL_OR_NOTHING, "", INSTANT_PAYMENT_TYPE_XML, ""], [0, 0, 0, 11]),
    ] {
        for past in ["today", "refuse"] {
            assert_eq!(paid_by_day(&file(on, parts), hour, past), expected, "{on} {hour} {parts:?} {past}");
        }
    }
    let yesterday = file("2026-12-10", ["", "", INSTANT_PAYMENT_TYPE_XML, ""]);
    assert_eq!(paid_by_day(&yesterday, 17, "today"), [1, 1, 1, 11]);
    assert_eq!(paid_by_day(&yesterday, 17, "refuse"), [0; 4]);
}

#[test]
fn status_report_version_follows_the_file_unless_configured() {
    for (format, rules, expected) in [
        ("pain.001.001.03", "", "03"),
        ("pain.001.001.09", "", "10"),
        ("pain.001.001.11", "", "12"),
        ("pain.008.001.02", "", "03"),
        ("pain.008.001.08", "", "10"),
        ("csv", "", "12"),
        ("pain.001.001.03", "report.version = 12", "12"),
        ("csv", "report.version = 3", "03"),
    ] {
        let (head, rules) =
            (fen_payments::item::FileHeader::default(), PaymentFileRules::parse(rules).unwrap());
        let error = FileError::with_reason(fen_payments::reason::Reason::CountWrong, "", "a count is wrong");
        let mut out = Vec::new();
        status_report::write_rejection(&mut out, &head, format, &rules, &error, "2026-12-11T09:00:00Z")
            .unwrap();
        assert!(
            String::from_utf8(out).unwrap().contains(&format!("xsd:pain.002.001.{expected}\"")),
            "{format}"
        );
    }
    assert!(PaymentFileRules::parse("report.version = 4").is_err());
}
