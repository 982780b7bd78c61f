//! `fen cluster recover` when the log archive lacks the shard's last payments.

use super::{CLUSTER_ID, copy_tree, edit_config, stderr};
use crate::nodes::{Nodes, wait_until};
use fen_book::TransferId;
use fen_book::reversal::reversal_id_after_rejections;
use fen_payments::ids::derive_reversal_id;
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;
use std::process::Output;

/// The bank's cash account, of which every shard has a part.
const CASH_ACCOUNT: &str = "ffffffff-ffff-ffff-0000-0000000f1001";

/// Three nodes with a log archive. Shard 2 has a single replica, on node 3.
struct ShardedBank {
    nodes: Nodes,
}

impl ShardedBank {
    fn new() -> Self {
        let mut bank = Self { nodes: Nodes::new() };
        fs::create_dir(bank.nodes.directory().join("archive")).unwrap();
        (1..=3).for_each(|node| bank.add(node));
        bank.nodes.run_ok(&["cluster", "init", "node-1.toml", "node-2.toml", "node-3.toml"]);
        bank.succeed("cluster rebalance --pause");
        bank.succeed("cluster add-shard --nodes 3");
        bank
    }

    fn add(&mut self, node: u64) {
        self.nodes.write_config(node, CLUSTER_ID);
        edit_config(&self.nodes, node, |text| {
            format!(
                "{text}[archive]\ndirectory = \"archive\"\nevery_seconds = 1\n[limits]\nreplay_mb = 1\nkept_entries = 1\n"
            )
        });
        self.nodes.start(node);
    }

    fn run(&self, command: &str) -> Output {
        let line = format!("{command} --json --endpoint {}", self.nodes.endpoints(&[1, 2]).join(","));
        self.nodes.run(&line.split(' ').collect::<Vec<_>>())
    }

    fn succeed(&self, command: &str) -> Value {
        let output = self.run(command);
        assert!(output.status.success(), "{command}: {}", stderr(&output));
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    fn rejected(&self, command: &str) -> String {
        let output = self.run(command);
        assert_eq!(output.status.code(), Some(1), "{command}: {}", stderr(&output));
        stderr(&output)
    }

    /// Returns account ids that belong on a shard.
    fn account_ids_on_shard(&self, shard: u32) -> Vec<String> {
        let ids: Vec<String> = (1001..1021).map(|id: u32| id.to_string()).collect();
        let located = self.succeed(&format!("cluster locate {}", ids.join(" ")));
        let accounts =
            located["accounts"].as_array().unwrap().iter().filter(|account| account["shard"] == shard);
        accounts.map(|account| account["account_id"].as_str().unwrap().to_owned()).collect()
    }

    fn exec(&self, lines: &str) -> String {
        Nodes::exec(&["--endpoint", &self.nodes.endpoints(&[1, 2]).join(",")], lines)
    }

    fn execute_status(&self, command: &Value) -> Value {
        let response: Value = serde_json::from_str(&self.exec(&format!("{command}\n"))).unwrap();
        response["results"][0].get("status").unwrap_or_else(|| panic!("{response}")).clone()
    }

    /// Sends one command for each id.
    fn pay(&self, ids: std::ops::Range<u32>, (debit, credit): (&str, &str), amount: u64) {
        let command = |id: u32| {
            let event = json!({
                "id": id, "debit_account_id": debit, "credit_account_id": credit, "amount": amount, "ledger": 392, "code": 1,
            });
            format!("{}\n", json!({"op": "create_transfers", "events": [event]}))
        };
        let responses = self.exec(&ids.clone().map(command).collect::<String>());
        let posted = responses.matches("\"created\"").count() + responses.matches("\"exists\"").count();
        assert_eq!(posted, ids.len(), "{responses}");
    }

    fn balance(&self, account: &str) -> i64 {
        let response = self.exec(&format!("{}\n", json!({"op": "lookup_accounts", "ids": [account]})));
        let response: Value = serde_json::from_str(&response).unwrap();
        let side = |name: &str| response["results"][0][name].as_str().unwrap().parse::<i64>().unwrap();
        side("credits_posted") - side("debits_posted")
    }

    fn status(&self) -> Value {
        serde_json::from_slice(&self.run("cluster status").stdout).unwrap_or_default()
    }

    async fn await_health(&self) {
        wait_until("all is well except for the archive", async || {
            let status = self.status();
            // A recovery leaves a gap in the archive until the next backup.
            let problems = status["problem_codes"].as_array();
            problems.is_some_and(|codes| codes.iter().all(|code| code == "not_restorable"))
                && status["under_way"] == json!([])
        })
        .await;
    }

    /// Waits until everything up to now is archived. Until then a replica keeps the entries that it has purged.
    async fn await_archived(&self) {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos();
        let now = fen_cluster::backup::RestorePoint::format_time(u64::try_from(now).unwrap());
        wait_until("the logs are archived", async || {
            let output = self.nodes.run(&["cluster", "archive", "backup", "--archive", "archive", "--json"]);
            let span: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            span["moments"][0]["until"].as_str() > Some(now.as_str())
        })
        .await;
    }

    fn archived_log(&self) -> PathBuf {
        self.nodes.directory().join("archive").join(CLUSTER_ID).join("2")
    }

    /// Takes a backup, and copies the shard's archived log while nothing writes to it.
    async fn back_up(&mut self, copy: &str) {
        self.succeed("cluster backup backup");
        wait_until("the shard's log is archived", async || self.archived_log().is_dir()).await;
        self.nodes.kill(3);
        copy_tree(&self.archived_log(), &self.nodes.directory().join(copy));
        self.nodes.start(3);
        self.await_health().await;
    }

    /// Stops node 3, and discards what it has archived since the copy was made.
    fn lose_archived_tail(&mut self, copy: &str) {
        self.nodes.kill(3);
        fs::remove_dir_all(self.archived_log()).unwrap();
        fs::rename(self.nodes.directory().join(copy), self.archived_log()).unwrap();
    }

    /// Gives up node 3. The command verifies the result.
    fn recover(&self, options: &str) -> Value {
        self.succeed(format!("cluster recover --lost 3 --accept-data-loss {options}").trim_end())
    }
}

#[tokio::test]
async fn a_payment_that_lacks_its_lost_deposit_goes_to_a_suspense_account() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let (payee, payer) = (healthy[0].as_str(), lost[0].as_str());
    for account in [payer, payee] {
        bank.succeed(&format!("account open {account} --currency JPY"));
    }
    bank.succeed(&format!("account open {CASH_ACCOUNT} --currency JPY --bank"));
    bank.pay(1..2, (CASH_ACCOUNT, payer), 100);
    assert_eq!(bank.succeed("cluster recover")["groups"], json!([]));

    bank.back_up("first").await;
    bank.pay(3..4, (CASH_ACCOUNT, payer), 5_000);
    bank.pay(4..5, (payer, payee), 4_000);
    bank.lose_archived_tail("first");
    assert!(bank.rejected("cluster recover --accept-data-loss").contains("name it with --lost"));
    assert!(bank.rejected("cluster recover --lost 2,3").contains("node 2 responds"));
    assert!(bank.rejected(&format!("cluster recover --suspense {payee}")).contains("is on no lost shard"));
    let plan = bank.run("cluster recover");
    assert!(stderr(&plan).contains("--lost 3 --accept-data-loss"), "{}", stderr(&plan));
    let (plan, recovered): (Value, _) = (serde_json::from_slice(&plan.stdout).unwrap(), bank.recover(""));
    for field in ["groups", "reconciled", "suspended"] {
        assert_eq!(plan[field], recovered[field], "{field}");
    }
    assert_eq!(bank.recover(""), recovered, "an interrupted command gets its report");
    let [suspended] = &recovered["suspended"].as_array().unwrap()[..] else { panic!("{recovered}") };
    assert_eq!([&suspended["id"], &suspended["amount"]], ["4", "4000"]);
    let suspense = suspended["suspense_account_id"].as_str().unwrap();
    assert_eq!([payer, payee, suspense].map(|account| bank.balance(account)), [100, 4_000, -4_000]);

    bank.pay(3..4, (CASH_ACCOUNT, payer), 5_000);
    bank.pay(5..6, (payer, suspense), 4_000);
    assert_eq!([payer, payee, suspense].map(|account| bank.balance(account)), [1_100, 4_000, 0]);
    let returned = bank.nodes.run(&["start", "--config", "node-3.toml"]);
    assert!(stderr(&returned).contains("a recovery has given up node 3"), "{}", stderr(&returned));
}

/// Only a verified reversal can debit a blocked customer. The same check decides whether a takings loan refunds its share.
#[tokio::test]
async fn the_reversal_of_a_posted_reservation_is_recovered_as_a_reversal() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let (payer, payee) = (healthy[0].as_str(), lost[0].as_str());
    bank.succeed(&format!("account open {payer} --currency JPY --bank"));
    bank.succeed(&format!("account open {payee} --currency JPY"));
    let block = json!({"op": "set_customer", "account_id": payee, "state": "blocked", "ledger": 392});
    assert!(bank.exec(&format!("{block}\n")).contains("\"created\""));

    bank.back_up("first").await;
    for event in [
        json!({"id": 10, "debit_account_id": payer, "credit_account_id": payee, "amount": 70, "ledger": 392, "code": 1,
            "flags": ["pending"]}),
        json!({"id": 11, "pending_id": 10, "amount": 70, "flags": ["post_pending_transfer"]}),
        json!({"id": derive_reversal_id(11).to_string(), "user_data_128": "11", "debit_account_id": payee,
            "credit_account_id": payer, "amount": 70, "ledger": 392, "code": 1}),
    ] {
        let response = bank.exec(&format!("{}\n", json!({"op": "create_transfers", "events": [event]})));
        assert!(response.contains("\"created\""), "{response}");
    }
    bank.lose_archived_tail("first");
    let recovered = bank.recover("");
    assert_eq!(recovered["suspended"], json!([]));
    assert_eq!([payer, payee].map(|account| bank.balance(account)), [0, 0]);
}

/// No other shard has a record of the rejected first attempt.
#[tokio::test]
async fn a_reversal_is_recovered_although_its_rejected_attempt_is_lost() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let (payer, payee) = (healthy[0].as_str(), lost[0].as_str());
    bank.succeed(&format!("account open {payer} --currency JPY --bank"));
    bank.succeed(&format!("account open {payee} --currency JPY"));
    let payment = |id: u32, from: &str, to: &str| json!({"id": id, "debit_account_id": from, "credit_account_id": to, "amount": 70, "ledger": 392, "code": 1});
    let attempt = |rejected: u64| {
        let id = reversal_id_after_rejections(TransferId::new(10), rejected).get();
        json!({"id": id.to_string(), "user_data_128": "10", "user_data_64": rejected, "debit_account_id": payee,
            "credit_account_id": payer, "amount": 70, "ledger": 392, "code": 1})
    };

    bank.back_up("first").await;
    for (event, status) in [
        (payment(10, payer, payee), "created"),
        (payment(11, payee, payer), "created"),
        (attempt(0), "exceeds_credits"),
        (payment(12, payer, payee), "created"),
        (attempt(1), "created"),
    ] {
        let response = bank.exec(&format!("{}\n", json!({"op": "create_transfers", "events": [event]})));
        assert!(response.contains(&format!("\"{status}\"")), "{response}");
    }
    bank.lose_archived_tail("first");
    let recovered = bank.recover("");
    assert_eq!(recovered["suspended"], json!([]));
    assert_eq!([payer, payee].map(|account| bank.balance(account)), [0, 0]);
}

#[tokio::test]
async fn a_recovered_shard_keeps_the_loan_ids_guarantees_and_limits_of_other_shards() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let (borrower, guarantor, loan) = (healthy[0].as_str(), lost[0].as_str(), lost[1].as_str());
    for account in [borrower, guarantor] {
        bank.succeed(&format!("account open {account} --currency JPY"));
    }
    let disburse = |id: u32, loan: &str, account: &str, amount: u32| json!({"op": "disburse", "id": id, "loan_id": loan, "product_id": 7, "account_id": account, "amount": amount});
    let payment = |id: u32, amount: u32| {
        json!({"op": "create_transfers", "events": [{"id": id, "debit_account_id": guarantor,
            "credit_account_id": borrower, "amount": amount, "ledger": 392, "code": 1}]})
    };
    for command in [
        json!({"op": "put_product", "id": 7, "ledger": 392, "annual_rate": "0", "periods": 10,
            "period": {"unit": "day", "every": 1}, "limits": {"exposure": 10_000}}),
        json!({"op": "day_end", "through": "2026-04-30"}),
        disburse(1, guarantor, guarantor, 2_000),
    ] {
        assert_eq!(bank.execute_status(&command), "created", "{command}");
    }

    // Shard 2 loses the loan's forwarding record, the guarantor's hold and payment, and the revocation of its quota.
    bank.back_up("first").await;
    for command in [
        disburse(2, loan, borrower, 8_000),
        json!({"op": "add_guarantee", "account_id": borrower, "loan_id": loan, "guarantor_account_id": guarantor, "amount": 1_500}),
        json!({"op": "day_end", "through": "2026-05-02"}),
        json!({"op": "call_guarantee", "id": 3, "account_id": borrower, "loan_id": loan, "guarantor_account_id": guarantor}),
    ] {
        assert_eq!(bank.execute_status(&command), "created", "{command}");
    }
    assert_eq!(bank.balance(guarantor), 1_200);
    bank.lose_archived_tail("first");
    bank.recover("");

    assert_eq!(bank.balance(guarantor), 1_200);
    assert_ne!(bank.execute_status(&payment(4, 501)), "created");
    assert_eq!(bank.execute_status(&payment(5, 500)), "created");
    assert_eq!(bank.execute_status(&disburse(6, &lost[2], guarantor, 801)), "exceeds_exposure");
    assert_eq!(bank.execute_status(&disburse(7, &lost[2], guarantor, 800)), "created");
    // The restarted node has not cached the loan's owner.
    let lookup = format!("{}\n", json!({"op": "lookup_loans", "ids": [loan]}));
    let found = Nodes::exec(&["--endpoint", &bank.nodes.endpoints(&[1]).join(",")], &lookup);
    assert_eq!(serde_json::from_str::<Value>(&found).unwrap()["results"][0]["account_id"], borrower);
}

#[tokio::test]
async fn a_recovered_shard_repeats_its_side_of_loan_payments() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let accounts @ [anna, ben, suspense] = [&healthy[0], &lost[0], &lost[1]].map(String::as_str);
    for account in [anna, ben] {
        bank.succeed(&format!("account open {account} --currency JPY"));
    }
    bank.succeed(&format!("account open {suspense} --currency JPY --bank"));
    let disburse = |id: u32, account: &str| json!({"op": "disburse", "id": id, "loan_id": id, "product_id": 7, "account_id": account, "amount": 1_000});
    let repay = |id: u32, loan: u32, account: &str, amount: u32| json!({"op": "repay", "id": id, "loan_id": loan, "account_id": account, "amount": amount});
    for command in [
        json!({"op": "put_product", "id": 7, "ledger": 392, "daily_rate": "1", "periods": 10, "period": {"unit": "day", "every": 1}}),
        json!({"op": "day_end", "through": "2026-04-30"}),
        disburse(1, anna),
        disburse(2, ben),
        json!({"op": "day_end", "through": "2026-05-01"}),
    ] {
        assert_eq!(bank.execute_status(&command), "created", "{command}");
    }

    // Shard 2 loses a payment from its account, one to its loan, and a loan that was repaid in part.
    bank.back_up("first").await;
    let payments = [repay(10, 1, ben, 110), repay(11, 2, anna, 50)];
    for command in payments.iter().chain(&[disburse(3, ben), repay(12, 3, anna, 7)]) {
        assert_eq!(bank.execute_status(command), "created", "{command}");
    }
    let lookup = format!("{}\n", json!({"op": "lookup_loans", "ids": [1, 2]}));
    let loans = bank.exec(&lookup);
    bank.lose_archived_tail("first");
    bank.recover(&format!("--suspense {suspense}"));
    for command in &payments {
        assert_eq!(bank.execute_status(command), "exists", "{command}");
    }
    assert_eq!(bank.exec(&lookup), loans);
    assert_eq!(accounts.map(|account| bank.balance(account)), [943, 890, 7]);
}

#[tokio::test]
async fn a_recovered_shard_rejects_the_ids_that_other_shards_have_registered_on_it() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    for account in [healthy[0].as_str(), lost[0].as_str(), CASH_ACCOUNT] {
        bank.succeed(&format!("account open {account} --currency JPY --bank"));
    }
    // Shard 2 is the home of the ids from 2,048 to 4,095.
    let payment = |payer: &str| {
        json!({"op": "create_transfers", "events": [{"id": 3_000, "debit_account_id": payer,
            "credit_account_id": CASH_ACCOUNT, "amount": 5, "ledger": 392, "code": 1}]})
    };
    bank.back_up("first").await;
    assert_eq!(bank.execute_status(&payment(&healthy[0])), "created");
    bank.lose_archived_tail("first");
    bank.recover("");
    assert_eq!(bank.execute_status(&payment(&lost[0])), "id_used_by_another_payer");
    assert_eq!(bank.execute_status(&payment(&healthy[0])), "exists");
    assert_eq!(bank.balance(CASH_ACCOUNT), 5);
}

/// The debtor pays 300 of 500 across shards. The seller pays the rest under recourse, within the healthy shard.
#[tokio::test]
async fn a_repeated_day_end_pays_no_receivable_or_recourse_twice() {
    let mut bank = ShardedBank::new();
    let (healthy, lost) = (bank.account_ids_on_shard(1), bank.account_ids_on_shard(2));
    let accounts @ [debtor, seller, holder] = [&lost[0], &healthy[0], &healthy[1]].map(String::as_str);
    for account in accounts {
        bank.succeed(&format!("account open {account} --currency JPY"));
    }
    bank.succeed(&format!("account open {CASH_ACCOUNT} --currency JPY --bank"));
    bank.pay(1..2, (CASH_ACCOUNT, debtor), 300);
    bank.pay(2..3, (CASH_ACCOUNT, seller), 1_000);
    let day_end = |through: &str| json!({"op": "day_end", "through": through});
    for command in [
        day_end("2026-04-30"),
        json!({"op": "confirm_receivable", "id": 10, "debtor_account_id": debtor, "supplier_account_id": seller,
            "amount": 500, "due_on": "2026-05-01"}),
        json!({"op": "pass_receivable", "id": 11, "receivable_id": 10, "from_account_id": seller, "to_account_id": holder,
            "amount": 500, "recourse": true}),
    ] {
        assert_eq!(bank.execute_status(&command), "created", "{command}");
    }

    bank.back_up("first").await;
    assert_eq!(bank.execute_status(&day_end("2026-05-01")), "created");
    assert_eq!(accounts.map(|account| bank.balance(account)), [0, 800, 500]);
    bank.lose_archived_tail("first");
    bank.recover("");
    assert_eq!(bank.execute_status(&day_end("2026-05-02")), "created");
    assert_eq!(accounts.map(|account| bank.balance(account)), [0, 800, 500]);
    bank.pay(3..4, (CASH_ACCOUNT, debtor), 1_000);
    assert_eq!(bank.execute_status(&day_end("2026-05-03")), "created");
    assert_eq!(accounts.map(|account| bank.balance(account)), [800, 1_000, 500]);
    bank.succeed("verify");
}

/// Shards 2 and 3 are lost with their only node. The archive has only the payee's side of a payment between them.
#[tokio::test]
async fn two_lost_shards_are_recovered_together_on_a_node_that_was_stopped() {
    let mut bank = ShardedBank::new();
    bank.succeed("cluster add-shard --nodes 3 --from 1");
    let (payer, payee) = (bank.account_ids_on_shard(2).remove(0), bank.account_ids_on_shard(3).remove(0));
    bank.succeed(&format!("account open {payer} --currency JPY --bank"));
    bank.succeed(&format!("account open {payee} --currency JPY"));
    bank.back_up("first").await;
    bank.pay(1..2, (&payer, &payee), 70);
    bank.await_archived().await;
    bank.lose_archived_tail("first");
    bank.nodes.kill(1);
    let recovered = bank.recover("backup node-1.toml --shard 2");
    assert_eq!((&recovered["source"], &recovered["reconciled"][0]["id"]), (&json!("archive"), &json!("1")));
    bank.nodes.start(1);
    assert_eq!([&payer, &payee].map(|account| bank.balance(account)), [-70, 70]);
}

#[tokio::test]
async fn commands_pass_over_a_lost_shard_and_a_node_that_has_not_joined() {
    let mut bank = ShardedBank::new();
    bank.succeed("cluster add-shard --nodes 1 --from 1");
    bank.succeed("cluster backup backup");
    bank.nodes.kill(3);
    bank.add(4);
    let endpoints = bank.nodes.endpoints(&[4, 1]).join(",");
    for command in ["cluster rebalance --dry-run", "cluster transfer-leader --group 3 --to 1", "access list"]
    {
        let line = format!("{command} --endpoint {endpoints}");
        bank.nodes.run_ok(&line.split(' ').collect::<Vec<_>>());
    }
    let backup = stderr(&bank.run("cluster backup backup"));
    assert!(backup.contains("no backup was taken: shard 2 cannot commit"), "{backup}");

    // The lost shard is the largest.
    let named = bank.run("cluster add-shard --nodes 1 --from 2");
    assert!(!named.status.success() && stderr(&named).contains("shard 2"), "{}", stderr(&named));
    bank.succeed("cluster add-shard --nodes 1 --detach");
    wait_until("shard 1 is split instead", async || bank.status()["groups"][1]["slots"] == 512).await;
}
