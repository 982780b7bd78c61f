//! Tests `fen cluster backup` and `restore` as an operator runs them.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod embedded;
mod whole_bank;

use crate::nodes;

use fen_api::{Client, ClientOptions};
use fen_book::{Account, AccountId, Code, LedgerCode};
use nodes::{Nodes, wait_until};

#[tokio::test(flavor = "multi_thread")]
async fn backup_restores_into_a_new_cluster() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
    let first = nodes.endpoints(&[1]);
    let anna = Account {
        id: AccountId::new(7 << 64),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    let client = Client::new(&first, ClientOptions::default()).unwrap();
    client.create_accounts(&[anna]).await.unwrap();
    wait_until("the new cluster should settle", async || {
        client.pending_cluster_changes().await.unwrap().is_empty()
    })
    .await;
    let output = nodes.run_ok(&["cluster", "backup", "backups", "--endpoint", &first[0]]);
    assert!(output.contains(".json: "), "{output}");
    let incremental =
        nodes.run_ok(&["--json", "cluster", "backup", "backups", "--check", "--endpoint", &first[0]]);
    assert!(incremental.contains("\"bytes_fetched\":0"), "nothing has changed: {incremental}");
    assert!(
        incremental.contains("\"checked\":true"),
        "the shards must have been cross-checked: {incremental}"
    );
    nodes.kill(1);

    nodes.write_config(2, "c0ffee");
    let same_id = nodes.run(&["cluster", "restore", "backups", "node-2.toml"]);
    assert_eq!(same_id.status.code(), Some(1), "a restored cluster needs a new id");
    nodes.write_config(3, "feed");
    let restored = nodes.run_ok(&["cluster", "restore", "backups", "node-3.toml"]);
    assert!(restored.contains("2 shards, on nodes [3]"), "{restored}");
    for node in 4..=6 {
        nodes.write_config(node, "beef");
    }
    let one_node = nodes.run(&[
        "cluster",
        "restore",
        "backups",
        "node-4.toml",
        "node-5.toml",
        "node-6.toml",
        "--node",
        "4",
    ]);
    let warnings = String::from_utf8(one_node.stderr).unwrap();
    assert!(warnings.contains("restore the others with --backup "), "{warnings}");
    nodes.start(3);
    let restored_endpoints = nodes.endpoints(&[3]);
    // A node that has just started is not yet the leader of its shards.
    wait_until("verification should pass", async || {
        let found = nodes.run(&["--json", "verify", "--endpoint", &restored_endpoints[0]]);
        String::from_utf8(found.stdout).unwrap().contains("\"verified\":true")
    })
    .await;
    let client = Client::new(&restored_endpoints, ClientOptions::default()).unwrap();
    assert!(client.lookup_accounts(&[anna.id]).await.unwrap()[0].is_some());
}
