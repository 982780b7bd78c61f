//! Retired loans survive a restart, a new replica, a split, a restore and a standby, with the same views.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes::{Nodes, wait_until};
use fen_book::snapshot::Table;
use fen_cluster::shard::shard_dir::ShardDir;
use fen_store::disk::RealDisk;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Arc;

/// Enough to fill a page of loans and one of events.
const LOAN_COUNT: u128 = 700;
const CUSTOMERS: u128 = 20;

fn id(number: u128, suffix: u128) -> String {
    ((number % CUSTOMERS + 1) << 64 | suffix).to_string()
}

fn loan_id(number: u128) -> String {
    id(number, 1_000 + number)
}

fn disbursement(number: u128) -> Value {
    json!({"id": (5_000 + number).to_string(), "loan_id": loan_id(number), "product_id": "7",
        "account_id": id(number, 1), "amount": "10000", "effective_on": "2026-01-05"})
}

fn execute(endpoint: &str, request: &Value) -> String {
    Nodes::exec(&["--endpoint", endpoint], &format!("{request}\n"))
}

fn look_up_sample_loans(endpoint: &str) -> String {
    execute(
        endpoint,
        &json!({"op": "lookup_loans", "ids": (0..LOAN_COUNT).step_by(33).map(loan_id).collect::<Vec<_>>()}),
    )
}

async fn assert_intact(nodes: &Nodes, endpoint: &str, expected: &str) {
    wait_until("the loans should be unchanged", async || look_up_sample_loans(endpoint) == expected).await;
    wait_until("verification should pass", async || {
        nodes.run(&["verify", "--endpoint", endpoint]).status.success()
    })
    .await;
}

/// Returns whether the checkpoint of a stopped node's first shard lists retired records.
fn checkpoint_has_retired_records(nodes: &Nodes, node: u64) -> bool {
    let disk = Arc::new(RealDisk::for_shared_directory(&nodes.directory().join(format!("node-{node}"))));
    let store = ShardDir::open(disk, PathBuf::from("shards/1")).unwrap().open_checkpoint_store().unwrap();
    store.pin_current_generation().pages().any(|(page, _)| page.table == Table::Retirement.number())
}

#[tokio::test(flavor = "multi_thread")]
async fn retired_loans_survive_every_copy_of_a_shard() {
    let mut nodes = Nodes::new();
    for (node, cluster) in [(1, "c0ffee"), (2, "c0ffee"), (3, "feed"), (4, "beef")] {
        nodes.write_config(node, cluster);
    }
    for node in [1, 2] {
        let config = std::fs::read_to_string(nodes.config(node)).unwrap();
        std::fs::write(
            nodes.config(node),
            config + "[archive]\ndirectory = \"archive\"\nevery_seconds = 1\n",
        )
        .unwrap();
    }
    std::fs::create_dir(nodes.directory().join("archive")).unwrap();
    nodes.start(1);
    nodes.run_ok(&["cluster", "init", "node-1.toml"]);
    let endpoint = |node| nodes.endpoints(&[node]).remove(0);
    let (primary, restored, standby) = (endpoint(1), endpoint(3), endpoint(4));
    let account = |number| json!({"id": id(number, 1), "ledger": 156, "code": 1});
    let requests = [
        json!({"op": "create_accounts", "events": (0..CUSTOMERS).map(account).collect::<Vec<_>>()}),
        json!({"op": "put_product", "id": "7", "ledger": 156, "daily_rate": "0", "periods": 1,
            "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "auto_debit": true}),
        json!({"op": "disburse", "events": (0..LOAN_COUNT).map(disbursement).collect::<Vec<_>>()}),
        json!({"op": "day_end", "through": "2026-06-01"}),
    ];
    for request in &requests {
        let reply = execute(&primary, request);
        assert!(reply.contains("created"), "{reply}");
    }
    let expected = look_up_sample_loans(&primary);
    assert!(expected.contains(&loan_id(33)), "{expected}");

    // Each backup takes a checkpoint. Loans are retired after the first, and the second lists them.
    nodes.run_ok(&["cluster", "backup", "backups", "--endpoint", &primary]);
    execute(
        &primary,
        &json!({"op": "create_accounts", "events": [{"id": id(0, 2), "ledger": 156, "code": 1}]}),
    );
    nodes.run_ok(&["cluster", "backup", "backups", "--endpoint", &primary]);
    nodes.kill(1);
    assert!(checkpoint_has_retired_records(&nodes, 1));
    nodes.start(1);
    assert_intact(&nodes, &primary, &expected).await;

    nodes.run_ok(&["cluster", "restore", "backups", "node-3.toml"]);
    assert!(checkpoint_has_retired_records(&nodes, 3));
    nodes.start(3);
    assert_intact(&nodes, &restored, &expected).await;
    nodes.kill(3);

    let site = "site = \"north\"\nbackup = \"backups\"\narchive = \"archive\"\nnodes = [\"node-4.toml\"]\n";
    std::fs::write(nodes.directory().join("north.toml"), site).unwrap();
    nodes.run_ok(&["cluster", "follow", "north.toml"]);
    nodes.start(4);
    nodes.start(2);
    nodes.run_ok(&["cluster", "add-node", "node-2.toml", "--endpoint", &primary]);
    nodes.run_ok(&["cluster", "add-shard", "--nodes", "2", "--endpoint", &primary]);
    assert_intact(&nodes, &primary, &expected).await;

    let retry = execute(&primary, &json!({"op": "disburse", "events": [disbursement(0), disbursement(1)]}));
    assert_eq!(retry.matches("\"exists\"").count(), 2, "{retry}");
    let late = execute(
        &primary,
        &json!({"op": "chargeback", "id": "9000", "loan_id": loan_id(33), "amount": "500"}),
    );
    assert!(late.contains("created"), "{late}");
    let revived = look_up_sample_loans(&primary);
    assert_ne!(revived, expected);
    assert_intact(&nodes, &primary, &revived).await;
    wait_until("the standby should have the late event", async || look_up_sample_loans(&standby) == revived)
        .await;
}
