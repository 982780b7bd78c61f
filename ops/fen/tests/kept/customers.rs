//! Customer records written by a release stay readable, and an erased customer stays erased.
//! `compat/make/customers` writes the fixture.

use super::recorded::{assert_matches, query, release_directories};
use super::{DevClusterProcess, unpack_fixture_to_temp_dir};
use crate::nodes::fen;
use std::path::{Path, PathBuf};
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

fn customer_file_dir(directory: &Path, node: u64) -> PathBuf {
    directory.join(format!("cluster/node-{node}/customers"))
}

/// The upgrade does not wait for a node that starts late.
fn wait_for_imports(directory: &Path) {
    let deadline = Instant::now() + Duration::from_mins(1);
    while (1..=3).any(|node| customer_file_dir(directory, node).exists()) {
        assert!(Instant::now() < deadline, "the nodes' customer files were not imported");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Gives the nodes their old files again, as kills leave them: before a file is destroyed, after its keys are renamed, and
/// after they are removed.
fn interrupt_imports(original: &Path, directory: &Path) {
    for (node, keys_name) in [(1, Some("keys")), (2, Some("keys.discarded")), (3, None)] {
        let (from, to) = (customer_file_dir(original, node), customer_file_dir(directory, node));
        std::fs::create_dir(&to).unwrap();
        std::fs::copy(from.join("records"), to.join("records")).unwrap();
        if let Some(name) = keys_name {
            std::fs::copy(from.join("keys"), to.join(name)).unwrap();
        }
    }
}

/// Checks that an import which is repeated after later changes undoes none of them, and loses no other record.
fn assert_repeated_import_changes_nothing(release: &Path, directory: &Path, cluster: DevClusterProcess) {
    let target = ["--endpoint", &format!("127.0.0.1:{PORT}")];
    for change in ["customer 2 --name Renamed", "customer 3 --name Returned", "customer erase 4"] {
        run(directory, &format!("{change} {}", target.join(" ")));
    }
    let read = |customer: u64| {
        let response = query(directory, &format!("customer {customer} --json"), &target);
        serde_json::from_str::<serde_json::Value>(&response).unwrap()["details"].to_string()
    };
    let expected = [1, 2, 3, 4, 5, 6].map(read);
    assert!(expected[1].contains("Renamed") && expected[2].contains("Returned"), "{expected:?}");
    assert!(!expected[3].contains("Madrid") && expected[4].contains("Lagos"), "{expected:?}");
    drop(cluster);
    interrupt_imports(unpack_fixture_to_temp_dir(release, "customers").path(), directory);
    let _cluster = DevClusterProcess::start(directory, &PORT.to_string());
    wait_for_imports(directory);
    assert_eq!([1, 2, 3, 4, 5, 6].map(read), expected);
}

#[test]
fn every_node_of_a_released_cluster_returns_its_customer_records_after_the_upgrade() {
    for release in release_directories() {
        let fixture = unpack_fixture_to_temp_dir(&release, "customers");
        let directory = fixture.path();
        let has_local_files = customer_file_dir(directory, 1).exists();
        let cluster = DevClusterProcess::start(directory, &PORT.to_string());
        for port in PORT..PORT + 3 {
            let target = ["--endpoint", &format!("127.0.0.1:{port}")];
            assert_records(&release.join("customers-cluster.txt"), directory, &target);
        }
        if has_local_files {
            wait_for_imports(directory);
            assert_repeated_import_changes_nothing(&release, directory, cluster);
        }
    }
}
