//! Customer records written by a release stay readable, and an erased customer stays erased.
//! `compat/make/customers` writes the fixture.

use super::recorded::{assert_matches, query, release_directories};
use super::{DevClusterProcess, unpack_fixture_to_temp_dir};
use crate::nodes::fen;
use std::path::Path;
use std::time::{Duration, Instant};

/// The first node's client port, which is stored in the fixture.
const PORT: u16 = 21621;
/// The personal data of customer 3 before the erasure.
const ERASED_PERSONAL_DATA: [&str; 6] =
    ["Vergessen", "X1234567", "+49 40 5555", "Hamburg", "erasmus@", "Requested erasure"];

/// The comparison with a recording allows added fields, so the absence of the erased data needs its own
/// check.
fn assert_records(recording: &Path, directory: &Path, target: &[&str]) {
    assert_matches(recording, directory, target);
    let customer = query(directory, "customer 3 --json", target);
    for value in ERASED_PERSONAL_DATA {
        assert!(!customer.contains(value), "erased data is readable with {target:?}: {customer}");
    }
}

fn run(directory: &Path, command: &str) {
    let output = fen().current_dir(directory).args(command.split(' ')).output().unwrap();
    assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
}

fn restore(directory: &Path, backup: &str, data: &str) {
    let source = format!("{backup}/names --keys {backup}/keys --key backup.key");
    run(directory, &format!("customer restore {source} --data {data}"));
}

/// Releases up to 0.4.0 backed up the customer file separately.
fn has_separate_backups(release: &Path) -> bool {
    release.join("customers-restored.txt").exists()
}

/// Restores the ledger's latest backup, and the one from before the erasure.
fn assert_ledger_backups_are_restored(release: &Path, directory: &Path) {
    let restore = "restore ledger-backups --key backup.key";
    run(directory, &format!("{restore} --data latest"));
    assert_records(&release.join("customers-ledger.txt"), directory, &["--data", "latest"]);
    let names = std::fs::read_dir(directory.join("ledger-backups")).unwrap();
    let oldest = names.map(|entry| entry.unwrap().file_name()).min().unwrap();
    run(directory, &format!("{restore} --backup {} --data oldest", oldest.display()));
    let find = |text: &str| query(directory, &format!("customer find {text}"), &["--data", "oldest"]);
    assert!(find("muller").contains("Anna"));
    assert_eq!(find("vergessen"), "");
}

#[test]
fn released_ledger_keeps_its_customer_records() {
    for release in release_directories() {
        let directory = unpack_fixture_to_temp_dir(&release, "customers");
        assert_records(&release.join("customers-ledger.txt"), directory.path(), &["--data", "ledger"]);
    }
}

#[test]
fn older_released_backup_undoes_neither_a_change_nor_an_erasure() {
    for release in release_directories().into_iter().filter(|release| has_separate_backups(release)) {
        let directory = unpack_fixture_to_temp_dir(&release, "customers");
        restore(directory.path(), "ledger-before", "ledger");
        assert_records(&release.join("customers-ledger.txt"), directory.path(), &["--data", "ledger"]);
    }
}

#[test]
fn released_customer_backups_are_restored() {
    for release in release_directories() {
        let directory = unpack_fixture_to_temp_dir(&release, "customers");
        if !has_separate_backups(&release) {
            assert_ledger_backups_are_restored(&release, directory.path());
            continue;
        }
        for backup in ["ledger-after", "cluster-after"] {
            let data = format!("restored-{backup}");
            run(directory.path(), &format!("exec --data {data}"));
            restore(directory.path(), backup, &data);
            assert_records(&release.join("customers-restored.txt"), directory.path(), &["--data", &data]);
        }
    }
}

#[test]
fn every_node_of_a_released_cluster_returns_its_customer_records_after_the_upgrade() {
    for release in release_directories() {
        let directory = unpack_fixture_to_temp_dir(&release, "customers");
        let _cluster = DevClusterProcess::start(directory.path(), &PORT.to_string());
        for port in PORT..PORT + 3 {
            let target = ["--endpoint", &format!("127.0.0.1:{port}")];
            assert_records(&release.join("customers-cluster.txt"), directory.path(), &target);
        }
        // The upgrade does not wait for a node that starts late.
        let deadline = Instant::now() + Duration::from_mins(1);
        while (1..=3).any(|node| directory.path().join(format!("cluster/node-{node}/customers")).exists()) {
            assert!(Instant::now() < deadline, "the nodes' customer files were not imported");
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}
