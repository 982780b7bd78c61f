//! The restorable time in `fen cluster status` follows the files of the backup and the archive, and `fen cluster check`
//! lists what a cluster lacks.

use super::{CLUSTER_ID, edit_config};
use crate::nodes::{Nodes, wait_until};
use fen_cluster::backup::RestorePoint;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// One node with two shards, a log archive and an account.
struct ArchivedBank {
    nodes: Nodes,
}

impl ArchivedBank {
    fn new() -> Self {
        let mut nodes = Nodes::new();
        fs::create_dir(nodes.directory().join("archive")).unwrap();
        nodes.write_config(1, CLUSTER_ID);
        edit_config(&nodes, 1, |text| {
            format!("{text}[archive]\ndirectory = \"archive\"\nevery_seconds = 1\n")
        });
        nodes.start(1);
        nodes.run_ok(&["cluster", "init", "--shards", "2", "node-1.toml"]);
        let bank = Self { nodes };
        bank.run("account open 1001 --currency JPY");
        bank
    }

    fn run(&self, command: &str) -> Value {
        let line = format!("{command} --json --endpoint {}", self.nodes.endpoints(&[1])[0]);
        let output = self.nodes.run(&line.split(' ').collect::<Vec<_>>());
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{command}: {output:?}"))
    }

    fn files(&self, directory: &str) -> Vec<PathBuf> {
        list_files(&self.nodes.directory().join(directory))
    }

    /// Waits until the status promises the present, and returns the time that it promises.
    async fn await_restorable(&self) -> String {
        let now = RestorePoint::format_time(
            u64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos()).unwrap(),
        );
        let mut until = String::new();
        wait_until("the present is restorable", async || {
            let status = self.run("cluster status");
            status["restorable_until"].as_str().unwrap_or_default().clone_into(&mut until);
            until > now && status["troubles"] == json!([])
        })
        .await;
        until
    }
}

fn list_files(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else {
        return path.is_file().then(|| path.to_owned()).into_iter().collect();
    };
    entries.flat_map(|entry| list_files(&entry.unwrap().path())).collect()
}

#[tokio::test]
async fn lost_and_corrupt_archive_files_are_written_again() {
    let mut bank = ArchivedBank::new();
    assert_eq!(bank.run("cluster status")["restorable_until"], Value::Null);
    bank.run("cluster backup backup");
    bank.run("customer 1001 --name Anna");
    bank.await_restorable().await;

    let keys = format!("archive/{CLUSTER_ID}/customer-keys");
    fs::rename(bank.nodes.directory().join(&keys), bank.nodes.directory().join("lost-keys")).unwrap();
    let is_log = |file: &PathBuf| file.extension().is_some_and(|extension| extension == "log");
    for (number, file) in bank.files("archive").into_iter().filter(is_log).enumerate() {
        if number % 2 == 0 { fs::remove_file(file) } else { fs::write(file, "corrupt") }.unwrap();
    }
    wait_until("the keys are archived again", async || !bank.files(&keys).is_empty()).await;
    let until = bank.await_restorable().await;

    bank.nodes.kill(1);
    bank.nodes.write_config(2, "beef");
    bank.nodes.run_ok(&[
        "cluster",
        "restore",
        "backup",
        "--until",
        &until,
        "--archive",
        "archive",
        "node-2.toml",
    ]);
    bank.nodes.start(2);
    let customer = bank.nodes.run_ok(&["customer", "1001", "--endpoint", &bank.nodes.endpoints(&[2])[0]]);
    assert!(customer.contains("Anna"), "{customer}");
}

#[tokio::test]
async fn a_damaged_backup_is_reported_until_the_next_one() {
    let bank = ArchivedBank::new();
    let findings = || {
        let findings = bank.run("cluster check")["findings"].as_array().unwrap().clone();
        findings.iter().map(|finding| finding["code"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    wait_until("the node archives its logs", async || !findings().contains(&"no_archive".to_owned())).await;
    assert_eq!(
        findings(),
        ["too_few_zones", "plaintext", "roles_not_closed", "no_backup_schedule", "no_backup"]
    );
    bank.run("cluster backup backup");
    assert_eq!(
        findings(),
        ["too_few_zones", "plaintext", "roles_not_closed", "no_backup_schedule", "no_trial_restore"]
    );

    for is_removed in [true, false] {
        for page in bank.files("backup/pages") {
            if is_removed { fs::remove_file(page) } else { fs::write(page, "corrupt") }.unwrap();
        }
        wait_until("the damage is reported", async || {
            let status = bank.run("cluster status");
            status["problem_codes"] == json!(["not_restorable"]) && status["restorable_until"].is_null()
        })
        .await;
        bank.run("cluster backup backup --check");
        let status = bank.run("cluster status");
        assert!(status["troubles"] == json!([]) && status["restorable_until"].is_string(), "{status}");
    }
}
