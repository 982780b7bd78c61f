//! Tests `fen loan correct` against twin books that never had the error, and against figures calculated by hand.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen::{code, run, stderr_text, stdout_text};
use crate::lender::Lender;
use crate::nodes::Nodes;
use serde_json::{Value, json};
use tempfile::TempDir;

/// A book with the loans 1, 2 and 3. Each is of 12,000.00 from 15 January, in twelve instalments of equal principal, and
/// has the account of its own number. Account 10 is the bank's.
struct Bank(TempDir);

impl Bank {
    fn lending_at(rate: &str) -> Self {
        let bank = Self(tempfile::tempdir().unwrap());
        for id in [1, 2, 3, 10] {
            bank.exec(&json!({"op": "create_accounts", "events": [{"id": id, "ledger": 156, "code": 1}]}));
        }
        bank.exec(&json!({"op": "put_product", "events": [{
            "id": "7", "ledger": 156, "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal",
            "interest_accrual": "per_period", "day_count": "30/360", "penalty_multiple": "1.5", "auto_debit": false,
        }]}));
        for id in 1..=3 {
            bank.exec(
                &json!({"op": "disburse", "id": 100 + id, "loan_id": id, "product_id": 7, "account_id": id,
                "amount": "1200000", "effective_on": "2026-01-15", "annual_rate": rate, "periods": 12}),
            );
        }
        bank.close_days("2026-02-14");
        bank
    }

    fn output(&self, line: &str, input: &str) -> (i32, String) {
        let arguments: Vec<&str> =
            line.split(' ').chain(["--data", self.0.path().to_str().unwrap()]).collect();
        let output = run(&arguments, input.as_bytes());
        let text = stdout_text(&output);
        (code(&output), if text.is_empty() { stderr_text(&output) } else { text })
    }

    fn fen(&self, line: &str) -> String {
        let (code, text) = self.output(line, "");
        assert_eq!(code, 0, "{line}: {text}");
        text
    }

    fn status(&self, command: &Value) -> String {
        let (_, text) = self.output("exec", &format!("{command}\n"));
        let reply: Value = serde_json::from_str(&text).unwrap();
        reply["results"][0]["status"].as_str().unwrap_or_else(|| panic!("{text}")).to_owned()
    }

    fn exec(&self, command: &Value) {
        assert_eq!(self.status(command), "created", "{command}");
    }

    fn close_days(&self, through: &str) {
        self.fen(&format!("day-end run --through {through}"));
    }

    fn repay(&self, id: u32, loan: u32, amount: &str) {
        self.exec(&json!({"op": "repay", "id": id, "loan_id": loan, "account_id": 10, "amount": amount}));
    }

    /// Runs a correction, and returns each loan's id, differences, refund and status.
    fn correct(&self, arguments: &str) -> Vec<String> {
        let (_, text) = self.output(&format!("loan correct {arguments} --json"), "");
        let result: Value = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{text}"));
        let row = |loan: &Value| {
            ["loan_id", "interest", "charges", "refund", "status"]
                .map(|key| loan[key].as_str().unwrap())
                .join(" ")
        };
        result["loans"].as_array().unwrap().iter().map(row).collect()
    }

    fn loan(&self, id: u32) -> Value {
        serde_json::from_str(&self.fen(&format!("loan {id} --json"))).unwrap()
    }

    /// Returns the loans, without the date of their last change of rate, and the balances of all accounts' codes.
    fn state(&self) -> (Vec<Value>, Vec<(u64, i128)>) {
        self.fen("verify");
        let mut loans: Vec<Value> = (1..=3).map(|id| self.loan(id)).collect();
        for loan in &mut loans {
            loan.as_object_mut().unwrap().remove("rate_since");
        }
        let (_, text) =
            self.output("exec", "{\"op\":\"query_accounts\",\"filter\":{\"ledger\":156,\"limit\":100}}\n");
        let accounts: Value = serde_json::from_str(&text).unwrap();
        let balance = |account: &Value| {
            let total = |side: &str| account[side].as_str().unwrap().parse::<i128>().unwrap();
            (account["code"].as_u64().unwrap(), total("debits_posted") - total("credits_posted"))
        };
        (
            loans,
            accounts["results"].as_array().unwrap_or_else(|| panic!("{text}")).iter().map(balance).collect(),
        )
    }

    /// Loan 1 pays what 18 % bills, loan 2 is settled at that rate, and loan 3 pays nothing. February is closed.
    fn with_history(self) -> Self {
        self.repay(201, 1, "118000");
        self.repay(202, 2, "1218000");
        self.close_days("2026-03-04");
        self.exec(&json!({"op": "close_period", "through": "2026-02-28"}));
        self
    }
}

#[test]
fn corrected_rate_equals_a_twin_that_never_had_the_error() {
    let (bank, twin) = (Bank::lending_at("18").with_history(), Bank::lending_at("12").with_history());
    twin.fen("loan refund 2 60.00");
    let (wrong, before) = ("--product 7 --annual-rate 12 --from 2026-01-01", bank.state());
    let change =
        json!({"op": "reschedule", "id": 300, "loan_id": 1, "rate": "12", "effective_on": "2026-01-15"});
    assert_eq!(bank.status(&change), "period_is_closed");

    // 0.5 % a month on 12,000.00 + 11,000.00 + ... + 1,000.00 is 390.00, of which the first month has 60.00.
    assert_eq!(bank.correct(wrong)[..2], ["1 -39000 0 0 ready", "2 -6000 0 6000 ready"]);
    assert_eq!(bank.state(), before);

    // A run that stopped after one loan is completed by a repetition.
    assert_eq!(bank.correct(&format!("{wrong} --loan 2 --approve 1")), ["2 -6000 0 6000 created"]);
    let letters = tempfile::tempdir().unwrap();
    let posted = bank.correct(&format!("{wrong} --approve 1 --letters {}", letters.path().display()));
    assert_eq!(posted[..2], ["1 -39000 0 0 created", "2 0 0 6000 exists"]);
    assert!((1..=3).all(|loan| letters.path().join(format!("correction-1-{loan}.pdf")).exists()));
    assert_eq!(bank.state(), twin.state());
    assert!(bank.correct(&format!("{wrong} --approve 2")).is_empty());

    bank.fen("loan correct --reverse 1 --approve 3");
    assert_eq!(bank.state(), before);
}

#[test]
fn higher_rate_starts_after_the_billed_instalments_and_spares_settled_loans() {
    let bank = Bank::lending_at("18").with_history();
    // 0.5 % a month on 11,000.00 + ... + 1,000.00.
    let wrong = "--loan 1,2 --annual-rate 24 --from 2026-01-15 --approve 1";
    assert_eq!(bank.correct(wrong), ["1 33000 0 0 created"]);
    assert_eq!(bank.correct(wrong), ["1 0 0 0 exists"]);
    assert_eq!((&bank.loan(1)["days_past_due"], &bank.loan(2)["state"]), (&json!(0), &json!("closed")));
    assert_eq!(
        bank.correct("--loan 1 --daily-rate 0.01 --from 2026-01-15"),
        ["1 0 0 0 rate_has_another_basis"]
    );
}

#[test]
fn rescheduling_is_not_reversed_once_the_borrower_has_paid_what_it_billed() {
    // February's instalment was billed at 18 %. Each change lowers or postpones the one of March.
    for (mut change, march) in [
        (json!({"rate": "12"}), Some("111000")),
        (json!({"rate": "12", "periods": 11, "first_due_on": "2026-03-15"}), Some("111000")),
        (json!({"periods": 23}), Some("66500")),
        (json!({"from": "2026-03-15", "to": "2026-04-01"}), None),
    ] {
        let bank = Bank::lending_at("18");
        bank.repay(201, 1, "118000");
        (change["op"], change["id"], change["loan_id"]) = ("reschedule".into(), 300.into(), 1.into());
        bank.exec(&change);
        bank.close_days("2026-03-14");
        if let Some(amount) = march {
            bank.repay(202, 1, amount);
        }
        bank.close_days("2026-03-20");
        assert_eq!(bank.loan(1)["days_past_due"], 0, "{change}");
        let status = bank.status(&json!({"op": "reverse", "id": 301, "event_id": 300}));
        assert_eq!(status, "raises_billed_instalments", "{change}");
        assert_eq!(bank.loan(1)["days_past_due"], 0, "{change}");
    }
}

#[test]
fn moved_payment_equals_a_twin_except_that_the_error_costs_no_penalty() {
    let (bank, twin) = (Bank::lending_at("12"), Bank::lending_at("12"));
    for (bank, loan) in [(&bank, 1), (&twin, 3)] {
        bank.repay(201, loan, "112000");
        bank.close_days("2026-02-24");
    }
    for _ in 0..2 {
        bank.fen("loan correct --payment 201 --to-loan 3 --approve 1");
    }
    let penalties = twin.loan(1)["overdue"]["penalties"].as_str().unwrap().parse::<u32>().unwrap();
    assert!(penalties > 0);
    twin.exec(
        &json!({"op": "waive", "id": 300, "loan_id": 1, "kind": "penalty", "amount": penalties.to_string()}),
    );
    assert_eq!(bank.state(), twin.state());
}

#[test]
fn wrong_fee_is_refunded_to_a_borrower_who_has_settled() {
    let bank = Bank::lending_at("12");
    bank.fen("loan charge 2 20.00");
    bank.repay(201, 2, "1214000");
    bank.close_days("2026-02-24");
    assert_eq!(
        bank.correct("--loan 2 --fee 20.00 --from 2026-02-15 --approve 1"),
        ["2 0 -2000 2000 created"]
    );
    assert_eq!(bank.loan(2)["state"], "closed");
    // Half of a charge is waived, and the waiver can be taken back.
    bank.fen("loan charge 1 20.00");
    assert_eq!(bank.correct("--loan 1 --fee 10.00 --from 2026-02-25 --approve 2"), ["1 0 -1000 0 created"]);
    assert_eq!(bank.correct("--reverse 2 --approve 3"), ["1 0 1000 0 created"]);
}

/// The schedules of these loans have twice the size of a message.
#[test]
fn long_loans_are_migrated_exported_and_corrected_through_any_node() {
    let mut nodes = Nodes::new();
    (1..=3).for_each(|node| nodes.add(node));
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml", "node-2.toml", "node-3.toml"]);
    let endpoints = nodes.endpoints(&[1, 2, 3]);
    let lender = Lender::at(["--endpoint", &endpoints[0]]);
    let columns =
        ["id", "account", "paid_out_on", "principal", "periods", "annual_rate", "outstanding_principal"];
    let rows = (101..=140).map(|id| format!("{id},2{id},2026-01-10,360000,360,12,360000\n"));
    lender.write("loans.csv", &(columns.join(",") + "\n" + &rows.collect::<String>()));
    let mapping = r#"records = "loans"
namespace = "old"
ledger = 156
product = 2
as_of = "2026-01-14"
date_format = "%Y-%m-%d"
account_code = 1
contra = { name = "loans taken over", number = 9, code = 3001 }
[columns]
"#;
    lender.write(
        "loans.toml",
        &(mapping.to_owned() + &columns.map(|name| format!("{name} = \"{name}\"\n")).concat()),
    );
    lender.all(&["import loans.csv --map loans.toml"; 2]);
    for endpoint in &endpoints {
        let export =
            nodes.run_ok(&["export", "--what", "loans", "--as-of", "2026-01-15", "--endpoint", endpoint]);
        assert_eq!(export.lines().count(), 1 + 42, "{export}");
    }
    let correction = "loan correct --disbursed-to 2026-01-10 --annual-rate 6 --from 2026-01-15 --approve 1";
    let corrected = lender.json(correction);
    let statuses: Vec<_> =
        corrected["loans"].as_array().unwrap().iter().map(|loan| &loan["status"]).collect();
    assert_eq!(statuses, [&json!("created"); 40]);
}

/// A reversal has two events for each loan, so these loans need more than one command.
#[test]
fn correction_of_many_loans_is_reversed() {
    let bank = Bank::lending_at("18");
    let draw = |id: u32| {
        json!({"id": 10_000 + id, "loan_id": id, "product_id": 7, "account_id": 1, "amount": "1200",
            "annual_rate": "18", "periods": 2})
    };
    bank.exec(&json!({"op": "disburse", "events": (4..=600).map(draw).collect::<Vec<_>>()}));
    let before = bank.loan(600)["instalments"].clone();
    for arguments in ["--product 7 --annual-rate 12 --from 2026-02-15 --approve 1", "--reverse 1 --approve 2"]
    {
        assert_eq!(bank.fen(&format!("loan correct {arguments} --json")).matches("created").count(), 600);
        assert_eq!(bank.loan(600)["instalments"] == before, arguments.starts_with("--reverse"));
    }
}

/// The payer has no other funds, so the second payment needs the reversal of the first.
#[test]
fn payment_is_moved_between_loans_on_three_shards() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "3", "node-1.toml"]);
    let lender = Lender::at(["--endpoint", &nodes.endpoints(&[1])[0]]);
    for loan in 3..=5 {
        lender.ok(&format!("account open 100{loan} --currency CNY"));
        lender.ok(&format!(
            "loan disburse 100{loan} 1200.00 --product 2 --loan {loan} --annual-rate 0 --periods 12"
        ));
    }
    lender.all(&["account open 2000 --currency CNY", "pay 10 2000 4.00"]);
    for wrong in 1..=4 {
        lender.ok(&format!("loan repay {wrong} 1.00 --from 2000 --id 90{wrong}"));
    }
    for wrong in 1..=4 {
        lender.ok(&format!("loan correct --payment 90{wrong} --to-loan 5 --approve {wrong}"));
        assert_eq!((lender.principal_paid(wrong), lender.balance(2000)), (json!("0"), 0));
    }
    assert_eq!(lender.principal_paid(5), "400");
    lender.ok("verify");
}
