//! Compatibility guarantees of released versions of Fen. `compat/VERSION` records them, and tests check the
//! current sources against them. README.md lists the guarantees, the test for each, and how to add a release.
//!
//! This crate contains the shared test helpers: directories, externally visible names ([`externally_visible_names`]) and file
//! formats ([`formats`]).

pub mod formats;
mod words;

pub use words::externally_visible_names;

use std::path::{Path, PathBuf};

/// Returns the workspace root.
pub fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the directories of the recorded releases.
pub fn releases() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(env!("CARGO_MANIFEST_DIR")).expect("the crate directory is readable");
    let directories = entries.map(|entry| entry.expect("the directory entry is readable").path());
    let mut releases: Vec<PathBuf> = directories.filter(|path| path.join("words.txt").is_file()).collect();
    releases.sort();
    releases
}

/// Returns the recorded entries that no longer exist.
pub fn missing_entries<'a>(recorded: &'a str, current: &std::collections::BTreeSet<String>) -> Vec<&'a str> {
    let current: std::collections::BTreeSet<String> =
        current.iter().map(|word| without_placeholder_names(word)).collect();
    let entries = recorded.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    entries.filter(|line| !current.contains(&without_placeholder_names(line))).collect()
}

/// Turns `/files/{id}` into `/files/{}`. The name in a placeholder is a Rust variable that no caller sees.
fn without_placeholder_names(word: &str) -> String {
    let mut parts = word.split('{');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + "{" + part.find('}').map_or(part, |end| &part[end..]))
}
