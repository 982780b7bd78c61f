//! Compatibility with released versions of `fen`: their ledgers, clusters and backups, and the responses to
//! queries. The fixtures are in `compat/`; compat/README.md describes how they were made.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[path = "kept/cross_shard.rs"]
mod cross_shard;
#[path = "kept/customers.rs"]
mod customers;
#[path = "kept/encrypted.rs"]
mod encrypted;
#[path = "kept/general_ledger.rs"]
mod general_ledger;
#[path = "kept/in_flight.rs"]
mod in_flight;
#[path = "kept/interbank.rs"]
mod interbank;
#[path = "kept/open_tls.rs"]
mod open_tls;
#[path = "kept/recorded.rs"]
mod recorded;
#[path = "kept/responses.rs"]
mod responses;
#[path = "kept/standby.rs"]
mod standby;
#[path = "kept/texts.rs"]
mod texts;
#[path = "kept/totals.rs"]
mod totals;
#[path = "kept/unclean.rs"]
mod unclean;
use crate::nodes;

use nodes::{Nodes, fen};
use responses::differences;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use tempfile::TempDir;

/// Returns the directory of each release.
fn release_directories() -> Vec<PathBuf> {
    let compat_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat");
    let directories = std::fs::read_dir(compat_dir).unwrap().map(|entry| entry.unwrap().path());
    let mut releases: Vec<PathBuf> = directories.filter(|path| path.join("ledger.txt").is_file()).collect();
    releases.sort();
    assert!(!releases.is_empty());
    releases
}

/// Returns the directory of each release that has this fixture.
fn releases_with_fixture(name: &str) -> Vec<PathBuf> {
    let mut releases = release_directories();
    releases.retain(|release| release.join(format!("{name}.tar.xz")).exists());
    assert!(!releases.is_empty(), "no release has the fixture {name}");
    releases
}

fn unpack_release_fixture(release: &Path, name: &str, directory: &Path) {
    let archive = release.join(format!("{name}.tar.xz"));
    let status = std::process::Command::new("tar").arg("-xJf").arg(archive).current_dir(directory).status();
    assert!(status.unwrap().success(), "tar and xz failed to unpack {name}");
}

fn unpack_fixture_to_temp_dir(release: &Path, name: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    unpack_release_fixture(release, name, directory.path());
    directory
}

/// The token file of the caller, for nodes that authenticate users.
const AUDITOR_TOKEN_FILE: &str = "people/auditor-1";

/// Returns a command that runs in a fixture's directory, as its auditor if it has one.
fn auditor_command(directory: &Path) -> std::process::Command {
    let mut command = fen();
    command.current_dir(directory);
    if directory.join(AUDITOR_TOKEN_FILE).exists() {
        command.env("FEN_TOKEN", AUDITOR_TOKEN_FILE);
    }
    command
}

/// The digest that the cluster of 0.1.0 recorded. `compat/tests/replay.rs` checks that its logs still lead to it.
const RECORDED_CLUSTER_DIGEST: &str = "ccc496a3ca6d14e9250f09f690208e87e97b489c0c4d6a0ffe0343d4f57b32fb";

/// The digest of the same books once the nodes have upgraded them. It covers the behaviour version, and changes with it.
const UPGRADED_CLUSTER_DIGEST: &str = "be617295d12501e7a068efb262831a9e2548b6ece7c1a198078f4d51e574f942";

/// Replays the queries recorded with a release and compares the responses. `location` holds the arguments
/// that locate the ledger. Queries about payment files and the audit trail run only if `files` is given.
fn replay_queries(release: &Path, name: &str, directory: &Path, location: &[&str], files: Option<&str>) {
    let recorded = std::fs::read_to_string(release.join(name).with_extension("txt")).unwrap();
    let mut mismatches = Vec::new();
    for part in recorded.split("\n$ ") {
        let mut lines = part.trim_start_matches("$ ").lines();
        let query = lines.next().unwrap();
        if files.is_none() && (query.contains("--files") || query.starts_with("audit")) {
            continue;
        }
        let (input, expected): (Vec<&str>, Vec<&str>) = lines.partition(|line| line.starts_with("> "));
        // Earlier releases listed the bank's own accounts as customers. The fixtures' customers have the code 2001.
        let is_own_account = |line: &&str| {
            query.contains("--what customers")
                && !matches!(line.split(',').nth(2), Some("code" | "2001") | None)
        };
        let expected: Vec<&str> = expected.into_iter().filter(|line| !is_own_account(line)).collect();
        let upgraded: Vec<String> = expected
            .iter()
            .map(|line| line.replace(RECORDED_CLUSTER_DIGEST, UPGRADED_CLUSTER_DIGEST))
            .collect();
        let expected =
            if name == "cluster" { upgraded.iter().map(String::as_str).collect() } else { expected };
        let arguments =
            query.split(' ').map(|word| if word == "FILES" { files.unwrap_or_default() } else { word });
        let mut child = auditor_command(directory)
            .args(arguments)
            .args(location)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let input: Vec<&str> = input.iter().map(|line| &line[2..]).collect();
        let input = input.join("\n") + "\n";
        // A command that reads no input may close the pipe.
        drop(child.stdin.take().unwrap().write_all(input.as_bytes()));
        let output = child.wait_with_output().unwrap();
        let current = String::from_utf8(output.stdout).unwrap() + &String::from_utf8_lossy(&output.stderr);
        mismatches.extend(
            differences(&expected, &current).into_iter().map(|difference| format!("{query}: {difference}")),
        );
    }
    assert!(
        mismatches.is_empty(),
        "{} responds differently than in {}:\n{}",
        name,
        release.display(),
        mismatches.join("\n")
    );
}

#[test]
fn released_ledger_opens_and_responds_unchanged() {
    for release in release_directories() {
        let directory = unpack_fixture_to_temp_dir(&release, "ledger");
        replay_queries(&release, "ledger", directory.path(), &["--data", "ledger"], Some("ledger/batches"));
    }
}

/// A `fen dev` process that is stopped gracefully on drop.
struct DevClusterProcess(Child);

impl DevClusterProcess {
    /// Starts the three nodes in `directory/cluster` and waits until they are ready.
    fn start(directory: &Path, port: &str) -> Self {
        Self::start_with(directory, port, &["--nodes", "3", "--plaintext"])
    }

    /// Like [`Self::start`], with other options for `fen dev`.
    fn start_with(directory: &Path, port: &str, options: &[&str]) -> Self {
        let dev = fen()
            .current_dir(directory)
            .args(["dev", "--data", "cluster", "--port", port])
            .args(options)
            .stdout(Stdio::piped())
            .spawn();
        let mut dev = Self(dev.unwrap());
        let lines = BufReader::new(dev.0.stdout.take().unwrap()).lines();
        let is_up = lines.map(Result::unwrap).any(|line| line.contains("nodes are up"));
        assert!(is_up, "the released cluster did not start");
        dev
    }
}

impl Drop for DevClusterProcess {
    fn drop(&mut self) {
        let interrupted =
            std::process::Command::new("kill").args(["-INT", &self.0.id().to_string()]).status();
        drop(interrupted);
        drop(self.0.wait());
    }
}

#[test]
fn released_cluster_starts_and_responds_unchanged() {
    // The cluster's nodes are configured with these ports.
    const PORT: &str = "21611";
    for release in release_directories() {
        let directory = unpack_fixture_to_temp_dir(&release, "cluster");
        let _cluster = DevClusterProcess::start(directory.path(), PORT);
        let endpoint = format!("127.0.0.1:{PORT}");
        texts::check_nodes(&release, directory.path(), &endpoint);
        replay_queries(&release, "cluster", directory.path(), &["--endpoint", &endpoint], Some("files"));
        // Release 0.1.0 had no general ledger.
        if !release.ends_with("0.1.0") {
            general_ledger::check_day_of_upgrade(directory.path(), &endpoint);
        }
    }
}

/// Returns the latest point in time covered by a backup's archived logs, if it has any.
fn latest_restore_point(nodes: &Nodes) -> Option<String> {
    let archive = nodes.directory().join("archive");
    archive.exists().then(|| {
        let listed = nodes.run_ok(&["cluster", "archive", "backup", "--archive", "archive", "--json"]);
        let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
        let last = listed["moments"].as_array().and_then(|moments| moments.last()).unwrap();
        last["until"].as_str().unwrap().to_owned()
    })
}

#[test]
fn released_backup_restores_and_responds_unchanged() {
    for release in release_directories() {
        let mut nodes = Nodes::new();
        unpack_release_fixture(&release, "backup", nodes.directory());
        let auth_config =
            std::fs::read_to_string(nodes.directory().join("people/node.toml")).unwrap_or_default();
        for node in 1..=3 {
            nodes.write_config(node, "beef");
            let mut config = File::options().append(true).open(nodes.config(node)).unwrap();
            config.write_all(auth_config.as_bytes()).unwrap();
        }
        let mut arguments = vec!["cluster", "restore", "backup", "node-1.toml", "node-2.toml", "node-3.toml"];
        let restore_point = latest_restore_point(&nodes);
        if let Some(restore_point) = &restore_point {
            arguments.extend(["--until", restore_point.as_str(), "--archive", "archive"]);
        }
        nodes.run_ok(&arguments);
        (1..=3).for_each(|node| nodes.start(node));
        let endpoints = nodes.endpoints(&[1, 2, 3]).join(",");
        // A statement omits the requesters that a shard without a leader has. A trial balance waits for every shard.
        let output = auditor_command(nodes.directory())
            .args(["trial-balance", "--endpoint", &endpoints])
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        replay_queries(&release, "cluster", nodes.directory(), &["--endpoint", &endpoints], None);
        texts::check_restored_cluster(&release, nodes.directory(), &endpoints);
    }
}
