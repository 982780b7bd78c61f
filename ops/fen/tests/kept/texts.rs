//! The texts of payment files that a release stored move into the customer file, and their old copies are deleted.

use super::{auditor_command, release_directories, unpack_fixture_to_temp_dir};
use std::path::Path;
use std::time::{Duration, Instant};

/// The texts of `compat/make/story/payments/rents.csv`, whose standing instructions paid account 7303.
const RENTS: [&str; 2] = ["Rent of flat 4", "Rent of flat 5"];

/// Release 0.1.0 stored no texts.
fn has_texts(release: &Path) -> bool {
    !release.ends_with("0.1.0")
}

fn output(mut command: std::process::Command, line: &str) -> String {
    let output = command.args(line.split(' ')).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns how often the list of instructions and the payee's statement show each of the [`RENTS`].
fn count_rents(directory: &Path, location: &str) -> [[usize; 2]; 2] {
    ["batch standing list", "batch statement 7303 --from 2026-01-01 --to 2027-01-01"].map(|query| {
        let shown = output(auditor_command(directory), &format!("{query} {location}"));
        RENTS.map(|text| shown.matches(text).count())
    })
}

/// The first instruction was paid four times, and the second never.
const ALL_RENTS: [[usize; 2]; 2] = [[1, 1], [4, 0]];

/// Release 0.2.0 credited a payee on another shard under an id that its texts do not have.
fn rents_of_cluster(release: &Path) -> [[usize; 2]; 2] {
    if release.ends_with("0.2.0") { [[1, 1], [0, 0]] } else { ALL_RENTS }
}

fn has_staged_texts(files: &Path) -> bool {
    std::fs::read_dir(files).unwrap().any(|entry| entry.unwrap().path().join("texts").exists())
}

#[test]
fn released_ledger_moves_its_texts_and_can_erase_them() {
    for release in release_directories().into_iter().filter(|release| has_texts(release)) {
        let fixture = unpack_fixture_to_temp_dir(&release, "ledger");
        let directory = fixture.path();
        assert!(has_staged_texts(&directory.join("ledger/batches")));
        assert_eq!(count_rents(directory, "--data ledger"), ALL_RENTS, "{}", release.display());
        assert!(!has_staged_texts(&directory.join("ledger/batches")));
        for erasure in ["batch erase STANDING-2026-08-15 --item RENT-1", "batch standing erase RENT-2"] {
            output(auditor_command(directory), &format!("{erasure} --data ledger"));
        }
        assert_eq!(
            count_rents(directory, "--data ledger --files nowhere"),
            [[1, 0], [3, 0]],
            "{}",
            release.display()
        );
    }
}

/// Checks an upgraded cluster, from a machine without the files.
pub(super) fn check_nodes(release: &Path, directory: &Path, endpoint: &str) {
    if !has_texts(release) {
        return;
    }
    // The upgrade does not wait for a node that starts late.
    let deadline = Instant::now() + Duration::from_mins(1);
    while (1..=3).any(|node| directory.join(format!("cluster/node-{node}/texts")).exists()) {
        assert!(Instant::now() < deadline, "the nodes' texts were not imported");
        std::thread::sleep(Duration::from_millis(100));
    }
    let location = format!("--endpoint {endpoint} --files nowhere");
    assert_eq!(count_rents(directory, &location), rents_of_cluster(release), "{}", release.display());
}

/// A released backup has no texts. The directory from which its files were submitted supplies them.
pub(super) fn check_restored_cluster(release: &Path, directory: &Path, endpoints: &str) {
    if !has_texts(release) {
        return;
    }
    let submitter = unpack_fixture_to_temp_dir(release, "cluster");
    let location = format!("--endpoint {endpoints} --files nowhere");
    assert_eq!(count_rents(directory, &location), [[0; 2]; 2], "{}", release.display());
    let mut command = auditor_command(submitter.path());
    command.env("FEN_TOKEN", "people/clerk-2");
    output(command, &format!("batch status --endpoint {endpoints} --files files"));
    assert_eq!(count_rents(directory, &location), rents_of_cluster(release), "{}", release.display());
}
