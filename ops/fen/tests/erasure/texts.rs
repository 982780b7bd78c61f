//! Plants one name through every interface that takes personal data, erases the customer, and searches the responses, the
//! files, the exports and a later backup. Also checks that a rejected call changes no description.

use super::files_with_marker;
use crate::nodes::{Nodes, wait_until};
use crate::rest::request;
use serde_json::{Value, json};
use std::fs;

const NAME: &str = "Xanthippe";
/// The customer who is erased, and an account of the bank.
const CUSTOMER: u128 = 1001;
const BANK: u128 = (u128::MAX << 64) | 1;
/// Enough customers for both shards to have some.
const OTHERS: std::ops::RangeInclusive<u128> = 1002..=1009;

/// An embedded ledger or a cluster, with its payment files, in the nodes' directory.
struct Bank {
    nodes: Nodes,
    /// `--data` or `--endpoint`, and its value.
    location: [String; 2],
}

fn transfer(id: u128, (payer, payee): (u128, u128), amount: u32, description: &str) -> Value {
    json!({"id": id.to_string(), "debit_account_id": payer.to_string(), "credit_account_id": payee.to_string(),
        "amount": amount, "ledger": 156, "code": 1, "description": description})
}

impl Bank {
    fn embedded() -> Self {
        let nodes = Nodes::new();
        let data = nodes.directory().join("books").to_str().unwrap().to_owned();
        Self { nodes, location: ["--data".to_owned(), data] }.with_accounts()
    }

    /// Clients connect to a node that leads only some of the shards, or none.
    fn sharded() -> Self {
        let mut nodes = Nodes::new();
        (1..=3).for_each(|node| nodes.add(node));
        nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml", "node-2.toml", "node-3.toml"]);
        let endpoint = nodes.endpoints(&[3]).remove(0);
        Self { nodes, location: ["--endpoint".to_owned(), endpoint] }.with_accounts()
    }

    fn with_accounts(self) -> Self {
        let ids = [BANK, BANK + 1, CUSTOMER].into_iter().chain(OTHERS);
        let accounts: Vec<Value> =
            ids.map(|id| json!({"id": id.to_string(), "ledger": 156, "code": 2})).collect();
        assert_eq!(self.statuses("create_accounts", &accounts), vec!["created"; accounts.len()]);
        self
    }

    fn arguments<'a>(&'a self, line: &'a str) -> Vec<&'a str> {
        line.split(' ').chain(self.location.iter().map(String::as_str)).collect()
    }

    fn ok(&self, line: &str) -> String {
        self.nodes.run_ok(&self.arguments(line))
    }

    /// Returns the reply to a line of `fen exec`, which may be an error.
    fn exec(&self, op: &str, events: &[Value]) -> Value {
        let line = format!("{}\n", json!({"op": op, "events": events}));
        let output = crate::fen::run(&self.arguments("exec"), line.as_bytes());
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"))
    }

    fn statuses(&self, op: &str, events: &[Value]) -> Vec<String> {
        let reply = self.exec(op, events);
        let results = reply["results"].as_array().unwrap_or_else(|| panic!("{reply}"));
        results.iter().map(|result| result["status"].as_str().unwrap().to_owned()).collect()
    }

    fn pay(&self, id: u128, parties: (u128, u128), amount: u32, description: &str) -> String {
        self.statuses("create_transfers", &[transfer(id, parties, amount, description)]).remove(0)
    }

    fn rest(&self, method: &str, path: &str, body: &str) -> Option<(u16, String)> {
        let (status, _, reply) =
            (self.location[0] == "--endpoint").then(|| request(&self.location[1], method, path, "", body))?;
        Some((status, reply))
    }

    fn description(&self, id: u128) -> Option<String> {
        let Some((status, reply)) = self.rest("GET", &format!("/v1/transfers/{id}/description"), "") else {
            let store = fen_customers::CustomerStore::new(format!("{}/customers", self.location[1]), 0);
            let file: &dyn fen_customers::CustomerFile = &store;
            return file.lookup_descriptions(&[id]).unwrap().remove(0);
        };
        assert!(matches!(status, 200 | 404), "{reply}");
        serde_json::from_str::<Value>(&reply).unwrap()["text"].as_str().map(str::to_owned)
    }

    fn check_only_a_created_transfer_stores_its_text(&self) {
        for (id, payee) in (100..).zip(OTHERS.skip(1)) {
            let (parties, text) = ((1002, payee), format!("Rent {id}"));
            assert_eq!(self.pay(id, parties, 5, &text), "created");
            assert_eq!(self.pay(id, parties, 9, "Casino"), "exists_with_different_amount");
            assert_eq!(self.pay(id, parties, 5, "Casino"), "exists");
            // This id has the same lower half.
            assert_eq!(self.pay((1 << 64) | id, parties, 5, "Gift"), "created");
            assert_eq!(self.description(id), Some(text));
            // On a cluster, the other shard rejects some of these.
            let unknown = (payee << 64) + 77;
            assert_eq!(self.pay(id + 100, (1002, unknown), 5, "Lost"), "credit_account_not_found");
            assert_eq!(self.description(id + 100), None);
        }
        let overlong =
            [transfer(300, (1002, 1003), 5, "Fine"), transfer(301, (1002, 1003), 5, &"x".repeat(2_001))];
        let reply = self.exec("create_transfers", &overlong).to_string();
        assert!(reply.contains("events[1].description"), "{reply}");
        assert_eq!(self.pay(300, (1002, 1003), 6, ""), "created", "the rejected request posted nothing");
        assert_eq!(self.description(300), None);

        let mut chain: Vec<Value> =
            (400..).zip(OTHERS.skip(1)).map(|(id, payer)| transfer(id, (payer, 1002), 5, "Share")).collect();
        chain.iter_mut().rev().skip(1).for_each(|leg| leg["flags"] = json!(["linked"]));
        assert_eq!(self.statuses("create_transfers", &chain), ["created"; 7]);
        assert_eq!(self.pay(407, (BANK, BANK + 1), 5, "Share"), "created");
        // A chain that was posted without its texts, as after a crash, gets them with a retry.
        let chain = |text| {
            let mut legs = [transfer(408, (1002, 1003), 5, text), transfer(409, (1002, 1004), 5, text)];
            legs[0]["flags"] = json!(["linked"]);
            self.statuses("create_transfers", &legs)
        };
        assert_eq!([chain(""), chain("Share")], [["created"; 2], ["exists", "linked_event_failed"]]);
        for id in 400..=409 {
            assert_eq!(self.description(id).as_deref(), Some("Share"), "{id}");
        }
    }

    fn check_statement_shows_texts_of_payments_and_their_reservations(&self) {
        let mut reservation = transfer(601, (1007, BANK), 7, "Order\n17\u{1b}[2J");
        reservation["flags"] = json!(["pending"]);
        let post = json!({"id": 602, "pending_id": 601, "flags": ["post_pending_transfer"]});
        for event in [transfer(600, (1007, 1008), 5, "Flowers"), reservation, post] {
            assert_eq!(self.statuses("create_transfers", &[event]), ["created"]);
        }
        // Some of these payees are on another shard, where the reservation has another id.
        for (id, payee) in (610..).step_by(2).zip(OTHERS.filter(|payee| *payee != 1007)) {
            let mut reservation = transfer(id, (1007, payee), 7, &format!("Deposit {id}"));
            reservation["flags"] = json!(["pending"]);
            let post = json!({"id": id + 1, "pending_id": id, "flags": ["post_pending_transfer"]});
            for event in [reservation, post] {
                assert_eq!(self.statuses("create_transfers", &[event]), ["created"]);
            }
            let details = self.rest("GET", &format!("/v1/accounts/{payee}/statement?details=true"), "");
            for shown in
                details.map(|(_, reply)| reply).into_iter().chain([self.ok(&format!("statement {payee}"))])
            {
                assert_eq!(shown.matches(&format!("Deposit {id}")).count(), 2, "{shown}");
            }
        }
        let statement = self.ok("statement 1007");
        for (id, text) in [(600, "Flowers"), (601, "reserved: Order 17 [2J"), (602, "Order 17 [2J")] {
            let line = statement.lines().find(|line| line.contains(&format!("  {id}  "))).unwrap();
            assert!(line.contains(&format!("  {text}  ")), "{statement}");
        }
    }

    /// A node merges concurrent requests into one command.
    fn check_concurrent_payments_keep_their_texts(&self) {
        let endpoint = &self.location[1];
        std::thread::scope(|scope| {
            for first in (500..580).step_by(10) {
                scope.spawn(move || {
                    for id in first..first + 10 {
                        let body = json!({"events": [transfer(id, (1006, BANK), 1, &format!("Fee {id}"))]});
                        let (_, _, reply) = request(endpoint, "POST", "/v1/transfers", "", &body.to_string());
                        assert!(reply.contains("created"), "{reply}");
                    }
                });
            }
        });
        for id in 500..580 {
            assert_eq!(self.description(id), Some(format!("Fee {id}")));
        }
    }

    /// Submits a file with these rows, and deletes the original.
    fn submit_file(&self, command: &str, rows: &str) {
        let header = "act,id,debit_account,credit_account,amount,currency,on,creditor_name,remittance";
        let file = self.nodes.directory().join("rows.csv");
        fs::write(&file, format!("{header}\n{rows}\n")).unwrap();
        self.ok(&format!("{command} rows.csv --by anna"));
        fs::remove_file(file).unwrap();
    }

    /// Sends the customer's own payments, and returns their statuses.
    fn send_customers_payments(&self) -> Vec<String> {
        let text = format!("From {NAME}");
        let mut payments = [(2, 1002, 400), (6, 1002, 5), (7, 1003, 5)]
            .map(|(id, payee, amount)| transfer(id, (CUSTOMER, payee), amount, &text));
        payments[1]["flags"] = json!(["linked"]);
        self.statuses("create_transfers", &payments)
    }

    /// Leaves the customer without a balance.
    fn plant_name(&self) {
        assert_eq!(self.pay(1, (BANK, CUSTOMER), 299, &format!("Bonus for {NAME}")), "created");
        // This text precedes the name, so it cannot be under the payee's key.
        assert_eq!(self.pay(9, (1003, CUSTOMER), 1, &format!("Welcome, {NAME}")), "created");
        self.ok(&format!("customer 1001 --name {NAME} --email {NAME}@example.com"));
        for (id, payer) in (10..).zip(OTHERS) {
            assert_eq!(self.pay(id, (payer, CUSTOMER), 1, &format!("Gift for {NAME}")), "created");
        }
        // Reservations that are voided again, with the payer on either shard.
        for (id, payer) in (700..).step_by(2).zip(OTHERS) {
            let mut reservation = transfer(id, (payer, CUSTOMER), 1, &format!("Held for {NAME}"));
            reservation["flags"] = json!(["pending"]);
            let void = json!({"id": id + 1, "pending_id": id, "flags": ["void_pending_transfer"]});
            for event in [reservation, void] {
                assert_eq!(self.statuses("create_transfers", &[event]), ["created"]);
            }
        }
        assert_eq!(self.pay(5, (1005, CUSTOMER), 2, "Lunch"), "created");
        assert_eq!(self.send_customers_payments(), ["created"; 3]);
        let note = json!({"id": "1", "on": "2026-03-02", "loan_id": "1", "author": "anna", "text": NAME});
        if let Some((status, reply)) =
            self.rest("POST", "/v1/customers/1001/contact-notes", &note.to_string())
        {
            assert_eq!(status, 200, "{reply}");
        }
        let body = json!({"debit_account_id": "1001", "text": format!("Edited by {NAME}")}).to_string();
        if let Some((status, reply)) = self.rest("POST", "/v1/transfers/2/description", &body) {
            assert_eq!(status, 200, "{reply}");
        }
        let wages = format!(
            "transfer,A,1003,1001,1.00,CNY,,{NAME},Wage of {NAME}\ntransfer,B,1003,1004,1.00,CNY,,Bo,Kept"
        );
        self.submit_file("batch submit --message-id WAGES", &wages);
        let rent = format!("transfer,RENT,1001,1004,1.00,CNY,2099-01-05,Bo,Rent of {NAME}");
        self.submit_file("batch standing create --every month", &rent);
    }

    /// Returns the queries whose responses have the name.
    fn queries_with_name(&self) -> Vec<String> {
        let statements = [1001, 1002, 1003].into_iter().flat_map(|account| {
            [
                format!("statement {account}"),
                format!("batch statement {account} --from 2020-01-01 --to 2099-01-01"),
            ]
        });
        let others = [
            "customer 1001",
            "customer find Xanth",
            "batch result WAGES",
            "export --what customers",
            "export",
            "batch standing list --json",
            "feed",
        ];
        let mut found: Vec<String> = statements.chain(others.map(str::to_owned)).collect();
        found.retain(|line| crate::fen::stdout_text(&self.nodes.run(&self.arguments(line))).contains(NAME));
        let described = (1..20)
            .chain(700..716)
            .filter(|id| self.description(*id).is_some_and(|text| text.contains(NAME)));
        found.extend(described.map(|id| format!("description {id}")));
        let search = json!({"text": NAME}).to_string();
        for (method, path, body) in [
            ("GET", "/v1/customers/1001", ""),
            ("GET", "/v1/customers/1001/contact-notes", ""),
            ("GET", "/v1/accounts/1001/statement?details=true", ""),
            ("GET", "/v1/accounts/1002/statement?details=true", ""),
            ("GET", "/v1/transfers/2/documents/receipt?format=csv", ""),
            ("POST", "/v1/customers/search", &search),
        ] {
            let has_name = self.rest(method, path, body).is_some_and(|(_, reply)| reply.contains(NAME));
            found.extend(has_name.then(|| path.to_owned()));
        }
        found
    }

    /// Checks the texts that no erasure covers.
    fn check_other_texts_remain(&self) {
        assert!(self.ok("statement 1004").contains("Kept"));
        assert_eq!(self.description(5).as_deref(), Some("Lunch"));
        for id in 100..107 {
            assert_eq!(self.description(id), Some(format!("Rent {id}")));
        }
    }

    /// Returns the name of the backup from before the erasure, whose directory also has a later one.
    fn backup_before_erasure(&self) -> String {
        let entries = fs::read_dir(self.nodes.directory().join("both")).unwrap().flatten();
        let names = entries.map(|entry| entry.file_name().into_string().unwrap());
        names.filter(|name| name.contains("20")).min().unwrap()
    }

    async fn wait_for_service(&self) {
        let is_serving = async || self.nodes.run(&self.arguments("verify")).status.success();
        wait_until("the nodes should serve", is_serving).await;
    }

    fn check_erasure_leaves_nothing(&self, backup: &str) {
        self.plant_name();
        let before = self.queries_with_name();
        let mut planted = vec!["statement 1003", "customer 1001", "batch standing list --json"];
        planted.extend([
            "description 1",
            "description 2",
            "description 7",
            "description 9",
            "description 17",
        ]);
        if self.location[0] == "--endpoint" {
            planted.extend(["/v1/customers/1001/contact-notes", "/v1/accounts/1002/statement?details=true"]);
            planted.extend(["/v1/transfers/2/documents/receipt?format=csv", "/v1/customers/search"]);
        }
        for query in planted {
            assert!(before.iter().any(|found| found == query), "{query} is not in {before:?}");
        }
        self.ok(&backup.replace("later", "both"));
        self.ok("customer erase 1001");
        // A retry must not bring a text back.
        assert_eq!(self.send_customers_payments(), ["exists", "exists", "linked_event_failed"]);
        assert_eq!(self.queries_with_name(), Vec::<String>::new());
        self.check_other_texts_remain();
        self.ok(backup);
        // Backups are named by the second.
        std::thread::sleep(std::time::Duration::from_secs(1));
        self.ok(&backup.replace("later", "both"));
        self.ok("verify");
        assert_eq!(files_with_marker(self.nodes.directory()), Vec::<std::path::PathBuf>::new());

        assert_eq!(self.pay(3, (CUSTOMER, 1002), 1, "Under a new key"), "created");
        assert_eq!([2, 3].map(|id| self.description(id)), [None, Some("Under a new key".to_owned())]);
        // A customer who has texts and no details can be erased too.
        self.ok("customer erase 1001");
        assert_eq!(self.description(3), None);

        // So can a payee whom only a payment file names.
        assert_eq!(
            self.statuses("create_accounts", &[json!({"id": "2001", "ledger": 156, "code": 2})]),
            ["created"]
        );
        self.submit_file(
            "batch submit --message-id TIP",
            &format!("transfer,A,1003,2001,1.00,CNY,,{NAME},Tip"),
        );
        assert_eq!(self.pay(30, (2001, BANK), 100, ""), "created");
        assert!(self.queries_with_name().contains(&"statement 1003".to_owned()));
        self.ok("customer erase 2001");
        assert_eq!(self.queries_with_name(), Vec::<String>::new());
    }
}

#[test]
fn one_book_keeps_no_text_of_a_rejected_payment_or_an_erased_customer() {
    let bank = Bank::embedded();
    bank.check_only_a_created_transfer_stores_its_text();
    bank.check_statement_shows_texts_of_payments_and_their_reservations();
    bank.check_erasure_leaves_nothing("backup later");
    // The backup is encrypted, so search what it restores.
    bank.nodes.run_ok(&["restore", "later", "--data", "restored", "--key", "books/backup.key"]);
    let data = bank.nodes.directory().join("restored");
    assert_eq!(files_with_marker(&data), Vec::<std::path::PathBuf>::new());
    let restored = Bank { location: ["--data".to_owned(), data.to_str().unwrap().to_owned()], ..bank };
    assert_eq!(restored.queries_with_name(), Vec::<String>::new());
    restored.check_other_texts_remain();

    let older = restored.backup_before_erasure();
    restored.nodes.run_ok(&[
        "restore",
        "both",
        "--backup",
        &older,
        "--data",
        "older",
        "--key",
        "books/backup.key",
    ]);
    let data = restored.nodes.directory().join("older");
    assert_eq!(files_with_marker(&data), Vec::<std::path::PathBuf>::new());
    let older = Bank { location: ["--data".to_owned(), data.to_str().unwrap().to_owned()], ..restored };
    assert_eq!(older.queries_with_name(), Vec::<String>::new());
    older.check_other_texts_remain();
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_keep_no_text_of_a_rejected_payment_or_an_erased_customer() {
    let mut bank = Bank::sharded();
    bank.check_only_a_created_transfer_stores_its_text();
    bank.check_statement_shows_texts_of_payments_and_their_reservations();
    bank.check_concurrent_payments_keep_their_texts();
    bank.check_erasure_leaves_nothing("cluster backup later");

    // The texts follow a split, and the nodes replay them after a crash.
    bank.ok("cluster add-shard --nodes 1,2,3");
    assert_eq!(bank.pay(31, (1002, 1003), 1, "After the split"), "created");
    (1..=3).for_each(|node| bank.nodes.kill(node));
    (1..=3).for_each(|node| bank.nodes.start(node));
    bank.wait_for_service().await;
    assert_eq!(bank.description(31).as_deref(), Some("After the split"));
    bank.check_other_texts_remain();

    (1..=3).for_each(|node| bank.nodes.kill(node));
    bank.nodes.write_config(4, "decaf");
    bank.nodes.run_ok(&["cluster", "restore", "later", "node-4.toml"]);
    bank.nodes.start(4);
    bank.location[1] = bank.nodes.endpoints(&[4]).remove(0);
    bank.wait_for_service().await;
    bank.check_other_texts_remain();
    assert_eq!(bank.queries_with_name(), Vec::<String>::new());
    assert_eq!(files_with_marker(bank.nodes.directory()), Vec::<std::path::PathBuf>::new());

    // A restore of a backup from before the erasure repeats it, for descriptions and for single items of a file.
    bank.nodes.kill(4);
    bank.nodes.write_config(5, "facade");
    bank.nodes.run_ok(&[
        "cluster",
        "restore",
        "both",
        "--backup",
        &bank.backup_before_erasure(),
        "node-5.toml",
    ]);
    bank.nodes.start(5);
    bank.location[1] = bank.nodes.endpoints(&[5]).remove(0);
    bank.wait_for_service().await;
    let is_repeated = async || !bank.nodes.directory().join("node-5/customers").exists();
    wait_until("the erasures should be repeated", is_repeated).await;
    bank.check_other_texts_remain();
    assert_eq!(bank.queries_with_name(), Vec::<String>::new());
}
