//! Helpers for the fixtures that exist since release 0.3.0: customer records and the standby.

use super::responses::differences;
use crate::nodes::fen;
use std::path::{Path, PathBuf};

/// The directories of release 0.3.0 and later.
pub(super) fn release_directories() -> Vec<PathBuf> {
    let mut releases = super::release_directories();
    releases.retain(|release| !release.ends_with("0.1.0") && !release.ends_with("0.2.0"));
    assert!(!releases.is_empty());
    releases
}

/// Runs `fen` in `directory` and returns its standard output. The exit code is ignored, because a search
/// without a match exits with 1.
pub(super) fn query(directory: &Path, command: &str, target: &[&str]) -> String {
    let output = fen().current_dir(directory).args(command.split(' ')).args(target).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Runs the queries in the file `recording` and lists the differences from the recorded output. Added JSON
/// fields are allowed.
fn mismatches(recording: &Path, directory: &Path, target: &[&str]) -> Vec<String> {
    let recorded = std::fs::read_to_string(recording).unwrap();
    let mut found = Vec::new();
    for entry in recorded.strip_prefix("$ ").unwrap().split("\n$ ") {
        let lines: Vec<&str> = entry.lines().collect();
        let (command, expected) = lines.split_first().unwrap();
        let changes = differences(expected, &query(directory, command, target));
        found.extend(changes.into_iter().map(|change| format!("{command}: {change}")));
    }
    found
}

/// Fails unless every query in the file `recording` returns its recorded output.
pub(super) fn assert_matches(recording: &Path, directory: &Path, target: &[&str]) {
    let found = mismatches(recording, directory, target);
    assert!(found.is_empty(), "{} with {target:?}:\n{}", recording.display(), found.join("\n"));
}
