//! Files and rules that were re-saved by users, Windows or spreadsheets. Each variant must yield the same
//! payments as the original or a clear error. It must never yield a payment with a different amount or
//! account.

use fen_payments::item::{FileElement, PaymentItem};
use fen_payments::open::open;
use fen_payments::reason::FileError;
use fen_payments::rules::PaymentFileRules;

const CSV: &str = "id,act,debit_account,credit_account,amount,currency,on,remittance\n\
                   P-1,transfer,1,1001,1234.50,CNY,2026-12-21,Rent for Müller\n\
                   P-2,transfer,1,1002,2000.00,CNY,2026-12-22,\"Invoice 7, part\"\n";

const NDJSON: &str = r#"{"message_id": "N-1", "items": 2, "sum": "3234.50"}
{"id": "P-1", "act": "transfer", "debit_account": 1, "credit_account": 1001, "amount": "1234.50", "currency": "CNY", "on": "2026-12-21", "remittance": "Rent for Müller"}
{"id": "P-2", "act": "transfer", "debit_account": 1, "credit_account": "1002", "amount": "2000.00", "currency": "CNY", "on": "2026-12-22", "remittance": "Invoice 7, part"}
"#;

fn items(bytes: &[u8], rules: &str) -> Result<Vec<PaymentItem>, FileError> {
    let rules = PaymentFileRules::parse(rules).unwrap();
    let mut source = open(bytes, &rules)?;
    let mut items = Vec::new();
    while let Some(record) = source.next_element()? {
        if let FileElement::Item(item) = record {
            items.push(item);
        }
    }
    Ok(items)
}

fn utf_16(text: &str) -> Vec<u8> {
    std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

/// Encodes text as Windows-1252. Sufficient only for the characters in these tests.
fn windows_1252(text: &str) -> Vec<u8> {
    text.chars().map(|character| u8::try_from(character).unwrap()).collect()
}

/// Returns the CSV with semicolon delimiters, decimal commas and points as thousands separators.
fn european_csv() -> String {
    CSV.replace(',', ";")
        .replace("\"Invoice 7; part\"", "Invoice 7, part")
        .replace("1234.50", "1.234,50")
        .replace("2000.00", "2.000")
}

#[test]
fn resaved_csv_parses_identically() {
    let clean = items(CSV.as_bytes(), "").unwrap();
    assert_eq!(clean.iter().map(|item| item.amount).collect::<Vec<_>>(), [123_450, 200_000]);
    let upper: String = CSV.lines().take(1).map(str::to_uppercase).collect();
    let rows: String = CSV.split_inclusive('\n').skip(1).collect();
    let variants: [(&str, Vec<u8>, &str); 18] = [
        ("mark", [b"\xef\xbb\xbf", CSV.as_bytes()].concat(), ""),
        ("utf-16", utf_16(CSV), ""),
        (
            "utf-16 with tabs",
            utf_16(&CSV.replace(',', "\t").replace("\"Invoice 7\t part\"", "\"Invoice 7, part\"")),
            "",
        ),
        ("windows-1252", windows_1252(CSV), "[csv]\nencoding = \"windows-1252\""),
        ("CRLF line endings", CSV.replace('\n', "\r\n").into_bytes(), ""),
        ("CR line endings", CSV.replace('\n', "\r").into_bytes(), ""),
        ("upper-case header", format!("{upper}\n{rows}").into_bytes(), ""),
        ("header with spaces", CSV.replacen("debit_account", " Debit  Account ", 1).into_bytes(), ""),
        ("title", format!("Payments of December,,,,,,,\n,,,,,,,\n{CSV}").into_bytes(), ""),
        ("sep=", format!("sep=;\r\n{}", european_csv()).into_bytes(), ""),
        ("semicolons and decimal commas", european_csv().into_bytes(), ""),
        ("empty rows", CSV.replace("P-2", ",,,,,,,\n\n   \nP-2").into_bytes(), ""),
        ("total", format!("{CSV}Total,,,,3234.50,,,\n").into_bytes(), ""),
        ("unlabelled total", format!("{CSV},,,,\"3,234.50\",,,\n").into_bytes(), ""),
        ("unnamed row numbers", CSV.replace("id,", ",id,").replace("P-", "7,P-").into_bytes(), ""),
        (
            "days",
            CSV.replace("2026-12-21", "21.12.2026").replace("2026-12-22", "12/22/2026").into_bytes(),
            "",
        ),
        (
            "integers with decimal places",
            CSV.replace(",1001,", ",1001.0,")
                .replace(",1002,", ",\"1,002\",")
                .replace("2000.00", "2000.0")
                .into_bytes(),
            "",
        ),
        (
            "currency symbols",
            CSV.replace("1234.50", "¥1234.50").replace("transfer", "Transfer").into_bytes(),
            "",
        ),
    ];
    for (name, bytes, rules) in variants {
        assert_eq!(items(&bytes, rules).as_ref(), Ok(&clean), "{name}");
    }
}

#[test]
fn ambiguous_values_are_rejected_with_a_reason() {
    let errors = |text: &str| -> Vec<String> {
        let items = items(text.as_bytes(), "").unwrap();
        items.into_iter().filter_map(|item| item.error).map(|error| error.message.into()).collect()
    };
    let ambiguous = "id,act,debit_account,credit_account,amount,currency\nP-1,transfer,1,2,2.000,EUR\n";
    assert!(
        errors(ambiguous)[0].contains("may stand before thousands or before decimals"),
        "{:?}",
        errors(ambiguous)
    );
    let shortened = CSV.replace(",1001,", ",1.001E+15,");
    assert!(errors(&shortened)[0].contains("was truncated by a spreadsheet"), "{:?}", errors(&shortened));
    let day = CSV.replace("2026-12-21", "02/03/2026");
    let error = items(day.as_bytes(), "").unwrap_err();
    assert!(
        error.message.contains("'02/03/2026' may begin with the day")
            && error.help.unwrap().contains("dates =")
    );
    // A spreadsheet's total row also sums the account numbers.
    let total = format!("{CSV}Total,transfer,2,2003,3234.50,CNY,,\n");
    assert!(errors(&total)[0].contains("is labelled as a total"), "{:?}", errors(&total));
    let total_error = items(format!("{CSV}Total,,,,3234.60,,,\n").as_bytes(), "").unwrap_err();
    assert_eq!(
        total_error.to_string(),
        "line 4: the total is 3234.60, but the rows above sum to 3234.50 (AM10)"
    );
    let encoding_error = items(&windows_1252(CSV), "").unwrap_err();
    assert!(encoding_error.help.unwrap().contains("encoding = \"windows-1252\""));
}

#[test]
fn resaved_ndjson_parses_identically() {
    let clean = items(NDJSON.as_bytes(), "").unwrap();
    assert_eq!(clean, items(CSV.as_bytes(), "").unwrap());
    let variants: [(&str, Vec<u8>); 8] = [
        ("mark", [b"\xef\xbb\xbf", NDJSON.as_bytes()].concat()),
        ("utf-16", utf_16(NDJSON)),
        ("CRLF line endings", NDJSON.replace('\n', "\r\n").into_bytes()),
        ("empty lines", NDJSON.replace('\n', "\n  \n").into_bytes()),
        ("numbers", NDJSON.replace("\"1234.50\"", "1234.5").replace(": 1,", ": 1.0,").into_bytes()),
        ("counts", NDJSON.replace("\"items\": 2", "\"items\": \"2.0\"").into_bytes()),
        ("spaces and case", NDJSON.replace("\"transfer\"", "\" Transfer \"").into_bytes()),
        ("escapes", NDJSON.replace('ü', "\\u00fc").into_bytes()),
    ];
    for (name, bytes) in variants {
        assert_eq!(items(&bytes, "").as_ref(), Ok(&clean), "{name}");
    }
    let array = format!("[{}]", NDJSON.lines().skip(1).collect::<Vec<_>>().join(",\n"));
    assert!(items(array.as_bytes(), "").unwrap_err().message.contains("a single JSON array"));
    let header_without_id = items(br#"{"initiator": "Anna"}"#, "").unwrap_err();
    assert!(header_without_id.message.contains("have a 'message_id'"), "{header_without_id}");
}

#[test]
fn resaved_rules_parse_identically() {
    let text = "[every]\nact = \"transfer\"\n# für alle\n[transfer]\ncode = 7\n";
    for bytes in
        [[b"\xef\xbb\xbf", text.as_bytes()].concat(), utf_16(text), text.replace('\n', "\r\n").into_bytes()]
    {
        assert_eq!(
            PaymentFileRules::parse(&PaymentFileRules::decode(&bytes).unwrap()).unwrap().transfer.code,
            7
        );
    }
    assert!(
        PaymentFileRules::decode(&windows_1252(text))
            .unwrap_err()
            .to_string()
            .contains("save the file as UTF-8")
    );
}
