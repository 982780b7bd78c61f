//! A takings loan does what other loans do: it has a funder, sends business events, is reversed, and moves with an export.

use crate::lender::Lender;
use crate::nodes::Nodes;
use serde_json::{Value, json};

/// Returns the id that a loan's statement shows for its first posting with this name.
fn event_id(lender: &Lender, loan: u32, name: &str) -> String {
    let statement = lender.ok(&format!("statement --loan {loan}"));
    let rest = statement.split_once(name).unwrap().1;
    rest.split_whitespace().next().unwrap().to_owned()
}

/// Lends 1,000.00 for a fee of 100.00, and 500.00 by mistake. A funder provides half.
fn lend_and_collect(lender: &Lender) {
    lender.write("takings.toml", "id = \"4\"\nledger = 156\nfunders = [{ id = \"8\", share = \"50\" }]\n");
    let terms = "--product 4 --fee 100.00 --share 10 --final 2026-06-01";
    lender.all(&[
        "product takings.toml",
        "account open --currency CNY 1003",
        "account open --currency CNY 1004",
        &format!("takings disburse 1003 1000.00 {terms} --minimum 200.00 --id 400"),
        &format!("takings disburse 1004 500.00 {terms} --id 401"),
        "pay 1003 1001 1000.00",
        "guarantee add 400 1001 300.00",
    ]);
    let mistake = format!("reverse {}", event_id(lender, 401, "takings loan disbursed"));
    lender.all(&[&mistake, &mistake, "day-end run --through 2026-02-14", "guarantee call 400 1001"]);
    assert_eq!((lender.json("loan 401")["state"].clone(), lender.balance(1004)), (json!("cancelled"), 0));
    lender.all(&["pay 10 1003 2000.00 --id 77", "reverse 77", "pay 10 1003 3000.00"]);
    lender.ok(&format!("reverse {}", event_id(lender, 400, "takings loan repayment")));
    assert_eq!(lender.json("takings show 400")["repaid"], "30000");
    lender.all(&["pay 10 1003 9000.00", "day-end run --through 2026-02-28"]);
    assert_eq!(lender.balance(1003), 1_200_000 - 110_000);

    let statement = lender.ok("gl funder 4 8 2026-02");
    let closing: Vec<&str> = statement.lines().last().unwrap().split_whitespace().collect();
    assert_eq!(closing, ["closing", "balance", "500.00", "550.00"], "{statement}");
    let feed = lender.ok("feed");
    let events = feed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["event"].clone());
    let kinds: Vec<Value> =
        events.filter(|event| event["loan_id"] == "400").map(|event| event["kind"].clone()).collect();
    assert_eq!(kinds, ["loan_disbursed", "loan_collection_failed", "loan_overdue", "loan_settled"]);
}

#[test]
fn funded_loan_is_collected_and_an_export_replays_it() {
    let lender = Lender::open();
    lend_and_collect(&lender);
    lender.all(&[
        "verify",
        "export --what accounts --out a.csv",
        "export --out t.csv",
        "export --what loans --out l.ndjson",
    ]);
    let import = crate::fen::fen(&["import", "a.csv", "t.csv", "l.ndjson", "--data", "copy"])
        .current_dir(lender.directory.path())
        .output()
        .unwrap();
    let printed = crate::fen::stdout_text(&import) + &crate::fen::stderr_text(&import);
    assert!(import.status.success() && printed.contains(" 0 rejected"), "{printed}");
}

#[test]
fn funded_loan_is_collected_on_three_shards() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "3", "node-1.toml"]);
    let lender = Lender::at(["--endpoint", &nodes.endpoints(&[1])[0]]);
    lend_and_collect(&lender);
    lender.ok("verify");
}
