//! Duplicate detection: a corrected file pays the rejected items and never repeats paid ones. A check against
//! the ledger predicts its rejections.

use super::{Bank, run};
use crate::fen::{code, stderr_text, stdout_text, text};
use serde_json::json;

const FIRST_SALARY_FILE_CSV: &str = "id,act,debit_account,credit_account,amount,currency\n\
                     SAL-1,transfer,1000,1,1000.00,CNY\n\
                     SAL-2,transfer,1000,2,2000.00,CNY\n\
                     SAL-3,transfer,1000,33,3000.00,CNY\n";

impl Bank {
    /// Returns a customer's credits in fen, excluding the 10.00 that each starts with.
    fn received_amount(&self, account: u128) -> u64 {
        let mut session = self.session();
        let found = session.send(&json!({"op": "lookup_accounts", "ids": [account]}).to_string());
        session.finish();
        let credits: u64 = found["results"][0]["credits_posted"].as_str().unwrap().parse().unwrap();
        credits - 1_000
    }
}

#[test]
fn corrected_file_is_held_until_confirmed() {
    let bank = Bank::open();
    let first = bank.file("salaries.csv", FIRST_SALARY_FILE_CSV);
    let corrected = bank.file("corrected.csv", &FIRST_SALARY_FILE_CSV.replace(",33,", ",3,"));
    assert_eq!(bank.batch(&["submit", text(&first), "--message-id", "FIRST"]).1[0]["taken"], 2);

    let (exit, found) = bank.batch(&["check", text(&corrected)]);
    assert_eq!((exit, &found[0]["repeats"]), (1, &json!(2)));
    let duplicate = &found[0]["repeated"][1];
    assert_eq!([&duplicate["id"], &duplicate["earlier_message_id"]], [&json!("SAL-2"), &json!("FIRST")]);

    let output = bank.rejection(&["submit", text(&corrected)]);
    assert!(
        output.contains("--confirm-repeats") && output.contains("'SAL-1': 1000.00 CNY, paid by 'FIRST'"),
        "{output}"
    );
    assert_eq!(
        [1, 2, 3].map(|account| bank.received_amount(account)),
        [100_000, 200_000, 0],
        "no item of the file is posted"
    );
    assert_eq!(bank.batch(&["status"]).1.len(), 1, "the file is not in the registry");

    // Without the items that were already paid, the file is accepted immediately.
    let rest = bank.file(
        "rest.csv",
        &FIRST_SALARY_FILE_CSV
            .replace(",33,", ",3,")
            .replace("SAL-1,transfer,1000,1,1000.00,CNY\n", "")
            .replace("SAL-2,transfer,1000,2,2000.00,CNY\n", ""),
    );
    assert_eq!(bank.batch(&["submit", text(&rest)]).0, 0);
    assert_eq!([1, 2, 3].map(|account| bank.received_amount(account)), [100_000, 200_000, 300_000]);

    // A confirmed second payment is made. Repeating the command has no effect and needs no confirmation.
    assert_eq!(bank.batch(&["submit", text(&corrected), "--confirm-repeats"]).0, 0);
    assert_eq!(bank.batch(&["submit", text(&corrected)]).0, 0);
    assert_eq!([1, 2, 3].map(|account| bank.received_amount(account)), [200_000, 400_000, 600_000]);
}

#[test]
fn reused_id_is_new_if_date_differs_and_a_correction_if_amount_differs() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let wages = |day: &str, amount: &str| {
        format!(
            "id,act,debit_account,credit_account,amount,currency,on\nSAL-1,transfer,1000,1,{amount},CNY,{day}\n"
        )
    };
    let march = bank.file("march.csv", &wages("2026-03-02", "5.00"));
    assert_eq!(bank.batch(&["submit", text(&march)]).0, 0);
    let april = bank.file("april.csv", &wages("2026-04-02", "5.00"));
    assert_eq!(bank.batch(&["submit", text(&april)]).1[0]["state"], "waits");
    let bonus = bank.file("bonus.csv", &wages("2026-03-02", "6.00"));
    for arguments in [&["submit", text(&bonus)][..], &["submit", text(&bonus), "--only-new"]] {
        let output = bank.rejection(arguments);
        assert!(
            output.contains("'SAL-1': 5.00 CNY was paid by") && output.contains("but this file has 6.00"),
            "{output}"
        );
    }
    assert_eq!(bank.batch(&["submit", text(&bonus), "--confirm-repeats"]).0, 0);
    // For a corrected file, a payment that another file has scheduled counts as already paid.
    let again = bank
        .file("again.csv", &(wages("2026-04-02", "5.00") + "SAL-2,transfer,1000,2,1.00,CNY,2026-04-02\n"));
    let output = bank.rejection(&["submit", text(&again), "--message-id", "AGAIN"]);
    assert!(output.contains("to be paid by"), "{output}");
    assert_eq!(bank.received_amount(1), 1_100);
}

/// The earlier file and its outcomes are in another directory, so the duplicates are found in the ledger
/// itself.
#[test]
fn duplicates_from_another_directory_are_found_in_the_ledger() {
    let bank = Bank::open();
    let (first, corrected) = (
        bank.file("salaries.csv", FIRST_SALARY_FILE_CSV),
        bank.file("corrected.csv", &FIRST_SALARY_FILE_CSV.replace(",33,", ",3,")),
    );
    let other_dir = bank.directory.path().join("there");
    bank.batch(&["submit", text(&first), "--message-id", "FIRST", "--files", text(&other_dir)]);
    let output = bank.rejection(&["submit", text(&corrected)]);
    assert!(output.contains("2 items are paid by an earlier file"), "{output}");
}

#[test]
fn check_predicts_ledger_rejections() {
    let bank = Bank::open();
    let file = bank.file(
        "mixed.csv",
        "id,act,debit_account,credit_account,loan_id,product_id,amount,currency,periods\n\
         A,transfer,1000,33,,,1.00,CNY,\n\
         B,transfer,1,2,,,10.01,CNY,\n\
         C,transfer,1,2,,,4.00,CNY,\n\
         D,transfer,1,2,,,6.01,CNY,\n\
         E,transfer,2,3,,,14.00,CNY,\n\
         F,repay,1,,77,,1.00,CNY,\n\
         G,disburse,,1,501,8,1000.00,CNY,5\n\
         H,disburse,,1,502,7,1000.00,CNY,5\n\
         I,transfer,1000,2,,,1.00,EUR,\n\
         J,disburse,,1,503,7,400.00,CNY,5\n",
    );
    let (exit, found) = bank.batch(&["check", text(&file)]);
    let rejected: Vec<_> = found[0]["refused"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| format!("{} {}", item["id"].as_str().unwrap(), item["reason"].as_str().unwrap()))
        .collect();
    assert_eq!(exit, 1);
    assert_eq!(rejected, ["A AC01", "B AM04", "D AM04", "F RR09", "G AG01", "I AM03", "J AM02"]);
    // The ledger rejects the same items.
    bank.batch(&["submit", text(&file), "--message-id", "MIXED"]);
    let result = bank.result("MIXED", "csv");
    let codes: Vec<&str> = result
        .lines()
        .filter(|line| line.contains("RJCT"))
        .map(|line| line.split(',').nth(2).unwrap())
        .collect();
    assert_eq!(codes, ["A", "B", "D", "F", "G", "I", "J"], "{result}");
    let data = bank.data();
    let output = run(&["batch", "check", text(&file), "--message-id", "MIXED", "--data", text(&data)], b"");
    assert_eq!((code(&output), stderr_text(&output)), (0, String::new()));
    assert!(stdout_text(&output).contains("already submitted and is done"), "{}", stdout_text(&output));
}

#[test]
fn moved_booking_date_is_reported() {
    let bank = Bank::open();
    let loans = "id,act,credit_account,product_id,amount,currency,periods,on\n\
                 A,disburse,1,7,1000.00,CNY,5,2026-03-01\nB,disburse,2,7,1000.00,CNY,5,2026-03-02\n";
    let (file, rules) =
        (bank.file("loans.csv", loans), bank.file("rules.toml", "[dates]\npast = \"as_stated\"\n"));
    let (_, found) = bank.batch(&["check", text(&file)]);
    assert_eq!(
        [&found[0]["moved"][0]["stated"], &found[0]["moved"][0]["why"], &found[0]["moved"][0]["items"]],
        [&json!("2026-03-01"), &json!("past"), &json!(1)]
    );
    // A new ledger starts on the date of the first loan, and the second loan waits for its own date.
    let (exit, lines) = bank.batch(&["submit", text(&file), "--rules", text(&rules), "--message-id", "M"]);
    assert_eq!(
        [&lines[0]["state"], &lines[0]["next_on"], &lines[0]["taken"], &lines[0]["refused"]],
        [&json!("waits"), &json!("2026-03-02"), &json!(1), &json!(0)]
    );
    assert_eq!(exit, 0);
    let lines = bank.day_end("2026-03-01");
    assert_eq!([&lines[0]["state"], &lines[0]["taken"]], [&json!("done"), &json!(2)], "{lines:?}");
    // Once the ledger has a business date, past-dated items are booked on it, and the submission reports
    // that.
    let late = bank.file(
        "late.csv",
        "id,act,credit_account,product_id,amount,currency,periods,on\n\
                                      C,disburse,3,7,1000.00,CNY,5,2026-02-01\n",
    );
    let data = bank.data();
    let output = run(&["batch", "submit", text(&late), "--data", text(&data)], b"");
    let output = stdout_text(&output);
    assert!(
        output
            .contains("1 item for 2026-02-01 will be booked on 2026-03-02 instead: that day is in the past"),
        "{output}"
    );
}

/// A payment list without dates, as a member of staff would send it.
const UNDATED_PAYMENT_LIST: &str = "id,act,debit_account,credit_account,amount,currency\n\
                    OCT-01,transfer,1000,1,32.50,CNY\nOCT-02,transfer,1000,2,28.00,CNY\n";

#[test]
fn resent_list_is_held_until_the_next_month() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let list = bank.file("list.csv", UNDATED_PAYMENT_LIST);
    assert_eq!(bank.batch(&["submit", text(&list)]).0, 0);
    // Files from earlier releases have no index.
    for directory in std::fs::read_dir(bank.data().join("batches")).unwrap() {
        std::fs::remove_file(directory.unwrap().path().join("payments.index")).unwrap();
    }
    for (day, saved) in [
        ("2026-03-02", UNDATED_PAYMENT_LIST.replace('\n', "\r\n")),
        ("2026-03-15", UNDATED_PAYMENT_LIST.replace(',', ";")),
    ] {
        bank.day_end(day);
        let output = bank.rejection(&["submit", text(&bank.file("again.csv", &saved))]);
        assert!(
            output.contains("2 items are paid by an earlier file")
                && output.contains("the file has no new items"),
            "{output}"
        );
    }
    bank.day_end("2026-03-31");
    let next = bank.file("next.csv", &format!("{UNDATED_PAYMENT_LIST}\n"));
    assert_eq!(bank.batch(&["submit", text(&next)]).0, 0, "April's salaries are not duplicates");
    assert_eq!(bank.received_amount(1), 6_500);
}

#[test]
fn only_new_flag_pays_just_the_new_items() {
    let bank = Bank::open();
    assert_eq!(bank.batch(&["submit", text(&bank.file("list.csv", UNDATED_PAYMENT_LIST))]).0, 0);
    let corrected =
        bank.file("corrected.csv", &format!("{UNDATED_PAYMENT_LIST}OCT-03,transfer,1000,3,1.00,CNY\n"));
    let (_, found) = bank.batch(&["check", text(&corrected)]);
    assert_eq!((&found[0]["repeats"], &found[0]["new_items"][0]["id"]), (&json!(2), &json!("OCT-03")));
    for _again in 0..2 {
        let (exit, output) = bank.batch(&["submit", text(&corrected), "--only-new"]);
        assert_eq!((exit, &output[0]["taken"], &output[0]["refused"]), (0, &json!(1), &json!(2)));
    }
    assert_eq!([1, 2, 3].map(|account| bank.received_amount(account)), [3_250, 2_800, 100]);
    let output = bank.rejection(&["submit", text(&corrected)]);
    assert!(output.contains("only the new payments in this file were accepted"), "{output}");
    let output = bank.rejection(&[
        "submit",
        text(&bank.file("none.csv", &format!("{UNDATED_PAYMENT_LIST}\n"))),
        "--only-new",
    ]);
    assert!(output.contains("the file has no new items: earlier files already paid"), "{output}");
}

#[test]
fn regenerated_list_is_held_next_day_but_not_next_week() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let wages = |day: &str| {
        let rows = [1, 2, 3].map(|person| format!("W-{person},transfer,1000,{person},5.00,CNY,{day}\n"));
        format!("id,act,debit_account,credit_account,amount,currency,on\n{}", rows.concat())
    };
    assert_eq!(bank.batch(&["submit", text(&bank.file("a.csv", &wages("2026-03-02")))]).0, 0);
    let again = wages("2026-03-03").replace("W-3", "W-4");
    let output = bank.rejection(&["submit", text(&bank.file("b.csv", &again))]);
    assert!(output.contains("2 items are paid") && output.contains("1 item is new"), "{output}");
    let payouts = wages("2026-03-03").replace("W-", "X-");
    assert_eq!(
        bank.batch(&["submit", text(&bank.file("c.csv", &payouts))]).0,
        0,
        "different ids are not duplicates"
    );
    assert_eq!(bank.batch(&["submit", text(&bank.file("d.csv", &wages("2026-03-09")))]).0, 0);
}

#[test]
fn payments_with_one_id_are_distinguished_by_instruction_id() {
    let bank = Bank::open();
    bank.day_end("2026-03-01");
    let list = "id,instruction_id,act,debit_account,credit_account,amount,currency,remittance\n\
                PAY,1,transfer,1000,1,5.00,CNY,for Ann\nPAY,2,transfer,1000,2,6.00,CNY,for Bo\nPAY,2,transfer,1000,2,6.00,CNY,for Bo\n";
    let file = bank.file("list.csv", list);
    let (exit, output) = bank.batch(&["submit", text(&file), "--message-id", "PAY"]);
    assert_eq!((exit, &output[0]["taken"], &output[0]["refused"]), (1, &json!(2), &json!(1)));
    assert_eq!([1, 2].map(|account| bank.received_amount(account)), [500, 600]);
    let again =
        bank.file("again.csv", &list.lines().take(3).fold(String::new(), |all, line| all + line + "\n"));
    let other_dir = bank.directory.path().join("there");
    for files in [bank.data().join("batches"), other_dir] {
        let (_, found) = bank.batch(&["check", text(&again), "--files", text(&files)]);
        assert_eq!(found[0]["repeats"], 2, "{found:?}");
    }
    let statement = || {
        let data = bank.data();
        stdout_text(&run(&["batch", "statement", "2", "--from", "2026-03-02", "--data", text(&data)], b""))
    };
    assert!(statement().contains("for Bo") && !statement().contains("for Ann"), "{}", statement());
    bank.batch(&["erase", "PAY", "--item", "PAY"]);
    assert!(!statement().contains("for Bo"), "erasing an id erases all items with that id");
}
