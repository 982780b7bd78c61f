//! Reconciles a correspondent bank's statement, in either format, against our nostro account.

use crate::bank::{CASH, books, close_days, day, open, pay};
use fen_accounting::bank_statement::{StatementGap, find_statement_gaps, read};
use fen_accounting::reconcile::reconcile;
use fen_book::AccountId;

const NOSTRO: u32 = 1_101;

const MT940: &str = "{1:F01BANKBEBBAXXX0000000000}{2:I940BANKDEFFXXXXN}{4:
:20:STMT-12
:25:BE68539007547034
:28C:12/1
:60F:C261201CNY1000,00
:61:2612021202C250,00NTRF501//OTHER-1
:86:Transfer from a customer
of theirs
:61:261203D40,00NCHGNONREF
:61:2612041204D100,50NTRFNONREF
:62F:C261204CNY1109,5
-}
";

/// Returns the same statement in camt.053 XML.
fn camt() -> String {
    let balance = |code: &str, day: &str, amount: &str| {
        format!(
            "<Bal><Tp><CdOrPrtry><Cd>{code}</Cd></CdOrPrtry></Tp><Amt Ccy=\"CNY\">{amount}</Amt><CdtDbtInd>CRDT</CdtDbtInd><Dt><Dt>{day}</Dt></Dt></Bal>"
        )
    };
    let entry = |side: &str, day: &str, amount: &str, reference: &str, status: &str| {
        format!(
            "<Ntry><Amt Ccy=\"CNY\">{amount}</Amt><CdtDbtInd>{side}</CdtDbtInd><Sts><Cd>{status}</Cd></Sts><BookgDt><Dt>{day}</Dt></BookgDt><NtryDtls><TxDtls><Refs><EndToEndId>{reference}</EndToEndId></Refs></TxDtls></NtryDtls></Ntry>"
        )
    };
    [
        "<?xml version=\"1.0\"?>\n<Document xmlns=\"urn:iso:std:iso:20022:tech:xsd:camt.053.001.02\"><BkToCstmrStmt><Stmt><Acct><Id><IBAN>BE68539007547034</IBAN></Id></Acct>".to_owned(),
        balance("OPBD", "2026-12-01", "1000.00"),
        balance("CLBD", "2026-12-04", "1109.50"),
        entry("CRDT", "2026-12-02", "250.00", "501", "BOOK"),
        entry("DBIT", "2026-12-03", "40.00", "NOTPROVIDED", "BOOK"),
        entry("DBIT", "2026-12-04", "100.50", "NOTPROVIDED", "BOOK"),
        entry("DBIT", "2026-12-04", "9.00", "NOTPROVIDED", "PDNG"),
        "</Stmt></BkToCstmrStmt></Document>".to_owned(),
    ]
    .concat()
}

#[test]
fn mt940_and_camt_parse_identically() {
    let [swift, xml] = [MT940, &camt()].map(|text| read(text.as_bytes(), None).unwrap().remove(0));
    assert_eq!((swift.account.as_str(), swift.currency), ("BE68539007547034", xml.currency));
    assert_eq!((swift.opening_balance, swift.closing_balance), (xml.opening_balance, xml.closing_balance));
    let entries = |statement: &fen_accounting::bank_statement::BankStatement| {
        statement.entries.iter().map(|entry| (entry.booked_on, entry.amount)).collect::<Vec<_>>()
    };
    assert_eq!(entries(&swift), entries(&xml));
    assert_eq!(swift.entries[0].references, ["501", "OTHER-1"]);
    assert_eq!(swift.entries[0].text, "Transfer from a customerof theirs");
}

#[test]
fn incomplete_statement_is_rejected() {
    let truncated = MT940.replace(":61:261203D40,00NCHGNONREF\n", "");
    let truncated = read(truncated.as_bytes(), None).unwrap_err().to_string();
    assert!(
        truncated.contains("do not add up to the difference between its opening and closing balances"),
        "{truncated}"
    );
    for (text, expected) in [
        ("date;amount\n", "not an account statement"),
        (":20:X\n:60F:1000,00\n", "line 2: '1000,00' is not a valid balance"),
        (":20:X\n:60F:C261201CNY0,\n:61:nothing\n", "line 3: 'nothing' is not a valid entry"),
        ("<Document><Stmt><Ntry></Ntry></Stmt></Document>", "entry has no amount"),
        ("<Document></Document>", "the file contains no statement"),
    ] {
        let error = read(text.as_bytes(), None).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn unmatched_entries_explain_balance_difference() {
    let ledger = books();
    open(&ledger, NOSTRO, 156, 1101);
    pay(&ledger, 500, (NOSTRO, CASH), 100_000, 156);
    close_days(&ledger, "2026-12-01");
    // Their entry of the 2nd has our reference. We have not booked their fee of 40.00, and they have not
    // booked our 30.00.
    pay(&ledger, 501, (NOSTRO, CASH), 25_000, 156);
    pay(&ledger, 502, (CASH, NOSTRO), 10_050, 156);
    pay(&ledger, 503, (CASH, NOSTRO), 3_000, 156);
    close_days(&ledger, "2026-12-04");
    let statements = read(MT940.as_bytes(), None).unwrap();
    let result = reconcile(&ledger, AccountId::new(NOSTRO.into()), &statements, 5).unwrap();
    assert_eq!((result.matched_count, result.period), (2, (day("2026-12-02"), day("2026-12-04"))));
    assert_eq!(result.only_in_statements.iter().map(|entry| entry.amount).collect::<Vec<_>>(), [-4_000]);
    assert_eq!(result.only_in_ledger.iter().map(|entry| entry.transfer.id.get()).collect::<Vec<_>>(), [503]);
    assert_eq!(
        (result.our_balance, result.their_balance, result.carried_forward()),
        (111_950, Some(110_950), Some(0))
    );
    assert!(!result.is_reconciled());
    // An entry that we book on the next day is no longer unmatched, although our balance on the statement's
    // last day excludes it.
    pay(&ledger, 504, (CASH, NOSTRO), 4_000, 156);
    let result = reconcile(&ledger, AccountId::new(NOSTRO.into()), &statements, 5).unwrap();
    assert_eq!(
        (result.only_in_statements.len(), result.amount_booked_after_period, result.carried_forward()),
        (0, -4_000, Some(0))
    );
}

#[test]
fn batch_booked_payments_match_individually() {
    let ledger = books();
    open(&ledger, NOSTRO, 156, 1101);
    close_days(&ledger, "2026-12-03");
    pay(&ledger, 601, (NOSTRO, CASH), 20_000, 156);
    pay(&ledger, 602, (CASH, NOSTRO), 9_990, 156);
    pay(&ledger, 603, (CASH, NOSTRO), 10_010, 156);
    close_days(&ledger, "2026-12-04");
    let payment = |amount: &str| {
        format!(
            "<TxDtls><Refs><EndToEndId>NOTPROVIDED</EndToEndId></Refs><Amt Ccy=\"CNY\">{amount}</Amt></TxDtls>"
        )
    };
    let entry = |side: &str, details: &str| {
        format!(
            "<Ntry><Amt Ccy=\"CNY\">200.00</Amt><CdtDbtInd>{side}</CdtDbtInd><BookgDt><Dt>2026-12-04</Dt></BookgDt><NtryDtls>{details}</NtryDtls></Ntry>"
        )
    };
    let statement = |details: &str| {
        let entries = entry("CRDT", &payment("200.00")) + &entry("DBIT", details);
        read(format!("<Document><Stmt>{entries}</Stmt></Document>").as_bytes(), None).unwrap()
    };
    let reconcile_with =
        |details: &str| reconcile(&ledger, AccountId::new(NOSTRO.into()), &statement(details), 5).unwrap();
    let all_matched = reconcile_with(&(payment("99.90") + &payment("100.10")));
    assert_eq!(
        (all_matched.matched_count, all_matched.only_in_statements.len(), all_matched.only_in_ledger.len()),
        (3, 0, 0)
    );
    // One of the payments is not in our ledger: only that one is unmatched.
    let partly_matched = reconcile_with(&(payment("99.90") + &payment("60.10") + &payment("40.00")));
    assert_eq!(
        partly_matched.only_in_statements.iter().map(|entry| entry.amount).collect::<Vec<_>>(),
        [-6_010, -4_000]
    );
    assert_eq!(
        partly_matched.only_in_ledger.iter().map(|entry| entry.transfer.id.get()).collect::<Vec<_>>(),
        [603]
    );
    // Transaction details that do not add up to the entry are ignored.
    assert_eq!(reconcile_with(&(payment("99.90") + &payment("100.00"))).only_in_ledger.len(), 2);
}

#[test]
fn german_structured_details_are_converted_to_text() {
    let entry = |details: &str| {
        let text = format!(
            ":20:X\r\n:60F:C261201CNY0,\r\n:61:2612011201CY5,NTRFNONREF\r\n:86:{details}\r\n:62F:C261201CNY5,\r\n-}}"
        );
        read(format!("\u{feff}{text}").as_bytes(), None).unwrap().remove(0).entries.remove(0)
    };
    let structured = entry("166?00CREDIT?20EREF+47\r\n?2111SVWZ+Invoice 4?22711?30BANKDEFF?32A CUSTOMER");
    assert_eq!(structured.references, ["4711"]);
    assert_eq!(structured.text, "CREDIT EREF+4711SVWZ+Invoice 4711 A CUSTOMER");
    assert_eq!(entry("166?20EREF+NOTPROVIDED?21SVWZ+4+4").references, Vec::<String>::new());
    assert_eq!(entry("/TRTP/SEPA/EREF/4712/REMI/Invoice").references, ["4712"]);
}

/// Builds a statement for a day in December 2026, with one entry of 5.00.
fn statement_for_day(day: u8, opening: &str, closing: &str) -> String {
    format!(
        ":20:S\n:25:BE68539007547034\n:60F:C2612{day:02}CNY{opening}\n:61:2612{day:02}C5,00NTRFNONREF\n:62F:C2612{day:02}CNY{closing}\n-\n"
    )
}

#[test]
fn gaps_and_truncation_are_detected() {
    let (first, second, fourth) = (
        statement_for_day(1, "1000,00", "1005,00"),
        statement_for_day(2, "1005,00", "1010,00"),
        statement_for_day(4, "1110,00", "1115,00"),
    );
    let missing = |text: &str| find_statement_gaps(&read(text.as_bytes(), None).unwrap());
    assert_eq!(missing(&format!("{second}{first}")), []);
    let gap = StatementGap::BetweenStatements((day("2026-12-02"), 101_000), (day("2026-12-04"), 111_000));
    assert_eq!(missing(&format!("{fourth}{first}{second}")), [gap]);
    let truncated = first.split_once(":62F:").unwrap().0;
    assert_eq!(missing(truncated), [StatementGap::Truncated((day("2026-12-01"), 100_000))]);
    assert_eq!(missing(&camt()), []);
}

#[test]
fn missing_continuation_page_is_reported() {
    let missing = |text: &str| find_statement_gaps(&read(text.as_bytes(), None).unwrap());
    let next_page = [StatementGap::MissingNextPage(Some(day("2026-12-01")))];
    let first = statement_for_day(1, "1000,00", "1005,00").replace(":62F:", ":62M:");
    let second = statement_for_day(1, "1005,00", "1010,00").replace(":60F:", ":60M:");
    assert_eq!(missing(&first), next_page);
    assert_eq!(missing(&format!("{second}{first}")), []);
    assert_eq!(missing(&format!("{first}{}", second.replace(":62F:", ":62M:"))), next_page);
    for (header, statement) in [("MsgPgntn", "Other"), ("Other", "StmtPgntn")] {
        let page = |number: u8, is_last: bool| {
            let pagination = format!("<PgNb>{number}</PgNb><LastPgInd>{is_last}</LastPgInd>");
            let element = |name: &str| {
                if name == "Other" { String::new() } else { format!("<{name}>{pagination}</{name}>") }
            };
            format!(
                "<Document><BkToCstmrStmt><GrpHdr>{}</GrpHdr><Stmt>{}<Ntry><Amt Ccy=\"CNY\">5.00</Amt>\
                 <BookgDt><Dt>2026-12-01</Dt></BookgDt></Ntry></Stmt></BkToCstmrStmt></Document>",
                element(header),
                element(statement)
            )
        };
        assert_eq!(missing(&page(1, false)), next_page);
        assert_eq!(missing(&(page(1, false) + &page(3, true))), next_page);
        assert_eq!(missing(&(page(2, true) + &page(1, false))), []);
    }
}
