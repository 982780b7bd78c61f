//! Collecting on loans: standing repayments, repeated files, receipts, promises, losses and erasure. The loans are free
//! of interest, so that every figure can be checked by hand.

use super::fen;
use super::nodes::Nodes;
use crate::lender::{Lender, PRODUCT};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

#[test]
fn standing_repayments_collect_only_what_is_owed() {
    let lender = Lender::open();
    lender.all(&[
        "pay 10 1001 5000.00",
        "pay 1002 10 1170.00",
        "account open 1003 --currency CNY",
        "pay 10 1003 500.00",
    ]);
    // Loan 1 is settled by 500.00, 500.00 and 200.00. Loan 2 takes the last 30.00 of one account, then 70.00 of another.
    lender.write(
        "standing.csv",
        "id,act,loan_id,debit_account,amount,currency\nA,repay,1,,500.00,CNY\nB,repay,1,,500.00,CNY\n\
         C-1,repay,2,1002,due,CNY\nC-2,repay,2,1003,due,CNY\n",
    );
    lender.ok("batch standing create standing.csv --every month --from 2026-02-15 --by anna");
    lender.ok("day-end run --through 2026-02-15");
    assert_eq!([1001, 1002, 1003].map(|account| lender.balance(account)), [520_000, 0, 43_000]);
    assert!(lender.ok("batch status").contains("1100.00 CNY"));
    lender.ok("day-end run --through 2026-04-15");
    let loan = lender.json("loan 1");
    assert_eq!(
        (lender.balance(1001), &loan["state"], &loan["overpaid"]),
        (500_000, &json!("closed"), &json!("0"))
    );
}

#[test]
fn instruction_that_can_never_pay_is_rejected() {
    let lender = Lender::open();
    lender.ok("account open 20 --currency EUR --bank");
    lender.write(
        "standing.csv",
        "id,act,debit_account,credit_account,loan_id,amount,currency,on\nmissing,transfer,1001,77,,1.00,CNY,\n\
         euro,transfer,1001,20,,1.00,CNY,\nself,transfer,1001,1001,,1.00,CNY,\nno loan,repay,1001,,77,1.00,CNY,\n\
         euro loan,repay,20,,1,1.00,EUR,\nended,transfer,1001,10,,1.00,CNY,2026-07-01\nfine,transfer,1001,10,,9000.00,CNY,\n",
    );
    let printed =
        lender.exits(1, "batch standing create standing.csv --every month --until 2026-06-30 --json");
    let summary: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!(
        (&summary["given"], summary["refused"].as_array().unwrap().len()),
        (&json!(1), 6),
        "{summary}"
    );
}

#[test]
fn ledger_does_not_close_a_day_before_its_instructions() {
    let lender = Lender::open();
    lender.write("standing.csv", "id,act,loan_id,amount,currency,on\nA,repay,1,due,CNY,2026-02-15\n");
    lender.ok("batch standing create standing.csv --every month");
    let data = lender.directory.path().join("books");
    for (day, status) in
        [("15", "standing_instructions_due"), ("14", "created"), ("15", "standing_instructions_due")]
    {
        let line = json!({"op": "day_end", "through": format!("2026-02-{day}")}).to_string();
        let printed = fen::stdout_text(&fen::run(&["exec", "--data", fen::text(&data)], line.as_bytes()));
        assert!(printed.contains(&format!("\"{status}\"")), "{day}: {printed}");
    }
}

#[test]
fn repeated_disbursements_and_receipts_are_held() {
    let lender = Lender::open();
    let loans = "id,act,product_id,loan_id,credit_account,amount,currency,periods,annual_rate\nD3,disburse,2,3,1001,600.00,CNY,6,0\n";
    lender.write("loans.csv", loans);
    lender.all(&["batch submit loans.csv", "day-end run --through 2026-03-31"]);
    lender.write("loans.csv", &format!("{loans}D4,disburse,2,4,1002,600.00,CNY,6,0\n"));
    assert!(lender.exits(1, "batch submit loans.csv").contains("AM05"));
    // The same row id and amount for another loan are a new payment.
    lender.write("loans.csv", &loans.replace(",2,3,", ",2,5,"));
    lender.ok("batch submit loans.csv");
    for (loan, code) in [(1, 0), (2, 1)] {
        lender.write(
            "paid.csv",
            &format!("id,act,loan_id,debit_account,amount,currency\nT1,repay,{loan},10,100.00,CNY\n"),
        );
        lender.exits(code, "batch submit paid.csv");
    }
    assert_eq!([1, 2].map(|loan| lender.principal_paid(loan)), ["10000", "0"]);
}

#[test]
fn closed_end_loan_has_one_draw() {
    let lender = Lender::open();
    lender.write("product.toml", &format!("id = \"3\"\nline = \"closed_end\"\n{PRODUCT}"));
    lender.ok("product product.toml");
    for (id, code) in [("A", 0), ("B", 1)] {
        let row = format!("{id},disburse,3,3,1001,600.00,CNY,6,0");
        lender.write(
            "loans.csv",
            &format!("id,act,product_id,loan_id,credit_account,amount,currency,periods,annual_rate\n{row}\n"),
        );
        lender.exits(code, "batch submit loans.csv");
    }
    assert_eq!(lender.json("loan 3")["drawn"], "60000");
}

/// Books receipts that quote a loan, an account, a telephone number and nothing usable.
fn receive_money(lender: &Lender) {
    lender.all(&[
        "customer 1001 --name Anna --phone 5550101",
        "customer 1002 --name Bo",
        "day-end run --through 2026-02-19",
    ]);
    let header = "id,act,debit_account,loan_id,debtor_name,remittance,amount,currency,on";
    lender.write(
        "paid.csv",
        &format!(
            "{header}\nT1,receive,10,1,,,10.00,CNY,2026-02-15\nT2,receive,10,1001,,,20.00,CNY,2026-02-15\n\
             T3,receive,10,oops,555-0101,,70.00,CNY,2026-02-15\nT4,receive,10,22,Bo,,100.00,CNY,2026-02-15\n\
             T5,receive,10,,Chen,part 1 of 3,5.00,CNY,\n"
        ),
    );
    lender.all(&["batch submit paid.csv", "batch submit paid.csv"]);
    assert_eq!(lender.principal_paid(1), "10000");
    let list = lender.json("suspense");
    let row =
        |id: &str| list["receipts"].as_array().unwrap().iter().find(|row| row["sender_id"] == id).cloned();
    assert_eq!(list["receipts"].as_array().unwrap().len(), 2, "{list}");
    assert_eq!(row("T4").unwrap()["suggestions"], json!([{"loan_id": "2", "by": "name"}]), "{list}");
    assert_eq!(row("T5").unwrap()["suggestions"], json!([{"loan_id": "1", "by": "number"}]), "{list}");
    lender.all(&["suspense assign T4 --loan 2", "suspense return T5"]);
    lender.exits(1, "suspense assign T5 --loan 1");
    for resolved in ["T4", "T5"] {
        let id = row(resolved).unwrap()["id"].as_str().unwrap().to_owned();
        assert!(lender.exits(1, &format!("reverse {id}")).contains("already assigned or returned"));
    }
    let first = &lender.json("loan 2")["instalments"][0];
    assert_eq!([&first["paid"]["principal"], &first["paid_late"]["principal"]], ["10000", "0"], "{first}");
    assert_eq!((lender.json("suspense"), lender.balance(10)), (json!({"receipts": []}), -20_000));

    // A known receipt is held although it now names a loan. Money for a written-off loan is a recovery.
    lender.ok("loan write-off 2");
    lender.write(
        "paid.csv",
        &format!("{header}\nT4,receive,10,2,,,100.00,CNY,2026-02-15\nT6,receive,10,2,,,40.00,CNY,\n"),
    );
    lender.exits(1, "batch submit paid.csv");
    lender.ok("batch submit paid.csv --only-new");
    assert_eq!(lender.json("loan 2")["recovered"], "4000");
    lender.ok("verify");
}

/// Each receipt is first assigned in vain. It is then assigned to two loans, returned and reversed at the same time.
fn resolve_receipts_from_several_desks(lender: &Lender) {
    let rows = (1..=4).map(|number| format!("R{number},receive,10,0.0{number},CNY\n"));
    lender.write(
        "odd.csv",
        &format!("id,act,debit_account,amount,currency\n{}", rows.collect::<Vec<_>>().concat()),
    );
    lender.ok("batch submit odd.csv");
    for receipt in lender.json("suspense")["receipts"].as_array().unwrap() {
        let id = receipt["id"].as_str().unwrap();
        lender.exits(1, &format!("suspense assign {id} --loan 1 --on 2026-01-01"));
        lender.exits(1, &format!("suspense return {id} --to 404"));
        let desks = [
            format!("suspense assign {id} --loan 1"),
            format!("suspense assign {id} --loan 2"),
            format!("suspense return {id} --to 1002"),
            format!("reverse {id}"),
        ];
        let successes = std::thread::scope(|scope| {
            let desks = desks.each_ref().map(|line| scope.spawn(|| lender.run(line).0 == 0));
            desks.map(|desk| desk.join().unwrap())
        });
        assert_eq!(successes.iter().filter(|success| **success).count(), 1, "{successes:?}");
    }
    let suspense = &lender.json("account ffffffff-ffff-ffff-0000-000000009cfb")["position"]["account"];
    assert_eq!(
        (&suspense["debits_posted"], lender.json("suspense")),
        (&suspense["credits_posted"], json!({"receipts": []}))
    );
}

#[test]
fn received_money_is_matched_or_waits_in_suspense() {
    let lender = Lender::open();
    receive_money(&lender);
    resolve_receipts_from_several_desks(&lender);
}

#[test]
fn reference_to_both_a_loan_and_another_account_is_only_suggested() {
    let lender = Lender::open();
    lender.ok("account open 2 --currency CNY");
    lender.write(
        "paid.csv",
        "id,act,debit_account,credit_account,amount,currency\nT1,receive,10,2,10.00,CNY\n",
    );
    lender.ok("batch submit paid.csv");
    assert_eq!(
        lender.json("suspense")["receipts"][0]["suggestions"],
        json!([{"loan_id": "2", "by": "number"}])
    );
}

#[test]
fn cluster_books_receipts_and_runs_instructions_at_a_rest_day_end() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "3", "node-1.toml"]);
    let endpoint = nodes.endpoints(&[1]).remove(0);
    let lender = Lender::at(["--endpoint", &endpoint]);
    receive_money(&lender);
    resolve_receipts_from_several_desks(&lender);

    let bank = lender.json("account open --currency CNY --bank")["id"].as_str().unwrap().to_owned();
    assert_eq!(bank.parse::<u128>().unwrap() >> 64, u128::from(u64::MAX), "every shard has a part of it");
    lender.write(
        "standing.csv",
        &format!("id,act,loan_id,debit_account,amount,currency,on\nA,repay,1,{bank},due,CNY,2026-03-15\n"),
    );
    lender.ok("batch standing create standing.csv --every month");
    let (_, _, reply) =
        crate::rest::request(&endpoint, "POST", "/v1/day-ends", "", r#"{"through": "2026-03-20"}"#);
    assert!(reply.contains("\"created\""), "{reply}");
    let second = &lender.json("loan 1")["instalments"][1];
    assert_eq!([&second["paid"]["principal"], &second["paid_late"]["principal"]], ["10000", "0"], "{second}");
}

#[test]
fn promises_count_the_borrowers_payments_by_value_date() {
    let lender = Lender::open();
    lender.all(&["account open 1003 --currency CNY", "pay 10 1003 500.00", "guarantee add 2 1003 500.00"]);
    lender.ok("day-end run --through 2026-02-19");
    assert!(lender.exits(1, "collections promise 1 9000.00 2026-02-25").contains("rejected"));
    lender.all(&["collections promise 1 100.00 2026-02-25", "collections promise 2 100.00 2026-02-25"]);
    lender.all(&["guarantee call 2 1003", "day-end run --through 2026-02-25", "loan repay 1 60.00"]);
    assert_eq!([lender.promise(1, 0), lender.promise(2, 0)], ["broken 0", "broken 0"]);
    lender.all(&["collections promise 1 50.00 2026-02-27", "loan repay 1 100.00 --on 2026-02-25"]);
    assert_eq!([lender.promise(1, 0), lender.promise(1, 1)], ["kept 10000", "open 0"]);
}

#[test]
fn forgiven_principal_is_a_loss() {
    let lender = Lender::open();
    lender.all(&[
        "day-end run --through 2026-03-09",
        "collections promise 1 500.00 2026-03-12",
        "loan settle 1 200.00",
    ]);
    lender.all(&["loan waive 2 300.00 --kind principal", "day-end run --through 2026-03-12"]);
    assert_eq!(lender.promise(1, 0), "broken 20000");
    // The second month-end must not count the waiver again.
    lender.all(&["day-end run --through 2026-03-31", "day-end run --through 2026-04-30"]);
    let rolls = lender.json("collections roll-rates --as-of 2026-03-31");
    let rolled = |to: &str| {
        rolls["rows"].as_array().unwrap().iter().find(|row| row["to"] == to).unwrap()["principal"].clone()
    };
    assert_eq!([rolled("repaid"), rolled("written_off")], ["20000", "130000"], "{rolls}");
    let vintages = lender.json("collections vintages");
    let lost: Vec<&Value> =
        vintages["rows"].as_array().unwrap().iter().map(|row| &row["written_off"]).collect();
    assert_eq!(lost, ["0", "0", "130000", "130000"], "{vintages}");
    let exported = lender.ok("export --what loans --as-of 2026-05-01");
    assert!(exported.contains(",100000,0,0,0") && exported.contains(",30000,0,0,0"), "{exported}");
}

#[test]
fn written_off_loan_is_still_collected() {
    let lender = Lender::open();
    lender.all(&["day-end run --through 2026-02-19", "loan write-off 1", "day-end run --through 2026-03-01"]);
    lender.all(&[
        "collections promise 1 200.00 2026-03-05",
        "loan recover 1 200.00",
        "day-end run --through 2026-03-31",
    ]);
    assert_eq!(lender.promise(1, 0), "kept 20000");
    let list = lender.json("collections list --written-off");
    let case = &list["loans"][0];
    assert_eq!(
        [&list["total"], &case["overdue"], &case["overdue_since"]],
        [&json!(1), &json!("100000"), &json!("2026-02-15")]
    );
}

fn contains_text(path: &Path, text: &str) -> bool {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().any(|entry| contains_text(&entry.unwrap().path(), text));
    }
    fs::read(path).unwrap().windows(text.len()).any(|window| window == text.as_bytes())
}

#[test]
fn erasure_covers_files_and_standing_instructions() {
    let lender = Lender::open();
    lender.all(&["account open 1003 --currency CNY", "customer 1003 --name Quirinus"]);
    let header = "id,act,debit_account,credit_account,debtor_name,creditor_name,amount,currency";
    lender.write(
        "wages.csv",
        &format!("{header}\nW1,transfer,10,1003,,Quirinus,3.00,CNY\nW2,transfer,10,1001,,Annabel,3.00,CNY\n"),
    );
    lender.write("rent.csv", &format!("{header}\nRENT,transfer,1003,10,Quirinus,,3.00,CNY\n"));
    lender.all(&[
        "batch submit wages.csv",
        "batch standing create rent.csv --every month",
        "day-end run --through 2026-01-16",
    ]);
    let books = lender.directory.path().join("books");
    assert!(contains_text(&books, "Quirinus"));
    lender.ok("customer erase 1003");
    assert!(!contains_text(&books, "Quirinus"));
    assert!(lender.ok("statement 10").contains("Annabel"), "other people's texts stay");
    assert_eq!(lender.json("batch standing list")["next_on"], Value::Null);
}
