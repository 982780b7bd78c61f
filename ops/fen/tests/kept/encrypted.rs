//! Restores a release's encrypted backup and log archive. `compat/make/encrypted` writes the fixture.

use super::totals::FixtureClient;
use super::{releases_with_fixture, unpack_release_fixture};
use crate::nodes::{Nodes, fen};
use serde_json::Value;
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

fn start_and_assert_paid_rounds(mut nodes: Nodes, rounds: i64) {
    (1..=3).for_each(|node| nodes.start(node));
    let endpoints = nodes.endpoints(&[1, 2, 3]).join(",");
    let client = FixtureClient { directory: nodes.directory(), target: &["--endpoint", &endpoints] };
    client.assert_paid_rounds(rounds);
    client.run("verify");
}

#[test]
fn released_encrypted_backup_restores_only_with_its_key() {
    for release in releases_with_fixture("encrypted") {
        let nodes = unpack_beside_new_nodes(&release);
        assert!(!nodes.run(&RESTORE.split(' ').collect::<Vec<_>>()).status.success());
        run_with_key(&nodes, RESTORE);
        start_and_assert_paid_rounds(nodes, 1);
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
        start_and_assert_paid_rounds(nodes, 2);
    }
}
