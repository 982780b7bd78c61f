//! Disaster recovery and readiness, with real processes: no command reports a success that it has not verified.

mod fence;
mod last_disk;
mod lost_shard;
mod restorable;

use crate::nodes::{Nodes, wait_until};
use fen_api::{Client, ClientOptions};
use fen_cluster::local::LocalClusterLayout;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

const PRIMARY_NODE: u64 = 1;
const STANDBY_NODE: u64 = 9;
const CLUSTER_ID: &str = "00000000000000000000000000c0ffee";

fn edit_config(nodes: &Nodes, node: u64, edit: impl FnOnce(String) -> String) {
    fs::write(nodes.config(node), edit(fs::read_to_string(nodes.config(node)).unwrap())).unwrap();
}

/// Copies a directory tree in one direction, as `rsync` does. Files that vanish meanwhile are skipped.
fn copy_tree(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_tree(&entry.path(), &target);
        } else if let Ok(bytes) = fs::read(entry.path()) {
            fs::write(to.join("copying"), bytes).unwrap();
            fs::rename(to.join("copying"), target).unwrap();
        }
    }
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// A one-node primary with a log archive, two accounts and a backup.
struct PrimaryAndStandbySites {
    nodes: Nodes,
}

impl PrimaryAndStandbySites {
    async fn new() -> Self {
        let mut nodes = Nodes::new();
        let archive = nodes.directory().join("archive");
        fs::create_dir(&archive).unwrap();
        nodes.write_config(PRIMARY_NODE, CLUSTER_ID);
        edit_config(&nodes, PRIMARY_NODE, |text| {
            format!("{text}[archive]\ndirectory = \"{}\"\nevery_seconds = 1\n", archive.display())
        });
        nodes.start(PRIMARY_NODE);
        nodes.run_ok(&["cluster", "init", "node-1.toml"]);
        let sites = Self { nodes };
        let accounts = [1, 2].map(|id| json!({"id": id, "ledger": 156, "code": 1}));
        sites.exec(PRIMARY_NODE, &json!({"op": "create_accounts", "events": accounts}));
        sites.pay(1);
        sites.succeed(PRIMARY_NODE, &["cluster", "backup", "backup"]);
        sites.await_archived().await;
        sites
    }

    fn address(&self, node: u64) -> String {
        self.nodes.endpoints(&[node]).remove(0)
    }

    fn run(&self, node: u64, words: &[&str]) -> Output {
        self.nodes.run(&[words, &["--endpoint", &self.address(node), "--json"]].concat())
    }

    fn succeed(&self, node: u64, words: &[&str]) -> Value {
        let output = self.run(node, words);
        assert!(output.status.success(), "{words:?}: {}", stderr(&output));
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    fn rejected(&self, node: u64, words: &[&str]) -> String {
        let output = self.run(node, words);
        assert_eq!(output.status.code(), Some(1), "{words:?}: {}", stderr(&output));
        stderr(&output)
    }

    fn status(&self, node: u64) -> Value {
        serde_json::from_slice(&self.run(node, &["cluster", "status"]).stdout).unwrap()
    }

    fn exec(&self, node: u64, command: &Value) -> String {
        Nodes::exec(&["--endpoint", &self.address(node)], &format!("{command}\n"))
    }

    fn transfer(&self, id: u64, flags: &[&str], pending_id: u64) {
        let event = json!({
            "id": id, "debit_account_id": 1, "credit_account_id": 2, "amount": 1, "ledger": 156, "code": 1,
            "flags": flags, "pending_id": pending_id,
        });
        let response = self.exec(PRIMARY_NODE, &json!({"op": "create_transfers", "events": [event]}));
        assert!(response.contains("\"created\""), "{response}");
    }

    fn pay(&self, id: u64) {
        self.transfer(id, &[], 0);
    }

    fn has_credits_posted(&self, node: u64, amount: u64) -> bool {
        let response = self.exec(node, &json!({"op": "lookup_accounts", "ids": ["2"]}));
        response.contains(&format!("\"credits_posted\":\"{amount}\""))
    }

    fn archive_status(&self, backups: &str) -> Value {
        let output = self.nodes.run(&["cluster", "archive", backups, "--archive", "archive", "--json"]);
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Waits until everything up to now can be restored, and returns the latest such time.
    async fn await_archived(&self) -> String {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos();
        let now = fen_cluster::backup::RestorePoint::format_time(u64::try_from(now).unwrap());
        let mut end = String::new();
        wait_until("the logs should be archived", async || {
            let span = self.archive_status("backup");
            span["moments"].as_array().unwrap().last().unwrap()["until"]
                .as_str()
                .unwrap()
                .clone_into(&mut end);
            end > now
        })
        .await;
        end
    }

    fn copy(&self, from: &str, to: &str) {
        copy_tree(&self.nodes.directory().join(from), &self.nodes.directory().join(to));
    }

    /// Runs `operation` while the archive is copied continuously to the directory `copy`.
    fn while_copying_archive<T: Send>(&self, operation: impl FnOnce() -> T + Send) -> T {
        std::thread::scope(|scope| {
            let operator = scope.spawn(operation);
            while !operator.is_finished() {
                self.copy("archive", "copy");
                std::thread::sleep(std::time::Duration::from_millis(200));
            }
            operator.join().unwrap()
        })
    }

    fn fence_path(&self) -> PathBuf {
        self.nodes.directory().join("archive").join(CLUSTER_ID).join("fence")
    }

    /// Starts a standby that follows the archive in this directory.
    fn follow(&mut self, archive: &str) {
        self.nodes.write_config(STANDBY_NODE, "beef");
        let site = format!(
            "site = \"north\"\nbackup = \"backup\"\narchive = \"{archive}\"\nnodes = [\"node-9.toml\"]\n"
        );
        fs::write(self.nodes.directory().join("north.toml"), site).unwrap();
        self.nodes.run_ok(&["cluster", "follow", "north.toml"]);
        self.nodes.start(STANDBY_NODE);
    }

    fn client(&self, node: u64) -> Client {
        Client::new(&[self.address(node)], ClientOptions::default()).unwrap()
    }

    /// Waits until the standby reports that the fence belongs to another standby.
    async fn await_foreign_fence(&self) {
        let client = self.client(STANDBY_NODE);
        wait_until("the standby finds another standby's fence", async || {
            let standby = client.status().await.unwrap().standby.expect("the standby must not take over");
            standby.fault.contains("has written the fence")
        })
        .await;
    }

    /// Returns two sites that both serve and share no further writes. Accounts 1 and 2 are on different shards.
    async fn diverged_with_two_shards() -> Self {
        let mut sites = Self::new().await;
        sites.succeed(PRIMARY_NODE, &["cluster", "add-shard", "--nodes", "1"]);
        sites.succeed(PRIMARY_NODE, &["cluster", "backup", "backup"]);
        sites.await_archived().await;
        sites.copy("archive", "copy");
        sites.follow("copy");
        sites.succeed(STANDBY_NODE, &PROMOTE_COMMAND);
        sites
    }

    /// Fences the primary, and returns the exit code and the report of `--lost`.
    fn list_lost(&self) -> (Option<i32>, Value) {
        let successor = self.address(STANDBY_NODE);
        let output =
            self.run(PRIMARY_NODE, &[&FENCE_COMMAND[..], &["--lost", "--successor", &successor]].concat());
        let lost = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
        (output.status.code(), lost)
    }
}

const FENCE_COMMAND: [&str; 4] = ["cluster", "fence", "--confirm", CLUSTER_ID];
const PROMOTE_COMMAND: [&str; 4] = ["cluster", "promote", "--confirm", "north"];

#[tokio::test]
async fn standby_starts_from_the_named_backup_although_a_newer_one_exists() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.follow("archive");
    sites.nodes.kill(STANDBY_NODE);
    let data = sites.nodes.directory().join("node-9");
    let read_origin = || fs::read_to_string(data.join("RESTORED_FROM")).unwrap();
    let origin = read_origin();
    let name = origin.split(' ').nth(1).unwrap();
    sites.pay(2);
    assert_ne!(sites.succeed(PRIMARY_NODE, &["cluster", "backup", "backup"])["backup"], name);
    fs::remove_dir_all(&data).unwrap();
    sites.nodes.run_ok(&[
        "cluster",
        "seed",
        "--config",
        "node-9.toml",
        "follow",
        "north.toml",
        "--backup",
        name,
    ]);
    assert_eq!(read_origin(), origin);
}

#[tokio::test]
async fn a_node_on_an_older_disk_does_not_append_to_the_archive() {
    let mut sites = PrimaryAndStandbySites::new().await;
    sites.nodes.kill(PRIMARY_NODE);
    sites.copy("node-1", "image");
    sites.nodes.start(PRIMARY_NODE);
    (2..=4).for_each(|id| sites.pay(id));
    sites.succeed(PRIMARY_NODE, &["cluster", "backup", "abandoned"]);
    let end = sites.await_archived().await;
    sites.nodes.kill(PRIMARY_NODE);
    let folder = sites.nodes.directory().to_owned();
    fs::remove_dir_all(folder.join("node-1")).unwrap();
    fs::rename(folder.join("image"), folder.join("node-1")).unwrap();
    sites.nodes.start(PRIMARY_NODE);
    (11..=50).for_each(|id| sites.pay(id));
    wait_until("status reports the fork", async || {
        sites.status(PRIMARY_NODE)["troubles"].to_string().contains("different history")
    })
    .await;
    wait_until("the archive is marked", async || {
        sites.archive_status("backup")["diverged"].as_array().unwrap().contains(&json!(1))
    })
    .await;

    let cleanup =
        sites.nodes.run(&["cluster", "archive", "backup", "--archive", "archive", "--remove", "--json"]);
    assert_eq!(cleanup.status.code(), Some(1));
    assert_eq!(serde_json::from_slice::<Value>(&cleanup.stdout).unwrap()["removed"], false);

    // The archive still restores the abandoned history.
    sites.nodes.write_config(STANDBY_NODE, "beef");
    sites.nodes.run_ok(&[
        "cluster",
        "restore",
        "backup",
        "--until",
        &end,
        "--archive",
        "archive",
        "node-9.toml",
    ]);
    sites.nodes.start(STANDBY_NODE);
    assert!(sites.has_credits_posted(STANDBY_NODE, 4));

    // An empty archive takes the new history, and a backup of the abandoned one is not combined with it.
    fs::rename(folder.join("archive").join(CLUSTER_ID), folder.join("old-archive")).unwrap();
    sites.nodes.kill(PRIMARY_NODE);
    sites.nodes.start(PRIMARY_NODE);
    let end = sites.await_archived().await;
    sites.nodes.write_config(8, "feed");
    let mixed = sites.nodes.run(&[
        "cluster",
        "restore",
        "abandoned",
        "--until",
        &end,
        "--archive",
        "archive",
        "node-8.toml",
    ]);
    assert!(stderr(&mixed).contains("different history"), "{}", stderr(&mixed));
    sites.nodes.run_ok(&[
        "cluster",
        "restore",
        "backup",
        "--until",
        &end,
        "--archive",
        "archive",
        "node-8.toml",
    ]);
    sites.nodes.start(8);
    assert!(sites.has_credits_posted(8, 41));
}

/// A cluster whose nodes answer readiness probes.
async fn cluster_with_readiness_probes(size: u64) -> Nodes {
    let mut nodes = Nodes::new();
    for node in 1..=size {
        nodes.write_config(node, "c0ffee");
        let port = LocalClusterLayout::reserve_base_port(1).unwrap();
        edit_config(&nodes, node, |text| format!("watch_address = \"127.0.0.1:{port}\"\n{text}"));
        nodes.start(node);
    }
    let configs: Vec<String> = (1..=size).map(|node| format!("node-{node}.toml")).collect();
    let words = ["cluster", "init", "--shards", "3"].into_iter().chain(configs.iter().map(String::as_str));
    nodes.run_ok(&words.collect::<Vec<_>>());
    wait_until("all nodes are ready", async || (1..=size).all(|node| is_ready(&nodes, node))).await;
    nodes
}

fn is_ready(nodes: &Nodes, node: u64) -> bool {
    nodes.run(&["cluster", "ready", "--config", &format!("node-{node}.toml")]).status.success()
}

#[tokio::test]
async fn a_shard_without_a_quorum_leaves_the_remaining_nodes_ready() {
    let mut nodes = cluster_with_readiness_probes(5).await;
    let status = nodes.run(&["cluster", "status", "--json", "--endpoint", &nodes.endpoints(&[1])[0]]);
    let status: Value = serde_json::from_slice(&status.stdout).unwrap();
    let shards = &status["groups"].as_array().unwrap()[1..];
    let breaks_one_shard = |pair: &[u64; 2]| {
        let has_both = |shard: &&Value| {
            pair.iter().all(|node| shard["wanted"].as_array().unwrap().contains(&json!(node)))
        };
        shards.iter().filter(has_both).count() == 1
    };
    let lost = (1..5).flat_map(|a| (a + 1..=5).map(move |b| [a, b])).find(breaks_one_shard).unwrap();
    for node in lost {
        nodes.kill(node);
    }
    let left: Vec<u64> = (1..=5).filter(|node| !lost.contains(node)).collect();
    let endpoints = nodes.endpoints(&left).join(",");
    wait_until("the shard is reported down", async || {
        String::from_utf8_lossy(&nodes.run(&["cluster", "status", "--endpoint", &endpoints]).stdout)
            .contains("cannot commit")
    })
    .await;
    for node in left {
        wait_until("the node is ready", async || is_ready(&nodes, node)).await;
    }
}

#[tokio::test]
async fn a_removed_node_and_a_node_that_receives_no_entries_are_not_ready() {
    let mut nodes = cluster_with_readiness_probes(4).await;
    nodes.run_ok(&["cluster", "remove-node", "--node", "4", "--endpoint", &nodes.endpoints(&[1])[0]]);
    wait_until("the removed node is not ready", async || !is_ready(&nodes, 4)).await;

    // Node 3 reaches its peers, but listens where they do not look for it.
    nodes.kill(3);
    let (client, port) = (nodes.endpoints(&[3]).remove(0), LocalClusterLayout::reserve_base_port(1).unwrap());
    edit_config(&nodes, 3, |text| {
        let peer = text.lines().find_map(|line| line.strip_prefix("peer_address = ")).unwrap();
        let moved = text.replace(peer, &format!("\"127.0.0.1:{port}\""));
        format!("{moved}[advertise]\npeer = {peer}\nclient = \"{client}\"\n")
    });
    nodes.start(3);
    wait_until("node 3 reports that it lags", async || {
        let probe = nodes.run(&["cluster", "ready", "--config", "node-3.toml"]);
        !probe.status.success() && String::from_utf8_lossy(&probe.stdout).contains("has not caught up")
    })
    .await;
    wait_until("its peers are ready", async || is_ready(&nodes, 1) && is_ready(&nodes, 2)).await;
}
