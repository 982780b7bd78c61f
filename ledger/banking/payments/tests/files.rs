//! Tests of all file formats: what is accepted, what is rejected and why, and that no input makes a parser
//! panic.

use fen_book::payment_files::BatchAcceptanceMode;
use fen_payments::check::{CheckedFile, validate_file};
use fen_payments::item::{FileElement, ItemOperation, PaymentItem};
use fen_payments::open::open;
use fen_payments::reason::{FileError, Reason};
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use proptest::prelude::*;

fn records(bytes: &[u8], rules: &PaymentFileRules) -> Result<Vec<FileElement>, FileError> {
    let mut source = open(bytes, rules)?;
    let mut records = Vec::new();
    while let Some(record) = source.next_element()? {
        records.push(record);
    }
    Ok(records)
}

fn items(text: &str, rules: &PaymentFileRules) -> Vec<PaymentItem> {
    let records = records(text.as_bytes(), rules).unwrap();
    records
        .into_iter()
        .filter_map(|record| if let FileElement::Item(item) = record { Some(item) } else { None })
        .collect()
}

fn validate(text: &str) -> Result<CheckedFile, FileError> {
    let rules = PaymentFileRules::default();
    let mut source = open(text.as_bytes(), &rules)?;
    validate_file(source.as_mut(), &mut |_| {})
}

fn rejection(text: &str) -> FileError {
    validate(text).unwrap_err()
}

/// Builds a loan disbursement item with the given id and amount.
fn transfer(id: &str, amount: &str) -> String {
    format!(
        "<CdtTrfTxInf><PmtId><InstrId>I-{id}</InstrId><EndToEndId>{id}</EndToEndId></PmtId>\
         <Amt><InstdAmt Ccy=\"CNY\">{amount}</InstdAmt></Amt>\
         <CdtrAcct><Id><Othr><Id>77</Id></Othr></Id></CdtrAcct>\
         <Purp><Cd>LOAN</Cd></Purp>\
         <RmtInf><Strd><CdtrRefInf><Ref>501</Ref></CdtrRefInf>\
         <AddtlRmtInf>periods=12 annual_rate=7.2</AddtlRmtInf></Strd></RmtInf></CdtTrfTxInf>"
    )
}

fn credit_transfers(count: &str, sum: &str, items: &[String]) -> String {
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pain.001.001.09\"><CstmrCdtTrfInitn>\
         <GrpHdr><MsgId>M-1</MsgId><CreDtTm>2026-03-02T10:00:00</CreDtTm>\
         <Authstn><Prtry>ALL-OR-NOTHING</Prtry></Authstn><NbOfTxs>{count}</NbOfTxs><CtrlSum>{sum}</CtrlSum>\
         <InitgPty><Nm>Bank &amp; Sons</Nm></InitgPty></GrpHdr>\
         <PmtInf><PmtInfId>B-1</PmtInfId><PmtMtd>TRF</PmtMtd>\
         <PmtTpInf><LclInstrm><Prtry>101</Prtry></LclInstrm></PmtTpInf>\
         <ReqdExctnDt><Dt>2026-03-03</Dt></ReqdExctnDt><Dbtr><Nm>Bank</Nm></Dbtr>\
         <DbtrAcct><Id><Othr><Id>0x10</Id></Othr></Id></DbtrAcct><DbtrAgt><FinInstnId/></DbtrAgt>\
         {}</PmtInf></CstmrCdtTrfInitn></Document>",
        items.concat()
    )
}

fn plain() -> String {
    credit_transfers("2", "30.50", &[transfer("a", "10.50"), transfer("b", "20")])
}

#[test]
fn credit_transfer_is_parsed_with_loan_details() {
    let summary = validate(&plain()).unwrap();
    assert_eq!((summary.item_count, summary.total_minor_units, summary.ledger), (2, 3_050, 156));
    assert_eq!(
        (summary.header.message_id.as_str(), summary.header.initiator.as_str()),
        ("M-1", "Bank & Sons")
    );
    assert_eq!(
        (summary.header.acceptance_mode, summary.first_execution_date),
        (BatchAcceptanceMode::Whole, Day::parse("2026-03-03"))
    );
    let item = &items(&plain(), &PaymentFileRules::default())[0];
    assert_eq!(
        (item.operation, item.debit_account_id, item.credit_account_id, item.loan_id),
        (ItemOperation::Disburse, 16, 77, 501)
    );
    assert_eq!((item.product_id, item.amount, item.error.as_ref()), (101, 1_050, None));
    assert_eq!(item.loan_terms.as_ref().unwrap().periods, Some(12));
    assert_eq!((item.end_to_end_id.as_str(), item.instruction_id.as_str()), ("a", "I-a"));
}

/// The 2009 message versions, which most banks still send.
#[test]
fn oldest_message_versions_parse_identically() {
    let first = plain()
        .replace("pain.001.001.09", "pain.001.001.03")
        .replace("<ReqdExctnDt><Dt>2026-03-03</Dt></ReqdExctnDt>", "<ReqdExctnDt>2026-03-03</ReqdExctnDt>");
    let rules = PaymentFileRules::default();
    assert_eq!(items(&first, &rules), items(&plain(), &rules));
    assert_eq!(validate(&first).unwrap().format.name(), "pain.001.001.03");
    let with_newer_element = first.replacen("</EndToEndId>", "</EndToEndId><UETR>x</UETR>", 1);
    assert!(
        rejection(&with_newer_element).message.contains("<UETR> must not stand here"),
        "{}",
        rejection(&with_newer_element)
    );

    let debit = "<?xml version=\"1.0\"?><Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:pain.008.001.02\">\
        <CstmrDrctDbtInitn><GrpHdr><MsgId>D-1</MsgId><CreDtTm>2026-03-02T10:00:00</CreDtTm><NbOfTxs>1</NbOfTxs>\
        <InitgPty><Id><OrgId><BICOrBEI>DEUTDEFF</BICOrBEI></OrgId></Id></InitgPty></GrpHdr>\
        <PmtInf><PmtInfId>B</PmtInfId><PmtMtd>DD</PmtMtd><PmtTpInf><SvcLvl><Cd>SEPA</Cd></SvcLvl></PmtTpInf>\
        <ReqdColltnDt>2026-03-03</ReqdColltnDt><Cdtr><Nm>Club</Nm></Cdtr>\
        <CdtrAcct><Id><Othr><Id>7</Id></Othr></Id></CdtrAcct><CdtrAgt><FinInstnId/></CdtrAgt>\
        <DrctDbtTxInf><PmtId><EndToEndId>FEE-1</EndToEndId></PmtId><InstdAmt Ccy=\"EUR\">12.50</InstdAmt>\
        <DbtrAgt><FinInstnId/></DbtrAgt><Dbtr><Nm>Member</Nm></Dbtr>\
        <DbtrAcct><Id><Othr><Id>8</Id></Othr></Id></DbtrAcct></DrctDbtTxInf></PmtInf></CstmrDrctDbtInitn></Document>";
    let item = &items(debit, &rules)[0];
    assert_eq!(
        (item.debit_account_id, item.credit_account_id, item.amount, item.execution_date),
        (8, 7, 1_250, Day::parse("2026-03-03"))
    );
    assert_eq!(validate(debit).unwrap().header.initiator, "DEUTDEFF");
}

#[test]
fn dates_accept_a_time_zone() {
    let day = |text: &str, rules: &str| {
        let file = plain().replace("<Dt>2026-03-03</Dt>", text);
        items(&file, &PaymentFileRules::parse(rules).unwrap())[0].execution_date.unwrap().to_string()
    };
    let shanghai = "[dates]\nzone = \"Asia/Shanghai\"\n";
    for text in ["<Dt>2026-03-03+01:00</Dt>", "<Dt>2026-03-03Z</Dt>", "<DtTm>2026-03-03T20:00:00</DtTm>"] {
        assert_eq!(day(text, shanghai), "2026-03-03", "{text}");
    }
    let instant = "<DtTm>2026-03-03T20:00:00+01:00</DtTm>";
    assert_eq!(day(instant, shanghai), "2026-03-04", "it is already the next day in the bank's time zone");
    assert_eq!(day(instant, ""), "2026-03-03", "the rules specify no time zone");
}

#[test]
fn all_formats_parse_identically() {
    let rules =
        PaymentFileRules::parse("[every]\nact = \"disburse\"\ncurrency = \"CNY\"\nproduct_id = \"101\"\n")
            .unwrap();
    let csv = "id,instruction_id,debit_account,credit_account,amount,loan_id,periods,annual_rate,on\n\
               a,I-a,16,77,10.50,501,12,7.2,2026-03-03\n";
    let ndjson = "{\"message_id\": \"M\"}\n{\"id\": \"a\", \"instruction_id\": \"I-a\", \"debit_account\": 16, \
                  \"credit_account\": \"77\", \"amount\": \"10.50\", \"loan_id\": \"501\", \"periods\": 12, \
                  \"annual_rate\": \"7.2\", \"on\": \"2026-03-03\"}\n";
    let from_xml = items(&plain(), &rules).remove(0);
    assert_eq!(items(csv, &rules), std::slice::from_ref(&from_xml));
    assert_eq!(items(ndjson, &rules), [from_xml]);
}

#[test]
fn count_and_control_sum_must_match() {
    let one = [transfer("a", "10.50")];
    assert_eq!(rejection(&credit_transfers("2", "10.50", &one)).reason, Reason::CountWrong);
    assert_eq!(rejection(&credit_transfers("1", "10.51", &one)).reason, Reason::ControlSumWrong);
    assert!(validate(&credit_transfers("1", "10.5", &one)).is_ok(), "10.5 is 10.50");
    assert_eq!(rejection("id,act,amount,currency\n").reason, Reason::FormatInvalid);
    assert_eq!(rejection("").reason, Reason::FormatInvalid);
}

/// An amount that requires currency exchange. The control sum includes it as written.
const EQUIVALENT_AMOUNT_XML: &str = "<EqvtAmt><Amt Ccy=\"KWD\">1.001</Amt><CcyOfTrf>CNY</CcyOfTrf></EqvtAmt>";

#[test]
fn item_error_rejects_only_that_item() {
    let both = credit_transfers("2", "22.001", &[transfer("a", "1.001"), transfer("b", "21")]);
    let unknown_currency = both.replacen("CNY", "CNX", 1);
    let equivalent = both.replacen("<InstdAmt Ccy=\"CNY\">1.001</InstdAmt>", EQUIVALENT_AMOUNT_XML, 1);
    let cases = [
        (both, Reason::AmountInvalid),
        (unknown_currency, Reason::CurrencyNotAllowed),
        (equivalent, Reason::CurrencyNotAllowed),
    ];
    for (file, reason) in cases {
        let summary = validate(&file).unwrap();
        assert_eq!((summary.invalid_item_count, summary.total_minor_units), (1, 2_100));
        assert_eq!((summary.error_samples[0].0, summary.error_samples[0].2.reason), (1, reason));
    }
    let duplicated = credit_transfers("2", "2", &[transfer("a", "1"), transfer("a", "1")]);
    assert_eq!(validate(&duplicated).unwrap().duplicate_hashes.len(), 1);
    let unnamed = credit_transfers("2", "2", &[transfer("NOTPROVIDED", "1"), transfer("NOTPROVIDED", "1")]);
    assert_eq!(validate(&unnamed.replacen("I-NOT", "J-NOT", 1)).unwrap().duplicate_hashes.len(), 0);
}

#[test]
fn id_length_is_measured_in_characters() {
    for (length, is_accepted) in [(35, true), (36, false)] {
        let id = "薪".repeat(length);
        let csv = format!("id,act,amount,currency\n{id},transfer,1.00,CNY\n");
        assert_eq!(items(&csv, &PaymentFileRules::default())[0].error.is_none(), is_accepted, "{length}");
    }
}

#[test]
fn schema_violations_are_rejected_with_location() {
    let cases = [
        ("<MsgId>M-1</MsgId>", "", "<CreDtTm> stands where <MsgId> must be"),
        ("<MsgId>M-1</MsgId>", "<MsgId></MsgId>", "<MsgId> has 0 characters, it must have 1 to 35"),
        ("<PmtMtd>TRF</PmtMtd>", "<PmtMtd>CARD</PmtMtd>", "must have 1 to 3"),
        ("<Dt>2026-03-03</Dt>", "<Dt>2026-02-30</Dt>", "is not a date"),
        ("<Purp><Cd>LOAN</Cd></Purp>", "<Purp><Cd>LOAN</Cd><Prtry>x</Prtry></Purp>", "another choice"),
        ("<Purp><Cd>LOAN</Cd></Purp>", "<Purp/>", "a required choice element is missing"),
        ("<DbtrAgt><FinInstnId/></DbtrAgt>", "", "where <DbtrAgt> must be"),
        ("</PmtInf>", "<Shoe/></PmtInf>", "<Shoe> must not stand here"),
        ("2026-03-02T10:00:00", "2026年12月18日 08:00:00", "is not a valid date and time"),
        ("2026-03-02T10:00:00", "2026-03-02T10:00:00.5+0800", "is not a valid date and time"),
        ("<NbOfTxs>2</NbOfTxs>", "<NbOfTxs>two</NbOfTxs>", "not a valid item count"),
        ("<InitgPty>", "words<InitgPty>", "text between elements"),
        ("pain.001.001.09", "pain.001.001.02", "unsupported message type 'pain.001.001.02'"),
        ("pain.001.001.09", "pain.001.001.03", "<Dt> must not stand here"),
        ("<Dt>2026-03-03</Dt>", "<Dt>2026-03-03+1</Dt>", "is not a date"),
        ("</Document>", "", "the file is truncated"),
        ("</Document>", "</Document><Document/>", "more than one root element"),
        ("encoding=\"UTF-8\"", "encoding=\"KLINGON\"", "unknown encoding 'KLINGON'"),
        ("<MsgId>M-1", "<MsgId>&owner;", "unknown entity"),
        ("<Document", "<!DOCTYPE d [<!ENTITY a \"b\">]><Document", "DOCTYPE"),
        ("<GrpHdr>", "<?php run() ?><GrpHdr>", "processing instruction"),
    ];
    for (from, to, expected) in cases {
        let error = rejection(&plain().replacen(from, to, 1));
        assert!(error.to_string().contains(expected), "{to}: {error}");
    }
}

#[test]
fn hostile_input_is_rejected_within_limits() {
    let bomb =
        "<!DOCTYPE lolz [<!ENTITY a \"aaaaaaaaaa\"><!ENTITY b \"&a;&a;&a;&a;\">]>".to_owned() + &plain();
    assert!(
        rejection(&bomb.replacen("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n", "", 1))
            .message
            .contains("DOCTYPE")
    );
    let deep = format!("<SplmtryData>{}", "<a>".repeat(100_000));
    let error = rejection(&plain().replacen("</PmtInf>", &format!("</PmtInf>{deep}"), 1));
    assert!(error.message.contains("deeper"), "{error}");
    for long in [
        format!("<GrpHdr a=\"{}\">", "x".repeat(10 << 20)),
        format!("<{}>", "g".repeat(10 << 20)),
        format!("<!-- {} --><GrpHdr>", "x".repeat(10 << 20)),
        format!(
            "<GrpHdr {}>",
            (0..40).map(|number| format!("a{number}=\"\" ")).fold(String::new(), |all, one| all + &one)
        ),
    ] {
        let error = rejection(&plain().replacen("<GrpHdr>", &long, 1));
        assert_eq!(error.reason, Reason::FormatInvalid);
    }
    let text = plain().replacen("M-1", &"x".repeat(10 << 20), 1);
    assert_eq!(rejection(&text).reason, Reason::FormatInvalid);
    let utf16: Vec<u8> =
        std::iter::once(0xfeff).chain(plain().encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let rules = PaymentFileRules::default();
    assert_eq!(records(&utf16, &rules).unwrap(), records(plain().as_bytes(), &rules).unwrap());
    let latin = plain().replace("Bank &amp; Sons", "B\u{1}nk");
    assert_eq!(rejection(&latin).reason, Reason::FormatInvalid);
    let mut broken = plain().into_bytes();
    let offset = broken.windows(4).position(|window| window == b"Sons").unwrap();
    broken[offset] = 0xfc;
    assert!(records(&broken, &rules).unwrap_err().help.unwrap().contains("in the XML declaration"));
    assert!(records(&broken, &rules).is_err());
    let row = format!("id,act,amount,currency\n\"{}", "x".repeat(10 << 20));
    assert_eq!(rejection(&row).reason, Reason::FormatInvalid);
    let line = format!("{{\"id\": \"{}\"}}", "x".repeat(10 << 20));
    assert!(rejection(&line).message.contains("longer"));
}

#[test]
fn unknown_column_rejects_the_file() {
    let error = rejection("id,act,amount,currency,colour\n");
    assert!(error.message.contains("colour") && error.help.unwrap().contains("ignore = [\"colour\"]"));
    assert!(rejection("id,amount,currency\n").message.contains("no column for 'act'"));
    assert!(rejection("id,act,amount,currency,id\n").message.contains("twice"));
    let uneven = rejection("id,act,amount,currency\na,transfer,1.00,CNY\nb,transfer\n");
    assert_eq!(uneven.location, "line 3");
    let long = "x".repeat(200 << 10);
    let long = rejection(&format!("id,act,amount,currency\na,transfer,1.00,CNY\n{long},transfer,1.00,CNY\n"));
    assert_eq!(long.location, "line 3");
}

#[test]
fn invalid_json_line_is_rejected_with_location() {
    let item = r#"{"id": "a", "act": "transfer", "amount": "1.50", "currency": "CNY"}"#;
    let duplicated =
        rejection(&format!("{item}\n{}\n", item.replace("\"id\"", "\"amount\": \"9.50\", \"id\"")));
    assert_eq!(
        (duplicated.location.as_str(), duplicated.message.as_str()),
        ("line 2", "duplicate field 'amount'")
    );
    let broken = rejection(&format!("{item}\n\n{{\"id\": \"b\", 7}}\n"));
    assert_eq!(
        (broken.location.as_str(), broken.message.as_str()),
        ("line 3, column 13", "key must be a string")
    );
    let truncated = rejection(&format!("{item}\n{{\"id\"\n"));
    assert_eq!(truncated.location, "line 2, column 5");
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let _result = records(&bytes, &PaymentFileRules::default());
    }

    #[test]
    fn mutated_messages_never_panic(
        offset in 0_usize..1_500, replacement in proptest::collection::vec(any::<u8>(), 0..12), removed_bytes in 0_usize..40
    ) {
        let mut bytes = plain().into_bytes();
        let offset = offset.min(bytes.len());
        let end = (offset + removed_bytes).min(bytes.len());
        bytes.splice(offset..end, replacement);
        let rules = PaymentFileRules::default();
        if let Ok(mut source) = open(bytes.as_slice(), &rules) {
            let _result = validate_file(source.as_mut(), &mut |_| {});
        }
    }

    #[test]
    fn arbitrary_lines_never_panic(line in "\\{.{0,80}\\}", row in ".{0,80}") {
        let rules = PaymentFileRules::default();
        let _result = records(line.as_bytes(), &rules);
        let _result = records(format!("id,act,amount,currency\n{row}\n").as_bytes(), &rules);
    }
}
