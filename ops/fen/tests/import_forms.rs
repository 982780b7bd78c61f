//! Tests `fen import` with files as banks, Windows and spreadsheets really write them. Each must either
//! reproduce the bank's own balance or be rejected with the cause, and never produce a different balance.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

/// The common suffix of all mappings in this file.
const MAPPING_SUFFIX: &str = "[[contra]]\nname = \"others\"\nnumber = 1\ncode = 100\n[[code]]\nnumber = 1\n";

/// A temporary ledger and the files to import into it.
struct ImportFixture {
    directory: TempDir,
}

/// The output of an import.
struct ImportOutput {
    exit_code: i32,
    summary: Value,
    errors: String,
}

impl ImportFixture {
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Imports files with one mapping.
    fn import(&self, map: &str, files: &[&[u8]]) -> ImportOutput {
        fs::write(self.path("map.toml"), format!("namespace = \"forms\"\n{map}{MAPPING_SUFFIX}")).unwrap();
        let names: Vec<PathBuf> =
            (0..files.len()).map(|number| self.path(&format!("{number}.csv"))).collect();
        for (name, file) in names.iter().zip(files) {
            fs::write(name, file).unwrap();
        }
        let (map, data) = (self.path("map.toml"), self.path("books"));
        let mut arguments = vec!["import", "--json", "--map", text(&map), "--data", text(&data)];
        arguments.extend(names.iter().map(|name| text(name)));
        let output = run(&arguments, b"");
        let summary = serde_json::from_str(&stdout_text(&output)).unwrap_or_default();
        ImportOutput { exit_code: code(&output), summary, errors: stderr_text(&output) }
    }

    fn exec(&self, command: &Value) -> Value {
        let output = run(&["exec", "--data", text(&self.path("books"))], command.to_string().as_bytes());
        assert_eq!(code(&output), 0, "{}", stderr_text(&output));
        serde_json::from_str(&stdout_text(&output)).unwrap()
    }

    /// Returns an account's movements in ledger order, as minor units, code and day.
    fn movements(&self, account: u64) -> Vec<(i64, u64, u64)> {
        let filter =
            json!({"account_id": account.to_string(), "debits": true, "credits": true, "limit": 100});
        let found = self.exec(&json!({"op": "get_account_transfers", "filter": filter}));
        let movement = |transfer: &Value| {
            let amount: i64 = transfer["amount"].as_str().unwrap().parse().unwrap();
            let is_credit = transfer["credit_account_id"] == json!(account.to_string());
            let timestamp = transfer["timestamp"].as_u64().unwrap();
            let code = transfer["code"].as_u64().unwrap();
            (if is_credit { amount } else { -amount }, code, timestamp / 86_400_000_000_000)
        };
        found["results"].as_array().unwrap().iter().map(movement).collect()
    }

    fn amounts(&self, account: u64) -> Vec<i64> {
        self.movements(account).into_iter().map(|(amount, ..)| amount).collect()
    }
}

const SIGNED_AMOUNT_MAPPING: &str = "key = [\"date\", \"account\", \"amount\", \"text\"]\n[ledger]\nnumber = 978\n[date]\ncolumn = \"date\"\n\
    format = \"%d.%m.%Y\"\n[amount]\ncolumn = \"amount\"\ndecimals = 2\n[account]\ncolumn = \"account\"\nid = \"number\"\ncode = 1\n";

const DEBIT_CREDIT_MAPPING: &str = "key = [\"id\"]\n[ledger]\nnumber = 840\n[date]\ncolumn = \"date\"\nformat = \"%Y-%m-%d\"\n[amount]\n\
    credit_column = \"credit\"\ndebit_column = \"debit\"\ndecimals = 2\n[account]\ncolumn = \"account\"\nid = \"number\"\ncode = 1\n";

#[test]
fn negative_amount_in_debit_column_is_a_debit() {
    let fixture = ImportFixture::new();
    let head = "id,account,date,credit,debit\n1,7,2025-03-03,900.00,\n2,7,2025-03-04,0.00,-400.00\n";
    let file = format!("{head}3,7,2025-03-05,0,-35.50\n4,7,2025-03-06,0.00,0.00\n");
    assert_eq!(fixture.import(DEBIT_CREDIT_MAPPING, &[file.as_bytes()]).exit_code, 0);
    assert_eq!(fixture.amounts(7), [90_000, -40_000, -3_550, 0]);

    let fixture = ImportFixture::new();
    let mixed = format!("{head}3,7,2025-03-05,,35.50\n");
    let imported = fixture.import(DEBIT_CREDIT_MAPPING, &[mixed.as_bytes()]);
    assert_eq!(imported.exit_code, 1);
    assert!(
        imported.errors.contains("the debit on line 3 has a minus and the one on line 4 has none"),
        "{}",
        imported.errors
    );
    assert!(!fixture.path("books").exists());
    let explicit_map =
        DEBIT_CREDIT_MAPPING.replace("decimals = 2\n", "decimals = 2\nminus = \"reverses the row\"\n");
    assert_eq!(fixture.import(&explicit_map, &[mixed.as_bytes()]).exit_code, 0);
    assert_eq!(fixture.amounts(7), [90_000, 40_000, -3_550]);
}

#[test]
fn account_numbers_parse_in_any_number_format() {
    let fixture = ImportFixture::new();
    let file = "id,account,date,credit,debit\n1,4403.0,2025-03-03,54.00,\n2,\"4,403\",2025-03-04,,16.25\nTotal,8806,,54.00,16.25\n";
    let imported = fixture.import(DEBIT_CREDIT_MAPPING, &[file.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["posted"]), (0, &json!(2)), "{}", imported.errors);
    assert_eq!(fixture.amounts(4_403), [5_400, -1_625]);
}

#[test]
fn direction_column_does_not_flip_signed_amounts() {
    let map = SIGNED_AMOUNT_MAPPING.replace("%d.%m.%Y", "%Y-%m-%d").replace("\"text\"", "\"kind\"")
        + "[amount.sign]\ncolumn = \"kind\"\ncredit = [\"CREDIT\"]\ndebit = [\"DEBIT\"]\n[balance]\ncolumn = \"balance\"\n";
    let file = "account,kind,date,amount,balance\n7,CREDIT,2025-03-03,900.00,900.00\n7,Debit,2025-03-04,-400.00,500.00\n";
    let fixture = ImportFixture::new();
    assert_eq!(fixture.import(&map, &[file.as_bytes()]).exit_code, 0);
    assert_eq!(fixture.amounts(7), [90_000, -40_000]);

    let wrong_direction_map = map.replace(
        "credit = [\"CREDIT\"]\ndebit = [\"DEBIT\"]",
        "credit = [\"CREDIT\", \"DEBIT\"]\ndebit = []",
    );
    let file = file.replace("-400.00", "400.00");
    let fixture = ImportFixture::new();
    let imported = fixture.import(&wrong_direction_map, &[file.as_bytes()]);
    assert_eq!(imported.exit_code, 1);
    assert!(
        imported.errors.contains("1 deposits are withdrawals (the first on line 3)"),
        "{}",
        imported.errors
    );
    assert!(!fixture.path("books").exists(), "nothing must be posted");
}

#[test]
fn statement_imports_identically_in_every_encoding() {
    let rows = "Datum;Konto;Text;Betrag;Saldo\n03.03.2025;7;Bäckerei Groß;-15,50;84,50\n04.03.2025;7;Gehalt März;1250,00;1334,50\n";
    let map = SIGNED_AMOUNT_MAPPING
        .replace("date\"", "Datum\"")
        .replace("account\"", "Konto\"")
        .replace("amount\"", "Betrag\"");
    let map = map.replace("\"text\"", "\"Text\"")
        + "[balance]\ncolumn = \"Saldo\"\nopening = \"from the first row\"\n";
    let rules = "[[code]]\nnumber = 77\nwhen = { Text = [\"GEHALT  märz\"] }\n";
    let map = map + rules;
    let utf16 = |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let excel = rows.replace(';', "\t").replace('\n', "\r\n");
    let windows: Vec<u8> =
        rows.chars().map(|character| u8::try_from(u32::from(character)).unwrap()).collect();
    let titled = format!(
        "\"Kontostand:\";\"1.334,50 EUR\"\n\nDATUM ;konto; Text;BETRAG;Saldo;;\n{}\nKontostand;04.03.2025;;;1.334,50 EUR\n",
        rows.split_once('\n')
            .unwrap()
            .1
            .replace("1250,00", "1.250,00 €")
            .replace("-15,50", "\u{2212}15,50 €")
    );
    for (name, file) in [
        ("unchanged", rows.as_bytes().to_vec()),
        ("with a byte order mark", format!("\u{feff}{rows}").into_bytes()),
        ("Unicode text", utf16(&format!("\u{feff}{excel}"))),
        ("CR line endings", rows.replace('\n', "\r").into_bytes()),
        ("sep=", format!("sep=;\r\n{rows}").into_bytes()),
        ("commas", rows.replace(',', ".").replace(';', ",").into_bytes()),
        ("decomposed characters", rows.replace('ä', "a\u{308}").into_bytes()),
        ("with titles and totals", titled.into_bytes()),
        ("newest first", {
            let mut lines: Vec<&str> = rows.lines().collect();
            lines[1..].reverse();
            lines.join("\n").into_bytes()
        }),
    ] {
        let fixture = ImportFixture::new();
        let imported = fixture.import(&map, &[&file]);
        assert_eq!(imported.exit_code, 0, "{name}: {}", imported.errors);
        assert_eq!(fixture.movements(7), [(-1_550, 1, 20_150), (125_000, 77, 20_151)], "{name}");
        assert_eq!(imported.summary["balances"]["breaks"], json!(0), "{name}");
    }
    let fixture = ImportFixture::new();
    for unstated in [&windows, &utf16(&excel)] {
        let imported = fixture.import(&map, &[unstated]);
        assert!(imported.errors.contains("file.encoding = \"windows-1252\""), "{}", imported.errors);
    }
    let explicit_map = map + "[file]\nencoding = \"windows-1252\"\n";
    assert_eq!(fixture.import(&explicit_map, &[&windows]).exit_code, 0);
    assert_eq!(fixture.amounts(7), [-1_550, 125_000]);
}

/// Returns a mapping that explicitly specifies amounts like `-1.234,50`.
fn decimal_comma_mapping() -> String {
    SIGNED_AMOUNT_MAPPING.replace("decimals = 2\n", "decimals = 2\ndecimal = \",\"\nthousands = \".\"\n")
}

#[test]
fn resaved_rows_are_recognized_as_duplicates() {
    let map = decimal_comma_mapping();
    let rows = "date;account;text;amount\n03.03.2025;7;Bäcker Groß;-1.234,50\n04.03.2025;7;Miete März;2,00\n";
    let fixture = ImportFixture::new();
    assert_eq!(fixture.import(&map, &[rows.as_bytes()]).summary["posted"], json!(2));
    for resaved in [
        rows.replace("-1.234,50", "-1234,5").replace("03.03.2025", "3.3.2025 00:00:00"),
        rows.replace('ä', "a\u{308}").replace(' ', "\u{a0}"),
    ] {
        let imported = fixture.import(&map, &[resaved.as_bytes()]);
        assert_eq!(
            (imported.exit_code, &imported.summary["present"]),
            (0, &json!(2)),
            "{resaved}: {}",
            imported.errors
        );
    }
    // Without explicit separators, keys use amounts with a decimal point, but rows stored under the file's
    // original text are still found.
    let imported = fixture.import(SIGNED_AMOUNT_MAPPING, &[rows.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["present"]), (0, &json!(2)), "{}", imported.errors);
    assert_eq!(fixture.amounts(7), [-123_450, 200]);
}

#[test]
fn rows_imported_as_latin_1_are_found_by_their_old_key() {
    // The first import reads UTF-8 as ISO 8859-1, as earlier releases did if the mapping specified it.
    let rows = "date;account;text;amount\n03.03.2025;7;Bäcker Groß à;-1,50\n04.03.2025;7;5 €;2,00\n";
    let mojibake: String = rows.bytes().map(char::from).collect();
    let fixture = ImportFixture::new();
    let plain = decimal_comma_mapping();
    assert_eq!(fixture.import(&plain, &[mojibake.as_bytes()]).summary["posted"], json!(2));
    let latin = format!("{plain}[file]\nencoding = \"latin-1\"\n");
    let imported = fixture.import(&latin, &[rows.as_bytes()]);
    assert!(imported.errors.contains("is UTF-8, not the stated windows-1252"), "{}", imported.errors);
    let imported = fixture.import(&plain, &[rows.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["present"]), (0, &json!(2)), "{}", imported.errors);
    assert_eq!(fixture.amounts(7), [-150, 200]);
}

#[test]
fn reformatted_account_numbers_do_not_create_new_accounts() {
    let named = SIGNED_AMOUNT_MAPPING.replace("id = \"number\"\n", "");
    let rows = "date;account;text;amount\n03.03.2025;4711.0;a;-1,50\n";
    for spelling in ["4711.0", "4,711"] {
        let imported = ImportFixture::new().import(&named, &[rows.replace("4711.0", spelling).as_bytes()]);
        assert_eq!(imported.exit_code, 1);
        assert!(
            imported.errors.contains("is 4711 reformatted by a spreadsheet or another program"),
            "{}",
            imported.errors
        );
    }
    let explicit_map = named.replace("code = 1\n", "id = \"derived\"\ncode = 1\n");
    assert_eq!(ImportFixture::new().import(&explicit_map, &[rows.as_bytes()]).exit_code, 0);
    let grouped = ImportFixture::new().import(&named, &[rows.replace("4711.0", "4.711").as_bytes()]);
    assert!(grouped.exit_code == 1 && grouped.errors.contains("is 4711 reformatted"), "{}", grouped.errors);
}

#[test]
fn loan_import_is_idempotent() {
    let fixture = ImportFixture::new();
    fixture.exec(&json!({"op": "put_product", "id": "7", "ledger": 978, "periods": 3, "annual_rate": "12",
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest_accrual": "per_period",
        "day_count": "30/360", "rounding": {"mode": "half_up", "to": "1"}}));
    let (map, file, data) = (fixture.path("loans.toml"), fixture.path("loans.csv"), fixture.path("books"));
    fs::write(
        &map,
        "records = \"loans\"\nnamespace = \"old\"\nledger = 978\nproduct = 7\nas_of = \"2026-03-15\"\n\
         date_format = \"%d.%m.%Y\"\naccount_code = 1\n[columns]\nid = \"Loan Id\"\naccount = \"account\"\n\
         paid_out_on = \"since\"\nprincipal = \"amount\"\npaid = \"paid\"\n[contra]\nname = \"taken over\"\nnumber = 9\ncode = 110\n",
    )
    .unwrap();
    // One loan has paid its first instalment and the other nothing. The mapping spells the column names
    // differently from the file.
    fs::write(&file, "\u{feff}loan_id;account;since;amount;paid\r\n5.0;71;10.01.2026;900,00;309,00\r\n6;72;10.01.2026;900,00;0\r\n")
        .unwrap();
    let import = || {
        let arguments = ["import", text(&file), "--map", text(&map), "--data", text(&data), "--json"];
        let output = run(&arguments, b"");
        assert_eq!(code(&output), 0, "{} {}", stdout_text(&output), stderr_text(&output));
        serde_json::from_str::<Value>(&stdout_text(&output)).unwrap()
    };
    let lookup = json!({"op": "lookup_loans", "ids": ["5", "6"]});
    assert_eq!((&import()["loans"], &import()["present"]), (&json!(2), &json!(2)));
    let loans = fixture.exec(&lookup);
    let loan_field = |index: usize, field: &str| loans["results"][index][field].clone();
    assert_eq!(
        (loan_field(0, "days_past_due"), loan_field(0, "balances")["principal"].clone()),
        (json!(6), json!("60000"))
    );
    assert_eq!(
        (loan_field(1, "days_past_due"), loan_field(1, "balances")["principal"].clone()),
        (json!(34), json!("90000"))
    );
    import();
    assert_eq!(fixture.exec(&lookup), loans, "nothing must be paid twice");
    assert_eq!(fixture.amounts(71).iter().sum::<i64>(), 0, "the loan was disbursed before the import");
    let borrower = fixture.exec(&json!({"op": "lookup_accounts", "ids": ["71"]}));
    assert_eq!(borrower["results"][0]["flags"], json!(["debits_must_not_exceed_credits"]));
    let verified = run(&["verify", "--data", text(&data)], b"");
    assert_eq!(code(&verified), 0, "{}", stdout_text(&verified));
}

#[test]
fn preview_of_other_files_than_loans_is_rejected() {
    let fixture = ImportFixture::new();
    fixture.exec(&json!({"op": "create_accounts", "events": [{"id": 7, "ledger": 978, "code": 1}]}));
    let (books, export, copy) = (fixture.path("books"), fixture.path("accounts.csv"), fixture.path("copy"));
    assert_eq!(
        code(&run(&["export", "--what", "accounts", "--data", text(&books), "--out", text(&export)], b"")),
        0
    );
    for option in ["--preview", "--compare=2026-03-31"] {
        assert_eq!(code(&run(&["import", text(&export), "--data", text(&copy), option], b"")), 2);
        assert!(!copy.exists());
    }
}

#[test]
fn row_is_posted_once_whichever_digits_come_first() {
    let [wide, ascii] =
        ["７００１", "7001"].map(|key| format!("date,account,text,amount\n03.03.2025,7,order {key},50.00\n"));
    for files in [[wide.as_bytes(), ascii.as_bytes()], [ascii.as_bytes(), wide.as_bytes()]] {
        let (in_turn, together) = (ImportFixture::new(), ImportFixture::new());
        for file in files {
            assert_eq!(in_turn.import(SIGNED_AMOUNT_MAPPING, &[file]).exit_code, 0);
        }
        assert_eq!(together.import(SIGNED_AMOUNT_MAPPING, &files).exit_code, 0);
        assert_eq!([in_turn.amounts(7), together.amounts(7)], [[5_000], [5_000]]);
    }
}

#[test]
fn identical_same_day_payments_are_each_posted_once() {
    let rows = "date,account,text,amount\n03.03.2025,7,top-up,50.00\n04.03.2025,7,ticket,-3.20\n04.03.2025,7,ticket,-3.20\n";
    let fixture = ImportFixture::new();
    for (posted, present) in [(3, 0), (0, 3)] {
        let imported = fixture.import(SIGNED_AMOUNT_MAPPING, &[rows.as_bytes()]);
        assert_eq!(
            (imported.exit_code, &imported.summary["posted"], &imported.summary["present"]),
            (0, &json!(posted), &json!(present))
        );
    }
    let twice = format!("{rows}{rows}");
    for files in [vec![twice.as_bytes()], vec![rows.as_bytes(), rows.as_bytes()]] {
        let other = ImportFixture::new();
        let imported = other.import(SIGNED_AMOUNT_MAPPING, &files);
        assert_eq!(
            (imported.exit_code, &imported.summary["posted"], &imported.summary["overlapping"]),
            (0, &json!(3), &json!(3))
        );
    }
    let longer = format!("{rows}04.03.2025,7,ticket,-3.20\n");
    let imported = fixture.import(SIGNED_AMOUNT_MAPPING, &[longer.as_bytes()]);
    assert_eq!((&imported.summary["posted"], &imported.summary["present"]), (&json!(1), &json!(3)));
    assert_eq!(fixture.amounts(7), [5_000, -320, -320, -320]);
}

#[test]
fn newest_first_statement_is_posted_chronologically() {
    let rows = "date;account;text;amount;balance\n04.03.2025;7;grocer;-20,00;175,00\n04.03.2025;7;refund;15,00;195,00\n\
        03.03.2025;7;book;-12,50;180,00\n03.03.2025;7;lunch;-7,50;192,50\n03.03.2025;7;transfer;100,00;200,00\n";
    let map = SIGNED_AMOUNT_MAPPING.to_owned()
        + "[balance]\ncolumn = \"balance\"\nopening = \"from the first row\"\n";
    for order in ["", "order = \"by running balance\"\n"] {
        let fixture = ImportFixture::new();
        let imported = fixture.import(&format!("{order}{map}"), &[rows.as_bytes()]);
        assert_eq!(
            (imported.exit_code, &imported.summary["balances"]["agree"]),
            (0, &json!(5)),
            "{}",
            imported.errors
        );
        assert_eq!(fixture.amounts(7), [10_000, -750, -1_250, 1_500, -2_000]);
    }
}

#[test]
fn fees_are_posted_and_reverted_rows_skipped() {
    let rows = "date,account,text,amount,fee,state,balance\n03.03.2025,7,top-up,100.00,0.00,COMPLETED,100.00\n\
        04.03.2025,7,hotel,-80.00,0.00,REVERTED,\n05.03.2025,7,abroad,-10.00,0.50,COMPLETED,89.50\n";
    let map = SIGNED_AMOUNT_MAPPING.to_owned()
        + "[fee]\ncolumn = \"fee\"\ncontra = \"fees\"\ncode = 12\n[[skip]]\nwhen = { state = [\"reverted\"] }\n\
           [balance]\ncolumn = \"balance\"\n[[contra]]\nname = \"fees\"\nnumber = 2\ncode = 102\nwhen = { text = [\"-\"] }\n";
    let fixture = ImportFixture::new();
    let imported = fixture.import(&map, &[rows.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["skipped"]), (0, &json!(1)), "{}", imported.errors);
    assert_eq!(imported.summary["balances"]["breaks"], json!(0));
    assert_eq!(fixture.movements(7), [(10_000, 1, 20_150), (-1_000, 1, 20_152), (-50, 12, 20_152)]);
    assert_eq!(fixture.import(&map, &[rows.as_bytes()]).summary["posted"], json!(0));
}

#[test]
fn past_rows_import_into_an_active_ledger() {
    let one = "date;account;text;amount\n01.12.2025;7;wages;1.234,56\n15.12.2025;7;power;-45,00\n";
    let other = "date;account;text;amount\n01.12.2025;8;rent;500,00\n10.12.2025;8;power;-45,00\n16.12.2025;8;gas;-5,00\n";
    let limited = SIGNED_AMOUNT_MAPPING
        .replace("code = 1\n", "code = 1\nflags = [\"debits_must_not_exceed_credits\"]\n");
    let fixture = ImportFixture::new();
    assert_eq!(fixture.import(&limited, &[one.as_bytes()]).exit_code, 0);
    let imported = fixture.import(&limited, &[other.as_bytes()]);
    assert_eq!(
        (imported.exit_code, &imported.summary["posted"], &imported.summary["late"]),
        (0, &json!(3), &json!(2)),
        "{}",
        imported.errors
    );
    // Earlier rows are posted after the ledger's last entry; later rows are posted on their own day.
    assert_eq!(fixture.movements(8), [(50_000, 1, 20_437), (-4_500, 1, 20_437), (-500, 1, 20_438)]);
    for file in [other, one] {
        let reimported = fixture.import(&limited, &[file.as_bytes()]);
        assert_eq!(
            (reimported.exit_code, &reimported.summary["posted"]),
            (0, &json!(0)),
            "{}",
            reimported.errors
        );
    }

    let combined = ImportFixture::new();
    assert_eq!(combined.import(&limited, &[one.as_bytes(), other.as_bytes()]).summary["late"], json!(0));
    assert_eq!(combined.movements(8), [(50_000, 1, 20_423), (-4_500, 1, 20_432), (-500, 1, 20_438)]);

    // In a ledger with a payment from today, past rows are posted after it.
    let fixture = ImportFixture::new();
    let accounts = json!([{"id": "1", "ledger": 978, "code": 1}, {"id": "2", "ledger": 978, "code": 1}]);
    fixture.exec(&json!({"op": "create_accounts", "events": accounts}));
    let payment = json!({"id": "5", "debit_account_id": "1", "credit_account_id": "2", "amount": "1", "ledger": 978, "code": 1});
    fixture.exec(&json!({"op": "create_transfers", "events": [payment]}));
    let imported = fixture.import(&limited, &[one.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["late"]), (0, &json!(2)), "{}", imported.errors);
    assert_eq!(fixture.amounts(7), [123_456, -4_500]);
    assert_eq!(fixture.import(&limited, &[one.as_bytes()]).summary["present"], json!(2));
}

#[test]
fn proposed_mapping_has_the_specified_encoding() {
    let fixture = ImportFixture::new();
    let file = fixture.path("sparkasse.csv");
    fs::write(&file, b"Buchungstag;Verwendungszweck;Betrag (EUR)\n31.03.2025;Miete M\xe4rz;-700,00\n")
        .unwrap();
    let error = stderr_text(&run(&["import", "--guess", text(&file)], b""));
    assert!(error.contains("line 2: the text is not UTF-8") && error.contains("--encoding"), "{error}");
    let output = run(&["import", "--guess", text(&file), "--encoding", "latin-1"], b"");
    assert!(stdout_text(&output).contains("encoding = \"windows-1252\""), "{}", stderr_text(&output));
    assert_eq!(code(&run(&["import", text(&file), "--map", "map.toml", "--encoding", "latin-1"], b"")), 2);
}

#[test]
fn guessed_mapping_imports_the_file() {
    let fixture = ImportFixture::new();
    let file = fixture.path("sparkasse.csv");
    let rows = "Umsätze März;;;\n\nBuchungstag;Verwendungszweck;Betrag (EUR);Saldo\n\
        31.03.2025;Miete;-700,00;1.300,00\n28.03.2025;Gehalt;2.000,00;2.000,00\n";
    fs::write(&file, rows).unwrap();
    let output = run(&["import", "--guess", text(&file)], b"");
    assert_eq!(code(&output), 0, "{}", stderr_text(&output));
    assert!(stderr_text(&output).contains("2025-03-31"), "{}", stderr_text(&output));
    let map = stdout_text(&output);
    for line in
        ["column = \"Betrag (EUR)\"", "format = \"%d.%m.%Y\"", "number = 978 # EUR", "decimal = \",\""]
    {
        assert!(map.contains(line), "{line}: {map}");
    }
    fs::write(fixture.path("map.toml"), map).unwrap();
    let output = run(&["import", "--json", text(&file), "--map", text(&fixture.path("map.toml"))], b"");
    let summary: Value = serde_json::from_str(&stdout_text(&output)).unwrap();
    assert_eq!((&summary["posted"], &summary["balances"]["agree"]), (&json!(2), &json!(2)));
}

/// A mapping that identifies rows by the bank's own number, which has leading zeros.
const NUMBERED_ROWS_MAPPING: &str = "key = [\"number\"]\n[ledger]\nnumber = 978\n[date]\ncolumn = \"date\"\nformat = \"%Y-%m-%d\"\n[amount]\n\
    column = \"amount\"\ndecimals = 2\n[account]\ncolumn = \"account\"\nid = \"derived\"\ncode = 1\n";

#[test]
fn stripped_leading_zeros_do_not_create_new_rows() {
    let clean = "date,number,account,amount\n2026-03-02,000000000000000001,00471,2500.00\n2026-03-03,000000000000000002,00471,-650.00\n";
    let saved = "date,number,account,amount\n2026-03-02,1,471,2500\n2026-03-03,2,471,-650\n";
    let later = "2026-03-04,3,471,-10\n";
    for (first, second) in [(clean, saved), (saved, clean)] {
        let fixture = ImportFixture::new();
        assert_eq!(fixture.import(NUMBERED_ROWS_MAPPING, &[first.as_bytes()]).summary["posted"], json!(2));
        let imported = fixture.import(NUMBERED_ROWS_MAPPING, &[second.as_bytes()]);
        assert_eq!(
            (imported.exit_code, &imported.summary["present"]),
            (0, &json!(2)),
            "{second}: {}",
            imported.errors
        );
        // A new row is posted to the existing account.
        let imported = fixture.import(NUMBERED_ROWS_MAPPING, &[format!("{saved}{later}").as_bytes()]);
        assert_eq!(
            (&imported.summary["posted"], &imported.summary["present"]),
            (&json!(1), &json!(2)),
            "{}",
            imported.errors
        );
        assert_eq!(imported.summary["accounts_opened"], json!(0));
    }
    let both = ImportFixture::new().import(NUMBERED_ROWS_MAPPING, &[clean.as_bytes(), saved.as_bytes()]);
    assert!(
        both.exit_code == 1 && both.errors.contains("a spreadsheet has stripped leading zeros"),
        "{}",
        both.errors
    );
    let shortened = ImportFixture::new()
        .import(NUMBERED_ROWS_MAPPING, &[saved.replace(",1,", ",2.02603E+15,").as_bytes()]);
    assert!(
        shortened.errors.contains("'2.02603E+15' was shortened by a spreadsheet"),
        "{}",
        shortened.errors
    );
}

#[test]
fn rejected_row_is_posted_once_its_cause_is_fixed() {
    let fixture = ImportFixture::new();
    let rows =
        "id,account,date,credit,debit\n1,7,2026-03-02,10.00,\n2,8,2026-03-02,,25.00\n3,8,2026-03-03,5.00,\n";
    // Account 8 exists and has no overdraft.
    let account = json!({"id": 8, "ledger": 840, "code": 1, "flags": ["debits_must_not_exceed_credits"]});
    fixture.exec(&json!({"op": "create_accounts", "events": [account]}));
    for _attempt in 0..3 {
        let imported = fixture.import(DEBIT_CREDIT_MAPPING, &[rows.as_bytes()]);
        assert_eq!((imported.exit_code, &imported.summary["refused"]), (1, &json!(1)), "{}", imported.errors);
        assert_eq!(
            imported.summary["not_posted"][0]["status"], "exceeds_credits",
            "every attempt must report the cause"
        );
    }
    fixture.exec(&json!({"op": "set_limits", "events": [{"account_id": 8, "limit": "5000"}]}));
    for (posted, present) in [(1, 2), (0, 3), (0, 3)] {
        let imported = fixture.import(DEBIT_CREDIT_MAPPING, &[rows.as_bytes()]);
        let found = (imported.exit_code, &imported.summary["posted"], &imported.summary["present"]);
        assert_eq!(found, (0, &json!(posted), &json!(present)), "{}", imported.errors);
    }
    assert_eq!(fixture.amounts(8).iter().sum::<i64>(), -2_000);
}

#[test]
fn all_iban_spellings_map_to_one_account() {
    let fixture = ImportFixture::new();
    let map =
        NUMBERED_ROWS_MAPPING.replace("column = \"account\"\n", "name = \"DE89 3704 0044 0532 0130 00\"\n");
    let row = "date,number,amount\n2026-03-02,17,5.00\n";
    assert_eq!(fixture.import(&map, &[row.as_bytes()]).exit_code, 0);
    let (rules, file, data) = (fixture.path("rules.toml"), fixture.path("refund.csv"), fixture.path("books"));
    fs::write(&rules, "[every]\nact = \"transfer\"\ncurrency = \"EUR\"\ndebit_account = \"1\"\n").unwrap();
    fixture.exec(&json!({"op": "create_accounts", "events": [{"id": 1, "ledger": 978, "code": 1001}]}));
    let spellings = [
        "DE89370400440532013000",
        "de89\u{a0}3704\u{a0}0044\u{a0}0532\u{a0}0130\u{a0}00",
        "IBAN DE89-3704-0044-0532-0130-00",
    ];
    for (number, iban) in spellings.iter().enumerate() {
        fs::write(&file, format!("id,credit_account,amount\nR-{number},{iban},1.00\n")).unwrap();
        let paid =
            run(&["batch", "submit", text(&file), "--rules", text(&rules), "--data", text(&data)], b"");
        assert_eq!(code(&paid), 0, "{iban}: {}", stderr_text(&paid));
    }
    let account_view = run(&["account", "DE89 3704 0044 0532 0130 00", "--data", text(&data), "--json"], b"");
    assert!(
        stdout_text(&account_view).replace(' ', "").contains("\"credits_posted\":\"800\""),
        "{}{}",
        stdout_text(&account_view),
        stderr_text(&account_view)
    );
}

#[test]
fn duplicate_column_is_selected_by_number() {
    let rows =
        "date,number,account,amount,currency,amount,currency\n2026-03-02,1,7,-15000.00,JPY,-92.50,EUR\n";
    let imported = ImportFixture::new().import(NUMBERED_ROWS_MAPPING, &[rows.as_bytes()]);
    assert!(
        imported.exit_code == 2 && imported.errors.contains("by its number: 4 or 6"),
        "{}",
        imported.errors
    );
    let fixture = ImportFixture::new();
    let map = NUMBERED_ROWS_MAPPING
        .replace("column = \"amount\"", "column = 6")
        .replace("id = \"derived\"", "id = \"number\"");
    assert_eq!(fixture.import(&map, &[rows.as_bytes()]).exit_code, 0);
    assert_eq!(fixture.amounts(7), [-9_250]);
    let in_yen = ImportFixture::new().import(&map.replace("column = 6", "column = 4"), &[rows.as_bytes()]);
    assert!(in_yen.errors.contains("'JPY' is not EUR"), "{}", in_yen.errors);
}

#[test]
fn uncertain_guesses_are_flagged() {
    let fixture = ImportFixture::new();
    let guess = |rows: &str| {
        let file = fixture.path("export.csv");
        fs::write(&file, rows).unwrap();
        let output = run(&["import", "--guess", text(&file)], b"");
        (stdout_text(&output), stderr_text(&output))
    };
    let (map, _) = guess(
        "Date,Text,Type,Amount,Currency\n2026-03-02,Pay,Credit,2500.00,EUR\n2026-03-13,Rent,Debit,650.00,EUR\n2026-03-14,Plan,Neutral,1.00,EUR\n",
    );
    assert!(map.contains("credit = [\"Credit\"]\ndebit = [\"Debit\"]"), "{map}");
    assert!(map.contains("when = { \"Type\" = [\"Neutral\"] }"), "{map}");
    // The direction is in an unnamed column, and the accounts belong to counterparties.
    let (map, warnings) = guess(
        "Buchungstag;Empfänger;IBAN;Umsatz; \n02.03.2026;Vermieter;DE89370400440532013000;650,00;S\n15.03.2026;Firma;DE02120300000000202051;2100,50;H\n",
    );
    assert!(map.contains("[amount.sign]\ncolumn = 5\ncredit = [\"H\"]\ndebit = [\"S\"]"), "{map}");
    assert!(
        map.contains("CHECK: the account's number") && warnings.contains("those of payers and payees"),
        "{map}{warnings}"
    );
    let (map, warnings) =
        guess("Date,Text,Amount,Amount\n2026-03-02,a,-15000,-92.50\n2026-03-13,b,-20.00,-20.00\n");
    assert!(
        map.contains("column = 3") && warnings.contains("columns 3 and 4 are both named Amount"),
        "{map}{warnings}"
    );
    let (_, warnings) = guess("Date,Text,Amount\n2026-03-02,a,5.00\n2026-03-13,b,20.00\n");
    assert!(warnings.contains("no amount in column Amount is negative"), "{warnings}");
}

#[test]
fn a_pipe_is_read_as_a_file() {
    let fixture = ImportFixture::new();
    let rows = b"date,number,account,amount\n2026-03-02,1,7,5.00\n";
    assert_eq!(fixture.import(NUMBERED_ROWS_MAPPING, &[rows]).exit_code, 0);
    let piped = run(
        &[
            "import",
            "/dev/stdin",
            "--map",
            text(&fixture.path("map.toml")),
            "--data",
            text(&fixture.path("books")),
            "--json",
        ],
        rows,
    );
    let imported: Value = serde_json::from_str(&stdout_text(&piped)).unwrap();
    assert_eq!((code(&piped), &imported["present"]), (0, &json!(1)), "{}", stderr_text(&piped));
}

/// Pairs of comma-separated cells: as the bank writes them, and as a spreadsheet saves them.
const RESAVED_CELLS: &[(&str, &str)] = &[
    ("2026-03-02,\"Rent\r\nMarch\"", "2026-03-02,\"Rent\nMarch\""),
    ("2026-03-02,02.03.26", "2026-03-02,02.03.2026"),
    ("2026-03-02 14:05:33,x", "2026-03-02 14:05,x"),
    ("2026-03-02 14:05:33,000123", "2026-03-02 14:05,123"),
    ("2026-03-02,12.50", "2026-03-02,12.5"),
    ("2026-03-02,10:05", "2026-03-02,10:05:00"),
    ("2026-03-02,OCT-1", "2026-03-02,01-Oct"),
    ("2026-03-02,1017", "2026-03-02,\"1,017.00\""),
    ("2026-03-02,\"=\"\"1017\"\"\"", "2026-03-02,1017"),
];

#[test]
fn key_cells_reformatted_by_a_spreadsheet_match_the_same_row() {
    let map = "key = [\"Date\", \"Ref\", \"Amount\"]\n[ledger]\nnumber = 978\n[date]\ncolumn = \"Date\"\nformat = \"%Y-%m-%d\"\n\
               [amount]\ncolumn = \"Amount\"\ndecimals = 2\n[account]\nname = \"7\"\nid = \"number\"\ncode = 1\n";
    let file = |row: &str| format!("Date,Ref,Amount\r\n{row},5.00\r\n{row},5.00\r\n").into_bytes();
    for (bank, saved) in RESAVED_CELLS {
        for files in [[file(bank), file(saved)], [file(saved), file(bank)]] {
            let fixture = ImportFixture::new();
            for (file, (posted, present)) in files.iter().zip([(2, 0), (0, 2)]) {
                let imported = fixture.import(map, &[file]);
                let counts = (imported.exit_code, &imported.summary["posted"], &imported.summary["present"]);
                assert_eq!(
                    counts,
                    (0, &json!(posted), &json!(present)),
                    "{bank} {saved}: {}",
                    imported.errors
                );
            }
            let combined = ImportFixture::new().import(map, &[&files[0], &files[1]]);
            assert_eq!((combined.exit_code, &combined.summary["posted"]), (0, &json!(2)), "{bank} {saved}");
        }
    }
}

#[test]
fn balance_and_total_rows_are_skipped() {
    let fixture = ImportFixture::new();
    let rows = "date,account,text,amount\n01.03.2025,7,Anfangssaldo,100.00\n03.03.2025,7,pay,50.00\n04.03.2025,7,gas,-20.00\n04.03.2025,7,Endsaldo,130.00\n";
    let imported = fixture.import(SIGNED_AMOUNT_MAPPING, &[rows.as_bytes()]);
    assert_eq!((imported.exit_code, &imported.summary["posted"]), (0, &json!(2)), "{}", imported.errors);
    assert_eq!(imported.summary["passed_over"].as_array().unwrap().len(), 2);
    let list = "date,account,text,amount\n01.03.2025,7,a,1250.50\n01.03.2025,8,b,120.00\n01.03.2025,Summe,,1370.50\n";
    for map in [SIGNED_AMOUNT_MAPPING.to_owned(), SIGNED_AMOUNT_MAPPING.replace("id = \"number\"\n", "")] {
        let imported = ImportFixture::new().import(&map, &[list.as_bytes()]);
        let counts = (imported.exit_code, &imported.summary["posted"], &imported.summary["accounts"]);
        assert_eq!(counts, (0, &json!(2), &json!(2)), "{}", imported.errors);
    }
}

#[test]
fn unconfirmed_balance_or_total_rejects_the_file_unless_it_is_skipped_or_unchecked() {
    for label in ["Opening balance", "Total"] {
        let rows = format!(
            "date,account,text,amount\n01.03.2025,7,{label},100.00\n03.03.2025,7,pay,50.00\n04.03.2025,7,gas,-20.00\n"
        );
        let fixture = ImportFixture::new();
        let rejected = fixture.import(SIGNED_AMOUNT_MAPPING, &[rows.as_bytes()]);
        let cause = format!("line 2: column \"text\": '{label}' may be a balance or a total");
        assert!(rejected.exit_code == 1 && rejected.errors.contains(&cause), "{}", rejected.errors);
        let skip = format!("{SIGNED_AMOUNT_MAPPING}[[skip]]\nwhen = {{ text = [\"{label}\"] }}\n");
        fixture.import(&skip, &[rows.as_bytes()]);
        assert_eq!(fixture.amounts(7), [5_000, -2_000]);
        let unchecked = format!("unchecked = [\"text\"]\n{SIGNED_AMOUNT_MAPPING}");
        assert_eq!(ImportFixture::new().import(&unchecked, &[rows.as_bytes()]).summary["posted"], json!(3));
    }
}

#[test]
fn pending_foreign_and_rounded_rows_reject_the_file_unless_their_column_is_unchecked() {
    let file = |rows: &[&str]| {
        format!("date,account,text,amount,currency,info\n03.03.2025,{}\n", rows.join("\n03.03.2025,"))
    };
    let valid = "7,a,5.00,EUR,";
    for (rows, column, cause) in [
        ([valid, "7,b,5.00,EUR,Umsatz vorgemerkt"], "info", "has not booked this row yet"),
        ([valid, "7,b,5.00,EUR,В обработке"], "info", "has not booked this row yet"),
        ([valid, "7,b,5.00,USD,"], "currency", "'USD' is not EUR"),
        (["7,a,5.00,欧元,", "7,b,5.00,美元,"], "currency", "'美元' differs from '欧元'"),
        ([valid, "6222020200012340000,b,5.00,EUR,"], "account", "only zeros after their 15th digit"),
        ([valid, "7,2025030312345670000,5.00,EUR,"], "text", "only zeros after their 15th digit"),
    ] {
        let (fixture, file) = (ImportFixture::new(), file(&rows));
        let ImportOutput { exit_code, errors, .. } =
            fixture.import(SIGNED_AMOUNT_MAPPING, &[file.as_bytes()]);
        let location = format!("line 3: column \"{column}\"");
        assert!(exit_code == 1 && errors.contains(&location) && errors.contains(cause), "{file}{errors}");
        let imported = fixture
            .import(&format!("unchecked = [\"{column}\"]\n{SIGNED_AMOUNT_MAPPING}"), &[file.as_bytes()]);
        assert_eq!((imported.exit_code, &imported.summary["posted"]), (0, &json!(2)), "{}", imported.errors);
    }
    for rows in [
        ["6222020200012345678,a,5.00,EUR,booked", "6222020200012340000,b,5.00,eur,"].as_slice(),
        &["6222020200012340,a,5.00,EUR,", "6222020200012340,b,5.00,,", "6222020200012340,c,5.00,EUR,"],
        &["7,0000000000001230000,5.00,EUR,"],
    ] {
        let imported = ImportFixture::new().import(SIGNED_AMOUNT_MAPPING, &[file(rows).as_bytes()]);
        assert_eq!((imported.exit_code, imported.errors), (0, String::new()), "{rows:?}");
    }
}

#[test]
fn row_that_was_pending_is_posted_once_when_it_is_booked() {
    let fixture = ImportFixture::new();
    let map = format!("skip = [{{ when = {{ state = [\"pending\"] }} }}]\n{SIGNED_AMOUNT_MAPPING}");
    let file = |row: &str| format!("date,account,text,amount,state\n02.03.2025,7,a,1.00,booked\n{row}\n");
    let (pending, booked) = (file("03.03.2025,7,b,100.00,Pending"), file("04.03.2025,7,b,100.00,booked"));
    for (map, file, exit_code) in
        [(SIGNED_AMOUNT_MAPPING, &pending, 1), (&map, &pending, 0), (&map, &booked, 0)]
    {
        assert_eq!(fixture.import(map, &[file.as_bytes()]).exit_code, exit_code, "{file}");
    }
    assert_eq!(fixture.amounts(7), [100, 10_000]);
}

#[test]
fn row_dated_far_ahead_is_rejected() {
    let imported = ImportFixture::new()
        .import(SIGNED_AMOUNT_MAPPING, &[b"date,account,text,amount\n03.03.2062,7,a,5.00\n"]);
    assert!(
        imported.exit_code == 1 && imported.errors.contains("2062-03-03 is in the future"),
        "{}",
        imported.errors
    );
}

#[test]
fn guess_skips_unbooked_rows_and_detects_all_currencies() {
    let fixture = ImportFixture::new();
    let guess = |rows: &str| {
        let file = fixture.path("export.csv");
        fs::write(&file, rows).unwrap();
        let output = run(&["import", "--guess", text(&file)], b"");
        (stdout_text(&output), stderr_text(&output))
    };
    let (map, _) =
        guess("Date,Text,Amount,Info\n2026-03-02,a,-5.00,Umsatz gebucht\n2026-03-03,b,9.00,Umsatz gebucht\n");
    assert!(map.contains("when = { \"Info\" = [\"Umsatz vorgemerkt\"] }"), "{map}");
    let (map, warnings) = guess("Date,Text,Amount,Currency\n2026-03-02,a,-5.00,EUR\n2026-03-03,b,9.00,USD\n");
    assert!(map.contains("column = \"Currency\"\nvalues = { \"EUR\" = 978, \"USD\" = 840 }"), "{map}");
    assert!(warnings.contains("contains EUR, USD, but an account has one currency"), "{warnings}");
}
