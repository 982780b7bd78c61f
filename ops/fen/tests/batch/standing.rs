//! Standing instructions: submitted as a file and executed by day-end, once on each due date.

use super::{Bank, assert_all_created, fen};
use serde_json::{Value, json};

/// Returns the name, accepted item count and total of each file that day-end executed.
fn executed_files(lines: &[Value]) -> Vec<[&Value; 3]> {
    let files = lines.iter().filter(|line| !line["message_id"].is_null());
    files.map(|line| [&line["message_id"], &line["taken"], &line["taken_sum"]]).collect()
}

#[test]
fn day_end_executes_standing_instructions() {
    let bank = Bank::open();
    let mut session = bank.session();
    assert_all_created(
        &session.send(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7",
        "account_id": "9", "amount": "50000", "effective_on": "2026-03-02", "periods": 5})
            .to_string(),
        ),
    );
    session.finish();
    let file = bank.file(
        "standing.csv",
        "id,act,debit_account,credit_account,loan_id,amount,currency,on,remittance\n\
         RENT,transfer,1,2,,3.00,CNY,2026-03-05,Rent of flat 7\n\
         LOAN,repay,,,55,due,CNY,2026-04-02,\n\
         SPORT,transfer,3,2,,1.00,CNY,2026-03-05,\n\
         PAST,transfer,3,2,,1.00,CNY,2026-03-01,\n",
    );
    let create_args = ["standing", "create", fen::text(&file), "--every", "month", "--by", "anna"];
    let (exit, lines) = bank.batch(&create_args);
    assert_eq!((exit, &lines[0]["given"]), (1, &json!(3)));
    assert_eq!(lines[0]["refused"][0]["name"], "PAST");
    assert_eq!(bank.batch(&create_args).1[0]["known"], 3);
    let rules = bank.file("rules.toml", "[release]\nabove = \"2\"\n");
    let (_, lines) = bank.batch(&[
        "standing",
        "create",
        fen::text(&file),
        "--every",
        "month",
        "--rules",
        fen::text(&rules),
    ]);
    let reason = &lines[0]["refused"][0];
    assert!(
        reason["name"] == "RENT" && reason["reason"].as_str().unwrap().contains("second person"),
        "{reason}"
    );
    bank.batch(&["standing", "cancel", "SPORT", "--by", "bo"]);
    assert!(bank.rejection(&["standing", "cancel", "SPOT", "--by", "bo"]).contains("not_found"));

    let lines = bank.day_end("2026-04-05");
    let expected = [
        ["STANDING-2026-03-05", "1", "3.00"],
        ["STANDING-2026-04-02", "1", "107.75"],
        ["STANDING-2026-04-05", "1", "3.00"],
    ];
    let actual: Vec<[String; 3]> = executed_files(&lines)
        .iter()
        .map(|line| line.map(|value| value.to_string().replace('"', "")))
        .collect();
    assert_eq!(actual, expected, "{lines:?}");
    assert!(bank.result("STANDING-2026-04-02", "csv").contains("LOAN,repay,0,0,55,due,CNY,107.75,ACSC"));
    assert!(bank.result("STANDING-2026-04-02", "pain.002").contains(">107.75</InstdAmt>"));
    assert!(executed_files(&bank.day_end("2026-04-06")).is_empty(), "each day is executed once");

    let (_, list) = bank.batch(&["standing", "list"]);
    let next: Vec<[&Value; 2]> = list.iter().map(|line| [&line["name"], &line["next_on"]]).collect();
    let (loan, rent) = (json!("2026-05-02"), json!("2026-05-05"));
    assert_eq!(next, [[&json!("LOAN"), &loan], [&json!("RENT"), &rent], [&json!("SPORT"), &Value::Null]]);
    let mut session = bank.session();
    let accounts = session.send(r#"{"op": "lookup_accounts", "ids": [1, 9]}"#);
    let debits = [&accounts["results"][0]["debits_posted"], &accounts["results"][1]["debits_posted"]];
    assert_eq!(debits, ["600", "10775"]);
    session.finish();

    // A statement shows each payment with the payer's original remittance text, until that is erased.
    let data = bank.data();
    let statement = |from: &str| {
        let output = fen::run(&["batch", "statement", "2", "--from", from, "--data", fen::text(&data)], b"");
        fen::stdout_text(&output).matches("<Ustrd>Rent of flat 7</Ustrd>").count()
    };
    assert_eq!([statement("2026-03-05"), statement("2026-04-05")], [1, 1]);
    assert_eq!(list[1]["remittance"], "Rent of flat 7");
    assert_eq!(
        bank.batch(&["standing", "erase", "RENT"]),
        (0, vec![json!({"name": "RENT", "erased": true})])
    );
    bank.day_end("2026-05-05");
    assert_eq!([statement("2026-05-05"), statement("2026-04-05")], [0, 1]);
    assert_eq!(fen::code(&fen::run(&["verify", "--data", fen::text(&data)], b"")), 0);
}

#[test]
fn instruction_is_recognised_after_spreadsheet_resave() {
    let bank = Bank::open();
    for (id, outcome) in [("0017", "given"), ("17", "known"), ("18", "given")] {
        let list = format!(
            "id,act,debit_account,credit_account,amount,currency,on\n{id},transfer,3,2,1.00,CNY,2027-03-05\n"
        );
        let file = bank.file("list.csv", &list);
        let (_, lines) = bank.batch(&["standing", "create", fen::text(&file), "--every", "month"]);
        assert_eq!(lines[0][outcome], 1, "{id}: {lines:?}");
    }
}
