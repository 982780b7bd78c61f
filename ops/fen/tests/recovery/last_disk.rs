//! A default cluster of three nodes that loses disks or logs, and one that backs itself up.

use super::{CLUSTER_ID, edit_config, stderr};
use crate::nodes::{Nodes, wait_until};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

const ACCOUNTS: u64 = 12;

/// Three nodes with three shards, and accounts on all of them.
struct Bank {
    nodes: Nodes,
    more_config: &'static str,
}

impl Bank {
    fn new(more_config: &'static str) -> Self {
        let mut bank = Self { nodes: Nodes::new(), more_config };
        for name in ["archive", "backup"] {
            fs::create_dir(bank.nodes.directory().join(name)).unwrap();
        }
        (1..=3).for_each(|node| bank.add(node));
        bank.nodes.run_ok(&["cluster", "init", "--shards", "3", "node-1.toml", "node-2.toml", "node-3.toml"]);
        let accounts: Value = (1..=ACCOUNTS).map(|id| json!({"id": id, "ledger": 156, "code": 1})).collect();
        bank.exec(1, &json!({"op": "create_accounts", "events": accounts}));
        bank
    }

    fn add(&mut self, node: u64) {
        self.nodes.write_config(node, CLUSTER_ID);
        edit_config(&self.nodes, node, |text| text + self.more_config);
        self.nodes.start(node);
    }

    fn run(&self, node: u64, command: &str) -> (bool, Value) {
        let line = format!("{command} --json --endpoint {}", self.nodes.endpoints(&[node])[0]);
        let output = self.nodes.run(&line.split(' ').collect::<Vec<_>>());
        (
            output.status.success(),
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| stderr(&output).into()),
        )
    }

    fn succeed(&self, node: u64, command: &str) -> Value {
        let (is_success, output) = self.run(node, command);
        assert!(is_success, "{command}: {output}");
        output
    }

    fn exec(&self, node: u64, command: &Value) -> String {
        Nodes::exec(&["--endpoint", &self.nodes.endpoints(&[node])[0]], &format!("{command}\n"))
    }

    /// Pays 1 from each account to the next, and checks that each has now received `round`.
    fn pay(&self, node: u64, round: u64) {
        let payment = |from| json!({"id": round * 100 + from, "debit_account_id": from, "credit_account_id": from % ACCOUNTS + 1, "amount": 1, "ledger": 156, "code": 1});
        self.exec(
            node,
            &json!({"op": "create_transfers", "events": (1..=ACCOUNTS).map(payment).collect::<Value>()}),
        );
        let accounts =
            self.exec(node, &json!({"op": "lookup_accounts", "ids": (1..=ACCOUNTS).collect::<Value>()}));
        assert_eq!(
            accounts.matches(&format!("\"credits_posted\":\"{round}\"")).count() as u64,
            ACCOUNTS,
            "{accounts}"
        );
    }

    fn path(&self, name: &str) -> PathBuf {
        self.nodes.directory().join(name)
    }

    fn data_dir(&self, node: u64) -> PathBuf {
        fen_cluster::Config::read(&self.nodes.config(node)).unwrap().data_dir
    }

    async fn await_health(&self, node: u64) {
        wait_until("all is well", async || self.run(node, "cluster status").0).await;
    }

    fn backups(&self) -> Vec<PathBuf> {
        let mut manifests = files_in(&self.path("backup"));
        manifests.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
        manifests
    }

    async fn await_backup_after(&self, node: u64, earlier: &[PathBuf]) {
        wait_until("the cluster has backed itself up", async || {
            let findings = self.run(node, "cluster check").1["findings"].to_string();
            self.backups().last() > earlier.last()
                && !["no_backup", "no_trial", "not_restorable"].iter().any(|code| findings.contains(code))
        })
        .await;
    }
}

fn files_in(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

#[tokio::test]
async fn cluster_without_archive_or_backup_comes_back_from_one_disk() {
    let mut bank = Bank::new("");
    bank.pay(1, 1);
    bank.succeed(1, "customer 1 --name Ada");
    // Node 3 has all entries once its replicas agree with the others.
    bank.succeed(3, "verify");
    bank.nodes.kill(1);
    bank.nodes.kill(2);
    let report = bank.succeed(3, "cluster recover --lost 1,2 --accept-data-loss");
    let groups: Vec<_> = report["groups"]
        .as_array()
        .unwrap()
        .iter()
        .map(|group| (group["group"].as_u64(), group["source"].as_str()))
        .collect();
    assert_eq!(groups, [0, 1, 2, 3].map(|group| (Some(group), Some("replica"))));
    bank.pay(3, 2);
    for node in [4, 5] {
        bank.add(node);
        bank.succeed(3, &format!("cluster add-node node-{node}.toml"));
    }
    bank.await_health(4).await;
    bank.nodes.kill(3);
    bank.pay(5, 3);
    assert!(bank.succeed(4, "customer 1").to_string().contains("Ada"));
}

#[tokio::test]
async fn node_repairs_its_corrupt_log_only_while_the_others_have_a_quorum() {
    let mut bank = Bank::new("");
    bank.pay(1, 1);
    bank.nodes.kill(3);
    let segment = files_in(&bank.data_dir(3).join("log")).remove(0);
    let mut bytes = fs::read(&segment).unwrap();
    bytes[8_200..8_264].fill(0x5a);
    fs::write(&segment, &bytes).unwrap();
    bank.pay(1, 2);

    bank.nodes.kill(2);
    let failure = stderr(&bank.nodes.run(&["start", "--config", "node-3.toml"]));
    assert!(failure.contains("is corrupt") && failure.contains("has no quorum without it"), "{failure}");
    assert!(fs::read(&segment).unwrap() == bytes, "the log is kept");

    bank.nodes.start(2);
    bank.nodes.start(3);
    bank.await_health(3).await;
    bank.nodes.kill(1);
    bank.pay(3, 3);
    bank.nodes.start(1);
    bank.await_health(1).await;
    bank.succeed(3, "verify");
}

#[tokio::test]
async fn cluster_backs_itself_up_replaces_a_damaged_backup_and_deletes_expired_ones() {
    let bank = Bank::new(
        "[archive]\ndirectory = \"archive\"\nevery_seconds = 1\n[backup]\ndirectory = \"backup\"\nkeep_days = 2\n",
    );
    bank.await_backup_after(1, &[]).await;
    for round in 1..=2 {
        bank.pay(1, round);
        bank.succeed(1, "cluster backup backup");
    }
    // A backup's name has its time. The second is the newest from before the retention period.
    let mut aged = Vec::new();
    for (year, path) in (2001..).zip(bank.backups().iter().rev().skip(1).take(2).rev()) {
        aged.push(bank.path(&format!("backup/{year}{}", &path.file_name().unwrap().to_str().unwrap()[4..])));
        fs::rename(path, aged.last().unwrap()).unwrap();
    }
    let (before, unused) = (bank.backups(), bank.path("backup/contents/unused"));
    fs::write(&unused, "left by a backup that was interrupted").unwrap();
    let manifest: Value = serde_json::from_slice(&fs::read(before.last().unwrap()).unwrap()).unwrap();
    fs::remove_file(bank.path("backup/contents").join(manifest["shards"][0]["contents"].as_str().unwrap()))
        .unwrap();
    fs::remove_file(before.last().unwrap()).unwrap();
    bank.await_backup_after(1, &before).await;
    wait_until("the expired backup is deleted", async || !aged[0].exists() && !unused.exists()).await;

    bank.succeed(1, "cluster backup backup --check");
    assert!(aged[1].exists());
    wait_until("the logs reach from the oldest backup to the present, and no further back", async || {
        let output = bank.nodes.run(&["cluster", "archive", "backup", "--archive", "archive", "--json"]);
        let span: Value = serde_json::from_slice(&output.stdout).unwrap();
        output.status.success() && span["old_files"] == 0 && span["moments"].as_array().unwrap().len() == 1
    })
    .await;
}

#[tokio::test]
async fn replica_that_moves_away_is_deleted_and_can_return() {
    let mut bank = Bank::new("");
    bank.pay(1, 1);
    bank.succeed(1, "cluster rebalance --pause");
    bank.add(4);
    bank.succeed(1, "cluster add-node node-4.toml");
    bank.succeed(1, "cluster move-replica --group 2 --from 3 --to 4");
    wait_until("the ledger is deleted", async || !bank.data_dir(3).join("shards/2").exists()).await;
    bank.pay(3, 2);
    bank.succeed(1, "cluster move-replica --group 2 --from 4 --to 3");
    bank.succeed(3, "verify");
}
