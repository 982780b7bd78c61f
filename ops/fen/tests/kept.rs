//! What `fen` of released versions promised: its commands and flags, its books and backups, and what they answer. `compat/`
//! has it; how it was made stands in compat/README.md.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

#[path = "kept/answers.rs"]
mod answers;
#[path = "kept/commands.rs"]
mod commands;
#[path = "kept/customers.rs"]
mod customers;
#[path = "kept/recorded.rs"]
mod recorded;
#[path = "kept/standby.rs"]
mod standby;
use crate::nodes;

use answers::differences;
use nodes::{Nodes, fen};
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use tempfile::TempDir;

/// The folder of each release.
fn releases() -> Vec<PathBuf> {
    let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat");
    let folders = std::fs::read_dir(kept).unwrap().map(|entry| entry.unwrap().path());
    let mut releases: Vec<PathBuf> = folders.filter(|path| path.join("ledger.txt").is_file()).collect();
    releases.sort();
    assert!(!releases.is_empty());
    releases
}

fn unpack(release: &Path, name: &str, folder: &Path) {
    let archive = release.join(format!("{name}.tar.xz"));
    let done = std::process::Command::new("tar").arg("-xJf").arg(archive).current_dir(folder).status();
    assert!(done.unwrap().success(), "tar and xz unpack {name}");
}

fn unpacked(release: &Path, name: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    unpack(release, name, folder.path());
    folder
}

/// Who asks, where the nodes know people: the name of a file with a token.
const AUDITOR: &str = "people/auditor-1";

/// Asks what was asked when the books were kept, and compares. `place` says where the books are now; questions about
/// payment files and the audit's are asked where `files` has them.
fn ask_again(release: &Path, name: &str, folder: &Path, place: &[&str], files: Option<&str>) {
    let kept = std::fs::read_to_string(release.join(name).with_extension("txt")).unwrap();
    let mut found = Vec::new();
    for part in kept.split("\n$ ") {
        let mut lines = part.trim_start_matches("$ ").lines();
        let question = lines.next().unwrap();
        if files.is_none() && (question.contains("--files") || question.starts_with("audit")) {
            continue;
        }
        let (input, answer): (Vec<&str>, Vec<&str>) = lines.partition(|line| line.starts_with("> "));
        let words =
            question.split(' ').map(|word| if word == "FILES" { files.unwrap_or_default() } else { word });
        let mut fen = fen();
        if folder.join(AUDITOR).exists() {
            fen.env("FEN_TOKEN", AUDITOR);
        }
        let mut child = fen
            .current_dir(folder)
            .args(words)
            .args(place)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let input: Vec<&str> = input.iter().map(|line| &line[2..]).collect();
        let input = input.join("\n") + "\n";
        // What reads no input closes it; that is its right.
        drop(child.stdin.take().unwrap().write_all(input.as_bytes()));
        let output = child.wait_with_output().unwrap();
        let now = String::from_utf8(output.stdout).unwrap() + &String::from_utf8_lossy(&output.stderr);
        found.extend(differences(&answer, &now).into_iter().map(|what| format!("{question}: {what}")));
    }
    assert!(found.is_empty(), "{} answers otherwise than {}:\n{}", name, release.display(), found.join("\n"));
}

#[test]
fn no_command_or_flag_of_a_release_is_gone() {
    let now = commands::listed();
    // `cargo xtask keep` begins a release's folder so.
    if let Some(folder) = std::env::var_os("FEN_KEEP") {
        let lines: Vec<String> = now.iter().cloned().collect();
        std::fs::write(Path::new(&folder).join("commands.txt"), lines.join("\n") + "\n").unwrap();
    }
    for release in releases() {
        let kept = std::fs::read_to_string(release.join("commands.txt")).unwrap();
        let gone: Vec<&str> = kept.lines().filter(|line| !now.contains(*line)).collect();
        assert!(gone.is_empty(), "{} has these, and `fen` has not: {gone:#?}", release.display());
    }
}

#[test]
fn a_released_ledger_opens_and_answers_as_it_did() {
    for release in releases() {
        let folder = unpacked(&release, "ledger");
        ask_again(&release, "ledger", folder.path(), &["--data", "ledger"], Some("ledger/batches"));
    }
}

/// `fen dev`, stopped in order when it goes.
struct Dev(Child);

impl Dev {
    /// Starts the three nodes in `directory/cluster` and waits until they are ready.
    fn start(directory: &Path, port: &str) -> Self {
        let dev = fen()
            .current_dir(directory)
            .args(["dev", "--data", "cluster", "--nodes", "3", "--plaintext", "--port", port])
            .stdout(Stdio::piped())
            .spawn();
        let mut dev = Self(dev.unwrap());
        let lines = BufReader::new(dev.0.stdout.take().unwrap()).lines();
        let is_up = lines.map(Result::unwrap).any(|line| line.contains("nodes are up"));
        assert!(is_up, "the released cluster did not start");
        dev
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let interrupted =
            std::process::Command::new("kill").args(["-INT", &self.0.id().to_string()]).status();
        drop(interrupted);
        drop(self.0.wait());
    }
}

#[test]
fn a_released_cluster_starts_and_answers_as_it_did() {
    // Its members know each other by these ports.
    const PORT: &str = "21611";
    for release in releases() {
        let folder = unpacked(&release, "cluster");
        let _cluster = Dev::start(folder.path(), PORT);
        let endpoint = format!("127.0.0.1:{PORT}");
        ask_again(&release, "cluster", folder.path(), &["--endpoint", &endpoint], Some("files"));
    }
}

/// The last moment that the logs beside a backup reach, where there are some.
fn last_moment(nodes: &Nodes) -> Option<String> {
    let archive = nodes.folder().join("archive");
    archive.exists().then(|| {
        let listed = nodes.done(&["cluster", "archive", "backup", "--archive", "archive", "--json"]);
        let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
        let last = listed["moments"].as_array().and_then(|moments| moments.last()).unwrap();
        last["until"].as_str().unwrap().to_owned()
    })
}

#[test]
fn a_released_backup_is_restored_and_answers_as_its_cluster_did() {
    for release in releases() {
        let mut nodes = Nodes::new();
        unpack(&release, "backup", nodes.folder());
        let people = std::fs::read_to_string(nodes.folder().join("people/node.toml")).unwrap_or_default();
        for node in 1..=3 {
            nodes.write_config(node, "beef");
            let mut config = File::options().append(true).open(nodes.config(node)).unwrap();
            config.write_all(people.as_bytes()).unwrap();
        }
        let mut words = vec!["cluster", "restore", "backup", "node-1.toml", "node-2.toml", "node-3.toml"];
        let moment = last_moment(&nodes);
        if let Some(moment) = &moment {
            words.extend(["--until", moment.as_str(), "--archive", "archive"]);
        }
        nodes.done(&words);
        (1..=3).for_each(|node| nodes.start(node));
        let endpoints = nodes.endpoints(&[1, 2, 3]).join(",");
        ask_again(&release, "cluster", nodes.folder(), &["--endpoint", &endpoints], None);
    }
}
