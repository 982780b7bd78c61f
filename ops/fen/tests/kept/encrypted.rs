//! Restores a release's encrypted backup and log archive. `compat/make/encrypted` writes the fixture.

use super::totals::FixtureClient;
use super::{releases_with_fixture, unpack_release_fixture};
use crate::nodes::{Nodes, fen};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Output;

const RESTORE: &str = "cluster restore backup node-1.toml node-2.toml node-3.toml";

fn unpack_beside_new_nodes(release: &Path) -> Nodes {
    let mut nodes = Nodes::new();
    unpack_release_fixture(release, "encrypted", nodes.directory());
    (1..=3).for_each(|node| nodes.write_config(node, "beef"));
    nodes
}

fn run_with_key(nodes: &Nodes, command: &str) -> Output {
    let output = fen()
        .current_dir(nodes.directory())
        .env("FEN_ARCHIVE_KEY_FILE", nodes.directory().join("backup.key"))
        .args(command.split(' '))
        .args(["--key", "backup.key"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    output
}

/// Returns the codes of the findings of `fen verify`.
fn start_and_assert_paid_rounds(mut nodes: Nodes, rounds: i64) -> BTreeSet<String> {
    (1..=3).for_each(|node| nodes.start(node));
    let endpoints = nodes.endpoints(&[1, 2, 3]).join(",");
    let client = FixtureClient { directory: nodes.directory(), target: &["--endpoint", &endpoints] };
    client.assert_paid_rounds(rounds);
    let output = nodes.run(&["verify", "--json", "--endpoint", &endpoints]);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let findings = report["findings"].as_array().map_or(&[][..], Vec::as_slice);
    assert_eq!(output.status.success(), findings.is_empty(), "{output:?}");
    findings.iter().map(|finding| finding["code"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn released_encrypted_backup_restores_only_with_its_key() {
    for release in releases_with_fixture("encrypted") {
        let nodes = unpack_beside_new_nodes(&release);
        assert!(!nodes.run(&RESTORE.split(' ').collect::<Vec<_>>()).status.success());
        // Release 0.4.0 kept the keys of customer records only in the archive.
        let restored = run_with_key(&nodes, RESTORE);
        assert!(String::from_utf8_lossy(&restored.stderr).contains("lacks"), "{restored:?}");
        assert_eq!(start_and_assert_paid_rounds(nodes, 1), ["records_unreadable".to_owned()].into());
    }
}

#[test]
fn released_encrypted_archive_restores_the_payments_after_the_backup() {
    for release in releases_with_fixture("encrypted") {
        let nodes = unpack_beside_new_nodes(&release);
        let listed = run_with_key(&nodes, "cluster archive backup --archive archive --json");
        let listed: Value = serde_json::from_slice(&listed.stdout).unwrap();
        let until = listed["moments"].as_array().unwrap().last().unwrap()["until"].as_str().unwrap();
        run_with_key(&nodes, &format!("{RESTORE} --archive archive --until {until}"));
        assert_eq!(start_and_assert_paid_rounds(nodes, 2), BTreeSet::new());
    }
}
