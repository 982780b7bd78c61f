//! Under load, a cluster grows from one node to three and five, loses a node and moves a shard, with commands
//! that are killed partway. Every acknowledged payment must exist exactly once.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes;

use fen_api::{Client, ClientOptions};
use fen_book::{Account, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, Transfer, TransferId};
use nodes::{Nodes, wait_until};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

const BANK_ACCOUNT: AccountId = AccountId::new(1);
const ANNA_ACCOUNT: AccountId = AccountId::new(2);
const CNY: LedgerCode = LedgerCode::new(156);

fn pay(id: u64) -> Transfer {
    Transfer {
        id: TransferId::new(u128::from(id)),
        debit_account_id: BANK_ACCOUNT,
        credit_account_id: ANNA_ACCOUNT,
        amount: Amount::new(1),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn client(endpoints: &[String]) -> Client {
    let timeout = Duration::from_mins(1);
    Client::new(endpoints, ClientOptions::default().with_timeout(timeout)).unwrap()
}

/// Sends payments until `stop` is set, and returns the acknowledged ids.
async fn send_payments(client: Client, stop: Arc<AtomicBool>, acknowledged: Arc<AtomicU64>) -> Vec<u64> {
    let mut acked_ids = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let id = 1_000 + acked_ids.len() as u64;
        let status = client.create_transfers(&[pay(id)]).await.unwrap()[0].status;
        assert!(matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists), "{status}");
        acked_ids.push(id);
        acknowledged.fetch_add(1, Ordering::Relaxed);
    }
    acked_ids
}

/// Waits until a node reports these voters for a group. Its replica may lag behind the leader's.
async fn wait_for_voters(client: &Client, group: u32, expected: &[u64]) {
    wait_until(&format!("the voters of group {group} should be {expected:?}"), async || {
        let status = client.status().await.unwrap();
        let found = status.groups.into_iter().find(|status| status.group == group);
        let mut voters = found.map_or_default(|status| status.voters);
        voters.sort_unstable();
        voters == expected
    })
    .await;
}

/// Waits until `fen cluster status` prints all these texts and exits with this code.
async fn wait_for_status(nodes: &Nodes, endpoint: &str, code: i32, texts: &[&str]) {
    wait_until(&format!("the status should contain {texts:?}"), async || {
        let output = nodes.run(&["cluster", "status", "--endpoint", endpoint]);
        let status = String::from_utf8(output.stdout).unwrap();
        println!("{status}");
        output.status.code() == Some(code) && texts.iter().all(|text| status.contains(text))
    })
    .await;
}

/// Waits until `fen cluster status --json` succeeds and no longer contains a text.
async fn wait_for_status_without(nodes: &Nodes, endpoint: &str, text: &str) {
    wait_until(&format!("the status should not contain {text}"), async || {
        let output = nodes.run(&["--json", "cluster", "status", "--endpoint", endpoint]);
        output.status.success() && !String::from_utf8(output.stdout).unwrap().contains(text)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_grows_and_loses_a_node_under_load() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    let other = nodes.run(&["cluster", "init", "--shards", "3", "node-1.toml"]);
    let output = String::from_utf8_lossy(&other.stderr).into_owned();
    assert!(other.status.code() == Some(1) && output.contains("is already bootstrapped"), "{output}");
    let first = nodes.endpoints(&[1]);
    let account = |id| Account { id, ledger: CNY, code: Code::new(1), ..Account::default() };
    client(&first).create_accounts(&[account(BANK_ACCOUNT), account(ANNA_ACCOUNT)]).await.unwrap();
    for node in 2..=5 {
        nodes.add(node);
    }
    let endpoints = nodes.endpoints(&[1, 2, 3, 4, 5]);
    let all = endpoints.join(",");
    let (stop, acknowledged) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let payer = tokio::spawn(send_payments(client(&first), stop.clone(), acknowledged.clone()));

    // Grow from one node to five. One command is killed right after it starts, and completes when rerun.
    for node in 2..=5 {
        let config = format!("node-{node}.toml");
        let arguments = ["cluster", "add-node", &config, "--endpoint", &first[0]];
        if node == 3 {
            let mut child = nodes::fen().current_dir(nodes.directory()).args(arguments).spawn().unwrap();
            child.kill().unwrap();
            child.wait().unwrap();
        }
        nodes.run_ok(&arguments);
    }
    let observer = client(&nodes.endpoints(&[2]));
    wait_for_voters(&observer, 1, &[1, 2, 3]).await;
    wait_for_voters(&observer, 0, &[1, 2, 3, 4, 5]).await;
    let rejected = nodes.run(&[
        "cluster",
        "move-replica",
        "--group",
        "1",
        "--from",
        "4",
        "--to",
        "5",
        "--endpoint",
        &all,
    ]);
    assert_eq!(rejected.status.code(), Some(1), "{}", String::from_utf8_lossy(&rejected.stderr));

    // Move the shard off the node that led it.
    nodes.run_ok(&[
        "cluster",
        "move-replica",
        "--group",
        "1",
        "--from",
        "1",
        "--to",
        "4",
        "--endpoint",
        &all,
    ]);
    wait_for_voters(&observer, 1, &[2, 3, 4]).await;
    let retry = format!("cluster move-replica --group 1 --from 1 --to 4 --endpoint {}", endpoints[1]);
    let retried = nodes.run(&retry.split(' ').collect::<Vec<_>>());
    assert!(retried.status.success(), "{retried:?}");
    assert!(String::from_utf8_lossy(&retried.stdout).contains("nothing changed"), "{retried:?}");

    // A node is lost permanently, and its replacement joins with a new id.
    wait_for_status(&nodes, &endpoints[4], 0, &["all is well", "3/3 ok"]).await;
    nodes.kill(3);
    let problems =
        ["! node 3 is not responding", "help: start it", "! shard 1: one more node failure will stop it"];
    wait_for_status(&nodes, &endpoints[4], 1, &problems).await;
    nodes.add(6);
    nodes.run_ok(&["cluster", "replace-node", "--lost", "3", "node-6.toml", "--endpoint", &endpoints[0]]);
    wait_for_voters(&observer, 1, &[2, 4, 6]).await;
    wait_for_voters(&observer, 0, &[1, 2, 4, 5, 6]).await;
    wait_for_status_without(&nodes, &endpoints[1], "\"node\":3,").await;
    let readded = nodes.run(&["cluster", "add-node", "node-3.toml", "--endpoint", &endpoints[1]]);
    assert_eq!(readded.status.code(), Some(1), "a lost node's id must not be reused");

    // Split half of the customers into a new shard: Anna's account moves and the paying account stays.
    nodes.run_ok(&["cluster", "add-shard", "--nodes", "6,4,2", "--endpoint", &endpoints[0]]);
    wait_for_voters(&observer, 2, &[2, 4, 6]).await;

    // The cluster keeps responding, and every acknowledged payment exists once.
    let goal = acknowledged.load(Ordering::Relaxed) + 50;
    wait_until("the cluster should keep responding", async || acknowledged.load(Ordering::Relaxed) >= goal)
        .await;
    stop.store(true, Ordering::Relaxed);
    let ids = payer.await.unwrap();
    let last = client(&nodes.endpoints(&[6]));
    let expected_ids: Vec<TransferId> = ids.iter().map(|id| TransferId::new(u128::from(*id))).collect();
    for chunk in expected_ids.chunks(4_000) {
        assert!(
            last.lookup_transfers(chunk).await.unwrap().iter().all(Option::is_some),
            "acknowledged payments must exist"
        );
    }
    let accounts = last.lookup_accounts(&[BANK_ACCOUNT, ANNA_ACCOUNT]).await.unwrap();
    assert_eq!(
        accounts[1].unwrap().credits_posted.get(),
        ids.len() as u128,
        "each payment must be posted once"
    );
    assert_eq!(accounts[0].unwrap().debits_posted, accounts[1].unwrap().credits_posted);

    let verified = nodes.run_ok(&["--json", "verify", "--endpoint", &endpoints[1]]);
    assert!(verified.contains("\"verified\":true"), "{verified}");
}

/// Runs a command that must be rejected and returns its error output.
fn rejected(nodes: &Nodes, arguments: &[&str]) -> String {
    let output = nodes.run(arguments);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{arguments:?}: {stderr}");
    stderr
}

#[tokio::test(flavor = "multi_thread")]
async fn only_responsive_nodes_join_and_removed_nodes_stay_out() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "--shards", "1", "node-1.toml"]);
    let first = nodes.endpoints(&[1]);
    let endpoint_arguments = ["--endpoint", &first[0]];
    let client = client(&first);
    let account = |id| Account { id, ledger: CNY, code: Code::new(1), ..Account::default() };
    client.create_accounts(&[account(BANK_ACCOUNT), account(ANNA_ACCOUNT)]).await.unwrap();

    // Transferring leadership to the current leader is a no-op; otherwise a shard's only node would wait
    // forever for another.
    let output = nodes.run_ok(&[
        "cluster",
        "transfer-leader",
        "--group",
        "1",
        "--to",
        "1",
        endpoint_arguments[0],
        endpoint_arguments[1],
    ]);
    assert!(output.contains("node 1 is already the leader"), "{output}");
    client.create_accounts(&[account(AccountId::new(9))]).await.expect("the shard must stay available");

    // Try a node that was never started, and a node of another cluster.
    nodes.write_config(2, "c0ffee");
    let stderr = rejected(
        &nodes,
        &["cluster", "add-node", "node-2.toml", endpoint_arguments[0], endpoint_arguments[1]],
    );
    assert!(stderr.contains("node 2 does not respond") && stderr.contains("Nothing was changed"), "{stderr}");
    nodes.write_config(3, "feed");
    nodes.start(3);
    let stderr = rejected(
        &nodes,
        &["cluster", "add-node", "node-3.toml", endpoint_arguments[0], endpoint_arguments[1]],
    );
    assert!(stderr.contains("belongs to cluster"), "{stderr}");
    let status = nodes.run_ok(&["--json", "cluster", "status", endpoint_arguments[0], endpoint_arguments[1]]);
    assert!(!status.contains("\"node\":2,") && status.contains("\"troubles\":[]"), "{status}");

    // Add two more nodes. The first is drained and removed, and must not rejoin.
    for node in ["4", "5"] {
        nodes.add(node.parse().unwrap());
        nodes.run_ok(&[
            "cluster",
            "add-node",
            &format!("node-{node}.toml"),
            endpoint_arguments[0],
            endpoint_arguments[1],
        ]);
    }

    // While one of the three voters is down, a fourth node stays a learner.
    nodes.kill(5);
    nodes.add(6);
    nodes.run_ok(&["cluster", "add-node", "node-6.toml", endpoint_arguments[0], endpoint_arguments[1]]);
    wait_for_status(&nodes, &first[0], 1, &["voters [1, 4, 5], learners [6]"]).await;
    nodes.start(5);
    wait_for_voters(&client, 0, &[1, 4, 5, 6]).await;
    nodes.kill(6);
    nodes.run_ok(&["cluster", "remove-node", "--node", "6", endpoint_arguments[0], endpoint_arguments[1]]);

    let others = nodes.endpoints(&[4, 5]).join(",");
    let endpoint_arguments = ["--endpoint", &others];
    nodes.run_ok(&["cluster", "drain", "--node", "1", endpoint_arguments[0], endpoint_arguments[1]]);
    wait_for_status_without(&nodes, &others, "\"leader\":1,").await;
    nodes.run_ok(&["cluster", "remove-node", "--node", "1", endpoint_arguments[0], endpoint_arguments[1]]);
    let observer = self::client(&nodes.endpoints(&[4]));
    wait_for_voters(&observer, 1, &[4, 5]).await;
    wait_for_status(&nodes, &others, 1, &["! shard 1 has only 2 of 3 replicas"]).await;
    nodes.kill(1);
    nodes.start(1);
    wait_until("the node should learn that it was removed", async || {
        let health = client.health().await;
        health.is_ok_and(|health| {
            health.refusals.iter().any(|reason| reason.contains("was replaced or removed"))
        })
    })
    .await;

    // A node that has lost its data directory is not accepted under its old identity.
    nodes.kill(5);
    std::fs::remove_dir_all(nodes.directory().join("node-5")).unwrap();
    // It exits, at startup or later, if a peer first reports entries that its log lacks.
    let mut has_exited = !nodes.try_start(5, &[], &[]);
    wait_until("its peers should reject it", async || {
        has_exited = has_exited || nodes.has_failed(5);
        has_exited
            || observer.health().await.is_ok_and(|health| {
                health.refused.iter().any(|reason| reason.contains("a different data directory"))
            })
    })
    .await;
    if has_exited {
        return;
    }
    wait_for_status(&nodes, &nodes.endpoints(&[4])[0], 1, &["fen cluster replace-node --lost 5"]).await;
}
