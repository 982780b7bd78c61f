//! Submits files to a running cluster. The client, gateway and leaders are killed midway, and every item is
//! executed once.

use super::nodes::{self, Nodes};
use super::{count_stored_outcomes, fen};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

const ITEM_COUNT: usize = 14_000;

/// Returns a customer's account id. The upper half identifies the customer, which spreads them over both
/// shards.
fn customer(number: usize) -> u128 {
    (number as u128) << 64 | 1
}

fn exec_line(endpoints: &str, command: &Value) -> Value {
    let reply = Nodes::exec(&["--endpoint", endpoints], &command.to_string());
    serde_json::from_str(&reply).unwrap()
}

fn bootstrap() -> (Nodes, String) {
    let mut nodes = Nodes::new();
    for node in 1..=3 {
        nodes.add(node);
    }
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml", "node-2.toml", "node-3.toml"]);
    let endpoints = nodes.endpoints(&[1, 2, 3]).join(",");
    let account =
        |id: u128, flags: &[&str]| json!({"id": id.to_string(), "ledger": 156, "code": 2, "flags": flags});
    let mut accounts = vec![account(1_000, &[])];
    accounts.extend((1..=20).map(|number| account(customer(number), &["debits_must_not_exceed_credits"])));
    let opened = exec_line(&endpoints, &json!({"op": "create_accounts", "events": accounts}));
    assert!(opened["results"].as_array().unwrap().iter().all(|result| result["status"] == "created"));
    (nodes, endpoints)
}

/// Runs `fen batch` to completion in the nodes' directory and returns its output lines.
fn batch(nodes: &Nodes, endpoints: &str, files: &str, arguments: &[&str]) -> Vec<Value> {
    let command_line: Vec<&str> = ["batch"]
        .iter()
        .chain(arguments)
        .chain(&["--endpoint", endpoints, "--files", files, "--json"])
        .copied()
        .collect();
    let output = nodes.run(&command_line);
    assert!(fen::code(&output) < 2, "{arguments:?}: {}", fen::stderr_text(&output));
    fen::stdout_text(&output).lines().map(|exec_line| serde_json::from_str(exec_line).unwrap()).collect()
}

fn start(nodes: &Nodes, endpoints: &str, arguments: &[&str]) -> Child {
    let mut command = nodes::fen();
    command.current_dir(nodes.directory()).arg("batch").args(arguments);
    command.args(["--endpoint", endpoints, "--files", "batches"]).stdout(Stdio::null()).spawn().unwrap()
}

/// Waits until this many items have an outcome, or the child has exited.
fn wait_for(child: &mut Child, directory: &Path, outcomes: u64) {
    let deadline = Instant::now() + Duration::from_mins(3);
    while count_stored_outcomes(directory) < outcomes && child.try_wait().unwrap().is_none() {
        assert!(Instant::now() < deadline, "fewer than {outcomes} outcomes after three minutes");
        std::thread::sleep(Duration::from_millis(2));
    }
}

fn posted(endpoints: &str, account: u128, side: &str) -> String {
    let found = exec_line(endpoints, &json!({"op": "lookup_accounts", "ids": [account.to_string()]}));
    let account = &found["results"][0];
    assert_eq!([&account["debits_pending"], &account["credits_pending"]], [&json!("0"), &json!("0")]);
    account[side].as_str().unwrap().to_owned()
}

#[test]
fn every_item_executes_once_despite_killed_processes() {
    let (mut nodes, endpoints) = bootstrap();
    let mut file = "id,act,debit_account,credit_account,amount,currency\n".to_owned();
    for item in 0..ITEM_COUNT {
        let payee = customer(item % 20 + 1);
        writeln!(file, "T-{item},transfer,1000,{payee},0.01,CNY").unwrap();
    }
    std::fs::write(nodes.directory().join("many.csv"), file).unwrap();
    let submit = ["submit", "many.csv", "--message-id", "MANY"];

    // Kill the client.
    let mut child = start(&nodes, &endpoints, &submit);
    wait_for(&mut child, nodes.directory(), 1);
    child.kill().unwrap();
    child.wait().unwrap();
    // Kill the gateway that the next client contacts first and, once it is back, another node. Each leads
    // some group.
    let stored = count_stored_outcomes(nodes.directory());
    let mut child = start(&nodes, &endpoints, &["run"]);
    wait_for(&mut child, nodes.directory(), (stored + 1).min(ITEM_COUNT as u64));
    nodes.kill(1);
    let stored = count_stored_outcomes(nodes.directory());
    wait_for(&mut child, nodes.directory(), (stored + 1).min(ITEM_COUNT as u64));
    nodes.start(1);
    nodes.kill(2);
    wait_for(&mut child, nodes.directory(), u64::MAX);
    let exit_status = child.wait().unwrap();
    assert!(exit_status.success(), "{exit_status}");
    nodes.start(2);

    let output = batch(&nodes, &endpoints, "batches", &["status", "MANY"]);
    assert_eq!(
        [&output[0]["state"], &output[0]["taken"], &output[0]["refused"]],
        [&json!("done"), &json!(ITEM_COUNT), &json!(0)]
    );
    assert_eq!(posted(&endpoints, 1_000, "debits_posted"), ITEM_COUNT.to_string());
    for number in 1..=20 {
        assert_eq!(posted(&endpoints, customer(number), "credits_posted"), (ITEM_COUNT / 20).to_string());
    }
    // Resubmitting from another directory returns the original results.
    let arguments: Vec<&str> = submit.to_vec();
    let resubmitted = batch(&nodes, &endpoints, "elsewhere", &arguments);
    assert_eq!([&resubmitted[0]["taken"], &resubmitted[0]["refused"]], [&json!(ITEM_COUNT), &json!(0)]);
    let timestamps = |files: &str| -> Vec<String> {
        let result = ["batch", "result", "MANY", "--endpoint", &endpoints, "--files", files];
        let lines = nodes.run_ok(&result);
        lines.lines().map(|exec_line| exec_line.rsplit(',').next().unwrap().to_owned()).collect()
    };
    assert_eq!(timestamps("elsewhere"), timestamps("batches"));
    assert_eq!(posted(&endpoints, 1_000, "debits_posted"), ITEM_COUNT.to_string());
    let other = "id,act,debit_account,credit_account,amount,currency\nX,transfer,1000,1,0.01,CNY\n";
    std::fs::write(nodes.directory().join("other.csv"), other).unwrap();
    let output =
        nodes.run(&["batch", "submit", "other.csv", "--message-id", "MANY", "--endpoint", &endpoints]);
    assert!(fen::stderr_text(&output).contains("DU01"), "{}", fen::stderr_text(&output));
    nodes.run_ok(&["verify", "--endpoint", &endpoints]);
}

/// Asserts that statements show payer-supplied texts, including for partial collections, on a machine without
/// the file, until the texts are erased.
fn assert_payer_texts_are_replicated(nodes: &Nodes, endpoints: &str, today: &str) {
    let account = customer(9).to_string();
    let without_files = ["--endpoint", endpoints, "--files", "nowhere"];
    let statement = || {
        let arguments = ["batch", "statement", &account, "--from", "2026-01-01", "--to", today];
        nodes.run_ok(&[&arguments[..], &without_files].concat())
    };
    let output = statement();
    assert_eq!(
        output.matches("<EndToEndId>D-9</EndToEndId>").count(),
        output.matches("<Ustrd>Dues 9</Ustrd>").count()
    );
    assert!(output.matches("<Ustrd>Dues 9</Ustrd>").count() > 1, "{output}");
    nodes.run_ok(&[&["batch", "erase", "DUES", "--item", "D-8"][..], &without_files].concat());
    assert!(statement().contains("Dues 9"), "the other payments' texts must remain");
    nodes.run_ok(&[&["batch", "erase", "DUES"][..], &without_files].concat());
    assert!(!statement().contains("Dues 9"));
}

#[test]
fn atomic_file_shows_its_texts_to_payees_on_every_shard_until_erased() {
    const PAYER_IBAN: &str = "DE89370400440532013000";
    let (nodes, endpoints) = bootstrap();
    let payer = fen_payments::values::account_id_from_iban(PAYER_IBAN).unwrap().to_string();
    let open = json!({"op": "create_accounts", "events": [{"id": payer, "ledger": 156, "code": 2}]});
    assert_eq!(exec_line(&endpoints, &open)["results"][0]["status"], "created");
    let mut file = format!("{}\n", json!({"message_id": "INVOICES", "all_or_nothing": true}));
    for number in 1..=20 {
        let item = json!({"id": format!("E-{number}"), "act": "transfer", "debit_account": PAYER_IBAN,
            "credit_account": customer(number).to_string(), "amount": "5.00", "currency": "CNY",
            "remittance": format!("Invoice {number}"), "debtor_name": "Acme"});
        writeln!(file, "{item}").unwrap();
    }
    std::fs::write(nodes.directory().join("invoices.ndjson"), file).unwrap();
    let output = batch(&nodes, &endpoints, "batches", &["submit", "invoices.ndjson", "--by", "anna"]);
    assert_eq!(output[0]["taken"], 20);

    let statement = |account: &str, files: &str| {
        let arguments = ["batch", "statement", account, "--from", "2020-01-01", "--to", "2099-01-01"];
        nodes.run_ok(&[&arguments[..], &["--endpoint", &endpoints, "--files", files]].concat())
    };
    let payer_statement = statement(&payer, "batches");
    assert_eq!(payer_statement.matches("<Ustrd>Invoice ").count(), 20);
    let mut remote_payee = None;
    for number in 1..=20 {
        let output = statement(&customer(number).to_string(), "nowhere");
        for part in [
            format!("<EndToEndId>E-{number}</EndToEndId>"),
            format!("<Ustrd>Invoice {number}</Ustrd>"),
            format!("<IBAN>{PAYER_IBAN}</IBAN>"),
            "<Nm>Acme</Nm>".to_owned(),
        ] {
            assert!(output.contains(&part), "{part} is missing in {output}");
        }
        let reference = output.lines().find(|line| line.contains("<AcctSvcrRef>")).unwrap();
        if !payer_statement.contains(reference) {
            remote_payee = Some(number);
        }
    }

    let number = remote_payee.expect("a payee is on the other shard");
    let (account, item) = (customer(number).to_string(), format!("E-{number}"));
    assert!(statement(&account, "batches").contains("Acme"));
    batch(&nodes, &endpoints, "batches", &["erase", "INVOICES", "--item", &item]);
    for files in ["batches", "nowhere"] {
        let output = statement(&account, files);
        for part in ["Acme", "Invoice", PAYER_IBAN] {
            assert!(!output.contains(part), "{part} remains in {output}");
        }
    }
}

#[test]
fn dependent_items_give_the_one_book_result() {
    let (nodes, endpoints) = bootstrap();
    let bank = super::Bank::open();
    let accounts: Vec<Value> = (1..=20)
        .map(|number| {
            json!({"id": customer(number).to_string(), "ledger": 156, "code": 2,
                "flags": ["debits_must_not_exceed_credits"]})
        })
        .collect();
    let mut session = bank.session();
    super::assert_all_created(
        &session.send(&json!({"op": "create_accounts", "events": accounts}).to_string()),
    );
    assert_eq!(session.finish(), 0);

    // Each customer tries to pay before the funds arrive, and then passes them on to the next customer.
    let mut file = "id,act,debit_account,credit_account,amount,currency\n".to_owned();
    let mut payer = 1_000;
    for number in 1..=20 {
        let payee = customer(number);
        writeln!(file, "EARLY-{number},transfer,{payee},1000,1.00,CNY").unwrap();
        writeln!(file, "NEXT-{number},transfer,{payer},{payee},5.00,CNY").unwrap();
        payer = payee;
    }
    let path = bank.file("chain.csv", &file);
    let submit = ["submit", fen::text(&path), "--message-id", "CHAIN", "--by", "anna"];
    for output in [bank.batch(&submit).1, batch(&nodes, &endpoints, "batches", &submit)] {
        assert_eq!(
            [&output[0]["taken"], &output[0]["refused"], &output[0]["taken_sum"]],
            [&json!(20), &json!(20), &json!("100.00")]
        );
    }
    assert_eq!(posted(&endpoints, customer(20), "credits_posted"), "500");
}

#[test]
fn atomic_files_loans_and_collections_work_across_shards() {
    let (nodes, endpoints) = bootstrap();
    let write_file =
        |name: &str, content: &str| std::fs::write(nodes.directory().join(name), content).unwrap();
    // All-or-nothing across both shards: a payment from a customer without funds is rejected, and so is the
    // whole file.
    let submit_atomic = |name: &str, debit: u128| {
        let item = |id: u32, debit: u128, credit: u128| {
            json!({"id": id.to_string(), "act": "transfer",
            "debit_account": debit.to_string(), "credit_account": credit.to_string(), "amount": "5.00", "currency": "CNY"})
        };
        let head = json!({"message_id": name, "items": 2, "all_or_nothing": true});
        let items = [head, item(1, 1_000, customer(1)), item(2, debit, customer(2))];
        write_file(name, &items.map(|item| item.to_string()).join("\n"));
        let output = batch(&nodes, &endpoints, "batches", &["submit", name, "--by", "anna"]);
        [output[0]["taken"].clone(), output[0]["refused"].clone()]
    };
    assert_eq!(submit_atomic("NONE", customer(3)), [json!(0), json!(2)]);
    assert_eq!(posted(&endpoints, 1_000, "debits_posted"), "0");
    assert_eq!(submit_atomic("ALL", 1_000), [json!(2), json!(0)]);
    assert_eq!(posted(&endpoints, 1_000, "debits_posted"), "1000");

    let product = json!({"op": "put_product", "id": "7", "ledger": 156, "daily_rate": "0.05",
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest": "declining",
        "interest_accrual": "daily", "day_count": "act/365", "rounding": {"mode": "half_up", "to": "1"}});
    assert_eq!(exec_line(&endpoints, &product)["results"][0]["status"], "created");
    let mut loans = "id,act,credit_account,loan_id,product_id,amount,currency,periods\n".to_owned();
    let mut dues = "id,act,loan_id,debit_account,amount,currency,remittance\n".to_owned();
    for number in 1..=20 {
        let account = customer(number);
        writeln!(loans, "L-{number},disburse,{account},{},7,1000.00,CNY,5", 500 + number).unwrap();
        let amount = if number == 9 { "1100.00" } else { "10.00" };
        writeln!(dues, "D-{number},repay,{},{account},{amount},CNY,Dues {number}", 500 + number).unwrap();
    }
    write_file("loans.csv", &loans);
    write_file("dues.csv", &dues);
    write_file("rules.toml", "[collect]\npartly = true\nretry_days = 2\n[release]\nabove = \"15000\"\n");
    let rules = ["--rules", "rules.toml", "--by", "anna", "--message-id"];
    let submit = |file: &'static str, id: &'static str| [&["submit", file][..], &rules[..], &[id]].concat();
    let output = batch(&nodes, &endpoints, "batches", &submit("loans.csv", "LOANS"));
    assert_eq!(output[0]["state"], "awaits_release");
    let output = batch(&nodes, &endpoints, "batches", &["release", "LOANS", "--by", "bo"]);
    assert_eq!([&output[0]["state"], &output[0]["taken_sum"]], [&json!("done"), &json!("20000.00")]);
    // A customer who owes more than their balance pays what is available; the rest is retried when there are
    // funds.
    let output = batch(&nodes, &endpoints, "batches", &submit("dues.csv", "DUES"));
    assert_eq!([&output[0]["state"], &output[0]["taken_sum"]], [&json!("waits"), &json!("1190.00")]);
    let deposit = json!({"op": "create_transfers", "events": [{"id": "9999", "debit_account_id": "1000",
        "credit_account_id": customer(9).to_string(), "amount": "100000", "ledger": 156, "code": 1}]});
    assert_eq!(exec_line(&endpoints, &deposit)["results"][0]["status"], "created");
    let today = output[0]["next_on"].as_str().unwrap().parse::<String>().unwrap();
    let previous_day = fen_terms::Day::parse(&today).unwrap().plus_days(-1).unwrap();
    let previous_day = previous_day.to_string();
    let closed =
        nodes.run_ok(&["day-end", "run", "--through", &previous_day, "--endpoint", &endpoints, "--json"]);
    let output: Vec<Value> =
        closed.lines().map(|exec_line| serde_json::from_str(exec_line).unwrap()).collect();
    assert_eq!([&output[0]["state"], &output[0]["taken_sum"]], [&json!("done"), &json!("1290.00")]);
    assert_eq!([&output[1]["status"], &output[1]["business_date"]], [&json!("created"), &json!(today)]);
    // The customer's statement for that day, through the gateway: the remainder of the previous day's
    // deposit, and the collection of the rest, split into entries by the loan's accounts.
    let account = customer(9).to_string();
    let statement =
        nodes.run_ok(&["batch", "statement", &account, "--from", &today, "--endpoint", &endpoints]);
    for part in ["<Cd>ITBD</Cd>", "<Sum>100.00</Sum>", "<Amt Ccy=\"CNY\">900.00</Amt>"] {
        assert!(statement.contains(part), "{part} is missing in {statement}");
    }
    assert_eq!(posted(&endpoints, customer(9), "debits_posted"), "110000");
    assert_payer_texts_are_replicated(&nodes, &endpoints, &today);

    let line_of_credit = json!({"op": "open_line", "id": "9000", "loan_id": "900", "product_id": "7", "periods": 5,
        "account_id": customer(3).to_string(), "amount": "5000"});
    assert_eq!(exec_line(&endpoints, &line_of_credit)["results"][0]["status"], "created");
    let customer_view = nodes.run_ok(&["customer", &customer(3).to_string(), "--endpoint", &endpoints]);
    assert!(customer_view.contains("approved"), "an undrawn credit line must be shown: {customer_view}");

    // A standing instruction is stored in the cluster directory and executed when its day starts.
    let (payer, payee) = (customer(1), customer(2));
    let rent = format!(
        "id,act,debit_account,credit_account,amount,currency\nRENT,transfer,{payer},{payee},1.00,CNY\n"
    );
    write_file("rent.csv", &rent);
    let give = ["standing", "create", "rent.csv", "--every", "day", "--by", "anna"];
    assert_eq!(batch(&nodes, &endpoints, "batches", &give)[0]["given"], 1);
    let before: u64 = posted(&endpoints, payee, "credits_posted").parse().unwrap();
    let closed = nodes.run_ok(&["day-end", "run", "--through", &today, "--endpoint", &endpoints, "--json"]);
    assert!(closed.contains("STANDING-"), "{closed}");
    assert_eq!(posted(&endpoints, payee, "credits_posted"), (before + 100).to_string());
    assert_eq!(batch(&nodes, &endpoints, "batches", &["standing", "list"])[0]["name"], "RENT");
    nodes.run_ok(&["verify", "--endpoint", &endpoints]);
}
