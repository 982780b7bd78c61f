//! Bank statement formats as found in practice: small samples of each variant, with the expected result.

use crate::bank::day;
use fen_accounting::bank_statement::{BankStatement, BankStatementError, UnbookedReason, last_balance, read};

/// Returns the booking date and the amount in minor units of each entry, per statement.
fn entries(file: &str) -> Vec<Vec<(String, i128)>> {
    let statements = read(file.as_bytes(), None).unwrap_or_else(|error| panic!("{error}\n{file}"));
    let entries_of = |statement: &BankStatement| {
        statement.entries.iter().map(|entry| (entry.booked_on.to_string(), entry.amount)).collect()
    };
    statements.iter().map(entries_of).collect()
}

/// Builds an MT940 message with `lines` between an opening balance of 100.00 and the closing balance.
fn message(lines: &str, closing: &str) -> String {
    format!(
        ":20:STARTUMS\n:25:00000000/0000000001\n:28C:1/1\n:60F:C260301EUR100,00\n{lines}\n:62F:{closing}\n"
    )
}

#[test]
fn mt940_entry_variants_are_parsed() {
    for (line, closing, booked_on, amount) in [
        // Booking date: blank, missing or invalid. Also a value date that exists only under a 30-day-month
        // interest convention.
        (":61:260302    DD12,50NMSCNONREF//", "C260302EUR87,50", "2026-03-02", -1_250),
        (":61:260302CN5,00NTRFNONREF", "C260302EUR105,00", "2026-03-02", 500),
        (":61:2603029999C5,00NTRFNONREF", "C260302EUR105,00", "2026-03-02", 500),
        (":61:2602300302DR6,00N024NONREF", "C260302EUR94,00", "2026-03-02", -600),
        (":61:2602300230DR6,00N024NONREF", "C260302EUR94,00", "2026-02-28", -600),
        (":61:260231D6,00N024NONREF", "C260302EUR94,00", "2026-02-28", -600),
        (":61:2601021231C1,00NTRFNONREF", "C260302EUR101,00", "2025-12-31", 100),
        // Amounts: no decimals, one decimal, many leading zeros, nothing after the amount.
        (":61:2603020302D9,N192NONREF", "C260302EUR91,00", "2026-03-02", -900),
        (":61:2603020302C0,5NTRFNONREF", "C260302EUR100,5", "2026-03-02", 50),
        (
            ":61:260302D000000000025,00N102EREF            \nNL00BANK0000000002",
            "C260302EUR000000000075,00",
            "2026-03-02",
            -2_500,
        ),
        (":61:2603020302C7,00", "C260302EUR107,00", "2026-03-02", 700),
        // Reversals of a credit and of a debit.
        (":61:2603020302RCR30,00NRTINONREF", "C260302EUR70,00", "2026-03-02", -3_000),
        (":61:2603020302RD30,00NRTINONREF", "C260302EUR130,00", "2026-03-02", 3_000),
        // A line that was wrapped at the maximum line length.
        (":61:2603020302CR\n30,00N062NONREF", "C260302EUR130,00", "2026-03-02", 3_000),
    ] {
        assert_eq!(entries(&message(line, closing)), [[(booked_on.to_owned(), amount)]], "{line}");
    }
    assert_eq!(entries(&message(":61:2603020302C0,00NMSCNOTICE", "C260302EUR100,00"))[0][0].1, 0);
}

#[test]
fn narrative_text_is_not_parsed_as_fields() {
    for text in [
        "paid at 12\n:26:37 o'clock",
        "2026-03-02T20\n:20:15 card 7",
        "2026-03-02T13\n:25:11",
        "- a dash at the beginning\n-and another",
        "{a brace\n\nan empty line",
    ] {
        let file = message(&format!(":61:2603020302D5,00NMSCNONREF\n:86:{text}"), "C260302EUR95,00");
        assert_eq!(entries(&file), [[("2026-03-02".to_owned(), -500)]], "{text}");
    }
    let several = message(":61:2603020302D5,00NMSCNONREF\n:86:RENT\n:86:OF MARCH", "C260302EUR95,00");
    assert_eq!(read(several.as_bytes(), None).unwrap()[0].entries[0].text, "RENT OF MARCH");
}

#[test]
fn headers_and_trailers_around_messages_are_skipped() {
    let one = message(":61:2603020302C5,00NTRFNONREF", "C260302EUR105,00");
    let other = one
        .replace("C260301EUR100,00", "C260302EUR105,00")
        .replace("C5,00", "C7,00")
        .replace("C260302EUR105,00\n\n", "");
    let other = other.replace(":62F:C260302EUR105,00", ":62F:C260302EUR112,00");
    let expected = [[("2026-03-02".to_owned(), 500)], [("2026-03-02".to_owned(), 700)]];
    for (before, between, after) in [
        ("BANKNL2A\n940\nBANKNL2A\n", "-\nBANKNL2A\n940\nBANKNL2A\n", "-\n"),
        (":940:\n", ":940:\n", ""),
        ("0000 01BANKNL2AXXXX00001\n0000 01BANKNL2AXXXX00001\n940 00\n", "-XXX\n", "-XXX"),
        (
            "{1:F01BANKNL21XXXX0000000000}{2:O940BANKNL21XXXXN}{3:}{4:\n",
            "-}{5:}\n{1:F01BANK}{2:O940BANK}{4:\n",
            "-}",
        ),
        ("\u{1}\n", "\u{3}\u{1}\n", "\u{3}\n\u{1a}"),
        ("\n\n", "\n", "\n\n"),
        ("\u{feff}", "-\r\n", "-"),
    ] {
        let file = format!("{before}{one}{between}{other}{after}");
        assert_eq!(entries(&file), expected, "{file}");
        assert_eq!(entries(&file.replace('\n', "\r\n")), expected, "{file}");
        assert_eq!(entries(&file.replace("\r\n", "\n").replace('\n', "\r")), expected, "{file}");
    }
}

#[test]
fn interim_and_expected_entries_are_excluded_with_reason() {
    let interim = ":20:INTERIM\n:25:1\n:28C:3/1\n:34F:EURD0,00\n:34F:EURC0,00\n:13D:2603021730+0000\n:61:2603020302D0,42NCHGNONREF\n:86:FEE\n:90D:1EUR0,42\n:90C:0EUR0,00\n";
    let error = read(interim.as_bytes(), None).unwrap_err().to_string();
    assert!(error.contains("interim report") && error.contains("MT940"), "{error}");
    let both = format!(
        "{interim}-\n{}",
        message(":61:2603020302EC9,00NTRFNONREF\n:61:2603020302C5,00NTRFNONREF", "C260302EUR105,00")
    );
    let statements = read(both.as_bytes(), None).unwrap();
    let excluded = |statement: &BankStatement| -> Vec<(UnbookedReason, i128)> {
        statement.unbooked_entries.iter().map(|(reason, entry)| (*reason, entry.amount)).collect()
    };
    assert_eq!(excluded(&statements[0]), [(UnbookedReason::Interim, -42)]);
    assert_eq!(
        (excluded(&statements[1]), statements[1].entries.len()),
        (vec![(UnbookedReason::Expected, 900)], 1)
    );
    // A statement with a creation time is still a statement, not an interim report.
    let with_creation_time = message(":61:2603020302C5,00NTRFNONREF", "C260302EUR105,00")
        .replace(":60F:", ":13D:2603021730+0000\n:60F:");
    assert_eq!(read(with_creation_time.as_bytes(), None).unwrap()[0].entries.len(), 1);
}

#[test]
fn last_balance_is_independent_of_page_order() {
    let page = |number: u8, opening: &str, entry: &str, closing: &str| {
        format!(":20:X\n:25:1\n:28C:7/{number}\n:60{opening}\n:61:260302{entry}NTRFNONREF\n:62{closing}\n-\n")
    };
    let first = page(1, "F:C260301EUR100,00", "D20,00", "M:C260302EUR80,00");
    let second = page(2, "M:C260302EUR80,00", "C20,00", "M:C260302EUR100,00");
    let third = page(3, "M:C260302EUR100,00", "C5,00", "F:C260302EUR105,00");
    for file in [[&first, &second, &third], [&third, &first, &second], [&second, &third, &first]] {
        let statements = read(file.map(String::as_str).concat().as_bytes(), None).unwrap();
        assert_eq!(last_balance(&statements), Some((day("2026-03-02"), 10_500)));
    }
}

#[test]
fn account_matches_regardless_of_formatting() {
    let statement_for = |name: &str| {
        let file =
            message(":61:2603020302C5,00NTRFNONREF", "C260302EUR105,00").replace("00000000/0000000001", name);
        read(file.as_bytes(), None).unwrap().remove(0)
    };
    assert!(statement_for("NL00BANK0000000001 EUR").belongs_to_account("nl00 bank 0000 0000 01"));
    assert!(
        statement_for("00000000/0000000001").belongs_to_account("0000000001")
            && statement_for("1291.99.348EUR").belongs_to_account("129199348")
    );
    assert!(
        !statement_for("00000000/0000000001").belongs_to_account("0000000002")
            && !statement_for("1").belongs_to_account("")
    );
}

fn camt(body: &str) -> String {
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:camt.053.001.08\"><BkToCstmrStmt><GrpHdr><MsgId>M</MsgId><CreDtTm>2026-03-03T06:00:00+01:00</CreDtTm></GrpHdr>{body}</BkToCstmrStmt></Document>"
    )
}

fn statement(body: &str) -> String {
    camt(&format!("<Stmt><Id>S</Id><Acct><Id><Othr><Id>1</Id></Othr></Id><Ccy>EUR</Ccy></Acct>{body}</Stmt>"))
}

fn closing(date: &str) -> String {
    format!(
        "<Bal><Tp><CdOrPrtry><Cd>CLBD</Cd></CdOrPrtry></Tp><Amt Ccy=\"EUR\">15.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Dt>{date}</Dt></Bal>"
    )
}

fn entry(status: &str, days: &str) -> String {
    format!("<Ntry><Amt Ccy=\"EUR\">5.00</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts>{status}</Sts>{days}</Ntry>")
}

#[test]
fn camt_entry_date_falls_back_to_statement_date() {
    let plain = closing("<Dt>2026-03-02</Dt>");
    for (days, booked_on) in [
        ("", "2026-03-02"),
        ("<ValDt><Dt>2026-03-01</Dt></ValDt>", "2026-03-01"),
        ("<BookgDt><Dt>2026-03-02+01:00</Dt></BookgDt>", "2026-03-02"),
        ("<BookgDt><DtTm>2026-03-02T09:15:00.123456</DtTm></BookgDt>", "2026-03-02"),
    ] {
        assert_eq!(
            entries(&statement(&(plain.clone() + &entry("BOOK", days)))),
            [[(booked_on.to_owned(), 500)]],
            "{days}"
        );
    }
    // 23:30 UTC is already the next day in the bank's time zone.
    let late = entry("BOOK", "<BookgDt><DtTm>2026-03-01T23:30:00Z</DtTm></BookgDt>");
    let local_closing = closing("<DtTm>2026-03-02T23:59:59+01:00</DtTm>");
    assert_eq!(entries(&statement(&(local_closing + &late)))[0][0].0, "2026-03-02");
    // Without a balance or an entry date, the statement's creation date is the only fallback.
    assert_eq!(entries(&statement(&entry("BOOK", "")))[0][0].0, "2026-03-03");
}

#[test]
fn camt_midnight_balance_belongs_to_previous_day() {
    let last_day =
        |body: &str| last_balance(&read(statement(body).as_bytes(), None).unwrap()).unwrap().0.to_string();
    let midnight = closing("<DtTm>2026-04-01T00:00:00+02:00</DtTm>");
    let entry_at = |date_time: &str| entry("BOOK", &format!("<BookgDt><DtTm>{date_time}</DtTm></BookgDt>"));
    assert_eq!(last_day(&(midnight.clone() + &entry_at("2026-03-31T10:00:00+02:00"))), "2026-03-31");
    assert_eq!(
        last_day(&(midnight.clone() + &entry("BOOK", "<BookgDt><Dt>2026-03-30</Dt></BookgDt>"))),
        "2026-03-31"
    );
    // A bank that writes dates as midnight timestamps does so for all dates.
    assert_eq!(last_day(&(midnight.clone() + &entry_at("2026-03-31T00:00:00+02:00"))), "2026-04-01");
    assert_eq!(last_day(&(midnight + &entry_at("2026-04-01T10:00:00+02:00"))), "2026-04-01");
}

#[test]
fn camt_multiple_documents_and_other_message_types_are_handled() {
    let one = statement(&(closing("<Dt>2026-03-02</Dt>") + &entry("BOOK", "")));
    let with_prefix =
        one.replace("<Document xmlns=", "<c:Document xmlns:c=").replace("</Document>", "</c:Document>");
    let envelope = format!("<Envelope><Body>{}</Body></Envelope>", one.split_once("?>").unwrap().1);
    for file in [format!("{one}\n{one}"), format!("{with_prefix}{one}"), format!("{envelope}{one}")] {
        assert_eq!(entries(&file).len(), 2, "{file}");
    }
    let pending = statement(
        &(closing("<Dt>2026-03-02</Dt>") + &entry("<Cd>PDNG</Cd>", "") + &entry("<Cd>BOOK</Cd>", "")),
    );
    let parsed = read(pending.as_bytes(), None).unwrap().remove(0);
    assert_eq!((parsed.entries.len(), parsed.unbooked_entries.len()), (1, 1));
    for (message, part) in [("BkToCstmrAcctRpt", "Rpt"), ("BkToCstmrDbtCdtNtfctn", "Ntfctn")] {
        let other = one
            .replace("BkToCstmrStmt", message)
            .replace("<Stmt>", &format!("<{part}>"))
            .replace("</Stmt>", &format!("</{part}>"));
        assert!(
            matches!(read(other.as_bytes(), None), Err(BankStatementError::OnlyInterimReports)),
            "{message}"
        );
    }
    // A character in another encoding is rejected, unless that encoding is stated or declared.
    let mut bytes =
        statement(&(closing("<Dt>2026-03-02</Dt>") + &entry("BOOK", "<AddtlNtryInf>Caf?</AddtlNtryInf>")))
            .into_bytes();
    let offset = bytes.windows(4).position(|window| window == b"Caf?").unwrap() + 3;
    bytes[offset] = 0xe9;
    assert!(read(&bytes, None).unwrap_err().to_string().starts_with("line 2: the text is not UTF-8"));
    let stated = read(&bytes, Some(fen_tabular::TextEncoding::WINDOWS_1252)).unwrap();
    assert!(stated[0].entries[0].text.ends_with("Caf\u{e9}"));
    let label = bytes.windows(5).position(|window| window == b"UTF-8").unwrap();
    bytes.splice(label..label + 5, *b"ISO-8859-1");
    assert_eq!(read(&bytes, None).unwrap(), stated);
}
