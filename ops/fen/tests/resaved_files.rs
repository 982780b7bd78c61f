//! Re-saves the sample files in `ops/examples` the way users, Windows and spreadsheets do. Each variant must
//! produce the same ledger as the original or be rejected with the cause. It must never produce a different
//! amount or a payment to a different payee.

use crate::fen::{code, run, stderr_text, stdout_text, text};
use fen_accounting::rates::ExchangeRates;
use fen_connection::Connection;
use fen_credit::Model;
use fen_ledger::{Ledger, Timestamp};
use fen_payments::rules::PaymentFileRules;
use fen_tabular::{TextEncoding, TextReader, missing_byte_order_mark, read_document};
use fen_terms::Currency;
use fen_workflows::files::{DuplicatePolicy, FileSubmission, PaymentFiles};
use serde_json::{Value, json};
use std::fmt::Debug;
use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

fn examples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples")
}

fn sample(name: &str) -> Vec<u8> {
    fs::read(examples().join(name)).unwrap()
}

/// A re-saved variant: its name, its bytes, and the text that a rejection must contain. If that text is
/// empty, the variant must be accepted.
type ResavedVariant<'w> = (&'w str, Vec<u8>, &'w str);

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

/// Returns the variants that editors and other programs produce from any text.
fn text_variants(text: &str) -> Vec<ResavedVariant<'static>> {
    let marked = format!("\u{feff}{text}");
    vec![
        ("a UTF-8 byte order mark", marked.clone().into_bytes(), ""),
        ("UTF-16", utf16(&marked, u16::to_le_bytes), ""),
        ("big-endian UTF-16 without a byte order mark", utf16(text, u16::to_be_bytes), "UTF-8"),
        ("CRLF line endings", text.replace('\n', "\r\n").into_bytes(), ""),
        ("old line ends", text.replace('\n', "\r").into_bytes(), ""),
        ("no trailing newline", text.trim_end().as_bytes().to_vec(), ""),
        ("empty lines at the end", format!("{text}\n\n").into_bytes(), ""),
    ]
}

/// The cells of a CSV.
struct CsvSheet {
    /// The rows including the header, without titles and empty rows.
    rows: Vec<Vec<String>>,
    delimiter: char,
    decimal_separator: char,
}

impl CsvSheet {
    fn read(bytes: &[u8]) -> Self {
        let mut text = String::new();
        let encoding = std::str::from_utf8(bytes).is_err().then_some(TextEncoding::WINDOWS_1252);
        TextReader::new(bytes, encoding).read_to_string(&mut text).unwrap();
        let (delimiter, decimal_separator) = if text.contains(';') { (';', ',') } else { (',', '.') };
        let lines: Vec<Vec<String>> =
            text.lines().map(|line| line.split(delimiter).map(str::to_owned).collect()).collect();
        let is_row = |row: &Vec<String>| row.iter().filter(|cell| !cell.is_empty()).count() > 1;
        Self { rows: lines.into_iter().filter(is_row).collect(), delimiter, decimal_separator }
    }

    fn write(rows: &[Vec<String>], delimiter: char) -> String {
        let cell = |cell: &String| {
            if cell.contains([delimiter, '"']) { format!("\"{cell}\"") } else { cell.clone() }
        };
        let line =
            |row: &Vec<String>| row.iter().map(cell).collect::<Vec<_>>().join(&delimiter.to_string()) + "\n";
        rows.iter().map(line).collect()
    }

    /// Writes the sheet with every cell below the header transformed.
    fn with(&self, change: impl Fn(&str) -> String) -> String {
        let change = |row: &Vec<String>| row.iter().map(|cell| change(cell)).collect();
        let rows: Vec<Vec<String>> = self.rows[1..].iter().map(change).collect();
        Self::write(&[&self.rows[..1], &rows].concat(), self.delimiter)
    }

    fn is_integer(cell: &str) -> bool {
        !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit())
    }

    /// Swaps points and commas in a number, to convert between the styles `1234.5` and `1.234,5`.
    fn swap_separators(cell: &str) -> String {
        let is_day = cell.split('.').count() == 3;
        let is_number = !is_day && cell.bytes().all(|byte| byte.is_ascii_digit() || b".,-".contains(&byte));
        let swap = |sign| match sign {
            '.' => ',',
            ',' => '.',
            other => other,
        };
        if is_number { cell.chars().map(swap).collect() } else { cell.to_owned() }
    }

    /// Returns the variants that spreadsheets produce from a table.
    fn variants(&self) -> Vec<ResavedVariant<'static>> {
        let (rows, delimiter) = (&self.rows, self.delimiter);
        let plain = Self::write(rows, delimiter);
        let (header, below) = plain.split_once('\n').unwrap();
        let width = rows[0].len();
        let empty = delimiter.to_string().repeat(width - 1);
        let quoted = |row: &Vec<String>| {
            let cells: Vec<String> = row.iter().map(|cell| format!("\"{cell}\"")).collect();
            cells.join(&delimiter.to_string()) + "\n"
        };
        let swap_separators: Vec<Vec<String>> =
            rows.iter().map(|row| row.iter().map(|cell| Self::swap_separators(cell)).collect()).collect();
        let reversed: Vec<Vec<String>> = rows.iter().map(|row| row.iter().rev().cloned().collect()).collect();
        let other = if delimiter == ';' { ',' } else { ';' };
        let mut variants = text_variants(&plain);
        let mut add = |name, text: String, cause| variants.push((name, text.into_bytes(), cause));
        add("tabs", Self::write(rows, '\t'), "");
        add("bars", Self::write(rows, '|'), "");
        add("a different decimal separator and delimiter", Self::write(&swap_separators, other), "");
        add("quotes around every cell", rows.iter().map(quoted).collect(), "");
        add("a title above", format!("Saved on 21 December{empty}\n{empty}\n{plain}"), "");
        add("empty columns to the right", plain.replace('\n', &format!("{delimiter}{delimiter}\n")), "");
        add(
            "empty rows between",
            format!("{header}\n{empty}\n{}", below.replacen('\n', &format!("\n{empty}\n\n"), 1)),
            "",
        );
        add("a header in capitals", format!("{}\n{below}", header.to_uppercase()), "");
        add(
            "a header with spaces",
            format!("{}\n{below}", header.replace('_', " ").replace(delimiter, &format!(" {delimiter} "))),
            "",
        );
        add("a line that names the delimiter", format!("sep={delimiter}\r\n{plain}"), "");
        add("non-breaking spaces around cells", self.with(|cell| format!("\u{a0}{cell} ")), "");
        add("columns in another order", Self::write(&reversed, delimiter), "");
        add("the header repeated at the end", format!("{plain}{header}\n"), "");
        let decimal = self.decimal_separator;
        let with_decimal =
            |cell: &str| if Self::is_integer(cell) { format!("{cell}{decimal}0") } else { cell.to_owned() };
        add("whole numbers with a decimal", self.with(with_decimal), "reformatted by a spreadsheet;");
        add("a truncated last row", plain.trim_end().rsplit_once(delimiter).unwrap().0.to_owned(), "line");
        variants
    }
}

/// Reads every variant of a sample. Each must give the same result as the original or fail with its expected
/// cause.
fn compare<T: PartialEq + Debug>(
    name: &str,
    clean: &[u8],
    variants: Vec<ResavedVariant<'_>>,
    mut read: impl FnMut(&[u8]) -> Result<T, String>,
) {
    let expected = read(clean).unwrap_or_else(|reason| panic!("the original {name} is rejected: {reason}"));
    for (variant, bytes, cause) in variants {
        match read(&bytes) {
            Ok(found) => assert_eq!(found, expected, "{name} with {variant}"),
            Err(reason) => {
                assert!(
                    !cause.is_empty() && reason.contains(cause),
                    "{name} with {variant} is rejected: {reason}"
                );
            }
        }
    }
}

/// Creates an in-memory ledger with the accounts and the product that the samples use.
fn sample_ledger() -> Ledger {
    let sample_ledger = Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000));
    let mut product: Value =
        toml::from_str(&String::from_utf8(sample("products/microloan.toml")).unwrap()).unwrap();
    product["op"] = json!("put_product");
    let accounts = String::from_utf8(sample("payments/accounts.ndjson")).unwrap();
    for line in accounts.lines().chain([product.to_string().as_str()]) {
        let reply = Connection::execute_line(&sample_ledger, line).unwrap();
        assert!(reply.contains("created"), "{reply}");
    }
    sample_ledger
}

/// Executes a payment file and returns the account totals, or the reason why the file or one of its items
/// would be rejected.
fn execute_file(ledger: &Ledger, file: &[u8], rules: &PaymentFileRules) -> Result<Vec<(u128, u128)>, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    fs::write(&path, file).unwrap();
    let bank = PaymentFiles::new(ledger, directory.path().join("files"), None);
    // Use a different name for each content, because payment ids are derived from it.
    let name = format!("M-{}", file.len());
    let check = bank.dry_run(&path, rules, Some(&name)).map_err(|error| error.to_string())?;
    if let Some((position, id, error)) =
        check.inspection.validation_summary.error_samples.first().or(check.rejections.examples.first())
    {
        return Err(format!("item {position} '{id}': {error}"));
    }
    let submission = FileSubmission {
        path: &path,
        rules,
        submitted_by: "anna",
        message_id: Some(&name),
        duplicates: DuplicatePolicy::Hold,
    };
    let entry = bank.submit(&submission).map_err(|error| error.to_string())?.registry_entry;
    let finished = bank.execute_due_items(&entry).unwrap().unwrap();
    assert_eq!(finished.progress.refused, 0);
    let accounts = [1, 1_001, 1_002, 1_003, 2, 2_001, 2_002].map(fen_book::AccountId::new);
    let found = <dyn Connection>::accounts(ledger, accounts.to_vec()).unwrap().into_iter().flatten();
    Ok(found.map(|account| (account.debits_posted.get(), account.credits_posted.get())).collect())
}

#[test]
fn resaved_payment_files_pay_the_same() {
    let rules =
        |name: &str| PaymentFileRules::parse(&PaymentFileRules::decode(&sample(name)).unwrap()).unwrap();
    for (name, with) in [
        ("payments/salaries.csv", "payments/salaries.toml"),
        ("payments/loans.csv", "payments/loans.toml"),
        ("payments/spreadsheet.csv", "payments/spreadsheet.toml"),
    ] {
        let (clean, rules) = (sample(name), rules(with));
        let mut variants = CsvSheet::read(&clean).variants();
        // The variants are Unicode, so they need a mark where the rules state the original's legacy encoding.
        for (_, bytes, _) in &mut variants {
            let mark = missing_byte_order_mark(bytes, Some(TextEncoding::WINDOWS_1252));
            *bytes = [mark, &bytes[..]].concat();
        }
        compare(name, &clean, variants, |bytes| execute_file(&sample_ledger(), bytes, &rules));
    }
    let (loans, loan_rules) = (sample("payments/loans.csv"), rules("payments/loans.toml"));
    let (clean, collect) = (sample("payments/payments.ndjson"), rules("payments/collect.toml"));
    let mut variants = text_variants(std::str::from_utf8(&clean).unwrap());
    variants.retain(|(variant, ..)| *variant != "old line ends");
    compare("payments.ndjson", &clean, variants, |bytes| {
        let ledger = sample_ledger();
        execute_file(&ledger, &loans, &loan_rules)?;
        execute_file(&ledger, bytes, &collect)
    });
    for name in ["salaries.xml", "rent.xml", "fees.xml", "fees-2009.xml", "loans.xml"] {
        let clean = sample(&format!("payments/{name}"));
        let text = String::from_utf8(clean.clone()).unwrap();
        let mut variants = text_variants(&text);
        // Programs that write legacy encodings declare them in the first line.
        let declared = text.replacen("UTF-8", "ISO-8859-1", 1);
        let latin1: Option<Vec<u8>> =
            declared.chars().map(|character| u8::try_from(u32::from(character)).ok()).collect();
        variants.extend(latin1.map(|bytes| ("a declared encoding", bytes, "")));
        variants.push((
            "a comment and an indent",
            text.replacen("?>", "?>\n<!-- saved again -->\n  ", 1).into_bytes(),
            "",
        ));
        compare(name, &clean, variants, |bytes| {
            execute_file(&sample_ledger(), bytes, &PaymentFileRules::default())
        });
    }
}

#[test]
fn resaved_rates_and_features_parse_identically() {
    let (clean, yuan) = (sample("gl/rates.csv"), Currency::from_code("CNY").unwrap());
    compare("rates.csv", &clean, CsvSheet::read(&clean).variants(), |bytes| {
        ExchangeRates::parse(yuan, bytes)
            .map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
    });
    let directory = tempfile::tempdir().unwrap();
    let (file, model) = (directory.path().join("features.csv"), examples().join("decisions/berka/risk.txt"));
    let rows = String::from_utf8(sample("decisions/berka/features.csv")).unwrap();
    let clean: String = rows.split_inclusive('\n').take(4).collect();
    compare("features.csv", clean.as_bytes(), CsvSheet::read(clean.as_bytes()).variants(), |bytes| {
        fs::write(&file, bytes).unwrap();
        let scored = run(
            &["model", "score", text(&model), "--features", text(&file), "--expected", "score", "--json"],
            b"",
        );
        let scores: Vec<Value> = stdout_text(&scored)
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap()["score"].clone())
            .collect();
        if code(&scored) == 0 { Ok(scores) } else { Err(stdout_text(&scored) + &stderr_text(&scored)) }
    });
}

/// An account export as shown in `docs/import.md`.
const ACCOUNT: &str = "Buchungstag;Verwendungszweck;Buchungstext;Betrag;Saldo;Nummer\n\
                       02.03.2026;Miete März;Dauerauftrag;-650,00;1350,00;7001\n\
                       05.03.2026;Gehalt;Gehalt;2100,50;3450,50;7002\n";

const MAPPING: &str = "namespace = \"bank\"\nkey = [\"Nummer\"]\n[ledger]\nnumber = 978\n\
                       [date]\ncolumn = \"Buchungstag\"\nformat = \"%d.%m.%Y\"\n[amount]\ncolumn = \"Betrag\"\ndecimals = 2\n\
                       [account]\nname = \"DE89 3704 0044 0532 0130 00\"\ncode = 1\n[[contra]]\nname = \"others\"\nnumber = 1\n\
                       code = 100\n[[code]]\nnumber = 1\n[balance]\ncolumn = \"Saldo\"\nopening = \"from the first row\"\n";

#[test]
fn resaved_imports_give_the_same_ledger() {
    let directory = tempfile::tempdir().unwrap();
    let (file, map) = (directory.path().join("account.csv"), directory.path().join("map.toml"));
    fs::write(&map, MAPPING).unwrap();
    compare("account.csv", ACCOUNT.as_bytes(), CsvSheet::read(ACCOUNT.as_bytes()).variants(), |bytes| {
        fs::write(&file, bytes).unwrap();
        let imported = run(&["import", text(&file), "--map", text(&map), "--json"], b"");
        if code(&imported) != 0 {
            return Err(stderr_text(&imported));
        }
        Ok(serde_json::from_str::<Value>(&stdout_text(&imported)).unwrap()["digest"].clone())
    });
}

#[test]
fn resaved_settings_parse_identically() {
    let mut directories = vec![examples()];
    let mut count = 0;
    while let Some(directory) = directories.pop() {
        for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "toml") {
                let (name, clean) = (text(&path), fs::read(&path).unwrap());
                let variants = text_variants(std::str::from_utf8(&clean).unwrap());
                count += 1;
                compare(name, &clean, variants, |bytes| {
                    let text = read_document(bytes).map_err(|error| error.to_string())?;
                    toml::from_str::<toml::Value>(&text).map_err(|error| error.to_string())
                });
            }
        }
    }
    assert!(count > 20, "too few sample files found");
    for name in ["decisions/scorecard.toml", "decisions/berka/risk.txt"] {
        let clean = sample(name);
        compare(name, &clean, text_variants(std::str::from_utf8(&clean).unwrap()), |bytes| {
            Model::read(bytes)
                .map(|model| format!("{:?} {}", model.features(), model.tree_count()))
                .map_err(|error| error.to_string())
        });
    }
}
